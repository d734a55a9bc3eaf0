//! Idle clusters of any size: what their nodes send each other, and how large the cluster view is.

use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::{FutureExt as _, StreamExt as _};
use quorate_core::limits::REPLICAS;
use quorate_sim::disk::SimDisk;
use quorate_sim::executor::{DRIVER, Executor};
use quorate_sim::net::{Network, NetworkConditions};
use quorate_sim::plain::{Sent, Setup};
use quorate_sim::plan::START_UNIX_MS;
use quorate_sim::prng::Prng;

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
    let network = Network::new(
        executor.tasks().env(DRIVER),
        Prng::new(1),
        NetworkConditions::CALM,
    );
    let sent = Arc::new(Sent::default());
    let setup = Setup::new(shape.nodes, shape.shards);
    let start = |node| {
        let calls = setup.connect(&executor, &network, node, &sent);
        setup.start(&executor, &SimDisk::new(node), (node, node), calls)
    };
    let starting: Vec<_> = (1..=shape.nodes).map(start).collect();
    run(&mut executor, STARTING_TIME)?;
    let mut nodes = Vec::new();
    for (process, mut started) in (1..).zip(starting) {
        let node = started.try_recv().expect("every node has started");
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

    let counts =
        || [&sent.frames, &sent.messages, &sent.bytes].map(|count| count.load(Ordering::Relaxed));
    let before = counts();
    run(&mut executor, MEASURED_TIME)?;
    let after = counts();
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
