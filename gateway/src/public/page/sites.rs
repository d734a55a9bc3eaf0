//! The list of sites near a place.

use jiff::{Timestamp, tz::TimeZone};

use super::{
    params::degrees,
    words::{Lang, When},
};
use crate::{
    limits,
    public::search::Place,
    sites::{Level, Near, Shown, Site, SiteIndex, Stock, region, romanize::romanize},
};

/// A site and how much it has.
#[derive(Clone, Copy)]
pub(super) struct Nearby<'a> {
    pub(super) site: &'a Site,
    pub(super) distance_m: f64,
    pub(super) supply: Supply,
}

/// What a visitor can expect at a site.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Supply {
    /// `None`: the site has reported nothing, or nothing for a long time.
    pub(super) level: Option<Level>,
    /// `None`: the site has reported nothing, or only levels are public.
    pub(super) available: Option<u64>,
}

impl Supply {
    pub(super) fn is_in_stock(self) -> bool {
        self.level.is_some_and(Level::is_in_stock)
    }

    /// Its name in `page.css`.
    pub(super) fn class(self) -> &'static str {
        match self.level {
            Some(Level::Plenty) => "plenty",
            Some(Level::Some) => "some",
            Some(Level::Few) => "few",
            Some(Level::Empty | Level::Break) | None => "none",
        }
    }
}

/// What all rows of a page have in common.
pub(super) struct Context<'a> {
    pub(super) shown: &'a Shown,
    /// The time of the ledger, Unix milliseconds.
    pub(super) now_ms: i64,
    pub(super) lang: Lang,
}

/// A site in the list.
pub(super) struct Row {
    pub(super) class: &'static str,
    /// Opens the map of an Android phone. `page.js` replaces it elsewhere.
    pub(super) route: String,
    /// `latitude,longitude`.
    pub(super) place: String,
    /// Empty if only the level is public.
    pub(super) number: String,
    pub(super) level: &'static str,
    pub(super) name: String,
    pub(super) distance: String,
    pub(super) address: String,
    /// The last sale and the last delivery.
    pub(super) facts: Vec<String>,
    pub(super) notes: Vec<String>,
}

/// The sites around a place, nearest first. If none of them has stock, the circle grows until one has.
pub(super) fn around<'a>(
    index: &'a SiteIndex,
    place: Place,
    context: &Context<'_>,
) -> Vec<Nearby<'a>> {
    let mut radius_m = place.radius_m;
    loop {
        let near = index.places.within(place.centre, radius_m);
        let nearby = |near: &Near| {
            let site: &Site = index.site(near.site);
            Nearby {
                site,
                distance_m: near.distance_m,
                supply: context.supply(site),
            }
        };
        let sites: Vec<Nearby<'_>> = near.iter().map(nearby).collect();
        let has_stock = sites.iter().any(|it| it.supply.is_in_stock());
        if has_stock || radius_m >= limits::PUBLIC_RADIUS_M_MAX {
            // Far away, only sites with stock are of interest.
            let is_listed =
                |it: &Nearby<'_>| it.supply.is_in_stock() || it.distance_m <= place.radius_m;
            return sites.into_iter().filter(is_listed).collect();
        }
        radius_m = (radius_m * 4.0).min(limits::PUBLIC_RADIUS_M_MAX);
    }
}

impl Context<'_> {
    pub(super) fn supply(&self, site: &Site) -> Supply {
        let state = site.state();
        let stock = state.stock(self.shown.product);
        let reported = stock.filter(|stock| stock.is_reported());
        let is_recent = |stock: &&Stock| {
            self.now_ms.saturating_sub(stock.updated_at_ms) < limits::PAGE_STOCK_KNOWN_MS
        };
        let level = state.level(stock);
        let is_known = reported.filter(is_recent).is_some() || level == Some(Level::Break);
        Supply {
            level: level.filter(|_| is_known),
            available: stock.and_then(|stock| stock.available),
        }
    }

    /// The row of a site that has coordinates.
    pub(super) fn row(&self, nearby: &Nearby<'_>) -> Row {
        let Nearby {
            site,
            distance_m,
            supply,
        } = nearby;
        let place = site.profile.coordinates.map(degrees).unwrap_or_default();
        let state = site.state();
        let stock = state.stock(self.shown.product);
        let held = stock.and_then(|stock| stock.held).unwrap_or(0);
        let sold = stock.and_then(|stock| stock.last_sold_ms);
        let delivered = stock.and_then(|stock| stock.last_received_ms);
        let sold = sold
            .and_then(|at| self.when(at))
            .map(|it| self.lang.sold(it));
        let delivered = delivered.and_then(|at| self.when(at));
        let delivered = delivered.map(|it| self.lang.delivered(it));
        let notice = Some(state.notice.clone()).filter(|notice| !notice.is_empty());
        let reserved = (held > 0).then(|| self.lang.reserved(held));
        let address = short_address(&site.profile.address);
        Row {
            class: supply.class(),
            route: format!("geo:{place}?q={place}"),
            place,
            number: match supply.available {
                Some(available) if supply.level != Some(Level::Break) => available.to_string(),
                None if supply.is_in_stock() => String::new(),
                _ => "–".to_owned(),
            },
            level: self.lang.level(supply.level),
            name: site.profile.name.clone(),
            distance: self.lang.distance(*distance_m),
            address: match self.lang {
                Lang::Korean => address,
                Lang::English => romanize(&address),
            },
            facts: sold.into_iter().chain(delivered).collect(),
            notes: notice.into_iter().chain(reserved).collect(),
        }
    }

    /// `None`: beyond the calendar.
    fn when(&self, at_ms: i64) -> Option<When> {
        let minutes = self.now_ms.saturating_sub(at_ms) / 60_000;
        if (0..60).contains(&minutes) {
            return Some(When::Minutes(minutes));
        }
        let (at, now) = (
            local(at_ms, &self.shown.zone)?,
            local(self.now_ms, &self.shown.zone)?,
        );
        Some(match at.date() == now.date() {
            true => When::Today(at.strftime("%H:%M").to_string()),
            false => When::On(at.date()),
        })
    }
}

