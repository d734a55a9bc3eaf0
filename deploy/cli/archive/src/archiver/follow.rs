//! Receives what the shards commit, through any gateway.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use quorate_backup_format::{Collector, Segment};
use quorate_client::{AdminClient, AdminError, Pages};
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
};
use quorate_link::{certs::Certificate, rotation::CertificateState};
use quorate_proto::{
    admin::{FollowLogRequest, FollowLogResponse, FollowedCluster, GetStatusRequest, LogPosition},
    encoding::{self, DecodeError},
    ids::{FoundingId, ShardId},
    log::LogRun,
};

use super::{Archiver, Cluster, Inbox, Retry, limits};

const STEP: &str = "read the cluster's log";

/// What has arrived since the last segment.
pub(super) struct Received {
    collector: Collector,
    /// The shards of the cluster, and when the last watermark of each arrived, by the monotonic clock.
    complete_at: BTreeMap<ShardId, Option<Duration>>,
    /// The last shards that were merged. Their logs have an end, and no more watermarks.
    merged: BTreeSet<ShardId>,
}

impl Received {
    pub(super) const fn new(collector: Collector) -> Self {
        Self {
            collector,
            complete_at: BTreeMap::new(),
            merged: BTreeSet::new(),
        }
    }

    /// See [`Collector::cut`].
    pub(super) fn cut(&mut self) -> Option<Segment> {
        self.collector.cut()
    }

    /// See [`Collector::has_changes`].
    pub(super) const fn has_changes(&self) -> bool {
        self.collector.has_changes()
    }

    /// See [`Collector::note_gap`].
    pub(super) const fn note_gap(&mut self) {
        self.collector.note_gap();
    }

    /// The monotonic time up to which the log of every shard has arrived.
    pub(super) fn complete_at(&self) -> Option<Duration> {
        self.complete_at.values().min().copied().flatten()
    }

    fn set_cluster(&mut self, cluster: &FollowedCluster) -> Result<(), DecodeError> {
        let shards: BTreeSet<_> = cluster.shards.iter().copied().map(ShardId).collect();
        let settings = encoding::decode("settings", &cluster.settings)?;
        self.merged = cluster.merged_shards.iter().copied().map(ShardId).collect();
        self.collector
            .set_cluster(&(&shards | &self.merged), settings);
        let known = |shard: ShardId| (shard, self.complete_at.get(&shard).copied().flatten());
        self.complete_at = shards.into_iter().map(known).collect();
        Ok(())
    }

    fn add(&mut self, run: LogRun, now: Duration) {
        let shard = run.shard;
        match self.complete_at.get_mut(&shard) {
            Some(complete_at) => *complete_at = run.watermark.map(|_| now).or(*complete_at),
            None if self.merged.contains(&shard) => {}
            None => return,
        }
        if !self.collector.add(run) {
            tracing::error!(%shard, "the archived log has a gap: no node has the next entries any more");
        }
    }
}

/// Waits until a gateway names its cluster, which it does once that has a program.
pub(super) async fn cluster(archiver: &Archiver) -> Cluster {
    let mut retry = Retry::new(STEP, limits::RETRY_PAUSE_MAX);
    loop {
        match ask_for_cluster(archiver).await {
            Ok(cluster) => return cluster,
            Err(failure) => retry.after(&failure, &archiver.context.env).await,
        }
    }
}

async fn ask_for_cluster(archiver: &Archiver) -> Result<Cluster, Failure> {
    let mut messages = open(archiver, FollowLogRequest::default()).await?;
    let named = next(&mut messages, archiver).await?.cluster;
    let named =
        named.ok_or_else(|| Failure::unexpected("the gateway has not named its cluster"))?;
    let context = &archiver.context;
    let status = context.admin(GetStatusRequest {}, AdminClient::get_status);
    Ok(Cluster {
        id: status.await?.cluster_id,
        founding: FoundingId(named.founding),
    })
}

/// Returns only when the gateways serve another cluster.
pub(super) async fn receive_all(archiver: &Archiver, inbox: &Inbox) {
    let env = &archiver.context.env;
    let mut retry = Retry::new(STEP, limits::RETRY_PAUSE_MAX);
    loop {
        let began = env.monotonic();
        match receive(archiver, inbox, &mut retry).await {
            Ok(()) => return tracing::warn!("the gateways serve another cluster now"),
            Err(_) if env.monotonic() >= began + limits::FOLLOW_TIME_MAX => {}
            Err(failure) => retry.after(&failure, env).await,
        }
    }
}

/// Makes one call.
async fn receive(archiver: &Archiver, inbox: &Inbox, retry: &mut Retry) -> Result<(), Failure> {
    let env = &archiver.context.env;
    let position = |(shard, after): (ShardId, _)| LogPosition {
        shard: shard.get(),
        after: encoding::encode(&after).into(),
    };
    let request = FollowLogRequest {
        founding: inbox.cluster.founding.get(),
        positions: inbox
            .received
            .lock()
            .collector
            .positions()
            .map(position)
            .collect(),
    };
    let mut messages = open(archiver, request).await?;
    loop {
        while inbox.received.lock().collector.bytes() >= limits::WAITING_BYTES_MAX {
            env.sleep(limits::CHECK_INTERVAL).await;
        }
        let message = next(&mut messages, archiver).await?;
        if let Some(cluster) = &message.cluster {
            if cluster.founding != inbox.cluster.founding.get() {
                return Ok(());
            }
            inbox
                .received
                .lock()
                .set_cluster(cluster)
                .map_err(unreadable)?;
        }
        if !message.run.is_empty() {
            let run = encoding::decode("log entries", &message.run).map_err(unreadable)?;
            inbox.received.lock().add(run, env.monotonic());
            retry.reset();
        }
    }
}

type Messages = Pages<FollowLogResponse, AdminError>;

async fn open(archiver: &Archiver, request: FollowLogRequest) -> Result<Messages, Failure> {
    let context = &archiver.context;
    let operator = context.operator();
    archiver
        .status
        .note_certificate(certificate(context).filter(|_| operator.is_ok()));
    let operator = operator?;
    let opened = operator.pages(request, AdminClient::follow_log, limits::FOLLOW_TIME_MAX);
    // The gateway may first wait for a lost audit log.
    let opened = context.env.timeout(limits::OPEN_TIME_MAX, opened).await;
    Ok(opened.map_err(|_| Failure::new(Exit::Unavailable, "no gateway answers"))??)
}

/// The operator's certificate, as its files have it now.
fn certificate(context: &CliContext) -> Option<CertificateState> {
    let material = context.file.operator().ok()?;
    let own = Certificate::from_pem(&material.cert_pem).ok()?;
    let authorities = Certificate::all_in(&material.ca_pem).ok()?;
    let issuers = authorities.iter().filter(|it| it.holder() == own.issuer());
    let authority_expires_ms = issuers.map(Certificate::expires_ms).max();
    Some(CertificateState {
        valid_from_ms: 0,
        expires_ms: own.expires_ms(),
        authority_expires_ms: authority_expires_ms.unwrap_or(own.expires_ms()),
        refused: None,
    })
}

async fn next(messages: &mut Messages, archiver: &Archiver) -> Result<FollowLogResponse, Failure> {
    let stopped = || Failure::new(Exit::Unavailable, "the gateway has stopped sending");
    let next = archiver
        .context
        .env
        .timeout(limits::GATEWAY_SILENCE_MAX, messages.next());
    next.await.map_err(|_| stopped())??.ok_or_else(stopped)
}

fn unreadable(error: DecodeError) -> Failure {
    Failure::unexpected(error.to_string()).next("run the archiver of the gateways' release")
}
