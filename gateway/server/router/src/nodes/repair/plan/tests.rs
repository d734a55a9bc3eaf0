#![allow(clippy::unwrap_used, reason = "tests")]

use quorate_gateway_view::fixtures::view;
use quorate_proto::{command::Split, ring::even_split};

use super::*;

/// The replica of a shard on a node, in a group of the nodes 1 to 3.
fn held(shard: u32, node: u64, range: Option<RingRange>, last_index: u64) -> HeldReplica {
    HeldReplica {
        shard: ShardId(shard),
        replica: ReplicaId(node),
        range,
        last_term: 1,
        last_index,
        last_time_ms: 0,
        voters: vec![(1..=3).map(|id| (ReplicaId(id), NodeId(id))).collect()],
        is_refilling: false,
    }
}

fn survey(map: &ShardMap, heard: &[u64], nodes: Vec<(u64, Vec<HeldReplica>)>) -> Survey {
    let inventories = nodes.into_iter().map(|(node, replicas)| {
        let inventory = Inventory {
            disk: 1,
            view_version: node,
            heard: heard.iter().copied().map(NodeId).collect(),
            replicas,
            followers: Vec::new(),
        };
        (NodeId(node), inventory)
    });
    Survey::new(map, inventories.collect()).unwrap()
}

fn plan(survey: &Survey, named: &[u32]) -> Result<Vec<String>, String> {
    let named: Vec<ShardId> = named.iter().copied().map(ShardId).collect();
    Ok(survey.plan(&named)?.iter().map(Loss::to_string).collect())
}

#[test]
fn each_lost_shard_gets_the_source_that_is_left() {
    let (map, ranges) = (view(1, "demo", 2), even_split(2));
    let left = vec![
        (
            1,
            vec![held(0, 1, None, 4), held(1, 1, Some(ranges[0]), 70)],
        ),
        (2, Vec::new()),
    ];
    let survey = survey(&map, &[], left);
    let all = [
        "the system shard from view 2 of node 2",
        "shard 1 from node 1 at entry 70",
        "shard 2 from the archive",
    ];
    assert_eq!(plan(&survey, &[]).unwrap(), all);
    assert_eq!(plan(&survey, &[1]).unwrap(), all[..2]);
    assert_eq!(plan(&survey, &[3]).unwrap_err(), "there is no shard 3");
    let losses = survey.plan(&[]).unwrap();
    assert_eq!(losses[0].host, NodeId(1));
    assert_eq!(losses[1].given_up, [NodeId(2), NodeId(3)]);
}

#[test]
fn a_node_that_only_the_gateway_does_not_reach_counts_for_the_majority() {
    let left = vec![(
        1,
        vec![held(0, 1, None, 4), held(1, 1, Some(RingRange::FULL), 70)],
    )];
    let survey = survey(&view(1, "demo", 1), &[2], left);
    assert_eq!(plan(&survey, &[]), Ok(Vec::new()));
    assert!(plan(&survey, &[1]).unwrap_err().contains("has a majority"));
}

/// Node 1 receives a snapshot, so it lists no replica. It hears only the leader, which hears the third node.
#[test]
fn a_shard_is_not_lost_while_a_node_follows_a_leader_that_cannot_be_asked() {
    let mut survey = survey(&view(1, "demo", 1), &[2], vec![(1, Vec::new())]);
    assert_eq!(plan(&survey, &[1]).unwrap()[1], "shard 1 from the archive");
    let warnings = survey.warnings(&survey.plan(&[]).unwrap());
    assert!(warnings[0].ends_with("not this gateway, and may be selling: 2"));
    assert!(warnings[1].ends_with("only cut off: 3"));

    let own = survey.inventories.get_mut(&NodeId(1)).unwrap();
    own.followers.push((ShardId(1), ReplicaId(1), NodeId(2)));
    assert!(plan(&survey, &[1]).unwrap_err().contains("has a majority"));
}

#[test]
fn both_parts_of_a_split_are_repaired_from_a_replica_that_has_missed_it() {
    let mut splitting = view(1, "demo", 1).view().clone();
    let (at, new_shard) = (RingRange::FULL.middle(), ShardId(2));
    splitting.shards[1].splitting = Some(Split { at, new_shard });
    for map in [ShardMap::new(&splitting).unwrap(), view(1, "demo", 2)] {
        let survey = survey(
            &map,
            &[],
            vec![(1, vec![held(1, 1, Some(RingRange::FULL), 70)])],
        );
        let both = [
            "shard 1 from node 1 at entry 70",
            "shard 2 from node 1 at entry 70",
        ];
        assert_eq!(plan(&survey, &[1]).unwrap()[1..], both);
        assert_eq!(plan(&survey, &[2]).unwrap()[1..], both);
    }
}

#[test]
fn a_source_that_has_less_than_was_confirmed_is_refused() {
    let at = |last_index| {
        let left = vec![(1, vec![held(1, 1, Some(RingRange::FULL), last_index)])];
        survey(&view(1, "demo", 1), &[], left)
            .plan(&[])
            .unwrap()
            .remove(1)
    };
    assert!(at(71).is_as_planned(&at(70).to_contract()));
    assert!(!at(69).is_as_planned(&at(70).to_contract()));
}
