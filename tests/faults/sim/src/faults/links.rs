//! Faults of the network.

use std::time::Duration;

use super::{FaultInjector, FaultKind};
use crate::net::{Direction, Network, ProcessId};
use crate::plan::PlannedFault;

impl FaultInjector {
    /// Injects a network fault and ends it. Returns whether it had an effect.
    pub(super) async fn inject_in_network(&self, victim: ProcessId, fault: PlannedFault) -> bool {
        match fault.kind {
            FaultKind::Flaky => self.flaky(victim, fault.lasts).await,
            FaultKind::SlowLinks => self.slow(victim, fault).await,
            _ => self.cut(self.directions(victim, fault), fault.lasts).await,
        }
    }

    /// The directions that a fault cuts.
    fn directions(&self, victim: ProcessId, fault: PlannedFault) -> Vec<Direction> {
        let plan = self.cluster.plan();
        let nodes: Vec<ProcessId> = plan.node_ids().collect();
        let all: Vec<ProcessId> = plan.node_ids().chain(plan.gateway_ids()).collect();
        // Sometimes gateways still reach the disconnected nodes, one of which may be a stale leader.
        let others = if fault.choice.is_multiple_of(3) {
            &nodes
        } else {
            &all
        };
        match fault.kind {
            FaultKind::IsolateOne => both(beside(&[victim], others)),
            FaultKind::IsolateMinority => both(beside(&self.minority(victim), others)),
            FaultKind::Mute => beside(&[victim], others),
            FaultKind::Deaf => beside(&[victim], others)
                .into_iter()
                .map(|(one, other)| (other, one))
                .collect(),
            _ => {
                let next = victim % plan.nodes + 1;
                both(vec![(victim, next)])
            }
        }
    }

    async fn cut(&self, directions: Vec<Direction>, lasts: Duration) -> bool {
        let cut = Cut::begin(self.cluster.network(), directions);
        self.env.sleep(lasts).await;
        cut.end(self.cluster.network())
    }

    async fn flaky(&self, victim: ProcessId, lasts: Duration) -> bool {
        let (plan, network) = (self.cluster.plan(), self.cluster.network());
        let end = self.env.monotonic() + lasts;
        let mut broken = 0;
        while self.env.monotonic() < end {
            for other in plan.node_ids().chain(plan.gateway_ids()) {
                if other != victim {
                    broken += network.break_connections(victim, other);
                }
            }
            let pause = self.env.random_up_to(Duration::from_millis(400));
            self.env.sleep(pause).await;
        }
        broken > 0
    }

    async fn slow(&self, victim: ProcessId, fault: PlannedFault) -> bool {
        let (plan, network) = (self.cluster.plan(), self.cluster.network());
        let factor = 2 + u32::try_from(fault.choice % 30).unwrap_or_default();
        let others = plan.node_ids().filter(|other| *other != victim);
        let directions: Vec<Direction> = others
            .flat_map(|other| [(victim, other), (other, victim)])
            .collect();
        let before = network.hindered(&directions);
        for (from, to) in &directions {
            network.slow(*from, *to, factor);
        }
        self.env.sleep(fault.lasts).await;
        for (from, to) in &directions {
            network.end_slow(*from, *to, factor);
        }
        network.hindered(&directions) > before
    }
}

/// Directions that one fault has cut.
pub(super) struct Cut {
    directions: Vec<Direction>,
    hindered_before: u64,
}

impl Cut {
    pub(super) fn begin(network: &Network, directions: Vec<Direction>) -> Self {
        for (from, to) in &directions {
            network.cut(*from, *to);
        }
        Self {
            hindered_before: network.hindered(&directions),
            directions,
        }
    }

    /// Returns whether it has held up a message.
    pub(super) fn end(self, network: &Network) -> bool {
        for (from, to) in &self.directions {
            network.mend(*from, *to);
        }
        network.hindered(&self.directions) > self.hindered_before
    }
}

/// The directions from some processes to those of `outside` that are not among them.
pub(super) fn beside(inside: &[ProcessId], outside: &[ProcessId]) -> Vec<Direction> {
    let pairs = inside.iter().flat_map(|one| {
        let away = outside.iter().filter(|other| !inside.contains(other));
        away.map(|other| (*one, *other))
    });
    pairs.collect()
}

/// These directions and their opposites.
pub(super) fn both(pairs: Vec<Direction>) -> Vec<Direction> {
    pairs
        .into_iter()
        .flat_map(|(one, other)| [(one, other), (other, one)])
        .collect()
}
