//! Measures how many sales and checks the ledger decides in a second, on one thread and in memory:
//! `cargo bench --profile release -p quorate-core --bench decisions`.
//!
//! A sale is measured as a replica applies it: the log entry is decoded, decided, and its writes are stored. Every run
//! decides the same sales and checks, and prints how many were denied. The figures are medians of several rounds.
#![allow(clippy::unwrap_used, reason = "a benchmark")]
#![expect(
    clippy::disallowed_methods,
    reason = "the benchmark measures elapsed time"
)]

use std::{collections::BTreeMap, num::NonZeroU32, time::Instant};

use quorate_core::{
    Overlay, codec,
    ledger::{self, Answerer},
};
use quorate_proto::{
    command::{Batch, Command, CommandBody, RecordSale},
    id_scheme::IdScheme,
    ids::{CitizenKey, Epoch, ProgramId, RequestId, ShardId, SiteCode, SiteType},
    outcome::Outcome,
    program::{Program, Rule, sample},
    query::{Answer, Query},
    ring::RingRange,
    sale::{Claims, Goods, SaleRequest, SaleSite},
    site::Region,
};

const SHARD: ShardId = ShardId(1);
const CITIZENS: u64 = 20_000;
/// Sales in one log entry.
const BATCH_SALES: u64 = 256;
const BATCHES: u64 = 200;
const ROUNDS: usize = 5;
/// Monday 9 March 2020, 00:00 in Seoul.
const MONDAY_MS: i64 = 1_583_679_600_000;

fn main() {
    let batches: Vec<_> = (0..BATCHES).map(batch).collect();
    let mut rates: [Vec<f64>; 2] = Default::default();
    let mut denied = [0; 2];
    for _ in 0..ROUNDS {
        let mut shard = Shard::new();
        let started = Instant::now();
        denied[0] = batches.iter().map(|batch| shard.record(batch)).sum();
        rates[0].push(per_second(started));

        let started = Instant::now();
        denied[1] = (0..BATCHES).map(|number| shard.check(number)).sum();
        rates[1].push(per_second(started));
    }
    for ((what, denied), mut rates) in ["sales", "checks"].into_iter().zip(denied).zip(rates) {
        rates.sort_by(f64::total_cmp);
        let median = rates[ROUNDS / 2];
        let of = BATCHES * BATCH_SALES;
        println!("{what}: {median:.0} per second, {denied} of {of} denied");
    }
}

fn per_second(started: Instant) -> f64 {
    (BATCHES * BATCH_SALES) as f64 / started.elapsed().as_secs_f64()
}

/// The numbers of the sales in a batch.
fn sales(batch: u64) -> impl Iterator<Item = u64> {
    batch * BATCH_SALES..(batch + 1) * BATCH_SALES
}

fn time_ms(batch: u64) -> i64 {
    MONDAY_MS + 1000 * batch as i64
}

/// An encoded batch of sales.
fn batch(number: u64) -> Vec<u8> {
    let sales = sales(number).map(|number| {
        CommandBody::RecordSale(RecordSale {
            request_id: RequestId::from_bytes((u128::from(number) + 1).to_be_bytes()).unwrap(),
            sale: sale(number),
        })
    });
    encode(time_ms(number), sales)
}

fn encode(time_ms: i64, bodies: impl IntoIterator<Item = CommandBody>) -> Vec<u8> {
    let commands = bodies.into_iter().map(|body| Command {
        epoch: Epoch(0),
        body,
    });
    codec::encode(&Batch {
        time_ms,
        commands: commands.collect(),
    })
}

/// One or two units for one of the citizens, who are spread over the ring.
fn sale(number: u64) -> SaleRequest {
    let random = number.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32;
    let citizen = (random % CITIZENS).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    let mut key = [0x11; 16];
    key[..8].copy_from_slice(&citizen.to_be_bytes());
    SaleRequest {
        citizen: CitizenKey::new(key),
        program: program_id(),
        goods: Goods::from(NonZeroU32::new(1 + (number % 2) as u32).unwrap()),
        site: SaleSite {
            code: SiteCode::parse(&format!("P-{}", random % 1000)).unwrap(),
            site_type: SiteType::PHARMACY,
            region: Region::new("서울특별시").unwrap(),
        },
        claims: Claims {
            birth_year: Some(1980),
            id_digit: Some(7),
        },
        proxy: None,
        site_suspended: false,
        id_scheme: IdScheme::KrRrn,
        id_mismatch: false,
        terms: None,
    }
}

fn program_id() -> ProgramId {
    ProgramId::parse("mask").unwrap()
}

/// Five units in a calendar week, at most two at once.
fn program() -> Program {
    let rule = Rule {
        sale_quantity_max: 2,
        ..sample::rule("2020-03-09", MONDAY_MS, 5)
    };
    Program::new(sample::draft(vec![rule])).unwrap()
}

/// A shard that owns the whole ring.
struct Shard {
    rows: BTreeMap<Vec<u8>, Vec<u8>>,
}

impl Shard {
    fn new() -> Self {
        let mut shard = Self {
            rows: BTreeMap::new(),
        };
        let adopt = CommandBody::AdoptRange {
            range: RingRange::FULL,
            epoch: Epoch(1),
        };
        let put_program = CommandBody::PutProgram(program());
        shard.apply(&encode(MONDAY_MS, [adopt, put_program]));
        shard
    }

    fn apply(&mut self, batch: &[u8]) -> Vec<Outcome> {
        let batch: Batch = codec::decode(batch).unwrap();
        let mut overlay = Overlay::new(&self.rows);
        let outcomes = ledger::apply_batch(
            &mut overlay,
            SHARD,
            quorate_core::version::SUPPORTED.last,
            &batch,
        )
        .unwrap();
        for (key, value) in overlay.into_writes() {
            match value {
                Some(value) => self.rows.insert(key, value),
                None => self.rows.remove(&key),
            };
        }
        outcomes
    }

    /// Applies a batch of sales. Returns how many were denied.
    fn record(&mut self, batch: &[u8]) -> usize {
        let outcomes = self.apply(batch).into_iter();
        let denied = outcomes.filter(|outcome| match outcome {
            Outcome::Record(record) => record.verdict.denied.is_some(),
            other => panic!("not the outcome of a sale: {other:?}"),
        });
        denied.count()
    }

    /// Checks the sales of a batch. Returns how many would be denied.
    fn check(&self, number: u64) -> usize {
        let mut answerer = Answerer::new(&self.rows, SHARD).unwrap();
        let denied = sales(number).filter(|number| {
            let query = Query::Check(sale(*number));
            match answerer.answer(&query, time_ms(BATCHES)).unwrap() {
                Answer::Check(verdict) => verdict.denied.is_some(),
                other => panic!("not a verdict: {other:?}"),
            }
        });
        denied.count()
    }
}
