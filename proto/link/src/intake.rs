//! In which order a server without idle processor time reads its connections.
//!
//! Reading a call costs almost as much as serving it. A server that read whatever has arrived would, under overload, only read, and
//! its calls in progress would wait behind all new ones. So only some reads begin in each round of the runtime's tasks, as many as
//! keep that round short. The other connections wait unread, which costs nothing. Their classes share the reads by weight.
//! Unless the server sets other weights, all classes have the same, and new connections a quarter of that.

mod queue;
#[cfg(test)]
mod tests;

use std::{
    collections::BTreeMap,
    fmt,
    future::poll_fn,
    sync::Arc,
    task::{Context, Poll, Wake, Waker, ready},
    time::Duration,
};

use parking_lot::{Mutex, MutexGuard};
use tokio::{net::TcpStream, sync::Notify};

use crate::{env::Env, limits};
use queue::{Queue, Waiting};

/// In the answer to a sale, from an overloaded gateway: the milliseconds for which the terminal should begin no visit.
pub const PAUSE_HEADER: &str = "quorate-pause-ms";

/// In the answer to a sale or in an error, from a gateway that rejects uploads: the milliseconds for which the terminal should send no slips.
pub const UPLOAD_PAUSE_HEADER: &str = "quorate-upload-pause-ms";

/// Gives turns to the connections of one process. [`Intake::run`] must run for as long as they do.
pub struct Intake {
    state: Mutex<State>,
    /// Notified when the reads of a round are used up.
    exhausted: Notify,
    env: Env,
}

/// One connection of an [`Intake`]. Clones are the same connection.
#[derive(Clone)]
pub struct Inlet {
    intake: Arc<Intake>,
    reader: Arc<Mutex<Reader>>,
    /// Wakes an [`Arrival`].
    arrival: Waker,
}

/// Asks for a turn when bytes arrive. If the socket woke the connection's task, that would run all of HTTP only to join a queue.
struct Arrival {
    intake: Arc<Intake>,
    reader: Arc<Mutex<Reader>>,
}

/// How late a read has begun.
#[derive(Clone, Copy, Debug, Default)]
#[non_exhaustive]
pub struct ReadWait {
    /// The time for which its bytes have waited.
    pub own: Duration,
    /// The same for the oldest bytes of its class. Deferred ones count with their wait until then.
    pub class: Duration,
}

/// What an [`Intake`] has to do, for work that should use only the time that is left.
#[derive(Clone, Copy, Debug, Default)]
#[non_exhaustive]
pub struct Activity {
    /// The reads that have begun so far. A handshake counts as several.
    pub reads_total: u64,
    /// Whether further reads must wait for the next round.
    pub is_exhausted: bool,
    /// When a round last took too long, by the monotonic clock.
    pub slow_round_at: Option<Duration>,
    /// The accepted connections whose handshake has not begun.
    pub handshakes_waiting: usize,
}

/// `None`: connections whose class is not known yet. Handshakes wait there too, so they slow down while the connections that they have
/// made are not read.
type Class = Option<u64>;

/// Invariant: readers wait only while `credit` is 0.
struct State {
    /// The reads of this round.
    reads: u32,
    /// Those that may still begin.
    credit: u32,
    queues: BTreeMap<Class, Queue>,
    /// The `served` of the queue that had the last turn. A class that was idle starts from here.
    level: f64,
    /// Waits count up to the last round that has passed a reader over, because a pause of the whole process is no overload.
    last_round_at: Duration,
    slow_round_at: Option<Duration>,
    /// The reads that began in earlier rounds.
    reads_before: u64,
    handshakes_waiting: usize,
    /// See [`Intake::slow_handshakes`].
    handshakes_slow_until: Duration,
}

#[derive(Default)]
struct Reader {
    class: Class,
    turn: Turn,
    /// The task that has last tried to read.
    task: Option<Waker>,
    /// When it last got a turn after waiting, by the monotonic clock.
    last_wait: (Duration, ReadWait),
    /// Whether its next read goes ahead of the others of its class.
    goes_first: bool,
    /// Its latest reads in a row that did.
    reads_ahead: u8,
    is_deferrable: bool,
    is_deferred: bool,
}

#[derive(Default, PartialEq, Eq)]
enum Turn {
    #[default]
    Idle,
    Waiting,
    Granted,
}

impl Intake {
    /// An intake without connections.
    #[must_use]
    pub fn new(env: Env) -> Arc<Self> {
        let state = State {
            reads: limits::READS_PER_ROUND_MIN,
            credit: limits::READS_PER_ROUND_MIN,
            queues: BTreeMap::new(),
            level: 0.0,
            last_round_at: Duration::ZERO,
            slow_round_at: None,
            reads_before: 0,
            handshakes_waiting: 0,
            handshakes_slow_until: Duration::ZERO,
        };
        Arc::new(Self {
            state: Mutex::new(state),
            exhausted: Notify::new(),
            env,
        })
    }

