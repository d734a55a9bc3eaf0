//! The guards of the help desk, and the report of its work.

use std::fs;

use anyhow::{Context as _, Result, ensure};
use quorate_harness::{archive::Archive, cli::Cli, cluster::Cluster, with_cluster};
use quorate_link::{OperatorRole, Role};
use serde_json::{Value, json};

use crate::station::{Station, ensure_fields, request, rows};

const GUARDS: &str = "admin help-desk guards";
const REPORT: &str = "admin report help-desk";

#[test]
fn guards_stop_each_operator_and_the_report_counts_their_work() {
    with_cluster(Station::options(), async |cluster| {
        let station = Station::open(cluster).await?;
        let first = Worker::new(cluster, "first", OperatorRole::Support)?;
        let second = Worker::new(cluster, "second", OperatorRole::Support)?;
        let registrar = Worker::new(cluster, "registrar", OperatorRole::Registrar)?;

        let unset = station.run(0, GUARDS)?;
        let standard = json!({"grants": 5, "corrections": 20, "rows": 20, "cards": 20, "releases": 10, "lookups": 300,
            "registrars_only": true});
        ensure!(unset == standard, "{unset}");
        first.is_stopped(&set_row("NEW0001"), "only a registrar")?;
        first.run(0, "register set CAR0002 --class car --reason seen")?;
        registrar.run(0, "register hold CAR0003 --reason fraud")?;
        first.is_stopped(
            "register release CAR0003 --reason cleared",
            "only a registrar",
        )?;

        // Lifting every budget does not bring back the standard ones.
        let budgets = [
            "grants",
            "corrections",
            "rows",
            "cards",
            "releases",
            "lookups",
        ];
        let lifted = budgets.map(|name| format!("--{name} unlimited")).join(" ");
        station.run(0, &format!("{GUARDS} {lifted}"))?;
        ensure!(station.run(0, GUARDS)? == json!({"registrars_only": true}));

        station.run(0, &format!("{GUARDS} --grants 2 --rows 2 --cards 5"))?;
        station.run(0, &format!("{GUARDS} --lookups 5 --cards unlimited"))?;
        let guards = json!({"grants": 2, "rows": 2, "lookups": 5, "registrars_only": true});
        ensure!(station.run(0, GUARDS)? == guards);
        for line in [&format!("{GUARDS} --grants unlimited"), REPORT] {
            let refusal = first.0.error(2, &line.split(' ').collect::<Vec<_>>())?;
            ensure!(refusal.contains("with the role"), "{refusal}");
        }

        use_up_grants(&first, &second)?;
        // Eight grants were asked for, and four were given.
        station.ensure_left("CAR0001", "28.5")?;
        change_the_register(&first, &registrar)?;
        // Each of those commands has looked its holder up.
        first.run(0, "register show CAR0001")?;
        first.is_stopped("register show VAN0001", "budget for lookups is 5")?;
        station.run(3, "check CAR0002 --qty 1")?;
        registrar.run(0, "register release CAR0002 --reason cleared")?;
        station.run(0, "check CAR0002 --qty 1")?;

        use_up_corrections_and_releases(&station, &second, &registrar)?;

        let report = station.run(0, REPORT)?;
        check_report(&report)?;
        ensure!(
            station.run(0, &format!("{REPORT} --from 2026-03-01 --to 2026-03-03"))? == json!([])
        );

        let archive = Archive::new(cluster)?;
        archive.create(cluster)?;
        let restored = cluster.successor(1).await?;
        archive.restore(&restored, None, 0)?;
        restored.await_whole().await?;
        ensure!(restored.cli().run(0, &["admin", "help-desk", "guards"])? == guards);
        ensure!(restored.cli().run(0, &["admin", "report", "help-desk"])? == report);
        Worker::new(&restored, "first", OperatorRole::Support)?.is_stopped(
            &format!("{} --again", grant("1", 9)),
            "budget for grants is 2",
        )
    });
}

fn use_up_grants(first: &Worker, second: &Worker) -> Result<()> {
    // The ledger refuses more than one sale may have.
    first.run(3, &grant("51", 1))?;
    let given = first.run(0, &grant("2.5", 2))?;
    let repeat = format!("{} --request-id {}", grant("2.5", 2), request(&given)?);
    first.run(0, &repeat)?;
    first.run(0, &grant("4", 3))?;
    first.is_stopped(&grant("1", 4), "budget for grants is 2")?;
    // A worker whose answer was lost still learns the outcome.
    first.run(0, &repeat)?;
    second.run(0, &grant("1", 4))?;
    second.run(0, &grant("1", 5)).map(drop)
}

