//! Starts and stops the measured servers. Invariant: a server ends with its [`Server`], or with this program if that is
//! killed.

use std::{
    env, fs,
    net::{Ipv4Addr, TcpListener, TcpStream},
    path::{Path, PathBuf},
    process::{Command, Stdio},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context as _, bail, ensure};
use quorate_driver::{Child, Log};
use rustix::process::Signal;

/// Below the ports that the system gives to outgoing connections.
const PORTS: std::ops::Range<u16> = 12_000..32_000;
const READY_TIME_MAX: Duration = Duration::from_secs(60);
const STOP_TIME_MAX: Duration = Duration::from_secs(20);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// A running server.
pub(crate) struct Server {
    pub(crate) child: Child,
    name: String,
    log: Log,
    stop: Signal,
}

impl Server {
    /// Starts a command and writes its errors to `DIRECTORY/NAME.log`. `stop` is the signal that ends it.
    pub(crate) fn start(
        mut command: Command,
        name: &str,
        directory: &Path,
        stop: Signal,
    ) -> anyhow::Result<Self> {
        let log = Log(directory.join(format!("{name}.log")));
        let child = Child::start(command.stderr(log.append()?))
            .with_context(|| format!("cannot start {name}"))?;
        Ok(Self {
            child,
            name: name.to_owned(),
            log,
            stop,
        })
    }

    /// Waits until the server accepts connections.
    pub(crate) fn await_port(&mut self, port: u16) -> anyhow::Result<()> {
        self.await_ready(|| TcpStream::connect((Ipv4Addr::LOCALHOST, port)).is_ok())
    }

    pub(crate) fn await_ready(&mut self, is_ready: impl Fn() -> bool) -> anyhow::Result<()> {
        let deadline = Instant::now() + READY_TIME_MAX;
        while !is_ready() {
            let ended = self.child.try_end()?.is_some();
            if ended || Instant::now() > deadline {
                return Err(self.failed());
            }
            thread::sleep(POLL_INTERVAL);
        }
        Ok(())
    }

    /// The error for a server that does not start, with the end of its log.
    pub(crate) fn failed(&self) -> anyhow::Error {
        anyhow::anyhow!(
            "{} does not start:\n{}",
            self.name,
            self.log.tail().join("\n")
        )
    }
}

impl Drop for Server {
    /// Gives the server time to stop its own children. Dropping the child then kills a server that still runs.
    fn drop(&mut self) {
        let deadline = Instant::now() + STOP_TIME_MAX;
        if matches!(self.child.try_end(), Ok(None)) && self.child.signal(self.stop).is_ok() {
            while matches!(self.child.try_end(), Ok(None)) && Instant::now() < deadline {
                thread::sleep(POLL_INTERVAL);
            }
        }
    }
}

/// A command that gets `signal` if this program is killed.
pub(crate) fn bound_to_us(signal: &str) -> Command {
    let mut command = Command::new("setpriv");
    command.args(["--pdeathsig", signal]);
    command
}

/// A hidden subcommand of this program, which serves until it is killed.
pub(crate) fn this_program(subcommand: &str, directory: &Path) -> anyhow::Result<Command> {
    let mut command = bound_to_us("KILL");
    command
        .arg(env::current_exe()?)
        .arg(subcommand)
        .arg(directory);
    Ok(command)
}

/// Finds a program in the path and in Debian's directories for PostgreSQL, newest version first.
pub(crate) fn find(program: &str) -> Option<PathBuf> {
    let versions = fs::read_dir("/usr/lib/postgresql").into_iter().flatten();
    let mut places: Vec<PathBuf> = versions
        .flatten()
        .map(|version| version.path().join("bin"))
        .collect();
    places.sort_by_key(|bin| std::cmp::Reverse(bin.clone()));
    places.extend(env::split_paths(&env::var_os("PATH").unwrap_or_default()));
    let mut candidates = places.iter().map(|place| place.join(program));
    candidates.find(|path| path.is_file())
}

/// The version that a program prints.
pub(crate) fn version(program: &Path) -> anyhow::Result<String> {
    let output = Command::new(program).arg("--version").output()?;
    let text = String::from_utf8_lossy(&output.stdout);
    let mut words = text.split_whitespace();
    let version = words.find(|word| word.contains('.'));
    let version = version.with_context(|| format!("{} prints no version", program.display()))?;
    Ok(version.trim_start_matches("v=").to_owned())
}

/// Runs a command to its end.
pub(crate) fn run(command: &mut Command) -> anyhow::Result<()> {
    let output = command.stdin(Stdio::null()).output()?;
    let errors = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "{}", errors.trim());
    Ok(())
}

/// A port `base` such that all `base + offset` are free.
pub(crate) fn free_ports(offsets: &[u16]) -> anyhow::Result<u16> {
    let count = PORTS.end - PORTS.start;
    let start = u16::try_from(std::process::id() * 131 % u32::from(count))?;
    for step in 0..count {
        let base = PORTS.start + (start + step) % count;
        let free = |offset: &u16| TcpListener::bind((Ipv4Addr::LOCALHOST, base + offset)).is_ok();
        if offsets.iter().all(free) {
            return Ok(base);
        }
    }
    bail!("not enough free ports on loopback")
}
