//! What the handlers of the public API share.

use std::sync::Arc;

use quorate_gateway_http::languages::Languages;
use quorate_gateway_view::{
    directory::Directory,
    sites::{Scale, Scales, Shown, Snapshot, Unrendered},
};
use quorate_link::Env;
use quorate_proto::ids::ProductId;

use super::{
    deltas::Deltas,
    freshness::{self, Freshness},
    offers::{Offer, Wanted},
    page::Texts,
    response::UnreadAnswers,
    search::KnownLandmark,
    today::Today,
};
use crate::config::{MapTiles, PublicConfig};

/// The state that the handlers of the public API share.
pub struct App {
    /// The product that is shown if a request names none; `None`: the default program's first one.
    product: Option<ProductId>,
    pub(super) landmarks: Vec<KnownLandmark>,
    /// `None`: our own.
    pub(super) tiles: Option<MapTiles>,
    pub(super) texts: Texts,
    pub(super) directory: Arc<Directory>,
    pub(super) snapshot: Arc<Snapshot>,
    pub(super) deltas: Deltas,
    pub(super) unread: UnreadAnswers,
    pub(super) env: Env,
}

impl App {
    /// The public API over this view and these sites.
    pub fn new(
        config: PublicConfig,
        languages: &Languages,
        directory: Arc<Directory>,
        snapshot: Arc<Snapshot>,
        env: Env,
    ) -> App {
        App {
            product: config.product,
            landmarks: config.landmarks.into_iter().map(Into::into).collect(),
            tiles: config.tiles,
            texts: Texts::of(languages),
            directory,
            snapshot,
            deltas: Deltas::new(&env),
            unread: UnreadAnswers::new(),
            env,
        }
    }

    /// Shows stock as the programs now say. Returns the rows that the caller must still render.
    pub(super) fn follow_programs(&self) -> Option<Unrendered> {
        let wanted = Wanted {
            program: None,
            product: self.product,
        };
        let view = self.directory.view()?;
        let before = self.snapshot.shown();
        // The configured product may not exist yet; requests can still name the others.
        let shown = self.shown_as(wanted).unwrap_or_else(|| before.clone());
        let is_other_product = before.product.is_some() && before.product != shown.product;
        let unrendered = self.snapshot.show(shown, Scales::of(&view));
        if is_other_product {
            // Every row that a subscriber has is that of the other product.
            self.deltas.reset();
        }
        unrendered
    }

    /// How stock is shown to a request; `None`: no program has what it names.
    pub(super) fn shown_for(&self, wanted: Wanted) -> Option<Shown> {
        if wanted == Wanted::default() {
            return Some(self.snapshot.shown());
        }
        self.shown_as(wanted)
    }

    /// Who may buy this today; `None`: no program is known yet.
    pub(super) fn today(&self, shown: &Shown) -> Option<Today> {
        let view = self.directory.view()?;
        let offer = Offer {
            program: view.program(&shown.program?)?,
            product: shown.product?,
        };
        Today::of(offer, self.now_ms())
    }

    fn shown_as(&self, wanted: Wanted) -> Option<Shown> {
        let view = self.directory.view()?;
        let offer = wanted.find(view.programs_default_first(), self.now_ms())?;
        Some(Shown {
            program: Some(offer.program.id()),
            product: Some(offer.product),
            zone: offer.program.zone().clone(),
            scale: Scale::of(offer.program, offer.product),
        })
    }

    /// The time of the ledger, Unix milliseconds. A trial can run on its own clock, which only its nodes know.
    pub(super) fn now_ms(&self) -> i64 {
        self.snapshot.now_ms()
    }

    /// How old the data is.
    pub(super) fn freshness(&self) -> Freshness {
        let feeds = freshness::public_feeds(&self.snapshot);
        Freshness::of_cluster(&self.directory, &feeds, self.env.monotonic())
    }
}
