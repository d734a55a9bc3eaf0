//! Proposes changes of settings to the system shard.
//!
//! Only its leader can decide them, so a proposal is repeated at the nodes that host it. Proposing a change twice is safe.

use std::{pin::pin, time::Duration};

use quorate_proto::{
    cluster::{ProtectedChange, SettingChange, SystemOutcome},
    encoding,
    ids::{NodeId, ShardId},
    internal::ProposeSystemRequest,
    shard_map::ShardMap,
};

use super::{Context, Nodes, dial::SystemError, reach};
use crate::limits;

impl Nodes {
    /// Proposes a command to the system shard: to its leader first, if known, then to its other replicas, until one decides it.
    pub async fn propose(
        &self,
        command: &SettingChange,
        time_limit: Duration,
    ) -> Result<SystemOutcome, SystemError> {
        let Context { directory, env, .. } = &*self.context;
        let started = env.monotonic();
        let deadline = started + time_limit;
        let mut maybe_done = false;
        let failure = loop {
            let seen = directory.revision();
            let mut failure = SystemError::Unavailable;
            let hosts = match directory.view().map(|map| self.hosts_for(command, &map)) {
                Some(Ok(hosts)) => hosts,
                Some(Err(error)) => {
                    failure = error;
                    Vec::new()
                }
                None => Vec::new(),
            };
            for node in hosts {
                match self.propose_to(node, command, deadline).await {
                    // It may be refused because an earlier attempt succeeded.
                    Ok(outcome) if outcome.refused.is_some() && maybe_done => {
                        return Err(SystemError::OutcomeUnknown);
                    }
                    Ok(SystemOutcome {
                        refused: Some(why), ..
                    }) => return Err(SystemError::Refused(why)),
                    Ok(outcome) => return Ok(outcome),
                    Err(SystemError::Unavailable) => {}
                    Err(SystemError::OutcomeUnknown) => maybe_done = true,
                    Err(error) => return Err(error),
                }
            }
            let now = env.monotonic();
            let time_left = deadline.saturating_sub(now + limits::PROPOSAL_TIME_MIN);
            let stays_refused = matches!(failure, SystemError::Refused(_))
                && now >= started + limits::LOSS_PATIENCE;
            if time_left.is_zero() || stays_refused {
                break failure;
            }
            let pause = limits::NO_LEADER_PAUSE_MAX.min(time_left);
            let _ = env.timeout(pause, directory.changed_since(seen)).await;
        };
        Err(if maybe_done {
            SystemError::OutcomeUnknown
        } else {
            failure
        })
    }

    /// The nodes at which the command may be proposed now, the leader first.
    fn hosts_for(
        &self,
        command: &SettingChange,
        map: &ShardMap,
    ) -> Result<Vec<NodeId>, SystemError> {
        if schedules_rules(command, map) {
            self.check_spread(map)?;
        }
        let leader = self.context.directory.leader(ShardId::SYSTEM);
        // A leader that a repair has given up may not know it yet.
        let leader = leader
            .filter(|it| !map.system().has_given_up(it.replica))
            .map(|it| it.node);
        let hosts = map.system().placed().map(|(_, node)| node);
        let others = hosts.filter(|node| Some(*node) != leader && !self.is_silent(*node));
        Ok(leader.into_iter().chain(others).collect())
    }

    /// Refuses a scheduled change if the nodes that would miss it could sell without it (see [`reach`]).
    fn check_spread(&self, map: &ShardMap) -> Result<(), SystemError> {
        let would_miss = |node| !self.is_open(node) || map.view().unresponsive.contains(&node);
        if !reach::is_quorum(map, would_miss) {
            return Ok(());
        }
        if reach::is_system_majority(map, would_miss) {
            return Err(SystemError::Unavailable);
        }
        let missing = map.nodes().filter(|info| would_miss(info.id));
        let missing: Vec<String> = missing.map(|info| info.id.to_string()).collect();
        Err(SystemError::Refused(format!(
            "nodes {} do not answer, and could go on selling by the old rules: start or remove them, or make the change \
             immediate, which does not require that all shards have it in time",
            missing.join(", ")
        )))
    }

    /// Waits for the leader until the deadline. Any other node should refuse at once, and is given up soon.
    async fn propose_to(
        &self,
        node: NodeId,
        command: &SettingChange,
        deadline: Duration,
    ) -> Result<SystemOutcome, SystemError> {
        let env = &self.context.env;
        let connection = self.connected(node).or(Err(SystemError::Unavailable))?;
        let request = ProposeSystemRequest {
            change: encoding::encode(command).into(),
        };
        let started = env.monotonic();
        if started >= deadline {
            return Err(SystemError::Unavailable);
        }
        let mut call = pin!(connection.propose(request, deadline - started));
        let response = loop {
            let time_left = deadline.saturating_sub(env.monotonic());
            let interval = time_left.min(limits::RECONSIDER_INTERVAL);
            if let Ok(answered) = env.timeout(interval, &mut call).await {
                break answered?;
            }
            let now = env.monotonic();
            let is_silent = now >= started + limits::PROPOSAL_REFUSAL_TIMEOUT
                && self.leader_of(ShardId::SYSTEM) != Some(node);
            if is_silent {
                self.set_silent(node, Some(&connection));
            }
            if is_silent || now >= deadline {
                return Err(SystemError::OutcomeUnknown);
            }
        };
        encoding::decode_lenient("outcome of a proposal", &response.outcome)
            .map_err(|_| SystemError::OutcomeUnknown)
    }
}

/// Whether the command changes a program at an instant that all shards must know in advance.
fn schedules_rules(command: &SettingChange, map: &ShardMap) -> bool {
    let change = match command {
        SettingChange::Protected { change, .. } => Some(change),
        SettingChange::Approve { number, .. } => {
            let mut pending = map.view().pending_changes.iter();
            pending.find(|it| it.number == *number).map(|it| &it.change)
        }
        _ => None,
    };
    matches!(
        change,
        Some(ProtectedChange::Program { program, immediate: false, .. }) if map.program(&program.id()).is_some()
    )
}
