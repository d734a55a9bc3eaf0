//! Callers that send far more calls than are served.
//!
//! Even a rejection takes processor time, and a caller that ignores rejections can send enough to leave none for others. So every call
//! counts against its [`Owner`], unless it is a call of a terminal or an app that succeeds. While an owner has made too many, the connections
//! on which it calls are not read. If it has no session, neither are new ones from its network. Tills usually share the connections of a proxy,
//! so their calls wait instead.

use std::{collections::HashMap, time::Duration};

use parking_lot::Mutex;
use quorate_link::{Env, PeerInfo, shares::Network};

use super::open_calls::Owner;
use crate::limits;
use crate::overload::network_of;

/// Time between two removals of entries that have no effect any more.
const REMOVE_INTERVAL: Duration = Duration::from_secs(1);

/// Slows down callers with too many calls that are not served.
pub(crate) struct RejectRateLimiter {
    counts: Mutex<Counts>,
    env: Env,
}

/// A call that counts when this is dropped, also if it was cancelled.
pub(super) struct Counted<'a> {
    limiter: &'a RejectRateLimiter,
    /// `None`: it does not count.
    owner: Option<Owner>,
    peer: Option<PeerInfo>,
}

/// Pure. All times are monotonic.
#[derive(Default)]
struct Counts {
    /// When the calls of an owner would have been made at the permitted rate.
    due: HashMap<Owner, Duration>,
    /// Until when new connections of a network are not read.
    paused: HashMap<Network, Duration>,
    removed_at: Duration,
}

impl RejectRateLimiter {
    pub(super) fn new(env: Env) -> RejectRateLimiter {
        let counts = Mutex::default();
        RejectRateLimiter { counts, env }
    }

    /// Begins a call. One without a peer is a till's or was forwarded by a proxy, and waits while its owner has made too
    /// many. Pausing its connection would delay other clients.
    pub(super) async fn count(&self, owner: Owner, peer: Option<PeerInfo>) -> Counted<'_> {
        if peer.is_none() {
            let wait = self.counts.lock().wait(owner, self.env.monotonic());
            if !wait.is_zero() {
                self.env.sleep(wait).await;
            }
        }
        Counted {
            limiter: self,
            // Operators have limits of their own.
            owner: Some(owner).filter(|owner| !matches!(owner, Owner::Operator(_))),
            peer,
        }
    }

    /// Pauses a new connection if there is a flood from its network. Otherwise the caller could simply reconnect.
    pub(super) fn connected(&self, peer: &PeerInfo) {
        let until = self
            .counts
            .lock()
            .paused
            .get(&network_of(peer.address()))
            .copied();
        if let Some(until) = until.filter(|_| !peer.has_certificate()) {
            peer.pause_reading(until, &self.env);
        }
    }
}

impl Counted<'_> {
    /// The call has succeeded. A login counts nevertheless, because anybody can ask for challenges.
    pub(super) fn served(mut self) {
        self.owner
            .take_if(|owner| matches!(owner, Owner::Device(..) | Owner::HolderApp(_)));
    }
}

impl Drop for Counted<'_> {
    fn drop(&mut self) {
        let Some(owner) = self.owner else {
            return;
        };
        let env = &self.limiter.env;
        let address = self.peer.as_ref().and_then(PeerInfo::address);
        let (network, now) = (network_of(address), env.monotonic());
        let until = self.limiter.counts.lock().add(owner, network, now);
        if let Some((peer, until)) = self.peer.as_ref().zip(until) {
            peer.pause_reading(until, env);
        }
    }
}

impl Counts {
    /// Counts a call. Returns until when its connection is not read; `None`: its owner has not made too many.
    fn add(&mut self, owner: Owner, network: Network, now: Duration) -> Option<Duration> {
        self.remove_past(now);
        let due = self.due.entry(owner).or_default();
        let interval = match owner {
            Owner::HolderApp(_) => limits::UNSERVED_READ_INTERVAL,
            _ => limits::UNSERVED_CALL_INTERVAL,
        };
        *due = now.max(*due) + interval;
        let until = due.saturating_sub(limits::UNSERVED_CALLS_AHEAD_MAX);
        if until <= now {
            return None;
        }
        // A device or an app is recognised on any connection, so other sites behind its address need not wait.
        if !matches!(owner, Owner::Device(..) | Owner::HolderApp(_)) {
            let paused = self.paused.entry(network).or_default();
            *paused = until.max(*paused);
        }
        Some(until)
    }

    /// How long it takes until an owner has not made too many calls.
    fn wait(&self, owner: Owner, now: Duration) -> Duration {
        let due = self.due.get(&owner).copied().unwrap_or_default();
        due.saturating_sub(now + limits::UNSERVED_CALLS_AHEAD_MAX)
    }

    fn remove_past(&mut self, now: Duration) {
        if now >= self.removed_at + REMOVE_INTERVAL {
            self.due.retain(|_, due| *due > now);
            self.paused.retain(|_, until| *until > now);
            self.removed_at = now;
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use futures_util::FutureExt as _;

    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    fn network(number: u8) -> Network {
        Network::of([192, 0, number, 1].into())
    }

    #[test]
    fn a_flood_is_slowed_down_to_the_permitted_rate() {
        let mut counts = Counts::default();
        let (mut now, mut calls) = (100 * SECOND, 0);
        while now < 110 * SECOND {
            let paused = counts.add(Owner::Login(network(1)), network(1), now);
            now = paused.unwrap_or(now);
            calls += 1;
        }
        assert_eq!(calls, 10_000 + 10 * 5_000);
    }

    #[tokio::test]
    async fn the_calls_of_a_till_wait_when_it_has_made_too_many() {
        let limiter = RejectRateLimiter::new(Env::system());
        let [flood, other] = [1, 2].map(|number| Owner::Login(network(number)));
        let begins = |owner| limiter.count(owner, None).now_or_never().is_some();
        assert!(begins(flood));
        assert!(limiter.counts.lock().due.contains_key(&flood));
        limiter.counts.lock().due.insert(flood, 3600 * SECOND);
        assert!(!begins(flood) && begins(other));
        let due = limiter.counts.lock().due[&flood];
        assert_eq!(due, 3600 * SECOND, "a call that gives up does not count");
    }

    #[test]
    fn the_flood_of_a_device_pauses_no_new_connection_of_its_network() {
        let device = Owner::Device("P-1".parse().unwrap(), "till-1".parse().unwrap());
        let mut counts = Counts::default();
        let last = (0..60_000)
            .map(|_| counts.add(device, network(1), SECOND))
            .last();
        assert!(last.unwrap().is_some() && counts.paused.is_empty());
    }

    #[test]
    fn a_flood_pauses_nobody_else_and_is_forgotten() {
        let mut counts = Counts::default();
        let mut add = |number, now| counts.add(Owner::Login(network(number)), network(number), now);
        let last = (0..60_000).map(|_| add(1, 100 * SECOND)).last();
        assert_eq!(last.unwrap(), Some(110 * SECOND));
        assert_eq!(add(2, 100 * SECOND), None);
        assert_eq!(counts.paused, [(network(1), 110 * SECOND)].into());

        counts.remove_past(112 * SECOND);
        assert!(counts.due.is_empty() && counts.paused.is_empty());
    }
}
