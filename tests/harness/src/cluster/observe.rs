//! Reads the cluster's status, and waits for a condition on it.

use std::{collections::BTreeMap, time::Duration};

use anyhow::{Context as _, bail};
use quorate_client::{AdminClient, Operator};
use quorate_proto::admin::{
    GetStatusRequest, GetStatusResponse, Health, ListOperationsRequest, NodeStatus, Operation,
    OperationState, ShardStatus, Totals, VerifyRequest, VerifyResponse,
};

use super::{CALL_TIME_MAX, Cluster, POLL_INTERVAL};
use crate::machine;

/// Reads every record of the cluster.
const VERIFY_TIME_MAX: Duration = Duration::from_secs(120);

impl Cluster {
    /// The status, as `quorate admin status` shows it.
    ///
    /// # Errors
    /// No gateway answered.
    pub async fn status(&self) -> anyhow::Result<GetStatusResponse> {
        let operator = self.operator()?;
        Ok(operator
            .call(GetStatusRequest {}, AdminClient::get_status, CALL_TIME_MAX)
            .await?)
    }

    /// The process ids of the nodes.
    ///
    /// # Errors
    /// A node has stopped.
    pub fn node_pids(&self) -> anyhow::Result<Vec<u32>> {
        let pids = self.nodes.iter().map(|node| node.pid());
        pids.collect::<Option<_>>().context("a node has stopped")
    }

    /// The processor time that all nodes have used.
    ///
    /// # Errors
    /// A node has stopped.
    pub fn node_cpu_time(&self) -> anyhow::Result<Duration> {
        self.node_pids()?.into_iter().map(machine::cpu_time).sum()
    }

    /// The bytes of the largest node's state, and of all its files. With three nodes, each has a copy of every shard.
    pub fn disk_bytes(&self) -> (u64, u64) {
        let sizes = (1..=self.nodes.len()).map(|node| {
            let data = self.path(&format!("node-{node}/data"));
            let state = machine::bytes_below(&data.join("db/state"));
            (state, machine::bytes_below(&data))
        });
        sizes.max().unwrap_or_default()
    }

    /// The node that leads each shard, as far as known. Shard 0 is the system shard.
    ///
    /// # Errors
    /// No gateway answered.
    pub async fn leaders(&self) -> anyhow::Result<BTreeMap<u32, u64>> {
        let status = self.status().await?;
        let shards = status.shards.iter();
        Ok(shards
            .filter_map(|shard| Some((shard.shard, shard.leader()?)))
            .collect())
    }

    /// The data shards that a node leads.
    ///
    /// # Errors
    /// No gateway answered.
    pub async fn led_by(&self, node: u64) -> anyhow::Result<Vec<u32>> {
        let mut led = shards_by_leader(&self.leaders().await?);
        Ok(led.remove(&node).unwrap_or_default())
    }

    /// The node that leads most data shards.
    ///
    /// # Errors
    /// No gateway answered, or no shard has a leader.
    pub async fn busiest_leader(&self) -> anyhow::Result<u64> {
        let led = shards_by_leader(&self.leaders().await?).into_iter();
        let busiest = led.max_by_key(|(_, shards)| shards.len());
        Ok(busiest.context("no shard has a leader")?.0)
    }

    /// Waits until the cluster is healthy, every shard has a leader, and every replica votes: one that does not
    /// vote yet may still be waiting for its snapshot.
    ///
    /// # Errors
    /// The condition does not hold after [`ClusterOptions::settles_in`](super::ClusterOptions).
    pub async fn await_whole(&self) -> anyhow::Result<GetStatusResponse> {
        let is_whole = async |status: &GetStatusResponse| {
            let has_leader = |shard: &ShardStatus| shard.leader().is_some();
            let led = status.shards.iter().all(has_leader);
            let mut replicas = status.shards.iter().flat_map(|shard| &shard.replicas);
            let voting = replicas.all(|replica| replica.voter);
            status.health() == Health::Ok && !status.shards.is_empty() && led && voting
        };
        self.await_status("the cluster is whole", is_whole).await
    }

    /// Waits until the status calls a node bad, for a reason with these words. Returns the reason.
    ///
    /// # Errors
    /// As of [`Cluster::await_status`].
    pub async fn await_bad_node(&self, id: u16, words: &str) -> anyhow::Result<String> {
        let is_bad =
            |node: &NodeStatus| node.health() == Health::Bad && node.detail.contains(words);
        let what = format!("is bad, because: {words}");
        Ok(self.await_node(id, &what, is_bad).await?.detail)
    }

    /// Waits until the cluster has the address that a node was founded with, and the node answers there.
    ///
    /// # Errors
    /// As of [`Cluster::await_status`].
    pub async fn await_own_address(&self, id: u16) -> anyhow::Result<()> {
        let address = self.node_address(id);
        let is_there =
            |node: &NodeStatus| node.address == address && node.health() != Health::Unknown;
        let what = format!("answers at {address}");
        self.await_node(id, &what, is_there).await.map(drop)
    }

