//! Identifiers that are short ASCII texts, stored inline.

use std::{fmt, str::FromStr};

use minicbor::{
    Decode, Decoder, Encode, Encoder, decode,
    encode::{self, Write},
};
use thiserror::Error;

/// Text of at most `N` bytes, padded with zeros, so that comparing the arrays compares the texts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Inline<const N: usize> {
    bytes: [u8; N],
    len: u8,
}

impl<const N: usize> Inline<N> {
    const FITS: () = assert!(N <= u8::MAX as usize, "the length is stored in one byte");

    /// The text; `None` if it is longer than `N` bytes.
    #[inline]
    pub(crate) fn new(text: &str) -> Option<Self> {
        let () = Self::FITS;
        let mut bytes = [0; N];
        bytes
            .get_mut(..text.len())?
            .copy_from_slice(text.as_bytes());
        Some(Self {
            bytes,
            len: text.len() as u8,
        })
    }

    #[inline]
    fn parse(text: &str, allowed: impl Fn(u8) -> bool) -> Result<Self, TextError> {
        if text.is_empty() {
            return Err(TextError::Empty);
        }
        let inline = Self::new(text).ok_or(TextError::TooLong { bytes_max: N })?;
        match text.bytes().all(allowed) {
            true => Ok(inline),
            false => Err(TextError::Alphabet),
        }
    }

    #[inline]
    fn as_bytes(&self) -> &[u8] {
        &self.bytes[..usize::from(self.len)]
    }

    pub(crate) fn as_str(&self) -> &str {
        std::str::from_utf8(self.as_bytes()).expect("the bytes were copied from a string")
    }
}

/// The same as for `str`, without checking again that the bytes are text.
impl<const N: usize, C> Encode<C> for Inline<N> {
    fn encode<W: Write>(
        &self,
        e: &mut Encoder<W>,
        _: &mut C,
    ) -> Result<(), encode::Error<W::Error>> {
        let bytes = self.as_bytes();
        let writer = e.str_len(bytes.len() as u64)?.writer_mut();
        writer.write_all(bytes).map_err(encode::Error::write)
    }
}

macro_rules! text_id {
    ($(#[$doc:meta])* $name:ident, $bytes_max:literal, $allowed:expr) => {
        $(#[$doc])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Encode)]
        #[cbor(transparent)]
        pub struct $name(#[n(0)] Inline<$bytes_max>);

        impl $name {
            /// Validates the length and alphabet of a text.
            ///
            /// # Errors
            /// The text is empty, too long, or contains a character that is not allowed.
            #[inline]
            pub fn parse(text: &str) -> Result<Self, TextError> {
                Inline::parse(text, $allowed).map(Self)
            }

            /// The text.
            #[must_use]
            pub fn as_str(&self) -> &str {
                self.0.as_str()
            }

            /// The text's bytes, all ASCII.
            #[must_use]
            pub fn as_bytes(&self) -> &[u8] {
                self.0.as_bytes()
            }
        }

        impl TryFrom<&str> for $name {
            type Error = TextError;

            fn try_from(text: &str) -> Result<Self, TextError> {
                Self::parse(text)
            }
        }

        impl FromStr for $name {
            type Err = TextError;

            fn from_str(text: &str) -> Result<Self, TextError> {
                Self::parse(text)
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.pad(self.as_str())
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "{:?}", self.as_str())
            }
        }

        impl<'b, C> Decode<'b, C> for $name {
            fn decode(d: &mut Decoder<'b>, _: &mut C) -> Result<Self, decode::Error> {
                Self::parse(d.str()?).map_err(decode::Error::message)
            }
        }
    };
}

text_id! {
    /// The code of a site: 1 to 32 ASCII letters, digits and hyphens.
    SiteCode, 32, |byte| byte.is_ascii_alphanumeric() || byte == b'-'
}
text_id! {
    /// A device, unique within its site: 1 to 64 ASCII letters, digits and hyphens.
    DeviceId, 64, |byte| byte.is_ascii_alphanumeric() || byte == b'-'
}
text_id! {
    /// Changes whenever a cluster may have lost acknowledged writes: 1 to 64 ASCII letters, digits and hyphens.
    HistoryId, 64, |byte| byte.is_ascii_alphanumeric() || byte == b'-'
}
text_id! {
    /// A ration program: 1 to 32 lower-case ASCII letters, digits and hyphens.
    ProgramId, 32, |byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-'
}
text_id! {
    /// A product that is rationed and stocked: 1 to 32 lower-case ASCII letters, digits and hyphens.
    ProductId, 32, |byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-'
}
text_id! {
    /// A ground of a proxy or of an exception: 1 to 32 lower-case ASCII letters, digits and hyphens.
    GroundId, 32, |byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-'
}
text_id! {
    /// A version of a program's rule: 1 to 32 ASCII letters, digits, hyphens and dots.
    RuleId, 32, |byte| byte.is_ascii_alphanumeric() || byte == b'-' || byte == b'.'
}

text_id! {
    /// A class of holders: 1 to 32 lower-case ASCII letters, digits and hyphens.
    ClassId, 32, |byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-'
}

impl ClassId {
    /// The class of holders who are not in the register. Every program has it.
    #[must_use]
    pub fn other() -> Self {
        Self::parse("other").expect("it is a valid id")
    }
}

impl From<ProgramId> for ProductId {
    /// A program that lists no products has one, with the same id as the program.
    fn from(program: ProgramId) -> Self {
        Self(program.0)
    }
}

/// Why a text is not a valid identifier.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum TextError {
    /// The text is empty.
    #[error("must not be empty")]
    Empty,
    /// The text is too long.
    #[error("must not be longer than {bytes_max} bytes")]
    TooLong {
        /// Maximum length, bytes.
        bytes_max: usize,
    },
    /// The text contains a character that is not allowed.
    #[error("contains a character that is not allowed")]
    Alphabet,
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn lengths_and_alphabets_are_checked() {
        assert_eq!(
            SiteCode::parse("12345678-A").unwrap().as_str(),
            "12345678-A"
        );
        assert_eq!(SiteCode::parse(""), Err(TextError::Empty));
        assert_eq!(
            SiteCode::parse(&"x".repeat(33)),
            Err(TextError::TooLong { bytes_max: 32 })
        );
        assert_eq!(SiteCode::parse("a b"), Err(TextError::Alphabet));
        assert_eq!(SiteCode::parse("약국"), Err(TextError::Alphabet));
        assert!(DeviceId::parse(&"x".repeat(64)).is_ok());
        assert_eq!(ProgramId::parse("Mask"), Err(TextError::Alphabet));
        assert_eq!(ProgramId::parse("mask-2").unwrap().to_string(), "mask-2");
    }

    #[test]
    fn identifiers_are_ordered_like_their_texts() {
        let mut texts = ["b", "a", "ab", "a-", "aa", "B"];
        let mut ids = texts.map(|text| SiteCode::parse(text).unwrap());
        texts.sort_unstable();
        ids.sort_unstable();
        assert_eq!(ids.map(|id| id.to_string()), texts.map(str::to_owned));
    }

    #[test]
    fn errors_do_not_contain_the_input() {
        let error = SiteCode::parse("secret value").unwrap_err();
        assert!(!error.to_string().contains("secret"));
    }
}
