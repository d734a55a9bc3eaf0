//! One call of the terminal: it is noted in the transcript, and refused or passed on as the faults say.

use std::future;

use futures_util::{
    FutureExt as _, StreamExt as _, TryFutureExt as _, TryStreamExt as _,
    future::BoxFuture,
    stream::{self, BoxStream},
};
use http::{header, uri::PathAndQuery};
use prost::{Message, bytes::Bytes};
use quorate_client::new_request_id;
use quorate_link::PeerInfo;
use quorate_proto::{
    ids::RequestId,
    quantity::Amount,
    status::{ErrorReason, METADATA_REQUEST_ID, reason_of, to_status},
    v1::{self, Decision, SlipOutcome},
};
use sha2::{Digest as _, Sha256};
use tonic::{Request, Response, Status, Streaming, body::Body, server::Grpc};
use tower::service_fn;

use super::{
    Front,
    raw::{self, Raw, Upstream},
};
use crate::sandbox::{
    faults::{Loss, SettlementFault},
    limits,
    transcript::{Answer, Call, Method, Upload},
};

const VOID: &str = "/quorate.v1.Ration/Void";
const SETTLE: &str = "/quorate.v1.Ration/Settle";
const HAND_IN_SLIPS: &str = "/quorate.v1.Slips/HandInSlips";

/// The message of the errors that the sandbox makes up.
const PLAYED: &str = "played by the sandbox";

type Messages = BoxStream<'static, Result<Bytes, Status>>;

/// The service behind one address of the front.
#[derive(Clone)]
pub(super) struct Relay {
    pub(super) front: Front,
    /// The index of the address.
    pub(super) gateway: usize,
}

/// A call that is under way.
#[derive(Clone)]
struct Exchange {
    front: Front,
    upstream: Upstream,
    connection: Option<PeerInfo>,
    call: Call,
    /// Of the call in the transcript.
    index: usize,
}

impl Relay {
    /// Answers a call of gRPC or of JSON. The gateway's own code translates JSON, so its errors are those of production, and both
    /// kinds of call get the same faults and the same judgement.
    pub(super) fn serve(
        &self,
        mut request: http::Request<Body>,
    ) -> BoxFuture<'static, http::Response<Body>> {
        // The headers are passed on by HTTP/2, where these belong to another connection.
        for name in [header::HOST, header::EXPECT] {
            request.headers_mut().remove(name);
        }
        let relay = self.clone();
        let grpc = service_fn(move |request| relay.clone().serve_grpc(request).map(Ok));
        quorate_gateway::connect_answer(grpc, request).boxed()
    }

    fn serve_grpc(self, request: http::Request<Body>) -> BoxFuture<'static, http::Response<Body>> {
        let path = request.uri().path_and_query().cloned();
        let path = path.unwrap_or_else(|| PathAndQuery::from_static("/"));
        let method = service_fn(move |request| {
            let answers = self.clone().answer(path.clone(), request);
            answers.map_ok(Response::new).boxed()
        });
        async move { Grpc::new(Raw).streaming(method, request).await }.boxed()
    }

    async fn answer(
        self,
        path: PathAndQuery,
        request: Request<Streaming<Bytes>>,
    ) -> Result<Messages, Status> {
        let (metadata, extensions, mut messages) = request.into_parts();
        let method = Method::of(path.path());
        let message = match method {
            Method::UploadSlips | Method::Other => Bytes::new(),
            _ => raw::first(&mut messages).await?,
        };
        let has_deadline = metadata.contains_key("grpc-timeout");
        let (index, call) = self.note(method, has_deadline, &message);
        let front = self.front;
        let token = metadata.get("authorization").map(|it| it.as_bytes());
        let refusal = front.faults().refusal(&call, token);
        let exchange = Exchange {
            upstream: Upstream {
                channel: front.0.upstream.clone(),
                metadata,
            },
            front,
            connection: extensions.get::<PeerInfo>().cloned(),
            call,
            index,
        };
        if let Some(refusal) = refusal {
            let status = to_status(refusal.reason, PLAYED, &[], refusal.retry_after);
            return Err(exchange.failed(status));
        }
        match method {
            Method::UploadSlips => {
                let slips = messages.and_then(async |it| decode::<v1::UploadSlipsRequest>(&it));
                Ok(exchange.slips(slips.map_ok(|it| it.slip.unwrap_or_default()).boxed()))
            }
            Method::HandInSlips => {
                let slips = decode::<v1::HandInSlipsRequest>(&message)?.slips;
                Ok(exchange.slips(stream::iter(slips).map(Ok).boxed()))
            }
            Method::RecordSlips => {
                let slips = decode::<v1::HandInSlipsRequest>(&message)?.slips;
                let answers = exchange.slips(stream::iter(slips).map(Ok).boxed());
                let answers = answers
                    .and_then(async |it| decode::<v1::UploadSlipsResponse>(&it))
                    .try_collect()
                    .await?;
                Ok(stream::iter([Ok(encode(&v1::RecordSlipsResponse { answers }))]).boxed())
            }
            Method::Other => exchange.stream(path, messages).await,
            _ => {
                let answer = exchange.unary(path, message).await?;
                Ok(stream::iter([Ok(answer)]).boxed())
            }
        }
    }

    /// Adds a call to the transcript, and returns it with its index.
    fn note(&self, method: Method, has_deadline: bool, message: &Bytes) -> (usize, Call) {
        // The gateway answers a message that cannot be decoded.
        let (citizen, request_id) = match method {
            Method::Check => {
                let check: v1::CheckRequest = decode(message).unwrap_or_default();
                (check.citizen, None)
            }
            Method::Record => {
                let sale: v1::RecordRequest = decode(message).unwrap_or_default();
                (sale.citizen, RequestId::parse(&sale.request_id).ok())
            }
            _ => (None, None),
        };
        let mut transcript = self.front.transcript();
        let call = Call {
            at: self.front.0.env.monotonic(),
            during: transcript.visits.last().map(|visit| visit.customer),
            gateway: self.gateway,
            method,
            has_deadline,
            customer: citizen.and_then(|citizen| transcript.customer(&citizen.number)),
            request_id,
            answer: Answer::None,
        };
        if method == Method::Settle && is_nothing(&decode(message).unwrap_or_default()) {
            transcript.got_nothing.extend(call.during);
        }
        transcript.calls.push(call);
        (transcript.calls.len() - 1, call)
    }
}

