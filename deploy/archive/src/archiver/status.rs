//! What the archive has, for the schedule of base backups and for the metrics.

use std::time::Duration;

use parking_lot::Mutex;
use quorate_backup::{LogStart, Segment};
use quorate_link::{
    Env,
    monitoring::{Monitored, Page},
    rotation::CertificateState,
};
use quorate_proto::ids::FoundingId;

use super::limits;

/// The newest base backup.
#[derive(Clone, Copy)]
pub(super) struct Base {
    /// See [`LogStart::segment`].
    pub(super) first_segment: u64,
    pub(super) created_at_ms: i64,
}

/// Shared by the tasks of the archiver and the thread that serves its metrics.
pub(super) struct Status {
    env: Env,
    state: Mutex<State>,
}

/// Times of type `Duration` are by the monotonic clock.
#[derive(Default)]
struct State {
    started: Duration,
    /// The cluster, and the first segment that is not stored; `None` until a gateway has answered.
    next: Option<LogStart>,
    base: Option<Base>,
    /// See [`Segment::last_gap`].
    last_gap: Option<u64>,
    /// The ledger's time in the stored segments, Unix milliseconds.
    ledger_ms: Option<i64>,
    /// Up to when the stored segments have the log of every shard.
    complete_at: Option<Duration>,
    /// Up to when the archive can be restored, if this process has added to it. It stays behind `complete_at` during a gap.
    restorable_at: Option<Duration>,
    /// How far the archive was behind when the process started.
    lag_at_start: Duration,
    gaps: u64,
    store_errors: u64,
    certificate: Option<CertificateState>,
}

impl Status {
    pub(super) fn new(env: Env) -> Self {
        let state = State {
            started: env.monotonic(),
            ..State::default()
        };
        Self {
            env,
            state: Mutex::new(state),
        }
    }

    /// Starts with what the archive has of a cluster.
    pub(super) fn resume(&self, founding: FoundingId, base: Option<Base>, last: Option<&Segment>) {
        let mut state = self.state.lock();
        let ledger_ms = last.and_then(Segment::newest_ms);
        let behind_ms = ledger_ms.map_or(0, |ms| self.env.unix_ms().saturating_sub(ms));
        let uptime = self.env.monotonic().saturating_sub(state.started);
        *state = State {
            next: Some(LogStart {
                founding,
                segment: last.map_or(0, |last| last.number + 1),
            }),
            base,
            last_gap: last.and_then(|last| last.last_gap),
            ledger_ms,
            complete_at: None,
            restorable_at: None,
            lag_at_start: from_ms(behind_ms).saturating_sub(uptime),
            ..std::mem::take(&mut *state)
        };
    }

    /// Notes a stored segment, and up to when it completes every shard.
    pub(super) fn note_segment(&self, segment: &Segment, complete_at: Option<Duration>) {
        let mut state = self.state.lock();
        if state.base.is_some() && segment.last_gap != state.last_gap {
            state.gaps += 1;
        }
        state.next = Some(LogStart {
            founding: segment.founding,
            segment: segment.number + 1,
        });
        state.last_gap = segment.last_gap;
        state.ledger_ms = segment.newest_ms().or(state.ledger_ms);
        state.complete_at = complete_at;
        state.advance();
    }

    pub(super) fn note_base(&self, base: Base) {
        let mut state = self.state.lock();
        state.base = Some(base);
        state.advance();
    }

    /// The first segment of the newest base, and the number after the last stored one.
    pub(super) fn needed_segments(&self) -> Option<(LogStart, u64)> {
        let state = self.state.lock();
        let (next, segment) = (state.next?, state.base?.first_segment);
        Some((LogStart { segment, ..next }, next.segment))
    }

    /// Notes that the log of the newest base is no longer whole.
    pub(super) fn discard_base(&self) {
        let mut state = self.state.lock();
        state.base = None;
        state.gaps += 1;
    }

    /// `None`: its files cannot be used.
    pub(super) fn note_certificate(&self, certificate: Option<CertificateState>) {
        let mut state = self.state.lock();
        match (certificate, &mut state.certificate) {
            (None, Some(last)) => last.refused = Some("the files cannot be used".to_owned()),
            (certificate, last) => *last = certificate,
        }
    }

    pub(super) fn count_store_error(&self) {
        self.state.lock().store_errors += 1;
    }

    /// Whether there is a log to store before the process ends.
    pub(super) fn is_following(&self) -> bool {
        self.state.lock().next.is_some()
    }

    /// Where the log of a base backup begins that is started now; `None`: none is due, or its log could not be archived.
    pub(super) fn due_base(&self, interval_ms: i64) -> Option<LogStart> {
        self.state
            .lock()
            .due_base(interval_ms, self.env.monotonic())
    }
}

