//! The bars, the page of results and its plot.

use std::{cmp::Reverse, collections::BTreeMap, fmt::Write as _, iter, path::Path};

use quorate_meter::{
    chart::Panel,
    figure::{grid, table, thousands},
    figures,
    machine::Machine,
    report,
    targets::Targets,
};
use serde::{Deserialize, Serialize};

use crate::{
    audit::Audit,
    figures::{Figures, Point},
    limit::Shares,
    outage::BACKLOG_FACTOR_MAX,
    ration::Ration,
    service::{GENERATOR_DELAY_MAX, Service},
    size::Size,
    usage::{self, Usage},
};

const ALL_SERVED_PERCENT_MIN: f64 = 99.0;
const PHARMACIES_SERVED_PERCENT_MIN: f64 = 99.9;
/// A check and a sale take 1.4 s on a slow line.
const PHARMACIES_P99_SECONDS_MAX: f64 = 2.0;
const FIRST_SALE_SECONDS_MAX: f64 = 60.0;

/// Of the page, the plot and the raw data.
const NAME: &str = "morning";

/// The last run of each ration and scale, by a name that has both.
type Runs = BTreeMap<String, Run>;

/// What happened at one cluster.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Run {
    pub(crate) machine: Machine,
    pub(crate) size: Size,
    /// `None`: the servers were not confined.
    pub(crate) shares: Option<Shares>,
    pub(crate) past_sales: u64,
    /// Of one node, before the morning.
    pub(crate) state_bytes: u64,
    pub(crate) morning: Figures,
    /// The same morning without admission.
    pub(crate) control: Option<Figures>,
    /// Of both mornings. `None`: the run has not come so far.
    pub(crate) audit: Option<Audit>,
}

