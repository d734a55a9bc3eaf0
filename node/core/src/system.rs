//! The system shard: nodes, placement, operations, programs and settings.
//!
//! Its state is one row, the cluster view. Invariants: the version of the view increases by one with every actual
//! change and never otherwise; a replica id is never used on two disks; at most one replica of a shard is being
//! refilled; a refused command changes nothing and gives the reason as a sentence.

mod approval;
mod bootstrap;
mod deferred;
mod disks;
mod goal;
mod leaders;
mod legacy;
mod merges;
mod nodes;
mod operations;
mod pepper;
mod planner;
mod portals;
mod programs;
mod repair;
mod restore;
mod splits;
mod upgrade;

use std::num::NonZeroU32;

use quorate_proto::{
    cluster::{ClusterView, SessionLimit, SettingChange, ShardInfo, SystemCommand, SystemOutcome},
    ids::{ClusterVersion, FoundingId, NodeId, ReplicaId, ShardId, SiteType},
};

use crate::{
    codec,
    error::CoreError,
    keys,
    ledger::{self, versions},
    state::{Overlay, StateReader},
};

pub use bootstrap::first_hosts;
pub use programs::must_be_immediate;
pub use repair::repaired_view;

/// The cluster view; `None` before the cluster has been formed.
///
/// # Errors
/// The state cannot be read, or is damaged.
pub fn view(state: &dyn StateReader) -> Result<Option<ClusterView>, CoreError> {
    ledger::load(state, &keys::cluster_view())
}

/// What a command does: the changed view, or `None` if nothing changes. The error is the refusal, as a sentence.
type Decided = Result<Option<ClusterView>, String>;

/// Applies one command of an entry with this version, which becomes that of a new or migrated cluster. Otherwise the cluster view has
/// the version by which commands are decided: that of the entry, or a later one if it has just risen.
///
/// # Errors
/// The state cannot be read, or is damaged.
pub fn apply(
    overlay: &mut Overlay<'_>,
    version: ClusterVersion,
    command: &SystemCommand,
) -> Result<SystemOutcome, CoreError> {
    let current = view(&*overlay)?;
    if let (None, SystemCommand::AdoptView(view)) = (&current, command) {
        overlay.put(keys::cluster_view(), codec::encode(&**view));
        return Ok(SystemOutcome {
            view_version: view.version,
            ..SystemOutcome::default()
        });
    }
    let view_version = current.as_ref().map_or(0, |view| view.version);
    let must_wait = current
        .as_ref()
        .and_then(|view| nodes::must_wait(view, command));
    if must_wait.is_some() {
        return Ok(SystemOutcome {
            refused: must_wait,
            view_version,
            refused_for_now: true,
            ..SystemOutcome::default()
        });
    }
    let plan = current.as_ref().map(|view| operations::plan(view, command));
    let has_kept_goal = current.as_ref().is_some_and(versions::keeps_placement_goal);
    let (refused, view_version) = match decide(current, version, command) {
        Ok(None) => (None, view_version),
        Ok(Some(mut changed)) => {
            disks::advance(&mut changed);
            repair::advance(&mut changed);
            operations::advance(&mut changed);
            upgrade::advance(&mut changed);
            if versions::keeps_placement_goal(&changed) {
                if !has_kept_goal {
                    legacy::pin_uneven_leaders(&mut changed);
                }
                goal::advance(&mut changed);
            }
            changed.version = view_version + 1;
            overlay.put(keys::cluster_view(), codec::encode(&changed));
            (None, changed.version)
        }
        Err(why) => (Some(why), view_version),
    };
    Ok(SystemOutcome {
        plan: plan.filter(|_| refused.is_none()).unwrap_or_default(),
        refused,
        view_version,
        ..SystemOutcome::default()
    })
}

