//! Brings the bundles to the servers, and waits until they use them.

use std::{
    io,
    path::Path,
    process::{Command, ExitStatus},
};

use clap::Args;
use quorate_common::{
    context::CliContext,
    exit::Failure,
    ui::time::{self, Span},
};
use quorate_proto::admin::{GatewayState, GetStatusResponse, Health, TrustStatus};

use crate::{
    cluster_dir::{ClusterDir, bundle::NODE_FILE, secrets::Secrets},
    config::{self, node::NodeFile},
    deploy::{self, SshArg},
    founding::Founder,
};

const GO_ON: &str = "correct the cause, and run the same command again: it goes on";

#[derive(Args, Debug)]
pub(super) struct RolloutArgs {
    #[command(flatten)]
    ssh: SshArg,

    /// A shell command that installs all bundles, in place of SSH; under Kubernetes, the one that applies the Secrets
    #[arg(long, value_name = "COMMAND")]
    deploy_with: Option<String>,

    /// How long the servers may take to use new files
    #[arg(long, value_name = "TIME", default_value = "5m", value_parser = time::parse_span)]
    wait: Span,
}

impl RolloutArgs {
    pub(super) async fn roll_out(&self, root: &Path, context: &CliContext) -> Result<(), Failure> {
        let mut dir = ClusterDir::open_current(root)?;
        // A demo's servers read the originals.
        if self.deploy_with.is_none() && !dir.bundles()?.is_empty() {
            deploy::install_everywhere(&dir, &self.ssh, GO_ON, context.output)?;
        }
        // The operator's command may open the directory, and a revocation must not wait for slow servers.
        dir = dir.unlocked();
        if let Some(command) = &self.deploy_with {
            let ended = Command::new("sh")
                .args(["-c", command])
                .stdout(io::stderr())
                .status();
            if !ended.as_ref().is_ok_and(ExitStatus::success) {
                let why = ended.map_or_else(|error| error.to_string(), |status| status.to_string());
                let what = format!("the command of --deploy-with has failed: {why}");
                return Err(Failure::unexpected(what).next(GO_ON));
            }
        }
        context
            .output
            .print_progress("waiting until the servers use the new files");
        let founder = Founder::of_context(context, self.wait)?;
        let arrived =
            founder.await_status(|status| lagging(status, &dir).unwrap_or_else(|it| Some(it.what)));
        arrived
            .await
            .map(drop)
            .map_err(|failure| failure.next(GO_ON))
    }
}

/// Names the servers that do not use the directory's files yet. One that is down reads them when it starts.
fn lagging(status: &GetStatusResponse, dir: &ClusterDir) -> Result<Option<String>, Failure> {
    let (last, keys) = (
        dir.trust()?.history().status(None).last_change,
        Secrets::read(dir)?.names(),
    );
    let is_current =
        |trust: &Option<TrustStatus>| trust.as_ref().is_some_and(|it| it.last_change == last);
    let mut trusts = status.gateways.iter().flat_map(|it| &it.trust);
    if let Some(trust) = trusts.find(|it| it.last_change == last && !it.missing_change.is_empty()) {
        return Ok(Some(format!(
            "this is an older copy of the directory, which lacks the change {}: install the bundles of the newest copy",
            trust.missing_change
        )));
    }
    let mut names = Vec::new();
    for gateway in status
        .gateways
        .iter()
        .filter(|it| !it.public && it.state() != GatewayState::Gone)
    {
        // A gateway reads its keys and its ca.pem separately.
        let has_keys = gateway
            .key_files
            .iter()
            .all(|it| keys.get(&it.file).is_none_or(|own| it.names == *own));
        if !is_current(&gateway.trust) || !has_keys {
            names.push(
                format!("gateway {} {}", gateway.name, gateway.host)
                    .trim_end()
                    .to_owned(),
            );
        }
    }
    // A node that has joined with a token has no bundle.
    for path in dir.in_bundles(NODE_FILE)? {
        let id = config::load::<NodeFile>(&path)?.value.node_id;
        if status
            .nodes
            .iter()
            .any(|it| it.node_id == id && it.health() != Health::Unknown && !is_current(&it.trust))
        {
            names.push(format!("node {id}"));
        }
    }
    if status.other_gateways_unknown || status.gateways.is_empty() {
        return Ok(Some("no node says which gateways there are".to_owned()));
    }
    Ok((!names.is_empty()).then(|| {
        format!(
            "these servers do not use the new files: {}",
            names.join(", ")
        )
    }))
}
