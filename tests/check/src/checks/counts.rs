//! Counts the sales that clients know of, and compares them with the last list of each citizen.

use quorate_proto::outcome::SlipResult;

use super::{answers, violation};
use crate::{
    case::{Case, Request, is_answered_read},
    facts::Totals,
    history::{Call, Reply},
    report::{Check, Report, Violation},
};

/// Sums over citizens.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Counts {
    pub(crate) citizens: usize,
    pub(crate) operations: usize,
    /// Sales that clients know to be recorded.
    pub(crate) receipts: Totals,
    pub(crate) denials: u64,
    pub(crate) slips_over_quota: u64,
    pub(crate) unknown: u64,
    pub(crate) not_done: u64,
    /// The outcome of a request is still unknown: the cluster may count more than the clients.
    pub(crate) open: bool,
    /// A sale was recorded, but it is unknown whether online or on paper.
    pub(crate) either: bool,
}

impl Counts {
    pub(crate) fn add(&mut self, case: &Case<'_>) {
        self.citizens += 1;
        for (_, record) in case.records {
            self.unknown += u64::from(matches!(record.reply, Reply::Unknown { .. }));
            self.not_done += u64::from(matches!(record.reply, Reply::NotDone { .. }));
            self.operations += usize::from(is_answered_read(record));
        }
        for request in case.decisions() {
            self.operations += usize::from(request.is_operation());
            let Some((_, told)) = request.answer else {
                self.open |= request.maybe_done && !answers::resolved_by_slip(case, request);
                continue;
            };
            // A slip that repeats an online sale is that sale, even if the online answer was lost.
            let online = case.sale_requests(request.id).iter();
            let mut online = online.filter(|other| matches!(other.call, Call::Sell { .. }));
            let repeats = online.next().map(|sale| match sale.verdict() {
                Some(verdict) => verdict.granted(),
                None => sale.maybe_done && !request.fresh,
            });
            let receipts = &mut self.receipts;
            match (request.call, &told.reply) {
                (Call::Sell { quantity, .. }, Reply::Verdict(verdict)) if verdict.granted() => {
                    receipts.grants += 1;
                    receipts.units_granted += u64::from(*quantity);
                }
                (Call::Sell { .. }, Reply::Verdict(_)) => self.denials += 1,
                (Call::Slip { quantity, .. }, Reply::HandedIn(reply))
                    if reply.recorded() && repeats != Some(true) =>
                {
                    receipts.slips += 1;
                    receipts.units_on_slips += u64::from(*quantity);
                    let over = reply.outcome == SlipResult::OverQuotaRecorded;
                    self.slips_over_quota += u64::from(over);
                }
                (Call::Slip { quantity, .. }, Reply::HandedIn(_))
                    if granted_online(case, request) =>
                {
                    self.either |= request.maybe_done;
                    receipts.grants += 1;
                    receipts.units_granted += u64::from(*quantity);
                }
                (Call::Void { .. } | Call::Correct { .. }, Reply::Voided(reply))
                    if reply.voided() =>
                {
                    receipts.voids += 1;
                    receipts.units_voided += u64::from(reply.quantity);
                }
                _ => {}
            }
        }
    }

    pub(crate) fn merge(&mut self, other: &Self) {
        self.citizens += other.citizens;
        self.operations += other.operations;
        let (own, others) = (&mut self.receipts, &other.receipts);
        own.grants += others.grants;
        own.units_granted += others.units_granted;
        own.slips += others.slips;
        own.units_on_slips += others.units_on_slips;
        own.voids += others.voids;
        own.units_voided += others.units_voided;
        self.denials += other.denials;
        self.slips_over_quota += other.slips_over_quota;
        self.unknown += other.unknown;
        self.not_done += other.not_done;
        self.open |= other.open;
        self.either |= other.either;
    }

    pub(crate) fn report(&self, calls: usize) -> Report {
        Report {
            calls,
            operations: self.operations,
            citizens: self.citizens,
            grants: self.receipts.grants,
            units_granted: self.receipts.units_granted,
            denials: self.denials,
            voids: self.receipts.voids,
            units_voided: self.receipts.units_voided,
            slips: self.receipts.slips,
            units_on_slips: self.receipts.units_on_slips,
            slips_over_quota: self.slips_over_quota,
            unknown: self.unknown,
            not_done: self.not_done,
            ..Report::default()
        }
    }
}

/// Whether a duplicate slip shows that an online sale with an unknown outcome was granted.
fn granted_online(case: &Case<'_>, slip: &Request<'_>) -> bool {
    let same = case.sale_requests(slip.id).iter();
    let mut sales = same.filter(|other| matches!(other.call, Call::Sell { .. }));
    !slip.fresh && sales.any(|sale| sale.answer.is_none() && sale.maybe_done)
}

/// The units in the last list are the recorded units less the undone ones.
pub(crate) fn conserved(case: &Case<'_>) -> Option<Violation> {
    let (list, purchases) = answers::last_list(case)?;
    let mut counts = Counts::default();
    counts.add(case);
    if counts.open {
        return None;
    }
    let Totals {
        units_granted,
        units_on_slips,
        units_voided,
        ..
    } = counts.receipts;
    let receipts = (units_granted + units_on_slips).checked_sub(units_voided);
    let kept = purchases.iter().filter(|sale| !sale.voided);
    let ledger: u64 = kept.map(|sale| u64::from(sale.quantity)).sum();
    if receipts == Some(ledger) {
        return None;
    }
    let why = format!(
        "the ledger has {ledger} units, the clients {units_granted} granted + {units_on_slips} on paper - {units_voided} undone"
    );
    Some(violation(
        Check::Conservation,
        Some(case.citizen),
        [list],
        why,
    ))
}
