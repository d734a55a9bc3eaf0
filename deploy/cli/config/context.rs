//! `context.toml`: the cluster and the identities of the commands. `quorate demo` writes one.

use std::path::PathBuf;

use jiff::tz::TimeZone;
use quorate_client::{DeviceKey, NationalId, TerminalIdentity};
use quorate_link::{SealingKey, TlsMaterial};
use quorate_proto::ids::{DeviceId, ProgramId, SiteCode};
use serde::{Deserialize, Serialize};

use super::{
    cluster::{ClockEntry, PurposeName},
    error::ConfigError,
    file::Loaded,
    keys::{self, TlsFiles},
};
use crate::exit::Failure;

/// The demo's context, relative to the directory in which the demo was started.
pub(crate) const DEMO_CONTEXT: &str = "quorate-demo/context.toml";

#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ContextFile {
    /// `host:port` of one or several gateways; the first is used until it fails.
    pub(crate) gateways: Vec<String>,
    /// `host:port` of public listeners, which `quorate replay` reads.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) public: Vec<String>,
    /// The authority of the gateways' certificates, as PEM.
    pub(crate) ca: PathBuf,
    /// The program of commands that name none.
    pub(crate) program: String,
    /// The time zone of the program, in which times are shown.
    pub(crate) time_zone: String,
    /// The scheme of the national IDs that commands read.
    #[serde(default = "kr_rrn")]
    pub(crate) id_scheme: String,
    /// The purpose of the cluster, as in `cluster.toml`. With `production`, commands refuse national IDs as arguments.
    /// Default: they are accepted with a warning.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) purpose: Option<PurposeName>,
    /// The clock of the cluster, as in `cluster.toml`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) clock: Option<ClockEntry>,
    /// The device as which `check`, `sell`, `void`, `history`, `stock` and `terminal` log in.
    pub(crate) terminal: Option<TerminalEntry>,
    /// The identity for `quorate admin` and `quorate console`.
    pub(crate) operator: Option<OperatorEntry>,
}

#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct TerminalEntry {
    /// The code of its site.
    pub(crate) site: String,
    /// The name under which it was enrolled.
    pub(crate) device: String,
    /// The device's private key: 64 hexadecimal digits.
    pub(crate) key: PathBuf,
    /// The gateways' public sealing key, 64 hexadecimal digits. A terminal that was never online needs it to sell on
    /// paper.
    pub(crate) sealing_key: Option<PathBuf>,
    /// The journal of slips. Default: `slips.journal` beside the key.
    pub(crate) journal: Option<PathBuf>,
}

#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct OperatorEntry {
    /// An operator's certificate, as PEM.
    pub(crate) cert: PathBuf,
    /// Its private key, as PEM.
    pub(crate) key: PathBuf,
}

fn kr_rrn() -> String {
    NationalId::KR_RRN.to_owned()
}

impl Loaded<ContextFile> {
    pub(crate) fn ca_pem(&self) -> Result<Vec<u8>, ConfigError> {
        keys::read(&self.resolve(&self.value.ca))
    }

    pub(crate) fn program(&self) -> Result<ProgramId, ConfigError> {
        ProgramId::parse(&self.value.program)
            .map_err(|error| self.invalid(format!("`program`: {error}")))
    }

    pub(crate) fn time_zone(&self) -> Result<TimeZone, ConfigError> {
        TimeZone::get(&self.value.time_zone).map_err(|_| {
            self.invalid(format!(
                "`time_zone`: {:?} is no IANA time zone, such as \"Asia/Seoul\"",
                self.value.time_zone
            ))
        })
    }

    fn terminal_entry(&self) -> Result<&TerminalEntry, Failure> {
        self.value.terminal.as_ref().ok_or_else(|| {
            Failure::from(self.invalid("there is no [terminal] in this context"))
                .next("enrol a device with `quorate admin device enroll` and add it")
        })
    }

    /// The terminal of the context.
    pub(crate) fn terminal(&self) -> Result<TerminalIdentity, Failure> {
        let entry = self.terminal_entry()?;
        let site = SiteCode::parse(&entry.site)
            .map_err(|error| self.invalid(format!("`terminal.site`: {error}")))?;
        let device = DeviceId::parse(&entry.device)
            .map_err(|error| self.invalid(format!("`terminal.device`: {error}")))?;
        let seed = keys::read_key(&self.resolve(&entry.key))?;
        Ok(TerminalIdentity {
            site,
            device,
            key: DeviceKey::from_seed(&seed),
        })
    }

    /// The path of the terminal's journal.
    pub(crate) fn journal(&self) -> Result<PathBuf, Failure> {
        let entry = self.terminal_entry()?;
        let path = match &entry.journal {
            Some(path) => path.clone(),
            None => entry.key.with_file_name("slips.journal"),
        };
        Ok(self.resolve(&path))
    }

    /// The gateways' sealing key, if the context has one.
    pub(crate) fn sealing_key(&self) -> Result<Option<SealingKey>, ConfigError> {
        let entry = self.value.terminal.as_ref();
        let Some(path) = entry.and_then(|entry| entry.sealing_key.as_ref()) else {
            return Ok(None);
        };
        let public = keys::read_public_key(&self.resolve(path))?;
        Ok(Some(SealingKey::from_public(public)))
    }

    /// The operator's certificate.
    pub(crate) fn operator(&self) -> Result<TlsMaterial, Failure> {
        let entry = self.value.operator.as_ref().ok_or_else(|| {
            Failure::from(self.invalid("there is no [operator] in this context"))
                .next("add the paths of an operator's certificate and key")
        })?;
        let files = TlsFiles {
            ca: self.value.ca.clone(),
            cert: entry.cert.clone(),
            key: entry.key.clone(),
        };
        Ok(files.read(self)?)
    }
}
