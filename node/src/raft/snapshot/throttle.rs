//! Limits when and how fast a node sends snapshots.
//!
//! Each receiving node gets one snapshot at a time; others are queued. A receiver that cannot be reached does not delay
//! snapshots to other nodes. All snapshots share one rate limit.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use futures_util::{Stream, stream};
use parking_lot::Mutex;
use prost::Message as _;
use quorate_link::env::Env;
use quorate_proto::ids::NodeId;
use quorate_proto::internal::SnapshotFrame;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};

use crate::limits;

/// Shared by all snapshots that this node sends.
pub(crate) struct SnapshotThrottle {
    /// Approximate size of a frame.
    pub(crate) frame_bytes: usize,
    bytes_per_second: u64,
    permits: Mutex<BTreeMap<NodeId, Arc<Semaphore>>>,
    /// Monotonic time at which the next frame may be sent.
    free_at: Mutex<Duration>,
}

/// Permission to send a snapshot to one node, until it is dropped.
pub(crate) struct SendPermit {
    _permit: Option<OwnedSemaphorePermit>,
    /// Whether another snapshot to that node had to finish first.
    pub(crate) was_queued: bool,
}

impl SnapshotThrottle {
    pub(crate) fn new(frame_bytes: usize, bytes_per_second: u64) -> Arc<Self> {
        Arc::new(Self {
            frame_bytes,
            bytes_per_second: bytes_per_second.max(1),
            permits: Mutex::default(),
            free_at: Mutex::default(),
        })
    }

    /// Waits until no other snapshot is being sent to the node.
    pub(crate) async fn acquire(&self, node: NodeId) -> SendPermit {
        let semaphore = Arc::clone(
            self.permits
                .lock()
                .entry(node)
                .or_insert_with(|| Arc::new(Semaphore::new(1))),
        );
        let free = Arc::clone(&semaphore).try_acquire_owned();
        let was_queued = free.is_err();
        let permit = match free {
            Ok(permit) => Some(permit),
            // The semaphore is never closed.
            Err(_) => semaphore.acquire_owned().await.ok(),
        };
        SendPermit {
            _permit: permit,
            was_queued,
        }
    }

    /// Reserves the time to send this many bytes, and returns how long to wait before sending them.
    fn reserve(&self, now: Duration, bytes: usize) -> Duration {
        let duration = Duration::from_secs_f64(bytes as f64 / self.bytes_per_second as f64);
        let mut free_at = self.free_at.lock();
        let starts_at = now.max(*free_at);
        *free_at = starts_at + duration;
        starts_at - now
    }

    /// The frames of the queue, at the permitted rate.
    pub(crate) fn throttled(
        self: Arc<Self>,
        queue: mpsc::Receiver<SnapshotFrame>,
        progress: Arc<Progress>,
        env: Env,
    ) -> impl Stream<Item = SnapshotFrame> + Send + 'static {
        stream::unfold(queue, move |mut queue| {
            let (throttle, progress, env) = (Arc::clone(&self), Arc::clone(&progress), env.clone());
            async move {
                let Some(frame) = queue.recv().await else {
                    progress.all_sent.store(true, Ordering::Relaxed);
                    return None;
                };
                let wait = throttle.reserve(env.monotonic(), frame.encoded_len());
                env.sleep(wait).await;
                progress.frames_sent.fetch_add(1, Ordering::Relaxed);
                Some((frame, queue))
            }
        })
    }
}

/// The progress of one snapshot.
#[derive(Default)]
pub(crate) struct Progress {
    /// Frames handed to the connection.
    frames_sent: AtomicU64,
    /// Whether the last frame has been handed to the connection.
    all_sent: AtomicBool,
}

impl Progress {
    /// Returns once no frame was sent for [`limits::SNAPSHOT_SILENCE_MAX`], or the installation has taken too long.
    pub(crate) async fn stalled(&self, env: &Env) {
        let mut previous = None;
        while !self.all_sent.load(Ordering::Relaxed) {
            let sent = self.frames_sent.load(Ordering::Relaxed);
            if previous == Some(sent) {
                return;
            }
            previous = Some(sent);
            env.sleep(limits::SNAPSHOT_SILENCE_MAX).await;
        }
        env.sleep(limits::SNAPSHOT_INSTALL_MAX).await;
    }
}

/// The snapshots of one group that are being sent. They block purges of its log; otherwise a slow receiver could never
/// catch up from the log afterwards.
#[derive(Default)]
pub(crate) struct ActiveSnapshots {
    state: Mutex<ActiveSnapshotsState>,
}

#[derive(Default)]
struct ActiveSnapshotsState {
    count: usize,
    last_started: Duration,
}

impl ActiveSnapshots {
    /// Adds a snapshot until the guard is dropped.
    pub(crate) fn start(self: &Arc<Self>, now: Duration) -> ActiveSnapshotGuard {
        let mut state = self.state.lock();
        state.count += 1;
        state.last_started = now;
        ActiveSnapshotGuard(Arc::clone(self))
    }

