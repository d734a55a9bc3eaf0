//! Counts and times calls by method and type of site.
//!
//! Every counter exists from the start, but a series is published only once it has counted something. Only the contract's
//! methods have their own series, so callers cannot add any.

use std::{
    collections::BTreeMap,
    sync::atomic::{AtomicU64, Ordering::Relaxed},
    time::Duration,
};

use quorate_link::{
    Env,
    monitoring::{Distribution, Histogram, Labels, label},
};
use quorate_proto::{
    activity::{LATENCY_BOUNDS_US, latency_bucket},
    ids::SiteType,
    internal::CallTally,
    status::ErrorReason,
};

use super::tally::{SITE_TYPES, index_of, site_type_label};
use crate::limits;

const RECORD: &str = "/quorate.v1.Ration/Record";
const CHECK: &str = "/quorate.v1.Ration/Check";
const LOGIN: [&str; 2] = [
    "/quorate.v1.Sessions/GetChallenge",
    "/quorate.v1.Sessions/OpenSession",
];

/// The values of the label `result` of sales.
const SALE_RESULTS: [&str; 5] = ["decided", "invalid", "rejected", "failed", "unknown"];

/// How a call has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CallEnd {
    Answered,
    /// With a reason of the error table, or with an error of gRPC itself.
    Failed(Option<ErrorReason>),
    /// The caller left before the answer.
    Cancelled,
}

/// The calls of one gateway.
pub(crate) struct Calls {
    /// By path.
    methods: BTreeMap<String, Method>,
    /// Health checks, reflection and unknown methods.
    other: Method,
}

struct Method {
    /// Such as `Ration/Record`.
    name: String,
    /// By type of site. Methods that are not for terminals have only the first.
    rows: Vec<Row>,
}

/// The calls of one method from one type of site.
struct Row {
    durations: Histogram,
    /// By [`CallEnd::index`].
    ends: [AtomicU64; CallEnd::COUNT],
}

/// A call in progress. It is counted when it is dropped.
pub(crate) struct CallMeter<'c> {
    row: &'c Row,
    env: &'c Env,
    /// By the monotonic clock.
    started_at: Duration,
    end: CallEnd,
}

impl Calls {
    pub(super) fn new() -> Calls {
        let mut methods = BTreeMap::new();
        for (path, method) in crate::methods::BY_PATH.iter() {
            let rows = match method.callers {
                callers if callers.are_clients() => SITE_TYPES,
                callers if callers.are_operators() => 1,
                _ => continue,
            };
            // The label has no package: `Ration/Record`.
            let name = path.rsplit('.').next().unwrap_or(path);
            methods.insert(path.clone(), Method::new(name.to_owned(), rows));
        }
        let other = Method::new("other".to_owned(), 1);
        Calls { methods, other }
    }

    /// Begins to time a call. `site_type` is `None` without a valid session.
    pub(crate) fn start<'c>(
        &'c self,
        path: &str,
        site_type: Option<SiteType>,
        env: &'c Env,
    ) -> CallMeter<'c> {
        let rows = &self.methods.get(path).unwrap_or(&self.other).rows;
        CallMeter {
            row: rows.get(index_of(site_type)).unwrap_or(&rows[0]),
            env,
            started_at: env.monotonic(),
            end: CallEnd::Cancelled,
        }
    }

    pub(super) fn counts(&self) -> impl Iterator<Item = (Labels, u64)> {
        let rows = self.used_rows();
        rows.map(|(labels, row)| (labels, row.durations.count()))
    }

    pub(super) fn durations(&self) -> impl Iterator<Item = (Labels, Distribution)> {
        let rows = self.used_rows();
        rows.map(|(labels, row)| (labels, row.durations.read()))
    }

    pub(super) fn errors(&self) -> impl Iterator<Item = (Labels, u64)> {
        self.used_rows().flat_map(|(labels, row)| {
            CallEnd::all().filter_map(move |end| {
                let count = Some(row.count(end)).filter(|count| *count > 0)?;
                let reason = label("reason", end.error_name()?);
                Some(([labels.clone(), reason].concat(), count))
            })
        })
    }

    /// Attempts to record a sale, by result. Callers without a session are left out, so that they cannot raise an alert.
    pub(super) fn sales(&self) -> impl Iterator<Item = (Labels, u64)> {
        let rows = &self.methods[RECORD].rows[1..];
        let count = |end| rows.iter().map(|row| row.count(end)).sum::<u64>();
        SALE_RESULTS.into_iter().map(move |result| {
            let ends = CallEnd::all().filter(|end| end.sale_result() == result);
            (label("result", result), ends.map(count).sum())
        })
    }

    /// Checks and sales by how they have ended, without their verdicts. Of callers without a session, only logins that found no
    /// shard count.
    pub(super) fn tally(&self) -> CallTally {
        let rows = |path: &str| self.methods[path].used_rows();
        let unavailable = CallEnd::Failed(Some(ErrorReason::ShardUnavailable));
        let logins = LOGIN.into_iter().flat_map(rows);
        let mut tally = CallTally {
            failed: logins.map(|(_, row)| row.count(unavailable)).sum(),
            latencies: vec![0; LATENCY_BOUNDS_US.len()],
            ..CallTally::default()
        };
        let calls = [CHECK, RECORD].into_iter().flat_map(rows);
        for (_, row) in calls.filter(|(site_type, _)| *site_type != 0) {
            for end in CallEnd::all() {
                *match end.sale_result() {
                    "decided" => &mut tally.answered,
                    "rejected" => &mut tally.rejected,
                    "invalid" => &mut tally.invalid,
                    _ => &mut tally.failed,
                } += row.count(end);
            }
            for (seconds, count) in row.durations.read().buckets {
                let bound = Duration::try_from_secs_f64(seconds).unwrap_or(Duration::MAX);
                tally.latencies[latency_bucket(bound)] += count;
            }
        }
        tally
    }

    /// For callers without a session, and for every type of site that has called.
    pub(super) fn rejections(&self) -> impl Iterator<Item = (Labels, u64)> {
        let overloaded = CallEnd::Failed(Some(ErrorReason::Overloaded));
        let mut counts = BTreeMap::from([(0, 0)]);
        for (site_type, row) in self.all_methods().flat_map(Method::used_rows) {
            *counts.entry(site_type).or_default() += row.count(overloaded);
        }
        let counts = counts.into_iter();
        counts.map(|(site_type, count)| (site_type_label(site_type), count))
    }

    fn all_methods(&self) -> impl Iterator<Item = &Method> {
        self.methods.values().chain([&self.other])
    }

    fn used_rows(&self) -> impl Iterator<Item = (Labels, &Row)> {
        self.all_methods().flat_map(|method| {
            method.used_rows().map(|(site_type, row)| {
                let labels = [label("method", &method.name), site_type_label(site_type)];
                (labels.concat(), row)
            })
        })
    }
}

