//! What the gateway knows about the cluster: the newest view, and the leader of each shard.
//!
//! A view is only replaced by a newer one. If nodes report different leaders of a shard, the one that was elected last
//! counts. A split or a merge counts as finished as soon as the new shard has a leader, so sales do not wait for the system shard.

use std::{collections::BTreeMap, sync::Arc};

use quorate_proto::{
    encoding::{self, DecodeError},
    ids::{CitizenKey, Epoch, NodeId, ReplicaId, RingPosition, ShardId, SiteCode, SiteKey},
    internal::ClusterEvent,
    pepper::Peppers,
    shard_map::{ShardInfo, ShardMap, ShardMapError},
    site::KeyId,
};
use tokio::sync::watch;

use crate::{
    route::{self, Refused},
    versions::Feature,
};

/// Which shard a command or query is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Target {
    /// The one that owns this position when it is sent.
    Position(RingPosition),
    /// This one.
    Shard(ShardId),
}

impl From<CitizenKey> for Target {
    fn from(citizen: CitizenKey) -> Target {
        Target::Position(citizen.position())
    }
}

impl From<SiteCode> for Target {
    fn from(site: SiteCode) -> Target {
        Target::Position(SiteKey::of(&site).position())
    }
}

impl From<KeyId> for Target {
    fn from(key: KeyId) -> Target {
        Target::Position(key.position())
    }
}

impl From<ShardId> for Target {
    fn from(shard: ShardId) -> Target {
        Target::Shard(shard)
    }
}

/// Who leads a shard. Ordered by election: in openraft, a replica with a higher id can replace the leader within a term.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Leader {
    /// The term in which it was elected.
    pub term: u64,
    /// The replica that leads.
    pub replica: ReplicaId,
    /// The node of that replica.
    pub node: NodeId,
}

/// What one node reports about the cluster.
#[derive(Debug, Default)]
pub struct ClusterUpdate {
    /// A cluster view, if the event has one.
    pub view: Option<ShardMap>,
    /// The leaders that have changed since the node's last event; in its first, all that it knows.
    pub leaders: Vec<(ShardId, Leader)>,
    /// Whether the node says that the cluster is a trial.
    pub is_trial: bool,
}

/// Why a view from a node cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum ViewError {
    /// The event's view cannot be decoded.
    #[error(transparent)]
    Encoding(#[from] DecodeError),
    /// Its view is not valid.
    #[error(transparent)]
    Invalid(#[from] ShardMapError),
}

impl ClusterUpdate {
    /// Reads a node's event. If its view is invalid, the update has none, and the error is returned as well.
    pub fn read(event: &ClusterEvent) -> (ClusterUpdate, Option<ViewError>) {
        let leaders = event
            .leaderships
            .iter()
            // 0: that node does not know the leader.
            .filter(|leadership| leadership.leader_node != 0)
            .map(|leadership| {
                let leader = Leader {
                    term: leadership.term,
                    replica: ReplicaId(leadership.leader_replica),
                    node: NodeId(leadership.leader_node),
                };
                (ShardId(leadership.shard), leader)
            })
            .collect();
        let read = |bytes| {
            let view = encoding::decode_lenient("cluster view", bytes)?;
            Ok(ShardMap::new(&view)?)
        };
        let (view, error) = match event.view.as_deref().map(read).transpose() {
            Ok(view) => (view, None),
            Err(error) => (None, Some(error)),
        };
        let update = ClusterUpdate {
            view,
            leaders,
            is_trial: event.trial,
        };
        (update, error)
    }

    /// Adds a later update of the same node.
    pub fn append(&mut self, later: ClusterUpdate) {
        self.view = later.view.or(self.view.take());
        self.is_trial = later.is_trial;
        let is_replaced = |shard| later.leaders.iter().any(|(it, _)| *it == shard);
        self.leaders.retain(|(shard, _)| !is_replaced(*shard));
        self.leaders.extend(later.leaders);
    }
}

/// Where to send a command or query.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Route {
    /// The shard that has the key.
    pub shard: ShardId,
    /// The epoch of that shard's range, as this gateway knows it.
    pub epoch: Epoch,
    /// The node to try.
    pub node: NodeId,
    /// The newest leader known when the route was chosen, whether or not it is `node`.
    pub(crate) leader: Option<Leader>,
    /// That of the view from which the route was chosen.
    pub policy_version: u64,
}

