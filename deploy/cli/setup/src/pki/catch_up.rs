//! `quorate pki catch-up`: repeats in an older copy of the directory what a lost or diverged copy has done.
//!
//! Invariants: every revocation of either side holds afterwards; the history is written last, so an interrupted run can be repeated.

use std::path::{Path, PathBuf};

use clap::{Args, ValueEnum as _};
use quorate_common::{
    exit::Failure,
    hazard::{self, Hazard},
    keys,
    ui::output::{Output, Style, counted},
};
use quorate_link::{
    Env,
    certs::{Change, History, Trust},
};
use quorate_proto::trust::ChangeId;
use serde_json::json;

use super::{authority, how_to_deploy, issue, rotate::progress};
use crate::cluster_dir::{
    ClusterDir,
    authority::{TRUST_COPY, TRUST_FILE, read_trust},
    history::{self, KeyChange, Verb},
    key_file::KeyFile,
    secrets::{self, Key, SECRETS, Secret},
};

const OLD_AUTHORITY_EFFECT: &str = "the authority was changed, and only the newer directory has its key. This copy goes back to its own authorities, even to one that was retired. All terminals and operators must then trust those, and all machines must be installed at once";

#[derive(Args, Debug)]
pub(super) struct CatchUpArgs {
    /// Copies of /etc/quorate from a gateway's machine and from the archiver's, or another copy of the cluster's directory
    #[arg(value_name = "SOURCE", required_unless_present = "abandon")]
    sources: Vec<PathBuf>,

    /// Go on although no source has a key that was added, and give up what needs it
    #[arg(long)]
    accept_missing_keys: bool,

    /// Go on although the authority was changed since, and trust this copy's authorities again, even a retired one
    #[arg(long)]
    accept_old_authority: bool,

    /// If no newer file is left: give up the change that `quorate admin status` misses, and all that have led to it; can be repeated
    #[arg(long, value_name = "CHANGE")]
    abandon: Vec<ChangeId>,
}

pub(super) fn run(
    args: &CatchUpArgs,
    dir: &ClusterDir,
    output: Output,
    env: &Env,
) -> Result<(), Failure> {
    let (mut trust, authorities) = (dir.trust()?, dir.authorities()?);
    let known = trust.history().changes().len();
    let mut has_finished_authority = false;
    for source in &args.sources {
        let other = trust_in(source, &trust)?;
        has_finished_authority |= authorities.len() > 1
            && matches!(other.authorities(), [only] if authorities[0].has_issued(only));
        other
            .history()
            .changes()
            .iter()
            .for_each(|it| trust.record(it.clone()));
        let merged = trust.merge_revocations(&other, &authorities, env.unix_ms());
        merged.map_err(|error| Failure::usage(format!("{}: {error}", source.display())))?;
    }
    let missed = trust.history().changes()[known..].to_vec();
    let (mut files, mut warnings) = (Vec::new(), Vec::new());
    for secret in Secret::value_variants()
        .iter()
        .filter(|it| it.path(dir).exists() || it.is_absent(dir))
    {
        let mut file = KeyFile::open(dir, *secret)?;
        warnings.extend(repeat(
            &missed,
            &mut file,
            keys_in(&args.sources, *secret)?,
            &trust,
            env,
        ));
        files.push(file);
    }
    let lost_keys = warnings.iter().map(|effect| {
        Hazard::new(effect, "--accept-missing-keys", args.accept_missing_keys)
            .remedy("name the files of a gateway and of the archiver as sources")
    });
    let has_new_authority = missed.iter().any(|it| it.what == history::ADD_AUTHORITY);
    let old_authority = has_new_authority.then(|| {
        Hazard::new(
            OLD_AUTHORITY_EFFECT,
            "--accept-old-authority",
            args.accept_old_authority,
        )
    });
    hazard::confirm(lost_keys.chain(old_authority))?;
    warnings.extend(has_new_authority.then(|| OLD_AUTHORITY_EFFECT.to_owned()));
    progress::forget_overtaken(&missed, dir)?;
    let mut next = how_to_deploy(dir, TRUST_FILE)?;
    if has_finished_authority {
        trust = retire_old_authority(&trust, dir, env)?;
    } else if missed.iter().any(|it| it.what == history::RENEW) {
        next = format!(
            "run `{}`, which also deploys: this copy has older certificates than the machines",
            dir.command("pki rotate certificates")
        );
    }
    for id in &args.abandon {
        trust.record(Change::new(*id, env.unix_ms(), "abandoned".to_owned()));
        warnings.push(format!("the changes up to {id} are lost: revoke again whomever you have revoked since this copy was made"));
    }
    files
        .iter()
        .filter(|it| !it.keys.is_empty())
        .try_for_each(KeyFile::store)?;
    dir.commit(trust, "catch up", env)?;

    warnings.extend(progress::unfinished(dir)?);
    let changes = Vec::from_iter(missed.iter().map(history::describe));
    output.print(&json!({ "changes": changes, "warnings": warnings, "next": next }), |painter| {
        let mut text = painter.paint(Style::Good, &format!("this copy has caught up with {}", counted(changes.len(), "change")));
        text.extend(changes.iter().map(|it| format!("\n  {it}")));
        text.extend(warnings.iter().map(|it| format!("\nwarning: {it}")));
        format!("{text}\nEdits of configuration files and added machines are not taken over: compare those yourself. Next, {next}.")
    })
}

