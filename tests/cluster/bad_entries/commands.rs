//! Invalid arguments of the commands: exit code 2, or 3 for an answer, and a message that names the problem.

use std::fs;

use anyhow::{Context as _, ensure};
use quorate_harness::{citizens, cluster::Cluster};
use serde_json::json;

use super::NO_ID;
use crate::{
    checks::{Fields as _, Text as _},
    commands::{Commands as _, saved, with_context},
    setup::yesterday,
    station::rows,
    wire::new_id,
};

/// Commands, and a part of their errors. The test replaces the words PERSON, OTHER, NO_ID, SALE and LONG.
const FAULTS: [(&str, &str); 36] = [
    ("stock receive 0", "1 to 1,000,000"),
    ("stock receive 1000001", "1 to 1,000,000"),
    ("stock receive -5", "whole number"),
    ("stock receive 5 --product soap", "no such product"),
    ("stock receive 5 --request-id 17", "UUID"),
    ("stock adjust 0 --reason counted", "not 0"),
    ("stock adjust 5 --reason other", "note"),
    ("stock adjust 5 --reason bored", "--reason"),
    ("stock adjust 5", "--reason"),
    ("stock adjust 5 --reason counted --note LONG", "200 bytes"),
    ("stock hold 1000001", "1,000,000"),
    ("stock hold -1", "whole number"),
    ("stock stop --product soap", "no such product"),
    ("stock notice LONG", "200 bytes"),
    ("stock sales --date 2020-03-11", "yesterday"),
    ("stock sales --date 11.3.2020", "2020-03-11"),
    ("sell PERSON --product soap", "no such product"),
    ("check PERSON --product soap", "no such product"),
    ("sell PERSON --proxy AGE!", "--proxy"),
    ("sell PERSON --buyer OTHER", "--proxy"),
    ("sell PERSON --proxy family --buyer NO_ID", "date of birth"),
    ("admin sites suspend no-such-site", "no such site"),
    ("admin sites resume no-such-site", "no such site"),
    (
        "admin correct PERSON --sale SALE --reason= --case C-17",
        "the reason is required",
    ),
    (
        "admin correct PERSON --sale SALE --reason twice --case=",
        "the case number",
    ),
    (
        "admin correct NO_ID --sale SALE --reason twice --case C-17",
        "date of birth",
    ),
    ("admin correct PERSON --sale SALE --reason x", "--case"),
    (
        "admin correct PERSON --sale SALE --reason twice --case C-17 --program soap",
        "UNKNOWN_PROGRAM",
    ),
    ("admin history NO_ID", "date of birth"),
    ("admin report daily --program soap", "no such program"),
    ("admin report daily --from 2020-02-30", "no such day"),
    (
        "admin report daily --from 2020-03-12 --to 2020-03-11",
        "exchange",
    ),
    ("admin report over-quota --to yesterday", "2020-03-11"),
    ("admin program show soap", "soap"),
    ("admin program shadow-counts soap", "no such program"),
    ("admin program rollback soap", "soap"),
];

pub(crate) fn wrong_arguments(cluster: &Cluster) -> anyhow::Result<()> {
    let [person, other] = [94_001, 94_002].map(citizens::number);
    let sale = new_id(cluster);
    let long = "x".repeat(201);
    for (line, words) in FAULTS {
        let line = line.replace("PERSON", &person).replace("OTHER", &other);
        let line = line.replace("NO_ID", NO_ID).replace("SALE", &sale);
        let said = cluster.refusal(&line.replace("LONG", &long))?;
        said.says(words).with_context(|| line)?;
        ensure!(!said.contains("900230"), "an ID is echoed: {said}");
    }
    // Answers, not errors.
    let sold = cluster.exits(3, &format!("sell {person} --proxy family --buyer {other}"))?;
    sold.has(json!({"verdict/reason": "DENIAL_REASON_PROXY_NOT_ALLOWED"}))?;
    let absent = format!("admin correct {person} --sale {sale} --reason twice --case C-17");
    cluster.exits(3, &absent)?.says("SALE_NOT_FOUND")?;
    request_id_of_another_change(cluster)?;
    ids_of_real_people(cluster)?;
    list_with_wrong_lines(cluster)
}

/// Outside of a trial, no ID may be an argument.
fn ids_of_real_people(cluster: &Cluster) -> anyhow::Result<()> {
    let cli = with_context(cluster, "production.toml", |context| {
        context["purpose"] = "production".into()
    })?;
    let person = citizens::number(94_004);
    let said = cli.refusal(&format!("check {person}"))?;
    ensure!(
        said.contains("standard input") && !said.contains(&person),
        "{said}"
    );
    // Without a terminal, nobody can be asked.
    cli.refuses("check --qty 2", "whose ID")
}

fn request_id_of_another_change(cluster: &Cluster) -> anyhow::Result<()> {
    let request = new_id(cluster);
    cluster.ok(&format!("stock receive 7 --request-id {request}"))?;
    let again = cluster.ok(&format!("stock receive 7 --request-id {request}"))?;
    again.has(json!({"repeated_answer": true}))?;
    let said = cluster.refusal(&format!("stock receive 8 --request-id {request}"))?;
    said.says("used before")?;
    ensure!(
        !said.contains("another sale"),
        "no sale is named by it: {said}"
    );
    Ok(())
}

/// Valid lines are recorded in spite of the invalid ones.
fn list_with_wrong_lines(cluster: &Cluster) -> anyhow::Result<()> {
    let day = yesterday(cluster)?;
    let old = day.checked_sub(jiff::Span::new().days(40))?;
    let good = citizens::number(94_003);
    let list = format!(
        "date,time,id,quantity,proxy_reason\n\
             {day},09:10,{good},1,\n\
             {day},25:10,{good},1,\n\
             2020-02-30,09:10,{good},1,\n\
             {day},09:11,{NO_ID},1,\n\
             {day},09:12,{good},none,\n\
             {day},09:13,{good},0,\n\
             {day},09:14,{good},1,MY AUNT\n\
             {day},09:15\n\
             {old},09:16,{good},1,\n\
             {day},09:17,{good},1,\n"
    );
    let path = saved(cluster, "wrong.csv", &list)?;
    for outcome in ["SLIP_OUTCOME_ACCEPTED", "SLIP_OUTCOME_DUPLICATE"] {
        let report = cluster.exits(2, &format!("terminal upload {path} --skip-bad-rows"))?;
        let text = report.to_string();
        ensure!(
            !text.contains("900230") && !text.contains(&good),
            "an ID is echoed: {text}"
        );
        let recorded = rows(&report["slips"]).filter(|slip| slip["outcome"] == outcome);
        ensure!(recorded.map(|slip| &slip["line"]).eq([2, 11]), "{text}");
        let (slips, bad_lines) = (&report["slips"], &report["bad_lines"]);
        let names_id = |bad: &serde_json::Value| bad["line"] == 5 && bad["column"] == "id";
        ensure!(rows(bad_lines).any(names_id), "{text}");
        ensure!(rows(bad_lines).chain(rows(slips)).count() == 10, "{text}");
    }
    fs::write(&path, "when,who\n1,2\n")?;
    cluster.refuses(&format!("terminal upload {path}"), "wrong.csv")
}
