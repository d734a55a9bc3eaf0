//! A day at a filling station, through the commands: cards, decimals, settlements, an outage, and a list on paper.

use std::{fs, path::Path};

use anyhow::{Context as _, ensure};
use data_encoding::BASE64;
use quorate_client::{AdminClient, Context, NationalId, TIME_LIMIT, new_request_id};
use quorate_harness::{
    cli::Cli,
    cluster::{Cluster, ClusterOptions},
    scheme::give_card_keys,
    shelves::drained,
    with_cluster,
};
use quorate_proto::admin::IssueCardsRequest;
use serde_json::{Value, json};

use crate::PROGRAM;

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
        let admin = Cli::new(Path::new(PROGRAM), &cluster.path("context.toml"));
        let file = cluster.path("fuel.yaml");
        fs::write(&file, FUEL)?;
        admin.run(
            0,
            &[
                "admin",
                "program",
                "apply",
                "--now",
                &file.to_string_lossy(),
            ],
        )?;
        cluster.await_whole().await?;
        let context = fs::read_to_string(cluster.path("context.toml"))?;
        let lines = context.lines().filter(|it| !it.starts_with("program = "));
        let path = cluster.path("station.toml");
        fs::write(
            &path,
            format!(
                "program = \"fuel\"\n{}",
                lines.collect::<Vec<_>>().join("\n")
            ),
        )?;
        let cli = Cli::new(Path::new(PROGRAM), &path);

        run(&cli, 0, "stock receive 1000.5")?;
        run(&cli, 0, "stock receive 500 --product diesel")?;
        online(&cli)?;
        through_an_outage(cluster, &cli).await?;
        a_list_is_typed_in(cluster, &cli)?;

        drained(cluster).await?;
        let shown = run(&cli, 0, "stock show --program fuel")?;
        let on_hand = |product: &str| {
            let mut products = shown["products"].as_array().into_iter().flatten();
            products
                .find(|it| it["product"] == product)
                .map(|it| it["decimal"]["on_hand"].clone())
        };
        // Petrol: 20 and 1 online; 7.5, 7.52, 4 and 2.25 in the outage; 3.5 on the list. Diesel: 12.345 online, 1 on the list.
        ensure!(on_hand("petrol") == Some(json!("954.73")), "{shown}");
        ensure!(on_hand("diesel") == Some(json!("486.655")), "{shown}");
        let counted = run(&cli, 0, "stock count 954.5")?;
        ensure!(counted["decimal_delta"] == "-0.23", "{counted}");
        sales_of_other_tills_are_finished(cluster, &cli)?;
        a_line_of_a_list_settles_an_open_sale(cluster, &cli)?;
        a_line_may_repeat_the_slip_of_a_card(cluster, &cli)?;
        drained(cluster).await?;
        cluster.verify().await.map(|_| ())
    });
}

/// Runs a command whose arguments have no spaces.
fn run(cli: &Cli, code: i32, line: &str) -> anyhow::Result<Value> {
    cli.run(code, &line.split(' ').collect::<Vec<_>>())
}

fn sale(sold: &Value) -> anyhow::Result<&str> {
    sold["request_id"].as_str().context("no request id")
}

fn ensure_left(cli: &Cli, holder: &str, litres: &str) -> anyhow::Result<()> {
    let output = cli.output(&["check", holder, "--qty", "0.001"])?;
    let verdict: Value = serde_json::from_slice(&output.stdout)?;
    ensure!(
        verdict["lines"][0]["remaining"] == litres,
        "not {litres}: {verdict}"
    );
    Ok(())
}

fn online(cli: &Cli) -> anyhow::Result<()> {
    let sold = run(cli, 0, "sell cab-1111 --product diesel --qty 30 --or-less")?;
    ensure!(sold["verdict"]["lines"][0]["quantity"] == "15", "{sold}");
    let settle = format!(
        "settle CAB1111 --sale {} --product diesel --qty 12.345",
        sale(&sold)?
    );
    let settled = run(cli, 0, &settle)?;
    ensure!(settled["lines"][0]["remaining"] == "2.655", "{settled}");
    run(
        cli,
        0,
        &format!("{settle} --request-id {}", sale(&settled)?),
    )?;
    let again = run(cli, 3, &settle)?;
    ensure!(
        again["refusal"] == "SETTLE_REFUSAL_ALREADY_SETTLED",
        "{again}"
    );

    run(cli, 3, "sell CAB1111 --line petrol=2 --line diesel=1")?;
    let basket = run(cli, 0, "sell CAB1111 --line petrol=2 --line diesel=0.5")?;
    run(cli, 0, &format!("void CAB1111 --sale {}", sale(&basket)?))?;
    run(cli, 0, "sell CAB1111")?;
    ensure_left(cli, "CAB1111", "1.655")?;
    run(cli, 0, "sell AMB9999 --qty 20 --exception ambulance")?;
    for wrong in [
        "sell CAB111",
        "sell CAB1111 --qty 0.0001",
        "sell CAB1111 --exception hurry",
    ] {
        run(cli, 2, wrong)?;
    }
    Ok(())
}

