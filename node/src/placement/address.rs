//! Finds out what other nodes find at the address that this one advertises.
//!
//! Gateways call a node only at its address in the cluster view. A wrong one would leave its shards with a leader that nobody
//! reaches, so an address counts only after a peer has dialled it and found this very process.

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use quorate_proto::cluster::{ClusterView, NodeInfo};
use quorate_proto::ids::NodeId;
use quorate_proto::internal::NodeProcess;

use crate::limits;
use crate::system::System;

/// What answers in this node's name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Found {
    /// This process, at its address.
    This,
    /// Another process with a copy of this disk, at this node's address or at the one in the view.
    Copy { address: String },
    /// The machine that this one is to replace, at the address in the view, while a shard needs it for its majority.
    Needed { address: String },
    /// A process with another disk.
    OtherDisk,
    /// Nothing.
    Nothing { why: String },
    /// No other node could be asked.
    NoWitness,
}

/// Has some nodes dial this one. Each `round` asks other ones.
pub(super) async fn check(node: &NodeInfo, round: usize, system: &System) -> Found {
    let view = system.views.borrow().clone();
    let listed = view.as_ref().and_then(|map| map.node(node.id));
    if let Some(listed) = listed.filter(|listed| listed.address != node.address) {
        let found = system.identify(node.id, listed.address.clone()).await;
        let is_needed = || {
            view.as_ref()
                .is_some_and(|map| is_needed(listed, node, map.view()))
        };
        match judge(found, &listed.address, system) {
            copy @ Found::Copy { .. } => return copy,
            Found::OtherDisk if is_needed() => {
                let address = listed.address.clone();
                return Found::Needed { address };
            }
            _ => {}
        }
    }
    ask_witnesses(&node.address, round, system).await
}

/// Whether a shard would lose its majority if the new disk of `node` took the place of the `listed` one.
fn is_needed(listed: &NodeInfo, node: &NodeInfo, view: &ClusterView) -> bool {
    let is_new =
        listed.incarnation != node.incarnation && !view.is_absent_disk(node.id, node.incarnation);
    let is_left = |other: NodeId| other != node.id && !view.unresponsive.contains(&other);
    let mut hosted = view
        .shards
        .iter()
        .filter(|info| info.replica_on(node.id).is_some());
    is_new
        && hosted
            .any(|info| !info.has_majority(is_left) || info.refilling_elsewhere(node.id).is_some())
}

/// The first process that a witness finds, or else why they find none.
async fn ask_witnesses(address: &str, round: usize, system: &System) -> Found {
    let ask = |witness: NodeId| async move {
        let asked = system.calls.call_back(witness, address.to_owned());
        // The witness dials this node before it answers.
        let delays = system.delays();
        let time_limit = delays.for_call(delays.for_call(3 * limits::CONNECT_TIMEOUT));
        let answer = system.env.timeout(time_limit, asked).await;
        let answer = answer.ok()?.ok()?;
        let why = || format!("node {witness}: {}", answer.detail);
        Some(judge(answer.found.ok_or_else(why), address, system))
    };
    let witnesses = witnesses(round, system);
    let mut answers: FuturesUnordered<_> = witnesses.into_iter().map(ask).collect();
    let mut nothing = None;
    while let Some(answer) = answers.next().await {
        match answer {
            Some(found @ Found::Nothing { .. }) => nothing = nothing.or(Some(found)),
            Some(found) => return found,
            None => {}
        }
    }
    nothing.unwrap_or(Found::NoWitness)
}

/// The hosts of the system shard in the first round, and any nodes later.
fn witnesses(round: usize, system: &System) -> Vec<NodeId> {
    let mut nodes = system.system_hosts();
    let others = system.addresses.nodes().into_iter();
    let others = others.filter(|node| *node != system.this && !nodes.contains(node));
    nodes.extend(others.collect::<Vec<_>>());
    let first = (round * limits::WITNESSES).checked_rem(nodes.len());
    nodes.rotate_left(first.unwrap_or(0));
    nodes.truncate(limits::WITNESSES);
    nodes
}

fn judge(found: Result<NodeProcess, String>, address: &str, system: &System) -> Found {
    match found {
        Ok(process) if process == system.process => Found::This,
        Ok(process) if process.incarnation == system.process.incarnation => Found::Copy {
            address: address.to_owned(),
        },
        Ok(_) => Found::OtherDisk,
        Err(why) => Found::Nothing { why },
    }
}
