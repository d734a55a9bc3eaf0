//! A few fixed seeds, and the determinism of runs.

use quorate_sim::coverage::Counts;
use quorate_sim::plan::Plan;
use quorate_sim::{excuses, run};

const SEEDS: std::ops::Range<u64> = 0..50;

/// Seeds that have found bugs, among them:
///
/// * 93: a node that has refused a snapshot must take replicas again as soon as it has room.
/// * 188, 215: a group stays without a leader because of a wrong clock. After three seconds without one, a replica
///   must be allowed to lead whatever its clock shows, and then hand over.
/// * 196: a repair that merges two logs must apply the entries of every version that its node supports.
/// * 213: after a replica has moved, the outbox relays of other shards must look for the leader on the new nodes.
/// * 991: a leader must not hand over to a node that has just died.
/// * 1554: a log must not expire before the new leader has committed an entry, or its only voter needs a snapshot.
/// * 1597: a follower must not be read while a snapshot replaces its state.
/// * 1863: on slow disks, a short stall of a lossy line must not cause an election.
/// * 2093: a term can have two leaders, one after the other, so gateways must compare replica ids as well.
/// * 2565, 3057: a leader syncs an entry and then loses its disk. The check for a quorum must read the disk first.
/// * 3711: a copy of a disk can hold a write that the original has not synced yet. Its count must not stop the original.
/// * 4420: a task needs the log after an orderly stop has closed it. That must not be a fatal error.
/// * 4687: a node stops just after a split. The times of the new shard's entries must be checked then, not at its next start.
/// * 5932: a follower acknowledges an entry, which is then damaged. The check for a quorum must read the disk first.
/// * 20008: a replaced leader whose successor has a wrong clock must hand over to a drained node if there is no other.
const REGRESSIONS: [u64; 18] = [
    93, 161, 188, 196, 213, 215, 991, 1554, 1597, 1863, 2093, 2565, 3057, 3711, 4420, 4687, 5932,
    20_008,
];

/// The same for runs with an extended program:
///
/// * 278: a leader that a repair has given up must not deliver its outbox again, or a mended sale moves the stock twice.
/// * 678: a log must not expire during an election, or the new leader's only voter needs a snapshot.
/// * 955: a drain must not end while its last replica is moved by another operation, which may be cancelled.
/// * 1171: on slow disks, a node with a wrong clock must stay out of the first election, or the shard needs a second one.
/// * 1726: as 1554.
const EXTENDED_REGRESSIONS: [u64; 5] = [278, 678, 955, 1171, 1726];

/// Seeds whose outage is a lost majority, a foreign disk, and a missing volume in a large cluster.
const OUTAGES: [u64; 3] = [98, 233, 79];

const THREADS: u64 = 4;

/// Events that need not happen in so few seeds.
const RARE: [&str; 8] = [
    "RollingRestart",
    "DiskFull",
    "BitFlip",
    "TableTorn",
    "InstallRedone",
    "VersionRose",
    "VolumeOutdated",
    "WriteLost",
];

#[test]
fn fixed_seeds_pass_and_have_all_frequent_events() {
    let share = |of: u64| {
        let (mut counts, mut unpicked) = (Counts::default(), Counts::default());
        let seeds = SEEDS
            .chain(REGRESSIONS)
            .chain(EXTENDED_REGRESSIONS)
            .chain(OUTAGES);
        for seed in seeds.filter(|seed| seed % THREADS == of) {
            let outcome = run(seed, None);
            assert!(
                outcome.passed(),
                "{outcome}\nreplay with: make sim SEED={seed}"
            );
            counts.add(&outcome.counts);
            // The others were picked for their troubles, so they say nothing about how much a run skips.
            if SEEDS.contains(&seed) {
                unpicked.add(&outcome.counts);
            }
        }
        (counts, unpicked)
    };
    let (mut sum, mut sample) = (Counts::default(), Counts::default());
    std::thread::scope(|scope| {
        let shares: Vec<_> = (0..THREADS)
            .map(|of| scope.spawn(move || share(of)))
            .collect();
        for share in shares {
            match share.join() {
                Ok((counts, unpicked)) => {
                    sum.add(&counts);
                    sample.add(&unpicked);
                }
                Err(panicked) => std::panic::resume_unwind(panicked),
            }
        }
    });
    let mut missing = sum.missing();
    missing.retain(|kind| !RARE.contains(&kind.as_str()));
    assert_eq!(missing, Vec::<String>::new(), "in {sum:?}");
    println!("skipped:\n{}", sample.skipped.lines().join("\n"));
    assert_eq!(
        sample.skipped.above(excuses::PERCENTS_MAX),
        [""; 0],
        "skipped too often"
    );
}

#[test]
fn seeds_that_are_kept_for_their_scenario_keep_their_programs() {
    for seed in REGRESSIONS.into_iter().chain(OUTAGES) {
        assert_eq!(Plan::new(seed).extended, None, "seed {seed}");
    }
}

#[test]
fn a_run_is_determined_by_its_seed() {
    for seed in [3, 11, 27] {
        let (first, second) = (run(seed, None), run(seed, None));
        assert_eq!(first.trace, second.trace, "seed {seed}");
        assert_eq!(first.steps, second.steps, "seed {seed}");
        assert_eq!(first.counts, second.counts, "seed {seed}");
        assert_eq!(first.calls, second.calls, "seed {seed}");
        assert_eq!(first.virtual_time, second.virtual_time, "seed {seed}");
        assert_ne!(first.trace, run(seed + 1, None).trace, "seed {seed}");
    }
}
