//! What a seed makes happen.
//!
//! A step names only an intent, and has a seed of its own from which the details are drawn when it runs. So any step can be left
//! out, and the others still mean nearly the same. That is how a failure shrinks.

use rand::{RngExt as _, SeedableRng as _, seq::IndexedRandom as _};

/// Its numbers are the same on every machine.
pub(crate) type Random = rand::rngs::Xoshiro256PlusPlus;

/// Steps in one day, on average.
const STEPS_PER_DAY: u32 = 8;

/// What a step does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Intent {
    /// A day passes, or several, and the shards sweep.
    Wait,
    /// A check or a sale.
    Sell,
    /// One of the frequent buyers is served again and again.
    SellOften,
    /// A terminal repeats a request.
    Repeat,
    /// A sale is undone, or a request that was not granted.
    Void,
    /// A sale is settled, by a request or by a slip.
    Settle,
    /// A slip arrives: in time or late, ordinary or too large, new or sent before.
    Slip,
    /// An operator decides a slip that awaits confirmation.
    Review,
    /// A file of the register is imported, a new one or an old one again, with a number or without, perhaps as a complete one.
    Import,
    /// The last numbered import is undone, or some of its rows arrive once more.
    UndoImport,
    /// A nightly job imports files that hardly differ. Some are undone, and slips of those days arrive.
    Nights,
    /// People register at a portal, and fetch or replace their cards.
    Portal,
    /// A program gets a register, cards, and a rule that requires the holder's own site.
    TieToSites,
    /// An operator corrects a row, blocks a card, or puts a holder on hold or releases them.
    Correct,
    /// An operator gives a holder more or repeats that, and the holder asks for their balance.
    Grant,
    /// A program gets a rule, a product or a class, or is edited.
    ChangeProgram,
    /// A program ends or is removed, or a successor begins.
    Succeed,
    /// The rules of the time zone are updated.
    UpdateZone,
    /// The relays deliver some of their outboxes.
    Deliver,
    /// The statements of all sites are read.
    ReadStatements,
    /// The feed is read to its end; now and then it is turned on or off.
    ReadFeed,
    /// The pepper is replaced, or the previous one is retired.
    Pepper,
    /// A shard is split.
    Split,
    /// Two shards are merged.
    Merge,
    /// A backup is restored into a new cluster.
    Restore,
    /// The same with a backup that lacks the last day or two.
    RestoreOlder,
    /// All clocks jump ahead, and are set back.
    WrongClock,
    /// A shard begins to lose its writes, or is repaired, and terminals send again.
    Repair,
    /// A record is set aside, and rebuilt.
    Rebuild,
    /// The cluster version rises.
    Upgrade,
    /// Reports, stock and what is stored are compared with the model.
    Audit,
}

/// How often each intent occurs in a year, on average.
const PER_YEAR: [(Intent, u32); 25] = [
    (Intent::Wait, 180),
    (Intent::Sell, 1100),
    (Intent::SellOften, 120),
    (Intent::Repeat, 150),
    (Intent::Void, 170),
    (Intent::Settle, 200),
    (Intent::Slip, 350),
    (Intent::Review, 25),
    (Intent::Import, 20),
    (Intent::UndoImport, 10),
    (Intent::Correct, 35),
    (Intent::Grant, 80),
    (Intent::ChangeProgram, 16),
    (Intent::Succeed, 3),
    (Intent::UpdateZone, 4),
    (Intent::Deliver, 300),
    (Intent::ReadStatements, 20),
    (Intent::ReadFeed, 150),
    (Intent::Pepper, 5),
    (Intent::Split, 2),
    (Intent::Restore, 2),
    (Intent::Repair, 5),
    (Intent::Rebuild, 6),
    (Intent::Upgrade, 3),
    (Intent::Audit, 10),
];

/// These occur up to three times a year. They are inserted last, so a script without them has the same other steps.
pub const ACCIDENTS: [Intent; 2] = [Intent::RestoreOlder, Intent::WrongClock];

/// These need cluster version 8, and occur up to six times a year. A script without them draws nothing of that version, and has the
/// same other steps.
pub const EIGHTH_VERSION: [Intent; 3] = [Intent::Nights, Intent::Portal, Intent::TieToSites];

/// One step of a script.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Step {
    /// What it does.
    pub intent: Intent,
    pub(crate) seed: u64,
}

