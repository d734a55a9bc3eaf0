//! Decides from which old replica each new one gets its state. Pure.
//!
//! Commands in an old log cannot be applied by this build, which may decide them differently. So a new replica starts as if it had
//! installed a snapshot, and the question is whether a command that no replica has applied was acknowledged:
//!
//! - If the disks of all members are there and were closed cleanly, it was not: a leader applies a command before it
//!   answers. Every replica then gets the most recent state, and the rest of the logs is dropped.
//! - Otherwise each replica keeps its own state, vote and log, so Raft's guarantees hold as before. Its log must then have no
//!   command that it has not applied. A replica that is behind later gets a snapshot.

use quorate_proto::ids::{NodeId, ReplicaId, ShardId};
use quorate_proto::storage::{AppliedPoint, Member, Vote};

use crate::storage::Row;

/// A replica on an old disk.
#[derive(Clone, Debug)]
pub(super) struct Replica {
    pub(super) shard: ShardId,
    pub(super) id: ReplicaId,
    pub(super) node: NodeId,
    pub(super) vote: Option<Vote>,
    pub(super) applied: AppliedPoint,
    pub(super) tail: LogTail,
    /// Whether its disk was closed cleanly, so that the state has everything that the replica applied.
    pub(super) was_flushed: bool,
}

/// The log entries of a replica that it has not applied.
#[derive(Clone, Debug, Default)]
pub(super) struct LogTail {
    /// Those before the first command: blank ones and memberships, whose encoding has not changed.
    pub(super) entries: Vec<Row>,
    pub(super) has_commands: bool,
    pub(super) changes_members: bool,
}

/// One conversion of a state, and the new replicas that get the result.
#[derive(Debug)]
pub(super) struct Conversion<'r> {
    pub(super) source: &'r Replica,
    pub(super) targets: Vec<NewReplica<'r>>,
}

/// A replica on a new disk. It keeps its id.
#[derive(Debug)]
pub(super) struct NewReplica<'r> {
    pub(super) old: &'r Replica,
    pub(super) vote: Option<Vote>,
    /// Its log after the applied point.
    pub(super) entries: &'r [Row],
}

/// A replica has a command that may have been acknowledged, and is in no state.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Unsettled {
    pub(super) node: NodeId,
    /// A member whose disk is missing; `None`: more disks would not help.
    pub(super) missing: Option<NodeId>,
}

/// Plans one shard from those of its replicas whose disks are there; at least one.
pub(super) fn plan(replicas: &[Replica]) -> Result<Vec<Conversion<'_>>, Unsettled> {
    let newest = replicas
        .iter()
        .max_by_key(|replica| replica.applied.log_id.map(|id| id.index));
    let newest = newest.expect("a shard has a replica");
    let missing = missing_member(newest, replicas);
    let is_settled = |replica: &Replica| replica.was_flushed && !replica.tail.changes_members;
    let unsettled = replicas.iter().find(|replica| !is_settled(replica));
    if missing.is_none() && unsettled.is_none() {
        return Ok(vec![from_newest(newest, replicas)]);
    }
    match replicas.iter().find(|replica| replica.tail.has_commands) {
        None => Ok(replicas.iter().map(on_its_own).collect()),
        Some(behind) => Err(Unsettled {
            node: unsettled.unwrap_or(behind).node,
            missing: missing.filter(|_| unsettled.is_none()),
        }),
    }
}

/// A member of the group, as `newest` knows it, that is not among `replicas`.
fn missing_member(newest: &Replica, replicas: &[Replica]) -> Option<NodeId> {
    let is_there = |member: &&Member| {
        replicas
            .iter()
            .any(|replica| replica.id.get() == member.replica)
    };
    let mut members = newest.applied.membership.iter().flat_map(|it| &it.members);
    members
        .find(|member| !is_there(member))
        .map(|member| NodeId(member.node))
}

fn from_newest<'r>(newest: &'r Replica, replicas: &'r [Replica]) -> Conversion<'r> {
    // A replica's vote must not be older than its last entry.
    let votes = replicas.iter().filter_map(|replica| replica.vote);
    let vote = votes.max_by_key(|vote| (vote.term, vote.leader_replica));
    let target = |old| NewReplica {
        old,
        // Nobody leads: the leader of this vote has lost entries, and must not write others at their indexes.
        vote: vote.map(|vote| Vote {
            committed: false,
            ..vote
        }),
        entries: &[],
    };
    Conversion {
        source: newest,
        targets: replicas.iter().map(target).collect(),
    }
}

