//! Schemes of IDs that programs define: number plates, ration cards, members' numbers.

use std::str::FromStr;

use derive_more::Display;
use minicbor::{
    Decode, Decoder, Encode, Encoder, decode,
    encode::{self, Write},
};
use thiserror::Error;
use zeroize::Zeroizing;

use super::IdScheme;
use crate::{
    card,
    encoding::added,
    limits::{DEFINED_ID_CHARACTERS_MAX, SHAPES_MAX},
    national_id::{self, IdFault, Reading},
    sale::Claims,
    v1,
};

/// A scheme as data. [`DefinedScheme::check`] says whether it is valid.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct DefinedScheme {
    /// It is hashed with every ID, so it can never change.
    #[n(0)]
    pub name: String,
    /// An ID must match one.
    #[n(1)]
    pub shapes: Vec<Shape>,
    /// An ID must pass all.
    #[cbor(n(2), with = "added", has_nil)]
    pub checks: Vec<CheckDigit>,
}

/// A pattern such as `A{2,3}9{4}`: `9` is a digit, `A` a letter and `X` either. Without a count, each stands for one character.
#[derive(Clone, Debug, PartialEq, Eq, Display)]
#[display("{text}")]
pub struct Shape {
    text: String,
    runs: Vec<Run>,
}

/// Some characters of one kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Run {
    kind: u8,
    least: usize,
    most: usize,
}

/// A way to detect a mistyped ID.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub enum CheckDigit {
    /// As on payment cards, over all characters.
    #[n(0)]
    Luhn,
    /// As in India's Aadhaar numbers, over all characters.
    #[n(1)]
    Verhoeff,
    /// The character after the weighted ones must be `map[sum % map.len()]`. A counts 10, B 11, and so on.
    #[n(2)]
    Weighted {
        /// For the first characters.
        #[n(0)]
        weights: Vec<u32>,
        /// Upper-case letters and digits.
        #[n(1)]
        map: String,
    },
}

/// Why the definition of a scheme is not valid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum SchemeError {
    /// The name.
    #[error(
        "the name of an ID scheme has 2 to {DEFINED_ID_CHARACTERS_MAX} upper-case letters, digits and hyphens, and is not \
         KR-RRN, TW-NID, VOUCHER or CARD"
    )]
    Name,
    /// No shape, or too many shapes or checks.
    #[error("an ID scheme has 1 to {SHAPES_MAX} shapes, and at most as many checks")]
    Count,
    /// A shape cannot be read.
    #[error(
        "a shape consists of 9 (a digit), A (a letter) and X (either), each with a count such as {{4}} or {{2,3}}; spaces, \
         dashes, points and slashes are dropped from IDs, so leave them out"
    )]
    Syntax,
    /// A shape admits no characters, or too many.
    #[error("a shape stands for 1 to {DEFINED_ID_CHARACTERS_MAX} characters")]
    Length,
    /// Some IDs of the shapes could never pass.
    #[error("the checks luhn and verhoeff need shapes with digits only")]
    CheckNeedsDigits,
    /// The weights or the map.
    #[error(
        "a weighted check has fewer weights than the shortest shape has characters, and a map of 2 to 97 upper-case letters and digits"
    )]
    Weighted,
    /// A message names no known kind.
    #[error("a check is luhn, verhoeff, or has weights and a map")]
    CheckKind,
}

impl DefinedScheme {
    /// Checks the definition.
    ///
    /// # Errors
    /// See [`SchemeError`].
    pub fn check(&self) -> Result<(), SchemeError> {
        let name = self.name.as_str();
        let is_taken = name == card::SCHEME || name.parse::<IdScheme>().is_ok();
        let is_name = (2..=DEFINED_ID_CHARACTERS_MAX).contains(&name.len())
            && name.bytes().all(|it| is_of_kind(it, b'X') || it == b'-');
        if is_taken || !is_name {
            return Err(SchemeError::Name);
        }
        if !(1..=SHAPES_MAX).contains(&self.shapes.len()) || self.checks.len() > SHAPES_MAX {
            return Err(SchemeError::Count);
        }
        self.checks.iter().try_for_each(|it| it.suits(&self.shapes))
    }

