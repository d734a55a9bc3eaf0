//! A gateway that answers from a script, over real TLS, and records its requests.

use std::{
    collections::VecDeque,
    sync::{
        Arc, Mutex,
        atomic::{AtomicU32, Ordering},
    },
    time::Duration,
};

use ed25519_dalek::{Signature, VerifyingKey};
use futures_util::{Stream, StreamExt as _, stream};
use quorate_client::{
    Connection, ConnectionOptions, DeviceKey, Operator, Terminal, TerminalIdentity,
};
use quorate_link::{ClientAuth, Env, Role, TlsClient, TlsServer, certs::CertificateAuthority};
use quorate_proto::{
    ids::{DeviceId, SiteCode},
    status::{ErrorReason, to_status},
    v1::{
        self,
        ration_server::{Ration, RationServer},
        sessions_server::{Sessions, SessionsServer},
        stock_server::StockServer,
    },
};
use tonic::{
    Request, Response, Status, service::interceptor::InterceptedService, transport::Server,
};
use tonic_health::pb::health_server::HealthServer;

use super::operators::AdminServer;
use crate::front::Front;

/// What a gateway does with the next request.
#[derive(Clone, Debug)]
pub(crate) enum Act {
    /// Grants it.
    Grant,
    /// Grants it when the next request has arrived.
    GrantAfterNext,
    /// Answers with an error of the table.
    Refuse(ErrorReason),
    /// The same, and asks to be called again after this long.
    RefuseFor(ErrorReason, Duration),
    /// Says that it cannot sell, and asks to be called again after an hour.
    NotReady,
    /// Does not answer.
    Hang,
}

/// One gateway. Clones are the same one.
#[derive(Clone)]
pub(crate) struct Gateway {
    shared: Arc<Shared>,
}

struct Shared {
    script: Mutex<VecDeque<Act>>,
    /// Applies once the script is over.
    afterwards: Act,
    /// Request ids of the records and quantities of the checks, in order.
    seen: Mutex<Vec<String>>,
    logins: AtomicU32,
    /// Empty: the gateway knows none.
    history_id: Mutex<String>,
    /// Rejects logins, and asks for the next one after this long.
    logins_delayed: Mutex<Option<Duration>>,
    /// A login takes this long. One with less time fails shortly before its deadline.
    login_time: Mutex<Duration>,
    /// The answer to each sale has this header, which asks for this pause.
    pause: Mutex<Option<(&'static str, Duration)>>,
    device_key: [u8; 32],
    env: Env,
}

/// What gateways and their clients share.
pub(crate) struct Testbed {
    pub(crate) env: Env,
    authority: CertificateAuthority,
    key: DeviceKey,
}

impl Testbed {
    pub(crate) fn new() -> Self {
        let env = Env::system();
        Self {
            authority: CertificateAuthority::new("test").expect("an authority"),
            key: DeviceKey::generate(&env),
            env,
        }
    }

    /// Starts a gateway that follows `script` and then repeats `afterwards`. Returns its address.
    pub(crate) async fn gateway(&self, script: Vec<Act>, afterwards: Act) -> (Gateway, String) {
        let gateway = Gateway {
            shared: Arc::new(Shared {
                script: Mutex::new(script.into()),
                afterwards,
                seen: Mutex::default(),
                logins: AtomicU32::new(0),
                history_id: Mutex::default(),
                logins_delayed: Mutex::default(),
                login_time: Mutex::default(),
                pause: Mutex::default(),
                device_key: self.key.public(),
                env: self.env.clone(),
            }),
        };
        let address = self.serve(&gateway).await;
        (gateway, address)
    }

    /// The same, and returns a terminal of that gateway.
    pub(crate) async fn counter(&self, script: Vec<Act>, afterwards: Act) -> (Gateway, Terminal) {
        let (gateway, address) = self.gateway(script, afterwards).await;
        (gateway, self.terminal(&[address]))
    }

    /// Serves a gateway at another address, too: as another gateway with the same keys. Returns the address.
    pub(crate) async fn serve(&self, gateway: &Gateway) -> String {
        let role = Role::Gateway("scripted".to_owned());
        self.serve_as(gateway, &role).await
    }

