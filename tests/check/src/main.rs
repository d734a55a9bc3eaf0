//! `quorate-check history.jsonl`: checks a history and prints the violations with their lines and reasons.

#![forbid(unsafe_code)]

use std::{
    fs::File,
    io::{self, Write as _},
    path::{Path, PathBuf},
    process::ExitCode,
    time::{Duration, Instant},
};

use clap::{Parser, ValueEnum};
use comfy_table::{ContentArrangement, Table, presets};
use quorate_check::{
    HistoryError, Report,
    generate::{self, Options},
    history::History,
};
use serde_json::json;

const EXIT_CODES: &str = "\
Exit codes:
  0  every check passed
  1  the history cannot be read
  2  wrong usage
  6  a check failed

The format of a history is described in tests/check/README.md.";

/// Checks the recorded calls and replies of a ration ledger's clients.
#[derive(Debug, Parser)]
#[command(name = "quorate-check", version, after_help = EXIT_CODES)]
struct Args {
    /// The history, as JSON lines; `-`: standard input
    #[arg(value_name = "FILE")]
    file: PathBuf,

    /// Output format
    #[arg(short, long, value_enum, default_value_t = Format::Table)]
    output: Format,

    /// Number of threads
    #[arg(long, value_name = "N", default_value_t = 2, value_parser = clap::value_parser!(u16).range(1..=64))]
    threads: u16,

    /// Write a valid history of about N calls to FILE instead
    #[arg(long, value_name = "N")]
    generate: Option<usize>,

    /// Seed of the generated history
    #[arg(long, value_name = "N", default_value_t = 1, requires = "generate")]
    seed: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Format {
    /// For people
    Table,
    /// For programs
    Json,
}

fn main() -> ExitCode {
    let args = Args::parse();
    let done = match args.generate {
        Some(calls) => generate(&args.file, calls, args.seed),
        None => check(&args),
    };
    match done {
        Ok(code) => code,
        Err(error) => {
            let _ = writeln!(
                io::stderr(),
                "quorate-check: {}: {error}",
                args.file.display()
            );
            ExitCode::from(1)
        }
    }
}

fn generate(path: &Path, calls: usize, seed: u64) -> Result<ExitCode, HistoryError> {
    let history = generate::generate(&Options::new(seed, calls));
    history.save(path)?;
    println!(
        "{} calls, seed {seed}: {}",
        history.records.len(),
        path.display()
    );
    Ok(ExitCode::SUCCESS)
}

fn check(args: &Args) -> Result<ExitCode, HistoryError> {
    let threads = rayon::ThreadPoolBuilder::new().num_threads(args.threads.into());
    threads.build_global().map_err(io::Error::other)?;
    let (history, read) = timed(|| {
        if args.file.as_os_str() == "-" {
            quorate_check::read(io::stdin())
        } else {
            quorate_check::read(File::open(&args.file)?)
        }
    });
    let history = history?;
    let (report, checked) = timed(|| quorate_check::check(&history));
    match args.output {
        Format::Table => print_table(&report, &history, read, checked),
        Format::Json => {
            let report = json!({
                "passed": report.passed(),
                "read_ms": read.as_millis(),
                "check_ms": checked.as_millis(),
                "report": report,
            });
            println!("{report:#}");
        }
    }
    // The process ends here. Freeing a million records one by one would take longer than checking them.
    std::mem::forget(history);
    Ok(match report.passed() {
        true => ExitCode::SUCCESS,
        false => ExitCode::from(6),
    })
}

fn print_table(report: &Report, history: &History, read: Duration, checked: Duration) {
    // A product with decimals is counted in its smallest quantity.
    let units = if history.program.single_limit {
        "units"
    } else {
        "smallest steps"
    };
    let mut table = Table::new();
    table.load_style(presets::NOTHING);
    let rows: [(&str, String); 11] = [
        ("calls", report.calls.to_string()),
        ("operations", report.operations.to_string()),
        ("citizens", report.citizens.to_string()),
        ("shards", report.shards.to_string()),
        (
            "sales granted",
            format!("{} ({} {units})", report.grants, report.units_granted),
        ),
        ("sales denied", report.denials.to_string()),
        (
            "undone",
            format!("{} ({} {units})", report.voids, report.units_voided),
        ),
        (
            "slips",
            format!(
                "{} ({} {units}), {} over quota",
                report.slips, report.units_on_slips, report.slips_over_quota
            ),
        ),
        (
            "answers lost",
            format!("{}, {} not done", report.unknown, report.not_done),
        ),
        (
            "time",
            format!(
                "{:.2} s to read, {:.2} s to check",
                read.as_secs_f64(),
                checked.as_secs_f64()
            ),
        ),
        ("violations", report.violations_total.to_string()),
    ];
    for (name, value) in rows {
        table.add_row([name.to_owned(), value]);
    }
    if report.known_before > 0 {
        let known = format!("{} citizens who were known before", report.known_before);
        table.add_row(["not checked".to_owned(), known]);
    }
    for line in report.skipped.lines() {
        table.add_row(["skipped".to_owned(), line]);
    }
    println!("{}", table.trim_fmt());
    if report.passed() {
        println!("\nEvery check passed.");
        return;
    }
    let mut table = Table::new();
    table
        .load_style(presets::UTF8_HORIZONTAL_ONLY)
        .set_content_arrangement(ContentArrangement::Dynamic)
        .set_header(["CHECK", "LINES", "CITIZEN", "WHY"]);
    for violation in &report.violations {
        let lines: Vec<String> = violation.lines.iter().map(usize::to_string).collect();
        table.add_row([
            violation.check.name().to_owned(),
            lines.join(" "),
            violation
                .citizen
                .map_or_else(String::new, |citizen| citizen.to_string()),
            violation.why.clone(),
        ]);
    }
    println!("\n{}", table.trim_fmt());
    let hidden = report.violations_total - report.violations.len();
    if hidden > 0 {
        println!("and {hidden} more");
    }
}

fn timed<T>(work: impl FnOnce() -> T) -> (T, Duration) {
    let now = || {
        #[expect(
            clippy::disallowed_methods,
            reason = "only measures how long the tool takes"
        )]
        Instant::now()
    };
    let start = now();
    let done = work();
    (done, now().duration_since(start))
}
