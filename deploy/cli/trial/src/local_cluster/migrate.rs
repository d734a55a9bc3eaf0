//! Converts the directory of a demo of release 0.1.0: the disks, the operator's certificate, and the gateways' files.
//!
//! The new files are first written below `migrating`, at the paths that they will have. When all are complete, that directory is
//! renamed to `migrated`, and each file takes the place of the old one, which moves to `format-1`. A start after an interruption
//! begins again before the renaming, and continues after it.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use quorate_common::{config_file, context_file, exit::Failure, ui::output::thousands};
use quorate_link::OperatorRole;
use quorate_node::migrate::{DiskPair, needs_migration};
use quorate_setup::{
    config::{
        self,
        gateway::{GatewayFile, PublicFile, RoleName},
    },
    local_files,
    migration::{self, Authority},
};

use super::{
    checklist::Checklist,
    directory::cannot_write,
    layout::{Layout, ProcessId},
    prepare,
};

const INCOMPLETE: &str = "migrating";
const COMPLETE: &str = "migrated";
const REPLACED: &str = "format-1";

const OPERATOR_CERTIFICATE: &str = "operator/operator.pem";

/// Does nothing if the directory is one of a later release.
pub(crate) async fn migrate(layout: &Layout, checklist: &Checklist) -> Result<(), Failure> {
    convert(layout, checklist).await?;
    declare_trial(layout)
}

/// States what a demo needs, and what its first files left to defaults that now suit production. Earlier conversions did not add it.
fn declare_trial(layout: &Layout) -> Result<(), Failure> {
    let path = layout.context_file();
    if context_file::load(&path)?.value.purpose.is_none() {
        let old = config_file::read_text(&path)?;
        // Release 0.1.0 cannot read the key, so a rollback needs the old file.
        if layout.path(REPLACED).exists() {
            prepare::write(&layout.path(REPLACED).join("context.toml"), &old)?;
        }
        prepare::write(&path, &format!("purpose = \"trial\"\n{old}"))?;
    }
    for gateway in layout.gateways() {
        let path = layout.config_file(gateway);
        let mut file = config::load::<GatewayFile>(&path)?.value;
        let old = local_files::text(&file);
        file.role.get_or_insert(RoleName::All);
        let new = local_files::text(&file);
        if new != old {
            prepare::write(&path, &new)?;
        }
    }
    Ok(())
}

async fn convert(layout: &Layout, checklist: &Checklist) -> Result<(), Failure> {
    let complete = layout.path(COMPLETE);
    if !complete.exists() {
        if !layout
            .nodes()
            .any(|node| needs_migration(&layout.path(data_dir(node))))
        {
            return Ok(());
        }
        let incomplete = layout.path(INCOMPLETE);
        remove(&incomplete)?;
        write_new_files(layout, &incomplete, checklist).await?;
        rename(&incomplete, &complete)?;
    }
    for path in replaced_paths(layout) {
        let (new, used) = (complete.join(&path), layout.path(&path));
        if new.exists() {
            if used.exists() {
                rename(&used, &layout.path(REPLACED).join(&path))?;
            }
            rename(&new, &used)?;
        }
    }
    remove(&complete)?;
    checklist.note(&format!(
        "the old files are in {}",
        layout.path(REPLACED).display()
    ));
    Ok(())
}

/// Every path that [`write_new_files`] may write, relative to its directory.
fn replaced_paths(layout: &Layout) -> impl Iterator<Item = PathBuf> {
    let others = [OPERATOR_CERTIFICATE, prepare::LANDMARKS_FILE].map(PathBuf::from);
    let gateways = layout.gateways().map(ProcessId::config_file);
    layout.nodes().map(data_dir).chain(gateways).chain(others)
}

fn data_dir(node: ProcessId) -> PathBuf {
    Path::new(&node.name()).join(local_files::DATA_DIR)
}

async fn write_new_files(
    layout: &Layout,
    dir: &Path,
    checklist: &Checklist,
) -> Result<(), Failure> {
    let pair = |node| DiskPair {
        from: layout.path(data_dir(node)),
        to: dir.join(data_dir(node)),
    };
    let pairs = layout.nodes().map(pair);
    let pairs: Vec<_> = pairs.filter(|pair| needs_migration(&pair.from)).collect();
    let disks = migration::disks(&pairs, checklist.output).await?;

    let authority = Authority {
        certificates: &layout.path("ca/ca.pem"),
        key: &layout.path("ca/ca.key"),
    };
    let certificate = with_parent(dir.join(OPERATOR_CERTIFICATE))?;
    migration::operator(
        &layout.path(OPERATOR_CERTIFICATE),
        &certificate,
        &OperatorRole::ALL,
        authority,
    )?;

    for gateway in layout.gateways() {
        let old = config::load::<GatewayFile>(&layout.config_file(gateway))?.value;
        let path = with_parent(dir.join(gateway.config_file()))?;
        prepare::write(
            &path,
            &local_files::text(&gateway_file(layout, gateway, old)),
        )?;
    }
    prepare::write_landmarks(dir)?;
    let sales: u64 = disks.iter().map(|disk| disk.counts.sales).sum();
    checklist.done(&format!(
        "converted the data of release 2891c27: {} disks with {} copies of sales, counted again",
        disks.len(),
        thousands(sales)
    ));
    Ok(())
}

/// The old settings, and those of a new demo for what the old release did not have, such as the till.
fn gateway_file(layout: &Layout, gateway: ProcessId, old: GatewayFile) -> GatewayFile {
    let new = prepare::gateway_file(layout, gateway);
    let public = old.public.zip(new.public).map(|(old, new)| PublicFile {
        listen: old.listen,
        product: old.product,
        connections_max: old.connections_max.or(new.connections_max),
        ..new
    });
    GatewayFile {
        role: old.role,
        listen: old.listen,
        seeds: old.seeds,
        session_lifetime_seconds: old.session_lifetime_seconds,
        tls: old.tls,
        secrets: old.secrets,
        public,
        ..new
    }
}

/// Creates the directory of a file.
fn with_parent(path: PathBuf) -> Result<PathBuf, Failure> {
    let created = path.parent().map_or(Ok(()), fs::create_dir_all);
    created.map_err(|error| cannot_write(&path, &error))?;
    Ok(path)
}

fn rename(from: &Path, to: &Path) -> Result<(), Failure> {
    fs::rename(from, with_parent(to.to_owned())?).map_err(|error| cannot_write(to, &error))
}

fn remove(dir: &Path) -> Result<(), Failure> {
    match fs::remove_dir_all(dir) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(cannot_write(dir, &error)),
        _ => Ok(()),
    }
}
