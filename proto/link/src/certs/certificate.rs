//! What a certificate says about itself.

use data_encoding::HEXLOWER;
use pem::{EncodeConfig, LineEnding, Pem};
use rustls::pki_types::{CertificateDer, pem::PemObject as _};
use x509_parser::{certificate::X509Certificate, parse_x509_certificate};

use crate::{
    identity::{Identity, IdentityError, Role, identity_of, role_of},
    integration::Integration,
    tls::{TlsError, without_bom},
};

/// Precedes the ids of revocations in the subject.
pub(super) const ISSUED_AFTER: &str = "issued after ";

/// A certificate that can be parsed. Nothing else about it is verified.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Certificate {
    pub(super) der: CertificateDer<'static>,
}

impl Certificate {
    /// The certificates in a PEM file, at least one.
    ///
    /// # Errors
    /// There is none, or one cannot be parsed.
    pub fn all_in(pem: &[u8]) -> Result<Vec<Certificate>, TlsError> {
        let all: Option<Vec<_>> = CertificateDer::pem_slice_iter(without_bom(pem))
            .map(|der| Self::from_der(&der.ok()?))
            .collect();
        all.filter(|all| !all.is_empty())
            .ok_or(TlsError::Certificate)
    }

    /// The first certificate in a PEM file.
    ///
    /// # Errors
    /// As [`Certificate::all_in`].
    pub fn from_pem(pem: &[u8]) -> Result<Certificate, TlsError> {
        Ok(Self::all_in(pem)?.remove(0))
    }

    /// The certificate in PEM.
    pub fn pem(&self) -> String {
        to_pem("CERTIFICATE", &self.der)
    }

    /// Its serial number, in hexadecimal digits.
    pub fn serial(&self) -> String {
        HEXLOWER.encode(&self.parsed().serial.to_bytes_be())
    }

    /// Its holder: the identity after `quorate://` or, for an authority or without one, the subject.
    pub fn holder(&self) -> String {
        let identity = identity_of(&self.der).ok().filter(|_| !self.is_authority());
        identity.unwrap_or_else(|| self.parsed().subject().to_string())
    }

    /// The name of the authority that has issued it.
    pub fn issuer(&self) -> String {
        self.parsed().issuer().to_string()
    }

    /// The role that it grants in `cluster_id`.
    ///
    /// # Errors
    /// It grants none there.
    pub fn role(&self, cluster_id: &str) -> Result<Role, IdentityError> {
        role_of(&self.der, cluster_id)
    }

    /// The connected system that it names in `cluster_id`.
    ///
    /// # Errors
    /// It names none there.
    pub fn integration(&self, cluster_id: &str) -> Result<Integration, IdentityError> {
        Identity::read(&self.der)?
            .integration_in(cluster_id)
            .cloned()
    }

    /// Whether it may sign other certificates.
    pub fn is_authority(&self) -> bool {
        self.parsed().is_ca()
    }

    /// When it becomes valid, Unix milliseconds.
    pub fn valid_from_ms(&self) -> i64 {
        let seconds = self.parsed().validity().not_before.timestamp();
        seconds.saturating_mul(1000)
    }

    /// When it expires, Unix milliseconds.
    pub fn expires_ms(&self) -> i64 {
        let seconds = self.parsed().validity().not_after.timestamp();
        seconds.saturating_mul(1000)
    }

    /// `None`: it cannot be parsed.
    pub(crate) fn from_der(der: &CertificateDer<'_>) -> Option<Certificate> {
        parse_x509_certificate(der).is_ok().then(|| Certificate {
            der: der.clone().into_owned(),
        })
    }

    /// Whether its subject lists the revocation with this id.
    pub(super) fn is_issued_after(&self, revocation: &str) -> bool {
        let parsed = self.parsed();
        let lists = parsed
            .subject()
            .iter_attributes()
            .filter_map(|it| it.as_str().ok()?.strip_prefix(ISSUED_AFTER));
        lists
            .flat_map(|list| list.split(' '))
            .any(|id| id == revocation)
    }

    pub(super) fn is_signed_by(&self, authority: &CertificateDer<'_>) -> bool {
        parse_x509_certificate(authority).is_ok_and(|(_, authority)| {
            let signature = self.parsed().verify_signature(Some(authority.public_key()));
            signature.is_ok()
        })
    }

    pub(super) fn parsed(&self) -> X509Certificate<'_> {
        let parsed = parse_x509_certificate(&self.der);
        parsed.expect("`all_in` has parsed it").1
    }
}

pub(super) fn to_pem(label: &str, der: &[u8]) -> String {
    let config = EncodeConfig::new().set_line_ending(LineEnding::LF);
    pem::encode_config(&Pem::new(label, der), config)
}
