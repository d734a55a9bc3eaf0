//! The envelope around every value on disk: `version (1) ‖ value ‖ CRC-32C of both, little-endian (4)`.
//!
//! Values of the ledger are encoded by `quorate_proto::encoding`; Raft's own records are protobuf messages, because
//! they are also sent between nodes. Both are read strictly: an unknown field is an error, except in
//! `decode_for_query`. The bytes are fixed by `tests/released/golden`.

use bytes::Bytes;
use minicbor::{Decode, Encode};
use prost::Message;
use quorate_proto::{
    audit::AuditEntry,
    cluster::{ClusterView, SystemCommand, VersionOfView},
    command::Batch,
    counts::{DayCounts, ShadowCounts, SoldUnits},
    desk::{DeskAction, DeskDay},
    encoding::{self, DecodeError},
    feed::FeedSwitch,
    ids::ClusterVersion,
    program::Program,
    register::import::{Guards, Import},
    sale::Sale,
    set_aside::SetAsideRecord,
    site::SiteRecord,
    stock::{OutboxRow, SiteSale, StockRecord},
};

/// Version of the envelope.
const VERSION: u8 = 1;

const CHECKSUM_BYTES: usize = 4;

/// Enough for most encoded sales, denials and outbox rows.
pub(crate) const ENTRY_BYTES: usize = 104;

/// A value of the ledger that is stored or logged.
pub trait Stored: Encode<()> + for<'b> Decode<'b, ()> {
    /// Its name in errors.
    const NAME: &'static str;

    /// About how many bytes it has when it is encoded.
    fn len_hint(&self) -> usize {
        ENTRY_BYTES
    }

    /// Checks invariants that its types do not express.
    ///
    /// # Errors
    /// Names the broken invariant.
    fn check(&self) -> Result<(), DecodeError> {
        Ok(())
    }
}

macro_rules! stored {
    ($($value:ty = $name:literal;)*) => {
        $(impl Stored for $value {
            const NAME: &'static str = $name;
        })*
    };
}

stored! {
    AuditEntry = "audit entry";
    ClusterView = "cluster view";
    DayCounts = "day counts";
    DeskAction = "counted work of the help desk";
    DeskDay = "day of the help desk";
    FeedSwitch = "switch of the feed";
    Guards = "guards of imports";
    Import = "import";
    OutboxRow = "outbox row";
    Program = "program";
    Sale = "older sale";
    SetAsideRecord = "note of a record that is set aside";
    ShadowCounts = "shadow counts";
    SiteRecord = "site record";
    SiteSale = "sale of a site";
    SoldUnits = "retired units";
    StockRecord = "stock";
    SystemCommand = "system command";
}

impl Stored for Batch {
    const NAME: &'static str = "batch";

    fn check(&self) -> Result<(), DecodeError> {
        Self::check(self)
    }
}

/// For [`Stored::check`]: an error about `what` unless the invariant holds.
pub(crate) fn check(holds: bool, what: &'static str, why: &str) -> Result<(), DecodeError> {
    if holds {
        Ok(())
    } else {
        Err(DecodeError::invalid(what, why))
    }
}

/// Encodes a value of the ledger.
#[must_use]
pub fn encode(value: &impl Stored) -> Vec<u8> {
    in_envelope(value.len_hint(), |bytes| {
        encoding::encode_into(bytes, value)
    })
}

/// Decodes what [`encode`] wrote.
///
/// # Errors
/// The bytes are damaged, of another version, or break an invariant of the value.
pub fn decode<T: Stored>(bytes: &[u8]) -> Result<T, DecodeError> {
    let value: T = decode_unchecked(bytes)?;
    value.check()?;
    Ok(value)
}

/// As [`decode`], but also accepts a value that breaks its invariants.
pub(crate) fn decode_unchecked<T: Stored>(bytes: &[u8]) -> Result<T, DecodeError> {
    encoding::decode(T::NAME, check_envelope(T::NAME, bytes)?)
}

/// As [`decode_unchecked`], but faster, because it does not look for unknown fields. Only for a value from which nothing is
/// written: replicas cannot come to differ by it.
pub(crate) fn decode_for_query<T: Stored>(bytes: &[u8]) -> Result<T, DecodeError> {
    encoding::decode_lenient(T::NAME, check_envelope(T::NAME, bytes)?)
}

