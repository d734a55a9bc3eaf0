//! The table of targets on a page of results. Pure.

use std::fmt;

use crate::figure::number;

/// Targets with their measurements. Displays as a Markdown section in which each missed target is marked.
#[derive(Debug, Default)]
pub struct Targets {
    /// Precedes each target that is added from now on.
    pub prefix: String,
    rows: Vec<Target>,
}

/// One row of the table.
#[derive(Debug)]
pub struct Target {
    what: String,
    measured: String,
    /// Whether the target is met, or why that is not known.
    is_met: Result<bool, &'static str>,
}

impl Targets {
    /// Adds a target. `measured` includes its unit.
    pub fn add(&mut self, target: &str, measured: &str, is_met: bool) -> &mut Target {
        self.rows.push_mut(Target {
            what: format!("{}{target}", self.prefix),
            measured: measured.to_owned(),
            is_met: Ok(is_met),
        })
    }

    /// Adds a target that is met by the limit or more. NaN stands for a figure without a valid measurement.
    pub fn at_least(&mut self, what: &str, limit: f64, measured: f64) -> &mut Target {
        self.compare(
            &format!("{what}: at least {limit}"),
            measured,
            measured >= limit,
        )
    }

    /// Adds a target that is met by the limit or less. An infinite figure is more than could be measured.
    pub fn at_most(&mut self, what: &str, limit: f64, measured: f64) -> &mut Target {
        self.compare(
            &format!("{what}: at most {limit}"),
            measured,
            measured <= limit,
        )
    }

    fn compare(&mut self, target: &str, measured: f64, is_met: bool) -> &mut Target {
        let shown = match measured {
            f64::INFINITY => "never".to_owned(),
            _ if measured.is_nan() => String::new(),
            _ => number(measured),
        };
        let target = self.add(target, &shown, is_met);
        if measured.is_nan() {
            target.is_met = Err("no valid measurement");
        }
        target
    }

    /// Turns the targets into those of a control, which proves something only if it misses them.
    pub fn expect_misses(&mut self) {
        for target in &mut self.rows {
            target.what.insert_str(0, "the control misses: ");
            target.is_met = target.is_met.map(|is_met| !is_met);
        }
    }

    /// The targets that are not known to be met, each with its measurement.
    #[must_use]
    pub fn unmet(&self) -> Vec<String> {
        let unmet = self.rows.iter().filter(|target| target.is_met != Ok(true));
        unmet
            .map(|target| format!("{} ({})", target.what, target.measured))
            .collect()
    }
}

impl Target {
    /// Marks the measurement as invalid unless the generator kept up.
    pub const fn valid_if(&mut self, has_kept_up: bool) {
        if !has_kept_up {
            self.is_met = Err("invalid: the generator was saturated");
        }
    }
}

impl fmt::Display for Targets {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.rows.is_empty() {
            writeln!(f, "## Targets\n\n| target | measured | |\n|---|---:|---|")?;
        }
        self.rows.iter().try_for_each(
            |Target {
                 what,
                 measured,
                 is_met,
             }| {
                let result = is_met.map_or_else(
                    |why| why,
                    |is_met| if is_met { "met" } else { "**missed**" },
                );
                writeln!(f, "| {what} | {measured} | {result} |")
            },
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_limit_is_the_lowest_or_the_highest_good_value() {
        for (measured, is_valid, unmet, unmet_by_control) in [
            (99.0, true, "", "least most"),
            (98.0, true, "least", "most"),
            (f64::INFINITY, true, "most", "least"),
            (99.0, false, "least most", "least most"),
            (f64::NAN, true, "least most", "least most"),
        ] {
            let mut targets = Targets::default();
            targets
                .at_least("served", 99.0, measured)
                .valid_if(is_valid);
            targets.at_most("p99", 99.0, measured).valid_if(is_valid);
            for expected in [unmet, unmet_by_control] {
                let found = targets.unmet().concat();
                for bound in ["least", "most"] {
                    assert_eq!(found.contains(bound), expected.contains(bound), "{targets}");
                }
                targets.expect_misses();
            }
        }
    }
}
