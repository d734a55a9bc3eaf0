//! How the cluster's own data is encoded: in the log, in the state, and between gateway and node.
//!
//! Types derive `minicbor::Encode` and `Decode`, with a number for each field. The format is CBOR (RFC 8949): a
//! struct is an array in the order of those numbers. Rules for changing a type that is stored or logged: never
//! reuse a number; a new field is an `Option`.
//!
//! [`decode`] is strict: it accepts only the bytes that [`encode`] writes for the same value. An unknown field is
//! therefore an error and never dropped, so two versions of the program cannot apply one log entry differently
//! without noticing. [`decode_lenient`] skips unknown fields; it is for answers, which are not stored.

use std::convert::Infallible;

use minicbor::{Decode, Decoder, Encode, Encoder, encode::Write};
use thiserror::Error;

use crate::limits;

/// Encodes a value.
#[must_use]
pub fn encode(value: &impl Encode<()>) -> Vec<u8> {
    // Enough for a sale or its outcome.
    let mut bytes = Vec::with_capacity(256);
    encode_into(&mut bytes, value);
    bytes
}

/// Appends an encoded value.
pub fn encode_into(bytes: &mut Vec<u8>, value: &impl Encode<()>) {
    minicbor::encode(value, Appended(bytes)).expect("encoding into memory does not fail");
}

/// Decodes a value, accepting only the bytes that [`encode`] writes for it. `what` names the value in errors.
///
/// # Errors
/// The bytes are not such a value, contain an unknown field, or are not canonical.
pub fn decode<T>(what: &'static str, bytes: &[u8]) -> Result<T, DecodeError>
where
    T: for<'b> Decode<'b, ()> + Encode<()>,
{
    let value: T = decode_lenient(what, bytes)?;
    let mut encoder = Encoder::new(Expected { rest: bytes });
    match value.encode(&mut encoder, &mut ()) {
        Ok(()) if encoder.writer().rest.is_empty() => Ok(value),
        _ => Err(DecodeError::unknown(
            what,
            "field, or is not in canonical form",
        )),
    }
}

/// Decodes a value, skipping fields that this version does not know.
///
/// # Errors
/// The bytes are not such a value.
pub fn decode_lenient<T>(what: &'static str, bytes: &[u8]) -> Result<T, DecodeError>
where
    T: for<'b> Decode<'b, ()>,
{
    Decoder::new(bytes)
        .decode()
        .map_err(|error| DecodeError::of_cbor(what, &error))
}

/// Decodes a short list of large items into a vector of its size, for `#[cbor(decode_with = "…")]`. A vector that grows
/// starts with room for four, and allocations of more than a kilobyte are slow.
///
/// # Errors
/// The bytes are not such a list.
pub fn sized_list<'b, Ctx, T: Decode<'b, Ctx>>(
    d: &mut Decoder<'b>,
    ctx: &mut Ctx,
) -> Result<Vec<T>, minicbor::decode::Error> {
    let Some(len) = d.array()? else {
        return Err(minicbor::decode::Error::message("a list has no length"));
    };
    let mut list = Vec::with_capacity(len.min(limits::LIST_RESERVED_MAX) as usize);
    for _ in 0..len {
        list.push(T::decode(d, ctx)?);
    }
    Ok(list)
}

/// For `#[cbor(with = "added", has_nil)]`: a field that was added to a stored type. At the end of a value, its default is left out, so that
/// earlier builds can decode the value.
pub mod added {
    use minicbor::{Decode, Decoder, Encode, Encoder, encode::Write};

    /// Encodes the field.
    pub fn encode<Ctx, T: Encode<Ctx>, W: Write>(
        value: &T,
        e: &mut Encoder<W>,
        ctx: &mut Ctx,
    ) -> Result<(), minicbor::encode::Error<W::Error>> {
        value.encode(e, ctx)
    }

    /// Decodes the field.
    pub fn decode<'b, Ctx, T: Decode<'b, Ctx>>(
        d: &mut Decoder<'b>,
        ctx: &mut Ctx,
    ) -> Result<T, minicbor::decode::Error> {
        T::decode(d, ctx)
    }

    /// Whether the field is left out.
    pub fn is_nil<T: Default + PartialEq>(value: &T) -> bool {
        *value == T::default()
    }

    /// The value of a field that was left out.
    pub fn nil<T: Default>() -> Option<T> {
        Some(T::default())
    }
}

// Encoding writes few bytes at a time, so inlining these writers makes it much faster.

/// A writer that appends to a vector. That of `minicbor` cannot be inlined.
struct Appended<'b>(&'b mut Vec<u8>);

impl Write for Appended<'_> {
    type Error = Infallible;

    #[inline]
    fn write_all(&mut self, bytes: &[u8]) -> Result<(), Infallible> {
        self.0.extend_from_slice(bytes);
        Ok(())
    }
}

