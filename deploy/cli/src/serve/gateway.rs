//! `quorate gateway`: runs one gateway until SIGTERM or SIGINT.

use std::{
    net::SocketAddr,
    path::{Path, PathBuf},
    sync::Arc,
};

use clap::Args;
use quorate_common::{
    exit::{Exit, Failure},
    process,
    threads::ThreadArgs,
    ui::output::{Output, Style},
};
use quorate_gateway::{GatewayConfig, GatewayError, Listening};
use quorate_link::Env;
use quorate_setup::{
    config::{
        self,
        gateway::{GatewayFile, RoleName},
        reload::follow_files,
    },
    resources,
};
use serde_json::json;
use tokio::sync::oneshot;

use crate::traces::{self, Service};
use crate::version;

#[derive(Args, Debug)]
pub(crate) struct GatewayArgs {
    /// The gateway's configuration
    #[arg(long, value_name = "FILE")]
    config: PathBuf,

    /// Its clients; overrides the configuration
    #[arg(long, value_enum)]
    role: Option<RoleName>,

    #[command(flatten)]
    pub(crate) threads: ThreadArgs,

    /// End when this process, which must be the parent, ends
    #[arg(long, value_name = "PID", hide = true)]
    parent: Option<u32>,
}

pub(crate) async fn run(args: GatewayArgs, output: Output, env: Env) -> Result<Exit, Failure> {
    let shutdown = process::shutdown_signal()?;
    process::end_with_parent(args.parent)?;
    process::forbid_core_dumps()?;
    process::hide_memory(args.parent)?;
    process::avoid_huge_pages();
    let file = Arc::new(config::load::<GatewayFile>(&args.config)?);
    let mut config = file.to_config(args.role)?;
    version::log();
    tracing::info!(
        memory_mib = resources::memory_bytes().map(|bytes| bytes >> 20),
        threads = resources::worker_threads(),
        "resources"
    );
    fit_memory(&mut config, &file.value);
    let service = Service {
        name: "quorate-gateway",
        cluster_id: config.cluster_id.clone(),
        instance: config.name.clone(),
    };
    config.tracer = traces::start(file.traces()?, service, &env)?;
    let certificates = {
        let file = file.clone();
        move || file.value.tls.read(&file)
    };
    follow_files(&mut config.tls, certificates, &env)?;
    if let Some(terminals) = &mut config.terminals {
        follow_files(&mut terminals.keys, move || file.keys(), &env)?;
    }
    if let Err(few) = process::raise_open_files(config.open_files()) {
        config.fit_open_files(few.limit);
        tracing::warn!("{few}; until then {}", accepted_connections(&config));
    }
    let name = config.name.clone();
    let (ready, is_ready) = oneshot::channel::<Listening>();
    let announcement = async {
        // The gateway failed before it was ready: `run` returns the error.
        let Ok(listening) = is_ready.await else {
            return Ok(());
        };
        let address = |address: Option<SocketAddr>| address.map(|address| address.to_string());
        let (listen, public) = (address(listening.terminals), address(listening.public));
        let line = json!({
            "ready": "gateway",
            "name": name,
            "listen": listen,
            "public": public,
            "pid": std::process::id(),
        });
        output.print(&line, |painter| {
            let places = [listen.as_deref(), public.as_deref()];
            let places: Vec<_> = places.into_iter().flatten().collect();
            let text = format!("gateway {name} is ready on {}", places.join(" and "));
            painter.paint(Style::Good, &text)
        })
    };
    let (ended, announced) = tokio::join!(
        quorate_gateway::run(config, env, ready, Box::pin(shutdown)),
        announcement
    );
    ended.map_err(|error| explain(error, &args.config))?;
    announced?;
    Ok(Exit::Ok)
}

/// Lowers the default numbers of connections to what the memory holds. Numbers that the file sets are kept.
fn fit_memory(config: &mut GatewayConfig, file: &GatewayFile) {
    let needed = config.memory_bytes();
    let Some(available) = resources::memory_bytes().filter(|bytes| *bytes < needed) else {
        return;
    };
    let problem = format!(
        "this gateway may use {} MiB of memory and needs {} for all its connections",
        available >> 20,
        needed >> 20
    );
    let of_public = file.public.as_ref().and_then(|it| it.connections_max);
    if file.connections_max.or(of_public).is_some() {
        tracing::warn!("{problem}: give it more, or lower connections_max");
    } else {
        config.fit_memory(available);
        tracing::warn!("{problem}, so {}", accepted_connections(config));
    }
}

fn accepted_connections(config: &GatewayConfig) -> String {
    let terminals = config
        .terminals
        .as_ref()
        .map_or(0, |_| config.connections_max);
    let public = config.public.as_ref().map_or(0, |it| it.connections_max);
    format!("it accepts only {terminals} connections of terminals and {public} of the public")
}

fn explain(error: GatewayError, config: &Path) -> Failure {
    let text = error.to_string();
    match error {
        GatewayError::Config { .. } => Failure::usage(format!("{}: {text}", config.display())),
        GatewayError::Role { .. } => Failure::usage(text)
            .next("configure the certificate that was issued for this gateway, or correct `role`"),
        GatewayError::Tls(source) => {
            Failure::usage(format!("{text}: {source}")).next("check the files under [tls]")
        }
        GatewayError::Listen { source, .. } => Failure::usage(format!("{text}: {source}"))
            .next("choose another address, or stop what uses it"),
        GatewayError::Serve(source) => Failure::unexpected(format!("{text}: {source}")),
    }
}
