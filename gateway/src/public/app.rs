//! What the handlers of the public API share.

use std::sync::Arc;

use quorate_link::Env;
use quorate_proto::{
    ids::ProductId,
    program::{Product, Program},
};

use super::{deltas::Deltas, freshness::Freshness, response::UnreadAnswers, today::Today};
use crate::{
    config::{Landmark, MapTiles, PublicConfig},
    directory::Directory,
    sites::{Shown, Snapshot},
};

/// See the module's documentation.
pub(super) struct App {
    /// The product that is shown if a request names none; `None`: the first program's first one.
    product: Option<ProductId>,
    pub(super) landmarks: Vec<Landmark>,
    /// `None`: our own.
    pub(super) tiles: Option<MapTiles>,
    pub(super) directory: Arc<Directory>,
    pub(super) snapshot: Arc<Snapshot>,
    pub(super) deltas: Deltas,
    pub(super) unread: UnreadAnswers,
    pub(super) env: Env,
}

impl App {
    pub(super) fn new(
        config: PublicConfig,
        directory: Arc<Directory>,
        snapshot: Arc<Snapshot>,
        env: Env,
    ) -> App {
        App {
            product: config.product,
            landmarks: config.landmarks,
            tiles: config.tiles,
            directory,
            snapshot,
            deltas: Deltas::new(&env),
            unread: UnreadAnswers::new(),
            env,
        }
    }

    /// How stock is shown if a request names no product; `None`: there is no program yet.
    pub(super) fn shown(&self) -> Option<Shown> {
        let view = self.directory.view()?;
        let default = || view.view().default_program().map(Program::first_product);
        self.shown_as(self.product.or_else(default)?)
    }

    /// How this product's stock is shown; `None`: no program has it.
    pub(super) fn shown_as(&self, product: ProductId) -> Option<Shown> {
        self.with_program(product, |program| Shown {
            product: Some(product),
            zone: program.zone().clone(),
        })
    }

    /// Who may buy this product today; `None`: no program has it.
    pub(super) fn today(&self, product: ProductId) -> Option<Today> {
        let now_ms = self.now_ms();
        self.with_program(product, |program| Today::of(program, now_ms))?
    }

    /// Every product and its name.
    pub(super) fn products(&self) -> Vec<(ProductId, String)> {
        let view = self.directory.view();
        let programs = view.iter().flat_map(|view| view.programs_default_first());
        let products = programs.flat_map(|program| match program.products() {
            [] => vec![(program.first_product(), program.id().to_string())],
            products => {
                let name = |it: &Product| match it.name.is_empty() {
                    true => it.id.to_string(),
                    false => it.name.clone(),
                };
                let named = |it: &Product| (it.id, name(it));
                products.iter().map(named).collect()
            }
        });
        products.collect()
    }

    fn with_program<T>(&self, product: ProductId, read: impl FnOnce(&Program) -> T) -> Option<T> {
        let view = self.directory.view()?;
        let mut programs = view.programs_default_first();
        programs
            .find(|program| program.has_product(product))
            .map(read)
    }

    /// The time of the ledger, Unix milliseconds. A trial can run on its own clock, which only its nodes know.
    pub(super) fn now_ms(&self) -> i64 {
        self.snapshot.now_ms()
    }

    /// How old the data is.
    pub(super) fn freshness(&self) -> Freshness {
        Freshness::of_cluster(&self.directory, &self.snapshot, self.env.monotonic())
    }
}