    /// An ID as it was typed or scanned, in the form that is read and hashed: as [`national_id::normalize`], but without points and
    /// slashes, and with ASCII digits in place of Arabic, Persian and Devanagari ones.
    #[must_use]
    pub fn normalize(typed: &str) -> Zeroizing<String> {
        let general = national_id::normalize(typed);
        // A string that grows would leave a copy in memory.
        let mut number = Zeroizing::new(String::with_capacity(general.len()));
        let kept = general.chars().filter(|it| !matches!(it, '.' | '/'));
        kept.for_each(|character| number.push(ascii_digit(character)));
        number
    }

    /// Reads an ID that was [normalized](Self::normalize). A wrong check digit is an error: a typo would open a new ration.
    ///
    /// # Errors
    /// [`IdFault::Shape`] or [`IdFault::CheckDigit`].
    pub fn read(&self, number: &str) -> Result<Reading, IdFault> {
        let number = number.as_bytes();
        if !self.shapes.iter().any(|shape| shape.matches(number)) {
            return Err(IdFault::Shape);
        }
        if !self.checks.iter().all(|check| check.fits(number)) {
            return Err(IdFault::CheckDigit);
        }
        let last_digit = number.iter().rfind(|it| it.is_ascii_digit());
        Ok(Reading {
            claims: Claims {
                birth_year: None,
                id_digit: last_digit.map(|digit| digit - b'0'),
            },
            check_digit_fits: true,
        })
    }

    /// Whether every ID of this scheme is also one of `newer`, with the same key.
    #[must_use]
    pub fn is_kept_by(&self, newer: &Self) -> bool {
        (&self.name, &self.checks) == (&newer.name, &newer.checks)
            && self.shapes.iter().all(|it| newer.shapes.contains(it))
    }
}

impl Shape {
    /// Each run of characters: `9`, `A` or `X`, and how many there may be.
    pub fn runs(&self) -> impl Iterator<Item = (char, std::ops::RangeInclusive<usize>)> + '_ {
        let runs = self.runs.iter();
        runs.map(|run| (char::from(run.kind), run.least..=run.most))
    }

    /// Whether an ID that was [normalized](DefinedScheme::normalize) has this shape.
    #[must_use]
    pub fn matches(&self, number: &[u8]) -> bool {
        if number.len() > DEFINED_ID_CHARACTERS_MAX {
            return false;
        }
        // Bit n: the runs so far can match the first n characters.
        let mut ends = 1_u32;
        for run in &self.runs {
            let starts = std::mem::take(&mut ends);
            for start in (0..=number.len()).filter(|start| starts & (1 << start) != 0) {
                let fitting = number[start..].iter().take(run.most);
                let fitting = fitting.take_while(|it| is_of_kind(**it, run.kind)).count();
                (run.least..=fitting).for_each(|length| ends |= 1 << (start + length));
            }
        }
        ends & (1 << number.len()) != 0
    }

    fn shortest(&self) -> usize {
        self.runs.iter().map(|run| run.least).sum()
    }
}

impl FromStr for Shape {
    type Err = SchemeError;

    fn from_str(text: &str) -> Result<Self, SchemeError> {
        let count = |text: &str| match text.as_bytes() {
            [b'0'..=b'9'] | [b'0'..=b'9', b'0'..=b'9'] => text.parse().ok(),
            _ => None,
        };
        let (mut rest, mut runs) = (text, Vec::new());
        while let Some(kind) = rest.bytes().next() {
            rest = rest
                .strip_prefix(['9', 'A', 'X'])
                .ok_or(SchemeError::Syntax)?;
            let mut counts = "1";
            if let Some(inside) = rest.strip_prefix('{') {
                (counts, rest) = inside.split_once('}').ok_or(SchemeError::Syntax)?;
            }
            let (least, most) = counts.split_once(',').unwrap_or((counts, counts));
            let counts = count(least).zip(count(most));
            let counts = counts.filter(|(least, most)| least <= most && *most > 0);
            let (least, most) = counts.ok_or(SchemeError::Syntax)?;
            runs.push(Run { kind, least, most });
        }
        let longest: usize = runs.iter().map(|run| run.most).sum();
        let text = text.to_owned();
        let shape = Self { text, runs };
        if shape.shortest() == 0 || longest > DEFINED_ID_CHARACTERS_MAX {
            return Err(SchemeError::Length);
        }
        Ok(shape)
    }
}

