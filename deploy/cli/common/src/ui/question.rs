//! Asks a person before a step that is hard to undo.

use std::io::{self, IsTerminal as _, Write as _};

use crate::exit::Failure;

/// Shows `effect`, and fails unless the person at the terminal agrees. A script gets only a warning: it may have been written for a
/// release that did not ask.
pub fn confirm(effect: &str) -> Result<(), Failure> {
    if !io::stdin().is_terminal() || !io::stderr().is_terminal() {
        tracing::warn!("{effect}");
        return Ok(());
    }
    let mut answer = String::new();
    let asked = write!(io::stderr(), "warning: {effect}.\nGo on? [y/N] ")
        .and_then(|()| io::stdin().read_line(&mut answer));
    if asked.is_ok() && matches!(&*answer.trim().to_lowercase(), "y" | "yes") {
        return Ok(());
    }
    Err(Failure::usage("you did not agree; nothing was changed"))
}
