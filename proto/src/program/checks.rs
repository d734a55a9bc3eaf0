//! The invariants of a program, one function each. [`super::Program::new`] describes them.

use jiff::civil::Date;

use super::{
    BirthYears, Digits, Product, ProgramError, ProxyGround, Rule, RuleError, RuleState, WindowKind,
};
use crate::{
    id_scheme::{DefinedScheme, IdScheme},
    limits,
};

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

pub(super) fn id_schemes(
    built_in: &[IdScheme],
    defined: &[DefinedScheme],
) -> Result<(), ProgramError> {
    let names: Vec<_> = defined.iter().map(|scheme| &scheme.name).collect();
    let is_valid = built_in.len() + defined.len() > 0
        && !built_in.contains(&IdScheme::Defined)
        && defined.len() <= limits::DEFINED_SCHEMES_MAX
        && has_no_repeats(built_in)
        && has_no_repeats(&names);
    if !is_valid {
        return Err(ProgramError::IdSchemes);
    }
    let mut defined = defined.iter().enumerate();
    defined.try_for_each(|(index, scheme)| {
        let checked = scheme.check();
        checked.map_err(|error| ProgramError::Scheme { index, error })
    })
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

/// A repeated request gets its first answer, which lists the sales of its window, of a month at most. None of them may be erased before.
pub(super) fn erase_after_days(days: Option<u16>, rules: &[Rule]) -> Result<(), ProgramError> {
    const WEEK_DAYS: u16 = 7;
    let longest = rules
        .iter()
        .map(Rule::window_days_max)
        .fold(WEEK_DAYS, u16::max);
    let longest = longest.min(limits::WINDOW_DAYS_MAX.into());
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
    if in_force && rule.allow.is_empty() && !limit_is_valid(rule.limit) {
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
    if !has_no_repeats(&rule.site_types) {
        return Err(RuleError::SiteTypes);
    }
    if rule
        .rotation
        .is_some_and(|it| it.dates.is_some() && it.days != [Digits::ALL; 7])
    {
        return Err(RuleError::Rotation);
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

pub(super) fn has_no_repeats<T: PartialEq>(items: &[T]) -> bool {
    (1..items.len()).all(|index| !items[..index].contains(&items[index]))
}

/// A text of one line for people.
pub(super) fn is_label(text: &str) -> bool {
    text.len() <= limits::LABEL_BYTES_MAX && !text.chars().any(char::is_control)
}

/// Both inclusive.
fn days_between(first: Date, last: Date) -> i64 {
    last.duration_since(first).as_hours() / 24 + 1
}

/// The years whose instants are accepted, with a margin at both ends.
pub(super) fn in_calendar(date: Date) -> bool {
    (1971..9000).contains(&date.year())
}
