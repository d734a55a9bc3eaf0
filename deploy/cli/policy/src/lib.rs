//! A ration program as an operator writes it: a YAML file.
//!
//! Invariant: a program that is returned here has passed the cluster's validation, so that the cluster refuses it only for
//! its instants.

#![forbid(unsafe_code)]

use std::path::Path;

use quorate_common::{
    config_file::{self, ConfigError},
    exit::Failure,
    hazard,
};
use quorate_proto::program::Program;

mod allow;
pub mod change;
mod doubts;
mod draft;
mod effect;
mod goods;
mod holders;
mod in_file;
mod languages;
mod lines;
mod name_or;
mod own_site;
mod remark;
mod schema;
pub mod shipped;
mod starts;
pub mod stored;
mod successor;
mod syntax;
pub mod text;
pub mod yaml;

pub use doubts::{YEARS_OF_BIRTH, gives_birth_year, gives_last_digit, serves_unregistered};
pub use effect::Effect;
pub use in_file::ProgramInFile;
pub use remark::{Loss, Review, Warning};

/// Validates the text of the program with which a cluster is to be founded, and logs its warnings.
///
/// # Errors
/// The program is invalid, or would cause a [`Loss`]. Names the file, the line and the rule.
pub fn for_founding(path: &Path, text: &str) -> Result<Program, Failure> {
    let file = ProgramInFile::parse(path, text)?.check_against(&[], None, 0)?;
    let review = file.review(&[]);
    for warning in review.warnings {
        tracing::warn!("{warning}");
    }
    // The commands that found a cluster have no `--accept`.
    hazard::refuse(review.hazards).map_err(|failure| {
        failure.next(
            "correct the file; if you mean it, begin with another program, and add this one with `quorate admin program apply --accept`",
        )
    })?;
    Ok(file.program().clone())
}

/// Reads and validates a program in order to look at it. To put one in force, use [`for_founding`] or [`ProgramInFile::review`].
///
/// # Errors
/// Names the file, the line and the rule.
pub fn load(path: &Path) -> Result<Program, ConfigError> {
    parse(path, &config_file::read_text(path)?)
}

/// As [`load`], but from the text of a file.
///
/// # Errors
/// Names the file, the line and the rule.
pub fn parse(path: &Path, text: &str) -> Result<Program, ConfigError> {
    let file = ProgramInFile::parse(path, text)?.check_against(&[], None, 0)?;
    Ok(file.program().clone())
}

/// As [`ProgramInFile::review`], for a program that has no file. `programs` are those of the cluster, and `now_ms` is its time.
pub fn review(program: &Program, programs: &[Program], now_ms: i64, accepted: &[String]) -> Review {
    let stored = programs.iter().find(|it| it.id() == program.id());
    let mut doubts = doubts::of(program, stored);
    doubts.extend(doubts::shared_goods(program, programs, now_ms));
    Review::of(doubts, |doubt| Warning::of(doubt, None, None), accepted)
}

/// The warnings about a version that the cluster has, or whose losses its proposer has accepted.
pub fn warnings(program: &Program) -> Vec<Warning> {
    review(program, std::slice::from_ref(program), 0, &[]).warnings
}

#[cfg(test)]
mod tests;

#[cfg(test)]
mod oracle;

#[cfg(test)]
mod warning_tests;

#[cfg(test)]
mod shipped_tests;

#[cfg(test)]
mod allow_tests;

#[cfg(test)]
mod own_site_tests;
