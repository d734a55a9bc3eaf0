//! `quorate admin upgrade`: the cluster version during an upgrade.

use clap::Subcommand;
use quorate_client::AdminClient;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    hazard::{self, Hazard},
    ui::output::{counted_as, table},
};
use quorate_proto::admin::{
    FinishUpgradeRequest, GatewayState, GetStatusResponse, GetUpgradeRequest, HoldUpgradeRequest,
    NodeVersions, Upgrade,
};

#[derive(Clone, Copy, Debug, Subcommand)]
pub(crate) enum UpgradeCommand {
    /// Show the cluster version, and the versions that each node supports
    Status,
    /// Hold the version until `finish`. From release 2.0.0 on, the nodes also do that by themselves
    Hold,
    /// Raise the version for good; the old build cannot join the cluster any more
    Finish {
        /// Go on although a gateway or an archiver of an older release runs
        #[arg(long)]
        with_older_servers: bool,
    },
}

pub(crate) async fn run(command: UpgradeCommand, context: &CliContext) -> Result<Exit, Failure> {
    let current = async || {
        let answer = context.admin(GetUpgradeRequest {}, AdminClient::get_upgrade);
        Ok::<_, Failure>(answer.await?.upgrade)
    };
    let upgrade = match command {
        UpgradeCommand::Status => current().await?,
        UpgradeCommand::Hold => {
            let (request, method) = (HoldUpgradeRequest { held: true }, AdminClient::hold_upgrade);
            context.change(request, method).await?.upgrade
        }
        UpgradeCommand::Finish { with_older_servers } => {
            // A repeated `finish` changes nothing, so it does no harm.
            if current().await?.as_ref().and_then(unfinished).is_some() {
                hazard::confirm(older_servers(&context.status().await?, with_older_servers))?;
            }
            let method = AdminClient::finish_upgrade;
            let answer = context.change(FinishUpgradeRequest {}, method).await?;
            answer.upgrade
        }
    };
    let upgrade = upgrade.unwrap_or_default();
    context.show(&upgrade, |_| describe(&upgrade))
}

/// What an upgrade waits for; `None` if none is under way.
pub(super) fn unfinished(upgrade: &Upgrade) -> Option<String> {
    let supported = || upgrade.nodes.iter().map(|node| node.last);
    let latest = supported().max()?;
    let next = match supported().filter(|last| *last < latest).count() {
        0 => "when all servers run the new release, run `quorate admin upgrade finish`".to_owned(),
        outdated => {
            let nodes_do = counted_as(outdated, "node does", "nodes do");
            format!("{nodes_do} not support it yet")
        }
    };
    (latest > upgrade.cluster_version)
        .then(|| format!("the upgrade to cluster version {latest} is not finished: {next}"))
}

/// The gateways and archivers that are known to run an older release than some node.
fn older_servers(status: &GetStatusResponse, is_accepted: bool) -> Vec<Hazard> {
    // A server that reports no release has no numbers, so it is older than any node that answers.
    let numbers = |release: &str| -> Vec<u64> {
        let parts = release.split(['.', '-', '+']);
        parts.map_while(|part| part.parse().ok()).collect()
    };
    let newest = status.nodes.iter().map(|node| numbers(&node.release)).max();
    let is_older = |release: &str| Some(numbers(release)) < newest;

    // Public gateways report no release, however new they are.
    let gateways = status.gateways.iter();
    let gateways = gateways
        .filter(|it| !it.public && it.state() != GatewayState::Gone && is_older(&it.release))
        .map(|it| {
            let name = &it.name;
            format!("gateway {name} runs an older release, which would ignore new rules and guards")
        });
    let archives = status.archives.iter().filter(|it| !it.silent);
    let archivers = archives
        .filter_map(|it| it.report.as_ref())
        .filter(|it| is_older(&it.release))
        .map(|it| {
            let place = &it.place;
            format!("the archiver of {place} runs an older release, which cannot read the new log")
        });
    let hazard = |effect: String| {
        Hazard::new(effect, "--with-older-servers", is_accepted)
            .remedy("restart each with the new release first")
    };
    gateways.chain(archivers).map(hazard).collect()
}

fn describe(upgrade: &Upgrade) -> String {
    let next = unfinished(upgrade).unwrap_or_else(|| "no upgrade is under way".to_owned());
    let nodes = upgrade.nodes.iter();
    let rows = nodes.map(|node| [node.node_id.to_string(), versions(node)]);
    let nodes = table(["node", "supports"], &[0], rows);
    let current = upgrade.cluster_version;
    format!("the cluster is at version {current}; {next}\n\n{nodes}")
}

fn versions(node: &NodeVersions) -> String {
    if node.first == node.last {
        node.last.to_string()
    } else {
        format!("{} to {}", node.first, node.last)
    }
}

#[cfg(test)]
mod tests {
    use quorate_proto::admin::{ArchiveReport, ArchiveStatus, GatewayStatus, NodeStatus};

    use super::*;

    #[test]
    fn the_status_says_what_the_upgrade_waits_for() {
        let describe = |cluster_version, last: [u32; 3]| {
            let nodes = (1..).zip(last).map(|(node_id, last)| NodeVersions {
                node_id,
                first: 1,
                last,
            });
            describe(&Upgrade {
                cluster_version,
                held: true,
                nodes: nodes.collect(),
            })
        };
        for (version, last, expected) in [
            (1, [1, 1, 1], "version 1; no upgrade is under way"),
            (1, [2, 1, 1], "2 is not finished: 2 nodes do not support it"),
            (1, [2, 2, 2], "run `quorate admin upgrade finish`"),
            (2, [2, 2, 2], "version 2; no upgrade is under way"),
        ] {
            let text = describe(version, last);
            assert!(text.contains(expected), "{expected}: {text}");
        }
        assert!(describe(1, [2, 1, 1]).contains("1 to 2"));
    }

    #[test]
    fn only_an_older_server_that_runs_stops_the_finish() {
        let stops = |gateways, archives| {
            let node = |release: &str| NodeStatus {
                release: release.to_owned(),
                ..NodeStatus::default()
            };
            let status = GetStatusResponse {
                // The first one does not answer.
                nodes: vec![node(""), node("2.9.0")],
                gateways,
                archives,
                ..GetStatusResponse::default()
            };
            assert!(hazard::refuse(older_servers(&status, true)).is_ok());
            hazard::refuse(older_servers(&status, false)).is_err()
        };
        for (release, state, public, expected) in [
            ("1.2.0", GatewayState::Ready, false, true),
            ("1.2.0", GatewayState::NotReady, false, true),
            ("", GatewayState::Connected, false, true),
            ("1.2.0", GatewayState::Gone, false, false),
            ("", GatewayState::Connected, true, false),
            ("2.9.0", GatewayState::Ready, false, false),
            ("2.10.0", GatewayState::Ready, false, false),
        ] {
            let gateway = GatewayStatus {
                release: release.to_owned(),
                state: state.into(),
                public,
                ..GatewayStatus::default()
            };
            let is_stopped = stops(vec![gateway], Vec::new());
            assert_eq!(is_stopped, expected, "{release} {state:?} {public}");
        }
        for (release, silent, expected) in [
            ("", false, true),
            ("", true, false),
            ("2.9.0", false, false),
        ] {
            let archive = ArchiveStatus {
                report: Some(ArchiveReport {
                    release: release.to_owned(),
                    ..ArchiveReport::default()
                }),
                silent,
                ..ArchiveStatus::default()
            };
            assert_eq!(stops(Vec::new(), vec![archive]), expected, "{release}");
        }
    }
}
