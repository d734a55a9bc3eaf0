//! One direction of a stream between two processes: messages arrive in order, each after its delay, then the end.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::{Either, select};
use parking_lot::Mutex;
use quorate_link::Env;
use tokio::sync::Notify;

/// Messages in flight. The sender waits when there are more, as for a full socket buffer.
const IN_FLIGHT_MAX: usize = 256;

#[derive(Default)]
struct State {
    /// Messages with their time of arrival.
    in_flight: VecDeque<(Duration, Bytes)>,
    last_arrival: Duration,
    /// Until when the line is busy with earlier messages.
    busy_until: Duration,
    /// The sender is done, or the stream is broken.
    ended: bool,
    /// The reader is gone.
    abandoned: bool,
    /// Nothing arrives before this time; `Duration::MAX`: the direction is cut.
    held_until: Duration,
}

/// See the module.
pub(super) struct Pipe {
    state: Mutex<State>,
    /// Notifies the reader.
    changed: Notify,
    /// Notifies the sender.
    room: Notify,
    clock: Env,
}

impl Pipe {
    pub(super) fn new(clock: Env) -> Arc<Self> {
        Arc::new(Self {
            state: Mutex::default(),
            changed: Notify::new(),
            room: Notify::new(),
            clock,
        })
    }

    /// Sends a message that occupies the line for `takes`, and arrives `delay` later. Waits while too many are in flight. False: the
    /// stream has ended.
    pub(super) async fn send(&self, message: Bytes, takes: Duration, delay: Duration) -> bool {
        loop {
            {
                let mut state = self.state.lock();
                if state.ended || state.abandoned {
                    return false;
                }
                if state.in_flight.len() < IN_FLIGHT_MAX {
                    state.busy_until = state.busy_until.max(self.clock.monotonic()) + takes;
                    let arrival = state.last_arrival.max(state.busy_until + delay);
                    state.last_arrival = arrival;
                    state.in_flight.push_back((arrival, message));
                    drop(state);
                    self.changed.notify_one();
                    return true;
                }
            }
            self.room.notified().await;
        }
    }

    /// Waits for the next message; `None` after the last.
    pub(super) async fn receive(&self) -> Option<Bytes> {
        loop {
            let now = self.clock.monotonic();
            let arrival = {
                let mut state = self.state.lock();
                match state.in_flight.front() {
                    Some((arrival, _)) => {
                        let arrival = (*arrival).max(state.held_until);
                        if arrival <= now {
                            let (_, message) = state.in_flight.pop_front()?;
                            drop(state);
                            self.room.notify_one();
                            return Some(message);
                        }
                        Some(arrival)
                    }
                    None if state.ended && state.held_until <= now => return None,
                    None if state.ended => Some(state.held_until),
                    None => None,
                }
            };
            let changed = std::pin::pin!(self.changed.notified());
            match arrival {
                Some(Duration::MAX) | None => changed.await,
                Some(arrival) => match select(changed, self.clock.sleep(arrival - now)).await {
                    Either::Left(_) | Either::Right(_) => {}
                },
            }
        }
    }

    /// Completes when the reader is gone or the stream has ended.
    pub(super) async fn closed(&self) {
        loop {
            {
                let state = self.state.lock();
                if state.ended || state.abandoned {
                    return;
                }
            }
            self.room.notified().await;
        }
    }

    /// Ends the stream after the messages in flight.
    pub(super) fn end(&self) {
        self.state.lock().ended = true;
        self.wake();
    }

    /// Breaks the stream: only the first `kept` messages in flight still arrive; none if the direction is cut.
    pub(super) fn cut(&self, kept: usize) {
        {
            let mut state = self.state.lock();
            let is_held = state.held_until == Duration::MAX;
            state.ended = true;
            state.in_flight.truncate(if is_held { 0 } else { kept });
            state.held_until = Duration::ZERO;
        }
        self.wake();
    }

    /// Notes that the reader is gone.
    pub(super) fn abandon(&self) {
        {
            let mut state = self.state.lock();
            state.abandoned = true;
            state.in_flight.clear();
        }
        self.wake();
    }

    /// Delays all messages until this time.
    pub(super) fn hold(&self, until: Duration) {
        self.state.lock().held_until = until;
        self.wake();
    }

    /// Whether nothing arrives until the stream is released or broken.
    pub(super) fn is_held(&self) -> bool {
        let state = self.state.lock();
        state.held_until == Duration::MAX && !state.abandoned
    }

    /// Number of messages in flight.
    pub(super) fn in_flight(&self) -> usize {
        self.state.lock().in_flight.len()
    }

    fn wake(&self) {
        self.changed.notify_one();
        self.room.notify_one();
    }
}
