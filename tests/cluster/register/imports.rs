//! Plans, complete files, undos, holds and guards.

use std::{io::Write as _, process::Stdio};

use quorate_client::Operator;
use quorate_proto::{
    admin::{BeginImportRequest, CorrectRegisterRowRequest, FileRow, ImportRowsRequest, RowValues},
    register::BatchDigest,
    time::timestamp,
};

use super::*;
use crate::commands::words;

const LATEST: &str = "2020-05-03";

impl Registrar {
    /// Such as `large 90, other 10`.
    fn classes(&self) -> Result<String> {
        let counted = self.run("register count --program grain")?;
        let classes = counted["classes"].as_array().context("no classes")?.iter();
        let classes = classes.map(|it| format!("{} {}", it["class"], it["holders"]));
        Ok(classes.collect::<Vec<_>>().join(", ").replace('"', ""))
    }

    fn undo(&self, number: u32, flags: &str) -> Result<Value> {
        self.run(&format!("register undo {number} --program grain {flags}"))
    }
}

#[test]
fn a_wrong_file_shows_its_effect_and_is_undone_without_touching_a_later_correction() {
    with_cluster(options(3), async |cluster| {
        let registrar = Registrar::open(cluster.cli())?;
        let row = format!("{},large,4,", id(3));
        let good = file(0..6, 4).replace(&row, &format!("{row}2099-01-31"));
        registrar.import(&good, EARLIER)?;
        let rows = [
            (0, "other,1"),
            (1, "small,4"),
            (2, "large,2"),
            (3, "large,4"),
            (9, "large,999"),
        ];
        let rows = rows.map(|(holder, values)| format!("{},{values}\n", id(holder)));
        let wrong = format!("id,class,members\n{}", rows.concat());

        // A cluster without stored guards has the default ones.
        registrar.stops(&wrong, "", "--dated")?;
        let plan = registrar.import_with(2, &wrong, &format!("--dated {LATER} --dry-run"))?;
        assert!(
            plan["would_stop"].to_string().contains("3 of 6 holders"),
            "{plan}"
        );
        let effect = |it: &Value| {
            let line = &it["examples"][0]["line"];
            format!("{} {} {line}", it["kind"], it["becomes"])
        };
        let effects = Vec::from_iter(crate::station::rows(&plan["effects"]).map(effect)).join(", ");
        assert_eq!(
            effects.replace('"', "").replace("EFFECT_KIND_", ""),
            "ENDED other 2, REDUCED large 4, CHANGED small 3, ADDED large 6, UNCHANGED large null"
        );
        assert_eq!(registrar.classes()?, "large 6");

        let flags = format!("--dated {LATER} --allow-mass-change --accept missing-columns");
        let done = registrar.imported(&wrong, &flags)?;
        done.has(json!({"effects": plan["effects"], "number": 2}))?;
        let kept = registrar.show(3)?;
        kept.has(json!({"row/entitlement/until": "2099-01-31"}))?;
        assert!(!sell(cluster, 0, 1).await? && sell(cluster, 9, 100).await?);
        // The last good file is older. Where a date is required, a copy of it is no newer.
        for flags in [String::new(), format!("--dated {EARLIER}")] {
            registrar.stops(&good, &flags, "older than import 2")?;
        }
        let again = registrar.imported(&good, &format!("--dated {EARLIER} --keep-newer-rows"))?;
        assert_eq!(changes(&again), [0, 0, 3, 3]);
        assert_eq!(again["dated"], EARLIER);

        registrar.set(1, "--class small --members 7")?;
        registrar.run("shard split --until 5 --watch")?;
        assert_eq!(registrar.undo(2, "--dry-run")?["restored"], 3);
        assert_eq!(registrar.row(0)?, "other 1");
        let undone = registrar.undo(2, "--reason wrong")?;
        assert_eq!(undone["import_again"][0]["number"], 3);
        undone.has(json!({"import/restored": 3, "superseded": 1}))?;
        let rows = [0, 1, 2, 9].map(|holder| registrar.row(holder).unwrap_or_default());
        assert_eq!(rows, ["large 4", "small 7", "large 4", "none"]);
        assert!(sell(cluster, 0, 1).await? && !sell(cluster, 9, 1).await?);

        let listed = registrar.run("register imports --program grain")?;
        assert_eq!(listed["imports"][1]["state"], "IMPORT_STATE_UNDONE");
        let audited = registrar.run("audit list")?.to_string();
        let hash = done["sha256"].as_str().context("no hash")?;
        let keyed = listed["imports"][1]["file_sha256"]
            .as_str()
            .context("no keyed hash")?;
        assert!(!audited.contains(hash) && !listed.to_string().contains(hash));
        let counts =
            "import 2: 1 added, 2 changed, 1 ended, 0 lacking, 1 unchanged, 0 outdated, 0 refused";
        assert!(
            audited.contains(&format!("{counts}; sha256 {keyed}, file register.csv")),
            "{audited}"
        );
        assert!(
            audited.contains("import 2: 3 restored, 1 left"),
            "{audited}"
        );
        assert_eq!(registrar.counted()?["rows"], 6);
        Ok(())
    });
}

