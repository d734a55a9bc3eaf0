//! Receives what the shards commit, through any gateway.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use quorate_backup::{Collector, Segment};
use quorate_client::{AdminClient, AdminError, Pages};
use quorate_link::{certs::Certificate, rotation::CertificateState};
use quorate_proto::{
    admin::{FollowLogRequest, FollowLogResponse, FollowedCluster, LogPosition},
    encoding::{self, DecodeError},
    ids::{FoundingId, ShardId},
    log::LogRun,
};
use quorate_shell::{
    context::CliContext,
    exit::{Exit, Failure},
};

use super::{Archiver, Inbox, Retry, limits};

const STEP: &str = "read the cluster's log";

/// What has arrived since the last segment.
pub(super) struct Received {
    collector: Collector,
    /// The shards of the cluster, and when the last watermark of each arrived, by the monotonic clock.
    complete_at: BTreeMap<ShardId, Option<Duration>>,
}

impl Received {
    pub(super) const fn new(collector: Collector) -> Self {
        Self {
            collector,
            complete_at: BTreeMap::new(),
        }
    }

    /// The next segment, and the monotonic time up to which it completes every shard.
    pub(super) fn cut(&mut self) -> Option<(Segment, Option<Duration>)> {
        let complete_at = self.complete_at.values().min().copied().flatten();
        Some((self.collector.cut()?, complete_at))
    }

    fn set_cluster(&mut self, cluster: &FollowedCluster) -> Result<(), DecodeError> {
        let shards: BTreeSet<_> = cluster.shards.iter().copied().map(ShardId).collect();
        let settings = encoding::decode("settings", &cluster.settings)?;
        self.collector.set_cluster(&shards, settings);
        let known = |shard: ShardId| (shard, self.complete_at.get(&shard).copied().flatten());
        self.complete_at = shards.into_iter().map(known).collect();
        Ok(())
    }

    fn add(&mut self, run: LogRun, now: Duration) {
        let shard = run.shard;
        let Some(complete_at) = self.complete_at.get_mut(&shard) else {
            return;
        };
        *complete_at = run.watermark.map(|_| now).or(*complete_at);
        if !self.collector.add(run) {
            tracing::error!(%shard, "the archived log has a gap: no node has the next entries any more");
        }
    }
}

/// Waits until a gateway names its cluster.
pub(super) async fn founding(archiver: &Archiver) -> FoundingId {
    let mut retry = Retry::new(STEP, limits::RETRY_PAUSE_MAX);
    loop {
        let first = async {
            next(
                &mut open(archiver, FollowLogRequest::default()).await?,
                archiver,
            )
            .await
        };
        let failure = match first.await.map(|first| first.cluster) {
            Ok(Some(cluster)) => return FoundingId(cluster.founding),
            Ok(None) => Failure::unexpected("the gateway has not named its cluster"),
            Err(failure) => failure,
        };
        retry.after(&failure, &archiver.context.env).await;
    }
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
        founding: inbox.founding.get(),
        positions: inbox
            .received()
            .collector
            .positions()
            .map(position)
            .collect(),
    };
    let mut messages = open(archiver, request).await?;
    loop {
        while inbox.received().collector.bytes() >= limits::WAITING_BYTES_MAX {
            env.sleep(limits::CHECK_INTERVAL).await;
        }
        let message = next(&mut messages, archiver).await?;
        if let Some(cluster) = &message.cluster {
            if cluster.founding != inbox.founding.get() {
                return Ok(());
            }
            inbox.received().set_cluster(cluster).map_err(unreadable)?;
        }
        if !message.run.is_empty() {
            let run = encoding::decode("log entries", &message.run).map_err(unreadable)?;
            inbox.received().add(run, env.monotonic());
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
