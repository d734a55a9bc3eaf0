//! The bars, the page of results and its plot.

use std::{cmp::Reverse, collections::BTreeMap, fmt::Write as _, path::Path, time::Duration};

use quorate_harness::{
    chart::{self, Line, Panel, Scale, thousands},
    machine::Machine,
    targets::Targets,
};
use serde::{Deserialize, Serialize};

use crate::{
    audit::Audit,
    figures::{Figures, Point},
    files::ReportFiles,
    limit::Shares,
    outage::{self, Outage},
    ration::Ration,
    service::{GENERATOR_DELAY_MAX, Service},
    size::Size,
    usage::{self, Cores, Usage},
};

const ALL_SERVED_PERCENT_MIN: f64 = 99.0;
const PHARMACIES_SERVED_PERCENT_MIN: f64 = 99.9;
/// A check and a sale take 1.4 s on a slow line.
const PHARMACIES_P99_MAX: Duration = Duration::from_secs(2);
const FIRST_SALE_TIME_MAX: Duration = Duration::from_secs(60);

/// Of the page, the plot and the raw data.
const NAME: &str = "morning";

/// The last run of each ration and scale.
pub(crate) struct Report {
    files: ReportFiles,
    /// By [`name`].
    runs: BTreeMap<String, Run>,
}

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

/// What is demanded, what was measured, and whether that is enough.
type Bar = (String, String, bool);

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

impl Report {
    /// With the runs that are in this directory already.
    pub(crate) fn load(directory: &Path) -> anyhow::Result<Self> {
        let files = ReportFiles::new(directory, NAME)?;
        Ok(Self {
            runs: files.read()?,
            files,
        })
    }

    /// Replaces the run of this ration and scale, and writes all files.
    pub(crate) fn save(&mut self, ration: Ration, run: &Run) -> anyhow::Result<()> {
        // Another process may have played the other ration meanwhile.
        self.runs = self.files.read()?;
        self.runs.insert(name(ration, &run.size), run.clone());
        self.files
            .write(&self.runs, &self.to_markdown(), &self.to_svg())
    }

    /// The control has no bars but those of the audit.
    pub(crate) fn is_met(&self, ration: Ration, size: &Size) -> bool {
        let run = self.runs.get(&name(ration, size));
        run.is_some_and(|run| run.bars().iter().all(|(.., is_met)| *is_met))
    }

    /// The largest first, and among equals one with a control.
    fn runs(&self) -> Vec<(&String, &Run)> {
        let mut runs = Vec::from_iter(&self.runs);
        runs.sort_by_key(|(_, run)| Reverse((run.size.terminals(), run.control.is_some())));
        runs
    }

    pub(crate) fn to_markdown(&self) -> String {
        let (mut text, mut targets) = ("# The morning\n\n".to_owned(), Targets::default());
        for (name, run) in self.runs() {
            let shares = run.shares.map_or(String::new(), |it| format!("; {it}"));
            let (size, past) = (run.size, thousands(run.past_sales));
            let _ = writeln!(
                text,
                "- **{name}**: {size}{shares}. Weeks in which each holder has bought: {}. The ledger keeps {past} of those sales, and a \
                 node's tables have {} bytes for each holder. All on {}.",
                size.weeks,
                run.state_bytes / u64::from(size.holders),
                run.machine
            );
            for (what, measured, is_met) in run.bars() {
                targets.add(&format!("{name}: {what}"), &measured, is_met);
            }
        }
        let _ = write!(
            text,
            "\n![Customers served, and the pharmacies' p99]({NAME}.svg)\n\n{targets}"
        );
        for (name, run) in self.runs() {
            let Some(control) = &run.control else {
                continue;
            };
            let missed = bars(control).into_iter().filter(|(.., is_met)| !is_met);
            let missed =
                Vec::from_iter(missed.map(|(what, measured, _)| format!("{what} ({measured})")));
            let _ = if !control.is_valid() {
                writeln!(
                    text,
                    "\nThe control of {name} is invalid: its generators were late."
                )
            } else if missed.is_empty() {
                writeln!(
                    text,
                    "\nThe control of {name} meets these targets too, so at this size and load they say nothing about admission."
                )
            } else {
                writeln!(
                    text,
                    "\nThe control of {name}, without admission, misses: {}.",
                    missed.join("; ")
                )
            };
        }
        let runs = self.runs().into_iter();
        let mornings = Vec::from_iter(runs.flat_map(|(name, run)| run.mornings(name)));
        let names = Vec::from_iter(mornings.iter().map(|(name, _)| name.as_str())).join(" | ");
        let _ = writeln!(
            text,
            "\n## Service\n\nTimes are the median, the p99 and the longest.\n\n| | {names} |\n|---|{}",
            "---:|".repeat(mornings.len())
        );
        for (heading, cell) in ROWS {
            let cells = Vec::from_iter(mornings.iter().map(|(_, it)| cell(it)));
            let _ = writeln!(text, "| {heading} | {} |", cells.join(" | "));
        }
        for (name, run) in self.runs() {
            if let Some(outage) = &run.morning.outage {
                text += &outage_section(name, &run.size, outage);
            }
        }
        text += "\n## What limits the size\n\nFrom the first terminal of a post office on. The peak is the ten seconds with the least \
                 idle time. Memory is the most that the processes of a kind had together.\n";
        for (name, run) in self.runs() {
            for (name, figures) in run.mornings(name) {
                let Some(usage) = &figures.usage else {
                    continue;
                };
                let share_used =
                    (run.shares).map(|it| it.part_used(&usage.peak, run.size.gateways));
                let (limit, table) = (usage.limit(share_used), usage_table(usage));
                let _ = write!(text, "\n### {name}\n\n{limit}\n\n{table}");
            }
        }
        text + "\nWritten by `make morning`; `docs/internals/benchmarks.md` describes the method.\n"
    }

