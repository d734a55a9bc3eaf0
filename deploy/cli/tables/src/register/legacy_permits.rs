//! Makes one row of the rows of a holder for a cluster before version 8, whose rows have no room for a next permit.
//!
//! Invariant: a permit that has yet to begin never ends the one that runs today.

use jiff::{ToSpan as _, civil::Date};
use quorate_proto::admin::RowValues;

use super::permits::Conflict;
use crate::limits::HOLDER_ROWS_MAX;

struct Permit {
    line: u64,
    values: RowValues,
    first: Date,
    /// The last day about which it says anything.
    last: Date,
}

/// Returns the row that holds today, extended by those that follow it. `rows`: lines and values, in the order of the file.
pub(super) fn join<'a>(
    rows: impl Iterator<Item = (u64, &'a RowValues)>,
    today: Date,
) -> (RowValues, Option<(Conflict, [u64; 2])>) {
    let (mut permits, mut conflict) = (Vec::<Permit>::new(), None);
    for later in rows.map(Permit::new) {
        for replaced in permits.extract_if(.., |it| later.replaces(it, today)) {
            if replaced.values != later.values && replaced.last >= today {
                conflict = Some((Conflict::Contradiction, [replaced.line, later.line]));
            }
        }
        permits.push(later);
        if permits.len() > HOLDER_ROWS_MAX {
            permits.sort_by_key(|it| (it.last < today, it.first.duration_since(today).abs()));
            permits.pop();
        }
    }
    permits.sort_by_key(|it| it.first);
    // If all have ended, the last one counts.
    let running = permits
        .iter()
        .rposition(|it| (it.first..=it.last).contains(&today));
    let start = running.or_else(|| permits.iter().position(|it| it.first > today));
    let mut start = start.unwrap_or(permits.len().saturating_sub(1));
    // The permit before a renewal may be that of a vehicle's previous owner.
    let reference = permits
        .get(start)
        .and_then(|it| it.values.feed_reference.clone());
    // A row holds from the date of its file, so slips from before a renewal may be judged by it.
    while start > 0
        && permits[start].renews(&permits[start - 1])
        && permits[start - 1].reaches(&permits[start])
    {
        start -= 1;
    }
    let mut permits = permits.into_iter().skip(start);
    let Some(mut joined) = permits.next() else {
        return Default::default();
    };
    joined.values.feed_reference = reference;
    let deferred = permits.find(|next| !joined.extend(next));
    let deferral = deferred.map(|next| (Conflict::Deferral, [joined.line, next.line]));
    (joined.values, conflict.or(deferral))
}

impl Permit {
    fn new((line, values): (u64, &RowValues)) -> Self {
        let until = values
            .until()
            .parse()
            .ok()
            .filter(|_| !has_next_class(values));
        Self {
            line,
            first: values.first_day().parse().unwrap_or(Date::MIN),
            last: until.unwrap_or(Date::MAX),
            values: values.clone(),
        }
    }

    /// Whether it corrects that of an earlier line, as in a file of changes.
    fn replaces(&self, earlier: &Self, today: Date) -> bool {
        let overlaps = self.first <= earlier.last && earlier.first <= self.last;
        let follows = self.first > today.max(earlier.first);
        overlaps && !follows && !self.renews(earlier) && !earlier.renews(self)
    }

    fn renews(&self, other: &Self) -> bool {
        self.gives_the_same(other) && self.first > other.first && self.last > other.last
    }

    fn gives_the_same(&self, other: &Self) -> bool {
        (&self.values.class, self.values.members) == (&other.values.class, other.values.members)
    }

    /// The day before its first.
    fn eve(&self) -> Date {
        self.first.saturating_sub(1.day())
    }

    /// Whether its own class lasts until the other begins.
    fn reaches(&self, next: &Self) -> bool {
        next.eve() <= self.last && !has_next_class(&self.values)
    }

