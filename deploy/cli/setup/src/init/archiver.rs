//! The archiver of an inventory: its configuration, and its files in the bundle of its machine.

use std::{net::SocketAddr, path::Path};

use quorate_archive::place;
use quorate_client::context::ContextFile;
use quorate_common::{
    exit::Failure,
    files::{self, Tree},
    hazard::Hazard,
    keys,
};
use quorate_link::Env;
use serde_json::json;

use crate::{
    cluster_dir::{
        CONTEXT_FILE, ClusterDir,
        authority::{self, ARCHIVER, Issuer},
        bundle::{ARCHIVER_FILE, ARCHIVER_VARIABLES_FILE},
        secrets::{self, BACKUP_KEY_FILE, Key, SECRETS},
        subject::Subject,
    },
    config::{
        Loaded, address,
        archiver::{ArchiverFile, KeepDays},
        inventory::{ArchiveChoice, Derived, InventoryFile, KEEP_DAYS_DEFAULT, MachineRole},
    },
};

/// The only directory to which its unit lets it write.
const STATE_DIRECTORY: &str = "/var/lib/quorate-archive";

/// The archiver of a machine.
pub(super) struct Archiver {
    pub(super) value: ArchiverFile,
    text: String,
    /// Empty: those of the other contexts.
    gateways: Vec<String>,
}

/// Fails with what is wrong about `[archive]` and the machines with the role archiver.
pub(super) fn check(file: &InventoryFile) -> Result<(), String> {
    let machines = file.machine.iter();
    let archivers = machines.filter(|it| it.roles.contains(&MachineRole::Archiver));
    let place = match (file.archive(), archivers.count()) {
        (None, _)
            if file
                .machine
                .iter()
                .any(|it| it.roles.contains(&MachineRole::Rehearsal)) =>
        {
            return Err("the role rehearsal needs an [archive]".to_owned());
        }
        (None, 0) => return Ok(()),
        (None, _) => return Err("the role archiver needs an [archive] with a `place`".to_owned()),
        (Some(archive), 1) => &archive.place,
        (Some(_), count) => {
            return Err(format!(
                "[archive] needs one machine with the role archiver, and there are {count}"
            ));
        }
    };
    let mut addresses = file
        .archive()
        .into_iter()
        .flat_map(|it| &it.gateway_addresses);
    if let Some(bad) = addresses.find(|it| !address::is_host_and_port(it)) {
        return Err(format!(
            "[archive]: `gateway_addresses`: {bad:?} is not HOST:PORT"
        ));
    }
    if file.operator == ARCHIVER {
        return Err(format!(
            "`operator`: {ARCHIVER} is the name of the archiver"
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

/// Gives the archive the default period, unless the inventory has one. Call it only if the archive gets a new key: with an existing key,
/// the place may have backups that the operator has never agreed to delete.
pub(super) fn default_period(file: &mut InventoryFile) {
    if let Some(ArchiveChoice::Section(archive)) = &mut file.archive {
        archive
            .keep_days
            .get_or_insert(KeepDays::Days(KEEP_DAYS_DEFAULT));
    }
}

/// For a new cluster whose inventory has no archive.
pub(super) fn hazard(file: &InventoryFile) -> Option<Hazard> {
    file.archive().is_none().then(|| {
        let effect = "the inventory has no archive, so a disaster or a mistake would lose all sales";
        Hazard::new(effect, "`archive = \"none\"`", file.declines_archive())
            .remedy("give it an [archive] and a machine with the role archiver (docs/operating/install.md#the-archiver)")
    })
}

/// `None`: the inventory has no archive.
pub(super) fn configure(
    inventory: &Loaded<InventoryFile>,
    metrics_listen: SocketAddr,
) -> Result<Option<Archiver>, Failure> {
    let Some(archive) = inventory.value.archive() else {
        return Ok(None);
    };
    let mut base = json!({
        "place": archive.place,
        "key": BACKUP_KEY_FILE,
        "context": CONTEXT_FILE,
        "metrics_listen": metrics_listen,
    });
    if let Some(hours) = archive.base_every_hours {
        base["base_every_hours"] = json!(hours);
    }
    if let Some(period) = archive.keep_days {
        base["keep_days"] = json!(period);
    }
    let Derived { value, text } = inventory.derive(&base, |_| &None)?;
    Ok(Some(Archiver {
        value,
        text,
        gateways: match &archive.gateway_addresses[..] {
            [] => inventory.value.internal_gateway_addresses.clone(),
            own => own.to_vec(),
        },
    }))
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

/// The keys of backups in a cluster's directory, if it has any.
pub(super) fn key_in(dir: &ClusterDir) -> Result<Option<Vec<Key>>, Failure> {
    let path = dir.path(SECRETS).join(BACKUP_KEY_FILE);
    Ok(path.exists().then(|| keys::read_keys(&path)).transpose()?)
}

/// The keys of backups in a cluster's directory. One is made if there is none.
pub(super) fn provide_key(dir: &ClusterDir, env: &Env) -> Result<Vec<Key>, Failure> {
    if let Some(keys) = key_in(dir)? {
        return Ok(keys);
    }
    let keys = vec![secrets::random_key(env)];
    let path = dir.path(SECRETS).join(BACKUP_KEY_FILE);
    files::replace(&path, secrets::text_of(&keys).as_bytes())?;
    Ok(keys)
}

impl Archiver {
    /// Adds its files to a bundle. Its context has the gateways of `template`, unless the inventory names others.
    pub(super) fn add_to(
        &self,
        bundle: &mut Tree,
        template: &ContextFile,
        keys: &[Key],
        issuer: &mut Issuer<'_>,
    ) -> Result<(), Failure> {
        let about =
            "# docs/reference/configuration.md explains the keys. Paths are relative to this file.";
        bundle.add(ARCHIVER_FILE, format!("{about}\n\n{}", self.text));
        bundle.add(BACKUP_KEY_FILE, secrets::text_of(keys));
        let subject = Subject::Role(authority::archiver_role());
        bundle.add(CONTEXT_FILE, subject.context(template, &self.gateways));
        issuer.issue_to(&subject, bundle)
    }
}
