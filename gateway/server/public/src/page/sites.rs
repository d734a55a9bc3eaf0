//! A site in the list: what a visitor can expect there, and its row.

use jiff::{Timestamp, tz::TimeZone};
use quorate_gateway_view::sites::{
    Level, Shown, Site, plane::distance_m, region, romanize::romanize, spelling::is_korean,
};

use super::{language::Language, params::degrees, words::When};
use crate::{limits, search::Place};

/// A site and how much it has.
#[derive(Clone, Copy)]
pub(super) struct Nearby<'a> {
    pub(super) site: &'a Site,
    /// `None`: it has no coordinates.
    pub(super) distance_m: Option<f64>,
    pub(super) supply: Supply,
}

/// What a visitor can expect at a site.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Supply {
    /// As last reported; `None`: the site has reported nothing.
    pub(super) level: Option<Level>,
    /// Whole units, rounded down; `None`: the site has reported nothing.
    pub(super) available: Option<u64>,
    /// Whether that was so long ago that it may no longer be true.
    is_old: bool,
}

/// Whether a visit is worth it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outlook {
    InStock,
    /// It had stock at its last report, which is old: a shop that was closed on Sunday.
    HadStock,
    Unknown,
    /// It has reported that it has none, or does not sell.
    None,
}

impl Supply {
    pub(super) fn outlook(self) -> Outlook {
        match (self.level, self.is_old) {
            (Some(Level::Break), _) | (Some(Level::Empty), false) => Outlook::None,
            (None, _) | (Some(Level::Empty), true) => Outlook::Unknown,
            (Some(_), false) => Outlook::InStock,
            (Some(_), true) => Outlook::HadStock,
        }
    }

    /// Whether it had stock at its last report, however old that is.
    pub(super) fn may_have_stock(self) -> bool {
        self.level.is_some_and(Level::is_in_stock)
    }

    /// The level, unless it is too old to be sure.
    pub(super) fn sure_level(self) -> Option<Level> {
        self.level
            .filter(|level| !self.is_old || *level == Level::Break)
    }

    /// Its name in `page.css`.
    pub(super) fn class(self) -> &'static str {
        match self.sure_level() {
            Some(Level::Plenty) => "plenty",
            Some(Level::Some) => "some",
            Some(Level::Few) => "few",
            Some(Level::Empty | Level::Break) => "none",
            None => "unsure",
        }
    }
}

/// What all rows of a page have in common.
pub(super) struct Context<'a> {
    pub(super) shown: &'a Shown,
    /// The time of the ledger, Unix milliseconds.
    pub(super) now_ms: i64,
    pub(super) language: Language<'a>,
}

/// A site in the list.
pub(super) struct Row {
    pub(super) class: &'static str,
    /// Opens the map of an Android phone. `page.js` replaces it elsewhere.
    pub(super) route: String,
    /// `latitude,longitude`; empty if it has no coordinates.
    pub(super) place: String,
    /// Its whole address if it has no coordinates, for a map to search for.
    pub(super) sought: String,
    pub(super) number: String,
    /// Of `number`; empty for pieces, and if that is no quantity.
    pub(super) unit: String,
    pub(super) level: String,
    pub(super) name: String,
    pub(super) is_name_korean: bool,
    pub(super) distance: String,
    pub(super) address: String,
    /// Its type if the program names it; the last delivery, or the last report if that is old.
    pub(super) facts: Vec<String>,
    pub(super) notes: Vec<String>,
}

