//! The session and the retries of a terminal without our library. A till obeys pauses and retry-after delays. A JSON
//! client tries again one second after each failure.

use std::{sync::Arc, time::Duration};

use anyhow::{Context as _, anyhow};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use http::HeaderMap;
use parking_lot::Mutex;
use prost::Message;
use quorate_client::{ErrorReason, TIME_LIMIT, TerminalIdentity, retry::RetryPolicy, v1};
use quorate_link::intake::{PAUSE_HEADER, UPLOAD_PAUSE_HEADER};
use tonic::Code;

use super::{
    client::CallError,
    encoding::{Encoding, Refusal},
    http1::Pool,
    shared::Shared,
};

/// After this time a till offers to sell on a slip.
const TILL_TIME_LIMIT: Duration = Duration::from_secs(4);
/// With less time left, it makes no attempt.
const TILL_ATTEMPT_TIME_MIN: Duration = Duration::from_secs(1);
/// The till's limit for `HandInSlips`.
const HAND_IN_TIME_LIMIT: Duration = Duration::from_secs(30);
const JSON_PAUSE: Duration = Duration::from_secs(1);

/// A service of `quorate.v1`, and one of its methods.
type Method = (&'static str, &'static str);

/// JSON has no streams, so both kinds of client call this by gRPC-web.
const HAND_IN: Method = ("Slips", "HandInSlips");

pub(super) struct WebClient {
    identity: TerminalIdentity,
    encoding: Encoding,
    /// Connections to the listeners for tills, for gRPC-web.
    tills: Pool,
    /// Connections to the listeners for terminals, for JSON.
    terminals: Pool,
    token: Mutex<Option<String>>,
    /// A till sends nothing before this time.
    retry_at: Mutex<Duration>,
    /// The end of its pause.
    paused_until: Mutex<Duration>,
    /// The end of its pause of uploads.
    uploads_paused_until: Mutex<Duration>,
    shared: Arc<Shared>,
}

impl WebClient {
    pub(super) fn new(
        terminal: u32,
        identity: TerminalIdentity,
        encoding: Encoding,
        shared: &Arc<Shared>,
    ) -> anyhow::Result<Self> {
        let listeners = shared.listeners(terminal);
        Ok(Self {
            identity,
            encoding,
            tills: Pool::plain(listeners.tills),
            terminals: Pool::with_tls(listeners.terminals, shared)?,
            token: Mutex::default(),
            retry_at: Mutex::default(),
            paused_until: Mutex::default(),
            uploads_paused_until: Mutex::default(),
            shared: shared.clone(),
        })
    }

    /// Makes a unary call, after a login if there is no session.
    pub(super) async fn call<Answer: Message + Default>(
        &self,
        method: Method,
        request: impl Message,
    ) -> Result<Answer, CallError> {
        let token = self.token().await?;
        self.unary(method, request, Some(&token)).await
    }

    pub(super) fn postpones_uploads(&self) -> bool {
        self.allowed_at(HAND_IN) > self.shared.clock.now() + HAND_IN_TIME_LIMIT
    }

    pub(super) fn forget_upload_pause(&self) {
        *self.uploads_paused_until.lock() = Duration::ZERO;
    }

    /// Makes one attempt, because the outbox has its own pauses.
    pub(super) async fn hand_in(
        &self,
        slips: Vec<v1::Slip>,
    ) -> Result<Vec<v1::UploadSlipsResponse>, CallError> {
        let (token, request) = (
            self.token().await?,
            v1::HandInSlipsRequest { slips }.encode_to_vec(),
        );
        let deadline = self.shared.clock.now() + HAND_IN_TIME_LIMIT;
        while self.shared.clock.now() < self.allowed_at(HAND_IN) {
            if self.allowed_at(HAND_IN) + TILL_ATTEMPT_TIME_MIN > deadline {
                return Err(CallError::Unavailable);
            }
            self.shared.clock.until(self.allowed_at(HAND_IN)).await;
        }
        let answers = self
            .attempt(HAND_IN, &request, Some(&token), deadline)
            .await?;
        answers.into_iter().map(decode).collect()
    }

    async fn token(&self) -> Result<String, CallError> {
        if let Some(token) = self.token.lock().clone() {
            return Ok(token);
        }
        match Box::pin(self.log_in()).await {
            Ok(token) => Ok(self.token.lock().insert(token).clone()),
            // The call that needed the session was not sent.
            Err(CallError::Unknown) => Err(CallError::Unavailable),
            Err(error) => Err(error),
        }
    }

    async fn log_in(&self) -> Result<String, CallError> {
        let (site_code, device_id) = (
            self.identity.site.to_string(),
            self.identity.device.to_string(),
        );
        let request = v1::GetChallengeRequest {
            site_code: site_code.clone(),
            device_id: device_id.clone(),
        };
        let v1::GetChallengeResponse { challenge, .. } = self
            .unary(("Sessions", "GetChallenge"), request, None)
            .await?;
        let request = v1::OpenSessionRequest {
            site_code,
            device_id,
            signature: self.identity.key.sign_challenge(&challenge).to_vec().into(),
            challenge,
            for_slips: self.is_till(),
        };
        let v1::OpenSessionResponse { token, .. } = self
            .unary(("Sessions", "OpenSession"), request, None)
            .await?;
        Ok(token)
    }

