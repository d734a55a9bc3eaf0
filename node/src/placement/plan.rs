//! Compares the cluster view with what is here and decides on the next step.
//!
//! Pure: nothing here waits, reads a clock or changes anything.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use quorate_core::limits::REPLICAS;
use quorate_proto::cluster::{ClusterView, SystemCommand};
use quorate_proto::command::{Command, CommandBody};
use quorate_proto::deferred::Deferred;
use quorate_proto::ids::{Epoch, NodeId, ReplicaId, ShardId};
use quorate_proto::operation::OperationKind;
use quorate_proto::pepper::Peppers;
use quorate_proto::program::Program;
use quorate_proto::shard_map::{ShardInfo, ShardMap};

use crate::limits;
use crate::raft::{MemberAddress, MemberChange, Members};
use crate::shard::Hosted;

/// A replica that this node creates unless it exists, and whose group it may have to form.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct NewReplica {
    pub(super) hosted: Hosted,
    /// The group's first members, if this replica forms the group.
    pub(super) form: Option<BTreeMap<u64, MemberAddress>>,
}

/// This node, its disk and the replicas on it.
#[derive(Clone, Debug)]
pub(super) struct LocalNode {
    pub(super) node: NodeId,
    /// Identifies the disk.
    pub(super) incarnation: u64,
    /// The replica of each shard that has one here.
    pub(super) replicas: BTreeMap<ShardId, ReplicaId>,
}

/// The replicas that this node must create or form according to the view: `shards`, and the incarnation of this node's
/// disk that the view knows.
///
/// There are none until the view knows the current disk. An older view still places the replicas that were lost with
/// the previous disk, and their ids must never be used again.
pub(super) fn missing_replicas<'v>(
    known_incarnation: Option<u64>,
    shards: impl IntoIterator<Item = &'v ShardInfo>,
    local: &LocalNode,
) -> Vec<NewReplica> {
    if known_incarnation != Some(local.incarnation) {
        return Vec::new();
    }
    let mut missing = Vec::new();
    for info in shards {
        let mut placed = info.placed();
        let Some((replica, _)) = placed.find(|(_, node)| *node == local.node) else {
            continue;
        };
        let forms = info.forming == Some(replica);
        if forms || !local.replicas.contains_key(&info.shard) {
            missing.push(NewReplica {
                hosted: Hosted {
                    shard: info.shard,
                    replica,
                    range: info.range,
                    epoch: info.epoch,
                },
                form: forms.then(|| members_of(info.replicas.iter().copied())),
            });
        }
    }
    missing
}

/// The replicas on this node that were replaced or given up, and can be deleted.
///
/// While the voters of the shard are changing, its group may still have a former replica. An older view may not know a
/// replica that is here; it knows every replica with an id below the next one.
pub(super) fn surplus_replicas<'v>(
    shards: impl IntoIterator<Item = &'v ShardInfo>,
    local: &LocalNode,
) -> Vec<(ShardId, ReplicaId)> {
    let surplus = shards.into_iter().filter_map(|info| {
        let here = *local.replicas.get(&info.shard)?;
        let is_placed = info.placed().any(|(replica, _)| replica == here);
        let is_surplus = !is_placed && here < info.next_replica_id && !info.is_changing_voters();
        is_surplus.then_some((info.shard, here))
    });
    surplus.collect()
}

/// The replicas on a disk that has returned which were replaced in its absence. They have to make room for new ones.
///
/// The view gives a returning disk every replica back that a group may still have, so no group has these.
pub(super) fn outdated_replicas(
    view: &ClusterView,
    local: &LocalNode,
) -> Vec<(ShardId, ReplicaId)> {
    let mut nodes = view.nodes.iter();
    let is_current = nodes.any(|it| (it.id, it.incarnation) == (local.node, local.incarnation));
    let outdated = view
        .shards
        .iter()
        .filter(|_| is_current)
        .filter_map(|info| {
            let here = *local.replicas.get(&info.shard)?;
            (here < info.replica_on(local.node)?).then_some((info.shard, here))
        });
    outdated.collect()
}

/// This node's replica of the system shard in a new cluster; `None` if the node is not one of the `founders`.
///
/// Replicas are numbered in the order of the founders, and the first one forms the group.
pub(super) fn founding_replica(founders: &[NodeId], this: NodeId) -> Option<NewReplica> {
    let members: BTreeMap<u64, MemberAddress> = (1..)
        .zip(founders)
        .map(|(replica, node)| (replica, MemberAddress(node.get())))
        .collect();
    let (replica, _) = members.iter().find(|(_, address)| address.node() == this)?;
    let replica = *replica;
    Some(NewReplica {
        hosted: Hosted {
            shard: ShardId::SYSTEM,
            replica: ReplicaId::new(replica),
            range: None,
            epoch: Epoch(0),
        },
        form: (replica == 1).then_some(members),
    })
}

