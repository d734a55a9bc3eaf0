//! Measures one rate of customers. The search for the capacity is a series of such steps.

use std::{
    fmt,
    thread::{self, JoinHandle},
    time::Duration,
};

use anyhow::{Context as _, ensure};
use quorate_harness::http;
use quorate_meter::figure::number;
use serde::{Deserialize, Serialize};

use super::{
    load::{Demand, Load, Subject},
    recovery::CHECKED_PERCENT_MIN,
};
use crate::{
    messages::{End, Visit},
    mix::{self, Software},
    service::{GENERATOR_DELAY_MAX, Service, Spread},
    stage::Stage,
    usage::{Cores, Kind},
};

const SEARCH_TIMING: Timing = Timing {
    warm_up_seconds: 2,
    measure_seconds: 4,
};
/// Each step of the search offers this much of the previous one.
const SEARCH_GROWTH_PERCENT: u32 = 130;
/// Long steps rise by the inverse of this while their customers are checked. They then fall while a lower load could sell more, so
/// losses under overload do not lower the capacity.
const SEARCH_DESCENT_PERCENT: u32 = 90;
/// The short steps end when less than this part of the offered load is sold.
const SUSTAINED_PART_MIN: f64 = 0.9;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Timing {
    pub(super) warm_up_seconds: u32,
    pub(super) measure_seconds: u32,
}

/// The figures of the measured seconds.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Step {
    pub(super) offered_per_second: f64,
    /// Customers who were checked in time. They count when they leave, so a growing queue adds nothing.
    pub(super) sales_per_second: f64,
    pub(super) all: Service,
    pub(super) pharmacies: Service,
    pub(super) pharmacies_on_fast_lines: Service,
    /// Sales a minute for each terminal of a post office, in the order of [`Software::ALL`]. Shares of customers would not compare: a
    /// terminal that gives up at once is free for more of them.
    pub(super) post_office_sales: [f64; 3],
    /// Calls that gateways rejected as overloaded; `None`: one did not serve its metrics.
    pub(super) rejections: Option<u64>,
    pub(super) unknown_outcomes: usize,
    /// Customers who found no free terminal.
    pub(super) without_terminal: usize,
    pub(super) slips_written: usize,
    pub(super) slips_handed_in: u64,
    pub(super) second_rations: u64,
    /// The one that each terminal had, and those made during this step, its warm-up included.
    pub(super) connections_per_terminal: f64,
    /// The same for the terminals with our client library.
    pub(super) connections_per_library_terminal: f64,
    pub(super) cores: Cores,
    /// The speed of the confined servers' processor, in percent of the reference core's.
    pub(super) speed_percent: f64,
    pub(super) generator_delay_p99: Duration,
}

/// Returns the best rate over a whole measurement. A short step can pass without any flush, so it only says where to begin.
pub(super) async fn search(subject: Subject<'_>, timing: Timing) -> anyhow::Result<u32> {
    let first_rate = subject.options.search_from;
    let mut rate = short_term_rate(&mut Load::begin(subject).await?, first_rate).await?;
    let (mut best, mut is_rising) = (0, true);
    while rate > best {
        let step = search_step(&mut Load::begin(subject).await?, rate, timing).await?;
        is_rising &= step.all.percent() >= CHECKED_PERCENT_MIN;
        if is_rising {
            (best, rate) = (rate, rate * 100 / SEARCH_DESCENT_PERCENT);
        } else {
            best = best.max(rate.min(step.sales_per_second as u32));
            rate = rate * SEARCH_DESCENT_PERCENT / 100;
        }
    }
    Ok(best)
}

/// Raises the load in short steps until the cluster falls behind, and returns its best rate.
async fn short_term_rate(load: &mut Load<'_>, first_rate: u32) -> anyhow::Result<u32> {
    let (mut rate, mut best) = (first_rate, 0);
    loop {
        let step = search_step(load, rate, SEARCH_TIMING).await?;
        best = best.max(rate.min(step.sales_per_second as u32));
        if step.sales_per_second < SUSTAINED_PART_MIN * step.offered_per_second {
            ensure!(
                rate > first_rate,
                "the cluster does not sustain the first rate: lower --search-from"
            );
            return Ok(best);
        }
        rate = rate * SEARCH_GROWTH_PERCENT / 100;
    }
}

async fn search_step(load: &mut Load<'_>, rate: u32, timing: Timing) -> anyhow::Result<Step> {
    let step = measure(load, Demand::of(rate, 100), timing).await?;
    println!("search: {step}");
    ensure!(
        step.is_valid(),
        "the generators are late before the cluster is full, or the machine has other work: lower the share, or end that work"
    );
    Ok(step)
}

