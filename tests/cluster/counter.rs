//! The counter on the command line: two programs, tickets, and undoing and counting while slips wait.

use std::fs;

use anyhow::{Context as _, ensure};
use quorate_harness::{citizens, cli::Cli, cluster::Cluster, shelves::drained, with_cluster};
use serde_json::{Value, json};

use crate::{
    checks::{Fields as _, verify_at_rest},
    commands::{Commands as _, saved, with_context},
    setup::with_limit,
    station::request,
};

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
    with_cluster(with_limit(2), async |cluster| {
        // Without a program in the context, the cluster's default applies.
        let cli = with_context(cluster, "counter.toml", |context| {
            drop(context.remove("program"))
        })?;

        let program = a_second_program_changes_no_default(cluster, &cli).await?;
        a_sale_uses_up_its_ticket_once(&cli)?;
        a_count_allows_for_slips_that_wait(cluster, &cli, &program).await?;
        a_request_id_has_one_slip(&cli)?;
        an_online_sale_uploads_what_waits(&cli)?;
        a_wrong_check_digit_needs_a_confirmation(&cli)?;
        verify_at_rest(cluster).await
    });
}

fn a_request_id_has_one_slip(cli: &Cli) -> anyhow::Result<()> {
    let options = "--on-paper --request-id 0190a000-0000-7000-8000-00000000000a";
    let sell = |person| format!("terminal sell {} {options}", citizens::number(person));
    for repeated in [false, true] {
        cli.ok(&sell(901))?.has(json!({"repeated": repeated}))?;
    }
    cli.refuses(&sell(902), "belongs to another sale")
}

fn an_online_sale_uploads_what_waits(cli: &Cli) -> anyhow::Result<()> {
    ensure!(cli.ok("terminal slips")?["waiting"] == 1);
    // On a busy machine, the command may end before the upload is answered.
    for person in 910..920 {
        cli.ok(&format!("terminal sell {}", citizens::number(person)))?;
        if cli.ok("terminal slips")?["waiting"] == 0 {
            return Ok(());
        }
    }
    anyhow::bail!("the slip still waits")
}

fn a_wrong_check_digit_needs_a_confirmation(cli: &Cli) -> anyhow::Result<()> {
    for command in ["sell", "terminal sell"] {
        let sell = format!("{command} 900101-1234567");
        let overruled = format!("{sell} --override-stored-rule");
        cli.refuses(&overruled, "--id-confirmed")?;
        let history = cli.ok("history 900101-1234567")?;
        let sales = history["purchases"].as_array().map_or(0, Vec::len);
        ensure!(sales == usize::from(command != "sell"), "{history}");
        cli.ok(&format!("{sell} --id-confirmed"))?;
    }
    Ok(())
}

/// Returns the default program.
async fn a_second_program_changes_no_default(
    cluster: &Cluster,
    cli: &Cli,
) -> anyhow::Result<Value> {
    let first = cli.ok("stock receive 60")?["stock"].take();
    let file = saved(cluster, "fuel.yaml", FUEL)?;
    cli.ok(&format!("admin program apply {file}"))?;
    cluster.await_whole().await?;

    let second = cli.ok("stock receive 40")?["stock"].take();
    second.has(json!({"product": first["product"], "on_hand": 100}))?;
    let fuel = cli.ok("stock receive 7 --program a-fuel")?["stock"].take();
    fuel.has(json!({"product": "petrol", "program": "a-fuel"}))?;
    let shown = cli.ok("stock show --program a-fuel")?;
    ensure!(shown["products"] == json!([fuel]), "{shown}");

    let id = citizens::number(1);
    let (date, rest) = id.split_at(6);
    for typed in [
        format!("{date} {rest}"),
        format!("{date} - {rest}"),
        format!("{date} -{rest}"),
    ] {
        let checked = cli.ok(&format!("check {typed} --qty 2"))?;
        checked.has(json!({"program": first["program"], "product": first["product"]}))?;
    }
    Ok(first["program"].clone())
}

fn a_sale_uses_up_its_ticket_once(cli: &Cli) -> anyhow::Result<()> {
    cli.ok("stock hold 10")?;
    let id = citizens::number(1);
    let sell = format!("terminal sell {id} --qty 2 --ticket");
    let sold = cli.ok(&sell)?;
    sold.has(json!({"ticket_used": true}))?;
    cli.ok(&format!(
        "sell {id} --qty 2 --ticket --request-id {}",
        request(&sold)?
    ))?;
    cli.exits(3, &sell)?;
    cli.ok("stock release 1")?.has(json!({"stock/held": 7}))?;
    Ok(())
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
        lost.push(request(&cli.ok(&format!("sell {id} --qty 2"))?)?.to_owned());
    }
    fs::write(journal, without_answers)?;

    cluster.gateways[0].kill();
    let sell = |id: &str, more: &str| cli.ok(&format!("terminal sell {id} {more}"));
    let slip = sell(&kept, "--qty 2")?;
    slip.has(json!({"paper": true, "program": program}))?;
    slip.has(json!({"is_rule_known": true, "objections": []}))?;
    let too_many = sell(&undone, "--qty 3 --override-stored-rule")?;
    let objections = too_many["objections"].as_array().context("no objections")?;
    ensure!(objections.contains(&json!("OVER_LIMIT")), "{too_many}");
    sell(&arrived, &format!("--qty 2 --request-id {}", lost[0]))?;
    sell(&both, &format!("--qty 2 --request-id {}", lost[1]))?;
    for sale in [request(&too_many)?, &lost[1]] {
        let voided = cli.ok(&format!("void --sale {sale}"))?;
        voided.has(json!({"voided": true, "waiting": true}))?;
    }
    let slips = cli.ok("terminal slips")?;
    slips.has(json!({"slips/1/undo/state": "waiting"}))?;

    cluster.gateways[0].start(&[])?;
    cluster.await_whole().await?;
    drained(cluster).await?;
    // Three sales stand, and one more unit has gone missing.
    let counted = cli.ok("stock count 93")?;
    counted.has(json!({"delta": -1, "stock/on_shelf": 93}))?;
    cli.ok("terminal hand-in")?.has(json!({"waiting": 0}))?;
    drained(cluster).await?;
    let recounted = cli.ok("stock count 93")?;
    recounted.has(json!({"delta": 0, "stock/on_hand": 93}))?;
    for (id, code) in [(kept, 3), (undone, 0), (arrived, 3), (both, 0)] {
        cli.exits(code, &format!("check {id} --qty 2"))?;
    }
    Ok(())
}
