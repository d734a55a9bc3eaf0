//! Runs every check on a history: first those of each holder, then those of each shard's log, and last those of the facts.

use std::collections::{BTreeMap, BTreeSet};

use rayon::prelude::*;

use crate::{
    facts::{self, Sold},
    history::{
        Call, Decision, Enrolled, Fact, History, Line, Outcome, Record, Reply, program::Program,
    },
    limits,
    model::ration::{Run, Terms},
    operation::{self, Operation},
    order::{self, InDoubt, Numbered, Placed},
    report::{Check, Report, Violation},
    search::{self, Failure, Mismatch},
    skipped,
    skips::{Excuse, Skips},
};

/// What the checks of all holders share.
struct Judge<'h> {
    terms: Terms<'h>,
    /// The ledger's time in Unix milliseconds, by the start of each call that shows it.
    times: BTreeMap<u64, i64>,
    enrolled: BTreeMap<u64, &'h Enrolled>,
    known_before: BTreeSet<u64>,
    is_pepper_replaced: bool,
}

/// What the checks of one holder have found.
#[derive(Default)]
struct Findings<'h> {
    violations: Vec<Violation>,
    skipped: Skips,
    sold: Vec<Sold<'h>>,
    /// See [`InDoubt`].
    in_doubt: Option<(u64, u64)>,
    operations: usize,
    denials: usize,
    /// The names of the grants and the changes of the register that were accepted.
    changes: Vec<&'static str>,
}

/// Checks a finished run. The report counts sales as the last lists have them, and does not depend on the number of threads.
#[must_use]
pub fn check(history: &History) -> Report {
    let mut report = Report {
        calls: history.records.len(),
        ..Report::default()
    };
    let found = match Run::new(history) {
        Ok(run) => check_all(history, &run, &mut report),
        Err(why) => vec![Violation {
            lines: vec![1],
            ..Violation::new(Check::FittingReply, None, [], why)
        }],
    };
    report.found(found);
    report
}

fn check_all(history: &History, run: &Run, report: &mut Report) -> Vec<Violation> {
    let (mut found, mut records) = (Vec::new(), Vec::new());
    let mut shards: BTreeMap<u32, Vec<Placed<'_>>> = BTreeMap::new();
    for (number, record) in history.records.iter().enumerate() {
        if let Some(why) = misfit(record, &history.program) {
            found.push(Violation::new(
                Check::FittingReply,
                Some(record.holder),
                [number],
                why,
            ));
            continue;
        }
        records.push((number, record));
        if let Some(placed) = Placed::new(number, record) {
            shards.entry(placed.shard()).or_default().push(placed);
        }
        report.unknown += u64::from(record.reply.is_unknown());
        report.not_done += u64::from(matches!(record.reply, Reply::NotDone { .. }));
    }
    let judge = Judge::new(history, run, &records);
    records.sort_by_cached_key(|(_, record)| record.holder);
    let holders: Vec<_> = records
        .chunk_by(|one, next| one.1.holder == next.1.holder)
        .collect();
    (report.citizens, report.shards, report.known_before) =
        (holders.len(), shards.len(), judge.known_before.len());

    let holders = holders.par_iter().with_min_len(limits::ITEMS_PER_TASK_MIN);
    let findings: Vec<_> = holders.map(|records| judge.holder(records)).collect();
    let (mut sold, mut in_doubt) = (Vec::new(), InDoubt::new());
    for holder in findings {
        found.extend(holder.violations);
        sold.extend(holder.sold);
        in_doubt.extend(holder.in_doubt);
        report.skipped.add(&holder.skipped);
        report.operations += holder.operations;
        report.denials += holder.denials as u64;
        for name in holder.changes {
            *report.changes.entry(name).or_default() += 1;
        }
    }
    found.extend(
        shards
            .values_mut()
            .flat_map(|placed| order::check(placed, &in_doubt)),
    );
    sold.iter()
        .for_each(|sale| count(sale, &judge.terms, report));
    found.extend(facts::check(history, &sold, report));
    found
}

