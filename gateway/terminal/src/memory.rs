//! Adds up the remembered [visits](crate::visit) of one customer. Pure.

use quorate_client::{NationalId, SaleLine, TerminalIdentity};
use quorate_proto::{
    ids::{ProgramId, RequestId},
    quantity::{Amount, Counted},
    time::unix_ms,
    v1::{DenialDetail, Limit, Line, RulePeriod, Verdict},
};

use crate::{
    goods,
    own_sale::OpenSale,
    ration,
    slips::Slips,
    visit::{Allowance, Visit, window_end_ms},
};

/// What a terminal remembers of one customer under one program.
pub(crate) struct Memory<'a> {
    slips: &'a Slips,
    program: ProgramId,
    tag: Vec<u8>,
    is_card: bool,
    /// The oldest first.
    visits: Vec<(RequestId, &'a Visit)>,
}

impl<'a> Memory<'a> {
    /// Without the visit `except`.
    pub(crate) fn of(
        slips: &'a Slips,
        program: ProgramId,
        citizen: &NationalId,
        except: Option<RequestId>,
        by: &TerminalIdentity,
    ) -> Self {
        let tag = by.key.holder_tag(citizen);
        let visits = slips.visits().filter(|(id, visit)| {
            visit.tag == tag && visit.program == program.as_str() && Some(*id) != except
        });
        let mut visits: Vec<_> = visits.collect();
        visits.sort_by_key(|(_, visit)| visit.at_ms);
        Self {
            slips,
            program,
            tag,
            is_card: citizen.is_card(),
            visits,
        }
    }

    /// What is left of a limit during a period, in the window that began at `start_ms`. `allowed` is what the rule gives the customer, if that is
    /// known; the ledger's last answer takes its place. `None`: the limit is not known to apply.
    pub(crate) fn left(
        &self,
        period: &RulePeriod,
        limit: &Limit,
        start_ms: i64,
        allowed: Option<Amount>,
    ) -> Option<Counted> {
        let named = Some(without_period(limit));
        let period_start_ms = period.start.as_ref().and_then(unix_ms);
        let holds = |visit: &Visit, it: &Allowance| {
            let is_used_up = visit.at_ms >= start_ms && it.used_up_until_ms > period_start_ms;
            it.limit == named && (it.window_start_ms == start_ms || is_used_up)
        };
        let mut answers = self
            .visits
            .iter()
            .rev()
            .filter_map(|(_, visit)| visit.allowances.iter().find(|it| holds(visit, it)));
        let answered = answers.find_map(|it| it.amount.parse::<Amount>().ok());
        let used = self.used(limit, start_ms, |id, visit| self.standing(id, visit));
        Some(Counted::from(answered.or(allowed)?).minus(used))
    }

    /// Whether the ledger's last answer was that the card is blocked.
    pub(crate) fn is_blocked(&self) -> bool {
        let last = self.visits.iter().rfind(|(_, visit)| !visit.is_on_paper);
        last.is_some_and(|(_, visit)| visit.is_blocked)
    }

    /// A sale on paper at this time of the ledger.
    pub(crate) fn on_paper(&self, lines: &[SaleLine], at_ms: i64) -> Visit {
        Visit {
            is_on_paper: true,
            ..self.visit(lines, at_ms)
        }
    }

    /// A sale that the ledger has decided at `at_ms`. `lines` are empty if it was denied.
    pub(crate) fn answered(&self, verdict: &Verdict, lines: &[SaleLine], at_ms: i64) -> Visit {
        let visit = self.visit(lines, at_ms);
        let next_ms = verdict.next_eligible_time.as_ref().and_then(unix_ms);
        let allowances = self.remaining(verdict, at_ms).into_iter();
        let allowances = allowances.map(|(limit, window_start_ms, remaining, allowed)| {
            let earlier = self.used(&limit, window_start_ms, |id, it| self.in_ledger(id, it));
            let parts = [
                remaining.into(),
                earlier,
                self.counted(&limit, &visit.lines),
            ];
            Allowance {
                amount: sum_within(parts, allowed).to_string(),
                allowed: allowed.map(|it| it.to_string()),
                limit: Some(limit),
                window_start_ms,
                used_up_until_ms: next_ms.filter(|_| remaining == Amount::ZERO),
            }
        });
        Visit {
            allowances: allowances.collect(),
            is_blocked: self.is_card && verdict.detail() == DenialDetail::CardNotValid,
            ..visit
        }
    }

