//! Keeps out devices that an operator has revoked, terminals of suspended sites, and everybody while a backup is being
//! restored.
//!
//! A session token does not say whether its device or site is locked out, so every call asks here. The site feed reports
//! both within a second. A report counts for [`limits::ACCESS_CURRENT`]. Without a current one, because this gateway has
//! just started or the feed is interrupted, the shard of the site is asked, and the call waits for the answer. A revoked
//! device is therefore never let in because nothing was received yet. Only admitted calls ask, each at most once, so this
//! cannot overload a shard.
//!
//! If the shard does not answer either, it usually has no leader, and then no device of its sites can be revoked. What
//! was known last is used for another [`limits::ACCESS_KEPT`], so that elections and restarts do not stop sales. After
//! that, calls from these sites fail with SHARD_UNAVAILABLE and their terminals sell with slips. A gateway that is cut
//! off from the shard while other gateways reach it may let a revoked device in for that long, but no longer.

use std::{
    collections::{BTreeMap, HashMap},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use quorate_link::Env;
use quorate_proto::{
    ids::{ShardId, SiteCode, SiteKey},
    query::{DeviceAnswer, Query},
    site::KeyId,
    status::ErrorReason,
};
use tonic::Status;

use crate::{
    auth::Session,
    directory::Directory,
    dispatch::{Answered, Dispatcher},
    errors, limits,
    sites::Snapshot,
};

/// What a device may do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Access {
    /// Everything that terminals do.
    Full,
    /// Its site is suspended: it may upload slips.
    SlipsOnly,
    /// It was revoked: nothing.
    Revoked,
}

/// What a device wants to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// Upload slips.
    Slips,
    /// Anything else.
    Other,
}

impl Access {
    /// Refuses what the device may not do.
    pub(crate) fn check(self, purpose: Purpose) -> Result<(), Status> {
        match (self, purpose) {
            (Self::Full, _) | (Self::SlipsOnly, Purpose::Slips) => Ok(()),
            (Self::SlipsOnly, Purpose::Other) => Err(errors::plain(
                ErrorReason::SiteSuspended,
                "an operator has suspended this site; only slips can be uploaded",
            )),
            (Self::Revoked, _) => Err(errors::plain(
                ErrorReason::DeviceRevoked,
                "an operator has revoked this device",
            )),
        }
    }

    /// By the answer of the site's shard, for a device that logged in with this key.
    fn of(answer: &DeviceAnswer, key: KeyId) -> Self {
        let usable = answer.public_key.as_ref();
        match usable.is_some_and(|usable| KeyId::of(usable) == key) {
            false => Self::Revoked,
            true if answer.suspended => Self::SlipsOnly,
            true => Self::Full,
        }
    }
}

#[derive(Clone, Copy, Debug)]
struct Known {
    access: Access,
    /// By the monotonic clock. A later revocation is not known.
    at: Duration,
}

impl Known {
    /// Whether nothing newer is needed. A revocation is final.
    fn is_current(&self, now: Duration) -> bool {
        self.access == Access::Revoked || self.is_younger(limits::ACCESS_CURRENT, now)
    }

    fn is_younger(&self, age: Duration, now: Duration) -> bool {
        now.saturating_sub(self.at) < age
    }
}

type Device = (SiteCode, KeyId);

/// Answers of shards. Those that were not replaced while as many others arrived are forgotten.
#[derive(Default)]
struct Answers {
    recent: HashMap<Device, Known>,
    older: HashMap<Device, Known>,
    /// Shards that did not answer, and when that was noticed.
    silent: BTreeMap<ShardId, Duration>,
}

impl Answers {
    fn get(&self, device: &Device) -> Option<Known> {
        let known = self.recent.get(device);
        known.or_else(|| self.older.get(device)).copied()
    }

    fn insert(&mut self, device: Device, known: Known) {
        if self.recent.len() >= limits::ACCESS_ANSWERS_MAX / 2 {
            self.older = std::mem::take(&mut self.recent);
        }
        self.recent.insert(device, known);
    }
}

/// See the module's documentation.
pub(crate) struct Lockout {
    directory: Arc<Directory>,
    snapshot: Arc<Snapshot>,
    env: Env,
    answers: Mutex<Answers>,
}

