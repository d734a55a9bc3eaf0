//! Time, randomness and task spawning, passed explicitly as an [`Env`] so that a simulator can replace them.
//!
//! Only the implementations in `system`, `background` and `processor` use the operating system's clock, random generator and threads and
//! the tokio runtime. Sockets and disks are abstracted elsewhere.

mod background;
#[doc(hidden)]
pub mod cgroups;
mod current;
mod processor;
mod system;

use std::{
    fmt,
    future::Future,
    io,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};

#[doc(hidden)]
pub use background::BackgroundJob;
pub use current::{EnvRng, current_env, with_current_env};
#[doc(hidden)]
pub use processor::ProcessorMeter;
#[doc(hidden)]
pub use system::host_name;
use system::{SystemClock, SystemRandom, SystemSpawner};
pub use system::{lower_priority_of_threads, lower_priority_of_threads_by};

pub use futures_util::future::BoxFuture;
use futures_util::{
    FutureExt as _,
    future::{AbortHandle, Abortable},
};
use tokio::sync::oneshot;

/// One reading of the wall clock, Unix milliseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WallTime {
    /// The machine's clock.
    pub machine_ms: i64,
    /// What [`Clock::unix_ms`] returns at that moment. Differs only if the clock is set for a trial.
    pub unix_ms: i64,
}

/// Wall-clock time, monotonic time and sleeping.
pub trait Clock: Send + Sync {
    /// Wall-clock time, Unix milliseconds. May jump in either direction.
    fn unix_ms(&self) -> i64;
    /// Reads the wall clock once.
    fn wall_time(&self) -> WallTime {
        let unix_ms = self.unix_ms();
        WallTime {
            machine_ms: unix_ms,
            unix_ms,
        }
    }
    /// Time since an arbitrary instant that is fixed for the process; never decreases.
    fn monotonic(&self) -> Duration;
    /// A monotonic time that also counts while the machine sleeps. `None`: this system has no such clock.
    fn since_boot(&self) -> Option<Duration> {
        None
    }
    /// Completes after `duration` of monotonic time.
    fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()>;
}

/// A cryptographically secure random generator.
pub trait Random: Send + Sync {
    /// Fills the whole buffer.
    fn fill(&self, buffer: &mut [u8]);
}

/// Starts tasks.
pub trait Spawner: Send + Sync {
    /// Runs `future` to completion, even if the returned handle is dropped. Implementations build the
    /// handle with [`prepare`].
    fn spawn(&self, name: &'static str, future: BoxFuture<'static, ()>) -> TaskHandle;

    /// Like [`Spawner::spawn`], for a future that may block: it runs on its own thread, outside the async
    /// runtime. A simulator may run it as an ordinary task.
    ///
    /// # Errors
    /// The thread cannot be created.
    fn spawn_blocking(
        &self,
        name: &'static str,
        future: BoxFuture<'static, ()>,
    ) -> io::Result<TaskHandle>;

    /// Permanently lowers the calling thread's scheduling priority. Call it only in tasks started by
    /// [`Spawner::spawn_blocking`] that hold no lock. A simulator does nothing.
    fn lower_priority(&self);
}

/// How a task ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TaskEnd {
    /// Its future completed.
    Returned,
    /// It was aborted.
    Aborted,
    /// It was dropped before it completed: it panicked, or its runtime shut down.
    Lost,
}

/// A handle to a spawned task. Dropping it does not stop the task.
#[derive(Debug)]
pub struct TaskHandle {
    abort: AbortHandle,
    end: oneshot::Receiver<TaskEnd>,
    ended: Option<TaskEnd>,
}

impl TaskHandle {
    /// Drops the task's future at its next await point.
    pub fn abort(&self) {
        self.abort.abort();
    }

    /// Waits until the task has ended. Cancel-safe, and may be called again.
    pub async fn finished(&mut self) -> TaskEnd {
        if let Some(end) = self.ended {
            return end;
        }
        let end = (&mut self.end).await.unwrap_or(TaskEnd::Lost);
        self.ended = Some(end);
        end
    }
}

/// Wraps a future for a [`Spawner`] to run, and returns the task's handle with it.
pub fn prepare(future: BoxFuture<'static, ()>) -> (BoxFuture<'static, ()>, TaskHandle) {
    let (abort, registration) = AbortHandle::new_pair();
    let (sender, end) = oneshot::channel();
    let task = async move {
        let end = match Abortable::new(future, registration).await {
            Ok(()) => TaskEnd::Returned,
            Err(_) => TaskEnd::Aborted,
        };
        // Fails if the handle was dropped, which is normal.
        let _ = sender.send(end);
    };
    let handle = TaskHandle {
        abort,
        end,
        ended: None,
    };
    (task.boxed(), handle)
}

/// The operation did not complete in time and was dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("timed out")]
pub struct Elapsed;

pin_project_lite::pin_project! {
    /// Every call passes through several of these. An `async fn` would need room for its future twice.
    struct Timeout<'e, F> {
        #[pin]
        future: F,
        env: &'e Env,
        duration: Duration,
        // Created only if the future is not ready at once.
        timer: Option<BoxFuture<'static, ()>>,
    }
}

impl<F: Future> Future for Timeout<'_, F> {
    type Output = Result<F::Output, Elapsed>;

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let this = self.project();
        if let Poll::Ready(output) = this.future.poll(cx) {
            return Poll::Ready(Ok(output));
        }
        let timer = this
            .timer
            .get_or_insert_with(|| this.env.sleep(*this.duration));
        timer.poll_unpin(cx).map(|()| Err(Elapsed))
    }
}

