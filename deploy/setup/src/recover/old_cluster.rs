//! Looks for signs that the old cluster still runs: people could then buy in two clusters.
//!
//! Any answer of a gateway counts, also the refusal of a certificate. Silence proves less, because a load balancer hides the gateways
//! that are not ready, and those sell again as soon as their nodes return.

use futures_util::future::join_all;
use quorate_link::TlsClient;
use quorate_shell::{context_file, exit::Failure, ui::question};

use super::{PROBE_TIME, Recoverer};
use crate::{
    cluster_dir::{
        CONTEXT_FILE, ClusterDir,
        bundle::{Bundle, GATEWAY_FILE, NODE_FILE},
    },
    config::{address, gateway::GatewayFile, node::NodeFile},
};

/// What was found. Each text is a sentence.
pub(super) enum Finding {
    Runs(String),
    MayRun(String),
    Silent,
}

impl Finding {
    pub(super) async fn of(recoverer: &Recoverer<'_>, old: &ClusterDir) -> Result<Self, Failure> {
        let path = old.path(CONTEXT_FILE);
        let dialled = context_file::load(&path)?.value.gateways;
        let (gateways, nodes) = own_addresses(old, &dialled)?;
        let all = [&dialled[..], &gateways, recoverer.common.gateway.as_slice()].concat();
        // Only the call goes through a context's HTTP proxy.
        let (status, gateway, node) = tokio::join!(
            recoverer.probe(&path),
            first_answering(&all, recoverer, old),
            first_answering(&nodes, recoverer, old)
        );
        let is_direct = dialled.len() > 1 && dialled.iter().all(|it| gateways.contains(it));
        Ok(match (status, gateway?, node?) {
            (Some(status), ..) => Self::Runs(format!(
                "a gateway of cluster {} answers",
                status.cluster_id
            )),
            (_, Some(address), _) => Self::Runs(format!("a gateway answers at {address}")),
            _ if recoverer.args.machines.gateways_stopped => Self::Silent,
            (.., Some(address)) => Self::MayRun(format!("a node answers at {address}")),
            _ if is_direct => Self::Silent,
            _ => Self::MayRun(format!(
                "nothing answers at {}, but a load balancer would hide gateways that are not ready",
                dialled.join(", ")
            )),
        })
    }

    /// For the plan.
    pub(super) fn note(&self) -> Option<String> {
        match self {
            Self::Runs(sign) => Some(format!("{sign}; stop it before the recovery")),
            Self::MayRun(sign) => Some(format!(
                "{sign}. If an old gateway still runs, people can buy in two clusters: make sure that all are stopped for good, which --gateways-stopped confirms"
            )),
            Self::Silent => None,
        }
    }

    /// Refuses if the cluster runs, and asks if it may.
    pub(super) fn require_stopped(&self) -> Result<(), Failure> {
        match self {
            Self::Runs(sign) => Err(still_runs(sign)),
            _ => self.note().map_or(Ok(()), |note| question::confirm(&note)),
        }
    }
}

pub(super) fn still_runs(sign: &str) -> Failure {
    Failure::usage(format!("{sign}, so people could buy in two clusters; nothing was changed")).next("stop its gateways, wait ten seconds, and stop its archiver. To try a recovery beside it, use --rehearse")
}

/// Those of the gateways, and those of the nodes.
fn own_addresses(
    old: &ClusterDir,
    dialled: &[String],
) -> Result<(Vec<String>, Vec<String>), Failure> {
    let (mut gateways, mut nodes) = (Vec::new(), Vec::new());
    // A damaged bundle can be left out of the recovery.
    for bundle in old
        .bundles()?
        .iter()
        .flat_map(|path| Bundle::from_directory(path))
    {
        let host = bundle.label.ssh.rsplit('@').next().unwrap_or_default();
        let listen = bundle
            .config::<GatewayFile>(GATEWAY_FILE)?
            .and_then(|it| it.listen);
        let is_dialled = |it: &String| dialled.contains(it);
        gateways.extend(listen.map(|it| {
            Some(it.to_string())
                .filter(is_dialled)
                .unwrap_or_else(|| address::with_port(host, it.port()))
        }));
        nodes.extend(bundle.config::<NodeFile>(NODE_FILE)?.map(|it| it.advertise));
    }
    Ok((gateways, nodes))
}

async fn first_answering(
    addresses: &[String],
    Recoverer { env, .. }: &Recoverer<'_>,
    old: &ClusterDir,
) -> Result<Option<String>, Failure> {
    let tls = TlsClient::anonymous(old.trust()?.pem().as_bytes(), env)
        .map_err(|error| Failure::usage(error.to_string()))?;
    let answers = join_all(
        addresses
            .iter()
            .map(|it| env.timeout(PROBE_TIME, tls.is_answered_at(it))),
    )
    .await;
    Ok(answers
        .iter()
        .position(|it| matches!(it, Ok(true)))
        .map(|at| addresses[at].clone()))
}
