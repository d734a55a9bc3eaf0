//! Looks for signs that the old cluster still runs: people could then buy in two clusters.
//!
//! Any answer of a gateway counts, also the refusal of a certificate. Silence proves less, because a load balancer hides the gateways
//! that are not ready, and those sell again as soon as their nodes return.

use futures_util::future::join_all;
use quorate_common::{context_file, exit::Failure, hazard::Hazard};
use quorate_link::{Env, HttpProxy, TlsClient, client::Answerer};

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
    /// `successor`: the directory of a recovery that has begun. Its gateways may answer at the old addresses.
    ///
    /// Also returns the addresses at which nodes answer, unless the cluster runs: its nodes are then always ahead of the archive.
    pub(super) async fn of(
        recoverer: &Recoverer<'_>,
        old: &ClusterDir,
        successor: Option<&ClusterDir>,
    ) -> Result<(Self, Vec<String>), Failure> {
        let context = context_file::load(&old.path(CONTEXT_FILE))?;
        let dialled = context.value.gateways;
        let (gateways, nodes) = own_addresses(old, &dialled)?;
        let all = [&dialled[..], &gateways, recoverer.common.gateway.as_slice()].concat();
        let probe = Probe::new(successor.unwrap_or(old), context.proxy, &recoverer.env)?;
        let (gateways_found, nodes_found) = tokio::join!(probe.all(&all), probe.all(&nodes));
        let ours = successor.map(|it| Answerer::Gateway(it.cluster.cluster_id.clone()));
        let gateway = gateways_found
            .iter()
            .find(|(_, it)| Some(it) != ours.as_ref());
        let is_direct = dialled.len() > 1 && dialled.iter().all(|it| gateways.contains(it));
        let mut answering = nodes.clone();
        answering.retain(|node| {
            gateway.is_none()
                && nodes_found
                    .iter()
                    .any(|(address, _)| *address == node.as_str())
        });
        let finding = match (gateway, nodes_found.first()) {
            (Some((address, _)), _) => Self::Runs(format!("a gateway answers at {address}")),
            // The question was answered when the recovery began, and the nodes may be the successor's by now.
            _ if successor.is_some() || recoverer.args.machines.gateways_stopped => Self::Silent,
            (_, Some((address, _))) => Self::MayRun(format!("a node answers at {address}")),
            _ if is_direct => Self::Silent,
            _ => Self::MayRun(format!(
                "nothing answers at {}, but a load balancer would hide gateways that are not ready",
                dialled.join(", ")
            )),
        };
        Ok((finding, answering))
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

    /// Fails if the cluster runs, which no option accepts. With `--gateways-stopped`, nothing is found that only may run.
    pub(super) fn hazard(&self) -> Result<Option<Hazard>, Failure> {
        match self {
            Self::Runs(sign) => Err(still_runs(sign)),
            Self::MayRun(sign) => {
                let effect = format!(
                    "{sign}. If an old gateway still runs or returns, people can buy in two clusters"
                );
                let hazard = Hazard::new(effect, "--gateways-stopped", false);
                Ok(Some(hazard.remedy(
                    "make sure that all old gateways are stopped for good",
                )))
            }
            Self::Silent => Ok(None),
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

/// Tries addresses directly, and through the HTTP proxy of the old context.
struct Probe<'a> {
    clients: Vec<TlsClient>,
    env: &'a Env,
}

impl<'a> Probe<'a> {
    fn new(trusted: &ClusterDir, proxy: Option<HttpProxy>, env: &'a Env) -> Result<Self, Failure> {
        let direct = TlsClient::anonymous(trusted.trust()?.pem().as_bytes(), env)
            .map_err(|error| Failure::usage(error.to_string()))?;
        let proxied = proxy.map(|it| direct.clone().through(Some(it)));
        let clients = proxied.into_iter().chain([direct]).collect();
        Ok(Self { clients, env })
    }

    /// The addresses at which a server answers.
    async fn all<'s>(&self, addresses: &'s [String]) -> Vec<(&'s str, Answerer)> {
        let attempts = addresses.iter().flat_map(|address| {
            self.clients.iter().map(move |client| async move {
                let answer = self.env.timeout(PROBE_TIME, client.answerer_at(address));
                Some((address.as_str(), answer.await.ok()??))
            })
        });
        join_all(attempts).await.into_iter().flatten().collect()
    }
}
