//! A cluster for fault injection: real processes behind proxies, each with a clock and syncs that can be changed, and
//! each node on its own file system where the machine permits it.
//!
//! Invariant: dropping it ends every process and removes every mount.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    os::unix::process::ExitStatusExt as _,
    path::PathBuf,
    process::ExitStatus,
    time::Duration,
};

use anyhow::{Context as _, bail, ensure};
use quorate_harness::cluster::{Cluster, ClusterOptions, Process, shards_by_leader};
use quorate_link::Env;
use quorate_proto::admin::GetStatusResponse;
use rand::{RngExt as _, rngs::StdRng};
use rustix::process::Signal;

use crate::{
    capabilities::Capabilities,
    grants::{Led, Probes},
    links::{Endpoint, Links},
    replicas::{self, Replicas},
    shim::{self, Shim},
    volume::{self, Volume},
};

/// Number of gateways: one may fail.
pub const GATEWAYS: u16 = 2;

/// Time limit for questions about the leaders. After it, they count as unknown.
const ASKED_TIME_MAX: Duration = Duration::from_secs(2);

const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// A cluster, and the controls of its faults.
pub struct Testbed {
    /// The processes.
    pub cluster: Cluster,
    /// The network between them.
    pub links: Links,
    /// By process; empty without the preloaded library.
    pub shims: BTreeMap<Endpoint, Shim>,
    /// By node, from 1; empty without volumes.
    pub(crate) volumes: Vec<Volume>,
    /// Measure how long shards are silent.
    pub(crate) probes: Probes,
    /// Power cuts of a single node.
    pub(crate) power_cuts: usize,
    /// The replicas before the current step.
    pub(crate) replicas: Replicas,
    /// How many each shard should have had then.
    pub(crate) replicas_wanted: usize,
    /// The node that is being replaced.
    pub(crate) refilled: Option<u16>,
    /// Number of nodes.
    nodes: u16,
    /// Number of gateways.
    gateways: u16,
    /// Whether the cluster replaces a silent node while a step lasts.
    replaces_nodes: bool,
    /// How far each process's log was searched for panics, in bytes.
    log_searched: BTreeMap<Endpoint, u64>,
}

impl Testbed {
    /// Starts a cluster in a directory, with all the controls that the machine permits.
    ///
    /// # Errors
    /// The cluster did not start.
    pub async fn start(
        mut options: ClusterOptions,
        capabilities: &Capabilities,
        directory: PathBuf,
        seed: u64,
    ) -> anyhow::Result<Self> {
        options.gateways = GATEWAYS;
        options.behind_links = true;
        let mut testbed = Self::lay_out(options, capabilities, directory, seed).await?;
        for node in testbed.nodes() {
            let at = testbed.cluster.node_address(node).parse()?;
            let listens_at = testbed.cluster.node_listens_at(node).parse()?;
            testbed
                .links
                .lay(Endpoint::Node(node), at, listens_at)
                .await?;
        }
        for (endpoint, shim) in &testbed.shims {
            shim.connect_from(endpoint.source())?;
        }
        testbed.found().await?;
        Ok(testbed)
    }

    /// Prepares the files, libraries and volumes of a cluster. It has no proxies yet, and no process runs.
    pub(crate) async fn lay_out(
        mut options: ClusterOptions,
        capabilities: &Capabilities,
        directory: PathBuf,
        seed: u64,
    ) -> anyhow::Result<Self> {
        let (nodes, gateways) = (options.nodes, options.gateways);
        let replaces_nodes = options.replace_silent_nodes_minutes.is_some();
        options.directory = Some(directory);
        let mut cluster = Cluster::lay_out(options).await?;
        let links = Links::new(cluster.env.clone(), seed);
        let work_dir = cluster.path("chaos");
        fs::create_dir_all(&work_dir)?;
        let mut shims = BTreeMap::new();
        if capabilities.no_shim.is_none() {
            let library = shim::build(&work_dir)?;
            for endpoint in all_endpoints(nodes, gateways) {
                let control = work_dir.join(format!("{endpoint}.control"));
                let process = process(&mut cluster, endpoint)?;
                let shim = Shim::preload(&library, process, &control)?;
                shims.insert(endpoint, shim);
            }
        }
        let mut volumes = Vec::new();
        if capabilities.no_volumes.is_none() {
            let switch = volume::build_power_switch(&work_dir)?;
            for node in 1..=nodes {
                let image = work_dir.join(format!("node-{node}.img"));
                let data = cluster.path(&format!("node-{node}/data"));
                volumes.push(Volume::new(&image, &data, &switch)?);
            }
        }
        let probes = Probes::new(cluster.env.clone());
        Ok(Self {
            cluster,
            links,
            shims,
            volumes,
            probes,
            power_cuts: 0,
            replicas: Replicas::default(),
            replicas_wanted: 0,
            refilled: None,
            nodes,
            gateways,
            replaces_nodes,
            log_searched: BTreeMap::new(),
        })
    }

