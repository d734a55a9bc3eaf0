//! Connections for Raft messages to the other nodes.
//!
//! There is one link per node, which reconnects in the background from its first use on. A session belongs to one
//! connection and ends with it. Only the link decides that a node is gone, by its [probes](super::probe), so sessions can wait for
//! slow answers.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::future::BoxFuture;
use futures_util::stream::BoxStream;
use parking_lot::Mutex;
use quorate_link::client::LoggedCauses;
use quorate_link::env::Env;
use quorate_proto::ids::NodeId;
use quorate_proto::internal::{Envelope, SessionEnd, SnapshotFrame, SnapshotReply, envelope};
use quorate_proto::shard_map::ShardMap;
use tokio::sync::{Notify, mpsc, watch};

use super::frames::peer_frames;
use super::headers::{Direction, Headers};
use super::probe::{self, Answers, Prober};
use crate::limits;
use crate::raft::{
    PeerNetwork, PeerSession, PeerUnreachable, Route, SendWindow, SessionSender, SessionUse,
};

/// Links to every other node.
pub(crate) struct PeerLinks {
    headers: Headers,
    links: Mutex<BTreeMap<NodeId, Arc<Link>>>,
    connected: Arc<Notify>,
}

/// The link to one node; `connection` is `None` while it is not connected.
#[derive(Default)]
struct Link {
    sessions_opened: AtomicU64,
    connection: Mutex<Option<Connection>>,
    /// Ends the pause before the next attempt to connect.
    is_back: Notify,
    /// Ends the connection, or the attempt to make one.
    has_moved: Notify,
    /// Notified when a connection has ended.
    is_lost: Notify,
    /// Shared by all links.
    connected: Arc<Notify>,
}

struct Connection {
    /// Monotonic time.
    opened_at: Duration,
    outgoing: mpsc::Sender<Envelope>,
    window: Arc<SendWindow>,
    replies: BTreeMap<u64, mpsc::Sender<Envelope>>,
}

impl PeerLinks {
    pub(crate) fn new(headers: Headers) -> Self {
        Self {
            headers,
            links: Mutex::default(),
            connected: Arc::default(),
        }
    }

    /// Connects to a node, and keeps the connection from now on.
    pub(crate) fn connect(&self, node: NodeId) {
        self.link(node);
    }

    /// Adapts the connections to each new cluster view, until the node stops.
    pub(crate) async fn follow_views(
        self: Arc<Self>,
        mut views: watch::Receiver<Option<Arc<ShardMap>>>,
    ) {
        let mut earlier: Option<Arc<ShardMap>> = None;
        loop {
            let map = views.borrow_and_update().clone();
            if let Some(map) = map {
                if let Some(earlier) = &earlier {
                    self.leave_old_addresses(earlier, &map);
                }
                // A follower needs these links only when it asks for votes, and would lose that election if it had to connect first.
                for node in self.headers.system.neighbours() {
                    self.connect(node);
                }
                earlier = Some(map);
            }
            if views.changed().await.is_err() {
                return;
            }
        }
    }

    /// Connects anew to each node whose address has changed. A machine that was replaced may still answer at the old one.
    fn leave_old_addresses(&self, earlier: &ShardMap, map: &ShardMap) {
        for node in map.nodes() {
            let before = earlier.node(node.id);
            if before.is_some_and(|before| before.address != node.address)
                && let Some(link) = self.links.lock().get(&node.id)
            {
                link.has_moved.notify_waiters();
            }
        }
    }

    /// Notes that a node has connected to this one. It is dialled in return, at once: it leads nothing before that.
    pub(crate) fn heard_from(&self, node: NodeId) {
        self.link(node).is_back.notify_waiters();
    }

    /// Completes when a connection was opened since the last call. Only one task may wait for it.
    pub(crate) async fn connected(&self) {
        self.connected.notified().await;
    }

    /// Waits until the newest connection has been open for [`limits::NEWCOMER_TIME`].
    pub(crate) async fn await_newcomers(&self) {
        let env = &self.headers.system.env;
        let opened_at = |link: &Arc<Link>| Some(link.connection.lock().as_ref()?.opened_at);
        let newest = self.links.lock().values().filter_map(opened_at).max();
        let until = newest.map_or(Duration::ZERO, |at| at + limits::NEWCOMER_TIME);
        env.sleep(until.saturating_sub(env.monotonic())).await;
    }

