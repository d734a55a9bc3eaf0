//! Asks the program whether it accepts a command line, without letting it run the command.

use anyhow::{Result, ensure};
use tempfile::TempDir;

use super::help::Help;
use crate::program::{self, Ended};

/// The program checks its log filter after it has parsed the command line and before it does anything else.
const INVALID_LOG_FILTER: &str = "--log=a=b=c";

/// The parser's answer. It reports a wrong argument before a missing one.
#[derive(PartialEq, Eq)]
pub(super) enum Verdict {
    /// Nothing is wrong with the arguments that are there, but these are missing.
    Accepted {
        missing: Vec<String>,
    },
    Unknown,
    /// `range`: the least and the greatest value, if the parser names them.
    Invalid {
        range: Vec<String>,
    },
    NoValueExpected,
    Repeated,
}

impl Verdict {
    pub(super) fn missing(self) -> Vec<String> {
        match self {
            Self::Accepted { missing } => missing,
            _ => Vec::new(),
        }
    }
}

pub(super) struct Parser {
    /// Empty, so that no command finds a cluster.
    directory: TempDir,
}

impl Parser {
    pub(super) fn new() -> Result<Self> {
        let directory = tempfile::tempdir()?;
        let parser = Self { directory };
        let said = parser.run("quorate admin status", &[])?.stderr;
        ensure!(
            said.contains("--log") && !said.contains("Usage:"),
            "{INVALID_LOG_FILTER} must stop a command after it is parsed, but the program said: {said}"
        );
        Ok(parser)
    }

    /// `None`: there is no such command.
    pub(super) fn help(&self, command: &str) -> Result<Option<Help>> {
        let ended = self.run(command, &["-h"])?;
        Ok((ended.code == Some(0)).then(|| Help::parse(&ended.stdout)))
    }

    pub(super) fn parse(&self, command: &str, arguments: &[&str]) -> Result<Verdict> {
        let said = self.run(command, arguments)?.stderr;
        let mut lines = said.lines();
        let first = lines.next().unwrap_or_default();
        Ok(if first.contains("unexpected argument") {
            Verdict::Unknown
        } else if first.contains("unexpected value") {
            Verdict::NoValueExpected
        } else if first.contains("cannot be used multiple times") {
            Verdict::Repeated
        } else if first.contains("invalid value") {
            let range = first.split(" is not in ").skip(1);
            let ends = range.flat_map(|range| range.split(".."));
            let range = ends.map(|end| end.trim_start_matches('=').to_owned());
            Verdict::Invalid {
                range: range.filter(|end| !end.is_empty()).collect(),
            }
        } else {
            let is_list = first.contains("required arguments were not provided");
            let names = lines.map_while(|line| line.split_whitespace().next().filter(|_| is_list));
            Verdict::Accepted {
                missing: names.map(str::to_owned).collect(),
            }
        })
    }

    fn run(&self, command: &str, arguments: &[&str]) -> Result<Ended> {
        // `quorate` alone runs nothing, and its own `--log` is among the flags that are tried.
        let stop = (command != "quorate").then_some(INVALID_LOG_FILTER);
        let words = stop.into_iter().chain(command.split(' ').skip(1));
        let words = words.chain(arguments.iter().copied());
        program::run(program::command(self.directory.path(), words))
    }
}
