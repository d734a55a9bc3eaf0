//! HTTP/1.1 over TLS, byte by byte.

use std::{net::SocketAddr, sync::Arc, time::Duration};

use quorate_gateway::TillsConfig;
use quorate_link::certs::GATEWAY_SERVER_NAME;
use tokio::{
    io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader},
    net::TcpStream,
};
use tokio_rustls::{
    TlsConnector,
    client::TlsStream,
    rustls::{
        ClientConfig, RootCertStore,
        pki_types::{CertificateDer, pem::PemObject as _},
    },
};

use super::{RECORD, sale};
use crate::support::TestCluster;

struct Connection(BufReader<TlsStream<TcpStream>>);

impl Connection {
    /// `protocols` are offered in the handshake.
    async fn open(cluster: &TestCluster, protocols: &[&str]) -> Connection {
        Connection::open_at(cluster, cluster.gateway, protocols).await
    }

    async fn open_at(cluster: &TestCluster, address: SocketAddr, protocols: &[&str]) -> Connection {
        let mut roots = RootCertStore::empty();
        let authority = CertificateDer::from_pem_slice(cluster.authority.cert_pem().as_bytes());
        roots.add(authority.unwrap()).unwrap();
        let config = ClientConfig::builder_with_provider(quorate_link::tls::provider());
        let config = config.with_safe_default_protocol_versions().unwrap();
        let mut config = config.with_root_certificates(roots).with_no_client_auth();
        config.alpn_protocols = protocols.iter().map(|it| it.as_bytes().to_vec()).collect();
        let socket = TcpStream::connect(address).await.unwrap();
        socket.set_nodelay(true).unwrap();
        let name = GATEWAY_SERVER_NAME.try_into().unwrap();
        let stream = TlsConnector::from(Arc::new(config)).connect(name, socket);
        Connection(BufReader::new(stream.await.unwrap()))
    }

    async fn write(&mut self, text: &str) {
        self.0.write_all(text.as_bytes()).await.unwrap();
        self.0.flush().await.unwrap();
    }

    /// The head and the body of the next answer.
    async fn answer(&mut self) -> String {
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") {
            assert_ne!(
                self.0.read_line(&mut head).await.unwrap(),
                0,
                "closed: {head}"
            );
        }
        let length = head
            .lines()
            .find_map(|it| it.strip_prefix("content-length: "));
        let mut body = vec![0; length.unwrap().parse().unwrap()];
        self.0.read_exact(&mut body).await.unwrap();
        head + str::from_utf8(&body).unwrap()
    }
}

/// The head of [`sale`].
fn head(token: &str) -> String {
    format!(
        "POST {RECORD} HTTP/1.1\r\nHost: test\r\nContent-Type: application/json\r\nAuthorization: Bearer {token}\r\n\
         Content-Length: {}\r\n\r\n",
        sale().len()
    )
}

#[tokio::test]
async fn tills_and_cards_have_tls_unless_they_listen_on_loopback() {
    let page = std::net::TcpListener::bind("0.0.0.0:0").and_then(|it| it.local_addr());
    let page = page.unwrap();
    let cluster = TestCluster::start_with(1, |config| {
        let terminals = config.terminals.as_mut().unwrap();
        let listen = SocketAddr::new(page.ip(), 0);
        terminals.tills = Some(TillsConfig { listen });
        terminals.holders.page = Some(TillsConfig { listen: page });
    });
    let cluster = cluster.await;
    let request = "GET / HTTP/1.1\r\nHost: test\r\n\r\n";
    for listener in [cluster.tills.unwrap(), page] {
        let address = SocketAddr::from(([127, 0, 0, 1], listener.port()));
        let mut proxy = Connection::open_at(&cluster, address, &["h2", "http/1.1"]).await;
        let (_, session) = proxy.0.get_ref().get_ref();
        assert_eq!(session.alpn_protocol(), Some(&b"http/1.1"[..]));
        proxy.write(request).await;
        assert!(proxy.answer().await.starts_with("HTTP/1.1 200"));

        let (mut plain, mut answer) = (TcpStream::connect(address).await.unwrap(), Vec::new());
        plain.write_all(request.as_bytes()).await.unwrap();
        // The connection may be reset.
        let _ = plain.read_to_end(&mut answer).await;
        assert!(!answer.starts_with(b"HTTP"), "{listener}");
    }
}

#[tokio::test]
async fn a_connection_sells_after_a_call_that_was_rejected_before_its_body() {
    let (cluster, token) = TestCluster::with_token().await;
    for protocols in [&["http/1.1"][..], &[]] {
        let mut connection = Connection::open(&cluster, protocols).await;
        connection.write(&head("old")).await;
        cluster.env.sleep(Duration::from_millis(20)).await;
        connection.write(&sale()).await;
        let answer = connection.answer().await;
        assert!(answer.starts_with("HTTP/1.1 401"), "{answer}");
        connection.write(&(head(&token) + &sale())).await;
        let answer = connection.answer().await;
        assert!(answer.contains("DECISION_GRANTED"), "{answer}");
    }
}

#[tokio::test]
async fn http2_needs_no_protocol_in_the_handshake() {
    let cluster = TestCluster::start().await;
    let mut connection = Connection::open(&cluster, &[]).await;
    connection.write("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n").await;
    let mut frame_head = [0; 9];
    connection.0.read_exact(&mut frame_head).await.unwrap();
    assert_eq!(frame_head[3], 4, "the server begins with its settings");
}

#[tokio::test]
async fn http1_takes_neither_grpc_nor_long_heads_nor_late_bodies() {
    let cluster = TestCluster::start().await;
    let head = head(&cluster.token().await);
    let in_time = head.replace("Host:", "Connect-Timeout-Ms: 300\r\nHost:");
    for (request, status) in [
        (
            head.replace("application/json", "application/grpc") + &sale(),
            415,
        ),
        (
            format!("POST {RECORD} HTTP/1.1\r\nX: {:16384}", "x")[..16 << 10].to_owned(),
            431,
        ),
        (in_time + "{", 504),
    ] {
        let mut connection = Connection::open(&cluster, &["http/1.1"]).await;
        connection.write(&request).await;
        let answer = connection.answer().await;
        assert!(
            answer.starts_with(&format!("HTTP/1.1 {status}")),
            "{answer}"
        );
    }
    assert!(cluster.node(1).commands().is_empty());
}

#[tokio::test]
async fn a_gateway_that_stops_finishes_a_sale_over_http1() {
    let cluster = TestCluster::start().await;
    let request = head(&cluster.token().await) + &sale();
    let mut connection = Connection::open(&cluster, &["http/1.1"]).await;
    cluster.node(1).delay_replies(Duration::from_millis(300));
    connection.write(&request).await;
    cluster.node(1).await_command().await;
    cluster.stop().await.unwrap();
    let answer = connection.answer().await;
    assert!(answer.contains("DECISION_GRANTED"), "{answer}");
    assert!(answer.contains("connection: close"), "{answer}");
}
