//! Operations, changes of the number of replicas, failures and restarts in random order, on a model of one shard.
//!
//! The decisions are those of the product: `plan` for nodes and leaders, and `quorate_core::system` for the system shard.
//! The model elects leaders, replicates logs and changes members as Raft does. Nodes fail, are cut off and lose their
//! disks or start without them, reports arrive late or not at all, and a restarted node may follow an outdated view.
//!
//! Checked: no committed entry is lost; the committed voters are three or more, on different nodes, and none of them was
//! ever deleted; once all nodes run again, every operation ends, and only the replicas of the goal are left.

use std::collections::{BTreeMap, BTreeSet};

use quorate_core::version::SUPPORTED;
use quorate_core::{Overlay, system};
use quorate_proto::cluster::{ClusterView, NodeInfo, SettingChange, SystemCommand};
use quorate_proto::ids::{ClusterVersion, NodeId, ReplicaId, ShardId};
use quorate_proto::operation::{OperationKind, ReplicaMove};
use quorate_proto::placement::GoalChange;
use quorate_proto::shard_map::{ShardInfo, ShardMap};

use super::plan::{self, LocalNode};
use crate::raft::{MemberAddress, MemberChange, Members};

const SHARD: ShardId = ShardId::new(1);
const SEEDS: u64 = 200;
const STEPS: u64 = 1_500;
/// More than a replica may be behind to count as caught up.
const INDEXES_PER_ENTRY: u64 = 100;

type Voters = BTreeSet<u64>;

/// The members that an entry of the log sets. Two sets of voters while they change.
#[derive(Clone, Debug)]
struct Config {
    voters: Vec<Voters>,
    nodes: BTreeMap<u64, MemberAddress>,
}

impl Config {
    fn all_voters(&self) -> Voters {
        self.voters.iter().flatten().copied().collect()
    }

    fn has_quorum(&self, agree: impl Fn(u64) -> bool) -> bool {
        let is_majority = |set: &Voters| {
            let agreeing = set.iter().filter(|replica| agree(**replica)).count();
            2 * agreeing > set.len()
        };
        self.voters.iter().all(is_majority)
    }

    /// The next members on the way to these voters, as openraft determines them.
    fn towards(&self, goal: &Voters) -> Vec<Voters> {
        // Whether a majority of the set and one of the goal always have a replica in common.
        let overlaps = |set: &Voters| {
            let shared = set.intersection(goal).count();
            let needs = |of: &Voters| (of.len() / 2 + 1).saturating_sub(of.len() - shared);
            needs(set) + needs(goal) > shared
        };
        let mut sets = self.voters.clone();
        if sets.iter().any(overlaps) {
            sets.clear();
        }
        sets.push(goal.clone());
        sets
    }

