use std::future::pending;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use quorate_core::{codec, keys};
use quorate_proto::internal::{SnapshotFrame, SnapshotReply};

use super::*;
use crate::raft::codec::{append_result_to_proto, vote_reply_to_proto};
use crate::raft::peer::{PeerNetwork, SessionSender};
use crate::raft::replica_state::ReplicaState;
use crate::raft::snapshot::{SnapshotThrottle, meta_of};
use crate::raft::types::{Entry, LeaderId, LogId};
use crate::storage::{Engine, LogCommitter, RocksEngine, RollbackDetector, RowOp, StorageTuning};

const GROUP: ShardId = ShardId::SYSTEM;
const RECEIVER: MemberAddress = MemberAddress(2);

/// Accepts every snapshot and counts them.
#[derive(Default)]
struct Peers {
    received: AtomicUsize,
    /// The next session to open.
    session: Mutex<Option<PeerSession>>,
}

impl Peers {
    /// Lets the next session open. Returns its other end: the requests, and where to send the replies.
    fn connect(&self, route: Route) -> (mpsc::Receiver<Envelope>, mpsc::Sender<Envelope>) {
        let (outgoing, requests) = mpsc::channel(8);
        let (replies, received) = mpsc::channel(8);
        let session = PeerSession {
            sender: SessionSender {
                route,
                session: 1,
                seq: 0,
                outgoing,
                window: Arc::default(),
            },
            replies: received,
            guard: Box::new(()),
        };
        *self.session.lock().expect("no test panics here") = Some(session);
        (requests, replies)
    }
}

impl PeerNetwork for Peers {
    fn open(&self, route: Route, _: SessionUse) -> Result<PeerSession, PeerUnreachable> {
        let session = self.session.lock().expect("no test panics here").take();
        session.ok_or_else(|| PeerUnreachable::new(route.node, "not connected"))
    }

    fn send_snapshot(
        &self,
        _node: NodeId,
        frames: BoxStream<'static, SnapshotFrame>,
    ) -> BoxFuture<'static, Result<SnapshotReply, PeerUnreachable>> {
        self.received.fetch_add(1, Ordering::Relaxed);
        let vote = Some(vote_to_proto(&Vote::new_committed(1, 1)));
        let all = frames.count();
        all.map(move |_| Ok(SnapshotReply { vote })).boxed()
    }
}

struct Setup {
    network: GroupNetwork,
    state: Arc<ReplicaState>,
    throttle: Arc<SnapshotThrottle>,
    peers: Arc<Peers>,
    _dir: tempfile::TempDir,
}

async fn setup() -> Setup {
    let dir = tempfile::tempdir().expect("temporary directory");
    let engine = RocksEngine::open(dir.path(), StorageTuning::default()).expect("it opens");
    let engine: Arc<dyn Engine> = Arc::new(engine);
    let rollback = RollbackDetector::open(&*engine, 1, &[0; 32]).expect("an empty database");
    let (queue, _committer) = LogCommitter::new(Arc::clone(&engine), rollback);
    let vote = RowOp::Put(
        keys::raft::vote(GROUP),
        codec::seal(&vote_to_proto(&Vote::new_committed(1, 1))),
    );
    let written = engine.write_log(vec![vote], true).await;
    written.expect("the disk works");
    let log = GroupLog::open(GROUP, Arc::clone(&engine), queue.clone()).expect("a log");
    let digests = Arc::new(Semaphore::new(1));
    let state = ReplicaState::open(GROUP, engine, queue, digests, Duration::ZERO, Env::system());
    let state = Arc::new(state.expect("an empty state opens"));
    let peers = Arc::<Peers>::default();
    let throttle = SnapshotThrottle::new(1 << 10, 1 << 20);
    let network = GroupNetwork {
        check_quorum: CheckQuorum::default(),
        group: GROUP,
        replica: ReplicaId::new(1),
        peers: Arc::clone(&peers) as _,
        snapshots: Arc::new(SnapshotSender {
            cluster_id: "test".to_owned(),
            state: Arc::clone(&state),
            peers: Arc::clone(&peers) as _,
            active: Arc::default(),
            throttle: Arc::clone(&throttle),
            env: Env::system(),
        }),
        log,
        too_far_behind: watch::Sender::default(),
        env: Env::system(),
    };
    Setup {
        network,
        state,
        throttle,
        peers,
        _dir: dir,
    }
}

