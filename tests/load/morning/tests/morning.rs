//! A very small morning of each ration. It checks only what does not depend on the speed of the machine.
//!
//! It needs the binary `quorate` beside its own, which `make test` builds.

#![allow(clippy::unwrap_used, reason = "tests")]

use std::{fs, path::Path, process::Command};

use serde_json::Value;

const SIZE: &str = "--sites 40 --holders 1500 --early-terminals 6 --late-terminals 24 --terminals-per-generator 12 \
                    --customer-seconds 1 --public-per-second 5 --opening-seconds 1 --calm-seconds 0 --arrival-seconds 3 \
                    --down-seconds 1";

#[test]
fn every_terminal_sells_masks_and_the_books_add_up() {
    play("masks");
}

#[test]
fn every_terminal_sells_fuel_and_the_books_add_up() {
    play("fuel");
}

#[test]
fn the_slips_of_an_outage_are_recorded_after_a_year_of_fuel() {
    let directory = tempfile::tempdir().unwrap();
    let flags = "--weeks 52 --tills-in-ten 8 --outage-seconds 2";
    let (run, said) = run("fuel", flags, directory.path());
    let number = |path: &str| run.pointer(path).unwrap().as_u64().unwrap();
    assert!((9 * 1500..=12 * 1500).contains(&number("/past_sales")));
    assert!(said.contains("starting the gateways again"), "{said}");
    assert!(number("/audit/slips") > 0, "{said}");
    let page = fs::read_to_string(directory.path().join("morning.md")).unwrap();
    assert!(page.contains("## An outage after fuel"), "{page}");
}

/// Returns the raw data of a run whose books add up, and what it has printed.
fn run(ration: &str, flags: &str, directory: &Path) -> (Value, String) {
    let output = Command::new(env!("CARGO_BIN_EXE_quorate-morning"))
        .args(SIZE.split_whitespace().chain(flags.split_whitespace()))
        .args(["--ration", ration, "--report-dir"])
        .arg(directory)
        .output()
        .unwrap();
    let said = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    let code = output.status.code();
    assert!(matches!(code, Some(0 | 1)), "{said}");
    let read = |name: &str| fs::read_to_string(directory.join(name)).unwrap();
    // A slow machine may miss the bars of time.
    let is_missed = read("morning.md").contains("**missed**");
    assert_eq!(code == Some(1), is_missed, "{said}");
    assert!(said.contains("killing node-"), "{said}");
    assert!(read("morning.svg").contains("<polyline"));

    let runs: Value = serde_json::from_str(&read("morning.json")).unwrap();
    let run = runs[ration].clone();
    assert_eq!(run["audit"]["differences"], Value::Array(Vec::new()));
    for none in [
        "/audit/over_quota",
        "/morning/faults",
        "/morning/terminals_without_sale",
    ] {
        assert_eq!(run.pointer(none).unwrap(), 0, "{none}: {said}");
    }
    (run, said)
}

fn play(ration: &str) {
    let directory = tempfile::tempdir().unwrap();
    let (run, said) = run(ration, "", directory.path());
    let number = |path: &str| run.pointer(path).unwrap().as_u64().unwrap();
    assert_eq!(number("/past_sales"), 5 * 1500);
    // Each customer has a sale or a slip, unless they came for a second ration.
    let (came, recorded) = (
        number("/morning/all/came"),
        number("/audit/sales") + number("/audit/slips") - 5 * 1500,
    );
    assert!(
        came >= 30 && (came - came / 50..=came).contains(&recorded),
        "{said}"
    );
    for software in 0..3 {
        assert!(
            number(&format!(
                "/morning/post_offices_by_software/{software}/came"
            )) > 0
        );
    }
    assert!(number("/audit/sites_asked") > 0, "{said}");
}
