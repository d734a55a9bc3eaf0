//! Starts and reloads the systemd units of a bundle.
//!
//! Invariant: no node or gateway is restarted, and a unit that an operator has stopped stays so. Only an operator knows when a
//! node may stop.

use std::{fmt, path::Path, process::Command};

use quorate_shell::exit::Failure;
use serde::Serialize;

use super::{ETC, mount};
use crate::cluster_dir::{
    CLUSTER_FILE, CONTEXT_FILE,
    authority::TRUST_COPY,
    bundle::{
        ARCHIVER_FILE, ARCHIVER_VARIABLES_FILE, Bundle, CLIENT_SECRET_FILE, CONSOLE_CONTEXT_FILE,
        CONSOLE_FILE, GATEWAY_FILE, NODE_FILE, PROVIDER_CA_FILE, PUBLIC_GATEWAY_FILE,
    },
    secrets::BACKUP_KEY_FILE,
};
use crate::config::{self, archiver::ArchiverFile};

/// It cannot reload. No sale waits for it, and it continues where it has stopped, so it is restarted.
const ARCHIVER_UNIT: &str = "quorate-archiver";

/// It cannot reload either. A restart ends its sessions, as a change of roles must.
const CONSOLE_UNIT: &str = "quorate-console";

/// Each unit, and the files that it reads only at its start. A bundle with the first of them needs the unit.
const UNITS: [(&str, &[&str]); 5] = [
    ("quorate-node", &[NODE_FILE, CLUSTER_FILE]),
    ("quorate-gateway", &[GATEWAY_FILE]),
    ("quorate-public-gateway", &[PUBLIC_GATEWAY_FILE]),
    (
        ARCHIVER_UNIT,
        &[
            ARCHIVER_FILE,
            ARCHIVER_VARIABLES_FILE,
            BACKUP_KEY_FILE,
            CONTEXT_FILE,
            TRUST_COPY,
            "operator.pem",
            "operator.key",
        ],
    ),
    (
        CONSOLE_UNIT,
        &[
            CONSOLE_FILE,
            CONSOLE_CONTEXT_FILE,
            CLIENT_SECRET_FILE,
            PROVIDER_CA_FILE,
            TRUST_COPY,
            "integration.pem",
            "integration.key",
        ],
    ),
];

/// A unit after the installation.
#[derive(Serialize)]
pub(super) struct Service {
    unit: &'static str,
    state: State,
}

#[derive(Clone, Copy, Serialize)]
#[serde(rename_all = "snake_case")]
enum State {
    Started,
    Reloaded,
    NeedsRestart,
    Restarted,
    Unchanged,
    Stopped,
}

/// `written`: the files that have changed.
pub(super) fn bring_up(bundle: &Bundle, written: &[String]) -> Result<Vec<Service>, Failure> {
    let mut services = Vec::new();
    for (unit, read_at_start) in UNITS {
        if bundle.files.get(read_at_start[0]).is_none() {
            continue;
        }
        if unit == ARCHIVER_UNIT {
            require_mount()?;
        }
        let named = bundle.named_by(read_at_start[0]);
        let is_read = |name: &String| read_at_start.contains(&&**name) || named.contains(name);
        let is_configured_anew = written.iter().any(is_read);
        let state = if systemctl(&["is-active", unit]).is_ok() {
            refresh(unit, is_configured_anew)?
        } else if systemctl(&["is-enabled", unit]).is_ok() {
            State::Stopped
        } else {
            systemctl(&["enable", "--now", unit])?;
            State::Started
        };
        services.push(Service { unit, state });
    }
    Ok(services)
}

/// The installed configuration counts, because an edit on this machine is kept.
fn require_mount() -> Result<(), Failure> {
    let file = config::load::<ArchiverFile>(&Path::new(ETC).join(ARCHIVER_FILE))?;
    if mount::record(&file.place(), mount::DROP_IN.as_ref())? {
        systemctl(&["daemon-reload"])?;
    }
    Ok(())
}

/// Lets a running unit use the new files, as far as it can.
fn refresh(unit: &str, is_configured_anew: bool) -> Result<State, Failure> {
    let (verb, state) = match (unit, is_configured_anew) {
        (ARCHIVER_UNIT | CONSOLE_UNIT, false) => return Ok(State::Unchanged),
        (ARCHIVER_UNIT | CONSOLE_UNIT, true) => ("restart", State::Restarted),
        (_, false) => ("reload", State::Reloaded),
        (_, true) => ("reload", State::NeedsRestart),
    };
    systemctl(&[verb, unit]).map(|()| state)
}

fn systemctl(arguments: &[&str]) -> Result<(), Failure> {
    let why = match Command::new("systemctl").args(arguments).output() {
        Ok(ended) if ended.status.success() => return Ok(()),
        Ok(ended) => String::from_utf8_lossy(&ended.stderr).trim().to_owned(),
        Err(error) => error.to_string(),
    };
    let command = arguments.join(" ");
    Err(Failure::unexpected(format!(
        "the files are in place, but `systemctl {command}` failed: {why}"
    )))
}

impl fmt::Display for Service {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let unit = self.unit;
        match self.state {
            State::Started => write!(f, "{unit} is enabled and started"),
            State::Reloaded => write!(f, "{unit} has read its certificates and keys again"),
            State::NeedsRestart => write!(
                f,
                "{unit} uses its new configuration after `systemctl restart {unit}`"
            ),
            State::Restarted => write!(f, "{unit} is restarted with its new files"),
            State::Unchanged => write!(f, "{unit} runs, and its files have not changed"),
            State::Stopped => write!(
                f,
                "{unit} is enabled, but does not run: see `systemctl status {unit}`"
            ),
        }
    }
}