async fn through_an_outage(cluster: &mut Cluster, cli: &Cli) -> anyhow::Result<()> {
    let request = IssueCardsRequest {
        program: "fuel".to_owned(),
        holders: vec![NationalId::new("PLATE", "CAB2222").to_message()],
    };
    let operator = cluster.operator()?;
    let issued = operator
        .call(request, AdminClient::issue_cards, TIME_LIMIT)
        .await?;
    let card = &issued.cards.first().context("no card")?.text;
    let mut granted = Vec::new();
    for holder in [card, "CAB3333"] {
        let sold = run(
            cli,
            0,
            &format!("terminal sell {holder} --qty 10 --or-less"),
        )?;
        ensure!(sold["paper"] == false, "{sold}");
        granted.push(sale(&sold)?.to_owned());
    }

    let open = run(cli, 0, "terminal slips")?["open_sales"].take();
    ensure!(
        open[0]["request_id"] == granted[0] && open[1]["request_id"] == granted[1],
        "{open}"
    );

    cluster.gateways[0].kill();
    let by_slip = run(
        cli,
        0,
        &format!("settle {card} --sale {} --qty 7.5", granted[0]),
    )?;
    ensure!(
        by_slip["slip"] == 1 && by_slip["waiting"] == true,
        "{by_slip}"
    );
    let waiting = run(
        cli,
        0,
        &format!("terminal settle --sale {} --qty 4", granted[1]),
    )?;
    ensure!(
        waiting["slip"] == 2 && waiting["waiting"] == true,
        "{waiting}"
    );
    let second = run(cli, 0, &format!("terminal sell {card} --qty 10 --or-less"))?;
    ensure!(
        second["lines"] == json!([{"product": "petrol", "quantity": "7.5"}]),
        "{second}"
    );
    // The pump stops a moment too late.
    run(
        cli,
        0,
        &format!("settle --sale {} --qty 7.52", sale(&second)?),
    )?;
    run(cli, 3, &format!("terminal sell {card} --qty 10 --or-less"))?;
    run(cli, 2, "terminal sell CAB444 --qty 2.25")?;
    run(cli, 0, "terminal sell CAB4444 --qty 2.25")?;
    ensure!(run(cli, 0, "terminal slips")?["waiting"] == 4);

    cluster.gateways[0].start(&[])?;
    cluster.await_whole().await?;
    let report = run(cli, 0, "terminal hand-in")?;
    ensure!(
        report["waiting"] == 0 && report["slips"].as_array().map(Vec::len) == Some(4),
        "{report}"
    );
    for (holder, litres) in [("CAB2222", "0"), ("CAB3333", "11"), ("CAB4444", "12.75")] {
        ensure_left(cli, holder, litres)?;
    }
    Ok(())
}

/// `sell` keeps no journal, so its sales are those of another till.
fn sales_of_other_tills_are_finished(cluster: &Cluster, cli: &Cli) -> anyhow::Result<()> {
    run(cli, 0, "sell CAB7000 --qty 10 --or-less")?;
    // Only a slip can say more than was granted.
    run(cli, 0, "settle CAB7000 --qty 10.1")?;
    ensure_left(cli, "CAB7000", "4.9")?;
    let error = cli.error(2, &["settle", "CAB7000", "--qty=1"])?;
    ensure!(error.contains("no open sale"), "{error}");

    // The terminal remembers a sale that it has finished, also one that was named.
    let sold = run(cli, 0, "sell CAB7003 --qty 10 --or-less")?;
    let named = format!("terminal settle CAB7003 --sale {} --qty 4", sale(&sold)?);
    run(cli, 0, &named)?;
    let again = run(
        cli,
        0,
        "terminal sell CAB7003 --qty 40 --or-less --on-paper",
    )?;
    ensure!(again["lines"][0]["quantity"] == "11", "{again}");
    run(cli, 0, &format!("settle --sale {} --qty 0", sale(&again)?))?;

    let mut corrections = Vec::new();
    let nothing = json!([{"product": "petrol", "quantity": "0"}]);
    for (holder, lines) in [("CAB7001", nothing), ("CAB7002", json!([]))] {
        let sold = run(cli, 0, &format!("sell {holder} --qty 10 --or-less"))?;
        let (id, key) = (NationalId::new("PLATE", holder), cluster.sealing_key());
        let sealed = id.sealed(&key, sale(&sold)?.parse()?, &cluster.env)?;
        corrections.push(json!({
            "requestId": new_request_id(&cluster.env).to_string(),
            "saleRequestId": sale(&sold)?,
            "program": "fuel",
            "sealedCitizen": {"sealingKeyId": key.id(), "sealed": BASE64.encode(&sealed.sealed)},
            "lines": lines,
            "isUnsure": false,
        }));
    }
    let file = cluster.path("slips.json");
    fs::write(
        &file,
        json!({"slips": [], "corrections": corrections}).to_string(),
    )?;
    for _ in 0..2 {
        let report = cli.run(
            0,
            &["terminal", "hand-in", "--file", &file.to_string_lossy()],
        )?;
        ensure!(report["corrections"][1]["kind"] == "void", "{report}");
    }
    ensure_left(cli, "CAB7001", "15")?;
    ensure_left(cli, "CAB7002", "15")
}

