//! The page of the curves, and its plots. Pure.

use std::fmt::Write as _;

use clap::ValueEnum as _;
use quorate_harness::{
    chart::{self, Line, Panel, Scale, thousands},
    targets::Targets,
};

use super::{
    bars,
    results::{Binary, Curve, Results, median_of},
    step::Step,
};
use crate::{limit::Limit, usage::Kind};

/// The heading of a row, its decimals, and its figure.
type Row = (&'static str, usize, fn(&Step) -> f64);

const ROWS: [Row; 23] = [
    ("customers a second", 0, |it| it.offered_per_second),
    ("**sales a second**", 0, |it| it.sales_per_second),
    ("**checked within 5 s, %**", 1, |it| it.all.percent()),
    ("at pharmacies, %", 2, |it| it.pharmacies.percent()),
    ("their p99, s", 2, |it| it.pharmacies.time.p99.as_secs_f64()),
    ("without slow lines, %", 2, |it| {
        it.pharmacies_on_fast_lines.percent()
    }),
    ("their p99, s", 2, |it| {
        it.pharmacies_on_fast_lines.time.p99.as_secs_f64()
    }),
    (
        "sales a minute at a post office's terminal with our library",
        1,
        |it| it.post_office_sales[0],
    ),
    ("at a till", 1, |it| it.post_office_sales[1]),
    ("with JSON", 1, |it| it.post_office_sales[2]),
    ("rejected calls", 0, |it| {
        it.rejections.map_or(f64::NAN, |it| it as f64)
    }),
    ("unknown outcomes", 0, |it| it.unknown_outcomes as f64),
    ("found no free terminal", 0, |it| it.without_terminal as f64),
    ("slips written", 0, |it| it.slips_written as f64),
    ("slips handed in", 0, |it| it.slips_handed_in as f64),
    ("second rations", 0, |it| it.second_rations as f64),
    ("connections for each terminal", 2, |it| {
        it.connections_per_terminal
    }),
    ("with our library", 2, |it| {
        it.connections_per_library_terminal
    }),
    ("cores of nodes", 2, |it| it.cores.of(Kind::Nodes)),
    ("of gateways", 2, |it| it.cores.of(Kind::Gateways)),
    ("of generators", 2, |it| it.cores.of(Kind::Generators)),
    ("speed of the servers' processor, %", 0, |it| {
        it.speed_percent
    }),
    ("generators late, p99, ms", 0, |it| {
        it.generator_delay_p99.as_millis() as f64
    }),
];

pub(super) fn targets(results: &Results) -> Targets {
    let mut targets = Targets::default();
    for (limit, curve) in &results.curves {
        for bar in bars::of(curve) {
            targets.add(
                &format!("{limit}: {}", bar.target),
                &bar.measured,
                bar.is_met,
            );
        }
    }
    targets
}

pub(super) fn to_markdown(results: &Results) -> String {
    let mut text = format!(
        "# Sales against load\n\nA sale is a customer whom the ledger checked within 5 s. Figures are medians of the valid runs. \
         The targets are for today's binary; `released` is an earlier release, and `control` has no admission. \
         Shares are of the reference core, so a server gets more time while its processor is slower.\n\n\
         ![Sales against offered load, for each limit](curves.svg)\n\n{}",
        targets(results)
    );
    for (limit, curve) in &results.curves {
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
    text + "\nWritten by `make morning-curves`; `docs/internals/benchmarks.md` describes the method.\n"
}

/// It has a column for each binary and load.
fn table(curve: &Curve) -> String {
    let (mut text, mut columns) = ("| |".to_owned(), Vec::new());
    for (binary, series) in &curve.series {
        for (percent, runs) in &series.steps {
            let _ = write!(text, " {binary} × {} |", f64::from(*percent) / 100.0);
            columns.push(runs);
        }
    }
    if columns.is_empty() {
        return String::new();
    }
    let _ = writeln!(text, "\n|---|{}", "---:|".repeat(columns.len()));
    let mut row = |heading: &str, cell: &dyn Fn(&[Step]) -> String| {
        let cells = Vec::from_iter(columns.iter().map(|runs| cell(runs)));
        let _ = writeln!(text, "| {heading} | {} |", cells.join(" | "));
    };
    for (heading, decimals, figure) in ROWS {
        row(heading, &|runs| {
            median_of(runs, figure).map_or(String::new(), |it| format!("{it:.decimals$}"))
        });
    }
    row("valid runs", &|runs| {
        format!(
            "{} of {}",
            runs.iter().filter(|it| it.is_valid()).count(),
            runs.len()
        )
    });
    text + "\n"
}

pub(super) fn to_svg(results: &Results) -> String {
    let labels = Vec::from_iter(results.curves.values().map(|curve| {
        let title = format!("Sales a second: {}", curve.setup.shares);
        (
            curve,
            title,
            [(f64::from(curve.capacity), "capacity".to_owned())],
        )
    }));
    let panels = labels.iter().map(|(curve, title, marks)| Panel {
        title,
        x_title: "customers a second",
        scale: Scale::Linear,
        // Also those that were not measured, so that each binary keeps its colour.
        lines: Binary::value_variants()
            .iter()
            .map(|it| line(curve, *it))
            .collect(),
        marks,
    });
    chart::to_svg(&Vec::from_iter(panels))
}

/// The plot of the README: today's binary under two of the limits. A limit that was not measured has no line.
pub(super) fn to_summary_svg(results: &Results) -> String {
    let names = [
        (Limit::Nodes, "nodes are the bottleneck"),
        (Limit::Gateways, "gateways are the bottleneck"),
    ];
    let lines = names.into_iter().filter_map(|(limit, name)| {
        let curve = results.curves.get(&limit)?;
        Some(Line {
            name: name.to_owned(),
            points: line(curve, Binary::Today).points,
        })
    });
    chart::to_svg(&[Panel {
        title: "Sales a second, on servers that are slowed down on purpose",
        x_title: "customers who arrive each second",
        scale: Scale::Linear,
        lines: lines.collect(),
        marks: &[],
    }])
}

fn line(curve: &Curve, binary: Binary) -> Line {
    let loads = curve
        .series
        .get(&binary)
        .into_iter()
        .flat_map(|it| it.steps.values());
    let points = loads.filter_map(|runs| {
        median_of(runs, |it| it.offered_per_second).zip(median_of(runs, |it| it.sales_per_second))
    });
    Line {
        name: binary.to_string(),
        points: points.collect(),
    }
}
