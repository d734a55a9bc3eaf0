//! All gateways, from what each node has seen of them.

use std::{collections::BTreeMap, time::Duration};

use quorate_gateway_access::activity::archives;
use quorate_proto::{
    admin::{ArchiveStatus, GatewayState, GatewayStatus},
    internal::{CallTally, GatewaySighting, GatewaySummary},
    time::timestamp,
};

use super::Reports;
use crate::limits;

/// The gateways of the cluster, and their calls.
#[derive(Default)]
pub(super) struct Gateways {
    /// By name.
    pub(super) list: Vec<GatewayStatus>,
    /// No node has listed any.
    pub(super) others_unknown: bool,
    pub(super) recent: CallTally,
    /// Calls that have lately failed, if no gateway has given a verdict since.
    pub(super) failures_in_a_row: u64,
    /// Whether no call has failed for [`limits::FAILURES_END_TIME`].
    pub(super) failures_have_ended: bool,
    pub(super) last_sale_age_ms: Option<u64>,
    /// What archivers have reported to them.
    pub(super) archives: Vec<ArchiveStatus>,
}

impl Gateways {
    /// `own`: this gateway. `now_ms`: Unix milliseconds.
    pub(super) fn of(own: GatewaySighting, reports: &Reports, now_ms: i64) -> Gateways {
        let seen = reports.values().flatten().flat_map(|node| &node.gateways);
        let all = newest(std::iter::once(&own).chain(seen.clone()));
        let listed = all.iter().filter(|it| !is_superseded(it, &all, now_ms));
        let running = all.iter().filter(|it| is_running(it));
        let summaries: Vec<_> = running.filter_map(|it| it.summary.as_ref()).collect();
        let mut recent = CallTally::default();
        for calls in summaries.iter().filter_map(|it| it.recent.as_ref()) {
            recent.add(calls);
        }
        let sold_ms = all.iter().flat_map(|it| &it.summary).map(|it| it.sold_ms);
        let sold_ms = sold_ms.filter(|at_ms| *at_ms != 0);
        let reported = all.iter().flat_map(|it| &it.summary);
        Gateways {
            archives: archives::current(reported.flat_map(|it| &it.archives), now_ms),
            list: listed.map(|it| status(it, process(&own))).collect(),
            others_unknown: seen.count() == 0,
            recent,
            failures_in_a_row: failures_in_a_row(&summaries, now_ms),
            failures_have_ended: summaries
                .iter()
                .all(|it| since(it.failed_ms, now_ms) >= limits::FAILURES_END_TIME),
            last_sale_age_ms: sold_ms.max().map(|at_ms| now_ms.max(at_ms).abs_diff(at_ms)),
        }
    }

    /// Leaves out the gateways that only seem gone, because they are on the other side of a partition.
    pub(super) fn forget_the_unseen(&mut self) {
        self.list.retain(|it| it.state() != GatewayState::Gone);
        self.others_unknown = true;
    }
}

fn process(sighting: &GatewaySighting) -> Option<u64> {
    sighting.summary.as_ref().map(|summary| summary.process)
}

fn is_running(sighting: &GatewaySighting) -> bool {
    sighting.connected && Duration::from_millis(sighting.silent_ms) <= limits::REPORT_SILENCE_MAX
}

/// The newest sighting of each process and name; of equal ones the first.
fn newest<'a>(sightings: impl Iterator<Item = &'a GatewaySighting>) -> Vec<&'a GatewaySighting> {
    let age = |it: &GatewaySighting| (!is_running(it), it.silent_ms);
    let mut all = BTreeMap::new();
    for it in sightings {
        let known = all.entry((&it.name, it.public, process(it))).or_insert(it);
        if age(it) < age(known) {
            *known = it;
        }
    }
    all.into_values().collect()
}

/// Whether another sighting says more about the same gateway, or shows that it was started again.
fn is_superseded(it: &GatewaySighting, all: &[&GatewaySighting], now_ms: i64) -> bool {
    let namesakes = all
        .iter()
        .filter(|other| (&other.name, other.public) == (&it.name, it.public));
    let mut processes = namesakes.clone().filter(|other| other.summary.is_some());
    let Some(summary) = &it.summary else {
        return processes.any(|other| other.connected || !it.connected);
    };
    let earliest = Duration::from_millis(it.silent_ms) + limits::GATEWAY_OVERLAP_MAX;
    let is_successor = |other: &GatewaySummary| {
        other.started_ms > summary.started_ms && since(other.started_ms, now_ms) <= earliest
    };
    // It runs again, but has not reported yet.
    let is_mute = namesakes.clone().any(|other| other.connected)
        && !processes.clone().any(|other| other.connected);
    !is_running(it) && (is_mute || processes.flat_map(|other| &other.summary).any(is_successor))
}

fn failures_in_a_row(summaries: &[&GatewaySummary], now_ms: i64) -> u64 {
    let answered_ms = summaries.iter().map(|it| it.answered_ms).max();
    let failing = summaries.iter().filter(|it| {
        Some(it.failed_ms) > answered_ms
            && since(it.failed_ms, now_ms) <= limits::LAST_FAILURE_PROBLEM_TIME
    });
    failing.fold(0, |sum, it| sum.saturating_add(it.failures_in_a_row))
}

