//! Who makes a call, and what for.

use std::net::SocketAddr;

use quorate_link::shares::Network;
use quorate_proto::ids::{DeviceId, SiteCode, SiteType};

use super::open_calls::network_of;
use crate::auth::Session;

/// A call of a terminal, as far as it is known before its message is read.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Caller {
    pub(super) class: Class,
    pub(super) kind: Kind,
    pub(super) source: Source,
}

/// Callers that have a guaranteed share of the permits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Class {
    /// Terminals that have no session yet.
    Logins,
    /// Terminals of one type of site.
    Sites(SiteType),
}

/// What a call is for, the most urgent first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Kind {
    /// A sale: the customer is waiting.
    Sale,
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

/// Callers whose retry-after delays follow one another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Origin {
    Site(SiteCode),
    /// Before a login, nothing else is known. `None`: the connection has no address.
    Connection(Option<SocketAddr>),
}

/// Terminals that have one share of their class's permits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Group {
    Site(SiteCode),
    /// One caller can open many connections.
    Network(Network),
}

impl Caller {
    /// A terminal with a session.
    pub(crate) fn new(session: &Session, kind: Kind) -> Self {
        Self {
            class: Class::Sites(session.site.site_type),
            kind,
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
            source: Source {
                origin: Origin::Connection(address),
                device: None,
            },
        }
    }
}

impl Class {
    /// Its share in relation to those of the other classes.
    pub(super) fn weight(self) -> u32 {
        match self {
            Self::Logins => 1,
            Self::Sites(_) => 4,
        }
    }
}

impl Source {
    pub(super) fn group(self) -> Group {
        match self.origin {
            Origin::Site(site) => Group::Site(site),
            Origin::Connection(address) => Group::Network(network_of(address)),
        }
    }
}
