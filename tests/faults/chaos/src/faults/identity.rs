//! Faults that make a node something else than the cluster knows: a disk of another founding, a clone, a wrong address,
//! a start without its volume.

use std::time::Duration;

use anyhow::{Context as _, ensure};
use quorate_harness::cluster::{ADDRESS_COMPLAINT, CLONE_COMPLAINTS, FOUNDING_COMPLAINT, Mistake};
use quorate_proto::admin::GetStatusResponse;
use rand::{RngExt as _, rngs::StdRng};

use super::{END_BY_ITSELF_MAX, FROZEN_MAX, InjectedFault, outage, proof};
use crate::{
    links::Endpoint,
    replicas::{self, Replicas},
    testbed::Testbed,
};

/// How long a node may run on its empty directory, in milliseconds. Some of its shards are refilled meanwhile.
const WITHOUT_VOLUME_MS_MAX: u64 = 6_000;

/// Starts a node with the disk that it had in the rehearsal. It must stop and say why.
pub(super) async fn attach_foreign_disk(
    testbed: &mut Testbed,
    fault: &mut InjectedFault,
) -> anyhow::Result<()> {
    restart(testbed, fault.first()?, Some(Mistake::RehearsalDisk))?;
    fault.prove_stop(testbed, FOUNDING_COMPLAINT).await
}

/// Starts a copy of a running node at another address. The copy must stop and say why.
pub(super) async fn start_clone(
    testbed: &mut Testbed,
    fault: &mut InjectedFault,
) -> anyhow::Result<()> {
    let (node, env) = (fault.first()?, testbed.env());
    // As in a snapshot of a virtual machine.
    let original = testbed.node(node);
    original.freeze()?;
    original.frozen(&env, FROZEN_MAX).await?;
    let mut clone = testbed.cluster.clone_node(node)?;
    testbed.node(node).thaw()?;
    clone.start(&[])?;
    let status = clone.ended(&env, END_BY_ITSELF_MAX).await?;
    let log = clone.log();
    let said = proof::complaint(&log, &CLONE_COMPLAINTS)?;
    fault.prove(format!(
        "a copy of node {node} stopped with {status}: {said}"
    ));
    Ok(())
}

/// The original must not have suffered from its copy.
pub(super) async fn check_original(
    testbed: &mut Testbed,
    fault: &InjectedFault,
) -> anyhow::Result<()> {
    let node = fault.first()?;
    testbed.ensure_not_crashed(Endpoint::Node(node))?;
    testbed.cluster.await_own_address(node).await
}

/// Restarts a node with an address at which nothing listens. The status must say so, and keep the old address.
pub(super) async fn advertise_wrongly(
    testbed: &mut Testbed,
    fault: &mut InjectedFault,
) -> anyhow::Result<()> {
    let node = fault.first()?;
    restart(testbed, node, Some(Mistake::WrongAddress))?;
    fault.prove_bad(testbed, ADDRESS_COMPLAINT).await?;
    testbed.cluster.await_own_address(node).await
}

/// Restarts a node with its own configuration.
pub(super) fn correct(testbed: &mut Testbed, fault: &InjectedFault) -> anyhow::Result<()> {
    restart(testbed, fault.first()?, None)
}

/// While a minority of one of its shards is down, starts a node without its volume, and then with it again. A majority
/// with whole copies runs afterwards, so that shard must sell.
pub(super) async fn start_without_volume(
    testbed: &mut Testbed,
    fault: &mut InjectedFault,
    rng: &mut StdRng,
) -> anyhow::Result<()> {
    let majority = outage::majority(testbed, fault, rng)?;
    let (&node, others) = majority.split_first().context("no node is affected")?;
    for &other in others {
        testbed.kill(Endpoint::Node(other))?;
    }
    restart(testbed, node, Some(Mistake::MissingVolume))?;
    // Without a majority of the system shard, nobody learns of the empty directory.
    if testbed.replicas.system_has_majority(&fault.impaired) {
        let before = &testbed.replicas;
        let has_joined = async |status: &GetStatusResponse| {
            // The goal may have grown since, but no shard may have lost replicas that it needs.
            let wanted = replicas::wanted(status).min(testbed.replicas_wanted);
            Replicas::of(status)
                .all_new_on(node, before, wanted)
                .is_ok()
        };
        let what = "the empty directory has new replicas";
        testbed.cluster.await_status(what, has_joined).await?;
        fault.prove(what);
    }
    let without = Duration::from_millis(rng.random_range(0..WITHOUT_VOLUME_MS_MAX));
    testbed.env().sleep(without).await;
    restart(testbed, node, None)?;
    fault.recovered.insert(node);
    fault.prove(format!(
        "nodes {others:?} were killed; node {node} started without its volume, and then with it"
    ));
    Ok(())
}

/// The old disk must have been taken back. Starts the other nodes again.
pub(super) fn check_old_disk(testbed: &mut Testbed, fault: &InjectedFault) -> anyhow::Result<()> {
    let node = fault.first()?;
    let runs = testbed.node(node).is_running();
    ensure!(runs, "node {node} stopped with its old disk");
    let mut others = fault.nodes[1..].iter();
    others.try_for_each(|other| testbed.start_again(Endpoint::Node(*other)))
}

fn restart(testbed: &mut Testbed, node: u16, mistake: Option<Mistake>) -> anyhow::Result<()> {
    testbed.kill_if_it_runs(Endpoint::Node(node))?;
    testbed.cluster.configure(node, mistake)?;
    testbed.start_again(Endpoint::Node(node))
}
