//! `quorate doctor` on the configuration of an archiver, with a directory and with a bucket.

use std::{fs, os::unix::fs::chown, path::Path, process::Command};

use anyhow::{Context as _, ensure};
use quorate_harness::{
    archive::{Archive, Archiver},
    cluster::Cluster,
    with_cluster,
};
use quorate_link::{Operator, OperatorRole, Role};
use serde_json::Value;
use tempfile::TempDir;

use crate::{
    PROGRAM,
    bucket::{
        self, BucketServer,
        front::{Fault, Front},
    },
    commands::{path_in, saved, with_context},
    diagnosis::{findings, user},
    setup::{with_shards, write_secret},
};

/// Fails unless the doctor ends with `code`, and has all `words` in its findings, each of which reads `check verdict: detail`.
fn expect_as(user: &str, config: &Path, code: i32, words: &[&str]) -> anyhow::Result<()> {
    let mut doctor = Command::new(PROGRAM);
    // The tester's own variables of a store would go first.
    doctor.env_clear().env("PATH", "/usr/bin:/bin");
    doctor.args(["--output=json", "doctor", "--user", user, "--config"]);
    let output = doctor.arg(config).output()?;
    let report: Value = serde_json::from_slice(&output.stdout)?;
    let found = findings(&report);
    let has_all = words.iter().all(|it| found.contains(it));
    ensure!(
        has_all && output.status.code() == Some(code),
        "{words:?}: {found}"
    );
    Ok(())
}

fn expect(config: &Path, code: i32, words: &[&str]) -> anyhow::Result<()> {
    expect_as(&user()?, config, code, words)
}

#[test]
fn the_doctor_checks_an_archiver_and_leaves_nothing_in_its_place() {
    with_cluster(with_shards(2), async |cluster| {
        let config = cluster.path("archiver/archiver.toml");
        let place = cluster.path("backups");
        Archive::new(cluster)?;
        cluster.archiver("backups", "backup-key")?;
        expect(&config, 0, &["no backup yet", "written, read and deleted"])?;
        ensure!(!place.exists());

        let mut archiver = Archiver::start(cluster).await?;
        let sound = [
            "runs with this configuration",
            "certificates ok",
            "gateways ok",
            "opens every backup (1)",
            "place ok",
        ];
        expect(&config, 0, &sound)?;
        ensure!(!place.join("probe").exists());
        archiver.process.stop(&cluster.env).await?;
        mistakes(cluster)?;
        let manifest = fs::read_dir(place.join("backups"))?.next();
        let manifest = manifest.context("there is no backup")??.path();
        let whole = fs::read(&manifest)?;
        fs::write(&manifest, &whole[..whole.len() - 1])?;
        expect(&config, 6, &["that backup cannot be restored"])?;
        fs::write(&manifest, whole)?;
        in_a_bucket(cluster)?;
        cluster.gateways[0].kill();
        expect(&config, 0, &["gateways warning"])
    });
}

fn mistakes(cluster: &Cluster) -> anyhow::Result<()> {
    write_secret(cluster.path("other-key"), "11".repeat(32))?;
    let auditor = cluster.material(&Role::Operator(Operator {
        name: "auditor".to_owned(),
        roles: [OperatorRole::Auditor].into(),
    }))?;
    fs::write(cluster.path("auditor.pem"), &auditor.cert_pem)?;
    write_secret(cluster.path("auditor.key"), &*auditor.key_pem)?;
    with_context(cluster, "auditor.toml", |context| {
        context["operator"]["cert"] = "auditor.pem".into();
        context["operator"]["key"] = "auditor.key".into();
    })?;

    let sound = fs::read_to_string(cluster.path("archiver/archiver.toml"))?;
    let wrong = cluster.path("archiver/wrong.toml");
    for (right, instead, words) in [
        ("key = ", "keys = ", "did you mean `key`"),
        ("/backup-key", "/missing", "backup_key failed: cannot read"),
        ("/backup-key", "/other-key", "lacks the key named"),
        ("/context.toml", "/missing.toml", "configuration failed"),
        (
            "/context.toml",
            "/auditor.toml",
            "no operator with the role",
        ),
        ("/backups", "/missing/backups", "there is no directory"),
    ] {
        fs::write(&wrong, sound.replacen(right, instead, 1))?;
        expect(&wrong, 6, &[words])?;
    }
    let place = path_in(cluster, "backups");
    fs::write(&wrong, sound.replacen(&place, "/no-such-mount/archive", 1))?;
    expect(&wrong, 6, &["root file system"])
}

fn in_a_bucket(cluster: &Cluster) -> anyhow::Result<()> {
    let store = BucketServer::start()?;
    let front = Front::start(store.address)?;
    let config = cluster.path("archiver/bucket.toml");
    let sound = fs::read_to_string(cluster.path("archiver/archiver.toml"))?;
    let sound = sound.replacen(&path_in(cluster, "backups"), &store.url(), 1);
    fs::write(&config, &sound)?;
    expect(&config, 6, &["there are no credentials"])?;

    let authority = saved(cluster, "store.pem", &front.authority)?;
    let mut variables = bucket::variables(&front.endpoint);
    variables.push(("AWS_CA_BUNDLE".to_owned(), authority));
    let line = |(name, value): &(String, String)| format!("{name}=\"{value}\"\n");
    let lines = String::from_iter(variables.iter().map(line));
    write_secret(cluster.path("archiver/archiver.env"), lines)?;
    expect(&config, 0, &["written, read and deleted"])?;
    front.state().lasting = Some((["PUT ", ""], Fault::Forbidden("AccessDenied")));
    expect(&config, 6, &["place failed: cannot write"])?;

    // Credentials that allow no deletion.
    front.state().lasting = Some((["POST ", "delete"], Fault::Forbidden("AccessDenied")));
    expect(&config, 0, &["place unknown"])?;
    ensure!(store.names()?.is_empty());
    let link = "quorate/log-starts/2026-05-14T091500.250Z-1f3a5c7e";
    store.put(link, b"a link")?;
    expect(
        &config,
        0,
        &["place ok: files can be listed, written and read"],
    )?;
    ensure!(store.names()? == [link] && store.get(link)? == b"a link");
    fs::write(&config, sound + "keep_days = 35\n")?;
    expect(&config, 6, &["`keep_days` needs deletions"])
}

#[test]
fn the_doctor_names_a_file_that_the_archivers_user_cannot_read() -> anyhow::Result<()> {
    quorate_harness::need("root")?;
    let nobody = Command::new("id").args(["-u", "nobody"]).output()?.stdout;
    let nobody = Some(String::from_utf8(nobody)?.trim().parse()?);
    // The test's own temporary directory may be closed to other users.
    let dir = TempDir::new_in("/tmp")?;
    let path = |name: &str| dir.path().join(name);
    fs::create_dir_all(path("archive/log"))?;
    let config = "place = 'archive'\nkey = 'key'\ncontext = 'none'\n";
    write_secret(path("archiver.toml"), config)?;
    write_secret(path("key"), "11".repeat(32))?;
    write_secret(path("archive/log/of-root"), "")?;
    for name in ["", "archiver.toml", "archive", "archive/log"] {
        chown(path(name), nobody, None)?;
    }
    let expect = |words| expect_as("nobody", &path("archiver.toml"), 6, &[words]);
    expect("backup_key failed: cannot read")?;
    chown(path("key"), nobody, None)?;
    expect("log/of-root; give all of")
}
