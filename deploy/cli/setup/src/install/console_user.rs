//! Gives the console a user of its own on a machine with other services, so that it cannot read their secrets.
//!
//! The packaged unit has the shared user, because the files of earlier installations belong to its group. Hiding single files from the
//! unit would not do: such a mount is lost when the file is replaced.

use std::{
    os::unix::process::CommandExt as _,
    path::{Path, PathBuf},
    process::Command,
};

use quorate_common::{
    context_file,
    exit::Failure,
    files::{self, Access},
};

use crate::{
    cluster_dir::{authority::TRUST_COPY, bundle::CONSOLE_FILE},
    config::{self, console::ConsoleFile},
};

/// The package creates it, and lets it pass through `/etc/quorate`.
pub(super) const USER: &str = "quorate-console";

/// Relative to the directory of units.
pub(super) const DROP_IN: &str = "quorate-console.service.d/user.conf";

pub(super) const DROP_IN_TEXT: &str =
    "# Written by `quorate install`.\n[Service]\nUser=quorate-console\nGroup=quorate-console\n";

/// Gives the console's files in `directory` to this group. Returns whether the user can then read all that the console needs.
pub(super) fn hand_over(directory: &Path, user: u32, group: u32) -> Result<bool, Failure> {
    let needed = needed_files(directory)?;
    for path in needed
        .iter()
        .filter(|it| it.parent() == Some(directory) && !it.is_symlink())
    {
        // All services read the authorities, which are no secret.
        let mode = if path.ends_with(TRUST_COPY) {
            0o644
        } else {
            0o640
        };
        let access = Access {
            user: 0,
            group,
            mode,
        };
        access
            .apply(path)
            .map_err(|error| files::cannot_write(path, &error))?;
    }
    Ok(needed.iter().all(|path| can_read(path, user, group)))
}

fn can_read(path: &Path, user: u32, group: u32) -> bool {
    let tested = Command::new("test")
        .arg("-r")
        .arg(path)
        .uid(user)
        .gid(group)
        .status();
    tested.is_ok_and(|it| it.success())
}

/// The installed configuration counts, because an edit on this machine is kept.
fn needed_files(directory: &Path) -> Result<Vec<PathBuf>, Failure> {
    let console = config::load::<ConsoleFile>(&directory.join(CONSOLE_FILE))?;
    let context = context_file::load(&console.resolve(&console.value.context))?;
    let provider = &console.value.provider;
    let https = console
        .value
        .https
        .iter()
        .flat_map(|it| [&it.cert, &it.key]);
    let identity = context
        .value
        .operator
        .iter()
        .flat_map(|it| [&it.cert, &it.key]);
    let mut paths = vec![console.path.clone(), context.path.clone()];
    paths.extend(
        https
            .chain(&provider.ca)
            .chain(&provider.client_secret_file)
            .map(|it| console.resolve(it)),
    );
    paths.extend(
        identity
            .chain([&context.value.ca])
            .map(|it| context.resolve(it)),
    );
    Ok(paths)
}