    /// Takes in a permit that begins later. Returns false if one row cannot say both.
    fn extend(&mut self, next: &Self) -> bool {
        if !self.reaches(next) || self.values.members != next.values.members {
            return false;
        }
        (self.values.until, self.values.then) = if !self.gives_the_same(next) {
            // The class after the last day has no end, and a file without these columns could never remove them again.
            if self.values.then.is_none() || !next.values.until().is_empty() {
                return false;
            }
            (
                Some(next.eve().to_string()),
                Some(next.values.class.clone()),
            )
        } else if next.last >= self.last {
            (next.values.until.clone(), next.values.then.clone())
        } else {
            return false;
        };
        self.last = next.last;
        true
    }
}

fn has_next_class(values: &RowValues) -> bool {
    !["", "other"].contains(&values.then())
}

#[cfg(test)]
mod tests {
    use jiff::civil::date;

    use super::{Conflict::*, *};

    /// From a text such as `van 5 20`: the class, and the first and last day in May, 0 for none; then perhaps the next class.
    fn row(text: &str) -> RowValues {
        let words: Vec<_> = text.split(' ').collect();
        let day = |word| {
            if word == "0" {
                String::new()
            } else {
                format!("2026-05-{word:0>2}")
            }
        };
        RowValues {
            class: words[0].to_owned(),
            first_day: Some(day(words[1])),
            until: Some(day(words[2])),
            then: Some(words.get(3).copied().unwrap_or_default().to_owned()),
            ..RowValues::default()
        }
    }

    /// Today is 10 May.
    fn joined<'a>(rows: impl Iterator<Item = &'a str>) -> (RowValues, Option<Conflict>) {
        let rows: Vec<_> = rows.map(row).collect();
        let (values, conflict) = join((2..).zip(&rows), date(2026, 5, 10));
        (values, conflict.map(|(kind, _)| kind))
    }

    #[test]
    fn permits_that_follow_each_other_are_joined_in_either_order() {
        for (rows, expected, conflict) in [
            ("car 1 15, car 16 25", "car 1 25", None),
            ("car 1 16, car 16 20, car 21 0", "car 1 0", None),
            ("van 1 4, car 5 20", "car 5 20", None),
            ("car 1 4, car 5 20", "car 1 20", None),
            ("car 1 3, van 2 4, car 6 20", "car 6 20", None),
            ("car 1 4, car 15 20", "car 15 20", None),
            ("car 1 4, van 5 8", "van 5 8", None),
            ("car 0 0, car 0 0", "car 0 0", None),
            ("car 1 15, van 16 0", "car 1 15 van", None),
            ("car 1 15, van 16 25", "car 1 15", Some(Deferral)),
            ("car 1 15, car 18 25", "car 1 15", Some(Deferral)),
        ] {
            assert_eq!(
                joined(rows.split(", ")),
                (row(expected), conflict),
                "{rows}"
            );
            assert_eq!(
                joined(rows.rsplit(", ")),
                (row(expected), conflict),
                "{rows} reversed"
            );
        }
    }

    #[test]
    fn joined_permits_have_the_reference_of_the_running_one() {
        let rows = ["car 1 4", "car 5 20", "car 21 25"].map(|text| RowValues {
            feed_reference: Some(text.to_owned()),
            ..row(text)
        });
        let (values, _) = join((2..).zip(&rows), date(2026, 5, 10));
        assert_eq!(
            (values.first_day(), values.feed_reference()),
            ("2026-05-01", "car 5 20")
        );
    }

    #[test]
    fn a_later_line_corrects_an_earlier_one_but_not_before_its_first_day() {
        for (rows, expected, conflict) in [
            ("car 0 0, van 0 0", "van 0 0", Some(Contradiction)),
            ("car 0 5, car 0 20", "car 0 20", None),
            ("car 1 20, car 1 5", "car 1 5", Some(Contradiction)),
            (
                "car 1 15, car 16 25, other 0 0",
                "other 0 0",
                Some(Contradiction),
            ),
            ("car 0 0, van 16 0", "car 0 15 van", None),
            ("car 0 0, van 16 20", "car 0 0", Some(Deferral)),
        ] {
            assert_eq!(
                joined(rows.split(", ")),
                (row(expected), conflict),
                "{rows}"
            );
        }
    }
}
