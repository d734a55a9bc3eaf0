//! The configuration of the public API and its page.

use std::net::SocketAddr;

use quorate_gateway_view::sites::Audience;
use quorate_places::Landmark;
use quorate_proto::ids::ProductId;

use crate::limits;

/// The public API of a gateway.
#[derive(Clone, Debug)]
pub struct PublicConfig {
    /// Where it listens, with plain HTTP.
    pub listen: SocketAddr,
    /// The product that is shown if a request names none; `None`: the default program's first one.
    pub product: Option<ProductId>,
    /// Largest number of open connections, 1 to 65,536.
    pub connections_max: usize,
    /// Places that visitors search for and no address names, such as stations.
    pub landmarks: Vec<Landmark>,
    /// The tiles of the large map; `None`: a sketch of the streets that the sites' addresses name.
    pub tiles: Option<MapTiles>,
    /// Whether the public sees no more of the stock than its level.
    pub levels_only: bool,
}

impl PublicConfig {
    /// The default configuration with this address.
    #[must_use]
    pub fn new(listen: SocketAddr) -> PublicConfig {
        PublicConfig {
            listen,
            product: None,
            connections_max: limits::PUBLIC_CONNECTIONS_DEFAULT,
            landmarks: Vec::new(),
            tiles: None,
            levels_only: false,
        }
    }

    /// Whom the gateway shows its sites.
    #[must_use]
    pub fn audience(&self) -> Audience {
        if self.levels_only {
            Audience::PublicLevels
        } else {
            Audience::Public
        }
    }
}

/// The tiles of the large map.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MapTiles {
    /// With `{z}`, `{x}` and `{y}`, such as `https://tiles.example.org/{z}/{x}/{y}.png`.
    pub url: String,
    /// Whom to name as the source.
    pub source: String,
}

impl MapTiles {
    /// What a browser must be allowed to load: the scheme and host of other tiles than our own.
    pub(crate) fn origin(&self) -> &str {
        let host = self.url.find("://").map_or(0, |at| at + 3);
        let end = self.url[host..]
            .find('/')
            .map_or(self.url.len(), |at| host + at);
        &self.url[..end]
    }
}
