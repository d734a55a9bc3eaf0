//! The steps of a migration from release 0.1.0, which `quorate migrate` and `quorate demo` share.

use std::{
    fs::File,
    io::{ErrorKind, Write as _},
    path::Path,
};

use quorate_common::{
    exit::{Exit, Failure},
    keys,
    ui::{output::Output, progress},
};
use quorate_link::{
    Operator, OperatorRole,
    certs::{self, ReissueError},
};
use quorate_node::migrate::{self, DiskPair, MigrateError, MigratedDisk};

/// The files of a cluster's certificate authority.
#[derive(Clone, Copy)]
pub struct Authority<'a> {
    /// PEM: every trusted authority.
    pub certificates: &'a Path,
    /// PEM: the private key of one of them.
    pub key: &'a Path,
}

/// Converts data directories, and shows the progress.
pub async fn disks(pairs: &[DiskPair], output: Output) -> Result<Vec<MigratedDisk>, Failure> {
    let bar = progress::counter("shards", 0, output);
    let migrated = migrate::migrate(pairs, |done, total| {
        bar.set_length(total as u64);
        bar.set_position(done as u64);
    });
    let migrated = migrated.await;
    bar.finish_and_clear();
    migrated.map_err(failure)
}

/// Writes a new file `to` with a certificate that gives these roles to the operator of the certificate `from`.
pub fn operator(
    from: &Path,
    to: &Path,
    roles: &[OperatorRole],
    authority: Authority<'_>,
) -> Result<Operator, Failure> {
    let (trusted, key) = (
        keys::read(authority.certificates)?,
        keys::read_secret(authority.key)?,
    );
    let issued = certs::with_roles(
        &keys::read(from)?,
        roles.iter().copied().collect(),
        &String::from_utf8_lossy(&trusted),
        &String::from_utf8_lossy(&key),
    );
    let issued = issued.map_err(|error| {
        let file = if let ReissueError::Issue(_) = error {
            authority.key
        } else {
            from
        };
        Failure::usage(format!("{}: {error}", file.display()))
    })?;
    let write = |mut file: File| {
        file.write_all(issued.cert_pem.as_bytes())?;
        file.sync_all()
    };
    File::create_new(to).and_then(write).map_err(|error| {
        let to = to.display();
        match error.kind() {
            ErrorKind::AlreadyExists => {
                Failure::usage(format!("{to} exists, and is not replaced")).next("name a new file")
            }
            _ => Failure::usage(format!("cannot write {to}: {error}")),
        }
    })?;
    Ok(issued.operator)
}

/// The exit code and the advice for a disk that was not converted.
fn failure(error: MigrateError) -> Failure {
    const STOP_CLEANLY: &str = "start the cluster with release 2891c27 again, stop its gateways, wait some seconds, stop \
        its nodes with SIGTERM, and convert every disk again";
    const LEAVE_OUT: &str = "if the other nodes' disks can be converted, start this node with an empty data_dir, and the \
        cluster copies the data there";
    let what = error.to_string();
    match error {
        MigrateError::NoData { .. } => {
            Failure::usage(what).next("name the data_dir of its node.toml")
        }
        MigrateError::Running { .. } => {
            Failure::usage(what).next("stop every node of the cluster first")
        }
        MigrateError::Unsettled { .. } => Failure::usage(what).next(STOP_CLEANLY),
        MigrateError::NeedsOtherDisks { .. } => Failure::usage(what).next(format!(
            "convert the disks of all nodes in one command; or {STOP_CLEANLY}"
        )),
        MigrateError::TargetInUse { .. } => {
            Failure::usage(what).next("choose a new or empty directory")
        }
        MigrateError::Unreadable { .. } => Failure::unexpected(what).next(LEAVE_OUT),
        MigrateError::Unwritable { .. } => {
            Failure::unexpected(what).next("correct this and repeat the command")
        }
        MigrateError::Recount { .. } => Failure::new(Exit::Difference, what).next(LEAVE_OUT),
        _ => Failure::usage(what),
    }
}
