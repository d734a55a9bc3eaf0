//! `quorate pki key`: makes keys, and changes the files of keys step by step (`docs/operating/rotation.md`).
//!
//! Invariant: no key is destroyed. One that is retired moves to a file that only the operator deletes.

use std::path::{Path, PathBuf};

use clap::Subcommand;
use quorate_client::AdminClient;
use quorate_gateway::{KEYS_MAX, pepper_name};
use quorate_link::Env;
use quorate_proto::admin::GetPeppersRequest;
use quorate_shell::{
    context::CliContext,
    exit::Failure,
    files, keys,
    ui::{
        output::{Output, Style},
        time::Span,
    },
};
use serde_json::json;

use super::{backup_key, how_to_deploy};
use crate::cluster_dir::{
    CONTEXT_FILE, ClusterDir, TERMINAL, card_keys,
    secrets::{self, Key, SEALING_PUBLIC_FILE, SECRETS, Secret},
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
    },
    /// Move the last key, or the pepper that the cluster has retired, to a file of retired keys
    Retire {
        /// The file of keys
        #[arg(value_enum)]
        secret: Secret,
        #[command(flatten)]
        backups: backup_key::RetireArgs,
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
    time_limit: Span,
    output: Output,
    env: &Env,
) -> Result<(), Failure> {
    let open = |secret: Secret| {
        let dir = ClusterDir::open_current(root)?;
        secret.read(&dir).map(|keys| (dir, keys))
    };
    match command {
        KeyCommand::New { file } => {
            let written = keys::write_key(&file, &secrets::random_key(env));
            written.map_err(|error| files::cannot_write(&file, &error))?;
            let file = file.display().to_string();
            output.print(&json!({ "file": file }), |_| {
                format!("{file} has a new key: keep a copy in another place")
            })
        }
        KeyCommand::Add { secret } => {
            let dir = ClusterDir::open_current(root)?;
            if secret.is_absent(&dir) {
                let keys = [secrets::random_key(env)];
                card_keys::add_to_bundles(&dir, &keys)?;
                let change = "its first key; make offline copies of the file. Each gateway needs \
                              card_keys in its gateway.toml, which the bundles now have, and a restart";
                return store(&dir, secret, &keys, change, output);
            }
            let mut keys = secret.read(&dir)?;
            let max = if secret == Secret::Pepper {
                2
            } else {
                KEYS_MAX
            };
            if keys.len() >= max {
                return Err(
                    Failure::usage(format!("{} has {max} keys already", secret.file()))
                        .next("retire one first"),
                );
            }
            keys.push(secrets::random_key(env));
            store(
                &dir,
                secret,
                &keys,
                "a new last key; make offline copies of the file",
                output,
            )
        }
        KeyCommand::Promote {
            secret: Secret::Pepper,
        } => Err(Failure::usage("the cluster decides which pepper is used")
            .next("run `quorate admin pepper replace`")),
        KeyCommand::Promote { secret } => {
            let (dir, mut keys) = open(secret)?;
            require_two(secret, &keys)?;
            if secret == Secret::BackupKey {
                secrets::demote_backup_key(&keys[0], &dir)?;
            }
            keys.rotate_right(1);
            store(&dir, secret, &keys, "its last key as the first", output)
        }
        KeyCommand::Retire { secret, backups } => {
            let (dir, mut keys) = open(secret)?;
            require_two(secret, &keys)?;
            if secret == Secret::BackupKey {
                backups
                    .require_unused(&keys[keys.len() - 1], &dir, env)
                    .await?;
            } else {
                backups.require_absent()?;
            }
            if secret == Secret::Pepper {
                let context = CliContext::from_file(
                    &dir.path(CONTEXT_FILE),
                    time_limit,
                    output,
                    env.clone(),
                )?;
                require_first_pepper_retired(&keys[1], &context).await?;
                keys.rotate_left(1);
            }
            let retired = secret.path(&dir).with_extension("retired");
            keep(keys.split_off(keys.len() - 1), &retired)?;
            store(
                &dir,
                secret,
                &keys,
                &format!("one key less, which is now in {}", retired.display()),
                output,
            )
        }
        KeyCommand::Sealing { file } => {
            let keys = match file {
                Some(file) => keys::read_keys(&file)?,
                None => open(Secret::SealingKeys)?.1,
            };
            let public = secrets::sealing_public(&keys[0]);
            output.print(&json!({ "sealing_key": public.trim() }), |_| public.clone())
        }
    }
}

fn require_two(secret: Secret, keys: &[Key]) -> Result<(), Failure> {
    if keys.len() < 2 {
        let (file, name) = (secret.file(), secret.argument());
        return Err(Failure::usage(format!("{file} has only one key"))
            .next(format!("`quorate pki key add {name}` adds another")));
    }
    Ok(())
}

/// A gateway that lacks a pepper of the cluster would not serve after its next start.
async fn require_first_pepper_retired(newer: &Key, context: &CliContext) -> Result<(), Failure> {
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

/// Appends keys to a file of retired ones.
fn keep(mut retired: Vec<Key>, path: &Path) -> Result<(), Failure> {
    if path.exists() {
        retired.splice(0..0, keys::read_keys(path)?);
    }
    files::replace(path, secrets::text_of(&retired).as_bytes())
}

/// `change` completes "the file has".
fn store(
    dir: &ClusterDir,
    secret: Secret,
    keys: &[Key],
    change: &str,
    output: Output,
) -> Result<(), Failure> {
    let public = dir.path(TERMINAL).join(SEALING_PUBLIC_FILE);
    if secret == Secret::SealingKeys && public.exists() {
        files::replace(&public, secrets::sealing_public(&keys[0]).as_bytes())?;
    }
    let path = secret.path(dir);
    dir.replace_everywhere(&path, secrets::text_of(keys).as_bytes())?;
    let next = how_to_deploy(dir, &format!("{SECRETS}/{}", secret.file()))?;
    let file = path.display().to_string();
    let mut result = json!({ "file": file, "keys": keys.len(), "next": next });
    let mut about = String::new();
    if secret == Secret::BackupKey {
        let names = backup_key::names(keys);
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
