//! The page for everybody: who may buy today, where it is in stock nearby, and how many are left.
//!
//! The answer is written here as HTML, its map included, so it needs no script and is readable after one small packet.
//! The templates are in `gateway/web/public`. `page.js` keeps the answer up to date. `/embed` is a list for other sites.

mod files;
mod map;
mod params;
mod sites;
mod sketch;
mod tiles;
mod words;

use std::sync::Arc;

use askama::Template;
use http::{
    HeaderMap, HeaderValue,
    header::{CONTENT_SECURITY_POLICY, REFERRER_POLICY},
};

use super::{
    app::App,
    search::{self, Found, Place},
};
use crate::{
    config::MapTiles,
    http::{answer::Answer, etag::Tag},
    limits,
    sites::{Shown, SiteIndex, region},
};
use map::Map;
use params::{Near, Params, degrees};
use sites::{Context, Nearby, Row};
use words::{Phrase, Words};

const HTML: &str = "text/html; charset=utf-8";

/// Reads the parameters of the page and the names of tiles, for [`crate::decoders`].
pub(crate) fn read(target: &str) {
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    let _ = Params::read(Some(query)).link("/");
    let _ = path.strip_prefix(tiles::PREFIX).and_then(tiles::parse);
}

/// Answers one of the page's paths; `None`: it is none.
pub(super) fn answer(
    app: &App,
    path: &str,
    query: Option<&str>,
    headers: &HeaderMap,
) -> Option<Answer> {
    let body = match path {
        "/" => View::new(app, Params::read(query)).page(),
        "/embed" => View::new(app, Params::read(query)).embedded(),
        "/api" => render(&Api {
            files: &files::ASSETS,
        }),
        _ => {
            return match path.strip_prefix(tiles::PREFIX) {
                Some(name) => tiles::answer(app, name),
                None => files::answer(path, query),
            };
        }
    };
    let answer = Tag::of(0, &body).answer(headers, || Answer::ok(HTML, body));
    Some(
        answer
            .with(CONTENT_SECURITY_POLICY, policy(app, path))
            // The address of the page says where its visitor is.
            .with(REFERRER_POLICY, HeaderValue::from_static("no-referrer")),
    )
}

/// Names and notices are written by sites; no script in them may run.
fn policy(app: &App, path: &str) -> HeaderValue {
    let tiles = app.tiles.as_ref().map_or("", MapTiles::origin);
    let style = &*files::STYLE_SOURCE;
    let framed_by = if path == "/embed" { "*" } else { "'none'" };
    let policy = format!(
        "default-src 'none'; script-src 'self'; style-src 'self' {style}; img-src 'self' data: {tiles}; \
         connect-src 'self'; base-uri 'none'; form-action 'self'; frame-ancestors {framed_by}; \
         require-trusted-types-for 'script'; trusted-types default"
    );
    HeaderValue::from_str(&policy).expect("the address of the tiles is ASCII")
}

fn render(template: &impl Template) -> Vec<u8> {
    let text = template.render();
    text.expect("writing to memory does not fail").into()
}

#[derive(Template)]
#[template(path = "public/api.html")]
struct Api {
    files: &'static files::Assets,
}

#[derive(Template)]
#[template(path = "public/page.html", blocks = ["answer"])]
struct Page {
    words: &'static Words,
    files: &'static files::Assets,
    title: String,
    home: String,
    /// The same page in the other language.
    other_lang: String,
    /// The name of the product.
    product: String,
    product_id: String,
    rule: Option<RuleLine>,
    query: String,
    /// Fields that a new search keeps.
    kept: Vec<(&'static str, String)>,
    asks_for_name: bool,
    heading: Phrase,
    hint: Option<&'static str>,
    age: Age,
    /// `latitude,longitude` of the middle of the map.
    place: String,
    map: Option<Map>,
    tiles: MapTiles,
    choices: Option<Vec<Link>>,
    chips: Option<Vec<Link>>,
    rows: Vec<Row>,
    more: Option<Link>,
}

#[derive(Template)]
#[template(path = "public/embed.html", blocks = ["answer"])]
struct Embedded {
    words: &'static Words,
    files: &'static files::Assets,
    title: String,
    /// The page with the same search.
    page: String,
    heading: Phrase,
    age: Age,
    rows: Vec<Row>,
}

/// The first line: whose day it is, and how many.
struct RuleLine {
    day: String,
    parts: Vec<Phrase>,
}

/// How old the answer is.
struct Age {
    is_old: bool,
    lag_seconds: u64,
    /// From when it is old. The page's script counts on.
    old_seconds: u64,
    text: String,
}

struct Link {
    text: String,
    href: String,
    is_on: bool,
}

/// What a search leads to.
enum Answered<'a> {
    /// The search names no place, or several.
    Choices {
        heading: Phrase,
        names: Vec<String>,
    },
    NotFound(Phrase),
    Sites {
        place: Place,
        sites: Vec<Nearby<'a>>,
    },
}

