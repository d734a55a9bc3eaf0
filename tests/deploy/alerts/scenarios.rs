//! The faults, and the alerts that each must raise.

use std::fs::File;

use quorate_chaos::{
    faults::{self, InjectedFault},
    kind::Kind,
    links::{CUT, Endpoint},
    testbed::{GATEWAYS, Testbed},
};
use quorate_harness::cluster::Mistake;
use rand::rngs::StdRng;

/// One fault and its alerts. Any other alert fails the test.
pub(crate) struct Scenario {
    pub(crate) name: &'static str,
    pub(crate) description: &'static str,
    pub(crate) fault: Fault,
    /// Each must fire. None: the fault is harmless.
    pub(crate) expected: &'static [&'static str],
    /// True consequences that fire or not, depending on the timing.
    pub(crate) tolerated: &'static [&'static [&'static str]],
}

/// What follows when a node counts for no majority.
const NODE_LOST: &[&str] = &[
    "QuorateNodeUnresponsive",
    "QuorateReplicasMissing",
    "QuorateGatewayLostNode",
];

/// What follows when a gateway does not reach a shard.
const SHARD_LOST: &[&str] = &[
    "QuorateGatewayLostShards",
    "QuorateGatewayLostNode",
    "QuoratePublicDataStale",
];

/// A failover takes seconds whatever the rules' times are, so with shortened ones it can look like an outage.
const FAILOVER: &[&str] = &["QuorateSalesFailing", "QuorateSalesSlow"];

pub(crate) const SCENARIOS: [Scenario; 13] = [
    Scenario {
        name: "clone",
        description: "a copy of a running node starts, and stops by itself",
        fault: Fault::Chaos(Kind::Clone),
        expected: &[],
        tolerated: &[],
    },
    Scenario {
        name: "silent-machine",
        description: "a node's packets are dropped; Prometheus still reaches it",
        fault: Fault::Chaos(Kind::SilentNode),
        expected: &["QuorateNodeUnresponsive", "QuorateReplicasMissing"],
        tolerated: &[NODE_LOST, FAILOVER, &["QuorateLinkDown"]],
    },
    Scenario {
        name: "silent-zone",
        description: "the same for both nodes of a zone",
        fault: Fault::SilentZone,
        expected: &["QuorateNodeUnresponsive", "QuorateReplicasMissing"],
        tolerated: &[NODE_LOST, FAILOVER, &["QuorateLinkDown"]],
    },
    Scenario {
        name: "hung-disk",
        description: "every sync of a node blocks",
        fault: Fault::Chaos(Kind::HungDisk),
        expected: &["QuorateDiskHangs"],
        tolerated: &[NODE_LOST, FAILOVER, &["QuorateWorkersBlocked"]],
    },
    Scenario {
        name: "nearly-full-disk",
        description: "4 % of a disk are free",
        fault: Fault::Chaos(Kind::DiskNearlyFull),
        expected: &["QuorateDiskNearlyFull"],
        tolerated: &[],
    },
    Scenario {
        name: "full-disk",
        description: "nothing is free, and the node stops at its next flush",
        fault: Fault::Chaos(Kind::DiskFull),
        expected: &["QuorateNodeDown"],
        tolerated: &[&["QuorateDiskNearlyFull"], NODE_LOST, FAILOVER],
    },
    Scenario {
        name: "foreign-disk",
        description: "a node starts with the disk of another founding, and stops",
        fault: Fault::Chaos(Kind::ForeignDisk),
        expected: &["QuorateNodeDown"],
        tolerated: &[NODE_LOST, FAILOVER],
    },
    Scenario {
        name: "wrong-address",
        description: "a node restarts with a wrong `advertise`",
        fault: Fault::Chaos(Kind::WrongAddress),
        expected: &["QuorateNodeAddressWrong"],
        tolerated: &[],
    },
    Scenario {
        name: "lost-majority",
        description: "two nodes of a shard are killed",
        fault: Fault::Chaos(Kind::LostMajority),
        expected: &[
            "QuorateShardWithoutLeader",
            "QuorateSalesFailing",
            "QuorateNodeDown",
        ],
        tolerated: &[
            &["QuorateGatewayCannotSell", "QuorateStockDelayed"],
            NODE_LOST,
            SHARD_LOST,
            FAILOVER,
        ],
    },
    Scenario {
        name: "unreachable-leader",
        description: "no gateway reaches the busiest leader, which hands over",
        fault: Fault::UnreachableLeader,
        expected: &["QuorateGatewayLostNode"],
        tolerated: &[FAILOVER],
    },
    Scenario {
        name: "gateway-cut-off",
        description: "a gateway reaches no node",
        fault: Fault::GatewayCutOff,
        expected: &["QuorateGatewayCannotSell"],
        tolerated: &[SHARD_LOST, FAILOVER],
    },
    Scenario {
        name: "dead-log",
        description: "a gateway restarts with its log on a full device",
        fault: Fault::DeadLog,
        expected: &["QuorateLogLinesDropped"],
        tolerated: &[],
    },
    Scenario {
        name: "missing-volume",
        description: "a node starts without its volume, and is refilled",
        fault: Fault::MissingVolume,
        expected: &["QuorateNodeDiskReplaced"],
        tolerated: &[NODE_LOST, FAILOVER],
    },
];

