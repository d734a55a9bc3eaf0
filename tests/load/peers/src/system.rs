//! The systems that are compared.

use clap::ValueEnum;
use serde::Serialize;

/// A measured system.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ValueEnum)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum System {
    Quorate,
    PostgresFront,
    Limit,
    Front,
    Postgres,
    Redis,
    Etcd,
}

impl System {
    pub(crate) const ALL: [Self; 7] = [
        Self::Quorate,
        Self::PostgresFront,
        Self::Limit,
        Self::Front,
        Self::Postgres,
        Self::Redis,
        Self::Etcd,
    ];

    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Quorate => "Quorate",
            Self::PostgresFront => "front + PostgreSQL",
            Self::Limit => "the limit",
            Self::Front => "bare front",
            Self::Postgres => "bare PostgreSQL",
            Self::Redis => "bare Redis",
            Self::Etcd => "bare etcd",
        }
    }

    /// Its program, and the Debian package that has it.
    pub(crate) const fn package(self) -> Option<(&'static str, &'static str)> {
        match self {
            Self::Quorate | Self::Limit | Self::Front => None,
            Self::Postgres | Self::PostgresFront => Some(("postgres", "postgresql")),
            Self::Redis => Some(("redis-server", "redis-server")),
            Self::Etcd => Some(("etcd", "etcd-server")),
        }
    }
}
