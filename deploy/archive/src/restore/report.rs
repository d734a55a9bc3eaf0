//! What a restore has chosen, and what came of it.

use jiff::Timestamp;
use quorate_backup::Recovery;
use quorate_proto::admin::{Health, VerifyResponse};
use quorate_shell::{
    exit::Failure,
    ui::output::{Output, Style, counted_as, facts, thousands},
};
use serde_json::{Value, json};

/// A shard whose log ends this much earlier than that of the others is named, milliseconds. Normally they are seconds apart.
const BEHIND_MS_MAX: i64 = 10_000;

/// Shards that one warning names.
const NAMED_SHARDS_MAX: usize = 10;

/// Says what is about to be restored, before the long part begins.
pub(super) fn print_choice(recovery: &Recovery, output: Output) {
    output.print_progress(&format!("restoring\n{}", facts(chosen(recovery))));
    for warning in warnings(recovery) {
        tracing::warn!("{warning}");
    }
}

pub(super) fn print_dry_run(recovery: &Recovery, output: Output) -> Result<(), Failure> {
    output.print(&described(recovery), |painter| {
        let headline = painter.paint(Style::Good, "CAN BE RESTORED: nothing was sent");
        let lines = [headline, facts(chosen(recovery))].into_iter();
        lines
            .chain(warnings(recovery))
            .collect::<Vec<_>>()
            .join("\n")
    })
}

pub(super) fn print_restored(
    recovery: &Recovery,
    cluster_id: &str,
    verification: &VerifyResponse,
    output: Output,
) -> Result<(), Failure> {
    let totals = verification.totals.clone().unwrap_or_default();
    let sales = totals.grants + totals.slips;
    let mut result = described(recovery);
    result["cluster_id"] = cluster_id.into();
    result["health"] = verification.health().as_str_name().into();
    result["citizens"] = totals.citizens.into();
    result["sales"] = sales.into();
    result["sites"] = totals.sites.into();
    output.print(&result, |painter| {
        let backup = &recovery.base().name;
        let log = recovery.entries().map_or("", |_| " and its log");
        let headline = match verification.health() {
            Health::Ok => painter.paint(
                Style::Good,
                &format!("RESTORED: cluster {cluster_id} has all of backup {backup}{log}"),
            ),
            _ => painter.paint(
                Style::Bad,
                "RESTORED, but not verified: see `quorate admin verify`",
            ),
        };
        let counts = facts([
            ("has all until", instant(recovery.complete_until_ms())),
            ("citizens", thousands(totals.citizens)),
            ("sales", thousands(sales)),
            ("sites", thousands(totals.sites)),
        ]);
        let lines = [headline, counts].into_iter();
        lines
            .chain(warnings(recovery))
            .collect::<Vec<_>>()
            .join("\n")
    })
}

fn described(recovery: &Recovery) -> Value {
    json!({
        "backup": recovery.base().name,
        "from_cluster_id": recovery.base().manifest.cluster_id,
        "log_entries": recovery.entries(),
        "complete_until": instant(recovery.complete_until_ms()),
        "warnings": warnings(recovery),
    })
}

fn chosen(recovery: &Recovery) -> [(&'static str, String); 4] {
    let entries = |entries| counted_as(entries, "entry", "entries");
    [
        ("cluster", recovery.base().manifest.cluster_id.clone()),
        ("backup", recovery.base().name.clone()),
        ("log", recovery.entries().map_or("none".to_owned(), entries)),
        ("has all until", instant(recovery.complete_until_ms())),
    ]
}

fn warnings(recovery: &Recovery) -> Vec<String> {
    let newest_ms = recovery.newest_ms();
    let behind = recovery.log_ends();
    let behind: Vec<_> = behind
        .filter(|(_, ms)| newest_ms - ms > BEHIND_MS_MAX)
        .collect();
    let mut warnings = Vec::new();
    if !behind.is_empty() {
        let named = behind.iter().take(NAMED_SHARDS_MAX);
        let named = named.map(|(shard, ms)| format!("shard {shard} at {}", instant(*ms)));
        warnings.push(format!(
            "the log reaches {}, but that of {} of the shards ends earlier: {}",
            instant(newest_ms),
            behind.len(),
            named.collect::<Vec<_>>().join(", ")
        ));
    }
    if recovery.lacks_log() {
        let why = "an archiver has written here, but no log follows this backup: are files of `log` or `log-starts` missing?";
        warnings.push(why.to_owned());
    }
    if let Some(name) = recovery.newer_backup() {
        warnings.push(format!(
            "backup {name} is newer than the log in some shards, and older in others; --backup takes it instead"
        ));
    }
    if let Some(name) = recovery.empty_backup() {
        warnings.push(format!(
            "backup {name} is newer, but empty: its cluster had no program"
        ));
    }
    warnings
}

/// In UTC, as `--to` takes it.
fn instant(at_ms: i64) -> String {
    Timestamp::from_millisecond(at_ms)
        .unwrap_or_default()
        .to_string()
}
