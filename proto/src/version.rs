//! Which cluster versions a build supports.

use std::fmt;

use minicbor::{Decode, Encode};
use thiserror::Error;

use crate::ids::ClusterVersion;

/// The cluster versions at which a build proposes and serves. A node announces them whenever it starts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct SupportedVersions {
    /// The earliest.
    #[n(0)]
    pub first: ClusterVersion,
    /// The latest.
    #[n(1)]
    pub last: ClusterVersion,
}

impl SupportedVersions {
    /// A single version.
    #[must_use]
    pub const fn only(version: ClusterVersion) -> Self {
        Self {
            first: version,
            last: version,
        }
    }

    /// The versions whose log entries and rows such a build reads: these and all earlier ones.
    #[must_use]
    pub const fn replayed(self) -> Self {
        Self {
            first: ClusterVersion::FIRST,
            ..self
        }
    }

    /// Checks that a version is supported.
    ///
    /// # Errors
    /// The version is outside this range.
    pub fn check(self, cluster: ClusterVersion) -> Result<(), UnsupportedVersion> {
        match (self.first..=self.last).contains(&cluster) {
            true => Ok(()),
            false => Err(UnsupportedVersion {
                cluster,
                supported: self,
            }),
        }
    }
}

impl fmt::Display for SupportedVersions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.first == self.last {
            true => write!(f, "version {}", self.last),
            false => write!(f, "versions {} to {}", self.first, self.last),
        }
    }
}

/// A node does not support the version of its cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[error("the cluster is at version {cluster}, but this build supports {supported}")]
pub struct UnsupportedVersion {
    /// The version that the cluster is at.
    pub cluster: ClusterVersion,
    /// The versions that the node supports.
    pub supported: SupportedVersions,
}

impl UnsupportedVersion {
    /// What is wrong, and what the operator of the node should do.
    #[must_use]
    pub fn advice(&self) -> String {
        format!("{self}: install the build that the other nodes run")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_version_outside_the_range_is_refused_with_advice() {
        let [one, two, three] = [1, 2, 3].map(ClusterVersion);
        let supported = SupportedVersions {
            first: two,
            last: three,
        };
        assert_eq!(
            (supported.check(two), supported.check(three)),
            (Ok(()), Ok(()))
        );
        for cluster in [one, ClusterVersion(4)] {
            let refused = supported
                .check(cluster)
                .expect_err("it is not in the range");
            let advice = format!(
                "the cluster is at version {cluster}, but this build supports versions 2 to 3: install the build that the \
                 other nodes run"
            );
            assert_eq!(refused.advice(), advice);
        }
        assert_eq!(SupportedVersions::only(one).to_string(), "version 1");
    }
}
