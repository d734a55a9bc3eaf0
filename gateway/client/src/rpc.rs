//! Methods of the generated clients as values: one function calls any of them, so that a new method of the contract
//! needs no code here.

use std::future::Future;

use quorate_proto::{admin, ids::RequestId, v1};
use tonic::{Request, Response, Status, Streaming, transport::Channel};

use crate::{
    error::{MalformedAnswer, WriteError},
    pages::FirstPage,
};

/// An answer to an operator may list thousands of shards.
const ADMIN_ANSWER_BYTES_MAX: usize = 64 << 20;

/// `quorate.admin.v1.Admin`.
pub type AdminClient = admin::admin_client::AdminClient<Channel>;
/// `quorate.v1.Feed`.
pub type FeedClient = v1::feed_client::FeedClient<Channel>;
/// `quorate.v1.Ration`.
pub type RationClient = v1::ration_client::RationClient<Channel>;
/// `quorate.v1.Sessions`.
pub type SessionsClient = v1::sessions_client::SessionsClient<Channel>;
/// `quorate.v1.Stock`.
pub type StockClient = v1::stock_client::StockClient<Channel>;

/// A generated client.
pub trait ServiceClient: Send + 'static {
    /// The client over a channel.
    fn over(channel: Channel) -> Self;
}

impl ServiceClient for AdminClient {
    fn over(channel: Channel) -> Self {
        Self::new(channel).max_decoding_message_size(ADMIN_ANSWER_BYTES_MAX)
    }
}

macro_rules! with_default_limits {
    ($($client:ty),*) => {$(
        impl ServiceClient for $client {
            fn over(channel: Channel) -> Self {
                Self::new(channel)
            }
        }
    )*};
}
with_default_limits!(FeedClient, RationClient, SessionsClient, StockClient);

/// A method of a generated client, such as `AdminClient::get_status`.
pub trait Rpc<'a, Client: 'a, Message, Answer>: Send + Sync {
    /// The answer, once it is there.
    type Reply: Future<Output = Result<Response<Answer>, Status>> + Send;

    /// Sends the request.
    fn send(&self, client: &'a mut Client, request: Request<Message>) -> Self::Reply;
}

impl<'a, F, Reply, Client, Message, Answer> Rpc<'a, Client, Message, Answer> for F
where
    F: Fn(&'a mut Client, Request<Message>) -> Reply + Send + Sync,
    Reply: Future<Output = Result<Response<Answer>, Status>> + Send,
    Client: 'a,
{
    type Reply = Reply;

    fn send(&self, client: &'a mut Client, request: Request<Message>) -> Reply {
        self(client, request)
    }
}

/// One attempt at a call with a single answer.
pub(crate) async fn unary<Client: ServiceClient, Message: Send, Answer: Send>(
    rpc: &impl for<'a> Rpc<'a, Client, Message, Answer>,
    channel: Channel,
    request: Request<Message>,
) -> Result<Answer, Status> {
    let mut client = Client::over(channel);
    Ok(rpc.send(&mut client, request).await?.into_inner())
}

/// One attempt at a call that is answered in pages. It succeeds with the first page, so that a failure before it can
/// be retried.
pub(crate) async fn first_page<Client: ServiceClient, Message: Send, Page: Send>(
    rpc: &impl for<'a> Rpc<'a, Client, Message, Streaming<Page>>,
    channel: Channel,
    request: Request<Message>,
) -> Result<FirstPage<Page>, Status> {
    let mut rest = unary(rpc, channel, request).await?;
    Ok(FirstPage {
        page: rest.message().await?,
        rest,
    })
}

/// The answer to a request that writes.
pub trait WriteAnswer: Send {
    /// The id of the answered request; `None`: the answer holds no decision.
    fn answered(&self) -> Option<&str>;
}

impl WriteAnswer for v1::RecordResponse {
    fn answered(&self) -> Option<&str> {
        let verdict = self.verdict.as_ref().filter(|verdict| verdict.is_decided());
        verdict.map(|_| &*self.request_id)
    }
}

impl WriteAnswer for v1::VoidResponse {
    fn answered(&self) -> Option<&str> {
        self.is_decided().then_some(&self.request_id)
    }
}

impl WriteAnswer for v1::SettleResponse {
    fn answered(&self) -> Option<&str> {
        self.is_decided().then_some(&self.request_id)
    }
}

impl WriteAnswer for v1::StockResponse {
    fn answered(&self) -> Option<&str> {
        self.stock.as_ref().map(|_| &*self.request_id)
    }
}

impl WriteAnswer for v1::SetNoticeResponse {
    fn answered(&self) -> Option<&str> {
        Some(&self.request_id)
    }
}

impl WriteAnswer for admin::CorrectSaleResponse {
    fn answered(&self) -> Option<&str> {
        self.result.as_ref()?.answered()
    }
}

impl WriteAnswer for admin::SettleSaleResponse {
    fn answered(&self) -> Option<&str> {
        self.result.as_ref()?.answered()
    }
}

impl WriteAnswer for admin::GrantResponse {
    fn answered(&self) -> Option<&str> {
        (self.granted || self.refusal != 0).then_some(&self.request_id)
    }
}

/// Returns an answer that decides the request that was sent. With any other answer the outcome is unknown.
pub(crate) fn decided<Answer: WriteAnswer>(
    sent: RequestId,
    answer: Answer,
) -> Result<Answer, WriteError> {
    let cause = match answer.answered().map(RequestId::parse) {
        Some(Ok(id)) if id == sent => return Ok(answer),
        Some(_) => "it answers another request",
        None => "no decision",
    };
    Err(WriteError::OutcomeUnknown {
        request_id: sent,
        cause: MalformedAnswer(cause).to_string(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_decided_answer_to_the_request_counts() {
        let id = |byte| RequestId::from_bytes([byte; 16]).expect("not nil");
        let answer = |request_id: String, voided| v1::VoidResponse {
            request_id,
            voided,
            ..v1::VoidResponse::default()
        };
        assert!(decided(id(1), answer(id(1).to_string(), true)).is_ok());
        for other in [
            answer(id(1).to_string(), false),
            answer(String::new(), true),
            answer(id(2).to_string(), true),
        ] {
            let outcome = decided(id(1), other);
            assert!(
                matches!(outcome, Err(WriteError::OutcomeUnknown { request_id, .. }) if request_id == id(1))
            );
        }
    }
}
