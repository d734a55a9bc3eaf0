//! The commands for backups on a real object store: damaged and foreign objects, prefixes, pruning, outages and errors.

mod faults;

use std::{
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, ensure};
use quorate_backup_format::{Archive, Directory};
use quorate_harness::{cli::Cli, with_cluster};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::{
    PROGRAM,
    bucket::{self, BUCKET, BucketServer, front::Front},
    checks::{Fields as _, Text as _},
    setup::{with_shards, write_secret},
    station::rows,
};

const KEY: u8 = 0x5a;
const DAY_MS: i64 = 86_400_000;

/// 서울 in a URL.
const SEOUL: &str = "%EC%84%9C%EC%9A%B8";

/// An operator's machine: the key of the backups, and the variables of a store.
struct Machine {
    dir: TempDir,
    context: PathBuf,
    variables: Vec<(String, String)>,
}

impl Machine {
    fn new(variables: Vec<(String, String)>) -> anyhow::Result<Self> {
        let machine = Self {
            dir: TempDir::new()?,
            context: "unused".into(),
            variables,
        };
        machine.set_key(KEY)?;
        Ok(machine)
    }

    /// It reaches the store through `front`, and trusts its authority.
    fn behind(front: &Front) -> anyhow::Result<Self> {
        let mut machine = Self::new(bucket::variables(&front.endpoint))?;
        let authority = machine.path("authority.pem");
        fs::write(&authority, &front.authority)?;
        machine.set("AWS_CA_BUNDLE", &authority);
        Ok(machine)
    }

    fn path(&self, name: &str) -> String {
        self.dir.path().join(name).display().to_string()
    }

    fn set(&mut self, name: &str, value: &str) {
        self.variables.push((name.to_owned(), value.to_owned()));
    }

    fn set_key(&self, byte: u8) -> anyhow::Result<()> {
        write_secret(self.path("key"), format!("{byte:02x}").repeat(32))
    }

    /// Runs `quorate admin backup`. Returns its output, or its error if `code` is not 0.
    fn run(&self, code: i32, command: &str, place: &str) -> anyhow::Result<Value> {
        let cli = Cli::new(PROGRAM.as_ref(), &self.context).with_variables(self.variables.clone());
        let key = self.path("key");
        let mut arguments = vec!["admin", "backup"];
        arguments.extend(command.split(' ').chain([place, "--key", &key]));
        match code {
            0 => cli.run(0, &arguments),
            _ => cli.error(code, &arguments).map(Value::String),
        }
    }

    fn fails(&self, code: i32, command: &str, place: &str, words: &str) -> anyhow::Result<()> {
        self.run(code, command, place)?.says(words).map(drop)
    }
}

fn place(prefix: &str) -> String {
    format!("s3://{BUCKET}/{prefix}")
}

/// Copies an archive as another tool would.
fn upload(directory: &Path, store: &BucketServer, prefix: &str) -> anyhow::Result<()> {
    for folder in ["data", "backups"] {
        let files = fs::read_dir(directory.join(folder))?;
        let names = files.map(|file| Ok(file?.file_name().display().to_string()));
        let mut names = names.collect::<anyhow::Result<Vec<_>>>()?;
        names.sort();
        for name in names {
            let content = fs::read(directory.join(folder).join(&name))?;
            store.put(&format!("{prefix}/{folder}/{name}"), &content)?;
        }
    }
    Ok(())
}

#[test]
fn backups_in_a_locked_bucket_are_checked_repaired_and_pruned() {
    with_cluster(with_shards(2), async |cluster| {
        let store = BucketServer::start()?;
        let front = Front::start(store.address)?;
        let mut machine = Machine::behind(&front)?;
        machine.context = cluster.context();
        every_upload_has_a_checksum(&machine, &front)?;
        a_changed_file_is_not_reused(&machine, &store)?;
        foreign_objects_are_no_backups(&machine, &store)?;
        let directory = backups_of_four_days(&machine).await?;
        any_prefix_is_found(&machine, &store, &directory)?;
        a_prune_reports_the_versions_that_remain(&machine, &store)
    });
}

fn every_upload_has_a_checksum(machine: &Machine, front: &Front) -> anyhow::Result<()> {
    machine.run(0, "create", &place("a"))?;
    let mut uploads = front.state().requests.clone();
    uploads.retain(|head| head.starts_with("PUT "));
    let has_checksum = |head: &String| head.contains("x-amz-checksum-sha256: ");
    ensure!(
        uploads.len() > 2 && uploads.iter().all(has_checksum),
        "{uploads:?}"
    );
    Ok(())
}

fn a_changed_file_is_not_reused(machine: &Machine, store: &BucketServer) -> anyhow::Result<()> {
    for name in store.names()?.iter().filter(|it| it.starts_with("a/data/")) {
        let mut content = store.get(name)?;
        *content.last_mut().context("it is empty")? ^= 1;
        store.put(name, &content)?;
    }
    machine.fails(6, "verify", &place("a"), "is damaged")?;
    machine.run(0, "create", &place("a"))?;
    machine.run(0, "verify", &place("a")).map(drop)
}

