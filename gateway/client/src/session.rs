//! The session of one terminal: opened when first needed, renewed before it ends.
//!
//! State owned: the current token. Invariants: at most one login is under way, and calls without a valid token wait for
//! it; a token that cannot be renewed is used until it ends; it is replaced only by a newer one; the signing key never
//! leaves this process.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use futures_util::{FutureExt as _, future::BoxFuture};
use parking_lot::{RwLock, RwLockReadGuard};
use quorate_link::{Env, SealingKey};
use quorate_proto::{
    admin,
    ids::{DeviceId, HistoryId, SiteCode},
    status::ErrorReason,
    time::unix_ms,
    v1,
};
use tokio::sync::{Mutex, OwnedMutexGuard};
use tonic::{Request, metadata::MetadataValue};

use crate::{
    connection::Connection,
    deadline::{ATTEMPT_TIME_MIN, Deadline},
    device_key::DeviceKey,
    error::{Failed, MalformedAnswer, SessionError},
    history::KnownHistory,
    paper_list_key::PaperListKey,
    rpc::{SessionsClient, unary},
};

/// A session is renewed after this part of its lifetime. In the rest of it, logins may fail without any consequence for
/// sales.
const LIFETIME_USED: f64 = 0.75;

/// The most by which renewing a session delays a call that could use the old one, beyond its two round trips.
const RENEWAL_TIME_MAX: Duration = Duration::from_secs(1);

/// The time for a login that no customer waits for. It is the longest deadline that a gateway honours.
const BACKGROUND_LOGIN_TIME: Duration = Duration::from_secs(30);

/// Pause before the next attempt to renew a session.
const RENEWAL_PAUSE: Duration = Duration::from_secs(20);

/// A session is used for at least this long. Its end is measured by the gateway's clock; a terminal whose own clock is
/// ahead would otherwise log in before every sale.
const USED_AT_LEAST: Duration = Duration::from_secs(30);

/// How often a terminal asks whether the cluster's history has changed. 60,000 terminals then make 500 such calls a second.
const HISTORY_INTERVAL: Duration = Duration::from_secs(120);

/// The identity of a terminal.
#[derive(Clone)]
pub struct TerminalIdentity {
    /// The site at which it stands.
    pub site: SiteCode,
    /// Its name at that site.
    pub device: DeviceId,
    /// Its key; the public half is enrolled at the site.
    pub key: DeviceKey,
}

/// An open session.
#[derive(Clone)]
pub(crate) struct Session {
    /// The whole value of `authorization`.
    bearer: MetadataValue<tonic::metadata::Ascii>,
    /// Monotonic time.
    renew_at: Duration,
    /// Monotonic time. A gateway with another clock may refuse the session earlier.
    ends_at: Duration,
}

impl Session {
    pub(crate) fn authorize<T>(&self, request: &mut Request<T>) {
        let metadata = request.metadata_mut();
        metadata.insert("authorization", self.bearer.clone());
    }
}

/// What the last login has published.
#[derive(Default)]
pub(crate) struct Login {
    pub(crate) sealing_key: Option<SealingKey>,
    pub(crate) paper_list_key: Option<PaperListKey>,
    /// The default program first.
    pub(crate) programs: Vec<v1::ProgramSummary>,
    pub(crate) card_keys: Vec<[u8; 32]>,
    pub(crate) is_trial: bool,
}

pub(crate) struct SessionKeeper {
    identity: TerminalIdentity,
    current: RwLock<Option<Arc<Session>>>,
    last_login: RwLock<Login>,
    history: RwLock<KnownHistory>,
    /// Monotonic time at which the history must be asked for again.
    history_due_at: RwLock<Duration>,
    login: Arc<Mutex<()>>,
}

impl TerminalIdentity {
    /// The request by which an operator enrols this device.
    #[must_use]
    pub fn enrollment(&self) -> admin::EnrollDeviceRequest {
        admin::EnrollDeviceRequest {
            site_code: self.site.to_string(),
            device_id: self.device.to_string(),
            public_key: Bytes::copy_from_slice(&self.key.public()),
            replace_reason: String::new(),
        }
    }
}

impl SessionKeeper {
    pub(crate) fn new(identity: TerminalIdentity) -> Self {
        Self {
            identity,
            current: RwLock::new(None),
            last_login: RwLock::default(),
            history: RwLock::default(),
            history_due_at: RwLock::default(),
            login: Arc::default(),
        }
    }

    pub(crate) fn identity(&self) -> &TerminalIdentity {
        &self.identity
    }

