//! Nodes join and leave, and shards are split, while counters sell. No sale is lost.

use std::{collections::BTreeSet, fs, time::Duration};

use anyhow::{Context as _, ensure};
use quorate_client::AdminClient;
use quorate_harness::{
    archive::Archive,
    cluster::{Cluster, ClusterOptions, Process},
    judge::judge,
    with_cluster,
    workload::{Workload, WorkloadOptions},
};
use quorate_proto::{
    admin::{GetStatusResponse, OperationState, StartOperationRequest},
    ids::{NodeId, ShardId},
    operation::{OperationKind, ReplicaMove, ShardSplit},
};
use serde_json::json;

use crate::{
    PROGRAM,
    checks::{Fields as _, Text as _},
    commands::{Commands as _, path_in, words},
    sales::Sales,
    setup::with_nodes,
    station::rows,
};

const SALES_TIME_MAX: Duration = Duration::from_secs(60);

/// The system shard and eight data shards with three replicas each.
const REPLICAS: u32 = 27;

/// The number of replicas on each node, by node.
fn shares(status: &GetStatusResponse) -> Vec<(u64, u32)> {
    let nodes = status.nodes.iter();
    nodes.map(|node| (node.node_id, node.replicas)).collect()
}

/// Waits until every node has its share, and every shard has its replicas on three nodes.
async fn await_balance(cluster: &Cluster) -> anyhow::Result<()> {
    let is_balanced = async |status: &GetStatusResponse| {
        let shares = shares(status);
        let fair = REPLICAS / shares.len() as u32;
        let total: u32 = shares.iter().map(|(_, replicas)| replicas).sum();
        let spread = status.shards.iter().all(|shard| {
            let voters = shard.replicas.iter().filter(|replica| replica.voter);
            let nodes: BTreeSet<u64> = voters.map(|replica| replica.node_id).collect();
            nodes.len() == 3 && shard.replicas.len() == 3
        });
        let is_fair = |(_, replicas): &(u64, u32)| (fair - 1..=fair + 2).contains(replicas);
        total == REPLICAS && spread && shares.iter().all(is_fair)
    };
    let what = "every node has its share of the replicas";
    cluster.await_status(what, is_balanced).await.map(drop)
}

/// Runs `admin node add` or `replace`, which must end with this exit code. Returns the path of the token.
fn write_token(cluster: &Cluster, code: i32, node: u64, command: &str) -> anyhow::Result<String> {
    let [file, key, token] =
        ["cluster.toml", "ca/ca.key", &format!("{node}.token")].map(|name| path_in(cluster, name));
    let files = format!("--cluster {file} --authority-key {key} --token {token}");
    let line = format!("admin node {command} {node} {files}");
    let output = cluster.cli().output(&words(&line))?;
    ensure!(output.status.code() == Some(code), "{output:?}");
    ensure!(fs::exists(&token)? == (code == 0));
    Ok(token)
}

/// Starts a node that has no other file than its token.
fn start_new_machine(cluster: &mut Cluster, node: u16, command: &str) -> anyhow::Result<()> {
    let token = write_token(cluster, 0, node.into(), command)?;
    let [new, old] = ["node", "old"].map(|name| cluster.path(&format!("{name}-{node}")));
    fs::rename(new, old)?;
    cluster.node(node.into()).start(&["--join", &token])
}

fn add_machine(cluster: &mut Cluster, node: u16) -> anyhow::Result<()> {
    let address = cluster.node_address(node);
    let command = format!("add --address {address} --zone zone-{node}");
    start_new_machine(cluster, node, &command)
}

/// Node 4 must have joined with its token.
fn refuses_wrong_files(cluster: &Cluster) -> anyhow::Result<()> {
    let [file, token, config] =
        ["cluster.toml", "4.token", "node-1/node.toml"].map(|name| path_in(cluster, name));
    let right = fs::read_to_string(&file)?;
    fs::write(&file, right.replace("shards = 8", "shards = 9"))?;
    write_token(cluster, 2, 7, "add --address 127.0.0.1:1 --zone a")?;
    fs::write(&file, right)?;
    let started = cluster
        .cli()
        .output(&["node", "--join", &token, "--config", &config])?;
    format!("{started:?}").says("another certificate")?;
    Ok(())
}

