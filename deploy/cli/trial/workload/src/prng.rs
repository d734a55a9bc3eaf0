//! Seeded random numbers. They come from SplitMix64, a fixed algorithm, so a seed gives the same numbers after any upgrade.

use std::time::Duration;

use rand_xoshiro::{
    SplitMix64,
    rand_core::{Rng as _, SeedableRng as _},
};

/// The fractional part of the golden ratio, in 64 bits.
pub(crate) const GOLDEN_SECTION: u64 = 0x9e37_79b9_7f4a_7c15;

/// A stream of random numbers, fixed by its seed.
#[derive(Clone, Debug)]
pub struct Prng(SplitMix64);

impl Prng {
    /// The stream of a seed.
    #[must_use]
    pub fn new(seed: u64) -> Self {
        // Without the hash, neighbouring seeds would have related first numbers.
        Self(SplitMix64::seed_from_u64(hash(seed)))
    }

    /// Creates an independent stream, so that drawing from it does not influence this one. Each call returns another
    /// stream, even for the same label.
    pub fn fork(&mut self, label: &str) -> Self {
        let mut seed = self.u64();
        for byte in label.bytes() {
            seed = mix(seed ^ u64::from(byte));
        }
        Self::new(seed)
    }

    /// A uniform number.
    pub fn u64(&mut self) -> u64 {
        self.0.next_u64()
    }

    /// A number in `[0, end)`; 0 if `end` is 0. The bias is below one in a billion for the sizes used here.
    pub fn below(&mut self, end: u64) -> u64 {
        let wide = u128::from(self.u64()) * u128::from(end);
        u64::try_from(wide >> 64).unwrap_or(0)
    }

    /// An index of a collection of this size, which must not be empty.
    pub fn index(&mut self, len: usize) -> usize {
        assert!(len > 0, "nothing to choose from");
        usize::try_from(self.below(len as u64)).unwrap_or(0)
    }

    /// One of the items; there must be at least one.
    pub fn pick<'a, T>(&mut self, items: &'a [T]) -> &'a T {
        &items[self.index(items.len())]
    }

    /// A number in `[first, last]`.
    pub fn between(&mut self, first: u64, last: u64) -> u64 {
        assert!(first <= last, "no number from {first} to {last}");
        first + self.below((last - first).saturating_add(1))
    }

    /// True once in `n` times.
    pub fn one_in(&mut self, n: u64) -> bool {
        self.below(n) == 0
    }

    /// True with a probability of `times` in a thousand.
    pub fn permille(&mut self, times: u64) -> bool {
        self.below(1000) < times
    }

    /// A number in `[0, 1)`.
    pub fn fraction(&mut self) -> f64 {
        // 53 bits are what a double holds exactly.
        (self.u64() >> 11) as f64 / (1_u64 << 53) as f64
    }

    /// True in `share` of the cases.
    pub fn happens(&mut self, share: f64) -> bool {
        self.fraction() < share
    }

    /// Puts the items into a random order.
    pub fn shuffle<T>(&mut self, items: &mut [T]) {
        for last in (1..items.len()).rev() {
            items.swap(last, self.index(last + 1));
        }
    }

    /// A duration in `[first, last]`, in microseconds.
    pub fn duration(&mut self, first: Duration, last: Duration) -> Duration {
        let micros = |duration: Duration| u64::try_from(duration.as_micros()).unwrap_or(u64::MAX);
        Duration::from_micros(self.between(micros(first), micros(last)))
    }

    /// A duration with a heavy tail: mostly near `usual`, one in 20 up to ten times, one in 400 up to `worst`.
    pub fn tailed(&mut self, usual: Duration, worst: Duration) -> Duration {
        let last = match self.below(400) {
            0 => worst,
            1..=20 => 10 * usual,
            _ => usual,
        };
        self.duration(usual / 4, last.max(usual))
    }

    /// Fills a buffer.
    pub fn fill(&mut self, buffer: &mut [u8]) {
        for part in buffer.chunks_mut(8) {
            let bytes = self.u64().to_le_bytes();
            part.copy_from_slice(&bytes[..part.len()]);
        }
    }
}

/// As [`mix`], which would leave 0 as it is.
pub(crate) fn hash(value: u64) -> u64 {
    SplitMix64::seed_from_u64(value).next_u64()
}

/// Spreads every bit of the input over the output.
pub fn mix(value: u64) -> u64 {
    // The generator adds this constant to its state before it mixes.
    hash(value.wrapping_sub(GOLDEN_SECTION))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_uniform_and_repeatable() {
        let mut prng = Prng::new(3);
        let mut counts = [0_u32; 10];
        for _ in 0..100_000 {
            counts[prng.below(10) as usize] += 1;
        }
        assert!(
            counts.iter().all(|count| (9_500..10_500).contains(count)),
            "{counts:?}"
        );
        let draw = || Prng::new(3).u64();
        assert_eq!(draw(), draw());
    }

    #[test]
    fn a_shuffle_loses_nothing() {
        let mut items: Vec<_> = (0..100).collect();
        Prng::new(1).shuffle(&mut items);
        assert_ne!(items, (0..100).collect::<Vec<_>>());
        items.sort_unstable();
        assert_eq!(items, (0..100).collect::<Vec<_>>());
    }

    #[test]
    fn the_numbers_of_a_seed_never_change() {
        let mut prng = Prng::new(7);
        let drawn = [prng.u64(), prng.u64(), prng.u64()];
        assert_eq!(
            drawn,
            [
                0xb8b4_c297_7eab_ce45,
                0xa653_05fd_338e_c8fe,
                0x8ca3_cbb6_ca63_129b
            ]
        );
        assert_ne!(Prng::new(8).u64(), drawn[0]);
        let mut one = Prng::new(7);
        let mut other = Prng::new(7);
        assert_eq!(one.fork("disk").u64(), other.fork("disk").u64());
        assert_ne!(one.fork("disk").u64(), other.fork("net").u64());
    }

    #[test]
    fn numbers_are_inside_their_bounds() {
        let mut prng = Prng::new(1);
        for _ in 0..1000 {
            assert!(prng.below(3) < 3);
            assert!((5..=6).contains(&prng.between(5, 6)));
            let usual = Duration::from_millis(1);
            let worst = Duration::from_secs(1);
            let drawn = prng.tailed(usual, worst);
            assert!(drawn >= usual / 4 && drawn <= worst);
        }
        assert_eq!(prng.below(0), 0);
    }
}
