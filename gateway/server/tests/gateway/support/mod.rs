//! Starts a gateway and three scripted nodes, and connects clients to it.

pub(crate) mod node;

use std::{net::SocketAddr, time::Duration};

use bytes::Bytes;
use ed25519_dalek::{Signer as _, SigningKey};
use futures_util::FutureExt as _;
use node::{Received, Reply, ScriptedNode};
use quorate_gateway::{
    GatewayConfig, GatewayError, LOOKUPS_PER_MINUTE_MAX, Listening, PAPER_SALES_PER_DAY_MAX,
    PublicConfig, RotatingKeys, TerminalsConfig, pepper_name,
};
use quorate_gateway_view::versions::OLDEST;
use quorate_link::{
    ChannelOptions, ConnectError, Env, Integration, IntegrationRole, Operator, OperatorRole, Role,
    TlsClient, TlsMaterial,
    certs::{CertificateAuthority, GATEWAY_SERVER_NAME, VALID_FOR_DEVELOPMENT},
};
use quorate_proto::{
    admin::{self, GetStatusRequest, admin_client::AdminClient},
    cluster::{ClusterView, NodeInfo, ShardInfo},
    ids::{Epoch, NodeId, ReplicaId, ShardId},
    pepper::Peppers,
    program::Program,
    ring::even_split,
    status::{ErrorReason, METADATA_FIELD, metadata_of, reason_of},
    v1::{
        self, CheckRequest, CitizenId, GetChallengeRequest, OpenSessionRequest,
        OpenSessionResponse, RecordRequest, ration_client::RationClient,
        sessions_client::SessionsClient, slips_client::SlipsClient, stock_client::StockClient,
    },
    version::SupportedVersions,
};
use tokio::sync::oneshot;
use tonic::{Request, Status, transport::Channel};

pub(crate) const CLUSTER_ID: &str = "demo";
pub(crate) const SITE: &str = "11841176";
pub(crate) const DEVICE: &str = "till-1";

/// A synthetic number with a valid check digit.
pub(crate) const CITIZEN: &str = "900101-1234568";

pub(crate) const REQUEST_ID: &str = "0190f3a2-7c1b-7d4e-8f00-1234567890ab";

pub(crate) const PEPPER: [u8; 32] = [3; 32];

/// Deadline of calls that should succeed.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(4);

/// A gateway and its nodes.
pub(crate) struct TestCluster {
    pub(crate) authority: CertificateAuthority,
    pub(crate) nodes: Vec<ScriptedNode>,
    /// Where the gateway serves terminals and operators.
    pub(crate) gateway: SocketAddr,
    /// Where it serves the public API.
    pub(crate) public: SocketAddr,
    /// Where it serves browser tills, if it does.
    pub(crate) tills: Option<SocketAddr>,
    /// Where it serves metrics.
    pub(crate) metrics: SocketAddr,
    pub(crate) env: Env,
    shards: u32,
    gateways: Vec<Gateway>,
}

/// A gateway that runs until it is stopped or dropped.
pub(crate) struct Gateway {
    stop: oneshot::Sender<()>,
    stopped: oneshot::Receiver<Result<(), GatewayError>>,
}

impl Gateway {
    pub(crate) async fn start(config: GatewayConfig, env: &Env) -> (Listening, Gateway) {
        let (ready, listening) = oneshot::channel();
        let (stop, stopping) = oneshot::channel();
        let (ended, stopped) = oneshot::channel();
        let run = quorate_gateway::run(config, env.clone(), ready, stopping.map(drop).boxed());
        drop(env.spawn("gateway", async move { drop(ended.send(run.await)) }));
        (listening.await.unwrap(), Gateway { stop, stopped })
    }

    /// Returns when the gateway has ended.
    pub(crate) async fn stop(self) -> Result<(), GatewayError> {
        drop(self.stop);
        self.stopped.await.unwrap()
    }
}

impl TestCluster {
    /// One data shard on three nodes; node 1 leads it and the system shard.
    pub(crate) async fn start() -> TestCluster {
        TestCluster::start_sharded(1).await
    }

    /// A new cluster, and a terminal that sells.
    pub(crate) async fn with_terminal() -> (TestCluster, Terminal<RationClient<Channel>>) {
        TestCluster::start().await.and(TestCluster::ration).await
    }

