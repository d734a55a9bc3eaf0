//! Line charts as SVG. Pure.

use anyhow::Result;
use plotters::{coord::Shift, prelude::*};

use crate::figure::number;

const PANEL_PIXELS: (u32, u32) = (900, 400);
const FONT: &str = "sans-serif";

/// One chart.
#[derive(Debug, Default)]
pub struct Panel {
    /// What the values are.
    pub title: String,
    /// What the horizontal axis is.
    pub x_title: &'static str,
    /// Whether both axes are logarithmic. Otherwise they begin at 0.
    pub is_logarithmic: bool,
    /// The name of each line, and its points from left to right. The place of a line determines its colour, even if it has no points.
    pub lines: Vec<(String, Vec<(f64, f64)>)>,
    /// Events, by their place on the horizontal axis.
    pub marks: Vec<(f64, String)>,
}

/// Draws the panels one below the other.
pub fn to_svg(panels: &[Panel]) -> Result<String> {
    let (mut svg, (width, height)) = (String::new(), PANEL_PIXELS);
    {
        let page = SVGBackend::with_string(&mut svg, (width, height * panels.len() as u32))
            .into_drawing_area();
        page.fill(&WHITE)?;
        for (panel, area) in panels.iter().zip(page.split_evenly((panels.len(), 1))) {
            panel.draw(&area)?;
        }
        page.present()?;
    }
    Ok(svg)
}

impl Panel {
    /// A chart with linear axes and nothing in it.
    #[must_use]
    pub fn new(title: &str, x_title: &'static str) -> Self {
        Self {
            title: title.to_owned(),
            x_title,
            ..Self::default()
        }
    }

    fn draw(&self, area: &DrawingArea<SVGBackend<'_>, Shift>) -> Result<()> {
        let scaled = |value: f64| {
            if self.is_logarithmic {
                value.log10()
            } else {
                value
            }
        };
        let label = |at: &f64| {
            number(if self.is_logarithmic {
                10_f64.powf(*at)
            } else {
                *at
            })
        };
        let range = |pick: fn(&(f64, f64)) -> f64| {
            let values = self
                .lines
                .iter()
                .flat_map(|(_, points)| points)
                .map(pick)
                .map(scaled);
            values.clone().fold(0.0, f64::min)..values.fold(1.0, f64::max) * 1.05
        };
        let (xs, ys) = (range(|point| point.0), range(|point| point.1));
        let mut chart = ChartBuilder::on(area)
            .caption(&self.title, (FONT, 18))
            .margin(16)
            .x_label_area_size(40)
            .y_label_area_size(56)
            .build_cartesian_2d(xs, ys.clone())?;
        chart
            .configure_mesh()
            .max_light_lines(0)
            .x_desc(self.x_title)
            .x_label_formatter(&label)
            .y_label_formatter(&label)
            .draw()?;
        for (at, event) in &self.marks {
            let [bottom, top] = [ys.start, ys.end].map(|y| (scaled(*at), y));
            chart.draw_series(LineSeries::new([bottom, top], BLACK))?;
            chart.draw_series([Text::new(format!(" {event}"), top, (FONT, 13))])?;
        }
        for (place, (name, points)) in self
            .lines
            .iter()
            .enumerate()
            .filter(|(_, line)| !line.1.is_empty())
        {
            let style = Palette99::pick(place).stroke_width(2);
            let points = points.iter().map(|(x, y)| (scaled(*x), scaled(*y)));
            let line = chart
                .draw_series(LineSeries::new(points, style))?
                .label(name);
            line.legend(move |(x, y)| PathElement::new([(x, y), (x + 20, y)], style));
        }
        let mut legend = chart.configure_series_labels();
        Ok(legend
            .position(SeriesLabelPosition::LowerRight)
            .background_style(WHITE.mix(0.8))
            .draw()?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_panel_has_its_lines_with_points_and_its_marks() -> Result<()> {
        let panel = |is_logarithmic| Panel {
            is_logarithmic,
            lines: vec![
                ("pharmacies".into(), vec![(1.0, 0.5), (8.0, 900.0)]),
                ("control".into(), Vec::new()),
            ],
            marks: vec![(5.0, "storm".into())],
            ..Panel::new("Sales a second", "seconds")
        };
        let svg = to_svg(&[panel(false), panel(true)])?;
        assert_eq!(
            ["pharmacies", "storm", "control"].map(|name| svg.matches(name).count()),
            [2, 2, 0]
        );
        Ok(())
    }
}
