//! `quorate demo` as a child process.
#![expect(
    clippy::disallowed_methods,
    reason = "waits for processes, in real time"
)]

use std::{
    io::{BufRead as _, BufReader},
    net::TcpListener,
    path::Path,
    process::{Command, Stdio},
    sync::mpsc,
    time::{Duration, Instant},
};

use anyhow::{Context as _, bail, ensure};
use quorate_harness::cluster;
use quorate_link::Env;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

use crate::{PROGRAM, setup::Running};

pub(crate) const READY_TIME_MAX: Duration = Duration::from_secs(120);
const END_TIME_MAX: Duration = Duration::from_secs(30);

/// A running `quorate demo`. Dropping it kills it and its children.
pub(crate) struct Demo {
    child: Running,
    /// Its output when it was ready.
    ready: Value,
}

impl Demo {
    pub(crate) fn command(directory: &Path, port_base: u16) -> Command {
        let mut command = Command::new(PROGRAM);
        command
            .args(["--output=json", "demo", "--dir"])
            .arg(directory)
            .arg(format!("--port-base={port_base}"))
            .stdin(Stdio::null());
        command
    }

    pub(crate) fn start(directory: &Path, port_base: u16) -> anyhow::Result<Self> {
        Self::run(&mut Self::command(directory, port_base))
    }

    /// Starts a [`Self::command`], and waits until it is ready.
    pub(crate) fn run(command: &mut Command) -> anyhow::Result<Self> {
        let mut child = command.stdout(Stdio::piped()).spawn().context("spawn")?;
        let output = child.stdout.take().context("its output is piped")?;
        let (sender, lines) = mpsc::channel();
        std::thread::spawn(move || {
            for line in BufReader::new(output).lines().map_while(Result::ok) {
                // The receiver is gone once the demo is ready.
                let _dropped = sender.send(line);
            }
        });
        let mut demo = Self {
            child: Running(child),
            ready: Value::Null,
        };
        let deadline = Instant::now() + READY_TIME_MAX;
        while demo.ready["ready"] != "demo" {
            let left = deadline.saturating_duration_since(Instant::now());
            let line = lines
                .recv_timeout(left)
                .context("the demo did not get ready")?;
            demo.ready = serde_json::from_str(&line).unwrap_or_default();
        }
        Ok(demo)
    }

    pub(crate) fn pid_of(&self, process: &str) -> anyhow::Result<Pid> {
        let pid = self.ready["processes"][process]
            .as_i64()
            .context("a process id")?;
        Pid::from_raw(i32::try_from(pid)?).context("a positive process id")
    }

    /// As Ctrl-C does.
    pub(crate) fn end(mut self) -> anyhow::Result<()> {
        kill_process(Pid::from_child(&self.child.0), Signal::INT)?;
        let deadline = Instant::now() + END_TIME_MAX;
        loop {
            match self.child.0.try_wait()? {
                Some(status) => {
                    ensure!(status.success(), "the demo ended with {status}");
                    return Ok(());
                }
                None if Instant::now() > deadline => bail!("the demo did not end"),
                None => std::thread::sleep(Duration::from_millis(20)),
            }
        }
    }
}

/// Ports that a demo of three nodes and one gateway can have.
pub(crate) fn free_port_base(env: &Env) -> anyhow::Result<u16> {
    // The last one ends below the ports of the trials, which may run at the same time.
    const BASES: u64 = 26;
    let start = env.random_u64() % BASES;
    for offset in 0..BASES {
        let block = u16::try_from((start + offset) % BASES)?;
        // The ports stay free until the demo has started, so a test beside this one could otherwise choose them too.
        if !cluster::slot_owns(block) {
            continue;
        }
        let base = 12_000 + block * 200;
        let needed = [0, 50, 100, 101, 102, 103, 151].map(|above| base + above);
        if needed
            .iter()
            .all(|&port| TcpListener::bind(("127.0.0.1", port)).is_ok())
        {
            return Ok(base);
        }
    }
    bail!("no free ports")
}
