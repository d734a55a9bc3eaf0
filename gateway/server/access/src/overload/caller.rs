//! Who makes a call, and what for.

use std::{net::SocketAddr, time::Duration};

use quorate_link::shares::Network;
use quorate_proto::ids::{DeviceId, SiteCode, SiteType};

use super::open_calls::network_of;
use crate::auth::Session;

/// A call of a terminal, as far as it is known before its message is read.
#[derive(Clone, Copy, Debug)]
pub struct Caller {
    pub(super) class: Class,
    pub(super) kind: Kind,
    pub(super) source: Source,
    /// How long calls of its class wait before the gateway has time to read them.
    pub(super) unread: Duration,
    /// Whether the gateway has lately lacked processor time. A rejection then takes time from sales.
    pub(super) gateway_lacks_time: bool,
}

/// Callers whose calls operators see together.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Class {
    /// Terminals that have no session yet.
    Logins,
    /// Terminals of one type of site.
    Sites(SiteType),
}

/// Calls that have a queue of their own, and a guaranteed share of the permits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Lane {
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
pub(super) struct Source {
    pub(super) origin: Origin,
    /// `None` without a session.
    pub(super) device: Option<DeviceId>,
}

/// Where a terminal is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Origin {
    Site(SiteCode),
    /// Before a login, nothing else is known. `None`: the connection has no address.
    Connection(Option<SocketAddr>),
}

/// Terminals that have one share of their lane's permits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Group {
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
            gateway_lacks_time: false,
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
            gateway_lacks_time: false,
            source: Source {
                origin: Origin::Connection(address),
                device: None,
            },
        }
    }

    pub(super) fn lane(self) -> Lane {
        if self.kind == Kind::Slip {
            Lane::Slips
        } else {
            self.class.into()
        }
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
    pub(super) fn site(self) -> Option<SiteCode> {
        match self.origin {
            Origin::Site(site) => Some(site),
            Origin::Connection(_) => None,
        }
    }

    pub(super) fn group(self) -> Group {
        match self.origin {
            Origin::Site(site) => Group::Site(site),
            Origin::Connection(address) => Group::Network(network_of(address)),
        }
    }
}
