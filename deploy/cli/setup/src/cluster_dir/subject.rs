//! Whom a certificate of the cluster's directory is for.

use std::{fmt, path::Path};

use quorate_client::context::{ContextFile, OperatorEntry};
use quorate_common::{exit::Failure, files::Tree};
use quorate_link::{
    Integration, IntegrationRole, Role,
    certs::{Certificate, CertificateAuthority, CertificateError, Issued, Validity},
    identity::IdentityError,
};

use super::{
    CONTEXT_FILE, ClusterDir, INTEGRATIONS, OPERATORS,
    authority::{self, TRUST_COPY},
};

/// The holder of a certificate.
pub(crate) enum Subject {
    Role(Role),
    Integration(Integration),
}

impl Subject {
    /// The name of its certificate and key, without their extensions.
    pub(crate) const fn stem(&self) -> &'static str {
        match self {
            Self::Role(role) => authority::stem_of(role),
            Self::Integration(_) => "integration",
        }
    }

    /// For an operator or a connected system, which have contexts and can be revoked: the directory of their kind, and their name.
    pub(crate) fn client(&self) -> Option<(&'static str, &str)> {
        match self {
            Self::Role(Role::Operator(operator)) => Some((OPERATORS, &operator.name)),
            Self::Integration(system) => Some((INTEGRATIONS, &system.name)),
            Self::Role(_) => None,
        }
    }

    /// Whether its `ca` file needs the revocation lists and the history. Servers enforce them, the doctor checks a console with them,
    /// and operators pass them on into backups and join tokens.
    pub(crate) fn reads_revocations(&self) -> bool {
        match self {
            Self::Role(_) => true,
            Self::Integration(system) => system.role == IntegrationRole::Console,
        }
    }

    /// A certificate with a new key.
    pub(crate) fn issue(
        &self,
        authority: &CertificateAuthority,
        validity: Validity,
    ) -> Result<Issued, CertificateError> {
        match self {
            Self::Role(role) => authority.issue_valid(role, &[], validity),
            Self::Integration(system) => authority.issue_integration(system, validity),
        }
    }

    /// Issues a certificate into `files`, with its key and the authorities. Returns it for the record.
    pub(crate) fn issue_into(
        &self,
        authority: &CertificateAuthority,
        validity: Validity,
        files: &mut Tree,
    ) -> Result<Certificate, Failure> {
        let (issued, names) = (self.issue(authority, validity)?, self.entry());
        let trusted = authority.cert_pem();
        if self.reads_revocations() {
            files.add(TRUST_COPY, trusted);
        } else {
            files.add(TRUST_COPY, authority::certificates_only(trusted));
        }
        files.add(names.cert, &issued.cert_pem);
        files.add(names.key, &issued.key_pem);
        Ok(authority::parse_new(&issued.cert_pem))
    }

    /// Adds a context for the certificate in `files`. The other keys are those of `template`.
    pub(crate) fn add_context(&self, template: &ContextFile, files: &mut Tree) {
        files.add(CONTEXT_FILE, self.context(template, &[]));
    }

    /// The text of a context beside its certificate. Without `gateways`, it has those of `template`.
    pub(crate) fn context(&self, template: &ContextFile, gateways: &[String]) -> String {
        let mut template = template.clone();
        if !gateways.is_empty() {
            template.gateways = gateways.to_vec();
        }
        authority::context_of(self.entry(), TRUST_COPY, &template)
    }

    /// The names of its certificate and key.
    pub(crate) fn entry(&self) -> OperatorEntry {
        let stem = Path::new(self.stem());
        OperatorEntry {
            cert: stem.with_extension("pem"),
            key: stem.with_extension("key"),
        }
    }
}

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Role(role) => role.fmt(f),
            Self::Integration(system) => system.fmt(f),
        }
    }
}

impl ClusterDir {
    /// Whom a certificate names in this cluster. Of a former cluster, only operators and connected systems count.
    pub(crate) fn subject_of(&self, certificate: &Certificate) -> Result<Subject, IdentityError> {
        let ids = self.former_ids.iter().chain([&self.cluster.cluster_id]);
        match ids.flat_map(|id| certificate.integration(id)).next() {
            Some(system) => Ok(Subject::Integration(system)),
            None => self.role_of(certificate).map(Subject::Role),
        }
    }
}
