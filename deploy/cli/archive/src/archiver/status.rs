//! What the archive has, for the schedules of base backups and proofs, for the metrics, and for the report to the cluster.

use std::{collections::BTreeMap, fmt::Display, time::Duration};

use parking_lot::Mutex;
use quorate_backup_format::{Base, LogStart, Proof, Segment};
use quorate_link::{
    Env,
    monitoring::{Monitored, Page},
    rotation::CertificateState,
};
use quorate_proto::{admin::ArchiveReport, ids::FoundingId, time::timestamp};

use super::limits;
use crate::restore::report;

/// What a proof has to confirm.
pub(super) struct Claim {
    pub(super) base: Base,
    /// The first segment that is not stored.
    pub(super) next_segment: u64,
    /// See [`Segment::last_gap`].
    pub(super) last_gap: Option<u64>,
    /// Counts the bases and prunes of this process.
    pub(super) changes: u64,
}

/// What a note for operators is about. The most urgent first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Topic {
    Base,
    Loss,
    Disk,
    Others,
}

/// The last proof that has succeeded.
#[derive(Clone, Copy)]
struct Proven {
    proof: Proof,
    /// By the monotonic clock.
    at: Duration,
    at_unix_ms: i64,
    /// No gap or damage was found since.
    holds: bool,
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
    /// The newest.
    base: Option<Base>,
    /// See [`Claim::changes`].
    changes: u64,
    /// See [`Segment::last_gap`].
    last_gap: Option<u64>,
    /// The ledger's time in the stored segments, Unix milliseconds.
    ledger_ms: Option<i64>,
    /// The last instant that a restore of the stored segments would name, Unix milliseconds.
    until_ms: Option<i64>,
    /// Up to when the stored segments have the log of every shard.
    complete_at: Option<Duration>,
    /// Up to when the archive can be restored, if this process has added to it. It stays behind `complete_at` during a gap.
    restorable_at: Option<Duration>,
    /// How far the archive was behind when the process started.
    lag_at_start: Duration,
    prove_every: Duration,
    proven: Option<Proven>,
    /// What the last proof has found.
    damage: Option<String>,
    /// Why the archiver does not begin.
    obstacle: Option<String>,
    /// Why erased purchases stay for longer than an operator has chosen.
    pruning_fault: Option<String>,
    notes: BTreeMap<Topic, String>,
    gaps: u64,
    store_errors: u64,
    /// Unless a segment was stored since.
    last_store_error: Option<String>,
    certificate: Option<CertificateState>,
}

impl Status {
    pub(super) fn new(prove_every: Duration, env: Env) -> Self {
        let state = State {
            prove_every,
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
            until_ms: last.and_then(Segment::complete_until_ms),
            complete_at: None,
            restorable_at: None,
            proven: None,
            damage: None,
            lag_at_start: from_ms(behind_ms).saturating_sub(uptime),
            ..std::mem::take(&mut *state)
        };
    }

    pub(super) fn note_segment(&self, segment: &Segment) {
        let mut state = self.state.lock();
        if state.base.is_some() && segment.last_gap != state.last_gap {
            state.gaps += 1;
            state.doubt_proof();
        }
        state.next = Some(LogStart {
            founding: segment.founding,
            segment: segment.number + 1,
        });
        state.last_gap = segment.last_gap;
        state.ledger_ms = segment.newest_ms().or(state.ledger_ms);
        state.until_ms = segment.complete_until_ms().or(state.until_ms);
        state.last_store_error = None;
    }

    /// Notes up to when the stored segments have the log of every shard.
    pub(super) fn note_complete(&self, complete_at: Option<Duration>) {
        let mut state = self.state.lock();
        state.complete_at = complete_at;
        state.advance();
    }

    pub(super) fn note_base(&self, base: Base) {
        let mut state = self.state.lock();
        state.base = Some(base);
        state.changes += 1;
        state.damage = None;
        state.notes.remove(&Topic::Base);
        state.advance();
    }

    pub(super) fn note_prune(&self) {
        self.state.lock().changes += 1;
    }

    /// `None`: there is nothing to prove before the next base.
    pub(super) fn claim(&self) -> Option<Claim> {
        let state = self.state.lock();
        Some(Claim {
            base: state.base.clone().filter(|_| !state.has_gap())?,
            next_segment: state.next?.segment,
            last_gap: state.last_gap,
            changes: state.changes,
        })
    }

