//! TLS handshakes and peer roles, over loopback sockets.
#![allow(clippy::unwrap_used, reason = "tests")]

use std::{sync::Arc, time::Duration};

use futures_util::{StreamExt as _, stream::FuturesUnordered};
use quorate_link::{
    ChannelOptions, ClientAuth, Env, PeerInfo, Role, ServerLimits, TaskEnd, TlsClient, TlsMaterial,
    TlsServer, aging,
    certs::{CertificateAuthority, GATEWAY_SERVER_NAME, NODE_SERVER_NAME, node_server_name},
    peer_role,
    tls::provider,
};
use quorate_proto::{
    ids::NodeId,
    status::{ErrorReason, reason_of, to_status},
};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{TcpListener, TcpStream},
};
use tokio_rustls::TlsConnector;
use tonic::{Code, Request, Status, transport::Server};
use tonic_health::pb::{HealthCheckRequest, health_client::HealthClient};

const CLUSTER: &str = "demo";

fn authority() -> CertificateAuthority {
    CertificateAuthority::new(CLUSTER).unwrap()
}

fn material(authority: &CertificateAuthority, role: Role) -> TlsMaterial {
    authority.material(&authority.issue(&role, &[]).unwrap())
}

fn require_gateway(request: Request<()>) -> Result<Request<()>, Status> {
    match peer_role(&request, CLUSTER)? {
        Role::Gateway(_) => Ok(request),
        _ => Err(to_status(
            ErrorReason::RoleRequired,
            "needs the role gateway",
            &[],
            None,
        )),
    }
}

/// Node 1 of a new authority. It serves the health service.
struct Node {
    authority: CertificateAuthority,
    address: String,
}

impl Node {
    async fn open_to_all(limits: ServerLimits) -> Node {
        Node::start(ClientAuth::Optional, limits, Ok).await
    }

    /// Every call passes `intercept` first.
    async fn start(
        auth: ClientAuth,
        limits: ServerLimits,
        intercept: fn(Request<()>) -> Result<Request<()>, Status>,
    ) -> Node {
        let (authority, env) = (authority(), Env::system());
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let material = material(&authority, Role::Node(NodeId(1)));
        let tls = TlsServer::new(&material, auth, &env).unwrap();
        let incoming = tls.with_limits(limits).incoming(listener);
        let (_, health) = tonic_health::server::health_reporter();
        let health = tonic::service::interceptor::InterceptedService::new(health, intercept);
        let router = Server::builder().add_service(health);
        drop(env.spawn("server", async move {
            router.serve_with_incoming(incoming).await.unwrap();
        }));
        Node { authority, address }
    }

    fn client_as(&self, role: Role) -> TlsClient {
        TlsClient::new(&material(&self.authority, role), &Env::system()).unwrap()
    }

    fn anonymous_client(&self) -> TlsClient {
        TlsClient::anonymous(self.authority.cert_pem().as_bytes(), &Env::system()).unwrap()
    }

    async fn call_by(&self, client: &TlsClient) -> Result<(), Option<Status>> {
        call(client, &self.address, &node_server_name(NodeId(1))).await
    }

    async fn call_anonymously(&self) -> Result<(), Option<Status>> {
        self.call_by(&self.anonymous_client()).await
    }
}

async fn call(client: &TlsClient, address: &str, name: &str) -> Result<(), Option<Status>> {
    let options = ChannelOptions {
        connect_timeout: Duration::from_secs(5),
        ..ChannelOptions::default()
    };
    let channel = client
        .connect(address, name, options)
        .await
        .map_err(|_| None)?;
    HealthClient::new(channel)
        .check(HealthCheckRequest::default())
        .await
        .map(drop)
        .map_err(Some)
}

/// Whether the connection failed, at once or before the first reply. With TLS 1.3 a client learns only after its
/// own handshake has finished that the server rejected its certificate.
fn rejected(outcome: Result<(), Option<Status>>) -> bool {
    match outcome {
        Ok(()) => false,
        Err(None) => true,
        Err(Some(status)) => status.code() != Code::Ok && reason_of(&status).is_none(),
    }
}

