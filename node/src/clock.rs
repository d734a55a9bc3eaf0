//! Compares this node's clock with those of the other nodes.
//!
//! A leader's clock stamps log entries and decides who may buy, so a node whose clock is wrong must neither stamp nor
//! lead. Every message between nodes carries the time of the sender's machine. A time is used only if a majority of
//! the clocks agrees with it, or agreed earlier and the clock has not jumped since.
//!
//! Clocks are compared by their origin: the time that they showed when this node's monotonic clock was at zero. The
//! origin of a clock that neither jumps nor drifts is constant, so samples of different moments can be compared.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use quorate_core::limits::REPLICAS;
use quorate_link::env::Env;
use quorate_proto::ids::{NodeId, ShardId};

use crate::limits;

/// What is known about this node's clock. `ahead_ms` is the difference to the other nodes' clocks, milliseconds;
/// negative if this clock is behind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ClockState {
    /// It agrees with the others.
    Right { ahead_ms: i64 },
    /// It is used, but differs by more than [`limits::CLOCK_SUSPECT_MS`].
    Suspect { ahead_ms: i64 },
    /// The node has started, and too few nodes have sent their time to tell whether this clock or another one is wrong.
    Unconfirmed,
    /// It must not be used.
    Wrong { ahead_ms: i64 },
}

impl ClockState {
    /// Whether the clock may stamp log entries and decide checks.
    pub(crate) fn is_usable(self) -> bool {
        matches!(self, Self::Right { .. } | Self::Suspect { .. })
    }

    /// Whether the node may lead groups. Until its clock was judged, it may: a cluster that has just started needs an
    /// election before its nodes exchange messages.
    pub(crate) fn may_lead(self) -> bool {
        !matches!(self, Self::Wrong { .. })
    }

    /// Difference to the other nodes' clocks, milliseconds; 0 if it is not known.
    pub(crate) fn ahead_ms(self) -> i64 {
        match self {
            Self::Right { ahead_ms } | Self::Suspect { ahead_ms } | Self::Wrong { ahead_ms } => {
                ahead_ms
            }
            Self::Unconfirmed => 0,
        }
    }
}

impl fmt::Display for ClockState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ahead = Ahead(self.ahead_ms());
        match self {
            Self::Right { .. } => f.write_str("the clock agrees with those of the other nodes"),
            Self::Suspect { .. } => write!(f, "the clock is {ahead} the other nodes' clocks"),
            Self::Unconfirmed => {
                f.write_str("the clock has not been compared with those of enough other nodes yet")
            }
            Self::Wrong { ahead_ms: 0 } => f.write_str(
                "the clocks of the nodes differ too much to tell which one is right: correct them; until then this node leads no shard",
            ),
            Self::Wrong { .. } => write!(
                f,
                "the clock is {ahead} the other nodes' clocks: correct it; until then this node leads no shard"
            ),
        }
    }
}

/// Describes the clock of a shard that is ahead of the cluster's time; `None` if it is not. Commands and decisions then
/// use the shard's clock until time has caught up.
pub(crate) fn shard_clock_fault(shard: ShardId, ahead_ms: i64) -> Option<String> {
    let is_ahead = ahead_ms > 0 && ahead_ms.unsigned_abs() > limits::CLOCK_WRONG_MS;
    is_ahead.then(|| {
        format!(
            "the shard's clock is {} the present: set it back with `quorate admin clock set-back --shard {shard} --reason TEXT`",
            Ahead(ahead_ms)
        )
    })
}

/// "8 days ahead of" or "12 seconds behind", in the largest unit that fits twice.
struct Ahead(i64);

impl fmt::Display for Ahead {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const UNITS: [(u64, &str); 4] = [
            (86_400_000, "days"),
            (3_600_000, "hours"),
            (60_000, "minutes"),
            (1_000, "seconds"),
        ];
        let off_ms = self.0.unsigned_abs();
        let unit = UNITS.iter().find(|(ms, _)| off_ms >= 2 * ms);
        let (ms, name) = unit.copied().unwrap_or((1, "milliseconds"));
        let side = if self.0 < 0 { "behind" } else { "ahead of" };
        write!(f, "{} {name} {side}", (off_ms + ms / 2) / ms)
    }
}

