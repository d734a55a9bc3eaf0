//! The small map below the first site of the list: sites with stock carry their number or level, the others are dots.

use quorate_gateway_view::sites::{SiteIndex, plane::Plane, spelling::is_korean};
use quorate_proto::site::Coordinates;

use super::{
    sites::{Context, Outlook},
    sketch::{self, Label, Sketch, Window},
    surroundings::Surroundings,
    texts::Words,
};
use crate::{limits, search::Place};

/// The small map. Its fields are what the template `map.html` needs.
pub(super) struct Map {
    pub(super) sketch: Sketch,
    /// Circles of equal distance, where no streets are known.
    pub(super) rings: Vec<Ring>,
    /// At which the large map opens.
    pub(super) zoom: u8,
    pub(super) dots: Vec<Dot>,
    /// The nearest is the last: it is drawn above the others.
    pub(super) pins: Vec<Pin>,
    /// The names of sites with a pin, where no streets are known.
    pub(super) names: Vec<Label>,
    /// See [`Context::sure_since_ms`]; for the large map.
    pub(super) sure_since_ms: i64,
}

/// A circle around the middle of the map.
pub(super) struct Ring {
    /// Pixels.
    pub(super) radius: i32,
    pub(super) radius_m: f64,
    pub(super) label: String,
}

/// A site without stock, or whose stock is not known.
pub(super) struct Dot {
    pub(super) class: &'static str,
    pub(super) x: i32,
    pub(super) y: i32,
}

/// The number or level of a site with stock. Lengths are in pixels from the site.
#[derive(Debug)]
pub(super) struct Pin {
    pub(super) class: &'static str,
    pub(super) label: String,
    pub(super) x: i32,
    pub(super) y: i32,
    /// The triangle that points at the site.
    pub(super) tip: &'static str,
    pub(super) left: i32,
    pub(super) top: i32,
    pub(super) width: i32,
}

impl Pin {
    /// Where the middle of the label is.
    pub(super) fn middle(&self) -> i32 {
        self.left + self.width / 2
    }

    pub(super) fn baseline(&self) -> i32 {
        self.top + 18
    }
}

/// The picture has room for a desktop. A phone shows its middle.
const HALF: [f64; 2] = [500.0, 450.0];
/// What a phone shows, less the room for pins.
const PHONE_HALF: [f64; 2] = [150.0, 88.0];
/// Where the map ends on a phone, above and below its middle. `page.css` has its height.
const PHONE_EDGES: [i32; 2] = [-124, 124];
/// The smallest ring has at least this radius, pixels.
const RING_MIN: f64 = 45.0;

/// At this zoom, a pixel of the large map is about this many metres.
const ZOOM: (u8, f64) = (16, 2.0);
/// As in `map.js`.
const ZOOM_MIN: u8 = 11;

const PIN_HEIGHT: i32 = 26;
/// A longer name of a site would cover its neighbours.
const NAME_LETTERS_MAX: usize = 16;

/// Left, top, right and bottom.
type Area = [i32; 4];

