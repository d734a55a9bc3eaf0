//! Compares the cluster with what the terminals have seen: nobody is over quota, and the stock adds up.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use anyhow::{Context as _, ensure};
use quorate_client::Terminal;
use quorate_harness::{cluster::check_verification, shelves};
use quorate_proto::{
    admin::{VerifyResponse, run_verification_response::Event},
    ids::ProductId,
};
use serde::{Deserialize, Serialize};

use crate::{
    generator::Visit,
    past::OPENING_STOCK,
    schedule::Customer,
    stage::{Stage, step},
};

const CALL_TIME_MAX: Duration = Duration::from_secs(60);
/// Terminals that are asked for the stock of their site.
const TERMINALS_ASKED: u32 = 500;

/// What the terminals have sold at one cluster.
#[derive(Default)]
pub(crate) struct Books {
    grants: u64,
    /// By site and product, steps.
    handed_over: BTreeMap<(u32, ProductId), u64>,
    second_rations_asked: u64,
    second_rations_granted: u64,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Audit {
    pub(crate) second_rations_asked: u64,
    /// Second rations that were granted, and records that the verification finds over their limit.
    pub(crate) over_quota: u64,
    /// Those of the earlier weeks included.
    pub(crate) sales: u64,
    /// Sites whose stock was also compared with the notes of their terminals.
    pub(crate) sites_asked: usize,
    /// What does not add up.
    pub(crate) differences: Vec<String>,
}

impl Books {
    pub(crate) fn add(&mut self, stage: &Stage, customer: &Customer, visit: &Visit) {
        let (site, _) = stage.country.place(customer.terminal);
        let product = stage.holders.sale(customer.holder.into(), 1).goods.product;
        *self.handed_over.entry((site, product)).or_default() += u64::from(visit.handed_over);
        self.grants += u64::from(visit.grants);
        self.second_rations_asked += u64::from(visit.got_second.is_some());
        self.second_rations_granted += u64::from(visit.got_second == Some(true));
    }
}

pub(crate) async fn audit(stage: &Stage, books: &Books) -> anyhow::Result<Audit> {
    let cluster = &stage.cluster;
    cluster.await_whole().await?;
    shelves::drained(cluster).await?;
    let verification = step(&cluster.env, "verifying every replica", verify(stage)).await?;
    let totals = verification.totals.as_ref().context("no totals")?;
    let unverified = check_verification(&verification).err();
    let mut differences = Vec::from_iter(unverified.map(|it| it.to_string()));
    let mut compare = |what: &str, counted: u64, expected: u64| {
        if counted != expected {
            differences.push(format!("{what}: {counted} instead of {expected}"));
        }
    };
    compare("sales", totals.grants, stage.past.grants + books.grants);
    // A customer who had not met the record of their past would have a second one.
    compare(
        "holders",
        totals.citizens,
        stage.country.size.holders.into(),
    );
    let (terminals, mut sites) = (stage.country.size.terminals(), BTreeSet::new());
    for terminal in (0..terminals).step_by(terminals.div_ceil(TERMINALS_ASKED) as usize) {
        let (site, _) = stage.country.place(terminal);
        if sites.insert(site) {
            for (product, missing) in taken_from_stock(stage, terminal).await? {
                let expected = books.handed_over.get(&(site, product)).copied();
                let what = format!("steps of {product} that have left site {site}");
                compare(&what, missing, expected.unwrap_or(0));
            }
        }
    }
    Ok(Audit {
        second_rations_asked: books.second_rations_asked,
        over_quota: books.second_rations_granted + totals.records_over_limit,
        sales: totals.grants,
        sites_asked: sites.len(),
        differences,
    })
}

/// As `quorate admin verify`, which has no deadline. It compares the stock of every site with the holders' records.
async fn verify(stage: &Stage) -> anyhow::Result<VerifyResponse> {
    let operator = stage.cluster.operator()?;
    let mut verification = operator.verification(&[], CALL_TIME_MAX).await?;
    loop {
        if let Event::Result(result) = verification.next().await? {
            return Ok(result);
        }
    }
}

/// By how many steps each product at a terminal's site is below the opening stock.
async fn taken_from_stock(stage: &Stage, terminal: u32) -> anyhow::Result<Vec<(ProductId, u64)>> {
    let connection = stage.cluster.connection(terminal as usize)?;
    let terminal = Terminal::new(connection, stage.country.identity(terminal));
    let (stocks, program) = (
        terminal.stock(CALL_TIME_MAX).await?,
        stage.holders.program(),
    );
    let mut taken = Vec::new();
    for product in program.product_ids() {
        let stock = stocks
            .products
            .iter()
            .find(|it| it.product == product.as_str());
        let stock = stock.with_context(|| format!("site {} has no {product}", terminal.site()))?;
        let decimals = program.measure(Some(product)).decimals;
        let on_hand = match &stock.decimal {
            Some(exact) => decimals.parse(&exact.on_hand)?,
            None => stock.on_hand.try_into()?,
        };
        let opening = OPENING_STOCK * decimals.steps_per_unit();
        ensure!(
            on_hand <= opening,
            "site {} has gained stock",
            terminal.site()
        );
        taken.push((product, (opening - on_hand).into()));
    }
    Ok(taken)
}
