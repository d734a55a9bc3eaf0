#![allow(clippy::unwrap_used, reason = "tests")]

mod aging;
mod default_program;
mod goal;
mod lost;
mod merges;
mod operations;
mod pepper;
mod removal;
mod repair;
mod restore;
mod upgrade;

use std::collections::BTreeMap;

use quorate_proto::{
    cluster::{NodeInfo, ProtectedChange, ShardInfo},
    ids::{NodeId, ProgramId, RuleId},
    program::{
        Program, ProgramDraft,
        sample::{self, rule},
    },
    shard_map::ShardMap,
    version::SupportedVersions,
};

use super::*;
use crate::limits;

#[derive(Clone, Default)]
struct Cluster {
    rows: BTreeMap<Vec<u8>, Vec<u8>>,
}

fn fingerprint() -> String {
    "f".repeat(64)
}

fn node(id: u64, incarnation: u64) -> NodeInfo {
    NodeInfo {
        id: NodeId(id),
        incarnation,
        address: format!("127.0.0.1:{}", 7000 + id),
        zone: "a".to_owned(),
        supported: SupportedVersions::default(),
    }
}

/// A node that can run every version, so that a test can begin at an earlier one.
fn current(id: u64, incarnation: u64) -> NodeInfo {
    NodeInfo {
        supported: crate::version::SUPPORTED.replayed(),
        ..node(id, incarnation)
    }
}

fn bootstrap_nodes(shards: u32, nodes: Vec<NodeInfo>) -> SystemCommand {
    SystemCommand::Bootstrap {
        cluster_id: "test".to_owned(),
        fingerprint: fingerprint(),
        shards,
        nodes,
    }
}

fn bootstrap(shards: u32, nodes: &[u64]) -> SystemCommand {
    bootstrap_nodes(shards, nodes.iter().map(|id| node(*id, 1)).collect())
}

fn register(node: NodeInfo) -> SystemCommand {
    SystemCommand::RegisterNode {
        node,
        fingerprint: fingerprint(),
        has_system_replica: false,
    }
}

fn register_founding(node: NodeInfo) -> SystemCommand {
    SystemCommand::RegisterNode {
        node,
        fingerprint: fingerprint(),
        has_system_replica: true,
    }
}

fn formed(shard: u32, replica: u64) -> SystemCommand {
    SystemCommand::ShardFormed {
        shard: ShardId(shard),
        replica: ReplicaId(replica),
    }
}

fn program(limit: u32) -> ProgramDraft {
    ProgramDraft {
        version: 77,
        ..sample::draft(vec![rule("r1", 0, limit)])
    }
}

fn put(program: ProgramDraft) -> SystemCommand {
    let program = Program::new(program).unwrap();
    SystemCommand::ChangeSetting(SettingChange::program(program, true, "kim"))
}

impl Cluster {
    fn formed(shards: u32, nodes: &[u64]) -> Self {
        let mut cluster = Self::default();
        assert_eq!(cluster.apply(bootstrap(shards, nodes)), Ok(1));
        for shard in 0..=shards {
            cluster.apply(formed(shard, 1)).unwrap();
        }
        cluster
    }

    /// A formed cluster with so many nodes of this build.
    fn current(shards: u32, nodes: u64) -> Self {
        let nodes: Vec<u64> = (1..=nodes).collect();
        let mut cluster = Self::formed(shards, &nodes);
        for id in nodes {
            cluster.apply(register_founding(current(id, 1))).unwrap();
        }
        cluster
    }

    /// The version of the view after the command, or why it was refused. Checks that the version changes exactly when
    /// the view does, and that every view is a valid map.
    fn apply(&mut self, command: SystemCommand) -> Result<u64, String> {
        let before = self.rows.clone();
        let version_before = self.view().map_or(0, |view| view.version);
        let mut overlay = Overlay::new(&before);
        let logged: SystemCommand = codec::decode(&codec::encode(&command)).unwrap();
        assert_eq!(logged, command);
        let version = self.view().map(|view| view.cluster_version);
        let version = version.unwrap_or(ClusterVersion::FIRST);
        let outcome = super::apply(&mut overlay, version, &logged).unwrap();
        for (key, value) in overlay.into_writes() {
            self.rows.insert(key, value.unwrap());
        }
        let changed = self.rows != before;
        assert_eq!(outcome.view_version, version_before + u64::from(changed));
        assert!(outcome.refused.is_none() || !changed);
        if let Some(view) = self.view() {
            assert_eq!(view.version, outcome.view_version);
            ShardMap::new(&view).unwrap();
        }
        match outcome.refused {
            None => Ok(outcome.view_version),
            Some(refused) => Err(refused),
        }
    }

