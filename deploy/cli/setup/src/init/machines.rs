//! One machine of an inventory: its configuration files, and its bundle.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use quorate_common::{exit::Failure, files::Tree};
use quorate_core::limits::NODE_TEXT_BYTES_MAX;
use quorate_link::{Env, Role, identity::is_peer_name};
use quorate_proto::ids::NodeId;
use serde_json::{Value, json};

use super::{archiver, console, tills};
use crate::{
    cluster_dir::{
        CLUSTER_FILE,
        authority::{self, Issuer},
        bundle::{LABEL_FILE, Label, REHEARSAL_FILE},
        card_keys,
        secrets::{Secret, Secrets},
    },
    config::{
        Loaded,
        address::{self, bind_address},
        cluster::NodeEntry,
        gateway::GatewayFile,
        inventory::{
            ARCHIVER_METRICS_PORT, CONSOLE_PORT, Derived, GATEWAY_METRICS_PORT, GATEWAY_PORT,
            InventoryFile, MachineEntry, MachineRole, NODE_METRICS_PORT, NODE_PORT,
            PUBLIC_METRICS_PORT, PUBLIC_PORT, TILLS_PORT,
        },
        languages::Source,
        node::NodeFile,
    },
};

/// An entry of the inventory whose own keys are valid.
pub(super) struct Entry<'a> {
    pub(super) name: String,
    /// In lower case; an IPv6 address without brackets.
    host: String,
    pub(super) keys: &'a MachineEntry,
}

/// A machine with the configuration of each of its processes.
pub(super) struct Machine {
    pub(super) name: String,
    pub(super) host: String,
    ssh: String,
    pub(super) node: Option<Derived<NodeFile>>,
    pub(super) gateway: Option<Derived<GatewayFile>>,
    pub(super) public: Option<Derived<GatewayFile>>,
    pub(super) archiver: Option<archiver::Archiver>,
    pub(super) console: Option<console::Console>,
    pub(super) rehearses: bool,
    /// The language files that its gateways name.
    languages: Vec<Source>,
}

impl<'a> Entry<'a> {
    /// Fails with what is wrong.
    pub(super) fn new(keys: &'a MachineEntry) -> Result<Self, String> {
        let host = address::parse_host(&keys.address).ok_or(
            "`address` is a host name or an IP address at which others reach it; a port belongs in `ports`",
        )?;
        let name = keys
            .name
            .clone()
            .unwrap_or_else(|| match host.parse::<IpAddr>() {
                Ok(_) => host.replace(['.', ':'], "-").trim_matches('-').to_owned(),
                Err(_) => host.split('.').next().unwrap_or_default().replace('_', "-"),
            });
        let entry = Self { name, host, keys };
        let zone = keys.zone.as_deref().unwrap_or_default().trim();
        let ssh = entry.ssh();
        let fault = if !is_peer_name(&entry.name) || entry.name.starts_with('-') {
            "`name` has 1 to 64 ASCII letters, digits and '-', and does not begin with '-'"
        } else if keys.roles.is_empty() {
            "`roles` is empty; name node, gateway, public, archiver, console or rehearsal"
        } else if entry.has(MachineRole::Node) && zone.is_empty() {
            "a node needs a `zone`, such as the name of its data centre"
        } else if zone.len() > NODE_TEXT_BYTES_MAX {
            "`zone` is too long"
        } else if keys.node_id.is_some() && !entry.has(MachineRole::Node) {
            "it has a `node_id`, but not the role node"
        } else if ssh.is_empty() || ssh.starts_with('-') || ssh.contains(char::is_whitespace) {
            "`ssh` is HOST or USER@HOST; options belong in `quorate deploy --ssh`"
        } else {
            return Ok(entry);
        };
        Err(fault.to_owned())
    }

    pub(super) fn has(&self, role: MachineRole) -> bool {
        self.keys.roles.contains(&role)
    }

    /// Its node, as the others know it.
    pub(super) fn node(&self, node_id: u64) -> NodeEntry {
        let port = self.keys.ports.and_then(|ports| ports.node);
        NodeEntry {
            node_id,
            address: address::with_port(&self.host, port.unwrap_or(NODE_PORT)),
            zone: self
                .keys
                .zone
                .as_deref()
                .unwrap_or_default()
                .trim()
                .to_owned(),
        }
    }

