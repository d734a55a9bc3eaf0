//! Proposes commands to the system shard from any node.
//!
//! System commands are idempotent, so a proposal is repeated until it succeeds or times out.

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use quorate_proto::cluster::{SystemCommand, SystemOutcome};
use quorate_proto::ids::NodeId;

use super::System;
use crate::calls::SystemError;
use crate::limits;
use crate::raft::{Applied, CheckedProposal, Proposed};

impl System {
    /// Proposes through the leader, on this node or another one. Repeats the proposal until it is decided or
    /// [`limits::SYSTEM_PROPOSAL_TIMEOUT`] has passed.
    pub(crate) fn propose(
        &self,
        command: SystemCommand,
    ) -> BoxFuture<'_, Result<SystemOutcome, SystemError>> {
        async move {
            let attempts = async {
                loop {
                    if let Some(decided) = self.try_all_nodes(&command).await {
                        return decided;
                    }
                    self.env.sleep(2 * limits::RECONNECT_PAUSE_MIN).await;
                }
            };
            let decided = self
                .env
                .timeout(limits::SYSTEM_PROPOSAL_TIMEOUT, attempts)
                .await;
            decided.unwrap_or(Err(SystemError::OutcomeUnknown))
        }
        .boxed()
    }

    /// Proposes through this node's replica, which must lead the system shard.
    pub(crate) async fn propose_locally(
        &self,
        command: &SystemCommand,
    ) -> Result<SystemOutcome, SystemError> {
        let group = self
            .replica
            .borrow()
            .clone()
            .ok_or(SystemError::NotLeader)?;
        if !group.leadership().borrow().here {
            return Err(SystemError::NotLeader);
        }
        let proposal = CheckedProposal::new(group.cluster_version(), &self.stamped(command)?)
            .map_err(|e| SystemError::Malformed(e.to_string()))?;
        match group.submit(proposal).await.outcome().await {
            Proposed::Applied {
                outcome: Applied::System(outcome),
                index,
                ..
            } => Ok(SystemOutcome {
                log_index: index,
                ..outcome
            }),
            Proposed::Applied { .. } | Proposed::Unknown => Err(SystemError::OutcomeUnknown),
            Proposed::NotLeader(_) => Err(SystemError::NotLeader),
        }
    }

    /// Sets the time of the proposal in commands that contain it. Fails while this node's clock must not be used.
    fn stamped(&self, command: &SystemCommand) -> Result<SystemCommand, SystemError> {
        let mut command = command.clone();
        if let SystemCommand::ChangeSetting(change) = &mut command
            && let Some(proposed_at_ms) = change.proposed_at_ms()
        {
            let now_ms = self.clock.unix_ms();
            *proposed_at_ms = now_ms.map_err(|_| SystemError::NotLeader)?;
        }
        Ok(command)
    }

    /// Tries every node once. Returns `None` if none of them decided.
    async fn try_all_nodes(
        &self,
        command: &SystemCommand,
    ) -> Option<Result<SystemOutcome, SystemError>> {
        let mut attempt = self.propose_locally(command).await;
        let mut candidates = self.candidates().into_iter();
        loop {
            match attempt {
                Ok(_) | Err(SystemError::Malformed(_)) => return Some(attempt),
                Err(
                    SystemError::NotLeader | SystemError::Unavailable | SystemError::OutcomeUnknown,
                ) => {}
            }
            let node = candidates.next()?;
            attempt = self.calls.propose_system(node, command.clone()).await;
        }
    }

    /// The other nodes, the known leader first.
    fn candidates(&self) -> Vec<NodeId> {
        let leader = self
            .replica
            .borrow()
            .as_ref()
            .and_then(|group| group.leadership().borrow().leader);
        let mut nodes: Vec<NodeId> = leader.into_iter().collect();
        nodes.extend(self.addresses.nodes());
        let mut seen = std::collections::BTreeSet::from([self.this]);
        nodes.retain(|node| seen.insert(*node));
        nodes
    }
}
