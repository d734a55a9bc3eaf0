#![allow(clippy::unwrap_used, reason = "tests")]

use std::{
    io,
    net::SocketAddr,
    sync::{Mutex, mpsc},
};

use futures_util::FutureExt as _;
use quorate_proto::ids::NodeId;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{TcpListener, TcpStream},
};
use tonic::transport::Server;
use tonic_health::pb::{HealthCheckRequest, health_client::HealthClient};

use super::*;
use crate::{
    certs::{CertificateAuthority, NODE_SERVER_NAME, VALID_FOR_DEVELOPMENT, Validity},
    identity::{GATEWAY_SERVER_NAME, Role},
    tls::{ClientAuth, TlsServer},
};

const NAME: &str = "node-1.example.org:7501";
const EXPIRED: Validity = ((2020, 1, 1), (2021, 1, 1));
/// For what must succeed, on a busy machine.
const LONG: Duration = Duration::from_secs(30);
/// For what must time out.
const SHORT: Duration = Duration::from_millis(200);

type Answers = mpsc::Sender<io::Result<Vec<SocketAddr>>>;

fn material(authority: &CertificateAuthority, validity: Validity) -> TlsMaterial {
    let issued = authority.issue_valid(&Role::Node(NodeId(1)), &[], validity);
    authority.material(&issued.unwrap())
}

fn any_material() -> TlsMaterial {
    let authority = CertificateAuthority::new("demo").unwrap();
    material(&authority, VALID_FOR_DEVELOPMENT)
}

/// Accepts TCP connections, and says nothing.
async fn listener() -> (TcpListener, SocketAddr) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    (listener, address)
}

async fn serve(material: &TlsMaterial) -> SocketAddr {
    let (env, (listener, address)) = (Env::system(), listener().await);
    let server = TlsServer::new(material, ClientAuth::Required, &env).unwrap();
    let (_, health) = tonic_health::server::health_reporter();
    let router = Server::builder().add_service(health);
    let serving = router.serve_with_incoming(server.incoming(listener));
    env.spawn("server", serving.map(Result::unwrap));
    address
}

fn client_with(material: &TlsMaterial, resolver: Arc<names::Resolver>) -> TlsClient {
    let env = Env::system();
    TlsClient {
        names: Arc::new(Names::new(resolver, &env)),
        ..TlsClient::new(material, &env).unwrap()
    }
}

/// A client whose look-ups each wait for an answer from the test.
fn client_with_answers(material: &TlsMaterial) -> (TlsClient, Answers) {
    let (answers, queue) = mpsc::channel();
    let queue = Mutex::new(queue);
    let resolver = move |_: &str| queue.lock().unwrap().recv().map_err(io::Error::other)?;
    (client_with(material, Arc::new(resolver)), answers)
}

async fn call(client: &TlsClient, name: &str, connect_timeout: Duration) -> Result<(), String> {
    let options = ChannelOptions {
        connect_timeout,
        ..ChannelOptions::default()
    };
    let channel = client.connect(NAME, name, options).await;
    let mut health = HealthClient::new(channel.map_err(|error| cause_of(&error))?);
    health.check(HealthCheckRequest::default()).await.unwrap();
    Ok(())
}

#[tokio::test]
async fn a_late_answer_is_kept_and_used_while_the_name_server_is_silent_or_fails() {
    let material = any_material();
    let (client, answers) = client_with_answers(&material);
    let error = call(&client, NODE_SERVER_NAME, SHORT).await.unwrap_err();
    let expected = format!("the look-up of {NAME} has no answer");
    assert!(error.contains(&expected), "{error}");

    answers.send(Ok(vec![serve(&material).await])).unwrap();
    // The second of these starts a look-up that gets no answer.
    for _ in 0..3 {
        call(&client, NODE_SERVER_NAME, LONG).await.unwrap();
    }
    for _ in 0..3 {
        answers.send(Err(io::Error::other("no server"))).unwrap();
        call(&client, NODE_SERVER_NAME, LONG).await.unwrap();
    }
}

#[tokio::test]
async fn errors_name_the_look_up_and_a_new_address_replaces_the_last() {
    let material = any_material();
    let (client, answers) = client_with_answers(&material);
    answers.send(Err(io::Error::other("no such name"))).unwrap();
    let error = call(&client, NODE_SERVER_NAME, LONG).await.unwrap_err();
    let expected = format!("the look-up of {NAME} failed: no such name");
    assert!(error.contains(&expected), "{error}");

    let (_silent, old) = listener().await;
    answers.send(Ok(vec![old])).unwrap();
    client.names.get(NAME).candidates(LONG).await.unwrap();
    let error = call(&client, NODE_SERVER_NAME, SHORT).await.unwrap_err();
    let expected = format!("{old}: timed out; the last known addresses were used");
    assert!(error.contains(&expected), "{error}");

    answers.send(Ok(vec![serve(&material).await])).unwrap();
    while call(&client, NODE_SERVER_NAME, SHORT).await.is_err() {}
}

#[tokio::test]
async fn a_silent_address_hides_no_other_and_is_dialled_once() {
    let material = any_material();
    let (silent, first) = listener().await;
    let addresses = vec![first, serve(&material).await];
    let client = client_with(&material, Arc::new(move |_| Ok(addresses.clone())));
    for _ in 0..3 {
        let timeout = limits::CONNECT_TIMEOUT;
        call(&client, NODE_SERVER_NAME, timeout).await.unwrap();
    }
    let silent = silent.into_std().unwrap();
    assert_eq!(silent.incoming().map_while(Result::ok).count(), 1);
}

