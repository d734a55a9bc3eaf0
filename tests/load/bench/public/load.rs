//! Clients that send one request after the other over a kept connection.

use std::{
    cell::{Cell, RefCell},
    net::SocketAddr,
    ops::Range,
    time::Duration,
};

use futures_util::future::join_all;
use quorate_link::Env;
use quorate_meter::calls::{Calls, Pace};
use quorate_proto::site::Coordinates;
use serde::Serialize;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
};

const ROUND_TIME: Duration = Duration::from_secs(10);

#[derive(Serialize)]
pub(crate) struct Round {
    #[serde(flatten)]
    pub(crate) calls: Calls,
    bytes_per_answer: u64,
}

struct Connection {
    socket: TcpStream,
    buffer: Vec<u8>,
}

impl Connection {
    async fn open(address: SocketAddr) -> Connection {
        let socket = TcpStream::connect(address).await.expect("a connection");
        socket.set_nodelay(true).expect("a socket");
        Connection {
            socket,
            buffer: vec![0; 256 << 10],
        }
    }

    /// Reads a whole answer. Returns the position of its body in the buffer.
    async fn get(&mut self, path: &str) -> Range<usize> {
        let request = format!("GET {path} HTTP/1.1\r\nHost: bench\r\n\r\n");
        let written = self.socket.write_all(request.as_bytes()).await;
        written.expect("send a request");
        let mut read = 0;
        let mut body = None;
        loop {
            if read == self.buffer.len() {
                self.buffer.resize(2 * read, 0);
            }
            let received = self.socket.read(&mut self.buffer[read..]).await;
            let received = received.expect("receive an answer");
            assert_ne!(received, 0, "the connection was closed");
            read += received;
            if body.is_none() {
                body = body_of(&self.buffer[..read]);
            }
            if let Some(body) = body.clone().filter(|body| body.end <= read) {
                return body;
            }
        }
    }
}

/// The position of the body; `None` until the whole head was read.
fn body_of(answer: &[u8]) -> Option<Range<usize>> {
    let start = answer.windows(4).position(|end| end == b"\r\n\r\n")? + 4;
    let head = std::str::from_utf8(&answer[..start]).expect("an ASCII head");
    assert!(head.starts_with("HTTP/1.1 200"), "{head}");
    let mut headers = head.lines().filter_map(|line| line.split_once(": "));
    let length = headers.find(|(name, _)| name.eq_ignore_ascii_case("content-length"));
    let length: usize = length.expect("a length").1.parse().expect("a number");
    Some(start..start + length)
}

/// The body of an answer, over a new connection.
pub(crate) async fn get(address: SocketAddr, path: &str) -> String {
    let mut connection = Connection::open(address).await;
    let body = connection.get(path).await;
    String::from_utf8(connection.buffer[body].to_vec()).expect("UTF-8")
}

/// The list of March 2020 for a place.
pub(crate) fn stores(at: Coordinates) -> String {
    format!(
        "/corona19-masks/v1/storesByGeo/json?lat={}&lng={}&m=1000",
        at.latitude(),
        at.longitude()
    )
}

/// The public page for a place.
pub(crate) fn page(at: Coordinates) -> String {
    format!("/?near={},{}", at.latitude(), at.longitude())
}

/// Requests the paths for random places over this number of connections.
pub(crate) async fn run(
    address: SocketAddr,
    places: &[Coordinates],
    path: fn(Coordinates) -> String,
    connections: usize,
    env: &Env,
) -> anyhow::Result<Round> {
    let idle = RefCell::new(join_all((0..connections).map(|_| Connection::open(address))).await);
    let bytes = Cell::new(0);
    let request = async |_| {
        let mut connection = idle.borrow_mut().pop().expect("each call has a connection");
        let body = connection
            .get(&path(places[env.random_u64() as usize % places.len()]))
            .await;
        bytes.update(|bytes| bytes + body.len() as u64);
        idle.borrow_mut().push(connection);
        Ok(true)
    };
    let (calls, ()) = Pace::closed(connections)
        .during(env.sleep(ROUND_TIME), request)
        .await?;
    Ok(Round {
        calls,
        bytes_per_answer: bytes.get() / calls.count,
    })
}
