//! `quorate pki rotate`: takes the steps of a rotation as far as it safely can, and says what it waits for.
//!
//! Invariants: a step begins only when the servers use the result of the one before; each step is idempotent, and is noted after it is
//! done, so the command can be interrupted anywhere.

pub(super) mod progress;
mod rollout;
mod steps;

use std::{collections::BTreeMap, path::Path};

use clap::{Args, ValueEnum as _};
use jiff::{SignedDuration, Timestamp};
use quorate_client::AdminClient;
use quorate_common::{
    context::{CliContext, CommonOptions},
    exit::{Exit, Failure},
    files,
    ui::output::{Output, Style},
};
use quorate_link::Env;
use quorate_proto::admin::{GetPeppersRequest, ReplacePepperRequest, RetirePepperRequest};
use serde_json::json;

use self::{
    progress::{Progress, changed_by_hand, has_two_authorities},
    steps::{Kind, Step, Task},
};
use super::{authority, backup_key, issue};
use crate::{
    cluster_dir::{
        CONTEXT_FILE, ClusterDir, MACHINES,
        authority::{AUTHORITY_DAYS, KEY_FILE},
        bundle::GATEWAY_FILE,
        history::Verb,
        key_file::KeyFile,
        secrets::{self, Key, SECRETS, Secret},
    },
    config::{
        self,
        gateway::{self, GatewayFile},
    },
};

#[derive(Args, Debug)]
pub(super) struct RotateArgs {
    /// What to replace [default: go on with all rotations that are under way]
    #[arg(value_enum)]
    kind: Option<Kind>,

    /// Begin to replace the authority and every key, unless a rotation is under way
    #[arg(long, conflicts_with = "kind")]
    all: bool,

    /// Confirm work that an earlier run has asked for
    #[arg(long, value_name = "TASK,…", value_enum, value_delimiter = ',')]
    confirm: Vec<Task>,

    /// The secret was stolen: skip the waiting times, although what still needs the old key stops working. With the authority, all certificates get new keys
    #[arg(long, requires = "kind")]
    stolen: bool,

    #[command(flatten)]
    rollout: rollout::RolloutArgs,

    #[command(flatten)]
    backups: backup_key::RetireArgs,
}

/// Why a rotation does not go on.
enum Halt {
    Done,
    NeedsDeploy,
    /// With what it waits for.
    Waits(String),
}

struct Rotator<'a> {
    args: &'a RotateArgs,
    context: CliContext,
    under_way: BTreeMap<Kind, Progress>,
    /// As they were before this run. Only work that was asked for by then can be confirmed.
    before: BTreeMap<Kind, Progress>,
}

pub(super) async fn run(
    args: &RotateArgs,
    root: &Path,
    common: &CommonOptions,
    output: Output,
    env: &Env,
) -> Result<(), Failure> {
    let mut dir = ClusterDir::open_current(root)?;
    if args.stolen && args.kind == Some(Kind::Certificates) {
        return Err(Failure::usage("a stolen certificate stays valid beside a new one; nothing was changed").next(format!(
            "for that of an operator or a connected system, run `{}`. For that of a server, run `{}`",
            dir.command("pki revoke NAME"),
            dir.command("pki rotate authority --stolen")
        )));
    }
    let _only_rotation = files::lock(&dir.path(SECRETS))?;
    let before = progress::load(&dir)?;
    let context = CliContext::at(&dir.path(CONTEXT_FILE), common, output, env.clone())?;
    let mut rotator = Rotator {
        args,
        context,
        under_way: before.clone(),
        before,
    };
    let (mut active, mut results) = (rotator.begin(&dir)?, BTreeMap::new());
    // All rotations that need a deployment share one.
    loop {
        for kind in std::mem::take(&mut active) {
            match rotator.advance(kind, &dir).await? {
                Halt::NeedsDeploy => active.push(kind),
                Halt::Waits(reason) => drop(results.insert(kind, Some(reason))),
                Halt::Done => drop(results.insert(kind, None)),
            }
        }
        if active.is_empty() {
            return print(&results, &dir, output);
        }
        drop(dir);
        args.rollout.roll_out(root, &rotator.context).await?;
        dir = ClusterDir::open_current(root)?;
        active
            .iter()
            .try_for_each(|kind| rotator.note_step(*kind, &dir))?;
    }
}