    /// Reports every replica that is being refilled as filled.
    fn refill(&mut self) {
        for info in self.view().unwrap().shards {
            for replica in info.refilling {
                let shard = info.shard;
                self.apply(SystemCommand::ReplicaFilled { shard, replica })
                    .unwrap();
            }
        }
    }

    fn view(&self) -> Option<ClusterView> {
        super::view(&self.rows).unwrap()
    }

    fn map(&self) -> ShardMap {
        ShardMap::new(&self.view().unwrap()).unwrap()
    }
}

#[test]
fn the_first_view_spreads_replicas_and_leaders() {
    let mut cluster = Cluster::default();
    assert_eq!(cluster.apply(bootstrap(8, &[30, 10, 20, 40])), Ok(1));
    let map = cluster.map();
    assert_eq!(map.shards().len(), 8);
    let hosts: Vec<_> = map.system().replicas.iter().map(|r| r.1.get()).collect();
    assert_eq!(hosts, [10, 20, 30], "the first three by id");

    let mut replicas = BTreeMap::<NodeId, usize>::new();
    let mut forming = BTreeMap::<NodeId, usize>::new();
    for shard in map.shards() {
        assert_eq!(shard.epoch.get(), 1);
        let ids: Vec<_> = shard.replicas.iter().map(|r| r.0.get()).collect();
        assert_eq!(ids, [1, 2, 3]);
        for (_, node) in &shard.replicas {
            *replicas.entry(*node).or_default() += 1;
        }
        let first = shard.node_of(shard.forming.unwrap()).unwrap();
        *forming.entry(first).or_default() += 1;
    }
    assert!(replicas.values().all(|count| *count == 6), "{replicas:?}");
    assert!(forming.values().all(|count| *count == 2), "{forming:?}");

    let view = cluster.view();
    assert_eq!(cluster.apply(bootstrap(3, &[1, 2, 3])), Ok(1), "ignored");
    assert_eq!(cluster.view(), view);
}

#[test]
fn small_clusters_have_fewer_replicas() {
    let mut cluster = Cluster::default();
    cluster.apply(bootstrap(2, &[5])).unwrap();
    assert_eq!(cluster.map().system().replicas.len(), 1);
    let next = cluster.view().unwrap().shards[1].next_replica_id;
    assert_eq!(next, ReplicaId(2));
}

#[test]
fn an_invalid_bootstrap_is_refused() {
    for command in [
        bootstrap(0, &[1]),
        bootstrap(limits::SHARDS_MAX + 1, &[1]),
        bootstrap(1, &[]),
        bootstrap(1, &[1, 2, 1]),
        bootstrap(1, &[0]),
    ] {
        let mut cluster = Cluster::default();
        assert!(cluster.apply(command).is_err());
        assert_eq!(cluster.view(), None);
    }
}

#[test]
fn other_commands_are_refused_before_the_bootstrap() {
    let mut cluster = Cluster::default();
    for command in [register(node(1, 1)), formed(1, 1), put(program(2))] {
        let refused = cluster.apply(command).unwrap_err();
        assert!(refused.contains("not been created"), "{refused}");
    }
}

#[test]
fn a_node_can_join_and_change_its_address() {
    let mut cluster = Cluster::formed(2, &[1, 2, 3]);
    let version = cluster.view().unwrap().version;
    assert_eq!(
        cluster.apply(register(node(2, 1))),
        Ok(version),
        "already registered"
    );
    let mut moved = node(2, 1);
    moved.address = "127.0.0.1:9".to_owned();
    assert_eq!(cluster.apply(register(moved)), Ok(version + 1));
    assert_eq!(
        cluster.map().node(NodeId(2)).unwrap().address,
        "127.0.0.1:9"
    );
    assert_eq!(cluster.apply(register(node(4, 9))), Ok(version + 2));
    assert_eq!(cluster.map().nodes().len(), 4);
    assert!(
        cluster
            .map()
            .shards()
            .iter()
            .all(|s| s.replica_on(NodeId(4)).is_none())
    );

    let mut without_address = node(5, 1);
    without_address.address.clear();
    assert!(cluster.apply(register(without_address)).is_err());
}

