//! Makes one row of the rows of a holder. Each row is a permit for a span of days.
//!
//! Invariants: on each day, the permit counts that has begun last and has not ended. That depends neither on the day of the
//! import nor on the order of the lines, unless a line [corrects](Permit::corrects) an earlier one.

use jiff::{ToSpan as _, civil::Date};
use quorate_proto::admin::{NextPermit, RowAdditions, RowValues};

use crate::limits::HOLDER_ROWS_MAX;

/// What a line, or all lines of a holder, say.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Stated {
    pub(super) values: RowValues,
    pub(super) additions: Option<RowAdditions>,
}

/// Why the row of a holder may not be what their rows mean, the gravest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Conflict {
    /// Two rows differ about today or a later day, and their first days do not decide.
    Contradiction,
    /// A row of the register has no room for a permit that begins later.
    Deferral,
    /// A later line covers all days of an earlier one, which counts because it begins later. A file of changes means otherwise.
    Backdating,
}

#[derive(Clone)]
struct Permit {
    line: u64,
    stated: Stated,
    first: Date,
    /// The last day about which it says anything.
    last: Date,
}

/// Returns the row with the permit of today and the next one. `rows`: lines and values, in the order of the file. `dated`: the
/// day of the file.
pub(super) fn join<'a>(
    rows: impl Iterator<Item = (u64, &'a Stated)>,
    dated: Date,
    today: Date,
) -> (Stated, Option<(Conflict, [u64; 2])>) {
    let (permits, conflict) = corrected(rows, today);
    let reference = counting_from(&permits, today)
        .first()
        .map(|it| it.stated.values.feed_reference.clone());
    let permits = renewed(permits);
    let mut counting = counting_from(&permits, today).into_iter().cloned();
    let Some(mut running) = counting.next() else {
        return Default::default();
    };
    // The permit before a renewal may be that of a vehicle's previous owner.
    running.stated.values.feed_reference = reference.flatten();
    // A row holds from the date of its file, so room that is left goes to the permit by which slips since then are judged.
    let earlier = || {
        let since = counting_from(&permits, dated.min(today)).into_iter();
        let mut ended = since.filter(|it| it.line != running.line);
        let fits = |it: &&Permit| it.first > running.first || !running.has_next_class();
        ended.rfind(fits).cloned()
    };
    let Some(other) = counting.next().or_else(earlier) else {
        return (running.stated, conflict);
    };
    let (first, next) = if running.first < other.first {
        (running, other)
    } else {
        (other, running)
    };
    let deferred = counting.next().map(|third| [next.line, third.line]);
    let deferred = deferred.or(next.has_next_class().then_some([first.line, next.line]));
    let deferral = deferred.map(|lines| (Conflict::Deferral, lines));
    let mut joined = first.stated;
    joined.additions.get_or_insert_default().next_permit = Some(next.into_next());
    (joined, conflict.into_iter().chain(deferral).min())
}

/// The permits that no later line corrects, by their first days. No two have the same.
fn corrected<'a>(
    rows: impl Iterator<Item = (u64, &'a Stated)>,
    today: Date,
) -> (Vec<Permit>, Option<(Conflict, [u64; 2])>) {
    let (mut permits, mut conflict) = (Vec::<Permit>::new(), None);
    for later in rows.map(Permit::new) {
        let doubted = permits.iter().filter(|it| it.last >= today);
        let found = doubted.filter_map(|it| Some((later.conflict(it)?, [it.line, later.line])));
        conflict = found.chain(conflict).min_by_key(|(kind, _)| *kind);
        permits.retain(|it| !later.corrects(it));
        permits.push(later);
        if permits.len() > HOLDER_ROWS_MAX {
            permits.sort_by_key(|it| (it.last < today, it.first.duration_since(today).abs()));
            permits.pop();
        }
    }
    permits.sort_by_key(|it| it.first);
    (permits, conflict)
}

/// Makes one permit of those that give the same and have no gap between them.
fn renewed(mut permits: Vec<Permit>) -> Vec<Permit> {
    permits.dedup_by(|next, kept| {
        let is_renewal = next.gives_the_same(kept)
            && next.first.saturating_sub(1.day()) <= kept.last
            && !kept.has_next_class();
        if is_renewal && next.last >= kept.last {
            let (values, renewal) = (&mut kept.stated.values, &mut next.stated.values);
            (values.until, values.then) = (renewal.until.take(), renewal.then.take());
            kept.last = next.last;
        }
        is_renewal
    });
    permits
}

