//! Three real nodes, and the calls that gateways and operators make to them.

use std::collections::BTreeMap;
use std::num::NonZeroU32;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::{StreamExt as _, stream};
use quorate_link::Env;
use quorate_node::seams::{RunningNode, SystemError};
use quorate_proto::cluster::SettingChange;
use quorate_proto::command::{CommandBody, RecordSale};
use quorate_proto::id_scheme::IdScheme;
use quorate_proto::ids::{CitizenKey, ShardId, SiteCode, SiteType};
use quorate_proto::internal::{CommandFrame, ShardCommand, shard_command, shard_reply};
use quorate_proto::outcome::{Outcome, RecordOutcome};
use quorate_proto::program::Program;
use quorate_proto::sale::{Claims, Goods, SaleRequest, SaleSite};
use quorate_proto::site::Region;
use quorate_proto::{admin, encoding};
use quorate_sim::disk::{Crash, SimDisk};
use quorate_sim::executor::{DRIVER, Executor};
use quorate_sim::net::{Network, NetworkConditions};
use quorate_sim::plain::{Sent, Setup};
use quorate_sim::plan::START_UNIX_MS;
use quorate_sim::point_of_sale::{program, request_id};
use quorate_sim::prng::Prng;
use tokio::sync::oneshot;

use crate::support::{leads, setup};

/// Commands in one frame.
const FRAME: usize = 256;

pub(crate) type Nodes = Vec<Arc<RunningNode>>;

/// Three nodes that stay down when they stop.
pub(crate) struct Cluster {
    pub(crate) executor: Executor,
    pub(crate) network: Network,
    pub(crate) disks: BTreeMap<u64, Arc<SimDisk>>,
    /// For the nodes that are started from now on.
    pub(crate) setup: Setup,
    pub(crate) sent: Arc<Sent>,
}

impl Cluster {
    pub(crate) fn new(shards: u32) -> Self {
        let executor = Executor::new(1, START_UNIX_MS);
        let env = executor.tasks().env(DRIVER);
        Self {
            executor,
            network: Network::new(env, Prng::new(1), NetworkConditions::CALM),
            disks: (1..=3).map(|node| (node, SimDisk::new(node))).collect(),
            setup: setup(shards),
            sent: Arc::default(),
        }
    }

    /// A cluster whose shards have leaders.
    pub(crate) fn running(shards: u32) -> (Self, Nodes) {
        let mut cluster = Self::new(shards);
        let nodes = cluster.start_all(Duration::from_secs(10));
        (cluster, nodes)
    }

    /// For the tasks of the test.
    pub(crate) fn env(&self) -> Env {
        self.executor.tasks().env(DRIVER)
    }

    /// Frames that the nodes have sent to each other.
    pub(crate) fn frames(&self) -> u64 {
        self.sent.frames.load(Ordering::Relaxed)
    }

    pub(crate) fn start(&mut self, node: u64, incarnation: u64) -> Arc<RunningNode> {
        let Self {
            executor, setup, ..
        } = &*self;
        let calls = setup.connect(executor, &self.network, node, &self.sent);
        let mut starting = setup.start(executor, &self.disks[&node], (node, incarnation), calls);
        self.run(Duration::from_millis(200));
        let started = starting.try_recv().unwrap();
        self.network.serves(node, Arc::clone(&started));
        started
    }

    /// Starts a node on each disk, and lets them run for this long.
    pub(crate) fn start_all(&mut self, duration: Duration) -> Nodes {
        let nodes = (1..=self.disks.len() as u64)
            .map(|node| self.start(node, 1))
            .collect();
        self.run(duration);
        nodes
    }

    /// Kills the process; its writes are kept.
    pub(crate) fn kill(&mut self, node: u64) {
        self.crash(node, Crash::Process);
    }

    pub(crate) fn crash(&mut self, node: u64, how: Crash) {
        self.disks[&node].crash(how);
        self.executor.tasks().kill(node);
        self.network.down(node, false);
    }

    pub(crate) fn run(&mut self, duration: Duration) {
        self.executor.run_for(duration).unwrap();
    }
}

pub(crate) fn leader(nodes: &Nodes, shard: ShardId) -> Option<&Arc<RunningNode>> {
    nodes.iter().find(|node| leads(node, shard))
}

pub(crate) fn leader_index(nodes: &Nodes, shard: ShardId) -> usize {
    nodes.iter().position(|node| leads(node, shard)).unwrap()
}

/// A gateway's frame with these commands and queries, each after its correlation.
pub(crate) fn frame(
    shard: ShardId,
    time_left_ms: u32,
    bodies: impl IntoIterator<Item = (u64, shard_command::Body)>,
) -> CommandFrame {
    let commands = bodies.into_iter().map(|(correlation, body)| ShardCommand {
        correlation,
        shard: shard.get(),
        time_left_ms,
        body: Some(body),
        ..ShardCommand::default()
    });
    CommandFrame {
        cluster_id: "sim".to_owned(),
        commands: commands.collect(),
        ..CommandFrame::default()
    }
}

