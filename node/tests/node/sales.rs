//! Sales through the leader of a shard and through a follower.

use std::num::NonZeroU32;

use quorate_proto::command::{CommandBody, RecordSale};
use quorate_proto::encoding;
use quorate_proto::id_scheme::IdScheme;
use quorate_proto::ids::{CitizenKey, ProgramId, RequestId, ShardId, SiteCode, SiteType};
use quorate_proto::internal::{ShardCommand, refusal, shard_command, shard_reply};
use quorate_proto::outcome::Outcome;
use quorate_proto::reach::PROBE_SHARD;
use quorate_proto::sale::{Claims, Goods, SaleRequest, SaleSite};
use quorate_proto::site::Region;

use crate::cluster::{Cluster, exchange, shard_command};

const SHARD: ShardId = ShardId::new(1);

/// A sale at a site, without the buyer's claims.
pub(crate) fn sale(
    request_id: RequestId,
    citizen: CitizenKey,
    quantity: u32,
    site: SiteCode,
) -> CommandBody {
    let sale = SaleRequest {
        citizen,
        program: ProgramId::parse("mask").unwrap(),
        goods: Goods::from(NonZeroU32::new(quantity).unwrap()),
        site: SaleSite {
            code: site,
            site_type: SiteType::parse("01").unwrap(),
            region: Region::new("Seoul").unwrap(),
        },
        claims: Claims::default(),
        proxy: None,
        site_suspended: false,
        id_scheme: IdScheme::KrRrn,
        id_mismatch: false,
        terms: None,
    };
    CommandBody::RecordSale(RecordSale { request_id, sale })
}

/// A sale of one unit to the citizen at the start of the ring, who belongs to [`SHARD`].
fn one_unit(correlation: u64, request: u8) -> ShardCommand {
    let request_id = RequestId::from_bytes([request; 16]).unwrap();
    let citizen = CitizenKey::new([0; 16]);
    let command = sale(request_id, citizen, 1, SiteCode::parse("P-1").unwrap());
    let write = shard_command::Body::Write(encoding::encode(&command).into());
    shard_command(correlation, SHARD, write)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_leader_records_each_sale_once_up_to_the_limit_and_followers_refuse() {
    let cluster = Cluster::start().await;
    let leader = cluster.leader_of(SHARD).await;
    let commands = vec![
        one_unit(1, 1),
        one_unit(2, 1),
        one_unit(3, 2),
        one_unit(4, 3),
    ];
    let replies = exchange(&cluster.nodes[leader], commands).await;
    let decided = replies.into_iter().map(|reply| {
        let Some(shard_reply::Body::Write(write)) = reply.body else {
            panic!("unexpected reply: {reply:?}");
        };
        match encoding::decode("outcome", &write.outcome).unwrap() {
            Outcome::Record(record) => (record.verdict.denied.is_none(), record.repeated),
            other => panic!("unexpected outcome: {other:?}"),
        }
    });
    let expected = [(true, false), (true, true), (true, false), (false, false)];
    assert_eq!(decided.collect::<Vec<_>>(), expected);

    let follower = &cluster.nodes[(leader + 1) % 3];
    let padding = vec![7; 10_000];
    let probe = shard_command::Body::Query(padding.clone().into());
    let replies = exchange(follower, vec![shard_command(9, PROBE_SHARD, probe)]).await;
    assert!(
        matches!(&replies[0].body, Some(shard_reply::Body::Query(echo)) if echo.answer == padding),
        "any node sends a probe back"
    );

    // The follower knows the leader after its next heartbeat.
    let named_leader = cluster.retry("naming the leader", async || {
        let replies = exchange(follower, vec![one_unit(5, 4)]).await;
        let Some(shard_reply::Body::Refusal(refusal)) = &replies[0].body else {
            panic!("a follower decided: {replies:?}");
        };
        assert_eq!(refusal.kind(), refusal::Kind::NotLeader);
        (refusal.leader_node != 0).then_some(refusal.leader_node)
    });
    assert_eq!(named_leader.await, leader as u64 + 1);
    cluster.stop().await;
}
