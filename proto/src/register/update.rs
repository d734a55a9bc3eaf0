//! What a file or an operator says about one holder, and what that does to the stored row.

use jiff::civil::Date;
use minicbor::{Decode, Encode};

use super::{Entitlement, Hold, NextPermit, RowChange};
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
pub struct RowUpdate {
    /// The defaults stand in for omitted values.
    #[n(0)]
    pub values: Entitlement,
    /// A sum of flags such as [`Self::MEMBERS`].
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
    pub statement: RowUpdate,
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

impl RowUpdate {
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
    /// The own site is omitted. From cluster version 8 on.
    pub const SITE: u8 = 32;
    /// The next permit is omitted. From cluster version 8 on.
    pub const NEXT: u8 = 64;

    /// One that names no scheme.
    #[must_use]
    pub const fn new(values: Entitlement, omitted: u8) -> Self {
        Self {
            values,
            omitted,
            scheme: None,
        }
    }

    /// Names the holder's scheme if the cluster version can store it, and drops the flags that the version lacks.
    #[must_use]
    pub fn about(self, scheme: SchemeTag, version: ClusterVersion) -> Self {
        let scheme = (version >= ClusterVersion::SEVENTH).then_some(scheme);
        let mut omitted = self.omitted;
        if version < ClusterVersion::EIGHTH {
            omitted &= !(Self::SITE | Self::NEXT);
        }
        Self {
            omitted,
            scheme,
            ..self
        }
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

    /// The same, if the message has no field for a site or a next permit either.
    #[must_use]
    pub const fn of_plain(values: Entitlement) -> Self {
        let site = if values.site.is_none() { Self::SITE } else { 0 };
        let next = if values.next.is_none() { Self::NEXT } else { 0 };
        Self::new(values, Self::of(values).omitted + site + next)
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
            (true, Self::SITE + Self::NEXT),
        ];
        let omitted = omitted.iter().filter(|(is_omitted, _)| *is_omitted);
        Ok(Self::new(values, omitted.map(|(_, flag)| flag).sum()))
    }

