//! The site feed sends all sites first, then every change.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use quorate_proto::command::CommandBody;
use quorate_proto::encoding;
use quorate_proto::ids::{DeviceId, ProductId, RequestId, ShardId, SiteCode};
use quorate_proto::internal::cluster_client::ClusterClient;
use quorate_proto::internal::{SiteFrame, WatchSitesRequest};
use quorate_proto::outcome::StockOutcome;
use quorate_proto::site::SiteState;
use quorate_proto::stock::{StockChange, StockChangeKind};
use tonic::{Code, Status, Streaming};

use crate::cluster::{CLUSTER_ID, Cluster, SHARDS, TestNode, site_position};

/// Several times the longest pause between two frames.
const SILENCE: Duration = Duration::from_secs(4);

/// A gateway's copy of the sites.
#[derive(Default)]
struct Sites {
    sites: BTreeMap<SiteCode, SiteState>,
    /// Shards of which a complete snapshot was received.
    complete: BTreeSet<u32>,
}

impl Sites {
    fn apply(&mut self, frame: &SiteFrame) {
        assert!(frame.clock_ms > 0 && frame.term > 0, "{frame:?}");
        for bytes in &frame.sites {
            let site: SiteState = encoding::decode("site", bytes).unwrap();
            self.sites.insert(site.profile.code, site);
        }
        if frame.snapshot_end {
            self.complete.insert(frame.shard);
        }
    }

    /// Applies frames until `done` returns true.
    async fn follow(
        &mut self,
        cluster: &Cluster,
        frames: &mut Streaming<SiteFrame>,
        done: impl Fn(&Self) -> bool,
    ) {
        let follow = async || {
            while !done(self) {
                self.apply(&frames.message().await.unwrap().unwrap());
            }
            Some(())
        };
        cluster.retry("following the sites", follow).await;
    }
}

async fn watch(node: &TestNode, cluster_id: &str) -> Result<Streaming<SiteFrame>, Status> {
    let request = WatchSitesRequest {
        cluster_id: cluster_id.to_owned(),
        stock_can_wait: true,
    };
    let mut client = ClusterClient::new(node.channel.clone());
    Ok(client.watch_sites(request).await?.into_inner())
}

fn change(site_code: SiteCode, id: u8, kind: StockChangeKind) -> CommandBody {
    CommandBody::ChangeStock {
        site_code,
        change: StockChange {
            request_id: RequestId::from_bytes([id; 16]).unwrap(),
            kind,
            at_ms: 0,
            device_id: Some(DeviceId::parse("till-1").unwrap()),
        },
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_gateway_receives_all_sites_and_then_every_change() {
    let cluster = Cluster::start().await;
    let codes = (0..40).map(|number| SiteCode::parse(&format!("P-{number}")).unwrap());
    let codes: Vec<SiteCode> = codes.collect();
    for code in &codes {
        cluster.put_site(*code).await;
    }
    let leader = &cluster.nodes[cluster.leader_of(ShardId::new(1)).await];
    let refused = watch(leader, "other").await.unwrap_err();
    assert_eq!(refused.code(), Code::FailedPrecondition);

    let mut frames = watch(leader, CLUSTER_ID).await.unwrap();
    let mut received = Sites::default();
    let is_complete = |sites: &Sites| sites.complete.contains(&1);
    received.follow(&cluster, &mut frames, is_complete).await;
    let code = *received.sites.keys().next().expect("shard 1 has sites");
    assert!(received.sites.len() <= codes.len());

    let position = site_position(code);
    let product = ProductId::parse("kf-mask").unwrap();
    let goods = change(code, 1, StockChangeKind::Received(product, 250));
    for expected_repeat in [false, true] {
        let outcome = cluster.write(position, &goods).await;
        let StockOutcome::Changed {
            stock: Some((_, stock)),
            repeated,
        } = StockOutcome::try_from(outcome).unwrap()
        else {
            panic!("the stock did not change");
        };
        assert_eq!((stock.on_hand(), repeated), (250, expected_repeat));
    }
    let notice = StockChangeKind::Notice("tickets from 08:30".to_owned());
    cluster.write(position, &change(code, 2, notice)).await;
    let suspend = CommandBody::SuspendSite {
        site_code: code,
        suspended: true,
        closed: false,
    };
    cluster.write(position, &suspend).await;
    let has_changes = |sites: &Sites| {
        let site = &sites.sites[&code];
        let stock = site.products.first();
        site.suspended
            && site.notice == "tickets from 08:30"
            && stock.is_some_and(|(id, stock)| *id == product && stock.on_hand() == 250)
    };
    received.follow(&cluster, &mut frames, has_changes).await;

    let heartbeat = frames.message().await.unwrap().unwrap();
    assert!(heartbeat.sites.is_empty() && !heartbeat.snapshot_start);

    // Each shard's leader sends its sites, so all nodes together send all of them.
    let mut all = Sites::default();
    for shard in 1..=SHARDS {
        let leader = cluster.leader_of(ShardId::new(shard)).await;
        let mut frames = watch(&cluster.nodes[leader], CLUSTER_ID).await.unwrap();
        let is_complete = |sites: &Sites| sites.complete.contains(&shard);
        all.follow(&cluster, &mut frames, is_complete).await;
    }
    assert_eq!(all.sites.len(), codes.len());
    assert!(
        all.sites[&code].suspended,
        "snapshots include earlier changes"
    );
    cluster.stop().await;
}

/// Gateways refuse revoked devices by this feed. A leader that cannot know whether there is a newer one must not let them
/// believe that their sites are current.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_without_a_majority_falls_silent() {
    let mut cluster = Cluster::start().await;
    let leader = cluster.leader_of(ShardId::new(1)).await;
    let mut frames = watch(&cluster.nodes[leader], CLUSTER_ID).await.unwrap();
    let is_complete = |sites: &Sites| sites.complete.contains(&1);
    let mut received = Sites::default();
    received.follow(&cluster, &mut frames, is_complete).await;
    // Without changes there are heartbeats.
    frames.message().await.unwrap().unwrap();

    for node in (0..cluster.nodes.len()).filter(|node| *node != leader) {
        cluster.stop_node(node);
    }
    let is_silent = async || {
        let next = cluster.env.timeout(SILENCE, frames.message());
        next.await.is_err().then_some(())
    };
    cluster.retry("waiting for silence", is_silent).await;
    cluster.stop().await;
}