impl<'h> Judge<'h> {
    fn new(history: &'h History, run: &'h Run, records: &[Numbered<'h>]) -> Self {
        let times = records.iter().filter_map(|(_, record)| {
            let answer = record
                .reply
                .answer()
                .filter(|answer| !answer.repeated && record.call.request().is_some())?;
            Some((record.start_us, answer.decided_ms?))
        });
        let (mut enrolled, mut known_before) = (BTreeMap::new(), BTreeSet::new());
        for fact in &history.facts {
            if let Fact::Enrolled(enrolment) = fact {
                enrolled.insert(enrolment.holder, enrolment);
            } else if let Fact::KnownBefore { holder } = fact {
                known_before.insert(*holder);
            }
        }
        Self {
            terms: Terms {
                program: &history.program,
                run,
                holder: None,
            },
            times: times.collect(),
            enrolled,
            known_before,
            is_pepper_replaced: history.facts.contains(&Fact::PepperReplaced {}),
        }
    }

    /// Estimates the ledger's time at a time of the history, Unix milliseconds.
    fn clock(&self, at_us: u64) -> i64 {
        let nearest = self
            .times
            .range(..=at_us)
            .next_back()
            .or(self.times.first_key_value());
        // Nothing is answered during an outage.
        nearest.map_or(0, |(then_us, then_ms)| {
            then_ms + (at_us.saturating_sub(*then_us) / 1000).cast_signed()
        })
    }

    /// Checks all records of one holder.
    fn holder(&self, records: &[Numbered<'h>]) -> Findings<'h> {
        let (holder, mut findings) = (records[0].1.holder, Findings::default());
        let Findings {
            violations: found,
            skipped,
            ..
        } = &mut findings;
        let mut operations = operation::operations(records, |at_us| self.clock(at_us), found);
        let logs = logs(records);
        let is_known = skipped.note(Excuse::KNOWN_BEFORE, self.known_before.contains(&holder));
        // Only real time orders the two logs of a holder whom a new pepper has moved.
        let has_moved = skipped.note(Excuse::TWO_LOGS, logs.len() > 1 && self.is_pepper_replaced);
        if has_moved {
            // A void has the time of its shard, and the clock of the second shard may be behind.
            operations
                .iter_mut()
                .filter(|operation| !operation.is_sale())
                .for_each(|operation| operation.stamp = None);
        }
        if !is_known {
            let terms = &Terms {
                holder: self.enrolled.get(&holder).copied(),
                ..self.terms
            };
            skipped::count(&operations, terms, skipped);
            let mut is_linearizable = false;
            if !has_moved {
                order::one_shard(holder, records, found);
                match replay(terms, &operations, |operations| {
                    in_log_order(terms, operations)
                }) {
                    Ok(fits_real_time) => is_linearizable = fits_real_time,
                    Err(violation) => found.push(violation),
                }
            }
            if !is_linearizable {
                found.extend(
                    replay(terms, &operations, |operations| {
                        in_real_time(terms, operations, &logs)
                    })
                    .err(),
                );
            }
        }
        let since_us = if is_known || has_moved {
            Some(0)
        } else {
            order::in_doubt_since_us(records)
        };
        skipped.note(
            Excuse::UNCERTAIN_TIMES,
            since_us.is_some_and(|since_us| !order::is_decided_before(records, since_us)),
        );
        findings.sold = facts::last_list(records, found);
        findings.in_doubt = Some(holder).zip(since_us);
        findings.operations = operations.len();
        for operation in &operations {
            let (call, outcome) = (&operation.record.1.call, operation.outcome());
            let is_accepted = matches!(outcome, Some(Outcome::Done | Outcome::Granted));
            findings.denials +=
                usize::from(operation.is_sale() && outcome.is_some() && !is_accepted);
            findings
                .changes
                .extend((is_accepted && changes_entitlement(call)).then(|| <&str>::from(call)));
        }
        findings
    }
}

/// The shards that have answered, by their first answer.
fn logs(records: &[Numbered<'_>]) -> Vec<u32> {
    let mut answers: Vec<_> = records
        .iter()
        .filter_map(|(_, record)| Some((record.end_us, record.reply.position()?.shard)))
        .collect();
    answers.sort_unstable();
    let mut seen = BTreeSet::new();
    answers
        .into_iter()
        .map(|(_, shard)| shard)
        .filter(|shard| seen.insert(*shard))
        .collect()
}

/// Runs a search, and if that fails, once more with the sales that may have been decided under another rule. Those come second
/// because further unknown operations multiply the orders to try.
fn replay<T>(
    terms: &Terms<'_>,
    operations: &[Operation<'_>],
    search: impl Fn(&[Operation<'_>]) -> Result<T, Violation>,
) -> Result<T, Violation> {
    search(operations).or_else(|first| {
        let more = operation::with_other_rules(operations, &terms.program.rules);
        more.and_then(|more| search(&more).ok()).ok_or(first)
    })
}

/// Searches along the log. Returns whether the order also fits real time, which makes a second search needless.
fn in_log_order(terms: &Terms<'_>, operations: &[Operation<'_>]) -> Result<bool, Violation> {
    let order = search::search(terms, operations, &search::along_the_log(operations), &[]);
    let order = order.map_err(|failure| explain(Check::LogOrder, failure, terms, operations))?;
    Ok(search::fits_real_time(operations, &order))
}

/// Searches for any order that real time allows.
fn in_real_time(
    terms: &Terms<'_>,
    operations: &[Operation<'_>],
    logs: &[u32],
) -> Result<(), Violation> {
    let spans = search::along_real_time(operations);
    let search = |logs: &[u32]| search::search(terms, operations, &spans, logs).map(drop);
    // After an outage, too many calls overlap to try every order, so that of the logs comes first. A new pepper may have moved the
    // holder, and the last answer of the old log may have come late.
    let reversed: Vec<u32> = logs.iter().rev().copied().collect();
    if search(logs).is_ok() || (logs.len() > 1 && search(&reversed).is_ok()) {
        return Ok(());
    }
    search(&[]).map_err(|failure| explain(Check::Linearizable, failure, terms, operations))
}

fn explain(
    check: Check,
    failure: Failure,
    terms: &Terms<'_>,
    operations: &[Operation<'_>],
) -> Violation {
    let holder = operations
        .first()
        .map(|operation| operation.record.1.holder);
    let mut dead_end = match failure {
        Failure::NotFound(dead_end) => dead_end,
        Failure::Inconclusive(why) => {
            let unknown = operations
                .iter()
                .filter(|operation| operation.answer.is_none());
            return Violation::new(
                Check::Conclusive,
                holder,
                unknown.map(|operation| operation.record.0).take(10),
                why,
            );
        }
    };
    let operation = &operations[dead_end.operation];
    let text = |decision: Option<&Decision>| serde_json::to_string(&decision).unwrap_or_default();
    let what = match dead_end.why {
        Mismatch::BeforeVoid => "has the time of a void that was decided before it".to_owned(),
        Mismatch::TooEarly => {
            "has a later time than an operation that can only come after it".to_owned()
        }
        Mismatch::Answer => format!(
            "was answered {}, but the model says {}",
            text(operation.answer.map(|answer| &answer.decision)),
            text(Some(&operation.execute(terms, &mut dead_end.account)))
        ),
    };
    let (number, record) = operation.record;
    let call = serde_json::to_string(&record.call).unwrap_or_default();
    Violation::new(check, holder, [number], format!("{call} {what}"))
}

const fn changes_entitlement(call: &Call) -> bool {
    call.changes_register() || matches!(call, Call::Grant { .. })
}

/// Why the model cannot execute a record.
fn misfit(record: &Record, program: &Program) -> Option<&'static str> {
    let are_valid = |lines: &[Line], lines_max| {
        let is_first = |at: usize| lines[..at].iter().all(|earlier| earlier.0 != lines[at].0);
        (1..=lines_max).contains(&lines.len())
            && (0..lines.len()).all(|at| program.product(&lines[at].0).is_some() && is_first(at))
    };
    let is_valid = match (&record.call, record.call.order()) {
        (Call::Grant { lines, .. }, _) => are_valid(lines, usize::MAX),
        (_, Some(order)) => are_valid(&order.lines, if order.or_less { 1 } else { usize::MAX }),
        (_, None) => true,
    };
    if !is_valid {
        return Some(
            "an order or a grant has one or more lines of different products of the program, and only one with `or_less`",
        );
    }
    if record.end_us < record.start_us {
        return Some("the call ended before it began");
    }
    let answer = record.reply.answer()?;
    let needs_time =
        !matches!(record.call, Call::Slip { .. } | Call::List) && !record.call.changes_register();
    if answer.decided_ms.map_or(needs_time, |at_ms| {
        jiff::Timestamp::from_millisecond(at_ms).is_err()
    }) {
        return Some("the answer has no valid `decided_ms`");
    }
    (answer.position.is_none() && !changes_entitlement(&record.call))
        .then_some("the answer has no `position`")
}

fn count(sale: &Sold<'_>, terms: &Terms<'_>, report: &mut Report) {
    let purchase = sale.purchase;
    let steps = purchase
        .lines
        .iter()
        .map(|it| it.1.0 / terms.step(&it.0).0.0);
    let steps: u64 = steps.sum();
    if purchase.paper {
        report.slips += 1;
        report.units_on_slips += steps;
        report.slips_over_quota += u64::from(!purchase.over_by.is_zero());
    } else {
        report.grants += 1;
        report.units_granted += steps;
    }
    if purchase.voided {
        report.voids += 1;
        report.units_voided += steps;
    }
}
