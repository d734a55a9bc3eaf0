//! Texts in CSV files that people open with a spreadsheet program.

use std::borrow::Cow;

/// Formulas begin with these. Programs set to Korean or Japanese also accept the wide forms.
const FORMULA_STARTS: [char; 8] = ['=', '+', '-', '@', '＝', '＋', '－', '＠'];

/// A text as a field. One that a spreadsheet program would run as a formula gets an apostrophe in front. So does one that
/// looks like such a field already, so that [`text`] can tell them apart. Numbers stay as they are.
#[must_use]
pub fn field(text: &str) -> Cow<'_, str> {
    let is_number = |rest: &str| {
        rest.bytes()
            .all(|byte| byte.is_ascii_digit() || byte == b'.')
    };
    let bare = text.trim_start_matches('\'');
    match bare.strip_prefix(FORMULA_STARTS) {
        Some(rest) if !bare.starts_with(['+', '-']) || !is_number(rest) => {
            Cow::Owned(format!("'{text}"))
        }
        _ => Cow::Borrowed(text),
    }
}

/// The text that became this field.
#[must_use]
pub fn text(written: &str) -> &str {
    match written.strip_prefix('\'') {
        Some(text) if matches!(field(text), Cow::Owned(_)) => text,
        _ => written,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formulas_become_text_and_numbers_stay() {
        for formula in [
            "=1+1", "+A1", "-A1", "@SUM(A1)", "=5", "-2+3", "＝1+1", "－5", "'=1", "''@a",
        ] {
            assert_eq!(field(formula), format!("'{formula}"));
            assert_eq!(text(&field(formula)), formula);
        }
        for harmless in ["", "-5", "+82.5", "a=b", "약국", "2020-03-11", "'s", "'-5"] {
            assert_eq!(field(harmless), harmless);
            assert_eq!(text(harmless), harmless);
        }
    }
}
