//! `gateway.toml`: one gateway process.

use std::{
    fmt::Display,
    net::SocketAddr,
    path::{Path, PathBuf},
    time::Duration,
};

use clap::ValueEnum;
use quorate_common::{config_file::ConfigError, keys};
use quorate_gateway::{
    CONNECTIONS_DEFAULT, GatewayConfig, HOLDER_READS_PER_SECOND_DEFAULT, HoldersConfig,
    LOOKUPS_PER_MINUTE_DEFAULT, Landmark, MapTiles, PAPER_SALES_PER_DAY_DEFAULT, PublicConfig,
    REGISTRATIONS_PER_SECOND_DEFAULT, RotatingKeys, TerminalsConfig, TillsConfig,
};
use quorate_link::trace::Tracer;
use quorate_proto::ids::ProductId;
use quorate_tables::{Source, landmarks};
use serde::{Deserialize, Serialize};

use super::{
    Loaded,
    proxies::ProxiesFile,
    tls::TlsFiles,
    traces::{GatewayTracesFile, TracesConfig},
};

/// The keys of `gateway.toml`.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct GatewayFile {
    /// The name of the cluster, as in `cluster.toml`.
    pub cluster_id: String,
    /// The clusters that this one was restored from. Their operators' certificates are accepted, so that nobody needs a new one.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub former_cluster_ids: Vec<String>,
    /// The gateway's name, as in its certificate.
    pub name: String,
    /// Its clients. Default: `terminals`.
    pub role: Option<RoleName>,
    /// Where terminals and operators connect; not needed in the role `public`.
    pub listen: Option<SocketAddr>,
    /// Largest number of open connections of terminals and operators, 1 to `CONNECTIONS_MAX`. Each is an open file.
    /// Browser tills have 4096 of their own, and then share these.
    /// Default: [`CONNECTIONS_DEFAULT`], or fewer with little memory.
    pub connections_max: Option<usize>,
    /// Where `/metrics` and `/ready` are served, over plain HTTP. Choose an internal address. Default: not served.
    pub metrics_listen: Option<SocketAddr>,
    /// `host:port` of some nodes. The gateway learns the others from them.
    pub seeds: Vec<String>,
    /// How long a terminal's session lasts, `SESSION_LIFETIME_MIN` to `SESSION_LIFETIME_MAX`.
    #[serde(default = "twelve_hours")]
    pub session_lifetime_seconds: u64,
    /// People that a device may look up without selling to them, on average. Further look-ups are rejected for a while.
    /// Default: [`LOOKUPS_PER_MINUTE_DEFAULT`].
    pub lookups_per_minute: Option<u32>,
    /// Paper sales that a device may record for one day. Further slips stay in its journal until an operator accepts
    /// them. Default: [`PAPER_SALES_PER_DAY_DEFAULT`].
    pub paper_sales_per_day: Option<u32>,
    /// Whether terminals see request ids, times and regions of other sites' sales. Only a trial honours it, because a clerk could
    /// find out where a person shops.
    #[serde(default)]
    pub purchases_in_full: bool,
    /// JSON files that add a language to the public page and the till, or change texts of a shipped one. `quorate language` prints
    /// such a file. They are read at the start.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub languages: Vec<PathBuf>,
    /// Its certificate. The files can be replaced while it runs.
    pub tls: TlsFiles,
    /// Files with keys of 64 hexadecimal digits, the same at every gateway and readable by their owner only. Required,
    /// except in the role `public`.
    pub secrets: Option<SecretFiles>,
    /// Tills in browsers: their page, and the services of terminals for it. Default: not served.
    pub tills: Option<TillsFile>,
    /// What holders can do themselves: read their balance in an app or on a page, and register at a portal. Ignored in the role `public`.
    pub holders: Option<HoldersFile>,
    /// The public API and its page. Default: not served.
    pub public: Option<PublicFile>,
    /// The load balancers and reverse proxies that each listener believes about the addresses of its clients.
    pub proxies: Option<ProxiesFile>,
    /// Traces of the calls of terminals. Default: off.
    pub traces: Option<GatewayTracesFile>,
}

