//! Streams what the shards commit to an archiver. Each shard is polled by itself, so a lost one delays no other.
//!
//! The log of a merged shard ends with [`EntryId::END`]. If no node has the rest of it, a run that begins there shows the gap.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use futures_util::{
    StreamExt as _,
    stream::{self, BoxStream, SelectAll},
};
use quorate_gateway_access::{errors, readiness::NotReady};
use quorate_gateway_api::service::Shared;
use quorate_proto::{
    admin::{FollowLogRequest, FollowLogResponse, FollowedCluster},
    backup::ClusterSettings,
    encoding,
    ids::{FoundingId, ShardId},
    log::{EntryId, LogRun},
    query::{Answer, Query},
    shard_map::ShardMap,
};
use tokio::sync::Semaphore;
use tonic::Status;

use super::Admitted;
use crate::{Responses, Unrecorded, limits};

/// The last entry that the archiver has of each shard.
type Positions = BTreeMap<ShardId, EntryId>;

/// The positions of a request. Refuses a cluster that cannot be archived yet.
fn positions(request: &FollowLogRequest, map: &ShardMap) -> Result<Positions, Status> {
    if map.view().all_programs().next().is_none() || map.view().founding.is_none() {
        let why =
            "the cluster has no program yet, or is being restored: there is nothing to archive";
        return Err(errors::invalid("founding", why));
    }
    let positions = request.positions.iter().map(|position| {
        let after = encoding::decode("position", &position.after);
        let after = after.map_err(|error| errors::invalid("positions", error.to_string()))?;
        Ok((ShardId(position.shard), after))
    });
    positions.collect()
}

/// The message about the cluster as a whole.
fn cluster(map: &ShardMap) -> FollowLogResponse {
    let cluster = FollowedCluster {
        founding: map.view().founding.map_or(0, FoundingId::get),
        shards: map.shards().iter().map(|info| info.shard.get()).collect(),
        merged_shards: merged_shards(map).map(ShardId::get).collect(),
        settings: encoding::encode(&ClusterSettings::from(map.view())).into(),
    };
    FollowLogResponse {
        cluster: Some(cluster),
        ..FollowLogResponse::default()
    }
}

fn merged_shards(map: &ShardMap) -> impl Iterator<Item = ShardId> {
    map.view().merged.iter().map(|it| it.info.shard)
}

/// Ends only if the gateway stops, stays unready, or turns to another cluster.
pub(super) async fn follow(
    shared: &Arc<Shared>,
    request: FollowLogRequest,
    call: Unrecorded,
) -> Result<Responses<FollowLogResponse>, Status> {
    let map = &*shared.shard_map(call.admitted.deadline).await?;
    let positions = positions(&request, map)?;
    if map.view().founding.map(FoundingId::get) != Some(request.founding) {
        return Ok(stream::iter([Ok(cluster(map))]).boxed());
    }
    // The shards that still sell must be archived while others are lost.
    let subject = "all shards, for an archive";
    let admitted = call.record_if_possible(shared, subject).await?;
    let dismissal = shared.readiness.clone().dismissal();
    // An archiver that has nothing begins with a base backup, which has the shards that were merged before.
    let skipped: BTreeSet<_> = merged_shards(map)
        .filter(|_| positions.is_empty())
        .collect();
    let ends = skipped.iter().map(|it| LogRun::empty(*it, EntryId::END));
    let mut runs = SelectAll::new();
    runs.push(stream::iter(ends.collect::<Vec<_>>()).boxed());
    let following = Following {
        shared: shared.clone(),
        founding: map.view().founding,
        positions,
        view_version: None,
        announced: None,
        polled: skipped,
        runs,
        permits: Arc::new(Semaphore::new(limits::LOG_READS_AT_ONCE)),
        _admitted: admitted,
    };
    let runs = stream::unfold(following, |mut following| async move {
        Some((Ok(following.next().await?), following))
    });
    Ok(runs.take_until(dismissal).boxed())
}

struct Following {
    shared: Arc<Shared>,
    founding: Option<FoundingId>,
    positions: Positions,
    /// Of the view that was last looked at.
    view_version: Option<u64>,
    /// The last message about the cluster.
    announced: Option<FollowLogResponse>,
    /// The shards that `runs` polls.
    polled: BTreeSet<ShardId>,
    runs: SelectAll<BoxStream<'static, LogRun>>,
    permits: Arc<Semaphore>,
    _admitted: Admitted,
}