    /// The same, with the certificate of another role.
    pub(crate) async fn serve_as(&self, gateway: &Gateway, role: &Role) -> String {
        self.listen(gateway, role, Front::default()).await
    }

    /// Serves a gateway at another address, where it reports its own health.
    pub(crate) async fn serve_behind(&self, gateway: &Gateway, front: &Front) -> String {
        let role = Role::Gateway("scripted".to_owned());
        self.listen(gateway, &role, front.clone()).await
    }

    async fn listen(&self, gateway: &Gateway, role: &Role, front: Front) -> String {
        let names = ["localhost", "127.0.0.1"];
        let issued = self.authority.issue(role, &names).expect("a certificate");
        let material = self.authority.material(&issued);
        let tls = TlsServer::new(&material, ClientAuth::Optional, &self.env).expect("a server");
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0")
            .await
            .expect("a port");
        let address = listener.local_addr().expect("an address").to_string();
        let server = Server::builder()
            .add_service(RationServer::new(gateway.clone()))
            .add_service(SessionsServer::new(gateway.clone()))
            .add_service(StockServer::new(gateway.clone()))
            .add_service(InterceptedService::new(
                AdminServer(gateway.clone()),
                front.clone(),
            ))
            .add_service(HealthServer::new(front))
            .serve_with_incoming(tls.incoming(listener));
        drop(self.env.spawn("scripted-gateway", async move {
            server.await.expect("the gateway serves");
        }));
        address
    }

    /// An address on which nothing listens.
    pub(crate) async fn unused_address(&self) -> String {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0")
            .await
            .expect("a port");
        listener.local_addr().expect("an address").to_string()
    }

    pub(crate) fn connection(&self, gateways: &[String]) -> Connection {
        let ca_pem = self.authority.cert_pem().as_bytes();
        let tls = TlsClient::anonymous(ca_pem, &self.env).expect("a client");
        let options = ConnectionOptions::default();
        Connection::open(gateways, &tls, options, self.env.clone()).expect("a connection")
    }

    /// The gateways here require no client certificate.
    pub(crate) fn operator(&self, gateways: &[String]) -> Operator {
        Operator::new(self.connection(gateways))
    }

    pub(crate) fn terminal(&self, gateways: &[String]) -> Terminal {
        let identity = TerminalIdentity {
            site: SiteCode::parse("11000001").expect("a site"),
            device: DeviceId::parse("till-1").expect("a device"),
            key: self.key.clone(),
        };
        Terminal::new(self.connection(gateways), identity)
    }
}

impl Gateway {
    pub(crate) fn set_history(&self, id: &str) {
        id.clone_into(&mut self.shared.history_id.lock().expect("not poisoned"));
    }

    /// Its requests, in order.
    pub(crate) fn seen(&self) -> Vec<String> {
        self.shared.seen.lock().expect("not poisoned").clone()
    }

    /// Rejects all logins, and asks their terminals to return after this long.
    pub(crate) fn delay_logins(&self, wait: Duration) {
        *self.shared.logins_delayed.lock().expect("not poisoned") = Some(wait);
    }

    pub(crate) fn slow_down_logins(&self, time: Duration) {
        *self.shared.login_time.lock().expect("not poisoned") = time;
    }

    pub(crate) fn ask_for_pauses(&self, pause: Duration) {
        *self.shared.pause.lock().expect("not poisoned") = Some(("quorate-pause-ms", pause));
    }

    pub(crate) fn ask_for_upload_pauses(&self, pause: Option<Duration>) {
        *self.shared.pause.lock().expect("not poisoned") =
            pause.map(|it| ("quorate-upload-pause-ms", it));
    }

    /// Logins, with those that were rejected.
    pub(crate) fn logins(&self) -> u32 {
        self.shared.logins.load(Ordering::SeqCst)
    }

    /// Two pages. Each is recorded by its number and takes its own step of the script.
    pub(crate) fn pages<T>(
        &self,
        what: &'static str,
        make: fn(u8) -> T,
    ) -> impl Stream<Item = Result<T, Status>> + Send + use<T>
    where
        T: Send + 'static,
    {
        let gateway = self.clone();
        let pages = stream::iter([(1, make(1)), (2, make(2))]);
        until_error(pages.then(move |(number, page)| {
            let gateway = gateway.clone();
            async move {
                gateway.act(format!("{what} {number}"), None).await?;
                Ok(page)
            }
        }))
    }

