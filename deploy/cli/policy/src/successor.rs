//! Compares a program with the version that the cluster has: why it is refused, and what it would do to holders. Pure.

use jiff::{Timestamp, civil::Date};
use quorate_common::ui::output::counted;
use quorate_proto::{
    limits::{DAY_MS, ENDED_RULE_KEPT_MS},
    program::{CardUse, Program, ProgramError, RuleState},
};

use crate::{
    allow::in_entry,
    remark::{Loss, Remark},
    text::listed,
};

const ANOTHER_PROGRAM: &str =
    "or start a program with another id, in which everybody has a fresh ration";

/// The cluster's refusal to replace `stored` by `wanted`, with what to do instead.
pub(super) fn refusal(error: ProgramError, stored: &Program, wanted: &Program) -> Remark {
    let mut refusal = Remark::of_error(error, &wanted.to_draft());
    let advice = match error {
        ProgramError::FirstProductChanged => format!("; list {} first", stored.first_product()),
        ProgramError::TimeZoneChanged => {
            format!("; keep {}, {ANOTHER_PROGRAM}", stored.time_zone())
        }
        ProgramError::ProductRemoved { .. } => {
            "; keep it, and add a rule in which no `amount` covers it".to_owned()
        }
        ProgramError::UnitChanged => match stored.unit() {
            Some(unit) => format!("; keep `unit: {unit}`, {ANOTHER_PROGRAM}"),
            None => format!("; leave `unit` out, {ANOTHER_PROGRAM}"),
        },
        ProgramError::MeasureChanged { product } => {
            let listed = wanted.products().iter().find(|it| it.id == product);
            let (was, is) = (stored.measure(Some(product)), wanted.measure(Some(product)));
            if was.decimals != is.decimals && listed.is_none_or(|it| it.decimals.is_none()) {
                "decimals".clone_into(&mut refusal.key);
            }
            let (unit, decimals) = (
                was.unit.unwrap_or("pieces"),
                counted(was.decimals.get(), "decimal"),
            );
            format!(
                ", and keep this one in {unit}, with {decimals} and the weight {}",
                was.weight
            )
        }
        ProgramError::ClassesChanged => format!(
            "; begin with {}, in this order. To end a class, add a rule in which no `amount` is for it",
            listed(stored.classes(), "and")
        ),
        ProgramError::SchemesChanged => {
            let kept = stored.defined_schemes().iter().map(|scheme| {
                let shapes: Vec<_> = scheme.shapes.iter().map(ToString::to_string).collect();
                format!("{} with its checks and the shapes {shapes:?}", scheme.name)
            });
            format!("; keep {}", kept.collect::<Vec<_>>().join(", then "))
        }
        ProgramError::AllowChanged { .. } => {
            ": keep this rule as it was, and append one with a new `id` and a later `from`"
                .to_owned()
        }
        _ => String::new(),
    };
    refusal.message = format!("the cluster refuses this: {}{advice}", refusal.message);
    refusal
}

/// A change of `cards` is not dated like a rule.
pub(super) fn cards(stored: &Program, wanted: &Program) -> Option<Remark> {
    let (key, message) = match (stored.cards(), wanted.cards()) {
        (Some(_), None) => (
            "id",
            "without `cards`, every printed card is denied as soon as this is applied; `cards: optional` accepts cards and typed IDs",
        ),
        (None | Some(CardUse::Optional), Some(CardUse::Required)) => (
            "cards",
            "typed IDs are denied as soon as this is applied; keep `cards: optional` until every holder has a card",
        ),
        _ => return None,
    };
    Some(Remark::new(key, message))
}

/// The entries whose first period begins before the oldest sale that the cluster is sure to have. `now_ms` is its time.
pub(super) fn beyond_kept_sales(stored: &Program, wanted: &Program, now_ms: i64) -> Vec<Remark> {
    let erased_ms = now_ms - stored.horizons().sums_ms;
    reaching_back(stored, wanted, now_ms, erased_ms, |oldest| {
        format!(
            "the cluster may have erased sales before {oldest}. Those do not count, so holders can get more at first. From now on \
             the sums are kept; to count every sale, let the period begin on {oldest} or later"
        )
    })
}

/// The same for sales before `abandoned_ms`, which were given up with a pepper.
pub(super) fn beyond_abandoned_sales(
    stored: &Program,
    wanted: &Program,
    now_ms: i64,
    abandoned_ms: i64,
) -> Vec<Remark> {
    reaching_back(stored, wanted, now_ms, abandoned_ms, |oldest| {
        format!(
            "sales before {oldest} were abandoned when a pepper was retired. Those do not count, so holders can get more at \
             first. To count every sale, let the period begin on {oldest} or later"
        )
    })
}

/// The new entries whose first period contains `lost_ms`, up to which sales are lost. `why` gets the first day that is complete.
fn reaching_back(
    stored: &Program,
    wanted: &Program,
    now_ms: i64,
    lost_ms: i64,
    why: impl Fn(Date) -> String,
) -> Vec<Remark> {
    // Rules that ended earlier may have been left out.
    let young_from_ms = lost_ms.max(now_ms - ENDED_RULE_KEPT_MS);
    let mut starts = stored.rules().iter().map(|rule| rule.effective_from_ms);
    let oldest = date(wanted, lost_ms + DAY_MS);
    let Some(oldest) = oldest.filter(|_| starts.any(|from_ms| from_ms < young_from_ms)) else {
        return Vec::new();
    };
    let rules = wanted.rules().iter().enumerate();
    let new =
        rules.filter(|(_, it)| stored.rule(it.id).is_none() && it.state != RuleState::Withdrawn);
    let doubts = new.filter_map(|(position, rule)| {
        let begins = date(wanted, rule.effective_from_ms.max(now_ms))?;
        let firsts = rule.allow.iter().enumerate();
        let firsts = firsts.filter_map(|(index, it)| Some((it.per.days_around(begins)?.0, index)));
        let (first, index) = firsts.min().filter(|(first, _)| *first < oldest)?;
        let message = format!(
            "on {begins} its period reaches back to {first}, but {}",
            why(oldest)
        );
        // A shadow rule decides nothing, and makes the cluster keep the sums from now on.
        let loss = (rule.state == RuleState::Active).then_some(Loss::UncountedSales);
        Some(in_entry(Remark::new("per", message).causing(loss), index).in_rule(position, rule.id))
    });
    doubts.collect()
}

fn date(program: &Program, at_ms: i64) -> Option<Date> {
    let at = Timestamp::from_millisecond(at_ms).ok()?;
    Some(program.zone().to_datetime(at).date())
}