impl Rotator<'_> {
    /// Returns the rotations of this run.
    fn begin(&mut self, dir: &ClusterDir) -> Result<Vec<Kind>, Failure> {
        let exists = |kind: &&Kind| {
            kind.secret()
                .map_or(**kind == Kind::Authority, |it| it.path(dir).exists())
        };
        let kinds: Vec<Kind> = match self.args.kind {
            Some(kind) => vec![kind],
            None if self.args.all && self.under_way.is_empty() => Kind::value_variants()
                .iter()
                .filter(exists)
                .copied()
                .collect(),
            None => self.under_way.keys().copied().collect(),
        };
        for kind in &kinds {
            let new = Progress::new(*kind, self.args.stolen, self.now(), dir)?;
            match self.under_way.get_mut(kind) {
                Some(open) if open.is_stolen || !new.is_stolen => {}
                Some(open) if new.is_repeated => (open.is_stolen, open.is_repeated) = (true, true),
                // A thief has the new key of an open rotation too, so that begins again.
                _ => self.replace(*kind, new),
            }
        }
        progress::store(&self.under_way, dir).map(|()| kinds)
    }

    async fn advance(&mut self, kind: Kind, dir: &ClusterDir) -> Result<Halt, Failure> {
        let steps = kind.steps(longest_session(dir)?);
        while let Some(step) = steps.get(self.under_way[&kind].steps_done) {
            if let Some(halt) = self.take(*step, kind, dir).await? {
                return Ok(halt);
            }
            if let Some(result) = step.result() {
                self.context
                    .output
                    .print_progress(&format!("{kind}: {result}"));
            }
            self.note_step(kind, dir)?;
        }
        if self
            .under_way
            .remove(&kind)
            .is_some_and(|it| it.is_repeated)
        {
            self.context.output.print_progress(&format!(
                "{kind}: the thief may have the new one too, so it is replaced once more"
            ));
            self.replace(kind, Progress::new(kind, true, self.now(), dir)?);
            progress::store(&self.under_way, dir)?;
            return Box::pin(self.advance(kind, dir)).await;
        }
        progress::store(&self.under_way, dir).map(|()| Halt::Done)
    }

    /// `None`: the step is done.
    async fn take(
        &self,
        step: Step,
        kind: Kind,
        dir: &ClusterDir,
    ) -> Result<Option<Halt>, Failure> {
        let (progress, env) = (&self.under_way[&kind], &self.context.env);
        let was_asked = self
            .before
            .get(&kind)
            .is_some_and(|it| it.steps_done == progress.steps_done);
        let waits = |reason: String| Ok(Some(Halt::Waits(reason)));
        match step {
            Step::Deploy => return Ok(Some(Halt::NeedsDeploy)),
            Step::Confirm(task) if was_asked && self.args.confirm.contains(&task) => {}
            Step::Confirm(task) if progress.is_stolen => {
                return waits(format!(
                    "{}. Until this rotation ends, the stolen key is accepted",
                    task.instruction()
                ));
            }
            Step::Confirm(task) => return waits(task.instruction()),
            Step::Wait(time, _) if progress.is_stolen || self.now() >= progress.since + time => {}
            Step::Wait(time, meanwhile) => {
                return waits(format!(
                    "until {}, while {meanwhile}",
                    (progress.since + time).strftime("%Y-%m-%d %H:%M UTC")
                ));
            }
            Step::AwaitAuthority if has_unused_authority(dir)? => return waits(
                "a new authority is being introduced; go on with `quorate pki rotate authority`"
                    .to_owned(),
            ),
            Step::AwaitAuthority => {}
            Step::AddAuthority if has_two_authorities(dir)? => {}
            Step::AddAuthority => authority::add(AUTHORITY_DAYS, dir, env)?,
            Step::Renew => issue::renew_all(progress.is_stolen, dir, env)?,
            Step::RetireAuthority => authority::retire(dir, env)?,
            Step::AddKey(secret) => {
                let mut file = KeyFile::open(dir, secret)?;
                let key = progress
                    .new_key(&file)
                    .or_else(|_| file.require_room().map(|()| secrets::random_key(env)))?;
                file.change(Verb::Add, &key, env)?;
            }
            Step::PromoteKey(secret) => {
                let mut file = KeyFile::open(dir, secret)?;
                file.change(Verb::Promote, &progress.new_key(&file)?, env)?;
            }
            Step::UsePepper => {
                self.use_pepper(&progress.new_key(&KeyFile::open(dir, Secret::Pepper)?)?)
                    .await?
            }
            Step::RetirePepper => return waiting_if_refused(self.retire_pepper().await),
            Step::RetireKeys(secret) => {
                return waiting_if_refused(
                    self.retire_keys(KeyFile::open(dir, secret)?, progress)
                        .await,
                );
            }
        }
        Ok(None)
    }

    async fn retire_keys(&self, mut file: KeyFile<'_>, progress: &Progress) -> Result<(), Failure> {
        let (env, secret, new) = (&self.context.env, file.secret, progress.new_key(&file)?);
        let mut old = file.keys.clone();
        old.retain(|key| progress.old_keys.contains(&secret.name_of(key)));
        // A single step or a recovery may have gone back since the new key was put into use.
        let is_used = match secret {
            Secret::Pepper => super::key::require_first_pepper_retired(&new, &self.context)
                .await
                .map(|()| true)?,
            _ => !old.contains(&file.keys[0]),
        };
        if !is_used {
            return Err(changed_by_hand(&file));
        }
        for key in &old {
            if secret == Secret::BackupKey {
                self.args.backups.require_unused(key, file.dir, env).await?;
            }
            file.change(Verb::Retire, key, env)?;
        }
        Ok(())
    }

    async fn use_pepper(&self, pepper: &Key) -> Result<(), Failure> {
        let (context, name) = (&self.context, Secret::Pepper.name_of(pepper));
        let answer = context
            .admin(GetPeppersRequest {}, AdminClient::get_peppers)
            .await?;
        if answer.peppers.is_none_or(|it| it.current != name) {
            context
                .admin(ReplacePepperRequest { name }, AdminClient::replace_pepper)
                .await?;
        }
        Ok(())
    }

    /// The cluster refuses while a sale or a row of a register needs the old pepper.
    async fn retire_pepper(&self) -> Result<(), Failure> {
        let (operator, time_limit) = (
            self.context.operator()?,
            self.context.full_read_time_limit(),
        );
        operator
            .call(
                RetirePepperRequest::default(),
                AdminClient::retire_pepper,
                time_limit,
            )
            .await?;
        Ok(())
    }

    fn note_step(&mut self, kind: Kind, dir: &ClusterDir) -> Result<(), Failure> {
        let now = self.now();
        self.under_way
            .entry(kind)
            .and_modify(|it| (it.steps_done, it.since) = (it.steps_done + 1, now));
        progress::store(&self.under_way, dir)
    }

    /// What the earlier rotation has asked for cannot be confirmed for the new one.
    fn replace(&mut self, kind: Kind, new: Progress) {
        self.before.remove(&kind);
        self.under_way.insert(kind, new);
    }

    fn now(&self) -> Timestamp {
        Timestamp::from_millisecond(self.context.env.unix_ms()).unwrap_or_default()
    }
}

