//! Invented buyers: each buys once, on a day that the rotation of March 2020 allows.

use jiff::civil::{Date, Weekday, date};
use quorate_workload::people::rrn::{Rrn, SERIALS, Sex};

/// The last digits of the year of birth, Monday to Friday. Other days are open to all.
const DIGITS: [[i16; 2]; 5] = [[1, 6], [2, 7], [3, 8], [4, 9], [5, 0]];

/// The buyers' decades of birth: all are adults in 2020, and none needs a proxy.
const FIRST_DECADE: i16 = 1950;
const DECADES: u64 = 5;

/// Days that every month has.
const DAYS: u64 = 28;

/// A source of distinct buyers. Another salt gives other buyers.
pub(super) struct Buyers {
    next: u64,
    salt: u64,
}

impl Buyers {
    pub(super) const fn new(salt: u64) -> Self {
        Self { next: 0, salt }
    }

    /// The national ID of a person who never buys.
    pub(super) fn non_buyer() -> String {
        Rrn::new(date(1949, 12, 31), Sex::Male, false, 0).to_text()
    }

    /// The national ID of a new buyer who may buy on this day.
    pub(super) fn buyer(&mut self, day: Date) -> String {
        let number = self.next;
        self.next += 1;
        let digits = match day.weekday() {
            Weekday::Saturday | Weekday::Sunday => DIGITS[(number % 5) as usize],
            weekday => DIGITS[weekday.to_monday_zero_offset().unsigned_abs() as usize],
        };
        let (rest, which) = (number / 2, number % 2);
        let (rest, decade) = (rest / DECADES, rest % DECADES);
        let (rest, day) = (rest / DAYS, rest % DAYS);
        let (rest, month) = (rest / 12, rest % 12);
        let year = FIRST_DECADE + 10 * decade as i16 + digits[which as usize];
        let birthday = date(year, month as i8 + 1, day as i8 + 1);
        let serial = (self.salt.wrapping_add(rest) % u64::from(SERIALS)) as u32;
        Rrn::new(birthday, Sex::Female, false, serial).to_text()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn buyers_are_distinct_and_allowed_on_their_day() {
        let mut buyers = Buyers::new(u64::MAX - 3);
        let mut seen = BTreeSet::new();
        for number in 0..20_000_i32 {
            // 16 March 2020 is a Monday.
            let day = date(2020, 3, 16 + (number % 7) as i8);
            let buyer = buyers.buyer(day);
            let digit = i16::from(buyer.as_bytes()[1] - b'0');
            let weekday = day.weekday().to_monday_zero_offset().unsigned_abs() as usize;
            if let Some(digits) = DIGITS.get(weekday) {
                assert!(digits.contains(&digit), "{digit} on day {weekday}");
            }
            assert!(seen.insert(buyer), "the same buyer twice");
        }
    }
}
