//! A short form of `make storm`: post offices send more than can be served while pharmacies sell. Only what does not depend
//! on the speed of the machine is checked.

use std::{sync::Arc, time::Duration};

use anyhow::ensure;
use futures_util::future::join;
use quorate_harness::{
    cluster::{Cluster, ClusterOptions},
    judge::judge,
    recorder::Recorder,
    with_cluster,
};
use quorate_proto::ids::SiteType;
use quorate_storm::{
    crowd::{Crowd, Manner, People},
    seen::VisitEnd,
    tills::{Till, add_sites},
};

use crate::PROGRAM;

const SITES: usize = 20;
const TILLS: usize = 100;
/// Customers a second. Two thousand post office customers in half a second are more than the gateway admits at first.
const POST_OFFICES: f64 = 4000.0;
const PHARMACIES: f64 = 100.0;
const TIME: Duration = Duration::from_millis(500);
/// Nobody gives up on a slow machine.
const PATIENCE: Duration = Duration::from_secs(25);

#[test]
fn pharmacies_sell_while_post_offices_send_too_much() {
    with_cluster(ClusterOptions::new(PROGRAM), async |cluster| {
        let recorder = Arc::new(Recorder::new(cluster, PATIENCE));
        let people = Arc::new(People::default());
        let crowd = async |name, site_type| {
            let tills = tills(cluster, name, site_type).await?;
            let (people, recorder) = (people.clone(), Some(recorder.clone()));
            let env = cluster.env.clone();
            let manner = Manner::Waits(PATIENCE);
            anyhow::Ok(Crowd::new(name, tills, manner, people, recorder, env))
        };
        let pharmacies = crowd("pharmacies", SiteType::PHARMACY).await?;
        let post_offices = crowd("post-offices", SiteType::POST_OFFICE).await?;
        join(
            post_offices.arrive(POST_OFFICES, Duration::ZERO, TIME),
            pharmacies.arrive(PHARMACIES, Duration::ZERO, TIME),
        )
        .await;
        pharmacies.gone().await?;
        post_offices.gone().await?;

        let visits = pharmacies.take().visits;
        ensure!(!visits.is_empty(), "nobody came");
        for visit in &visits {
            ensure!(
                visit.end == VisitEnd::Sold,
                "a pharmacy was not served: {visit:?}"
            );
        }
        let visits = post_offices.take().visits;
        let unknown = visits.iter().filter(|visit| visit.end == VisitEnd::Unknown);
        ensure!(
            unknown.count() == 0,
            "load alone must leave no outcome unknown"
        );

        recorder.list_everybody(&cluster.terminal(0)?).await?;
        let report = judge(cluster, &recorder.take(), true).await?;
        println!("{report}");
        ensure!(report.grants as u64 == people.granted(), "{report}");
        Ok(())
    });
}

async fn tills(cluster: &Cluster, name: &str, site_type: SiteType) -> anyhow::Result<Vec<Till>> {
    let devices = add_sites(cluster, site_type, name, SITES).await?;
    let connections = (0..4).map(|number| cluster.connection(number));
    let connections: Vec<_> = connections.collect::<anyhow::Result<_>>()?;
    Till::open(&devices, &connections, TILLS, &cluster.env).await
}