/// The group's members have moved on from the view that is known here.
#[derive(Clone, Copy, Debug, thiserror::Error, PartialEq, Eq)]
#[error("the group's members are newer than the known cluster view")]
pub(super) struct ViewOutdated;

/// The next change from the group's current members towards those in the view. `leader` is the replica that makes it.
///
/// Learners that are not in the view are removed first. Then missing replicas are added as learners. Once those that are
/// to vote have caught up, the replicas in the view become the voters in one step. A leader that is not among them keeps
/// its vote until another one leads.
///
/// That step needs a majority of the old voters and one of the new voters, and cannot be taken back. So it is taken only while both
/// answer: a replica that has caught up may be gone by now.
///
/// A step that an earlier leader has left half done is ended before anything else changes. openraft would keep its old voters, which
/// may be gone, and add a third set to the two. And all leaders, of any release, must end it in the same way.
///
/// # Errors
/// The group is newer than the view. Nothing is changed; a newer view will arrive.
pub(super) fn next_member_change(
    info: &ShardInfo,
    current: &Members,
    leader: ReplicaId,
) -> Result<Option<MemberChange>, ViewOutdated> {
    let voters = current.voters();
    // Every later move brings in an unknown replica, or the one that is joining. For removals, see `needs_current_view`.
    let is_newer = |id: &u64| *id >= info.next_replica_id.get();
    let joining = info.joining.map(|joining| joining.replica.get());
    if current.nodes.keys().any(is_newer) || joining.is_some_and(|id| voters.contains(&id)) {
        return Err(ViewOutdated);
    }
    if !voters.contains(&leader.get()) {
        // It is about to hand over its leadership.
        return Ok(None);
    }
    let placed = members_of(info.placed());
    let learners = current.learners.iter().copied();
    let unwanted: BTreeSet<u64> = learners.filter(|id| !placed.contains_key(id)).collect();
    if !current.is_joint() && !unwanted.is_empty() {
        return Ok(Some(MemberChange::Remove(unwanted)));
    }
    let next_voters = current.next_voters.clone();
    if let Some((replica, address)) = placed
        .iter()
        .find(|(id, _)| !current.nodes.contains_key(id))
    {
        let add = MemberChange::Add(*replica, *address);
        return Ok(Some(next_voters.map_or(add, MemberChange::SetVoters)));
    }
    let mut wanted = voters_of(info);
    if voters == wanted && !current.is_joint() {
        return Ok(None);
    }
    let mut gaining = current.learners.intersection(&wanted);
    let answers = |replica: &u64| *replica == leader.get() || current.answering.contains(replica);
    if !gaining.all(|replica| current.has_caught_up(*replica) && answers(replica)) {
        return Ok(None);
    }
    if !wanted.contains(&leader.get()) {
        if wanted.is_subset(&voters) {
            return Ok(None);
        }
        wanted.insert(leader.get());
    }
    let has_majority =
        |set: &BTreeSet<u64>| 2 * set.iter().filter(|it| answers(it)).count() > set.len();
    let next = next_voters.unwrap_or(wanted);
    let is_safe = has_majority(&next) && (current.is_joint() || has_majority(&voters));
    Ok(is_safe.then_some(MemberChange::SetVoters(next)))
}

/// Whether the leader may change the voters only by a view that the system shard has confirmed after `current` was read.
///
/// A group that has shrunk looks like one that has yet to grow. By an older view, its leader would give a vote back to a replica that
/// is about to be deleted. No group shrinks below [`REPLICAS`], so one that grows back after a repair needs no confirmation.
pub(super) fn needs_current_view(info: &ShardInfo, current: &Members) -> bool {
    !current.is_joint() && info.replicas.len() > current.voters().len().max(REPLICAS)
}

/// To which nodes the replica `leader` on node `here` hands its shard over, the preferred ones first. None if it stays.
///
/// These nodes have almost the whole log: the shard accepts nothing until its next leader has the rest.
pub(super) fn successors(
    view: &ClusterView,
    info: &ShardInfo,
    current: &Members,
    leader: ReplicaId,
    here: NodeId,
) -> Vec<BTreeSet<NodeId>> {
    let voters = current.voters();
    let ready = info.replicas.iter().filter(|(replica, node)| {
        *node != here && voters.contains(&replica.get()) && current.has_caught_up(replica.get())
    });
    let ready: BTreeSet<NodeId> = ready.map(|(_, node)| *node).collect();
    let among_ready = |nodes: BTreeSet<NodeId>| &nodes & &ready;
    let wanted = wanted_leader(view, info.shard).into_iter();
    let mut successors = vec![among_ready(wanted.collect())];
    let (must_leave, is_replaced) = match info.replica_on(here) {
        // Another machine has become this node, and gateways call only that one.
        Some(placed) if placed > leader => (true, true),
        Some(_) => (view.drained.contains(&here), false),
        // Its successor needs a vote first.
        None => (voters_of(info).is_subset(&voters), true),
    };
    if !must_leave {
        return successors;
    }
    // The replica that takes the place of the leader also takes its load.
    let newest = info.refilling.iter().filter_map(|id| info.node_of(*id));
    let newest = among_ready(newest.collect());
    let drained = view.drained.iter().copied().collect();
    successors.extend([&newest - &drained, &ready - &drained]);
    if is_replaced {
        // Only another leader can remove this replica, and the drained ones cannot move before that.
        successors.push(&ready & &drained);
    }
    successors
}