/// A refusal to retire says what still needs the key.
fn waiting_if_refused(ended: Result<(), Failure>) -> Result<Option<Halt>, Failure> {
    match ended {
        Err(failure) if failure.exit == Exit::Usage => Ok(Some(Halt::Waits(failure.to_string()))),
        ended => ended.map(|()| None),
    }
}

/// Whether an authority was added from which some machine has no certificate yet.
fn has_unused_authority(dir: &ClusterDir) -> Result<bool, Failure> {
    let (newest, trust) = (dir.authority(KEY_FILE)?, dir.trust()?);
    Ok(dir.held()?.iter().any(|(path, it)| {
        path.starts_with(dir.path(MACHINES))
            && issue::is_usable(it, &trust)
            && !newest.has_issued(it)
    }))
}

fn longest_session(dir: &ClusterDir) -> Result<SignedDuration, Failure> {
    let mut seconds = None;
    for path in dir.in_bundles(GATEWAY_FILE)? {
        let gateway = config::load::<GatewayFile>(&path)?.value;
        seconds = seconds.max(Some(gateway.session_lifetime_seconds));
    }
    let seconds = u32::try_from(seconds.unwrap_or(gateway::twelve_hours())).unwrap_or(u32::MAX);
    Ok(SignedDuration::from_secs(seconds.into()))
}

/// `results`: what each rotation waits for; `None`: it is complete.
fn print(
    results: &BTreeMap<Kind, Option<String>>,
    dir: &ClusterDir,
    output: Output,
) -> Result<(), Failure> {
    let rotations = results
        .iter()
        .map(|(kind, waits)| json!({ "kind": kind, "complete": waits.is_none(), "waits": waits }));
    let warnings = progress::unfinished(dir)?;
    output.print(
        &json!({ "rotations": Vec::from_iter(rotations), "warnings": warnings }),
        |painter| {
            let warnings: String = warnings
                .iter()
                .map(|it| format!("\nwarning: {it}"))
                .collect();
            if results.is_empty() {
                return format!(
                    "no rotation is under way: name what to replace, or add --all{warnings}"
                );
            }
            let line = |(kind, waits): (&Kind, &Option<String>)| match waits {
                None => painter.paint(Style::Good, &format!("{kind}: replaced")),
                Some(reason) => format!(
                    "{} {reason}",
                    painter.paint(Style::Warning, &format!("{kind} waits:"))
                ),
            };
            let mut lines: Vec<_> = results.iter().map(line).collect();
            lines.push("\nRenew the offline copies of this directory.".to_owned());
            if results.values().any(Option::is_some) {
                lines.push(format!(
                    "To go on, run `{}`, with the same options for deploying.",
                    dir.command("pki rotate")
                ));
            }
            lines.join("\n") + &warnings
        },
    )
}
