//! The page for everybody: who may buy today, where it is in stock nearby, and how many are left.
//!
//! The answer is written here as HTML, its map included, so it needs no script and is readable after one small packet.
//! The templates are in `gateway/web/public`. `page.js` keeps the answer up to date. `/embed` is a list for other sites.

mod files;
mod language;
mod map;
mod params;
mod rule;
mod sites;
mod sketch;
mod surroundings;
mod texts;
mod tiles;
mod words;

use std::sync::Arc;

use askama::Template;
use http::{
    HeaderMap, HeaderValue,
    header::{ACCEPT_LANGUAGE, CONTENT_SECURITY_POLICY, REFERRER_POLICY},
};

use percent_encoding::{NON_ALPHANUMERIC, percent_encode};
use quorate_proto::{program::Program, shard_map::ShardMap};

use super::{
    app::App,
    offers::{Offer, Wanted},
    search::{self, Found},
};
use crate::{
    config::MapTiles,
    http::{answer::Answer, etag::Tag},
    limits,
    sites::{Shown, SiteIndex, region, spelling},
};
use language::Language;
use map::Map;
use params::{Near, Params, degrees};
use rule::RuleText;
use sites::{Context, Row};
use surroundings::Surroundings;
use texts::{Phrase, Text, Words};

const HTML: &str = "text/html; charset=utf-8";

/// The symbol of an extended program that has none.
const SYMBOL: &str = "📍";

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
    let write: fn(&View<'_>) -> Vec<u8> = match path {
        "/" => |view| view.page(),
        "/embed" => |view| view.embedded(),
        "/api" => |view| view.api(),
        _ => {
            return match path.strip_prefix(tiles::PREFIX) {
                Some(name) => tiles::answer(app, name),
                None => files::answer(path, query),
            };
        }
    };
    let cluster = app.directory.view();
    let view = View::new(app, cluster.as_deref(), Params::read(query), headers);
    let body = write(&view);
    let answer = Tag::of(0, &body)
        .answer(headers, || Answer::ok(HTML, body))
        .with(CONTENT_SECURITY_POLICY, policy(app, path))
        // The address of the page says where its visitor is.
        .with(REFERRER_POLICY, HeaderValue::from_static("no-referrer"));
    Some(if view.is_extended() && view.params.lang.is_none() {
        answer.varies_by("Accept-Language")
    } else {
        answer
    })
}

/// What links need in order to keep a language. Without it, a program that is not extended has Korean.
fn lang_parameter(language: Language<'_>, is_extended: bool) -> Option<String> {
    (is_extended || language.tag != "ko").then(|| language.tag.to_owned())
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
    icon: Icon,
    /// A place with sites, as `latitude,longitude`.
    near: String,
    /// A name that the search finds.
    example: String,
}

/// The sign of the page.
struct Icon {
    /// `None`: Korea's mask.
    symbol: Option<String>,
    /// For the browser's tab.
    href: String,
}

#[derive(Template)]
#[template(path = "public/symbol.svg")]
struct SymbolPicture<'a> {
    symbol: &'a str,
}

/// The same page in another language.
struct Translation {
    tag: String,
    /// `None`: we do not ship the language.
    name: Option<&'static str>,
    href: String,
}

#[derive(Template)]
#[template(path = "public/page.html", blocks = ["answer"])]
struct Page {
    words: &'static Words,
    files: &'static files::Assets,
    icon: Icon,
    title: String,
    home: String,
    translations: Vec<Translation>,
    /// The name of the product.
    product: String,
    product_id: String,
    /// Its unit; empty for pieces.
    unit: String,
    /// The name of its program.
    program: String,
    /// All products, if there is a choice.
    offers: Vec<Link>,
    rule: Option<RuleText>,
    query: String,
    search_label: String,
    search_hint: String,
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
    icon: Icon,
    title: String,
    /// The page with the same search.
    page: String,
    said: Said,
    age: Age,
    rows: Vec<Row>,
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
    /// `None`: it is not known yet.
    cluster: Option<&'a ShardMap>,
    /// What is shown; `None`: there is no program yet.
    offer: Option<Offer<'a>>,
    /// Those that the program offers, its default first.
    languages: Vec<Language<'a>>,
    language: Language<'a>,
    params: Params,
    shown: Shown,
    now_ms: i64,
    index: Arc<SiteIndex>,
}

