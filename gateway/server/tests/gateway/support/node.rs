//! A node that speaks the internal protocol and replies what a script says.

use std::{
    collections::{BTreeMap, VecDeque},
    pin::Pin,
    sync::{Arc, Mutex},
    time::Duration,
};

use futures_util::{Stream, StreamExt as _, future::BoxFuture, stream};
use prost::Message as _;
use quorate_link::{ClientAuth, Env, Role, TlsServer, certs::CertificateAuthority};
use quorate_proto::{
    audit::OperatorAction,
    cluster::{ClusterView, SettingChange, SystemOutcome},
    command::CommandBody,
    counts::{ShardSummary, StockAudit},
    desk::DeskOutcome,
    encoding::{decode, encode},
    ids::{ClassId, FoundingId, NodeId, ProductId, ProgramId, RuleId, SiteCode, SiteType},
    internal::{
        ActivityRequest, ActivityResponse, AllowFoundingRequest, AllowFoundingResponse,
        AuditStockRequest, AuditStockResponse, AwaitMergeRequest, AwaitMergeResponse, ClusterEvent,
        CommandFrame, CompareSalesRequest, CompareSalesResponse, CopyShardRequest,
        DeliverStockRequest, DeliverStockResponse, DigestRequest, DigestResponse, GatewayReport,
        InventoryRequest, InventoryResponse, KeepCheckpointsRequest, KeepCheckpointsResponse,
        KeptSalesRequest, KeptSalesResponse, Leadership, ProposeForNodeRequest,
        ProposeSystemRequest, ProposeSystemResponse, QueryReply, Refusal, RepairSystemRequest,
        RepairSystemResponse, ReplyFrame, ReportActivityResponse, ShardCommand, ShardReply,
        SiteFrame, SnapshotFrame, StatusRequest, StatusResponse, WatchRequest, WatchSitesRequest,
        WriteReply, cluster_server, refusal::Kind, shard_command, shard_reply, shard_server,
    },
    outcome::{
        CommandError, CommandErrorKind, Outcome, PutDeviceOutcome, PutSitesOutcome, RecordOutcome,
        SessionOutcome, SlipOutcome, SlipResult, StockOutcome, VoidOutcome,
    },
    query::{Answer, DeviceAnswer, DevicesAnswer, Page, Query, StockAnswer},
    reach::PROBE_SHARD,
    register::{HolderAnswer, RegisterRow},
    sale::{SaleKind, Verdict, Window},
    site::{Region, SiteProfile, SiteState},
    stock::{SiteSale, StockRecord},
};
use tokio::{
    net::TcpListener,
    sync::{mpsc, watch},
};
use tonic::{Request, Response, Status, Streaming, transport::Server};

use super::{CLUSTER_ID, DEVICE, SITE, device_key};

/// A command or query that reached a node.
#[derive(Clone, Debug)]
pub(crate) struct Received {
    pub(crate) shard: u32,
    pub(crate) epoch: u64,
    pub(crate) time_left_ms: u32,
    pub(crate) policy_version: u64,
    pub(crate) body: Body,
}

#[derive(Clone, Debug)]
pub(crate) enum Body {
    Write(CommandBody),
    Query(Query),
}

impl Received {
    fn read(message: &ShardCommand) -> Received {
        Received {
            shard: message.shard,
            epoch: message.epoch,
            time_left_ms: message.time_left_ms,
            policy_version: message.policy_version,
            body: match message.body.as_ref().unwrap() {
                shard_command::Body::Write(bytes) => Body::Write(decode("command", bytes).unwrap()),
                shard_command::Body::Query(bytes) => Body::Query(decode("query", bytes).unwrap()),
            },
        }
    }

    fn is_login(&self) -> bool {
        matches!(self.query(), Some(Query::Device { .. }))
    }

    /// The command, if it is not a query.
    pub(crate) fn command(&self) -> Option<&CommandBody> {
        match &self.body {
            Body::Write(command) => Some(command),
            Body::Query(_) => None,
        }
    }

    /// The query, if it is not a command.
    pub(crate) fn query(&self) -> Option<&Query> {
        match &self.body {
            Body::Write(_) => None,
            Body::Query(query) => Some(query),
        }
    }
}

