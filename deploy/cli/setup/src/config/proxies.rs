//! `[proxies]` of `gateway.toml`: whom each listener believes about the addresses of its clients.

use quorate_gateway::ProxiesConfig;
use quorate_link::proxies::{AddressRange, TrustedProxies};
use serde::{Deserialize, Serialize};

/// The load balancers and reverse proxies in front of a gateway.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct ProxiesFile {
    /// In front of `listen`.
    terminals: Option<ProxyLists>,
    /// In front of `tills.listen`.
    tills: Option<ProxyLists>,
    /// In front of `holders.page.listen`.
    holders: Option<ProxyLists>,
    /// In front of `public.listen`.
    public: Option<ProxyLists>,
}

/// The proxies of one listener.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(super) struct ProxyLists {
    /// Proxies that begin every connection with a header of the PROXY protocol, version 1 or 2: addresses such as `10.0.0.5`, or
    /// networks such as `10.0.0.0/24`. Their connections without one are closed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    proxy_protocol: Vec<String>,
    /// Proxies that append their peer's address to `X-Forwarded-For`, written in the same way.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    forwarded_for: Vec<String>,
}

impl ProxiesFile {
    /// The error names the key and its invalid entry.
    pub fn to_config(&self) -> Result<ProxiesConfig, String> {
        let trusted = |listener, lists: &Option<ProxyLists>| {
            let lists = lists.clone().unwrap_or_default();
            let trusted = lists.to_config();
            trusted.map_err(|error| format!("proxies.{listener}.{error}"))
        };
        Ok(ProxiesConfig {
            terminals: trusted("terminals", &self.terminals)?,
            tills: trusted("tills", &self.tills)?,
            holders: trusted("holders", &self.holders)?,
            public: trusted("public", &self.public)?,
        })
    }
}

impl ProxyLists {
    pub(super) fn to_config(&self) -> Result<TrustedProxies, String> {
        let mut trusted = TrustedProxies::default();
        trusted.proxy_protocol = ranges("proxy_protocol", &self.proxy_protocol)?;
        trusted.forwarded_for = ranges("forwarded_for", &self.forwarded_for)?;
        Ok(trusted)
    }
}

fn ranges(key: &str, texts: &[String]) -> Result<Vec<AddressRange>, String> {
    let range = |text: &String| {
        text.parse()
            .map_err(|error| format!("{key}: {text:?} {error}"))
    };
    texts.iter().map(range).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_invalid_proxy_is_named_with_its_key() {
        let read = |text| toml::from_str::<ProxiesFile>(text).expect("valid TOML");
        let config = read("tills.forwarded_for = ['::1', '10.0.0.0/8']").to_config();
        let config = config.expect("both are valid");
        assert_eq!(config.tills.forwarded_for.len(), 2);
        assert_eq!(config.public, TrustedProxies::default());
        let error = read("public.proxy_protocol = ['lb.example.org']").to_config();
        let error = error.expect_err("a name is no address");
        let start = "proxies.public.proxy_protocol: \"lb.example.org\" must be an IP address";
        assert!(error.starts_with(start), "{error}");
    }
}
