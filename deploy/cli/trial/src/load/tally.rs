//! Counts answers and measures latencies.
//!
//! Invariant: a sale is counted once, by the first answer to its request id. So the counts can be compared with those of
//! the cluster.

use std::{collections::BTreeMap, time::Duration};

use hdrhistogram::Histogram;
use quorate_client::Rejection;
use quorate_proto::{
    ids::ProductId,
    quantity::Amount,
    status::ErrorReason,
    v1::{DenialReason, RecordResponse, Verdict},
};
use quorate_workload::Goods;
use serde::Serialize;

/// Longer latencies are recorded as this one.
const LATENCY_MAX: Duration = Duration::from_secs(120);

/// Precision of latencies, decimal digits.
const LATENCY_DIGITS: u8 = 3;

/// The answers to one kind of call.
pub(crate) struct Answers {
    pub(crate) granted: u64,
    /// The granted quantities of all products, in millionths of a unit.
    millionths: u128,
    /// The same in the smallest steps of their products, as the cluster counts them.
    pub(crate) steps: u64,
    pub(crate) denied: BTreeMap<DenialReason, u64>,
    /// The most that any holder had left who was denied for the quantity.
    pub(crate) left_max: Amount,
    /// Microseconds, of answers inside the measured time.
    latency: Histogram<u64>,
}

impl Answers {
    fn new() -> Self {
        Self {
            granted: 0,
            millionths: 0,
            steps: 0,
            denied: BTreeMap::new(),
            left_max: Amount::ZERO,
            latency: histogram(),
        }
    }

    fn count(&mut self, verdict: &Verdict, goods: Goods) {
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

    fn merge(&mut self, other: &Self) {
        self.granted += other.granted;
        self.millionths += other.millionths;
        self.left_max = self.left_max.max(other.left_max);
        self.steps += other.steps;
        for (reason, count) in &other.denied {
            *self.denied.entry(*reason).or_default() += count;
        }
        self.latency
            .add(&other.latency)
            .expect("all histograms have the same bounds");
    }

    /// The number of answers inside the measured time.
    pub(crate) fn measured(&self) -> u64 {
        self.latency.len()
    }

    pub(crate) fn latency(&self) -> Latency {
        let at = |quantile| self.latency.value_at_quantile(quantile);
        Latency {
            mean: self.latency.mean().round() as u64,
            p50: at(0.5),
            p90: at(0.9),
            p99: at(0.99),
            p99_9: at(0.999),
            max: self.latency.max(),
        }
    }
}

/// Microseconds.
#[derive(Clone, Copy, Debug, Serialize)]
pub(crate) struct Latency {
    pub(crate) mean: u64,
    pub(crate) p50: u64,
    pub(crate) p90: u64,
    pub(crate) p99: u64,
    #[serde(rename = "p99.9")]
    pub(crate) p99_9: u64,
    pub(crate) max: u64,
}

/// The counts of one worker; they are merged at the end.
pub(crate) struct Tally {
    pub(crate) sales: Answers,
    pub(crate) checks: Answers,
    /// Steps sold, by index of the site and product.
    pub(crate) sold_at: BTreeMap<(usize, ProductId), u64>,
    /// Answered requests that were repeated.
    pub(crate) resent: u64,
    /// Repeats with another answer than the first.
    pub(crate) resent_unequal: u64,
    /// Calls without an answer, by cause; nothing was done.
    pub(crate) not_answered: BTreeMap<String, u64>,
    /// The first of those calls that a gateway refused.
    pub(crate) rejection: Option<Rejection>,
    /// Requests for less than was planned, because the holder's ration is smaller.
    pub(crate) lowered: u64,
    /// Sales with an unknown outcome at first.
    pub(crate) unknown: u64,
    /// Of those, sales that were answered when they were repeated.
    pub(crate) resolved: u64,
    /// How late this generator started the visits of an open loop, microseconds.
    lateness: Histogram<u64>,
}

impl Tally {
    pub(crate) fn new() -> Self {
        Self {
            sales: Answers::new(),
            checks: Answers::new(),
            sold_at: BTreeMap::new(),
            resent: 0,
            resent_unequal: 0,
            not_answered: BTreeMap::new(),
            rejection: None,
            lowered: 0,
            unknown: 0,
            resolved: 0,
            lateness: histogram(),
        }
    }

    /// `late` is `None` outside the measured time.
    pub(crate) fn started(&mut self, late: Option<Duration>) {
        measure(&mut self.lateness, late);
    }

    /// The lateness that 99 of 100 visits did not exceed; `None`: no visit had a due time.
    pub(crate) fn lateness_p99(&self) -> Option<Duration> {
        let micros = self.lateness.value_at_quantile(0.99);
        (!self.lateness.is_empty()).then(|| Duration::from_micros(micros))
    }

