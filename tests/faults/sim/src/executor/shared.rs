//! State shared by tasks and the executor: tasks, ready tasks, timers, virtual time.
//!
//! The lock is only needed because `Env` must be `Send`: everything runs in one thread. Invariant: no future or waker is
//! dropped or woken while the lock is held.

use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Arc, Weak};
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;

use futures_util::future::BoxFuture;
use parking_lot::{Mutex, MutexGuard};
use quorate_link::env::Env;

use super::{ProcessId, ProcessRun};
use crate::env::ClockShape;
use crate::prng::Prng;

/// Never used twice in one run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct TaskId(u64);

impl TaskId {
    pub(super) fn number(self) -> u64 {
        self.0
    }
}

/// A timer: its time, and a unique number.
type TimerKey = (u64, u64);

type TaskFuture = BoxFuture<'static, ()>;

struct Task {
    name: &'static str,
    run: ProcessRun,
    flag: Arc<TaskWaker>,
    waker: Waker,
    priority: Priority,
    /// Absent while it is being polled.
    future: Option<TaskFuture>,
}

/// When a ready task is polled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Priority {
    /// When it is chosen at random. Takes virtual time.
    Normal,
    /// Before all normal tasks. Takes no virtual time.
    Observer,
}

/// The task to poll next.
pub(super) struct Picked {
    pub(super) id: TaskId,
    pub(super) name: &'static str,
    pub(super) run: ProcessRun,
    pub(super) env: Arc<Env>,
    pub(super) waker: Waker,
    pub(super) priority: Priority,
    pub(super) future: TaskFuture,
}

/// A running process.
pub(super) struct Process {
    run: ProcessRun,
    pub(super) env: Arc<Env>,
}

/// Clock reads of one step; no valid step comes near it.
const CLOCK_READS_MAX: u32 = 1_000_000;

pub(crate) struct Shared {
    start_unix_ms: i64,
    inner: Mutex<Inner>,
    /// Clock reads of the current step.
    clock_reads: AtomicU32,
    /// Tasks woken since the last step.
    woken: Arc<Mutex<Vec<TaskId>>>,
}

struct Inner {
    now_ns: u64,
    prng: Prng,
    clocks: BTreeMap<ProcessId, ClockShape>,
    processes: BTreeMap<ProcessId, Process>,
    runs_started: u64,
    tasks: BTreeMap<TaskId, Task>,
    tasks_made: u64,
    /// Ready tasks, by id: the order in which they were woken must not matter.
    ready: Vec<TaskId>,
    /// Ready observers.
    observers: BTreeSet<TaskId>,
    paused: BTreeSet<ProcessId>,
    /// Ready tasks of paused processes.
    parked: Vec<TaskId>,
    timers: BTreeMap<TimerKey, Waker>,
    timers_made: u64,
}

impl Inner {
    fn make_ready(&mut self, id: TaskId) {
        match self.tasks.get(&id).map(|task| task.priority) {
            Some(Priority::Normal) => {
                if let Err(at) = self.ready.binary_search(&id) {
                    self.ready.insert(at, id);
                }
            }
            Some(Priority::Observer) => {
                self.observers.insert(id);
            }
            None => {}
        }
    }
}

impl Shared {
    pub(super) fn new(prng: Prng, start_unix_ms: i64) -> Self {
        Self {
            start_unix_ms,
            clock_reads: AtomicU32::new(0),
            inner: Mutex::new(Inner {
                now_ns: 0,
                prng,
                clocks: BTreeMap::new(),
                processes: BTreeMap::new(),
                runs_started: 0,
                tasks: BTreeMap::new(),
                tasks_made: 0,
                ready: Vec::new(),
                observers: BTreeSet::new(),
                paused: BTreeSet::new(),
                parked: Vec::new(),
                timers: BTreeMap::new(),
                timers_made: 0,
            }),
            woken: Arc::default(),
        }
    }

    fn inner(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock()
    }

    pub(crate) fn now_ns(&self) -> u64 {
        self.inner().now_ns
    }

    /// The virtual time, for a task.
    ///
    /// # Panics
    /// The task has read the clock so often in one step that it must be in an endless loop.
    pub(crate) fn task_now_ns(&self) -> u64 {
        let reads = self.clock_reads.fetch_add(1, Ordering::Relaxed);
        assert!(reads < CLOCK_READS_MAX, "the task does not yield");
        self.now_ns()
    }

