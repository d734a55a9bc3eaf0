//! `inventory.toml`: the machines of a new cluster, from which `quorate init` writes all other files.

use std::{
    fmt,
    net::IpAddr,
    num::{NonZeroU16, NonZeroU32},
    path::PathBuf,
};

use quorate_client::context::PurposeName;
use quorate_common::config_file::ConfigError;
use serde::{
    Deserialize, Deserializer,
    de::{self, DeserializeOwned, MapAccess, Unexpected, Visitor, value::MapAccessDeserializer},
};
use toml::{Table, Value};

use super::{
    Loaded,
    archiver::KeepDays,
    console::{HttpsFiles, ProviderEntry, RolesEntry},
};

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct InventoryFile {
    /// The name of the cluster: at most 64 ASCII letters, digits and '-'. Every certificate contains it.
    pub(crate) cluster_id: String,
    /// How many people have a right to the ration. It gives the number of shards.
    pub(crate) population: u64,
    /// Data shards with which the cluster starts. Default: from `population`.
    pub(crate) shards: Option<u32>,
    /// Replicas of each shard, 3 or 5. With 5, any two nodes may fail. Default: 3.
    pub(crate) replicas: Option<u32>,
    /// The zones that should lead, the first choice first: those that are nearest to the gateways. Default: all zones lead.
    pub(crate) leader_zones: Option<Vec<String>>,
    /// The first program: a file, `mask`, or the id of a program in `deploy/programs`, such as `lk-fuel-2026`. It also gives
    /// contexts their time zone and their scheme of IDs.
    pub(crate) program: String,
    /// What the cluster is for.
    #[serde(default)]
    pub(crate) purpose: PurposeName,
    /// The name of the first operator, who has all roles.
    #[serde(default = "first")]
    pub(crate) operator: String,
    /// Further operators. Each gets a directory with a certificate and a context, to hand over.
    #[serde(default)]
    pub(crate) operators: Vec<OperatorsEntry>,
    /// A CSV file with the sites.
    pub(crate) sites: Option<PathBuf>,
    /// A table with the program's register. `open` imports it from where it is: it has national IDs, so it is not copied.
    pub(crate) register: Option<PathBuf>,
    /// The ID scheme of that table. Default: the program's first.
    pub(crate) register_id_scheme: Option<String>,
    /// Tills in browsers, which every machine with the role `gateway` then serves.
    pub(crate) tills: Option<TillsEntry>,
    /// The console at which staff sign in. One machine needs the role `console`.
    pub(crate) console: Option<ConsoleEntry>,
    /// Language files for the public page and the till. Every gateway gets a copy.
    #[serde(default)]
    pub(crate) languages: Vec<PathBuf>,
    /// `host:port` of the gateways in contexts, such as that of a load balancer. Default: those of the machines.
    #[serde(default)]
    pub(crate) gateway_addresses: Vec<String>,
    /// `host:port` of the gateways for the archiver and the console, such as a Service within Kubernetes. Default: those in contexts.
    #[serde(default)]
    pub(crate) internal_gateway_addresses: Vec<String>,
    /// Whether the bundles become the Secrets of the Helm chart, where each machine can be several pods. It changes only the advice of `init`.
    #[serde(default)]
    pub(crate) kubernetes: bool,
    /// For how many days certificates are valid, also renewed ones: 60 to 3650. It is kept in `ca/settings.toml`. Default: 365.
    pub(crate) certificate_days: Option<u16>,
    /// Where nodes keep their data.
    #[serde(default = "var_lib")]
    pub(crate) data_dir: String,
    /// Where public gateways listen, in plain HTTP. Default: `127.0.0.1`, for a proxy on the same machine.
    pub(crate) public_bind: Option<IpAddr>,
    /// A site with one terminal, for the first sale.
    pub(crate) first_site: Option<FirstSiteEntry>,
    /// The machines: at least three with a node, and one with a gateway.
    pub(crate) machine: Vec<MachineEntry>,
    /// The continuous archive. One machine needs the role `archiver`. A new production cluster needs either the section, or
    /// `archive = "none"`, which accepts that a disaster loses its sales.
    pub(crate) archive: Option<ArchiveChoice>,
    /// Accepts that in production a machine serves the public and also has the keys of a node, a gateway, the backups or the console.
    #[serde(default)]
    pub(crate) public_beside_secrets: bool,
    /// More keys for the files that are written.
    pub(crate) settings: Option<SettingsEntry>,
}

impl InventoryFile {
    /// The section `[archive]`.
    pub(crate) const fn archive(&self) -> Option<&ArchiveEntry> {
        match &self.archive {
            Some(ArchiveChoice::Section(archive)) => Some(archive),
            Some(ArchiveChoice::Declined) | None => None,
        }
    }

    /// Whether it says `archive = "none"`.
    pub(crate) const fn declines_archive(&self) -> bool {
        matches!(self.archive, Some(ArchiveChoice::Declined))
    }
}

