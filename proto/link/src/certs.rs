//! A certificate authority: it issues, renews and revokes the certificates of one cluster.

mod certificate;
mod history;
mod reissue;
mod renew;
mod trust;

use std::{collections::BTreeSet, net::IpAddr};

use data_encoding::HEXLOWER;
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose, SanType, date_time_ymd,
};
use rustls::pki_types::{CertificateDer, pem::PemObject as _};
use sha2::{Digest as _, Sha256};
use zeroize::Zeroizing;

pub use certificate::Certificate;
pub use history::{Change, History};
pub use reissue::{ReissueError, Reissued, with_roles};
pub use trust::{Trust, TrustError};

pub use crate::identity::{GATEWAY_SERVER_NAME, NODE_SERVER_NAME, node_server_name};
use crate::{
    identity::{Role, is_cluster_id},
    integration::Integration,
    tls::TlsMaterial,
};

/// Why a certificate could not be issued.
#[derive(Debug, thiserror::Error)]
pub enum CertificateError {
    /// The cluster id is invalid; see [`is_cluster_id`].
    #[error("a cluster id is 1 to 64 ASCII letters, digits and '-'")]
    ClusterId,
    /// An additional name is neither a host name nor an IP address.
    #[error("{0:?} is neither a host name nor an IP address")]
    Name(String),
    /// The key cannot be parsed.
    #[error("not an unencrypted private key in PKCS #8, which begins with \"BEGIN PRIVATE KEY\"")]
    KeyFormat,
    /// The key belongs to none of the authorities.
    #[error("not the key of an authority that the cluster trusts")]
    ForeignKey,
    /// `rcgen` would drop a part of the authority's name.
    #[error(
        "the authority's name has a part such as DC or OU twice: issue the certificate with the tool that made the authority, or replace that (docs/operating/rotation.md)"
    )]
    RepeatedName,
    /// Generating the key or signing the certificate failed.
    #[error("cannot create the key or certificate")]
    Create(#[from] rcgen::Error),
    /// The certificate to renew has no usable identity.
    #[error(transparent)]
    Identity(#[from] crate::IdentityError),
}

/// First day (inclusive) and last day (exclusive) of validity: year, month, day, UTC.
pub type Validity = ((i32, u8, u8), (i32, u8, u8));

/// The default validity.
pub const VALID_FOR_DEVELOPMENT: Validity = ((2020, 1, 1), (2120, 1, 1));

/// The attribute `description` of X.520. Most others hold only 64 characters.
const DESCRIPTION: [u64; 4] = [2, 5, 4, 13];

/// A certificate and its private key, in PEM.
#[derive(Clone)]
pub struct Issued {
    /// The certificate.
    pub cert_pem: String,
    /// The private key, PKCS #8.
    pub key_pem: Zeroizing<String>,
}

/// Issues the certificates of one cluster.
pub struct CertificateAuthority {
    cluster_id: String,
    cert_pem: String,
    /// The certificate that belongs to the key.
    own: CertificateDer<'static>,
    issuer: Issuer<'static, KeyPair>,
}

impl CertificateAuthority {
    /// Creates an authority with a new key.
    ///
    /// # Errors
    /// `cluster_id` is invalid.
    pub fn new(cluster_id: &str) -> Result<CertificateAuthority, CertificateError> {
        let params = authority_params(
            cluster_id,
            "Quorate development authority",
            VALID_FOR_DEVELOPMENT,
        )?;
        Self::self_signed(cluster_id, params, new_key()?)
    }

    /// Creates an authority with a new key, the given validity, and a name that no other one has.
    ///
    /// # Errors
    /// `cluster_id` is invalid.
    pub fn new_valid(
        cluster_id: &str,
        validity: Validity,
    ) -> Result<CertificateAuthority, CertificateError> {
        let key = new_key()?;
        // A revocation list names its authority only by this.
        let tag = HEXLOWER.encode(&Sha256::digest(key.public_key_raw())[..6]);
        let params = authority_params(cluster_id, &format!("Quorate authority {tag}"), validity)?;
        Self::self_signed(cluster_id, params, key)
    }

    fn self_signed(
        cluster_id: &str,
        params: CertificateParams,
        key: KeyPair,
    ) -> Result<CertificateAuthority, CertificateError> {
        let own = params.self_signed(&key)?;
        Ok(CertificateAuthority {
            cluster_id: cluster_id.to_owned(),
            cert_pem: own.pem(),
            own: own.der().clone(),
            issuer: Issuer::new(params, key),
        })
    }

    /// The authority in `ca_pem`, which may contain several, that has this private key.
    ///
    /// # Errors
    /// The key cannot be parsed, or belongs to none of them, or the authority's name cannot be copied.
    pub fn from_pem(
        cluster_id: &str,
        ca_pem: &str,
        key_pem: &str,
    ) -> Result<CertificateAuthority, CertificateError> {
        let key = KeyPair::from_pem(key_pem).map_err(|_| CertificateError::KeyFormat)?;
        let mut trusted = CertificateDer::pem_slice_iter(ca_pem.as_bytes()).flatten();
        let own = trusted.find(|certificate| is_authority_with(certificate, &key));
        let own = own.ok_or(CertificateError::ForeignKey)?;
        if repeats_part_of_name(&own) {
            return Err(CertificateError::RepeatedName);
        }
        Ok(CertificateAuthority {
            issuer: Issuer::from_ca_cert_der(&own, key)?,
            cert_pem: ca_pem.to_owned(),
            own,
            cluster_id: cluster_id.to_owned(),
        })
    }

    /// The cluster that this authority issues certificates for.
    pub fn cluster_id(&self) -> &str {
        &self.cluster_id
    }

    /// The authority's own certificate, with any others that it was read with.
    pub fn cert_pem(&self) -> &str {
        &self.cert_pem
    }

    /// Whether this authority has signed the certificate. It has signed its own.
    pub fn has_issued(&self, certificate: &Certificate) -> bool {
        certificate.is_signed_by(&self.own)
    }

    /// The authority's private key.
    pub fn key_pem(&self) -> Zeroizing<String> {
        Zeroizing::new(self.issuer.key().serialize_pem())
    }

    /// Issues a certificate for `role` with the role's fixed server names and `names` (host names or IP
    /// addresses). Certificates of gateways for terminals also carry `localhost` and the loopback addresses. Those of
    /// public gateways and operators are only valid for clients.
    ///
    /// # Errors
    /// A name is neither a host name nor an IP address.
    pub fn issue(&self, role: &Role, names: &[&str]) -> Result<Issued, CertificateError> {
        self.issue_valid(role, names, VALID_FOR_DEVELOPMENT)
    }

    /// As [`CertificateAuthority::issue`], with the given validity.
    ///
    /// # Errors
    /// A name is neither a host name nor an IP address.
    pub fn issue_valid(
        &self,
        role: &Role,
        names: &[&str],
        validity: Validity,
    ) -> Result<Issued, CertificateError> {
        self.issue_with_new_key(&self.params_for(role, names, validity)?)
    }

    /// Issues the certificate of a connected system. It is only valid for clients.
    ///
    /// # Errors
    /// Generating the key or signing failed.
    pub fn issue_integration(
        &self,
        system: &Integration,
        validity: Validity,
    ) -> Result<Issued, CertificateError> {
        self.issue_with_new_key(&self.params_for_integration(system, validity)?)
    }

    fn issue_with_new_key(&self, params: &CertificateParams) -> Result<Issued, CertificateError> {
        let key = new_key()?;
        Ok(Issued {
            cert_pem: params.signed_by(&key, &self.issuer)?.pem(),
            key_pem: Zeroizing::new(key.serialize_pem()),
        })
    }

    fn params_for_integration(
        &self,
        system: &Integration,
        validity: Validity,
    ) -> Result<CertificateParams, CertificateError> {
        self.client_params(&system.to_string(), system.uri(&self.cluster_id), validity)
    }

    fn params_for(
        &self,
        role: &Role,
        names: &[&str],
        validity: Validity,
    ) -> Result<CertificateParams, CertificateError> {
        let mut params =
            self.client_params(&role.to_string(), role.uri(&self.cluster_id), validity)?;
        let mut serves = true;
        match role {
            Role::Node(id) => {
                for fixed in [&*node_server_name(*id), NODE_SERVER_NAME] {
                    params.subject_alt_names.push(name(fixed)?);
                }
            }
            Role::Gateway(_) => {
                for fixed in [GATEWAY_SERVER_NAME, "localhost", "127.0.0.1", "::1"] {
                    params.subject_alt_names.push(name(fixed)?);
                }
            }
            // A public gateway speaks plain HTTP to its clients.
            Role::PublicGateway(_) | Role::Operator(_) => serves = false,
        }
        for extra in names {
            params.subject_alt_names.push(name(extra)?);
        }
        if serves {
            params.insert_extended_key_usage(ExtendedKeyUsagePurpose::ServerAuth);
        }
        Ok(params)
    }

    /// A certificate with this identity URI, for a client.
    fn client_params(
        &self,
        common_name: &str,
        uri: String,
        validity: Validity,
    ) -> Result<CertificateParams, CertificateError> {
        let mut params = params(common_name, validity);
        let history = History::in_pem(self.cert_pem.as_bytes());
        let name = uri
            .split_once("://")
            .and_then(|(_, identity)| history::revocable_name(identity));
        let revocations = name
            .map(|name| history.revocations_of(name))
            .unwrap_or_default();
        if !revocations.is_empty() {
            let description = format!("{}{}", certificate::ISSUED_AFTER, revocations.join(" "));
            params
                .distinguished_name
                .push(DnType::CustomDnType(DESCRIPTION.to_vec()), description);
        }
        params.subject_alt_names = vec![SanType::URI(uri.try_into()?)];
        params.use_authority_key_identifier_extension = true;
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
        Ok(params)
    }

    /// The TLS material of a process that uses this certificate and trusts this authority.
    pub fn material(&self, issued: &Issued) -> TlsMaterial {
        TlsMaterial {
            ca_pem: self.cert_pem.clone().into_bytes(),
            cert_pem: issued.cert_pem.clone().into_bytes(),
            key_pem: Zeroizing::new(issued.key_pem.as_bytes().to_vec()),
        }
    }
}

fn params(common_name: &str, (from, until): Validity) -> CertificateParams {
    let mut params = CertificateParams::default();
    params.not_before = date_time_ymd(from.0, from.1, from.2);
    params.not_after = date_time_ymd(until.0, until.1, until.2);
    params.distinguished_name = rcgen::DistinguishedName::new();
    params
        .distinguished_name
        .push(DnType::CommonName, common_name);
    params
}

/// Every handshake verifies signatures of these keys. With rcgen's default, P-384, that takes several times as long.
fn new_key() -> Result<KeyPair, rcgen::Error> {
    KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)
}