/// What a node does with a command or query.
#[derive(Clone, Debug)]
pub(crate) enum Reply {
    Outcome(Outcome),
    Answer(Answer),
    Refusal(Refusal),
    /// It never replies.
    Silence,
    /// It ends the stream, and with it the connection.
    HangUp,
}

impl Reply {
    /// The message; `None` if there is none.
    fn body(self) -> Option<shard_reply::Body> {
        Some(match self {
            Reply::Outcome(outcome) => shard_reply::Body::Write(WriteReply {
                outcome: encode(&outcome).into(),
                term: 4,
                log_index: 5,
                ordinal: 6,
            }),
            Reply::Answer(answer) => shard_reply::Body::Query(QueryReply {
                answer: encode(&answer).into(),
                term: 4,
                log_index: 5,
            }),
            Reply::Refusal(refusal) => shard_reply::Body::Refusal(refusal),
            Reply::Silence | Reply::HangUp => return None,
        })
    }
}

/// A refusal that names no leader.
pub(crate) fn refuse(kind: Kind) -> Reply {
    Reply::Refusal(Refusal {
        kind: kind.into(),
        ..Refusal::default()
    })
}

/// "I am not the leader, but this node is."
pub(crate) fn refer_to(leader_node: u64) -> Reply {
    Reply::Refusal(Refusal {
        kind: Kind::NotLeader.into(),
        leader_node,
        detail: String::new(),
    })
}

/// The command could not be decided.
pub(crate) fn command_error(kind: CommandErrorKind) -> Reply {
    Reply::Outcome(Outcome::Error(CommandError::new(kind, "scripted")))
}

/// Gives each of these replies once, in order, and then does what `rest` says. Queries for device keys do not count and
/// succeed: a gateway without a current site feed may send one at any time.
pub(crate) fn in_turn(
    replies: impl IntoIterator<Item = Reply>,
    rest: impl Fn(&Received) -> Reply,
) -> impl Fn(&Received) -> Reply {
    let replies: Mutex<VecDeque<Reply>> = Mutex::new(replies.into_iter().collect());
    move |received: &Received| {
        if received.is_login() {
            return succeed(received);
        }
        let next = replies.lock().unwrap().pop_front();
        next.unwrap_or_else(|| rest(received))
    }
}

/// What a healthy leader replies: it grants every sale, accepts every change and knows one device.
pub(crate) fn succeed(received: &Received) -> Reply {
    match &received.body {
        Body::Write(command) => Reply::Outcome(outcome_of(command)),
        Body::Query(query) => Reply::Answer(answer_to(query)),
    }
}

fn outcome_of(command: &CommandBody) -> Outcome {
    match command {
        CommandBody::RecordSale(record) => {
            let remaining = 2u32.saturating_sub(record.sale.goods.quantity.get());
            Outcome::Record(RecordOutcome {
                verdict: granted(remaining),
                repeated: false,
                undone_at_ms: None,
                settlement: None,
            })
        }
        CommandBody::RecordSlip(_)
        | CommandBody::RecordLateSlip(_)
        | CommandBody::ReviewLargeSale(_)
        | CommandBody::ReviewListedSlip(_) => Outcome::Slip(SlipOutcome {
            remaining: 1,
            ..slip_outcome(SlipResult::Accepted)
        }),
        CommandBody::VoidSale(_) => Outcome::Void(VoidOutcome {
            refused: None,
            quantity: 2,
            remaining: 2,
            decided_at_ms: 1,
            repeated: false,
            lines: Vec::new(),
        }),
        CommandBody::PutSites(sites) => Outcome::PutSites(PutSitesOutcome {
            added: u32::try_from(sites.len()).unwrap(),
            ..PutSitesOutcome::default()
        }),
        CommandBody::PutDevice(_) => Outcome::PutDevice(PutDeviceOutcome::Enrolled),
        CommandBody::ChangeStock { change, .. } => Outcome::Stock(StockOutcome::Changed {
            stock: change.kind.product().map(|product| (product, stock())),
            repeated: false,
        }),
        CommandBody::CountSession(_) => Outcome::Session(SessionOutcome::Counted),
        CommandBody::ForgetSessions { .. } => Outcome::Session(SessionOutcome::Forgotten(1)),
        CommandBody::SuspendSite { .. } => Outcome::Stock(StockOutcome::Changed {
            stock: None,
            repeated: false,
        }),
        _ => Outcome::Done,
    }
}

