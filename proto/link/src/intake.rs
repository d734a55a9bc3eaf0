//! In which order a server without idle processor time reads its connections.
//!
//! Reading a call costs almost as much as serving it. A server that read whatever has arrived would, under overload, only read, and
//! its calls in progress would wait behind all new ones. So only some reads begin in each round of the runtime's tasks, as many as
//! keep that round short. The other connections wait unread, which costs nothing. Their classes get equal shares of the reads.
//!
//! A class is read in the order of arrival. If it falls so far behind that its clients give up, the newest go first: they still wait.

#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeMap, VecDeque},
    fmt,
    future::poll_fn,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    task::{Context, Poll, Waker},
    time::Duration,
};

use tokio::{net::TcpStream, sync::Notify};

use crate::{env::Env, limits};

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
}

#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
enum Class {
    Handshakes,
    #[default]
    Unknown,
    Known(u64),
}

/// Invariant: readers wait only while `credit` is 0.
struct State {
    /// Reads that may still begin in this round.
    credit: u32,
    queues: BTreeMap<Class, Queue>,
    /// The `served` of the queue that had the last turn. A class that was idle starts from here.
    level: u64,
    /// Waits count up to the last round that has passed a reader over, because a pause of the whole process is no overload.
    last_round_at: Duration,
}

#[derive(Default)]
struct Queue {
    /// Each with its cost in reads, and the monotonic time since which it waits.
    readers: VecDeque<(Arc<Mutex<Reader>>, u32, Duration)>,
    served: u64,
}

#[derive(Default)]
struct Reader {
    class: Class,
    turn: Turn,
    /// When it last got a turn after waiting, by the monotonic clock, and how long it had waited.
    last_wait: (Duration, Duration),
}

#[derive(Default)]
enum Turn {
    #[default]
    Idle,
    Waiting(Waker),
    Granted,
}

impl Intake {
    /// An intake without connections.
    #[must_use]
    pub fn new(env: Env) -> Arc<Self> {
        let state = State {
            credit: limits::READS_PER_ROUND_MIN,
            queues: BTreeMap::new(),
            level: 0,
            last_round_at: Duration::ZERO,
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
        Inlet {
            intake: self.clone(),
            reader: Arc::default(),
        }
    }

    /// Begins the rounds. Never returns.
    pub async fn run(self: Arc<Self>) {
        let mut reads = limits::READS_PER_ROUND_MIN;
        loop {
            self.exhausted.notified().await;
            let began_at = self.env.monotonic();
            tokio::task::yield_now().await;
            let (mut state, now) = (lock(&self.state), self.env.monotonic());
            if now > began_at + limits::ROUND_TIME_TARGET {
                reads = limits::READS_PER_ROUND_MIN.max(reads * 3 / 4);
            } else if state.queues.values().any(|it| !it.readers.is_empty()) {
                reads = limits::READS_PER_ROUND_MAX.min(reads + 1);
            }
            state.begin_round(reads, now);
            if state.credit == 0 {
                self.exhausted.notify_one();
            }
        }
    }

    /// The longest time for which a connection has been waiting to be read.
    #[must_use]
    pub fn longest_wait(&self) -> Duration {
        let state = lock(&self.state);
        let oldest = state.queues.values().filter_map(|it| it.readers.front());
        let waits = oldest.map(|(_, _, since)| state.last_round_at.saturating_sub(*since));
        waits.max().unwrap_or_default()
    }

    /// Waits until a TLS handshake may begin.
    pub(crate) async fn handshake_turn(self: &Arc<Self>) {
        let inlet = self.inlet();
        lock(&inlet.reader).class = Class::Handshakes;
        poll_fn(|cx| inlet.poll_turn(limits::READS_PER_HANDSHAKE, cx)).await;
    }
}

impl Inlet {
    /// Call it before each read. Ready at once if nothing has arrived on the socket.
    pub fn poll_read_turn(&self, socket: &TcpStream, cx: &mut Context<'_>) -> Poll<()> {
        match socket.poll_read_ready(cx) {
            Poll::Ready(_) => self.poll_turn(1, cx),
            Poll::Pending => Poll::Ready(()),
        }
    }

    /// From now on, it shares its reads with the other connections of this class. Classes are never forgotten, so they must be few.
    pub fn set_class(&self, class: u64) {
        lock(&self.reader).class = Class::Known(class);
    }

    /// How long the bytes that were just read have waited for their turn.
    #[must_use]
    pub fn waited(&self) -> Duration {
        let (ended_at, waited) = lock(&self.reader).last_wait;
        if self.intake.env.monotonic() > ended_at + limits::READ_WAIT_KEPT {
            return Duration::ZERO;
        }
        waited
    }

    fn poll_turn(&self, cost: u32, cx: &Context<'_>) -> Poll<()> {
        // In the same order as a round locks them.
        let (mut state, mut reader) = (lock(&self.intake.state), lock(&self.reader));
        match std::mem::take(&mut reader.turn) {
            Turn::Granted => return Poll::Ready(()),
            Turn::Idle if state.credit > 0 => {
                state.credit = state.credit.saturating_sub(cost);
                if state.credit == 0 {
                    self.intake.exhausted.notify_one();
                }
                return Poll::Ready(());
            }
            Turn::Idle => {
                let (level, now) = (state.level, self.intake.env.monotonic());
                let queue = state.queues.entry(reader.class).or_default();
                queue.served = queue.served.max(level);
                queue.readers.push_back((self.reader.clone(), cost, now));
            }
            Turn::Waiting(_) => {}
        }
        reader.turn = Turn::Waiting(cx.waker().clone());
        Poll::Pending
    }
}

impl State {
    fn begin_round(&mut self, reads: u32, now: Duration) {
        self.credit = reads;
        while self.credit > 0 && self.grant_next(now).is_some() {}
        self.last_round_at = now;
    }

    /// `None`: no reader waits.
    fn grant_next(&mut self, now: Duration) -> Option<()> {
        let waiting = self.queues.iter_mut().filter(|it| !it.1.readers.is_empty());
        let (class, queue) = waiting.min_by_key(|it| it.1.served)?;
        let is_fresh = |(_, _, since): &mut (_, _, Duration)| now < *since + limits::READ_WAIT_MAX;
        let oldest = queue.readers.pop_front_if(is_fresh);
        let (reader, cost, since) = oldest.or_else(|| queue.readers.pop_back())?;
        self.credit = self.credit.saturating_sub(cost);
        self.level = queue.served;
        queue.served += u64::from(match class {
            Class::Known(_) => cost,
            Class::Handshakes | Class::Unknown => cost * limits::UNKNOWN_CLIENTS_PART,
        });
        let mut reader = lock(&reader);
        reader.last_wait = (now, self.last_round_at.saturating_sub(since));
        if let Turn::Waiting(waker) = std::mem::replace(&mut reader.turn, Turn::Granted) {
            waker.wake();
        }
        Some(())
    }
}

impl fmt::Debug for Inlet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Inlet").finish_non_exhaustive()
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    // No code panics while it holds one of these locks.
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