pub(super) async fn measure(
    load: &mut Load<'_>,
    demand: Demand,
    timing: Timing,
) -> anyhow::Result<Step> {
    let (connections, web_connections) =
        (load.crowd.connections()?, load.crowd.counts.web_connections);
    load.offer(demand, timing.warm_up_seconds).await?;
    let (slips, second_rations) = (
        load.crowd.counts.slips_handed_in,
        load.stage.books.second_rations_on_slips,
    );
    let rejections_before = read_rejections(&load.stage);
    let mark = load.subject.speed.mark();
    let window = load.offer(demand, timing.measure_seconds).await?;
    let speed_percent = 100.0 * load.subject.speed.since(mark);
    let rejections_after = read_rejections(&load.stage);
    let slips_handed_in = load.crowd.counts.slips_handed_in - slips;
    let second_rations = load.stage.books.second_rations_on_slips - second_rations;
    let visits = load.visits_of(window, demand).await?;
    let connections = load.crowd.connections()?.saturating_sub(connections);
    let library_connections =
        connections.saturating_sub(load.crowd.counts.web_connections - web_connections);

    let size = load.stage.country.size;
    let libraries =
        (0..size.terminals()).filter(|it| Software::of(*it, &size) == Software::Library);
    let per_second = |count: usize| count as f64 / f64::from(timing.measure_seconds);
    let sales = load
        .visits
        .iter()
        .filter(|it| it.is_checked() && window.has(it.left));
    let is_pharmacy = |it: &Visit| size.is_pharmacy(it.terminal);
    let ended = |end: End| visits.iter().filter(|it| it.end == end).count();
    let [before, after] = [rejections_before, rejections_after].map(|it| it.join().ok().flatten());
    Ok(Step {
        offered_per_second: per_second(visits.len()),
        sales_per_second: per_second(sales.count()),
        all: Service::of(&visits, &|_| true),
        pharmacies: Service::of(&visits, &is_pharmacy),
        pharmacies_on_fast_lines: Service::of(&visits, &|it| {
            is_pharmacy(it) && !mix::has_slow_line(it.terminal)
        }),
        post_office_sales: Software::ALL.map(|software| {
            let has_it = |terminal: &u32| {
                !size.is_pharmacy(*terminal) && Software::of(*terminal, &size) == software
            };
            let sales = Service::of(&visits, &|it| has_it(&it.terminal)).served;
            60.0 * per_second(sales) / (0..size.terminals()).filter(has_it).count() as f64
        }),
        rejections: before
            .zip(after)
            .map(|(before, after)| after.saturating_sub(before)),
        unknown_outcomes: ended(End::Unknown),
        without_terminal: ended(End::NoTerminal),
        slips_written: visits.iter().filter(|it| !it.end.is_decided()).count(),
        slips_handed_in,
        second_rations,
        connections_per_terminal: 1.0 + connections as f64 / f64::from(size.terminals()),
        connections_per_library_terminal: 1.0
            + library_connections as f64 / libraries.count() as f64,
        cores: load
            .meter
            .usage(window)
            .context("the generators are too late to be measured")?
            .mean,
        speed_percent,
        generator_delay_p99: Spread::of(visits.iter().map(|it| it.delay)).p99,
    })
}

/// Sums the gateways' counters on another thread, because a busy gateway must not delay the next customers.
fn read_rejections(stage: &Stage) -> JoinHandle<Option<u64>> {
    let addresses =
        stage.cluster.gateway_metrics_addresses()[..stage.country.size.gateways.into()].to_vec();
    let of_gateway = |address: &String| -> Option<u64> {
        let (_, text) = http::get(address, "/metrics")
            .ok()
            .filter(|(status, _)| *status == 200)?;
        let series = text
            .lines()
            .filter(|it| it.starts_with("quorate_gateway_rejections_total"));
        series
            .map(|it| it.rsplit(' ').next()?.parse::<u64>().ok())
            .sum()
    };
    thread::spawn(move || addresses.iter().map(of_gateway).sum())
}

impl Step {
    pub(super) fn is_valid(&self) -> bool {
        self.generator_delay_p99 <= GENERATOR_DELAY_MAX && !self.cores.is_disturbed()
    }

    /// The rows of the page, each with its heading.
    pub(super) fn figures(&self) -> [(&'static str, f64); 24] {
        let ([library, till, json], fast) = (self.post_office_sales, self.pharmacies_on_fast_lines);
        [
            ("customers a second", self.offered_per_second),
            ("sales a second", self.sales_per_second),
            ("checked within 5 s, %", self.all.percent()),
            ("at pharmacies, %", self.pharmacies.percent()),
            ("their p99, s", self.pharmacies.time.p99.as_secs_f64()),
            ("without slow lines, %", fast.percent()),
            ("their p99, s", fast.time.p99.as_secs_f64()),
            (
                "sales a minute at a post office's terminal with our library",
                library,
            ),
            ("at a till", till),
            ("with JSON", json),
            (
                "rejected calls",
                self.rejections.map_or(f64::NAN, |count| count as f64),
            ),
            ("unknown outcomes", self.unknown_outcomes as f64),
            ("found no free terminal", self.without_terminal as f64),
            ("slips written", self.slips_written as f64),
            ("slips handed in", self.slips_handed_in as f64),
            ("second rations", self.second_rations as f64),
            (
                "connections for each terminal",
                self.connections_per_terminal,
            ),
            ("with our library", self.connections_per_library_terminal),
            ("cores of nodes", self.cores.of(Kind::Nodes)),
            ("of gateways", self.cores.of(Kind::Gateways)),
            ("of generators", self.cores.of(Kind::Generators)),
            ("idle", self.cores.idle),
            ("speed of the servers' processor, %", self.speed_percent),
            (
                "generators late, p99, s",
                self.generator_delay_p99.as_secs_f64(),
            ),
        ]
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (heading, figure) in self.figures() {
            write!(f, "{heading}: {}; ", number(figure))?;
        }
        f.write_str(if self.is_valid() { "valid" } else { "INVALID" })
    }
}
