//! `quorate doctor`, the support bundle and the lists, on a cluster of real processes.

use std::{fs, net::TcpListener, process::Command};

use anyhow::ensure;
use quorate_harness::{
    citizens,
    cluster::{Cluster, ClusterOptions, SITES},
    with_cluster,
};
use serde_json::Value;

use crate::PROGRAM;

/// Without it, root would check as the user of an installed package.
pub(crate) fn user() -> anyhow::Result<String> {
    let id = Command::new("id").arg("-u").output()?.stdout;
    Ok(String::from_utf8(id)?.trim().to_owned())
}

/// The findings for one configuration, each as `check verdict: detail`.
fn doctor(cluster: &Cluster, code: i32, config: &str) -> anyhow::Result<String> {
    let config = cluster.path(config).display().to_string();
    let arguments = ["doctor", "--user", &user()?, "--config", &config];
    let report = cluster.cli().run(code, &arguments)?;
    let findings = report["processes"][0]["findings"]
        .as_array()
        .into_iter()
        .flatten();
    let line = |it: &Value| format!("{} {}: {}\n", it["check"], it["verdict"], it["detail"]);
    Ok(findings.map(line).collect::<String>().replace('"', ""))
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
        for words in [
            "runs with this configuration",
            "accepts this process",
            "clock ok: it agrees",
            "is this node's",
            "sync_time",
        ] {
            ensure!(found.contains(words), "{words}: {found}");
        }
        let found = doctor(cluster, 0, "gateway-1/gateway.toml")?;
        ensure!(
            found.matches("accepts this process").count() == 3,
            "{found}"
        );

        cluster.node(1).kill();
        let found = doctor(cluster, 0, "node-2/node.toml")?;
        ensure!(found.contains("no node listens there yet"), "{found}");
        let both = ["node-1/node.toml", "gateway-1/gateway.toml"]
            .map(|it| cluster.path(it).display().to_string());
        let arguments = [
            "doctor",
            "--user",
            &user()?,
            "--config",
            &both[0],
            "--config",
            &both[1],
        ];
        cluster.cli().run(0, &arguments)?;
        let squatter = TcpListener::bind(cluster.node_listens_at(1))?;
        let found = doctor(cluster, 6, "node-1/node.toml")?;
        ensure!(found.contains("ports failed: `listen`"), "{found}");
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
            fs::write(
                cluster.path("node-1/wrong.toml"),
                sound.replacen(right, wrong, 1),
            )?;
            let found = doctor(cluster, 6, "node-1/wrong.toml")?;
            ensure!(found.contains(words), "{wrong}: {found}");
        }
        let found = doctor(cluster, 6, "context.toml")?;
        ensure!(found.contains("neither a node's"), "{found}");
        Ok(())
    });
}

#[test]
fn a_support_bundle_has_no_id_or_secret_and_needs_no_running_cluster() {
    with_cluster(ClusterOptions::new(PROGRAM), async |cluster| {
        cluster.await_whole().await?;
        let path = |name: &str| cluster.path(name).display().to_string();
        let (id, pepper) = (
            citizens::number(1),
            fs::read_to_string(path("secrets/pepper"))?
                .trim()
                .to_owned(),
        );
        let key = fs::read_to_string(path("gateway-1/gateway.key"))?;
        let log = format!("{}{id}\n{pepper}\n{key}", cluster.gateways[0].log());
        let [log_file, node, gateway, first, second] = [
            "mixed.log",
            "node-1/node.toml",
            "gateway-1/gateway.toml",
            "first.tar.gz",
            "second.tar.gz",
        ]
        .map(path);
        fs::write(&log_file, log)?;
        let command = [
            "admin",
            "support-bundle",
            "--log-file",
            &log_file,
            "--config",
            &node,
            "--config",
            &gateway,
            "--to",
        ];
        let to = |file| [&command[..], &[file]].concat();

        let contents = cluster.cli().run(0, &to(&first))?;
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
        let secrets = [&id, pepper.trim()].into_iter().chain(key.lines());
        for secret in secrets {
            ensure!(!text.contains(secret), "it has {secret}");
        }
        let refusal = cluster.cli().error(2, &to(&first))?;
        ensure!(refusal.contains("exists"), "{refusal}");

        fs::remove_file(cluster.context())?;
        let contents = cluster.cli().run(0, &to(&second))?;
        ensure!(contents["missing"][0]["name"] == "cluster", "{contents}");
        Ok(())
    });
}

#[test]
fn sites_are_listed_with_their_status() {
    with_cluster(ClusterOptions::new(PROGRAM), async |cluster| {
        let cli = cluster.cli();
        let abroad = cluster.path("abroad.csv");
        fs::write(
            &abroad,
            "code,type,name,addr,latitude,longitude,region\nlima-1,01,Grifo,Avenida 1,-12.05,-77.04,Lima\n",
        )?;
        cli.run(
            0,
            &["admin", "sites", "import", &abroad.display().to_string()],
        )?;
        cli.run(0, &["admin", "sites", "close", SITES[1]])?;
        let is_closed = async |_: &_| {
            let sites = cli.run(0, &["admin", "site", "list"]);
            sites.is_ok_and(|sites| {
                sites[1]["closed"] == true
                    && sites[3]["site"]["code"] == SITES[3]
                    && sites.to_string().contains("Lima")
            })
        };
        cluster.await_status("the list has it", is_closed).await?;
        let (csv, file) = (
            cli.output(&["admin", "sites", "list", "--format", "csv"])?,
            cluster.path("sites.csv"),
        );
        fs::write(&file, csv.stdout)?;
        let imported = cli.run(
            0,
            &["admin", "sites", "import", &file.display().to_string()],
        )?;
        ensure!(
            imported["added"] == 0
                && imported["replaced"] == 0
                && imported["left_out"] == serde_json::json!([]),
            "{imported}"
        );
        Ok(())
    });
}
