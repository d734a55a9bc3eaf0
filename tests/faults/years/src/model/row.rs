//! What a row of the register gives on each day.

use super::{
    scheme::{Class, OTHER},
    zone::Day,
};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Entitlement {
    pub(crate) class: Class,
    pub(crate) members: u16,
    /// The last day of the class, and the class after it.
    pub(crate) until: Option<(Day, Class)>,
    pub(crate) first_day: Option<Day>,
    pub(crate) site: Option<usize>,
    pub(crate) next: Option<Permit>,
}

/// The second permit of a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Permit {
    pub(crate) first_day: Day,
    pub(crate) last_day: Option<Day>,
    pub(crate) given: Given,
}

/// What a holder is on one day.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Given {
    pub(crate) class: Class,
    pub(crate) members: u16,
    pub(crate) site: Option<usize>,
}

impl Entitlement {
    pub(crate) const NONE: Self = Self {
        class: OTHER,
        members: 1,
        until: None,
        first_day: None,
        site: None,
        next: None,
    };

    /// The second permit counts on each of its days. After them, the permit that ends last counts. A site ends with its permit.
    pub(crate) fn on(self, day: Day) -> Given {
        let begun = self.next.filter(|it| it.first_day <= day);
        let running = begun.filter(|it| it.last_day.is_none_or(|last| day <= last));
        if let Some(next) = running {
            return next.given;
        }
        let row = self.seen_from(day);
        let class = match row.until {
            _ if row.first_day > Some(day) => OTHER,
            Some((last, then)) if last < day => then,
            _ => row.class,
        };
        Given {
            class,
            members: row.members,
            site: row.site.filter(|_| day <= row.end()),
        }
    }

    /// Without a permit that never counts again from this day on.
    pub(crate) fn seen_from(self, day: Day) -> Self {
        let Some(next) = self.next.filter(|it| it.first_day <= day) else {
            return self;
        };
        let next_end = next.last_day.unwrap_or(Day::MAX);
        if next_end >= self.end() {
            Self {
                class: next.given.class,
                members: next.given.members,
                until: next.last_day.map(|last| (last, OTHER)),
                first_day: Some(next.first_day),
                site: next.given.site,
                next: None,
            }
        } else if next_end < day {
            Self { next: None, ..self }
        } else {
            self
        }
    }

    /// The last day on which it gives a class.
    pub(crate) fn last_day(mut self) -> Day {
        // An older call can leave a first day after the last one. The row is then kept until its last day.
        self.first_day = None;
        let ends = [
            Some(Day::MAX),
            self.until.map(|(last, _)| last),
            self.next.map(|it| it.first_day - 1),
            self.next.and_then(|it| it.last_day),
        ];
        let with_class = ends
            .into_iter()
            .flatten()
            .filter(|day| self.on(*day).class != OTHER);
        with_class.max().unwrap_or(Day::MIN)
    }

    /// Whether it names a site on this day or a later one.
    pub(crate) fn has_site_from(self, day: Day) -> bool {
        let starts = [
            Some(day),
            self.next.map(|it| it.first_day),
            self.next.and_then(|it| Some(it.last_day? + 1)),
        ];
        let mut starts = starts.into_iter().flatten();
        starts.any(|it| it >= day && self.on(it).site.is_some())
    }

    /// The row after a call of an earlier release has stated these values about a day. Such a call knows no site and no second
    /// permit, and cannot remove a first day.
    pub(crate) fn stated_over(mut self, stored: Self, day: Day) -> Self {
        let stored = stored.seen_from(day);
        self.site = stored.site;
        if self.class == stored.class {
            self.first_day = self.first_day.or(stored.first_day);
        }
        // A permit that is still to come stays if the one before it keeps its class and days.
        let span = |it: Self| (it.class, it.first_day, it.until);
        let is_kept = span(self) == span(stored);
        self.next = stored.next.filter(|it| is_kept && it.first_day > day);
        if let Some(next) = self
            .next
            .as_mut()
            .filter(|it| it.given.members == stored.members)
        {
            next.given.members = self.members;
        }
        self
    }

    /// The last day of the first permit, with the class that follows in it.
    const fn end(self) -> Day {
        match self.until {
            Some((last, OTHER)) => last,
            _ => Day::MAX,
        }
    }
}
