//! Finds the lines of a list that were recorded before: as they are, by an earlier release, or in another form.

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    sync::Once,
};

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use indicatif::ProgressBar;
use jiff::{SignedDuration, Timestamp, tz::TimeZone};
use quorate_client::{Outage, PaperSale, RationClient, ReadError, SaleLine, Terminal};
use quorate_common::{
    context::CliContext,
    ui::{show, time},
};
use quorate_proto::{
    ids::RequestId,
    status::ErrorReason,
    time::{instant, timestamp},
    v1::{ListSalesRequest, Purchase, SaleKind},
};
use quorate_tables::paper_list::Line;
use quorate_terminal::Slips;

use super::{
    UploadArgs,
    pump_sales::{self, PumpSale},
    report::LeftOut,
};
use crate::counter::terminal::uploaded_lines::{self, UploadedLine};

/// Persons whose earlier sales are read at once: enough to hide the latency, few enough to leave room for customers.
const LISTS_AT_ONCE: usize = 8;

/// How far the time on a list may be from that of the same sale in the ledger.
const WRITTEN_WITHIN: SignedDuration = SignedDuration::from_mins(15);

const HOW_TO_UNDO: &str = "undo the recorded sale first: `quorate void` on its day or that of its upload, `quorate admin correct` later or if a pump was authorised on an earlier day";

/// What the ledger has of a line.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Found {
    Nothing,
    /// The line, under the request id that it has now.
    Itself,
    /// A sale that it may repeat; the text describes both.
    Other(String),
}

/// Compares the lines of one list with earlier sales.
pub(super) struct EarlierSales<'a> {
    args: &'a UploadArgs,
    terminal: &'a Terminal,
    context: &'a CliContext,
    /// The lines that this terminal has uploaded.
    uploaded: HashSet<RequestId>,
    /// The ids of the list's lines, also the former ones.
    listed: HashSet<RequestId>,
    /// The sales with `or_less` that lines of this list settle, by the id of the line.
    settled: HashMap<RequestId, RequestId>,
    limit_explained: Once,
}

impl<'a> EarlierSales<'a> {
    /// A line that this terminal has uploaded under a former request id gets that id again.
    pub(super) fn new(
        before: &[UploadedLine],
        lines: &mut [Line],
        args: &'a UploadArgs,
        terminal: &'a Terminal,
        context: &'a CliContext,
    ) -> Self {
        let uploaded = before.iter().map(|it| RequestId::parse(&it.request_id));
        let uploaded: HashSet<_> = uploaded.flatten().collect();
        let listed: HashSet<_> = lines.iter().flat_map(ids).collect();
        let settled = before.iter().filter_map(|it| {
            let sale = RequestId::parse(it.settles.as_ref()?).ok()?;
            Some((RequestId::parse(&it.request_id).ok()?, sale))
        });
        let settled = settled.filter(|(line, _)| listed.contains(line)).collect();
        for line in lines.iter_mut().filter(|line| !line.sale_has_changed) {
            let known = ids(line).find(|id| uploaded.contains(id));
            line.sale.request_id = known.unwrap_or(line.sale.request_id);
        }
        Self {
            args,
            terminal,
            context,
            uploaded,
            listed,
            settled,
            limit_explained: Once::new(),
        }
    }

    /// Takes a line for recorded only if this journal has settled it under the cluster's present history. A dry run then looks
    /// the others up. An upload need not, because it sends every line.
    pub(super) fn with_journal(mut self, kept: &Slips) -> Self {
        if self.terminal.history().id.is_some() {
            let is_current = kept.history() == self.terminal.history().id;
            let is_settled = |id: &RequestId| kept.find(*id).is_some() && !kept.waits(*id);
            self.uploaded
                .retain(|id| is_current && is_settled(self.settled.get(id).unwrap_or(id)));
        }
        self
    }

    /// Takes out the lines that are typed twice, and those that replace one of an earlier upload from this terminal. The ID may
    /// have been corrected, so the cluster cannot tell.
    pub(super) fn hold_back_known(
        &self,
        before: &[UploadedLine],
        lines: &mut Vec<Line>,
        left_out: &mut LeftOut,
    ) {
        if self.args.yes {
            return;
        }
        let as_uploaded = |line: &Line| {
            let known = ids(line).find(|id| self.uploaded.contains(id));
            let uploaded = UploadedLine {
                request_id: known.unwrap_or(line.sale.request_id).to_string(),
                ..UploadedLine::from(&line.sale)
            };
            (line.number, uploaded)
        };
        let listed: Vec<_> = lines.iter().map(as_uploaded).collect();
        let corrections = uploaded_lines::corrections(before, &listed);
        lines.retain(|line| {
            let message = match (corrections.get(&line.number), line.repeats) {
                (Some(old), _) => format!(
                    "{}, but this list was uploaded before with another line of that time: {} (request {}). If this line is a \
                     correction, {HOW_TO_UNDO}. Then, or if both were sold, upload again with --yes",
                    self.in_words(line),
                    show::units(old.quantity),
                    old.request_id,
                ),
                (None, Some(first)) if !self.is_uploaded(line) => format!(
                    "it is the same as {}. If it was typed twice, delete it. If both were sold, upload again with --yes",
                    left_out.sheets.line(first),
                ),
                _ => return true,
            };
            left_out.hold_back(line.number, &message);
            false
        });
    }

