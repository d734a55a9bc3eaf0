//! A ration program as an operator writes it: a YAML file.
//!
//! Invariant: a program that is returned here has passed the cluster's validation, so that the cluster refuses it only for
//! its instants.

#![forbid(unsafe_code)]

use std::path::Path;

use quorate_common::config_file::ConfigError;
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

pub use doubts::{YEARS_OF_BIRTH, gives_birth_year, gives_last_digit};
pub use effect::Effect;
pub use in_file::ProgramInFile;
pub use remark::{Loss, Warning};

/// Reads and validates a program that does not replace another, and logs its warnings.
///
/// # Errors
/// Names the file, the line and the rule.
pub fn load(path: &Path) -> Result<Program, ConfigError> {
    let file = ProgramInFile::load(path)?.check_against(&[], None, 0)?;
    for warning in file.warnings() {
        tracing::warn!("{warning}");
    }
    Ok(file.program().clone())
}

/// As [`load`], but from the text of a file, and without warnings.
///
/// # Errors
/// Names the file, the line and the rule.
pub fn parse(path: &Path, text: &str) -> Result<Program, ConfigError> {
    let file = ProgramInFile::parse(path, text)?.check_against(&[], None, 0)?;
    Ok(file.program().clone())
}

/// The warnings about a program that has no file. `stored` is the version that it would replace.
pub fn warnings(program: &Program, stored: Option<&Program>) -> Vec<Warning> {
    let doubts = doubts::of(program, stored).into_iter();
    doubts.map(|doubt| Warning::of(doubt, None, None)).collect()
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
