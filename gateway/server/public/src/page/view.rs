//! A request for the page: the product, the language and the place that it means.

use std::sync::Arc;

use http::{HeaderMap, header::ACCEPT_LANGUAGE};
use quorate_gateway_http::web::has_korean_pages;
use quorate_gateway_view::sites::{Shown, SiteIndex};
use quorate_proto::shard_map::ShardMap;

use super::{
    language::Language,
    params::{Near, Params},
    sites::Context,
    surroundings::Surroundings,
    texts::Words,
};
use crate::{
    app::App,
    offers::Offer,
    search::{self, Found},
};

/// A request and what all parts of its answer need.
pub(super) struct View<'a> {
    pub(super) app: &'a App,
    /// `None`: it is not known yet.
    pub(super) cluster: Option<&'a ShardMap>,
    /// What is shown; `None`: there is no program yet.
    pub(super) offer: Option<Offer<'a>>,
    /// Those that the program offers, its default first.
    pub(super) languages: Vec<Language<'a>>,
    pub(super) language: Language<'a>,
    /// Whether `Accept-Language` chooses the language. Korea's pages are Korean in every browser.
    pub(super) follows_browser: bool,
    pub(super) params: Params,
    pub(super) shown: Shown,
    pub(super) now_ms: i64,
    pub(super) index: Arc<SiteIndex>,
}

impl<'a> View<'a> {
    pub(super) fn new(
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
        let languages = Language::all_of(program, &app.texts);
        let asked = params
            .lang
            .as_ref()
            .and_then(|tag| Language::find(&languages, tag));
        let follows_browser = !program.is_none_or(has_korean_pages);
        let header = headers.get(ACCEPT_LANGUAGE).filter(|_| follows_browser);
        let accepted = || Language::accepted(&languages, header?.to_str().ok()?);
        let language = asked.or_else(accepted).unwrap_or(languages[0]);
        params.lang = asked.and_then(|it| it.parameter(follows_browser));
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
            follows_browser,
            params,
            shown,
        }
    }

    pub(super) fn words(&self) -> &'a Words {
        self.language.words
    }

    pub(super) fn context(&self) -> Context<'_> {
        Context {
            shown: &self.shown,
            now_ms: self.now_ms,
            language: self.language,
        }
    }

    /// Whether it shows a program with Korea's pages, and most sites are in Korea.
    pub(super) fn is_koreas_page(&self) -> bool {
        !self.follows_browser && !self.index.gazetteer.is_abroad()
    }

    /// A name that the search finds: the town or quarter with the most sites, or else a site. `None`: Korea's page has its own.
    pub(super) fn example(&self) -> Option<&str> {
        if self.is_koreas_page() {
            return None;
        }
        let gazetteer = &self.index.gazetteer;
        let town = gazetteer.towns.all().first().map(|it| &*it.own_name);
        town.or_else(|| Some(&gazetteer.quarters.first()?.name))
            .or_else(|| Some(&self.index.sites.first()?.profile.name))
    }

    pub(super) fn found(&self) -> Found {
        match self.params.near {
            Some(Near::Place(centre)) => Found::at("", centre),
            _ if self.params.query.is_empty() => Found {
                alternatives: search::first_choices(&self.index, self.is_koreas_page()),
                ..Found::default()
            },
            _ => search::find(&self.index, &self.app.landmarks, &self.params.query),
        }
    }

    pub(super) fn surroundings(&self, found: &Found) -> Option<Surroundings<'_>> {
        let chosen = found.chosen.as_ref()?;
        Some(Surroundings::new(&self.index, chosen, &self.context()))
    }

    pub(super) fn product(&self) -> String {
        self.offer
            .map_or_else(String::new, |it| self.language.product(it))
    }
}
