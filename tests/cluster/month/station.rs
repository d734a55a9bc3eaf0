//! A filling station that keeps its own books, from nothing but what it has handed over and been delivered.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use quorate_client::{NationalId, Order, PaperSale, SaleLine, SealingKey, SignedSlip, Terminal};
use quorate_harness::cluster::Cluster;
use quorate_proto::{
    ids::RequestId,
    quantity::{Amount, Decimals},
    time::unix_ms,
    v1::SlipOutcome,
};

use super::Sums;

/// A site and a product.
pub(super) type Place = (String, String);

const PRODUCTS: [&str; 2] = ["petrol", "diesel"];

/// Outlasts an election on a busy machine.
const TIME_LIMIT: Duration = Duration::from_secs(30);

/// A slip waits this long for its upload, by the ledger's clock.
const SLIP_WAITS_MS: i64 = 20 * 3_600_000;

const DELIVERY_ML: i64 = 1_500_250;

pub(super) struct Station {
    terminal: Terminal,
    sealing_key: SealingKey,
    /// Decides what the next customer does.
    customers: u64,
    /// The time of the ledger's last answer, Unix milliseconds.
    now_ms: i64,
    received: Vec<&'static str>,
    sales: Vec<Sale>,
    slips: u64,
}

struct Sale {
    id: RequestId,
    plate: String,
    product: &'static str,
    /// What the customer has driven away with.
    ml: i64,
    sold_ms: i64,
    state: State,
}

#[derive(Clone, Copy, PartialEq)]
enum State {
    Recorded,
    OnPaper,
    /// By a restore.
    Lost,
}

impl Station {
    pub(super) fn new(cluster: &Cluster, number: usize) -> Result<Self> {
        Ok(Self {
            terminal: cluster.terminal(number)?,
            sealing_key: cluster.sealing_key(),
            customers: 1_000_003 * number as u64,
            now_ms: 0,
            received: Vec::new(),
            sales: Vec::new(),
            slips: 0,
        })
    }

    pub(super) const fn sales(&self) -> usize {
        self.sales.len()
    }

    /// Serves the next customer. Now and then a tanker comes, or the connection is down.
    pub(super) async fn serve(&mut self) -> Result<()> {
        let (plate, ml) = self.next_customer();
        let product = self.product();
        if self.customers.is_multiple_of(41) || self.received.is_empty() {
            let (id, litres) = (self.terminal.new_request_id(), litres(DELIVERY_ML)?);
            self.terminal
                .receive_decimal_stock(id, product.parse()?, litres, TIME_LIMIT)
                .await?;
            self.received.push(product);
        }
        if self.customers.is_multiple_of(7) && self.now_ms > 0 {
            self.note(self.terminal.new_request_id(), &plate, ml, State::OnPaper);
        } else if self.fill_up(&plate, ml).await? > 0 && self.customers.is_multiple_of(11) {
            self.undo_last().await?;
        }
        self.upload(false).await
    }

    /// Asks for a full tank, pumps at most so much, and settles. Returns the millilitres.
    pub(super) async fn fill_up(&mut self, plate: &str, wanted_ml: i64) -> Result<i64> {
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
        if !verdict.is_granted() {
            return Ok(0);
        }
        let granted_ml = millilitres(&verdict.lines[0].quantity)?;
        let pumped = [line(self.product(), granted_ml.min(wanted_ml))?];
        let (settlement, sale) = (self.terminal.new_request_id(), order.recorded_as(id));
        let settled = self
            .terminal
            .settle(settlement, &sale, &pumped, TIME_LIMIT)
            .await?;
        // On this clock, a stall of the machine can outlast the day within which a sale is settled. The grant then counts.
        let ml = if settled.settled {
            granted_ml.min(wanted_ml)
        } else {
            granted_ml
        };
        self.note(id, plate, ml, State::Recorded);
        Ok(ml)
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

    /// Turns to a restored cluster. Every other sale that it has lost is sent again. All are after the instant that it has reported.
    pub(super) async fn move_to(
        &mut self,
        cluster: &Cluster,
        number: usize,
        complete_until_ms: i64,
    ) -> Result<()> {
        self.terminal = cluster.terminal(number)?;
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

    /// Adds what it has handed over; the same without what the ledger has lost; and its stock by the ledger.
    pub(super) fn add_up(&self, handed_over: &mut Sums, paid: &mut Sums, on_hand: &mut Sums) {
        let place = |product: &str| (self.terminal.site().to_string(), product.to_owned());
        for product in &self.received {
            *on_hand.entry(place(product)).or_default() += DELIVERY_ML;
        }
        for sale in &self.sales {
            let kept_ml = if sale.state == State::Lost {
                0
            } else {
                sale.ml
            };
            *handed_over.entry(place(sale.product)).or_default() += sale.ml;
            *paid.entry(place(sale.product)).or_default() += kept_ml;
            *on_hand.entry(place(sale.product)).or_default() -= kept_ml;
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
