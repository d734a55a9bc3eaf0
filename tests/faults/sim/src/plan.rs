//! The plan of a run: the cluster, its clocks and network, its load and its faults. Determined by the seed alone.

use std::collections::BTreeMap;
use std::num::NonZeroU64;
use std::time::Duration;

use quorate_core::version::SUPPORTED;
use quorate_node::ShardLimits;
use quorate_node::seams::Upkeep;
use quorate_proto::version::SupportedVersions;

use crate::faults::FaultKind;
use crate::lasting::Conditions;
use crate::net::{NetworkConditions, ProcessId};
use crate::prng::Prng;

/// Gateways are numbered from here on, nodes from 1.
pub const FIRST_GATEWAY: ProcessId = 100;

/// Friday 13 March 2020, 09:00 in Seoul: in the middle of a week, so that wrong clocks show the same week.
pub const START_UNIX_MS: i64 = 1_584_057_600_000;

/// Citizens that are hot at the same time.
pub const CITIZENS: u64 = 6;
/// Sites; each client is at one of them.
pub const SITES: u64 = 4;
/// Time zone of the program.
pub const ZONE: &str = "Asia/Seoul";
/// Units allowed in a week.
pub const LIMIT: u32 = 100;
/// The same under the rule that begins during an outage. Above every quantity of the load.
pub const SECOND_LIMIT: u32 = 70;

/// A cluster with more nodes is a large one.
pub const SMALL_NODES_MAX: u64 = 5;
/// Nodes of the largest cluster.
const NODES_MAX: u64 = 30;

/// Nodes with a larger error of their clock have a wrong clock, milliseconds. At most one node starts with one.
pub const SKEW_MS_RIGHT: i64 = 3_000;

/// Longest fault, milliseconds.
const FAULT_LASTS_MAX_MS: u64 = 3_500;

/// Longest additional delay of a message in a run with an outage, whose checks have time limits.
const OUTAGE_LATE_MAX: Duration = Duration::from_millis(50);

/// The plan of a run.
#[derive(Clone, Debug)]
pub struct Plan {
    /// The seed.
    pub seed: u64,
    /// Mostly three or five.
    pub nodes: u64,
    /// Failure zones, each of consecutive nodes.
    pub zones: u64,
    /// The cluster versions that nodes support at their first start.
    pub first_build: SupportedVersions,
    /// Data shards.
    pub shards: u32,
    /// Gateways.
    pub gateways: u64,
    /// Delays of the network.
    pub conditions: NetworkConditions,
    /// The clock of each process.
    pub clocks: BTreeMap<ProcessId, ClockFault>,
    /// Flush and purge settings of nodes.
    pub upkeep: Upkeep,
    /// How long a node may be silent before it is replaced; `None`: it never is.
    pub node_silence_max: Option<Duration>,
    /// Time between two splits, merges or moves.
    pub step_pause: Duration,
    /// When shards are split without an operator.
    pub shard_limits: ShardLimits,
    /// Settings of the clients.
    pub load: Load,
    /// Duration of load and faults.
    pub lasts: Duration,
    /// In the order of their start.
    pub faults: Vec<PlannedFault>,
    /// Faults that begin after the cluster has recovered from the others, and last while its progress is checked.
    pub outage: Vec<PlannedFault>,
    /// Lines and disks under which the cluster must sell afterwards.
    pub lasting: Conditions,
    /// Selects the details of a loss of two nodes at the end, which an operator repairs; `None`: there is none.
    pub repair: Option<u64>,
    /// Set if an extended program runs beside `mask`.
    pub extended: Option<Extended>,
}

/// Settings of a run with an extended program.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Extended {
    /// When the pepper is replaced, from the start of the load; `None`: it is not.
    pub pepper_at: Option<Duration>,
}

/// The error of a clock.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ClockFault {
    /// Error of the wall clock, milliseconds.
    pub skew_ms: i64,
    /// Error of the clock rate, millionths.
    pub drift_ppm: i32,
}

/// Settings of the clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Load {
    /// Number of clients.
    pub clients: u32,
    /// Longest pause between two calls of one client.
    pub pause_max: Duration,
    /// Time limit of one call, including the gateway's retries.
    pub call_time_max: Duration,
}

/// A fault and its time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PlannedFault {
    /// Start, from the start of the load.
    pub at: Duration,
    /// Duration.
    pub lasts: Duration,
    /// The kind.
    pub kind: FaultKind,
    /// A random number that selects the node and other details.
    pub choice: u64,
}

