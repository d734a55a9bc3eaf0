//! A rule that ties holders to their own site, from the program file to the statement.

use anyhow::{Context as _, ensure};
use quorate_client::AdminClient;
use quorate_harness::{cluster::SITES, shelves::drained, with_cluster};
use quorate_proto::admin::{ListProgramsRequest, PutProgramRequest};
use serde_json::{Value, json};

use crate::{
    checks::{Fields as _, Text as _, soon},
    commands::Commands as _,
    station::{FUEL, Station, rows, with_station},
};

const TIME_LIMIT: std::time::Duration = std::time::Duration::from_secs(30);

/// Cars must fill up at their own station.
fn tied() -> String {
    format!("{FUEL}    own_site: {{for: [car], except_grounds: [ambulance]}}\n")
}

#[test]
fn the_clause_stays_until_a_client_that_knows_it_removes_it() {
    with_station(async |cluster, station| {
        station.with_file(0, "admin program apply --now", "fuel.yaml", &tied())?;
        let shown = || -> anyhow::Result<Value> {
            Ok(station.ok("admin program show fuel")?["supplement"]["rules"][0].clone())
        };
        let own_site =
            json!({"classes": ["car"], "except_site_types": [], "except_grounds": ["ambulance"]});
        let clause = json!({"rule": "a", "own_site": own_site});
        ensure!(shown()? == clause, "{}", shown()?);

        // A client that knows no supplements sends back what it has understood.
        let operator = cluster.operator()?;
        let method = AdminClient::list_programs;
        let listed = operator.call(ListProgramsRequest {}, method, TIME_LIMIT);
        let programs = listed.await?.programs;
        let request = PutProgramRequest {
            program: programs.into_iter().find(|it| it.id == "fuel"),
            immediate: true,
            ..PutProgramRequest::default()
        };
        let put = operator.change(request, AdminClient::put_program, TIME_LIMIT);
        let refusal = put.await.err().context("the clause was dropped")?;
        refusal.says("`own_site`")?;

        station.ok("admin program revert fuel --now")?;
        ensure!(shown()?.is_null());
        station.ok("admin program revert fuel --to 2 --now")?;
        ensure!(shown()? == clause, "{}", shown()?);
        Ok(())
    });
}

#[test]
fn a_sale_at_another_site_is_denied_and_its_slip_is_irregular() {
    with_cluster(Station::options(), async |cluster| {
        let station = Station::open_with(cluster, &tied()).await?;
        let [here, there, ..] = SITES;
        let register = format!(
            "id,class,own_site\nCAR0011,car,{here}\nCAR0012,car,{there}\nCAR0013,car,{there}\nVAN0011,van,{there}\n"
        );
        // Under another header, the column would not be read, and everybody could buy anywhere.
        station.import(2, &register.replace("own_site", "Shop code"), 5)?;
        station.exits(3, "check CAR0011 --qty 1")?;
        station.import(0, &register, 5)?;
        for lawful in [
            "CAR0011",
            "CAR0001",
            "VAN0011",
            "CAR0013 --exception ambulance",
        ] {
            station.ok(&format!("sell {lawful} --qty 1"))?;
        }
        let denied = station.exits(3, "sell CAR0012 --qty 1")?;
        denied.has(json!({"verdict/detail": "DENIAL_DETAIL_NOT_OWN_SITE"}))?;
        ensure!(!denied.to_string().contains(there), "{denied}");
        let text = station.text("check CAR0012")?;
        text.says("DENIED: this holder must buy at their own site")?;
        let text = station.text("admin history CAR0012")?;
        text.says(&format!("yes, at their own site {there}"))?;

        let upload = station.list(&[(0, "CAR0012,petrol,7"), (0, "CAR0011,petrol,3")])?;
        station.text(&upload)?.says("1 recorded as irregular")?;
        station.ensure_left("CAR0012", "13")?;
        let report = station.ok("admin report irregular")?;
        ensure!(rows(&report).count() == 1, "{report}");
        let flagged =
            json!({"site_code": here, "quantity": "7", "detail": "DENIAL_DETAIL_NOT_OWN_SITE"});
        report[0].has(flagged)?;
        drained(cluster).await?;
        let statement = station.ok("admin report sites --program fuel")?;
        let petrol =
            rows(&statement).find(|it| it["site_code"] == here && it["product"] == "petrol");
        let petrol = petrol.context("no petrol")?;
        petrol.has(json!({"sold": "14", "sold_irregular": "7"}))?;
        closing_strands_nobody_unasked(&station).await
    });
}

async fn closing_strands_nobody_unasked(station: &Station) -> anyhow::Result<()> {
    let here = SITES[0];
    let sites = "code,name,addr,type\nNEW1,Never opened,1 Example Road,01\n";
    station.import_sites(sites)?;
    station.ok("admin sites close NEW1")?;

    let close = format!("admin sites close {here}");
    let stop = station.refusal(&close)?;
    stop.says("program fuel")?.says("--strand-holders")?;
    station.ok("check CAR0011")?;
    station.ok(&format!("{close} --strand-holders"))?;
    // The gateway learns of it a moment later.
    let closed = format!("only at their own site {here}, whose status is closed");
    let history = || station.text("admin history CAR0011");
    soon(|| history()?.says(&closed).map(drop)).await?;
    station.ok(&close)?;

    let moved = format!("admin register set CAR0012 --class car --reason moved --own-site {here}");
    station.refuses(&moved, "closed")?;
    station
        .ok("admin register set CAR0011 --class van --reason rebuilt")
        .map(drop)
}
