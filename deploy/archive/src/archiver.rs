//! The archiver keeps an archive up to date with a cluster (`docs/internals/adr/0028`).
//!
//! `follow` receives what the shards commit, `segments` stores it, and `bases` makes a base backup whenever one is due. After the
//! start, no failure of the cluster or the store ends the process: it is logged, shown by the metrics, and tried again.

mod bases;
mod follow;
mod limits;
mod segments;
mod status;

use std::{
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use parking_lot::{Mutex, MutexGuard};
use quorate_backup::{Archive, BackupError, Collector, LogStart};
use quorate_link::{Env, monitoring::Server};
use quorate_proto::ids::FoundingId;
use quorate_shell::{
    context::CliContext,
    exit::{Exit, Failure},
    ui::output::Style,
};
use serde_json::json;
use tokio::net::TcpListener;

use self::{
    follow::Received,
    status::{Base, Status},
};
use crate::place;

pub use self::status::metrics_page;

/// How an archiver works.
pub struct Settings {
    /// The place of the archive, as the operator has named it.
    pub place: String,
    /// The interval between two base backups, by the ledger's clock.
    pub base_every_ms: i64,
    /// How far back a restore must reach. `None`: nothing is deleted.
    pub keep_ms: Option<i64>,
    /// Where metrics are served, if anywhere.
    pub metrics_listen: Option<SocketAddr>,
}

/// What the tasks of the archiver share.
struct Archiver {
    settings: Settings,
    archive: Archive,
    context: CliContext,
    status: Arc<Status>,
    /// Set by the signal to end.
    is_ending: AtomicBool,
}

/// The log of one cluster, between receiving and storing it.
struct Inbox {
    founding: FoundingId,
    received: Mutex<Received>,
}

/// Archives the cluster of the context until `shutdown` completes.
pub async fn run(
    archive: Archive,
    settings: Settings,
    context: CliContext,
    shutdown: impl Future<Output = ()>,
) -> Result<Exit, Failure> {
    let (output, env) = (context.output, context.env.clone());
    let archiver = Arc::new(Archiver {
        archive,
        context,
        settings,
        status: Arc::new(Status::new(env.clone())),
        is_ending: AtomicBool::new(false),
    });
    archiver.context.operator()?;
    let _metrics = match archiver.settings.metrics_listen {
        Some(address) => Some(serve_metrics(address, &archiver).await?),
        None => None,
    };
    let place = &archiver.settings.place;
    let line = json!({ "ready": "archiver", "place": place, "pid": std::process::id() });
    output.print(&line, |painter| {
        painter.paint(
            Style::Good,
            &format!("the archiver has started, and writes to {place}"),
        )
    })?;
    let end = async {
        shutdown.await;
        archiver.is_ending.store(true, Ordering::Relaxed);
        if archiver.status.is_following() {
            env.sleep(limits::END_TIME_MAX).await;
        }
    };
    tokio::select! {
        biased;
        () = end => Ok(Exit::Ok),
        ended = archive_clusters(&archiver) => ended.map(|()| Exit::Ok),
    }
}

async fn serve_metrics(address: SocketAddr, archiver: &Archiver) -> Result<Server, Failure> {
    let refused = |error: std::io::Error| {
        Failure::usage(format!("cannot serve metrics on {address}: {error}"))
            .next("choose another `metrics_listen`, or stop what uses it")
    };
    let listener = TcpListener::bind(address).await.map_err(refused)?;
    Server::start(listener, archiver.status.clone(), &archiver.context.env).map_err(refused)
}

/// Archives the cluster that the gateways serve, and starts again if they turn to another one.
async fn archive_clusters(archiver: &Arc<Archiver>) -> Result<(), Failure> {
    while !archiver.is_ending() {
        let mut retry = Retry::new("open the archive", limits::RETRY_PAUSE_MAX);
        let env = &archiver.context.env;
        let inbox = loop {
            let opened = match archiver.archive.check().await {
                Ok(()) => resume(archiver, follow::founding(archiver).await).await,
                Err(error) => Err(error),
            };
            match opened {
                Ok(inbox) => break inbox,
                Err(BackupError::Store(error)) => {
                    archiver.status.count_store_error();
                    retry.after(&error, env).await;
                }
                Err(error) => return Err(place::failure(error)),
            }
        };
        // A task of its own, so that a base backup never delays the log.
        let log = archiver.clone();
        let mut log = env.spawn("archived log", async move {
            tokio::select! {
                biased;
                () = segments::store_all(&log, &inbox) => {}
                () = follow::receive_all(&log, &inbox) => {}
            }
        });
        tokio::select! {
            biased;
            _ = log.finished() => {}
            never = bases::make_all(archiver) => match never {},
        }
    }
    Ok(())
}

/// Continues the log of a cluster after its last segment.
async fn resume(archiver: &Archiver, founding: FoundingId) -> Result<Inbox, BackupError> {
    let archive = &archiver.archive;
    let base = newest_base(archive, founding).await?;
    // The base is linked to a segment that may not have been written.
    let segment = base.map_or(0, |base| base.first_segment.saturating_sub(1));
    let names = archive.segments(LogStart { founding, segment }).await?;
    let first_free = base.map_or(0, |base| base.first_segment);
    let (collector, last) = match names.last() {
        None => (Collector::new(founding, first_free), None),
        Some(name) => match archive.segment(*name).await {
            Ok(last) => (Collector::after(&last), Some(last)),
            Err(error @ BackupError::Store(_)) => return Err(error),
            Err(error) => {
                tracing::error!(%error, "cannot continue the log; starting with a new base backup");
                (Collector::new(founding, name.number + 1), None)
            }
        },
    };
    archiver.status.resume(founding, base, last.as_ref());
    Ok(Inbox {
        founding,
        received: Mutex::new(Received::new(collector)),
    })
}

async fn newest_base(archive: &Archive, founding: FoundingId) -> Result<Option<Base>, BackupError> {
    let mut bases = Vec::new();
    for backup in archive
        .list()
        .await?
        .into_iter()
        .filter_map(|it| it.backup.ok())
    {
        match archive.log_start(&backup.name).await {
            Ok(Some(start)) if start.founding == founding => bases.push(Base {
                first_segment: start.segment,
                created_at_ms: backup.manifest.created_at_ms(),
            }),
            Err(error @ BackupError::Store(_)) => return Err(error),
            _ => {}
        }
    }
    Ok(bases.into_iter().max_by_key(|base| base.first_segment))
}

impl Archiver {
    fn is_ending(&self) -> bool {
        self.is_ending.load(Ordering::Relaxed)
    }
}

impl Inbox {
    fn received(&self) -> MutexGuard<'_, Received> {
        self.received.lock()
    }
}

/// Logs the failures of one step, and pauses longer after each.
struct Retry {
    step: &'static str,
    pause: Duration,
    pause_max: Duration,
    last_failure: String,
}

impl Retry {
    const fn new(step: &'static str, pause_max: Duration) -> Self {
        Self {
            step,
            pause: limits::RETRY_PAUSE_FIRST,
            pause_max,
            last_failure: String::new(),
        }
    }

    fn after(
        &mut self,
        failure: &dyn std::fmt::Display,
        env: &Env,
    ) -> impl Future<Output = ()> + use<> {
        let failure = failure.to_string();
        if failure != self.last_failure {
            tracing::warn!(%failure, "cannot {}; trying again", self.step);
            self.last_failure = failure;
        }
        let pause = self.pause;
        self.pause = (2 * pause).min(self.pause_max);
        env.sleep(pause)
    }

    /// Notes that the step works.
    fn reset(&mut self) {
        if !self.last_failure.is_empty() {
            tracing::info!("can {} again", self.step);
            *self = Self::new(self.step, self.pause_max);
        }
    }
}
