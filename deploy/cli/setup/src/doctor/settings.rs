//! Settings with which a process starts, but that are probably not meant for production.

use std::collections::BTreeSet;

use quorate_core::limits::REPLICAS;
use quorate_gateway::GatewayConfig;
use quorate_node::{NodeConfig, Purpose};

use super::{Check, Finding, Verdict};
use crate::config::archiver::ArchiverFile;

const UNWATCHED: &str = "without `metrics_listen`, it has neither metrics nor probes";

pub(super) fn of_node(config: &NodeConfig) -> Vec<Finding> {
    let cluster = &config.cluster;
    let zones: BTreeSet<_> = cluster.initial_nodes.iter().map(|it| &it.zone).collect();
    let listed = cluster.initial_nodes.iter();
    let mut listed = listed.filter(|node| node.node_id == config.node_id);
    let is_listed_otherwise =
        listed.any(|it| (&it.address, &it.zone) != (&config.advertise, &config.zone));
    findings(
        format!(
            "node {} of the cluster {}",
            config.node_id, cluster.cluster_id
        ),
        &[
            (config.metrics_listen.is_none(), UNWATCHED),
            (
                cluster.purpose == Purpose::Trial,
                "the cluster's `purpose` is a trial",
            ),
            (
                zones.len() < REPLICAS,
                "the initial nodes are in fewer than three zones, so the loss of one zone stops sales",
            ),
            (
                is_listed_otherwise,
                "`initial_nodes` has another address or zone for this node than `advertise` and `zone`",
            ),
        ],
    )
}

pub(super) fn of_gateway(config: &GatewayConfig) -> Vec<Finding> {
    let terminals = config.terminals.as_ref();
    findings(
        format!(
            "gateway {} of the cluster {}",
            config.name, config.cluster_id
        ),
        &[
            (config.metrics_listen.is_none(), UNWATCHED),
            (
                config.seeds.len() == 1,
                "it has one seed, and cannot start while that node is down",
            ),
            (
                terminals.is_some() && config.public.is_some(),
                "it has the secrets and serves the public: keep it off the internet, or set `role`",
            ),
            (
                terminals.is_some_and(|it| it.purchases_in_full),
                "in a trial, `purchases_in_full` shows clerks where people shop",
            ),
        ],
    )
}

pub(super) fn of_archiver(file: &ArchiverFile) -> Vec<Finding> {
    findings(
        format!("an archiver that writes to {}", file.place.display()),
        &[(file.metrics_listen.is_none(), UNWATCHED)],
    )
}

/// What the process is, and a warning for each doubt that applies.
fn findings(what: String, doubts: &[(bool, &str)]) -> Vec<Finding> {
    let doubts = doubts.iter().filter(|(applies, _)| *applies);
    let warnings = doubts.map(|(_, doubt)| Check::Configuration.found(Verdict::Warning, doubt));
    let what = Check::Configuration.found(Verdict::Ok, what);
    [what].into_iter().chain(warnings).collect()
}
