//! Brings one group in line with the cluster view: its members, its leader, its range, its programs, its peppers, and the
//! writes that were deferred for it.
//!
//! A reconciler runs beside every replica, but only the one beside the leader acts. It takes one step at a time; the
//! next leader continues where it stopped.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use quorate_core::CoreError;
use quorate_core::ledger;
use quorate_proto::cluster::SystemCommand;
use quorate_proto::command::{Batch, Command, Split};
use quorate_proto::ids::{NodeId, ReplicaId, ShardId};
use quorate_proto::outcome::Outcome;
use quorate_proto::shard_map::{ShardInfo, ShardMap};

use super::pace::Pace;
use super::plan::{self, ShardContents};
use crate::limits;
use crate::raft::{Applied, CheckedProposal, Group, MemberChange, Members, Proposed};
use crate::system::System;

/// Starts the reconciler of one group. It runs until the replica or the node stops.
pub(crate) fn start_reconciler(group: Arc<Group>, system: Arc<System>) {
    let env = system.env.clone();
    let reconciler = Reconciler {
        group,
        system,
        heard: BTreeMap::new(),
        handover: None,
        prepared: None,
        deferred_through: 0,
        pace: Pace::default(),
    };
    env.spawn("reconciler", reconciler.run());
}

struct Reconciler {
    group: Arc<Group>,
    system: Arc<System>,
    /// When the replicas that an operation waits for last answered this leader. Monotonic time, as the next field.
    heard: BTreeMap<ReplicaId, Duration>,
    /// When this replica last tried to hand its leadership over, and to which nodes; `None` once one of them leads.
    handover: Option<(Duration, BTreeSet<NodeId>)>,
    /// The last split for which the state was flushed.
    prepared: Option<Split>,
    /// The number of the last deferred write that this replica has made.
    deferred_through: u64,
    pace: Pace,
}

impl Reconciler {
    async fn run(mut self) {
        let mut leadership = self.group.leadership();
        let mut view = self.system.views.subscribe();
        loop {
            let known = view.borrow_and_update().clone();
            let wait = known
                .as_deref()
                .and_then(|known| self.time_until_step(known));
            if wait.is_none() {
                self.prepare_split(known.as_deref()).await;
            }
            let now = leadership.borrow_and_update().clone();
            self.handover
                .take_if(|(_, nodes)| now.leader.is_some_and(|leader| nodes.contains(&leader)));
            let pause = match &known {
                Some(known) if now.here => self.reconcile(known, wait.is_none()).await,
                _ => {
                    self.heard.clear();
                    limits::RECONCILE_IDLE_INTERVAL
                }
            };
            let pause = self
                .system
                .env
                .sleep(wait.map_or(pause, |wait| wait.min(pause)));
            let shard = self.group.shard();
            let has_news = |next: &Option<Arc<ShardMap>>| match (&known, next) {
                (Some(known), Some(next)) => plan::has_changed_for(shard, known, next),
                (_, next) => next.is_some(),
            };
            let stopped = tokio::select! {
                biased;
                changed = leadership.changed() => changed.is_err(),
                changed = view.wait_for(has_news) => changed.is_err(),
                () = pause => false,
            };
            if stopped {
                return;
            }
        }
    }

    fn time_until_step(&mut self, view: &ShardMap) -> Option<Duration> {
        let info = view.shard(self.group.shard())?;
        self.pace
            .wait(view.view(), info, self.system.step_pause, &self.system.env)
    }

    /// Flushes the state before a split. Sales wait for the flush after the split, which then has little left to write.
    async fn prepare_split(&mut self, view: Option<&ShardMap>) {
        let shard = self.group.shard();
        let split = view.and_then(|view| view.shard(shard)?.splitting);
        if split.is_some() && self.prepared != split {
            self.prepared = split;
            if let Err(error) = self.group.state().flush().await {
                self.system.failure.raise(error);
            }
        }
    }

    /// Reports this shard, which a split or a merge has started and is not in the view yet, once a majority has an entry of this leader.
    async fn report_split(&self) -> Duration {
        let new_shard = self.group.shard();
        if self.group.frozen().is_some() {
            // It is no longer in the view.
            return limits::RECONCILE_IDLE_INTERVAL;
        }
        let report = SystemCommand::SplitFinished { new_shard };
        match self.group.linearize().await.is_ok() && self.system.propose(report).await.is_ok() {
            true => limits::RECONCILE_INTERVAL,
            false => limits::RECONCILE_RETRY,
        }
    }

