//! Connections through an HTTP proxy, by `CONNECT`. TLS runs from end to end, so the proxy sees only the address.

use std::{fmt, io, str::FromStr};

use http::Uri;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};

/// The longest answer to `CONNECT`, bytes. It usually has one line.
const ANSWER_BYTES_MAX: usize = 8 << 10;

/// An HTTP proxy, written as `http://host:port`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HttpProxy {
    /// `host:port`.
    address: String,
}

/// The text is not the address of a proxy. The message does not repeat it, because it may have a password.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("write the proxy as http://host:port, without a user, a password or a path")]
#[non_exhaustive]
pub struct NotAProxy;

impl HttpProxy {
    pub(super) fn address(&self) -> &str {
        &self.address
    }

    /// Asks the proxy at the other end of `stream` for a tunnel to `target`, which is `host:port`. The proxy looks up the name.
    pub(super) async fn open_tunnel(
        &self,
        stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
        target: &str,
    ) -> io::Result<()> {
        if target.parse::<http::uri::Authority>().is_err() {
            return Err(io::Error::other(format!("{target:?} is not host:port")));
        }
        let request = format!("CONNECT {target} HTTP/1.1\r\nHost: {target}\r\n\r\n");
        stream.write_all(request.as_bytes()).await?;
        let mut answer = Vec::new();
        // Byte by byte, so that nothing of the tunnel is read.
        while !answer.ends_with(b"\r\n\r\n") && answer.len() < ANSWER_BYTES_MAX {
            answer.push(stream.read_u8().await?);
        }
        let what = match status(&answer) {
            Some(200..300) => return Ok(()),
            Some(407) => "asks for a password, which is not supported".to_owned(),
            Some(status) => format!("refuses a tunnel to {target} with status {status}"),
            None => "does not answer in HTTP".to_owned(),
        };
        Err(io::Error::other(format!("it {what}")))
    }
}

impl FromStr for HttpProxy {
    type Err = NotAProxy;

    fn from_str(text: &str) -> Result<Self, NotAProxy> {
        let uri: Uri = text.parse().map_err(|_| NotAProxy)?;
        let authority = uri.authority().ok_or(NotAProxy)?;
        let is_plain = uri.scheme_str() == Some("http")
            && uri.path_and_query().is_none_or(|path| path == "/")
            && !authority.host().is_empty()
            && authority.port_u16().is_some_and(|port| port > 0)
            && !authority.as_str().contains('@');
        let address = authority.to_string();
        is_plain.then_some(Self { address }).ok_or(NotAProxy)
    }
}

impl fmt::Display for HttpProxy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "http://{}", self.address)
    }
}

/// The status of a complete answer.
fn status(answer: &[u8]) -> Option<u16> {
    let head = answer.strip_suffix(b"\r\n\r\n")?.strip_prefix(b"HTTP/1.")?;
    str::from_utf8(head.get(2..5)?).ok()?.parse().ok()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;

    #[test]
    fn a_proxy_is_a_host_and_a_port() {
        for text in ["http://proxy.example:3128", "http://[::1]:3128/"] {
            let proxy: HttpProxy = text.parse().unwrap();
            assert_eq!(proxy.to_string(), text.trim_end_matches('/'));
        }
        for text in [
            "",
            "proxy.example:3128",
            "https://proxy.example:3128",
            "http://proxy.example",
            "http://:3128",
            "http://user:secret@proxy.example:3128",
            "http://proxy.example:3128/path",
        ] {
            assert_eq!(text.parse::<HttpProxy>(), Err(NotAProxy), "{text}");
        }
    }

    #[tokio::test]
    async fn only_a_success_opens_the_tunnel() {
        let proxy: HttpProxy = "http://proxy.example:3128".parse().unwrap();
        let endless = "x".repeat(ANSWER_BYTES_MAX);
        for (answer, expected) in [
            ("HTTP/1.0 200 OK\r\nVia: test\r\n\r\n", ""),
            ("HTTP/1.1 403 Forbidden\r\n\r\n", "status 403"),
            ("HTTP/1.1 407 Who?\r\n\r\n", "password"),
            (&endless, "does not answer in HTTP"),
        ] {
            let (mut ours, mut theirs) = tokio::io::duplex(2 * ANSWER_BYTES_MAX);
            theirs
                .write_all(format!("{answer}!").as_bytes())
                .await
                .unwrap();
            let opened = proxy.open_tunnel(&mut ours, "gateway.example:7400").await;
            let error = opened.err().map(|it| it.to_string()).unwrap_or_default();
            assert!(
                error.contains(expected) && error.is_empty() == expected.is_empty(),
                "{error}"
            );
            assert_eq!(ours.read_u8().await.unwrap(), b'!');
        }
    }
}
