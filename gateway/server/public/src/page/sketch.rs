//! A sketch of streets and the names of quarters, for the small map and for the tiles of the large one.

use quorate_gateway_view::sites::Gazetteer;
use quorate_proto::site::Coordinates;

/// A part of the ground as a picture.
pub(super) struct Window<'a> {
    /// Where a place is: pixels to the right of the middle and below it.
    pub(super) project: &'a dyn Fn(Coordinates) -> [f64; 2],
    /// Pixels from the middle to an edge.
    pub(super) half: [f64; 2],
    /// Whether streets are long enough to be worth drawing.
    pub(super) has_streets: bool,
    /// Whether other pictures continue this one. A name must then have the same place in each of them.
    pub(super) is_tile: bool,
}

/// The streets and labels behind a map. Its fields are what the template `streets.svg` needs.
#[derive(Debug, Default)]
pub(super) struct Sketch {
    pub(super) streets: Vec<Street>,
    pub(super) street_labels: Vec<StreetLabel>,
    pub(super) quarters: Vec<Label>,
}

/// A street.
#[derive(Debug)]
pub(super) struct Street {
    pub(super) class: &'static str,
    pub(super) path: String,
}

/// The name of a street, written along it.
#[derive(Debug)]
pub(super) struct StreetLabel {
    pub(super) name: String,
    pub(super) path: String,
    /// Where its middle is, pixels along the path.
    pub(super) offset: i32,
}

/// The name of a quarter.
#[derive(Debug)]
pub(super) struct Label {
    pub(super) name: String,
    pub(super) x: i32,
    pub(super) y: i32,
}

/// Width of a character of a street's name, pixels.
const STREET_LETTER: f64 = 11.0;
/// Distance of a name from the mark in the middle, pixels.
const MARK: f64 = 70.0;
/// Room for the name of a quarter, pixels to either side.
const LABEL: [f64; 2] = [70.0, 20.0];

type Point = [f64; 2];

impl Window<'_> {
    fn contains(&self, [x, y]: Point, margin: f64) -> bool {
        x.abs() < self.half[0] + margin && y.abs() < self.half[1] + margin
    }

    /// Whether a part of the line can be visible.
    fn touches(&self, a: Point, b: Point) -> bool {
        let touches = |axis: usize| {
            let (low, high) = (a[axis].min(b[axis]), a[axis].max(b[axis]));
            low < self.half[axis] && high > -self.half[axis]
        };
        touches(0) && touches(1)
    }
}

/// Draws what is inside the window.
pub(super) fn draw(gazetteer: &Gazetteer, window: &Window<'_>) -> Sketch {
    let mut sketch = Sketch::default();
    let streets = gazetteer.streets.iter().filter(|_| window.has_streets);
    for street in streets {
        let points: Vec<Point> = street.line.iter().map(|it| (window.project)(*it)).collect();
        let lines = match window.is_tile {
            true => Some(points.clone())
                .filter(|points| points.windows(2).any(|it| window.touches(it[0], it[1])))
                .into_iter()
                .collect(),
            false => visible(&points, window),
        };
        for line in lines {
            let Some(path) = path(&line) else { continue };
            let is_road =
                !street.name.chars().any(|it| it.is_ascii_digit()) && street.name.ends_with('로');
            sketch.streets.push(Street {
                class: if is_road { "big" } else { "lane" },
                path,
            });
            let is_new = window.is_tile
                || !sketch
                    .street_labels
                    .iter()
                    .any(|it| *it.name == *street.name);
            if is_road && is_new {
                sketch
                    .street_labels
                    .extend(label(&street.name, line, window));
            }
        }
    }
    let mut taken: Vec<Point> = Vec::new();
    for quarter in &gazetteer.quarters {
        let at = (window.project)(quarter.centre);
        let is_free = |other: &Point| {
            (at[0] - other[0]).abs() > LABEL[0] || (at[1] - other[1]).abs() > LABEL[1]
        };
        let margin = if window.is_tile { LABEL[0] } else { -30.0 };
        if window.contains(at, margin) && taken.iter().all(is_free) {
            taken.push(at);
            sketch.quarters.push(Label {
                name: quarter.name.to_string(),
                x: at[0].round() as i32,
                y: at[1].round() as i32,
            });
        }
    }
    sketch
}

