//! A `ca` file: the trusted authorities, their revocation lists (RFC 5280), and the [`History`] of the directory.
//!
//! Invariants: each authority has at most one list, its newest; every list is signed by its authority.

use rcgen::{CertificateRevocationListParams, KeyIdMethod, RevokedCertParams};
use rustls::{
    CertRevocationListError,
    pki_types::{CertificateRevocationListDer, pem::PemObject as _},
    server::VerifierBuilderError,
};
use x509_parser::{
    extensions::ParsedExtension, parse_x509_crl, revocation_list::CertificateRevocationList,
    time::ASN1Time,
};

use super::{Certificate, CertificateAuthority, Change, History, certificate::to_pem};
use crate::tls::TlsError;

type ListDer = CertificateRevocationListDer<'static>;

/// The contents of a `ca` file.
#[derive(Clone, Debug)]
pub struct Trust {
    authorities: Vec<Certificate>,
    lists: Vec<ListDer>,
    history: History,
}

/// Why a `ca` file cannot be read or changed.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum TrustError {
    /// The authorities' certificates cannot be parsed, or there are none.
    #[error("it contains no usable certificate")]
    Authority,
    /// A revocation list cannot be parsed.
    #[error("a revocation list cannot be parsed")]
    List,
    /// TLS finds a list by the name of its authority, and would refuse all certificates of the other one.
    #[error(
        "a revocation list is not signed by its authority, or two authorities have the same name"
    )]
    Signature,
    /// The certificate is not from the authority that was asked to revoke it.
    #[error("another authority has issued the certificate")]
    OtherIssuer,
    /// The authority has expired, or may not sign lists.
    #[error("the authority cannot sign a revocation list: {0}")]
    Sign(#[from] rcgen::Error),
}

impl Trust {
    /// Reads a `ca` file. Leaves out lists that newer ones replace, and those whose authority is not in the file.
    ///
    /// # Errors
    /// See [`TrustError`].
    pub fn from_pem(pem: &[u8]) -> Result<Trust, TrustError> {
        let mut trust = Trust {
            authorities: Certificate::all_in(pem).map_err(|_| TrustError::Authority)?,
            lists: Vec::new(),
            history: History::in_pem(pem),
        };
        for list in ListDer::pem_slice_iter(pem) {
            trust.add_list(list.map_err(|_| TrustError::List)?)?;
        }
        Ok(trust)
    }

    /// The lists of a `ca` file, for TLS.
    pub(crate) fn revocation_lists(pem: &[u8]) -> Result<Vec<ListDer>, TlsError> {
        if ListDer::pem_slice_iter(pem).next().is_none() {
            return Ok(Vec::new());
        }
        let invalid = |why| TlsError::Verifier(VerifierBuilderError::InvalidCrl(why));
        match Trust::from_pem(pem) {
            Ok(trust) => Ok(trust.lists),
            Err(TrustError::Authority) => Err(TlsError::Authority),
            Err(TrustError::Signature) => Err(invalid(CertRevocationListError::BadSignature)),
            Err(_) => Err(invalid(CertRevocationListError::ParseError)),
        }
    }

    /// The file.
    pub fn pem(&self) -> String {
        let authorities = self.authorities.iter().map(Certificate::pem);
        let lists = self.lists.iter().map(|list| to_pem("X509 CRL", list));
        self.history
            .lines()
            .chain(authorities)
            .chain(lists)
            .collect()
    }

    /// The changes that have led to this file.
    pub fn history(&self) -> &History {
        &self.history
    }

    /// Appends a change to the history, unless that has it.
    pub fn record(&mut self, change: Change) {
        self.history.push(change);
    }

    /// Whether both files are the same but for their histories.
    pub fn has_same_pem_blocks(&self, other: &Trust) -> bool {
        (&self.authorities, &self.lists) == (&other.authorities, &other.lists)
    }

    /// Whether a list of `other` names a certificate that its own lists accept.
    pub fn lacks_revocations_of(&self, other: &Trust) -> bool {
        self.authorities
            .iter()
            .any(|it| !self.unlisted(other, it).is_empty())
    }

    /// In the order of the file.
    pub fn authorities(&self) -> &[Certificate] {
        &self.authorities
    }

    /// Whether one of the authorities has signed the certificate.
    pub fn has_issuer_of(&self, certificate: &Certificate) -> bool {
        let mut authorities = self.authorities.iter();
        authorities.any(|authority| certificate.is_signed_by(&authority.der))
    }

    /// Whether the list of its authority names the certificate, or the history revokes its name.
    pub fn is_revoked(&self, certificate: &Certificate) -> bool {
        self.is_listed(certificate) || self.history.revokes(certificate)
    }

    fn is_listed(&self, certificate: &Certificate) -> bool {
        let certificate = certificate.parsed();
        self.list_of(certificate.issuer().as_raw())
            .is_some_and(|list| {
                let mut revoked = list.iter_revoked_certificates();
                revoked.any(|entry| *entry.serial() == certificate.serial)
            })
    }

