//! Voids and settlements.

use quorate_proto::{
    command::{CommandBody, SettleSale, VoidSale},
    outcome::{SettleOutcome, VoidOutcome},
    sale::{SettleRefusal, VoidBy, VoidRefusal},
};
use rand::{RngExt as _, seq::IteratorRandom as _};

use super::{SITES, World};
use crate::{
    cluster::Who,
    excuse::Excuse,
    failure::{Check, Checked},
    model::{DAY_MS, RETENTION_MS, RequestNumber, Sale},
    translate::{self, program_id, request_id},
};

/// Sales to one holder that one site may undo on one day.
const VOIDS_PER_DAY_MAX: usize = 8;

impl World {
    pub(super) fn void_any(&mut self) -> Checked {
        if self.chance(0.2) {
            return self.void_early();
        }
        let prefers_flagged = self.chance(0.3);
        let Some((who, index)) = self.any_sale(|sale| !prefers_flagged || sale.is_paper) else {
            return Ok(());
        };
        let site = self.any_corrector(who, index);
        self.void(who, index, site)
    }

    /// By a site, or by an operator.
    pub(super) fn void(&mut self, who: Who, index: usize, site: Option<usize>) -> Checked {
        let number = self.holder(who).sales[index].number;
        let outcome = self.send_void(who, number, site)?;
        let (holder, zone, at_ms) = (self.holder(who), &self.model.zone, outcome.decided_at_ms);
        let (sale, is_today) = (&holder.sales[index], |ms| zone.day(ms) == zone.day(at_ms));
        let by_this_site = |it: &&Sale| {
            Some(it.request.site) == site
                && it
                    .voided
                    .is_some_and(|(ms, by_site)| by_site && is_today(ms))
        };
        let voids_today = holder
            .last_sales()
            .map(|(_, it)| it)
            .filter(by_this_site)
            .count();
        let is_in_time = is_today(sale.sold_ms) || (sale.is_paper && is_today(sale.recorded_ms));
        let refusals = [
            (
                VoidRefusal::OtherSite,
                site.is_some_and(|it| it != sale.request.site),
            ),
            (VoidRefusal::AlreadyVoided, sale.voided.is_some()),
            (VoidRefusal::TooLate, site.is_some() && !is_in_time),
            (VoidRefusal::TooManyToday, voids_today >= VOIDS_PER_DAY_MAX),
        ];
        let expected = self.refusal(sale, VoidRefusal::SaleNotFound, refusals);
        self.expect(
            Check::Correction,
            ("void", number, site),
            outcome.refused,
            expected.ok_or(Excuse::NearErasure),
        )?;

        let now_ms = self.now_ms();
        let sale = &mut self.holder_mut(who).sales[index];
        // A site's attempt at an unknown sale is kept under the sale's id.
        sale.changed_ms = sale.changed_ms.max(now_ms);
        if outcome.refused.is_none() {
            sale.voided = Some((at_ms, site.is_some()));
            self.hand_over(who, index);
            self.follow(who);
        }
        Ok(())
    }

    pub(super) fn settle_any(&mut self) -> Checked {
        let by_slip = self.chance(0.4);
        let (since_ms, prefers_flagged) = (self.now_ms() - RETENTION_MS + DAY_MS, self.chance(0.3));
        let is_wanted = |sale: &Sale| {
            if by_slip {
                sale.is_open() && sale.sold_ms > since_ms
            } else {
                !prefers_flagged || sale.flag.over_by > 0
            }
        };
        let Some((who, index)) = self
            .any_sale(is_wanted)
            .filter(|(who, _)| self.takes_lines(who.0))
        else {
            return Ok(());
        };
        if by_slip {
            return self.settle_by_any_slip(who, index);
        }
        let granted = self.holder(who).sales[index].granted.clone();
        let quantities = granted
            .iter()
            .map(|line| match self.random.random_range(0..5) {
                0 => 0,
                1 => line.steps,
                _ => self.random.random_range(0..=line.steps),
            });
        let (quantities, site) = (quantities.collect(), self.any_corrector(who, index));
        self.settle(who, index, quantities, site)
    }

