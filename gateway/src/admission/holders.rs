//! Who holds how many places. Pure.

use std::{collections::HashMap, hash::Hash};

/// The calls in progress of each holder that has any.
pub(super) struct Holders<K> {
    held: HashMap<K, usize>,
    all: usize,
}

impl<K: Eq + Hash> Holders<K> {
    pub(super) fn new() -> Self {
        Holders {
            held: HashMap::new(),
            all: 0,
        }
    }

    pub(super) fn take(&mut self, holder: K) {
        *self.held.entry(holder).or_default() += 1;
        self.all += 1;
    }

    pub(super) fn release(&mut self, holder: K) {
        if let Some(held) = self.held.remove(&holder).filter(|held| *held > 1) {
            self.held.insert(holder, held - 1);
        }
        self.all -= 1;
    }

    /// Whether a holder, with one more call, would hold at most half as many places as the average one.
    pub(super) fn holds_few(&self, holder: &K) -> bool {
        let own = self.held.get(holder).copied().unwrap_or(0) + 1;
        2 * own * self.held.len().max(1) <= self.all
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn those_who_hold_few_can_at_most_double_the_places() {
        let mut holders = Holders::new();
        (0..100).for_each(|_| holders.take(0));
        let mut others = 0;
        while holders.holds_few(&(others + 1)) {
            others += 1;
            holders.take(others);
        }
        assert_eq!(others, 99);
        (0..100).for_each(|_| holders.release(0));
        (1..=others).for_each(|holder| holders.release(holder));
        assert!(holders.held.is_empty());
    }
}
