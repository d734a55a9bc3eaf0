//! A few simulated years, and proof that the checks can fail. `make years` runs thousands.

use quorate_years::{Check, Counts, Intent, Options, Script, run, shrink};

const FIFTH: Options = Options {
    fifth: true,
    sixth: false,
    only: None,
    traced: false,
};

/// Runs each seed for so many years, and returns what they have done together.
fn pass(seeds: impl IntoIterator<Item = u64>, years: u32) -> Counts {
    let mut counts = Counts::default();
    for seed in seeds {
        let run = run(&Script::new(seed, years), Options::default());
        if let Some((step, failure)) = run.failure {
            panic!(
                "step {step}: {failure}\nreplay with: make years SEED={seed} YEARS_FLAGS='--years {years}'"
            );
        }
        counts.add(&run.counts);
    }
    print!("{}", counts.comparisons);
    counts
}

/// Each check must fail for one of the first seeds.
fn assert_found(checks: &[Check], options: Options) {
    for &check in checks {
        let only = Some(check);
        let mut runs = (0..40).map(|seed| run(&Script::new(seed, 1), Options { only, ..options }));
        let has_failed = runs.any(|run| run.failure.is_some());
        assert!(has_failed, "{check:?} never fails");
    }
}

/// Runs seeds that were chosen for a rare event, without the intents that were added since. Returns the days that have passed.
#[cfg(not(debug_assertions))]
fn pass_chosen(seeds: &[u64], years: u32, left_out: &[Intent]) -> u64 {
    let days = seeds.iter().map(|&seed| {
        let script = Script::new(seed, years).without(&quorate_years::EIGHTH_VERSION);
        let run = run(&script.without(left_out), Options::default());
        assert!(run.failure.is_none(), "seed {seed}: {:?}", run.failure);
        run.counts.days
    });
    days.sum()
}

#[test]
fn the_ledger_agrees_with_the_model_for_years() {
    let counts = pass(2..8, 1);
    assert!(counts.days > 5 * 365);
    for check in <Check as clap::ValueEnum>::value_variants() {
        assert!(counts.comparisons.made(*check) > 0, "{check:?}");
    }
    for event in [
        "repairs",
        "grants",
        "restores",
        "splits",
        "merges",
        "new peppers",
        "updates of the time zone",
        "upgrades",
        "switches of the feed",
        "gaps in the feed",
        "restores that lose sales",
        "clocks set back",
        "months paid",
        "rows undone below later ones",
        "registrations at a portal",
        "cards replaced at a portal",
        "denials at other sites",
        "slips from other sites",
    ] {
        assert!(counts.events.contains_key(event), "no {event}");
    }
}

#[test]
#[cfg(not(debug_assertions))]
fn a_hundred_further_years_pass() {
    let counts = pass(8..108, 1);
    for event in [
        "blocks applied again",
        "unlisted holders beside a complete file",
    ] {
        assert!(counts.events.contains_key(event), "no {event}");
    }
    assert_eq!(counts.comparisons.excessive(), [""; 0]);
}

/// In turn: a lost block is refused in one of two programs, a window grows after a pepper is retired, a repair loses a slip
/// that was denied online, and an erased grant returns to a full record.
#[test]
#[cfg(not(debug_assertions))]
fn seeds_with_rare_events_pass() {
    for seed in [80, 388, 525, 915] {
        assert!(pass_chosen(&[seed], 2, &quorate_years::ACCIDENTS) > 365);
    }
}

/// In turn: a restore meets a settlement that was confirmed months late, a row of an undone import arrives after a sweep, a wrong
/// clock meets year-old counts, a slip that a wrong clock has dated raises its grant, and a restored site is repaired again.
#[test]
#[cfg(not(debug_assertions))]
fn seeds_with_rare_accidents_pass() {
    assert!(pass_chosen(&[27, 83], 2, &[]) + pass_chosen(&[49, 66, 84], 1, &[]) > 7 * 365);
}

/// A large slip is confirmed in place of a lost settlement; and the time zone takes the date back soon after the clock was set back.
#[test]
#[cfg(not(debug_assertions))]
fn seeds_in_which_two_corrections_meet_pass() {
    assert!(pass_chosen(&[474, 509], 2, &[]) > 4 * 365);
}

/// A void arrives before its sale while the clocks are ahead, and leaves its record before they are set back.
#[test]
#[cfg(not(debug_assertions))]
fn a_seed_with_a_misdated_void_passes() {
    assert!(pass_chosen(&[22], 2, &[]) > 2 * 365);
}

/// A household is erased, a new rule counts the members of the class `other`, and a complete file lacks the household.
#[test]
#[cfg(not(debug_assertions))]
fn a_seed_with_an_erased_household_passes() {
    assert!(pass([91], 2).days > 365);
}

#[test]
fn the_faults_of_the_fifth_version_are_found() {
    let checks = [
        Check::Verdict,
        Check::Flag,
        Check::Report,
        Check::Repeat,
        Check::Stock,
        Check::KeptTooLong,
    ];
    assert_found(&checks, FIFTH);
}

#[test]
fn the_faults_of_the_sixth_version_are_found() {
    let checks = [
        Check::Column,
        Check::Payment,
        Check::Mark,
        Check::Unsettled,
        Check::Feed,
        Check::Verdict,
    ];
    let options = Options {
        sixth: true,
        ..Options::default()
    };
    assert_found(&checks, options);
}

#[test]
fn a_failure_shrinks_to_the_steps_that_cause_it() {
    let options = Options {
        only: Some(Check::Report),
        ..FIFTH
    };
    let script = Script::new(0, 1);
    let failure = run(&script, options)
        .failure
        .expect("a slip is not reported");
    let shrunk = shrink(script, &failure, options, 200);
    let intents: Vec<_> = shrunk.steps.iter().map(|step| step.intent).collect();
    assert!(
        intents.len() <= 3 && intents.contains(&Intent::Slip),
        "{intents:?}"
    );
    assert!(run(&shrunk, options).failure.is_some());
}
