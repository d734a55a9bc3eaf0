//! Clients that send one request after the other over a kept connection.

use std::{net::SocketAddr, ops::Range, sync::Arc, time::Duration};

use quorate_link::Env;
use quorate_proto::site::Coordinates;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
    sync::mpsc,
};

/// The result of one round.
pub(crate) struct Round {
    pub(crate) answers_per_second: f64,
    pub(crate) p50_us: u64,
    pub(crate) p99_us: u64,
    pub(crate) bytes_per_answer: usize,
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
    time: Duration,
    env: &Env,
) -> Round {
    let end = env.monotonic() + time;
    let places: Arc<[Coordinates]> = places.into();
    // Time and size of each answer.
    let (sender, mut results) = mpsc::unbounded_channel();
    for _ in 0..connections {
        let (env, places, sender) = (env.clone(), places.clone(), sender.clone());
        drop(env.clone().spawn("client", async move {
            let mut connection = Connection::open(address).await;
            let mut answers = Vec::new();
            while env.monotonic() < end {
                let at = places[(env.random_u64() % places.len() as u64) as usize];
                let path = path(at);
                let sent = env.monotonic();
                let body = connection.get(&path).await;
                answers.push((env.monotonic() - sent, body.len()));
            }
            let _ = sender.send(answers);
        }));
    }
    drop(sender);
    let mut answers = Vec::new();
    while let Some(more) = results.recv().await {
        answers.extend(more);
    }
    answers.sort_unstable();
    let percentile_us = |share: f64| {
        let (time, _) = answers[((answers.len() - 1) as f64 * share) as usize];
        u64::try_from(time.as_micros()).unwrap_or(u64::MAX)
    };
    let bytes: usize = answers.iter().map(|(_, bytes)| bytes).sum();
    Round {
        answers_per_second: answers.len() as f64 / time.as_secs_f64(),
        p50_us: percentile_us(0.50),
        p99_us: percentile_us(0.99),
        bytes_per_answer: bytes / answers.len(),
    }
}
