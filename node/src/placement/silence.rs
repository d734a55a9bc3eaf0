//! Reports nodes that do not answer: after seconds, so that no work waits for them, and after minutes, so that they are replaced.
//!
//! The node that leads the system shard keeps a connection to every other node, over which each sends a frame every
//! second. It reports who is silent, and who answers again. A node whose disk hangs counts as silent. The system shard decides
//! what follows.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use quorate_proto::cluster::{ClusterView, SystemCommand};
use quorate_proto::ids::NodeId;

use crate::limits;
use crate::links::PeerLinks;
use crate::system::System;

/// Runs until the node stops. `longest`: how long a node may be silent before it is replaced; `None`: it never is.
pub(crate) async fn run_silence_watch(
    longest: Option<Duration>,
    links: Arc<PeerLinks>,
    system: Arc<System>,
) {
    let mut watch = Watch::new(system.this, longest.unwrap_or(Duration::MAX));
    let mut leads_since = None;
    loop {
        system.env.sleep(limits::CLOCK_SEND_INTERVAL).await;
        let Some(view) = system.views.borrow().clone() else {
            continue;
        };
        let leads = system.leads();
        leads_since = leads_since.filter(|_| leads);
        if leads_since.is_none() {
            watch.follow(view.view(), system.env.monotonic());
        }
        if !leads {
            continue;
        }
        for node in view.nodes().filter(|node| node.id != system.this) {
            links.connect(node.id);
        }
        let (heard_at, now) = (system.contacts.responsive_at(), system.env.monotonic());
        let leads_since = *leads_since.get_or_insert(now);
        let unresponsive = unresponsive(view.view(), system.this, &heard_at, leads_since, now);
        let reports = watch.reports(view.view(), &heard_at, now);
        for report in unresponsive.into_iter().chain(reports) {
            match system.propose_locally(&report).await {
                Ok(outcome) => match outcome.refused {
                    Some(why) => tracing::warn!(?report, "nothing was changed: {why}"),
                    None => tracing::warn!(?report, "reported to the system shard"),
                },
                Err(error) => tracing::debug!(?report, %error, "not reported yet"),
            }
        }
    }
}

/// The report of the unresponsive nodes, if the view has other ones. Times are monotonic.
fn unresponsive(
    view: &ClusterView,
    this: NodeId,
    heard_at: &BTreeMap<NodeId, Duration>,
    leads_since: Duration,
    now: Duration,
) -> Option<SystemCommand> {
    let is_long_ago = |at: &Duration| now.saturating_sub(*at) > limits::UNRESPONSIVE_AFTER;
    // A new leader may not have been connected to a node before.
    let is_unresponsive = |node: &NodeId| {
        heard_at.get(node).is_none_or(is_long_ago)
            && (is_long_ago(&leads_since) || view.unresponsive.contains(node))
    };
    let others = view.nodes.iter().map(|it| it.id).filter(|it| *it != this);
    let nodes: Vec<NodeId> = others.filter(is_unresponsive).collect();
    (nodes != view.unresponsive).then_some(SystemCommand::NodesUnresponsive { nodes })
}

/// What the leader of the system shard knows about the silence of other nodes.
struct Watch {
    this: NodeId,
    longest: Duration,
    /// When a node was last heard or reported; at the earliest, when this node began to lead or saw it listed as unresponsive.
    /// Monotonic time.
    silent_since: BTreeMap<NodeId, Duration>,
}

impl Watch {
    fn new(this: NodeId, longest: Duration) -> Self {
        Self {
            this,
            longest,
            silent_since: BTreeMap::new(),
        }
    }

    /// Times the nodes that another leader calls unresponsive, so that an election does not postpone their replacement.
    fn follow(&mut self, view: &ClusterView, now: Duration) {
        let since = |node: &NodeId| (*node, *self.silent_since.get(node).unwrap_or(&now));
        self.silent_since = view.unresponsive.iter().map(since).collect();
    }

    /// What is to be reported now. A report that the system shard refuses, for example because there are too few nodes, is
    /// repeated after the same time.
    fn reports(
        &mut self,
        view: &ClusterView,
        heard_at: &BTreeMap<NodeId, Duration>,
        now: Duration,
    ) -> Vec<SystemCommand> {
        let others = view.nodes.iter().map(|info| info.id);
        let others: Vec<NodeId> = others.filter(|node| *node != self.this).collect();
        let answers = |node: &NodeId| {
            let heard_at = heard_at.get(node);
            heard_at.is_some_and(|at| now.saturating_sub(*at) <= limits::CLOCK_SAMPLE_HOLD)
        };
        // If most nodes are silent, it is this one that is cut off.
        let is_connected = 2 * others.iter().filter(|node| answers(node)).count() >= others.len();
        let mut reports = Vec::new();
        for node in others {
            let since = self.silent_since.entry(node).or_insert(now);
            if let Some(at) = heard_at.get(&node) {
                *since = (*since).max(*at);
            }
            match (answers(&node), view.silent.contains(&node)) {
                (true, true) => reports.push(SystemCommand::NodeAnswers { node }),
                (false, false) if is_connected && now.saturating_sub(*since) > self.longest => {
                    *since = now;
                    reports.push(SystemCommand::NodeSilent { node });
                }
                _ => {}
            }
        }
        reports
    }
}

