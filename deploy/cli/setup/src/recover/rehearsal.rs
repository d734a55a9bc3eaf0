//! `quorate recover --rehearse`: a recovery onto three nodes and a gateway on this machine, which are removed afterwards.
//!
//! The cluster has the old settings and secrets under an authority of its own, listens on loopback only, and has no archiver.

mod layout;
mod stage;

use std::{
    net::SocketAddr,
    path::{Path, PathBuf},
    time::Duration,
};

use clap::Args;
use quorate_archive::restore::report::{self, Restored};
use quorate_client::public::PublicReader;
use quorate_common::{
    context_file,
    exit::{Exit, Failure},
    hazard, process,
    ui::{
        output::Style,
        time::{self, Span},
    },
};
use quorate_link::Env;
use serde_json::json;

use self::{layout::Layout, stage::Stage};
use super::{
    Recoverer, keys,
    source::{self, Source},
};
use crate::{
    cluster_dir::{CONTEXT_FILE, ClusterDir, TERMINAL, authority::KEY_FILE, rehearsal_copy},
    founding::Founder,
    successor::{self, Heritage},
};

const CLUSTER_ID: &str = "rehearsal";

const PAGE_TIME_MAX: Duration = Duration::from_secs(30);

#[derive(Args, Debug)]
#[command(next_help_heading = "Options of a rehearsal")]
pub(super) struct RehearsalArgs {
    /// Recover onto this machine alone, verify the result, and remove it. It only reads the archive, and the cluster may run meanwhile
    #[arg(long)]
    pub(super) rehearse: bool,

    /// Where its three nodes keep their data meanwhile [default: TMPDIR]
    #[arg(long, value_name = "DIR", requires = "rehearse")]
    work_dir: Option<PathBuf>,

    /// End with exit code 6 if the archive ends longer ago than this; not with --to. An archiver writes at least once a minute
    #[arg(long, value_name = "TIME", default_value = "90s", value_parser = time::parse_span, requires = "rehearse")]
    max_loss: Span,
}

/// What is known before the processes start.
struct Prepared {
    source: Source,
    layout: Layout,
    keys: String,
    warnings: Vec<String>,
    /// From the end of the archive to the start of the rehearsal, by the ledger's clock.
    loss: Duration,
}

pub(super) async fn run(recoverer: &Recoverer<'_>) -> Result<Exit, Failure> {
    let stopped = process::shutdown_signal()?;
    let work_dir = recoverer.args.rehearsal.work_dir.as_deref();
    let mut stage = Stage::new(work_dir)?;
    let ended = tokio::select! {
        biased;
        () = stopped => Err(Failure::unexpected("the rehearsal was stopped, and is removed")),
        ended = rehearse(recoverer, &mut stage) => ended,
    };
    stage.remove().await.and(ended)
}

async fn rehearse(recoverer: &Recoverer<'_>, stage: &mut Stage) -> Result<Exit, Failure> {
    let (env, output) = (&recoverer.env, recoverer.output);
    let (began, root) = (env.monotonic(), stage.cluster_dir());
    let prepared = prepare(recoverer, &root).await?;
    prepared.source.verify(output).await?;
    stage.start(&prepared.layout.processes)?;
    let dir = ClusterDir::open(&root)?;
    let tried = async {
        let context = recoverer.context(&dir.path(CONTEXT_FILE))?;
        let restored = recoverer.found_and_restore(&prepared.source, &dir, &context);
        let restored = restored.await?;
        let selling = recoverer.await_selling(&context).await;
        Ok::<_, Failure>((restored, selling))
    };
    let (mut restored, selling) = tokio::select! {
        biased;
        failure = stage.first_end() => return Err(failure),
        tried = tried => tried?,
    };
    let took = env.monotonic().saturating_sub(began);
    restored.warnings.extend(prepared.warnings.clone());
    restored.warnings.extend(selling.clone().ok().flatten());
    let terminal = try_terminal(recoverer, &dir).await;
    restored
        .warnings
        .extend(terminal.clone().and_then(Result::err));
    let tills = match prepared.layout.tills {
        Some(address) => Some(serves_page(address, env).await),
        None => None,
    };
    let max_loss = recoverer.args.rehearsal.max_loss;
    let is_behind = recoverer.args.to.is_none() && prepared.loss > max_loss;
    let faults = [
        (restored.exit() != Exit::Ok).then(|| "the restored cluster is not verified".to_owned()),
        selling.err(),
        (tills == Some(false)).then(|| "the tills' page is not served".to_owned()),
        is_behind.then(|| {
            format!(
                "the archive ends {} ago: does the archiver run?",
                seconds(prepared.loss)
            )
        }),
    ];
    let faults: Vec<String> = faults.into_iter().flatten().collect();
    let checked = [
        (restored.exit() == Exit::Ok).then_some("all replicas"),
        (terminal == Some(Ok(()))).then_some("a terminal's login"),
        (tills == Some(true)).then_some("the tills' page"),
    ];
    let checked: Vec<_> = checked.into_iter().flatten().collect();
    print(recoverer, &prepared, &restored, took, &checked, &faults)?;
    Ok(if faults.is_empty() {
        Exit::Ok
    } else {
        Exit::Difference
    })
}

