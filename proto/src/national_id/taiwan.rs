//! The Taiwanese national identification number: a letter for the place of registration and nine digits. Residents' numbers from
//! before 2021, valid until 2030, have a letter from A to D in place of the first digit. No number contains the year of birth.

use super::{IdFault, Reading};
use crate::sale::Claims;

/// Characters of a Taiwanese number.
pub const LENGTH: usize = 10;

/// What each letter from A to Z stands for in the check sum.
const LETTERS: [u32; 26] = [
    10, 11, 12, 13, 14, 15, 16, 17, 34, 18, 19, 20, 21, 22, 35, 23, 24, 25, 26, 27, 28, 29, 32, 30,
    31, 33,
];

/// Weights of the characters after the first.
const WEIGHTS: [u32; LENGTH - 1] = [8, 7, 6, 5, 4, 3, 2, 1, 1];

pub(super) fn read(number: &[u8]) -> Result<Reading, IdFault> {
    let [place @ b'A'..=b'Z', b'0'..=b'9' | b'A'..=b'D', digits @ ..] = number else {
        return Err(IdFault::TaiwaneseShape);
    };
    if number.len() != LENGTH || !digits.iter().all(u8::is_ascii_digit) {
        return Err(IdFault::TaiwaneseShape);
    }
    // The first letter's tens count once and its ones nine times. Of a second letter only the ones count.
    let weighted = number[1..].iter().zip(WEIGHTS);
    let rest: u32 = weighted.map(|(it, weight)| value(*it) % 10 * weight).sum();
    let sum = value(*place) / 10 + value(*place) % 10 * 9 + rest;
    Ok(Reading {
        claims: Claims {
            birth_year: None,
            id_digit: digits.last().map(|digit| digit - b'0'),
        },
        check_digit_fits: sum.is_multiple_of(10),
    })
}

fn value(character: u8) -> u32 {
    if character.is_ascii_digit() {
        u32::from(character - b'0')
    } else {
        LETTERS[usize::from(character - b'A')]
    }
}