/// The permits that count on this day or later, in the order in which they do. If all have ended, it is the last one to end.
fn counting_from(permits: &[Permit], day: Date) -> Vec<&Permit> {
    let changes = permits
        .iter()
        .flat_map(|it| [it.first, it.last.saturating_add(1.day())]);
    let mut days: Vec<_> = changes.filter(|it| *it > day).chain([day]).collect();
    days.sort_unstable();
    let on = |day| {
        permits
            .iter()
            .rfind(|it| (it.first..=it.last).contains(&day))
    };
    let mut counting = Vec::<&Permit>::new();
    for permit in days.into_iter().filter_map(on) {
        if counting.iter().all(|it| it.line != permit.line) {
            counting.push(permit);
        }
    }
    if counting.is_empty() {
        counting.extend(permits.iter().max_by_key(|it| it.last));
    }
    counting
}

impl Permit {
    fn new((line, stated): (u64, &Stated)) -> Self {
        let mut permit = Self {
            line,
            first: stated.values.first_day().parse().unwrap_or(Date::MIN),
            last: Date::MAX,
            stated: stated.clone(),
        };
        if !permit.has_next_class() {
            permit.last = stated.values.until().parse().unwrap_or(Date::MAX);
        }
        permit
    }

    /// Whether it replaces that of an earlier line, as in a file of changes: it has the same first day, or takes the class away
    /// on all its days.
    fn corrects(&self, earlier: &Self) -> bool {
        let has_class = |it: &Self| it.stated.values.class != "other" || it.has_next_class();
        self.first == earlier.first
            || self.covers(earlier) && has_class(earlier) && !has_class(self)
    }

    fn conflict(&self, earlier: &Self) -> Option<Conflict> {
        if self.corrects(earlier) {
            (self.stated != earlier.stated).then_some(Conflict::Contradiction)
        } else {
            (self.covers(earlier) && !self.gives_the_same(earlier)).then_some(Conflict::Backdating)
        }
    }

    fn covers(&self, other: &Self) -> bool {
        self.first <= other.first && other.last <= self.last
    }

    fn gives_the_same(&self, other: &Self) -> bool {
        let (own, other) = (&self.stated, &other.stated);
        (&own.values.class, own.values.members, &own.additions)
            == (&other.values.class, other.values.members, &other.additions)
    }

    fn has_next_class(&self) -> bool {
        !["", "other"].contains(&self.stated.values.then())
    }

