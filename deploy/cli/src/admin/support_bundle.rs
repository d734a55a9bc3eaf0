//! `quorate admin support-bundle`: one archive with what a maintainer needs to find a fault.
//!
//! Invariants: it has no national ID, no sale and no secret; a part that cannot be collected is named, and stops no other.

mod cluster;
mod machine;
mod scrub;

use std::{
    fs::File,
    io,
    os::unix::fs::OpenOptionsExt as _,
    path::{Path, PathBuf},
};

use clap::Args;
use flate2::{Compression, write::GzEncoder};
use jiff::Timestamp;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    ui::output::{Output, Style},
};
use quorate_link::Env;
use quorate_setup::config::server::named_or_installed;
use serde::Serialize;
use serde_json::json;

/// Of the archive's files.
const DIRECTORY: &str = "quorate-support";

#[derive(Args, Debug)]
pub(crate) struct SupportBundleArgs {
    /// The archive to write, which must not exist [default: quorate-support-TIME.tar.gz]
    #[arg(long, value_name = "FILE")]
    to: Option<PathBuf>,

    /// Add this configuration of a node or gateway, with its metrics and the findings of `quorate doctor`; may be repeated [default: those in /etc/quorate]
    #[arg(long, value_name = "FILE")]
    config: Vec<PathBuf>,

    /// Add the metrics at this `metrics_listen`; may be repeated
    #[arg(long, value_name = "HOST:PORT")]
    metrics: Vec<String>,

    /// Add the last 16 MiB of this log; may be repeated [default: the last day of the systemd journal]
    #[arg(long, value_name = "FILE")]
    log_file: Vec<PathBuf>,
}

/// One file of the archive.
struct Part {
    name: String,
    /// Or why it cannot be collected.
    text: Result<String, String>,
}

#[derive(Serialize)]
struct Missing<'p> {
    name: &'p str,
    why: String,
}

impl Part {
    fn new(name: impl Into<String>, text: Result<String, impl ToString>) -> Self {
        Self {
            name: name.into(),
            text: text.map_err(|why| why.to_string()),
        }
    }

    fn json(name: impl Into<String>, value: Result<impl Serialize, Failure>) -> Self {
        let text = value.map_err(|failure| failure.what).and_then(|value| {
            serde_json::to_string_pretty(&value).map_err(|error| error.to_string())
        });
        Self::new(name, text)
    }

    fn missing(&self) -> Option<Missing<'_>> {
        Some(Missing {
            name: &self.name,
            why: scrub::text(self.text.as_ref().err()?),
        })
    }
}

/// `context` may be missing or wrong: the bundle is for bad days.
pub(super) async fn run(
    args: SupportBundleArgs,
    context: Result<CliContext, Failure>,
    output: Output,
    env: &Env,
) -> Result<Exit, Failure> {
    let now = Timestamp::from_millisecond(env.unix_ms()).unwrap_or_default();
    let path = args
        .to
        .unwrap_or_else(|| format!("{DIRECTORY}-{}.tar.gz", now.strftime("%Y%m%dT%H%M%SZ")).into());
    let configs = named_or_installed(args.config);
    let (mut parts, of_machine) = tokio::join!(
        cluster::parts(context),
        machine::parts(configs, args.metrics, args.log_file, env)
    );
    parts.extend(of_machine);
    let collected = parts.iter().filter(|part| part.text.is_ok());
    let collected: Vec<&str> = collected.map(|part| &*part.name).collect();
    let missing: Vec<Missing> = parts.iter().filter_map(Part::missing).collect();
    let contents = json!({
        "file": path,
        "created_at": now,
        "version": env!("CARGO_PKG_VERSION"),
        "collected": collected,
        "missing": missing,
    });
    let index = Part::json("contents.json", Ok(&contents));
    write(&path, [&index].into_iter().chain(&parts), now)?;
    output.show(&contents, |painter| {
        let done = format!(
            "wrote {} with {} files",
            path.display(),
            collected.len() + 1
        );
        let missing = missing
            .iter()
            .map(|it| format!("\n  without {}: {}", it.name, it.why));
        let note =
            "\nIt names machines, sites and operators, but has no national ID, sale or secret.";
        painter.paint(Style::Good, &done) + &missing.collect::<String>() + note
    })
}

fn write<'p>(
    path: &Path,
    parts: impl Iterator<Item = &'p Part>,
    now: Timestamp,
) -> Result<(), Failure> {
    let failed = |error: io::Error| {
        Failure::usage(format!("cannot write {}: {error}", path.display()))
            .next("name another file with --to")
    };
    let mut options = File::options();
    let file = options.write(true).create_new(true).mode(0o600).open(path);
    pack(file.map_err(failed)?, parts, now).map_err(|error| {
        // The error says more than one of removing the rest.
        let _ = std::fs::remove_file(path);
        failed(error)
    })
}

fn pack<'p>(file: File, parts: impl Iterator<Item = &'p Part>, now: Timestamp) -> io::Result<()> {
    let mut archive = tar::Builder::new(GzEncoder::new(file, Compression::default()));
    for Part { name, text } in parts {
        let Ok(text) = text else { continue };
        let mut header = tar::Header::new_gnu();
        header.set_size(text.len() as u64);
        header.set_mode(0o600);
        header.set_mtime(now.as_second().unsigned_abs());
        archive.append_data(&mut header, format!("{DIRECTORY}/{name}"), text.as_bytes())?;
    }
    archive.into_inner()?.finish()?.sync_all()
}
