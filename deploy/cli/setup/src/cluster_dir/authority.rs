//! The certificate authority of a cluster's directory, and the certificates that it has issued.
//!
//! Invariant: a certificate is recorded before it is handed out, so that all of an operator's can be revoked.

use std::{
    num::NonZeroU16,
    path::{Path, PathBuf},
};

use jiff::{SignedDuration, Timestamp, tz::TimeZone};
use quorate_client::context::{ContextFile, OperatorEntry};
use quorate_common::{
    exit::Failure,
    files::{self, Tree},
    keys,
};
use quorate_link::{
    Env, Integration, IntegrationRole, Operator, OperatorRole, Role,
    certs::{Certificate, CertificateAuthority, Trust, Validity},
    identity::IdentityError,
};

use super::{CONTEXT_FILE, ClusterDir, INTEGRATIONS, OPERATORS, TERMINAL, subject::Subject};
use crate::config::{self, tls::TlsFiles};

/// In a bundle or beside a context: a copy of [`TRUST_FILE`], or its [`certificates_only`].
pub(crate) const TRUST_COPY: &str = "ca.pem";
/// The trusted authorities, their revocation lists, and the history.
pub(crate) const TRUST_FILE: &str = "ca/ca.pem";
/// Signs new certificates.
pub(crate) const KEY_FILE: &str = "ca/ca.key";
/// Exists while an authority is being replaced.
pub(crate) const OLD_KEY_FILE: &str = "ca/old.key";
pub(crate) const ISSUED: &str = "ca/issued";
/// Exists if the inventory has set the lifetime of certificates.
pub(crate) const SETTINGS_FILE: &str = "ca/settings.toml";

/// The name in the archiver's certificate, and in the audit log.
pub(crate) const ARCHIVER: &str = "archiver";

/// The name in the certificate of an inventory's console.
pub(crate) const CONSOLE: &str = "console";

pub(crate) const CERTIFICATE_DAYS: u16 = 365;
pub(crate) const AUTHORITY_DAYS: u16 = 3650;

/// The keys of [`SETTINGS_FILE`].
#[derive(serde::Deserialize)]
#[serde(deny_unknown_fields)]
struct Settings {
    certificate_days: NonZeroU16,
}

/// From yesterday, because other clocks may be behind this one.
pub fn valid_for(days: u16, env: &Env) -> Validity {
    let now = Timestamp::from_millisecond(env.wall_time().machine_ms).unwrap_or_default();
    let in_days = |days: i64| {
        let day = TimeZone::UTC.to_datetime(now + SignedDuration::from_hours(24 * days));
        (
            day.year().into(),
            day.month().unsigned_abs(),
            day.day().unsigned_abs(),
        )
    };
    (in_days(-1), in_days(days.into()))
}

/// The authority among those in `trusted` that has the key in this file.
pub fn with_key(
    cluster_id: &str,
    trusted: &str,
    key_file: &Path,
) -> Result<CertificateAuthority, Failure> {
    let key = keys::read_secret(key_file)?;
    CertificateAuthority::from_pem(cluster_id, trusted, &String::from_utf8_lossy(&key))
        .map_err(|error| Failure::usage(format!("{}: {error}", key_file.display())))
}

/// The authorities of a `ca` file, for programs that others write. Java fails on a revocation list, and older Android finds no
/// certificate after a comment. They lose nothing, because only the certificates of clients can be revoked.
pub fn certificates_only(trusted: &str) -> String {
    let authorities = Certificate::all_in(trusted.as_bytes()).unwrap_or_default();
    authorities.iter().map(Certificate::pem).collect()
}

pub(crate) fn archiver_role() -> Role {
    Role::Operator(Operator {
        name: ARCHIVER.to_owned(),
        roles: [OperatorRole::Cluster].into(),
    })
}

pub(crate) fn console_subject() -> Subject {
    Subject::Integration(Integration::new(CONSOLE, IntegrationRole::Console))
}

/// The name of a role's certificate, key and configuration, without their extensions.
pub(crate) const fn stem_of(role: &Role) -> &'static str {
    match role {
        Role::Node(_) => "node",
        Role::Gateway(_) => "gateway",
        Role::PublicGateway(_) => "public-gateway",
        Role::Operator(_) => "operator",
    }
}