    /// For a new connection.
    #[must_use]
    pub fn inlet(self: &Arc<Self>) -> Inlet {
        let reader = Arc::default();
        let arrival = Arrival {
            intake: self.clone(),
            reader: Arc::clone(&reader),
        };
        Inlet {
            intake: self.clone(),
            reader,
            arrival: Arc::new(arrival).into(),
        }
    }

    /// Begins the rounds. Never returns.
    pub async fn run(self: Arc<Self>) {
        self.run_with(tokio::task::yield_now).await;
    }

    /// The same on another executor. `round` returns when each task that was ready has run once.
    #[doc(hidden)]
    pub async fn run_with<Round: Future>(&self, round: impl Fn() -> Round) {
        loop {
            self.exhausted.notified().await;
            let began_at = self.env.monotonic();
            round().await;
            let (mut state, now) = (self.state.lock(), self.env.monotonic());
            let reads = if now > began_at + limits::ROUND_TIME_TARGET {
                state.slow_round_at = Some(now);
                limits::READS_PER_ROUND_MIN.max(state.reads * 3 / 4)
            } else {
                let readers_wait = state.queues.values().any(Queue::has_readers);
                limits::READS_PER_ROUND_MAX.min(state.reads + u32::from(readers_wait))
            };
            state.begin_round(reads, now);
            if state.credit == 0 {
                self.exhausted.notify_one();
            }
        }
    }

    /// The longest time for which a connection has been waiting to be read.
    #[must_use]
    pub fn longest_wait(&self) -> Duration {
        let state = self.state.lock();
        let waits = state.queues.values().map(|it| it.wait(state.last_round_at));
        waits.max().unwrap_or_default()
    }

    /// Sets the shares of some classes, in relation to the others. `None` is the class of new connections.
    #[doc(hidden)]
    pub fn set_weights(&self, weights: impl IntoIterator<Item = (Option<u64>, f64)>) {
        let mut state = self.state.lock();
        for (class, weight) in weights {
            state.queue(class).weight = weight;
        }
    }

    /// Waits until work may begin that costs as much as so many reads.
    #[doc(hidden)]
    pub async fn turn(self: &Arc<Self>, class: Option<u64>, reads: u32) {
        let inlet = self.inlet();
        inlet.reader.lock().class = class;
        poll_fn(|cx| inlet.poll_turn(reads, cx)).await;
    }

    /// What it has to do at this moment.
    #[must_use]
    pub fn activity(&self) -> Activity {
        let state = self.state.lock();
        Activity {
            reads_total: state.reads_total(),
            is_exhausted: state.credit == 0,
            slow_round_at: state.slow_round_at,
            handshakes_waiting: state.handshakes_waiting,
        }
    }

    /// Until this monotonic time, gives handshakes only their least share, even if no reader waits. The time that they would take is
    /// then left for calls, also in other processes of this machine.
    pub fn slow_handshakes(&self, until: Duration) {
        self.state.lock().handshakes_slow_until = until;
    }

    #[doc(hidden)]
    pub fn set_handshakes_waiting(&self, count: usize) {
        self.state.lock().handshakes_waiting = count;
    }

    /// Waits until TLS handshakes may begin, and returns how many.
    #[doc(hidden)]
    pub async fn handshake_turn(self: &Arc<Self>) -> u32 {
        let reads = || self.state.lock().reads_total();
        let is_slowed = || self.env.monotonic() < self.state.lock().handshakes_slow_until;
        let due = reads() + limits::READS_PER_SLOWED_HANDSHAKE;
        while is_slowed() && reads() < due {
            self.env.sleep(limits::ROUND_TIME_TARGET).await;
        }
        let handshakes = if is_slowed() {
            1
        } else {
            self.state.lock().handshakes_at_once()
        };
        self.turn(None, handshakes * limits::READS_PER_HANDSHAKE)
            .await;
        handshakes
    }

    /// Gives a connection its turn, or puts it into its queue, unless it has asked already.
    fn ask<'a>(&self, connection: &'a Arc<Mutex<Reader>>, cost: u32) -> MutexGuard<'a, Reader> {
        // In the same order as a round locks them.
        let (mut state, mut reader) = (self.state.lock(), connection.lock());
        if reader.turn != Turn::Idle {
            return reader;
        }
        let goes_first = std::mem::take(&mut reader.goes_first);
        reader.reads_ahead = if goes_first {
            reader.reads_ahead + 1
        } else {
            0
        };
        if state.credit > 0 {
            state.credit = state.credit.saturating_sub(cost);
            if state.credit == 0 {
                self.exhausted.notify_one();
            }
            reader.turn = Turn::Granted;
            return reader;
        }
        let (level, now) = (state.level, self.env.monotonic());
        let queue = state.queue(reader.class);
        queue.served = queue.served.max(level);
        let waiting = Waiting {
            reader: connection.clone(),
            cost,
            since: now,
        };
        queue.push(waiting, &reader);
        reader.turn = Turn::Waiting;
        reader
    }
}

