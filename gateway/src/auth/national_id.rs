//! National IDs: parsed, turned into a key, and overwritten.
//!
//! [`NationalId`] is the only type that contains an ID. It cannot be printed, copied or serialized, and its memory and
//! the text it was parsed from are overwritten when it is dropped. No error repeats any part of the ID. Each scheme has
//! a module, which parses its format and derives the [`Claims`] that rules may use.

mod korea;
mod taiwan;
mod voucher;

use hmac::Mac as _;
use quorate_proto::{
    id_scheme::{IdScheme, UnknownIdScheme},
    ids::CitizenKey,
    sale::Claims,
};
use zeroize::Zeroizing;

use super::mac::{self, KeyedMac};
pub use korea::check_digit as korean_check_digit;
pub(crate) use voucher::Vouchers;

/// A well-formed national ID.
pub(crate) struct NationalId {
    pub(crate) scheme: IdScheme,
    /// As it is hashed. Always collected from a slice: a buffer that grows would leave a copy in memory.
    canonical: Zeroizing<Vec<u8>>,
    /// What rules may use.
    pub(crate) claims: Claims,
    /// Whether the check digit is right, where the scheme has one. A mismatch is a reason to read the card again, not
    /// to refuse the sale: Korean numbers issued since October 2020 have no check digit and cannot be distinguished
    /// from older ones.
    pub(crate) checksum_matches: bool,
}

/// What is wrong with an ID. The field at fault is the scheme for [`NationalIdError::Scheme`] and the number for all
/// others.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum NationalIdError {
    /// Not supported.
    #[error(transparent)]
    Scheme(UnknownIdScheme),
    /// Not 13 characters, or 14 with the hyphen.
    #[error("the number must have 13 digits, with or without a hyphen after the sixth")]
    KoreanLength,
    /// A character is not a digit, or the hyphen is elsewhere.
    #[error("the number may hold digits only, and a hyphen after the sixth")]
    KoreanCharacter,
    /// There is no such date.
    #[error("the number's first seven digits name an impossible date of birth")]
    ImpossibleDate,
    /// The date of birth is later than today in Korea.
    #[error("the number's first seven digits name a date of birth in the future")]
    FutureDate,
    /// Another shape.
    #[error("the number must be one letter and nine digits")]
    TaiwaneseShape,
    /// Another shape.
    #[error("a voucher has 20 letters and digits, with or without hyphens")]
    VoucherShape,
    /// Another shape, at a gateway without voucher keys.
    #[error("a voucher has 6 to 32 letters and digits")]
    UnsignedVoucherShape,
    /// Invented, mistyped, or issued by another cluster.
    #[error("there is no such voucher; compare the number with the voucher and enter it again")]
    VoucherUnknown,
}

impl NationalIdError {
    /// The field of an ID's message that is at fault.
    pub(crate) fn field(self) -> &'static str {
        match self {
            NationalIdError::Scheme(_) => "scheme",
            _ => "number",
        }
    }
}

impl NationalId {
    /// Parses an ID as it is printed on the card. The text is overwritten when this returns.
    ///
    /// # Errors
    /// Names the problem and never repeats the ID.
    pub(crate) fn parse(
        scheme: &str,
        number: Zeroizing<String>,
        now_unix_ms: i64,
        vouchers: &Vouchers,
    ) -> Result<NationalId, NationalIdError> {
        match scheme.parse().map_err(NationalIdError::Scheme)? {
            IdScheme::KrRrn => korea::parse(number.as_bytes(), now_unix_ms),
            IdScheme::TwNid => taiwan::parse(number.as_bytes()),
            IdScheme::Voucher => vouchers.parse(number.as_bytes()),
        }
    }
}

/// Turns IDs into keys. Only gateways can, because only they have the pepper.
pub(crate) struct CitizenHasher {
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
    /// characters without hyphen, letters in upper case.
    pub(crate) fn key(&self, id: &NationalId) -> CitizenKey {
        let mut mac = self.keyed.clone();
        mac.update(id.scheme.name().as_bytes());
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
        assert_eq!(NationalIdError::FutureDate.field(), "number");
    }

    #[test]
    fn the_key_depends_on_pepper_scheme_and_id_only() {
        let key = |pepper, scheme, number| {
            CitizenHasher::new(&[pepper; 32]).key(&parse(scheme, number).ok().unwrap())
        };
        let one = key(7, "KR-RRN", "9001011234568");
        assert_eq!(one, key(7, "KR-RRN", "900101-1234568"));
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
