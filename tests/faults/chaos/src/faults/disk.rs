//! Faults of clocks and disks that lose no synced data: clock skew, slow, hung and failing syncs, a full disk, power cuts.

use std::time::Duration;

use anyhow::Context as _;
use rand::{RngExt as _, rngs::StdRng};

use super::{FROZEN_MAX, InjectedFault, proof};
use crate::{grants::Led, kind::Kind, links::Endpoint, testbed::Testbed};

const HOUR_MS: i64 = 3_600_000;
/// Clock offsets, in milliseconds. With the first two a node may lead, with the others it must not: if it stamps an entry all
/// the same, the shard's clock stays ahead, and the cluster does not become whole in time. With the last two, everybody
/// has another ration, and with the last one, all records have expired.
const SKEWS_MS: [i64; 6] = [
    300,
    2_000,
    600_000,
    5 * HOUR_MS,
    8 * 24 * HOUR_MS,
    2 * 365 * 24 * HOUR_MS,
];
/// A tenth faster or slower, far more than any real clock.
const DRIFT_PPM: i64 = 100_000;
/// What is left of a nearly full disk. A node keeps five percent of a small disk as its reserve.
const NEARLY_FULL_LEFT_PERCENT: u64 = 4;
/// Power cuts in one step.
const CUTS: usize = 3;
/// A node is back within this time after a power cut, unless another fault affects it too.
const BACK_AGAIN_MAX: Duration = Duration::from_secs(10);
/// The share of further power cuts that do not wait until all shards have a leader again.
const CUT_EARLY: f64 = 0.25;

pub(super) fn change_clock(
    testbed: &mut Testbed,
    fault: &mut InjectedFault,
    rng: &mut StdRng,
) -> anyhow::Result<()> {
    let node = fault.first()?;
    let skew = SKEWS_MS[rng.random_range(0..SKEWS_MS.len())];
    match fault.kind {
        Kind::ClockAhead => testbed.shim(node)?.set_clock(skew, 0),
        Kind::ClockBehind => testbed.shim(node)?.set_clock(-skew, 0),
        _ => {
            let faster = testbed.shim(node)?.set_clock(0, DRIFT_PPM);
            let other = crate::testbed::pick(&testbed.nodes(), &[node], rng);
            faster.and(testbed.shim(other)?.set_clock(0, -DRIFT_PPM))?;
            fault.nodes.push(other);
            Ok(())
        }
    }
}

pub(super) fn right_clock(testbed: &mut Testbed, fault: &mut InjectedFault) -> anyhow::Result<()> {
    for node in fault.nodes.clone() {
        let moved = fault.counted(testbed, Some(node))?;
        testbed.shim(node)?.set_clock(0, 0)?;
        let counted = proof::counted(fault.kind, &moved);
        let counted = counted.with_context(|| format!("node {node}"))?;
        fault.prove(format!("node {node}: {counted}"));
    }
    Ok(())
}

pub(super) fn right_sync(testbed: &mut Testbed, fault: &mut InjectedFault) -> anyhow::Result<()> {
    let node = fault.first()?;
    testbed.shim(node)?.delay_syncs(Duration::ZERO)?;
    let moved = fault.counted(testbed, Some(node))?;
    fault.prove(proof::counted(fault.kind, &moved)?);
    Ok(())
}

/// The status must have shown the hung disk by now.
pub(super) async fn end_hang(
    testbed: &mut Testbed,
    fault: &mut InjectedFault,
) -> anyhow::Result<()> {
    fault.prove_bad(testbed, "the disk hangs").await?;
    right_sync(testbed, fault)
}

/// A node whose sync failed must stop: what is on its disk is unknown.
pub(super) async fn sync_again(
    testbed: &mut Testbed,
    fault: &mut InjectedFault,
) -> anyhow::Result<()> {
    let node = fault.first()?;
    fault.prove_stop(testbed, "Input/output error").await?;
    testbed.shim(node)?.fail_syncs(0)?;
    let moved = fault.counted(testbed, Some(node))?;
    fault.prove(proof::counted(fault.kind, &moved)?);
    testbed.start_again(Endpoint::Node(node))
}

