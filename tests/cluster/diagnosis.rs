//! `quorate doctor`, the support bundle and the lists, on a cluster of real processes.

use std::{fs, net::TcpListener, process::Command};

use anyhow::ensure;
use quorate_harness::{
    citizens,
    cluster::{Cluster, ClusterOptions, SITES},
    with_cluster,
};
use serde_json::{Value, json};

use crate::{
    PROGRAM,
    checks::{Fields as _, Text as _, soon},
    commands::{Commands as _, path_in, saved, words},
    station::rows,
};

/// Without it, root would check as the user of an installed package.
pub(crate) fn user() -> anyhow::Result<String> {
    let id = Command::new("id").arg("-u").output()?.stdout;
    Ok(String::from_utf8(id)?.trim().to_owned())
}

/// The findings for the first configuration of a report, each as `check verdict: detail`.
pub(crate) fn findings(report: &Value) -> String {
    let line = |it: &Value| format!("{} {}: {}\n", it["check"], it["verdict"], it["detail"]);
    String::from_iter(rows(&report["processes"][0]["findings"]).map(line)).replace('"', "")
}

fn doctor(cluster: &Cluster, code: i32, config: &str) -> anyhow::Result<String> {
    let config = cluster.path(config).display().to_string();
    let arguments = ["doctor", "--user", &user()?, "--config", &config];
    let report = cluster.cli().run(code, &arguments)?;
    Ok(findings(&report))
}

#[test]
fn the_doctor_passes_a_sound_process_and_names_each_mistake() {
    // The temporary directory of the system may be in memory.
    let options = ClusterOptions {
        directory: Some(env!("CARGO_TARGET_TMPDIR").into()),
        ..ClusterOptions::new(PROGRAM)
    };
    with_cluster(options, async |cluster| {
        cluster.await_whole().await?;
        let found = doctor(cluster, 0, "node-1/node.toml")?;
        found.says("runs with this configuration")?;
        found.says("accepts this process")?.says("sync_time")?;
        found.says("clock ok: it agrees")?.says("is this node's")?;
        let found = doctor(cluster, 0, "gateway-1/gateway.toml")?;
        ensure!(
            found.matches("accepts this process").count() == 3,
            "{found}"
        );

        cluster.node(1).kill();
        let found = doctor(cluster, 0, "node-2/node.toml")?;
        found.says("no node listens there yet")?;
        let (node, gateway) = ("node-1/node.toml", "gateway-1/gateway.toml");
        let both = [node, gateway].map(|file| format!("--config {}", cluster.path(file).display()));
        cluster.ok(&format!("doctor --user {} {}", user()?, both.join(" ")))?;
        let squatter = TcpListener::bind(cluster.node_listens_at(1))?;
        let found = doctor(cluster, 6, "node-1/node.toml")?;
        found.says("ports failed: `listen`")?;
        drop(squatter);

        let sound = fs::read_to_string(cluster.path("node-1/node.toml"))?;
        for (right, wrong, words) in [
            ("node_id", "nodeid", "did you mean `node_id`"),
            ("node_id = 1", "node_id = 2", "certificates failed"),
            (
                "data_dir = \"",
                "data_dir = \"../node-2/",
                "belongs to node 2",
            ),
            (
                "advertise = \"",
                "advertise = \"nowhere\" # ",
                "an address is `host:port`",
            ),
        ] {
            let mistaken = sound.replacen(right, wrong, 1);
            saved(cluster, "node-1/wrong.toml", &mistaken)?;
            let found = doctor(cluster, 6, "node-1/wrong.toml")?;
            ensure!(found.contains(words), "{wrong}: {found}");
        }
        doctor(cluster, 6, "context.toml")?.says("neither a node's")?;
        Ok(())
    });
}

#[test]
fn a_support_bundle_has_no_id_or_secret_and_needs_no_running_cluster() {
    with_cluster(ClusterOptions::new(PROGRAM), async |cluster| {
        cluster.await_whole().await?;
        let path = |name: &str| path_in(cluster, name);
        let id = citizens::number(1);
        let pepper = fs::read_to_string(path("secrets/pepper"))?;
        let pepper = pepper.trim();
        let key = fs::read_to_string(path("gateway-1/gateway.key"))?;
        let log = format!("{}{id}\n{pepper}\n{key}", cluster.gateways[0].log());
        let [node, gateway] = ["node-1/node.toml", "gateway-1/gateway.toml"].map(path);
        let [first, second] = ["first.tar.gz", "second.tar.gz"].map(path);
        let log_file = saved(cluster, "mixed.log", &log)?;
        let files = format!("--log-file {log_file} --config {node} --config {gateway}");
        let to = |file| format!("admin support-bundle {files} --to {file}");
        let contents = cluster.ok(&to(&first))?;
        ensure!(contents["missing"] == serde_json::json!([]), "{contents}");
        let text = String::from_utf8(Command::new("tar").args(["-xOzf", &first]).output()?.stdout)?;
        for words in [
            "\"leader_node\"",
            "initial_nodes",
            "sync_time",
            "connected to a node",
            "[ID]",
        ] {
            ensure!(text.contains(words), "{words} is missing");
        }
        let secrets = [&id, pepper].into_iter().chain(key.lines());
        for secret in secrets {
            ensure!(!text.contains(secret), "it has {secret}");
        }
        cluster.refuses(&to(&first), "exists")?;

        fs::remove_file(cluster.context())?;
        let contents = cluster.ok(&to(&second))?;
        contents.has(json!({"missing/0/name": "cluster"}))
    });
}

#[test]
fn sites_are_listed_with_their_status() {
    with_cluster(ClusterOptions::new(PROGRAM), async |cluster| {
        let cli = cluster.cli();
        let abroad = "code,type,name,addr,latitude,longitude,region\nlima-1,01,Grifo,Avenida 1,-12.05,-77.04,Lima\n";
        let abroad = saved(cluster, "abroad.csv", abroad)?;
        cli.ok(&format!("admin sites import {abroad}"))?;
        cli.ok(&format!("admin sites close {}", SITES[1]))?;
        let is_listed = || {
            let sites = cli.ok("admin site list")?;
            sites.says("Lima")?;
            sites.has(json!({"1/closed": true, "3/site/code": SITES[3]}))
        };
        soon(is_listed).await?;
        let csv = cli.output(&words("admin sites list --format csv"))?.stdout;
        let file = saved(cluster, "sites.csv", str::from_utf8(&csv)?)?;
        let imported = cli.ok(&format!("admin sites import {file}"))?;
        imported.has(json!({"added": 0, "replaced": 0, "left_out": []}))
    });
}