#[tokio::test]
async fn a_persistent_client_uses_a_late_handshake_and_does_not_wait_for_a_lost_one() {
    // The first connection is delayed beyond the limit, or for ever. The others then hang, or work.
    for (first, others) in [(2 * SHORT, 10 * LONG), (10 * LONG, Duration::ZERO)] {
        let (env, material) = (Env::system(), any_material());
        let (server, (line, address)) = (serve(&material).await, listener().await);
        let tasks = env.clone();
        let _line = env.spawn("line", async move {
            for delay in std::iter::once(first).chain(std::iter::repeat(others)) {
                let (delayed, (mut near, _)) = (tasks.sleep(delay), line.accept().await.unwrap());
                tasks.spawn("connection", async move {
                    delayed.await;
                    let mut far = tokio::net::TcpStream::connect(server).await.unwrap();
                    let _ = tokio::io::copy_bidirectional(&mut near, &mut far).await;
                });
            }
        });
        let client = client_with(&material, Arc::new(move |_| Ok(vec![address])));
        let options = ChannelOptions {
            connect_timeout: SHORT,
            ..ChannelOptions::default()
        };
        let connected = client.connect_persistently(NAME, NODE_SERVER_NAME, options);
        env.timeout(LONG, connected).await.unwrap().unwrap();
    }
}

#[tokio::test]
async fn an_error_says_whose_certificate_is_refused_and_why() {
    const THEIRS: &str = "the peer's certificate is refused here";
    const OURS: &str = "the peer refuses the certificate of this process";
    let authority = CertificateAuthority::new("demo").unwrap();
    let good = material(&authority, VALID_FOR_DEVELOPMENT);
    let expired = material(&authority, EXPIRED);
    let foreign = TlsMaterial {
        ca_pem: good.ca_pem.clone(),
        ..any_material()
    };
    let cases = [
        (&good, &expired, NODE_SERVER_NAME, THEIRS, "expired"),
        (&good, &foreign, NODE_SERVER_NAME, THEIRS, "authority"),
        (&good, &good, GATEWAY_SERVER_NAME, THEIRS, "with that name"),
        (&expired, &good, NODE_SERVER_NAME, OURS, "expired"),
        (&foreign, &good, NODE_SERVER_NAME, OURS, "authority"),
    ];
    for (ours, theirs, name, whose, why) in cases {
        let address = serve(theirs).await;
        let client = client_with(ours, Arc::new(move |_| Ok(vec![address])));
        let error = call(&client, name, LONG).await.unwrap_err();
        assert!(error.contains(whose) && error.contains(why), "{error}");
    }
}

#[tokio::test]
async fn a_probe_counts_any_answer_in_tls_and_names_the_cluster_of_a_valid_gateway() {
    let (authority, env) = (CertificateAuthority::new("demo").unwrap(), Env::system());
    let gateway = |validity| {
        let issued = authority.issue_valid(&Role::Gateway("a".to_owned()), &[], validity);
        authority.material(&issued.unwrap())
    };
    let client = TlsClient::anonymous(authority.cert_pem().as_bytes(), &env).unwrap();
    for (material, expected) in [
        (
            gateway(VALID_FOR_DEVELOPMENT),
            Answerer::Gateway("demo".to_owned()),
        ),
        (gateway(EXPIRED), Answerer::Unknown),
        (any_material(), Answerer::Unknown),
    ] {
        let address = serve(&material).await.to_string();
        assert_eq!(client.answerer_at(&address).await, Some(expected));
    }
    // As load balancers without a server behind them.
    for answer in ["", "HTTP/1.1 503 Service Unavailable\r\n\r\n"] {
        let (listener, address) = listener().await;
        let answers = async {
            let (mut socket, _) = listener.accept().await.unwrap();
            socket.write_all(answer.as_bytes()).await.unwrap();
            socket.shutdown().await.unwrap();
            socket
        };
        let address = address.to_string();
        let (found, _open) = tokio::join!(client.answerer_at(&address), answers);
        assert_eq!(found, None, "{answer}");
    }
}

#[tokio::test]
async fn a_probe_goes_through_the_proxy_of_its_client() {
    let (material, env) = (any_material(), Env::system());
    let (server, (listener, address)) = (serve(&material).await, listener().await);
    let proxy = async {
        let (mut socket, _) = listener.accept().await.unwrap();
        let mut request = Vec::new();
        while !request.ends_with(b"\r\n\r\n") {
            request.push(socket.read_u8().await.unwrap());
        }
        assert!(request.starts_with(format!("CONNECT {NAME} ").as_bytes()));
        socket.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await.unwrap();
        let mut server = TcpStream::connect(server).await.unwrap();
        let _ends_with_the_probe = tokio::io::copy_bidirectional(&mut socket, &mut server).await;
    };
    let client = TlsClient::anonymous(&material.ca_pem, &env).unwrap();
    let client = client.through(format!("http://{address}").parse().ok());
    let (found, ()) = tokio::join!(client.answerer_at(NAME), proxy);
    assert_eq!(found, Some(Answerer::Unknown));
}