/// Judges this node's clock by the times received from other nodes. Pure: every time is passed in.
#[derive(Debug)]
pub(crate) struct ClockMonitor {
    /// Clocks that must agree to confirm a time, this node's own included.
    quorum: usize,
    others: BTreeMap<NodeId, Sample>,
    /// Origin of this node's clock when a majority last agreed with it.
    confirmed_ms: Option<i64>,
}

/// The clock of another node.
#[derive(Clone, Copy, Debug)]
struct Sample {
    origin_ms: i64,
    /// When it was received, monotonic time.
    at: Duration,
    /// When the last message of the node was received.
    heard_at: Duration,
}

/// The time that a clock showed at monotonic time zero.
fn origin_ms(clock_ms: i64, now: Duration) -> i64 {
    clock_ms.saturating_sub(i64::try_from(now.as_millis()).unwrap_or(i64::MAX))
}

impl ClockMonitor {
    /// For a cluster that was founded with this many nodes.
    pub(crate) fn new(nodes: usize) -> Self {
        Self {
            quorum: nodes.min(REPLICAS) / 2 + 1,
            others: BTreeMap::new(),
            confirmed_ms: None,
        }
    }

    /// Notes the time that another node has sent. `now` is this node's monotonic time.
    pub(crate) fn receive(&mut self, from: NodeId, sent_at_ms: i64, now: Duration) {
        let sample = Sample {
            origin_ms: origin_ms(sent_at_ms, now),
            at: now,
            heard_at: now,
        };
        let known = self.others.entry(from).or_insert(sample);
        // A delayed message makes the sender's clock look slow, never fast: the fastest recent sample is the best one.
        let is_better = sample.origin_ms >= known.origin_ms;
        if is_better || now.saturating_sub(known.at) >= limits::CLOCK_SAMPLE_HOLD {
            *known = sample;
        }
        known.heard_at = now;
    }

    /// Judges this node's clock, which shows `clock_ms` at monotonic time `now`.
    pub(crate) fn judge(&mut self, clock_ms: i64, now: Duration) -> ClockState {
        let origin_ms = origin_ms(clock_ms, now);
        let others = self.origins(now);
        let clocks = others.len() + 1;
        let ahead_ms = distance_ms(origin_ms, &others);
        let agrees = |other: &&i64| origin_ms.abs_diff(**other) <= limits::CLOCK_WRONG_MS;
        let agreeing = others.iter().filter(agrees).count() + 1;
        if 2 * agreeing > clocks && agreeing >= self.quorum {
            self.confirmed_ms = Some(origin_ms);
            return usable(ahead_ms);
        }
        let Some(confirmed_ms) = self.confirmed_ms else {
            // A follower may have heard only from a leader whose clock is wrong.
            return match clocks - agreeing < self.quorum {
                true => ClockState::Unconfirmed,
                false => ClockState::Wrong { ahead_ms },
            };
        };
        let jump_ms = origin_ms.saturating_sub(confirmed_ms);
        if jump_ms.unsigned_abs() > limits::CLOCK_JUMP_MS {
            // Without other clocks, the difference to its own earlier time is all that is known.
            let ahead_ms = if ahead_ms == 0 { jump_ms } else { ahead_ms };
            return ClockState::Wrong { ahead_ms };
        }
        let disagreeing = clocks - agreeing;
        match 2 * disagreeing > clocks && ahead_ms.unsigned_abs() > limits::CLOCK_WRONG_MS {
            true => ClockState::Wrong { ahead_ms },
            // Half of the clocks or fewer disagree, and this one was right before and has not jumped.
            false => usable(ahead_ms),
        }
    }

