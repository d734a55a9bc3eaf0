#![allow(clippy::unwrap_used, reason = "tests")]

use std::net::SocketAddr;

use futures_util::FutureExt as _;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{TcpListener, TcpSocket},
};
use tonic::codegen::http::HeaderValue;

use super::{header::HeaderError, *};

const V1: &[u8] = b"PROXY TCP4 192.0.2.7 10.0.0.1 4711 7400\r\n";
const CLIENT: &str = "192.0.2.7:4711";
/// The addresses and ports of [`V1`].
const ADDRESSES: [u8; 12] = [192, 0, 2, 7, 10, 0, 0, 1, 0x12, 0x67, 0x1c, 0xe8];
const LOCAL: u8 = 0x20;
const PROXY: u8 = 0x21;

fn v2(command: u8, family: u8, rest: &[u8]) -> Vec<u8> {
    let length = u16::try_from(rest.len()).unwrap().to_be_bytes();
    [
        b"\r\n\r\n\0\r\nQUIT\n",
        &[command, family][..],
        &length,
        rest,
    ]
    .concat()
}

fn ranges(texts: &[&str]) -> Vec<AddressRange> {
    texts.iter().map(|text| text.parse().unwrap()).collect()
}

fn proxies(proxy_protocol: &[&str], forwarded_for: &[&str]) -> Arc<Proxies> {
    let trusted = TrustedProxies {
        proxy_protocol: ranges(proxy_protocol),
        forwarded_for: ranges(forwarded_for),
    };
    Proxies::new(trusted, "proxies.public")
}

fn mistakes(proxies: &Proxies) -> Vec<Mistake> {
    proxies.logged.lock().keys().copied().collect()
}

#[test]
fn a_list_has_addresses_and_networks() {
    let list = ranges(&["10.0.0.5", " 192.0.2.0/24 ", "2001:db8::/32"]);
    let contains = |address: &str| range::any_contains(&list, address.parse().unwrap());
    for address in ["10.0.0.5", "::ffff:10.0.0.5", "192.0.2.255", "2001:db8::1"] {
        assert!(contains(address), "{address}");
    }
    for address in ["10.0.0.6", "192.0.3.0", "2001:db9::1"] {
        assert!(!contains(address), "{address}");
    }
    for text in ["", "proxy.example.org", "10.0.0.5:80", "10.0.0.0/33"] {
        assert_eq!(text.parse::<AddressRange>(), Err(RangeError::Shape));
    }
    let error = "10.0.0.5/24".parse::<AddressRange>().unwrap_err();
    assert!(error.to_string().contains("or 10.0.0.0/24 for the network"));
}

#[test]
fn a_header_is_read_and_nothing_after_it() {
    let extension = [&ADDRESSES[..], &[0x04, 0, 2, 0, 0]].concat();
    let v6 = b"PROXY TCP6 2001:db8::7 2001:db8::1 4711 7400\r\n";
    for (header, client) in [
        (V1.to_vec(), Some(CLIENT)),
        (v6.to_vec(), Some("[2001:db8::7]:4711")),
        (b"PROXY UNKNOWN\r\n".to_vec(), None),
        (v2(PROXY, 0x11, &ADDRESSES), Some(CLIENT)),
        (v2(PROXY, 0x11, &extension), Some(CLIENT)),
        (v2(PROXY, 0, &[]), None),
        (v2(LOCAL, 0, &[]), None),
        (v2(LOCAL, 0x11, &ADDRESSES), None),
    ] {
        let bytes = [&header, &b"next"[..]].concat();
        let mut rest = &bytes[..];
        let read = header::read(&mut rest).now_or_never().unwrap().unwrap();
        assert_eq!(read, client.map(|client| client.parse().unwrap()));
        assert_eq!(rest, b"next");
    }
}

#[test]
fn other_bytes_are_no_header() {
    let error = |mut bytes: &[u8]| header::read(&mut bytes).now_or_never().unwrap();
    let http = error(b"GET / HTTP/1.1\r\n");
    assert!(matches!(http, Err(HeaderError::Missing)));
    assert!(matches!(error(&V1[..20]), Err(HeaderError::Read(_))));
    for invalid in [
        b"PROXY TCP4 192.0.2.7 10.0.0.1 4711\r\n".to_vec(),
        b"PROXY TCP4 192.0.2.7 10.0.0.1 4711 7400\n".to_vec(),
        [&b"PROXY "[..], &[b'1'; 200]].concat(),
        v2(0x31, 0x11, &ADDRESSES),
        v2(PROXY, 0x11, &ADDRESSES[..8]),
        v2(PROXY, 0x11, &[0; limits::PROXY_HEADER_BYTES_MAX]),
    ] {
        let error = error(&invalid);
        assert!(matches!(error, Err(HeaderError::Invalid)), "{invalid:?}");
    }
}

fn forwarded(proxies: &Proxies, peer: &str, lines: &[&[u8]]) -> Option<String> {
    let mut headers = HeaderMap::new();
    for line in lines {
        headers.append(&forwarded_for::NAME, HeaderValue::from_bytes(line).unwrap());
    }
    let client = proxies.forwarded_client(peer.parse().unwrap(), &headers);
    client.map(|client| client.to_string())
}

