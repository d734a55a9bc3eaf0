//! Runs every check on a history of an extended program.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    history::{Call, Decision, Fact, History, Line, Outcome, Record, Reply},
    operation::{self, Numbered, Operation},
    program::Program,
    ration::Terms,
    skipped,
    stock::{self, Sold},
};
use crate::{
    checks::{
        facts::Digests,
        order::{self, Placed, Positioned as _},
        violation,
    },
    facts::Totals,
    report::{Check, Report, Violation},
    search,
    skips::Excuse,
};

/// Checks a finished run. The report counts sales as the last lists have them, and their units in steps of the products.
#[must_use]
pub fn check(history: &History) -> Report {
    let mut report = Report {
        calls: history.records.len(),
        ..Report::default()
    };
    let found = match Terms::new(&history.program) {
        Ok(mut terms) => {
            terms.believes_flags = history.facts.contains(&Fact::EarlierVersion {});
            terms.sixth_until_ms = history.facts.iter().find_map(|fact| match fact {
                Fact::SixthVersion { until_ms } => Some(*until_ms),
                _ => None,
            });
            check_all(history, &terms, &mut report)
        }
        Err(error) => vec![Violation {
            lines: vec![1],
            ..violation(Check::Window, None, [], error.to_string())
        }],
    };
    report.found(found);
    report
}

fn check_all<'h>(history: &'h History, terms: &Terms<'h>, report: &mut Report) -> Vec<Violation> {
    let mut found = Vec::new();
    let mut holders: BTreeMap<u64, Vec<Numbered<'h>>> = BTreeMap::new();
    let mut shards: BTreeMap<u32, Vec<Placed<'h, Record>>> = BTreeMap::new();
    // The ledger's time by the start of each call that shows it.
    let mut times = BTreeMap::new();
    for (number, record) in history.records.iter().enumerate() {
        if let Some(why) = misfit(record, &history.program) {
            found.push(violation(
                Check::FittingReply,
                Some(record.holder),
                [number],
                why,
            ));
            continue;
        }
        holders
            .entry(record.holder)
            .or_default()
            .push((number, record));
        if let Some(placed) = Placed::new(number, record) {
            shards.entry(placed.shard()).or_default().push(placed);
        }
        let answer = record
            .reply
            .answer()
            .filter(|it| !it.repeated && record.request().is_some());
        times.extend(answer.and_then(|it| Some((record.start_us, it.decided_ms?))));
        report.unknown += u64::from(matches!(record.reply, Reply::Unknown { .. }));
        report.not_done += u64::from(matches!(record.reply, Reply::NotDone { .. }));
    }
    (report.citizens, report.shards) = (holders.len(), shards.len());
    for placed in shards.values_mut() {
        found.append(&mut order::positions(placed));
    }
    let clock = |start_us: u64| {
        let nearest = times
            .range(..=start_us)
            .next_back()
            .or(times.first_key_value());
        // Nothing is answered during an outage.
        nearest.map_or(0, |(then_us, at_ms)| {
            at_ms + (start_us.saturating_sub(*then_us) / 1000).cast_signed()
        })
    };
    let (mut enrolled, mut known_before) = (BTreeMap::new(), BTreeSet::new());
    for fact in &history.facts {
        if let Fact::Enrolled(it) = fact {
            enrolled.insert(it.holder, it);
        } else if let Fact::KnownBefore { holder } = fact {
            known_before.insert(*holder);
        }
    }
    report.known_before = known_before.len();
    let is_pepper_replaced = history.facts.contains(&Fact::PepperReplaced {});
    let mut sold = Vec::new();
    for (&holder, records) in &holders {
        let operations = operation::operations(records, clock, &mut found);
        report.operations += operations.len();
        let positions = records.iter().filter_map(|(_, record)| record.position());
        let logs: BTreeSet<u32> = positions.map(|at| at.shard).collect();
        if !report
            .skipped
            .note(Excuse::KNOWN_BEFORE, known_before.contains(&holder))
        {
            skipped::count(&operations, terms, &mut report.skipped);
            let terms = &terms.of(enrolled.get(&holder).copied());
            // Further unknown operations multiply the orders to try, so they are the second attempt.
            let replayed = |check| {
                let first = replay(check, holder, terms, &operations)?;
                match operation::with_other_rules(&operations, &history.program.rules) {
                    Some(more) => replay(check, holder, terms, &more).map(|_| first),
                    None => Some(first),
                }
            };
            // Only real time orders the two logs of a holder whom a new pepper has moved.
            let has_moved = logs.len() > 1 && is_pepper_replaced;
            if !report.skipped.note(Excuse::TWO_LOGS, has_moved) {
                order::one_shard(holder, records, &mut found);
                found.extend(replayed(Check::LogOrder));
            }
            found.extend(replayed(Check::Linearizable));
        }
        sold.extend(stock::last_list(records, &mut found));
        let denials = operations.iter().filter(|it| {
            matches!(it.record.1.call, Call::Sell { .. })
                && it
                    .answer
                    .is_some_and(|it| it.decision.outcome != Outcome::Granted)
        });
        report.denials += denials.count() as u64;
        for call in operations.iter().filter_map(accepted_change) {
            *report.changes.entry(call.name()).or_default() += 1;
        }
    }
    sold.iter().for_each(|sale| count(sale, terms, report));
    found.append(&mut stock::check(history, &sold));
    found.extend(check_cluster(history, report));
    found
}

