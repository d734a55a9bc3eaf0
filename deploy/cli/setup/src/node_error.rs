//! Explains the errors of a node, for `quorate node` and `quorate doctor`.

use quorate_common::exit::Failure;
use quorate_node::NodeError;

/// The exit code and the advice for a node that cannot start or has stopped.
pub fn failure(error: NodeError) -> Failure {
    let text = error.to_string();
    match error {
        NodeError::Config(_) => Failure::usage(text).next("correct the cluster's configuration"),
        NodeError::Tls(_) => Failure::usage(text).next("check the files under [tls]"),
        NodeError::Listen { .. } => {
            Failure::usage(text).next("choose another address, or stop what uses it")
        }
        NodeError::NeedsMigration(..) => {
            Failure::usage(text).next("see docs/operating/old-data.md")
        }
        NodeError::Disk(_) => Failure::usage(text).next("check data_dir"),
        NodeError::Owner { dir, user, .. } => {
            Failure::usage(text).next(format!("as root: chown -R {user} {}", dir.display()))
        }
        NodeError::AlreadyRunning { .. } => {
            Failure::usage(text).next("stop that process first, or correct data_dir")
        }
        NodeError::Storage { .. } => Failure::unexpected(text).next(format!(
            "the other nodes are not affected; {}",
            quorate_node::REPLACE_DISK
        )),
        NodeError::Version(_) | NodeError::Serve(_) | NodeError::Failed(_) => {
            Failure::unexpected(text)
        }
    }
}
