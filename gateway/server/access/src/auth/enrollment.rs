//! Codes with which new devices register their own keys.
//!
//! A code names its site. Twelve characters follow: the number of the device, the last day on which the code is valid, and
//! a MAC over all of it and the till's series ([`quorate_proto::fleet`]). No text is stored: any gateway of the cluster recognises
//! it. It works once, because a site never has two devices of one number. The key of the MAC is derived from the token keys, which
//! can be replaced: whoever has the key can enrol devices at every site.
//!
//! The first character is the number modulo 32, and the MAC covers all of it. A higher number counts only once the site has used
//! the one 32 below it, so that a guess can enrol only one of the numbers that share a character. The second character is the day
//! modulo 32, which leaves two days within the longest validity.
//!
//! Of 2^49 invented codes one is valid. At 10,000 logins a second, it takes more than a thousand years to find it.

use hmac::Mac as _;
use quorate_proto::{
    fleet::{SiteCodes, TillCode, day_of},
    ids::SiteCode,
    limits::{CODE_DAYS_MAX, ENROLLED_WITH_CODE_MAX, TILL_NUMBER_MAX},
};
use subtle::ConstantTimeEq as _;
use zeroize::Zeroizing;

use super::{
    letters::{character, digit, value},
    mac::{self, KeyedMac},
};

/// Characters after the name of the site.
const LENGTH: usize = 12;
/// They are printed in groups of this length.
const GROUP: usize = 4;

/// A text that has the form of a code.
pub struct TypedCode {
    /// The site that it names.
    pub site: SiteCode,
    given: [u8; LENGTH],
}

impl TypedCode {
    /// Ignores case, spaces and hyphens among the last characters.
    pub fn parse(code: &str) -> Option<Self> {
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
        Some(Self { site, given })
    }
}

/// Issues and recognises codes.
pub struct EnrollmentCodes {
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

    /// The text of a code.
    pub fn text(&self, site: &SiteCode, code: &TillCode) -> String {
        let letters = letters(&self.keyed[0], site, code);
        let groups = letters.chunks(GROUP).map(String::from_utf8_lossy);
        format!("{site}-{}", groups.collect::<Vec<_>>().join("-"))
    }

    /// The number of the device, if the code was issued, and has neither expired nor been withdrawn. `codes` are those of its site.
    pub fn read(&self, typed: &TypedCode, codes: &SiteCodes, now_ms: i64) -> Option<u16> {
        let TypedCode { site, given } = typed;
        let today = day_of(now_ms);
        let days = today..today + i64::from(CODE_DAYS_MAX);
        let days: Vec<_> = days
            .filter(|day| character(low_byte(*day)) == given[1])
            .collect();
        // Compares all characters, so that the time does not tell how many are right.
        let is_issued = |keyed, code| letters(keyed, site, &code).ct_eq(given).into();
        let lowest = u16::from(value(given[0])?) + 1;
        let mut numbers = (lowest..=TILL_NUMBER_MAX).step_by(ENROLLED_WITH_CODE_MAX.into());
        numbers.find(|number| {
            let series = codes.series_of(*number);
            let mut candidates = days.iter().map(|day| TillCode::new(*number, series, *day));
            candidates.any(|code| self.keyed.iter().any(|keyed| is_issued(keyed, code)))
        })
    }
}

/// The characters after the name of the site.
fn letters(keyed: &KeyedMac, site: &SiteCode, code: &TillCode) -> [u8; LENGTH] {
    let mut mac = keyed.clone();
    match code.number.to_be_bytes() {
        [0, low] => mac.update(&[low]),
        // No device has the number 0.
        [high, low] => mac.update(&[0, high, low]),
    }
    mac.update(&code.last_day.to_be_bytes());
    mac.update(site.as_bytes());
    // The first series is that of earlier releases. No site's code contains a zero byte.
    if code.series > 0 {
        mac.update(&[0]);
        mac.update(&code.series.to_be_bytes());
    }
    let tag = mac.finalize().into_bytes();
    std::array::from_fn(|at| match at {
        0 => character(low_byte(i64::from(code.number) - 1)),
        1 => character(low_byte(code.last_day)),
        _ => character(tag[at]),
    })
}

fn low_byte(number: i64) -> u8 {
    number.to_be_bytes()[7]
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use quorate_proto::limits::DAY_MS;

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
        let code = TillCode::new(number, 0, day_of(NOW_MS) + 6);
        (codes().text(&site, &code), code.expires_ms())
    }

    impl EnrollmentCodes {
        /// At a site that has withdrawn nothing.
        fn accept(&self, code: &str, now_ms: i64) -> Option<(SiteCode, u16)> {
            let typed = TypedCode::parse(code)?;
            let number = self.read(&typed, &SiteCodes::default(), now_ms)?;
            Some((typed.site, number))
        }
    }

    #[test]
    fn a_code_of_the_longest_validity_works_on_each_of_its_days() {
        let (site, days) = (SiteCode::parse("P-1").unwrap(), i64::from(CODE_DAYS_MAX));
        let code = codes().text(&site, &TillCode::new(1, 0, day_of(NOW_MS) + days - 1));
        for day in 0..2 * days {
            let accepted = codes().accept(&code, NOW_MS + day * DAY_MS);
            assert_eq!(accepted.is_some(), day < days, "{day}");
        }
    }

    #[test]
    fn a_withdrawal_stops_a_code_that_the_site_does_not_list() {
        let site = SiteCode::parse("P-1").unwrap();
        let [first, second] = [1, 2].map(|number| issued("P-1", number).0);
        let read = |text: &str, of_site: &SiteCodes| {
            codes().read(&TypedCode::parse(text).unwrap(), of_site, NOW_MS)
        };
        let mut of_site = SiteCodes::default();
        of_site.withdraw(&of_site.withdrawal(site, Some(1), NOW_MS));
        assert_eq!(read(&first, &of_site), None);
        assert_eq!(read(&second, &of_site), Some(2));
        let again = codes().text(&site, &of_site.issue(1, day_of(NOW_MS) + 6));
        assert_eq!(read(&again, &of_site), Some(1));
        of_site.withdraw(&of_site.withdrawal(site, None, NOW_MS));
        for text in [first, second, again] {
            assert_eq!(read(&text, &of_site), None);
        }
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
                let (read, read_number) = codes().accept(&typed, NOW_MS).unwrap();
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
        assert!(codes().accept(&code, expires_ms - 1).is_some());
        for late_ms in [expires_ms, expires_ms + 40 * DAY_MS] {
            assert!(codes().accept(&code, late_ms).is_none());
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
            assert!(codes().accept(&other, NOW_MS).is_none(), "{other}");
        }
        for nonsense in ["", "-", "11000001", "0000-0000-0000", "가나다"] {
            assert!(codes().accept(nonsense, NOW_MS).is_none(), "{nonsense}");
        }
    }

    #[test]
    fn a_code_is_accepted_as_long_as_its_key_is() {
        let (code, _) = issued("11000001", 2);
        assert!(codes_of(&[8, 7]).accept(&code, NOW_MS).is_some());
        assert!(codes_of(&[8]).accept(&code, NOW_MS).is_none());
    }
}
