//! Finds what a valid program probably does not mean: clauses without effect, implausible values, and people who are shut out. Pure.

mod allow;
mod births;
mod days;
mod names;
mod other_programs;

use std::ops::RangeInclusive;

use jiff::{Timestamp, ZonedDateTime};
use quorate_proto::{
    id_scheme::IdScheme,
    ids::SiteType,
    limits::LABEL_BYTES_MAX,
    program::{Program, Rule, RuleState},
    text,
};

use crate::{
    remark::{Loss, Remark},
    text::listed,
};

pub use births::{YEARS_OF_BIRTH, gives_birth_year};
pub use days::gives_last_digit;
pub use other_programs::serves_unregistered;
pub(super) use other_programs::shared_goods;

/// A rule that begins in another year has a typing error.
const YEARS_OF_RULES: RangeInclusive<i16> = 2000..=2099;
/// So has one that begins more years than these after the one before it.
const YEARS_BETWEEN_RULES_MAX: i16 = 10;
/// A largest sale of this many rations lets a quantity with one digit too many pass. A smaller one may be above the limit on
/// purpose: paper sales up to it are recorded without an operator.
const RATIONS_OF_A_TYPING_ERROR: u32 = 10;

/// The doubts about a program by itself. Only what is put in force, and is not the same in the `stored` version, causes a loss.
pub(super) fn of(program: &Program, stored: Option<&Program>) -> Vec<Remark> {
    let loss = stored.is_none().then_some(Loss::TimeZone);
    let mut doubts = Vec::from_iter(time_zone(program).map(|doubt| doubt.causing(loss)));
    doubts.extend(product_names(program));
    doubts.extend(days::holidays(program));
    doubts.extend(names::unused(program));
    let sells = |rule: &Rule| rule.state == RuleState::Active && !rule.closed;
    if !program.rules().iter().any(sells) {
        let message = "no rule is both active and open, so nothing is ever sold";
        doubts.push(Remark::new("rules", message));
    }
    for (index, rule) in program.rules().iter().enumerate() {
        if rule.state != RuleState::Withdrawn {
            let own = of_rule(program, rule, &program.rules()[..index]).into_iter();
            let is_put_in_force = rule.state == RuleState::Active
                && stored.and_then(|stored| stored.rule(rule.id)) != Some(rule);
            doubts.extend(own.map(|doubt| {
                let loss = doubt.loss.filter(|_| is_put_in_force);
                doubt.causing(loss).in_rule(index, rule.id)
            }));
        }
    }
    doubts
}

fn of_rule(program: &Program, rule: &Rule, earlier: &[Rule]) -> Vec<Remark> {
    let mut doubts = Vec::from_iter(year(program, rule, earlier.last()));
    if rule.closed {
        if rule.limit > 0 {
            let message = "`closed: true` stops all sales, so its `limit` has no effect";
            doubts.push(Remark::new("closed", message));
        }
        if !rule.allow.is_empty() {
            let message = "`closed: true` stops all sales, so its `allow` has no effect";
            doubts.push(Remark::new("closed", message));
        }
        return doubts;
    }
    if rule.allow.is_empty() {
        doubts.extend(largest_sale(rule));
    } else {
        doubts.extend(allow::of_rule(program, rule));
    }
    doubts.extend(site_types(program, rule));
    doubts.extend(own_site(rule));
    doubts.extend(notes(rule));
    doubts.extend(births::of_rule(program, rule));
    doubts.extend(days::of_rule(program, rule));
    doubts
}

/// A time zone cannot be corrected once the program is applied.
fn time_zone(program: &Program) -> Option<Remark> {
    let (name, start) = (
        program.time_zone(),
        start(program, program.rules().first()?),
    );
    let offset = start.strftime("%:z").to_string();
    let message = match (program.id_schemes(), offset.as_str()) {
        _ if name.starts_with("Etc/GMT") && offset != "+00:00" => {
            format!("{name} is UTC{offset}, with the opposite sign; name a city, as in Asia/Seoul")
        }
        ([IdScheme::KrRrn], "+09:00") | ([IdScheme::TwNid], "+08:00") => return None,
        ([scheme @ (IdScheme::KrRrn | IdScheme::TwNid)], _) => format!(
            "days begin at midnight in {name} (UTC{offset}), which is not the time of the country that issues {scheme}"
        ),
        _ => return None,
    };
    let message = format!("{message}. `time_zone` cannot be changed later");
    Some(Remark::new("time_zone", message))
}

