//! The facts of metrics in the OpenMetrics text format: families with their types and units, series with their labels.

use crate::facts::Facts;

pub(crate) fn add(facts: &mut Facts, text: &str) {
    for line in text.lines() {
        match line.split(' ').collect::<Vec<_>>()[..] {
            ["#", "TYPE", family, kind] => facts.add(family, format!("type {kind}")),
            ["#", "UNIT", family, unit] => facts.add(family, format!("unit {unit}")),
            ["#", ..] => {}
            _ => add_series(facts, line),
        }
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
