//! Observes nodes and passes what it sees to the invariants: every change of a replica, and every view.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures_util::StreamExt as _;
use quorate_check::history::Totals;
use quorate_link::TaskHandle;
use quorate_node::seams::{ObservedEntry, ObservedReplica, RunningNode};
use quorate_proto::cluster::ClusterView;
use quorate_proto::counts::ShardTotals;
use quorate_proto::encoding;
use quorate_proto::ids::{NodeId, ReplicaId, ShardId};
use quorate_proto::shard_map::ShardInfo;

use super::Cluster;
use crate::coverage::Event;
use crate::executor::DRIVER;
use crate::invariants::NodeRun;
use crate::net::address::address;

/// How often the driver checks for new replicas.
const POLL_INTERVAL: Duration = Duration::from_millis(40);
/// A state is digested each time this many entries have been applied.
const DIGEST_EVERY: u64 = 16;

impl Cluster {
    /// Starts to observe a node that has started. The returned tasks are aborted when it stops.
    pub(super) fn watch(
        self: &Arc<Self>,
        run: NodeRun,
        node: &Arc<RunningNode>,
    ) -> Vec<TaskHandle> {
        let env = &self.parts.env;
        let views = {
            let (cluster, mut events) = (self.clone(), node.watch());
            async move {
                while let Some(event) = events.next().await {
                    if let Some(view) = event.view {
                        let view: ClusterView = encoding::decode("cluster view", &view)
                            .expect("nodes send valid views");
                        cluster.parts.invariants.view(run.node, &view);
                        cluster.check_addresses(&view);
                        cluster.note_view(run, view);
                    }
                }
            }
        };
        let replicas = {
            let (cluster, node) = (self.clone(), Arc::downgrade(node));
            async move { cluster.watch_replicas(run, node).await }
        };
        vec![env.spawn("views", views), env.spawn("replicas", replicas)]
    }

    /// No node of a simulation moves, so any other address is a wrong one or that of a clone.
    fn check_addresses(&self, view: &ClusterView) {
        let mut nodes = view.nodes.iter();
        if let Some(node) = nodes.find(|node| node.address != address(node.id.get())) {
            let detail = format!(
                "view {} has node {} at {}",
                view.version, node.id, node.address
            );
            self.report("a node is at its address", detail);
        }
    }

    fn note_view(&self, run: NodeRun, view: ClusterView) {
        let mut state = self.lock();
        let node = state.nodes.get_mut(&run.node);
        if let Some(up) = node.and_then(|node| node.up.as_mut()) {
            up.view_version = view.version;
        }
        let newer = state
            .view
            .as_ref()
            .is_none_or(|known| known.version < view.version);
        if newer {
            if let Some(known) = &state.view {
                let old = |new: &ShardInfo| known.shards.iter().find(|old| old.shard == new.shard);
                let pairs = || view.shards.iter().filter_map(|new| Some((new, old(new)?)));
                let replaced = pairs().filter(|(new, old)| new.replicas != old.replicas);
                let moved = pairs().filter(|(new, old)| nodes_of(new) != nodes_of(old));
                let resized = |from: usize, to: usize| {
                    let sizes = pairs().map(|(new, old)| (old.replicas.len(), new.replicas.len()));
                    sizes.filter(|sizes| *sizes == (from, to)).count()
                };
                for (event, count) in [
                    (Event::GrewToFive, resized(4, 5)),
                    (Event::ShrankToThree, resized(4, 3)),
                    (Event::ReplicaReplaced, replaced.count()),
                    (Event::ReplicaMoved, moved.count()),
                    (
                        Event::ShardSplit,
                        view.shards.len().saturating_sub(known.shards.len()),
                    ),
                    (
                        Event::ShardsMerged,
                        known.shards.len().saturating_sub(view.shards.len()),
                    ),
                    (
                        Event::VersionRose,
                        usize::from(
                            view.cluster_version
                                > known.cluster_version.max(self.plan().first_build.last),
                        ),
                    ),
                ] {
                    self.parts.coverage.event(event, count as u64);
                }
            }
            state.view = Some(view);
        }
    }

