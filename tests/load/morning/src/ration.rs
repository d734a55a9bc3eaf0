//! What is sold on a morning.

use std::{fmt, path::Path};

use anyhow::Context as _;
use clap::ValueEnum;
use quorate_client::NationalId;
use quorate_harness::scheme::{self, shipped};
use quorate_proto::program::{Program, ProgramDraft};
use quorate_workload::{Holders, Sale};
use serde::{Deserialize, Serialize};

/// The first instant of 2020, Unix milliseconds.
const RULE_FROM_MS: i64 = 1_577_836_800_000;

/// A shipped program, and how its customers are served.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Ration {
    /// Korea's rule of 11 March 2020: a check, then a sale of two
    Masks,
    /// Sri Lanka's fuel pass: a card is granted what is left, and the pump settles less
    Fuel,
}

impl Ration {
    /// Their program has one rule, which has always been in force. It has no rotation, because the morning is played on any day.
    pub(crate) fn holders(self) -> anyhow::Result<Holders> {
        let (id, rule) = match self {
            Self::Masks => ("kr-mask-2020", "2020-03-11"),
            Self::Fuel => (scheme::FUEL, "weekly"),
        };
        let text = shipped::text(id).with_context(|| format!("{id} is not shipped"))?;
        let program = quorate_policy::parse(Path::new(id), text)?;
        let found = program.rule(rule.parse()?).cloned();
        let mut rule = found.with_context(|| format!("{id} has no rule {rule}"))?;
        (rule.effective_from_ms, rule.rotation) = (RULE_FROM_MS, None);
        let program = Program::new(ProgramDraft {
            rules: vec![rule],
            ..program.to_draft()
        })?;
        Ok(Holders::new(program, 0, RULE_FROM_MS))
    }

    /// A request for the whole ration of a week.
    pub(crate) fn sale(self, holders: &Holders, holder: u32, card: Option<&str>) -> Sale {
        let units = holders.program().rules()[0].sale_quantity_max;
        self.sale_of(units, holders, holder, card)
    }

    /// What a clerk hands over without the ledger: as much as every holder may have.
    pub(crate) fn paper_sale(self, holders: &Holders, holder: u32, card: Option<&str>) -> Sale {
        if self.is_settled() {
            self.sale_of(holders.units_max().max(1), holders, holder, card)
        } else {
            self.sale(holders, holder, card)
        }
    }

    fn sale_of(self, units: u32, holders: &Holders, holder: u32, card: Option<&str>) -> Sale {
        let mut sale = holders.sale(holder.into(), units);
        sale.order.or_less = self.is_settled();
        if let Some(card) = card {
            sale.order.sale.citizen = NationalId::new(NationalId::CARD, card);
        }
        sale
    }

    /// Whether a settlement follows each sale. Otherwise a check precedes it.
    pub(crate) fn is_settled(self) -> bool {
        self == Self::Fuel
    }
}

/// The steps of a grant that go into the tank: 80 to 99 %, depending on `choice`.
pub(crate) fn pumped(granted: u32, choice: u32) -> u32 {
    granted * (80 + choice % 20) / 100
}

impl fmt::Display for Ration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&crate::name_of(self))
    }
}
