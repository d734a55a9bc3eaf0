//! `console.toml`: the console that is served to an organisation's staff.

use std::{
    net::SocketAddr,
    num::NonZeroU32,
    path::{Path, PathBuf},
    time::Duration,
};

use quorate_client::Context;
use quorate_common::{
    config_file::{self, ConfigError},
    exit::Failure,
    keys,
};
use quorate_console::page::staff::Front;
use quorate_console::{
    address,
    https::Identity,
    people::People,
    provider::{Provider, Registration},
    sessions::Lifetimes,
};
use quorate_link::{Env, IntegrationRole, OperatorRole, certs::Certificate};
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

use super::{Loaded, proxies::ProxyLists};

const IDLE_SECONDS_DEFAULT: u32 = 1800;
const SESSION_SECONDS_DEFAULT: u32 = 36_000;

/// The keys of `console.toml`.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct ConsoleFile {
    /// What browsers open, such as `https://console.example.org`. Give it a host name of its own: browsers send its cookies to every
    /// port. For a trial on one machine, `http://localhost:7460` needs no TLS.
    pub(crate) url: String,
    /// Where it listens. Without `[https]`, that is a loopback address.
    pub(crate) listen: SocketAddr,
    /// The context that names the gateways, and a connected system with the role `console`.
    pub context: PathBuf,
    /// A session ends after this long without a key or a click. Default: 1800.
    idle_seconds: Option<NonZeroU32>,
    /// A session ends this long after it began. Until then, a change of the person's groups has no effect. Default: 36000.
    session_seconds: Option<NonZeroU32>,
    /// The certificate for browsers. Default: plain HTTP, for a proxy on the same machine.
    pub(crate) https: Option<HttpsFiles>,
    /// The proxies in front of it.
    proxies: Option<ProxyLists>,
    /// The OpenID Connect provider.
    pub(crate) provider: ProviderEntry,
    /// For each role, the provider's groups that have it. No group can have the role `cluster`.
    roles: RolesEntry,
}

/// The section `[https]`.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct HttpsFiles {
    /// A certificate for the host in `url`, followed by any intermediate ones, as PEM. A change is noticed within ten seconds.
    pub(crate) cert: PathBuf,
    /// Its private key, as PEM. Only its owner may be able to read the file.
    pub(crate) key: PathBuf,
}

/// The section `[provider]`.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ProviderEntry {
    /// Its address, exactly as `issuer` in its `/.well-known/openid-configuration`.
    pub(crate) issuer: String,
    /// The id under which the console is registered there, with its `url` and `/signed-in` as the redirect URI.
    client_id: String,
    /// The file with the client's secret. Only its owner may be able to read it. Default: a public client.
    pub(crate) client_secret_file: Option<PathBuf>,
    /// The authorities of the provider's certificate, as PEM. Default: those of the system.
    pub(crate) ca: Option<PathBuf>,
    /// The scopes besides `openid` that the provider needs to send the two claims.
    #[serde(default)]
    scopes: Vec<String>,
    /// The claim that names a person in the audit log, such as `preferred_username`, `email` or `sub`. Approvals and budgets go by
    /// `sub`, whatever the name is.
    name_claim: String,
    /// The claim with a person's groups, or a path to it such as `realm_access.roles`.
    #[serde(default = "groups")]
    groups_claim: String,
    /// Whether a session at the provider is enough to sign in. Otherwise the provider is told to ask for the person's credentials
    /// each time, so that nobody at a shared computer continues as the person before.
    #[serde(default)]
    single_sign_on: bool,
}

/// The section `[roles]`.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct RolesEntry {
    /// The groups that read reports and the audit log.
    #[serde(default)]
    auditor: Vec<String>,
    /// The groups that keep the sites, their devices, and the register.
    #[serde(default)]
    registrar: Vec<String>,
    /// The groups that change programs.
    #[serde(default, rename = "rule-maker")]
    rule_maker: Vec<String>,
    /// The groups that look a holder up, correct sales, and replace a card.
    #[serde(default)]
    support: Vec<String>,
}

fn groups() -> String {
    "groups".to_owned()
}

impl ConsoleFile {
    /// When sessions end, with the defaults.
    pub fn lifetimes(&self) -> Lifetimes {
        let time = |seconds: Option<NonZeroU32>, usual| {
            Duration::from_secs(seconds.map_or(usual, NonZeroU32::get).into())
        };
        Lifetimes {
            idle: time(self.idle_seconds, IDLE_SECONDS_DEFAULT),
            absolute: time(self.session_seconds, SESSION_SECONDS_DEFAULT),
        }
    }