impl Plan {
    /// The plan of this seed.
    #[must_use]
    pub fn new(seed: u64) -> Self {
        let mut prng = Prng::new(seed).fork("plan");
        let nodes = match prng.below(20) {
            0 => prng.between(SMALL_NODES_MAX + 1, NODES_MAX),
            1..=5 => 5,
            _ => 3,
        };
        let shards_max = match nodes {
            3 => 4,
            5 => 3,
            _ => 8,
        };
        let shards = u32::try_from(prng.between(1, shards_max)).unwrap_or(1);
        let gateways = prng.between(1, 3);
        let outage = outage(seed, nodes);
        let has_outage = !outage.is_empty();
        // An outage takes time of its own, and a large cluster many steps.
        let brevity = if has_outage || nodes > SMALL_NODES_MAX {
            3
        } else {
            1
        };
        let lasts = Duration::from_millis(prng.between(4_000, 10_000) / brevity);
        let mut clocks: BTreeMap<ProcessId, ClockFault> = (1..=nodes)
            .chain(FIRST_GATEWAY..FIRST_GATEWAY + gateways)
            .map(|process| (process, clock(&mut prng)))
            .collect();
        // Without a majority of right clocks, nothing is sold.
        let clocks_of_nodes = clocks.range_mut(1..=nodes).map(|(_, clock)| clock);
        let wrong = clocks_of_nodes.filter(|clock| clock.skew_ms.abs() > SKEW_MS_RIGHT);
        for clock in wrong.skip(usize::from(!has_outage)) {
            clock.skew_ms %= SKEW_MS_RIGHT;
        }
        let mut plan = Self {
            seed,
            nodes,
            zones: if nodes == 5 && prng.one_in(2) { 5 } else { 3 },
            first_build: if !has_outage && prng.one_in(8) {
                // As the last release.
                SupportedVersions::only(SUPPORTED.first)
            } else {
                SUPPORTED
            },
            shards,
            gateways,
            conditions: conditions(&mut prng, has_outage),
            clocks,
            // Much more often than in production, so that it happens in a short run.
            upkeep: Upkeep {
                flush_interval: Duration::from_millis(prng.between(300, 4_000)),
                flush_entries: prng.between(5, 200),
                // 0 in three runs out of four.
                log_keep_time: Duration::from_millis(
                    Prng::new(seed)
                        .fork("log keep")
                        .between(0, 12_000)
                        .saturating_sub(9_000),
                ),
                log_keep_entries: prng.between(0, 60),
                follower_lag_entries: Prng::new(seed).fork("follower lag").between(60, 500),
                // From one row per frame to all rows in one.
                snapshot_frame_bytes: 1 << Prng::new(seed).fork("frames").between(4, 18),
                // A snapshot takes between no time and a few seconds.
                snapshot_bytes_per_second: 1 << Prng::new(seed).fork("pace").between(15, 24),
                log_expiry_interval: Duration::from_secs(
                    Prng::new(seed).fork("log expiry").between(3, 30),
                ),
                sweep_interval: Duration::from_millis(
                    Prng::new(seed).fork("sweep").between(500, 10_000),
                ),
                balance_patience: Duration::from_secs(
                    Prng::new(seed).fork("patience").between(2, 8),
                ),
                ..Upkeep::default()
            },
            node_silence_max: node_silence_max(seed, nodes, has_outage),
            // 0 in half of the runs.
            step_pause: Duration::from_millis(
                Prng::new(seed)
                    .fork("steps")
                    .between(0, 600)
                    .saturating_sub(300),
            ),
            shard_limits: shard_limits(seed),
            load: Load {
                clients: u32::try_from(prng.between(2, 6)).unwrap_or(2),
                pause_max: Duration::from_millis(prng.between(40, 250)),
                call_time_max: Duration::from_millis(prng.between(600, 4_000)),
            },
            lasts,
            faults: {
                let mut faults = faults(&mut prng, lasts, brevity);
                faults.extend(slow_disk(seed, lasts));
                faults.extend(operations(seed, nodes, lasts));
                faults.extend(near_others(seed, "splits", FaultKind::Split, &faults));
                faults.extend(near_others(seed, "merges", FaultKind::Merge, &faults));
                faults.extend(goal_changes(seed, nodes, lasts));
                faults.sort_by_key(|fault| fault.at);
                faults
            },
            outage,
            lasting: Conditions::default(),
            repair: None,
            extended: None,
        };
        plan.lasting = Conditions::draw(&plan);
        plan.repair = plan.draw_repair();
        plan.extended = plan.draw_extended();
        plan
    }