    /// Nodes that sent a message a moment ago and whose clocks are right, as far as is known. Leadership can be handed
    /// over to them.
    pub(crate) fn reliable_nodes(&self, now: Duration) -> BTreeSet<NodeId> {
        let origins = self.origins(now);
        // The first nodes that were heard may have confirmed a time that most nodes contradict.
        let confirmed_ms = self.confirmed_ms.filter(|confirmed_ms| {
            let differs = |other: &&i64| confirmed_ms.abs_diff(**other) > limits::CLOCK_WRONG_MS;
            2 * origins.iter().filter(differs).count() <= origins.len() + 1
        });
        let off_ms = |sample: &Sample| match confirmed_ms {
            Some(confirmed_ms) => sample.origin_ms.abs_diff(confirmed_ms),
            None => distance_ms(sample.origin_ms, &origins).unsigned_abs(),
        };
        let reliable = self.others.iter().filter(|(_, sample)| {
            now.saturating_sub(sample.heard_at) <= limits::CLOCK_SAMPLE_HOLD
                && off_ms(sample) <= limits::CLOCK_WRONG_MS
        });
        reliable.map(|(node, _)| *node).collect()
    }

    /// Origins of the other nodes' clocks that were received recently, ascending.
    fn origins(&self, now: Duration) -> Vec<i64> {
        let recent = self
            .others
            .values()
            .filter(|sample| now.saturating_sub(sample.heard_at) <= limits::CLOCK_SAMPLE_AGE_MAX);
        let mut origins: Vec<i64> = recent.map(|sample| sample.origin_ms).collect();
        origins.sort_unstable();
        origins
    }
}

fn usable(ahead_ms: i64) -> ClockState {
    match ahead_ms.unsigned_abs() > limits::CLOCK_SUSPECT_MS {
        true => ClockState::Suspect { ahead_ms },
        false => ClockState::Right { ahead_ms },
    }
}

/// How far a clock is ahead of the median of these; 0 if it lies between the two in the middle, or there are none. For
/// an even number of them, this is its distance from the median of all clocks, itself included.
fn distance_ms(origin_ms: i64, sorted: &[i64]) -> i64 {
    let Some(last) = sorted.len().checked_sub(1) else {
        return 0;
    };
    let (low, high) = (sorted[last / 2], sorted[sorted.len() / 2]);
    origin_ms.saturating_sub(origin_ms.clamp(low, high))
}

/// This node's clock, under the supervision of the other nodes' clocks.
pub(crate) struct NodeClock {
    env: Env,
    monitor: Mutex<ClockMonitor>,
}

impl NodeClock {
    /// The clock of `env`, in a cluster that was founded with this many nodes.
    pub(crate) fn new(env: Env, nodes: usize) -> Self {
        Self {
            env,
            monitor: Mutex::new(ClockMonitor::new(nodes)),
        }
    }

    /// The time to send with a message: the machine's, because a trial's clock may run thousands of times faster.
    pub(crate) fn sent_at_ms(&self) -> i64 {
        self.env.wall_time().machine_ms
    }

    /// Notes the time that came with a message.
    pub(crate) fn receive(&self, from: NodeId, sent_at_ms: i64) {
        let now = self.env.monotonic();
        self.monitor().receive(from, sent_at_ms, now);
    }

    /// What is known about the clock now.
    pub(crate) fn state(&self) -> ClockState {
        let clock_ms = self.env.wall_time().machine_ms;
        self.monitor().judge(clock_ms, self.env.monotonic())
    }

    /// The cluster's time, Unix milliseconds: for log entries and for the decisions of a leader. The time that is judged
    /// is the time that is returned.
    ///
    /// # Errors
    /// The clock must not be used now.
    pub(crate) fn unix_ms(&self) -> Result<i64, ClockState> {
        let time = self.env.wall_time();
        let now = self.env.monotonic();
        let state = self.monitor().judge(time.machine_ms, now);
        state.is_usable().then_some(time.unix_ms).ok_or(state)
    }

