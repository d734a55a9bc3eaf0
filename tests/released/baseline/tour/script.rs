//! The language of a tour. A step is one line, and the indented lines below it say how to look at its result.
//!
//! | step | |
//! |---|---|
//! | `$ ARGUMENTS` | runs `quorate` with `-o json`; a second run of the same arguments needs a `# remark` |
//! | `% ARGUMENTS`, `% ARGUMENTS > FILE` | runs it without `-o json`, for the columns of its tables or its CSV |
//! | `& NAME ARGUMENTS` | starts it in the background; the result is its first line |
//! | `GET LISTENER /path`, `POST LISTENER /path BODY` | sends a request; any method works |
//! | `! ACTION` | see `actions.rs` |
//!
//! | below a step | |
//! |---|---|
//! | `PATH is MESSAGE` | this part of the JSON is a message of the protos |
//! | `values of PATH` | the values here are facts, and not only their type |
//! | `look for TEXT` | whether the body has this text is a fact |
//! | `until PATH`, `until PATH = JSON` | repeats the step until there is a value, or this one |
//! | `keep PATH as NAME` | sets `{NAME}`; the path may also be the name of a header |
//! | `ignore PATH`, `ignore the exit code` | it depends on the speed of the machine |
//! | `with Header: value` | sends a header |
//! | `now STEP` | runs this instead, after a deliberate break; the facts keep the name of the old step |
//!
//! A script states no expectations: those are the recorded facts. The text of a step names its facts, so it changes only when a release is recorded.

use anyhow::{Context as _, Result, bail, ensure};
use serde_json::Value;

use super::super::shape::Hints;

#[derive(Default)]
pub(super) struct Step {
    /// As in the script.
    pub(super) line: String,
    /// What runs in its place.
    pub(super) now: Option<String>,
    pub(super) hints: Hints,
    pub(super) ignores_exit_code: bool,
    pub(super) values: Vec<String>,
    pub(super) texts: Vec<String>,
    pub(super) until: Vec<(String, Option<Value>)>,
    pub(super) keep: Vec<Keep>,
    pub(super) headers: Vec<String>,
}

pub(super) struct Keep {
    pub(super) path: String,
    pub(super) name: String,
}

pub(super) fn parse(script: &str) -> Result<Vec<Step>> {
    let mut steps: Vec<Step> = Vec::new();
    let lines = script.lines();
    for line in lines.filter(|line| !line.is_empty() && !line.starts_with('#')) {
        if line.starts_with(' ') {
            let step = steps.last_mut().context("a script starts with a step")?;
            step.annotate(line.trim())?;
        } else {
            let is_new = steps.iter().all(|step| step.line != line);
            ensure!(is_new, "add a `# remark` to the second `{line}`");
            steps.push(Step::new(line));
        }
    }
    Ok(steps)
}

impl Step {
    pub(super) fn new(line: &str) -> Self {
        Self {
            line: line.to_owned(),
            ..Self::default()
        }
    }

    /// The line without its remark.
    pub(super) fn text(&self) -> &str {
        self.line.split(" # ").next().unwrap_or_default()
    }

    fn annotate(&mut self, line: &str) -> Result<()> {
        match line.split(' ').collect::<Vec<_>>()[..] {
            [path, "is", name] => self
                .hints
                .messages
                .push((path.into(), format!("quorate.{name}"))),
            ["ignore", "the", "exit", "code"] => self.ignores_exit_code = true,
            ["ignore", path] => self.hints.ignored.push(path.into()),
            ["values", "of", path] => self.values.push(path.into()),
            ["look", "for", ref words @ ..] => self.texts.push(words.join(" ")),
            ["until", path] => self.until.push((path.into(), None)),
            ["until", path, "=", json] => self.until.push((path.into(), Some(json.parse()?))),
            ["keep", path, "as", name] => self.keep.push(Keep {
                path: path.into(),
                name: name.into(),
            }),
            ["now", ref words @ ..] => self.now = Some(words.join(" ")),
            ["with", ref words @ ..] => self.headers.push(words.join(" ")),
            _ => bail!("`{line}` is no annotation"),
        }
        Ok(())
    }
}