/// The node that an operation wants to lead this shard.
fn wanted_leader(view: &ClusterView, shard: ShardId) -> Option<NodeId> {
    let mut operations = view.operations.iter();
    operations.find_map(|operation| match operation.kind {
        OperationKind::TransferLeader { shard: wanted, to }
            if wanted == shard && operation.result.is_none() =>
        {
            Some(to)
        }
        _ => None,
    })
}

/// The replicas that an operation waits for, and how long each may be silent.
pub(super) fn awaited_replicas(
    view: &ClusterView,
    info: &ShardInfo,
) -> BTreeMap<ReplicaId, Duration> {
    let joining = info.joining.map(|joining| joining.replica);
    let joining = joining.map(|replica| (replica, limits::JOINING_SILENCE_MAX));
    let leader = wanted_leader(view, info.shard).and_then(|node| info.replica_on(node));
    let leader = leader.map(|replica| (replica, limits::TRANSFER_SILENCE_MAX));
    joining.into_iter().chain(leader).collect()
}

/// What the leader on node `here` reports about its shard to the system shard.
pub(super) fn reports(
    view: &ClusterView,
    info: &ShardInfo,
    current: &Members,
    here: NodeId,
) -> Vec<SystemCommand> {
    let shard = info.shard;
    let formed = info.forming;
    let formed = formed.map(|replica| SystemCommand::ShardFormed { shard, replica });
    // The group has no other members, now or later: a leader with an older view sees that it is outdated.
    let joining = info.joining.map(|joining| joining.replica.get());
    let is_complete = !current.is_joint()
        && current.is_committed
        && current.voters() == voters_of(info)
        && current.learners.iter().all(|id| Some(*id) == joining);
    let filled = info.refilling.iter().filter(|_| is_complete);
    let filled = filled.map(|replica| SystemCommand::ReplicaFilled {
        shard,
        replica: *replica,
    });
    let left = info.leaving.filter(|_| is_complete);
    let left = left.map(|replica| SystemCommand::ReplicaLeft { shard, replica });
    let ready = info.joining.filter(|joining| {
        current.learners.contains(&joining.replica.get())
            && current.has_caught_up(joining.replica.get())
            && current.answering.contains(&joining.replica.get())
            && info.refilling_elsewhere(joining.replaces).is_none()
    });
    let ready = ready.map(|joining| SystemCommand::ReplicaReady {
        shard,
        replica: joining.replica,
    });
    let transferred = wanted_leader(view, shard).filter(|wanted| *wanted == here);
    let transferred = transferred.map(|node| SystemCommand::LeaderTransferred { shard, node });
    let reports = formed.into_iter().chain(filled).chain(left).chain(ready);
    reports.chain(transferred).collect()
}

/// Whether the leader on node `here` has nothing to do or to wait for until the view changes.
pub(super) fn is_settled(
    view: &ClusterView,
    info: &ShardInfo,
    current: &Members,
    here: NodeId,
) -> bool {
    let is_moving = info.forming.is_some() || info.joining.is_some() || info.is_changing_voters();
    let has_members = current.is_committed
        && !current.is_joint()
        && current.learners.is_empty()
        && current.voters() == voters_of(info);
    let must_leave = wanted_leader(view, info.shard).is_some() || view.drained.contains(&here);
    has_members && !is_moving && info.splitting.is_none() && !must_leave
}

/// Whether a new view may give the leader of a shard something to do. Most views are about other shards.
pub(super) fn has_changed_for(shard: ShardId, old: &ShardMap, new: &ShardMap) -> bool {
    let (before, now) = (old.view(), new.view());
    old.shard(shard) != new.shard(shard)
        || wanted_leader(before, shard) != wanted_leader(now, shard)
        || before.drained != now.drained
        || before.silent != now.silent
        || before.peppers != now.peppers
        || before.deferred != now.deferred
        || old.programs() != new.programs()
}

/// What a shard's state has taken over from earlier views.
#[derive(Clone, Debug)]
pub(super) struct ShardContents {
    /// 0 until the shard has a range.
    pub(super) epoch: Epoch,
    pub(super) programs: Vec<Program>,
    /// `None`: the first pepper has not been replaced.
    pub(super) peppers: Option<Peppers>,
    /// Whether records of retired peppers are left to be deleted.
    pub(super) is_deleting: bool,
}