/// The call, if it is a grant or a change of the register that was not refused.
fn accepted_change<'h>(operation: &Operation<'h>) -> Option<&'h Call> {
    let is_accepted = matches!(
        operation.answer?.decision.outcome,
        Outcome::Done | Outcome::Granted
    );
    Some(&operation.record.1.call).filter(|call| is_accepted && changes_entitlement(call))
}

const fn changes_entitlement(call: &Call) -> bool {
    call.changes_register() || matches!(call, Call::Grant { .. })
}

/// Compares the cluster's counts with those of the report, and its replicas with each other.
fn check_cluster(history: &History, report: &Report) -> impl Iterator<Item = Violation> {
    let listed = Totals {
        grants: report.grants,
        units_granted: report.units_granted,
        slips: report.slips,
        units_on_slips: report.units_on_slips,
        voids: report.voids,
        units_voided: report.units_voided,
    };
    let mut digests = Digests::default();
    let facts = (history.records.len()..).zip(&history.facts);
    facts.filter_map(move |(line, fact)| match fact {
        Fact::Totals(totals) if *totals != listed => {
            let why = format!("the cluster counts {totals:?}, the clients {listed:?}");
            Some(violation(Check::Conservation, None, [line], why))
        }
        Fact::Replica(replica) => digests.compare(line, replica),
        _ => None,
    })
}

/// Why the model cannot execute a record.
fn misfit(record: &Record, program: &Program) -> Option<&'static str> {
    let are_valid = |lines: &[Line], lines_max| {
        let known = lines
            .iter()
            .filter_map(|it| Some(&program.product(&it.0)?.id));
        known.collect::<BTreeSet<_>>().len() == lines.len()
            && (1..=lines_max).contains(&lines.len())
    };
    let is_valid = match (&record.call, record.call.order()) {
        (Call::Grant { lines, .. }, _) => are_valid(lines, usize::MAX),
        (_, Some(order)) => are_valid(&order.lines, if order.or_less { 1 } else { usize::MAX }),
        (_, None) => true,
    };
    let needs_time = matches!(
        record.call,
        Call::Check(_)
            | Call::Sell { .. }
            | Call::Settle { .. }
            | Call::Void { .. }
            | Call::Grant { .. }
    );
    let needs_position = !changes_entitlement(&record.call);
    if !is_valid {
        Some(
            "an order or a grant has one or more lines of different products of the program, and only one with `or_less`",
        )
    } else if needs_time
        && record
            .reply
            .answer()
            .is_some_and(|it| it.decided_ms.is_none())
    {
        Some("the answer has no `decided_ms`")
    } else if needs_position
        && record
            .reply
            .answer()
            .is_some_and(|it| it.position.is_none())
    {
        Some("the answer has no `position`")
    } else {
        (record.end_us < record.start_us).then_some("the call ended before it began")
    }
}

/// Searches for an order in which the model gives every answer: that of the log, or any that real time allows.
fn replay<'h>(
    check: Check,
    holder: u64,
    terms: &Terms<'h>,
    operations: &[Operation<'h>],
) -> Option<Violation> {
    let spans = if check == Check::LogOrder {
        search::along_the_log(operations)
    } else {
        search::along_real_time(operations)
    };
    if check == Check::Linearizable {
        // After an outage, too many calls overlap to try every order. That of the log is tried first, and must also fit real time.
        let mut logs = operation::logs(operations);
        // A new pepper may have moved the holder, and the last answer of the old log may have come late.
        for _ in 0..logs.len().clamp(1, 2) {
            let guided = operations.iter().map(|it| it.in_log_order(&logs));
            let guided: Vec<_> = guided.collect();
            if matches!(
                search::search(terms, &guided, &spans),
                search::Outcome::Found
            ) {
                return None;
            }
            logs.reverse();
        }
    }
    match search::search(terms, operations, &spans) {
        search::Outcome::Found => None,
        search::Outcome::Inconclusive(why) => {
            Some(violation(Check::Conclusive, Some(holder), [], why))
        }
        search::Outcome::NotFound(mut dead_end) => {
            let operation = &operations[dead_end.operation];
            let own = operation.execute(terms, &mut dead_end.account);
            let text =
                |decision: Option<&Decision>| serde_json::to_string(&decision).unwrap_or_default();
            let why = format!(
                "{} was answered {}, but the model says {}",
                serde_json::to_string(&operation.record.1.call).unwrap_or_default(),
                text(operation.answer.map(|it| &it.decision)),
                text(Some(&own))
            );
            Some(violation(check, Some(holder), [operation.record.0], why))
        }
    }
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
