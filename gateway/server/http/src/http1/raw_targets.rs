//! Escapes the addresses that simple clients send unescaped.
//!
//! Some apps put a Korean address into the URL as it is: with spaces, or in EUC-KR. HTTP forbids that, and hyper would answer
//! 400 without a body before any handler sees the request. Only the first line of a GET or HEAD changes. From the first
//! request that may have a body, the connection is passed on untouched, so a body is never taken for a request.

use std::{
    io::{self, Write as _},
    pin::Pin,
    task::{Context, Poll, ready},
};

use tokio::io::{AsyncRead, ReadBuf};

use crate::limits;

const METHODS: [&[u8]; 2] = [b"GET ", b"HEAD "];
const BODY_HEADERS: [&[u8]; 2] = [b"content-length", b"transfer-encoding"];

/// The bytes of a client, with the target of each request escaped.
pub(super) struct EscapedTargets<R> {
    client: R,
    escaper: Escaper,
}

#[derive(Debug, Default)]
struct Escaper {
    expected: Expected,
    /// The beginning of a line whose end has not arrived.
    line: Vec<u8>,
    /// Bytes to pass on.
    ready: Vec<u8>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Expected {
    #[default]
    RequestLine,
    Header,
    Anything,
}

impl<R> EscapedTargets<R> {
    pub(super) fn new(client: R) -> EscapedTargets<R> {
        EscapedTargets {
            client,
            escaper: Escaper::default(),
        }
    }
}

impl<R: AsyncRead + Unpin> AsyncRead for EscapedTargets<R> {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let EscapedTargets { client, escaper } = self.get_mut();
        while escaper.ready.is_empty() {
            let before = buf.filled().len();
            ready!(Pin::new(&mut *client).poll_read(cx, buf))?;
            if escaper.expected == Expected::Anything || buf.filled().len() == before {
                return Poll::Ready(Ok(()));
            }
            escaper.push(&buf.filled()[before..]);
            buf.set_filled(before);
        }
        let count = escaper.ready.len().min(buf.remaining());
        buf.put_slice(escaper.ready.drain(..count).as_slice());
        Poll::Ready(Ok(()))
    }
}

impl Escaper {
    fn push(&mut self, bytes: &[u8]) {
        for piece in bytes.split_inclusive(|byte| *byte == b'\n') {
            self.line.extend_from_slice(piece);
            let may_be = |method: &&[u8]| method.iter().zip(&self.line).all(|(a, b)| a == b);
            let is_other = self.expected == Expected::RequestLine && !METHODS.iter().any(may_be);
            if is_other || self.line.len() > limits::PUBLIC_REQUEST_BYTES_MAX {
                self.expected = Expected::Anything;
            }
            if self.expected == Expected::Anything || self.line.ends_with(b"\n") {
                self.end_line();
            }
        }
    }

    fn end_line(&mut self) {
        let announces_body = |name: &&[u8]| {
            let start = self.line.get(..name.len());
            start.is_some_and(|start| start.eq_ignore_ascii_case(name))
        };
        self.expected = match self.expected {
            Expected::RequestLine => {
                self.line = escaped(&self.line);
                Expected::Header
            }
            Expected::Header if matches!(&self.line[..], b"\r\n" | b"\n") => Expected::RequestLine,
            Expected::Header if BODY_HEADERS.iter().any(announces_body) => Expected::Anything,
            same => same,
        };
        self.ready.append(&mut self.line);
    }
}

/// The target is between the first and the last space. Control characters stay, and are refused.
fn escaped(request_line: &[u8]) -> Vec<u8> {
    let is_space = |byte: &u8| *byte == b' ';
    let first = request_line.iter().position(is_space).unwrap_or(0);
    let last = request_line.iter().rposition(is_space).unwrap_or(0);
    let mut line = Vec::with_capacity(request_line.len());
    for (at, byte) in request_line.iter().enumerate() {
        if first < at && at < last && matches!(byte, b' ' | b'"' | b'<' | b'>' | 0x80..) {
            write!(line, "%{byte:02X}").expect("writing to memory does not fail");
        } else {
            line.push(*byte);
        }
    }
    line
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The result is the same however the bytes arrive.
    fn passed_on(bytes: &[u8]) -> Vec<u8> {
        let [whole, single] = [bytes.len(), 1].map(|size| {
            let mut escaper = Escaper::default();
            bytes.chunks(size).for_each(|chunk| escaper.push(chunk));
            escaper.ready
        });
        assert_eq!(whole, single);
        whole
    }

    #[test]
    fn the_target_of_every_request_is_escaped() {
        let raw = b"GET /?a=\xc1\xdf b%20c HTTP/1.1\r\nX: y z\r\n\r\n".repeat(2);
        let escaped = b"GET /?a=%C1%DF%20b%20c HTTP/1.1\r\nX: y z\r\n\r\n".repeat(2);
        assert_eq!(passed_on(&raw), escaped);
    }

    #[test]
    fn bodies_and_other_protocols_are_untouched() {
        let long = format!("GET /{}", " ".repeat(limits::PUBLIC_REQUEST_BYTES_MAX));
        for bytes in [
            &b"POST / HTTP/1.1\r\n\r\nGET /a b HTTP/1.1\r\n"[..],
            b"GET / HTTP/1.1\r\nContent-Length: 19\r\n\r\nGET /a b HTTP/1.1\r\n",
            b"GET / HTTP/1.1\r\ntransfer-encoding: chunked\r\n\r\nGET /a b HTTP/1.1\r\n",
            b"\x16\x03\x01",
            long.as_bytes(),
        ] {
            assert_eq!(passed_on(bytes), bytes);
        }
    }
}
