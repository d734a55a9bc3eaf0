//! The page for everybody: who may buy today, where it is in stock nearby, and how many are left.
//!
//! The answer is written here as HTML, its map included, so it needs no script and is readable after one small packet.
//! The templates are in `gateway/web/public`. `page.js` keeps the answer up to date. `/embed` is a list for other sites.

mod files;
mod map;
mod params;
mod sites;
mod sketch;
mod surroundings;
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
    offers::{Offer, Wanted},
    search::{self, Found},
};
use crate::{
    config::MapTiles,
    http::{answer::Answer, etag::Tag},
    limits,
    sites::{Shown, SiteIndex, region},
};
use map::Map;
use params::{Near, Params, degrees};
use sites::{Context, Row};
use surroundings::Surroundings;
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
    /// The id of its program.
    program: String,
    /// All products, if there is a choice.
    offers: Vec<Link>,
    rule: Option<RuleLine>,
    query: String,
    /// Fields that a new search keeps.
    kept: Vec<(&'static str, String)>,
    asks_for_name: bool,
    said: Said,
    age: Age,
    /// `latitude,longitude` of the middle of the map.
    place: String,
    map: Option<Map>,
    tiles: MapTiles,
    /// The places to choose from, if the search has chosen none.
    choices: Vec<Link>,
    /// Other places than the chosen one.
    alternatives: Vec<Link>,
    in_stock_only: Option<Link>,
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
    said: Said,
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

/// The answer in words.
struct Said {
    /// The place that the search has chosen; empty if there is none.
    place: String,
    heading: Phrase,
    hints: Vec<String>,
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
        let shown = app.shown_for(params.wanted);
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

    fn found(&self) -> Found {
        match self.params.near {
            Some(Near::Place(centre)) => Found::at("", centre),
            _ if self.params.query.is_empty() => {
                let regions = region::all().filter(|it| !self.index.areas.sites(it).is_empty());
                Found {
                    alternatives: regions.map(str::to_owned).collect(),
                    ..Found::default()
                }
            }
            _ => search::find(&self.index, &self.app.landmarks, &self.params.query),
        }
    }

    fn surroundings(&self, found: &Found) -> Option<Surroundings<'_>> {
        let chosen = found.chosen.as_ref()?;
        Some(Surroundings::new(&self.index, chosen, &self.context()))
    }

    fn said(&self, found: &Found, sites: Option<&Surroundings<'_>>) -> Said {
        let (lang, typed) = (self.params.lang, &self.params.query);
        let is_complete = self.app.freshness().is_complete();
        let mut hints = Vec::new();
        let heading = match sites {
            // The sites that are missing may have stock.
            Some(sites) if !is_complete && sites.is_sold_out() => lang.not_known_yet(),
            Some(sites) => sites.heading(lang),
            None if found.alternatives.is_empty() && !typed.is_empty() => {
                hints.push(lang.try_another().to_owned());
                lang.not_found(typed)
            }
            None if found.is_guess => {
                hints.push(lang.try_similar().to_owned());
                lang.not_found(typed)
            }
            None => lang.which(typed),
        };
        let chosen = found.chosen.as_ref();
        let is_rough = chosen.is_some_and(|it| it.is_rough && it.place.is_some());
        hints.extend((found.is_guess && chosen.is_some()).then(|| lang.is_guess(typed)));
        hints.extend(is_rough.then(|| self.words().is_rough.to_owned()));
        hints.extend((!is_complete).then(|| lang.is_incomplete().to_owned()));
        Said {
            place: chosen.map_or_else(String::new, |it| lang.place_name(it.name.clone())),
            heading,
            hints,
        }
    }

    fn rows(&self, sites: Option<&Surroundings<'_>>, all: bool, max: usize) -> Vec<Row> {
        let context = self.context();
        let listed = sites.into_iter().flat_map(|it| it.listed(all));
        listed.take(max).map(|it| context.row(it)).collect()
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
        let today = self.app.today(&self.shown)?;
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
        let name = || {
            let view = self.app.directory.view()?;
            let program = view.program(&self.shown.program?)?;
            let product = self.shown.product?;
            Some(Offer { program, product }.name())
        };
        name().unwrap_or_default()
    }

    /// A link to each product of each program; none if there is only one.
    fn offers(&self) -> Vec<Link> {
        let Some(view) = self.app.directory.view() else {
            return Vec::new();
        };
        let has_one_program = view.programs().len() == 1;
        let link = |offer: Offer<'_>| {
            let (program, name) = (offer.program.id(), offer.name());
            let wanted = Wanted {
                program: (!has_one_program).then_some(program),
                product: Some(offer.product),
            };
            Link {
                href: self.link(|params| params.wanted = wanted),
                is_on: (Some(program), wanted.product) == (self.shown.program, self.shown.product),
                text: if has_one_program || name == program.as_str() {
                    name
                } else {
                    format!("{name} · {program}")
                },
            }
        };
        let offers = view.programs_default_first().flat_map(Offer::all_of);
        let links: Vec<Link> = offers.map(link).collect();
        if links.len() > 1 { links } else { Vec::new() }
    }

    fn places(&self, names: &[String]) -> Vec<Link> {
        let link = |name: &String| Link {
            href: self.link(|params| params.query.clone_from(name)),
            text: self.params.lang.place_name(name.clone()),
            is_on: false,
        };
        names.iter().map(link).collect()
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
        let found = self.found();
        let sites = self.surroundings(&found);
        let sites = sites.as_ref();
        let place = found.chosen.as_ref().and_then(|it| it.place);
        let places = self.places(&found.alternatives);
        let (choices, alternatives) = match sites {
            Some(_) => (Vec::new(), places),
            None => (places, Vec::new()),
        };
        let more = sites
            .filter(|_| !self.params.all)
            .and_then(|it| it.more(lang));
        let page = Page {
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
            program: self
                .shown
                .program
                .map_or_else(String::new, |it| it.to_string()),
            offers: self.offers(),
            rule: self.rule(),
            query: self.params.query.clone(),
            kept: self.params.kept(),
            asks_for_name: self.params.near == Some(Near::Unknown),
            said: self.said(&found, sites),
            age: self.age(),
            place: place.map_or_else(String::new, |it| degrees(it.centre)),
            map: place
                .zip(sites)
                .map(|(place, sites)| map::draw(&self.index, place, sites, &self.context())),
            tiles: self.app.tiles.clone().unwrap_or_else(|| MapTiles {
                url: format!("{}{{z}}/{{x}}/{{y}}.svg", tiles::PREFIX),
                source: self.words().map_source.to_owned(),
            }),
            choices,
            alternatives,
            in_stock_only: sites.map(|_| Link {
                text: self.words().in_stock_only.to_owned(),
                href: self.link(|params| params.all = !params.all),
                is_on: !self.params.all,
            }),
            rows: self.rows(sites, self.params.all, limits::PAGE_SITES_MAX),
            more: more.map(|text| Link {
                text,
                href: self.link(|params| params.all = true),
                is_on: false,
            }),
        };
        self.written(&page, &page.as_answer())
    }

    fn embedded(&self) -> Vec<u8> {
        let found = self.found();
        let sites = self.surroundings(&found);
        let page = Embedded {
            words: self.words(),
            files: &files::ASSETS,
            title: self.title(),
            page: self.link(|_| {}),
            said: self.said(&found, sites.as_ref()),
            age: self.age(),
            rows: self.rows(sites.as_ref(), false, limits::PAGE_EMBEDDED_SITES_MAX),
        };
        self.written(&page, &page.as_answer())
    }
}

#[cfg(test)]
mod tests;
