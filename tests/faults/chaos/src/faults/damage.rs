//! Faults that make a node lose its disk: changed and missing bytes, an old copy, no database. Always on a minority
//! of nodes. The node must notice before it serves anything from that disk.

use std::{
    fs::{self, File},
    path::Path,
    process::Command,
    time::Duration,
};

use anyhow::{Context as _, bail, ensure};
use rand::rngs::StdRng;

use super::{InjectedFault, files, proof};
use crate::{
    kind::Kind,
    links::Endpoint,
    testbed::{Testbed, holds_within},
};

/// Damage is found when the node starts, or when every row is read once.
const NOTICED_AT_START_MAX: Duration = Duration::from_secs(10);
const NOTICED_ON_READING_MAX: Duration = Duration::from_secs(10);
/// Time to read every row once. It is exceeded where the cluster is too busy to become whole.
const READ_WHOLE_MAX: Duration = Duration::from_secs(30);
/// Damage can hit bytes that are never read again. Then another file is damaged.
const ATTEMPTS: usize = 4;
/// How long a node runs after its disk was copied, and the limit for it to become whole before that.
const LIFE_AFTER_COPY: Duration = Duration::from_secs(4);
const WHOLE_AGAIN_MAX: Duration = Duration::from_secs(15);

/// Pause between two attempts to read everything.
const READ_PAUSE: Duration = Duration::from_millis(200);

/// Time limit for a file to grow long enough to be truncated.
const LONG_FILE_TIME_MAX: Duration = Duration::from_secs(60);

/// Words in a node's message about damage. Each names the problem; none is a panic.
const COMPLAINTS: [&str; 4] = ["damaged", "Corruption", "older copy", "checksum"];

pub(super) async fn change_files(
    testbed: &mut Testbed,
    fault: &mut InjectedFault,
    rng: &mut StdRng,
) -> anyhow::Result<()> {
    let (node, data) = (fault.first()?, testbed.data(fault.first()?));
    for attempt in 0..ATTEMPTS {
        if fault.kind == Kind::Truncation {
            let is_long = async || files::has_long_file(&data);
            let has_grown = holds_within(&testbed.cluster, LONG_FILE_TIME_MAX, is_long).await;
            ensure!(has_grown, "no file of node {node} is growing");
        }
        testbed.kill(Endpoint::Node(node))?;
        let damage = match fault.kind {
            Kind::BitFlip => files::flip_bit(&data, attempt, rng)?,
            _ => files::cut_off(&data, rng)?,
        };
        fault.prove(&damage.what);
        match start_damaged(testbed, fault, node).await? {
            Notice::Stopped(message) => {
                fault.prove(message);
                return Ok(());
            }
            Notice::Nothing {
                everything_was_read,
            } => fault.prove(damage.why_unnoticed(everything_was_read)?),
        }
    }
    bail!(
        "node {node} never noticed the damage: {}",
        fault.proof.join("; ")
    );
}

/// Whether a node noticed that its disk is damaged.
enum Notice {
    /// It noticed and stopped, with this message.
    Stopped(String),
    /// It did not notice.
    Nothing {
        /// Whether every row was read, so that the damage should have been found.
        everything_was_read: bool,
    },
}

/// Starts a node with a damaged disk and waits for it to stop by itself.
async fn start_damaged(
    testbed: &mut Testbed,
    fault: &InjectedFault,
    node: u16,
) -> anyhow::Result<Notice> {
    testbed.start_again(Endpoint::Node(node))?;
    let mut ended = testbed.stops_by_itself(node, NOTICED_AT_START_MAX).await;
    let mut everything_was_read = false;
    if ended.is_none() {
        // Reads every row of every replica. A node only reports the damage that this finds, and stops when a sale reads it.
        let env = testbed.env();
        let deadline = env.monotonic() + READ_WHOLE_MAX;
        while !everything_was_read && ended.is_none() && env.monotonic() < deadline {
            let left = deadline.saturating_sub(env.monotonic());
            let read = env.timeout(left, testbed.cluster.verify()).await;
            everything_was_read = matches!(read, Ok(Ok(_)));
            ended = testbed.stops_by_itself(node, READ_PAUSE).await;
        }
    }
    if ended.is_none() {
        ended = testbed.stops_by_itself(node, NOTICED_ON_READING_MAX).await;
    }
    let Some(status) = ended else {
        return Ok(Notice::Nothing {
            everything_was_read,
        });
    };
    let log = testbed.node(node).log_since(fault.log);
    let said = proof::complaint(&log, &COMPLAINTS)?;
    Ok(Notice::Stopped(format!(
        "node {node} stopped with {status}: {said}"
    )))
}

