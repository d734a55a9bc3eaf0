//! Starts and reloads the systemd units of a bundle.
//!
//! Invariant: no node or gateway is restarted, and a unit that an operator has stopped stays so. Only an operator knows when a
//! node may stop.

use std::{fmt, path::Path, process::Command};

use quorate_common::exit::Failure;
use serde::Serialize;

use super::{ETC, USER, console_user, ids_of, mount, target::Placed};
use crate::cluster_dir::{
    CLUSTER_FILE, CONTEXT_FILE,
    authority::TRUST_COPY,
    bundle::{
        ARCHIVER_FILE, ARCHIVER_VARIABLES_FILE, Bundle, CONSOLE_CONTEXT_FILE, CONSOLE_FILE,
        GATEWAY_FILE, NODE_FILE, PUBLIC_GATEWAY_FILE, REHEARSAL_FILE,
    },
    secrets::BACKUP_KEY_FILE,
};
use crate::config::{self, archiver::ArchiverFile};

/// It cannot reload. No sale waits for it, and it continues where it has stopped, so it is restarted.
const ARCHIVER_UNIT: &str = "quorate-archiver";

/// It cannot reload either. A restart ends its sessions, as a change of roles must.
const CONSOLE_UNIT: &str = "quorate-console";

const REHEARSAL_TIMER: &str = "quorate-rehearsal.timer";

const UNITS_DIR: &str = "/etc/systemd/system";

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

/// Fails at the end if the console could read the secrets of other services: those must still get a revocation.
pub(super) fn bring_up(bundle: &Bundle, placed: &Placed) -> Result<Vec<Service>, Failure> {
    let mut written = placed.written.clone();
    written.retain(|name| name != TRUST_COPY || !placed.has_same_trust);
    let has_others = UNITS
        .iter()
        .any(|(unit, files)| *unit != CONSOLE_UNIT && bundle.has(files[0]))
        || bundle.has(REHEARSAL_FILE);
    let is_exposed = bundle.has(CONSOLE_FILE) && !hand_over_console_files(has_others)?;
    let drop_in = has_others.then_some(console_user::DROP_IN_TEXT);
    if bundle.has(CONSOLE_FILE) && !is_exposed && set_unit_file(console_user::DROP_IN, drop_in)? {
        written.push(CONSOLE_FILE.to_owned());
    }
    let mut services = Vec::new();
    for (unit, read_at_start) in UNITS {
        if !bundle.has(read_at_start[0]) || (unit == CONSOLE_UNIT && is_exposed) {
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
        } else {
            start_unless_stopped(unit)?
        };
        services.push(Service { unit, state });
    }
    if bundle.has(REHEARSAL_FILE) {
        services.push(schedule_rehearsal()?);
    }
    if is_exposed {
        let what = format!(
            "all but the console is installed: it could read the secrets of the other services here, because the user {} is missing or cannot read the console's files",
            console_user::USER
        );
        return Err(Failure::usage(what).next("let that user read them, as docs/operating/sign-in.md describes, or give the console a machine of its own"));
    }
    Ok(services)
}

/// Returns false if the console cannot be kept apart. `has_others`: the machine has the secrets of other services.
fn hand_over_console_files(has_others: bool) -> Result<bool, Failure> {
    let hand_over = |name| {
        ids_of(name).map_or(Ok(false), |(user, group)| {
            console_user::hand_over(ETC.as_ref(), user, group)
        })
    };
    if !has_others || hand_over(console_user::USER)? {
        return Ok(true);
    }
    // A console that an earlier release has started under the shared user still needs its files.
    hand_over(USER)?;
    Ok(false)
}

fn schedule_rehearsal() -> Result<Service, Failure> {
    // The sample is for a copy of the directory that is made by hand, as its heading describes.
    let sample = include_str!("../../../../config/rehearsal/quorate-rehearsal.service");
    let service = sample[sample.find("[Unit]").unwrap_or(0)..].replace(
        "/var/lib/quorate-rehearsal/cluster",
        &format!("{ETC}/{REHEARSAL_FILE}"),
    );
    set_unit_file(
        "quorate-rehearsal.service",
        Some(&format!("# Written by `quorate install`.\n\n{service}")),
    )?;
    set_unit_file(
        REHEARSAL_TIMER,
        Some(include_str!(
            "../../../../config/rehearsal/quorate-rehearsal.timer"
        )),
    )?;
    let state = if systemctl(&["is-active", REHEARSAL_TIMER]).is_ok() {
        State::Unchanged
    } else {
        start_unless_stopped(REHEARSAL_TIMER)?
    };
    Ok(Service {
        unit: REHEARSAL_TIMER,
        state,
    })
}

fn start_unless_stopped(unit: &str) -> Result<State, Failure> {
    if systemctl(&["is-enabled", unit]).is_ok() {
        return Ok(State::Stopped);
    }
    systemctl(&["enable", "--now", unit]).map(|()| State::Started)
}

/// Writes a file of systemd, or removes it. Returns whether it has changed.
fn set_unit_file(name: &str, text: Option<&str>) -> Result<bool, Failure> {
    if !mount::set_file(&Path::new(UNITS_DIR).join(name), text)? {
        return Ok(false);
    }
    systemctl(&["daemon-reload"]).map(|()| true)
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
