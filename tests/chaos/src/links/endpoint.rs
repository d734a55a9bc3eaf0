//! Finds the process at the other end of a connection: the one that holds the socket, looked up in `/proc`.

use std::{
    collections::BTreeMap,
    fmt, fs,
    path::PathBuf,
    sync::{
        PoisonError, RwLock,
        atomic::{AtomicU64, Ordering},
    },
};

use tokio::{sync::Mutex, task::yield_now};

/// The address 127.0.0.1 in `/proc/net/tcp`, before a port.
const LOOPBACK: &str = "0100007F:";

/// One process of the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Endpoint {
    /// By number, from 1.
    Node(u16),
    /// By number, from 1.
    Gateway(u16),
    /// The test itself, or a process that has ended.
    Other,
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Node(number) => write!(f, "node-{number}"),
            Self::Gateway(number) => write!(f, "gateway-{number}"),
            Self::Other => write!(f, "other"),
        }
    }
}

/// The process ids of the cluster's processes.
#[derive(Debug, Default)]
pub struct Endpoints {
    pids: RwLock<BTreeMap<Endpoint, u32>>,
    /// How many readings of `/proc` have begun.
    readings: AtomicU64,
    latest: Mutex<Reading>,
}

/// Who held which connection at one time.
#[derive(Debug, Default)]
struct Reading {
    /// From 1.
    number: u64,
    /// By local and remote port.
    holders: BTreeMap<(u16, u16), Endpoint>,
}

impl Endpoints {
    /// Records a process that has started.
    pub fn started(&self, endpoint: Endpoint, pid: u32) {
        let mut pids = self.pids.write().unwrap_or_else(PoisonError::into_inner);
        pids.insert(endpoint, pid);
    }

    /// The process that connected from loopback port `from` to loopback port `to`.
    ///
    /// A reading of `/proc` takes tens of milliseconds, and a hundred connections may arrive at once. So all that were
    /// waiting when a reading began share it.
    pub async fn behind(&self, from: u16, to: u16) -> Endpoint {
        let too_early = self.readings.load(Ordering::SeqCst);
        // Lets the other connections of a burst get this far.
        yield_now().await;
        let mut latest = self.latest.lock().await;
        if latest.number <= too_early {
            *latest = Reading {
                number: self.readings.fetch_add(1, Ordering::SeqCst) + 1,
                holders: self.holders(),
            };
        }
        let holder = latest.holders.get(&(from, to));
        holder.copied().unwrap_or(Endpoint::Other)
    }

    fn holders(&self) -> BTreeMap<(u16, u16), Endpoint> {
        let table = fs::read_to_string("/proc/net/tcp").unwrap_or_default();
        let sockets: BTreeMap<PathBuf, (u16, u16)> = table.lines().filter_map(socket).collect();
        let pids = self.pids.read().unwrap_or_else(PoisonError::into_inner);
        let held = pids.iter().flat_map(|(endpoint, pid)| {
            open_files(*pid).filter_map(|file| Some((*sockets.get(&file)?, *endpoint)))
        });
        held.collect()
    }
}

/// The name that a loopback socket has as an open file, and its local and remote port, from a line of `/proc/net/tcp`.
fn socket(line: &str) -> Option<(PathBuf, (u16, u16))> {
    let port = |address: &str| u16::from_str_radix(address.strip_prefix(LOOPBACK)?, 16).ok();
    let mut fields = line.split_whitespace().skip(1);
    let ports = (port(fields.next()?)?, port(fields.next()?)?);
    let inode = fields.nth(6)?;
    Some((format!("socket:[{inode}]").into(), ports))
}

/// None if the process has ended.
fn open_files(pid: u32) -> impl Iterator<Item = PathBuf> {
    let files = fs::read_dir(format!("/proc/{pid}/fd"))
        .into_iter()
        .flatten();
    files.filter_map(|file| fs::read_link(file.ok()?.path()).ok())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use std::net::{TcpListener, TcpStream};

    use super::*;

    #[tokio::test]
    async fn the_holder_of_a_socket_is_found() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let to = listener.local_addr().unwrap();
        let endpoints = Endpoints::default();
        let connection = TcpStream::connect(to).unwrap();
        let from = connection.local_addr().unwrap().port();
        assert_eq!(endpoints.behind(from, to.port()).await, Endpoint::Other);
        endpoints.started(Endpoint::Node(2), std::process::id());
        assert_eq!(endpoints.behind(from, to.port()).await, Endpoint::Node(2));
        assert_eq!(
            endpoints.behind(to.port(), from).await,
            Endpoint::Other,
            "not accepted yet"
        );
    }

    #[tokio::test]
    async fn a_burst_of_connections_shares_one_reading() {
        let endpoints = Endpoints::default();
        let burst = (1..20).map(|from| endpoints.behind(from, 1));
        futures_util::future::join_all(burst).await;
        assert_eq!(endpoints.readings.load(Ordering::SeqCst), 1);
    }
}