/// The parts of a line that can be visible.
fn visible(points: &[Point], window: &Window<'_>) -> Vec<Vec<Point>> {
    let mut parts: Vec<Vec<Point>> = Vec::new();
    let mut is_inside = false;
    for pair in points.windows(2) {
        let touches = window.touches(pair[0], pair[1]);
        match parts.last_mut().filter(|_| is_inside) {
            Some(part) if touches => part.push(pair[1]),
            _ if touches => parts.push(pair.to_vec()),
            _ => {}
        }
        is_inside = touches;
    }
    parts
}

/// The name of a street, if there is room for it. It reads from left to right.
fn label(name: &str, mut line: Vec<Point>, window: &Window<'_>) -> Option<StreetLabel> {
    if line.first()?[0] > line.last()?[0] {
        line.reverse();
    }
    // How far each point is along the line.
    let mut length = 0.0;
    let mut along = vec![length];
    for pair in line.windows(2) {
        length += distance(pair[0], pair[1]);
        along.push(length);
    }
    let width = name.chars().count() as f64 * STREET_LETTER + 12.0;
    if length < width {
        return None;
    }
    let middle = [0.0, 0.0];
    let nearest = line.iter().zip(&along);
    let nearest =
        nearest.min_by(|(a, _), (b, _)| distance(**a, middle).total_cmp(&distance(**b, middle)));
    let (point, at) = nearest?;
    let offset = match distance(*point, middle) {
        _ if window.is_tile => length / 2.0,
        near if near >= MARK => *at,
        _ if at + MARK + width / 2.0 < length => at + MARK,
        _ => at - MARK,
    };
    Some(StreetLabel {
        name: name.to_owned(),
        path: path(&line)?,
        offset: offset.clamp(width / 2.0, length - width / 2.0).round() as i32,
    })
}

fn distance(a: Point, b: Point) -> f64 {
    (a[0] - b[0]).hypot(a[1] - b[1])
}

/// The line in whole pixels, as SVG writes it, if it is longer than a point.
fn path(points: &[Point]) -> Option<String> {
    let mut last: Option<[i32; 2]> = None;
    let mut path = String::new();
    for point in points {
        let here = point.map(|it| it.round() as i32);
        match last {
            None => path += &format!("M{} {}l", here[0], here[1]),
            Some(last) if last == here => continue,
            Some(last) => path += &format!("{} {} ", here[0] - last[0], here[1] - last[1]),
        }
        last = Some(here);
    }
    (!path.ends_with('l')).then(|| path.trim_end().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    const HALF: Point = [100.0, 50.0];

    fn window(is_tile: bool) -> Window<'static> {
        Window {
            project: &|place| [place.longitude(), place.latitude()],
            half: HALF,
            has_streets: true,
            is_tile,
        }
    }

    #[test]
    fn a_path_is_written_in_whole_pixels() {
        let line = [[0.2, -3.0], [10.0, -3.4], [10.1, -3.1], [8.0, 5.0]];
        assert_eq!(path(&line).as_deref(), Some("M0 -3l10 0 -2 8"));
        assert_eq!(path(&line[1..3]), None, "all in one pixel");
    }

    #[test]
    fn only_the_visible_parts_of_a_line_are_drawn() {
        let line = [
            [-90.0, 0.0],
            [-95.0, 90.0],
            [0.0, 90.0],
            [90.0, 90.0],
            [90.0, 0.0],
            [80.0, 0.0],
        ];
        let parts = visible(&line, &window(false));
        assert_eq!(parts, [line[..2].to_vec(), line[3..].to_vec()]);
    }

    #[test]
    fn a_name_reads_from_left_to_right_and_leaves_the_middle_free() {
        let line = vec![[90.0, 0.0], [0.0, 0.0], [-90.0, 0.0]];
        let label = label("종로", line.clone(), &window(false)).expect("there is room");
        assert_eq!(
            (label.path.as_str(), label.offset),
            ("M-90 0l90 0 90 0", 160)
        );
        let same = super::label("종로", line, &window(true)).expect("there is room");
        assert_eq!(same.offset, 90);
        let short = vec![[0.0, 0.0], [20.0, 0.0]];
        assert!(super::label("종로", short, &window(false)).is_none());
    }
}