fn decide(
    current: Option<ClusterView>,
    version: ClusterVersion,
    command: &SystemCommand,
) -> Decided {
    let Some(view) = current else {
        return match command {
            SystemCommand::Bootstrap {
                cluster_id,
                fingerprint,
                shards,
                nodes,
            } => bootstrap::first_view(cluster_id, fingerprint, *shards, nodes, version).map(Some),
            _ => Err("the cluster has not been created yet".to_owned()),
        };
    };
    match command {
        SystemCommand::Bootstrap { .. }
        | SystemCommand::AdoptView(_)
        | SystemCommand::ConfirmView => Ok(None),
        SystemCommand::Migrate => Ok(upgrade::migrate(view, version)),
        SystemCommand::AdoptGoal(goal) => goal::adopt(view, goal),
        SystemCommand::RegisterNode {
            node,
            fingerprint,
            has_system_replica,
        } => nodes::register(view, node, fingerprint, *has_system_replica),
        SystemCommand::ShardFormed { shard, replica } => shard_formed(view, *shard, *replica),
        SystemCommand::ReplicaFilled { shard, replica } => replica_filled(view, *shard, *replica),
        SystemCommand::ReplicaLeft { shard, replica } => replica_left(view, *shard, *replica),
        SystemCommand::ReplicaReady { shard, replica } => {
            operations::replica_ready(view, *shard, *replica)
        }
        SystemCommand::ReplicaSilent { shard, replica } => {
            operations::replica_silent(view, *shard, *replica)
        }
        SystemCommand::LeaderTransferred { shard, node } => {
            operations::leader_transferred(view, *shard, *node)
        }
        SystemCommand::NodeSilent { node } => operations::node_silent(view, *node),
        SystemCommand::NodeAnswers { node } => operations::node_answers(view, *node),
        SystemCommand::SplitFinished { new_shard } => operations::split_finished(view, *new_shard),
        SystemCommand::ShardOutgrown { shard, epoch } => {
            operations::shard_outgrown(view, *shard, *epoch)
        }
        SystemCommand::NameFounding { founding } => Ok(name_founding(view, *founding)),
        SystemCommand::DateLoss { repairs, at_ms } => Ok(date_loss(view, *repairs, *at_ms)),
        SystemCommand::UpdateZoneRules { time_zone, rules } => {
            Ok(programs::update_zone_rules(view, time_zone, rules))
        }
        SystemCommand::NodesUnresponsive { nodes } => Ok(nodes::unresponsive(view, nodes)),
        SystemCommand::DeferredWritten { shard, through } => {
            Ok(deferred::written(view, *shard, *through))
        }
        SystemCommand::ChangeSetting(change) => change_setting(view, change),
    }
}

fn change_setting(view: ClusterView, change: &SettingChange) -> Decided {
    match change {
        SettingChange::Protected {
            change,
            operator,
            proposed_at_ms,
        } => {
            restore::check_complete(&view)?;
            approval::propose(view, change, operator, *proposed_at_ms)
        }
        SettingChange::Approve {
            number,
            operator,
            proposed_at_ms,
        } => {
            restore::check_complete(&view)?;
            approval::approve(view, *number, operator, *proposed_at_ms)
        }
        SettingChange::Discard { number } => approval::discard(view, *number),
        SettingChange::LimitSessions {
            site_type,
            terminals_max,
        } => Ok(limit_sessions(view, *site_type, *terminals_max)),
        SettingChange::StartOperation {
            kind,
            operator,
            dry_run,
        } => operations::start(view, *kind, operator, *dry_run),
        SettingChange::ChangeGoal {
            change,
            operator,
            dry_run,
        } => goal::change(view, change, operator, *dry_run),
        SettingChange::CancelOperation { number } => operations::cancel(view, *number),
        SettingChange::HoldVersion { held } => upgrade::hold(view, *held),
        SettingChange::FinishUpgrade => upgrade::finish(view),
        SettingChange::Checkpoint => Ok(None),
        SettingChange::NamePepper { name } => Ok(pepper::name(view, *name)),
        SettingChange::ReplacePepper {
            name,
            proposed_at_ms,
        } => pepper::replace(view, *name, *proposed_at_ms),
        SettingChange::RetirePepper { proposed_at_ms } => pepper::retire(view, *proposed_at_ms),
        SettingChange::RetireCountedPepper {
            name,
            abandon_sales,
            proposed_at_ms,
        } => pepper::retire_counted(view, *name, *abandon_sales, *proposed_at_ms),
        SettingChange::Defer {
            write,
            proposed_at_ms,
        } => deferred::add(view, write, *proposed_at_ms),
        SettingChange::RepairShards {
            repair,
            proposed_at_ms,
        } => repair::repair_shards(view, repair, *proposed_at_ms),
        SettingChange::ExpectArchive { expected } => Ok(expect_archive(view, *expected)),
        SettingChange::GuardDesk(guards) => {
            let desk_guards = Some(*guards).filter(|it| *it != Default::default());
            Ok((desk_guards != view.desk_guards).then_some(ClusterView {
                desk_guards,
                ..view
            }))
        }
        SettingChange::SetPortal(portal) => portals::set(view, portal),
        SettingChange::AdvanceTrust { from, to } => {
            Ok((view.trust == *from).then_some(ClusterView {
                trust: Some(*to),
                ..view
            }))
        }
        SettingChange::BeginRestore { backup } => restore::begin(view, *backup),
        SettingChange::FinishRestore { backup, settings } => {
            restore::finish(view, *backup, settings)
        }
    }
}

