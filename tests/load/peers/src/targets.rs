//! What Quorate should reach. Each target is a ratio within one run, so that it holds on any machine.

use std::fmt::Write as _;

use crate::{
    System,
    report::{Report, Row},
    sale::Load,
    usage::Role,
};

const CLIENTS: [usize; 4] = [1, 8, 64, 512];

/// The least rate of sales with each number of [`CLIENTS`], as a multiple of that of another system.
const RACE: [(System, [f64; 4]); 2] = [
    (System::PostgresFront, [1.0, 1.0, 1.5, 2.3]),
    (System::Limit, [0.6, 0.35, 0.3, 0.36]),
];

/// The most processor time for a sale, as a multiple of that of the same role with the bare front.
const PROCESSOR: [(Role, &str, f64); 2] = [
    (Role::Front, "the gateway, against the bare front", 2.2),
    (Role::Client, "our client, against a bare tonic client", 1.4),
];

/// The least rate of sales at many sites, as a share of that at one.
const MANY_SITES_MIN: f64 = 0.95;

/// The least rate with a connection for each client, as a multiple of that of PostgreSQL behind the front.
const SEPARATE_MIN: f64 = 1.5;

/// The least rate of fuel with a year of history, as a share of that of masks.
const FUEL_MIN: f64 = 0.35;

#[derive(Clone, Copy)]
enum Bound {
    AtLeast(f64),
    AtMost(f64),
}

/// All targets with their results, in Markdown.
pub(crate) fn table(report: &Report) -> String {
    let mut text = String::from("| target | limit | measured | |\n|---|---:|---:|---|\n");
    let mut add = |what: String, bound, measured| add_line(&mut text, &what, bound, measured);
    let own = |load| report.row(System::Quorate, load);
    let ratio = |load, other: Option<&Row>, value: &dyn Fn(&Row) -> f64| {
        Some(value(own(load)?) / value(other?))
    };

    for (system, factors) in RACE {
        for (load, factor) in CLIENTS.map(Load::sales).into_iter().zip(factors) {
            let measured = ratio(load, report.row(system, load), &Row::per_second);
            add(
                format!("{}, against {}", load.name(), system.name()),
                Bound::AtLeast(factor),
                measured,
            );
        }
    }
    let busy = Load::sales(512);
    for (role, name, most) in PROCESSOR {
        let measured = ratio(busy, report.row(System::Front, busy), &|row| {
            row.processor_us(role)
        });
        add(
            format!("{}: processor time of {name}", busy.name()),
            Bound::AtMost(most),
            measured,
        );
    }
    let measured = ratio(busy, own(Load::ONE_SITE), &Row::per_second);
    add(
        format!("{}, against the same at one site", busy.name()),
        Bound::AtLeast(MANY_SITES_MIN),
        measured,
    );
    let (separate, peer) = (Load::SEPARATE, System::PostgresFront);
    let against_peer =
        |value: &dyn Fn(&Row) -> f64| ratio(separate, report.row(peer, separate), value);
    add(
        format!("{}, against {}", separate.name(), peer.name()),
        Bound::AtLeast(SEPARATE_MIN),
        against_peer(&Row::per_second),
    );
    add(
        "their p99, against the same".to_owned(),
        Bound::AtMost(1.0),
        against_peer(&Row::p99_ms),
    );
    add(
        format!("{}, against masks", Load::FUEL.name()),
        Bound::AtLeast(FUEL_MIN),
        ratio(Load::FUEL, own(busy), &Row::per_second),
    );
    text
}

fn add_line(text: &mut String, what: &str, bound: Bound, measured: Option<f64>) {
    let (limit, is_met) = match bound {
        Bound::AtLeast(least) => (format!("≥ {least}"), measured.map(|it| it >= least)),
        Bound::AtMost(most) => (format!("≤ {most}"), measured.map(|it| it <= most)),
    };
    let verdict = match is_met {
        Some(true) => "met",
        Some(false) => "**missed**",
        None => "not measured",
    };
    let measured = measured.map(|it| format!("{it:.2}")).unwrap_or_default();
    let _ = writeln!(text, "| {what} | {limit} | {measured} | {verdict} |");
}