    /// Whether the log must not be purged: a snapshot is being sent, and the last one started less than
    /// [`limits::SNAPSHOT_PURGE_HOLD`] ago.
    pub(crate) fn blocks_purge(&self, now: Duration) -> bool {
        let state = self.state.lock();
        state.count > 0 && now.saturating_sub(state.last_started) < limits::SNAPSHOT_PURGE_HOLD
    }
}

/// Removes its snapshot from [`ActiveSnapshots`] on drop.
pub(crate) struct ActiveSnapshotGuard(Arc<ActiveSnapshots>);

impl Drop for ActiveSnapshotGuard {
    fn drop(&mut self) {
        self.0.state.lock().count -= 1;
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use futures_util::future::BoxFuture;
    use futures_util::{FutureExt as _, StreamExt as _};
    use quorate_link::env::Clock;
    use quorate_proto::internal::SnapshotRow;

    use super::*;

    /// A clock that advances only by sleeping.
    #[derive(Default)]
    struct TestClock {
        total: Mutex<Duration>,
        /// Frames that remain to be sent, one per sleep.
        to_send: AtomicU64,
        progress: Progress,
    }

    impl Clock for TestClock {
        fn unix_ms(&self) -> i64 {
            0
        }

        fn monotonic(&self) -> Duration {
            *self.total.lock()
        }

        fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
            *self.total.lock() += duration;
            if self.to_send.load(Ordering::Relaxed) > 0 {
                self.to_send.fetch_sub(1, Ordering::Relaxed);
                self.progress.frames_sent.fetch_add(1, Ordering::Relaxed);
            }
            std::future::ready(()).boxed()
        }
    }

    fn env(clock: &Arc<TestClock>) -> Env {
        Env {
            clock: Arc::clone(clock) as _,
            ..Env::system()
        }
    }

    /// Frames with 1,000 bytes of rows each.
    fn frames(count: usize) -> mpsc::Receiver<SnapshotFrame> {
        let (frames, queue) = mpsc::channel(count);
        for _ in 0..count {
            let row = SnapshotRow {
                key: vec![1; 500].into(),
                value: vec![2; 500].into(),
            };
            let frame = SnapshotFrame {
                rows: vec![row],
                ..SnapshotFrame::default()
            };
            frames.try_send(frame).unwrap();
        }
        queue
    }

    #[tokio::test]
    async fn all_snapshots_share_one_rate_limit() {
        let clock = Arc::new(TestClock::default());
        let throttle = SnapshotThrottle::new(1_000, 10_000);
        for count in [60, 41] {
            let progress = Arc::new(Progress::default());
            let throttled =
                Arc::clone(&throttle).throttled(frames(count), Arc::clone(&progress), env(&clock));
            assert_eq!(throttled.count().await, count);
            assert_eq!(progress.frames_sent.load(Ordering::Relaxed), count as u64);
            assert!(progress.all_sent.load(Ordering::Relaxed));
        }
        let seconds = clock.monotonic().as_secs_f64();
        assert!(
            (10.0..10.5).contains(&seconds),
            "101 kB at 10 kB a second: {seconds} s"
        );
    }

    #[tokio::test]
    async fn a_snapshot_stalls_only_without_progress() {
        let clock = Arc::new(TestClock::default());
        clock.to_send.store(20, Ordering::Relaxed);
        clock.progress.stalled(&env(&clock)).await;
        assert_eq!(clock.progress.frames_sent.load(Ordering::Relaxed), 20);
        assert_eq!(clock.monotonic(), 21 * limits::SNAPSHOT_SILENCE_MAX);
    }

    #[tokio::test]
    async fn an_installation_may_take_longer_than_a_frame() {
        let clock = Arc::new(TestClock::default());
        clock.progress.all_sent.store(true, Ordering::Relaxed);
        clock.progress.stalled(&env(&clock)).await;
        assert_eq!(clock.monotonic(), limits::SNAPSHOT_INSTALL_MAX);
    }

    #[test]
    fn only_snapshots_to_the_same_node_are_queued() {
        let throttle = SnapshotThrottle::new(1_000, 10_000);
        let [one, other] = [1, 2].map(NodeId::new);
        let first = throttle.acquire(one).now_or_never().unwrap();
        assert!(!first.was_queued);
        assert!(!throttle.acquire(other).now_or_never().unwrap().was_queued);
        let mut second = Box::pin(throttle.acquire(one));
        assert!((&mut second).now_or_never().is_none());
        drop(first);
        assert!(second.now_or_never().unwrap().was_queued);
    }

    #[test]
    fn a_snapshot_blocks_purges_for_a_limited_time() {
        let active = Arc::new(ActiveSnapshots::default());
        let started = Duration::from_secs(5);
        assert!(!active.blocks_purge(started));
        let first = active.start(Duration::ZERO);
        let second = active.start(started);
        assert!(active.blocks_purge(started));
        drop(first);
        assert!(active.blocks_purge(started + limits::SNAPSHOT_PURGE_HOLD / 2));
        assert!(!active.blocks_purge(started + limits::SNAPSHOT_PURGE_HOLD));
        drop(second);
        assert!(!active.blocks_purge(started));
    }
}
