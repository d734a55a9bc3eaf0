//! The measurements of all limits and binaries. Those of several invocations merge, as long as they can be compared.

use std::{collections::BTreeMap, fmt};

use anyhow::Context as _;
use clap::ValueEnum;
use quorate_meter::{
    figure::median,
    machine::{self, Machine},
};
use serde::{Deserialize, Serialize};

use super::{
    recovery::{Fault, Recovery},
    step::{Step, Timing},
};
use crate::{
    audit::Audit,
    limit::{Limit, Shares},
};

pub(super) struct Results {
    pub(super) curves: BTreeMap<Limit, Curve>,
}

/// The measurements under one limit.
#[derive(Serialize, Deserialize)]
pub(super) struct Curve {
    pub(super) machine: Machine,
    pub(super) setup: Setup,
    /// Customers a second, of which the loads are multiples.
    pub(super) capacity: u32,
    pub(super) series: BTreeMap<Binary, Series>,
}

#[derive(Clone, Copy, PartialEq, Serialize, Deserialize)]
pub(super) struct Setup {
    pub(super) shares: Shares,
    pub(super) pharmacy_terminals: u32,
    pub(super) post_office_terminals: u32,
    pub(super) timing: Timing,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Binary {
    Today,
    Released,
    Control,
}

/// The runs of one binary under one limit.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Series {
    /// By the load, in percent of the capacity.
    pub(super) steps: BTreeMap<u32, Vec<Step>>,
    pub(super) recoveries: BTreeMap<Fault, Vec<Recovery>>,
    /// The last one that was made.
    pub(super) audit: Option<Audit>,
    /// An answer that no load explains.
    pub(super) first_fault: Option<String>,
}

impl Results {
    /// The capacity with which this set-up was measured before.
    pub(super) fn capacity(&self, limit: Limit, setup: &Setup) -> Option<u32> {
        self.curves
            .get(&limit)
            .filter(|it| it.setup == *setup)
            .map(|it| it.capacity)
    }

    /// Drops the earlier results of a limit, unless they have the same set-up and capacity.
    pub(super) fn begin(&mut self, limit: Limit, setup: Setup, capacity: u32) {
        if self.capacity(limit, &setup) != Some(capacity) {
            let curve = Curve {
                machine: machine::describe(),
                setup,
                capacity,
                series: BTreeMap::new(),
            };
            self.curves.insert(limit, curve);
        }
    }

    /// Replaces the loads and faults that `measured` has.
    pub(super) fn merge(
        &mut self,
        limit: Limit,
        binary: Binary,
        measured: &Series,
    ) -> anyhow::Result<()> {
        let curve = self
            .curves
            .get_mut(&limit)
            .context("the limit was not begun")?;
        let series = curve.series.entry(binary).or_default();
        series.steps.extend(measured.steps.clone());
        series.recoveries.extend(measured.recoveries.clone());
        series.audit = measured.audit.clone().or(series.audit.take());
        series.first_fault = measured.first_fault.clone().or(series.first_fault.take());
        Ok(())
    }
}

impl Curve {
    /// The capacity, or the best sales of any binary at any load if they are higher.
    pub(super) fn best_rate(&self) -> f64 {
        let loads = self.series.values().flat_map(|it| it.steps.values());
        let sales = loads.map(|runs| median_of(runs, |it| it.sales_per_second));
        sales.fold(self.capacity.into(), f64::max)
    }
}

/// The median of a figure over the valid runs; NaN if none has the figure.
pub(super) fn median_of(runs: &[Step], figure: impl Fn(&Step) -> f64) -> f64 {
    let values = runs.iter().filter(|it| it.is_valid()).map(figure);
    median(values.filter(|value| !value.is_nan()))
}

impl fmt::Display for Binary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&crate::name_of(self))
    }
}
