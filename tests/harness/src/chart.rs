//! Line charts as SVG, for light and dark pages. `tests/load/peers`, a workspace of its own, also compiles this file.

use std::fmt::Write as _;

/// One chart.
pub struct Panel<'a> {
    /// What the values are.
    pub title: &'a str,
    /// What the horizontal axis is.
    pub x_title: &'a str,
    /// Of both axes.
    pub scale: Scale,
    /// The place of a line determines its colour.
    pub lines: Vec<Line>,
    /// Events, by their place on the horizontal axis.
    pub marks: &'a [(f64, String)],
}

/// How values are placed on an axis.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Scale {
    /// From 0, for many points.
    Linear,
    /// For a few positive points, each of which gets a dot and a label on the horizontal axis.
    Logarithmic,
}

/// One series of measurements.
pub struct Line {
    /// Written at its end.
    pub name: String,
    /// From left to right. Without points, the line is left out.
    pub points: Vec<(f64, f64)>,
}

const WIDTH: f64 = 900.0;
const HEIGHT: f64 = 400.0;
const LEFT: f64 = 64.0;
const RIGHT: f64 = 680.0;
const TOP: f64 = 48.0;
const BOTTOM: f64 = 344.0;
/// Between the names at the ends of the lines.
const NAME_DISTANCE: f64 = 17.0;

