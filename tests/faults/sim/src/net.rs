//! The simulated network: connections that deliver messages in order until they break.
//!
//! - The messages of one stream arrive in order and at most once.
//! - A stream that breaks still delivers some of the messages in flight, the oldest first. They can arrive after messages of
//!   a newer stream.
//! - A process that is down receives and sends nothing.
//! - Messages are encoded and decoded, so processes share no memory.
//!
//! [`peers`] and [`dial`] implement the calls of nodes and gateways; [`faults`](crate::faults) decides what breaks.

pub mod address;
mod conditions;
pub mod dial;
mod line;
pub mod peers;
mod pipe;
mod stream;

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use quorate_link::{BoxFuture, Env};
use quorate_node::seams::RunningNode;

pub use crate::executor::ProcessId;
use crate::prng::Prng;
use crate::trace::BytesHash;
pub use conditions::NetworkConditions;
pub use line::{Drops, Line, PACKET_BYTES};
use pipe::Pipe;

/// Sender and receiver.
pub type Direction = (ProcessId, ProcessId);

/// A connection cannot be opened or was lost. A request may have been executed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Broken(pub &'static str);

impl Broken {
    /// Nothing listens at the address.
    const REFUSED: Self = Self("the connection was refused");
}

/// When a direction is cut for longer than this, its connections break, as keep-alives time out.
const CUT_NOTICED_MAX: Duration = Duration::from_secs(4);
const CUT_NOTICED_MIN: Duration = Duration::from_millis(800);
/// How long connecting takes if there is no response: the timeout of real nodes.
const CONNECT_TIME_MAX: Duration = Duration::from_secs(2);
/// When a stream has been stuck behind a large frame for this long, the receiver's keep-alive breaks the connection.
const STUCK_NOTICED: Duration = Duration::from_secs(30);

/// The network. Cheap to clone.
#[derive(Clone)]
pub struct Network {
    shared: Arc<Shared>,
}

struct Shared {
    /// The driver's.
    env: Env,
    state: Mutex<State>,
}

struct State {
    prng: Prng,
    conditions: NetworkConditions,
    processes: BTreeMap<ProcessId, Up>,
    starts: u64,
    /// Lines that are not the default, in both directions.
    lines: BTreeMap<Direction, Line>,
    /// Number of active faults that cut a direction.
    cuts: BTreeMap<Direction, u32>,
    /// The delay factor of each active fault of a direction; the highest applies.
    slow: BTreeMap<Direction, Vec<u32>>,
    /// Messages sent into a direction while it was cut or slow.
    hindered: BTreeMap<Direction, u64>,
    streams: BTreeMap<u64, OpenStream>,
    opened: u64,
    /// Hash of every message.
    sent: BytesHash,
}

/// A running process.
struct Up {
    /// Changes with every start.
    run: u64,
    env: Env,
    serve: Option<Arc<RunningNode>>,
}

struct OpenStream {
    from: ProcessId,
    to: ProcessId,
    forth: Weak<Pipe>,
    back: Weak<Pipe>,
}

/// A connection between two runs of processes. It ends with either of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Connection {
    from: ProcessId,
    to: ProcessId,
    from_run: u64,
    to_run: u64,
}

impl Network {
    /// An empty network. `env` is the driver's.
    pub fn new(env: Env, prng: Prng, conditions: NetworkConditions) -> Self {
        let state = State {
            prng,
            conditions,
            processes: BTreeMap::new(),
            starts: 0,
            lines: BTreeMap::new(),
            cuts: BTreeMap::new(),
            slow: BTreeMap::new(),
            hindered: BTreeMap::new(),
            streams: BTreeMap::new(),
            opened: 0,
            sent: BytesHash::default(),
        };
        Self {
            shared: Arc::new(Shared {
                env,
                state: Mutex::new(state),
            }),
        }
    }

    /// Adds a process that serves nothing yet.
    pub fn up(&self, process: ProcessId, env: Env) {
        let mut state = self.lock();
        state.starts += 1;
        let (run, serve) = (state.starts, None);
        state.processes.insert(process, Up { run, env, serve });
    }

    /// From now on this node serves.
    pub fn serves(&self, process: ProcessId, serve: Arc<RunningNode>) {
        if let Some(up) = self.lock().processes.get_mut(&process) {
            up.serve = Some(serve);
        }
    }

