//! The links between processes: a TCP proxy in front of every node, which knows the process that connects.
//!
//! Nodes publish the addresses of these proxies, so that all traffic between nodes, and between gateways and nodes,
//! passes through here. Rules apply to a direction, from one process to another, whichever opened the connection;
//! that makes one-way partitions possible. Invariant: without a rule, bytes pass in order and unchanged, and the end
//! of a stream is passed on. Bytes are never changed, as TLS would notice.

mod connection;
mod endpoint;

use std::{
    collections::BTreeMap,
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use anyhow::Context as _;
use parking_lot::{Mutex, RwLock};
use quorate_link::{Env, TaskHandle};
use rand::{SeedableRng as _, rngs::StdRng};
use tokio::{
    io::Interest,
    net::{TcpListener, TcpStream},
    sync::watch,
};

use connection::{Ends, carry};
pub use endpoint::Endpoint;

/// How often a waiting connection is checked for having been closed.
const ABANDONED_CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// The conditions in one direction.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Quality {
    /// Nothing gets through. What was sent waits.
    pub cut: bool,
    /// Everything is delayed by this.
    pub delay: Duration,
    /// And by up to this much more, at random. The order is kept.
    pub jitter: Duration,
    /// The bandwidth, if it is limited.
    pub bytes_per_second: Option<u64>,
    /// Of a thousand chunks, how many break their connection instead of arriving.
    pub breaks: u32,
    /// As on a shop's line: all connections share the bandwidth, and opening one takes a round trip.
    pub is_access_line: bool,
}

/// A direction in which nothing gets through.
pub const CUT: Quality = Quality {
    cut: true,
    delay: Duration::ZERO,
    jitter: Duration::ZERO,
    bytes_per_second: None,
    breaks: 0,
    is_access_line: false,
};

/// Counters over all links.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LinkCounts {
    /// Chunks and connections that had to wait for a cut to end.
    pub held: u64,
    /// Chunks that were delayed.
    pub chunks_delayed: u64,
    /// Connections that were reset because of [`Quality::breaks`].
    pub resets: u64,
    /// Connections that were half closed because of it.
    pub half_closes: u64,
    /// Connections that were reset by [`Links::break_all`].
    pub broken: u64,
}

impl LinkCounts {
    /// The difference to an earlier reading.
    #[must_use]
    pub const fn since(self, before: Self) -> Self {
        Self {
            held: self.held - before.held,
            chunks_delayed: self.chunks_delayed - before.chunks_delayed,
            resets: self.resets - before.resets,
            half_closes: self.half_closes - before.half_closes,
            broken: self.broken - before.broken,
        }
    }
}

/// State shared by all connections.
pub(crate) struct Shared {
    rules: RwLock<BTreeMap<(Endpoint, Endpoint), Quality>>,
    /// Where processes listen now, by the address that their proxy was opened for.
    moved: RwLock<BTreeMap<SocketAddr, SocketAddr>>,
    /// Until when each access line is busy with what was sent before, by the monotonic clock.
    busy_until: Mutex<BTreeMap<(Endpoint, Endpoint), Duration>>,
    /// Incremented by [`Links::forget_all`].
    forgotten: AtomicU64,
    /// Incremented when the rules change.
    changed: watch::Sender<u64>,
    /// Incremented to reset all open connections.
    broken: watch::Sender<u64>,
    pub(crate) counters: Mutex<LinkCounts>,
    pub(crate) env: Env,
    random: Mutex<StdRng>,
}

impl Shared {
    pub(crate) fn quality(&self, from: Endpoint, to: Endpoint) -> Quality {
        let rules = self.rules.read();
        rules.get(&(from, to)).copied().unwrap_or_default()
    }

    /// Waits until this direction is not cut.
    pub(crate) async fn until_open(&self, from: Endpoint, to: Endpoint) {
        let mut changed = self.changed.subscribe();
        if self.quality(from, to).cut {
            self.counters.lock().held += 1;
        }
        while self.quality(from, to).cut {
            // The sender is part of `self`, so this cannot fail.
            if changed.changed().await.is_err() {
                break;
            }
        }
    }

    pub(crate) fn breaks(&self) -> watch::Receiver<u64> {
        self.broken.subscribe()
    }
}

/// All links of a cluster.
pub struct Links {
    shared: Arc<Shared>,
    listeners: Vec<TaskHandle>,
}

