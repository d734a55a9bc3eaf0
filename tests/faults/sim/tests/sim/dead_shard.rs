//! A shard without a majority does not stop the stock of sites in other shards.

use std::time::Duration;

use quorate_proto::command::CommandBody;
use quorate_proto::encoding;
use quorate_proto::ids::{ShardId, SiteCode, SiteKey, SiteType};
use quorate_proto::internal::{shard_command, shard_reply};
use quorate_proto::query::{Answer, Query, StockAnswer};
use quorate_proto::ring::even_split;
use quorate_proto::site::{Region, SiteProfile};
use quorate_sim::point_of_sale::site_code;

use crate::cluster::*;
use crate::unknown_entry::add_unknown_entry;

const SHARDS: u32 = 2;
/// The shard of all citizens here.
const SOURCE: ShardId = ShardId::new(1);
const DEAD: ShardId = ShardId::new(2);

/// More than the outbox relay of a shard keeps in memory.
const SALES_IN_DEAD_SHARD: u64 = 9_000;
const SALES: u64 = 100;

fn site_in(shard: ShardId) -> SiteCode {
    let range = even_split(SHARDS)[shard.get() as usize - 1];
    let owns = |code: &SiteCode| range.contains(SiteKey::of(code).position());
    (0..).map(site_code).find(owns).unwrap()
}

/// Units sold at a site of [`SOURCE`], according to its stock.
fn sold(cluster: &mut Cluster, nodes: &Nodes, site_code: SiteCode) -> u64 {
    let query = encoding::encode(&Query::Stock { site_code });
    let query = shard_command::Body::Query(query.into());
    match &ask(cluster, nodes, &[query])[..] {
        [shard_reply::Body::Query(reply)] => {
            let answer: Answer = encoding::decode("answer", &reply.answer).unwrap();
            let site = StockAnswer::try_from(answer).unwrap().site.unwrap();
            site.products.first().map_or(0, |(_, stock)| stock.sold)
        }
        other => panic!("unexpected answer: {other:?}"),
    }
}

#[test]
fn a_shard_without_a_majority_does_not_stop_the_stock_of_others() {
    let (mut cluster, nodes) = Cluster::running(SHARDS);
    put_program(&mut cluster, &nodes);
    let (nodes, _) = add_unknown_entry(&mut cluster, nodes, DEAD);
    assert!(leader(&nodes, DEAD).is_none());

    let site = site_in(SOURCE);
    let profile = SiteProfile {
        code: site,
        name: "Pharmacy".to_owned(),
        address: "1 Example-ro".to_owned(),
        site_type: SiteType::PHARMACY,
        region: Region::new("Seoul").unwrap(),
        coordinates: None,
    };
    submit(&mut cluster, &nodes, &CommandBody::PutSites(vec![profile]));
    let last = SALES_IN_DEAD_SHARD + SALES;
    sell(&mut cluster, &nodes, 0..SALES_IN_DEAD_SHARD, site_in(DEAD));
    sell(&mut cluster, &nodes, SALES_IN_DEAD_SHARD..last, site);

    let deadline = cluster.executor.now() + Duration::from_secs(30);
    while sold(&mut cluster, &nodes, site) < SALES {
        assert!(
            cluster.executor.now() < deadline,
            "the sales are not in the site's stock"
        );
    }
    assert_eq!(sold(&mut cluster, &nodes, site), SALES);
}
