//! Errors of the core. While an entry is applied, each one stops the replica, except for a bad record from cluster version 6 on.
//! Denials and refusals are answers, not errors.

use thiserror::Error;

use crate::{keys, state::ReadError};
use quorate_proto::{encoding::DecodeError, version::UnsupportedVersion};

/// Applying or reading failed, and retrying cannot help. The message is complete: there is no source to print.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum CoreError {
    /// The state could not be read.
    #[error("the state could not be read: {0}")]
    Read(ReadError),
    /// A stored value is damaged, or of a newer release.
    #[error(
        "the {} is {}: {fault}",
        keys::describe(key),
        if fault.is_newer() { "newer than this binary" } else { "damaged" }
    )]
    Damaged {
        /// Key of the value.
        key: Vec<u8>,
        /// What is wrong with it.
        fault: DecodeError,
    },
    /// A committed command cannot be read.
    #[error("a committed command cannot be read: {0}")]
    Command(DecodeError),
    /// A committed command has a cluster version by which this build cannot apply it.
    #[error("{0}")]
    Version(UnsupportedVersion),
    /// A time lies outside what the calendar covers.
    #[error("{time_ms} ms lies outside the calendar's range")]
    Time {
        /// Unix milliseconds.
        time_ms: i64,
    },
    /// Stored values contradict each other.
    #[error("the state contradicts itself: {0}")]
    Contradiction(String),
    /// The rows of one holder contradict each other.
    #[error("the {} {why}", keys::describe(key))]
    BadRecord {
        /// Key of the record.
        key: Vec<u8>,
        /// The contradiction, as the end of a sentence about the record.
        why: &'static str,
    },
}

impl From<ReadError> for CoreError {
    fn from(error: ReadError) -> Self {
        Self::Read(error)
    }
}

impl From<DecodeError> for CoreError {
    fn from(error: DecodeError) -> Self {
        Self::Command(error)
    }
}

impl From<UnsupportedVersion> for CoreError {
    fn from(error: UnsupportedVersion) -> Self {
        Self::Version(error)
    }
}

impl CoreError {
    /// Whether a newer release has written what cannot be read.
    #[must_use]
    pub fn is_newer(&self) -> bool {
        match self {
            Self::Damaged { fault, .. } | Self::Command(fault) => fault.is_newer(),
            Self::Version(it) => it.cluster > it.supported.last,
            Self::Read(_) | Self::Time { .. } | Self::Contradiction(_) | Self::BadRecord { .. } => {
                false
            }
        }
    }

    /// Whether this node's disk is at fault. Any other error is the same on every replica of the same build, because all
    /// of them apply the same entries to the same state.
    #[must_use]
    pub fn is_disk_fault(&self) -> bool {
        match self {
            Self::Read(_) => true,
            Self::Damaged { fault, .. } => match fault {
                DecodeError::Short { .. } | DecodeError::Checksum { .. } => true,
                // The value is as it was written.
                DecodeError::Version { .. } | DecodeError::Invalid { .. } => false,
            },
            Self::Command(_)
            | Self::Version(_)
            | Self::Time { .. }
            | Self::Contradiction(_)
            | Self::BadRecord { .. } => false,
        }
    }
}