/// `None` if nothing changes.
fn expect_archive(mut view: ClusterView, expected: bool) -> Option<ClusterView> {
    let is_kept = expected || crate::ledger::versions::remembers_declined_archive(&view);
    let decision = is_kept.then_some(expected);
    (view.archive_expected != decision).then(|| {
        view.archive_expected = decision;
        view
    })
}

/// `None` if the cluster has its id.
fn name_founding(mut view: ClusterView, founding: FoundingId) -> Option<ClusterView> {
    view.founding.is_none().then(|| {
        view.founding = Some(founding);
        view
    })
}

/// `None` if the loss has its date, or a later repair has made this one too early.
fn date_loss(mut view: ClusterView, repairs: u64, at_ms: i64) -> Option<ClusterView> {
    (view.loss_dated_ms.is_none() && view.repairs() == repairs).then(|| {
        view.loss_dated_ms = Some(at_ms);
        view
    })
}

/// `None` if the limit is as it was.
fn limit_sessions(
    mut view: ClusterView,
    site_type: SiteType,
    terminals_max: Option<NonZeroU32>,
) -> Option<ClusterView> {
    if view.terminals_max(site_type) == terminals_max {
        return None;
    }
    let mut limits = view.session_limits.take().unwrap_or_default();
    limits.retain(|limit| limit.site_type != site_type);
    limits.extend(terminals_max.map(|terminals_max| SessionLimit {
        site_type,
        terminals_max,
    }));
    limits.sort_by_key(|limit| limit.site_type);
    view.session_limits = (!limits.is_empty()).then_some(limits);
    Some(view)
}

/// Notes that a shard's group exists. A late or repeated report changes nothing.
fn shard_formed(mut view: ClusterView, shard: ShardId, replica: ReplicaId) -> Decided {
    let forming = &mut shard_mut(&mut view, shard)?.forming;
    let has_formed = forming.take_if(|forming| *forming == replica).is_some();
    Ok(has_formed.then_some(view))
}

/// Notes that a replica has its data and its vote. A late or repeated report changes nothing.
fn replica_filled(mut view: ClusterView, shard: ShardId, replica: ReplicaId) -> Decided {
    let info = shard_mut(&mut view, shard)?;
    if !info.refilling.contains(&replica) {
        return Ok(None);
    }
    info.refilling.retain(|other| *other != replica);
    if let Some(repair) = &mut info.repair {
        repair.pending = None;
    }
    disks::forget_replaced(&mut view, shard);
    Ok(Some(view))
}

/// Notes that a replica which was removed has lost its vote, so that its node may delete it. A late or repeated report changes nothing.
fn replica_left(mut view: ClusterView, shard: ShardId, replica: ReplicaId) -> Decided {
    let info = shard_mut(&mut view, shard)?;
    if info.leaving.take_if(|it| *it == replica).is_none() {
        return Ok(None);
    }
    // While another replica is being refilled, the group may still count on the absent one that it replaces.
    if info.refilling.is_empty() {
        disks::forget_replaced(&mut view, shard);
    }
    Ok(Some(view))
}

fn check_known(view: &ClusterView, node: NodeId) -> Result<(), String> {
    match view.nodes.iter().any(|info| info.id == node) {
        true => Ok(()),
        false => Err(format!("there is no node {node}")),
    }
}

fn shard_mut(view: &mut ClusterView, shard: ShardId) -> Result<&mut ShardInfo, String> {
    let info = view.shards.iter_mut().find(|info| info.shard == shard);
    info.ok_or_else(|| format!("there is no shard {shard}"))
}

#[cfg(test)]
mod tests;