/// A request and what all parts of its answer need.
struct View<'a> {
    app: &'a App,
    params: Params,
    shown: Shown,
    now_ms: i64,
    index: Arc<SiteIndex>,
}

impl<'a> View<'a> {
    fn new(app: &'a App, params: Params) -> View<'a> {
        let shown = params.product.and_then(|product| app.shown_as(product));
        View {
            shown: shown.unwrap_or_else(|| app.snapshot.shown()),
            now_ms: app.now_ms(),
            index: app.snapshot.index(),
            app,
            params,
        }
    }

    fn words(&self) -> &'static Words {
        self.params.lang.words()
    }

    fn context(&self) -> Context<'_> {
        Context {
            shown: &self.shown,
            now_ms: self.now_ms,
            lang: self.params.lang,
        }
    }

    fn answered(&self) -> Answered<'_> {
        let lang = self.params.lang;
        let place = match self.params.near {
            Some(Near::Place(centre)) => Found::Place(Place::around(centre)),
            _ if self.params.query.is_empty() => {
                let regions =
                    region::all().filter(|it| self.index.gazetteer.districts(it).next().is_some());
                Found::Several(regions.map(str::to_owned).collect())
            }
            _ => search::find(&self.index, &self.app.landmarks, &self.params.query),
        };
        match place {
            Found::Place(place) => Answered::Sites {
                sites: sites::around(&self.index, place, &self.context()),
                place,
            },
            Found::Several(names) => Answered::Choices {
                heading: lang.which(&self.params.query),
                names,
            },
            Found::Nothing => Answered::NotFound(lang.not_found(&self.params.query)),
        }
    }

    /// "In stock at 6 places nearby", or where the nearest is.
    fn heading(&self, place: Place, sites: &[Nearby<'_>]) -> Phrase {
        let lang = self.params.lang;
        let mut stocked = sites.iter().filter(|it| it.supply.is_in_stock());
        let inside = |it: &&Nearby<'_>| it.distance_m <= place.radius_m;
        match stocked.clone().filter(inside).count() {
            0 => match stocked.next() {
                Some(nearest) => lang.nearest_is(place.radius_m, nearest.distance_m),
                None => lang.nowhere(),
            },
            count => lang.in_stock_at(count),
        }
    }

    fn rows(&self, sites: &[Nearby<'_>], all: bool, max: usize) -> Vec<Row> {
        let context = self.context();
        let (stocked, others): (Vec<&Nearby<'_>>, Vec<_>) =
            sites.iter().partition(|it| it.supply.is_in_stock());
        let others = others.into_iter().filter(|_| all);
        let listed = stocked.into_iter().chain(others).take(max);
        listed.map(|it| context.row(it)).collect()
    }

    fn age(&self) -> Age {
        let lang = self.params.lang;
        // In steps, so that an unchanged answer keeps its tag.
        let lag_seconds = self.app.freshness().lag_ms.unwrap_or(0) / 10_000 * 10;
        let is_old = lag_seconds > limits::PAGE_OLD_SECONDS;
        let time = sites::local(self.now_ms, &self.shown.zone);
        let time = time.map_or_else(String::new, |time| time.strftime("%H:%M").to_string());
        Age {
            is_old,
            lag_seconds,
            old_seconds: limits::PAGE_OLD_SECONDS,
            text: match is_old {
                true => lang.is_old(lag_seconds.div_ceil(60)),
                false => lang.checked_at(&time),
            },
        }
    }

    fn rule(&self) -> Option<RuleLine> {
        let today = self.app.today(self.shown.product?)?;
        Some(RuleLine {
            day: self.params.lang.today(today.date.weekday()),
            parts: self.params.lang.rule(&today),
        })
    }

    fn link(&self, change: impl FnOnce(&mut Params)) -> String {
        let mut params = self.params.clone();
        change(&mut params);
        params.link("/")
    }

    /// The product, and the place if it has a name.
    fn title(&self) -> String {
        let product = self.product();
        match self.params.query.as_str() {
            "" => product,
            place => format!("{place} · {product}"),
        }
    }

    fn product(&self) -> String {
        let mut products = self.app.products().into_iter();
        let shown = products.find(|(id, _)| Some(*id) == self.shown.product);
        shown.map_or_else(String::new, |(_, name)| name)
    }

    fn chips(&self) -> Vec<Link> {
        let only = Link {
            text: self.words().in_stock_only.to_owned(),
            href: self.link(|params| params.all = !params.all),
            is_on: !self.params.all,
        };
        let products = self.app.products();
        let products = products.into_iter().map(|(id, name)| Link {
            href: self.link(|params| params.product = Some(id)),
            is_on: Some(id) == self.shown.product,
            text: name,
        });
        let products: Vec<Link> = products.collect();
        let products = products.into_iter();
        let is_choice = products.len() > 1;
        std::iter::once(only)
            .chain(products.filter(|_| is_choice))
            .collect()
    }

    /// The whole page, or only its answer.
    fn written(&self, page: &impl Template, answer: &impl Template) -> Vec<u8> {
        match self.params.only_answer {
            true => render(answer),
            false => render(page),
        }
    }

    fn page(&self) -> Vec<u8> {
        let lang = self.params.lang;
        let is_complete = self.app.freshness().is_complete();
        let mut page = Page {
            words: self.words(),
            files: &files::ASSETS,
            title: self.title(),
            home: self.link(|params| {
                params.query.clear();
                (params.near, params.all) = (None, false);
            }),
            other_lang: self.link(|params| params.lang = lang.other()),
            product: self.product(),
            product_id: self
                .shown
                .product
                .map_or_else(String::new, |it| it.to_string()),
            rule: self.rule(),
            query: self.params.query.clone(),
            kept: self.params.kept(),
            asks_for_name: self.params.near == Some(Near::Unknown),
            heading: lang.nowhere(),
            hint: (!is_complete).then(|| lang.is_incomplete()),
            age: self.age(),
            place: String::new(),
            map: None,
            tiles: self.app.tiles.clone().unwrap_or_else(|| MapTiles {
                url: format!("{}{{z}}/{{x}}/{{y}}.svg", tiles::PREFIX),
                source: self.words().map_source.to_owned(),
            }),
            choices: None,
            chips: None,
            rows: Vec::new(),
            more: None,
        };
        match self.answered() {
            Answered::NotFound(heading) => {
                page.heading = heading;
                page.hint = page.hint.or_else(|| Some(lang.try_another()));
            }
            Answered::Choices { heading, names } => {
                page.heading = heading;
                let link = |name: String| Link {
                    href: self.link(|params| params.query.clone_from(&name)),
                    text: lang.place_name(name),
                    is_on: false,
                };
                page.choices = Some(names.into_iter().map(link).collect());
            }
            Answered::Sites { place, sites } => {
                page.heading = self.heading(place, &sites);
                page.place = degrees(place.centre);
                page.map = Some(map::draw(&self.index, place, &sites, &self.context()));
                page.chips = Some(self.chips());
                page.rows = self.rows(&sites, self.params.all, limits::PAGE_SITES_MAX);
                let empty = sites.iter().filter(|it| !it.supply.is_in_stock()).count();
                page.more = (empty > 0 && !self.params.all).then(|| Link {
                    text: lang.show_empty(empty),
                    href: self.link(|params| params.all = true),
                    is_on: false,
                });
            }
        }
        self.written(&page, &page.as_answer())
    }

    fn embedded(&self) -> Vec<u8> {
        let (heading, rows) = match self.answered() {
            Answered::Choices { heading, .. } | Answered::NotFound(heading) => {
                (heading, Vec::new())
            }
            Answered::Sites { place, sites } => {
                let rows = self.rows(&sites, false, limits::PAGE_EMBEDDED_SITES_MAX);
                (self.heading(place, &sites), rows)
            }
        };
        let page = Embedded {
            words: self.words(),
            files: &files::ASSETS,
            title: self.title(),
            page: self.link(|_| {}),
            heading,
            age: self.age(),
            rows,
        };
        self.written(&page, &page.as_answer())
    }
}

#[cfg(test)]
mod tests;
