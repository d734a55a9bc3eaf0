//! Charts of sales a second and their p99 over time, as SVG.

use std::time::Duration;

use quorate_harness::chart::{self, Panel, Scale};
use quorate_storm::seen::{Seen, Window};
use serde::{Deserialize, Serialize};

use crate::report::ms;

/// The time between two points.
const STEP: Duration = Duration::from_secs(1);

/// Lines over the same time, and marks at events.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Chart {
    lines: Vec<Line>,
    /// Seconds, and what happened then.
    marks: Vec<(f64, String)>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Line {
    name: String,
    /// Second of the first point.
    start: f64,
    /// Customers served in each second.
    sold: Vec<f64>,
    /// Milliseconds from arrival to answer, of customers who were due in each second.
    p99: Vec<f64>,
}

impl Chart {
    /// Adds a line. `origin` is the time 0 of the chart.
    pub(crate) fn line(&mut self, name: &str, seen: &Seen, window: Window, origin: Duration) {
        let round = |value: f64| value.round();
        let (sold, p99) = window
            .parts(STEP)
            .map(|part| {
                let p99 = ms(seen.sale_times(part).at(0.99));
                (round(seen.sold_per_second(part)), round(p99))
            })
            .unzip();
        self.lines.push(Line {
            name: name.to_owned(),
            start: (window.from - origin).as_secs_f64(),
            sold,
            p99,
        });
    }

    /// Marks an event.
    pub(crate) fn mark(&mut self, at: Duration, origin: Duration, what: &str) {
        let second = (at - origin).as_secs_f64();
        self.marks.push((second, what.to_owned()));
    }

    pub(crate) fn to_svg(&self) -> String {
        chart::to_svg(&[
            self.panel("Sales a second", |line| &line.sold),
            self.panel("p99 of a sale, ms", |line| &line.p99),
        ])
    }

    fn panel(&self, title: &'static str, values: impl Fn(&Line) -> &[f64]) -> Panel<'_> {
        let line = |line: &Line| {
            let seconds = (0..).map(|number| line.start + f64::from(number) + 0.5);
            chart::Line {
                name: line.name.clone(),
                points: seconds.zip(values(line).iter().copied()).collect(),
            }
        };
        Panel {
            title,
            x_title: "seconds",
            scale: Scale::Linear,
            lines: self.lines.iter().map(line).collect(),
            marks: &self.marks,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_line_and_mark_is_drawn() {
        let mut chart = Chart::default();
        let window = Window {
            from: Duration::from_secs(5),
            to: Duration::from_secs(8),
        };
        chart.line("pharmacies", &Seen::default(), window, window.from);
        chart.mark(window.to, window.from, "5 x");
        let svg = chart.to_svg();
        assert_eq!(svg.matches("<polyline").count(), 2, "one for each panel");
        assert_eq!(svg.matches(">5 x<").count(), 2);
        let points = svg
            .split("points=\"")
            .nth(1)
            .and_then(|rest| rest.split('"').next());
        assert_eq!(points.map(|points| points.split(' ').count()), Some(3));
    }
}
