//! Starts three nodes and sends them commands and queries.

use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::sync::atomic::{AtomicU8, Ordering};
use std::time::Duration;

use futures_util::StreamExt as _;
use quorate_core::version::SUPPORTED;
use quorate_link::certs::CertificateAuthority;
use quorate_link::client::{ChannelOptions, TlsClient};
use quorate_link::env::Env;
use quorate_link::identity::Role;
use quorate_link::rotation::Reloadable;
use quorate_link::tls::TlsMaterial;
use quorate_node::{ClusterConfig, InitialNode, NodeConfig, Purpose, ShardLimits, StorageTuning};
use quorate_proto::cluster::{SettingChange, SystemOutcome};
use quorate_proto::command::CommandBody;
use quorate_proto::ids::{NodeId, RingPosition, ShardId, SiteCode, SiteKey, SiteType};
use quorate_proto::internal::cluster_client::ClusterClient;
use quorate_proto::internal::shard_client::ShardClient;
use quorate_proto::internal::{
    CommandFrame, ProposeSystemRequest, ReplicaReport, ShardCommand, ShardReply, StatusRequest,
    StatusResponse, shard_command, shard_reply,
};
use quorate_proto::outcome::Outcome;
use quorate_proto::program::Program;
use quorate_proto::query::{Answer, Query};
use quorate_proto::ring::even_split;
use quorate_proto::site::{Region, SiteProfile};
use quorate_proto::{admin, encoding};
use tokio::sync::{mpsc, oneshot};
use tokio_stream::wrappers::ReceiverStream;
use tonic::transport::Channel;

pub(crate) const CLUSTER_ID: &str = "test";
pub(crate) const SHARDS: u32 = 2;

/// How long the nodes may take for anything.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(30);
const RETRY_PAUSE: Duration = Duration::from_millis(50);

/// Three nodes. Each test stops them at its end: RocksDB does not survive the end of a process in which it still works.
pub(crate) struct Cluster {
    /// In the order of the node ids, which start at 1.
    pub(crate) nodes: Vec<TestNode>,
    pub(crate) env: Env,
    pub(crate) authority: CertificateAuthority,
    _dir: tempfile::TempDir,
}

pub(crate) struct TestNode {
    pub(crate) address: String,
    pub(crate) channel: Channel,
    pub(crate) metrics: SocketAddr,
    /// Stands for its certificate files.
    pub(crate) certificates: mpsc::Sender<Result<TlsMaterial, String>>,
    /// Dropped to stop the node.
    running: Option<oneshot::Sender<()>>,
    ended: oneshot::Receiver<()>,
}

impl Cluster {
    /// Starts the nodes. On return every shard has a leader and the program `mask`, which allows two units a week.
    pub(crate) async fn start() -> Self {
        let env = Env::system();
        let authority = CertificateAuthority::new(CLUSTER_ID).unwrap();
        let material = |role: &Role| -> TlsMaterial {
            authority.material(&authority.issue(role, &[]).unwrap())
        };
        let dir = tempfile::tempdir().unwrap();
        let addresses: Vec<SocketAddr> = (0..3).map(|_| free_address()).collect();
        let config = ClusterConfig {
            cluster_id: CLUSTER_ID.to_owned(),
            shards: SHARDS,
            initial_nodes: (1..)
                .zip(&addresses)
                .map(|(id, address)| InitialNode {
                    node_id: NodeId::new(id),
                    address: address.to_string(),
                    zone: format!("zone-{id}"),
                })
                .collect(),
            purpose: Purpose::Production,
            clock: None,
            node_silence_max: None,
            step_pause: Duration::ZERO,
            first_goal: Default::default(),
            shard_limits: ShardLimits::default(),
        };
        let gateway = TlsClient::new(&material(&Role::Gateway("test".to_owned())), &env).unwrap();
        let mut nodes = Vec::new();
        for node in &config.initial_nodes {
            let id = node.node_id;
            let metrics = free_address();
            let (certificates, changes) = mpsc::channel(1);
            let config = NodeConfig {
                seeds: Vec::new(),
                cluster: config.clone(),
                node_id: id,
                listen: node.address.parse().unwrap(),
                advertise: node.address.clone(),
                metrics_listen: Some(metrics),
                zone: node.zone.clone(),
                data_dir: dir.path().join(format!("node-{id}")),
                bootstrap: true,
                migrate: false,
                tls: Reloadable {
                    first: material(&Role::Node(id)),
                    changes: ReceiverStream::new(changes).boxed(),
                },
                storage: StorageTuning::default(),
                snapshot_bytes_per_second: None,
                log_keep_time: None,
                supported: SUPPORTED,
                tracer: Default::default(),
            };
            let (ready, is_ready) = oneshot::channel();
            let (running, stopped) = oneshot::channel::<()>();
            let (end, ended) = oneshot::channel();
            let node_env = env.clone();
            env.spawn("node", async move {
                let shutdown = async {
                    let _ = stopped.await;
                };
                let run = quorate_node::run(config, node_env, ready, Box::pin(shutdown));
                run.await.unwrap();
                let _ = end.send(());
            });
            is_ready.await.unwrap();
            let name = format!("node-{id}.quorate.internal");
            let channel = gateway.connect(&node.address, &name, ChannelOptions::default());
            nodes.push(TestNode {
                address: node.address.clone(),
                channel: channel.await.unwrap(),
                metrics,
                certificates,
                running: Some(running),
                ended,
            });
        }
        let cluster = Self {
            nodes,
            env,
            authority,
            _dir: dir,
        };
        cluster.put_program().await;
        for shard in 1..=SHARDS {
            cluster.leader_of(ShardId::new(shard)).await;
        }
        cluster
    }