/// The cluster version of a stored cluster view, which may have fields that this build does not know.
///
/// # Errors
/// The bytes are damaged, or of another version of the envelope.
pub fn version_of_view(bytes: &[u8]) -> Result<ClusterVersion, DecodeError> {
    let body = check_envelope(ClusterView::NAME, bytes)?;
    let view: VersionOfView = encoding::decode_lenient(ClusterView::NAME, body)?;
    Ok(view.cluster_version)
}

/// Encodes one of Raft's own records.
#[must_use]
pub fn seal(message: &impl Message) -> Vec<u8> {
    in_envelope(message.encoded_len(), |bytes| message.encode_raw(bytes))
}

/// Decodes what [`seal`] wrote. Byte fields of the message share the memory of `bytes`.
///
/// # Errors
/// The bytes are damaged, of another version, or no such message.
pub fn open<M: Message + Default>(
    what: &'static str,
    bytes: impl Into<Bytes>,
) -> Result<M, DecodeError> {
    let bytes = bytes.into();
    let body = check_envelope(what, &bytes)?;
    let message =
        M::decode(bytes.slice_ref(body)).map_err(|error| DecodeError::invalid(what, error))?;
    match message.encoded_len() == body.len() {
        true => Ok(message),
        false => Err(DecodeError::unknown(what, "field")),
    }
}

/// Puts what `write` appends into an envelope. `len` is its approximate length.
fn in_envelope(len: usize, write: impl FnOnce(&mut Vec<u8>)) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(1 + len + CHECKSUM_BYTES);
    bytes.push(VERSION);
    write(&mut bytes);
    let checksum = crc32c::crc32c(&bytes);
    bytes.extend_from_slice(&checksum.to_le_bytes());
    bytes
}

fn check_envelope<'b>(what: &'static str, bytes: &'b [u8]) -> Result<&'b [u8], DecodeError> {
    let Some((sealed, checksum)) = bytes.split_last_chunk::<CHECKSUM_BYTES>() else {
        return Err(DecodeError::Short { what });
    };
    let (stored, computed) = (u32::from_le_bytes(*checksum), crc32c::crc32c(sealed));
    if stored != computed {
        return Err(DecodeError::Checksum {
            what,
            stored,
            computed,
        });
    }
    match sealed.split_first() {
        Some((&VERSION, body)) => Ok(body),
        Some((&found, _)) => Err(DecodeError::Version { what, found }),
        None => Err(DecodeError::Short { what }),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use quorate_proto::storage::{LogId, Vote};

    use super::*;

    const UNITS: SoldUnits = SoldUnits {
        sold: 300,
        voided: 1,
    };

    #[test]
    fn every_flipped_bit_is_found() {
        let bytes = encode(&UNITS);
        assert_eq!(decode::<SoldUnits>(&bytes), Ok(UNITS));
        for bit in 0..bytes.len() * 8 {
            let mut damaged = bytes.clone();
            damaged[bit / 8] ^= 1 << (bit % 8);
            assert!(decode::<SoldUnits>(&damaged).is_err(), "bit {bit}");
        }
        for len in 0..bytes.len() {
            assert!(decode::<SoldUnits>(&bytes[..len]).is_err(), "{len} bytes");
        }
    }

    #[test]
    fn another_version_is_named() {
        let mut bytes = encode(&UNITS);
        let end = bytes.len() - CHECKSUM_BYTES;
        bytes[0] = 9;
        let checksum = crc32c::crc32c(&bytes[..end]);
        bytes[end..].copy_from_slice(&checksum.to_le_bytes());
        let expected = DecodeError::Version {
            what: "retired units",
            found: 9,
        };
        assert_eq!(decode::<SoldUnits>(&bytes), Err(expected));
    }

    #[test]
    fn the_cluster_version_of_any_view_can_be_read() {
        // An array with 12 fields that are unknown here, the version, and another unknown field.
        let view = [&[0x8e][..], &[0xf6; 12], &[2, 7]].concat();
        let stored = in_envelope(view.len(), |bytes| bytes.extend_from_slice(&view));
        assert_eq!(version_of_view(&stored), Ok(ClusterVersion(2)));
        assert!(decode::<ClusterView>(&stored).is_err());
    }

    #[test]
    fn an_unknown_field_of_a_raft_record_is_an_error() {
        // Field 3 of a log id is not a field of a vote with that type.
        let id = LogId {
            term: 1,
            leader_replica: 2,
            index: 300,
        };
        let bytes = Bytes::from(seal(&id));
        assert_eq!(open::<LogId>("log id", bytes.clone()), Ok(id));
        assert!(open::<Vote>("vote", bytes).is_err());
    }
}
