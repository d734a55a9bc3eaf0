//! Chooses the next request, and remembers what became of earlier ones.
//!
//! Invariant: the simulation replays its seeds with this code, so the order in which random numbers are drawn must not change.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

use quorate_proto::{ids::RequestId, limits::DAY_MS, program::CardUse};

use crate::{
    files::Files,
    history::{Call, Decimal, Line, Order, Outcome, Record, Reply, Row, answers::ID_TAKEN},
    menu::{Cards, Menu},
    prng::Prng,
};

/// After this many requests, the next holder becomes hot.
const REQUESTS_PER_HOLDER: u64 = 25;
/// Repeats, settlements and voids are about this many of the latest requests and sales.
const RECENT: usize = 8;
/// Some corrections and holds were decided this long ago, so they arrive after later ones.
const LATE_ORDER_MS: i64 = 60_000;

/// The cause of an undo that is not sent, because it would restore only the rows of the second import.
pub(crate) const IMPORTED_TWICE: &str = "the file was imported again after a repair";

/// Why a request was chosen.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    /// A check.
    Check,
    /// A list of a holder's sales.
    List,
    /// A sale of one or more lines.
    Basket,
    /// A sale of as much as fits.
    OrLess,
    /// A sale on paper.
    Slip,
    /// A settlement.
    Settle,
    /// A slip that settles a sale.
    SettleBySlip,
    /// A void or a correction.
    Void,
    /// A correction of a row.
    Register,
    /// A file with several rows.
    Import,
    /// The undo of a file.
    Undo,
    /// A hold or a release.
    Hold,
    /// A grant beyond the ration.
    Grant,
    /// A block of cards.
    Block,
    /// A request that was answered before.
    Repeat,
    /// A request that was not, or the slip that replaces it.
    Resolve,
}

/// A call, who makes it, and about whom.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Request {
    /// `None`: an operator.
    pub site: Option<u64>,
    /// The holder's index.
    pub holder: u64,
    /// What is asked.
    pub call: Call,
}

/// What all clients know.
pub struct Requests {
    /// The calls that have no final reply and are not under way. That of a file has a request for each of its holders.
    pub open: Vec<Vec<Request>>,
    menu: Menu,
    files: Files,
    /// Holders to check next, because an import or an undo may have ended after they were hot.
    to_check: Vec<u64>,
    /// Holders whose last order was a hold.
    held: BTreeSet<u64>,
    /// The holders who become hot one after the other, and then again from the first.
    holders: Range<u64>,
    /// The latest answered requests.
    answered: Vec<Request>,
    /// The id and holder of every answered request, and whether it is a slip.
    answered_ids: BTreeSet<(RequestId, u64, bool)>,
    /// The number of repeats, settlements and voids, by holder.
    follow_ups: BTreeMap<u64, u32>,
    /// Holders who have a second card.
    replaced: BTreeSet<u64>,
    /// The latest recorded sales and slips, with the lines that were granted.
    sold: Vec<(Request, Vec<Line>)>,
    /// The ids of all slips. One id has one content.
    slips: BTreeSet<RequestId>,
    /// Of two concurrent blocks in a repaired cluster, one can stop the card that the other has issued. So each holder of issued cards
    /// gets one request at most.
    blocked: BTreeSet<u64>,
    count: u64,
    prng: Prng,
}

impl Request {
    /// The request of a record.
    #[must_use]
    pub fn of(record: &Record) -> Self {
        Self {
            site: record.site,
            holder: record.holder,
            call: record.call.clone(),
        }
    }

    /// Its row and the date of its file in Unix milliseconds, if it is a part of an import.
    #[must_use]
    pub const fn imported(&self) -> Option<(&Row, i64)> {
        match &self.call {
            Call::Import { row, dated_ms, .. } => Some((row, *dated_ms)),
            _ => None,
        }
    }

    /// Whether it is a part of an import or of an undo.
    #[must_use]
    pub const fn is_of_file(&self) -> bool {
        self.imported().is_some() || matches!(self.call, Call::Undo { .. })
    }

    /// The record of an attempt between two times.
    #[must_use]
    pub fn to_record(&self, start_us: u64, end_us: u64, reply: Reply) -> Record {
        let Self { site, holder, call } = self.clone();
        Record {
            site,
            start_us,
            end_us,
            holder,
            call,
            reply,
        }
    }
}

