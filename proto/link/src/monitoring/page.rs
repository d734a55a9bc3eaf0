//! The metrics of a process at one time, and their text formats.

use std::{fmt, sync::atomic::Ordering::Relaxed, time::Duration};

use prometheus_client::{
    encoding::{EncodeMetric, MetricEncoder, NoLabelSet, text::encode},
    metrics::MetricType,
    registry::{Registry, Unit},
};

use super::Distribution;
use crate::{log::DROPPED_LINES, rotation::CertificateState};

/// The labels of one series. Values must be numbers or names from the source, so that the series are few.
pub type Labels = Vec<(&'static str, String)>;

/// A single label.
pub fn label(name: &'static str, value: impl ToString) -> Labels {
    vec![(name, value.to_string())]
}

/// The value of a gauge.
#[derive(Clone, Copy, Debug, PartialEq)]
#[non_exhaustive]
pub enum Value {
    /// The series is left out.
    Unknown,
    /// A count, a size, or 1 for true.
    Whole(i64),
    /// A duration in seconds.
    Real(f64),
}

/// Metrics with their values. Each method adds one; its `name` follows the prefix, and its `help` has no full stop.
#[derive(Debug)]
pub struct Page(Registry);

impl Page {
    /// A page with the metrics that every process has. `certificate` is `None` if there is no process.
    #[must_use]
    pub fn new(prefix: &str, uptime: Duration, certificate: Option<&CertificateState>) -> Self {
        let mut page = Self(Registry::with_prefix(prefix));
        page.gauges(
            "build_info",
            "Always 1; `version` is the release of the binary",
            [(label("version", env!("CARGO_PKG_VERSION")), true)],
        );
        page.gauge("uptime_seconds", "Time since the process started", uptime);
        page.gauge(
            "certificate_expiry_timestamp_seconds",
            "Unix time at which the certificate of this process expires",
            certificate.map_or(0, |state| state.expires_ms / 1000),
        );
        page.gauge(
            "authority_expiry_timestamp_seconds",
            "Unix time at which the authority that issued this certificate expires",
            certificate.map_or(0, |state| state.authority_expires_ms / 1000),
        );
        page.gauge(
            "certificate_files_refused",
            "1 if changed certificate files cannot be used",
            certificate.is_some_and(|state| state.refused.is_some()),
        );
        page.counter(
            "log_lines_dropped_total",
            "Log lines that were dropped because their destination was slow, full or closed",
            DROPPED_LINES.load(Relaxed),
        );
        page
    }

    /// Adds a gauge without labels.
    pub fn gauge(&mut self, name: &str, help: &str, value: impl Into<Value>) {
        self.gauges(name, help, [(Labels::new(), value)]);
    }

    /// Adds a gauge with these series.
    pub fn gauges(
        &mut self,
        name: &str,
        help: &str,
        series: impl IntoIterator<Item = (Labels, impl Into<Value>)>,
    ) {
        let family = Family::new(MetricType::Gauge, series, |it| Sample::Gauge(it.into()));
        self.0.register(name, help, family);
    }

    /// Adds a counter without labels. Its name ends in `_total`.
    pub fn counter(&mut self, name: &str, help: &str, count: u64) {
        self.counters(name, help, [(Labels::new(), count)]);
    }

    /// Adds a counter with these series. Its name ends in `_total`.
    pub fn counters(
        &mut self,
        name: &str,
        help: &str,
        series: impl IntoIterator<Item = (Labels, u64)>,
    ) {
        let family = Family::new(MetricType::Counter, series, Sample::Counter);
        self.0.register(stem(name, "_total"), help, family);
    }

    /// Adds a histogram without labels. Its name ends in `_seconds`.
    pub fn histogram(&mut self, name: &str, help: &str, distribution: Distribution) {
        self.histograms(name, help, [(Labels::new(), distribution)]);
    }

    /// Adds a histogram with these series. Its name ends in `_seconds`.
    pub fn histograms(
        &mut self,
        name: &str,
        help: &str,
        series: impl IntoIterator<Item = (Labels, Distribution)>,
    ) {
        let family = Family::new(MetricType::Histogram, series, Sample::Histogram);
        let name = stem(name, "_seconds");
        self.0.register_with_unit(name, help, Unit::Seconds, family);
    }

    /// Its metrics and those that a [`super::Server`] adds, for a reference of all of them.
    #[must_use]
    pub fn described(mut self) -> Registry {
        super::workers::WorkerWatch::new().add_to(&mut self, Duration::ZERO);
        self.0
    }

    /// The page in the OpenMetrics text format.
    #[must_use]
    pub fn openmetrics(&self) -> String {
        let mut text = String::new();
        encode(&mut text, &self.0).expect("encoding into memory does not fail");
        text
    }

    /// The page in Prometheus's older text format, which describes a counter by the name of its series.
    #[must_use]
    pub fn prometheus_text(&self) -> String {
        // The library's encoder for this format writes `le="1"` for `le="1.0"`, which a scraper may take for another series.
        let mut text = self.openmetrics();
        let counter = |line: &str| {
            let name = line.strip_prefix("# TYPE ")?.strip_suffix(" counter")?;
            Some(name.to_owned())
        };
        for name in text.lines().filter_map(counter).collect::<Vec<_>>() {
            text = text.replace(&format!(" {name} "), &format!(" {name}_total "));
        }
        text
    }
}

impl From<Page> for Registry {
    fn from(page: Page) -> Self {
        page.0
    }
}

/// The name without the suffix that the encoder appends.
fn stem<'n>(name: &'n str, suffix: &str) -> &'n str {
    let stem = name.strip_suffix(suffix);
    stem.expect("the name ends as its type requires")
}

