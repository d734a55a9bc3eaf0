//! The numbered holders of a program, and what each of them buys.
//!
//! Invariant: a holder's row depends on their ID and the rule alone, so two runs that meet on an ID give it the same row.

use std::{
    collections::HashMap,
    sync::{Mutex, MutexGuard, PoisonError},
};

use jiff::{Timestamp, civil::Date};
use quorate_client::{NationalId, Order, RequestId, SaleLine, SaleRequest, v1::RecordRequest};
use quorate_proto::{
    ids::{ClassId, ProductId},
    program::{Digits, Program, RotationDigit},
    quantity::{Amount, Counted},
    register::Entitlement,
    sale::Claims,
};

use crate::{
    history::answers::Answers,
    ids::Ids,
    prng::{Prng, hash},
    rations::{self, Goods, Ration},
};

/// Invented holders, numbered from 0. Each is of a class that has a ration.
pub struct Holders {
    program: Program,
    pub(crate) ids: Ids,
    /// The index of the ID of holder 0.
    first: u64,
    /// Never empty.
    pub(crate) rations: Vec<Ration>,
    household_sizes: &'static [u16],
    issued: Mutex<Issued>,
}

/// One invented holder.
pub struct Holder {
    /// The name of the scheme of their ID.
    pub scheme: String,
    /// As it is typed.
    pub id: String,
    /// What the ID says.
    pub claims: Claims,
    /// Their row of the register.
    pub entitlement: Entitlement,
}

/// What a holder asks for at a counter.
pub struct Sale {
    /// The holder's index.
    pub holder: u64,
    /// The only line.
    pub goods: Goods,
    /// Whether it is less than the caller wanted, because the ration is smaller.
    pub is_lowered: bool,
    /// The request, for [`Terminal::record_order`](quorate_client::Terminal::record_order).
    pub order: Order,
    /// The serial of the card that is shown.
    pub(crate) card: Option<u32>,
    /// Reads the answers to it.
    pub(crate) answers: Answers,
}

/// What gateways have made, by the index of its holder.
#[derive(Default)]
pub(crate) struct Issued {
    pub(crate) vouchers: HashMap<u64, String>,
    /// The serial and the text of each card, oldest first.
    pub(crate) cards: HashMap<u64, Vec<(u32, String)>>,
}

impl Holders {
    /// Holders for the rule in force at `now_ms`. Under a rotation, it is the day of only some of them.
    #[must_use]
    pub fn new(program: Program, seed: u64, now_ms: i64) -> Self {
        Self::with_ids(Ids::new(&program, seed, Digits::ALL), program, now_ms)
    }

    /// As [`Holders::new`], but with IDs whose day it is. Korean numbers are not selected: a seed always has the same people.
    #[must_use]
    pub fn of_the_day(program: Program, seed: u64, now_ms: i64) -> Self {
        let today = local_date(&program, now_ms);
        let rotation = program.rule_at(now_ms).and_then(|rule| rule.rotation);
        let rotation = rotation.filter(|it| it.digit == RotationDigit::Id);
        let digits = rotation.map_or(Digits::ALL, |it| {
            it.digits_on(today, program.is_holiday(today))
        });
        Self::with_ids(Ids::new(&program, seed, digits), program, now_ms)
    }

    /// As [`Holders::new`], with the Korean number that the caller makes of each index.
    #[must_use]
    pub fn numbered_by(program: Program, number: fn(u64) -> String, now_ms: i64) -> Self {
        Self::with_ids(Ids::Given(number), program, now_ms)
    }

    fn with_ids(ids: Ids, program: Program, now_ms: i64) -> Self {
        Self {
            ids,
            first: 0,
            rations: rations::under(&program, program.rule_at(now_ms)),
            household_sizes: rations::household_sizes(&program),
            issued: Mutex::default(),
            program,
        }
    }

    /// The same holders without the first so many, numbered from 0 again.
    #[must_use]
    pub fn skip(self, count: u64) -> Self {
        Self {
            first: self.first + count,
            ..self
        }
    }

    /// Their program.
    #[must_use]
    pub const fn program(&self) -> &Program {
        &self.program
    }

    /// How many there are. A scheme with short IDs has few.
    #[must_use]
    pub fn count(&self) -> u64 {
        self.ids.count().saturating_sub(self.first)
    }

    /// Whether they can buy only after [`Holders::enrol`] has given them rows, cards or vouchers.
    #[must_use]
    pub fn need_enrolment(&self) -> bool {
        self.have_rows() || self.program.cards().is_some() || matches!(self.ids, Ids::Vouchers)
    }

    /// The holder with this index.
    #[must_use]
    pub fn get(&self, holder: u64) -> Holder {
        let id = self.number(holder);
        let (ration, members, _) = self.draw(&id);
        Holder {
            scheme: self.ids.scheme().to_owned(),
            claims: self.ids.read(&id).unwrap_or_default(),
            entitlement: Entitlement {
                class: ration.class,
                members,
                ..Entitlement::default()
            },
            id,
        }
    }

