//! National IDs: parsed, turned into a key, and overwritten.
//!
//! [`NationalId`] is the only type that contains an ID. It cannot be printed, copied or serialized, and its memory and
//! the text it was parsed from are overwritten when it is dropped. No error repeats any part of the ID. [`national_id`] reads
//! the numbers; vouchers and cards also need the gateways' keys.

mod card;
mod voucher;

use hmac::Mac as _;
use quorate_proto::{
    id_scheme::{DefinedScheme, IdScheme, UnknownIdScheme},
    ids::CitizenKey,
    national_id::{self, IdFault},
    sale::Claims,
};
use zeroize::Zeroizing;

use super::mac::{self, KeyedMac};
pub(crate) use card::CardError;
pub use card::{Cards, Printed};
pub use national_id::korean_check_digit;
pub use voucher::Vouchers;

/// A shorter ID is too likely to be a part of an innocent text.
const MENTION_CHARACTERS_MIN: usize = 6;

/// A well-formed national ID.
pub struct NationalId {
    pub(crate) scheme: IdScheme,
    /// The name of a scheme that the program defines.
    defined_as: Option<String>,
    /// As it is hashed. Always collected from a slice: a buffer that grows would leave a copy in memory.
    canonical: Zeroizing<Vec<u8>>,
    /// What rules may use.
    pub(crate) claims: Claims,
    /// See [`national_id::Reading::check_digit_fits`]. False for a voucher without a MAC.
    pub(crate) checksum_matches: bool,
}

/// What is wrong with an ID. The field at fault is the scheme for [`NationalIdError::Scheme`] and the number for all
/// others.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NationalIdError {
    /// Not supported.
    #[error(transparent)]
    Scheme(UnknownIdScheme),
    /// Neither built in, nor defined by this program, which defines others.
    #[error("the program has no ID scheme of this name")]
    NotOfProgram,
    /// Not a number of its scheme.
    #[error(transparent)]
    Number(#[from] IdFault),
    /// Another shape, at a gateway without voucher keys.
    #[error("a voucher has 6 to 32 letters and digits")]
    UnsignedVoucherShape,
    /// Any voucher, at a gateway without voucher keys.
    #[error(
        "this gateway has no voucher_keys, so it cannot tell a voucher from an invented number"
    )]
    VoucherUnsigned,
    /// Invented, mistyped, or issued by another cluster.
    #[error("there is no such voucher; compare the number with the voucher and enter it again")]
    VoucherUnknown,
    /// A card that names no holder.
    #[error(transparent)]
    Card(#[from] CardError),
}

impl NationalIdError {
    /// The field of an ID's message that is at fault.
    pub(crate) fn field(self) -> &'static str {
        match self {
            NationalIdError::Scheme(_) | NationalIdError::NotOfProgram => "scheme",
            _ => "number",
        }
    }
}

impl NationalId {
    /// Parses an ID as it was typed. The text is overwritten when this returns.
    ///
    /// # Errors
    /// Names the problem and never repeats the ID.
    pub fn parse(
        scheme: &str,
        number: Zeroizing<String>,
        now_unix_ms: i64,
        vouchers: &Vouchers,
    ) -> Result<NationalId, NationalIdError> {
        let scheme = scheme.parse().map_err(NationalIdError::Scheme)?;
        let number = national_id::normalize(&number);
        if scheme == IdScheme::Voucher {
            return vouchers.parse(number.as_bytes());
        }
        let reading = national_id::read(scheme, &number, now_unix_ms)?;
        Ok(NationalId {
            scheme,
            defined_as: None,
            canonical: Zeroizing::new(number.as_bytes().to_vec()),
            claims: reading.claims,
            checksum_matches: reading.check_digit_fits,
        })
    }

    /// As [`NationalId::parse`], for a scheme that a program defines.
    ///
    /// # Errors
    /// Names the problem and never repeats the ID.
    pub(crate) fn parse_defined(
        scheme: &DefinedScheme,
        number: Zeroizing<String>,
    ) -> Result<NationalId, NationalIdError> {
        let number = DefinedScheme::normalize(&number);
        let reading = scheme.read(&number)?;
        Ok(NationalId {
            scheme: IdScheme::Defined,
            defined_as: Some(scheme.name.clone()),
            canonical: Zeroizing::new(number.as_bytes().to_vec()),
            claims: reading.claims,
            checksum_matches: true,
        })
    }