    /// Starts every process for the first time, and waits until the cluster is whole.
    pub(crate) async fn found(&mut self) -> anyhow::Result<()> {
        self.cluster.found().await?;
        self.cluster.await_whole().await.map(drop)
    }

    /// The clock, random numbers and tasks of the test.
    #[must_use]
    pub fn env(&self) -> Env {
        self.cluster.env.clone()
    }

    /// All nodes.
    #[must_use]
    pub fn nodes(&self) -> Vec<u16> {
        (1..=self.nodes).collect()
    }

    /// Waits until the cluster is whole, and notes where its replicas are. Some faults choose their nodes by that.
    ///
    /// # Errors
    /// The cluster does not become whole.
    pub async fn note_replicas(&mut self) -> anyhow::Result<()> {
        let status = self.cluster.await_whole().await?;
        (self.replicas, self.replicas_wanted) = (Replicas::of(&status), replicas::wanted(&status));
        Ok(())
    }

    /// Starts a process that is known to have ended.
    pub(crate) fn start_again(&mut self, endpoint: Endpoint) -> anyhow::Result<()> {
        self.ensure_not_crashed(endpoint)?;
        if let Some(shim) = self.shims.get(&endpoint) {
            shim.forget_drift()?;
        }
        process(&mut self.cluster, endpoint)?.start(&[])
    }

    /// Starts a process unless another fault has already started it.
    pub(crate) fn start_if_down(&mut self, endpoint: Endpoint) -> anyhow::Result<()> {
        self.ensure_not_crashed(endpoint)?;
        match process(&mut self.cluster, endpoint)?.pid() {
            Some(_) => Ok(()),
            None => self.start_again(endpoint),
        }
    }

    /// Fails if a process has ended without a fault that waited for that.
    pub(crate) fn ensure_not_crashed(&mut self, endpoint: Endpoint) -> anyhow::Result<()> {
        match process(&mut self.cluster, endpoint)?.try_end()? {
            Some(status) => bail!("{endpoint} stopped by itself, with {status}"),
            None => Ok(()),
        }
    }

    /// Sends SIGKILL to a running process. It must die of this signal and must not have ended by itself.
    pub(crate) fn kill(&mut self, endpoint: Endpoint) -> anyhow::Result<()> {
        let status = process(&mut self.cluster, endpoint)?.kill();
        died_of_kill(status.with_context(|| format!("{endpoint} does not run"))?)
            .with_context(|| format!("{endpoint} was to be killed"))
    }

    /// The same, unless the process is known to be down.
    pub(crate) fn kill_if_it_runs(&mut self, endpoint: Endpoint) -> anyhow::Result<()> {
        match process(&mut self.cluster, endpoint)?.pid() {
            Some(_) => self.kill(endpoint),
            None => Ok(()),
        }
    }

    /// The process of a node.
    pub(crate) fn node(&mut self, node: u16) -> &mut Process {
        self.cluster.node(node.into())
    }

    /// Sends SIGTERM to a node, which must end within this time and without an error.
    pub(crate) async fn stop(&mut self, node: u16, within: Duration) -> anyhow::Result<()> {
        let (env, process) = (self.env(), self.node(node));
        process.ask_to_end()?;
        let status = process.ended(&env, within).await?;
        ensure!(
            status.success(),
            "node {node} stopped with {status} after SIGTERM"
        );
        Ok(())
    }

