//! The sales of a journal for which the ledger may differ from what was handed over, until a person acts. Pure.

use std::fmt;

use quorate_proto::{
    ids::RequestId,
    v1::{SettleRefusal, SlipOutcome, VoidRefusal},
};

use crate::{
    resend::Resend,
    settlement::Settlement,
    slips::{Entry, Slips},
    undo::UndoState,
};

/// A sale that needs a person. Its text says what to do.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Problem {
    /// Names the sale.
    pub sale: RequestId,
    /// What is wrong.
    pub kind: ProblemKind,
}

/// Why the ledger may differ from what was handed over.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ProblemKind {
    /// The slip is rejected, for the reason in this text. It may still wait.
    SlipRejected(String),
    /// The slip counts only once an operator has confirmed it.
    AwaitsConfirmation,
    /// The cluster may have lost the slip, which is too old to be recorded again.
    SlipLost,
    /// The ledger keeps a sale that was undone.
    NotUndone(VoidRefusal),
    /// The ledger does not count what the settlement says.
    NotSettled(SettleRefusal),
    /// The sale was undone elsewhere before its slip arrived, so the ledger does not count it.
    UndoneElsewhere,
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.kind {
            ProblemKind::SlipRejected(why) => write!(f, "its slip is rejected: {why}"),
            ProblemKind::AwaitsConfirmation => f.write_str("ask an operator to confirm its slip"),
            ProblemKind::SlipLost => f.write_str("its slip may be lost: tell an operator"),
            ProblemKind::UndoneElsewhere => f.write_str("it was undone elsewhere, and does not count; if the customer has kept the goods, sell them again"),
            // Its text has the advice.
            ProblemKind::NotUndone(why @ VoidRefusal::TooManyToday) => f.write_str(why.text()),
            ProblemKind::NotUndone(why) => write!(f, "{}; ask an operator to undo it", why.text()),
            ProblemKind::NotSettled(why) => {
                write!(f, "{}; ask an operator to correct it", why.text())
            }
        }
    }
}

impl Slips {
    /// The sales that need a person. Each is listed as long as the journal keeps its slip, settlement or void.
    #[must_use]
    pub fn problems(&self) -> Vec<Problem> {
        let of_slips = self.entries().iter().filter_map(|entry| {
            let (sale, kind) = (entry.slip.request_id(), self.slip_problem(entry)?);
            Some(Problem { sale, kind })
        });
        let failed = self.settlements().filter(|it| self.has_failed(it));
        let of_settlements = failed.filter_map(|it| {
            let kind = ProblemKind::NotSettled(it.answer.as_ref()?.refusal());
            let sale = it.sale;
            Some(Problem { sale, kind })
        });
        let refused = self.stored_voids().filter(|(_, void)| !void.waits());
        let of_voids = refused.map(|(sale, void)| Problem {
            sale,
            kind: ProblemKind::NotUndone(void.refusal()),
        });
        of_slips.chain(of_settlements).chain(of_voids).collect()
    }

    /// Whether the ledger has refused a settlement, and counts something else than it says.
    #[must_use]
    pub fn has_failed(&self, settlement: &Settlement) -> bool {
        let own = self.own_sale(settlement.sale);
        let is_own_id = own.is_some_and(|own| settlement.has_id_of(own));
        settlement.is_refused()
            && !settlement.is_needless(is_own_id)
            && !self.is_taken_back(settlement.sale)
    }

    fn slip_problem(&self, entry: &Entry) -> Option<ProblemKind> {
        let sale = entry.slip.request_id();
        match self.undo_state(sale) {
            Some(UndoState::Refused(refusal)) => return Some(ProblemKind::NotUndone(refusal)),
            Some(_) => return None,
            None if self.resend(sale) == Some(Resend::TooOld) => {
                return Some(ProblemKind::SlipLost);
            }
            None => {}
        }
        let answer = &entry.refused.as_ref().or(entry.settled.as_ref())?.answer;
        match answer.outcome() {
            SlipOutcome::Rejected => Some(ProblemKind::SlipRejected(answer.detail.clone())),
            SlipOutcome::AwaitsConfirmation => Some(ProblemKind::AwaitsConfirmation),
            _ => answer.undone_at.map(|_| ProblemKind::UndoneElsewhere),
        }
    }
}