/// The zone with two nodes.
const LARGE_ZONE: u16 = 1;
/// The node that starts without its volume. It is alone in its zone, so it has a replica of every shard.
const UNMOUNTED_NODE: u16 = 4;

/// How a fault is injected: as in a chaos run, or in a way that lasts until it is healed.
#[derive(Clone, Copy)]
pub(crate) enum Fault {
    Chaos(Kind),
    SilentZone,
    UnreachableLeader,
    GatewayCutOff,
    DeadLog,
    MissingVolume,
}

/// A fault that must be healed.
pub(crate) enum Active {
    Chaos(Box<InjectedFault>),
    Cut,
    DeadLog,
    MissingVolume,
}

impl Fault {
    pub(crate) async fn inject(
        self,
        testbed: &mut Testbed,
        rng: &mut StdRng,
    ) -> anyhow::Result<Active> {
        let nodes: Vec<Endpoint> = testbed.nodes().into_iter().map(Endpoint::Node).collect();
        let gateways: Vec<Endpoint> = (1..=GATEWAYS).map(Endpoint::Gateway).collect();
        let cluster = &mut testbed.cluster;
        match self {
            Self::Chaos(kind) => {
                let fault = faults::inject(testbed, kind, &[], rng).await?;
                Ok(Active::Chaos(Box::new(fault)))
            }
            Self::SilentZone => {
                let (zone, others): (Vec<_>, Vec<_>) = [nodes, gateways].concat().iter().partition(
                    |it| matches!(it, Endpoint::Node(node) if cluster.zone_of(*node) == LARGE_ZONE),
                );
                Ok(cut(testbed, &zone, &others))
            }
            Self::UnreachableLeader => {
                let leader = Endpoint::Node(cluster.busiest_leader().await?.try_into()?);
                Ok(cut(testbed, &[leader], &gateways))
            }
            Self::GatewayCutOff => Ok(cut(testbed, &gateways[..1], &nodes)),
            Self::DeadLog => {
                let full = File::options().write(true).open("/dev/full")?;
                cluster.gateways[0].kill();
                cluster.gateways[0].start_with_output(&[], full)?;
                Ok(Active::DeadLog)
            }
            Self::MissingVolume => {
                cluster.node(UNMOUNTED_NODE.into()).kill();
                cluster.configure(UNMOUNTED_NODE, Some(Mistake::MissingVolume))?;
                cluster.node(UNMOUNTED_NODE.into()).start(&[])?;
                Ok(Active::MissingVolume)
            }
        }
    }
}

impl Active {
    pub(crate) async fn heal(
        &mut self,
        testbed: &mut Testbed,
        rng: &mut StdRng,
    ) -> anyhow::Result<()> {
        let (env, cluster) = (testbed.env(), &mut testbed.cluster);
        match self {
            Self::Chaos(fault) => faults::heal(testbed, fault, rng).await.map(drop),
            Self::Cut => {
                testbed.links.heal();
                Ok(())
            }
            Self::DeadLog => {
                cluster.gateways[0].stop(&env).await?;
                cluster.gateways[0].start(&[])
            }
            // As the runbook says for a node whose replicas were all replaced.
            Self::MissingVolume => {
                cluster.await_whole().await?;
                cluster.node(UNMOUNTED_NODE.into()).stop(&env).await?;
                cluster.move_to_volume(UNMOUNTED_NODE)?;
                cluster.node(UNMOUNTED_NODE.into()).start(&[])
            }
        }
    }
}

fn cut(testbed: &Testbed, these: &[Endpoint], from: &[Endpoint]) -> Active {
    for (one, other) in these
        .iter()
        .flat_map(|it| from.iter().map(move |to| (it, to)))
    {
        testbed.links.set_both(*one, *other, CUT);
    }
    Active::Cut
}
