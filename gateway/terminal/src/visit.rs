//! What a terminal remembers of a customer's visit, for the next outage: what it sold, and what the ledger said was left. Pure.
//!
//! Invariants: the customer is known only by a [tag](quorate_client::DeviceKey::holder_tag); a visit is removed when it can count towards
//! no limit any more.

use quorate_client::SaleLine;
use quorate_proto::{
    time::{timestamp, unix_ms},
    v1::{Decision, DenialReason, Line, LineBalance, RulePeriod, Verdict},
};

use crate::{
    allowance::{Allowance, without_scope},
    limits::SETTLED_KEPT_MS,
    own_sale::OwnSale,
};

const DAY_MS: i64 = 86_400_000;

/// One sale or refusal. Its encoding is part of the journal's format.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Visit {
    #[prost(string, tag = "1")]
    pub(crate) program: String,
    #[prost(bytes = "vec", tag = "2")]
    pub(crate) tag: Vec<u8>,
    /// Unix milliseconds, by the ledger's clock.
    #[prost(int64, tag = "3")]
    pub(crate) at_ms: i64,
    /// When it is removed, by the same clock.
    #[prost(int64, tag = "4")]
    pub(crate) until_ms: i64,
    /// As granted, or as settled. Empty if the sale was refused or undone.
    #[prost(message, repeated, tag = "5")]
    pub(crate) lines: Vec<Line>,
    /// It counts only if the journal has its slip.
    #[prost(bool, tag = "6")]
    pub(crate) is_on_paper: bool,
    /// What a gateway had granted, if the sale was settled or undone since.
    #[prost(message, repeated, tag = "7")]
    pub(crate) granted: Vec<Line>,
    /// From the ledger's answer.
    #[prost(message, repeated, tag = "8")]
    pub(crate) allowances: Vec<Allowance>,
    /// The ledger has refused the card as blocked.
    #[prost(bool, tag = "9")]
    pub(crate) is_blocked: bool,
    /// The ledger's answer, without its lists of limits and purchases. Release 1.0.0 stored none.
    #[prost(message, optional, boxed, tag = "10")]
    pub(crate) verdict: Option<Box<Verdict>>,
}

impl Visit {
    /// The part of a sale to a card that a journal of format 3 has.
    pub(crate) fn of_format_3(sale: &OwnSale, tag: Vec<u8>) -> Self {
        Self {
            program: sale.program.clone(),
            tag,
            at_ms: sale.at_ms,
            until_ms: sale.at_ms.saturating_add(SETTLED_KEPT_MS),
            lines: sale.lines.clone(),
            is_on_paper: sale.is_on_paper,
            ..Self::default()
        }
    }

    /// As it is read from a journal. Release 1.0.0 stored limits with their classes.
    pub(crate) fn normalised(mut self) -> Self {
        for allowance in &mut self.allowances {
            allowance.limit = allowance.limit.take().map(without_scope);
        }
        self
    }

    /// The answer to a repetition of this online sale. If none is stored, only the decision and the lines are known.
    pub(crate) fn repeated_verdict(&self) -> Verdict {
        if let Some(verdict) = &self.verdict {
            return (**verdict).clone();
        }
        let (decision, reason) = if self.lines.is_empty() {
            (Decision::Denied, DenialReason::OverLimit)
        } else {
            (Decision::Granted, DenialReason::Unspecified)
        };
        let lines = self
            .lines
            .iter()
            .cloned()
            .map(|Line { product, quantity }| LineBalance {
                product,
                quantity,
                remaining: "0".to_owned(),
            });
        Verdict {
            decision: decision.into(),
            reason: reason.into(),
            decided_at: Some(timestamp(self.at_ms)),
            lines: lines.collect(),
            ..Verdict::default()
        }
    }

    /// The same visit, after a settlement or a void has left these lines.
    pub(crate) fn lowered_to(&self, lines: &[SaleLine]) -> Self {
        let mut lowered = self.clone();
        let before = std::mem::replace(&mut lowered.lines, SaleLine::to_messages(lines));
        if lowered.granted.is_empty() {
            lowered.granted = before;
        }
        lowered
    }
}

/// When a sale at `at_ms` has left the last window of the rule. Both are Unix milliseconds.
pub(crate) fn window_end_ms(periods: &[RulePeriod], at_ms: i64) -> i64 {
    let has_left = |period: &&RulePeriod| {
        let starts = period.limits.iter().map(|it| &it.window_start);
        let starts = starts.chain([&period.window_start]);
        let first_ms = starts.filter_map(|it| unix_ms(it.as_ref()?)).min();
        first_ms.is_some_and(|first_ms| first_ms > at_ms)
    };
    let first = periods.iter().find(has_left);
    if let Some(end_ms) = first.and_then(|period| unix_ms(period.start.as_ref()?)) {
        return end_ms;
    }
    // The window lasts beyond the stored days.
    let limits = periods.last().into_iter().flat_map(|it| &it.limits);
    let ends = limits.filter_map(|listed| {
        let per = listed.limit.as_ref()?.per.as_ref()?;
        let block_start_ms = listed.window_start.as_ref().and_then(unix_ms);
        let start_ms = block_start_ms.filter(|_| !per.from.is_empty());
        let days = i64::from(per.days) + 31 * i64::from(per.months);
        Some(start_ms.unwrap_or(at_ms).saturating_add(days * DAY_MS))
    });
    ends.max().unwrap_or(at_ms.saturating_add(SETTLED_KEPT_MS))
}

#[cfg(test)]
mod tests {
    use quorate_proto::{
        time::timestamp,
        v1::{Limit, LimitOfPeriod, Period},
    };

    use super::*;

    /// The 14 days from day 100 on. `start` is the first day of the window of a day.
    fn periods(days: u32, from: &str, start: impl Fn(i64) -> i64) -> Vec<RulePeriod> {
        let limit = Limit {
            per: Some(Period {
                days,
                months: 0,
                from: from.to_owned(),
            }),
            ..Limit::default()
        };
        let period = |day| RulePeriod {
            start: Some(timestamp(day * DAY_MS)),
            limits: vec![LimitOfPeriod {
                limit: Some(limit.clone()),
                window_start: Some(timestamp(start(day) * DAY_MS)),
            }],
            ..RulePeriod::default()
        };
        (100..114).map(period).collect()
    }

    #[test]
    fn a_visit_is_kept_until_its_window_ends() {
        let at_ms = 100 * DAY_MS + 5;
        for (periods, expected_ms) in [
            (periods(7, "x", |day| day / 7 * 7), 105 * DAY_MS),
            (periods(7, "", |day| day - 6), 107 * DAY_MS),
            (periods(90, "x", |_| 90), 180 * DAY_MS),
            (periods(30, "", |day| day - 29), at_ms + 30 * DAY_MS),
            (Vec::new(), at_ms + SETTLED_KEPT_MS),
        ] {
            assert_eq!(window_end_ms(&periods, at_ms), expected_ms);
        }
    }
}
