//! The facts of the command line. The reference names commands, flags and defaults; the binary says which values it accepts.

use std::collections::BTreeSet;

use anyhow::{Result, ensure};
use tempfile::TempDir;

use super::{
    facts::Facts,
    manual::{self, Section},
    program, record,
};

/// The binary checks its log filter after it has parsed the command line, and before it does anything else.
const INVALID_LOG_FILTER: &str = "--log=a=b=c";

/// How the parser refuses an argument. It reports these before conflicts and missing arguments, so one run can try many flags.
const REFUSALS: [&str; 5] = [
    "unrecognized subcommand",
    "unexpected argument",
    "unexpected value",
    "invalid value",
    "cannot be used multiple times",
];

/// Follows a value with which a flag may be repeated.
const TWICE: &str = " twice";

/// A flag and a value for it, which may end with [`TWICE`].
type Probe = (String, String);

/// Of the values that the reference does not list, only the `recorded` ones are tried. Recording a release searches for more.
pub(super) fn facts(recorded: &Facts) -> Result<Facts> {
    let parser = Parser::new()?;
    let mut facts = Facts::default();
    for (command, section) in sections()? {
        facts.exists(&command);
        add_required_groups(&mut facts, &command, &section);
        let (mut positionals, mut probes) = (0, Vec::new());
        for row @ [names, default, meaning] in section.rows() {
            let mut words = names.split(['`', ' ']);
            let flag = words.find(|word| word.starts_with("--"));
            let name = flag.map(str::to_owned).unwrap_or_else(|| {
                positionals += 1;
                format!("argument {positionals}")
            });
            add_argument(&mut facts, &command, &name, row);
            let Some(flag) = flag.filter(|_| names.contains('<')) else {
                continue;
            };
            let subject = format!("{command} {flag}");
            let mut values: BTreeSet<_> = recorded.taken_by(&subject).map(str::to_owned).collect();
            if record::is_recording() {
                values.extend(parser.search(&command, flag, &format!("{default} {meaning}"))?);
            }
            values.retain(|value| facts.taken_by(&subject).all(|listed| listed != value));
            let of_flag = values.into_iter().map(|value| (flag.to_owned(), value));
            probes.push(of_flag.collect());
        }
        for (flag, value) in parser.accepted(&command, probes)? {
            facts.takes(&format!("{command} {flag}"), value);
        }
    }
    Ok(facts)
}

/// Every command in the reference, without the word `quorate`.
pub(super) fn commands() -> Result<BTreeSet<String>> {
    let names = sections()?.into_iter().map(|(command, _)| command);
    let names = names.filter_map(|name| Some(name.strip_prefix("quorate ")?.to_owned()));
    Ok(names.collect())
}

/// Each command with its section. The options that all commands share belong to `quorate` itself.
fn sections() -> Result<Vec<(String, Section)>> {
    let sections = manual::reference("commands.md")?.into_iter();
    let named = sections.filter_map(|section| match section.heading.as_str() {
        "Common options" => Some(("quorate".to_owned(), section)),
        heading if heading.starts_with("quorate ") => Some((heading.to_owned(), section)),
        _ => None,
    });
    Ok(named.collect())
}

/// From a usage such as `quorate admin device codes [OPTIONS] <--from <FILE>|--all>`.
fn add_required_groups(facts: &mut Facts, command: &str, section: &Section) {
    let usage = section.lines.iter().find(|line| line.starts_with(command));
    for group in usage
        .into_iter()
        .flat_map(|usage| usage.split(" <--").skip(1))
    {
        let first = group.split([' ', '|', '>']).next().unwrap_or_default();
        facts.requires(command, &format!("--{first} or an alternative"));
    }
}