fn answer_to(query: &Query) -> Answer {
    match query {
        Query::Check(_) => Answer::Check(granted(2)),
        Query::Sales { .. } => Answer::Sales(last_page(Vec::new())),
        Query::Device {
            site_code,
            device_id,
        } => {
            let is_known = site_code.as_str() == SITE;
            let is_enrolled = is_known && device_id.as_str() == DEVICE;
            Answer::Device(DeviceAnswer {
                site: is_known.then(site),
                public_key: is_enrolled.then(|| device_key().verifying_key().to_bytes().into()),
                suspended: false,
                revoked: Vec::new(),
                slips_until_ms: None,
                suspensions: Vec::new(),
            })
        }
        Query::Daily { .. } => Answer::Daily(last_page(Vec::new())),
        Query::Shadow { .. } => Answer::Shadow(Vec::new()),
        Query::ProgramVersion { .. } => Answer::ProgramVersion(None),
        Query::Stock { .. } => Answer::Stock(StockAnswer {
            site: None,
            now_ms: 0,
        }),
        Query::KeyBlocked { .. } => Answer::KeyBlocked(false),
        Query::KeyHolders { .. } => Answer::KeyHolders(last_page(Vec::new())),
        Query::Fleet(_) => Answer::Fleet(last_page(Vec::new())),
        Query::Devices { .. } => Answer::Devices(DevicesAnswer {
            devices: None,
            codes: None,
        }),
        Query::SiteSales { .. } => Answer::SiteSales(last_page(Vec::new())),
        Query::AwaitedSlips(_) => Answer::AwaitedSlips(last_page(Vec::new())),
        Query::OverQuota { .. } | Query::Irregular { .. } => {
            Answer::OverQuota(last_page(Vec::new()))
        }
        Query::SetAside(_) => Answer::SetAside(last_page(Vec::new())),
        Query::KeptSlip { .. } => Answer::FrozenRecord(last_page(Vec::new())),
        Query::Statements(_) => Answer::Statements(last_page(Vec::new())),
        Query::Unsettled { .. } => Answer::Unsettled(last_page(Vec::new())),
        Query::DeskDays { .. } | Query::PortalDays { .. } => {
            Answer::DeskDays(last_page(Vec::new()))
        }
        Query::Feed { .. } | Query::Feeds { .. } => Answer::Feed(Default::default()),
        Query::Imports(_) => Answer::Imports(Default::default()),
        Query::ScanRegister(_) => Answer::Scanned(Default::default()),
        Query::PlanRows(_) => {
            Answer::RowEffects(quorate_proto::register::import::RowEffects { rows: Vec::new() })
        }
        Query::Audit { .. } => Answer::Audit(Vec::new()),
        Query::LogPosition => Answer::LogPosition,
        Query::Holder { .. } => holder(None),
        Query::Balance(_) => Answer::Balance(Default::default()),
        Query::Log { .. } => Answer::Log(None),
        Query::FrozenRecord { .. } => Answer::FrozenRecord(last_page(Vec::new())),
    }
}

/// A holder with this row, who has bought nothing.
pub(crate) fn holder(row: Option<RegisterRow>) -> Answer {
    Answer::Holder(HolderAnswer {
        row,
        class: row.map_or(ClassId::other(), |row| row.entitlement.class),
        rule: None,
        standings: Vec::new(),
        denials: Vec::new(),
        now_ms: 0,
    })
}

/// As [`succeed`], where an operator has accepted the device's slips until this time.
pub(crate) fn accept_slips(received: &Received, until_ms: Option<i64>) -> Reply {
    let mut reply = succeed(received);
    if let Reply::Answer(Answer::Device(device)) = &mut reply {
        device.slips_until_ms = until_ms;
    }
    reply
}