impl Method {
    fn new(name: String, rows: usize) -> Method {
        let row = |_| Row {
            durations: Histogram::new(&limits::CALL_DURATION_BUCKETS),
            ends: [const { AtomicU64::new(0) }; CallEnd::COUNT],
        };
        let rows = (0..rows).map(row).collect();
        Method { name, rows }
    }

    fn used_rows(&self) -> impl Iterator<Item = (usize, &Row)> {
        let rows = self.rows.iter().enumerate();
        rows.filter(|(_, row)| row.durations.count() > 0)
    }
}

impl Row {
    fn count(&self, end: CallEnd) -> u64 {
        self.ends[end.index()].load(Relaxed)
    }
}

impl CallMeter<'_> {
    pub(crate) fn finish(mut self, end: CallEnd) {
        self.end = end;
    }
}

impl Drop for CallMeter<'_> {
    fn drop(&mut self) {
        let duration = self.env.monotonic().saturating_sub(self.started_at);
        self.row.durations.observe(duration);
        self.row.ends[self.end.index()].fetch_add(1, Relaxed);
    }
}

impl CallEnd {
    const WITHOUT_REASON: [CallEnd; 3] = [Self::Answered, Self::Cancelled, Self::Failed(None)];
    const COUNT: usize = Self::WITHOUT_REASON.len() + ErrorReason::ALL.len();

    fn all() -> impl Iterator<Item = CallEnd> {
        let failures = ErrorReason::ALL.iter().map(|it| Self::Failed(Some(*it)));
        Self::WITHOUT_REASON.into_iter().chain(failures)
    }

    /// Its position in [`CallEnd::all`].
    fn index(self) -> usize {
        match self {
            Self::Answered => 0,
            Self::Cancelled => 1,
            Self::Failed(None) => 2,
            Self::Failed(Some(reason)) => Self::WITHOUT_REASON.len() + reason as usize,
        }
    }

    fn error_name(self) -> Option<&'static str> {
        match self {
            Self::Answered => None,
            Self::Cancelled => Some("CANCELLED"),
            Self::Failed(reason) => Some(reason.map_or("OTHER", ErrorReason::name)),
        }
    }

    /// One of [`SALE_RESULTS`].
    fn sale_result(self) -> &'static str {
        use ErrorReason::{DeadlinePassed, Internal, OutcomeUnknown, Overloaded, ShardUnavailable};
        match self {
            Self::Answered => "decided",
            Self::Failed(Some(Overloaded)) => "rejected",
            Self::Failed(Some(DeadlinePassed | ShardUnavailable | Internal)) => "failed",
            Self::Failed(Some(OutcomeUnknown)) | Self::Cancelled => "unknown",
            Self::Failed(_) => "invalid",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn counted(series: impl Iterator<Item = (Labels, u64)>) -> Vec<String> {
        let line = |(labels, count): (Labels, u64)| {
            let values: Vec<String> = labels.into_iter().map(|(_, value)| value).collect();
            format!("{} {count}", values.join(" "))
        };
        series.map(line).collect()
    }

    #[test]
    fn every_end_has_its_own_counter() {
        assert!(CallEnd::all().map(CallEnd::index).eq(0..CallEnd::COUNT));
        assert!(CallEnd::all().all(|end| SALE_RESULTS.contains(&end.sale_result())));
    }

    #[test]
    fn calls_count_by_how_they_end_and_unknown_paths_add_no_series() {
        let (calls, env) = (Calls::new(), Env::system());
        let failed = |reason| CallEnd::Failed(Some(reason));
        let sale = || calls.start(RECORD, Some(SiteType::PHARMACY), &env);
        sale().finish(CallEnd::Answered);
        sale().finish(failed(ErrorReason::Overloaded));
        drop(sale());
        let without_session = calls.start(RECORD, None, &env);
        without_session.finish(failed(ErrorReason::DeadlinePassed));
        for path in ["/quorate.v1.Ration/Invented", "/"] {
            let call = calls.start(path, Some(SiteType::PHARMACY), &env);
            call.finish(CallEnd::Failed(None));
        }
        assert_eq!(
            counted(calls.errors()),
            [
                "Ration/Record none DEADLINE_PASSED 1",
                "Ration/Record 01 CANCELLED 1",
                "Ration/Record 01 OVERLOADED 1",
                "other none OTHER 2"
            ]
        );
        let sales = counted(calls.sales()).join(", ");
        assert_eq!(
            sales,
            "decided 1, invalid 0, rejected 1, failed 0, unknown 1"
        );
        assert_eq!(counted(calls.rejections()), ["none 0", "01 1"]);
    }
}
