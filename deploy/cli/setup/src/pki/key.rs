//! `quorate pki key`: makes keys, and takes the steps of a rotation one at a time.

use std::path::{Path, PathBuf};

use clap::Subcommand;
use quorate_client::AdminClient;
use quorate_common::{
    context::{CliContext, CommonOptions},
    exit::Failure,
    files,
    hazard::{self, Hazard},
    keys,
    ui::output::{Output, Style},
};
use quorate_gateway::pepper_name;
use quorate_link::Env;
use quorate_proto::admin::GetPeppersRequest;
use serde_json::json;

use super::{backup_key, how_to_deploy};
use crate::cluster_dir::{
    CONTEXT_FILE, ClusterDir,
    history::{self, Verb},
    key_file::KeyFile,
    secrets::{self, Key, SECRETS, Secret},
};

#[derive(Debug, Subcommand)]
pub(super) enum KeyCommand {
    /// Write a new random key to a new file, such as the key of backups; needs no cluster's directory
    New {
        /// It must not exist
        file: PathBuf,
    },
    /// Add a new key as the last one: it is accepted, but not used yet. Also makes the first card key of a cluster
    Add {
        /// The file of keys
        #[arg(value_enum)]
        secret: Secret,
    },
    /// Make the last key the first: it is used for everything new
    Promote {
        /// The file of keys; for the pepper, use `quorate admin pepper replace`
        #[arg(value_enum)]
        secret: Secret,
        /// Go back to an older key, if the newest is the first already
        #[arg(long)]
        yes: bool,
    },
    /// Move the last key, or the pepper that the cluster has retired, to a file of retired keys
    Retire {
        /// The file of keys
        #[arg(value_enum)]
        secret: Secret,
        #[command(flatten)]
        backups: backup_key::RetireArgs,
        /// Give up the cards, vouchers, slips or codes that still need the key; not needed for backup-key and pepper
        #[arg(long)]
        yes: bool,
    },
    /// Take back the key that was retired last: it is accepted again, but not used
    Restore {
        /// The file of keys
        #[arg(value_enum)]
        secret: Secret,
        /// Trust the key again, although it may have been retired because it was stolen
        #[arg(long)]
        yes: bool,
    },
    /// Print the public sealing key, with which a terminal sells on paper before its first login
    Sealing {
        /// A gateway's file of sealing keys [default: that of the cluster's directory]
        file: Option<PathBuf>,
    },
}

pub(super) async fn run(
    command: KeyCommand,
    root: &Path,
    common: &CommonOptions,
    output: Output,
    env: &Env,
) -> Result<(), Failure> {
    let dir = || ClusterDir::open_current(root);
    match command {
        KeyCommand::New { file } => {
            let written = keys::write_key(&file, &secrets::random_key(env));
            written.map_err(|error| files::cannot_write(&file, &error))?;
            let file = file.display().to_string();
            output.print(&json!({ "file": file }), |_| {
                format!("{file} has a new key: keep a copy in another place")
            })
        }
        KeyCommand::Add { secret } => add(KeyFile::open(&dir()?, secret)?, output, env),
        KeyCommand::Promote {
            secret: Secret::Pepper,
            ..
        } => Err(Failure::usage("the cluster decides which pepper is used")
            .next("run `quorate admin pepper replace`")),
        KeyCommand::Promote { secret, yes } => {
            promote(KeyFile::open(&dir()?, secret)?, yes, output, env)
        }
        KeyCommand::Retire {
            secret,
            backups,
            yes,
        } => {
            retire(
                KeyFile::open(&dir()?, secret)?,
                &backups,
                yes,
                common,
                output,
                env,
            )
            .await
        }
        KeyCommand::Restore { secret, yes } => {
            restore(KeyFile::open(&dir()?, secret)?, yes, output, env)
        }
        KeyCommand::Sealing { file } => {
            let keys = match file {
                Some(file) => keys::read_keys(&file)?,
                None => Secret::SealingKeys.read(&dir()?)?,
            };
            let public = secrets::sealing_public(&keys[0]);
            output.print(&json!({ "sealing_key": public.trim() }), |_| public.clone())
        }
    }
}

fn add(mut file: KeyFile<'_>, output: Output, env: &Env) -> Result<(), Failure> {
    file.require_room()?;
    let change = if file.keys.is_empty() {
        "its first key; make offline copies of the file. Each gateway needs card_keys in its gateway.toml, which the bundles now have, and a restart"
    } else {
        "a new last key; make offline copies of the file"
    };
    file.change(Verb::Add, &secrets::random_key(env), env)?;
    print(&file, change, output)
}

