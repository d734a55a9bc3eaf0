//! A day at a filling station, through the commands: cards, decimals, settlements, an outage, and a list on paper.

use std::fs;

use anyhow::{Context as _, ensure};
use data_encoding::BASE64;
use quorate_client::{Context, NationalId, new_request_id};
use quorate_harness::{
    cli::Cli,
    cluster::{Cluster, ClusterOptions},
    scheme::give_card_keys,
    shelves::drained,
    with_cluster,
};
use serde_json::json;

use crate::{
    PROGRAM,
    checks::{Fields as _, Text as _, verify_at_rest},
    commands::{Commands as _, saved, under_program},
    setup::local,
    station::{ensure_left, request, rows},
};

/// The window rolls, so that the test does not depend on the day on which it runs.
const FUEL: &str = "\
id: fuel
time_zone: Asia/Seoul
id_schemes: [{name: PLATE, shapes: ['A{3}9{4}']}]
cards: optional
unit: L
decimals: 3
products: [{id: petrol, name: Petrol}, {id: diesel, name: Diesel}]
exceptions: [{ground: ambulance, lifts_limits: true}]
rules:
  - {id: a, from: 2020-01-01T00:00, largest_sale: 40, allow: [{amount: 15, per: {days: 7}}]}
";

#[test]
fn a_day_at_a_filling_station() {
    with_cluster(ClusterOptions::new(PROGRAM), async |cluster| {
        give_card_keys(cluster).await?;
        let cli = under_program(cluster, "fuel", FUEL, "").await?;

        cli.ok("stock receive 1000.5")?;
        cli.ok("stock receive 500 --product diesel")?;
        online(&cli)?;
        through_an_outage(cluster, &cli).await?;
        a_list_is_typed_in(cluster, &cli)?;

        drained(cluster).await?;
        let shown = cli.ok("stock show --program fuel")?;
        let on_hand = |product: &str| {
            let found = rows(&shown["products"]).find(|it| it["product"] == product);
            found.map(|it| it["decimal"]["on_hand"].clone())
        };
        // Petrol: 20 and 1 online; 7.5, 7.52, 4 and 2.25 in the outage; 3.5 on the list. Diesel: 12.345 online, 1 on the list.
        ensure!(on_hand("petrol") == Some(json!("954.73")), "{shown}");
        ensure!(on_hand("diesel") == Some(json!("486.655")), "{shown}");
        let counted = cli.ok("stock count 954.5")?;
        counted.has(json!({"decimal_delta": "-0.23"}))?;
        sales_of_other_tills_are_finished(cluster, &cli)?;
        a_line_of_a_list_settles_an_open_sale(cluster, &cli)?;
        a_line_may_repeat_the_slip_of_a_card(cluster, &cli)?;
        verify_at_rest(cluster).await
    });
}

fn online(cli: &Cli) -> anyhow::Result<()> {
    let sold = cli.ok("sell cab-1111 --product diesel --qty 30 --or-less")?;
    sold.has(json!({"verdict/lines/0/quantity": "15"}))?;
    let settle = format!(
        "settle CAB1111 --sale {} --product diesel --qty 12.345",
        request(&sold)?
    );
    let settled = cli.ok(&settle)?;
    settled.has(json!({"lines/0/remaining": "2.655"}))?;
    cli.ok(&format!("{settle} --request-id {}", request(&settled)?))?;
    let again = cli.exits(3, &settle)?;
    again.has(json!({"refusal": "SETTLE_REFUSAL_ALREADY_SETTLED"}))?;

    cli.exits(3, "sell CAB1111 --line petrol=2 --line diesel=1")?;
    let basket = cli.ok("sell CAB1111 --line petrol=2 --line diesel=0.5")?;
    cli.ok(&format!("void CAB1111 --sale {}", request(&basket)?))?;
    cli.ok("sell CAB1111")?;
    ensure_left(cli, "CAB1111", "1.655")?;
    cli.ok("sell AMB9999 --qty 20 --exception ambulance")?;
    for wrong in [
        "sell CAB111",
        "sell CAB1111 --qty 0.0001",
        "sell CAB1111 --exception hurry",
    ] {
        cli.exits(2, wrong)?;
    }
    Ok(())
}

