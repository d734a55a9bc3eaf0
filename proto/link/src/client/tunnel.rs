//! Connections through an HTTP proxy, by `CONNECT`. TLS runs from end to end, so the proxy sees only the address.

use std::{fmt, io, str::FromStr};

use futures_util::{TryFutureExt as _, future::try_join};
use http::{Request, StatusCode, Uri, header::HOST};
use hyper::client::conn::http1;
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite};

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
    pub(super) async fn open_tunnel<S>(stream: S, target: &str) -> io::Result<S>
    where
        S: AsyncRead + AsyncWrite + Unpin,
    {
        let not_http = |error| io::Error::other(format!("it does not answer in HTTP: {error}"));
        let request = Request::connect(target)
            .header(HOST, target)
            .body(String::new());
        let request =
            request.map_err(|_| io::Error::other(format!("{target:?} is not host:port")))?;
        // hyper-util's `Tunnel` does not return the status of a refusal.
        let (mut sender, connection) = http1::handshake(TokioIo::new(stream))
            .await
            .map_err(not_http)?;
        let accepted = async {
            let why = match sender
                .send_request(request)
                .await
                .map_err(not_http)?
                .status()
            {
                status if status.is_success() => return Ok(()),
                StatusCode::PROXY_AUTHENTICATION_REQUIRED => {
                    "it asks for a password, which is not supported".to_owned()
                }
                status => format!("status {status}"),
            };
            Err(io::Error::other(format!(
                "it refuses to connect to {target}: {why}"
            )))
        };
        let ((), parts) =
            try_join(accepted, connection.without_shutdown().map_err(not_http)).await?;
        // In TLS the client speaks first, so hyper has read no byte of the tunnel.
        Ok(parts.io.into_inner())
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

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use futures_util::future::join;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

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
        for (answer, expected) in [
            ("HTTP/1.0 200 OK\r\nVia: test\r\n\r\n", ""),
            (
                "HTTP/1.1 403 Forbidden\r\n\r\n",
                "gateway.example:7400: status 403",
            ),
            ("HTTP/1.1 407 Who?\r\n\r\n", "password"),
            (&"x".repeat(8 << 10), "does not answer in HTTP"),
        ] {
            let (ours, mut theirs) = tokio::io::duplex(16 << 10);
            let proxy = async {
                let mut request = [0; 100];
                let length = theirs.read(&mut request).await.unwrap();
                assert!(
                    request[..length].starts_with(b"CONNECT gateway.example:7400 HTTP/1.1\r\n")
                );
                theirs.write_all(answer.as_bytes()).await.unwrap();
            };
            let (opened, ()) =
                join(HttpProxy::open_tunnel(ours, "gateway.example:7400"), proxy).await;
            let error = match opened {
                Ok(mut tunnel) => {
                    theirs.write_all(b"!").await.unwrap();
                    assert_eq!(tunnel.read_u8().await.unwrap(), b'!');
                    String::new()
                }
                Err(error) => error.to_string(),
            };
            assert!(error.contains(expected), "{error}");
            assert_eq!(error.is_empty(), expected.is_empty(), "{error}");
        }
    }
}
