//! A network namespace for each node, for each gateway, and for the test itself (`c/host.c`).
//!
//! Invariant: a namespace has no name and no route to the outside. Only this process and its children keep it alive, and they
//! end with this process. So nothing is left to clean up, even after SIGKILL.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io::{BufRead as _, BufReader},
    net::Ipv4Addr,
    os::fd::{AsFd as _, AsRawFd as _},
    path::{Path, PathBuf},
    process::{self, Child, Command, Stdio},
};

use anyhow::{Context as _, ensure};
use rustix::{
    process::{Pid, PidfdFlags, PidfdGetfdFlags, pidfd_getfd, pidfd_open},
    thread::{LinkNameSpaceType, move_into_link_name_space},
};

use super::condition::ZONES;
use crate::{links::Endpoint, shim::compile, testbed::all_endpoints};

/// The hosts of a cluster in zones. That of the test is [`Endpoint::Other`].
#[derive(Debug)]
pub struct Hosts(BTreeMap<Endpoint, Host>);

#[derive(Debug)]
struct Host {
    namespace: File,
    /// Reads and writes one IP packet at a time, and never blocks.
    device: File,
}

impl Hosts {
    /// Creates them, with temporary files in this directory.
    ///
    /// # Errors
    /// The machine does not permit it.
    pub fn create(directory: &Path) -> anyhow::Result<Self> {
        let work_dir = directory.join("hosts");
        fs::create_dir_all(&work_dir)?;
        let maker = work_dir.join("host");
        let hosts = compile(include_str!("../../c/host.c"), &maker, &[]).and_then(|()| {
            let hosts = endpoints().map(|it| Ok((it, Host::create(&maker, address(it))?)));
            hosts.collect()
        });
        fs::remove_dir_all(&work_dir)?;
        let nsenter = Command::new("nsenter").arg("--version").output();
        nsenter.context("nsenter, of util-linux, cannot be started")?;
        hosts.map(Self)
    }

    /// Moves the calling thread to the host of the test. Threads and processes that it starts later are there, too.
    ///
    /// # Errors
    /// The machine does not permit it.
    pub fn enter(&self) -> anyhow::Result<()> {
        let namespace = self.0[&Endpoint::Other].namespace.as_fd();
        move_into_link_name_space(namespace, Some(LinkNameSpaceType::Network))
            .context("cannot enter a network namespace")
    }

    /// The file by which other processes enter a host.
    pub(super) fn namespace(&self, endpoint: Endpoint) -> PathBuf {
        let descriptor = self.0[&endpoint].namespace.as_raw_fd();
        format!("/proc/{}/fd/{descriptor}", process::id()).into()
    }

    /// The outer end of a host's network device.
    pub(super) fn device(&self, endpoint: Endpoint) -> anyhow::Result<File> {
        Ok(self.0[&endpoint].device.try_clone()?)
    }
}

/// Every host.
pub(super) fn endpoints() -> impl Iterator<Item = Endpoint> {
    all_endpoints(ZONES, ZONES).chain([Endpoint::Other])
}

/// The address of a host, in a range that is reserved for documentation.
pub(super) const fn address(endpoint: Endpoint) -> Ipv4Addr {
    let last = match endpoint {
        Endpoint::Other => 1,
        Endpoint::Node(number) => 10 + number,
        Endpoint::Gateway(number) => 20 + number,
    };
    Ipv4Addr::new(192, 0, 2, last as u8)
}

impl Host {
    fn create(maker: &Path, address: Ipv4Addr) -> anyhow::Result<Self> {
        let mut child = Command::new(maker)
            .arg(address.to_string())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()?;
        let host = Self::take_from(&mut child);
        // This closes its input, which ends it.
        let ended = child.wait_with_output()?;
        let why = String::from_utf8_lossy(&ended.stderr);
        ensure!(ended.status.success(), "cannot create {}", why.trim());
        host.context("cannot take over a network namespace")
    }

    fn take_from(maker: &mut Child) -> anyhow::Result<Self> {
        let mut line = String::new();
        BufReader::new(maker.stdout.as_mut().context("no output")?).read_line(&mut line)?;
        let process = pidfd_open(Pid::from_child(maker), PidfdFlags::empty())?;
        let device = pidfd_getfd(process, line.trim().parse()?, PidfdGetfdFlags::empty())?;
        Ok(Self {
            namespace: File::open(format!("/proc/{}/ns/net", maker.id()))?,
            device: device.into(),
        })
    }
}
