//! A cluster that is started from `files/`: configuration as the last release reads it, with few optional keys.
//!
//! The harness and the demo write today's configuration, so they cannot show that an old one still works.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io::Write as _,
    net::{Ipv4Addr, TcpListener},
    os::unix::fs::OpenOptionsExt as _,
    path::{Path, PathBuf},
    process::{Child, Command},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, bail};
use data_encoding::HEXLOWER;
use quorate_harness::citizens;
use quorate_link::{
    Env, Integration, IntegrationRole, Role, SealingSecret,
    certs::{CertificateAuthority, VALID_FOR_DEVELOPMENT},
};
use quorate_proto::ids::NodeId;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

/// For anything that is awaited. Generous, because the machine may be busy.
pub(crate) const PATIENCE: Duration = Duration::from_secs(120);
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// What the clock of the cluster shows when it is founded: a Monday morning in Seoul.
pub(crate) const STARTS_AT: &str = "2020-03-09T10:00:00+09:00";

/// The ports of a cluster, in this order from its first one.
const PORTS: [&str; 11] = [
    "gateway",
    "public",
    "till",
    "gateway-metrics",
    "console",
    "node-1",
    "node-2",
    "node-3",
    "node-4",
    "node-1-metrics",
    "card-page",
];

/// Room for two clusters and for a demo, which spreads its ports over 152.
const BLOCK_PORTS: u16 = 200;

/// Locks a block of free ports until the file is dropped, and returns the first of them. Each running tour needs one.
pub(crate) fn reserve_ports() -> Result<(File, u16)> {
    for first in (22_000..23_600).step_by(BLOCK_PORTS.into()) {
        let lock =
            File::create(std::env::temp_dir().join(format!("quorate-baseline-{first}.lock")))?;
        let is_free = |port| TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok();
        if lock.try_lock().is_ok() && (first..first + BLOCK_PORTS).all(is_free) {
            return Ok((lock, first));
        }
    }
    bail!("no free ports on loopback")
}

/// A directory with the files of a cluster, and the processes that run in it. Dropping it kills them.
pub(crate) struct Cluster {
    pub(crate) directory: PathBuf,
    /// The values of `{NAME}` in its files: ports, the start of its clock, and made-up IDs.
    pub(crate) variables: BTreeMap<String, String>,
    processes: BTreeMap<String, Child>,
}

impl Cluster {
    /// Writes keys, certificates and configuration. All clusters have the same secrets, as a restore requires.
    pub(crate) fn lay_out(directory: &Path, id: &str, first_port: u16) -> Result<Self> {
        let ports = PORTS.iter().zip(first_port..);
        let ports = ports.map(|(name, port)| ((*name).to_owned(), port.to_string()));
        let mut variables: BTreeMap<_, _> = ports.collect();
        variables.insert("cluster-id".into(), id.into());
        variables.insert("starts-at".into(), STARTS_AT.into());
        variables.insert("started-ms".into(), Env::system().unix_ms().to_string());
        let people = (1..=9).map(|number| (format!("person-{number}"), citizens::number(number)));
        variables.extend(people);
        let cluster = Self {
            directory: directory.to_owned(),
            variables,
            processes: BTreeMap::new(),
        };
        fs::create_dir_all(directory)?;
        let files = super::own_file("files");
        for entry in fs::read_dir(files)? {
            let entry = entry?;
            let text = fs::read_to_string(entry.path())?;
            cluster.write(&entry.file_name().to_string_lossy(), &cluster.fill(&text))?;
        }

        let key = |byte| HEXLOWER.encode(&[byte; 32]);
        cluster.write("pepper", &format!("{}\n{}\n", key(1), key(2)))?;
        let keys = [
            ("token-keys", 3),
            ("sealing-keys", 4),
            ("voucher-keys", 5),
            ("backup.key", 6),
            ("card-keys", 7),
        ];
        for (name, byte) in keys {
            cluster.write(name, &key(byte))?;
        }
        let sealing = SealingSecret::from_bytes(&[4; 32]);
        cluster.write("sealing.pub", &HEXLOWER.encode(sealing.public().public()))?;

        let authority = CertificateAuthority::new(id)?;
        cluster.write("ca.pem", authority.cert_pem())?;
        cluster.write("ca.key", &authority.key_pem())?;
        let nodes = (1..=4).map(|id| (format!("node-{id}"), Role::Node(NodeId::new(id))));
        let operators = ["operator", "second-operator"].map(|it| (it.into(), Role::operator(it)));
        let gateway = ("gateway".into(), Role::Gateway("gateway".into()));
        for (name, role) in nodes.chain(operators).chain([gateway]) {
            let issued = authority.issue(&role, &[])?;
            cluster.write(&format!("{name}.pem"), &issued.cert_pem)?;
            cluster.write(&format!("{name}.key"), &issued.key_pem)?;
        }
        let reader = Integration::new("feed", IntegrationRole::Feed);
        let issued = authority.issue_integration(&reader, VALID_FOR_DEVELOPMENT)?;
        cluster.write("feed.pem", &issued.cert_pem)?;
        cluster.write("feed.key", &issued.key_pem)?;
        Ok(cluster)
    }