#[tokio::test]
async fn a_call_needs_a_name_of_the_server_and_the_right_role() {
    let node = Node::start(
        ClientAuth::Required,
        ServerLimits::default(),
        require_gateway,
    )
    .await;
    let gateway = node.client_as(Role::Gateway("a".into()));
    for name in [&*node_server_name(NodeId(1)), NODE_SERVER_NAME] {
        call(&gateway, &node.address, name).await.unwrap();
    }
    for name in [
        &node_server_name(NodeId(2)),
        GATEWAY_SERVER_NAME,
        "localhost",
    ] {
        let outcome = call(&gateway, &node.address, name).await;
        assert!(rejected(outcome), "node 1 was accepted as {name}");
    }

    let operator = node.client_as(Role::operator("kim"));
    let status = node.call_by(&operator).await.unwrap_err().unwrap();
    assert_eq!(reason_of(&status), Some(ErrorReason::RoleRequired));
}

#[tokio::test]
async fn clients_without_a_certificate_need_an_optional_server() {
    let limits = ServerLimits::default();
    let required = Node::start(ClientAuth::Required, limits, Ok).await;
    assert!(rejected(required.call_anonymously().await));

    let optional = Node::open_to_all(limits).await;
    optional.call_anonymously().await.unwrap();

    let gateway_only = Node::start(ClientAuth::Optional, limits, require_gateway).await;
    let status = gateway_only.call_anonymously().await.unwrap_err().unwrap();
    assert_eq!(reason_of(&status), Some(ErrorReason::RoleRequired));
}

#[tokio::test]
async fn foreign_and_expired_certificates_are_rejected() {
    let env = Env::system();
    let gateway = Role::Gateway("a".into());
    for auth in [ClientAuth::Required, ClientAuth::Optional] {
        let node = Node::start(auth, ServerLimits::default(), Ok).await;
        let ours = &node.authority;

        // The client's certificate has the right cluster id and names, but is of another authority.
        let theirs = authority();
        let mut foreign = material(&theirs, gateway.clone());
        foreign.ca_pem = ours.cert_pem().as_bytes().to_vec();
        let client = TlsClient::new(&foreign, &env).unwrap();
        assert!(rejected(node.call_by(&client).await), "{auth:?}");

        // The client trusts another authority than the server's.
        let client = TlsClient::anonymous(theirs.cert_pem().as_bytes(), &env).unwrap();
        assert!(rejected(node.call_by(&client).await), "{auth:?}");

        let past = ((2020, 1, 1), (2021, 1, 1));
        let expired = ours.issue_valid(&gateway, &[], past).unwrap();
        let client = TlsClient::new(&ours.material(&expired), &env).unwrap();
        assert!(rejected(node.call_by(&client).await), "{auth:?}");
    }
}

async fn handshake(
    node: &Node,
    version: &'static rustls::SupportedProtocolVersion,
    provider: Arc<rustls::crypto::CryptoProvider>,
) -> std::io::Result<tokio_rustls::client::TlsStream<TcpStream>> {
    let mut roots = rustls::RootCertStore::empty();
    use rustls::pki_types::{CertificateDer, ServerName, pem::PemObject as _};
    let authority = CertificateDer::from_pem_slice(node.authority.cert_pem().as_bytes());
    roots.add(authority.unwrap()).unwrap();
    let mut config = rustls::ClientConfig::builder_with_provider(provider)
        .with_protocol_versions(&[version])
        .unwrap()
        .with_root_certificates(roots)
        .with_no_client_auth();
    config.alpn_protocols = vec![b"h2".to_vec()];
    let socket = TcpStream::connect(&node.address).await.unwrap();
    let name = ServerName::try_from(node_server_name(NodeId(1))).unwrap();
    TlsConnector::from(Arc::new(config))
        .connect(name, socket)
        .await
}

/// With P-384, the handshakes of many small nodes take all their time.
#[tokio::test]
async fn a_handshake_uses_the_cheap_curves() {
    let node = Node::open_to_all(ServerLimits::default()).await;
    let stream = handshake(&node, &rustls::version::TLS13, provider())
        .await
        .unwrap();
    assert_eq!(
        stream.get_ref().1.handshake_kind(),
        Some(rustls::HandshakeKind::Full),
        "one round trip"
    );
    let group = stream.get_ref().1.negotiated_key_exchange_group().unwrap();
    let issued = node.authority.issue(&Role::Node(NodeId(1)), &[]).unwrap();
    let algorithm = |pem: &str| rcgen::KeyPair::from_pem(pem).unwrap().algorithm();
    let p256 = &rcgen::PKCS_ECDSA_P256_SHA256;
    assert_eq!(
        (
            group.name(),
            algorithm(&node.authority.key_pem()),
            algorithm(&issued.key_pem)
        ),
        (rustls::NamedGroup::X25519, p256, p256)
    );
}