    /// In two of eight runs, chosen so that the seeds that are kept for their scenario keep it (`tests/faults/sim/tests/sim/seeds.rs`). Those
    /// without an outage or a repair replace the pepper: the checks of these two find citizens by their first keys.
    fn draw_extended(&self) -> Option<Extended> {
        let mut prng = Prng::new(self.seed).fork("extended");
        let has_pepper = self.outage.is_empty() && self.repair.is_none();
        let pepper_at = has_pepper.then(|| prng.duration(Duration::ZERO, self.lasts));
        matches!(self.seed % 8, 3 | 6).then_some(Extended { pepper_at })
    }

    /// In one of three runs that allow it: a repair needs its cluster version, and a right clock on the node that is left.
    fn draw_repair(&self) -> Option<u64> {
        let mut prng = Prng::new(self.seed).fork("repair");
        let is_possible =
            self.outage.is_empty() && self.first_build == SUPPORTED && self.has_right_clocks();
        (is_possible && prng.one_in(3)).then(|| prng.u64())
    }

    /// Whether no node starts with a wrong clock.
    #[must_use]
    pub fn has_right_clocks(&self) -> bool {
        let mut clocks = self.clocks.range(1..=self.nodes);
        clocks.all(|(_, clock)| clock.skew_ms.abs() <= SKEW_MS_RIGHT)
    }

    /// Every node.
    pub fn node_ids(&self) -> impl Iterator<Item = ProcessId> + use<> {
        1..=self.nodes
    }

    /// The zone of a node or a gateway, from 1.
    #[must_use]
    pub fn zone_of(&self, process: ProcessId) -> u64 {
        match process.checked_sub(FIRST_GATEWAY) {
            Some(gateway) => gateway % self.zones + 1,
            None => (process - 1) * self.zones / self.nodes + 1,
        }
    }

    /// Whether a fault needs the disks of an earlier founding.
    #[must_use]
    pub fn needs_rehearsal(&self) -> bool {
        let mut faults = self.faults.iter().chain(&self.outage);
        faults.any(|fault| fault.kind == FaultKind::ForeignDisk)
    }

    /// Every gateway.
    pub fn gateway_ids(&self) -> impl Iterator<Item = ProcessId> + use<> {
        FIRST_GATEWAY..FIRST_GATEWAY + self.gateways
    }
}

/// The name of the zone with this number.
#[must_use]
pub fn zone_name(zone: u64) -> String {
    format!("zone-{zone}")
}

fn conditions(prng: &mut Prng, has_outage: bool) -> NetworkConditions {
    let late_max = Duration::from_millis(prng.between(20, 1_200));
    let delay_min = Duration::from_micros(prng.between(50, 1_000));
    NetworkConditions {
        delay_min,
        delay_max: delay_min + Duration::from_micros(prng.between(100, 8_000)),
        late_per_mille: prng.below(30),
        late_max: if has_outage {
            late_max.min(OUTAGE_LATE_MAX)
        } else {
            late_max
        },
        repeated_per_mille: prng.below(200),
    }
}

/// Most clocks are wrong by a few milliseconds, some by minutes.
fn clock(prng: &mut Prng) -> ClockFault {
    let skew_ms_max: u32 = match prng.below(10) {
        0 => 120_000,
        1 | 2 => 3_000,
        _ => 10,
    };
    ClockFault {
        skew_ms: signed(prng, skew_ms_max).into(),
        drift_ppm: signed(prng, 500),
    }
}

/// A number in `[-most, most]`.
fn signed(prng: &mut Prng, most: u32) -> i32 {
    let most = most.cast_signed();
    let drawn = prng.below(2 * u64::from(most.unsigned_abs()) + 1);
    i32::try_from(drawn).unwrap_or(most) - most
}

/// With more nodes than replicas, in half of the runs and in most with an outage: shorter than many faults.
fn node_silence_max(seed: u64, nodes: u64, has_outage: bool) -> Option<Duration> {
    let mut prng = Prng::new(seed).fork("silence");
    let is_limited = nodes > 3 && !prng.one_in(if has_outage { 8 } else { 2 });
    is_limited.then(|| Duration::from_millis(prng.between(500, 3_000)))
}

/// In most runs with a large cluster and in some others: one outage. In half of the cases, a volume is missing while the machine of
/// a neighbour is silent.
fn outage(seed: u64, nodes: u64) -> Vec<PlannedFault> {
    let mut prng = Prng::new(seed).fork("outage");
    let per_mille = match nodes {
        3 => 150,
        5 => 400,
        _ => 750,
    };
    if !prng.permille(per_mille) {
        return Vec::new();
    }
    let mut outage = vec![planned(&mut prng, Duration::ZERO, FaultKind::OUTAGES)];
    if outage[0].kind == FaultKind::MissingVolume && prng.one_in(2) {
        outage.insert(
            0,
            planned(&mut prng, Duration::ZERO, &[FaultKind::SilentNode]),
        );
    }
    outage
}