    /// `own`: its node. `nodes`: all of the inventory; `initial`: those in `cluster.toml`.
    pub(super) fn configure(
        &self,
        inventory: &Loaded<InventoryFile>,
        own: Option<&NodeEntry>,
        nodes: &[NodeEntry],
        initial: &[NodeEntry],
        languages: &[Source],
    ) -> Result<Machine, Failure> {
        let file = &inventory.value;
        let ports = self.keys.ports.unwrap_or_default();
        let bind = self.keys.bind.unwrap_or_else(|| bind_address(&self.host));
        let listen = |port: Option<u16>, usual| SocketAddr::new(bind, port.unwrap_or(usual));
        let node = own.map(|own| {
            let mut base = json!({
                "cluster": CLUSTER_FILE,
                "node_id": own.node_id,
                "listen": listen(ports.node, NODE_PORT),
                "advertise": own.address,
                "zone": own.zone,
                "metrics_listen": listen(ports.node_metrics, NODE_METRICS_PORT),
                "data_dir": self.keys.data_dir.as_ref().unwrap_or(&file.data_dir),
                "tls": authority::tls_files(&Role::Node(NodeId::new(own.node_id))),
            });
            let is_initial = |node: &NodeEntry| initial.iter().any(|it| it.node_id == node.node_id);
            if !is_initial(own) {
                base["seeds"] = json!(Vec::from_iter(
                    nodes.iter().filter(|it| it.node_id != own.node_id)
                ));
            }
            inventory.derive(&base, |settings| &settings.node)
        });
        let seeds: Vec<_> = nodes.iter().map(|node| &node.address).collect();
        let has_gateway = self.has(MachineRole::Gateway) || self.has(MachineRole::Public);
        let languages = if has_gateway { languages } else { &[] };
        let with_languages = |mut base: Value| {
            if !languages.is_empty() {
                base["languages"] = languages.iter().map(Source::name_in_bundle).collect();
            }
            base
        };
        let gateway = self.has(MachineRole::Gateway).then(|| {
            let mut base = json!({
                "cluster_id": file.cluster_id,
                "name": self.name,
                "role": "terminals",
                "listen": listen(ports.gateway, GATEWAY_PORT),
                "metrics_listen": listen(ports.gateway_metrics, GATEWAY_METRICS_PORT),
                "seeds": seeds,
                "tls": authority::tls_files(&Role::Gateway(self.name.clone())),
                "secrets": {
                    "pepper": Secret::Pepper.file(),
                    "token_keys": Secret::TokenKeys.file(),
                    "sealing_keys": Secret::SealingKeys.file(),
                    "voucher_keys": Secret::VoucherKeys.file(),
                },
            });
            if let Some(entry) = &file.tills {
                tills::configure(entry, listen(ports.tills, TILLS_PORT), &mut base);
            }
            inventory.derive(&with_languages(base), |settings| &settings.gateway)
        });
        let public = self.has(MachineRole::Public).then(|| {
            let bind = file.public_bind.unwrap_or(Ipv4Addr::LOCALHOST.into());
            let base = json!({
                "cluster_id": file.cluster_id,
                "name": self.name,
                "role": "public",
                "metrics_listen": listen(ports.public_metrics, PUBLIC_METRICS_PORT),
                "seeds": seeds,
                "tls": authority::tls_files(&Role::PublicGateway(self.name.clone())),
                "public": { "listen": SocketAddr::new(bind, ports.public.unwrap_or(PUBLIC_PORT)) },
            });
            inventory.derive(&with_languages(base), |settings| &settings.public_gateway)
        });
        let archiver = self.has(MachineRole::Archiver).then(|| {
            archiver::configure(
                inventory,
                listen(ports.archiver_metrics, ARCHIVER_METRICS_PORT),
            )
        });
        let console = file
            .console
            .as_ref()
            .filter(|_| self.has(MachineRole::Console));
        let console = console
            .map(|entry| console::configure(inventory, entry, listen(ports.console, CONSOLE_PORT)));
        Ok(Machine {
            name: self.name.clone(),
            host: self.host.clone(),
            ssh: self.ssh().to_owned(),
            node: node.transpose()?,
            gateway: gateway.transpose()?,
            public: public.transpose()?,
            archiver: archiver.transpose()?.flatten(),
            console: console.transpose()?,
            rehearses: self.has(MachineRole::Rehearsal),
            languages: languages.to_vec(),
        })
    }

