//! The changes that `quorate pki` has made in a cluster's directory, in order.
//!
//! They are comment lines in the `ca` file, which rustls and OpenSSL skip. So they travel with the revocation lists: to every server,
//! into the archive, and through a recovery. Every operator gets that file too, so it has only hashes of names.
//!
//! Invariant: a history that has a change also has all that came before it, unless an operator has abandoned those.

use data_encoding::HEXLOWER;
use quorate_proto::{
    admin::TrustStatus,
    trust::{ChangeId, TrustMark},
};
use sha2::{Digest as _, Sha256};

use super::Certificate;

const LINE_START: &str = "# quorate change ";

/// The changes of one directory, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct History(Vec<Change>);

/// One line of a history.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Change {
    /// Unique among all copies of the directory.
    pub id: ChangeId,
    /// By the clock of the operator's machine, Unix milliseconds. It is only shown.
    pub at_ms: i64,
    /// A verb and its object, such as `retire card-keys 5d41c0a7be29f318`.
    pub what: String,
}

impl Change {
    /// A change with these fields.
    pub fn new(id: ChangeId, at_ms: i64, what: String) -> Self {
        Self { id, at_ms, what }
    }

    /// The [`Self::what`] that revokes all certificates which were issued under a name before.
    pub fn revoking(name: &str) -> String {
        format!(
            "revoke name {}",
            HEXLOWER.encode(&Sha256::digest(name)[..8])
        )
    }

    /// Whether it adds or retires an authority.
    pub fn is_of_authorities(&self) -> bool {
        self.what.ends_with(" authority")
    }

    pub(super) fn is_revocation(&self) -> bool {
        self.what.starts_with("revoke ")
    }

    fn parse(line: &str) -> Option<Self> {
        let line = line.trim_start_matches('\u{feff}').trim();
        let mut parts = line.strip_prefix(LINE_START)?.splitn(3, ' ');
        Some(Self {
            id: parts.next()?.parse().ok()?,
            at_ms: parts.next()?.parse().ok()?,
            what: parts.next()?.to_owned(),
        })
    }
}

impl History {
    /// The history in a `ca` file. Files of releases before 1.1.0 have an empty one.
    pub fn in_pem(pem: &[u8]) -> Self {
        let mut history = Self::default();
        String::from_utf8_lossy(pem)
            .lines()
            .filter_map(Change::parse)
            .for_each(|it| history.push(it));
        history
    }

    /// Oldest first.
    pub fn changes(&self) -> &[Change] {
        &self.0
    }

    /// Whether it has the change with this id.
    pub fn contains(&self, id: ChangeId) -> bool {
        self.0.iter().any(|it| it.id == id)
    }

    /// The changes of `other` that it lacks: none if it descends from `other`.
    pub fn lacking<'o>(&self, other: &'o Self) -> Vec<&'o Change> {
        let descends = other.0.last().is_none_or(|last| self.contains(last.id));
        other
            .0
            .iter()
            .filter(|it| !descends && !self.contains(it.id))
            .collect()
    }

    /// Its end, for the cluster to remember. `None`: it is empty.
    pub fn mark(&self) -> Option<TrustMark> {
        let of_authorities = self.0.iter().rfind(|it| it.is_of_authorities());
        Some(TrustMark::new(
            self.0.last()?.id,
            of_authorities.map(|it| it.id),
        ))
    }

    /// What a server with this history reports, if it should have the change `needed`.
    pub fn status(&self, needed: Option<ChangeId>) -> TrustStatus {
        let text = |id: Option<ChangeId>| id.map(|id| id.to_string()).unwrap_or_default();
        TrustStatus {
            last_change: text(self.0.last().map(|it| it.id)),
            missing_change: text(needed.filter(|id| !self.contains(*id))),
            ..TrustStatus::default()
        }
    }

    /// The revocations of a name. A new certificate lists them, which tells it from all that they cover. A date would not: an older copy
    /// of the directory can renew a revoked certificate at any time.
    pub(super) fn revocations_of(&self, name: &str) -> Vec<String> {
        let what = Change::revoking(name);
        self.0
            .iter()
            .filter(|it| it.what == what)
            .map(|it| it.id.to_string())
            .collect()
    }

    /// Whether the certificate's name has a revocation that its issuer did not know.
    pub(crate) fn revokes(&self, certificate: &Certificate) -> bool {
        let revocations =
            revocable_name(&certificate.holder()).map(|name| self.revocations_of(name));
        revocations
            .iter()
            .flatten()
            .any(|id| !certificate.is_issued_after(id))
    }

    /// Appends a change, unless it has it.
    pub(super) fn push(&mut self, change: Change) {
        if !self.contains(change.id) {
            self.0.push(change);
        }
    }

    pub(super) fn lines(&self) -> impl Iterator<Item = String> {
        self.0
            .iter()
            .map(|Change { id, at_ms, what }| format!("{LINE_START}{id} {at_ms} {what}\n"))
    }
}

/// The name in an identity such as `national/operator/night/auditor`. `None`: it is that of a server.
pub(super) fn revocable_name(identity: &str) -> Option<&str> {
    let mut parts = identity.split('/').skip(1);
    parts
        .next()
        .filter(|kind| ["operator", "integration"].contains(kind))?;
    parts.next()
}
