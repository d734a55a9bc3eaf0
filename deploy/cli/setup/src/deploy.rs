//! `quorate deploy`: runs `quorate install` on each machine over SSH, with the machine's bundle as its input.

use std::{
    io::{self, Write as _},
    process::{Command, Stdio},
};

use clap::Args;
use quorate_common::{
    exit::{Exit, Failure},
    files,
    ui::output::{Output, Style},
};
use serde::Serialize;
use serde_json::json;

use crate::cluster_dir::{ClusterDir, DirArg, MACHINES, bundle::Bundle};

/// The arguments of `quorate deploy`.
#[derive(Args, Debug)]
pub struct DeployArgs {
    /// The names of the machines [default: all]
    #[arg(value_name = "MACHINE")]
    machines: Vec<String>,

    #[command(flatten)]
    dir: DirArg,

    #[command(flatten)]
    ssh: SshArg,

    /// Also replace files that were changed on a machine, or are of another bundle; the machine keeps copies
    #[arg(long)]
    replace: bool,
}

/// The option that says how to log in.
#[derive(Args, Debug)]
pub(crate) struct SshArg {
    /// The command that logs in, with options separated by spaces. The user must be root@, or use sudo without a password
    #[arg(
        long,
        value_name = "COMMAND",
        default_value = "ssh -o ConnectTimeout=10"
    )]
    ssh: String,
}

/// The result on one machine.
#[derive(Serialize)]
pub(crate) struct Deployed {
    pub(crate) machine: String,
    pub(crate) installed: bool,
    /// What the machine, or SSH, has printed.
    pub(crate) output: String,
}

/// Installs the bundles of a cluster's directory on their machines.
pub fn run(args: &DeployArgs, output: Output) -> Result<Exit, Failure> {
    let dir = ClusterDir::open_current(&args.dir.dir)?;
    let results = install_all(&dir, &args.machines, &args.ssh, args.replace, output)?;
    let failed = results.iter().filter(|it| !it.installed);
    let failed: Vec<_> = failed.map(|it| &*it.machine).collect();
    output.print(&json!({ "machines": results }), |painter| {
        let mut text = String::new();
        for result in &results {
            let (style, word) = if result.installed {
                (Style::Good, "installed")
            } else {
                (Style::Bad, "FAILED")
            };
            text += &painter.paint(style, &format!("{}: {word}", result.machine));
            text.extend(result.output.lines().map(|line| format!("\n  {line}")));
            text.push('\n');
        }
        if !failed.is_empty() {
            text += &format!(
                "\nCorrect the cause, then run: {} {}",
                dir.command("deploy"),
                failed.join(" ")
            );
        }
        text
    })?;
    Ok(if failed.is_empty() {
        Exit::Ok
    } else {
        Exit::Failed
    })
}

/// Installs on all machines, and fails with what those have printed on which it could not.
pub(crate) fn install_everywhere(
    dir: &ClusterDir,
    ssh: &SshArg,
    advice: &str,
    output: Output,
) -> Result<(), Failure> {
    let results = install_all(dir, &[], ssh, false, output)?;
    let failed = results.iter().filter(|it| !it.installed);
    let failed: Vec<_> = failed
        .map(|it| format!("{}: {}", it.machine, it.output))
        .collect();
    if failed.is_empty() {
        return Ok(());
    }
    Err(Failure::unexpected(format!("cannot install on {}", failed.join("; "))).next(advice))
}

/// Tries every one of these machines, or all: one that is down must not keep a revocation from the others.
fn install_all(
    dir: &ClusterDir,
    machines: &[String],
    SshArg { ssh }: &SshArg,
    replace: bool,
    output: Output,
) -> Result<Vec<Deployed>, Failure> {
    // A bundle may have been edited.
    dir.update_rehearsal_copies()?;
    let mut results = Vec::new();
    for bundle in bundles(dir, machines)? {
        let label = &bundle.label;
        output.print_progress(&format!("installing on {} ({})", label.machine, label.ssh));
        results.push(install(&bundle, ssh, replace).map_err(|error| {
            Failure::usage(format!("cannot run `{ssh}`: {error}"))
                .next("install an SSH client, or copy each bundle and run `quorate install` on its machine")
        })?);
    }
    Ok(results)
}

/// Reads all of them first, so that a mistake in one changes no machine.
pub(crate) fn bundles(dir: &ClusterDir, names: &[String]) -> Result<Vec<Bundle>, Failure> {
    let mut paths = dir.bundles()?;
    let known: Vec<_> = paths.iter().map(|path| files::name_of(path)).collect();
    if known.is_empty() {
        return Err(Failure::usage(format!(
            "{} has no bundle",
            dir.path(MACHINES).display()
        )));
    }
    if let Some(unknown) = names.iter().find(|name| !known.contains(name)) {
        return Err(Failure::usage(format!("there is no machine {unknown}"))
            .next(format!("choose among {}", known.join(", "))));
    }
    paths.retain(|path| names.is_empty() || names.contains(&files::name_of(path)));
    Bundle::read_all(&paths)
}

fn install(bundle: &Bundle, ssh: &str, replace: bool) -> io::Result<Deployed> {
    let archive = bundle.to_archive()?;
    let mut words = ssh.split_whitespace();
    let mut command = Command::new(words.next().unwrap_or_default());
    command.args(words).args(["--", &bundle.label.ssh]);
    if !bundle.label.ssh.starts_with("root@") {
        // The input is the bundle, so sudo cannot ask for a password.
        command.args(["sudo", "-n"]);
    }
    command.args(["quorate", "install", "-"]);
    command.args(replace.then_some("--replace"));
    command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let mut child = command.spawn()?;
    if let Some(mut input) = child.stdin.take() {
        // If the login has failed, its message says more. The machine refuses a part of a bundle.
        let _closed_early = input.write_all(&archive);
    }
    let ended = child.wait_with_output()?;
    let printed = String::from_utf8_lossy(&[ended.stdout, ended.stderr].concat()).into_owned();
    Ok(Deployed {
        machine: bundle.label.machine.clone(),
        installed: ended.status.success(),
        output: printed
            .trim()
            .replace(|it: char| it.is_control() && it != '\n', ""),
    })
}