fn heartbeat() -> AppendEntriesRequest<TypeConfig> {
    AppendEntriesRequest {
        vote: Vote::new_committed(1, 1),
        prev_log_id: None,
        entries: Vec::new(),
        leader_commit: None,
    }
}

#[test]
fn a_busy_follower_learns_of_commits_at_intervals_and_always_of_the_last() {
    let id = |index| LogId {
        leader_id: LeaderId {
            term: 1,
            node_id: 1,
        },
        index,
    };
    let mut notices = CommitNotices::default();
    let mut is_told = |entry: Option<u64>, committed: u64, at_ms: u64| {
        let entries = entry.map(|index| Entry {
            log_id: id(index),
            payload: openraft::EntryPayload::Blank,
        });
        let mut request = AppendEntriesRequest {
            vote: Vote::new_committed(1, 1),
            prev_log_id: None,
            entries: entries.into_iter().collect(),
            leader_commit: Some(id(committed)),
        };
        notices.thin_out(&mut request, Duration::from_millis(at_ms));
        request.leader_commit.is_some()
    };
    let delay_ms = limits::COMMIT_NOTICE_DELAY.as_millis() as u64;
    assert!(is_told(Some(1), 0, 0));
    assert!(!is_told(Some(2), 1, delay_ms - 1));
    assert!(is_told(Some(3), 2, delay_ms));
    assert!(is_told(Some(4), 4, delay_ms + 1), "no request may follow");
    assert!(is_told(None, 4, delay_ms + 2), "no request may follow");
}

/// The replica answers, so only the leader can end the stream.
#[tokio::test]
async fn the_stream_to_a_replica_that_is_too_far_behind_ends() {
    let mut setup = setup().await;
    let mut client = setup.network.new_client(2, &RECEIVER).await;
    let (mut requests, replies) = setup.peers.connect(client.route);
    let request = heartbeat();
    let input = stream::once(std::future::ready(request)).chain(stream::pending());
    let option = RPCOption::new(Duration::from_secs(1));
    let results = client.stream_append(input, option).await;
    let mut results = results.expect("a stream");
    assert!(results.next().now_or_never().is_none(), "no reply yet");

    let request: Envelope = requests.try_recv().expect("a request was sent");
    let matched = append_result_to_proto(&Ok(None));
    let reply = Envelope {
        body: Some(envelope::Body::AppendReply(matched)),
        ..request
    };
    replies.try_send(reply).expect("the stream is open");
    let answered = results.next().now_or_never().flatten();
    assert!(matches!(answered, Some(Ok(Ok(None)))), "{answered:?}");

    setup.network.too_far_behind.send_replace([3].into());
    let other = results.next().now_or_never();
    assert!(other.is_none(), "another replica is behind: {other:?}");
    setup.network.too_far_behind.send_replace([2, 3].into());
    let ended = results.next().now_or_never().flatten();
    assert!(
        matches!(ended, Some(Err(RPCError::Unreachable(_)))),
        "{ended:?}"
    );
}

/// openraft would wait for ever, and send this replica no further heartbeat.
#[tokio::test]
async fn a_heartbeat_ends_with_its_connection() {
    let mut setup = setup().await;
    let mut client = setup.network.new_heartbeat_client(2, &RECEIVER).await;
    let (_requests, replies) = setup.peers.connect(client.route);
    drop(replies);
    let request = heartbeat();
    let option = RPCOption::new(Duration::from_millis(1));
    let results = client.stream_append(stream::iter([request]), option).await;
    let results = results.expect("a stream").collect::<Vec<_>>();
    let results = Env::system()
        .timeout(Duration::from_secs(30), results)
        .await;
    let results = results.expect("the heartbeat has ended");
    assert!(
        matches!(results[..], [Err(RPCError::Unreachable(_))]),
        "{results:?}"
    );
}