fn on_its_own(replica: &Replica) -> Conversion<'_> {
    Conversion {
        source: replica,
        targets: vec![NewReplica {
            old: replica,
            vote: replica.vote,
            entries: &replica.tail.entries,
        }],
    }
}

#[cfg(test)]
mod tests {
    use quorate_proto::storage::{LogId, Membership};

    use super::*;

    /// The replica on this node of a group on nodes 1 to 3, which was stopped cleanly and has applied its whole log.
    fn replica(node: u64, applied: u64) -> Replica {
        let members = (1..=3).map(|node| Member {
            replica: node,
            node,
        });
        Replica {
            shard: ShardId(1),
            id: ReplicaId(node),
            node: NodeId(node),
            vote: Some(Vote {
                term: node,
                leader_replica: 1,
                committed: true,
            }),
            applied: AppliedPoint {
                log_id: Some(LogId {
                    term: 1,
                    leader_replica: 1,
                    index: applied,
                }),
                membership: Some(Membership {
                    members: members.collect(),
                    ..Membership::default()
                }),
            },
            tail: LogTail::default(),
            was_flushed: true,
        }
    }

    fn with_command(mut replica: Replica) -> Replica {
        replica.tail.has_commands = true;
        replica
    }

    fn crashed(replica: Replica) -> Replica {
        Replica {
            was_flushed: false,
            ..replica
        }
    }

    /// For each node, the node whose state it gets.
    fn sources(replicas: &[Replica]) -> Result<Vec<u64>, Unsettled> {
        let planned = plan(replicas)?;
        let sources = planned
            .iter()
            .flat_map(|it| it.targets.iter().map(|_| it.source.node.get()));
        Ok(sources.collect())
    }

    #[test]
    fn with_all_disks_every_replica_gets_the_most_recent_state() {
        let replicas = [
            with_command(replica(1, 7)),
            with_command(replica(2, 9)),
            replica(3, 8),
        ];
        assert_eq!(sources(&replicas), Ok(vec![2, 2, 2]));
        for target in &plan(&replicas).expect("settled")[0].targets {
            assert_eq!(
                target.vote,
                Some(Vote {
                    term: 3,
                    leader_replica: 1,
                    committed: false
                })
            );
        }
    }

    #[test]
    fn a_single_disk_keeps_its_own_state_and_blank_entries() {
        let mut alone = replica(2, 7);
        alone.tail.entries.push((vec![1], vec![2]));
        let replicas = [alone];
        let planned = plan(&replicas).expect("no command waits");
        assert_eq!(planned[0].targets[0].entries.len(), 1);
        assert_eq!(planned[0].targets[0].vote, replicas[0].vote);
    }

    #[test]
    fn a_command_is_not_dropped_while_a_disk_is_missing() {
        let expected = Unsettled {
            node: NodeId(2),
            missing: Some(NodeId(3)),
        };
        assert_eq!(
            sources(&[replica(1, 9), with_command(replica(2, 9))]),
            Err(expected)
        );
    }

    #[test]
    fn a_command_is_not_dropped_after_a_crash() {
        // Node 3 may have applied and acknowledged it, and lost its state.
        let replicas = [
            with_command(replica(1, 7)),
            replica(2, 7),
            crashed(replica(3, 7)),
        ];
        assert_eq!(
            sources(&replicas),
            Err(Unsettled {
                node: NodeId(3),
                missing: None
            })
        );
    }

    #[test]
    fn a_command_is_not_dropped_while_members_change() {
        let mut changing = with_command(replica(1, 7));
        changing.tail.changes_members = true;
        assert!(sources(&[changing, replica(2, 7), replica(3, 7)]).is_err());
    }

    #[test]
    fn a_crash_without_waiting_commands_does_no_harm() {
        let replicas = [crashed(replica(1, 9)), replica(2, 7), replica(3, 9)];
        assert_eq!(sources(&replicas), Ok(vec![1, 2, 3]));
    }
}
