//! What the cluster knows of the pepper, the gateways' secret with which national IDs become keys
//! (`docs/internals/adr/0012`).

use std::{num::ParseIntError, str::FromStr};

use derive_more::Display;
use minicbor::{Decode, Encode};

use crate::{ids::PepperEpoch, limits, program::Program};

/// The peppers under which a cluster has records. Every gateway must have them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Peppers {
    /// That of `current`.
    #[n(0)]
    pub epoch: PepperEpoch,
    /// Everything is decided under this one.
    #[n(1)]
    pub current: PepperName,
    /// That of the epoch before, until it is retired.
    #[n(2)]
    pub previous: Option<PreviousPepper>,
}

/// A pepper that was replaced. Its records are frozen, and are copied when they are needed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct PreviousPepper {
    /// Names it.
    #[n(0)]
    pub name: PepperName,
    /// Unix milliseconds.
    #[n(1)]
    pub replaced_at_ms: i64,
}

/// Names a pepper without revealing it. Written as 16 hexadecimal digits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode, Display)]
#[cbor(transparent)]
#[display("{_0:016x}")]
pub struct PepperName(#[n(0)] pub u64);

impl Peppers {
    /// Those of a new cluster.
    #[must_use]
    pub const fn first(current: PepperName) -> Self {
        Self {
            epoch: PepperEpoch::FIRST,
            current,
            previous: None,
        }
    }

    /// The current one, and the previous one if there is one.
    pub fn names(self) -> impl Iterator<Item = PepperName> {
        std::iter::once(self.current).chain(self.previous.map(|previous| previous.name))
    }

    /// The oldest epoch whose records still count.
    #[must_use]
    pub fn oldest_epoch(self) -> PepperEpoch {
        PepperEpoch(self.epoch.0.saturating_sub(self.previous.is_some().into()))
    }

    /// Whether a pepper was replaced or retired since `known`; `None`: since the cluster was created.
    #[must_use]
    pub fn is_newer_than(self, known: Option<Self>) -> bool {
        let known = known.unwrap_or(Self::first(self.current));
        (self.epoch, self.oldest_epoch()) > (known.epoch, known.oldest_epoch())
    }
}

impl PreviousPepper {
    /// Typed-in sales from before this time have request ids that are derived from it, Unix milliseconds.
    #[must_use]
    pub const fn paper_lists_until_ms(self) -> i64 {
        self.replaced_at_ms.saturating_add(limits::PEPPER_CHANGE_MS)
    }

    /// From this time on it can be retired if its sales are abandoned, Unix milliseconds.
    #[must_use]
    pub const fn needed_until_ms(self) -> i64 {
        self.replaced_at_ms.saturating_add(limits::PEPPER_KEPT_MS)
    }

    /// When these programs have erased everything under it, Unix milliseconds.
    #[must_use]
    pub fn kept_until_ms(self, programs: &[Program]) -> i64 {
        let kept = programs.iter().map(|program| program.horizons().pepper_ms);
        let kept_ms = kept.fold(limits::PEPPER_KEPT_MS, i64::max);
        self.replaced_at_ms.saturating_add(kept_ms)
    }

    /// What cluster version 5 waits for instead: no window of these programs can contain a sale under it any more.
    #[must_use]
    pub fn counts_until_ms(self, programs: &[Program]) -> i64 {
        let listing = programs.iter().filter(|program| program.lists_limits());
        let days = listing.map(Program::window_days_max).max().unwrap_or(0);
        let kept_ms = i64::from(days) * limits::DAY_MS + limits::PEPPER_AFTER_WINDOW_MS;
        self.needed_until_ms()
            .max(self.replaced_at_ms.saturating_add(kept_ms))
    }
}

impl FromStr for PepperName {
    type Err = ParseIntError;

    fn from_str(text: &str) -> Result<Self, ParseIntError> {
        u64::from_str_radix(text, 16).map(Self)
    }
}
