#![allow(clippy::unwrap_used, reason = "tests")]

use std::{
    io,
    net::SocketAddr,
    sync::{Mutex, mpsc},
};

use futures_util::FutureExt as _;
use quorate_proto::ids::NodeId;
use tokio::net::TcpListener;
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
