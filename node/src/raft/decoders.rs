//! Decoders of the node's files and messages, for fuzz tests. Not part of the node's API.
//!
//! Invariant: no input makes a decoder panic or allocate memory out of proportion to its size. The input has no
//! checksums where the format has them; they are added here, because a fuzzer would never guess them.

use bytes::Bytes;
use prost::Message;
use quorate_core::codec::open;
use quorate_proto::{internal, storage};

use super::codec::{
    append_from_proto, append_result_from_proto, applied_from_proto, decode_entry, encode_entry,
    log_id_from_proto, required_vote, vote_from_proto, vote_reply_from_proto,
    vote_request_from_proto,
};
use super::snapshot::{RowCheck, SnapshotHead, SnapshotRefused, checksum, undamaged};
use crate::storage::{Row, identity};

/// A name and a function that decodes bytes and drops the result.
pub type Decoder = (&'static str, fn(&[u8]));

/// All decoders.
pub const ALL: &[Decoder] = &[
    ("node-log-entry", log_entry),
    ("node-log-facts", log_records),
    ("node-peer-frame", peer_frame),
    ("node-snapshot", snapshot),
    ("node-disk-identity", |body| {
        is_disk_identity(body);
    }),
];

/// The cluster id that [`read_snapshot`] accepts.
pub const CLUSTER_ID: &str = "fuzzed";

/// A log entry without its checksum. Checks that a decoded entry can be encoded and decoded again.
fn log_entry(bytes: &[u8]) {
    if let Ok(entry) = decode_entry(sealed(bytes)) {
        let again = decode_entry(encode_entry(&entry)).expect("an encoded entry can be decoded");
        assert_eq!(again, entry);
    }
}

/// The records that are stored beside the log entries, without their checksums.
fn log_records(bytes: &[u8]) {
    let bytes = Bytes::from(sealed(bytes));
    if let Ok(vote) = open::<storage::Vote>("vote", bytes.clone()) {
        vote_from_proto(&vote);
    }
    if let Ok(id) = open::<storage::LogId>("log id", bytes.clone()) {
        log_id_from_proto(&id);
    }
    if let Ok(point) = open::<storage::AppliedPoint>("applied point", bytes.clone()) {
        drop(applied_from_proto(&point));
    }
    if let Ok(pending) = open::<storage::PendingInstall>("pending install", bytes.clone()) {
        drop(pending.point.as_ref().map(applied_from_proto));
    }
    drop(open::<storage::HostedReplica>("replica", bytes.clone()));
    drop(open::<storage::DiskCommits>("disk commits", bytes.clone()));
    drop(open::<storage::HeardOfDisk>("heard of disk", bytes));
}

/// A frame between two nodes. The entries of an append carry their own checksums.
fn peer_frame(bytes: &[u8]) {
    use internal::envelope::Body;
    let Ok(frame) = internal::PeerFrame::decode(bytes) else {
        return;
    };
    for envelope in frame.envelopes {
        match envelope.body {
            Some(Body::Append(append) | Body::Heartbeat(append)) => {
                drop(append_from_proto(&append))
            }
            Some(Body::AppendReply(reply)) => drop(append_result_from_proto(&reply)),
            Some(Body::Vote(vote) | Body::PreVote(vote)) => {
                drop(vote_request_from_proto(&vote, None))
            }
            Some(Body::VoteReply(reply)) => drop(vote_reply_from_proto(&reply)),
            Some(Body::TransferLeader(transfer)) => {
                let _ = required_vote(transfer.from_leader.as_ref());
                let _ = transfer.last_log_id.as_ref().map(log_id_from_proto);
            }
            Some(Body::End(_) | Body::TransferLeaderReply(_) | Body::Refused(_)) | None => {}
        }
    }
}

/// The frames of one snapshot, each preceded by its length.
fn snapshot(bytes: &[u8]) {
    let _ = read_snapshot(bytes);
}

/// Reads the frames of a snapshot like a receiving node does. A checksum of 0 is replaced by the correct one.
///
/// # Errors
/// Why the snapshot is refused.
///
/// # Panics
/// An accepted row is out of order or belongs to another group.
pub fn read_snapshot(mut bytes: &[u8]) -> Result<(), SnapshotRefused> {
    let mut frame = next_frame(&mut bytes)?;
    let mut check = RowCheck::new(SnapshotHead::read(&frame, CLUSTER_ID)?.shard);
    let mut rows: Vec<Row> = Vec::new();
    let mut number = 0;
    loop {
        let rows_total = frame.rows_total;
        for (key, value) in undamaged(frame, number)? {
            check.accept(&key, &value)?;
            rows.push((key, value));
        }
        if check.is_complete(rows_total)? {
            assert_valid_rows(&rows, &check);
            return Ok(());
        }
        frame = next_frame(&mut bytes)?;
        number += 1;
    }
}

fn next_frame(bytes: &mut &[u8]) -> Result<internal::SnapshotFrame, SnapshotRefused> {
    let frame = internal::SnapshotFrame::decode_length_delimited(bytes);
    let mut frame = frame.map_err(|_| SnapshotRefused::Incomplete)?;
    if frame.checksum == 0 {
        frame.checksum = checksum(&frame.rows);
    }
    Ok(frame)
}

fn assert_valid_rows(rows: &[Row], check: &RowCheck) {
    assert!(
        rows.is_sorted_by(|(one, _), (next, _)| one < next),
        "accepted keys are out of order"
    );
    for (key, _) in rows {
        let mut owned = check.owned_ranges().iter();
        assert!(
            owned.any(|(first, end)| first <= key && key < end),
            "accepted a row of another group: {key:02x?}"
        );
    }
}

/// Whether the text is a valid disk identity once its checksum is appended.
pub fn is_disk_identity(body: &[u8]) -> bool {
    let body = String::from_utf8_lossy(body);
    let checksum = crc32c::crc32c(body.as_bytes());
    identity::parse(&format!("{body}checksum {checksum:08x}\n")).is_ok()
}

/// Adds the format version and the checksum.
fn sealed(body: &[u8]) -> Vec<u8> {
    let mut bytes = [&[1], body].concat();
    let checksum = crc32c::crc32c(&bytes);
    bytes.extend_from_slice(&checksum.to_le_bytes());
    bytes
}