impl Lockout {
    pub(crate) fn new(directory: Arc<Directory>, snapshot: Arc<Snapshot>, env: Env) -> Lockout {
        Lockout {
            directory,
            snapshot,
            env,
            answers: Mutex::default(),
        }
    }

    /// Refuses every call of a terminal while the cluster does not have its data yet.
    pub(crate) fn check_cluster(&self) -> Result<(), Status> {
        match self.directory.is_being_restored() {
            true => Err(errors::being_restored(&self.env)),
            false => Ok(()),
        }
    }

    /// Refuses a call without asking a shard, if that is possible. A call that is let through must still pass
    /// [`Lockout::check`].
    pub(crate) fn check_known(&self, session: &Session) -> Result<(), Status> {
        let now = self.env.monotonic();
        match self.known(session).filter(|known| known.is_current(now)) {
            Some(known) => known.access.check(Purpose::Other),
            None => Ok(()),
        }
    }

    /// Refuses a call that the device may not make. `deadline` is by the monotonic clock.
    pub(crate) async fn check(
        &self,
        shards: &Dispatcher,
        session: &Session,
        purpose: Purpose,
        deadline: Duration,
    ) -> Result<(), Status> {
        let now = self.env.monotonic();
        let known = self.known(session);
        if let Some(known) = known.filter(|known| known.is_current(now)) {
            return known.access.check(purpose);
        }
        let last = known.filter(|known| known.is_younger(limits::ACCESS_KEPT, now));
        let shard = self.shard(SiteKey::of(&session.site.code));
        if let Some(last) = last.filter(|_| self.was_silent(shard, now)) {
            return last.access.check(purpose);
        }
        // What was known last does not help a caller whose deadline leaves the shard no time to answer.
        let answer_by = now + limits::ACCESS_ANSWER_TIMEOUT;
        let last = last.filter(|_| answer_by <= deadline);
        let deadline = last.map_or(deadline, |_| answer_by);
        let site_code = session.site.code;
        let query = Query::Device {
            site_code,
            device_id: session.device,
        };
        let answered: Result<Answered<DeviceAnswer>, _> =
            shards.read(site_code, &query, deadline).await;
        match (answered, last) {
            (Ok(answered), _) => {
                let access = Access::of(&answered.answer, session.key);
                self.learn(session, access, now);
                access.check(purpose)
            }
            (Err(_), Some(last)) => {
                let gave_up = shard.map(|shard| (shard, self.env.monotonic()));
                self.answers().silent.extend(gave_up);
                last.access.check(purpose)
            }
            (Err(error), None) => Err(errors::call(error, None, &self.env)),
        }
    }

    /// Notes what the site's shard has answered. `asked_at`: when it was asked, by the monotonic clock.
    pub(crate) fn learn(&self, session: &Session, access: Access, asked_at: Duration) {
        let known = Known {
            access,
            at: asked_at,
        };
        let device = (session.site.code, session.key);
        self.answers().insert(device, known);
    }

    /// The latest of what the site feed has reported and what the shard has answered.
    fn known(&self, session: &Session) -> Option<Known> {
        let answered = self.answers().get(&(session.site.code, session.key));
        let reported = self.reported(session);
        answered
            .into_iter()
            .chain(reported)
            .max_by_key(|known| (known.access == Access::Revoked, known.at))
    }

    fn reported(&self, session: &Session) -> Option<Known> {
        let site_code = &session.site.code;
        let site = SiteKey::of(site_code);
        // Read before the site, which is then at least as new.
        let at = self.snapshot.complete_at(self.shard(site)?, site)?;
        let access = match self.snapshot.is_revoked(site_code, session.key) {
            true => Access::Revoked,
            false if self.snapshot.is_suspended(site_code) => Access::SlipsOnly,
            false => Access::Full,
        };
        Some(Known { access, at })
    }

    fn shard(&self, site: SiteKey) -> Option<ShardId> {
        let map = self.directory.view()?;
        let shard = map.shard_at(site.position())?;
        Some(shard.shard)
    }

    /// Whether the shard did not answer a moment ago.
    fn was_silent(&self, shard: Option<ShardId>, now: Duration) -> bool {
        let answers = self.answers();
        let gave_up = shard.and_then(|shard| answers.silent.get(&shard));
        gave_up.is_some_and(|at| now.saturating_sub(*at) < limits::ACCESS_QUESTION_PAUSE)
    }

