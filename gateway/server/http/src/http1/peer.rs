//! Whose requests a connection carries, and against whose share of the connections it counts.
//!
//! A reverse proxy sends the requests of many clients over one connection, one after the other. The connection counts for the
//! client of its latest request, so a client with many open requests is limited as if it had connected itself.

use std::{cell::Cell, net::IpAddr, sync::Arc};

use http::HeaderMap;
use quorate_link::{Share, Shares, proxies::Proxies};

/// The other end of a connection: a client, or a reverse proxy.
pub(super) struct Peer {
    pub(super) address: IpAddr,
    pub(super) proxies: Arc<Proxies>,
    shares: Arc<Shares>,
    share: Cell<Option<Share>>,
}

impl Peer {
    /// `None` if its network has its share of the connections.
    pub(super) fn admit(
        address: IpAddr,
        proxies: &Arc<Proxies>,
        shares: &Arc<Shares>,
    ) -> Option<Peer> {
        Some(Peer {
            share: Cell::new(Some(shares.take(address, 1)?)),
            address,
            proxies: proxies.clone(),
            shares: shares.clone(),
        })
    }

    /// The client of a request; `None` if its network has its share of the connections.
    pub(super) fn admit_request(&self, headers: &HeaderMap) -> Option<IpAddr> {
        let forwarded = self.proxies.forwarded_client(self.address, headers);
        let client = forwarded.unwrap_or(self.address);
        let kept = self.share.take().filter(|share| share.is_of(client));
        let Some(share) = kept.or_else(|| self.shares.take(client, 1)) else {
            tracing::debug!(%client, "too many open requests from this network; rejected");
            return None;
        };
        self.share.set(Some(share));
        Some(client)
    }
}
