//! The invariants find deliberate bugs of the simulated disk and network.

use quorate_sim::bug::Bug;
use quorate_sim::run_with_bug;

/// Most bugs fail one of the first ten seeds.
const SEEDS: u64 = 100;

#[test]
fn deliberate_bugs_are_found() {
    for &(name, bug) in Bug::ALL {
        let mut seeds = 0..SEEDS;
        let found = seeds.any(|seed| !run_with_bug(seed, Some(bug), None).passed());
        assert!(found, "no seed has found {name}");
    }
}
