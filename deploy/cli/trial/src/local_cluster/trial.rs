//! A trial: a local cluster for one command, with a clock of its own, in a temporary directory.

use std::{
    fs::{self, File},
    path::PathBuf,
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

/// A running trial. Its processes end with it, however it ends.
pub(crate) struct Trial {
    layout: Layout,
    children: Children,
    checklist: Checklist,
}

impl Trial {
    /// Starts a cluster with the program of 2020. Its clock starts now, and shows `starts_at` first.
    ///
    /// # Errors
    /// A step failed.
    pub(crate) async fn start(
        starts_at: Timestamp,
        speed: u32,
        env: &Env,
    ) -> Result<Self, Failure> {
        let root = directory();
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
        let locked =
            File::open(std::env::temp_dir()).and_then(|shared| shared.lock().map(|()| shared));
        let _one_at_a_time = locked.ok();
        let layout = PORT_BASES
            .step_by(200)
            .map(|port_base| Layout::new(&root, shape(port_base)))
            .find(|layout| ports::all_free(layout).is_ok())
            .ok_or_else(|| Failure::unexpected("no ports are free on loopback"))?;
        let mut trial = Self {
            children: Children::new(&layout, env)?,
            layout,
            // The steps are not printed; a failure is returned.
            checklist: Checklist::new(Output::new(Format::Json, true)),
        };
        match trial.found(env).await {
            Ok(()) => Ok(trial),
            Err(failure) => {
                trial.end().await;
                Err(failure)
            }
        }
    }

    async fn found(&mut self, env: &Env) -> Result<(), Failure> {
        prepare::prepare(&self.layout, true, None, &self.checklist, env)?;
        self.children.start_servers(&self.checklist).await?;
        populate::populate(&self.layout, OpeningStock::None, &self.checklist, env).await?;
        Ok(())
    }

    /// The file for commands.
    pub(crate) fn context(&self) -> PathBuf {
        self.layout.context_file()
    }

    /// Completes when one of its processes ends.
    pub(crate) async fn failure(&mut self) -> Failure {
        self.children.next_end().await.failure()
    }

    /// Ends every process and removes the directory.
    pub(crate) async fn end(self) {
        let Self {
            layout,
            children,
            checklist,
        } = self;
        if let Ok(kill_now) = process::shutdown_signal() {
            children.stop(kill_now, &checklist).await;
        }
        if let Err(error) = fs::remove_dir_all(&layout.root) {
            tracing::warn!(%error, path = %layout.root.display(), "the trial's directory stays");
        }
    }
}

/// A directory of this process.
fn directory() -> PathBuf {
    std::env::temp_dir().join(format!("quorate-trial-{}", std::process::id()))
}
