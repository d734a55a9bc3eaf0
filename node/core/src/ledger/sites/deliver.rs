//! Updates the stock of sites from the sales in other shards' outboxes.
//!
//! A sale or a void writes a row to the outbox of its citizen's shard; this module builds those rows, applies them at
//! the shard of the site, and deletes them once they are applied everywhere.
//!
//! Invariants: a row is applied if and only if its sequence number is above the watermark of its source, which is
//! raised in the same batch. The rows of a delivery that are above the watermark are all rows for this shard up to its
//! end. A delivery that is repeated, overtaken or overlaps another therefore counts nothing twice and loses nothing.
//! [`super::counted`] recognises sales that are recorded again after a repair. Stock is kept for sites that were never imported, too.

use std::collections::{BTreeMap, btree_map::Entry};

use quorate_proto::{
    command::DeliverStock,
    encoding::DecodeError,
    ids::{ProductId, ShardId, SiteKey},
    outcome::Outcome,
    sale::SaleKind,
    stock::{DeliveredRow, OutboxKind, OutboxRow, StockRecord},
};

use super::{
    books::{self, Book, BookNotes, ProductDays},
    counted::{self, Effect},
    listing, sold_out,
};
use crate::{
    codec,
    error::CoreError,
    keys,
    ledger::{
        errors::{Undecided, check_site},
        legacy, rows,
        step::Step,
    },
    limits,
    state::StateReader,
};

/// Applies the rows above the watermark. A single site that is not this shard's refuses the whole delivery.
pub(crate) fn deliver(
    step: &mut Step<'_, '_>,
    delivery: &DeliverStock,
) -> Result<Outcome, Undecided> {
    let sites = delivery.rows.iter();
    let sites = sites.map(|it| check_site(&step.facts, &it.row.site_code));
    let sites: Vec<SiteKey> = sites.collect::<Result<_, _>>()?;
    let mut watermark = rows::load_watermark(&*step.overlay, step.shard, delivery.source)?;
    let mut stocks: BTreeMap<(SiteKey, ProductId), StockRecord> = BTreeMap::new();
    let notes = step.book_notes()?;
    let repairs = delivery.repairs.unwrap_or(0);
    let rows = delivery.rows.iter().zip(sites);
    let is_new = |(it, site): &(&DeliveredRow, SiteKey)| it.seq > watermark.at(site.position());
    for (DeliveredRow { seq, row }, site) in rows.filter(is_new) {
        let Some(effect) = effect_of(step, &site, (*seq, row), repairs)? else {
            continue;
        };
        let stock = match stocks.entry((site, row.sale.product)) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(entry) => {
                let known: Option<StockRecord> =
                    rows::load(&*step.overlay, &keys::stock(&site, &row.sale.product))?;
                let known = known.unwrap_or_default();
                if hour(known.updated_at_ms) < hour(step.now_ms) {
                    listing::drop_old_sales(step, &site)?;
                }
                entry.insert(known)
            }
        };
        let before = stock.available();
        book(step, (site, stock), (row, &effect), notes.as_ref())?;
        if row.kind == OutboxKind::Sold {
            // Paper sales arrive late.
            stock.last_sold_ms = stock.last_sold_ms.max(Some(row.sold_at_ms));
        }
        sold_out::note(step, &site, row, stock, before)?;
        stock.updated_at_ms = step.now_ms;
    }
    for ((site, product), stock) in &stocks {
        rows::store(step.overlay, keys::stock(site, product), stock);
    }
    if delivery.through > watermark.seq {
        watermark.raise(delivery.through);
        let key = keys::watermark(step.shard, delivery.source);
        rows::store(step.overlay, key, &watermark);
    }
    Ok(Outcome::Done)
}

/// Notes that the site has counted a row, and returns what the row does to the stock. `None`: there is nothing to book.
fn effect_of(
    step: &mut Step<'_, '_>,
    site: &SiteKey,
    (seq, row): (u64, &OutboxRow),
    repairs: u64,
) -> Result<Option<Effect>, CoreError> {
    if !step.facts.keeps_books_by_program() {
        return legacy::deliveries::effect_of(step, site, (seq, row), repairs);
    }
    Ok(Some(match row.kind {
        OutboxKind::Flagged => counted::follow(step, site, row)?,
        _ => counted::count(step, site, row, repairs)?,
    }))
}

