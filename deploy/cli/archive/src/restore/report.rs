//! What a restore has chosen, and what came of it.

use jiff::Timestamp;
use quorate_backup_format::{Later, LostAction, Recovery};
use quorate_common::{
    exit::{Exit, Failure},
    ui::output::{Output, Painter, Style, counted, counted_as, facts, table, thousands},
};
use quorate_core::distrust::Reapplied;
use quorate_proto::admin::{Health, VerifyResponse};
use serde_json::{Value, json};

/// A shard whose log ends this much earlier than that of the others is named, milliseconds. Normally they are seconds apart.
const BEHIND_MS_MAX: i64 = 10_000;

/// Shards, holders or files that one warning names.
const NAMED_MAX: usize = 10;

/// Lost actions that are shown to people. The JSON has more.
const ACTIONS_SHOWN_MAX: usize = 20;

/// A restore that is complete.
pub struct Restored<'r> {
    recovery: &'r Recovery,
    cluster_id: String,
    verification: VerifyResponse,
    reapplied: Reapplied,
    /// What the operator should know, each a sentence.
    pub warnings: Vec<String>,
}

/// Says what is about to be restored, before the long part begins.
pub(super) fn print_choice(recovery: &Recovery, output: Output) {
    output.print_progress(&format!("restoring\n{}", plan(recovery)));
}

pub(super) fn print_dry_run(recovery: &Recovery, output: Output) -> Result<(), Failure> {
    output.print(&described(recovery), |painter| {
        let headline = painter.paint(Style::Good, "CAN BE RESTORED: nothing was sent");
        format!("{headline}\n{}", plan(recovery))
    })
}

/// What would be restored, and what would be lost.
pub fn plan(recovery: &Recovery) -> String {
    let lines = [facts(chosen(recovery))].into_iter();
    let lost = lost_actions(recovery.later(), i64::MIN);
    let lines = lines.chain(warnings(recovery)).chain(lost);
    lines.collect::<Vec<_>>().join("\n")
}

impl<'r> Restored<'r> {
    pub(super) fn new(
        recovery: &'r Recovery,
        cluster_id: String,
        verification: VerifyResponse,
        reapplied: Reapplied,
    ) -> Self {
        let mut warnings = warnings(recovery);
        warnings.extend(refused_blocks(&reapplied));
        Self {
            recovery,
            cluster_id,
            verification,
            reapplied,
            warnings,
        }
    }

    /// By the result of the verification.
    pub fn exit(&self) -> Exit {
        match self.verification.health() {
            Health::Ok => Exit::Ok,
            Health::Bad => Exit::Difference,
            Health::Unknown | Health::Unspecified => Exit::Unavailable,
        }
    }

    /// As `-o json` shows it.
    pub fn json(&self) -> Value {
        let totals = self.verification.totals.clone().unwrap_or_default();
        let mut result = described(self.recovery);
        result["cluster_id"] = json!(self.cluster_id);
        result["health"] = self.verification.health().as_str_name().into();
        result["citizens"] = totals.citizens.into();
        result["sales"] = (totals.grants + totals.slips).into();
        result["sites"] = totals.sites.into();
        result["warnings"] = json!(self.warnings);
        result["applied_again"] = json!({
            "revocations": self.reapplied.revocations,
            "card_blocks": self.reapplied.card_blocks,
            "holds": self.reapplied.holds,
            "suspensions": self.reapplied.suspensions,
            "card_blocks_refused": self.reapplied.blocks_refused,
        });
        result
    }

    /// The headline, and all that follows it.
    pub fn text(&self, painter: Painter) -> String {
        let (id, backup) = (&self.cluster_id, &self.recovery.base().name);
        let log = self.recovery.entries().map_or("", |_| " and its log");
        let headline = match self.verification.health() {
            Health::Ok => painter.paint(
                Style::Good,
                &format!("RESTORED: cluster {id} has all of backup {backup}{log}"),
            ),
            _ => painter.paint(
                Style::Bad,
                "RESTORED, but not verified: see `quorate admin verify`",
            ),
        };
        format!("{headline}\n{}", self.details([]))
    }

