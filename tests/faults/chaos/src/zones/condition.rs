//! The lasting faults: what each does to a packet, which nodes it leaves to a majority, and which time limits follow. Pure.
//!
//! Each zone has one node and one gateway, which have its number.

use std::{fmt, ops::RangeInclusive, time::Duration};

use anyhow::bail;
use rand::{RngExt as _, rngs::StdRng};

use crate::{
    kind::{Kind, Lasting},
    links::Endpoint,
};

/// Number of zones.
pub(super) const ZONES: u16 = 3;

/// A shard with a majority sells within this time and [`GAP_EXCHANGES_MAX`] round trips and syncs. It covers the timers of an
/// election and of a new connection, and the retransmissions of TCP, on a busy machine.
pub(crate) const GAP_BASE: Duration = Duration::from_secs(10);
/// An election and a sale take about seven, one after the other. A split vote doubles that.
pub(crate) const GAP_EXCHANGES_MAX: u32 = 15;
/// A follower may take so many times as long as the line needs for what it has missed. Sales share the line.
const CATCH_UP_FACTOR: f64 = 4.0;

/// The largest packet that passes a tunnel with a wrong MTU. Hosts send up to 1,500 bytes.
const TUNNEL_BYTES_MAX: usize = 1_400;
/// A narrow line queues packets for this long, and drops the rest.
pub(super) const QUEUE_TIME_MAX: Duration = Duration::from_millis(200);
/// The longest round trip of a sound network.
const USUAL_ROUND_TRIP_MAX: Duration = Duration::from_millis(80);
/// TCP on Linux waits this much longer than a round trip before it sends a lost packet again.
const RETRANSMISSION_WAIT: Duration = Duration::from_millis(200);
/// A node counts a sync of three seconds as hung, and the real sync follows the delay.
const SYNC_MS: RangeInclusive<u64> = 300..=2_800;
const FAR_ROUND_TRIP_MS: RangeInclusive<u64> = 150..=600;
const NARROW_KBIT: RangeInclusive<u64> = 2_000..=4_000;
const LOSS_PERCENT: RangeInclusive<u64> = 1..=5;

/// The state of the lines and disks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Condition {
    Sound,
    Far {
        zone: u16,
        round_trip_ms: u64,
    },
    Narrow {
        zone: u16,
        kbit: u64,
    },
    Lossy {
        zone: u16,
        percent: u64,
    },
    /// Large packets between this host and the other servers are lost without notice.
    Tunnel(Endpoint),
    CutLink([u16; 2]),
    CutZone(u16),
    CutOneWay {
        from: u16,
        to: u16,
    },
    SlowDisk {
        node: u16,
        sync_ms: u64,
    },
    SlowDisks {
        sync_ms: u64,
    },
}

/// One direction between two hosts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Route {
    pub(super) delay: Duration,
    pub(super) loss_percent: u64,
    pub(super) packet_bytes_max: Option<usize>,
    /// The rate of the narrow line that it takes, in kbit/s, and whether it enters the zone of that line.
    pub(super) narrow: Option<(u64, bool)>,
}