    /// Whether a text contains it, in any case and with any separators.
    pub(crate) fn is_mentioned_in(&self, text: &str) -> bool {
        let (id, mut text) = (self.canonical.as_slice(), DefinedScheme::normalize(text));
        text.retain(char::is_alphanumeric);
        id.len() >= MENTION_CHARACTERS_MIN && text.as_bytes().windows(id.len()).any(|it| it == id)
    }

    /// The name under which a program lists its scheme.
    pub(crate) fn scheme_name(&self) -> &str {
        self.defined_as.as_deref().unwrap_or(self.scheme.name())
    }
}

/// Turns IDs into keys. Only gateways can, because only they have the pepper.
pub struct CitizenHasher {
    keyed: KeyedMac,
}

impl CitizenHasher {
    /// Keeps the pepper only as a keyed HMAC.
    pub(crate) fn new(pepper: &[u8; 32]) -> CitizenHasher {
        CitizenHasher {
            keyed: mac::keyed(pepper),
        }
    }

    /// The first 16 bytes of `HMAC-SHA256(pepper, scheme ‖ ID)`: the scheme's ASCII name, then the ID's ASCII
    /// characters without hyphen, letters in upper case. Before the name of a defined scheme come a zero byte and its length, because
    /// it may be the beginning of another name.
    pub(crate) fn key(&self, id: &NationalId) -> CitizenKey {
        let mut mac = self.keyed.clone();
        match &id.defined_as {
            Some(name) => {
                // A name has at most 24 bytes.
                mac.update(&[0, name.len() as u8]);
                mac.update(name.as_bytes());
            }
            None => mac.update(id.scheme.name().as_bytes()),
        }
        mac.update(&id.canonical);
        let mut key = [0; 16];
        key.copy_from_slice(&mac.finalize().into_bytes()[..16]);
        CitizenKey::new(key)
    }
}

/// Fails to compile if the ID becomes printable, copyable or serializable.
const _: () = {
    trait HasOneAnswer<Which> {
        fn answer() {}
    }
    impl<T: ?Sized> HasOneAnswer<()> for T {}

    macro_rules! never {
        ($marker:ident, $forbidden:path) => {
            struct $marker;
            impl<T: ?Sized + $forbidden> HasOneAnswer<$marker> for T {}
        };
    }
    never!(Debug, std::fmt::Debug);
    never!(Display, std::fmt::Display);
    never!(Cloned, Clone);
    never!(Serialized, serde::Serialize);

    // With one of these traits the call is ambiguous.
    let _ = <NationalId as HasOneAnswer<_>>::answer;
};

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;

    fn parse(scheme: &str, number: &str) -> Result<NationalId, NationalIdError> {
        let vouchers = Vouchers::new(&[[7; 32].into()]);
        NationalId::parse(
            scheme,
            number.to_owned().into(),
            1_584_241_200_000,
            &vouchers,
        )
    }

    #[test]
    fn an_unknown_scheme_is_refused() {
        let foreign = parse("JP-MYNUMBER", "900101-1000000");
        let unknown = NationalIdError::Scheme(UnknownIdScheme);
        assert_eq!(foreign.err(), Some(unknown));
        assert_eq!(unknown.field(), "scheme");
        assert_eq!(
            NationalIdError::Number(IdFault::FutureDate).field(),
            "number"
        );
    }

    #[test]
    fn the_key_depends_on_pepper_scheme_and_id_only() {
        let key = |pepper, scheme, number| {
            CitizenHasher::new(&[pepper; 32]).key(&parse(scheme, number).ok().unwrap())
        };
        let one = key(7, "KR-RRN", "9001011234568");
        assert_eq!(one, key(7, "KR-RRN", "900101-1234568"));
        assert_eq!(one, key(7, "KR-RRN", " ９００１０１ – 1234568\r"));
        assert_ne!(one, key(7, "KR-RRN", "900101-1234567"));
        assert_ne!(one, key(8, "KR-RRN", "900101-1234568"));

        for (scheme, number) in [("KR-RRN", "9001011234568"), ("TW-NID", "A123456789")] {
            let mut mac = mac::keyed(&[7; 32]);
            mac.update(format!("{scheme}{number}").as_bytes());
            assert_eq!(
                key(7, scheme, number).get()[..],
                mac.finalize().into_bytes()[..16]
            );
        }
    }
}
