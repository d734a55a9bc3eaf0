//! Runs every check on a whole history, on several threads. A task is the log order of one shard, or a group of citizens.

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    sync::{
        Mutex, PoisonError,
        atomic::{AtomicUsize, Ordering},
    },
    thread,
};

use quorate_proto::sale::Window;

use crate::{
    calendar::Calendar,
    case::{Case, Run},
    checks::{
        answers,
        counts::{self, Counts},
        facts,
        order::{self, InDoubt, Placed},
        replay, violation,
    },
    facts::Fact,
    history::{History, Record, Reply},
    limits, model,
    report::{Check, Report, Violation},
    skips::{Excuse, Skips},
};

/// Checks a finished run.
#[must_use]
pub fn check(history: &History) -> Report {
    check_on(history, limits::THREADS_DEFAULT)
}

/// Checks a finished run on this many threads. The report does not depend on their number.
#[must_use]
pub fn check_on(history: &History, threads: usize) -> Report {
    let calendar = match Calendar::new(&history.rules) {
        Ok(calendar) => calendar,
        Err(error) => return invalid_rules(history, &error.to_string()),
    };
    let records = &history.records[..];
    let (records, (shards, mut in_doubt), windows) = match threads {
        ..=1 => (by_citizen(records), by_shard(records), windows(records)),
        _ => thread::scope(|scope| {
            let shards = scope.spawn(|| (by_shard(records), windows(records)));
            let citizens = by_citizen(records);
            match shards.join() {
                Ok((shards, windows)) => (citizens, shards, windows),
                Err(panic) => std::panic::resume_unwind(panic),
            }
        }),
    };
    let shards: Vec<Mutex<Vec<Placed<'_>>>> = shards.into_values().map(Mutex::new).collect();
    let run = Run {
        calendar,
        windows: &windows,
    };
    let citizens = Citizens {
        groups: groups(&records),
        born: born(&history.facts),
        moved: moved(&history.facts, &records),
        known_before: known_before(&history.facts),
    };
    for citizen in citizens.moved.union(&citizens.known_before) {
        in_doubt.note(*citizen, 0);
    }
    let tasks = AtomicUsize::new(0);
    let sum = Mutex::new((Vec::new(), Counts::default()));
    thread::scope(|scope| {
        for _ in 0..threads.max(1) {
            scope.spawn(|| {
                let (mut found, mut counts) = (Vec::new(), Counts::default());
                let mut run = run.clone();
                loop {
                    let task = tasks.fetch_add(1, Ordering::Relaxed);
                    if let Some(shard) = shards.get(task) {
                        let mut placed = shard.lock().unwrap_or_else(PoisonError::into_inner);
                        found.append(&mut order::check(&mut placed, &in_doubt));
                    } else if let Some(group) = citizens.groups.get(task - shards.len()) {
                        citizens.check(group, &mut run, &mut found, &mut counts);
                    } else {
                        break;
                    }
                }
                let mut sum = sum.lock().unwrap_or_else(PoisonError::into_inner);
                sum.0.append(&mut found);
                sum.1.merge(&counts);
            });
        }
    });
    let (mut found, counts) = sum.into_inner().unwrap_or_else(PoisonError::into_inner);
    found.append(&mut facts::check(history, &counts));
    let mut report = counts.report(history.records.len());
    report.shards = shards.len();
    report.known_before = citizens.known_before.len();
    for (excuse, skipped) in [
        (Excuse::KNOWN_BEFORE, citizens.known_before.len()),
        (Excuse::TWO_LOGS, citizens.moved.len()),
        (
            Excuse::UNCERTAIN_TIMES,
            in_doubt.count_unseen(&history.records),
        ),
    ] {
        report
            .skipped
            .count(excuse, skipped as u64, report.citizens as u64);
    }
    count_believed_denials(&history.records, &mut report.skipped);
    report.found(found);
    report
}

fn count_believed_denials(records: &[Record], skips: &mut Skips) {
    let (mut believed, mut verdicts) = (0, 0);
    for record in records {
        if let Reply::Verdict(verdict) = &record.reply {
            verdicts += 1;
            believed += u64::from(verdict.denied.is_some_and(|it| !model::predicts(it)));
        }
    }
    skips.count(Excuse::UNMODELLED_DENIAL, believed, verdicts);
}

fn invalid_rules(history: &History, why: &str) -> Report {
    let mut report = Counts::default().report(history.records.len());
    let mut violation = violation(Check::Window, None, [], why);
    violation.lines = vec![1];
    report.found(vec![violation]);
    report
}

/// A record with its index in the history.
type Numbered<'h> = (usize, &'h Record);