    pub(crate) fn last_login(&self) -> RwLockReadGuard<'_, Login> {
        self.last_login.read()
    }

    pub(crate) fn history(&self) -> KnownHistory {
        *self.history.read()
    }

    /// Whether a session is open, and a gateway was asked for the history a short time ago.
    pub(crate) fn is_history_fresh(&self, env: &Env) -> bool {
        let due_at = *self.history_due_at.read();
        env.monotonic() < due_at && self.is_fresh(env)
    }

    /// Asks for the history, and renews the session if it has changed.
    pub(crate) async fn watch_history(
        self: &Arc<Self>,
        connection: &Connection,
        deadline: Deadline,
    ) -> Result<(), SessionError> {
        self.session_for_slips(connection, deadline).await?;
        if self.is_history_fresh(connection.env()) {
            return Ok(());
        }
        // As after a failed renewal, the terminal goes on with its session, and asks again later.
        let soon = deadline.within(renewal_time(connection), connection.env());
        let challenge = match self.challenge(connection, soon).await {
            Err(SessionError::Unavailable(outage)) => {
                tracing::info!(%outage, "the cluster's history is asked for later");
                return Ok(());
            }
            challenge => challenge?,
        };
        let announced = HistoryId::parse(&challenge.history_id).ok();
        if announced.is_some() && announced != self.history().id {
            self.renew_now();
            self.session_for_slips(connection, deadline).await?;
        }
        Ok(())
    }

    /// Makes the next call log in. If that fails, the session is still used.
    fn renew_now(&self) {
        let mut current = self.current.write();
        if let Some(session) = &mut *current {
            Arc::make_mut(session).renew_at = Duration::ZERO;
        }
    }

    /// Forgets the session and its programs, so that the next call logs in.
    pub(crate) fn forget_login(&self) {
        *self.current.write() = None;
        self.last_login.write().programs.clear();
    }

    /// Whether a session is open and need not be renewed yet.
    pub(crate) fn is_fresh(&self, env: &Env) -> bool {
        self.used_until(|session| session.renew_at, env).is_some()
    }

    /// Whether a session is open and has not ended.
    pub(crate) fn is_valid(&self, env: &Env) -> bool {
        self.used_until(|session| session.ends_at, env).is_some()
    }

    /// The session to use now; logs in if there is none or it is about to end.
    pub(crate) async fn session(
        self: &Arc<Self>,
        connection: &Connection,
        deadline: Deadline,
    ) -> Result<Arc<Session>, SessionError> {
        self.session_for(false, connection, deadline).await
    }

    /// As [`SessionKeeper::session`], to upload slips. That is possible at a suspended site, too.
    pub(crate) async fn session_for_slips(
        self: &Arc<Self>,
        connection: &Connection,
        deadline: Deadline,
    ) -> Result<Arc<Session>, SessionError> {
        self.session_for(true, connection, deadline).await
    }

    async fn session_for(
        self: &Arc<Self>,
        for_slips: bool,
        connection: &Connection,
        deadline: Deadline,
    ) -> Result<Arc<Session>, SessionError> {
        let env = connection.env();
        if let Some(session) = self.used_until(|session| session.renew_at, env) {
            return Ok(session);
        }
        let valid = self.used_until(|session| session.ends_at, env);
        let one_login_at_a_time = match (self.login.clone().try_lock_owned(), &valid) {
            (Ok(login), _) => login,
            (Err(_), Some(session)) => return Ok(session.clone()),
            (Err(_), None) => {
                let login = env
                    .timeout(deadline.left(env), self.login.clone().lock_owned())
                    .await;
                login.map_err(|_| Failed::late(0, false).into_session())?
            }
        };
        // Another call may have logged in while this one waited.
        if let Some(session) = self.used_until(|session| session.renew_at, env) {
            return Ok(session);
        }
        let deadline = match valid {
            Some(_) => deadline.within(renewal_time(connection), env),
            None => deadline,
        };
        let login = self.log_in(for_slips, connection, deadline).await;
        let is_too_slow =
            deadline.left(env) < ATTEMPT_TIME_MIN && needs_more_time(&login, valid.is_some());
        let session = self.keep(login, valid, env);
        // The next call would give it no more time, and so fail in the same way.
        if is_too_slow && !connection.is_busy() {
            self.log_in_apart(for_slips, connection, one_login_at_a_time);
        }
        session
    }

    /// Starts a login that outlasts its caller, unless none is due or one is under way.
    pub(crate) fn log_in_later(self: &Arc<Self>, connection: &Connection) {
        if !self.is_fresh(connection.env())
            && let Ok(one_login_at_a_time) = self.login.clone().try_lock_owned()
        {
            self.log_in_apart(false, connection, one_login_at_a_time);
        }
    }

    fn log_in_apart(
        self: &Arc<Self>,
        for_slips: bool,
        connection: &Connection,
        one_login_at_a_time: OwnedMutexGuard<()>,
    ) {
        let env = connection.env();
        let (keeper, connection) = (self.clone(), connection.clone());
        drop(env.spawn("login", async move {
            let env = connection.env();
            let login = keeper
                .log_in(
                    for_slips,
                    &connection,
                    Deadline::after(env, BACKGROUND_LOGIN_TIME),
                )
                .await;
            if let Err(error) = keeper.keep(login, keeper.used_until(|it| it.ends_at, env), env) {
                tracing::debug!(%error, "the next call logs in");
            }
            drop(one_login_at_a_time);
        }));
    }

    /// Puts the result of a login to use. In an outage, a session that is still `valid` stays.
    fn keep(
        &self,
        login: Result<Session, SessionError>,
        valid: Option<Arc<Session>>,
        env: &Env,
    ) -> Result<Arc<Session>, SessionError> {
        let session = match (login, valid) {
            (Ok(session), _) => session,
            (Err(SessionError::Unavailable(outage)), Some(valid)) => {
                tracing::info!(%outage, "the session is not renewed yet");
                Session {
                    renew_at: env.monotonic() + RENEWAL_PAUSE,
                    ..Session::clone(&valid)
                }
            }
            (Err(error), _) => return Err(error),
        };
        let session = Arc::new(session);
        *self.current.write() = Some(session.clone());
        Ok(session)
    }

    /// Forgets a session that a gateway refused.
    pub(crate) fn refused(&self, session: &Arc<Session>) {
        let mut current = self.current.write();
        // A late refusal of an old token must not drop a new one.
        if current
            .as_ref()
            .is_some_and(|current| current.bearer == session.bearer)
        {
            *current = None;
        }
    }

    /// The current session, if this time of it has not come yet.
    fn used_until(&self, end: fn(&Session) -> Duration, env: &Env) -> Option<Arc<Session>> {
        let current = self.current.read();
        let now = env.monotonic();
        current
            .as_ref()
            .filter(|session| now < end(session).min(session.ends_at))
            .cloned()
    }

    /// Boxed, because every call would otherwise reserve the memory of a login.
    fn log_in<'a>(
        &'a self,
        for_slips: bool,
        connection: &'a Connection,
        deadline: Deadline,
    ) -> BoxFuture<'a, Result<Session, SessionError>> {
        self.answer_challenge(for_slips, connection, deadline)
            .boxed()
    }

    async fn answer_challenge(
        &self,
        for_slips: bool,
        connection: &Connection,
        deadline: Deadline,
    ) -> Result<Session, SessionError> {
        let TerminalIdentity { site, device, key } = &self.identity;
        let challenge = self.challenge(connection, deadline).await?.challenge;
        let signature = key.sign_challenge(&challenge);
        let request = v1::OpenSessionRequest {
            site_code: site.to_string(),
            device_id: device.to_string(),
            challenge,
            signature: Bytes::copy_from_slice(&signature),
            for_slips,
        };
        let answer = connection
            .call(deadline, |channel, left| {
                let request = timed(request.clone(), left);
                unary(&SessionsClient::open_session, channel, request)
            })
            .await
            .map_err(Failed::into_session)?;
        if let Ok(id) = HistoryId::parse(&answer.history_id) {
            self.history.write().id = Some(id);
        }
        let keys = answer.card_keys.iter();
        let keys = keys.filter_map(|key| <[u8; 32]>::try_from(&key[..]).ok());
        *self.last_login.write() = Login {
            sealing_key: sealing_key(answer.sealing_key.as_ref()),
            paper_list_key: PaperListKey::of_session(&answer),
            programs: answer.programs.iter().map(with_products).collect(),
            card_keys: keys.collect(),
            is_trial: answer.trial,
        };
        accept(answer, connection.env()).map_err(SessionError::Malformed)
    }

    /// Asks for a challenge, and notes the gateway's time.
    async fn challenge(
        &self,
        connection: &Connection,
        deadline: Deadline,
    ) -> Result<v1::GetChallengeResponse, SessionError> {
        // Also if this fails: a gateway that is in trouble must not be asked after every sale.
        let due_at = connection.env().monotonic() + HISTORY_INTERVAL;
        *self.history_due_at.write() = due_at;
        let request = v1::GetChallengeRequest {
            site_code: self.identity.site.to_string(),
            device_id: self.identity.device.to_string(),
        };
        let answer = connection
            .call(deadline, |channel, left| {
                let request = timed(request.clone(), left);
                unary(&SessionsClient::get_challenge, channel, request)
            })
            .await
            .map_err(Failed::into_session)?;
        let mut history = self.history.write();
        history.gateway_time_ms = answer.expires_at.as_ref().and_then(unix_ms);
        Ok(answer)
    }
}

