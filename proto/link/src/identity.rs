//! A peer's [`Role`], read from its certificate.
//!
//! A certificate carries exactly one identity URI: `quorate://<cluster>/node/<id>`, `…/gateway/<name>`, `…/public/<name>`,
//! `…/operator/<name>/<roles>`, or that of a [connected system](crate::integration). Server certificates also carry fixed host
//! names, so that clients can verify a name that does not depend on the address they dial. TLS has verified the certificate chain before this code runs.

use std::fmt;

use quorate_proto::{
    ids::NodeId,
    status::{ErrorReason, to_status},
};
use tonic::{Request, Status};
use x509_parser::{
    extensions::GeneralName,
    prelude::{FromDer as _, X509Certificate},
};

use crate::{
    integration::Integration,
    limits::{CLUSTER_ID_BYTES_MAX, PEER_NAME_BYTES_MAX},
    operator::Operator,
    tls::PeerInfo,
};

pub(crate) const SCHEME: &str = "quorate://";

/// The name that the certificate of every gateway for terminals and operators carries. They accept no other server. The
/// certificate of a public gateway must not carry it.
pub const GATEWAY_SERVER_NAME: &str = "gateway.quorate.internal";

/// The name that every node's certificate carries, for clients that do not know the node's id yet.
pub const NODE_SERVER_NAME: &str = "node.quorate.internal";

/// The name that only this node's certificate carries.
pub fn node_server_name(node: NodeId) -> String {
    format!("node-{}.quorate.internal", node.get())
}

/// The role that a certificate grants.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Role {
    /// The node with this id.
    Node(NodeId),
    /// A gateway for terminals and operators. Its name only appears in logs and status.
    Gateway(String),
    /// A gateway that serves only the public. Nodes let it read the cluster view and the sites, and nothing else.
    PublicGateway(String),
    /// A person or tool that operates the cluster.
    Operator(Operator),
}

impl Role {
    /// An operator who may do everything.
    pub fn operator(name: &str) -> Self {
        Role::Operator(Operator::with_all_roles(name))
    }

    /// The identity URI of this role in `cluster_id`.
    pub fn uri(&self, cluster_id: &str) -> String {
        format!("{SCHEME}{cluster_id}/{self}")
    }
}

/// Formats the role as in the URI: `node/3`, `gateway/a`, `public/a`,
/// `operator/kim/auditor+support`.
impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Role::Node(id) => write!(f, "node/{}", id.get()),
            Role::Gateway(name) => write!(f, "gateway/{name}"),
            Role::PublicGateway(name) => write!(f, "public/{name}"),
            Role::Operator(operator) => write!(f, "operator/{operator}"),
        }
    }
}

/// Why a certificate grants no role in this cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum IdentityError {
    /// Not an X.509 certificate.
    #[error("the certificate cannot be parsed")]
    Malformed,
    /// No URI of our scheme.
    #[error("the certificate carries no quorate:// identity")]
    Missing,
    /// More than one URI of our scheme.
    #[error("the certificate carries more than one quorate:// identity")]
    Ambiguous,
    /// The identity belongs to another cluster.
    #[error("the certificate belongs to another cluster")]
    ForeignCluster,
    /// The part after the cluster is not `node/<id>`, `gateway/<name>`, `public/<name>` or
    /// `operator/<name>/<roles>`.
    #[error(
        "the certificate's identity names no known role; `quorate migrate operator` adds roles to an operator's that has none"
    )]
    UnknownRole,
}

/// The identity in a certificate; the cluster id is not yet checked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Identity {
    cluster_id: String,
    pub(crate) subject: Subject,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Subject {
    Role(Role),
    Integration(Integration),
}

impl Identity {
    pub(crate) fn read(certificate_der: &[u8]) -> Result<Identity, IdentityError> {
        let identity = identity_of(certificate_der)?;
        let (cluster_id, role) = identity.split_once('/').ok_or(IdentityError::UnknownRole)?;
        if !is_cluster_id(cluster_id) {
            return Err(IdentityError::ForeignCluster);
        }
        Ok(Identity {
            cluster_id: cluster_id.to_owned(),
            subject: match Integration::parse(role) {
                Some(integration) => Subject::Integration(integration),
                None => Subject::Role(parse_role(role)?),
            },
        })
    }

