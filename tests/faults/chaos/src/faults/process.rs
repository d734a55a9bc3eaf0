//! Faults of processes: killed, paused, restarted.

use std::time::Duration;

use anyhow::{Context as _, ensure};
use rand::{RngExt as _, rngs::StdRng};

use super::{FROZEN_MAX, InjectedFault};
use crate::{
    grants::Led,
    links::Endpoint,
    testbed::{GATEWAYS, Testbed},
};

/// Time limit for a node to end after SIGTERM.
const END_TIME_MAX: Duration = Duration::from_secs(30);
/// A node is whole within this time after a graceful restart, unless another fault affects it too.
const WHOLE_AGAIN_MAX: Duration = Duration::from_secs(15);

pub(super) fn kill(
    testbed: &mut Testbed,
    fault: &mut InjectedFault,
    led: &Led,
) -> anyhow::Result<()> {
    let (node, lost) = (fault.first()?, testbed.env().monotonic());
    testbed.kill(Endpoint::Node(node))?;
    testbed.probes.leader_lost(led, lost);
    fault.prove(format!("node {node} was killed"));
    Ok(())
}

pub(super) fn kill_all(testbed: &mut Testbed, fault: &mut InjectedFault) -> anyhow::Result<()> {
    fault.nodes = testbed.nodes();
    for node in testbed.nodes() {
        testbed.kill(Endpoint::Node(node))?;
    }
    fault.prove("all nodes were killed");
    Ok(())
}

pub(super) fn start_all(testbed: &mut Testbed, fault: &InjectedFault) -> anyhow::Result<()> {
    for &node in &fault.nodes {
        testbed.start_if_down(Endpoint::Node(node))?;
    }
    Ok(())
}

pub(super) fn kill_gateway(
    testbed: &mut Testbed,
    fault: &mut InjectedFault,
    rng: &mut StdRng,
) -> anyhow::Result<()> {
    fault.hit(&[]);
    let gateway = rng.random_range(1..=GATEWAYS);
    fault.gateway = Some(gateway);
    testbed.kill(Endpoint::Gateway(gateway))?;
    fault.prove(format!("gateway {gateway} was killed"));
    Ok(())
}

pub(super) fn start_gateway(testbed: &mut Testbed, fault: &InjectedFault) -> anyhow::Result<()> {
    let gateway = fault.gateway.context("no gateway is affected")?;
    testbed.start_again(Endpoint::Gateway(gateway))
}

pub(super) fn pause(
    testbed: &mut Testbed,
    fault: &mut InjectedFault,
    led: &Led,
) -> anyhow::Result<()> {
    let (node, lost) = (fault.first()?, testbed.env().monotonic());
    testbed.node(node).freeze()?;
    testbed.probes.leader_lost(led, lost);
    Ok(())
}

pub(super) fn resume(testbed: &mut Testbed, fault: &mut InjectedFault) -> anyhow::Result<()> {
    let node = fault.first()?;
    let process = testbed.node(node);
    ensure!(process.is_frozen()?, "node {node} was not paused");
    process.thaw()?;
    fault.prove(format!("node {node} was paused"));
    Ok(())
}

/// Short pauses, one after another: too short for some elections, long enough for others.
pub(super) async fn stutter(
    testbed: &mut Testbed,
    fault: &mut InjectedFault,
    rng: &mut StdRng,
) -> anyhow::Result<()> {
    let (node, env) = (fault.first()?, testbed.env());
    let times = rng.random_range(4..10);
    for _ in 0..times {
        let process = testbed.node(node);
        process.freeze()?;
        env.sleep(Duration::from_millis(rng.random_range(100..1500)))
            .await;
        process.frozen(&env, FROZEN_MAX).await?;
        process.thaw()?;
        fault.over = Some(env.monotonic());
        env.sleep(Duration::from_millis(rng.random_range(50..600)))
            .await;
    }
    fault.prove(format!("node {node} was paused {times} times"));
    Ok(())
}

pub(super) async fn ask_to_end(
    testbed: &mut Testbed,
    fault: &mut InjectedFault,
) -> anyhow::Result<()> {
    let node = fault.first()?;
    testbed.stop(node, END_TIME_MAX).await?;
    fault.prove(format!("node {node} stopped on SIGTERM"));
    Ok(())
}

pub(super) async fn rolling_restart(
    testbed: &mut Testbed,
    fault: &mut InjectedFault,
) -> anyhow::Result<()> {
    fault.nodes = testbed.nodes();
    for node in testbed.nodes() {
        testbed.stop(node, END_TIME_MAX).await?;
        testbed.start_again(Endpoint::Node(node))?;
        fault.over = Some(testbed.env().monotonic());
        testbed.whole_within(WHOLE_AGAIN_MAX).await;
    }
    fault.prove("every node was restarted in turn");
    Ok(())
}
