//! The node's metrics.
//!
//! Invariant: no name, label or value identifies a citizen, a site or a device.

use std::fmt;
use std::time::Duration;

use prometheus_client::encoding::text::encode;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::{Registry, Unit};
use quorate_link::rotation::{CertificateMetrics, CertificateState};

use crate::limits;

/// Whole milliseconds.
pub(crate) fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

/// The metrics of a node that has just started, from which `docs/reference/metrics.md` is generated.
#[must_use]
pub fn metric_registry() -> Registry {
    Metrics::new().registry
}

/// The metrics of one node.
pub(crate) struct Metrics {
    registry: Registry,
    outbox_lag: Histogram,
    outbox_pending: Gauge,
    outbox_oldest: Gauge,
    clock_ahead: Gauge,
    certificate: CertificateMetrics,
}

impl fmt::Debug for Metrics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Metrics").finish_non_exhaustive()
    }
}

impl Metrics {
    pub(crate) fn new() -> Self {
        let outbox_lag = Histogram::new(limits::OUTBOX_LAG_BUCKETS);
        let (outbox_pending, outbox_oldest) = (Gauge::default(), Gauge::default());
        let mut registry = Registry::with_prefix("quorate_node");
        registry.register_with_unit(
            "outbox_lag",
            "Time from a sale or void to the acknowledgement by the shard of its site; one value per acknowledgement, for its oldest row",
            Unit::Seconds,
            outbox_lag.clone(),
        );
        registry.register(
            "outbox_pending_rows",
            "Unacknowledged sales and voids of the shards that this node leads",
            outbox_pending.clone(),
        );
        registry.register(
            "outbox_oldest_milliseconds",
            "Age of the oldest unacknowledged sale or void",
            outbox_oldest.clone(),
        );
        let clock_ahead = Gauge::default();
        registry.register(
            "clock_ahead_milliseconds",
            "Difference between this node's clock and those of the other nodes; negative if it is behind",
            clock_ahead.clone(),
        );
        let certificate = CertificateMetrics::register(&mut registry);
        quorate_link::log::register(&mut registry);
        Self {
            registry,
            outbox_lag,
            outbox_pending,
            outbox_oldest,
            clock_ahead,
            certificate,
        }
    }

    /// Records an acknowledgement. `age` is that of its oldest row.
    pub(crate) fn outbox_acknowledged(&self, age: Duration) {
        self.outbox_lag.observe(age.as_secs_f64());
    }

    /// The metrics in the OpenMetrics text format. `pending` and `oldest` describe the outboxes of the shards that this
    /// node leads.
    pub(crate) fn text(
        &self,
        pending: u64,
        oldest: Duration,
        clock_ahead_ms: i64,
        certificate: &CertificateState,
    ) -> Result<String, fmt::Error> {
        self.clock_ahead.set(clock_ahead_ms);
        self.certificate.set(certificate);
        let gauge = |value: u128| i64::try_from(value).unwrap_or(i64::MAX);
        self.outbox_pending.set(gauge(pending.into()));
        self.outbox_oldest.set(gauge(oldest.as_millis()));
        let mut text = String::new();
        encode(&mut text, &self.registry)?;
        Ok(text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_text_contains_every_metric() {
        let metrics = Metrics::new();
        metrics.outbox_acknowledged(Duration::from_millis(300));
        let certificate = CertificateState {
            valid_from_ms: 0,
            expires_ms: 1_800_000_000_000,
            authority_expires_ms: 1_900_000_000_000,
            refused: Some("cannot read node.pem".to_owned()),
        };
        let text = metrics
            .text(12, Duration::from_millis(250), -30, &certificate)
            .expect("encoding into memory does not fail");
        for line in [
            "quorate_node_outbox_lag_seconds_count 1",
            "quorate_node_outbox_lag_seconds_bucket{le=\"0.5\"} 1",
            "quorate_node_outbox_lag_seconds_bucket{le=\"0.25\"} 0",
            "quorate_node_outbox_pending_rows 12",
            "quorate_node_outbox_oldest_milliseconds 250",
            "quorate_node_clock_ahead_milliseconds -30",
            "quorate_node_certificate_expiry_timestamp_seconds 1800000000",
            "quorate_node_authority_expiry_timestamp_seconds 1900000000",
            "quorate_node_certificate_files_refused 1",
        ] {
            assert!(text.contains(line), "{line} is missing:\n{text}");
        }
    }
}