fn foreign_objects_are_no_backups(machine: &Machine, store: &BucketServer) -> anyhow::Result<()> {
    for name in ["a/backups/", "a/backups/Thumbs.db"] {
        store.put(name, b"")?;
    }
    machine.run(0, "verify", &place("a"))?;
    let listed = machine.run(0, "list", &place("a"))?;
    ensure!(rows(&listed).count() == 2, "{listed}");
    machine.set_key(KEY + 1)?;
    machine.fails(2, "create", &place("a"), "another key")?;
    machine.set_key(KEY)
}

/// A directory with two backups of today, and the second again on each of the next three days.
async fn backups_of_four_days(machine: &Machine) -> anyhow::Result<PathBuf> {
    let directory = machine.path("backups");
    for _ in 0..2 {
        machine.run(0, "create", &directory)?;
    }
    let archive = Archive::new(Directory::new(directory.as_ref()), &[KEY; 32]);
    let mut manifest = archive.backup(None).await?.manifest;
    for _ in 0..3 {
        manifest
            .shards
            .iter_mut()
            .for_each(|it| it.clock_ms += DAY_MS);
        archive.complete(manifest.clone()).await?;
    }
    Ok(directory.into())
}

/// Also under the percent-encoded name that earlier releases gave it.
fn any_prefix_is_found(machine: &Machine, store: &BucketServer, copy: &Path) -> anyhow::Result<()> {
    upload(copy, store, &format!("copied/{SEOUL}"))?;
    upload(
        copy,
        store,
        &format!("released/{}", SEOUL.replace('%', "%25")),
    )?;
    for prefix in ["copied/서울", "released/서울/"] {
        machine.run(0, "verify", &place(prefix))?;
    }
    machine.run(0, "create", &place("백업 #1"))?;
    let names = store.names()?;
    ensure!(
        names.iter().any(|it| it.starts_with("백업 #1/backups/")),
        "{names:?}"
    );
    machine.run(0, "verify", &place("백업 #1")).map(drop)
}

fn a_prune_reports_the_versions_that_remain(
    machine: &Machine,
    store: &BucketServer,
) -> anyhow::Result<()> {
    let (place, before) = (place("copied/서울"), store.names()?);
    let dry = machine.run(0, "prune --keep-days=1 --dry-run", &place)?;
    ensure!(store.names()? == before, "a dry run has changed the bucket");
    let pruned = machine.run(0, "prune --keep-days=1", &place)?;
    ensure!(pruned["backups"] == dry["backups"], "{dry} {pruned}");
    pruned.has(json!({"backups_kept": 3, "versions_remain": true}))?;
    let data_files = pruned["data_files"].as_u64().context("no count")?;
    let deleted = before.len() - store.names()?.len();
    ensure!(
        data_files > 0 && deleted as u64 == 2 + data_files,
        "{pruned}"
    );
    machine.run(0, "verify", &place)?;
    let in_directory = machine.run(0, "prune --keep-days=1", &machine.path("backups"))?;
    in_directory.has(json!({"versions_remain": false}))
}

#[test]
fn an_outage_is_outlasted_over_tls_1_2() -> anyhow::Result<()> {
    // The library alone would give up after these.
    const REFUSALS: usize = 11;
    let store = BucketServer::start()?;
    let front = Front::start(store.address)?;
    front.state().refusals = vec!["503 Slow Down".to_owned(); REFUSALS].into();
    Machine::behind(&front)?.run(0, "list", &store.url())?;
    ensure!(front.state().requests.len() > REFUSALS);
    Ok(())
}

#[test]
fn an_error_names_its_cause() -> anyhow::Result<()> {
    let store = BucketServer::start()?;
    let (front, url) = (Front::start(store.address)?, store.url());
    let cases = [
        (
            "AWS_CA_BUNDLE",
            "",
            1,
            "name its authority in AWS_CA_BUNDLE",
        ),
        ("AWS_CA_BUNDLE", "missing.pem", 2, "missing.pem"),
        (
            "AWS_SECRET_ACCESS_KEY",
            "wrong",
            1,
            "correct AWS_SECRET_ACCESS_KEY",
        ),
        (
            "AWS_ENDPOINT_URL_S3",
            &store.address.to_string(),
            2,
            "https://HOST",
        ),
        (
            "AWS_ENDPOINT_URL_S3",
            &format!("https://{}", store.address),
            1,
            "plain HTTP",
        ),
    ];
    for (name, value, code, words) in cases {
        let mut machine = Machine::behind(&front)?;
        machine.set(name, value);
        machine.fails(code, "list", &url, words)?;
    }
    let machine = Machine::behind(&front)?;
    machine.fails(1, "list", "s3://missing/quorate", "no such bucket")?;
    machine.fails(
        2,
        "list",
        "S3://backups/quorate",
        "write s3://BUCKET/PREFIX",
    )?;

    let other = Front::start(store.address)?;
    let redirect = format!("307 Temporary Redirect\r\nlocation: {}", other.endpoint);
    front.state().refusals.push_back(redirect);
    machine.fails(1, "list", &url, "is not followed")?;

    // A socket that is bound, but does not listen.
    let closed = tokio::net::TcpSocket::new_v4()?;
    closed.bind("127.0.0.1:0".parse()?)?;
    let endpoint = format!("http://{}", closed.local_addr()?);
    Machine::new(bucket::variables(&endpoint))?.fails(1, "list", &url, "Connection refused")
}
