//! Converts programs.

use quorate_proto::encoding::DecodeError;
use quorate_proto::id_scheme::IdScheme;
use quorate_proto::program::{
    BirthYearLimit, BirthYears, Digits, Product, Program, ProgramDraft, ProxyGround, Rotation,
    RotationDigit, Rule, RuleState, WindowKind,
};

use super::fields::{self, each, parse, valid};
use super::stored::{self, rule::Window};

pub(super) fn program(old: stored::Program) -> Result<Program, DecodeError> {
    let product = |old: stored::Product| {
        Ok(Product {
            id: parse("product", &old.id)?,
            name: old.name,
            unit: None,
            decimals: None,
            weight: None,
            levels: None,
        })
    };
    let draft = ProgramDraft {
        zone_rules: None,
        erase_after_days: None,
        removed_at_ms: None,
        id: parse("program", &old.id)?,
        version: old.version,
        time_zone: old.time_zone,
        products: each(old.products, product)?,
        holidays: each(old.holidays, |date| parse("holiday", &date))?,
        rules: each(old.rules, rule)?,
        id_schemes: IdScheme::IMPLIED.to_vec(),
        unit: None,
        decimals: None,
        classes: Vec::new(),
        defined_schemes: Vec::new(),
        cards: None,
        exceptions: Vec::new(),
        languages: Vec::new(),
        icon: None,
    };
    Program::new(draft).map_err(|why| DecodeError::invalid("program", why))
}

fn rule(old: stored::Rule) -> Result<Rule, DecodeError> {
    let limit = |old: stored::BirthYearLimit| {
        Ok(BirthYearLimit {
            born: born(old.born_first, old.born_last)?,
            limit: old.limit,
        })
    };
    let proxy = |old: stored::ProxyGround| {
        Ok(ProxyGround {
            id: parse("proxy ground", &old.id)?,
            born: born(old.born_first, old.born_last)?,
            note: old.note,
        })
    };
    Ok(Rule {
        id: parse("rule", &old.id)?,
        effective_from_ms: old.effective_from_ms,
        limit: old.limit,
        sale_quantity_max: old.sale_quantity_max,
        window: window(valid("window", old.window)?)?,
        birth_year_limits: each(old.birth_year_limits, limit)?,
        rotation: old.rotation.map(rotation).transpose()?,
        single_visit: old.single_visit,
        site_types: each(old.site_types, fields::site_type)?,
        proxies: each(old.proxies, proxy)?,
        proxy_either_day: old.proxy_either_day,
        state: match old.state {
            0 => RuleState::Active,
            1 => RuleState::Shadow,
            2 => RuleState::Withdrawn,
            _ => return valid("state of a rule", None),
        },
        closed: old.closed,
        allow: Vec::new(),
        own_site: None,
    })
}

fn window(old: Window) -> Result<WindowKind, DecodeError> {
    Ok(match old {
        Window::CalendarWeek(_) => WindowKind::CalendarWeek,
        Window::RollingDays(rolling) => {
            WindowKind::RollingDays(valid("days", rolling.days.try_into().ok())?)
        }
        Window::FixedDates(dates) => WindowKind::FixedDates {
            first: parse("first day", &dates.first)?,
            last: parse("last day", &dates.last)?,
        },
    })
}

fn rotation(old: stored::Rotation) -> Result<Rotation, DecodeError> {
    let mut days = [Digits::ALL; 7];
    for day in old.days {
        let from_monday = (day.weekday as usize).wrapping_sub(1);
        *valid("weekday", days.get_mut(from_monday))? = valid("digits", Digits::new(day.digits))?;
    }
    Ok(Rotation {
        digit: match old.digit {
            1 => RotationDigit::BirthYear,
            2 => RotationDigit::Id,
            _ => return valid("digit of a rotation", None),
        },
        days,
        holidays_open: old.holidays_open,
        dates: None,
    })
}

fn born(first: u32, last: u32) -> Result<BirthYears, DecodeError> {
    let year = |year: u32| (year != 0).then(|| valid("year of birth", year.try_into().ok()));
    Ok(BirthYears {
        first: year(first).transpose()?,
        last: year(last).transpose()?,
    })
}
