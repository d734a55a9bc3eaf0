//! What this gateway has served over the last hours, and its reports about that to the nodes.
//!
//! The calls are those that the metrics count: a task reads the counters once a second. Every node gets the result, so that any
//! gateway can answer for all of them, also behind a load balancer and for those that are gone. Nothing is stored on a disk.

pub mod archives;
mod samples;
mod tills;

use std::{
    net::SocketAddr,
    ops::Range,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::Duration,
};

use futures_util::{
    StreamExt as _,
    stream::{self, BoxStream},
};
use parking_lot::Mutex;
use quorate_gateway_router::nodes::Reporter;
use quorate_link::Env;
use quorate_proto::{
    activity::{self, step_start_ms},
    admin::{ArchiveReport, GetAdmissionResponse, KeyFile, TrustStatus},
    internal::{CallStep, GatewayReport, GatewaySighting, GatewaySummary},
    limits::ACTIVITY_STEP_MS,
};
use tokio::sync::watch;

pub(crate) use tills::Tills;

use crate::{
    admission::Admission,
    limits,
    metrics::Metrics,
    readiness::{NotReady, Readiness},
};
use samples::{Sample, Samples};

/// The calls and tills of one gateway process.
pub struct Activity {
    /// When each till has last called.
    pub tills: Arc<Tills>,
    name: String,
    /// Changes with every sample.
    summary: watch::Sender<GatewaySummary>,
    samples: Mutex<Samples>,
    is_behind: AtomicBool,
    lacks_pepper: AtomicBool,
    env: Env,
}

/// How far one stream of reports has come.
struct Reported {
    /// Steps that start earlier were sent, and are complete. Unix milliseconds.
    steps_ms: i64,
    /// When tills were last sent, by the monotonic clock.
    tills_at: Option<Duration>,
}

impl Activity {
    /// `address`: where the gateway listens for terminals.
    pub fn new(name: &str, address: SocketAddr, env: Env) -> Arc<Activity> {
        let summary = GatewaySummary {
            process: env.random_u64(),
            release: env!("CARGO_PKG_VERSION").to_owned(),
            address: address.to_string(),
            host: quorate_link::env::host_name(),
            started_ms: env.unix_ms(),
            not_ready: NotReady::NoView.to_string(),
            ..GatewaySummary::default()
        };
        Arc::new(Activity {
            tills: Arc::default(),
            name: name.to_owned(),
            summary: watch::Sender::new(summary),
            is_behind: AtomicBool::new(false),
            lacks_pepper: AtomicBool::new(false),
            samples: Mutex::new(Samples::new(env.monotonic())),
            env,
        })
    }

    /// Takes a sample at every full second, and whenever the readiness changes. Never returns.
    pub async fn run(
        self: Arc<Self>,
        metrics: Arc<Metrics>,
        admission: Arc<Admission>,
        readiness: Arc<Readiness>,
    ) {
        let mut states = readiness.subscribe();
        let mut processor = quorate_link::env::ProcessorMeter::start();
        loop {
            let state = *states.borrow_and_update();
            let (now, now_ms) = (self.env.monotonic(), self.env.unix_ms());
            let sample = Sample {
                at: now,
                calls: metrics.tally(),
                admission: admission.counts(),
            };
            let processor_percent = processor.percent();
            self.summary.send_modify(|summary| {
                summary.processor_percent = processor_percent;
                let why = state.or_else(NotReady::unless_it_sells).err();
                summary.not_ready = why.map(|why| why.to_string()).unwrap_or_default();
                self.samples.lock().add(sample, now_ms, summary);
            });
            self.is_behind.store(admission.wants_batches(), Relaxed);
            let lacks_pepper = matches!(state, Err(NotReady::Pepper(_)));
            self.lacks_pepper.store(lacks_pepper, Relaxed);
            self.tills.sweep(now);
            let interval_ms = limits::ACTIVITY_INTERVAL_MS;
            let next_ms = step_start_ms(now_ms, interval_ms) + i64::from(interval_ms);
            let pause = Duration::from_millis(next_ms.abs_diff(now_ms));
            let _ = self.env.timeout(pause, states.changed()).await;
        }
    }

