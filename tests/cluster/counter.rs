//! The counter on the command line: two programs, tickets, and undoing and counting while slips wait.

use std::{fs, path::Path};

use anyhow::{Context as _, ensure};
use quorate_harness::{
    citizens,
    cli::Cli,
    cluster::{Cluster, ClusterOptions},
    shelves::drained,
    with_cluster,
};
use serde_json::{Value, json};

use crate::PROGRAM;

/// Its id sorts before that of the cluster's first program.
const FUEL: &str = "\
id: a-fuel
time_zone: Asia/Seoul
id_schemes: [KR-RRN]
products: [{id: petrol, name: Petrol}, {id: diesel, name: Diesel}]
rules:
  - {id: a, from: 2099-06-01T00:00, limit: 20, largest_sale: 20, window: calendar-week}
";

#[test]
fn a_day_at_the_counter() {
    let options = ClusterOptions {
        limit: 2,
        ..ClusterOptions::new(PROGRAM)
    };
    with_cluster(options, async |cluster| {
        // Without a program in the context, the cluster's default applies.
        let context = fs::read_to_string(cluster.path("context.toml"))?;
        let lines = context
            .lines()
            .filter(|line| !line.starts_with("program = "));
        let path = cluster.path("counter.toml");
        fs::write(&path, lines.collect::<Vec<_>>().join("\n"))?;
        let cli = Cli::new(Path::new(PROGRAM), &path);

        let program = a_second_program_changes_no_default(cluster, &cli).await?;
        a_sale_uses_up_its_ticket_once(&cli)?;
        a_count_allows_for_slips_that_wait(cluster, &cli, &program).await?;
        a_request_id_has_one_slip(&cli)?;
        an_online_sale_uploads_what_waits(&cli)?;
        a_wrong_check_digit_needs_a_confirmation(&cli)?;
        drained(cluster).await?;
        cluster.verify().await.map(|_| ())
    });
}

/// Runs a command whose arguments have no spaces.
fn run(cli: &Cli, code: i32, line: &str) -> anyhow::Result<Value> {
    cli.run(code, &line.split(' ').collect::<Vec<_>>())
}

fn a_request_id_has_one_slip(cli: &Cli) -> anyhow::Result<()> {
    let options = "--on-paper --request-id 0190a000-0000-7000-8000-00000000000a";
    let sell = |person| format!("terminal sell {} {options}", citizens::number(person));
    for repeated in [false, true] {
        let sold = run(cli, 0, &sell(901))?;
        ensure!(sold["repeated"] == repeated, "{sold}");
    }
    let other = cli.error(2, &sell(902).split(' ').collect::<Vec<_>>())?;
    ensure!(other.contains("belongs to another sale"), "{other}");
    Ok(())
}

fn an_online_sale_uploads_what_waits(cli: &Cli) -> anyhow::Result<()> {
    ensure!(run(cli, 0, "terminal slips")?["waiting"] == 1);
    // On a busy machine, the command may end before the upload is answered.
    for person in 910..920 {
        run(
            cli,
            0,
            &format!("terminal sell {}", citizens::number(person)),
        )?;
        if run(cli, 0, "terminal slips")?["waiting"] == 0 {
            return Ok(());
        }
    }
    anyhow::bail!("the slip still waits")
}

fn a_wrong_check_digit_needs_a_confirmation(cli: &Cli) -> anyhow::Result<()> {
    for command in ["sell", "terminal sell"] {
        let sell = format!("{command} 900101-1234567");
        let overruled = format!("{sell} --override-stored-rule");
        let refused = cli.error(2, &overruled.split(' ').collect::<Vec<_>>())?;
        ensure!(refused.contains("--id-confirmed"), "{refused}");
        let history = run(cli, 0, "history 900101-1234567")?;
        let sales = history["purchases"].as_array().map_or(0, Vec::len);
        ensure!(sales == usize::from(command != "sell"), "{history}");
        run(cli, 0, &format!("{sell} --id-confirmed"))?;
    }
    Ok(())
}

