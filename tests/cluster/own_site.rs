//! A rule that ties holders to their own site, from the program file to the statement.

use anyhow::{Context as _, ensure};
use quorate_client::AdminClient;
use quorate_harness::{cluster::Cluster, with_cluster};
use quorate_proto::admin::{ListProgramsRequest, PutProgramRequest};
use serde_json::{Value, json};

use crate::station::{FUEL, Station};

const TIME_LIMIT: std::time::Duration = std::time::Duration::from_secs(30);

/// Cars must fill up at their own station.
async fn tied(cluster: &Cluster) -> anyhow::Result<Station> {
    let station = Station::open(cluster).await?;
    let text = format!("{FUEL}    own_site: {{for: [car], except_grounds: [ambulance]}}\n");
    station.with_file(0, "admin program apply --now", "fuel.yaml", &text)?;
    Ok(station)
}

#[test]
fn the_clause_stays_until_a_client_that_knows_it_removes_it() {
    with_cluster(Station::options(), async |cluster| {
        let station = tied(cluster).await?;
        let shown = || -> anyhow::Result<Value> {
            Ok(station.run(0, "admin program show fuel")?["supplement"]["rules"][0].clone())
        };
        let own_site =
            json!({"classes": ["car"], "except_site_types": [], "except_grounds": ["ambulance"]});
        let clause = json!({"rule": "a", "own_site": own_site});
        ensure!(shown()? == clause, "{}", shown()?);

        // A client of an earlier release sends back what it has understood.
        let operator = cluster.operator()?;
        let listed = operator.call(
            ListProgramsRequest {},
            AdminClient::list_programs,
            TIME_LIMIT,
        );
        let request = PutProgramRequest {
            program: listed
                .await?
                .programs
                .into_iter()
                .find(|it| it.id == "fuel"),
            expected_version: 0,
            immediate: true,
        };
        let put = operator.change(request, AdminClient::put_program, TIME_LIMIT);
        let refusal = put.await.err().context("the clause was dropped")?;
        ensure!(refusal.to_string().contains("`own_site`"), "{refusal}");

        station.run(0, "admin program revert fuel --now")?;
        ensure!(shown()?.is_null());
        station.run(0, "admin program revert fuel --now")?;
        ensure!(shown()? == clause, "{}", shown()?);
        Ok(())
    });
}