impl Condition {
    /// Draws a fault of this kind. `is_worst`: with the worst value of its range.
    pub(super) fn draw(kind: Kind, is_worst: bool, rng: &mut StdRng) -> anyhow::Result<Self> {
        let zone = rng.random_range(1..=ZONES);
        let other = (zone + rng.random_range(0..ZONES - 1)) % ZONES + 1;
        let mut value = |worst: u64, range| {
            if is_worst {
                worst
            } else {
                rng.random_range(range)
            }
        };
        Ok(match kind {
            Kind::KillNode => Self::Sound,
            Kind::Lasting(Lasting::FarZone) => Self::Far {
                zone,
                round_trip_ms: value(*FAR_ROUND_TRIP_MS.end(), FAR_ROUND_TRIP_MS),
            },
            Kind::Lasting(Lasting::NarrowLine) => Self::Narrow {
                zone,
                kbit: value(*NARROW_KBIT.start(), NARROW_KBIT),
            },
            Kind::Lasting(Lasting::LossyLine) => Self::Lossy {
                zone,
                percent: value(*LOSS_PERCENT.end(), LOSS_PERCENT),
            },
            Kind::Lasting(Lasting::MtuNode) => Self::Tunnel(Endpoint::Node(zone)),
            Kind::Lasting(Lasting::MtuGateway) => Self::Tunnel(Endpoint::Gateway(zone)),
            Kind::Lasting(Lasting::CutLink) => Self::CutLink([zone, other]),
            Kind::Lasting(Lasting::CutZone) => Self::CutZone(zone),
            Kind::Lasting(Lasting::CutOneWay) => Self::CutOneWay {
                from: zone,
                to: other,
            },
            Kind::Lasting(Lasting::SlowDisk) => Self::SlowDisk {
                node: zone,
                sync_ms: value(*SYNC_MS.end(), SYNC_MS),
            },
            Kind::Lasting(Lasting::SlowDisks) => Self::SlowDisks {
                sync_ms: value(*SYNC_MS.end(), SYNC_MS),
            },
            _ => bail!("{kind} is no kind of the profile `zones`"),
        })
    }

    /// The way of a packet. The test reaches every host at once, as operators and terminals do over other lines.
    pub(super) fn route(self, from: Endpoint, to: Endpoint) -> Route {
        let (Some(source), Some(target)) = (zone_of(from), zone_of(to)) else {
            return Route::default();
        };
        let crosses = |zone| source != target && (source == zone || target == zone);
        let mut route = Route {
            delay: usual_round_trip(source, target) / 2,
            ..Route::default()
        };
        match self {
            Self::Far {
                zone,
                round_trip_ms,
            } if crosses(zone) => {
                route.delay = Duration::from_millis(round_trip_ms) / 2;
            }
            Self::Narrow { zone, kbit } if crosses(zone) => {
                route.narrow = Some((kbit, target == zone))
            }
            Self::Lossy { zone, percent } if crosses(zone) => route.loss_percent = percent,
            Self::Tunnel(host) if host == from || host == to => {
                route.packet_bytes_max = Some(TUNNEL_BYTES_MAX);
            }
            Self::CutLink(ends)
                if ends
                    .map(Endpoint::Node)
                    .iter()
                    .all(|end| [from, to].contains(end)) =>
            {
                route.loss_percent = 100;
            }
            Self::CutZone(zone) if crosses(zone) => route.loss_percent = 100,
            Self::CutOneWay { from, to } if (from, to) == (source, target) => {
                route.loss_percent = 100
            }
            _ => {}
        }
        route
    }

    /// How much longer a sync of this node takes.
    pub(super) fn sync_delay(self, of: u16) -> Duration {
        match self {
            Self::SlowDisk { node, sync_ms } if node == of => Duration::from_millis(sync_ms),
            Self::SlowDisks { sync_ms } => Duration::from_millis(sync_ms),
            _ => Duration::ZERO,
        }
    }

    /// The zone that it affects, or one of them.
    pub(super) fn zone(self) -> Option<u16> {
        match self {
            Self::Sound | Self::SlowDisks { .. } => None,
            Self::Tunnel(host) => zone_of(host),
            Self::Far { zone, .. }
            | Self::Narrow { zone, .. }
            | Self::Lossy { zone, .. }
            | Self::CutLink([zone, _])
            | Self::CutZone(zone)
            | Self::CutOneWay { from: zone, .. }
            | Self::SlowDisk { node: zone, .. } => Some(zone),
        }
    }

    /// Moves a cut between two nodes or zones away from this node.
    pub(super) const fn away_from(self, node: u16) -> Self {
        let [from, to] = others(node);
        match self {
            Self::CutLink(_) => Self::CutLink([from, to]),
            Self::CutOneWay { .. } => Self::CutOneWay { from, to },
            _ => self,
        }
    }

