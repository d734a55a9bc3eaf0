//! Takes a step in the cluster and in the model, and compares the two.
//!
//! Every step first asks the model, then the ledger. After the comparison the model records what the ledger has answered, so it
//! can follow wherever it is in doubt.

mod accountant;
mod audit;
mod clock;
mod columns;
mod corrections;
mod feed;
mod grants;
mod housekeeping;
mod imports;
mod nights;
mod policy;
mod portal;
mod probation;
mod register;
mod repair;
mod restore;
mod retention;
mod sales;
mod slips;
mod statements;

use std::{collections::BTreeMap, fmt::Debug};

use jiff::Timestamp;
use quorate_proto::{
    command::CommandBody,
    ids::{ClusterVersion, ShardId},
    sale::SaleRequest,
};
use rand::{
    RngExt as _, SeedableRng as _,
    seq::{IndexedRandom as _, IteratorRandom as _},
};

use crate::{
    Counts, Options,
    cluster::{Cluster, Who},
    excuse::Excuse,
    failure::{Check, Checked, Failure},
    model::{DAY_MS, Holder, Model, Request, RequestNumber, Sale, Scheme},
    script::{Intent, Random, Step},
    translate,
};

/// 1 January 2027.
const START_MS: i64 = 1_798_761_600_000;

/// The first [`FREQUENT`] of them buy several times a day, and the last ones a few times a year.
const HOLDERS: usize = 14;
const FREQUENT: usize = 2;
const SITES: usize = 4;

pub(crate) struct World {
    cluster: Cluster,
    model: Model,
    options: Options,
    /// That of the step.
    random: Random,
    last_request: RequestNumber,
    zone_release: u32,
    /// The files of each program's register, in the order of their dates.
    files: BTreeMap<usize, Vec<register::File>>,
    /// The last numbered import of each program.
    imports: BTreeMap<usize, Vec<imports::Numbered>>,
    /// Set while a shard's writes are going to be lost.
    loss: Option<repair::Loss>,
    /// Once they are over, every shard trusts its clock, and erases on time.
    probations: probation::Probations,
    /// The daily counts of days up to this instant have lost or gained sales.
    counts_known_from_ms: i64,
    /// Sales that a repair has lost and that only their sites know, each with the time of the repair.
    orphans: BTreeMap<RequestNumber, i64>,
    /// Each program that was removed, when, and whether under an earlier cluster version.
    removals: Vec<(usize, i64, bool)>,
    /// When the last pepper whose sales were abandoned was replaced.
    abandoned_before_ms: i64,
    feed: feed::Reader,
    statements: statements::Known,
    accountant: accountant::Accountant,
    columns: columns::Columns,
    /// Whether rows and rules may have what came with cluster version 8; see [`crate::EIGHTH_VERSION`].
    draws_eighth: bool,
    started_ms: i64,
    counts: Counts,
    trace: Vec<String>,
}

impl World {
    pub(crate) fn new(seed: u64, options: Options) -> Checked<Self> {
        let mut random = Random::seed_from_u64(seed);
        let now_ms = START_MS + random.random_range(0..365 * DAY_MS);
        let version = if (random.random_bool(0.3) && !options.sixth) || options.fifth {
            ClusterVersion::FIFTH
        } else if seed % 8 == 7 || options.sixth {
            ClusterVersion::SIXTH
        } else {
            quorate_core::version::SUPPORTED.last
        };
        let mut world = Self {
            cluster: Cluster::found(version, random.random_range(1..=3), now_ms)?,
            model: Model {
                zone: housekeeping::first_zone(&mut random),
                programs: Vec::new(),
                handed_over: BTreeMap::new(),
                uncounted: BTreeMap::new(),
            },
            options,
            random,
            last_request: 0,
            zone_release: 0,
            files: BTreeMap::new(),
            imports: BTreeMap::new(),
            loss: None,
            probations: probation::Probations::OF_NEW_SHARDS,
            counts_known_from_ms: 0,
            orphans: BTreeMap::new(),
            removals: Vec::new(),
            abandoned_before_ms: 0,
            feed: feed::Reader::default(),
            statements: statements::Known::default(),
            accountant: accountant::Accountant::default(),
            columns: columns::Columns::default(),
            draws_eighth: false,
            started_ms: now_ms,
            counts: Counts::default(),
            trace: Vec::new(),
        };
        while world.model.programs.is_empty() {
            world.begin_program()?;
        }
        for site in 0..SITES {
            let owner = world.cluster.owner(translate::site_key(site).position());
            world.cluster.apply(
                owner,
                CommandBody::PutSites(vec![translate::site_profile(site)]),
            )?;
        }
        world.hire_accountant()?;
        Ok(world)
    }