/// The clients of a gateway.
#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Eq, Serialize, ValueEnum)]
#[serde(rename_all = "lowercase")]
pub enum RoleName {
    /// Terminals and operators, and the public where it is configured; for trials
    All,
    /// Terminals and operators
    Terminals,
    /// The public
    Public,
}

/// Tills in browsers.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct TillsFile {
    /// Where they are served: over plain HTTP at a loopback address, and otherwise over TLS with the gateway's certificate.
    pub listen: SocketAddr,
    /// Marks a file of release 1.2.0 or earlier whose proxy connects without TLS. Unless `listen` is a loopback address, the gateway
    /// does not start with it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub behind_tls_proxy: bool,
}

/// What holders can do themselves.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct HoldersFile {
    /// Reads that each connected system with the role `holders` may make, and so may the page, 1 to
    /// `HOLDER_READS_PER_SECOND_MAX`. Default: [`HOLDER_READS_PER_SECOND_DEFAULT`].
    pub reads_per_second: Option<u32>,
    /// Calls that each connected system with the role `registration` may make, 1 to `HOLDER_READS_PER_SECOND_MAX`. Default:
    /// [`REGISTRATIONS_PER_SECOND_DEFAULT`].
    pub registrations_per_second: Option<u32>,
    /// The page on which holders scan their cards and see their balance. Default: not served.
    pub page: Option<CardPageFile>,
}

/// The page for cards.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct CardPageFile {
    /// Where it is served: over plain HTTP at a loopback address, and otherwise over TLS with the gateway's certificate.
    pub listen: SocketAddr,
    /// As in `[tills]`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub behind_tls_proxy: bool,
}

/// The public API of a gateway.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct PublicFile {
    /// Where it is served, over plain HTTP: all data here is public.
    pub listen: SocketAddr,
    /// The product of requests that name none. Default: the first product of the default program.
    pub product: Option<String>,
    /// Largest number of open connections, 1 to `PUBLIC_CONNECTIONS_MAX`. Default: `PUBLIC_CONNECTIONS_DEFAULT`.
    pub connections_max: Option<usize>,
    /// Whether the public sees only levels: `available` is then the least stock of the site's level, and `held` is 0.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub levels_only: bool,
    /// Places that visitors search for, such as stations: a CSV file with the columns name, latitude and longitude.
    pub landmarks: Option<PathBuf>,
    /// How that file is written, with the keys of a saved dialect, such as `encoding` and `columns`. Default: it is inferred.
    pub landmarks_dialect: Option<toml::Table>,
    /// The tiles of the large map. Default: a sketch of the streets.
    pub map: Option<MapFile>,
}

/// The tiles of the large map.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct MapFile {
    /// An https address with `{z}`, `{x}` and `{y}`.
    pub(crate) tiles: String,
    /// Whom to name as the source.
    pub source: String,
}

/// Files with keys of 64 hexadecimal digits. They must be the same at every gateway.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct SecretFiles {
    /// Turns a national ID into a key. If it is lost, all purchases are lost. Two lines while it is being replaced.
    pub pepper: PathBuf,
    /// Seal session tokens, one key in each line. The first is used, all are accepted. Required, except with `token_key`.
    pub token_keys: Option<PathBuf>,
    /// Open the national IDs on slips, in the same way.
    #[serde(alias = "sealing_key")]
    pub sealing_keys: PathBuf,
    /// Make the numbers of vouchers, in the same way. Required, except with `token_key`. Without them, no voucher gets a ration, but
    /// slips with the vouchers of release 0.1.0 are recorded.
    pub voucher_keys: Option<PathBuf>,
    /// Sign cards and encrypt the IDs on them, in the same way. Default: no card is issued or accepted.
    pub card_keys: Option<PathBuf>,
    /// The name of `token_keys` in release 0.1.0.
    pub token_key: Option<PathBuf>,
    /// More files of sealing keys, which only open slips. Release 0.1.0 had one key in each file.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub older_sealing_keys: Vec<PathBuf>,
}

