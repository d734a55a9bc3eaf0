//! `quorate sandbox`: plays faults against somebody else's terminal, and reports which rules of the protocol it kept.
//!
//! The terminal calls the [`front`], which stands before the gateway of a local cluster with the limits of production.
//! [`play`] sends customers to the [`counter`] and arms the [`faults`] of each [`scene`]. What happens is noted in the
//! [`transcript`], which is all that the [`judge`] sees.
//!
//! Invariant: the only readable IDs that are stored or printed are those of the invented customers.

mod counter;
mod faults;
mod front;
mod judge;
mod limits;
mod play;
mod report;
mod scene;
mod transcript;
mod wish;

use std::{
    ffi::OsString,
    path::{Path, PathBuf},
};

use clap::{Args, ValueEnum as _};
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    process, sites_file,
    ui::output::Output,
};
use quorate_link::Env;
use quorate_proto::ids::SiteCode;

use crate::local_cluster::{
    checklist::Checklist,
    children::Children,
    directory,
    layout::{Layout, Shape},
    populate::{self, OpeningStock},
    ports, prepare,
};
use counter::Counter;
use front::Front;
use play::Play;
use report::Report;
use scene::Scene;
use wish::Wish;

/// The arguments of `quorate sandbox`.
#[derive(Args, Debug)]
pub struct SandboxArgs {
    /// The directory of its data and logs, which each run empties
    #[arg(long, value_name = "DIR", default_value = "quorate-sandbox")]
    dir: PathBuf,

    /// The terminal calls the two ports after this one; the cluster uses others, up to 151 further on
    #[arg(long, value_name = "PORT", default_value_t = 7600, value_parser = clap::value_parser!(u16).range(1024..=65_300))]
    port_base: u16,

    /// Play only these scenes; the rules of the others are not exercised [default: all]
    #[arg(long, value_enum, value_name = "SCENE", value_delimiter = ',')]
    play: Vec<Scene>,

    /// Examine a pump: a line is `ID ASKED PUMPED`, and the ledger must hold the pumped litres
    #[arg(long)]
    pump: bool,

    /// The terminal: it gets QUORATE_CONTEXT, reads `ID QUANTITY` from each line of its input, and prints `sold` or `refused`
    /// [default: a person works the terminal]
    #[arg(last = true, value_name = "COMMAND")]
    command: Vec<OsString>,
}

impl SandboxArgs {
    const fn wish(&self) -> Wish {
        if self.pump { Wish::Fuel } else { Wish::Mask }
    }
}

/// Starts a local cluster, plays the faults, and reports which rules the terminal kept.
pub async fn run(args: SandboxArgs, output: Output, env: Env) -> Result<Exit, Failure> {
    let stop = process::shutdown_signal()?;
    let checklist = Checklist::new(output);
    refuse_demo(&args.dir)?;
    let _lock = directory::take(&args.dir, true)?;
    let other = args.wish().program()?;
    let shape = Shape {
        other_program: other.as_ref().map(|it| it.program.id().to_string()),
        shards: limits::SHARDS,
        port_base: args.port_base,
        has_production_limits: true,
        ..Shape::default()
    };
    directory::write_shape(&args.dir, &shape)?;
    let layout = Layout::new(&args.dir, shape);
    ports::all_free(&layout)?;
    prepare::prepare(&layout, true, other.as_ref(), &checklist, &env)?;
    let mut children = Children::new(&layout, &env)?;
    let report = tokio::select! {
        biased;
        () = stop => Err(Failure::unexpected("stopped before the terminal was judged")),
        report = examine(args, &layout, &mut children, &checklist, output, &env) => report,
    };
    children.stop(process::shutdown_signal()?, &checklist).await;
    let report = report?;
    output.print(&report, |painter| report.render(painter))?;
    Ok(report.exit())
}

/// Where a customer buys who has not come to the terminal yet.
fn second_site(layout: &Layout) -> Result<SiteCode, Failure> {
    let sites = sites_file::read(&layout.sites_file())?.sites;
    let code = sites.get(1).and_then(|site| site.code.parse().ok());
    code.ok_or_else(|| Failure::unexpected("the sandbox has only one site"))
}

/// A demo has data that somebody may want to keep.
fn refuse_demo(root: &Path) -> Result<(), Failure> {
    if directory::stored_shape(root)?.is_some_and(|shape| !shape.has_production_limits) {
        let what = format!("{} is the directory of a demo", root.display());
        return Err(Failure::usage(what).next("choose another one with --dir"));
    }
    Ok(())
}

/// Starts the cluster, and plays the scenes.
async fn examine(
    args: SandboxArgs,
    layout: &Layout,
    children: &mut Children,
    checklist: &Checklist,
    output: Output,
    env: &Env,
) -> Result<Report, Failure> {
    let front = Front::open(layout, env).await?;
    let context = prepare::terminal_context(layout, front.addresses())?;
    let wish = args.wish();
    front.transcript().wish = wish;
    let counter = Counter::new(&args.command, context, layout.path("terminal.log"), env)?;
    children.start_servers(checklist).await?;
    populate::populate(layout, OpeningStock::AtSomeSites, checklist, env).await?;
    let addresses = front.addresses().join(" and ");
    checklist.done(&format!("the terminal calls {addresses}"));
    let file = layout.context_file();
    let cluster = CliContext::from_file(&file, limits::CALL_TIME_MAX, output, env.clone())?;
    let mut scenes = Scene::value_variants().to_vec();
    scenes.retain(|scene| scene.applies_to(wish));
    scenes.retain(|scene| args.play.is_empty() || args.play.contains(scene));
    let play = Play::new(front, counter, cluster, second_site(layout)?);
    tokio::select! {
        biased;
        // The terminal must not be blamed for this.
        ended = children.next_end() => Err(ended.failure()),
        transcript = play.run(&scenes, checklist) => Ok(Report::of(&transcript?)),
    }
}