/// Connections to the old address must end, and the old leader must not take the new replica of its node for its own.
#[test]
fn a_machine_is_replaced_although_it_has_come_back() {
    let options = ClusterOptions {
        joining: 1,
        ..ClusterOptions::new(PROGRAM)
    };
    with_cluster(options, async |cluster| {
        let address = cluster.node_address(4);
        cluster.node(3).kill();
        let token = write_token(cluster, 0, 3, &format!("replace --address {address}"))?;
        cluster.node(3).start(&[])?;
        cluster.await_whole().await?;
        cluster.ok("admin shard transfer-leader --shard 1 --to 3 --watch")?;

        // The fourth machine becomes node 3.
        fs::remove_dir_all(cluster.path("node-4"))?;
        cluster.node(4).start(&["--join", &token])?;
        let has_moved = async |status: &GetStatusResponse| {
            status.nodes.iter().any(|node| node.address == address)
        };
        cluster.await_status("node 3 has moved", has_moved).await?;
        cluster.await_whole().await?;
        cluster.verify().await.map(drop)
    });
}

#[test]
fn a_cluster_grows_from_three_to_five_nodes_and_shrinks_again() {
    let options = ClusterOptions {
        joining: 3,
        // New replicas need snapshots.
        log_keep_seconds: Some(0),
        ..ClusterOptions::new(PROGRAM)
    };
    with_cluster(options, async |cluster| {
        let cli = cluster.cli();
        let sales = Sales::start(cluster, WorkloadOptions::with_slips(11)).await?;
        cli.refuses("admin node drain 1", "add a node first")?;

        for node in [4, 5] {
            add_machine(cluster, node)?;
            sales.go_on().await?;
        }
        await_balance(cluster).await?;
        write_token(cluster, 2, 3, "add --address 127.0.0.1:1 --zone a")?;
        let taken = format!("add --address {} --zone a", cluster.node_address(3));
        write_token(cluster, 2, 6, &taken)?;
        write_token(cluster, 2, 3, "replace")?;
        refuses_wrong_files(cluster)?;
        cluster.await_operations().await?;
        cluster.node(3).kill();
        start_new_machine(cluster, 3, "replace")?;
        cluster.await_whole().await?;
        cluster.node(3).kill();
        let old = path_in(cluster, "old-3/node.toml");
        let returned = cli.output(&["node", "--config", &old])?;
        format!("{returned:?}").says("or replaced")?;
        cluster.node(3).start(&[])?;
        cluster.await_whole().await?;

        // Two founders leave, among them the one that formed the system shard.
        for node in ["1", "2"] {
            let planned = cli.ok(&format!("admin node drain {node} --dry-run"))?;
            ensure!(planned["operation"].is_null(), "{planned}");
            ensure!(!planned["moves"].is_null(), "{planned}");
            cli.refuses(&format!("admin node remove {node}"), "drain it first")?;
            let drained = cli.ok(&format!("admin node drain {node} --watch"))?;
            drained.has(json!({"state": "OPERATION_STATE_DONE"}))?;
            cluster.node(node.parse()?).kill();
            sales.go_on().await?;
            let removed = cli.ok(&format!("admin node remove {node} --watch"))?;
            removed.has(json!({"state": "OPERATION_STATE_DONE"}))?;
        }
        await_balance(cluster).await?;

        // A removed node does not join again, and found no second cluster.
        cluster.node(1).start(&[])?;
        let env = cluster.env.clone();
        let ended = cluster.node(1).ended(&env, SALES_TIME_MAX).await?;
        ensure!(!ended.success(), "the removed node ended with {ended}");
        // A node joins while none of the founders runs.
        cluster.node(3).kill();
        add_machine(cluster, 6)?;
        cluster
            .await_status("node 6 has joined", async |status| status.nodes.len() == 4)
            .await?;
        cluster.node(3).start(&[])?;
        cluster.await_operations().await?;

        cluster.node(4).kill();
        cluster.node(4).start(&["--join", "deleted.token"])?;
        sales.finish(cluster).await
    });
}