/// What a leader replies to a sale that it has recorded before.
pub(crate) fn repeat(received: &Received, undone_at_ms: Option<i64>) -> Reply {
    let mut reply = succeed(received);
    if let Reply::Outcome(Outcome::Record(record)) = &mut reply {
        (record.repeated, record.undone_at_ms) = (true, undone_at_ms);
    }
    reply
}

pub(crate) fn slip_outcome(result: SlipResult) -> SlipOutcome {
    SlipOutcome {
        result,
        over_by: 0,
        remaining: 0,
        irregularity: None,
        irregularity_detail: None,
        product: None,
        undone_at_ms: None,
    }
}

/// A sale of masks, as its site keeps it.
pub(crate) fn site_sale(kind: SaleKind, quantity: u32, over_by: u32) -> SiteSale {
    SiteSale {
        program: ProgramId::parse("mask").unwrap(),
        product: product(),
        quantity,
        kind,
        over_by,
        voided_at_ms: None,
        granted: None,
        line: None,
        flag: None,
    }
}

/// The site of the device, open and without stock.
pub(crate) fn site_state() -> SiteState {
    SiteState {
        profile: site(),
        suspended: false,
        revoked_keys: Vec::new(),
        notice: String::new(),
        updated_at_ms: 0,
        products: Vec::new(),
        closed: false,
    }
}

/// A frame of the feed of shard 1. A snapshot has all its sites.
pub(crate) fn site_frame(term: u64, is_snapshot: bool, sites: &[SiteState]) -> SiteFrame {
    SiteFrame {
        shard: 1,
        term,
        snapshot_start: is_snapshot,
        snapshot_end: is_snapshot,
        sites: sites.iter().map(|site| encode(site).into()).collect(),
        ..SiteFrame::default()
    }
}

/// A page behind which there is no other.
pub(crate) fn last_page<T>(rows: Vec<T>) -> Page<T> {
    Page {
        rows,
        next: Vec::new(),
    }
}

pub(crate) fn product() -> ProductId {
    ProductId::parse("mask").unwrap()
}

/// The site of the device.
pub(crate) fn site() -> SiteProfile {
    SiteProfile {
        code: SiteCode::parse(SITE).unwrap(),
        name: "보승약국".into(),
        address: "서울특별시 용산구".into(),
        site_type: SiteType::PHARMACY,
        region: Region::new("서울특별시").unwrap(),
        coordinates: None,
    }
}

/// The site's masks: 239 on hand, 199 available.
pub(crate) fn stock() -> StockRecord {
    StockRecord {
        received: 250,
        adjusted: -2,
        sold: 10,
        voided: 1,
        held: 40,
        sales_stopped: false,
        updated_at_ms: 1_583_887_200_000,
        last_received_ms: Some(1_583_883_600_000),
        last_sold_ms: Some(1_583_887_200_000),
        sold_out_date: None,
        accepted: None,
        books: None,
    }
}

fn granted(remaining: u32) -> Verdict {
    Verdict {
        denied: None,
        remaining,
        limit: 2,
        decided_at_ms: 1,
        rule: Some(RuleId::parse("r1").unwrap()),
        window: Some(Window {
            start_ms: 1,
            end_ms: 2,
        }),
        next_eligible_ms: None,
        sales: Vec::new(),
        details: None,
    }
}

/// What the node has published about the cluster.
#[derive(Clone, Default)]
struct Published {
    view: Option<ClusterView>,
    /// Term and node by shard.
    leaders: BTreeMap<u32, (u64, u64)>,
    /// Every stream of events ends at once.
    is_down: bool,
}

#[derive(Default)]
struct SiteFeed {
    /// Sent first to every new subscriber.
    snapshot: Vec<SiteFrame>,
    subscribers: Vec<mpsc::UnboundedSender<SiteFrame>>,
}

type Script = Arc<dyn Fn(&Received) -> Reply + Send + Sync>;

