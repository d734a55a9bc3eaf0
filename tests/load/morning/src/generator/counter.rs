//! A terminal and its clerk, who serves one customer at a time.
//!
//! Invariant: a visit has one request id. Its slip has the same, so a sale with an unknown outcome is recorded once.

use std::{sync::Arc, time::Duration};

use anyhow::{Context as _, bail, ensure};
use quorate_client::{RequestId, SaleLine, new_request_id, v1::Verdict};
use quorate_workload::Sale;
use tokio::sync::Mutex;

use super::{
    client::{CallError, Client, answered},
    outbox::Outbox,
    shared::Shared,
};
use crate::{
    messages::{End, Visit},
    ration,
    schedule::{self, Arrival, Customer},
};

/// A terminal that has no answer by then gives up on its first customer: twice the bar.
const FIRST_ANSWER_TIME_MAX: Duration = Duration::from_secs(120);
/// After an error, the clerk tries again this much later.
const CLERK_PAUSE: Duration = Duration::from_secs(1);
/// Pumping takes this part of the time between two customers.
const PUMP_PART: u32 = 6;

pub(super) struct Counter {
    terminal: u32,
    client: Client,
    outbox: Outbox,
    /// Held while a customer is served. It is fair, so it is also the queue.
    clerk: Mutex<()>,
    shared: Arc<Shared>,
}

impl Counter {
    pub(super) fn new(terminal: u32, shared: &Arc<Shared>) -> anyhow::Result<Self> {
        let identity = shared.part.country.identity(terminal);
        Ok(Self {
            terminal,
            client: Client::new(terminal, identity.clone(), shared)?,
            outbox: Outbox::new(identity),
            clerk: Mutex::new(()),
            shared: shared.clone(),
        })
    }

    pub(super) fn is_free(&self) -> bool {
        self.clerk.try_lock().is_ok()
    }

    /// Calls until a gateway answers.
    pub(super) async fn open(self: Arc<Self>) -> anyhow::Result<()> {
        let Shared {
            clock,
            env,
            untimed_calls,
            ..
        } = &*self.shared;
        let give_up = clock.now() + FIRST_ANSWER_TIME_MAX;
        while clock.now() < give_up {
            let permit = untimed_calls.acquire().await?;
            if answered(Box::pin(self.client.stock()).await)?.is_some() {
                return Ok(());
            }
            drop(permit);
            env.sleep(CLERK_PAUSE).await;
        }
        bail!(
            "terminal {} gets no answer from an idle cluster",
            self.terminal
        )
    }

    /// Notes the visit, even after a fault.
    pub(super) async fn serve(self: Arc<Self>, customer: Customer) -> anyhow::Result<()> {
        let Shared {
            clock, env, notes, ..
        } = &*self.shared;
        let delay = clock.now().saturating_sub(customer.due);
        let clerk = match customer.arrival {
            Arrival::First | Arrival::Queues => Some(self.clerk.lock().await),
            Arrival::Roams => self.clerk.try_lock().ok(),
        };
        let (id, began, day) = (new_request_id(env), clock.now(), self.shared.today()?);
        let mut visit = Visit {
            terminal: self.terminal,
            holder: customer.holder,
            is_first: customer.arrival == Arrival::First,
            due: customer.due,
            left: began,
            delay,
            time: delay,
            end: End::NoTerminal,
            handed_over: 0,
            day: None,
        };
        let retries = self.client.library_retries();
        let sold = if clerk.is_some() {
            self.sell(id, &customer, &mut visit).await
        } else {
            Ok(())
        };
        visit.left = clock.now();
        visit.time += visit.left - began;
        visit.day = (self.shared.today()? == day).then_some(day);
        if !visit.end.is_decided() {
            visit.handed_over = self.sell_on_slip(id, &customer);
        }
        let mut notes = notes.lock();
        notes.counts.retries += self.client.library_retries() - retries;
        notes.visits.push(visit);
        sold
    }