pub(crate) const fn twelve_hours() -> u64 {
    12 * 3600
}

impl Loaded<GatewayFile> {
    /// `None`: tracing is off.
    pub fn traces(&self) -> Result<Option<TracesConfig>, ConfigError> {
        let section = self.value.traces.as_ref();
        section.map(|section| section.checked(self)).transpose()
    }

    /// The gateway validates the values. `role` overrides the file's.
    pub fn to_config(&self, role: Option<RoleName>) -> Result<GatewayConfig, ConfigError> {
        let file = &self.value;
        let role = role.or(file.role);
        if role.is_none() && file.public.is_some() {
            return Err(self.invalid(
                "[public] needs a role: move it to a gateway with role = \"public\", or set role = \"all\" in a trial",
            ));
        }
        let role = role.unwrap_or(RoleName::Terminals);
        let terminals = (role != RoleName::Public).then(|| self.terminals());
        let public = file.public.as_ref().filter(|_| role != RoleName::Terminals);
        let public = public.map(|public| self.public(public));
        let proxies = file.proxies.clone().unwrap_or_default().to_config();
        // Only checked here: `quorate gateway` starts the tracer.
        self.traces()?;
        Ok(GatewayConfig {
            cluster_id: file.cluster_id.clone(),
            name: file.name.clone(),
            terminals: terminals.transpose()?,
            public: public.transpose()?,
            languages: self.languages(&file.languages)?.1,
            metrics_listen: file.metrics_listen,
            connections_max: file.connections_max.unwrap_or(CONNECTIONS_DEFAULT),
            seeds: file.seeds.clone(),
            tls: file.tls.read(self)?.into(),
            proxies: proxies.map_err(|error| self.invalid(error))?,
            tracer: Tracer::default(),
        })
    }

    /// The keys that may change.
    pub fn keys(&self) -> Result<RotatingKeys, ConfigError> {
        let secrets = self.secrets()?;
        let read = |path: &PathBuf| keys::read_keys(&self.resolve(path)).map_err(ConfigError::from);
        let token_keys = match (&secrets.token_keys, &secrets.token_key) {
            (Some(_), Some(_)) => {
                return Err(
                    self.invalid("[secrets] has both token_keys and token_key: remove token_key")
                );
            }
            (None, None) => return Err(self.missing("secrets.token_keys")),
            (Some(tokens), None) | (None, Some(tokens)) => tokens,
        };
        let voucher_keys = match (&secrets.voucher_keys, &secrets.token_key) {
            (Some(vouchers), _) => read(vouchers)?,
            // Only a cluster that began with release 0.1.0 can have slips with its vouchers.
            (None, Some(_)) => Vec::new(),
            (None, None) => return Err(self.missing("secrets.voucher_keys")),
        };
        let mut sealing_keys = read(&secrets.sealing_keys)?;
        for path in &secrets.older_sealing_keys {
            let mut older = read(path)?;
            older.retain(|key| !sealing_keys.contains(key));
            sealing_keys.append(&mut older);
        }
        Ok(RotatingKeys {
            peppers: read(&secrets.pepper)?,
            voucher_keys,
            card_keys: secrets.card_keys.as_ref().map_or(Ok(Vec::new()), read)?,
            token_keys: read(token_keys)?,
            sealing_keys,
        })
    }

    fn secrets(&self) -> Result<&SecretFiles, ConfigError> {
        let secrets = self.value.secrets.as_ref();
        secrets.ok_or_else(|| self.missing("[secrets]"))
    }

    fn missing(&self, field: &str) -> ConfigError {
        self.invalid(format!("{field} is missing: this gateway serves terminals"))
    }