/// Returns the default program.
async fn a_second_program_changes_no_default(
    cluster: &Cluster,
    cli: &Cli,
) -> anyhow::Result<Value> {
    let first = run(cli, 0, "stock receive 60")?["stock"].take();
    let file = cluster.path("fuel.yaml");
    fs::write(&file, FUEL)?;
    cli.run(0, &["admin", "program", "apply", &file.to_string_lossy()])?;
    cluster.await_whole().await?;

    let second = run(cli, 0, "stock receive 40")?["stock"].take();
    ensure!(
        second["product"] == first["product"] && second["on_hand"] == 100,
        "{second}"
    );
    let fuel = run(cli, 0, "stock receive 7 --program a-fuel")?["stock"].take();
    ensure!(
        fuel["product"] == "petrol" && fuel["program"] == "a-fuel",
        "{fuel}"
    );
    let shown = run(cli, 0, "stock show --program a-fuel")?;
    ensure!(shown["products"] == json!([fuel]), "{shown}");

    let id = citizens::number(1);
    let (date, rest) = id.split_at(6);
    for typed in [
        format!("{date} {rest}"),
        format!("{date} - {rest}"),
        format!("{date} -{rest}"),
    ] {
        let checked = run(cli, 0, &format!("check {typed} --qty 2"))?;
        ensure!(
            checked["program"] == first["program"] && checked["product"] == first["product"],
            "{checked}"
        );
    }
    Ok(first["program"].clone())
}

fn a_sale_uses_up_its_ticket_once(cli: &Cli) -> anyhow::Result<()> {
    run(cli, 0, "stock hold 10")?;
    let id = citizens::number(1);
    let sell = format!("terminal sell {id} --qty 2 --ticket");
    let sold = run(cli, 0, &sell)?;
    ensure!(sold["ticket_used"] == true, "{sold}");
    run(
        cli,
        0,
        &format!(
            "sell {id} --qty 2 --ticket --request-id {}",
            request_id(&sold)?
        ),
    )?;
    run(cli, 3, &sell)?;
    let released = run(cli, 0, "stock release 1")?;
    ensure!(released["stock"]["held"] == 7, "{released}");
    Ok(())
}

fn request_id(sold: &Value) -> anyhow::Result<&str> {
    sold["request_id"].as_str().context("no request id")
}

async fn a_count_allows_for_slips_that_wait(
    cluster: &mut Cluster,
    cli: &Cli,
    program: &Value,
) -> anyhow::Result<()> {
    let [kept, undone, arrived, both] = [2, 3, 4, 5].map(citizens::number);
    // The answers to these two were lost, so each gets a slip as well.
    let journal = quorate_client::Context::read(cluster.path("counter.toml"))?.journal()?;
    let (mut lost, without_answers) = (Vec::new(), fs::read(&journal)?);
    for id in [&arrived, &both] {
        lost.push(request_id(&run(cli, 0, &format!("sell {id} --qty 2"))?)?.to_owned());
    }
    fs::write(journal, without_answers)?;

    cluster.gateways[0].kill();
    let sell = |id: &str, more: &str| run(cli, 0, &format!("terminal sell {id} {more}"));
    let slip = sell(&kept, "--qty 2")?;
    ensure!(
        slip["paper"] == true && slip["program"] == *program,
        "{slip}"
    );
    ensure!(
        slip["is_rule_known"] == true && slip["objections"] == json!([]),
        "{slip}"
    );
    let too_many = sell(&undone, "--qty 3 --override-stored-rule")?;
    let objections = too_many["objections"].as_array().context("no objections")?;
    ensure!(objections.contains(&json!("OVER_LIMIT")), "{too_many}");
    sell(&arrived, &format!("--qty 2 --request-id {}", lost[0]))?;
    sell(&both, &format!("--qty 2 --request-id {}", lost[1]))?;
    for sale in [request_id(&too_many)?, &lost[1]] {
        let voided = run(cli, 0, &format!("void --sale {sale}"))?;
        ensure!(
            voided["voided"] == true && voided["waiting"] == true,
            "{voided}"
        );
    }
    let slips = run(cli, 0, "terminal slips")?;
    ensure!(slips["slips"][1]["undo"]["state"] == "waiting", "{slips}");

    cluster.gateways[0].start(&[])?;
    cluster.await_whole().await?;
    drained(cluster).await?;
    // Three sales stand, and one more unit has gone missing.
    let counted = run(cli, 0, "stock count 93")?;
    ensure!(
        counted["delta"] == -1 && counted["stock"]["on_shelf"] == 93,
        "{counted}"
    );
    let handed_in = run(cli, 0, "terminal hand-in")?;
    ensure!(handed_in["waiting"] == 0, "{handed_in}");
    drained(cluster).await?;
    let recounted = run(cli, 0, "stock count 93")?;
    ensure!(
        recounted["delta"] == 0 && recounted["stock"]["on_hand"] == 93,
        "{recounted}"
    );
    for (id, code) in [(kept, 3), (undone, 0), (arrived, 3), (both, 0)] {
        run(cli, code, &format!("check {id} --qty 2"))?;
    }
    Ok(())
}
