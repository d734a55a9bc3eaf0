//! A gateway behind load balancers, reverse proxies and caches. `make test-proxies` has the real ones.

use std::net::SocketAddr;

use quorate_gateway::GatewayConfig;
use quorate_link::{TlsClient, proxies::AddressRange};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _, copy_bidirectional},
    net::{TcpListener, TcpStream},
};

use crate::{
    http_client::{get, request},
    support::TestCluster,
};

const GREEDY: &str = "192.0.2.1";
const MODEST: &str = "198.51.100.1";

const CONNECTIONS: usize = 16;
/// Of these, what one network may have.
const SHARE: usize = 14;

pub(crate) fn loopback() -> Vec<AddressRange> {
    vec!["127.0.0.0/8".parse().unwrap()]
}

async fn start(change: impl FnOnce(&mut GatewayConfig)) -> TestCluster {
    let small = |config: &mut GatewayConfig| {
        config.connections_max = CONNECTIONS;
        config.public.as_mut().unwrap().connections_max = CONNECTIONS;
        change(config);
    };
    TestCluster::start_configured(small).await
}

/// The address of a proxy that names `client` in the PROXY header of every connection to `server`.
async fn proxy_for(cluster: &TestCluster, client: &str, server: SocketAddr) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let header = format!("PROXY TCP4 {client} 127.0.0.1 4711 7400\r\n");
    let env = cluster.env.clone();
    cluster.env.spawn("proxy", async move {
        while let Ok((mut inbound, _)) = listener.accept().await {
            let mut outbound = TcpStream::connect(server).await.unwrap();
            outbound.write_all(header.as_bytes()).await.unwrap();
            env.spawn("proxied", async move {
                let _ = copy_bidirectional(&mut inbound, &mut outbound).await;
            });
        }
    });
    address
}

/// Opens the stream of changes. Returns the status, which is empty if the connection was closed.
async fn subscribe(address: SocketAddr, forwarded_for: &str) -> (String, TcpStream) {
    let mut socket = TcpStream::connect(address).await.unwrap();
    let request = format!(
        "GET /v1/deltas HTTP/1.1\r\nHost: test\r\nX-Forwarded-For: {forwarded_for}\r\n\r\n"
    );
    let mut start = [0; "HTTP/1.1 200".len()];
    let _ = socket.write_all(request.as_bytes()).await;
    let status = match socket.read_exact(&mut start).await {
        Ok(_) => String::from_utf8_lossy(&start[9..]).into_owned(),
        Err(_) => String::new(),
    };
    (status, socket)
}

/// The streams of a client that pretends to be many, up to its share.
async fn take_share(address: SocketAddr) -> Vec<TcpStream> {
    let mut streams = Vec::new();
    for network in 0..SHARE {
        let (status, stream) = subscribe(address, &format!("10.0.{network}.1, {GREEDY}")).await;
        assert_eq!(status, "200");
        streams.push(stream);
    }
    streams
}

#[tokio::test]
async fn clients_of_a_reverse_proxy_have_their_own_shares() {
    let cluster = start(|config| config.proxies.public.forwarded_for = loopback()).await;
    let _streams = take_share(cluster.public).await;
    assert_eq!(subscribe(cluster.public, GREEDY).await.0, "429");
    assert_eq!(subscribe(cluster.public, MODEST).await.0, "200");
}

#[tokio::test]
async fn a_proxy_of_another_listener_is_not_believed() {
    let cluster = start(|config| config.proxies.tills.forwarded_for = loopback()).await;
    let _streams = take_share(cluster.public).await;
    assert_eq!(subscribe(cluster.public, MODEST).await.0, "");
}

#[tokio::test]
async fn clients_of_a_load_balancer_have_their_own_shares() {
    let cluster = start(|config| config.proxies.public.proxy_protocol = loopback()).await;
    let greedy = proxy_for(&cluster, GREEDY, cluster.public).await;
    let modest = proxy_for(&cluster, MODEST, cluster.public).await;
    let _streams = take_share(greedy).await;
    assert_eq!(subscribe(greedy, MODEST).await.0, "");
    assert_eq!(subscribe(modest, GREEDY).await.0, "200");
}

