//! Keeps an older copy of the cluster's directory from undoing what a newer one has installed.

use std::path::Path;

use clap::ValueEnum as _;
use quorate_common::{exit::Failure, keys};
use quorate_link::certs::{History, Trust};

use crate::cluster_dir::{
    authority::TRUST_COPY,
    bundle::Bundle,
    history::{self, Verb},
    secrets::{self, Secret},
};

/// The newest changes that a refusal names.
const CHANGES_SHOWN: usize = 5;

/// Whether both are from copies of one directory, or from its successors.
pub(super) fn are_related(one: &Trust, other: &Trust) -> bool {
    let (mut authorities, mut changes) = (one.authorities().iter(), one.history().changes().iter());
    authorities.any(|it| other.authorities().contains(it))
        || changes.any(|it| other.history().contains(it.id))
}

/// Refuses a bundle whose `new` trust does not descend from that which is `installed`.
pub(super) fn check(new: &Trust, installed: &Trust) -> Result<(), Failure> {
    let lacking = new.history().lacking(installed.history());
    let mut undone: Vec<_> = lacking
        .iter()
        .rev()
        .take(CHANGES_SHOWN)
        .map(|it| history::describe(it))
        .collect();
    if lacking.len() > CHANGES_SHOWN {
        undone.push(format!("{} earlier changes", lacking.len() - CHANGES_SHOWN));
    }
    // Releases before 1.1.0 have kept no history.
    if installed.history().changes().is_empty() && new.lacks_revocations_of(installed) {
        undone.push("the revocation of a certificate".to_owned());
    }
    if undone.is_empty() {
        return Ok(());
    }
    let what = format!(
        "this bundle is from an older copy of the cluster's directory, and would undo: {}",
        undone.join(", ")
    );
    if lacking.iter().any(|it| it.what == history::RECOVER) {
        return Err(Failure::usage(what).next("nothing was written. Use the directory that `quorate recover` has written. To give up the recovered cluster, move its installed files away first"));
    }
    Err(Failure::usage(what).next("nothing was written. Use the newest copy. If that is lost, or both copies were changed, fetch the installed files of a gateway and of the archiver, and name them to `quorate pki catch-up`"))
}

/// Refuses a bundle that drops an installed key from the file `name` without having retired it. The key may have no other copy.
pub(super) fn check_keys(bundle: &Bundle, name: &str, directory: &Path) -> Result<(), Failure> {
    let secret = Secret::value_variants().iter().find(|it| it.file() == name);
    // No service can use a file that cannot be read, so the bundle may correct it.
    let installed = secret.and_then(|_| keys::read_keys(&directory.join(name)).ok());
    let Some((secret, installed)) = secret.zip(installed) else {
        return Ok(());
    };
    let history = History::in_pem(bundle.files.get(TRUST_COPY).unwrap_or_default());
    let lines = || {
        bundle
            .files
            .get(name)
            .unwrap_or_default()
            .split(u8::is_ascii_whitespace)
    };
    let dropped = installed.chunks(1).filter(|key| {
        let text = secrets::text_of(key);
        !lines().any(|line| line.eq_ignore_ascii_case(text.trim().as_bytes()))
    });
    let mut names = dropped.map(|key| secret.name_of(&key[0]));
    // A diverged copy may have promoted the key after its retirement, which does not bring it back.
    let is_retired = |key: &str| {
        let mut verbs = history::of_key(&history, key).into_iter();
        verbs.rfind(|verb| *verb != Verb::Promote) == Some(Verb::Retire)
    };
    let Some(key) = names.find(|key| !is_retired(key)) else {
        return Ok(());
    };
    let what = format!(
        "this bundle drops the key {key} of {name} without having retired it, so {}",
        secret.effect_of_loss()
    );
    Err(Failure::usage(what).next("nothing was written. Use the newest copy of the directory, or name this machine's files to `quorate pki catch-up`. To give the key up, move the installed file away first"))
}