#[test]
fn the_client_is_the_rightmost_address_that_is_no_proxy() {
    let proxies = proxies(&[], &["10.0.0.0/24"]);
    let cases: [(&[&[u8]], &str); 9] = [
        (&[b"192.0.2.7"], "192.0.2.7"),
        (&[b"198.51.100.1, 192.0.2.7,10.0.0.2"], "192.0.2.7"),
        (&[b"198.51.100.1", b"192.0.2.7", b"10.0.0.2"], "192.0.2.7"),
        (&[b"\xff, no address, 192.0.2.7"], "192.0.2.7"),
        (&[b"192.0.2.7:4711"], "192.0.2.7"),
        (&[b"[2001:db8::7]:4711"], "2001:db8::7"),
        (&[b"[2001:db8::7]"], "2001:db8::7"),
        (&[b"10.0.0.3, 10.0.0.2"], "10.0.0.3"),
        (&[b"198.51.100.1, unknown, 10.0.0.2"], "10.0.0.2"),
    ];
    for (lines, client) in cases {
        assert_eq!(forwarded(&proxies, "10.0.0.1", lines).unwrap(), client);
    }
    assert_eq!(mistakes(&proxies), []);
    assert_eq!(forwarded(&proxies, "10.0.0.1", &[]), None);
    assert_eq!(forwarded(&proxies, "10.0.0.1", &[b"192.0.2.7,"]), None);
    assert_eq!(mistakes(&proxies), [Mistake::MissingForwardedFor]);
}

#[test]
fn only_listed_proxies_can_name_a_client() {
    let proxies = proxies(&["10.0.1.1"], &["10.0.0.0/24"]);
    assert_eq!(forwarded(&proxies, "10.0.1.1", &[]), None);
    assert_eq!(mistakes(&proxies), []);
    assert_eq!(forwarded(&proxies, "10.0.1.1", &[b"192.0.2.7"]), None);
    assert_eq!(mistakes(&proxies), [Mistake::UnlistedForwardedFor]);
}

#[test]
fn a_mistake_is_logged_once_for_each_of_a_few_peers() {
    let proxies = proxies(&[], &[]);
    let is_news = |host: &u8| proxies.is_news(Mistake::UnlistedHeader, [10, 0, 0, *host].into());
    assert_eq!([1, 1, 2].map(|host| is_news(&host)), [true, false, true]);
    let further = (0..=255).filter(is_news).count();
    assert_eq!(further, limits::PROXY_WARNINGS_MAX - 2);
    assert!(proxies.is_news(Mistake::MissingHeader, [10, 0, 0, 1].into()));
}

/// Only 127.0.0.2 is listed.
async fn listener() -> (Listener, SocketAddr, Arc<Proxies>) {
    let socket = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (address, proxies) = (socket.local_addr().unwrap(), proxies(&["127.0.0.2"], &[]));
    let listener = Listener::new(socket, proxies.clone(), Env::system());
    (listener, address, proxies)
}

async fn send(from_host: u8, to: SocketAddr, bytes: &[u8]) -> TcpStream {
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind(([127, 0, 0, from_host], 0).into()).unwrap();
    let mut socket = socket.connect(to).await.unwrap();
    socket.write_all(bytes).await.unwrap();
    socket
}

#[tokio::test]
async fn the_header_of_an_unlisted_peer_is_not_believed() {
    let (mut listener, address, proxies) = listener().await;
    let unlisted = send(3, address, V1).await;
    let (socket, client) = listener.accept().await.unwrap();
    assert_eq!(client, unlisted.local_addr().unwrap());
    socket.peek(&mut [0]).await.unwrap();
    let env = Env::system();
    proxies.warn_of_header(&socket, client.ip(), &env).await;
    assert_eq!(mistakes(&proxies), [Mistake::UnlistedHeader]);
}

#[tokio::test]
async fn a_listed_peer_without_a_header_is_disconnected() {
    let (mut listener, address, proxies) = listener().await;
    let mut socket = send(2, address, b"GET / HTTP/1").await;
    let mut answer = Vec::new();
    tokio::select! {
        accepted = listener.accept() => panic!("{accepted:?}"),
        read = socket.read_to_end(&mut answer) => assert_eq!(read.unwrap(), 0),
    }
    assert_eq!(mistakes(&proxies), [Mistake::MissingHeader]);
}

#[tokio::test]
async fn a_health_check_counts_for_the_proxy() {
    let (mut listener, address, proxies) = listener().await;
    drop(send(2, address, b"").await);
    let check = send(2, address, &v2(LOCAL, 0, &[])).await;
    let (_, client) = listener.accept().await.unwrap();
    assert_eq!(client, check.local_addr().unwrap());
    assert_eq!(mistakes(&proxies), []);
}

#[tokio::test]
async fn late_headers_delay_no_other_and_are_given_up() {
    let (mut listener, address, _) = listener().await;
    let mut late = Vec::new();
    let connect = async {
        for _ in 0..limits::PROXY_HEADERS_AWAITED_MAX + 8 {
            late.push(send(2, address, &V1[..20]).await);
        }
        send(2, address, V1).await
    };
    let (accepted, _punctual) = tokio::join!(listener.accept(), connect);
    assert_eq!(accepted.unwrap().1, CLIENT.parse().unwrap());
    let closed = async {
        for socket in &mut late {
            assert_eq!(socket.read(&mut [0]).await.unwrap_or(0), 0);
        }
    };
    tokio::select! {
        accepted = listener.accept() => panic!("{accepted:?}"),
        () = closed => {}
    }
}
