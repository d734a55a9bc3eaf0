//! Invalid programs, sent to the cluster and as files.

use std::fs;

use anyhow::{Context as _, ensure};
use quorate_harness::cluster::{Cluster, PROGRAM as RATION};
use quorate_proto::{
    admin::{
        CalendarWeek, FixedDates, ListProgramsRequest, Product, Program, PutProgramRequest,
        RollingDays, Rotation, RotationDay, RuleVersion, rule_version::Window,
    },
    status::ErrorReason::InvalidField,
};

use super::admin::operator;
use crate::{
    checks::Text as _,
    commands::{Commands as _, path_in},
    wire::expect,
};

type Spoil = fn(&mut Program);

fn rule(program: &mut Program) -> &mut RuleVersion {
    &mut program.rules[0]
}

fn another(program: &mut Program, spoil: impl FnOnce(&mut RuleVersion)) {
    let mut rule = program.rules[0].clone();
    rule.id = "another".to_owned();
    rule.effective_from_ms += 1000;
    spoil(&mut rule);
    program.rules.push(rule);
}

fn dates(first: &str, last: &str) -> Option<Window> {
    let (first, last) = (first.to_owned(), last.to_owned());
    Some(Window::FixedDates(FixedDates { first, last }))
}

fn rotation(weekday: u32, digit: u32) -> Option<Rotation> {
    let digits = vec![digit];
    Some(Rotation {
        digit: 1,
        days: vec![RotationDay { weekday, digits }],
        ..Default::default()
    })
}

fn soap() -> Product {
    Product {
        id: "soap".to_owned(),
        name: "Soap".to_owned(),
        ..Default::default()
    }
}

/// New programs with an invalid field, with that field and a part of the error.
const INVALID_FIELDS: [(Spoil, &str, &str); 11] = [
    (
        |it| it.id_schemes.clear(),
        "program.id_schemes",
        "a new program",
    ),
    (|it| it.id.clear(), "program.id", "empty"),
    (
        |it| it.id = "NO PROGRAM!".to_owned(),
        "program.id",
        "character",
    ),
    (|it| rule(it).id.clear(), "program.rules[0].id", "empty"),
    (
        |it| rule(it).window = None,
        "program.rules[0].window",
        "window",
    ),
    (
        |it| rule(it).site_types = vec!["pharmacy".to_owned()],
        "program.rules[0].site_types",
        "two digits",
    ),
    (
        |it| rule(it).window = dates("soon", "later"),
        "program.rules[0].window",
        "date",
    ),
    (
        |it| rule(it).state = 7,
        "program.rules[0].state",
        "active, shadow or withdrawn",
    ),
    (
        |it| rule(it).rotation = rotation(8, 1),
        "program.rules[0].rotation.days",
        "weekday",
    ),
    (
        |it| rule(it).rotation = rotation(1, 10),
        "program.rules[0].rotation.days",
        "digit",
    ),
    (
        |it| it.holidays = vec!["2020-02-30".to_owned()],
        "program.holidays",
        "date",
    ),
];

/// New programs that are invalid as a whole, with a part of the error.
const INVALID: [(Spoil, &str); 13] = [
    (|it| it.rules.clear(), "1 to 64"),
    (|it| it.rules = vec![it.rules[0].clone(); 65], "1 to 64"),
    (|it| it.time_zone = "Asia/Nowhere".to_owned(), "time zone"),
    (|it| rule(it).limit = 0, "limit"),
    (|it| rule(it).limit = u32::MAX, "limit"),
    (|it| rule(it).sale_quantity_max = 0, "largest sale"),
    (
        |it| rule(it).window = Some(Window::RollingDays(RollingDays { days: 32 })),
        "window",
    ),
    (
        |it| rule(it).window = dates("2020-03-08", "2020-03-06"),
        "window",
    ),
    (|it| rule(it).effective_from_ms = -1, "calendar"),
    (
        |it| another(it, |rule| rule.id = "first".to_owned()),
        "twice",
    ),
    (
        |it| another(it, |rule| rule.effective_from_ms -= 2000),
        "another",
    ),
    (
        |it| it.products = vec![soap(), soap()],
        "soap is listed twice",
    ),
    (
        |it| it.holidays = vec!["2020-05-05".to_owned(); 2],
        "2020-05-05 is listed twice",
    ),
];

/// Changes that the program in force does not allow.
const INVALID_CHANGES: [(Spoil, &str); 5] = [
    (
        |it| it.time_zone = "Asia/Taipei".to_owned(),
        "time zone of a program cannot change",
    ),
    (
        |it| it.products = vec![soap()],
        "first product of a program cannot change",
    ),
    (
        |it| rule(it).id = "renamed".to_owned(),
        "rule harness cannot be removed",
    ),
    (
        |it| rule(it).window = Some(Window::RollingDays(RollingDays { days: 7 })),
        "window of rule harness cannot change",
    ),
    // The rule is in force: a change cannot reach every shard in time.
    (|it| rule(it).limit += 1, "--now"),
];

