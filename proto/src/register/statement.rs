//! What a file or an operator says about one holder, and what that does to the stored row.

use jiff::civil::Date;
use minicbor::{Decode, Encode};

use super::{Entitlement, Hold, RowChange};
use crate::{
    admin::{self, EffectKind, RowValues},
    encoding::field,
    feed::FeedReference,
    ids::{CitizenKey, ClassId, ClusterVersion, ProgramId},
    program::{Program, contract::FieldError},
    time::parse_date,
};

/// The values of a row, of which some may be omitted. An omitted value is not an empty one: it keeps what is stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Statement {
    /// The defaults stand in for omitted values.
    #[n(0)]
    pub values: Entitlement,
    /// A sum of [`Self::MEMBERS`], [`Self::FROM`], [`Self::UNTIL`], [`Self::THEN`] and [`Self::REFERENCE`].
    #[n(1)]
    pub omitted: u8,
    /// The scheme of the holder's ID. From cluster version 7 on, and not from the older calls.
    #[n(2)]
    pub scheme: Option<SchemeTag>,
}

/// Stands for the name of an ID scheme. The hash of an ID does not show its scheme, so a row keeps this beside it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(transparent)]
pub struct SchemeTag(u32);

/// Corrects one row, unless it has a later date. From cluster version 6 on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct CorrectRow {
    /// The holder.
    #[n(0)]
    pub citizen: CitizenKey,
    /// In which program.
    #[n(1)]
    pub program: ProgramId,
    /// The new values.
    #[n(2)]
    pub statement: Statement,
    /// When the caller decided it, Unix milliseconds. Every attempt has the same time.
    #[cbor(n(3), decode_with = "field::time_ms")]
    pub decided_ms: i64,
}

/// Puts a holder on hold or releases them, unless a later order has arrived. From cluster version 6 on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct SetHold {
    /// The holder.
    #[n(0)]
    pub citizen: CitizenKey,
    /// In which program.
    #[n(1)]
    pub program: ProgramId,
    /// The order.
    #[n(2)]
    pub hold: Hold,
}

/// What one row of a file did to the register, or would do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct RowEffect {
    /// What happened.
    #[n(0)]
    pub change: RowChange,
    /// The stored values.
    #[n(1)]
    pub before: Entitlement,
    /// The values that replace them, or that are outdated. `None`: they are the same.
    #[n(2)]
    pub stated: Option<Entitlement>,
    /// Whether a complete file would end this holder if it lacked them.
    #[n(3)]
    pub was_endable: bool,
    /// Whether an earlier attempt has written the row. The effect is that of the first attempt.
    #[n(4)]
    pub is_repeated: bool,
}

impl SchemeTag {
    /// The FNV-1a hash of the name. Its place in the program would change when the program does.
    #[must_use]
    pub fn of(name: &str) -> Self {
        let add = |hash: u32, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193);
        Self(name.bytes().fold(0x811c_9dc5, add))
    }
}

impl Statement {
    /// The number of members is omitted.
    pub const MEMBERS: u8 = 1;
    /// The first day is omitted.
    pub const FROM: u8 = 2;
    /// The last day is omitted.
    pub const UNTIL: u8 = 4;
    /// The class after the last day is omitted.
    pub const THEN: u8 = 8;
    /// The reference for the feed is omitted.
    pub const REFERENCE: u8 = 16;

    /// One that names no scheme.
    #[must_use]
    pub const fn new(values: Entitlement, omitted: u8) -> Self {
        Self {
            values,
            omitted,
            scheme: None,
        }
    }

    /// Names the holder's scheme, if the cluster version can store it.
    #[must_use]
    pub fn about(self, scheme: SchemeTag, version: ClusterVersion) -> Self {
        let scheme = (version >= ClusterVersion::SEVENTH).then_some(scheme);
        Self { scheme, ..self }
    }

    /// The values of a message that has no field for a first day or a reference.
    #[must_use]
    pub const fn of(values: Entitlement) -> Self {
        let from = if values.from.is_none() { Self::FROM } else { 0 };
        let reference = if values.reference.is_none() {
            Self::REFERENCE
        } else {
            0
        };
        Self::new(values, from + reference)
    }

