//! The IDs in a register, and what spreadsheet programs do to them.
//!
//! Invariants: an ID of a scheme that the program defines is never repaired by a guess, which could name another holder; no message
//! repeats any part of an ID.

use std::borrow::Cow;

use quorate_client::NationalId;
use quorate_proto::{id_scheme::DefinedScheme, limits::DEFINED_ID_CHARACTERS_MAX, v1::CitizenId};
use zeroize::Zeroizing;

use super::RegisterContext;
use crate::{DateOrder, counts, dates::Written, ids, table::plain};

const EMPTY: &str = "is empty";
const SCIENTIFIC: &str =
    "a spreadsheet has rounded it to a form such as 1.23E+11: export the column again, as text";
const ROUNDED: &str = "it is not valid and ends in zeros, as if a spreadsheet had rounded it: export the column again, as text";
const ZEROS_LOST: &str = "it is too short, as if a spreadsheet had removed its leading zeros: export the column again, as text";
const DECIMALS: &str = "it is unclear whether the zeros after the point belong to the ID: export the column again, as text";

/// From this many digits on, spreadsheet programs show a number as `1.23457E+11`, and save only the digits that they show.
const SCIENTIFIC_DIGITS: usize = 12;
const SHOWN_DIGITS: usize = 6;

/// The digits of a number that spreadsheet programs store.
const STORED_DIGITS: usize = 15;

/// Fewer round IDs than this may be a coincidence.
const DOUBTFUL_IDS_MIN: u64 = 5;

/// Reads the IDs of one file.
pub(crate) struct HolderIds<'a> {
    context: &'a RegisterContext<'a>,
    defined: Option<&'a DefinedScheme>,
    valid: u64,
    /// Of the valid ones, those that look rounded.
    round: u64,
}

impl<'a> HolderIds<'a> {
    pub(crate) fn new(context: &'a RegisterContext<'a>) -> Self {
        Self {
            context,
            defined: context.program.defined_scheme(context.scheme),
            valid: 0,
            round: 0,
        }
    }

    pub(crate) fn read(&mut self, cell: &str) -> Result<CitizenId, Cow<'static, str>> {
        let (scheme, now_ms) = (self.context.scheme, self.context.now_ms);
        if cell.is_empty() {
            return Err(EMPTY.into());
        }
        let Some(defined) = self.defined else {
            let id = NationalId::new(scheme, ids::number(scheme, cell, now_ms)?.as_str());
            id.check_shape(now_ms).map_err(|error| error.to_string())?;
            return Ok(id.to_message());
        };
        let number = number(defined, cell)?;
        self.valid += 1;
        self.round += u64::from(is_round(&number));
        Ok(CitizenId {
            scheme: scheme.to_owned(),
            number: String::clone(&number),
        })
    }

    /// Without a check digit, only the file as a whole shows that its IDs were rounded.
    pub(super) fn doubt(&self) -> Option<String> {
        let (round, valid) = (self.round, self.valid);
        (round >= DOUBTFUL_IDS_MIN && round * 2 > valid).then(|| {
            format!("{round} of {valid} IDs end in zeros, as if a spreadsheet had rounded them: export the column again, as text")
        })
    }
}

/// Whether a text is written as `2024-12-01` or `01/12/2024`. Unlike a workbook, a text cannot show that this is no ID.
pub(super) fn looks_like_date(cell: &str) -> bool {
    let written = (cell.matches(['/', '-']).count() == 2).then(|| Written::parse(cell, None).ok());
    let day = written
        .flatten()
        .and_then(|it| it.day(Some(DateOrder::Dmy), None, None).ok());
    day.is_some_and(|it| (1900..=2100).contains(&it.year()))
}

/// The ID as it is hashed.
fn number(scheme: &DefinedScheme, cell: &str) -> Result<Zeroizing<String>, Cow<'static, str>> {
    let typed = Zeroizing::new(plain(cell));
    if counts::is_scientific(&typed) {
        return Err(SCIENTIFIC.into());
    }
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

fn is_round(number: &str) -> bool {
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

fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}
