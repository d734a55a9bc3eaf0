//! Chooses the next request, and remembers what became of earlier ones.

use std::collections::BTreeSet;

use jiff::civil::date;
use quorate_check::extended::Decimal;
use quorate_check::extended::history::{Call, Line, Order, Outcome, Record, Reply, Row};
use quorate_proto::ids::RequestId;

use super::program::{CLASSES, GROUNDS, LARGEST_SALE, PRODUCTS, step};
use crate::load::LoadKind;
use crate::plan::SITES;
use crate::point_of_sale::{REJECTED, request_id};
use crate::prng::Prng;

/// Holders that are hot at the same time.
const HOLDERS: u64 = 4;
/// After this many requests, the next holder becomes hot.
const REQUESTS_PER_HOLDER: u64 = 25;
/// Repeats, settlements and voids are about this many of the latest requests and sales.
const RECENT: usize = 8;
/// Serials of cards are below this.
const SERIALS: u64 = 4;
/// Days by which a slip is late: in the same week, in the week before, and in the month before. No site lists such a sale.
const SLIP_AGES_DAYS: [i64; 4] = [3, 4, 6, 14];
const DAY_MS: i64 = 24 * 60 * 60 * 1000;

/// A call, who makes it, and about whom.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Request {
    /// `None`: an operator.
    pub(super) site: Option<u64>,
    pub(super) holder: u64,
    pub(super) call: Call,
}

/// What all clients know.
pub(super) struct Requests {
    /// Without a final reply, and not under way.
    pub(super) open: Vec<Request>,
    answered: Vec<Request>,
    /// Recorded sales and slips, with the lines that were granted.
    sold: Vec<(Request, Vec<Line>)>,
    /// The ids of all slips. One id has one content.
    slips: BTreeSet<RequestId>,
    /// A correction of the register has no request id, so its repeat would undo a later one. Each holder gets one at most.
    corrected: BTreeSet<u64>,
    count: u64,
    prng: Prng,
}

impl Request {
    pub(super) fn of(record: &Record) -> Self {
        Self {
            site: record.site,
            holder: record.holder,
            call: record.call.clone(),
        }
    }
}

impl Requests {
    pub(super) const fn new(prng: Prng) -> Self {
        Self {
            open: Vec::new(),
            answered: Vec::new(),
            sold: Vec::new(),
            slips: BTreeSet::new(),
            corrected: BTreeSet::new(),
            count: 0,
            prng,
        }
    }

    /// One request, or the rows of an import.
    pub(super) fn next(&mut self, now_ms: i64) -> (LoadKind, Vec<Request>) {
        self.count += 1;
        let first = self.count / REQUESTS_PER_HOLDER;
        let id = request_id(now_ms, self.prng.u64());
        let choice = self.prng.below(100);
        if choice < 4 {
            return (LoadKind::Import, self.import(id, first));
        }
        let earlier = match choice {
            4..22 => self.resolve(now_ms),
            22..30 => recent(&mut self.prng, &self.answered).map(|it| (LoadKind::Repeat, it)),
            30..46 => self.settle(id),
            46..52 => self.settle_by_slip(now_ms),
            52..57 => self.void(id),
            _ => None,
        };
        let (kind, request) = earlier.unwrap_or_else(|| {
            let holder = first + self.prng.below(HOLDERS);
            self.fresh(id, holder, now_ms)
        });
        (kind, vec![request])
    }

    /// Notes the reply to a request.
    pub(super) fn note(&mut self, request: Request, reply: &Reply) {
        if request.call.request().is_none() || self.answered.contains(&request) {
            return;
        }
        if !is_final(reply) {
            self.open.push(request);
            return;
        }
        if let Some((answer, order)) = reply.answer().zip(request.call.order()) {
            let granted = answer.decision.lines.iter().map(|it| (it.0.clone(), it.1));
            let lines = match answer.decision.outcome {
                Outcome::Granted => Some(granted.collect()),
                Outcome::Accepted | Outcome::OverQuotaRecorded => Some(order.lines.clone()),
                _ => None,
            };
            self.sold
                .extend(lines.map(|lines| (request.clone(), lines)));
        }
        self.answered.push(request);
    }

    /// A request that refers to no earlier one.
    fn fresh(&mut self, request: RequestId, holder: u64, now_ms: i64) -> (LoadKind, Request) {
        let site = Some(self.prng.below(SITES));
        let (kind, site, call) = match self.prng.below(100) {
            0..12 => {
                let or_less = self.prng.one_in(2);
                (LoadKind::Check, site, Call::Check(self.order(or_less)))
            }
            12..18 => (LoadKind::List, None, Call::List),
            18..23 if self.corrected.insert(holder) => {
                let (row, dated_ms) = (self.row(), None);
                (
                    LoadKind::Register,
                    None,
                    Call::Register {
                        request,
                        row,
                        dated_ms,
                    },
                )
            }
            23..27 => {
                let below_serial = self.serial();
                (
                    LoadKind::Block,
                    None,
                    Call::Block {
                        request,
                        below_serial,
                    },
                )
            }
            27..40 => {
                let age_days = *self.prng.pick(&SLIP_AGES_DAYS) * i64::from(self.prng.one_in(2));
                let (order, sold_ms) = (self.order(false), now_ms - age_days * DAY_MS);
                self.slips.insert(request);
                (
                    LoadKind::Slip,
                    site,
                    Call::Slip {
                        request,
                        order,
                        sold_ms,
                    },
                )
            }
            40..65 => (
                LoadKind::Basket,
                site,
                Call::Sell {
                    request,
                    order: self.order(false),
                },
            ),
            _ => (
                LoadKind::OrLess,
                site,
                Call::Sell {
                    request,
                    order: self.order(true),
                },
            ),
        };
        (kind, Request { site, holder, call })
    }

