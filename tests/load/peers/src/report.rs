//! The medians of all measurements, and what Quorate should reach. Each target is a ratio within one run, so that it holds on any machine.

use quorate_meter::{chart::Panel, figure::median, figures, report::Report};

use crate::{
    generator::Round,
    sale::{Kind, Load},
    system::System::{self, Front, Limit, PostgresFront, Quorate},
    usage::Role,
};

const BUSY: Load = Load::sales(512);

/// The least rate of Quorate under a load, as a multiple of the rate in another row.
const RATES_MIN: [(Load, (System, Load), f64); 11] = [
    (Load::sales(1), (PostgresFront, Load::sales(1)), 1.0),
    (Load::sales(8), (PostgresFront, Load::sales(8)), 1.0),
    (Load::sales(64), (PostgresFront, Load::sales(64)), 1.5),
    (BUSY, (PostgresFront, BUSY), 2.3),
    (Load::sales(1), (Limit, Load::sales(1)), 0.6),
    (Load::sales(8), (Limit, Load::sales(8)), 0.35),
    (Load::sales(64), (Limit, Load::sales(64)), 0.3),
    (BUSY, (Limit, BUSY), 0.36),
    (BUSY, (Quorate, Load::ONE_SITE), 0.95),
    (Load::SEPARATE, (PostgresFront, Load::SEPARATE), 1.5),
    (Load::FUEL, (Quorate, BUSY), 0.35),
];

/// The most processor time for a sale, as a multiple of that of the same role with the bare front.
const PROCESSOR_MAX: [(Role, &str, f64); 2] = [
    (Role::Front, "the gateway, against the bare front", 2.2),
    (Role::Client, "our client, against a bare tonic client", 1.4),
];

/// One load on one system.
pub(crate) struct Row {
    pub(crate) system: System,
    pub(crate) load: Load,
    pub(crate) rounds: Vec<Round>,
}

/// Adds the table, the targets and the plots. A row without a round is left out.
pub(crate) fn summarise(rows: &[Row], report: &mut Report) {
    let rows = Vec::from_iter(rows.iter().filter(|row| !row.rounds.is_empty()));
    // NaN if the row was not measured.
    let median_of = |(system, load), figure: &dyn Fn(&Round) -> f64| {
        let found = rows
            .iter()
            .filter(|row| (row.system, row.load) == (system, load));
        median(found.flat_map(|row| &row.rounds).map(figure))
    };
    let ratio = |load, other, figure: &dyn Fn(&Round) -> f64| {
        median_of((Quorate, load), figure) / median_of(other, figure)
    };
    let rate = |round: &Round| round.per_second;

    report.notes.push(
        "May this citizen buy one more this week? If so, record it, synced in two copies before the answer. The figures are medians of \
         the rounds. Processor time is for one call: at the client, at the gateway or the front, at the nodes or the database, and at the \
         proxies between zones. The thread switches are those of all servers."
            .to_owned(),
    );
    for &&Row {
        system,
        load,
        ref rounds,
    } in &rows
    {
        let of = |figure: &dyn Fn(&Round) -> f64| median(rounds.iter().map(figure));
        if load == Load::COUNTED {
            for role in [Role::Front, Role::Store] {
                let allocations = of(&|round| round.usage_of(role).allocations);
                let copied_bytes = of(&|round| round.usage_of(role).moved_bytes);
                report.add_row(
                    "memory for one sale",
                    &figures! { role, allocations, copied_bytes },
                );
            }
            continue;
        }
        let roles = [Role::Client, Role::Front, Role::Store, Role::Proxy];
        let [client_us, front_us, store_us, proxy_us] =
            roles.map(|role| of(&|round| round.usage_of(role).processor_us));
        let row = figures! {
            load: load.name(),
            system,
            per_second: of(&rate),
            p50_ms: of(&|round| round.p50_ms),
            p99_ms: of(&|round| round.p99_ms),
            quorate_against_it: (system != Quorate).then(|| ratio(load, (system, load), &rate)),
            client_us, front_us, store_us, proxy_us,
            switches: of(&|round| round.usage_of(Role::Front).switches + round.usage_of(Role::Store).switches),
            rounds: Vec::from_iter(rounds.iter().map(rate)),
        };
        report.add_row("rows", &row);
    }

    let targets = &mut report.targets;
    for (load, other @ (system, other_load), least) in RATES_MIN {
        let against = if system == Quorate {
            other_load.name()
        } else {
            system.name().to_owned()
        };
        targets.at_least(
            &format!("{}, against {against}", load.name()),
            least,
            ratio(load, other, &rate),
        );
    }
    let what = format!(
        "p99 of {}, against {}",
        Load::SEPARATE.name(),
        PostgresFront.name()
    );
    targets.at_most(
        &what,
        1.0,
        ratio(Load::SEPARATE, (PostgresFront, Load::SEPARATE), &|round| {
            round.p99_ms
        }),
    );
    for (role, name, most) in PROCESSOR_MAX {
        let measured = ratio(BUSY, (Front, BUSY), &|round| {
            round.usage_of(role).processor_us
        });
        targets.at_most(
            &format!("{}: processor time of {name}", BUSY.name()),
            most,
            measured,
        );
    }

    let panel = |title, figure: &dyn Fn(&Round) -> f64| {
        let line = |system: System| {
            let sales = rows
                .iter()
                .filter(|row| row.system == system && row.load.kind == Kind::Sales);
            let points = sales.map(|row| {
                (
                    row.load.clients as f64,
                    median(row.rounds.iter().map(figure)),
                )
            });
            (system.name().to_owned(), points.collect())
        };
        Panel {
            is_logarithmic: true,
            lines: System::ALL.map(line).into(),
            ..Panel::new(title, "clients")
        }
    };
    report.panels.extend([
        panel("Sales a second", &rate),
        panel("Median latency of a sale, ms", &|round| round.p50_ms),
    ]);
}