impl Exchange {
    async fn unary(&self, path: PathAndQuery, message: Bytes) -> Result<Bytes, Status> {
        let env = &self.front.0.env;
        if self.call.method == Method::WaitForCapacity {
            let left = self.front.faults().overload_left(env.monotonic());
            env.sleep(left).await;
        }
        if self.call.method == Method::Settle {
            let settlement: v1::SettleRequest = decode(&message)?;
            let fault = self
                .front
                .faults()
                .of_settlement(&self.call, &settlement.sale_request_id);
            if let Some(fault) = fault {
                return Ok(self.withhold(settlement, fault).await);
            }
        }
        let reply = self.upstream.unary(path, message.clone()).await;
        let reply = reply.map_err(|status| self.failed(status))?;
        if self.front.faults().delays(&self.call) {
            env.sleep(limits::LATE_ANSWER_TIME).await;
        }
        let answer = answer_of(self.call.method, &reply)?;
        if (self.call.method, answer) == (Method::Record, Answer::Granted) {
            let loss = self.front.faults().loss(&self.call);
            if let Some(loss) = loss {
                self.answered(Answer::Lost);
                return Err(self.lose(loss, decode(&message)?).await);
            }
        }
        self.answered(answer);
        Ok(reply)
    }

    /// Never returns if the connection breaks: the call ends with it.
    async fn lose(&self, loss: Loss, sale: v1::RecordRequest) -> Status {
        match loss {
            Loss::Outcome => {
                let metadata = [(METADATA_REQUEST_ID, &*sale.request_id)];
                return to_status(ErrorReason::OutcomeUnknown, PLAYED, &metadata, None);
            }
            Loss::Sale => self.undo(sale).await,
            Loss::Settled => self.settle(sale).await,
            Loss::Gateways => self.front.close_all(),
            Loss::Connection => {}
        }
        self.connection.iter().for_each(PeerInfo::disconnect);
        future::pending().await
    }

    /// Never returns if the gateways are gone: the call ends with its connection.
    async fn withhold(&self, settlement: v1::SettleRequest, fault: SettlementFault) -> Bytes {
        self.answered(Answer::Lost);
        if fault == SettlementFault::Outage {
            self.front.close_all();
            return future::pending().await;
        }
        let granted = settlement.lines.into_iter().map(|line| v1::LineBalance {
            product: line.product,
            quantity: limits::ASKED_LITRES.to_string(),
            remaining: limits::ASKED_LITRES.to_string(),
        });
        encode(&v1::SettleResponse {
            request_id: settlement.request_id,
            refusal: v1::SettleRefusal::TooLate.into(),
            lines: granted.collect(),
            ..v1::SettleResponse::default()
        })
    }

    /// As another till of the site would.
    async fn undo(&self, sale: v1::RecordRequest) {
        let void = v1::VoidRequest {
            request_id: new_request_id(&self.front.0.env).to_string(),
            citizen: sale.citizen,
            program: sale.program,
            sale_request_id: sale.request_id,
            sealed_citizen: None,
        };
        let path = PathAndQuery::from_static(VOID);
        if let Err(status) = self.upstream.unary(path, encode(&void)).await {
            tracing::warn!(reason = ?reason_of(&status), "the sandbox could not undo a sale");
        }
    }

