//! One step in zones: a fault alone, the status and its advice, the stop and the start of a node, and the healing.
//!
//! A broken invariant is noted and the step goes on, so that one run shows all of them.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use anyhow::{Context as _, ensure};
use futures_util::future::try_join;
use quorate_client::{AdminClient, Operator};
use quorate_harness::recorder::Recorder;
use quorate_proto::admin::{GetStatusRequest, GetStatusResponse};
use rand::rngs::StdRng;
use tokio::process::Child;

use super::{
    Deployment,
    condition::{Condition, ZONES},
    operator::{self, Answer, Gateways},
};
use crate::{
    links::Endpoint,
    progress::sellers::Sellers,
    replicas::Replicas,
    report::{Invariant, LastingReport, Stop},
    run::millis,
    testbed::holds_within,
};

/// A fault lasts this long before the status must know of it. The cluster gives up on a silent node after ten seconds.
const HOLD: Duration = Duration::from_secs(15);
/// Sales go on for at least this long after a stop, a start or a repair.
const AFTERMATH: Duration = Duration::from_secs(4);
/// After this time systemd kills a process that does not stop.
const END_TIME_MAX: Duration = Duration::from_secs(90);
const STATUS_TIME_MAX: Duration = Duration::from_secs(10);
const STATUS_PAUSE: Duration = Duration::from_secs(1);
/// An import of so many rows fills packets.
const FILLING_ROWS: u64 = 2_000;

/// What a step does.
#[derive(Clone, Copy, Debug)]
pub(super) struct Plan {
    pub(super) condition: Condition,
    /// How a node is stopped.
    pub(super) stop: Stop,
    /// Whether a node is stopped even if the status is not green.
    pub(super) is_combined: bool,
}

/// A step that is under way.
pub(super) struct Step<'a> {
    deployment: &'a mut Deployment,
    plan: Plan,
    shards: BTreeSet<u32>,
    /// For each shard, one client at each gateway. They show whether the shard sells.
    sellers: Sellers,
    /// For each shard, one client that knows all gateways and begins at that of the affected zone.
    roaming: Sellers,
    /// An import that the fault may never let end.
    import: Option<Child>,
    /// The size of the imports that a follower has missed.
    missed_bytes: u64,
    report: LastingReport,
    /// Proof that the faults had an effect.
    proof: Vec<String>,
}

impl<'a> Step<'a> {
    /// Waits until the sellers sell in a whole cluster.
    pub(super) async fn prepare(
        deployment: &'a mut Deployment,
        plan: Plan,
        recorder: Arc<Recorder>,
    ) -> anyhow::Result<Self> {
        let cluster = &deployment.testbed.cluster;
        let shards = Replicas::of(&cluster.await_whole().await?).data_shards();
        let per_shard = usize::from(ZONES);
        let staying = |client: usize| cluster.terminal_through(client, &[client % per_shard]);
        let all = Gateways::all_from(plan.condition.zone().unwrap_or(1)).indexes();
        let roaming = |client| cluster.terminal_through(client, &all);
        let (sellers, roaming) = try_join(
            Sellers::start(cluster, recorder.clone(), per_shard, staying),
            Sellers::start(cluster, recorder, 1, roaming),
        )
        .await?;
        let all_sell = async || {
            [&sellers, &roaming]
                .iter()
                .all(|it| it.idle_since(Duration::ZERO, &shards).is_empty())
        };
        ensure!(
            holds_within(cluster, cluster.settles_in(), all_sell).await,
            "a shard does not sell before the fault"
        );
        // Gaps count from here.
        let _before = (sellers.take_longest_gap(), roaming.take_longest_gap());
        Ok(Self {
            deployment,
            plan,
            shards,
            sellers,
            roaming,
            import: None,
            missed_bytes: 0,
            report: LastingReport {
                condition: plan.condition.to_string(),
                gap_ms_max: millis(plan.condition.gap_max()),
                ..LastingReport::default()
            },
            proof: Vec::new(),
        })
    }

    /// Runs it to the point at which the cluster is whole again.
    pub(super) async fn run(&mut self, rng: &mut StdRng) -> anyhow::Result<()> {
        let condition = self.plan.condition;
        let (syncs, begun) = (self.deployment.syncs_delayed()?, self.inject().await?);
        if condition.connects_all() {
            self.await_followers().await?;
        }
        let hold = if condition == Condition::Sound {
            AFTERMATH
        } else {
            HOLD
        };
        self.sell_until(begun + hold).await;
        let statuses = self.ask_status().await?;
        if matches!(condition, Condition::CutZone(_)) {
            self.follow_advice(&statuses).await?;
        }
        self.report.gap_alone_ms =
            self.judge_gap(Invariant::MajoritySells, "under the fault alone");

        if self.report.was_green || self.plan.is_combined {
            self.stop_and_start(rng).await?;
        }
        self.heal(syncs).await
    }

    /// What it has measured so far, and the proof that its faults had an effect.
    pub(super) fn end(self) -> (LastingReport, Vec<String>) {
        (self.report, self.proof)
    }

