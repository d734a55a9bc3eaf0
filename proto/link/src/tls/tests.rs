#![allow(clippy::unwrap_used, reason = "tests")]

use std::sync::atomic::{AtomicI64, Ordering};

use futures_util::{
    FutureExt as _, StreamExt as _,
    future::{Either, select},
    stream::BoxStream,
};
use rustls::{ClientConfig, client::Resumption, pki_types::ServerName};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpListener,
};
use tokio_rustls::TlsConnector;

use super::*;
use crate::{
    certs::{CertificateAuthority, GATEWAY_SERVER_NAME, Validity},
    client::TlsClient,
    env::BoxFuture,
    identity::Role,
};

/// Shows the time to which it was set.
struct SetTo(AtomicI64);

impl Clock for SetTo {
    fn unix_ms(&self) -> i64 {
        self.0.load(Ordering::Relaxed)
    }

    fn monotonic(&self) -> Duration {
        Duration::ZERO
    }

    fn sleep(&self, _: Duration) -> BoxFuture<'static, ()> {
        std::future::pending().boxed()
    }
}

const MARCH_2020_MS: i64 = 1_583_020_800_000;
const MARCH_2021_MS: i64 = 1_614_556_800_000;

struct Testbed {
    authority: CertificateAuthority,
    clock: Arc<SetTo>,
    address: SocketAddr,
    accepted: BoxStream<'static, io::Result<TlsStream>>,
}

/// A connection as the server sees it: whether it was resumed, and who the client is.
type Seen = (bool, Option<Role>);

impl Testbed {
    async fn new(client_auth: ClientAuth) -> Testbed {
        let authority = CertificateAuthority::new("demo").unwrap();
        let clock = Arc::new(SetTo(AtomicI64::new(MARCH_2020_MS)));
        let (address, accepted) = listen(&authority, &clock, client_auth).await;
        Testbed {
            authority,
            clock,
            address,
            accepted,
        }
    }

    fn terminal(&self) -> Arc<ClientConfig> {
        let ca = self.authority.cert_pem().as_bytes();
        TlsClient::anonymous(ca, &Env::system()).unwrap().config()
    }

    fn operator(&self, validity: Validity) -> Arc<ClientConfig> {
        let role = Role::operator("kim");
        let issued = self.authority.issue_valid(&role, &[], validity).unwrap();
        let material = self.authority.material(&issued);
        TlsClient::new(&material, &Env::system()).unwrap().config()
    }

    /// Connects, and reads a byte from the server, which comes after the ticket. `None`: the server closed the
    /// connection.
    async fn connect(&mut self, client: &Arc<ClientConfig>) -> Option<Seen> {
        let socket = TcpStream::connect(self.address).await.unwrap();
        let name = ServerName::try_from(GATEWAY_SERVER_NAME).unwrap();
        let connector = TlsConnector::from(client.clone());
        let mut client = connector.connect(name, socket).await.ok()?;
        // The server closes the connections of clients that say nothing.
        client.write_all(b"?").await.ok()?;
        let accepted = async {
            let mut server = self.accepted.next().await.unwrap().unwrap();
            server.write_all(b"!").await.unwrap();
            server.flush().await.unwrap();
            server
        };
        let mut byte = [0];
        let read = client.read(&mut byte).map(|read| read.unwrap_or(0));
        let server = match select(Box::pin(accepted), Box::pin(read)).await {
            Either::Left((server, read)) => {
                assert_eq!(read.await, 1);
                server
            }
            Either::Right((1, accepted)) => accepted.await,
            Either::Right(_) => return None,
        };
        let kind = server.stream.get_ref().get_ref().1.handshake_kind();
        let identity = server.peer.identity();
        let role = identity.map(|identity| identity.as_ref().unwrap().role_in("demo").unwrap());
        Some((kind == Some(HandshakeKind::Resumed), role.cloned()))
    }
}

async fn listen(
    authority: &CertificateAuthority,
    clock: &Arc<SetTo>,
    client_auth: ClientAuth,
) -> (SocketAddr, BoxStream<'static, io::Result<TlsStream>>) {
    let env = Env {
        clock: clock.clone(),
        ..Env::system()
    };
    let issued = authority.issue(&Role::Gateway("a".into()), &[]).unwrap();
    let server = TlsServer::new(&authority.material(&issued), client_auth, &env).unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    (address, server.incoming(listener).boxed())
}

/// The same client, but it resumes sessions, as those of other libraries do.
fn resuming(client: &ClientConfig) -> Arc<ClientConfig> {
    let mut client = client.clone();
    client.resumption = Resumption::default();
    Arc::new(client)
}

