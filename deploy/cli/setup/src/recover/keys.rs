//! Compares the keys of the kept directory with those that the cluster had last.

use quorate_archive::key_names;
use quorate_backup_format::{KeyName, KeyNames};
use quorate_common::{exit::Failure, keys};
use quorate_proto::pepper::Peppers;

use super::{Recoverer, source::Source};
use crate::cluster_dir::{
    ClusterDir,
    secrets::{self, Key, Secret, Secrets},
};

/// The result of a comparison that lets the recovery go on.
pub(super) struct Compared {
    /// `None`: the archive does not say which keys the cluster had.
    pub(super) archived: Option<KeyNames>,
    /// What the operator has accepted or should know, each a sentence.
    pub(super) warnings: Vec<String>,
}

impl Compared {
    /// For the plan.
    pub(super) fn summary(&self) -> String {
        match (&self.archived, self.warnings.is_empty()) {
            (None, _) => "the pepper fits; the others were not compared",
            (Some(_), true) => "the directory has all that the cluster had",
            (Some(_), false) => "some are missing",
        }
        .to_owned()
    }
}

/// Refuses a directory that lacks a pepper, and one that lacks another key unless the operator accepts that.
pub(super) async fn compare(
    recoverer: &Recoverer<'_>,
    source: &Source,
    old: &ClusterDir,
) -> Result<Compared, Failure> {
    let mut present = KeyNames {
        files: Secrets::read(old)?.names(),
        trust_pem: old.trust()?.pem(),
        ..KeyNames::default()
    };
    check_peppers(source.recovery.settings().peppers, &present)?;
    let unknown = |why: String| Compared {
        archived: None,
        warnings: vec![format!("the keys were not compared: {why}")],
    };
    let archived = match key_names::last_in_line(&source.archive, source.cluster_id()).await {
        Ok(Some(archived)) => archived,
        Ok(None) => return Ok(unknown("the archive is of an earlier release".to_owned())),
        Err(error) => return Ok(unknown(error.to_string())),
    };
    // A key that the directory has retired is not missing, although the archive may not know that yet.
    for (file, names) in Secrets::read_retired(old)?.names() {
        present.files.entry(file).or_default().extend(names);
    }
    let missing = key_names::missing(&archived, &present);
    if !missing.is_empty() && !recoverer.args.accept_missing_keys {
        let what = format!(
            "the directory is older than the cluster's keys. {}",
            missing.join(". ")
        );
        return Err(Failure::usage(what).next(
            "use a newer copy of it, or take those files from a gateway's /etc/quorate. If the keys are lost, add --accept-missing-keys",
        ));
    }
    Ok(Compared {
        archived: Some(archived),
        warnings: missing,
    })
}

fn check_peppers(needed: Option<Peppers>, present: &KeyNames) -> Result<(), Failure> {
    let present = &present.files[Secret::Pepper.file()];
    let mut needed = needed.into_iter().flat_map(Peppers::names);
    match needed.find(|name| !present.contains(&name.to_string())) {
        None => Ok(()),
        Some(name) => Err(Failure::usage(format!(
            "secrets/pepper lacks the pepper {name}, without which no purchase is found"
        ))
        .next("use another copy of the directory, or add that pepper as a line; a retired one is in secrets/pepper.retired")),
    }
}

/// The keys of backups for the new directory: its own and those of --key. That of the newest backup writes, because the directory
/// may be from before its promotion, unless the directory has demoted it since.
pub(super) async fn of_backups(
    recoverer: &Recoverer<'_>,
    source: &Source,
    old: &ClusterDir,
    notes: &mut Vec<String>,
) -> Result<Vec<Key>, Failure> {
    let own = Some(Secret::BackupKey.path(old)).filter(|path| path.exists());
    let mut all = Vec::new();
    for path in own.iter().chain(&recoverer.args.key) {
        for key in keys::read_keys(path)? {
            if !all.contains(&key) {
                all.push(key);
            }
        }
    }
    let newest = source.archive.backup(None).await.map(|it| it.key).ok();
    let demoted = secrets::demoted_backup_keys(old)?;
    let newest = newest.filter(|name| !demoted.contains(&name.to_string()));
    if let Some(at @ 1..) = all.iter().position(|key| Some(KeyName::of(key)) == newest) {
        all[..=at].rotate_right(1);
        notes.push(format!(
            "the key {} is the first of {}, because it wrote the newest backup",
            KeyName::of(&all[0]),
            secrets::BACKUP_KEY_FILE
        ));
    }
    Ok(all)
}