    /// As the pump would have before it lost its memory.
    async fn settle(&self, sale: v1::RecordRequest) {
        let wish = self.front.transcript().wish;
        let settle = v1::SettleRequest {
            request_id: new_request_id(&self.front.0.env).to_string(),
            citizen: sale.citizen,
            program: sale.program,
            sale_request_id: sale.request_id,
            sealed_citizen: None,
            lines: vec![v1::Line {
                product: String::new(),
                quantity: wish.decimals().text(wish.handed_over()),
            }],
        };
        let path = PathAndQuery::from_static(SETTLE);
        if let Err(status) = self.upstream.unary(path, encode(&settle)).await {
            tracing::warn!(reason = ?reason_of(&status), "the sandbox could not settle a sale");
        }
    }

    async fn stream(
        &self,
        path: PathAndQuery,
        messages: Streaming<Bytes>,
    ) -> Result<Messages, Status> {
        // Nothing that follows an error is passed on: it may be the rest of a broken message.
        let messages = messages
            .take_while(|message| future::ready(message.is_ok()))
            .filter_map(|message| future::ready(message.ok()));
        let answers = self.upstream.stream(path, messages).await;
        let answers = answers.map_err(|status| self.failed(status))?;
        self.answered(Answer::Done);
        Ok(answers.boxed())
    }

    /// Passes slips on one by one, so that each can be postponed.
    fn slips(self, slips: BoxStream<'static, Result<v1::Slip, Status>>) -> Messages {
        self.answered(Answer::Done);
        slips.and_then(move |slip| self.clone().slip(slip)).boxed()
    }

    async fn slip(self, slip: v1::Slip) -> Result<Bytes, Status> {
        let (index, upload) = self.note_upload(&slip);
        let reply = if upload.is_postponed {
            encode(&v1::UploadSlipsResponse {
                sequence: slip.sequence,
                request_id: slip.request_id,
                outcome: SlipOutcome::NotDecided.into(),
                detail: PLAYED.to_owned(),
                ..v1::UploadSlipsResponse::default()
            })
        } else {
            let request = encode(&v1::HandInSlipsRequest { slips: vec![slip] });
            let path = PathAndQuery::from_static(HAND_IN_SLIPS);
            let reply = self.upstream.unary(path, request).await;
            reply.map_err(|status| self.failed(status))?
        };
        let answer: v1::UploadSlipsResponse = decode(&reply)?;
        self.front.transcript().uploads[index] = Upload {
            outcome: answer.outcome(),
            rejection: answer.rejection(),
            ..upload
        };
        Ok(reply)
    }

    /// Adds a slip to the transcript, and returns it with its index.
    fn note_upload(&self, slip: &v1::Slip) -> (usize, Upload) {
        let request_id = RequestId::parse(&slip.request_id).ok();
        let sealing = &self.front.0.sealing;
        let citizen = request_id.and_then(|id| sealing.open(&slip.sealed_citizen, id).ok());
        let is_postponed = request_id.is_some_and(|id| self.front.faults().postpones(id));
        let mut transcript = self.front.transcript();
        let upload = Upload {
            customer: citizen.and_then(|citizen| transcript.customer(&citizen.number)),
            request_id,
            digest: Sha256::digest(slip.encode_to_vec()).into(),
            is_postponed,
            outcome: SlipOutcome::Unspecified,
            rejection: v1::SlipRejection::Unspecified,
        };
        transcript.uploads.push(upload);
        (transcript.uploads.len() - 1, upload)
    }

    fn answered(&self, answer: Answer) {
        self.front.transcript().calls[self.index].answer = answer;
    }

    fn failed(&self, status: Status) -> Status {
        self.answered(Answer::Failed(reason_of(&status)));
        status
    }
}

fn is_nothing(settlement: &v1::SettleRequest) -> bool {
    let is_zero = |line: &v1::Line| line.quantity.parse() == Ok(Amount::ZERO);
    !settlement.lines.is_empty() && settlement.lines.iter().all(is_zero)
}

fn answer_of(method: Method, reply: &Bytes) -> Result<Answer, Status> {
    let (verdict, undone_at) = match method {
        Method::Check => (decode::<v1::CheckResponse>(reply)?.verdict, None),
        Method::Record => {
            let recorded: v1::RecordResponse = decode(reply)?;
            if recorded.is_settled() {
                return Ok(Answer::Settled);
            }
            (recorded.verdict, recorded.undone_at)
        }
        _ => return Ok(Answer::Done),
    };
    Ok(match (verdict.unwrap_or_default().decision(), undone_at) {
        (Decision::Granted, None) => Answer::Granted,
        (Decision::Granted, Some(_)) => Answer::Undone,
        (Decision::Denied | Decision::Unspecified, _) => Answer::Denied,
    })
}

fn decode<M: Message + Default>(message: &Bytes) -> Result<M, Status> {
    let invalid = |_| {
        to_status(
            ErrorReason::InvalidField,
            "the message cannot be decoded",
            &[],
            None,
        )
    };
    M::decode(message.clone()).map_err(invalid)
}

fn encode(message: &impl Message) -> Bytes {
    message.encode_to_vec().into()
}
