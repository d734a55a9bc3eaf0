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
pub use remark::Warning;

/// Reads and validates a program that does not replace another, and logs its warnings.
///
/// # Errors
/// Names the file, the line and the rule.
pub fn load(path: &Path) -> Result<Program, ConfigError> {
    let file = ProgramInFile::load(path)?;
    for warning in file.warnings() {
        tracing::warn!("{warning}");
    }
    Ok(file.program().clone())
}

/// Reads the text of a program file.
///
/// # Errors
/// Names the file, the line and the rule.
pub fn parse(path: &Path, text: &str) -> Result<Program, ConfigError> {
    Ok(ProgramInFile::parse(path, text)?.program().clone())
}

/// The warnings about a program that has no file.
pub fn warnings(program: &Program) -> Vec<Warning> {
    let doubts = doubts::of(program).into_iter();
    doubts.map(|doubt| Warning::new(doubt.message)).collect()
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
