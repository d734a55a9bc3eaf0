//! The three documents, and what their templates need: the page, the list for other sites, and the page about the API.

use askama::Template;

use super::{
    files,
    heading::{Age, Said},
    icon::Icon,
    links::{Link, Translation},
    map::{self, Map},
    params::{Near, degrees},
    render,
    rule::RuleText,
    sites::Row,
    surroundings::Surroundings,
    texts::Words,
    tiles,
    view::View,
};
use crate::{config::MapTiles, limits};

#[derive(Template)]
#[template(path = "public/page.html", blocks = ["answer"])]
struct Page<'a> {
    words: &'a Words,
    files: &'static files::Assets,
    icon: Icon,
    title: String,
    home: String,
    translations: Vec<Translation>,
    /// The name of the product.
    product: String,
    product_id: String,
    /// Its unit, in the form for most numbers; empty for pieces.
    unit: String,
    /// The name of its program; empty if that says nothing more.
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
struct Embedded<'a> {
    words: &'a Words,
    files: &'static files::Assets,
    icon: Icon,
    title: String,
    /// The page with the same search.
    page: String,
    said: Said,
    age: Age,
    rows: Vec<Row>,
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

impl View<'_> {
    pub(super) fn page(&self) -> Vec<u8> {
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
            icon: Icon::of(self.offer),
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
                .unit("", self.shown.scale.unit.as_deref())
                .unwrap_or_default(),
            program: self.program(),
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

    pub(super) fn api(&self) -> Vec<u8> {
        let quarter = self.example().and(self.index.gazetteer.quarters.first());
        render(&Api {
            files: &files::ASSETS,
            icon: Icon::of(self.offer),
            near: quarter.map_or_else(|| "37.5665,126.978".to_owned(), |it| degrees(it.centre)),
            example: self.example().unwrap_or("노량진동").to_owned(),
        })
    }

    pub(super) fn embedded(&self) -> Vec<u8> {
        let found = self.found();
        let sites = self.surroundings(&found);
        let page = Embedded {
            words: self.words(),
            files: &files::ASSETS,
            icon: Icon::of(self.offer),
            title: self.title(),
            page: self.link(|_| {}),
            said: self.said(&found, sites.as_ref()),
            age: self.age(),
            rows: self.rows(sites.as_ref(), false, limits::PAGE_EMBEDDED_SITES_MAX),
        };
        self.written(&page, &page.as_answer())
    }

    /// An id means nothing to visitors, unless it tells programs apart.
    fn program(&self) -> String {
        let Some(offer) = self.offer else {
            return String::new();
        };
        let name = self.language.program(offer.program);
        let is_alone = self.cluster.is_some_and(|it| it.programs().len() == 1);
        if name == self.product() || (is_alone && name == offer.program.id().as_str()) {
            return String::new();
        }
        name
    }

    /// The product, and the place if it has a name.
    fn title(&self) -> String {
        let product = self.product();
        match self.params.query.as_str() {
            "" => product,
            place => format!("{place} · {product}"),
        }
    }

    fn rows(&self, sites: Option<&Surroundings<'_>>, all: bool, max: usize) -> Vec<Row> {
        let context = self.context();
        let listed = sites.into_iter().flat_map(|it| it.listed(all));
        listed.take(max).map(|it| context.row(it)).collect()
    }

    /// The whole page, or only its answer.
    fn written(&self, page: &impl Template, answer: &impl Template) -> Vec<u8> {
        if self.params.only_answer {
            render(answer)
        } else {
            render(page)
        }
    }
}