impl<'a> View<'a> {
    fn new(
        app: &'a App,
        cluster: Option<&'a ShardMap>,
        mut params: Params,
        headers: &HeaderMap,
    ) -> View<'a> {
        let shown = app.shown_for(params.wanted);
        let shown = shown.unwrap_or_else(|| app.snapshot.shown());
        let program = cluster
            .zip(shown.program)
            .and_then(|(it, id)| it.program(&id));
        let languages = Language::all_of(program);
        let asked = params
            .lang
            .as_ref()
            .and_then(|tag| Language::find(&languages, tag));
        // The page of a program that is not extended is Korean in every browser.
        let is_extended = program.is_some_and(Program::is_extended);
        let header = headers.get(ACCEPT_LANGUAGE).filter(|_| is_extended);
        let accepted = || Language::accepted(&languages, header?.to_str().ok()?);
        let language = asked.or_else(accepted).unwrap_or(languages[0]);
        params.lang = asked.and_then(|it| lang_parameter(it, is_extended));
        View {
            offer: program
                .zip(shown.product)
                .map(|(program, product)| Offer { program, product }),
            now_ms: app.now_ms(),
            index: app.snapshot.index(),
            app,
            cluster,
            languages,
            language,
            params,
            shown,
        }
    }

    fn is_extended(&self) -> bool {
        self.offer.is_some_and(|it| it.program.is_extended())
    }

    fn words(&self) -> &'static Words {
        self.language.words
    }

    fn context(&self) -> Context<'_> {
        Context {
            shown: &self.shown,
            now_ms: self.now_ms,
            language: self.language,
        }
    }

    fn icon(&self) -> Icon {
        let program = self
            .offer
            .map(|it| it.program)
            .filter(|it| it.is_extended());
        let symbol = program.map(|it| it.icon().unwrap_or(SYMBOL).to_owned());
        let href = symbol.as_deref().map_or_else(
            || files::ASSETS.icon.clone(),
            |symbol| {
                let picture = render(&SymbolPicture { symbol });
                format!(
                    "data:image/svg+xml,{}",
                    percent_encode(&picture, NON_ALPHANUMERIC)
                )
            },
        );
        Icon { symbol, href }
    }

    /// A name that the search finds: the town or quarter with the most sites, or else a site. `None`: Korea's page has its own.
    fn example(&self) -> Option<&str> {
        let gazetteer = &self.index.gazetteer;
        if !self.is_extended() && !gazetteer.is_abroad() {
            return None;
        }
        let quarter = gazetteer.quarters.first().map(|it| &*it.name);
        quarter.or_else(|| Some(&self.index.sites.first()?.profile.name))
    }

    fn found(&self) -> Found {
        match self.params.near {
            Some(Near::Place(centre)) => Found::at("", centre),
            _ if self.params.query.is_empty() => Found {
                alternatives: self.regions(),
                ..Found::default()
            },
            _ => search::find(&self.index, &self.app.landmarks, &self.params.query),
        }
    }

    /// The places to begin with.
    fn regions(&self) -> Vec<String> {
        let gazetteer = &self.index.gazetteer;
        if !gazetteer.is_abroad() {
            let regions = region::all().filter(|it| !self.index.areas.sites(it).is_empty());
            return regions.map(str::to_owned).collect();
        }
        let (towns, most) = (&gazetteer.towns, limits::PAGE_CHOICES_MAX);
        let mut names: Vec<String> = if towns.regions.len() > 1 {
            towns.regions.iter().take(most).cloned().collect()
        } else {
            towns
                .all()
                .iter()
                .take(most)
                .map(|it| it.name.clone())
                .collect()
        };
        names.sort_by_cached_key(|name| spelling::joined(name));
        names
    }

    fn surroundings(&self, found: &Found) -> Option<Surroundings<'_>> {
        let chosen = found.chosen.as_ref()?;
        Some(Surroundings::new(&self.index, chosen, &self.context()))
    }

    fn said(&self, found: &Found, sites: Option<&Surroundings<'_>>) -> Said {
        let (words, typed) = (self.words(), &self.params.query);
        let named = |text: &Text| text.phrase(&[("name", typed)]);
        let is_complete = self.app.freshness().is_complete();
        let mut hints = Vec::new();
        let heading = match sites {
            // The sites that are missing may have stock.
            Some(sites) if !is_complete && sites.is_sold_out() => words.not_known_yet.phrase(&[]),
            Some(sites) => sites.heading(words),
            None if typed.is_empty() => words.where_are_you.phrase(&[]),
            None if found.alternatives.is_empty() => {
                let korean = if words.language == "ko" {
                    "노량진동"
                } else {
                    "Noryangjin"
                };
                let example = self.example().unwrap_or(korean);
                hints.push(words.try_another.with(&[("example", &example)]));
                named(&words.not_found)
            }
            None if found.is_guess => {
                hints.push(words.try_similar.to_string());
                named(&words.not_found)
            }
            None => named(&words.which),
        };
        let chosen = found.chosen.as_ref();
        let is_rough = chosen.is_some_and(|it| it.is_rough && it.place.is_some());
        hints.extend(
            (found.is_guess && chosen.is_some()).then(|| named(&words.is_guess).to_string()),
        );
        hints.extend(is_rough.then(|| words.is_rough.to_string()));
        hints.extend((!is_complete).then(|| words.is_incomplete.to_string()));
        Said {
            place: chosen.map_or_else(String::new, |it| words.place_name(it.name.clone())),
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
        let words = self.words();
        // In steps, so that an unchanged answer keeps its tag.
        let lag_seconds = self.app.freshness().lag_ms.unwrap_or(0) / 10_000 * 10;
        let is_old = lag_seconds > limits::PAGE_OLD_SECONDS;
        let time = sites::local(self.now_ms, &self.shown.zone);
        let time = time.map_or_else(String::new, |time| time.strftime("%H:%M").to_string());
        Age {
            is_old,
            lag_seconds,
            old_seconds: limits::PAGE_OLD_SECONDS,
            text: if is_old {
                words
                    .counted(&words.is_old, lag_seconds.div_ceil(60), &[])
                    .to_string()
            } else {
                words.checked_at.with(&[("time", &time)])
            },
        }
    }

    fn translations(&self) -> Vec<Translation> {
        let others = self
            .languages
            .iter()
            .filter(|it| it.tag != self.language.tag);
        let translation = |language: &Language<'_>| Translation {
            tag: language.tag.to_owned(),
            name: language.own_name(),
            href: self.link(|params| params.lang = lang_parameter(*language, self.is_extended())),
        };
        others.map(translation).collect()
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
        self.offer
            .map_or_else(String::new, |it| self.language.product(it))
    }

    /// A link to each product of each program; none if there is only one.
    fn offers(&self) -> Vec<Link> {
        let Some(view) = self.cluster else {
            return Vec::new();
        };
        let has_one_program = view.programs().len() == 1;
        let link = |offer: Offer<'_>| {
            let languages = Language::all_of(Some(offer.program));
            let language = Language::find(&languages, self.language.tag).unwrap_or(languages[0]);
            let (name, program_name) = (language.product(offer), language.program(offer.program));
            let program = offer.program.id();
            let wanted = Wanted {
                program: (!has_one_program).then_some(program),
                product: Some(offer.product),
            };
            Link {
                href: self.link(|params| params.wanted = wanted),
                is_on: (Some(program), wanted.product) == (self.shown.program, self.shown.product),
                text: if has_one_program || name == program_name {
                    name
                } else {
                    format!("{name} · {program_name}")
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
            text: self.words().place_name(name.clone()),
            is_on: false,
        };
        names.iter().map(link).collect()
    }

    /// The whole page, or only its answer.
    fn written(&self, page: &impl Template, answer: &impl Template) -> Vec<u8> {
        if self.params.only_answer {
            render(answer)
        } else {
            render(page)
        }
    }

    fn page(&self) -> Vec<u8> {
        let words = self.words();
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
            .and_then(|it| it.more(words));
        let page = Page {
            words: self.words(),
            files: &files::ASSETS,
            icon: self.icon(),
            title: self.title(),
            home: self.link(|params| {
                params.query.clear();
                (params.near, params.all) = (None, false);
            }),
            translations: self.translations(),
            product: self.product(),
            product_id: self
                .shown
                .product
                .map_or_else(String::new, |it| it.to_string()),
            unit: self
                .language
                .unit(self.shown.scale.unit.as_deref())
                .unwrap_or_default(),
            program: self
                .offer
                .map_or_else(String::new, |it| self.language.program(it.program)),
            offers: self.offers(),
            rule: self
                .offer
                .and_then(|it| RuleText::of(it, self.now_ms, self.language)),
            search_label: self
                .example()
                .map_or(&words.search_hint, |_| &words.search_label)
                .to_string(),
            search_hint: self.example().map_or_else(
                || words.search_hint.to_string(),
                |example| words.search_example.with(&[("example", &example)]),
            ),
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
                source: self.words().map_source.to_string(),
            }),
            choices,
            alternatives,
            in_stock_only: sites.map(|_| Link {
                text: self.words().in_stock_only.to_string(),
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

    fn api(&self) -> Vec<u8> {
        let quarter = self.example().and(self.index.gazetteer.quarters.first());
        render(&Api {
            files: &files::ASSETS,
            icon: self.icon(),
            near: quarter.map_or_else(|| "37.5665,126.978".to_owned(), |it| degrees(it.centre)),
            example: self.example().unwrap_or("노량진동").to_owned(),
        })
    }

    fn embedded(&self) -> Vec<u8> {
        let found = self.found();
        let sites = self.surroundings(&found);
        let page = Embedded {
            words: self.words(),
            files: &files::ASSETS,
            icon: self.icon(),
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