fn accept(answer: v1::OpenSessionResponse, env: &Env) -> Result<Session, MalformedAnswer> {
    let expires_at_ms = answer.expires_at.as_ref().and_then(unix_ms);
    let expires_at_ms = expires_at_ms.ok_or(MalformedAnswer("a session without a valid end"))?;
    let mut bearer = MetadataValue::try_from(format!("Bearer {}", answer.token))
        .map_err(|_| MalformedAnswer("a token that is not a header value"))?;
    bearer.set_sensitive(true);
    let lifetime_ms = expires_at_ms.saturating_sub(env.unix_ms()).max(0);
    let lifetime = Duration::from_millis(lifetime_ms.unsigned_abs());
    let now = env.monotonic();
    Ok(Session {
        bearer,
        renew_at: now + used_for(lifetime),
        ends_at: now + lifetime.max(USED_AT_LEAST),
    })
}

/// Gives a program in the older form the products that any other has: at least one, each with its weight.
fn with_products(program: &v1::ProgramSummary) -> v1::ProgramSummary {
    let mut program = program.clone();
    if program.products.is_empty() {
        program.products.push_mut(v1::ProductSummary::default()).id = program.id.clone();
    }
    for product in program
        .products
        .iter_mut()
        .filter(|product| product.weight.is_empty())
    {
        product.weight = "1".to_owned();
    }
    program
}