#[derive(Clone)]
struct State {
    site_feed: Arc<Mutex<SiteFeed>>,
    script: Arc<Mutex<Script>>,
    reply_delay: Arc<Mutex<Duration>>,
    /// A stream stalls at a command with more bytes.
    command_bytes_max: Arc<Mutex<usize>>,
    /// Streams that have stalled so.
    stalls: watch::Sender<usize>,
    received: Arc<Mutex<Vec<Received>>>,
    published: watch::Sender<Published>,
    /// Streams of commands that were ever opened.
    streams: watch::Sender<usize>,
    /// Frames without commands that promised another frame.
    keepalives: watch::Sender<usize>,
    /// While this is set, proposals wait.
    hangs: watch::Sender<bool>,
    status: Arc<Mutex<Option<StatusResponse>>>,
    /// By shard.
    digests: Arc<Mutex<BTreeMap<u32, DigestResponse>>>,
    copy: Arc<Mutex<Option<Vec<SnapshotFrame>>>>,
    audits: Arc<Mutex<VecDeque<Option<StockAudit>>>>,
    proposals: Arc<Mutex<Vec<SettingChange>>>,
    decide: Arc<Mutex<Result<SystemOutcome, Status>>>,
    audited: Arc<Mutex<Vec<OperatorAction>>>,
    env: Env,
}

/// See the module's documentation.
pub(crate) struct ScriptedNode {
    pub(crate) id: u64,
    pub(crate) address: String,
    state: State,
}

impl ScriptedNode {
    pub(crate) async fn start(
        id: u64,
        authority: &CertificateAuthority,
        env: &Env,
    ) -> ScriptedNode {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let issued = authority.issue(&Role::Node(NodeId(id)), &[]).unwrap();
        let incoming = TlsServer::new(&authority.material(&issued), ClientAuth::Required, env)
            .unwrap()
            .incoming(listener);
        let state = State {
            site_feed: Arc::default(),
            script: Arc::new(Mutex::new(Arc::new(succeed))),
            reply_delay: Arc::default(),
            command_bytes_max: Arc::new(Mutex::new(usize::MAX)),
            stalls: watch::Sender::default(),
            received: Arc::default(),
            published: watch::Sender::default(),
            streams: watch::Sender::default(),
            keepalives: watch::Sender::default(),
            hangs: watch::Sender::default(),
            status: Arc::default(),
            digests: Arc::default(),
            copy: Arc::default(),
            audits: Arc::default(),
            proposals: Arc::default(),
            decide: Arc::new(Mutex::new(Ok(SystemOutcome {
                view_version: 1,
                ..SystemOutcome::default()
            }))),
            audited: Arc::default(),
            env: env.clone(),
        };
        let serve = Server::builder()
            .add_service(shard_server::ShardServer::new(state.clone()))
            .add_service(cluster_server::ClusterServer::new(state.clone()))
            .serve_with_incoming(incoming);
        drop(env.spawn("scripted node", async move { serve.await.unwrap() }));
        ScriptedNode { id, address, state }
    }

    /// Publishes a view, if one is given, and leaders as (shard, term, node).
    pub(crate) fn publish(&self, view: Option<ClusterView>, leaders: Vec<(u32, u64, u64)>) {
        self.state.published.send_modify(|published| {
            if view.is_some() {
                published.view = view;
            }
            for (shard, term, node) in leaders {
                published.leaders.insert(shard, (term, node));
            }
        });
    }

    /// While a node is down, it ends every connection of a gateway.
    pub(crate) fn set_down(&self, is_down: bool) {
        self.state.published.send_modify(|it| it.is_down = is_down);
    }

    /// As behind a path that drops larger packets: a stream stalls at its first such command, and ends a second later.
    pub(crate) fn limit_commands(&self, bytes_max: usize) {
        *self.state.command_bytes_max.lock().unwrap() = bytes_max;
    }

    /// Streams that have stalled at a large command.
    pub(crate) fn stalls(&self) -> usize {
        *self.state.stalls.borrow()
    }

    /// From now on, the node answers no proposal.
    pub(crate) fn hang(&self) {
        self.state.hangs.send_replace(true);
    }

    /// Frames without commands that promised another frame.
    pub(crate) fn keepalives(&self) -> usize {
        *self.state.keepalives.borrow()
    }

