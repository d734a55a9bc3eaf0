//! The facts of the command line. The help names commands, flags and values; the parser says what it accepts.
//!
//! What a release had is tried even if today's help does not show it, so hidden flags and aliases count.

mod help;
mod parser;

use std::collections::BTreeSet;

use anyhow::Result;
use help::{Flag, Help};
use parser::{Parser, Verdict};

use crate::facts::Facts;

/// What no help shows, as facts to try. A release is recorded with those that hold.
///
/// All commands that read a table share its flags, so the values of those are tried on one.
const HIDDEN: &str = "\
quorate --gateway | takes 127.0.0.1:7501
quorate --timeout | takes 500ms
quorate --timeout | takes 5m
quorate admin device codes --url | takes https://tills.example.org
quorate admin device enrol
quorate admin grant --line | takes rice=2.5
quorate admin help-desk guards --cards | takes unlimited
quorate admin help-desk guards --corrections | takes unlimited
quorate admin help-desk guards --grants | takes unlimited
quorate admin help-desk guards --lookups | takes unlimited
quorate admin help-desk guards --releases | takes unlimited
quorate admin help-desk guards --rows | takes unlimited
quorate admin placement --leader-zones | takes north,south
quorate admin placement --replicas | takes 3
quorate admin placement --replicas | takes 5
quorate admin program explain --granted | takes 2020-03-09T10:00=rice=2.5
quorate admin program explain --id-scheme | takes TW-NID
quorate admin program explain --id-scheme | takes VOUCHER
quorate admin register import --accept | takes cut-off
quorate admin register import --accept | takes date-ids
quorate admin register import --accept | takes full-sheet
quorate admin register import --accept | takes hidden-rows
quorate admin register import --accept | takes nameless-columns
quorate admin register import --accept | takes odd-last-days
quorate admin register import --accept | takes round-ids
quorate admin register import --accept | takes short-rows
quorate admin register import --calendar | takes buddhist
quorate admin register import --calendar | takes gregorian
quorate admin register import --calendar | takes hijri
quorate admin register import --calendar | takes minguo
quorate admin register import --calendar | takes persian
quorate admin register import --date-cells | takes stored
quorate admin register import --date-cells | takes swapped
quorate admin register import --date-order | takes dmy
quorate admin register import --date-order | takes mdy
quorate admin register import --date-order | takes ymd
quorate admin register import --decimal-mark | takes ,
quorate admin register import --decimal-mark | takes .
quorate admin register import --decimal-mark | takes comma
quorate admin register import --decimal-mark | takes point
quorate admin register import --encoding | takes cp874
quorate admin register import --encoding | takes cp932
quorate admin register import --encoding | takes cp936
quorate admin register import --encoding | takes cp949
quorate admin register import --encoding | takes cp950
quorate admin register import --encoding | takes utf-8
quorate admin register import --encoding | takes windows-1252
quorate admin register import --month-cells | takes first
quorate admin register import --month-cells | takes last
quorate admin register import --separator | takes ;
quorate admin register import --separator | takes bar
quorate admin register import --separator | takes comma
quorate admin register import --separator | takes semicolon
quorate admin register import --separator | takes tab
quorate admin report sites --month | takes 2020-03
quorate admin sites import --default-type | takes 01
quorate archiver --parent
quorate console --parent
quorate demo --program | takes own.yaml
quorate demo --replicas | takes 3
quorate demo --replicas | takes 5
quorate gateway --parent
quorate load --qty | takes 2.5
quorate man
quorate node --parent
quorate stock statement --month | takes 2020-03
quorate terminal upload --yes-for | takes 7,12
quorate terminal upload --yes-for | takes Lima:7
";

/// One value of each syntax. The first that a flag accepts becomes a fact.
const SAMPLES: [&str; 12] = [
    "text",
    "1",
    "01",
    "10s",
    "2020-03-09",
    "2020-03-09T10:00+09:00",
    "2020-03-09T10:00=2",
    "127.0.0.1:7501",
    "KR-RRN",
    "3000000000000000",
    "01890a5d-ac96-774b-bcce-b302099a8057",
    "1:0000000000000000000000000000000000000000000000000000000000000000",
];

/// `released`: the recorded facts of all releases.
pub(crate) fn facts(released: &str) -> Result<Facts> {
    let parser = Parser::new()?;
    let mut survey = Survey {
        known: Facts::parse(&format!("{released}{HIDDEN}")),
        common: parser.help("quorate")?.unwrap_or_default().flags,
        parser,
        facts: Facts::default(),
    };
    survey.command("quorate")?;
    Ok(survey.facts)
}

/// The commands that the help lists and that have no subcommands, without aliases.
pub(crate) fn leaves() -> Result<BTreeSet<String>> {
    let parser = Parser::new()?;
    let (mut open, mut leaves) = (vec!["quorate".to_owned()], BTreeSet::new());
    while let Some(command) = open.pop() {
        let below = parser.help(&command)?.unwrap_or_default().commands;
        open.extend(below.iter().map(|name| format!("{command} {name}")));
        if below.is_empty() {
            leaves.insert(command.trim_start_matches("quorate ").to_owned());
        }
    }
    Ok(leaves)
}

