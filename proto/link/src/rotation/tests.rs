#![allow(clippy::unwrap_used, reason = "tests")]

use std::{pin::pin, sync::Mutex};

use futures_util::{
    FutureExt as _,
    future::{Either, pending, ready, select},
};
use quorate_proto::ids::NodeId;
use rustls::pki_types::ServerName;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{TcpListener, TcpStream},
};
use tokio_rustls::TlsConnector;

use super::*;
use crate::{
    certs::{Certificate, CertificateAuthority, NODE_SERVER_NAME, Trust, Validity},
    env::{BoxFuture, Clock},
};

const NODE: Role = Role::Node(NodeId(1));

fn authority() -> CertificateAuthority {
    CertificateAuthority::new("demo").unwrap()
}

fn material(authority: &CertificateAuthority, role: &Role) -> TlsMaterial {
    authority.material(&authority.issue(role, &[]).unwrap())
}

fn certificates(material: &TlsMaterial) -> Arc<Certificates> {
    let auth = ClientAuth::Required;
    Certificates::new(material, NODE, "demo", auth, &Env::system()).unwrap()
}

/// Whether the client accepts the server and the server the client.
async fn connects(client: &Certificates, server: &Certificates) -> bool {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let socket = TcpStream::connect(listener.local_addr().unwrap());
    let mut incoming = pin!(server.server().incoming(listener));
    let connector = TlsConnector::from(client.client().config());
    let name = ServerName::try_from(NODE_SERVER_NAME).unwrap();
    let Ok(mut stream) = connector.connect(name, socket.await.unwrap()).await else {
        return false;
    };
    // The server closes the connections of clients that say nothing.
    if stream.write_all(b"?").await.is_err() {
        return false;
    }
    // A client learns only after its own handshake that the server rejects its certificate.
    let mut byte = [0];
    let read = pin!(stream.read(&mut byte));
    let accepted = pin!(async {
        let mut accepted = incoming.next().await.unwrap().unwrap();
        accepted.write_all(b"!").await.unwrap();
        accepted.flush().await.unwrap();
        accepted
    });
    let read = match select(read, accepted).await {
        Either::Left((read, _)) => read,
        Either::Right((_open, read)) => read.await,
    };
    read.is_ok_and(|length| length == 1)
}

#[tokio::test]
async fn an_authority_is_replaced_while_all_processes_stay_connected() {
    let (old, new) = (authority(), authority());
    let step = |issuer: &CertificateAuthority, trusted: &[&CertificateAuthority]| {
        let trusted: Vec<_> = trusted.iter().map(|it| it.cert_pem()).collect();
        TlsMaterial {
            ca_pem: trusted.join("\n").into_bytes(),
            ..material(issuer, &NODE)
        }
    };
    let first = step(&old, &[&old]);
    let (one, other) = (certificates(&first), certificates(&first));
    let both_trusted = step(&old, &[&old, &new]);
    let steps = [
        both_trusted.clone(),
        step(&new, &[&old, &new]),
        step(&new, &[&new]),
    ];
    for step in steps {
        for changed in [&one, &other] {
            changed.replace(Ok(step.clone()));
            assert_eq!(changed.state().refused, None);
            assert!(connects(&one, &other).await);
            assert!(connects(&other, &one).await);
        }
    }
    let outdated = certificates(&both_trusted);
    assert!(!connects(&outdated, &one).await);
    assert!(!connects(&one, &outdated).await);
}

#[tokio::test]
async fn files_that_cannot_be_used_change_nothing() {
    let authority = authority();
    let good = material(&authority, &NODE);
    let certificates = certificates(&good);
    let expired: Validity = ((2020, 1, 1), (2021, 1, 1));
    let expired = authority.issue_valid(&NODE, &[], expired).unwrap();
    let cases = [
        (
            Err("cannot read node.key".to_owned()),
            "cannot read node.key",
        ),
        (
            Ok(TlsMaterial {
                cert_pem: good.cert_pem[..100].to_vec(),
                ..good.clone()
            }),
            "no usable certificate",
        ),
        (
            Ok(TlsMaterial {
                key_pem: material(&authority, &NODE).key_pem,
                ..good.clone()
            }),
            "do not match",
        ),
        (
            Ok(TlsMaterial {
                ca_pem: self::authority().cert_pem().into(),
                ..good.clone()
            }),
            "would not accept",
        ),
        (
            Ok(material(&authority, &Role::Node(NodeId(2)))),
            "quorate://demo/node/1",
        ),
        (Ok(authority.material(&expired)), "would not accept"),
    ];
    let before = certificates.state();
    for (change, why) in cases {
        certificates.replace(change);
        let state = certificates.state();
        let refused = state.refused.clone().unwrap();
        assert!(refused.contains(why), "{refused}");
        assert_eq!(state.warnings(state.valid_from_ms).len(), 1, "{state:?}");
        assert_eq!(state.expires_ms, before.expires_ms);
        assert!(connects(&certificates, &certificates).await, "{why}");
    }
    certificates.replace(Ok(good));
    assert_eq!(certificates.state(), before);
}

