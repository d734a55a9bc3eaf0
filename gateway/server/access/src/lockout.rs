//! Keeps out devices that an operator has revoked, terminals of suspended sites, and everybody while a backup is being
//! restored.
//!
//! A session token does not say whether its device or site is locked out, so every call asks here. The site feed reports
//! both within a second. A report counts for [`limits::ACCESS_CURRENT`]. Without a current one, because this gateway has
//! just started or the feed is interrupted, the shard of the site is asked, and the call waits for the answer. A revoked
//! device is therefore never let in because nothing was received yet. Only admitted calls ask, each at most once, so this
//! cannot overload a shard.
//!
//! A key that is reported as revoked at one site is refused at all. The revocation also writes it to the records of the others.
//!
//! If the shard has no leader, its sites go on selling: by what was known last, after [`limits::ACCESS_KEPT`] by what any replica
//! has, and if none answers, again by what was known last. Revocations do not depend on that shard: they are deferred in the
//! cluster view, which every call looks at first. Only a gateway that has never known anything about a device fails its calls
//! with SHARD_UNAVAILABLE.

mod site_reader;

use std::{collections::HashMap, sync::Arc, time::Duration};

use parking_lot::Mutex;
use quorate_link::Env;
use quorate_proto::{
    deferred::DeferredWrite,
    ids::{DeviceId, ShardId, SiteCode, SiteKey},
    query::{DeviceAnswer, Query},
    site::{self, KeyId, Revocation},
    status::ErrorReason,
};
use tonic::Status;

pub(crate) use site_reader::Found;
use site_reader::{SiteReader, from_leader};

use quorate_gateway_router::dispatch::{CallError, Dispatcher};
use quorate_gateway_view::{directory::Directory, sites::Snapshot};

use crate::{auth::Session, errors, limits};

/// What a device may do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    /// Everything that terminals do.
    Full,
    /// Its site is suspended: it may upload slips.
    SlipsOnly,
    /// It was revoked: nothing.
    Revoked,
}

/// What a device wants to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// Upload slips.
    Slips,
    /// Read the site's statement, which a closed shop needs for its last payment.
    Statement,
    /// Anything else.
    Other,
}

