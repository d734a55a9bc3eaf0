//! Starts a gateway and three scripted nodes, and connects clients to it.

pub(crate) mod node;

use std::{net::SocketAddr, time::Duration};

use bytes::Bytes;
use ed25519_dalek::{Signer as _, SigningKey};
use quorate_gateway::{
    GatewayConfig, GatewayError, LOOKUPS_PER_MINUTE_MAX, Listening, PAPER_SALES_PER_DAY_MAX,
    PublicConfig, RotatingKeys, TerminalsConfig, pepper_name,
};
use quorate_link::{
    ChannelOptions, ConnectError, Env, Integration, IntegrationRole, Role, TlsClient, TlsMaterial,
    certs::{CertificateAuthority, GATEWAY_SERVER_NAME, VALID_FOR_DEVELOPMENT},
};
use quorate_proto::{
    admin::{self, admin_client::AdminClient},
    cluster::{ClusterView, NodeInfo, ShardInfo},
    ids::{Epoch, NodeId, ReplicaId, ShardId},
    pepper::Peppers,
    program::Program,
    ring::even_split,
    v1::{
        CheckRequest, CitizenId, GetChallengeRequest, OpenSessionRequest, RecordRequest,
        ration_client::RationClient, sessions_client::SessionsClient, slips_client::SlipsClient,
        stock_client::StockClient,
    },
    version::SupportedVersions,
};
use tokio::sync::oneshot;
use tonic::{Request, transport::Channel};

use node::{Received, Reply, ScriptedNode};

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
    stop: Option<oneshot::Sender<()>>,
    stopped: oneshot::Receiver<Result<(), GatewayError>>,
}

impl TestCluster {
    /// One data shard on three nodes; node 1 leads it and the system shard.
    pub(crate) async fn start() -> TestCluster {
        TestCluster::start_sharded(1).await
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
        let cluster = TestCluster::start_with(1, limit).await;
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

        let (ready, listening) = oneshot::channel();
        let (stop, stopping) = oneshot::channel::<()>();
        let (ended, stopped) = oneshot::channel();
        let mut config = gateway_config(&authority, addresses);
        change(&mut config);
        let run = quorate_gateway::run(
            config,
            env.clone(),
            ready,
            Box::pin(async {
                let _ = stopping.await;
            }),
        );
        drop(env.spawn("gateway", async move {
            let _ = ended.send(run.await);
        }));
        for node in &nodes {
            node.connected().await;
        }
        let listening = listening.await.unwrap();
        TestCluster {
            gateway: listening.terminals.unwrap(),
            public: listening.public.unwrap(),
            tills: listening.tills,
            metrics: listening.metrics.unwrap(),
            authority,
            nodes,
            shards,
            env,
            stop: Some(stop),
            stopped,
        }
    }

    /// Starts another gateway with the same keys and moves all new connections to it. It runs until the test ends.
    pub(crate) async fn change_gateway(&mut self) {
        self.change_gateway_with(|_| {}).await;
    }

    /// As [`TestCluster::change_gateway`], with a changed configuration.
    pub(crate) async fn change_gateway_with(&mut self, change: impl FnOnce(&mut GatewayConfig)) {
        let (ready, listening) = oneshot::channel();
        let addresses = self.nodes.iter().map(|node| node.address.clone()).collect();
        let mut config = gateway_config(&self.authority, addresses);
        change(&mut config);
        let run = quorate_gateway::run(
            config,
            self.env.clone(),
            ready,
            Box::pin(std::future::pending()),
        );
        drop(self.env.spawn("another gateway", async move {
            run.await.unwrap();
        }));
        let listening = listening.await.unwrap();
        self.gateway = listening.terminals.unwrap();
        self.metrics = listening.metrics.unwrap();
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
        let material = self.authority.material(&issued);
        let client = TlsClient::new(&material, &self.env).unwrap();
        self.connect(&client).await.unwrap()
    }

    /// A connection with the certificate of a connected system that is named after its role.
    pub(crate) async fn channel_of(&self, role: IntegrationRole) -> Channel {
        let system = Integration::new(role.name(), role);
        let issued = self
            .authority
            .issue_integration(&system, VALID_FOR_DEVELOPMENT);
        let material = self.authority.material(&issued.unwrap());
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

    /// Logs the device in and returns its session token.
    pub(crate) async fn token(&self) -> String {
        let mut sessions = SessionsClient::new(self.channel().await);
        let request = open_session(challenge(&mut sessions).await, &device_key());
        let opened = sessions.open_session(request).await.unwrap();
        opened.into_inner().token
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

    /// Stops the gateway and waits for its end.
    pub(crate) async fn stop(mut self) -> Result<(), GatewayError> {
        drop(self.stop.take());
        (&mut self.stopped).await.unwrap()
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

pub(crate) fn with_authorization<T>(message: T, header: &str) -> Request<T> {
    let mut request = Request::new(message);
    let metadata = request.metadata_mut();
    metadata.insert("authorization", header.parse().unwrap());
    request
}

pub(crate) fn device_key() -> SigningKey {
    SigningKey::from_bytes(&[5; 32])
}

/// A fresh challenge for the device.
pub(crate) async fn challenge(sessions: &mut SessionsClient<Channel>) -> Bytes {
    let request = GetChallengeRequest {
        site_code: SITE.into(),
        device_id: DEVICE.into(),
    };
    let issued = sessions.get_challenge(request).await.unwrap();
    issued.into_inner().challenge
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

pub(crate) fn citizen(number: &str) -> Option<CitizenId> {
    Some(CitizenId {
        scheme: "KR-RRN".into(),
        number: number.into(),
    })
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

/// Where a gateway listens that runs with a changed configuration. It is stopped again.
pub(crate) async fn listening_with(change: impl FnOnce(&mut GatewayConfig)) -> Listening {
    let authority = CertificateAuthority::new(CLUSTER_ID).unwrap();
    let (ready, listening) = oneshot::channel();
    let mut config = gateway_config(&authority, vec!["127.0.0.1:1".to_owned()]);
    change(&mut config);
    if config.terminals.is_none() {
        config.tls = public_material(&authority).into();
    }
    let (stop, stopping) = oneshot::channel::<()>();
    let run = quorate_gateway::run(
        config,
        Env::system(),
        ready,
        Box::pin(async {
            let _ = stopping.await;
        }),
    );
    let listening = async {
        let listening = listening.await.unwrap();
        drop(stop);
        listening
    };
    let (listening, ended) = tokio::join!(listening, run);
    ended.unwrap();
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
        supported: SupportedVersions::default(),
    };
    ClusterView {
        version: 1,
        cluster_id: CLUSTER_ID.into(),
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
