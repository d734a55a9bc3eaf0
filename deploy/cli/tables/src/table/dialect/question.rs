//! What a table does not show by itself.

use crate::table::{TableError, findings::quoted, folded};

/// Two readings of a table remain.
pub(super) struct Question {
    /// Where, and what is unclear. It repeats no cell.
    pub(super) what: String,
    /// The options that decide, as they are typed.
    pub(super) options: Vec<String>,
    /// What decides without an option.
    pub(super) remedy: String,
}

/// A cell that shows something.
#[derive(Clone, Copy, Debug)]
pub(super) struct Place {
    pub(super) line: u64,
    pub(super) column: &'static str,
}

impl std::fmt::Display for Place {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "line {}, {}", self.line, self.column)
    }
}

/// `has_options`: whether the user can give options.
pub(super) fn refusal(questions: &[Question], has_options: bool) -> TableError {
    let text = |Question {
                    what,
                    options,
                    remedy,
                }: &Question| {
        if has_options {
            format!("{what}: add {}, or {remedy}", options.join(" or "))
        } else {
            format!("{what}: {remedy}")
        }
    };
    let texts: Vec<_> = questions.iter().map(text).collect();
    TableError::Unclear(texts.join("; and "))
}

/// A header as it is typed in an option. One that was shortened, or that a shell would change, is left to the user.
pub(super) fn typed(title: &str) -> String {
    let shown = quoted(title);
    let typed = shown.strip_prefix('`').and_then(|it| it.strip_suffix('`'));
    let is_whole =
        |it: &&str| folded(it) == folded(title) && !it.contains(['"', '$', '`', '\\', '!']);
    typed.filter(is_whole).unwrap_or("HEADER").to_owned()
}
