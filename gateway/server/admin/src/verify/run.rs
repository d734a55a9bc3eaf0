//! Takes a verification from any state to its end, a few shards at a time.
//!
//! It reads the sites of all shards, then each shard's citizens and the digests of its replicas. All of that is from the
//! checkpoints, so later sales, splits and elections change nothing. A replica that has lost its checkpoint is compared at
//! a new one in the end. If all replicas of a shard have lost it, as in a merge, the verification starts again.

use std::{sync::Arc, time::Duration};

use futures_util::{StreamExt as _, stream};
use quorate_gateway_api::service::Shared;
use quorate_gateway_router::nodes::NodeCallError;
use quorate_proto::{
    admin::{Health, ShardVerification, VerifyResponse},
    cluster::ShardInfo,
    counts::StockAudit,
    ids::ShardId,
    internal::{AuditStockRequest, ShardCheckpoint},
    ring::RingRange,
    shard_map::ShardMap,
};
use tonic::Status;

use super::{
    checkpoints,
    reports::Reporter,
    state::{Compared, Shard, Verification},
    verify_shard,
};
use crate::limits;

/// One call that works on a verification.
#[derive(Clone, Copy)]
pub(super) struct Run<'a> {
    shared: &'a Shared,
    /// By the monotonic clock.
    deadline: Duration,
    /// For one replica.
    digest_timeout: Duration,
}

/// Why the audit of a shard was not read.
#[derive(Debug)]
struct NotRead {
    shard: ShardId,
    why: String,
    /// Whether new checkpoints may help.
    is_lost: bool,
}

impl NotRead {
    fn merged(shard: ShardId) -> Self {
        Self {
            shard,
            why: "it was merged meanwhile".to_owned(),
            is_lost: true,
        }
    }
}

impl<'a> Run<'a> {
    /// A call that must end by the deadline.
    pub(super) const fn until(shared: &'a Shared, deadline: Duration) -> Self {
        Self {
            shared,
            deadline,
            digest_timeout: limits::DIGEST_TIMEOUT,
        }
    }

    /// A call of which only the steps have time limits.
    pub(super) const fn without_deadline(shared: &'a Shared) -> Self {
        Self {
            shared,
            deadline: Duration::MAX,
            digest_timeout: limits::VERIFY_READ_TIMEOUT,
        }
    }

    /// Continues a saved verification, or begins one. The result lists every difference.
    pub(super) async fn complete(
        self,
        mut saved: Option<Verification>,
        reporter: &mut Reporter,
    ) -> Result<VerifyResponse, Status> {
        let (shared, mut restarts) = (self.shared, 0);
        loop {
            let mut verification = match saved.take() {
                Some(saved) => saved,
                None => checkpoints::begin(shared, self.map().await?, self.deadline).await,
            };
            let written = verification.checkpoints();
            let may_restart = restarts < limits::VERIFY_RESTARTS_MAX;
            let read = tokio::select! {
                biased;
                never = checkpoints::keep(shared, written.clone()) => match never {},
                read = self.read(&mut verification, may_restart, reporter) => read,
            };
            checkpoints::release(shared, written, self.time_left()).await;
            match read {
                Ok(()) => return Ok(verification.finish()),
                Err(lost) => reporter.restart(format!("shard {}: {}", lost.shard, lost.why)),
            }
            restarts += 1;
        }
    }

    /// Reads what is left. Fails only if it may restart, and has to.
    async fn read(
        self,
        verification: &mut Verification,
        may_restart: bool,
        reporter: &mut Reporter,
    ) -> Result<(), NotRead> {
        reporter.report(verification).await;
        self.read_sites(verification, may_restart, reporter).await?;
        self.read_citizens(verification, may_restart, reporter)
            .await?;
        self.compare_doubtful(verification).await;
        Ok(())
    }

    async fn read_sites(
        self,
        verification: &mut Verification,
        may_restart: bool,
        reporter: &mut Reporter,
    ) -> Result<(), NotRead> {
        let left = shards_where(verification, |it| it.range.is_some() && !it.has_sites_added);
        let mut audits = stream::iter(left)
            .map(|(place, shard)| async move { (place, self.audit(&shard, true).await) })
            .buffer_unordered(limits::VERIFY_SHARDS_AT_ONCE);
        while !verification.stock.is_incomplete()
            && let Some((place, audit)) = audits.next().await
        {
            if let Some(audit) = or_missing(audit, verification, may_restart)? {
                let shard = &mut verification.shards[place];
                verification.stock.add_sites(shard.id, audit);
                shard.has_sites_added = true;
            }
            reporter.report(verification).await;
        }
        Ok(())
    }