/// Enters a row in the lists and the books of its site.
fn book(
    step: &mut Step<'_, '_>,
    (site, stock): (SiteKey, &mut StockRecord),
    (row, effect): (&OutboxRow, &Effect),
    notes: Option<&BookNotes>,
) -> Result<(), CoreError> {
    if !step.facts.keeps_books_by_program() {
        return legacy::deliveries::book(step, (site, stock), (row, effect));
    }
    let irregular =
        listing::unlist_replaced(step, &site, row, effect)? + listing::list(step, &site, row)?;
    let product = row.sale.product;
    let mut moved = effect.on(stock);
    // Only a slip can raise a sale.
    if row.sale.kind == SaleKind::Paper || row.kind == OutboxKind::Settled {
        moved.parts.sold_on_paper = moved.sold;
    }
    moved.parts.sold_irregular = moved.sold.clamp(0, row.sale.irregular().into());
    moved.parts.irregular_cleared = moved.parts.sold_irregular - irregular;
    if effect.is_correction_of(row) {
        moved.parts.sold_on_paper = moved.parts.sold_on_paper.max(0);
        books::mark_corrected(&mut moved, irregular);
    }

    // Once a program is removed, the others with its product say which days are closed.
    let program = step.program(&row.sale.program)?;
    let others = program
        .is_none()
        .then(|| rows::load_programs(&*step.overlay, step.shard));
    let others = others.transpose()?.unwrap_or_default();
    let days = ProductDays::of(product, others.values().chain(program.as_deref()), notes);
    let mut book = Book::new(step.overlay, site, product, stock);
    if days.at(row.sold_at_ms)? < book.open(&days, step.now_ms)? {
        books::mark_late(&mut moved);
    }
    book.enter(Some(row.sale.program), &moved)
}

fn hour(time_ms: i64) -> i64 {
    time_ms / (60 * 60 * 1000)
}

/// Notes that rows of an outbox were applied by the shards of their sites, and deletes rows that were acknowledged a while ago.
/// `source`: this shard, or one that was merged into it.
pub(crate) fn acknowledge(step: &mut Step<'_, '_>, source: ShardId, seq: u64) -> Outcome {
    let facts = if source == step.shard {
        Some(&mut step.facts)
    } else {
        step.facts.inherited_outbox_mut(source)
    };
    let Some(facts) = facts else {
        return Outcome::Done;
    };
    let acknowledged = facts.outbox_acknowledged.max(seq.min(facts.outbox_rows));
    facts.outbox_acknowledged = acknowledged;
    let waited_ms = step.now_ms.saturating_sub(facts.outbox_trim_since_ms);
    if waited_ms >= limits::OUTBOX_KEPT_MS && facts.outbox_trimmed < facts.outbox_trim_next {
        let first = facts.outbox_trimmed + 1;
        let last = facts
            .outbox_trim_next
            .min(facts.outbox_trimmed + limits::OUTBOX_TRIMMED_MAX);
        facts.outbox_trimmed = last;
        for row in first..=last {
            step.overlay.delete(keys::outbox(source, row));
        }
    }
    if facts.outbox_trimmed == facts.outbox_trim_next && acknowledged > facts.outbox_trim_next {
        facts.outbox_trim_next = acknowledged;
        facts.outbox_trim_since_ms = step.now_ms;
    }
    Outcome::Done
}

/// Rows of an outbox after `after`, in order, at most `max`.
///
/// # Errors
/// The state cannot be read, or a row is damaged.
pub fn outbox_rows(
    state: &dyn StateReader,
    shard: ShardId,
    after: u64,
    max: usize,
) -> Result<Vec<DeliveredRow>, CoreError> {
    let first = keys::outbox(shard, after.saturating_add(1));
    let (_, end) = keys::outbox_rows(shard);
    rows::read(state, &(first, end), max, |key, value| {
        let seq = keys::outbox_sequence(key);
        Ok(DeliveredRow {
            seq: seq.ok_or_else(|| DecodeError::invalid("key", "has no sequence number"))?,
            row: codec::decode(value)?,
        })
    })
}
