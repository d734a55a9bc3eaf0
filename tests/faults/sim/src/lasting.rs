//! Conditions that last: the lines between the zones, and the speed of the disks. Unlike a fault, they do not end before the cluster
//! has shown that it sells in spite of them.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::cluster::{Cluster, StopKind};
use crate::net::{Drops, Line, ProcessId};
use crate::plan::{FIRST_GATEWAY, Plan};
use crate::prng::Prng;

/// The longest round trips of the runs, milliseconds: from one city to a satellite.
const ROUND_TRIPS_MS: [u64; 4] = [2, 80, 300, 600];
/// The longest syncs of the runs with slow disks, milliseconds. With the usual time of a sync, the last is just under the 3 s at which
/// a disk counts as hung.
const SYNCS_MS: [u64; 3] = [200, 800, 2_950];
/// The narrowest line, bytes a second: 256 kbit/s.
const RATE_MIN: u64 = 32_000;

/// The conditions of one run. The default is a single machine room with fast disks.
#[derive(Clone, Debug, Default)]
pub struct Conditions {
    /// The round trip between two zones, the lower one first.
    pub round_trips: BTreeMap<(u64, u64), Duration>,
    /// Lost packets in a thousand, between all zones.
    pub loss_per_mille: u64,
    /// A node whose lines to all other nodes are narrow or lossy.
    pub poor_node: Option<PoorNode>,
    /// Where messages never arrive.
    pub obstacle: Option<(Obstacle, Drops)>,
    /// The time of a sync on the nodes with slow disks.
    pub syncs: BTreeMap<ProcessId, Duration>,
    /// A node that is stopped while the conditions last, if its shards can do without it.
    pub stop: Option<(ProcessId, StopKind)>,
    /// Whether the rest of that node's zone is stopped too, if the status says that this is safe.
    pub stops_zone: bool,
    /// Whether they also hold while the faults of the run are injected.
    pub during_faults: bool,
}

/// A node behind narrow or lossy lines.
#[derive(Clone, Copy, Debug)]
pub struct PoorNode {
    /// The node.
    pub node: ProcessId,
    /// See [`Line`].
    pub bytes_per_second: Option<u64>,
    /// See [`Line`].
    pub loss_per_mille: u64,
}

/// The lines that drop messages.
#[derive(Clone, Copy, Debug)]
pub enum Obstacle {
    /// The one between two processes.
    Between(ProcessId, ProcessId),
    /// All of one process.
    Around(ProcessId),
    /// Those between this zone, with its gateways, and the others.
    Zone(u64),
}

impl Conditions {
    /// Draws the conditions for the cluster of a plan.
    #[must_use]
    pub fn draw(plan: &Plan) -> Self {
        let mut prng = Prng::new(plan.seed).fork("lasting conditions");
        let stops = [StopKind::Graceful, StopKind::Kill, StopKind::PowerCut];
        Self {
            round_trips: round_trips(plan, &mut prng),
            loss_per_mille: prng.between(1, 30) * u64::from(prng.one_in(8)),
            poor_node: prng.one_in(3).then(|| poor_node(plan, &mut prng)),
            // Nodes sell only if most of those that they reach have right clocks.
            obstacle: (prng.one_in(2) && plan.has_right_clocks())
                .then(|| obstacle(plan, &mut prng)),
            syncs: syncs(plan, &mut prng),
            stop: Some((prng.between(1, plan.nodes), *prng.pick(&stops))),
            during_faults: prng.one_in(5),
            stops_zone: prng.one_in(2) && plan.has_right_clocks(),
        }
    }

    /// Lets them hold until [`Cluster::heal`].
    pub fn begin(&self, cluster: &Cluster) {
        let plan = cluster.plan();
        for (one, other) in pairs(plan) {
            let line = self.line(plan, one, other);
            cluster.network().set_line(one, other, line);
        }
        for (node, time) in &self.syncs {
            cluster.disk(*node).set_sync_time(*time);
        }
    }

