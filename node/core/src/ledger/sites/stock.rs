//! Changes that a site makes to its stock: received goods, corrections, number tickets, stopped sales, and its notice.
//!
//! Sales change the stock through [`super::deliver`]. Invariants: on hand is a sum and is never stored; a change that
//! is repeated inside the retention time changes nothing. The gateway has checked that the product is rationed.

use quorate_proto::{
    ids::SiteCode,
    outcome::{CommandError, CommandErrorKind, Outcome, StockOutcome},
    site::SiteRecord,
    stock::{AdjustmentReason, StockAdjustment, StockChange, StockChangeKind, StockRecord},
};

use super::books::{Book, ProductDays};
use crate::{
    keys,
    ledger::{
        errors::{Undecided, check_site, conflict},
        holder::record::StockJournal,
        rows::{self, KnownProgram},
        step::Step,
    },
    limits,
};

/// Applies a change. Repeating it answers with the stock as it is now.
pub(crate) fn change(
    step: &mut Step<'_, '_>,
    site_code: &SiteCode,
    change: &StockChange,
) -> Result<Outcome, Undecided> {
    let site = check_site(&step.facts, site_code)?;
    let site_row = keys::site_at(&site);
    let Some(record) = rows::load::<SiteRecord>(&*step.overlay, &site_row)? else {
        return Ok(Outcome::Stock(StockOutcome::SiteUnknown));
    };
    let journal_row = keys::journal(&site);
    let journal: Option<StockJournal> = rows::load(&*step.overlay, &journal_row)?;
    let mut journal = journal.unwrap_or_default();
    drop_old_changes(&mut journal, step.now_ms);

    let kind = &change.kind;
    let expired_ms = step.now_ms.saturating_sub(limits::RETENTION_MS);
    let same_id = |earlier: &&StockChange| {
        earlier.request_id == change.request_id && earlier.at_ms > expired_ms
    };
    let repeated = match journal.changes.iter().find(same_id) {
        Some(earlier) if earlier.kind != *kind => {
            return Err(conflict("another change of the site's stock").into());
        }
        found => found.is_some(),
    };
    let stock = match kind.product() {
        None => None,
        Some(product) => {
            let row = keys::stock(&site, &product);
            let known: Option<StockRecord> = rows::load(&*step.overlay, &row)?;
            let (is_new, most) = (known.is_none() && !repeated, limits::SITE_PRODUCTS_MAX);
            if is_new && rows::load_stocks(&*step.overlay, &site)?.len() >= most {
                let why = format!("the site already has {most} products, the most it may have");
                return Err(CommandError::new(CommandErrorKind::TooMany, why).into());
            }
            let mut stock = known.unwrap_or_default();
            if !repeated {
                let programs = rows::load_programs(&*step.overlay, step.shard)?;
                if step.facts.keeps_books() {
                    let days =
                        ProductDays::of(product, programs.values(), step.book_notes()?.as_ref());
                    let mut book = Book::new(step.overlay, site, product, &mut stock);
                    book.open(&days, step.now_ms)?;
                }
                apply(&mut stock, kind, programs.values(), step.now_ms);
                rows::store(step.overlay, row, &stock);
            }
            Some((product, stock))
        }
    };
    if !repeated {
        if let StockChangeKind::Notice(notice) = kind {
            set_notice(step, site_row, record, notice);
        }
        // The journal stays in order when the shard's clock was set back.
        let last_ms = journal.changes.last().map(|last| last.at_ms);
        journal.changes.push(StockChange {
            at_ms: last_ms.map_or(step.now_ms, |last_ms| last_ms.max(step.now_ms)),
            ..change.clone()
        });
        rows::store(step.overlay, journal_row, &journal);
    }
    Ok(Outcome::Stock(StockOutcome::Changed { stock, repeated }))
}

fn apply<'p>(
    stock: &mut StockRecord,
    kind: &StockChangeKind,
    mut programs: impl Iterator<Item = &'p KnownProgram>,
    now_ms: i64,
) {
    stock.updated_at_ms = now_ms;
    match kind {
        StockChangeKind::Received(_, quantity) => {
            stock.received += u64::from(*quantity);
            stock.last_received_ms = Some(now_ms);
        }
        StockChangeKind::Adjusted(_, StockAdjustment { delta, reason, .. }) => {
            stock.adjusted += i64::from(*delta);
            if let (Some(books), AdjustmentReason::Counted) = (&mut stock.books, reason) {
                books.parts.variance += i64::from(*delta);
            }
        }
        StockChangeKind::Held(_, held) => stock.held = *held,
        StockChangeKind::HeldChanged(product, delta) => {
            let known = programs.find(|known| known.program.has_product(*product));
            let steps = known.map_or(1, |it| {
                it.program.measure(Some(*product)).decimals.steps_per_unit()
            });
            let held = stock.held.saturating_add_signed(*delta);
            stock.held = held.min(limits::STOCK_QUANTITY_MAX * steps);
        }
        StockChangeKind::SalesStopped(_, stopped) => stock.sales_stopped = *stopped,
        StockChangeKind::Notice(_) => {}
    }
}

fn set_notice(step: &mut Step<'_, '_>, row: Vec<u8>, mut record: SiteRecord, notice: &str) {
    if record.notice != notice {
        record.notice = notice.to_owned();
        record.updated_at_ms = step.now_ms;
        rows::store(step.overlay, row, &record);
    }
}

/// Drops changes that expired long ago, and the oldest ones if there is no room for another.
fn drop_old_changes(journal: &mut StockJournal, now_ms: i64) {
    let dropped_ms = now_ms.saturating_sub(limits::DELETION_MS);
    let changes = &mut journal.changes;
    let old = changes.partition_point(|change| change.at_ms <= dropped_ms);
    let surplus = (changes.len() + 1).saturating_sub(limits::STOCK_CHANGES_KEPT_MAX);
    changes.drain(..old.max(surplus));
}
