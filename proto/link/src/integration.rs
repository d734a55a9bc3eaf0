//! Connected systems: software of others that may use one narrow interface of the gateways.
//!
//! Their certificates carry `quorate://<cluster>/integration/<name>/<role>`. Such a certificate grants no [`crate::Role`]: it is
//! not an operator's, and no node accepts it.

use std::fmt;

use quorate_proto::status::{ErrorReason, to_status};
use tonic::{Request, Status};

use crate::identity::{IdentityError, SCHEME, is_peer_name, peer_identity};

/// The one interface that a connected system may use.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum IntegrationRole {
    /// A console that calls on behalf of the staff who have signed in to it.
    Console,
    /// Reads the feed of sales.
    Feed,
    /// Reads the balance and the sales of one holder at a time.
    Holders,
    /// A portal that registers holders, and gives them their cards.
    Registration,
}

impl IntegrationRole {
    /// Every role.
    pub const ALL: &[Self] = &[Self::Console, Self::Feed, Self::Holders, Self::Registration];

    /// Its name in certificates.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Console => "console",
            Self::Feed => "feed",
            Self::Holders => "holders",
            Self::Registration => "registration",
        }
    }

    /// The role with this name.
    pub fn parse(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|role| role.name() == name)
    }
}

/// A connected system. Formatted as in certificates: `integration/app/holders`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct Integration {
    /// Appears in logs and metrics; see [`is_peer_name`].
    pub name: String,
    /// What it may do.
    pub role: IntegrationRole,
}

impl Integration {
    /// The system with this name and role.
    pub fn new(name: &str, role: IntegrationRole) -> Self {
        let name = name.to_owned();
        Self { name, role }
    }

    /// Its identity URI in `cluster_id`.
    pub fn uri(&self, cluster_id: &str) -> String {
        format!("{SCHEME}{cluster_id}/{self}")
    }

    /// Reads `integration/app/holders`.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let (name, role) = text.strip_prefix("integration/")?.split_once('/')?;
        let role = IntegrationRole::parse(role)?;
        is_peer_name(name).then(|| Self::new(name, role))
    }
}

impl fmt::Display for Integration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "integration/{}/{}", self.name, self.role.name())
    }
}

/// The connected system that sent this request over a [`crate::TlsServer`] connection.
///
/// # Errors
/// `ROLE_REQUIRED` if the peer presented no certificate, or not that of a connected system of this cluster.
pub fn peer_integration<T>(request: &Request<T>, cluster_id: &str) -> Result<Integration, Status> {
    let found = peer_identity(request)?.integration_in(cluster_id);
    found.cloned().map_err(|error| {
        let message = match error {
            IdentityError::UnknownRole => {
                "this call needs the certificate of a connected system".to_owned()
            }
            other => other.to_string(),
        };
        to_status(ErrorReason::RoleRequired, message, &[], None)
    })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;
    use crate::{
        Role,
        certs::{Certificate, CertificateAuthority, VALID_FOR_DEVELOPMENT},
    };

    #[test]
    fn a_system_has_a_name_and_exactly_one_role() {
        let app = Integration::new("app", IntegrationRole::Holders);
        assert_eq!(app.uri("demo"), "quorate://demo/integration/app/holders");
        assert_eq!(Integration::parse("integration/app/holders"), Some(app));
        for text in [
            "integration/app",
            "integration//feed",
            "integration/app/support",
            "integration/app/feed+holders",
            "integration/a/b/feed",
            "operator/app/feed",
        ] {
            assert_eq!(Integration::parse(text), None, "{text}");
        }
    }

    #[test]
    fn a_system_has_no_role_and_an_operator_is_no_system() {
        let authority = CertificateAuthority::new("demo").unwrap();
        let read = |pem: &str| Certificate::from_pem(pem.as_bytes()).unwrap();
        let system = Integration::new("warehouse", IntegrationRole::Feed);
        let issued = authority.issue_integration(&system, VALID_FOR_DEVELOPMENT);
        let first = read(&issued.unwrap().cert_pem);
        let renewed = authority.renew(&first, VALID_FOR_DEVELOPMENT);
        for certificate in [first, read(&renewed.unwrap())] {
            assert_eq!(certificate.integration("demo"), Ok(system.clone()));
            let foreign = certificate.integration("other");
            assert_eq!(foreign, Err(IdentityError::ForeignCluster));
            assert_eq!(certificate.role("demo"), Err(IdentityError::UnknownRole));
        }
        let operator = authority.issue(&Role::operator("kim"), &[]).unwrap();
        let found = read(&operator.cert_pem).integration("demo");
        assert_eq!(found, Err(IdentityError::UnknownRole));
    }
}
