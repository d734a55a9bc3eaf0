//! Enrolment codes for many sites: issued from a table, repeated, withdrawn, and reported.

use std::{collections::BTreeSet, fs};

use anyhow::{Context as _, Result, ensure};
use quorate_client::DeviceKey;
use quorate_harness::{
    cluster::{Cluster, ClusterOptions, SITES},
    with_cluster,
};
use quorate_proto::{
    status::{ErrorReason, reason_of},
    v1::{EnrollWithCodeRequest, sessions_client::SessionsClient},
};
use serde_json::{Value, json};

use crate::{
    PROGRAM,
    checks::{Fields as _, Text as _},
    commands::{Commands as _, saved},
    wire::channel_to,
};

/// More than one call takes.
const STATIONS: usize = 300;

/// Runs `quorate admin`. A word that ends in `.csv` or `.html` is a file in the cluster's directory.
fn admin(cluster: &Cluster, code: i32, words: &str) -> Result<Value> {
    let word = |word: &str| match word.rsplit_once('.') {
        Some((_, "csv" | "html")) => cluster.path(word).display().to_string(),
        _ => word.to_owned(),
    };
    let words: Vec<_> = format!("admin {words}").split(' ').map(word).collect();
    cluster.exits(code, &words.join(" "))
}

/// Whether a new till can register with the code.
async fn enrols(cluster: &Cluster, code: &str) -> Result<bool> {
    let request = EnrollWithCodeRequest {
        code: code.to_owned(),
        public_key: DeviceKey::generate(&cluster.env).public().to_vec().into(),
    };
    let mut sessions = SessionsClient::new(channel_to(cluster, 0).await?);
    match sessions.enroll_with_code(request).await {
        Ok(_) => Ok(true),
        Err(status) if reason_of(&status) == Some(ErrorReason::InvalidField) => Ok(false),
        Err(status) => Err(status.into()),
    }
}

fn codes_in(cluster: &Cluster, file: &str) -> Result<Vec<String>> {
    let table = fs::read_to_string(cluster.path(file))?;
    let code = |row: &str| row.split(',').nth(4).map(str::to_owned).context("a code");
    table.lines().skip(1).map(code).collect()
}

fn rows(cluster: &Cluster, report: &str) -> Result<Vec<Value>> {
    Ok(serde_json::from_value(admin(cluster, 0, report)?)?)
}

#[test]
fn codes_of_one_site_are_for_different_tills_until_they_are_withdrawn() {
    with_cluster(ClusterOptions::new(PROGRAM), async |cluster| {
        let site = SITES[0];
        let issue = |more: &str| {
            let issued = admin(cluster, 0, &format!("device code --site {site}{more}"))?;
            let text = |key: &str| issued[key].as_str().map(str::to_owned).context("a text");
            anyhow::Ok((text("device_id")?, text("code")?))
        };
        let issued = [issue("")?, issue(" --days 60")?, issue("")?];
        let tills: Vec<_> = issued.iter().map(|(till, _)| till).collect();
        ensure!(tills == ["till-2", "till-3", "till-4"], "{tills:?}");
        ensure!(issue(" --till 3")? == issued[1], "it is printed again");

        let withdraw = format!("device withdraw --reason lost --site {site}");
        ensure!(admin(cluster, 0, &format!("{withdraw} --till 2"))?["withdrawn"] == 1);
        let (till, again) = issue("")?;
        ensure!(till == "till-2" && !enrols(cluster, &issued[0].1).await?);
        ensure!(enrols(cluster, &again).await? && enrols(cluster, &issued[1].1).await?);
        let late = admin(cluster, 0, &format!("{withdraw} --till 3"))?;
        ensure!(late["registered"][0] == format!("{site} till-3"), "{late}");
        ensure!(admin(cluster, 0, &withdraw)?["withdrawn"] == 1);
        ensure!(!enrols(cluster, &issued[2].1).await?);
        ensure!(!enrols(cluster, "nowhere-0000-0000-0000").await?);
        let unknown = cluster.refusal("admin device withdraw --site nowhere --reason lost")?;
        unknown.says("no site nowhere")?;
        admin(cluster, 0, "verify").map(drop)
    });
}

#[test]
fn a_fleet_gets_its_codes_from_one_command_that_can_be_repeated() {
    with_cluster(ClusterOptions::new(PROGRAM), async |cluster| {
        let stations = (0..STATIONS).map(|it| format!("Road {it},F{it:03},,,Station {it},01\n"));
        let stations = String::from_iter(stations);
        let table = format!("addr,code,latitude,longitude,name,type\n{stations}");
        saved(cluster, "fleet.csv", &table)?;
        admin(cluster, 0, "sites import fleet.csv")?;
        ensure!(rows(cluster, "report tills --without-till")?.len() == STATIONS);

        // What an interrupted run leaves.
        let some = "code;tills\nF000;2\nnowhere;1\nF001;many\n";
        saved(cluster, "some.csv", some)?;
        let issue = "device codes --from some.csv --csv part.csv --days 30";
        let some = admin(cluster, 2, issue)?;
        some.has(json!({"codes": 2, "left_out_count": 2}))?;

        let issue = "device codes --from fleet.csv --tills 3 --days 30 --url https://example.org";
        let with_letters = format!("{issue} --csv first.csv --html letters.html");
        let all = admin(cluster, 0, &with_letters)?;
        all.has(json!({"codes": 3 * STATIONS, "reprinted": 2}))?;
        let codes = codes_in(cluster, "first.csv")?;
        ensure!(BTreeSet::from_iter(&codes).len() == 3 * STATIONS);
        ensure!(codes[..2] == codes_in(cluster, "part.csv")?);
        let letters = fs::read_to_string(cluster.path("letters.html"))?;
        ensure!(letters.matches("<article>").count() == STATIONS);
        ensure!(letters.matches("<svg").count() == codes.len() && letters.contains(&codes[7]));
        let audit = rows(cluster, "audit list")?;
        let is_issue = |entry: &&Value| entry["action"] == "issue-enrollment-code";
        ensure!(audit.iter().filter(is_issue).count() == 3);

        ensure!(enrols(cluster, &codes[0]).await?);
        let again = admin(cluster, 0, &format!("{issue} --csv second.csv"))?;
        ensure!(again["codes"] == again["reprinted"], "{again}");
        ensure!(codes[1..] == codes_in(cluster, "second.csv")?);
        let waiting = rows(cluster, "report tills --without-till --open-codes")?;
        ensure!(
            waiting.len() == STATIONS - 1 && waiting[0]["open_codes"][2]["device_id"] == "till-3"
        );

        let withdraw = "device withdraw --from first.csv --reason misprinted";
        let withdrawn = admin(cluster, 0, withdraw)?;
        ensure!(withdrawn["withdrawn"] == 3 * STATIONS - 1, "{withdrawn}");
        ensure!(rows(cluster, "report tills --open-codes")?.is_empty());
        admin(cluster, 0, "sites close F001")?;
        let rest = admin(cluster, 0, "device codes --all --days 30 --csv third.csv")?;
        rest.has(json!({"codes": STATIONS - 2, "sites_closed": 1}))?;
        ensure!(!enrols(cluster, &codes[6]).await?);
        ensure!(enrols(cluster, &codes_in(cluster, "third.csv")?[0]).await?);
        admin(cluster, 0, "verify").map(drop)
    });
}
