#![allow(clippy::unwrap_used, reason = "tests")]

use std::path::Path;

use clap::Parser;
use quorate_common::ui::output::Format;
use quorate_policy::shipped;
use quorate_proto::v1::{DenialDetail, Verdict};

use super::*;

#[derive(Parser)]
struct Options {
    #[command(flatten)]
    sale: SituationArgs,
}

/// The text with single spaces, after the warnings, and the verdict.
fn explain(id: &str, options: &str) -> Result<(String, Verdict), String> {
    explain_file(shipped::text(id).unwrap(), options)
}

fn explain_file(yaml: &str, options: &str) -> Result<(String, Verdict), String> {
    let program = &quorate_policy::parse(Path::new("program.yaml"), yaml).unwrap();
    let words = std::iter::once("explain").chain(options.split(' '));
    let sale = Options::try_parse_from(words)
        .map_err(|it| it.to_string())?
        .sale;
    let situation = &sale.situation(program).map_err(|it| it.to_string())?;
    let explained = &ledger::explain(program, situation).unwrap();
    let answer = Answer {
        program,
        situation,
        explained,
    };
    let text = answer.text(Output::new(Format::Table, true).painter());
    let text = sale.doubts(program, situation).join(" ") + " " + &text;
    let words: Vec<_> = text.split_whitespace().collect();
    Ok((words.join(" "), answer.verdict()))
}

#[test]
fn the_deciding_limit_is_named() {
    let fuel = "--at 2026-03-20T10:00 --class car --id-digit 4";
    let cases = [
        (
            "lk-fuel-2026",
            &*format!("{fuel} --bought 2026-03-16T10:00=diesel=10.25 --quantity 5"),
            &[
                "NO: more than",
                "entry 2 of allow: 10.25 of 15 L taken from 2026-03-16 to 2026-03-22, 5 asked for",
                "allow 2 15 L a calendar week, for car and three-wheeler: 4.75 of 15 left",
                "remaining 4.75 L of petrol next Tuesday 24 March",
            ][..],
        ),
        (
            "lk-fuel-2026",
            &format!("{fuel} --bought 2026-03-16T10:00=10.25 --quantity 5 --or-less"),
            &["YES: 4.75 L at"],
        ),
        (
            "lk-fuel-2026",
            &format!("{fuel} --card blocked"),
            &["NO: a valid card is required", "this one is blocked"],
        ),
        (
            "lk-fuel-2026",
            &format!("{fuel} --card none"),
            &["the ID was typed"],
        ),
        (
            "lk-fuel-2026",
            "--at 2026-03-20T10:00",
            &[
                "a real ID of LK-PLATE gives it",
                "without --class",
                "no amount for the class other covers petrol",
            ],
        ),
        (
            "in-ration-card",
            "--at 2025-02-03T10:00 --class priority --members 4 --line rice=12.5 --line wheat=7.5",
            &[
                "YES",
                "4 members",
                "remaining 20 kg of rice, 20 kg of wheat",
            ],
        ),
        (
            "in-lpg",
            "--at 2026-04-20T10:00 --class rural --bought 2026-03-20T10:00=1",
            &["entry 3 of allow: 1 of 1 visits", "1 sale in any 45 days"],
        ),
        (
            "de-cannabis",
            "--at 2025-01-05T10:00 --class young --until 2025-01-09 --then adult --product strong",
            &["NO: this holder has no ration", "next Friday 10 January"],
        ),
        (
            "us-pseudoephedrine",
            "--at 2026-02-01T10:00 --quantity 147 --exception threat",
            &["YES", "the exception lifts it", "146 tablet of hcl-30"],
        ),
        (
            "kr-mask-2020",
            "--at 2020-03-10T10:00 --birth-year 1987 --quantity 4294967295",
            &["largest sale", "remaining 2 of 2"],
        ),
    ];
    for (id, options, parts) in cases {
        let (text, _) = explain(id, options).unwrap();
        for part in parts {
            assert!(
                text.contains(part),
                "{options}: {part:?} is not in {text:?}"
            );
        }
    }
}

#[test]
fn the_deciding_limit_has_the_unit_of_its_products() {
    let file = shipped::text("in-ration-card").unwrap();
    let file = file.replace("name: Sugar,", "name: Sugar, unit: bag,");
    let options = "--at 2025-02-03T10:00 --class aay --product sugar";
    let (text, _) = explain_file(&file, options).unwrap();
    assert!(text.contains("0 of 1 bag taken"), "{text}");
}

#[test]
fn a_sale_that_is_too_large_has_no_next_time() {
    let options = "--at 2025-02-03T10:00 --class aay --quantity 501";
    let (text, verdict) = explain("in-ration-card", options).unwrap();
    assert!(text.contains("largest sale"), "{text}");
    assert_eq!(verdict.next_eligible_time, None);
}

#[test]
fn a_verdict_has_whole_units_and_exact_lines() {
    let options = "--at 2025-02-03T10:00 --class priority --members 2 --bought 2025-02-01T10:00=0.5 --line wheat=1.25 --line sugar=1";
    let (_, verdict) = explain("in-ration-card", options).unwrap();
    assert_eq!((verdict.remaining, verdict.limit), (9, 10));
    assert_eq!(verdict.detail(), DenialDetail::NotEntitled);
    let lines = verdict.lines.iter();
    let lines: Vec<_> = lines
        .map(|it| [&it.product, &it.quantity, &it.remaining])
        .collect();
    assert_eq!(lines, [["wheat", "1.25", "9.5"], ["sugar", "1", "0"]]);
    assert_eq!(verdict.standings[0].remaining, "9.5");

    let (_, released) = explain("tw-mask-2020", "--at 2020-04-10T10:00").unwrap();
    assert!(released.lines.is_empty() && released.holder_class.is_empty());
}

#[test]
fn a_sale_that_no_terminal_could_send_is_an_error() {
    for (id, options, words) in [
        ("in-lpg", "--quantity 0", "above 0"),
        ("in-lpg", "--quantity 0.5", "lpg must be a whole number"),
        ("de-cannabis", "--quantity 0.125", "more than 2 decimals"),
        ("de-cannabis", "--quantity 4294967295", "must not be above"),
        ("de-cannabis", "--product weak", "use mild or strong"),
        (
            "de-cannabis",
            "--class old",
            "--class must be one of the classes young, adult, other",
        ),
        ("de-cannabis", "--id-scheme DE-ID", "use DE-CLUB"),
        ("de-cannabis", "--exception threat", "no exception threat"),
        (
            "de-cannabis",
            "--line mild=1 --line mild=2",
            "each of another",
        ),
        (
            "de-cannabis",
            "--line mild=1 --line strong=2 --or-less",
            "one line",
        ),
        (
            "de-cannabis",
            "--bought 2026-01-01T10:00=mild",
            "is written as",
        ),
        ("tw-mask-2020", "--or-less", "older form"),
    ] {
        let error = explain(id, &format!("--at 2026-02-01T10:00 {options}")).unwrap_err();
        assert!(error.contains(words), "{options}: {error}");
    }
}
