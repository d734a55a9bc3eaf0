//! `quorate admin backup create`: one backup of a running cluster, with its progress.

use quorate_archive::{
    copy, key_names,
    place::{self, ArchiveArgs},
};
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    ui::progress,
};

use super::print_new;
use crate::admin::majority;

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
    let noted = async {
        let names = key_names::of_cluster(&backup.manifest.cluster_id, context).await?;
        key_names::note(&archive, names).await
    };
    if let Err(failure) = noted.await {
        tracing::warn!(%failure, "the backup is complete, but a restore cannot compare its keys");
    }
    copy::record(backup.name, context).await;
    Ok(Exit::Ok)
}