    /// See [`ClockMonitor::reliable_nodes`].
    pub(crate) fn reliable_nodes(&self) -> BTreeSet<NodeId> {
        self.monitor().reliable_nodes(self.env.monotonic())
    }

    fn monitor(&self) -> MutexGuard<'_, ClockMonitor> {
        self.monitor.lock()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const B: NodeId = NodeId::new(2);
    const C: NodeId = NodeId::new(3);
    const START_MS: i64 = 1_584_057_600_000;
    const DAY_MS: i64 = 86_400_000;

    /// A node of a cluster of three, and the true time.
    struct Node {
        monitor: ClockMonitor,
        now: Duration,
    }

    impl Node {
        fn new() -> Self {
            Self {
                monitor: ClockMonitor::new(3),
                now: Duration::from_secs(100),
            }
        }

        fn true_ms(&self) -> i64 {
            START_MS + i64::try_from(self.now.as_millis()).unwrap_or(i64::MAX)
        }

        /// Receives a message of another node, whose clock is ahead by so much.
        fn hears(&mut self, node: NodeId, ahead_ms: i64) {
            let sent_at_ms = self.true_ms() + ahead_ms;
            self.monitor.receive(node, sent_at_ms, self.now);
        }

        /// Judges this node's clock, which is ahead by so much.
        fn judge(&mut self, ahead_ms: i64) -> ClockState {
            let clock_ms = self.true_ms() + ahead_ms;
            self.monitor.judge(clock_ms, self.now)
        }

        fn waits(&mut self, seconds: u64) {
            self.now += Duration::from_secs(seconds);
        }

        /// Confirmed by both others.
        fn confirmed() -> Self {
            let mut node = Self::new();
            node.hears(B, 0);
            node.hears(C, 0);
            assert_eq!(node.judge(0), ClockState::Right { ahead_ms: 0 });
            node
        }
    }

    #[test]
    fn small_differences_are_right_and_larger_ones_suspect() {
        let mut node = Node::confirmed();
        assert_eq!(node.judge(900), ClockState::Right { ahead_ms: 900 });
        assert_eq!(node.judge(1_100), ClockState::Suspect { ahead_ms: 1_100 });
        assert_eq!(node.judge(-9_000), ClockState::Suspect { ahead_ms: -9_000 });
        assert_eq!(node.judge(-11_000), ClockState::Wrong { ahead_ms: -11_000 });
    }

    #[test]
    fn a_jump_is_noticed_at_once_and_ends_when_the_clock_is_set_right() {
        for jump_ms in [11_000, 3_600_000, 8 * DAY_MS, -8 * DAY_MS, 4_000 * DAY_MS] {
            let mut node = Node::confirmed();
            assert_eq!(node.judge(jump_ms), ClockState::Wrong { ahead_ms: jump_ms });
            assert!(node.judge(0).is_usable());
        }
    }

    #[test]
    fn a_jump_is_noticed_without_contact() {
        let mut node = Node::confirmed();
        node.waits(3_600);
        assert!(node.judge(0).is_usable());
        assert_eq!(node.judge(4_000), ClockState::Wrong { ahead_ms: 4_000 });
        // One other node is a majority together with this one.
        node.hears(B, 0);
        assert_eq!(node.judge(4_000), ClockState::Suspect { ahead_ms: 4_000 });
    }

    #[test]
    fn with_one_node_down_the_clock_that_jumped_is_the_wrong_one() {
        let mut node = Node::confirmed();
        node.waits(60);
        node.hears(B, 8 * DAY_MS);
        assert!(node.judge(0).is_usable());
        let mut other = Node::confirmed();
        other.waits(60);
        other.hears(B, 0);
        assert!(!other.judge(8 * DAY_MS).is_usable());
    }