/// Writes the rehearsal's directory. The kept one is not locked: a long rehearsal must not hold up a revocation.
async fn prepare(recoverer: &Recoverer<'_>, root: &Path) -> Result<Prepared, Failure> {
    let (args, env) = (recoverer.args, &recoverer.env);
    let mut kept = args.dir.dir.clone();
    if kept.is_file() {
        kept = root.with_file_name("kept");
        rehearsal_copy::unpack(&args.dir.dir, &kept)?;
    }
    let old = ClusterDir::open(&kept)?.unlocked();
    let mut context = context_file::load(&old.path(CONTEXT_FILE))?;
    let began_ms = context.on_cluster_clock(env).unix_ms();
    let archive = source::open(args, &old, env)?.read_only();
    let source = Source::choose(recoverer, archive, &old).await?;
    let compared = keys::compare(recoverer, &source, &old).await?;
    let (keys, mut warnings) = (compared.summary(), compared.warnings);
    // A rehearsal must not pass where the real recovery would stop.
    hazard::refuse(
        [
            compared.hazards,
            args.accept.of_archive(&source.recovery, env),
        ]
        .concat(),
    )?;
    // A nightly rehearsal can do without the most valuable key.
    if old.path(KEY_FILE).exists() {
        Heritage::of(&old, "rehearsal-of-keys", compared.archived.as_ref(), env)?;
    } else {
        warnings.push(format!(
            "a real recovery also needs {KEY_FILE}, which this directory lacks"
        ));
    }
    recoverer
        .output
        .print_progress(&report::plan(&source.recovery));

    let (layout, bundles) = Layout::of(&old, root, env)?;
    let heritage = Heritage::for_rehearsal(&old, CLUSTER_ID, env)?;
    context.value.gateways = vec![layout.gateway.to_string()];
    context.value.public.clear();
    let shards = source.recovery.base().manifest.shards.len();
    let mut files = successor::with_same_machines(&heritage, bundles, shards, &context.value, env)?;
    heritage.copy_context(Path::new(TERMINAL), &mut files)?;
    successor::edit(
        &mut files,
        &Path::new(TERMINAL).join(CONTEXT_FILE),
        |table| {
            table.remove("proxy");
        },
    )?;
    files.create(root)?;
    let loss_ms = began_ms.saturating_sub(source.recovery.complete_until_ms());
    Ok(Prepared {
        loss: Duration::from_millis(loss_ms.try_into().unwrap_or(0)),
        source,
        layout,
        keys,
        warnings,
    })
}

/// Logs in with the key of the directory's terminal, if it has one. Fails with a warning: it may have been revoked since the first day.
async fn try_terminal(recoverer: &Recoverer<'_>, dir: &ClusterDir) -> Option<Result<(), String>> {
    let path = Some(dir.path(TERMINAL).join(CONTEXT_FILE)).filter(|it| it.exists())?;
    let served = async {
        let founder = Founder::of_context(
            &recoverer.context(&dir.path(CONTEXT_FILE))?,
            recoverer.common.timeout,
        )?;
        founder
            .await_service(&recoverer.context(&path)?.terminal()?)
            .await
    };
    let warning =
        |failure: Failure| format!("the directory's terminal is not served: {}", failure.what);
    Some(served.await.map_err(warning))
}

async fn serves_page(address: SocketAddr, env: &Env) -> bool {
    let mut browser = PublicReader::new(address.to_string(), env.clone());
    let page = browser.get("/", PAGE_TIME_MAX).await;
    page.is_ok_and(|page| page.status.is_success())
}

fn print(
    recoverer: &Recoverer<'_>,
    prepared: &Prepared,
    restored: &Restored<'_>,
    took: Duration,
    checked: &[&str],
    faults: &[String],
) -> Result<(), Failure> {
    let mut result = restored.json();
    result["took_seconds"] = json!(took.as_secs_f64());
    result["loss_seconds"] = json!(prepared.loss.as_secs_f64());
    result["faults"] = json!(faults);
    result["checked"] = json!(checked);
    recoverer.output.print(&result, |painter| {
        let id = prepared.source.cluster_id();
        let headline = match faults {
            [] => painter.paint(
                Style::Good,
                &format!("REHEARSED: cluster {id} can be recovered"),
            ),
            _ => painter.paint(
                Style::Bad,
                &format!("REHEARSAL FAILED: {}", faults.join("; ")),
            ),
        };
        let details = restored.details([
            ("keys", prepared.keys.clone()),
            ("checked", checked.join(", ")),
            (
                "would lose",
                format!("at most the last {}", seconds(prepared.loss)),
            ),
            (
                "took",
                format!("{}, without the installation of machines", seconds(took)),
            ),
        ]);
        format!("{headline}\n{details}")
    })
}

fn seconds(time: Duration) -> String {
    format!("{:.1} s", time.as_secs_f64())
}
