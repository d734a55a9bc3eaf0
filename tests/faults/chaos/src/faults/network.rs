//! Faults of the network between processes.

use std::time::Duration;

use anyhow::Context as _;
use rand::{RngExt as _, rngs::StdRng, seq::IteratorRandom as _};

use super::{InjectedFault, proof};
use crate::{
    grants::Led,
    kind::Kind,
    links::{CUT, Endpoint, Quality},
    testbed::{GATEWAYS, Testbed, holds_within},
};

/// For how much longer a fault that has had no effect is held.
const EFFECT_TIME_MAX: Duration = Duration::from_secs(30);

fn others(testbed: &Testbed, node: u16) -> impl Iterator<Item = Endpoint> + use<> {
    let nodes = testbed.nodes().into_iter();
    nodes
        .filter(move |other| *other != node)
        .map(Endpoint::Node)
}

/// Cuts a node off from the other nodes. Gateways still reach all of them.
pub(super) fn isolate(
    testbed: &mut Testbed,
    fault: &mut InjectedFault,
    led: &Led,
) -> anyhow::Result<()> {
    let (node, lost) = (fault.first()?, testbed.env().monotonic());
    fault.nodes.clear();
    for other in others(testbed, node) {
        testbed.links.set_both(Endpoint::Node(node), other, CUT);
    }
    testbed.probes.leader_lost(led, lost);
    Ok(())
}

/// Cuts a node off from every process. Nobody is told: what is sent waits, and so do new connections.
pub(super) fn silence(testbed: &Testbed, node: u16) {
    let gateways = (1..=GATEWAYS).map(Endpoint::Gateway);
    for other in others(testbed, node)
        .chain(gateways)
        .chain([Endpoint::Other])
    {
        testbed.links.set_both(Endpoint::Node(node), other, CUT);
    }
}

pub(super) fn inject(
    testbed: &mut Testbed,
    fault: &mut InjectedFault,
    rng: &mut StdRng,
) -> anyhow::Result<()> {
    let node = fault.first()?;
    // Its process is not affected.
    fault.nodes.clear();
    if matches!(fault.kind, Kind::SlowLinks | Kind::LossyLinks) {
        fault.impaired.clear();
    }
    let links = &testbed.links;
    match fault.kind {
        Kind::PartitionMajority => {
            fault.impaired.extend(testbed.nodes());
            for one in testbed.nodes() {
                for other in others(testbed, one) {
                    links.set(Endpoint::Node(one), other, CUT);
                }
            }
        }
        Kind::PartitionOneWay => {
            let cuts_outgoing = rng.random_bool(0.5);
            for other in others(testbed, node) {
                if cuts_outgoing {
                    links.set(Endpoint::Node(node), other, CUT);
                } else {
                    links.set(other, Endpoint::Node(node), CUT);
                }
            }
        }
        Kind::PartitionGateway => {
            let gateway = Endpoint::Gateway(rng.random_range(1..=GATEWAYS));
            links.set_both(gateway, Endpoint::Node(node), CUT);
        }
        Kind::PartitionBridge => {
            // Nodes that share no shard may have nothing to say to each other.
            let pairs = testbed.replicas.pairs().into_iter();
            let pair = pairs.filter(|[one, _]| *one == node).choose(rng);
            let [_, other] = pair.context("it shares no shard")?;
            links.set_both(Endpoint::Node(node), Endpoint::Node(other), CUT);
        }
        Kind::SlowLinks => everywhere(
            testbed,
            Quality {
                delay: Duration::from_millis(rng.random_range(5..60)),
                jitter: Duration::from_millis(rng.random_range(0..40)),
                bytes_per_second: Some(rng.random_range(1_000_000..5_000_000)),
                ..Quality::default()
            },
        ),
        _ => everywhere(
            testbed,
            Quality {
                breaks: rng.random_range(1..6),
                ..Quality::default()
            },
        ),
    }
    Ok(())
}

fn everywhere(testbed: &Testbed, quality: Quality) {
    for node in testbed.nodes() {
        let gateways = (1..=GATEWAYS).map(Endpoint::Gateway);
        for other in others(testbed, node).chain(gateways) {
            testbed.links.set_both(Endpoint::Node(node), other, quality);
        }
    }
}

/// Half of the time, connections that were cut continue; otherwise they are reset.
pub(super) async fn heal(
    testbed: &mut Testbed,
    fault: &mut InjectedFault,
    rng: &mut StdRng,
) -> anyhow::Result<()> {
    let effect = || proof::counted(fault.kind, &fault.counted(testbed, None)?);
    // Connections break by chance, and on a busy machine none may have yet.
    holds_within(&testbed.cluster, EFFECT_TIME_MAX, async || effect().is_ok()).await;
    let proof = effect();
    testbed.links.heal();
    if rng.random_bool(0.5) {
        testbed.links.break_all();
    }
    fault.prove(proof?);
    Ok(())
}
