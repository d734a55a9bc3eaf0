//! The keys of a context file. Their comments are also the text of the reference.

use std::path::PathBuf;

use jiff::Timestamp;
use quorate_link::SetClock;
use serde::{Deserialize, Serialize};

use crate::national_id::NationalId;

/// The keys of a context file. End a literal with `..Default::default()`, because it can get more.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct ContextFile {
    /// `host:port` of one or several gateways; the first is used until it fails.
    pub gateways: Vec<String>,
    /// An HTTP proxy through which the gateways are reached, as `http://host:port`. It must allow `CONNECT` to their ports without a
    /// password. No proxy is taken from the environment, and the listeners in `public` are reached directly.
    // A context that a command derives from this one is for another machine, so it gets no proxy.
    #[serde(default, skip_serializing)]
    pub proxy: Option<String>,
    /// `host:port` of public listeners, which `quorate replay` reads.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub public: Vec<String>,
    /// The authority of the gateways' certificates, as PEM.
    pub ca: PathBuf,
    /// The program of commands that name none. Without it, `check`, `sell`, `void`, `history`, `stock` and `terminal` use the
    /// cluster's default program.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub program: String,
    /// The time zone of the program, in which times are shown.
    pub time_zone: String,
    /// The scheme of the national IDs that commands read.
    #[serde(default = "kr_rrn")]
    pub id_scheme: String,
    /// The purpose of the cluster, as in `cluster.toml`. With `production`, commands refuse national IDs as arguments.
    /// Default: `production`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub purpose: Option<PurposeName>,
    /// The clock of the cluster, as in `cluster.toml`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clock: Option<ClockEntry>,
    /// The device as which `check`, `sell`, `void`, `history`, `stock` and `terminal` log in.
    pub terminal: Option<TerminalEntry>,
    /// The identity for `quorate admin` and `quorate console`.
    pub operator: Option<OperatorEntry>,
}

/// The section `[terminal]`.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct TerminalEntry {
    /// The code of its site.
    pub site: String,
    /// The name under which it was enrolled.
    pub device: String,
    /// The device's private key: 64 hexadecimal digits.
    pub key: PathBuf,
    /// The gateways' public sealing key, 64 hexadecimal digits. A terminal that was never online needs it to sell on
    /// paper.
    pub sealing_key: Option<PathBuf>,
    /// The journal of slips. Default: `slips.journal` beside the key.
    pub journal: Option<PathBuf>,
}

/// The section `[operator]`.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct OperatorEntry {
    /// An operator's certificate, as PEM.
    pub cert: PathBuf,
    /// Its private key, as PEM.
    pub key: PathBuf,
}

/// The purpose of a cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum PurposeName {
    /// Real sales, in real time.
    #[default]
    Production,
    /// A demo or a test: it may have a simulated clock.
    Trial,
}

/// A clock that does not show real time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct ClockEntry {
    /// The time that it shows first, such as "2020-03-09T10:00:00+09:00".
    pub starts_at: Timestamp,
    /// The real time at which it starts, Unix milliseconds.
    pub started_real_ms: i64,
    /// Its speed relative to real time, 1 to `CLOCK_SPEED_MAX`.
    pub speed: u32,
}

impl Default for ContextFile {
    fn default() -> Self {
        Self {
            gateways: Vec::new(),
            proxy: None,
            public: Vec::new(),
            ca: PathBuf::new(),
            program: String::new(),
            time_zone: String::new(),
            id_scheme: kr_rrn(),
            purpose: None,
            clock: None,
            terminal: None,
            operator: None,
        }
    }
}

impl From<ClockEntry> for SetClock {
    fn from(entry: ClockEntry) -> Self {
        Self {
            starts_at_ms: entry.starts_at.as_millisecond(),
            started_real_ms: entry.started_real_ms,
            speed: entry.speed,
        }
    }
}

fn kr_rrn() -> String {
    NationalId::KR_RRN.to_owned()
}
