//! Tells the process at the other end of a connection: each connects from a loopback address of its own, which the preloaded
//! library binds.

use std::{
    fmt,
    net::{IpAddr, Ipv4Addr},
};

/// The first two bytes of the addresses of nodes and of gateways. The number of the process follows.
const NODES: [u8; 2] = [127, 1];
const GATEWAYS: [u8; 2] = [127, 2];

/// One process of the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Endpoint {
    /// By number, from 1.
    Node(u16),
    /// By number, from 1.
    Gateway(u16),
    /// The test itself, or a process without the library.
    Other,
}

impl Endpoint {
    /// The address from which it connects.
    #[must_use]
    pub const fn source(self) -> Ipv4Addr {
        let ([a, b], [c, d]) = match self {
            Self::Node(number) => (NODES, number.to_be_bytes()),
            Self::Gateway(number) => (GATEWAYS, number.to_be_bytes()),
            Self::Other => return Ipv4Addr::LOCALHOST,
        };
        Ipv4Addr::new(a, b, c, d)
    }

    /// The process that connects from this address.
    pub(super) fn behind(source: IpAddr) -> Self {
        let IpAddr::V4(source) = source else {
            return Self::Other;
        };
        let [a, b, c, d] = source.octets();
        match [a, b] {
            NODES => Self::Node(u16::from_be_bytes([c, d])),
            GATEWAYS => Self::Gateway(u16::from_be_bytes([c, d])),
            _ => Self::Other,
        }
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Node(number) => write!(f, "node-{number}"),
            Self::Gateway(number) => write!(f, "gateway-{number}"),
            Self::Other => write!(f, "other"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_process_is_found_by_its_loopback_address() {
        for endpoint in [Endpoint::Node(2), Endpoint::Gateway(2), Endpoint::Other] {
            assert!(endpoint.source().is_loopback());
            assert_eq!(Endpoint::behind(endpoint.source().into()), endpoint);
        }
    }
}
