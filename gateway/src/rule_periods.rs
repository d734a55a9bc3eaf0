//! A program's rules day by day, so that a terminal without a connection needs neither a calendar nor a time zone.

use jiff::civil::Date;
use quorate_proto::{
    ids::SiteType,
    program::{BirthYearLimit, Digits, Program, ProxyGround, RotationDigit, Rule},
    time::timestamp,
    v1::{AllowedProxy, DayDigits, DenialReason, LimitByBirthYear, RulePeriod},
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
    let rule = rule
        .filter(|rule| !rule.closed)
        .ok_or(DenialReason::ProgramClosed)?;
    let first_day = rule.window.first_day(date);
    let first_day = first_day.and_then(|day| dates::bounds_ms(day, program.zone()));
    let (window_start_ms, _) = first_day.ok_or(DenialReason::ProgramClosed)?;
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
        limit: rule.limit,
        birth_year_limits: rule.birth_year_limits.iter().map(limit).collect(),
        largest_sale: rule.sale_quantity_max,
        single_visit: rule.single_visit,
        window_start: Some(timestamp(window_start_ms)),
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
