//! Plans, complete files, undos, holds and guards.

use std::{io::Write as _, process::Stdio};

use quorate_client::{AdminError, Operator};
use quorate_proto::{
    admin::{
        BeginImportRequest, CorrectRegisterRowRequest, FileRow, ImportRegisterRequest,
        ImportRowsRequest, RowValues,
    },
    register::BatchDigest,
    time::timestamp,
};

use super::*;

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
        let good = file(0..6, 4).replace(
            &format!("{},large,4,", id(3)),
            &format!("{},large,4,2099-01-31", id(3)),
        );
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
        assert!(registrar.stopped(&wrong, "")?.contains("--dated"));
        let plan = registrar.import_with(2, &wrong, &format!("--dated {LATER} --dry-run"))?;
        assert!(
            plan["would_stop"].to_string().contains("3 of 6 holders"),
            "{plan}"
        );
        let effects = plan["effects"].as_array().context("no effects")?.iter();
        let effects = effects.map(|it| {
            format!(
                "{} {} {}",
                it["kind"], it["becomes"], it["examples"][0]["line"]
            )
        });
        assert_eq!(
            effects
                .collect::<Vec<_>>()
                .join(", ")
                .replace('"', "")
                .replace("EFFECT_KIND_", ""),
            "ENDED other 2, REDUCED large 4, CHANGED small 3, ADDED large 6, UNCHANGED large null"
        );
        assert_eq!(registrar.classes()?, "large 6");

        let done = registrar.import_with(
            0,
            &wrong,
            &format!("--dated {LATER} --allow-mass-change --accept missing-columns"),
        )?;
        assert_eq!(
            (&done["effects"], &done["number"]),
            (&plan["effects"], &json!(2))
        );
        assert_eq!(
            registrar.show(3)?["row"]["entitlement"]["until"],
            "2099-01-31"
        );
        assert!(!sell(cluster, 0, 1).await? && sell(cluster, 9, 100).await?);
        // The last good file is older. Where a date is required, a copy of it is no newer.
        for flags in [String::new(), format!("--dated {EARLIER}")] {
            assert!(
                registrar
                    .stopped(&good, &flags)?
                    .contains("older than import 2")
            );
        }
        let again =
            registrar.import_with(0, &good, &format!("--dated {EARLIER} --keep-newer-rows"))?;
        assert_eq!(
            (changes(&again), &again["dated"]),
            ([0, 0, 3, 3], &json!(EARLIER))
        );

        registrar.set(1, "--class small --members 7")?;
        registrar.run("shard split --until 5 --watch")?;
        assert_eq!(registrar.undo(2, "--dry-run")?["restored"], 3);
        assert_eq!(registrar.row(0)?, "other 1");
        let undone = registrar.undo(2, "--reason wrong")?;
        assert_eq!(undone["import_again"][0]["number"], 3);
        assert_eq!(
            (&undone["import"]["restored"], &undone["superseded"]),
            (&json!(3), &json!(1))
        );
        let rows = [0, 1, 2, 9].map(|holder| registrar.row(holder).unwrap_or_default());
        assert_eq!(rows, ["large 4", "small 7", "large 4", "none"]);
        assert!(sell(cluster, 0, 1).await? && !sell(cluster, 9, 1).await?);

        let listed = registrar.run("register imports --program grain")?;
        assert_eq!(listed["imports"][1]["state"], "IMPORT_STATE_UNDONE");
        let (audited, hash) = (
            registrar.run("audit list")?.to_string(),
            done["sha256"].as_str().context("no hash")?,
        );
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
        citizen: Some(NationalId::new("BOOK", id(holder)).to_message()),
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
        assert!(
            registrar
                .stopped(&half, &complete)?
                .contains("49 of 99 holders")
        );
        let with_bad_row = file(0..99, 4) + "1.23E+11,large,1,,\n";
        assert!(
            registrar
                .stopped(&with_bad_row, &complete)?
                .contains("left out")
        );
        // A repeated row hides nobody whom the file lacks.
        let twice = format!("{half}{}", half.split_once('\n').context("no rows")?.1);
        let plan = registrar.import_with(2, &twice, &format!("{complete} --dry-run"))?;
        assert_eq!(
            (&plan["lacking"], &plan["repeated"]),
            (&json!(49), &json!(50))
        );
        assert!(
            registrar
                .stopped(&twice, &complete)?
                .contains("49 of 99 holders")
        );
        assert_eq!(registrar.classes()?, "large 99, small 1");

        for lacking in [4, 0] {
            assert_eq!(
                registrar.import_with(0, &file(0..95, 4), &complete)?["lacking"],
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
            let done = registrar.import_with(0, &file(0..95, 4), flags.trim())?;
            assert_eq!(done["lacking"], lacking, "{flags}");
        }
        assert!(!sell(cluster, 500, 1).await?);

        // Those whom the file lacks have not moved to the new pepper, and must not bring their rations along.
        pepper::replace(cluster).await?;
        let complete = format!("--complete --dated {LATEST}");
        assert!(
            registrar
                .stopped(&half, &complete)?
                .contains("--allow-mass-change")
        );
        let done = registrar.import_with(0, &half, &format!("{complete} --allow-mass-change"))?;
        assert!(!sell(cluster, 50, 1).await? && sell(cluster, 49, 1).await?);
        registrar.undo(
            done["number"].as_u64().context("no number")?.try_into()?,
            "",
        )?;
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
        registrar.run(&format!(
            "register hold {} --program grain --reason stolen",
            id(0)
        ))?;
        registrar.run("register guards --mass-change 11")?;
        let later = format!(
            "id,class,members,first_day\n{},large,5,\n{},small,1,2099-01-01\n",
            id(0),
            id(40)
        );
        assert!(registrar.stopped(&later, "")?.contains("--dated"));
        assert!(
            registrar
                .stopped(&file(0..4, 1), &format!("--dated {LATER}"))?
                .contains("4 of 30")
        );

        // A pipe can be read only once.
        let import = [
            "admin",
            "register",
            "import",
            "/dev/stdin",
            "--program",
            "grain",
            "--dated",
            LATER,
        ];
        let mut command = registrar.cli.command(&import);
        let mut child = command
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .spawn()?;
        child
            .stdin
            .take()
            .context("no pipe")?
            .write_all(later.as_bytes())?;
        assert!(child.wait()?.success());

        let mut archiver = Archiver::start(cluster).await?;
        archiver.await_current(cluster).await?;
        archiver.process.kill();
        let successor = cluster.successor(3).await?;
        archiver.restore(&successor, &[])?;
        let restored = Registrar::new(successor.cli())?;
        let cut = restored.stopped(file(0..30, 4).trim_end(), "--dated 2020-05-03")?;
        assert!(cut.contains("--accept cut-off"), "{cut}");
        let guards = restored.run("register guards")?;
        assert_eq!(
            (&guards["mass_change_percent"], &guards["date_required"]),
            (&json!(11), &json!(true))
        );
        let counted = restored.run("register count --program grain")?;
        assert_eq!(
            (
                &counted["classes"][0]["held"],
                &counted["classes"][1]["not_begun"]
            ),
            (&json!(1), &json!(1))
        );
        assert!(!sell(&successor, 0, 1).await? && !sell(&successor, 40, 1).await?);
        restored.undo(2, "")?;
        assert!(!sell(&successor, 0, 1).await?);
        restored.run(&format!(
            "register release {} --program grain --reason found",
            id(0)
        ))?;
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
        registrar.run(&format!(
            "program apply {} --now",
            registrar.save("grain.yaml", &program)?
        ))?;
        let guards = registrar.run("register guards --require-date off")?;
        assert_eq!(
            (&guards["mass_change_percent"], &guards["date_required"]),
            (&json!(10), &json!(false))
        );
        let books = |more: &str| format!("--id-scheme BOOK --dated {LATER} {more}");
        let limited = |holders| file(holders, 4).replace(",,", ",2099-01-31,");
        registrar.import_with(0, &limited(0..30), &books(""))?;
        let passes = "id,class,members\nA1,small,1\nA2,small,1\nA3,small,1\nA4,small,1\n";
        let passes = registrar.save("passes.csv", passes)?;
        registrar.run(&format!(
            "register import {passes} --program grain --id-scheme PASS --dated {EARLIER}"
        ))?;

        for flags in ["--complete --dry-run", "--complete"] {
            assert_eq!(
                registrar.import_with(0, &limited(0..29), &books(flags))?["lacking"],
                1
            );
        }
        assert_eq!(registrar.classes()?, "large 29, other 1, small 4");
        assert!(
            registrar
                .stopped(&file(0..29, 4), &books(""))?
                .contains("make permanent 29 of 29")
        );
        registrar.import_with(2, &file(0..29, 4), &books("--dry-run"))?;

        // Import 3 has stated all rows of import 1 again.
        let undone = registrar.undo(1, "")?;
        assert_eq!(
            [
                &undone["restored"],
                &undone["superseded"],
                &undone["forgotten"]
            ],
            [0, 30, 0]
        );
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
        let (first, second) = (
            Registrar::open(cluster.cli())?,
            Registrar::new(cluster.cli_as("second")?)?,
        );
        first.run("register guards --second-operator on")?;
        let proposed = first.import_with(2, &file(0..5, 4), &format!("--dated {EARLIER}"))?;
        assert_eq!(
            (&proposed["awaits_approval"], first.row(0)?.as_str()),
            (&json!(true), "none")
        );
        assert!(
            first
                .stopped(&file(0..5, 4), "--approve 1")?
                .contains("another operator")
        );
        let refusal = second.stopped(&file(0..5, 9), "--approve 1")?;
        assert!(refusal.contains("other rows"), "{refusal}");
        assert_eq!(
            changes(&second.import_with(0, &file(0..5, 4), "--approve 1")?),
            [5, 0, 0, 0]
        );
        assert_eq!(first.undo(1, "")?["awaits_approval"], true);
        assert_eq!(first.row(0)?, "large 4");
        assert_eq!(second.undo(1, "")?["awaits_approval"], false);
        assert_eq!(first.row(0)?, "none");

        // Neither call for programs offers a way around it.
        let operator = cluster.operator()?;
        let unnumbered = ImportRegisterRequest {
            program: "grain".to_owned(),
            dated: LATER.to_owned(),
            ..ImportRegisterRequest::default()
        };
        let (_, no_more) = tokio::sync::mpsc::channel(1);
        let refused = operator
            .import_register(unnumbered, no_more, CALL_TIME_MAX, drop)
            .await;
        assert!(matches!(
            refused.map_err(|it| it.source),
            Err(AdminError::Rejected(_))
        ));
        let rows = |members| {
            vec![FileRow {
                line: 1,
                citizen: Some(NationalId::new("BOOK", id(0)).to_message()),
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
        assert!(
            refusal_of_batch(&operator, 2, agreed, rows(2))
                .await
                .contains("awaits")
        );
        let (approval, approver) = (
            BeginImportRequest {
                approves: 2,
                ..begin
            },
            cluster.operator_named("third")?,
        );
        approver
            .change(approval, AdminClient::begin_import, CALL_TIME_MAX)
            .await?;
        assert!(
            refusal_of_batch(&operator, 2, agreed, rows(999))
                .await
                .contains("not the rows")
        );
        assert!(
            refusal_of_batch(&operator, 2, other, rows(999))
                .await
                .contains("not the digests")
        );
        assert_eq!(refusal_of_batch(&operator, 2, agreed, rows(2)).await, "");
        assert_eq!(first.row(0)?, "large 2");
        Ok(())
    });
}