#[test]
fn a_founding_node_keeps_its_replicas_when_it_registers_its_disk() {
    let mut cluster = Cluster::default();
    let founding = [1, 2, 3].map(|id| node(id, 0));
    cluster.apply(bootstrap_nodes(2, founding.into())).unwrap();
    let before = cluster.map();
    cluster.apply(register_founding(node(2, 7))).unwrap();
    assert_eq!(cluster.map().shards(), before.shards());
    // The founding disk of node 3 was lost before it could register.
    for shard in 0..=2 {
        cluster.apply(formed(shard, 1)).unwrap();
        cluster.apply(formed(shard, 2)).unwrap();
    }
    let formed = cluster.map();
    cluster.apply(register(node(3, 9))).unwrap();
    assert_eq!(cluster.map().shards(), formed.shards(), "it had no data");
    let replaced = cluster.map().system().replica_on(NodeId(3));
    assert_ne!(replaced, before.system().replica_on(NodeId(3)));
    cluster.refill();
    cluster.apply(register(node(2, 8))).unwrap();
    let replaced = cluster.map().system().replica_on(NodeId(2));
    assert_ne!(replaced, before.system().replica_on(NodeId(2)));
}

#[test]
fn a_node_with_another_configuration_is_refused() {
    let mut cluster = Cluster::formed(2, &[1, 2, 3]);
    let refused = cluster.apply(SystemCommand::RegisterNode {
        node: node(4, 1),
        fingerprint: "e".repeat(64),
        has_system_replica: false,
    });
    let refused = refused.unwrap_err();
    for named in ["node 4", "eeee", "ffff"] {
        assert!(refused.contains(named), "{refused}");
    }
}

#[test]
fn a_disk_that_was_replaced_does_not_take_its_place_back() {
    let mut cluster = Cluster::formed(2, &[1, 2, 3]);
    let old = cluster.map().node(NodeId(2)).unwrap().clone();
    cluster.apply(register(node(2, 77))).unwrap();
    let waits = cluster.apply(register(old.clone())).unwrap_err();
    assert!(waits.contains("still receiving"), "{waits}");
    cluster.refill();
    let refused = cluster.apply(register(old)).unwrap_err();
    assert!(refused.contains("or replaced"), "{refused}");
}

#[test]
fn a_lost_disk_gets_unused_replica_ids() {
    let mut cluster = Cluster::formed(4, &[1, 2, 3]);
    let mut used: BTreeMap<u32, Vec<u64>> = BTreeMap::new();
    for incarnation in 2..6 {
        for node_id in [2, 3, 2] {
            let before = cluster.map();
            cluster
                .apply(register(node(node_id, 10 * incarnation + node_id)))
                .unwrap();
            cluster.refill();
            let after = cluster.map();
            for shard in [before.system()].into_iter().chain(before.shards()) {
                let lost = shard.replica_on(NodeId(node_id)).unwrap().get();
                let ids = used.entry(shard.shard.get()).or_default();
                let now = after.shard(shard.shard).unwrap();
                let fresh = now.replica_on(NodeId(node_id)).unwrap().get();
                // The second registration of node 2 in a round repeats the first.
                if fresh != lost {
                    ids.push(lost);
                }
                assert!(!ids.contains(&fresh));
                for other in [1, 2, 3].into_iter().filter(|other| *other != node_id) {
                    let other = NodeId(other);
                    assert_eq!(shard.replica_on(other), now.replica_on(other));
                }
            }
        }
    }
    assert_eq!(used[&0].len(), 8);
}

