//! Idle clusters of any size: what their nodes send each other, and how large the cluster view is.

use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures_util::{FutureExt as _, StreamExt as _};
use prost::Message as _;
use quorate_core::limits::REPLICAS;
use quorate_core::version::SUPPORTED;
use quorate_node::seams::{AddressBook, NodeParts, RunningNode, Upkeep};
use quorate_node::{ClusterConfig, InitialNode, Purpose, ShardLimits};
use quorate_proto::ids::NodeId;
use quorate_proto::internal::{PeerFrame, SnapshotHeader};
use quorate_sim::coverage::Coverage;
use quorate_sim::disk::SimDisk;
use quorate_sim::executor::{DRIVER, Executor};
use quorate_sim::net::address::address;
use quorate_sim::net::peers::{MessageObserver, NodeCalls};
use quorate_sim::net::{Network, NetworkConditions, ProcessId};
use quorate_sim::plan::START_UNIX_MS;
use quorate_sim::prng::Prng;
use tokio::sync::oneshot;

/// A data centre.
const NETWORK: NetworkConditions = NetworkConditions {
    delay_min: Duration::from_micros(100),
    delay_max: Duration::from_millis(1),
    late_per_mille: 0,
    late_max: Duration::from_millis(1),
    repeated_per_mille: 0,
};

/// Time in which every node starts.
const STARTING_TIME: Duration = Duration::from_millis(200);
/// Time in which all nodes of a large cluster get the first cluster view.
const FOUNDING_TIME_MAX: Duration = Duration::from_secs(1_800);
/// Time in which every shard elects a leader and gets its range.
const SETTLING_TIME: Duration = Duration::from_secs(20);
/// Time that is measured.
const MEASURED_TIME: Duration = Duration::from_secs(10);

/// A cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Shape {
    nodes: u64,
    shards: u32,
}

/// Parses `30x300`.
pub(crate) fn parse(text: &str) -> Result<Shape, String> {
    let numbers = text.split_once('x');
    let shape = numbers.and_then(|(nodes, shards)| {
        let (nodes, shards) = (nodes.parse().ok()?, shards.parse().ok()?);
        Some(Shape { nodes, shards })
    });
    shape.ok_or_else(|| {
        format!("{text:?} is not a cluster: write 30x300 for 30 nodes and 300 shards")
    })
}

/// What the nodes have sent each other.
#[derive(Default)]
struct Sent {
    frames: AtomicU64,
    messages: AtomicU64,
    bytes: AtomicU64,
}

impl Sent {
    fn now(&self) -> [u64; 3] {
        [&self.frames, &self.messages, &self.bytes].map(|count| count.load(Ordering::Relaxed))
    }
}

impl MessageObserver for Sent {
    fn frame(&self, _: ProcessId, frame: &PeerFrame) {
        let (messages, bytes) = (frame.envelopes.len(), frame.encoded_len());
        self.frames.fetch_add(1, Ordering::Relaxed);
        self.messages.fetch_add(messages as u64, Ordering::Relaxed);
        self.bytes.fetch_add(bytes as u64, Ordering::Relaxed);
    }

    fn snapshot(&self, _: ProcessId, _: &SnapshotHeader) {}
}

/// Simulates each cluster and prints a line about it, in Markdown.
pub(crate) fn all(shapes: &[Shape]) -> ExitCode {
    println!(
        "| nodes | shards | replicas on a node | messages a node and second | frames | KiB | cluster view |"
    );
    println!("|---:|---:|---:|---:|---:|---:|---:|");
    for shape in shapes {
        if let Err(error) = measure(*shape) {
            eprintln!("{error}");
            return ExitCode::FAILURE;
        }
    }
    ExitCode::SUCCESS
}

