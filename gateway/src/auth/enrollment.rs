//! Codes with which new devices register their own keys.
//!
//! A code names its site. Twelve characters follow: the number of the device, the last day on which the code is valid, and
//! a MAC over all of it. Nothing is stored for a code: any gateway of the cluster recognises it. It works once, because a
//! site never has two devices of one number. The key of the MAC is derived from the token keys, which can be replaced:
//! whoever has the key can enrol devices at every site.
//!
//! The first character is the number modulo 32, and the MAC covers all of it. A higher number counts only once the site has used
//! its [`predecessor`], so that a guess can enrol only one of the numbers that share a character.
//!
//! Of 2^50 invented codes one is valid. At 10,000 logins a second, it takes three thousand years to find it.

use hmac::Mac as _;
use quorate_proto::{
    ids::{DeviceId, SiteCode},
    limits::{ENROLLED_WITH_CODE_MAX, TILL_NUMBER_MAX},
};
use zeroize::Zeroizing;

use super::{
    letters::{character, digit, value},
    mac::{self, KeyedMac},
};

/// Characters after the name of the site.
const LENGTH: usize = 12;
/// They are printed in groups of this length.
const GROUP: usize = 4;

/// Numbers that differ by this have the same first character.
const STRIDE: u16 = ENROLLED_WITH_CODE_MAX as u16;

const DAY_MS: i64 = 24 * 60 * 60 * 1000;
/// Days on which a code is valid, that of its issue included.
const VALID_DAYS: i64 = 7;

/// Issues and recognises codes.
pub(crate) struct EnrollmentCodes {
    /// One for each key. The first issues, all are accepted.
    keyed: Vec<KeyedMac>,
}

impl EnrollmentCodes {
    /// With at least one key.
    pub(super) fn new(token_keys: &[Zeroizing<[u8; 32]>]) -> EnrollmentCodes {
        let keyed = |token_key: &Zeroizing<[u8; 32]>| {
            mac::keyed(&mac::derive(token_key, "quorate enrolment codes v1"))
        };
        EnrollmentCodes {
            keyed: token_keys.iter().map(keyed).collect(),
        }
    }

    /// A code for the device with this number, from 1, and when it expires, Unix milliseconds.
    pub(crate) fn issue(&self, site: &SiteCode, number: u16, now_ms: i64) -> (String, i64) {
        let last_day = now_ms.div_euclid(DAY_MS) + VALID_DAYS - 1;
        let letters = letters(&self.keyed[0], site, number, last_day);
        let groups = letters.chunks(GROUP).map(String::from_utf8_lossy);
        let groups: Vec<_> = groups.collect();
        let code = format!("{site}-{}", groups.join("-"));
        (code, (last_day + 1) * DAY_MS)
    }

    /// The site and the number of the device, if the code was issued and has not expired.
    pub(crate) fn read(&self, code: &str, now_ms: i64) -> Option<(SiteCode, u16)> {
        let is_between = |byte: &u8| matches!(byte, b'-' | b' ');
        let mut rest = code.trim_end().as_bytes();
        let mut given = [0; LENGTH];
        for slot in given.iter_mut().rev() {
            let (last, before) = loop {
                let (last, before) = rest.split_last()?;
                if !is_between(last) {
                    break (last, before);
                }
                rest = before;
            };
            *slot = digit(*last)?;
            rest = before;
        }
        let site = std::str::from_utf8(rest).ok()?;
        let site = SiteCode::parse(site.trim().trim_end_matches(['-', ' '])).ok()?;
        let lowest = u16::from(value(given[0])?) + 1;
        let today = now_ms.div_euclid(DAY_MS);
        let is_named = |day: &i64| character(low_byte(*day)) == given[1];
        let last_day = (today..today + VALID_DAYS).find(is_named)?;
        // Compares all characters, so that the time does not tell how many are right.
        let is_issued = |keyed: &KeyedMac, number: u16| {
            let pairs = letters(keyed, &site, number, last_day)
                .into_iter()
                .zip(given);
            pairs.fold(0, |sum, (one, other)| sum | (one ^ other)) == 0
        };
        let mut numbers = (lowest..=TILL_NUMBER_MAX).step_by(STRIDE.into());
        let number = numbers.find(|number| self.keyed.iter().any(|it| is_issued(it, *number)))?;
        Some((site, number))
    }
}

