//! No decoder panics or uses too much memory on any input.

use std::{collections::BTreeSet, fs, path::Path};

use quorate_fuzz::{battery, decoders};

/// Random and mutated inputs for each decoder: a few seconds for all of them.
const CASES: usize = 4_000;

#[test]
fn no_input_causes_a_panic_or_too_much_memory() {
    for (seed, mut decoder) in (1..).zip(decoders::all()) {
        decoder.seeds.extend(regressions(decoder.name));
        battery(&decoder, seed, CASES);
    }
}

/// Inputs that made this decoder fail in the past.
fn regressions(name: &str) -> Vec<Vec<u8>> {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("regressions");
    let inputs = fs::read_dir(directory.join(name)).into_iter().flatten();
    inputs
        .map(|input| fs::read(input.expect("a readable directory").path()).expect("a file"))
        .collect()
}

#[test]
fn every_decoder_has_a_unique_name_and_a_valid_input() {
    let all = decoders::all();
    let names: BTreeSet<&str> = all.iter().map(|decoder| decoder.name).collect();
    assert_eq!(names.len(), all.len());
    for decoder in all {
        let has_input = decoder.seeds.iter().any(|seed| !seed.is_empty());
        assert!(has_input, "{}", decoder.name);
        assert!(decoders::named(decoder.name).is_some());
    }
}

/// Mutations of a snapshot that is refused at its first frame would not test the others.
#[test]
fn snapshot_samples_are_installed_completely() {
    let decoder = decoders::named("node-snapshot").expect("the decoder exists");
    for seed in &decoder.seeds {
        quorate_node::decoders::read_snapshot(seed).expect("a whole snapshot");
        let (_, cut) = seed.split_last().expect("bytes");
        assert!(quorate_node::decoders::read_snapshot(cut).is_err());
    }
}

#[test]
fn samples_with_signatures_and_checksums_are_valid() {
    type IsValid = fn(&[u8]) -> bool;
    let valid: [(&str, IsValid); 5] = [
        ("link-certificate", quorate_link::decoders::has_role),
        ("link-sealed-id", quorate_link::decoders::opens),
        ("link-packed-id", quorate_link::decoders::is_packed),
        (
            "node-disk-identity",
            quorate_node::decoders::is_disk_identity,
        ),
        ("terminal-record", quorate_terminal::decoders::is_record),
    ];
    for (name, is_valid) in valid {
        let decoder = decoders::named(name).expect("the decoder exists");
        for (number, seed) in decoder.seeds.iter().enumerate() {
            assert!(is_valid(seed), "{name}, seed {number}");
        }
    }
}