/// Puts an old copy of a node's disk back. The node has forgotten votes and entries that it acknowledged after the
/// copy was made.
pub(super) async fn put_old_copy_back(
    testbed: &mut Testbed,
    fault: &mut InjectedFault,
) -> anyhow::Result<()> {
    let node = fault.first()?;
    let (data, env) = (testbed.data(node), testbed.env());
    let copy = testbed.cluster.path(&format!("chaos/copy-of-{node}"));
    testbed.kill(Endpoint::Node(node))?;
    if copy.exists() {
        fs::remove_dir_all(&copy)?;
    }
    copy_into(&data, &copy)?;
    testbed.start_again(Endpoint::Node(node))?;
    testbed.whole_within(WHOLE_AGAIN_MAX).await;
    env.sleep(LIFE_AFTER_COPY).await;
    testbed.kill(Endpoint::Node(node))?;
    empty(&data)?;
    copy_into(&copy, &data)?;
    fs::remove_dir_all(&copy)?;
    match start_damaged(testbed, fault, node).await? {
        Notice::Stopped(message) => fault.prove(message),
        Notice::Nothing { .. } => bail!("node {node} serves from an old copy of its disk"),
    }
    Ok(())
}

/// Deletes a node's database but keeps its identity file: under its old replica ids the node has forgotten
/// everything.
pub(super) async fn lose_database(
    testbed: &mut Testbed,
    fault: &mut InjectedFault,
) -> anyhow::Result<()> {
    let node = fault.first()?;
    let database = testbed.data(node).join("db");
    testbed.kill(Endpoint::Node(node))?;
    fs::remove_dir_all(&database).with_context(|| format!("delete {}", database.display()))?;
    match start_damaged(testbed, fault, node).await? {
        Notice::Stopped(message) => fault.prove(message),
        Notice::Nothing { .. } => {
            bail!("node {node} serves under its old ids without its database")
        }
    }
    Ok(())
}

/// Empties a node's disk and starts the node. It joins as a new node, and all its groups change members.
pub(super) fn replace(testbed: &mut Testbed, fault: &mut InjectedFault) -> anyhow::Result<()> {
    let (node, data) = (fault.first()?, testbed.data(fault.first()?));
    // The node is down already if all nodes were killed, or if damage has stopped it.
    testbed.kill_if_it_runs(Endpoint::Node(node))?;
    empty(&data)?;
    // The deletion must survive a power cut that follows.
    File::open(&data)?.sync_all()?;
    testbed.start_again(Endpoint::Node(node))?;
    fault.over = Some(testbed.env().monotonic());
    fault.emptied = Some(node);
    fault.prove(format!("node {node} was replaced"));
    Ok(())
}

fn copy_into(from: &Path, to: &Path) -> anyhow::Result<()> {
    fs::create_dir_all(to)?;
    let status = Command::new("cp")
        .arg("-a")
        .arg(from.join("."))
        .arg(to)
        .status()?;
    ensure!(status.success(), "cannot copy {}", from.display());
    Ok(())
}

/// Keeps the directory itself, which may be a mount point.
fn empty(directory: &Path) -> anyhow::Result<()> {
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        if path.is_dir() {
            fs::remove_dir_all(path)?;
        } else {
            fs::remove_file(path)?;
        }
    }
    Ok(())
}
