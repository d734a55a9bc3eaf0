//! The IDs of a scheme that a program defines, and what spreadsheet programs do to them.
//!
//! Invariant: such an ID is never repaired by a guess, which could name another holder.

use std::borrow::Cow;

use quorate_proto::{id_scheme::DefinedScheme, limits::DEFINED_ID_CHARACTERS_MAX};
use zeroize::Zeroizing;

use crate::{
    counts::{self, is_digits},
    table::plain,
};

pub(super) const ROUNDED: &str = "it is not valid and ends in zeros, as if a spreadsheet had rounded it: export the column again, as text";
const ZEROS_LOST: &str = "it is too short, as if a spreadsheet had removed its leading zeros: export the column again, as text";
const DECIMALS: &str = "it is unclear whether the zeros after the point belong to the ID: export the column again, as text";

/// From this many digits on, spreadsheet programs show a number as `1.23457E+11`, and save only the digits that they show.
const SCIENTIFIC_DIGITS: usize = 12;
const SHOWN_DIGITS: usize = 6;

/// The digits of a number that spreadsheet programs store.
const STORED_DIGITS: usize = 15;

/// The ID as it is hashed.
pub(super) fn number(
    scheme: &DefinedScheme,
    cell: &str,
) -> Result<Zeroizing<String>, Cow<'static, str>> {
    let typed = Zeroizing::new(plain(cell));
    let mut number = DefinedScheme::normalize(&typed);
    // A point is dropped from an ID, so `12345.0` has two readings.
    if typed.contains(['.', ',']) {
        let whole = DefinedScheme::normalize(&Zeroizing::new(counts::unformatted(&typed)));
        if whole != number && scheme.read(&number).is_err() {
            number = whole;
        } else if whole != number {
            return Err(DECIMALS.into());
        }
    }
    let Err(fault) = scheme.read(&number) else {
        return Ok(number);
    };
    Err(if is_round(&number) {
        ROUNDED.into()
    } else if lacks_zeros(scheme, &typed, &number) {
        ZEROS_LOST.into()
    } else {
        fault.to_string().into()
    })
}

/// Whether it ends in so many zeros that a spreadsheet may have rounded it.
pub(super) fn is_round(number: &str) -> bool {
    let significant = number.trim_end_matches('0').len();
    let is_cut = |digits_min, kept| number.len() >= digits_min && significant <= kept;
    (is_cut(SCIENTIFIC_DIGITS, SHOWN_DIGITS) || is_cut(STORED_DIGITS + 1, STORED_DIGITS))
        && is_digits(number)
}

/// Whether the cell holds a number that is an ID with zeros before it.
fn lacks_zeros(scheme: &DefinedScheme, typed: &str, number: &str) -> bool {
    let is_id = |length| {
        scheme
            .read(&Zeroizing::new(format!("{number:0>length$}")))
            .is_ok()
    };
    is_digits(number)
        && !typed.starts_with('0')
        && !typed.contains(['-', '/', ' '])
        && (number.len() + 1..=DEFINED_ID_CHARACTERS_MAX).any(is_id)
}