#[derive(Default)]
struct State {
    /// Increases with every change.
    revision: u64,
    view: Option<Arc<ShardMap>>,
    /// That of `view`.
    policy_version: u64,
    /// As the node said that sent `view`.
    is_trial: bool,
    leaders: BTreeMap<ShardId, Leader>,
}

/// A state of the directory that a caller has seen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Revision(u64);

/// The newest known view of the cluster, and the leader of each shard.
pub struct Directory {
    cluster_id: String,
    /// Whether the cluster was founded in order to be filled from a backup.
    pub is_successor: bool,
    state: watch::Sender<State>,
}

impl Directory {
    /// It has no view yet, and accepts only those of this cluster.
    pub fn new(cluster_id: &str) -> Directory {
        Directory {
            cluster_id: cluster_id.to_owned(),
            is_successor: false,
            state: watch::Sender::default(),
        }
    }

    /// The cluster that it belongs to.
    pub fn cluster_id(&self) -> &str {
        &self.cluster_id
    }

    /// Applies an update. Returns whether anything changed.
    pub fn apply(&self, update: ClusterUpdate) -> bool {
        if let Some(view) = &update.view
            && view.cluster_id() != self.cluster_id
        {
            tracing::error!(
                expected = self.cluster_id,
                found = view.cluster_id(),
                "a node sent the view of another cluster; ignored"
            );
            return false;
        }
        self.state.send_if_modified(|state| {
            let changed = state.apply(update);
            if changed {
                state.revision += 1;
            }
            changed
        })
    }

    /// Forgets the view and the leaders, and applies an update of another founding.
    pub fn start_over(&self, update: ClusterUpdate) {
        self.state.send_modify(|state| {
            *state = State {
                revision: state.revision + 1,
                ..State::default()
            };
            state.apply(update);
        });
    }

    /// Wakes the callers that wait for a change, because other nodes can be reached now.
    pub fn notify(&self) {
        self.state.send_modify(|state| state.revision += 1);
    }

    /// The newest view.
    pub fn view(&self) -> Option<Arc<ShardMap>> {
        self.state.borrow().view.clone()
    }

    /// Whether the cluster was founded as a trial. False until there is a view.
    pub fn is_trial(&self) -> bool {
        self.state.borrow().is_trial
    }

    /// Whether the cluster is known not to be a trial. Nodes of release 1.2.0 do not say that they belong to one.
    pub fn is_production(&self) -> bool {
        let state = self.state.borrow();
        let map = state.view.as_ref();
        !state.is_trial && map.is_none_or(|map| Feature::KnownPurpose.is_on(map))
    }

    /// Whether the newest view says that the cluster is being filled from a backup, or waits for that.
    pub fn is_being_restored(&self) -> bool {
        let state = self.state.borrow();
        let view = state.view.as_ref();
        view.is_some_and(|map| map.view().is_being_restored() || self.awaits_restore(map))
    }

    /// Whether the cluster is a successor that is still empty. Its answers, such as "no such site", would be final and wrong.
    pub fn awaits_restore(&self, map: &ShardMap) -> bool {
        let view = map.view();
        self.is_successor && view.restored.is_none() && view.all_programs().next().is_none()
    }

    /// The peppers that the newest view names.
    pub fn peppers(&self) -> Option<Peppers> {
        self.state.borrow().view.as_ref()?.view().peppers
    }

    /// The leader of a shard, if any node has reported one.
    pub fn leader(&self, shard: ShardId) -> Option<Leader> {
        self.state.borrow().leaders.get(&shard).copied()
    }

    /// Whether a view and a leader of each of its shards, the system shard included, are known.
    pub fn is_complete(&self) -> bool {
        let state = self.state.borrow();
        state.view.as_ref().is_some_and(|view| {
            let has_leader = |shard: &ShardInfo| state.leaders.contains_key(&shard.shard);
            has_leader(view.system()) && view.shards().iter().all(has_leader)
        })
    }

    /// The current state, for [`Directory::changed_since`].
    pub fn revision(&self) -> Revision {
        Revision(self.state.borrow().revision)
    }

    /// Completes once anything has changed since `seen`.
    pub async fn changed_since(&self, seen: Revision) {
        let mut receiver = self.state.subscribe();
        // The directory owns the sender, so waiting cannot fail.
        let _ = receiver.wait_for(|state| state.revision > seen.0).await;
    }

    /// Waits until `holds` is true. It is asked again after every change of the directory.
    pub async fn wait_until(&self, holds: impl Fn() -> bool) {
        loop {
            // Read first, so that a change during the question ends the wait below.
            let seen = self.revision();
            if holds() {
                return;
            }
            self.changed_since(seen).await;
        }
    }