    /// A new cluster, and a terminal that keeps its site's stock.
    pub(crate) async fn with_stock() -> (TestCluster, Terminal<StockClient<Channel>>) {
        TestCluster::start().await.and(TestCluster::stock).await
    }

    /// A new cluster, and an operator's client.
    pub(crate) async fn with_operator() -> (TestCluster, AdminClient<Channel>) {
        TestCluster::start().await.and(TestCluster::operator).await
    }

    /// A new cluster, and the device's session token.
    pub(crate) async fn with_token() -> (TestCluster, String) {
        TestCluster::start().await.and(TestCluster::token).await
    }

    async fn and<C>(self, connect: impl AsyncFnOnce(&TestCluster) -> C) -> (TestCluster, C) {
        let client = connect(&self).await;
        (self, client)
    }

    /// As [`TestCluster::start`], with this number of data shards.
    pub(crate) async fn start_sharded(shards: u32) -> TestCluster {
        let cluster = TestCluster::start_with(shards, |_| {}).await;
        cluster.elect(1, 1);
        cluster
    }

    /// As [`TestCluster::start`], with a limit on look-ups.
    pub(crate) async fn start_limited(lookups_per_minute: u32) -> TestCluster {
        let limit = |config: &mut GatewayConfig| {
            config.terminals.as_mut().unwrap().lookups_per_minute = lookups_per_minute;
        };
        TestCluster::start_configured(limit).await
    }

    /// As [`TestCluster::start`], with a changed configuration of the gateway.
    pub(crate) async fn start_configured(change: impl FnOnce(&mut GatewayConfig)) -> TestCluster {
        let cluster = TestCluster::start_with(1, change).await;
        cluster.elect(1, 1);
        cluster
    }

    /// As [`TestCluster::start`], but no node reports a leader.
    pub(crate) async fn start_leaderless() -> TestCluster {
        TestCluster::start_with(1, |_| {}).await
    }

    /// As [`TestCluster::start_leaderless`], with a changed configuration of the gateway.
    pub(crate) async fn start_with(
        shards: u32,
        change: impl FnOnce(&mut GatewayConfig),
    ) -> TestCluster {
        let env = Env::system();
        let authority = CertificateAuthority::new(CLUSTER_ID).unwrap();
        let mut nodes = Vec::new();
        for id in 1..=3 {
            nodes.push(ScriptedNode::start(id, &authority, &env).await);
        }
        let addresses: Vec<_> = nodes.iter().map(|node| node.address.clone()).collect();
        for node in &nodes {
            node.publish(Some(view(&addresses, shards)), vec![]);
        }

        let mut config = gateway_config(&authority, addresses);
        change(&mut config);
        let (listening, first_gateway) = Gateway::start(config, &env).await;
        for node in &nodes {
            node.connected().await;
        }
        TestCluster {
            gateway: listening.terminals.unwrap(),
            public: listening.public.unwrap(),
            tills: listening.tills,
            metrics: listening.metrics.unwrap(),
            authority,
            nodes,
            shards,
            env,
            gateways: vec![first_gateway],
        }
    }

    /// Starts another gateway with the same keys and moves all new connections to it. It runs until the test ends.
    pub(crate) async fn change_gateway(&mut self) {
        self.change_gateway_with(|_| {}).await;
    }

    /// As [`TestCluster::change_gateway`], with a changed configuration.
    pub(crate) async fn change_gateway_with(&mut self, change: impl FnOnce(&mut GatewayConfig)) {
        let mut config = gateway_config(&self.authority, self.addresses());
        change(&mut config);
        let (listening, gateway) = Gateway::start(config, &self.env).await;
        self.gateways.push(gateway);
        self.gateway = listening.terminals.unwrap();
        self.metrics = listening.metrics.unwrap();
    }

    pub(crate) fn addresses(&self) -> Vec<String> {
        self.nodes.iter().map(|node| node.address.clone()).collect()
    }

    /// The usual view of all nodes, as this version of it.
    pub(crate) fn view(&self, version: u64) -> ClusterView {
        ClusterView {
            version,
            ..view(&self.addresses(), self.shards)
        }
    }