/// Busy nodes need longer than the interval of heartbeats, which openraft passes as the time limit.
#[tokio::test]
async fn a_late_reply_to_a_heartbeat_counts() {
    let mut setup = setup().await;
    let mut client = setup.network.new_heartbeat_client(2, &RECEIVER).await;
    let (mut requests, replies) = setup.peers.connect(client.route);
    let option = RPCOption::new(Duration::from_millis(1));
    let results = client
        .stream_append(stream::iter([heartbeat()]), option)
        .await;
    let mut results = results.expect("a stream");
    let answered = async {
        let request = requests.recv().await.expect("a request was sent");
        Env::system().sleep(Duration::from_millis(20)).await;
        let body = Some(envelope::Body::AppendReply(append_result_to_proto(&Ok(
            None,
        ))));
        replies
            .try_send(Envelope { body, ..request })
            .expect("the session is open");
    };
    let ((), result) = tokio::join!(biased; answered, results.next());
    assert!(matches!(result, Some(Ok(Ok(None)))), "{result:?}");
}

/// openraft would take over the term, and could not exceed it in the next election.
#[tokio::test]
async fn a_reply_with_a_forged_term_is_an_error() {
    for (term, accepted) in [(2, true), (u64::MAX, false)] {
        let mut setup = setup().await;
        let mut client = setup.network.new_client(2, &RECEIVER).await;
        let (mut requests, replies) = setup.peers.connect(client.route);
        let request = VoteRequest::new(Vote::new(2, 1), None);
        let asked = client.vote(request, RPCOption::new(Duration::from_secs(1)));
        let answered = async {
            let request = requests.recv().await.expect("a request was sent");
            let reply = VoteResponse::new(Vote::new(term, 2), None, false);
            let body = Some(envelope::Body::VoteReply(vote_reply_to_proto(&reply)));
            let reply = Envelope { body, ..request };
            replies.try_send(reply).expect("the session is open");
        };
        let (reply, ()) = tokio::join!(asked, answered);
        assert_eq!(reply.is_ok(), accepted, "term {term}: {reply:?}");
    }
}

#[tokio::test]
async fn a_snapshot_that_was_queued_is_retried_before_it_is_sent() {
    let Setup {
        mut network,
        state,
        throttle,
        peers,
        _dir,
    } = setup().await;
    let mut client = network.new_client(2, &RECEIVER).await;
    let mut send = async || {
        let snapshot = Snapshot {
            meta: meta_of(&state.durable_point()),
            snapshot: SnapshotData::Live,
        };
        let option = RPCOption::new(Duration::from_secs(1));
        let never = pending::<ReplicationClosed>();
        let vote = Vote::new_committed(1, 1);
        client.full_snapshot(vote, snapshot, never, option).await
    };

    let other_group = throttle.acquire(RECEIVER.node()).await;
    let mut queued = Box::pin(send());
    assert!(queued.as_mut().now_or_never().is_none(), "it is queued");
    drop(other_group);
    let stale = queued.await;
    assert!(
        matches!(stale, Err(StreamingError::Network(_))),
        "{stale:?}"
    );
    assert_eq!(peers.received.load(Ordering::Relaxed), 0);
    assert!(
        throttle.acquire(RECEIVER.node()).now_or_never().is_none(),
        "the permit is kept for the retry"
    );
    send().await.expect("the retry is sent at once");
    assert_eq!(peers.received.load(Ordering::Relaxed), 1);
    assert!(
        throttle.acquire(RECEIVER.node()).now_or_never().is_some(),
        "the permit is released"
    );
}
