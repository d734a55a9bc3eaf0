//! A filling station that keeps its own books, from nothing but what it has handed over and been delivered.

use std::{collections::BTreeSet, time::Duration};

use anyhow::{Context as _, Result, bail, ensure};
use quorate_client::{
    NationalId, Order, PaperSale, SaleLine, SealingKey, SignedSlip, StockClient, Terminal,
};
use quorate_harness::cluster::Cluster;
use quorate_proto::{
    ids::RequestId,
    quantity::{Amount, Decimals},
    time::unix_ms,
    v1::{GetStockRequest, SlipOutcome},
};

use super::{Sums, repair::SHARD_BEHIND};

/// A site and a product.
pub(super) type Place = (String, String);

const PRODUCTS: [&str; 2] = ["petrol", "diesel"];

/// Outlasts an election on a busy machine.
const TIME_LIMIT: Duration = Duration::from_secs(30);

/// A slip waits this long for its upload, by the ledger's clock.
const SLIP_WAITS_MS: i64 = 20 * 3_600_000;

const DELIVERY_ML: i64 = 1_500_250;

/// The stations' own books, in millilitres.
#[derive(Default)]
pub(super) struct Books {
    /// With all that unsettled pumps were authorised for.
    pub(super) handed_over: Sums,
    /// Without what is unsettled, and without what the ledger has lost.
    pub(super) paid: Sums,
    pub(super) unsettled: Sums,
    /// Of `paid`: what the holders' records have lost.
    pub(super) unrecorded: Sums,
    /// The stock, without the sales that the ledger has lost.
    pub(super) on_hand: Sums,
}

impl Books {
    pub(super) fn of(stations: &[Station]) -> Self {
        let mut books = Self::default();
        for station in stations {
            station.add_up(&mut books);
        }
        books
    }
}

pub(super) struct Station {
    terminal: Terminal,
    sealing_key: SealingKey,
    /// Decides what the next customer does.
    customers: u64,
    /// The time of the ledger's last answer, Unix milliseconds.
    now_ms: i64,
    /// The shard that gave that answer.
    holder_shard: u32,
    received: Vec<&'static str>,
    sales: Vec<Sale>,
    slips: u64,
}

struct Sale {
    id: RequestId,
    plate: String,
    product: &'static str,
    /// What the customer has driven away with; if it is unsettled, what was authorised.
    ml: i64,
    sold_ms: i64,
    state: State,
}

#[derive(Clone, Copy, PartialEq)]
enum State {
    Recorded,
    OnPaper,
    /// The pump has not reported what it has handed over.
    Unsettled,
    /// A repair has removed it from the holder's record, but not from the site's books.
    Unrecorded,
    /// By a restore or a repair.
    Lost,
}

impl Station {
    pub(super) fn new(cluster: &Cluster, number: usize) -> Result<Self> {
        Ok(Self {
            terminal: cluster.terminal(number)?,
            sealing_key: cluster.sealing_key(),
            customers: 1_000_003 * number as u64,
            now_ms: 0,
            holder_shard: 0,
            received: Vec::new(),
            sales: Vec::new(),
            slips: 0,
        })
    }

    pub(super) const fn sales(&self) -> usize {
        self.sales.len()
    }

    /// Serves the next customer. Now and then a tanker comes, a pump does not settle, or the connection is down.
    pub(super) async fn serve(&mut self) -> Result<()> {
        let (plate, ml) = self.next_customer();
        let product = self.product();
        if self.customers.is_multiple_of(41) || self.received.is_empty() {
            let (id, litres) = (self.terminal.new_request_id(), litres(DELIVERY_ML)?);
            self.terminal
                .receive_stock(id, product.parse()?, litres, TIME_LIMIT)
                .await?;
            self.received.push(product);
        }
        if self.customers.is_multiple_of(7) && self.now_ms > 0 {
            self.note(self.terminal.new_request_id(), &plate, ml, State::OnPaper);
        } else if self.customers.is_multiple_of(13) {
            self.authorise(&plate).await?;
        } else if self.fill_up(&plate, ml).await? > 0 && self.customers.is_multiple_of(11) {
            self.undo_last().await?;
        }
        self.upload(false).await
    }