    /// Publishes a view at all nodes, and waits until the gateway has it.
    pub(crate) async fn publish(&self, view: &ClusterView) {
        for node in &self.nodes {
            node.publish(Some(view.clone()), vec![]);
        }
        let mut operator = self.operator().await;
        let has_arrived = async || {
            let status = operator.get_status(GetStatusRequest {}).await.unwrap();
            status.get_ref().view_version == view.version
        };
        self.until("the view", has_arrived).await;
    }

    /// Waits until the condition holds.
    pub(crate) async fn until(&self, what: &str, mut condition: impl AsyncFnMut() -> bool) {
        let holds = async {
            while !condition().await {
                self.env.sleep(Duration::from_millis(20)).await;
            }
        };
        let waited = self.env.timeout(Duration::from_secs(30), holds).await;
        assert!(waited.is_ok(), "waited in vain for {what}");
    }

    /// Has every node report that `node` leads every shard.
    pub(crate) fn elect(&self, node: u64, term: u64) {
        for reporter in &self.nodes {
            let leaders = (0..=self.shards).map(|shard| (shard, term, node));
            reporter.publish(None, leaders.collect());
        }
    }

    pub(crate) fn node(&self, id: u64) -> &ScriptedNode {
        self.nodes.iter().find(|node| node.id == id).unwrap()
    }

    /// Sets what a node replies to commands and queries.
    pub(crate) fn script(
        &self,
        node: u64,
        script: impl Fn(&Received) -> Reply + Send + Sync + 'static,
    ) {
        self.node(node).set_script(script);
    }

    /// A connection without a client certificate, as terminals have it.
    pub(crate) async fn channel(&self) -> Channel {
        let ca = self.authority.cert_pem().as_bytes();
        let client = TlsClient::anonymous(ca, &self.env).unwrap();
        self.connect(&client).await.unwrap()
    }

    /// A connection with the certificate of a role.
    pub(crate) async fn channel_as(&self, role: Role) -> Channel {
        let issued = self.authority.issue(&role, &[]).unwrap();
        self.channel_with(self.authority.material(&issued)).await
    }

    /// A connection with the certificate of a connected system that is named after its role.
    pub(crate) async fn channel_of(&self, role: IntegrationRole) -> Channel {
        let system = Integration::new(role.name(), role);
        let authority = &self.authority;
        let issued = authority.issue_integration(&system, VALID_FOR_DEVELOPMENT);
        self.channel_with(authority.material(&issued.unwrap()))
            .await
    }

    async fn channel_with(&self, material: TlsMaterial) -> Channel {
        let client = TlsClient::new(&material, &self.env).unwrap();
        self.connect(&client).await.unwrap()
    }

    pub(crate) async fn connect(&self, client: &TlsClient) -> Result<Channel, ConnectError> {
        let address = self.gateway.to_string();
        let options = ChannelOptions {
            // A machine that runs all tests at once is slow.
            connect_timeout: Duration::from_secs(20),
            ..ChannelOptions::default()
        };
        client.connect(&address, GATEWAY_SERVER_NAME, options).await
    }

    /// Logs the device in.
    pub(crate) async fn log_in(&self, for_slips: bool) -> Result<OpenSessionResponse, Status> {
        let mut sessions = SessionsClient::new(self.channel().await);
        let mut request = open_session(challenge(&mut sessions).await, &device_key());
        request.for_slips = for_slips;
        Ok(sessions.open_session(request).await?.into_inner())
    }

    /// Logs the device in and returns its session token.
    pub(crate) async fn token(&self) -> String {
        self.log_in(false).await.unwrap().token
    }

    /// A terminal that sells on a new connection, in a session that it has already.
    pub(crate) async fn resume(&self, token: &str) -> Terminal<RationClient<Channel>> {
        Terminal {
            token: token.to_owned(),
            client: RationClient::new(self.channel().await),
        }
    }

    /// An operator's client.
    pub(crate) async fn operator(&self) -> AdminClient<Channel> {
        AdminClient::new(self.channel_as(Role::operator("kim")).await)
    }

    /// A logged-in terminal that sells.
    pub(crate) async fn ration(&self) -> Terminal<RationClient<Channel>> {
        self.terminal(RationClient::new).await
    }

