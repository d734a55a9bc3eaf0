//! Adds up the remembered [visits](crate::visit) of one customer. Pure.

use quorate_client::{NationalId, SaleLine, TerminalIdentity};
use quorate_proto::{
    ids::{ProgramId, RequestId},
    limits::SALES_KEPT_MAX,
    quantity::{Amount, Counted},
    time::unix_ms,
    v1::{DenialDetail, Line, Purchase, Verdict},
};

use crate::{
    allowance::{self, Allowance},
    goods::{self, Measured},
    own_sale::OpenSale,
    slips::{Entry, Slips},
    visit::{Visit, window_end_ms},
};

/// A verdict lists the sales of 31 local days, which are more than this many milliseconds.
const LISTED_MS: i64 = 29 * 86_400_000;

/// What a terminal remembers of one customer under one program.
pub(crate) struct Memory<'a> {
    slips: &'a Slips,
    program: ProgramId,
    tag: Vec<u8>,
    is_card: bool,
    /// The sale that is being decided. It does not count against itself.
    except: Option<RequestId>,
    /// The oldest first.
    visits: Vec<(RequestId, &'a Visit)>,
}

impl<'a> Memory<'a> {
    pub(crate) fn of(
        slips: &'a Slips,
        program: ProgramId,
        citizen: &NationalId,
        except: Option<RequestId>,
        by: &TerminalIdentity,
    ) -> Self {
        let tag = by.key.holder_tag(citizen);
        let visits = slips
            .visits()
            .filter(|(_, visit)| visit.tag == tag && visit.program == program.as_str());
        let mut visits: Vec<_> = visits.collect();
        visits.sort_by_key(|(_, visit)| visit.at_ms);
        Self {
            tag,
            is_card: citizen.is_card(),
            except,
            visits,
            ..Self::empty(slips, program)
        }
    }

    /// The memory of a customer who has never been here.
    pub(crate) const fn empty(slips: &'a Slips, program: ProgramId) -> Self {
        Self {
            slips,
            program,
            tag: Vec::new(),
            is_card: false,
            except: None,
            visits: Vec::new(),
        }
    }

