//! Nodes that lose their disks, or start without them.

use std::sync::Arc;

use super::Cluster;
use super::nodes::incarnation;
use crate::disk::SimDisk;
use crate::invariants::NodeRun;
use crate::net::ProcessId;

/// A disk that is not mounted.
pub(super) struct Volume {
    number: u64,
    data: Arc<SimDisk>,
}

impl Cluster {
    /// Reserves the right to lose this disk. False: another lost disk has not been replaced.
    pub fn may_lose_disk(&self, process: ProcessId) -> bool {
        let mut state = self.lock();
        let free = state.lost_disk.is_none();
        if free {
            state.lost_disk = Some(process);
        }
        free
    }

    /// Notes that every replica of the lost disk has been replaced, or is back.
    pub fn lost_disk_replaced(&self) {
        let mut state = self.lock();
        let lost = state.lost_disk.take();
        if let Some(node) = lost.and_then(|process| state.nodes.get_mut(&process)) {
            node.unmounted = None;
        }
    }

    /// Flips a bit in the row that `choice` selects, on the disk of a node that is down.
    pub fn damage_disk(&self, process: ProcessId, choice: u64) {
        if let Some(node) = self.lock().nodes.get(&process) {
            self.parts.invariants.disk_damaged(process, node.disk);
        }
        self.disk(process).flip_bit(choice);
    }

    /// Gives a node that is down an empty disk. In half of the cases it is started as a founder from then on.
    pub fn replace_disk(&self, process: ProcessId) {
        self.unmount_volume(process);
        if let Some(node) = self.lock().nodes.get_mut(&process) {
            node.unmounted = None;
            node.founding = self.parts.env.random_u64().is_multiple_of(2);
        }
        self.disk(process).wipe();
    }

    /// Leaves a node that is down with an empty directory, and keeps its volume.
    pub fn unmount_volume(&self, process: ProcessId) {
        if let Some(node) = self.lock().nodes.get_mut(&process) {
            node.disks += 1;
            node.unmounted = Some(Volume {
                number: node.disks,
                data: SimDisk::new(node.disks),
            });
        }
        self.exchange_volumes(process);
    }

    /// Mounts the other volume of a node that is down, and keeps the one that it had.
    pub fn exchange_volumes(&self, process: ProcessId) {
        if let Some(node) = self.lock().nodes.get_mut(&process)
            && let Some(volume) = &mut node.unmounted
        {
            self.parts.invariants.disk_replaced(process, volume.number);
            std::mem::swap(&mut node.disk, &mut volume.number);
            self.disk(process).exchange(&volume.data);
        }
    }

    /// Whether a node has stopped for this reason because its other volume has taken the place of this one for good.
    pub(super) fn is_outdated_volume(&self, run: NodeRun, why: &str) -> bool {
        let state = self.lock();
        let (Some(other), Some(view)) = (&state.nodes[&run.node].unmounted, &state.view) else {
            return false;
        };
        let other = incarnation(self.plan().seed, run.node, other.number);
        why.contains("removed") && view.nodes.iter().any(|node| node.incarnation == other)
    }
}
