//! Faults that last until they are ended. Among other faults they last a moment; alone, until progress has been checked.

use std::collections::BTreeSet;

use quorate_proto::cluster::ShardInfo;

use super::links::{Cut, beside, both};
use super::{FaultInjector, FaultKind};
use crate::cluster::StopKind;
use crate::net::ProcessId;
use crate::net::address::{address, clone_of};
use crate::plan::PlannedFault;
use crate::prng::Prng;

/// A fault that has begun.
pub struct Outage {
    /// The nodes that count for no majority meanwhile.
    pub lost: BTreeSet<ProcessId>,
    /// Those of them that no other node reaches.
    pub silent: BTreeSet<ProcessId>,
    /// A process that has to stop by itself.
    pub stranger: Option<ProcessId>,
    victim: ProcessId,
    remedy: Remedy,
}

/// What ends an outage.
enum Remedy {
    Mend(Cut),
    /// With the number of operations that the disk had delayed before.
    ReleaseDisk(u64),
    FreeSpace,
    MountOwnDisk,
    StopClone,
    CorrectAddress,
    /// The volume is back already.
    Nothing,
}

impl Outage {
    /// Whether a node refuses snapshots meanwhile. A replica that needs one there waits for the operator.
    pub fn lacks_room(&self) -> bool {
        matches!(self.remedy, Remedy::FreeSpace)
    }
}

impl FaultInjector {
    /// Injects a fault and ends it. Returns whether it had an effect.
    pub(super) async fn inject_outage(&self, victim: ProcessId, fault: PlannedFault) -> bool {
        let takes_disk = matches!(
            fault.kind,
            FaultKind::ForeignDisk | FaultKind::MissingVolume
        );
        if takes_disk && !(self.cluster.has_founding_id() && self.reserve_disk(victim).await) {
            return false;
        }
        let mut took_effect = false;
        if let Some(outage) = self.begin(victim, fault).await {
            self.env.sleep(fault.lasts).await;
            took_effect = self.end(outage).await;
        }
        if takes_disk {
            self.release_disk().await;
        }
        took_effect
    }

    /// Begins one of [`FaultKind::OUTAGES`]; `None` if that is not possible now.
    pub async fn begin(&self, victim: ProcessId, fault: PlannedFault) -> Option<Outage> {
        let (cluster, plan) = (&self.cluster, self.cluster.plan());
        let mut prng = Prng::new(fault.choice).fork("outage");
        let outage = |lost: &[ProcessId], stranger, remedy| Outage {
            lost: lost.iter().copied().collect(),
            silent: BTreeSet::new(),
            stranger,
            victim,
            remedy,
        };
        Some(match fault.kind {
            FaultKind::SilentNode => self.silence(&[victim], prng.one_in(2)).await,
            FaultKind::SilentZone => {
                let is_in_zone = |node: &ProcessId| plan.zone_of(*node) == plan.zone_of(victim);
                let zone: Vec<ProcessId> = plan.node_ids().filter(is_in_zone).collect();
                self.silence(&zone, prng.one_in(2)).await
            }
            FaultKind::LostMajority => {
                self.silence(&self.majority(&mut prng), prng.one_in(2))
                    .await
            }
            FaultKind::GatewayCut => {
                let gateways: Vec<ProcessId> = plan.gateway_ids().collect();
                let cut = Cut::begin(cluster.network(), both(beside(&[victim], &gateways)));
                outage(&[], None, Remedy::Mend(cut))
            }
            FaultKind::HungDisk => {
                let disk = cluster.disk(victim);
                disk.hang(true);
                outage(&[victim], None, Remedy::ReleaseDisk(disk.slowed()))
            }
            FaultKind::NearlyFullDisk => {
                cluster.disk(victim).fill_nearly(true);
                // A node that was down may need a snapshot.
                self.lose(&[victim], StopKind::Kill, fault.lasts / 2).await;
                outage(&[], None, Remedy::FreeSpace)
            }
            FaultKind::ForeignDisk => {
                cluster.stop(victim, StopKind::Kill).await;
                cluster.start_on_foreign_disk(victim).then_some(())?;
                outage(&[victim], Some(victim), Remedy::MountOwnDisk)
            }
            FaultKind::Clone => {
                let copy = cluster.copy_disk(victim);
                self.env
                    .sleep(fault.lasts * u32::from(prng.one_in(2)))
                    .await;
                let advertise = address(*prng.pick(&[victim, clone_of(victim), clone_of(victim)]));
                cluster.start_clone(&copy, advertise).then_some(())?;
                outage(&[], Some(clone_of(victim)), Remedy::StopClone)
            }
            FaultKind::WrongAddress => {
                let wrong = [
                    format!("{}0", address(victim)),
                    address(victim % plan.nodes + 1),
                ];
                self.restart_at(victim, prng.pick(&wrong).clone()).await;
                outage(&[], None, Remedy::CorrectAddress)
            }
            FaultKind::MissingVolume => {
                cluster.stop(victim, StopKind::PowerCut).await;
                cluster.unmount_volume(victim);
                cluster.start(victim).await;
                // Often so short that the copies are not complete.
                self.env.sleep(fault.lasts / (1 << prng.below(6))).await;
                cluster.stop(victim, StopKind::PowerCut).await;
                cluster.exchange_volumes(victim);
                cluster.start(victim).await;
                outage(&[], None, Remedy::Nothing)
            }
            kind => unreachable!("{kind:?} is no outage"),
        })
    }