struct Survey {
    /// Released or hidden.
    known: Facts,
    parser: Parser,
    /// The flags of `quorate` itself. Their details are not repeated for each command that inherits them.
    common: Vec<Flag>,
    facts: Facts,
}

impl Survey {
    fn command(&mut self, command: &str) -> Result<()> {
        let Some(help) = self.parser.help(command)? else {
            return Ok(());
        };
        self.facts.exists(command);
        for number in 1..=help.positionals.len() {
            self.facts.add(command, format!("takes argument {number}"));
        }
        let required = self.parser.parse(command, &[])?.missing();
        for name in &required {
            self.facts.requires(command, &help.argument(name));
        }

        let (known_flags, mut below): (BTreeSet<_>, BTreeSet<_>) = self
            .known_below(command)
            .partition(|word| word.starts_with("--"));
        let mut flags = help.flags.clone();
        for long in known_flags {
            if help.flags.iter().all(|flag| flag.long != long) {
                flags.extend(self.hidden_flag(command, long)?);
            }
        }
        for flag in &flags {
            let subject = format!("{command} {}", flag.long);
            self.facts.exists(&subject);
            // A flag that was released for one command may have become a common one.
            let was_own = self.known.taken_by(&subject).next().is_some();
            if command == "quorate" || was_own || !self.common.contains(flag) {
                self.flag(command, flag, &help, &required)?;
            }
        }

        below.extend(help.commands.into_iter().chain(help.aliases));
        below
            .iter()
            .try_for_each(|name| self.command(&format!("{command} {name}")))
    }

    /// The subcommands and flags of a command that are released or hidden.
    fn known_below(&self, command: &str) -> impl Iterator<Item = String> {
        let subjects = self.known.subjects();
        let split = subjects.filter_map(|subject| subject.rsplit_once(' '));
        split
            .filter(move |(parent, _)| *parent == command)
            .map(|(_, word)| word.to_owned())
    }

    fn hidden_flag(&self, command: &str, long: String) -> Result<Option<Flag>> {
        // Twice, because a positional argument that may begin with a hyphen takes the first.
        let given = format!("{long}=?");
        let has_value = match self.parser.parse(command, &[&given, &given])? {
            Verdict::Unknown => return Ok(None),
            Verdict::NoValueExpected => false,
            _ => true,
        };
        Ok(Some(Flag {
            long,
            has_value,
            ..Flag::default()
        }))
    }

    /// `required`: what the command requires without this flag.
    fn flag(&mut self, command: &str, flag: &Flag, help: &Help, required: &[String]) -> Result<()> {
        let subject = format!("{command} {}", flag.long);
        if let Some(short) = &flag.short {
            self.facts.add(&subject, format!("short {short}"));
        }
        if let Some(variable) = &flag.variable {
            self.facts.add(&subject, format!("variable {variable}"));
        }
        let given = if flag.has_value {
            let values = self.values(command, flag)?;
            for value in &values {
                self.facts.takes(&subject, value);
            }
            if let Some(default) = flag.default.as_ref().filter(|it| values.contains(*it)) {
                self.facts.add(&subject, format!("default {default}"));
            }
            let Some(value) = values.first() else {
                return Ok(());
            };
            format!("{}={value}", flag.long)
        } else {
            self.facts.add(&subject, "switch");
            flag.long.clone()
        };
        for name in self.parser.parse(command, &[&given])?.missing() {
            if !required.contains(&name) {
                self.facts.requires(&subject, &help.argument(&name));
            }
        }
        if flag.has_value && self.parser.parse(command, &[&given, &given])? != Verdict::Repeated {
            self.facts.add(&subject, "repeats");
        }
        Ok(())
    }

    /// Values that the flag accepts: those in the help, those that are known, the ends of its range, and one sample.
    fn values(&self, command: &str, flag: &Flag) -> Result<BTreeSet<String>> {
        let verdict = |value: &str| {
            let given = format!("{}={value}", flag.long);
            self.parser.parse(command, &[&given])
        };
        let subject = format!("{command} {}", flag.long);
        let known = self.known.taken_by(&subject);
        let mut candidates: BTreeSet<String> = known.map(str::to_owned).collect();
        candidates.extend(flag.values.iter().chain(&flag.default).cloned());
        if let Verdict::Invalid { range } = verdict(&i64::MAX.to_string())? {
            candidates.extend(range);
        }

        let accepts = |value: &str| anyhow::Ok(!matches!(verdict(value)?, Verdict::Invalid { .. }));
        let mut values = BTreeSet::new();
        for value in candidates {
            if accepts(&value)? {
                values.insert(value);
            }
        }
        for sample in SAMPLES.into_iter().filter(|_| flag.values.is_empty()) {
            if values.contains(sample) || accepts(sample)? {
                values.insert(sample.to_owned());
                break;
            }
        }
        Ok(values)
    }
}
