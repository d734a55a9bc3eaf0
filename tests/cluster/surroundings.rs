//! Nodes and gateways whose output cannot be written, or that get signals while they start.

use std::{
    fs::{self, File},
    io::{self, PipeReader, Write as _},
    os::fd::OwnedFd,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use anyhow::{Context as _, ensure};
use quorate_harness::{citizens, cluster::Cluster, with_cluster};
use rustix::{
    fs::{CWD, Mode, OFlags, fcntl_setfl, mkfifoat},
    process::{Pid, Signal, kill_process},
};

use crate::{
    PROGRAM,
    checks::soon,
    commands::Commands as _,
    setup::{Running, with_shards},
};

/// A node or gateway with other streams than the harness gives it.
struct Server(Running);

impl Server {
    fn start(kind: &str, config: &Path, output: &OwnedFd) -> anyhow::Result<Self> {
        let child = Command::new(PROGRAM)
            .args([kind, "--parent", &std::process::id().to_string()])
            .arg("--config")
            .arg(config)
            .stdin(Stdio::null())
            .stdout(output.try_clone()?)
            .stderr(output.try_clone()?)
            .spawn()?;
        Ok(Self(Running(child)))
    }

    fn signal(&self, signal: Signal) -> anyhow::Result<()> {
        Ok(kill_process(Pid::from_child(&self.0.0), signal)?)
    }

    async fn ends_well(mut self) -> anyhow::Result<()> {
        let status = soon(|| self.0.0.try_wait()?.context("it does not end")).await?;
        ensure!(status.success(), "it ended with {status}");
        Ok(())
    }
}

fn config(cluster: &Cluster, kind: &str) -> PathBuf {
    cluster.path(&format!("{kind}-1/{kind}.toml"))
}

/// A full pipe, and its reader.
fn stalled_pipe() -> io::Result<(PipeReader, OwnedFd)> {
    let (reader, mut writer) = io::pipe()?;
    fcntl_setfl(&writer, OFlags::NONBLOCK)?;
    while writer.write(&[b'\n'; 4096]).is_ok() {}
    fcntl_setfl(&writer, OFlags::empty())?;
    Ok((reader, writer.into()))
}

#[test]
fn servers_sell_and_stop_although_their_output_is_closed_full_or_stalled() {
    with_cluster(with_shards(1), async |cluster| {
        cluster.node(1).kill();
        cluster.gateways[0].kill();
        let closed = OwnedFd::from(io::pipe()?.1);
        let full = File::options().write(true).open("/dev/full")?.into();
        let (_reader, stalled) = stalled_pipe()?;
        for (buyer, output) in (0..).zip([closed, full, stalled]) {
            let node = Server::start("node", &config(cluster, "node"), &output)?;
            let gateway = Server::start("gateway", &config(cluster, "gateway"), &output)?;
            cluster.await_whole().await?;
            // Each logs that it has read its certificates.
            node.signal(Signal::HUP)?;
            gateway.signal(Signal::HUP)?;
            cluster.ok(&format!("sell {}", citizens::number(buyer)))?;
            gateway.signal(Signal::TERM)?;
            node.signal(Signal::TERM)?;
            gateway.ends_well().await?;
            node.ends_well().await?;
        }
        Ok(())
    });
}

/// The configuration is a named pipe, which holds the server at its first step.
#[test]
fn signals_during_the_start_do_not_kill_a_server() {
    with_cluster(with_shards(1), async |cluster| {
        cluster.node(1).kill();
        cluster.gateways[0].kill();
        let log = File::create(cluster.path("logs/signals.log"))?.into();
        for kind in ["node", "gateway"] {
            let pipe = config(cluster, kind).with_file_name("pipe.toml");
            mkfifoat(CWD, &pipe, Mode::RUSR | Mode::WUSR)?;
            let server = Server::start(kind, &pipe, &log)?;
            // Fails until there is a reader.
            let open = || rustix::fs::open(&pipe, OFlags::WRONLY | OFlags::NONBLOCK, Mode::empty());
            let writer = soon(|| Ok(open()?)).await;
            let mut writer = File::from(writer.context("the configuration is not read")?);
            for signal in [Signal::HUP, Signal::USR1, Signal::XFSZ, Signal::TERM] {
                server.signal(signal)?;
            }
            writer.write_all(&fs::read(config(cluster, kind))?)?;
            drop(writer);
            server.ends_well().await.context(kind)?;
        }
        Ok(())
    });
}