    /// The last visit at which the ledger has said what is left.
    pub(crate) fn last_answer(&self) -> Option<&'a Visit> {
        let mut visits = self.visits.iter().map(|(_, visit)| *visit);
        visits.rfind(|it| !it.allowances.is_empty() || it.is_blocked)
    }

    /// Whether the terminal knows anything of the customer, apart from the sale that is being decided.
    pub(crate) fn is_known(&self) -> bool {
        self.last_answer().is_some() || self.visits.iter().any(|(id, _)| Some(*id) != self.except)
    }

    /// An allowance less this terminal's sales.
    pub(crate) fn left_of(&self, allowance: &Allowance) -> Option<Counted> {
        let (limit, amount) = (
            allowance.limit.as_ref()?,
            allowance.amount.parse::<Amount>().ok()?,
        );
        let own = self
            .visits
            .iter()
            .filter(|(id, it)| it.at_ms >= allowance.window_start_ms && Some(*id) != self.except);
        let kept = own.map(|(id, visit)| SaleLine::of_messages(self.standing(*id, visit)));
        let used = kept.map(|lines| allowance::counted(limit, &self.measured(&lines)));
        Some(Counted::from(amount).minus(used.sum()))
    }

    /// The sales of which a slip, a settlement or a void waits.
    pub(crate) fn waiting(&self) -> Vec<RequestId> {
        let slips = self.slips;
        let waits = |sale: &RequestId| slips.waits(*sale) || slips.orders().waits(*sale);
        self.visits
            .iter()
            .map(|(id, _)| *id)
            .filter(waits)
            .collect()
    }

    /// Whether the customer has goods on a slip that waits.
    pub(crate) fn has_uncounted_slip(&self) -> bool {
        self.visits
            .iter()
            .any(|(id, it)| self.slips.waits(*id) && !self.standing(*id, it).is_empty())
    }

    /// A sale on paper at this time of the ledger. It keeps what the ledger has answered to the same request.
    pub(crate) fn on_paper(&self, lines: &[SaleLine], at_ms: i64) -> Visit {
        let visit = Visit {
            is_on_paper: true,
            ..self.visit(lines, at_ms)
        };
        let Some((_, answered)) = self.visits.iter().find(|(id, _)| Some(*id) == self.except)
        else {
            return visit;
        };
        Visit {
            until_ms: visit.until_ms.max(answered.until_ms),
            allowances: answered.allowances.clone(),
            is_blocked: answered.is_blocked,
            verdict: answered.verdict.clone(),
            ..visit
        }
    }

    /// A verdict of the ledger. `lines` are what it has recorded: none for a check or a denial.
    pub(crate) fn answered(
        &self,
        id: RequestId,
        verdict: &Verdict,
        lines: &[SaleLine],
    ) -> Option<Visit> {
        let at_ms = unix_ms(verdict.decided_at.as_ref()?)?;
        let mut visit = self.visit(lines, at_ms);
        visit.allowances = Allowance::all_of(verdict);
        let earlier = self
            .visits
            .iter()
            .filter_map(|(id, it)| Some((self.in_ledger(*id, it, verdict, at_ms)?, it.at_ms)));
        for (lines, sold_at_ms) in earlier.chain([(&visit.lines[..], at_ms)]) {
            let lines = self.measured(&SaleLine::of_messages(lines));
            visit
                .allowances
                .iter_mut()
                .for_each(|it| it.add_back(&lines, sold_at_ms));
        }
        let own: Vec<_> = self
            .visits
            .iter()
            .map(|(id, _)| id)
            .chain([&id])
            .map(ToString::to_string)
            .collect();
        let others = verdict
            .purchases
            .iter()
            .filter(|it| !it.awaits_confirmation && !own.contains(&it.request_id));
        let others: Vec<_> = others
            .filter_map(|it| {
                Some((
                    self.measured(&SaleLine::of_purchase(it)),
                    unix_ms(it.sold_at.as_ref()?)?,
                ))
            })
            .collect();
        visit
            .allowances
            .iter_mut()
            .for_each(|it| it.leave_to(&others));
        // It must outlast the answer that it replaces.
        let ends = visit.allowances.iter().filter_map(|it| it.until_ms);
        visit.until_ms = ends
            .chain(self.last_answer().map(|it| it.until_ms))
            .fold(visit.until_ms, i64::max);
        visit.is_blocked = self.is_card && verdict.detail() == DenialDetail::CardNotValid;
        let (purchases, standings, allowances) = Default::default();
        visit.verdict = Some(Box::new(Verdict {
            purchases,
            standings,
            allowances,
            ..verdict.clone()
        }));
        Some(visit)
    }

    /// The visits that another terminal or an operator has settled or undone, as a verdict shows them.
    pub(crate) fn changed_elsewhere(&self, verdict: &Verdict) -> Vec<(RequestId, Visit)> {
        let is_recorded = |id: RequestId| {
            !self.slips.waits(id) && self.slips.find(id).is_none_or(Entry::is_accepted)
        };
        let recorded = self
            .visits
            .iter()
            .filter(|(id, it)| !it.lines.is_empty() && is_recorded(*id));
        let changed = recorded.filter_map(|(id, visit)| {
            let kept = match listed(verdict, *id) {
                Some(it) if it.settled_at.is_some() && visit.granted.is_empty() => {
                    SaleLine::of_messages(&it.lines)
                }
                None if would_list(verdict, visit.at_ms) => Vec::new(),
                _ => return None,
            };
            Some((*id, visit.lowered_to(&kept)))
        });
        changed.collect()
    }

    /// The visits to store when another terminal's sale becomes this one's: its own, and then the answers that have counted it among
    /// the sales of others.
    pub(crate) fn taking_over(&self, open: &OpenSale) -> Vec<(RequestId, Visit)> {
        let own = self.visit(&open.lines, open.at_ms);
        let lines = self.measured(&open.lines);
        let mut changed = vec![(open.sale, own)];
        for (id, visit) in self.visits.iter().filter(|(_, it)| it.at_ms >= open.at_ms) {
            let mut visit = (*visit).clone();
            visit
                .allowances
                .iter_mut()
                .for_each(|it| it.add_back(&lines, open.at_ms));
            changed.push((*id, visit));
        }
        changed
    }

    /// Lines in the steps of their products.
    fn measured(&self, lines: &[SaleLine]) -> Vec<Measured> {
        goods::measured(lines, self.slips.described(self.program)).unwrap_or_default()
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

    /// What the customer has kept of a visit.
    fn standing(&self, sale: RequestId, visit: &'a Visit) -> &'a [Line] {
        let was_made = !visit.is_on_paper || self.slips.find(sale).is_some();
        if was_made && !self.slips.is_taken_back(sale) {
            &visit.lines
        } else {
            &[]
        }
    }

    /// What a verdict of `at_ms` has counted of a visit. It lists only the sales of one window; for others, the journal tells.
    fn in_ledger<'v>(
        &'v self,
        sale: RequestId,
        visit: &'a Visit,
        verdict: &'v Verdict,
        at_ms: i64,
    ) -> Option<&'v [Line]> {
        if let Some(purchase) = listed(verdict, sale) {
            let lines = if purchase.lines.is_empty() {
                &visit.lines
            } else {
                &purchase.lines
            };
            return (!purchase.awaits_confirmation).then_some(lines);
        }
        let settlement = self.slips.settlement(sale);
        let slip_waits = self.slips.waits(sale);
        if (slip_waits && visit.is_on_paper) || visit.at_ms > at_ms {
            None
        } else if slip_waits || settlement.is_some_and(|it| it.answer.is_none()) {
            Some(&visit.granted)
        } else if self.slips.stored_void(sale).is_some() {
            Some(&visit.lines)
        } else {
            Some(self.standing(sale, visit))
        }
    }
}

fn listed(verdict: &Verdict, sale: RequestId) -> Option<&Purchase> {
    let id = sale.to_string();
    verdict.purchases.iter().find(|it| it.request_id == id)
}

/// Whether a verdict lists every sale of this time that counts.
fn would_list(verdict: &Verdict, sold_at_ms: i64) -> bool {
    let [Some(start_ms), Some(now_ms)] =
        [&verdict.window_start, &verdict.decided_at].map(|it| unix_ms(it.as_ref()?))
    else {
        return false;
    };
    (start_ms.max(now_ms - LISTED_MS)..now_ms).contains(&sold_at_ms)
        && verdict.purchases.len() < SALES_KEPT_MAX
}
