//! The page of the curves, and its plots.

use std::{collections::BTreeMap, fmt::Write as _, fs, iter, path::Path};

use clap::ValueEnum as _;
use quorate_meter::{
    chart::{self, Panel},
    figure::{grid, number, thousands},
    report,
};

use super::{
    bars,
    results::{Binary, Curve, median_of},
    step::Step,
};
use crate::limit::Limit;

pub(super) const NAME: &str = "curves";

/// Writes all files of the report.
pub(super) fn write(curves: &BTreeMap<Limit, Curve>, directory: &Path) -> anyhow::Result<()> {
    let panels = curves.values().map(|curve| Panel {
        // Also the binaries that were not measured, so that each keeps its colour.
        lines: Binary::value_variants()
            .iter()
            .map(|binary| (binary.to_string(), points(curve, *binary)))
            .collect(),
        marks: vec![(curve.capacity.into(), "capacity".to_owned())],
        ..Panel::new(
            &format!("Sales a second: {}", curve.setup.shares),
            "customers a second",
        )
    });
    report::write(
        directory,
        NAME,
        curves,
        &to_markdown(curves),
        &Vec::from_iter(panels),
    )?;
    // The plot of the README.
    let line = |limit| {
        Some((
            format!("{limit} are the bottleneck"),
            points(curves.get(&limit)?, Binary::Today),
        ))
    };
    let summary = Panel {
        lines: [Limit::Nodes, Limit::Gateways]
            .into_iter()
            .filter_map(line)
            .collect(),
        ..Panel::new(
            "Sales a second, on servers that are slowed down on purpose",
            "customers who arrive each second",
        )
    };
    Ok(fs::write(
        directory.join("curves-summary.svg"),
        chart::to_svg(&[summary])?,
    )?)
}

fn to_markdown(curves: &BTreeMap<Limit, Curve>) -> String {
    let mut text = format!(
        "# Sales against load\n\nA sale is a customer whom the ledger checked within 5 s. Figures are medians of the valid runs. \
         The targets are for today's binary; `released` is an earlier release, and `control` has no admission. \
         Shares are of the reference core, so a server gets more time while its processor is slower.\n\n{}",
        bars::of(curves)
    );
    for (limit, curve) in curves {
        let Curve {
            machine,
            setup,
            capacity,
            series,
        } = curve;
        let _ = write!(
            text,
            "\n## Limit: {limit}\n\nHere {}. Loads are multiples of {capacity} customers a second, and the best rate is {:.0}. \
             Pharmacies have {} terminals, and post offices {}. Each load is measured for {} s, after {} s of warm-up. \
             All on {machine}.\n\n{}",
            setup.shares,
            curve.best_rate(),
            thousands(setup.pharmacy_terminals.into()),
            thousands(setup.post_office_terminals.into()),
            setup.timing.measure_seconds,
            setup.timing.warm_up_seconds,
            table(curve),
        );
        for (binary, series) in series {
            for (fault, runs) in &series.recoveries {
                text.extend(
                    runs.iter()
                        .map(|run| format!("- {binary}, {fault}: {run}.\n")),
                );
            }
            text.extend(
                series
                    .audit
                    .iter()
                    .map(|it| format!("- {binary}, the audit: {it}.\n")),
            );
        }
    }
    text
}

/// A table with a column for each binary and load.
fn table(curve: &Curve) -> String {
    let (mut head, mut columns) = (vec![String::new()], Vec::new());
    for (binary, series) in &curve.series {
        for (percent, runs) in &series.steps {
            head.push(format!("{binary} × {}", f64::from(*percent) / 100.0));
            columns.push(runs);
        }
    }
    let Some(first) = columns.first() else {
        return String::new();
    };
    let line = |heading: &str, cell: &dyn Fn(&[Step]) -> String| {
        iter::once(heading.to_owned())
            .chain(columns.iter().map(|runs| cell(runs)))
            .collect()
    };
    let figures = first[0]
        .figures()
        .into_iter()
        .enumerate()
        .map(|(row, (heading, _))| {
            line(heading, &|runs| {
                number(median_of(runs, |step| step.figures()[row].1))
            })
        });
    let valid = line("valid runs", &|runs| {
        format!(
            "{} of {}",
            runs.iter().filter(|step| step.is_valid()).count(),
            runs.len()
        )
    });
    grid(head, figures.chain([valid])) + "\n"
}

/// The sales against the offered load, for the loads that have a valid run.
fn points(curve: &Curve, binary: Binary) -> Vec<(f64, f64)> {
    let loads = curve
        .series
        .get(&binary)
        .into_iter()
        .flat_map(|series| series.steps.values());
    let points = loads.map(|runs| {
        (
            median_of(runs, |step| step.offered_per_second),
            median_of(runs, |step| step.sales_per_second),
        )
    });
    points.filter(|(offered, _)| !offered.is_nan()).collect()
}
