//! The schemes of national IDs.

mod defined;

use std::str::FromStr;

use derive_more::Display;
use minicbor::{Decode, Encode};
use thiserror::Error;

pub use defined::{CheckDigit, DefinedScheme, SchemeError, Shape};

/// Who issued an ID, and therefore its format. A person has one ration for each ID, so a program accepts only schemes
/// that give a person one ID.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode, Display)]
#[cbor(index_only)]
#[display("{}", self.name())]
pub enum IdScheme {
    /// The Korean resident registration number.
    #[n(1)]
    KrRrn,
    /// The Taiwanese national identification number.
    #[n(2)]
    TwNid,
    /// A voucher of a household, issued by the gateways; it is not tied to a person.
    #[n(3)]
    Voucher,
    /// A [`DefinedScheme`] of the program. Only gateways and terminals tell those apart.
    #[n(4)]
    Defined,
}

/// Letters and digits of a voucher's number, without the hyphens between its groups.
pub const VOUCHER_CHARACTERS: usize = 20;

/// The text names no scheme.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[error("the ID scheme is not known; \"KR-RRN\", \"TW-NID\" and \"VOUCHER\" are")]
pub struct UnknownIdScheme;

impl IdScheme {
    /// Every built-in scheme.
    pub const ALL: [Self; 3] = [Self::KrRrn, Self::TwNid, Self::Voucher];

    /// What a new program accepts if it names no schemes: those of release 2891c27, whose programs could not name any. A
    /// scheme that is added later does not belong here.
    pub const IMPLIED: [Self; 3] = [Self::KrRrn, Self::TwNid, Self::Voucher];

    /// The name of a built-in scheme in the contract. No name is the beginning of another, so name and ID can be concatenated for hashing.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::KrRrn => "KR-RRN",
            Self::TwNid => "TW-NID",
            Self::Voucher => "VOUCHER",
            Self::Defined => "a scheme of the program",
        }
    }
}

impl FromStr for IdScheme {
    type Err = UnknownIdScheme;

    fn from_str(text: &str) -> Result<Self, UnknownIdScheme> {
        let mut all = Self::ALL.into_iter();
        all.find(|scheme| scheme.name() == text)
            .ok_or(UnknownIdScheme)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_scheme_has_a_name_that_begins_no_other() {
        for scheme in IdScheme::ALL {
            assert_eq!(scheme.name().parse(), Ok(scheme));
            let message = UnknownIdScheme.to_string();
            assert!(message.contains(scheme.name()), "{message}");
            let begins = |other: &IdScheme| other.name().starts_with(scheme.name());
            assert_eq!(
                IdScheme::ALL.iter().filter(|other| begins(other)).count(),
                1
            );
        }
        assert_eq!("JP-MYNUMBER".parse::<IdScheme>(), Err(UnknownIdScheme));
    }
}