    pub(super) fn note_proof(&self, proof: Proof) {
        let mut state = self.state.lock();
        state.damage = None;
        state.proven = Some(Proven {
            proof,
            at: self.env.monotonic(),
            at_unix_ms: self.env.unix_ms(),
            holds: true,
        });
    }

    /// Notes why a restore would fail.
    pub(super) fn note_damage(&self, error: &dyn Display) {
        let mut state = self.state.lock();
        let (finding, at) = (finding(error), report::instant(self.env.unix_ms()));
        let loss = format!("at {at}, {finding}: find out what has changed the store");
        state.notes.insert(Topic::Loss, loss);
        state.damage = Some(finding);
        state.doubt_proof();
    }

    /// `None`: nothing keeps the archiver from beginning.
    pub(super) fn set_obstacle(&self, obstacle: Option<String>) {
        let mut state = self.state.lock();
        if let Some(new) = obstacle.as_ref().filter(|_| state.obstacle != obstacle) {
            tracing::error!("cannot use the archive: {new}");
        }
        state.obstacle = obstacle;
    }

    /// `None`: the archive keeps no more than an operator has chosen.
    pub(super) fn set_pruning_fault(&self, fault: Option<String>) {
        self.state.lock().pruning_fault = fault;
    }

    pub(super) fn has_pruning_fault(&self) -> bool {
        self.state.lock().pruning_fault.is_some()
    }

    /// `None`: there is nothing to say about this topic.
    pub(super) fn set_note(&self, topic: Topic, note: Option<String>) {
        let notes = &mut self.state.lock().notes;
        match note {
            Some(note) if notes.get(&topic) == Some(&note) => {}
            Some(note) => {
                tracing::warn!("about the archive: {note}");
                notes.insert(topic, note);
            }
            None => drop(notes.remove(&topic)),
        }
    }

    pub(super) fn is_restorable(&self) -> bool {
        self.readiness().is_ok()
    }

    /// What the cluster shows to operators.
    pub(super) fn report(&self, place: &str) -> ArchiveReport {
        let state = self.state.lock();
        let restorable = state.restorable(self.env.monotonic());
        let span = restorable.as_ref().ok();
        ArchiveReport {
            place: place.to_owned(),
            release: env!("CARGO_PKG_VERSION").to_owned(),
            restorable_from: span.map(|(from_ms, _)| timestamp(*from_ms)),
            restorable_until: span.map(|(_, until_ms)| timestamp(*until_ms)),
            proven_at: state.proven.map(|it| timestamp(it.at_unix_ms)),
            fault: restorable.err().unwrap_or_default(),
            notes: state.notes.values().cloned().collect(),
            pruning_fault: state.pruning_fault.clone().unwrap_or_default(),
        }
    }

    /// `None`: its files cannot be used.
    pub(super) fn note_certificate(&self, certificate: Option<CertificateState>) {
        let mut state = self.state.lock();
        match (certificate, &mut state.certificate) {
            (None, Some(last)) => last.refused = Some("the files cannot be used".to_owned()),
            (certificate, last) => *last = certificate,
        }
    }

    pub(super) fn count_store_error(&self, error: &dyn Display) {
        let mut state = self.state.lock();
        state.store_errors += 1;
        state.last_store_error = Some(error.to_string());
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
        let base = self.base.as_ref();
        base.is_none_or(|base| self.last_gap >= Some(base.start.segment))
    }

    fn advance(&mut self) {
        if !self.has_gap() && self.damage.is_none() {
            self.restorable_at = self.complete_at.or(self.restorable_at);
        }
    }

    const fn doubt_proof(&mut self) {
        if let Some(proven) = &mut self.proven {
            proven.holds = false;
        }
    }

    /// Negative after the ledger's clock was set back.
    fn base_age_ms(&self) -> Option<i64> {
        let created_at_ms = self.base.as_ref()?.created_at_ms;
        Some(self.ledger_ms?.saturating_sub(created_at_ms))
    }

    fn due_base(&self, interval_ms: i64, now: Duration) -> Option<LogStart> {
        let is_current = now.saturating_sub(self.complete_at?) <= limits::READY_LAG_MAX;
        let is_old = self
            .base_age_ms()
            .is_some_and(|age| age.saturating_abs() >= interval_ms);
        let has_former_key = self.base.as_ref().is_some_and(|it| it.has_former_key);
        self.next
            .filter(|_| is_current && (is_old || has_former_key || self.has_gap()))
    }

    fn lag(&self, now: Duration) -> Duration {
        match self.restorable_at {
            Some(at) => now.saturating_sub(at),
            None => self.lag_at_start + now.saturating_sub(self.started),
        }
    }