#[test]
fn no_replica_is_given_up_while_another_one_is_refilled() {
    let mut cluster = Cluster::formed(2, &[1, 2, 3]);
    cluster.apply(register(node(1, 7))).unwrap();
    let before = cluster.view();
    for lost in [2, 3] {
        let refused = cluster.apply(register(node(lost, 7))).unwrap_err();
        for named in [format!("node {lost}"), "node 1".to_owned()] {
            assert!(refused.contains(&named), "{refused}");
        }
    }
    assert_eq!(cluster.view(), before);
    // Other changes are still possible: a new address, and yet another disk of the node that is being refilled.
    let mut moved = node(2, 1);
    moved.address = "127.0.0.1:9".to_owned();
    cluster.apply(register(moved)).unwrap();
    cluster.apply(register(node(1, 8))).unwrap();

    // One shard after the other has three complete replicas again.
    let shards = cluster.view().unwrap().shards;
    assert!(shards.iter().all(|info| info.refilling == [ReplicaId(5)]));
    for info in &shards {
        assert!(cluster.apply(register(node(2, 7))).is_err());
        // A late report about the replica that was lost with the first new disk.
        for replica in [4, 5].map(ReplicaId) {
            let shard = info.shard;
            let filled = SystemCommand::ReplicaFilled { shard, replica };
            cluster.apply(filled).unwrap();
        }
    }
    cluster.apply(register(node(2, 7))).unwrap();
    assert!(cluster.apply(register(node(3, 7))).is_err());
}

#[test]
fn nodes_without_a_common_shard_are_refilled_at_the_same_time() {
    let mut cluster = Cluster::formed(4, &[1, 2, 3, 4, 5, 6]);
    cluster.apply(register(node(1, 7))).unwrap();
    cluster.apply(register(node(4, 7))).unwrap();
    assert!(cluster.apply(register(node(2, 7))).is_err());
}

#[test]
fn a_node_that_lost_its_disk_while_forming_a_shard_must_wait() {
    let mut cluster = Cluster::default();
    cluster.apply(bootstrap(3, &[1, 2, 3])).unwrap();
    cluster.apply(formed(0, 1)).unwrap();
    let forming = cluster.map().shards()[1].node_of(ReplicaId(1));
    let lost = node(forming.unwrap().get(), 2);
    let refused = cluster.apply(register(lost.clone())).unwrap_err();
    assert!(refused.contains("forming shard 2"), "{refused}");
    let mut overlay = Overlay::new(&cluster.rows);
    let outcome = apply(&mut overlay, ClusterVersion::FIRST, &register(lost.clone()));
    assert!(outcome.unwrap().refused_for_now, "the node would stop");
    cluster.apply(formed(2, 1)).unwrap();
    cluster.apply(register(lost)).unwrap();
}

#[test]
fn a_shard_is_reported_as_formed_once() {
    let mut cluster = Cluster::default();
    cluster.apply(bootstrap(2, &[1, 2, 3])).unwrap();
    assert_eq!(
        cluster.apply(formed(1, 2)),
        Ok(1),
        "not the forming replica"
    );
    assert_eq!(cluster.apply(formed(1, 1)), Ok(2));
    assert_eq!(cluster.apply(formed(1, 1)), Ok(2));
    assert_eq!(cluster.apply(formed(1, 0)), Ok(2));
    assert_eq!(cluster.map().shard(ShardId(1)).unwrap().forming, None);
    assert!(cluster.apply(formed(9, 1)).is_err());
}

#[test]
fn every_change_of_a_program_gets_the_next_version() {
    let mut cluster = Cluster::formed(1, &[1]);
    let version = cluster.view().unwrap().version;
    let stored = |cluster: &Cluster| cluster.view().unwrap().programs;
    assert_eq!(cluster.apply(put(program(2))), Ok(version + 1));
    assert_eq!(
        stored(&cluster)[0].version(),
        1,
        "the version in the command is ignored"
    );
    assert_eq!(cluster.apply(put(program(2))), Ok(version + 1));
    assert_eq!(cluster.apply(put(program(3))), Ok(version + 2));
    let changed = &stored(&cluster)[0];
    assert_eq!((changed.version(), changed.rules()[0].limit), (2, 3));

    let mut other = program(2);
    other.id = ProgramId::parse("gloves").unwrap();
    cluster.apply(put(other)).unwrap();
    let ids: Vec<_> = stored(&cluster)
        .iter()
        .map(|p| p.id().to_string())
        .collect();
    assert_eq!(ids, ["gloves", "mask"]);
}

