//! Ranges of the 64-bit hash ring.

use derive_more::Display;
use minicbor::{Decode, Encode};

use crate::ids::RingPosition;

/// A contiguous range of ring positions. Both ends are inclusive, so that one range can cover the whole ring.
/// Invariant: `first <= last`; a range never wraps around.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Display)]
#[display("{:016x}-{:016x}", first.0, last.0)]
pub struct RingRange {
    #[n(0)]
    first: RingPosition,
    #[n(1)]
    last: RingPosition,
}

impl RingRange {
    /// The whole ring.
    pub const FULL: Self = Self {
        first: RingPosition(0),
        last: RingPosition(u64::MAX),
    };

    /// The range from `first` to `last`, or `None` if `first > last`.
    #[must_use]
    pub const fn new(first: RingPosition, last: RingPosition) -> Option<Self> {
        if first.0 <= last.0 {
            Some(Self { first, last })
        } else {
            None
        }
    }

    /// The lowest position, inclusive.
    #[must_use]
    pub const fn first(self) -> RingPosition {
        self.first
    }

    /// The highest position, inclusive.
    #[must_use]
    pub const fn last(self) -> RingPosition {
        self.last
    }

    /// Whether the range contains the position.
    #[must_use]
    pub const fn contains(self, position: RingPosition) -> bool {
        self.first.0 <= position.0 && position.0 <= self.last.0
    }

    /// Whether the ranges have a position in common.
    #[must_use]
    pub const fn overlaps(self, other: Self) -> bool {
        self.contains(other.first) || other.contains(self.first)
    }

    /// Whether every position of the other range is in this one.
    #[must_use]
    pub const fn includes(self, other: Self) -> bool {
        self.contains(other.first) && self.contains(other.last)
    }

    /// The positions that are in both ranges; `None` if there are none.
    #[must_use]
    pub fn intersection(self, other: Self) -> Option<Self> {
        Self::new(self.first.max(other.first), self.last.min(other.last))
    }

    /// The smallest range that includes both.
    #[must_use]
    pub fn hull(self, other: Self) -> Self {
        Self {
            first: self.first.min(other.first),
            last: self.last.max(other.last),
        }
    }

    /// The range that these parts make up together; `None` if there are none, or they have a gap or overlap.
    #[must_use]
    pub fn joined(parts: impl IntoIterator<Item = Self>) -> Option<Self> {
        let mut parts: Vec<Self> = parts.into_iter().collect();
        parts.sort_unstable();
        let (first, rest) = parts.split_first()?;
        rest.iter().try_fold(*first, |whole, next| {
            let follows = whole.last.0.checked_add(1) == Some(next.first.0);
            Self::new(whole.first, next.last).filter(|_| follows)
        })
    }

    /// The number of positions: 1 to 2⁶⁴.
    #[must_use]
    pub const fn width(self) -> u128 {
        (self.last.0 - self.first.0) as u128 + 1
    }

    /// The first position of the upper half.
    #[must_use]
    pub const fn middle(self) -> RingPosition {
        RingPosition(self.first.0 + (self.width() / 2) as u64)
    }

    /// The part before `at`, and the part from `at` on; `None` if one of them would be empty.
    #[must_use]
    pub fn split_at(self, at: RingPosition) -> Option<(Self, Self)> {
        let lower = Self::new(self.first, RingPosition(at.0.checked_sub(1)?))?;
        Some((lower, Self::new(at, self.last)?))
    }
}

impl<'b, C> Decode<'b, C> for RingRange {
    fn decode(d: &mut minicbor::Decoder<'b>, ctx: &mut C) -> Result<Self, minicbor::decode::Error> {
        let [first, last] = <[RingPosition; 2]>::decode(d, ctx)?;
        Self::new(first, last)
            .ok_or_else(|| minicbor::decode::Error::message("the range ends before it starts"))
    }
}

/// Divides the ring into `parts` ranges, in ring order. Their sizes differ by at most one.
///
/// # Panics
/// `parts` is 0.
#[must_use]
pub fn even_split(parts: u32) -> Vec<RingRange> {
    assert!(parts > 0, "the ring cannot be divided into 0 parts");
    let ring: u128 = 1 << 64;
    // Below 2^64 for index < parts, so that the cast is exact; 2^64 for index == parts.
    let start = |index: u32| ring * u128::from(index) / u128::from(parts);
    (0..parts)
        .map(|index| RingRange {
            first: RingPosition(start(index) as u64),
            last: RingPosition((start(index + 1) - 1) as u64),
        })
        .collect()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn even_splits_cover_the_ring_exactly() {
        for parts in [1, 2, 3, 7, 8, 16, 1000, 4099] {
            let ranges = even_split(parts);
            assert_eq!(ranges.len(), parts as usize);
            assert_eq!(ranges[0].first(), RingPosition(0));
            assert_eq!(ranges[ranges.len() - 1].last(), RingPosition(u64::MAX));
            for pair in ranges.windows(2) {
                assert_eq!(pair[0].last().get() + 1, pair[1].first().get());
            }
            let sizes = ranges
                .iter()
                .map(|range| u128::from(range.last().get()) - u128::from(range.first().get()));
            assert!(sizes.clone().max().unwrap() - sizes.min().unwrap() <= 1);
        }
        assert_eq!(even_split(1), [RingRange::FULL]);
    }

    #[test]
    fn both_ends_are_inclusive() {
        let range = RingRange::new(RingPosition(5), RingPosition(9)).unwrap();
        for (position, inside) in [(4, false), (5, true), (9, true), (10, false)] {
            assert_eq!(range.contains(RingPosition(position)), inside, "{position}");
        }
        assert_eq!(RingRange::new(RingPosition(9), RingPosition(5)), None);
        assert_eq!(range.to_string(), "0000000000000005-0000000000000009");
    }
}