/// A writer that compares the written bytes with the expected ones.
struct Expected<'b> {
    rest: &'b [u8],
}

struct Different;

impl Write for Expected<'_> {
    type Error = Different;

    #[inline]
    fn write_all(&mut self, bytes: &[u8]) -> Result<(), Different> {
        self.rest = self.rest.strip_prefix(bytes).ok_or(Different)?;
        Ok(())
    }
}

/// Why bytes cannot be decoded.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum DecodeError {
    /// Bytes are missing at the end.
    #[error("{what}: cut short")]
    Short {
        /// The value.
        what: &'static str,
    },
    /// Written by another version of this program.
    #[error("{what}: unknown format version {found}")]
    Version {
        /// The value.
        what: &'static str,
        /// Its version.
        found: u8,
    },
    /// The bytes are not those that were written.
    #[error("{what}: checksum {computed:08x}, but {stored:08x} was stored")]
    Checksum {
        /// The value.
        what: &'static str,
        /// As written.
        stored: u32,
        /// As read.
        computed: u32,
    },
    /// The value or a part of it breaks an invariant.
    #[error("{what}: {why}")]
    Invalid {
        /// The value.
        what: &'static str,
        /// The invariant; never the content.
        why: String,
    },
}

/// Begins the reason for a value with a field or a variant that this build lacks. Releases have reported those as `Invalid`.
const UNKNOWN: &str = "contains an unknown ";

impl DecodeError {
    /// `what` has a part that this build does not know, such as a `field`.
    #[must_use]
    pub fn unknown(what: &'static str, part: &str) -> Self {
        Self::invalid(what, format!("{UNKNOWN}{part}"))
    }

    /// Whether a newer release has written the value, provided that a checksum or a signature shows it to be as it was written.
    #[must_use]
    pub fn is_newer(&self) -> bool {
        match self {
            Self::Version { .. } => true,
            Self::Invalid { why, .. } => why.starts_with(UNKNOWN),
            Self::Short { .. } | Self::Checksum { .. } => false,
        }
    }

    fn of_cbor(what: &'static str, error: &minicbor::decode::Error) -> Self {
        if error.is_unknown_variant() {
            Self::unknown(what, &format!("value ({error})"))
        } else {
            Self::invalid(what, error)
        }
    }

    /// `what` breaks an invariant. `why` must not repeat the content.
    pub fn invalid(what: &'static str, why: impl ToString) -> Self {
        Self::Invalid {
            what,
            why: why.to_string(),
        }
    }
}

/// Bounds of single fields, for `#[cbor(decode_with = "…")]`.
pub(crate) mod field {
    use minicbor::{
        Decoder,
        decode::{Decode, Error},
    };

    use super::limits;

    fn check<T>(value: T, holds: bool, why: &'static str) -> Result<T, Error> {
        match holds {
            true => Ok(value),
            false => Err(Error::message(why)),
        }
    }