impl<C> Encode<C> for Shape {
    fn encode<W: Write>(
        &self,
        e: &mut Encoder<W>,
        _: &mut C,
    ) -> Result<(), encode::Error<W::Error>> {
        e.str(&self.text)?.ok()
    }
}

impl<'b, C> Decode<'b, C> for Shape {
    fn decode(d: &mut Decoder<'b>, _: &mut C) -> Result<Self, decode::Error> {
        d.str()?.parse().map_err(decode::Error::message)
    }
}

impl CheckDigit {
    fn suits(&self, shapes: &[Shape]) -> Result<(), SchemeError> {
        let Self::Weighted { weights, map } = self else {
            let mut runs = shapes.iter().flat_map(|shape| &shape.runs);
            let is_digits = runs.all(|run| run.kind == b'9');
            return is_digits.then_some(()).ok_or(SchemeError::CheckNeedsDigits);
        };
        let is_valid = !weights.is_empty()
            && shapes.iter().all(|shape| weights.len() < shape.shortest())
            && (2..=97).contains(&map.len())
            && map.bytes().all(|it| is_of_kind(it, b'X'));
        is_valid.then_some(()).ok_or(SchemeError::Weighted)
    }

    /// `number` has upper-case letters and digits only.
    fn fits(&self, number: &[u8]) -> bool {
        let value = |character: &u8| char::from(*character).to_digit(36).unwrap_or(0) as usize;
        let from_the_right = number.iter().rev().map(value).enumerate();
        match self {
            Self::Luhn => {
                let doubled = |(place, digit): (usize, usize)| digit << (place % 2);
                let sum: usize = from_the_right
                    .map(doubled)
                    .map(|it| it / 10 + it % 10)
                    .sum();
                sum.is_multiple_of(10)
            }
            Self::Verhoeff => from_the_right.fold(0, verhoeff_step) == 0,
            Self::Weighted { weights, map } => {
                let terms = weights.iter().zip(number);
                let sum: u64 = terms
                    .map(|(weight, it)| u64::from(*weight) * value(it) as u64)
                    .sum();
                let index = sum.checked_rem(map.len() as u64);
                let expected = index.and_then(|index| map.as_bytes().get(index as usize));
                expected.is_some() && expected == number.get(weights.len())
            }
        }
    }
}

/// Permutes a digit once for each place from the right, and multiplies by it in the dihedral group of order 10.
fn verhoeff_step(product: usize, (place, digit): (usize, usize)) -> usize {
    const PERMUTED: [usize; 10] = [1, 5, 7, 6, 2, 8, 3, 0, 9, 4];
    let digit = (0..place % 8).fold(digit % 10, |digit, _| PERMUTED[digit]);
    let turn = if product < 5 {
        product + digit
    } else {
        product + 10 - digit
    };
    turn % 5 + 5 * usize::from((product < 5) != (digit < 5))
}

const fn is_of_kind(character: u8, kind: u8) -> bool {
    (kind != b'A' && character.is_ascii_digit()) || (kind != b'9' && character.is_ascii_uppercase())
}

fn ascii_digit(character: char) -> char {
    let zeros = ['\u{660}', '\u{6f0}', '\u{966}'].into_iter();
    let mut values = zeros.filter_map(|zero| u32::from(character).checked_sub(zero.into()));
    let digit = values.find_map(|value| char::from_digit(value, 10));
    digit.unwrap_or(character)
}

impl TryFrom<&v1::IdSchemeDefinition> for DefinedScheme {
    type Error = SchemeError;

