//! A trial: a local cluster for one command, with a clock of its own, in a temporary directory.

use std::{
    fs::{self, File},
    path::Path,
};

use jiff::Timestamp;
use quorate_client::context::ClockEntry;
use quorate_common::{
    exit::Failure,
    process,
    ui::output::{Format, Output},
};
use quorate_link::Env;

use super::{
    checklist::Checklist,
    children::Children,
    directory::cannot_write,
    example::ProgramName,
    layout::{Layout, Shape},
    populate::{self, OpeningStock},
    ports, prepare,
};

/// Candidates for the first gateway's port: every 200th of this range.
const PORT_BASES: std::ops::Range<u16> = 17_400..31_400;

/// Does `work` with the context file of a new cluster that has the program of 2020, and then removes the cluster. Its clock starts now,
/// and shows `starts_at` first.
///
/// # Errors
/// A step or the work has failed, or a process of the cluster has ended.
pub(crate) async fn with_trial<T>(
    starts_at: Timestamp,
    speed: u32,
    env: &Env,
    work: impl AsyncFnOnce(&Path) -> Result<T, Failure>,
) -> Result<T, Failure> {
    let root = std::env::temp_dir().join(format!("quorate-trial-{}", std::process::id()));
    fs::create_dir_all(&root).map_err(|error| cannot_write(&root, &error))?;
    let shape = |port_base| Shape {
        port_base,
        program: ProgramName::KrMask2020,
        clock: Some(ClockEntry {
            starts_at,
            started_real_ms: env.unix_ms(),
            speed,
        }),
        ..Shape::default()
    };
    // Two trials that start at the same moment would find the same ports free.
    let turn = File::open(std::env::temp_dir()).and_then(|shared| shared.lock().map(|()| shared));
    let layout = PORT_BASES
        .step_by(200)
        .map(|port_base| Layout::new(&root, shape(port_base)))
        .find(|layout| ports::all_free(layout).is_ok())
        .ok_or_else(|| Failure::unexpected("no ports are free on loopback"))?;
    let mut children = Children::new(&layout, env)?;
    // The steps are not printed; a failure is returned.
    let checklist = Checklist::new(Output::new(Format::Json, true));
    let ended = async {
        prepare::prepare(&layout, true, None, &checklist, env)?;
        children.start_servers(&checklist).await?;
        populate::populate(&layout, OpeningStock::None, &checklist, env).await?;
        drop(turn);
        let context = layout.context_file();
        tokio::select! {
            biased;
            done = work(&context) => done,
            ended = children.next_end() => Err(ended.failure()),
        }
    };
    let ended = ended.await;
    if let Ok(kill_now) = process::shutdown_signal() {
        children.stop(kill_now, &checklist).await;
    }
    if let Err(error) = fs::remove_dir_all(&root) {
        tracing::warn!(%error, path = %root.display(), "the trial's directory stays");
    }
    ended
}