    /// A client with the certificate of a role.
    pub(crate) fn client(&self, role: &Role) -> TlsClient {
        let issued = self.authority.issue(role, &[]).unwrap();
        TlsClient::new(&self.authority.material(&issued), &self.env).unwrap()
    }

    /// The nodes that were not stopped, with their indexes.
    pub(crate) fn running(&self) -> impl Iterator<Item = (usize, &TestNode)> {
        let nodes = self.nodes.iter().enumerate();
        nodes.filter(|(_, node)| node.running.is_some())
    }

    /// Stops every node, and waits until it has ended.
    pub(crate) async fn stop(self) {
        let nodes = self.nodes.into_iter().map(|node| {
            drop(node.running);
            node.ended
        });
        for ended in nodes.collect::<Vec<_>>() {
            ended.await.expect("the node ends without an error");
        }
    }

    pub(crate) fn stop_node(&mut self, index: usize) {
        self.nodes[index].running = None;
    }

    /// Repeats `attempt` until it returns a value.
    pub(crate) async fn retry<T>(
        &self,
        what: &str,
        mut attempt: impl AsyncFnMut() -> Option<T>,
    ) -> T {
        let attempts = async {
            loop {
                if let Some(value) = attempt().await {
                    return value;
                }
                self.env.sleep(RETRY_PAUSE).await;
            }
        };
        let result = self.env.timeout(TIMEOUT, attempts).await;
        result.unwrap_or_else(|_| panic!("timed out: {what}"))
    }

    async fn put_program(&self) {
        let command = SettingChange::program(program(), true, "kim");
        let request = ProposeSystemRequest {
            change: encoding::encode(&command).into(),
        };
        self.retry("putting the program", async || {
            for node in &self.nodes {
                let mut client = ClusterClient::new(node.channel.clone());
                // Only the leader of the system shard accepts it.
                if let Ok(response) = client.propose_system(request.clone()).await {
                    let outcome = &response.into_inner().outcome;
                    let outcome: SystemOutcome = encoding::decode("outcome", outcome).unwrap();
                    return outcome.refused.is_none().then_some(());
                }
            }
            None
        })
        .await;
    }

    /// What a node reports about itself.
    pub(crate) async fn status(&self, node: &TestNode) -> StatusResponse {
        let mut client = ClusterClient::new(node.channel.clone());
        let status = client.status(StatusRequest {}).await.unwrap();
        status.into_inner()
    }

    /// The status of all replicas on a node.
    pub(crate) async fn replicas(&self, node: &TestNode) -> Vec<ReplicaReport> {
        self.status(node).await.replicas
    }

    /// Index of the node that leads a shard, once its replica has the program.
    pub(crate) async fn leader_of(&self, shard: ShardId) -> usize {
        self.retry("finding a leader", async || {
            for (index, node) in self.running() {
                let leads = |replica: &ReplicaReport| {
                    replica.shard == shard.get()
                        && replica.is_leader
                        && replica.program_versions.contains_key("mask")
                };
                if self.replicas(node).await.iter().any(leads) {
                    return Some(index);
                }
            }
            None
        })
        .await
    }