#[test]
fn shards_are_split_while_each_node_is_killed_and_a_backup_is_made() {
    with_cluster(ClusterOptions::new(PROGRAM), async |cluster| {
        let cli = cluster.cli();
        let split = |options: &str| cli.ok(&format!("admin shard split {options}"));
        let sales = Sales::start(cluster, WorkloadOptions::with_slips(12)).await?;
        split("--shard 1 --watch")?;
        let planned = split("--until 12 --dry-run")?;
        ensure!(rows(&planned["splits"]).count() == 3, "{planned}");

        // Among the three are the leader of the system shard, and leaders and followers of the shards that are being split.
        for (node, shards) in [(1, "20"), (2, "32"), (3, "44")] {
            split(&format!("--until {shards}"))?;
            sales.go_on_without(cluster, node).await?;
            split(&format!("--until {shards} --watch"))?;
            cluster.await_whole().await?;
        }

        let archive = Archive::new(cluster)?;
        split("--until 64")?;
        archive.create(cluster)?;
        cli.run(0, &archive.arguments(&["admin", "backup", "verify"]))?;
        split("--until 64 --watch")?;
        ensure!(cluster.await_whole().await?.shards.len() == 1 + 64);
        sales.finish(cluster).await
    });
}

/// Which node is killed during an operation.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Victim {
    SystemLeader,
    Leader,
    /// It is paused from before the operation, and so has missed its steps.
    LaggingFollower,
}

/// Operations, and what a node logs at each of their steps. The empty text is found as soon as the operation is accepted.
const STEPS: [(&str, &str); 6] = [
    ("split", ""),
    ("split", "opening the replica of a new shard"),
    ("move", "creating a replica"),
    ("move", "change=Add"),
    ("move", "change=SetVoters"),
    ("move", "deleting a replica"),
];

#[test]
fn operations_end_whichever_node_is_killed_at_any_step() {
    with_cluster(with_nodes(4, 2), async |cluster| {
        let calls = WorkloadOptions {
            interval: Duration::from_millis(100),
            ..WorkloadOptions::with_slips(13)
        };
        let workload = Workload::start(cluster, calls)?;
        for victim in [
            Victim::SystemLeader,
            Victim::Leader,
            Victim::LaggingFollower,
        ] {
            for step in STEPS {
                kill_at(cluster, step, victim)
                    .await
                    .with_context(|| format!("{victim:?} at {step:?}"))?;
            }
        }
        ensure!(cluster.await_whole().await?.shards.len() == 1 + 2 + 6);
        println!("{}", judge(cluster, &workload.finish().await?, true).await?);
        Ok(())
    });
}

/// Starts an operation on shard 1, kills a node at one of its steps, and waits for the operation's end.
async fn kill_at(
    cluster: &mut Cluster,
    (operation, line): (&str, &str),
    victim: Victim,
) -> anyhow::Result<()> {
    let status = cluster.await_whole().await?;
    let (system, shard) = (&status.shards[0], &status.shards[1]);
    let hosts = Vec::from_iter(shard.replicas.iter().map(|replica| replica.node_id));
    let mut followers = hosts.clone();
    followers.retain(|node| *node != shard.leader_node);
    let free = (1..=4)
        .find(|node| !hosts.contains(node))
        .context("a shard has three replicas")?;
    let kind = match operation {
        "split" => OperationKind::SplitShard(ShardSplit {
            shard: ShardId(shard.shard),
            at: shard.range().context("a data shard")?.middle(),
        }),
        _ => OperationKind::MoveReplica(ReplicaMove {
            shard: ShardId(shard.shard),
            from: NodeId(followers[0]),
            to: NodeId(free),
        }),
    };
    let killed = match victim {
        Victim::SystemLeader => system.leader_node,
        Victim::Leader => shard.leader_node,
        Victim::LaggingFollower => followers[1],
    };
    if victim == Victim::LaggingFollower {
        cluster.node(killed).freeze()?;
    }

    let (env, operator) = (cluster.env.clone(), cluster.operator()?);
    let lengths: Vec<u64> = cluster.nodes.iter().map(Process::log_length).collect();
    let request = StartOperationRequest {
        kind: Some(kind.into()),
        dry_run: false,
    };
    operator
        .change(request, AdminClient::start_operation, SALES_TIME_MAX)
        .await?;
    let deadline = env.monotonic() + SALES_TIME_MAX;
    let has_logged = |(node, length): (&Process, &u64)| node.log_since(*length).contains(line);
    while !cluster.nodes.iter().zip(&lengths).any(has_logged) {
        ensure!(env.monotonic() < deadline, "the step is not reached");
        env.sleep(Duration::from_millis(1)).await;
    }
    cluster.node(killed).kill();
    cluster.node(killed).start(&[])?;
    let mut operations = cluster.await_operations().await?;
    let last = operations.pop().context("no operation")?;
    ensure!(last.state() == OperationState::Done, "{last:?}");
    Ok(())
}
