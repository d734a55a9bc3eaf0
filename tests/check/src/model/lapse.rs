//! Whether a grant on a day that is not the holder's would be of no use on their next one.

use super::{
    ration::{Terms, Usage},
    register::Status,
};
use crate::history::{Line, program::Program};

/// Midnights and new rules that are tried. No grant lasts longer than a year.
const INSTANTS_MAX: usize = 450;

/// The answer for each number of later rules that the ledger may have known: a history does not say when a rule was applied.
pub(crate) fn possible(
    terms: &Terms<'_>,
    status: Status<'_>,
    usage: &Usage<'_>,
    (at_ms, lines): (i64, &[Line]),
) -> Vec<bool> {
    let rules = &terms.program.rules;
    let known = rules.partition_point(|it| it.from_ms <= at_ms)..=rules.len();
    let programs = known.map(|count| Program {
        rules: rules[..count].to_vec(),
        ..terms.program.clone()
    });
    programs
        .map(|program| {
            lapses(
                &Terms {
                    program: &program,
                    ..*terms
                },
                status,
                usage,
                (at_ms, lines),
            )
        })
        .collect()
}

fn lapses(
    terms: &Terms<'_>,
    status: Status<'_>,
    usage: &Usage<'_>,
    (at_ms, lines): (i64, &[Line]),
) -> bool {
    let granted = Usage {
        sales: usage.sales.clone(),
        grants: [&usage.grants[..], &[(at_ms, lines)]].concat(),
    };
    let remaining = |usage, at_ms| {
        let ration = terms
            .ration(status, usage, at_ms)
            .filter(|it| it.is_their_day())?;
        Some(
            lines
                .iter()
                .map(|line| ration.remaining(&line.0).unwrap_or_default())
                .collect::<Vec<_>>(),
        )
    };
    let instants = std::iter::successors(Some(at_ms), |&at_ms| {
        let midnight_ms = terms.last_ms_of(terms.day(at_ms)).checked_add(1)?;
        terms
            .rule_changes((at_ms, midnight_ms))
            .next()
            .or(Some(midnight_ms))
    });
    let can_buy = |at_ms: &i64| {
        remaining(&granted, *at_ms).is_some_and(|left| left.first().is_some_and(|it| !it.is_zero()))
    };
    let next_ms = instants.take(INSTANTS_MAX).find(can_buy);
    next_ms.is_none_or(|at_ms| remaining(&granted, at_ms) == remaining(usage, at_ms))
}
