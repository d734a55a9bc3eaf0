//! The processor time of the servers. Each is a process with one thread, which runs its tasks in the order in which they became ready.
//! Processes on one core get equal time, as in Linux.

use std::{
    cell::RefCell,
    collections::{BTreeMap, VecDeque},
    time::Duration,
};

use futures_util::future::join_all;
use quorate_link::Env;
use tokio::sync::{Notify, oneshot};

/// A process keeps its core for at most this long.
const TIME_SLICE: Duration = Duration::from_millis(3);

pub(super) struct Processors {
    /// One for each process, or one for all.
    cores: Vec<Core>,
    env: Env,
}

#[derive(Default)]
struct Core {
    processes: RefCell<BTreeMap<usize, Process>>,
    has_work: Notify,
}

#[derive(Default)]
struct Process {
    used: Duration,
    /// The time that each still needs. Dropping its sender ends it.
    tasks: VecDeque<(Duration, oneshot::Sender<()>)>,
}

impl Processors {
    pub(super) fn new(cores: usize, env: Env) -> Self {
        let cores = (0..cores).map(|_| Core::default()).collect();
        Self { cores, env }
    }

    /// Never returns.
    pub(super) async fn run(&self) {
        join_all(self.cores.iter().map(|it| it.run(&self.env))).await;
    }

    /// Returns when a task of this process has had so much time.
    pub(super) async fn work(&self, process: usize, time: Duration) {
        let (core, (task, ended)) = (&self.cores[process % self.cores.len()], oneshot::channel());
        (core.processes.borrow_mut().entry(process).or_default())
            .tasks
            .push_back((time, task));
        core.has_work.notify_one();
        let _dropped = ended.await;
    }

    /// Returns when each task of this process that is ready has run once.
    pub(super) async fn round(&self, process: usize) {
        // The tasks that were just woken have yet to join the queue.
        self.env.sleep(Duration::ZERO).await;
        self.work(process, Duration::ZERO).await;
    }
}

impl Core {
    async fn run(&self, env: &Env) {
        let mut level = Duration::ZERO;
        loop {
            match self.next_slice(&mut level) {
                Some((time, _ends_afterwards)) => env.sleep(time).await,
                None => self.has_work.notified().await,
            }
        }
    }

    /// The time for which the process runs that has had the least, and its task if that ends then. A process saves no time while it
    /// is idle: it starts from the `level` of the others.
    fn next_slice(&self, level: &mut Duration) -> Option<(Duration, Option<oneshot::Sender<()>>)> {
        let mut processes = self.processes.borrow_mut();
        let ready = processes.values_mut().filter(|it| !it.tasks.is_empty());
        let process = ready.min_by_key(|it| it.used)?;
        let (left, _) = process.tasks.front_mut()?;
        let time = TIME_SLICE.min(*left);
        *left -= time;
        *level = process.used.max(*level);
        process.used = *level + time;
        let ended = process.tasks.pop_front_if(|it| it.0.is_zero());
        Some((time, ended.map(|it| it.1)))
    }
}
