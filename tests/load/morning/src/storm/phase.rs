//! The figures of a time in which customers arrived. Pure.

use std::time::Duration;

use quorate_driver::{Latencies, is_saturated};
use quorate_harness::crowd::{End, Seen, Timed};
use quorate_meter::{chart::Panel, report::Report};
use serde::Serialize;

use crate::{clock::Window, service::GENERATOR_DELAY_MAX};

/// The length of the intervals that decide whether a service is back to normal.
const INTERVAL: Duration = Duration::from_millis(500);
/// So many normal intervals in a row count as normal. Single intervals can be good by chance.
const NORMAL_IN_A_ROW: usize = 4;
/// At the capacity, this share of the customers is served within this time. That much is always normal.
const SERVED_MIN: f64 = 0.99;
const P99_MAX: Duration = Duration::from_millis(100);
/// The time between two points of a plot.
const PLOT_STEP: Duration = Duration::from_secs(1);

/// A time in which customers arrived, and what the machine did meanwhile.
#[derive(Clone, Copy, Serialize)]
pub(super) struct Phase {
    #[serde(skip)]
    pub(super) window: Window,
    /// The share of the cluster's core that its gateway used, 0 to 1.
    pub(super) gateway_busy: f64,
    /// The share of the generator's cores that was used, 0 to 1.
    pub(super) generator_busy: f64,
    /// The cores of a virtual machine that waited for their host.
    pub(super) stolen_cores: f64,
    /// The speed of the cluster's core, as a multiple of the reference core's.
    pub(super) core_speed: f64,
}

/// One crowd in one phase. Rates are for a second.
#[derive(Serialize)]
pub(super) struct Row {
    phase: String,
    crowd: &'static str,
    offered: f64,
    pub(super) sold: f64,
    pub(super) served_percent: f64,
    unknown: usize,
    /// From the customer's arrival to the answer.
    sale_p50_ms: f64,
    sale_p99_ms: f64,
    /// Of single calls that were admitted.
    call_p99_ms: f64,
    pub(super) rejected_calls: f64,
    rejection_p99_ms: f64,
    generator_late_p99_ms: f64,
    #[serde(flatten)]
    pub(super) machine: Phase,
    /// Whether the generator kept up, so that the times are those of the service.
    pub(super) is_valid: bool,
    /// The same for targets that allow seconds, for which the generator may be later.
    #[serde(skip)]
    pub(super) is_valid_in_seconds: bool,
    /// Whether the customers were served as well as at the capacity.
    #[serde(skip)]
    pub(super) is_within_capacity: bool,
}

impl Row {
    pub(super) fn new(name: &str, crowd: &'static str, seen: &Seen, phase: Phase) -> Self {
        let window = phase.window;
        let visits = Vec::from_iter(seen.visits.iter().filter(|visit| window.has(visit.due)));
        let calls = || seen.calls.iter().filter(|call| window.has(call.due));
        let (sales, rejections) = (
            times(visits.iter().copied(), End::Answered),
            times(calls(), End::Rejected),
        );
        let late = Latencies::from_iter(visits.iter().map(|visit| visit.started - visit.due));
        let sold = seen
            .visits
            .iter()
            .filter(|visit| visit.end == End::Answered && window.has(visit.ended));
        let fast = visits
            .iter()
            .filter(|visit| visit.end == End::Answered && visit.ended - visit.due <= P99_MAX);
        let came = visits.len().max(1) as f64;
        Self {
            phase: name.to_owned(),
            crowd,
            offered: visits.len() as f64 / window.seconds(),
            sold: sold.count() as f64 / window.seconds(),
            served_percent: 100.0 * sales.count() as f64 / came,
            unknown: visits
                .iter()
                .filter(|visit| visit.end == End::Unknown)
                .count(),
            sale_p50_ms: sales.ms_at(0.5),
            sale_p99_ms: sales.ms_at(0.99),
            call_p99_ms: times(calls(), End::Answered).ms_at(0.99),
            rejected_calls: rejections.count() as f64 / window.seconds(),
            rejection_p99_ms: rejections.ms_at(0.99),
            generator_late_p99_ms: late.ms_at(0.99),
            machine: phase,
            is_valid: !is_saturated(phase.generator_busy, late.at(0.99)),
            is_valid_in_seconds: !is_saturated(phase.generator_busy, Duration::ZERO)
                && late.at(0.99) <= GENERATOR_DELAY_MAX,
            is_within_capacity: fast.count() as f64 / came >= SERVED_MIN,
        }
    }
}