/// Adds a holder by a correction that is older than all files.
async fn add_unlisted(cluster: &Cluster, holder: u32) -> Result<()> {
    let request = CorrectRegisterRowRequest {
        additions: None,
        citizen: Some(book(holder).to_message()),
        program: "grain".to_owned(),
        values: Some(RowValues {
            class: "small".to_owned(),
            ..RowValues::default()
        }),
        reason: "left out".to_owned(),
        decided_at: Some(timestamp(1_588_000_000_000)),
    };
    let (operator, method) = (cluster.operator()?, AdminClient::correct_register_row);
    operator.change(request, method, CALL_TIME_MAX).await?;
    Ok(())
}

#[test]
fn a_complete_file_ends_those_it_lacks_but_stops_if_it_is_damaged() {
    with_cluster(options(2), async |cluster| {
        let registrar = Registrar::open(cluster.cli())?;
        registrar.import(&file(0..100, 4), EARLIER)?;
        registrar.set(99, "--class small")?;
        let complete = format!("--complete --dated {LATER}");
        let half = file(0..50, 4);
        registrar.stops(&half, &complete, "49 of 99 holders")?;
        let with_bad_row = file(0..99, 4) + "1.23E+11,large,1,,\n";
        registrar.stops(&with_bad_row, &complete, "left out")?;
        // A repeated row hides nobody whom the file lacks.
        let twice = format!("{half}{}", half.split_once('\n').context("no rows")?.1);
        let plan = registrar.import_with(2, &twice, &format!("{complete} --dry-run"))?;
        plan.has(json!({"lacking": 49, "repeated": 50}))?;
        registrar.stops(&twice, &complete, "49 of 99 holders")?;
        assert_eq!(registrar.classes()?, "large 99, small 1");

        for lacking in [4, 0] {
            assert_eq!(
                registrar.imported(&file(0..95, 4), &complete)?["lacking"],
                lacking
            );
            assert_eq!(registrar.classes()?, "large 95, other 4, small 1");
        }
        assert!(!sell(cluster, 95, 1).await? && sell(cluster, 99, 1).await?);

        add_unlisted(cluster, 500).await?;
        for (flags, lacking) in [
            ("", 0),
            ("--end-unlisted --dry-run", 1),
            ("--end-unlisted", 1),
        ] {
            let flags = format!("{complete} {flags}");
            let done = registrar.imported(&file(0..95, 4), flags.trim())?;
            assert_eq!(done["lacking"], lacking, "{flags}");
        }
        assert!(!sell(cluster, 500, 1).await?);

        // Those whom the file lacks have not moved to the new pepper, and must not bring their rations along.
        pepper::replace(cluster).await?;
        let complete = format!("--complete --dated {LATEST}");
        registrar.stops(&half, &complete, "--allow-mass-change")?;
        let done = registrar.imported(&half, &format!("{complete} --allow-mass-change"))?;
        assert!(!sell(cluster, 50, 1).await? && sell(cluster, 49, 1).await?);
        let number = done["number"].as_u64().context("no number")?;
        registrar.undo(number.try_into()?, "")?;
        assert!(sell(cluster, 50, 1).await? && sell(cluster, 51, 1).await?);
        assert!(!sell(cluster, 95, 1).await?);
        Ok(())
    });
}

