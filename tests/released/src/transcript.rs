//! Questions to a cluster on a fixture, and the answers of the release that wrote the fixture.
//!
//! The file has one JSON document a line: the [`Setup`], then each [`Exchange`] in order. It does not depend on the recipe
//! that recorded it, so the recipe can grow with later releases.

use std::{fs, path::Path, time::Duration};

use anyhow::{Context as _, bail, ensure};
use quorate_harness::shelves::drained;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::{
    compare::{differences, stabilise},
    scene::{PUBLIC, Scene, Setup},
};

/// The public API follows the ledger within two seconds, and later on a busy machine.
const PUBLIC_DELAY_MAX: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

const SETTLED_SALE: &str = "sell ZZA0000 --program fuel --qty 40 --or-less --request-id 5e1ea5ed-0000-4000-8000-000000008001";

/// A slip of this customer waits at the pharmacy, and `sell` uploads it first. Up to 1.2.0 it did not, so later questions expect
/// the slip to wait.
const SALE_BESIDE_A_SLIP: &str = "sell 5001041000004 ";

/// Answers in which releases were wrong: the command, and how the difference begins. Each is in the changelog.
const CORRECTIONS: &[(&str, &str)] = &[
    // The repeat of a settled sale authorised it again.
    (SETTLED_SALE, ".code was 0, and is 3"),
    (
        SETTLED_SALE,
        r#".output.verdict.lines[0].quantity was "15", and is "0""#,
    ),
    // The terminal forgot that `quorate sell` had just used up this ration.
    (
        "terminal sell 5001201000009 --qty 1 --request-id 5e1ea5ed-0000-4000-8000-000000001401 --on-paper",
        r#".output.objections was [], and is ["OVER_LIMIT"]"#,
    ),
    // 0.2.0 counted no denied checks. Its disks are migrated before the till makes these five.
    (
        "admin report daily --from 2020-03-09 --to 2020-06-03",
        r#".output[1].denials was [], and is [{"count":5,"reason":"DENIAL_REASON_OVER_LIMIT"}]"#,
    ),
    (
        "admin program shadow-counts mask",
        ".output.rules[0].evaluated was 17, and is 22",
    ),
    // A new import was stored with the plain hash of its file.
    (
        "admin register imports --program fuel",
        ".output.imports[0].file_sha256 was ",
    ),
    // Retiring the pepper on that day erased sales before their time.
    ("admin pepper status", ".output.previous_needed_until was "),
    // A slip that awaits confirmation lacked the name of its site.
    (
        "admin report over-quota",
        r#".output[0].site_name was "", and is "보기약국""#,
    ),
    (
        "admin report over-quota",
        r#".output[2].site_name was "", and is "보기약국""#,
    ),
    (
        "admin report over-quota",
        r#".output[3].site_name was "", and is "보기약국""#,
    ),
];

/// A fixture's cluster, and all that it was asked.
#[derive(Clone, Debug)]
pub struct Transcript {
    /// What was opened.
    pub setup: Setup,
    /// In order: many questions change the ledger.
    pub exchanges: Vec<Exchange>,
}

/// One question with its answer.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Exchange {
    /// What the answer shows.
    pub shows: String,
    /// The caller, as for [`Scene::ask`].
    pub by: String,
    /// As for [`Scene::ask`].
    pub command: String,
    /// Without what differs from run to run.
    pub answer: Value,
}

impl Exchange {
    /// Asks once every earlier sale has reached its site.
    ///
    /// # Errors
    /// An outbox does not drain, or as of [`Scene::ask`].
    pub async fn ask(scene: &Scene, shows: &str, by: &str, command: &str) -> anyhow::Result<Self> {
        drained(&scene.cluster).await?;
        let mut answer = scene.ask(by, command).await?;
        stabilise(&mut answer, scene.setup.opens_at);
        Ok(Self {
            shows: shows.to_owned(),
            by: by.to_owned(),
            command: command.to_owned(),
            answer,
        })
    }

    /// As [`Self::repeat`], while the terminal's journal is out of sight.
    async fn repeat_without_journal(&self, scene: &Scene) -> anyhow::Result<Vec<String>> {
        let journal = format!("terminals/{}/slips.journal", self.by);
        let journal = scene.cluster.path(&journal);
        let aside = journal.with_extension("aside");
        fs::rename(&journal, &aside)?;
        let found = self.repeat(scene).await;
        fs::rename(&aside, &journal)?;
        found
    }

