//! `[tills]` of an inventory: the listener for browsers at each gateway, and the proxies in front of it.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use quorate_link::proxies::AddressRange;
use serde_json::{Value, json};

use crate::{code_files::TillUrl, config::inventory::TillsEntry};

/// The address for browsers. Fails with what is wrong with the section.
pub(super) fn check(tills: &TillsEntry) -> Result<TillUrl, String> {
    if let Some(bad) = tills
        .proxies
        .iter()
        .find(|it| it.parse::<AddressRange>().is_err())
    {
        return Err(format!(
            "[tills]: `proxies`: {bad:?} is neither an IP address nor a network"
        ));
    }
    tills
        .url
        .parse()
        .map_err(|why| format!("[tills]: `url`: {why}"))
}

/// Adds the keys to a gateway's configuration. `listen` is for a proxy on another machine.
pub(super) fn configure(tills: &TillsEntry, listen: SocketAddr, gateway: &mut Value) {
    let local = IpAddr::from(Ipv4Addr::LOCALHOST);
    gateway["tills"] = if has_remote_proxy(&tills.proxies) {
        json!({ "listen": listen })
    } else {
        let named = tills.proxies.first().and_then(|it| it.parse().ok());
        let local = named.filter(IpAddr::is_ipv6).unwrap_or(local);
        json!({ "listen": SocketAddr::new(local, listen.port()) })
    };
    // Without the proxy's address, all tills would count as one caller's network.
    let proxies = if tills.proxies.is_empty() {
        json!([local])
    } else {
        json!(tills.proxies)
    };
    gateway["proxies"] = json!({ "tills": { "forwarded_for": proxies } });
}

/// What the operator must still do, or know.
pub(super) fn warning(tills: &TillsEntry) -> Option<String> {
    let url = &tills.url;
    if has_remote_proxy(&tills.proxies) {
        return Some(format!(
            "browsers reach {url} only once its proxy connects to the gateways with TLS; see docs/operating/proxies.md"
        ));
    }
    url.starts_with("https:").then(|| {
        format!("browsers reach {url} only once a proxy on each gateway's machine adds TLS; see docs/operating/proxies.md")
    })
}

pub(super) fn has_remote_proxy(proxies: &[String]) -> bool {
    let is_local = |proxy: &String| {
        let address = proxy.split('/').next().unwrap_or_default();
        address.parse().is_ok_and(|it: IpAddr| it.is_loopback())
    };
    !proxies.iter().all(is_local)
}
