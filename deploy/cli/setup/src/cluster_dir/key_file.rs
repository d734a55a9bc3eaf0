//! Changes one file of keys, in the directory and in every bundle that has it.
//!
//! Invariants: no key is destroyed, because one that is retired moves to a file that only the operator deletes; every change is
//! idempotent.

use std::path::PathBuf;

use quorate_common::{exit::Failure, files, keys};
use quorate_gateway::KEYS_MAX;
use quorate_link::Env;

use super::{
    ClusterDir, TERMINAL, card_keys,
    history::{KeyChange, Verb},
    secrets::{self, Key, SEALING_PUBLIC_FILE, Secret},
};

/// A cluster has its current pepper, and at most the one before.
const PEPPERS_MAX: usize = 2;

pub(crate) struct KeyFile<'d> {
    pub(crate) dir: &'d ClusterDir,
    pub(crate) secret: Secret,
    /// The first is used for everything new. Empty only for the card keys of a release that had none.
    pub(crate) keys: Vec<Key>,
    /// Oldest first.
    pub(crate) retired: Vec<Key>,
}

impl<'d> KeyFile<'d> {
    pub(crate) fn open(dir: &'d ClusterDir, secret: Secret) -> Result<Self, Failure> {
        let keys = if secret.is_absent(dir) {
            Vec::new()
        } else {
            secret.read(dir)?
        };
        let mut file = Self {
            dir,
            secret,
            keys,
            retired: Vec::new(),
        };
        if file.retired_path().exists() {
            file.retired = keys::read_keys(&file.retired_path())?;
            // An interrupted change leaves a key in both files.
            file.retired.retain(|key| !file.keys.contains(key));
        }
        Ok(file)
    }

    pub(crate) fn retired_path(&self) -> PathBuf {
        self.secret.path(self.dir).with_extension("retired")
    }

    /// In the order of the file.
    pub(crate) fn names(&self) -> Vec<String> {
        self.keys
            .iter()
            .map(|key| self.secret.name_of(key))
            .collect()
    }

    /// Fails if no key can be added.
    pub(crate) fn require_room(&self) -> Result<(), Failure> {
        let max = if self.secret == Secret::Pepper {
            PEPPERS_MAX
        } else {
            KEYS_MAX
        };
        if self.keys.len() >= max {
            return Err(
                Failure::usage(format!("{} has {max} keys already", self.secret.file()))
                    .next("retire one first"),
            );
        }
        Ok(())
    }

    /// Makes a change, stores it, and records it in the history.
    pub(crate) fn change(&mut self, verb: Verb, key: &Key, env: &Env) -> Result<(), Failure> {
        let (secret, name, trust) = (
            self.secret,
            &self.secret.name_of(key),
            self.dir.trust_if_any()?,
        );
        self.apply(verb, key);
        self.store()?;
        let what = KeyChange { verb, secret, name }.to_string();
        trust.map_or(Ok(()), |trust| self.dir.commit(trust, &what, env))
    }

    /// Makes a change in memory. A promotion brings no retired key back.
    pub(crate) fn apply(&mut self, verb: Verb, key: &Key) {
        match (verb, self.keys.iter().position(|it| it == key)) {
            (Verb::Add, None) => {
                let was_retired = self.retired.contains(key);
                self.retired.retain(|it| it != key);
                // Of two peppers, the older one is the first.
                let at = if was_retired && self.secret == Secret::Pepper {
                    0
                } else {
                    self.keys.len()
                };
                self.keys.insert(at, key.clone());
            }
            (Verb::Promote, Some(at)) => self.keys[..=at].rotate_right(1),
            (Verb::Retire, Some(at)) => self.retired.push(self.keys.remove(at)),
            _ => {}
        }
    }

    /// Writes both files. It must have a key.
    pub(crate) fn store(&self) -> Result<(), Failure> {
        let (dir, first, before) = (self.dir, &self.keys[0], Self::open(self.dir, self.secret)?);
        let public = dir.path(TERMINAL).join(SEALING_PUBLIC_FILE);
        match self.secret {
            Secret::CardKeys if before.keys.is_empty() => {
                card_keys::add_to_bundles(dir, &self.keys)?
            }
            Secret::BackupKey if before.keys[0] != *first => {
                secrets::demote_backup_key(&before.keys[0], dir)?
            }
            Secret::SealingKeys if public.exists() => {
                files::replace(&public, secrets::sealing_public(first).as_bytes())?
            }
            _ => {}
        }
        // A key that is taken back stays among the retired ones, so that no crash leaves it in neither file.
        let taken_back = before
            .retired
            .iter()
            .filter(|key| !self.retired.contains(key));
        let retired: Vec<_> = taken_back.chain(&self.retired).cloned().collect();
        if !retired.is_empty() {
            files::replace(&self.retired_path(), secrets::text_of(&retired).as_bytes())?;
        }
        dir.replace_everywhere(
            &self.secret.path(dir),
            secrets::text_of(&self.keys).as_bytes(),
        )
    }
}
