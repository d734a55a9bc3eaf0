//! The figures of one morning, from what was observed. Pure.

use std::{fmt, time::Duration};

use quorate_storm::seen::{self, Seen, Times, VisitEnd, Window};
use serde::{Deserialize, Serialize};

use crate::{
    generator::Visit,
    schedule::Customer,
    size::Size,
    usage::{Meter, Usage},
};

/// About so many points make a line of the plot.
const POINTS: u64 = 76;

pub(crate) struct Observed {
    /// In the order of the customers.
    pub(crate) visits: Vec<Visit>,
    pub(crate) retries: u64,
    /// The time of each public request; `None`: it has failed.
    pub(crate) public: Vec<Option<Duration>>,
    pub(crate) meter: Meter,
    pub(crate) archive_lag_seconds: f64,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Figures {
    /// From the end of their opening on.
    pub(crate) pharmacies: Service,
    pub(crate) post_offices: Service,
    /// From a terminal's first attempt until its first sale.
    pub(crate) first_sale: Spread,
    /// Terminals whose first customer was not served.
    pub(crate) terminals_without_sale: usize,
    pub(crate) unknown_outcomes: usize,
    pub(crate) retries: u64,
    /// Answers that no load explains, and the first of them.
    pub(crate) faults: usize,
    pub(crate) first_fault: Option<String>,
    pub(crate) public: Service,
    pub(crate) archive_lag_seconds: f64,
    /// By how much the generators started visits late. It is part of the customers' times.
    pub(crate) generator_delay: Spread,
    /// From nine o'clock on.
    pub(crate) usage: Option<Usage>,
    pub(crate) points: Vec<Point>,
}

/// How customers or readers were served.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Service {
    pub(crate) came: usize,
    pub(crate) served: usize,
    /// Of those who were served.
    pub(crate) time: Spread,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Spread {
    pub(crate) median: Duration,
    pub(crate) p99: Duration,
    pub(crate) longest: Duration,
}

/// A few seconds of the morning.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Point {
    pub(crate) second: f64,
    pub(crate) served_per_second: f64,
    pub(crate) pharmacies_served_per_second: f64,
    pub(crate) pharmacies_p99: Duration,
}

impl Figures {
    pub(crate) fn of(size: &Size, customers: &[Customer], observed: &Observed) -> Self {
        let all = || customers.iter().zip(&observed.visits);
        let seen = |is_chosen: &dyn Fn(&Customer) -> bool| Seen {
            visits: all().filter(|(it, _)| is_chosen(it)).map(timed).collect(),
            calls: Vec::new(),
        };
        let is_early = |it: &Customer| it.terminal < size.early_terminals;
        let (early, late) = (seen(&is_early), seen(&|it| !is_early(it)));
        let since = |from: Duration| Window {
            from,
            to: size.end(),
        };
        let whole = since(Duration::ZERO);
        let first = Service::of(&seen(&|it| it.is_first), whole);
        let step = Duration::from_secs(size.end().as_secs().div_ceil(POINTS));
        let point = |part: Window| Point {
            second: (part.from + step / 2).as_secs_f64(),
            served_per_second: early.sold_per_second(part) + late.sold_per_second(part),
            pharmacies_served_per_second: early.sold_per_second(part),
            pharmacies_p99: early.sale_times(part).at(0.99),
        };
        let faults = || observed.visits.iter().filter_map(|it| it.fault.as_ref());
        let public = Times::of(observed.public.iter().flatten().copied());
        Self {
            pharmacies: Service::of(&early, since(size.opening)),
            post_offices: Service::of(&late, whole),
            first_sale: first.time,
            terminals_without_sale: first.came - first.served,
            unknown_outcomes: observed.visits.iter().filter(|it| it.was_unknown).count(),
            retries: observed.retries,
            faults: faults().count(),
            first_fault: faults().next().cloned(),
            public: Service {
                came: observed.public.len(),
                served: public.count(),
                time: Spread::of(&public),
            },
            archive_lag_seconds: observed.archive_lag_seconds,
            generator_delay: Spread::of(&seen(&|_| true).delays(whole)),
            usage: observed.meter.usage(since(size.nine_o_clock())),
            points: whole.parts(step).map(point).collect(),
        }
    }
}

impl Service {
    fn of(seen: &Seen, window: Window) -> Self {
        let times = seen.sale_times(window);
        Self {
            came: seen.visits.iter().filter(|it| window.has(it.due)).count(),
            served: times.count(),
            time: Spread::of(&times),
        }
    }

    /// Rounded down to two decimals, so that a missed bar never looks met.
    pub(crate) fn percent(&self) -> f64 {
        (self.served * 10_000 / self.came.max(1)) as f64 / 100.0
    }
}

impl Spread {
    fn of(times: &Times) -> Self {
        Self {
            median: times.at(0.5),
            p99: times.at(0.99),
            longest: times.at(1.0),
        }
    }
}

impl fmt::Display for Spread {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [median, p99, longest] = [self.median, self.p99, self.longest].map(|it| it.as_millis());
        write!(f, "{median} / {p99} / {longest}")
    }
}

impl fmt::Display for Figures {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "pharmacies: {:.2} % served, p99 {} ms; post offices: {:.2} %; slowest first sale: {:.1} s; terminals without one: {}",
            self.pharmacies.percent(),
            self.pharmacies.time.p99.as_millis(),
            self.post_offices.percent(),
            self.first_sale.longest.as_secs_f64(),
            self.terminals_without_sale,
        )
    }
}

fn timed((customer, visit): (&Customer, &Visit)) -> seen::Visit {
    seen::Visit {
        due: customer.due,
        started: visit.started.max(customer.due),
        left: visit.left.max(customer.due),
        end: if visit.is_served {
            VisitEnd::Sold
        } else {
            VisitEnd::OnPaper
        },
    }
}
