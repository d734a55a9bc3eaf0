//! `quorate demo`: runs a whole cluster on this machine and prints a tour of commands.
//!
//! The cluster is set up like one in production, except for its development certificate authority. Its keys and data are
//! in one directory, and a second start continues with them.

mod selling;
mod tour;

use std::path::PathBuf;

use clap::Args;
use jiff::Timestamp;
use quorate_common::{
    exit::{Exit, Failure},
    process,
    threads::ThreadArgs,
    ui::output::Output,
};
use quorate_link::Env;

use crate::local_cluster::{
    checklist::Checklist,
    children::{Children, Ended},
    directory,
    layout::{Layout, ProcessId, ShapeArgs},
    migrate,
    populate::{self, OpeningStock},
    ports, prepare, programs,
};

/// The arguments of `quorate demo`.
#[derive(Args, Debug)]
pub struct DemoArgs {
    /// The directory of its data
    #[arg(long, value_name = "DIR", default_value = "quorate-demo")]
    dir: PathBuf,

    /// Empty the directory first
    #[arg(long)]
    fresh: bool,

    #[command(flatten)]
    shape: ShapeArgs,

    #[command(flatten)]
    threads: ThreadArgs,
}

/// Runs the demo until a signal stops it, or no node is left.
pub async fn run(args: DemoArgs, output: Output, env: Env) -> Result<Exit, Failure> {
    let stop = process::shutdown_signal()?;
    let checklist = Checklist::new(output);
    // Read the file first: it may be invalid, or inside the directory that we wipe.
    let other = args.shape.other_program()?;
    let program = other.as_ref().map(|other| &other.program);
    let _lock = directory::take(&args.dir, args.fresh)?;
    let (shape, is_new) = directory::shape(&args.dir, &args.shape, program, env.unix_ms())?;
    let layout = Layout::new(&args.dir, shape);
    ports::all_free(&layout)?;
    prepare::prepare(&layout, is_new, other.as_ref(), &checklist, &env)?;
    migrate::migrate(&layout, &checklist).await?;
    let mut children = Children::new(&layout, &env)?;
    children.threads = args.threads.in_local_cluster();
    tokio::pin!(stop);
    let ended = tokio::select! {
        biased;
        () = &mut stop => Ok(()),
        ended = live(&layout, &mut children, &checklist, output, &env) => ended,
    };
    // A second signal kills the children at once.
    children.stop(process::shutdown_signal()?, &checklist).await;
    let by_hand = running(&layout, layout.nodes().chain(layout.gateways()));
    if !by_hand.is_empty() {
        let names = by_hand.join(", ");
        checklist.note(&format!("still running, because you started them: {names}"));
    }
    ended.map(|()| Exit::Ok)
}

/// Starts the cluster, prints the tour, and reports processes that end by themselves. Returns when no node is running, or
/// a step fails. Any process may be stopped and started again by hand.
async fn live(
    layout: &Layout,
    children: &mut Children,
    checklist: &Checklist,
    output: Output,
    env: &Env,
) -> Result<(), Failure> {
    children.start_servers(checklist).await?;
    let cluster = populate::populate(layout, OpeningStock::AtSomeSites, checklist, env).await?;
    note_time(layout, checklist, env);
    let console = children.start_console().await?;
    let tour = tour::Tour::new(layout, children, console, &cluster, env)?;
    output.print(&tour, |painter| tour.render(painter))?;
    loop {
        let ended = children.next_end().await;
        report(&ended, layout, checklist);
        // The shards of a removed node are on others, which need not be among those of the demo.
        if !ended.was_removed() && running(layout, layout.nodes()).is_empty() {
            return Err(Failure::unexpected("no node is running any more"));
        }
    }
}

/// Says why a program sells nothing, or that it runs at another time than the real one.
fn note_time(layout: &Layout, checklist: &Checklist, env: &Env) {
    // A user may have edited it since it was applied.
    let Ok(program) = layout.program() else {
        return;
    };
    let local = |at: Timestamp| {
        let at = at.to_zoned_datetime(program.zone().clone());
        at.strftime("%Y-%m-%dT%H:%M%:z").to_string()
    };
    let (id, now_ms) = (program.id(), layout.shape.time_ms(env.unix_ms()));
    if programs::open_rule(&program, now_ms).is_none() {
        checklist.note(&match programs::time_to_try(&program, now_ms) {
            Some(at) => format!(
                "program {id} sells nothing at this time: start with --fresh --clock {}",
                local(at)
            ),
            None => format!("program {id} sells nothing: none of its rules is active and open"),
        });
    } else if programs::open_rule(&program, env.unix_ms()).is_none() {
        let now = local(Timestamp::from_millisecond(now_ms).unwrap_or_default());
        checklist.note(&format!(
            "program {id} sells nothing today, so the demo's clock shows {now}"
        ));
    }
}

/// The names of those that run, as children or started by hand.
fn running(layout: &Layout, processes: impl Iterator<Item = ProcessId>) -> Vec<String> {
    processes
        .filter(|who| ports::is_running(layout, *who))
        .map(ProcessId::name)
        .collect()
}

fn report(ended: &Ended, layout: &Layout, checklist: &Checklist) {
    let others = match running(layout, layout.gateways()).is_empty() {
        true => "no gateway is running: terminals sell on paper".to_owned(),
        false => {
            let others = running(layout, layout.nodes().chain(layout.gateways()));
            format!("still running: {}", others.join(", "))
        }
    };
    let name = ended.who.name();
    if ended.was_removed() {
        return checklist.note(&format!("{name} was removed from the cluster; {others}"));
    }
    if ended.was_stopped {
        checklist.note(&format!("{name} was stopped; {others}"));
    } else {
        checklist.failed(&format!("{name} {}; {others}", ended.how));
        checklist.quote(&ended.log);
    }
    checklist.note(&format!(
        "start it again in another terminal: quorate {} --config {}",
        ended.who.kind(),
        layout.config_file(ended.who).display()
    ));
}