    /// Files arrive in any order. No two have the same date, and all are older than any correction.
    fn import(&mut self, request: RequestId, first: u64) -> Vec<Request> {
        let dated_ms = Some(self.prng.below(100).cast_signed() * DAY_MS + self.count.cast_signed());
        let row = |holder| Request {
            site: None,
            holder,
            call: Call::Register {
                request,
                row: self.row(),
                dated_ms,
            },
        };
        (first..first + HOLDERS).map(row).collect()
    }

    /// Repeats a request without an answer. A terminal may also give up on a sale, and write a slip with its id.
    fn resolve(&mut self, now_ms: i64) -> Option<(LoadKind, Request)> {
        let open = (!self.open.is_empty()).then(|| self.open.remove(0))?;
        let slip = self.prng.one_in(2).then(|| self.slip_of(&open, now_ms));
        Some((LoadKind::Resolve, slip.flatten().unwrap_or(open)))
    }

    /// A pump has lost its connection after the grant.
    fn settle_by_slip(&mut self, now_ms: i64) -> Option<(LoadKind, Request)> {
        let (sale, _) = recent(&mut self.prng, &self.sold)?;
        sale.call.order().filter(|order| order.or_less)?;
        Some((LoadKind::SettleBySlip, self.slip_of(&sale, now_ms)?))
    }

    /// The slip with the id of a sale, unless it has one. With `or_less` it has any quantity.
    fn slip_of(&mut self, sale: &Request, sold_ms: i64) -> Option<Request> {
        let &Call::Sell { request, ref order } = &sale.call else {
            return None;
        };
        let mut order = order.clone();
        if std::mem::take(&mut order.or_less) {
            order.lines[0].1 = self.quantity(&order.lines[0].0, 5);
        }
        let call = Call::Slip {
            request,
            order,
            sold_ms,
        };
        self.slips.insert(request).then(|| Request {
            call,
            ..sale.clone()
        })
    }

    /// Mostly to less than was granted; sometimes to nothing, to more, or without one of the products.
    fn settle(&mut self, request: RequestId) -> Option<(LoadKind, Request)> {
        let (sold, mut lines) = recent(&mut self.prng, &self.sold)?;
        let choice = self.prng.below(12);
        for (product, quantity) in &mut lines {
            let step = step(product);
            quantity.0 = match choice {
                0 | 1 => 0,
                2 => quantity.0 + step,
                _ => self.prng.between(0, quantity.0 / step) * step,
            };
        }
        lines.reverse();
        if choice == 3 {
            lines.truncate(1);
        }
        let call = Call::Settle {
            request,
            sale: sold.call.request()?,
            lines,
        };
        Some((LoadKind::Settle, self.about(&sold, call)))
    }

    fn void(&mut self, request: RequestId) -> Option<(LoadKind, Request)> {
        let (sold, _) = recent(&mut self.prng, &self.sold)?;
        let call = Call::Void {
            request,
            sale: sold.call.request()?,
        };
        Some((LoadKind::Void, self.about(&sold, call)))
    }

    /// Mostly by the site of the sale; sometimes by any site, or by an operator.
    fn about(&mut self, sold: &Request, call: Call) -> Request {
        let site = match self.prng.below(8) {
            0 => None,
            1 => Some(self.prng.below(SITES)),
            _ => sold.site,
        };
        Request {
            site,
            holder: sold.holder,
            call,
        }
    }

    /// Only with `or_less` can it exceed the largest sale.
    fn order(&mut self, or_less: bool) -> Order {
        let (count, units_max) = if or_less {
            (1, u64::from(LARGEST_SALE) + 2)
        } else {
            (self.prng.index(PRODUCTS.len()) + 1, 3)
        };
        let products = PRODUCTS
            .iter()
            .cycle()
            .skip(self.prng.index(PRODUCTS.len()));
        let lines = products
            .take(count)
            .map(|it| (it.0.to_owned(), self.quantity(it.0, units_max)));
        Order {
            lines: lines.collect(),
            or_less,
            exception: self
                .prng
                .one_in(6)
                .then(|| (*self.prng.pick(&GROUNDS)).to_owned()),
            card: self.prng.one_in(3).then(|| self.serial()),
        }
    }

    fn quantity(&mut self, product: &str, units_max: u64) -> Decimal {
        let step = step(product);
        Decimal(self.prng.between(1, units_max * Decimal::ONE.0 / step) * step)
    }

    fn serial(&mut self) -> u32 {
        u32::try_from(self.prng.below(SERIALS)).unwrap_or(0)
    }

    /// Half of the rows end: before the day of the run, or on it.
    fn row(&mut self) -> Row {
        let last_day = *self.prng.pick(&[8, 12, 13]);
        let until = self.prng.one_in(2).then(|| date(2020, 3, last_day));
        let mut class = || (*self.prng.pick(&CLASSES)).to_owned();
        let (class, then) = (class(), class());
        Row {
            class,
            members: *self.prng.pick(&[1, 3, 5]),
            until,
            then: (until.is_some() && self.prng.one_in(2)).then_some(then),
        }
    }
}

/// Whether repeating the request cannot tell more. A sale is refused for good once a slip has its id.
pub(super) fn is_final(reply: &Reply) -> bool {
    match reply {
        Reply::Answer(_) => true,
        Reply::NotDone { cause } => cause.strip_prefix(REJECTED) == Some("RequestIdConflict"),
        Reply::Unknown { .. } => false,
    }
}

fn recent<T: Clone>(prng: &mut Prng, all: &[T]) -> Option<T> {
    let recent = &all[all.len().saturating_sub(RECENT)..];
    (!recent.is_empty()).then(|| prng.pick(recent).clone())
}