/// A certificate of node 1 with only these DNS names.
fn material_with_names(authority: &CertificateAuthority, names: &[&str]) -> TlsMaterial {
    let names: Vec<_> = names.iter().map(ToString::to_string).collect();
    let mut params = rcgen::CertificateParams::new(names).unwrap();
    let uri = rcgen::SanType::URI(NODE.uri("demo").try_into().unwrap());
    params.subject_alt_names.push(uri);
    let authority_key = rcgen::KeyPair::from_pem(&authority.key_pem()).unwrap();
    let issuer = rcgen::Issuer::from_ca_cert_pem(authority.cert_pem(), authority_key).unwrap();
    let key = rcgen::KeyPair::generate().unwrap();
    TlsMaterial {
        ca_pem: authority.cert_pem().into(),
        cert_pem: params.signed_by(&key, &issuer).unwrap().pem().into(),
        key_pem: key.serialize_pem().into_bytes().into(),
    }
}

#[test]
fn a_certificate_without_a_server_name_starts_but_replaces_no_other() {
    let authority = authority();
    let own = node_server_name(NodeId(1));
    for (has, lacks) in [(&*own, NODE_SERVER_NAME), (NODE_SERVER_NAME, &*own)] {
        let incomplete = material_with_names(&authority, &[has]);
        let certificates = certificates(&incomplete);
        certificates.replace(Ok(material_with_names(&authority, &[has, lacks])));
        assert_eq!(certificates.state().refused, None);
        certificates.replace(Ok(incomplete));
        let refused = certificates.state().refused.unwrap();
        let expected = format!("not valid for name {lacks:?}");
        assert!(refused.contains(&expected), "{refused}");
    }
}

/// Each sleep ends at once and moves the time on; the last one does not end.
struct Sleeps(Mutex<(i64, u32)>);

impl Clock for Sleeps {
    fn unix_ms(&self) -> i64 {
        self.0.lock().unwrap().0
    }

    fn monotonic(&self) -> Duration {
        Duration::ZERO
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
        let (now_ms, left) = &mut *self.0.lock().unwrap();
        if *left == 0 {
            return pending().boxed();
        }
        *now_ms += duration.as_millis() as i64;
        *left -= 1;
        ready(()).boxed()
    }
}

#[test]
fn a_certificate_is_used_once_it_is_valid() {
    const MARCH_2020_MS: i64 = 1_583_020_800_000;
    let authority = authority();
    let issued = authority.issue_valid(&NODE, &[], ((2020, 3, 3), (2021, 1, 1)));
    let next = authority.material(&issued.unwrap());
    for (days, is_used) in [(1, false), (2, true), (3, true)] {
        let env = Env {
            clock: Arc::new(Sleeps(Mutex::new((MARCH_2020_MS, days)))),
            ..Env::system()
        };
        let first = material(&authority, &NODE);
        let certificates = Certificates::new(&first, NODE, "demo", ClientAuth::Required, &env);
        let certificates = certificates.unwrap();
        let changes = stream::iter([Ok(next.clone())]).boxed();
        let following = certificates.clone().follow(changes).now_or_never();
        assert!(following.is_none());
        let state = certificates.state();
        assert_eq!(state.refused.is_none(), is_used, "{state:?}");
        let day = if is_used { "2021-01-01" } else { "2120-01-01" };
        assert_eq!(date(state.expires_ms), day);
    }
}

#[tokio::test]
async fn the_clock_of_a_trial_does_not_apply_to_certificates() {
    let (material, real) = (material(&authority(), &NODE), Env::system());
    for starts_at_ms in [0, quorate_proto::limits::TIME_MS_MAX] {
        let env = real.on_set_clock(crate::SetClock {
            starts_at_ms,
            started_real_ms: real.unix_ms(),
            speed: 1,
        });
        let node = Certificates::new(&material, NODE, "demo", ClientAuth::Required, &env).unwrap();
        assert!(connects(&node, &node).await, "{starts_at_ms}");
    }
}