/// Draws the surroundings of a place.
pub(super) fn draw(
    index: &SiteIndex,
    place: Place,
    listed: &Surroundings<'_>,
    context: &Context<'_>,
) -> Map {
    let plane = Plane::new(place.centre);
    let metres_per_pixel = scale(plane, listed);
    let project = |place: Coordinates| {
        let [east, north] = plane.at(place);
        [east / metres_per_pixel, -north / metres_per_pixel]
    };
    let window = Window {
        project: &project,
        half: HALF,
        has_streets: metres_per_pixel < limits::PAGE_STREETS_METRES_PER_PIXEL_MAX,
        is_tile: false,
    };
    let mut sketch = sketch::draw(&index.gazetteer, &window);
    let (mut dots, mut stocked, mut pinned) = (Vec::new(), Vec::new(), Vec::new());
    let reach_m = HALF[0].hypot(HALF[1]) * metres_per_pixel;
    for near in index.places.within(place.centre, reach_m) {
        let site = index.site(near.site);
        let Some([x, y]) = site.profile.coordinates.map(project) else {
            continue;
        };
        if x.abs() > HALF[0] || y.abs() > HALF[1] {
            continue;
        }
        let [x, y] = [x, y].map(|it| it.round() as i32);
        let supply = context.supply(site);
        match supply.may_have_stock() {
            true if stocked.len() < limits::PAGE_PINS_MAX => {
                let available = supply.available.unwrap_or(0).to_string();
                let label = context.language.words.number(&available);
                let label = if supply.outlook() == Outlook::HadStock {
                    label + "?"
                } else {
                    label
                };
                stocked.push((x, y, label, supply.class()));
                pinned.push(site);
            }
            false if dots.len() < limits::PAGE_DOTS_MAX => dots.push(Dot {
                x,
                y,
                class: supply.class(),
            }),
            _ => {}
        }
    }
    let mut taken: Vec<Area> = stocked
        .iter()
        .map(|(x, y, ..)| [x - 3, y - 3, x + 3, y + 3])
        .collect();
    taken.push([-9, -9, 9, 9]);
    let mut pins: Vec<Pin> = stocked
        .into_iter()
        .map(|(x, y, label, class)| pin([x, y], label, class, &mut taken))
        .collect();
    let nearest = listed.here.iter().chain(&listed.further).next();
    let is_abroad = nearest.map_or_else(
        || index.gazetteer.is_abroad(),
        |it| !is_korean(&it.site.profile.address),
    );
    let mut names = Vec::new();
    if is_abroad {
        let named = pins.iter().zip(pinned);
        names.extend(named.filter_map(|(pin, site)| name(pin, &site.profile.name, &mut taken)));
        // The middle of a town with few sites is at one of them, and pins are above their sites if they can be.
        sketch
            .quarters
            .iter_mut()
            .for_each(|label| label.y += PIN_HEIGHT);
    }
    pins.reverse();
    // Names of quarters that a pin would cover are left out.
    sketch.quarters.retain(|label| {
        let half_letter = if is_korean(&label.name) { 7 } else { 4 };
        let half = half_letter * label.name.chars().count() as i32;
        let own = [label.x - half, label.y - 12, label.x + half, label.y + 4];
        !taken.iter().any(|other| meet(own, *other))
    });
    let (rings, zoom) = if is_abroad {
        let steps = (metres_per_pixel / ZOOM.1).log2().ceil().max(0.0) as u8;
        (
            rings(metres_per_pixel, context.language.words, &taken),
            ZOOM.0.saturating_sub(steps).max(ZOOM_MIN),
        )
    } else {
        (Vec::new(), ZOOM.0)
    };
    Map {
        sketch,
        rings,
        zoom,
        dots,
        pins,
        names,
        sure_since_ms: context.sure_since_ms(),
    }
}

/// Rings at 1, 2 and 5 times a power of ten metres. A label that would be covered is left out.
fn rings(metres_per_pixel: f64, words: &Words, taken: &[Area]) -> Vec<Ring> {
    let radii_m = (1..6).flat_map(|power| [1.0, 2.0, 5.0].map(|it| it * 10_f64.powi(power)));
    let visible = radii_m.filter(|it| (RING_MIN..HALF[0]).contains(&(it / metres_per_pixel)));
    let ring = |radius_m: f64| {
        let radius = (radius_m / metres_per_pixel).round() as i32;
        let own = [-radius - 18, -6, -radius + 18, 6];
        let is_free = !taken.iter().any(|other| meet(own, *other));
        Ring {
            radius,
            radius_m,
            label: if is_free {
                words.length(radius_m)
            } else {
                String::new()
            },
        }
    };
    visible.map(ring).collect()
}

/// Metres in a pixel, so that a phone shows the nearest sites with stock.
fn scale(plane: Plane, listed: &Surroundings<'_>) -> f64 {
    let all = listed.here.iter().chain(&listed.further);
    let stocked = all.filter(|it| it.supply.may_have_stock());
    let nearest = stocked.filter_map(|it| it.site.profile.coordinates);
    let needed = nearest.take(limits::PAGE_PINS_ON_PHONE).map(|place| {
        let [east, north] = plane.at(place);
        (east.abs() / PHONE_HALF[0]).max(north.abs() / PHONE_HALF[1])
    });
    needed.fold(limits::PAGE_METRES_PER_PIXEL_MIN, f64::max)
}

