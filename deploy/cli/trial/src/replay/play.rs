//! Carries out the plan at all sites concurrently, on the cluster's clock.
//!
//! Invariants: no act is early; the act that changes a level waits for all earlier sales. A site that falls behind is late,
//! which the comparison reports.

use std::{cell::RefCell, collections::BTreeMap, time::Duration};

use futures_util::{StreamExt as _, TryStreamExt as _, future::try_join_all, stream};
use indicatif::ProgressBar;
use jiff::{civil::DateTime, tz::TimeZone};
use quorate_client::{NationalId, SaleRequest, StockQuantity, Terminal, new_request_id};
use quorate_common::{exit::Failure, ui::time::Span};
use quorate_link::Env;
use quorate_proto::{
    ids::{ProgramId, SiteCode},
    v1::{AdjustmentReason, Verdict},
};

use super::{
    buyers::Buyers,
    clock::ClusterClock,
    plan::{Act, Plan, Step, UNITS_A_BUYER},
};

/// Concurrent sales at one site. On a fast clock, minutes between two levels are fractions of a second.
const BUYERS_AT_ONCE: usize = 16;

/// How long to wait until the stock reflects all sales; the comparison reports a longer delay.
const STOCK_TIME_MAX: Duration = Duration::from_secs(5);
const STOCK_POLL_INTERVAL: Duration = Duration::from_millis(5);

/// The terminals and the clock of a replay.
pub(super) struct Player {
    pub(super) terminals: BTreeMap<SiteCode, Terminal>,
    pub(super) clock: ClusterClock,
    pub(super) zone: TimeZone,
    pub(super) program: ProgramId,
    pub(super) buyers: RefCell<Buyers>,
    /// Monotonic time at which the replay started.
    pub(super) began: Duration,
    /// For one call, retries included.
    pub(super) time_limit: Span,
    pub(super) env: Env,
}

impl Player {
    /// Carries out the whole plan.
    ///
    /// # Errors
    /// A call was not answered, or a sale was denied.
    pub(super) async fn play(&self, plan: &Plan, progress: &ProgressBar) -> Result<(), Failure> {
        let sites = plan
            .iter()
            .map(|(site, steps)| self.play_site(*site, steps, progress));
        try_join_all(sites).await.map(|_| ())
    }

    async fn play_site(
        &self,
        site: SiteCode,
        steps: &[Step],
        progress: &ProgressBar,
    ) -> Result<(), Failure> {
        let terminal = &self.terminals[&site];
        let mut on_hand = 0;
        for step in steps {
            stream::iter(&step.buyers)
                .map(|at| async move {
                    self.until(*at).await;
                    self.sell(terminal, *at).await
                })
                .buffer_unordered(BUYERS_AT_ONCE)
                .try_collect::<()>()
                .await?;
            let at = step.transition.at;
            self.until(at).await;
            on_hand -= step.buyers.len() as i64 * i64::from(UNITS_A_BUYER);
            for act in &step.acts {
                if matches!(act, Act::Resume | Act::Miss(_)) {
                    self.await_on_hand(terminal, on_hand).await?;
                }
                self.act(terminal, *act, at).await?;
                on_hand += act.units();
            }
            progress.inc(1);
        }
        Ok(())
    }

    /// Waits until the stock reflects all sales. A resumption or a correction before that would show a wrong level.
    async fn await_on_hand(&self, terminal: &Terminal, on_hand: i64) -> Result<(), Failure> {
        let give_up = self.env.monotonic() + STOCK_TIME_MAX;
        while self.env.monotonic() < give_up {
            let stocks = terminal.stock(self.time_limit).await?.products;
            if stocks.iter().any(|stock| stock.on_hand == on_hand) {
                break;
            }
            self.env.sleep(STOCK_POLL_INTERVAL).await;
        }
        Ok(())
    }

    /// Waits for a local time of the cluster; returns at once if it has passed.
    async fn until(&self, at: DateTime) {
        let now = self.env.monotonic().saturating_sub(self.began);
        let due = self.due(at).unwrap_or(now);
        self.env.sleep(due.saturating_sub(now)).await;
    }

    /// The real time since the start of the replay at which the cluster's clock shows this local time.
    pub(super) fn due(&self, at: DateTime) -> Option<Duration> {
        let at = at.to_zoned_datetime(self.zone.clone()).ok()?;
        self.clock.due(at.timestamp())
    }

    async fn act(&self, terminal: &Terminal, act: Act, at: DateTime) -> Result<(), Failure> {
        let (id, limit) = (new_request_id(&self.env), self.time_limit);
        let product = terminal.product(limit).await?;
        let changed = match act {
            Act::Sell => return self.sell(terminal, at).await,
            Act::Receive(units) => terminal.receive_stock(id, product, units, limit).await,
            Act::Miss(units) => {
                let (delta, reason) = (-StockQuantity::from(units), AdjustmentReason::Counted);
                terminal
                    .adjust_stock(id, product, delta, reason, "", limit)
                    .await
            }
            Act::Stop => terminal.stop_sales(id, product, limit).await,
            Act::Resume => terminal.resume_sales(id, product, limit).await,
        };
        changed?;
        Ok(())
    }

    async fn sell(&self, terminal: &Terminal, at: DateTime) -> Result<(), Failure> {
        let buyer = self.buyers.borrow_mut().buyer(at.date());
        let buyer = NationalId::new(NationalId::KR_RRN, buyer);
        let sale = SaleRequest::new(buyer, self.program, UNITS_A_BUYER);
        let request_id = new_request_id(&self.env);
        let answer = terminal.record(request_id, &sale, self.time_limit).await?;
        if answer.is_granted() {
            return Ok(());
        }
        let reason = answer.verdict.as_ref().map(Verdict::reason);
        let reason = reason.unwrap_or_default().short_name();
        let site = terminal.site();
        let what = format!("a sale at site {site} was denied at {at}: {reason}");
        Err(Failure::unexpected(what)
            .next("is the program of March 2020 in force on this cluster?"))
    }
}
