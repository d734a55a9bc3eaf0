//! The replicas of this node.
//!
//! Invariants: a replica is recorded on disk, synced, before it is opened; its id is never used for another replica, and
//! not for the same one after it was deleted; no two replicas claim the same position of the ring.

mod merge;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use futures_util::{StreamExt as _, stream};
use parking_lot::RwLock;
use quorate_proto::ids::{NodeId, ReplicaId, ShardId};
use quorate_proto::internal::MergeStage;
use quorate_proto::ring::RingRange;
use tokio::sync::{Semaphore, oneshot, watch};

use super::denied_checks::PendingCounts;
use super::handover::hand_over_all;
use super::hosted::{self, Hosted};
use super::pace::Pace;
use super::policy::{CatchUp, CurrentPolicy};
use super::proposer::run_proposer;
use super::reader::run_reader;
use super::request_queue::RequestQueue;
use crate::failure::Cause;
use crate::limits;
use crate::raft::{
    AppliedPoint, FindGroup, FirstEntries, Group, GroupParts, MemberAddress, prepared_replica,
};
use crate::storage::{KeyRange, StorageError, flush};
use crate::system::System;

/// Opens, creates, finds, stops and deletes the replicas of this node.
pub(crate) struct ReplicaSet {
    /// What the replicas share.
    parts: GroupParts,
    pub(crate) system: Arc<System>,
    /// Called with each replica when it is opened, to start the tasks that accompany it.
    on_open: fn(Arc<Group>, Arc<System>),
    catch_up: CatchUp,
    replicas: RwLock<BTreeMap<ShardId, OpenReplica>>,
    /// Stopped replicas of merged shards, whose logs an archiver may still need.
    merged: RwLock<BTreeMap<ShardId, Arc<Group>>>,
    /// The new shard of the last merge in which this node has had a part, and how far it has come.
    merge_stage: watch::Sender<(ShardId, MergeStage)>,
    leaders: watch::Sender<Leaders>,
    openings: watch::Sender<()>,
    /// Held while a replica is created or deleted. Closed on shutdown.
    creation: Semaphore,
    /// Whether the node is about to stop and leads no more groups.
    draining: AtomicBool,
}

/// The term of each shard, and the replica and node of its leader, as known to this node's replicas.
pub(crate) type Leaders = BTreeMap<ShardId, (u64, ReplicaId, NodeId)>;

struct OpenReplica {
    group: Arc<Group>,
    requests: RequestQueue,
}

impl ReplicaSet {
    pub(crate) fn new(
        parts: GroupParts,
        system: Arc<System>,
        on_open: fn(Arc<Group>, Arc<System>),
        catch_up: CatchUp,
    ) -> Arc<Self> {
        Arc::new(Self {
            parts,
            system,
            on_open,
            catch_up,
            replicas: RwLock::default(),
            merged: RwLock::default(),
            merge_stage: watch::Sender::new((ShardId::SYSTEM, MergeStage::Unspecified)),
            leaders: watch::Sender::default(),
            openings: watch::Sender::default(),
            creation: Semaphore::new(1),
            draining: AtomicBool::new(false),
        })
    }

    /// Opens every replica recorded on disk, and removes what is left of deleted ones and of snapshots that were only
    /// partly received.
    pub(crate) async fn open_recorded(self: &Arc<Self>) -> Result<(), StorageError> {
        let recorded = hosted::recorded(&self.parts).await?.into_iter();
        let openings = recorded.map(|hosted| {
            let (sender, opened) = oneshot::channel();
            let replicas = Arc::clone(self);
            let open = async move {
                // If another replica cannot be opened, nobody waits for this one.
                let _ = sender.send(replicas.open(hosted).await);
            };
            let env = self.system.env.clone();
            async move {
                env.spawn("opening a replica", open);
                let stopped = |_| Err(StorageError::new("opening a replica", "it panicked"));
                opened.await.unwrap_or_else(stopped)
            }
        });
        let mut openings = stream::iter(openings).buffer_unordered(limits::OPENINGS_AT_ONCE);
        while let Some(opened) = openings.next().await {
            opened?;
        }
        self.parts.engine.remove_all_tables();
        Ok(())
    }