    /// Asks again, and returns how the answer differs.
    async fn repeat(&self, scene: &Scene) -> anyhow::Result<Vec<String>> {
        let env = &scene.cluster.env;
        let deadline = env.monotonic() + PUBLIC_DELAY_MAX;
        let mut command = self.command.clone();
        // Up to 1.2.0, a slip against the stored rule needed no option. The answer still lists the objections.
        // Nor did `sell` check a customer with a waiting slip first, which the daily report counts.
        let may_be_objected = command.starts_with("sell ") || command.contains("--on-paper");
        if may_be_objected && !command.contains("--override-stored-rule") {
            command += " --override-stored-rule";
        }
        // The same for a file that is older than some of the register's rows.
        if command.starts_with("admin register import ") && !command.contains("--keep-newer-rows") {
            command += " --keep-newer-rows";
        }
        loop {
            let again = Self::ask(scene, &self.shows, &self.by, &command).await?;
            let mut answers = [self.answer.clone(), again.answer];
            if self.by == PUBLIC {
                answers.iter_mut().for_each(forget_single_sales);
            }
            let mut found = differences(&answers[0], &answers[1]);
            found.retain(|difference| !is_correction(&self.command, difference));
            if found.is_empty() || self.by != PUBLIC || env.monotonic() > deadline {
                return Ok(found);
            }
            env.sleep(POLL_INTERVAL).await;
        }
    }
}

fn is_correction(command: &str, difference: &str) -> bool {
    CORRECTIONS
        .iter()
        .any(|(corrected, start)| command == *corrected && difference.starts_with(start))
}

/// A proposed change is numbered by the version of the cluster view, which a restore, a migration and a missing node raise.
fn is_later_number(difference: &str) -> bool {
    let paths = [
        ".output.awaits_approval was ",
        ".output.changes[0].number was ",
        ".output.changes[1].number was ",
    ];
    let numbers = paths.iter().find_map(|path| difference.strip_prefix(path));
    let numbers = numbers.and_then(|it| it.split_once(", and is "));
    numbers.is_some_and(
        |(was, is)| matches!((was.parse::<u64>(), is.parse()), (Ok(was), Ok(is)) if was < is),
    )
}

/// Releases up to 1.2.0 told the public the exact stock, and the minute of each sale. The terminals' answers have those figures.
fn forget_single_sales(answer: &mut Value) {
    match answer {
        Value::Object(fields) => {
            let is_rounded = |name: &str| {
                let name = name.trim_start_matches("decimal_");
                ["available", "held", "updated_at", "last_sale_at"].contains(&name)
            };
            fields.retain(|name, _| !is_rounded(name));
            fields.values_mut().for_each(forget_single_sales);
        }
        Value::Array(items) => items.iter_mut().for_each(forget_single_sales),
        _ => {}
    }
}

impl Transcript {
    /// Reads a file.
    ///
    /// # Errors
    /// It cannot be read, has an invalid line, or has no question.
    pub fn load(path: &Path) -> anyhow::Result<Self> {
        let read = || {
            let text = fs::read_to_string(path)?;
            let mut lines = text.lines();
            let setup = serde_json::from_str(lines.next().unwrap_or_default())?;
            let exchanges: Vec<_> = lines.map(serde_json::from_str).collect::<Result<_, _>>()?;
            ensure!(!exchanges.is_empty(), "it has no question");
            Ok(Self { setup, exchanges })
        };
        read().with_context(|| path.display().to_string())
    }

    /// Writes a file.
    ///
    /// # Errors
    /// It cannot be written.
    pub fn save(&self, path: &Path) -> anyhow::Result<()> {
        let mut text = serde_json::to_string(&self.setup)? + "\n";
        for exchange in &self.exchanges {
            text += &(serde_json::to_string(exchange)? + "\n");
        }
        fs::write(path, text).with_context(|| path.display().to_string())
    }

    /// Asks every question again, of a scene that was opened with [`Transcript::setup`].
    ///
    /// # Errors
    /// An answer differs; the message lists all that do.
    pub async fn check(&self, scene: &Scene) -> anyhow::Result<()> {
        let mut report = String::new();
        for exchange in &self.exchanges {
            let is_beside_a_slip =
                exchange.by == "pharmacy" && exchange.command.starts_with(SALE_BESIDE_A_SLIP);
            let mut found = if is_beside_a_slip {
                exchange.repeat_without_journal(scene).await?
            } else {
                exchange.repeat(scene).await?
            };
            found.retain(|difference| !is_later_number(difference));
            if !found.is_empty() {
                let (shows, by, command) = (&exchange.shows, &exchange.by, &exchange.command);
                report += &format!("\n{shows}\n  {by}: {command}\n    {}", found.join("\n    "));
            }
        }
        if !report.is_empty() {
            bail!("answers differ from those of the release:{report}");
        }
        Ok(())
    }
}