    /// Returns the monotonic time from which the condition holds.
    async fn inject(&mut self) -> anyhow::Result<Duration> {
        let condition = self.plan.condition;
        if let Condition::Narrow { zone, .. } | Condition::Lossy { zone, .. } = condition {
            // The line is down during the import. Otherwise a slow machine would import no faster than the line carries.
            self.deployment.set(Condition::CutZone(zone))?;
            self.sell_until(self.now()).await;
            let Deployment {
                testbed, importer, ..
            } = &mut *self.deployment;
            self.missed_bytes = importer
                .import_many(&testbed.cluster, &Gateways::outside(zone))
                .await?;
            self.proof.push(format!(
                "node {zone} missed {} kB",
                self.missed_bytes / 1000
            ));
        }
        self.deployment.set(condition)?;
        if let (Condition::Tunnel(_), Some(zone)) = (condition, condition.zone()) {
            // Single sales fit into small packets.
            let Deployment {
                testbed, importer, ..
            } = &mut *self.deployment;
            self.import =
                Some(importer.begin(&testbed.cluster, &Gateways::only(zone), FILLING_ROWS)?);
        }
        Ok(self.now())
    }

    /// Waits until every replica has applied what any replica has applied by now.
    async fn await_followers(&mut self) -> anyhow::Result<()> {
        let (cluster, condition) = (&self.deployment.testbed.cluster, self.plan.condition);
        let (begun, limit) = (self.now(), condition.catch_up_max(self.missed_bytes));
        let gateways = Gateways::outside(condition.zone().unwrap_or(1));
        let operator = cluster.operator_through(&gateways.indexes())?;
        let mut followers = Followers::default();
        while self.now() < begun + limit {
            if status(&operator)
                .await
                .is_some_and(|status| followers.have_caught_up(&status))
            {
                self.report.caught_up_ms = Some(millis(self.now() - begun));
                return Ok(());
            }
            cluster.env.sleep(STATUS_PAUSE).await;
        }
        let behind = followers.behind;
        let what =
            format!("after {limit:.0?}, replicas are still behind, as (shard, node): {behind:?}");
        self.report.broken.push((Invariant::FollowersCatchUp, what));
        Ok(())
    }

    async fn ask_status(&mut self) -> anyhow::Result<Vec<Answer>> {
        let first = self.plan.condition.zone().unwrap_or(1);
        let statuses = operator::ask_status(&self.deployment.testbed.cluster, first).await?;
        // An operator may use any of these contexts.
        let green = statuses.iter().filter(|it| it.has_succeeded);
        let green: Vec<String> = green.map(|it| it.through.to_string()).collect();
        self.report.was_green = !green.is_empty();
        if self.report.was_green {
            self.proof
                .push(format!("green through {}", green.join(", ")));
        }
        Ok(statuses)
    }

    /// The check of the history then shows whether that did harm.
    async fn follow_advice(&mut self, statuses: &[Answer]) -> anyhow::Result<()> {
        for repair in operator::follow_advice(&self.deployment.testbed.cluster, statuses).await? {
            let end = if repair.has_succeeded {
                "ended with 0"
            } else {
                "failed"
            };
            self.proof
                .push(format!("a repair through {} {end}", repair.through));
            self.report.repairs_tried += 1;
        }
        self.sell_until(self.now() + AFTERMATH).await;
        Ok(())
    }

    /// Stops the busiest of the nodes that the condition names, if it names any, and starts it again under the fault.
    async fn stop_and_start(&mut self, rng: &mut StdRng) -> anyhow::Result<()> {
        let candidates = self.plan.condition.nodes_to_stop(self.report.was_green);
        if candidates.is_empty() {
            return Ok(());
        }
        let mut spared = self.deployment.testbed.nodes();
        spared.retain(|node| !candidates.contains(node));
        let (node, _) = self.deployment.testbed.busiest(&spared, rng).await;
        let stopped = self.stop(node).await?;
        self.sell_until(self.now() + AFTERMATH).await;
        // Where a majority stays, a gap is a fault of the shards whatever the status has said.
        let (invariant, when) = if self.plan.condition.can_spare(node) {
            (Invariant::MajoritySells, format!("after {stopped}"))
        } else {
            (
                Invariant::GreenIsSafe,
                format!("after a green status and {stopped}"),
            )
        };
        let broken_before = self.report.broken.len();
        let while_down = self.judge_gap(invariant, &when);
        if self.report.was_green
            && invariant != Invariant::GreenIsSafe
            && self.report.broken.len() > broken_before
        {
            let what = format!("the status was green before {stopped}");
            self.report.broken.push((Invariant::GreenIsSafe, what));
        }

        self.deployment.testbed.start_again(Endpoint::Node(node))?;
        self.sell_until(self.now() + AFTERMATH).await;
        let when = format!("after the start of node {node}");
        let while_starting = self.judge_gap(invariant, &when);
        self.report.stopped = Some((self.plan.stop, while_down.max(while_starting)));
        self.proof.push(stopped);
        Ok(())
    }

