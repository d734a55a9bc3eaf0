//! Explains the decision on a sale: the verdict, and the clause of the rule that leads to it.

use std::path::PathBuf;

use clap::Args;
use quorate_core::ledger::{self, Situation};
use quorate_proto::{
    id_scheme::IdScheme,
    ids::{GroundId, ProgramId, SiteType},
    program::{BirthYears, Program, RotationDigit, Rule},
    sale::{Claims, Proxy},
    time::timestamp,
    v1::{Decision, Verdict},
};

use super::warnings::Warnings;
use crate::{
    config::program::{
        self, ProgramInFile, Warning, YEARS_OF_BIRTH, gives_birth_year, gives_last_digit,
    },
    exit::{Exit, Failure},
    ui::{
        json,
        moment::Moment,
        output::{self, Output, Style},
        time,
    },
};

#[derive(Args, Debug)]
pub(crate) struct ExplainArgs {
    /// A program file, as YAML
    #[arg(long, required_unless_present = "program", conflicts_with = "program")]
    file: Option<PathBuf>,
    /// A program of the cluster
    #[arg(long)]
    pub(super) program: Option<ProgramId>,
    /// The scheme of the ID, such as KR-RRN; left out: the program's first
    #[arg(long)]
    id_scheme: Option<IdScheme>,
    /// Full year of birth; left out: not known from the ID
    #[arg(long)]
    birth_year: Option<u16>,
    /// Last digit of the ID
    #[arg(long, value_parser = clap::value_parser!(u8).range(0..=9))]
    id_digit: Option<u8>,
    /// When, in the program's time zone: 2020-03-12T10:00; or with an offset
    #[arg(long, value_parser = Moment::parse)]
    at: Moment,
    /// Class of the site: "01", "02" or "03"
    #[arg(long, value_parser = SiteType::parse)]
    site_type: SiteType,
    /// Units
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..))]
    quantity: u32,
    /// An earlier sale: 2020-03-09T10:00=2
    #[arg(long, value_parser = parse_bought)]
    bought: Vec<(Moment, u32)>,
    /// The ground on which another person buys
    #[arg(long)]
    proxy: Option<GroundId>,
    /// Full year of birth of the buyer, with --proxy
    #[arg(long, requires = "proxy")]
    buyer_birth_year: Option<u16>,
}

fn parse_bought(text: &str) -> Result<(Moment, u32), String> {
    let read = text.split_once('=').and_then(|(at, units)| {
        let at = Moment::parse(at).ok()?;
        Some((at, units.parse::<u32>().ok().filter(|units| *units > 0)?))
    });
    read.ok_or_else(|| "an earlier sale is written as 2020-03-09T10:00=2".to_owned())
}

/// Explains by the program of `--file`.
pub(super) fn of_file(args: &ExplainArgs, output: Output) -> Result<Exit, Failure> {
    let path = args.file.as_deref();
    let path = path.ok_or_else(|| Failure::usage("name a --file or a --program"))?;
    let file = ProgramInFile::load(path)?;
    run(args, file.program(), file.warnings(), output)
}

/// Explains by a program of the cluster.
pub(super) fn of_stored(
    args: &ExplainArgs,
    program: &Program,
    output: Output,
) -> Result<Exit, Failure> {
    run(args, program, program::warnings(program), output)
}

impl ExplainArgs {
    fn situation(&self, program: &Program) -> Result<Situation, Failure> {
        let instant = |at: &Moment| {
            let at = at.instant(program.zone()).map_err(Failure::usage)?;
            Ok::<_, Failure>(at.as_millisecond())
        };
        let bought = self.bought.iter();
        let buyer = self.buyer_birth_year.map(|year| Claims {
            birth_year: Some(year),
            id_digit: None,
        });
        // A valid program accepts one scheme or more.
        let id_scheme = self.id_scheme.unwrap_or(program.id_schemes()[0]);
        Ok(Situation {
            at_ms: instant(&self.at)?,
            id_scheme,
            claims: Claims {
                birth_year: self.birth_year.filter(|_| gives_birth_year(id_scheme)),
                id_digit: self.id_digit.filter(|_| gives_last_digit(id_scheme)),
            },
            site_type: self.site_type,
            proxy: self.proxy.map(|ground| Proxy { ground, buyer }),
            lines: vec![
                std::num::NonZeroU32::new(self.quantity)
                    .unwrap_or(std::num::NonZeroU32::MIN)
                    .into(),
            ],
            or_less: false,
            exception: None,
            card_serial: None,
            row: Default::default(),
            bought: bought
                .map(|(at, units)| Ok((instant(at)?, None, *units)))
                .collect::<Result<_, Failure>>()?,
        })
    }

