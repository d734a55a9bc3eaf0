//! The stock of sites compared with a simple model, on three shards and with an unreliable outbox relay between them.
//! Deliveries are repeated, overtaken, lost, or start at an old position, and acknowledgements arrive late. At every
//! moment the stock of a site must equal what the citizens' records say, less the outbox rows that have not been
//! applied; in the end every row has been applied.

use std::collections::BTreeMap;

use proptest::{
    collection::vec,
    prelude::{Just, Strategy, any, prop_oneof},
    test_runner::TestCaseError,
};
use quorate_core::{checkpoint, ledger::ShardMeta};
use quorate_proto::{
    command::DeliverStock,
    counts::StockAudit,
    ids::{ProductId, RingPosition, SiteCode, SiteKey},
    outcome::SlipOutcome,
    ring::even_split,
    stock::DeliveredRow,
};

use crate::common::{self, *};

pub(crate) const SHARDS: u32 = 3;
pub(crate) const SITES: u64 = 4;
pub(crate) const CITIZENS: u64 = 12;

#[derive(Clone, Copy, Debug)]
pub(crate) enum Action {
    Sell {
        who: u64,
        site: u64,
        quantity: u32,
    },
    Slip {
        who: u64,
        site: u64,
        quantity: u32,
        age_min: i64,
    },
    /// Undoes one of the sales so far.
    Void {
        sale: usize,
    },
    Receive {
        site: u64,
        quantity: u32,
    },
    /// Sends a delivery that starts this many rows before the last one known to be applied.
    Send {
        source: u32,
        target: u32,
        overlap: u64,
        rows: usize,
    },
    /// One of the deliveries in flight arrives. It may arrive again later, and its answer may be lost.
    Arrive {
        index: usize,
        again: bool,
        answered: bool,
    },
    Acknowledge {
        source: u32,
    },
    Wait {
        minutes: i64,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum InjectedFault {
    None,
    /// The receiving shard ignores its watermark.
    IgnoreWatermark,
    /// The relay skips a row.
    SkipRow,
}

#[derive(Clone, Copy, Debug)]
struct Sold {
    id: u64,
    who: u64,
    site: u64,
    units: u64,
    voided: bool,
}

/// Units sold and voided.
type Units = (i64, i64);

pub(crate) struct World {
    pub(crate) shards: BTreeMap<u32, Rows>,
    pub(crate) now_ms: i64,
    fault: InjectedFault,
    sales: Vec<Sold>,
    /// By site.
    received: BTreeMap<u64, i64>,
    next_id: u64,
    /// By source and target: the last row that the relay knows to be applied.
    confirmed: BTreeMap<(u32, u32), u64>,
    /// Deliveries and their target.
    in_flight: Vec<(u32, DeliverStock)>,
}

fn product() -> ProductId {
    mask().into()
}

fn owner(position: RingPosition) -> u32 {
    let parts = even_split(SHARDS);
    let index = parts.iter().position(|part| part.contains(position));
    index.unwrap() as u32 + 1
}

fn shard_of_citizen(who: u64) -> u32 {
    owner(citizen(who).position())
}

fn shard_of_site(code: &SiteCode) -> u32 {
    owner(SiteKey::of(code).position())
}

impl World {
    pub(crate) fn new(fault: InjectedFault) -> Self {
        let mut world = Self {
            shards: (1..=SHARDS).map(|shard| (shard, Rows::new())).collect(),
            now_ms: MONDAY_MS,
            fault,
            sales: Vec::new(),
            received: BTreeMap::new(),
            next_id: 1,
            confirmed: BTreeMap::new(),
            in_flight: Vec::new(),
        };
        for (shard, range) in (1..).zip(even_split(SHARDS)) {
            world.apply(shard, adopt(range));
            let rules = [rule("r1", MONDAY_MS, 4, 2)];
            world.apply(shard, put_rules(&rules, 1));
        }
        world.now_ms = NINE_MS;
        // The last site is never imported: its stock is kept all the same.
        for number in 1..SITES {
            let put = put_site(number, "Pharmacy");
            world.apply(shard_of_site(&site_code(number)), put);
        }
        world
    }

    fn apply(&mut self, shard: u32, body: CommandBody) -> Outcome {
        let rows = self.shards.get_mut(&shard).unwrap();
        common::apply(rows, ShardId(shard), self.now_ms, vec![command(body)]).remove(0)
    }

    fn facts(&self, shard: u32) -> ShardMeta {
        ledger::facts(&self.shards[&shard], ShardId(shard)).unwrap()
    }

    fn outbox(&self, shard: u32, after: u64) -> Vec<DeliveredRow> {
        ledger::outbox_rows(&self.shards[&shard], ShardId(shard), after, 1000).unwrap()
    }

    fn audit(&self, shard: u32) -> StockAudit {
        let rows = &self.shards[&shard];
        let (summary, audit) = checkpoint::summarize(rows, ShardId(shard)).unwrap();
        // The cheaper readings agree with the full one.
        assert_eq!(checkpoint::summary(rows, ShardId(shard)).unwrap(), summary);
        let sites = StockAudit {
            sold: BTreeMap::new(),
            rows: Vec::new(),
            ..audit.clone()
        };
        assert_eq!(
            checkpoint::audit_sites(rows, ShardId(shard)).unwrap(),
            sites
        );
        audit
    }

    fn id(&mut self) -> u64 {
        self.next_id += 1;
        self.next_id
    }

    pub(crate) fn act(&mut self, action: Action) {
        match action {
            Action::Sell {
                who,
                site,
                quantity,
            } => {
                let id = self.id();
                let outcome = self.apply(shard_of_citizen(who), sale(id, who, quantity, site));
                if recorded(outcome).verdict.denied.is_none() {
                    self.add_sale(id, who, site, quantity);
                }
            }
            Action::Slip {
                who,
                site,
                quantity,
                age_min,
            } => {
                let id = self.id();
                let mut slip = slip(id, who, quantity, self.now_ms - age_min * 60_000);
                slip.sale.site = common::site(site);
                let outcome = self.apply(shard_of_citizen(who), CommandBody::RecordSlip(slip));
                let slip = SlipOutcome::try_from(outcome).unwrap();
                assert!(!matches!(slip.result, SlipResult::Rejected(_)), "{slip:?}");
                self.add_sale(id, who, site, quantity);
            }
            Action::Void { sale } => {
                let count = self.sales.len();
                let Some(sold) = self.sales.get(sale % count.max(1)).copied() else {
                    return;
                };
                let id = self.id();
                let undo = void(id, sold.who, sold.id, sold.site);
                let outcome = voided(self.apply(shard_of_citizen(sold.who), undo));
                if outcome.refused.is_none() {
                    assert!(!sold.voided);
                    self.sales[sale % count].voided = true;
                }
            }
            Action::Receive { site, quantity } => {
                let change = receive_at(self.id(), site, product(), quantity);
                self.apply(shard_of_site(&site_code(site)), change);
                *self.received.entry(site).or_default() += i64::from(quantity);
            }
            Action::Send {
                source,
                target,
                overlap,
                rows,
            } => self.send(source, target, overlap, rows),
            Action::Arrive {
                index,
                again,
                answered,
            } => self.arrive(index, again, answered),
            Action::Acknowledge { source } => self.acknowledge(source),
            Action::Wait { minutes } => self.now_ms += minutes * 60_000,
        }
    }

    fn add_sale(&mut self, id: u64, who: u64, site: u64, quantity: u32) {
        self.sales.push(Sold {
            id,
            who,
            site,
            units: quantity.into(),
            voided: false,
        });
    }

    fn confirmed(&self, source: u32, target: u32) -> u64 {
        self.confirmed.get(&(source, target)).copied().unwrap_or(0)
    }

    /// Builds a delivery as the relay does, except that it may start at an old position.
    fn send(&mut self, source: u32, target: u32, overlap: u64, rows: usize) {
        let facts = self.facts(source);
        let after = self.confirmed(source, target).saturating_sub(overlap);
        let mut selected = self.outbox(source, after.max(facts.outbox_trimmed));
        selected.retain(|row| shard_of_site(&row.row.site_code) == target);
        let through = match selected.get(rows) {
            Some(next) => next.seq - 1,
            None => facts.outbox_rows,
        };
        selected.truncate(rows);
        if self.fault == InjectedFault::SkipRow && selected.len() > 1 {
            selected.remove(0);
        }
        let delivery = DeliverStock {
            source: ShardId(source),
            through,
            rows: selected,
            repairs: None,
        };
        self.in_flight.push((target, delivery));
    }

    fn arrive(&mut self, index: usize, again: bool, answered: bool) {
        if self.in_flight.is_empty() {
            return;
        }
        let index = index % self.in_flight.len();
        let (target, delivery) = match again {
            true => self.in_flight[index].clone(),
            false => self.in_flight.swap_remove(index),
        };
        let DeliverStock {
            source, through, ..
        } = delivery;
        if self.fault == InjectedFault::IgnoreWatermark {
            let key = keys::watermark(ShardId(target), source);
            self.shards.get_mut(&target).unwrap().remove(&key);
        }
        let outcome = self.apply(target, CommandBody::DeliverStock(delivery));
        assert_eq!(outcome, Outcome::Done);
        if answered {
            let confirmed = self.confirmed.entry((source.get(), target)).or_default();
            *confirmed = (*confirmed).max(through);
        }
    }

    /// Acknowledges every row up to the first one that is not known to be applied.
    fn acknowledge(&mut self, source: u32) {
        let facts = self.facts(source);
        let rows = self.outbox(source, facts.outbox_acknowledged);
        let waiting = rows
            .iter()
            .find(|row| row.seq > self.confirmed(source, shard_of_site(&row.row.site_code)));
        let seq = waiting.map_or(facts.outbox_rows, |row| row.seq - 1);
        self.apply(source, CommandBody::AcknowledgeOutbox { seq });
    }

    /// The units that each site must have: those of the model, less the outbox rows that have not been applied.
    fn expected(&self) -> BTreeMap<u64, Units> {
        let mut expected: BTreeMap<u64, Units> = BTreeMap::new();
        for sold in &self.sales {
            let units = expected.entry(sold.site).or_default();
            units.0 += sold.units as i64;
            units.1 += if sold.voided { sold.units as i64 } else { 0 };
        }
        let mut pending: BTreeMap<SiteKey, Units> = BTreeMap::new();
        let mut in_records: BTreeMap<SiteKey, Units> = BTreeMap::new();
        for source in 1..=SHARDS {
            let audit = self.audit(source);
            for ((code, _), sold) in &audit.sold {
                let units = in_records.entry(SiteKey::of(code)).or_default();
                units.0 += sold.sold as i64;
                units.1 += sold.voided as i64;
            }
            for row in &audit.rows {
                let watermarks = self.audit(shard_of_site(&row.row.site_code)).watermarks;
                let applied = watermarks.iter().find(|(from, _)| *from == ShardId(source));
                if row.seq > applied.map_or(0, |(_, seq)| *seq) {
                    let site = SiteKey::of(&row.row.site_code);
                    let units = pending.entry(site).or_default();
                    let moved = row.row.units();
                    units.0 += moved.sold as i64;
                    units.1 += moved.voided as i64;
                }
            }
        }
        for (site, units) in &mut expected {
            let at = |units: &BTreeMap<SiteKey, Units>| {
                units.get(&site_key(*site)).copied().unwrap_or_default()
            };
            assert_eq!(at(&in_records), *units, "the records of site {site}");
            let pending = at(&pending);
            *units = (units.0 - pending.0, units.1 - pending.1);
        }
        expected
    }

    /// Compares the stock of every site with the model.
    fn check(&self) -> Result<(), String> {
        let expected = self.expected();
        for number in 1..=SITES {
            let stock = self.audit(shard_of_site(&site_code(number))).stock;
            let stock = stock.iter().find(|it| it.site == site_key(number));
            let stock = stock.map(|it| it.stock).unwrap_or_default();
            let found = (stock.sold as i64, stock.voided as i64, stock.on_hand());
            let (sold, voided) = expected.get(&number).copied().unwrap_or_default();
            let received = self.received.get(&number).copied().unwrap_or(0);
            let expected = (sold, voided, received - sold + voided);
            if found != expected {
                return Err(format!(
                    "sold, voided and on hand at site {number}: expected {expected:?}, found {found:?}"
                ));
            }
        }
        Ok(())
    }

    /// Delivers and acknowledges everything.
    pub(crate) fn settle(&mut self) {
        while !self.in_flight.is_empty() {
            self.arrive(0, false, true);
        }
        for source in 1..=SHARDS {
            for target in 1..=SHARDS {
                self.send(source, target, 0, usize::MAX);
                self.arrive(0, false, true);
            }
            self.acknowledge(source);
            let facts = self.facts(source);
            assert_eq!(facts.outbox_acknowledged, facts.outbox_rows);
        }
    }
}

fn run(actions: &[Action], fault: InjectedFault) -> Result<(), String> {
    let mut world = World::new(fault);
    for action in actions {
        world.act(*action);
        world.check()?;
    }
    world.settle();
    world.check()?;
    // Later the outboxes are empty, and the totals still count every row.
    for _ in 0..3 {
        world.now_ms += limits::OUTBOX_KEPT_MS;
        for source in 1..=SHARDS {
            world.acknowledge(source);
        }
    }
    for source in 1..=SHARDS {
        let rows = &world.shards[&source];
        let (summary, audit) = checkpoint::summarize(rows, ShardId(source)).unwrap();
        assert!(audit.rows.is_empty());
        assert_eq!(summary.records.outbox_rows, summary.totals.outbox_rows());
    }
    world.check()
}

pub(crate) fn action() -> impl Strategy<Value = Action> {
    let shard = || 1..=SHARDS;
    prop_oneof![
        6 => (0..CITIZENS, 1..=SITES, 1..3u32)
            .prop_map(|(who, site, quantity)| Action::Sell { who, site, quantity }),
        2 => (0..CITIZENS, 1..=SITES, 1..3u32, 0..400i64)
            .prop_map(|(who, site, quantity, age_min)| Action::Slip { who, site, quantity, age_min }),
        2 => any::<usize>().prop_map(|sale| Action::Void { sale }),
        1 => (1..SITES, 1..300u32).prop_map(|(site, quantity)| Action::Receive { site, quantity }),
        6 => (shard(), shard(), 0..6u64, 1..5usize)
            .prop_map(|(source, target, overlap, rows)| Action::Send { source, target, overlap, rows }),
        8 => (any::<usize>(), any::<bool>(), any::<bool>())
            .prop_map(|(index, again, answered)| Action::Arrive { index, again, answered }),
        3 => shard().prop_map(|source| Action::Acknowledge { source }),
        2 => prop_oneof![Just(1), Just(2), Just(70)].prop_map(|minutes| Action::Wait { minutes }),
    ]
}

fn run_cases(fault: InjectedFault) -> Result<(), String> {
    let actions = vec(action(), 1..60);
    let result = runner(7, 150).run(&actions, |actions| {
        run(&actions, fault).map_err(TestCaseError::fail)
    });
    result.map_err(|error| error.to_string())
}

#[test]
fn every_outbox_row_is_applied_once() {
    run_cases(InjectedFault::None).unwrap();
}

#[test]
fn injected_faults_are_found() {
    for fault in [InjectedFault::IgnoreWatermark, InjectedFault::SkipRow] {
        assert!(run_cases(fault).is_err(), "{fault:?} was not found");
    }
}