    /// Returns what happened, as text.
    async fn stop(&mut self, node: u16) -> anyhow::Result<String> {
        let testbed = &mut self.deployment.testbed;
        if self.plan.stop == Stop::Kill {
            testbed.kill(Endpoint::Node(node))?;
            return Ok(format!("the kill of node {node}"));
        }
        testbed.stop(node, END_TIME_MAX).await?;
        Ok(format!("the orderly stop of node {node}"))
    }

    /// `syncs`: the number of delayed syncs before the fault.
    async fn heal(&mut self, syncs: u64) -> anyhow::Result<()> {
        self.import = None;
        let (packets, healed) = (self.deployment.set(Condition::Sound)?, self.now());
        let effects = [
            (packets.delayed, "packets were delayed"),
            (packets.dropped, "packets were dropped"),
            (self.deployment.syncs_delayed()? - syncs, "syncs were slow"),
        ];
        let effects = effects.iter().filter(|(count, _)| *count > 0);
        let effects: Vec<String> = effects
            .map(|(count, what)| format!("{count} {what}"))
            .collect();
        ensure!(
            !effects.is_empty() || self.plan.condition == Condition::Sound,
            "the fault had no effect that can be proven"
        );
        self.proof.extend(effects);

        let whole = self.deployment.testbed.cluster.await_whole().await;
        self.report.whole_ms = millis(self.now() - healed);
        self.report.gap_healing_ms = self.judge_gap(Invariant::MajoritySells, "after the healing");
        let roaming = self.roaming.take_longest_gap();
        self.report.terminal_gap_ms = roaming.map_or(0, |(gap, _)| millis(gap));
        whole.context("after the healing")?;
        try_join(self.sellers.stop(), self.roaming.stop())
            .await
            .map(drop)
    }

    /// Waits until this monotonic time, and then until every shard has answered a new sale, or has exceeded its limit.
    async fn sell_until(&self, time: Duration) {
        let cluster = &self.deployment.testbed.cluster;
        cluster.env.sleep(time.saturating_sub(self.now())).await;
        let since = self.now();
        let all_sell = async || self.sellers.idle_since(since, &self.shards).is_empty();
        holds_within(cluster, self.plan.condition.gap_max(), all_sell).await;
    }

    /// The longest time without sales at a shard since the last call, in milliseconds. Above the limit, it breaks this invariant.
    fn judge_gap(&mut self, invariant: Invariant, when: &str) -> u64 {
        let (gap, shard) = self.sellers.take_longest_gap().unwrap_or_default();
        let limit = self.plan.condition.gap_max();
        if gap > limit {
            let what = format!(
                "{when}, shard {shard} sold nothing for at least {gap:.1?}; the limit is {limit:.1?}"
            );
            self.report.broken.push((invariant, what));
        }
        millis(gap)
    }

    fn now(&self) -> Duration {
        self.deployment.testbed.cluster.env.monotonic()
    }
}

async fn status(operator: &Operator) -> Option<GetStatusResponse> {
    let status = operator.call(
        GetStatusRequest {},
        AdminClient::get_status,
        STATUS_TIME_MAX,
    );
    status.await.ok()
}

/// Follows the replicas through a series of statuses. Pure.
#[derive(Debug, Default)]
struct Followers {
    /// For each shard, the highest index that was applied when the status first had a leader for it.
    goals: BTreeMap<u32, u64>,
    /// The shard and node of each replica that had not reached its goal in the last status.
    behind: Vec<(u32, u64)>,
}

impl Followers {
    fn have_caught_up(&mut self, status: &GetStatusResponse) -> bool {
        self.behind.clear();
        for shard in &status.shards {
            let highest = shard.replicas.iter().map(|it| it.applied_index).max();
            if let (Some(_), Some(highest)) = (shard.leader(), highest) {
                self.goals.entry(shard.shard).or_insert(highest);
            }
            let goal = self.goals.get(&shard.shard).copied().unwrap_or(u64::MAX);
            let behind = shard.replicas.iter().filter(|it| it.applied_index < goal);
            self.behind
                .extend(behind.map(|it| (shard.shard, it.node_id)));
        }
        self.behind.is_empty() && !status.shards.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use quorate_proto::admin::{ReplicaStatus, ShardStatus};

    use super::*;

    fn status(leader_node: u64, applied: [u64; 3]) -> GetStatusResponse {
        let replica = |(node_id, applied_index)| ReplicaStatus {
            node_id,
            applied_index,
            ..ReplicaStatus::default()
        };
        GetStatusResponse {
            shards: vec![ShardStatus {
                shard: 1,
                leader_node,
                replicas: (1..).zip(applied).map(replica).collect(),
                ..ShardStatus::default()
            }],
            ..GetStatusResponse::default()
        }
    }

    #[test]
    fn a_follower_must_reach_where_the_leader_was() {
        let mut followers = Followers::default();
        assert!(!followers.have_caught_up(&GetStatusResponse::default()));
        assert!(!followers.have_caught_up(&status(0, [0, 0, 0])));
        assert!(!followers.have_caught_up(&status(1, [90, 90, 10])));
        assert!(!followers.have_caught_up(&status(1, [120, 119, 89])));
        assert_eq!(followers.behind, [(1, 3)]);
        assert!(followers.have_caught_up(&status(1, [150, 149, 90])));
    }
}