    async fn sell(
        self: &Arc<Self>,
        id: RequestId,
        customer: &Customer,
        visit: &mut Visit,
    ) -> anyhow::Result<()> {
        let Shared { part, holders, .. } = &*self.shared;
        let sale = part
            .ration
            .sale(holders, customer.holder, customer.card.as_deref());
        visit.end = End::Unanswered;
        let Some(verdict) = self.ask(id, &sale, visit).await? else {
            return Ok(());
        };
        let is_greedy = schedule::is_greedy(customer.holder);
        if !verdict.is_granted() {
            visit.end = End::Denied;
            ensure!(is_greedy, "a first sale is denied: {verdict:?}");
            return Ok(());
        }
        (visit.end, visit.handed_over) = (End::Granted, granted_steps(&sale, &verdict)?);
        if part.ration.is_settled() {
            // A greedy holder takes all, so that any second grant is over quota.
            if !is_greedy {
                visit.handed_over = ration::pumped(visit.handed_over, customer.holder);
            }
            self.shared
                .spawn(self.clone().settle(id, sale, visit.handed_over));
        }
        Ok(())
    }

    /// `None`: the ledger has not decided. The clerk gives up after one failed call, except for the first customer: a new terminal
    /// needs a login before it can seal slips.
    async fn ask(
        &self,
        id: RequestId,
        sale: &Sale,
        visit: &mut Visit,
    ) -> anyhow::Result<Option<Verdict>> {
        let mut may_sell = self.shared.part.ration.is_settled();
        loop {
            if !may_sell {
                match answered(self.client.check(id, sale).await)? {
                    Some(verdict) if !verdict.is_granted() => return Ok(Some(verdict)),
                    verdict => may_sell = verdict.is_some(),
                }
            }
            if may_sell {
                match self.client.record(id, sale).await {
                    Ok(verdict) => return Ok(Some(verdict)),
                    Err(CallError::Unavailable) => {}
                    Err(CallError::Unknown) => visit.end = End::Unknown,
                    Err(CallError::Fault(error)) => return Err(error),
                }
            }
            if !visit.is_first || self.shared.clock.now() > visit.due + FIRST_ANSWER_TIME_MAX {
                return Ok(None);
            }
            self.shared.env.sleep(CLERK_PAUSE).await;
        }
    }

    /// Returns the steps that are handed over.
    fn sell_on_slip(self: &Arc<Self>, id: RequestId, customer: &Customer) -> u32 {
        let Shared { part, holders, .. } = &*self.shared;
        let sale = part
            .ration
            .paper_sale(holders, customer.holder, customer.card.as_deref());
        if self.outbox.write(id, sale.order, &self.shared) {
            let counter = self.clone();
            self.shared.spawn(async move {
                counter
                    .outbox
                    .hand_in(&counter.client, &counter.shared)
                    .await
            });
        }
        sale.goods.steps
    }

    /// Pumps, and repeats the settlement until it is answered.
    async fn settle(
        self: Arc<Self>,
        sale_id: RequestId,
        sale: Sale,
        steps: u32,
    ) -> anyhow::Result<()> {
        let Shared { part, env, .. } = &*self.shared;
        env.sleep(part.country.size.customer_interval / PUMP_PART)
            .await;
        let id = new_request_id(env);
        loop {
            if let Some(answer) =
                answered(Box::pin(self.client.settle(id, (sale_id, &sale), steps)).await)?
            {
                ensure!(answer.settled, "a settlement is refused: {answer:?}");
                return Ok(());
            }
            env.sleep(CLERK_PAUSE).await;
        }
    }
}

fn granted_steps(sale: &Sale, verdict: &Verdict) -> anyhow::Result<u32> {
    if !sale.order.or_less {
        return Ok(sale.goods.steps);
    }
    let line = SaleLine::of_answer(&verdict.lines)
        .pop()
        .context("no line")?;
    Ok(sale.goods.decimals.steps(line.quantity)?)
}
