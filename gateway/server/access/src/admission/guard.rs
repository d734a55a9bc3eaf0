//! Stands in front of all services. The message of a terminal's call is received before the call is admitted, so that a
//! slow client does not hold a place, and decoded afterwards. The error of the decoder for messages that are too large
//! gets a reason of the error table. What applies to a call is in its row of the [`methods`], and the handler gets a [`Call`].

use std::{
    convert::Infallible,
    net::{IpAddr, SocketAddr},
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};

use futures_util::{FutureExt as _, TryFutureExt as _, future::BoxFuture};
use http::{Request, Response};
use quorate_link::{
    Env, PeerInfo, deferral,
    intake::{Inlet, PAUSE_HEADER, UPLOAD_PAUSE_HEADER},
    trace::{Span, SpanKind, Tracer},
};
use quorate_proto::status::{ErrorReason, reason_of};
use tonic::{Code, Status, body::Body};
use tower::Service;

use super::{
    Admission, Call, Caller, Kind, Permit, deadline, majority,
    message::{self, Limit, Timed},
    metadata,
    open_calls::{OpenCall, OpenCalls, Owner},
    traces,
};
use crate::{
    activity::Tills,
    auth::{Auth, Session},
    errors, limits,
    lockout::Lockout,
    methods::{self, Callers, Method},
    metrics::{CallEnd, Metrics},
    overload::{Lane, network_of},
    readiness::{NotReady, Readiness},
};

/// What the guard needs to know a caller.
#[derive(Clone)]
pub struct Gate {
    /// Verifies session tokens.
    pub auth: Arc<Auth>,
    /// Hands out the permits.
    pub admission: Arc<Admission>,
    /// The calls of this listener, until the client has taken the whole answer.
    pub open_calls: Arc<OpenCalls>,
    /// Knows revoked devices and suspended sites.
    pub lockout: Arc<Lockout>,
    /// Gets the time of each till's last call.
    pub tills: Arc<Tills>,
    /// Samples the calls of terminals.
    pub tracer: Tracer,
    /// Whether the gateway can sell.
    pub readiness: Arc<Readiness>,
    /// Counts and times the calls.
    pub metrics: Arc<Metrics>,
    /// The clock and the spawner.
    pub env: Env,
}

/// Where a call comes from whose connection may carry those of other clients: a till's, or one that a proxy has forwarded. It is an
/// extension of the request, and takes precedence over [`PeerInfo`].
#[derive(Clone, Copy)]
pub struct ClientAddress(pub IpAddr);

/// A call that may go on to its service.
struct Admitted {
    call: OpenCall,
    /// `None` if the call has a limit of its own.
    permit: Option<Permit>,
}

/// Middleware that receives a call's message before the call is admitted.
#[derive(Clone)]
pub struct Guard<S> {
    service: S,
    /// Shared, because the guard is cloned for every call.
    gate: Arc<Gate>,
}

type Answer = Result<Response<Body>, Infallible>;

impl<S> Service<Request<Body>> for Guard<S>
where
    S: Service<Request<Body>, Response = Response<Body>, Error = Infallible>
        + Clone
        + Send
        + 'static,
    S::Future: Send,
{
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<'static, Answer>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        self.service.poll_ready(cx)
    }

    fn call(&mut self, mut request: Request<Body>) -> Self::Future {
        let Guard { mut service, gate } = self.clone();
        let inlet = inlet_of(&request).cloned();
        let waited = inlet.as_ref().map(Inlet::waited).unwrap_or_default();
        let (arrived_at, unread) = (
            gate.env.monotonic().saturating_sub(waited.own),
            waited.class,
        );
        let method = methods::find(request.uri().path());
        let expects_sale = inlet.filter(|_| method.precedes_a_sale);
        let is_sale = method.lane == Some(Kind::Sale);
        let asks_for_reach = method.reports_reach && majority::is_needed(request.headers());
        let peer = own_connection(&mut request);
        let (owner, session) = gate.identify(&request, method);
        let span = gate.trace(&request, method, owner);
        let answer = span.around(async move {
            let site_type = session.as_ref().ok().map(|it| it.site.site_type);
            let calls = &gate.metrics.calls;
            let meter = calls.start(request.uri().path(), site_type, &gate.env);
            let counted = gate.admission.reject_rate.count(owner, peer).await;
            let Admitted { call, permit } = match gate
                .admit(&mut request, method, (arrived_at, unread), owner, &session)
                .await
            {
                Ok(admitted) => admitted,
                Err(status) => {
                    meter.finish(CallEnd::Failed(errors::own_reason(&status)));
                    return Ok(gate.with_upload_pause(status.into_http(), is_sale));
                }
            };
            let response = service.call(request).await.map(response_with_reason)?;
            let mut response = gate.with_upload_pause(gate.with_readiness(response), is_sale);
            if asks_for_reach {
                majority::describe(gate.readiness.reached(), response.headers_mut());
            }
            // An error has its status in the headers.
            if (permit.is_some() || matches!(owner, Owner::HolderApp(_)))
                && !response.headers().contains_key(Status::GRPC_STATUS)
            {
                if let Some(pause) = permit.as_ref().and_then(Permit::pause) {
                    gate.metrics.pauses.inc();
                    response
                        .headers_mut()
                        .insert(PAUSE_HEADER, (pause.as_millis() as u64).into());
                }
                permit.into_iter().for_each(Permit::answered);
                counted.served();
                expects_sale.iter().for_each(Inlet::go_first);
            }
            meter.finish(end_of(&response));
            Ok(call.answer(response))
        });
        answer
            .inspect_ok(|response| traces::end(span, response))
            .boxed()
    }
}