impl Following {
    async fn next(&mut self) -> Option<FollowLogResponse> {
        if self.shared.readiness.state() == Err(NotReady::Stopping) {
            return None;
        }
        let map = self.shared.shards.directory.view();
        let map = map.filter(|map| map.view().founding == self.founding)?;
        if self.view_version.replace(map.version()) != Some(map.version()) {
            self.poll_new_shards(&map);
            let message = Some(cluster(&map));
            if self.announced != message {
                self.announced.clone_from(&message);
                return message;
            }
        }
        let env = self.shared.env();
        let run = match env
            .timeout(limits::LOG_POLL_INTERVAL, self.runs.next())
            .await
        {
            Ok(run) => encoding::encode(&run?),
            // The empty message shows that the gateway is alive.
            Err(_elapsed) => Vec::new(),
        };
        Some(FollowLogResponse {
            run: run.into(),
            ..FollowLogResponse::default()
        })
    }

    fn poll_new_shards(&mut self, map: &ShardMap) {
        let shards = map.shards().iter().map(|info| info.shard);
        for shard in shards.chain(merged_shards(map)) {
            if self.polled.insert(shard) {
                let poller = Poller {
                    shared: self.shared.clone(),
                    permits: self.permits.clone(),
                    shard,
                    after: self.positions.remove(&shard),
                    is_behind: true,
                    unanswered: 0,
                };
                let runs = stream::unfold(poller, |mut poller| async move {
                    Some((poller.next().await?, poller))
                });
                self.runs.push(runs.boxed());
            }
        }
    }
}

/// Reads the log of one shard.
struct Poller {
    shared: Arc<Shared>,
    permits: Arc<Semaphore>,
    shard: ShardId,
    /// `None`: the archiver has nothing of the shard that its log continues.
    after: Option<EntryId>,
    /// Whether the next read need not wait.
    is_behind: bool,
    /// Reads in a row without a result since the shard was merged.
    unanswered: u32,
}

impl Poller {
    /// The next run; `None`: the shard no longer exists.
    async fn next(&mut self) -> Option<LogRun> {
        while self.after != Some(EntryId::END) {
            if !std::mem::take(&mut self.is_behind) {
                self.shared.env().sleep(limits::LOG_POLL_INTERVAL).await;
            }
            let map = self.shared.shards.directory.view()?;
            let run = match map.shard(self.shard) {
                Some(info) => self.read(!map.view().lacks_majority(info)).await,
                None => {
                    map.view().merged_shard(self.shard)?;
                    self.read_merged().await
                }
            };
            if let Some(run) = run {
                self.after = Some(run.last());
                self.is_behind = run.watermark.is_none();
                return Some(run);
            }
        }
        None
    }

    async fn read_merged(&mut self) -> Option<LogRun> {
        let run = self.read(false).await;
        self.unanswered = if run.is_some() {
            0
        } else {
            self.unanswered + 1
        };
        let is_lost = self.unanswered >= limits::MERGED_LOG_READS_MAX;
        run.or_else(|| is_lost.then(|| LogRun::empty(self.shard, EntryId::END)))
    }

    /// Asks the leader, and then the other replicas: they may have entries that a new leader got in a snapshot, and the last
    /// replica of a lost shard has its last sales.
    async fn read(&mut self, has_majority: bool) -> Option<LogRun> {
        let _permit = self.permits.acquire().await.ok()?;
        let shards = &self.shared.shards;
        let deadline = || self.shared.env().monotonic() + limits::LOG_READ_TIMEOUT;
        let query = Query::Log { after: self.after };
        let mut is_gap = false;
        if has_majority {
            match shards
                .read(self.shard, &query, deadline())
                .await
                .map(|it| it.answer)
            {
                Ok(Some(run)) => return Some(run),
                Ok(None) => is_gap = true,
                Err(error) => tracing::debug!(shard = %self.shard, ?error, "cannot read the log"),
            }
        }
        let has_entries =
            |answer: &Answer| matches!(answer, Answer::Log(Some(run)) if !run.entries.is_empty());
        let answered = shards.read_any_replica_if(self.shard, &query, has_entries, deadline());
        let run: Option<LogRun> = answered.await.ok().and_then(|it| it.answer);
        if is_gap && run.is_none() {
            self.after = None;
        }
        // Only a leader knows that nothing is missing.
        run.map(|run| LogRun {
            watermark: None,
            ..run
        })
    }
}