pub(crate) async fn invalid_programs(cluster: &Cluster) -> anyhow::Result<()> {
    let mut client = operator(cluster).await?;
    let before = client.list_programs(ListProgramsRequest {}).await?;
    let before = before.into_inner().programs;
    let put = |program, expected_version| PutProgramRequest {
        program,
        expected_version,
        ..PutProgramRequest::default()
    };
    let mut refused = async |request: PutProgramRequest, field: &str, words: &str| {
        let shown = format!("{request:?}");
        let error = client.put_program(request).await;
        let error = error.err().with_context(|| shown)?;
        expect(&error, InvalidField, Some(field), "");
        error.message().says(words).map(drop)
    };
    refused(put(None, 0), "program", "required").await?;
    let as_a_whole = INVALID.map(|(spoil, words)| (spoil, "program", words));
    for (spoil, field, words) in INVALID_FIELDS.into_iter().chain(as_a_whole) {
        let mut program = Program {
            id: "fresh".to_owned(),
            time_zone: "Asia/Seoul".to_owned(),
            rules: vec![RuleVersion {
                id: "first".to_owned(),
                effective_from_ms: 1_577_836_800_000,
                limit: 2,
                sale_quantity_max: 2,
                window: Some(Window::CalendarWeek(CalendarWeek {})),
                ..RuleVersion::default()
            }],
            id_schemes: vec!["KR-RRN".to_owned()],
            ..Program::default()
        };
        spoil(&mut program);
        refused(put(Some(program), 0), field, words).await?;
    }
    let ration = before.iter().find(|program| program.id == RATION);
    let ration = ration.context("the program is not listed")?;
    for (spoil, words) in INVALID_CHANGES {
        let mut program = ration.clone();
        spoil(&mut program);
        refused(put(Some(program), 0), "program", words).await?;
    }
    let mut newer = ration.clone();
    another(&mut newer, |rule| {
        rule.effective_from_ms = 4_000_000_000_000
    });
    let behind = put(Some(newer), ration.version + 7);
    refused(behind, "program", "look at it again").await?;

    let after = client.list_programs(ListProgramsRequest {}).await?;
    ensure!(
        after.into_inner().programs == before,
        "a refused program changed something"
    );
    Ok(())
}

/// Changes to the sample file, with a part of the error.
const FILE_ERRORS: [(&str, &str, &str); 15] = [
    (
        "largest_sale: 2",
        "largest_sales: 2",
        "did you mean `largest_sale`?",
    ),
    ("limit: 2", "limit: two", "faulty.yaml:"),
    ("limit: 2", "limit: 0", "rule 2020-03-09: the limit"),
    ("limit: 2", "limit: -1", "faulty.yaml:"),
    ("    limit: 2\n", "", "rule 2020-03-09: `limit` is missing"),
    ("Asia/Seoul", "Asia/Nowhere", "`time_zone`"),
    ("id: mask", "id: NO PROGRAM!", "`id`"),
    ("[KR-RRN]", "[KR-RNN]", "`id_schemes`"),
    ("[KR-RRN]", "[]", "ID schemes"),
    ("2020-03-09T00:00", "9 March", "`from`"),
    ("2020-04-27T00:00", "2020-03-08T00:00", "rule 2020-04-27"),
    ("visit: split", "visit: often", "faulty.yaml:"),
    ("visit: split", "visit: [", "faulty.yaml:"),
    (
        "window: calendar-week",
        "window: {rolling_days: 32}",
        "rule 2020-03-09: the window",
    ),
    (
        "window: calendar-week",
        "window: {dates: {first: 2020-03-08, last: 2020-03-06}}",
        "rule 2020-03-09: the window",
    ),
];

pub(crate) fn wrong_files(cluster: &Cluster) -> anyhow::Result<()> {
    let sample = concat!(env!("CARGO_MANIFEST_DIR"), "/deploy/config/program.yaml");
    let sample = fs::read_to_string(sample)?;
    let path = path_in(cluster, "faulty.yaml");
    let mut texts = vec![
        (String::new(), "faulty.yaml"),
        ("- a\n- b\n".to_owned(), "faulty.yaml"),
        (
            "id: mask\ntime_zone: Asia/Seoul\nid_schemes: [KR-RRN]\nrules: []\n".to_owned(),
            "1 to 64 rules",
        ),
    ];
    for (from, to, words) in FILE_ERRORS {
        let faulty = sample.replacen(from, to, 1);
        ensure!(faulty != sample, "the sample has no {from:?}");
        texts.push((faulty, words));
    }
    for (text, words) in texts {
        fs::write(&path, &text)?;
        let said = cluster.refusal(&format!("admin program validate {path}"))?;
        said.says(words)?.says("faulty.yaml")?;
    }
    // An invalid file is not sent either.
    cluster.refuses(&format!("admin program apply {path}"), "faulty.yaml")?;
    fs::write(&path, [0xff, 0xfe, 0x00])?;
    cluster.refuses(&format!("admin program validate {path}"), "faulty.yaml")?;
    let missing = path_in(cluster, "missing.yaml");
    cluster.refuses(&format!("admin program validate {missing}"), "cannot read")
}