    fn into_next(self) -> NextPermit {
        let Stated { values, additions } = self.stated;
        NextPermit {
            first_day: values.first_day.unwrap_or_default(),
            class: values.class,
            until: values.until.unwrap_or_default(),
            members: values.members.unwrap_or_default(),
            own_site: additions.and_then(|it| it.own_site).unwrap_or_default(),
            feed_reference: values.feed_reference.unwrap_or_default(),
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use jiff::civil::date;
    use quorate_proto::register::update::RowUpdate;

    use super::{Conflict::*, *};
    use crate::register::sample;

    /// From a text such as `van 5 20`: the class, and the first and last day in May, 0 for none; then perhaps the next class.
    /// The next permit follows ` + `.
    fn row(text: &str) -> Stated {
        if let Some((first, next)) = text.split_once(" + ") {
            let mut joined = row(first);
            let next = Permit::new((0, &row(next))).into_next();
            joined.additions.get_or_insert_default().next_permit = Some(next);
            return joined;
        }
        let words: Vec<_> = text.split(' ').collect();
        let day = |word| match word {
            "0" => String::new(),
            _ => format!("2026-05-{word:0>2}"),
        };
        let values = RowValues {
            class: words[0].to_owned(),
            first_day: Some(day(words[1])),
            until: Some(day(words[2])),
            then: Some(words.get(3).copied().unwrap_or_default().to_owned()),
            ..RowValues::default()
        };
        Stated {
            values,
            additions: None,
        }
    }

    fn may(day: i8) -> Date {
        date(2026, 5, day)
    }

    /// Today is 10 May.
    fn joined<'a>(rows: impl Iterator<Item = &'a str>, dated: i8) -> (Stated, Option<Conflict>) {
        let rows: Vec<_> = rows.map(row).collect();
        let (stated, conflict) = join((2..).zip(&rows), may(dated), may(10));
        (stated, conflict.map(|(kind, _)| kind))
    }

    #[test]
    fn permits_that_follow_each_other_are_joined_in_either_order() {
        for (rows, dated, expected, conflict) in [
            ("car 1 15, car 16 25", 10, "car 1 25", None),
            ("car 1 16, car 16 20, car 21 0", 10, "car 1 0", None),
            ("van 1 4, car 5 20", 10, "car 5 20", None),
            ("van 1 4, car 5 20", 4, "van 1 4 + car 5 20", None),
            ("van 1 5, car 5 20", 10, "car 5 20", None),
            ("car 1 4, car 5 20", 10, "car 1 20", None),
            ("car 1 4, car 15 20", 10, "car 15 20", None),
            ("car 1 4, van 5 8", 10, "van 5 8", None),
            ("car 0 0, car 0 0", 10, "car 0 0", None),
            ("car 1 20, van 5 8", 10, "car 1 20", None),
            ("car 1 15, van 16 25", 10, "car 1 15 + van 16 25", None),
            ("car 1 15, car 18 25", 10, "car 1 15 + car 18 25", None),
            (
                "car 1 15, van 16 20, van 21 25",
                10,
                "car 1 15 + van 16 25",
                None,
            ),
            (
                "car 1 15, van 16 20, car 21 25",
                10,
                "car 1 15 + van 16 20",
                Some(Deferral),
            ),
            (
                "car 1 15, van 16 20 car",
                10,
                "car 1 15 + van 16 20",
                Some(Deferral),
            ),
        ] {
            let expected = (row(expected), conflict);
            assert_eq!(joined(rows.split(", "), dated), expected, "{rows}");
            assert_eq!(
                joined(rows.rsplit(", "), dated),
                expected,
                "{rows} reversed"
            );
        }
    }

    #[test]
    fn joined_permits_have_the_reference_of_the_running_one() {
        let rows = ["car 1 4", "car 5 20", "car 21 25"].map(|text| {
            let mut stated = row(text);
            stated.values.feed_reference = Some(text.to_owned());
            stated
        });
        let values = join((2..).zip(&rows), may(10), may(10)).0.values;
        assert_eq!(
            (values.first_day(), values.feed_reference()),
            ("2026-05-01", "car 5 20")
        );
    }

    #[test]
    fn a_later_line_corrects_one_with_the_same_first_day_or_revokes_it() {
        for (rows, expected, conflict) in [
            ("car 0 0, van 0 0", "van 0 0", Some(Contradiction)),
            ("car 0 5, car 0 20", "car 0 20", None),
            ("car 1 20, car 1 5", "car 1 5", Some(Contradiction)),
            (
                "car 1 15, car 16 25, other 0 0",
                "other 0 0",
                Some(Contradiction),
            ),
            ("car 0 0, van 16 20", "car 0 0 + van 16 20", None),
            ("van 5 0, car 1 0", "van 5 0", Some(Backdating)),
        ] {
            let expected = (row(expected), conflict);
            assert_eq!(joined(rows.split(", "), 10), expected, "{rows}");
        }
    }

    /// Tries all files of up to three permits within five days, in both orders and on each day.
    #[test]
    fn a_file_means_the_same_on_every_day() {
        let program = sample::program(&["9{6}"], true);
        let spans = (1..=5).flat_map(|first| (first..=5).chain([0]).map(move |last| (first, last)));
        let permits: Vec<(i8, i8, u32)> = spans
            .flat_map(|(first, last)| [2, 3].map(|members| (first, last, members)))
            .collect();
        let mut files = Vec::new();
        for &one in &permits {
            for &two in permits.iter().filter(|it| it.0 > one.0) {
                files.push(vec![one, two]);
                let later = permits.iter().filter(|it| it.0 > two.0);
                files.extend(later.map(|&three| vec![one, two, three]));
            }
        }
        for file in files {
            let rows = file.iter().map(|(first, last, members)| {
                let mut stated = row(&format!("large {first} {last}"));
                stated.values.members = Some(*members);
                stated
            });
            let rows: Vec<_> = rows.collect();
            let meant = |day: i8| {
                let runs = |it: &&(i8, i8, u32)| it.0 <= day && (it.1 == 0 || day <= it.1);
                file.iter().rfind(runs).map(|it| it.2)
            };
            for today in 1..=6 {
                let (stated, conflict) = join((2..).zip(&rows), may(1), may(today));
                let reversed = join((2..).zip(rows.iter().rev()), may(1), may(today));
                assert_eq!(stated, reversed.0, "{file:?} on day {today}");
                let read =
                    RowUpdate::read_with(&stated.values, stated.additions.as_ref(), &program);
                let stored = read.unwrap().values;
                // Two permits fit on all days. Of more, the row has all that are to come, or says that it does not.
                let days = match (file.len(), conflict) {
                    (2, None) => 1..=7,
                    (3, None) => today..=7,
                    (3, Some((Deferral, _))) => today..=today,
                    other => panic!("{file:?} on day {today}: {other:?}"),
                };
                for day in days {
                    let has_class = stored.class_on(may(day)).as_str() == "large";
                    let given = has_class.then(|| u32::from(stored.members_on(may(day))));
                    assert_eq!(given, meant(day), "{file:?} on day {today}, about {day}");
                }
            }
        }
    }
}
