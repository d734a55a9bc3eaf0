//! The command that plays a morning for each ration, and its flags.

use std::{io, path::PathBuf};

use clap::Args;
use quorate_harness::machine;

use crate::{
    audit,
    limit::{Cgroups, Confinement, Limit, ShareOptions},
    play,
    ration::Ration,
    report::{self, Run},
    size::SizeOptions,
    stage::{self, Stage},
};

#[derive(Args, Debug)]
pub(crate) struct Options {
    /// What is sold, each on a cluster of its own
    #[arg(long, value_enum, value_delimiter = ',', default_value = "masks,fuel")]
    ration: Vec<Ration>,

    /// The program under test [default: the one built together with this]
    #[arg(long)]
    program: Option<PathBuf>,

    /// Sell masks once more, through gateways of this program without admission, which `tests/faults/mutants/build.sh` has built
    #[arg(long, value_name = "PROGRAM")]
    control: Option<PathBuf>,

    /// Where the report is written
    #[arg(long, default_value = "dist/results")]
    report_dir: PathBuf,

    /// Where the cluster has its files [default: the temporary directory]
    #[arg(long)]
    data_dir: Option<PathBuf>,

    /// Wait for a line of input when a cluster is prepared. Only the time from then until its audit needs a quiet machine
    #[arg(long)]
    pause: bool,

    /// Give the servers fixed shares of processor time, which needs root [default: they compete with the generators]
    #[arg(long, value_enum)]
    pub(crate) limit: Option<Limit>,

    /// With --limit: make no network namespace. The connections of other processes are then counted too
    #[arg(long)]
    pub(crate) shared_network: bool,

    #[command(flatten)]
    shares: ShareOptions,

    #[command(flatten)]
    size: SizeOptions,
}

/// Returns whether all bars are met.
pub(crate) async fn run(options: &Options) -> anyhow::Result<bool> {
    let (size, program) = (
        options.size.resolve()?,
        stage::binary(options.program.as_deref())?,
    );
    let shares = options.limit.map(|it| options.shares.of(it));
    let cgroups = shares.map(|_| Cgroups::enter()).transpose()?;
    let confinement = shares
        .zip(cgroups.as_ref())
        .map(|(shares, cgroups)| Confinement { shares, cgroups });
    // An earlier report that cannot be read would end the run only after its preparation.
    report::read(&options.report_dir)?;
    let mut is_met = true;
    for &ration in &options.ration {
        println!("== {ration}: {size}");
        let (directory, limits) = (options.data_dir.clone(), options.limit.as_slice());
        let mut stage = Stage::prepare(&program, directory, ration, size, limits).await?;
        let played = play_and_audit(&mut stage, options, confinement).await;
        is_met &= played.inspect_err(|_| stage.print_logs())?;
    }
    println!(
        "\n{}",
        report::to_markdown(&report::read(&options.report_dir)?)
    );
    println!("written to {}", options.report_dir.display());
    Ok(is_met)
}

/// Returns whether all bars are met.
async fn play_and_audit(
    stage: &mut Stage,
    options: &Options,
    confinement: Option<Confinement<'_>>,
) -> anyhow::Result<bool> {
    let (ration, size) = (stage.ration, stage.country.size);
    let customers = stage.invite().await?;
    if options.pause {
        println!("prepared; press Enter to begin");
        let entered = || io::stdin().read_line(&mut String::new());
        tokio::task::spawn_blocking(entered).await??;
    }
    let mut run = Run {
        machine: machine::describe(),
        size,
        shares: confinement.map(|it| it.shares),
        past_sales: stage.past.grants,
        state_bytes: stage.cluster.disk_bytes().0,
        morning: play::play(stage, &customers, confinement).await?,
        control: None,
        audit: None,
    };
    // Each step takes minutes, so its results are saved before the next one can fail.
    run.save(ration, &options.report_dir)?;
    if let Some(program) = options.control.as_ref().filter(|_| ration == Ration::Masks) {
        println!("== {ration} without admission");
        stage.remove_admission(program).await?;
        let customers = stage.invite().await?;
        run.control = Some(play::play(stage, &customers, confinement).await?);
        run.save(ration, &options.report_dir)?;
    }
    println!("== {ration}: the audit, which is not timed");
    run.audit = Some(audit::audit(stage).await?);
    run.save(ration, &options.report_dir)?;
    Ok(run.is_met())
}
