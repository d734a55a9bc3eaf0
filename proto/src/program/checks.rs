//! The invariants of a program, one function each. [`super::Program::new`] describes them.

use jiff::civil::Date;

use super::{
    BirthYears, Product, ProgramError, ProxyGround, Rule, RuleError, RuleState, WindowKind,
};
use crate::{id_scheme::IdScheme, limits};

pub(super) fn products(products: &[Product]) -> Result<(), ProgramError> {
    if products.len() > limits::PRODUCTS_MAX {
        return Err(ProgramError::ProductCount);
    }
    for (index, product) in products.iter().enumerate() {
        let twice = products[..index].iter().any(|other| other.id == product.id);
        if twice || !is_label(&product.name) {
            let product = product.id;
            return Err(match twice {
                true => ProgramError::ProductTwice { product },
                false => ProgramError::ProductName { product },
            });
        }
    }
    Ok(())
}

pub(super) fn id_schemes(schemes: &[IdScheme]) -> Result<(), ProgramError> {
    let twice = (1..schemes.len()).any(|index| schemes[..index].contains(&schemes[index]));
    match schemes.is_empty() || twice {
        true => Err(ProgramError::IdSchemes),
        false => Ok(()),
    }
}

pub(super) fn holidays(mut holidays: Vec<Date>) -> Result<Vec<Date>, ProgramError> {
    holidays.sort_unstable();
    if holidays.len() > limits::HOLIDAYS_MAX {
        return Err(ProgramError::HolidayCount);
    }
    let wrong = holidays.windows(2).find(|pair| pair[0] == pair[1]);
    let outside = holidays.iter().find(|date| !in_calendar(**date));
    match wrong.map(|pair| pair[0]).or(outside.copied()) {
        Some(date) => Err(ProgramError::Holiday { date }),
        None => Ok(holidays),
    }
}

/// A repeated request gets its first answer, which lists the sales of its window. None of them may be erased before.
pub(super) fn erase_after_days(days: Option<u16>, rules: &[Rule]) -> Result<(), ProgramError> {
    const WEEK_DAYS: u16 = 7;
    let window_days = |rule: &Rule| match rule.window {
        WindowKind::CalendarWeek => WEEK_DAYS,
        WindowKind::RollingDays(days) => days.into(),
        WindowKind::FixedDates { first, last } => {
            u16::try_from(days_between(first, last)).unwrap_or(u16::MAX)
        }
    };
    let longest = rules.iter().map(window_days).fold(WEEK_DAYS, u16::max);
    let days_min = limits::ERASE_AFTER_DAYS_MIN.saturating_add(longest - WEEK_DAYS);
    let days = days.unwrap_or(limits::ERASE_AFTER_DAYS_DEFAULT);
    if (days_min..=limits::ERASE_AFTER_DAYS_MAX).contains(&days) {
        Ok(())
    } else {
        Err(ProgramError::EraseAfterDays { days_min })
    }
}

pub(super) fn order(earlier: &[Rule], rule: &Rule) -> Result<(), ProgramError> {
    if earlier.iter().any(|other| other.id == rule.id) {
        return Err(ProgramError::Twice { rule: rule.id });
    }
    let follows = |other: &Rule| {
        let both_active = other.state == RuleState::Active && rule.state == RuleState::Active;
        other.effective_from_ms < rule.effective_from_ms
            || (other.effective_from_ms == rule.effective_from_ms && !both_active)
    };
    if !(0..=limits::TIME_MS_MAX).contains(&rule.effective_from_ms) || !earlier.iter().all(follows)
    {
        return Err(ProgramError::Order { rule: rule.id });
    }
    Ok(())
}

pub(super) fn rule(rule: &Rule) -> Result<(), RuleError> {
    let limit_is_valid = |limit: u32| (1..=limits::RULE_LIMIT_MAX).contains(&limit);
    let in_force = !rule.closed;
    if in_force && !limit_is_valid(rule.limit) {
        return Err(RuleError::Limit);
    }
    if in_force && rule.sale_quantity_max == 0 {
        return Err(RuleError::SaleQuantity);
    }
    match rule.window {
        WindowKind::CalendarWeek => {}
        WindowKind::RollingDays(days) => {
            if !(1..=limits::WINDOW_DAYS_MAX).contains(&days) {
                return Err(RuleError::Window);
            }
        }
        WindowKind::FixedDates { first, last } => {
            let days = days_between(first, last);
            if !in_calendar(first) || !(1..=i64::from(limits::WINDOW_DAYS_MAX)).contains(&days) {
                return Err(RuleError::Window);
            }
        }
    }
    if rule.birth_year_limits.len() > limits::BIRTH_YEAR_LIMITS_MAX {
        return Err(RuleError::BirthYearLimits);
    }
    for other in &rule.birth_year_limits {
        if !limit_is_valid(other.limit) || !is_range(other.born) {
            return Err(RuleError::BirthYearLimits);
        }
    }
    let types = &rule.site_types;
    if (1..types.len()).any(|index| types[..index].contains(&types[index])) {
        return Err(RuleError::SiteTypes);
    }
    check_proxies(&rule.proxies)
}

fn check_proxies(proxies: &[ProxyGround]) -> Result<(), RuleError> {
    if proxies.len() > limits::PROXIES_MAX {
        return Err(RuleError::ProxyCount);
    }
    for (index, proxy) in proxies.iter().enumerate() {
        let twice = |other: &ProxyGround| (other.id, other.born) == (proxy.id, proxy.born);
        if proxies[..index].iter().any(twice) || !is_range(proxy.born) || !is_label(&proxy.note) {
            return Err(RuleError::Proxy { ground: proxy.id });
        }
    }
    Ok(())
}

fn is_range(born: BirthYears) -> bool {
    match (born.first, born.last) {
        (Some(first), Some(last)) => first <= last,
        _ => true,
    }
}

/// A text of one line for people.
fn is_label(text: &str) -> bool {
    text.len() <= limits::LABEL_BYTES_MAX && !text.chars().any(char::is_control)
}

/// Both inclusive.
fn days_between(first: Date, last: Date) -> i64 {
    last.duration_since(first).as_hours() / 24 + 1
}

/// The years whose instants are accepted, with a margin at both ends.
fn in_calendar(date: Date) -> bool {
    (1971..9000).contains(&date.year())
}