/// `name`: a flag, or the position of an argument, because scripts do not depend on its placeholder.
fn add_argument(facts: &mut Facts, command: &str, name: &str, row: [&str; 3]) {
    let [names, default, meaning] = row;
    let subject = format!("{command} {name}");
    facts.exists(&subject);
    if default == "required" {
        facts.requires(command, name);
    }
    if let Some(default) = manual::literal_default(default) {
        facts.add(&subject, format!("default {default}"));
    }
    if let Some((short, _)) = names.split_once(", ") {
        facts.add(&subject, format!("short {}", short.trim_matches('`')));
    }
    if !names.contains(['<', '[']) {
        facts.add(&subject, "switch");
    }
    if names.ends_with("...`") {
        facts.add(&subject, "repeats");
    }
    for variable in manual::code_after(meaning, "Environment: ") {
        facts.add(&subject, format!("variable {variable}"));
    }
    for value in manual::code_after(meaning, "<br>") {
        facts.takes(&subject, value);
    }
    for alias in manual::code_after(meaning, "Also accepted as ") {
        facts.exists(&format!("{command} {alias}"));
    }
}

/// Asks the binary whether it accepts values, without letting it run the command.
struct Parser {
    /// Empty, so that no command finds a cluster.
    directory: TempDir,
}

impl Parser {
    fn new() -> Result<Self> {
        let directory = tempfile::tempdir()?;
        let parser = Self { directory };
        let said = parser.run("quorate admin status", &[])?;
        ensure!(
            said.contains("--log") && !said.contains("Usage:"),
            "{INVALID_LOG_FILTER} must stop a command after it is parsed, but the binary said: {said}"
        );
        let wrong = [("--timeout".to_owned(), "soon".to_owned())];
        ensure!(
            !parser.accepts("quorate admin status", &wrong)?,
            "the binary refuses a value in other words: adapt REFUSALS"
        );
        Ok(parser)
    }

    /// The values that a flag accepts: any text, or else 1 and the words of its description.
    fn search(&self, command: &str, flag: &str, description: &str) -> Result<Vec<String>> {
        let accepts = |value: &str| self.accepts(command, &[(flag.to_owned(), value.to_owned())]);
        let mut values = Vec::new();
        if accepts("text")? {
            values.push("text".to_owned());
        } else {
            let words = description.split([' ', '`']).chain(["1"]);
            let words = words.map(|word| word.trim_matches(['(', ')', ',', '.', ':', ';', '"']));
            for word in words
                .filter(|word| !word.is_empty())
                .collect::<BTreeSet<_>>()
            {
                if accepts(word)? {
                    values.push(word.to_owned());
                }
            }
        }
        values.extend(values.first().map(|value| format!("{value}{TWICE}")));
        Ok(values)
    }

    /// The probes that pass. They come in one list for each flag, and each run tries one value of every flag.
    fn accepted(&self, command: &str, mut probes: Vec<Vec<Probe>>) -> Result<Vec<Probe>> {
        let mut accepted = Vec::new();
        loop {
            let round: Vec<Probe> = probes.iter_mut().filter_map(Vec::pop).collect();
            if round.is_empty() {
                return Ok(accepted);
            }
            let all_pass = self.accepts(command, &round)?;
            for probe in round {
                if all_pass || self.accepts(command, std::slice::from_ref(&probe))? {
                    accepted.push(probe);
                }
            }
        }
    }

    fn accepts(&self, command: &str, probes: &[Probe]) -> Result<bool> {
        let arguments = probes.iter().flat_map(|(flag, value)| {
            let times = if value.ends_with(TWICE) { 2 } else { 1 };
            vec![format!("{flag}={}", value.trim_end_matches(TWICE)); times]
        });
        let said = self.run(command, &arguments.collect::<Vec<_>>())?;
        let first_line = said.lines().next().unwrap_or_default();
        Ok(!REFUSALS.iter().any(|refusal| first_line.contains(refusal)))
    }

    /// Returns what the binary has printed to stderr.
    fn run(&self, command: &str, arguments: &[String]) -> Result<String> {
        // `quorate` alone runs nothing, and its own `--log` is among the flags that are tried.
        let stop = (command != "quorate").then_some(INVALID_LOG_FILTER);
        let words = stop.into_iter().chain(command.split(' ').skip(1));
        let words = words.chain(arguments.iter().map(String::as_str));
        Ok(program::run(program::command(self.directory.path(), words))?.stderr)
    }
}