    /// Accepts only the newest session. `bearer`: if a session is needed.
    pub(crate) fn authorize(&self, bearer: Option<&str>) -> Result<(), Status> {
        let newest = format!("Bearer token-{}", self.logins());
        if bearer.is_some_and(|bearer| bearer != newest) {
            return Err(to_status(ErrorReason::SessionInvalid, "", &[], None));
        }
        Ok(())
    }

    /// Records the request and takes the next step of the script. `bearer`: if a session is needed.
    pub(crate) async fn act(&self, seen: String, bearer: Option<&str>) -> Result<(), Status> {
        let act = {
            self.shared.seen.lock().expect("not poisoned").push(seen);
            let mut script = self.shared.script.lock().expect("not poisoned");
            script.pop_front()
        };
        self.authorize(bearer)?;
        match act.unwrap_or_else(|| self.shared.afterwards.clone()) {
            Act::Grant => Ok(()),
            Act::GrantAfterNext => {
                let seen = self.seen().len();
                while self.seen().len() == seen {
                    self.shared.env.sleep(Duration::from_millis(5)).await;
                }
                Ok(())
            }
            Act::Refuse(reason) => Err(to_status(reason, reason.name(), &[], None)),
            Act::RefuseFor(reason, delay) => {
                Err(to_status(reason, reason.name(), &[], Some(delay)))
            }
            Act::NotReady => Err(to_status(
                ErrorReason::ShardUnavailable,
                "this gateway cannot sell",
                &[(quorate_proto::status::METADATA_GATEWAY_NOT_READY, "true")],
                Some(Duration::from_secs(3600)),
            )),
            Act::Hang => {
                self.shared.env.sleep(Duration::from_secs(3600)).await;
                Ok(())
            }
        }
    }
}

/// Ends a stream after its first error.
pub(crate) fn until_error<T: Send>(
    answers: impl Stream<Item = Result<T, Status>> + Send,
) -> impl Stream<Item = Result<T, Status>> + Send {
    answers.scan(false, |failed, answer| {
        let over = std::mem::replace(failed, answer.is_err());
        async move { (!over).then_some(answer) }
    })
}

/// The token of a call that needs a session; a missing token counts as a wrong one.
pub(crate) fn bearer<T>(request: &Request<T>) -> Option<&str> {
    let sent = request.metadata().get("authorization");
    Some(sent.and_then(|sent| sent.to_str().ok()).unwrap_or_default())
}

/// `None` if it is longer than 100 s, and so not in microseconds.
fn time_limit<T>(request: &Request<T>) -> Option<Duration> {
    let header = request.metadata().get("grpc-timeout")?.to_str().ok()?;
    let micros = header.strip_suffix('u')?.parse().ok()?;
    Some(Duration::from_micros(micros))
}

/// Repeats the lines of a request.
fn balances(lines: &[v1::Line]) -> Vec<v1::LineBalance> {
    let balance = |line: &v1::Line| v1::LineBalance {
        product: line.product.clone(),
        quantity: line.quantity.clone(),
        remaining: "0".to_owned(),
    };
    lines.iter().map(balance).collect()
}

/// What is recorded of a request, with its terms if it has any.
fn with_terms(seen: &str, or_less: bool, exception: &str) -> String {
    let or_less = if or_less { " or less" } else { "" };
    format!("{seen}{or_less} {exception}").trim_end().to_owned()
}

fn granted(lines: &[v1::Line]) -> Option<v1::Verdict> {
    Some(v1::Verdict {
        lines: balances(lines),
        decision: v1::Decision::Granted.into(),
        limit: 2,
        decided_at: Some(prost_types::Timestamp::default()),
        position: Some(v1::LogPosition::default()),
        ..v1::Verdict::default()
    })
}

#[tonic::async_trait]
impl Ration for Gateway {
    async fn check(
        &self,
        request: Request<v1::CheckRequest>,
    ) -> Result<Response<v1::CheckResponse>, Status> {
        let sent = request.get_ref();
        let seen = with_terms(&sent.quantity.to_string(), sent.or_less, &sent.exception);
        self.act(seen, bearer(&request)).await?;
        let verdict = granted(&sent.lines);
        Ok(Response::new(v1::CheckResponse { verdict }))
    }