    #[test]
    fn a_restarted_node_waits_for_a_majority() {
        let mut node = Node::new();
        assert_eq!(node.judge(0), ClockState::Unconfirmed);
        assert!(node.judge(0).may_lead());
        // Nobody can tell which of two clocks is right. As the leader, it would hear from the others.
        node.hears(B, 8 * DAY_MS);
        assert_eq!(node.judge(0), ClockState::Unconfirmed);
        node.hears(C, 0);
        assert!(node.judge(0).is_usable());
    }

    #[test]
    fn of_two_wrong_clocks_neither_is_used() {
        // On different sides, the right one is the median.
        let mut right = Node::confirmed();
        right.waits(5);
        right.hears(B, 8 * DAY_MS);
        right.hears(C, -DAY_MS);
        assert!(right.judge(0).is_usable());

        // On the same side, the median is wrong. It has jumped and no majority agrees with it.
        let mut median = Node::confirmed();
        median.hears(C, 9 * DAY_MS);
        assert!(!median.judge(8 * DAY_MS).is_usable());
    }

    #[test]
    fn a_delayed_message_does_not_make_a_clock_look_wrong() {
        let mut node = Node::confirmed();
        node.waits(1);
        node.hears(B, -60_000);
        node.hears(C, -60_000);
        assert_eq!(node.judge(0), ClockState::Right { ahead_ms: 0 });
    }

    #[test]
    fn a_change_of_all_clocks_is_accepted() {
        for step_ms in [3_600_000, -3_600_000] {
            let mut node = Node::confirmed();
            assert!(!node.judge(step_ms).is_usable());
            for _ in 0..3 {
                node.waits(1);
                node.hears(B, step_ms);
                node.hears(C, step_ms);
            }
            assert!(node.judge(step_ms).is_usable(), "{step_ms}");
        }
    }

    #[test]
    fn a_single_node_confirms_itself() {
        let mut monitor = ClockMonitor::new(1);
        let now = Duration::from_secs(1);
        assert!(monitor.judge(START_MS, now).is_usable());
        assert!(monitor.judge(START_MS + DAY_MS, now).is_usable());
    }

    #[test]
    fn leadership_goes_to_nodes_with_right_clocks_that_are_there() {
        let mut node = Node::confirmed();
        let d = NodeId::new(4);
        node.hears(d, 0);
        node.waits(4);
        node.hears(B, 0);
        node.hears(C, 8 * DAY_MS);
        assert_eq!(node.monitor.reliable_nodes(node.now), [B].into());
    }

    #[test]
    fn only_a_shard_clock_that_is_ahead_is_a_fault() {
        let fault = |ahead_ms| shard_clock_fault(ShardId::new(3), ahead_ms);
        assert_eq!(fault(-8 * DAY_MS), None);
        assert_eq!(fault(9_000), None);
        let text = fault(8 * DAY_MS).unwrap_or_default();
        assert!(text.contains("8 days ahead of the present"), "{text}");
        assert!(text.contains("--shard 3"), "{text}");
    }

    #[test]
    fn differences_are_described_in_plain_units() {
        for (ahead_ms, text) in [
            (8 * DAY_MS, "8 days ahead of"),
            (-36 * 3_600_000, "36 hours behind"),
            (90_000, "90 seconds ahead of"),
            (12_345, "12 seconds ahead of"),
            (-1_200, "1200 milliseconds behind"),
        ] {
            assert_eq!(Ahead(ahead_ms).to_string(), text);
        }
    }

    #[test]
    fn a_clock_that_is_outvoted_after_it_was_confirmed_finds_a_successor() {
        let (mut monitor, now) = (ClockMonitor::new(5), Duration::ZERO);
        monitor.receive(NodeId(2), 3_000, now);
        assert!(monitor.judge(11_000, now).is_usable());
        let right = [3, 4, 5].map(NodeId);
        for node in right {
            monitor.receive(node, 0, now);
        }
        assert!(!monitor.judge(11_000, now).may_lead());
        assert!(monitor.reliable_nodes(now).is_superset(&right.into()));
    }
}
