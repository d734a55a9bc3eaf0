//! The state of a batch while it is applied, and what its commands have in common.

use std::{collections::BTreeMap, rc::Rc};

use quorate_proto::{
    counts::{DayCounts, SoldUnits},
    feed::FeedReference,
    ids::{CitizenKey, ClusterVersion, ProgramId, RequestId, ShardId},
    sale::{Sale, SaleRequest},
    stock::{OutboxKind, OutboxRow, SiteSale},
    time::LocalDay,
};

use super::{
    errors::{Undecided, unknown_program},
    facts::ShardMeta,
    holder::{
        account::{Account, Retired},
        earlier, outside, pepper,
        record::CitizenRecord,
    },
    legacy,
    reports::{
        feed::{self, NewEvents},
        tallies::Tallies,
    },
    rows::{self, KnownProgram},
    sites::books::BookNotes,
};
use crate::{
    error::CoreError,
    keys,
    state::{Overlay, StateReader},
};

/// A batch that is being applied: the state with the writes so far, and what is read once per batch.
pub(super) struct Step<'s, 'v> {
    pub(super) overlay: &'s mut Overlay<'v>,
    pub(super) shard: ShardId,
    pub(super) facts: ShardMeta,
    pub(super) now_ms: i64,
    /// The leader's clock when the batch was proposed. Decisions use `now_ms`.
    pub(super) proposed_at_ms: i64,
    pub(super) tallies: Tallies,
    pub(super) feed: NewEvents,
    pub(super) programs: BTreeMap<ProgramId, Rc<KnownProgram>>,
    /// Whether anybody waits for the outcomes. If not, verdicts list no sales.
    pub(super) is_answered: bool,
}

impl<'s, 'v> Step<'s, 'v> {
    /// Starts a batch at this instant, Unix milliseconds, and by this version, or by those of the shard if they are later.
    pub(super) fn new(
        overlay: &'s mut Overlay<'v>,
        shard: ShardId,
        version: ClusterVersion,
        time_ms: i64,
    ) -> Result<Self, CoreError> {
        let mut facts = rows::facts(&*overlay, shard)?;
        facts.clock_ms = facts.clock_ms.max(time_ms);
        facts.version = facts.version.max(version);
        Ok(Self {
            now_ms: facts.clock_ms,
            proposed_at_ms: time_ms,
            overlay,
            shard,
            facts,
            tallies: Tallies::default(),
            feed: NewEvents::default(),
            programs: BTreeMap::new(),
            is_answered: true,
        })
    }

    /// Writes what was summed up during the batch.
    pub(super) fn finish(mut self) -> Result<(), CoreError> {
        feed::write(&mut self)?;
        // A local day begins up to a day before that of UTC.
        let trusted = self
            .facts
            .erases_counts_by_trusted_time()
            .then(|| LocalDay::of_utc(self.trusted_ms()).plus(1).date());
        self.tallies.write(self.overlay, self.shard, trusted)?;
        rows::store(self.overlay, keys::facts(self.shard), &self.facts);
        Ok(())
    }

    /// A program, read at its first use in the batch; `None`: this shard does not have it, or it was removed.
    pub(super) fn program(
        &mut self,
        id: &ProgramId,
    ) -> Result<Option<Rc<KnownProgram>>, CoreError> {
        let known = self.program_or_removed(id)?;
        Ok(known.filter(|known| !known.program.is_removed()))
    }

    /// As [`Step::program`], but refuses the command if there is no such program.
    pub(super) fn required_program(
        &mut self,
        id: &ProgramId,
    ) -> Result<Rc<KnownProgram>, Undecided> {
        Ok(self.program(id)?.ok_or_else(|| unknown_program(id))?)
    }

    /// As [`Step::program`], or what is left of a removed program.
    pub(super) fn program_or_removed(
        &mut self,
        id: &ProgramId,
    ) -> Result<Option<Rc<KnownProgram>>, CoreError> {
        if let Some(known) = self.programs.get(id) {
            return Ok(Some(known.clone()));
        }
        let known = rows::load_program_or_removed(&*self.overlay, self.shard, id)?.map(Rc::new);
        self.programs
            .extend(known.clone().map(|known| (*id, known)));
        Ok(known)
    }

    /// The shard's notes on its books; `None` if its version keeps none.
    pub(super) fn book_notes(&self) -> Result<Option<BookNotes>, CoreError> {
        BookNotes::load(&*self.overlay, self.shard, &self.facts)
    }