    /// The link to a node. The first use starts connecting.
    fn link(&self, node: NodeId) -> Arc<Link> {
        let mut links = self.links.lock();
        let link = links.entry(node).or_insert_with(|| {
            let link = Arc::new(Link {
                connected: Arc::clone(&self.connected),
                ..Link::default()
            });
            self.headers.system.env.spawn(
                "peer link",
                keep_connected(self.headers.clone(), node, Arc::clone(&link)),
            );
            link
        });
        Arc::clone(link)
    }
}

impl PeerNetwork for PeerLinks {
    fn open(&self, route: Route, use_of: SessionUse) -> Result<PeerSession, PeerUnreachable> {
        let link = self.link(route.node);
        let session = link.sessions_opened.fetch_add(1, Ordering::Relaxed);
        let (sender, replies) = mpsc::channel(limits::SESSION_REPLIES);
        let (outgoing, window) = {
            let mut connection = link.connection.lock();
            let Some(connection) = connection.as_mut() else {
                return Err(PeerUnreachable::new(route.node, "not connected"));
            };
            connection.replies.insert(session, sender);
            (connection.outgoing.clone(), Arc::clone(&connection.window))
        };
        Ok(PeerSession {
            sender: SessionSender {
                route,
                session,
                seq: 0,
                outgoing: outgoing.clone(),
                window,
            },
            replies,
            guard: Box::new(OpenSession {
                link,
                route,
                use_of,
                session,
                outgoing,
                env: self.headers.system.env.clone(),
            }),
        })
    }

    fn send_snapshot(
        &self,
        node: NodeId,
        frames: BoxStream<'static, SnapshotFrame>,
    ) -> BoxFuture<'static, Result<SnapshotReply, PeerUnreachable>> {
        let system = &self.headers.system;
        let founding = system.founding();
        let frames = frames.map(move |mut frame| {
            if let Some(header) = &mut frame.header {
                header.founding = founding;
            }
            frame
        });
        let (sent, link) = (
            system.calls.install_snapshot(node, frames.boxed()),
            self.link(node),
        );
        Box::pin(async move {
            // On a line that drops large frames, the snapshot would only occupy its receiver.
            if link.connection.lock().is_none() {
                return Err(PeerUnreachable::new(node, "not connected"));
            }
            tokio::select! {
                biased;
                reply = sent => reply,
                () = link.is_lost.notified() => Err(PeerUnreachable::new(node, "the link was lost")),
            }
        })
    }
}

/// Ends its session on both sides when dropped.
struct OpenSession {
    link: Arc<Link>,
    route: Route,
    use_of: SessionUse,
    session: u64,
    outgoing: mpsc::Sender<Envelope>,
    env: Env,
}

impl Drop for OpenSession {
    fn drop(&mut self) {
        if let Some(connection) = self.link.connection.lock().as_mut() {
            connection.replies.remove(&self.session);
        }
        if self.use_of == SessionUse::Call {
            return;
        }
        let end = Envelope {
            group: self.route.group.get(),
            from_replica: self.route.from.get(),
            to_replica: self.route.to.get(),
            session: self.session,
            seq: 0,
            body: Some(envelope::Body::End(SessionEnd {})),
        };
        if let Err(mpsc::error::TrySendError::Full(end)) = self.outgoing.try_send(end) {
            // Without this message, the receiver would keep the session until the connection ends. If the queue
            // stays full, the probes end the connection soon.
            let outgoing = self.outgoing.clone();
            self.env.spawn("end of a session", async move {
                let _ = outgoing.send(end).await;
            });
        }
    }
}

impl Link {
    fn deliver(&self, reply: Envelope) {
        let mut connection = self.connection.lock();
        let Some(connection) = connection.as_mut() else {
            return;
        };
        let session = reply.session;
        let delivered = match connection.replies.get(&session) {
            Some(queue) => queue.try_send(reply).is_ok(),
            None => true,
        };
        if !delivered {
            connection.replies.remove(&session);
        }
    }
}

const STALLED: &str =
    "a node has stopped answering; reconnecting. If it runs, check the network to it, and its MTU";

/// How a connection has ended.
enum End {
    Closed,
    /// It has answered nothing for too long.
    Stalled,
}