impl Gate {
    /// Puts a guard in front of services.
    pub fn guard<S>(&self, service: S) -> Guard<S> {
        let gate = Arc::new(self.clone());
        Guard { service, gate }
    }

    fn identify(
        &self,
        request: &Request<Body>,
        method: &Method,
    ) -> (Owner, Result<Session, Status>) {
        let session = self.auth.session(request.headers());
        if let Ok(session) = &session {
            let till = (session.site.code, session.device);
            self.tills.note_call(till, self.env.monotonic());
            let class = Lane::Customers(session.site.site_type).class_of_reads();
            if let Some((inlet, class)) = inlet_of(request).zip(class) {
                inlet.set_class(class);
                if is_deferrable(request) {
                    inlet.allow_deferral();
                }
            }
        }
        let peer = request.extensions().get::<PeerInfo>();
        let has_certificate = peer.is_some_and(PeerInfo::has_certificate);
        let network = network_of(address_of(request));
        let owner = match &session {
            Ok(session) => Owner::Device(session.site.code, session.device),
            Err(_) if method.callers == Callers::Devices => Owner::Login(network),
            Err(_) if has_certificate && method.callers == Callers::HolderApps => {
                Owner::HolderApp(network)
            }
            Err(_) if has_certificate => Owner::Operator(network),
            Err(_) => Owner::Network(network),
        };
        (owner, session)
    }

    /// Only sales and look-ups with a valid session are traced, so that unauthenticated callers cannot use up the samples.
    fn trace(&self, request: &Request<Body>, method: &Method, owner: Owner) -> Span {
        let is_traced = self.tracer.is_on()
            && matches!(owner, Owner::Device(..))
            && matches!(
                method.lane,
                Some(Kind::Sale | Kind::Correction | Kind::Check)
            );
        if is_traced {
            traces::begin(&self.tracer, request)
        } else {
            Span::default()
        }
    }

    /// The caller's deadline runs from `arrived_at`, so each step and the service get only the time that is left. The request and the session
    /// are borrowed: a future stores its arguments twice, and is copied whole.
    async fn admit(
        &self,
        request: &mut Request<Body>,
        method: &'static Method,
        (arrived_at, unread): (Duration, Duration),
        owner: Owner,
        session: &Result<Session, Status>,
    ) -> Result<Admitted, Status> {
        metadata::check(request)?;
        let headers = request.headers();
        let timeout = headers.get(deadline::HEADER);
        let timeout = timeout.and_then(|it| deadline::read(it.as_bytes()));
        if timeout.is_some_and(deadline::has_passed) {
            return Err(errors::deadline_passed());
        }
        let needs_nodes = method.callers.are_clients();
        let time = deadline::time_for_answer(timeout, deadline::TERMINAL);
        let waited = || self.env.monotonic().saturating_sub(arrived_at);
        let time_left = || time.saturating_sub(waited());
        if method.needs_cluster {
            let admitted = self.readiness.admit(needs_nodes, time_left()).await;
            admitted.map_err(|why| errors::not_ready(why, &self.env))?;
            if majority::is_needed(headers) {
                majority::check(self.readiness.reached(), &self.env)?;
            }
            self.auth.check_peppers()?;
        }
        if needs_nodes {
            self.lockout.check_cluster()?;
        }
        let peer = request.extensions().get::<PeerInfo>().cloned();
        let caller = self.caller(method, session, address_of(request))?;
        // Answers to operators may take minutes on a slow line. Unauthenticated callers only get errors from this service.
        let in_time = !method.callers.are_operators();
        let call = self.open_calls.open(owner, peer.filter(|_| in_time));
        if let (Err(_), Some(caller)) = (&call, caller) {
            self.admission.count_rejection(caller);
        }
        let call = call?;
        let body = std::mem::take(request.body_mut());
        let (body, permit) = match caller {
            Some(caller) => {
                let time = time_left().min(limits::MESSAGE_TIMEOUT);
                let body = message::receive(body, time, &self.env).await?;
                let _waiting = Span::in_current("admission queue", SpanKind::Internal);
                let caller = Caller { unread, ..caller };
                let permit = self.admission.admit(caller, time_left()).await?;
                (body, Some(permit))
            }
            None => {
                let limit = if method.takes_a_stream {
                    Limit::NextPart(limits::STREAM_SILENCE_MAX)
                } else {
                    Limit::Whole(limits::MESSAGE_TIMEOUT)
                };
                (Body::new(Timed::new(body, limit, self.env.clone())), None)
            }
        };
        *request.body_mut() = body;
        request.extensions_mut().insert(Call {
            method,
            session: session.clone(),
            timeout: timeout.map(|it| it.saturating_sub(waited())),
        });
        Ok(Admitted { call, permit })
    }