    /// The options that make the answer differ from that of a real sale.
    fn doubts(&self, program: &Program, situation: &Situation) -> Vec<String> {
        let times = self.bought.iter().map(|(at, _)| at).chain([&self.at]);
        let mut doubts: Vec<_> = times
            .filter_map(|at| at.ambiguity(program.zone()))
            .collect();
        let years = self.birth_year.into_iter().chain(self.buyer_birth_year);
        let short = years.filter(|year| !YEARS_OF_BIRTH.contains(year));
        doubts.extend(short.map(|year| {
            format!("{year} is read as the year {year}; write the full year of birth")
        }));

        let (scheme, rule) = (situation.id_scheme, program.rule_at(situation.at_ms));
        let needs_year = rule.is_some_and(|rule| self.depends_on_birth_year(rule));
        let needs_digit = rule.is_some_and(|rule| rotates_by(rule, RotationDigit::Id));
        for (option, is_given, is_in_id, is_needed) in [
            (
                "--birth-year",
                self.birth_year.is_some(),
                gives_birth_year(scheme),
                needs_year,
            ),
            (
                "--id-digit",
                self.id_digit.is_some(),
                gives_last_digit(scheme),
                needs_digit,
            ),
        ] {
            if is_given && !is_in_id {
                doubts.push(format!(
                    "{option} is ignored: an ID of {scheme} does not give it"
                ));
            } else if !is_given && is_in_id && is_needed {
                doubts.push(format!("without {option}, the clauses that depend on it are skipped; a real ID of {scheme} gives it"));
            }
        }
        doubts
    }

    fn depends_on_birth_year(&self, rule: &Rule) -> bool {
        let mut grounds = rule.proxies.iter().filter(|it| Some(it.id) == self.proxy);
        rotates_by(rule, RotationDigit::BirthYear)
            || !rule.birth_year_limits.is_empty()
            || grounds.any(|ground| ground.born != BirthYears::default())
    }
}

fn rotates_by(rule: &Rule, digit: RotationDigit) -> bool {
    rule.rotation
        .is_some_and(|rotation| rotation.digit == digit)
}

/// Prints the verdict and its clause.
fn run(
    args: &ExplainArgs,
    program: &Program,
    mut warnings: Vec<Warning>,
    output: Output,
) -> Result<Exit, Failure> {
    let (zone, situation) = (program.zone(), args.situation(program)?);
    warnings.extend(
        args.doubts(program, &situation)
            .into_iter()
            .map(Warning::new),
    );
    let warnings = Warnings::show(warnings, output);
    let explained =
        ledger::explain(program, &situation).map_err(|error| Failure::usage(error.to_string()))?;
    let decision = match explained.denied {
        None => Decision::Granted,
        Some(_) => Decision::Denied,
    };
    let verdict = Verdict {
        decision: decision.into(),
        reason: explained.denied.map_or(0, i32::from),
        remaining: explained.remaining,
        limit: explained.limit,
        next_eligible_time: explained.next_eligible_ms.map(timestamp),
        rule_version: explained
            .rule
            .map_or_else(String::new, |rule| rule.to_string()),
        ..Verdict::default()
    };
    let mut value = json::value(&verdict);
    // A verdict has `warnings` of its own.
    value["program_warnings"] = warnings.to_json();
    value["clause"] = explained.clause.clone().into();
    output.print(&value, |painter| {
        let headline = match explained.denied {
            None => painter.paint(Style::Good, "YES"),
            Some(reason) => painter.paint(Style::Bad, &format!("NO: {reason}")),
        };
        let mut facts = vec![
            ("at", time::day_and_time(timestamp(situation.at_ms), zone)),
            ("clause", explained.clause.clone()),
            ("rule", verdict.rule_version.clone()),
            (
                "remaining",
                format!("{} of {}", verdict.remaining, verdict.limit),
            ),
        ];
        if verdict.next_eligible_time.is_some() {
            let next = time::day_and_time(verdict.next_eligible_time, zone);
            facts.push(("next", next));
        }
        format!("{headline}\n{}", output::facts(facts))
    })?;
    Ok(Exit::granted(explained.denied.is_none()))
}