/// Zero for an instant in the future.
fn since(at_ms: i64, now_ms: i64) -> Duration {
    Duration::from_millis(u64::try_from(now_ms.saturating_sub(at_ms)).unwrap_or(0))
}

fn status(sighting: &GatewaySighting, own_process: Option<u64>) -> GatewayStatus {
    let mut status = GatewayStatus {
        name: sighting.name.clone(),
        public: sighting.public,
        answering: process(sighting) == own_process,
        ..GatewayStatus::default()
    };
    if let Some(summary) = &sighting.summary {
        status.release.clone_from(&summary.release);
        status.address.clone_from(&summary.address);
        status.host.clone_from(&summary.host);
        status.started_at = Some(timestamp(summary.started_ms));
    }
    match &sighting.summary {
        _ if !is_running(sighting) => {
            status.set_state(GatewayState::Gone);
            status.gone_ms = sighting.silent_ms;
        }
        None => status.set_state(GatewayState::Connected),
        Some(summary) => {
            status.set_state(if summary.not_ready.is_empty() {
                GatewayState::Ready
            } else {
                GatewayState::NotReady
            });
            status.detail.clone_from(&summary.not_ready);
            status.recent = summary.recent.as_ref().map(CallTally::counts);
            status.admission.clone_from(&summary.admission);
            status.processor_percent = summary.processor_percent;
            status.trust.clone_from(&summary.trust);
            status.key_files.clone_from(&summary.key_files);
        }
    }
    status
}

#[cfg(test)]
mod tests {
    use GatewayState::{Connected, Gone, Ready};

    use super::{
        super::tests::{healthy, report},
        *,
    };

    const NOW_MS: i64 = 10_000_000;

    /// Streams of the view.
    fn watching(name: &str, connected: bool) -> GatewaySighting {
        GatewaySighting {
            name: name.to_owned(),
            connected,
            ..GatewaySighting::default()
        }
    }

    /// A process that started and last reported so many seconds ago.
    fn reporting(name: &str, connected: bool, started_s: u32, silent_s: u32) -> GatewaySighting {
        GatewaySighting {
            silent_ms: 1000 * u64::from(silent_s),
            summary: Some(GatewaySummary {
                process: started_s.into(),
                started_ms: NOW_MS - 1000 * i64::from(started_s),
                ..GatewaySummary::default()
            }),
            ..watching(name, connected)
        }
    }

    #[test]
    fn each_gateway_is_listed_once_by_the_node_that_knows_best() {
        let (open, closed) = (true, false);
        let cases = [
            (
                "running",
                vec![watching("b", open), reporting("b", open, 900, 1)],
                vec![Ready],
            ),
            (
                "cut off from one node",
                vec![reporting("b", closed, 900, 0), reporting("b", open, 900, 1)],
                vec![Ready],
            ),
            (
                "killed",
                vec![watching("b", closed), reporting("b", closed, 900, 0)],
                vec![Gone],
            ),
            (
                "frozen",
                vec![watching("b", open), reporting("b", open, 900, 9)],
                vec![Gone],
            ),
            (
                "restarted",
                vec![
                    reporting("b", closed, 900, 300),
                    reporting("b", open, 200, 0),
                ],
                vec![Ready],
            ),
            (
                "one of two with a name",
                vec![
                    reporting("b", closed, 900, 300),
                    reporting("b", open, 800, 0),
                ],
                vec![Ready, Gone],
            ),
            (
                "an earlier release",
                vec![watching("b", open)],
                vec![Connected],
            ),
            (
                "rolled back",
                vec![watching("b", open), reporting("b", closed, 900, 300)],
                vec![Connected],
            ),
            (
                "an earlier release, killed",
                vec![watching("b", closed)],
                vec![Gone],
            ),
        ];
        for (case, sightings, expected) in cases {
            let mut reports = healthy();
            for (node, sighting) in (1..).zip(sightings) {
                report(&mut reports, node).gateways.push(sighting);
            }
            let gateways = Gateways::of(reporting("a", open, 50, 0), &reports, NOW_MS);
            let states: Vec<_> = gateways.list[1..]
                .iter()
                .map(GatewayStatus::state)
                .collect();
            assert_eq!(states, expected, "{case}");
            assert!(
                gateways.list[0].answering && !gateways.others_unknown,
                "{case}"
            );
        }
    }

    #[test]
    fn nodes_of_an_earlier_release_leave_the_others_unknown() {
        let gateways = Gateways::of(reporting("a", true, 50, 0), &healthy(), NOW_MS);
        assert!(gateways.others_unknown && gateways.list.len() == 1);
    }

    #[test]
    fn failures_count_until_any_gateway_gives_a_verdict() {
        let failing = GatewaySummary {
            failures_in_a_row: 4,
            failed_ms: NOW_MS - 60_000,
            ..GatewaySummary::default()
        };
        let answered = |ago_ms: i64| GatewaySummary {
            answered_ms: NOW_MS - ago_ms,
            ..GatewaySummary::default()
        };
        assert_eq!(failures_in_a_row(&[&failing, &answered(90_000)], NOW_MS), 4);
        assert_eq!(failures_in_a_row(&[&failing, &answered(30_000)], NOW_MS), 0);
        assert_eq!(failures_in_a_row(&[&failing], NOW_MS + 3_600_000), 0);
    }
}
