//! Line charts as SVG, with logarithmic axes, for light and dark pages.

use std::fmt::Write as _;

/// One system. Its place among all lines determines its colour.
pub(crate) struct Line {
    pub(crate) name: &'static str,
    /// Clients and value, both positive. Without points, the line is left out.
    pub(crate) points: Vec<(f64, f64)>,
}

const WIDTH: f64 = 760.0;
const HEIGHT: f64 = 400.0;
const LEFT: f64 = 64.0;
const RIGHT: f64 = 600.0;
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

/// A chart of values over the number of clients.
pub(crate) fn chart(title: &str, lines: &[Line]) -> String {
    let points = || lines.iter().flat_map(|line| &line.points);
    let bounds = |values: &mut dyn Iterator<Item = f64>| {
        values.fold((f64::MAX, f64::MIN), |(low, high), value| {
            (low.min(value.log10()), high.max(value.log10()))
        })
    };
    let (first, last) = bounds(&mut points().map(|point| point.0));
    let (low, high) = bounds(&mut points().map(|point| point.1));
    let (low, high) = (low.floor(), high.ceil());
    let x = |clients: f64| LEFT + (clients.log10() - first) / (last - first) * (RIGHT - LEFT);
    let y = |value: f64| BOTTOM - (value.log10() - low) / (high - low) * (BOTTOM - TOP);
    let mut svg = format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 {WIDTH} {HEIGHT}\" role=\"img\" \
         aria-label=\"{title}, by clients\">\n<style>{STYLE}\n</style>\n\
         <rect class=\"page\" width=\"{WIDTH}\" height=\"{HEIGHT}\" rx=\"6\"/>\n\
         <text class=\"title\" x=\"{LEFT}\" y=\"26\">{title}</text>\n"
    );
    for power in low as i32..=high as i32 {
        let value = 10_f64.powi(power);
        let _ = writeln!(
            svg,
            "<line class=\"grid\" x1=\"{LEFT}\" x2=\"{RIGHT}\" y1=\"{at:.1}\" y2=\"{at:.1}\"/>\
             <text text-anchor=\"end\" x=\"{:.1}\" y=\"{:.1}\">{}</text>",
            LEFT - 8.0,
            y(value) + 4.0,
            number(value),
            at = y(value),
        );
    }
    let mut clients: Vec<f64> = points().map(|point| point.0).collect();
    clients.sort_by(f64::total_cmp);
    clients.dedup();
    for clients in clients {
        let _ = writeln!(
            svg,
            "<text text-anchor=\"middle\" x=\"{:.1}\" y=\"{:.1}\">{}</text>",
            x(clients),
            BOTTOM + 20.0,
            number(clients),
        );
    }
    let _ = writeln!(
        svg,
        "<text text-anchor=\"middle\" x=\"{:.1}\" y=\"{:.1}\">clients (2,000: with a connection each)</text>",
        f64::midpoint(LEFT, RIGHT),
        BOTTOM + 42.0
    );
    let ends = lines.iter().map(|line| line.points.last());
    let ends = ends.map(|end| end.map_or(f64::MAX, |end| y(end.1)));
    let names = spread(&ends.collect::<Vec<_>>());
    for (index, (line, name_y)) in lines.iter().zip(names).enumerate() {
        if line.points.is_empty() {
            continue;
        }
        let _ = write!(svg, "<g class=\"line{index}\"><polyline points=\"");
        for (clients, value) in &line.points {
            let _ = write!(svg, "{:.1},{:.1} ", x(*clients), y(*value));
        }
        let _ = write!(svg, "\"/>");
        for (clients, value) in &line.points {
            let (x, y) = (x(*clients), y(*value));
            let _ = write!(svg, "<circle cx=\"{x:.1}\" cy=\"{y:.1}\" r=\"3\"/>");
        }
        let (x, y, name) = (RIGHT + 10.0, name_y + 4.0, line.name);
        let _ = writeln!(svg, "<text x=\"{x:.1}\" y=\"{y:.1}\">{name}</text></g>");
    }
    svg + "</svg>\n"
}

fn number(value: f64) -> String {
    match value < 1.0 {
        true => value.to_string(),
        false => thousands(value as u64),
    }
}

/// With commas.
pub(crate) fn thousands(number: u64) -> String {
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
    fn numbers_have_commas() {
        let numbers = [999, 1_000, 12_345, 2_000_001].map(thousands);
        assert_eq!(numbers, ["999", "1,000", "12,345", "2,000,001"]);
    }

    #[test]
    fn names_do_not_overlap() {
        assert_eq!(spread(&[50.0, 10.0, 12.0]), [50.0, 10.0, 27.0]);
    }
}