    fn after(&self, change: MemberChange) -> Self {
        let mut nodes = self.nodes.clone();
        let voters = match change {
            MemberChange::Remove(replicas) => {
                nodes.retain(|replica, _| !replicas.contains(replica));
                self.voters.clone()
            }
            MemberChange::Add(replica, address) => {
                nodes.insert(replica, address);
                self.voters.clone()
            }
            MemberChange::SetVoters(goal) => {
                let voters = self.towards(&goal);
                let stays = |replica: &u64| voters.iter().any(|set| set.contains(replica));
                let removed = self.all_voters().into_iter();
                for replica in removed.filter(|replica| !stays(replica)) {
                    nodes.remove(&replica);
                }
                voters
            }
        };
        Self { voters, nodes }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Entry {
    term: u64,
    /// Unique among all entries.
    number: usize,
    /// Index of the members that it sets.
    config: Option<usize>,
}

#[derive(Clone, Debug)]
struct Replica {
    id: u64,
    term: u64,
    log: Vec<Entry>,
    committed: usize,
    leads: bool,
    /// As the leader: the length of the log that each replica is known to have.
    matched: BTreeMap<u64, usize>,
}

impl Replica {
    fn new(id: u64, log: Vec<Entry>) -> Self {
        Self {
            id,
            term: 0,
            committed: log.len(),
            log,
            leads: false,
            matched: BTreeMap::new(),
        }
    }

    /// How recent its log is.
    fn position(&self) -> (u64, usize) {
        (self.log.last().map_or(0, |last| last.term), self.log.len())
    }

    /// The last members in the log, and the position of their entry.
    fn config(&self) -> Option<(usize, usize)> {
        let mut log = self.log.iter().enumerate().rev();
        log.find_map(|(at, entry)| Some((at + 1, entry.config?)))
    }
}

struct Node {
    up: bool,
    cut_off: bool,
    incarnation: u64,
    replica: Option<Replica>,
    /// The last replica that was deleted here.
    deleted: u64,
    /// Index of the view that it follows.
    view: Option<usize>,
}

/// A disk that its node has started without.
struct Unmounted {
    node: u64,
    incarnation: u64,
    replica: Option<Replica>,
    deleted: u64,
}

struct Model {
    seed: u64,
    random: u64,
    /// The state of the system shard, and every view that it has had.
    rows: BTreeMap<Vec<u8>, Vec<u8>>,
    views: Vec<ClusterView>,
    nodes: BTreeMap<u64, Node>,
    configs: Vec<Config>,
    entries: usize,
    committed: Vec<Entry>,
    deleted: BTreeSet<u64>,
    /// On their way to the system shard.
    reports: Vec<SystemCommand>,
    disk_lost: bool,
    /// The last incarnation that was drawn.
    disks: u64,
    unmounted: Option<Unmounted>,
    /// How often the view has taken such a disk back.
    returns: u64,
}

impl Model {
    fn new(seed: u64) -> Self {
        let mut model = Self {
            seed,
            random: seed,
            rows: BTreeMap::new(),
            views: Vec::new(),
            nodes: BTreeMap::new(),
            configs: Vec::new(),
            entries: 0,
            committed: Vec::new(),
            deleted: BTreeSet::new(),
            reports: Vec::new(),
            disk_lost: false,
            disks: 1,
            unmounted: None,
            returns: 0,
        };
        let count = 4 + model.below(3);
        model.propose(SystemCommand::Bootstrap {
            cluster_id: "model".to_owned(),
            fingerprint: "f".to_owned(),
            shards: 1,
            nodes: (1..=count).map(|node| info(node, 1)).collect(),
        });
        for shard in [ShardId::SYSTEM, SHARD] {
            let replica = ReplicaId::new(1);
            model.propose(SystemCommand::ShardFormed { shard, replica });
        }
        let nodes = BTreeMap::from([1, 2, 3].map(|id| (id, MemberAddress(id))));
        model.configs.push(Config {
            voters: vec![[1, 2, 3].into()],
            nodes,
        });
        let first = Entry {
            term: 0,
            number: 0,
            config: Some(0),
        };
        model.committed.push(first);
        for id in 1..=count {
            let node = Node {
                up: true,
                cut_off: false,
                incarnation: 1,
                replica: (id <= 3).then(|| Replica::new(id, vec![first])),
                deleted: 0,
                view: Some(model.views.len() - 1),
            };
            model.nodes.insert(id, node);
        }
        model
    }

    /// A random number below `end`.
    fn below(&mut self, end: u64) -> u64 {
        self.random = self.random.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = self.random;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (mixed ^ (mixed >> 31)) % end
    }

    fn any_node(&mut self) -> u64 {
        1 + self.below(self.nodes.len() as u64)
    }

    fn view(&self) -> &ClusterView {
        &self.views[self.views.len() - 1]
    }

    fn shard(&self) -> &ShardInfo {
        &self.view().shards[1]
    }

    /// The replica on a node that runs.
    fn running(&self, node: u64) -> Option<&Replica> {
        let node = &self.nodes[&node];
        node.replica.as_ref().filter(|_| node.up)
    }

    fn replica_mut(&mut self, node: u64) -> &mut Replica {
        let node = self.nodes.get_mut(&node).expect("a node of the cluster");
        node.replica.as_mut().expect("the node has a replica")
    }

    fn is_reachable(&self, from: u64, to: u64) -> bool {
        let (one, other) = (&self.nodes[&from], &self.nodes[&to]);
        one.up && other.up && (from == to || !(one.cut_off || other.cut_off))
    }

    /// The reachable nodes with one of these replicas.
    fn hosts(&self, from: u64, replicas: &Voters) -> Vec<u64> {
        let nodes = self.nodes.keys().copied();
        let hosts = nodes.filter(|node| {
            let replica = self.running(*node);
            self.is_reachable(from, *node) && replica.is_some_and(|it| replicas.contains(&it.id))
        });
        hosts.collect()
    }

    fn leaders(&self) -> Vec<u64> {
        let nodes = self.nodes.keys().copied();
        nodes
            .filter(|node| self.running(*node).is_some_and(|replica| replica.leads))
            .collect()
    }

    fn propose(&mut self, command: SystemCommand) {
        let mut overlay = Overlay::new(&self.rows);
        let version = self.views.last().map(|view| view.cluster_version);
        let version = version.unwrap_or(ClusterVersion::FIRST);
        system::apply(&mut overlay, version, &command).expect("the state is readable");
        let writes = overlay.into_writes();
        for (key, value) in writes {
            self.rows.insert(key, value.expect("nothing is deleted"));
            let view = system::view(&self.rows).expect("the state is readable");
            let view = view.expect("the cluster exists");
            ShardMap::new(&view).expect("every view is valid");
            self.views.push(view);
        }
    }

    fn start(&mut self, kind: OperationKind) {
        self.propose(SystemCommand::ChangeSetting(
            SettingChange::StartOperation {
                kind,
                operator: "model".to_owned(),
                dry_run: false,
            },
        ));
    }

    fn append(&mut self, node: u64, config: Option<Config>) {
        let config = config.map(|config| {
            self.configs.push(config);
            self.configs.len() - 1
        });
        self.entries += 1;
        let number = self.entries;
        let replica = self.replica_mut(node);
        let term = replica.term;
        replica.log.push(Entry {
            term,
            number,
            config,
        });
    }

    fn elect(&mut self, node: u64) {
        let Some(candidate) = self.running(node) else {
            return;
        };
        let (id, position) = (candidate.id, candidate.position());
        let Some((_, config)) = candidate.config() else {
            return;
        };
        let config = self.configs[config].clone();
        if !config.all_voters().contains(&id) {
            return;
        }
        let voters = self.hosts(node, &config.all_voters());
        let terms = voters.iter().filter_map(|voter| self.running(*voter));
        let term = 1 + terms.map(|replica| replica.term).max().unwrap_or_default();
        let mut votes = Voters::new();
        for voter in voters {
            let is_late = voter != node && self.below(10) == 0;
            let replica = self.replica_mut(voter);
            if replica.position() <= position && !is_late {
                replica.term = term;
                replica.leads = false;
                votes.insert(replica.id);
            }
        }
        if !config.has_quorum(|replica| votes.contains(&replica)) {
            return;
        }
        let leader = self.replica_mut(node);
        leader.leads = true;
        leader.matched.clear();
        let log = leader.log.clone();
        assert!(
            log.starts_with(&self.committed),
            "seed {}: replica {id} leads without every committed entry",
            self.seed
        );
        self.append(node, None);
    }

    fn replicate(&mut self, from: u64, to: u64) {
        let Some(leader) = self.running(from).filter(|replica| replica.leads).cloned() else {
            return;
        };
        let Some((_, config)) = leader.config() else {
            return;
        };
        let is_member = self.running(to).is_some_and(|replica| {
            replica.id != leader.id && self.configs[config].nodes.contains_key(&replica.id)
        });
        if !is_member || !self.is_reachable(from, to) {
            return;
        }
        let sent = match self.below(5) {
            0 => self.below(leader.log.len() as u64 + 1) as usize,
            _ => leader.log.len(),
        };
        let follower = self.replica_mut(to);
        if follower.term > leader.term {
            let term = follower.term;
            let deposed = self.replica_mut(from);
            deposed.leads = false;
            deposed.term = term;
            return;
        }
        follower.term = leader.term;
        follower.leads = false;
        let pairs = follower.log.iter().zip(&leader.log[..sent]);
        let equal = pairs.take_while(|(one, other)| one == other).count();
        if equal < sent {
            follower.log.truncate(equal);
            follower.log.extend_from_slice(&leader.log[equal..sent]);
        }
        let committed = leader.committed.min(sent);
        follower.committed = follower.committed.max(committed);
        let (id, is_whole) = (follower.id, follower.committed <= follower.log.len());
        assert!(
            is_whole,
            "seed {}: a committed entry was replaced",
            self.seed
        );
        let matched = self.replica_mut(from).matched.entry(id).or_default();
        *matched = sent.max(*matched);
    }

    /// Commits what a quorum has.
    fn commit(&mut self, node: u64) {
        let Some(leader) = self.running(node).filter(|replica| replica.leads).cloned() else {
            return;
        };
        let Some((_, config)) = leader.config() else {
            return;
        };
        let length = |id: u64| match id == leader.id {
            true => leader.log.len(),
            false => leader.matched.get(&id).copied().unwrap_or_default(),
        };
        let config = &self.configs[config];
        let can_commit = |end: &usize| {
            leader.log[end - 1].term == leader.term && config.has_quorum(|id| length(id) >= *end)
        };
        let mut ends = (leader.committed + 1..=leader.log.len()).rev();
        let Some(end) = ends.find(can_commit) else {
            return;
        };
        let known = self.committed.len().min(end);
        assert_eq!(
            self.committed[..known],
            leader.log[..known],
            "seed {}",
            self.seed
        );
        for entry in &leader.log[known..end] {
            self.committed.push(*entry);
            if let Some(config) = entry.config {
                self.check(&self.configs[config]);
            }
        }
        self.replica_mut(node).committed = end;
    }

    /// Checks committed members.
    fn check(&self, config: &Config) {
        assert!(config.voters.len() <= 2, "seed {}: {config:?}", self.seed);
        for voters in &config.voters {
            let nodes: BTreeSet<u64> = voters.iter().map(|id| config.nodes[id].0).collect();
            assert!(
                nodes.len() == voters.len() && nodes.len() >= 3,
                "seed {}: {config:?}",
                self.seed
            );
            let deleted = voters.intersection(&self.deleted).count();
            assert_eq!(deleted, 0, "seed {}: {config:?}", self.seed);
        }
    }

    fn members(&self, node: u64, leader: &Replica) -> Option<Members> {
        let (at, config) = leader.config()?;
        let config = &self.configs[config];
        let voters = config.all_voters();
        let index = |length: usize| length as u64 * INDEXES_PER_ENTRY;
        let matched = leader.matched.iter().filter(|(_, length)| **length > 0);
        let matched = matched.map(|(id, length)| (*id, index(*length)));
        let hosts = self.hosts(node, &config.nodes.keys().copied().collect());
        let answering = hosts.iter().filter_map(|host| self.running(*host));
        Some(Members {
            answering: answering.map(|replica| replica.id).collect(),
            is_committed: at <= leader.committed,
            learners: config
                .nodes
                .keys()
                .copied()
                .filter(|id| !voters.contains(id))
                .collect(),
            next_voters: config.voters.get(1).cloned(),
            last_index: index(leader.log.len()),
            matched: matched
                .chain([(leader.id, index(leader.log.len()))])
                .collect(),
            nodes: config.nodes.clone(),
            ..Members::default()
        })
    }

    /// What the reconciler of a leader does in one round.
    fn reconcile(&mut self, node: u64) {
        let leader = self.running(node).filter(|replica| replica.leads).cloned();
        let (Some(leader), Some(view)) = (leader, self.nodes[&node].view) else {
            return;
        };
        let view = self.views[view].clone();
        let (info, here) = (&view.shards[1], NodeId::new(node));
        let Some(members) = self.members(node, &leader) else {
            return;
        };
        if members.is_committed && !members.voters().contains(&leader.id) {
            // openraft hands over the leadership of a replica without a vote.
            self.replica_mut(node).leads = false;
            return;
        }
        let committed = leader.log[..leader.committed].last();
        let in_term = committed.is_some_and(|entry| entry.term == leader.term);
        if members.is_committed && in_term {
            let config = leader
                .config()
                .map(|(_, config)| self.configs[config].clone());
            let next_by =
                |info| plan::next_member_change(info, &members, ReplicaId::new(leader.id));
            let mut next = next_by(info);
            if matches!(next, Ok(Some(MemberChange::SetVoters(_))))
                && plan::needs_current_view(info, &members)
            {
                next = next_by(self.shard());
            }
            if let (Ok(Some(change)), Some(config)) = (next, config) {
                return self.append(node, Some(config.after(change)));
            }
        }
        self.reports
            .extend(plan::reports(&view, info, &members, here));
        let successors =
            plan::successors(&view, info, &members, ReplicaId::new(leader.id), here).into_iter();
        let mut successors = successors.flatten().map(NodeId::get);
        if let Some(next) = successors.find(|next| self.is_reachable(node, *next)) {
            self.replicate(node, next);
            self.replica_mut(node).leads = false;
            self.elect(next);
        }
    }

    /// The second step of a change of voters: the leader that has begun it ends it.
    fn end_joint_members(&mut self, node: u64) {
        let Some(leader) = self.running(node).filter(|replica| replica.leads) else {
            return;
        };
        let Some((at, config)) = leader.config() else {
            return;
        };
        let config = self.configs[config].clone();
        if let [_, last] = &config.voters[..]
            && at <= leader.committed
            && leader.log[at - 1].term == leader.term
        {
            let change = MemberChange::SetVoters(last.clone());
            self.append(node, Some(config.after(change)));
        }
    }

    /// What a node does with a new view.
    fn place(&mut self, id: u64) {
        let node = &self.nodes[&id];
        let (true, Some(view)) = (node.up, node.view) else {
            return;
        };
        let view = self.views[view].clone();
        let info = &view.shards[1];
        let local = |node: &Node| LocalNode {
            node: NodeId::new(id),
            incarnation: node.incarnation,
            replicas: node
                .replica
                .iter()
                .map(|replica| (SHARD, ReplicaId::new(replica.id)))
                .collect(),
        };
        let mut surplus = plan::surplus_replicas([info], &local(node));
        surplus.extend(plan::outdated_replicas(&view, &local(node)));
        for (_, replica) in surplus.into_iter().filter(|(shard, _)| *shard == SHARD) {
            self.deleted.insert(replica.get());
            let last = self.committed.iter().rev().find_map(|entry| entry.config);
            self.check(&self.configs[last.expect("the first entry has members")]);
            let node = self.nodes.get_mut(&id).expect("a node of the cluster");
            node.replica = None;
            node.deleted = replica.get();
        }
        let known = view.nodes.iter().find(|info| info.id.get() == id);
        let known = known.map(|info| info.incarnation);
        let node = self.nodes.get_mut(&id).expect("a node of the cluster");
        for new in plan::missing_replicas(known, [info], &local(node)) {
            let id = new.hosted.replica.get();
            let exists = node.replica.as_ref().is_some_and(|here| here.id == id);
            if !exists && id > node.deleted && !view.is_absent(SHARD, new.hosted.replica) {
                node.replica = Some(Replica::new(id, Vec::new()));
            }
        }
    }

    /// Every replica of the view votes and has every committed entry, and the view knows every disk.
    fn is_whole(&self) -> bool {
        let info = self.shard();
        let wanted: Voters = info.replicas.iter().map(|(id, _)| id.get()).collect();
        let last = self.committed.iter().rev().find_map(|entry| entry.config);
        let has_all = |replica: &Replica| {
            wanted.contains(&replica.id) && replica.log.starts_with(&self.committed)
        };
        let replicas = self.nodes.values().filter_map(|node| node.replica.as_ref());
        let complete = replicas.filter(|replica| has_all(replica)).count();
        let nodes = self.view().nodes.iter();
        !info.is_changing_voters()
            && last.is_some_and(|last| self.configs[last].voters == [wanted.clone()])
            && complete == wanted.len()
            && nodes
                .clone()
                .all(|node| self.nodes[&node.id.get()].incarnation == node.incarnation)
    }

    /// Starts a node with an empty disk, and returns the one that it had.
    fn take_disk(&mut self, id: u64) -> Unmounted {
        self.disks += 1;
        self.disk_lost = true;
        let node = self.nodes.get_mut(&id).expect("a node of the cluster");
        node.view = None;
        Unmounted {
            node: id,
            incarnation: std::mem::replace(&mut node.incarnation, self.disks),
            replica: node.replica.take().map(|it| Replica { leads: false, ..it }),
            deleted: std::mem::take(&mut node.deleted),
        }
    }

    /// Starts the node with its old disk again. The one in between is lost.
    fn mount(&mut self, disk: Unmounted) {
        let node = self.nodes.get_mut(&disk.node);
        let node = node.expect("a node of the cluster");
        node.view = None;
        (node.incarnation, node.replica) = (disk.incarnation, disk.replica);
        node.deleted = disk.deleted;
        self.disk_lost = true;
    }

    fn register(&mut self, id: u64) {
        let disk = (NodeId::new(id), self.nodes[&id].incarnation);
        if self.view().is_absent_disk(disk.0, disk.1) && self.view().removed.contains(&disk) {
            self.returns += 1;
        } else if self.view().removed.contains(&disk) {
            // It has returned too late, so the operator empties it.
            self.take_disk(id);
        }
        let incarnation = self.nodes[&id].incarnation;
        self.propose(SystemCommand::RegisterNode {
            node: info(id, incarnation),
            fingerprint: "f".to_owned(),
            has_system_replica: false,
        });
    }

    /// Completes everything that concerns the system shard, whose group is not modelled.
    fn complete_system_shard(&mut self) {
        let info = self.view().shards[0].clone();
        let shard = info.shard;
        if let Some(joining) = info.joining {
            let replica = joining.replica;
            self.propose(SystemCommand::ReplicaReady { shard, replica });
        }
        for replica in info.refilling {
            self.propose(SystemCommand::ReplicaFilled { shard, replica });
        }
        if let Some(replica) = info.leaving {
            self.propose(SystemCommand::ReplicaLeft { shard, replica });
        }
    }

    fn operate(&mut self) {
        let (from, to) = (NodeId::new(self.any_node()), NodeId::new(self.any_node()));
        let shard = SHARD;
        match self.below(11) {
            0 => self.start(OperationKind::DrainNode { node: from }),
            1 => self.start(OperationKind::ReturnNode { node: from }),
            2 => self.start(OperationKind::Rebalance),
            3 => self.start(OperationKind::TransferLeader { shard, to }),
            4 | 5 => self.start(OperationKind::MoveReplica(ReplicaMove { shard, from, to })),
            6 => {
                let open = self
                    .view()
                    .operations
                    .iter()
                    .filter(|it| it.result.is_none());
                if let Some(number) = open.map(|operation| operation.number).next() {
                    let cancel = SettingChange::CancelOperation { number };
                    self.propose(SystemCommand::ChangeSetting(cancel));
                }
            }
            7..=9 => {
                let change = GoalChange {
                    replicas: Some(if self.view().replicas_wanted() == 3 {
                        5
                    } else {
                        3
                    }),
                    leader_zones: None,
                };
                self.propose(SystemCommand::ChangeSetting(SettingChange::ChangeGoal {
                    change,
                    operator: "operator".to_owned(),
                    dry_run: false,
                }));
            }
            _ => {
                if let Some(joining) = self.shard().joining {
                    let replica = joining.replica;
                    self.propose(SystemCommand::ReplicaSilent { shard, replica });
                }
            }
        }
    }

    fn disturb(&mut self) {
        let id = self.any_node();
        let kind = self.below(20);
        let is_whole = self.is_whole();
        let node = self.nodes.get_mut(&id).expect("a node of the cluster");
        match kind {
            0..=5 if node.up => {
                node.up = false;
                // After a restart, the first view may come from a node that is behind.
                node.view = None;
                if let Some(replica) = &mut node.replica {
                    replica.leads = false;
                }
            }
            0..=12 => node.up = true,
            13 | 14 => node.cut_off = true,
            15..=17 => self
                .nodes
                .values_mut()
                .for_each(|node| node.cut_off = false),
            18 if is_whole && !self.disk_lost => {
                let disk = self.take_disk(id);
                self.unmounted = (self.below(3) > 0).then_some(disk);
            }
            _ if is_whole => self.disk_lost = false,
            _ => {}
        }
    }

    fn step(&mut self) {
        let id = self.any_node();
        let leaders = self.leaders();
        let leader = match leaders.len() as u64 {
            0 => id,
            count => leaders[self.below(count) as usize],
        };
        match self.below(100) {
            0..=29 => {
                self.replicate(leader, id);
                self.commit(leader);
            }
            30..=35 => self.elect(id),
            36..=40 if !leaders.is_empty() => self.append(leader, None),
            41..=48 => self.end_joint_members(leader),
            49..=60 => self.reconcile(leader),
            61..=70 => {
                let count = self.reports.len() as u64;
                if count > 0 {
                    let report = self.below(count) as usize;
                    let report = self.reports.swap_remove(report);
                    self.propose(report);
                }
                self.reports.truncate(20);
                self.complete_system_shard();
            }
            71..=82 => {
                let newest = self.views.len() - 1;
                let known = self.nodes[&id].view;
                let oldest = known.unwrap_or_else(|| newest.saturating_sub(8));
                let next = oldest + self.below((newest - oldest) as u64 + 1) as usize;
                let node = self.nodes.get_mut(&id).expect("a node of the cluster");
                node.view = Some(next);
            }
            83..=91 => self.place(id),
            92 => self.operate(),
            93 => self.register(id),
            94 => {
                if let Some(disk) = self.unmounted.take() {
                    // Otherwise the cluster would seldom learn of the empty disk.
                    self.register(disk.node);
                    self.mount(disk);
                }
            }
            _ => self.disturb(),
        }
    }

    /// Lets every node run with the newest view. Returns whether every operation ends.
    fn heal(&mut self) -> bool {
        let ids: Vec<u64> = self.nodes.keys().copied().collect();
        for _ in 0..2_000 {
            let newest = self.views.len() - 1;
            for id in &ids {
                let node = self.nodes.get_mut(id).expect("a node of the cluster");
                node.up = true;
                node.cut_off = false;
                node.view = Some(newest);
                self.register(*id);
                self.place(*id);
            }
            let leaders = self.leaders().into_iter();
            match leaders.max_by_key(|node| self.running(*node).map(|replica| replica.term)) {
                None => {
                    let id = self.any_node();
                    self.elect(id);
                }
                Some(leader) => {
                    for id in &ids {
                        self.replicate(leader, *id);
                    }
                    self.commit(leader);
                    self.end_joint_members(leader);
                    self.reconcile(leader);
                }
            }
            for report in std::mem::take(&mut self.reports) {
                self.propose(report);
            }
            self.complete_system_shard();
            let hosts = self.shard().replicas.iter().map(|(_, node)| node.get());
            let hosts: BTreeSet<u64> = hosts.collect();
            let placed = self
                .nodes
                .iter()
                .all(|(id, node)| node.replica.is_some() == hosts.contains(id));
            let ended = self.view().operations.iter().all(|it| it.result.is_some());
            let is_at_goal = hosts.len() == self.view().replicas_wanted();
            if placed && ended && is_at_goal && self.is_whole() {
                return true;
            }
        }
        false
    }
}

fn info(node: u64, incarnation: u64) -> NodeInfo {
    NodeInfo {
        id: NodeId::new(node),
        incarnation,
        address: format!("node-{node}:1"),
        zone: format!("zone-{}", node % 4),
        supported: SUPPORTED,
    }
}

#[test]
fn no_order_of_operations_and_failures_endangers_a_shard() {
    let (mut replaced, mut returns, mut shrunk) = (0, 0, 0);
    for seed in 0..SEEDS {
        let mut model = Model::new(seed);
        for _ in 0..STEPS {
            model.step();
        }
        let healed = model.heal();
        assert!(
            healed,
            "seed {seed}: {:?} {:?}",
            model.shard(),
            model.view().operations
        );
        replaced += model.deleted.len() as u64;
        returns += model.returns;
        shrunk += u64::from(model.views.iter().any(|it| it.shards[1].leaving.is_some()));
    }
    assert!(replaced > SEEDS, "only {replaced} replicas were replaced");
    assert!(shrunk > SEEDS / 10, "only {shrunk} shards have shrunk");
    assert!(returns > SEEDS / 10, "only {returns} disks have returned");
}