    async fn record(
        &self,
        request: Request<v1::RecordRequest>,
    ) -> Result<Response<v1::RecordResponse>, Status> {
        let sent = request.get_ref();
        let request_id = sent.request_id.clone();
        self.act(
            with_terms(&request_id, sent.or_less, &sent.exception),
            bearer(&request),
        )
        .await?;
        let mut response = Response::new(v1::RecordResponse {
            verdict: granted(&sent.lines),
            request_id,
            repeated_answer: false,
            ..v1::RecordResponse::default()
        });
        if let Some((header, pause)) = *self.shared.pause.lock().expect("not poisoned") {
            response
                .metadata_mut()
                .insert(header, (pause.as_millis() as u64).into());
        }
        Ok(response)
    }

    async fn void(
        &self,
        _: Request<v1::VoidRequest>,
    ) -> Result<Response<v1::VoidResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn list_sales(
        &self,
        _: Request<v1::ListSalesRequest>,
    ) -> Result<Response<v1::ListSalesResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn settle(
        &self,
        request: Request<v1::SettleRequest>,
    ) -> Result<Response<v1::SettleResponse>, Status> {
        let sent = request.get_ref();
        assert_ne!(sent.request_id, sent.sale_request_id);
        self.act(sent.request_id.clone(), bearer(&request)).await?;
        Ok(Response::new(v1::SettleResponse {
            settled: true,
            lines: balances(&sent.lines),
            request_id: sent.request_id.clone(),
            ..v1::SettleResponse::default()
        }))
    }

    async fn get_rules(
        &self,
        _: Request<v1::GetRulesRequest>,
    ) -> Result<Response<v1::GetRulesResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn wait_for_capacity(
        &self,
        _: Request<v1::WaitForCapacityRequest>,
    ) -> Result<Response<v1::WaitForCapacityResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }
}

#[tonic::async_trait]
impl Sessions for Gateway {
    async fn enroll_with_code(
        &self,
        _: Request<v1::EnrollWithCodeRequest>,
    ) -> Result<Response<v1::EnrollWithCodeResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn get_challenge(
        &self,
        _: Request<v1::GetChallengeRequest>,
    ) -> Result<Response<v1::GetChallengeResponse>, Status> {
        Ok(Response::new(v1::GetChallengeResponse {
            challenge: b"a nonce".as_slice().into(),
            expires_at: None,
            history_id: self.shared.history_id.lock().expect("not poisoned").clone(),
        }))
    }

    async fn open_session(
        &self,
        request: Request<v1::OpenSessionRequest>,
    ) -> Result<Response<v1::OpenSessionResponse>, Status> {
        let refused = || to_status(ErrorReason::UnknownDevice, "refused", &[], None);
        let message = [b"quorate-session-v1", &request.get_ref().challenge[..]].concat();
        let signature = Signature::from_slice(&request.get_ref().signature);
        let key = VerifyingKey::from_bytes(&self.shared.device_key);
        let (signature, key) = (
            signature.map_err(|_| refused())?,
            key.map_err(|_| refused())?,
        );
        key.verify_strict(&message, &signature)
            .map_err(|_| refused())?;
        let needed = *self.shared.login_time.lock().expect("not poisoned");
        if let Some(time) = time_limit(&request).filter(|time| *time < needed) {
            self.shared.env.sleep(time * 4 / 5).await;
            return Err(to_status(ErrorReason::OutcomeUnknown, "", &[], None));
        }
        let number = self.shared.logins.fetch_add(1, Ordering::SeqCst) + 1;
        let delayed = *self.shared.logins_delayed.lock().expect("not poisoned");
        if let Some(wait) = delayed {
            return Err(to_status(ErrorReason::Overloaded, "", &[], Some(wait)));
        }
        let expires_at_s = self.shared.env.unix_ms() / 1000 + 3600;
        Ok(Response::new(v1::OpenSessionResponse {
            token: format!("token-{number}"),
            expires_at: Some(prost_types::Timestamp {
                seconds: expires_at_s,
                nanos: 0,
            }),
            history_id: self.shared.history_id.lock().expect("not poisoned").clone(),
            ..Default::default()
        }))
    }
}