    /// Wall-clock time at the start, Unix milliseconds.
    pub(crate) fn start_unix_ms(&self) -> i64 {
        self.start_unix_ms
    }

    pub(super) fn clock(&self, process: ProcessId) -> ClockShape {
        self.inner().clocks.entry(process).or_default().clone()
    }

    pub(super) fn set_clock(&self, process: ProcessId, clock: ClockShape) {
        self.inner().clocks.insert(process, clock);
    }

    /// The environment of a process. If it is not running, it is started with the environment that `make` returns.
    pub(super) fn env_of(
        &self,
        process: ProcessId,
        make: impl FnOnce(ProcessRun, Prng, ClockShape) -> Env,
    ) -> Arc<Env> {
        let mut inner = self.inner();
        if let Some(running) = inner.processes.get(&process) {
            return Arc::clone(&running.env);
        }
        inner.runs_started += 1;
        let number = inner.runs_started;
        let run = ProcessRun { process, number };
        let prng = inner.prng.fork(&process.to_string());
        let clock = inner.clocks.entry(process).or_default().clone();
        let env = Arc::new(make(run, prng, clock));
        let running = Process {
            run,
            env: Arc::clone(&env),
        };
        inner.processes.insert(process, running);
        env
    }

    /// Removes a process. Returns it with its tasks, which the caller drops.
    pub(super) fn end(&self, process: ProcessId) -> Option<(Process, Vec<TaskFuture>)> {
        let mut inner = self.inner();
        let inner = &mut *inner;
        let removed = inner.processes.remove(&process)?;
        inner.paused.remove(&process);
        let mut futures = Vec::new();
        let dead = inner
            .tasks
            .extract_if(.., |_, task| task.run.process == process);
        for (_, task) in dead {
            futures.extend(task.future);
        }
        let tasks = &inner.tasks;
        inner.ready.retain(|id| tasks.contains_key(id));
        inner.observers.retain(|id| tasks.contains_key(id));
        inner.parked.retain(|id| tasks.contains_key(id));
        Some((removed, futures))
    }

    pub(super) fn processes(&self) -> Vec<ProcessId> {
        self.inner().processes.keys().copied().collect()
    }

    pub(super) fn pause(&self, process: ProcessId) {
        self.inner().paused.insert(process);
    }

    pub(super) fn resume(&self, process: ProcessId) {
        let mut inner = self.inner();
        if inner.paused.remove(&process) {
            for id in std::mem::take(&mut inner.parked) {
                inner.make_ready(id);
            }
        }
    }

    /// The current run of a process.
    pub(super) fn run(&self, process: ProcessId) -> Option<ProcessRun> {
        let inner = self.inner();
        inner.processes.get(&process).map(|running| running.run)
    }

    /// Starts a task, unless its run has ended.
    pub(crate) fn spawn(
        &self,
        name: &'static str,
        run: ProcessRun,
        priority: Priority,
        future: TaskFuture,
    ) {
        let mut inner = self.inner();
        let current = inner.processes.get(&run.process);
        if current.is_none_or(|running| running.run != run) {
            drop(inner);
            drop(future);
            return;
        }
        inner.tasks_made += 1;
        let id = TaskId(inner.tasks_made);
        let flag = Arc::new(TaskWaker {
            id,
            woken_tasks: Arc::downgrade(&self.woken),
            woken: AtomicBool::new(true),
        });
        let task = Task {
            name,
            run,
            waker: Waker::from(Arc::clone(&flag)),
            flag,
            priority,
            future: Some(future),
        };
        inner.tasks.insert(id, task);
        inner.make_ready(id);
    }

