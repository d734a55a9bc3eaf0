//! Prints one line for each finished step, and a spinner for the current one on a terminal.

use std::{io::IsTerminal as _, time::Duration};

use indicatif::{ProgressBar, ProgressStyle};
use quorate_common::{
    streams,
    ui::output::{Output, Style},
};

/// Prints the steps; nothing with `-o json`.
pub(crate) struct Checklist {
    pub(super) output: Output,
    spins: bool,
}

/// A step that is under way. Dropping it prints nothing.
pub(crate) struct Step<'a> {
    checklist: &'a Checklist,
    spinner: ProgressBar,
}

impl Checklist {
    pub(crate) fn new(output: Output) -> Self {
        Self {
            output,
            spins: !output.is_json() && std::io::stderr().is_terminal(),
        }
    }

    pub(crate) fn begin(&self, what: &str) -> Step<'_> {
        let spinner = if self.spins {
            let style = ProgressStyle::with_template("  {spinner} {msg}")
                .expect("the template is a constant");
            let spinner = ProgressBar::new_spinner().with_style(style);
            spinner.set_message(what.to_owned());
            spinner.enable_steady_tick(Duration::from_millis(100));
            spinner
        } else {
            ProgressBar::hidden()
        };
        Step {
            checklist: self,
            spinner,
        }
    }

    pub(crate) fn done(&self, what: &str) {
        self.line(Style::Good, "✓", what);
    }

    pub(crate) fn failed(&self, what: &str) {
        self.line(Style::Bad, "✗", what);
    }

    /// Prints lines of a log.
    pub(crate) fn quote(&self, lines: &[String]) {
        for line in lines {
            self.write(&format!("    | {line}"));
        }
    }

    pub(crate) fn note(&self, what: &str) {
        self.write(&format!("    {what}"));
    }

    fn line(&self, style: Style, mark: &str, what: &str) {
        let mark = self.output.painter().paint(style, mark);
        self.write(&format!("  {mark} {what}"));
    }

    fn write(&self, line: &str) {
        if self.output.is_json() {
            return;
        }
        // The cluster runs on if the output is closed.
        let _closed = streams::print(line);
    }
}

impl Step<'_> {
    pub(crate) fn done(self, what: &str) {
        self.spinner.finish_and_clear();
        self.checklist.done(what);
    }
}

impl Drop for Step<'_> {
    fn drop(&mut self) {
        self.spinner.finish_and_clear();
    }
}