    /// `latency` is `None` outside the measured time.
    pub(crate) fn checked(&mut self, verdict: &Verdict, goods: Goods, latency: Option<Duration>) {
        self.checks.count(verdict, goods);
        measure(&mut self.checks.latency, latency);
    }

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
            .count(verdict.unwrap_or(&Verdict::default()), goods);
        if answer.is_granted() {
            *self.sold_at.entry((site, goods.product)).or_default() += u64::from(goods.steps);
        }
        measure(&mut self.sales.latency, latency);
    }

    pub(crate) fn failed(&mut self, cause: &str) {
        *self.not_answered.entry(cause.to_owned()).or_default() += 1;
    }

    /// A call that a gateway has refused.
    pub(crate) fn rejected(&mut self, rejection: &Rejection) {
        self.failed(rejection.reason.map_or("REFUSED", ErrorReason::name));
        self.rejection.get_or_insert_with(|| rejection.clone());
    }

    pub(crate) fn merge(&mut self, other: &Self) {
        self.sales.merge(&other.sales);
        self.checks.merge(&other.checks);
        for (shelf, steps) in &other.sold_at {
            *self.sold_at.entry(*shelf).or_default() += steps;
        }
        self.resent += other.resent;
        self.resent_unequal += other.resent_unequal;
        for (cause, count) in &other.not_answered {
            *self.not_answered.entry(cause.clone()).or_default() += count;
        }
        self.rejection = self.rejection.take().or_else(|| other.rejection.clone());
        self.lowered += other.lowered;
        self.unknown += other.unknown;
        self.resolved += other.resolved;
        self.lateness
            .add(&other.lateness)
            .expect("all histograms have the same bounds");
    }

    /// All answers.
    pub(crate) fn answered(&self) -> u64 {
        let of = |answers: &Answers| answers.granted + answers.denied.values().sum::<u64>();
        of(&self.sales) + of(&self.checks)
    }
}

fn histogram() -> Histogram<u64> {
    Histogram::new_with_max(micros(LATENCY_MAX), LATENCY_DIGITS).expect("the bounds are constants")
}

fn measure(latencies: &mut Histogram<u64>, latency: Option<Duration>) {
    if let Some(latency) = latency {
        latencies.saturating_record(micros(latency));
    }
}

pub(crate) fn micros(duration: Duration) -> u64 {
    u64::try_from(duration.as_micros()).unwrap_or(u64::MAX)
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
    fn tallies_of_workers_add_up() {
        let ms = |ms| Some(Duration::from_millis(ms));
        let mut one = Tally::new();
        one.sold(&recorded(granted()), 7, masks(2), ms(10));
        one.sold(&recorded(over_limit()), 7, masks(1), ms(20));
        one.failed("OVERLOADED");
        let mut two = Tally::new();
        two.sold(&recorded(over_limit()), 8, masks(1), None);
        two.checked(&granted(), masks(1), ms(1));
        two.failed("OVERLOADED");
        assert_eq!(two.lateness_p99(), None);
        two.started(ms(3));
        one.merge(&two);
        assert_eq!(one.lateness_p99().map(|late| late.as_millis()), Some(3));
        assert_eq!((one.sales.granted, one.sales.units()), (1, 2));
        assert_eq!(one.sold_at, BTreeMap::from([((7, masks(2).product), 2)]));
        assert_eq!(one.sales.denied[&DenialReason::OverLimit], 2);
        assert_eq!(one.not_answered["OVERLOADED"], 2);
        assert_eq!(one.answered(), 4);
        // Answers outside the measured time are counted and not measured.
        assert_eq!(one.sales.measured(), 2);
    }

    #[test]
    fn units_are_rounded_once() {
        let half = Goods {
            decimals: Decimals::new(2).expect("two are allowed"),
            ..masks(50)
        };
        let mut tally = Tally::new();
        (0..5).for_each(|_| tally.sold(&recorded(granted()), 0, half, None));
        assert_eq!((tally.sales.units(), tally.sales.steps), (3, 250));
    }

    #[test]
    fn percentiles_are_those_of_the_latencies() {
        let mut tally = Tally::new();
        for ms in 1..=1000 {
            let latency = Some(Duration::from_millis(ms));
            tally.sold(&recorded(granted()), 0, masks(1), latency);
        }
        let latency = tally.sales.latency();
        let near = |found: u64, ms: u64| found.abs_diff(ms * 1000) <= ms;
        assert!(near(latency.p50, 500), "{latency:?}");
        assert!(near(latency.p99, 990), "{latency:?}");
        assert!(near(latency.p99_9, 999), "{latency:?}");
        assert!(near(latency.max, 1000), "{latency:?}");
    }

    #[test]
    fn long_latencies_are_capped() {
        let mut tally = Tally::new();
        let long = Some(Duration::from_secs(10_000));
        tally.sold(&recorded(granted()), 0, masks(1), long);
        assert!(tally.sales.latency().max >= micros(LATENCY_MAX));
    }
}
