//! Backups that a later release has written are newer, not damaged.

use minicbor::{
    Decode, Encode, Encoder,
    encode::{Error, Write},
};
use quorate_core::{codec, keys::StateKind, ledger::ShardMeta, version::SUPPORTED};
use quorate_proto::site::SiteRecord;

use super::*;

/// Backs up a cluster after a change of its first row of this kind.
fn changed(dir: &TempDir, kind: StateKind, change: impl Fn(&[u8]) -> Vec<u8>) -> (Archive, Backup) {
    let (archive, mut cluster) = (archive(dir.path()), cluster(10));
    let mut rows = cluster[0].1.iter_mut();
    let (_, value) = rows
        .find(|(key, _)| StateKind::of(key) == Some(kind))
        .unwrap();
    *value = change(value);
    let (backup, _) = back_up(&archive, &cluster, 1_000);
    (archive, backup)
}

fn at_version(dir: &TempDir, version: ClusterVersion) -> (Archive, Backup) {
    changed(dir, StateKind::Facts, |value| {
        codec::encode(&ShardMeta {
            version,
            ..codec::decode(value).unwrap()
        })
    })
}

#[test]
fn the_version_of_an_old_backup_is_found() {
    let dir = TempDir::new().unwrap();
    let (archive, backup) = at_version(&dir, ClusterVersion::SIXTH);
    let version = block_on(archive.cluster_version(&backup));
    assert_eq!(version.unwrap(), ClusterVersion::SIXTH);
}

#[test]
fn a_backup_of_a_later_version_is_listed_but_not_read() {
    let (dir, next) = (
        TempDir::new().unwrap(),
        ClusterVersion::new(SUPPORTED.last.get() + 1),
    );
    let (archive, backup) = at_version(&dir, next);
    assert_eq!(block_on(archive.backup(None)).unwrap(), backup);
    let error = verify(&archive).unwrap_err();
    assert!(
        matches!(error, BackupError::Newer(it) if it == next),
        "{error}"
    );
}

#[test]
fn a_row_with_an_unknown_part_is_newer_and_one_with_a_wrong_checksum_is_damaged() {
    let with_new_field: fn(&[u8]) -> Vec<u8> = |value| {
        let site: SiteRecord = codec::decode(value).unwrap();
        codec::encode(&LaterSite(site))
    };
    let cut: fn(&[u8]) -> Vec<u8> = |value| value[1..].to_vec();
    for (change, is_newer) in [(with_new_field, true), (cut, false)] {
        let dir = TempDir::new().unwrap();
        let error = verify(&changed(&dir, StateKind::Site, change).0).unwrap_err();
        let says = |word| error.to_string().contains(word);
        assert_eq!(
            [error.is_newer(), says("newer"), !says("damaged")],
            [is_newer; 3],
            "{error}"
        );
    }
}

/// A site whose record is followed by a value that this build does not know.
#[derive(Decode)]
#[cbor(transparent)]
struct LaterSite(#[n(0)] SiteRecord);

impl Encode<()> for LaterSite {
    fn encode<W: Write>(&self, to: &mut Encoder<W>, (): &mut ()) -> Result<(), Error<W::Error>> {
        to.encode(&self.0)?.str("new")?.ok()
    }
}

impl codec::Stored for LaterSite {
    const NAME: &'static str = "site record";
}