/// The commands that give a shard what its state lacks: its range, the newest programs and peppers, and the split that is under way.
/// `info` is `None` for a shard that was split off and is not in the view yet.
pub(super) fn missing_commands<'p>(
    info: Option<&ShardInfo>,
    programs: impl IntoIterator<Item = &'p Program>,
    peppers: Option<Peppers>,
    contents: &ShardContents,
) -> Vec<Command> {
    let mut commands = Vec::new();
    if contents.epoch == Epoch::new(0)
        && let Some(info) = info
        && let Some(range) = info.range
    {
        commands.push(CommandBody::AdoptRange {
            range,
            epoch: info.epoch,
        });
    }
    for program in programs {
        let stored = contents.programs.iter().find(|it| it.id() == program.id());
        if stored.is_none_or(|stored| program.supersedes(stored)) {
            commands.push(CommandBody::PutProgram(program.clone()));
        }
    }
    let peppers = peppers.filter(|it| contents.is_deleting || it.is_newer_than(contents.peppers));
    commands.extend(peppers.map(CommandBody::FollowPeppers));
    let unsplit = info.filter(|info| contents.epoch <= info.epoch);
    commands.extend(unsplit.and_then(|it| it.splitting).map(CommandBody::Split));
    commands
        .into_iter()
        .map(|body| Command {
            epoch: Epoch::new(0),
            body,
        })
        .collect()
}

/// The first deferred writes for a shard that come after a number.
pub(super) fn deferred_for<'v>(
    view: &'v ClusterView,
    info: &ShardInfo,
    after: u64,
) -> Vec<&'v Deferred> {
    let is_own = |kept: &&Deferred| {
        info.range
            .is_some_and(|it| it.contains(kept.write.position()))
    };
    let own = view.deferred.iter().filter(is_own);
    let new = own.filter(|kept| kept.number > after);
    new.take(limits::DEFERRED_PER_BATCH).collect()
}

fn members_of(replicas: impl Iterator<Item = (ReplicaId, NodeId)>) -> BTreeMap<u64, MemberAddress> {
    replicas
        .map(|(replica, node)| (replica.get(), MemberAddress(node.get())))
        .collect()
}