impl Context<'_> {
    /// Stock that has not changed since this instant is not sure, Unix milliseconds. It moves in steps, so that an unchanged
    /// page keeps its tag.
    pub(super) fn sure_since_ms(&self) -> i64 {
        let since_ms = self.now_ms.saturating_sub(limits::PAGE_STOCK_KNOWN_MS);
        since_ms.saturating_sub(since_ms.rem_euclid(limits::PUBLIC_TIME_STEP_MS))
    }

    pub(super) fn supply(&self, site: &Site) -> Supply {
        let state = site.state();
        let stock = state.stock(self.shown.product);
        Supply {
            level: state.level(stock),
            available: stock.and_then(|stock| stock.available),
            is_old: stock.is_some_and(|stock| stock.updated_at_ms < self.sure_since_ms()),
        }
    }

    /// A site as seen from a place.
    pub(super) fn nearby<'a>(&self, site: &'a Site, from: Option<Place>) -> Nearby<'a> {
        let ends = from.zip(site.profile.coordinates);
        Nearby {
            site,
            distance_m: ends.map(|(from, to)| distance_m(from.centre, to)),
            supply: self.supply(site),
        }
    }

    pub(super) fn row(&self, nearby: &Nearby<'_>) -> Row {
        let Nearby {
            site,
            distance_m,
            supply,
        } = nearby;
        let place = site.profile.coordinates.map(degrees).unwrap_or_default();
        let state = site.state();
        let stock = state.stock(self.shown.product);
        let (words, unit) = (self.language.words, self.shown.scale.unit.as_deref());
        let held = stock.and_then(|stock| stock.held);
        let delivered = stock.and_then(|stock| stock.last_received_ms);
        let delivered = delivered.and_then(|at| self.when(at));
        let delivered = delivered.map(|it| words.happened(&words.delivered, it));
        let notice = Some(state.notice.clone()).filter(|notice| !notice.is_empty());
        let reserved = held.filter(|held| *held > 0).map(|held| {
            words
                .reserved
                .with(&[("amount", &self.language.quantity(held, unit))])
        });
        let reported = stock.filter(|it| it.is_reported() && supply.is_old);
        let reported = reported.and_then(|it| local(it.updated_at_ms, &self.shown.zone));
        let reported = reported.map(|it| words.last_report(it.date(), supply.level));
        let (address, sought, route) = if place.is_empty() {
            let whole = &site.profile.address;
            let escaped: String = form_urlencoded::byte_serialize(whole.as_bytes()).collect();
            (whole.clone(), whole.clone(), format!("geo:0,0?q={escaped}"))
        } else {
            let short = short_address(&site.profile.address);
            (short, String::new(), format!("geo:{place}?q={place}"))
        };
        let is_counted = supply.available.is_some()
            && supply.outlook() != Outlook::Unknown
            && supply.level != Some(Level::Break);
        let kind = self
            .language
            .name(|it| &it.site_types, site.profile.site_type);
        let times = reported.or(delivered);
        // Minutes on foot are of no use to somebody who needs fuel.
        let distance = |distance_m| {
            if self.shown.scale.is_exact {
                words.length(distance_m)
            } else {
                words.distance(distance_m)
            }
        };
        Row {
            class: supply.class(),
            route,
            place,
            sought,
            number: match (supply.outlook(), supply.available) {
                (Outlook::Unknown, _) => "?".to_owned(),
                _ if supply.level == Some(Level::Break) => "–".to_owned(),
                (_, Some(available)) => words.number(&available.to_string()),
                (_, None) => "–".to_owned(),
            },
            unit: self
                .language
                .unit(
                    &supply.available.unwrap_or(0).to_string(),
                    unit.filter(|_| is_counted),
                )
                .unwrap_or_default(),
            level: words.level(supply.sure_level()).to_owned(),
            name: site.profile.name.clone(),
            is_name_korean: is_korean(&site.profile.name),
            distance: distance_m.map_or_else(|| words.not_on_the_map.to_string(), distance),
            address: if words.romanizes(&address) {
                romanize(&address)
            } else {
                address
            },
            facts: kind.map(str::to_owned).into_iter().chain(times).collect(),
            notes: notice.into_iter().chain(reserved).collect(),
        }
    }

    /// `None`: beyond the calendar.
    fn when(&self, at_ms: i64) -> Option<When> {
        let minutes = self.now_ms.saturating_sub(at_ms) / 60_000;
        if (0..60).contains(&minutes) {
            return Some(When::Minutes(minutes.unsigned_abs()));
        }
        let (at, now) = (
            local(at_ms, &self.shown.zone)?,
            local(self.now_ms, &self.shown.zone)?,
        );
        Some(if at.date() == now.date() {
            When::Today(at.strftime("%H:%M").to_string())
        } else {
            When::On(at.date())
        })
    }
}

