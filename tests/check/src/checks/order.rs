//! Checks of the log positions in replies: one command per position, ascending terms, consistency with real time, a
//! shard clock that never runs backwards, and one shard at a time for each citizen.

use std::collections::HashMap;

use quorate_proto::ids::RequestId;

use super::violation;
use crate::{
    history::{Position, Record, Reply},
    report::{Check, Violation},
};

/// A record of either format.
pub(crate) trait Positioned {
    fn position(&self) -> Option<Position>;
    /// `None`: it is a read.
    fn request(&self) -> Option<RequestId>;
    fn start_us(&self) -> u64;
    fn end_us(&self) -> u64;
}

impl Positioned for Record {
    fn position(&self) -> Option<Position> {
        self.reply.position()
    }

    fn request(&self) -> Option<RequestId> {
        self.call.request()
    }

    fn start_us(&self) -> u64 {
        self.start_us
    }

    fn end_us(&self) -> u64 {
        self.end_us
    }
}

/// A reply with a position.
pub(crate) struct Placed<'h, R = Record> {
    /// Index and ordinal; a read comes after every command of its entry.
    place: (u64, u64),
    at: Position,
    /// Index in the history.
    number: usize,
    record: &'h R,
}

impl<'h, R: Positioned> Placed<'h, R> {
    pub(crate) fn new(number: usize, record: &'h R) -> Option<Self> {
        let at = record.position()?;
        let ordinal = match record.request() {
            Some(_) => u64::from(at.ordinal),
            None => u64::MAX,
        };
        Some(Self {
            place: (at.index, ordinal),
            at,
            number,
            record,
        })
    }

    pub(crate) fn shard(&self) -> u32 {
        self.at.shard
    }

    pub(crate) const fn record(&self) -> &'h R {
        self.record
    }

    fn is_read(&self) -> bool {
        self.record.request().is_none()
    }
}

/// When a call was decided, Unix milliseconds. `None` for repeated answers, which have the time of another entry, and
/// for slips and lists, which have none.
fn decided_ms(record: &Record) -> Option<i64> {
    match &record.reply {
        Reply::Verdict(verdict) if !verdict.repeated => Some(verdict.decided_ms),
        Reply::Voided(reply) if !reply.repeated => Some(reply.decided_ms),
        _ => None,
    }
}

/// For each citizen, from when on the ledger may have made a decision about them whose stamp the checks of a shard do not see.
#[derive(Default)]
pub(crate) struct InDoubt(HashMap<u64, u64>);

impl InDoubt {
    /// Notes such a decision that was made at this time of the run or later.
    pub(crate) fn note(&mut self, citizen: u64, since_us: u64) {
        let earliest = self.0.entry(citizen).or_insert(since_us);
        *earliest = since_us.min(*earliest);
    }

    /// Whether such a decision may have come before the one in this record.
    fn covers(&self, record: &Record) -> bool {
        let since_us = self.0.get(&record.citizen);
        since_us.is_some_and(|it| *it <= record.end_us)
    }

    /// The citizens in doubt who have no decision from before that.
    pub(crate) fn count_unseen(&self, records: &[Record]) -> usize {
        let mut unseen = self.0.clone();
        for record in records {
            let is_decision = record.call.request().is_some() && decided_ms(record).is_some();
            if is_decision && !self.covers(record) {
                unseen.remove(&record.citizen);
            }
        }
        unseen.len()
    }
}