impl Requests {
    /// Requests about these holders, of whom there must be at least one.
    #[must_use]
    pub fn new(menu: Menu, holders: Range<u64>, prng: Prng) -> Self {
        Self {
            menu,
            files: Files::default(),
            to_check: Vec::new(),
            held: BTreeSet::new(),
            holders,
            answered_ids: BTreeSet::new(),
            follow_ups: BTreeMap::new(),
            replaced: BTreeSet::new(),
            open: Vec::new(),
            answered: Vec::new(),
            sold: Vec::new(),
            slips: BTreeSet::new(),
            blocked: BTreeSet::new(),
            count: 0,
            prng,
        }
    }

    /// The holders below this index have become hot, or would have if they had been added.
    #[must_use]
    pub const fn holders_wanted(&self) -> u64 {
        self.holders.start + self.count / REQUESTS_PER_HOLDER + self.menu.hot_holders
    }

    /// Adds the holders below this index.
    pub const fn add_holders(&mut self, end: u64) {
        self.holders.end = end;
    }

    /// The next call: one request, or one for each holder of a file. It must be [noted](Self::note) or [put off](Self::put_off).
    pub fn next(&mut self, now_ms: i64) -> (Kind, Vec<Request>) {
        self.count += 1;
        let first = self.count / REQUESTS_PER_HOLDER;
        let id = request_id(now_ms, self.prng.u64());
        let choice = self.prng.below(100);
        let whole = match choice {
            0..6 => self.file(id, first, now_ms),
            6..22 => self.resolve(now_ms),
            _ => None,
        };
        if let Some(call) = whole {
            return call;
        }
        let earlier = match choice {
            0..22 => self.check_after_file(),
            22..30 => self.repeat(),
            30..46 => self.settle(id),
            46..52 => self.settle_by_slip(now_ms),
            52..57 => self.void(id),
            _ => None,
        };
        let (kind, request) = earlier.unwrap_or_else(|| {
            let holder = first + self.prng.below(self.menu.hot_holders);
            self.fresh(id, self.holder(holder), now_ms)
        });
        (kind, vec![request])
    }

    /// Takes back a call that was not sent. It comes again if others wait for it.
    pub fn put_off(&mut self, kind: Kind, requests: Vec<Request>) {
        if matches!(kind, Kind::Resolve | Kind::Import | Kind::Undo) {
            self.open.push(requests);
        }
    }

    /// Notes the reply to a call. All requests of a file are answered, or none.
    pub fn note(&mut self, mut requests: Vec<Request>, reply: &Reply) {
        if !requests[0].is_of_file() {
            self.note_single(requests.remove(0), reply);
        } else if is_final(reply) {
            self.files.is_busy = false;
            self.to_check = requests.iter().map(|it| it.holder).collect();
        } else {
            self.open.push(requests);
        }
    }

    fn note_single(&mut self, request: Request, reply: &Reply) {
        let Some(id) = request.call.request() else {
            return;
        };
        let key = (
            id,
            request.holder,
            matches!(request.call, Call::Slip { .. }),
        );
        if self.answered_ids.contains(&key) {
            return;
        }
        if !is_final(reply) {
            self.open.push(vec![request]);
            return;
        }
        if let Some((answer, order)) = reply.answer().zip(request.call.order()) {
            let granted = answer.decision.lines.iter().map(|it| (it.0.clone(), it.1));
            let lines = match answer.decision.outcome {
                Outcome::Granted => Some(granted.collect()),
                Outcome::Accepted | Outcome::OverQuotaRecorded => Some(order.lines.clone()),
                _ => None,
            };
            if let Some(lines) = lines {
                remember(&mut self.sold, (request.clone(), lines));
            }
        }
        if matches!(request.call, Call::Block { .. }) {
            self.replaced.insert(request.holder);
        }
        self.answered_ids.insert(key);
        remember(&mut self.answered, request);
    }

    const fn holder(&self, number: u64) -> u64 {
        self.holders.start + number % (self.holders.end - self.holders.start)
    }

    /// Counts a request that refers to an earlier one; `None`: the holder has had enough of them.
    fn follow_up(&mut self, holder: u64) -> Option<()> {
        let count = self.follow_ups.entry(holder).or_default();
        (*count < self.menu.follow_ups_max).then(|| *count += 1)
    }

    fn repeat(&mut self) -> Option<(Kind, Request)> {
        let request = recent(&mut self.prng, &self.answered)?;
        self.follow_up(request.holder)?;
        Some((Kind::Repeat, request))
    }

