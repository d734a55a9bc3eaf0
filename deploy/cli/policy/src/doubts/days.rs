//! Doubts about the days on which people may buy: fixed dates, rotations and holidays.

use jiff::{ToSpan as _, civil::Date};
use quorate_proto::{
    id_scheme::IdScheme,
    program::{Digits, Program, Rotation, RotationDigit, Rule, RuleState, WindowKind},
};

use super::{Remark, gives_birth_year, listed, skipped, start};

/// Whether an ID of this scheme ends in a digit that a rotation can use.
pub const fn gives_last_digit(scheme: IdScheme) -> bool {
    match scheme {
        IdScheme::KrRrn | IdScheme::TwNid | IdScheme::Defined => true,
        IdScheme::Voucher => false,
    }
}

pub(super) fn of_rule(program: &Program, rule: &Rule) -> Vec<Remark> {
    let mut doubts =
        Vec::from_iter(dates(program, rule).map(|why| Remark::shut_out("window", why)));
    if let Some(rotation) = rule.rotation.filter(|it| it.dates.is_none()) {
        doubts.extend(digits(program, rule, &rotation));
    }
    let mut add = |key: &str, message: Option<String>| {
        doubts.extend(message.map(|message| Remark::new(key, message)));
    };
    if let Some(rotation) = &rule.rotation {
        let effect = "the rotation lets these people buy on every day";
        let doubt = match rotation.digit {
            RotationDigit::BirthYear => skipped(program, gives_birth_year, "year of birth", effect),
            RotationDigit::Id => skipped(program, gives_last_digit, "last digit", effect),
        };
        add("rotation.digit", doubt);
        if rotation.holidays_open && program.holidays().is_empty() {
            let message = "`holidays_open` has no effect, because the program lists no `holidays`";
            add("rotation.holidays_open", Some(message.to_owned()));
        }
    }
    if rule.proxy_either_day && (rule.rotation.is_none() || rule.proxies.is_empty()) {
        let message = "`proxy_day` has no effect unless the rule has a `rotation` and `proxies`";
        add("proxy_day", Some(message.to_owned()));
    }
    doubts
}

/// The holidays on which a rotation holds all the same, and those before the program.
pub(super) fn holidays(program: &Program) -> Vec<Remark> {
    let opens = |rule: &Rule| rule.rotation.is_some_and(|rotation| rotation.holidays_open);
    if !program.holidays().is_empty() && !program.rules().iter().any(opens) {
        let message = "`holidays` has no effect: it only lifts a rotation that says `holidays_open: true`, and no rule has one";
        return vec![Remark::new("holidays", message)];
    }
    let doubts = program.holidays().iter().filter_map(|holiday| {
        let evening = program.zone().to_timestamp(holiday.at(23, 59, 0, 0)).ok()?;
        let evening_ms = evening.as_millisecond();
        let why = match program.rule_at(evening_ms) {
            _ if program.shadows_at(evening_ms).any(opens) => return None,
            None => "no rule has begun by then".to_owned(),
            Some(rule) if rule.rotation?.digits_on(*holiday, true) != Digits::ALL => {
                format!(
                    "the rotation of rule {} lacks `holidays_open: true`",
                    rule.id
                )
            }
            Some(_) => return None,
        };
        let message = format!("the holiday {holiday} has no effect: {why}");
        Some(Remark::new("holidays", message))
    });
    doubts.collect()
}

/// Fixed dates of which none lies in the time of the rule.
fn dates(program: &Program, rule: &Rule) -> Option<String> {
    let WindowKind::FixedDates { first, last } = rule.window else {
        return None;
    };
    let from = start(program, rule).date();
    if last < from {
        return Some(format!(
            "its `dates` end on {last}, before it begins on {from}, so it sells nothing"
        ));
    }
    let opening = first.to_zoned_datetime(program.zone().clone()).ok()?;
    let next = program.rule_at(opening.timestamp().as_millisecond())?;
    let is_replaced =
        rule.state == RuleState::Active && next.effective_from_ms > rule.effective_from_ms;
    let next = next.id;
    is_replaced.then(|| {
        format!("rule {next} replaces it before its `dates` begin on {first}, so it sells nothing")
    })
}

/// Digits without any day, or without a day of their own.
fn digits(program: &Program, rule: &Rule, rotation: &Rotation) -> Option<Remark> {
    const KEY: &str = "rotation.days";
    let ending_in = |digits: &[u8]| {
        let what = match rotation.digit {
            RotationDigit::BirthYear => "year of birth",
            RotationDigit::Id => "ID",
        };
        format!("people whose {what} ends in {}", listed(digits, "or"))
    };
    let restricted = rotation.days.into_iter().filter(|day| *day != Digits::ALL);
    let restricted: Vec<_> = restricted.collect();
    if restricted.is_empty() {
        let why = "the rotation restricts no day, so it has no effect";
        return Some(Remark::new(KEY, why));
    }
    let shut_out = missing(&rotation.days);
    if !shut_out.is_empty() {
        let people = ending_in(&shut_out);
        let why = format!("{people} have no weekday on which they may buy");
        return Some(Remark::shut_out(KEY, why));
    }
    if let WindowKind::FixedDates { first, last } = rule.window {
        let first = first.max(start(program, rule).date());
        let dates = first.series(1.day()).take_while(|date| *date <= last);
        let on = |date: Date| rotation.digits_on(date, program.is_holiday(date));
        let days: Vec<_> = dates.map(on).collect();
        let shut_out = missing(&days);
        if !days.is_empty() && !shut_out.is_empty() {
            let people = ending_in(&shut_out);
            let why = format!("{people} have no day from {first} to {last}");
            return Some(Remark::shut_out(KEY, why));
        }
    }
    // If half of the digits or more are missing, a day is reserved for the others.
    let forgotten = missing(&restricted);
    (1..5).contains(&forgotten.len()).then(|| {
        let people = ending_in(&forgotten);
        let why = format!(
            "{people} are not listed, so they may buy only on the days that are open to all"
        );
        Remark::new(KEY, why)
    })
}

/// The digits that none of the days has.
fn missing(days: &[Digits]) -> Vec<u8> {
    let has_no_day = |digit: &u8| !days.iter().any(|day| day.contains(*digit));
    Digits::ALL.iter().filter(has_no_day).collect()
}
