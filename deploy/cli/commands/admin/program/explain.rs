//! Explains the decision on a sale: the verdict, and the clause of the rule that leads to it.

use std::path::PathBuf;

use clap::Args;
use jiff::{Timestamp, civil::DateTime};
use quorate_core::ledger::{self, Situation};
use quorate_proto::{
    id_scheme::IdScheme,
    ids::{GroundId, ProgramId, SiteType},
    program::Program,
    sale::{Claims, Proxy},
    time::timestamp,
    v1::{Decision, Verdict},
};

use crate::{
    config,
    exit::{Exit, Failure},
    ui::{
        json,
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
    /// When, in the program's time zone: 2020-03-12T10:00
    #[arg(long)]
    at: DateTime,
    /// Class of the site: "01", "02" or "03"
    #[arg(long, value_parser = SiteType::parse)]
    site_type: SiteType,
    /// Units
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..))]
    quantity: u32,
    /// An earlier sale: 2020-03-09T10:00=2
    #[arg(long, value_parser = parse_bought)]
    bought: Vec<(DateTime, u32)>,
    /// The ground on which another person buys
    #[arg(long)]
    proxy: Option<GroundId>,
    /// Full year of birth of the buyer, with --proxy
    #[arg(long, requires = "proxy")]
    buyer_birth_year: Option<u16>,
}

fn parse_bought(text: &str) -> Result<(DateTime, u32), String> {
    let read = text.split_once('=').and_then(|(at, units)| {
        let at = at.parse::<DateTime>().ok()?;
        Some((at, units.parse::<u32>().ok().filter(|units| *units > 0)?))
    });
    read.ok_or_else(|| "an earlier sale is written as 2020-03-09T10:00=2".to_owned())
}

impl ExplainArgs {
    /// The program of the file.
    pub(super) fn program_in_file(&self) -> Result<Program, Failure> {
        let file = self.file.as_deref();
        let file = file.ok_or_else(|| Failure::usage("name a --file or a --program"))?;
        Ok(config::program::load(file)?)
    }

    fn situation(&self, program: &Program) -> Result<Situation, Failure> {
        let zone = program.zone();
        let instant = |local: DateTime| {
            let at = zone.to_timestamp(local);
            at.map(Timestamp::as_millisecond)
                .map_err(|_| Failure::usage(format!("{local} is outside the calendar")))
        };
        let bought = self.bought.iter();
        let buyer = self.buyer_birth_year.map(|year| Claims {
            birth_year: Some(year),
            id_digit: None,
        });
        // A valid program accepts one scheme or more.
        let id_scheme = self.id_scheme.unwrap_or(program.id_schemes()[0]);
        Ok(Situation {
            at_ms: instant(self.at)?,
            id_scheme,
            claims: Claims {
                birth_year: self.birth_year,
                id_digit: self.id_digit,
            },
            site_type: self.site_type,
            proxy: self.proxy.map(|ground| Proxy { ground, buyer }),
            quantity: self.quantity,
            bought: bought
                .map(|(at, units)| Ok((instant(*at)?, *units)))
                .collect::<Result<_, Failure>>()?,
        })
    }
}

/// Prints the verdict and its clause.
pub(super) fn run(args: &ExplainArgs, program: &Program, output: Output) -> Result<Exit, Failure> {
    let zone = program.zone();
    let explained = ledger::explain(program, &args.situation(program)?)
        .map_err(|error| Failure::usage(error.to_string()))?;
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
    value["clause"] = explained.clause.clone().into();
    output.print(&value, |painter| {
        let headline = match explained.denied {
            None => painter.paint(Style::Good, "YES"),
            Some(reason) => painter.paint(Style::Bad, &format!("NO: {reason}")),
        };
        let mut facts = vec![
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
