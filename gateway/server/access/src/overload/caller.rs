//! Who makes a call, and what for.

use std::{
    hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher},
    net::{IpAddr, Ipv4Addr, SocketAddr},
    time::Duration,
};

use quorate_link::shares::Network;
use quorate_proto::ids::{DeviceId, SiteCode, SiteType};

use crate::auth::Session;

/// A call of a terminal, as far as it is known before its message is read.
#[derive(Clone, Copy, Debug)]
pub struct Caller {
    pub(crate) class: Class,
    pub(crate) kind: Kind,
    pub(crate) source: Source,
    /// How long calls of its class wait before the gateway has time to read them.
    pub(crate) unread: Duration,
}

/// Callers whose calls operators see together.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Class {
    /// Terminals that have no session yet.
    Logins,
    /// Terminals of one type of site.
    Sites(SiteType),
}

/// Calls that have a queue of their own, and a guaranteed share of the reads and the permits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Lane {
    /// The customers at one type of site.
    Customers(SiteType),
    Logins,
    Slips,
}

/// What a call is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A sale: the customer is waiting.
    Sale,
    /// A settlement or a void of a sale.
    Correction,
    /// A question that a sale can do without.
    Check,
    /// A terminal that wants to sell soon.
    Login,
    /// A sale that was made on paper.
    Slip,
}

/// One terminal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Source {
    pub(crate) origin: Origin,
    /// `None` without a session.
    pub(crate) device: Option<DeviceId>,
}

/// Where a terminal is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Origin {
    Site(SiteCode),
    /// Before a login, nothing else is known. `None`: the connection has no address.
    Connection(Option<SocketAddr>),
}

/// Terminals that have one share of their lane's permits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Group {
    Site(SiteCode),
    /// One caller can open many connections.
    Network(Network),
}

impl Caller {
    /// A terminal with a session.
    pub fn new(session: &Session, kind: Kind) -> Self {
        Self {
            class: Class::Sites(session.site.site_type),
            kind,
            unread: Duration::ZERO,
            source: Source {
                origin: Origin::Site(session.site.code),
                device: Some(session.device),
            },
        }
    }

    /// A terminal that has none yet.
    pub(crate) fn login(address: Option<SocketAddr>) -> Self {
        Self {
            class: Class::Logins,
            kind: Kind::Login,
            unread: Duration::ZERO,
            source: Source {
                origin: Origin::Connection(address),
                device: None,
            },
        }
    }

    pub(crate) fn lane(self) -> Lane {
        if self.kind == Kind::Slip {
            Lane::Slips
        } else {
            self.class.into()
        }
    }
}

impl Lane {
    pub(super) const fn has_customers(self) -> bool {
        matches!(self, Self::Customers(_))
    }

    /// Its class in the intake. `None`: that of new connections.
    pub(crate) fn class_of_reads(self) -> Option<u64> {
        let hasher = BuildHasherDefault::<DefaultHasher>::new();
        (self != Self::Logins).then(|| hasher.hash_one(self))
    }
}

impl From<Class> for Lane {
    fn from(class: Class) -> Self {
        match class {
            Class::Logins => Self::Logins,
            Class::Sites(site_type) => Self::Customers(site_type),
        }
    }
}

impl Source {
    pub(crate) fn site(self) -> Option<SiteCode> {
        match self.origin {
            Origin::Site(site) => Some(site),
            Origin::Connection(_) => None,
        }
    }

    pub(crate) fn group(self) -> Group {
        match self.origin {
            Origin::Site(site) => Group::Site(site),
            Origin::Connection(address) => Group::Network(network_of(address)),
        }
    }
}

/// Callers without an address share one network.
pub(crate) fn network_of(address: Option<SocketAddr>) -> Network {
    let unknown = IpAddr::V4(Ipv4Addr::UNSPECIFIED);
    Network::of(address.map_or(unknown, |it| it.ip()))
}