/// The characters after the name of the site.
fn letters(keyed: &KeyedMac, site: &SiteCode, number: u16, last_day: i64) -> [u8; LENGTH] {
    let mut mac = keyed.clone();
    match number.to_be_bytes() {
        [0, low] => mac.update(&[low]),
        // No device has the number 0.
        [high, low] => mac.update(&[0, high, low]),
    }
    mac.update(&last_day.to_be_bytes());
    mac.update(site.as_bytes());
    let tag = mac.finalize().into_bytes();
    std::array::from_fn(|at| match at {
        0 => character(low_byte(i64::from(number) - 1)),
        1 => character(low_byte(last_day)),
        _ => character(tag[at]),
    })
}

fn low_byte(number: i64) -> u8 {
    number.to_be_bytes()[7]
}

/// The name of the device with this number.
pub(crate) fn device(number: u16) -> Option<DeviceId> {
    DeviceId::parse(&format!("till-{number}")).ok()
}

/// The next lower number with the same first character; `None` for the first 32.
pub(crate) fn predecessor(number: u16) -> Option<u16> {
    number.checked_sub(STRIDE).filter(|lower| *lower > 0)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;

    const NOW_MS: i64 = 1_583_886_300_000;

    fn codes_of(token_keys: &[u8]) -> EnrollmentCodes {
        let keys: Vec<_> = token_keys.iter().map(|key| [*key; 32].into()).collect();
        EnrollmentCodes::new(&keys)
    }

    fn codes() -> EnrollmentCodes {
        codes_of(&[7])
    }

    fn issued(site: &str, number: u16) -> (String, i64) {
        let site = SiteCode::parse(site).unwrap();
        codes().issue(&site, number, NOW_MS)
    }

    #[test]
    fn a_code_is_accepted_however_it_is_typed() {
        for (site, number) in [
            ("11000001", 1),
            ("P-1", 32),
            ("P-1", 33),
            ("P-1", 257),
            ("P-1", 1024),
        ] {
            let (code, _) = issued(site, number);
            let letters = code.strip_prefix(site).unwrap();
            for typed in [
                code.clone(),
                format!(" {site} {} ", letters.to_lowercase()),
                format!("{site}{}", letters.replace('-', "")),
            ] {
                let (read, read_number) = codes().read(&typed, NOW_MS).unwrap();
                assert_eq!(read.as_str(), site, "{typed}");
                assert_eq!(read_number, number);
            }
        }
    }

    #[test]
    fn the_codes_of_the_first_tills_never_change() {
        assert_eq!(issued("11000001", 32).0, "11000001-Z2V2-R1N5-BTQE");
    }

    #[test]
    fn a_code_expires() {
        let (code, expires_ms) = issued("11000001", 2);
        let days = (expires_ms - NOW_MS) / DAY_MS;
        assert!((5..=7).contains(&days), "{days}");
        assert!(codes().read(&code, expires_ms - 1).is_some());
        for late_ms in [expires_ms, expires_ms + 40 * DAY_MS] {
            assert!(codes().read(&code, late_ms).is_none());
        }
    }

    #[test]
    fn any_other_code_is_refused() {
        let (code, _) = issued("11000001", 2);
        for at in 0..code.len() {
            if code.as_bytes()[at] == b'-' {
                continue;
            }
            let mut other = code.clone().into_bytes();
            other[at] = if other[at] == b'7' { b'8' } else { b'7' };
            let other = String::from_utf8(other).unwrap();
            assert!(codes().read(&other, NOW_MS).is_none(), "{other}");
        }
        for nonsense in ["", "-", "11000001", "0000-0000-0000", "가나다"] {
            assert!(codes().read(nonsense, NOW_MS).is_none(), "{nonsense}");
        }
    }

    #[test]
    fn a_code_is_accepted_as_long_as_its_key_is() {
        let (code, _) = issued("11000001", 2);
        assert!(codes_of(&[8, 7]).read(&code, NOW_MS).is_some());
        assert!(codes_of(&[8]).read(&code, NOW_MS).is_none());
    }
}