    /// Asks for a full tank, pumps at most so much, and settles. Returns the millilitres.
    pub(super) async fn fill_up(&mut self, plate: &str, wanted_ml: i64) -> Result<i64> {
        if !self.authorise(plate).await? {
            return Ok(0);
        }
        let sale = self.sales.last_mut().context("nothing was sold")?;
        let recorded = order(plate, sale.product, sale.ml)?.recorded_as(sale.id);
        let pumped_ml = sale.ml.min(wanted_ml);
        let (id, pumped) = (
            self.terminal.new_request_id(),
            [line(sale.product, pumped_ml)?],
        );
        let answer = self
            .terminal
            .settle(id, &recorded, &pumped, TIME_LIMIT)
            .await?;
        // On this clock, a stall of the machine can outlast the day within which a sale is settled.
        if answer.settled {
            (sale.ml, sale.state) = (pumped_ml, State::Recorded);
        }
        Ok(sale.ml)
    }

    /// Asks for a full tank. Returns whether anything was granted.
    async fn authorise(&mut self, plate: &str) -> Result<bool> {
        let (id, mut order) = (
            self.terminal.new_request_id(),
            order(plate, self.product(), 60_000)?,
        );
        order.or_less = true;
        let answer = self.terminal.record_order(id, &order, TIME_LIMIT).await?;
        let verdict = answer.verdict.context("no verdict")?;
        self.now_ms = verdict
            .decided_at
            .as_ref()
            .and_then(unix_ms)
            .context("no time")?;
        self.holder_shard = verdict.position.context("no position")?.shard;
        if verdict.is_granted() {
            let granted_ml = millilitres(&verdict.lines[0].quantity)?;
            self.note(id, plate, granted_ml, State::Unsettled);
        }
        Ok(verdict.is_granted())
    }

    /// Sells until holders of both shards have bought. [`SHARD_BEHIND`] is going to lose its part of these sales.
    pub(super) async fn sell_before_the_repair(&mut self, plate_prefix: &str) -> Result<()> {
        let stock = self
            .terminal
            .read(GetStockRequest {}, StockClient::get_stock, TIME_LIMIT);
        let site_shard = stock.await?.position.context("no position")?.shard;
        let mut shards = BTreeSet::new();
        for customer in 0..100 {
            ensure!(
                self.fill_up(&format!("{plate_prefix}{customer:02}"), 7_003)
                    .await?
                    == 7_003
            );
            self.sales.last_mut().context("nothing was sold")?.state =
                match (self.holder_shard, site_shard) {
                    (SHARD_BEHIND, SHARD_BEHIND) => State::Lost,
                    (SHARD_BEHIND, _) => State::Unrecorded,
                    _ => State::Recorded,
                };
            shards.insert(self.holder_shard);
            if shards.len() == 2 {
                return Ok(());
            }
        }
        bail!("all holders are in one shard")
    }

    /// A few sales that a restore is going to lose.
    pub(super) async fn sell_after_the_backup(&mut self) -> Result<()> {
        for number in 0..6 {
            let plate = format!("ZZL{:04}", (self.customers + number) % 10_000);
            if self.fill_up(&plate, 10_001).await? > 0 {
                self.sales.last_mut().context("nothing was sold")?.state = State::Lost;
            }
        }
        Ok(())
    }

    pub(super) fn connect(&mut self, cluster: &Cluster, number: usize) -> Result<()> {
        self.terminal = cluster.terminal(number)?;
        Ok(())
    }

    /// Turns to a restored cluster. Every other sale that it has lost is sent again. All are after the instant that it has reported.
    pub(super) async fn move_to(
        &mut self,
        cluster: &Cluster,
        number: usize,
        complete_until_ms: i64,
    ) -> Result<()> {
        self.connect(cluster, number)?;
        let lost = self.sales.iter_mut().filter(|it| it.state == State::Lost);
        for (index, sale) in lost.enumerate() {
            ensure!(
                sale.sold_ms > complete_until_ms,
                "the restore claims to have a lost sale"
            );
            sale.state = [State::Lost, State::OnPaper][index % 2];
        }
        self.upload(true).await
    }