    fn terminals(&self) -> Result<TerminalsConfig, ConfigError> {
        let file = &self.value;
        let holders = file.holders.clone().unwrap_or_default();
        let tills = file.tills.as_ref();
        let tills = tills.map(|it| self.page("tills", it.listen, it.behind_tls_proxy));
        let page = holders.page.as_ref();
        let page = page.map(|it| self.page("holders.page", it.listen, it.behind_tls_proxy));
        Ok(TerminalsConfig {
            listen: file.listen.ok_or_else(|| self.missing("listen"))?,
            tills: tills.transpose()?,
            holders: HoldersConfig {
                reads_per_second: (holders.reads_per_second)
                    .unwrap_or(HOLDER_READS_PER_SECOND_DEFAULT),
                registrations_per_second: (holders.registrations_per_second)
                    .unwrap_or(REGISTRATIONS_PER_SECOND_DEFAULT),
                page: page.transpose()?,
            },
            keys: self.keys()?.into(),
            session_lifetime: Duration::from_secs(file.session_lifetime_seconds),
            lookups_per_minute: file
                .lookups_per_minute
                .unwrap_or(LOOKUPS_PER_MINUTE_DEFAULT),
            paper_sales_per_day: file
                .paper_sales_per_day
                .unwrap_or(PAPER_SALES_PER_DAY_DEFAULT),
            purchases_in_full: file.purchases_in_full,
            former_cluster_ids: file.former_cluster_ids.clone(),
        })
    }

    /// Refuses a listener that its proxy could no longer reach: every till behind it would go offline.
    fn page(
        &self,
        section: &str,
        listen: SocketAddr,
        has_plain_proxy: bool,
    ) -> Result<TillsConfig, ConfigError> {
        let config = TillsConfig { listen };
        if has_plain_proxy && config.needs_tls() {
            return Err(self.invalid(format!(
                "{section}.listen now speaks TLS, because IDs travel there: let its proxy connect with TLS, as \
                 docs/operating/proxies.md describes, and then remove {section}.behind_tls_proxy"
            )));
        }
        Ok(config)
    }

    fn public(&self, file: &PublicFile) -> Result<PublicConfig, ConfigError> {
        let mut config = PublicConfig::new(file.listen);
        let product = file.product.as_deref().map(ProductId::parse);
        config.product = product
            .transpose()
            .map_err(|error| self.invalid(format!("public.product {error}")))?;
        if let Some(connections_max) = file.connections_max {
            config.connections_max = connections_max;
        }
        if let Some(path) = &file.landmarks {
            let dialect = file.landmarks_dialect.clone().unwrap_or_default();
            config.landmarks = self.landmarks(&self.resolve(path), dialect)?;
        }
        config.levels_only = file.levels_only;
        config.tiles = file.map.as_ref().map(|map| self.tiles(map)).transpose()?;
        Ok(config)
    }

    pub(super) fn landmarks(
        &self,
        path: &Path,
        dialect: toml::Table,
    ) -> Result<Vec<Landmark>, ConfigError> {
        let options = dialect.try_into().map_err(|error: toml::de::Error| {
            self.invalid(format!("public.landmarks_dialect: {}", error.message()))
        })?;
        let unusable = |error: &dyn Display| {
            self.invalid(format!("public.landmarks: {}: {error}", path.display()))
        };
        let source = Source::file(path).map_err(|error| unusable(&error))?;
        let file = landmarks::read(source.options(options)).map_err(|error| {
            let mut refusal = error.to_string();
            if refusal.contains(" --") {
                refusal += "; a gateway takes such options as keys of [public.landmarks_dialect]";
            }
            unusable(&refusal)
        })?;
        quorate_common::sites_file::log_dialect(path, &file.dialect);
        quorate_common::sites_file::log_notes(path, &file.notes);
        Ok(file.landmarks)
    }

    fn tiles(&self, file: &MapFile) -> Result<MapTiles, ConfigError> {
        let url = &file.tiles;
        let is_address =
            url.starts_with("https://") && url.bytes().all(|byte| byte.is_ascii_graphic());
        let has_all = ["{z}", "{x}", "{y}"].iter().all(|part| url.contains(part));
        // The address becomes a part of a security header, where these separate its parts.
        if !is_address || !has_all || url.contains([';', ',']) {
            let what = "public.map.tiles must be an https address with {z}, {x} and {y}";
            return Err(self.invalid(what));
        }
        Ok(MapTiles {
            url: url.clone(),
            source: file.source.clone(),
        })
    }
}
