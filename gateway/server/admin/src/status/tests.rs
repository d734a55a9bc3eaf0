#![allow(clippy::unwrap_used, reason = "tests")]

use quorate_gateway_view::fixtures::{program, view_with_programs};

use super::*;
use quorate_proto::{
    admin::LinkStatus,
    cluster::AbsentReplica,
    ids::FoundingId,
    internal::{CertificateReport, ClockReport},
};

/// Every node runs a replica of the system shard and of two shards; node 1 leads them all.
pub(super) fn healthy() -> Reports {
    let report = |node: u64| {
        let replica = |shard| ReplicaReport {
            shard,
            replica_id: node,
            term: 4,
            is_leader: node == 1,
            is_voter: true,
            last_index: 100,
            outbox_pending: 7,
            outbox_lag_ms: 30,
            applied_index: 100 - node,
            failure: String::new(),
            program_versions: [("mask".to_owned(), 2)].into(),
            ..ReplicaReport::default()
        };
        StatusResponse {
            node_id: node,
            memory_bytes: 10,
            written_bytes: 20,
            replicas: (0..=2).map(replica).collect(),
            ..StatusResponse::default()
        }
    };
    (1..=3)
        .map(|node| (NodeId(node), Ok(report(node))))
        .collect()
}

pub(super) fn replica(reports: &mut Reports, node: u64, shard: u32) -> &mut ReplicaReport {
    let report = reports.get_mut(&NodeId(node)).unwrap().as_mut().unwrap();
    let mut replicas = report.replicas.iter_mut();
    replicas.find(|replica| replica.shard == shard).unwrap()
}

fn status(reports: &Reports) -> GetStatusResponse {
    let program = program("mask", "UTC", &["mask"]).with_version(2);
    assemble(
        &view_with_programs(7, "demo", 2, vec![program]),
        reports,
        &Gateways::default(),
    )
}

#[test]
fn a_healthy_cluster_is_ok() {
    let status = status(&healthy());
    assert_eq!(status.health(), Health::Ok);
    assert_eq!((status.view_version, status.nodes.len()), (7, 3));
    let leaders: Vec<u32> = status.nodes.iter().map(|node| node.leaders).collect();
    assert_eq!(leaders, [3, 0, 0]);
    assert_eq!(status.nodes[1].address, "127.0.0.1:2");
    let shards: Vec<u32> = status.shards.iter().map(|shard| shard.shard).collect();
    assert_eq!(shards, [0, 1, 2]);
    let shard = &status.shards[2];
    assert_eq!((shard.leader_node, shard.term), (1, 4));
    let lags: Vec<u64> = shard.replicas.iter().map(|replica| replica.lag).collect();
    assert_eq!(lags, [1, 2, 3]);
    let program = &status.programs[0];
    assert_eq!((program.shards_current, program.shards_total), (2, 2));
}

#[test]
fn a_shard_that_cannot_spare_a_node_is_not_ok() {
    let mut reports = healthy();
    replica(&mut reports, 3, 2).is_voter = false;
    assert_eq!(status(&reports).health(), Health::Bad);
}

#[test]
fn a_shard_with_another_version_of_a_program_is_not_current() {
    for version in [1, 3, 1 << 40] {
        let mut reports = healthy();
        let versions = &mut replica(&mut reports, 1, 2).program_versions;
        versions.insert("mask".to_owned(), version);
        let program = &status(&reports).programs[0];
        assert_eq!((program.shards_current, program.shards_total), (1, 2));
    }
}

#[test]
fn nodes_that_do_not_answer_are_unknown() {
    let mut reports = healthy();
    reports.insert(NodeId(3), Err(NodeCallError::TimedOut));
    let status_of_follower_lost = status(&reports);
    assert_eq!(status_of_follower_lost.health(), Health::Unknown);
    assert_eq!(status_of_follower_lost.nodes[2].health(), Health::Unknown);
    assert_eq!(status_of_follower_lost.nodes[2].replicas, 3);
    let shard = &status_of_follower_lost.shards[1];
    assert_eq!(shard.health(), Health::Unknown);
    assert!(shard.detail.starts_with("has a leader"), "{}", shard.detail);
    assert_eq!(shard.replicas[2].health(), Health::Unknown);
    assert!(status_of_follower_lost.shards_without_leader.is_empty());
}

#[test]
fn a_lost_majority_is_bad_unless_no_node_answers() {
    let mut reports = healthy();
    let expected = [
        (Health::Unknown, "2 of 2 shards cannot sell; the system"),
        (Health::Bad, "2 of 2 shards cannot sell; the system"),
        (Health::Unknown, "no node answers this gateway"),
    ];
    for (node, (health, detail)) in (1..).zip(expected) {
        reports.insert(NodeId(node), Err(NodeCallError::NotListening));
        let status = status(&reports);
        assert_eq!(
            (status.health(), status.shards[1].health()),
            (health, health)
        );
        assert_eq!(status.shards_without_leader, [0, 1, 2]);
        assert!(status.detail.starts_with(detail), "{}", status.detail);
    }
}

