//! Finds the lines of a list that were recorded before: as they are, by an earlier release, or in another form.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap, HashSet},
    sync::Once,
};

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use indicatif::ProgressBar;
use quorate_client::{Outage, PaperSale, RationClient, ReadError, SaleLine, Terminal};
use quorate_common::{
    context::CliContext,
    ui::{show, time},
};
use quorate_proto::{
    ids::RequestId,
    quantity::Amount,
    status::ErrorReason,
    time::{instant, timestamp},
    v1::{CardUse, ListSalesRequest, ListSalesResponse, Purchase},
};
use quorate_tables::{
    Sheets,
    paper_list::{Basket, Line, Typos},
};
use quorate_terminal::Slips;

use super::{
    UploadArgs, corrected_lines,
    list_baskets::{ListBaskets, Recorded},
    pump_sales::{self, PumpSale},
    report::LeftOut,
    same_sale::{self, Listed},
};
use crate::counter::terminal::uploaded_lines::UploadedLine;

/// Persons whose earlier sales are read at once: enough to hide the latency, few enough to leave room for customers.
const LISTS_AT_ONCE: usize = 8;

const HOW_TO_UNDO: &str = "undo the recorded sale first: `quorate void` on its day or that of its upload, `quorate admin correct` later or if a pump was authorised on an earlier day, `quorate admin large-sale reject` if it awaits confirmation";

/// What the ledger has of a line.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Found {
    Nothing,
    /// The line: under the request id that it has now, or in a basket.
    Itself,
    /// A reason to hold it back, such as a sale that it may repeat.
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
    /// `None`: a sale of this program has only one product.
    baskets: Option<ListBaskets>,
    /// The visits that `--yes-for` names.
    confirmed: BTreeSet<u64>,
    /// The undone sales that the look-ups or a dry run's journal have shown.
    undone: HashSet<RequestId>,
    limit_explained: Once,
}

impl<'a> EarlierSales<'a> {
    /// A line that this terminal has uploaded under a former request id gets that id again.
    pub(super) fn new(
        before: &[UploadedLine],
        lines: &mut [Line],
        baskets: Option<ListBaskets>,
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
        let mut this = Self {
            args,
            terminal,
            context,
            uploaded,
            listed,
            settled,
            baskets,
            confirmed: BTreeSet::new(),
            undone: HashSet::new(),
            limit_explained: Once::new(),
        };
        this.remember_baskets(before, lines);
        this
    }

    /// Takes these visits for sales of their own, even if they seem to be recorded.
    pub(super) fn with_confirmed(self, confirmed: BTreeSet<u64>) -> Self {
        Self { confirmed, ..self }
    }

    /// Whether the user has said that this line is a sale of its own.
    fn is_confirmed(&self, line: &Line) -> bool {
        self.confirmed.contains(&line.visit)
    }

    /// A line counts as uploaded only if the list still has the rest of its basket, without which the slip cannot be sent again.
    fn remember_baskets(&mut self, before: &[UploadedLine], lines: &[Line]) {
        let in_baskets = before.iter().filter_map(|it| {
            let basket = RequestId::parse(it.basket.as_ref()?).ok()?;
            Some((RequestId::parse(&it.request_id).ok()?, basket))
        });
        let in_baskets: HashMap<_, _> = in_baskets.collect();
        let mut by_basket = BTreeMap::<_, Vec<_>>::new();
        for line in lines {
            if let Some(basket) = in_baskets.get(&line.sale.request_id) {
                by_basket.entry(*basket).or_default().push(line);
            }
        }
        for (basket, lines) in by_basket {
            let baskets = self.baskets.as_mut();
            if !baskets.is_some_and(|it| it.remember(basket, &lines)) {
                for line in lines {
                    self.uploaded.remove(&line.sale.request_id);
                }
            }
        }
    }

    /// Takes a line for recorded only if this journal has settled it under the cluster's present history. A dry run then looks
    /// the others up. An upload need not, because it sends every line.
    pub(super) fn with_journal(mut self, kept: &Slips) -> Self {
        let sales = self.uploaded.iter().map(|id| self.recorded_as(*id));
        self.undone = sales.filter(|id| kept.undo(*id).is_some()).collect();
        if self.terminal.history().id.is_some() {
            let is_current = kept.history() == self.terminal.history().id;
            let is_settled = |id: RequestId| kept.find(id).is_some() && !kept.waits(id);
            let uploaded = self.uploaded.iter().copied();
            let confirmed = uploaded.filter(|id| is_current && is_settled(self.recorded_as(*id)));
            self.uploaded = confirmed.collect();
        }
        self
    }

