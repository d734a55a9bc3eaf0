//! Gives roles to an operator whose certificate names none, as those of release 2891c27.

use std::collections::BTreeSet;

use rcgen::SubjectPublicKeyInfo;
use rustls::pki_types::{CertificateDer, pem::PemObject as _};

use super::{Certificate, CertificateAuthority, CertificateError, History, VALID_FOR_DEVELOPMENT};
use crate::{
    identity::{Role, operator_without_roles},
    operator::{Operator, OperatorRole},
};

/// Why no certificate with roles was issued.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ReissueError {
    /// It is not a certificate, is not an operator's, or has roles already.
    #[error("not the certificate of an operator without roles")]
    NotNeeded,
    /// Anybody could have made it.
    #[error("no authority of the cluster has signed the certificate, or its name is revoked")]
    Untrusted,
    /// The key of the authority cannot be used, or signing failed.
    #[error(transparent)]
    Issue(#[from] CertificateError),
}

/// A certificate with roles.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Reissued {
    /// Its holder.
    pub operator: Operator,
    /// The certificate. The private key is that of the old one.
    pub cert_pem: String,
}

/// Issues a certificate with the cluster, name, public key and validity of `old_pem`, and with these roles. `ca_pem` has the
/// trusted authorities, and `ca_key_pem` the key of one of them.
///
/// # Errors
/// See [`ReissueError`].
pub fn with_roles(
    old_pem: &[u8],
    roles: BTreeSet<OperatorRole>,
    ca_pem: &str,
    ca_key_pem: &str,
) -> Result<Reissued, ReissueError> {
    let certificate = Certificate::from_pem(old_pem).map_err(|_| ReissueError::NotNeeded)?;
    let (cluster_id, name) =
        operator_without_roles(&certificate.der).ok_or(ReissueError::NotNeeded)?;
    let old = certificate.parsed();
    // The new certificate would count as issued after the revocation.
    let is_revoked = !History::in_pem(ca_pem.as_bytes())
        .revocations_of(&name)
        .is_empty();
    let mut authorities = CertificateDer::pem_slice_iter(ca_pem.as_bytes()).flatten();
    if is_revoked || !authorities.any(|authority| certificate.is_signed_by(&authority)) {
        return Err(ReissueError::Untrusted);
    }
    let authority = CertificateAuthority::from_pem(&cluster_id, ca_pem, ca_key_pem)?;
    let operator = Operator { name, roles };
    let mut params = authority.params_for(
        &Role::Operator(operator.clone()),
        &[],
        VALID_FOR_DEVELOPMENT,
    )?;
    params.not_before = old.validity().not_before.to_datetime();
    params.not_after = old.validity().not_after.to_datetime();
    let key = SubjectPublicKeyInfo::from_der(old.public_key().raw);
    let signed = key.and_then(|key| params.signed_by(&key, &authority.issuer));
    Ok(Reissued {
        operator,
        cert_pem: signed.map_err(CertificateError::from)?.pem(),
    })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use rcgen::{KeyPair, SanType};

    use x509_parser::parse_x509_certificate;

    use super::*;
    use crate::identity::{IdentityError, role_of};

    fn without_roles(authority: &CertificateAuthority) -> String {
        let mut params = super::super::params("operator/night", ((2026, 1, 1), (2027, 3, 4)));
        params.subject_alt_names = vec![SanType::URI(
            "quorate://demo/operator/night".try_into().unwrap(),
        )];
        params
            .signed_by(&KeyPair::generate().unwrap(), &authority.issuer)
            .unwrap()
            .pem()
    }

    fn reissue(old: &str, authority: &CertificateAuthority) -> Result<Reissued, ReissueError> {
        let roles = [OperatorRole::Auditor].into();
        with_roles(
            old.as_bytes(),
            roles,
            authority.cert_pem(),
            &authority.key_pem(),
        )
    }

    #[test]
    fn the_new_certificate_differs_only_by_its_roles() {
        let authority = CertificateAuthority::new("demo").unwrap();
        let old = without_roles(&authority);
        let new = reissue(&old, &authority).unwrap();
        assert_eq!(new.operator.to_string(), "night/auditor");
        let [old, der] = [&old, &new.cert_pem]
            .map(|pem| CertificateDer::from_pem_slice(pem.as_bytes()).unwrap());
        assert_eq!(role_of(&old, "demo"), Err(IdentityError::UnknownRole));
        assert_eq!(role_of(&der, "demo"), Ok(Role::Operator(new.operator)));
        let [old, new] = [&old, &der].map(|der| parse_x509_certificate(der).unwrap().1);
        assert_eq!(old.public_key(), new.public_key());
        assert_eq!(old.validity(), new.validity());
    }

    #[test]
    fn a_certificate_of_another_authority_gets_no_roles() {
        let [authority, other] = [(); 2].map(|()| CertificateAuthority::new("demo").unwrap());
        let refused = reissue(&without_roles(&other), &authority);
        assert!(
            matches!(refused, Err(ReissueError::Untrusted)),
            "{refused:?}"
        );
    }

    #[test]
    fn a_certificate_with_roles_gets_no_others() {
        let authority = CertificateAuthority::new("demo").unwrap();
        for role in [Role::operator("night"), Role::Gateway("a".into())] {
            let refused = reissue(&authority.issue(&role, &[]).unwrap().cert_pem, &authority);
            assert!(
                matches!(refused, Err(ReissueError::NotNeeded)),
                "{refused:?}"
            );
        }
    }
}
