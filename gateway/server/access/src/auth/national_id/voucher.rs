//! Household vouchers: numbers that the gateways issue. They identify no person.
//!
//! A number has 20 characters: 11 random ones, and 9 of their MAC. The alphabet has no letters that are easily confused
//! with digits; they are read as the digits. Nothing is stored for a voucher: any gateway of the cluster recognises it
//! by its MAC.
//!
//! - Two of 50 million vouchers are the same with a probability of 3 % (11 characters are 55 bits).
//! - Of 2^45 invented numbers one is valid for each key. With checks, of which a device may make one a second, it takes a million
//!   years to find it; with slips, at 5,000 a second, two hundred.
//!
//! In release 2891c27, every number of 6 to 32 letters and digits was a voucher. A gateway without voucher keys still reads those, so
//! that their slips are recorded. It treats them as mistyped, so they get no ration.

use std::ops::RangeInclusive;

use hmac::Mac as _;
use quorate_link::Random;
use quorate_proto::{
    id_scheme::{IdScheme, VOUCHER_CHARACTERS},
    national_id::IdFault,
    sale::Claims,
};
use subtle::ConstantTimeEq as _;
use zeroize::Zeroizing;

use super::{NationalId, NationalIdError};
use crate::auth::{
    letters::{character, digit},
    mac::{self, KeyedMac},
};

/// Random characters of a number.
const SERIAL: usize = 11;

/// All characters of a number.
const LENGTH: usize = VOUCHER_CHARACTERS;

/// Numbers are printed in groups of this length.
const GROUP: usize = 5;

/// Characters of a number that has no MAC.
const UNSIGNED_LENGTH: RangeInclusive<usize> = 6..=32;

const PURPOSE: &str = "quorate-voucher-v1";

/// Issues and recognises vouchers.
pub struct Vouchers {
    /// The first issues.
    keys: Vec<KeyedMac>,
}

impl Vouchers {
    /// The first key makes new numbers, and all are accepted.
    pub fn new(keys: &[Zeroizing<[u8; 32]>]) -> Vouchers {
        let keys = keys
            .iter()
            .map(|key| mac::keyed(&mac::derive(key, PURPOSE)));
        Vouchers {
            keys: keys.collect(),
        }
    }

    /// A new number, in groups with hyphens; `None` without a key.
    pub fn issue(&self, random: &dyn Random) -> Option<String> {
        let key = self.keys.first()?;
        let mut number = Zeroizing::new([0; LENGTH]);
        random.fill(&mut number[..SERIAL]);
        for byte in &mut number[..SERIAL] {
            *byte = character(*byte);
        }
        let check = Self::check(key, &number[..SERIAL]);
        number[SERIAL..].copy_from_slice(&check);
        let groups = number.chunks(GROUP).map(String::from_utf8_lossy);
        Some(groups.collect::<Vec<_>>().join("-"))
    }

    /// Reads a number, with or without hyphens.
    pub(super) fn parse(&self, text: &[u8]) -> Result<NationalId, NationalIdError> {
        let canonical = if self.keys.is_empty() {
            unsigned(text)?
        } else {
            self.signed(text)?
        };
        Ok(NationalId {
            scheme: IdScheme::Voucher,
            defined_as: None,
            canonical,
            claims: Claims::default(),
            checksum_matches: !self.keys.is_empty(),
        })
    }

    /// A number that one of the keys has issued, as it is hashed.
    fn signed(&self, text: &[u8]) -> Result<Zeroizing<Vec<u8>>, NationalIdError> {
        let mut number = Zeroizing::new([0; LENGTH]);
        let mut characters = text.iter().filter(|byte| **byte != b'-');
        for slot in number.iter_mut() {
            let read = characters.next().and_then(|byte| digit(*byte));
            *slot = read.ok_or(IdFault::VoucherShape)?;
        }
        if characters.next().is_some() {
            return Err(IdFault::VoucherShape.into());
        }
        let (serial, given) = number.split_at(SERIAL);
        // Compares all characters, so that the time does not tell how many are right.
        let has_issued = |key| Self::check(key, serial).ct_eq(given).into();
        if !self.keys.iter().any(has_issued) {
            return Err(NationalIdError::VoucherUnknown);
        }
        Ok(Zeroizing::new(number.to_vec()))
    }