#[cfg(test)]
mod tests {
    use quorate_proto::cluster::NodeInfo;
    use quorate_proto::version::SupportedVersions;

    use super::*;

    const LONGEST: Duration = Duration::from_secs(600);

    fn view(silent: &[u64]) -> ClusterView {
        let node = |id| NodeInfo {
            id: NodeId::new(id),
            incarnation: 1,
            address: format!("node-{id}:1"),
            zone: "a".to_owned(),
            supported: SupportedVersions::default(),
        };
        ClusterView {
            nodes: (1..=5).map(node).collect(),
            silent: silent.iter().copied().map(NodeId::new).collect(),
            ..ClusterView::default()
        }
    }

    /// Node 1 leads from second 1,000 on, and hears from these nodes until now.
    fn reports(
        watch: &mut Watch,
        silent: &[u64],
        answering: &[u64],
        now_s: u64,
    ) -> Vec<SystemCommand> {
        let now = Duration::from_secs(now_s);
        let heard = answering.iter().map(|node| (NodeId::new(*node), now));
        watch.reports(&view(silent), &heard.collect(), now)
    }

    #[test]
    fn a_node_is_reported_after_the_set_time_and_when_it_answers_again() {
        let node = NodeId::new(5);
        let mut watch = Watch::new(NodeId::new(1), LONGEST);
        assert_eq!(reports(&mut watch, &[], &[2, 3, 4], 1_000), []);
        assert_eq!(reports(&mut watch, &[], &[2, 3, 4], 1_600), []);
        let silent = [SystemCommand::NodeSilent { node }];
        assert_eq!(reports(&mut watch, &[], &[2, 3, 4], 1_601), silent);
        // It was refused.
        assert_eq!(reports(&mut watch, &[], &[2, 3, 4], 1_602), []);
        assert_eq!(reports(&mut watch, &[], &[2, 3, 4], 2_202), silent);
        assert_eq!(reports(&mut watch, &[5], &[2, 3, 4], 9_000), []);
        let answers = [SystemCommand::NodeAnswers { node }];
        assert_eq!(reports(&mut watch, &[5], &[2, 3, 4, 5], 9_001), answers);
        assert_eq!(reports(&mut watch, &[], &[2, 3, 4, 5], 9_002), []);
    }

    #[test]
    fn a_new_leader_keeps_the_unresponsive_nodes_and_adds_others_after_a_while() {
        let view = ClusterView {
            unresponsive: vec![NodeId::new(5)],
            ..view(&[])
        };
        let report = |answering: &[u64], now_s| {
            let (since, now) = (Duration::from_secs(1_000), Duration::from_secs(now_s));
            let heard = answering.iter().map(|node| (NodeId::new(*node), now));
            unresponsive(&view, NodeId::new(1), &heard.collect(), since, now)
        };
        let listing = |nodes: &[u64]| {
            let nodes = nodes.iter().copied().map(NodeId::new).collect();
            Some(SystemCommand::NodesUnresponsive { nodes })
        };
        assert_eq!(report(&[2, 3], 1_005), None);
        assert_eq!(report(&[2, 3], 1_011), listing(&[4, 5]));
        assert_eq!(report(&[2, 3, 5], 1_005), listing(&[]));
    }

    #[test]
    fn a_new_leader_counts_the_silence_that_it_has_seen_as_a_follower() {
        let node = NodeId::new(5);
        let mut watch = Watch::new(NodeId::new(1), LONGEST);
        for (unresponsive, now_s) in [(vec![NodeId::new(4), node], 1_000), (vec![node], 1_500)] {
            let view = ClusterView {
                unresponsive,
                ..view(&[])
            };
            watch.follow(&view, Duration::from_secs(now_s));
        }
        let silent = [SystemCommand::NodeSilent { node }];
        assert_eq!(reports(&mut watch, &[], &[2, 3], 1_601), silent);
    }

    #[test]
    fn a_node_that_is_cut_off_reports_nobody() {
        let mut watch = Watch::new(NodeId::new(1), LONGEST);
        assert_eq!(reports(&mut watch, &[], &[2, 3, 4, 5], 1_000), []);
        assert_eq!(reports(&mut watch, &[], &[2], 9_000), []);
    }
}