    pub(crate) fn take(&mut self, step: Step) -> Checked {
        self.random = Random::seed_from_u64(step.seed);
        self.pause();
        match step.intent {
            Intent::Wait => self.wait(),
            Intent::Sell => self.sell_to_anybody(),
            Intent::SellOften => self.sell_often(),
            Intent::Repeat => self.repeat(),
            Intent::Void => self.void_any(),
            Intent::Settle => self.settle_any(),
            Intent::Slip => self.upload_any(),
            Intent::Review => self.review_any(),
            Intent::Import => self.import(),
            Intent::UndoImport => self.undo_import(),
            Intent::Nights => self.run_nightly_job(),
            Intent::Portal => self.open_portal(),
            Intent::TieToSites => self.tie_to_sites(),
            Intent::Correct => self.correct(),
            Intent::Grant => self.grant(),
            Intent::ChangeProgram => self.change_program(),
            Intent::Succeed => self.succeed(),
            Intent::UpdateZone => self.update_zone(),
            Intent::Deliver => self.deliver(),
            Intent::ReadStatements => self.compare_statements(),
            Intent::ReadFeed => self.read_feed(),
            Intent::Pepper => self.pepper(),
            Intent::Split => self.split(),
            Intent::Merge => self.merge(),
            Intent::Restore => self.restore(),
            Intent::RestoreOlder => self.restore_older_backup(),
            Intent::WrongClock => self.set_clocks_ahead_and_back(),
            Intent::Repair => self.lose_or_repair(),
            Intent::Rebuild => self.rebuild(),
            Intent::Upgrade => self.upgrade(),
            Intent::Audit => self.audit(),
        }
    }

    pub(crate) fn finish(mut self) -> (Counts, Vec<String>) {
        self.counts.days = ((self.now_ms() - self.started_ms) / DAY_MS).unsigned_abs();
        (self.counts, self.trace)
    }

    const fn now_ms(&self) -> i64 {
        self.cluster.now_ms
    }

    fn today(&self) -> i64 {
        self.model.zone.day(self.now_ms())
    }

    /// Takes a few steps of these kinds.
    fn do_business(&mut self, steps: &[fn(&mut Self) -> Checked]) -> Checked {
        for _ in 0..self.random.random_range(3..15) {
            self.pause();
            steps[self.random.random_range(0..steps.len())](self)?;
        }
        Ok(())
    }

    /// Whether the model expects what came with cluster version 7.
    fn expects_seventh(&self) -> bool {
        self.cluster.view.cluster_version >= ClusterVersion::SEVENTH || self.options.sixth
    }

    /// Whether the cluster has version 8. If so, all later steps draw what came with it.
    fn begin_eighth(&mut self) -> bool {
        self.draws_eighth = self.is_eighth();
        self.draws_eighth
    }

    /// Two requests have the same time, as in one batch, or are at least a second apart.
    fn pause(&mut self) {
        let pause_ms = self.random.random_range(1_000..240_000);
        if pause_ms % 4 != 0 {
            self.cluster.now_ms += pause_ms;
        }
    }

    /// Whether the cluster version is one with known faults, so that the model expects nothing.
    fn is_early(&self) -> bool {
        !self.cluster.is_sixth() && !self.options.fifth
    }

    /// Compares, unless the model has an excuse.
    fn expect<T: PartialEq + Debug>(
        &mut self,
        check: Check,
        what: impl Debug,
        found: T,
        expected: Result<T, Excuse>,
    ) -> Checked {
        let expected = if self.is_early() {
            Err(Excuse::FifthVersion)
        } else {
            expected
        };
        self.counts
            .comparisons
            .count(check, expected.as_ref().err().copied(), 1);
        match expected
            .ok()
            .filter(|it| *it != found && self.options.only.is_none_or(|only| only == check))
        {
            Some(expected) => Err(Failure::new(
                check,
                format!("{what:?}: found {found:?}, expected {expected:?}"),
            )),
            None => Ok(()),
        }
    }

    /// Checks a statement for which the model has no excuse.
    fn ensure(&mut self, check: Check, what: impl Debug, holds: bool) -> Checked {
        self.expect(check, what, holds, Ok(true))
    }