/// The names of a role's TLS files in its bundle.
pub(crate) fn tls_files(role: &Role) -> TlsFiles {
    let stem = stem_of(role);
    TlsFiles {
        ca: TRUST_COPY.into(),
        cert: format!("{stem}.pem").into(),
        key: format!("{stem}.key").into(),
    }
}

/// Issues certificates, and keeps them for the record.
pub(crate) struct Issuer<'a> {
    pub(crate) authority: &'a CertificateAuthority,
    validity: Validity,
    pub(crate) issued: Vec<Certificate>,
}

impl<'a> Issuer<'a> {
    pub(crate) const fn new(authority: &'a CertificateAuthority, validity: Validity) -> Self {
        Self {
            authority,
            validity,
            issued: Vec::new(),
        }
    }

    pub(crate) fn issue(&mut self, role: &Role, files: &mut Tree) -> Result<(), Failure> {
        self.issue_to(&Subject::Role(role.clone()), files)
    }

    pub(crate) fn issue_to(&mut self, subject: &Subject, files: &mut Tree) -> Result<(), Failure> {
        let certificate = subject.issue_into(self.authority, self.validity, files)?;
        self.issued.push(certificate);
        Ok(())
    }

    /// Adds an operator's own directory to `tree`, and returns its path. The context is otherwise like `template`.
    pub(crate) fn add_operator(
        &mut self,
        operator: Operator,
        template: &ContextFile,
        tree: &mut Tree,
    ) -> Result<PathBuf, Failure> {
        let (home, mut files) = (Path::new(OPERATORS).join(&operator.name), Tree::default());
        let subject = Subject::Role(Role::Operator(operator));
        self.issue_to(&subject, &mut files)?;
        subject.add_context(template, &mut files);
        tree.add_tree(&home, files);
        Ok(home)
    }

    /// Completes a new cluster's directory with its authority, its first operator, and the record of all certificates.
    pub(crate) fn finish(
        mut self,
        first: Operator,
        template: &ContextFile,
        tree: &mut Tree,
    ) -> Result<(), Failure> {
        tree.add(TRUST_FILE, self.authority.cert_pem());
        tree.add(KEY_FILE, self.authority.key_pem());
        let entry = operator_entry(&self.add_operator(first, template, tree)?);
        tree.add(CONTEXT_FILE, context_of(entry, TRUST_FILE, template));
        for certificate in self.issued {
            tree.add(record_path(&certificate), certificate.pem());
        }
        Ok(())
    }
}

/// Parses a certificate that was just made.
pub(crate) fn parse_new(pem: &str) -> Certificate {
    Certificate::from_pem(pem.as_bytes()).expect("the authority writes valid certificates")
}

/// The text of a context with this certificate and this file of authorities, and otherwise like `template`.
pub(crate) fn context_of(entry: OperatorEntry, ca: &str, template: &ContextFile) -> String {
    context_text(&ContextFile {
        ca: ca.into(),
        terminal: None,
        operator: Some(entry),
        ..template.clone()
    })
}

/// The files of an operator in `directory`.
pub(crate) fn operator_entry(directory: &Path) -> OperatorEntry {
    OperatorEntry {
        cert: directory.join("operator.pem"),
        key: directory.join("operator.key"),
    }
}

pub(crate) fn context_text(context: &ContextFile) -> String {
    let text = toml::to_string(context).expect("its paths are text");
    format!("# Select it with `quorate --context FILE` or QUORATE_CONTEXT.\n\n{text}")
}

/// Where a certificate is recorded, relative to the cluster's directory.
pub(crate) fn record_path(certificate: &Certificate) -> PathBuf {
    Path::new(ISSUED).join(format!("{}.pem", certificate.serial()))
}

/// The certificates in a file.
pub(crate) fn read_all(path: &Path) -> Result<Vec<Certificate>, Failure> {
    Certificate::all_in(&keys::read(path)?)
        .map_err(|_| Failure::usage(format!("{} has no certificate in PEM", path.display())))
}