pub(super) fn local(unix_ms: i64, zone: &TimeZone) -> Option<jiff::civil::DateTime> {
    let time = Timestamp::from_millisecond(unix_ms).ok()?;
    Some(zone.to_datetime(time))
}

/// The street and the number: what a visitor who is in the right district needs.
fn short_address(address: &str) -> String {
    let before = address.split('(').next().unwrap_or_default();
    let is_area = |word: &&str| {
        region::split(word).is_some()
            || (word.ends_with(['시', '군', '구']) && word.chars().count() > 1)
    };
    let words: Vec<&str> = before.split_whitespace().skip_while(is_area).collect();
    words.join(" ").trim_end_matches([',', ' ']).to_owned()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use quorate_proto::site::Coordinates;

    use super::*;
    use crate::public::{
        app::App,
        page::map,
        tests::{app, app_showing, at, site, stock},
    };

    const HERE: (f64, f64) = (37.5135, 126.942);

    fn place() -> Place {
        Place::around(Coordinates::new(HERE.0, HERE.1).unwrap())
    }

    fn list(app: &App, now: &str, lang: Lang) -> Vec<Row> {
        let (index, shown) = (app.snapshot.index(), app.snapshot.shown());
        let context = Context {
            shown: &shown,
            now_ms: at(now),
            lang,
        };
        let sites = around(&index, place(), &context);
        sites.iter().map(|it| context.row(it)).collect()
    }

    #[test]
    fn a_row_says_how_many_and_since_when() {
        let mut stock = stock(58, 8);
        stock.last_sold_ms = Some(at("2020-03-10T21:29:10"));
        let mut shop = site(
            "1",
            "서울특별시 동작구 노량진로 152, (노량진동)",
            Some(HERE),
            Some(stock),
        );
        shop.notice = "13:00부터 판매".into();
        let app = app(vec![shop]);
        let row = &list(&app, "2020-03-10T21:30:30", Lang::Korean)[0];
        assert_eq!((&*row.number, row.level, row.class), ("50", "보통", "some"));
        assert_eq!(
            (&*row.distance, &*row.address),
            ("걸어서 1분", "노량진로 152")
        );
        assert_eq!(row.facts, ["1분 전 판매", "11:36 들어옴"]);
        assert_eq!(row.notes, ["13:00부터 판매", "번호표로 8개 예약됨"]);
        let row = &list(&app, "2020-03-10T23:00:00", Lang::English)[0];
        assert_eq!(row.address, "Noryangjin-ro 152");
        assert_eq!(row.facts, ["Sold 21:29", "Delivered 11:36"]);
    }

    #[test]
    fn with_levels_only_rows_and_pins_have_a_word() {
        let app = app_showing(
            vec![site("1", "서울 중구", Some(HERE), Some(stock(58, 8)))],
            true,
        );
        let (index, shown) = (app.snapshot.index(), app.snapshot.shown());
        let context = Context {
            shown: &shown,
            now_ms: at("2020-03-10T21:30:30"),
            lang: Lang::English,
        };
        let sites = around(&index, place(), &context);
        let row = context.row(&sites[0]);
        assert_eq!((&*row.number, row.level, row.notes.len()), ("", "Some", 0));
        let map = map::draw(&index, place(), &sites, &context);
        assert_eq!(map.pins[0].label, "Some");
    }

    #[test]
    fn stock_that_has_not_changed_for_a_day_is_not_sure() {
        let app = app(vec![site("1", "서울 중구", Some(HERE), Some(stock(58, 0)))]);
        let row = |now| list(&app, now, Lang::Korean).remove(0);
        assert_eq!(row("2020-03-11T21:29:00").level, "보통");
        let old = row("2020-03-11T21:31:00");
        assert_eq!((old.level, old.class), ("확인 안 됨", "none"));
        assert_eq!(old.facts, ["3월 10일 판매", "3월 10일 들어옴"]);
    }

    #[test]
    fn the_circle_grows_until_a_site_has_stock() {
        let far = Some((37.53, 126.942));
        let app = app(vec![
            site("1", "서울 중구", Some(HERE), Some(stock(1, 0))),
            site("2", "서울 중구", far, Some(stock(100, 0))),
            site("3", "서울 중구", Some((38.2, 126.942)), Some(stock(100, 0))),
        ]);
        let names: Vec<String> = list(&app, "2020-03-10T21:30:30", Lang::Korean)
            .into_iter()
            .map(|row| row.name)
            .collect();
        assert_eq!(names, ["약국 1", "약국 2"]);
    }
}