/// The clock, random generator and task spawner that a component uses; cheap to clone.
#[derive(Clone)]
pub struct Env {
    /// Wall-clock and monotonic time.
    pub clock: Arc<dyn Clock>,
    /// Random bytes.
    pub random: Arc<dyn Random>,
    /// Starts tasks.
    pub spawner: Arc<dyn Spawner>,
}

impl Env {
    /// The operating system's clock, the process's secure generator, the current tokio runtime.
    pub fn system() -> Env {
        Env {
            clock: Arc::new(SystemClock::new()),
            random: Arc::new(SystemRandom),
            spawner: Arc::new(SystemSpawner),
        }
    }

    /// Starts a task. If it panics, `name` appears in the log.
    pub fn spawn(
        &self,
        name: &'static str,
        future: impl Future<Output = ()> + Send + 'static,
    ) -> TaskHandle {
        self.spawner.spawn(name, future.boxed())
    }

    /// Starts a task that may block, on its own thread.
    ///
    /// # Errors
    /// The thread cannot be created.
    pub fn spawn_blocking(
        &self,
        name: &'static str,
        future: impl Future<Output = ()> + Send + 'static,
    ) -> io::Result<TaskHandle> {
        self.spawner.spawn_blocking(name, future.boxed())
    }

    /// Runs `work` on its own thread and waits for its result. If the caller stops waiting, the work still completes.
    ///
    /// # Errors
    /// The thread cannot be created, or the work panicked.
    pub async fn on_own_thread<T: Send + 'static>(
        &self,
        name: &'static str,
        work: impl Future<Output = T> + Send + 'static,
    ) -> io::Result<T> {
        let (done, returned) = oneshot::channel();
        self.spawn_blocking(name, async move {
            // The caller may have stopped waiting.
            let _ = done.send(work.await);
        })?;
        let lost = |_| io::Error::other("it did not complete");
        returned.await.map_err(lost)
    }

    /// Lowers the calling thread's scheduling priority; see [`Spawner::lower_priority`].
    pub fn lower_priority(&self) {
        self.spawner.lower_priority();
    }

    /// Wall-clock time, Unix milliseconds.
    pub fn unix_ms(&self) -> i64 {
        self.clock.unix_ms()
    }

    /// Reads the wall clock once: the machine's time, and what it is mapped to in a trial.
    pub fn wall_time(&self) -> WallTime {
        self.clock.wall_time()
    }

    /// Time since an arbitrary instant that is fixed for the process.
    pub fn monotonic(&self) -> Duration {
        self.clock.monotonic()
    }

    /// Completes after `duration` of monotonic time.
    pub fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
        self.clock.sleep(duration)
    }

    /// Runs `future` for at most `duration`. If both are ready, the future's output is returned.
    ///
    /// # Errors
    /// [`Elapsed`] if the time ran out; the future is then dropped.
    pub fn timeout<F: Future>(
        &self,
        duration: Duration,
        future: F,
    ) -> impl Future<Output = Result<F::Output, Elapsed>> {
        Timeout {
            future,
            env: self,
            duration,
            timer: None,
        }
    }

    /// A uniform random number.
    pub fn random_u64(&self) -> u64 {
        let mut bytes = [0; 8];
        self.random.fill(&mut bytes);
        u64::from_be_bytes(bytes)
    }

    /// A uniform random duration in `[0, max]`, in whole milliseconds.
    pub fn random_up_to(&self, max: Duration) -> Duration {
        let max_ms = u64::try_from(max.as_millis()).unwrap_or(u64::MAX - 1);
        Duration::from_millis(self.random_u64() % (max_ms + 1))
    }
}

impl fmt::Debug for Env {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Env")
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;

    #[tokio::test]
    async fn a_task_reports_how_it_ended() {
        let env = Env::system();
        let mut returned = env.spawn("returns", async {});
        assert_eq!(returned.finished().await, TaskEnd::Returned);
        assert_eq!(returned.finished().await, TaskEnd::Returned);

        let mut aborted = env.spawn("waits", std::future::pending());
        aborted.abort();
        assert_eq!(aborted.finished().await, TaskEnd::Aborted);

        let mut lost = env.spawn("panics", async { panic!("expected by the test") });
        assert_eq!(lost.finished().await, TaskEnd::Lost);
    }

    #[tokio::test]
    async fn a_blocking_task_does_not_block_the_runtime() {
        let env = Env::system();
        let (resume, wait) = std::sync::mpsc::channel();
        let mut blocked = env
            .spawn_blocking("blocks", async move {
                let _ = wait.recv();
            })
            .unwrap();
        resume.send(()).unwrap();
        assert_eq!(blocked.finished().await, TaskEnd::Returned);
        let mut lost = env
            .spawn_blocking("panics", async { panic!("expected by the test") })
            .unwrap();
        assert_eq!(lost.finished().await, TaskEnd::Lost);
    }

    #[tokio::test]
    async fn a_task_outlives_its_handle() {
        let env = Env::system();
        let (sender, receiver) = oneshot::channel();
        drop(env.spawn("detached", async move {
            let _ = sender.send(7);
        }));
        assert_eq!(receiver.await.unwrap(), 7);
    }

    #[tokio::test]
    async fn timeout_returns_the_output_or_elapsed() {
        let env = Env::system();
        assert_eq!(env.timeout(Duration::ZERO, async { 3 }).await, Ok(3));
        let late = env
            .timeout(Duration::from_millis(5), std::future::pending::<()>())
            .await;
        assert_eq!(late, Err(Elapsed));
    }

    #[test]
    fn random_durations_stay_within_the_maximum() {
        let env = Env::system();
        for _ in 0..1000 {
            assert!(env.random_up_to(Duration::from_millis(3)) <= Duration::from_millis(3));
        }
        assert_eq!(env.random_up_to(Duration::ZERO), Duration::ZERO);
    }
}
