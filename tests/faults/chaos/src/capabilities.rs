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
        let work_dir = directory.join("probe");
        // Without the directory, each attempt fails and says why.
        let _no_room = fs::create_dir_all(&work_dir);
        let tried = Self {
            no_volumes: why_not(&volume::probe(&work_dir)),
            ..Self::probe_without_volumes(&work_dir)
        };
        // If this fails, a library and a small image stay in the run's directory.
        let _stays = fs::remove_dir_all(&work_dir);
        tried
    }

    /// The same, without what needs privileges.
    #[must_use]
    pub fn probe_without_volumes(directory: &Path) -> Self {
        Self {
            no_shim: why_not(&shim::build(directory)),
            no_volumes: Some(NOT_WANTED.to_owned()),
            no_hosts: Some(NOT_WANTED.to_owned()),
        }
    }

    /// Those of a cluster in zones, after the attempt to create its hosts. That has used the C compiler, too.
    #[must_use]
    pub fn with_hosts(hosts: &anyhow::Result<Hosts>) -> Self {
        Self {
            no_shim: why_not(hosts),
            no_volumes: Some(NOT_WANTED.to_owned()),
            no_hosts: why_not(hosts),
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

fn why_not<T>(tried: &anyhow::Result<T>) -> Option<String> {
    tried.as_ref().err().map(|error| format!("{error:#}"))
}
