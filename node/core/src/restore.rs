//! Distributes the copies of a cluster's shards over the shards of a new cluster, which may have another number of them.
//!
//! Rows with a ring position go to the shard that owns it. Facts about a whole shard, such as the counts of a day, are
//! added up and go to the first shard: nobody reads them shard by shard.
//!
//! The copies may be from different moments, so what a sale changes at its site is not taken over. It is counted again
//! from the citizens' records: units sold and voided, with any accepted difference, and the site's lists of sales. No sale is therefore lost or counted
//! twice because the copy of one shard is older than that of the other (`docs/internals/adr/0013`). Outboxes and
//! watermarks start empty, because nothing is left to be delivered. What the count changes is booked on the day of the latest copy.
//!
//! The rows of an old shard's feed are appended to the feed of one new shard.

mod recount;

use std::collections::{BTreeMap, BTreeSet};

use quorate_proto::{
    backup::StoredRow,
    counts::{DayCounts, ShadowCounts, ShardTotals, SoldUnits},
    feed::FeedSwitch,
    ids::{ProgramId, RingPosition, ShardId},
    pepper::Peppers,
    program::Program,
    ring::RingRange,
    sale::Sale,
    site::SiteRecord,
    stock::SiteSale,
};

use self::recount::Recount;
use crate::{
    checkpoint, codec,
    error::CoreError,
    keys::{self, StateKind},
    ledger::{
        self, BookNotes, CitizenRecord, CountedLine, FeedBounds, FeedRow, KnownProgram, RevokedKey,
        ShardMeta, UnconfirmedSlip, decode,
    },
};

/// The feed of a new shard. Position 1 stands for the events that the old shards have erased.
const NO_EVENTS: FeedBounds = FeedBounds {
    newest: 1,
    erased: 0,
    erased_ms: 0,
    next_ms: None,
};

/// A row and the new shard that it goes to.
pub type PlacedRow = (ShardId, StoredRow);

/// The new shards, and what is counted for them.
pub struct Redistribution {
    /// By range; the first one gets the facts.
    shards: Vec<NewShard>,
    /// The totals of the old shards together.
    totals: ShardTotals,
    /// The newest version of each.
    programs: BTreeMap<ProgramId, Program>,
    /// The same with the rules of their time zones, by which the old cluster has closed its days.
    with_zone_rules: BTreeMap<ProgramId, Program>,
    /// The newest that any copy has.
    peppers: Option<Peppers>,
    /// Rows of the sites' lists for sales that were changed under a later pepper. They replace those of the originals.
    changed_later: BTreeMap<Vec<u8>, SiteSale>,
    /// The earlier versions of programs that every new shard has got.
    earlier_programs: BTreeSet<(ProgramId, u64)>,
    /// The clock of the old shard that is being read, Unix milliseconds.
    clock_ms: i64,
    /// The earliest clock of the copies, Unix milliseconds.
    copied_ms: Option<i64>,
    /// Those of all copies.
    notes: BookNotes,
    /// The one that was changed last.
    feed_switch: Option<FeedSwitch>,
    recount: Recount,
    /// These three by their keys in the first shard.
    days: BTreeMap<Vec<u8>, DayCounts>,
    shadows: BTreeMap<Vec<u8>, ShadowCounts>,
    retired: BTreeMap<Vec<u8>, SoldUnits>,
}

struct NewShard {
    shard: ShardId,
    range: RingRange,
    /// Counted from the records that go there.
    totals: ShardTotals,
    feed: FeedBounds,
}

/// What is known once all copies were read.
#[derive(Debug)]
pub struct Remainder {
    /// The last rows. They must be stored after all others, some of which they replace.
    pub rows: Vec<PlacedRow>,
    /// The totals of each new shard.
    pub totals: Vec<(ShardId, ShardTotals)>,
    /// The newest version of each program.
    pub programs: Vec<Program>,
    /// The newest that any copy has; `None`: the first pepper has not been replaced.
    pub peppers: Option<Peppers>,
}

impl Redistribution {
    /// Starts with the shards of the new cluster.
    ///
    /// # Panics
    /// There are none.
    #[must_use]
    pub fn new(shards: impl IntoIterator<Item = (ShardId, RingRange)>) -> Self {
        let new = |(shard, range)| NewShard {
            shard,
            range,
            totals: ShardTotals::default(),
            feed: NO_EVENTS,
        };
        let mut shards: Vec<_> = shards.into_iter().map(new).collect();
        assert!(!shards.is_empty(), "a cluster has at least one data shard");
        shards.sort_by_key(|shard| shard.range);
        Self {
            shards,
            totals: ShardTotals::default(),
            programs: BTreeMap::new(),
            with_zone_rules: BTreeMap::new(),
            peppers: None,
            changed_later: BTreeMap::new(),
            earlier_programs: BTreeSet::new(),
            clock_ms: 0,
            copied_ms: None,
            notes: BookNotes::default(),
            feed_switch: None,
            recount: Recount::default(),
            days: BTreeMap::new(),
            shadows: BTreeMap::new(),
            retired: BTreeMap::new(),
        }
    }