    /// Waits for a node to stop by itself, and returns its exit status; `None`: it did not within this time.
    pub(crate) async fn stops_by_itself(
        &mut self,
        node: u16,
        within: Duration,
    ) -> Option<ExitStatus> {
        let env = self.env();
        self.node(node).ended(&env, within).await.ok()
    }

    /// Waits until the cluster is whole, for at most `limit`. Returns whether it is.
    pub(crate) async fn whole_within(&self, limit: Duration) -> bool {
        let whole = self.cluster.await_whole();
        matches!(self.cluster.env.timeout(limit, whole).await, Ok(Ok(_)))
    }

    /// Waits until the cluster is whole, and nodes that were replaced have their share of the replicas again.
    pub(crate) async fn await_settled(&self) -> anyhow::Result<GetStatusResponse> {
        if self.replaces_nodes {
            let are_back =
                async |status: &GetStatusResponse| status.nodes.iter().all(|node| !node.drained);
            self.cluster.await_whole().await?;
            self.cluster
                .await_status("no node is drained", are_back)
                .await?;
            self.cluster.await_operations().await?;
        }
        self.cluster.await_whole().await
    }

    /// Whether the cluster will give the replicas of these nodes to others.
    pub(crate) fn can_replace(&self, down: &BTreeSet<u16>) -> bool {
        self.replaces_nodes && usize::from(self.nodes) >= down.len() + self.replicas_wanted
    }

    /// The complete lines that a process has logged since the last call, to be searched for panics.
    pub(crate) fn new_log_lines(&mut self, endpoint: Endpoint) -> anyhow::Result<String> {
        let from = self.log_searched.entry(endpoint).or_default();
        let log = process(&mut self.cluster, endpoint)?.log_since(*from);
        let whole_lines = log.rfind('\n').map_or("", |end| &log[..=end]);
        *from += whole_lines.len() as u64;
        Ok(whole_lines.to_owned())
    }

    /// Searches the logs of all nodes and gateways since the last call.
    ///
    /// # Errors
    /// A process has panicked.
    pub fn ensure_no_panics(&mut self) -> anyhow::Result<()> {
        for endpoint in all_endpoints(self.nodes, self.gateways) {
            let panics = panics(&self.new_log_lines(endpoint)?);
            ensure!(
                panics.is_empty(),
                "{endpoint} panicked: {}",
                panics.join("\n")
            );
        }
        Ok(())
    }

    /// The data directory of a node.
    pub(crate) fn data(&self, node: u16) -> PathBuf {
        self.cluster.path(&format!("node-{node}/data"))
    }

    /// Controls a node's clock and syncs.
    pub(crate) fn shim(&self, node: u16) -> anyhow::Result<&Shim> {
        let shim = self.shims.get(&Endpoint::Node(node));
        shim.context("no library is preloaded")
    }

    /// The file system of a node.
    pub(crate) fn volume(&mut self, node: u16) -> anyhow::Result<&mut Volume> {
        let volume = self.volumes.get_mut(usize::from(node) - 1);
        volume.context("there are no volumes")
    }

    /// The node that leads the most shards, of those that are not affected yet, and these shards. Any node if the
    /// leaders are unknown.
    pub(crate) async fn busiest(&self, affected: &[u16], rng: &mut StdRng) -> (u16, Led) {
        let any = pick(&self.nodes(), affected, rng);
        let (by_leader, unknown) = self.leads().await;
        let leads = |node: u16| {
            let led = by_leader.get(&u64::from(node));
            led.cloned().unwrap_or_default()
        };
        let free = self
            .nodes()
            .into_iter()
            .filter(|node| !affected.contains(node));
        let leading = free.filter(|node| !leads(*node).is_empty());
        let node = leading.max_by_key(|node| leads(*node).len()).unwrap_or(any);
        let shards = leads(node);
        (node, Led { shards, unknown })
    }

    /// The shards that a node leads.
    pub(crate) async fn led(&self, node: u16) -> Led {
        let (mut by_leader, unknown) = self.leads().await;
        let shards = by_leader.remove(&u64::from(node)).unwrap_or_default();
        Led { shards, unknown }
    }

