//! The program of a demo: one that is shipped, or a file.

use std::{
    ffi::OsStr,
    path::{Path, PathBuf},
};

use clap::{
    ValueEnum as _,
    builder::{PossibleValue, TypedValueParser},
};
use jiff::{Timestamp, ToSpan as _};
use quorate_common::{config_file, exit::Failure};
use quorate_policy::shipped;
use quorate_proto::program::{Program, Rule};

use super::example::ProgramName;

/// The shipped programs that are no [`ProgramName`]: id and description.
const SHIPPED: [(&str, &str); 7] = [
    ("de-cannabis", "Germany: grams a day and a month, by age"),
    ("in-lpg", "India: gas cylinders a year, with a wait"),
    ("in-ration-card", "India: grain for each household member"),
    ("lk-fuel-2026", "Sri Lanka: litres a week, with QR cards"),
    ("my-petrol", "Malaysia: subsidised litres a month"),
    ("tw-mask-2020", "Taiwan: masks from February to May 2020"),
    ("us-pseudoephedrine", "United States: grams in tablets"),
];

/// The hour at which the clock of a demo starts if its program is not in force now.
const OPENING_HOUR: i8 = 10;

/// The value of `--program`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Choice {
    /// With the Korean example sites.
    Example(ProgramName),
    /// The name of another shipped program, or a file.
    Other(PathBuf),
}

/// A program for which the demo invents sites and holders.
pub(crate) struct OtherProgram {
    pub(crate) program: Program,
    pub(crate) text: String,
}

impl OtherProgram {
    /// A shipped program takes precedence over a file of the same name.
    pub(crate) fn read(name: &Path) -> Result<Self, Failure> {
        let text = match name.to_str().and_then(shipped::text) {
            Some(text) => text.to_owned(),
            None if name.exists() => config_file::read_text(name)?,
            None => {
                let names: Vec<_> = names().map(|it| it.get_name().to_owned()).collect();
                let what = format!("{} is neither a shipped program nor a file", name.display());
                return Err(Failure::usage(what).next(format!("choose among {}", names.join(", "))));
            }
        };
        let program = quorate_policy::for_founding(name, &text)?;
        Ok(Self { program, text })
    }
}

/// The rule in force, unless it sells nothing.
pub(crate) fn open_rule(program: &Program, at_ms: i64) -> Option<&Rule> {
    program.rule_at(at_ms).filter(|rule| !rule.closed)
}

/// A time at which a program sells, if it does not now: under its next open rule, or else under its last.
pub(crate) fn time_to_try(program: &Program, now_ms: i64) -> Option<Timestamp> {
    if open_rule(program, now_ms).is_some() {
        return None;
    }
    let starts = program.rules().iter().map(|rule| rule.effective_from_ms);
    let starts: Vec<_> = starts
        .filter(|at_ms| open_rule(program, *at_ms).is_some())
        .collect();
    let next = starts.iter().find(|at_ms| **at_ms > now_ms);
    let start = Timestamp::from_millisecond(*next.or(starts.last())?).ok()?;
    let local = start.to_zoned_datetime(program.zone().clone());
    let later = local.checked_add(i64::from((OPENING_HOUR - local.hour()).max(0)).hours());
    let later = later.ok().map(|it| it.timestamp());
    let is_open = |at: &Timestamp| open_rule(program, at.as_millisecond()).is_some();
    Some(later.filter(is_open).unwrap_or(start))
}

/// Takes any text, and lists the shipped programs in the help.
#[derive(Clone)]
pub(crate) struct ChoiceParser;

impl TypedValueParser for ChoiceParser {
    type Value = Choice;

    fn parse_ref(
        &self,
        _: &clap::Command,
        _: Option<&clap::Arg>,
        value: &OsStr,
    ) -> Result<Choice, clap::Error> {
        let mut examples = ProgramName::value_variants().iter();
        let example = examples.find(|it| value == it.id());
        Ok(example.map_or_else(|| Choice::Other(value.into()), |it| Choice::Example(*it)))
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        Some(Box::new(names()))
    }
}

fn names() -> impl Iterator<Item = PossibleValue> {
    let examples = ProgramName::value_variants().iter();
    let others = SHIPPED.map(|(id, about)| PossibleValue::new(id).help(about));
    examples
        .filter_map(ProgramName::to_possible_value)
        .chain(others)
}

#[cfg(test)]
pub(super) mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    pub(in crate::local_cluster) fn shipped() -> impl Iterator<Item = Program> {
        let read = SHIPPED.iter().map(|it| OtherProgram::read(Path::new(it.0)));
        read.map(|it| it.unwrap().program)
    }

    #[test]
    fn every_shipped_file_can_be_named() {
        let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../programs");
        for entry in std::fs::read_dir(directory).unwrap() {
            let path = entry.unwrap().path();
            if path.extension().is_some_and(|it| it == "yaml") {
                let id = OtherProgram::read(&path).unwrap().program.id();
                assert!(names().any(|it| it.get_name() == id.as_str()), "{id}");
            }
        }
    }

    #[test]
    fn a_program_is_tried_at_a_time_when_it_sells() {
        let taiwan = OtherProgram::read(Path::new("tw-mask-2020"))
            .unwrap()
            .program;
        let at = |text: &str| text.parse::<Timestamp>().unwrap();
        for (now, expected) in [
            ("2019-01-01T00:00Z", Some("2020-02-06T10:00+08:00")),
            ("2020-03-20T00:00Z", None),
            ("2026-01-01T00:00Z", Some("2020-04-09T10:00+08:00")),
        ] {
            let tried = time_to_try(&taiwan, at(now).as_millisecond());
            assert_eq!(tried, expected.map(at), "{now}");
        }
    }
}