    /// Whether packets of any size can pass between two nodes, in both directions.
    fn connects(self, one: u16, other: u16) -> bool {
        let passes = |from, to| {
            let route = self.route(Endpoint::Node(from), Endpoint::Node(to));
            route.loss_percent < 100 && route.packet_bytes_max.is_none()
        };
        passes(one, other) && passes(other, one)
    }

    /// Whether the two other nodes are a majority that can exchange messages. A gateway in one of their zones then reaches both.
    pub(super) fn can_spare(self, node: u16) -> bool {
        let [one, other] = others(node);
        self.connects(one, other)
    }

    /// Whether every node can follow every other one.
    pub(super) fn connects_all(self) -> bool {
        (1..=ZONES).all(|node| self.can_spare(node))
    }

    /// The nodes whose stop is the hardest test. After a green status, these are the ones that the others cannot spare, if there are
    /// any. Otherwise a majority must stay, and it should depend on the affected node.
    pub(super) fn nodes_to_stop(self, is_green: bool) -> Vec<u16> {
        let (mut spare, needed): (Vec<u16>, Vec<u16>) =
            (1..=ZONES).partition(|node| self.can_spare(*node));
        if is_green && !needed.is_empty() {
            return needed;
        }
        if !matches!(self, Self::CutLink(_) | Self::CutOneWay { .. }) {
            spare.retain(|node| Some(*node) != self.zone());
        }
        spare
    }

    /// The longest time without sales at a shard that has a majority. While all nodes run, it need not wait for one slow zone or disk,
    /// but it may be led from there.
    pub(super) fn gap_max(self) -> Duration {
        let round_trip = match self {
            Self::Far { round_trip_ms, .. } => Duration::from_millis(round_trip_ms),
            Self::Narrow { .. } => USUAL_ROUND_TRIP_MAX + QUEUE_TIME_MAX,
            Self::Lossy { .. } => 2 * USUAL_ROUND_TRIP_MAX + RETRANSMISSION_WAIT,
            _ => USUAL_ROUND_TRIP_MAX,
        };
        let sync = (1..=ZONES).map(|node| self.sync_delay(node)).max();
        GAP_BASE + GAP_EXCHANGES_MAX * (round_trip + sync.unwrap_or_default())
    }

    /// The time in which a follower must catch up with so many bytes.
    pub(super) fn catch_up_max(self, bytes: u64) -> Duration {
        let bytes_per_second = match self {
            Self::Narrow { kbit, .. } => kbit as f64 * 1000.0 / 8.0,
            // A connection carries about one segment per round trip, divided by the root of the loss (Mathis and others, 1997).
            Self::Lossy { percent, .. } => {
                1_448.0 / USUAL_ROUND_TRIP_MAX.as_secs_f64() / (percent as f64 / 100.0).sqrt()
            }
            _ => return self.gap_max(),
        };
        self.gap_max() + Duration::from_secs_f64(CATCH_UP_FACTOR * bytes as f64 / bytes_per_second)
    }
}

impl fmt::Display for Condition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Sound => write!(f, "lines and disks are sound"),
            Self::Far {
                zone,
                round_trip_ms,
            } => write!(f, "zone {zone} is {round_trip_ms} ms away"),
            Self::Narrow { zone, kbit } => write!(f, "zone {zone} has {kbit} kbit/s"),
            Self::Lossy { zone, percent } => {
                write!(f, "zone {zone} loses {percent} % of its packets")
            }
            Self::Tunnel(host) => write!(f, "{host} loses packets above {TUNNEL_BYTES_MAX} bytes"),
            Self::CutLink([one, other]) => write!(f, "nodes {one} and {other} are cut apart"),
            Self::CutZone(zone) => write!(f, "zone {zone} is cut off"),
            Self::CutOneWay { from, to } => write!(f, "nothing from zone {from} reaches zone {to}"),
            Self::SlowDisk { node, sync_ms } => write!(f, "node {node} syncs in {sync_ms} ms"),
            Self::SlowDisks { sync_ms } => write!(f, "all nodes sync in {sync_ms} ms"),
        }
    }
}