#[test]
fn a_process_can_start_with_an_expired_certificate() {
    let authority = authority();
    let issued = authority.issue_valid(&NODE, &[], ((2020, 1, 1), (2021, 1, 1)));
    let state = certificates(&authority.material(&issued.unwrap())).state();
    assert!(state.is_expired(Env::system().unix_ms()));
    // That of the authority.
    assert_eq!(date(state.authority_expires_ms), "2120-01-01");
}

#[test]
fn a_warning_names_the_day_for_30_days() {
    const DAY_MS: i64 = 24 * 3600 * 1000;
    let authority = authority();
    let issued = authority.issue_valid(&NODE, &[], ((2020, 1, 1), (2021, 1, 1)));
    let state = CertificateState::of(&authority.material(&issued.unwrap())).unwrap();
    let warnings = |days_left: i64| state.warnings(state.expires_ms - days_left * DAY_MS);
    assert!(warnings(31).is_empty());
    assert!(warnings(367)[0].contains("not valid before 2020-01-01"));
    let expires = ["the certificate expires on 2021-01-01"];
    assert_eq!(warnings(30), expires);
    assert_eq!(warnings(1), expires);
    assert_eq!(warnings(0), ["the certificate expired on 2021-01-01"]);
    let both = state.warnings(state.authority_expires_ms - DAY_MS);
    assert_eq!(both[1], "the certificate authority expires on 2120-01-01");
}

/// The authority and the operator's certificate were made with another tool, as before there was `quorate pki`.
#[tokio::test]
async fn a_revoked_certificate_loses_its_open_connection_and_opens_no_other() {
    let ca_pem = include_str!("../../tests/by_hand/ca.pem");
    let ca_key = include_str!("../../tests/by_hand/ca.key");
    let authority = CertificateAuthority::from_pem("demo", ca_pem, ca_key).unwrap();
    let night = TlsMaterial {
        ca_pem: ca_pem.into(),
        cert_pem: include_bytes!("../../tests/by_hand/operator.pem").into(),
        key_pem: include_bytes!("../../tests/by_hand/operator.key")
            .to_vec()
            .into(),
    };
    let [night_client, day_client] =
        [&night, &material(&authority, &Role::operator("day"))].map(|it| {
            let role = it.role("demo").unwrap();
            Certificates::new(it, role, "demo", ClientAuth::Required, &Env::system()).unwrap()
        });
    let own = material(&authority, &NODE);
    let server = certificates(&own);
    let open = async |client: &Certificates| {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let socket = TcpStream::connect(listener.local_addr().unwrap());
        let mut incoming = pin!(server.server().incoming(listener));
        let connector = TlsConnector::from(client.client().config());
        let name = ServerName::try_from(NODE_SERVER_NAME).unwrap();
        let mut stream = connector
            .connect(name, socket.await.unwrap())
            .await
            .unwrap();
        stream.write_all(b"?").await.unwrap();
        let mut accepted = incoming.next().await.unwrap().unwrap();
        accepted.read_u8().await.unwrap();
        (stream, accepted)
    };
    let (_night_end, mut of_night) = open(&night_client).await;
    let (mut day_end, mut of_day) = open(&day_client).await;

    let mut trust = Trust::from_pem(ca_pem.as_bytes()).unwrap();
    let certificate = Certificate::from_pem(&night.cert_pem).unwrap();
    trust
        .revoke(&certificate, &authority, Env::system().unix_ms())
        .unwrap();
    let ca_pem = trust.pem().into_bytes();
    server.replace(Ok(TlsMaterial { ca_pem, ..own }));
    assert_eq!(server.state().refused, None);

    let closed = Env::system()
        .timeout(Duration::from_secs(60), of_night.read_u8())
        .await;
    assert_eq!(
        closed.unwrap().unwrap_err().kind(),
        std::io::ErrorKind::ConnectionAborted
    );
    day_end.write_all(b"!").await.unwrap();
    assert_eq!(of_day.read_u8().await.unwrap(), b'!');
    assert!(!connects(&night_client, &server).await);
    assert!(connects(&day_client, &server).await);
}