    /// A logged-in terminal that keeps its site's stock.
    pub(crate) async fn stock(&self) -> Terminal<StockClient<Channel>> {
        self.terminal(StockClient::new).await
    }

    /// A logged-in terminal that uploads slips.
    pub(crate) async fn slips(&self) -> Terminal<SlipsClient<Channel>> {
        self.terminal(SlipsClient::new).await
    }

    async fn terminal<C>(&self, client: impl FnOnce(Channel) -> C) -> Terminal<C> {
        Terminal {
            token: self.token().await,
            client: client(self.channel().await),
        }
    }

    /// Stops the first gateway and waits for its end.
    pub(crate) async fn stop(mut self) -> Result<(), GatewayError> {
        self.gateways.remove(0).stop().await
    }
}

/// A logged-in device and one of the services that it may call.
pub(crate) struct Terminal<C> {
    pub(crate) token: String,
    pub(crate) client: C,
}

impl<C> Terminal<C> {
    /// With the session token and the usual deadline.
    pub(crate) fn request<T>(&self, message: T) -> Request<T> {
        self.request_within(TIMEOUT, message)
    }

    /// With the session token and this deadline.
    pub(crate) fn request_within<T>(&self, timeout: Duration, message: T) -> Request<T> {
        let mut request = self.request_without_deadline(message);
        request.set_timeout(timeout);
        request
    }

    /// With the session token only.
    pub(crate) fn request_without_deadline<T>(&self, message: T) -> Request<T> {
        with_authorization(message, &format!("Bearer {}", self.token))
    }
}

/// Gives a terminal the calls of its client, with the session token and the usual deadline.
macro_rules! calls {
    ($client:ident: $($method:ident($request:ident) -> $response:ty;)*) => {
        impl Terminal<$client<Channel>> {
            $(pub(crate) async fn $method(&self, message: v1::$request) -> Result<$response, Status> {
                Ok(self.client.clone().$method(self.request(message)).await?.into_inner())
            })*
        }
    };
}

calls! { RationClient:
    record(RecordRequest) -> v1::RecordResponse;
    check(CheckRequest) -> v1::CheckResponse;
    void(VoidRequest) -> v1::VoidResponse;
    list_sales(ListSalesRequest) -> v1::ListSalesResponse;
}

calls! { StockClient:
    receive_stock(ReceiveStockRequest) -> v1::StockResponse;
    adjust_stock(AdjustStockRequest) -> v1::StockResponse;
    set_held(SetHeldRequest) -> v1::StockResponse;
    stop_sales(StopSalesRequest) -> v1::StockResponse;
    resume_sales(ResumeSalesRequest) -> v1::StockResponse;
    set_notice(SetNoticeRequest) -> v1::SetNoticeResponse;
    get_stock(GetStockRequest) -> v1::GetStockResponse;
    list_site_sales(ListSiteSalesRequest) -> tonic::Streaming<v1::ListSiteSalesResponse>;
}

impl Terminal<RationClient<Channel>> {
    /// Records the usual sale.
    pub(crate) async fn sell(&self) -> Result<v1::RecordResponse, Status> {
        self.sell_within(TIMEOUT).await
    }

    /// The same with this deadline.
    pub(crate) async fn sell_within(
        &self,
        timeout: Duration,
    ) -> Result<v1::RecordResponse, Status> {
        let sale = self.request_within(timeout, record(REQUEST_ID));
        Ok(self.client.clone().record(sale).await?.into_inner())
    }
}

pub(crate) trait Refused {
    /// Asserts that the call has failed for this reason, and returns the error.
    fn refused(self, reason: ErrorReason) -> Status;
}

impl<T: std::fmt::Debug> Refused for Result<T, Status> {
    #[track_caller]
    fn refused(self, reason: ErrorReason) -> Status {
        let status = self.unwrap_err();
        assert_eq!(reason_of(&status), Some(reason), "{status:?}");
        status
    }
}

/// An operator who has only this role.
pub(crate) fn operator_with(name: &str, role: OperatorRole) -> Role {
    let (name, roles) = (name.to_owned(), [role].into());
    Role::Operator(Operator { name, roles })
}