/// The first certificate in a file.
pub(crate) fn read(path: &Path) -> Result<Certificate, Failure> {
    Ok(read_all(path)?.remove(0))
}

/// The authorities, revocation lists and history in a file.
pub(crate) fn read_trust(path: &Path) -> Result<Trust, Failure> {
    Trust::from_pem(&keys::read(path)?)
        .map_err(|error| Failure::usage(format!("{}: {error}", path.display())))
}

impl ClusterDir {
    pub(crate) fn trust(&self) -> Result<Trust, Failure> {
        read_trust(&self.path(TRUST_FILE))
    }

    /// The [`TRUST_COPY`] for one of its [holders](Self::holders), if `trusted` is the whole file.
    pub(crate) fn trust_copy_for(&self, holder: &Path, trusted: &str) -> String {
        let subject = || {
            self.subject_of(&read(&holder.join("integration.pem")).ok()?)
                .ok()
        };
        let is_foreign = holder == self.path(TERMINAL)
            || holder.starts_with(self.path(INTEGRATIONS))
                && !subject().is_some_and(|it| it.reads_revocations());
        if is_foreign {
            certificates_only(trusted)
        } else {
            trusted.to_owned()
        }
    }

    /// `None`: the directory was made by hand for the secrets alone, so it has no history.
    pub(crate) fn trust_if_any(&self) -> Result<Option<Trust>, Failure> {
        self.path(TRUST_FILE)
            .exists()
            .then(|| self.trust())
            .transpose()
    }

    /// What a certificate grants in this cluster. Of a former cluster, only operators count.
    pub(crate) fn role_of(&self, certificate: &Certificate) -> Result<Role, IdentityError> {
        certificate.role(&self.cluster.cluster_id).or_else(|error| {
            let mut roles = self.former_ids.iter().flat_map(|id| certificate.role(id));
            let operator = roles.find(|role| matches!(role, Role::Operator(_)));
            operator.ok_or(error)
        })
    }

    /// For how many days its new certificates are valid.
    pub(crate) fn certificate_days(&self) -> Result<u16, Failure> {
        let settings = config::load_if_exists::<Settings>(&self.path(SETTINGS_FILE))?;
        Ok(settings.map_or(CERTIFICATE_DAYS, |settings| settings.certificate_days.get()))
    }

    /// The authorities whose keys it has: the one that signs, and one that is being replaced.
    pub(crate) fn authorities(&self) -> Result<Vec<CertificateAuthority>, Failure> {
        Ok([self.authority(KEY_FILE)?]
            .into_iter()
            .chain(self.authority(OLD_KEY_FILE))
            .collect())
    }

    /// `key_file`: [`KEY_FILE`] or [`OLD_KEY_FILE`].
    pub(crate) fn authority(&self, key_file: &str) -> Result<CertificateAuthority, Failure> {
        let trusted = self.trust()?.pem();
        with_key(&self.cluster.cluster_id, &trusted, &self.path(key_file))
    }

    pub(crate) fn record(&self, certificate: &Certificate) -> Result<(), Failure> {
        files::create_dir(&self.path(ISSUED))?;
        let path = self.path(record_path(certificate));
        files::replace(&path, certificate.pem().as_bytes())
    }

    /// Every certificate that was issued here.
    pub(crate) fn recorded(&self) -> Result<Vec<Certificate>, Failure> {
        let paths = files::list(&self.path(ISSUED))?;
        paths.iter().map(|path| read(path)).collect()
    }

    /// The certificates in bundles and beside contexts, with their files.
    pub(crate) fn held(&self) -> Result<Vec<(PathBuf, Certificate)>, Failure> {
        let mut held = Vec::new();
        for holder in self.holders()? {
            for path in files::list(&holder)? {
                if path.extension().is_none_or(|it| it != "pem") || path.ends_with(TRUST_COPY) {
                    continue;
                }
                // A bundle may also carry a proxy's key or certificate.
                if let Ok(certificate) = Certificate::from_pem(&keys::read(&path)?)
                    && self.subject_of(&certificate).is_ok()
                {
                    held.push((path, certificate));
                }
            }
        }
        Ok(held)
    }
}
