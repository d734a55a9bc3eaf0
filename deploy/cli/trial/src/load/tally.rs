//! Counts answers and measures latencies.
//!
//! Invariant: a sale is counted once, by the first answer to its request id. So the counts can be compared with those of
//! the cluster.

use std::{collections::BTreeMap, time::Duration};

use quorate_client::Rejection;
use quorate_driver::Latencies;
use quorate_proto::{
    ids::ProductId,
    quantity::Amount,
    status::ErrorReason,
    v1::{DenialReason, RecordResponse, Verdict},
};
use quorate_workload::Goods;
use serde::Serialize;

/// The answers to one kind of call.
#[derive(Default)]
pub(crate) struct Answers {
    pub(crate) granted: u64,
    /// The granted quantities of all products, in millionths of a unit.
    millionths: u128,
    /// The same in the smallest steps of their products, as the cluster counts them.
    pub(crate) steps: u64,
    pub(crate) denied: BTreeMap<DenialReason, u64>,
    /// The most that any holder had left who was denied for the quantity.
    pub(crate) left_max: Amount,
    /// Of the answers inside the measured time.
    pub(crate) latencies: Latencies,
}

impl Answers {
    /// `latency` is `None` outside the measured time.
    pub(crate) fn count(&mut self, verdict: &Verdict, goods: Goods, latency: Option<Duration>) {
        if let Some(latency) = latency {
            self.latencies.add(latency);
        }
        if verdict.is_granted() {
            self.granted += 1;
            self.millionths += u128::from(goods.amount().millionths());
            self.steps += u64::from(goods.steps);
        } else {
            *self.denied.entry(verdict.reason()).or_default() += 1;
        }
        if verdict.reason() == DenialReason::OverLimit {
            let exact = verdict
                .lines
                .first()
                .and_then(|it| it.remaining.parse().ok());
            self.left_max = self
                .left_max
                .max(exact.unwrap_or(Amount::whole(verdict.remaining)));
        }
    }

    /// Whole units granted, of all products together, rounded up.
    pub(crate) fn units(&self) -> u64 {
        let units = self.millionths.div_ceil(Amount::ONE.millionths().into());
        u64::try_from(units).unwrap_or(u64::MAX)
    }

    pub(crate) fn answered(&self) -> u64 {
        self.granted + self.denied.values().sum::<u64>()
    }
}

/// Answered requests that were repeated.
#[derive(Clone, Copy, Default, Serialize)]
pub(crate) struct Resent {
    pub(crate) count: u64,
    /// Repeats with another answer than the first. Must be 0.
    pub(crate) unequal: u64,
}

/// Sales with an unknown outcome at first.
#[derive(Clone, Copy, Default, Serialize)]
pub(crate) struct Unknown {
    pub(crate) count: u64,
    /// Answered when they were repeated.
    pub(crate) resolved: u64,
    /// Still unknown.
    pub(crate) left: u64,
}

/// The counts of a load.
#[derive(Default)]
pub(crate) struct Tally {
    pub(crate) sales: Answers,
    pub(crate) checks: Answers,
    /// Steps sold, by index of the site and product.
    pub(crate) sold_at: BTreeMap<(usize, ProductId), u64>,
    pub(crate) resent: Resent,
    /// Calls without an answer, by cause; nothing was done.
    pub(crate) not_answered: BTreeMap<String, u64>,
    /// The first of those calls that a gateway refused.
    pub(crate) rejection: Option<Rejection>,
    /// Requests for less than was planned, because the holder's ration is smaller.
    pub(crate) lowered: u64,
    pub(crate) unknown: Unknown,
    /// How late this generator started the visits of an open loop.
    pub(crate) lateness: Latencies,
    /// Visits that were due before the end, and did not start.
    pub(crate) left_out: u64,
}

impl Tally {
    /// The first answer to a sale. `latency` is `None` outside the measured time.
    pub(crate) fn sold(
        &mut self,
        answer: &RecordResponse,
        site: usize,
        goods: Goods,
        latency: Option<Duration>,
    ) {
        let verdict = answer.verdict.as_ref();
        self.sales
            .count(verdict.unwrap_or(&Verdict::default()), goods, latency);
        if answer.is_granted() {
            *self.sold_at.entry((site, goods.product)).or_default() += u64::from(goods.steps);
        }
    }

    pub(crate) fn failed(&mut self, cause: &str) {
        *self.not_answered.entry(cause.to_owned()).or_default() += 1;
    }

    /// A call that a gateway has refused.
    pub(crate) fn rejected(&mut self, rejection: Rejection) {
        self.failed(rejection.reason.map_or("REFUSED", ErrorReason::name));
        self.rejection.get_or_insert(rejection);
    }

    /// All answers.
    pub(crate) fn answered(&self) -> u64 {
        self.sales.answered() + self.checks.answered()
    }

    /// All calls that have ended.
    pub(crate) fn calls(&self) -> u64 {
        self.answered()
            + self.not_answered.values().sum::<u64>()
            + self.unknown.count
            + self.resent.count
    }
}

#[cfg(test)]
pub(super) mod tests {
    use quorate_proto::{quantity::Decimals, v1::Decision};

    use super::*;

    pub(in crate::load) fn masks(steps: u32) -> Goods {
        Goods {
            product: "mask".parse().expect("an id"),
            decimals: Decimals::NONE,
            steps,
        }
    }

    fn granted() -> Verdict {
        Verdict {
            decision: Decision::Granted.into(),
            ..Verdict::default()
        }
    }

    fn over_limit() -> Verdict {
        Verdict {
            decision: Decision::Denied.into(),
            reason: DenialReason::OverLimit.into(),
            ..Verdict::default()
        }
    }

    fn recorded(verdict: Verdict) -> RecordResponse {
        RecordResponse {
            verdict: Some(verdict),
            ..RecordResponse::default()
        }
    }

    #[test]
    fn answers_are_counted_by_their_kind() {
        let ms = |ms| Some(Duration::from_millis(ms));
        let mut one = Tally::default();
        one.sold(&recorded(granted()), 7, masks(2), ms(10));
        one.sold(&recorded(over_limit()), 7, masks(1), ms(20));
        one.sold(&recorded(over_limit()), 8, masks(1), None);
        one.checks.count(&granted(), masks(1), ms(1));
        (0..2).for_each(|_| one.failed("OVERLOADED"));
        assert_eq!((one.sales.granted, one.sales.units()), (1, 2));
        assert_eq!(one.sold_at, BTreeMap::from([((7, masks(2).product), 2)]));
        assert_eq!(one.sales.denied[&DenialReason::OverLimit], 2);
        assert_eq!(one.not_answered["OVERLOADED"], 2);
        assert_eq!(one.answered(), 4);
        // Answers outside the measured time are counted and not measured.
        assert_eq!(one.sales.latencies.count(), 2);
    }

    #[test]
    fn units_are_rounded_once() {
        let half = Goods {
            decimals: Decimals::new(2).expect("two are allowed"),
            ..masks(50)
        };
        let mut tally = Tally::default();
        (0..5).for_each(|_| tally.sold(&recorded(granted()), 0, half, None));
        assert_eq!((tally.sales.units(), tally.sales.steps), (3, 250));
    }
}
