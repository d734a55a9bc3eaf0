//! Groups of holders that a program can tell apart, and their names.

use std::collections::BTreeSet;

use quorate_proto::{
    ids::ClassId,
    program::{BirthYears, Program},
};

use crate::{gives_birth_year, text::listed};

pub(super) const EVERYBODY: &str = "everybody";

/// Years of birth that no clause tells apart; `None`: the ID does not give the year.
pub(super) type Born = Option<BirthYears>;

/// Cuts all years at the ends of these ranges, ascending. It leaves out what no ID of the programs can say.
pub(super) fn cohorts(
    programs: &[&Program],
    ranges: impl Iterator<Item = BirthYears>,
) -> Vec<Born> {
    let ends = ranges.flat_map(|it| [it.first, it.last.and_then(|last| last.checked_add(1))]);
    let cuts: BTreeSet<u16> = ends.flatten().filter(|year| *year > 0).collect();
    let firsts = [None].into_iter().chain(cuts.iter().copied().map(Some));
    let lasts = cuts.iter().map(|year| Some(year - 1)).chain([None]);
    let schemes = || programs.iter().flat_map(|it| it.id_schemes()).copied();
    let mut cohorts = Vec::new();
    if schemes().any(gives_birth_year) {
        let years = firsts.zip(lasts);
        cohorts.extend(years.map(|(first, last)| Some(BirthYears { first, last })));
    }
    let defines_one = programs.iter().any(|it| !it.defined_schemes().is_empty());
    if defines_one || !schemes().all(gives_birth_year) {
        cohorts.push(None);
    }
    cohorts
}

/// What the ID of one of them says.
pub(super) fn year_in(born: Born) -> Option<u16> {
    born.map(|years| years.first.or(years.last).unwrap_or(2000))
}

/// "car and van", "born in 2002 or later". Each list is `None` if it is complete.
pub(super) fn named(classes: Option<&[ClassId]>, born: Option<&[Born]>) -> String {
    match (classes.map(|it| listed(it, "and")), born.map(births)) {
        (Some(classes), Some(born)) => format!("{classes}, {born}"),
        (Some(one), None) | (None, Some(one)) => one,
        (None, None) => EVERYBODY.to_owned(),
    }
}

fn births(born: &[Born]) -> String {
    let mut joined: Vec<BirthYears> = Vec::new();
    for years in born.iter().flatten() {
        match joined.last_mut() {
            Some(earlier) if earlier.last.map(|it| it + 1) == years.first => {
                earlier.last = years.last;
            }
            _ => joined.push(*years),
        }
    }
    let ranges = joined.iter().map(|it| match (it.first, it.last) {
        (Some(first), Some(last)) if first == last => format!("born in {first}"),
        (Some(first), Some(last)) => format!("born from {first} to {last}"),
        (Some(first), None) => format!("born in {first} or later"),
        (None, Some(last)) => format!("born in {last} or earlier"),
        (None, None) => "IDs with a year of birth".to_owned(),
    });
    let unknown = born
        .contains(&None)
        .then_some("IDs without a year of birth");
    let all: Vec<_> = ranges.chain(unknown.map(str::to_owned)).collect();
    listed(&all, "and")
}
