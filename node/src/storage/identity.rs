//! The identity of a disk: a small text file, written when the disk is first used.
//!
//! If a node comes back with an empty disk, the new incarnation shows it, and the cluster replaces the node's replicas
//! under new ids.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use data_encoding::HEXLOWER;
use quorate_proto::ids::NodeId;

use super::files;

pub(super) const FILE: &str = "NODE";

/// Its number is not the format of the directory; see [`super::format`].
const HEADING: &str = "quorate node disk, format 1";

/// How an operator replaces a disk that cannot be used any more. It may hold the last copy of a shard.
pub const REPLACE_DISK: &str = "keep the data directory, and run `quorate admin status` and `quorate admin verify`: only if \
     they show two complete replicas of every shard on other nodes, start the node with a new data_dir, and the cluster \
     copies the data there; if they do not, see docs/operating/recovery.md";

/// The contents of the file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct DiskIdentity {
    pub(crate) cluster_id: String,
    pub(crate) node: NodeId,
    /// A random number that identifies the disk; never 0.
    pub(crate) incarnation: u64,
    pub(crate) secret: DiskSecret,
}

/// Random bytes that only this disk holds. `Debug` omits them.
#[derive(Clone, derive_more::Debug, PartialEq, Eq)]
#[debug("DiskSecret")]
pub(crate) struct DiskSecret(pub(crate) [u8; 32]);

impl DiskSecret {
    fn render(&self) -> String {
        HEXLOWER.encode(&self.0)
    }

    fn parse(text: &str) -> Option<Self> {
        let secret = HEXLOWER.decode(text.as_bytes()).ok()?;
        secret.try_into().ok().map(Self)
    }
}

/// Why the disk cannot be used by this node.
#[derive(Debug, thiserror::Error)]
pub(crate) enum IdentityError {
    #[error("cannot read or write {path}: {source}")]
    Io { path: PathBuf, source: io::Error },
    #[error("{path} is damaged at line {line}: {advice}", advice = REPLACE_DISK)]
    Damaged { path: PathBuf, line: usize },
    #[error(
        "{path} belongs to node {found} of cluster {found_cluster:?}, but this is node {expected} of cluster {expected_cluster:?}"
    )]
    Foreign {
        path: PathBuf,
        found: NodeId,
        found_cluster: String,
        expected: NodeId,
        expected_cluster: String,
    },
}

impl DiskIdentity {
    /// The identity on disk, or `None` if the directory was never used.
    pub(crate) fn read(dir: &Path) -> Result<Option<Self>, IdentityError> {
        let path = dir.join(FILE);
        match fs::read(&path) {
            // Invalid UTF-8 fails the checksum.
            Ok(bytes) => parse(&String::from_utf8_lossy(&bytes))
                .map(Some)
                .map_err(|line| IdentityError::Damaged { path, line }),
            Err(source) if source.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(source) => Err(IdentityError::Io { path, source }),
        }
    }

    /// Writes the identity of a disk that has none. Durable on return.
    pub(crate) fn create(&self, dir: &Path) -> Result<(), IdentityError> {
        let path = dir.join(FILE);
        files::replace(dir, FILE, &self.render())
            .map_err(|source| IdentityError::Io { path, source })
    }

    /// Checks that the disk belongs to this node.
    pub(crate) fn check(
        &self,
        dir: &Path,
        cluster_id: &str,
        node: NodeId,
    ) -> Result<(), IdentityError> {
        if self.cluster_id == cluster_id && self.node == node {
            return Ok(());
        }
        Err(IdentityError::Foreign {
            path: dir.join(FILE),
            found: self.node,
            found_cluster: self.cluster_id.clone(),
            expected: node,
            expected_cluster: cluster_id.to_owned(),
        })
    }

    fn render(&self) -> String {
        let body = format!(
            "{HEADING}\ncluster {}\nnode {}\nincarnation {}\nsecret {}\n",
            self.cluster_id,
            self.node.get(),
            self.incarnation,
            self.secret.render()
        );
        let checksum = crc32c::crc32c(body.as_bytes());
        format!("{body}checksum {checksum:08x}\n")
    }
}

/// Parses the file. The error is the number of the invalid line, from 1.
pub(crate) fn parse(text: &str) -> Result<DiskIdentity, usize> {
    let lines: Vec<&str> = text.lines().collect();
    let field = |index: usize, name: &str| -> Result<&str, usize> {
        lines
            .get(index)
            .and_then(|line| line.strip_prefix(name))
            .ok_or(index + 1)
    };
    field(0, HEADING)?;
    let identity = DiskIdentity {
        cluster_id: field(1, "cluster ")?.to_owned(),
        node: NodeId::new(field(2, "node ")?.parse().map_err(|_| 3usize)?),
        incarnation: field(3, "incarnation ")?.parse().map_err(|_| 4usize)?,
        secret: DiskSecret::parse(field(4, "secret ")?).ok_or(5usize)?,
    };
    field(5, "checksum ")?;
    if identity.render() == text {
        Ok(identity)
    } else {
        Err(6)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn identity() -> DiskIdentity {
        DiskIdentity {
            cluster_id: "demo".to_owned(),
            node: NodeId::new(3),
            incarnation: 42,
            secret: DiskSecret([0xa5; 32]),
        }
    }

    #[test]
    fn an_unused_directory_has_no_identity() {
        let dir = tempfile::tempdir().expect("temporary directory");
        assert_eq!(DiskIdentity::read(dir.path()).expect("readable"), None);
    }

    #[test]
    fn an_identity_can_be_read_after_it_was_written() {
        let dir = tempfile::tempdir().expect("temporary directory");
        identity().create(dir.path()).expect("writable");
        assert_eq!(
            DiskIdentity::read(dir.path()).expect("readable"),
            Some(identity())
        );
    }

    #[test]
    fn damage_is_reported_by_line() {
        let text = identity().render().replace("node 3", "node 4");
        assert_eq!(parse(&text), Err(6));
        assert_eq!(parse("quorate node disk, format 1\n"), Err(2));
    }

    #[test]
    fn invalid_utf8_is_reported_as_damage() {
        let dir = tempfile::tempdir().expect("temporary directory");
        identity().create(dir.path()).expect("writable");
        let path = dir.path().join(FILE);
        let mut bytes = fs::read(&path).expect("readable");
        let name = bytes.windows(4).position(|at| at == b"demo");
        bytes[name.expect("the file contains the cluster id")] ^= 0x80;
        fs::write(&path, bytes).expect("writable");
        let read = DiskIdentity::read(dir.path());
        assert!(
            matches!(read, Err(IdentityError::Damaged { line: 6, .. })),
            "{read:?}"
        );
    }

    #[test]
    fn the_disk_of_another_node_is_refused() {
        let dir = Path::new("data");
        assert!(identity().check(dir, "demo", NodeId::new(3)).is_ok());
        assert!(identity().check(dir, "demo", NodeId::new(4)).is_err());
        assert!(identity().check(dir, "other", NodeId::new(3)).is_err());
    }
}
