//! Injects faults into a test cluster and heals them, with proof that each had an effect.
//!
//! Each kind has two functions: [`inject`] returns an [`InjectedFault`]; [`heal`] ends it and returns the proof. A
//! fault without proof fails the run. What can only be proven once the cluster is whole again is checked by
//! [`after_whole`]. Invariant: after `heal`, every process runs again.

mod damage;
mod disk;
mod files;
mod identity;
mod network;
mod outage;
mod process;
mod proof;
mod repair;
mod resources;
mod table;

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use anyhow::{Context as _, anyhow, ensure};
use rand::{RngExt as _, rngs::StdRng};

use crate::{
    grants::Led,
    kind::Kind,
    links::LinkCounts,
    replicas::{self, Replicas},
    shim::{EIO, ShimCounts},
    testbed::{Testbed, pick},
};
use proof::CounterDeltas;

/// A node with a fatal fault must stop within this time: it flushes its state every thirty seconds.
const END_BY_ITSELF_MAX: Duration = Duration::from_secs(60);
/// A frozen node stops within this time: the kernel first finishes a slow sync.
const FROZEN_MAX: Duration = Duration::from_secs(10);
/// While a node is being replaced, the share of power cuts that hit this node first.
const CUT_WHILE_REFILLED: f64 = 0.5;

/// A fault that is active and must be healed.
#[derive(Debug)]
pub struct InjectedFault {
    /// Its kind.
    pub kind: Kind,
    /// Nodes whose process or disk is affected.
    pub(crate) nodes: Vec<u16>,
    /// Nodes that count for no majority, at least for a part of the fault.
    pub(crate) impaired: BTreeSet<u16>,
    /// Those of them that count again before the fault is healed.
    pub(crate) recovered: BTreeSet<u16>,
    gateway: Option<u16>,
    links: LinkCounts,
    /// Counters by node when the fault was injected; empty without the preloaded library.
    shims: BTreeMap<u16, ShimCounts>,
    /// Length of the first node's log when the fault was injected, in bytes.
    log: u64,
    /// Monotonic time at which it ended, if it ended before it was healed.
    over: Option<Duration>,
    /// The node whose disk was emptied.
    emptied: Option<u16>,
    /// Facts about the target. They do not prove that the fault had an effect.
    about: Vec<String>,
    /// Proof that the fault had an effect.
    proof: Vec<String>,
}

/// The result of a healed fault.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Healed {
    /// Proof that it had an effect.
    pub proof: String,
    /// Monotonic time at which it ended.
    pub ended: Duration,
}

impl InjectedFault {
    fn first(&self) -> anyhow::Result<u16> {
        self.nodes.first().copied().context("no node is affected")
    }

    /// Makes these nodes its targets.
    fn hit(&mut self, nodes: &[u16]) {
        self.nodes = nodes.to_vec();
        self.impaired = nodes.iter().copied().collect();
    }

    fn prove(&mut self, what: impl Into<String>) {
        self.proof.push(what.into());
    }

    /// Waits until the status shows the first node as bad, for a reason with these words, and takes that as proof.
    async fn prove_bad(&mut self, testbed: &Testbed, words: &str) -> anyhow::Result<()> {
        let node = self.first()?;
        let reason = testbed.cluster.await_bad_node(node, words).await?;
        self.prove(format!("node {node} was bad: {reason}"));
        Ok(())
    }

    /// Waits until the first node stops by itself, and takes the line of its log with these words as proof.
    async fn prove_stop(&mut self, testbed: &mut Testbed, words: &str) -> anyhow::Result<()> {
        let node = self.first()?;
        let ended = testbed.stops_by_itself(node, END_BY_ITSELF_MAX).await;
        let status = ended.with_context(|| format!("node {node} is still running"))?;
        let log = testbed.node(node).log_since(self.log);
        let said = proof::complaint(&log, &[words])?;
        self.prove(format!("node {node} stopped with {status}: {said}"));
        Ok(())
    }

    /// What the links and one node have counted since the fault was injected.
    fn counted(&self, testbed: &Testbed, node: Option<u16>) -> anyhow::Result<CounterDeltas> {
        let shim = match node {
            Some(node) => {
                let before = self.shims.get(&node).copied().unwrap_or_default();
                testbed.shim(node)?.counts()?.since(before)
            }
            None => ShimCounts::default(),
        };
        let links = testbed.links.counters().since(self.links);
        Ok(CounterDeltas { links, shim })
    }

    /// The proof as text. Facts about the target alone are no proof.
    ///
    /// # Errors
    /// There is no proof.
    fn proof_text(&self) -> anyhow::Result<String> {
        let (kind, nodes) = (self.kind, &self.nodes);
        ensure!(
            !self.proof.is_empty(),
            "{kind} on nodes {nodes:?} had no effect that can be proven"
        );
        Ok([&self.about[..], &self.proof].concat().join("; "))
    }
}

