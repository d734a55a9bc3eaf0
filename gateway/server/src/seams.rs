//! The part of a gateway that routes, sends and repeats commands and queries, for simulators.
//!
//! It is the production code over connections that the simulator provides. Sessions, national IDs and the public API
//! come before it and are not included.

use std::{sync::Arc, time::Duration};

use quorate_gateway_admin::status::cluster_status;
use quorate_gateway_router::{
    dispatch::{Answered, CallError, Dispatcher},
    nodes::{self, Nodes},
    retry::Failure,
};
use quorate_gateway_view::{
    directory::{Directory, Target},
    sites::{Audience, Snapshot},
};
use quorate_link::{Env, TaskHandle};
use quorate_proto::{
    admin::{
        GetStatusResponse, LostShard, MendRepairRequest, MendRepairResponse, RepairShardsResponse,
    },
    cluster::SettingChange,
    command::CommandBody,
    ids::{CitizenKey, RingPosition},
    internal::GatewaySighting,
    outcome::{CommandError, Outcome},
    query::{Answer, Query},
    v1::LogPosition,
};

pub use quorate_gateway_router::dispatch::RecordKeys;
pub use quorate_gateway_router::nodes::GrpcDial;
pub use quorate_gateway_router::nodes::dial::{
    Dial, Incoming, LinkError, NodeCallError, NodeConnection, SystemError,
};
pub use quorate_gateway_router::nodes::repair::RepairError;

/// Why there is no answer.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DispatchError {
    /// The command or query is wrong. Nothing was written, and repeating it cannot help.
    #[error("rejected: {0:?}")]
    Rejected(CommandError),
    /// Nothing was written.
    #[error("not done: {0}")]
    NotDone(String),
    /// It may have been recorded. Repeating it with the same request id is safe and returns the outcome.
    #[error("the outcome is unknown")]
    OutcomeUnknown,
}

/// Sends commands and queries to the shards of one cluster.
pub struct Dispatch {
    dispatcher: Dispatcher,
    snapshot: Arc<Snapshot>,
    nodes_task: TaskHandle,
}

impl Drop for Dispatch {
    fn drop(&mut self) {
        self.nodes_task.abort();
        self.dispatcher.nodes.close();
    }
}

impl Dispatch {
    /// Starts to connect to the cluster through `seeds` (`host:port`). Stops when dropped.
    pub fn start(cluster_id: &str, seeds: Vec<String>, dial: Arc<dyn Dial>, env: Env) -> Dispatch {
        let directory = Arc::new(Directory::new(cluster_id));
        let snapshot = Arc::new(Snapshot::new(env.clone(), Audience::Terminals));
        let nodes = Nodes::new(nodes::Context {
            cluster_id: cluster_id.to_owned(),
            directory: directory.clone(),
            snapshot: snapshot.clone(),
            dial,
            sends_commands: true,
            activity: None,
            reach: nodes::Reach::default(),
            env: env.clone(),
        });
        let nodes_task = env.spawn("nodes", nodes.clone().run(seeds));
        Dispatch {
            dispatcher: Dispatcher {
                directory,
                nodes,
                env,
            },
            snapshot,
            nodes_task,
        }
    }

    /// Whether a leader of every shard is known.
    pub fn is_ready(&self) -> bool {
        self.dispatcher.directory.is_complete()
    }

    /// As [`Dispatch::read`], for a shard without a leader: its reachable replicas answer from what they have applied.
    ///
    /// # Errors
    /// See [`DispatchError`].
    pub async fn read_any_replica(
        &self,
        position: RingPosition,
        query: &Query,
        deadline: Duration,
    ) -> Result<(Answer, LogPosition), DispatchError> {
        let target = Target::Position(position);
        answer(
            self.dispatcher
                .read_any_replica(target, query, deadline)
                .await,
        )
    }

    /// Sends a command to the shard that owns `position`, which decides and records it. `deadline` is by the monotonic
    /// clock.
    ///
    /// # Errors
    /// See [`DispatchError`].
    pub async fn write(
        &self,
        position: RingPosition,
        command: &CommandBody,
        deadline: Duration,
    ) -> Result<(Outcome, LogPosition), DispatchError> {
        let target = Target::Position(position);
        answer(self.dispatcher.write(target, command, deadline).await)
    }

