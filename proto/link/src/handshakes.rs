//! The TLS handshakes in progress on one listener.
//!
//! Their number is bounded. If all places are taken, a new connection replaces, in this order:
//! 1. a handshake whose peer has sent nothing,
//! 2. the oldest one whose peer has sent nothing for [`limits::HANDSHAKE_PAUSE_MAX`], or that has taken longer than
//!    [`limits::HANDSHAKE_STALLED`],
//! 3. one of a network that has more than half of the places, unless the new connection comes from there, too.
//!
//! Otherwise every handshake makes progress, and the new connection waits for a place.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, HashMap},
    future::poll_fn,
    pin::pin,
    sync::Arc,
    time::Duration,
};

use parking_lot::Mutex;
use tokio::sync::Notify;

use crate::{env::Env, limits, shares::Network};

/// Limits the TLS handshakes in progress on one listener.
pub(crate) struct Handshakes {
    max: usize,
    state: Mutex<State>,
    /// A place has become free, or a handshake can be replaced.
    changed: Notify,
    env: Env,
}

#[derive(Default)]
struct State {
    /// By number: the oldest handshake first.
    handshakes: BTreeMap<u64, Handshake>,
    next_number: u64,
}

struct Handshake {
    network: Network,
    started_at: Duration,
    /// When the peer last sent something.
    progressed_at: Duration,
    /// The peer had time to send its first bytes, and has not.
    silent: bool,
    /// Notified when another connection takes the place.
    replaced: Arc<Notify>,
}

/// The place of one handshake, free again when this is dropped.
pub(crate) struct Place {
    handshakes: Arc<Handshakes>,
    number: u64,
    replaced: Arc<Notify>,
}

impl Handshakes {
    pub(crate) fn new(max: usize, env: Env) -> Arc<Handshakes> {
        Arc::new(Handshakes {
            max,
            state: Mutex::default(),
            changed: Notify::new(),
            env,
        })
    }

    /// A place for a new connection. Only one task may wait at a time.
    pub(crate) async fn place(self: &Arc<Self>, network: Network) -> Place {
        loop {
            if let Some(place) = self.try_place(network) {
                return place;
            }
            // A handshake that stalls does not notify.
            let changed = self.changed.notified();
            let _ = self.env.timeout(limits::SILENCE_MAX, changed).await;
        }
    }

    fn try_place(self: &Arc<Self>, network: Network) -> Option<Place> {
        let now = self.env.monotonic();
        let mut state = self.state.lock();
        if state.handshakes.len() >= self.max {
            let number = state.replaceable(network, now, self.max)?;
            let old = state.handshakes.remove(&number);
            old.iter().for_each(|old| old.replaced.notify_one());
        }
        let number = state.next_number;
        state.next_number += 1;
        let replaced = Arc::new(Notify::new());
        let handshake = Handshake {
            network,
            started_at: now,
            progressed_at: now,
            silent: false,
            replaced: replaced.clone(),
        };
        state.handshakes.insert(number, handshake);
        Some(Place {
            handshakes: self.clone(),
            number,
            replaced,
        })
    }
}

impl Handshake {
    fn is_stalled(&self, now: Duration) -> bool {
        now >= self.progressed_at + limits::HANDSHAKE_PAUSE_MAX
            || now >= self.started_at + limits::HANDSHAKE_STALLED
    }
}

impl State {
    /// The handshake that makes room for a connection from this network.
    fn replaceable(&self, newcomer: Network, now: Duration, max: usize) -> Option<u64> {
        let mut by_network = HashMap::<Network, usize>::new();
        for handshake in self.handshakes.values() {
            *by_network.entry(handshake.network).or_default() += 1;
        }
        let count = |handshake: &Handshake| by_network.get(&handshake.network).copied();
        let all = || self.handshakes.iter();
        let silent = all()
            .filter(|(_, handshake)| handshake.silent)
            .min_by_key(|(number, handshake)| (Reverse(count(handshake)), **number));
        let stalled = || all().find(|(_, handshake)| handshake.is_stalled(now));
        // The newest one: the least work is lost.
        let crowding = || {
            all().rev().find(|(_, handshake)| {
                handshake.network != newcomer && count(handshake) > Some(max / 2)
            })
        };
        let found = silent.or_else(stalled).or_else(crowding);
        found.map(|(number, _)| *number)
    }
}