    /// What the feed says of the holder of a sale. A vehicle may have a new owner since.
    pub(super) fn reference(
        &self,
        record: &CitizenRecord,
        sale: &Sale,
        known: &KnownProgram,
    ) -> Option<FeedReference> {
        if !self.facts.feeds_reference_at_sale() {
            return record.row.as_ref()?.entitlement.reference;
        }
        let is_remembered = sale.sold_at_ms > self.now_ms - known.program.erase_after_ms();
        let row = earlier::row_at(record, sale.sold_at_ms).entitlement;
        let day = row
            .next
            .and_then(|_| known.calendar.day(sale.sold_at_ms).ok());
        let reference = day.map_or(row.reference, |day| row.reference_on(day.date));
        reference.filter(|_| is_remembered)
    }

    /// See [`pepper::check_person`].
    pub(super) fn check_person(
        &self,
        citizen: &CitizenKey,
        program: &ProgramId,
    ) -> Result<(), Undecided> {
        pepper::check_person(&*self.overlay, self.shard, &self.facts, citizen, program)
    }

    /// A citizen's record, with the entries of these requests even if they have rows of their own.
    pub(super) fn account(
        &self,
        key: Vec<u8>,
        known: &KnownProgram,
        requests: &[RequestId],
    ) -> Result<Account, Undecided> {
        let record = rows::load_record(&*self.overlay, &key)?;
        let mut account = self.account_of(key, record, known);
        account.open(&*self.overlay, &self.facts, known, requests)?;
        Ok(account)
    }

    /// A citizen's record as of this batch. It is not open yet.
    pub(super) fn account_of(
        &self,
        key: Vec<u8>,
        record: CitizenRecord,
        known: &KnownProgram,
    ) -> Account {
        let mut account = Account::new(key, record, self.now_ms);
        account.erased_ms = self.facts.sweeps().then(|| self.erased_through_ms(known));
        account
    }

    /// Where verdicts find the sales that they list; `None`: they list none.
    pub(super) fn listed_from(&self) -> Option<&dyn StateReader> {
        self.is_answered.then_some(&*self.overlay)
    }

    /// The time by which the shard erases, Unix milliseconds; see [`erasure`](crate::ledger::upkeep::erasure).
    pub(super) fn trusted_ms(&self) -> i64 {
        let erasure = self.facts.erasure.as_ref();
        erasure.map_or(0, |it| it.trusted_ms.min(self.now_ms))
    }

    /// What a program has recorded at this instant or earlier is erased, Unix milliseconds.
    pub(super) fn erased_through_ms(&self, known: &KnownProgram) -> i64 {
        self.trusted_ms() - known.program.horizons().sales_ms
    }

    /// Writes a record back, without entries that expired long ago, and without those that it has no room for.
    pub(super) fn store_account(
        &mut self,
        mut account: Account,
        known: &KnownProgram,
    ) -> Result<(), CoreError> {
        self.trim(&mut account, known, outside::is_full)?;
        rows::store(self.overlay, account.key, &account.record);
        Ok(())
    }

    /// Drops what expired long ago from a record, and gives its entries rows of their own if it is full. The caller must write it.
    pub(super) fn trim(
        &mut self,
        account: &mut Account,
        known: &KnownProgram,
        is_full: fn(&CitizenRecord) -> bool,
    ) -> Result<(), CoreError> {
        account.retire(known)?;
        let (mut retired, dropped) = (Retired::default(), std::mem::take(&mut account.dropped));
        dropped.iter().for_each(|sale| retired.add(sale, known));
        if account.counts_by_fixed_days() {
            outside::write_back(self.overlay, account, is_full(&account.record))?;
            let record = &mut account.record;
            let has_sales = !record.sales.is_empty() || record.has_older_sales();
            record.usage.take_if(|usage| usage.is_empty() && !has_sales);
        } else {
            legacy::counting::trim(self.overlay, account, &dropped, known, &mut retired)?;
        }
        self.note_retired(&retired)
    }

    /// Counts sales that were dropped from the records.
    pub(super) fn note_retired(&mut self, retired: &Retired) -> Result<(), CoreError> {
        self.facts.totals.grants_retired += retired.sales;
        self.facts.totals.units_retired += retired.units;
        for ((site, product), units) in &retired.by_stock {
            let key = keys::retired_units(self.shard, site, product);
            rows::update(self.overlay, key, |stored: &mut SoldUnits| {
                stored.add(units)
            })?;
        }
        Ok(())
    }

    /// Counts a sale that is being recorded, and reports it to the shard of its site and to the feed.
    pub(super) fn note_sale(
        &mut self,
        sale: &Sale,
        reference: Option<FeedReference>,
        known: &KnownProgram,
    ) -> Result<(), CoreError> {
        self.facts.totals.add_sale(sale);
        self.counts_of(sale, known)?.add_sale(sale, &known.program);
        self.report(OutboxKind::Sold, sale, reference, known, sale.sold_at_ms)
    }