    /// Keeps the report of an archiver, and sends it to the nodes.
    pub fn note_archive(&self, report: ArchiveReport) {
        let now_ms = self.env.unix_ms();
        self.summary
            .send_modify(|summary| archives::keep(&mut summary.archives, report, now_ms));
    }

    /// Keeps them for the next report.
    pub(crate) fn note_trust(&self, trust: TrustStatus, key_files: Vec<KeyFile>) {
        self.summary.send_if_modified(|summary| {
            (summary.trust, summary.key_files) = (Some(trust), key_files);
            false
        });
    }

    /// Whether an archiver reports to this gateway that its archive can be restored.
    pub(crate) fn has_restorable_archive(&self) -> bool {
        let current = archives::current(self.summary.borrow().archives.iter(), self.env.unix_ms());
        current.iter().any(archives::is_restorable)
    }

    /// This gateway as a node would list it.
    pub fn sighting(&self) -> GatewaySighting {
        GatewaySighting {
            name: self.name.clone(),
            connected: true,
            summary: Some(self.summary.borrow().clone()),
            ..GatewaySighting::default()
        }
    }

    /// The calls at this gateway alone; see [`activity::sum`].
    pub fn steps(&self, span_ms: Range<i64>, step_ms: u32) -> Vec<CallStep> {
        activity::sum([&self.samples.lock().history], span_ms, step_ms)
    }

    /// Adds this gateway's name and its recent calls.
    pub fn completed(&self, counts: GetAdmissionResponse) -> GetAdmissionResponse {
        GetAdmissionResponse {
            gateway: self.name.clone(),
            ..self.samples.lock().with_recent(counts)
        }
    }

    fn next_reports(&self, reported: &mut Reported) -> BoxStream<'static, GatewayReport> {
        let now = self.env.monotonic();
        // The next sample may still belong to the step before the present one.
        let open_ms =
            step_start_ms(self.env.unix_ms(), ACTIVITY_STEP_MS) - i64::from(ACTIVITY_STEP_MS);
        // The clock may have been set back.
        let first_ms = std::mem::replace(&mut reported.steps_ms, open_ms).min(open_ms);
        let summary = Some(self.summary.borrow().clone());
        let steps = self
            .samples
            .lock()
            .history
            .since(first_ms)
            .cloned()
            .collect();
        let first = stream::iter([GatewayReport {
            summary,
            steps,
            tills: Vec::new(),
        }]);
        let pause =
            Duration::from_secs((self.tills.count() / limits::TILLS_REPORTED_PER_SECOND) as u64);
        if reported.tills_at.is_some_and(|at| now < at + pause) {
            return first.boxed();
        }
        let since = reported.tills_at.replace(now).unwrap_or_default();
        let contacts = stream::iter(self.tills.clone().contacts(since, now));
        let parts = contacts.chunks(limits::TILLS_PER_REPORT_MAX);
        let tills = parts.then(|tills| async {
            // Sales run between two reports.
            tokio::task::yield_now().await;
            GatewayReport {
                tills,
                ..GatewayReport::default()
            }
        });
        first.chain(tills).boxed()
    }
}

impl Reporter for Activity {
    /// [`Admission::wants_batches`], as of the last sample.
    fn is_behind(&self) -> bool {
        self.is_behind.load(Relaxed)
    }

    /// Whether the gateway is not ready for that reason, as of the last sample.
    fn lacks_pepper(&self) -> bool {
        self.lacks_pepper.load(Relaxed)
    }

    /// The reports for one node: first everything, then the changes after each sample.
    fn reports(self: Arc<Self>) -> BoxStream<'static, GatewayReport> {
        let mut summaries = self.summary.subscribe();
        summaries.mark_changed();
        let reported = Reported {
            steps_ms: i64::MIN,
            tills_at: None,
        };
        let start = (self, summaries, reported);
        let reports = stream::unfold(start, |(this, mut summaries, mut reported)| async move {
            summaries.changed().await.ok()?;
            let reports = this.next_reports(&mut reported);
            Some((reports, (this, summaries, reported)))
        });
        reports.flatten().boxed()
    }
}
