//! A leader hands its shard over while the followers still hear from it.

use std::sync::Arc;
use std::time::Duration;

use quorate_node::seams::RunningNode;
use quorate_proto::command::CommandBody;
use quorate_proto::encoding;
use quorate_proto::ids::NodeId;
use quorate_proto::internal::{shard_command, shard_reply};
use quorate_proto::operation::OperationKind;
use quorate_proto::query::{Answer, PageRequest, Query};
use quorate_sim::faults::start_of;
use quorate_sim::point_of_sale::{program, site_code};

use crate::cluster::*;
use crate::support::*;

fn term(node: &RunningNode) -> u64 {
    node.observe(SHARD).unwrap().term
}

/// Lets a node hand over what it leads, and lead nothing from then on. It keeps running.
fn drain(cluster: &Cluster, node: &Arc<RunningNode>) {
    let node = Arc::clone(node);
    let env = cluster.env();
    env.spawn("drain", async move { node.drain().await });
}

fn read(cluster: &mut Cluster, nodes: &Nodes, query: &Query) -> Answer {
    let query = shard_command::Body::Query(encoding::encode(query).into());
    match &ask(cluster, nodes, &[query])[..] {
        [shard_reply::Body::Query(reply)] => encoding::decode("answer", &reply.answer).unwrap(),
        other => panic!("unexpected answer: {other:?}"),
    }
}

/// A follower refuses other candidates for 650 ms after a heartbeat, of which up to 200 ms have passed.
#[test]
fn a_successor_is_elected_without_waiting_for_a_timeout() {
    let (mut cluster, nodes) = Cluster::running(1);
    let old = leader_index(&nodes, SHARD);
    let before = term(&nodes[old]);
    drain(&cluster, &nodes[old]);
    cluster.run(Duration::from_millis(200));
    assert!(!nodes[old].observe(SHARD).unwrap().leads);
    assert_eq!(leader(&nodes, SHARD).map(|it| term(it)), Some(before + 1));
}

#[test]
fn denied_checks_are_logged_before_a_handover() {
    let (mut cluster, nodes) = Cluster::running(1);
    put_program(&mut cluster, &nodes);
    let CommandBody::RecordSale(mut command) = sale(1, site_code(0)) else {
        panic!("not a sale");
    };
    command.sale.site_suspended = true;
    let answer = read(&mut cluster, &nodes, &Query::Check(command.sale));
    assert!(
        matches!(&answer, Answer::Check(verdict) if verdict.denied.is_some()),
        "{answer:?}"
    );

    let old = leader_index(&nodes, SHARD);
    drain(&cluster, &nodes[old]);
    cluster.run(Duration::from_secs(1));
    assert_ne!(leader_index(&nodes, SHARD), old);

    let daily = Query::Daily {
        program: program(),
        first_date: 0,
        last_date: 99_991_231,
        page: PageRequest {
            after: Vec::new(),
            rows_max: 10,
        },
    };
    let Answer::Daily(days) = read(&mut cluster, &nodes, &daily) else {
        panic!("not a daily report");
    };
    let counted: Vec<_> = days.rows.iter().map(|it| it.1.denied_checks).collect();
    assert_eq!(counted, [Some(1)]);
}

#[test]
fn a_leader_is_elected_again_if_no_other_replica_may_take_over() {
    let (mut cluster, nodes) = Cluster::running(1);
    let old = leader_index(&nodes, SHARD);
    for other in [(old + 1) % 3, (old + 2) % 3] {
        drain(&cluster, &nodes[other]);
        cluster.run(Duration::from_secs(2));
    }
    let before = term(&nodes[old]);

    let to = NodeId::new((old as u64 + 1) % 3 + 1);
    let transfer = start_of(OperationKind::TransferLeader { shard: SHARD, to });
    let node = Arc::clone(&nodes[old]);
    let env = cluster.env();
    env.spawn("operator", async move {
        assert_eq!(node.change_setting(transfer).await.unwrap().refused, None);
    });
    cluster.run(Duration::from_secs(3));
    assert!(leads(&nodes[old], SHARD));
    assert_eq!(term(&nodes[old]), before + 1);
}
