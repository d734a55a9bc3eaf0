//! The figures of one morning, from what was observed. Pure.

use std::{fmt, time::Duration};

use serde::{Deserialize, Serialize};

use crate::{
    clock::Window,
    messages::{Counts, End, Visit},
    mix::{self, Software},
    outage::Outage,
    service::{GENERATOR_DELAY_MAX, Service, Spread},
    size::Size,
    usage::{Meter, Usage},
};

/// About so many points make a line of the plot.
const POINTS: u64 = 76;

pub(crate) struct Observed {
    pub(crate) visits: Vec<Visit>,
    /// Until the morning ended.
    pub(crate) counts: Counts,
    pub(crate) connections: u64,
    pub(crate) second_rations: u64,
    pub(crate) outage: Option<Outage>,
    pub(crate) faults: Vec<String>,
    /// The time of each public request; `None`: it has failed.
    pub(crate) public: Vec<Option<Duration>>,
    pub(crate) meter: Meter,
    pub(crate) archive_lag_seconds: f64,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Figures {
    pub(crate) all: Service,
    /// From the end of their opening on.
    pub(crate) pharmacies: Service,
    pub(crate) pharmacies_on_fast_lines: Service,
    pub(crate) post_offices: Service,
    /// In the order of [`Software::ALL`].
    pub(crate) post_offices_by_software: [Service; 3],
    pub(crate) slips_written: usize,
    /// Before the morning ended.
    pub(crate) slips_handed_in: u64,
    /// Holders who got goods twice, at least once on a slip.
    pub(crate) second_rations: u64,
    pub(crate) connections_per_terminal: f64,
    /// From a terminal's first attempt until its first sale.
    pub(crate) first_sale: Spread,
    /// Terminals whose first customer bought on a slip.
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
    /// The other figures are of the time before it.
    pub(crate) outage: Option<Outage>,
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
    pub(crate) fn of(size: &Size, observed: &Observed) -> Self {
        let visits = &observed.visits;
        let count =
            |is_chosen: &dyn Fn(&Visit) -> bool| visits.iter().filter(|it| is_chosen(it)).count();
        let is_early = |it: &Visit| size.is_pharmacy(it.terminal);
        let is_open_pharmacy = |it: &Visit| is_early(it) && it.due >= size.opening;
        let since = |from: Duration| Window {
            from,
            to: size.end(),
        };
        let step = Duration::from_secs(size.end().as_secs().div_ceil(POINTS));
        let point = |part: Window| {
            let is_sale = |it: &Visit| it.is_checked() && part.has(it.left);
            Point {
                second: (part.from + step / 2).as_secs_f64(),
                served_per_second: count(&is_sale) as f64 / step.as_secs_f64(),
                pharmacies_served_per_second: count(&|it| is_early(it) && is_sale(it)) as f64
                    / step.as_secs_f64(),
                pharmacies_p99: Service::of(visits, &|it| is_early(it) && part.has(it.due))
                    .time
                    .p99,
            }
        };
        let public = || observed.public.iter().flatten().copied();
        Self {
            all: Service::of(visits, &|_| true),
            pharmacies: Service::of(visits, &is_open_pharmacy),
            pharmacies_on_fast_lines: Service::of(visits, &|it| {
                is_open_pharmacy(it) && !mix::has_slow_line(it.terminal)
            }),
            post_offices: Service::of(visits, &|it| !is_early(it)),
            post_offices_by_software: Software::ALL.map(|software| {
                Service::of(visits, &|it| {
                    !is_early(it) && Software::of(it.terminal, size) == software
                })
            }),
            slips_written: count(&|it| !it.end.is_decided()),
            slips_handed_in: observed.counts.slips_handed_in,
            second_rations: observed.second_rations,
            connections_per_terminal: observed.connections as f64 / f64::from(size.terminals()),
            first_sale: Service::of(visits, &|it| it.is_first).time,
            terminals_without_sale: count(&|it| it.is_first && !it.end.is_decided()),
            unknown_outcomes: count(&|it| it.end == End::Unknown),
            retries: observed.counts.retries,
            faults: observed.faults.len(),
            first_fault: observed.faults.first().cloned(),
            public: Service {
                came: observed.public.len(),
                served: public().count(),
                time: Spread::of(public()),
            },
            archive_lag_seconds: observed.archive_lag_seconds,
            generator_delay: Spread::of(visits.iter().map(|it| it.delay)),
            usage: observed.meter.usage(since(size.nine_o_clock())),
            points: since(Duration::ZERO).parts(step).map(point).collect(),
            outage: observed.outage.clone(),
        }
    }

    /// Whether the generators were on time. Otherwise the figures support no claim.
    pub(crate) fn is_valid(&self) -> bool {
        self.generator_delay_p99() <= GENERATOR_DELAY_MAX
    }

    /// That of the morning, or that after its outage if it is longer.
    pub(crate) fn generator_delay_p99(&self) -> Duration {
        let after_outage = self.outage.iter().map(|it| it.generator_delay.p99);
        after_outage.fold(self.generator_delay.p99, Duration::max)
    }
}

impl fmt::Display for Figures {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "checked within 5 s: {:.2} %; pharmacies: {:.2} %, p99 {} ms; post offices: {:.2} %; slowest first sale: {:.1} s; \
             terminals without one: {}; second rations: {}; generators late by {} ms, {}",
            self.all.percent(),
            self.pharmacies.percent(),
            self.pharmacies.time.p99.as_millis(),
            self.post_offices.percent(),
            self.first_sale.longest.as_secs_f64(),
            self.terminals_without_sale,
            self.second_rations,
            self.generator_delay_p99().as_millis(),
            if self.is_valid() { "valid" } else { "INVALID" },
        )?;
        self.outage.iter().try_for_each(|it| write!(f, "; {it}"))
    }
}