/// Lets a node report its link to another.
pub(super) fn link(reports: &mut Reports, node: u64, node_id: u64, up: bool, round_trip_ms: u64) {
    report(reports, node).links.push(LinkStatus {
        node_id,
        up,
        round_trip_us: 1000 * round_trip_ms,
    });
}

#[test]
fn a_shard_is_bad_while_two_followers_cannot_reach_each_other_or_one_is_behind() {
    let mut reports = healthy();
    link(&mut reports, 3, 2, false, 0);
    let cut = status(&reports);
    assert_eq!(cut.health(), Health::Bad);
    assert!(cut.shards[1].detail.contains("node 2 and node 3"));
    assert!(cut.shards_without_leader.is_empty());

    let mut reports = healthy();
    replica(&mut reports, 1, 2).nodes_behind = vec![3];
    let behind = status(&reports);
    let healths: Vec<_> = behind.shards.iter().map(ShardStatus::health).collect();
    assert_eq!(healths, [Health::Ok, Health::Ok, Health::Bad]);
    assert_eq!(behind.shards[2].replicas[2].health(), Health::Bad);
}

#[test]
fn a_gateway_that_is_cut_off_calls_no_shard_lost() {
    let mut reports = healthy();
    for node in [1, 2] {
        reports.insert(NodeId(node), Err(NodeCallError::TimedOut));
    }
    let status = status(&reports);
    assert!(status.gateway_cut_off);
    assert_eq!(status.health(), Health::Unknown);
    assert_eq!(status.detail, "this gateway is cut off from most nodes");
}

#[test]
fn a_leader_that_only_this_gateway_misses_still_leads() {
    let mut reports = healthy();
    reports.insert(NodeId(1), Err(NodeCallError::NotConnected));
    link(&mut reports, 2, 1, true, 1);
    let follower = replica(&mut reports, 2, 2);
    (follower.is_led, follower.leader_node) = (true, 1);
    let status = status(&reports);
    assert_eq!(status.shards_without_leader, [0, 1]);
    assert_eq!(status.shards[2].leader_node, 1);
}

pub(super) fn report(reports: &mut Reports, node: u64) -> &mut StatusResponse {
    reports.get_mut(&NodeId(node)).unwrap().as_mut().unwrap()
}

#[test]
fn a_nearly_full_disk_makes_its_node_and_the_cluster_bad() {
    let mut reports = healthy();
    report(&mut reports, 2).faults = vec!["the disk is nearly full".to_owned()];
    report(&mut reports, 2).disk_free_bytes = 5;
    let status = status(&reports);
    let node = &status.nodes[1];
    assert_eq!((node.health(), node.disk_free_bytes), (Health::Bad, 5));
    assert_eq!(status.health(), Health::Bad);
    assert_eq!(status.detail, "node 2: the disk is nearly full");
    assert_eq!(status.shards[1].health(), Health::Ok);
}

#[test]
fn a_disk_that_hangs_counts_for_no_majority() {
    let with_hung = |nodes: &[u64]| {
        let mut reports = healthy();
        for node in nodes {
            report(&mut reports, *node).disk_hangs = true;
        }
        status(&reports)
    };
    let one = with_hung(&[3]);
    assert_eq!(one.shards[1].health(), Health::Bad);
    assert_eq!(one.shards[1].replicas[2].detail, "the disk hangs");
    assert!(one.shards_without_leader.is_empty());
    assert_eq!(with_hung(&[1]).shards_without_leader, [0, 1, 2]);
    let two = with_hung(&[2, 3]);
    assert_eq!(two.shards_without_leader, [0, 1, 2]);
    assert!(two.shards[1].detail.starts_with("has no majority"));
}

#[test]
fn what_the_cluster_knows_about_a_node_is_shown() {
    let mut view = view_with_programs(7, "demo", 2, Vec::new()).view().clone();
    view.founding = Some(FoundingId(0xab));
    view.unresponsive = vec![NodeId(2)];
    view.absent = vec![AbsentReplica {
        shard: ShardId(2),
        replica: ReplicaId(3),
        node: NodeId(3),
        disk: 9,
    }];
    let mut reports = healthy();
    report(&mut reports, 3).replicas.pop();
    let status = assemble(
        &ShardMap::new(&view).unwrap(),
        &reports,
        &Gateways::default(),
    );
    assert_eq!(status.founding, "00000000000000ab");
    assert_eq!(status.nodes[1].health(), Health::Bad);
    assert!(status.nodes[1].detail.contains("unresponsive"));
    assert!(status.nodes[2].detail.contains("without its disk"));
    assert!(
        status.shards[2].replicas[2]
            .detail
            .contains("started without")
    );
}

#[test]
fn a_shard_without_a_leader_is_bad_if_every_node_answered() {
    let mut reports = healthy();
    replica(&mut reports, 1, 2).is_leader = false;
    let status = status(&reports);
    assert_eq!(status.shards[2].health(), Health::Bad);
    assert_eq!(status.shards[1].health(), Health::Ok);
    assert_eq!(status.health(), Health::Bad);
    assert_eq!(status.programs[0].shards_current, 1);
}