/// The life of a cluster.
#[derive(Clone, Debug)]
pub struct Script {
    /// Determines the cluster, its time zone and its first program.
    pub seed: u64,
    /// In order.
    pub steps: Vec<Step>,
}

impl Script {
    /// The script of a seed, for about so many years.
    #[must_use]
    pub fn new(seed: u64, years: u32) -> Self {
        let mut random = Random::seed_from_u64(!seed);
        // Every seed has its own mix. A fault that needs a quiet year is not found if everything happens all the time.
        let mix = PER_YEAR.map(|(intent, per_year)| {
            let is_essential = matches!(intent, Intent::Wait | Intent::Sell | Intent::Audit);
            let halves = if is_essential {
                2
            } else {
                [0, 1, 2, 2, 2, 4][random.random_range(0..6)]
            };
            (intent, per_year * halves)
        });
        let (mut steps, mut waits) = (
            Vec::with_capacity((365 * STEPS_PER_DAY * years) as usize),
            0,
        );
        while waits < PER_YEAR[0].1 * years {
            let (intent, _) = *mix
                .choose_weighted(&mut random, |(_, weight)| *weight)
                .expect("some weights are not 0");
            waits += u32::from(intent == Intent::Wait);
            steps.push(Step {
                intent,
                seed: random.random(),
            });
        }
        for intent in ACCIDENTS {
            for _ in 0..random.random_range(0..=3) * years {
                let step = Step {
                    intent,
                    seed: random.random(),
                };
                let at = random.random_range(0..steps.len());
                // Erasure cannot be checked for weeks after a restore, so most of these share those weeks with a plain one.
                let plain = steps[at..]
                    .iter()
                    .position(|it| it.intent == Intent::Restore);
                let delay = plain
                    .filter(|_| intent == Intent::RestoreOlder && !step.seed.is_multiple_of(4));
                steps.insert(at + delay.unwrap_or(0), step);
            }
        }
        // Splits outnumber merges, because a repair among few shards leaves little that can be compared.
        for _ in 0..random.random_range(0..=4) * years {
            for intent in [Intent::Split, Intent::Split, Intent::Merge] {
                let seed = random.random();
                steps.insert(random.random_range(0..steps.len()), Step { intent, seed });
            }
        }
        for intent in EIGHTH_VERSION {
            for _ in 0..random.random_range(0..=6_u32) * years {
                let seed = random.random();
                steps.insert(random.random_range(0..steps.len()), Step { intent, seed });
            }
        }
        Self { seed, steps }
    }

    /// The script without the steps of these intents.
    #[must_use]
    pub fn without(mut self, intents: &[Intent]) -> Self {
        self.steps.retain(|step| !intents.contains(&step.intent));
        self
    }

    /// Leaves out as many steps as it can while the script still `fails`, in at most `attempts_max` attempts.
    #[must_use]
    pub fn shrunk(mut self, attempts_max: usize, mut fails: impl FnMut(&Self) -> bool) -> Self {
        let mut attempts = 0..attempts_max;
        let mut try_without = |script: &mut Self, is_left_out: &dyn Fn(usize, &Step) -> bool| {
            let kept = script
                .steps
                .iter()
                .enumerate()
                .filter(|(index, step)| !is_left_out(*index, step));
            let shorter = Self {
                seed: script.seed,
                steps: kept.map(|(_, step)| *step).collect(),
            };
            let is_better = shorter.steps.len() < script.steps.len()
                && attempts.next().is_some()
                && fails(&shorter);
            if is_better {
                *script = shorter;
            }
            is_better
        };
        for intent in PER_YEAR
            .map(|(intent, _)| intent)
            .into_iter()
            .chain([Intent::Merge])
            .chain(EIGHTH_VERSION)
        {
            try_without(&mut self, &|_, step| step.intent == intent);
        }
        // Waits stay at first: without one, everything after it happens on other days.
        for keeps_waits in [true, false] {
            let mut length = self.steps.len().next_power_of_two();
            while length > 0 {
                let mut first = 0;
                while first < self.steps.len() {
                    let is_kept = |step: &Step| keeps_waits && step.intent == Intent::Wait;
                    let part = first..first + length;
                    if !try_without(&mut self, &|index, step| {
                        part.contains(&index) && !is_kept(step)
                    }) {
                        first += length;
                    }
                }
                length /= 2;
            }
        }
        self
    }
}
