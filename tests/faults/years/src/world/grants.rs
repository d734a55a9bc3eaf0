//! Grants and their repeats, and the answer to what a holder can buy now.

use quorate_core::limits::GRANTS_KEPT_MAX;
use quorate_proto::{
    balance::{BalanceAnswer, HolderQuery},
    command::CommandBody,
    grant::{GiveGrant, GrantOutcome, GrantRefusal},
    query::Query,
};
use rand::seq::IteratorRandom as _;

use super::World;
use crate::{
    cluster::Who,
    excuse::Excuse,
    failure::{Check, Checked, Failure},
    model::{ANY_SITE, DAY_MS, Denial, Grant, Line, RETENTION_MS, Request, RequestNumber},
    translate,
};

impl World {
    pub(super) fn grant(&mut self) -> Checked {
        if !self.cluster.is_sixth() {
            return Ok(());
        }
        let who = self.any_holder();
        if self.chance(0.25) {
            self.repeat_grant(who)?;
        } else {
            self.give_grant(who)?;
        }
        self.compare_balance(who)
    }

    fn give_grant(&mut self, who: Who) -> Checked {
        let (number, lines) = (self.new_request(), self.any_request(who).lines);
        let outcome = self.send_grant(who, number, &lines)?;
        self.note(|| format!("grant {number} {who:?} {lines:?}: {:?}", outcome.refused));
        let at_ms = outcome.decided_at_ms;
        // It is refused if a sale of the same lines would be, whatever the holder has bought.
        let request = Request {
            has_exception: true,
            ..in_person(lines.clone())
        };
        let verdict = self
            .model
            .judge(who, self.now_ms())
            .verdict(&request, at_ms);
        let expected = verdict.map(|verdict| {
            verdict.denied.map(|denial| match denial {
                Denial::Closed => GrantRefusal::ProgramClosed,
                Denial::TooLarge => GrantRefusal::TooLarge,
                _ => GrantRefusal::NotEntitled,
            })
        });
        let may_be_full = self.holder(who).grants.len() >= GRANTS_KEPT_MAX;
        if may_be_full && outcome.refused == Some(GrantRefusal::TooMany) {
            self.skip(Check::Correction, Excuse::ManyGrants, 1);
        } else {
            self.expect(
                Check::Correction,
                ("grant", number),
                outcome.refused,
                expected.ok_or(Excuse::ErasedPast),
            )?;
        }
        if outcome.refused.is_none() {
            self.happen("grants");
            let grant = Grant {
                number,
                at_ms,
                day: self.model.zone.day(at_ms),
                lines,
                remaining: outcome.lines.iter().map(|it| it.remaining).collect(),
                is_in_doubt: false,
                is_dated_back: false,
            };
            self.holder_mut(who).grants.push(grant);
        }
        Ok(())
    }

    fn repeat_grant(&mut self, who: Who) -> Checked {
        let since_ms = self.now_ms() - RETENTION_MS + DAY_MS;
        let grants = self.model.programs[who.0].holders[who.1].grants.iter();
        let recent = grants.filter(|it| it.at_ms > since_ms && !it.is_in_doubt);
        let Some(grant) = recent.choose(&mut self.random).cloned() else {
            return Ok(());
        };
        let outcome = self.send_grant(who, grant.number, &grant.lines)?;
        let remaining = outcome.lines.iter().map(|it| it.remaining).collect();
        self.expect(
            Check::Repeat,
            ("grant", grant.number),
            // Entries that were dated back to one instant are a millisecond apart.
            (
                outcome.repeated,
                (outcome.decided_at_ms - grant.at_ms) / if grant.is_dated_back { 1000 } else { 1 },
                remaining,
            ),
            Ok((true, 0, grant.remaining)),
        )
    }

    fn send_grant(
        &mut self,
        who: Who,
        number: RequestNumber,
        lines: &[Line],
    ) -> Checked<GrantOutcome> {
        self.holder_mut(who);
        let products = &self.scheme(who.0).products;
        let line = |it: &Line| (translate::product_id(products[it.product].name), it.steps);
        let command = GiveGrant::new(
            translate::request_id(number),
            self.holder_query(who),
            lines.iter().map(line).collect(),
            translate::correction().case_number,
        );
        self.cluster.decide(who, CommandBody::GiveGrant(command))
    }

    /// Each product has the verdict on its smallest sale, and that sale is possible at its date.
    fn compare_balance(&mut self, who: Who) -> Checked {
        self.holder_mut(who);
        let answer = self
            .cluster
            .read_about(who, &Query::Balance(self.holder_query(who)))?;
        let answer = BalanceAnswer::try_from(answer).map_err(Failure::unexpected)?;
        for (product, found) in answer.products.iter().enumerate() {
            let request = in_person(vec![Line { product, steps: 1 }]);
            let judge = self.model.judge(who, self.now_ms());
            let expected = judge.verdict(&request, answer.now_ms);
            let at_date = found
                .next_eligible_ms
                .and_then(|it| judge.verdict(&request, it));
            let denied = found
                .denied
                .and_then(|it| translate::denial(it, found.detail));
            let remaining = answer
                .balance
                .as_ref()
                .map_or(0, |it| it.remaining[product]);
            let what = ("balance", who, product);
            let expected = expected.map(|it| (it.denied, it.remaining));
            self.expect(
                Check::Verdict,
                what,
                (denied, remaining),
                expected.ok_or(Excuse::ErasedPast),
            )?;
            if found.next_eligible_ms.is_some() {
                self.expect(
                    Check::NextDate,
                    what,
                    None,
                    at_date.map(|it| it.denied).ok_or(Excuse::ErasedPast),
                )?;
            }
        }
        Ok(())
    }

    fn holder_query(&self, who: Who) -> HolderQuery {
        let request = in_person(vec![Line {
            product: 0,
            steps: 1,
        }]);
        let sale = self.sale_request(who, &request);
        HolderQuery::new(
            sale.citizen,
            sale.program,
            sale.claims,
            sale.id_scheme,
            None,
        )
    }
}

/// At a site that may sell to the holder.
const fn in_person(lines: Vec<Line>) -> Request {
    Request {
        site: ANY_SITE,
        lines,
        or_less: false,
        has_exception: false,
        card_serial: None,
        is_site_suspended: false,
    }
}