    /// Replaces each `{NAME}` of a variable.
    pub(crate) fn fill(&self, text: &str) -> String {
        let variables = self.variables.iter();
        variables.fold(text.to_owned(), |text, (name, value)| {
            text.replace(&format!("{{{name}}}"), value)
        })
    }

    /// Writes a file that only its owner can read.
    pub(crate) fn write(&self, name: &str, text: &str) -> Result<()> {
        let mut options = File::options();
        let options = options.write(true).create(true).truncate(true).mode(0o600);
        let mut file = options.open(self.directory.join(name))?;
        Ok(file.write_all(text.as_bytes())?)
    }

    /// Starts a command in the background.
    pub(crate) fn start(&mut self, name: &str, mut command: Command) -> Result<()> {
        let file = |suffix| File::create(self.directory.join(format!("{name}.{suffix}")));
        let child = command.stdout(file("out")?).stderr(file("log")?).spawn()?;
        self.processes.insert(name.to_owned(), child);
        Ok(())
    }

    /// The first line that a process has printed. `None`: it is still running and has printed none.
    pub(crate) fn first_line(&mut self, name: &str) -> Result<Option<Value>> {
        let has_ended = self.process(name)?.try_wait()?.is_some();
        let read = |suffix| fs::read_to_string(self.directory.join(format!("{name}.{suffix}")));
        match read("out")?.split_once('\n') {
            Some((line, _)) => Ok(Some(serde_json::from_str(line)?)),
            None if has_ended => bail!("{name} has ended: {}", read("log")?),
            None => Ok(None),
        }
    }

    pub(crate) fn signal(&mut self, name: &str, signal: Signal) -> Result<()> {
        Ok(kill_process(Pid::from_child(self.process(name)?), signal)?)
    }

    /// Stops a process as a service manager does, and returns its exit code.
    pub(crate) fn stop(&mut self, name: &str) -> Result<Option<i32>> {
        self.signal(name, Signal::TERM)?;
        let deadline = Instant::now() + PATIENCE;
        while Instant::now() < deadline {
            if let Some(status) = self.process(name)?.try_wait()? {
                self.processes.remove(name);
                return Ok(status.code());
            }
            thread::sleep(POLL_INTERVAL);
        }
        bail!("{name} does not stop")
    }

    fn process(&mut self, name: &str) -> Result<&mut Child> {
        let process = self.processes.get_mut(name);
        process.with_context(|| format!("no process is called {name}"))
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        for process in self.processes.values_mut() {
            // Fails if it has ended.
            let _ended = process.kill();
            let _status = process.wait();
        }
    }
}