    /// Takes the next row of a copy, and adds the rows that follow from it to `placed`. The rows of each copy must come
    /// in key order, one copy after the other.
    ///
    /// # Errors
    /// The row is damaged, or belongs to no program or shard.
    pub fn add(
        &mut self,
        key: &[u8],
        value: &[u8],
        placed: &mut Vec<PlacedRow>,
    ) -> Result<(), CoreError> {
        match StateKind::of(key) {
            Some(StateKind::Facts) => {
                let facts: ShardMeta = decode(key, value)?;
                self.totals.add(&facts.totals);
                self.clock_ms = facts.clock_ms;
                self.copied_ms = self.copied_ms.into_iter().chain([facts.clock_ms]).min();
                self.recount.add_copy(&facts);
                let newer = facts.peppers.filter(|it| it.is_newer_than(self.peppers));
                self.peppers = newer.or(self.peppers);
            }
            Some(StateKind::Program) => self.add_program(&decode(key, value)?),
            Some(StateKind::Citizen) => {
                let record: CitizenRecord = decode(key, value)?;
                for sale in &record.sales {
                    self.add_sale(key, sale, placed)?;
                }
                self.place(key.to_vec(), value.to_vec(), placed)?;
            }
            Some(StateKind::OlderSale) => {
                self.add_sale(key, &decode(key, value)?, placed)?;
                self.place(key.to_vec(), value.to_vec(), placed)?;
            }
            Some(StateKind::Site) => {
                self.block_keys(&decode(key, value)?, placed)?;
                self.place(key.to_vec(), value.to_vec(), placed)?;
            }
            Some(StateKind::Stock) => {
                if let (Some(site), Some(product)) = (keys::site_of(key), keys::product_of(key)) {
                    self.recount
                        .stock
                        .insert((site, product), decode(key, value)?);
                }
            }
            Some(StateKind::Shares) => {
                self.recount.shares.insert(key.to_vec(), value.to_vec());
            }
            Some(StateKind::OverQuotaSale) => {
                self.recount
                    .listed
                    .flagged
                    .insert(key.to_vec(), decode(key, value)?);
            }
            Some(StateKind::CountedLine) => {
                let open = decode::<CountedLine>(key, value)?.authorisation();
                self.recount
                    .listed
                    .unsettled
                    .extend(open.map(|it| (key.to_vec(), it)));
            }
            Some(StateKind::BookNotes) => self.notes.merge(decode(key, value)?),
            Some(StateKind::EarlierProgram) => {
                let program: Program = decode(key, value)?;
                if self
                    .earlier_programs
                    .insert((program.id(), program.version()))
                {
                    placed.extend(self.shards.iter().filter_map(|new| {
                        let (key, value) = (keys::fact_of(new.shard, key)?, value.to_vec());
                        Some((new.shard, StoredRow { key, value }))
                    }));
                }
            }
            Some(StateKind::UnconfirmedSlip) => {
                let kept: UnconfirmedSlip = decode(key, value)?;
                if let Some(sale) = &kept.booked {
                    self.list(&sale.clone().into_copy(), &kept.slip.sale.program, placed)?;
                }
                self.place(key.to_vec(), value.to_vec(), placed)?;
            }
            Some(StateKind::DayCounts) => {
                let counts = self.days.entry(self.first_fact(key)).or_default();
                counts.add(&decode(key, value)?);
            }
            Some(StateKind::ShadowCounts) => {
                let counts = self.shadows.entry(self.first_fact(key)).or_default();
                counts.add(&decode(key, value)?);
            }
            Some(StateKind::Retired) => {
                let units: SoldUnits = decode(key, value)?;
                let retired = self.retired.entry(self.first_fact(key)).or_default();
                retired.add(&units);
                if let Some(place) = keys::site_of_retired(key) {
                    self.recount.sold.entry(place).or_default().add(&units);
                }
            }
            Some(StateKind::FeedSwitch) => {
                let switches = self.feed_switch.into_iter().chain([decode(key, value)?]);
                self.feed_switch = switches.max_by_key(|it| it.since_ms);
            }
            Some(StateKind::FeedBounds) => {
                let (old, heir) = (
                    decode::<FeedBounds>(key, value)?,
                    &mut self.heir_of_feed(key).feed,
                );
                if old.erased > 0 {
                    (heir.erased, heir.erased_ms) =
                        (NO_EVENTS.newest, heir.erased_ms.max(old.erased_ms));
                }
            }
            Some(StateKind::FeedRow) => {
                let row: FeedRow = decode(key, value)?;
                let heir = self.heir_of_feed(key);
                let key = keys::feed_row(heir.shard, heir.feed.append(&row));
                let value = value.to_vec();
                placed.push((heir.shard, StoredRow { key, value }));
            }
            Some(
                StateKind::StockJournal
                | StateKind::DayTotals
                | StateKind::RevokedKey
                | StateKind::UnsoldRequest
                | StateKind::SetAside
                | StateKind::ImportGuards
                | StateKind::Import
                | StateKind::DeskDay
                | StateKind::DeskWork
                | StateKind::AuditEntry,
            ) => self.place(key.to_vec(), value.to_vec(), placed)?,
            // Derived from other rows, or about the old cluster: its terminals log in again.
            Some(
                StateKind::SiteSale
                | StateKind::Outbox
                | StateKind::Watermark
                | StateKind::Sessions
                | StateKind::Applied
                | StateKind::LastSplit
                | StateKind::ClusterView,
            ) => {}
            None => {
                let row = keys::describe(key);
                return Err(CoreError::Contradiction(format!("there is a {row}")));
            }
        }
        Ok(())
    }