#[tokio::test]
async fn a_terminal_sells_through_a_load_balancer_that_another_one_fills() {
    let mut cluster = start(|config| config.proxies.terminals.proxy_protocol = loopback()).await;
    let greedy = proxy_for(&cluster, GREEDY, cluster.gateway).await;
    let modest = proxy_for(&cluster, MODEST, cluster.gateway).await;
    let neighbour = proxy_for(&cluster, "203.0.113.1", cluster.gateway).await;
    let ca = cluster.authority.cert_pem().as_bytes();
    let tls = TlsClient::anonymous(ca, &cluster.env).unwrap();
    assert!(cluster.connect(&tls).await.is_err(), "there is no header");

    cluster.gateway = greedy;
    let mut connections = Vec::new();
    while let Ok(connection) = cluster.connect(&tls).await {
        connections.push(connection);
    }
    assert_eq!(connections.len(), SHARE);
    let metrics = get(cluster.metrics, "/metrics").await.body;
    assert!(metrics.contains("\nquorate_gateway_connections_refused_total 1\n"));
    // So few are left that each network gets one.
    cluster.gateway = neighbour;
    let token = cluster.token().await;
    cluster.gateway = modest;
    let terminal = cluster.resume(&token).await;
    terminal.sell().await.unwrap();
}

#[tokio::test]
async fn every_answer_names_the_headers_that_it_depends_on() {
    let cluster = TestCluster::start().await;
    for (path, vary) in [
        ("/v1/sites?per_page=1", "Accept, Accept-Encoding"),
        ("/api", "Accept-Encoding"),
    ] {
        let whole = get(cluster.public, path).await;
        assert_eq!(
            (whole.status, whole.header("vary")),
            (200, Some(vary)),
            "{path}"
        );
        let known = request(cluster.public, "GET", path, "If-None-Match: *\r\n").await;
        assert_eq!((known.status, known.header("vary")), (304, Some(vary)));
    }
}

#[tokio::test]
async fn proxies_are_asked_not_to_buffer_the_stream_of_changes() {
    let cluster = TestCluster::start().await;
    let head = request(cluster.public, "HEAD", "/v1/deltas", "").await;
    assert_eq!(head.header("x-accel-buffering"), Some("no"));
}

#[tokio::test]
async fn probes_and_metrics_are_answered_with_and_without_a_proxy_header() {
    let cluster = start(|_| {}).await;
    let ask = async |start: &[u8], line: &str| {
        let mut socket = TcpStream::connect(cluster.metrics).await.unwrap();
        let request = format!("{line} HTTP/1.1\r\nHost: test\r\n\r\n");
        let bytes = [start, request.as_bytes()].concat();
        socket.write_all(&bytes).await.unwrap();
        let mut status = [0; "HTTP/1.1 200".len()];
        socket.read_exact(&mut status).await.ok()?;
        Some(String::from_utf8_lossy(&status[9..]).into_owned())
    };
    let v2 = |rest: &[u8]| [b"\r\n\r\n\0\r\nQUIT\n", rest].concat();
    for start in [
        Vec::new(),
        // HTTP allows an empty line before a request, and version 2 begins with one.
        b"\r\n".to_vec(),
        b"PROXY TCP4 192.0.2.7 127.0.0.1 4711 7490\r\n".to_vec(),
        b"PROXY UNKNOWN\r\n".to_vec(),
        v2(&[0x20, 0, 0, 0]),
        // With addresses, and an extension that pads the header.
        v2(&[
            0x21, 0x11, 0, 16, 192, 0, 2, 7, 127, 0, 0, 1, 18, 103, 29, 66, 4, 0, 1, 0,
        ]),
    ] {
        for (line, statuses) in [
            ("GET /live", &["200"][..]),
            ("GET /metrics", &["200"]),
            ("GET /ready", &["200", "503"]),
            ("PROPFIND /ready", &["405"]),
        ] {
            let status = ask(&start, line).await.unwrap_or_default();
            assert!(statuses.contains(&&*status), "{start:?} {line}: {status}");
        }
    }
    assert_eq!(ask(b"PROXY TCP4 nowhere\r\n", "GET /live").await, None);
}