    /// Runs work that depends on the ranges of the shards, and starts it again if shards are split or merged meanwhile.
    pub async fn between_splits<F: Future>(
        &self,
        mut map: Arc<ShardMap>,
        work: impl Fn(Arc<ShardMap>) -> F,
    ) -> F::Output {
        let mut states = self.state.subscribe();
        loop {
            let newer = |state: &State| state.view.clone().filter(|now| !now.has_same_ranges(&map));
            let done = tokio::select! {
                biased;
                done = work(Arc::clone(&map)) => Some(done),
                _ = states.wait_for(|state| newer(state).is_some()) => None,
            };
            match (newer(&states.borrow()), done) {
                (Some(newer), _) => map = newer,
                (None, Some(done)) => return done,
                (None, None) => {}
            }
        }
    }

    /// Where to send a command or query for `target`, after the refusal `refused`.
    pub fn route(
        &self,
        target: Target,
        refused: Option<Refused>,
        is_open: &dyn Fn(NodeId) -> bool,
    ) -> Option<Route> {
        let state = self.state.borrow();
        let shard = state.shard(target)?;
        let leader = state.leaders.get(&shard.shard);
        let leader_node = leader.map(|leader| leader.node);
        let node = route::next_node(&shard.replicas, leader_node, refused, is_open)?;
        Some(state.route(shard, node))
    }

    /// Whether the target is a shard that a merge has ended.
    pub fn is_merged(&self, target: Target) -> bool {
        self.state.borrow().merged(target).is_some()
    }

    /// A route to each replica of the shard of `target`, or to those that it had before it was merged.
    pub fn routes_to_replicas(&self, target: Target) -> Vec<Route> {
        let state = self.state.borrow();
        let Some(shard) = state.shard(target).or_else(|| state.merged(target)) else {
            return Vec::new();
        };
        let nodes = shard.replicas.iter().map(|(_, node)| *node);
        nodes.map(|node| state.route(shard, node)).collect()
    }

    /// Whether since the choice of this route another node was elected to lead the shard.
    pub fn is_superseded(&self, route: &Route) -> bool {
        let leader = self.leader(route.shard);
        leader.is_some_and(|leader| leader.node != route.node && Some(leader) > route.leader)
    }
}

impl State {
    fn apply(&mut self, update: ClusterUpdate) -> bool {
        let mut changed = false;
        if let Some(view) = update.view {
            let known = self.view.as_ref().map_or(0, |known| known.version());
            if self.view.is_none() || view.version() > known {
                self.policy_version = view.view().policy_version();
                self.view = Some(Arc::new(view));
                self.is_trial = update.is_trial;
                changed = true;
            }
        }
        for (shard, leader) in update.leaders {
            let known = self.leaders.get(&shard);
            if known.is_none_or(|known| leader > *known) {
                self.leaders.insert(shard, leader);
                changed = true;
            }
        }
        self.finish_splits();
        changed
    }

    /// Finishes the splits and the merge whose new shards have had a leader.
    fn finish_splits(&mut self) {
        let Some(map) = &mut self.view else {
            return;
        };
        let merge = map.view().merging.as_ref();
        if merge.is_some_and(|it| self.leaders.contains_key(&it.new_shard))
            && let Some(finished) = map.after_merge()
        {
            *map = Arc::new(finished);
        }
        let splits = map.shards().iter().filter_map(|info| info.splitting);
        let led: Vec<_> = splits
            .filter(|split| self.leaders.contains_key(&split.new_shard))
            .collect();
        for split in led {
            let mut view = map.view().clone();
            view.finish_split(split.new_shard);
            match ShardMap::new(&view) {
                Ok(finished) => *map = Arc::new(finished),
                Err(error) => {
                    tracing::error!(%error, ?split, "the cluster view has an invalid split")
                }
            }
        }
    }

    fn route(&self, shard: &ShardInfo, node: NodeId) -> Route {
        Route {
            shard: shard.shard,
            epoch: shard.epoch,
            node,
            leader: self.leaders.get(&shard.shard).copied(),
            policy_version: self.policy_version,
        }
    }

    fn merged(&self, target: Target) -> Option<&ShardInfo> {
        let Target::Shard(shard) = target else {
            return None;
        };
        Some(&self.view.as_ref()?.view().merged_shard(shard)?.info)
    }