async fn through_an_outage(cluster: &mut Cluster, cli: &Cli) -> anyhow::Result<()> {
    let card = cli.ok("admin card issue CAB2222")?;
    let card = card["text"].as_str().context("no card")?;
    let mut granted = Vec::new();
    for holder in [card, "CAB3333"] {
        let sold = cli.ok(&format!("terminal sell {holder} --qty 10 --or-less"))?;
        sold.has(json!({"paper": false}))?;
        granted.push(request(&sold)?.to_owned());
    }

    let open = cli.ok("terminal slips")?["open_sales"].take();
    open.has(json!({"0/request_id": granted[0], "1/request_id": granted[1]}))?;

    cluster.gateways[0].kill();
    let by_slip = cli.ok(&format!("settle {card} --sale {} --qty 7.5", granted[0]))?;
    by_slip.has(json!({"slip": 1, "waiting": true}))?;
    let waiting = cli.ok(&format!("terminal settle --sale {} --qty 4", granted[1]))?;
    waiting.has(json!({"slip": 2, "waiting": true}))?;
    let second = cli.ok(&format!("terminal sell {card} --qty 10 --or-less"))?;
    second.has(json!({"lines": [{"product": "petrol", "quantity": "7.5"}]}))?;
    // The pump stops a moment too late.
    cli.ok(&format!("settle --sale {} --qty 7.52", request(&second)?))?;
    cli.exits(3, &format!("terminal sell {card} --qty 10 --or-less"))?;
    cli.exits(2, "terminal sell CAB444 --qty 2.25")?;
    cli.ok("terminal sell CAB4444 --qty 2.25")?;
    ensure!(cli.ok("terminal slips")?["waiting"] == 4);

    cluster.gateways[0].start(&[])?;
    cluster.await_whole().await?;
    let report = cli.ok("terminal hand-in")?;
    ensure!(
        report["waiting"] == 0 && rows(&report["slips"]).count() == 4,
        "{report}"
    );
    for (holder, litres) in [("CAB2222", "0"), ("CAB3333", "11"), ("CAB4444", "12.75")] {
        ensure_left(cli, holder, litres)?;
    }
    Ok(())
}

/// `sell` keeps no journal, so its sales are those of another till.
fn sales_of_other_tills_are_finished(cluster: &Cluster, cli: &Cli) -> anyhow::Result<()> {
    cli.ok("sell CAB7000 --qty 10 --or-less")?;
    // Only a slip can say more than was granted.
    cli.ok("settle CAB7000 --qty 10.1")?;
    ensure_left(cli, "CAB7000", "4.9")?;
    cli.refuses("settle CAB7000 --qty=1", "no open sale")?;

    // The terminal remembers a sale that it has finished, also one that was named.
    let sold = cli.ok("sell CAB7003 --qty 10 --or-less")?;
    let named = format!("terminal settle CAB7003 --sale {} --qty 4", request(&sold)?);
    cli.ok(&named)?;
    let again = cli.ok("terminal sell CAB7003 --qty 40 --or-less --on-paper")?;
    again.has(json!({"lines/0/quantity": "11"}))?;
    cli.ok(&format!("settle --sale {} --qty 0", request(&again)?))?;

    let mut corrections = Vec::new();
    let nothing = json!([{"product": "petrol", "quantity": "0"}]);
    for (holder, lines) in [("CAB7001", nothing), ("CAB7002", json!([]))] {
        let sold = cli.ok(&format!("sell {holder} --qty 10 --or-less"))?;
        let (id, key) = (NationalId::new("PLATE", holder), cluster.sealing_key());
        let sealed = id.sealed(&key, request(&sold)?.parse()?, &cluster.env)?;
        corrections.push(json!({
            "requestId": new_request_id(&cluster.env).to_string(),
            "saleRequestId": request(&sold)?,
            "program": "fuel",
            "sealedCitizen": {"sealingKeyId": key.id(), "sealed": BASE64.encode(&sealed.sealed)},
            "lines": lines,
            "isUnsure": false,
        }));
    }
    let file = json!({"slips": [], "corrections": corrections});
    let file = saved(cluster, "slips.json", &file.to_string())?;
    for _ in 0..2 {
        let report = cli.ok(&format!("terminal hand-in --file {file}"))?;
        report.has(json!({"corrections/1/kind": "void"}))?;
    }
    ensure_left(cli, "CAB7001", "15")?;
    ensure_left(cli, "CAB7002", "15")
}