impl Place {
    /// The peer has sent nothing, so that another connection may take this place.
    pub(crate) fn set_silent(&self, silent: bool) {
        if let Some(handshake) = self
            .handshakes
            .state
            .lock()
            .handshakes
            .get_mut(&self.number)
        {
            handshake.silent = silent;
        }
        if silent {
            self.handshakes.changed.notify_one();
        }
    }

    /// Runs the handshake of this place. It is woken when its peer has sent something.
    pub(crate) async fn run<T>(&self, handshake: impl Future<Output = T>) -> T {
        let mut handshake = pin!(handshake);
        poll_fn(|cx| {
            let now = self.handshakes.env.monotonic();
            if let Some(own) = self
                .handshakes
                .state
                .lock()
                .handshakes
                .get_mut(&self.number)
            {
                own.progressed_at = now;
            }
            handshake.as_mut().poll(cx)
        })
        .await
    }

    /// Completes when another connection has taken this place.
    pub(crate) async fn replaced(&self) {
        self.replaced.notified().await;
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        self.handshakes.state.lock().handshakes.remove(&self.number);
        self.handshakes.changed.notify_one();
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use futures_util::FutureExt as _;

    use super::*;

    fn network(text: &str) -> Network {
        Network::of(text.parse().unwrap())
    }

    fn is_replaced(place: &Place) -> bool {
        place.replaced().now_or_never().is_some()
    }

    #[test]
    fn the_oldest_silent_handshake_makes_room() {
        let handshakes = Handshakes::new(3, Env::system());
        let here = network("192.0.2.1");
        let places: Vec<_> = (0..3)
            .map(|_| handshakes.try_place(here).unwrap())
            .collect();
        assert!(handshakes.try_place(here).is_none(), "all make progress");
        places[2].set_silent(true);
        places[1].set_silent(true);
        let _new = handshakes.try_place(here).unwrap();
        let replaced: Vec<_> = places.iter().map(is_replaced).collect();
        assert_eq!(replaced, [false, true, false]);
    }

    #[test]
    fn a_network_with_most_of_the_places_makes_room_for_others() {
        let handshakes = Handshakes::new(4, Env::system());
        let crowd = network("192.0.2.1");
        let places: Vec<_> = (0..4)
            .map(|_| handshakes.try_place(crowd).unwrap())
            .collect();
        assert!(handshakes.try_place(crowd).is_none());
        let _others = [network("198.51.100.1"), network("203.0.113.1")]
            .map(|other| handshakes.try_place(other).unwrap());
        let replaced: Vec<_> = places.iter().map(is_replaced).collect();
        assert_eq!(replaced, [false, false, true, true]);
        let third = network("2001:db8::1");
        assert!(
            handshakes.try_place(third).is_none(),
            "half is a fair share"
        );
    }

    #[test]
    fn a_stalled_handshake_makes_room() {
        let handshakes = Handshakes::new(1, Env::system());
        let here = network("192.0.2.1");
        let _place = handshakes.try_place(here).unwrap();
        let mut state = handshakes.state.lock();
        let started_at = state.handshakes[&0].started_at;
        // It never pauses for long, and is never finished.
        for (progressed_at, stalled_at) in [
            (started_at, started_at + limits::HANDSHAKE_PAUSE_MAX),
            (
                started_at + limits::HANDSHAKE_STALLED / 2,
                started_at + limits::HANDSHAKE_STALLED / 2 + limits::HANDSHAKE_PAUSE_MAX,
            ),
            (
                started_at + limits::HANDSHAKE_STALLED,
                started_at + limits::HANDSHAKE_STALLED,
            ),
        ] {
            state.handshakes.get_mut(&0).unwrap().progressed_at = progressed_at;
            let before = stalled_at - Duration::from_millis(1);
            assert_eq!(state.replaceable(here, before, 1), None);
            assert_eq!(state.replaceable(here, stalled_at, 1), Some(0));
        }
    }

    #[test]
    fn a_handshake_progresses_whenever_its_peer_sends_something() {
        let handshakes = Handshakes::new(1, Env::system());
        let place = handshakes.try_place(network("192.0.2.1")).unwrap();
        let started_at = handshakes.state.lock().handshakes[&0].started_at;
        let result = place.run(std::future::ready(7)).now_or_never();
        assert_eq!(result, Some(7));
        assert!(handshakes.state.lock().handshakes[&0].progressed_at > started_at);
    }
}
