//! Cluster views and programs for the tests of the gateway's crates.

use quorate_proto::{
    admin,
    cluster::{ClusterView, NodeInfo, ShardInfo},
    ids::{Epoch, NodeId, ReplicaId, ShardId},
    program::Program,
    ring::even_split,
    shard_map::ShardMap,
    version::SupportedVersions,
};

/// A view of three nodes, with the system shard and `shards` data shards on all of them.
pub fn view(version: u64, cluster_id: &str, shards: u32) -> ShardMap {
    view_with_programs(version, cluster_id, shards, Vec::new())
}

/// The same with these programs.
pub fn view_with_programs(
    version: u64,
    cluster_id: &str,
    shards: u32,
    programs: Vec<Program>,
) -> ShardMap {
    let info = |shard: u32, range| ShardInfo {
        shard: ShardId(shard),
        range,
        epoch: Epoch(u64::from(shard != 0)),
        replicas: (1..=3).map(|id| (ReplicaId(id), NodeId(id))).collect(),
        next_replica_id: ReplicaId(4),
        forming: None,
        refilling: Vec::new(),
        joining: None,
        splitting: None,
        chosen_leader: None,
        pinned_leader: None,
        leaving: None,
        repair: None,
    };
    let data = (1..).zip(even_split(shards));
    let data = data.map(|(shard, range)| info(shard, Some(range)));
    let node = |id| NodeInfo {
        id: NodeId(id),
        incarnation: 1,
        address: format!("127.0.0.1:{id}"),
        zone: String::new(),
        supported: SupportedVersions::default(),
    };
    let view = ClusterView {
        version,
        cluster_id: cluster_id.to_owned(),
        nodes: (1..=3).map(node).collect(),
        shards: std::iter::once(info(0, None)).chain(data).collect(),
        programs,
        ..ClusterView::default()
    };
    ShardMap::new(&view).expect("the fixture is valid")
}

/// A program with this id, time zone and products, whose only rule is closed.
pub fn program(id: &str, time_zone: &str, products: &[&str]) -> Program {
    let message = admin::Program {
        id: id.to_owned(),
        time_zone: time_zone.to_owned(),
        products: products
            .iter()
            .map(|id| admin::Product {
                id: (*id).to_owned(),
                name: String::new(),
                ..Default::default()
            })
            .collect(),
        rules: vec![admin::RuleVersion {
            id: "closed".to_owned(),
            window: Some(admin::rule_version::Window::CalendarWeek(
                admin::CalendarWeek {},
            )),
            closed: true,
            sale_quantity_max: 2,
            ..admin::RuleVersion::default()
        }],
        id_schemes: vec!["KR-RRN".to_owned()],
        ..admin::Program::default()
    };
    Program::try_from(message)
        .expect("the fixture is valid")
        .with_version(1)
}
