//! Faults of disks.

use std::time::Duration;

use super::{FaultInjector, FaultKind};
use crate::cluster::StopKind;
use crate::net::ProcessId;
use crate::plan::PlannedFault;

/// How long the cluster may take to replace the replicas of a lost disk.
const REPAIR_TIME_MAX: Duration = Duration::from_secs(40);
/// A new disk usually has all snapshots after this time.
const SNAPSHOT_TIME: Duration = Duration::from_millis(1_500);

impl FaultInjector {
    /// Injects a disk fault and ends it. Returns whether it had an effect.
    pub(super) async fn inject_in_disk(&self, victim: ProcessId, fault: PlannedFault) -> bool {
        match fault.kind {
            FaultKind::SlowSync => {
                let slow = Duration::from_millis(5 + fault.choice % 400);
                let disk = self.cluster.disk(victim);
                let before = disk.slowed();
                disk.slow_sync(slow);
                self.env.sleep(fault.lasts).await;
                disk.end_slow_sync(slow);
                disk.slowed() > before
            }
            FaultKind::SlowDisk => {
                let each = Duration::from_millis(3 + fault.choice % 40);
                let disk = self.cluster.disk(victim);
                let before = disk.slowed();
                disk.slow_rows(each);
                self.env.sleep(fault.lasts).await;
                disk.end_slow_rows(each);
                disk.slowed() > before
            }
            FaultKind::FailedSync | FaultKind::DiskFull => self.fail(victim, fault).await,
            _ => self.lose_disk(victim, fault).await,
        }
    }

    /// Makes writes fail, so that the node stops. It is restarted at the end of the fault.
    async fn fail(&self, victim: ProcessId, fault: PlannedFault) -> bool {
        if !self.cluster.is_up(victim) {
            return false;
        }
        self.cluster.hold_restarts(victim, true);
        let disk = self.cluster.disk(victim);
        let before = disk.refused();
        let fail = |fails| match fault.kind {
            FaultKind::FailedSync => disk.fail_sync(fails),
            _ => disk.fill(fails),
        };
        fail(true);
        self.env.sleep(fault.lasts).await;
        fail(false);
        // After a failed sync, the page cache may be lost.
        if self.cluster.is_up(victim) {
            self.cluster.stop(victim, StopKind::PowerCut).await;
        }
        self.cluster.hold_restarts(victim, false);
        self.cluster.start(victim).await;
        disk.refused() > before
    }

    /// Replaces the disk by an empty one; before that, it may be damaged.
    async fn lose_disk(&self, victim: ProcessId, fault: PlannedFault) -> bool {
        if !self.reserve_disk(victim).await {
            return false;
        }
        let stops_before = self.cluster.stops(victim);
        let is_damaged = fault.kind == FaultKind::BitFlip;
        if is_damaged {
            self.cluster.hold_restarts(victim, true);
            self.cluster.stop(victim, StopKind::PowerCut).await;
            self.cluster.damage_disk(victim, fault.choice);
            self.cluster.start(victim).await;
            self.env.sleep(fault.lasts).await;
        }
        self.cluster.stop(victim, StopKind::PowerCut).await;
        // Damage has no effect until the node reads it.
        let took_effect = !is_damaged || self.cluster.stops(victim) > stops_before;
        self.cluster.replace_disk(victim);
        self.env.sleep(fault.lasts / 2).await;
        // An overlapping fault may still hold restarts.
        if is_damaged {
            self.cluster.hold_restarts(victim, false);
        }
        self.cluster.start(victim).await;
        // Power can fail while the node installs snapshots.
        for _ in 0..fault.choice % 4 {
            self.env.sleep(self.env.random_up_to(SNAPSHOT_TIME)).await;
            self.cluster.stop(victim, StopKind::PowerCut).await;
            self.cluster.start(victim).await;
        }
        self.release_disk().await;
        took_effect
    }

    /// Reserves the right to take a node's disk away, until [`FaultInjector::release_disk`].
    pub(super) async fn reserve_disk(&self, victim: ProcessId) -> bool {
        // A replica that is down or behind would count as lost too, so the cluster must be healthy.
        if !self.cluster.is_up(victim) || !self.cluster.may_lose_disk(victim) {
            return false;
        }
        let is_healthy = self.cluster.healthy(Duration::from_secs(2)).await.is_ok();
        if !is_healthy {
            self.cluster.lost_disk_replaced();
        }
        is_healthy
    }

    /// Lets another fault take a disk away, once the cluster is healthy.
    pub(super) async fn release_disk(&self) {
        if self.cluster.healthy(REPAIR_TIME_MAX).await.is_ok() {
            self.cluster.lost_disk_replaced();
        }
    }
}
