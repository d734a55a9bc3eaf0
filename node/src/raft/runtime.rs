//! The async runtime for openraft: tokio in production, the simulator's [`Env`] in simulations.
//!
//! openraft calls static functions, so an `Env` cannot be passed to it. In a simulation it is found through
//! `quorate_link::env::current_env`; in production there is none, and tokio is used.
//!
//! Invariant: in a simulation nothing uses the system's clock, random numbers, threads or timers. Channels and locks
//! are always tokio's, because they work with any executor.

use std::future::Future;
use std::io;
use std::ops::{Add, AddAssign, Sub, SubAssign};
use std::pin::Pin;
use std::sync::OnceLock;
use std::task::{Context, Poll};
use std::time::Duration;

use derive_more::Display;
use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, Either};
use openraft::async_runtime::{AsyncRuntime, Instant as _};
use openraft::{OptionalSend, async_runtime};
use openraft_rt_tokio::{
    TokioInstant, TokioMpsc, TokioMutex, TokioOneshot, TokioRuntime, TokioWatch,
};
use pin_project_lite::pin_project;
use quorate_link::env::{Env, EnvRng, current_env};
use tokio::sync::oneshot;

type TokioSleep = <TokioRuntime as AsyncRuntime>::Sleep;
type TokioJoinHandle<T> = <TokioRuntime as AsyncRuntime>::JoinHandle<T>;
type TokioJoinError = <TokioRuntime as AsyncRuntime>::JoinError;

/// openraft's runtime; see the module.
#[derive(Debug)]
pub(crate) struct Runtime(TokioRuntime);

/// A handle to wait for a task.
pub(crate) enum JoinHandle<T: Send + 'static> {
    Tokio(TokioJoinHandle<T>),
    Simulated(oneshot::Receiver<T>),
}

/// The task panicked or was dropped.
#[derive(Debug, Display)]
pub(crate) enum JoinError {
    Tokio(TokioJoinError),
    #[display("the task panicked or was dropped")]
    Simulated,
}

impl<T: Send + 'static> Future for JoinHandle<T> {
    type Output = Result<T, JoinError>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        match &mut *self {
            Self::Tokio(handle) => handle.poll_unpin(cx).map_err(JoinError::Tokio),
            Self::Simulated(end) => end.poll_unpin(cx).map_err(|_| JoinError::Simulated),
        }
    }
}

/// An instant on tokio's clock. Simulated time starts when the process first reads the clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Instant(TokioInstant);

impl Instant {
    /// Zero of simulated time.
    fn origin() -> Self {
        static ORIGIN: OnceLock<TokioInstant> = OnceLock::new();
        Self(*ORIGIN.get_or_init(TokioInstant::now))
    }
}

impl async_runtime::Instant for Instant {
    fn now() -> Self {
        match current_env() {
            Some(env) => Self::origin() + env.monotonic(),
            None => Self(TokioInstant::now()),
        }
    }

    fn checked_add(&self, duration: Duration) -> Option<Self> {
        self.0.checked_add(duration).map(Self)
    }

    fn checked_sub(&self, duration: Duration) -> Option<Self> {
        self.0.checked_sub(duration).map(Self)
    }
}

impl Add<Duration> for Instant {
    type Output = Self;

    fn add(self, duration: Duration) -> Self {
        Self(self.0 + duration)
    }
}

impl AddAssign<Duration> for Instant {
    fn add_assign(&mut self, duration: Duration) {
        self.0 += duration;
    }
}

impl Sub<Duration> for Instant {
    type Output = Self;

    fn sub(self, duration: Duration) -> Self {
        Self(self.0 - duration)
    }
}

impl Sub for Instant {
    type Output = Duration;

    fn sub(self, earlier: Self) -> Duration {
        self.0 - earlier.0
    }
}

impl SubAssign<Duration> for Instant {
    fn sub_assign(&mut self, duration: Duration) {
        self.0 -= duration;
    }
}