    /// The shards that each node leads, and the number of shards whose leader is unknown.
    async fn leads(&self) -> (BTreeMap<u64, Vec<u32>>, usize) {
        let env = &self.cluster.env;
        let leaders = env.timeout(ASKED_TIME_MAX, self.cluster.leaders()).await;
        let leaders = leaders.ok().and_then(Result::ok).unwrap_or_default();
        let by_leader = shards_by_leader(&leaders);
        let known: usize = by_leader.values().map(Vec::len).sum();
        let unknown = (self.cluster.shards() as usize).saturating_sub(known);
        (by_leader, unknown)
    }
}

impl Drop for Testbed {
    fn drop(&mut self) {
        // Before the volumes: a file system can only be unmounted when no process has files open on it.
        self.cluster.kill_all();
        self.volumes.clear();
    }
}

/// Whether a condition comes to hold within this time.
pub(crate) async fn holds_within(
    cluster: &Cluster,
    limit: Duration,
    mut holds: impl AsyncFnMut() -> bool,
) -> bool {
    let deadline = cluster.env.monotonic() + limit;
    while !holds().await {
        if cluster.env.monotonic() > deadline {
            return false;
        }
        cluster.env.sleep(POLL_INTERVAL).await;
    }
    true
}

/// A random node that is not affected yet; any node if all are.
pub(crate) fn pick(among: &[u16], affected: &[u16], rng: &mut StdRng) -> u16 {
    let mut free: Vec<u16> = among.to_vec();
    free.retain(|node| !affected.contains(node));
    let from = if free.is_empty() { among } else { &free };
    from[rng.random_range(0..from.len())]
}

/// Every node and gateway of a cluster that has so many.
pub(crate) fn all_endpoints(nodes: u16, gateways: u16) -> impl Iterator<Item = Endpoint> {
    let nodes = (1..=nodes).map(Endpoint::Node);
    nodes.chain((1..=gateways).map(Endpoint::Gateway))
}

/// The process of an endpoint.
pub(crate) fn process(cluster: &mut Cluster, endpoint: Endpoint) -> anyhow::Result<&mut Process> {
    match endpoint {
        Endpoint::Node(node) => Ok(cluster.node(node.into())),
        Endpoint::Gateway(gateway) => Ok(&mut cluster.gateways[usize::from(gateway) - 1]),
        Endpoint::Other => bail!("the test itself is not a process of the cluster"),
    }
}

/// Checks that a process died of SIGKILL and had not crashed before.
fn died_of_kill(status: ExitStatus) -> anyhow::Result<()> {
    let killed = status.signal() == Some(Signal::KILL.as_raw());
    ensure!(killed, "it had stopped by itself, with {status}");
    Ok(())
}

/// Each panic in a log, with its message.
pub(crate) fn panics(log: &str) -> Vec<String> {
    // The message is on the line after the location.
    let pairs = log.lines().zip(log.lines().skip(1).chain([""]));
    let panics = pairs.filter(|(line, _)| line.contains("panicked at"));
    panics
        .map(|(line, message)| format!("{line} {message}"))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_crashed_process_does_not_count_as_killed() {
        assert!(died_of_kill(ExitStatus::from_raw(Signal::KILL.as_raw())).is_ok());
        let aborted = ExitStatus::from_raw(Signal::ABORT.as_raw());
        let (ended, failed) = (ExitStatus::from_raw(0), ExitStatus::from_raw(101 << 8));
        for status in [aborted, ended, failed] {
            assert!(died_of_kill(status).is_err(), "{status}");
        }
    }

    #[test]
    fn a_panic_is_found_with_its_message() {
        let log = "{\"level\":\"INFO\",\"said\":\"up\"}\nthread 'main' panicked at node/src/run.rs:7:9:\n\
                   the log goes backwards\nnote: run with `RUST_BACKTRACE=1`\n";
        let expected = "thread 'main' panicked at node/src/run.rs:7:9: the log goes backwards";
        assert_eq!(panics(log), [expected]);
        assert!(panics("a node that panics is no node\n").is_empty());
    }
}
