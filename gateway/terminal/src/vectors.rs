//! The pure functions that the shared vectors examine, for `tests/clients/vectors.rs`. This is no part of the library's interface.

use quorate_client::{Order, SaleLine, TerminalIdentity};
use quorate_proto::{
    ids::RequestId,
    v1::{GetRulesResponse, ProgramSummary, RulePeriod, Verdict},
};

use crate::{
    clock::{Elapsed, KnownClock, LedgerTime},
    memory::Memory,
    record::Record,
    rules::{KnownRules, Objection},
    slips::Slips,
    visit::Visit,
};

/// What a terminal knows of a program, and of one customer.
pub struct Known {
    /// It takes lines.
    pub program: ProgramSummary,
    /// The rule in force.
    pub period: Option<RulePeriod>,
    /// The last answer about the customer.
    pub verdict: Option<Verdict>,
    /// This terminal's later sales, each with its time in Unix milliseconds.
    pub sales: Vec<(i64, Vec<SaleLine>)>,
}

/// The time by which a terminal decides, and the impossible one that its slips get, in Unix milliseconds.
#[must_use]
pub fn ledger_time(
    clock: KnownClock,
    steady_ms: i64,
    is_whole: bool,
    machine_ms: i64,
) -> (i64, Option<i64>) {
    let counted = Elapsed {
        ms: steady_ms,
        is_whole,
    };
    let time = clock.ledger_time(counted, machine_ms);
    (time.now_ms, time.impossible_ms)
}

/// The lines that the offline rule grants; none if it can write no slip.
///
/// # Errors
/// Its first objection.
pub fn decide(
    order: &Order,
    known: Known,
    by: &TerminalIdentity,
    at_ms: i64,
) -> Result<Vec<SaleLine>, Objection> {
    let (program, citizen) = (order.sale.program, &order.sale.citizen);
    let rules = GetRulesResponse {
        periods: Vec::from_iter(known.period),
        ..GetRulesResponse::default()
    };
    let mut slips = Slips::default();
    slips.apply(Record::Summary(program, known.program));
    slips.apply(Record::Rules(program, KnownRules::new(rules, 0)));
    let mut ids = (1..=u8::MAX).filter_map(|it| RequestId::from_bytes([it; 16]).ok());
    if let Some((verdict, id)) = known.verdict.zip(ids.next())
        && let Some(visit) =
            Memory::of(&slips, program, citizen, None, by).answered(id, &verdict, &[])
    {
        slips.apply(Record::Visit(id, visit));
    }
    for ((sold_at_ms, lines), id) in known.sales.into_iter().zip(ids) {
        let visit = Visit {
            // It stands without a slip.
            is_on_paper: false,
            ..Memory::of(&slips, program, citizen, None, by).on_paper(&lines, sold_at_ms)
        };
        slips.apply(Record::Visit(id, visit));
    }
    let customer = Memory::of(&slips, program, citizen, None, by);
    let decision = slips.decide(order, &customer, LedgerTime::of(at_ms));
    let objection = decision.review.objections.first();
    objection.map_or(Ok(decision.lines.unwrap_or_default()), |it| Err(*it))
}