#[tokio::test]
async fn a_client_with_any_one_curve_is_accepted() {
    let node = Node::open_to_all(ServerLimits::default()).await;
    for &group in rustls::crypto::ring::ALL_KX_GROUPS {
        let mut provider = Arc::unwrap_or_clone(provider());
        provider.kx_groups = vec![group];
        let outcome = handshake(&node, &rustls::version::TLS13, provider.into()).await;
        assert!(outcome.is_ok(), "{group:?}");
    }
}

#[tokio::test]
async fn tls_1_2_is_rejected() {
    let node = Node::open_to_all(ServerLimits::default()).await;
    for (version, accepted) in [
        (&rustls::version::TLS12, false),
        (&rustls::version::TLS13, true),
    ] {
        let outcome = handshake(&node, version, provider()).await;
        assert_eq!(outcome.is_ok(), accepted, "{version:?}");
    }
}

#[tokio::test]
async fn plaintext_is_rejected() {
    let node = Node::open_to_all(ServerLimits::default()).await;
    let mut socket = TcpStream::connect(&node.address).await.unwrap();
    socket
        .write_all(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0")
        .await
        .unwrap();
    let mut answer = Vec::new();
    // The server may send a TLS alert (21) before it closes, but no HTTP/2 frame.
    let _ = socket.read_to_end(&mut answer).await;
    assert!(matches!(answer.first(), None | Some(21)), "{answer:?}");
}

#[tokio::test]
async fn stalled_handshakes_time_out_and_free_their_slots() {
    let limits = ServerLimits {
        handshake_timeout: Duration::from_millis(200),
        handshakes_max: 2,
        ..ServerLimits::default()
    };
    let node = Node::open_to_all(limits).await;
    let mut silent = Vec::new();
    for _ in 0..4 {
        silent.push(TcpStream::connect(&node.address).await.unwrap());
    }
    node.call_anonymously().await.unwrap();
    // The server has closed the first stalled connection.
    assert_eq!(silent[0].read(&mut [0; 1]).await.unwrap(), 0);
}

#[tokio::test]
async fn the_server_can_disconnect_a_peer() {
    let disconnect = |request: Request<()>| {
        request.extensions().get::<PeerInfo>().unwrap().disconnect();
        Ok(request)
    };
    let node = Node::start(ClientAuth::Optional, ServerLimits::default(), disconnect).await;

    let (client, name) = (node.anonymous_client(), node_server_name(NodeId(1)));
    let channel = client.connect(&node.address, &name, ChannelOptions::default());
    let mut client = HealthClient::new(channel.await.unwrap());
    // The first answer may still arrive. This stream would last for ever.
    if let Ok(watched) = client.watch(HealthCheckRequest::default()).await {
        let mut answers = watched.into_inner();
        while let Ok(Some(_)) = answers.message().await {}
    }
}

#[tokio::test]
async fn connections_end_at_their_age_and_the_next_call_opens_another() {
    let authority = authority();
    let env = Env::system();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let server = material(&authority, Role::Node(NodeId(1)));
    let server = TlsServer::new(&server, ClientAuth::Optional, &env).unwrap();
    let (_, health) = tonic_health::server::health_reporter();
    let (seen, mut connections) = tokio::sync::mpsc::unbounded_channel();
    let note = move |request: Request<()>| {
        let peer = request.extensions().get::<PeerInfo>().unwrap();
        seen.send(peer.address().unwrap()).unwrap();
        Ok(request)
    };
    let health = tonic::service::interceptor::InterceptedService::new(health, note);
    let router = |age| {
        Server::builder()
            .max_connection_age(age)
            .add_service(health.clone())
    };
    let routers = aging::spread_ages(Duration::from_millis(50), 2).map(router);
    let (stop, stopped) = tokio::sync::oneshot::channel::<()>();
    let stopped = async {
        let _ = stopped.await;
    };
    let (routers, its_env) = (routers.collect(), env.clone());
    let mut serving = env.spawn("server", async move {
        let incoming = server.incoming(listener);
        let served = aging::serve(routers, incoming, stopped, &its_env).await;
        served.unwrap();
    });
    let client = TlsClient::anonymous(authority.cert_pem().as_bytes(), &env).unwrap();
    let name = node_server_name(NodeId(1));
    let channel = client.connect(&address, &name, ChannelOptions::default());
    let mut client = HealthClient::new(channel.await.unwrap());
    client.check(HealthCheckRequest::default()).await.unwrap();
    let first = connections.recv().await.unwrap();
    let replaced = async {
        loop {
            env.sleep(Duration::from_millis(10)).await;
            // A call at the moment at which the connection ends may fail.
            if client.check(HealthCheckRequest::default()).await.is_ok()
                && connections.recv().await != Some(first)
            {
                break;
            }
        }
    };
    env.timeout(Duration::from_secs(20), replaced)
        .await
        .unwrap();
    drop((client, stop));
    assert_eq!(serving.finished().await, TaskEnd::Returned);
}

#[tokio::test]
async fn silent_connections_keep_nobody_out() {
    let limits = ServerLimits {
        // Longer than the client waits: places must not depend on it.
        handshake_timeout: Duration::from_secs(600),
        ..ServerLimits::default()
    };
    let node = Node::open_to_all(limits).await;
    let mut silent = Vec::new();
    for _ in 0..limits.handshakes_max + 44 {
        silent.push(TcpStream::connect(&node.address).await.unwrap());
    }
    node.call_anonymously().await.unwrap();
    // The server closes those that never send anything.
    for mut socket in silent {
        assert_eq!(socket.read(&mut [0; 1]).await.unwrap(), 0);
    }
}

#[tokio::test]
async fn peers_that_stop_in_the_middle_of_a_handshake_keep_nobody_out() {
    let limits = ServerLimits {
        handshake_timeout: Duration::from_secs(600),
        handshakes_max: 4,
        ..ServerLimits::default()
    };
    let node = Node::open_to_all(limits).await;
    let mut stalled = FuturesUnordered::new();
    for _ in 0..=limits.handshakes_max {
        let mut socket = TcpStream::connect(&node.address).await.unwrap();
        // The type of a TLS record, and no more.
        socket.write_all(&[22]).await.unwrap();
        stalled.push(async move { socket.read(&mut [0; 1]).await.unwrap() });
    }
    // One has replaced another, so all places are taken.
    assert_eq!(stalled.next().await, Some(0));
    node.call_anonymously().await.unwrap();
    assert_eq!(stalled.next().await, Some(0));
}

/// They come from the same address as the client, so that no share of the places is kept for it.
#[tokio::test]
async fn many_unfinished_handshakes_keep_nobody_out() {
    let limits = ServerLimits {
        handshakes_max: 64,
        ..ServerLimits::default()
    };
    let node = Node::open_to_all(limits).await;
    let mut unfinished = Vec::new();
    for _ in 0..3 * limits.handshakes_max - 8 {
        let mut socket = TcpStream::connect(&node.address).await.unwrap();
        socket.write_all(&[22]).await.unwrap();
        unfinished.push(socket);
    }
    // It gives up after two seconds.
    node.call_anonymously().await.unwrap();
}

#[tokio::test]
async fn connections_above_the_limit_are_closed_at_once() {
    let limits = ServerLimits {
        connections_max: 1,
        ..ServerLimits::default()
    };
    let node = Node::open_to_all(limits).await;
    let client = node.anonymous_client();
    let name = node_server_name(NodeId(1));
    let options = ChannelOptions::default();
    let first = client.connect(&node.address, &name, options).await.unwrap();
    assert!(rejected(node.call_by(&client).await));
    drop(first);
    // The slot is free once the server has noticed that the connection was closed.
    for _ in 0..100 {
        if node.call_by(&client).await.is_ok() {
            return;
        }
        Env::system().sleep(Duration::from_millis(20)).await;
    }
    panic!("the slot of a closed connection was not freed");
}