/// A sleep on either clock.
pub(crate) type Sleep = Either<TokioSleep, BoxFuture<'static, ()>>;

/// A timeout.
#[derive(Debug, Display)]
#[display("timed out")]
pub(crate) struct Elapsed;

pin_project! {
    /// A future with a timeout. If both are ready, the future's output is returned.
    pub(crate) struct Timeout<F> {
        #[pin]
        future: F,
        #[pin]
        sleep: Sleep,
    }
}

impl<F: Future> Future for Timeout<F> {
    type Output = Result<F::Output, Elapsed>;

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let this = self.project();
        if let Poll::Ready(output) = this.future.poll(cx) {
            return Poll::Ready(Ok(output));
        }
        this.sleep.poll(cx).map(|()| Err(Elapsed))
    }
}

/// Starts a task on the simulator and returns a handle to it.
fn spawn_simulated<T>(env: &Env, future: T) -> JoinHandle<T::Output>
where
    T: Future + Send + 'static,
    T::Output: Send + 'static,
{
    let (sender, end) = oneshot::channel();
    env.spawn("raft", async move {
        // Often there is no receiver.
        let _ = sender.send(future.await);
    });
    JoinHandle::Simulated(end)
}

impl AsyncRuntime for Runtime {
    type JoinError = JoinError;
    type JoinHandle<T: OptionalSend + 'static> = JoinHandle<T>;
    type Sleep = Sleep;
    type Instant = Instant;
    type TimeoutError = Elapsed;
    type Timeout<R, T: Future<Output = R> + OptionalSend> = Timeout<T>;
    type ThreadLocalRng = EnvRng;
    type Mpsc = TokioMpsc;
    type Watch = TokioWatch;
    type Oneshot = TokioOneshot;
    type Mutex<T: OptionalSend + 'static> = TokioMutex<T>;

    fn spawn<T>(future: T) -> JoinHandle<T::Output>
    where
        T: Future + OptionalSend + 'static,
        T::Output: OptionalSend + 'static,
    {
        match current_env() {
            Some(env) => spawn_simulated(&env, future),
            None => JoinHandle::Tokio(TokioRuntime::spawn(future)),
        }
    }

    fn sleep(duration: Duration) -> Sleep {
        match current_env() {
            Some(env) => Either::Right(env.sleep(duration)),
            None => Either::Left(TokioRuntime::sleep(duration)),
        }
    }

    fn sleep_until(deadline: Instant) -> Sleep {
        match current_env() {
            Some(env) => {
                let left = deadline.saturating_duration_since(Self::Instant::now());
                Either::Right(env.sleep(left))
            }
            None => Either::Left(TokioRuntime::sleep_until(deadline.0)),
        }
    }

    fn timeout<R, F: Future<Output = R> + OptionalSend>(
        duration: Duration,
        future: F,
    ) -> Timeout<F> {
        let sleep = Self::sleep(duration);
        Timeout { future, sleep }
    }

    fn timeout_at<R, F: Future<Output = R> + OptionalSend>(
        deadline: Instant,
        future: F,
    ) -> Timeout<F> {
        let sleep = Self::sleep_until(deadline);
        Timeout { future, sleep }
    }

    fn is_panic(error: &JoinError) -> bool {
        match error {
            JoinError::Tokio(error) => TokioRuntime::is_panic(error),
            // A simulator that stops a node drops its tasks, which looks like a panic.
            JoinError::Simulated => true,
        }
    }

    fn thread_rng() -> EnvRng {
        EnvRng::current()
    }

    fn new(threads: usize) -> Self {
        Self(TokioRuntime::new(threads))
    }

    fn block_on<F, T>(&mut self, future: F) -> T
    where
        F: Future<Output = T>,
    {
        // Only openraft's test suites get here. They poll a channel once and expect a value, but a task that has used up tokio's
        // cooperative budget finds every channel pending.
        self.0.block_on(tokio::task::unconstrained(future))
    }

