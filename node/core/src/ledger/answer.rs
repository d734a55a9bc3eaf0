//! Answers queries. Writes nothing.

use std::{
    collections::{BTreeMap, btree_map::Entry},
    rc::Rc,
};

use quorate_proto::{
    audit,
    ids::{CitizenKey, Epoch, ProgramId, ShardId},
    outcome::{CommandError, CommandErrorKind},
    query::{Answer, DeviceAnswer, DevicesAnswer, Query, StockAnswer},
    ring::RingRange,
    sale::Verdict,
    site::{KeyId, SiteRecord},
};

use super::{
    errors::{Undecided, answered, check_owner, check_site, is_set_aside, unknown_program},
    facts::ShardMeta,
    holder::{
        account::Account, balance, earlier, history, outside, pepper, record::RevokedKey, set_aside,
    },
    register::{self, Register, imports},
    reports::{self, desk, feed},
    rows::{self, KnownProgram},
    sales::{
        check_counter::CheckCounter,
        decide::{self, Decision},
    },
    sites::{books, fleet, published, unsettled},
};
use crate::{codec, error::CoreError, keys, state::StateReader};

/// Answers queries at one point of a shard's state; what they have in common is read once.
pub struct Answerer<'v> {
    state: &'v dyn StateReader,
    shard: ShardId,
    facts: ShardMeta,
    /// `None`: this shard does not have it.
    programs: BTreeMap<ProgramId, Option<Rc<KnownProgram>>>,
    checks: Option<&'v mut CheckCounter>,
}

impl<'v> Answerer<'v> {
    /// Starts to read a shard.
    ///
    /// # Errors
    /// The state cannot be read, or is damaged.
    pub fn new(state: &'v dyn StateReader, shard: ShardId) -> Result<Self, CoreError> {
        Ok(Self {
            state,
            shard,
            facts: rows::facts(state, shard)?,
            programs: BTreeMap::new(),
            checks: None,
        })
    }

    /// Counts denied checks from now on.
    #[must_use]
    pub fn counting(self, checks: &'v mut CheckCounter) -> Self {
        Self {
            checks: Some(checks),
            ..self
        }
    }

    /// The generation of the shard's range.
    #[must_use]
    pub fn epoch(&self) -> Epoch {
        self.facts.epoch
    }

    /// The shard's part of the ring, once it has adopted one.
    #[must_use]
    pub fn range(&self) -> Option<RingRange> {
        self.facts.range
    }

    /// Answers a query as of `now_ms`, Unix milliseconds, or of the shard's clock if that is later.
    ///
    /// # Errors
    /// The state cannot be read, is damaged, or the time is beyond the calendar.
    pub fn answer(&mut self, query: &Query, now_ms: i64) -> Result<Answer, CoreError> {
        let now_ms = now_ms.max(self.facts.clock_ms);
        match answered(self.try_answer(query, now_ms), Answer::Error) {
            // The next command or sweep that reads the record sets it aside.
            Err(CoreError::BadRecord { .. }) if self.facts.sets_bad_records_aside() => {
                Ok(Answer::Error(is_set_aside()))
            }
            answer => answer,
        }
    }