    /// Of the smallest run with a control, or else of the largest run. Far beyond the machine's capacity, the generators
    /// starve as well, and a plot shows little of the cluster.
    fn to_svg(&self) -> String {
        let runs = self.runs();
        let controlled = runs.iter().rfind(|(_, run)| run.control.is_some());
        let plotted = controlled.or(runs.first()).copied();
        let lines = |who: &str, value: fn(&Point) -> f64| {
            let mornings = plotted.into_iter().flat_map(|(_, run)| run.mornings(who));
            let line = |(name, figures): (String, &Figures)| Line {
                name,
                points: Vec::from_iter(figures.points.iter().map(|it| (it.second, value(it)))),
            };
            Vec::from_iter(mornings.map(line))
        };
        let size = plotted.map(|(_, run)| run.size);
        let marks = size.iter().flat_map(|size| {
            [
                (size.nine_o_clock(), "post offices connect"),
                (size.kill(), "a node is killed"),
            ]
        });
        let marks = Vec::from_iter(marks.map(|(at, what)| (at.as_secs_f64(), what.to_owned())));
        let panel = |title, lines| Panel {
            title,
            x_title: "seconds",
            scale: Scale::Linear,
            lines,
            marks: &marks,
        };
        let mut served = lines("all", |it| it.served_per_second);
        served.extend(lines("pharmacies", |it| it.pharmacies_served_per_second));
        let p99 = lines("pharmacies", |it| it.pharmacies_p99.as_secs_f64() * 1000.0);
        let name = plotted.map_or("", |(name, _)| name);
        chart::to_svg(&[
            panel(&format!("Customers checked a second: {name}"), served),
            panel("p99 of a customer at a pharmacy, ms", p99),
        ])
    }
}

fn name(ration: Ration, size: &Size) -> String {
    if size.scale == 1.0 {
        ration.to_string()
    } else {
        format!("{ration} × {}", size.scale)
    }
}

impl Run {
    fn mornings(&self, name: &str) -> Vec<(String, &Figures)> {
        let mut mornings = vec![(name.to_owned(), &self.morning)];
        let control = self.control.as_ref();
        mornings.extend(control.map(|it| (format!("{name}, no admission"), it)));
        mornings
    }

    fn bars(&self) -> Vec<Bar> {
        let mut bars = bars(&self.morning);
        bars.extend(
            self.morning
                .outage
                .iter()
                .flat_map(|it| outage_bars(&self.size, it)),
        );
        let Some(audit) = &self.audit else {
            bars.push(("the audit".to_owned(), "not made".to_owned(), false));
            return bars;
        };
        let (over, asked) = (audit.over_quota, thousands(audit.second_rations_asked));
        bars.push((
            "the ledger grants no second ration".to_owned(),
            format!("{over}; {asked} asked for a second ration"),
            over == 0,
        ));
        let measured = match &audit.differences[..] {
            [] => format!(
                "{} sales and {} slips; {} sites asked",
                thousands(audit.sales),
                thousands(audit.slips),
                audit.sites_asked
            ),
            [first, ..] => format!(
                "{} differences, such as {}",
                audit.differences.len(),
                cell(first)
            ),
        };
        let what = "the sales and the stock add up".to_owned();
        bars.push((what, measured, audit.differences.is_empty()));
        bars
    }
}

