//! Doubts about the clauses that depend on the year of birth.

use std::ops::RangeInclusive;

use quorate_proto::{
    id_scheme::IdScheme,
    program::{BirthYears, Program, Rule},
};

use super::{Remark, skipped, start};
use crate::text::years;

/// The years that a Korean number can express.
pub const YEARS_OF_BIRTH: RangeInclusive<u16> = 1800..=2099;

/// Whether an ID of this scheme gives the year of birth.
pub const fn gives_birth_year(scheme: IdScheme) -> bool {
    match scheme {
        IdScheme::KrRrn => true,
        IdScheme::TwNid | IdScheme::Voucher | IdScheme::Defined => false,
    }
}

pub(super) fn of_rule(program: &Program, rule: &Rule) -> Vec<Remark> {
    let limits = rule.birth_year_limits.iter().enumerate();
    let limits = limits.map(|(index, it)| (format!("limits.{index}"), it.born));
    let proxies = rule.proxies.iter().enumerate();
    let proxies = proxies.map(|(index, it)| (format!("proxies.{index}.born"), it.born));
    let ages = limits
        .chain(proxies)
        .filter_map(|(key, born)| Some(Remark::shut_out(key, age(born)?)));
    let mut doubts = Vec::from_iter(ages);
    let mut add = |key: String, message: Option<String>| {
        doubts.extend(message.map(|message| Remark::new(key, message)));
    };
    let without_year = |effect| skipped(program, gives_birth_year, "year of birth", effect);
    let rule_year = start(program, rule).year().unsigned_abs();

    for (index, other) in rule.birth_year_limits.iter().enumerate() {
        let doubt = unborn(other.born, rule_year).or_else(|| overlap(rule, index));
        let is_year = age(other.born).is_none();
        add(format!("limits.{index}"), doubt.filter(|_| is_year));
    }
    if !rule.birth_year_limits.is_empty() {
        let doubt = without_year("`limits` does not apply to these people");
        add("limits".to_owned(), doubt.or_else(|| unused_limit(rule)));
    }
    for (index, proxy) in rule.proxies.iter().enumerate() {
        let doubt = unborn(proxy.born, rule_year);
        add(format!("proxies.{index}.born"), doubt);
    }
    let mut proxies = rule.proxies.iter();
    if let Some(index) = proxies.position(|proxy| proxy.born != BirthYears::default()) {
        let doubt = without_year("a proxy may buy for these people whatever `born` says");
        add(format!("proxies.{index}.born"), doubt);
    }
    doubts
}

/// A number that is no year of birth never selects the people who are meant.
fn age(born: BirthYears) -> Option<String> {
    let mut ends = born.first.into_iter().chain(born.last);
    let year = ends.find(|year| !YEARS_OF_BIRTH.contains(year))?;
    Some(format!(
        "`born: \"{}\"` is read as the year {year}; write full years of birth, such as 1960, and no ages",
        years(born)
    ))
}

fn unborn(born: BirthYears, rule_year: u16) -> Option<String> {
    let written = years(born);
    let is_unborn = born.first.is_some_and(|first| first > rule_year + 1);
    is_unborn
        .then(|| format!("`born: \"{written}\"` matches only people born after the rule starts"))
}

/// The first entry that fits applies. So an exception may precede a wider range; any other overlap is doubtful.
fn overlap(rule: &Rule, index: usize) -> Option<String> {
    let (earlier, this) = (
        &rule.birth_year_limits[..index],
        rule.birth_year_limits[index],
    );
    let written = years(this.born);
    let is_taken = |year| earlier.iter().any(|other| other.born.contains(year));
    if each_year(this.born).all(is_taken) {
        return Some(format!(
            "the limit for `born: \"{written}\"` never applies, because the entries before it fit all these years; the first that \
             fits applies"
        ));
    }
    earlier.iter().find_map(|other| {
        let is_exception = each_year(other.born).all(|year| this.born.contains(year));
        let mut both = each_year(other.born).filter(|year| this.born.contains(*year));
        let first = both
            .next()
            .filter(|_| !is_exception && other.limit != this.limit)?;
        let both = years(BirthYears {
            first: Some(first),
            last: both.last().or(Some(first)),
        });
        Some(format!(
            "`born: \"{written}\"` overlaps \"{}\": people born in {both} get {}, not {}",
            years(other.born),
            other.limit,
            this.limit
        ))
    })
}

fn unused_limit(rule: &Rule) -> Option<String> {
    let others = &rule.birth_year_limits;
    let has_other = |year| others.iter().any(|other| other.born.contains(year));
    let is_unused = each_year(BirthYears::default()).all(has_other)
        && others.iter().all(|other| other.limit != rule.limit);
    let limit = rule.limit;
    is_unused.then(|| format!("`limits` fits every year of birth, so nobody gets `limit: {limit}`"))
}

fn each_year(born: BirthYears) -> impl Iterator<Item = u16> {
    YEARS_OF_BIRTH.filter(move |year| born.contains(*year))
}