    /// The line between two processes.
    #[must_use]
    pub fn line(&self, plan: &Plan, one: ProcessId, other: ProcessId) -> Line {
        let zones = [plan.zone_of(one), plan.zone_of(other)];
        let between = (zones[0].min(zones[1]), zones[0].max(zones[1]));
        let mut line = Line {
            round_trip: self.round_trips.get(&between).copied().unwrap_or_default(),
            loss_per_mille: self.loss_per_mille * u64::from(zones[0] != zones[1]),
            ..Line::default()
        };
        let has = |process| one == process || other == process;
        if let Some(poor) = self.poor_node
            && has(poor.node)
            && one.max(other) < FIRST_GATEWAY
        {
            line.bytes_per_second = poor.bytes_per_second;
            line.loss_per_mille = line.loss_per_mille.max(poor.loss_per_mille);
        }
        let is_in_the_way = |(obstacle, _): &(Obstacle, Drops)| match *obstacle {
            Obstacle::Between(first, second) => has(first) && has(second),
            Obstacle::Around(process) => has(process),
            Obstacle::Zone(zone) => (zones[0] == zone) != (zones[1] == zone),
        };
        if let Some((_, drops)) = self.obstacle.filter(is_in_the_way) {
            line.drops = drops;
        }
        line
    }

    /// Whether two processes can exchange messages of any size.
    #[must_use]
    pub fn connects(&self, plan: &Plan, one: ProcessId, other: ProcessId) -> bool {
        one == other || self.line(plan, one, other).drops == Drops::Nothing
    }

    /// The longest round trip and the longest sync together. The time limits of the checks are multiples of it.
    #[must_use]
    pub fn step(&self, plan: &Plan) -> Duration {
        let lines = pairs(plan).map(|(one, other)| self.line(plan, one, other));
        let round_trip = lines.map(|line| line.round_trip_with_loss()).max();
        round_trip.unwrap_or_default() + self.syncs.values().max().copied().unwrap_or_default()
    }
}

/// Every node with every later node and every gateway.
fn pairs(plan: &Plan) -> impl Iterator<Item = (ProcessId, ProcessId)> {
    plan.node_ids().flat_map(|node| {
        let others = (node + 1..=plan.nodes).chain(plan.gateway_ids());
        others.map(move |other| (node, other))
    })
}

/// Each is between a quarter of the run's longest one and all of it.
fn round_trips(plan: &Plan, prng: &mut Prng) -> BTreeMap<(u64, u64), Duration> {
    let longest = Duration::from_millis(*prng.pick(&ROUND_TRIPS_MS));
    let zones = (1..=plan.zones).flat_map(|zone| (1..zone).map(move |lower| (lower, zone)));
    zones.map(|it| (it, up_to(longest, prng))).collect()
}

/// Half of the draws are the maximum itself.
fn up_to(max: Duration, prng: &mut Prng) -> Duration {
    prng.duration(max / 4, max * 7 / 4).min(max)
}

fn poor_node(plan: &Plan, prng: &mut Prng) -> PoorNode {
    let is_narrow = prng.one_in(2);
    PoorNode {
        node: prng.between(1, plan.nodes),
        bytes_per_second: is_narrow.then(|| RATE_MIN << prng.below(5)),
        loss_per_mille: prng.between(5, 50) * u64::from(!is_narrow),
    }
}

fn obstacle(plan: &Plan, prng: &mut Prng) -> (Obstacle, Drops) {
    let node = prng.between(1, plan.nodes);
    let other = (node + prng.below(plan.nodes - 1)) % plan.nodes + 1;
    let gateway = FIRST_GATEWAY + prng.below(plan.gateways);
    let zone = Obstacle::Zone(plan.zone_of(gateway));
    *prng.pick(&[
        (Obstacle::Between(node, other), Drops::Everything),
        (Obstacle::Between(node, other), Drops::LargeFrames),
        (Obstacle::Between(node, gateway), Drops::Everything),
        (Obstacle::Around(node), Drops::LargeFrames),
        (Obstacle::Around(gateway), Drops::LargeFrames),
        (zone, Drops::Everything),
        (zone, Drops::Everything),
    ])
}

/// In half of the runs, one node has a slow disk, or all have.
fn syncs(plan: &Plan, prng: &mut Prng) -> BTreeMap<ProcessId, Duration> {
    let longest = Duration::from_millis(*prng.pick(&SYNCS_MS));
    let nodes = match prng.below(4) {
        0 => plan.node_ids().collect(),
        1 => vec![prng.between(1, plan.nodes)],
        _ => Vec::new(),
    };
    let times = nodes.into_iter().map(|node| (node, up_to(longest, prng)));
    times.collect()
}