    /// Creates a replica unless it, or a later one of the shard, exists or was deleted, or another one still claims a part of its
    /// range. Forms its group if `form` names the first members.
    ///
    /// If a crash interrupts it, repeating the call finishes the work. Does nothing after [`ReplicaSet::shutdown`].
    pub(crate) async fn create(
        &self,
        new: Hosted,
        form: Option<BTreeMap<u64, MemberAddress>>,
    ) -> Result<(), StorageError> {
        let Ok(_creating) = self.creation.acquire().await else {
            return Ok(());
        };
        let Hosted { shard, replica, .. } = new;
        let group = match self.group(shard) {
            // A founding node asks for its first replica at every start, and may have a later one by now.
            Some(group) if group.replica() != replica => return Ok(()),
            Some(group) => group,
            None => {
                if self.is_claimed(new.range)? || !hosted::record(&self.parts, new).await? {
                    return Ok(());
                }
                tracing::info!(%shard, %replica, "creating a replica");
                self.open(new).await?
            }
        };
        if let Some(members) = form
            && let Err(error) = group.form(members).await
            // A closed replica has been a member for long.
            && group.state().closed().is_none()
        {
            return Err(StorageError::new("forming a group", error));
        }
        Ok(())
    }

    /// Opens the first replica of a repaired shard. It takes over the state and the log of the shard's replica on this node, if there
    /// is one. Otherwise it is created as by [`ReplicaSet::create`].
    ///
    /// One synced write changes the replica's id and its log, so after a crash the node has either the old replica or the new one.
    pub(crate) async fn restart_alone(
        &self,
        new: Hosted,
        entries: FirstEntries,
    ) -> Result<(), StorageError> {
        let Ok(_creating) = self.creation.acquire().await else {
            return Ok(());
        };
        let Hosted { shard, replica, .. } = new;
        match self.group(shard) {
            Some(source) => drop(self.retire(&source).await?),
            None if self.is_claimed(new.range)? => return Ok(()),
            None => {}
        }
        let log = entries.into_rows(shard, &self.parts).await?;
        if hosted::record_with(&self.parts, new, log).await? {
            tracing::warn!(%shard, %replica, "repairing a shard: this replica is its only voter");
            self.open(new).await?.campaign().await;
        }
        Ok(())
    }

    /// The part of the ring that each shard may write to on this node.
    pub(crate) fn claims(&self) -> Result<BTreeMap<ShardId, RingRange>, StorageError> {
        hosted::claims(&*self.parts.engine)
    }

    fn is_claimed(&self, range: Option<RingRange>) -> Result<bool, StorageError> {
        let claims = self.claims()?;
        Ok(range.is_some_and(|range| claims.values().any(|claim| claim.overlaps(range))))
    }

    /// Completes when a split, a merge, a snapshot or a deletion may have changed the claims. Only one task may wait for it.
    pub(crate) async fn ranges_changed(&self) {
        self.parts.ranges_changed.notified().await;
    }

    /// Opens the replicas that splits and merges have prepared. If a crash interrupts it, repeating the call finishes the work.
    pub(crate) async fn open_split_off(&self) -> Result<(), StorageError> {
        match self.creation.acquire().await {
            Ok(_creating) => self.open_prepared().await,
            Err(_closed) => Ok(()),
        }
    }