    /// Checks that a collection is empty. The model has no excuse.
    fn expect_empty<T>(&mut self, check: Check, what: impl Debug, found: T) -> Checked
    where
        T: Default + PartialEq + Debug,
    {
        self.expect(check, what, found, Ok(T::default()))
    }

    /// Counts comparisons that are left out, or from which a part is.
    fn skip(&mut self, check: Check, excuse: Excuse, count: usize) {
        let excuse = if self.is_early() {
            Excuse::FifthVersion
        } else {
            excuse
        };
        self.counts
            .comparisons
            .count(check, Some(excuse), count as u64);
    }

    fn note(&mut self, line: impl FnOnce() -> String) {
        if self.options.traced {
            let local_ms = self.now_ms() + self.model.zone.offset_ms;
            let time = Timestamp::from_millisecond(local_ms).expect("a time of this century");
            self.trace
                .push(format!("{} {}", time.strftime("%F %a %T"), line()));
        }
    }

    /// Counts and traces something rare.
    fn happen(&mut self, event: &'static str) {
        *self.counts.events.entry(event).or_default() += 1;
        self.note(|| event.to_owned());
    }

    fn chance(&mut self, probability: f64) -> bool {
        self.random.random_bool(probability)
    }

    fn new_request(&mut self) -> RequestNumber {
        self.last_request += 1;
        self.last_request
    }

    fn scheme(&self, program: usize) -> &Scheme {
        self.model.programs[program].scheme()
    }

    fn holder(&self, (program, holder): Who) -> &Holder {
        &self.model.programs[program].holders[holder]
    }

    /// The holder, for a command that is about to be sent, or was just answered.
    fn holder_mut(&mut self, who: Who) -> &mut Holder {
        let (home, now_ms) = (self.cluster.home(who.1), self.now_ms());
        let holder = &mut self.model.programs[who.0].holders[who.1];
        if let Some(loss) = &mut self.loss {
            loss.note_command(who, holder, home);
        }
        holder.last_named_ms = now_ms;
        holder
    }

    fn hand_over(&mut self, who: Who, index: usize) {
        let sale = self.holder(who).sales[index].clone();
        self.model.hand_over(who.0, &sale);
        self.expect_booking(who.0, &sale);
    }

    /// The programs that have not been removed.
    fn programs(&self) -> Vec<usize> {
        let all = 0..self.model.programs.len();
        all.filter(|it| !self.model.programs[*it].is_removed)
            .collect()
    }

    fn everybody(&self) -> Vec<Who> {
        let holders = |program| (0..HOLDERS).map(move |holder| (program, holder));
        self.programs().into_iter().flat_map(holders).collect()
    }

    /// Any program, most often one that sells.
    fn any_program(&mut self) -> usize {
        let (programs, now_ms) = (self.programs(), self.now_ms());
        let is_any = self.chance(0.05);
        let open = programs.iter().filter(|it| {
            is_any
                || self.model.programs[**it]
                    .scheme()
                    .open_rule(now_ms)
                    .is_some()
        });
        let chosen = open.choose(&mut self.random).or(programs.last());
        *chosen.expect("the last program is never removed")
    }

    fn any_shard(&mut self) -> ShardId {
        let ids = self.cluster.ids();
        *ids.choose(&mut self.random).expect("there is a shard")
    }

    /// Holders with low numbers come more often.
    fn any_holder(&mut self) -> Who {
        let share: f64 = self.random.random();
        (
            self.any_program(),
            (share.powi(3) * HOLDERS as f64) as usize,
        )
    }

    /// Any of the sales that are wanted, of any holder, with its place. It prefers recent ones.
    fn any_sale(&mut self, is_wanted: impl Fn(&Sale) -> bool) -> Option<(Who, usize)> {
        let who = self.any_holder();
        let count = [1, 3, 12, 200][self.random.random_range(0..4)];
        let sales = self.model.programs[who.0].holders[who.1]
            .sales
            .iter()
            .enumerate()
            .rev();
        let wanted = sales.filter(|(_, it)| !it.is_disputed && !it.is_booked && is_wanted(it));
        Some((who, wanted.take(count).choose(&mut self.random)?.0))
    }

    fn takes_lines(&self, program: usize) -> bool {
        let id = translate::program_id(program);
        self.cluster
            .view
            .programs
            .iter()
            .any(|it| it.id() == id && it.takes_lines())
    }

    fn sale_request(&self, (program, holder): Who, request: &Request) -> SaleRequest {
        let program = (program, self.scheme(program), self.takes_lines(program));
        translate::sale_request(self.cluster.key(holder), program, request)
    }
}
