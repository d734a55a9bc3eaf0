//! Which faults this machine permits. Each capability is tried before a run begins.

use std::{fs, path::Path};

use crate::{kind::Kind, kind::Needs, shim, volume, zones::Hosts};

const NOT_WANTED: &str = "not wanted";

/// The capabilities of this machine, and why others are missing.
#[derive(Clone, Debug, Default)]
pub struct Capabilities {
    /// Why no library can be preloaded.
    pub no_shim: Option<String>,
    /// Why volumes cannot be used.
    pub no_volumes: Option<String>,
    /// Why there can be no hosts in network namespaces.
    pub no_hosts: Option<String>,
}

impl Capabilities {
    /// Tries everything that a cluster on loopback may need, with files in this directory.
    #[must_use]
    pub fn probe(directory: &Path) -> Self {
        let why = |tried: anyhow::Result<()>| tried.err().map(|error| format!("{error:#}"));
        let work_dir = directory.join("probe");
        if let Err(error) = fs::create_dir_all(&work_dir) {
            let no_room = Some(format!("{}: {error}", work_dir.display()));
            return Self {
                no_shim: no_room.clone(),
                no_volumes: no_room,
                no_hosts: Some(NOT_WANTED.to_owned()),
            };
        }
        let tried = Self {
            no_shim: why(shim::build(&work_dir).map(|_| ())),
            no_volumes: why(volume::probe(&work_dir)),
            no_hosts: Some(NOT_WANTED.to_owned()),
        };
        // If this fails, a library and a small image stay in the run's directory.
        let _stays = fs::remove_dir_all(&work_dir);
        tried
    }

    /// The same, without what needs privileges.
    #[must_use]
    pub fn probe_without_volumes(directory: &Path) -> Self {
        let shim = shim::build(directory);
        Self {
            no_shim: shim.err().map(|error| format!("{error:#}")),
            no_volumes: Some(NOT_WANTED.to_owned()),
            no_hosts: Some(NOT_WANTED.to_owned()),
        }
    }

    /// Those of a cluster in zones, after the attempt to create its hosts. That has used the C compiler, too.
    #[must_use]
    pub fn with_hosts(hosts: &anyhow::Result<Hosts>) -> Self {
        let why = hosts.as_ref().err().map(|error| format!("{error:#}"));
        Self {
            no_shim: why.clone(),
            no_volumes: Some(NOT_WANTED.to_owned()),
            no_hosts: why,
        }
    }

    /// Why a kind is not possible on this machine; `None`: it is.
    #[must_use]
    pub fn missing(&self, kind: Kind) -> Option<&str> {
        match kind.needs() {
            Needs::Nothing => None,
            Needs::Shim => self.no_shim.as_deref(),
            Needs::Volumes => self.no_volumes.as_deref(),
            Needs::Hosts => self.no_hosts.as_deref(),
        }
    }
}
