//! Requests that hang or are slow, and files in cold storage.

use std::{
    fs::{self, File},
    process::{Command, Stdio},
    time::Duration,
};

use anyhow::{Context as _, ensure};
use quorate_harness::{cli::Cli, with_cluster};

use super::{Machine, place};
use crate::{
    PROGRAM,
    bucket::{
        BucketServer,
        front::{Fault, Front},
    },
    checks::Text as _,
    setup::with_shards,
};

const UPLOAD: [&str; 2] = ["PUT ", "/data/"];
const DOWNLOAD: [&str; 2] = ["GET ", "/data/"];
const LIST: [&str; 2] = ["GET ", "list-type"];
const DELETION: [&str; 2] = ["POST ", "delete"];

#[test]
fn a_request_that_hangs_is_repeated_and_a_cold_file_is_uploaded_again() {
    with_cluster(with_shards(2), async |cluster| {
        let store = BucketServer::start()?;
        let front = Front::start(store.address)?;
        let mut machine = Machine::behind(&front)?;
        machine.context = cluster.context();
        for (command, request, fault) in [
            ("create", UPLOAD, Fault::Silence),
            ("verify", DOWNLOAD, Fault::Stall),
            ("verify", DOWNLOAD, Fault::Trickle(1)),
            ("list", LIST, Fault::Stall),
            ("list", LIST, Fault::BreakOff),
            ("prune --keep-days=1", DELETION, Fault::Silence),
        ] {
            front.state().requests.clear();
            front.state().faults.push((request, fault));
            machine.run(0, command, &place("a"))?;
            let mut heads = front.state().requests.clone();
            heads.retain(|head| request.iter().all(|it| head.contains(it)));
            // With its signature, which is the same only in a repetition.
            let attempts = heads.iter().filter(|it| **it == heads[0]).count();
            ensure!(attempts > 1, "{command} with {fault:?}: {heads:?}");
        }

        front.state().lasting = Some((DOWNLOAD, Fault::Forbidden("InvalidObjectState")));
        machine.fails(1, "verify", &place("a"), "is in cold storage")?;
        let made = machine.run(0, "create", &place("a"))?;
        ensure!(made["bytes_written"].as_u64() > Some(0), "{made}");
        front.state().lasting = Some((DOWNLOAD, Fault::Forbidden("AccessDenied")));
        machine.fails(1, "create", &place("a"), "access is denied")?;
        front.state().lasting = None;
        machine.run(0, "verify", &place("a")).map(drop)
    });
}

#[test]
fn a_store_that_is_always_slow_is_used() -> anyhow::Result<()> {
    let store = BucketServer::start()?;
    let front = Front::start(store.address)?;
    // Longer than a first attempt waits.
    front.state().lasting = Some((LIST, Fault::Delay(Duration::from_secs(5))));
    Machine::behind(&front)?.run(0, "list", &store.url())?;
    ensure!(front.state().requests.len() > 1);

    // It takes longer than the second attempt waits, but never pauses.
    let manifest = "quorate/backups/2026-05-14T091500.250Z-1f3a5c7e";
    store.put(manifest, &vec![0; 640 << 10])?;
    front.state().lasting = Some((["GET ", "/quorate/backups/"], Fault::Trickle(64 << 10)));
    let listed = Machine::behind(&front)?.run(0, "list", &store.url())?;
    listed.says("is damaged")?;
    Ok(())
}

#[test]
fn a_read_that_hangs_in_a_directory_is_repeated() -> anyhow::Result<()> {
    let machine = Machine::new(Vec::new())?;
    let (archive, key) = (machine.path("archive"), machine.path("key"));
    let manifest = format!("{archive}/backups/2026-05-14T091500.250Z-1f3a5c7e");
    fs::create_dir_all(format!("{archive}/backups"))?;
    ensure!(Command::new("mkfifo").arg(&manifest).status()?.success());
    let cli = Cli::new(PROGRAM.as_ref(), &machine.context);
    let mut list = cli.command(&["admin", "backup", "list", &archive, "--key", &key]);
    let list = list.stdout(Stdio::piped()).spawn()?;
    // This returns when the command has opened the pipe. Its read hangs while the pipe is open.
    let _pipe = File::options().write(true).open(&manifest)?;
    fs::write(machine.path("other"), "no manifest")?;
    fs::rename(machine.path("other"), &manifest)?;
    let listed: serde_json::Value = serde_json::from_slice(&list.wait_with_output()?.stdout)?;
    let error = listed[0]["error"].as_str().context("no error")?;
    error.says("is damaged")?;
    Ok(())
}
