//! By how much the shelf differs from the ledger because of this terminal's waiting slips.
//!
//! A waiting slip may be in the stock already, if only an answer was lost. The site's sales of today and yesterday show that. An
//! older slip counts as recorded only if the journal has its answer.

use std::collections::{BTreeMap, HashMap};

use jiff::tz::TimeZone;
use quorate_client::{StockClient, StockQuantity, Terminal};
use quorate_common::{context::CliContext, exit::Failure};
use quorate_proto::{
    time::instant,
    v1::{ListSiteSalesRequest, SiteSale, SlipOutcome},
};
use quorate_terminal::{Entry, Resend, Slips};

use crate::counter::goods::{Goods, Programs};

/// The waiting slips, by product.
#[derive(Debug, Default)]
pub(super) struct OnPaper(pub(super) BTreeMap<String, Waiting>);

/// The waiting slips of one product.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Waiting {
    pub(super) slips: usize,
    /// Units that have left the shelf and not the ledger; negative if they came back.
    pub(super) units: StockQuantity,
}

/// The lines of the site's sales, by their request id.
type Listed = HashMap<String, Vec<SiteSale>>;

impl OnPaper {
    /// Asks the gateway only if slips wait.
    pub(super) async fn read(
        slips: &Slips,
        programs: &Programs,
        terminal: &Terminal,
        context: &CliContext,
    ) -> Result<Self, Failure> {
        if slips.waiting() == 0 {
            return Ok(Self::default());
        }
        Ok(Self::of(
            slips,
            programs,
            &listed(programs, terminal, context).await?,
        ))
    }

    /// The same for a command that only shows the result: without the list of sales, it goes by the journal.
    pub(super) async fn estimate(
        slips: &Slips,
        programs: &Programs,
        terminal: &Terminal,
        context: &CliContext,
    ) -> Self {
        let read = Self::read(slips, programs, terminal, context).await;
        read.unwrap_or_else(|_| Self::of(slips, programs, &Listed::new()))
    }

    pub(super) fn of_product(&self, product: &str) -> Waiting {
        self.0.get(product).copied().unwrap_or_default()
    }

    fn of(slips: &Slips, programs: &Programs, listed: &Listed) -> Self {
        let (programs, mut by_product) = (programs.known(), BTreeMap::<_, Waiting>::new());
        for entry in slips.entries() {
            let (sale, slip) = (entry.slip.request_id(), entry.slip.message());
            if !slips.waits(sale) {
                continue;
            }
            let recorded = listed.get(&slip.request_id).map_or(&[][..], Vec::as_slice);
            let in_ledger = recorded.first().map(|it| it.voided_at.is_none());
            let is_undone = slips.undo(sale).is_some() || in_ledger == Some(false);
            let is_void_repeated = slips.resend(sale) == Some(Resend::VoidOnly);
            let is_deducted = in_ledger.unwrap_or_else(|| is_recorded(entry) && !is_void_repeated);
            let settled = slips.settlement(sale).filter(|it| !it.is_refused());
            let settled = settled.map(|it| it.lines()).unwrap_or_default();
            for line in entry.slip.lines() {
                let first = || Goods::of_slip(slip, &programs).product_text();
                let product = line.product.map_or_else(first, |id| id.to_string());
                let handed = settled
                    .iter()
                    .find(|it| it.product == line.product)
                    .unwrap_or(&line);
                // A slip can settle a sale that the ledger has with another quantity.
                let booked = recorded
                    .iter()
                    .find(|it| it.product == product && !slip.lines.is_empty());
                let booked = booked.and_then(|it| StockQuantity::parse(&it.decimal_quantity));
                let waiting = by_product.entry(product).or_default();
                waiting.slips += 1;
                if !is_undone {
                    waiting.units = waiting.units + handed.quantity.into();
                }
                if is_deducted {
                    waiting.units = waiting.units - booked.unwrap_or_else(|| line.quantity.into());
                }
            }
        }
        Self(by_product)
    }
}

fn is_recorded(entry: &Entry) -> bool {
    let outcome = entry.settled.as_ref().map(|it| it.answer.outcome());
    entry.is_accepted() && outcome != Some(SlipOutcome::AwaitsConfirmation)
}

/// The site's sales of today and yesterday, in the time zone of the default program.
async fn listed(
    programs: &Programs,
    terminal: &Terminal,
    context: &CliContext,
) -> Result<Listed, Failure> {
    let time_limit = context.time_limit;
    let stock = terminal.stock(time_limit).await?;
    let zone = programs
        .find(None)
        .ok()
        .and_then(|it| TimeZone::get(&it.time_zone).ok());
    let zone = zone.unwrap_or_else(|| context.time_zone.clone());
    let yesterday =
        instant(stock.read_at).and_then(|now| now.to_zoned_datetime(zone).date().yesterday().ok());
    let mut listed = Listed::new();
    for date in yesterday
        .map(|date| date.to_string())
        .into_iter()
        .chain([String::new()])
    {
        let request = ListSiteSalesRequest {
            date,
            program: String::new(),
        };
        let mut pages = terminal
            .pages(request, StockClient::list_site_sales, time_limit)
            .await?;
        while let Some(page) = pages.next().await? {
            for sale in page.sales {
                listed
                    .entry(sale.request_id.clone())
                    .or_default()
                    .push(sale);
            }
        }
    }
    Ok(listed)
}
