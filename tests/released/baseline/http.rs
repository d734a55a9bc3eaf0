//! One HTTP/1.0 request on loopback. Unlike the product's client, it can send a body and shows the answer as it is.

use std::{
    collections::BTreeMap,
    io::{ErrorKind, Read as _, Write as _},
    net::{Ipv4Addr, TcpStream},
    time::Duration,
};

use anyhow::{Context as _, Result};
use quorate_client::public::EventParser;
use serde_json::{Map, Value, json};

const ANSWER_TIME_MAX: Duration = Duration::from_secs(60);

/// A stream of events has no end. It is read until it is silent for this long.
const SILENCE: Duration = Duration::from_millis(300);

const EVENTS: &str = "text/event-stream";

pub(crate) struct Response {
    pub(crate) status: u16,
    /// By their names in lower case.
    pub(crate) headers: BTreeMap<String, String>,
    pub(crate) body: String,
}

/// `headers`: as `Name: value`.
pub(crate) fn request(
    port: u16,
    method: &str,
    target: &str,
    headers: &[String],
    body: &str,
) -> Result<Response> {
    let mut stream = TcpStream::connect((Ipv4Addr::LOCALHOST, port))?;
    let headers: String = headers.iter().map(|line| format!("{line}\r\n")).collect();
    let request = format!(
        "{method} {target} HTTP/1.0\r\nHost: 127.0.0.1:{port}\r\nContent-Length: {}\r\n{headers}\r\n{body}",
        body.len()
    );
    stream.write_all(request.as_bytes())?;
    stream.set_read_timeout(Some(ANSWER_TIME_MAX))?;
    let (mut received, mut part) = (Vec::new(), [0; 16 << 10]);
    loop {
        match stream.read(&mut part) {
            Ok(0) => break,
            Ok(length) => received.extend_from_slice(&part[..length]),
            Err(error) if error.kind() == ErrorKind::WouldBlock => break,
            Err(error) => return Err(error.into()),
        }
        if Response::parse(&received).is_some_and(|it| it.media_type() == EVENTS) {
            stream.set_read_timeout(Some(SILENCE))?;
        }
    }
    Response::parse(&received).context("the answer is not HTTP")
}

impl Response {
    fn parse(received: &[u8]) -> Option<Self> {
        let received = String::from_utf8_lossy(received);
        let (head, body) = received.split_once("\r\n\r\n")?;
        let mut lines = head.lines();
        let status = lines.next()?.split(' ').nth(1)?.parse().ok()?;
        let headers = lines.filter_map(|line| line.split_once(": "));
        let headers = headers.map(|(name, value)| (name.to_lowercase(), value.to_owned()));
        Some(Self {
            status,
            headers: headers.collect(),
            body: body.to_owned(),
        })
    }

    /// Without its parameters; empty if there is none.
    pub(crate) fn media_type(&self) -> &str {
        let header = self.headers.get("content-type");
        header
            .and_then(|it| it.split(';').next())
            .unwrap_or_default()
    }

    /// The body as JSON. Events become lists by their kind, a table an object with the names of its columns, and
    /// anything else a string.
    pub(crate) fn document(&self) -> Value {
        let parsed = |text: &str| serde_json::from_str(text).unwrap_or_else(|_| json!(text));
        match self.media_type() {
            EVENTS => {
                let mut parser = EventParser::default();
                parser.push(self.body.as_bytes());
                let mut events = BTreeMap::<_, Vec<Value>>::new();
                while let Some(event) = parser.take() {
                    events
                        .entry(event.kind)
                        .or_default()
                        .push(parsed(&event.data));
                }
                json!(events)
            }
            "text/csv" => {
                let header = self.body.lines().next().unwrap_or_default();
                let columns = header.trim_start_matches('\u{feff}').split(',');
                let columns = columns.map(|name| (name.to_owned(), Value::Null));
                columns.collect::<Map<_, _>>().into()
            }
            _ => parsed(&self.body),
        }
    }
}
