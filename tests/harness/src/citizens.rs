//! Synthetic national IDs: valid in form and check digit, and no real person's.

use jiff::civil::date;
use quorate_client::NationalId;
use quorate_workload::people::rrn::{Rrn, SERIALS, Sex};

/// Birth dates drawn from: 28 days of 12 months of the years 1950 to 2009.
const DATES: u64 = 28 * 12 * 60;

/// The ID of the citizen with this index. Different indexes below 200 million give different IDs.
#[must_use]
pub fn national_id(index: u64) -> NationalId {
    NationalId::new(NationalId::KR_RRN, number(index))
}

/// The same as digits, for command lines.
#[must_use]
pub fn number(index: u64) -> String {
    let (days, serial) = (index % DATES, index / DATES);
    let (year, month, day) = (1950 + days / (28 * 12), days / 28 % 12 + 1, days % 28 + 1);
    let birthday = date(year as i16, month as i8, day as i8);
    let sex = [Sex::Male, Sex::Female][(serial % 2) as usize];
    let serial = (serial / 2 % u64::from(SERIALS)) as u32;
    Rrn::new(birthday, sex, false, serial)
        .to_text()
        .replace('-', "")
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn ids_differ_and_have_thirteen_digits() {
        let step = 997;
        let ids: BTreeSet<String> = (0..50_000).map(|index| number(index * step)).collect();
        assert_eq!(ids.len(), 50_000);
        assert!(ids.iter().all(|id| id.len() == 13));
    }

    /// The stored files of earlier releases have sales to these people.
    #[test]
    fn an_index_keeps_its_id() {
        let ids = [1, 20_159, 20_160, 199_999_999].map(number);
        assert_eq!(
            ids,
            [
                "5001021000007",
                "0912283000000",
                "5001012000006",
                "8802041049609"
            ]
        );
    }
}