    /// Takes a ready task: an observer, or the normal task whose index `choose` returns for the number of them.
    pub(super) fn pick(&self, mut choose: impl FnMut(usize) -> usize) -> Option<Picked> {
        self.clock_reads.store(0, Ordering::Relaxed);
        let woken = std::mem::take(&mut *self.woken.lock());
        let mut inner = self.inner();
        let inner = &mut *inner;
        for id in woken {
            inner.make_ready(id);
        }
        while !inner.ready.is_empty() || !inner.observers.is_empty() {
            let id = match inner.observers.pop_first() {
                Some(id) => id,
                None => inner.ready.remove(choose(inner.ready.len())),
            };
            let Some(task) = inner.tasks.get_mut(&id) else {
                continue;
            };
            if inner.paused.contains(&task.run.process) {
                inner.parked.push(id);
                continue;
            }
            let Some(process) = inner.processes.get(&task.run.process) else {
                continue;
            };
            let Some(future) = task.future.take() else {
                continue;
            };
            // A wake-up from now on makes it ready again.
            task.flag.woken.store(false, Ordering::Relaxed);
            return Some(Picked {
                id,
                name: task.name,
                run: task.run,
                env: Arc::clone(&process.env),
                waker: task.waker.clone(),
                priority: task.priority,
                future,
            });
        }
        None
    }

    /// Stores a pending task. Returns it if its process was killed meanwhile.
    pub(super) fn put_back(&self, id: TaskId, future: TaskFuture) -> Option<TaskFuture> {
        match self.inner().tasks.get_mut(&id) {
            Some(task) => task.future.replace(future),
            None => Some(future),
        }
    }

    /// Removes a completed task.
    pub(super) fn forget(&self, id: TaskId) {
        let task = self.inner().tasks.remove(&id);
        drop(task);
    }

    /// Advances the virtual time.
    pub(super) fn pass(&self, ns: u64) {
        self.inner().now_ns += ns;
    }

    /// Wakes the tasks of expired timers.
    pub(super) fn fire_due(&self) {
        loop {
            let due = {
                let mut inner = self.inner();
                match inner.timers.first_key_value() {
                    Some(((at, _), _)) if *at <= inner.now_ns => inner.timers.pop_first(),
                    _ => None,
                }
            };
            match due {
                Some((_, waker)) => waker.wake(),
                None => return,
            }
        }
    }

    /// Advances the virtual time to the next timer; false if there is none.
    pub(super) fn jump_to_next_timer(&self) -> bool {
        let mut inner = self.inner();
        let next = inner.timers.first_key_value().map(|((at, _), _)| *at);
        if let Some(at) = next {
            inner.now_ns = inner.now_ns.max(at);
        }
        next.is_some()
    }

    /// Completes at this virtual time.
    pub(crate) fn sleep_until(self: &Arc<Self>, at_ns: u64) -> Sleep {
        Sleep {
            shared: Arc::clone(self),
            at_ns,
            timer: None,
        }
    }

    /// Completes after a random time up to `duration`.
    pub(crate) fn sleep_up_to(self: &Arc<Self>, duration: Duration) -> Sleep {
        let at_ns = {
            let mut inner = self.inner();
            let ns = u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX);
            inner.now_ns + inner.prng.below(ns)
        };
        self.sleep_until(at_ns)
    }
}

/// Wakes one task.
struct TaskWaker {
    id: TaskId,
    woken_tasks: Weak<Mutex<Vec<TaskId>>>,
    /// Woken since it was last polled.
    woken: AtomicBool,
}

impl Wake for TaskWaker {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        if !self.woken.swap(true, Ordering::Relaxed)
            && let Some(woken_tasks) = self.woken_tasks.upgrade()
        {
            woken_tasks.lock().push(self.id);
        }
    }
}

/// Completes at a virtual time.
pub(crate) struct Sleep {
    shared: Arc<Shared>,
    at_ns: u64,
    timer: Option<TimerKey>,
}

impl Future for Sleep {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        let (at_ns, shared) = (self.at_ns, Arc::clone(&self.shared));
        let replaced = {
            let mut inner = shared.inner();
            if inner.now_ns >= at_ns {
                return Poll::Ready(());
            }
            let known = self.timer.and_then(|key| inner.timers.get_mut(&key));
            match known {
                Some(waker) if waker.will_wake(cx.waker()) => None,
                Some(waker) => Some(std::mem::replace(waker, cx.waker().clone())),
                None => {
                    inner.timers_made += 1;
                    let key = (at_ns, inner.timers_made);
                    inner.timers.insert(key, cx.waker().clone());
                    self.timer = Some(key);
                    None
                }
            }
        };
        drop(replaced);
        Poll::Pending
    }
}

impl Drop for Sleep {
    fn drop(&mut self) {
        if let Some(key) = self.timer {
            let waker = self.shared.inner().timers.remove(&key);
            drop(waker);
        }
    }
}