async fn keep_connected(headers: Headers, node: NodeId, link: Arc<Link>) {
    let system = &*headers.system;
    let mut pause = limits::RECONNECT_PAUSE_MIN;
    let mut logged = LoggedCauses::default();
    // Connections in a row that have stalled. On a lossy or narrow line, the next one needs more patience.
    let mut stalls = 0;
    loop {
        let silence_max = limits::LINK_SILENCE_MAX * (1 << stalls);
        let ended = tokio::select! {
            biased;
            () = link.has_moved.notified() => Ok(End::Closed),
            ended = run_connection(&headers, node, &link, silence_max) => ended,
        };
        // Dropping the connection closes the reply queues, which ends its sessions.
        if let Some(connection) = link.connection.lock().take() {
            link.is_lost.notify_waiters();
            if system.env.monotonic() > connection.opened_at + limits::LINK_STABLE_AFTER {
                stalls = 0;
            }
        }
        match ended {
            Ok(End::Stalled) => {
                stalls = limits::LINK_SILENCE_DOUBLINGS_MAX.min(stalls + 1);
                if logged.is_new(STALLED) {
                    tracing::warn!(%node, "{STALLED}");
                }
            }
            Ok(End::Closed) => {
                pause = limits::RECONNECT_PAUSE_MIN;
                logged = LoggedCauses::default();
            }
            Err(error) => {
                if logged.is_new(&error.detail) {
                    tracing::warn!(%error, "cannot connect to a node; retrying");
                }
                pause = (2 * pause).min(limits::RECONNECT_PAUSE_MAX);
            }
        }
        probe::record(system, node, None);
        system.contacts.set_dialled_run(node, None);
        // The shortest pause is always kept, so that two nodes cannot keep each other busy.
        let is_back = link.is_back.notified();
        system.env.sleep(limits::RECONNECT_PAUSE_MIN).await;
        let _ = system
            .env
            .timeout(pause - limits::RECONNECT_PAUSE_MIN, is_back)
            .await;
    }
}

/// Connects and serves one connection to its end. Sessions can use it once it has carried a large probe.
async fn run_connection(
    headers: &Headers,
    node: NodeId,
    link: &Link,
    silence_max: Duration,
) -> Result<End, PeerUnreachable> {
    let system = &*headers.system;
    let (outgoing, queue) = mpsc::channel(limits::PEER_QUEUE);
    let frames = peer_frames(queue, headers.clone(), node);
    let mut replies = system.calls.exchange(node, frames.boxed()).await?;
    let window = Arc::<SendWindow>::default();
    let prober = Prober {
        system,
        node,
        outgoing: &outgoing,
        window: &window,
        silence_max,
        answers: Answers::default(),
    };
    let on_up = || {
        *link.connection.lock() = Some(Connection {
            opened_at: system.env.monotonic(),
            outgoing: outgoing.clone(),
            window: Arc::clone(&window),
            replies: BTreeMap::new(),
        });
        link.connected.notify_one();
        tracing::info!(%node, "connected to a node");
    };
    let receive = async {
        while let Some(frame) = replies.next().await {
            headers.accept(node, &frame, Direction::Dialled)?;
            prober.note(&frame.envelopes);
            for reply in frame.envelopes {
                link.deliver(reply);
            }
        }
        tracing::debug!(%node, "connection lost");
        Ok(End::Closed)
    };
    tokio::select! {
        biased;
        ended = receive => ended,
        () = prober.run(on_up) => Ok(End::Stalled),
    }
}

#[cfg(test)]
mod tests {
    use quorate_proto::ids::{ReplicaId, ShardId};

    use super::*;

    #[tokio::test]
    async fn the_end_of_a_session_is_sent_although_the_queue_was_full() {
        let (outgoing, mut queue) = mpsc::channel(1);
        let waiting = Envelope::default();
        outgoing.try_send(waiting.clone()).expect("there is room");
        let session = OpenSession {
            link: Arc::default(),
            route: Route {
                group: ShardId::new(1),
                from: ReplicaId::new(1),
                to: ReplicaId::new(2),
                node: NodeId::new(2),
            },
            use_of: SessionUse::Appends,
            session: 7,
            outgoing,
            env: Env::system(),
        };
        drop(session);
        assert_eq!(queue.recv().await, Some(waiting));
        let end = queue.recv().await.expect("the end of the session");
        assert_eq!(end.session, 7);
        assert!(matches!(end.body, Some(envelope::Body::End(_))));
    }
}