#[test]
fn holds_first_days_and_guards_survive_imports_and_a_restore() {
    with_cluster(options(2), async |cluster| {
        let registrar = Registrar::open(cluster.cli())?;
        registrar.import(&file(0..30, 4), EARLIER)?;
        registrar.about(0, "hold", "--reason stolen")?;
        registrar.run("register guards --mass-change 11")?;
        let later = format!(
            "id,class,members,first_day\n{},large,5,\n{},small,1,2099-01-01\n",
            id(0),
            id(40)
        );
        registrar.stops(&later, "", "--dated")?;
        registrar.stops(&file(0..4, 1), &format!("--dated {LATER}"), "4 of 30")?;

        // A pipe can be read only once.
        let import = format!("admin register import /dev/stdin --program grain --dated {LATER}");
        let mut command = registrar.cli.command(&words(&import));
        let mut child = command
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .spawn()?;
        write!(child.stdin.take().context("no pipe")?, "{later}")?;
        assert!(child.wait()?.success());

        let mut archiver = Archiver::start(cluster).await?;
        archiver.await_current(cluster).await?;
        archiver.process.kill();
        let successor = cluster.successor(3).await?;
        archiver.restore(&successor, &[])?;
        let restored = Registrar::new(successor.cli())?;
        restored.stops(
            file(0..30, 4).trim_end(),
            "--dated 2020-05-03",
            "--accept cut-off",
        )?;
        let guards = restored.run("register guards")?;
        guards.has(json!({"mass_change_percent": 11, "date_required": true}))?;
        let counted = restored.run("register count --program grain")?;
        counted.has(json!({"classes/0/held": 1, "classes/1/not_begun": 1}))?;
        assert!(!sell(&successor, 0, 1).await? && !sell(&successor, 40, 1).await?);
        restored.undo(2, "")?;
        assert!(!sell(&successor, 0, 1).await?);
        restored.about(0, "release", "--reason found")?;
        assert!(sell(&successor, 0, 20).await? && !sell(&successor, 0, 1).await?);
        Ok(())
    });
}

#[test]
fn nightly_files_of_two_schemes_keep_to_their_own_holders() {
    with_cluster(options(2), async |cluster| {
        let registrar = Registrar::new(cluster.cli())?;
        let program = GRAIN.replace(
            "[{name: BOOK",
            r#"[{name: PASS, shapes: ["A9"]}, {name: BOOK"#,
        );
        let program = registrar.save("grain.yaml", &program)?;
        registrar.run(&format!("program apply {program} --now"))?;
        let guards = registrar.run("register guards --require-date off")?;
        guards.has(json!({"mass_change_percent": 10, "date_required": false}))?;
        let books = |more: &str| format!("--id-scheme BOOK --dated {LATER} {more}");
        let limited = |holders| file(holders, 4).replace(",,", ",2099-01-31,");
        registrar.imported(&limited(0..30), &books(""))?;
        let passes = "id,class,members\nA1,small,1\nA2,small,1\nA3,small,1\nA4,small,1\n";
        let passes = registrar.save("passes.csv", passes)?;
        registrar.run(&format!(
            "register import {passes} --program grain --id-scheme PASS --dated {EARLIER}"
        ))?;

        for flags in ["--complete --dry-run", "--complete"] {
            assert_eq!(
                registrar.imported(&limited(0..29), &books(flags))?["lacking"],
                1
            );
        }
        assert_eq!(registrar.classes()?, "large 29, other 1, small 4");
        registrar.stops(&file(0..29, 4), &books(""), "make permanent 29 of 29")?;
        registrar.import_with(2, &file(0..29, 4), &books("--dry-run"))?;

        // Import 3 has stated all rows of import 1 again.
        let undone = registrar.undo(1, "")?;
        undone.has(json!({"restored": 0, "superseded": 30, "forgotten": 0}))?;
        registrar.undo(3, "")?;
        assert_eq!(registrar.classes()?, "small 4");
        Ok(())
    });
}