const fn others(node: u16) -> [u16; 2] {
    [node % ZONES + 1, (node + 1) % ZONES + 1]
}

const fn zone_of(host: Endpoint) -> Option<u16> {
    match host {
        Endpoint::Node(zone) | Endpoint::Gateway(zone) => Some(zone),
        Endpoint::Other => None,
    }
}

fn usual_round_trip(one: u16, other: u16) -> Duration {
    match (one.min(other), one.max(other)) {
        _ if one == other => Duration::ZERO,
        (1, 2) => Duration::from_millis(20),
        (2, 3) => Duration::from_millis(50),
        _ => USUAL_ROUND_TRIP_MAX,
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use rand::SeedableRng as _;

    use super::*;
    use crate::links::Endpoint::{Gateway, Node, Other};

    #[test]
    fn every_fault_leaves_a_majority_and_the_test_untouched() {
        let mut rng = StdRng::seed_from_u64(1);
        for kind in crate::kind::Profile::Zones.kinds().repeat(50) {
            let condition = Condition::draw(kind, false, &mut rng).unwrap();
            assert!(
                (1..=ZONES).any(|node| condition.can_spare(node)),
                "{condition}"
            );
            let stopped = condition.nodes_to_stop(false);
            assert!(
                stopped.iter().all(|node| condition.can_spare(*node)),
                "{condition}"
            );
            assert_eq!(
                stopped.is_empty(),
                matches!(
                    kind,
                    Kind::Lasting(Lasting::CutZone) | Kind::Lasting(Lasting::MtuNode)
                ),
                "{condition}"
            );
            assert!(!condition.nodes_to_stop(true).is_empty(), "{condition}");
            assert_eq!(condition.route(Other, Gateway(1)), Route::default());
        }
        assert!(Condition::draw(Kind::PowerCut, false, &mut rng).is_err());
    }

    #[test]
    fn a_green_status_is_tested_with_the_node_that_is_needed_most() {
        let cut = Condition::CutLink([2, 3]);
        assert_eq!(cut.nodes_to_stop(true), [1]);
        assert_eq!(cut.nodes_to_stop(false), [2, 3]);
        assert_eq!(cut.away_from(2).nodes_to_stop(true), [2]);
        assert_eq!(Condition::CutZone(2).nodes_to_stop(true), [1, 3]);
        let slow = Condition::SlowDisk {
            node: 1,
            sync_ms: 700,
        };
        assert_eq!(slow.nodes_to_stop(true), [2, 3]);
    }

    #[test]
    fn a_cut_affects_only_its_own_routes() {
        let is_cut = |condition: Condition, from, to| condition.route(from, to).loss_percent == 100;
        let (link, zone) = (Condition::CutLink([1, 2]), Condition::CutZone(1));
        assert!(is_cut(link, Node(2), Node(1)) && !is_cut(link, Gateway(2), Node(1)));
        assert!(is_cut(zone, Gateway(1), Node(3)) && !is_cut(zone, Gateway(1), Node(1)));
        let one_way = Condition::CutOneWay { from: 1, to: 2 };
        assert!(is_cut(one_way, Node(1), Gateway(2)) && !is_cut(one_way, Node(2), Node(1)));
    }

    #[test]
    fn limits_grow_with_round_trips_syncs_and_what_was_missed() {
        let far = Condition::Far {
            zone: 1,
            round_trip_ms: 600,
        };
        assert_eq!(far.gap_max().as_millis(), 10_000 + 15 * 600);
        let slow = Condition::SlowDisks { sync_ms: 920 };
        assert_eq!(slow.gap_max().as_secs(), 25);
        let narrow = Condition::Narrow {
            zone: 1,
            kbit: 1_000,
        };
        let for_bytes = narrow.catch_up_max(1_000_000) - narrow.gap_max();
        assert_eq!(for_bytes.as_secs(), 4 * 8);
    }
}