fn product_names(program: &Program) -> Vec<Remark> {
    let products = program.products();
    let doubts = products.iter().enumerate().filter_map(|(index, product)| {
        let twin = products[..index].iter().find(|it| it.name == product.name);
        let fault = match text::required_line(&product.name, LABEL_BYTES_MAX) {
            Err(fault) => fault.to_string(),
            Ok(_) => format!("is that of {}, so clerks cannot tell them apart", twin?.id),
        };
        let message = format!("the name of product {} {fault}", product.id);
        Some(Remark::new(format!("products.{index}.name"), message))
    });
    doubts.collect()
}

fn notes(rule: &Rule) -> impl Iterator<Item = Remark> {
    rule.proxies
        .iter()
        .enumerate()
        .filter_map(|(index, proxy)| {
            let fault = text::line(&proxy.note, LABEL_BYTES_MAX).err()?;
            let message = format!("the note of the ground {} {fault}", proxy.id);
            Some(Remark::new(format!("proxies.{index}.note"), message))
        })
}

fn year(program: &Program, rule: &Rule, before: Option<&Rule>) -> Option<Remark> {
    let year = start(program, rule).year();
    let years_later = before.map_or(0, |before| year - start(program, before).year());
    let is_plausible = YEARS_OF_RULES.contains(&year) && years_later <= YEARS_BETWEEN_RULES_MAX;
    let message = format!("`from` is in the year {year}; is that a typing error?");
    (!is_plausible).then(|| Remark::new("from", message))
}

fn largest_sale(rule: &Rule) -> Option<Remark> {
    let others = rule.birth_year_limits.iter().map(|other| other.limit);
    let (limit, largest) = (others.fold(rule.limit, u32::max), rule.sale_quantity_max);
    if rule.single_visit && largest < limit {
        let message = format!(
            "with `visit: single` and `largest_sale: {largest}`, nobody can get the limit of {limit}"
        );
        return Some(Remark::shut_out("largest_sale", message));
    }
    (largest / RATIONS_OF_A_TYPING_ERROR >= limit).then(|| {
        let message = format!(
            "`largest_sale: {largest}` is far above the limit of {limit}, so a slip with {} instead of {limit} is recorded without \
             an operator's confirmation",
            limit * RATIONS_OF_A_TYPING_ERROR
        );
        Remark::new("largest_sale", message)
    })
}

/// A type that the program names in some language is meant.
fn site_types(program: &Program, rule: &Rule) -> impl Iterator<Item = Remark> {
    let usual = [SiteType::PHARMACY, SiteType::POST_OFFICE, SiteType::MART];
    let exempt = rule.own_site.iter().flat_map(|it| &it.except_site_types);
    let exempt = exempt
        .enumerate()
        .map(|it| ("own_site.except_site_types", it));
    let listed = rule
        .site_types
        .iter()
        .enumerate()
        .map(|it| ("site_types", it));
    let is_named = |site_type: &SiteType| {
        let mut languages = program.languages().iter();
        languages.any(|names| names.site_types.contains_key(&site_type.to_string()))
    };
    let unknown = listed
        .chain(exempt)
        .filter(move |(_, (_, it))| !usual.contains(it) && !is_named(it));
    unknown.map(|(key, (index, unknown))| {
        let message = format!(
            "the site type {unknown} is none of 01 (pharmacies), 02 (post offices) and 03 (marts); only sites that are imported \
             with it match"
        );
        Remark::new(format!("{key}.{index}"), message)
    })
}

/// `except_site_types` does not add to the types that may sell.
fn own_site(rule: &Rule) -> Option<Remark> {
    let mut exempt = rule.own_site.as_ref()?.except_site_types.iter();
    let barred = exempt.find(|it| !rule.site_types.is_empty() && !rule.site_types.contains(it))?;
    let message = format!(
        "`site_types` lacks {barred}, so such sites may sell to nobody, despite `except_site_types`"
    );
    Some(Remark::new("own_site.except_site_types", message))
}

/// The doubt about a clause that needs what the IDs of some schemes do not give.
fn skipped(
    program: &Program,
    gives: fn(IdScheme) -> bool,
    claim: &str,
    effect: &str,
) -> Option<String> {
    let lacks = |name: &&str| !gives(name.parse().unwrap_or(IdScheme::Defined));
    let lacking: Vec<_> = program.id_scheme_names().filter(lacks).collect();
    let schemes = listed(&lacking, "or");
    (!lacking.is_empty()).then(|| format!("an ID of {schemes} gives no {claim}, so {effect}"))
}

/// When a rule begins, in the program's time zone.
fn start(program: &Program, rule: &Rule) -> ZonedDateTime {
    let start = Timestamp::from_millisecond(rule.effective_from_ms);
    start
        .unwrap_or(Timestamp::MAX)
        .to_zoned_datetime(program.zone().clone())
}
