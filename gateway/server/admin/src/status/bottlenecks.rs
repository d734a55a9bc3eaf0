//! Says which servers keep the cluster from selling more, so that an operator knows what to add.
//!
//! A disk is always busy under load, because one sync serves all the sales that have waited for it. So disks count only in an overload that
//! no processor explains.

use std::{collections::BTreeMap, time::Duration};

use quorate_proto::{
    admin::{Bottleneck, BottleneckKind as Kind, GetStatusResponse, NodeStatus, ProblemKind},
    limits::PROCESSOR_BUSY_PERCENT,
};

use crate::limits;

/// From the nodes, the gateways and the problems of a status.
pub(super) fn find(status: &GetStatusResponse) -> Vec<Bottleneck> {
    let is_busy = |percent: Option<u32>| percent >= Some(PROCESSOR_BUSY_PERCENT);
    let mut found = Vec::new();
    let gateways = status.gateways.iter();
    let gateways = gateways.filter(|it| !it.public && is_busy(it.processor_percent));
    if let Some(most) = gateways.clone().filter_map(|it| it.processor_percent).max() {
        let servers: Vec<String> = gateways.map(|it| it.name.clone()).collect();
        found.push(Bottleneck {
            kind: Kind::Gateways.into(),
            zone: String::new(),
            detail: format!(
                "the processors of gateways ({}) are up to {most} % busy: add a gateway, or give these more cores",
                servers.join(", ")
            ),
            servers,
        });
    }
    // More of what a drained node lacks would sell nothing more.
    let nodes = status.nodes.iter().filter(|it| !it.drained);
    let busy = nodes.clone().filter(|it| is_busy(it.processor_percent));
    found.extend(by_zone(Kind::Nodes, busy, |nodes, named| {
        let most = nodes.iter().filter_map(|it| it.processor_percent).max();
        format!(
            "the processors of nodes {named} are up to {} % busy: add a node there, or give these more cores",
            most.unwrap_or_default()
        )
    }));
    let mut problems = status.problems.iter();
    if found.is_empty() && problems.any(|it| it.kind() == ProblemKind::CallsRejected) {
        let slow = nodes.filter(|it| Duration::from_micros(it.sync_us) > limits::PLANNED_SYNC);
        found.extend(by_zone(Kind::Disks, slow, |nodes, named| {
            let longest_us = nodes.iter().map(|it| it.sync_us).max();
            format!(
                "the disks of nodes {named} need up to {} ms for a sync: give them faster ones",
                longest_us.unwrap_or_default() / 1000
            )
        }));
    }
    found
}

/// One bottleneck for each zone of these nodes. `describe` gets the nodes of a zone, and words that name them.
fn by_zone<'s>(
    kind: Kind,
    nodes: impl Iterator<Item = &'s NodeStatus>,
    describe: impl Fn(&[&NodeStatus], &str) -> String,
) -> Vec<Bottleneck> {
    let mut zones: BTreeMap<&str, Vec<&NodeStatus>> = BTreeMap::new();
    for node in nodes {
        zones.entry(&node.zone).or_default().push(node);
    }
    let found = zones.into_iter().map(|(zone, nodes)| {
        let servers: Vec<String> = nodes.iter().map(|it| it.node_id.to_string()).collect();
        Bottleneck {
            kind: kind.into(),
            zone: zone.to_owned(),
            detail: describe(&nodes, &format!("in {zone} ({})", servers.join(", "))),
            servers,
        }
    });
    found.collect()
}

#[cfg(test)]
mod tests {
    use quorate_proto::admin::{GatewayStatus, Problem};

    use super::*;

    /// `nodes`: the zone, the use of the processor and the milliseconds of a sync.
    fn found(
        gateway_percent: u32,
        nodes: &[(&str, u32, u64)],
        rejects: bool,
    ) -> Vec<(Kind, String)> {
        let node = |(node_id, (zone, percent, sync_ms)): (u64, &(&str, u32, u64))| NodeStatus {
            node_id,
            zone: (*zone).to_owned(),
            processor_percent: Some(*percent),
            sync_us: sync_ms * 1000,
            ..NodeStatus::default()
        };
        let gateway = |public, percent| GatewayStatus {
            name: "gw".to_owned(),
            public,
            processor_percent: Some(percent),
            ..GatewayStatus::default()
        };
        let status = GetStatusResponse {
            nodes: (1..).zip(nodes).map(node).collect(),
            gateways: vec![gateway(false, gateway_percent), gateway(true, 100)],
            problems: Vec::from_iter(rejects.then(|| Problem {
                kind: ProblemKind::CallsRejected.into(),
                ..Problem::default()
            })),
            ..GetStatusResponse::default()
        };
        let name = |it: Bottleneck| (it.kind(), format!("{}:{}", it.zone, it.servers.join(",")));
        find(&status).into_iter().map(name).collect()
    }

    #[test]
    fn busy_processors_are_named_by_zone_also_before_calls_are_rejected() {
        let nodes = [("a", 90, 1), ("b", 79, 1), ("a", 80, 1), ("c", 99, 40)];
        let expected = [(Kind::Nodes, "a:1,3".into()), (Kind::Nodes, "c:4".into())];
        assert_eq!(found(20, &nodes, false), expected);
        assert_eq!(found(20, &nodes, true), expected);
        assert_eq!(
            found(95, &nodes[1..2], true),
            [(Kind::Gateways, ":gw".into())]
        );
    }

    #[test]
    fn slow_disks_are_named_only_in_an_overload() {
        let nodes = [("a", 30, 25), ("b", 30, 2)];
        assert_eq!(found(20, &nodes, false), []);
        assert_eq!(found(20, &nodes, true), [(Kind::Disks, "a:1".into())]);
    }
}