    /// Sets the frames with which every site feed starts, and sends them to the feeds that are open.
    pub(crate) fn set_site_snapshot(&self, frames: Vec<SiteFrame>) {
        for frame in &frames {
            self.send_sites(frame);
        }
        self.state.site_feed.lock().unwrap().snapshot = frames;
    }

    /// Sends a frame to every open site feed.
    pub(crate) fn send_sites(&self, frame: &SiteFrame) {
        let mut feed = self.state.site_feed.lock().unwrap();
        feed.subscribers
            .retain(|subscriber| subscriber.send(frame.clone()).is_ok());
    }

    /// Ends every site feed.
    pub(crate) fn end_site_feeds(&self) {
        self.state.site_feed.lock().unwrap().subscribers.clear();
    }

    pub(crate) fn set_script(&self, script: impl Fn(&Received) -> Reply + Send + Sync + 'static) {
        *self.state.script.lock().unwrap() = Arc::new(script);
    }

    /// Waits for this long before every reply.
    pub(crate) fn delay_replies(&self, delay: Duration) {
        *self.state.reply_delay.lock().unwrap() = delay;
    }

    /// The node does not report a status before this is called.
    pub(crate) fn set_status(&self, status: StatusResponse) {
        *self.state.status.lock().unwrap() = Some(status);
    }

    /// What its replica of a shard holds. The node does not report it before this is called.
    pub(crate) fn set_summary(&self, shard: u32, summary: &ShardSummary) {
        let digest = DigestResponse {
            replica_id: self.id,
            summary: encode(summary).into(),
        };
        self.state.digests.lock().unwrap().insert(shard, digest);
    }

    /// What its replica of every shard sends for a backup. The node copies nothing before this is called.
    pub(crate) fn set_copy(&self, frames: Vec<SnapshotFrame>) {
        *self.state.copy.lock().unwrap() = Some(frames);
    }

    /// The answers to the next stock audits, in order; the last one is repeated. `None`: an error.
    pub(crate) fn set_audits(&self, audits: impl IntoIterator<Item = Option<StockAudit>>) {
        *self.state.audits.lock().unwrap() = audits.into_iter().collect();
    }

    /// Waits until the gateway has opened a stream of commands.
    pub(crate) async fn connected(&self) {
        let mut streams = self.state.streams.subscribe();
        streams.wait_for(|count| *count > 0).await.unwrap();
    }

    /// Streams of commands that were ever opened.
    pub(crate) fn streams(&self) -> usize {
        *self.state.streams.borrow()
    }

    /// Every command and query that arrived, except the queries for device keys.
    pub(crate) fn received(&self) -> Vec<Received> {
        let mut received = self.state.received.lock().unwrap().clone();
        received.retain(|message| !message.is_login());
        received
    }

    /// How many device keys were read: one for each login.
    pub(crate) fn device_keys_read(&self) -> usize {
        let received = self.state.received.lock().unwrap();
        received.iter().filter(|message| message.is_login()).count()
    }

    /// Every command that arrived.
    pub(crate) fn commands(&self) -> Vec<CommandBody> {
        let received = self.state.received.lock().unwrap();
        received
            .iter()
            .filter_map(Received::command)
            .cloned()
            .collect()
    }

    /// Waits until a command has arrived.
    pub(crate) async fn await_command(&self) {
        let env = &self.state.env;
        let arrived = async {
            while self.commands().is_empty() {
                env.sleep(Duration::from_millis(5)).await;
            }
        };
        let arrived = env.timeout(Duration::from_secs(30), arrived).await;
        arrived.expect("a command arrives");
    }

    /// Every entry for the audit log that arrived. It does not count as a command.
    pub(crate) fn audited(&self) -> Vec<OperatorAction> {
        self.state.audited.lock().unwrap().clone()
    }

    /// Sets what the node answers to proposals to the system shard.
    pub(crate) fn decide(&self, decided: Result<SystemOutcome, Status>) {
        *self.state.decide.lock().unwrap() = decided;
    }

    /// Every proposal to the system shard that arrived.
    pub(crate) fn proposals(&self) -> Vec<SettingChange> {
        self.state.proposals.lock().unwrap().clone()
    }
}

