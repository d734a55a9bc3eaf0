//! An effect as a table, as a warning and as JSON.

use quorate_common::{
    hazard::Hazard,
    ui::{output, time},
};
use quorate_proto::time::timestamp;
use serde_json::{Value, json};

use super::{Direction, Effect, LINES_MAX, Line};
use crate::Warning;

/// Changes that a warning names.
const NAMED_MAX: usize = 3;

impl Effect {
    /// For people. Times are in the program's time zone.
    pub fn table(&self) -> String {
        if self.is_refused {
            return "the cluster refuses this version, so it has no effect".to_owned();
        }
        if self.is_empty() {
            return "no decision changes".to_owned();
        }
        let local = |at_ms| time::format(timestamp(at_ms), &self.zone, "%Y-%m-%d %H:%M");
        let rows = self.lines.iter().map(|line @ Line { span, change }| {
            let from = if self.is_at_once(line) {
                "at once".to_owned()
            } else {
                local(span.from_ms)
            };
            let direction = match change.direction {
                Direction::Gains => "gains",
                Direction::Loses => "loses",
                Direction::Changes => "changes",
            };
            [
                from,
                span.until_ms.map_or_else(|| "-".to_owned(), local),
                change.who.clone(),
                direction.to_owned(),
                change.what.clone(),
                change.before.clone(),
                change.after.clone(),
            ]
        });
        let head = ["from", "until", "who", "effect", "what", "before", "after"];
        let mut table = output::table(head, &[], rows);
        if let Some(from) = self.unlisted_from_ms.map(local) {
            table += &format!(
                "\nfrom {from} on, not every change is listed: the table has at most {LINES_MAX} lines, so change less at a time"
            );
        }
        table
    }

    /// Set if a decision changes at once.
    pub fn warning(&self) -> Option<Warning> {
        let changes = summary(self.at_once())?;
        let message = format!("decisions change at once: {changes}");
        Some(Warning::new(message))
    }

    /// Set if it [needs](Self::needs_now) the option `--now`.
    pub fn hazard(&self, has_now: bool) -> Option<Hazard> {
        self.needs_now().then(|| {
            let effect = self.warning().map_or_else(
                || "a rule or a holiday that has begun changes at once".to_owned(),
                |warning| warning.to_string(),
            );
            Hazard::new(effect, "--now", has_now).remedy(
                "to change them later, use a rule with a later `from`, and apply other keys on the day on which they are to hold",
            )
        })
    }

    /// For programs, and for the console.
    pub fn to_json(&self) -> Value {
        let instant = |at_ms| time::rfc3339(timestamp(at_ms), &self.zone);
        let lines = self.lines.iter().map(|line @ Line { span, change }| {
            json!({
                "from": instant(span.from_ms),
                "until": span.until_ms.map(instant),
                "at_once": self.is_at_once(line),
                "who": change.who,
                "direction": change.direction,
                "what": change.what,
                "before": change.before,
                "after": change.after,
            })
        });
        json!({
            "at_once": self.changes_at_once(),
            "refused": self.is_refused,
            "lines": lines.collect::<Vec<_>>(),
            "unlisted_from": self.unlisted_from_ms.map(instant),
        })
    }
}

/// "kerosene (car); kerosene (van)"; `None`: there are no lines.
pub(super) fn summary<'l>(lines: impl Iterator<Item = &'l Line>) -> Option<String> {
    let mut all: Vec<String> = Vec::new();
    for Line { change, .. } in lines {
        let text = format!("{} ({})", change.what, change.who);
        if !all.contains(&text) {
            all.push(text);
        }
    }
    if all.len() > NAMED_MAX {
        let more = format!("and {} more", all.len() - NAMED_MAX);
        all.splice(NAMED_MAX.., [more]);
    }
    (!all.is_empty()).then(|| all.join("; "))
}