    /// Also compares the replicas. The one that was read for the audit has its digest then.
    async fn read_citizens(
        self,
        verification: &mut Verification,
        may_restart: bool,
        reporter: &mut Reporter,
    ) -> Result<(), NotRead> {
        let (owners, programs) = (verification.owners(), verification.header.programs);
        let owner = |position| owners.range(..=position).next_back().map(|(_, id)| *id);
        let needs_audits = !verification.stock.is_incomplete();
        let left = shards_where(verification, |shard| shard.compared.is_none());
        let mut shards = stream::iter(left)
            .map(|(place, shard)| async move {
                let mut audit = None;
                if needs_audits && shard.range.is_some() {
                    audit = Some(self.audit(&shard, false).await);
                }
                let log_index = shard.checkpoints.map_or(0, |both| both.citizens);
                let compared = self.compare(shard.id, log_index, programs).await;
                (place, audit, compared)
            })
            .buffer_unordered(limits::VERIFY_SHARDS_AT_ONCE);
        while let Some((place, audit, compared)) = shards.next().await {
            let source = verification.shards[place].id;
            if let Some(audit) = audit
                && let Some(audit) = or_missing(audit, verification, may_restart)?
            {
                for part in audit.into_parts(limits::VERIFY_ROWS_PER_PART) {
                    verification.stock.add_citizens(source, part, owner);
                    // Sales share this thread.
                    tokio::task::yield_now().await;
                }
            }
            if may_restart && compared.verification.totals.is_none() && self.is_merged(source) {
                return Err(NotRead::merged(source));
            }
            verification.stock.end_citizens(source);
            verification.shards[place].compared = Some(compared);
            reporter.report(verification).await;
        }
        Ok(())
    }

    /// Compares those shards once more in which a replica had no digest. Their totals stay those of the first time, because
    /// only these add up across a split.
    async fn compare_doubtful(self, verification: &mut Verification) {
        let programs = verification.header.programs;
        let doubtful = shards_where(verification, is_doubtful);
        let mut shards = stream::iter(doubtful)
            .map(|(place, shard)| async move { (place, self.compare_anew(&shard, programs).await) })
            .buffer_unordered(limits::VERIFY_SHARDS_AT_ONCE);
        while let Some((place, second)) = shards.next().await {
            if let (Some(first), Some(second)) = (&mut verification.shards[place].compared, second)
            {
                first.verification = ShardVerification {
                    shard: first.verification.shard,
                    totals: first.verification.totals.take(),
                    ..second
                };
            }
        }
    }

    /// Compares the replicas of a shard, and of those split off since, at new checkpoints. `None` if that is incomplete too.
    async fn compare_anew(self, shard: &Shard, programs: [u8; 32]) -> Option<ShardVerification> {
        let (shared, map) = (self.shared, self.map().await.ok()?);
        let mut first = None;
        for info in successors(&map, shard.range) {
            let mut nodes = info.replicas.iter().map(|(_, node)| *node);
            if !nodes.all(|node| shared.shards.nodes.can_ask(node, info.shard)) {
                return None;
            }
            let log_index = checkpoints::write(shared, info.shard, self.deadline)
                .await
                .ok()?;
            let mut found = self
                .compare(info.shard, log_index, programs)
                .await
                .verification;
            let written = ShardCheckpoint {
                shard: info.shard.get(),
                log_index,
            };
            checkpoints::release(shared, vec![written], self.time_left()).await;
            if info.shard != shard.id && found.health() == Health::Bad {
                found.detail = format!(
                    "shard {}, split off or merged meanwhile: {}",
                    info.shard, found.detail
                );
            }
            match found.health() {
                Health::Ok => first = first.or(Some(found)),
                Health::Bad => return Some(found),
                Health::Unknown | Health::Unspecified => return None,
            }
        }
        first
    }

    /// Compares the replicas that a shard has now.
    async fn compare(self, shard: ShardId, log_index: u64, programs: [u8; 32]) -> Compared {
        let Some(info) = self.info(shard) else {
            return Compared::unknown(shard, "it is not in the cluster view".to_owned());
        };
        let time_left = self.time_left().min(self.digest_timeout);
        verify_shard(self.shared, &info, log_index, programs, time_left).await
    }