    /// Reads and checks the values of a row of this program.
    ///
    /// # Errors
    /// As [`Entitlement::read`].
    pub fn read(message: &RowValues, program: &Program) -> Result<Self, FieldError> {
        let mut values = Entitlement::read(&message.into(), program)?;
        let wrong = |why: &str| FieldError {
            field: "first_day".to_owned(),
            why: why.to_owned(),
        };
        if let Some(text) = message.first_day.as_deref().filter(|it| !it.is_empty()) {
            let from =
                parse_date(text).ok_or_else(|| wrong("must be a date such as 2026-05-14"))?;
            if values.until.is_some_and(|until| until < from) {
                return Err(wrong("is after the date in `until`"));
            }
            values.from = Some(from);
        }
        if let Some(text) = message
            .feed_reference
            .as_deref()
            .filter(|it| !it.is_empty())
        {
            values.reference = Some(FeedReference::parse(text).ok_or_else(|| FieldError {
                field: "feed_reference".to_owned(),
                why: "must be a random UUID with its hyphens, or empty".to_owned(),
            })?);
        }
        let omitted = [
            (message.members.is_none(), Self::MEMBERS),
            (message.first_day.is_none(), Self::FROM),
            (message.until.is_none(), Self::UNTIL),
            (message.then.is_none(), Self::THEN),
            (message.feed_reference.is_none(), Self::REFERENCE),
        ];
        let omitted = omitted.iter().filter(|(is_omitted, _)| *is_omitted);
        Ok(Self::new(values, omitted.map(|(_, flag)| flag).sum()))
    }

    /// The row after this statement. Dates belong to their class, so a new class does not inherit them.
    #[must_use]
    pub fn applied_to(&self, stored: &Entitlement) -> Entitlement {
        let mut row = self.values;
        if self.omits(Self::MEMBERS) {
            row.members = stored.members;
        }
        if self.omits(Self::REFERENCE) {
            row.reference = stored.reference;
        }
        if row.class == stored.class {
            if self.omits(Self::FROM) {
                row.from = stored.from;
            }
            if self.omits(Self::UNTIL) {
                row.until = stored.until;
            }
            if self.omits(Self::THEN) && row.until.is_some() {
                row.then = stored.then;
            }
        }
        row
    }

    /// Whether it omits the value with this flag.
    #[must_use]
    pub const fn omits(&self, value: u8) -> bool {
        self.omitted & value != 0
    }
}

impl RowEffect {
    /// The stored values afterwards.
    #[must_use]
    pub fn after(&self) -> Entitlement {
        let stated = self.stated.filter(|_| self.change != RowChange::Outdated);
        stated.unwrap_or(self.before)
    }

    /// Whether a class that had a last day gives way to one without, other than the class that was to follow it anyway.
    #[must_use]
    pub fn becomes_permanent(&self) -> bool {
        // Databases write a year such as 9999 for never.
        const FAR: Date = Date::constant(9000, 1, 1);
        let (had, has) = (self.before.class_on(FAR), self.after().class_on(FAR));
        let had_end = self.before.until.is_some_and(|it| it < FAR);
        had_end && self.before.class != ClassId::other() && has != had && has != ClassId::other()
    }

    /// What it means for the holder from this local day on.
    #[must_use]
    pub fn kind(&self, today: Date) -> EffectKind {
        let (before, after, other) = (self.before, self.after(), ClassId::other());
        let loses_today = before.class_on(today) != other && after.class_on(today) == other;
        let has_ended = loses_today || before.last_day() >= today && after.last_day() < today;
        // Only the program knows which of two classes gets more. Keeping today's class for longer is no loss.
        let loses_on = |day: Date| {
            let (had, has) = (before.class_on(day), after.class_on(day));
            had != other && has != had && (has == other || has != after.class_on(today))
        };
        let changes =
            [before, after].map(|row| [row.from, row.until.and_then(|it| it.tomorrow().ok())]);
        let mut later_days = changes
            .into_iter()
            .flatten()
            .flatten()
            .filter(|day| *day > today);
        match self.change {
            RowChange::Added => EffectKind::Added,
            RowChange::Unchanged => EffectKind::Unchanged,
            RowChange::Outdated => EffectKind::Outdated,
            RowChange::Replaced if has_ended => EffectKind::Ended,
            RowChange::Replaced if after.members < before.members || later_days.any(loses_on) => {
                EffectKind::Reduced
            }
            RowChange::Replaced => EffectKind::Changed,
        }
    }
}

