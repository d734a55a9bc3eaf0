//! `quorate pki revoke`: revokes the name of an operator or a connected system in `ca.pem`.
//!
//! The certificates that the directory knows also enter the revocation lists.

use std::path::PathBuf;

use clap::Args;
use quorate_common::{
    exit::Failure,
    ui::output::{Output, Style},
};
use quorate_link::{
    Env,
    certs::{Certificate, Change},
};
use serde_json::json;

use super::{how_to_deploy, list::Listed};
use crate::cluster_dir::{
    ClusterDir,
    authority::{self, OLD_KEY_FILE, TRUST_FILE},
};

#[derive(Args, Debug)]
pub(super) struct RevokeArgs {
    /// The name of the operator or of the connected system
    operator: String,

    /// A certificate of this operator that `quorate pki list` does not show, because another tool has made it
    #[arg(long, value_name = "FILE")]
    cert: Vec<PathBuf>,

    /// Revoke the name although this copy of the directory knows no certificate of it
    #[arg(long)]
    unlisted: bool,
}

pub(super) fn run(
    args: &RevokeArgs,
    dir: &ClusterDir,
    output: Output,
    env: &Env,
) -> Result<(), Failure> {
    let name = &args.operator;
    let mut trust = dir.trust()?;
    let is_theirs = |certificate: &Certificate| {
        let subject = dir.subject_of(certificate);
        subject.is_ok_and(|it| it.client().is_some_and(|(_, its_name)| its_name == name))
    };
    let mut certificates = dir.recorded()?;
    certificates.extend(dir.held()?.into_iter().map(|(_, certificate)| certificate));
    for path in &args.cert {
        let certificate = authority::read(path)?;
        if !is_theirs(&certificate) || !trust.has_issuer_of(&certificate) {
            let what = format!(
                "{} is not this cluster's certificate for {name}",
                path.display()
            );
            return Err(Failure::usage(what).next("`quorate pki list FILE` shows its holder"));
        }
        certificates.push(certificate);
    }
    certificates.retain(|it| is_theirs(it) && trust.has_issuer_of(it));
    certificates.sort_by_cached_key(Certificate::serial);
    certificates.dedup();
    if certificates.is_empty() && !args.unlisted {
        return Err(Failure::usage(format!(
            "no certificate found for operator or connected system {name}"
        ))
        .next("`quorate pki list` shows the names; if another copy of the directory has issued it, add --unlisted"));
    }

    let authorities = dir.authorities()?;
    for certificate in &certificates {
        let refused = |why: String| {
            Failure::usage(format!(
                "cannot revoke certificate {}: {why}",
                certificate.serial()
            ))
        };
        let issuer = authorities.iter().find(|it| it.has_issued(certificate));
        let issuer = issuer.ok_or_else(|| {
            let old_key = dir.path(OLD_KEY_FILE);
            refused(format!(
                "the key of {} is missing; put it in {}",
                certificate.issuer(),
                old_key.display()
            ))
        })?;
        let revoked = trust.revoke(certificate, issuer, env.unix_ms());
        revoked.map_err(|error| refused(error.to_string()))?;
        dir.record(certificate)?;
    }
    dir.commit(trust.clone(), &Change::revoking(name), env)?;

    let next = how_to_deploy(dir, TRUST_FILE)?;
    let listed = certificates
        .iter()
        .map(|it| Listed::new(it, None, Some(&trust), env));
    let result =
        json!({ "operator": name, "certificates": listed.collect::<Vec<_>>(), "next": next });
    output.print(&result, |painter| {
        let headline = format!("every certificate of {name} is revoked");
        format!(
            "{}\nGateways accept them until they have the new ca.pem: {next}.",
            painter.paint(Style::Good, &headline)
        )
    })
}
