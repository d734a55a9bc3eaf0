//! `quorate open`: founds the cluster of a directory, and gives it its program, its sites and its first terminal.
//!
//! Invariants: a directory founds one cluster, and notes that before the cluster can sell (`docs/internals/adr/0023`); an
//! interrupted run can be repeated; after a complete one, nothing is changed again.

use std::{fs, io, path::Path, time::Duration};

use clap::Args;
use quorate_client::{AdminClient, StockClient};
use quorate_link::Env;
use quorate_proto::{
    admin::{FoundClusterRequest, GetStatusRequest, GetStatusResponse, PutProgramRequest},
    v1::GetStockRequest,
};
use quorate_shell::{
    context::{CliContext, CommonOptions},
    exit::{Exit, Failure},
    files, sites_file,
    ui::{
        output::{Output, Style},
        time::{self, Span},
    },
};
use serde_json::json;

use crate::cluster_dir::{
    CONTEXT_FILE, ClusterDir, DirArg, PROGRAM_FILE, SITES_FILES, TERMINAL, shell_word,
};

/// Exists once the cluster is founded.
const FOUNDED_FILE: &str = "founded";
const FOUNDED: &str = "This directory has founded its cluster. `quorate open` never founds another one while this file exists.\n";
/// Follows [`FOUNDED`] after a complete run.
const OPENED: &str = "The cluster was opened.\n";

const POLL_INTERVAL: Duration = Duration::from_millis(300);

/// The arguments of `quorate open`.
#[derive(Args, Debug)]
pub struct OpenArgs {
    #[command(flatten)]
    dir: DirArg,

    /// Call this gateway and not those of the context, such as one behind a load balancer that waits for it to be ready
    #[arg(long, value_name = "HOST:PORT")]
    gateway: Option<String>,

    /// How long each step waits for the nodes and the gateway
    #[arg(long, value_name = "TIME", default_value = "2m", value_parser = time::parse_span)]
    wait: Span,
}

/// Opens the cluster of a directory, or continues an opening that was interrupted.
pub async fn run(
    args: OpenArgs,
    common: &CommonOptions,
    output: Output,
    env: Env,
) -> Result<Exit, Failure> {
    let dir = ClusterDir::open(&args.dir.dir)?;
    let context = |path: &Path| {
        let mut context = CliContext::from_file(path, common.timeout, output, env.clone())?;
        if let Some(gateway) = &args.gateway {
            context.file.value.gateways = vec![gateway.clone()];
        }
        Ok::<_, Failure>(context)
    };
    let terminal = dir.path(TERMINAL).join(CONTEXT_FILE);
    let terminal = terminal.exists().then(|| context(&terminal)).transpose()?;
    let steps = Steps {
        operator: context(&dir.path(CONTEXT_FILE))?,
        wait: args.wait,
    };

    let marker = dir.path(FOUNDED_FILE);
    let noted = match fs::read_to_string(&marker) {
        Ok(text) => Some(text),
        Err(error) if error.kind() == io::ErrorKind::NotFound => None,
        Err(error) => return Err(files::cannot_read(&marker, &error)),
    };
    if noted.is_none() {
        steps.found().await?;
        files::replace(&marker, FOUNDED.as_bytes())?;
    }
    let status = steps.await_leaders().await.map_err(|failure| match noted {
        Some(_) if failure.exit == Exit::Unavailable => failure.next(format!(
            "{} shows that the cluster was founded, so it is not founded again: start its nodes with their disks, or see docs/operating/recovery.md",
            marker.display()
        )),
        _ => failure,
    })?;
    let was_open = noted.is_some_and(|text| text.contains(OPENED));
    let has_program = dir.path(PROGRAM_FILE).exists();
    if !was_open {
        if has_program {
            steps.apply_program(&dir.path(PROGRAM_FILE)).await?;
        }
        for path in SITES_FILES
            .map(|name| dir.path(name))
            .iter()
            .filter(|it| it.exists())
        {
            steps.import_sites(path).await?;
        }
        if let Some(terminal) = &terminal {
            steps.enrol(terminal).await?;
        }
        files::replace(&marker, [FOUNDED, OPENED].concat().as_bytes())?;
    }

    let id = &status.cluster_id;
    let terminal = terminal.as_ref().map(|it| &it.file.path);
    let result = json!({
        "cluster_id": id,
        "was_open": was_open,
        "operator_context": steps.operator.file.path.display().to_string(),
        "terminal_context": terminal.map(|path| path.display().to_string()),
    });
    output.print(&result, |painter| {
        let headline = if was_open {
            format!("cluster {id} was opened before; nothing was changed")
        } else if has_program {
            format!("cluster {id} is open")
        } else {
            format!("cluster {id} is founded and empty: it waits for `quorate restore`")
        };
        let mut text = painter.paint(Style::Good, &headline);
        text += &format!(
            "\n\n  quorate --context {} admin status",
            shell_word(&steps.operator.file.path)
        );
        if let Some(path) = terminal {
            text += &format!("\n  quorate --context {} sell", shell_word(path));
        }
        text
    })?;
    Ok(Exit::Ok)
}