    /// Runs one round. Returns the pause before the next one. `is_due`: whether a split or a move may begin.
    async fn reconcile(&mut self, view: &ShardMap, is_due: bool) -> Duration {
        let shard = self.group.shard();
        let Some(info) = view.shard(shard) else {
            return self.report_split().await;
        };
        if info.has_given_up(self.group.replica()) {
            return limits::RECONCILE_IDLE_INTERVAL;
        }
        if info.epoch.follows_split() {
            self.group.prevent_replay().await;
        }
        if let Err(error) = self.change_members(info, is_due).await {
            tracing::debug!(%shard, error, "the members were not changed");
        }
        let members = self.usable_members();
        let mut reports = plan::reports(view.view(), info, &members, self.system.this);
        if info.pending_repair().is_some() && !self.is_repaired(info) {
            reports.clear();
        }
        if is_due {
            reports.extend(self.silent_replicas(view, info, &members));
        }
        reports.extend(self.write_deferred(view, info).await);
        for report in reports {
            if let Err(error) = self.system.propose(report).await {
                tracing::debug!(%shard, %error, "could not report the state of the group");
                break;
            }
        }
        self.hand_over(view, info).await;
        let members = self.group.members();
        let pause = match plan::is_settled(view.view(), info, &members, self.system.this) {
            true => limits::RECONCILE_IDLE_INTERVAL,
            false => limits::RECONCILE_INTERVAL,
        };
        if shard == ShardId::SYSTEM {
            return pause;
        }
        let info = &ShardInfo {
            splitting: info.splitting.filter(|_| is_due),
            ..info.clone()
        };
        // Read only now: the steps above may have taken a while.
        let Ok(Some(proposal)) = missing(&self.group, Some(info), view, &self.system) else {
            return pause;
        };
        let pending = self.group.submit(proposal).await;
        let proposed = pending.outcome().await;
        tracing::debug!(%shard, ?proposed, "proposed the shard's range and programs");
        match proposed {
            Proposed::Applied { .. } => {
                // The followers must learn at once that a split is committed: the new shard needs their votes.
                self.group.send_heartbeats().await;
                match read_contents(&self.group) {
                    Some(Ok(it)) if it.is_deleting => limits::RECONCILE_DELETING_INTERVAL,
                    _ => pause,
                }
            }
            Proposed::NotLeader(_) | Proposed::Unknown => limits::RECONCILE_RETRY,
        }
    }

    /// Whether this replica has applied the repair of its shard, and has all its rows.
    fn is_repaired(&self, info: &ShardInfo) -> bool {
        let facts = self.group.facts();
        matches!(facts, Some(Ok(facts)) if facts.epoch >= info.epoch && !facts.is_refilling())
    }

    async fn change_members(&self, info: &ShardInfo, is_due: bool) -> Result<(), String> {
        let mut members = self.group.members();
        let mut next = plan::next_member_change(info, &members, self.group.replica());
        if let Ok(Some(MemberChange::SetVoters(_))) = next {
            // An answer from a few seconds ago may be that of a disk which has gone since.
            members = self.group.roll_call().await;
            let mut info = info.clone();
            if plan::needs_current_view(&info, &members) {
                info = self.confirmed_info().await?;
            }
            next = plan::next_member_change(&info, &members, self.group.replica());
        }
        let Some(change) = next.map_err(|outdated| outdated.to_string())? else {
            return Ok(());
        };
        let joining = info.joining.map(|joining| joining.replica.get());
        if !is_due && matches!(change, MemberChange::Add(replica, _) if Some(replica) == joining) {
            return Ok(());
        }
        tracing::info!(shard = %info.shard, ?change, "changing the members");
        self.group.change_members(change, &members).await
    }

    /// This shard in a view that has every change which the system shard had recorded when this was called.
    async fn confirmed_info(&self) -> Result<ShardInfo, String> {
        let system = &self.system;
        let outcome = system.propose(SystemCommand::ConfirmView).await;
        let version = outcome.map_err(|error| error.to_string())?.view_version;
        let mut views = system.views.subscribe();
        let arrived = async {
            let is_current = |map: &Option<Arc<ShardMap>>| {
                map.as_ref().is_some_and(|it| it.version() >= version)
            };
            let map = views.wait_for(is_current).await.ok()?.clone()?;
            map.shard(self.group.shard()).cloned()
        };
        let time_limit = system.delays().for_call(limits::SYSTEM_PROPOSAL_TIMEOUT);
        let info = system.env.timeout(time_limit, arrived).await.ok().flatten();
        let info = info.filter(|it| !it.has_given_up(self.group.replica()));
        info.ok_or_else(|| format!("view {version} has not arrived, or has given up this replica"))
    }

    /// The members, of which those whose disks hang, and learners whose disks are full, do not count as answering.
    fn usable_members(&self) -> Members {
        let mut members = self.group.members();
        for (replica, address) in &members.nodes {
            let is_learner = members.learners.contains(replica);
            let condition = self.system.contacts.condition(address.node());
            if condition.is_some_and(|it| it.disk_hangs || it.disk_full && is_learner) {
                members.answering.remove(replica);
            }
        }
        members
    }

    /// Makes the writes that the system shard has kept for this one. Returns the report that lets it drop them.
    async fn write_deferred(&mut self, view: &ShardMap, info: &ShardInfo) -> Option<SystemCommand> {
        let new = plan::deferred_for(view.view(), info, self.deferred_through);
        if let Some(last) = new.last() {
            let commands = new.iter().map(|kept| Command {
                epoch: info.epoch,
                body: kept.command(),
            });
            let proposal = proposal(commands.collect(), &self.group, &self.system).ok()?;
            if let Proposed::Applied {
                outcome: Applied::Ledger(outcomes),
                ..
            } = self.group.submit(proposal).await.outcome().await
                && !outcomes.iter().any(|it| matches!(it, Outcome::Error(_)))
            {
                self.deferred_through = last.number;
            }
        }
        let first = plan::deferred_for(view.view(), info, 0).first()?.number;
        (first <= self.deferred_through).then_some(SystemCommand::DeferredWritten {
            shard: info.shard,
            through: self.deferred_through,
        })
    }

