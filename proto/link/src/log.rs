//! The destination of a process's log.

use std::sync::LazyLock;

use prometheus_client::metrics::counter::Counter;
use prometheus_client::registry::Registry;

/// A process has one log, so this count is the process's.
static DROPPED_LINES: LazyLock<Counter> = LazyLock::new(Counter::default);

/// Adds the metric of the log to `registry`.
pub fn register(registry: &mut Registry) {
    registry.register(
        "log_lines_dropped",
        "Log lines that were dropped because their destination was slow, full or closed",
        DROPPED_LINES.clone(),
    );
}
