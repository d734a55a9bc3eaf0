//! Notes the names of a cluster's keys in its archive, and compares them with the keys of a restored cluster. No backup has the
//! keys themselves, and an operator's offline copy may be older than the last of them.

use std::collections::BTreeSet;

use quorate_backup_format::{Archive, BackupError, KeyNames};
use quorate_client::AdminClient;
use quorate_common::{context::CliContext, exit::Failure};
use quorate_link::certs::{Certificate, Trust};
use quorate_proto::admin::{KeyFile, ListKeysRequest};

use crate::place;

/// The keys of a gateway, and the authorities of the context.
pub async fn of_cluster(cluster_id: &str, context: &CliContext) -> Result<KeyNames, Failure> {
    let listed = context.admin(ListKeysRequest {}, AdminClient::list_keys);
    of_files(cluster_id, listed.await?.files, context)
}

pub(crate) fn of_files(
    cluster_id: &str,
    files: Vec<KeyFile>,
    context: &CliContext,
) -> Result<KeyNames, Failure> {
    let trust = Trust::from_pem(&context.file.ca_pem()?);
    let trust = trust.map_err(|error| context.file.invalid(format!("`ca`: {error}")))?;
    Ok(KeyNames {
        cluster_id: cluster_id.to_owned(),
        files: files.into_iter().map(|it| (it.file, it.names)).collect(),
        trust_pem: trust.pem(),
        retired: BTreeSet::new(),
    })
}

/// Writes them, unless the archive has the same.
pub async fn note(archive: &Archive, mut names: KeyNames) -> Result<(), Failure> {
    let known = match archive.key_names(&names.cluster_id).await {
        Err(BackupError::Store(error)) if !error.is_in_cold_storage() => {
            return Err(place::failure(error));
        }
        known => known.ok().flatten(),
    };
    // An operator's own `ca.pem` may lack revocations.
    if let Some((mut trust, earlier)) = trust_of(&names).zip(known.as_ref().and_then(trust_of))
        && trust.add_lists_of(&earlier).is_ok()
    {
        names.trust_pem = trust.pem();
    }
    if let Some(known) = &known {
        let (earlier, present) = (all_of(known), all_of(&names));
        let retired = earlier.union(&known.retired);
        names.retired = retired
            .filter(|it| !present.contains(*it))
            .cloned()
            .collect();
    }
    if known.as_ref() != Some(&names) {
        archive
            .note_key_names(&names)
            .await
            .map_err(place::failure)?;
    }
    Ok(())
}

/// The last keys in the line of a cluster and its successors, with all that any of them has retired. `None`: the archive is of an
/// earlier release.
///
/// # Errors
/// The store does not answer, or the last names cannot be read.
pub async fn last_in_line(
    archive: &Archive,
    cluster_id: &str,
) -> Result<Option<KeyNames>, BackupError> {
    let mut last: Option<KeyNames> = None;
    for id in archive.tenants().await?.lineage(cluster_id) {
        match (archive.key_names(&id).await, &mut last) {
            (names, None) => last = names?,
            (Ok(Some(earlier)), Some(last)) => {
                let present = all_of(last);
                last.retired
                    .extend(earlier.retired.difference(&present).cloned());
            }
            // Its backup key may be retired.
            _ => {}
        }
    }
    Ok(last)
}

/// The names of the keys, and the serials of the authorities.
fn all_of(names: &KeyNames) -> BTreeSet<String> {
    let trust = trust_of(names);
    let authorities = trust.iter().flat_map(Trust::authorities);
    let keys = names.files.values().flatten().cloned();
    keys.chain(authorities.map(Certificate::serial)).collect()
}

/// The authorities and their revocation lists.
pub fn trust_of(names: &KeyNames) -> Option<Trust> {
    Trust::from_pem(names.trust_pem.as_bytes()).ok()
}

/// One sentence for each file that lacks keys or authorities which the archived cluster had. Which peppers are needed depends on the instant,
/// so they are left to the restore.
pub fn missing(archived: &KeyNames, present: &KeyNames) -> Vec<String> {
    let mut sentences = missing_keys(archived, present);
    if let Some((archived, present)) = trust_of(archived).zip(trust_of(present)) {
        let authorities = archived.authorities().iter();
        let lacking = authorities.filter(|it| !present.authorities().contains(it));
        sentences.extend(lacking.map(|it| {
            format!(
                "ca.pem lacks the authority {}: its operators are refused, and terminals that trust only it refuse the gateways",
                it.serial()
            )
        }));
    }
    sentences
}

fn missing_keys(archived: &KeyNames, present: &KeyNames) -> Vec<String> {
    let sentence = |(file, names): (&String, &Vec<String>)| {
        let effect = match &**file {
            "card-keys" => "cards that were issued with it are refused",
            "voucher-keys" => "vouchers that were issued with it are invalid",
            "sealing-keys" => "slips that terminals have sealed with it cannot be read",
            "token-keys" => "open enrolment codes that were issued with it are invalid",
            _ => return None,
        };
        let present = present.files.get(file).map_or(&[][..], Vec::as_slice);
        let lacking = names.iter().filter(|name| !present.contains(name));
        let lacking: Vec<_> = lacking.map(String::as_str).collect();
        (!lacking.is_empty()).then(|| format!("{file} lacks {}: {effect}", lacking.join(", ")))
    };
    archived.files.iter().filter_map(sentence).collect()
}

/// How the keys of a new cluster differ from those of the archived one.
#[derive(Default)]
pub(crate) struct Differences {
    /// All of them, each a sentence. Another authority is among them, although it loses nothing: everybody gets new files.
    pub(crate) warnings: Vec<String>,
    /// A sentence for each file that lacks keys.
    pub(crate) missing_keys: Vec<String>,
    /// The new cluster trusts an authority of the old one, and lacks revocations of operators.
    pub(crate) accepts_revoked: bool,
}

/// Compares the keys of the cluster of the context, which is to be filled from the backups of `cluster_id`. Fails with why it cannot.
pub(crate) async fn compare(
    archive: &Archive,
    cluster_id: &str,
    context: &CliContext,
) -> Result<Differences, String> {
    let archived = last_in_line(archive, cluster_id).await;
    // Earlier releases have noted none.
    let Some(archived) = archived.map_err(|error| error.to_string())? else {
        return Ok(Differences::default());
    };
    let present = of_cluster(cluster_id, context).await;
    let present = present.map_err(|failure| failure.what)?;
    let mut differences = Differences {
        warnings: missing(&archived, &present),
        missing_keys: missing_keys(&archived, &present),
        accepts_revoked: false,
    };
    if let Some((mut trust, archived)) = trust_of(&present).zip(trust_of(&archived))
        && trust.add_lists_of(&archived).unwrap_or(false)
    {
        let why = "the old cluster had revoked operators whom this one's ca.pem accepts: revoke them again with `quorate pki revoke`";
        differences.warnings.push(why.to_owned());
        let mut authorities = archived.authorities().iter();
        differences.accepts_revoked = authorities.any(|it| trust.authorities().contains(it));
    }
    Ok(differences)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_key_that_the_old_cluster_had_is_missing() {
        let with = |names: &[&str]| {
            let names = names.iter().map(ToString::to_string).collect();
            KeyNames {
                files: [("card-keys".to_owned(), names)].into(),
                ..KeyNames::default()
            }
        };
        assert_eq!(missing_keys(&with(&["a"]), &with(&["b", "a"])), [""; 0]);
        let lacking = missing_keys(&with(&["a", "b"]), &with(&["a"]));
        assert!(lacking[0].starts_with("card-keys lacks b:"), "{lacking:?}");
    }
}
