//! `quorate node`: runs one node until SIGTERM or SIGINT.

use std::path::PathBuf;

use clap::Args;
use quorate_common::{
    exit::{Exit, Failure},
    process,
    threads::ThreadArgs,
    ui::output::{Output, Style},
};
use quorate_link::Env;
use quorate_node::{OPEN_FILES, StorageTuning};
use quorate_setup::{
    config::{self, join_token::JoinToken, node::NodeFile, reload::follow_files},
    node_error, resources,
};
use serde_json::json;
use tokio::sync::oneshot;

use crate::traces::{self, Service};
use crate::version;

#[derive(Args, Debug)]
pub(crate) struct NodeArgs {
    /// The node's configuration
    #[arg(long, value_name = "FILE")]
    config: PathBuf,

    /// Found a new cluster with the other initial nodes, without waiting for `quorate open`. Only for the first start: nodes
    /// that have all lost their disks would found an empty one. If the cluster exists, the node joins it
    #[arg(long)]
    bootstrap: bool,

    /// Open a disk from before release 1.2.0, or from an upgrade to it that was not finished. Stop every node and gateway first: the
    /// cluster rises to the newest version, and no earlier release can run it again. Has no effect on other disks
    #[arg(long, env = "QUORATE_MIGRATE")]
    migrate: bool,

    /// The token of `quorate admin node add` or `replace`. At the first start, the configuration and the certificate are written from it
    #[arg(long, value_name = "TOKEN", conflicts_with = "bootstrap")]
    join: Option<PathBuf>,

    /// Run with a low priority. An overloaded gateway on the same machine can then starve the node
    #[arg(long)]
    pub(crate) low_priority: bool,

    #[command(flatten)]
    pub(crate) threads: ThreadArgs,

    /// End when this process, which must be the parent, ends
    #[arg(long, value_name = "PID", hide = true)]
    parent: Option<u32>,
}

pub(crate) async fn run(args: NodeArgs, output: Output, env: Env) -> Result<Exit, Failure> {
    let shutdown = process::shutdown_signal()?;
    process::end_with_parent(args.parent)?;
    process::forbid_core_dumps()?;
    if let Some(token) = &args.join {
        JoinToken::unpack(token, &args.config)?;
    }
    let file = config::load::<NodeFile>(&args.config)?;
    let mut config = file.to_config(args.bootstrap)?;
    config.migrate = args.migrate;
    let service = Service {
        name: "quorate-node",
        cluster_id: config.cluster.cluster_id.clone(),
        instance: config.node_id.to_string(),
    };
    config.tracer = traces::start(file.traces()?, service, &env)?;
    let certificates = move || file.value.tls.read(&file);
    follow_files(&mut config.tls, certificates, &env)?;
    if let Err(few) = process::raise_open_files(OPEN_FILES) {
        tracing::warn!("{few}; it stops if the database cannot open a table");
    }
    let (node_id, listen, caches) = (config.node_id, config.listen, config.storage);
    let (ready, is_ready) = oneshot::channel();
    let announcement = async {
        // The node failed before it was ready: `run` returns the error.
        let Ok(()) = is_ready.await else {
            return Ok(());
        };
        // A start that fails prints only its error.
        version::log();
        log_resources(&caches);
        // Not earlier: the node has to open its own statistics first.
        process::hide_memory(args.parent)?;
        let line = json!({
            "ready": "node",
            "node_id": node_id.get(),
            "listen": listen.to_string(),
            "pid": std::process::id(),
        });
        output.print(&line, |painter| {
            let text = format!("node {node_id} is ready on {listen}");
            painter.paint(Style::Good, &text)
        })
    };
    let (ended, announced) = tokio::join!(
        quorate_node::run(config, env, ready, Box::pin(shutdown)),
        announcement
    );
    ended.map_err(node_error::failure)?;
    announced?;
    Ok(Exit::Ok)
}

/// Logs what the node may use and how it divides its memory, and warns if the caches leave too little.
fn log_resources(caches: &StorageTuning) {
    let memory_bytes = resources::memory_bytes();
    tracing::info!(
        memory_mib = memory_bytes.map(|bytes| bytes >> 20),
        threads = resources::worker_threads(),
        block_cache_mib = caches.block_cache_bytes >> 20,
        state_buffer_mib = caches.state_buffer_bytes >> 20,
        log_buffer_mib = caches.log_buffer_bytes >> 20,
        log_caches_mib = caches.log_caches_bytes >> 20,
        "resources"
    );
    if let Some(memory_bytes) = memory_bytes.filter(|bytes| caches.total_bytes() > bytes / 2) {
        tracing::warn!(
            "the caches can take {} of the {} MiB that this node may use, so it may run out of memory: give it more, or lower \
             the sizes under [caches]",
            caches.total_bytes() >> 20,
            memory_bytes >> 20
        );
    }
}
