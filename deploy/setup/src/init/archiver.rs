//! The archiver of an inventory: its configuration, and its files in the bundle of its machine.

use std::{net::SocketAddr, path::Path, slice};

use quorate_archive::place;
use quorate_client::context::ContextFile;
use quorate_link::{Env, Operator, OperatorRole, Role};
use quorate_shell::{
    exit::Failure,
    files::{self, Tree},
    keys,
};
use serde_json::json;
use zeroize::Zeroizing;

use super::machines::Issuer;
use crate::{
    cluster_dir::{
        CONTEXT_FILE, ClusterDir, authority,
        bundle::{ARCHIVER_FILE, ARCHIVER_VARIABLES_FILE},
        secrets::{self, BACKUP_KEY_FILE, Key, SECRETS},
    },
    config::{
        Loaded,
        archiver::ArchiverFile,
        inventory::{Derived, InventoryFile, MachineRole},
    },
};

/// The name in its certificate, and in the audit log.
const OPERATOR: &str = "archiver";

/// The only directory to which its unit lets it write.
const STATE_DIRECTORY: &str = "/var/lib/quorate-archive";

/// Fails with what is wrong about `[archive]` and the machines with the role archiver.
pub(super) fn check(file: &InventoryFile) -> Result<(), String> {
    let machines = file.machine.iter();
    let archivers = machines.filter(|it| it.roles.contains(&MachineRole::Archiver));
    let place = match (&file.archive, archivers.count()) {
        (None, 0) => return Ok(()),
        (None, _) => return Err("the role archiver needs an [archive] with a `place`".to_owned()),
        (Some(archive), 1) => &archive.place,
        (Some(_), count) => {
            return Err(format!(
                "[archive] needs one machine with the role archiver, and there are {count}"
            ));
        }
    };
    if file.operator == OPERATOR {
        return Err(format!(
            "`operator`: {OPERATOR} is the name of the archiver"
        ));
    }
    if place.starts_with(place::SCHEME) {
        place::parse_address(place).map_err(|failure| format!("[archive]: {}", failure.what))?;
    } else if !Path::new(place).is_absolute() {
        return Err(
            "[archive]: `place` is s3://BUCKET/PREFIX, or an absolute path on the archiver's machine"
                .to_owned(),
        );
    }
    Ok(())
}

/// `None`: the inventory has no archive.
pub(super) fn configure(
    inventory: &Loaded<InventoryFile>,
    metrics_listen: SocketAddr,
) -> Result<Option<Derived<ArchiverFile>>, Failure> {
    let Some(archive) = &inventory.value.archive else {
        return Ok(None);
    };
    let mut base = json!({
        "place": archive.place,
        "key": BACKUP_KEY_FILE,
        "context": CONTEXT_FILE,
        "metrics_listen": metrics_listen,
    });
    for (key, value) in [
        ("base_every_hours", archive.base_every_hours),
        ("keep_days", archive.keep_days),
    ] {
        if let Some(value) = value {
            base[key] = value.get().into();
        }
    }
    Ok(Some(inventory.derive(&base, |_| &None)?))
}

/// What the operator must know about this place.
pub(super) fn warning(machine: &str, archiver: &ArchiverFile) -> Option<String> {
    let place = &archiver.place;
    (place.is_absolute() && !place.starts_with(STATE_DIRECTORY)).then(|| {
        format!(
            "the archiver of {machine} cannot write to {} without `ReadWritePaths` in `systemctl edit quorate-archiver`",
            place.display()
        )
    })
}

/// Says where a bucket's credentials belong.
pub(super) fn reminder(bundle: &Path, archiver: &ArchiverFile) -> Option<String> {
    archiver.place.is_relative().then(|| {
        format!(
            "Write the credentials of the object store into {}: see docs/operating/object-stores.md.",
            bundle.join(ARCHIVER_VARIABLES_FILE).display()
        )
    })
}

/// The key of backups in a cluster's directory, if it has one.
pub(super) fn key_in(dir: &ClusterDir) -> Result<Option<Key>, Failure> {
    let path = dir.path(SECRETS).join(BACKUP_KEY_FILE);
    Ok(path.exists().then(|| keys::read_key(&path)).transpose()?)
}

/// The key of backups in a cluster's directory. One is made if there is none.
pub(super) fn provide_key(dir: &ClusterDir, env: &Env) -> Result<Key, Failure> {
    if let Some(key) = key_in(dir)? {
        return Ok(key);
    }
    let key = secrets::random_key(env);
    let path = dir.path(SECRETS).join(BACKUP_KEY_FILE);
    files::replace(&path, key_text(&key).as_bytes())?;
    Ok(key)
}

/// A tree with only the file of this key.
pub(super) fn key_file(key: &Key) -> Tree {
    let mut files = Tree::default();
    files.add(BACKUP_KEY_FILE, key_text(key));
    files
}

/// Its files in a bundle. Its context has the gateways of `template`.
pub(super) fn bundle(
    archiver: &Derived<ArchiverFile>,
    template: &ContextFile,
    key: &Key,
    issuer: &mut Issuer<'_>,
) -> Result<Tree, Failure> {
    let mut files = key_file(key);
    let about =
        "# docs/reference/configuration.md explains the keys. Paths are relative to this file.";
    files.add(ARCHIVER_FILE, format!("{about}\n\n{}", archiver.text));
    let operator = Operator {
        name: OPERATOR.to_owned(),
        roles: [OperatorRole::Cluster].into(),
    };
    issuer.issue(&Role::Operator(operator), &mut files)?;
    authority::add_operator_context(template, &mut files);
    Ok(files)
}

fn key_text(key: &Key) -> Zeroizing<String> {
    secrets::text_of(slice::from_ref(key))
}
