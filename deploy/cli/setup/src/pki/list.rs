//! `quorate pki list`, and how other commands show certificates.

use std::path::{Path, PathBuf};

use clap::Args;
use jiff::Timestamp;
use quorate_common::{
    exit::Failure,
    ui::output::{Output, table},
};
use quorate_link::{
    Env,
    certs::{Certificate, Trust},
    limits::EXPIRY_WARNING,
};
use serde::Serialize;
use serde_json::json;

use crate::cluster_dir::{
    ClusterDir,
    authority::{self, TRUST_FILE},
};

#[derive(Args, Debug)]
pub(super) struct ListArgs {
    /// PEM files; they need no cluster's directory [default: all that the directory has, and has issued]
    #[arg(value_name = "FILE")]
    files: Vec<PathBuf>,
}

/// A certificate, as it is shown.
#[derive(Serialize)]
pub(super) struct Listed {
    holder: String,
    issuer: String,
    serial: String,
    expires_at: Timestamp,
    state: &'static str,
    /// `None`: it was replaced, or is kept elsewhere.
    file: Option<String>,
}

impl Listed {
    /// Without `trust`, only its dates count.
    pub(super) fn new(
        certificate: &Certificate,
        file: Option<&Path>,
        trust: Option<&Trust>,
        env: &Env,
    ) -> Self {
        let left_ms = certificate.expires_ms().saturating_sub(env.unix_ms());
        let state = match trust {
            Some(trust)
                if !trust.has_issuer_of(certificate)
                    && !trust.authorities().contains(certificate) =>
            {
                "untrusted"
            }
            Some(trust) if trust.is_revoked(certificate) => "revoked",
            _ if left_ms <= 0 => "expired",
            _ if left_ms <= EXPIRY_WARNING.as_millis() as i64 => "expiring",
            _ => "valid",
        };
        Self {
            holder: certificate.holder(),
            issuer: certificate.issuer(),
            serial: certificate.serial(),
            expires_at: Timestamp::from_millisecond(certificate.expires_ms())
                .unwrap_or(Timestamp::MAX),
            state,
            file: file.map(|path| path.display().to_string()),
        }
    }
}

pub(super) fn run(args: &ListArgs, root: &Path, output: Output, env: &Env) -> Result<(), Failure> {
    let dir = (args.files.is_empty() || root.exists()).then(|| ClusterDir::open(root));
    let dir = dir.transpose()?;
    let trust = dir.as_ref().map(ClusterDir::trust).transpose()?;
    let mut found = Vec::new();
    for path in &args.files {
        let all = authority::read_all(path)?.into_iter();
        found.extend(all.map(|certificate| (Some(path.clone()), certificate)));
    }
    if let (Some(dir), Some(trust), true) = (&dir, &trust, args.files.is_empty()) {
        found.extend(
            trust
                .authorities()
                .iter()
                .map(|it| (Some(dir.path(TRUST_FILE)), it.clone())),
        );
        found.extend(dir.held()?.into_iter().map(|(path, it)| (Some(path), it)));
        let mut others = dir.recorded()?;
        others.retain(|other| found.iter().all(|(_, it)| it != other));
        others.sort_by_cached_key(|it| (it.holder(), it.expires_ms()));
        found.extend(others.into_iter().map(|it| (None, it)));
    }
    let listed = found
        .iter()
        .map(|(path, it)| Listed::new(it, path.as_deref(), trust.as_ref(), env));
    let listed: Vec<_> = listed.collect();
    output.print(&json!({ "certificates": listed }), |_| as_table(&listed))
}

pub(super) fn as_table(certificates: &[Listed]) -> String {
    let rows = certificates.iter().map(|it| {
        [
            it.holder.replace(char::is_control, " "),
            it.expires_at.strftime("%Y-%m-%d").to_string(),
            it.state.to_owned(),
            it.file
                .clone()
                .unwrap_or_else(|| "none here: renewed, or kept elsewhere".to_owned()),
        ]
    });
    table(["holder", "expires", "state", "file"], &[], rows)
}