    /// Whether this terminal has recorded the line.
    pub(super) fn is_uploaded(&self, line: &Line) -> bool {
        self.uploaded.contains(&line.sale.request_id)
    }

    /// The sale with `or_less` that the line settles.
    pub(super) fn settled_by(&self, line: &Line) -> Option<RequestId> {
        self.settled.get(&line.sale.request_id).copied()
    }

    /// The request id of the line's slip.
    pub(super) fn slip_id(&self, line: &Line) -> RequestId {
        self.settled_by(line).unwrap_or(line.sale.request_id)
    }

    /// With `--yes`, the request id alone keeps a line from counting twice, unless an earlier release gave it another.
    pub(super) fn needs_look_up(&self, line: &Line) -> bool {
        !self.is_uploaded(line) && (!self.args.yes || self.args.settle || line.id_has_changed)
    }

    /// What the ledger has of each line, by its number. A line that is there under a former request id gets that id again.
    pub(super) async fn look_up(
        &mut self,
        lines: Vec<&mut Line>,
        bar: &ProgressBar,
    ) -> Result<BTreeMap<u64, Found>, ReadError> {
        let reads: Vec<_> = lines
            .iter()
            .map(|line| self.purchases(&line.sale, bar))
            .collect();
        let purchases: Vec<_> = stream::iter(reads)
            .buffered(LISTS_AT_ONCE)
            .try_collect()
            .await?;
        // In the order of the lines, so that the same one settles an open sale in every upload.
        let compared = lines.into_iter().zip(purchases);
        Ok(compared
            .map(|(line, purchases)| (line.number, self.compare(line, &purchases)))
            .collect())
    }

    /// What this site has sold to the buyer of a line. Waits while the device's budget of look-ups is used up.
    async fn purchases(
        &self,
        PaperSale { sale, .. }: &PaperSale,
        bar: &ProgressBar,
    ) -> Result<Vec<Purchase>, ReadError> {
        let explain = || {
            tracing::warn!(
                "the gateway limits how many people a device looks up without recording a sale, so checking a line now takes \
                 about a second; --yes uploads without the check for corrected lines"
            );
        };
        loop {
            let request = ListSalesRequest {
                citizen: Some(sale.citizen.to_message()),
                program: sale.program.to_string(),
                for_paper_list: true,
            };
            let (method, time_limit) = (RationClient::list_sales, self.context.time_limit);
            match self.terminal.read(request, method, time_limit).await {
                Ok(mut listed) => {
                    // A gateway of an earlier release lists all sites.
                    listed.purchases.retain(|purchase| purchase.own_site);
                    return Ok(listed.purchases);
                }
                // The slip is rejected for the same reason, which is then reported.
                Err(ReadError::Rejected(_)) => return Ok(Vec::new()),
                Err(ReadError::Unavailable(Outage {
                    reason: Some(ErrorReason::TooManyLookups),
                    retry_after: Some(wait),
                    ..
                })) => {
                    self.limit_explained.call_once(|| bar.suspend(explain));
                    self.context.env.sleep(wait).await;
                }
                Err(error) => return Err(error),
            }
        }
    }

    fn compare(&mut self, line: &mut Line, purchases: &[Purchase]) -> Found {
        let recorded = |id| Some((id, purchases.iter().find(|it| id_of(it) == Some(id))?));
        let same_line = ids(line).find_map(recorded);
        match same_line {
            Some((id, _)) if id == line.sale.request_id || !line.sale_has_changed => {
                line.sale.request_id = id;
                return Found::Itself;
            }
            Some((id, former)) if former.voided_at.is_none() => {
                return Found::Other(format!(
                    "this line is recorded without its product or ground, as an earlier release would read it (request {id}). To record \
                     it with them, {HOW_TO_UNDO}. If it is another sale, give it another time"
                ));
            }
            _ => {}
        }
        if let Some(found) = self.compare_with_pumps(line, purchases) {
            return found;
        }
        let (sale, zone) = (&line.sale, &self.context.time_zone);
        let is_other = |known: &&Purchase| {
            known.voided_at.is_none()
                && !id_of(known).is_some_and(|id| self.listed.contains(&id))
                && !self.is_taken(known, line)
                && self
                    .args
                    .product
                    .is_none_or(|it| known.product == it.as_str())
                && may_be_same_sale(known, sale.sold_at_ms, sale.sale.quantity, zone)
        };
        let other = purchases.iter().find(is_other).filter(|_| !self.args.yes);
        other.map_or(Found::Nothing, |other| {
            Found::Other(format!(
                "{}, but this site has recorded {} on {} for the same person (request {}). If both were sold, upload again with \
                 --yes. If this line is a correction, {HOW_TO_UNDO}",
                self.in_words(line),
                match &other.lines[..] {
                    [] => show::units(other.quantity),
                    lines => format!("{} {}", show::quantities(lines, 0), show::products(lines, "")),
                },
                time::short(other.sold_at, zone),
                other.request_id,
            ))
        })
    }

