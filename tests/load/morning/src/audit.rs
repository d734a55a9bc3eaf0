//! Compares the cluster with what the terminals have seen: nobody is over quota, and the stock adds up.

use std::{collections::BTreeSet, fmt, time::Duration};

use anyhow::{Context as _, ensure};
use quorate_client::Terminal;
use quorate_harness::{cluster::check_verification, shelves};
use quorate_meter::figure::thousands;
use quorate_proto::{
    admin::{VerifyResponse, run_verification_response::Event},
    ids::ProductId,
};
use serde::{Deserialize, Serialize};

use crate::{
    past::OPENING_STOCK,
    report::cell,
    stage::{Stage, step},
};

const CALL_TIME_MAX: Duration = Duration::from_secs(60);
/// Terminals that are asked for the stock of their site.
const TERMINALS_ASKED: u32 = 500;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Audit {
    pub(crate) second_rations_asked: u64,
    /// Second rations that were granted, and records that the verification finds over their limit.
    pub(crate) over_quota: u64,
    /// Those of the earlier weeks included.
    pub(crate) sales: u64,
    pub(crate) slips: u64,
    pub(crate) slips_over_quota: u64,
    /// Sites whose stock was also compared with the notes of their terminals.
    pub(crate) sites_asked: usize,
    /// What does not add up.
    pub(crate) differences: Vec<String>,
}

impl fmt::Display for Audit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [sales, slips, flagged] =
            [self.sales, self.slips, self.slips_over_quota].map(thousands);
        write!(
            f,
            "{sales} sales, {} over quota; {slips} slips, {flagged} flagged as over quota; {} differences",
            self.over_quota,
            self.differences.len()
        )?;
        self.differences
            .first()
            .map_or(Ok(()), |it| write!(f, ", such as {}", cell(it)))
    }
}

/// All slips must have been handed in.
pub(crate) async fn audit(stage: &Stage) -> anyhow::Result<Audit> {
    let (cluster, books) = (&stage.cluster, &stage.books);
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
    // After an unknown outcome, the ledger has either the sale or its slip.
    compare(
        "sales and slips",
        totals.grants + totals.slips,
        stage.past.grants + books.grants + books.slips,
    );
    // A customer who had not met the record of their past would have a second one.
    compare(
        "holders",
        totals.citizens,
        stage
            .country
            .size
            .holders
            .max(stage.turnout.next_holder)
            .into(),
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
        slips: totals.slips,
        slips_over_quota: totals.slips_over_quota,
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
        // Only the past gives a site an opening stock.
        if stage.country.size.weeks == 0 {
            taken.push((product, stock.map_or(0, |it| it.sold)));
            continue;
        }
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