    /// The last characters of the number that begins with `serial`.
    fn check(key: &KeyedMac, serial: &[u8]) -> [u8; LENGTH - SERIAL] {
        let mut mac = key.clone();
        mac.update(serial);
        let tag = mac.finalize().into_bytes();
        std::array::from_fn(|index| character(tag[index]))
    }
}

/// A number without a MAC, as it is hashed.
fn unsigned(text: &[u8]) -> Result<Zeroizing<Vec<u8>>, NationalIdError> {
    if UNSIGNED_LENGTH.contains(&text.len()) && text.iter().all(u8::is_ascii_alphanumeric) {
        Ok(Zeroizing::new(text.to_ascii_uppercase()))
    } else {
        Err(NationalIdError::UnsignedVoucherShape)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use std::sync::atomic::{AtomicU8, Ordering};

    use super::*;

    /// Counts up.
    #[derive(Default)]
    struct Counting(AtomicU8);

    impl Random for Counting {
        fn fill(&self, buffer: &mut [u8]) {
            for byte in buffer {
                *byte = self.0.fetch_add(1, Ordering::Relaxed);
            }
        }
    }

    fn vouchers() -> Vouchers {
        Vouchers::new(&[[7; 32].into()])
    }

    fn canonical(number: &str) -> Option<Vec<u8>> {
        let id = vouchers().parse(number.as_bytes()).ok()?;
        assert_eq!(id.claims, Claims::default());
        Some(id.canonical.to_vec())
    }

    #[test]
    fn an_issued_voucher_is_accepted_however_it_is_typed() {
        let random = Counting::default();
        let number = vouchers().issue(&random).unwrap();
        assert_eq!(&number[..12], "01234-56789-");
        assert_eq!(number.len(), 23);
        let expected = canonical(&number);
        assert!(expected.is_some());
        for typed in [
            number.replace('-', ""),
            number.to_lowercase(),
            number.replace('0', "O").replace('1', "l"),
        ] {
            assert_eq!(canonical(&typed), expected, "{typed}");
        }
        let other = vouchers().issue(&random).unwrap();
        assert!(canonical(&other).is_some_and(|other| Some(other) != expected));
    }

    #[test]
    fn a_voucher_with_any_wrong_character_is_unknown() {
        let number = vouchers()
            .issue(&Counting::default())
            .unwrap()
            .replace('-', "");
        for at in 0..LENGTH {
            let mut wrong = number.clone().into_bytes();
            wrong[at] = if wrong[at] == b'7' { b'8' } else { b'7' };
            let error = vouchers().parse(&wrong).err();
            assert_eq!(error, Some(NationalIdError::VoucherUnknown), "{at}");
        }
        let elsewhere = Vouchers::new(&[[8; 32].into()]).parse(number.as_bytes());
        assert_eq!(elsewhere.err(), Some(NationalIdError::VoucherUnknown));
    }

    #[test]
    fn the_first_key_issues_and_all_are_accepted() {
        let both = Vouchers::new(&[[8; 32].into(), [7; 32].into()]);
        let old = vouchers().issue(&Counting::default()).unwrap();
        assert!(both.parse(old.as_bytes()).is_ok());
        assert_eq!(canonical(&both.issue(&Counting::default()).unwrap()), None);
    }

    #[test]
    fn without_keys_any_number_is_read_for_its_slips_but_gets_no_ration() {
        let keyless = Vouchers::new(&[]);
        let id = keyless.parse(b"home01").unwrap();
        assert_eq!(*id.canonical, b"HOME01");
        let refusal = crate::auth::require_check_digit("citizen", id.scheme, id.checksum_matches);
        assert!(refusal.unwrap_err().message().contains("voucher_keys"));
        for text in ["HOME1", "HOME-01", &"1".repeat(33)] {
            let error = keyless.parse(text.as_bytes()).err();
            assert_eq!(error, Some(NationalIdError::UnsignedVoucherShape), "{text}");
        }
        assert_eq!(keyless.issue(&Counting::default()), None);
    }

    #[test]
    fn other_shapes_are_refused() {
        for text in [
            "",
            "ABC123",
            "900101-1234568",
            "A123456789",
            "0123456789012345678",
            "012345678901234567890",
            "0123456789012345678U",
            "교환권교환권1",
        ] {
            let error = vouchers().parse(text.as_bytes()).err();
            assert_eq!(
                error,
                Some(NationalIdError::Number(IdFault::VoucherShape)),
                "{text:?}"
            );
        }
    }
}