    /// The first and the last instant that can be restored, Unix milliseconds, or why the present cannot.
    fn restorable(&self, now: Duration) -> Result<(i64, i64), String> {
        let with_cause = |fault: &str| match &self.last_store_error {
            Some(error) => format!("{fault}: {error}"),
            None => fault.to_owned(),
        };
        if let Some(obstacle) = &self.obstacle {
            return Err(obstacle.clone());
        }
        if self.next.is_none() {
            return Err(with_cause("the cluster or the store has not answered yet"));
        }
        if let Some(damage) = &self.damage {
            return Err(format!("the log needs a new base backup: {damage}"));
        }
        if self.has_gap() {
            return Err(with_cause("the log needs a new base backup"));
        }
        if self.restorable_at.is_none() || self.lag(now) > limits::READY_LAG_MAX {
            return Err(with_cause("the archive is behind"));
        }
        let counts_for = self.prove_every + limits::PROOF_OVERDUE_MAX;
        let proven = self
            .proven
            .filter(|it| it.holds && now <= it.at + counts_for);
        let proven = proven.ok_or_else(|| with_cause("the archive awaits its check"))?;
        let from_ms = proven.proof.from_ms;
        Ok((from_ms, self.until_ms.unwrap_or(from_ms).max(from_ms)))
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
        let span = self.restorable(now).ok();
        page.gauge(
            "restorable",
            "1 while the archive is up to date, and its last check has found all that a restore needs",
            span.is_some(),
        );
        page.gauge(
            "restorable_from_timestamp_seconds",
            "Ledger time from which every instant can be restored. Absent unless the archive is restorable",
            span.map(|(from_ms, _)| from_ms / 1000),
        );
        page.gauge(
            "restorable_until_timestamp_seconds",
            "Ledger time until which every instant can be restored; up to a minute ago in an idle cluster. Absent likewise",
            span.map(|(_, until_ms)| until_ms / 1000),
        );
        page.gauge(
            "proven_timestamp_seconds",
            "Unix time of the last check that has found all that a restore needs. Absent before the first",
            self.proven.map(|it| it.at_unix_ms / 1000),
        );
        page.gauge(
            "files_unread",
            "Files that a restore needs, and that the checks have found but not read yet",
            self.proven.map(|it| it.proof.files_unread),
        );
        page.gauge(
            "not_pruned",
            "1 while a production archive has no `keep_days`, or what has expired could not be deleted",
            self.pruning_fault.is_some(),
        );
        page.counter(
            "gaps_total",
            "Times that entries or files were lost to the archive, so that a new base backup was needed",
            self.gaps,
        );
        page.counter(
            "store_errors_total",
            "Times that the log could not be stored, or the archive opened, checked or pruned",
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
        let state = self.state.lock();
        if let Some(certificate) = &state.certificate {
            certificate.check_unexpired(self.env.wall_time().machine_ms)?;
        }
        state.restorable(self.env.monotonic()).map(drop)
    }
}

/// An error of the archive without its advice, which is for a restore.
pub(super) fn finding(error: &dyn Display) -> String {
    let mut text = error.to_string();
    text.truncate(text.find(';').unwrap_or(text.len()));
    text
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
                name: "base".to_owned(),
                start: LogStart {
                    founding: FoundingId(1),
                    segment: 5,
                },
                created_at_ms: DAY_MS,
                has_former_key: false,
            }),
            proven: Some(Proven {
                proof: Proof {
                    from_ms: 7,
                    files_unread: 0,
                },
                at: at(90),
                at_unix_ms: 0,
                holds: true,
            }),
            until_ms: Some(DAY_MS + 1),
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
            (state.lag(at(102)), state.restorable(at(102))),
            (at(2), Ok((7, DAY_MS + 1)))
        );
        (state.last_gap, state.complete_at) = (Some(5), Some(at(110)));
        state.advance();
        assert_eq!(state.lag(at(112)), at(12));
        assert!(state.restorable(at(112)).is_err());
        assert_eq!(state.due_base(DAY_MS, at(112)), state.next);
    }

    #[test]
    fn a_log_that_is_up_to_date_is_not_restorable_without_a_recent_proof() {
        let mut state = healthy();
        state.complete_at = Some(at(1000));
        state.advance();
        assert!(state.restorable(at(1000)).is_err());
        state.prove_every = at(400);
        assert!(state.restorable(at(1000)).is_ok());
        state.doubt_proof();
        assert!(state.restorable(at(1000)).is_err());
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
