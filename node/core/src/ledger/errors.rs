//! Errors that several commands and queries share.

use quorate_proto::{
    ids::{ProgramId, RingPosition, SiteCode, SiteKey},
    outcome::{CommandError, CommandErrorKind},
};

use super::facts::ShardMeta;
use crate::error::CoreError;

/// Why a command or query was not decided.
#[derive(Debug)]
pub(super) enum Undecided {
    /// The sender is at fault. This is the answer, and nothing was written.
    Refused(CommandError),
    /// Stops the replica.
    Failed(CoreError),
}

impl From<CommandError> for Undecided {
    fn from(error: CommandError) -> Self {
        Self::Refused(error)
    }
}

impl From<CoreError> for Undecided {
    fn from(error: CoreError) -> Self {
        Self::Failed(error)
    }
}

/// Makes a refusal an answer.
pub(super) fn answered<T>(
    decided: Result<T, Undecided>,
    refused: fn(CommandError) -> T,
) -> Result<T, CoreError> {
    decided.or_else(|error| match error {
        Undecided::Refused(error) => Ok(refused(error)),
        Undecided::Failed(error) => Err(error),
    })
}

/// Refuses a position outside the shard's range.
pub(super) fn check_owner(facts: &ShardMeta, position: RingPosition) -> Result<(), CommandError> {
    if facts.owns(position) {
        return Ok(());
    }
    let detail = match facts.range {
        Some(range) => format!("this shard owns {range}, not the key's position"),
        None => "this shard has not adopted a range yet".to_owned(),
    };
    Err(CommandError::new(CommandErrorKind::WrongShard, detail))
}

/// The key of a site, if it is this shard's.
pub(super) fn check_site(facts: &ShardMeta, code: &SiteCode) -> Result<SiteKey, CommandError> {
    let site = SiteKey::of(code);
    check_owner(facts, site.position()).map(|()| site)
}

/// A request id that was used for something else.
pub(super) fn conflict(used_for: &str) -> CommandError {
    CommandError::new(
        CommandErrorKind::RequestIdConflict,
        format!("this request id was used before, for {used_for}"),
    )
}

/// A program that this shard does not know.
pub(super) fn unknown_program(program: &ProgramId) -> CommandError {
    CommandError::new(
        CommandErrorKind::UnknownProgram,
        format!("there is no program \"{program}\""),
    )
}

/// A holder whose record contradicts itself.
pub(super) fn is_set_aside() -> CommandError {
    let why = "this holder's record is damaged and was set aside: an operator must run `quorate admin record rebuild`";
    CommandError::new(CommandErrorKind::SetAside, why)
}