    /// `None`: the line is not taken for what was handed over of a sale with `or_less`.
    fn compare_with_pumps(&mut self, line: &Line, purchases: &[Purchase]) -> Option<Found> {
        let free = purchases.iter().filter(|it| !self.is_taken(it, line));
        let (state, sale) = pump_sales::find(line.exact?, line.sale.sold_at_ms, free)?;
        let may_settle = self.args.settle || self.settled_by(line).is_some();
        if may_settle && state != PumpSale::SettledOtherwise {
            self.settled.insert(line.sale.request_id, id_of(sale)?);
            return Some(if state == PumpSale::Open {
                Found::Nothing
            } else {
                Found::Itself
            });
        }
        let (what, advice) = match state {
            PumpSale::Open => (
                "an open sale of up to",
                "If this line is what was handed over of it, upload again with --settle".to_owned(),
            ),
            PumpSale::SettledAlike => (
                "a sale that was settled with",
                "If this line is that sale, it is recorded: delete it".to_owned(),
            ),
            PumpSale::SettledOtherwise => (
                "a sale that was settled with",
                format!("If this line is a correction, {HOW_TO_UNDO}"),
            ),
        };
        (!self.args.yes).then(|| {
            Found::Other(format!(
                "{}, but this site has {what} {} {} on {} for the same person (request {}). {advice}. If both were sold, upload \
                 again with --yes",
                self.in_words(line),
                show::quantities(&sale.lines, 0),
                sale.product,
                time::short(sale.sold_at, &self.context.time_zone),
                sale.request_id,
            ))
        })
    }

    /// Whether another line of the list settles this sale.
    fn is_taken(&self, sale: &Purchase, line: &Line) -> bool {
        let id = id_of(sale);
        id != self.settled_by(line) && self.settled.values().any(|it| Some(*it) == id)
    }

    fn in_words(&self, Line { sale, exact, .. }: &Line) -> String {
        let sold_at = time::short(timestamp(sale.sold_at_ms), &self.context.time_zone);
        match exact.map(SaleLine::to_message) {
            Some(line) => format!("{} {} on {sold_at}", line.quantity, line.product),
            None => format!("{} on {sold_at}", show::units(sale.sale.quantity)),
        }
    }
}

fn id_of(purchase: &Purchase) -> Option<RequestId> {
    RequestId::parse(&purchase.request_id).ok()
}

/// The request id of a line, then its former ones.
fn ids(line: &Line) -> impl Iterator<Item = RequestId> {
    let former = line.former_ids.iter().copied();
    [line.sale.request_id].into_iter().chain(former)
}

/// Whether a line may be this sale of the same site to the same person: corrected, or written down although it was recorded.
fn may_be_same_sale(known: &Purchase, sold_at_ms: i64, quantity: u32, zone: &TimeZone) -> bool {
    let (Some(recorded), Ok(listed)) = (
        instant(known.sold_at),
        Timestamp::from_millisecond(sold_at_ms),
    ) else {
        return false;
    };
    let has_quantity = known.quantity == quantity;
    if known.kind() != SaleKind::Paper {
        return has_quantity && listed.duration_since(recorded).abs() <= WRITTEN_WITHIN;
    }
    let [recorded, listed] = [recorded, listed].map(|at| zone.to_datetime(at));
    recorded.date() == listed.date() || (has_quantity && recorded.time() == listed.time())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_corrected_date_and_a_sale_that_was_made_online_are_recognised() {
        const DAY: i64 = 24 * 60;
        for (kind, minutes_later, quantity, is_same) in [
            (SaleKind::Paper, 300, 1, true),
            (SaleKind::Paper, DAY, 2, true),
            (SaleKind::Paper, DAY + 1, 2, false),
            (SaleKind::Online, -15, 2, true),
            (SaleKind::Online, 16, 2, false),
            (SaleKind::Online, 1, 1, false),
        ] {
            let known = Purchase {
                kind: kind.into(),
                quantity: 2,
                sold_at: Some(timestamp(0)),
                ..Purchase::default()
            };
            let found = may_be_same_sale(&known, minutes_later * 60_000, quantity, &TimeZone::UTC);
            assert_eq!(found, is_same, "{kind:?}, {minutes_later} minutes later");
        }
    }
}