    /// Removes a process whose tasks have been dropped. Its peers notice that their connections end, after the messages
    /// in flight; with `silent` only after a timeout, as if the machine had lost power.
    pub fn down(&self, process: ProcessId, silent: bool) {
        let (ending, noticed) = {
            let mut state = self.lock();
            state.processes.remove(&process);
            let ending = state.take_streams(|from, to| from == process || to == process);
            (ending, state.notice_after())
        };
        let after = if silent { noticed } else { Duration::ZERO };
        for stream in ending {
            let (mine, theirs) = if stream.from == process {
                (stream.forth, stream.back)
            } else {
                (stream.back, stream.forth)
            };
            for pipe in [theirs, mine].iter().filter_map(Weak::upgrade) {
                self.end_later(pipe, after);
            }
        }
    }

    fn end_later(&self, pipe: Arc<Pipe>, after: Duration) {
        if after.is_zero() {
            let kept = self.kept(&pipe);
            return pipe.cut(kept);
        }
        let (env, network) = (self.shared.env.clone(), self.clone());
        self.shared.env.spawn("connection times out", async move {
            env.sleep(after).await;
            let kept = network.kept(&pipe);
            pipe.cut(kept);
        });
    }

    /// How many messages in flight still arrive when a stream breaks.
    fn kept(&self, pipe: &Pipe) -> usize {
        let in_flight = pipe.in_flight();
        self.lock().prng.index(in_flight + 1)
    }

    /// Cuts a direction. Nothing arrives until [`Network::mend`] has been called as often.
    pub fn cut(&self, from: ProcessId, to: ProcessId) {
        let (pipes, noticed) = {
            let mut state = self.lock();
            *state.cuts.entry((from, to)).or_default() += 1;
            (state.pipes(from, to), state.notice_after())
        };
        for pipe in pipes {
            pipe.hold(Duration::MAX);
        }
        let (env, network) = (self.shared.env.clone(), self.clone());
        self.shared.env.spawn("keep-alive", async move {
            env.sleep(noticed).await;
            if network.is_cut(from, to) {
                network.break_connections(from, to);
            }
        });
    }

    /// Ends one cut. After the last one, delayed messages arrive.
    pub fn mend(&self, from: ProcessId, to: ProcessId) {
        {
            let mut state = self.lock();
            if let Some(count) = state.cuts.get_mut(&(from, to)).filter(|count| **count > 1) {
                *count -= 1;
                return;
            }
        }
        self.release(from, to);
    }

    fn release(&self, from: ProcessId, to: ProcessId) {
        let pipes = {
            let mut state = self.lock();
            state.cuts.remove(&(from, to));
            state.pipes(from, to)
        };
        let now = self.now();
        for pipe in pipes {
            pipe.hold(now);
        }
    }

    /// Puts a line between two processes, until [`Network::mend_all`].
    pub fn set_line(&self, one: ProcessId, other: ProcessId, line: Line) {
        for (from, to) in [(one, other), (other, one)] {
            self.lock().lines.insert((from, to), line);
            if line.drops == Drops::Everything {
                self.cut(from, to);
            }
        }
    }

    fn line(&self, from: ProcessId, to: ProcessId) -> Line {
        let state = self.lock();
        state.lines.get(&(from, to)).copied().unwrap_or_default()
    }

    /// Holds up a stream whose next message is too large for its line.
    fn block(&self, pipe: &Arc<Pipe>, (from, to): Direction) {
        if pipe.is_held() {
            return;
        }
        pipe.hold(Duration::MAX);
        let (network, pipe) = (self.clone(), Arc::downgrade(pipe));
        self.shared.env.spawn("keep-alive", async move {
            network.shared.env.sleep(STUCK_NOTICED).await;
            if pipe.upgrade().is_some_and(|pipe| pipe.is_held()) {
                network.break_connections(from, to);
            }
        });
    }

    /// Ends every cut and delay, and makes every line sound.
    pub fn mend_all(&self) {
        let (cuts, mut lines) = {
            let mut state = self.lock();
            state.slow.clear();
            (
                std::mem::take(&mut state.cuts),
                std::mem::take(&mut state.lines),
            )
        };
        lines.retain(|_, line| line.drops == Drops::LargeFrames);
        for (from, to) in cuts.into_keys().chain(lines.into_keys()) {
            self.release(from, to);
        }
    }

