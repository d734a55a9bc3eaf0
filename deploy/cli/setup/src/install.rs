//! `quorate install`: puts a bundle into `/etc/quorate`, and starts or reloads its services.

mod console_user;
mod mount;
mod order;
mod services;
mod target;

use std::{
    io::{self, IsTerminal as _},
    path::{Path, PathBuf},
    process::Command,
};

use clap::Args;
use quorate_common::{
    exit::{Exit, Failure},
    ui::output::Output,
};
use quorate_link::Env;
use serde_json::json;

use self::target::Target;
use crate::cluster_dir::bundle::Bundle;

/// Where the packaged units read their configuration.
pub(crate) const ETC: &str = "/etc/quorate";

/// The user of the packaged units.
const USER: &str = "quorate";

/// The arguments of `quorate install`.
#[derive(Args, Debug)]
pub struct InstallArgs {
    /// This machine's directory from `quorate init`, or - for a tar archive of it on standard input
    #[arg(value_name = "BUNDLE")]
    bundle: PathBuf,

    /// Only write the files, to this directory, and start nothing [default: /etc/quorate, with systemd]
    #[arg(long, value_name = "DIR")]
    to: Option<PathBuf>,

    /// Also replace files that were changed here, or are of another bundle; copies are kept in a subdirectory
    #[arg(long)]
    replace: bool,
}

/// Installs a bundle on this machine.
pub fn run(args: &InstallArgs, output: Output, env: &Env) -> Result<Exit, Failure> {
    let bundle = if args.bundle != Path::new("-") {
        Bundle::from_directory(&args.bundle)?
    } else if io::stdin().is_terminal() {
        return Err(Failure::usage(
            "standard input is a terminal, and no tar archive",
        ));
    } else {
        Bundle::from_archive(io::stdin().lock())?
    };
    let is_root = rustix::process::geteuid().is_root();
    let group = is_root.then(|| Some(ids_of(USER)?.1)).flatten();
    if args.to.is_none() && !is_root {
        return Err(Failure::usage(format!("only root can install into {ETC}"))
            .next("use sudo, or name another directory with --to"));
    }
    if args.to.is_none() && group.is_none() {
        return Err(Failure::usage(format!("this machine has no user {USER}"))
            .next("install the package first (docs/operating/install.md)"));
    }
    let directory = args.to.as_deref().unwrap_or(Path::new(ETC));
    let placed = Target::open(directory, group)?.place(&bundle, args.replace, env)?;
    let services = match args.to {
        None => services::bring_up(&bundle, &placed)?,
        Some(_) => Vec::new(),
    };
    let result = json!({
        "machine": bundle.label.machine,
        "dir": directory.display().to_string(),
        "written": placed.written,
        "kept": placed.kept,
        "copies": placed.copies.as_ref().map(|path| path.display().to_string()),
        "services": services,
        "warnings": placed.warnings,
    });
    output.print(&result, |_| {
        let mut lines = vec![match &placed.written[..] {
            [] => format!("{}: no file has changed", directory.display()),
            written => format!("{}: wrote {}", directory.display(), written.join(", ")),
        }];
        lines.extend(
            placed
                .kept
                .iter()
                .map(|name| format!("kept {name}, which was changed here")),
        );
        lines.extend(
            placed
                .copies
                .iter()
                .map(|path| format!("the files that were replaced are in {}", path.display())),
        );
        lines.extend(services.iter().map(ToString::to_string));
        lines.extend(placed.warnings.iter().map(|it| format!("warning: {it}")));
        lines.join("\n")
    })?;
    Ok(Exit::Ok)
}

/// The ids of a user and of its group. `id` also knows users that are not in `/etc/passwd`.
fn ids_of(user: &str) -> Option<(u32, u32)> {
    let id = |option| {
        let printed = Command::new("id").args([option, user]).output().ok()?;
        String::from_utf8_lossy(&printed.stdout).trim().parse().ok()
    };
    id("-u").zip(id("-g"))
}
