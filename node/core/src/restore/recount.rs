//! Counts every stock again from the holders' records, and books what that changes on the day of the latest copy.

use std::collections::{BTreeMap, BTreeSet};

use quorate_proto::{
    books::{Authorisation, Movements},
    counts::SoldUnits,
    ids::{ProductId, ProgramId, SiteCode, SiteKey},
    program::Program,
    sale::Sale,
    stock::{SiteSale, StockRecord},
};

use crate::{
    codec,
    error::CoreError,
    keys,
    ledger::{self, Book, BookNotes, CountedLine, KnownProgram, ProductDays, ShardMeta},
    limits,
    state::Overlay,
};

type Rows = BTreeMap<Vec<u8>, Vec<u8>>;
type Place = (SiteKey, ProductId);

/// Both sides of the stock, as far as the copies were read.
#[derive(Default)]
pub(super) struct Recount {
    /// What the holders' records have, with their erased sales.
    pub(super) sold: BTreeMap<(SiteCode, ProductId), SoldUnits>,
    pub(super) stock: BTreeMap<Place, StockRecord>,
    /// The rows with the shares of programs.
    pub(super) shares: Rows,
    /// As the sites have them.
    pub(super) listed: Lists,
    /// As the records have them.
    pub(super) recorded: Lists,
    /// The keys of sales that were settled or undone under a later pepper, whose originals are still open, or after the retention
    /// time. Other settled sales are too many to keep.
    closed_later: BTreeSet<Vec<u8>>,
    /// The latest clock of the copies, Unix milliseconds.
    clock_ms: i64,
    /// Whether any copy keeps books, as from cluster version 6 on.
    has_books: bool,
    /// Whether the books of any copy follow the lists, as from cluster version 7 on.
    books_lists: bool,
}

/// The lists that the books follow, by the keys that sites give their lines.
#[derive(Default)]
pub(super) struct Lists {
    pub(super) flagged: BTreeMap<Vec<u8>, SiteSale>,
    pub(super) unsettled: BTreeMap<Vec<u8>, Authorisation>,
}

/// What the lists of the records have beyond those of a site, in steps.
#[derive(Clone, Copy, Default, PartialEq)]
struct Relisted {
    irregular: i64,
    unsettled: i64,
}

impl Recount {
    pub(super) fn add_copy(&mut self, facts: &ShardMeta) {
        self.clock_ms = self.clock_ms.max(facts.clock_ms);
        self.has_books |= facts.keeps_books();
        self.books_lists |= facts.books_follow_lists();
    }

    /// Notes whether a sale of a record awaits its settlement.
    pub(super) fn add_authorisation(&mut self, sale: &Sale, program: &Program) {
        let key = || keys::counted_line(&SiteKey::of(&sale.site.code), sale.request_id, None);
        let is_late = sale
            .changes_ms()
            .any(|at_ms| at_ms > sale.sold_at_ms + limits::RETENTION_MS);
        if sale.is_unsettled() {
            let open = Authorisation {
                program: program.id(),
                product: sale
                    .goods
                    .product
                    .unwrap_or_else(|| program.first_product()),
                quantity: sale.quantity(),
                sold_at_ms: sale.reported_ms(),
            };
            self.recorded.unsettled.insert(key(), open);
        } else if (is_late || !sale.was_sold_here())
            && (sale.was_settled_here() || sale.was_voided_here())
        {
            self.closed_later.insert(key());
        }
    }

