//! An explanation as a verdict of the contract, and as text. Both show the ration before the sale. Pure.

use quorate_common::ui::{
    output::{self, Painter, Style, counted},
    time,
};
use quorate_core::ledger::{Explanation, Situation};
use quorate_policy::text::allow::{self, with_unit};
use quorate_proto::{
    ids::ProductId,
    program::Program,
    sale::{Balance, Standing},
    time::timestamp,
    v1::{self, Decision, Verdict},
};

pub(super) struct Answer<'a> {
    pub(super) program: &'a Program,
    pub(super) situation: &'a Situation,
    pub(super) explained: &'a Explanation,
}

impl Answer<'_> {
    pub(super) fn verdict(&self) -> Verdict {
        let (program, explained) = (self.program, self.explained);
        let decision = match explained.denied {
            None => Decision::Granted,
            Some(_) => Decision::Denied,
        };
        let decimals = program.measure(self.situation.lines[0].product).decimals;
        let mut verdict = Verdict {
            decision: decision.into(),
            reason: explained.denied.map_or(0, i32::from),
            remaining: decimals.whole_down(explained.remaining),
            limit: decimals.whole_down(explained.limit),
            next_eligible_time: explained.next_eligible_ms.map(timestamp),
            rule_version: self.rule_version(),
            ..Verdict::default()
        };
        if program.takes_lines() {
            verdict.detail = explained.detail.map_or(0, i32::from);
        }
        if let Some(balance) = self.balance() {
            verdict.lines = self.lines(balance).map(|(_, line)| line).collect();
            let standings = balance.standings.iter();
            verdict.standings = standings.map(|it| self.standing(it, balance)).collect();
            verdict.holder_class = balance.class.to_string();
            verdict.members = balance.members.into();
        }
        verdict
    }

    pub(super) fn text(&self, painter: Painter) -> String {
        let (zone, explained) = (self.program.zone(), self.explained);
        let headline = match (explained.denied, explained.detail) {
            (None, _) => painter.paint(Style::Good, &self.granted()),
            (Some(_), Some(detail)) => painter.paint(Style::Bad, &format!("NO: {detail}")),
            (Some(reason), None) => painter.paint(Style::Bad, &format!("NO: {reason}")),
        };
        let at = time::day_and_time(timestamp(self.situation.at_ms), zone);
        let mut facts = vec![
            ("at".to_owned(), at),
            ("clause".to_owned(), explained.clause.clone()),
            ("rule".to_owned(), self.rule_version()),
        ];
        if let Some(balance) = self.balance() {
            facts.extend(self.ration(balance));
        } else if !self.program.takes_lines() {
            let remaining = format!("{} of {}", explained.remaining, explained.limit);
            facts.push(("remaining".to_owned(), remaining));
        }
        if let Some(next_ms) = explained.next_eligible_ms {
            let next = time::day_and_time(timestamp(next_ms), zone);
            facts.push(("next".to_owned(), next));
        }
        let facts = facts.iter().map(|(name, value)| (&**name, value.clone()));
        format!("{headline}\n{}", output::facts(facts))
    }

    fn granted(&self) -> String {
        if !self.situation.or_less {
            return "YES".to_owned();
        }
        let measure = self.program.measure(self.situation.lines[0].product);
        let quantity = measure.decimals.text(self.explained.quantity);
        format!("YES: {}", with_unit(quantity, measure.unit))
    }

    /// The holder, each entry of `allow` that applies to them, and what remains of each line.
    fn ration(&self, balance: &Balance) -> Vec<(String, String)> {
        let members = counted(balance.members, "member");
        let holder = format!("class {}, {members}", balance.class);
        let mut facts = vec![("holder".to_owned(), holder)];
        let rule = self.explained.rule.and_then(|id| self.program.rule(id));
        facts.extend(balance.standings.iter().filter_map(|standing| {
            let index = usize::from(standing.limit);
            let limit = allow::sentence(self.program, rule?.allow.get(index)?);
            let (left, allowed) = (standing.left, standing.allowed);
            let text = format!("{limit}: {left} of {allowed} left");
            Some((allow::label(index), text))
        }));
        let remaining = self.lines(balance).map(|(product, line)| {
            let unit = self.program.measure(Some(product)).unit;
            format!("{} of {product}", with_unit(line.remaining, unit))
        });
        let remaining = remaining.collect::<Vec<_>>().join(", ");
        facts.push(("remaining".to_owned(), remaining));
        facts
    }

    fn rule_version(&self) -> String {
        let rule = self.explained.rule;
        rule.map_or_else(String::new, |rule| rule.to_string())
    }

    /// As in real verdicts, only programs that take lines have one.
    fn balance(&self) -> Option<&Balance> {
        let balance = self.explained.balance.as_ref();
        balance.filter(|_| self.program.takes_lines())
    }

    fn lines(&self, balance: &Balance) -> impl Iterator<Item = (ProductId, v1::LineBalance)> {
        let lines = self.situation.lines.iter().zip(&balance.remaining);
        lines.map(|(goods, remaining)| {
            let product = goods.product.unwrap_or(self.program.first_product());
            let decimals = self.program.measure(Some(product)).decimals;
            let is_cut = self.situation.or_less && self.explained.denied.is_none();
            let steps = if is_cut {
                self.explained.quantity
            } else {
                goods.quantity.get()
            };
            let line = v1::LineBalance {
                product: product.to_string(),
                quantity: decimals.text(steps),
                remaining: decimals.text(*remaining),
            };
            (product, line)
        })
    }

    fn standing(&self, standing: &Standing, balance: &Balance) -> v1::Standing {
        let rule = self.explained.rule.and_then(|id| self.program.rule(id));
        let limits = rule.map(|rule| rule.limits(self.situation.claims.birth_year));
        let limits = limits.unwrap_or_default();
        v1::Standing {
            limit: limits.get(usize::from(standing.limit)).map(Into::into),
            allowed: standing.allowed.to_string(),
            remaining: standing.left.to_string(),
            window_start: Some(timestamp(standing.window.start_ms)),
            window_end: Some(timestamp(standing.window.end_ms)),
            tightest: balance.tightest == Some(standing.limit),
        }
    }
}