    /// Ends an outage. Returns whether it had an effect.
    pub async fn end(&self, outage: Outage) -> bool {
        let (cluster, victim) = (&self.cluster, outage.victim);
        match outage.remedy {
            Remedy::Mend(cut) => {
                let took_effect = cut.end(cluster.network());
                for node in outage.silent {
                    cluster.start(node).await;
                }
                return took_effect;
            }
            Remedy::ReleaseDisk(slowed_before) => {
                cluster.disk(victim).hang(false);
                return cluster.disk(victim).slowed() > slowed_before;
            }
            Remedy::FreeSpace => cluster.disk(victim).fill_nearly(false),
            Remedy::MountOwnDisk => {
                cluster.stop_stranger(victim);
                cluster.start(victim).await;
            }
            Remedy::StopClone => cluster.stop_clone(victim),
            Remedy::CorrectAddress => self.restart_at(victim, address(victim)).await,
            Remedy::Nothing => {}
        }
        true
    }

    /// Makes machines drop all packets from and to the others.
    pub async fn silence(&self, nodes: &[ProcessId], lose_power: bool) -> Outage {
        let plan = self.cluster.plan();
        let all: Vec<ProcessId> = plan.node_ids().chain(plan.gateway_ids()).collect();
        let outage = self.separate(nodes, &all);
        if lose_power {
            for node in nodes {
                self.cluster.stop(*node, StopKind::PowerCut).await;
            }
        }
        outage
    }

    /// Makes machines drop all packets from and to those of `others` that are not among them.
    pub fn separate(&self, nodes: &[ProcessId], others: &[ProcessId]) -> Outage {
        let cut = Cut::begin(self.cluster.network(), both(beside(nodes, others)));
        Outage {
            lost: nodes.iter().copied().collect(),
            silent: nodes.iter().copied().collect(),
            stranger: None,
            victim: nodes[0],
            remedy: Remedy::Mend(cut),
        }
    }

    /// Another node with a replica of a shard of this one; the next node if there is none.
    pub fn neighbour(&self, node: ProcessId) -> ProcessId {
        let shards = self.cluster.shards();
        let shared = shards
            .iter()
            .rev()
            .map(hosts)
            .find(|hosts| hosts.contains(&node));
        let other = shared.into_iter().flatten().find(|other| *other != node);
        other.unwrap_or(node % self.cluster.plan().nodes + 1)
    }

    /// The fewest nodes that have most replicas of one data shard; if possible, not most of the system shard's.
    fn majority(&self, prng: &mut Prng) -> Vec<ProcessId> {
        let (system, data): (Vec<_>, Vec<_>) = self
            .cluster
            .shards()
            .into_iter()
            .partition(|info| info.shard.is_system());
        let system: Vec<ProcessId> = system.iter().flat_map(hosts).collect();
        let mut nodes = hosts(prng.pick(&data));
        nodes.rotate_left(prng.index(2));
        nodes.sort_by_key(|node| system.contains(node));
        nodes.truncate(nodes.len() / 2 + 1);
        nodes
    }

    async fn restart_at(&self, node: ProcessId, advertise: String) {
        self.cluster.advertise(node, advertise);
        self.cluster.stop(node, StopKind::Graceful).await;
        self.cluster.start(node).await;
    }
}

fn hosts(info: &ShardInfo) -> Vec<ProcessId> {
    info.replicas.iter().map(|(_, node)| node.get()).collect()
}