    fn try_answer(&mut self, query: &Query, now_ms: i64) -> Result<Answer, Undecided> {
        self.facts.check_refilled(None)?;
        self.facts.check_not_frozen(None)?;
        let (state, shard) = (self.state, self.shard);
        Ok(match query {
            Query::Check(sale) => {
                let (mut account, known) = self.account(&sale.citizen, &sale.program, now_ms)?;
                account.open(state, &self.facts, &known, &[])?;
                let sale = &decide::recorded(&known.program, sale)?;
                let decided = decide::decide(&account, &known, sale)?;
                if let Some(checks) = &mut self.checks {
                    checks.count(sale, &known, &decided)?;
                }
                Answer::Check(verdict(state, &account, &decided, &known)?)
            }
            Query::Holder {
                citizen,
                program,
                claims,
            } => {
                let (mut account, known) = self.account(citizen, program, now_ms)?;
                account.open(state, &self.facts, &known, &[])?;
                outside::take_denials(state, &mut account)?;
                Answer::Holder(register::holder(&account, &known, *claims)?)
            }
            Query::Balance(holder) => {
                let (mut account, known) =
                    self.account(&holder.citizen, &holder.program, now_ms)?;
                account.open(state, &self.facts, &known, &[])?;
                Answer::Balance(balance::of(&account, &known, holder)?)
            }
            Query::Sales {
                citizen,
                program,
                after,
            } => {
                let (account, _) = self.account(citizen, program, now_ms)?;
                // The pepper may have been replaced since the previous page.
                let after = &keys::with_citizen(after.clone(), citizen);
                let at = (self.facts.version, now_ms);
                Answer::Sales(reports::citizen_sales(state, account, at, after)?)
            }
            Query::Device {
                site_code,
                device_id,
            } => {
                let site = check_site(&self.facts, site_code)?;
                let site: Option<SiteRecord> = rows::load(state, &keys::site_at(&site))?;
                let device = site.as_ref().and_then(|site| site.device(*device_id));
                let revoked = site.iter().flat_map(|site| site.revoked(*device_id));
                Answer::Device(DeviceAnswer {
                    public_key: device.map(|device| device.public_key.into()),
                    suspended: site.as_ref().is_some_and(|site| site.suspended),
                    revoked: revoked.cloned().collect(),
                    slips_until_ms: device.and_then(|device| device.slips_until_ms),
                    suspensions: site
                        .as_ref()
                        .map(|it| it.suspensions.clone())
                        .unwrap_or_default(),
                    site: site.map(|site| site.profile),
                })
            }
            Query::KeyBlocked { public_key } => {
                check_owner(&self.facts, KeyId::of(public_key).position())?;
                let noted: Option<RevokedKey> = rows::load(state, &keys::revoked_key(public_key))?;
                Answer::KeyBlocked(noted.is_some())
            }
            Query::Devices { site_code } => {
                let site = check_site(&self.facts, site_code)?;
                let site: Option<SiteRecord> = rows::load(state, &keys::site_at(&site))?;
                let (devices, codes) = site.map(|it| (it.devices, it.codes)).unzip();
                Answer::Devices(DevicesAnswer {
                    devices,
                    codes: codes.flatten(),
                })
            }
            Query::KeyHolders { public_key, page } => {
                Answer::KeyHolders(fleet::key_holders(state, &self.facts, public_key, page)?)
            }
            Query::Fleet(page) => Answer::Fleet(fleet::list(state, &self.facts, page)?),
            Query::Imports(list) => {
                Answer::Imports(imports::list(state, &self.facts, list, now_ms)?)
            }
            Query::PlanRows(rows) => {
                let known = self.program(&rows.program)?;
                let register = Register::at(&self.facts, &known, now_ms)?;
                Answer::RowEffects(register::numbered::plan(state, shard, &register, rows)?)
            }
            Query::ScanRegister(scan) => {
                let known = self.program(&scan.program)?;
                let register = Register::at(&self.facts, &known, now_ms)?;
                Answer::Scanned(register::scan::count(state, &register, scan)?)
            }
            Query::Audit { after, entries_max } => {
                check_owner(&self.facts, audit::POSITION)?;
                let entries = keys::audit_entries_after(*after);
                let max = *entries_max as usize;
                Answer::Audit(rows::read(state, &entries, max, rows::value)?)
            }
            Query::Daily {
                program,
                first_date,
                last_date,
                page,
            } => {
                let dates = (*first_date, *last_date);
                Answer::Daily(reports::daily(
                    state,
                    (shard, &self.facts),
                    program,
                    dates,
                    page,
                )?)
            }
            Query::Shadow { program } => {
                Answer::Shadow(reports::shadows(state, (shard, &self.facts), program)?)
            }
            Query::ProgramVersion { program, version } => {
                Answer::ProgramVersion(earlier::program_version(state, shard, program, *version)?)
            }
            Query::Stock { site_code } => {
                let site = check_site(&self.facts, site_code)?;
                let site = published::site_state(state, &site, now_ms)?;
                Answer::Stock(StockAnswer { site, now_ms })
            }
            Query::SiteSales {
                site_code,
                sold,
                page,
            } => {
                let site = check_site(&self.facts, site_code)?;
                Answer::SiteSales(reports::site_sales(state, &site, *sold, page)?)
            }
            Query::Statements(query) => Answer::Statements(books::statements::read(
                state,
                (shard, &self.facts),
                query,
                now_ms,
            )?),
            Query::Feeds { after, events_max } => Answer::Feed(feed::read_next(
                state,
                (shard, &self.facts),
                after,
                *events_max as usize,
                now_ms,
            )?),
            // A gateway of an earlier release would skip the last events of the merged shards. The last position only reads the switch.
            Query::Feed { after, .. } if *after < u64::MAX && self.facts.heritage.is_some() => {
                let why = "this gateway cannot read the feed of a shard that comes from a merge";
                return Err(CommandError::new(CommandErrorKind::WrongShard, why).into());
            }
            Query::Feed { after, events_max } => Answer::Feed(feed::read(
                state,
                shard,
                *after,
                *events_max as usize,
                now_ms,
            )?),
            Query::Unsettled { site, page } => {
                Answer::Unsettled(unsettled::list(state, &self.facts, *site, page)?)
            }
            Query::DeskDays { first, last, page } => {
                Answer::DeskDays(desk::days(state, &self.facts, (*first, *last), page)?)
            }
            Query::PortalDays { first, last, page } => {
                let days = reports::portal_days::days(state, &self.facts, (*first, *last), page);
                Answer::DeskDays(days?)
            }
            Query::OverQuota { sold, page } => {
                Answer::OverQuota(reports::over_quota(state, &self.facts, *sold, page)?)
            }
            Query::Irregular { sold, page } => {
                Answer::OverQuota(reports::irregular(state, &self.facts, *sold, page)?)
            }
            Query::SetAside(page) => Answer::SetAside(set_aside::list(state, &self.facts, page)?),
            Query::KeptSlip { record, request_id } => Answer::FrozenRecord(pepper::frozen_slip(
                state,
                &self.facts,
                record,
                *request_id,
            )?),
            Query::AwaitedSlips(page) => {
                Answer::AwaitedSlips(reports::awaited_slips(state, &self.facts, page)?)
            }
            Query::LogPosition => Answer::LogPosition,
            // The state has no entries. A node answers this from its log.
            Query::Log { .. } => Answer::Log(None),
            Query::FrozenRecord {
                citizen,
                program,
                after,
            } => Answer::FrozenRecord(pepper::frozen(state, &self.facts, citizen, program, after)?),
        })
    }