    /// Takes out the lines about which the cluster cannot tell: those that are typed twice, those that replace one of an earlier
    /// upload from this terminal, perhaps with a corrected ID, and those that may repeat a slip that waits here.
    pub(super) fn hold_back_known(
        &self,
        before: &[UploadedLine],
        typos: &Typos,
        slips: &Slips,
        lines: &mut Vec<Line>,
        left_out: &mut LeftOut,
    ) {
        let as_uploaded = |line: &Line| {
            let known = ids(line).find(|id| self.uploaded.contains(id));
            UploadedLine {
                request_id: known.unwrap_or(line.sale.request_id).to_string(),
                ..UploadedLine::from(&line.sale)
            }
        };
        let listed: Vec<_> = lines.iter().map(|it| (it, as_uploaded(it))).collect();
        let corrections = corrected_lines::find(before, &listed, typos, &self.context.time_zone);
        let corrected = lines
            .iter()
            .filter(|it| corrections.contains_key(&it.number));
        let corrected: HashMap<_, _> = corrected.map(|it| (it.visit, it.number)).collect();
        let by = self.terminal.identity();
        let day = |at| Some(self.context.time_zone.to_datetime(instant(at)?).date());
        let waiting_days = slips.open().filter_map(|slip| day(slip.message().sold_at));
        let waiting_days: HashSet<_> = waiting_days.collect();
        let has_waiting_slip = |Line { sale, .. }: &Line| {
            // Only the ledger knows whose a card is, so a slip of the same day may be that of any buyer.
            let program = slips.summary(sale.sale.program);
            let has_cards = program.is_some_and(|it| it.cards() != CardUse::Unspecified);
            let sold_on = day(Some(timestamp(sale.sold_at_ms)));
            slips.waiting() > 0 && slips.has_waiting_slip_of(&sale.sale, by)
                || has_cards && sold_on.is_some_and(|day| waiting_days.contains(&day))
        };
        lines.retain_mut(|line| {
            if self.is_confirmed(line) {
                return true;
            }
            let in_visit = corrected.get(&line.visit).copied();
            line.left_out_of_visit = line.left_out_of_visit.or(in_visit);
            let message = match (corrections.get(&line.number), line.repeats) {
                (Some(old), _) => format!(
                    "{}, but this terminal has uploaded another line of that time, perhaps with a mistyped ID (request {}). \
                     If this line is a correction, {HOW_TO_UNDO}. Then, or if both were sold, upload again with --yes-for LINE",
                    self.in_words(line),
                    old.sale_id(),
                ),
                (None, Some(first)) if !self.is_uploaded(line) => format!(
                    "it is the same as {}. If it was typed twice, delete it. If both were sold, upload again with --yes-for LINE",
                    left_out.sheets.line(first),
                ),
                _ if !self.is_uploaded(line) && has_waiting_slip(line) => format!(
                    "{}, but this terminal has a waiting slip that may be this sale. Settle any open sale, run \
                     `quorate terminal hand-in`, and upload the list again",
                    self.in_words(line),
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

    /// Whether the line's sale is known to be undone.
    pub(super) fn is_undone(&self, line: &Line) -> bool {
        self.undone.contains(&self.slip_id(line))
    }

    /// The sale with `or_less` that the line settles.
    pub(super) fn settled_by(&self, line: &Line) -> Option<RequestId> {
        self.settled.get(&line.sale.request_id).copied()
    }

    /// The basket in which the line is recorded, or will be.
    pub(super) fn basket_of(&self, line: &Line) -> Option<&Basket> {
        self.baskets.as_ref()?.of(line.sale.request_id)
    }

    /// The request id of the line's slip.
    pub(super) fn slip_id(&self, line: &Line) -> RequestId {
        self.recorded_as(line.sale.request_id)
    }

    fn recorded_as(&self, line: RequestId) -> RequestId {
        let basket = self.baskets.as_ref().and_then(|it| it.of(line));
        let settled = self.settled.get(&line).copied();
        basket.map(|it| it.request_id).or(settled).unwrap_or(line)
    }

    /// Whether the visit has a line that this terminal has not recorded.
    pub(super) fn needs_look_up(&self, visit: &[Line]) -> bool {
        !visit.iter().all(|line| self.is_uploaded(line))
    }

    /// What the ledger has of each line of these visits, by its number. A line that is there under a former request id gets that
    /// id again, and the new lines of a visit get their basket.
    pub(super) async fn look_up(
        &mut self,
        visits: Vec<&mut [Line]>,
        sheets: &Sheets,
        bar: &ProgressBar,
    ) -> Result<BTreeMap<u64, Found>, ReadError> {
        let reads: Vec<_> = visits
            .iter()
            .map(|visit| self.purchases(&visit[0].sale, bar))
            .collect();
        let answers: Vec<_> = stream::iter(reads)
            .buffered(LISTS_AT_ONCE)
            .try_collect()
            .await?;
        // In the order of the lines, so that the same one settles an open sale in every upload.
        let compared = visits.into_iter().zip(answers);
        Ok(compared
            .flat_map(|(visit, sales)| self.compare_visit(visit, &sales, sheets))
            .collect())
    }

    /// Gives a visit the baskets that it gets if the ledger has nothing of it.
    pub(super) fn assume_new(&mut self, visit: &[Line]) {
        let new = visit.iter().filter(|line| !self.is_uploaded(line));
        let new: Vec<_> = new.filter(|line| self.basket_of(line).is_none()).collect();
        if let Some(baskets) = self.baskets.as_mut().filter(|_| !new.is_empty()) {
            baskets.pack(&new, new.len() < visit.len());
        }
    }

    /// What the report should say about the visits that were compared.
    pub(super) fn notes(&self, sheets: &Sheets) -> Vec<String> {
        let baskets = self.baskets.as_ref();
        baskets.map(|it| it.notes(sheets)).unwrap_or_default()
    }

    /// What this site has sold to the buyer of a line. Waits while the device's budget of look-ups is used up.
    async fn purchases(
        &self,
        PaperSale { sale, .. }: &PaperSale,
        bar: &ProgressBar,
    ) -> Result<ListSalesResponse, ReadError> {
        let explain = || {
            tracing::warn!(
                "the gateway limits how many people a device looks up without recording a sale, so checking a person now takes \
                 about a second"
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
                // The slip is rejected for the same reason, which is then reported.
                Err(ReadError::Rejected(_)) => return Ok(ListSalesResponse::default()),
                Err(ReadError::Unavailable(Outage {
                    reason: Some(ErrorReason::TooManyLookups),
                    retry_after: Some(wait),
                    ..
                })) => {
                    self.limit_explained.call_once(|| bar.suspend(explain));
                    self.context.env.sleep(wait).await;
                }
                listed => return listed,
            }
        }
    }

    fn compare_visit(
        &mut self,
        visit: &mut [Line],
        sales: &ListSalesResponse,
        sheets: &Sheets,
    ) -> BTreeMap<u64, Found> {
        let (purchases, listed) = (&sales.purchases, &self.listed);
        let undone = purchases.iter().filter(|sale| sale.voided_at.is_some());
        self.undone.extend(undone.filter_map(id_of));
        let recorded = self.baskets.as_mut().map_or_else(Vec::new, |baskets| {
            baskets.find_recorded(visit, purchases, |line| listed.contains(&line))
        });
        let goods: Vec<_> = visit.iter().map(goods_of).collect();
        let compare = |line: &mut Line| {
            (
                line.number,
                self.compare(line, &goods, &recorded, purchases),
            )
        };
        let mut found: BTreeMap<_, _> = visit.iter_mut().map(compare).collect();
        let is_new = |line: &&Line| {
            found[&line.number] == Found::Nothing && self.slip_id(line) == line.sale.request_id
        };
        let new: Vec<_> = visit.iter().filter(is_new).collect();
        let is_counted = |sale: &Purchase| {
            let has_line = |line: &Line| id_of(sale) == Some(self.slip_id(line));
            sale.voided_at.is_none() && visit.iter().any(has_line)
        };
        let (has_more, is_confirmed) = (
            purchases.iter().any(is_counted),
            self.is_confirmed(&visit[0]),
        );
        let Some(baskets) = self.baskets.as_mut().filter(|_| !new.is_empty()) else {
            return found;
        };
        if baskets.keep_undone(&new, &recorded) {
            found.extend(new.iter().map(|line| (line.number, Found::Itself)));
            return found;
        }
        let doubt = baskets.doubt(&new, sales);
        let objection = doubt.or_else(|| baskets.objection(&new, sheets));
        if let Some(why) = objection.filter(|_| !is_confirmed) {
            found.extend(new.iter().map(|it| (it.number, Found::Other(why.clone()))));
        } else {
            baskets.pack(&new, has_more);
        }
        found
    }

    /// `visit` has the goods of all lines of the line's visit, and `baskets` those of its baskets that the ledger has.
    fn compare(
        &mut self,
        line: &mut Line,
        visit: &[SaleLine],
        baskets: &[Recorded],
        purchases: &[Purchase],
    ) -> Found {
        // What this terminal has uploaded is sent again as it was, unless the ledger has undone its basket.
        let in_ledger = baskets.iter().any(|it| it.has(line));
        match (self.basket_of(line).is_some(), in_ledger) {
            (true, true) => return Found::Itself,
            (_, false) if self.is_uploaded(line) => return Found::Itself,
            (true, false) => return Found::Nothing,
            (false, _) => {}
        }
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
        let zone = &self.context.time_zone;
        let listed = Listed {
            goods: goods_of(line),
            visit,
            sold_at_ms: line.sale.sold_at_ms,
        };
        let is_other = |known: &&Purchase| {
            let mut sold = SaleLine::of_purchase(known).into_iter();
            known.voided_at.is_none()
                && !self.is_taken(known, line)
                && sold.any(|it| self.is_in_scope(it))
                && same_sale::may_be(&listed, known, zone)
                && !self.is_listed(known, line)
        };
        let other = purchases
            .iter()
            .find(is_other)
            .filter(|_| !self.is_confirmed(line));
        other.map_or(Found::Nothing, |other| {
            Found::Other(format!(
                "{}, but this site has recorded {} on {} for the same person (request {}). If both were sold, upload again with \
                 --yes-for LINE. If this line is a correction, {HOW_TO_UNDO}",
                self.in_words(line),
                in_words(other),
                time::short(other.sold_at, zone),
                other.request_id,
            ))
        })
    }

    /// Whether the list has every line of this sale to the buyer of `line`.
    fn is_listed(&self, sale: &Purchase, line: &Line) -> bool {
        let baskets = self.baskets.as_ref();
        let Some(basket) = baskets.and_then(|it| it.of_purchase(sale, line)) else {
            return id_of(sale).is_some_and(|id| self.listed.contains(&id));
        };
        let mut lines = basket.lines.iter();
        lines.all(|(id, goods)| self.listed.contains(id) || !self.is_in_scope(*goods))
    }

    /// With `--product`, the list says nothing about other products.
    fn is_in_scope(&self, goods: SaleLine) -> bool {
        self.args.product.is_none() || goods.product == self.args.product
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
        (!self.is_confirmed(line)).then(|| {
            Found::Other(format!(
                "{}, but this site has {what} {} on {} for the same person (request {}). {advice}. If both were sold, upload \
                 again with --yes-for LINE",
                self.in_words(line),
                in_words(sale),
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

    fn in_words(&self, line: &Line) -> String {
        let sold_at = time::short(timestamp(line.sale.sold_at_ms), &self.context.time_zone);
        let goods = goods_of(line).to_message();
        format!("{} {} on {sold_at}", goods.quantity, goods.product)
    }
}

/// Such as "2.5+1 rice+oil".
fn in_words(sale: &Purchase) -> String {
    let quantities = show::quantities(&sale.lines, sale.quantity);
    format!(
        "{quantities} {}",
        show::products(&sale.lines, &sale.product)
    )
}

fn id_of(purchase: &Purchase) -> Option<RequestId> {
    RequestId::parse(&purchase.request_id).ok()
}

/// The request id of a line, then its former ones.
fn ids(line: &Line) -> impl Iterator<Item = RequestId> {
    let former = line.former_ids.iter().copied();
    [line.sale.request_id].into_iter().chain(former)
}

/// Also if the program takes no lines.
fn goods_of(line: &Line) -> SaleLine {
    let sale = &line.sale.sale;
    let whole = || SaleLine::new(sale.product, Amount::whole(sale.quantity));
    line.exact.unwrap_or_else(whole)
}
