//! Problems of the network: nodes that do not answer, links that are down or slow, and a gateway that is cut off.
//!
//! A silent node may be selling behind a broken network. So a remedy names the repair only if the nodes are known not to run.

use std::{collections::BTreeMap, time::Duration};

use quorate_proto::{
    admin::{GatewayState, Health, NodeStatus, ProblemKind as Kind, Selling},
    ids::NodeId,
};

use super::{
    super::network::{answers_only_nodes, broken_links, links, pair},
    Evidence, Found, listed,
};
use crate::limits;

/// Links that one problem names. A zone that is cut off has many.
const LINKS_NAMED_MAX: usize = 6;

impl Found {
    pub(super) fn in_cut_off_gateway(&mut self, evidence: &Evidence) {
        let silent = evidence.status.nodes.iter().filter(|it| is_silent(it));
        let mut detail = format!(
            "this gateway gets no answer from {}: they are down, or they sell behind a broken network",
            listed(silent.map(name))
        );
        let gateways = evidence.gateways.list.iter();
        let missing = gateways.filter(|it| !it.public && it.state() == GatewayState::Gone);
        let missing = listed(missing.map(|it| it.name.as_str()));
        if !missing.is_empty() {
            detail += &format!(", with the missing {missing}");
        }
        self.add(Kind::GatewayCutOff, "GatewayCutOff", detail)
            .limits(Selling::Unknown)
            .remedy("ask a gateway in another zone, and check the network and those machines; change nothing until you know that they are down");
    }

    pub(super) fn in_silent_nodes(
        &mut self,
        Evidence {
            status, reports, ..
        }: &Evidence,
    ) {
        let silent = status.nodes.iter().filter(|it| is_silent(it));
        let (running, silent): (Vec<_>, Vec<_>) =
            silent.partition(|it| answers_only_nodes(NodeId(it.node_id), reports));
        if !running.is_empty() {
            let names = listed(running.into_iter().map(name));
            let detail = format!("other nodes reach {names}, but this gateway does not");
            self.add(Kind::LinkDown, "QuorateLinkDown", detail)
                .remedy("ask again in five seconds, in case it has just stopped; then check the network between them, and stop no node");
        }
        // A shard also has no leader during an ordinary election.
        let lacks_majority = status.shards.iter().any(|it| {
            status.shards_without_leader.contains(&it.shard)
                && !it.missing_for_majority().is_empty()
        });
        let remedy = match silent[..] {
            [] => return,
            // A new disk cannot join a shard without a majority.
            _ if lacks_majority && silent.iter().all(|it| it.stopped) => {
                "start each with its own disk; if the disks are lost, run `quorate admin shard repair`"
            }
            _ if lacks_majority => {
                "check their machines and the network, behind which they may be selling; only if they are lost for good, follow docs/operating/repair.md"
            }
            [_] => {
                "start it or check its network, and stop no other node; if its machine is lost, deploy its bundle to a new one, or use `quorate admin node replace`"
            }
            _ => "start them or check their network, and stop no other node",
        };
        let detail = format!("no answer from {}", listed(silent.into_iter().map(name)));
        self.add(Kind::NodeSilent, "QuorateNodeDown", detail)
            .remedy(remedy);
    }

    pub(super) fn in_links(&mut self, Evidence { reports, .. }: &Evidence) {
        let between =
            |(one, other): (NodeId, NodeId)| format!("between node {one} and node {other}");
        let broken: Vec<String> = broken_links(reports).into_iter().map(between).collect();
        if !broken.is_empty() {
            let detail = format!("nothing is replicated {}", some_of(broken));
            self.add(Kind::LinkDown, "QuorateLinkDown", detail)
                .remedy("check the network between them, also its MTU, and stop no node");
        }
        let round_trips = links(reports)
            .map(|(node, link)| (pair(node, link), Duration::from_micros(link.round_trip_us)));
        let slow: BTreeMap<_, _> = round_trips
            .filter(|(_, time)| *time >= limits::SLOW_ROUND_TRIP)
            .collect();
        if !slow.is_empty() {
            let each = slow
                .into_iter()
                .map(|(ends, time)| format!("{} ms {}", time.as_millis(), between(ends)));
            let detail = format!("a round trip takes {}", some_of(each.collect()));
            self.add(Kind::LinkSlow, "QuorateLinkSlow", detail)
                .remedy("check the line, and the load of a node that is named several times");
        }
    }
}

/// One that was drained may be switched off.
fn is_silent(node: &NodeStatus) -> bool {
    node.health() == Health::Unknown && (!node.drained || node.replicas > 0)
}

fn name(node: &NodeStatus) -> String {
    format!("node {} ({})", node.node_id, node.address)
}

fn some_of(mut links: Vec<String>) -> String {
    let more = links.len().saturating_sub(LINKS_NAMED_MAX);
    if more > 0 {
        links.truncate(LINKS_NAMED_MAX);
        links.push(format!("and on {more} more links"));
    }
    listed(links)
}