    /// A request that refers to no earlier one.
    fn fresh(&mut self, request: RequestId, holder: u64, now_ms: i64) -> (Kind, Request) {
        let site = Some(self.prng.below(self.menu.sites));
        let has_register = !self.menu.classes.is_empty();
        let (kind, site, call) = match self.prng.below(100) {
            0..12 => {
                let or_less = self.prng.one_in(2);
                (Kind::Check, site, Call::Check(self.order(holder, or_less)))
            }
            12..18 => (Kind::List, None, Call::List),
            18..23 if has_register => {
                let (row, decided_ms) = (self.menu.row(&mut self.prng), self.decided_ms(now_ms));
                (
                    Kind::Register,
                    None,
                    Call::Correct {
                        request,
                        row,
                        decided_ms,
                    },
                )
            }
            23..27 if self.may_block(holder) => {
                let below_serial = match self.menu.cards {
                    Cards::Below(end) => self.prng.below(end) as u32,
                    _ => 1,
                };
                (
                    Kind::Block,
                    None,
                    Call::Block {
                        request,
                        below_serial,
                    },
                )
            }
            27..40 => {
                let age_days =
                    *self.prng.pick(&self.menu.slip_ages_days) * i64::from(self.prng.one_in(2));
                let (order, sold_ms) = (self.order(holder, false), now_ms - age_days * DAY_MS);
                self.slips.insert(request);
                (
                    Kind::Slip,
                    site,
                    Call::Slip {
                        request,
                        order,
                        sold_ms,
                    },
                )
            }
            40..45 => {
                // A line of `or_less` can be too large for a grant.
                let is_large = self.prng.one_in(4);
                let lines = self.order(holder, is_large).lines;
                (Kind::Grant, None, Call::Grant { request, lines })
            }
            45..47 if has_register => self.hold_or_release(request, holder, now_ms),
            // Holds are short, so that most answers depend on the limits.
            80.. if self.held.contains(&holder) => self.hold_or_release(request, holder, now_ms),
            45..69 => (
                Kind::Basket,
                site,
                Call::Sell {
                    request,
                    order: self.order(holder, false),
                },
            ),
            _ => (
                Kind::OrLess,
                site,
                Call::Sell {
                    request,
                    order: self.order(holder, true),
                },
            ),
        };
        (kind, Request { site, holder, call })
    }

    fn hold_or_release(
        &mut self,
        request: RequestId,
        holder: u64,
        now_ms: i64,
    ) -> (Kind, Option<u64>, Call) {
        let is_held = !self.held.remove(&holder);
        self.held.extend(is_held.then_some(holder));
        let decided_ms = self.decided_ms(now_ms);
        (
            Kind::Hold,
            None,
            Call::Hold {
                request,
                is_held,
                decided_ms,
            },
        )
    }

    fn decided_ms(&mut self, now_ms: i64) -> i64 {
        now_ms - LATE_ORDER_MS * i64::from(self.prng.one_in(5))
    }

    /// Whether the holder's cards may be blocked, which is then noted.
    fn may_block(&mut self, holder: u64) -> bool {
        match self.menu.cards {
            Cards::None => false,
            Cards::Issued(_) => self.blocked.insert(holder),
            Cards::Below(_) => true,
        }
    }

    fn file(
        &mut self,
        request: RequestId,
        first: u64,
        now_ms: i64,
    ) -> Option<(Kind, Vec<Request>)> {
        let hot = (first..first + self.menu.hot_holders).map(|it| self.holder(it));
        let hot = hot.collect();
        self.files
            .next(request, hot, now_ms, &self.menu, &mut self.prng)
    }

    fn check_after_file(&mut self) -> Option<(Kind, Request)> {
        let holder = self.to_check.pop()?;
        let site = Some(self.prng.below(self.menu.sites));
        let call = Call::Check(self.order(holder, false));
        Some((Kind::Check, Request { site, holder, call }))
    }

    /// Repeats a request without an answer. A terminal may also give up on a sale, and write a slip with its id.
    fn resolve(&mut self, now_ms: i64) -> Option<(Kind, Vec<Request>)> {
        let open = (!self.open.is_empty()).then(|| self.open.remove(0))?;
        let slip = self.prng.one_in(2).then(|| self.slip_of(&open[0], now_ms));
        Some((Kind::Resolve, slip.flatten().map_or(open, |it| vec![it])))
    }

    /// A pump has lost its connection after the grant.
    fn settle_by_slip(&mut self, now_ms: i64) -> Option<(Kind, Request)> {
        let (sale, _) = recent(&mut self.prng, &self.sold)?;
        sale.call.order().filter(|order| order.or_less)?;
        Some((Kind::SettleBySlip, self.slip_of(&sale, now_ms)?))
    }