    pub(crate) fn into_cluster_id(self) -> String {
        self.cluster_id
    }

    pub(crate) fn role_in(&self, cluster_id: &str) -> Result<&Role, IdentityError> {
        match self.subject_in(cluster_id)? {
            Subject::Role(role) => Ok(role),
            Subject::Integration(_) => Err(IdentityError::UnknownRole),
        }
    }

    pub(crate) fn integration_in(&self, cluster_id: &str) -> Result<&Integration, IdentityError> {
        match self.subject_in(cluster_id)? {
            Subject::Integration(integration) => Ok(integration),
            Subject::Role(_) => Err(IdentityError::UnknownRole),
        }
    }

    fn subject_in(&self, cluster_id: &str) -> Result<&Subject, IdentityError> {
        if self.cluster_id == cluster_id {
            Ok(&self.subject)
        } else {
            Err(IdentityError::ForeignCluster)
        }
    }
}

/// What follows the scheme in the only identity URI of a certificate (DER).
pub(crate) fn identity_of(certificate_der: &[u8]) -> Result<String, IdentityError> {
    let (_, certificate) =
        X509Certificate::from_der(certificate_der).map_err(|_| IdentityError::Malformed)?;
    let names = certificate
        .subject_alternative_name()
        .map_err(|_| IdentityError::Malformed)?
        .ok_or(IdentityError::Missing)?;
    let mut identities = names
        .value
        .general_names
        .iter()
        .filter_map(|name| match name {
            GeneralName::URI(uri) => uri.strip_prefix(SCHEME),
            _ => None,
        });
    let identity = identities.next().ok_or(IdentityError::Missing)?;
    match identities.next() {
        None => Ok(identity.to_owned()),
        Some(_) => Err(IdentityError::Ambiguous),
    }
}

/// The cluster and the name in the certificate (DER) of an operator without roles.
pub(crate) fn operator_without_roles(certificate_der: &[u8]) -> Option<(String, String)> {
    let identity = identity_of(certificate_der).ok()?;
    let (cluster_id, name) = identity.split_once("/operator/")?;
    (is_cluster_id(cluster_id) && is_peer_name(name))
        .then(|| (cluster_id.to_owned(), name.to_owned()))
}

/// The role that a certificate (DER) gives its holder in `cluster_id`.
///
/// # Errors
/// The certificate grants no role in this cluster; see [`IdentityError`].
pub fn role_of(certificate_der: &[u8], cluster_id: &str) -> Result<Role, IdentityError> {
    let identity = Identity::read(certificate_der)?;
    identity.role_in(cluster_id).cloned()
}

/// The role of the peer that sent this request over a [`crate::TlsServer`] connection.
///
/// # Errors
/// `ROLE_REQUIRED` if the peer presented no certificate, or one that grants no role in this cluster.
pub fn peer_role<T>(request: &Request<T>, cluster_id: &str) -> Result<Role, Status> {
    match peer_identity(request)?.subject_in(cluster_id) {
        Ok(Subject::Role(role)) => Ok(role.clone()),
        Ok(Subject::Integration(system)) => Err(role_required(format!(
            "a connected system with the role `{}` may not make this call",
            system.role.name()
        ))),
        Err(error) => Err(role_required(error.to_string())),
    }
}

/// The identity in the certificate of the peer that sent this request.
pub(crate) fn peer_identity<T>(request: &Request<T>) -> Result<&Identity, Status> {
    let peer = request.extensions().get::<PeerInfo>();
    match peer.and_then(PeerInfo::identity) {
        Some(Ok(identity)) => Ok(identity),
        Some(Err(error)) => Err(role_required(error.to_string())),
        None => Err(role_required("this call needs a client certificate".into())),
    }
}

