//! Reads the list `allow` of a rule.

use quorate_proto::program::{Allowance, Limit, LimitError, Period};

use crate::{
    draft::{date, each, parse_id, with_values},
    goods::decimal,
    name_or::{NameOr, Section},
    remark::Remark,
    schema::{AllowEntry, PeriodEntry, RuleEntry, Times, Visit},
};

impl Section for PeriodEntry {
    const EXPECTED: &'static str = "day, week, month, {days: 30} or {months: 3, from: 2025-06-01}";
}

/// Empty if the rule has no such list. `is_written` takes the path of a key within the rule.
pub(super) fn limits(
    rule: &RuleEntry,
    is_written: &dyn Fn(&str) -> bool,
    doubts: &mut Vec<Remark>,
) -> Result<Vec<Limit>, Remark> {
    let entries = rule.allow.as_deref().unwrap_or_default();
    if entries.is_empty() {
        if rule.allow.is_none() && !is_written("allow") {
            return Ok(Vec::new());
        }
        let why = "`allow` is empty; a rule that stops sales says `closed: true` instead";
        return Err(Remark::new("allow", why));
    }
    one_form(rule, is_written)?;
    let mut limits = Vec::new();
    for (index, entry) in entries.iter().enumerate() {
        let in_entry = |remark| in_entry(remark, index);
        let is_written = |key: &str| is_written(&format!("allow.{index}.{key}"));
        let mut own = Vec::new();
        limits.push(limit(entry, is_written, &mut own).map_err(in_entry)?);
        doubts.extend(own.into_iter().map(in_entry));
    }
    Ok(limits)
}

/// A remark on a key of an entry as one on its rule.
pub(super) fn in_entry(remark: Remark, index: usize) -> Remark {
    let title = format!("entry {} of `allow`", index + 1);
    remark.within(format_args!("allow.{index}"), title)
}

fn one_form(rule: &RuleEntry, is_written: &dyn Fn(&str) -> bool) -> Result<(), Remark> {
    let others = [
        ("limit", rule.limit.is_some(), "`amount`"),
        ("limits", !rule.limits.is_empty(), "`for`, with classes,"),
        ("window", rule.window.is_some(), "`per`"),
        (
            "visit",
            rule.visit == Visit::Single || is_written("visit"),
            "`sales`",
        ),
    ];
    let Some((key, _, instead)) = others.into_iter().find(|(_, has_it, _)| *has_it) else {
        return Ok(());
    };
    let why = format!(
        "it has `allow`, so it cannot have `{key}`; write {instead} in an entry of `allow`"
    );
    Err(Remark::new(key, why))
}

fn limit(
    entry: &AllowEntry,
    is_written: impl Fn(&str) -> bool,
    doubts: &mut Vec<Remark>,
) -> Result<Limit, Remark> {
    let has_value = [
        ("for", !entry.classes.is_empty()),
        ("of", !entry.of.is_empty()),
        ("amount", entry.amount.is_some()),
        ("times", entry.times.is_some()),
        ("sales", entry.sales.is_some()),
    ];
    with_values(&has_value, &is_written)?;
    doubts.extend(entry.amount.as_deref().and_then(thousands));
    Ok(Limit {
        allowance: allowance(entry)?,
        per: match &entry.per {
            NameOr::Name(name) => named_period(name)?,
            NameOr::Section(per) => period(per, is_written("per.from"), doubts)?,
        },
        classes: each(&entry.classes, "for", |class| parse_id("`for`:", class))?,
        products: each(&entry.of, "of", |product| parse_id("`of`:", product))?,
    })
}

/// In many countries, 1.500 is fifteen hundred. As a fraction, it would not need its last zero.
fn thousands(amount: &str) -> Option<Remark> {
    let (whole, part) = amount.split_once('.')?;
    let is_grouped = (1..=3).contains(&whole.len()) && !whole.starts_with('0') && part.len() == 3;
    let read = decimal("amount", amount).ok()?;
    let message = format!("`amount: {amount}` is read as {read}; write {read} or {whole}{part}");
    (is_grouped && part.ends_with('0')).then(|| Remark::new("amount", message))
}

fn allowance(entry: &AllowEntry) -> Result<Allowance, Remark> {
    match (&entry.amount, entry.sales, entry.times) {
        (Some(amount), None, None) => decimal("amount", amount).map(Allowance::Amount),
        (Some(amount), None, Some(Times::Members)) => {
            decimal("amount", amount).map(Allowance::AmountPerMember)
        }
        (None, Some(sales), None) => Ok(Allowance::Sales(sales)),
        (None, Some(_), Some(_)) => Err(Remark::new(
            "times",
            LimitError::VisitsOfProducts.to_string(),
        )),
        (Some(_), Some(_), _) => {
            let why = "it has both `amount` and `sales`; write an entry for each";
            Err(Remark::new("sales", why))
        }
        (None, None, _) => Err(Remark::new("amount", "it needs `amount` or `sales`")),
    }
}

fn named_period(name: &str) -> Result<Period, Remark> {
    let why = match name {
        "day" => return Ok(Period::DAY),
        "week" => return Ok(Period::WEEK),
        "month" => return Ok(Period::MONTH),
        "year" => "a year needs its first day, as in {months: 12, from: 2025-01-01}, or rolls, as in {days: 365}".to_owned(),
        _ => format!("{name:?} is none of {}", PeriodEntry::EXPECTED),
    };
    Err(Remark::new("per", format!("`per`: {why}")))
}

fn period(
    entry: &PeriodEntry,
    writes_from: bool,
    doubts: &mut Vec<Remark>,
) -> Result<Period, Remark> {
    let refuse = |why: &str| Err(Remark::new("per", format!("`per`: {why}")));
    // The largest number is too large as well.
    let short = |count: u32| u16::try_from(count).unwrap_or(u16::MAX);
    let from = entry
        .from
        .as_ref()
        .map(|text| date("per.from", text, doubts));
    match (
        entry.days.map(short),
        entry.months.map(short),
        from.transpose()?,
    ) {
        (_, _, None) if writes_from => refuse("`from` is empty; give it a date, or leave it out"),
        (Some(days), None, None) => Ok(Period::Rolling(days)),
        (Some(days), None, Some(from)) => Ok(Period::Days { days, from }),
        (None, Some(months), Some(from)) => Ok(Period::Months { months, from }),
        (None, Some(_), None) => refuse(
            "`months` needs the first day of one period, as in {months: 3, from: 2025-06-01}; a period that rolls is written in `days`",
        ),
        (Some(_), Some(_), _) | (None, None, _) => refuse("it needs one of `days` and `months`"),
    }
}