    /// The rows of the stocks and their books.
    pub(super) fn finish(
        mut self,
        programs: &[KnownProgram],
        notes: &BookNotes,
    ) -> Result<Rows, CoreError> {
        let mut relisted = if self.books_lists {
            self.relist(programs)
        } else {
            BTreeMap::new()
        };
        let sold = self
            .sold
            .into_iter()
            .map(|((code, product), units)| ((SiteKey::of(&code), product), units));
        let sold: BTreeMap<Place, _> = sold.collect();
        for place in sold.keys().chain(relisted.keys()) {
            self.stock.entry(*place).or_insert(StockRecord {
                updated_at_ms: self.clock_ms,
                ..StockRecord::default()
            });
        }
        let mut overlay = Overlay::new(&self.shares);
        for ((site, product), mut stock) in self.stock {
            // The new cluster numbers its repairs anew.
            if let Some(acceptance) = stock.books.as_mut().and_then(|it| it.acceptance.as_mut()) {
                acceptance.repair = 0;
            }
            let days = ProductDays::of(product, programs, Some(notes));
            let mut counted = difference(
                &stock,
                sold.get(&(site, product)).copied().unwrap_or_default(),
            );
            ledger::mark_corrected(&mut counted, 0);
            let of_lists = relisted.remove(&(site, product)).into_iter().flatten();
            let entries = of_lists
                .map(|(program, change)| (Some(program), change.into()))
                .chain([(days.sole_program, counted)]);
            let mut book = Book::new(&mut overlay, site, product, &mut stock);
            for (program, moved) in entries.filter(|(_, moved)| *moved != Movements::default()) {
                if self.has_books {
                    book.begin_day(&days, days.open_at(self.clock_ms)?)?;
                }
                book.enter(program, &moved)?;
            }
            overlay.put(keys::stock(&site, &product), codec::encode(&stock));
        }
        for (key, open) in self.listed.unsettled {
            overlay.put(key, codec::encode(&CountedLine::from(open)));
        }
        let written = overlay.into_writes().into_iter();
        self.shares
            .extend(written.filter_map(|(key, value)| Some((key, value?))));
        Ok(self.shares)
    }

    /// Compares the lists, and gives the sites the unsettled sales of the records. Old sales and those of removed programs are left
    /// out, because one side may have erased them already.
    fn relist(
        &mut self,
        programs: &[KnownProgram],
    ) -> BTreeMap<Place, BTreeMap<ProgramId, Relisted>> {
        let living: BTreeSet<_> = programs
            .iter()
            .filter(|it| !it.program.is_removed())
            .map(|it| it.program.id())
            .collect();
        let is_compared = |program, at_ms| {
            living.contains(&program) && at_ms > self.clock_ms - limits::RELISTED_MS_MAX
        };
        self.recorded.unsettled.retain(|key, it| {
            is_compared(it.program, it.sold_at_ms) && !self.closed_later.contains(key)
        });
        let is_replaced = |key: &Vec<u8>, it: &mut Authorisation| {
            is_compared(it.program, it.sold_at_ms) || self.closed_later.contains(key)
        };
        let replaced: BTreeMap<_, _> = self.listed.unsettled.extract_if(.., is_replaced).collect();

        let mut changes = BTreeMap::<Place, BTreeMap<ProgramId, Relisted>>::new();
        let mut add = |key: &[u8], (program, product), irregular: i64, unsettled: i64| {
            if let Some(site) = keys::site_of(key) {
                let of_stock = changes.entry((site, product)).or_default();
                let change = of_stock.entry(program).or_default();
                change.irregular += irregular;
                change.unsettled += unsettled;
            }
        };
        for (flagged, unsettled, sign) in [
            (&self.recorded.flagged, &self.recorded.unsettled, 1),
            (&self.listed.flagged, &replaced, -1),
        ] {
            for (key, line) in flagged {
                let sold_at_ms = keys::sale_of(key).map_or(0, |(at_ms, _)| at_ms);
                if is_compared(line.program, ledger::flagged_from_ms(line, sold_at_ms)) {
                    let steps = sign * ledger::irregular_steps(line);
                    add(key, (line.program, line.product), steps, 0);
                }
            }
            for (key, open) in unsettled {
                let steps = sign * i64::from(open.quantity);
                add(key, (open.program, open.product), 0, steps);
            }
        }
        self.listed.unsettled.append(&mut self.recorded.unsettled);
        changes
    }
}

impl From<Relisted> for Movements {
    fn from(change: Relisted) -> Self {
        let mut moved = Self::default();
        moved.parts.unsettled = change.unsettled;
        ledger::mark_corrected(&mut moved, change.irregular);
        moved
    }
}

/// What the records and the accepted difference have beyond a stock.
fn difference(stock: &StockRecord, recorded: SoldUnits) -> Movements {
    let accepted = stock.accepted.unwrap_or_default();
    let beyond = |counted: u64, recorded: u64, accepted| {
        recorded
            .saturating_add_signed(accepted)
            .wrapping_sub(counted)
            .cast_signed()
    };
    let mut moved = Movements {
        sold: beyond(stock.sold, recorded.sold, accepted.sold),
        returned: beyond(stock.voided, recorded.voided, accepted.voided),
        ..Movements::default()
    };
    ledger::mark_late(&mut moved);
    moved
}