    /// Takes a program, unless a newer version of it is known. What is left of a removed one is its newest version, and has the
    /// new shards erase the rows that a copy still has.
    pub fn add_program(&mut self, program: &Program) {
        let known = self.programs.get(&program.id());
        if known.is_none_or(|known| known.version() < program.version()) {
            self.programs
                .insert(program.id(), program.without_zone_rules());
        }
        let known = self.with_zone_rules.get(&program.id());
        if known.is_none_or(|known| program.supersedes(known)) {
            self.with_zone_rules.insert(program.id(), program.clone());
        }
    }

    /// Ends the distribution.
    ///
    /// # Errors
    /// A row belongs to no shard.
    pub fn finish(mut self) -> Result<Remainder, CoreError> {
        let mut rows = Vec::new();
        for (key, listed) in std::mem::take(&mut self.changed_later) {
            self.place_line(key, listed, &mut rows)?;
        }
        let programs: Vec<_> = self
            .with_zone_rules
            .values()
            .cloned()
            .map(KnownProgram::new)
            .collect();
        for (key, value) in std::mem::take(&mut self.recount).finish(&programs, &self.notes)? {
            self.place(key, value, &mut rows)?;
        }
        if let Some(copied_ms) = self.copied_ms {
            self.notes.begin_restore(copied_ms);
        }
        for new in &self.shards {
            let switch = self.feed_switch.as_ref().map(codec::encode);
            let bounds = (new.feed != NO_EVENTS).then(|| codec::encode(&new.feed));
            let facts = [
                (keys::feed_switch(new.shard), switch),
                (keys::feed_bounds(new.shard), bounds),
                (
                    keys::book_notes(new.shard),
                    Some(codec::encode(&self.notes)),
                ),
            ];
            rows.extend(
                facts
                    .into_iter()
                    .filter_map(|(key, value)| Some((new.shard, StoredRow { key, value: value? }))),
            );
        }
        let first = self.shards[0].shard;
        let days = self.days.iter().map(|(key, it)| (key, codec::encode(it)));
        let shadows = self.shadows.iter();
        let shadows = shadows.map(|(key, it)| (key, codec::encode(it)));
        let retired = self.retired.iter();
        let retired = retired.map(|(key, it)| (key, codec::encode(it)));
        let facts = days.chain(shadows).chain(retired);
        rows.extend(facts.map(|(key, value)| {
            let key = key.clone();
            (first, StoredRow { key, value })
        }));
        let mut counted = ShardTotals::default();
        for shard in &self.shards {
            counted.add(&shard.totals);
        }
        self.shards[0]
            .totals
            .add(&left_over(&self.totals, &counted));
        Ok(Remainder {
            rows,
            totals: self
                .shards
                .into_iter()
                .map(|shard| (shard.shard, shard.totals))
                .collect(),
            programs: self.programs.into_values().collect(),
            peppers: self.peppers,
        })
    }

    /// The new shard that continues the feed of the row at `key`.
    fn heir_of_feed(&mut self, key: &[u8]) -> &mut NewShard {
        let old = keys::shard_of_fact(key).map_or(0, ShardId::get);
        let count = self.shards.len();
        &mut self.shards[old as usize % count]
    }

    /// Counts a sale of the record at `key`, and lists it at its site.
    fn add_sale(
        &mut self,
        key: &[u8],
        sale: &Sale,
        placed: &mut Vec<PlacedRow>,
    ) -> Result<(), CoreError> {
        let program = checkpoint::program_of(&self.programs, key)?;
        let id = program.id();
        ledger::add_stock_moved(&mut self.recount.sold, sale, program);
        let citizen = self.owner(keys::position_of(key), key)?;
        if sale.was_sold_here() {
            citizen.totals.add_sale(sale);
        }
        if sale.was_settled_here() {
            citizen.totals.add_settlement(sale);
        }
        if sale.was_voided_here() {
            citizen.totals.add_void(sale);
        }
        self.list(sale, &id, placed)
    }

