//! The steps of a page, from its code blocks.
//!
//! * A block with a file name after its language is saved under that name.
//! * In a `console` block, a line with `$ ` is a command; `\` continues it. The lines below it must be among those that
//!   it prints, in this order. A command without such lines must succeed.
//! * `quorate demo` or `make demo` runs in the first terminal, and ends the demo before it. A `console` block without a
//!   command shows what that terminal prints next.
//! * In output, the number of spaces does not matter, and `…` stands for any text. `<NAME>` stands for one word, and for
//!   the same word in all later commands and output.

use std::collections::BTreeMap;

/// What a reader does.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Step {
    Save { name: String, content: String },
    Run { command: String, shown: Vec<String> },
    Watch { shown: Vec<String> },
}

pub(super) fn steps(page: &str) -> Vec<Step> {
    let mut steps = Vec::new();
    for block in page.split("\n```").skip(1).step_by(2) {
        let (info, body) = block.split_once('\n').unwrap_or((block, ""));
        if let Some((_language, name)) = info.split_once(' ') {
            let (name, content) = (name.to_owned(), format!("{body}\n"));
            steps.push(Step::Save { name, content });
        } else if info == "console" {
            let body = format!("\n{}", body.replace("\\\n", ""));
            for (index, part) in body.split("\n$ ").enumerate() {
                let mut lines = part.lines().map(str::to_owned);
                let command = lines.next().unwrap_or_default();
                let shown: Vec<_> = lines.collect();
                if index > 0 {
                    steps.push(Step::Run { command, shown });
                } else if !shown.is_empty() {
                    steps.push(Step::Watch { shown });
                }
            }
        }
    }
    steps
}

/// The words that `<NAME>`s have stood for so far.
#[derive(Clone, Debug, Default)]
pub(super) struct Values(BTreeMap<String, String>);

impl Values {
    /// Replaces the known names.
    pub(super) fn fill(&self, text: &str) -> String {
        let replace =
            |text: String, (name, value): (_, &String)| text.replace(&format!("<{name}>"), value);
        self.0.iter().fold(text.to_owned(), replace)
    }

    /// Whether the shown lines are among the printed ones. If so, keeps the values of their names.
    pub(super) fn fit(&mut self, shown: &[String], printed: &[String]) -> bool {
        let single_spaced = |line: &str| line.split_whitespace().collect::<Vec<_>>().join(" ");
        let mut values = self.clone();
        let mut printed = printed.iter();
        let fits = shown.iter().all(|line| {
            let pattern = single_spaced(&values.fill(line));
            let pattern = pattern.replace(" …", "…").replace("… ", "…");
            printed.any(|line| values.fit_line(&pattern, &single_spaced(line)))
        });
        if fits {
            *self = values;
        }
        fits
    }

    fn fit_line(&mut self, pattern: &str, line: &str) -> bool {
        let Some(at) = pattern.find(['…', '<']) else {
            return pattern == line;
        };
        let (literal, pattern) = pattern.split_at(at);
        let Some(line) = line.strip_prefix(literal) else {
            return false;
        };
        if let Some(pattern) = pattern.strip_prefix('…') {
            let mut rests = (0..=line.len()).filter_map(|skipped| line.get(skipped..));
            return rests.any(|rest| self.fit_line(pattern, rest));
        }
        let (name, pattern) = pattern[1..].split_once('>').expect("a name ends with `>`");
        let rest = line.trim_start_matches(|it: char| it.is_ascii_alphanumeric() || it == '-');
        let word = &line[..line.len() - rest.len()];
        let fits = !word.is_empty() && self.fit_line(pattern, rest);
        if fits {
            self.0.insert(name.to_owned(), word.to_owned());
        }
        fits
    }
}

fn lines(text: &str) -> Vec<String> {
    text.lines().map(str::to_owned).collect()
}

#[test]
fn files_commands_and_output_are_steps() {
    let page = "# Page\n\n```csv a.csv\nx,y\n```\n\n```sh\nnot run\n```\n\n\
                ```console\n$ one \\\n  two\nA\nB\n$ three\n```\n\n```console\nC\n```\n";
    let run = |command: &str, shown| Step::Run {
        command: command.to_owned(),
        shown: lines(shown),
    };
    let save = Step::Save {
        name: "a.csv".to_owned(),
        content: "x,y\n".to_owned(),
    };
    let watch = Step::Watch { shown: lines("C") };
    assert_eq!(
        steps(page),
        [save, run("one   two", "A\nB"), run("three", ""), watch]
    );
}

#[test]
fn output_fits_only_with_every_shown_line_in_order() {
    let printed = lines("GRANTED:  2 units\n  request 17-a, kept\nleft 0");
    let mut values = Values::default();
    for shown in [
        "GRANTED",
        "GRANTED: 3 units",
        "left 0\nGRANTED…",
        "request <ID>, kept\nleft 1",
    ] {
        assert!(!values.fit(&lines(shown), &printed), "{shown}");
    }
    assert_eq!(values.fill("void <ID>"), "void <ID>");
    assert!(values.fit(&lines("GRANTED: … units\nrequest <ID>, kept"), &printed));
    assert_eq!(values.fill("void <ID>"), "void 17-a");
    assert!(
        !values.fit(&lines("left <ID>"), &printed),
        "a name keeps its value"
    );
}