fn bars(figures: &Figures) -> Vec<Bar> {
    let (percent, p99) = (figures.pharmacies.percent(), figures.pharmacies.time.p99);
    let (slowest, without) = (figures.first_sale.longest, figures.terminals_without_sale);
    let fault = figures.first_fault.as_ref();
    vec![
        (
            format!(
                "the run is valid: the generators' p99 delay is within {} ms",
                GENERATOR_DELAY_MAX.as_millis()
            ),
            format!("{} ms", figures.generator_delay_p99().as_millis()),
            figures.is_valid(),
        ),
        (
            format!("{ALL_SERVED_PERCENT_MIN} % of all customers are checked within 5 s"),
            format!("{:.2} %", figures.all.percent()),
            figures.all.percent() >= ALL_SERVED_PERCENT_MIN,
        ),
        (
            format!(
                "{PHARMACIES_SERVED_PERCENT_MIN} % of the pharmacies' customers are checked within 5 s"
            ),
            format!("{percent:.2} %"),
            percent >= PHARMACIES_SERVED_PERCENT_MIN,
        ),
        (
            format!("their p99 is within {} s", PHARMACIES_P99_MAX.as_secs()),
            format!("{} ms", p99.as_millis()),
            p99 <= PHARMACIES_P99_MAX,
        ),
        (
            format!(
                "every terminal sells within {} s of its first attempt",
                FIRST_SALE_TIME_MAX.as_secs()
            ),
            match without {
                0 => format!("{:.1} s", slowest.as_secs_f64()),
                _ => format!("{} have not sold", count(without)),
            },
            without == 0 && slowest <= FIRST_SALE_TIME_MAX,
        ),
        (
            "no terminal gets an unexpected answer".to_owned(),
            fault.map_or("0".to_owned(), |it| {
                format!("{}, such as {}", figures.faults, cell(it))
            }),
            fault.is_none(),
        ),
    ]
}

fn outage_bars(size: &Size, outage: &Outage) -> [Bar; 2] {
    let (last, percent) = (outage.time_until(100), outage.later.percent());
    [
        (
            format!(
                "the last slip is in after {} times the outage",
                outage::BACKLOG_FACTOR_MAX
            ),
            last.map_or("never".to_owned(), |it| {
                format!("{:.1} times", it.div_duration_f64(size.outage))
            }),
            last.is_some(),
        ),
        (
            format!("{ALL_SERVED_PERCENT_MIN} % are checked while the slips arrive"),
            format!("{percent:.2} %"),
            percent >= ALL_SERVED_PERCENT_MIN || outage.later.came == 0,
        ),
    ]
}

fn outage_section(name: &str, size: &Size, outage: &Outage) -> String {
    format!(
        "\n## An outage after {name}\n\nAll gateways for terminals are down for {} s. Customers come at {} of the rate that the morning \
         had at its end. Times count from the restart.\n\n| | |\n|---|---:|\n\
         | slips that waited | {} |\n\
         | **seconds until half of them, 90 %, 99 % and all were in** | {} |\n\
         | customers checked in the first {} s | {} |\n\
         | from then until the last slip | {} |\n\
         | their time, ms | {} |\n",
        size.outage.as_secs(),
        outage::LOAD_PART,
        thousands(outage.slips()),
        outage.times(),
        size.time_to_return().as_secs(),
        served(&outage.returning),
        served(&outage.later),
        outage.later.time,
    )
}

fn usage_table(usage: &Usage) -> String {
    let mut text =
        "| | cores, mean | cores, peak | memory, MiB |\n|---|---:|---:|---:|\n".to_owned();
    let mut row = |name: &str, cores: &dyn Fn(&Cores) -> f64, memory: String| {
        let (mean, peak) = (cores(&usage.mean), cores(&usage.peak));
        let _ = writeln!(text, "| {name} | {mean:.2} | {peak:.2} | {memory} |");
    };
    for (kind, name) in usage::NAMES.into_iter().enumerate() {
        row(
            name,
            &|it| it.by_kind[kind],
            thousands(usage.resident_bytes[kind] >> 20),
        );
    }
    row("other work", &|it| it.other, String::new());
    row("idle", &|it| it.idle, String::new());
    text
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
