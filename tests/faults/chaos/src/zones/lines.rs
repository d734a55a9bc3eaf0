//! Decides whether and when each packet arrives. Pure: times are passed in.

use std::{mem, time::Duration};

use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};

use super::condition::{Condition, QUEUE_TIME_MAX};
use crate::links::Endpoint;

/// The lines between all hosts.
#[derive(Debug)]
pub(super) struct Lines {
    condition: Condition,
    /// When the narrow line has sent what it has queued: out of its zone, and into it.
    busy_until: [Duration; 2],
    counts: PacketCounts,
    rng: StdRng,
}

/// What a condition has done to packets.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct PacketCounts {
    /// Packets that took longer than in a sound network.
    pub(super) delayed: u64,
    pub(super) dropped: u64,
}

impl Lines {
    pub(super) fn new(seed: u64) -> Self {
        Self {
            condition: Condition::Sound,
            busy_until: Default::default(),
            counts: PacketCounts::default(),
            rng: StdRng::seed_from_u64(seed),
        }
    }

    /// Changes the condition, and returns the counts of the one before.
    pub(super) fn set(&mut self, condition: Condition) -> PacketCounts {
        self.condition = condition;
        mem::take(&mut self.counts)
    }

    /// When a packet that is sent now arrives; `None`: never.
    pub(super) fn carry(
        &mut self,
        from: Endpoint,
        to: Endpoint,
        bytes: usize,
        now: Duration,
    ) -> Option<Duration> {
        let arrival = self.arrival(from, to, bytes, now);
        let usual = now + Condition::Sound.route(from, to).delay;
        self.counts.dropped += u64::from(arrival.is_none());
        self.counts.delayed += u64::from(arrival.is_some_and(|at| at > usual));
        arrival
    }

    fn arrival(
        &mut self,
        from: Endpoint,
        to: Endpoint,
        bytes: usize,
        now: Duration,
    ) -> Option<Duration> {
        let route = self.condition.route(from, to);
        let is_too_large = route.packet_bytes_max.is_some_and(|max| bytes > max);
        if is_too_large || self.rng.random_range(0..100) < route.loss_percent {
            return None;
        }
        let Some((kbit, is_inbound)) = route.narrow else {
            return Some(now + route.delay);
        };
        let busy_until = &mut self.busy_until[usize::from(is_inbound)];
        if busy_until.saturating_sub(now) > QUEUE_TIME_MAX {
            return None;
        }
        *busy_until = now.max(*busy_until) + Duration::from_micros(bytes as u64 * 8_000 / kbit);
        Some(*busy_until + route.delay)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::links::Endpoint::{Gateway, Node};

    const NOW: Duration = Duration::from_secs(1);

    fn lines(condition: Condition) -> Lines {
        let mut lines = Lines::new(1);
        lines.set(condition);
        lines
    }

    fn takes_ms(lines: &mut Lines, from: Endpoint, to: Endpoint, bytes: usize) -> Option<u128> {
        lines
            .carry(from, to, bytes, NOW)
            .map(|at| (at - NOW).as_millis())
    }

    #[test]
    fn a_sound_network_only_has_its_distances() {
        let mut sound = lines(Condition::Sound);
        assert_eq!(takes_ms(&mut sound, Node(1), Node(3), 1_500), Some(40));
        assert_eq!(takes_ms(&mut sound, Gateway(2), Node(1), 1_500), Some(10));
        assert_eq!(takes_ms(&mut sound, Gateway(2), Node(2), 1_500), Some(0));
        assert_eq!(sound.set(Condition::Sound), PacketCounts::default());
    }

    #[test]
    fn hosts_share_the_rate_and_the_queue_of_a_narrow_line() {
        let mut narrow = lines(Condition::Narrow {
            zone: 1,
            kbit: 1_000,
        });
        assert_eq!(takes_ms(&mut narrow, Node(2), Node(1), 1_250), Some(20));
        assert_eq!(takes_ms(&mut narrow, Node(2), Gateway(1), 1_250), Some(30));
        let burst = (0..100).filter_map(|_| takes_ms(&mut narrow, Node(2), Node(1), 1_250));
        assert_eq!(burst.max(), Some(220));
        // The other direction is idle.
        assert_eq!(takes_ms(&mut narrow, Node(1), Node(2), 1_250), Some(20));
        let counts = narrow.set(Condition::Sound);
        assert_eq!((counts.delayed, counts.dropped), (22, 81));
    }

    #[test]
    fn packets_are_lost_by_chance_or_by_size() {
        let mut lossy = lines(Condition::Lossy {
            zone: 3,
            percent: 5,
        });
        let lost = (0..10_000).filter(|_| takes_ms(&mut lossy, Node(3), Node(1), 60).is_none());
        assert!((400..600).contains(&lost.count()));
        let mut tunnel = lines(Condition::Tunnel(Gateway(1)));
        assert!(takes_ms(&mut tunnel, Node(1), Gateway(1), 1_400).is_some());
        assert!(takes_ms(&mut tunnel, Node(1), Gateway(1), 1_401).is_none());
        assert!(takes_ms(&mut tunnel, Node(1), Gateway(2), 1_401).is_some());
    }
}