pub(super) fn local(unix_ms: i64, zone: &TimeZone) -> Option<jiff::civil::DateTime> {
    let time = Timestamp::from_millisecond(unix_ms).ok()?;
    Some(zone.to_datetime(time))
}

/// The street and the number of a Korean address: what a visitor who is in the right district needs. Others stay whole.
fn short_address(address: &str) -> String {
    if !is_korean(address) {
        return address.to_owned();
    }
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
    use crate::{
        app::App,
        page::{Texts, surroundings::Surroundings},
        search::Found,
        tests::{app, at, site, stock},
    };

    const HERE: (f64, f64) = (37.5135, 126.942);

    fn place() -> Place {
        Place::around(Coordinates::new(HERE.0, HERE.1).unwrap())
    }

    fn around<'a>(
        index: &'a quorate_gateway_view::sites::SiteIndex,
        context: &Context<'_>,
    ) -> Surroundings<'a> {
        Surroundings::new(
            index,
            &Found::at("", place().centre).chosen.unwrap(),
            context,
        )
    }

    fn language(tag: &str) -> Language<'static> {
        Language::find(&Language::all_of(None, Texts::shipped()), tag).unwrap()
    }

    fn list(app: &App, now: &str, tag: &str) -> Vec<Row> {
        let (index, shown) = (app.snapshot.index(), app.snapshot.shown());
        let context = Context {
            shown: &shown,
            now_ms: at(now),
            language: language(tag),
        };
        let sites = around(&index, &context);
        sites.listed(true).map(|it| context.row(it)).collect()
    }

    #[test]
    fn a_row_says_how_many_and_since_when() {
        let mut shop = site(
            "1",
            "서울특별시 동작구 노량진로 152, (노량진동)",
            Some(HERE),
            Some(stock(68, 12)),
        );
        shop.notice = "13:00부터 판매".into();
        let app = app(vec![shop]);
        let row = &list(&app, "2020-03-10T21:30:30", "ko")[0];
        assert_eq!(
            (&*row.number, &*row.level, row.class),
            ("50", "보통", "some")
        );
        assert_eq!(
            (&*row.distance, &*row.address),
            ("걸어서 1분", "노량진로 152")
        );
        assert_eq!(row.facts, ["11:36 들어옴"]);
        assert_eq!(row.notes, ["13:00부터 판매", "번호표로 10개 예약됨"]);
        let row = &list(&app, "2020-03-10T23:00:00", "en")[0];
        assert_eq!(row.address, "Noryangjin-ro 152");
        assert_eq!(row.facts, ["Delivered 11:36"]);
    }

    #[test]
    fn stock_that_has_not_changed_for_a_day_is_not_sure() {
        let app = app(vec![site("1", "서울 중구", Some(HERE), Some(stock(58, 0)))]);
        let row = |now| list(&app, now, "ko").remove(0);
        assert_eq!(row("2020-03-11T20:59:00").level, "보통");
        let old = row("2020-03-11T22:01:00");
        assert_eq!((&*old.level, old.class), ("확인 안 됨", "unsure"));
        assert_eq!(old.facts, ["3월 10일 마지막 소식: 보통"]);
    }

    #[test]
    fn the_circle_grows_until_a_site_has_stock() {
        let far = Some((37.53, 126.942));
        let app = app(vec![
            site("1", "서울 중구", Some(HERE), Some(stock(1, 0))),
            site("2", "서울 중구", far, Some(stock(100, 0))),
            site("3", "서울 중구", Some((38.2, 126.942)), Some(stock(100, 0))),
        ]);
        let names: Vec<String> = list(&app, "2020-03-10T21:30:30", "ko")
            .into_iter()
            .map(|row| row.name)
            .collect();
        assert_eq!(names, ["약국 2", "약국 1"]);
    }
}
