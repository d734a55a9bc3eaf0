//! What is remembered of each terminal: its visits that have begun, and its retry-after delay.
//!
//! Each answered check entitles its terminal to one sale that continues a visit, and each answered sale to one such correction. So a
//! terminal cannot get more than three calls for each of its turns, and no message has to be read. The first login of a terminal also
//! begins a visit, because its connection and its login have cost more than the rest of that visit will.

use std::{collections::HashMap, ops::Range, time::Duration};

use super::caller::{Caller, Kind, Source};
use crate::limits;

#[derive(Default)]
pub(crate) struct Terminals(HashMap<Source, Terminal>);

/// What the terminal of a rejected call is due.
#[derive(Clone, Copy)]
pub(crate) struct Rejection {
    /// Its retry-after delay.
    pub(crate) delay: Duration,
    /// Whether it has called before its last delay has passed.
    pub(super) is_repeated: bool,
}

/// A counter has one visit at a time, but a device can be a server with many counters.
#[derive(Default)]
struct Terminal {
    /// Whether it has made no check or sale since its first login.
    is_new: bool,
    checked: u8,
    sold: u8,
    /// Monotonic time.
    away_until: Duration,
    /// Until when it waits for the call that it is expected to repeat. See [`Terminals::hold`].
    waits_until: Duration,
}

impl Terminals {
    /// Only the first login counts, or a terminal could log in to get ahead of the queue.
    pub(crate) fn note_login(&mut self, caller: Caller) {
        if !self.0.contains_key(&caller.source) {
            self.of(caller).is_new = true;
        }
    }

    pub(super) fn note_answer(&mut self, caller: Caller) {
        if !matches!(caller.kind, Kind::Check | Kind::Sale) {
            return;
        }
        let terminal = self.of(caller);
        terminal.waits_until = Duration::ZERO;
        let visits = if caller.kind == Kind::Check {
            &mut terminal.checked
        } else {
            &mut terminal.sold
        };
        *visits = visits.saturating_add(1);
    }

    /// Returns whether the call continues a visit. No other call can then continue the same one.
    pub(super) fn resume(&mut self, caller: Caller) -> bool {
        let visits = match (caller.kind, self.0.get_mut(&caller.source)) {
            (Kind::Check | Kind::Sale, Some(terminal)) if terminal.is_new => {
                return std::mem::take(&mut terminal.is_new);
            }
            (Kind::Sale, Some(terminal)) => &mut terminal.checked,
            (Kind::Correction, Some(terminal)) => &mut terminal.sold,
            _ => return false,
        };
        std::mem::replace(visits, visits.saturating_sub(1)) > 0
    }

    /// Notes the end of a retry-after delay or a pause.
    pub(super) fn send_away(&mut self, caller: Caller, until: Duration) {
        // Anybody can make logins, and so could push the terminals out.
        if caller.kind != Kind::Login {
            self.of(caller).away_until = until;
        }
    }

    /// How long a rejection is held back. A terminal that ignores its delays can only be slowed down by a late answer. `call` lasts
    /// from its arrival until it must be answered.
    ///
    /// A terminal probably has one deadline for all its attempts, even if it states none, and closes its connection when that passes.
    /// So the answer comes shortly before it. A short delay is never exceeded: its terminal may obey it, and only have had several
    /// calls under way.
    pub(crate) fn hold(
        &mut self,
        caller: Caller,
        rejection: Rejection,
        call: Range<Duration>,
        now: Duration,
    ) -> Duration {
        let Some(terminal) = self.0.get_mut(&caller.source) else {
            return Duration::ZERO;
        };
        let is_same_call = call.start < terminal.waits_until;
        let end = if is_same_call {
            call.end
                .min(terminal.waits_until - limits::HELD_REJECTION_MARGIN)
        } else {
            call.end
        };
        terminal.waits_until = end + limits::HELD_REJECTION_MARGIN;
        if !rejection.is_repeated {
            Duration::ZERO
        } else if rejection.delay < limits::WAIT_MAX {
            rejection.delay.min(end.saturating_sub(now))
        } else {
            terminal.waits_until = Duration::ZERO;
            end.saturating_sub(now)
        }
    }

    /// `None`: no delay applies to this call. An upload of slips goes on when a customer is rejected.
    pub(super) fn delay_left(&self, caller: Caller, now: Duration) -> Option<Duration> {
        let left = self.0.get(&caller.source)?.away_until.saturating_sub(now);
        (!left.is_zero() && caller.kind != Kind::Slip).then_some(left)
    }

    fn of(&mut self, caller: Caller) -> &mut Terminal {
        if self.0.len() >= limits::TERMINALS_REMEMBERED_MAX {
            self.0.clear();
        }
        self.0.entry(caller.source).or_default()
    }
}
