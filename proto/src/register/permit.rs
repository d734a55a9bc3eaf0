//! What a row gives on each day. A row has one permit in its own fields, and room for the next one.
//!
//! Invariant: the next permit counts on each of its days. After them, the permit that ends last counts.

use jiff::civil::Date;
use minicbor::{Decode, Encode};

use super::Entitlement;
use crate::{
    encoding::field,
    feed::FeedReference,
    ids::{ClassId, SiteCode},
    program::optional_date,
};

// Every sale copies its holder's row. That is why the next permit has no class after its last day.
const _: () = assert!(size_of::<Entitlement>() <= 232);

/// A permit that begins later than the one in the fields of an [`Entitlement`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct NextPermit {
    /// Its first local day.
    #[cbor(n(0), with = "crate::program::date")]
    pub from: Date,
    /// The class on its days.
    #[n(1)]
    pub class: ClassId,
    /// 1 to [`MEMBERS_MAX`](crate::limits::MEMBERS_MAX).
    #[cbor(n(2), decode_with = "field::members")]
    pub members: u16,
    /// Its last local day.
    #[cbor(n(3), with = "optional_date", has_nil)]
    pub until: Option<Date>,
    /// As [`Entitlement::site`].
    #[n(4)]
    pub site: Option<SiteCode>,
    /// As [`Entitlement::reference`].
    #[n(5)]
    pub reference: Option<FeedReference>,
}

impl NextPermit {
    /// One without a last day, a site or a reference.
    #[must_use]
    pub const fn new(from: Date, class: ClassId, members: u16) -> Self {
        Self {
            from,
            class,
            members,
            until: None,
            site: None,
            reference: None,
        }
    }
}

impl From<&NextPermit> for Entitlement {
    fn from(next: &NextPermit) -> Self {
        Self {
            class: next.class,
            members: next.members,
            until: next.until,
            then: None,
            from: Some(next.from),
            reference: next.reference,
            site: next.site,
            next: None,
        }
    }
}

impl Entitlement {
    /// The class on a local day.
    #[must_use]
    pub fn class_on(&self, date: Date) -> ClassId {
        let (class, from, until, then) = match self.next_on(date) {
            Some(next) => (next.class, None, next.until, None),
            None => (self.class, self.from, self.until, self.then),
        };
        if from.is_some_and(|from| date < from) {
            ClassId::other()
        } else if until.is_some_and(|until| until < date) {
            then.unwrap_or_else(ClassId::other)
        } else {
            class
        }
    }

    /// The size of the household on a local day.
    #[must_use]
    pub fn members_on(&self, date: Date) -> u16 {
        self.next_on(date).map_or(self.members, |next| next.members)
    }

    /// The holder's own site on a local day. It lapses with its permit, so that erasing a lapsed row changes no decision.
    #[must_use]
    pub fn site_on(&self, date: Date) -> Option<SiteCode> {
        let (site, until) = match self.next_on(date) {
            Some(next) => (next.site, next.until),
            None => (self.site, self.end()),
        };
        site.filter(|_| until.is_none_or(|until| date <= until))
    }

    /// What the feed says of the holder on a local day.
    #[must_use]
    pub fn reference_on(&self, date: Date) -> Option<FeedReference> {
        self.next_on(date).map_or(self.reference, |it| it.reference)
    }

    /// The last day with a class other than [`ClassId::other`]; [`Date::MIN`] and [`Date::MAX`] for never and for ever.
    #[must_use]
    pub fn last_day(&self) -> Date {
        let other = ClassId::other();
        if self.next.is_some() {
            let eves = self.changes().filter_map(|day| day.yesterday().ok());
            let with_class = eves
                .chain([Date::MAX])
                .filter(|day| self.class_on(*day) != other);
            return with_class.max().unwrap_or(Date::MIN);
        }
        match self.until {
            _ if self.class_on(Date::MAX) != other || self.then.is_some_and(|it| it != other) => {
                Date::MAX
            }
            Some(until) if self.class != other => until,
            _ => Date::MIN,
        }
    }

    /// The days on which the row can give something else than on the day before, in no order.
    pub fn changes(&self) -> impl Iterator<Item = Date> + use<> {
        let after = |until: Option<Date>| until?.tomorrow().ok();
        let days = [
            self.from,
            after(self.until),
            self.next.map(|next| next.from),
            after(self.next.and_then(|next| next.until)),
        ];
        days.into_iter().flatten()
    }

    /// This day and the later [changes](Self::changes). What holds on all of them holds from this day on.
    pub fn days_from(&self, date: Date) -> impl Iterator<Item = Date> + use<> {
        let later = self.changes().filter(move |day| *day > date);
        later.chain([date])
    }

    /// The row without a permit that the other has replaced for good by this local day. From that day on, it gives the same.
    #[must_use]
    pub fn as_of(&self, date: Date) -> Self {
        match (self.next_on(date), self.next) {
            (Some(next), _) if !self.outlasts(next) => next.into(),
            (None, Some(next)) if next.from <= date => Self {
                next: None,
                ..*self
            },
            _ => *self,
        }
    }

    /// The next permit, if it counts on this day.
    fn next_on(&self, date: Date) -> Option<&NextPermit> {
        let next = self.next.as_ref().filter(|next| next.from <= date)?;
        let has_ended = next.until.is_some_and(|until| until < date);
        (!has_ended || !self.outlasts(next)).then_some(next)
    }

    fn outlasts(&self, next: &NextPermit) -> bool {
        self.end().unwrap_or(Date::MAX) > next.until.unwrap_or(Date::MAX)
    }

    /// The last day of the first permit. With a class after `until`, it has none.
    fn end(&self) -> Option<Date> {
        let continues = self.then.is_some_and(|then| then != ClassId::other());
        self.until.filter(|_| !continues)
    }
}