    async fn watch_replicas(self: Arc<Self>, run: NodeRun, node: Weak<RunningNode>) {
        let mut known: BTreeSet<(ShardId, ReplicaId)> = BTreeSet::new();
        loop {
            {
                let Some(node) = node.upgrade() else {
                    return;
                };
                for shard in node.shards() {
                    if let Some(seen) = node.observe(shard)
                        && known.insert((shard, seen.replica))
                        && let Some(observations) = node.observations(shard)
                    {
                        let (cluster, weak) = (self.clone(), Arc::downgrade(&node));
                        let watch = async move {
                            let mut observations = observations;
                            let mut last = LastSeen::default();
                            while let Some(seen) = observations.next().await {
                                let Some(node) = weak.upgrade() else {
                                    return;
                                };
                                cluster.observe(run, &node, &seen, &mut last);
                            }
                        };
                        self.parts.tasks.spawn_observer(DRIVER, "replica", watch);
                    }
                }
            }
            self.parts.env.sleep(POLL_INTERVAL).await;
        }
    }

    fn observe(
        &self,
        run: NodeRun,
        node: &RunningNode,
        seen: &ObservedReplica,
        last: &mut LastSeen,
    ) {
        let invariants = &self.parts.invariants;
        if !self.is_running(run) || invariants.has_given_up(seen.shard, seen.replica.get()) {
            return;
        }
        let entries = self.new_entries(run, node, seen);
        invariants.entry_times(seen.shard, &entries, self.unix_ms());
        invariants.replica(run, seen, &entries);
        let purged = seen.purged.unwrap_or_default();
        if purged > last.purged {
            last.purged = purged;
            self.event(Event::Purged);
        }
        if seen.leads && seen.term > last.term_led {
            last.term_led = seen.term;
            self.parts.log.write(format_args!(
                "leader: shard {} term {} on node {}",
                seen.shard, seen.term, run.node
            ));
        }
        let applied = seen.applied.map_or(0, |at| at.index);
        if applied / DIGEST_EVERY > last.digested {
            last.digested = applied / DIGEST_EVERY;
            if let Ok(Some(state)) = node.observe_state(seen.shard) {
                invariants.state(run, seen.shard, &state);
            }
        }
    }

    /// Checks the times of the last entries of a node that stops. Those of a replica that is too new to be watched would
    /// otherwise be compared with the time of the next start.
    pub(super) fn observe_last_entries(&self, run: NodeRun, node: &RunningNode) {
        let invariants = &self.parts.invariants;
        for shard in node.shards() {
            if let Some(seen) = node.observe(shard)
                && !invariants.has_given_up(shard, seen.replica.get())
            {
                let entries = self.new_entries(run, node, &seen);
                invariants.entry_times(shard, &entries, self.unix_ms());
            }
        }
    }

    fn new_entries(
        &self,
        run: NodeRun,
        node: &RunningNode,
        seen: &ObservedReplica,
    ) -> Vec<ObservedEntry> {
        let first = self.parts.invariants.entries_wanted(run, seen.shard);
        let first = first.max(seen.purged.map_or(0, |purged| purged + 1));
        let end = seen.last_index.map_or(0, |last| last + 1);
        // If the log is damaged, the node will notice.
        let entries = node.observe_entries(seen.shard, first, end);
        entries.unwrap_or_default()
    }

    /// Passes the state of every replica to the invariants. Returns the cluster's totals.
    pub fn observe_states(&self) -> Totals {
        let mut totals = BTreeMap::new();
        let runs = self.runs();
        for (process, node) in self.running() {
            let Some(run) = runs.iter().find(|run| run.node == process) else {
                continue;
            };
            for shard in node.shards() {
                match node.observe_state(shard) {
                    Ok(Some(state)) => {
                        self.parts.invariants.state(*run, shard, &state);
                        totals.insert(shard, state.totals);
                    }
                    Ok(None) => {}
                    Err(error) => {
                        let detail = format!("shard {shard} on node {process}: {error}");
                        self.parts.invariants.report("readable state", detail);
                    }
                }
            }
        }
        sum(totals.values())
    }
}

fn nodes_of(shard: &ShardInfo) -> BTreeSet<NodeId> {
    shard.replicas.iter().map(|(_, node)| *node).collect()
}

fn sum<'t>(shards: impl Iterator<Item = &'t ShardTotals>) -> Totals {
    shards.fold(Totals::default(), |sum, shard| Totals {
        grants: sum.grants + shard.grants,
        units_granted: sum.units_granted + shard.units_granted,
        slips: sum.slips + shard.slips,
        units_on_slips: sum.units_on_slips + shard.units_on_slips,
        voids: sum.voids + shard.voids,
        units_voided: sum.units_voided + shard.units_voided,
    })
}

/// The last observation of a replica.
#[derive(Default)]
struct LastSeen {
    /// Last purged index.
    purged: u64,
    /// Last term in which it was the leader.
    term_led: u64,
    /// Last applied index for which the state was digested, divided by [`DIGEST_EVERY`].
    digested: u64,
}
