//! How cluster versions 1 to 6 apply the rows of an outbox at their site.
//!
//! Their books have no shares of programs, no unsettled sales and no corrections. Before version 6 there are only running totals.

use quorate_proto::{
    ids::SiteKey,
    sale::SaleKind,
    stock::{OutboxKind, OutboxRow, SiteSale, StockRecord},
};

use crate::{
    error::CoreError,
    keys,
    ledger::{
        rows,
        sites::{
            books::{self, Book, ProductDays},
            counted::{self, Effect},
            listing,
        },
        step::Step,
    },
    limits,
    state::StateReader,
};

/// What a row does to the stock. `None`: it only changes flags, which are listed here, or the site seems to have counted it before.
pub(crate) fn effect_of(
    step: &mut Step<'_, '_>,
    site: &SiteKey,
    (seq, row): (u64, &OutboxRow),
    repairs: u64,
) -> Result<Option<Effect>, CoreError> {
    if row.kind == OutboxKind::Flagged {
        listing::list(step, site, row)?;
        return Ok(None);
    }
    if step.facts.recognises_counted_sales() {
        return counted::count(step, site, row, repairs).map(Some);
    }
    let was_counted = seq > limits::REPAIR_STEP && is_listed(&*step.overlay, site, row)?;
    Ok((!was_counted).then(|| Effect::of(row)))
}

/// Enters a row in the lists and the books of its site.
pub(crate) fn book(
    step: &mut Step<'_, '_>,
    (site, stock): (SiteKey, &mut StockRecord),
    (row, effect): (&OutboxRow, &Effect),
) -> Result<(), CoreError> {
    listing::unlist_replaced(step, &site, row, effect)?;
    listing::list(step, &site, row)?;
    let product = row.sale.product;
    let mut moved = effect.on(stock);
    if row.sale.kind == SaleKind::Paper {
        moved.parts.sold_on_paper = moved.sold;
    }
    moved.parts.sold_irregular = moved.sold.clamp(0, row.sale.irregular().into());

    let program = step.program(&row.sale.program)?;
    let days = ProductDays::of(product, program.as_deref(), None);
    let mut book = Book::new(step.overlay, site, product, stock);
    if step.facts.keeps_books() && days.at(row.sold_at_ms)? < book.open(&days, step.now_ms)? {
        books::mark_late(&mut moved);
    }
    book.enter(None, &moved)
}

/// How cluster versions 4 and 5 guess whether a site has counted a row of a repaired shard before.
fn is_listed(state: &dyn StateReader, site: &SiteKey, row: &OutboxRow) -> Result<bool, CoreError> {
    let key = keys::site_line(site, row.sold_at_ms, row.request_id, row.sale.line);
    let listed: Option<SiteSale> = rows::load(state, &key)?;
    Ok(listed.is_some_and(|sale| match row.kind {
        OutboxKind::Sold => sale.voided_at_ms.is_none(),
        OutboxKind::Voided => sale.voided_at_ms.is_some(),
        OutboxKind::Settled | OutboxKind::Flagged => sale.granted.is_some(),
    }))
}