pub(super) fn fill(
    testbed: &mut Testbed,
    fault: &mut InjectedFault,
    left_percent: u64,
) -> anyhow::Result<()> {
    let node = fault.first()?;
    let filled = testbed.volume(node)?.fill(left_percent)?;
    let filled = format!("{} MiB of its disk were filled", filled >> 20);
    fault.about.push(filled);
    Ok(())
}

/// The node must say so and keep running.
pub(super) async fn fill_nearly(
    testbed: &mut Testbed,
    fault: &mut InjectedFault,
) -> anyhow::Result<()> {
    fill(testbed, fault, NEARLY_FULL_LEFT_PERCENT)?;
    fault.prove_bad(testbed, "the disk is nearly full").await
}

pub(super) fn make_room(testbed: &mut Testbed, fault: &InjectedFault) -> anyhow::Result<()> {
    let node = fault.first()?;
    testbed.volume(node)?.unfill()?;
    testbed.ensure_not_crashed(Endpoint::Node(node))
}

pub(super) async fn unfill(testbed: &mut Testbed, fault: &mut InjectedFault) -> anyhow::Result<()> {
    let node = fault.first()?;
    fault.prove_stop(testbed, "No space left on device").await?;
    testbed.volume(node)?.unfill()?;
    testbed.start_again(Endpoint::Node(node))
}

/// Each cut hits the node that leads the most shards at that time.
pub(super) async fn cut_power(
    testbed: &mut Testbed,
    fault: &mut InjectedFault,
    affected: &[u16],
    led: &Led,
    rng: &mut StdRng,
) -> anyhow::Result<()> {
    let (mut node, mut led) = (fault.first()?, led.clone());
    let mut cut_nodes = Vec::new();
    for left in (0..CUTS).rev() {
        fault.nodes = vec![node];
        fault.impaired.insert(node);
        let lost = testbed.env().monotonic();
        cut(testbed, &[node]).await?;
        testbed.probes.leader_lost(&led, lost);
        cut_nodes.push(node.to_string());
        testbed.volume(node)?.restore_power()?;
        if left > 0 {
            testbed.start_again(Endpoint::Node(node))?;
            testbed.whole_within(BACK_AGAIN_MAX).await;
            // Sometimes the next cut comes before its shards have a leader again.
            if !rng.random_bool(CUT_EARLY) {
                testbed.probes.granting_within(BACK_AGAIN_MAX).await;
            }
            (node, led) = testbed.busiest(affected, rng).await;
        }
    }
    fault.prove(format!("power cuts of nodes {}", cut_nodes.join(", ")));
    Ok(())
}

pub(super) async fn cut_all_power(
    testbed: &mut Testbed,
    fault: &mut InjectedFault,
) -> anyhow::Result<()> {
    fault.nodes = testbed.nodes();
    cut(testbed, &fault.nodes).await?;
    for node in testbed.nodes() {
        testbed.volume(node)?.restore_power()?;
    }
    fault.prove("all nodes lost power");
    Ok(())
}

/// Freezes all nodes first, so that the cut is one instant and no node sends anything after it. A sync that is in
/// progress when a file system is shut down may return as if it had succeeded.
async fn cut(testbed: &mut Testbed, nodes: &[u16]) -> anyhow::Result<()> {
    let env = testbed.env();
    for &node in nodes {
        testbed.node(node).freeze()?;
    }
    for &node in nodes {
        testbed.node(node).frozen(&env, FROZEN_MAX).await?;
    }
    for &node in nodes {
        testbed.volume(node)?.cut_power()?;
        testbed.power_cuts += usize::from(nodes.len() == 1);
    }
    for &node in nodes {
        testbed.kill(Endpoint::Node(node))?;
    }
    Ok(())
}