impl Wake for Arrival {
    fn wake(self: Arc<Self>) {
        let reader = self.intake.ask(&self.reader, 1);
        if reader.turn == Turn::Granted {
            reader.wake();
        }
    }
}

impl Inlet {
    /// Call it before each read, and read with the context that it returns. Ready at once if nothing has arrived on the socket.
    pub fn poll_read_turn(&self, socket: &TcpStream, cx: &Context<'_>) -> Poll<Context<'_>> {
        // First, because bytes can arrive on another thread.
        self.reader.lock().set_task(cx);
        let mut arrival = Context::from_waker(&self.arrival);
        if socket.poll_read_ready(&mut arrival).is_ready() {
            ready!(self.poll_turn(1, cx));
        }
        Poll::Ready(arrival)
    }

    /// From now on, it shares its reads with the other connections of this class. Classes are never forgotten, so they must be few.
    pub fn set_class(&self, class: u64) {
        self.reader.lock().class = Some(class);
    }

    /// Lets its next read go ahead of the others of its class, because it continues work that has begun. Only a few reads in a row do.
    pub fn go_first(&self) {
        let mut reader = self.reader.lock();
        reader.goes_first = reader.reads_ahead < limits::READS_AHEAD_MAX;
    }

    /// Notes that its client understands [deferrals](crate::deferral). Only for HTTP/2.
    pub fn allow_deferral(&self) {
        self.reader.lock().is_deferrable = true;
    }

    #[doc(hidden)]
    #[must_use]
    pub fn is_deferred(&self) -> bool {
        self.reader.lock().is_deferred
    }

    /// How long the bytes that were just read have waited for their turn.
    #[must_use]
    pub fn waited(&self) -> ReadWait {
        let (ended_at, waited) = self.reader.lock().last_wait;
        if self.intake.env.monotonic() > ended_at + limits::READ_WAIT_KEPT {
            return ReadWait::default();
        }
        waited
    }

    /// Asks for a turn that costs so many reads.
    #[doc(hidden)]
    pub fn poll_turn(&self, cost: u32, cx: &Context<'_>) -> Poll<()> {
        let mut reader = self.intake.ask(&self.reader, cost);
        if reader.turn == Turn::Granted {
            reader.turn = Turn::Idle;
            return Poll::Ready(());
        }
        reader.set_task(cx);
        Poll::Pending
    }
}

impl State {
    fn queue(&mut self, class: Class) -> &mut Queue {
        let weight = class.map_or(limits::NEW_CONNECTIONS_WEIGHT, |_| limits::CLASS_WEIGHT);
        let queue = self.queues.entry(class);
        queue.or_insert_with(|| Queue::new(weight))
    }

    fn reads_total(&self) -> u64 {
        self.reads_before + u64::from(self.reads - self.credit)
    }

    /// Connections that wait begin together, even if the rounds are short. Each step then finds its code in the processor's caches.
    fn handshakes_at_once(&self) -> u32 {
        let waiting = self.handshakes_waiting.min(limits::HANDSHAKES_TOGETHER) as u32;
        waiting.max(self.reads / limits::READS_PER_ROUND_MIN)
    }

    fn begin_round(&mut self, reads: u32, now: Duration) {
        self.reads_before = self.reads_total();
        (self.reads, self.credit) = (reads, reads);
        for queue in self.queues.values_mut() {
            queue.forget_closed();
            queue.defer_late(self.last_round_at);
        }
        while self.credit > 0 && self.grant_next(now).is_some() {}
        self.last_round_at = now;
    }

    /// `None`: no reader waits.
    fn grant_next(&mut self, now: Duration) -> Option<()> {
        let waiting = self.queues.values_mut().filter(|it| it.has_readers());
        let queue = waiting.min_by(|one, other| one.served.total_cmp(&other.served))?;
        let class = queue.wait(self.last_round_at);
        let next = queue.pop(now)?;
        let own = self.last_round_at.saturating_sub(next.since);
        self.credit = self.credit.saturating_sub(next.cost);
        self.level = queue.served;
        queue.served += f64::from(next.cost) / queue.weight;
        let mut reader = next.reader.lock();
        reader.is_deferred = false;
        reader.last_wait = (now, ReadWait { own, class });
        reader.turn = Turn::Granted;
        reader.wake();
        Some(())
    }
}

impl Reader {
    /// Wakes its task, which sends the notice.
    fn defer(&mut self) {
        self.is_deferred = true;
        self.wake();
    }

    fn set_task(&mut self, cx: &Context<'_>) {
        match &mut self.task {
            Some(task) => task.clone_from(cx.waker()),
            None => self.task = Some(cx.waker().clone()),
        }
    }

    fn wake(&self) {
        self.task.iter().for_each(Waker::wake_by_ref);
    }
}

impl fmt::Debug for Inlet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Inlet").finish_non_exhaustive()
    }
}