/// Asserts the reason of an error, and the field that the error names.
#[track_caller]
pub(crate) fn assert_field(status: &Status, reason: ErrorReason, field: &str) {
    let named = metadata_of(status, METADATA_FIELD);
    let found = (reason_of(status), named.as_deref());
    assert_eq!(found, (Some(reason), Some(field)), "{status:?}");
}

pub(crate) fn within<T>(timeout: Duration, message: T) -> Request<T> {
    let mut request = Request::new(message);
    request.set_timeout(timeout);
    request
}

pub(crate) fn with_authorization<T>(message: T, header: &str) -> Request<T> {
    with_header(message, "authorization", header)
}

pub(crate) fn with_header<T>(message: T, name: &'static str, value: &str) -> Request<T> {
    let mut request = Request::new(message);
    request.metadata_mut().insert(name, value.parse().unwrap());
    request
}

pub(crate) fn device_key() -> SigningKey {
    SigningKey::from_bytes(&[5; 32])
}

/// A fresh challenge for the device.
pub(crate) async fn challenge(sessions: &mut SessionsClient<Channel>) -> Bytes {
    let issued = sessions.get_challenge(device_at(SITE)).await.unwrap();
    issued.into_inner().challenge
}

pub(crate) fn device_at(site: &str) -> GetChallengeRequest {
    let (site_code, device_id) = (site.into(), DEVICE.into());
    GetChallengeRequest {
        site_code,
        device_id,
    }
}

/// The device's answer to a challenge, signed with `key`.
pub(crate) fn open_session(challenge: Bytes, key: &SigningKey) -> OpenSessionRequest {
    let signed = [b"quorate-session-v1", &challenge[..]].concat();
    OpenSessionRequest {
        site_code: SITE.into(),
        device_id: DEVICE.into(),
        signature: key.sign(&signed).to_bytes().to_vec().into(),
        challenge,
        for_slips: false,
    }
}

pub(crate) fn id(scheme: &str, number: &str) -> CitizenId {
    let (scheme, number) = (scheme.into(), number.into());
    CitizenId { scheme, number }
}

pub(crate) fn citizen(number: &str) -> Option<CitizenId> {
    Some(id("KR-RRN", number))
}

/// The usual sale, to another person.
pub(crate) fn sale_to(scheme: &str, number: &str) -> RecordRequest {
    RecordRequest {
        citizen: Some(id(scheme, number)),
        ..record(REQUEST_ID)
    }
}

/// Two masks for [`CITIZEN`].
pub(crate) fn record(request_id: &str) -> RecordRequest {
    RecordRequest {
        request_id: request_id.into(),
        citizen: citizen(CITIZEN),
        program: "mask".into(),
        quantity: 2,
        ..RecordRequest::default()
    }
}

/// Whether [`CITIZEN`] may have a mask.
pub(crate) fn check() -> CheckRequest {
    CheckRequest {
        citizen: citizen(CITIZEN),
        program: "mask".into(),
        quantity: 1,
        ..CheckRequest::default()
    }
}

/// Undoes the sale of [`REQUEST_ID`].
pub(crate) fn void() -> v1::VoidRequest {
    v1::VoidRequest {
        request_id: "0190f3a2-7c1b-7d4e-8f00-1234567890ac".into(),
        citizen: citizen(CITIZEN),
        program: "mask".into(),
        sale_request_id: REQUEST_ID.into(),
        sealed_citizen: None,
    }
}

/// The masks that [`CITIZEN`] has bought.
pub(crate) fn list_sales(for_paper_list: bool) -> v1::ListSalesRequest {
    v1::ListSalesRequest {
        citizen: citizen(CITIZEN),
        program: "mask".into(),
        for_paper_list,
    }
}

/// Where a gateway listens that runs with a changed configuration. It is stopped again.
pub(crate) async fn listening_with(change: impl FnOnce(&mut GatewayConfig)) -> Listening {
    let authority = CertificateAuthority::new(CLUSTER_ID).unwrap();
    let mut config = gateway_config(&authority, vec!["127.0.0.1:1".to_owned()]);
    change(&mut config);
    if config.terminals.is_none() {
        config.tls = public_material(&authority).into();
    }
    let (listening, gateway) = Gateway::start(config, &Env::system()).await;
    gateway.stop().await.unwrap();
    listening
}