    fn answers(&self) -> MutexGuard<'_, Answers> {
        // No code panics while it holds the lock.
        self.answers.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

    use futures_util::FutureExt as _;
    use quorate_link::{
        TlsClient,
        certs::CertificateAuthority,
        env::{BoxFuture, Clock},
    };
    use quorate_proto::{
        ids::{DeviceId, SiteType},
        sale::SaleSite,
        site::Region,
        status::reason_of,
    };

    use super::*;
    use crate::nodes::{self, GrpcDial, Nodes};

    /// Stands still, except that waiting takes no real time. Counts milliseconds.
    #[derive(Clone, Default)]
    struct SkippingClock(Arc<AtomicU64>);

    impl SkippingClock {
        fn skip(&self, time: Duration) {
            let time_ms = u64::try_from(time.as_millis()).unwrap();
            self.0.fetch_add(time_ms, Relaxed);
        }
    }

    impl Clock for SkippingClock {
        fn unix_ms(&self) -> i64 {
            0
        }

        fn monotonic(&self) -> Duration {
            Duration::from_millis(self.0.load(Relaxed))
        }

        fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
            let clock = self.clone();
            async move { clock.skip(duration.max(Duration::from_millis(1))) }.boxed()
        }
    }

    /// A gateway that reaches no node.
    fn cut_off(env: &Env) -> (Lockout, Dispatcher) {
        let directory = Arc::new(Directory::new("test"));
        let snapshot = Arc::new(Snapshot::new(env.clone(), None));
        let authority = CertificateAuthority::new("test").unwrap();
        let tls = TlsClient::anonymous(authority.cert_pem().as_bytes(), env).unwrap();
        let nodes = Nodes::new(nodes::Context {
            cluster_id: "test".to_owned(),
            directory: directory.clone(),
            snapshot: snapshot.clone(),
            sends_commands: true,
            dial: Arc::new(GrpcDial { tls }),
            env: env.clone(),
        });
        let lockout = Lockout::new(directory.clone(), snapshot, env.clone());
        let shards = Dispatcher {
            directory,
            nodes,
            env: env.clone(),
        };
        (lockout, shards)
    }

    fn session() -> Session {
        Session {
            site: SaleSite {
                code: SiteCode::parse("P-1").unwrap(),
                site_type: SiteType::PHARMACY,
                region: Region::new("Seoul").unwrap(),
            },
            device: DeviceId::parse("till-1").unwrap(),
            key: KeyId(7),
            expires_ms: i64::MAX,
        }
    }

    #[tokio::test]
    async fn without_a_shard_what_was_known_last_counts_for_a_limited_time() {
        let clock = SkippingClock::default();
        let env = Env {
            clock: Arc::new(clock.clone()),
            ..Env::system()
        };
        let (lockout, shards) = cut_off(&env);
        let session = session();
        let check_within = async |time: Duration| {
            let deadline = env.monotonic() + time;
            let checked = lockout.check(&shards, &session, Purpose::Other, deadline);
            let refused = checked.await.err();
            refused.map(|status| reason_of(&status).unwrap())
        };
        let check = async || check_within(limits::CALL_TIMEOUT_DEFAULT).await;
        let unavailable = Some(ErrorReason::ShardUnavailable);
        assert_eq!(check().await, unavailable, "nothing is known");

        lockout.learn(&session, Access::Full, env.monotonic());
        assert_eq!(check().await, None);
        clock.skip(limits::ACCESS_CURRENT);
        assert_eq!(check().await, None, "the shard does not answer");
        // A caller who leaves the shard no time cannot avoid the question.
        assert_eq!(check_within(Duration::from_millis(100)).await, unavailable);
        clock.skip(limits::ACCESS_KEPT);
        assert_eq!(check().await, unavailable);

        lockout.learn(&session, Access::SlipsOnly, env.monotonic());
        let suspended = Some(ErrorReason::SiteSuspended);
        assert_eq!(check().await, suspended);

        lockout.learn(&session, Access::Revoked, env.monotonic());
        clock.skip(2 * limits::ACCESS_KEPT);
        let revoked = Some(ErrorReason::DeviceRevoked);
        assert_eq!(check().await, revoked, "a revocation is final");
    }
}