impl Links {
    /// A set without links.
    #[must_use]
    pub fn new(env: Env, seed: u64) -> Self {
        Self {
            shared: Arc::new(Shared {
                rules: RwLock::default(),
                busy_until: Mutex::default(),
                forgotten: AtomicU64::new(0),
                moved: RwLock::default(),
                changed: watch::Sender::new(0),
                broken: watch::Sender::new(0),
                counters: Mutex::default(),
                env,
                random: Mutex::new(StdRng::seed_from_u64(seed)),
            }),
            listeners: Vec::new(),
        }
    }

    /// Opens the proxy of a node: connections to `at` are forwarded to `node_listens_at`. Returns `at`, with the port that the
    /// system has chosen if it had none.
    ///
    /// # Errors
    /// The address is taken.
    pub async fn lay(
        &mut self,
        to: Endpoint,
        at: SocketAddr,
        node_listens_at: SocketAddr,
    ) -> anyhow::Result<SocketAddr> {
        let listener = TcpListener::bind(at)
            .await
            .with_context(|| format!("a link at {at}"))?;
        let (shared, at) = (self.shared.clone(), listener.local_addr()?);
        let serve = async move {
            loop {
                // Out of files, or reset before it was accepted: try again.
                let Ok((stream, from)) = listener.accept().await else {
                    shared.env.sleep(Duration::from_millis(10)).await;
                    continue;
                };
                let from = Endpoint::behind(from.ip());
                let connection =
                    connect(shared.clone(), Ends { from, to }, stream, node_listens_at);
                shared.env.spawn("link", Box::pin(connection));
            }
        };
        let task = self.shared.env.spawn("links", Box::pin(serve));
        self.listeners.push(task);
        Ok(at)
    }

    /// Forwards new connections to `listens_at`, if their proxy was opened for `listened_at`.
    pub fn redirect(&self, listened_at: SocketAddr, listens_at: SocketAddr) {
        self.shared.moved.write().insert(listened_at, listens_at);
    }

    /// Sets the conditions from one process to another.
    pub fn set(&self, from: Endpoint, to: Endpoint, quality: Quality) {
        self.shared.rules.write().insert((from, to), quality);
        self.shared.changed.send_modify(|version| *version += 1);
    }

    /// Sets the conditions in both directions.
    pub fn set_both(&self, one: Endpoint, other: Endpoint, quality: Quality) {
        self.set(one, other, quality);
        self.set(other, one, quality);
    }

    /// Removes all rules.
    pub fn heal(&self) {
        self.shared.rules.write().clear();
        self.shared.changed.send_modify(|version| *version += 1);
    }

    /// Resets every open connection.
    pub fn break_all(&self) {
        self.shared.broken.send_modify(|version| *version += 1);
    }

    /// Drops whatever is sent on the open connections from now on, as a router that has restarted does. Neither end is told.
    pub fn forget_all(&self) {
        self.shared.forgotten.fetch_add(1, Ordering::Relaxed);
    }

    /// The counters so far.
    #[must_use]
    pub fn counters(&self) -> LinkCounts {
        *self.shared.counters.lock()
    }
}

impl Drop for Links {
    fn drop(&mut self) {
        for listener in &self.listeners {
            listener.abort();
        }
        self.break_all();
    }
}

async fn connect(shared: Arc<Shared>, ends: Ends, from: TcpStream, node_listens_at: SocketAddr) {
    let mut broken = shared.breaks();
    let moved = shared.moved.read().get(&node_listens_at).copied();
    let open = async {
        // A connection needs both directions.
        shared.until_open(ends.from, ends.to).await;
        shared.until_open(ends.to, ends.from).await;
        let quality = shared.quality(ends.from, ends.to);
        if quality.is_access_line {
            shared.env.sleep(2 * quality.delay).await;
        }
        TcpStream::connect(moved.unwrap_or(node_listens_at)).await
    };
    let to = tokio::select! {
        to = open => to,
        _ = broken.changed() => return,
        // Otherwise all attempts during a long cut would reach the node at its end.
        () = abandoned(&from, &shared.env) => return,
    };
    match to {
        Ok(to) => carry(shared, ends, from, to).await,
        // The node does not listen: reset the connection, as without a proxy.
        Err(_) => connection::reset(&from),
    }
}

/// Completes when the caller has closed a connection whose data is not read yet.
async fn abandoned(stream: &TcpStream, env: &Env) {
    loop {
        env.sleep(ABANDONED_CHECK_INTERVAL).await;
        let ready = stream.ready(Interest::READABLE).await;
        if ready.map_or(true, |ready| ready.is_read_closed()) {
            return;
        }
    }
}
