//! What every frame between nodes carries besides its messages: the sender's identity, the counts of its disk, its time and its
//! condition. A frame is checked here before any of its messages is handled.

use std::sync::Arc;
use std::time::Duration;

use quorate_proto::ids::NodeId;
use quorate_proto::internal::{Envelope, NodeCondition, PeerFrame};

use crate::failure::Cause;
use crate::raft::PeerUnreachable;
use crate::storage::RollbackDetector;
use crate::system::System;

/// Writes and checks the headers of frames. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Headers {
    pub(crate) system: Arc<System>,
    pub(crate) rollback: Arc<RollbackDetector>,
}

/// Who has opened the connection on which a frame arrives.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Direction {
    /// This node, so the sender is the process at the other node's address.
    Dialled,
    /// The sender.
    Accepted,
}

impl Headers {
    /// A frame with these messages.
    pub(super) fn frame(&self, to: NodeId, envelopes: Vec<Envelope>) -> PeerFrame {
        let system = &*self.system;
        let condition = system.health.condition();
        // A process that nobody has dialled has acknowledged nothing, and leads nothing.
        let disk = if system.contacts.was_dialled() {
            self.rollback.statement(to)
        } else {
            self.rollback.statement_without_count(to)
        };
        PeerFrame {
            cluster_id: system.cluster_id.clone(),
            from_node: system.this.get(),
            envelopes,
            disk: Some(disk),
            sent_at_ms: system.clock.sent_at_ms(),
            condition: Some(NodeCondition {
                founding: system.founding(),
                run: system.process.run,
                view_version: system.view_version(),
                gateways: condition.gateways,
                disk_hangs: condition.disk_hangs,
                disk_full: condition.disk_full,
                sync_ms: short_millis(condition.sync),
                slowness_ms: condition.slowness.map_or(0, |it| short_millis(it).max(1)),
            }),
        }
    }

    /// Checks a frame, and notes what it says about its sender.
    ///
    /// # Errors
    /// Its messages must not be handled, and the connection must end.
    pub(crate) fn accept(
        &self,
        from: NodeId,
        frame: &PeerFrame,
        direction: Direction,
    ) -> Result<(), PeerUnreachable> {
        let system = &*self.system;
        let refuse = |why: &str| Err(PeerUnreachable::new(from, why));
        if frame.cluster_id != system.cluster_id {
            return refuse("it belongs to another cluster");
        }
        if frame.from_node != from.get() {
            let claimed = frame.from_node;
            tracing::error!(%from, claimed, "a node sent a message in the name of another");
            return refuse("it uses the name of another node");
        }
        let founding = frame.condition.map_or(0, |it| it.founding);
        let disk = frame.disk.and_then(|statement| statement.own);
        if !system.accepts_frame(from, founding, disk.map_or(0, |it| it.incarnation)) {
            return refuse("its data directory is not known to be of this founding");
        }
        let run = frame.condition.map(|it| it.run);
        if direction == Direction::Dialled {
            system.contacts.set_dialled_run(from, run);
        } else if run.is_some_and(|run| system.contacts.is_other_run(from, run)) {
            // The counts of a copy would make the original look rolled back.
            return Ok(());
        }
        if let Err(rolled_back) = self.rollback.receive(from, frame.disk.as_ref()) {
            let cause = Cause::new("checking the disk for a rollback", rolled_back);
            system.failure.raise(cause);
            return refuse("this node stops");
        }
        system.clock.receive(from, frame.sent_at_ms);
        let (version, now) = (system.view_version(), system.env.monotonic());
        system.contacts.heard(from, frame.condition, version, now);
        Ok(())
    }
}

fn short_millis(time: Duration) -> u32 {
    u32::try_from(time.as_millis()).unwrap_or(u32::MAX)
}