    /// The same for a caller that holds `creation`.
    async fn open_prepared(&self) -> Result<(), StorageError> {
        let engine = &*self.parts.engine;
        let shards = hosted::split_off(engine)?;
        if shards.is_empty() {
            return Ok(());
        }
        // The log of a new group cannot rebuild the state from which it starts.
        let durable = self.flush().await?;
        for shard in shards {
            let facts = hosted::stored_facts(engine, shard)?;
            let (range, epoch) = (facts.range, facts.epoch);
            let merged = hosted::mark_merged(engine, facts.predecessors())?;
            let replica = prepared_replica(engine, shard, self.system.this)?;
            match replica.map(|replica| Hosted {
                shard,
                replica,
                range,
                epoch,
            }) {
                Some(new) if hosted::record_with(&self.parts, new, merged).await? => {
                    tracing::info!(%shard, replica = %new.replica, "opening the replica of a new shard");
                    let group = self.open(new).await?;
                    if self.leads_split_into(shard) {
                        group.campaign().await;
                    }
                }
                _ => hosted::discard(&self.parts, shard, facts.key_ranges(shard)).await?,
            }
        }
        for (group, point) in durable {
            group.state().mark_durable(point);
        }
        Ok(())
    }

    /// Whether this node leads the shard from which `new_shard` is being split off.
    fn leads_split_into(&self, new_shard: ShardId) -> bool {
        let view = self.system.views.borrow().clone();
        let mut shards = view.iter().flat_map(|view| view.shards());
        let old = shards.find(|info| {
            info.splitting
                .is_some_and(|split| split.new_shard == new_shard)
        });
        old.and_then(|info| self.group(info.shard))
            .is_some_and(|group| group.leadership().borrow().here)
    }

    /// Deletes a replica that its group has replaced. If a crash interrupts it, the next start finishes the work.
    pub(crate) async fn remove(
        &self,
        shard: ShardId,
        replica: ReplicaId,
    ) -> Result<(), StorageError> {
        let Ok(_deleting) = self.creation.acquire().await else {
            return Ok(());
        };
        let Some(group) = self.find(shard, replica) else {
            return Ok(());
        };
        tracing::info!(%shard, %replica, "deleting a replica that was replaced");
        let owned = self.retire(&group).await?;
        hosted::delete(&self.parts, shard, replica, owned).await
    }

    /// The first half of [`ReplicaSet::remove`]. The replica stays on the disk and keeps its claim, so its state can be read.
    /// Returns the key ranges of that state; `None` if there is no such replica, or the node stops.
    pub(crate) async fn take_out(
        &self,
        shard: ShardId,
        replica: ReplicaId,
    ) -> Result<Option<Vec<KeyRange>>, StorageError> {
        let stopping = self.creation.acquire().await;
        match self.find(shard, replica).filter(|_| stopping.is_ok()) {
            Some(group) => self.retire(&group).await.map(Some),
            None => Ok(None),
        }
    }

    /// The second half, after [`ReplicaSet::take_out`].
    pub(crate) async fn delete_taken_out(
        &self,
        shard: ShardId,
        replica: ReplicaId,
        owned: Vec<KeyRange>,
    ) -> Result<(), StorageError> {
        let Ok(_deleting) = self.creation.acquire().await else {
            return Ok(());
        };
        tracing::info!(%shard, %replica, "deleting a replica that was given up");
        hosted::delete(&self.parts, shard, replica, owned).await?;
        self.parts.ranges_changed.notify_one();
        Ok(())
    }

    /// Stops a replica, and takes it out of the set. Returns the key ranges of its state.
    async fn retire(&self, group: &Group) -> Result<Vec<KeyRange>, StorageError> {
        self.replicas.write().remove(&group.shard());
        self.share_log_caches();
        if group.shard() == ShardId::SYSTEM {
            self.system.replica.send_replace(None);
        }
        group.retire().await
    }