/// The replicas that are to vote.
fn voters_of(info: &ShardInfo) -> BTreeSet<u64> {
    info.replicas
        .iter()
        .map(|(replica, _)| replica.get())
        .collect()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use quorate_proto::admin;
    use quorate_proto::cluster::JoiningReplica;
    use quorate_proto::operation::{Operation, OperationResult, ReplicaMove};
    use quorate_proto::ring::even_split;

    use super::*;

    const THIS: NodeId = NodeId::new(1);

    /// A shard with replicas given as `(replica, node)`.
    fn shard(id: u32, replicas: &[(u64, u64)]) -> ShardInfo {
        let placed = replicas
            .iter()
            .map(|&(replica, node)| (ReplicaId(replica), NodeId(node)));
        ShardInfo::new(
            ShardId(id),
            Some(even_split(1)[0]),
            Epoch(1),
            placed.collect(),
        )
    }

    /// Replicas 1 to 3 on nodes 1 to 3. Replica 4 on node 4 is joining, to replace the one on node 3.
    fn moving() -> ShardInfo {
        ShardInfo {
            joining: Some(JoiningReplica {
                replica: ReplicaId::new(4),
                node: NodeId::new(4),
                replaces: NodeId::new(3),
                operation: 1,
            }),
            next_replica_id: ReplicaId::new(5),
            ..shard(1, &[(1, 1), (2, 2), (3, 3)])
        }
    }

    /// The same shard after replica 4 has taken the place of replica 3.
    fn moved() -> ShardInfo {
        ShardInfo {
            refilling: vec![ReplicaId::new(4)],
            ..shard(1, &[(1, 1), (2, 2), (4, 4)])
        }
    }

    /// This node, with replicas given as `(shard, replica)`.
    fn local(replicas: &[(u32, u64)]) -> LocalNode {
        let replicas = replicas.iter();
        LocalNode {
            node: THIS,
            incarnation: 7,
            replicas: replicas
                .map(|(shard, replica)| (ShardId::new(*shard), ReplicaId::new(*replica)))
                .collect(),
        }
    }

    fn create(shard: u32, replica: u64, form: Option<&[(u64, u64)]>) -> NewReplica {
        let ShardInfo {
            shard,
            range,
            epoch,
            ..
        } = self::shard(shard, &[(replica, 1)]);
        let (range, epoch) = if shard.is_system() {
            (None, Epoch(0))
        } else {
            (range, epoch)
        };
        NewReplica {
            hosted: Hosted {
                shard,
                replica: ReplicaId::new(replica),
                range,
                epoch,
            },
            form: form.map(nodes),
        }
    }

    fn nodes(members: &[(u64, u64)]) -> BTreeMap<u64, MemberAddress> {
        let members = members.iter();
        members
            .map(|(replica, node)| (*replica, MemberAddress(*node)))
            .collect()
    }

    /// Voters and learners, all of which answer and have the whole log of 1,000 entries.
    fn members(voters: &[(u64, u64)], learners: &[(u64, u64)]) -> Members {
        let nodes = nodes(&[voters, learners].concat());
        Members {
            is_committed: true,
            learners: learners.iter().map(|(replica, _)| *replica).collect(),
            last_index: 1_000,
            matched: nodes.keys().map(|replica| (*replica, 1_000)).collect(),
            answering: nodes.keys().copied().collect(),
            nodes,
            ..Members::default()
        }
    }

    /// The next change that replica 1 makes as the leader.
    fn next(info: &ShardInfo, current: &Members) -> Option<MemberChange> {
        next_member_change(info, current, ReplicaId::new(1)).unwrap()
    }

    #[test]
    fn missing_replicas_are_created_and_unformed_groups_are_formed() {
        let replicas = [(1, 1), (2, 2), (3, 3)];
        let elsewhere = shard(2, &[(1, 2), (2, 3), (3, 4)]);
        let mut forming = shard(3, &replicas);
        forming.forming = Some(ReplicaId::new(1));
        let mut formed_elsewhere = shard(4, &replicas);
        formed_elsewhere.forming = Some(ReplicaId::new(2));
        let view = [shard(1, &replicas), elsewhere, forming, formed_elsewhere];
        let form = create(3, 1, Some(&replicas));
        assert_eq!(
            missing_replicas(Some(7), &view, &local(&[])),
            [create(1, 1, None), form.clone(), create(4, 1, None)]
        );
        // A crash may have happened between creating the replica and forming the group.
        let all = local(&[(1, 1), (3, 1), (4, 1)]);
        assert_eq!(missing_replicas(Some(7), &view, &all), [form]);
    }

    #[test]
    fn a_joining_replica_is_created() {
        let joins = LocalNode {
            node: NodeId::new(4),
            ..local(&[])
        };
        let created = missing_replicas(Some(7), &[moving()], &joins);
        assert_eq!(created, [create(1, 4, None)]);
    }

    #[test]
    fn a_replaced_replica_is_deleted_once_its_successor_votes() {
        let surplus = |info: &ShardInfo, replica| {
            let surplus = surplus_replicas([info], &local(&[(1, replica)]));
            surplus.into_iter().map(|(_, replica)| replica.get()).next()
        };
        let (before, during, mut after) = (moving(), moved(), moved());
        after.refilling.clear();
        assert_eq!(surplus(&before, 3), None, "it is a voter");
        assert_eq!(surplus(&before, 4), None, "it is joining");
        assert_eq!(surplus(&during, 3), None, "the group may still have it");
        assert_eq!(surplus(&after, 3), Some(3));
        assert_eq!(surplus(&after, 4), None);
        assert_eq!(surplus(&after, 5), None, "the view is too old to know it");
    }

    #[test]
    fn nothing_is_created_from_a_view_that_does_not_know_the_disk() {
        let view = [shard(1, &[(1, 1), (2, 2), (3, 3)])];
        for known in [None, Some(0), Some(6)] {
            assert_eq!(missing_replicas(known, &view, &local(&[])), [], "{known:?}");
        }
    }

    #[test]
    fn the_first_founder_forms_the_system_shard() {
        let founders = [4, 5, 6].map(NodeId::new);
        let members = [(1, 4), (2, 5), (3, 6)];
        let step = |node| founding_replica(&founders, NodeId::new(node));
        assert_eq!(step(4), Some(create(0, 1, Some(&members))));
        assert_eq!(step(6), Some(create(0, 3, None)));
        assert_eq!(step(7), None);
    }

    #[test]
    fn a_new_replica_gets_its_vote_once_it_has_caught_up() {
        let before = [(1, 1), (2, 2), (3, 3)];
        let wanted = shard(1, &[(1, 1), (2, 2), (4, 3)]);
        let next = |current: &Members| next(&wanted, current);
        let mut current = members(&before, &[]);
        assert_eq!(next(&current), Some(MemberChange::Add(4, MemberAddress(3))));

        current = members(&before, &[(4, 3)]);
        current.matched.insert(4, 900);
        assert_eq!(next(&current), None, "it is 100 entries behind");
        current.matched.remove(&4);
        current.last_index = 10;
        assert_eq!(next(&current), None, "nothing was sent to it yet");
        current.last_index = 1_000;
        current.matched.insert(4, 950);
        let voters = MemberChange::SetVoters(BTreeSet::from([1, 2, 4]));
        assert_eq!(next(&current), Some(voters.clone()));

        // A leader that was deposed may have left the change half done.
        current.next_voters = Some([1, 2, 4].into());
        assert_eq!(next(&current), Some(voters));
        current = members(&[(1, 1), (2, 2), (4, 3)], &[]);
        assert_eq!(next(&current), None);
    }

    #[test]
    fn voters_change_only_while_the_learner_and_both_majorities_answer() {
        let wanted = shard(1, &[(1, 1), (2, 2), (4, 3)]);
        for (answering, changes) in [(&[2, 3][..], false), (&[4], false), (&[2, 4], true)] {
            let current = Members {
                answering: answering.iter().copied().collect(),
                ..members(&[(1, 1), (2, 2), (3, 3)], &[(4, 3)])
            };
            assert_eq!(next(&wanted, &current).is_some(), changes, "{answering:?}");
        }
    }

    #[test]
    fn a_learner_that_is_no_longer_placed_is_removed_first() {
        let wanted = shard(1, &[(1, 1), (2, 2), (5, 3)]);
        let current = members(&[(1, 1), (2, 2), (3, 3)], &[(4, 3)]);
        let remove = MemberChange::Remove(BTreeSet::from([4]));
        assert_eq!(next(&wanted, &current), Some(remove));
    }

    #[test]
    fn a_change_of_voters_that_is_half_done_is_ended_first() {
        let wanted = shard(1, &[(1, 1), (2, 2), (5, 3)]);
        let end = MemberChange::SetVoters([1, 2, 4].into());
        for learners in [&[][..], &[(5, 3)]] {
            let current = Members {
                next_voters: Some([1, 2, 4].into()),
                ..members(&[(1, 1), (2, 2), (3, 3), (4, 3)], learners)
            };
            assert_eq!(next(&wanted, &current), Some(end.clone()), "{learners:?}");
        }
    }

    #[test]
    fn a_joining_replica_gets_no_vote() {
        let info = moving();
        let replicas = [(1, 1), (2, 2), (3, 3)];
        let add = MemberChange::Add(4, MemberAddress(4));
        assert_eq!(next(&info, &members(&replicas, &[])), Some(add));
        assert_eq!(next(&info, &members(&replicas, &[(4, 4)])), None);
        let given_up = ShardInfo {
            joining: None,
            splitting: None,
            chosen_leader: None,
            pinned_leader: None,
            leaving: None,
            ..info
        };
        let remove = MemberChange::Remove(BTreeSet::from([4]));
        assert_eq!(
            next(&given_up, &members(&replicas, &[(4, 4)])),
            Some(remove)
        );
    }

    #[test]
    fn a_replaced_leader_keeps_its_vote_until_another_one_leads() {
        let info = moved();
        let before = members(&[(1, 1), (2, 2), (3, 3)], &[(4, 4)]);
        let as_leader = |replica, current: &Members| {
            next_member_change(&info, current, ReplicaId::new(replica)).unwrap()
        };
        let with_both = MemberChange::SetVoters(BTreeSet::from([1, 2, 3, 4]));
        assert_eq!(as_leader(3, &before), Some(with_both));
        let during = members(&[(1, 1), (2, 2), (3, 3), (4, 4)], &[]);
        assert_eq!(as_leader(3, &during), None, "it hands over first");
        let without = MemberChange::SetVoters(BTreeSet::from([1, 2, 4]));
        assert_eq!(as_leader(4, &during), Some(without));
        let removed = members(&[(1, 1), (2, 2), (4, 4)], &[(3, 3)]);
        assert_eq!(as_leader(3, &removed), None, "it does not remove itself");
    }

    #[test]
    fn a_leaving_replica_is_deleted_only_after_it_has_lost_its_vote() {
        let (four, replica) = ([(2, 2), (3, 3), (4, 4), (1, 1)], ReplicaId::new(1));
        let (shrunk, before) = (shard(1, &four[..3]), members(&four, &[]));
        let leaving = ShardInfo {
            leaving: Some(replica),
            ..shrunk.clone()
        };
        let next = next_member_change(&leaving, &before, ReplicaId::new(2));
        assert_eq!(next, Ok(Some(MemberChange::SetVoters([2, 3, 4].into()))));
        let reported =
            |current| reports(&ClusterView::default(), &leaving, current, NodeId::new(2));
        let (shard, after) = (leaving.shard, members(&four[..3], &[]));
        assert_eq!(reported(&before), []);
        assert_eq!(
            reported(&after),
            [SystemCommand::ReplicaLeft { shard, replica }]
        );
        let here = local(&[(1, 1)]);
        assert_eq!(surplus_replicas([&leaving], &here), []);
        assert_eq!(surplus_replicas([&shrunk], &here), [(shard, replica)]);
    }

    #[test]
    fn only_a_fourth_or_fifth_voter_needs_a_confirmed_view() {
        let all = [(1, 1), (2, 2), (3, 3), (4, 4), (5, 5)];
        for (placed, voters, expected) in [
            (3, 2, false),
            (4, 3, true),
            (5, 3, true),
            (5, 5, false),
            (4, 5, false),
        ] {
            let (info, current) = (shard(1, &all[..placed]), members(&all[..voters], &[]));
            assert_eq!(
                needs_current_view(&info, &current),
                expected,
                "{placed} {voters}"
            );
        }
    }

    #[test]
    fn an_outdated_view_changes_no_members() {
        let outdated = |info: &ShardInfo, current: &Members| {
            next_member_change(info, current, ReplicaId::new(1)) == Err(ViewOutdated)
        };
        let before = shard(1, &[(1, 1), (2, 2), (3, 3)]);
        let after = members(&[(1, 1), (2, 2), (4, 4)], &[]);
        assert!(outdated(&before, &after));
        assert!(outdated(&moving(), &after));
        assert!(!outdated(&moved(), &after));
        let joined = members(&[(1, 1), (2, 2), (3, 3)], &[(4, 4)]);
        assert!(outdated(&before, &joined));
        assert!(!outdated(&moving(), &joined));
    }

    fn operation(kind: OperationKind) -> Operation {
        Operation {
            number: 1,
            kind,
            started_by: "kim".to_owned(),
            done: 0,
            left: 0,
            changing: Vec::new(),
            waits: None,
            silent: Vec::new(),
            result: None,
        }
    }

    /// The nodes to which the leader on `here` hands over, the preferred ones first. Its replica has the number of its node.
    fn handed_to(view: &ClusterView, info: &ShardInfo, current: &Members, here: u64) -> Vec<u64> {
        let nodes = successors(view, info, current, ReplicaId::new(here), NodeId::new(here));
        nodes.into_iter().flatten().map(NodeId::get).collect()
    }

    #[test]
    fn a_leader_that_is_replaced_is_followed_by_its_successor() {
        let view = ClusterView::default();
        let none: [u64; 0] = [];
        let before = members(&[(1, 1), (2, 2), (3, 3)], &[(4, 4)]);
        assert_eq!(handed_to(&view, &moving(), &before, 3), none);
        assert_eq!(handed_to(&view, &moved(), &before, 3), none);
        let both = members(&[(1, 1), (2, 2), (3, 3), (4, 4)], &[]);
        assert_eq!(handed_to(&view, &moved(), &both, 3), [4, 1, 2, 4]);
        assert_eq!(handed_to(&view, &moved(), &both, 4), none);
    }

    #[test]
    fn a_leader_that_is_replaced_hands_over_to_drained_nodes_last() {
        let view = ClusterView {
            drained: vec![NodeId::new(1), NodeId::new(2)],
            ..ClusterView::default()
        };
        let both = members(&[(1, 1), (2, 2), (3, 3), (4, 4)], &[]);
        assert_eq!(handed_to(&view, &moved(), &both, 3), [4, 4, 1, 2]);
    }

    #[test]
    fn a_machine_that_was_replaced_hands_over_at_once() {
        let info = shard(1, &[(1, 1), (2, 2), (4, 3)]);
        let current = members(&[(1, 1), (2, 2), (3, 3)], &[]);
        assert_eq!(
            handed_to(&ClusterView::default(), &info, &current, 3),
            [1, 2]
        );
    }

    #[test]
    fn a_drained_node_hands_over_to_nodes_that_have_the_log() {
        let info = shard(1, &[(1, 1), (2, 2), (3, 3)]);
        let mut current = members(&[(1, 1), (2, 2), (3, 3)], &[]);
        let mut view = ClusterView {
            drained: vec![NodeId::new(3)],
            ..ClusterView::default()
        };
        assert_eq!(handed_to(&view, &info, &current, 3), [1, 2]);
        assert!(handed_to(&view, &info, &current, 1).is_empty());
        current
            .matched
            .insert(2, 1_000 - limits::PROMOTION_LAG_MAX - 1);
        assert_eq!(handed_to(&view, &info, &current, 3), [1]);
        view.drained.push(NodeId::new(1));
        assert!(handed_to(&view, &info, &current, 3).is_empty());
    }

    #[test]
    fn an_operator_can_choose_the_leader() {
        let info = shard(1, &[(1, 1), (2, 2), (3, 3)]);
        let current = members(&[(1, 1), (2, 2), (3, 3)], &[]);
        let kind = OperationKind::TransferLeader {
            shard: info.shard,
            to: NodeId::new(2),
        };
        let mut view = ClusterView {
            operations: vec![operation(kind)],
            ..ClusterView::default()
        };
        assert_eq!(handed_to(&view, &info, &current, 1), [2]);
        assert!(handed_to(&view, &info, &current, 2).is_empty());
        view.drained.push(NodeId::new(1));
        let without_2 = members(&[(1, 1), (3, 3)], &[(2, 2)]);
        assert_eq!(
            handed_to(&view, &info, &without_2, 1),
            [3],
            "it cannot wait"
        );
        view.drained.clear();
        let transferred = SystemCommand::LeaderTransferred {
            shard: info.shard,
            node: NodeId::new(2),
        };
        let reported = |view: &ClusterView, here| reports(view, &info, &current, NodeId::new(here));
        assert_eq!(reported(&view, 1), []);
        assert_eq!(reported(&view, 2), [transferred]);
        view.operations[0].result = Some(OperationResult::Cancelled);
        assert!(handed_to(&view, &info, &current, 1).is_empty());
        assert_eq!(reported(&view, 2), []);
    }

    #[test]
    fn only_transfers_choose_a_leader() {
        let wanted = ReplicaMove {
            shard: ShardId::new(1),
            from: NodeId::new(1),
            to: NodeId::new(2),
        };
        let view = ClusterView {
            operations: vec![operation(OperationKind::MoveReplica(wanted))],
            ..ClusterView::default()
        };
        assert_eq!(wanted_leader(&view, wanted.shard), None);
    }

    #[test]
    fn a_joining_replica_is_ready_once_it_has_caught_up() {
        let view = ClusterView::default();
        let reported = |info: &ShardInfo, current: &Members| reports(&view, info, current, THIS);
        let mut info = moving();
        let (shard, replica) = (info.shard, ReplicaId::new(4));
        let mut current = members(&[(1, 1), (2, 2), (3, 3)], &[(4, 4)]);
        let ready = SystemCommand::ReplicaReady { shard, replica };
        assert_eq!(reported(&info, &current), [ready]);
        info.refilling = vec![ReplicaId::new(2)];
        current.next_voters = Some([1, 2, 3].into());
        assert_eq!(
            reported(&info, &current),
            [],
            "replica 3 may be the last complete one"
        );
        info.refilling.clear();
        current.matched.remove(&4);
        assert_eq!(reported(&info, &current), []);
    }

    #[test]
    fn a_replica_is_filled_once_the_group_has_exactly_those_of_the_view() {
        let (view, info) = (ClusterView::default(), moved());
        let (shard, replica) = (info.shard, ReplicaId::new(4));
        let filled = |current: &Members| {
            let reports = reports(&view, &info, current, THIS);
            assert!(reports.len() <= 1, "{reports:?}");
            reports == [SystemCommand::ReplicaFilled { shard, replica }]
        };
        let after = members(&[(1, 1), (2, 2), (4, 4)], &[]);
        assert!(filled(&after));
        assert!(!filled(&members(&[(1, 1), (2, 2), (3, 3)], &[(4, 4)])));
        assert!(!filled(&members(&[(1, 1), (2, 2), (3, 3), (4, 4)], &[])));
        assert!(!filled(&members(&[(1, 1), (2, 2), (4, 4)], &[(3, 3)])));
        assert!(!filled(&Members {
            next_voters: Some(after.voters()),
            ..after.clone()
        }));
        assert!(!filled(&Members {
            is_committed: false,
            ..after
        }));
    }

    fn program(version: u64) -> Program {
        let message = admin::Program {
            id: "mask".to_owned(),
            time_zone: "Asia/Seoul".to_owned(),
            rules: vec![admin::RuleVersion {
                id: "closed".to_owned(),
                window: Some(admin::rule_version::Window::CalendarWeek(
                    admin::CalendarWeek {},
                )),
                closed: true,
                ..admin::RuleVersion::default()
            }],
            id_schemes: vec!["KR-RRN".to_owned()],
            ..admin::Program::default()
        };
        Program::try_from(message).unwrap().with_version(version)
    }

    #[test]
    fn a_shard_gets_its_range_once_and_every_newer_program() {
        let info = shard(1, &[(1, 1)]);
        let missing = |epoch, held: Option<u64>| -> Vec<&'static str> {
            let programs = held.map(program);
            let contents = ShardContents {
                epoch: Epoch::new(epoch),
                programs: programs.into_iter().collect(),
                peppers: None,
                is_deleting: false,
            };
            let commands = missing_commands(Some(&info), &[program(2)], None, &contents);
            let names = commands.iter().map(|command| match command.body {
                CommandBody::AdoptRange { .. } => "range",
                CommandBody::PutProgram(_) => "program",
                _ => "something else",
            });
            names.collect()
        };
        assert_eq!(missing(0, None), ["range", "program"]);
        assert_eq!(missing(1, Some(1)), ["program"]);
        assert!(missing(1, Some(2)).is_empty());
        assert!(missing(1, Some(3)).is_empty(), "the view is outdated");
    }
}
