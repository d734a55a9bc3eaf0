//! `/map/{zoom}/{x}/{y}.svg`: tiles of the large map, with the usual numbering of the web.

use std::f64::consts::PI;

use askama::Template;
use http::{HeaderValue, header::CONTENT_SECURITY_POLICY};
use quorate_gateway_http::answer::Answer;
use quorate_proto::site::Coordinates;

use super::sketch::{self, Sketch, Window};
use crate::app::App;

pub(super) const PREFIX: &str = "/map/";

/// Pixels from the middle of a tile to an edge.
const HALF: f64 = 128.0;

/// On smaller scales, only the names of quarters are drawn.
const STREETS_ZOOM_MIN: u8 = 14;
const ZOOM_MAX: u8 = 18;

#[derive(Template)]
#[template(path = "public/tile.svg")]
struct Tile {
    sketch: Sketch,
}

/// The tile with this name; `None`: there is none.
pub(super) fn answer(app: &App, name: &str) -> Option<Answer> {
    let (zoom, x, y) = parse(name)?;
    let width = 2.0 * HALF * f64::from(1_u32 << zoom);
    let middle = [x, y].map(|it| (f64::from(it) * 2.0 + 1.0) * HALF);
    let project = |place: Coordinates| {
        let [across, down] = mercator(place);
        [across * width - middle[0], down * width - middle[1]]
    };
    let window = Window {
        project: &project,
        half: [HALF, HALF],
        has_streets: zoom >= STREETS_ZOOM_MIN,
        is_tile: true,
    };
    let index = app.snapshot.index();
    let tile = Tile {
        sketch: sketch::draw(&index.gazetteer, &window),
    };
    let text = tile.render().expect("writing to memory does not fail");
    let policy = HeaderValue::from_static("default-src 'none'; style-src 'unsafe-inline'");
    let answer = Answer::ok("image/svg+xml", text.into()).long_cached();
    Some(answer.with(CONTENT_SECURITY_POLICY, policy))
}

/// Zoom, column and row.
pub(super) fn parse(name: &str) -> Option<(u8, u32, u32)> {
    let mut numbers = name.strip_suffix(".svg")?.split('/');
    let zoom: u8 = numbers.next()?.parse().ok()?;
    let mut next = || numbers.next()?.parse::<u32>().ok();
    let (x, y) = (next()?, next()?);
    let is_tile = zoom <= ZOOM_MAX && x.max(y) < 1 << zoom && numbers.next().is_none();
    is_tile.then_some((zoom, x, y))
}

/// Where a place is on the map of the world, from 0 to 1 across and down.
fn mercator(place: Coordinates) -> [f64; 2] {
    [
        (place.longitude() + 180.0) / 360.0,
        (1.0 - place.latitude().to_radians().tan().asinh() / PI) / 2.0,
    ]
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;
    use crate::tests::{app, site, text};

    #[test]
    fn a_tile_shows_the_streets_and_quarters_in_it() {
        let app = app(vec![
            site(
                "1",
                "서울 동작구 노량진로 152 (노량진동)",
                Some((37.5134, 126.9427)),
                None,
            ),
            site(
                "2",
                "서울 동작구 노량진로 200 (노량진동)",
                Some((37.5134, 126.9480)),
                None,
            ),
        ]);
        let tile = |name: &str| text(answer(&app, name).unwrap());
        let here = tile("15/27938/12695.svg");
        assert!(
            here.contains("노량진로") && here.contains("노량진동"),
            "{here}"
        );
        assert!(!tile("12/3492/1586.svg").contains("노량진로"));
        assert!(!tile("15/27900/12695.svg").contains("노량진동"));
    }

    #[test]
    fn names_of_other_tiles_are_not_found() {
        for name in [
            "",
            "1/2",
            "1/0/0",
            "1/0/0/0.svg",
            "1/2/0.svg",
            "19/0/0.svg",
            "-1/0/0.svg",
            "300/0/0.svg",
        ] {
            assert_eq!(parse(name), None, "{name}");
        }
        assert_eq!(parse("1/1/0.svg"), Some((1, 1, 0)));
    }
}