    /// The reports that a replica does not answer for which an operation waits.
    fn silent_replicas(
        &mut self,
        view: &ShardMap,
        info: &ShardInfo,
        members: &Members,
    ) -> Vec<SystemCommand> {
        let now = self.system.env.monotonic();
        let awaited = plan::awaited_replicas(view.view(), info);
        self.heard
            .retain(|replica, _| awaited.contains_key(replica));
        let mut reports = Vec::new();
        for (replica, longest) in awaited {
            let heard_at = self.heard.entry(replica).or_insert(now);
            if replica == self.group.replica() || members.answering.contains(&replica.get()) {
                *heard_at = now;
            }
            if now.saturating_sub(*heard_at) > longest {
                let shard = info.shard;
                reports.push(SystemCommand::ReplicaSilent { shard, replica });
            }
        }
        reports
    }

    /// Hands the leadership over if the view wants another leader.
    async fn hand_over(&mut self, view: &ShardMap, info: &ShardInfo) {
        let now = self.system.env.monotonic();
        let tried_at = self.handover.as_ref().map(|(at, _)| *at);
        if tried_at.is_some_and(|at| now.saturating_sub(at) < limits::HANDOVER_PAUSE) {
            return;
        }
        if view.view().drained.contains(&self.system.this) {
            // All leaders of this node get here with the same view, and should not leave together.
            let env = &self.system.env;
            env.sleep(env.random_up_to(self.system.step_pause.min(limits::DRAIN_SPREAD_MAX)))
                .await;
        }
        let members = self.group.members();
        // A node that fewer gateways reach would hand the shard back.
        let reliable = self.system.reachable_nodes();
        let (leader, here) = (self.group.replica(), self.system.this);
        for nodes in plan::successors(view.view(), info, &members, leader, here) {
            if self.group.hand_over(&(&nodes & &reliable)).await {
                self.handover = Some((now, nodes));
                return;
            }
        }
    }
}

/// Gives a shard that this node leads the range, programs and peppers that it lacks. Returns whether it has them now.
pub(crate) async fn catch_up(group: Arc<Group>, system: Arc<System>) -> bool {
    let Some(view) = system.views.borrow().clone() else {
        return true;
    };
    // The reconciler begins a split, when it is due.
    let info = view.shard(group.shard()).map(|info| ShardInfo {
        splitting: None,
        ..info.clone()
    });
    match missing(&group, info.as_ref(), &view, &system) {
        Ok(None) => true,
        Ok(Some(proposal)) => {
            let proposed = async { group.submit(proposal).await.outcome().await };
            let time_limit = system.delays().for_write(limits::LINEARIZE_TIMEOUT);
            let proposed = system.env.timeout(time_limit, proposed);
            matches!(proposed.await, Ok(Proposed::Applied { .. }))
        }
        Err(CannotPropose) => false,
    }
}

/// This replica's state or this node's clock cannot be used now.
pub(super) struct CannotPropose;

/// The proposal with the range and programs that a data shard lacks; `None` if it has them.
fn missing(
    group: &Group,
    info: Option<&ShardInfo>,
    view: &ShardMap,
    system: &System,
) -> Result<Option<CheckedProposal>, CannotPropose> {
    let contents = read_contents(group).ok_or(CannotPropose)?;
    let contents = contents.map_err(|error| {
        system.failure.read_failed(group.shard(), &error);
        CannotPropose
    })?;
    let programs = view.view().all_programs();
    let commands = plan::missing_commands(info, programs, view.view().peppers, &contents);
    let is_missing = !commands.is_empty();
    is_missing
        .then(|| proposal(commands, group, system))
        .transpose()
}

pub(super) fn proposal(
    commands: Vec<Command>,
    group: &Group,
    system: &System,
) -> Result<CheckedProposal, CannotPropose> {
    // Without the time, this node hands its leadership over, and the next leader proposes them.
    let time_ms = system.clock.unix_ms().map_err(|_| CannotPropose)?;
    let proposal = CheckedProposal::new(group.cluster_version(), &Batch { time_ms, commands });
    proposal.map_err(|error| {
        tracing::error!(shard = %group.shard(), %error, "cannot propose what the cluster view has for the shard");
        CannotPropose
    })
}

fn read_contents(group: &Group) -> Option<Result<ShardContents, CoreError>> {
    group.state().read(|state, _| {
        let facts = ledger::facts(state, group.shard())?;
        Ok(ShardContents {
            epoch: facts.epoch,
            peppers: facts.peppers,
            is_deleting: facts.deleting_after.is_some(),
            programs: ledger::programs(state, group.shard())?,
        })
    })
}