/// Whether two areas overlap or nearly touch.
fn meet(a: Area, b: Area) -> bool {
    a[0] - 2 < b[2] && b[0] < a[2] + 2 && a[1] - 2 < b[3] && b[1] < a[3] + 2
}

/// A pin beside its site, where it covers the fewest others.
fn pin([x, y]: [i32; 2], label: String, class: &'static str, taken: &mut Vec<Area>) -> Pin {
    let is_number = label.starts_with(|it: char| it.is_ascii_digit());
    let letter_width = if is_number || label.is_ascii() { 8 } else { 14 };
    let width = 22 + letter_width * label.chars().count() as i32;
    let places = [
        ("M0 0l-6 -8h12z", -width / 2, -33),
        ("M0 0l-6 8h12z", -width / 2, 7),
        ("M0 0l8 -6v12z", 7, -13),
        ("M0 0l-8 -6v12z", -width - 7, -13),
    ];
    let area = |left: i32, top: i32| [x + left, y + top, x + left + width, y + top + PIN_HEIGHT];
    let covered = |(_, left, top): &(&str, i32, i32)| {
        let own = area(*left, *top);
        taken.iter().filter(|other| meet(own, **other)).count()
    };
    // The first of equally good ones.
    let best = places.into_iter().min_by_key(covered);
    let (tip, left, top) = best.unwrap_or(places[0]);
    taken.push(area(left, top));
    Pin {
        class,
        label,
        x,
        y,
        tip,
        left,
        top,
        width,
    }
}

/// The first words of a site's name, above or below its pin; `None`: there is no room.
fn name(pin: &Pin, name: &str, taken: &mut Vec<Area>) -> Option<Label> {
    // Whole words, because a cut within one breaks the letters of many scripts.
    let ends = name
        .match_indices(' ')
        .map(|(at, _)| at)
        .chain([name.len()]);
    let fitting = ends.take_while(|end| name[..*end].chars().count() <= NAME_LETTERS_MAX);
    let end = fitting.last()?;
    let name = format!(
        "{}{}",
        &name[..end],
        if end < name.len() { "…" } else { "" }
    );
    let is_latin = name.trim_end_matches('…').is_ascii();
    let letter_width = if is_latin { 7 } else { 12 };
    let (x, half) = (
        pin.x + pin.middle(),
        letter_width * name.chars().count() as i32 / 2,
    );
    let area = |y: i32| [x - half, y - 9, x + half, y + 2];
    // Beyond both the pin and the mark in the middle of the map, at which its site may be.
    let baselines = [pin.top.min(-9) - 5, (pin.top + PIN_HEIGHT).max(9) + 12];
    let is_cut = |y: i32| PHONE_EDGES.iter().any(|edge| (y - 9..y + 2).contains(edge));
    let is_free = |y: &i32| !is_cut(*y) && !taken.iter().any(|other| meet(area(*y), *other));
    let y = baselines.map(|y| pin.y + y).into_iter().find(is_free)?;
    taken.push(area(y));
    Some(Label { name, x, y })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_is_cut_between_words_and_covers_nothing() {
        let mut taken = Vec::new();
        let pin = pin([0, 0], "104".into(), "plenty", &mut taken);
        let mut place = |text| name(&pin, text, &mut taken).map(|it| (it.name, it.y));
        assert_eq!(place("Averyveryverylongword"), None);
        assert_eq!(
            place("Sample Filling Station"),
            Some(("Sample Filling…".into(), -38))
        );
        assert_eq!(place("Hill Fuels"), Some(("Hill Fuels".into(), 21)));
        assert_eq!(place("Third"), None);
    }

    #[test]
    fn pins_of_neighbours_do_not_cover_each_other() {
        let mut taken = vec![[-3, -3, 3, 3], [7, -3, 13, 3]];
        let pins = [[0, 0], [10, 0]].map(|at| pin(at, "104".into(), "plenty", &mut taken));
        assert_eq!((pins[0].top, pins[1].top), (-33, 7));
        assert_eq!((pins[0].middle(), pins[0].baseline()), (0, -15));
    }
}