    /// The slip with the id of a sale, unless it has one. With `or_less` it has any quantity.
    fn slip_of(&mut self, sale: &Request, sold_ms: i64) -> Option<Request> {
        let &Call::Sell { request, ref order } = &sale.call else {
            return None;
        };
        let mut order = order.clone();
        if std::mem::take(&mut order.or_less) {
            let offer = self.menu.offer(&order.lines[0].0)?;
            order.lines[0].1 = quantity(&mut self.prng, offer.step, offer.on_slip);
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
    fn settle(&mut self, request: RequestId) -> Option<(Kind, Request)> {
        let (sold, mut lines) = recent(&mut self.prng, &self.sold)?;
        self.follow_up(sold.holder)?;
        let choice = self.prng.below(12);
        for (product, quantity) in &mut lines {
            let step = self.menu.offer(product)?.step.0;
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
        Some((Kind::Settle, self.about(&sold, call)))
    }

    fn void(&mut self, request: RequestId) -> Option<(Kind, Request)> {
        let (sold, _) = recent(&mut self.prng, &self.sold)?;
        self.follow_up(sold.holder)?;
        let call = Call::Void {
            request,
            sale: sold.call.request()?,
        };
        Some((Kind::Void, self.about(&sold, call)))
    }

    /// Mostly by the site of the sale; sometimes by any site, or by an operator.
    fn about(&mut self, sold: &Request, call: Call) -> Request {
        let site = match self.prng.below(8) {
            0 => None,
            1 => Some(self.prng.below(self.menu.sites)),
            _ => sold.site,
        };
        Request {
            site,
            holder: sold.holder,
            call,
        }
    }

    /// Only with `or_less` can it exceed the largest sale.
    fn order(&mut self, holder: u64, or_less: bool) -> Order {
        let Self { menu, prng, .. } = self;
        let count = if or_less {
            1
        } else {
            prng.index(menu.lines_max) + 1
        };
        let offers = menu
            .offers
            .iter()
            .cycle()
            .skip(prng.index(menu.offers.len()));
        let lines = offers.take(count).map(|it| {
            let steps_max = if or_less { it.or_less } else { it.in_basket };
            (it.product.clone(), quantity(prng, it.step, steps_max))
        });
        Order {
            lines: lines.collect(),
            or_less,
            exception: (!menu.grounds.is_empty() && prng.one_in(6))
                .then(|| prng.pick(&menu.grounds).clone()),
            card: self.card(holder),
        }
    }

    /// The serial of the card that is shown. Now and then it is a blocked one, or none although one is required.
    fn card(&mut self, holder: u64) -> Option<u32> {
        match self.menu.cards {
            Cards::None => None,
            Cards::Below(end) => self.prng.one_in(3).then(|| self.prng.below(end) as u32),
            Cards::Issued(cards) => {
                let is_typed = self
                    .prng
                    .one_in(if cards == CardUse::Required { 20 } else { 2 });
                let is_second = self.replaced.contains(&holder) && !self.prng.one_in(5);
                (!is_typed).then_some(is_second.into())
            }
        }
    }
}

/// Whether repeating the request cannot tell more. A sale is refused for good once a slip has its id.
#[must_use]
pub fn is_final(reply: &Reply) -> bool {
    match reply {
        Reply::Answer(_) => true,
        Reply::NotDone { cause } => cause == ID_TAKEN || cause == IMPORTED_TWICE,
        Reply::Unknown { .. } => false,
    }
}

/// A UUID of version 7 without a clock or a source of randomness.
#[must_use]
pub fn request_id(unix_ms: i64, random: u64) -> RequestId {
    let mut bytes = [0; 16];
    bytes[..8].copy_from_slice(&(unix_ms.unsigned_abs() << 16).to_be_bytes());
    bytes[8..].copy_from_slice(&random.to_be_bytes());
    bytes[6] = 0x70;
    RequestId::from_bytes(bytes).expect("byte 6 is not 0")
}

fn quantity(prng: &mut Prng, step: Decimal, steps_max: u64) -> Decimal {
    Decimal(prng.between(1, steps_max) * step.0)
}

fn remember<T>(recent: &mut Vec<T>, latest: T) {
    if recent.len() == RECENT {
        recent.remove(0);
    }
    recent.push(latest);
}

fn recent<T: Clone>(prng: &mut Prng, recent: &[T]) -> Option<T> {
    (!recent.is_empty()).then(|| prng.pick(recent).clone())
}