/// Injects a fault. `affected` are the nodes that other faults have hit already.
///
/// # Errors
/// The fault cannot be injected.
pub async fn inject(
    testbed: &mut Testbed,
    kind: Kind,
    affected: &[u16],
    rng: &mut StdRng,
) -> anyhow::Result<InjectedFault> {
    if affected.is_empty() {
        testbed.refilled = None;
    }
    let (node, led) = target(testbed, kind, affected, rng).await;
    let mut shims = BTreeMap::new();
    for node in testbed.nodes() {
        if let Ok(shim) = testbed.shim(node) {
            shims.insert(node, shim.counts()?);
        }
    }
    let mut fault = InjectedFault {
        kind,
        nodes: vec![node],
        impaired: [node].into(),
        recovered: BTreeSet::new(),
        gateway: None,
        links: testbed.links.counters(),
        shims,
        log: testbed.node(node).log_length(),
        over: None,
        emptied: None,
        about: Vec::new(),
        proof: Vec::new(),
    };
    if !led.shards.is_empty() {
        let led = format!("node {node} led {} shards", led.shards.len());
        fault.about.push(led);
    }
    let (fault_mut, done) = (&mut fault, format!("{kind} on node {node}"));
    match kind {
        Kind::KillNode => process::kill(testbed, fault_mut, &led),
        Kind::KillGateway => process::kill_gateway(testbed, fault_mut, rng),
        Kind::KillAll => process::kill_all(testbed, fault_mut),
        Kind::PauseNode => process::pause(testbed, fault_mut, &led),
        Kind::StutterNode => process::stutter(testbed, fault_mut, rng).await,
        Kind::RestartNode => process::ask_to_end(testbed, fault_mut).await,
        Kind::RollingRestart => process::rolling_restart(testbed, fault_mut).await,
        Kind::PartitionMinority | Kind::PartitionFollower => {
            network::isolate(testbed, fault_mut, &led)
        }
        Kind::PartitionMajority
        | Kind::PartitionOneWay
        | Kind::PartitionGateway
        | Kind::PartitionBridge
        | Kind::SlowLinks
        | Kind::LossyLinks => network::inject(testbed, fault_mut, rng),
        Kind::ClockAhead | Kind::ClockBehind | Kind::ClockDrift => {
            disk::change_clock(testbed, fault_mut, rng)
        }
        Kind::SlowSync => {
            let by = Duration::from_millis(rng.random_range(20..250));
            testbed.shim(node)?.delay_syncs(by)
        }
        Kind::FailingSync => testbed.shim(node)?.fail_syncs(EIO),
        Kind::DiskFull => disk::fill(testbed, fault_mut, 0),
        Kind::PowerCut => disk::cut_power(testbed, fault_mut, affected, &led, rng).await,
        Kind::PowerCutAll => disk::cut_all_power(testbed, fault_mut).await,
        Kind::BitFlip | Kind::Truncation => damage::change_files(testbed, fault_mut, rng).await,
        Kind::StaleCopy => damage::put_old_copy_back(testbed, fault_mut).await,
        Kind::LostDatabase => damage::lose_database(testbed, fault_mut).await,
        Kind::ReplaceNode => {
            testbed.refilled = Some(node);
            damage::replace(testbed, fault_mut)
        }
        Kind::NoFiles => resources::no_files(testbed, fault_mut),
        Kind::NoMemory => resources::no_memory(testbed, fault_mut),
        Kind::SilentNode => {
            network::silence(testbed, node);
            Ok(())
        }
        Kind::SilentZone => outage::silence_zone(testbed, fault_mut, rng),
        Kind::LostMajority => outage::kill_majority(testbed, fault_mut, rng),
        Kind::HungDisk => testbed.shim(node)?.hang_syncs(),
        Kind::DiskNearlyFull => disk::fill_nearly(testbed, fault_mut).await,
        Kind::ForeignDisk => identity::attach_foreign_disk(testbed, fault_mut).await,
        Kind::Clone => identity::start_clone(testbed, fault_mut).await,
        Kind::WrongAddress => identity::advertise_wrongly(testbed, fault_mut).await,
        Kind::MissingVolume => identity::start_without_volume(testbed, fault_mut, rng).await,
        Kind::Repair => repair::lose_and_repair(testbed, fault_mut, rng).await,
        Kind::Lasting(_) => Err(anyhow!("it needs the profile `zones`")),
    }
    .context(done)?;
    fault.impaired.extend(&fault.nodes);
    Ok(fault)
}