    async fn unary<Answer: Message + Default>(
        &self,
        method: Method,
        request: impl Message,
        token: Option<&str>,
    ) -> Result<Answer, CallError> {
        let mut messages = self
            .with_retries(method, &request.encode_to_vec(), token)
            .await?;
        decode(messages.pop().context("an answer has no message")?)
    }

    async fn with_retries(
        &self,
        method: Method,
        request: &[u8],
        token: Option<&str>,
    ) -> Result<Vec<Bytes>, CallError> {
        let Shared {
            clock, env, notes, ..
        } = &*self.shared;
        let (mut next, mut failure) = (clock.now(), CallError::Unavailable);
        let deadline = next
            + if self.is_till() {
                TILL_TIME_LIMIT
            } else {
                TIME_LIMIT
            };
        for attempt in 1.. {
            next = next.max(self.allowed_at(method));
            if next >= deadline || (self.is_till() && next + TILL_ATTEMPT_TIME_MIN > deadline) {
                break;
            }
            clock.until(next).await;
            notes.lock().counts.retries += u64::from(attempt > 1);
            match self.attempt(method, request, token, deadline).await {
                Err(CallError::Unavailable) => {}
                Err(CallError::Unknown) => failure = CallError::Unknown,
                ended => return ended,
            }
            let pause = if self.is_till() {
                RetryPolicy::default().pause(attempt, None, env.random_u64())
            } else {
                JSON_PAUSE
            };
            next = clock.now() + pause;
        }
        Err(failure)
    }

    /// Boxed, so that a visit at another kind of terminal does not reserve its memory.
    fn attempt<'a>(
        &'a self,
        method: Method,
        request: &'a [u8],
        token: Option<&'a str>,
        deadline: Duration,
    ) -> BoxFuture<'a, Result<Vec<Bytes>, CallError>> {
        let Shared {
            clock,
            env,
            contract,
            ..
        } = &*self.shared;
        let left = move || deadline.saturating_sub(clock.now());
        let (encoding, pool) = if self.is_till() || method == HAND_IN {
            (Encoding::GrpcWeb, &self.tills)
        } else {
            (Encoding::Json, &self.terminals)
        };
        Box::pin(async move {
            let service = contract.get_service_by_name(&format!("quorate.v1.{}", method.0));
            let described = service.and_then(|it| it.methods().find(|it| it.name() == method.1));
            let described = described.context("the contract lacks a method")?;
            let connection = env.timeout(left(), pool.take(&self.shared)).await;
            let connection = connection.ok().flatten().ok_or(CallError::Unavailable)?;
            let request = encoding.request(&described, request, token, left())?;
            let response = env.timeout(left(), pool.send(connection, request)).await;
            let response = response.ok().flatten().ok_or(CallError::Unknown)?;
            let pause = pause_in(response.headers(), PAUSE_HEADER)?;
            let upload_pause = pause_in(response.headers(), UPLOAD_PAUSE_HEADER)?;
            let answer = encoding.answer(&described, response)?;
            let says_pauses = match &answer {
                Ok(_) => method == ("Ration", "Record"),
                Err(refusal) => refusal.reason == Some(ErrorReason::Overloaded),
            };
            if says_pauses && self.is_till() {
                let mut paused_until = self.paused_until.lock();
                *paused_until = (clock.now() + pause).max(*paused_until);
                *self.uploads_paused_until.lock() = clock.now() + upload_pause;
            }
            answer.map_err(|refusal| self.refused(method, &refusal))
        })
    }

    /// The end of its delay and of its pause.
    fn allowed_at(&self, method: Method) -> Duration {
        let paused_until = match method {
            ("Ration", "Check" | "Record") => *self.paused_until.lock(),
            HAND_IN => (*self.paused_until.lock()).max(*self.uploads_paused_until.lock()),
            _ => Duration::ZERO,
        };
        paused_until.max(*self.retry_at.lock())
    }

    fn refused(&self, (_, method): Method, refusal: &Refusal) -> CallError {
        if let Some(delay) = refusal.retry_after.filter(|_| self.is_till()) {
            *self.retry_at.lock() = self.shared.clock.now() + delay;
        }
        match refusal.reason {
            None | Some(ErrorReason::OutcomeUnknown | ErrorReason::Internal) => CallError::Unknown,
            Some(reason) if reason.retryable() => CallError::Unavailable,
            Some(reason) if reason.code() == Code::Unauthenticated => {
                *self.token.lock() = None;
                CallError::Unavailable
            }
            Some(reason) => anyhow!("{method} is refused: {}", reason.name()).into(),
        }
    }

    fn is_till(&self) -> bool {
        self.encoding == Encoding::GrpcWeb
    }
}

/// Zero if the header is absent.
fn pause_in(headers: &HeaderMap, name: &str) -> anyhow::Result<Duration> {
    let Some(value) = headers.get(name) else {
        return Ok(Duration::ZERO);
    };
    let milliseconds = value.to_str().ok().and_then(|it| it.parse().ok());
    Ok(Duration::from_millis(
        milliseconds.context("a pause is malformed")?,
    ))
}

fn decode<Answer: Message + Default>(message: Bytes) -> Result<Answer, CallError> {
    Ok(Answer::decode(message).context("an answer is malformed")?)
}