    async fn open(&self, hosted: Hosted) -> Result<Arc<Group>, StorageError> {
        let shard = hosted.shard;
        let group = Arc::new(Group::open(shard, hosted.replica, hosted.epoch, &self.parts).await?);
        let env = &self.system.env;
        let pace = Pace::new(env.clone());
        let (requests, commands, queries) = RequestQueue::new(pace.clone());
        group.allow_leading(self.system.contacts.was_dialled());
        let policy = || CurrentPolicy {
            group: Arc::clone(&group),
            system: Arc::clone(&self.system),
            catch_up: self.catch_up,
            applied: None,
        };
        let parts = (env.clone(), Arc::clone(&self.system.clock));
        let proposer = run_proposer(Arc::clone(&group), commands, pace.clone(), parts, policy());
        env.spawn("proposer", proposer);
        let reader = run_reader(
            Arc::clone(&group),
            queries,
            pace,
            PendingCounts::new(requests.commands(), group.planned_handovers()),
            Arc::clone(&self.system),
            policy(),
        );
        env.spawn("reader", reader);
        (self.on_open)(Arc::clone(&group), Arc::clone(&self.system));
        if shard == ShardId::SYSTEM {
            self.system.replica.send_replace(Some(Arc::clone(&group)));
        }
        let system = Arc::clone(&self.system);
        let watch = watch_leadership(Arc::clone(&group), self.leaders.clone(), system);
        env.spawn("leadership watch", watch);
        let replica = OpenReplica {
            group: Arc::clone(&group),
            requests,
        };
        self.replicas.write().insert(shard, replica);
        self.openings.send_replace(());
        self.share_log_caches();
        Ok(group)
    }

    fn share_log_caches(&self) {
        let groups = self.groups();
        for group in &groups {
            group.share_log_cache(self.parts.log_caches_bytes, groups.len());
        }
    }

    /// This node's replica of a shard.
    pub(crate) fn group(&self, shard: ShardId) -> Option<Arc<Group>> {
        self.replicas
            .read()
            .get(&shard)
            .map(|replica| Arc::clone(&replica.group))
    }

    /// The request queue of a data shard; `None` if this node has no replica of it.
    pub(crate) fn requests(&self, shard: ShardId) -> Option<RequestQueue> {
        if shard == ShardId::SYSTEM {
            return None;
        }
        self.replicas
            .read()
            .get(&shard)
            .map(|replica| replica.requests.clone())
    }

    /// Every replica of this node, in shard order.
    pub(crate) fn groups(&self) -> Vec<Arc<Group>> {
        let replicas = self.replicas.read();
        let groups = replicas.values().map(|replica| Arc::clone(&replica.group));
        groups.collect()
    }

    /// Calls `visit` with each replica, and lets other tasks run after every few. For work that reads their states.
    pub(crate) async fn visit_in_turns(&self, mut visit: impl FnMut(&Group)) {
        for (index, group) in self.groups().iter().enumerate() {
            if index > 0 && index % limits::REPLICAS_READ_PER_TURN == 0 {
                tokio::task::yield_now().await;
            }
            visit(group);
        }
    }

    /// Calls `start` once with each data replica of this node, including replicas created later. Runs until the node
    /// stops.
    pub(crate) async fn for_each_data_group(&self, start: impl Fn(Arc<Group>)) {
        // A new replica appears among the leaders as soon as it knows its own.
        let mut leaders = self.leaders();
        let mut started: BTreeSet<(ShardId, ReplicaId)> = BTreeSet::new();
        loop {
            leaders.borrow_and_update();
            for group in self.groups() {
                let id = (group.shard(), group.replica());
                if group.shard() != ShardId::SYSTEM && started.insert(id) {
                    start(group);
                }
            }
            if leaders.changed().await.is_err() {
                return;
            }
        }
    }

    /// The leaders, now and after every change.
    pub(crate) fn leaders(&self) -> watch::Receiver<Leaders> {
        self.leaders.subscribe()
    }