    /// A holder's ID, as it is typed.
    #[must_use]
    pub fn id(&self, holder: u64) -> NationalId {
        NationalId::new(self.ids.scheme(), self.number(holder))
    }

    /// [`Holders::sale_of`] whole units.
    #[must_use]
    pub fn sale(&self, holder: u64, units: u32) -> Sale {
        self.sale_of(holder, Amount::whole(units))
    }

    /// A sale of a product to which the holder is entitled, with their card if they have one. A quantity of up to one unit is lowered
    /// to the ration, so that the smallest sale of a workload is granted under every program. Decimals that the product
    /// [does not have](Holders::products) are dropped.
    #[must_use]
    pub fn sale_of(&self, holder: u64, quantity: Amount) -> Sale {
        let program = self.program.id();
        if !self.program.takes_lines() {
            let units = quantity.whole_down();
            let goods = Goods {
                steps: units,
                ..self.rations[0].most[0]
            };
            let order = SaleRequest::new(self.id(holder), program, units).into();
            return Sale {
                holder,
                goods,
                is_lowered: false,
                order,
                card: None,
                answers: self.answers(),
            };
        }
        let number = self.number(holder);
        let (.., most) = self.draw(&number);
        let wanted = Counted::from(quantity).steps_down(most.decimals.amount(1).into());
        let is_lowered = quantity <= Amount::ONE && wanted > most.steps;
        let steps = if is_lowered { most.steps } else { wanted };
        let goods = Goods { steps, ..most };
        let (card, shown) = self.card(holder, None).unzip();
        let shown = shown.unwrap_or_else(|| NationalId::new(self.ids.scheme(), number));
        let line = SaleLine::new(Some(goods.product), goods.amount());
        Sale {
            holder,
            goods,
            is_lowered,
            order: Order::new(shown, program, vec![line]),
            card,
            answers: self.answers(),
        }
    }

    /// The products that their sales can have, some of them more than once.
    pub fn products(&self) -> impl Iterator<Item = ProductId> {
        let all = self.rations.iter().flat_map(|ration| &ration.most);
        all.map(|it| it.product)
    }

    /// The most units for which [`Holders::sale`] is within every holder's ration.
    #[must_use]
    pub fn units_max(&self) -> u32 {
        let all = self.rations.iter().flat_map(|ration| &ration.most);
        all.map(|it| it.amount().whole_down())
            .min()
            .unwrap_or(0)
            .max(1)
    }

    /// A card of the holder, with its serial. Number 0 is the first card, 1 its replacement, and `None` the newest. The serial can
    /// differ from the number: a cluster that was repaired or restored takes that of a replacement from its time.
    pub(crate) fn card(&self, holder: u64, number: Option<u32>) -> Option<(u32, NationalId)> {
        let issued = self.issued();
        let mut cards = issued.cards.get(&holder)?.iter();
        let (serial, text) = cards.rfind(|card| number.is_none_or(|it| it == card.0.min(1)))?;
        Some((*serial, NationalId::new(NationalId::CARD, text)))
    }

    pub(crate) fn have_rows(&self) -> bool {
        self.household_sizes.len() > 1 || self.rations.iter().any(|it| it.class != ClassId::other())
    }

    pub(crate) fn issued(&self) -> MutexGuard<'_, Issued> {
        self.issued.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Empty for a voucher that was not issued yet.
    fn number(&self, holder: u64) -> String {
        let voucher = || self.issued().vouchers.get(&holder).cloned();
        self.ids
            .get(self.first + holder)
            .or_else(voucher)
            .unwrap_or_default()
    }

    /// The ration, the size of the household and the usual product of the holder with this ID.
    fn draw(&self, id: &str) -> (&Ration, u16, Goods) {
        let mut prng = Prng::new(id.bytes().fold(0, |sum, byte| hash(sum ^ u64::from(byte))));
        let ration = prng.pick(&self.rations);
        (
            ration,
            *prng.pick(self.household_sizes),
            *prng.pick(&ration.most),
        )
    }
}

impl Sale {
    /// The request as a message, for callers that do without the client library.
    #[must_use]
    pub fn to_message(&self, request: RequestId) -> RecordRequest {
        let Order { sale, lines, .. } = &self.order;
        RecordRequest {
            request_id: request.to_string(),
            citizen: Some(sale.citizen.to_message()),
            program: sale.program.to_string(),
            quantity: if lines.is_empty() { sale.quantity } else { 0 },
            lines: SaleLine::to_messages(lines),
            ..RecordRequest::default()
        }
    }
}

/// The day of an instant in the program's time zone.
pub(crate) fn local_date(program: &Program, at_ms: i64) -> Date {
    let at = Timestamp::from_millisecond(at_ms).unwrap_or_default();
    program.zone().to_datetime(at).date()
}
