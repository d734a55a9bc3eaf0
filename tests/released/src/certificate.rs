//! Certificates as a release issued them, and as today's authority does not.

use rcgen::{CertificateParams, ExtendedKeyUsagePurpose, Issuer, KeyPair, SanType};

/// The certificate and the private key, in PEM, of the operator `demo` of the cluster `demo` in release 2891c27.
///
/// # Errors
/// The authority's certificate or key cannot be read.
pub fn operator_without_roles(ca_pem: &str, ca_key_pem: &str) -> anyhow::Result<(String, String)> {
    let mut params = CertificateParams::default();
    params.subject_alt_names = vec![SanType::URI("quorate://demo/operator/demo".try_into()?)];
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
    let issuer = Issuer::from_ca_cert_pem(ca_pem, KeyPair::from_pem(ca_key_pem)?)?;
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
    Ok((params.signed_by(&key, &issuer)?.pem(), key.serialize_pem()))
}
