//! Starts and reloads the systemd units of a bundle.
//!
//! Invariant: nothing is restarted, and a unit that an operator has stopped stays so. Only an operator knows when a node may stop.

use std::{fmt, process::Command};

use serde::Serialize;

use crate::{
    cluster_dir::{
        CLUSTER_FILE,
        bundle::{Bundle, GATEWAY_FILE, NODE_FILE, PUBLIC_GATEWAY_FILE},
    },
    exit::Failure,
};

/// Each unit, and the files that it reads only at its start. A bundle with the first of them needs the unit.
const UNITS: [(&str, &[&str]); 3] = [
    ("quorate-node", &[NODE_FILE, CLUSTER_FILE]),
    ("quorate-gateway", &[GATEWAY_FILE]),
    ("quorate-public-gateway", &[PUBLIC_GATEWAY_FILE]),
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
    Stopped,
}

/// `written`: the files that have changed.
pub(super) fn bring_up(bundle: &Bundle, written: &[String]) -> Result<Vec<Service>, Failure> {
    let mut services = Vec::new();
    for (unit, read_at_start) in UNITS {
        if bundle.files.get(read_at_start[0]).is_none() {
            continue;
        }
        let is_configured_anew = written.iter().any(|name| read_at_start.contains(&&**name));
        let state = if systemctl(&["is-active", unit]).is_ok() {
            systemctl(&["reload", unit])?;
            if is_configured_anew {
                State::NeedsRestart
            } else {
                State::Reloaded
            }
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
            State::Stopped => write!(
                f,
                "{unit} is enabled, but does not run: see `systemctl status {unit}`"
            ),
        }
    }
}
