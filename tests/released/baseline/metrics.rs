//! The facts of metrics: their names and types in the reference, and the series and labels that a node and a gateway serve.

use anyhow::Result;

use super::{facts::Facts, manual};

pub(super) fn add_reference(facts: &mut Facts) -> Result<()> {
    for section in manual::reference("metrics.md")? {
        for [name, kind, _meaning] in section.rows() {
            facts.add(name.trim_matches('`'), kind);
        }
    }
    Ok(())
}

/// `text` is in the OpenMetrics format.
pub(super) fn add_served(facts: &mut Facts, text: &str) {
    for line in text.lines().filter(|line| !line.starts_with('#')) {
        add_series(facts, line);
    }
}

/// From `name{label="value",other="value"} 1`.
fn add_series(facts: &mut Facts, line: &str) {
    let (name, rest) = line.split_once(['{', ' ']).unwrap_or((line, ""));
    facts.add(name, "series");
    let outside_of_quotes = rest.split('"').step_by(2);
    for label in outside_of_quotes.filter_map(|part| part.strip_suffix('=')) {
        facts.add(name, format!("label {}", label.trim_start_matches(',')));
    }
}