fn a_line_may_repeat_the_slip_of_a_card(cluster: &Cluster, cli: &Cli) -> anyhow::Result<()> {
    let card = cli.ok("admin card issue CAB9090")?;
    let card = card["text"].as_str().context("no card")?;
    let slip = cli.ok(&format!("terminal sell {card} --qty 6 --on-paper"))?;
    let at = local(&slip["sold_at"], "%Y-%m-%d,00:00")?;
    let list = format!("date,time,id,product,quantity\n{at},CAB9090,petrol,6\n");
    let list = saved(cluster, "by-plate.csv", &list)?;
    for cause in ["a waiting slip", "for the same person"] {
        let report = cli.exits(2, &format!("terminal upload {list}"))?;
        report.says(cause)?;
        cli.ok("terminal hand-in")?;
    }
    Ok(())
}

fn a_list_is_typed_in(cluster: &Cluster, cli: &Cli) -> anyhow::Result<()> {
    let sold = cli.ok("history CAB4444")?["purchases"][0]["sold_at"].take();
    let at = local(&sold, "%Y-%m-%d;%H:%M")?;
    let list = format!(
        "date;time;id;product;quantity\n{at};cab 5555;Petrol;3,5\n{at};CAB-5555;diesel;1 L\n"
    );
    let list = saved(cluster, "list.csv", &list)?;
    for outcome in ["SLIP_OUTCOME_ACCEPTED", "SLIP_OUTCOME_DUPLICATE"] {
        let uploaded = cli.ok(&format!("terminal upload {list}"))?;
        uploaded.has(json!({"slips/0/outcome": outcome, "slips/1/outcome": outcome}))?;
    }
    ensure_left(cli, "CAB5555", "10.5")
}

fn a_line_of_a_list_settles_an_open_sale(cluster: &Cluster, cli: &Cli) -> anyhow::Result<()> {
    let journal = Context::read(cluster.path("fuel.toml"))?.journal()?;
    let forget_uploads = || fs::remove_file(journal.with_file_name("uploaded-lines.json"));
    // These lines would seem to correct those of the last list, which may have the same minute.
    forget_uploads()?;
    let sold = cli.ok("terminal sell CAB8000 --qty 10 --or-less")?;
    let at = cli.ok("history CAB8000")?["purchases"][0]["sold_at"].take();
    let at = local(&at, "%Y-%m-%d,%H:%M")?;
    let upload = |code, options: &str, lines: &[&str]| {
        let lines = String::from_iter(lines.iter().map(|line| format!("{at},CAB8000,{line}\n")));
        let list = format!("date,time,id,product,quantity\n{lines}");
        let list = saved(cluster, "pumped.csv", &list)?;
        cli.exits(code, &format!("terminal upload {options}{list}"))
    };
    let held = upload(2, "", &["petrol,2.5", "diesel,1"])?;
    held["bad_lines"][0].says("--settle")?;
    // Only one line can settle the sale. The other one is a sale of its own.
    let lines = ["petrol,2.5", "diesel,1", "petrol,0.5"];
    let tried = upload(0, "--settle --dry-run ", &lines)?;
    ensure!(tried["lines"][0]["settles"] == request(&sold)?, "{tried}");
    ensure_left(cli, "CAB8000", "4")?;
    for options in ["--settle ", "", "--yes-for 2 ", "--settle "] {
        let uploaded = upload(0, options, &lines)?;
        uploaded.has(json!({"slips/0/request_id": request(&sold)?}))?;
        ensure_left(cli, "CAB8000", "11")?;
    }
    let shown = cli.ok("terminal slips")?;
    ensure!(
        !shown["open_sales"].to_string().contains(request(&sold)?),
        "{shown}"
    );

    // Another terminal of the site does not know what this one has uploaded.
    forget_uploads()?;
    upload(2, "", &lines)?;
    upload(2, "--settle ", &["petrol,3.5", "diesel,1", "petrol,0.5"])?;
    upload(0, "--settle ", &lines)?;
    ensure_left(cli, "CAB8000", "11")
}
