//! Handovers and elections that need the votes of both builds.

use anyhow::{Context as _, bail};
use quorate_harness::rolling::Which::{Gateway, Node};
use quorate_proto::admin::GetStatusResponse;

use crate::{
    scenarios::finish,
    trial::{
        Build::{self, New, Old},
        Trial,
    },
};

const SHARD: u32 = 1;

/// A busy machine may add an election to a handover. If the builds do not understand each other, there is one every time.
const ATTEMPTS: usize = 3;

/// Each build is once alone among two nodes of the other one. As a candidate, it then needs a vote of the other build.
pub(crate) async fn run(trial: &mut Trial) -> anyhow::Result<()> {
    trial.admin(Old, &["upgrade", "hold"])?;
    trial.restart(Node(1), New).await?;
    mixed(trial, (1, New), (2, Old)).await?;
    trial.restart(Node(2), New).await?;
    mixed(trial, (3, Old), (2, New)).await?;
    for process in [Node(3), Gateway(0), Gateway(1)] {
        trial.restart(process, New).await?;
    }
    finish(trial).await
}

/// `alone` is the only node of its build, and `other` one of the two others.
async fn mixed(trial: &mut Trial, alone: (u64, Build), other: (u64, Build)) -> anyhow::Result<()> {
    for ((from, giver), (to, taker)) in [(other, alone), (alone, other)] {
        println!("node {from} of the {giver} build hands over to node {to} of the {taker} build");
        hand_over(trial, from, to).await?;
        trial.sell().await?;
    }
    let (leader, _) = other;
    println!("node {leader} is killed, and one node of each build is left");
    trial.cluster.node(leader).kill();
    let are_elected = async |status: &GetStatusResponse| {
        let mut leaders = status.shards.iter().map(|shard| shard.leader());
        !status.shards.is_empty() && leaders.all(|node| node.is_some_and(|it| it != leader))
    };
    let what = "every shard has another leader";
    trial.cluster.await_status(what, are_elected).await?;
    trial.sell().await?;
    trial.cluster.node(leader).start(&[])?;
    trial.cluster.await_whole().await.map(drop)
}

/// Moves the leadership, which must take one term: a candidate that the voters refuse needs a second one.
async fn hand_over(trial: &Trial, from: u64, to: u64) -> anyhow::Result<()> {
    let mut terms = Vec::new();
    for _ in 0..ATTEMPTS {
        let before = lead_at(trial, from).await?;
        let after = lead_at(trial, to).await?;
        if after == before + 1 {
            return Ok(());
        }
        terms.push((before, after));
    }
    bail!(
        "node {to} has not taken over from node {from} at once; terms before and after: {terms:?}"
    )
}

/// Makes a node the leader of [`SHARD`], and returns its term.
async fn lead_at(trial: &Trial, node: u64) -> anyhow::Result<u64> {
    let (shard, to) = (format!("--shard={SHARD}"), format!("--to={node}"));
    trial.admin(Old, &["shard", "transfer-leader", &shard, &to, "--watch"])?;
    let term = |status: &GetStatusResponse| {
        let shard = status.shards.iter().find(|it| it.shard == SHARD)?;
        (shard.leader() == Some(node)).then_some(shard.term)
    };
    let leads = async |status: &GetStatusResponse| term(status).is_some();
    let status = trial.cluster.await_status("it leads", leads).await?;
    term(&status).context("it has led")
}
