//! `quorate admin backup`: copies a running cluster, lists and verifies copies, and copies what a lost cluster has left.

mod create;
mod extract;
mod prune;

use std::path::PathBuf;

use clap::Subcommand;
use jiff::tz::TimeZone;
use quorate_archive::place::{self, ArchiveArgs};
use quorate_backup_format::{Archive, Backup, ListedBackup};
use quorate_common::{
    context::CliContext,
    exit::{EXIT_CODES_HELP, Exit, Failure},
    ui::{
        output::{Output, Style, bytes, facts, table, thousands},
        time,
    },
};
use quorate_link::Env;
use quorate_proto::{counts::ShardSummary, time::timestamp};
use serde_json::{Value, json};

#[derive(Debug, Subcommand)]
pub(crate) enum BackupCommand {
    /// Copy every shard of the running cluster into a directory or an object store
    Create(ArchiveArgs),
    /// List the backups, oldest first
    List(ArchiveArgs),
    /// Read a whole backup again and check it; needs no cluster
    #[command(after_help = EXIT_CODES_HELP)]
    Verify {
        #[command(flatten)]
        archive: ArchiveArgs,

        /// Its name [default: the newest]
        #[arg(long, value_name = "NAME")]
        backup: Option<String>,
    },
    /// Delete the backups and logs that are not needed to restore the last days; needs no cluster
    Prune(prune::PruneArgs),
    /// Make a backup from the data of stopped nodes, after a majority of them was lost
    Extract {
        #[command(flatten)]
        archive: ArchiveArgs,

        /// The data directory of a stopped node; nothing in it is changed. Name those of all nodes that are left
        #[arg(long, value_name = "DIR", required = true)]
        data: Vec<PathBuf>,

        /// Make the backup although it lacks this
        #[arg(long, value_name = "LOSS", value_delimiter = ',')]
        accept: Vec<extract::Loss>,
    },
}

/// Calls `context` only if the command needs a cluster.
pub(crate) async fn run(
    command: BackupCommand,
    output: Output,
    env: &Env,
    context: impl Fn() -> Result<CliContext, Failure>,
) -> Result<Exit, Failure> {
    match command {
        BackupCommand::Create(archive) => create::run(&archive, &context()?).await,
        BackupCommand::List(archive) => list(&archive.open(env)?, output).await,
        BackupCommand::Verify { archive, backup } => {
            verify(&archive.open(env)?, backup.as_deref(), output).await
        }
        BackupCommand::Prune(args) => prune::run(&args, output, env).await,
        BackupCommand::Extract {
            archive,
            data,
            accept,
        } => extract::run(&archive.open(env)?, &data, &accept, output, env).await,
    }
}

async fn list(archive: &Archive, output: Output) -> Result<Exit, Failure> {
    let listed = archive.list().await.map_err(place::failure)?;
    let key_of = |listed: &ListedBackup| listed.key().map(|key| key.to_string());
    let as_json = |listed: &ListedBackup| match &listed.backup {
        Ok(backup) => described(backup),
        Err(error) => {
            json!({ "backup": listed.name, "error": error.to_string(), "key": key_of(listed) })
        }
    };
    let all: Vec<Value> = listed.iter().map(as_json).collect();
    output.show(&all, |painter| {
        let rows = listed.iter().map(|listed| match &listed.backup {
            Ok(backup) => [
                listed.name.clone(),
                backup.manifest.cluster_id.clone(),
                shown(backup.manifest.complete_until_ms()),
                backup.manifest.shards.len().to_string(),
                thousands(backup.manifest.rows()),
                String::new(),
                backup.key.to_string(),
            ],
            Err(error) => {
                let error = painter.paint(Style::Bad, &error.to_string());
                let [a, b, c, d] = [const { String::new() }; 4];
                let key = key_of(listed).unwrap_or_default();
                [listed.name.clone(), a, b, c, d, error, key]
            }
        });
        let head = [
            "backup",
            "cluster",
            "has all until",
            "shards",
            "rows",
            "",
            "key",
        ];
        table(head, &[3, 4], rows)
    })
}

async fn verify(archive: &Archive, name: Option<&str>, output: Output) -> Result<Exit, Failure> {
    let backup = archive.backup(name).await.map_err(place::failure)?;
    let verified = place::verify(archive, &backup, output).await?;
    let version = archive
        .cluster_version(&backup)
        .await
        .map_err(place::failure)?;
    let faults = verified.iter().flat_map(|(shard, summary)| {
        let contradictions = summary.contradictions().into_iter();
        contradictions.map(move |fault| format!("shard {shard}: {fault}"))
    });
    let summaries: Vec<_> = verified.iter().map(|(_, summary)| summary).collect();
    let faults: Vec<String> = faults
        .chain(ShardSummary::contradictions_of_all(&summaries))
        .collect();
    let count = |of: fn(&ShardSummary) -> u64| -> u64 {
        verified.iter().map(|(_, summary)| of(summary)).sum()
    };
    let citizens = count(|summary| summary.records.citizens);
    let sales = count(|summary| summary.records.grants);
    let sites = count(|summary| summary.records.sites);
    let mut result = described(&backup);
    result["citizens"] = citizens.into();
    result["sales"] = sales.into();
    result["sites"] = sites.into();
    result["cluster_version"] = version.get().into();
    result["faults"] = json!(faults);
    output.print(&result, |painter| {
        let headline = match faults.is_empty() {
            true => painter.paint(Style::Good, "WHOLE: every row is there and authentic"),
            false => painter.paint(
                Style::Bad,
                "FAULTY: the copy is authentic, but the counts of the cluster did not add up",
            ),
        };
        let counts = facts([
            ("backup", backup.name.clone()),
            ("has all until", shown(backup.manifest.complete_until_ms())),
            ("rows", thousands(backup.manifest.rows())),
            ("citizens", thousands(citizens)),
            ("sales", thousands(sales)),
            ("sites", thousands(sites)),
            ("cluster version", version.to_string()),
        ]);
        [&[headline, counts][..], &faults].concat().join("\n")
    })?;
    Ok(Exit::verified(faults.is_empty()))
}

/// A backup as `-o json` shows it.
fn described(backup: &Backup) -> Value {
    let manifest = &backup.manifest;
    json!({
        "backup": backup.name,
        "cluster_id": manifest.cluster_id,
        "created_at": utc(manifest.created_at_ms()),
        "complete_until": utc(manifest.complete_until_ms()),
        "shards": manifest.shards.len(),
        "rows": manifest.rows(),
        "key": backup.key.to_string(),
    })
}

/// Prints a backup that was just made.
fn print_new(backup: &Backup, bytes_written: u64, output: Output) -> Result<(), Failure> {
    let mut result = described(backup);
    result["bytes_written"] = bytes_written.into();
    output.print(&result, |painter| {
        let counts = facts([
            ("has all until", shown(backup.manifest.complete_until_ms())),
            ("shards", backup.manifest.shards.len().to_string()),
            ("rows", thousands(backup.manifest.rows())),
            ("written", bytes(bytes_written)),
        ]);
        let headline = painter.paint(Style::Good, &format!("backup {}", backup.name));
        format!("{headline}\n{counts}")
    })
}

fn utc(at_ms: i64) -> String {
    time::rfc3339(Some(timestamp(at_ms)), &TimeZone::UTC)
}

fn shown(at_ms: i64) -> String {
    format!(
        "{} UTC",
        time::short(Some(timestamp(at_ms)), &TimeZone::UTC)
    )
}
