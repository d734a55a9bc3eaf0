//! `quorate admin upgrade`: the cluster version during an upgrade.

use clap::Subcommand;
use quorate_client::AdminClient;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    ui::output::{counted_as, table},
};
use quorate_proto::admin::{
    FinishUpgradeRequest, GetUpgradeRequest, HoldUpgradeRequest, NodeVersions, Upgrade,
};

#[derive(Clone, Copy, Debug, Subcommand)]
pub(crate) enum UpgradeCommand {
    /// Show the cluster version, and the versions that each node supports
    Status,
    /// Hold the version until `finish`, so that every node can return to the old build
    Hold,
    /// Let the version rise by itself, as soon as every node supports a later one
    Release,
    /// Raise the version now; the old build cannot join the cluster any more
    Finish,
}

pub(crate) async fn run(command: UpgradeCommand, context: &CliContext) -> Result<Exit, Failure> {
    let hold = async |held| {
        let answer = context
            .change(HoldUpgradeRequest { held }, AdminClient::hold_upgrade)
            .await?;
        Ok::<_, Failure>(answer.upgrade)
    };
    let upgrade = match command {
        UpgradeCommand::Status => {
            let method = AdminClient::get_upgrade;
            context.admin(GetUpgradeRequest {}, method).await?.upgrade
        }
        UpgradeCommand::Hold => hold(true).await?,
        UpgradeCommand::Release => hold(false).await?,
        UpgradeCommand::Finish => {
            let method = AdminClient::finish_upgrade;
            let answer = context.change(FinishUpgradeRequest {}, method).await?;
            answer.upgrade
        }
    };
    let upgrade = upgrade.unwrap_or_default();
    context
        .output
        .print_message(&upgrade, |_| describe(&upgrade))?;
    Ok(Exit::Ok)
}

fn describe(upgrade: &Upgrade) -> String {
    let Upgrade {
        cluster_version: current,
        held,
        nodes,
    } = upgrade;
    let latest = nodes.iter().map(|node| node.last).max().unwrap_or(*current);
    let outdated = nodes.iter().filter(|node| node.last < latest).count();
    let nodes_do = counted_as(outdated, "node does", "nodes do");
    let next = match (latest > *current, outdated, held) {
        (false, _, false) => "no upgrade is under way".to_owned(),
        (false, _, true) => "held; no node supports a later one".to_owned(),
        (true, 0, _) => format!("every node supports version {latest}: finish the upgrade"),
        (true, _, true) => format!("held; {nodes_do} not support version {latest} yet"),
        (true, _, false) => {
            format!("it rises by itself to version {latest}, which {nodes_do} not support yet")
        }
    };
    let rows = nodes
        .iter()
        .map(|node| [node.node_id.to_string(), versions(node)]);
    let nodes = table(["node", "supports"], &[0], rows);
    format!("the cluster is at version {current}; {next}\n\n{nodes}")
}

fn versions(node: &NodeVersions) -> String {
    match node.first == node.last {
        true => node.last.to_string(),
        false => format!("{} to {}", node.first, node.last),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_status_says_what_the_upgrade_waits_for() {
        let describe = |cluster_version, held, last: [u32; 3]| {
            let nodes = (1..).zip(last).map(|(node_id, last)| NodeVersions {
                node_id,
                first: 1,
                last,
            });
            let nodes = nodes.collect();
            describe(&Upgrade {
                cluster_version,
                held,
                nodes,
            })
        };
        for (version, held, last, expected) in [
            (1, false, [1, 1, 1], "version 1; no upgrade is under way"),
            (1, true, [1, 1, 1], "version 1; held; no node supports"),
            (1, true, [2, 1, 1], "held; 2 nodes do not support version 2"),
            (1, false, [2, 2, 1], "rises by itself to version 2"),
            (1, true, [2, 2, 2], "finish the upgrade"),
            (2, true, [2, 2, 2], "version 2; held; no node supports"),
        ] {
            let text = describe(version, held, last);
            assert!(text.contains(expected), "{expected}: {text}");
        }
        assert!(describe(1, true, [2, 1, 1]).contains("1 to 2"));
    }
}
