//! `archiver.toml`: the process that archives a cluster.

use std::{
    net::SocketAddr,
    num::NonZeroU16,
    path::{Path, PathBuf},
    time::Duration,
};

use quorate_common::config_file::ConfigError;
use serde::{Deserialize, Serialize};
use toml::Value;

use super::Loaded;

const FOREVER: &str = "forever";
const HOUR_MS: i64 = 3_600_000;
const BASE_EVERY_HOURS_DEFAULT: u16 = 24;
const PROVE_EVERY_SECONDS_DEFAULT: u16 = 300;

/// The keys of `archiver.toml`.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct ArchiverFile {
    /// The archive: a directory, or `s3://BUCKET/PREFIX` with the store's credentials in the environment.
    pub place: PathBuf,
    /// The file with the key of the archive, as `quorate pki key new` writes it. Of several lines, the first writes and all read.
    pub key: PathBuf,
    /// The context that names the gateways, and an operator with the role `cluster`.
    pub context: PathBuf,
    /// The interval between two base backups, by the ledger's clock. Default: 24.
    pub(crate) base_every_hours: Option<NonZeroU16>,
    /// After each base backup, deletes what is not needed to restore the instants of this many days. Default: deletes nothing, and in
    /// production `quorate admin status --check` fails until you choose.
    pub(crate) keep_days: Option<KeepDays>,
    /// The pause between two checks that the archive can be restored. Each reads up to 250 files or 64 MiB. Default: 300.
    pub(crate) prove_every_seconds: Option<NonZeroU16>,
    /// Where metrics are served, over plain HTTP. Choose an address that only operators reach. Default: not served.
    pub metrics_listen: Option<SocketAddr>,
}

/// For how long an archive keeps what it has.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(try_from = "Value", into = "Value")]
pub(crate) enum KeepDays {
    Days(u16),
    Forever,
}

impl TryFrom<Value> for KeepDays {
    type Error = &'static str;

    fn try_from(value: Value) -> Result<Self, Self::Error> {
        if value.as_str() == Some(FOREVER) {
            return Ok(Self::Forever);
        }
        let days = value.as_integer().and_then(|days| u16::try_from(days).ok());
        let days = days.filter(|days| *days > 0).map(Self::Days);
        days.ok_or("expected a whole number from 1 to 65535, or \"forever\"")
    }
}

impl From<KeepDays> for Value {
    fn from(period: KeepDays) -> Self {
        match period {
            KeepDays::Days(days) => i64::from(days).into(),
            KeepDays::Forever => FOREVER.into(),
        }
    }
}

impl ArchiverFile {
    /// The interval between two base backups, with its default.
    pub fn base_every_ms(&self) -> i64 {
        let hours = self.base_every_hours.map(NonZeroU16::get);
        i64::from(hours.unwrap_or(BASE_EVERY_HOURS_DEFAULT)) * HOUR_MS
    }

    /// The pause between two proofs, with its default.
    pub fn prove_every(&self) -> Duration {
        let seconds = self.prove_every_seconds.map(NonZeroU16::get);
        Duration::from_secs(seconds.unwrap_or(PROVE_EVERY_SECONDS_DEFAULT).into())
    }

    /// How far back a restore must reach. `None`: nothing is deleted.
    pub fn keep_ms(&self) -> Option<i64> {
        match self.keep_days? {
            KeepDays::Days(days) => Some(i64::from(days) * 24 * HOUR_MS),
            KeepDays::Forever => None,
        }
    }

    /// Whether the operator has chosen a period, or to keep everything.
    pub const fn has_period(&self) -> bool {
        self.keep_days.is_some()
    }
}

impl Loaded<ArchiverFile> {
    /// The place, with a directory resolved.
    pub fn place(&self) -> PathBuf {
        if self.is_url() {
            self.value.place.clone()
        } else {
            self.resolve(&self.value.place)
        }
    }

    /// Refuses a directory whose parent is missing: with a typing error or without its mount, the archive would be on this machine.
    pub fn check_place(&self) -> Result<(), ConfigError> {
        let place = self.place();
        let is_missing = |parent: &&Path| *parent != Path::new("") && !parent.exists();
        match place.parent().filter(is_missing) {
            Some(parent) if !self.is_url() => Err(self.invalid(format!(
                "`place`: there is no directory {}",
                parent.display()
            ))),
            _ => Ok(()),
        }
    }

    fn is_url(&self) -> bool {
        self.value.place.to_string_lossy().contains("://")
    }
}