#[test]
fn only_a_registrar_brings_back_a_holder_who_was_ended() {
    with_cluster(Station::options(), async |cluster| {
        let station = Station::open(cluster).await?;
        let worker = Worker::new(cluster, "worker", OperatorRole::Support)?;
        let registrar = Worker::new(cluster, "registrar", OperatorRole::Registrar)?;
        worker.run(0, "register set CAR0001 --class other --reason ended")?;
        worker.run(
            0,
            "register set CAR0002 --class car --until 2026-01-31 --reason lapsed",
        )?;
        worker.is_stopped(&set_row("CAR0001"), "only a registrar")?;
        worker.is_stopped(&set_row("CAR0002"), "only a registrar")?;
        let household = "register set CAR0001 --class other --members 50 --reason seen";
        worker.is_stopped(household, "only a registrar")?;
        registrar.run(0, &set_row("CAR0001"))?;
        let report = station.run(0, REPORT)?;
        let day = rows(&report).find(|it| it["operator"] == "registrar");
        ensure_fields(day.context("no day")?, &json!({"new_rows": 1}))?;

        // No budget stops a hold, also directly after a release.
        registrar.run(0, "register release CAR0003 --reason cleared")?;
        station.run(0, &format!("{GUARDS} --lookups 0"))?;
        worker.is_stopped("register show CAR0003", "budget for lookups is 0")?;
        let held = worker.run(0, "register hold CAR0003 --reason fraud")?;
        ensure_fields(&held["row"], &json!({"is_held": true}))
    });
}

fn change_the_register(worker: &Worker, registrar: &Worker) -> Result<()> {
    worker.is_stopped(&set_row("NEW0002"), "only a registrar")?;
    registrar.run(0, &set_row("NEW0002"))?;
    worker.run(0, &set_row("CAR0003"))?;
    worker.is_stopped(&set_row("CAR0001"), "budget for rows is 2")?;
    worker.run(0, "register hold CAR0002 --reason fraud")?;
    worker.is_stopped(
        "register release CAR0002 --reason cleared",
        "only a registrar",
    )
}

fn use_up_corrections_and_releases(
    station: &Station,
    worker: &Worker,
    registrar: &Worker,
) -> Result<()> {
    station.run(0, &format!("{GUARDS} --corrections 1 --releases 1"))?;
    let undo_a_sale = || {
        let sale = station.run(0, "sell CAR0002 --qty 1")?;
        anyhow::Ok(format!(
            "correct CAR0002 --sale {} --reason typo --case 1",
            request(&sale)?
        ))
    };
    worker.run(0, &undo_a_sale()?)?;
    worker.is_stopped(&undo_a_sale()?, "budget for corrections is 1")?;
    // The registrar has released one hold, and this holder has none.
    registrar.run(0, "register release CAR0001 --reason cleared")?;
    registrar.run(0, "register hold CAR0001 --reason fraud")?;
    registrar.is_stopped(
        "register release CAR0001 --reason cleared",
        "budget for releases is 1",
    )?;
    station
        .run(
            0,
            &format!("{GUARDS} --corrections unlimited --releases unlimited"),
        )
        .map(drop)
}

fn check_report(report: &Value) -> Result<()> {
    let petrol = |litres: &str| json!([{"product": "petrol", "quantity": litres}]);
    for expected in [
        json!({"operator": "first", "date": "2026-03-04", "grants": 2, "granted": petrol("6.5"), "new_rows": 0,
            "changed_rows": 2, "releases": 0, "lookups": 5, "refused": 7}),
        json!({"operator": "second", "grants": 2, "granted": petrol("2"), "new_rows": 0, "corrections": 1, "refused": 1}),
        json!({"operator": "registrar", "grants": 0, "new_rows": 1, "releases": 1, "refused": 1}),
    ] {
        let day = rows(report).find(|it| it["operator"] == expected["operator"]);
        ensure_fields(
            day.with_context(|| format!("{report} lacks {expected}"))?,
            &expected,
        )?;
    }
    Ok(())
}

fn grant(litres: &str, case: u8) -> String {
    format!("grant CAR0001 --line petrol={litres} --reason theft --case {case}")
}

fn set_row(holder: &str) -> String {
    format!("register set {holder} --class van --reason seen")
}

/// An operator with one role.
struct Worker(Cli);

impl Worker {
    fn new(cluster: &Cluster, name: &str, only: OperatorRole) -> Result<Self> {
        let (cli, mut role) = (cluster.cli_as(name)?, Role::operator(name));
        if let Role::Operator(operator) = &mut role {
            operator.roles.retain(|it| *it == only);
        }
        let material = cluster.material(&role)?;
        fs::write(cluster.path(&format!("{name}.pem")), &material.cert_pem)?;
        fs::write(cluster.path(&format!("{name}.key")), &material.key_pem)?;
        Ok(Self(cli))
    }

    /// Runs a command of `admin` about a holder of fuel.
    fn run(&self, code: i32, line: &str) -> Result<Value> {
        let line = format!("admin {line} --program fuel");
        self.0.run(code, &line.split(' ').collect::<Vec<_>>())
    }

    /// Checks that a guard stops the command with these words, and without advice about certificates.
    fn is_stopped(&self, line: &str, words: &str) -> Result<()> {
        let line = format!("admin {line} --program fuel");
        let printed = self.0.error(2, &line.split(' ').collect::<Vec<_>>())?;
        let error = printed
            .lines()
            .last()
            .unwrap_or_default()
            .parse::<Value>()?["error"]
            .take();
        ensure!(
            error["message"]
                .as_str()
                .is_some_and(|it| it.contains(words)),
            "{line}: {error}"
        );
        ensure_fields(&error, &json!({"reason": "ROLE_REQUIRED", "next": null}))
    }
}
