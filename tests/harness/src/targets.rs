//! The table of targets on a page of results.

use std::fmt;

/// Targets with their measurements. Displays as a Markdown section in which each missed target is marked.
#[derive(Debug, Default)]
pub struct Targets {
    rows: Vec<String>,
}

impl Targets {
    /// Adds a target. `measured` includes its unit.
    pub fn add(&mut self, target: &str, measured: &str, is_met: bool) {
        let result = if is_met { "met" } else { "**missed**" };
        self.rows
            .push(format!("| {target} | {measured} | {result} |"));
    }
}

impl fmt::Display for Targets {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "## Targets\n\n| target | measured | |\n|---|---:|---|")?;
        self.rows.iter().try_for_each(|row| writeln!(f, "{row}"))
    }
}