/// The first node that a kind hits, and the shards that it leads where that matters.
async fn target(testbed: &Testbed, kind: Kind, affected: &[u16], rng: &mut StdRng) -> (u16, Led) {
    match (kind, testbed.refilled) {
        (Kind::PowerCut, Some(refilled)) if rng.random_bool(CUT_WHILE_REFILLED) => {
            (refilled, testbed.led(refilled).await)
        }
        (
            Kind::KillNode
            | Kind::PauseNode
            | Kind::PartitionMinority
            | Kind::PowerCut
            | Kind::SilentNode
            | Kind::HungDisk
            | Kind::Clone
            | Kind::ClockAhead
            | Kind::ClockBehind
            | Kind::ClockDrift,
            _,
        ) => testbed.busiest(affected, rng).await,
        (Kind::PartitionFollower, _) => {
            let (busiest, _) = testbed.busiest(affected, rng).await;
            let node = pick(&testbed.nodes(), &[affected, &[busiest]].concat(), rng);
            (node, testbed.led(node).await)
        }
        _ => (pick(&testbed.nodes(), affected, rng), Led::default()),
    }
}

/// Heals a fault.
///
/// # Errors
/// It had no effect, or cannot be healed.
pub async fn heal(
    testbed: &mut Testbed,
    fault: &mut InjectedFault,
    rng: &mut StdRng,
) -> anyhow::Result<Healed> {
    let (kind, nodes) = (fault.kind, fault.nodes.clone());
    let healed = match kind {
        Kind::KillNode
        | Kind::KillAll
        | Kind::RestartNode
        | Kind::PowerCut
        | Kind::PowerCutAll
        | Kind::LostMajority => process::start_all(testbed, fault),
        Kind::KillGateway => process::start_gateway(testbed, fault),
        Kind::PauseNode => process::resume(testbed, fault),
        Kind::StutterNode | Kind::RollingRestart | Kind::ReplaceNode => Ok(()),
        Kind::PartitionMinority
        | Kind::PartitionFollower
        | Kind::PartitionMajority
        | Kind::PartitionOneWay
        | Kind::PartitionGateway
        | Kind::PartitionBridge
        | Kind::SlowLinks
        | Kind::LossyLinks
        | Kind::SilentNode
        | Kind::SilentZone => network::heal(testbed, fault, rng).await,
        Kind::ClockAhead | Kind::ClockBehind | Kind::ClockDrift => {
            disk::right_clock(testbed, fault)
        }
        Kind::SlowSync => disk::right_sync(testbed, fault),
        Kind::FailingSync => disk::sync_again(testbed, fault).await,
        Kind::DiskFull => disk::unfill(testbed, fault).await,
        Kind::BitFlip | Kind::Truncation | Kind::StaleCopy | Kind::LostDatabase => {
            damage::replace(testbed, fault)
        }
        Kind::NoFiles => resources::files_again(testbed, fault),
        Kind::NoMemory => resources::memory_again(testbed, fault).await,
        Kind::HungDisk => disk::end_hang(testbed, fault).await,
        Kind::DiskNearlyFull => disk::make_room(testbed, fault),
        Kind::ForeignDisk | Kind::WrongAddress => identity::correct(testbed, fault),
        Kind::Clone => identity::check_original(testbed, fault).await,
        Kind::MissingVolume => identity::check_old_disk(testbed, fault),
        Kind::Repair => repair::bring_back(testbed, fault, rng),
        Kind::Lasting(_) => Err(anyhow!("it needs the profile `zones`")),
    };
    healed.with_context(|| format!("healing {kind} on nodes {nodes:?}"))?;
    Ok(Healed {
        proof: fault.proof_text()?,
        ended: fault.over.unwrap_or_else(|| testbed.env().monotonic()),
    })
}

/// Proof that needs a whole cluster: every replica of a node that lost its disk must be a new one.
///
/// # Errors
/// A replica is not new, or the replicas are not known.
pub async fn after_whole(
    testbed: &Testbed,
    fault: &InjectedFault,
) -> anyhow::Result<Option<String>> {
    let Some(node) = fault.emptied else {
        return Ok(None);
    };
    let status = testbed.cluster.await_whole().await?;
    let new =
        Replicas::of(&status).all_new_on(node, &testbed.replicas, replicas::wanted(&status))?;
    Ok(Some(format!("all {new} replicas of node {node} are new")))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;

    #[test]
    fn facts_about_the_target_are_no_proof() {
        let mut fault = InjectedFault {
            kind: Kind::KillNode,
            nodes: vec![2],
            impaired: [2].into(),
            recovered: BTreeSet::new(),
            gateway: None,
            links: LinkCounts::default(),
            shims: BTreeMap::new(),
            log: 0,
            over: None,
            emptied: None,
            about: vec!["node 2 led 5 shards".to_owned()],
            proof: Vec::new(),
        };
        assert!(fault.proof_text().is_err());
        fault.prove("node 2 was killed");
        assert_eq!(
            fault.proof_text().unwrap(),
            "node 2 led 5 shards; node 2 was killed"
        );
    }
}
