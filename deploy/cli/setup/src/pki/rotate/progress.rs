//! The record of the rotations that are under way.

use std::collections::BTreeMap;

use clap::ValueEnum as _;
use jiff::Timestamp;
use quorate_common::{exit::Failure, files};
use quorate_link::certs::Change;
use serde::{Deserialize, Serialize};

use super::steps::Kind;
use crate::{
    cluster_dir::{
        ClusterDir,
        authority::{KEY_FILE, OLD_KEY_FILE},
        history::KeyChange,
        key_file::KeyFile,
        secrets::{Key, Secret},
    },
    config,
};

/// It is among the secrets, so that a recovery carries it over.
const STATE_FILE: &str = "secrets/rotations.toml";

/// How far one rotation has come.
#[derive(Clone, Deserialize, Serialize)]
pub(super) struct Progress {
    pub(super) steps_done: usize,
    /// When the last of them ended.
    pub(super) since: Timestamp,
    /// The names of the keys that it replaces.
    pub(super) old_keys: Vec<String>,
    pub(super) is_stolen: bool,
    /// Its new authority or pepper was stolen too. There is no room for a third, so a second rotation follows.
    pub(super) is_repeated: bool,
}

impl Progress {
    /// A second pepper or authority is the new one of a rotation that has begun, perhaps step by step.
    pub(super) fn new(
        kind: Kind,
        is_stolen: bool,
        since: Timestamp,
        dir: &ClusterDir,
    ) -> Result<Self, Failure> {
        let mut old_keys = Vec::new();
        if let Some(secret) = kind.secret() {
            old_keys.extend(secret.read(dir)?.iter().map(|key| secret.name_of(key)));
        }
        let has_begun = match kind {
            Kind::Pepper => !old_keys.split_off(1).is_empty(),
            Kind::Authority => has_two_authorities(dir)?,
            _ => false,
        };
        Ok(Self {
            steps_done: 0,
            since,
            old_keys,
            is_stolen,
            is_repeated: is_stolen && has_begun,
        })
    }

    pub(super) fn new_key(&self, file: &KeyFile<'_>) -> Result<Key, Failure> {
        let new = file
            .keys
            .iter()
            .find(|key| !self.old_keys.contains(&file.secret.name_of(key)));
        new.cloned().ok_or_else(|| changed_by_hand(file))
    }
}

pub(super) fn changed_by_hand(file: &KeyFile<'_>) -> Failure {
    let what = format!(
        "{} has gone back to its old key since this rotation began",
        file.secret.file()
    );
    Failure::unexpected(what).next(format!(
        "delete [{}] and its lines from {}, and begin again",
        file.secret,
        file.dir.path(STATE_FILE).display()
    ))
}

/// An interrupted `authority add` leaves the same key in both files.
pub(super) fn has_two_authorities(dir: &ClusterDir) -> Result<bool, Failure> {
    Ok(dir.path(OLD_KEY_FILE).exists()
        && dir.authority(OLD_KEY_FILE)?.key_pem() != dir.authority(KEY_FILE)?.key_pem())
}

pub(super) fn load(dir: &ClusterDir) -> Result<BTreeMap<Kind, Progress>, Failure> {
    Ok(config::load_if_exists(&dir.path(STATE_FILE))?.unwrap_or_default())
}

pub(super) fn store(under_way: &BTreeMap<Kind, Progress>, dir: &ClusterDir) -> Result<(), Failure> {
    let keys = toml::to_string(under_way).expect("it has only texts and numbers");
    files::replace(
        &dir.path(STATE_FILE),
        format!("# For `quorate pki rotate`.\n\n{keys}").as_bytes(),
    )
}

/// Forgets the rotations that another copy has taken further. Their steps would change nothing.
pub(in crate::pki) fn forget_overtaken(missed: &[Change], dir: &ClusterDir) -> Result<(), Failure> {
    let is_changed = |secret: Secret| {
        missed
            .iter()
            .filter_map(KeyChange::of)
            .any(|it| it.secret == secret)
    };
    let (overtaken, others): (BTreeMap<_, _>, _) =
        load(dir)?.into_iter().partition(|(kind, _)| match kind {
            Kind::Authority => missed.iter().any(Change::is_of_authorities),
            _ => kind.secret().is_some_and(is_changed),
        });
    if !overtaken.is_empty() {
        store(&others, dir)?;
    }
    Ok(())
}

/// A warning for each kind that has an old and a new secret, although no rotation of it is under way. Another copy, a lost cluster or
/// single steps have begun one.
pub(in crate::pki) fn unfinished(dir: &ClusterDir) -> Result<Vec<String>, Failure> {
    let (under_way, mut warnings) = (load(dir)?, Vec::new());
    for kind in Kind::value_variants() {
        let has_several = match kind.secret() {
            Some(secret) => secret.path(dir).exists() && secret.read(dir)?.len() > 1,
            None => *kind == Kind::Authority && has_two_authorities(dir)?,
        };
        if has_several && !under_way.contains_key(kind) {
            warnings.push(format!(
                "an earlier rotation of {kind} was not finished, so the old one is still accepted; `{}` begins anew, and retires it in the end",
                dir.command(&format!("pki rotate {kind}"))
            ));
        }
    }
    Ok(warnings)
}
