//! The disks of release 2891c27, converted by `quorate migrate disks`, and that release's other files as they are.

use std::fs;

use anyhow::{Context as _, ensure};
use quorate_released::{
    archive,
    compare::stabilise,
    scene::{OPERATOR, Scene},
    transcript::Transcript,
};
use serde_json::Value;

use super::{
    disks::{await_latest_version, kill_during_migration},
    ensure_refused, fixture, listing,
};

#[tokio::test]
async fn a_disks_converted_together() -> anyhow::Result<()> {
    check(&[&[1, 2, 3]]).await
}

#[tokio::test]
async fn a_disks_converted_on_their_own_with_one_lost() -> anyhow::Result<()> {
    check(&[&[1], &[3]]).await
}

#[tokio::test]
async fn a_node_names_the_command_and_changes_nothing() -> anyhow::Result<()> {
    let (_, scene) = lay_out().await?;
    let data = scene.cluster.path("node-1/data");
    let before = listing(&data)?;
    let start = "node --config $DIR/node-1/node.toml";
    ensure_refused(&scene.ask(OPERATOR, start).await?, "quorate migrate disks")?;
    convert(&scene, &[1]).await?;
    ensure!(listing(&data)? == before, "the old directory has changed");

    fs::write(data.join("FORMAT"), "quorate data directory, format 999\n")?;
    ensure_refused(&scene.ask(OPERATOR, start).await?, "is newer than")
}

#[tokio::test]
async fn a_conversion_is_refused_once_the_old_release_has_run_again() -> anyhow::Result<()> {
    let (_, scene) = lay_out().await?;
    convert(&scene, &[1]).await?;
    let data_dir = ("data_dir = \"data\"", "data_dir = \"new\"");
    edit(&scene, "node-1/node.toml", &[data_dir])?;
    // As RocksDB does when it opens the database.
    let current = scene.cluster.path("node-1/data/db/CURRENT");
    fs::write(current, "MANIFEST-999999\n")?;
    let start = "node --config $DIR/node-1/node.toml";
    ensure_refused(&scene.ask(OPERATOR, start).await?, "may lack sales")
}

#[tokio::test]
async fn a_wrong_directory_is_refused() -> anyhow::Result<()> {
    let (_, scene) = lay_out().await?;
    convert(&scene, &[1]).await?;
    for (from, to, words) in [
        (
            &["node-1/data"][..],
            &["node-1/data"][..],
            "lies in another directory",
        ),
        (
            &["node-1/data"],
            &["node-1/data/db/new"],
            "lies in another directory",
        ),
        (&["node-2/data"], &["node-1/new"], "is not empty"),
        (&["node-1/new"], &["again"], "has format 2"),
        (&["node-1"], &["new"], "is not the data directory"),
        (
            &["node-2/data", "node-2/data"],
            &["one", "two"],
            "belongs to node 2, as does",
        ),
        (
            &["node-2/data", "node-3/data"],
            &["one", "one"],
            "lies in another directory",
        ),
        (&["node-2/data", "node-3/data"], &["one"], "needs a --to"),
    ] {
        let option = |name, dirs: &[&str]| -> String {
            dirs.iter()
                .map(|dir| format!(" --{name} $DIR/{dir}"))
                .collect()
        };
        let command = format!("migrate disks{}{}", option("from", from), option("to", to));
        ensure_refused(&scene.ask(OPERATOR, &command).await?, words).context(command)?;
    }
    Ok(())
}

#[tokio::test]
async fn a_sale_that_is_only_in_the_logs_is_not_dropped() -> anyhow::Result<()> {
    let (_, scene) = lay_out().await?;
    for node in 1..=3 {
        fs::remove_dir_all(scene.cluster.path(&format!("node-{node}/data")))?;
    }
    archive::unpack(
        &fixture("a").join("crashed.tar.gz"),
        &scene.cluster.path(""),
    )?;
    for nodes in [&[1, 2, 3][..], &[2]] {
        ensure_refused(
            &scene.ask(OPERATOR, &command(nodes)).await?,
            "its node crashed",
        )?;
    }
    ensure!(!scene.cluster.path("node-2/new").exists());
    Ok(())
}