    /// The counts with `more` facts, the warnings, and the lost actions.
    pub fn details(&self, more: impl IntoIterator<Item = (&'static str, String)>) -> String {
        let totals = self.verification.totals.clone().unwrap_or_default();
        let counts = [
            ("has all until", instant(self.recovery.complete_until_ms())),
            ("citizens", thousands(totals.citizens)),
            ("sales", thousands(totals.grants + totals.slips)),
            ("sites", thousands(totals.sites)),
        ];
        let again = applied_again(&self.reapplied).map(|text| ("applied again", text));
        let lines = [facts(counts.into_iter().chain(again).chain(more))].into_iter();
        let lost = lost_actions(self.recovery.later(), i64::MIN);
        let lines = lines.chain(self.warnings.clone()).chain(lost);
        lines.collect::<Vec<_>>().join("\n")
    }
}

/// The later revocations and blocks that were applied; `None`: there were none.
pub fn applied_again(reapplied: &Reapplied) -> Option<String> {
    let counts = [
        (reapplied.revocations, "revocation"),
        (reapplied.card_blocks, "card block"),
        (reapplied.holds, "hold"),
        (reapplied.suspensions, "suspension"),
    ];
    let counts = counts.iter().filter(|(count, _)| *count > 0);
    let counts: Vec<_> = counts.map(|(count, noun)| counted(*count, noun)).collect();
    (!counts.is_empty()).then(|| counts.join(", "))
}

/// The warning about blocks that could not be applied.
pub fn refused_blocks(reapplied: &Reapplied) -> Option<String> {
    let holders = &reapplied.blocks_refused;
    (!holders.is_empty()).then(|| {
        format!(
            "the cards of {} could not be blocked again, because a pepper or a program has changed; block them by their IDs: {}",
            counted(holders.len(), "holder"),
            first_few(holders)
        )
    })
}

/// A table of what operators did after the restored instant, and after `after_ms`; `None`: nothing is known.
pub fn lost_actions(later: &Later, after_ms: i64) -> Option<String> {
    let actions: Vec<_> = later.actions().filter(|it| it.at_ms > after_ms).collect();
    let rows = actions.iter().take(ACTIONS_SHOWN_MAX).map(|it| {
        let (operator, action) = (it.operator.clone(), it.action.clone());
        [instant(it.at_ms), operator, action, it.subject.clone()]
    });
    let table = table(["time", "operator", "action", "subject"], &[], rows);
    let hidden = actions.len().saturating_sub(ACTIONS_SHOWN_MAX) as u64;
    let more = match hidden + later.actions_unlisted() {
        0 => String::new(),
        more => format!("\nand {} more", thousands(more)),
    };
    let heading = "Operators did this later. Revocations, blocks, suspensions and withdrawn codes stay in force; repeat the rest if it is still wanted.";
    (!actions.is_empty()).then(|| format!("\n{heading}\n{table}{more}"))
}

fn first_few(names: &[String]) -> String {
    let more = if names.len() > NAMED_MAX { "; …" } else { "" };
    names[..names.len().min(NAMED_MAX)].join("; ") + more
}

/// A recovery as `-o json` shows it.
pub fn described(recovery: &Recovery) -> Value {
    let action = |it: &LostAction| json!({ "at": instant(it.at_ms), "operator": it.operator, "action": it.action, "subject": it.subject });
    json!({
        "lost_actions": recovery.later().actions().map(action).collect::<Vec<_>>(),
        "lost_actions_unlisted": recovery.later().actions_unlisted(),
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
        let named = behind.iter().take(NAMED_MAX);
        let named = named.map(|(shard, ms)| format!("shard {shard} at {}", instant(*ms)));
        warnings.push(format!(
            "the log reaches {}, but that of {} of the shards ends earlier: {}",
            instant(newest_ms),
            behind.len(),
            named.collect::<Vec<_>>().join(", ")
        ));
    }
    if let Some(name) = recovery.empty_backup() {
        warnings.push(format!(
            "backup {name} is newer, but empty: its cluster had no program"
        ));
    }
    // These are hazards. Once they are accepted, the result still records them.
    warnings.extend(sales_left_out(recovery, true));
    warnings.extend(unread_files(recovery));
    warnings
}

/// A sentence for each sign that a whole copy of the archive, or another choice from it, has more sales.
pub(super) fn sales_left_out(recovery: &Recovery, is_log_due: bool) -> Vec<String> {
    let without_log = "an archiver has written here, but no log follows this backup: unless it ended right then, files of `log` or `log-starts` are missing, with all later sales";
    let signs = [
        (is_log_due && recovery.lacks_log()).then(|| without_log.to_owned()),
        recovery.newer_backup().map(|name| {
            format!("backup {name} is newer than the log in some shards, and older in others; `quorate restore --backup` takes it instead")
        }),
        recovery.other_founding().map(|name| {
            format!("another cluster with the same id has written here too, whose last base is {name}; see `quorate admin archive list`")
        }),
    ];
    signs.into_iter().flatten().collect()
}

pub(super) fn unread_files(recovery: &Recovery) -> Option<String> {
    let faults = recovery.later().faults();
    (!faults.is_empty()).then(|| {
        format!(
            "later revocations and blocks may be missing, because later files cannot be read: {}",
            first_few(faults)
        )
    })
}

/// In UTC, as `--to` takes it.
pub fn instant(at_ms: i64) -> String {
    Timestamp::from_millisecond(at_ms)
        .unwrap_or_default()
        .to_string()
}
