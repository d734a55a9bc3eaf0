//! The checks of a node's start, for a caller that does not start it. They change nothing.

use std::path::Path;
use std::sync::Arc;

use quorate_link::env::Env;
use quorate_link::identity::Role;
use quorate_link::rotation::Certificates;
use quorate_link::tls::ClientAuth;

use crate::config::NodeConfig;
use crate::error::NodeError;
use crate::limits;
use crate::storage::{DiskIdentity, DiskSpace, format, owner};

/// The difference between two nodes' clocks from which on one of them leads nothing, milliseconds.
pub const CLOCK_WRONG_MS: u64 = limits::CLOCK_WRONG_MS;

/// The node's certificates.
///
/// # Errors
/// They cannot be used, or are not this node's.
pub fn certificates(config: &NodeConfig, env: &Env) -> Result<Arc<Certificates>, NodeError> {
    Ok(Certificates::new(
        &config.tls.first,
        Role::Node(config.node_id),
        &config.cluster.cluster_id,
        ClientAuth::Required,
        env,
    )?)
}

/// Whether the data directory has been used before.
///
/// # Errors
/// It has files of another user, another format, or is another node's.
pub fn data_directory(config: &NodeConfig) -> Result<bool, NodeError> {
    let dir = &config.data_dir;
    check_owner(dir)?;
    format::check(dir)?;
    let Some(identity) = DiskIdentity::read(dir)? else {
        return Ok(false);
    };
    identity.check(dir, &config.cluster.cluster_id, config.node_id)?;
    Ok(true)
}

pub(crate) fn check_owner(dir: &Path) -> Result<(), NodeError> {
    owner::check(dir).map_err(|foreign| NodeError::Owner {
        dir: dir.to_owned(),
        user: foreign.user,
        detail: foreign.to_string(),
    })
}

/// The least that a node keeps free on a file system of this size, bytes.
#[must_use]
pub fn reserve_bytes(capacity: u64) -> u64 {
    let empty = DiskSpace {
        capacity,
        free: capacity,
        used: 0,
    };
    empty.reserve()
}