    /// Removes all other authorities, and their lists.
    pub fn keep_only(&mut self, authority: &CertificateAuthority) {
        self.retain(|it| it.der == authority.own);
    }

    /// Removes the authorities that are not `is_kept`, and their lists.
    pub fn retain(&mut self, is_kept: impl Fn(&Certificate) -> bool) {
        self.authorities.retain(is_kept);
        let kept = &self.authorities;
        self.lists
            .retain(|list| kept.iter().any(|it| is_list_of(&parsed(list), it)));
    }

    /// Takes those lists of another file that are newer than its own, and the revocations in its history. Returns whether anything
    /// was new.
    ///
    /// # Errors
    /// See [`TrustError`].
    pub fn add_lists_of(&mut self, other: &Trust) -> Result<bool, TrustError> {
        let before = (self.lists.clone(), self.history.clone());
        let revocations = other
            .history
            .changes()
            .iter()
            .filter(|it| it.is_revocation());
        revocations.for_each(|it| self.record(it.clone()));
        for list in &other.lists {
            self.add_list(list.clone())?;
        }
        Ok((&self.lists, &self.history) != (&before.0, &before.1))
    }

    /// Adds a certificate to the list of the authority that has issued it.
    ///
    /// # Errors
    /// See [`TrustError`].
    pub fn revoke(
        &mut self,
        certificate: &Certificate,
        authority: &CertificateAuthority,
        now_ms: i64,
    ) -> Result<(), TrustError> {
        if self.certificate_of(authority).is_none() || !authority.has_issued(certificate) {
            return Err(TrustError::OtherIssuer);
        }
        if !self.is_listed(certificate) {
            self.extend_list(
                vec![certificate.parsed().serial.to_bytes_be()],
                authority,
                now_ms,
            )?;
        }
        // The list does not count if the authority's name was not copied byte by byte.
        if !self.is_listed(certificate) {
            return Err(TrustError::Signature);
        }
        Ok(())
    }

    /// As [`Trust::add_lists_of`], but it loses no entry if two copies of a directory have each signed lists of these authorities.
    ///
    /// # Errors
    /// See [`TrustError`].
    pub fn merge_revocations(
        &mut self,
        other: &Trust,
        authorities: &[CertificateAuthority],
        now_ms: i64,
    ) -> Result<bool, TrustError> {
        let before = self.clone();
        let has_news = self.add_lists_of(other)? || before.lacks_revocations_of(other);
        for authority in authorities {
            let own = self.certificate_of(authority).into_iter();
            let lost: Vec<_> = own
                .flat_map(|own| [self.unlisted(&before, own), self.unlisted(other, own)].concat())
                .collect();
            if !lost.is_empty() {
                self.extend_list(lost, authority, now_ms)?;
            }
        }
        Ok(has_news)
    }

    fn certificate_of(&self, authority: &CertificateAuthority) -> Option<&Certificate> {
        self.authorities.iter().find(|it| it.der == authority.own)
    }

    /// The serials that only the list in `other` has.
    fn unlisted(&self, other: &Trust, authority: &Certificate) -> Vec<Vec<u8>> {
        let [own, mut others] = [self, other].map(|trust| {
            let list = trust.list_of(authority.parsed().subject().as_raw());
            let entries = list.iter().flat_map(|it| it.iter_revoked_certificates());
            entries
                .map(|it| it.serial().to_bytes_be())
                .collect::<Vec<_>>()
        });
        others.retain(|serial| !own.contains(serial));
        others
    }

    fn extend_list(
        &mut self,
        serials: Vec<Vec<u8>>,
        authority: &CertificateAuthority,
        now_ms: i64,
    ) -> Result<(), TrustError> {
        let own = self
            .certificate_of(authority)
            .ok_or(TrustError::OtherIssuer)?
            .parsed();
        let now = ASN1Time::from_timestamp(now_ms / 1000).map_err(|_| rcgen::Error::Time)?;
        let entry = |serial: Vec<u8>, at: ASN1Time| RevokedCertParams {
            serial_number: serial.into(),
            revocation_time: at.to_datetime(),
            reason_code: None,
            invalidity_date: None,
        };
        let list = self.list_of(own.subject().as_raw());
        let earlier = list.iter().flat_map(|it| it.iter_revoked_certificates());
        let earlier = earlier.map(|it| entry(it.serial().to_bytes_be(), it.revocation_date));
        let added = serials.into_iter().map(|serial| entry(serial, now));
        let number = list.as_ref().and_then(|it| it.crl_number()).cloned();
        let key_id = own
            .iter_extensions()
            .find_map(|it| match it.parsed_extension() {
                ParsedExtension::SubjectKeyIdentifier(id) => Some(id.0.to_vec()),
                _ => None,
            });
        let params = CertificateRevocationListParams {
            this_update: now.to_datetime(),
            // Nobody has to sign it again to keep the cluster running.
            next_update: own.validity().not_after.to_datetime(),
            crl_number: (number.unwrap_or_default() + 1_u8).to_bytes_be().into(),
            issuing_distribution_point: None,
            revoked_certs: earlier.chain(added).collect(),
            key_identifier_method: key_id.map_or(KeyIdMethod::Sha256, KeyIdMethod::PreSpecified),
        };
        self.add_list(params.signed_by(&authority.issuer)?.into())
    }

