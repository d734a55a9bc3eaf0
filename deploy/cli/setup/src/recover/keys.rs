//! Compares the keys of the kept directory with those that the cluster had last.

use quorate_archive::key_names;
use quorate_backup_format::{KeyName, KeyNames};
use quorate_common::{exit::Failure, hazard::Hazard, keys};
use quorate_proto::pepper::Peppers;

use super::{Recoverer, source::Source};
use crate::cluster_dir::{
    ClusterDir,
    secrets::{self, Key, Secret, Secrets},
};

/// The result of a comparison.
pub(super) struct Compared {
    /// `None`: the archive does not say which keys the cluster had.
    pub(super) archived: Option<KeyNames>,
    /// What the operator has accepted or should know, each a sentence.
    pub(super) warnings: Vec<String>,
    pub(super) hazards: Vec<Hazard>,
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

/// Refuses a directory that lacks a pepper. Any other missing key is a hazard.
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
    let accept = &recoverer.args.accept;
    let unknown = |why: &str, hazards| Compared {
        hazards,
        archived: None,
        warnings: vec![format!("the keys were not compared: {why}")],
    };
    let archived = match key_names::last_in_line(&source.archive, source.cluster_id()).await {
        Ok(Some(archived)) => archived,
        Ok(None) => return Ok(unknown("the archive is of an earlier release", Vec::new())),
        Err(error) => {
            let why = error.to_string();
            return Ok(unknown(&why, accept.unknown_keys(&why)));
        }
    };
    // A key that the directory has retired is not missing, although the archive may not know that yet.
    for (file, names) in Secrets::read_retired(old)?.names() {
        present.files.entry(file).or_default().extend(names);
    }
    let missing = key_names::missing(&archived, &present);
    let hazards = missing.iter().map(|effect| {
        let remedy =
            "use a newer copy of the directory, or take those files from a gateway's /etc/quorate";
        accept.missing_keys(effect).remedy(remedy)
    });
    Ok(Compared {
        archived: Some(archived),
        hazards: hazards.collect(),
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
