//! Long outages of machines: a silent node, a silent zone, and dead nodes that take the majority from some shards.

use anyhow::Context as _;
use rand::{RngExt as _, rngs::StdRng, seq::IndexedRandom as _};

use super::{InjectedFault, network};
use crate::{links::Endpoint, testbed::Testbed};

/// The share of silent zones that is the first one. Its nodes come first in every list that is sorted by id.
const FIRST_ZONE: f64 = 0.5;

pub(super) fn silence_zone(
    testbed: &Testbed,
    fault: &mut InjectedFault,
    rng: &mut StdRng,
) -> anyhow::Result<()> {
    let member = if rng.random_bool(FIRST_ZONE) {
        1
    } else {
        fault.first()?
    };
    let (cluster, mut nodes) = (&testbed.cluster, testbed.nodes());
    nodes.retain(|node| cluster.zone_of(*node) == cluster.zone_of(member));
    for &node in &nodes {
        network::silence(testbed, node);
    }
    fault.about.push(format!("nodes {nodes:?} were silent"));
    fault.hit(&nodes);
    Ok(())
}

pub(super) fn kill_majority(
    testbed: &mut Testbed,
    fault: &mut InjectedFault,
    rng: &mut StdRng,
) -> anyhow::Result<()> {
    let nodes = majority(testbed, fault, rng)?;
    for &node in &nodes {
        testbed.kill(Endpoint::Node(node))?;
    }
    let mut lost = testbed.replicas.data_shards();
    lost.retain(|shard| !testbed.replicas.has_majority(*shard, &fault.impaired));
    fault.prove(format!(
        "nodes {nodes:?} were killed, and with them the majority of shards {lost:?}"
    ));
    Ok(())
}

/// Makes most nodes of one data shard the targets of a fault. If possible, the system shard keeps its majority without them.
pub(super) fn majority(
    testbed: &Testbed,
    fault: &mut InjectedFault,
    rng: &mut StdRng,
) -> anyhow::Result<Vec<u16>> {
    let replicas = &testbed.replicas;
    let all = replicas.majorities();
    let mut sparing = all.clone();
    sparing.retain(|nodes| replicas.system_has_majority(&nodes.iter().copied().collect()));
    let nodes = sparing.choose(rng).or_else(|| all.choose(rng));
    let nodes = nodes.context("the replicas are not known")?;
    fault.hit(nodes);
    Ok(nodes.clone())
}
