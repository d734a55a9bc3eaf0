//! The state of a batch while it is applied, and what its commands have in common.

use std::{collections::BTreeMap, rc::Rc};

use quorate_proto::{
    counts::SoldUnits,
    ids::{CitizenKey, ClusterVersion, ProgramId, RequestId, ShardId},
    sale::{Sale, SaleRequest},
    stock::{OutboxKind, OutboxRow, SiteSale},
};

use super::{
    account::{Account, Retired},
    errors::Undecided,
    older, pepper,
    record::{CitizenRecord, ShardFacts},
    rows::{self, KnownProgram},
    tallies::Tallies,
};
use crate::{error::CoreError, keys, state::Overlay};

/// A batch that is being applied: the state with the writes so far, and what is read once per batch.
pub(super) struct Step<'s, 'v> {
    pub(super) overlay: &'s mut Overlay<'v>,
    pub(super) shard: ShardId,
    pub(super) facts: ShardFacts,
    pub(super) now_ms: i64,
    /// The leader's clock when the batch was proposed. Decisions use `now_ms`.
    pub(super) proposed_at_ms: i64,
    pub(super) tallies: Tallies,
    pub(super) programs: BTreeMap<ProgramId, Rc<KnownProgram>>,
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
            programs: BTreeMap::new(),
        })
    }

    /// Writes what was summed up during the batch.
    pub(super) fn finish(self) -> Result<(), CoreError> {
        self.tallies.write(self.overlay, self.shard)?;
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

    /// The same, or what is left of a removed program.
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

    /// See [`pepper::check_person`].
    pub(super) fn check_person(
        &self,
        citizen: &CitizenKey,
        program: &ProgramId,
    ) -> Result<(), Undecided> {
        pepper::check_person(&*self.overlay, self.shard, &self.facts, citizen, program)
    }

    /// A citizen's record, with the sales of these requests even if they have rows of their own.
    pub(super) fn account(
        &self,
        key: &[u8],
        known: &KnownProgram,
        requests: &[RequestId],
    ) -> Result<Account, CoreError> {
        let record = rows::load(&*self.overlay, key)?;
        let mut account = self.account_of(record.unwrap_or_default(), known);
        for id in requests {
            older::take_back(&*self.overlay, key, &mut account, *id, known)?;
        }
        Ok(account)
    }

    /// A citizen's record as of this batch.
    pub(super) fn account_of(&self, record: CitizenRecord, known: &KnownProgram) -> Account {
        let mut account = Account::new(record, self.now_ms);
        account.erased_ms = self.facts.sweeps().then(|| self.erased_through_ms(known));
        account
    }

    /// The time by which the shard erases, Unix milliseconds; see [`super::erasure`].
    pub(super) fn trusted_ms(&self) -> i64 {
        let erasure = self.facts.erasure.as_ref();
        erasure.map_or(0, |it| it.trusted_ms.min(self.now_ms))
    }

    /// What a program has recorded at this instant or earlier is erased, Unix milliseconds.
    pub(super) fn erased_through_ms(&self, known: &KnownProgram) -> i64 {
        self.trusted_ms() - known.program.erase_after_ms()
    }

    /// Writes a record back, without entries that expired long ago.
    pub(super) fn store_account(
        &mut self,
        key: Vec<u8>,
        account: Account,
        known: &KnownProgram,
    ) -> Result<(), CoreError> {
        let record = self.trimmed(&key, account, known)?;
        rows::store(self.overlay, key, &record);
        Ok(())
    }

    /// The record without entries that expired long ago, and without those that it has no room for. The caller must write it.
    pub(super) fn trimmed(
        &mut self,
        key: &[u8],
        mut account: Account,
        known: &KnownProgram,
    ) -> Result<CitizenRecord, CoreError> {
        let mut retired = account.retire(known)?;
        older::make_room(self.overlay, key, &mut account, known, &mut retired)?;
        self.note_retired(&retired)?;
        Ok(account.record)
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

    /// Counts a sale that is being recorded, and reports it to the shard of its site.
    pub(super) fn note_sale(&mut self, sale: &Sale, known: &KnownProgram) -> Result<(), CoreError> {
        self.facts.totals.add_sale(sale);
        let day = self.tallies.day(known, sale.sold_at_ms, &sale.site)?;
        day.add_sale(sale, &known.program);
        self.append_outbox(OutboxKind::Sold, sale, known, sale.sold_at_ms);
        Ok(())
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

    /// Counts that a sale is undone, and reports it to the shard of its site.
    pub(super) fn note_void(
        &mut self,
        sale: &Sale,
        known: &KnownProgram,
        at_ms: i64,
    ) -> Result<(), CoreError> {
        self.facts.totals.add_void(sale);
        let day = self.tallies.day(known, sale.sold_at_ms, &sale.site)?;
        day.add_void(sale, &known.program);
        self.append_outbox(OutboxKind::Voided, sale, known, at_ms);
        Ok(())
    }

    /// Counts that a sale is settled, and reports it to the shard of its site.
    pub(super) fn note_settlement(
        &mut self,
        sale: &Sale,
        known: &KnownProgram,
        at_ms: i64,
    ) -> Result<(), CoreError> {
        self.facts.totals.add_settlement(sale);
        let day = self.tallies.day(known, sale.sold_at_ms, &sale.site)?;
        day.add_settlement(sale, &known.program);
        self.append_outbox(OutboxKind::Settled, sale, known, at_ms);
        Ok(())
    }

    /// One row for each line.
    fn append_outbox(&mut self, kind: OutboxKind, sale: &Sale, known: &KnownProgram, at_ms: i64) {
        for line in SiteSale::lines_of(sale, &known.program) {
            let row = OutboxRow {
                kind,
                at_ms,
                site_code: sale.site.code,
                request_id: sale.request_id,
                sold_at_ms: sale.sold_at_ms,
                sale: line,
            };
            self.facts.outbox_rows += 1;
            let key = keys::outbox(self.shard, self.facts.outbox_rows);
            rows::store(self.overlay, key, &row);
        }
    }
}
