//! `quorate admin backup create`: one backup of a running cluster, with its progress.

use quorate_archive::{
    copy,
    place::{self, ArchiveArgs},
};
use quorate_shell::{
    context::CliContext,
    exit::{Exit, Failure},
    ui::progress,
};

use super::print_new;
use crate::commands::admin::majority;

pub(super) async fn run(args: &ArchiveArgs, context: &CliContext) -> Result<Exit, Failure> {
    let archive = args.open(&context.env)?;
    archive.check().await.map_err(place::failure)?;
    let bar = progress::ticker("rows", context.output);
    let report = || async {
        let advice = majority::current_advice(context).await;
        let why = advice.as_deref().unwrap_or("still trying");
        bar.suspend(|| tracing::warn!("the backup makes no progress; {why}"));
    };
    let stalls = progress::watch_stalls(
        || bar.position(),
        progress::STALL_TIME,
        report,
        &context.env,
    );
    let (backup, bytes_written) = tokio::select! {
        biased;
        copied = copy::cluster(&archive, context, &bar) => copied?,
        never = stalls => match never {},
    };
    bar.finish_and_clear();
    print_new(&backup, bytes_written, context.output)?;
    copy::record(backup.name, context).await;
    Ok(Exit::Ok)
}
