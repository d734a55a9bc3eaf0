//! Compares on which days holders may buy.

use std::collections::BTreeSet;

use jiff::{Timestamp, civil::Date};
use quorate_core::CoreError;
use quorate_proto::sale::{Claims, DenialReason};

use super::{
    Change, Direction, Line, Span, Topic,
    holders::EVERYBODY,
    side::{Side, switch},
    start_ms,
};
use crate::text::{listed, whose_day};

/// A rotation tells days apart by their weekday, and by whether their date is odd.
const KINDS_OF_DAYS: usize = 7 * 2;

/// The last digits of years of birth, and those of IDs.
type Digits = [BTreeSet<u8>; 2];

/// One line for the rotation, and one for each day that is a holiday in only one version.
pub(super) fn lines(was: &Side<'_>, is: &Side<'_>, span: Span) -> Result<Vec<Line>, CoreError> {
    let (sides, zone) = ([was, is], is.program().zone());
    let start = Timestamp::from_millisecond(span.from_ms).ok();
    let has_rotation = sides.iter().any(|side| side.rule.rotation.is_some());
    let Some(start) = start.filter(|_| has_rotation) else {
        return Ok(Vec::new());
    };
    let first = zone.to_datetime(start).date();
    let part_of_span = |date: Date| {
        let from_ms = start_ms(date, zone)?.max(span.from_ms);
        let end_ms = start_ms(date.tomorrow().ok()?, zone)?;
        let until_ms = Some(span.until_ms.map_or(end_ms, |it| it.min(end_ms)));
        (span.contains(from_ms)).then_some((date, Span { from_ms, until_ms }))
    };
    let holidays = sides.iter().flat_map(|side| side.program().holidays());
    let holidays: BTreeSet<Date> = holidays.copied().collect();
    let kind = |date: Date| (date.weekday().to_monday_zero_offset(), date.day() % 2);

    let (mut lines, mut usual) = (Vec::new(), <[Digits; 2]>::default());
    let mut kinds = BTreeSet::new();
    for (date, day) in holidays.range(first..).map_while(|it| part_of_span(*it)) {
        if was.program().is_holiday(date) != is.program().is_holiday(date) {
            let mut switched = Default::default();
            add_switches(sides, day.from_ms, &mut switched)?;
            lines.extend(on_one_day(date, day, &switched));
        } else if kinds.insert(kind(date)) {
            add_switches(sides, day.from_ms, &mut usual)?;
        }
    }
    kinds.clear();
    let dates = std::iter::successors(Some(first), |date| date.tomorrow().ok());
    let ordinary = dates.filter(|date| !holidays.contains(date));
    for (date, day) in ordinary.map_while(part_of_span) {
        if kinds.insert(kind(date)) {
            add_switches(sides, day.from_ms, &mut usual)?;
        }
        if kinds.len() == KINDS_OF_DAYS {
            break;
        }
    }
    lines.extend(of_rotation(sides, usual).map(|change| Line { span, change }));
    Ok(lines)
}

/// Adds the digits that lose this day, and those that gain it.
fn add_switches(
    sides: [&Side<'_>; 2],
    at_ms: i64,
    found: &mut [Digits; 2],
) -> Result<(), CoreError> {
    for digit in 0..=9 {
        let by_birth = Claims {
            birth_year: Some(2000 + u16::from(digit)),
            id_digit: None,
        };
        let by_id = Claims {
            birth_year: None,
            id_digit: Some(digit),
        };
        for (index, claims) in [by_birth, by_id].into_iter().enumerate() {
            let switched = switch(sides, DenialReason::NotYourDay, |sale| {
                (sale.at_ms, sale.claims) = (at_ms, claims);
            })?;
            if let Some(is_allowed) = switched {
                found[usize::from(is_allowed)][index].insert(digit);
            }
        }
    }
    Ok(())
}

fn on_one_day(date: Date, span: Span, switched: &[Digits; 2]) -> Vec<Line> {
    let both = [false, true].into_iter().zip(switched);
    let lines = both.filter_map(|(is_allowed, digits)| {
        let change = Change {
            who: named(digits)?,
            ..Change::switched(Topic::Days, is_allowed, format!("on {date}"))
        };
        Some(Line { span, change })
    });
    lines.collect()
}

fn of_rotation(sides: [&Side<'_>; 2], [lost, gained]: [Digits; 2]) -> Option<Change> {
    let [before, after] = sides.map(|side| {
        let rotation = side.rule.rotation.as_ref();
        rotation.map_or_else(|| "any day".to_owned(), whose_day)
    });
    Some(Change {
        topic: Topic::Days,
        direction: Direction::of(named(&gained).is_some(), named(&lost).is_some())?,
        who: named(&[0, 1].map(|index| &lost[index] | &gained[index]))?,
        what: "days to buy on".to_owned(),
        before,
        after,
    })
}

/// "year of birth ends in 1 or 6"; `None`: there are no digits.
fn named(digits: &Digits) -> Option<String> {
    if digits.iter().any(|it| it.len() == 10) {
        return Some(EVERYBODY.to_owned());
    }
    let kinds = ["year of birth", "ID"].into_iter().zip(digits);
    let named: Vec<_> = kinds
        .filter(|(_, digits)| !digits.is_empty())
        .map(|(kind, digits)| format!("{kind} ends in {}", listed(&Vec::from_iter(digits), "or")))
        .collect();
    (!named.is_empty()).then(|| named.join("; "))
}