    fn ssh(&self) -> &str {
        self.keys.ssh.as_ref().unwrap_or(&self.host)
    }
}

impl Machine {
    /// As in the inventory.
    pub(super) fn roles(&self) -> Vec<&'static str> {
        let roles = [
            self.node.as_ref().map(|_| "node"),
            self.gateway.as_ref().map(|_| "gateway"),
            self.public.as_ref().map(|_| "public"),
            self.archiver.as_ref().map(|_| "archiver"),
            self.console.as_ref().map(|_| "console"),
            self.rehearses.then_some("rehearsal"),
        ];
        roles.into_iter().flatten().collect()
    }

    /// Each port on which it listens, with its key in the inventory.
    pub(super) fn ports(&self) -> Vec<(&'static str, u16)> {
        let node = self.node.as_ref().map(|it| &it.value);
        let gateway = self.gateway.as_ref().map(|it| &it.value);
        let public = self.public.as_ref().map(|it| &it.value);
        let archiver = self.archiver.as_ref().map(|it| &it.value);
        let listeners = [
            ("node", node.map(|it| it.listen)),
            ("node_metrics", node.and_then(|it| it.metrics_listen)),
            ("gateway", gateway.and_then(|it| it.listen)),
            ("gateway_metrics", gateway.and_then(|it| it.metrics_listen)),
            (
                "tills",
                gateway.and_then(|it| Some(it.tills.as_ref()?.listen)),
            ),
            (
                "public",
                public.and_then(|it| Some(it.public.as_ref()?.listen)),
            ),
            ("public_metrics", public.and_then(|it| it.metrics_listen)),
            (
                "archiver_metrics",
                archiver.and_then(|it| it.metrics_listen),
            ),
            ("console", self.console.as_ref().map(|it| it.listen)),
        ];
        let listeners = listeners.into_iter();
        listeners
            .filter_map(|(key, at)| Some((key, at?.port())))
            .collect()
    }

    /// The files that this machine needs, and no others; without those of an archiver or a console.
    pub(super) fn bundle(
        &self,
        cluster_text: &str,
        secrets: &Secrets,
        issuer: &mut Issuer<'_>,
        env: &Env,
    ) -> Result<Tree, Failure> {
        let mut files = Tree::default();
        let mut processes = Vec::new();
        let with_cards = self
            .gateway
            .as_ref()
            .filter(|_| secrets.has(Secret::CardKeys));
        let with_cards = with_cards.map(|gateway| {
            card_keys::named_in(&gateway.text).expect("it is valid, and has a table of secrets")
        });
        if let Some(node) = &self.node {
            files.add(CLUSTER_FILE, cluster_text);
            processes.push((Role::Node(NodeId::new(node.value.node_id)), &node.text));
        }
        if let Some(gateway) = &self.gateway {
            files.add_tree("".as_ref(), secrets.files());
            let text = with_cards.as_ref().unwrap_or(&gateway.text);
            processes.push((Role::Gateway(self.name.clone()), text));
        }
        if let Some(public) = &self.public {
            processes.push((Role::PublicGateway(self.name.clone()), &public.text));
        }
        for language in &self.languages {
            files.add(language.name_in_bundle(), &language.text);
        }
        for (role, text) in processes {
            let name = format!("{}.toml", authority::stem_of(&role));
            let about = format!(
                "# /usr/share/quorate/config/{name} explains the keys. Paths are relative to this file."
            );
            files.add(name, format!("{about}\n\n{text}"));
            issuer.issue(&role, &mut files)?;
        }
        if self.rehearses {
            // It is filled once the directory exists.
            files.add(REHEARSAL_FILE, "");
            files.add(authority::TRUST_COPY, issuer.authority.cert_pem());
        }
        files.add(LABEL_FILE, Label::new_text(&self.name, &self.ssh, env));
        Ok(files)
    }
}