impl Access {
    /// Refuses what the device may not do.
    pub fn check(self, purpose: Purpose) -> Result<(), Status> {
        match (self, purpose) {
            (Self::Full, _) | (Self::SlipsOnly, Purpose::Slips | Purpose::Statement) => Ok(()),
            (Self::SlipsOnly, Purpose::Other) => Err(errors::plain(
                ErrorReason::SiteSuspended,
                "an operator has suspended this site; it can only upload slips and read its statement",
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

/// Rejects revoked devices, suspended sites, and every terminal during a restore.
pub struct Lockout {
    directory: Arc<Directory>,
    snapshot: Arc<Snapshot>,
    env: Env,
    answers: Mutex<Answers>,
    /// Reads the devices of a site from its shard.
    pub site_reader: SiteReader,
}

impl Lockout {
    /// Answers from the view and the sites in memory where it can.
    pub fn new(directory: Arc<Directory>, snapshot: Arc<Snapshot>, env: Env) -> Lockout {
        Lockout {
            directory,
            snapshot,
            env,
            answers: Mutex::default(),
            site_reader: SiteReader::default(),
        }
    }

    /// Refuses every call of a terminal while the cluster does not have its data yet.
    pub fn check_cluster(&self) -> Result<(), Status> {
        match self.directory.is_being_restored() {
            true => Err(errors::being_restored(&self.env)),
            false => Ok(()),
        }
    }

    /// Refuses a call without asking a shard, if that is possible. A call that is let through must still pass
    /// [`Lockout::check`].
    pub(crate) fn check_known(&self, session: &Session, purpose: Purpose) -> Result<(), Status> {
        let now = self.env.monotonic();
        match self.known(session).filter(|known| known.is_current(now)) {
            Some(known) => known.access.check(purpose),
            None => Ok(()),
        }
    }

    /// Refuses a call that the device may not make. `deadline` is by the monotonic clock.
    pub async fn check(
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
        let (site_code, reader) = (session.site.code, &self.site_reader);
        let last = known.filter(|known| known.is_younger(limits::ACCESS_KEPT, now));
        if let Some(last) = last.filter(|_| reader.is_leaderless(shards, site_code)) {
            return last.access.check(purpose);
        }
        let query = Query::Device {
            site_code,
            device_id: session.device,
        };
        let found = reader
            .read_quickly(shards, site_code, &query, deadline)
            .await;
        let is_own = |key: &[u8; 32]| KeyId::of(key) == session.key;
        let found = found.filter(|found| found.is_current || has_key(&found.answer, is_own));
        let last = known.filter(|_| reader.is_leaderless(shards, site_code));
        let found = match (found, last) {
            (Some(found), _) => found,
            (None, Some(last)) => return last.access.check(purpose),
            (None, None) => {
                let found = from_leader(shards, site_code, &query, deadline).await;
                found.map_err(|error| errors::call(error, None, &self.env))?
            }
        };
        let found = self.with_reports(found, site_code, session.device);
        let access = Access::of(&found.answer, session.key);
        self.learn(session, access, now);
        access.check(purpose)
    }

    /// The keys of a device. If the site's shard has no leader, the answer of a replica counts if one of its keys `is_wanted`.
    pub async fn device(
        &self,
        shards: &Dispatcher,
        site_code: SiteCode,
        device_id: DeviceId,
        is_wanted: impl Fn(&[u8; 32]) -> bool,
        deadline: Duration,
    ) -> Result<Found<DeviceAnswer>, CallError> {
        let query = Query::Device {
            site_code,
            device_id,
        };
        let is_enough = |answer: &DeviceAnswer| has_key(answer, &is_wanted);
        let found = self
            .site_reader
            .read(shards, site_code, &query, is_enough, deadline);
        Ok(self.with_reports(found.await?, site_code, device_id))
    }

    /// The revocation of a device that the site's shard may not have recorded yet. Gateways are not told its reason.
    pub fn deferred_revocation(&self, site: SiteCode, device: DeviceId) -> Option<Revocation> {
        let map = self.directory.view()?;
        map.view()
            .deferred
            .iter()
            .find_map(|kept| match &kept.write {
                DeferredWrite::Revocation(it) if (it.site_code, it.device_id) == (site, device) => {
                    Some(Revocation {
                        at_ms: kept.at_ms,
                        order: it.order.clone(),
                        slips_until_ms: None,
                    })
                }
                _ => None,
            })
    }

    /// Adds what the answer may lack: a deferred revocation, one at another site, and what a leader has reported that a replica has
    /// not applied.
    fn with_reports(
        &self,
        mut found: Found<DeviceAnswer>,
        site: SiteCode,
        device_id: DeviceId,
    ) -> Found<DeviceAnswer> {
        let answer = &mut found.answer;
        answer.suspended |= !found.is_current && self.snapshot.is_suspended(&site);
        let revoked = answer.public_key.take_if(|key| {
            self.deferred_revocation(site, device_id).is_some()
                || self.snapshot.revoked_at(KeyId::of(key)).is_some()
        });
        // No operator can have accepted its slips yet.
        answer.revoked.extend(revoked.map(|key| site::Device {
            device_id,
            public_key: key.into(),
            enrolled_at_ms: 0,
            revoked: None,
            slips_until_ms: None,
        }));
        found
    }

    /// Notes what the site's shard has answered. `asked_at`: when it was asked, by the monotonic clock.
    pub fn learn(&self, session: &Session, access: Access, asked_at: Duration) {
        let known = Known {
            access,
            at: asked_at,
        };
        let device = (session.site.code, session.key);
        self.answers.lock().insert(device, known);
    }

    /// A revocation that is deferred or was reported for any site, or else the latest of what the site feed has reported and what the shard has answered.
    fn known(&self, session: &Session) -> Option<Known> {
        let deferred = self.deferred_revocation(session.site.code, session.device);
        if deferred.is_some() || self.snapshot.revoked_at(session.key).is_some() {
            return Some(Known {
                access: Access::Revoked,
                at: self.env.monotonic(),
            });
        }
        let answered = self.answers.lock().get(&(session.site.code, session.key));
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
        let access = match self.snapshot.revoked_at(session.key) {
            Some(_) => Access::Revoked,
            None if self.snapshot.is_suspended(site_code) => Access::SlipsOnly,
            None => Access::Full,
        };
        Some(Known { access, at })
    }

    fn shard(&self, site: SiteKey) -> Option<ShardId> {
        let map = self.directory.view()?;
        let shard = map.shard_at(site.position())?;
        Some(shard.shard)
    }
}

/// Whether the device has or had such a key.
fn has_key(answer: &DeviceAnswer, is_wanted: impl Fn(&[u8; 32]) -> bool) -> bool {
    let revoked = answer.revoked.iter().map(|device| &device.public_key);
    answer
        .public_key
        .as_deref()
        .into_iter()
        .chain(revoked)
        .any(is_wanted)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

    use futures_util::FutureExt as _;
    use quorate_gateway_router::nodes::{self, GrpcDial, Nodes};
    use quorate_gateway_view::{directory::ClusterUpdate, fixtures::view};
    use quorate_link::{
        TlsClient,
        certs::CertificateAuthority,
        env::{BoxFuture, Clock},
    };
    use quorate_proto::{ids::SiteType, sale::SaleSite, site::Region, status::reason_of};

    use super::*;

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
        directory.apply(ClusterUpdate {
            view: Some(view(1, "test", 1)),
            ..ClusterUpdate::default()
        });
        let snapshot = Arc::new(Snapshot::new(
            env.clone(),
            quorate_gateway_view::sites::Audience::Terminals,
        ));
        let authority = CertificateAuthority::new("test").unwrap();
        let tls = TlsClient::anonymous(authority.cert_pem().as_bytes(), env).unwrap();
        let nodes = Nodes::new(nodes::Context {
            cluster_id: "test".to_owned(),
            directory: directory.clone(),
            snapshot: snapshot.clone(),
            sends_commands: true,
            activity: None,
            dial: Arc::new(GrpcDial { tls }),
            reach: nodes::Reach::default(),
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
    async fn without_a_shard_what_was_known_last_counts() {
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
        clock.skip(limits::ACCESS_QUESTION_PAUSE);
        // A caller who leaves the shard no time cannot avoid the question.
        assert_eq!(check_within(Duration::from_millis(100)).await, unavailable);
        clock.skip(limits::ACCESS_KEPT);
        assert_eq!(check().await, None, "no replica answers either");

        lockout.learn(&session, Access::SlipsOnly, env.monotonic());
        let suspended = Some(ErrorReason::SiteSuspended);
        assert_eq!(check().await, suspended);

        lockout.learn(&session, Access::Revoked, env.monotonic());
        clock.skip(2 * limits::ACCESS_KEPT);
        let revoked = Some(ErrorReason::DeviceRevoked);
        assert_eq!(check().await, revoked, "a revocation is final");
    }
}