#[test]
fn a_program_that_cannot_succeed_the_current_one_is_refused() {
    let mut cluster = Cluster::formed(1, &[1]);
    cluster.apply(put(program(2))).unwrap();
    type Break = fn(&mut ProgramDraft);
    let cases: [(Break, &str); 2] = [
        (
            |p| p.time_zone = "Asia/Tokyo".to_owned(),
            "time zone of a program cannot change",
        ),
        (
            |p| p.rules[0].id = RuleId::parse("r2").unwrap(),
            "rule r1 cannot be removed",
        ),
    ];
    for (break_it, expected) in cases {
        let mut broken = program(2);
        break_it(&mut broken);
        let refused = cluster.apply(put(broken)).unwrap_err();
        assert!(refused.contains(expected), "{expected}: {refused}");
    }
}

#[test]
fn a_change_needs_a_second_operator_if_that_is_required() {
    let propose = |change, operator: &str| {
        SystemCommand::ChangeSetting(SettingChange::Protected {
            change,
            operator: operator.to_owned(),
            proposed_at_ms: 0,
        })
    };
    let with_rule = |limit| {
        let mut changed = program(1);
        let id = format!("r{limit}");
        changed
            .rules
            .extend((limit > 1).then(|| rule(&id, 10, limit)));
        ProtectedChange::Program {
            program: Program::new(changed).unwrap(),
            expected_version: 0,
            immediate: true,
        }
    };
    let approve = |number, operator: &str| {
        SystemCommand::ChangeSetting(SettingChange::Approve {
            number,
            operator: operator.to_owned(),
            proposed_at_ms: 0,
        })
    };
    let discard = |number| SystemCommand::ChangeSetting(SettingChange::Discard { number });
    let require = |required| ProtectedChange::RequireApproval { required };

    let mut cluster = Cluster::formed(1, &[1, 2, 3]);
    cluster.apply(propose(with_rule(1), "kim")).unwrap();
    cluster.apply(propose(require(true), "kim")).unwrap();
    assert_eq!(
        cluster.view().unwrap().programs.len(),
        1,
        "one operator was enough"
    );

    let number = cluster.apply(propose(with_rule(2), "kim")).unwrap();
    assert_eq!(
        cluster.view().unwrap().programs[0].version(),
        1,
        "nothing is changed yet"
    );
    let repeated = cluster.apply(propose(with_rule(2), "kim"));
    assert_eq!(repeated, Ok(number), "a repeated proposal changes nothing");
    for (refused, expected) in [
        (approve(number, "kim"), "another operator"),
        (propose(with_rule(2), "lee"), "approve change"),
        (propose(with_rule(3), "lee"), "awaits approval"),
        (approve(number + 1, "lee"), "no change"),
    ] {
        let refused = cluster.apply(refused).unwrap_err();
        assert!(refused.contains(expected), "{expected}: {refused}");
    }
    cluster.apply(approve(number, "lee")).unwrap();
    assert_eq!(cluster.view().unwrap().programs[0].version(), 2);
    assert!(cluster.view().unwrap().pending_changes.is_empty());

    let lift = cluster.apply(propose(require(false), "kim")).unwrap();
    assert!(
        cluster.view().unwrap().approval_required,
        "lifting it needs approval, too"
    );
    cluster.apply(discard(lift)).unwrap();
    let lift = cluster.apply(propose(require(false), "kim")).unwrap();
    cluster.apply(approve(lift, "lee")).unwrap();
    assert!(!cluster.view().unwrap().approval_required);
}