/// All records, grouped by citizen, otherwise in the order of the history.
fn by_citizen(records: &[Record]) -> Vec<Numbered<'_>> {
    let mut keys: Vec<(u64, u32)> = records
        .iter()
        .zip(0..)
        .map(|(record, at)| (record.citizen, at))
        .collect();
    keys.sort_unstable();
    let numbered = keys.into_iter().map(|(_, at)| at as usize);
    numbered.map(|at| (at, &records[at])).collect()
}

/// Records with a position by shard, and the citizens with an unknown or repeated answer, or with answers of two shards.
fn by_shard(records: &[Record]) -> (BTreeMap<u32, Vec<Placed<'_>>>, InDoubt) {
    let mut shards: BTreeMap<u32, Vec<Placed<'_>>> = BTreeMap::new();
    let mut in_doubt = InDoubt::default();
    for (number, record) in records.iter().enumerate() {
        if let Some(placed) = Placed::new(number, record) {
            shards.entry(placed.shard()).or_default().push(placed);
        }
        if matches!(record.reply, Reply::Unknown { .. }) || record.reply.repeated() {
            in_doubt.note(record.citizen, record.start_us);
        }
    }
    // A split or a merge moves a citizen to a shard with a higher id, whose check does not see their earlier stamps.
    let mut first_shards = HashMap::new();
    for placed in shards.values().flatten() {
        let record = placed.record();
        if *first_shards.entry(record.citizen).or_insert(placed.shard()) != placed.shard() {
            in_doubt.note(record.citizen, record.start_us);
        }
    }
    (shards, in_doubt)
}

/// Every combination of window and limit in a verdict, with the time of one such verdict.
fn windows(records: &[Record]) -> Vec<(i64, Option<Window>)> {
    let mut windows = BTreeMap::new();
    let mut last = None;
    for record in records {
        if let Reply::Verdict(verdict) = &record.reply {
            let key = (verdict.window_ms, verdict.limit);
            if last != Some(key) {
                last = Some(key);
                windows.entry(key).or_insert(verdict.decided_ms);
            }
        }
    }
    windows
        .into_iter()
        .map(|((window, _), at_ms)| (at_ms, window))
        .collect()
}

fn born(facts: &[Fact]) -> HashMap<u64, u16> {
    let born = facts.iter().filter_map(|fact| match fact {
        Fact::Born { citizen, year } => Some((*citizen, *year)),
        _ => None,
    });
    born.collect()
}

fn known_before(facts: &[Fact]) -> HashSet<u64> {
    let known = facts.iter().filter_map(|fact| match fact {
        Fact::KnownBefore { citizen } => Some(*citizen),
        _ => None,
    });
    known.collect()
}

/// The citizens whom a new pepper may have moved to another shard.
fn moved(facts: &[Fact], records: &[Numbered<'_>]) -> HashSet<u64> {
    if !facts.contains(&Fact::PepperReplaced {}) {
        return HashSet::new();
    }
    let citizens = records.chunk_by(|one, other| one.1.citizen == other.1.citizen);
    let moved = citizens.filter(|records| {
        let positions = records.iter().filter_map(|(_, it)| it.reply.position());
        positions.map(|at| at.shard).collect::<HashSet<_>>().len() > 1
    });
    moved.map(|records| records[0].1.citizen).collect()
}

/// The records of [`limits::CITIZENS_PER_TASK`] citizens each.
fn groups<'a, 'h>(records: &'a [Numbered<'h>]) -> Vec<&'a [Numbered<'h>]> {
    let mut groups = Vec::new();
    let (mut start, mut citizens) = (0, 0);
    for (at, pair) in records.windows(2).enumerate() {
        citizens += usize::from(pair[0].1.citizen != pair[1].1.citizen);
        if citizens == limits::CITIZENS_PER_TASK {
            groups.push(&records[start..=at]);
            (start, citizens) = (at + 1, 0);
        }
    }
    if start < records.len() {
        groups.push(&records[start..]);
    }
    groups
}

struct Citizens<'a, 'h> {
    groups: Vec<&'a [Numbered<'h>]>,
    born: HashMap<u64, u16>,
    moved: HashSet<u64>,
    known_before: HashSet<u64>,
}

impl Citizens<'_, '_> {
    fn check(
        &self,
        group: &[Numbered<'_>],
        run: &mut Run<'_>,
        found: &mut Vec<Violation>,
        counts: &mut Counts,
    ) {
        for records in group.chunk_by(|one, other| one.1.citizen == other.1.citizen) {
            let citizen = records[0].1.citizen;
            let born = self.born.get(&citizen).copied();
            let case = Case::new(citizen, born, records);
            counts.add(&case);
            if self.known_before.contains(&citizen) {
                continue;
            }
            found.append(&mut answers::check(&case, run));
            let has_moved = self.moved.contains(&citizen);
            if !has_moved {
                order::one_shard(citizen, records, found);
            }
            found.append(&mut replay::check(&case, run, has_moved));
            found.extend(counts::conserved(&case));
        }
    }
}