    /// If a call found no shard while this gateway cannot sell at all, tells the caller to try another one.
    fn with_readiness(&self, response: Response<Body>) -> Response<Body> {
        if let Err(why) = self.readiness.state().or_else(NotReady::unless_it_sells)
            && let Some(status) = Status::from_header_map(response.headers())
            && reason_of(&status) == Some(ErrorReason::ShardUnavailable)
        {
            return errors::not_ready(why, &self.env).into_http();
        }
        response
    }

    /// A visit ends with a sale or an error, so those answers tell its terminal when to upload slips.
    fn with_upload_pause(&self, mut response: Response<Body>, is_sale: bool) -> Response<Body> {
        let headers = response.headers_mut();
        if (is_sale || headers.contains_key(Status::GRPC_STATUS))
            && let Some(pause) = self.admission.upload_pause()
        {
            headers.insert(UPLOAD_PAUSE_HEADER, (pause.as_millis() as u64).into());
        }
        response
    }

    /// Who calls; `None` if the call has a limit of its own.
    fn caller(
        &self,
        method: &Method,
        session: &Result<Session, Status>,
        address: Option<SocketAddr>,
    ) -> Result<Option<Caller>, Status> {
        let Some(kind) = method.lane else {
            return Ok(None);
        };
        let Callers::Terminals(purpose) = method.callers else {
            return Ok(Some(Caller::login(address)));
        };
        let session = session.as_ref().map_err(Status::clone)?;
        self.lockout.check_known(session, purpose)?;
        Ok(Some(Caller::new(session, kind)))
    }
}

/// The connection of a call, if it is the caller's own. If a proxy has forwarded the call, notes its client in the request instead.
fn own_connection(request: &mut Request<Body>) -> Option<PeerInfo> {
    let peer = request.extensions().get::<PeerInfo>()?;
    let Some(client) = peer.forwarded_client(request.headers()) else {
        return Some(peer.clone());
    };
    request.extensions_mut().insert(ClientAddress(client));
    None
}

fn inlet_of(request: &Request<Body>) -> Option<&Inlet> {
    let extensions = request.extensions();
    extensions
        .get()
        .or_else(|| extensions.get::<PeerInfo>()?.inlet())
}

/// Whether the client understands deferrals, and has its connection to itself.
fn is_deferrable(request: &Request<Body>) -> bool {
    let agent = request.headers().get(http::header::USER_AGENT);
    request.version() == http::Version::HTTP_2
        && request.extensions().get::<ClientAddress>().is_none()
        && agent.is_some_and(|it| it.as_bytes().starts_with(deferral::USER_AGENT.as_bytes()))
}

/// The connections of a till count as one.
fn address_of(request: &Request<Body>) -> Option<SocketAddr> {
    let extensions = request.extensions();
    match extensions.get::<ClientAddress>() {
        Some(ClientAddress(address)) => Some((*address, 0).into()),
        None => extensions.get::<PeerInfo>()?.address(),
    }
}

fn end_of(response: &Response<Body>) -> CallEnd {
    if response.headers().contains_key(Status::GRPC_STATUS) {
        let status = response.extensions().get::<Status>();
        return CallEnd::Failed(status.and_then(errors::own_reason));
    }
    CallEnd::Answered
}