/// The certificate of a public gateway, `public/web`.
pub(crate) fn public_material(authority: &CertificateAuthority) -> TlsMaterial {
    let role = Role::PublicGateway("web".into());
    authority.material(&authority.issue(&role, &[]).unwrap())
}

pub(crate) fn gateway_config(
    authority: &CertificateAuthority,
    seeds: Vec<String>,
) -> GatewayConfig {
    let issued = authority.issue(&Role::Gateway("one".into()), &[]).unwrap();
    GatewayConfig {
        cluster_id: CLUSTER_ID.into(),
        name: "one".into(),
        terminals: Some(TerminalsConfig {
            listen: "127.0.0.1:0".parse().unwrap(),
            tills: None,
            holders: quorate_gateway::HoldersConfig::default(),
            keys: keys(&[4]).into(),
            session_lifetime: Duration::from_secs(3600),
            lookups_per_minute: LOOKUPS_PER_MINUTE_MAX,
            paper_sales_per_day: PAPER_SALES_PER_DAY_MAX,
            purchases_in_full: false,
            former_cluster_ids: Vec::new(),
        }),
        public: Some(PublicConfig::new("127.0.0.1:0".parse().unwrap())),
        languages: quorate_gateway::Languages::default(),
        metrics_listen: Some("127.0.0.1:0".parse().unwrap()),
        connections_max: 1024,
        seeds,
        tls: authority.material(&issued).into(),
        proxies: Default::default(),
        tracer: Default::default(),
    }
}

/// These token keys, and two sealing keys.
pub(crate) fn keys(token_keys: &[u8]) -> RotatingKeys {
    RotatingKeys {
        peppers: vec![PEPPER.into()],
        voucher_keys: vec![[8; 32].into()],
        card_keys: vec![[9; 32].into()],
        token_keys: token_keys.iter().map(|key| [*key; 32].into()).collect(),
        sealing_keys: vec![[6; 32].into(), [7; 32].into()],
    }
}

/// Nodes at these addresses, each with a replica of every shard, and a program for masks.
pub(crate) fn view(addresses: &[String], shards: u32) -> ClusterView {
    let shard = |shard: u32, range| ShardInfo {
        shard: ShardId(shard),
        range,
        epoch: Epoch(shard.into()),
        replicas: (1..=3).map(|id| (ReplicaId(id), NodeId(id))).collect(),
        next_replica_id: ReplicaId(4),
        forming: None,
        refilling: Vec::new(),
        joining: None,
        splitting: None,
        chosen_leader: None,
        pinned_leader: None,
        leaving: None,
        repair: None,
    };
    let data = (1..).zip(even_split(shards));
    let data = data.map(|(id, range)| shard(id, Some(range)));
    let node = |(id, address): (u64, &String)| NodeInfo {
        id: NodeId(id),
        incarnation: 1,
        address: address.clone(),
        zone: String::new(),
        supported: SupportedVersions {
            first: OLDEST,
            last: OLDEST,
        },
    };
    ClusterView {
        version: 1,
        cluster_id: CLUSTER_ID.into(),
        cluster_version: OLDEST,
        nodes: (1..).zip(addresses).map(node).collect(),
        shards: std::iter::once(shard(0, None)).chain(data).collect(),
        programs: vec![Program::try_from(program()).unwrap().with_version(1)],
        peppers: Some(Peppers::first(pepper_name(&PEPPER))),
        ..ClusterView::default()
    }
}

/// Two masks a week.
pub(crate) fn program() -> admin::Program {
    let week = admin::rule_version::Window::CalendarWeek(admin::CalendarWeek {});
    admin::Program {
        id: "mask".into(),
        time_zone: "Asia/Seoul".into(),
        rules: vec![admin::RuleVersion {
            id: "r1".into(),
            effective_from_ms: 1,
            limit: 2,
            sale_quantity_max: 2,
            window: Some(week),
            ..admin::RuleVersion::default()
        }],
        id_schemes: vec!["KR-RRN".to_owned()],
        ..admin::Program::default()
    }
}
