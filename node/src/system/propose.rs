//! Proposes commands to the system shard from any node.
//!
//! System commands are idempotent, so a proposal is repeated until it succeeds or times out. All replicas of the system shard are
//! asked side by side: only the leader decides, and a silent one delays nothing.

use std::collections::BTreeSet;

use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, select_all};
use quorate_proto::cluster::{ProtectedChange, SettingChange, SystemCommand, SystemOutcome};
use quorate_proto::ids::NodeId;
use quorate_proto::program::ZoneRules;

use super::System;
use crate::calls::SystemError;
use crate::limits;
use crate::raft::{Applied, CheckedProposal, Proposed};
use crate::version::must_hold;

impl System {
    /// Proposes through the leader, on this node or another one. Repeats the proposal until it is decided or
    /// [`limits::SYSTEM_PROPOSAL_TIMEOUT`] has passed.
    pub(crate) fn propose(
        &self,
        command: SystemCommand,
    ) -> BoxFuture<'_, Result<SystemOutcome, SystemError>> {
        async move {
            let leader = self.known_leader();
            let mut nodes: BTreeSet<NodeId> = self.system_hosts().into_iter().collect();
            nodes.extend(leader.into_iter().chain([self.this]));
            let attempts = nodes.into_iter().map(|node| {
                let is_first = leader.is_none_or(|leader| leader == node);
                self.propose_through(node, is_first, &command).boxed()
            });
            let first = select_all(attempts).map(|(decided, ..)| decided);
            let delays = self.delays();
            let time_limit = delays.for_call(delays.for_write(limits::SYSTEM_PROPOSAL_TIMEOUT));
            let decided = self.env.timeout(time_limit, first);
            decided.await.unwrap_or(Err(SystemError::OutcomeUnknown))
        }
        .boxed()
    }

    /// Proposes through this node's replica, which must lead the system shard.
    ///
    /// During an upgrade, it first holds the cluster version, which would otherwise rise with the last node's registration. By then
    /// the leader runs the new build, and its log has the hold before that entry, whatever fails in between.
    pub(crate) async fn propose_locally(
        &self,
        command: &SystemCommand,
    ) -> Result<SystemOutcome, SystemError> {
        let hold = SystemCommand::ChangeSetting(SettingChange::HoldVersion { held: true });
        let view = self.views.borrow().clone();
        let is_unheld = view.is_some_and(|map| must_hold(map.view(), self.version.supported));
        if is_unheld && *command != hold {
            self.submit(&hold).await?;
        }
        self.submit(command).await
    }

    async fn submit(&self, command: &SystemCommand) -> Result<SystemOutcome, SystemError> {
        let group = self
            .replica
            .borrow()
            .clone()
            .ok_or(SystemError::NotLeader)?;
        let view = self.views.borrow().clone();
        let is_given_up = view.is_some_and(|map| map.system().has_given_up(group.replica()));
        if is_given_up || !group.leadership().borrow().here {
            return Err(SystemError::NotLeader);
        }
        let version = match command {
            SystemCommand::Bootstrap { .. } => self.version.supported.last,
            _ => group.cluster_version(),
        };
        let proposal = CheckedProposal::new(version, &self.stamped(command)?)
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

    /// Completes a command with what only a node knows: the time of the proposal, and the rules of a new program's time zone. Fails
    /// while this node's clock must not be used.
    fn stamped(&self, command: &SystemCommand) -> Result<SystemCommand, SystemError> {
        let mut command = command.clone();
        let SystemCommand::ChangeSetting(change) = &mut command else {
            return Ok(command);
        };
        if let Some(proposed_at_ms) = change.proposed_at_ms() {
            let now_ms = self.clock.unix_ms();
            *proposed_at_ms = now_ms.map_err(|_| SystemError::NotLeader)?;
        }
        if let SettingChange::Protected {
            change: ProtectedChange::Program { program, .. },
            ..
        } = change
            && let Some(map) = &*self.views.borrow()
            && map.program(&program.id()).is_none()
            && let Some(rules) = ZoneRules::bundled(program.time_zone())
            && let Some(complete) = program.with_zone_rules(&rules)
        {
            *program = complete;
        }
        Ok(command)
    }

    /// Repeats a proposal at one node until it is decided there. Unless `is_first`, it begins with a pause.
    async fn propose_through(
        &self,
        node: NodeId,
        mut is_first: bool,
        command: &SystemCommand,
    ) -> Result<SystemOutcome, SystemError> {
        loop {
            if !std::mem::take(&mut is_first) {
                self.env.sleep(2 * limits::RECONNECT_PAUSE_MIN).await;
            }
            let attempt = if node == self.this {
                self.propose_locally(command).await
            } else {
                let (founding, command) = (self.founding(), command.clone());
                self.calls.propose_system(node, founding, command).await
            };
            if matches!(attempt, Ok(_) | Err(SystemError::Malformed(_))) {
                return attempt;
            }
        }
    }

    fn known_leader(&self) -> Option<NodeId> {
        let replica = self.replica.borrow();
        replica.as_ref()?.leadership().borrow().leader
    }
}
