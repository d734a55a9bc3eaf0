//! Registers this node, its disk and its address with the system shard.

use std::sync::Arc;

use quorate_proto::cluster::{NodeInfo, SystemCommand, SystemOutcome};
use quorate_proto::shard_map::ShardMap;

use super::address::{self, Found};
use crate::failure::Cause;
use crate::limits;
use crate::system::System;

/// Registers this node at its start, and again whenever another process has overwritten its entry: a copy of it, or an earlier
/// run on another volume whose proposal was decided late.
///
/// If the cluster refuses it, for example because its configuration differs, the node stops. So it does if it is a copy of a node
/// that runs. If others do not find it at its address, it keeps the one that the cluster has, and tries again.
pub(crate) async fn run_registration(node: NodeInfo, fingerprint: String, system: Arc<System>) {
    let mut views = system.views.subscribe();
    if views.wait_for(Option::is_some).await.is_err() {
        return;
    }
    let mut registration = Registration {
        command: SystemCommand::RegisterNode {
            node: node.clone(),
            fingerprint,
            has_system_replica: system.replica.borrow().is_some(),
        },
        node: &node,
        system: &system,
        reported: None,
        is_correction: false,
    };
    // A disk that was rolled back has stopped the node by then.
    system.await_introduction().await;
    while let Some(version) = registration.run().await {
        let needs_correction = |known: &Option<Arc<ShardMap>>| {
            let later = known.as_ref().filter(|map| map.version() > version);
            later.is_some_and(|map| is_overwritten(&node, map))
        };
        if views.wait_for(needs_correction).await.is_err() {
            return;
        }
        tracing::warn!("another process has registered in this node's name; correcting that");
        registration.is_correction = true;
    }
}

/// Whether the view has another entry for this node's disk, or another disk at its address and would take this one back.
fn is_overwritten(node: &NodeInfo, map: &ShardMap) -> bool {
    map.node(node.id).is_some_and(|listed| {
        if listed.incarnation == node.incarnation {
            return listed != node;
        }
        listed.address == node.address && map.view().is_absent_disk(node.id, node.incarnation)
    })
}

struct Registration<'r> {
    command: SystemCommand,
    node: &'r NodeInfo,
    system: &'r System,
    /// The last reason for waiting that was logged.
    reported: Option<String>,
    /// Whether it was registered before. Another machine may have taken its address since, so a witness must find this one there.
    is_correction: bool,
}

impl Registration<'_> {
    /// Returns the version of the view that lists this node, once others have found it at its address; `None` if the node stops.
    async fn run(&mut self) -> Option<u64> {
        let system = self.system;
        let mut registered = None;
        for round in 0.. {
            let found = address::check(self.node, round, system).await;
            if let Found::Copy { address } = &found {
                self.stop(format!(
                    "node {} is already running at {address} with the same data: this is a copy of it. To add a node, use \
                     `quorate admin node add`; to move this one, stop the other process first",
                    self.node.id
                ));
            }
            system.failure.cause().is_none().then_some(())?;
            // An address that the cluster has already does not have to count anew.
            let is_listed = system.views.borrow().as_ref().is_some_and(|map| {
                let listed = map.node(self.node.id);
                listed.is_some_and(|listed| listed.address == self.node.address)
            });
            let may_register = match &found {
                Found::This => true,
                Found::Nothing { .. } | Found::NoWitness => is_listed && !self.is_correction,
                Found::Copy { .. } | Found::Needed { .. } | Found::OtherDisk => false,
            };
            self.report_address(&found);
            if may_register && registered.is_none() {
                registered = self.propose().await;
            }
            if registered.is_some() && found == Found::This {
                break;
            }
            system.env.sleep(limits::RECONNECT_PAUSE_MAX).await;
        }
        registered
    }

    /// Returns the version of the view that lists this node; `None` if it is not registered yet.
    async fn propose(&mut self) -> Option<u64> {
        match self.system.propose(self.command.clone()).await {
            Ok(SystemOutcome {
                refused: None,
                view_version,
                ..
            }) => return Some(view_version),
            Ok(SystemOutcome {
                refused: Some(why),
                refused_for_now: true,
                ..
            }) => self.report(format!("this node cannot join the cluster yet: {why}")),
            Ok(SystemOutcome {
                refused: Some(why), ..
            }) => self.stop(why),
            Err(error) => tracing::debug!(%error, "not registered yet"),
        }
        None
    }

    fn report_address(&mut self, found: &Found) {
        let why = match found {
            Found::This => None,
            Found::Nothing { why } => Some(why.as_str()),
            Found::OtherDisk => Some("another machine answers there in this node's name"),
            Found::Needed { address } => {
                return self.report(format!(
                    "node {} is running at {address} with its data, which a shard needs because another replica is missing; this \
                     machine takes its place only when that is back. To add a node, use `quorate admin node add`",
                    self.node.id
                ));
            }
            Found::Copy { .. } | Found::NoWitness => return,
        };
        let fault = why.map(|why| {
            format!(
                "other nodes do not find this one at `advertise` = {:?} ({why}); the cluster does not take that address until \
                 they do: correct it, or let their connections through",
                self.node.address
            )
        });
        self.system.health.set_address_fault(fault.clone());
        if let Some(fault) = fault {
            self.report(fault);
        }
    }

    fn report(&mut self, why: String) {
        if self.reported.as_ref() != Some(&why) {
            tracing::warn!("{why}");
            self.reported = Some(why);
        }
    }

    fn stop(&self, why: String) {
        let cause = Cause::new("joining the cluster", why);
        self.system.failure.raise(cause);
    }
}