/// Writes one batch for an import, and returns why that is refused.
async fn refusal_of_batch(
    operator: &Operator,
    number: u32,
    digest: [u8; 32],
    rows: Vec<FileRow>,
) -> String {
    let start = ImportRowsRequest {
        program: "grain".to_owned(),
        number,
        batch_digests: vec![digest.to_vec().into()],
        rows,
        ..ImportRowsRequest::default()
    };
    let (_, no_more) = tokio::sync::mpsc::channel(1);
    let written = operator
        .import_rows(start, no_more, CALL_TIME_MAX, drop)
        .await;
    written.map_or_else(|error| error.to_string(), |()| String::new())
}

#[test]
fn a_second_operator_approves_exactly_the_rows_that_are_written() {
    with_cluster(options(1), async |cluster| {
        let first = Registrar::open(cluster.cli())?;
        let second = Registrar::new(cluster.cli_as("second")?)?;
        first.run("register guards --second-operator on")?;
        let proposed = first.import_with(2, &file(0..5, 4), &format!("--dated {EARLIER}"))?;
        assert_eq!(proposed["awaits_approval"], true);
        assert_eq!(first.row(0)?, "none");
        // A load must not take the place of the proposal, which is approved below.
        let load = || cluster.cli().refusal("load --program grain --count 5");
        let refusal = load()?;
        assert!(refusal.contains("import 1 awaits"), "{refusal}");
        first.stops(&file(0..5, 4), "--approve 1", "another operator")?;
        second.stops(&file(0..5, 9), "--approve 1", "other rows")?;
        let done = second.imported(&file(0..5, 4), "--approve 1")?;
        assert_eq!(changes(&done), [5, 0, 0, 0]);
        let refusal = load()?;
        assert!(refusal.contains("--second-operator off"), "{refusal}");
        assert_eq!(first.undo(1, "")?["awaits_approval"], true);
        assert_eq!(first.row(0)?, "large 4");
        assert_eq!(second.undo(1, "")?["awaits_approval"], false);
        assert_eq!(first.row(0)?, "none");

        // The calls for programs offer no way around it.
        let operator = cluster.operator()?;
        let rows = |members| {
            vec![FileRow {
                additions: None,
                line: 1,
                citizen: Some(book(0).to_message()),
                values: Some(RowValues {
                    class: "large".to_owned(),
                    members: Some(members),
                    ..RowValues::default()
                }),
            }]
        };
        let [agreed, other] = [2, 999].map(|members| BatchDigest::of(&rows(members)));
        let begin = BeginImportRequest {
            program: "grain".to_owned(),
            dated: LATER.to_owned(),
            file_sha256: "0".repeat(64),
            batch_digests: vec![agreed.to_vec().into()],
            ..BeginImportRequest::default()
        };
        operator
            .change(begin.clone(), AdminClient::begin_import, CALL_TIME_MAX)
            .await?;
        let write = |digest, members| refusal_of_batch(&operator, 2, digest, rows(members));
        write(agreed, 2).await.says("awaits")?;
        let approval = BeginImportRequest {
            approves: 2,
            ..begin
        };
        let approver = cluster.operator_named("third")?;
        approver
            .change(approval, AdminClient::begin_import, CALL_TIME_MAX)
            .await?;
        write(agreed, 999).await.says("not the rows")?;
        write(other, 999).await.says("not the digests")?;
        assert_eq!(write(agreed, 2).await, "");
        assert_eq!(first.row(0)?, "large 2");
        Ok(())
    });
}
