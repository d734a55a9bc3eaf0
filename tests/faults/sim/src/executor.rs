//! Runs every task of a simulation in one thread.
//!
//! Each step polls one randomly chosen ready task. A step takes a little virtual time; when no task is ready, time jumps to
//! the next timer. Observer tasks run first and take no time. Each task belongs to one run of a simulated process (a
//! node, a gateway, or the driver). Killing the process drops all its tasks at once; leftover handles of that run cannot
//! start new ones.
//!
//! Invariant: the steps depend only on the seed and on what the tasks do, not on the order in which tasks are woken within
//! one step.

mod panics;
mod shared;

use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use futures_util::FutureExt as _;
use quorate_link::env::{Env, with_current_env};
use tokio::sync::oneshot;

use crate::env::{SimClock, SimRandom, SimSpawner};
use crate::prng::{Prng, mix};
pub use panics::Panic;
use shared::{Picked, Process};
pub(crate) use shared::{Priority, Shared};

/// A simulated process: a node, a gateway, or the driver.
pub type ProcessId = u64;

/// The driver of the simulation.
pub const DRIVER: ProcessId = 0;

/// One run of a process, from its first task until it is killed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ProcessRun {
    pub(crate) process: ProcessId,
    pub(crate) number: u64,
}

/// A task panicked.
#[derive(Clone, Debug, thiserror::Error)]
#[error("task {task:?} of process {process} panicked after {at:?}: {panic}")]
pub struct TaskPanicked {
    /// The process of the task.
    pub process: ProcessId,
    /// Name of the task.
    pub task: &'static str,
    /// Virtual time.
    pub at: Duration,
    /// Message and location.
    pub panic: Panic,
}

/// Starts, pauses and kills processes; can be used inside a task. Cheap to clone.
#[derive(Clone)]
pub struct Tasks {
    shared: Arc<Shared>,
}

impl Tasks {
    /// The environment of a process. Starts the process if it is not running. Tasks spawned with it belong to this run.
    #[must_use]
    pub fn env(&self, process: ProcessId) -> Env {
        let env = self.shared.env_of(process, |run, prng, clock| Env {
            clock: Arc::new(SimClock::new(Arc::clone(&self.shared), clock)),
            random: Arc::new(SimRandom::new(prng)),
            spawner: Arc::new(SimSpawner::new(Arc::clone(&self.shared), run)),
        });
        Env::clone(&env)
    }

    /// Kills a process: drops all its tasks except the one that calls this.
    pub fn kill(&self, process: ProcessId) {
        let Some((Process { env, .. }, tasks)) = self.shared.end(process) else {
            return;
        };
        for task in tasks {
            with_current_env(&env, || drop(task));
        }
    }

    /// Starts a task that is polled as soon as it is woken, before all others, and takes no virtual time. It sees every
    /// change that it waits for, and does not influence the run. Does nothing if the process is not running.
    pub fn spawn_observer(
        &self,
        process: ProcessId,
        name: &'static str,
        look: impl Future<Output = ()> + Send + 'static,
    ) {
        if let Some(run) = self.shared.run(process) {
            self.shared
                .spawn(name, run, Priority::Observer, look.boxed());
        }
    }

    /// Stops polling the tasks of a process, as `SIGSTOP` would.
    pub fn pause(&self, process: ProcessId) {
        self.shared.pause(process);
    }

    /// Resumes a paused process.
    pub fn resume(&self, process: ProcessId) {
        self.shared.resume(process);
    }

    /// Sets the clock of a process: its wall clock differs by `skew_ms` from the driver's, and it runs `drift_ppm`
    /// millionths faster. The drift applies from the next start on.
    pub fn set_clock(&self, process: ProcessId, skew_ms: i64, drift_ppm: i32) {
        let clock = self.shared.clock(process);
        clock.set_skew_ms(skew_ms);
        self.shared.set_clock(process, clock.with_drift(drift_ppm));
    }

    /// How often the wall clock of a process was read.
    #[must_use]
    pub fn clock_reads(&self, process: ProcessId) -> u64 {
        self.shared.clock(process).reads()
    }

    /// Moves the wall clock of a process.
    pub fn jump_clock(&self, process: ProcessId, by_ms: i64) {
        self.shared.clock(process).jump(by_ms);
    }
}

