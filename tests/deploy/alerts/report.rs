//! The table of faults, alerts and delays.

use std::{collections::BTreeMap, time::Duration};

use quorate_harness::machine;

use crate::{HARMLESS_TIME, HEALTHY_TIME, SPEED_UP, files, sales, scenarios::Scenario};

/// What one fault has raised.
pub(crate) struct Observed {
    pub(crate) scenario: &'static Scenario,
    /// From the injection until each alert fired.
    pub(crate) delays: BTreeMap<String, Duration>,
    /// From the start of the repair until no alert fired.
    pub(crate) cleared_after: Duration,
}

pub(crate) fn page(rows: &[Observed]) -> anyhow::Result<String> {
    let (version, machine) = (files::prometheus_version()?, machine::describe());
    let (terminals, pause_ms) = (sales::TERMINALS, sales::PAUSE.as_millis());
    Ok(format!(
        "# Faults and their alerts\n\n\
         Written by `make test-alerts`. Prometheus {version} scrapes four nodes in three zones and two gateways, while {terminals}\n\
         terminals each sell every {pause_ms} ms. Machine: {machine}.\n\n{}",
        table(rows)
    ))
}

pub(crate) fn table(rows: &[Observed]) -> String {
    let mut text = format!(
        "The rules are the shipped ones, with **all intervals, windows and waiting times divided by {SPEED_UP}**. With the shipped times,\n\
         a delay is up to {SPEED_UP} times as long. Delays count from the injection, and clearing from the start of the repair.\n\n\
         | fault | what happens | alert and delay | also fired | clear after |\n|---|---|---|---|---|\n\
         | none | the cluster is healthy | none in {} s | | |\n",
        HEALTHY_TIME.as_secs()
    );
    text.extend(rows.iter().map(row));
    text
}

fn row(observed: &Observed) -> String {
    let Scenario {
        name,
        description,
        expected,
        ..
    } = observed.scenario;
    if expected.is_empty() {
        let seconds = HARMLESS_TIME.as_secs();
        return format!("| `{name}` | {description} | none in {seconds} s, as intended | | |\n");
    }
    let fired = |is_expected: bool| {
        let delays = observed.delays.iter();
        let chosen = delays.filter(|(alert, _)| expected.contains(&alert.as_str()) == is_expected);
        let cells = chosen.map(|(alert, delay)| format!("{alert} {} s", delay.as_secs()));
        cells.collect::<Vec<_>>().join(", ")
    };
    let (alerts, others, cleared) = (fired(true), fired(false), observed.cleared_after.as_secs());
    format!("| `{name}` | {description} | {alerts} | {others} | {cleared} s |\n")
}