type Outgoing<T> = Pin<Box<dyn Stream<Item = Result<T, Status>> + Send>>;

fn outgoing<T: Send + 'static>(receiver: mpsc::UnboundedReceiver<T>) -> Response<Outgoing<T>> {
    let messages = stream::unfold(receiver, |mut receiver| async {
        Some((Ok(receiver.recv().await?), receiver))
    });
    Response::new(Box::pin(messages))
}

fn not_scripted() -> Status {
    Status::unavailable("not scripted")
}

#[tonic::async_trait]
impl shard_server::Shard for State {
    type ExchangeStream = Outgoing<ReplyFrame>;

    async fn exchange(
        &self,
        request: Request<Streaming<CommandFrame>>,
    ) -> Result<Response<Self::ExchangeStream>, Status> {
        self.streams.send_modify(|count| *count += 1);
        let mut frames = request.into_inner();
        let (sender, receiver) = mpsc::unbounded_channel();
        let state = self.clone();
        drop(self.env.spawn("scripted stream", async move {
            while let Some(Ok(frame)) = frames.next().await {
                assert_eq!(frame.cluster_id, CLUSTER_ID);
                assert!(frame.keeps_alive);
                if frame.commands.is_empty() {
                    state.keepalives.send_modify(|count| *count += 1);
                }
                for command in frame.commands {
                    if command.encoded_len() > *state.command_bytes_max.lock().unwrap() {
                        state.stalls.send_modify(|count| *count += 1);
                        return state.env.sleep(Duration::from_secs(1)).await;
                    }
                    let reply = state.reply_to(&command);
                    if matches!(reply, Reply::HangUp) {
                        return;
                    }
                    let delay = *state.reply_delay.lock().unwrap();
                    if !delay.is_zero() && command.shard != PROBE_SHARD.get() {
                        state.env.sleep(delay).await;
                    }
                    if let Some(body) = reply.body() {
                        let reply = ShardReply {
                            correlation: command.correlation,
                            body: Some(body),
                        };
                        let replies = vec![reply];
                        let _ = sender.send(ReplyFrame { replies });
                    }
                }
            }
        }));
        Ok(outgoing(receiver))
    }
}

impl State {
    fn reply_to(&self, command: &ShardCommand) -> Reply {
        // Any reply answers a probe.
        if command.shard == PROBE_SHARD.get() {
            return refuse(Kind::WrongShard);
        }
        let received = Received::read(command);
        if let Some(CommandBody::RecordAction(action)) = received.command() {
            self.audited.lock().unwrap().push(action.clone());
            return Reply::Outcome(Outcome::Done);
        }
        // Like the audit log, the budgets of the help desk are not scripted, and count as no command.
        if let Some(CommandBody::CountDeskWork(_)) = received.command() {
            return Reply::Outcome(Outcome::Desk(DeskOutcome::Allowed));
        }
        let script = self.script.lock().unwrap().clone();
        let reply = script(&received);
        self.received.lock().unwrap().push(received);
        reply
    }
}

/// Methods that fail at once, in the form into which `async_trait` expands a method.
macro_rules! not_scripted {
    ($($method:ident($request:ty) -> $response:ty;)*) => {$(
        fn $method<'s: 'f, 'f>(&'s self, _: Request<$request>) -> BoxFuture<'f, Result<Response<$response>, Status>> {
            Box::pin(async { Err(not_scripted()) })
        }
    )*};
}

#[tonic::async_trait]
impl cluster_server::Cluster for State {
    not_scripted! {
        allow_founding(AllowFoundingRequest) -> AllowFoundingResponse;
        propose_for_node(ProposeForNodeRequest) -> ProposeSystemResponse;
        inventory(InventoryRequest) -> InventoryResponse;
        await_merge(AwaitMergeRequest) -> AwaitMergeResponse;
        compare_sales(CompareSalesRequest) -> CompareSalesResponse;
        kept_sales(KeptSalesRequest) -> KeptSalesResponse;
        repair_system(RepairSystemRequest) -> RepairSystemResponse;
        report_activity(Streaming<GatewayReport>) -> ReportActivityResponse;
        activity(ActivityRequest) -> ActivityResponse;
        deliver_stock(DeliverStockRequest) -> DeliverStockResponse;
    }