fn a_line_may_repeat_the_slip_of_a_card(cluster: &Cluster, cli: &Cli) -> anyhow::Result<()> {
    let card = run(cli, 0, "admin card issue CAB9090")?;
    let card = card["text"].as_str().context("no card")?;
    let slip = run(cli, 0, &format!("terminal sell {card} --qty 6 --on-paper"))?;
    let sold: jiff::Timestamp = slip["sold_at"].as_str().context("no time")?.parse()?;
    let at = sold
        .in_tz("Asia/Seoul")?
        .strftime("%Y-%m-%d,00:00")
        .to_string();
    let list = cluster.path("by-plate.csv");
    fs::write(
        &list,
        format!("date,time,id,product,quantity\n{at},CAB9090,petrol,6\n"),
    )?;
    for cause in ["a waiting slip", "for the same person"] {
        let report = cli.run(2, &["terminal", "upload", &list.to_string_lossy()])?;
        ensure!(report.to_string().contains(cause), "{report}");
        run(cli, 0, "terminal hand-in")?;
    }
    Ok(())
}

fn a_list_is_typed_in(cluster: &Cluster, cli: &Cli) -> anyhow::Result<()> {
    let sold = run(cli, 0, "history CAB4444")?["purchases"][0]["sold_at"].take();
    let sold: jiff::Timestamp = sold.as_str().context("no time")?.parse()?;
    let at = sold
        .in_tz("Asia/Seoul")?
        .strftime("%Y-%m-%d;%H:%M")
        .to_string();
    let list = cluster.path("list.csv");
    fs::write(
        &list,
        format!(
            "date;time;id;product;quantity\n{at};cab 5555;Petrol;3,5\n{at};CAB-5555;diesel;1 L\n"
        ),
    )?;
    for outcome in ["SLIP_OUTCOME_ACCEPTED", "SLIP_OUTCOME_DUPLICATE"] {
        let uploaded = cli.run(0, &["terminal", "upload", &list.to_string_lossy()])?;
        ensure!(
            [0, 1]
                .iter()
                .all(|line| uploaded["slips"][line]["outcome"] == outcome),
            "{uploaded}"
        );
    }
    ensure_left(cli, "CAB5555", "10.5")
}

fn a_line_of_a_list_settles_an_open_sale(cluster: &Cluster, cli: &Cli) -> anyhow::Result<()> {
    let journal = Context::read(cluster.path("station.toml"))?.journal()?;
    let forget_uploads = || fs::remove_file(journal.with_file_name("uploaded-lines.json"));
    // These lines would seem to correct those of the last list, which may have the same minute.
    forget_uploads()?;
    let sold = run(cli, 0, "terminal sell CAB8000 --qty 10 --or-less")?;
    let at = run(cli, 0, "history CAB8000")?["purchases"][0]["sold_at"].take();
    let at: jiff::Timestamp = at.as_str().context("no time")?.parse()?;
    let at = at
        .in_tz("Asia/Seoul")?
        .strftime("%Y-%m-%d,%H:%M")
        .to_string();
    let list = cluster.path("pumped.csv");
    let upload = |code, options: &str, lines: &[&str]| {
        let lines: Vec<_> = lines
            .iter()
            .map(|it| format!("{at},CAB8000,{it}\n"))
            .collect();
        fs::write(
            &list,
            format!("date,time,id,product,quantity\n{}", lines.concat()),
        )?;
        run(
            cli,
            code,
            &format!("terminal upload {options}{}", list.display()),
        )
    };
    let held = upload(2, "", &["petrol,2.5", "diesel,1"])?;
    ensure!(
        held["bad_lines"][0].to_string().contains("--settle"),
        "{held}"
    );
    // Only one line can settle the sale. The other one is a sale of its own.
    let lines = ["petrol,2.5", "diesel,1", "petrol,0.5"];
    let tried = upload(0, "--settle --dry-run ", &lines)?;
    ensure!(tried["lines"][0]["settles"] == sale(&sold)?, "{tried}");
    ensure_left(cli, "CAB8000", "4")?;
    for options in ["--settle ", "", "--yes-for 2 ", "--settle "] {
        let uploaded = upload(0, options, &lines)?;
        ensure!(
            uploaded["slips"][0]["request_id"] == sale(&sold)?,
            "{uploaded}"
        );
        ensure_left(cli, "CAB8000", "11")?;
    }
    let shown = run(cli, 0, "terminal slips")?;
    ensure!(
        !shown["open_sales"].to_string().contains(sale(&sold)?),
        "{shown}"
    );

    // Another terminal of the site does not know what this one has uploaded.
    forget_uploads()?;
    upload(2, "", &lines)?;
    upload(2, "--settle ", &["petrol,3.5", "diesel,1", "petrol,0.5"])?;
    upload(0, "--settle ", &lines)?;
    ensure_left(cli, "CAB8000", "11")
}