impl State {
    fn has_gap(&self) -> bool {
        self.base
            .is_none_or(|base| self.last_gap >= Some(base.first_segment))
    }

    fn advance(&mut self) {
        if !self.has_gap() {
            self.restorable_at = self.complete_at.or(self.restorable_at);
        }
    }

    /// Negative after the ledger's clock was set back.
    fn base_age_ms(&self) -> Option<i64> {
        Some(self.ledger_ms?.saturating_sub(self.base?.created_at_ms))
    }

    fn due_base(&self, interval_ms: i64, now: Duration) -> Option<LogStart> {
        let is_current = now.saturating_sub(self.complete_at?) <= limits::READY_LAG_MAX;
        let is_old = self
            .base_age_ms()
            .is_some_and(|age| age.saturating_abs() >= interval_ms);
        self.next
            .filter(|_| is_current && (is_old || self.has_gap()))
    }

    fn lag(&self, now: Duration) -> Duration {
        match self.restorable_at {
            Some(at) => now.saturating_sub(at),
            None => self.lag_at_start + now.saturating_sub(self.started),
        }
    }

    fn readiness(&self, now: Duration) -> Result<(), &'static str> {
        if self.next.is_none() {
            Err("the cluster or the store has not answered yet")
        } else if self.has_gap() {
            Err("the log needs a new base backup")
        } else if self.restorable_at.is_none() || self.lag(now) > limits::READY_LAG_MAX {
            Err("the archive is behind")
        } else {
            Ok(())
        }
    }

    fn metrics(&self, now: Duration) -> Page {
        let uptime = now.saturating_sub(self.started);
        let mut page = Page::new("quorate_archive", uptime, self.certificate.as_ref());
        page.gauge(
            "lag_seconds",
            "Time since the last instant to which every shard can be restored",
            self.lag(now),
        );
        page.gauge(
            "base_age_seconds",
            "Age of the newest base backup by the ledger's clock; 0 if there is none",
            from_ms(self.base_age_ms().unwrap_or(0)),
        );
        page.counter(
            "gaps_total",
            "Times that entries were lost to the archive, so that a new base backup was needed",
            self.gaps,
        );
        page.counter(
            "store_errors_total",
            "Times that the log could not be stored, or the archive opened or pruned",
            self.store_errors,
        );
        page
    }
}

impl Monitored for Status {
    fn metrics(&self) -> Page {
        self.state.lock().metrics(self.env.monotonic())
    }

    fn readiness(&self) -> Result<(), String> {
        let ready = self.state.lock().readiness(self.env.monotonic());
        ready.map_err(str::to_owned)
    }
}

/// A negative number is no time.
fn from_ms(ms: i64) -> Duration {
    Duration::from_millis(ms.try_into().unwrap_or(0))
}

/// The metrics, for their reference page.
pub fn metrics_page() -> Page {
    State::default().metrics(Duration::ZERO)
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY_MS: i64 = 86_400_000;

    const fn at(second: u64) -> Duration {
        Duration::from_secs(second)
    }

    /// Segment 9 was stored at second 100, and the base is linked to segment 5.
    fn healthy() -> State {
        let mut state = State {
            next: Some(LogStart {
                founding: FoundingId(1),
                segment: 10,
            }),
            base: Some(Base {
                first_segment: 5,
                created_at_ms: DAY_MS,
            }),
            last_gap: Some(4),
            ledger_ms: Some(DAY_MS + 1),
            complete_at: Some(at(100)),
            ..State::default()
        };
        state.advance();
        state
    }

    #[test]
    fn the_lag_grows_during_a_gap_although_segments_are_stored() {
        let mut state = healthy();
        assert_eq!(
            (state.lag(at(102)), state.readiness(at(102))),
            (at(2), Ok(()))
        );
        (state.last_gap, state.complete_at) = (Some(5), Some(at(110)));
        state.advance();
        assert_eq!(state.lag(at(112)), at(12));
        assert!(state.readiness(at(112)).is_err());
        assert_eq!(state.due_base(DAY_MS, at(112)), state.next);
    }

    #[test]
    fn a_base_is_due_by_the_ledger_and_only_while_the_log_is_archived() {
        let mut state = healthy();
        assert_eq!(state.due_base(DAY_MS, at(101)), None);
        for ledger_ms in [2 * DAY_MS, 0] {
            state.ledger_ms = Some(ledger_ms);
            assert_eq!(state.due_base(DAY_MS, at(101)), state.next);
            assert_eq!(state.due_base(DAY_MS, at(200)), None);
        }
    }
}