    /// How claims become names and roles.
    pub fn people(&self) -> People {
        let all = [
            (OperatorRole::Auditor, &self.roles.auditor),
            (OperatorRole::Registrar, &self.roles.registrar),
            (OperatorRole::RuleMaker, &self.roles.rule_maker),
            (OperatorRole::Support, &self.roles.support),
        ];
        let roles = all
            .into_iter()
            .flat_map(|(role, groups)| groups.iter().map(move |group| (role, group.clone())));
        People {
            name_claim: self.provider.name_claim.clone(),
            groups_claim: self.provider.groups_claim.clone(),
            roles: roles.collect(),
        }
    }

    fn front(&self) -> Result<Front, String> {
        let origin = address::origin(&self.url).map_err(|why| format!("`url`: {why}"))?;
        let proxies = self.proxies.clone().unwrap_or_default().to_config();
        let proxies = proxies.map_err(|why| format!("proxies.{why}"))?;
        let (has_tls, is_local) = (self.https.is_some(), self.listen.ip().is_loopback());
        let is_trial = origin.starts_with("http:");
        let fault = if is_trial && has_tls {
            "with [https], `url` begins with https://"
        } else if !has_tls && !is_local {
            "national IDs would cross the network without TLS: add [https], and let any proxy connect with TLS, or listen on loopback"
        } else if self.people().roles.is_empty() {
            "[roles] names no group, so nobody could sign in"
        } else {
            return Ok(Front {
                origin,
                listen: self.listen,
                proxies,
                handshake: None,
            });
        };
        Err(fault.to_owned())
    }
}

impl Loaded<ConsoleFile> {
    /// Checks the keys that name no file, and returns how browsers reach it. The caller adds the handshake.
    pub fn front(&self) -> Result<Front, ConfigError> {
        self.value.front().map_err(|why| self.invalid(why))
    }

    /// Reads and checks the files of `[https]`.
    pub fn identity(&self) -> Result<Option<Identity>, ConfigError> {
        let Some(files) = &self.value.https else {
            return Ok(None);
        };
        let identity = Identity {
            cert_pem: keys::read(&self.resolve(&files.cert))?,
            key_pem: keys::read_secret(&self.resolve(&files.key))?,
        };
        identity
            .check()
            .map_err(|why| self.invalid(format!("[https]: {why}")))?;
        Ok(Some(identity))
    }

    /// Reads the files of `[provider]`. It calls nobody.
    pub fn provider(&self, env: &Env) -> Result<Provider, ConfigError> {
        let entry = &self.value.provider;
        let secret = entry.client_secret_file.as_ref();
        let ca = entry
            .ca
            .as_ref()
            .map(|path| keys::read(&self.resolve(path)));
        let registration = Registration {
            issuer: entry.issuer.clone(),
            client_id: entry.client_id.clone(),
            client_secret: secret.map(|path| self.secret(path)).transpose()?,
            ca_pem: ca.transpose()?,
            scopes: entry.scopes.clone(),
            single_sign_on: entry.single_sign_on,
            origin: self.front()?.origin,
        };
        Provider::new(registration, env.clone())
            .map_err(|why| self.invalid(format!("[provider]: {why}")))
    }

    fn secret(&self, path: &Path) -> Result<Zeroizing<String>, ConfigError> {
        let path = self.resolve(path);
        let text = Zeroizing::new(config_file::decode(&path, &keys::read_secret(&path)?)?);
        match text.trim() {
            "" => Err(self.invalid(format!("[provider]: {} is empty", path.display()))),
            secret => Ok(Zeroizing::new(secret.to_owned())),
        }
    }
}

/// Refuses a context whose certificate is not that of a console.
pub fn check_certificate(context: &Context) -> Result<(), Failure> {
    let certificate = Certificate::from_pem(&context.operator()?.cert_pem);
    if certificate.is_ok_and(|it| is_of_console(&it)) {
        return Ok(());
    }
    let error = context
        .invalid("its certificate is not that of a connected system with the role `console`");
    Err(Failure::from(error)
        .next("`quorate pki issue integration console --role console` makes one"))
}

/// Whether it has the role `console`, in whichever cluster.
pub(crate) fn is_of_console(certificate: &Certificate) -> bool {
    let holder = certificate.holder();
    let system = certificate.integration(holder.split('/').next().unwrap_or_default());
    system.is_ok_and(|it| it.role == IntegrationRole::Console)
}