    fn add_list(&mut self, der: ListDer) -> Result<(), TrustError> {
        let (_, list) = parse_x509_crl(&der).map_err(|_| TrustError::List)?;
        let named = || self.authorities.iter().filter(|it| is_list_of(&list, it));
        if named().any(|it| list.verify_signature(it.parsed().public_key()).is_err()) {
            return Err(TrustError::Signature);
        }
        let issuer = list.issuer().as_raw();
        let known = self.list_of(issuer);
        let is_newest = known.is_none_or(|known| known.crl_number() < list.crl_number());
        if named().next().is_some() && is_newest {
            self.lists
                .retain(|it| parsed(it).issuer().as_raw() != issuer);
            self.lists.push(der.clone());
        }
        Ok(())
    }

    /// `name`: of the authority, in DER.
    fn list_of(&self, name: &[u8]) -> Option<CertificateRevocationList<'_>> {
        let mut lists = self.lists.iter().map(parsed);
        lists.find(|list| list.issuer().as_raw() == name)
    }
}

fn is_list_of(list: &CertificateRevocationList<'_>, authority: &Certificate) -> bool {
    list.issuer().as_raw() == authority.parsed().subject().as_raw()
}

fn parsed(list: &ListDer) -> CertificateRevocationList<'_> {
    parse_x509_crl(list).expect("`add_list` has parsed it").1
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;
    use crate::{Role, certs::VALID_FOR_DEVELOPMENT};

    const NOW_MS: i64 = 1_800_000_000_000;

    fn authority() -> CertificateAuthority {
        CertificateAuthority::new_valid("demo", VALID_FOR_DEVELOPMENT).unwrap()
    }

    fn operator(authority: &CertificateAuthority) -> Certificate {
        let issued = authority.issue(&Role::operator("night"), &[]).unwrap();
        Certificate::from_pem(issued.cert_pem.as_bytes()).unwrap()
    }

    fn trust(parts: &[&str]) -> Trust {
        Trust::from_pem(parts.concat().as_bytes()).unwrap()
    }

    #[test]
    fn the_newest_list_counts_wherever_it_stands_in_the_file() {
        let authority = authority();
        let [first, second, third] = [(); 3].map(|()| operator(&authority));
        let mut changed = trust(&[authority.cert_pem()]);
        let [older, newer] = [&first, &second].map(|certificate| {
            changed.revoke(certificate, &authority, NOW_MS).unwrap();
            changed.pem()
        });
        for read in [trust(&[&older, &newer]), trust(&[&newer, &older])] {
            let revoked = [&first, &second, &third].map(|it| read.is_revoked(it));
            assert_eq!(revoked, [true, true, false]);
        }
    }

    #[test]
    fn a_list_leaves_with_its_authority() {
        let (old, new) = (authority(), authority());
        let mut both = trust(&[old.cert_pem(), new.cert_pem()]);
        let refused = both.revoke(&operator(&old), &new, NOW_MS);
        assert!(matches!(refused, Err(TrustError::OtherIssuer)));
        both.revoke(&operator(&old), &old, NOW_MS).unwrap();
        let edited = both.pem().replace(old.cert_pem(), "");
        assert_eq!(trust(&[&edited]).pem(), new.cert_pem());
        both.keep_only(&new);
        assert_eq!(both.pem(), new.cert_pem());
    }

    #[test]
    fn authorities_with_one_name_get_no_list() {
        let [one, other] = [(); 2].map(|()| CertificateAuthority::new("demo").unwrap());
        let mut both = trust(&[one.cert_pem(), other.cert_pem()]);
        let refused = both.revoke(&operator(&one), &one, NOW_MS);
        assert!(matches!(refused, Err(TrustError::Signature)));
    }

    #[test]
    fn a_renewed_certificate_has_the_same_key_and_names_and_another_serial() {
        let (authority, role) = (authority(), Role::Gateway("a".into()));
        let old = authority.issue(&role, &["sales.example.org", "192.0.2.1"]);
        let old = Certificate::from_pem(old.unwrap().cert_pem.as_bytes()).unwrap();
        let new = authority.renew(&old, VALID_FOR_DEVELOPMENT).unwrap();
        let new = Certificate::from_pem(new.as_bytes()).unwrap();
        assert_ne!(old.serial(), new.serial());
        let (old, new) = (old.parsed(), new.parsed());
        assert_eq!(old.public_key(), new.public_key());
        assert_eq!(
            old.subject_alternative_name(),
            new.subject_alternative_name()
        );
    }
}
