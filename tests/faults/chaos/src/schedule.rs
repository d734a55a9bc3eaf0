//! The order of faults, derived from a seed. The same seed gives the same kinds in the same order on the same nodes;
//! the exact timing depends on the machine.
//!
//! Kinds are drawn from a bag that is refilled only when it is empty, so that every kind comes up. The first bag has
//! each kind once, so that this happens early.

use std::time::Duration;

use rand::{RngExt as _, SeedableRng as _, rngs::StdRng, seq::SliceRandom as _};

use crate::kind::Kind;

/// One step of a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Step {
    /// One kind, or two.
    pub kinds: Vec<Kind>,
    /// Time between two faults of the step.
    pub apart: Duration,
    /// How long the faults stay after the last was injected.
    pub hold: Duration,
    /// Seed of the random choices within the step.
    pub seed: u64,
}

/// An endless sequence of steps.
#[derive(Debug)]
pub struct Schedule {
    kinds: Vec<Kind>,
    bag: Vec<Kind>,
    rng: StdRng,
    mixes: bool,
    is_first_bag: bool,
}

impl Schedule {
    /// A schedule of these kinds.
    #[must_use]
    pub fn new(seed: u64, kinds: &[Kind]) -> Self {
        Self {
            kinds: kinds.to_vec(),
            bag: Vec::new(),
            rng: StdRng::seed_from_u64(seed),
            mixes: true,
            is_first_bag: true,
        }
    }

    /// One kind in each step.
    #[must_use]
    pub fn unmixed(self) -> Self {
        Self {
            mixes: false,
            ..self
        }
    }

    /// Whether a step may have two faults.
    #[must_use]
    pub const fn mixes(&self) -> bool {
        self.mixes
    }

    /// Whether this kind can come up.
    #[must_use]
    pub fn has(&self, kind: Kind) -> bool {
        self.kinds.contains(&kind)
    }

    fn fill(&mut self) {
        self.bag = if std::mem::take(&mut self.is_first_bag) {
            self.kinds.clone()
        } else {
            often(&self.kinds).collect()
        };
        self.bag.shuffle(&mut self.rng);
    }
}

/// Each kind, repeated according to its weight.
fn often(kinds: &[Kind]) -> impl Iterator<Item = Kind> {
    kinds
        .iter()
        .flat_map(|kind| std::iter::repeat_n(*kind, kind.weight()))
}

impl Iterator for Schedule {
    type Item = Step;

    fn next(&mut self) -> Option<Step> {
        if self.bag.is_empty() {
            self.fill();
        }
        let first = self.bag.pop()?;
        let mut kinds = vec![first];
        let partners: Vec<Kind> = often(&self.kinds)
            .filter(|kind| kind.mixes_with(first))
            .collect();
        let is_mixed = self.rng.random_range(0..100) < first.mixed_of_100();
        if is_mixed && self.mixes && !partners.is_empty() {
            kinds.push(partners[self.rng.random_range(0..partners.len())]);
        }
        Some(Step {
            kinds,
            apart: Duration::from_millis(self.rng.random_range(0..800)),
            hold: Duration::from_millis(self.rng.random_range(1500..4500)) + first.extra_hold(),
            seed: self.rng.random(),
        })
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn all() -> Vec<Kind> {
        crate::kind::Profile::Loopback.kinds()
    }

    #[test]
    fn a_seed_is_a_schedule() {
        let steps = |seed| -> Vec<Step> { Schedule::new(seed, &all()).take(200).collect() };
        assert_eq!(steps(7), steps(7));
        assert_ne!(steps(7), steps(8));
    }

    #[test]
    fn every_kind_comes_up_alone_and_mixed() {
        let turn = all().len();
        let steps: Vec<Step> = Schedule::new(1, &all()).take(turn).collect();
        let firsts: BTreeSet<Kind> = steps.iter().map(|step| step.kinds[0]).collect();
        assert_eq!(firsts.len(), all().len());
        assert!(steps.iter().any(|step| step.kinds.len() == 2));
        for step in &steps {
            if let [one, other] = step.kinds[..] {
                assert!(one.mixes_with(other), "{one} with {other}");
            }
        }
        let alone = Schedule::new(1, &all()).unmixed().take(turn);
        assert!(alone.into_iter().all(|step| step.kinds.len() == 1));
    }

    #[test]
    fn members_change_during_most_other_faults() {
        let turn: usize = all().iter().map(|kind| kind.weight()).sum();
        let steps = Schedule::new(1, &all()).take(500 * turn);
        let replaced = steps.filter(|step| step.kinds[0] == Kind::ReplaceNode);
        let (mixed, alone): (Vec<Step>, Vec<Step>) =
            replaced.partition(|step| step.kinds.len() == 2);
        assert!(!alone.is_empty() && mixed.len() >= 3 * alone.len());
        let partners: BTreeSet<Kind> = mixed.iter().map(|step| step.kinds[1]).collect();
        for kind in [Kind::KillNode, Kind::PowerCut, Kind::KillAll] {
            assert!(partners.contains(&kind), "{kind} never: {partners:?}");
        }
    }
}