/// `None`: the gateway published no key, or one of another length.
pub(crate) fn sealing_key(key: Option<&v1::SealingKey>) -> Option<SealingKey> {
    let public = <[u8; 32]>::try_from(&*key?.public_key).ok()?;
    Some(SealingKey::from_public(public))
}

/// Whether a login that has used up its time might succeed with more. Silence is expected within the short time of a renewal. Otherwise
/// the caller decides, because the gateways may be overloaded.
fn needs_more_time(login: &Result<Session, SessionError>, is_renewal: bool) -> bool {
    let Err(SessionError::Unavailable(outage)) = login else {
        return false;
    };
    let is_late = |reason| {
        matches!(
            reason,
            ErrorReason::OutcomeUnknown | ErrorReason::DeadlinePassed
        )
    };
    outage.reason.map_or(is_renewal, is_late)
}

fn renewal_time(connection: &Connection) -> Duration {
    RENEWAL_TIME_MAX + 2 * connection.round_trip().unwrap_or_default()
}

fn used_for(lifetime: Duration) -> Duration {
    lifetime.mul_f64(LIFETIME_USED).max(USED_AT_LEAST)
}

/// A request that carries the time left to its caller.
pub(crate) fn timed<T>(message: T, left: Duration) -> Request<T> {
    let mut request = Request::new(message);
    request.set_timeout(left);
    request
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use quorate_link::{TlsClient, certs::CertificateAuthority};

    use super::*;
    use crate::connection::ConnectionOptions;

    #[test]
    fn a_session_is_renewed_before_it_ends() {
        let hours = |hours: u64| Duration::from_secs(3600 * hours);
        assert_eq!(used_for(hours(12)), hours(9));
    }

    #[test]
    fn a_clock_that_is_ahead_does_not_cause_a_login_for_each_sale() {
        assert_eq!(used_for(Duration::ZERO), USED_AT_LEAST);
    }

    /// A terminal whose gateway does not answer, and whose session is to be renewed now and ends at this time.
    fn without_gateway(ends_at: Duration, env: &Env) -> (Arc<SessionKeeper>, Connection) {
        let keeper = SessionKeeper::new(TerminalIdentity {
            site: SiteCode::parse("11000001").unwrap(),
            device: DeviceId::parse("till-1").unwrap(),
            key: DeviceKey::generate(env),
        });
        *keeper.current.write() = Some(Arc::new(Session {
            bearer: MetadataValue::from_static("Bearer old"),
            renew_at: Duration::ZERO,
            ends_at,
        }));
        let authority = CertificateAuthority::new("demo").unwrap();
        let tls = TlsClient::anonymous(authority.cert_pem().as_bytes(), env).unwrap();
        let gateways = ["127.0.0.1:1".to_owned()];
        let options = ConnectionOptions::default();
        let connection = Connection::open(&gateways, &tls, options, env.clone()).unwrap();
        (Arc::new(keeper), connection)
    }

    #[tokio::test]
    async fn a_session_that_cannot_be_renewed_is_used_until_it_ends() {
        let env = Env::system();
        let deadline = Deadline::after(&env, Duration::from_secs(3));
        let (keeper, connection) = without_gateway(Duration::MAX, &env);
        let session = keeper.session(&connection, deadline).await.unwrap();
        assert_eq!(session.bearer, "Bearer old");
        // The next calls do not try again at once.
        let next = keeper.session(&connection, deadline).await.unwrap();
        assert!(Arc::ptr_eq(&session, &next));

        let (keeper, connection) = without_gateway(Duration::ZERO, &env);
        let refused = keeper.session(&connection, deadline).await;
        assert!(matches!(refused, Err(SessionError::Unavailable(_))));
    }
}