    /// Unix milliseconds inside the calendar.
    pub(crate) fn time_ms<'b, Ctx>(d: &mut Decoder<'b>, ctx: &mut Ctx) -> Result<i64, Error> {
        let time_ms = i64::decode(d, ctx)?;
        let inside = (0..=limits::TIME_MS_MAX).contains(&time_ms);
        check(time_ms, inside, "a time lies outside the calendar")
    }

    /// A decimal digit, if there is one.
    pub(crate) fn digit<'b, Ctx>(d: &mut Decoder<'b>, ctx: &mut Ctx) -> Result<Option<u8>, Error> {
        let digit = Option::<u8>::decode(d, ctx)?;
        let inside = digit.is_none_or(|digit| digit <= 9);
        check(digit, inside, "a digit is above 9")
    }

    /// Text of at most `MAX` bytes; it may be empty.
    pub(crate) fn text<'b, Ctx, const MAX: usize>(
        d: &mut Decoder<'b>,
        ctx: &mut Ctx,
    ) -> Result<String, Error> {
        let text = <&str>::decode(d, ctx)?;
        let text = check(text, text.len() <= MAX, "a text is too long")?;
        Ok(text.to_owned())
    }

    /// One line of 1 to `MAX` bytes.
    pub(crate) fn line<'b, Ctx, const MAX: usize>(
        d: &mut Decoder<'b>,
        ctx: &mut Ctx,
    ) -> Result<String, Error> {
        let text = self::text::<Ctx, MAX>(d, ctx)?;
        let is_line = !text.is_empty() && !text.chars().any(char::is_control);
        check(text, is_line, "a text is not one line")
    }

    /// Members of a household.
    pub(crate) fn members<'b, Ctx>(d: &mut Decoder<'b>, ctx: &mut Ctx) -> Result<u16, Error> {
        let members = u16::decode(d, ctx)?;
        let inside = (1..=limits::MEMBERS_MAX).contains(&members);
        check(members, inside, "a household has too many members or none")
    }

    /// Requested rows of one page.
    pub(crate) fn page_rows<'b, Ctx>(d: &mut Decoder<'b>, ctx: &mut Ctx) -> Result<u32, Error> {
        let rows = u32::decode(d, ctx)?;
        let inside = (1..=limits::PAGE_ROWS_MAX).contains(&rows);
        check(rows, inside, "a page has too many rows or none")
    }

    /// Units in one change of stock.
    pub(crate) fn stock_units<'b, Ctx>(d: &mut Decoder<'b>, ctx: &mut Ctx) -> Result<u32, Error> {
        let units = u32::decode(d, ctx)?;
        let inside = units <= limits::STOCK_STEPS_MAX;
        check(units, inside, "a change of stock has too many units")
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[derive(Debug, PartialEq, Encode, Decode)]
    struct Old {
        #[n(0)]
        number: u32,
    }

    #[derive(Debug, PartialEq, Encode, Decode)]
    struct New {
        #[n(0)]
        number: u32,
        #[n(1)]
        more: Option<u32>,
    }

    #[test]
    fn an_unknown_field_is_an_error_and_a_missing_option_is_none() {
        let with = encode(&New {
            number: 7,
            more: Some(1),
        });
        assert!(decode::<Old>("old", &with).is_err());
        assert_eq!(decode_lenient("old", &with), Ok(Old { number: 7 }));
        let without = encode(&Old { number: 7 });
        let new = New {
            number: 7,
            more: None,
        };
        assert_eq!(decode("new", &without), Ok(new));
    }

    #[test]
    fn only_the_canonical_bytes_are_accepted() {
        let bytes = encode(&Old { number: 7 });
        assert_eq!(bytes, [0x81, 0x07]);
        assert!(decode::<Old>("old", &bytes).is_ok());
        // The same number in two bytes, a trailing byte, an array without a length, and a cut.
        for other in [
            &[0x81, 0x18, 0x07][..],
            &[0x81, 0x07, 0x00],
            &[0x9f, 0x07, 0xff],
            &[0x81],
        ] {
            assert!(decode::<Old>("old", other).is_err(), "{other:02x?}");
        }
    }
}
