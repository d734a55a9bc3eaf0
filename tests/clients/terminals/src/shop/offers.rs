//! Holds every answer to an order against the invariants: no more than the ledger's last answer left, one answer for one request, and
//! no unchecked sale while the line works.

use anyhow::{Context as _, ensure};

use super::{Sale, Shop, millionths};
use crate::{
    oracle::{Offer, Snapshot, Taken},
    protocol::Answer,
    scenario::{Link, Order},
    stage::Stage,
};

impl Shop<'_> {
    pub(super) fn snapshot(&self, stage: &Stage, customer: &str) -> anyhow::Result<Snapshot> {
        stage.snapshot(self.customer(customer)?, &self.site)
    }

    /// Notes the states of the ledger from which a terminal may have had an answer during a command. One that is `checked` replaces the
    /// earlier ones.
    pub(super) fn note_answer(
        &mut self,
        stage: &Stage,
        (at, customer): (u8, &str),
        before: Snapshot,
        is_checked: bool,
    ) -> anyhow::Result<()> {
        if self.counter(at)?.link == Link::Down {
            return Ok(());
        }
        // Another terminal may upload in the meantime.
        let states = [before, self.snapshot(stage, customer)?];
        let key = (at, customer.to_owned());
        if is_checked {
            self.answers.insert(key, states.into());
        } else if let Some(earlier) = self.answers.get_mut(&key) {
            earlier.extend(states);
        }
        Ok(())
    }

    /// Call it before the order is added to the sales.
    pub(super) fn judge_offer(
        &mut self,
        stage: &Stage,
        at: u8,
        order: &Order,
        answer: &Answer,
    ) -> anyhow::Result<()> {
        let is_suspended = self.is_suspended;
        let counter = self.counter(at)?;
        counter.knows_suspension |=
            answer.barred && is_suspended == Some(true) && counter.link.works();
        let (link, has_recovered, knows_suspension) = (
            counter.link,
            counter.has_recovered,
            counter.knows_suspension,
        );

        let at_ms = if answer.on_paper {
            counter.clock.latest_ms(stage.now_ms())
        } else {
            stage.now_ms()
        };

        let theirs: Vec<_> = self
            .sales
            .iter()
            .filter(|it| it.order.customer == order.customer)
            .collect();
        let (own, others): (Vec<&Sale>, Vec<_>) = theirs
            .iter()
            .partition(|it| it.at == at || it.settled_at == Some(at));
        let asked = if order.or_less {
            self.step()
        } else {
            millionths(&order.quantity)?
        };
        let states = self.answers.get(&(at, order.customer.clone()));
        let unconfirmed: Vec<_> = states
            .into_iter()
            .flatten()
            .flat_map(|it| &it.unconfirmed)
            .collect();
        let own = own.iter().filter(|it| {
            it.handle
                .as_ref()
                .is_none_or(|id| !unconfirmed.contains(&id))
        });
        let offer = Offer {
            program: &self.program,
            product: self.product,
            holder: &self.customer(&order.customer)?.holder,
            now: Taken {
                at_ms,
                millionths: answer.granted.as_deref().map_or(Ok(asked), millionths)?,
            },
            own: own.map(|it| it.known_at(at)).collect(),
        };
        if answer.granted.is_none() {
            let must_serve = link == Link::Down
                && theirs.is_empty()
                && is_suspended.is_none()
                && !answer.given_up;
            ensure!(
                !(must_serve && offer.is_due_to_stranger()),
                "a customer with a ration was refused in an outage"
            );
            return Ok(());
        }
        ensure!(
            !knows_suspension,
            "the site has sold although it knows that it is suspended"
        );
        ensure!(
            answer.checked || !has_recovered,
            "the line works, but the sale was not checked"
        );
        ensure!(
            offer.fits_some_class(),
            "this terminal alone has sold more than any class may have"
        );
        // A sale of the site that no clerk knows may be a lost attempt, which its terminal takes back.
        let is_own = |id: &str| others.iter().all(|it| it.handle.as_deref() != Some(id));
        ensure!(
            states.is_none_or(|states| states.iter().any(|it| offer.fits_answer(it, is_own))),
            "this is more than the ledger's last answer left, less the terminal's sales since: {:?}, {states:?}",
            offer.holder.entitlement
        );
        Ok(())
    }

    /// Sends the last order again, with its request id.
    pub(super) fn repeat(&mut self, stage: &Stage) -> anyhow::Result<()> {
        let sale = self.sales.last().context("there is no order")?;
        let (at, first, command) = (sale.at, sale.granted, sale.repeatable.clone());
        let counter = self.counter(at)?;
        let Some(command) = command.filter(|_| counter.takes_request_ids) else {
            return Ok(());
        };
        let answer = counter.ask(stage, command)?;
        self.transcript.push(format!("    {answer:?}"));
        let second = answer.granted.as_deref().map_or(Ok(0), millionths)?;
        ensure!(
            second == first || answer.barred,
            "one request id has got two answers"
        );
        Ok(())
    }
}

impl Sale {
    /// The least that a terminal can believe the customer to have of it. Only the one that has settled it knows of an overrun.
    fn known_at(&self, at: u8) -> Taken {
        let kept = self.handed_over.unwrap_or(self.granted);
        Taken {
            at_ms: self.at_ms,
            millionths: if self.settled_at == Some(at) {
                kept
            } else {
                kept.min(self.granted)
            },
        }
    }
}
