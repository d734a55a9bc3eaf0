//! The names and meanings of the gateway's metrics.
//!
//! Invariants: no name, label or value identifies a citizen, a site or a device; every label has a bounded set of values; counting
//! takes no lock and allocates nothing.

mod backups;
mod calls;
mod monitor;
mod tally;

use std::{collections::BTreeMap, time::Duration};

pub use backups::LastBackup;
pub(crate) use calls::CallEnd;
use calls::Calls;
pub use monitor::Monitor;
use parking_lot::Mutex;
use prometheus_client::{
    metrics::{counter::Counter, gauge::Gauge},
    registry::Registry,
};
use quorate_link::{
    CertificateState,
    monitoring::{Labels, Page, label},
};
use quorate_proto::{admin::GetAdmissionResponse, ids::NodeId, internal::CallTally, v1};
use tally::{BySiteType, Tally};

/// The metrics of a gateway that has just started, from which `docs/reference/metrics.md` is generated.
#[must_use]
pub fn metric_registry() -> Registry {
    Metrics::new().page(&Reading::default()).described()
}

/// What a gateway counts.
pub struct Metrics {
    pub(crate) calls: Calls,
    /// By reason of denial. Repeated answers are not counted.
    pub sale_verdicts: Tally,
    /// Checks, by their verdict.
    pub check_verdicts: Tally,
    /// Logins that have succeeded.
    pub sessions_opened: BySiteType,
    /// Slips, by their outcome.
    pub slip_outcomes: Tally,
    /// Rejected slips, by the reason.
    pub slip_rejections: Tally,
    /// Look-ups that were refused because the device had used up its budget.
    pub lookups_refused: Counter,
    pub(crate) pauses: Counter,
    pub(crate) holder_reads: CallsBySystem,
    pub(crate) portal_calls: CallsBySystem,
    /// Whether changed files of keys cannot be used.
    pub(crate) key_files_refused: Gauge,
}

