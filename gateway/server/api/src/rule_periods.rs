//! A program's rules day by day, so that a terminal without a connection needs neither a calendar nor a time zone.

mod unknown_holder;

use jiff::civil::Date;
use quorate_proto::{
    ids::SiteType,
    program::{BirthYearLimit, Digits, Limit, Program, ProxyGround, RotationDigit, Rule},
    time::timestamp,
    v1::{AllowedProxy, DayDigits, DenialReason, LimitByBirthYear, LimitOfPeriod, RulePeriod},
};

use crate::{limits, parse::dates};

/// The periods of [`limits::RULE_DAYS`] days at sites of one type, beginning with the day that contains `now_ms`.
pub(crate) fn from_today(program: &Program, site_type: SiteType, now_ms: i64) -> Vec<RulePeriod> {
    let today = dates::date_at(now_ms, program.zone());
    let days = std::iter::successors(today, |date| date.tomorrow().ok());
    let mut periods = Vec::new();
    for date in days.take(limits::RULE_DAYS) {
        let Some((mut start_ms, day_end_ms)) = dates::bounds_ms(date, program.zone()) else {
            break;
        };
        while start_ms < day_end_ms {
            let change_ms = program.next_change_ms(start_ms);
            let end_ms = change_ms.map_or(day_end_ms, |change_ms| change_ms.min(day_end_ms));
            let rule = program.rule_at(start_ms);
            periods.push(RulePeriod {
                start: Some(timestamp(start_ms)),
                end: Some(timestamp(end_ms)),
                date: date.to_string(),
                rule_version: rule.map(|rule| rule.id.to_string()).unwrap_or_default(),
                ..terms(program, rule, site_type, date).unwrap_or_else(closed)
            });
            start_ms = end_ms;
        }
    }
    periods
}

/// What a rule allows on a day, or why the site may sell to nobody.
fn terms(
    program: &Program,
    rule: Option<&Rule>,
    site_type: SiteType,
    date: Date,
) -> Result<RulePeriod, DenialReason> {
    let rule = rule.filter(|rule| rule.is_open_on(date));
    let rule = rule.ok_or(DenialReason::ProgramClosed)?;
    let window_start = |limit: &Limit| {
        let (first_day, _) = limit.per.days_around(date)?;
        Some(timestamp(dates::bounds_ms(first_day, program.zone())?.0))
    };
    // Terminals that know only one limit get the largest, so that they refuse nobody wrongly.
    let limits = rule.limits(None);
    let amounts = limits.iter().filter(|limit| !limit.counts_visits());
    let largest = amounts.max_by_key(|limit| limit.allowed(1));
    let largest = largest.ok_or(DenialReason::ProgramClosed)?;
    let listed = |limit: &Limit| LimitOfPeriod {
        limit: Some(limit.into()),
        window_start: window_start(limit),
    };
    if !rule.site_types.is_empty() && !rule.site_types.contains(&site_type) {
        return Err(DenialReason::SiteTypeNotAllowed);
    }
    let day_digits = rule.rotation.and_then(|rotation| {
        let digits = rotation.digits_on(date, program.is_holiday(date));
        (digits != Digits::ALL).then(|| DayDigits {
            of_birth_year: rotation.digit == RotationDigit::BirthYear,
            digits: digits.iter().map(u32::from).collect(),
        })
    });
    Ok(RulePeriod {
        limit: largest.allowed(1).whole_down(),
        limits: rule.allow.iter().map(listed).collect(),
        unknown_holder_limits: unknown_holder::limits(program, rule)
            .iter()
            .map(listed)
            .collect(),
        birth_year_limits: rule.birth_year_limits.iter().map(limit).collect(),
        largest_sale: rule.sale_quantity_max,
        single_visit: rule.single_visit,
        window_start: window_start(largest),
        day_digits,
        proxies: rule.proxies.iter().map(proxy).collect(),
        proxy_either_day: rule.proxy_either_day,
        ..RulePeriod::default()
    })
}

fn closed(reason: DenialReason) -> RulePeriod {
    RulePeriod {
        closed: reason.into(),
        ..RulePeriod::default()
    }
}

fn limit(other: &BirthYearLimit) -> LimitByBirthYear {
    LimitByBirthYear {
        born_first: other.born.first.map_or(0, u32::from),
        born_last: other.born.last.map_or(0, u32::from),
        limit: other.limit,
    }
}

fn proxy(ground: &ProxyGround) -> AllowedProxy {
    AllowedProxy {
        ground: ground.id.to_string(),
        born_first: ground.born.first.map_or(0, u32::from),
        born_last: ground.born.last.map_or(0, u32::from),
        note: ground.note.clone(),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use quorate_proto::{
        program::{Rotation, WindowKind, sample},
        time::unix_ms,
    };

    use super::*;

    const HOUR_MS: i64 = 3_600_000;

    /// 2020-03-09 00:00 in Seoul.
    const MONDAY_MS: i64 = 1_583_679_600_000;

    /// From Monday at nine.
    fn periods(rules: Vec<Rule>) -> Vec<RulePeriod> {
        let mut draft = sample::draft(rules);
        draft.holidays = vec![Date::constant(2020, 3, 11)];
        from_today(
            &Program::new(draft).unwrap(),
            SiteType::PHARMACY,
            MONDAY_MS + 9 * HOUR_MS,
        )
    }

    #[test]
    fn a_day_is_divided_where_a_rule_begins() {
        let rolling = Rule {
            window: WindowKind::RollingDays(7),
            ..sample::rule("r2", MONDAY_MS + 36 * HOUR_MS, 3)
        };
        let periods = periods(vec![
            sample::rule("r1", MONDAY_MS + 24 * HOUR_MS, 2),
            rolling,
        ]);
        assert_eq!(periods.len(), limits::RULE_DAYS + 1);
        assert!(periods.windows(2).all(|pair| pair[0].end == pair[1].start));
        assert_eq!(periods[0].start, Some(timestamp(MONDAY_MS)));
        assert_eq!(periods[0].closed(), DenialReason::ProgramClosed);

        let window_hours =
            |it: &RulePeriod| (unix_ms(&it.window_start.unwrap()).unwrap() - MONDAY_MS) / HOUR_MS;
        let tuesday =
            [&periods[1], &periods[2]].map(|it| (it.date.as_str(), it.limit, window_hours(it)));
        assert_eq!(tuesday, [("2020-03-10", 2, 0), ("2020-03-10", 3, -5 * 24)]);
    }

    #[test]
    fn open_days_and_holidays_have_no_digits() {
        let mut days = [Digits::new([1, 6]).unwrap(); 7];
        days[1] = Digits::ALL;
        let rotation = Rotation {
            digit: RotationDigit::BirthYear,
            days,
            holidays_open: true,
            dates: None,
        };
        let periods = periods(vec![Rule {
            rotation: Some(rotation),
            ..sample::rule("r1", MONDAY_MS, 2)
        }]);
        let digits = |day: usize| periods[day].day_digits.clone().map(|it| it.digits);
        assert_eq!([0, 1, 2].map(digits), [Some(vec![1, 6]), None, None]);
    }

    #[test]
    fn a_site_of_another_type_is_closed() {
        let periods = periods(vec![Rule {
            site_types: vec![SiteType::parse("02").unwrap()],
            ..sample::rule("r1", MONDAY_MS, 2)
        }]);
        assert_eq!(
            (periods[0].closed(), periods[0].limit),
            (DenialReason::SiteTypeNotAllowed, 0)
        );
    }
}