/// The executor; see the module.
pub struct Executor {
    shared: Arc<Shared>,
    prng: Prng,
    steps: u64,
    trace: u64,
}

/// Virtual time of one step.
const STEP_NS_MIN: u64 = 500;
const STEP_NS_MAX: u64 = 20_000;

impl Executor {
    /// An executor without tasks. Its virtual time starts at this wall-clock time.
    #[must_use]
    pub fn new(seed: u64, start_unix_ms: i64) -> Self {
        let mut prng = Prng::new(seed);
        Self {
            shared: Arc::new(Shared::new(prng.fork("lives"), start_unix_ms)),
            prng,
            steps: 0,
            trace: seed,
        }
    }

    /// A handle for starting and killing processes.
    #[must_use]
    pub fn tasks(&self) -> Tasks {
        Tasks {
            shared: Arc::clone(&self.shared),
        }
    }

    /// Virtual time since the start.
    #[must_use]
    pub fn now(&self) -> Duration {
        Duration::from_nanos(self.shared.now_ns())
    }

    /// Number of steps.
    #[must_use]
    pub fn steps(&self) -> u64 {
        self.steps
    }

    /// A hash of the time, task and process of every step.
    #[must_use]
    pub fn trace(&self) -> u64 {
        self.trace
    }

    /// Polls one task, or advances time to the next timer. False: no task will ever be ready again.
    ///
    /// # Errors
    /// The task panicked.
    pub fn step(&mut self) -> Result<bool, TaskPanicked> {
        self.shared.fire_due();
        let prng = &mut self.prng;
        match self.shared.pick(|ready| prng.index(ready)) {
            Some(picked) => self.run(picked).map(|()| true),
            None => Ok(self.shared.jump_to_next_timer()),
        }
    }

    /// Runs for this long. False: no task will ever be ready again.
    ///
    /// # Errors
    /// A task panicked.
    pub fn run_for(&mut self, duration: Duration) -> Result<bool, TaskPanicked> {
        let deadline = self.now() + duration;
        while self.now() < deadline {
            if !self.step()? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Runs until a new task of a process has ended, and returns its result.
    ///
    /// # Panics
    /// A task panicked, or the new task can never end.
    pub fn block_on<T: Send + 'static>(
        &mut self,
        process: ProcessId,
        work: impl Future<Output = T> + Send + 'static,
    ) -> T {
        let (sender, mut done) = oneshot::channel();
        let work = work.map(|result| _ = sender.send(result));
        self.tasks().env(process).spawn("work", work);
        loop {
            if let Ok(result) = done.try_recv() {
                return result;
            }
            assert!(self.step().expect("no task panics"), "the work ends");
        }
    }

    fn run(&mut self, picked: Picked) -> Result<(), TaskPanicked> {
        let Picked {
            id,
            name,
            run,
            env,
            waker,
            priority,
            mut future,
        } = picked;
        self.steps += 1;
        let step = self.shared.now_ns() ^ id.number().rotate_left(40) ^ run.process.rotate_left(20);
        self.trace = mix(self.trace ^ step).wrapping_add(self.steps);
        let mut context = Context::from_waker(&waker);
        let polled =
            panics::catch(|| with_current_env(&env, || future.as_mut().poll(&mut context)));
        match polled {
            Ok(Poll::Pending) => {
                if let Some(killed) = self.shared.put_back(id, future) {
                    // The task has killed its own process.
                    with_current_env(&env, || drop(killed));
                }
            }
            Ok(Poll::Ready(())) => {
                with_current_env(&env, || drop(future));
                self.shared.forget(id);
            }
            Err(panic) => {
                // Dropping it could panic again.
                std::mem::forget(future);
                return Err(TaskPanicked {
                    process: run.process,
                    task: name,
                    at: self.now(),
                    panic,
                });
            }
        }
        if priority == Priority::Normal {
            let cost = self.prng.between(STEP_NS_MIN, STEP_NS_MAX);
            self.shared.pass(cost);
        }
        Ok(())
    }
}

impl Drop for Executor {
    /// Tasks refer to each other and to `shared`, so each process is killed explicitly.
    fn drop(&mut self) {
        let tasks = self.tasks();
        for process in self.shared.processes() {
            tasks.kill(process);
        }
    }
}

#[cfg(test)]
mod tests;