/// In one run out of four, the disk of one node is slow most of the time.
fn slow_disk(seed: u64, lasts: Duration) -> Option<PlannedFault> {
    let mut prng = Prng::new(seed).fork("slow disk");
    prng.one_in(4).then(|| PlannedFault {
        at: lasts / 8,
        lasts: lasts * 3 / 4,
        kind: FaultKind::SlowDisk,
        choice: prng.u64(),
    })
}

/// With more nodes than replicas, operators change the cluster during the other faults.
fn operations(seed: u64, nodes: u64, lasts: Duration) -> Vec<PlannedFault> {
    let mut prng = Prng::new(seed).fork("operations");
    let count = if nodes > 3 { prng.between(2, 5) } else { 0 };
    let kinds = FaultKind::OPERATIONS;
    (0..count)
        .map(|_| planned(&mut prng, lasts, kinds))
        .collect()
}

/// Operators change the placement goal in half of the runs with room for five replicas, and in some others.
fn goal_changes(seed: u64, nodes: u64, lasts: Duration) -> Vec<PlannedFault> {
    let mut prng = Prng::new(seed).fork("goal changes");
    let has_some = prng.one_in(if nodes > 3 { 2 } else { 8 });
    let count = prng.between(1, 2) * u64::from(has_some);
    (0..count)
        .map(|_| planned(&mut prng, lasts, &[FaultKind::ChangeGoal]))
        .collect()
}

/// In one run out of eight, busy shards are split.
fn shard_limits(seed: u64) -> ShardLimits {
    let is_limited = Prng::new(seed).fork("shard limits").one_in(8);
    ShardLimits {
        bytes: None,
        sales_per_second: NonZeroU64::new(5).filter(|_| is_limited),
    }
}

/// In half of the runs, operators split shards, and in half they merge some. Either is short, so it starts just before another fault, or during it.
fn near_others(
    seed: u64,
    name: &str,
    kind: FaultKind,
    others: &[PlannedFault],
) -> Vec<PlannedFault> {
    let mut prng = Prng::new(seed).fork(name);
    let count = prng.below(4).saturating_sub(1);
    let operation = |_| {
        let other = *prng.pick(others);
        let at = match prng.one_in(2) {
            true => other
                .at
                .saturating_sub(Duration::from_millis(prng.below(120))),
            false => other.at + other.lasts / 4,
        };
        PlannedFault {
            at,
            lasts: other.lasts / 2,
            kind,
            choice: prng.u64(),
        }
    };
    (0..count).map(operation).collect()
}

/// A fault of one of these kinds, at any time.
fn planned(prng: &mut Prng, lasts: Duration, kinds: &[FaultKind]) -> PlannedFault {
    let lasts_ms = u64::try_from(lasts.as_millis()).unwrap_or(u64::MAX);
    PlannedFault {
        at: Duration::from_millis(prng.below(lasts_ms)),
        lasts: Duration::from_millis(prng.between(50, FAULT_LASTS_MAX_MS)),
        kind: *prng.pick(kinds),
        choice: prng.u64(),
    }
}

/// All faults except those of [`slow_disk`], [`operations`], [`goal_changes`], [`near_others`] and [`outage`]. A short run has fewer.
fn faults(prng: &mut Prng, lasts: Duration, brevity: u64) -> Vec<PlannedFault> {
    let count = prng.between(2, 8).div_ceil(brevity);
    // Only a few kinds per run, because overlapping faults of the same kind find other bugs.
    let kinds: Vec<FaultKind> = (0..prng.between(1, 5))
        .map(|_| *prng.pick(FaultKind::COMMON))
        .collect();
    (0..count).map(|_| planned(prng, lasts, &kinds)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_plan_is_determined_by_its_seed() {
        let plan = |seed| format!("{:?}", Plan::new(seed));
        assert_eq!(plan(7), plan(7));
        assert_ne!(plan(7), plan(8));
    }

    #[test]
    fn the_first_seeds_have_every_fault_and_cluster_size() {
        let plans: Vec<Plan> = (0..200).map(Plan::new).collect();
        for &kind in <FaultKind as strum::VariantArray>::VARIANTS {
            let planned = |plan: &Plan| plan.faults.iter().any(|fault| fault.kind == kind);
            assert!(plans.iter().any(planned), "{kind:?}");
        }
        for nodes in [3..=3, 5..=5, 6..=19, 20..=NODES_MAX] {
            assert!(plans.iter().any(|plan| nodes.contains(&plan.nodes)));
        }
        assert!(plans.iter().any(|plan| plan.outage.len() == 2));
    }
}