fn response_with_reason(response: Response<Body>) -> Response<Body> {
    match Status::from_header_map(response.headers()) {
        Some(status) if status.code() == Code::OutOfRange => with_reason(status).into_http(),
        _ => response,
    }
}

/// The status of a message that could not be decoded. Only the decoder uses `OUT_OF_RANGE`; the error table does not.
pub fn with_reason(status: Status) -> Status {
    match status.code() {
        Code::OutOfRange => errors::message_too_large(),
        _ => status,
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use std::{
        future::{Ready, ready},
        sync::atomic::{AtomicU32, Ordering::Relaxed},
        time::Duration,
    };

    use bytes::Bytes;
    use futures_util::stream;
    use http_body_util::StreamBody;
    use hyper::body::Frame;
    use quorate_gateway_view::{directory::Directory, sites::Snapshot};
    use quorate_link::Env;
    use quorate_proto::status::{ErrorReason, reason_of};

    use super::*;
    use crate::{
        admission::replay::VirtualClock,
        config::{RotatingKeys, TerminalsConfig},
    };

    /// Answers every call with this code and what the guard has handed on, and counts them.
    #[derive(Clone)]
    struct Inner {
        code: Code,
        calls: Arc<AtomicU32>,
    }

    impl Service<Request<Body>> for Inner {
        type Response = Response<Body>;
        type Error = Infallible;
        type Future = Ready<Answer>;

        fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
            Poll::Ready(Ok(()))
        }

        fn call(&mut self, request: Request<Body>) -> Self::Future {
            self.calls.fetch_add(1, Relaxed);
            let mut response = Status::new(self.code, "inner").into_http();
            response
                .extensions_mut()
                .extend(request.extensions().clone());
            ready(Ok(response))
        }
    }

    fn call(code: Code, timeout: Option<&str>) -> (Option<ErrorReason>, Code, u32) {
        let mut request = Request::new(Body::empty());
        if let Some(timeout) = timeout {
            let timeout = timeout.parse().unwrap();
            request.headers_mut().insert(deadline::HEADER, timeout);
        }
        answer(code, request)
    }

    fn gate(env: Env) -> Gate {
        let config = TerminalsConfig {
            listen: ([127, 0, 0, 1], 0).into(),
            tills: None,
            holders: crate::config::HoldersConfig::default(),
            keys: RotatingKeys {
                peppers: vec![[1; 32].into()],
                voucher_keys: vec![[4; 32].into()],
                card_keys: Vec::new(),
                token_keys: vec![[2; 32].into()],
                sealing_keys: vec![[3; 32].into()],
            }
            .into(),
            session_lifetime: Duration::from_secs(60),
            lookups_per_minute: 60,
            paper_sales_per_day: 1000,
            purchases_in_full: false,
            former_cluster_ids: Vec::new(),
        };
        let directory = Arc::new(Directory::new("test"));
        let auth = Auth::new(&config, "test".to_owned(), directory.clone(), env.clone()).unwrap();
        Gate {
            auth: Arc::new(auth),
            admission: Admission::new(env.clone()),
            open_calls: OpenCalls::new(env.clone()),
            tills: Arc::default(),
            lockout: Arc::new(Lockout::new(
                directory,
                Arc::new(Snapshot::new(
                    env.clone(),
                    quorate_gateway_view::sites::Audience::Terminals,
                )),
                env.clone(),
            )),
            readiness: Readiness::new(Ok(()), env.clone()),
            metrics: Arc::new(Metrics::new()),
            tracer: Tracer::default(),
            env,
        }
    }

    fn answer(code: Code, request: Request<Body>) -> (Option<ErrorReason>, Code, u32) {
        let calls = Arc::new(AtomicU32::new(0));
        let mut guard = gate(Env::system()).guard(Inner {
            code,
            calls: calls.clone(),
        });
        let response = guard.call(request).now_or_never().unwrap().unwrap();
        let status = Status::from_header_map(response.headers()).unwrap();
        (reason_of(&status), status.code(), calls.load(Relaxed))
    }

    #[test]
    fn a_call_past_its_deadline_does_not_reach_the_service() {
        let passed = (Some(ErrorReason::DeadlinePassed), Code::DeadlineExceeded, 0);
        assert_eq!(call(Code::NotFound, Some("0m")), passed);
        assert_eq!(call(Code::NotFound, Some("1S")), (None, Code::NotFound, 1));
        assert_eq!(call(Code::NotFound, None), (None, Code::NotFound, 1));
    }

    const DELAY: Duration = Duration::from_millis(200);

    /// The timeout that the service sees of a login with one second. The result of `delay` is dropped after [`DELAY`].
    fn timeout_after<T>(delay: impl FnOnce(&Gate, &mut Request<Body>) -> T) -> Option<Duration> {
        let clock = Arc::new(VirtualClock::default());
        let gate = gate(Env {
            clock: clock.clone(),
            ..Env::system()
        });
        let request = Request::post("/quorate.v1.Sessions/OpenSession");
        let request = request.header(deadline::HEADER, "1S");
        let mut request = request.body(Body::empty()).unwrap();
        let held = delay(&gate, &mut request);
        let (code, calls) = (Code::Ok, Arc::default());
        let mut call = gate.guard(Inner { code, calls }).call(request);
        assert!((&mut call).now_or_never().is_none(), "it does not wait");
        clock.run_until(DELAY, &mut stream::empty::<()>());
        drop(held);
        let response = call.now_or_never().unwrap().unwrap();
        response.extensions().get::<Call>().unwrap().timeout
    }

    #[test]
    fn the_wait_for_a_permit_counts_against_the_deadline() {
        let timeout = timeout_after(|gate, _| {
            let other = Caller::login(Some(([192, 0, 2, 1], 1).into()));
            let admit = || gate.admission.admit(other, Duration::MAX).now_or_never();
            std::iter::from_fn(|| admit()?.ok()).collect::<Vec<_>>()
        });
        assert_eq!(timeout, Some(Duration::from_millis(800)));
    }

    #[test]
    fn the_wait_for_the_message_counts_against_the_deadline() {
        let timeout = timeout_after(|gate, request| {
            let frame = Ok::<_, Status>(Frame::data(Bytes::new()));
            let late = gate.env.clock.sleep(DELAY).map(|()| frame);
            *request.body_mut() = Body::new(StreamBody::new(late.into_stream()));
        });
        assert_eq!(timeout, Some(Duration::from_millis(800)));
    }

    #[test]
    fn the_wait_after_a_flood_counts_against_the_deadline() {
        let timeout = timeout_after(|gate, request| {
            let (owner, _) = gate.identify(request, methods::find(request.uri().path()));
            let ahead = limits::UNSERVED_CALLS_AHEAD_MAX + DELAY;
            let calls = ahead.as_nanos() / limits::UNSERVED_CALL_INTERVAL.as_nanos();
            let begin = |_| gate.admission.reject_rate.count(owner, None).now_or_never();
            // All begin before the first one counts.
            drop((0..calls).map(begin).collect::<Vec<_>>());
        });
        assert_eq!(timeout, Some(Duration::from_millis(800)));
    }

    #[test]
    fn a_call_without_a_session_is_answered_unread() {
        let mut request = Request::new(Body::empty());
        *request.uri_mut() = "/quorate.v1.Ration/Record".parse().unwrap();
        let (reason, _, calls) = answer(Code::Ok, request);
        assert_eq!((reason, calls), (Some(ErrorReason::SessionMissing), 0));
    }

    #[test]
    fn the_logins_of_tills_are_counted_by_network() {
        let gate = gate(Env::system());
        let owner = |address: [u8; 4]| {
            let mut request = Request::new(Body::empty());
            *request.uri_mut() = "/quorate.v1.Sessions/GetChallenge".parse().unwrap();
            request
                .extensions_mut()
                .insert(ClientAddress(address.into()));
            gate.identify(&request, methods::find(request.uri().path()))
                .0
        };
        assert_eq!(owner([192, 0, 2, 1]), owner([192, 0, 2, 2]));
        assert_ne!(owner([192, 0, 2, 1]), owner([198, 51, 100, 1]));
    }

    #[test]
    fn every_error_is_counted_by_its_reason() {
        for reason in ErrorReason::ALL.iter().copied() {
            let status = errors::wrong_field(reason, "OVERLOADED", "INTERNAL");
            assert_eq!(end_of(&status.into_http()), CallEnd::Failed(Some(reason)));
        }
        let foreign = Status::unimplemented("no such method").into_http();
        assert_eq!(end_of(&foreign), CallEnd::Failed(None));
        assert_eq!(end_of(&Response::default()), CallEnd::Answered);
    }

    #[test]
    fn a_message_that_is_too_large_has_a_reason() {
        let too_large = (
            Some(ErrorReason::MessageTooLarge),
            Code::ResourceExhausted,
            1,
        );
        assert_eq!(call(Code::OutOfRange, None), too_large);
    }
}
