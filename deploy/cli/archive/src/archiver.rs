//! The archiver keeps an archive up to date with a cluster (`docs/internals/adr/0028`).
//!
//! `follow` receives what the shards commit, `segments` stores it, `bases` makes a base backup whenever one is due, `proofs` checks
//! what is stored, and `reports` tells the cluster. After the start, no failure of the cluster or the store ends the process: it is
//! logged, reported, and tried again.

mod bases;
mod follow;
mod limits;
mod proofs;
mod reports;
mod segments;
mod status;
mod tenants;

use std::{
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use futures_util::future::LocalBoxFuture;
use parking_lot::Mutex;
use quorate_backup_format::{Archive, BackupError, Collector, LogStart, Tenants};
use quorate_client::context::PurposeName;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    ui::output::Style,
};
use quorate_link::{Env, monitoring::Server};
use quorate_proto::{admin::KeyFile, ids::FoundingId};
use serde_json::json;
use tokio::net::TcpListener;

use self::{
    follow::Received,
    status::{Status, Topic},
    tenants::Look,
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
    /// The operator has chosen a period, or to keep everything.
    pub has_period: bool,
    /// The pause between two proofs that the archive can be restored.
    pub prove_every: Duration,
    /// The place is a directory on the root file system of this machine.
    pub is_on_own_disk: bool,
    /// Where metrics are served, if anywhere.
    pub metrics_listen: Option<SocketAddr>,
}

/// What the tasks of the archiver share.
struct Archiver {
    settings: Settings,
    archive: Archive,
    context: CliContext,
    status: Arc<Status>,
    /// The last answer of a gateway about its keys, until it is noted.
    key_files: Mutex<Option<Vec<KeyFile>>>,
    /// Set by the signal to end.
    is_ending: AtomicBool,
}

/// The cluster that the gateways serve.
struct Cluster {
    id: String,
    founding: FoundingId,
}

/// The log of one cluster, between receiving and storing it.
struct Inbox {
    cluster: Cluster,
    received: Mutex<Received>,
}

/// Archives the cluster of the context until `shutdown` completes.
///
/// The futures are boxed so that the archiver is compiled here, and not in the binary's crate, which is not optimised.
pub fn run(
    archive: Archive,
    settings: Settings,
    context: CliContext,
    shutdown: LocalBoxFuture<'static, ()>,
) -> LocalBoxFuture<'static, Result<Exit, Failure>> {
    Box::pin(archive_until(archive, settings, context, shutdown))
}

async fn archive_until(
    archive: Archive,
    settings: Settings,
    context: CliContext,
    shutdown: impl Future<Output = ()>,
) -> Result<Exit, Failure> {
    let (output, env) = (context.output, context.env.clone());
    let status = Arc::new(Status::new(settings.prove_every, env.clone()));
    let own_disk = "it is on the archiver's own root file system, and is lost with that machine: is its mount missing?";
    status.set_note(
        Topic::Disk,
        settings.is_on_own_disk.then(|| own_disk.to_owned()),
    );
    if !settings.has_period && context.file.value.purpose != Some(PurposeName::Trial) {
        let fault = "it has no `keep_days`, so it keeps erased purchases for ever: set 35 in archiver.toml, another number, or \"forever\"";
        tracing::error!("about the archive: {fault}");
        status.set_pruning_fault(Some(fault.to_owned()));
    }
    let archiver = Arc::new(Archiver {
        archive,
        context,
        settings,
        status,
        key_files: Mutex::default(),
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
    let reporting = archiver.clone();
    let _reports = env.spawn("reports", async move {
        match reports::report_all(&reporting).await {}
    });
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
            match open(archiver).await {
                Ok(inbox) => break Arc::new(inbox),
                Err(BackupError::Store(error)) => {
                    archiver.status.count_store_error(&error);
                    retry.after(&error, env).await;
                }
                Err(error) => return Err(place::failure(error)),
            }
        };
        // A task of its own, so that a base backup never delays the log.
        let (of_log, inbox_of_log) = (archiver.clone(), inbox.clone());
        let mut log = env.spawn("archived log", async move {
            tokio::select! {
                biased;
                () = segments::store_all(&of_log, &inbox_of_log) => {}
                () = follow::receive_all(&of_log, &inbox_of_log) => {}
            }
        });
        tokio::select! {
            biased;
            _ = log.finished() => {}
            never = bases::make_all(archiver, &inbox.cluster) => match never {},
            never = proofs::prove_all(archiver, &inbox) => match never {},
            never = reports::note_all_keys(archiver, &inbox.cluster) => match never {},
        }
    }
    Ok(())
}

/// Waits for a cluster that has something to archive, and for its turn in the place.
async fn open(archiver: &Archiver) -> Result<Inbox, BackupError> {
    archiver.archive.check().await?;
    // Before the cluster, which may take as long as its restore: other logs are watched meanwhile.
    let first = Look::take(archiver).await?;
    let cluster = follow::cluster(archiver).await;
    let tenants = tenants::await_turn(archiver, &cluster, first).await?;
    tenants::note_others(archiver, &cluster, &tenants);
    resume(archiver, cluster, &tenants).await
}

/// Continues the log of a cluster after its last segment.
async fn resume(
    archiver: &Archiver,
    cluster: Cluster,
    tenants: &Tenants,
) -> Result<Inbox, BackupError> {
    let (archive, founding) = (&archiver.archive, cluster.founding);
    let mut bases = tenants.all().iter().filter_map(|it| it.base.clone());
    let base = bases.find(|base| base.start.founding == founding);
    let first_free = base.as_ref().map_or(0, |base| base.start.segment);
    // The base is linked to a segment that may not have been written.
    let segment = first_free.saturating_sub(1);
    let names = archive.segments(LogStart { founding, segment }).await?;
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
        cluster,
        received: Mutex::new(Received::new(collector)),
    })
}

impl Archiver {
    fn is_ending(&self) -> bool {
        self.is_ending.load(Ordering::Relaxed)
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
