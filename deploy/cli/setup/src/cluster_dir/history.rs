//! Records each change of keys, certificates and revocations in the directory's [`History`], which gives its copies an order.

use std::fmt;

use clap::ValueEnum;
use jiff::Timestamp;
use quorate_common::exit::Failure;
use quorate_link::{
    Env,
    certs::{Change, History, Trust},
};
use quorate_proto::trust::ChangeId;

use super::{ClusterDir, secrets::Secret};

pub(crate) const ADD_AUTHORITY: &str = "add authority";
pub(crate) const RETIRE_AUTHORITY: &str = "retire authority";
pub(crate) const RECOVER: &str = "recover the cluster";
pub(crate) const RENEW: &str = "renew certificates";

/// What can happen to a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::Display, strum::EnumString)]
#[strum(serialize_all = "lowercase")]
pub(crate) enum Verb {
    /// Also for a retired key that is taken back.
    Add,
    Promote,
    Retire,
}

/// A change of one key.
pub(crate) struct KeyChange<'a> {
    pub(crate) verb: Verb,
    pub(crate) secret: Secret,
    pub(crate) name: &'a str,
}

impl<'a> KeyChange<'a> {
    /// `None`: it is a change of something else.
    pub(crate) fn of(change: &'a Change) -> Option<Self> {
        let mut words = change.what.split(' ');
        let (verb, secret, name) = (words.next()?, words.next()?, words.next()?);
        Some(Self {
            verb: verb.parse().ok()?,
            secret: Secret::from_str(secret, false).ok()?,
            name,
        })
    }
}

impl fmt::Display for KeyChange<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} {}", self.verb, self.secret, self.name)
    }
}

/// What has happened to the key with this name, oldest first. Nothing is known about a key of `init` or of an earlier release.
pub(crate) fn of_key(history: &History, name: &str) -> Vec<Verb> {
    let changes = history.changes().iter().filter_map(KeyChange::of);
    changes
        .filter(|it| it.name == name)
        .map(|it| it.verb)
        .collect()
}

/// Whether the last change of the key with this name has retired it.
pub(crate) fn is_retired(history: &History, name: &str) -> bool {
    of_key(history, name).ends_with(&[Verb::Retire])
}

/// A change that is made now.
pub(crate) fn new_change(what: &str, env: &Env) -> Change {
    Change::new(
        ChangeId::new(env.random_u64()),
        env.wall_time().machine_ms,
        what.to_owned(),
    )
}

/// A change with its day, for a message.
pub(crate) fn describe(change: &Change) -> String {
    let at = Timestamp::from_millisecond(change.at_ms).unwrap_or_default();
    // A revocation has only a hash of its name.
    let what = if change.what.starts_with("revoke ") {
        "revoke an operator or a connected system"
    } else {
        &change.what
    };
    format!("{what} ({})", at.strftime("%Y-%m-%d"))
}

impl ClusterDir {
    /// Ends a change whose other files are written: stores `trust` with one more line of history, also in bundles and contexts.
    pub(crate) fn commit(&self, mut trust: Trust, what: &str, env: &Env) -> Result<(), Failure> {
        trust.record(new_change(what, env));
        let trusted = trust.pem();
        self.replace_with_copies(
            &self.path(super::authority::TRUST_FILE),
            trusted.as_bytes(),
            |holder| self.trust_copy_for(holder, &trusted),
        )?;
        self.update_rehearsal_copies()
    }
}