    type WatchStream = Outgoing<ClusterEvent>;

    async fn watch(&self, _: Request<WatchRequest>) -> Result<Response<Self::WatchStream>, Status> {
        let mut published = self.published.subscribe();
        published.mark_changed();
        let events = stream::unfold(published, |mut published| async {
            published.changed().await.ok()?;
            let now = published.borrow_and_update().clone();
            if now.is_down {
                return None;
            }
            let founding = now.view.as_ref().and_then(|view| view.founding);
            let leadership = |(shard, (term, leader_node))| Leadership {
                shard,
                term,
                leader_node,
                leader_replica: leader_node,
            };
            let event = ClusterEvent {
                founding: founding.map_or(0, FoundingId::get),
                view: now.view.map(|view| encode(&view).into()),
                leaderships: now.leaders.into_iter().map(leadership).collect(),
                trial: false,
            };
            Some((Ok(event), published))
        });
        Ok(Response::new(Box::pin(events)))
    }

    async fn propose_system(
        &self,
        request: Request<ProposeSystemRequest>,
    ) -> Result<Response<ProposeSystemResponse>, Status> {
        let command = decode("setting change", &request.get_ref().change).unwrap();
        self.proposals.lock().unwrap().push(command);
        drop(self.hangs.subscribe().wait_for(|hangs| !hangs).await);
        let outcome = self.decide.lock().unwrap().clone()?;
        Ok(Response::new(ProposeSystemResponse {
            outcome: encode(&outcome).into(),
        }))
    }

    async fn status(&self, _: Request<StatusRequest>) -> Result<Response<StatusResponse>, Status> {
        let status = self.status.lock().unwrap().clone();
        status.map(Response::new).ok_or_else(not_scripted)
    }

    async fn digest(
        &self,
        request: Request<DigestRequest>,
    ) -> Result<Response<DigestResponse>, Status> {
        let shard = request.get_ref().shard;
        let digest = self.digests.lock().unwrap().get(&shard).cloned();
        digest.map(Response::new).ok_or_else(not_scripted)
    }

    type CopyShardStream = Outgoing<SnapshotFrame>;

    async fn copy_shard(
        &self,
        request: Request<CopyShardRequest>,
    ) -> Result<Response<Self::CopyShardStream>, Status> {
        assert_eq!(request.get_ref().log_index, 5, "the entry of every answer");
        let frames = self.copy.lock().unwrap().clone();
        let frames = frames.ok_or_else(not_scripted)?.into_iter().map(Ok);
        Ok(Response::new(Box::pin(stream::iter(frames))))
    }

    type AuditStockStream = Outgoing<AuditStockResponse>;

    async fn audit_stock(
        &self,
        _: Request<AuditStockRequest>,
    ) -> Result<Response<Self::AuditStockStream>, Status> {
        let mut audits = self.audits.lock().unwrap();
        let audit = match audits.len() {
            0 | 1 => audits.front().cloned().flatten(),
            _ => audits.pop_front().flatten(),
        };
        let parts = audit.ok_or_else(not_scripted)?.into_parts(1).into_iter();
        let parts = parts.map(|part| {
            Ok(AuditStockResponse {
                part: encode(&part).into(),
            })
        });
        Ok(Response::new(Box::pin(stream::iter(parts))))
    }

    async fn keep_checkpoints(
        &self,
        _: Request<KeepCheckpointsRequest>,
    ) -> Result<Response<KeepCheckpointsResponse>, Status> {
        Ok(Response::new(KeepCheckpointsResponse::default()))
    }

    type WatchSitesStream = Outgoing<SiteFrame>;

    async fn watch_sites(
        &self,
        _: Request<WatchSitesRequest>,
    ) -> Result<Response<Self::WatchSitesStream>, Status> {
        let (sender, receiver) = mpsc::unbounded_channel();
        let mut feed = self.site_feed.lock().unwrap();
        for frame in &feed.snapshot {
            let _ = sender.send(frame.clone());
        }
        feed.subscribers.push(sender);
        Ok(outgoing(receiver))
    }
}
