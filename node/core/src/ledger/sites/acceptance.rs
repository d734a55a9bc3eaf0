//! Accepts a difference between a stock and the holders' records, which a repair has left. A verification then leaves it out.
//!
//! The books show it. What the site has missed is booked as sold or returned, so the shop is paid for it.
//! What the records have lost was handed over and is booked already, so it is only pointed out.

use quorate_proto::{
    books::{Acceptance, Movements},
    outcome::Outcome,
    stock::{AcceptStock, StockOffset, StockRecord},
};

use super::books::{self, Book, ProductDays};
use crate::{
    error::CoreError,
    keys,
    ledger::{
        errors::{Undecided, check_owner},
        rows,
        step::Step,
    },
    limits,
};

/// Idempotent, because the command has the whole difference.
pub(crate) fn accept(step: &mut Step<'_, '_>, command: &AcceptStock) -> Result<Outcome, Undecided> {
    check_owner(&step.facts, command.site.position())?;
    let row = keys::stock(&command.site, &command.product);
    let accepted = Some(command.offset).filter(|it| *it != StockOffset::default());
    let mut stock: StockRecord = rows::load(&*step.overlay, &row)?.unwrap_or_default();
    if step.facts.books_accepted_differences() && stock.accepted != accepted {
        book(step, command, &mut stock)?;
    }
    stock.accepted = accepted;
    rows::update(step.overlay, row, |stored| *stored = stock)?;
    Ok(Outcome::Done)
}

fn book(
    step: &mut Step<'_, '_>,
    command: &AcceptStock,
    stock: &mut StockRecord,
) -> Result<(), CoreError> {
    let (whole, accepted) = (command.offset, stock.accepted.unwrap_or_default());
    let before = stock.books.and_then(|it| it.acceptance).unwrap_or_default();
    let repair = step.facts.epoch.get() / limits::REPAIR_STEP;
    let is_repaired = repair > before.repair;
    let sold = Difference::new(whole.sold, accepted.sold, before.missed.sold, is_repaired);
    let voided = Difference::new(
        whole.voided,
        accepted.voided,
        before.missed.voided,
        is_repaired,
    );
    let mut moved = Movements {
        sold: sold.missed,
        returned: voided.missed,
        ..Movements::default()
    };
    books::mark_late(&mut moved);
    books::mark_corrected(&mut moved, 0);
    moved.parts.lost = sold.lost.saturating_sub(voided.lost);

    let programs = rows::load_programs(&*step.overlay, step.shard)?;
    let days = ProductDays::of(
        command.product,
        programs.values(),
        step.book_notes()?.as_ref(),
    );
    let mut book = Book::new(step.overlay, command.site, command.product, stock);
    book.open(&days, step.now_ms)?;
    // The counters of the stock stay as they are, because the accepted difference refers to them.
    book.enter(
        days.sole_program,
        &Movements {
            sold: 0,
            returned: 0,
            ..moved
        },
    )?;
    if let Some(books) = &mut stock.books {
        let missed = StockOffset::new(
            before.missed.sold.saturating_add(sold.missed),
            before.missed.voided.saturating_add(voided.missed),
        );
        books.acceptance = Some(Acceptance { missed, repair });
    }
    Ok(())
}

/// What is new in the difference of one counter, in steps.
struct Difference {
    /// The records have it, and the site does not.
    missed: i64,
    /// The site has it, and the records do not. Negative if they have got it back.
    lost: i64,
}

impl Difference {
    /// `is_repaired`: whether the site's own shard was repaired since the last acceptance. If not, the site has missed nothing, and
    /// the records have grown by lost sales that terminals have sent again.
    fn new(whole: i64, accepted: i64, missed_before: i64, is_repaired: bool) -> Self {
        let change = whole.saturating_sub(accepted);
        let may_return = if is_repaired {
            0
        } else {
            accepted.saturating_add(missed_before).max(0)
        };
        let lost = change.max(-may_return);
        Self {
            missed: lost.saturating_sub(change),
            lost,
        }
    }
}
