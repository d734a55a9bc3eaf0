//! What this machine has: configurations, the doctor's findings, metrics and logs.

use std::{
    fs::{self, File},
    io::{self, Read as _, Seek as _, SeekFrom},
    net::{Ipv4Addr, SocketAddr},
    path::{Path, PathBuf},
    time::Duration,
};

use futures_util::future::join_all;
use quorate_client::public::PublicReader;
use quorate_common::exit::Failure;
use quorate_link::{Env, client::cause_of};
use quorate_setup::{
    config::{cluster::ClusterFile, load, server::ServerFile},
    doctor,
};
use tokio::process::Command;

use super::{Part, scrub};

/// Of each log.
const LOG_BYTES_MAX: u64 = 16 << 20;

/// For metrics, or the journal.
const TIME_MAX: Duration = Duration::from_secs(20);

/// Describe the kernel, its memory and its load.
const SYSTEM_FILES: [&str; 3] = ["version", "meminfo", "loadavg"];

pub(super) async fn parts(
    configs: Vec<PathBuf>,
    mut metrics: Vec<String>,
    logs: Vec<PathBuf>,
    env: &Env,
) -> Vec<Part> {
    let system = |name| {
        Part::new(
            format!("machine/{name}"),
            fs::read_to_string(format!("/proc/{name}")),
        )
    };
    let mut parts = Vec::from(SYSTEM_FILES.map(system));
    for (number, path) in (1..).zip(&configs) {
        let file = ServerFile::load(path);
        let listen = file.as_ref().ok().and_then(ServerFile::metrics_listen);
        metrics.extend(listen.map(from_here));
        let text = file.map_err(Failure::from).and_then(|file| settings(&file));
        parts.push(Part::new(numbered("config", number, path), text));
    }
    if !configs.is_empty() {
        let examinations = doctor::examine(doctor::prepare(configs), env).await;
        let Part { name, text } = Part::json("machine/doctor.json", Ok(examinations));
        parts.push(Part::new(name, text.map(|text| scrub::text(&text))));
    }
    parts.extend(join_all(metrics.iter().map(|address| scrape(address, env))).await);
    for (number, path) in (1..).zip(&logs) {
        parts.push(Part::new(numbered("logs", number, path), log_file(path)));
    }
    if logs.is_empty() {
        parts.push(Part::new("logs/journal", journal(env).await));
    }
    parts
}

/// Files of different directories can have the same name.
fn numbered(directory: &str, number: usize, path: &Path) -> String {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    format!("{directory}/{number}-{}", scrub::text(&name))
}

/// The values only: a comment could have anything in it.
fn settings(file: &ServerFile) -> Result<String, Failure> {
    let text = match file {
        ServerFile::Gateway(file) => toml::to_string(&file.value),
        ServerFile::Archiver(file) => toml::to_string(&file.value),
        ServerFile::Console(file) => toml::to_string(&file.value),
        ServerFile::Node(file) => {
            let cluster = load::<ClusterFile>(&file.resolve(&file.value.cluster))?;
            let both = toml::to_string(&file.value)
                .and_then(|node| Ok((node, toml::to_string(&cluster.value)?)));
            both.map(|(node, cluster)| format!("{node}\n# The cluster's file:\n{cluster}"))
        }
    };
    let text = text.map_err(|error| Failure::unexpected(error.to_string()))?;
    Ok(scrub::text(&text))
}

fn from_here(mut listen: SocketAddr) -> String {
    if listen.ip().is_unspecified() {
        listen.set_ip(Ipv4Addr::LOCALHOST.into());
    }
    listen.to_string()
}

/// Only our own metrics are kept: none of them has an ID, but another program may answer at the address.
async fn scrape(address: &str, env: &Env) -> Part {
    let mut reader = PublicReader::new(address.to_owned(), env.clone());
    let answer = reader.get("/metrics", TIME_MAX).await;
    let text = answer.map_err(|error| cause_of(&error)).and_then(|answer| {
        let text = String::from_utf8_lossy(&answer.body).into_owned();
        let is_ours = |line: &&str| line.starts_with("quorate_");
        let lines: Vec<&str> = text.lines().filter(is_ours).collect();
        let none = || format!("{address} has no metrics of a node or gateway");
        (!lines.is_empty())
            .then(|| lines.join("\n") + "\n")
            .ok_or_else(none)
    });
    let name = address.replace(|it: char| !it.is_ascii_alphanumeric() && it != '.', "-");
    Part::new(format!("metrics/{name}.txt"), text)
}

fn log_file(path: &Path) -> io::Result<String> {
    let mut file = File::open(path)?;
    let (mut first, mut end) = (Vec::new(), Vec::new());
    file.by_ref().take(2).read_to_end(&mut first)?;
    if first == [0x1f, 0x8b] {
        return Err(io::Error::other("it is compressed: unpack it first"));
    }
    // One more byte than is kept, by which `last_lines` sees that the beginning is missing.
    file.seek(SeekFrom::Start(
        file.metadata()?.len().saturating_sub(LOG_BYTES_MAX + 1),
    ))?;
    file.take(LOG_BYTES_MAX + 1).read_to_end(&mut end)?;
    Ok(last_lines(&end))
}

async fn journal(env: &Env) -> Result<String, String> {
    let mut command = Command::new("journalctl");
    command.args([
        "--unit=quorate-*",
        "--since=-1day",
        "--lines=100000",
        "--output=short-iso",
        "--quiet",
    ]);
    let output = env
        .timeout(TIME_MAX, command.kill_on_drop(true).output())
        .await;
    match output.ok().and_then(Result::ok) {
        Some(output) if !output.stdout.is_empty() => Ok(last_lines(&output.stdout)),
        _ => Err("`journalctl` shows no lines of the units; run this as root on their machine, or add --log-file".to_owned()),
    }
}

/// Whole lines only: half an ID or key would not be recognised.
fn last_lines(log: &[u8]) -> String {
    let kept = match log.len().saturating_sub(LOG_BYTES_MAX as usize) {
        0 => log,
        cut => log[cut..]
            .splitn(2, |byte| *byte == b'\n')
            .nth(1)
            .unwrap_or_default(),
    };
    scrub::text(&String::from_utf8_lossy(kept))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_log_is_cut_between_two_lines() {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let path = directory.path().join("node.log");
        let long_line = "x".repeat(LOG_BYTES_MAX as usize);
        fs::write(&path, format!("first\n{long_line}\nlast\n")).expect("it is writable");
        assert_eq!(log_file(&path).expect("it is readable"), "last\n");
        fs::write(&path, [0x1f, 0x8b, 8]).expect("it is writable");
        let refusal = log_file(&path).expect_err("it is compressed").to_string();
        assert!(refusal.contains("unpack"), "{refusal}");
    }
}