/// Ends the replacement of the authority, as the other copy has done. Returns what follows from `merged`.
fn retire_old_authority(merged: &Trust, dir: &ClusterDir, env: &Env) -> Result<Trust, Failure> {
    // The revocations come first, so that no revoked certificate is renewed.
    let mut own = dir.trust()?;
    own.merge_revocations(merged, &dir.authorities()?, env.unix_ms())
        .map_err(|error| Failure::unexpected(error.to_string()))?;
    dir.commit(own, "take over revocations", env)?;
    // The other copy may have replaced the keys of the certificates, because they were stolen.
    issue::renew_all(true, dir, env)?;
    authority::retire(dir, env)?;
    let mut own = dir.trust()?;
    merged
        .history()
        .changes()
        .iter()
        .for_each(|it| own.record(it.clone()));
    Ok(own)
}

/// Repeats the missed changes of one file in memory, with the keys that were `found`. Returns a sentence for each key that is lost.
fn repeat(
    missed: &[Change],
    file: &mut KeyFile<'_>,
    mut found: Vec<Key>,
    merged: &Trust,
    env: &Env,
) -> Vec<String> {
    let (secret, had_keys) = (file.secret, !file.keys.is_empty());
    let mut lost = repeat_unrecorded(file, &found, merged.history());
    found.extend(file.keys.iter().chain(&file.retired).cloned());
    for KeyChange { verb, name, .. } in missed
        .iter()
        .filter_map(KeyChange::of)
        .filter(|it| it.secret == secret)
    {
        match found.iter().find(|key| secret.name_of(key) == name) {
            Some(key) => file.apply(verb, key),
            None if verb != Verb::Add || history::is_retired(merged.history(), name) => {}
            None => lost.push(format!(
                "no source has the key {name} of {}, so {}",
                secret.file(),
                secret.effect_of_loss()
            )),
        }
    }
    if had_keys && file.keys.is_empty() {
        lost.push(format!(
            "no key of {} is left, so it gets a new one",
            secret.file()
        ));
        file.keys.push(secrets::random_key(env));
    }
    lost
}

/// Releases before 1.1.0 have changed keys without a record, so only the keys that were `found` show what they did. Returns a sentence
/// for each key that this retires.
fn repeat_unrecorded(file: &mut KeyFile<'_>, found: &[Key], history: &History) -> Vec<String> {
    let secret = file.secret;
    let verbs = |key: &Key| history::of_key(history, &secret.name_of(key));
    let mut older = found.to_vec();
    older.retain(|key| !file.retired.contains(key) && verbs(key).first() != Some(&Verb::Add));
    older.iter().for_each(|key| file.apply(Verb::Add, key));
    let is_promoted = |key: &Key| verbs(key).contains(&Verb::Promote);
    if let Some(used) = older.iter().find(|key| !is_promoted(key))
        && !is_promoted(&file.keys[0])
    {
        file.apply(Verb::Promote, used);
    }
    let mut gone = file.keys.clone();
    gone.retain(|key| !found.is_empty() && !found.contains(key) && verbs(key).is_empty());
    let retire = |key: &Key| {
        file.apply(Verb::Retire, key);
        format!(
            "no source has the key {} of {}, so a release before 1.1.0 has probably retired it, perhaps after a theft. Once this copy retires it too, {}",
            secret.name_of(key),
            secret.file(),
            secret.effect_of_loss()
        )
    };
    gone.iter().map(retire).collect()
}

/// The `ca.pem` of a bundle or of a cluster's directory, if it is related to `own`.
fn trust_in(source: &Path, own: &Trust) -> Result<Trust, Failure> {
    let path = Some(source.join(TRUST_FILE))
        .filter(|it| it.exists())
        .unwrap_or_else(|| source.join(TRUST_COPY));
    let other = read_trust(&path)?;
    // After a change of the authority, only the history can show it. That stops for the operator's decision anyway.
    let has_changed = other
        .history()
        .changes()
        .iter()
        .any(Change::is_of_authorities);
    if !has_changed
        && !other
            .authorities()
            .iter()
            .any(|it| own.authorities().contains(it))
    {
        return Err(Failure::usage(format!(
            "{} shares no authority with this directory: is it of another cluster?",
            path.display()
        )));
    }
    Ok(other)
}

fn keys_in(sources: &[PathBuf], secret: Secret) -> Result<Vec<Key>, Failure> {
    let paths = sources
        .iter()
        .flat_map(|it| [it.join(secret.file()), it.join(SECRETS).join(secret.file())]);
    let mut found = Vec::new();
    for path in paths.filter(|it| it.exists()) {
        found.extend(keys::read_keys(&path)?);
    }
    Ok(found)
}
