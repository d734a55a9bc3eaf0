//! The console of an inventory: its configuration, and its files in the bundle of its machine.

use std::{
    mem,
    net::{IpAddr, Ipv4Addr, SocketAddr},
    path::PathBuf,
};

use quorate_client::context::ContextFile;
use quorate_common::{exit::Failure, files::Tree, keys};
use quorate_link::Env;
use serde_json::json;
use zeroize::Zeroizing;

use super::tills::has_remote_proxy;
use crate::{
    cluster_dir::{
        authority::{self, CONSOLE, Issuer},
        bundle::{CLIENT_SECRET_FILE, CONSOLE_CONTEXT_FILE, CONSOLE_FILE, PROVIDER_CA_FILE},
    },
    config::{
        Loaded,
        console::ConsoleFile,
        inventory::{ConsoleEntry, InventoryFile, MachineRole},
    },
};

/// The console of a machine.
pub(super) struct Console {
    pub(super) listen: SocketAddr,
    /// Its configuration, and the files that this names.
    files: Tree,
    /// Empty: those of the other contexts.
    gateways: Vec<String>,
}

/// Fails with what is wrong about `[console]` and the machines with that role.
pub(super) fn check(file: &InventoryFile) -> Result<(), String> {
    let machines = file.machine.iter();
    let consoles = machines.filter(|it| it.roles.contains(&MachineRole::Console));
    let mut operators = file
        .operators
        .iter()
        .flat_map(|it| &it.names)
        .chain([&file.operator]);
    match (&file.console, consoles.count()) {
        (None, 0) => Ok(()),
        (None, _) => Err("the role console needs a section [console]".to_owned()),
        // Certificates are revoked by name.
        (Some(_), 1) if operators.any(|it| it == CONSOLE) => Err(format!(
            "no operator can be named {CONSOLE}: that is the name of the console"
        )),
        (Some(_), 1) => Ok(()),
        (Some(_), count) => Err(format!(
            "[console] needs one machine with the role console, and there are {count}"
        )),
    }
}

/// `listen` is for browsers, or for a proxy on another machine.
pub(super) fn configure(
    inventory: &Loaded<InventoryFile>,
    entry: &ConsoleEntry,
    mut listen: SocketAddr,
) -> Result<Console, Failure> {
    let mut proxies = entry.proxies.clone();
    if entry.https.is_none() && !has_remote_proxy(&proxies) {
        let named = proxies.first().and_then(|it| it.parse().ok());
        listen.set_ip(
            named
                .filter(IpAddr::is_ipv6)
                .unwrap_or(Ipv4Addr::LOCALHOST.into()),
        );
        if proxies.is_empty() && entry.url.starts_with("https:") {
            proxies.push(listen.ip().to_string());
        }
    }
    let value = serde_json::from_value(json!({
        "url": entry.url,
        "listen": listen,
        "context": CONSOLE_CONTEXT_FILE,
        "idle_seconds": entry.idle_seconds,
        "session_seconds": entry.session_seconds,
        "https": entry.https,
        "proxies": (!proxies.is_empty()).then(|| json!({ "forwarded_for": proxies })),
        "provider": entry.provider,
        "roles": entry.roles,
    }));
    let value: ConsoleFile =
        value.map_err(|error| inventory.invalid(format!("[console]: {error}")))?;

    // So far its paths are relative to the inventory. A mistake must not wait for the start on the machine.
    let path = inventory.path.clone();
    let file = Loaded { value, path };
    file.provider(&Env::system())?;
    file.identity()?;

    let (mut value, mut files) = (file.value, Tree::default());
    let mut copy = |path: &mut PathBuf, name: &str| -> Result<(), Failure> {
        let original = inventory.resolve(&mem::replace(path, name.into()));
        files.add(name, Zeroizing::new(keys::read(&original)?));
        Ok(())
    };
    if let Some(https) = &mut value.https {
        copy(&mut https.cert, "console-https.pem")?;
        copy(&mut https.key, "console-https.key")?;
    }
    if let Some(path) = &mut value.provider.client_secret_file {
        copy(path, CLIENT_SECRET_FILE)?;
    }
    if let Some(path) = &mut value.provider.ca {
        copy(path, PROVIDER_CA_FILE)?;
    }
    let text = toml::to_string(&value).expect("its paths are text");
    let about = "# /usr/share/quorate/config/console.toml explains the keys. Paths are relative to this file.";
    files.add(CONSOLE_FILE, format!("{about}\n\n{text}"));
    Ok(Console {
        listen,
        files,
        gateways: inventory.value.internal_gateway_addresses.clone(),
    })
}

/// What the operator must still do, or know.
pub(super) fn warning(entry: &ConsoleEntry) -> Option<String> {
    let url = &entry.url;
    if entry.https.is_some() || !url.starts_with("https:") {
        return None;
    }
    Some(format!(
        "browsers reach {url} only once a proxy on the console's machine adds TLS; see docs/operating/sign-in.md"
    ))
}

impl Console {
    /// Adds its files to a bundle. Its context has the gateways of `template`, unless the inventory names others.
    pub(super) fn add_to(
        &self,
        bundle: &mut Tree,
        template: &ContextFile,
        issuer: &mut Issuer<'_>,
    ) -> Result<(), Failure> {
        for (path, content) in self.files.iter() {
            bundle.add(path, content);
        }
        let subject = authority::console_subject();
        bundle.add(
            CONSOLE_CONTEXT_FILE,
            subject.context(template, &self.gateways),
        );
        issuer.issue_to(&subject, bundle)
    }
}