    /// Sends a command or query to the running nodes until the shard's leader answers.
    pub(crate) async fn ask(
        &self,
        shard: ShardId,
        body: &shard_command::Body,
    ) -> shard_reply::Body {
        self.retry("asking a shard", async || {
            for (_, node) in self.running() {
                let command = shard_command(1, shard, body.clone());
                let reply = exchange(node, vec![command]).await.remove(0);
                match reply.body.unwrap() {
                    shard_reply::Body::Refusal(_) => {}
                    answer => return Some(answer),
                }
            }
            None
        })
        .await
    }

    pub(crate) async fn write(&self, position: RingPosition, command: &CommandBody) -> Outcome {
        let body = shard_command::Body::Write(encoding::encode(command).into());
        match self.ask(shard_at(position), &body).await {
            shard_reply::Body::Write(reply) => encoding::decode("outcome", &reply.outcome).unwrap(),
            other => panic!("unexpected reply: {other:?}"),
        }
    }

    pub(crate) async fn query(&self, position: RingPosition, query: &Query) -> Answer {
        let body = shard_command::Body::Query(encoding::encode(query).into());
        match self.ask(shard_at(position), &body).await {
            shard_reply::Body::Query(reply) => encoding::decode("answer", &reply.answer).unwrap(),
            other => panic!("unexpected reply: {other:?}"),
        }
    }

    pub(crate) async fn put_site(&self, code: SiteCode) {
        let profile = SiteProfile {
            code,
            name: format!("Pharmacy {code}"),
            address: "1 Example-ro".to_owned(),
            site_type: SiteType::parse("01").unwrap(),
            region: Region::new("Seoul").unwrap(),
            coordinates: None,
        };
        let put = CommandBody::PutSites(vec![profile]);
        let outcome = self.write(site_position(code), &put).await;
        assert!(matches!(outcome, Outcome::PutSites(_)), "{outcome:?}");
    }
}

pub(crate) fn site_position(code: SiteCode) -> RingPosition {
    SiteKey::of(&code).position()
}

pub(crate) fn shard_at(position: RingPosition) -> ShardId {
    let ranges = even_split(SHARDS);
    let index = ranges.iter().position(|range| range.contains(position));
    ShardId::new(index.unwrap() as u32 + 1)
}

/// On a host of its own, because other tests and outgoing connections take ports of 127.0.0.1 at any moment.
fn free_address() -> SocketAddr {
    static HOSTS: AtomicU8 = AtomicU8::new(1);
    let [.., high, low] = std::process::id().to_be_bytes();
    let host = Ipv4Addr::new(127, high | 0x80, low, HOSTS.fetch_add(1, Ordering::Relaxed));
    let listener = TcpListener::bind((host, 0)).unwrap();
    listener.local_addr().unwrap()
}

fn program() -> Program {
    let message = admin::Program {
        id: "mask".to_owned(),
        time_zone: "Asia/Seoul".to_owned(),
        rules: vec![admin::RuleVersion {
            id: "two-a-week".to_owned(),
            limit: 2,
            sale_quantity_max: 10,
            window: Some(admin::rule_version::Window::CalendarWeek(
                admin::CalendarWeek {},
            )),
            ..admin::RuleVersion::default()
        }],
        id_schemes: vec!["KR-RRN".to_owned()],
        ..admin::Program::default()
    };
    Program::try_from(message).unwrap()
}

pub(crate) fn shard_command(
    correlation: u64,
    shard: ShardId,
    body: shard_command::Body,
) -> ShardCommand {
    ShardCommand {
        policy_version: 0,
        any_replica: false,
        trace_context: Vec::new().into(),
        correlation,
        shard: shard.get(),
        epoch: 0,
        time_left_ms: 5_000,
        body: Some(body),
    }
}

/// Sends commands in one frame and returns the replies in the order of their correlation.
pub(crate) async fn exchange(node: &TestNode, commands: Vec<ShardCommand>) -> Vec<ShardReply> {
    let expected = commands.len();
    let (sender, queue) = mpsc::channel(1);
    let frame = CommandFrame {
        cluster_id: CLUSTER_ID.to_owned(),
        commands,
        keeps_alive: false,
        is_behind: false,
        cannot_sell: false,
    };
    sender.send(frame).await.unwrap();
    let mut client = ShardClient::new(node.channel.clone());
    let stream = client.exchange(ReceiverStream::new(queue)).await.unwrap();
    let mut frames = stream.into_inner();
    let mut replies = Vec::new();
    while replies.len() < expected {
        replies.extend(frames.message().await.unwrap().unwrap().replies);
    }
    replies.sort_by_key(|reply| reply.correlation);
    replies
}