/// The series of one metric.
#[derive(Debug)]
struct Family {
    kind: MetricType,
    series: Vec<(Labels, Sample)>,
}

#[derive(Debug)]
enum Sample {
    Gauge(Value),
    Counter(u64),
    Histogram(Distribution),
}

impl Family {
    fn new<T>(
        kind: MetricType,
        series: impl IntoIterator<Item = (Labels, T)>,
        sample: impl Fn(T) -> Sample,
    ) -> Self {
        let series = series.into_iter().map(|(labels, it)| (labels, sample(it)));
        let series = series.collect();
        Self { kind, series }
    }
}

impl EncodeMetric for Family {
    fn encode(&self, mut encoder: MetricEncoder) -> fmt::Result {
        self.series.iter().try_for_each(|(labels, sample)| {
            if labels.is_empty() {
                sample.encode(&mut encoder)
            } else {
                sample.encode(&mut encoder.encode_family(labels)?)
            }
        })
    }

    fn metric_type(&self) -> MetricType {
        self.kind
    }
}

impl Sample {
    fn encode(&self, encoder: &mut MetricEncoder) -> fmt::Result {
        match self {
            Self::Gauge(Value::Unknown) => Ok(()),
            Self::Gauge(Value::Whole(value)) => encoder.encode_gauge(value),
            Self::Gauge(Value::Real(value)) => encoder.encode_gauge(value),
            Self::Counter(count) => encoder.encode_counter::<NoLabelSet, _, u64>(count, None),
            Self::Histogram(it) => {
                let (sum, count) = (it.sum.as_secs_f64(), it.count());
                encoder.encode_histogram::<NoLabelSet>(sum, count, &it.buckets, None)
            }
        }
    }
}

macro_rules! whole_values {
    ($($number:ty),*) => {$(
        impl From<$number> for Value {
            fn from(number: $number) -> Self {
                Self::Whole(i64::try_from(number).unwrap_or(i64::MAX))
            }
        }
    )*};
}
whole_values!(bool, u32, i64, u64, u128, usize);

impl From<Duration> for Value {
    fn from(duration: Duration) -> Self {
        Self::Real(duration.as_secs_f64())
    }
}

impl<T: Into<Value>> From<Option<T>> for Value {
    fn from(known: Option<T>) -> Self {
        known.map_or(Self::Unknown, Into::into)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::monitoring::Histogram;

    fn page() -> Page {
        let mut page = Page::new("test", Duration::ZERO, None);
        page.counters("sales_total", "Sales", [(label("result", "failed"), 0)]);
        page.gauge("free_bytes", "Free space", None::<u64>);
        page
    }

    #[test]
    fn an_unknown_value_has_no_series() {
        let text = page().openmetrics();
        assert!(text.contains("# TYPE test_free_bytes gauge\n"), "{text}");
        assert!(!text.contains("\ntest_free_bytes"), "{text}");
    }

    /// Dashboards and alerts select series by this text, including the spelling of a bucket's bound.
    #[test]
    fn series_are_written_alike_in_both_formats() {
        let waits = Histogram::new(&[0.0005, 1.0]);
        waits.observe(Duration::from_millis(250));
        let mut page = Page(Registry::with_prefix("test"));
        page.counter("calls_total", "Calls", 3);
        page.counters("errors_total", "Errors", []);
        page.gauge("lag_seconds", "Lag", Duration::from_secs(2));
        page.gauges("zones", "Zones", [(label("name", r#"a"b\c"#), true)]);
        page.histograms("wait_seconds", "Waits", [(label("lane", 1), waits.read())]);
        let expected = r#"# HELP test_calls Calls.
# TYPE test_calls counter
test_calls_total 3
# HELP test_errors Errors.
# TYPE test_errors counter
# HELP test_lag_seconds Lag.
# TYPE test_lag_seconds gauge
test_lag_seconds 2.0
# HELP test_zones Zones.
# TYPE test_zones gauge
test_zones{name="a\"b\\c"} 1
# HELP test_wait_seconds Waits.
# TYPE test_wait_seconds histogram
# UNIT test_wait_seconds seconds
test_wait_seconds_sum{lane="1"} 0.25
test_wait_seconds_count{lane="1"} 1
test_wait_seconds_bucket{le="0.0005",lane="1"} 0
test_wait_seconds_bucket{le="1.0",lane="1"} 1
test_wait_seconds_bucket{le="+Inf",lane="1"} 1
# EOF
"#;
        assert_eq!(page.openmetrics(), expected);
        let series = |text: &str| -> Vec<String> {
            let lines = text.lines().filter(|line| !line.starts_with('#'));
            lines.map(str::to_owned).collect()
        };
        assert_eq!(series(&page.prometheus_text()), series(expected));
    }

    #[test]
    fn the_formats_differ_in_how_they_describe_a_counter() {
        let counter = |name: &str| {
            format!(
                "# HELP {name} Sales.\n# TYPE {name} counter\ntest_sales_total{{result=\"failed\"}} 0\n"
            )
        };
        let (new, old) = (page().openmetrics(), page().prometheus_text());
        assert!(new.contains(&counter("test_sales")), "{new}");
        assert!(old.contains(&counter("test_sales_total")), "{old}");
    }
}