    /// Sends a query to the shard that owns `position`, which answers it. `deadline` is by the monotonic clock.
    ///
    /// # Errors
    /// See [`DispatchError`].
    pub async fn read(
        &self,
        position: RingPosition,
        query: &Query,
        deadline: Duration,
    ) -> Result<(Answer, LogPosition), DispatchError> {
        let target = Target::Position(position);
        answer(self.dispatcher.read(target, query, deadline).await)
    }

    /// As [`Dispatch::write`], about a person. `command` makes the command for the key under the current pepper.
    ///
    /// # Errors
    /// See [`DispatchError`].
    pub async fn write_about(
        &self,
        keys: &RecordKeys,
        command: impl Fn(CitizenKey) -> CommandBody,
        deadline: Duration,
    ) -> Result<(Outcome, LogPosition), DispatchError> {
        answer(self.dispatcher.write_about(keys, command, deadline).await)
    }

    /// As [`Dispatch::read`], about a person. `query` makes the query for the key under the current pepper.
    ///
    /// # Errors
    /// See [`DispatchError`].
    pub async fn read_about(
        &self,
        keys: &RecordKeys,
        query: impl Fn(CitizenKey) -> Query,
        deadline: Duration,
    ) -> Result<(Answer, LogPosition), DispatchError> {
        answer(self.dispatcher.read_about(keys, query, deadline).await)
    }

    /// The status that an operator gets through this gateway; `None` before it has found the cluster. `deadline` is by the monotonic
    /// clock.
    pub async fn status(&self, deadline: Duration) -> Option<GetStatusResponse> {
        let map = self.dispatcher.directory.view()?;
        let own = GatewaySighting {
            connected: true,
            ..GatewaySighting::default()
        };
        Some(cluster_status(&self.dispatcher, &self.snapshot, own, &map, deadline).await)
    }

    /// The shards without a majority, and how they would be repaired.
    ///
    /// # Errors
    /// See [`RepairError`].
    pub async fn plan_repair(&self) -> Result<Vec<LostShard>, RepairError> {
        let planned = self.dispatcher.nodes.plan_repair(&[]).await;
        planned.map(|plan| plan.shards)
    }

    /// Records the sales that nodes have kept of replicas which repairs gave up. `deadline` is by the monotonic clock.
    ///
    /// # Errors
    /// See [`RepairError`].
    pub async fn mend_repair(
        &self,
        request: &MendRepairRequest,
        deadline: Duration,
    ) -> Result<MendRepairResponse, RepairError> {
        self.dispatcher.mend_repair(request, deadline).await
    }

    /// Repairs the shards of a plan, and waits until each has a leader. `deadline` is by the monotonic clock.
    ///
    /// # Errors
    /// See [`RepairError`].
    pub async fn repair(
        &self,
        planned: &[LostShard],
        deadline: Duration,
    ) -> Result<RepairShardsResponse, RepairError> {
        self.dispatcher
            .nodes
            .repair(planned, "operator", deadline)
            .await
    }

    /// Proposes a command to the system shard. Returns the version of the view that contains the change.
    ///
    /// # Errors
    /// See [`SystemError`].
    pub async fn propose(
        &self,
        command: &SettingChange,
        time_limit: Duration,
    ) -> Result<u64, SystemError> {
        let proposed = self.dispatcher.nodes.propose(command, time_limit).await;
        proposed.map(|outcome| outcome.view_version)
    }
}

fn answer<T>(answered: Result<Answered<T>, CallError>) -> Result<(T, LogPosition), DispatchError> {
    match answered {
        Ok(answered) => Ok((answered.answer, answered.position)),
        Err(CallError::Rejected(error)) => Err(DispatchError::Rejected(error)),
        Err(CallError::Failed(Failure::OutcomeUnknown)) => Err(DispatchError::OutcomeUnknown),
        Err(CallError::Failed(failure)) => Err(DispatchError::NotDone(format!("{failure:?}"))),
    }
}
