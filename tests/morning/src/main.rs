//! `make morning`: plays 11 March 2020, when 48,000 terminals of post offices joined 12,000 of pharmacies.
//!
//! * [`size`], [`country`] and [`ration`]: how many sites, terminals and holders there are, and what is sold.
//! * [`stage`]: founds the cluster, and [`past`] gives its holders their history.
//! * [`schedule`]: when each customer comes. A [`generator`] is a process that serves those of some terminals.
//! * [`play`]: one morning, with the readers of the [`public`] API, the killed node, and the [`usage`] of the machine.
//! * [`audit`]: compares the cluster with what the terminals have seen. [`figures`] and [`report`]: the results.

#![forbid(unsafe_code)]

mod audit;
mod country;
mod figures;
mod generator;
mod past;
mod play;
mod public;
mod ration;
mod report;
mod schedule;
mod size;
mod stage;
mod usage;

use std::{env, io, path::PathBuf, process::ExitCode};

use clap::Parser;
use quorate_harness::machine;
use tokio::runtime::Builder;

use audit::Books;
use ration::Ration;
use report::{Report, Run};
use size::{Size, SizeOptions};
use stage::Stage;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Play the morning on which 60,000 terminals came at once
///
/// Ends with 0 if all bars are met, with 1 if one is missed, and with 2 if the morning cannot be played. The results replace those
/// of the same ration and scale in the report.
#[derive(Parser, Debug)]
#[command(version)]
struct Options {
    /// What is sold, each on a cluster of its own
    #[arg(long, value_enum, value_delimiter = ',', default_value = "masks,fuel")]
    ration: Vec<Ration>,

    /// The program under test [default: the one built together with this]
    #[arg(long)]
    program: Option<PathBuf>,

    /// Sell masks once more, through gateways of this program without admission, which `tests/mutants/build.sh` has built
    #[arg(long, value_name = "PROGRAM")]
    control: Option<PathBuf>,

    /// Where the report is written
    #[arg(long, default_value = "docs/internals/results")]
    report_dir: PathBuf,

    /// Where the cluster has its files [default: the temporary directory]
    #[arg(long)]
    data_dir: Option<PathBuf>,

    /// Wait for a line of input when a cluster is prepared. Only the time from then until its audit needs a quiet machine
    #[arg(long)]
    pause: bool,

    #[command(flatten)]
    size: SizeOptions,

    /// Be the generator of the part in this file
    #[arg(long, hide = true)]
    generate: Option<PathBuf>,
}

fn main() -> ExitCode {
    match run(&Options::parse()) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("morning: {error:#}");
            ExitCode::from(2)
        }
    }
}

/// Returns whether all bars are met.
fn run(options: &Options) -> anyhow::Result<bool> {
    // One thread is enough for each process, and more would compete with the cluster.
    let runtime = Builder::new_current_thread().enable_all().build()?;
    if let Some(part) = &options.generate {
        return runtime.block_on(generator::run(part)).map(|()| true);
    }
    let size = options.size.resolve()?;
    let program = match &options.program {
        Some(program) => program.clone(),
        None => env::current_exe()?.with_file_name("quorate"),
    };
    let mut report = Report::load(&options.report_dir)?;
    for &ration in &options.ration {
        println!("== {ration}: {size}");
        runtime.block_on(async {
            let directory = options.data_dir.clone();
            let mut stage = Stage::prepare(&program, directory, ration, size).await?;
            let played = play_and_audit(&mut stage, options, size, &mut report).await;
            played.inspect_err(|_| stage.print_logs())
        })?;
    }
    println!("\n{}", report.to_markdown());
    println!("written to {}", options.report_dir.display());
    Ok(options.ration.iter().all(|it| report.is_met(*it, &size)))
}

async fn play_and_audit(
    stage: &mut Stage,
    options: &Options,
    size: Size,
    report: &mut Report,
) -> anyhow::Result<()> {
    let (ration, mut books) = (stage.ration, Books::default());
    let customers = stage.invite().await?;
    if options.pause {
        println!("prepared; press Enter to begin");
        io::stdin().read_line(&mut String::new())?;
    }
    let mut run = Run {
        machine: machine::describe(),
        size,
        past_sales: stage.past.grants,
        state_bytes: stage.cluster.disk_bytes().0,
        morning: play::play(stage, &customers, &mut books).await?,
        control: None,
        audit: None,
    };
    // Each step takes minutes, so its results are saved before the next one can fail.
    report.save(ration, &run)?;
    if let Some(program) = options.control.as_ref().filter(|_| ration == Ration::Masks) {
        println!("== {ration} without admission");
        stage.remove_admission(program).await?;
        let customers = stage.invite().await?;
        run.control = Some(play::play(stage, &customers, &mut books).await?);
        report.save(ration, &run)?;
    }
    println!("== {ration}: the audit, which is not timed");
    run.audit = Some(audit::audit(stage, &books).await?);
    report.save(ration, &run)
}
