//! `quorate admin backup prune`: deletes what has expired in an archive.

use clap::Args;
use quorate_archive::place::{self, ArchiveArgs};
use quorate_backup_format::{BackupError, Pruned};
use quorate_common::{
    exit::{Exit, Failure},
    ui::output::{Output, Painter, Style, counted, facts, thousands},
};
use quorate_link::Env;
use quorate_proto::limits::DAY_MS;
use serde_json::json;

use super::{shown, utc};

const VERSIONS_REMAIN: &str = "the bucket keeps deleted objects as older versions, which may be locked: their personal data \
    exists until a lifecycle rule removes them (docs/operating/object-stores.md)";

#[derive(Args, Debug)]
pub(crate) struct PruneArgs {
    #[command(flatten)]
    archive: ArchiveArgs,

    /// Keep what is needed to restore any instant of this many days. They are counted back from the second newest backup, and
    /// not from the clock of this machine
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..))]
    keep_days: u16,

    /// Only show what would be deleted
    #[arg(long)]
    dry_run: bool,
}

pub(super) async fn run(args: &PruneArgs, output: Output, env: &Env) -> Result<Exit, Failure> {
    let archive = args.archive.open(env)?;
    let keep_ms = i64::from(args.keep_days) * DAY_MS;
    let pruned = archive.prune(keep_ms, args.dry_run).await;
    let pruned = pruned.map_err(|error| match error {
        BackupError::Damaged { .. } | BackupError::Unreadable { .. } if !error.is_newer() => place::failure(error).next(
            "no data file was deleted, because that backup may need any; bring the file back, or move it out of the archive",
        ),
        _ => place::failure(error),
    })?;
    let result = json!({
        "dry_run": args.dry_run,
        "backups": pruned.backups,
        "segments": pruned.segments,
        "data_files": pruned.data_files,
        "backups_kept": pruned.backups_kept,
        "oldest_kept": utc(pruned.oldest_kept_ms),
        "versions_remain": pruned.versions_remain,
    });
    output.show(&result, |painter| text(&pruned, args.dry_run, painter))
}

fn text(pruned: &Pruned, dry_run: bool, painter: Painter) -> String {
    let verb = if dry_run { "would delete" } else { "deleted" };
    let headline = match pruned.backups.len() {
        0 => "no backup has expired".to_owned(),
        count => format!("{verb} {}", counted(count, "backup")),
    };
    let mut lines = vec![painter.paint(Style::Good, &headline)];
    lines.extend(pruned.backups.iter().map(|name| format!("  {name}")));
    lines.push(facts([
        ("expired log segments", thousands(pruned.segments as u64)),
        ("expired data files", thousands(pruned.data_files as u64)),
        ("backups kept", pruned.backups_kept.to_string()),
        ("oldest kept", shown(pruned.oldest_kept_ms)),
    ]));
    if pruned.versions_remain {
        let label = painter.paint(Style::Warning, "warning:");
        lines.push(format!("{label} {VERSIONS_REMAIN}"));
    }
    lines.join("\n")
}