    /// The row after this statement, which is about this local day. Dates belong to their class, so a new class does not
    /// inherit them.
    #[must_use]
    pub fn applied_to(&self, stored: &Entitlement, day: Date) -> Entitlement {
        // Omitted values are those of the permit that counts by now.
        let stored = &stored.as_of(day);
        let mut row = self.values;
        if self.omits(Self::MEMBERS) {
            row.members = stored.members;
        }
        if self.omits(Self::REFERENCE) {
            row.reference = stored.reference;
        }
        if self.omits(Self::SITE) {
            row.site = stored.site;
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
        row.next = if self.omits(Self::NEXT) {
            kept_next(stored, &row, day)
        } else {
            row.next.map(|next| self.completed(next, stored))
        };
        row
    }

    /// A stated next permit, with the stored values of its first day for those that are omitted.
    fn completed(&self, mut next: NextPermit, stored: &Entitlement) -> NextPermit {
        let stored = stored.as_of(next.from);
        if self.omits(Self::MEMBERS) {
            next.members = stored.members;
        }
        if self.omits(Self::REFERENCE) {
            next.reference = stored.reference;
        }
        if self.omits(Self::SITE) {
            next.site = stored.site;
        }
        next
    }

    /// Whether it omits the value with this flag.
    #[must_use]
    pub const fn omits(&self, value: u8) -> bool {
        self.omitted & value != 0
    }
}

/// The stored next permit, if it still follows the changed row. A value that both permits had in common changes in both.
fn kept_next(stored: &Entitlement, row: &Entitlement, day: Date) -> Option<NextPermit> {
    let span = |it: &Entitlement| (it.class, it.from, it.until, it.then);
    // One that has begun would hide the change.
    let mut next = stored
        .next
        .filter(|next| next.from > day && span(stored) == span(row))?;
    if next.members == stored.members {
        next.members = row.members;
    }
    if next.site == stored.site {
        next.site = row.site;
    }
    if next.reference == stored.reference {
        next.reference = row.reference;
    }
    Some(next)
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
        let other = ClassId::other();
        let ends = |class, until: Option<Date>| class != other && until.is_some_and(|it| it < FAR);
        let next = self.before.next;
        let had_end = ends(self.before.class, self.before.until)
            || next.is_some_and(|next| next.class == other || ends(next.class, next.until));
        had_end && has != had && has != other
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
        let shrinks_on = |day: Date| {
            // Between two permits, the size of the household gives nothing.
            let matters = day == today || before.class_on(day) != other || before.class == other;
            matters && after.members_on(day) < before.members_on(day)
        };
        let mut days = before.days_from(today).chain(after.days_from(today));
        let is_reduced = days.any(|day| shrinks_on(day) || day > today && loses_on(day));
        match self.change {
            RowChange::Added => EffectKind::Added,
            RowChange::Unchanged => EffectKind::Unchanged,
            RowChange::Outdated => EffectKind::Outdated,
            // The row only loses a permit that its next one has replaced.
            RowChange::Replaced if before.next.is_some() && after == before.as_of(today) => {
                EffectKind::Unchanged
            }
            RowChange::Replaced if has_ended => EffectKind::Ended,
            RowChange::Replaced if is_reduced => EffectKind::Reduced,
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
    /// The next permit follows ` + `.
    fn row(text: &str) -> Entitlement {
        if let Some((first, next)) = text.split_once(" + ") {
            let next = row(next);
            let next = Some(NextPermit {
                until: next.until,
                ..NextPermit::new(next.from.unwrap(), next.class, next.members)
            });
            return Entitlement { next, ..row(first) };
        }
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
        let all = RowUpdate::MEMBERS + RowUpdate::FROM + RowUpdate::UNTIL + RowUpdate::THEN;
        for (values, omitted, expected) in [
            ("van 1 0 0", all, "van 4 5 20"),
            ("van 1 0 0", 0, "van 1 0 0"),
            ("van 2 0 0", RowUpdate::UNTIL, "van 2 0 20"),
            ("car 1 0 0", all, "car 4 0 0"),
        ] {
            let values = row(values);
            let applied =
                RowUpdate::new(values, omitted).applied_to(&row("van 4 5 20"), date(2026, 5, 10));
            assert_eq!(applied, row(expected));
        }
    }

    #[test]
    fn a_row_gives_each_permit_on_its_days() {
        for (text, expected, last) in [
            (
                "van 4 2 3 + car 5 4 5",
                "other4 van4 van4 car5 car5 other5",
                5,
            ),
            (
                "van 4 0 1 + car 5 4 5",
                "van4 other4 other4 car5 car5 other5",
                5,
            ),
            (
                "van 4 0 5 + car 5 2 3",
                "van4 car5 car5 van4 van4 other4",
                5,
            ),
            (
                "van 4 0 1 bus + other 1 4 0",
                "van4 bus4 bus4 other1 other1 other1",
                3,
            ),
        ] {
            let (row, may) = (row(text), |day| date(2026, 5, day));
            let given =
                |row: &Entitlement, day| format!("{}{}", row.class_on(day), row.members_on(day));
            let days: Vec<_> = (1..=6).map(|day| given(&row, may(day))).collect();
            assert_eq!((&*days.join(" "), row.last_day()), (expected, may(last)));
            for (from, day) in (1..=6).flat_map(|from| (from..=6).map(move |day| (from, day))) {
                assert_eq!(
                    given(&row.as_of(may(from)), may(day)),
                    given(&row, may(day))
                );
            }
        }
    }

    #[test]
    fn a_statement_without_dates_changes_the_permit_of_its_day() {
        let omitted = RowUpdate::FROM + RowUpdate::UNTIL + RowUpdate::THEN + RowUpdate::NEXT;
        for (stored, values, day, expected) in [
            (
                "van 4 0 9 + van 5 10 20",
                "van 3 0 0",
                9,
                "van 3 0 9 + van 5 10 20",
            ),
            ("van 4 0 9 + van 5 10 20", "van 3 0 0", 10, "van 3 10 20"),
            (
                "van 4 0 9 + car 4 10 20",
                "van 3 0 0",
                9,
                "van 3 0 9 + car 3 10 20",
            ),
            ("van 4 0 9 + van 5 10 20", "other 1 0 0", 9, "other 1 0 0"),
            ("van 4 0 0 + van 5 10 20", "van 3 0 0", 15, "van 3 0 0"),
        ] {
            let statement = RowUpdate::new(row(values), omitted);
            let applied = statement.applied_to(&row(stored), date(2026, 5, day));
            assert_eq!(applied, row(expected), "{stored} on day {day}");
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
            (
                "van 5 0 9 + van 4 10 0",
                "van 4 10 0",
                EffectKind::Unchanged,
            ),
            ("van 5 0 20", "van 5 0 20 + van 4 21 0", EffectKind::Changed),
            ("van 5 0 0", "van 5 0 20 + van 4 21 0", EffectKind::Reduced),
            ("van 4 0 20 + van 5 21 0", "van 4 0 20", EffectKind::Reduced),
            ("van 4 0 5 + van 5 21 0", "van 4 0 5", EffectKind::Ended),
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
            ("van 1 0 0 + van 2 9 0", "van 2 9 0", false),
            ("van 1 0 0 + other 1 9 0", "van 1 0 0", true),
            ("van 1 0 5 + car 1 9 0", "car 1 9 0", false),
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