    /// Counts a sale that is being recorded if its ID has a wrong check digit.
    pub(super) fn note_id(
        &mut self,
        sale: &SaleRequest,
        known: &KnownProgram,
        sold_at_ms: i64,
    ) -> Result<(), CoreError> {
        if sale.id_mismatch {
            let day = self.tallies.day(known, sold_at_ms, &sale.site)?;
            day.id_mismatches += 1;
        }
        Ok(())
    }

    /// Counts that a sale is undone, and reports it to the shard of its site and to the feed.
    pub(super) fn note_void(
        &mut self,
        sale: &Sale,
        reference: Option<FeedReference>,
        known: &KnownProgram,
        at_ms: i64,
    ) -> Result<(), CoreError> {
        self.facts.totals.add_void(sale);
        self.counts_of(sale, known)?.add_void(sale, &known.program);
        self.report(OutboxKind::Voided, sale, reference, known, at_ms)
    }

    /// Counts that a sale is settled, and reports it to the shard of its site and to the feed.
    pub(super) fn note_settlement(
        &mut self,
        sale: &Sale,
        reference: Option<FeedReference>,
        known: &KnownProgram,
        at_ms: i64,
    ) -> Result<(), CoreError> {
        self.facts.totals.add_settlement(sale);
        self.counts_of(sale, known)?
            .add_settlement(sale, &known.program);
        self.report(OutboxKind::Settled, sale, reference, known, at_ms)
    }

    /// Counts that the excess of a sale has changed.
    pub(super) fn count_flags(
        &mut self,
        sale: &Sale,
        over_by_before: u32,
        known: &KnownProgram,
    ) -> Result<(), CoreError> {
        let counts = self.counts_of(sale, known)?;
        counts.add_change_of_excess(over_by_before, sale.over_by_as_settled());
        Ok(())
    }

    /// Reports such a change to the shard of the sale's site and to the feed.
    pub(super) fn note_flags(
        &mut self,
        sale: &Sale,
        reference: Option<FeedReference>,
        known: &KnownProgram,
        at_ms: i64,
    ) -> Result<(), CoreError> {
        self.facts.totals.add_settlement(sale);
        self.report(OutboxKind::Flagged, sale, reference, known, at_ms)
    }

    /// Tells the site again that an authorisation is closed, when a terminal repeats that after a repair. The site's shard may have
    /// lost it, and accepting the difference books only the goods.
    pub(super) fn remind_site(&mut self, sale: &Sale, known: &KnownProgram) {
        let was_open =
            sale.details.as_ref().is_some_and(|it| it.asked.is_some()) && !sale.is_unsettled();
        if was_open && self.facts.lists_unsettled_sales() && self.facts.rewound_for() > 0 {
            self.facts.totals.add_settlement(sale);
            for mut row in self.rows_of(OutboxKind::Flagged, sale, known, self.now_ms) {
                row.sale.voided_at_ms = sale.voided_at_ms();
                self.append_outbox(&row);
            }
        }
    }

    /// The counts of the day of a sale.
    fn counts_of(
        &mut self,
        sale: &Sale,
        known: &KnownProgram,
    ) -> Result<&mut DayCounts, CoreError> {
        match sale.misdated.as_ref().map(|it| it.1).or(sale.day) {
            Some(day) => Ok(self.tallies.on(known, day.date(), &sale.site)),
            None => self.tallies.day(known, sale.sold_at_ms, &sale.site),
        }
    }

    /// The one way by which a change of a sale reaches statements and the feed: both get the same rows.
    fn report(
        &mut self,
        kind: OutboxKind,
        sale: &Sale,
        reference: Option<FeedReference>,
        known: &KnownProgram,
        at_ms: i64,
    ) -> Result<(), CoreError> {
        for row in self.rows_of(kind, sale, known, at_ms) {
            self.append_outbox(&row);
        }
        if self.facts.feeds_changed_flags() || kind != OutboxKind::Flagged {
            feed::note(self, self.rows_of(kind, sale, known, at_ms), reference)?;
        }
        Ok(())
    }

    /// One row for each line.
    fn rows_of<'r>(
        &self,
        kind: OutboxKind,
        sale: &'r Sale,
        known: &'r KnownProgram,
        at_ms: i64,
    ) -> impl Iterator<Item = OutboxRow> + use<'r> {
        let is_unsettled = self.facts.lists_unsettled_sales() && sale.is_unsettled();
        SiteSale::lines_of(sale, &known.program).map(move |line| OutboxRow {
            kind,
            at_ms,
            site_code: sale.site.code,
            request_id: sale.request_id,
            sold_at_ms: sale.reported_ms(),
            sale: line,
            is_unsettled,
        })
    }

    fn append_outbox(&mut self, row: &OutboxRow) {
        self.facts.outbox_rows += 1;
        let key = keys::outbox(self.shard, self.facts.outbox_rows);
        rows::store(self.overlay, key, row);
    }
}