fn measure(shape: Shape) -> Result<(), String> {
    let mut executor = Executor::new(1, START_UNIX_MS);
    let network = Network::new(executor.tasks().env(DRIVER), Prng::new(1), NETWORK);
    let sent = Arc::new(Sent::default());
    let starting: Vec<_> = (1..=shape.nodes)
        .map(|node| start(shape, node, &executor, &network, &sent))
        .collect();
    run(&mut executor, STARTING_TIME)?;
    let mut nodes = Vec::new();
    for (process, mut started) in (1..).zip(starting) {
        let node: Arc<RunningNode> = started.try_recv().expect("every node has started");
        network.serves(process, Arc::clone(&node));
        nodes.push(node);
    }
    let replicas = || -> usize { nodes.iter().map(|node| node.shards().len()).sum() };
    while replicas() < REPLICAS * (shape.shards as usize + 1) {
        if executor.now() > FOUNDING_TIME_MAX {
            return Err(format!("only {} replicas were created", replicas()));
        }
        run(&mut executor, SETTLING_TIME)?;
    }
    run(&mut executor, SETTLING_TIME)?;
    if let Some(failure) = nodes.iter().find_map(|node| node.failed()) {
        return Err(format!("a node has stopped: {failure}"));
    }

    let before = sent.now();
    run(&mut executor, MEASURED_TIME)?;
    let after = sent.now();
    let node_seconds = shape.nodes as f64 * MEASURED_TIME.as_secs_f64();
    let [frames, messages, bytes] =
        [0, 1, 2].map(|index| (after[index] - before[index]) as f64 / node_seconds);
    let replicas = replicas() as f64 / nodes.len() as f64;
    let view = nodes[0].watch().next().now_or_never().flatten();
    let view = view
        .and_then(|event| event.view)
        .map_or(0, |view| view.len());
    println!(
        "| {} | {} | {replicas:.0} | {messages:.0} | {frames:.0} | {:.0} | {} KiB |",
        shape.nodes,
        shape.shards,
        bytes / 1024.0,
        view >> 10,
    );
    Ok(())
}

fn run(executor: &mut Executor, time: Duration) -> Result<(), String> {
    let ran = executor.run_for(time);
    ran.map(|_| ()).map_err(|panicked| panicked.to_string())
}

fn start(
    shape: Shape,
    node: ProcessId,
    executor: &Executor,
    network: &Network,
    sent: &Arc<Sent>,
) -> oneshot::Receiver<Arc<RunningNode>> {
    let env = executor.tasks().env(node);
    network.up(node, env.clone(), None);
    let founder = |node: u64| InitialNode {
        node_id: NodeId::new(node),
        address: address(node),
        zone: format!("zone-{node}"),
    };
    let addresses = (1..=shape.nodes).map(|node| (NodeId::new(node), address(node)));
    let addresses = AddressBook::new(addresses);
    let calls = NodeCalls {
        network: network.clone(),
        here: node,
        addresses: addresses.clone(),
        observer: Arc::clone(sent) as _,
        coverage: Coverage::default(),
    };
    let parts = NodeParts {
        cluster: ClusterConfig {
            cluster_id: "idle".to_owned(),
            shards: shape.shards,
            initial_nodes: (1..=shape.nodes).map(founder).collect(),
            purpose: Purpose::Production,
            clock: None,
            node_silence_max: None,
            step_pause: Duration::ZERO,
            first_goal: Default::default(),
            shard_limits: ShardLimits::default(),
        },
        node: NodeId::new(node),
        advertise: address(node),
        zone: format!("zone-{node}"),
        incarnation: node,
        disk_secret: [1; 32],
        founding: true,
        supported: SUPPORTED,
        engine: SimDisk::new(node).open(env.clone()),
        calls: Arc::new(calls),
        addresses,
        upkeep: Upkeep::default(),
        tracer: Default::default(),
        env: env.clone(),
    };
    let (sender, started) = oneshot::channel();
    env.spawn("start", async move {
        let node = RunningNode::start(parts).await;
        let node = node.unwrap_or_else(|error| panic!("{error}"));
        // The receiver is dropped only after a panic.
        let _ = sender.send(node);
    });
    started
}
