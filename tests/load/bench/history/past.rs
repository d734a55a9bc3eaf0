//! The programs of the benchmark, and a year of sales under them.

use std::{collections::BTreeMap, num::NonZeroU32};

use anyhow::{Context as _, ensure};
use quorate_core::{
    Overlay,
    keys::{self, StateKind},
    ledger, limits, version,
};
use quorate_proto::{
    command::{Batch, Command, CommandBody, RecordSale},
    id_scheme::IdScheme,
    ids::{CitizenKey, Epoch, ProductId, ProgramId, RequestId, ShardId, SiteType},
    outcome::Outcome,
    ring::RingRange,
    sale::{Claims, Goods, SaleRequest, SaleSite, Terms},
    site::Region,
};

pub(crate) type Rows = BTreeMap<Vec<u8>, Vec<u8>>;

/// What a yearly amount is cut to: less than any holder with a past has bought.
pub(crate) const CUT_TO: u32 = 20;

const SHARD: ShardId = ShardId(1);

/// What a holder has bought in the last year.
#[derive(Clone, Copy, Debug)]
pub(crate) struct History {
    every_days: usize,
    sales: usize,
    /// The largest program and the largest sales that are allowed, instead of one product with three limits.
    is_largest: bool,
}

impl History {
    /// So many sales on one of so many days.
    pub(crate) const fn new(every_days: usize, sales: usize, is_largest: bool) -> Self {
        Self {
            every_days,
            sales,
            is_largest,
        }
    }

    pub(crate) const fn is_new(self) -> bool {
        self.sales == 0
    }

    /// Those of the sale with this number. The sales of one day have every product.
    pub(crate) fn products(self, sale: usize) -> impl Iterator<Item = ProductId> {
        let (lines, products) = self.lines_and_products();
        (0..lines).map(move |line| {
            format!("p{}", (sale * lines + line) % products)
                .parse()
                .expect("a valid id")
        })
    }

    /// A program file. If it `is_cut`, its yearly amounts were cut an hour ago.
    pub(crate) fn program(self, id: &str, is_cut: bool, now_ms: i64) -> anyhow::Result<String> {
        let products = 0..self.lines_and_products().1;
        let allow = |yearly: u32| {
            let of_each = products
                .clone()
                .map(|it| format!("{{amount: {yearly}, per: {{days: 365}}, of: [p{it}]}}"));
            let others =
                ["{amount: 100000, per: day}", "{amount: 500000, per: week}"].map(str::to_owned);
            of_each
                .chain(others)
                .take(limits::ALLOW_MAX)
                .collect::<Vec<_>>()
                .join(", ")
        };
        let rule = |id: &str, from_ms: i64, yearly: u32| -> anyhow::Result<String> {
            let from = jiff::Timestamp::from_millisecond(from_ms)?.strftime("%FT%R");
            Ok(format!(
                "- {{id: {id}, from: {from}, largest_sale: 1000, allow: [{}]}}\n",
                allow(yearly)
            ))
        };
        let listed: Vec<_> = products
            .clone()
            .map(|it| format!("{{id: p{it}, name: P{it}}}"))
            .collect();
        let mut text = format!(
            "id: {id}\ntime_zone: UTC\nid_schemes: [KR-RRN]\nproducts: [{}]\nrules:\n",
            listed.join(", ")
        );
        text += &rule("generous", now_ms - 400 * limits::DAY_MS, 1_000_000)?;
        if is_cut {
            text += &rule("cut", now_ms - limits::DAY_MS / 24, CUT_TO)?;
        }
        Ok(text)
    }

    /// Replaces the only record of a program by one with this history, and returns its size.
    pub(crate) fn plant(
        self,
        rows: &mut Rows,
        id: ProgramId,
        now_ms: i64,
    ) -> anyhow::Result<usize> {
        let is_record = |key: &&Vec<u8>| {
            StateKind::of(key) == Some(StateKind::Citizen) && key.ends_with(id.as_bytes())
        };
        let key = rows
            .keys()
            .find(is_record)
            .context("the holder has no record")?
            .clone();
        let citizen = CitizenKey::new([&key[1..9], &key[10..18]].concat()[..].try_into()?);
        ensure!(
            keys::citizen(&citizen, &id) == key,
            "the layout of keys has changed"
        );
        let program = ledger::programs(rows, SHARD)?
            .into_iter()
            .find(|it| it.id() == id);
        let adopt = CommandBody::AdoptRange {
            range: RingRange::FULL,
            epoch: Epoch(1),
        };
        let mut past = Rows::new();
        apply(
            &mut past,
            0,
            vec![
                adopt,
                CommandBody::PutProgram(program.context("no program")?),
            ],
        )?;
        for day in (0..365).filter(|day| !self.is_new() && day % self.every_days == 0) {
            let (at_ms, elapsed_ms) = (
                now_ms - (365 - day as i64) * limits::DAY_MS,
                self.every_days as i64 * limits::DAY_MS,
            );
            let sales = (0..self.sales).map(|sale| self.sale(citizen, id, day * self.sales + sale));
            for outcome in apply(&mut past, at_ms, sales.collect::<anyhow::Result<_>>()?)? {
                ensure!(
                    matches!(&outcome, Outcome::Record(it) if it.verdict.denied.is_none()),
                    "{outcome:?}"
                );
            }
            apply(&mut past, at_ms, vec![CommandBody::Sweep { elapsed_ms }])?;
            while ledger::facts(&past, SHARD)?.is_sweeping() {
                apply(&mut past, at_ms, vec![CommandBody::Sweep { elapsed_ms: 0 }])?;
            }
        }
        rows.extend(
            past.into_iter()
                .filter(|(key, _)| keys::position_of(key).is_some()),
        );
        Ok(rows[&key].len())
    }

    fn sale(
        self,
        citizen: CitizenKey,
        program: ProgramId,
        number: usize,
    ) -> anyhow::Result<CommandBody> {
        let mut lines = self.products(number).map(|product| Goods {
            quantity: NonZeroU32::MIN,
            product: Some(product),
        });
        let sale = SaleRequest {
            citizen,
            program,
            goods: lines.next().context("no line")?,
            site: SaleSite {
                code: "11000001".parse()?,
                site_type: SiteType::PHARMACY,
                region: Region::new("서울특별시").context("no region")?,
            },
            claims: Claims::default(),
            proxy: None,
            site_suspended: false,
            id_scheme: IdScheme::KrRrn,
            id_mismatch: false,
            terms: Some(Box::new(Terms {
                more: lines.collect(),
                ..Terms::default()
            })),
        };
        let request_id = RequestId::from_bytes((number as u128 + 1).to_be_bytes())?;
        Ok(CommandBody::RecordSale(RecordSale { request_id, sale }))
    }

    const fn lines_and_products(self) -> (usize, usize) {
        if self.is_largest {
            (limits::LINES_MAX, limits::PRODUCTS_MAX)
        } else {
            (1, 1)
        }
    }
}

fn apply(rows: &mut Rows, time_ms: i64, bodies: Vec<CommandBody>) -> anyhow::Result<Vec<Outcome>> {
    let commands = bodies.into_iter().map(|body| Command {
        epoch: Epoch(0),
        body,
    });
    let batch = Batch {
        time_ms,
        commands: commands.collect(),
    };
    let mut overlay = Overlay::new(&*rows);
    let outcomes =
        ledger::apply_batch_unanswered(&mut overlay, SHARD, version::SUPPORTED.last, &batch)?;
    for (key, value) in overlay.into_writes() {
        match value {
            Some(value) => rows.insert(key, value),
            None => rows.remove(&key),
        };
    }
    Ok(outcomes)
}