/// Checks all replies of one shard.
pub(crate) fn check(placed: &mut [Placed<'_>], in_doubt: &InDoubt) -> Vec<Violation> {
    let mut found = positions(placed);
    monotonic_time(placed, in_doubt, &mut found);
    found
}

/// Sorts the replies of one shard, and checks their positions.
pub(crate) fn positions<R: Positioned>(placed: &mut [Placed<'_, R>]) -> Vec<Violation> {
    let mut found = Vec::new();
    placed.sort_by_key(|placed| placed.place);
    one_command_per_position(placed, &mut found);
    ascending_terms(placed, &mut found);
    real_time(placed, &mut found);
    found
}

fn one_command_per_position<R: Positioned>(placed: &[Placed<'_, R>], found: &mut Vec<Violation>) {
    for pair in placed.windows(2) {
        let [one, other] = pair else { continue };
        if one.place != other.place || one.is_read() || other.is_read() {
            continue;
        }
        if one.record.request() != other.record.request() {
            let why = format!("two commands were both decided at {}", text(one.at));
            let records = [one.number, other.number];
            found.push(violation(Check::PositionOnce, None, records, why));
        }
    }
}

/// Reads are skipped: their term is that of the leader that answered.
fn ascending_terms<R: Positioned>(placed: &[Placed<'_, R>], found: &mut Vec<Violation>) {
    let mut last: Option<&Placed<'_, R>> = None;
    for one in placed.iter().filter(|placed| !placed.is_read()) {
        if let Some(last) = last {
            let same_entry = last.at.index == one.at.index;
            if one.at.term < last.at.term || (same_entry && one.at.term != last.at.term) {
                let why = format!(
                    "shard {}: index {} has term {}, index {} before it has {}",
                    one.at.shard, one.at.index, one.at.term, last.at.index, last.at.term
                );
                let records = [last.number, one.number];
                found.push(violation(Check::TermOrder, None, records, why));
            }
        }
        last = Some(one);
    }
}

/// Visits calls by their start, and compares each with the highest position among the calls that had ended by then.
fn real_time<R: Positioned>(placed: &[Placed<'_, R>], found: &mut Vec<Violation>) {
    let sorted = |key: fn(&R) -> u64| {
        let keyed = placed.iter().enumerate();
        let mut keys: Vec<(u64, usize)> =
            keyed.map(|(at, placed)| (key(placed.record), at)).collect();
        keys.sort_unstable();
        keys
    };
    let by_start = sorted(R::start_us);
    let mut ended = sorted(R::end_us).into_iter().peekable();
    let mut latest: Option<&Placed<'_, R>> = None;
    for (start_us, at) in by_start {
        let later = &placed[at];
        while let Some((_, at)) = ended.next_if(|(end_us, _)| *end_us < start_us) {
            let one = &placed[at];
            if latest.is_none_or(|latest| latest.place < one.place) {
                latest = Some(one);
            }
        }
        let Some(earlier) = latest else { continue };
        let both_read = earlier.is_read() && later.is_read();
        if later.place < earlier.place || (later.place == earlier.place && !both_read) {
            let why = format!(
                "{} was requested after {} had been answered, and was ordered before it",
                text(later.at),
                text(earlier.at)
            );
            let records = [earlier.number, later.number];
            found.push(violation(Check::RealTime, None, records, why));
        }
    }
}

/// Along the log the shard's time never decreases: a leader whose clock is behind continues from its predecessor's time.
///
/// A decision is made at the shard's time, or up to one millisecond after the citizen's previous decision if that is
/// later. Such a stamp can be ahead of the shard's time, so only stamps further from the previous one are used, and only
/// until the citizen's first call without an original answer. Reads are compared with the time but do not advance it, because
/// their leader's clock may be ahead.
fn monotonic_time(placed: &[Placed<'_>], in_doubt: &InDoubt, found: &mut Vec<Violation>) {
    let mut own: HashMap<u64, i64> = HashMap::new();
    let mut latest: Option<(i64, &Placed<'_>)> = None;
    for one in placed {
        let Some(at_ms) = decided_ms(one.record) else {
            continue;
        };
        if let Some((latest_ms, last)) = latest
            && at_ms < latest_ms
        {
            let why = format!(
                "the shard's time ran backwards: {latest_ms} at {}, then {at_ms} at {}",
                text(last.at),
                text(one.at)
            );
            let records = [last.number, one.number];
            found.push(violation(Check::LogOrder, None, records, why));
            // Reported once: what follows is compared with the new time.
            latest = Some((at_ms, one));
            continue;
        }
        let citizen = one.record.citizen;
        if one.is_read() || in_doubt.covers(one.record) {
            continue;
        }
        let last_own = own.entry(citizen).or_insert(i64::MIN);
        let shows_the_time = at_ms > last_own.saturating_add(1);
        *last_own = at_ms.max(*last_own);
        if shows_the_time {
            latest = Some((at_ms, one));
        }
    }
}

/// A citizen is in one shard at a time. A split or a merge moves citizens to a shard with a higher id, whose log continues the indexes.
pub(crate) fn one_shard<R: Positioned>(
    citizen: u64,
    records: &[(usize, &R)],
    found: &mut Vec<Violation>,
) {
    let placed = records
        .iter()
        .filter_map(|(number, record)| Placed::new(*number, *record));
    let mut placed: Vec<Placed<'_, R>> = placed.collect();
    placed.sort_by_key(|one| (one.shard(), one.place));
    let shards: Vec<_> = placed
        .chunk_by(|one, next| one.shard() == next.shard())
        .collect();
    for pair in shards.windows(2) {
        let (old, new) = (&pair[0][pair[0].len() - 1], &pair[1][0]);
        if old.at.index >= new.at.index {
            let why = format!("decided at {}, and at {}", text(old.at), text(new.at));
            found.push(violation(
                Check::OneShard,
                Some(citizen),
                [old.number, new.number],
                why,
            ));
        }
    }
}

/// A position in words.
pub(crate) fn text(at: Position) -> String {
    let Position {
        shard,
        term,
        index,
        ordinal,
    } = at;
    format!("shard {shard}, term {term}, index {index}, ordinal {ordinal}")
}
