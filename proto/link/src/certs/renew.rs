//! Issues a certificate again, for the same key.

use std::net::IpAddr;

use rcgen::{SanType, SubjectPublicKeyInfo};
use sha2::{Digest as _, Sha256};
use x509_parser::extensions::GeneralName;

use super::{Certificate, CertificateAuthority, CertificateError, Validity};
use crate::identity::{Identity, Subject};

/// Below the 20 bytes that RFC 5280 allows, with room for a sign.
const SERIAL_BYTES: usize = 16;

impl CertificateAuthority {
    /// Issues a certificate with the role and the public key of `old`, so that its holder replaces only one file. Returns it in PEM.
    /// The new certificate is of this authority's cluster, whichever cluster `old` names. The caller decides whether `old` is trusted.
    ///
    /// # Errors
    /// `old` names no role, or the kind of its key is not supported.
    pub fn renew(&self, old: &Certificate, validity: Validity) -> Result<String, CertificateError> {
        let mut params = match Identity::read(&old.der)?.subject {
            Subject::Role(role) => self.params_for(&role, &[], validity)?,
            Subject::Integration(system) => self.params_for_integration(&system, validity)?,
        };
        let parsed = old.parsed();
        let names = parsed.subject_alternative_name().ok().flatten();
        for name in names.iter().flat_map(|names| &names.value.general_names) {
            if let Some(name) = address_name(name)
                && !params.subject_alt_names.contains(&name)
            {
                params.subject_alt_names.push(name);
            }
        }
        // By default it would follow from the key, and so be that of the old certificate.
        let serial = Sha256::new()
            .chain_update(&old.der)
            .chain_update(format!("{validity:?}"))
            .finalize();
        params.serial_number = Some(serial[..SERIAL_BYTES].to_vec().into());
        let key = SubjectPublicKeyInfo::from_der(parsed.public_key().raw)?;
        Ok(params.signed_by(&key, &self.issuer)?.pem())
    }
}

/// A host name or an IP address; `None` for other kinds of names.
fn address_name(name: &GeneralName<'_>) -> Option<SanType> {
    Some(match name {
        GeneralName::DNSName(host) => SanType::DnsName((*host).try_into().ok()?),
        GeneralName::IPAddress(bytes) => {
            let v4 = <[u8; 4]>::try_from(*bytes).map(IpAddr::from);
            let v6 = <[u8; 16]>::try_from(*bytes).map(IpAddr::from);
            SanType::IpAddress(v4.or(v6).ok()?)
        }
        _ => return None,
    })
}
