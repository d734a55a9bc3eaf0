//! Processes with the certificate and configuration of a node, on a disk that is not the node's: one of an earlier founding, or a
//! copy.
//!
//! They are not observed. If a node acts on one of their messages, the invariants fail for that node.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_node::seams::RunningNode;
use tokio::sync::oneshot;

use super::Cluster;
use super::nodes::{Machine, incarnation};
use crate::coverage::Event;
use crate::disk::SimDisk;
use crate::net::ProcessId;
use crate::net::address::{address, clone_of};

/// What is left of a cluster that was founded with the same configuration.
pub struct Rehearsal {
    /// The seed of its run.
    pub seed: u64,
    /// By node.
    pub disks: BTreeMap<ProcessId, Arc<SimDisk>>,
}

/// A copy of a node's disk.
pub struct DiskCopy {
    node: ProcessId,
    number: u64,
    data: Arc<SimDisk>,
}

impl Cluster {
    /// Starts a node on the disk that it had in the rehearsal. False if it is not down.
    ///
    /// # Panics
    /// There was no rehearsal.
    pub fn start_on_foreign_disk(self: &Arc<Self>, process: ProcessId) -> bool {
        if self.is_up(process) || self.has_stranger(process) {
            return false;
        }
        let rehearsal = self
            .parts
            .rehearsal
            .as_ref()
            .expect("the plan has a rehearsal");
        let machine = Machine {
            process,
            disk: &rehearsal.disks[&process].copy(),
            incarnation: incarnation(rehearsal.seed, process, 1),
            advertise: address(process),
            founding: true,
            supported: self.lock().nodes[&process].supported,
        };
        self.start_stranger(machine, Event::ForeignDiskStopped);
        true
    }

    /// Starts a copy of a node's disk on another machine. False if the node does not answer: the copy would rightly take its
    /// place. For the same reason, the copy is stopped when the node is.
    pub fn start_clone(self: &Arc<Self>, copy: &DiskCopy, advertise: String) -> bool {
        let (original, disk) = (copy.node, copy.number);
        let machine = {
            let state = self.lock();
            let node = &state.nodes[&original];
            let serves = node.up.as_ref().is_some_and(|up| up.node.is_some());
            if !serves
                || node.paused
                || node.disk != disk
                || state.strangers.contains_key(&clone_of(original))
            {
                return false;
            }
            Machine {
                process: clone_of(original),
                disk: &copy.data,
                incarnation: incarnation(self.plan().seed, original, disk),
                advertise,
                founding: node.founding,
                supported: node.supported,
            }
        };
        self.start_stranger(machine, Event::CloneStopped);
        true
    }

    /// Copies the disk of a node.
    pub fn copy_disk(&self, node: ProcessId) -> DiskCopy {
        DiskCopy {
            node,
            number: self.lock().nodes[&node].disk,
            data: self.disk(node).copy(),
        }
    }

    /// `stopped` is counted if it stops by itself.
    fn start_stranger(self: &Arc<Self>, machine: Machine<'_>, stopped: Event) {
        let process = machine.process;
        let parts = self.node_parts(machine);
        let (env, network) = (parts.env.clone(), self.parts.network.clone());
        self.parts
            .log
            .write(format_args!("start: stranger {process}"));
        self.parts.invariants.set_stranger(process, true);
        network.up(process, env.clone());
        let (sender, failure) = oneshot::channel();
        env.spawn("start", async move {
            let why = match RunningNode::start(parts).await {
                Ok(node) => {
                    network.serves(process, node.clone());
                    node.failure().await
                }
                Err(error) => error.to_string(),
            };
            // Fails if the driver was ended meanwhile.
            let _ = sender.send(why);
        });
        let cluster = self.clone();
        let watcher = self.parts.env.spawn("stranger", async move {
            if let Ok(why) = failure.await {
                let log = &cluster.parts.log;
                log.write(format_args!("stranger {process} stopped itself: {why}"));
                cluster.event(stopped);
                cluster.stop_stranger(process);
            }
        });
        self.lock().strangers.insert(process, watcher);
    }

    /// Whether a stranger runs as this process.
    pub fn has_stranger(&self, process: ProcessId) -> bool {
        self.lock().strangers.contains_key(&process)
    }

    /// Kills the stranger that runs as this process, if there is one.
    pub fn stop_stranger(&self, process: ProcessId) {
        let Some(watcher) = self.lock().strangers.remove(&process) else {
            return;
        };
        watcher.abort();
        self.parts.tasks.kill(process);
        self.parts.network.down(process, false);
        self.parts.invariants.set_stranger(process, false);
    }

    /// Kills the copy of a node, if one runs.
    pub fn stop_clone(&self, original: ProcessId) {
        self.stop_stranger(clone_of(original));
    }
}