/// The seconds from the start of `after` until customers were served as well as in the worst interval of `before`. Infinite if they
/// were not.
pub(super) fn seconds_until_normal(seen: &Seen, before: Window, after: Window) -> f64 {
    let usual_p99 = by_part(seen, before, INTERVAL)
        .map(|(_, p99)| p99)
        .fold(P99_MAX, Duration::max);
    let is_normal = |(served, p99)| served >= SERVED_MIN && p99 <= usual_p99;
    let are_normal = Vec::from_iter(by_part(seen, after, INTERVAL).map(is_normal));
    let first = are_normal
        .windows(NORMAL_IN_A_ROW)
        .position(|run| !run.contains(&false));
    first.map_or(f64::INFINITY, |first| first as f64 * INTERVAL.as_secs_f64())
}

/// Adds a line to the plots of the sales and of their p99. `origin` is the time 0 of the plots.
pub(super) fn plot(name: &str, seen: &Seen, window: Window, origin: Duration, report: &mut Report) {
    if report.panels.is_empty() {
        report.panels.extend(
            ["Sales a second", "p99 of a sale, ms"].map(|title| Panel::new(title, "seconds")),
        );
    }
    let sales = Vec::from_iter(
        seen.visits
            .iter()
            .filter(|visit| visit.end == End::Answered)
            .map(|visit| visit.ended),
    );
    let points = window
        .parts(PLOT_STEP)
        .zip(by_part(seen, window, PLOT_STEP))
        .map(|(part, (_, p99))| {
            let second = (part.from + PLOT_STEP / 2 - origin).as_secs_f64();
            let sold = sales.iter().filter(|ended| part.has(**ended)).count();
            (
                (second, sold as f64 / part.seconds()),
                (second, p99.as_secs_f64() * 1e3),
            )
        });
    let (sold, p99) = points.unzip();
    report.panels[0].lines.push((name.to_owned(), sold));
    report.panels[1].lines.push((name.to_owned(), p99));
}

/// For each part of a window, the share of its customers who were served, and their p99.
fn by_part(seen: &Seen, window: Window, length: Duration) -> impl Iterator<Item = (f64, Duration)> {
    let mut visits = Vec::from_iter(&seen.visits);
    visits.sort_unstable_by_key(|visit| visit.due);
    window.parts(length).map(move |part| {
        let [first, end] =
            [part.from, part.to].map(|at| visits.partition_point(|visit| visit.due < at));
        let sales = times(visits[first..end].iter().copied(), End::Answered);
        (
            sales.count() as f64 / (end - first).max(1) as f64,
            sales.at(0.99),
        )
    })
}

/// The latencies of the visits or calls with this end.
fn times<'a>(all: impl Iterator<Item = &'a Timed>, end: End) -> Latencies {
    let chosen = all.filter(|timed| timed.end == end);
    chosen
        .map(|timed| timed.ended.saturating_sub(timed.due))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: Duration = Duration::from_millis(1);

    /// A hundred customers a second for ten seconds. `served` tells how long each takes, by the time at which the customer is due.
    fn seen(served: impl Fn(u32) -> Option<u32>) -> Seen {
        let visits = (0..10_000).step_by(10).map(|due| Timed {
            due: due * MS,
            started: (due + 1) * MS,
            ended: (due + served(due).unwrap_or(3000)) * MS,
            end: served(due).map_or(End::Rejected, |_| End::Answered),
        });
        Seen {
            visits: visits.collect(),
            ..Seen::default()
        }
    }

    fn window(from: u32, to: u32) -> Window {
        Window {
            from: from * MS,
            to: to * MS,
        }
    }

    #[test]
    fn customers_without_an_answer_are_not_fast() {
        let row = |took, window| {
            let phase = Phase {
                window,
                gateway_busy: 0.0,
                generator_busy: 0.0,
                stolen_cores: 0.0,
                core_speed: 1.0,
            };
            Row::new("", "", &seen(|due| (due < 5000).then_some(took)), phase)
        };
        let (all, early) = (row(100, window(0, 10_000)), row(100, window(1000, 2000)));
        assert_eq!((all.served_percent, early.sold), (50.0, 100.0));
        assert_eq!(
            (all.sale_p99_ms.round(), all.generator_late_p99_ms),
            (100.0, 1.0)
        );
        let rows = [early, all, row(101, window(1000, 2000))];
        assert_eq!(rows.map(|row| row.is_within_capacity), [true, false, false]);
    }

    #[test]
    fn a_service_is_normal_when_it_stays_fast_and_rejects_nobody() {
        // Slow for 2 s, good for half a second, slow until 4 s.
        let slow = seen(|due| {
            Some(if matches!(due, 0..2000 | 2500..4000) {
                400
            } else {
                20
            })
        });
        let rejecting = seen(|due| (due >= 3000 || !due.is_multiple_of(200)).then_some(20));
        for (seen, after, seconds) in [
            (&slow, window(0, 10_000), 4.0),
            (&slow, window(4000, 10_000), 0.0),
            (&slow, window(0, 4000), f64::INFINITY),
            (&rejecting, window(0, 10_000), 3.0),
        ] {
            assert_eq!(
                seconds_until_normal(seen, window(5000, 10_000), after),
                seconds
            );
        }
    }
}
