//! Whether this node counts fully for each of its shards, so that another node may be restarted: the state behind `GET /ready`.

use quorate_proto::ids::{ReplicaId, ShardId};

use crate::health::HealthReport;
use crate::limits;
use crate::running::RunningNode;
use crate::shard::ShardHealth;

/// Why a node is not ready.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum NotReady {
    #[error("it is opening its disk")]
    Starting,
    #[error("it is stopping")]
    Stopping,
    #[error("it has not joined the cluster yet")]
    NotJoined,
    #[error("no other node has connected to it yet")]
    NotDialled,
    #[error("other nodes do not find it at its `advertise` address")]
    WrongAddress,
    #[error("its disk hangs")]
    DiskHangs,
    #[error("its clock is wrong")]
    WrongClock,
    #[error("its replica of shard {0} is closed: see `quorate admin status`")]
    Closed(ShardId),
    #[error("its replica of shard {0} does not vote yet")]
    NoVote(ShardId),
    #[error("it reaches no leader of shard {0}")]
    NoLeader(ShardId),
    #[error("its replica of shard {0} is {1} log entries behind")]
    Behind(ShardId, u64),
}

/// Returns the first reason for which a node is not ready. `replicas`: all that it runs.
pub(crate) fn check(
    node: &RunningNode,
    health: &HealthReport,
    replicas: &[ShardHealth],
) -> Result<(), NotReady> {
    let system = &node.system;
    let is_stopping = node.replicas.is_draining() || system.failure.cause().is_some();
    require(!is_stopping, NotReady::Stopping)?;
    require(!health.condition.disk_hangs, NotReady::DiskHangs)?;
    require(!health.is_address_wrong, NotReady::WrongAddress)?;
    let map = system.views.borrow().clone().ok_or(NotReady::NotJoined)?;
    let listed_disk = map.node(system.this).map(|it| it.incarnation);
    let has_joined = listed_disk == Some(system.process.incarnation) && system.version.is_served();
    require(has_joined, NotReady::NotJoined)?;
    require(system.contacts.was_dialled(), NotReady::NotDialled)?;
    require(system.clock.state().may_lead(), NotReady::WrongClock)?;
    // A replica that is only joining is not among these: no shard depends on it.
    let shards = map.view().shards.iter();
    let mut placed = shards.filter_map(|info| Some((info.shard, info.replica_on(system.this)?)));
    placed.try_for_each(|(shard, replica)| check_replica(shard, replica, replicas))
}

fn check_replica(
    shard: ShardId,
    replica: ReplicaId,
    replicas: &[ShardHealth],
) -> Result<(), NotReady> {
    let is_placed = |it: &&ShardHealth| (it.vitals.shard, it.vitals.replica) == (shard, replica);
    let found = replicas.iter().find(is_placed);
    let ShardHealth {
        vitals, has_leader, ..
    } = found.ok_or(NotReady::NoVote(shard))?;
    require(!vitals.is_closed, NotReady::Closed(shard))?;
    require(vitals.votes, NotReady::NoVote(shard))?;
    require(*has_leader, NotReady::NoLeader(shard))?;
    let behind = vitals.unapplied_entries;
    require(
        behind <= limits::PROMOTION_LAG_MAX,
        NotReady::Behind(shard, behind),
    )
}

fn require(holds: bool, otherwise: NotReady) -> Result<(), NotReady> {
    holds.then_some(()).ok_or(otherwise)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::Vitals;

    #[test]
    fn a_replica_must_vote_have_a_leader_and_be_caught_up() {
        let (shard, replica) = (ShardId::new(2), ReplicaId::new(5));
        let checked = |change: fn(&mut ShardHealth)| {
            let mut health = ShardHealth {
                vitals: Vitals {
                    shard,
                    replica,
                    is_closed: false,
                    votes: true,
                    leads: false,
                    is_led: true,
                    unapplied_entries: limits::PROMOTION_LAG_MAX,
                    voters: Vec::new(),
                    answering: Vec::new(),
                    follower_lag_entries: 0,
                    behind: Vec::new(),
                },
                has_leader: true,
                replicas_missing: 0,
            };
            change(&mut health);
            check_replica(shard, replica, &[health]).err()
        };
        let no_vote = Some(NotReady::NoVote(shard));
        assert_eq!(checked(|_| {}), None);
        assert_eq!(checked(|it| it.vitals.replica = ReplicaId::new(4)), no_vote);
        assert_eq!(checked(|it| it.vitals.votes = false), no_vote);
        let no_leader = Some(NotReady::NoLeader(shard));
        assert_eq!(checked(|it| it.has_leader = false), no_leader);
        let behind = Some(NotReady::Behind(shard, limits::PROMOTION_LAG_MAX + 1));
        assert_eq!(checked(|it| it.vitals.unapplied_entries += 1), behind);
    }
}
