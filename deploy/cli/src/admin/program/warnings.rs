//! Shows warnings: on stderr for people, and in the result for programs.

use quorate_common::ui::output::Output;
use quorate_policy::Warning;
use serde_json::{Value, json};

/// The warnings of one command.
pub(super) struct Warnings {
    shown: Vec<Warning>,
    output: Output,
}

impl Warnings {
    /// Prints them at once, so that people see them even if the command fails.
    pub(super) fn show(warnings: impl IntoIterator<Item = Warning>, output: Output) -> Self {
        let shown = Vec::new();
        let mut this = Self { shown, output };
        for warning in warnings {
            this.add(warning);
        }
        this
    }

    pub(super) fn add(&mut self, warning: Warning) {
        self.output.print_progress(&format!("warning: {warning}"));
        self.shown.push(warning);
    }

    pub(super) const fn count(&self) -> usize {
        self.shown.len()
    }

    pub(super) fn to_json(&self) -> Value {
        json!(self.shown)
    }

    /// The JSON object with the further field `warnings`.
    pub(super) fn added_to(&self, mut result: Value) -> Value {
        result["warnings"] = self.to_json();
        result
    }
}