    /// The citizen's record and the program, if this shard has both.
    fn account(
        &mut self,
        citizen: &CitizenKey,
        id: &ProgramId,
        now_ms: i64,
    ) -> Result<(Account, Rc<KnownProgram>), Undecided> {
        pepper::check_person(self.state, self.shard, &self.facts, citizen, id)?;
        let known = self.program(id)?;
        let key = keys::citizen(citizen, id);
        let stored = self.state.get(&key).map_err(CoreError::from)?;
        let record = stored
            .as_deref()
            .map_or(Ok(Default::default()), codec::decode_for_query);
        let record = rows::checked_record(&key, record)?;
        Ok((Account::new(key, record, now_ms), known))
    }

    fn program(&mut self, id: &ProgramId) -> Result<Rc<KnownProgram>, Undecided> {
        let known = match self.programs.entry(*id) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(entry) => {
                let known = rows::load_program(self.state, self.shard, id)?;
                entry.insert(known.map(Rc::new))
            }
        };
        Ok(known.clone().ok_or_else(|| unknown_program(id))?)
    }
}

/// The answer to a check: nothing is deducted.
fn verdict(
    state: &dyn StateReader,
    account: &Account,
    decision: &Decision<'_>,
    known: &KnownProgram,
) -> Result<Verdict, CoreError> {
    let window = decision.judged.window();
    let listed = history::listed_part(window, known, decision.decided_at_ms)?;
    Ok(Verdict {
        denied: decision.result.err(),
        remaining: decision.judged.remaining(),
        limit: decision.judged.limit(),
        decided_at_ms: decision.decided_at_ms,
        rule: decision.judged.rule.map(|rule| rule.id),
        window,
        next_eligible_ms: decision.next_eligible_ms,
        sales: history::sales_now(state, account, listed)?,
        details: known
            .program
            .is_extended()
            .then(|| Box::new(decision.details())),
    })
}
