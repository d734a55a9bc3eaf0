//! `quorate pki authority`: replaces the certificate authority in two steps, between which both are trusted, and prints the
//! trusted ones.

use std::fs;

use clap::Subcommand;
use quorate_common::{
    exit::Failure,
    files,
    hazard::{self, Hazard},
    keys,
    ui::output::{Output, Style},
};
use quorate_link::{
    Env,
    certs::{CertificateAuthority, Trust},
};
use serde_json::json;

use super::{how_to_deploy, issue::is_usable, list::Listed};
use crate::cluster_dir::{
    ClusterDir,
    authority::{self, AUTHORITY_DAYS, KEY_FILE, OLD_KEY_FILE, TRUST_FILE},
    history,
};

const RETIREMENT_EFFECT: &str = "once this is deployed, the certificates of the old authority are refused, also those that are kept elsewhere, and that cannot be undone";

#[derive(Debug, Subcommand)]
pub(super) enum AuthorityCommand {
    /// Make a new authority, which signs from now on; the old one stays trusted
    Add {
        /// For how many days it is valid
        #[arg(long, default_value_t = AUTHORITY_DAYS, value_parser = clap::value_parser!(u16).range(2..))]
        days: u16,
    },
    /// Trust only the newest authority, and delete the key of the old one
    Retire {
        /// Give up all certificates of the old authority, also those that are kept elsewhere
        #[arg(long)]
        yes: bool,
    },
    /// Print the certificates of the trusted authorities and nothing else, as the ca.pem of terminals and connected systems
    Export,
}

pub(super) fn run(
    command: &AuthorityCommand,
    dir: &ClusterDir,
    output: Output,
    env: &Env,
) -> Result<(), Failure> {
    let deploy = how_to_deploy(dir, TRUST_FILE)?;
    let (headline, next) = match command {
        AuthorityCommand::Add { days } => {
            add(*days, dir, env)?;
            let renew = dir.command("pki renew");
            let export = dir.command("pki authority export");
            let next = format!(
                "{deploy}, give the new {TRUST_FILE} to every operator, and the output of `{export}` to every terminal and connected system; only then run `{renew}`"
            );
            ("the old and a new authority are trusted", next)
        }
        AuthorityCommand::Retire { yes } => {
            if dir.trust()?.authorities().len() > 1 {
                let hazard = Hazard::new(RETIREMENT_EFFECT, "--yes", *yes);
                hazard::confirm([hazard.remedy("renew them first")])?;
            }
            retire(dir, env)?;
            ("only the newest authority is trusted", deploy)
        }
        AuthorityCommand::Export => {
            let pem = authority::certificates_only(&dir.trust()?.pem());
            return output.print(&json!({ "pem": pem }), |_| pem.clone());
        }
    };
    let trust = dir.trust()?;
    let trusted = trust
        .authorities()
        .iter()
        .map(|it| Listed::new(it, None, None, env));
    let result = json!({ "authorities": trusted.collect::<Vec<_>>(), "next": next });
    output.print(&result, |painter| {
        format!("{}\nNext, {next}.", painter.paint(Style::Good, headline))
    })
}

/// The new key is written last, so an interrupted run can be repeated.
pub(super) fn add(days: u16, dir: &ClusterDir, env: &Env) -> Result<(), Failure> {
    let (key_file, old_key_file) = (dir.path(KEY_FILE), dir.path(OLD_KEY_FILE));
    // An authority whose key is lost, or cannot be used here, can be replaced too.
    let key = key_file
        .exists()
        .then(|| keys::read_secret(&key_file))
        .transpose()?;
    if old_key_file.exists() && Some(keys::read_secret(&old_key_file)?) != key {
        return Err(
            Failure::usage("an authority is being replaced already").next(format!(
                "finish that with `{}`",
                dir.command("pki authority retire")
            )),
        );
    }
    let new =
        CertificateAuthority::new_valid(&dir.cluster.cluster_id, authority::valid_for(days, env))?;
    let both = Trust::from_pem([new.cert_pem(), &dir.trust()?.pem()].concat().as_bytes());
    dir.commit(
        both.expect("both parts are valid, and the new name is unique"),
        history::ADD_AUTHORITY,
        env,
    )?;
    if let Some(key) = key {
        files::replace(&old_key_file, &key)?;
    }
    files::replace(&key_file, new.key_pem().as_bytes())
}

pub(super) fn retire(dir: &ClusterDir, env: &Env) -> Result<(), Failure> {
    let (newest, mut trust) = (dir.authority(KEY_FILE)?, dir.trust()?);
    let mut held = dir.held()?.into_iter();
    if let Some((path, _)) = held.find(|(_, it)| is_usable(it, &trust) && !newest.has_issued(it)) {
        return Err(
            Failure::usage(format!("{} is still from an old authority", path.display())).next(
                format!("run `{}`, and deploy that first", dir.command("pki renew")),
            ),
        );
    }
    trust.keep_only(&newest);
    dir.commit(trust, history::RETIRE_AUTHORITY, env)?;
    let old_key_file = dir.path(OLD_KEY_FILE);
    if old_key_file.exists() {
        fs::remove_file(&old_key_file)
            .map_err(|error| files::cannot_write(&old_key_file, &error))?;
    }
    Ok(())
}
