//! The directory of a cluster that is to be filled from the backups of another one.
//!
//! It has a new id, so that no old node or gateway can join it. It has the old authority, secrets, settings and operators, so that
//! no terminal or operator needs anything new. What the old cluster has retired or revoked is not handed down.

mod machines;
mod settings;

use std::{collections::BTreeSet, path::Path};

use quorate_archive::key_names;
use quorate_backup_format::KeyNames;
use quorate_common::{
    context_file,
    exit::Failure,
    files::{self, Tree},
    keys,
};
use quorate_link::{
    Env, Role,
    certs::{Certificate, CertificateAuthority, Change, Trust},
};

pub(crate) use self::{
    machines::with_same_machines,
    settings::{accept_operators_of, edit},
};
use crate::cluster_dir::{
    CONTEXT_FILE, ClusterDir, FORMER_IDS_FILE, INTEGRATIONS, OPERATORS, TERMINAL,
    authority::{
        self, ARCHIVER, AUTHORITY_DAYS, CONSOLE, ISSUED, KEY_FILE, OLD_KEY_FILE, SETTINGS_FILE,
        TRUST_COPY,
    },
    bundle::CONSOLE_FILE,
    history,
    secrets::{SEALING_PUBLIC_FILE, SECRETS, Secrets},
};

/// What the new cluster gets from the old one's directory.
pub(crate) struct Heritage<'d> {
    pub(crate) old: &'d ClusterDir,
    /// It issues certificates for the new id.
    pub(crate) authority: CertificateAuthority,
    pub(crate) secrets: Secrets,
    /// The clusters whose operators are accepted.
    pub(crate) former_ids: Vec<String>,
    /// What the archive has changed about the directory's keys, each a sentence.
    pub(crate) notes: Vec<String>,
}

impl<'d> Heritage<'d> {
    /// For the cluster with this id. `archived`: the keys that the old cluster had last, which may be later than the directory.
    pub(crate) fn of(
        old: &'d ClusterDir,
        cluster_id: &str,
        archived: Option<&KeyNames>,
        env: &Env,
    ) -> Result<Self, Failure> {
        let mut former_ids = old.former_ids.clone();
        former_ids.push(old.cluster.cluster_id.clone());
        former_ids.extend(archived.map(|it| it.cluster_id.clone()));
        former_ids.sort();
        former_ids.dedup();
        if former_ids.iter().any(|id| id == cluster_id) {
            let what = format!(
                "the old cluster has or had the id {cluster_id} too, so its nodes and gateways could join the new one"
            );
            return Err(Failure::usage(what).next("choose another cluster_id"));
        }
        let (mut secrets, mut notes) = (Secrets::read(old)?, Vec::new());
        let (mut trust, signing) = (old.trust()?, old.authority(KEY_FILE)?);
        if let Some(archived) = archived {
            notes.extend(secrets.catch_up(archived, env));
            notes.extend(update_trust(
                &mut trust,
                &old.authorities()?,
                archived,
                env,
            )?);
        }
        // The new archiver and the new console have certificates of their own.
        let had_console = !old.in_bundles(CONSOLE_FILE)?.is_empty();
        let mut replaced = BTreeSet::new();
        for certificate in old.recorded()? {
            let is_archiver = operator_name(old, &certificate).as_deref() == Some(ARCHIVER);
            let subject = old.subject_of(&certificate);
            let is_console =
                had_console && subject.is_ok_and(|it| it.client() == Some((INTEGRATIONS, CONSOLE)));
            replaced.extend(
                is_archiver
                    .then_some(ARCHIVER)
                    .or(is_console.then_some(CONSOLE)),
            );
            if (is_archiver || is_console) && signing.has_issued(&certificate) {
                let revoked = trust.revoke(&certificate, &signing, env.unix_ms());
                revoked.map_err(unusable_trust)?;
            }
        }
        // A newer copy of the directory may have renewed them.
        for name in replaced {
            trust.record(history::new_change(&Change::revoking(name), env));
        }
        // From here on, the old directory is an older copy of the new one.
        trust.record(history::new_change(history::RECOVER, env));
        Ok(Self {
            authority: authority::with_key(cluster_id, &trust.pem(), &old.path(KEY_FILE))?,
            old,
            secrets,
            former_ids,
            notes,
        })
    }

    /// Accepts the operators of one more cluster.
    pub(crate) fn succeed(&mut self, cluster_id: &str) {
        if self.former_ids.iter().all(|id| id != cluster_id) {
            self.former_ids.push(cluster_id.to_owned());
        }
    }

    /// The same secrets under a new authority, for a cluster that no terminal or operator should trust.
    pub(crate) fn for_rehearsal(
        old: &'d ClusterDir,
        cluster_id: &str,
        env: &Env,
    ) -> Result<Self, Failure> {
        let validity = authority::valid_for(AUTHORITY_DAYS, env);
        Ok(Self {
            authority: CertificateAuthority::new_valid(cluster_id, validity)?,
            secrets: Secrets::read(old)?,
            old,
            former_ids: Vec::new(),
            notes: Vec::new(),
        })
    }

