//! `archiver.toml`: the process that archives a cluster.

use std::{
    net::SocketAddr,
    num::NonZeroU16,
    path::{Path, PathBuf},
    time::Duration,
};

use quorate_common::config_file::ConfigError;
use serde::{Deserialize, Serialize};

use super::Loaded;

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
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) base_every_hours: Option<NonZeroU16>,
    /// After each base backup, deletes what is not needed to restore the instants of this many days. Default: deletes nothing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) keep_days: Option<NonZeroU16>,
    /// The pause between two checks that the archive can be restored. Each reads up to 250 files or 64 MiB. Default: 300.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) prove_every_seconds: Option<NonZeroU16>,
    /// Where metrics are served, over plain HTTP. Choose an address that only operators reach. Default: not served.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub metrics_listen: Option<SocketAddr>,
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
        self.keep_days
            .map(|days| i64::from(days.get()) * 24 * HOUR_MS)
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