fn role_required(message: String) -> Status {
    to_status(ErrorReason::RoleRequired, message, &[], None)
}

/// Whether this is a valid cluster id: 1 to 64 ASCII letters, digits and '-'.
pub fn is_cluster_id(text: &str) -> bool {
    is_name(text, CLUSTER_ID_BYTES_MAX)
}

/// Whether this is a valid gateway or operator name: 1 to 64 ASCII letters, digits and '-'.
pub fn is_peer_name(text: &str) -> bool {
    is_name(text, PEER_NAME_BYTES_MAX)
}

fn is_name(text: &str, bytes_max: usize) -> bool {
    let allowed = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-';
    (1..=bytes_max).contains(&text.len()) && text.bytes().all(allowed)
}

fn parse_role(text: &str) -> Result<Role, IdentityError> {
    let (kind, name) = text.split_once('/').ok_or(IdentityError::UnknownRole)?;
    match kind {
        "node" => {
            let id: u64 = name.parse().map_err(|_| IdentityError::UnknownRole)?;
            // Only the canonical spelling: "+3" and "03" are not node 3.
            if id == 0 || id.to_string() != name {
                return Err(IdentityError::UnknownRole);
            }
            Ok(Role::Node(NodeId(id)))
        }
        "gateway" if is_peer_name(name) => Ok(Role::Gateway(name.to_owned())),
        "public" if is_peer_name(name) => Ok(Role::PublicGateway(name.to_owned())),
        "operator" => match Operator::parse(name) {
            Some(operator) if is_peer_name(&operator.name) => Ok(Role::Operator(operator)),
            _ => Err(IdentityError::UnknownRole),
        },
        _ => Err(IdentityError::UnknownRole),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::operator::OperatorRole;

    #[test]
    fn only_canonical_roles_parse() {
        let cases = [
            ("node/3", Ok(Role::Node(NodeId(3)))),
            ("gateway/seoul-1", Ok(Role::Gateway("seoul-1".into()))),
            ("public/web-1", Ok(Role::PublicGateway("web-1".into()))),
            (
                "operator/kim/auditor+cluster+registrar+rule-maker+support",
                Ok(Role::operator("kim")),
            ),
            (
                "operator/kim/support",
                Ok(Role::Operator(Operator {
                    name: "kim".into(),
                    roles: [OperatorRole::Support].into(),
                })),
            ),
            ("operator/kim", Err(IdentityError::UnknownRole)),
            ("operator/kim/", Err(IdentityError::UnknownRole)),
            ("operator/kim/support+king", Err(IdentityError::UnknownRole)),
            ("operator//support", Err(IdentityError::UnknownRole)),
            ("node/0", Err(IdentityError::UnknownRole)),
            ("node/03", Err(IdentityError::UnknownRole)),
            ("node/+3", Err(IdentityError::UnknownRole)),
            ("node/", Err(IdentityError::UnknownRole)),
            ("node/3/4", Err(IdentityError::UnknownRole)),
            ("gateway/", Err(IdentityError::UnknownRole)),
            ("gateway/a/b", Err(IdentityError::UnknownRole)),
            ("public/", Err(IdentityError::UnknownRole)),
            ("Operator/kim", Err(IdentityError::UnknownRole)),
            ("", Err(IdentityError::UnknownRole)),
        ];
        for (text, expected) in cases {
            assert_eq!(parse_role(text), expected, "{text:?}");
        }
    }

    #[test]
    fn a_role_formats_as_its_uri() {
        let role = Role::Operator(Operator {
            name: "kim".into(),
            roles: [OperatorRole::Support, OperatorRole::Auditor].into(),
        });
        assert_eq!(
            role.uri("demo"),
            "quorate://demo/operator/kim/auditor+support"
        );
    }

    #[test]
    fn malformed_certificates_are_rejected() {
        let not_der = b"not a certificate";
        assert_eq!(role_of(not_der, "demo"), Err(IdentityError::Malformed));
    }
}
