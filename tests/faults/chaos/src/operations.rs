//! An operator who splits and merges shards, moves replicas and leaderships, and changes the placement goal, one after the other, for as
//! long as a step's faults last.
//!
//! A call may fail meanwhile, and an operation may be refused or fail. But once the faults are healed, every operation must end.

use std::{collections::BTreeSet, time::Duration};

use anyhow::Context as _;
use quorate_client::{AdminClient, Operator};
use quorate_harness::cluster::Cluster;
use quorate_link::Env;
use quorate_proto::{
    admin::{
        GetStatusRequest, GetStatusResponse, ListOperationsRequest, OperationState,
        SetPlacementRequest, ShardStatus, StartOperationRequest,
    },
    ids::{NodeId, ShardId},
    operation::{OperationKind, ReplicaMove, ShardSplit},
};
use rand::{RngExt as _, SeedableRng as _, rngs::StdRng, seq::IteratorRandom as _};

use crate::replicas;

const CALL_TIME_MAX: Duration = Duration::from_secs(3);
const PAUSE: Duration = Duration::from_millis(100);

/// The first fault follows the first call after at most this time: about as long as a split takes.
const HEAD_START_MAX: Duration = Duration::from_millis(150);

/// More would only slow the machine down.
const SHARDS_MAX: usize = 64;

/// The share of steps that begin with a change of the goal. Reaching it takes longer than most faults last.
const CHANGES_GOAL: f64 = 0.3;

/// The operations of one step.
pub(crate) struct Operations {
    operator: Operator,
    env: Env,
    rng: StdRng,
    is_goal_due: bool,
    /// The goal that the step has set, as text.
    goal: String,
    has_split: bool,
    has_merged: bool,
    /// Their numbers.
    started: BTreeSet<u64>,
}

impl Operations {
    pub(crate) fn new(cluster: &Cluster, seed: u64) -> anyhow::Result<Self> {
        let mut rng = StdRng::seed_from_u64(seed);
        Ok(Self {
            operator: cluster.operator()?,
            env: cluster.env.clone(),
            is_goal_due: rng.random_bool(CHANGES_GOAL),
            goal: String::new(),
            rng,
            has_split: false,
            has_merged: false,
            started: BTreeSet::new(),
        })
    }

    /// Starts operations from just before `faults` until its end.
    pub(crate) async fn during<T>(&mut self, faults: impl Future<Output = T>) -> T {
        let head_start = self.env.sleep(HEAD_START_MAX.mul_f64(self.rng.random()));
        tokio::select! {
            biased;
            ended = async { head_start.await; faults.await } => ended,
            never = self.keep_starting() => match never {},
        }
    }

    /// Waits until all operations have ended, and says how.
    pub(crate) async fn finish(self, cluster: &Cluster) -> anyhow::Result<String> {
        let ended = cluster.await_operations().await?.into_iter();
        let own: Vec<_> = ended
            .filter(|operation| self.started.contains(&operation.number))
            .collect();
        let done = own
            .iter()
            .filter(|operation| operation.state() == OperationState::Done);
        Ok(format!(
            "{}{} operations were started; of the last {}, {} are done",
            self.goal,
            self.started.len(),
            own.len(),
            done.count()
        ))
    }

    async fn keep_starting(&mut self) -> ! {
        loop {
            let _may_fail = self.start_next().await;
            self.env.sleep(PAUSE).await;
        }
    }

    /// Starts an operation, unless one is under way.
    async fn start_next(&mut self) -> anyhow::Result<()> {
        let operator = self.operator.clone();
        let listed = operator
            .call(
                ListOperationsRequest {},
                AdminClient::list_operations,
                CALL_TIME_MAX,
            )
            .await?;
        if listed
            .operations
            .iter()
            .any(|operation| operation.state() == OperationState::UnderWay)
        {
            return Ok(());
        }
        let status = operator
            .call(GetStatusRequest {}, AdminClient::get_status, CALL_TIME_MAX)
            .await?;
        if self.is_goal_due {
            return self.change_goal(&status).await;
        }
        let request = StartOperationRequest {
            kind: Some(self.choose(&status).context("not possible")?.into()),
            dry_run: false,
        };
        let answer = operator
            .change(request, AdminClient::start_operation, CALL_TIME_MAX)
            .await?;
        self.started
            .extend(answer.operation.map(|operation| operation.number));
        Ok(())
    }

    /// Changes the number of replicas if the nodes allow that, and names up to two zones that lead.
    async fn change_goal(&mut self, status: &GetStatusResponse) -> anyhow::Result<()> {
        let zones: BTreeSet<&String> = status.nodes.iter().map(|node| &node.zone).collect();
        let leading = self.rng.random_range(0..3);
        let can_grow = replicas::wanted(status) < 5 && status.nodes.len() >= 5;
        let request = SetPlacementRequest {
            replicas: if can_grow { 5 } else { 3 },
            leader_zones: zones.into_iter().cloned().sample(&mut self.rng, leading),
            all_zones_lead: leading == 0,
            dry_run: false,
        };
        let goal = format!(
            "the goal became {} replicas, led from {:?}; ",
            request.replicas, request.leader_zones
        );
        let answer = self
            .operator
            .change(request, AdminClient::set_placement, CALL_TIME_MAX)
            .await?;
        (self.is_goal_due, self.goal) = (false, goal);
        self.started
            .extend(answer.operation.map(|operation| operation.number));
        Ok(())
    }

    fn choose(&mut self, status: &GetStatusResponse) -> Option<OperationKind> {
        // From the fullest node, so that every node keeps data that faults can damage.
        let from = status
            .nodes
            .iter()
            .max_by_key(|node| node.replicas)?
            .node_id;
        let is_on = |shard: &ShardStatus, node| {
            shard.replicas.iter().any(|replica| replica.node_id == node)
        };
        let chosen = status
            .shards
            .iter()
            .filter(|shard| is_on(shard, from))
            .choose(&mut self.rng)?;
        let shard = ShardId(chosen.shard);
        if !self.has_split && status.shards.len() <= SHARDS_MAX && self.rng.random_bool(0.5) {
            let at = chosen.range()?.middle();
            self.has_split = true;
            return Some(OperationKind::SplitShard(ShardSplit { shard, at }));
        }
        // With two shards or more, some sales still cross from one to another.
        if !self.has_merged && status.shards.len() > 1 + 2 && self.rng.random_bool(0.6) {
            self.has_merged = true;
            return Some(OperationKind::MergeShard { shard });
        }
        if self.rng.random_bool(0.25) {
            return Some(OperationKind::TransferLeader {
                shard,
                to: NodeId(from),
            });
        }
        let free = status
            .nodes
            .iter()
            .filter(|node| !is_on(chosen, node.node_id));
        let to = NodeId(free.choose(&mut self.rng)?.node_id);
        Some(OperationKind::MoveReplica(ReplicaMove {
            shard,
            from: NodeId(from),
            to,
        }))
    }
}
