//! The addresses of clients behind load balancers and reverse proxies.
//!
//! A proxy names its client in a header of the PROXY protocol, which precedes all other bytes of a connection, or in the
//! `X-Forwarded-For` header of each request.
//!
//! Invariant: either is believed only from an address that is listed for it. An address that is listed for the PROXY protocol
//! must send that header. If it were optional, a client could send its own through a proxy that adds none.

pub(crate) mod forwarded_for;
pub(crate) mod header;
mod listener;
mod range;

use std::{collections::BTreeMap, net::IpAddr, sync::Arc};

use parking_lot::Mutex;
use tokio::net::TcpStream;
use tonic::codegen::http::HeaderMap;

pub use listener::Listener;
pub use range::{AddressRange, RangeError};

use crate::{env::Env, limits};

/// The proxies that one listener believes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct TrustedProxies {
    /// These begin every connection with a header of the PROXY protocol.
    pub proxy_protocol: Vec<AddressRange>,
    /// These append their peer's address to `X-Forwarded-For`.
    pub forwarded_for: Vec<AddressRange>,
}

/// Finds the clients of one listener, and logs proxies that do not match its configuration. The default is for listeners that
/// cannot have proxies: it believes none and logs nothing.
#[derive(Debug, Default)]
pub struct Proxies {
    trusted: TrustedProxies,
    /// The section of the configuration that lists them.
    section: Option<&'static str>,
    /// The peers that each mistake was logged for.
    logged: Mutex<BTreeMap<Mistake, Vec<IpAddr>>>,
}

/// How a peer differs from the configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Mistake {
    UnlistedHeader,
    MissingHeader,
    InvalidHeader,
    UnlistedForwardedFor,
    MissingForwardedFor,
}

impl Proxies {
    /// `section` is named in warnings, such as `proxies.public`.
    #[must_use]
    pub fn new(trusted: TrustedProxies, section: &'static str) -> Arc<Proxies> {
        Arc::new(Proxies {
            trusted,
            section: Some(section),
            logged: Mutex::default(),
        })
    }

    /// Whether `peer` is a listed reverse proxy, which sends the requests of many clients over each connection.
    #[doc(hidden)]
    pub fn is_reverse_proxy(&self, peer: IpAddr) -> bool {
        range::any_contains(&self.trusted.forwarded_for, peer)
    }

    /// The client for which `peer` has forwarded a request; `None` if the peer is not listed for that, or names none.
    pub fn forwarded_client(&self, peer: IpAddr, headers: &HeaderMap) -> Option<IpAddr> {
        let is_trusted = |address| self.is_reverse_proxy(address);
        if !is_trusted(peer) {
            if headers.contains_key(&forwarded_for::NAME) {
                self.log_once(Mistake::UnlistedForwardedFor, peer);
            }
            return None;
        }
        let client = forwarded_for::client(headers, is_trusted);
        match client {
            Some(client) => tracing::debug!(%client, proxy = %peer, "forwarded request"),
            None => self.log_once(Mistake::MissingForwardedFor, peer),
        }
        client
    }

    /// Warns if the unread bytes of a new connection begin with a header of the PROXY protocol. They are neither TLS nor HTTP, so
    /// the connection is about to fail with an error that does not name the cause.
    pub async fn warn_of_header(&self, socket: &TcpStream, peer: IpAddr, env: &Env) {
        let mut start = [0; header::START_BYTES];
        let peeked = env.timeout(limits::SILENCE_MAX, socket.peek(&mut start));
        if matches!(peeked.await, Ok(Ok(_))) && header::is_start(&start) {
            self.log_once(Mistake::UnlistedHeader, peer);
        }
    }

    fn log_once(&self, mistake: Mistake, peer: IpAddr) {
        let peer = peer.to_canonical();
        if let Some(section) = self.section
            && self.is_news(mistake, peer)
        {
            tracing::warn!(%peer, "{}", mistake.explain(section));
        }
    }

    fn is_news(&self, mistake: Mistake, peer: IpAddr) -> bool {
        let mut logged = self.logged.lock();
        let peers = logged.entry(mistake).or_default();
        let is_news = peers.len() < limits::PROXY_WARNINGS_MAX && !peers.contains(&peer);
        if is_news {
            peers.push(peer);
        }
        is_news
    }
}

impl Mistake {
    fn explain(self, section: &str) -> String {
        match self {
            Mistake::UnlistedHeader => format!(
                "this peer sends the PROXY protocol and is not listed, so its connections fail; if it is your proxy, add it to \
                 {section}.proxy_protocol"
            ),
            Mistake::MissingHeader => format!(
                "this peer is listed in {section}.proxy_protocol and sends no PROXY header, so its connections are closed; turn the \
                 PROXY protocol on at the proxy, or remove it from the list"
            ),
            Mistake::InvalidHeader => format!(
                "this peer is listed in {section}.proxy_protocol and has sent a PROXY header that is invalid or longer than {} bytes, \
                 so the connection was closed",
                limits::PROXY_HEADER_BYTES_MAX
            ),
            Mistake::UnlistedForwardedFor => format!(
                "this peer sends X-Forwarded-For and is not listed, so its clients count as one; if it is your proxy, add it to \
                 {section}.forwarded_for"
            ),
            Mistake::MissingForwardedFor => format!(
                "this peer is listed in {section}.forwarded_for and has sent a request without an address at the end of \
                 X-Forwarded-For; such requests count as its own"
            ),
        }
    }
}

#[cfg(test)]
mod tests;
