//! `quorate archiver`: runs the archiver until SIGTERM or SIGINT.

use std::path::PathBuf;

use clap::Args;
use quorate_archive::{
    archiver::{self, Settings},
    place,
};
use quorate_common::{
    context::{CliContext, CommonOptions},
    exit::{Exit, Failure},
    process,
    ui::output::Output,
};
use quorate_link::Env;
use quorate_setup::config::{self, archiver::ArchiverFile};

use crate::version;

#[derive(Args, Debug)]
pub(crate) struct ArchiverArgs {
    /// The archiver's configuration
    #[arg(long, value_name = "FILE")]
    config: PathBuf,

    /// End when this process, which must be the parent, ends
    #[arg(long, value_name = "PID", hide = true)]
    parent: Option<u32>,
}

pub(crate) async fn run(
    args: ArchiverArgs,
    common: &CommonOptions,
    output: Output,
    env: Env,
) -> Result<Exit, Failure> {
    let shutdown = process::shutdown_signal()?;
    process::end_with_parent(args.parent)?;
    process::forbid_core_dumps()?;
    let file = config::load::<ArchiverFile>(&args.config)?;
    let archive = place::open(&file.place(), &file.resolve(&file.value.key), &env)?;
    file.check_place()?;
    let context = file.resolve(&file.value.context);
    let context = CliContext::at(&context, common, output, env)?;
    let settings = Settings {
        place: file.value.place.display().to_string(),
        base_every_ms: file.value.base_every_ms(),
        keep_ms: file.value.keep_ms(),
        has_period: file.value.has_period(),
        prove_every: file.value.prove_every(),
        is_on_own_disk: place::is_on_root_file_system(&file.place()),
        metrics_listen: file.value.metrics_listen,
    };
    version::log();
    archiver::run(archive, settings, context, Box::pin(shutdown)).await
}