    /// The visits to store when another terminal's sale becomes this one's: its own, and then the answers that have counted it among
    /// the sales of others.
    pub(crate) fn taking_over(&self, open: &OpenSale) -> Vec<(RequestId, Visit)> {
        let own = self.visit(&open.lines, open.at_ms);
        let raised = |allowance: &Allowance| {
            let limit = allowance.limit.as_ref();
            let limit = limit.filter(|_| allowance.window_start_ms <= open.at_ms)?;
            let left = allowance.amount.parse::<Amount>().ok()?;
            let parts = [left.into(), self.counted(limit, &own.lines)];
            let allowed = allowance.allowed.as_ref().and_then(|it| it.parse().ok());
            Some(sum_within(parts, allowed).to_string())
        };
        let mut changed = vec![(open.sale, own.clone())];
        for (id, visit) in self.visits.iter().filter(|(_, it)| it.at_ms >= open.at_ms) {
            let mut visit = (*visit).clone();
            for allowance in &mut visit.allowances {
                if let Some(amount) = raised(allowance) {
                    allowance.amount = amount;
                }
            }
            changed.push((*id, visit));
        }
        changed
    }

    fn visit(&self, lines: &[SaleLine], at_ms: i64) -> Visit {
        let rules = self.slips.rules(self.program);
        let periods = rules.map_or(&[][..], |rules| &rules.answer.periods);
        Visit {
            program: self.program.to_string(),
            tag: self.tag.clone(),
            at_ms,
            until_ms: window_end_ms(periods, at_ms),
            lines: SaleLine::to_messages(lines),
            ..Visit::default()
        }
    }

    /// Each limit in a verdict, with the start of its window, what is left of it, and the customer's whole ration if it is named.
    fn remaining(
        &self,
        verdict: &Verdict,
        at_ms: i64,
    ) -> Vec<(Limit, i64, Amount, Option<Amount>)> {
        if self.slips.summary(self.program).is_some() {
            let standings = verdict.standings.iter().filter_map(|it| {
                let limit = without_period(it.limit.as_ref()?);
                let start_ms = unix_ms(it.window_start.as_ref()?)?;
                Some((
                    limit,
                    start_ms,
                    it.remaining.parse().ok()?,
                    it.allowed.parse().ok(),
                ))
            });
            return standings.collect();
        }
        // After the only visit nothing remains, whatever was bought. That would outlast a void of this sale.
        let period = self.slips.period_at(self.program, at_ms);
        if verdict.is_granted() && period.is_none_or(|it| it.single_visit) {
            return Vec::new();
        }
        let start_ms = verdict.window_start.as_ref().and_then(unix_ms);
        let remaining = Amount::whole(verdict.remaining);
        let allowed = Some(Amount::whole(verdict.limit));
        let only = start_ms.map(|ms| (ration::amount_of(verdict.limit), ms, remaining, allowed));
        only.into_iter().collect()
    }

    fn used(
        &self,
        limit: &Limit,
        start_ms: i64,
        lines_of: impl Fn(RequestId, &'a Visit) -> &'a [Line],
    ) -> Counted {
        let in_window = self.visits.iter().filter(|(_, it)| it.at_ms >= start_ms);
        let used = in_window.map(|(id, visit)| self.counted(limit, lines_of(*id, visit)));
        used.sum()
    }

    /// What the customer has kept of a visit.
    fn standing(&self, sale: RequestId, visit: &'a Visit) -> &'a [Line] {
        let was_made = !visit.is_on_paper || self.slips.find(sale).is_some();
        if was_made && !self.slips.is_taken_back(sale) {
            &visit.lines
        } else {
            &[]
        }
    }

    /// What the ledger counts of a visit, as far as that is known here.
    fn in_ledger(&self, sale: RequestId, visit: &'a Visit) -> &'a [Line] {
        let settlement = self.slips.settlement(sale);
        let slip_waits = self.slips.waits(sale);
        if slip_waits && visit.is_on_paper {
            &[]
        } else if slip_waits || settlement.is_some_and(|it| it.answer.is_none()) {
            &visit.granted
        } else if self.slips.stored_void(sale).is_some() {
            &visit.lines
        } else {
            self.standing(sale, visit)
        }
    }

    fn counted(&self, limit: &Limit, lines: &[Line]) -> Counted {
        let lines = SaleLine::of_messages(lines);
        match self.slips.summary(self.program) {
            Some(program) => {
                let lines = goods::measured(&lines, program).unwrap_or_default();
                ration::counted(limit, &lines)
            }
            // A program in the older form has one line a sale, and every product counts alike.
            None if limit.sales > 0 => Amount::whole((!lines.is_empty()).into()).into(),
            None => lines.iter().map(|it| Counted::from(it.quantity)).sum(),
        }
    }
}

/// Adds sales back to what an answer has left. A sale may have exceeded the ration, and then gives back no more than that.
fn sum_within(parts: impl IntoIterator<Item = Counted>, allowed: Option<Amount>) -> Amount {
    let sum = parts.into_iter().sum::<Counted>().to_amount();
    allowed.map_or(sum, |allowed| sum.min(allowed))
}

/// A verdict and a rule may describe the same period differently, so the start of the window stands for it.
fn without_period(limit: &Limit) -> Limit {
    Limit {
        per: None,
        ..limit.clone()
    }
}