    /// Lists a sale at its site. A copy is listed only if it has changed, and then replaces its original.
    fn list(
        &mut self,
        sale: &Sale,
        program: &ProgramId,
        placed: &mut Vec<PlacedRow>,
    ) -> Result<(), CoreError> {
        let Some(program) = self.programs.get(program) else {
            return Ok(());
        };
        self.recount.add_authorisation(sale, program);
        let has_changed = sale.was_voided_here() || sale.was_settled_here() || sale.flags.is_some();
        let mut rows = Vec::new();
        for mut line in SiteSale::lines_of(sale, program) {
            line.voided_at_ms = sale.voided_at_ms();
            let keys = ledger::keys_of_line(sale, &line, program, self.clock_ms);
            rows.extend(keys.map(|key| (key, line)));
        }
        for (key, line) in rows {
            if sale.was_sold_here() {
                self.place_line(key, line, placed)?;
            } else if has_changed {
                // A sale has two copies until the rows of a retired pepper are deleted.
                let changes =
                    |it: &SiteSale| (it.voided_at_ms, it.granted, it.flag.map(|it| it.changes));
                let other = self.changed_later.entry(key).or_insert(line);
                *other = std::cmp::max_by_key(*other, line, changes);
            }
        }
        Ok(())
    }

    /// Notes the revoked keys of a site's devices for the sites of all shards. The shards that knew them may have been
    /// copied before.
    fn block_keys(
        &mut self,
        site: &SiteRecord,
        placed: &mut Vec<PlacedRow>,
    ) -> Result<(), CoreError> {
        for device in &site.devices {
            if let Some(revocation) = &device.revoked {
                let at_ms = revocation.at_ms;
                let key = keys::revoked_key(&device.public_key);
                self.place(key, codec::encode(&RevokedKey { at_ms }), placed)?;
            }
        }
        Ok(())
    }

    fn place_line(
        &mut self,
        key: Vec<u8>,
        line: SiteSale,
        placed: &mut Vec<PlacedRow>,
    ) -> Result<(), CoreError> {
        if StateKind::of(&key) == Some(StateKind::OverQuotaSale) {
            self.recount.recorded.flagged.insert(key.clone(), line);
        }
        self.place(key, codec::encode(&line), placed)
    }

    fn place(
        &mut self,
        key: Vec<u8>,
        value: Vec<u8>,
        placed: &mut Vec<PlacedRow>,
    ) -> Result<(), CoreError> {
        let shard = self.owner(keys::position_of(&key), &key)?.shard;
        placed.push((shard, StoredRow { key, value }));
        Ok(())
    }

    /// The new shard that owns the position of the row at `key`.
    fn owner(
        &mut self,
        position: Option<RingPosition>,
        key: &[u8],
    ) -> Result<&mut NewShard, CoreError> {
        let owner = position.and_then(|position| {
            let before = |shard: &NewShard| shard.range.last() < position;
            let at = self.shards.partition_point(before);
            let shard = self.shards.get_mut(at);
            shard.filter(|shard| shard.range.contains(position))
        });
        owner.ok_or_else(|| {
            let row = keys::describe(key);
            CoreError::Contradiction(format!("no shard owns the {row}"))
        })
    }

    /// The key of the same fact in the first new shard.
    fn first_fact(&self, key: &[u8]) -> Vec<u8> {
        keys::fact_of(self.shards[0].shard, key).expect("the kind of the key was checked")
    }
}

/// What no record accounts for: denials, and sales that were dropped from the records.
fn left_over(all: &ShardTotals, counted: &ShardTotals) -> ShardTotals {
    ShardTotals {
        grants: all.grants.saturating_sub(counted.grants),
        units_granted: all.units_granted.saturating_sub(counted.units_granted),
        slips: all.slips.saturating_sub(counted.slips),
        units_on_slips: all.units_on_slips.saturating_sub(counted.units_on_slips),
        slips_over_quota: all
            .slips_over_quota
            .saturating_sub(counted.slips_over_quota),
        voids: all.voids.saturating_sub(counted.voids),
        units_voided: all.units_voided.saturating_sub(counted.units_voided),
        denials: all.denials.clone(),
        grants_retired: all.grants_retired,
        units_retired: all.units_retired,
        further_rows: (all.further_rows)
            .map(|rows| rows.saturating_sub(counted.further_rows.unwrap_or(0)))
            .filter(|rows| *rows > 0),
    }
}