    fn try_from(message: &v1::IdSchemeDefinition) -> Result<Self, SchemeError> {
        use v1::id_check::Kind;
        let checks = message.checks.iter().map(|check| match check.kind() {
            Kind::Luhn => Ok(CheckDigit::Luhn),
            Kind::Verhoeff => Ok(CheckDigit::Verhoeff),
            Kind::Weighted => Ok(CheckDigit::Weighted {
                weights: check.weights.clone(),
                map: check.map.clone(),
            }),
            Kind::Unspecified => Err(SchemeError::CheckKind),
        });
        let shapes = message.shapes.iter().map(|shape| shape.parse());
        let scheme = Self {
            name: message.name.clone(),
            shapes: shapes.collect::<Result<_, _>>()?,
            checks: checks.collect::<Result<_, _>>()?,
        };
        scheme.check().map(|()| scheme)
    }
}

impl From<&DefinedScheme> for v1::IdSchemeDefinition {
    fn from(scheme: &DefinedScheme) -> Self {
        use v1::id_check::Kind;
        let check = |check: &CheckDigit| {
            let (kind, weights, map) = match check.clone() {
                CheckDigit::Luhn => (Kind::Luhn, Vec::new(), String::new()),
                CheckDigit::Verhoeff => (Kind::Verhoeff, Vec::new(), String::new()),
                CheckDigit::Weighted { weights, map } => (Kind::Weighted, weights, map),
            };
            let kind = kind.into();
            v1::IdCheck { kind, weights, map }
        };
        Self {
            name: scheme.name.clone(),
            shapes: scheme.shapes.iter().map(Shape::to_string).collect(),
            checks: scheme.checks.iter().map(check).collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use serde_json::{Value, json};

    use super::*;

    fn scheme(definition: &Value) -> DefinedScheme {
        let list = |value: &Value| value.as_array().cloned().unwrap_or_default();
        let check = |check: Value| match check.as_str() {
            Some("luhn") => CheckDigit::Luhn,
            Some("verhoeff") => CheckDigit::Verhoeff,
            _ => CheckDigit::Weighted {
                weights: serde_json::from_value(check["weights"].clone()).unwrap(),
                map: check["map"].as_str().unwrap().to_owned(),
            },
        };
        let shapes = list(&definition["shapes"]).into_iter();
        DefinedScheme {
            name: "TEST".to_owned(),
            shapes: shapes
                .map(|it| it.as_str().unwrap().parse().unwrap())
                .collect(),
            checks: list(&definition["check"]).into_iter().map(check).collect(),
        }
    }

    #[test]
    fn the_shared_vectors_of_defined_schemes_hold() {
        let vectors = include_str!("../../vectors/defined-ids.json");
        let vectors: Value = serde_json::from_str(vectors).unwrap();
        for case in vectors["cases"].as_array().unwrap() {
            let scheme = scheme(&vectors["schemes"][case["scheme"].as_str().unwrap()]);
            assert_eq!(scheme.check(), Ok(()));
            let number = DefinedScheme::normalize(case["typed"].as_str().unwrap());
            assert_eq!(*number, case["normalized"], "{case}");
            let result = match scheme.read(&number) {
                Ok(reading) => json!({ "id_digit": reading.claims.id_digit }),
                Err(IdFault::CheckDigit) => json!({ "fault": "check-digit" }),
                Err(_) => json!({ "fault": "shape" }),
            };
            assert_eq!(result, case["result"], "{case}");
        }
    }

    #[test]
    fn a_shape_that_cannot_be_read_is_refused() {
        for wrong in [
            "a{2}", "9{", "9{}", "9{3,2}", "9{0}", "9{+1}", "AA-9999", "9{100}", "é",
        ] {
            assert_eq!(wrong.parse::<Shape>(), Err(SchemeError::Syntax), "{wrong}");
        }
        for wrong in ["", "9{25}", "A{12}9{13}", "9{0,4}"] {
            assert_eq!(wrong.parse::<Shape>(), Err(SchemeError::Length), "{wrong}");
        }
    }

    #[test]
    fn a_check_that_some_ids_could_never_pass_is_refused() {
        let letters = scheme(&json!({ "shapes": ["A9{4}"], "check": ["luhn"] }));
        assert_eq!(letters.check(), Err(SchemeError::CheckNeedsDigits));
        let weighted = json!({ "weights": [1, 2, 3], "map": "01" });
        let short = scheme(&json!({ "shapes": ["9{3,4}"], "check": [weighted] }));
        assert_eq!(short.check(), Err(SchemeError::Weighted));
    }
}