/// Converts each group of disks with one command. A node that is in none starts with an empty disk.
async fn check(groups: &[&[u16]]) -> anyhow::Result<()> {
    let (transcript, mut scene) = lay_out().await?;
    for nodes in groups {
        convert(&scene, nodes).await?;
    }
    for node in 1..=3 {
        let data_dir = ("data_dir = \"data\"", "data_dir = \"new\"");
        edit(&scene, &format!("node-{node}/node.toml"), &[data_dir])?;
    }
    let checked = async {
        kill_during_migration(&mut scene).await?;
        scene.start().await?;
        await_latest_version(&scene).await?;
        transcript.check(&scene).await?;
        programs_are_those_of_the_old_files(&scene).await?;
        waiting_slips_are_recorded_once(&scene).await?;
        succeeds(&scene, OPERATOR, "admin verify").await.map(drop)
    };
    let checked = checked.await;
    scene.kept_on_failure(checked)
}

async fn programs_are_those_of_the_old_files(scene: &Scene) -> anyhow::Result<()> {
    for name in ["mask", "relief", "water"] {
        let diff = succeeds(
            scene,
            OPERATOR,
            &format!("admin program diff $DIR/programs/{name}.yaml"),
        )
        .await?;
        ensure!(
            diff["changes"].as_array().is_some_and(Vec::is_empty),
            "{diff}"
        );
    }
    Ok(())
}

async fn waiting_slips_are_recorded_once(scene: &Scene) -> anyhow::Result<()> {
    for terminal in ["pharmacy", "voucher-desk"] {
        let slips = succeeds(scene, terminal, "terminal slips").await?;
        ensure!(
            slips["waiting"] == 1,
            "settled slips do not wait again: {slips}"
        );
        succeeds(scene, terminal, "terminal hand-in").await?;
        let slips = succeeds(scene, terminal, "terminal slips").await?;
        ensure!(slips["waiting"] == 0, "{slips}");
    }
    let denied = scene.ask("pharmacy", "check 5001091000002").await?;
    let purchases = denied["output"]["purchases"].as_array().map(Vec::len);
    ensure!(denied["code"] == 3 && purchases == Some(1), "{denied}");
    // One was sold online, and one had the slip.
    for voucher in ["HOME0001", "home0002"] {
        let command = format!("admin history {voucher} --program relief --id-scheme VOUCHER");
        let history = succeeds(scene, OPERATOR, &command).await?;
        let purchases = history["purchases"].as_array().map(Vec::len);
        ensure!(purchases == Some(1), "{history}");
    }
    let invented = scene.ask("voucher-desk", "check HOME0003 --program relief");
    ensure_refused(&invented.await?, "voucher_keys")?;
    Ok(())
}

/// The old disks, and a gateway that names its secrets as the old release did.
async fn lay_out() -> anyhow::Result<(Transcript, Scene)> {
    let (mut transcript, scene) = super::lay_out("a", "stopped.jsonl").await?;
    // That release's vouchers get no ration any more.
    transcript
        .exchanges
        .retain(|it| it.shows != "a used voucher");
    for exchange in &mut transcript.exchanges {
        stabilise(&mut exchange.answer, transcript.setup.opens_at);
    }
    let old_keys = [
        ("voucher_keys = ", "# voucher_keys = "),
        (
            "token_keys = \"../secrets/token-keys",
            "token_key = \"../secrets/token-key",
        ),
        (
            "sealing_keys = \"../secrets/sealing-keys",
            "sealing_key = \"../secrets/sealing-key",
        ),
    ];
    edit(&scene, "gateway-1/gateway.toml", &old_keys)?;
    Ok((transcript, scene))
}

fn command(nodes: &[u16]) -> String {
    let pair = |node| format!(" --from $DIR/node-{node}/data --to $DIR/node-{node}/new");
    format!(
        "migrate disks{}",
        nodes.iter().map(pair).collect::<String>()
    )
}

async fn convert(scene: &Scene, nodes: &[u16]) -> anyhow::Result<()> {
    let converted = succeeds(scene, OPERATOR, &command(nodes)).await?;
    let disks = converted["disks"].as_array().context("disks")?;
    let is_whole =
        |disk: &Value| disk["replicas"] == 3 && disk["sales"] == 139 && disk["sites"] == 10;
    ensure!(
        disks.len() == nodes.len() && disks.iter().all(is_whole),
        "{converted}"
    );
    Ok(())
}

async fn succeeds(scene: &Scene, by: &str, command: &str) -> anyhow::Result<Value> {
    let mut answer = scene.ask(by, command).await?;
    ensure!(answer["code"] == 0, "{command}: {answer}");
    Ok(answer["output"].take())
}

fn edit(scene: &Scene, file: &str, changes: &[(&str, &str)]) -> anyhow::Result<()> {
    let path = scene.cluster.path(file);
    let mut text = fs::read_to_string(&path)?;
    for (old, new) in changes {
        ensure!(text.contains(old), "{file} has no {old}");
        text = text.replace(old, new);
    }
    Ok(fs::write(path, text)?)
}