    /// Waits until the log of a node contains these words.
    ///
    /// # Errors
    /// It does not in time.
    pub async fn await_logged(&self, id: u16, words: &str) -> anyhow::Result<()> {
        let node = &self.nodes[usize::from(id) - 1];
        let has_logged = async |_: &GetStatusResponse| node.log().contains(words);
        let what = format!("node {id} has logged: {words}");
        self.await_status(&what, has_logged).await.map(drop)
    }

    async fn await_node(
        &self,
        id: u16,
        what: &str,
        holds: impl Fn(&NodeStatus) -> bool,
    ) -> anyhow::Result<NodeStatus> {
        let is_it = |node: &NodeStatus| node.node_id == u64::from(id) && holds(node);
        let has_it = async |status: &GetStatusResponse| status.nodes.iter().any(is_it);
        let status = self
            .await_status(&format!("node {id} {what}"), has_it)
            .await?;
        status.nodes.into_iter().find(is_it).context("it was there")
    }

    /// Waits until the status satisfies a condition.
    ///
    /// # Errors
    /// It does not after [`ClusterOptions::settles_in`](super::ClusterOptions); the message holds the last status.
    pub async fn await_status(
        &self,
        what: &str,
        holds: impl AsyncFn(&GetStatusResponse) -> bool,
    ) -> anyhow::Result<GetStatusResponse> {
        self.poll_status(&self.operator()?, what, holds).await
    }

    /// Waits until this gateway, from 0, reports a healthy cluster.
    ///
    /// # Errors
    /// As of [`Cluster::await_status`].
    pub async fn await_gateway(&self, gateway: usize) -> anyhow::Result<GetStatusResponse> {
        let operator = self.operator_at(&self.gateway_addresses()[gateway..=gateway])?;
        let is_healthy = async |status: &GetStatusResponse| status.health() == Health::Ok;
        self.poll_status(&operator, "the gateway serves", is_healthy)
            .await
    }

    async fn poll_status(
        &self,
        operator: &Operator,
        what: &str,
        holds: impl AsyncFn(&GetStatusResponse) -> bool,
    ) -> anyhow::Result<GetStatusResponse> {
        let method = AdminClient::get_status;
        let settles_in = self.options.settles_in;
        let deadline = self.env.monotonic() + settles_in;
        loop {
            let answer = operator
                .call(GetStatusRequest {}, method, CALL_TIME_MAX)
                .await;
            if let Ok(status) = &answer
                && holds(status).await
            {
                return Ok(status.clone());
            }
            if self.env.monotonic() > deadline {
                bail!("not so after {settles_in:?}: {what}; last status: {answer:?}");
            }
            self.env.sleep(POLL_INTERVAL).await;
        }
    }

    /// Waits until no operation is under way, and returns the last ones.
    ///
    /// # Errors
    /// One is still under way after [`ClusterOptions::settles_in`](super::ClusterOptions).
    pub async fn await_operations(&self) -> anyhow::Result<Vec<Operation>> {
        let operator = self.operator()?;
        let deadline = self.env.monotonic() + self.options.settles_in;
        let has_ended = |operation: &Operation| operation.state() != OperationState::UnderWay;
        loop {
            match operator
                .call(
                    ListOperationsRequest {},
                    AdminClient::list_operations,
                    CALL_TIME_MAX,
                )
                .await
            {
                Ok(listed) if listed.operations.iter().all(has_ended) => {
                    return Ok(listed.operations);
                }
                answer if self.env.monotonic() > deadline => {
                    bail!("an operation does not end: {answer:?}")
                }
                _ => self.env.sleep(POLL_INTERVAL).await,
            }
        }
    }

    /// Compares all replicas and recounts all records.
    ///
    /// # Errors
    /// A replica differs or did not answer, a count does not add up, or a record is over its limit.
    pub async fn verify(&self) -> anyhow::Result<VerifyResponse> {
        let operator = self.operator()?;
        let verification = operator
            .call(VerifyRequest {}, AdminClient::verify, VERIFY_TIME_MAX)
            .await?;
        check_verification(&verification)?;
        Ok(verification)
    }
}

/// Checks the result of a verification.
///
/// # Errors
/// As of [`Cluster::verify`].
pub fn check_verification(verification: &VerifyResponse) -> anyhow::Result<()> {
    if verification.health() != Health::Ok {
        bail!("verify: {verification:?}");
    }
    let totals: &Totals = verification.totals.as_ref().context("no totals")?;
    if totals.records_over_limit != 0
        || totals.grants + totals.slips != totals.grants_in_records
        || totals.units_granted + totals.units_on_slips != totals.units_in_records
    {
        bail!("the counts do not add up: {totals:?}");
    }
    Ok(())
}

/// The data shards that each node leads.
#[must_use]
pub fn shards_by_leader(leaders: &BTreeMap<u32, u64>) -> BTreeMap<u64, Vec<u32>> {
    let mut led: BTreeMap<u64, Vec<u32>> = BTreeMap::new();
    for (&shard, &node) in leaders.iter().filter(|&(&shard, _)| shard != 0) {
        led.entry(node).or_default().push(shard);
    }
    led
}