/// Colours by line: the first stands out.
const STYLE: &str = "
  text { font: 13px system-ui, sans-serif; fill: #24292f }
  .title { font-size: 15px; font-weight: 600 }
  .page { fill: #ffffff } .grid { stroke: #d0d7de }
  polyline { fill: none; stroke-width: 2; stroke-linejoin: round }
  .line0 polyline { stroke-width: 3.5 } .line0 text { font-weight: 600 }
  g polyline { stroke: currentColor } g circle, g text { fill: currentColor }
  .line0 { color: #cf222e } .line1 { color: #6e7781 } .line2 { color: #0969da }
  .line3 { color: #9a6700 } .line4 { color: #1a7f37 } .line5 { color: #8250df } .line6 { color: #1b7c83 }
  @media (prefers-color-scheme: dark) {
    text { fill: #e6edf3 } .page { fill: #0d1117 } .grid { stroke: #30363d }
    g text { fill: currentColor }
    .line0 { color: #ff7b72 } .line1 { color: #9198a1 } .line2 { color: #58a6ff }
    .line3 { color: #d29922 } .line4 { color: #3fb950 } .line5 { color: #bc8cff } .line6 { color: #39c5cf }
  }";

/// Draws the panels one below the other.
#[must_use]
pub fn to_svg(panels: &[Panel<'_>]) -> String {
    let height = HEIGHT * panels.len() as f64;
    let titles = Vec::from_iter(panels.iter().map(|it| it.title)).join("; ");
    let mut svg = format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 {WIDTH} {height}\" role=\"img\" \
         aria-label=\"{titles}\">\n<style>{STYLE}\n</style>\n\
         <rect class=\"page\" width=\"{WIDTH}\" height=\"{height}\" rx=\"6\"/>\n"
    );
    for (index, panel) in panels.iter().enumerate() {
        let _ = writeln!(svg, "<svg y=\"{}\">", HEIGHT * index as f64);
        let (x, y) = panel.axes();
        panel.draw_frame(&x, &y, &mut svg);
        panel.draw_lines(&x, &y, &mut svg);
        svg += "</svg>\n";
    }
    svg + "</svg>\n"
}

/// The labelled values of an axis, ascending, and where the first and the last are drawn.
struct Axis {
    scale: Scale,
    ticks: Vec<f64>,
    ends: (f64, f64),
}

impl Axis {
    fn place(&self, value: f64) -> f64 {
        let scaled = |value: &f64| match self.scale {
            Scale::Linear => *value,
            Scale::Logarithmic => value.log10(),
        };
        let [low, high] = [self.ticks.first(), self.ticks.last()].map(|it| it.map_or(0.0, scaled));
        let share = (scaled(&value) - low) / (high - low).max(f64::EPSILON);
        self.ends.0 + share * (self.ends.1 - self.ends.0)
    }
}

impl Panel<'_> {
    fn axes(&self) -> (Axis, Axis) {
        let points = self
            .lines
            .iter()
            .flat_map(|line| line.points.iter().copied());
        let (mut xs, ys): (Vec<_>, Vec<_>) = points.unzip();
        let highest = |values: &[f64]| values.iter().copied().fold(1.0, f64::max);
        let (xs, ys) = match self.scale {
            Scale::Linear => {
                let steps =
                    |count: u32, step: f64| (0..=count).map(|it| f64::from(it) * step).collect();
                (
                    steps(10, (highest(&xs) / 10.0).ceil()),
                    steps(4, rounded_up(highest(&ys)) / 4.0),
                )
            }
            Scale::Logarithmic => {
                xs.sort_by(f64::total_cmp);
                xs.dedup();
                let lowest = ys.iter().copied().fold(f64::MAX, f64::min);
                let powers = lowest.log10().floor() as i32..=highest(&ys).log10().ceil() as i32;
                (xs, powers.map(|power| 10_f64.powi(power)).collect())
            }
        };
        let axis = |ticks, ends| Axis {
            scale: self.scale,
            ticks,
            ends,
        };
        (axis(xs, (LEFT, RIGHT)), axis(ys, (BOTTOM, TOP)))
    }

    fn draw_frame(&self, x: &Axis, y: &Axis, svg: &mut String) {
        let _ = writeln!(
            svg,
            "<text class=\"title\" x=\"{LEFT}\" y=\"26\">{}</text>",
            self.title
        );
        for &value in &y.ticks {
            let at = y.place(value);
            let _ = write!(svg, "<path class=\"grid\" d=\"M{LEFT} {at:.1}H{RIGHT}\"/>");
            label(svg, "end", (LEFT - 8.0, at + 4.0), &number(value));
        }
        for &value in &x.ticks {
            label(
                svg,
                "middle",
                (x.place(value), BOTTOM + 20.0),
                &number(value),
            );
        }
        label(
            svg,
            "middle",
            (LEFT.midpoint(RIGHT), BOTTOM + 42.0),
            self.x_title,
        );
        for (value, what) in self.marks {
            let at = x.place(*value);
            let _ = write!(svg, "<path class=\"grid\" d=\"M{at:.1} {TOP}V{BOTTOM}\"/>");
            label(svg, "start", (at + 4.0, TOP + 14.0), what);
        }
    }

    fn draw_lines(&self, x: &Axis, y: &Axis, svg: &mut String) {
        let ends = self.lines.iter().map(|line| line.points.last());
        let ends = ends.map(|end| end.map_or(f64::MAX, |end| y.place(end.1)));
        let names = spread(&ends.collect::<Vec<_>>());
        for (index, (line, name_y)) in self.lines.iter().zip(names).enumerate() {
            if line.points.is_empty() {
                continue;
            }
            let points = line.points.iter().map(|it| (x.place(it.0), y.place(it.1)));
            let path =
                Vec::from_iter(points.clone().map(|(x, y)| format!("{x:.1},{y:.1}"))).join(" ");
            let _ = write!(
                svg,
                "<g class=\"line{index}\"><polyline points=\"{path}\"/>"
            );
            for (x, y) in points.filter(|_| self.scale == Scale::Logarithmic) {
                let _ = write!(svg, "<circle cx=\"{x:.1}\" cy=\"{y:.1}\" r=\"3\"/>");
            }
            label(svg, "start", (RIGHT + 10.0, name_y + 4.0), &line.name);
            *svg += "</g>\n";
        }
    }
}

fn label(svg: &mut String, anchor: &str, (x, y): (f64, f64), text: &str) {
    let _ = writeln!(
        svg,
        "<text text-anchor=\"{anchor}\" x=\"{x:.1}\" y=\"{y:.1}\">{text}</text>"
    );
}

/// The next value with one leading digit that four divides well: 1, 2, 4 or 8 times a power of ten.
fn rounded_up(value: f64) -> f64 {
    let power = 10_f64.powf(value.log10().floor());
    let steps = [1.0, 2.0, 4.0, 8.0, 10.0].map(|step| step * power);
    let enough = steps.into_iter().find(|step| *step >= value);
    enough.unwrap_or(value)
}

fn number(value: f64) -> String {
    if value < 1000.0 {
        value.to_string()
    } else {
        thousands(value as u64)
    }
}

/// With commas.
#[must_use]
pub fn thousands(number: u64) -> String {
    match number {
        0..1_000 => number.to_string(),
        _ => format!("{},{:03}", thousands(number / 1_000), number % 1_000),
    }
}

/// Moves positions down until no two are closer than [`NAME_DISTANCE`].
fn spread(positions: &[f64]) -> Vec<f64> {
    let mut order: Vec<usize> = (0..positions.len()).collect();
    order.sort_by(|a, b| positions[*a].total_cmp(&positions[*b]));
    let mut spread = positions.to_vec();
    let mut free_from = f64::MIN;
    for index in order {
        spread[index] = spread[index].max(free_from);
        free_from = spread[index] + NAME_DISTANCE;
    }
    spread
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_axis_ends_above_the_highest_value() {
        let ends = [1.0, 3.0, 99.0, 100.0, 4100.0].map(rounded_up);
        assert_eq!(ends, [1.0, 4.0, 100.0, 100.0, 8000.0]);
    }

    #[test]
    fn numbers_have_commas() {
        let numbers = [999, 1_000, 12_345, 2_000_001].map(thousands);
        assert_eq!(numbers, ["999", "1,000", "12,345", "2,000,001"]);
    }

    #[test]
    fn names_do_not_overlap() {
        assert_eq!(spread(&[50.0, 10.0, 12.0]), [50.0, 10.0, 27.0]);
    }
}
