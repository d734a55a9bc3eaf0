//! A short form of `make storm`: post offices send more than can be served while pharmacies sell.
//!
//! The nodes are frozen while the customers arrive, so that the gateway is overloaded however fast the machine is. `make
//! storm-mutant` shows that this test fails without admission control.

use std::{sync::atomic::Ordering::Relaxed, time::Duration};

use anyhow::{Context as _, ensure};
use futures_util::future::join;
use quorate_harness::{
    cluster::ClusterOptions,
    crowd::{Crowd, End, Manner, People, Seen, Tills},
    judge::judge,
    recorder::Recorder,
    with_cluster,
};
use quorate_proto::ids::SiteType;

use crate::PROGRAM;

/// Customers a second: 2,800 in all. That is twice as many as the gateway admits while they wait, and too few for its fixed
/// limits on open calls, which also reject.
const POST_OFFICES: f64 = 28_000.0;
/// 50 in all, which is less than their share.
const PHARMACIES: f64 = 500.0;
const TIME: Duration = Duration::from_millis(100);
/// Nobody gives up on a slow machine.
const PATIENCE: Duration = Duration::from_secs(120);
/// Shorter than the longest deadline of a call, so that no call ends while the nodes are frozen.
const FROZEN_MAX: Duration = Duration::from_secs(20);
const POLL_INTERVAL: Duration = Duration::from_millis(10);

#[test]
fn pharmacies_sell_while_post_offices_send_too_much() {
    #[expect(clippy::disallowed_methods, reason = "`make storm-mutant` sets it")]
    let program = std::env::var("QUORATE_STORM_PROGRAM").unwrap_or_else(|_| PROGRAM.to_owned());
    with_cluster(ClusterOptions::new(&program), async |cluster| {
        let people = People::new(Recorder::new(cluster, PATIENCE), u64::MAX, 1);
        let crowd = async |name, site_type| {
            let tills = Tills {
                name,
                site_type,
                sites: 20,
                devices: 20,
                terminals: 100,
                connections: 12,
            };
            Crowd::open(cluster, tills, Manner::Waits(PATIENCE), &people).await
        };
        let pharmacies = crowd("pharmacies", SiteType::PHARMACY).await?;
        let post_offices = crowd("post-offices", SiteType::POST_OFFICE).await?;
        for node in &cluster.nodes {
            node.freeze()?;
            node.frozen(&cluster.env, FROZEN_MAX).await?;
        }
        join(
            post_offices.arrive(POST_OFFICES, Duration::ZERO, TIME),
            pharmacies.arrive(PHARMACIES, Duration::ZERO, TIME),
        )
        .await;
        let rejected = async {
            while rejections(&post_offices.seen.lock()) == 0 {
                cluster.env.sleep(POLL_INTERVAL).await;
            }
        };
        let rejected = cluster.env.timeout(FROZEN_MAX, rejected).await;
        rejected.context("no call was rejected, although none can be served")?;
        for node in &cluster.nodes {
            node.thaw()?;
        }
        let (at_pharmacies, at_post_offices) =
            (pharmacies.gone().await?, post_offices.gone().await?);

        println!("{} calls were rejected", rejections(&at_post_offices));
        let rejected = rejections(&at_pharmacies);
        ensure!(
            rejected == 0,
            "{rejected} calls of pharmacies were rejected"
        );
        // A customer whose call was rejected is served later.
        for seen in [at_pharmacies, at_post_offices] {
            ensure!(!seen.visits.is_empty(), "nobody came");
            for visit in seen.visits {
                ensure!(visit.end == End::Answered, "not served: {visit:?}");
            }
        }

        let recorder = &people.recorder;
        recorder.list_everybody(&cluster.terminal(0)?).await?;
        let report = judge(cluster, &recorder.take(), true).await?;
        println!("{report}");
        ensure!(
            report.grants as u64 == people.granted.load(Relaxed),
            "{report}"
        );
        Ok(())
    });
}

fn rejections(seen: &Seen) -> usize {
    let calls = seen.calls.iter();
    calls.filter(|call| call.end == End::Rejected).count()
}