fn authority_params(
    cluster_id: &str,
    name: &str,
    validity: Validity,
) -> Result<CertificateParams, CertificateError> {
    if !is_cluster_id(cluster_id) {
        return Err(CertificateError::ClusterId);
    }
    let mut params = params(name, validity);
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    params.subject_alt_names = vec![SanType::URI(authority_uri(cluster_id).try_into()?)];
    Ok(params)
}

fn authority_uri(cluster_id: &str) -> String {
    format!("quorate://{cluster_id}/authority")
}

fn repeats_part_of_name(certificate: &CertificateDer<'_>) -> bool {
    x509_parser::parse_x509_certificate(certificate).is_ok_and(|(_, parsed)| {
        let mut seen = BTreeSet::new();
        !parsed
            .subject()
            .iter_attributes()
            .all(|part| seen.insert(part.attr_type().as_bytes()))
    })
}

fn is_authority_with(certificate: &CertificateDer<'_>, key: &KeyPair) -> bool {
    x509_parser::parse_x509_certificate(certificate).is_ok_and(|(_, parsed)| {
        parsed.is_ca() && parsed.public_key().subject_public_key.data == key.public_key_raw()
    })
}

fn name(text: &str) -> Result<SanType, CertificateError> {
    if let Ok(address) = text.parse::<IpAddr>() {
        return Ok(SanType::IpAddress(address));
    }
    let invalid = || CertificateError::Name(text.to_owned());
    // rcgen accepts any ASCII text; check here so that a typo fails now and not in a handshake.
    rustls::pki_types::DnsName::try_from(text).map_err(|_| invalid())?;
    Ok(SanType::DnsName(text.try_into().map_err(|_| invalid())?))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use quorate_proto::ids::NodeId;

    use super::*;
    use crate::identity::{IdentityError, role_of};

    fn der(issued: &Issued) -> CertificateDer<'static> {
        CertificateDer::from_pem_slice(issued.cert_pem.as_bytes()).unwrap()
    }

    #[test]
    fn a_certificate_grants_its_role_in_its_own_cluster_only() {
        let authority = CertificateAuthority::new("demo").unwrap();
        for role in [
            Role::Node(NodeId(7)),
            Role::Gateway("a".into()),
            Role::operator("kim"),
        ] {
            let issued = authority.issue(&role, &[]).unwrap();
            assert_eq!(role_of(&der(&issued), "demo"), Ok(role));
            assert_eq!(
                role_of(&der(&issued), "other"),
                Err(IdentityError::ForeignCluster)
            );
        }
    }

    #[test]
    fn a_restored_authority_can_issue_certificates() {
        let authority = CertificateAuthority::new("demo").unwrap();
        let other = CertificateAuthority::new("demo").unwrap();
        assert!(
            CertificateAuthority::from_pem("demo", other.cert_pem(), &authority.key_pem()).is_err()
        );
        let both = [other.cert_pem(), authority.cert_pem()].concat();
        let restored = CertificateAuthority::from_pem("demo", &both, &authority.key_pem()).unwrap();
        assert_eq!(restored.cluster_id(), "demo");
        let issued = restored.issue(&Role::Node(NodeId(1)), &[]).unwrap();
        let material = authority.material(&issued);
        let env = crate::Env::system();
        crate::TlsServer::new(&material, crate::ClientAuth::Required, &env).unwrap();
    }

    #[test]
    fn the_authority_certificate_has_no_role() {
        let authority = CertificateAuthority::new("demo").unwrap();
        let der = CertificateDer::from_pem_slice(authority.cert_pem().as_bytes()).unwrap();
        assert_eq!(role_of(&der, "demo"), Err(IdentityError::UnknownRole));
        let issued = authority.issue(&Role::Node(NodeId(1)), &[]).unwrap();
        assert!(CertificateAuthority::from_pem("demo", &issued.cert_pem, &issued.key_pem).is_err());
    }

    #[test]
    fn invalid_names_are_rejected() {
        let authority = CertificateAuthority::new("demo").unwrap();
        let role = Role::Gateway("a".into());
        assert!(
            authority
                .issue(&role, &["gw.example.org", "10.0.0.7"])
                .is_ok()
        );
        assert!(matches!(
            authority.issue(&role, &["not a name"]),
            Err(CertificateError::Name(_))
        ));
        assert!(matches!(
            CertificateAuthority::new("no/slash"),
            Err(CertificateError::ClusterId)
        ));
    }

    #[test]
    fn an_authority_whose_name_would_be_shortened_is_refused() {
        let key = new_key().unwrap();
        let mut params = authority_params("demo", "first", VALID_FOR_DEVELOPMENT).unwrap();
        let common_name = DnType::CustomDnType(vec![2, 5, 4, 3]);
        params.distinguished_name.push(common_name, "a second one");
        let ca_pem = params.self_signed(&key).unwrap().pem();
        let read = CertificateAuthority::from_pem("demo", &ca_pem, &key.serialize_pem());
        assert!(matches!(read, Err(CertificateError::RepeatedName)));
    }
}