/// The value of the key `archive`.
#[derive(Debug)]
pub(crate) enum ArchiveChoice {
    /// The text `"none"`.
    Declined,
    Section(ArchiveEntry),
}

// An untagged enum would hide which key of the section is wrong.
impl<'de> Deserialize<'de> for ArchiveChoice {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Choice;
        impl<'de> Visitor<'de> for Choice {
            type Value = ArchiveChoice;

            fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
                formatter.write_str("a section with a `place`, or \"none\"")
            }

            fn visit_str<E: de::Error>(self, text: &str) -> Result<Self::Value, E> {
                match text {
                    "none" => Ok(ArchiveChoice::Declined),
                    _ => Err(E::invalid_value(Unexpected::Str(text), &self)),
                }
            }

            fn visit_map<A: MapAccess<'de>>(self, keys: A) -> Result<Self::Value, A::Error> {
                ArchiveEntry::deserialize(MapAccessDeserializer::new(keys))
                    .map(ArchiveChoice::Section)
            }
        }
        deserializer.deserialize_any(Choice)
    }
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct FirstSiteEntry {
    /// Its code. If the file of sites has it too, that row counts.
    pub(crate) code: String,
    /// Its name.
    pub(crate) name: String,
    /// Its postal address.
    pub(crate) address: String,
    /// Two digits: `01` for a pharmacy, `02` for a post office, `03` for a mart.
    #[serde(rename = "type")]
    pub(crate) site_type: String,
    /// The name of its terminal.
    #[serde(default = "till_1")]
    pub(crate) terminal: String,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct OperatorsEntry {
    /// Their names: at most 64 ASCII letters, digits and '-' each.
    pub(crate) names: Vec<String>,
    /// What each of them may do: `auditor`, `cluster`, `registrar`, `rule-maker` or `support`.
    pub(crate) roles: Vec<String>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct TillsEntry {
    /// What browsers open: the address of the proxy that adds TLS, such as `https://tills.example.org`. For a trial on one machine,
    /// `http://localhost:7470` needs no proxy.
    pub(crate) url: String,
    /// The addresses or networks from which the proxies connect. Gateways believe their `X-Forwarded-For`. Unless all are of loopback,
    /// gateways listen on the network, with TLS. Default: a proxy on each gateway's own machine.
    #[serde(default)]
    pub(crate) proxies: Vec<String>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ConsoleEntry {
    /// What browsers open, such as `https://console.example.org`.
    pub(crate) url: String,
    /// The addresses or networks from which the proxies connect. Unless all are of loopback, the console needs `https`.
    /// Default: with `https`, none; otherwise a proxy on the console's own machine.
    #[serde(default)]
    pub(crate) proxies: Vec<String>,
    /// A session ends after this long without a key or a click. Default: that of `console.toml`.
    pub(crate) idle_seconds: Option<NonZeroU32>,
    /// A session ends this long after it began. Default: that of `console.toml`.
    pub(crate) session_seconds: Option<NonZeroU32>,
    /// The certificate with which the console itself serves HTTPS. Its files are copied into the bundle.
    pub(crate) https: Option<HttpsFiles>,
    /// The OpenID Connect provider. Its files are copied into the bundle.
    pub(crate) provider: ProviderEntry,
    /// For each role, the provider's groups that have it. No group can have the role `cluster`.
    pub(crate) roles: RolesEntry,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ArchiveEntry {
    /// `s3://BUCKET/PREFIX`, or a directory of the archiver's machine, such as a mount at `/var/lib/quorate-archive`.
    pub(crate) place: String,
    /// The interval between two base backups. Default: that of `archiver.toml`.
    pub(crate) base_every_hours: Option<NonZeroU16>,
    /// For how many days every instant can be restored; what is older is deleted. Default: [`KEEP_DAYS_DEFAULT`] for a new archive; an
    /// existing one is never pruned unasked.
    pub(crate) keep_days: Option<KeepDays>,
    /// `host:port` of the gateways for the archiver alone. Default: `internal_gateway_addresses`.
    #[serde(default)]
    pub(crate) gateway_addresses: Vec<String>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct MachineEntry {
    /// The host name or IP address at which the others reach it, without a port.
    pub(crate) address: String,
    /// The name of its bundle and of its gateways. Default: the first part of its address.
    pub(crate) name: Option<String>,
    /// What it runs.
    pub(crate) roles: Vec<MachineRole>,
    /// Its failure domain: a rack, a room, a data centre. Required for a node.
    pub(crate) zone: Option<String>,
    /// The id of its node; `init --add` needs it. Default: 1, 2, 3 and so on, in the order of the file.
    pub(crate) node_id: Option<u64>,
    /// Where its node keeps its data. Default: that of the inventory.
    pub(crate) data_dir: Option<String>,
    /// Where it listens. Default: on all interfaces, or at its address if that is one of loopback.
    pub(crate) bind: Option<IpAddr>,
    /// Where `quorate deploy` logs in, such as `admin@192.0.2.1`. Default: its address.
    pub(crate) ssh: Option<String>,
    /// Other ports than the usual ones.
    pub(crate) ports: Option<PortsEntry>,
}

/// A process of a machine.
#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Eq)]
#[serde(rename_all = "lowercase")]
pub(crate) enum MachineRole {
    /// A node
    Node,
    /// A gateway for terminals and operators; only these machines get the secrets
    Gateway,
    /// A gateway for the public
    Public,
    /// The archiver; only this machine gets the key of the backups
    Archiver,
    /// The console for staff who sign in
    Console,
    /// The nightly rehearsal of the recovery; this machine gets the secrets and the key of the backups
    Rehearsal,
}

#[derive(Clone, Copy, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct PortsEntry {
    /// For other nodes and gateways. Default: [`NODE_PORT`].
    pub(crate) node: Option<u16>,
    /// For the node's metrics and probes. Default: [`NODE_METRICS_PORT`].
    pub(crate) node_metrics: Option<u16>,
    /// For terminals and operators. Default: [`GATEWAY_PORT`].
    pub(crate) gateway: Option<u16>,
    /// For the gateway's metrics and probes. Default: [`GATEWAY_METRICS_PORT`].
    pub(crate) gateway_metrics: Option<u16>,
    /// For the proxy of browser tills, if the inventory has `[tills]`. Default: [`TILLS_PORT`].
    pub(crate) tills: Option<u16>,
    /// For the public. Default: [`PUBLIC_PORT`].
    pub(crate) public: Option<u16>,
    /// For the public gateway's metrics and probes. Default: [`PUBLIC_METRICS_PORT`].
    pub(crate) public_metrics: Option<u16>,
    /// For the archiver's metrics and probes. Default: [`ARCHIVER_METRICS_PORT`].
    pub(crate) archiver_metrics: Option<u16>,
    /// For the browsers or the proxy of the console. Default: [`CONSOLE_PORT`].
    pub(crate) console: Option<u16>,
}

/// Enough to restore the whole last month, and less than the shortest time after which a program erases its sales.
pub(crate) const KEEP_DAYS_DEFAULT: u16 = 35;

pub(crate) const NODE_PORT: u16 = 7501;
pub(crate) const NODE_METRICS_PORT: u16 = 7591;
pub(crate) const GATEWAY_PORT: u16 = 7400;
pub(crate) const GATEWAY_METRICS_PORT: u16 = 7490;
pub(crate) const CONSOLE_PORT: u16 = 7460;
pub(crate) const TILLS_PORT: u16 = 7470;
pub(crate) const PUBLIC_PORT: u16 = 7480;
pub(crate) const PUBLIC_METRICS_PORT: u16 = 7491;
pub(crate) const ARCHIVER_METRICS_PORT: u16 = 7492;

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct SettingsEntry {
    /// For `cluster.toml`.
    pub(crate) cluster: Option<Table>,
    /// For every `node.toml`.
    pub(crate) node: Option<Table>,
    /// For every `gateway.toml`.
    pub(crate) gateway: Option<Table>,
    /// For every `public-gateway.toml`.
    pub(crate) public_gateway: Option<Table>,
}

fn first() -> String {
    "first".to_owned()
}

fn var_lib() -> String {
    "/var/lib/quorate".to_owned()
}

fn till_1() -> String {
    "till-1".to_owned()
}

/// A configuration file that follows from the inventory.
pub(crate) struct Derived<T> {
    pub(crate) value: T,
    pub(crate) text: String,
}

impl Loaded<InventoryFile> {
    /// A file with the keys of `base` and those that `settings` selects.
    pub(crate) fn derive<T: DeserializeOwned>(
        &self,
        base: &serde_json::Value,
        settings: impl Fn(&SettingsEntry) -> &Option<Table>,
    ) -> Result<Derived<T>, ConfigError> {
        let table = Table::try_from(base);
        let mut table = table.map_err(|error| self.invalid(error.to_string()))?;
        if let Some(Some(more)) = self.value.settings.as_ref().map(settings) {
            merge(&mut table, more).map_err(|key| {
                self.invalid(format!(
                    "[settings] cannot change `{key}`, which follows from other keys of the inventory"
                ))
            })?;
        }
        let text = table.to_string();
        let value = table.try_into().map_err(|error: toml::de::Error| {
            // Its last line names the key.
            let message = error.to_string().trim().replace('\n', " ");
            if message.starts_with("unknown field") {
                return ConfigError::syntax(&self.path, None, error.message());
            }
            self.invalid(format!("[settings]: {message}"))
        })?;
        Ok(Derived { value, text })
    }
}

/// Fails with the first key that both have.
fn merge(base: &mut Table, more: &Table) -> Result<(), String> {
    for (key, value) in more {
        match (base.get_mut(key), value) {
            (None, _) => drop(base.insert(key.clone(), value.clone())),
            (Some(Value::Table(base)), Value::Table(more)) => {
                merge(base, more).map_err(|inner| format!("{key}.{inner}"))?;
            }
            (Some(_), _) => return Err(key.clone()),
        }
    }
    Ok(())
}