/// Sells one unit to a citizen of the first data shard, another one for each number.
pub(crate) fn sale(number: u64, site: SiteCode) -> CommandBody {
    let mut citizen = [0; 16];
    citizen[..8].copy_from_slice(&(number << 40).to_be_bytes());
    let sale = SaleRequest {
        citizen: CitizenKey::new(citizen),
        program: program(),
        goods: Goods::from(NonZeroU32::MIN),
        site: SaleSite {
            code: site,
            site_type: SiteType::PHARMACY,
            region: Region::new("Seoul").unwrap(),
        },
        claims: Claims::default(),
        proxy: None,
        site_suspended: false,
        id_scheme: IdScheme::KrRrn,
        id_mismatch: false,
        terms: None,
    };
    CommandBody::RecordSale(RecordSale {
        request_id: request_id(START_UNIX_MS, number),
        sale,
    })
}

pub(crate) fn write(command: &CommandBody) -> shard_command::Body {
    shard_command::Body::Write(encoding::encode(command).into())
}

/// Sends commands and queries to the first data shard, or to the shard into which it was merged, until none is refused, and returns the answers in order.
pub(crate) fn ask(
    cluster: &mut Cluster,
    nodes: &Nodes,
    bodies: &[shard_command::Body],
) -> Vec<shard_reply::Body> {
    let shard = nodes[0].shards()[1];
    for _ in 0..1_000 {
        let frame = frame(shard, 10_000, (0..).zip(bodies.iter().cloned()));
        let frames = stream::once(std::future::ready(frame)).boxed();
        let leader = leader(nodes, shard).expect("the shard has a leader");
        let replies = leader.serve_gateway(frames);
        let (done, mut answered) = oneshot::channel();
        let env = cluster.env();
        env.spawn("gateway", async move {
            let frames: Vec<_> = replies.collect().await;
            let _ = done.send(frames);
        });
        let frames = loop {
            cluster.run(Duration::from_millis(5));
            if let Ok(frames) = answered.try_recv() {
                break frames;
            }
        };
        let mut replies: Vec<_> = frames.into_iter().flat_map(|frame| frame.replies).collect();
        replies.sort_by_key(|reply| reply.correlation);
        let answers = replies.into_iter().map(|reply| reply.body.unwrap());
        let answers: Vec<_> = answers.collect();
        let is_refused = |body: &_| matches!(body, shard_reply::Body::Refusal(_));
        if answers.len() == bodies.len() && !answers.iter().any(is_refused) {
            return answers;
        }
    }
    panic!("the shard refuses some commands");
}

/// Sends one command to that shard.
pub(crate) fn submit(cluster: &mut Cluster, nodes: &Nodes, command: &CommandBody) {
    ask(cluster, nodes, &[write(command)]);
}

pub(crate) fn sell(
    cluster: &mut Cluster,
    nodes: &Nodes,
    numbers: std::ops::Range<u64>,
    site: SiteCode,
) {
    let sales: Vec<_> = numbers.map(|number| write(&sale(number, site))).collect();
    for sales in sales.chunks(FRAME) {
        for answer in ask(cluster, nodes, sales) {
            let shard_reply::Body::Write(reply) = answer else {
                panic!("unexpected answer: {answer:?}");
            };
            let outcome: Outcome = encoding::decode("outcome", &reply.outcome).unwrap();
            let outcome = RecordOutcome::try_from(outcome).unwrap();
            assert_eq!(outcome.verdict.denied, None);
        }
    }
}

/// Allows two units a week.
pub(crate) fn two_a_week() -> Program {
    let message = admin::Program {
        id: program().to_string(),
        time_zone: "Asia/Seoul".to_owned(),
        rules: vec![admin::RuleVersion {
            id: "two-a-week".to_owned(),
            limit: 2,
            sale_quantity_max: 2,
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

pub(crate) fn put_program(cluster: &mut Cluster, nodes: &Nodes) {
    let change = SettingChange::program(two_a_week(), true, "operator");
    assert_eq!(change_setting(cluster, nodes, change), None);
}

/// Changes a setting through the leader of the system shard, and returns why it was refused.
pub(crate) fn change_setting(
    cluster: &mut Cluster,
    nodes: &Nodes,
    change: SettingChange,
) -> Option<String> {
    let (answer, mut answered) = oneshot::channel();
    let nodes = nodes.clone();
    let env = cluster.env();
    env.clone().spawn("operator", async move {
        for node in nodes.iter().cycle() {
            let decided = node.change_setting(change.clone()).await;
            if decided != Err(SystemError::NotLeader) {
                let _ = answer.send(decided);
                return;
            }
            env.sleep(Duration::from_millis(50)).await;
        }
    });
    cluster.run(Duration::from_secs(10));
    answered.try_recv().unwrap().unwrap().refused
}