    /// By a site, or by an operator.
    pub(super) fn settle(
        &mut self,
        who: Who,
        index: usize,
        quantities: Vec<u32>,
        site: Option<usize>,
    ) -> Checked {
        let (number, sale) = (
            self.new_request(),
            self.holder_mut(who).sales[index].clone(),
        );
        let products = sale
            .granted
            .iter()
            .map(|it| translate::product_id(self.scheme(who.0).products[it.product].name));
        let command = SettleSale {
            request_id: request_id(number),
            citizen: self.cluster.key(who.1),
            program: program_id(who.0),
            sale_request_id: request_id(sale.number),
            by: by(site),
            claims: translate::CLAIMS,
            lines: products.zip(quantities.iter().copied()).collect(),
        };
        let outcome: SettleOutcome = self.cluster.decide(who, CommandBody::SettleSale(command))?;
        self.note(|| {
            format!(
                "settle {} {who:?} as {quantities:?} by {site:?}: {:?}",
                sale.number, outcome.refused
            )
        });
        let age_ms = outcome.decided_at_ms - sale.recorded_ms;
        let refusals = [
            (
                SettleRefusal::OtherSite,
                site.is_some_and(|it| it != sale.request.site),
            ),
            (SettleRefusal::AlreadyVoided, sale.voided.is_some()),
            (SettleRefusal::AlreadySettled, sale.settled.is_some()),
            (SettleRefusal::TooLate, site.is_some() && age_ms > DAY_MS),
        ];
        let expected = self.refusal(&sale, SettleRefusal::SaleNotFound, refusals);
        self.expect(
            Check::Correction,
            ("settlement", sale.number, site),
            outcome.refused,
            expected.ok_or(Excuse::NearErasure),
        )?;
        if outcome.refused.is_none() {
            self.note_settlement(who, index, quantities);
        }
        Ok(())
    }

    /// Settles a sale in the model. A slip may raise it.
    pub(super) fn note_settlement(&mut self, who: Who, index: usize, quantities: Vec<u32>) {
        let now_ms = self.now_ms();
        let sale = &mut self.holder_mut(who).sales[index];
        let is_raised = quantities[0] > sale.granted[0].steps;
        (sale.settled, sale.changed_ms) = (Some(quantities), sale.changed_ms.max(now_ms));
        if is_raised {
            self.model.measure(who, index, now_ms);
        } else {
            self.model.deduct_settlement(who, index);
            self.follow(who);
        }
        self.hand_over(who, index);
    }

    fn follow(&mut self, who: Who) {
        self.model.follow(who, self.now_ms());
    }

    /// A site undoes a request that was denied, or that has not arrived yet.
    fn void_early(&mut self) -> Checked {
        let (who, since_ms) = (self.any_holder(), self.now_ms() - DAY_MS);
        let holder = &self.model.programs[who.0].holders[who.1];
        let denials = holder.denials.iter().rev().take(8);
        let denial = denials
            .filter(|it| it.at_ms > since_ms && holder.sale(it.number).is_none())
            .choose(&mut self.random);
        let (number, request) = match denial {
            Some(denial) => (denial.number, denial.request.clone()),
            None => (self.new_request(), self.any_request(who)),
        };
        let outcome = self.send_void(who, number, Some(request.site))?;
        self.expect(
            Check::Correction,
            ("early void", number),
            outcome.refused,
            Ok(Some(VoidRefusal::SaleNotFound)),
        )?;
        // An earlier cluster version forgets these.
        let (now_ms, is_kept) = (self.now_ms(), !self.is_early());
        let undone = &mut self.holder_mut(who).undone_early;
        if is_kept && undone.iter().all(|(other, ..)| *other != number) {
            undone.push((number, request, now_ms));
        }
        Ok(())
    }

    fn send_void(
        &mut self,
        who: Who,
        sale: RequestNumber,
        site: Option<usize>,
    ) -> Checked<VoidOutcome> {
        self.holder_mut(who);
        let command = VoidSale {
            request_id: request_id(self.new_request()),
            citizen: self.cluster.key(who.1),
            program: program_id(who.0),
            sale_request_id: request_id(sale),
            by: by(site),
            claims: translate::CLAIMS,
        };
        let outcome: VoidOutcome = self.cluster.decide(who, CommandBody::VoidSale(command))?;
        self.note(|| format!("void {sale} {who:?} by {site:?}: {:?}", outcome.refused));
        Ok(outcome)
    }

    /// The site of the sale, rarely another one, or `None` for an operator.
    fn any_corrector(&mut self, who: Who, index: usize) -> Option<usize> {
        match self.random.random_range(0..20) {
            0 => Some(self.random.random_range(0..SITES)),
            1..10 => Some(self.holder(who).sales[index].request.site),
            _ => None,
        }
    }

    /// The first refusal that holds, if the sale is remembered. `None`: the model is in doubt.
    fn refusal<R>(&self, sale: &Sale, not_found: R, refusals: [(R, bool); 4]) -> Option<Option<R>> {
        let age_ms = self.now_ms() - sale.recorded_ms;
        if (age_ms - RETENTION_MS).abs() < DAY_MS / 12 {
            None
        } else if age_ms > RETENTION_MS {
            Some(Some(not_found))
        } else {
            Some(
                refusals
                    .into_iter()
                    .find(|(_, holds)| *holds)
                    .map(|(refusal, _)| refusal),
            )
        }
    }
}

fn by(site: Option<usize>) -> VoidBy {
    match site {
        Some(site) => VoidBy::Site(translate::site_code(site)),
        None => VoidBy::Administrator(translate::correction()),
    }
}