    fn spawn_blocking<F, T>(work: F) -> impl Future<Output = Result<T, io::Error>> + Send
    where
        F: FnOnce() -> T + Send + 'static,
        T: Send + 'static,
    {
        let end = match current_env() {
            Some(env) => Either::Left(spawn_simulated(&env, async move { work() })),
            None => Either::Right(TokioRuntime::spawn_blocking(work)),
        };
        async move {
            match end {
                Either::Left(end) => end.await.map_err(|e| io::Error::other(e.to_string())),
                Either::Right(end) => end.await,
            }
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};

    use openraft::testing::runtime::Suite;
    use quorate_link::env::{Clock, Spawner, TaskHandle, with_current_env};

    use super::*;

    #[test]
    fn openraft_runtime_suite_passes_on_tokio() {
        Suite::<Runtime>::test_all();
    }

    #[test]
    fn a_ready_channel_is_ready_however_long_the_suite_has_not_waited() {
        Runtime::new(1).block_on(async {
            let (sender, mut receiver) = tokio::sync::watch::channel(0);
            for value in 0..1000 {
                sender.send(value).unwrap();
                assert!(receiver.changed().now_or_never().is_some(), "{value}");
            }
        });
    }

    /// Delegates to the system and counts calls.
    struct Counting {
        inner: Env,
        sleeps: AtomicUsize,
        spawns: AtomicUsize,
    }

    impl Clock for Counting {
        fn unix_ms(&self) -> i64 {
            self.inner.unix_ms()
        }

        fn monotonic(&self) -> Duration {
            self.inner.monotonic()
        }

        fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
            self.sleeps.fetch_add(1, Ordering::Relaxed);
            self.inner.sleep(duration)
        }
    }

    impl Spawner for Counting {
        fn spawn(&self, name: &'static str, future: BoxFuture<'static, ()>) -> TaskHandle {
            self.spawns.fetch_add(1, Ordering::Relaxed);
            self.inner.spawner.spawn(name, future)
        }

        fn spawn_blocking(
            &self,
            name: &'static str,
            future: BoxFuture<'static, ()>,
        ) -> io::Result<TaskHandle> {
            self.inner.spawner.spawn_blocking(name, future)
        }

        fn lower_priority(&self) {
            self.inner.spawner.lower_priority();
        }
    }

    #[tokio::test]
    async fn openraft_runtime_suite_passes_on_a_given_env() {
        let inner = Env::system();
        let counting = Arc::new(Counting {
            inner: inner.clone(),
            sleeps: AtomicUsize::new(0),
            spawns: AtomicUsize::new(0),
        });
        let env = Arc::new(Env {
            clock: Arc::clone(&counting) as _,
            spawner: Arc::clone(&counting) as _,
            ..inner
        });
        let suite = async {
            Suite::<Runtime>::test_spawn_join_handle().await;
            Suite::<Runtime>::test_thread_rng().await;
            Suite::<Runtime>::test_sleep().await;
            Suite::<Runtime>::test_sleep_until().await;
            Suite::<Runtime>::test_timeout().await;
            Suite::<Runtime>::test_timeout_at().await;
            Suite::<Runtime>::test_instant().await;
            Suite::<Runtime>::test_instant_arithmetic().await;
            Suite::<Runtime>::test_instant_sub_instant().await;
            Suite::<Runtime>::test_instant_saturating_duration_since().await;
        };
        let mut suite = Box::pin(suite);
        std::future::poll_fn(|cx| with_current_env(&env, || suite.as_mut().poll(cx))).await;
        assert!(counting.sleeps.load(Ordering::Relaxed) >= 4);
        assert!(counting.spawns.load(Ordering::Relaxed) >= 10);
        let blocking = with_current_env(&env, || Runtime::spawn_blocking(|| 7));
        assert_eq!(blocking.await.unwrap(), 7);
    }
}