    /// One side of a shard, from its first replica that answers. Waits for nodes that are not connected.
    async fn audit(self, shard: &Shard, sites_only: bool) -> Result<StockAudit, NotRead> {
        let both = shard.checkpoints;
        let request = AuditStockRequest {
            shard: shard.id.get(),
            log_index: both.map_or(0, |it| if sites_only { it.sites } else { it.citizens }),
            sites_only,
        };
        let not_read = |why: String, is_lost: bool| NotRead {
            shard: shard.id,
            why,
            is_lost,
        };
        let env = self.shared.env();
        let give_up = env.monotonic() + limits::VERIFY_CONNECT_WAIT.min(self.time_left() / 3);
        loop {
            let (why, errors) = match self.ask_replicas(request).await {
                Ok(audit) if audit.range.is_none() || audit.range == shard.range => {
                    return Ok(audit);
                }
                Ok(_) => return Err(not_read("it was split at its checkpoint".to_owned(), true)),
                Err(_) if self.is_merged(shard.id) => return Err(NotRead::merged(shard.id)),
                Err(failed) => failed,
            };
            let any = |is: fn(&NodeCallError) -> bool| errors.iter().any(is);
            let timed_out = any(|it| matches!(it, NodeCallError::TimedOut));
            if !any(|it| matches!(it, NodeCallError::NotConnected)) || env.monotonic() >= give_up {
                let lacks_it = any(|it| matches!(it, NodeCallError::Broken(_)));
                return Err(not_read(why, lacks_it && !timed_out));
            }
            env.sleep(limits::VERIFY_CONNECT_PAUSE).await;
        }
    }

    /// Replicas that may lack the data are asked last. Fails with the last error in words, and all errors.
    async fn ask_replicas(
        self,
        request: AuditStockRequest,
    ) -> Result<StockAudit, (String, Vec<NodeCallError>)> {
        let (mut why, mut errors) = ("it has no replica".to_owned(), Vec::new());
        if let Some(mut info) = self.info(ShardId(request.shard)) {
            info.replicas
                .sort_by_key(|(replica, _)| info.refilling.contains(replica));
            for (_, node) in info.replicas {
                let time_limit = self.time_left().min(limits::VERIFY_READ_TIMEOUT);
                match self
                    .shared
                    .shards
                    .nodes
                    .audit_stock(node, request, time_limit)
                    .await
                {
                    Ok(audit) => return Ok(audit),
                    Err(error) => {
                        why = format!("node {node}: {error}");
                        errors.push(error);
                    }
                }
            }
        }
        Err((why, errors))
    }

    /// Whether a shard was merged, or is being merged.
    fn is_merged(self, shard: ShardId) -> bool {
        let map = self.shared.shards.directory.view();
        map.is_some_and(|it| it.shard(shard).is_none() || it.view().merge_of(shard).is_some())
    }

    /// The shard in the newest cluster view.
    fn info(self, shard: ShardId) -> Option<ShardInfo> {
        self.shared.shards.directory.view()?.shard(shard).cloned()
    }

    /// The newest cluster view.
    pub(super) async fn map(self) -> Result<Arc<ShardMap>, Status> {
        let soon = self.shared.env().monotonic() + limits::ADMIN_TIMEOUT_DEFAULT;
        self.shared.shard_map(self.deadline.min(soon)).await
    }

    pub(super) fn time_left(self) -> Duration {
        self.deadline.saturating_sub(self.shared.env().monotonic())
    }
}

/// Some of the shards, with their places in the list of all.
fn shards_where(verification: &Verification, wanted: fn(&Shard) -> bool) -> Vec<(usize, Shard)> {
    let shards = verification.shards.iter().cloned().enumerate();
    shards.filter(|(_, shard)| wanted(shard)).collect()
}

/// The audit, if it was read. Otherwise the verification starts again, or goes on without comparing the stock.
fn or_missing(
    audit: Result<StockAudit, NotRead>,
    verification: &mut Verification,
    may_restart: bool,
) -> Result<Option<StockAudit>, NotRead> {
    match audit {
        Ok(audit) => Ok(Some(audit)),
        Err(not_read) if not_read.is_lost && may_restart => Err(not_read),
        Err(NotRead { shard, why, .. }) => {
            verification.stock.add_missing(shard, &why);
            Ok(None)
        }
    }
}

/// Whether a replica had no digest, for example after a restart or a move.
fn is_doubtful(shard: &Shard) -> bool {
    let mut replicas = shard
        .compared
        .iter()
        .flat_map(|it| &it.verification.replicas);
    replicas.any(|replica| replica.digest.is_empty())
}

/// The shards that have a part of this range now, by range; without a range, the system shard.
fn successors(map: &ShardMap, range: Option<RingRange>) -> Vec<&ShardInfo> {
    let Some(range) = range else {
        return vec![map.system()];
    };
    let overlaps = |info: &&ShardInfo| info.range.is_some_and(|now| now.overlaps(range));
    let mut shards: Vec<_> = map.shards().iter().filter(overlaps).collect();
    shards.sort_by_key(|info| info.range);
    shards
}