/// The steps of an opening. Each can be repeated.
struct Steps {
    operator: CliContext,
    wait: Duration,
}

impl Steps {
    async fn found(&self) -> Result<(), Failure> {
        self.until_done("founding the cluster", async || {
            let method = AdminClient::found_cluster;
            let answer = self.operator.change(FoundClusterRequest {}, method).await?;
            if answer.founded {
                return Ok(());
            }
            let failed = answer.failed_seeds.iter();
            let mut failed: Vec<_> = failed
                .map(|(seed, why)| format!("node {seed}: {why}"))
                .collect();
            failed.sort();
            let what = if failed.is_empty() {
                "the gateway reaches its seeds, but they have founded no cluster".to_owned()
            } else {
                format!("the gateway could not ask {}", failed.join("; "))
            };
            Err(not_yet(what))
        })
        .await
    }

    async fn await_leaders(&self) -> Result<GetStatusResponse, Failure> {
        self.until_done("waiting for the leaders of the shards", async || {
            let status = self.status().await?;
            if status.shards.is_empty() || status.shards.iter().any(|it| it.leader().is_none()) {
                return Err(not_yet("some shards have no leader"));
            }
            Ok(status)
        })
        .await
    }

    /// A program that the cluster has already stays as it is.
    async fn apply_program(&self, path: &Path) -> Result<(), Failure> {
        let program = quorate_policy::load(path)?;
        let id = program.id().to_string();
        self.until_done(&format!("applying program {id}"), async || {
            let status = self.status().await?;
            match status.programs.iter().find(|it| it.program == id) {
                Some(known) if known.shards_current == known.shards_total => return Ok(()),
                Some(_) => {}
                None => {
                    let request = PutProgramRequest {
                        program: Some((&program).into()),
                        ..PutProgramRequest::default()
                    };
                    self.operator
                        .change(request, AdminClient::put_program)
                        .await?;
                }
            }
            Err(not_yet(format!("some shards lack program {id}")))
        })
        .await
    }

    async fn import_sites(&self, path: &Path) -> Result<(), Failure> {
        let sites = sites_file::read_whole(path)?.sites;
        let (operator, time_limit) = (self.operator.operator()?, self.operator.time_limit);
        self.until_done(&format!("importing {}", path.display()), async || {
            operator.import_sites(&sites, time_limit, |_| {}).await?;
            Ok(())
        })
        .await
    }

    /// Ends when the terminal is served.
    async fn enrol(&self, context: &CliContext) -> Result<(), Failure> {
        let terminal = context.terminal()?;
        let step = format!(
            "enrolling {} at site {}",
            terminal.device(),
            terminal.site()
        );
        self.until_done(&step, async || {
            let enrollment = terminal.identity().enrollment();
            self.operator
                .change(enrollment, AdminClient::enroll_device)
                .await?;
            let method = StockClient::get_stock;
            terminal
                .read(GetStockRequest {}, method, context.time_limit)
                .await?;
            Ok(())
        })
        .await
    }

    async fn status(&self) -> Result<GetStatusResponse, Failure> {
        let method = AdminClient::get_status;
        self.operator.admin(GetStatusRequest {}, method).await
    }

    /// Repeats an attempt while the cluster is unavailable or its outcome unknown.
    async fn until_done<T>(
        &self,
        step: &str,
        attempt: impl AsyncFn() -> Result<T, Failure>,
    ) -> Result<T, Failure> {
        let CliContext { env, output, .. } = &self.operator;
        output.print_progress(step);
        let give_up = env.monotonic() + self.wait;
        loop {
            let failure = match attempt().await {
                Ok(done) => return Ok(done),
                Err(failure) => failure,
            };
            let may_pass = matches!(failure.exit, Exit::Unavailable | Exit::Unknown);
            if !may_pass || env.monotonic() >= give_up {
                let what = format!("{step}: {}", failure.what);
                return Err(Failure { what, ..failure });
            }
            env.sleep(POLL_INTERVAL).await;
        }
    }
}

fn not_yet(what: impl Into<String>) -> Failure {
    Failure::new(Exit::Unavailable, what)
        .next("see the logs of the nodes and `quorate doctor` on their machines, then run this command again")
}