    /// Makes the state of all replicas durable. Returns how far: the points are read first, so the flush covers them.
    pub(super) async fn flush(&self) -> Result<Vec<(Arc<Group>, AppliedPoint)>, StorageError> {
        let groups = self.groups();
        let points: Vec<_> = groups.iter().map(|group| group.state().point()).collect();
        flush(&self.parts.engine, &self.parts.queue, &self.parts.env).await?;
        Ok(groups.into_iter().zip(points).collect())
    }

    /// Hands over the groups that this node leads, and lets it lead no others. Call it while the other nodes can still
    /// reach this one. After a fatal error it does nothing.
    pub(crate) async fn drain(&self) {
        let drained = self.draining.swap(true, Ordering::Relaxed);
        if !drained && self.system.failure.cause().is_none() {
            hand_over_all(self.groups(), Arc::clone(&self.system)).await;
        }
    }

    /// Whether [`ReplicaSet::drain`] was called.
    pub(crate) fn is_draining(&self) -> bool {
        self.draining.load(Ordering::Relaxed)
    }

    /// Whether [`ReplicaSet::shutdown`] has stopped the replicas, or is doing so.
    pub(crate) fn has_stopped(&self) -> bool {
        self.creation.is_closed()
    }

    /// Hands over leadership, then stops every replica, including one that is being created, and prevents the creation
    /// of others.
    pub(crate) async fn shutdown(&self) {
        self.drain().await;
        let last_created = self.creation.acquire().await;
        self.creation.close();
        drop(last_created);
        for group in self.groups() {
            group.shutdown().await;
        }
        // Saves the next start from applying the last entries again.
        if self.system.failure.cause().is_none()
            && let Err(error) = self.flush().await
        {
            self.system.failure.raise(error);
        }
        self.replicas.write().clear();
        self.merged.write().clear();
    }
}

impl FindGroup for ReplicaSet {
    fn find(&self, shard: ShardId, replica: ReplicaId) -> Option<Arc<Group>> {
        self.group(shard).filter(|group| group.replica() == replica)
    }

    fn openings(&self) -> watch::Receiver<()> {
        self.openings.subscribe()
    }

    fn has_any(&self, shards: &[ShardId]) -> Result<bool, StorageError> {
        Ok(!shards.is_empty() && self.claims()?.keys().any(|it| shards.contains(it)))
    }
}

/// Publishes the leader of one group. If its replica stops while the node is running, the node fails: the replica's
/// log or state can no longer be trusted. The node continues if the replica has closed because of an entry that cannot
/// be applied; the cluster's status then shows the reason.
async fn watch_leadership(group: Arc<Group>, leaders: watch::Sender<Leaders>, system: Arc<System>) {
    let mut leadership = group.leadership();
    loop {
        let now = leadership.borrow_and_update().clone();
        if let Some(detail) = now.failure {
            let shard = group.shard();
            if group.state().closed().is_some() {
                tracing::error!(%shard, detail, "a replica is closed");
                if let Err(error) = group.save_committed().await {
                    // The node is stopping, or its disk has failed, which the log committer reports.
                    tracing::debug!(%shard, %error, "the committed position is not saved");
                }
                if shard == ShardId::SYSTEM {
                    system.replica.send_replace(None);
                }
            } else if group.closing() {
                // Other nodes know who leads a group that is no longer here.
                leaders.send_if_modified(|leaders| leaders.remove(&group.shard()).is_some());
            } else {
                let detail = format!("shard {shard}: {detail}");
                system
                    .failure
                    .raise(Cause::new("running a replica", detail));
            }
            return;
        }
        if let Some((replica, node)) = now.leader_replica.zip(now.leader) {
            let leader = (now.term, replica, node);
            let is_new =
                leaders.send_if_modified(|all| all.insert(group.shard(), leader) != Some(leader));
            if is_new && node == system.this {
                system.metrics.elections_won.inc();
                tracing::info!(shard = %group.shard(), term = now.term, "became the leader");
            }
        }
        if leadership.changed().await.is_err() {
            return;
        }
    }
}