/// The heading of a row, and its cell for one morning.
type Row = (&'static str, fn(&Figures) -> String);

const ROWS: [Row; 19] = [
    ("**customers checked within 5 s**", |it| served(&it.all)),
    ("at pharmacies", |it| served(&it.pharmacies)),
    ("their time, ms", |it| it.pharmacies.time.to_string()),
    ("without slow lines", |it| {
        served(&it.pharmacies_on_fast_lines)
    }),
    ("their time, ms", |it| {
        it.pharmacies_on_fast_lines.time.to_string()
    }),
    ("at post offices", |it| served(&it.post_offices)),
    ("their time, ms", |it| it.post_offices.time.to_string()),
    ("with our library / tills / JSON, %", |it| {
        it.post_offices_by_software
            .map(|it| format!("{:.1}", it.percent()))
            .join(" / ")
    }),
    ("slips written", |it| count(it.slips_written)),
    ("slips handed in during the morning", |it| {
        thousands(it.slips_handed_in)
    }),
    ("second rations through slips", |it| {
        thousands(it.second_rations)
    }),
    ("connections for each terminal", |it| {
        format!("{:.2}", it.connections_per_terminal)
    }),
    (
        "from a terminal's first attempt to its first sale, ms",
        |it| it.first_sale.to_string(),
    ),
    ("outcomes that were unknown at the counter", |it| {
        count(it.unknown_outcomes)
    }),
    ("attempts that terminals repeated", |it| {
        thousands(it.retries)
    }),
    ("public requests answered", |it| served(&it.public)),
    ("their time, ms", |it| it.public.time.to_string()),
    ("largest lag of the archive, s", |it| {
        format!("{:.1}", it.archive_lag_seconds)
    }),
    ("delay in the generators, ms", |it| {
        it.generator_delay.to_string()
    }),
];

/// The runs that are in this directory already.
pub(crate) fn read(directory: &Path) -> anyhow::Result<Runs> {
    report::read(directory, NAME)
}

impl Run {
    /// Replaces the run of this ration and scale, and writes all files.
    pub(crate) fn save(&self, ration: Ration, directory: &Path) -> anyhow::Result<()> {
        // Another process may have played the other ration meanwhile.
        let (mut runs, scale) = (read(directory)?, self.size.scale);
        let name = if scale == 1.0 {
            ration.to_string()
        } else {
            format!("{ration} × {scale}")
        };
        runs.insert(name, self.clone());
        report::write(directory, NAME, &runs, &to_markdown(&runs), &panels(&runs))
    }

    /// The control has no bars but those of the audit.
    pub(crate) fn is_met(&self) -> bool {
        let mut targets = Targets::default();
        self.add_bars(&mut targets);
        targets.unmet().is_empty()
    }

    fn mornings(&self, name: &str) -> Vec<(String, &Figures)> {
        let control = self
            .control
            .iter()
            .map(|control| (format!("{name}, no admission"), control));
        iter::once((name.to_owned(), &self.morning))
            .chain(control)
            .collect()
    }

    fn add_bars(&self, targets: &mut Targets) {
        add_bars_of_service(&self.morning, targets);
        if let Some(outage) = &self.morning.outage {
            let times = outage.time_until(100).map_or(f64::INFINITY, |time| {
                time.div_duration_f64(self.size.outage)
            });
            targets.at_most(
                "time until the last slip is in, in lengths of the outage",
                BACKLOG_FACTOR_MAX.into(),
                times,
            );
            let percent = if outage.later.came == 0 {
                100.0
            } else {
                outage.later.percent()
            };
            targets.at_least(
                "% checked while the slips arrive",
                ALL_SERVED_PERCENT_MIN,
                percent,
            );
        }
        let Some(audit) = &self.audit else {
            targets.add("the audit", "not made", false);
            return;
        };
        let measured = format!(
            "{}; {} asked",
            audit.over_quota,
            thousands(audit.second_rations_asked)
        );
        targets.add(
            "the ledger grants no second ration",
            &measured,
            audit.over_quota == 0,
        );
        let measured = format!("{audit}; {} sites asked", audit.sites_asked);
        targets.add(
            "the sales and the stock add up",
            &measured,
            audit.differences.is_empty(),
        );
    }
}

fn add_bars_of_service(figures: &Figures, targets: &mut Targets) {
    let Figures {
        all,
        pharmacies,
        first_sale,
        faults,
        ..
    } = figures;
    let [delay_max, delay] =
        [GENERATOR_DELAY_MAX, figures.generator_delay_p99()].map(|delay| delay.as_secs_f64());
    targets.at_most(
        "the run is valid: p99 of the generators' delay, s",
        delay_max,
        delay,
    );
    targets.at_least(
        "% of all customers checked within 5 s",
        ALL_SERVED_PERCENT_MIN,
        all.percent(),
    );
    targets.at_least(
        "% of the pharmacies' customers",
        PHARMACIES_SERVED_PERCENT_MIN,
        pharmacies.percent(),
    );
    targets.at_most(
        "their p99, s",
        PHARMACIES_P99_SECONDS_MAX,
        pharmacies.time.p99.as_secs_f64(),
    );
    let slowest = if figures.terminals_without_sale == 0 {
        first_sale.longest.as_secs_f64()
    } else {
        f64::INFINITY
    };
    targets.at_most(
        "longest time from a terminal's first attempt to its first sale, s",
        FIRST_SALE_SECONDS_MAX,
        slowest,
    );
    let first = figures
        .first_fault
        .as_ref()
        .map(|fault| format!(", such as {}", cell(fault)));
    let measured = format!("{faults}{}", first.unwrap_or_default());
    targets.add(
        "no terminal gets an unexpected answer",
        &measured,
        *faults == 0,
    );
}

/// The largest run first, and among equals a run with a control.
fn sorted(runs: &Runs) -> Vec<(&String, &Run)> {
    let mut runs = Vec::from_iter(runs);
    runs.sort_by_key(|(_, run)| Reverse((run.size.terminals(), run.control.is_some())));
    runs
}

pub(crate) fn to_markdown(runs: &Runs) -> String {
    let (mut text, mut targets) = ("# The morning\n\n".to_owned(), Targets::default());
    let (mut controls, mut outages, mut usages, mut mornings) =
        (String::new(), String::new(), String::new(), Vec::new());
    for (name, run) in sorted(runs) {
        let Run { machine, size, .. } = run;
        let shares = run
            .shares
            .map_or(String::new(), |shares| format!("; {shares}"));
        let (weeks, past, bytes) = (
            size.weeks,
            thousands(run.past_sales),
            run.state_bytes / u64::from(size.holders),
        );
        let _ = writeln!(
            text,
            "- **{name}**: {size}{shares}. Weeks in which each holder has bought: {weeks}. The ledger keeps {past} of those sales, and a \
             node's tables have {bytes} bytes for each holder. All on {machine}."
        );
        targets.prefix = format!("{name}: ");
        run.add_bars(&mut targets);
        if let Some(control) = &run.control {
            let _ = writeln!(
                controls,
                "\nThe control of {name}, without admission, {}.",
                verdict_of(control)
            );
        }
        if let Some(outage) = &run.morning.outage {
            let (seconds, time) = (size.outage.as_secs(), outage.later.time);
            let _ = writeln!(
                outages,
                "\n## An outage after {name}\n\nThe gateways are down for {seconds} s; {outage}, in {time} ms."
            );
        }
        for (name, figures) in run.mornings(name) {
            if let Some(usage) = &figures.usage {
                let share_used = run
                    .shares
                    .map(|shares| shares.part_used(&usage.peak, size.gateways));
                let _ = write!(
                    usages,
                    "\n### {name}\n\n{}\n\n{}",
                    usage.limit(share_used),
                    usage_table(usage)
                );
            }
            mornings.push((name, figures));
        }
    }
    let head = iter::once(String::new()).chain(mornings.iter().map(|(name, _)| name.clone()));
    let line = |(heading, cell): Row| {
        iter::once(heading.to_owned())
            .chain(mornings.iter().map(|(_, figures)| cell(figures)))
            .collect()
    };
    let service = grid(head.collect(), ROWS.map(line));
    format!(
        "{text}\n{targets}{controls}\n## Service\n\nTimes are the median, the p99 and the longest.\n\n{service}{outages}\n\
         ## What limits the size\n\nFrom the first terminal of a post office on. The peak is the ten seconds with the least idle time. \
         Memory is the most that the processes of a kind had together.\n{usages}"
    )
}

fn verdict_of(control: &Figures) -> String {
    let mut targets = Targets::default();
    add_bars_of_service(control, &mut targets);
    match &targets.unmet()[..] {
        _ if !control.is_valid() => "is invalid: its generators were late".to_owned(),
        [] => "meets these targets too, so at this size and load they say nothing about admission"
            .to_owned(),
        missed => format!("misses: {}", missed.join("; ")),
    }
}

/// Of the smallest run with a control, or else of the largest run. Far beyond the machine's capacity, the generators
/// starve as well, and a plot shows little of the cluster.
fn panels(runs: &Runs) -> [Panel; 2] {
    let runs = sorted(runs);
    let (name, run) = runs
        .iter()
        .rfind(|(_, run)| run.control.is_some())
        .unwrap_or(&runs[0]);
    let lines = |who: &str, value: fn(&Point) -> f64| {
        let points = |figures: &Figures| {
            figures
                .points
                .iter()
                .map(|point| (point.second, value(point)))
                .collect()
        };
        Vec::from_iter(
            run.mornings(who)
                .into_iter()
                .map(|(name, figures)| (name, points(figures))),
        )
    };
    let marks = [
        (run.size.nine_o_clock(), "post offices connect"),
        (run.size.kill(), "a node is killed"),
    ];
    let panel = |title: &str, lines| Panel {
        lines,
        marks: marks
            .map(|(at, event)| (at.as_secs_f64(), event.to_owned()))
            .into(),
        ..Panel::new(title, "seconds")
    };
    let served = [
        lines("all", |point| point.served_per_second),
        lines("pharmacies", |point| point.pharmacies_served_per_second),
    ];
    let p99 = lines("pharmacies", |point| {
        point.pharmacies_p99.as_secs_f64() * 1e3
    });
    [
        panel(
            &format!("Customers checked a second: {name}"),
            served.concat(),
        ),
        panel("p99 of a customer at a pharmacy, ms", p99),
    ]
}

fn usage_table(
    Usage {
        mean,
        peak,
        resident_bytes,
        ..
    }: &Usage,
) -> String {
    let kinds = usage::NAMES.into_iter().enumerate().map(|(kind, user)| {
        figures! { user, mean_cores: mean.by_kind[kind], peak_cores: peak.by_kind[kind], memory_mib: resident_bytes[kind] >> 20 }
    });
    let rest = [
        figures! { user: "other work", mean_cores: mean.other, peak_cores: peak.other },
        figures! { user: "idle", mean_cores: mean.idle, peak_cores: peak.idle },
    ];
    table(&Vec::from_iter(kinds.chain(rest)))
}

fn served(service: &Service) -> String {
    format!("{:.2} % of {}", service.percent(), count(service.came))
}

fn count(number: usize) -> String {
    thousands(number as u64)
}

/// The beginning of a message, for a table. The raw data has all of it.
pub(crate) fn cell(message: &str) -> String {
    let shown = message.chars().filter(|it| !matches!(it, '|' | '`' | '\n'));
    format!("`{}`", String::from_iter(shown.take(200)))
}