/// Every gateway and node reads the view whole, so one operator must not be able to make it grow.
#[test]
fn only_so_many_changes_await_approval() {
    let proposed = |number: usize| {
        let mut draft = program(1);
        draft.id = ProgramId::parse(&format!("mask-{number}")).unwrap();
        put(draft)
    };
    let mut cluster = Cluster::formed(1, &[1, 2, 3]);
    let require = SettingChange::Protected {
        change: ProtectedChange::RequireApproval { required: true },
        operator: "kim".to_owned(),
        proposed_at_ms: 0,
    };
    cluster
        .apply(SystemCommand::ChangeSetting(require))
        .unwrap();
    for number in 0..limits::PENDING_CHANGES_MAX {
        cluster.apply(proposed(number)).unwrap();
    }
    let one_more = cluster.apply(proposed(limits::PENDING_CHANGES_MAX));
    assert!(one_more.unwrap_err().contains("approve or discard"));
    let pending = cluster.view().unwrap().pending_changes;
    assert_eq!(pending.len(), limits::PENDING_CHANGES_MAX);
}

#[test]
fn a_change_must_leave_time_to_reach_every_shard() {
    // 3 March 1973, 18:46 in Seoul.
    let now_ms = 100_000_000_000;
    let earliest_ms = now_ms + limits::PROGRAM_LEAD_MS;
    let with_rule = |from_ms, limit| {
        let mut changed = program(1);
        changed.rules.push(rule("r2", from_ms, limit));
        changed
    };
    let propose = |program, immediate, expected_version| {
        SystemCommand::ChangeSetting(SettingChange::Protected {
            change: ProtectedChange::Program {
                program: Program::new(program).unwrap(),
                expected_version,
                immediate,
            },
            operator: "kim".to_owned(),
            proposed_at_ms: now_ms,
        })
    };
    let mut cluster = Cluster::formed(1, &[1, 2, 3]);
    cluster.apply(propose(program(1), false, 0)).unwrap();
    let near = cluster.apply(propose(with_rule(earliest_ms - 1, 2), false, 1));
    let refused = near.unwrap_err();
    for named in ["rule r2", "--now", "1973-03-03"] {
        assert!(refused.contains(named), "{refused}");
    }
    let stale = cluster.apply(propose(with_rule(earliest_ms, 2), false, 7));
    assert!(stale.unwrap_err().contains("version 1"));
    cluster
        .apply(propose(with_rule(earliest_ms, 2), false, 1))
        .unwrap();
    // Sent again because the answer was lost: the change has been made, so this must succeed.
    cluster
        .apply(propose(with_rule(earliest_ms, 2), false, 1))
        .unwrap();
    // A rule that is not in force yet may still change; the one in force only if `immediate` is set.
    cluster
        .apply(propose(with_rule(earliest_ms, 3), false, 2))
        .unwrap();
    let mut changed = with_rule(earliest_ms, 3);
    changed.rules[0].limit = 9;
    assert!(cluster.apply(propose(changed.clone(), false, 3)).is_err());
    cluster.apply(propose(changed.clone(), true, 3)).unwrap();
    changed.holidays.push(jiff::civil::date(1973, 3, 3));
    let refused = cluster.apply(propose(changed, false, 4)).unwrap_err();
    assert!(refused.contains("the holiday 1973-03-03"), "{refused}");
}

#[test]
fn session_limits_are_set_by_type_of_site() {
    let mut cluster = Cluster::formed(1, &[1, 2, 3]);
    let limit = |site_type, terminals_max| {
        SystemCommand::ChangeSetting(SettingChange::LimitSessions {
            site_type,
            terminals_max: NonZeroU32::new(terminals_max),
        })
    };
    let (mart, post_office) = (SiteType::MART, SiteType::POST_OFFICE);
    let version = cluster.view().unwrap().version;
    for (command, changes, of_marts, of_post_offices) in [
        (limit(mart, 0), 0, 0, 0),
        (limit(mart, 2), 1, 2, 0),
        (limit(post_office, 1), 2, 2, 1),
        (limit(post_office, 1), 2, 2, 1),
        (limit(mart, 3), 3, 3, 1),
        (limit(mart, 0), 4, 0, 1),
        (limit(post_office, 0), 5, 0, 0),
    ] {
        assert_eq!(cluster.apply(command), Ok(version + changes));
        let view = cluster.view().unwrap();
        assert_eq!(view.terminals_max(mart), NonZeroU32::new(of_marts));
        let of_post_offices = NonZeroU32::new(of_post_offices);
        assert_eq!(view.terminals_max(post_office), of_post_offices);
    }
    // As if there had never been a limit.
    assert_eq!(cluster.view().unwrap().session_limits, None);
}
