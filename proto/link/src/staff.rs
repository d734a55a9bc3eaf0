//! Staff: people who have signed in to a console, and have no certificate of their own.
//!
//! The console states the person and their roles with each call. A gateway believes that only of a certificate with the role
//! `console`. Invariants: no [`Staff`] has the role `cluster`, and none has the name of a certificate.

use std::collections::BTreeSet;

use data_encoding::HEXLOWER;
use sha2::{Digest as _, Sha256};
use tonic::{Request, metadata::MetadataValue};

use crate::{
    limits::STAFF_NAME_BYTES_MAX,
    operator::{Operator, OperatorRole},
};

/// Its value is `auditor+support/kim@example.org`, in UTF-8. The roles are first, because a name may have a slash.
const HEADER: &str = "quorate-staff-bin";

/// Its value is the hash of the account.
const ACCOUNT_HEADER: &str = "quorate-staff-account-bin";

/// The name of a certificate cannot have its colon.
const PREFIX: &str = "staff:";

/// A person who has signed in, with at least one role.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Staff {
    name: String,
    account: Option<[u8; 16]>,
    roles: BTreeSet<OperatorRole>,
}

/// Why a name and roles describe no member of staff.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum StaffError {
    /// The name is empty or too long, or has a character that could hide what it says.
    #[error(
        "a person's name has 1 to {STAFF_NAME_BYTES_MAX} bytes of letters, digits and ASCII punctuation"
    )]
    Name,
    /// There is no role, or one that does not exist.
    #[error("a person needs one or more of the roles auditor, registrar, rule-maker and support")]
    Roles,
    /// One of the roles is `cluster`.
    #[error("only an operator's own certificate has the role cluster")]
    Cluster,
}

impl Staff {
    /// The person whom the organisation calls `name`.
    ///
    /// # Errors
    /// See [`StaffError`].
    pub fn new(name: &str, roles: BTreeSet<OperatorRole>) -> Result<Self, StaffError> {
        let is_plain = |it: char| it.is_ascii_graphic() || it.is_alphanumeric();
        if !(1..=STAFF_NAME_BYTES_MAX).contains(&name.len()) || !name.chars().all(is_plain) {
            return Err(StaffError::Name);
        }
        if roles.is_empty() {
            return Err(StaffError::Roles);
        }
        if roles.contains(&OperatorRole::Cluster) {
            return Err(StaffError::Cluster);
        }
        let name = name.to_owned();
        Ok(Self {
            name,
            account: None,
            roles,
        })
    }

    /// The same person, as the one whom this provider identifies by `subject`.
    #[must_use]
    pub fn with_account(self, issuer: &str, subject: &str) -> Self {
        let account = Sha256::digest(format!("{issuer} {subject}"))
            .first_chunk()
            .copied();
        Self { account, ..self }
    }

    /// A hash of their provider and subject, which stays the same when their name changes.
    pub fn account(&self) -> Option<String> {
        self.account.map(|it| HEXLOWER.encode(&it))
    }

    /// What the organisation calls them.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// As permissions and the audit log see them. The name is `staff:kim@example.org`.
    pub fn to_operator(&self) -> Operator {
        Operator {
            name: format!("{PREFIX}{}", self.name),
            roles: self.roles.clone(),
        }
    }

    /// Says in a request that it is made on their behalf.
    pub fn state_in<T>(&self, request: &mut Request<T>) {
        let roles: Vec<_> = self.roles.iter().map(|role| role.name()).collect();
        let text = format!("{}/{}", roles.join("+"), self.name);
        let value = MetadataValue::from_bytes(text.as_bytes());
        request.metadata_mut().insert_bin(HEADER, value);
        if let Some(account) = &self.account {
            request
                .metadata_mut()
                .insert_bin(ACCOUNT_HEADER, MetadataValue::from_bytes(account));
        }
    }

    /// The person whom a request states, if any. The caller checks who has sent it.
    ///
    /// # Errors
    /// See [`StaffError`].
    pub fn stated_in<T>(request: &Request<T>) -> Result<Option<Self>, StaffError> {
        let Some(value) = request.metadata().get_bin(HEADER) else {
            return Ok(None);
        };
        let bytes = value.to_bytes().map_err(|_| StaffError::Name)?;
        let text = str::from_utf8(&bytes).map_err(|_| StaffError::Name)?;
        let (roles, name) = text.split_once('/').ok_or(StaffError::Name)?;
        let roles: Option<_> = roles.split('+').map(OperatorRole::parse).collect();
        let account = request.metadata().get_bin(ACCOUNT_HEADER);
        let account = account.and_then(|it| it.to_bytes().ok()?.first_chunk().copied());
        Ok(Some(Self {
            account,
            ..Self::new(name, roles.ok_or(StaffError::Roles)?)?
        }))
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;
    use crate::{
        OperatorRole::{Auditor, Support},
        identity::is_peer_name,
    };

    #[test]
    fn a_person_arrives_as_stated_and_never_under_the_name_of_a_certificate() {
        for name in ["first", "desk@example.org", "상담원", "a/cluster+b"] {
            let person = Staff::new(name, [Auditor, Support].into()).unwrap();
            let mut request = Request::new(());
            assert_eq!(Staff::stated_in(&request), Ok(None));
            person.state_in(&mut request);
            assert_eq!(Staff::stated_in(&request), Ok(Some(person.clone())));
            assert!(!is_peer_name(&person.to_operator().name), "{name}");
        }
    }

    #[test]
    fn a_bad_statement_is_refused() {
        let long = format!("support/{}", "a".repeat(STAFF_NAME_BYTES_MAX + 1));
        for (text, error) in [
            ("support+cluster/desk", StaffError::Cluster),
            ("/desk", StaffError::Roles),
            ("owner/desk", StaffError::Roles),
            ("support", StaffError::Name),
            ("support/", StaffError::Name),
            ("support/a\tb", StaffError::Name),
            ("support/a b", StaffError::Name),
            ("support/a\u{202e}b", StaffError::Name),
            (&long, StaffError::Name),
        ] {
            let mut request = Request::new(());
            let value = MetadataValue::from_bytes(text.as_bytes());
            request.metadata_mut().insert_bin(HEADER, value);
            assert_eq!(Staff::stated_in(&request), Err(error), "{text}");
        }
    }
}
