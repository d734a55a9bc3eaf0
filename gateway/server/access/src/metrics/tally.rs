//! Counters with one label, all of whose values are known in advance.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use quorate_link::monitoring::{Labels, label};
use quorate_proto::ids::SiteType;

/// The numbers of the contract's enums are below this.
const ENUM_NUMBERS: i32 = 256;

/// Types of site have two digits. Index 0 stands for a caller without a session.
pub(super) const SITE_TYPES: usize = 100;

/// A counter for each value of an enum of the contract.
pub struct Tally(Vec<Count>);

struct Count {
    number: i32,
    name: &'static str,
    count: AtomicU64,
}

impl Tally {
    /// Has every value but `UNSPECIFIED`, named without the enum's prefix.
    pub(super) fn of<E: TryFrom<i32>>(name_of: fn(&E) -> &'static str) -> Tally {
        let name = |number| E::try_from(number).ok().map(|value| name_of(&value));
        let prefix = name(0).and_then(|name| name.strip_suffix("UNSPECIFIED"));
        let prefix = prefix.expect("every enum of the contract begins with UNSPECIFIED");
        let counts = (1..ENUM_NUMBERS).filter_map(|number| {
            let name = name(number)?;
            Some(Count::new(number, name.trim_start_matches(prefix)))
        });
        Tally(counts.collect())
    }

    /// Also counts the number 0, under this name.
    pub(super) fn with_unspecified_as(mut self, name: &'static str) -> Tally {
        self.0.insert(0, Count::new(0, name));
        self
    }

    /// Counts the value with this number, if it has a counter.
    pub fn add(&self, number: i32) {
        if let Some(value) = self.0.iter().find(|value| value.number == number) {
            value.count.fetch_add(1, Relaxed);
        }
    }

    /// The sum of the values whose number meets a condition.
    pub(super) fn sum(&self, is_counted: fn(i32) -> bool) -> u64 {
        let counted = self.0.iter().filter(|value| is_counted(value.number));
        counted.map(|value| value.count.load(Relaxed)).sum()
    }

    pub(super) fn series(&self, name: &'static str) -> Vec<(Labels, u64)> {
        let series = |value: &Count| (label(name, value.name), value.count.load(Relaxed));
        self.0.iter().map(series).collect()
    }
}

impl Count {
    fn new(number: i32, name: &'static str) -> Count {
        let count = AtomicU64::new(0);
        Count {
            number,
            name,
            count,
        }
    }
}

/// A counter for each type of site.
pub struct BySiteType([AtomicU64; SITE_TYPES]);

impl BySiteType {
    pub(super) fn new() -> BySiteType {
        BySiteType([const { AtomicU64::new(0) }; SITE_TYPES])
    }

    pub fn add(&self, site_type: SiteType) {
        self.0[index_of(Some(site_type))].fetch_add(1, Relaxed);
    }

    /// Those that have been counted.
    pub(super) fn series(&self) -> impl Iterator<Item = (Labels, u64)> {
        let counts = self.0.iter().map(|count| count.load(Relaxed)).enumerate();
        let counted = counts.filter(|(_, count)| *count > 0);
        counted.map(|(index, count)| (site_type_label(index), count))
    }
}

/// Below [`SITE_TYPES`].
pub(super) fn index_of(site_type: Option<SiteType>) -> usize {
    let index = site_type.map_or(0, |it| usize::from(it.get()));
    if index < SITE_TYPES { index } else { 0 }
}

pub(super) fn site_type_label(index: usize) -> Labels {
    match index {
        0 => label("site_type", "none"),
        _ => label("site_type", format_args!("{index:02}")),
    }
}