    /// Whether the direction is cut.
    pub fn is_cut(&self, from: ProcessId, to: ProcessId) -> bool {
        self.lock().cuts.contains_key(&(from, to))
    }

    /// Multiplies the delays of a direction until [`Network::end_slow`].
    pub fn slow(&self, from: ProcessId, to: ProcessId, factor: u32) {
        let slow = &mut self.lock().slow;
        slow.entry((from, to)).or_default().push(factor);
    }

    /// Ends one [`Network::slow`]; others stay active.
    pub fn end_slow(&self, from: ProcessId, to: ProcessId, factor: u32) {
        let slow = &mut self.lock().slow;
        if let Some(factors) = slow.get_mut(&(from, to))
            && let Some(at) = factors.iter().position(|one| *one == factor)
        {
            factors.swap_remove(at);
        }
    }

    /// Messages sent in these directions while they were cut or slow.
    pub fn hindered(&self, directions: &[Direction]) -> u64 {
        let state = self.lock();
        let counts = directions.iter().filter_map(|one| state.hindered.get(one));
        counts.sum()
    }

    /// Breaks every stream between two processes and returns their number. Some of the messages in flight still arrive.
    pub fn break_connections(&self, one: ProcessId, other: ProcessId) -> usize {
        let is_between = |from, to| (from, to) == (one, other) || (from, to) == (other, one);
        let broken = self.lock().take_streams(is_between);
        let count = broken.len();
        for pipe in broken
            .into_iter()
            .flat_map(|stream| [stream.forth, stream.back])
        {
            if let Some(pipe) = pipe.upgrade() {
                let kept = self.kept(&pipe);
                pipe.cut(kept);
            }
        }
        count
    }

    /// Connects two processes.
    ///
    /// # Errors
    /// The other process is down, or there is no response.
    async fn connect(&self, from: ProcessId, to: ProcessId) -> Result<Connection, Broken> {
        let round_trip = self.delay(from, to) + self.delay(to, from);
        // On a long line, it matters that TLS needs two more round trips than TCP.
        let handshake = 2 * self.line(from, to).round_trip;
        self.shared.env.sleep(round_trip + handshake).await;
        if self.is_cut(from, to) || self.is_cut(to, from) {
            self.shared.env.sleep(CONNECT_TIME_MAX).await;
            return Err(Broken("the connection timed out"));
        }
        let state = self.lock();
        let run = |process| state.processes.get(&process).map(|up| up.run);
        let serves = |up: &Up| up.serve.is_some();
        match (run(from), run(to)) {
            (Some(from_run), Some(to_run)) if state.processes.get(&to).is_some_and(serves) => {
                Ok(Connection {
                    from,
                    to,
                    from_run,
                    to_run,
                })
            }
            _ => Err(Broken::REFUSED),
        }
    }