#[test]
fn the_leader_of_the_highest_term_counts() {
    let mut reports = healthy();
    let newer = replica(&mut reports, 2, 1);
    newer.is_leader = true;
    newer.term = 5;
    let shard = &status(&reports).shards[1];
    assert_eq!((shard.leader_node, shard.term), (2, 5));
}

#[test]
fn failed_missing_and_wrong_replicas_are_bad() {
    let mut reports = healthy();
    replica(&mut reports, 2, 1).failure = "damaged at 17".to_owned();
    replica(&mut reports, 3, 1).replica_id = 9;
    let report = reports.get_mut(&NodeId(3)).unwrap().as_mut().unwrap();
    report.replicas.retain(|replica| replica.shard != 2);
    let status = status(&reports);
    assert_eq!(status.nodes[1].health(), Health::Bad);
    assert_eq!(status.nodes[1].detail, "shard 1: damaged at 17");
    let details: Vec<_> = status.shards[1]
        .replicas
        .iter()
        .map(|r| &*r.detail)
        .collect();
    assert_eq!(
        details,
        ["", "damaged at 17", "the node runs replica 9 instead"]
    );
    assert_eq!(
        status.shards[1].detail,
        "has a leader; 2 of 3 replicas are bad"
    );
    assert_eq!(
        status.shards[2].replicas[2].detail,
        "the node does not run it"
    );
}

#[test]
fn a_node_whose_clock_is_wrong_is_bad() {
    let mut reports = healthy();
    let mut report_clock = |node: u64, wrong: bool, detail: &str| {
        let report = reports.get_mut(&NodeId(node)).unwrap().as_mut().unwrap();
        report.clock = Some(ClockReport {
            wrong,
            detail: detail.to_owned(),
            ..ClockReport::default()
        });
    };
    report_clock(1, false, "");
    report_clock(2, false, "3 seconds behind");
    report_clock(3, true, "8 days ahead");
    let nodes = status(&reports).nodes;
    let seen: Vec<_> = nodes.iter().map(|n| (n.health(), &*n.detail)).collect();
    let expected = [
        (Health::Ok, ""),
        (Health::Ok, "3 seconds behind"),
        (Health::Bad, "8 days ahead"),
    ];
    assert_eq!(seen, expected);
}

#[test]
fn a_node_whose_certificate_has_expired_is_bad() {
    let mut reports = healthy();
    let mut report_certificate = |node: u64, expired: bool, detail: &str| {
        let report = reports.get_mut(&NodeId(node)).unwrap().as_mut().unwrap();
        report.certificate = Some(CertificateReport {
            expires_ms: 1_800_000_000_000,
            authority_expires_ms: 1_900_000_000_000,
            expired,
            detail: detail.to_owned(),
        });
    };
    report_certificate(1, false, "");
    report_certificate(2, false, "expires soon");
    report_certificate(3, true, "has expired");
    let nodes = status(&reports).nodes;
    let seen: Vec<_> = nodes.iter().map(|n| (n.health(), &*n.detail)).collect();
    let expected = [
        (Health::Ok, ""),
        (Health::Ok, "expires soon"),
        (Health::Bad, "has expired"),
    ];
    assert_eq!(seen, expected);
    let (certificate, authority) = (timestamp(1_800_000_000_000), timestamp(1_900_000_000_000));
    assert_eq!(nodes[0].certificate_expires_at, Some(certificate));
    assert_eq!(nodes[0].authority_expires_at, Some(authority));
}

#[test]
fn a_shard_whose_clock_is_in_the_future_is_bad() {
    let mut reports = healthy();
    replica(&mut reports, 1, 2).clock_fault = "8 days ahead".to_owned();
    let shards = status(&reports).shards;
    assert_eq!(shards[1].health(), Health::Ok);
    assert_eq!(shards[2].health(), Health::Bad);
    assert_eq!(shards[2].detail, "8 days ahead");
}

#[test]
fn bad_outweighs_unknown() {
    assert_eq!(worst([]), Health::Ok);
    assert_eq!(worst([Health::Ok, Health::Unknown]), Health::Unknown);
    let all = [Health::Ok, Health::Bad, Health::Unknown];
    assert_eq!(worst(all), Health::Bad);
}

#[test]
fn the_line_between_two_zones_is_the_slowest_link_that_is_up() {
    let node = |node_id, zone: &str, links: &[(u64, bool, u64)]| NodeStatus {
        node_id,
        zone: zone.to_owned(),
        links: Vec::from_iter(
            links
                .iter()
                .map(|&(node_id, up, round_trip_us)| LinkStatus {
                    node_id,
                    up,
                    round_trip_us,
                }),
        ),
        ..NodeStatus::default()
    };
    let lines = network::zone_lines(&[
        node(1, "b", &[(2, true, 900), (3, true, 20), (4, false, 0)]),
        node(2, "b", &[(3, true, 30)]),
        node(3, "a", &[(1, true, 25)]),
        node(4, "c", &[]),
    ]);
    let lines = lines
        .iter()
        .map(|it| (&*it.zone, &*it.other_zone, it.round_trip_us));
    assert_eq!(Vec::from_iter(lines), [("a", "b", 30)]);
}