    /// Adds all else that the old directory has to the files of the new one. Returns how their settings differ.
    pub(crate) fn hand_down(&self, tree: &mut Tree) -> Result<Vec<String>, Failure> {
        let notes = settings::carry_over(self.old, tree)?;
        accept_operators_of(&self.former_ids, tree)?;
        tree.add(FORMER_IDS_FILE, self.former_ids.join("\n") + "\n");
        for directory in [ISSUED, SECRETS] {
            self.copy_directory(Path::new(directory), tree)?;
        }
        if self.old.path(SETTINGS_FILE).exists() && tree.get(SETTINGS_FILE).is_none() {
            tree.add(SETTINGS_FILE, keys::read(&self.old.path(SETTINGS_FILE))?);
        }
        // The archive may have shown that its authority is retired.
        let old_key = self.old.path(OLD_KEY_FILE);
        if authority::with_key(
            self.authority.cluster_id(),
            self.authority.cert_pem(),
            &old_key,
        )
        .is_ok()
        {
            tree.add(OLD_KEY_FILE, keys::read_secret(&old_key)?);
        }
        for kind in [OPERATORS, INTEGRATIONS] {
            for home in self.old.directories_in(kind)? {
                self.copy_context(&Path::new(kind).join(files::name_of(&home)), tree)?;
            }
        }
        self.copy_context(Path::new(TERMINAL), tree)?;
        Ok(notes)
    }

    /// Copies the directory of an operator or a terminal, unless the tree has one of its name, and points it to the new cluster.
    pub(crate) fn copy_context(&self, home: &Path, tree: &mut Tree) -> Result<(), Failure> {
        let context = home.join(CONTEXT_FILE);
        let has = |tree: &Tree, path: &Path| tree.iter().any(|(it, _)| it == path);
        if has(tree, &context) {
            return Ok(());
        }
        self.copy_directory(home, tree)?;
        let (old, trusted) = (self.old, self.authority.cert_pem());
        for (name, content) in [
            (TRUST_COPY, old.trust_copy_for(&old.path(home), trusted)),
            (SEALING_PUBLIC_FILE, self.secrets.sealing_public()),
        ] {
            if has(tree, &home.join(name)) {
                tree.add(home.join(name), content);
            }
        }
        let gateways = gateways_in(tree)?;
        edit(tree, &context, |table| {
            table.insert("gateways".to_owned(), gateways.into());
        })
    }

    /// The operators of the directory whose certificates the new cluster accepts, by name. `now_ms`: Unix milliseconds.
    pub(crate) fn operators(&self, now_ms: i64) -> Result<Vec<String>, Failure> {
        let trust = self.trust()?;
        let mut certificates = self.old.recorded()?;
        certificates.extend(self.old.held()?.into_iter().map(|(_, it)| it));
        certificates.retain(|it| {
            trust.has_issuer_of(it) && !trust.is_revoked(it) && it.expires_ms() > now_ms
        });
        let names = certificates.iter();
        let mut names: Vec<_> = names.filter_map(|it| operator_name(self.old, it)).collect();
        names.sort();
        names.dedup();
        Ok(names)
    }

    fn trust(&self) -> Result<Trust, Failure> {
        Trust::from_pem(self.authority.cert_pem().as_bytes()).map_err(unusable_trust)
    }

    /// The certificate in the old directory's own context.
    fn first_certificate(&self) -> Option<Certificate> {
        let context = context_file::load(&self.old.path(CONTEXT_FILE)).ok()?;
        let entry = context.value.operator.as_ref()?;
        authority::read(&context.resolve(&entry.cert)).ok()
    }

    /// Copies the files that the tree lacks.
    fn copy_directory(&self, relative: &Path, tree: &mut Tree) -> Result<(), Failure> {
        for path in files::list(&self.old.path(relative))? {
            let name = relative.join(files::name_of(&path));
            if path.is_file() && tree.get(&name.to_string_lossy()).is_none() {
                tree.add(name, zeroize::Zeroizing::new(keys::read(&path)?));
            }
        }
        Ok(())
    }
}

/// The addresses of the gateways in the first context of a new directory.
pub(crate) fn gateways_in(tree: &Tree) -> Result<Vec<String>, Failure> {
    let context = settings::table(tree, Path::new(CONTEXT_FILE))?;
    let gateways = context.and_then(|mut it| it.remove("gateways")?.try_into().ok());
    Ok(gateways.unwrap_or_default())
}

/// Drops the authorities that were retired, and takes later revocations. No authority is added: whoever has the key of the
/// backups could have written one into the archive. The first of `own` signs.
fn update_trust(
    trust: &mut Trust,
    own: &[CertificateAuthority],
    archived: &KeyNames,
    env: &Env,
) -> Result<Vec<String>, Failure> {
    let mut notes = Vec::new();
    let before = trust.authorities().len();
    trust.retain(|it| own[0].has_issued(it) || !archived.retired.contains(&it.serial()));
    if trust.authorities().len() < before {
        notes.push("an authority that was retired is left out of ca.pem".to_owned());
    }
    if let Some(later) = key_names::trust_of(archived)
        && trust
            .merge_revocations(&later, own, env.unix_ms())
            .map_err(unusable_trust)?
    {
        notes.push(
            "operators who were revoked after this directory was copied stay revoked".to_owned(),
        );
    }
    Ok(notes)
}

fn operator_name(dir: &ClusterDir, certificate: &Certificate) -> Option<String> {
    match dir.role_of(certificate) {
        Ok(Role::Operator(operator)) => Some(operator.name),
        _ => None,
    }
}

fn unusable_trust(error: impl std::fmt::Display) -> Failure {
    Failure::usage(format!("the authorities cannot be handed down: {error}"))
}