    /// Makes a unary call. Request and response must be encoded and decoded: see [`copied`].
    ///
    /// # Errors
    /// There is no response. The request may have been executed.
    pub async fn call<T: Send + 'static>(
        &self,
        connection: Connection,
        ask: impl FnOnce(Arc<RunningNode>) -> BoxFuture<'static, T> + Send + 'static,
    ) -> Result<T, Broken> {
        let Connection { from, to, .. } = connection;
        self.cross(connection, from, to).await?;
        let (env, serve) = self.served(connection)?;
        let (answer, answered) = tokio::sync::oneshot::channel();
        env.spawn("call", async move {
            // Fails if the caller has given up.
            let _ = answer.send(ask(serve).await);
        });
        let answer = answered
            .await
            .map_err(|_| Broken("the connection was lost"))?;
        self.cross(connection, to, from).await?;
        Ok(answer)
    }

    /// Waits until a message has arrived.
    async fn cross(
        &self,
        connection: Connection,
        from: ProcessId,
        to: ProcessId,
    ) -> Result<(), Broken> {
        self.shared.env.sleep(self.delay(from, to)).await;
        // A call shares its TCP connection with the streams, so it waits behind a frame that is stuck.
        let is_stuck = self.line(from, to).drops == Drops::LargeFrames
            && self.lock().pipes(from, to).iter().any(|it| it.is_held());
        if is_stuck || self.is_cut(from, to) || !self.is_alive(connection) {
            let noticed = self.lock().notice_after();
            self.shared.env.sleep(noticed).await;
            return Err(Broken("the connection was lost"));
        }
        Ok(())
    }

    fn served(&self, connection: Connection) -> Result<(Env, Arc<RunningNode>), Broken> {
        let state = self.lock();
        let up = state.processes.get(&connection.to);
        up.filter(|up| up.run == connection.to_run)
            .and_then(|up| Some((up.env.clone(), up.serve.clone()?)))
            .ok_or(Broken("the connection was lost"))
    }

    fn is_alive(&self, connection: Connection) -> bool {
        let state = self.lock();
        let run = |process| state.processes.get(&process).map(|up| up.run);
        run(connection.from) == Some(connection.from_run)
            && run(connection.to) == Some(connection.to_run)
    }

    fn env_of(&self, process: ProcessId) -> Option<Env> {
        self.lock().processes.get(&process).map(|up| up.env.clone())
    }

    fn register(&self, connection: Connection, forth: &Arc<Pipe>, back: &Arc<Pipe>) {
        let mut state = self.lock();
        state.opened += 1;
        let number = state.opened;
        if number.is_multiple_of(64) {
            let open = |stream: &OpenStream| {
                stream.forth.strong_count() > 0 || stream.back.strong_count() > 0
            };
            state.streams.retain(|_, stream| open(stream));
        }
        let stream = OpenStream {
            from: connection.from,
            to: connection.to,
            forth: Arc::downgrade(forth),
            back: Arc::downgrade(back),
        };
        let (from, to) = (connection.from, connection.to);
        for (pipe, direction) in [(forth, (from, to)), (back, (to, from))] {
            if state.cuts.contains_key(&direction) {
                pipe.hold(Duration::MAX);
            }
        }
        state.streams.insert(number, stream);
    }

    /// The delay of the next message.
    fn delay(&self, from: ProcessId, to: ProcessId) -> Duration {
        let mut state = self.lock();
        let direction = (from, to);
        let factors = state.slow.get(&direction).map(Vec::as_slice);
        let factor = factors
            .unwrap_or_default()
            .iter()
            .max()
            .copied()
            .unwrap_or(1);
        if factor > 1 || state.cuts.contains_key(&direction) {
            *state.hindered.entry(direction).or_default() += 1;
        }
        let line = state.lines.get(&direction).copied().unwrap_or_default();
        let State {
            prng, conditions, ..
        } = &mut *state;
        conditions.delay(prng) * factor + line.delay(prng)
    }

    /// Whether the next message with a vote request is duplicated.
    fn repeats(&self) -> bool {
        let mut state = self.lock();
        let times = state.conditions.repeated_per_mille;
        state.prng.permille(times)
    }

    /// A hash of every message so far, in the order of sending.
    #[must_use]
    pub fn sent(&self) -> u64 {
        self.lock().sent.get()
    }

    /// Virtual time since the start of the run.
    pub fn now(&self) -> Duration {
        self.shared.env.monotonic()
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.shared.state.lock()
    }
}

impl State {
    /// Removes the streams with these ends, oldest first.
    fn take_streams(&mut self, has_ends: impl Fn(ProcessId, ProcessId) -> bool) -> Vec<OpenStream> {
        let taken = self
            .streams
            .extract_if(.., |_, stream| has_ends(stream.from, stream.to));
        taken.map(|(_, stream)| stream).collect()
    }

    fn pipes(&self, from: ProcessId, to: ProcessId) -> Vec<Arc<Pipe>> {
        let streams = self.streams.values();
        streams
            .filter_map(|stream| match (stream.from, stream.to) {
                pair if pair == (from, to) => stream.forth.upgrade(),
                pair if pair == (to, from) => stream.back.upgrade(),
                _ => None,
            })
            .collect()
    }

    fn notice_after(&mut self) -> Duration {
        self.prng.duration(CUT_NOTICED_MIN, CUT_NOTICED_MAX)
    }
}

/// Encodes and decodes a message.
pub fn copied<M: prost::Message + Default>(message: &M) -> M {
    M::decode(&*message.encode_to_vec()).expect("what was encoded here can be decoded")
}

#[cfg(test)]
mod tests;
