//! Prints the sales for which the ledger may differ from what was handed over.

use quorate_common::ui::output::further_table;
use quorate_terminal::Problem;
use serde_json::{Value, json};

pub(super) fn to_json(problems: &[Problem]) -> Value {
    let one = |it: &Problem| json!({ "request_id": it.sale.to_string(), "text": it.to_string() });
    problems.iter().map(one).collect()
}

/// A table after an empty line; nothing if there are none.
pub(super) fn in_words(problems: &[Problem]) -> String {
    let rows = problems
        .iter()
        .map(|it| [it.sale.to_string(), it.to_string()]);
    further_table(["sale", "problem"], rows)
}
