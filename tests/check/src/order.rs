//! Checks of the log positions in replies: one command per position, ascending terms, consistency with real time, a
//! shard clock that never runs backwards, and one shard at a time for each citizen.

use std::collections::HashMap;

use crate::{
    history::{Call, Position, Record},
    report::{Check, Violation},
};

/// A record with its index in the history.
pub(crate) type Numbered<'h> = (usize, &'h Record);

/// For each holder, from when on the ledger may have made a decision about them whose time the checks of a shard do not see.
pub(crate) type InDoubt = HashMap<u64, u64>;

/// A reply with a position.
pub(crate) struct Placed<'h> {
    /// Index and ordinal; a read comes after every command of its entry.
    place: (u64, u64),
    at: Position,
    /// Index in the history.
    number: usize,
    record: &'h Record,
}

impl<'h> Placed<'h> {
    pub(crate) fn new(number: usize, record: &'h Record) -> Option<Self> {
        let at = record.reply.position()?;
        let ordinal = match record.call.request() {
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

    fn is_read(&self) -> bool {
        self.record.call.request().is_none()
    }
}

/// When a check, a sale, a settlement or a void was decided, Unix milliseconds. A repeated answer has the time of another entry.
fn decided_ms(record: &Record) -> Option<i64> {
    let is_timed = matches!(
        record.call,
        Call::Check(_) | Call::Sell { .. } | Call::Settle { .. } | Call::Void { .. }
    );
    record
        .reply
        .answer()
        .filter(|answer| is_timed && !answer.repeated)?
        .decided_ms
}

/// The entry of one holder in [`InDoubt`].
pub(crate) fn in_doubt_since_us(records: &[Numbered<'_>]) -> Option<u64> {
    let records = records.iter().map(|(_, record)| *record);
    let shard = |record: &Record| record.reply.position().map(|at| at.shard);
    // A split or a merge moves a holder to a shard with a higher id, whose check does not see their earlier decisions.
    let first_shard = records.clone().filter_map(shard).min();
    // A slip that settles a sale delays the next decision as a settlement does, but its answer has no time.
    let settles = |slip: &Record| {
        let is_settled = |sale: &Record| {
            sale.call.request() == slip.call.request()
                && sale.call.order().is_some_and(|order| order.or_less)
        };
        matches!(slip.call, Call::Slip { .. }) && records.clone().any(is_settled)
    };
    let unseen = records.clone().filter(|record| {
        record.reply.is_unknown()
            || record.summary().is_repeated
            || shard(record) > first_shard
            || settles(record)
    });
    unseen.map(|record| record.start_us).min()
}

/// Whether a decision about the holder was answered before they were in doubt.
pub(crate) fn is_decided_before(records: &[Numbered<'_>], since_us: u64) -> bool {
    records.iter().any(|(_, record)| {
        record.call.request().is_some() && decided_ms(record).is_some() && record.end_us < since_us
    })
}

/// Sorts and checks all replies of one shard.
pub(crate) fn check(placed: &mut [Placed<'_>], in_doubt: &InDoubt) -> Vec<Violation> {
    let mut found = Vec::new();
    placed.sort_by_key(|placed| placed.place);
    one_command_per_position(placed, &mut found);
    ascending_terms(placed, &mut found);
    real_time(placed, &mut found);
    monotonic_time(placed, in_doubt, &mut found);
    found
}

fn one_command_per_position(placed: &[Placed<'_>], found: &mut Vec<Violation>) {
    for pair in placed.windows(2) {
        let [one, other] = pair else { continue };
        if one.place != other.place || one.is_read() || other.is_read() {
            continue;
        }
        if one.record.call.request() != other.record.call.request() {
            let why = format!("two commands were both decided at {}", text(one.at));
            let records = [one.number, other.number];
            found.push(Violation::new(Check::PositionOnce, None, records, why));
        }
    }
}

/// Reads are skipped: their term is that of the leader that answered.
fn ascending_terms(placed: &[Placed<'_>], found: &mut Vec<Violation>) {
    let mut last: Option<&Placed<'_>> = None;
    for one in placed.iter().filter(|placed| !placed.is_read()) {
        if let Some(last) = last {
            let same_entry = last.at.index == one.at.index;
            if one.at.term < last.at.term || (same_entry && one.at.term != last.at.term) {
                let why = format!(
                    "shard {}: index {} has term {}, index {} before it has {}",
                    one.at.shard, one.at.index, one.at.term, last.at.index, last.at.term
                );
                let records = [last.number, one.number];
                found.push(Violation::new(Check::TermOrder, None, records, why));
            }
        }
        last = Some(one);
    }
}

/// Visits calls by their start, and compares each with the highest position among the calls that had ended by then.
fn real_time(placed: &[Placed<'_>], found: &mut Vec<Violation>) {
    let sorted = |key: fn(&Record) -> u64| {
        let keyed = placed.iter().enumerate();
        let mut keys: Vec<(u64, usize)> =
            keyed.map(|(at, placed)| (key(placed.record), at)).collect();
        keys.sort_unstable();
        keys
    };
    let by_start = sorted(|record| record.start_us);
    let mut ended = sorted(|record| record.end_us).into_iter().peekable();
    let mut latest: Option<&Placed<'_>> = None;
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
            found.push(Violation::new(Check::RealTime, None, records, why));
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
            found.push(Violation::new(Check::LogOrder, None, records, why));
            // Reported once: what follows is compared with the new time.
            latest = Some((at_ms, one));
            continue;
        }
        let citizen = one.record.holder;
        let is_in_doubt = in_doubt
            .get(&citizen)
            .is_some_and(|since_us| *since_us <= one.record.end_us);
        if one.is_read() {
            continue;
        }
        // A stamp in doubt is remembered too, because the answer to the citizen's next decision may have arrived before the doubt.
        let last_own = own.entry(citizen).or_insert(i64::MIN);
        let shows_the_time = !is_in_doubt && at_ms > last_own.saturating_add(1);
        *last_own = at_ms.max(*last_own);
        if shows_the_time {
            latest = Some((at_ms, one));
        }
    }
}

/// A citizen is in one shard at a time. A split or a merge moves citizens to a shard with a higher id, whose log continues the indexes.
pub(crate) fn one_shard(citizen: u64, records: &[Numbered<'_>], found: &mut Vec<Violation>) {
    let placed = records
        .iter()
        .filter_map(|(number, record)| Placed::new(*number, record));
    let mut placed: Vec<Placed<'_>> = placed.collect();
    placed.sort_by_key(|one| (one.shard(), one.place));
    let shards: Vec<_> = placed
        .chunk_by(|one, next| one.shard() == next.shard())
        .collect();
    for pair in shards.windows(2) {
        let (old, new) = (&pair[0][pair[0].len() - 1], &pair[1][0]);
        if old.at.index >= new.at.index {
            let why = format!("decided at {}, and at {}", text(old.at), text(new.at));
            found.push(Violation::new(
                Check::OneShard,
                Some(citizen),
                [old.number, new.number],
                why,
            ));
        }
    }
}

/// A position in words.
fn text(at: Position) -> String {
    let Position {
        shard,
        term,
        index,
        ordinal,
    } = at;
    format!("shard {shard}, term {term}, index {index}, ordinal {ordinal}")
}