fn promote(mut file: KeyFile<'_>, yes: bool, output: Output, env: &Env) -> Result<(), Failure> {
    let (key, trust) = (last_of_several(&file)?, file.dir.trust_if_any()?);
    let changes = trust.map(|it| it.history().clone()).unwrap_or_default();
    let [first, last] =
        [&file.keys[0], &key].map(|it| history::of_key(&changes, &file.secret.name_of(it)));
    if first.ends_with(&[Verb::Promote]) && last != [Verb::Add] {
        let effect = format!(
            "the newest key of {} is the first already, so this goes back to an older one",
            file.secret.file()
        );
        hazard::confirm([Hazard::new(effect, "--yes", yes)])?;
    }
    file.change(Verb::Promote, &key, env)?;
    print(&file, "its last key as the first", output)
}

async fn retire(
    mut file: KeyFile<'_>,
    backups: &backup_key::RetireArgs,
    yes: bool,
    common: &CommonOptions,
    output: Output,
    env: &Env,
) -> Result<(), Failure> {
    let (dir, secret, mut key) = (file.dir, file.secret, last_of_several(&file)?);
    let name = secret.name_of(&key);
    if secret != Secret::BackupKey {
        backups.require_absent()?;
    }
    match secret {
        Secret::BackupKey => backups.require_unused(&key, dir, env).await?,
        Secret::Pepper => {
            let context = CliContext::at(&dir.path(CONTEXT_FILE), common, output, env.clone())?;
            require_first_pepper_retired(&file.keys[1], &context).await?;
            key = file.keys[0].clone();
        }
        _ => {
            let loss = secret.effect_of_loss();
            let effect = format!("once the key {name} is retired and that is deployed, {loss}");
            let hazard = Hazard::new(effect, "--yes", yes);
            hazard::confirm([hazard.remedy("wait until nothing needs the key")])?;
        }
    }
    file.change(Verb::Retire, &key, env)?;
    let restore = dir.command(&format!("pki key restore {secret}"));
    let change = format!(
        "one key less, which is now in {}; `{restore}` takes that back",
        file.retired_path().display()
    );
    print(&file, &change, output)
}

fn restore(mut file: KeyFile<'_>, yes: bool, output: Output, env: &Env) -> Result<(), Failure> {
    file.require_room()?;
    let none = || {
        Failure::usage(format!(
            "there is no retired key in {}",
            file.retired_path().display()
        ))
    };
    let key = file.retired.last().ok_or_else(none)?.clone();
    let effect = format!(
        "if the key {} was stolen, the thief can use it again once this is deployed",
        file.secret.name_of(&key)
    );
    hazard::confirm([Hazard::new(effect, "--yes", yes)])?;
    file.change(Verb::Add, &key, env)?;
    print(
        &file,
        &format!("the key {} again", file.secret.name_of(&key)),
        output,
    )
}

fn last_of_several(KeyFile { secret, keys, .. }: &KeyFile<'_>) -> Result<Key, Failure> {
    let [_, .., last] = &keys[..] else {
        let file = secret.file();
        return Err(Failure::usage(format!("{file} has only one key"))
            .next(format!("`quorate pki key add {secret}` adds another")));
    };
    Ok(last.clone())
}

/// A gateway that lacks a pepper of the cluster would not serve after its next start.
pub(super) async fn require_first_pepper_retired(
    newer: &Key,
    context: &CliContext,
) -> Result<(), Failure> {
    let answer = context
        .admin(GetPeppersRequest {}, AdminClient::get_peppers)
        .await?;
    let peppers = answer.peppers.unwrap_or_default();
    if peppers.previous.is_empty() && peppers.current == pepper_name(newer).to_string() {
        return Ok(());
    }
    Err(
        Failure::usage("the cluster still needs the first pepper of the file")
            .next("`quorate admin pepper status` shows how far it is replaced"),
    )
}

/// `change` completes "the file has".
fn print(changed: &KeyFile<'_>, change: &str, output: Output) -> Result<(), Failure> {
    let (dir, secret, names) = (changed.dir, changed.secret, changed.names());
    let next = how_to_deploy(dir, &format!("{SECRETS}/{}", secret.file()))?;
    let file = secret.path(dir).display().to_string();
    let mut result = json!({ "file": file, "keys": names.len(), "next": next });
    let mut about = String::new();
    if secret == Secret::BackupKey {
        about = format!(
            "\nIts keys are named {}; the first one writes.",
            names.join(", ")
        );
        result["names"] = names.into();
    }
    output.print(&result, |painter| {
        let headline = painter.paint(Style::Good, &format!("{file} has {change}"));
        format!("{headline}{about}\nNext, {next}.")
    })
}