const FOR_YEARS: Validity = ((2020, 1, 1), (2120, 1, 1));

#[tokio::test]
async fn a_terminal_resumes_its_session() {
    let mut testbed = Testbed::new(ClientAuth::Optional).await;
    let terminal = testbed.terminal();
    assert_eq!(testbed.connect(&terminal).await, Some((false, None)));
    for _ in 0..3 {
        assert_eq!(testbed.connect(&terminal).await, Some((true, None)));
    }

    // Another gateway cannot read the ticket. The terminal connects all the same.
    let another = listen(&testbed.authority, &testbed.clock, ClientAuth::Optional).await;
    (testbed.address, testbed.accepted) = another;
    assert_eq!(testbed.connect(&terminal).await, Some((false, None)));
    assert_eq!(testbed.connect(&terminal).await, Some((true, None)));
}

#[tokio::test]
async fn an_operator_presents_the_certificate_on_every_connection() {
    let mut testbed = Testbed::new(ClientAuth::Optional).await;
    let operator = testbed.operator(FOR_YEARS);
    let kim = Some(Role::operator("kim"));
    for _ in 0..3 {
        assert_eq!(testbed.connect(&operator).await, Some((false, kim.clone())));
    }
}

#[tokio::test]
async fn a_resumed_connection_keeps_its_certificate_until_it_expires() {
    let mut testbed = Testbed::new(ClientAuth::Optional).await;
    let operator = resuming(&testbed.operator(((2020, 1, 1), (2021, 1, 1))));
    let kim = Some(Role::operator("kim"));
    assert_eq!(testbed.connect(&operator).await, Some((false, kim.clone())));
    assert_eq!(testbed.connect(&operator).await, Some((true, kim)));
    testbed.clock.0.store(MARCH_2021_MS, Ordering::Relaxed);
    // Neither with the ticket nor with the certificate.
    assert_eq!(testbed.connect(&operator).await, None);
    assert_eq!(testbed.connect(&operator).await, None);
}

#[tokio::test]
async fn a_client_that_says_nothing_after_its_handshake_loses_its_connection() {
    let testbed = Testbed::new(ClientAuth::Optional).await;
    let issued = testbed.authority.issue(&Role::Gateway("a".into()), &[]);
    let material = testbed.authority.material(&issued.unwrap());
    let limits = ServerLimits {
        handshake_timeout: Duration::from_millis(200),
        ..ServerLimits::default()
    };
    let server = TlsServer::new(&material, ClientAuth::Optional, &Env::system());
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let _accepted = server.unwrap().with_limits(limits).incoming(listener);

    let socket = TcpStream::connect(address).await.unwrap();
    let name = ServerName::try_from(GATEWAY_SERVER_NAME).unwrap();
    let connector = TlsConnector::from(testbed.terminal());
    let mut client = connector.connect(name, socket).await.unwrap();
    assert_eq!(client.read(&mut [0]).await.unwrap_or(0), 0);
}

#[tokio::test]
async fn nothing_is_resumed_where_certificates_are_required() {
    let mut testbed = Testbed::new(ClientAuth::Required).await;
    let operator = resuming(&testbed.operator(FOR_YEARS));
    for _ in 0..3 {
        let (resumed, _) = testbed.connect(&operator).await.unwrap();
        assert!(!resumed);
    }
}

#[tokio::test]
async fn a_paused_connection_is_read_again_when_its_longest_pause_has_ended() {
    let mut testbed = Testbed::new(ClientAuth::Optional).await;
    let socket = TcpStream::connect(testbed.address).await.unwrap();
    let name = ServerName::try_from(GATEWAY_SERVER_NAME).unwrap();
    let client = TlsConnector::from(testbed.terminal()).connect(name, socket);
    let mut client = client.await.unwrap();
    client.write_all(b"?!").await.unwrap();
    let mut server = testbed.accepted.next().await.unwrap().unwrap();

    let env = Env::system();
    let until = env.monotonic() + Duration::from_millis(20);
    server.peer.pause_reading(until, &env);
    assert_eq!(server.read_u8().await.unwrap(), b'?');
    assert!(env.monotonic() >= until);

    let in_an_hour = until + Duration::from_secs(3600);
    server.peer.pause_reading(in_an_hour, &env);
    server.peer.pause_reading(until, &env);
    let read = env.timeout(Duration::from_millis(20), server.read_u8());
    assert!(read.await.is_err());
}