    fn shard(&self, target: Target) -> Option<&ShardInfo> {
        let map = self.view.as_ref()?;
        match target {
            Target::Position(position) => map.shard_at(position),
            Target::Shard(shard) => map.shard(shard),
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use futures_util::FutureExt as _;
    use quorate_proto::{cluster::ClusterView, command::Split};

    use super::*;
    use crate::fixtures::view;

    #[test]
    fn a_cluster_is_in_production_if_its_nodes_could_say_that_it_is_a_trial_and_do_not() {
        let known = Feature::KnownPurpose.since();
        for (cluster_version, is_trial, is_production) in [
            (known, false, true),
            (known, true, false),
            (crate::versions::OLDEST, false, false),
        ] {
            let view = ClusterView {
                cluster_version,
                ..view(1, "demo", 1).view().clone()
            };
            let directory = Directory::new("demo");
            directory.apply(ClusterUpdate {
                view: Some(ShardMap::new(&view).unwrap()),
                is_trial,
                ..ClusterUpdate::default()
            });
            assert_eq!(directory.is_production(), is_production);
        }
    }

    fn leader(shard: u32, term: u64, node: u64) -> (ShardId, Leader) {
        let leader = Leader {
            term,
            replica: ReplicaId(node),
            node: NodeId(node),
        };
        (ShardId(shard), leader)
    }

    fn update(view: Option<ShardMap>, leaders: Vec<(ShardId, Leader)>) -> ClusterUpdate {
        ClusterUpdate {
            view,
            leaders,
            is_trial: false,
        }
    }

    #[test]
    fn only_newer_views_and_higher_terms_count() {
        let directory = Directory::new("demo");
        assert!(directory.apply(update(Some(view(3, "demo", 2)), vec![leader(1, 5, 1)])));
        assert!(!directory.apply(update(Some(view(3, "demo", 4)), vec![leader(1, 5, 1)])));
        assert!(!directory.apply(update(Some(view(2, "demo", 4)), vec![leader(1, 4, 2)])));
        assert_eq!(directory.view().unwrap().shards().len(), 2);
        assert_eq!(directory.leader(ShardId(1)).unwrap().node, NodeId(1));
        assert!(directory.apply(update(None, vec![leader(1, 6, 2)])));
        assert_eq!(directory.leader(ShardId(1)).unwrap().node, NodeId(2));
        assert!(directory.apply(update(Some(view(4, "demo", 4)), vec![])));
        assert_eq!(directory.view().unwrap().shards().len(), 4);
    }

    #[test]
    fn only_the_sender_of_the_view_makes_the_cluster_a_trial() {
        let directory = Directory::new("demo");
        let of_trial = |view| ClusterUpdate {
            is_trial: true,
            ..update(view, vec![])
        };
        directory.apply(of_trial(None));
        directory.apply(of_trial(Some(view(1, "other", 2))));
        assert!(!directory.is_trial());
        directory.apply(of_trial(Some(view(1, "demo", 2))));
        assert!(directory.is_trial());
        directory.start_over(update(Some(view(1, "demo", 2)), vec![]));
        assert!(!directory.is_trial());
    }

    #[test]
    fn a_leader_is_replaced_within_its_term_by_a_replica_with_a_higher_id() {
        let directory = Directory::new("demo");
        directory.apply(update(Some(view(1, "demo", 1)), vec![leader(1, 5, 2)]));
        let route = || directory.route(ShardId(1).into(), None, &|_| true).unwrap();
        let before = route();
        assert!(!directory.apply(update(None, vec![leader(1, 5, 1)])));
        assert!(directory.apply(update(None, vec![leader(1, 5, 3)])));
        assert!(directory.is_superseded(&before));
        assert_eq!(route().node, NodeId(3));
    }

    /// During an upgrade, nodes may be newer than gateways.
    #[test]
    fn new_fields_of_a_view_are_skipped() {
        use quorate_proto::merge::MergedShard;
        use quorate_proto::trust::{ChangeId, TrustMark};

        let info = view(3, "demo", 3).shards()[2].clone();
        let portal = quorate_proto::portal::Portal {
            name: "pass".to_owned(),
            program: "mask".parse().unwrap(),
            classes: Vec::new(),
            members_max: 1,
        };
        let known = ClusterView {
            chosen_default: "mask".parse().ok(),
            archive_expected: Some(true),
            trust: Some(TrustMark::new(ChangeId::new(1), None)),
            merged: vec![MergedShard { info, repairs: 0 }],
            portals: vec![portal],
            loss_dated_ms: Some(1),
            ..view(3, "demo", 2).view().clone()
        };
        let known = ShardMap::new(&known).unwrap();
        let mut bytes = encoding::encode(known.view());
        // An array of 24 to 255 fields has their number in its second byte.
        assert_eq!(bytes[..2], [0x98, 33], "set the last field of the view");
        bytes[1] += 1;
        bytes.push(7);
        let event = ClusterEvent {
            view: Some(bytes.into()),
            ..ClusterEvent::default()
        };
        let (update, error) = ClusterUpdate::read(&event);
        assert!(error.is_none(), "{error:?}");
        assert_eq!(update.view, Some(known));
    }

    #[test]
    fn the_view_of_another_cluster_is_ignored() {
        let directory = Directory::new("demo");
        assert!(!directory.apply(update(Some(view(3, "other", 2)), vec![leader(1, 5, 1)])));
        assert!(directory.view().is_none());
        assert!(directory.leader(ShardId(1)).is_none());
    }

    #[test]
    fn the_directory_is_complete_once_every_shard_has_had_a_leader() {
        let directory = Directory::new("demo");
        directory.apply(update(None, vec![leader(0, 1, 1), leader(1, 1, 1)]));
        assert!(!directory.is_complete());
        directory.apply(update(Some(view(1, "demo", 2)), vec![]));
        assert!(!directory.is_complete());
        directory.apply(update(None, vec![leader(2, 1, 3)]));
        assert!(directory.is_complete());
    }

    #[test]
    fn a_query_goes_to_the_leader_of_its_shard() {
        let directory = Directory::new("demo");
        let at = |position| Target::Position(RingPosition(position));
        let open = |_| true;
        assert_eq!(directory.route(at(0), None, &open), None);
        directory.apply(update(
            Some(view(1, "demo", 2)),
            vec![leader(1, 1, 3), leader(2, 1, 2), leader(0, 1, 1)],
        ));
        let node_of = |target| directory.route(target, None, &open).unwrap().node;
        assert_eq!(node_of(at(0)), NodeId(3));
        assert_eq!(node_of(at(u64::MAX)), NodeId(2));
        assert_eq!(node_of(Target::Shard(ShardId::SYSTEM)), NodeId(1));
        assert_eq!(
            directory.route(Target::Shard(ShardId(9)), None, &open),
            None
        );
        let route = directory.route(at(0), None, &open).unwrap();
        assert_eq!((route.shard, route.epoch), (ShardId(1), Epoch(1)));

        // A hint to node 1 arrives before the report of its election. The old leader does not supersede it.
        let refused = Refused {
            by: NodeId(3),
            hint: Some(NodeId(1)),
        };
        let hinted = directory.route(at(0), Some(refused), &open).unwrap();
        assert_eq!(hinted.node, NodeId(1));
        assert!(!directory.is_superseded(&route) && !directory.is_superseded(&hinted));
        directory.apply(update(None, vec![leader(1, 2, 1)]));
        assert!(directory.is_superseded(&route) && !directory.is_superseded(&hinted));
    }

    #[test]
    fn a_split_is_followed_as_soon_as_the_new_shard_has_a_leader() {
        let directory = Directory::new("demo");
        let (at, new_shard) = (RingPosition(100), ShardId(2));
        let mut splitting = view(1, "demo", 1).view().clone();
        splitting.shards[1].splitting = Some(Split { at, new_shard });
        directory.apply(update(
            ShardMap::new(&splitting).ok(),
            vec![leader(1, 1, 1)],
        ));
        let route = || {
            let route = directory
                .route(Target::Position(at), None, &|_| true)
                .unwrap();
            (route.shard, route.epoch)
        };
        assert_eq!(route(), (ShardId(1), Epoch(1)));

        let shards = directory.between_splits(directory.view().unwrap(), |map| {
            directory.apply(update(None, vec![leader(2, 1, 3)]));
            std::future::ready(map.shards().len())
        });
        assert_eq!(shards.now_or_never(), Some(2), "the work was done again");
        assert_eq!(route(), (new_shard, Epoch(2)));

        splitting.version += 1;
        directory.apply(update(ShardMap::new(&splitting).ok(), vec![]));
        assert_eq!(route(), (new_shard, Epoch(2)));
    }

    #[test]
    fn a_change_before_the_wait_starts_is_not_missed() {
        let directory = Directory::new("demo");
        let seen = directory.revision();
        assert!(directory.changed_since(seen).now_or_never().is_none());
        directory.apply(update(None, vec![leader(1, 1, 1)]));
        assert!(directory.changed_since(seen).now_or_never().is_some());
        assert!(
            directory
                .changed_since(directory.revision())
                .now_or_never()
                .is_none()
        );
    }
}
