//! The guards of the help desk, and the report of its work.

use std::fs;

use anyhow::{Context as _, Result, ensure};
use quorate_harness::{archive::Archive, cli::Cli, cluster::Cluster};
use quorate_link::{OperatorRole, Role};
use serde_json::{Value, json};

use crate::{
    checks::{Fields as _, Text as _},
    commands::{Commands as _, words},
    station::{Station, request, rows, with_station},
};

const GUARDS: &str = "admin help-desk guards";
const REPORT: &str = "admin report help-desk";

#[test]
fn guards_stop_each_operator_and_the_report_counts_their_work() {
    with_station(async |cluster, station| {
        let first = Worker::new(cluster, "first", OperatorRole::Support)?;
        let second = Worker::new(cluster, "second", OperatorRole::Support)?;
        let registrar = Worker::new(cluster, "registrar", OperatorRole::Registrar)?;

        let unset = station.ok(GUARDS)?;
        let standard = json!({"grants": 5, "corrections": 20, "rows": 20, "cards": 20, "releases": 10, "lookups": 300,
            "registrars_only": true});
        ensure!(unset == standard, "{unset}");
        first.needs_registrar(&set_row("NEW0001"))?;
        first.run(0, "register set CAR0002 --class car --reason seen")?;
        registrar.run(0, "register hold CAR0003 --reason fraud")?;
        first.needs_registrar("register release CAR0003 --reason cleared")?;

        // Lifting every budget does not bring back the standard ones.
        let budgets = words("grants corrections rows cards releases lookups");
        let lifted = format!("--{} unlimited", budgets.join(" unlimited --"));
        station.ok(&format!("{GUARDS} {lifted}"))?;
        ensure!(station.ok(GUARDS)? == json!({"registrars_only": true}));

        station.ok(&format!("{GUARDS} --grants 2 --rows 2 --cards 5"))?;
        station.ok(&format!("{GUARDS} --lookups 5 --cards unlimited"))?;
        let guards = json!({"grants": 2, "rows": 2, "lookups": 5, "registrars_only": true});
        ensure!(station.ok(GUARDS)? == guards);
        for line in [&format!("{GUARDS} --grants unlimited"), REPORT] {
            first.0.refuses(line, "with the role")?;
        }

        use_up_grants(&first, &second)?;
        // Eight grants were asked for, and four were given.
        station.ensure_left("CAR0001", "28.5")?;
        change_the_register(&first, &registrar)?;
        // Each of those commands has looked its holder up.
        first.run(0, "register show CAR0001")?;
        first.is_stopped("register show VAN0001", "budget for lookups is 5")?;
        station.exits(3, "check CAR0002 --qty 1")?;
        registrar.run(0, "register release CAR0002 --reason cleared")?;
        station.ok("check CAR0002 --qty 1")?;

        use_up_corrections_and_releases(&station, &second, &registrar)?;

        let report = station.ok(REPORT)?;
        check_report(&report)?;
        ensure!(station.ok(&format!("{REPORT} --from 2026-03-01 --to 2026-03-03"))? == json!([]));

        let archive = Archive::new(cluster)?;
        archive.create(cluster)?;
        let restored = cluster.successor(1).await?;
        archive.restore(&restored, None, 0)?;
        restored.await_whole().await?;
        ensure!(restored.ok("admin help-desk guards")? == guards);
        ensure!(restored.ok("admin report help-desk")? == report);
        let first = Worker::new(&restored, "first", OperatorRole::Support)?;
        first.is_stopped(&(grant("1", 9) + " --again"), "budget for grants is 2")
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
    with_station(async |cluster, station| {
        let worker = Worker::new(cluster, "worker", OperatorRole::Support)?;
        let registrar = Worker::new(cluster, "registrar", OperatorRole::Registrar)?;
        worker.run(0, "register set CAR0001 --class other --reason ended")?;
        let lapse = "register set CAR0002 --class car --until 2026-01-31 --reason lapsed";
        worker.run(0, lapse)?;
        worker.needs_registrar(&set_row("CAR0001"))?;
        worker.needs_registrar(&set_row("CAR0002"))?;
        let household = "register set CAR0001 --class other --members 50 --reason seen";
        worker.needs_registrar(household)?;
        registrar.run(0, &set_row("CAR0001"))?;
        let report = station.ok(REPORT)?;
        let day = rows(&report).find(|it| it["operator"] == "registrar");
        day.context("no day")?.has(json!({"new_rows": 1}))?;

        // No budget stops a hold, also directly after a release.
        registrar.run(0, "register release CAR0003 --reason cleared")?;
        station.ok(&format!("{GUARDS} --lookups 0"))?;
        worker.is_stopped("register show CAR0003", "budget for lookups is 0")?;
        let held = worker.run(0, "register hold CAR0003 --reason fraud")?;
        held["row"].has(json!({"is_held": true}))
    });
}

fn change_the_register(worker: &Worker, registrar: &Worker) -> Result<()> {
    worker.needs_registrar(&set_row("NEW0002"))?;
    registrar.run(0, &set_row("NEW0002"))?;
    worker.run(0, &set_row("CAR0003"))?;
    worker.is_stopped(&set_row("CAR0001"), "budget for rows is 2")?;
    worker.run(0, "register hold CAR0002 --reason fraud")?;
    worker.needs_registrar("register release CAR0002 --reason cleared")
}

fn use_up_corrections_and_releases(
    station: &Station,
    worker: &Worker,
    registrar: &Worker,
) -> Result<()> {
    station.ok(&format!("{GUARDS} --corrections 1 --releases 1"))?;
    let undo_a_sale = || {
        let sale = station.ok("sell CAR0002 --qty 1")?;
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
    let lift = format!("{GUARDS} --corrections unlimited --releases unlimited");
    station.ok(&lift).map(drop)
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
        let day = day.with_context(|| format!("{report} lacks {expected}"))?;
        day.has(expected)?;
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
        self.0.exits(code, &format!("admin {line} --program fuel"))
    }

    /// Checks that the guard `registrars_only` stops the command.
    fn needs_registrar(&self, line: &str) -> Result<()> {
        self.is_stopped(line, "only a registrar")
    }

    /// Checks that a guard stops the command with these words, and without advice about certificates.
    fn is_stopped(&self, line: &str, words: &str) -> Result<()> {
        let line = format!("admin {line} --program fuel");
        let printed = self.0.refusal(&line)?;
        let last = printed.lines().last().unwrap_or_default();
        let error = last.parse::<Value>()?["error"].take();
        error["message"].says(words)?;
        error.has(json!({"reason": "ROLE_REQUIRED", "next": null}))
    }
}