    /// Uploads all slips, or those that have waited long enough.
    pub(super) async fn upload(&mut self, all: bool) -> Result<()> {
        let (terminal, mut slips) = (&self.terminal, Vec::new());
        let is_due = |it: &&mut Sale| {
            it.state == State::OnPaper && (all || it.sold_ms < self.now_ms - SLIP_WAITS_MS)
        };
        for sale in self.sales.iter_mut().filter(is_due) {
            self.slips += 1;
            let Order {
                sale: request,
                lines,
                ..
            } = order(&sale.plate, sale.product, sale.ml)?;
            let paper = PaperSale {
                request_id: sale.id,
                sequence: self.slips,
                sold_at_ms: sale.sold_ms,
                answered_at_ms: None,
                sale: request,
            };
            slips.push(SignedSlip::write_lines(
                &paper,
                &lines,
                None,
                terminal.identity(),
                &self.sealing_key,
                terminal.env(),
            )?);
            sale.state = State::Recorded;
        }
        // A slip whose shard has no leader is answered with an error, and is sent again.
        let end = terminal.env().monotonic() + TIME_LIMIT;
        while !slips.is_empty() {
            let (mut recorded, mut others) = (Vec::new(), Vec::new());
            let handed_in =
                terminal.hand_in(&slips, TIME_LIMIT, |id, answer| match answer.outcome() {
                    SlipOutcome::Accepted
                    | SlipOutcome::OverQuotaRecorded
                    | SlipOutcome::Duplicate => recorded.push(id),
                    _ => others.push(answer),
                });
            let ended = handed_in.await;
            slips.retain(|slip| !recorded.contains(&slip.request_id()));
            ensure!(
                slips.is_empty() || terminal.env().monotonic() < end,
                "{ended:?}, {others:?}"
            );
        }
        Ok(())
    }

    fn add_up(&self, books: &mut Books) {
        let place = |product: &str| (self.terminal.site().to_string(), product.to_owned());
        for product in &self.received {
            *books.on_hand.entry(place(product)).or_default() += DELIVERY_ML;
        }
        for sale in &self.sales {
            let ml_if = |state| if sale.state == state { sale.ml } else { 0 };
            let kept_ml = sale.ml - ml_if(State::Lost);
            for (sums, ml) in [
                (&mut books.handed_over, sale.ml),
                (&mut books.paid, kept_ml - ml_if(State::Unsettled)),
                (&mut books.unsettled, ml_if(State::Unsettled)),
                (&mut books.unrecorded, ml_if(State::Unrecorded)),
                (&mut books.on_hand, -kept_ml),
            ] {
                *sums.entry(place(sale.product)).or_default() += ml;
            }
        }
    }

    /// It is refused if midnight has passed meanwhile.
    async fn undo_last(&mut self) -> Result<()> {
        let sale = self.sales.last_mut().context("nothing was sold")?;
        let recorded = order(&sale.plate, sale.product, sale.ml)?.recorded_as(sale.id);
        let answer = self
            .terminal
            .void(self.terminal.new_request_id(), &recorded, TIME_LIMIT)
            .await?;
        if answer.voided {
            sale.ml = 0;
        }
        Ok(())
    }

    /// A plate, and millilitres. Vehicles come back often enough to reach their limits.
    fn next_customer(&mut self) -> (String, i64) {
        self.customers += 1;
        let mixed = self.customers.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32;
        (
            format!("ZZA{:04}", mixed % 1_200),
            2_000 + (mixed % 38_001).cast_signed(),
        )
    }

    const fn product(&self) -> &'static str {
        PRODUCTS[(self.customers % 3 / 2) as usize]
    }

    fn note(&mut self, id: RequestId, plate: &str, ml: i64, state: State) {
        self.sales.push(Sale {
            id,
            plate: plate.to_owned(),
            product: self.product(),
            ml,
            sold_ms: self.now_ms,
            state,
        });
    }
}

/// From a text of litres such as `-12.5`.
pub(super) fn millilitres(litres: &str) -> Result<i64> {
    let (whole, fraction) = litres.split_once('.').unwrap_or((litres, ""));
    Ok(format!("{whole}{fraction:0<3}").parse()?)
}

fn litres(ml: i64) -> Result<Amount> {
    Ok(Decimals::new(3)
        .context("three decimals")?
        .text(ml)
        .parse()?)
}

fn line(product: &str, ml: i64) -> Result<SaleLine> {
    Ok(SaleLine::new(Some(product.parse()?), litres(ml)?))
}

fn order(plate: &str, product: &str, ml: i64) -> Result<Order> {
    Ok(Order::new(
        NationalId::new("PLATE", plate),
        "fuel".parse()?,
        vec![line(product, ml)?],
    ))
}