/// Without the first day. Omitted values become empty ones.
impl From<&RowValues> for admin::Entitlement {
    fn from(values: &RowValues) -> Self {
        Self {
            class: values.class.clone(),
            members: values.members.unwrap_or(1),
            until: values.until.clone().unwrap_or_default(),
            then: values.then.clone().unwrap_or_default(),
        }
    }
}

/// With the values that the row has.
impl From<&Entitlement> for RowValues {
    fn from(row: &Entitlement) -> Self {
        Self {
            class: row.class.to_string(),
            members: Some(row.members.into()),
            first_day: row.from.map(|it| it.to_string()),
            until: row.until.map(|it| it.to_string()),
            then: row.then.map(|it| it.to_string()),
            feed_reference: row.reference.map(|it| it.to_string()),
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use jiff::civil::date;

    use super::*;

    /// From a text such as `van 2 5 20`: the class, the members, and the first and last day in May, 0 for none; then perhaps the next class.
    fn row(text: &str) -> Entitlement {
        let words: Vec<_> = text.split(' ').collect();
        let day = |word: &str| (word != "0").then(|| date(2026, 5, word.parse().unwrap()));
        Entitlement {
            class: words[0].parse().unwrap(),
            members: words[1].parse().unwrap(),
            from: day(words[2]),
            until: day(words[3]),
            then: words.get(4).map(|it| it.parse().unwrap()),
            reference: None,
            site: None,
            next: None,
        }
    }

    #[test]
    fn an_omitted_value_keeps_what_is_stored_and_an_empty_one_does_not() {
        let all = Statement::MEMBERS + Statement::FROM + Statement::UNTIL + Statement::THEN;
        for (values, omitted, expected) in [
            ("van 1 0 0", all, "van 4 5 20"),
            ("van 1 0 0", 0, "van 1 0 0"),
            ("van 2 0 0", Statement::UNTIL, "van 2 0 20"),
            ("car 1 0 0", all, "car 4 0 0"),
        ] {
            let values = row(values);
            let applied = Statement::new(values, omitted).applied_to(&row("van 4 5 20"));
            assert_eq!(applied, row(expected));
        }
    }

    #[test]
    fn whatever_takes_something_away_is_told_apart() {
        for (before, after, expected) in [
            ("van 1 0 0", "other 1 0 0", EffectKind::Ended),
            ("van 1 0 0", "van 1 0 9", EffectKind::Ended),
            ("van 1 0 0", "van 1 11 0", EffectKind::Ended),
            ("van 1 15 0", "other 1 0 0", EffectKind::Ended),
            ("van 1 0 0", "van 1 0 10", EffectKind::Reduced),
            ("van 1 15 0", "van 1 16 0", EffectKind::Reduced),
            ("van 3 0 0", "van 2 0 0", EffectKind::Reduced),
            ("van 1 0 0", "van 1 0 10 car", EffectKind::Reduced),
            ("van 1 0 20 bus", "van 1 0 20 car", EffectKind::Reduced),
            ("van 1 0 20 car", "van 1 0 25 car", EffectKind::Changed),
            ("van 1 0 20", "van 2 3 25", EffectKind::Changed),
            ("van 1 0 5", "van 1 0 4", EffectKind::Changed),
            ("van 1 0 0", "car 1 0 0", EffectKind::Changed),
        ] {
            let kind = replacement(before, after).kind(date(2026, 5, 10));
            assert_eq!(kind, expected, "{before} to {after}");
        }
    }

    #[test]
    fn a_permit_that_loses_its_last_day_becomes_permanent() {
        for (before, after, expected) in [
            ("van 1 0 5", "van 1 0 0", true),
            ("car 1 0 5", "van 1 0 0", true),
            ("van 1 0 5", "van 1 0 5 car", true),
            ("van 1 0 5 car", "van 1 0 0", true),
            ("van 1 0 5 car", "car 1 0 0", false),
            ("van 1 0 5", "van 1 0 25", false),
            ("van 1 0 5", "other 1 0 0", false),
            ("other 1 0 0", "van 1 0 0", false),
        ] {
            assert_eq!(
                replacement(before, after).becomes_permanent(),
                expected,
                "{before} to {after}"
            );
        }
    }

    fn replacement(before: &str, after: &str) -> RowEffect {
        RowEffect {
            change: RowChange::Replaced,
            before: row(before),
            stated: Some(row(after)),
            was_endable: true,
            is_repeated: false,
        }
    }
}