/// Calls by the name of a connected system, and by result. Only the cluster's authority makes new names.
#[derive(Default)]
pub(crate) struct CallsBySystem(Mutex<BTreeMap<(String, &'static str), u64>>);

impl CallsBySystem {
    pub(crate) fn count(&self, name: &str, result: &'static str) {
        *self.0.lock().entry((name.to_owned(), result)).or_default() += 1;
    }

    /// `system_label` is the label for the name of the system.
    fn series(&self, system_label: &'static str) -> impl Iterator<Item = (Labels, u64)> {
        let counts = self.0.lock().clone().into_iter();
        counts.map(move |((name, result), count)| {
            let labels = [label(system_label, name), label("result", result)];
            (labels.concat(), count)
        })
    }
}

/// The state of a gateway at the time of a scrape.
#[derive(Default)]
struct Reading {
    uptime: Duration,
    certificate: Option<CertificateState>,
    is_ready: bool,
    /// Each node of the view, and whether it is connected.
    nodes: Vec<(NodeId, bool)>,
    shards_unreachable: Option<usize>,
    /// `None` in a gateway for the public, as is the next field.
    admission: Option<GetAdmissionResponse>,
    connections: Option<usize>,
    /// Unix milliseconds.
    last_backup_ms: Option<i64>,
    /// `None` unless the cluster expects an archive.
    has_restorable_archive: Option<bool>,
    serves_public: bool,
    public_data_age: Option<Duration>,
}

impl Default for Metrics {
    fn default() -> Self {
        Self::new()
    }
}

impl Metrics {
    /// All counters begin at zero.
    pub fn new() -> Metrics {
        let verdicts = || Tally::of(v1::DenialReason::as_str_name).with_unspecified_as("GRANTED");
        Metrics {
            calls: Calls::new(),
            sale_verdicts: verdicts(),
            check_verdicts: verdicts(),
            sessions_opened: BySiteType::new(),
            slip_outcomes: Tally::of(v1::SlipOutcome::as_str_name),
            slip_rejections: Tally::of(v1::SlipRejection::as_str_name),
            lookups_refused: Counter::default(),
            pauses: Counter::default(),
            holder_reads: CallsBySystem::default(),
            portal_calls: CallsBySystem::default(),
            key_files_refused: Gauge::default(),
        }
    }

    /// The checks and sales since the start, for the history that operators see.
    pub(crate) fn tally(&self) -> CallTally {
        let is_denial = |reason| reason != 0;
        CallTally {
            sales: self.sale_verdicts.sum(|reason| reason == 0),
            denials: self.sale_verdicts.sum(is_denial) + self.check_verdicts.sum(is_denial),
            ..self.calls.tally()
        }
    }

    fn page(&self, now: &Reading) -> Page {
        let mut page = Page::new("quorate_gateway", now.uptime, now.certificate.as_ref());
        page.gauge(
            "key_files_refused",
            "1 if changed files with keys or peppers cannot be used",
            self.key_files_refused.get(),
        );
        add_cluster(&mut page, now);
        self.add_calls(&mut page);
        self.add_results(&mut page);
        self.add_admission(&mut page, now.admission.as_ref());
        page.gauge(
            "connections",
            "Open connections that count against `connections_max`",
            now.connections.map(|it| it as u64),
        );
        page
    }

    fn add_calls(&self, page: &mut Page) {
        page.counters(
            "calls_total",
            "Calls by `method` and `site_type`, including those of browser tills and those that were rejected. A stream counts when \
             its answer begins",
            self.calls.counts(),
        );
        page.counters(
            "call_errors_total",
            "Calls that failed, by `method`, `site_type` and `reason`: one of the error table, CANCELLED if the caller left, or OTHER",
            self.calls.errors(),
        );
        page.histograms(
            "call_duration_seconds",
            "Time from the arrival of a call to its answer or error, by `method` and `site_type`",
            self.calls.durations(),
        );
        page.counters(
            "sales_total",
            "Attempts of logged-in terminals to record a sale, by `result`: decided (granted or denied), invalid (the terminal's \
             fault), rejected (overload), failed (nothing was recorded) or unknown (it may have been)",
            self.calls.sales(),
        );
    }

    fn add_results(&self, page: &mut Page) {
        let verdicts = |call: &'static str, tally: &Tally| {
            let series = tally.series("verdict").into_iter();
            series.map(move |(verdict, count)| ([label("call", call), verdict].concat(), count))
        };
        page.counters(
            "verdicts_total",
            "Decisions by `call` (sale or check) and `verdict`: GRANTED, or the reason of the denial. Repeated answers are not counted",
            verdicts("sale", &self.sale_verdicts).chain(verdicts("check", &self.check_verdicts)),
        );
        page.counters(
            "sessions_opened_total",
            "Logins of terminals, by `site_type`",
            self.sessions_opened.series(),
        );
        page.counters(
            "slips_total",
            "Paper sales that terminals have uploaded, by `outcome`",
            self.slip_outcomes.series("outcome"),
        );
        page.counters(
            "slips_rejected_total",
            "Those that were rejected, by `reason`",
            self.slip_rejections.series("reason"),
        );
    }

    fn add_admission(&self, page: &mut Page, admission: Option<&GetAdmissionResponse>) {
        page.counters(
            "rejections_total",
            "Calls that were rejected as OVERLOADED, by `site_type`",
            self.calls.rejections(),
        );
        page.counter(
            "pauses_total",
            "Answers to sales that asked their terminal to pause, because the gateway lacked processor time",
            self.pauses.get(),
        );
        page.gauge(
            "admission_limit",
            "Calls of terminals that this gateway serves at once; it falls when calls are slow",
            admission.map(|it| it.places),
        );
        page.gauge(
            "calls_in_progress",
            "Calls of terminals that are being served",
            admission.map(|it| it.site_types.iter().map(|it| it.serving).sum::<u32>()),
        );
        page.gauge(
            "calls_waiting",
            "Calls of terminals that wait for admission",
            admission.map(|it| it.site_types.iter().map(|it| it.waiting).sum::<u32>()),
        );
        page.counter(
            "connections_refused_total",
            "Connections of terminals, tills and operators that were closed at once, because the gateway or their network had too many",
            admission.map_or(0, |it| it.connections_refused_total),
        );
        page.counter(
            "lookups_refused_total",
            "Look-ups of people that were refused, because the device had made too many without selling",
            self.lookups_refused.get(),
        );
        page.counters(
            "holder_reads_total",
            "Reads about one holder, by `reader` (the name of a connected system, or \"card page\") and `result`: admitted, \
             over_budget, or shed in favour of terminals",
            self.holder_reads.series("reader"),
        );
        page.counters(
            "portal_calls_total",
            "Calls to register a holder or to get a card, by `portal` and `result`: admitted, over_budget, or shed in favour of terminals",
            self.portal_calls.series("portal"),
        );
    }
}

fn add_cluster(page: &mut Page, now: &Reading) {
    page.gauge("ready", "1 while `/ready` succeeds", now.is_ready);
    let nodes = now.nodes.iter();
    page.gauges(
        "node_connected",
        "1 if this gateway is connected to the `node`",
        nodes.map(|(node, is_connected)| (label("node", node), *is_connected)),
    );
    page.gauge(
        "shards_unreachable",
        "Data shards to whose last known leader this gateway is not connected",
        now.shards_unreachable,
    );
    page.gauge(
        "last_backup_timestamp_seconds",
        "Unix time at which the last backup was completed, by the audit log; 0 if there is none. Absent until the log is read",
        now.last_backup_ms.map(|ms| ms / 1000),
    );
    page.gauge(
        "archive_restorable",
        "1 while an archiver reports to this gateway that its archive can be restored. Only if the cluster expects an archive",
        now.has_restorable_archive,
    );
    page.gauge(
        "public_data_complete",
        "1 once the sites of every shard are known. Only in gateways that serve the public",
        now.serves_public.then_some(now.public_data_age.is_some()),
    );
    page.gauge(
        "public_data_age_seconds",
        "Upper bound of the age of the stock that the public sees, once it is complete",
        now.public_data_age,
    );
}
