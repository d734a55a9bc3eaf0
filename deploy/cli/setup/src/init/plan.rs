//! Checks an inventory as a whole, and derives the configuration of the cluster and of each machine.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

use quorate_common::{exit::Failure, keys};
use quorate_core::limits::{
    REPLICAS, REPLICAS_PER_NODE_AUTOMATIC_MAX, REPLICAS_PER_NODE_MAX, SHARDS_MAX,
};
use quorate_link::{
    Role,
    identity::{is_cluster_id, is_peer_name},
};
use quorate_node::ClusterConfig;
use quorate_proto::placement::{GoalChange, PlacementGoal, ZONES_MIN};
use serde_json::json;

use super::{
    archiver, console,
    machines::{Entry, Machine},
    tills,
};
use crate::{
    cluster_dir::{
        CLUSTER_FILE, ClusterDir, MACHINES, authority::AUTHORITY_DAYS, bundle::NODE_FILE,
    },
    config::{
        self, Loaded, address,
        cluster::{ClusterFile, NodeEntry},
        inventory::{InventoryFile, MachineRole},
        node::NodeFile,
    },
};

/// With 500 bytes each, they stay just below the size at which a shard is split (`docs/operating/sizing.md`).
const PEOPLE_PER_SHARD: u64 = 2_000_000;

/// In its last 30 days, a certificate is a problem in the status.
const CERTIFICATE_DAYS_MIN: u16 = 60;

type Inventory = Loaded<InventoryFile>;

/// What `init` writes, without keys and certificates.
pub(super) struct Plan {
    pub(super) cluster: ClusterFile,
    pub(super) cluster_text: String,
    /// Those that get a bundle.
    pub(super) machines: Vec<Machine>,
    /// `host:port` of the gateways, for contexts.
    pub(super) gateways: Vec<String>,
    pub(super) warnings: Vec<String>,
    /// Each machine that serves the public beside secrets: its name, and a sentence that says which.
    pub(super) exposed: Vec<(String, String)>,
}

impl Plan {
    /// For a new cluster.
    pub(super) fn new(inventory: &Inventory) -> Result<Self, Failure> {
        let file = &inventory.value;
        let entries = entries(inventory)?;
        let named: BTreeSet<_> = file.machine.iter().filter_map(|it| it.node_id).collect();
        let mut free = (1..).filter(|id| !named.contains(id));
        let nodes = nodes(inventory, &entries, |entry| {
            Ok(entry
                .keys
                .node_id
                .or_else(|| free.next())
                .unwrap_or_default())
        })?;
        let mut warnings = Vec::new();
        let goal = goal(inventory, &nodes)?;
        warnings.extend(crowded_zone(&goal, &nodes));
        let mut base = json!({
            "cluster_id": file.cluster_id,
            "shards": shards(inventory, nodes.len(), goal.replicas as usize, &mut warnings)?,
            "purpose": file.purpose,
            "initial_nodes": nodes.iter().map(|(_, node)| node).collect::<Vec<_>>(),
        });
        // Defaults are left out, so that `[settings]` can state them.
        if goal != PlacementGoal::default() {
            base["replicas"] = json!(goal.replicas);
            base["leader_zones"] = json!(goal.leader_zones);
        }
        let cluster = inventory.derive::<ClusterFile>(&base, |settings| &settings.cluster)?;
        let valid = ClusterConfig::from(cluster.value.clone()).validate();
        valid.map_err(|error| inventory.invalid(error.to_string()))?;
        let text = format!("# The same file at every node.\n\n{}", cluster.text);
        let mut plan = Self::of(inventory, &entries, &nodes, cluster.value, text)?;
        plan.warnings.append(&mut warnings);
        Ok(plan)
    }

    /// For the machines that have no bundle in `dir`.
    pub(super) fn additions(inventory: &Inventory, dir: &ClusterDir) -> Result<Self, Failure> {
        let id = &dir.cluster.cluster_id;
        if inventory.value.cluster_id != *id {
            return Err(inventory
                .invalid(format!("`cluster_id` is not that of the directory, {id}"))
                .into());
        }
        let entries = entries(inventory)?;
        let bundle = |name: &str| dir.path(MACHINES).join(name);
        let certificates = dir.recorded()?;
        let used = certificates.iter().filter_map(|it| match it.role(id) {
            Ok(Role::Node(node)) => Some(node.get()),
            _ => None,
        });
        let initial = dir.cluster.initial_nodes.iter().map(|node| node.node_id);
        let used: BTreeSet<u64> = used.chain(initial).collect();
        let nodes = nodes(inventory, &entries, |entry| {
            let (name, bundle) = (&entry.name, bundle(&entry.name));
            if bundle.exists() {
                let node = config::load::<NodeFile>(&bundle.join(NODE_FILE)).map_err(|error| {
                    Failure::from(error)
                        .next("--add changes no bundle: a new role needs a new machine")
                })?;
                return Ok(node.value.node_id);
            }
            // Nodes that joined with a token are unknown here. A second one with their id would replace them.
            let unused = entry
                .keys
                .node_id
                .filter(|id| *id > 0 && !used.contains(id));
            unused.ok_or_else(|| {
                let what = format!("machine {name} needs a `node_id` that no node has had");
                Failure::from(inventory.invalid(what)).next(format!(
                    "choose one above {} that `quorate admin status` does not show",
                    used.last().unwrap_or(&0)
                ))
            })
        })?;
        let text = String::from_utf8_lossy(&keys::read(&dir.path(CLUSTER_FILE))?).into_owned();
        let mut plan = Self::of(inventory, &entries, &nodes, dir.cluster.clone(), text)?;
        plan.machines.retain(|it| !bundle(&it.name).exists());
        plan.exposed.retain(|(name, _)| !bundle(name).exists());
        if plan.machines.is_empty() {
            return Err(inventory
                .invalid("every machine has a bundle already")
                .into());
        }
        if plan.machines.iter().any(|it| it.gateway.is_some()) {
            plan.warnings.push(
                "contexts and load balancers do not know the new gateways: add them there"
                    .to_owned(),
            );
        }
        Ok(plan)
    }

    fn of(
        inventory: &Inventory,
        entries: &[Entry<'_>],
        nodes: &[(&str, NodeEntry)],
        cluster: ClusterFile,
        cluster_text: String,
    ) -> Result<Self, Failure> {
        let all: Vec<_> = nodes.iter().map(|(_, node)| node.clone()).collect();
        let (languages, _) = inventory.languages(&inventory.value.languages)?;
        let machines = entries.iter().map(|entry| {
            let own = nodes.iter().find(|(name, _)| *name == entry.name);
            entry.configure(
                inventory,
                own.map(|(_, node)| node),
                &all,
                &cluster.initial_nodes,
                &languages,
            )
        });
        let machines = machines.collect::<Result<Vec<_>, _>>()?;
        check_sharing(&machines).map_err(|fault| inventory.invalid(fault))?;
        let mut gateways = inventory.value.gateway_addresses.clone();
        if gateways.is_empty() {
            gateways.extend(machines.iter().filter_map(|machine| {
                let listen = machine.gateway.as_ref()?.value.listen?;
                Some(address::with_port(&machine.host, listen.port()))
            }));
        }
        let mut warnings = warnings(&machines, inventory.value.kubernetes);
        warnings.extend(inventory.value.tills.as_ref().and_then(tills::warning));
        warnings.extend(inventory.value.console.as_ref().and_then(console::warning));
        Ok(Self {
            warnings,
            exposed: exposed(&machines),
            cluster,
            cluster_text,
            machines,
            gateways,
        })
    }
}

/// Checks the keys outside the machines, and each machine by itself.
fn entries(inventory: &Inventory) -> Result<Vec<Entry<'_>>, Failure> {
    let file = &inventory.value;
    let invalid = |what: String| Err(inventory.invalid(what).into());
    for (key, is_valid) in [
        ("cluster_id", is_cluster_id(&file.cluster_id)),
        ("operator", is_peer_name(&file.operator)),
    ] {
        if !is_valid {
            return invalid(format!("`{key}` has 1 to 64 ASCII letters, digits and '-'"));
        }
    }
    for (key, addresses) in [
        ("gateway_addresses", &file.gateway_addresses),
        (
            "internal_gateway_addresses",
            &file.internal_gateway_addresses,
        ),
    ] {
        if let Some(bad) = addresses.iter().find(|it| !address::is_host_and_port(it)) {
            return invalid(format!("`{key}`: {bad:?} is not HOST:PORT"));
        }
    }
    if file
        .certificate_days
        .is_some_and(|days| !(CERTIFICATE_DAYS_MIN..=AUTHORITY_DAYS).contains(&days))
    {
        return invalid(format!(
            "`certificate_days` is {CERTIFICATE_DAYS_MIN} to {AUTHORITY_DAYS}"
        ));
    }
    archiver::check(file).map_err(|fault| inventory.invalid(fault))?;
    console::check(file).map_err(|fault| inventory.invalid(fault))?;
    if let Some(entry) = &file.tills {
        tills::check(entry).map_err(|fault| inventory.invalid(fault))?;
    } else if file
        .machine
        .iter()
        .any(|it| it.ports.is_some_and(|ports| ports.tills.is_some()))
    {
        return invalid(
            "a machine has a port for `tills`, but there is no section [tills]".to_owned(),
        );
    }
    let mut entries: Vec<Entry<'_>> = Vec::new();
    for (number, keys) in (1..).zip(&file.machine) {
        let place = format!("machine {number} ({})", keys.address.escape_debug());
        let entry =
            Entry::new(keys).map_err(|fault| inventory.invalid(format!("{place}: {fault}")))?;
        if entries
            .iter()
            .any(|it| it.name.eq_ignore_ascii_case(&entry.name))
        {
            return invalid(format!(
                "{place}: another machine is named {} too; list all roles of a machine in one entry, or give each a `name`",
                entry.name
            ));
        }
        entries.push(entry);
    }
    if !entries.iter().any(|it| it.has(MachineRole::Gateway)) {
        return invalid(
            "no machine has the role gateway, so no terminal or operator could connect".to_owned(),
        );
    }
    Ok(entries)
}

/// The nodes, each with the name of its machine.
fn nodes<'a>(
    inventory: &Inventory,
    entries: &'a [Entry<'_>],
    mut id_of: impl FnMut(&Entry<'_>) -> Result<u64, Failure>,
) -> Result<Vec<(&'a str, NodeEntry)>, Failure> {
    let invalid = |what: String| Err(inventory.invalid(what).into());
    let mut nodes: Vec<(&str, NodeEntry)> = Vec::new();
    for entry in entries.iter().filter(|it| it.has(MachineRole::Node)) {
        let (name, node) = (&entry.name, entry.node(id_of(entry)?));
        for (other_name, other) in &nodes {
            if other.node_id == node.node_id {
                return invalid(format!(
                    "{other_name} and {name} both have node_id {}",
                    node.node_id
                ));
            }
            if other.zone != node.zone && other.zone.to_lowercase() == node.zone.to_lowercase() {
                return invalid(format!(
                    "the zones {:?} of {other_name} and {:?} of {name} would count as two; spell them alike",
                    other.zone, node.zone
                ));
            }
        }
        nodes.push((name, node));
    }
    if nodes.len() < REPLICAS {
        let count = nodes.len();
        return invalid(format!(
            "every shard needs {REPLICAS} machines with the role node, and there are {count}"
        ));
    }
    Ok(nodes)
}

/// The placement goal, if these nodes can reach it.
fn goal(inventory: &Inventory, nodes: &[(&str, NodeEntry)]) -> Result<PlacementGoal, Failure> {
    let invalid = |what: String| Err(inventory.invalid(what).into());
    let stated = GoalChange {
        replicas: inventory.value.replicas,
        leader_zones: inventory.value.leader_zones.clone(),
    };
    let goal = stated.applied_to(PlacementGoal::default());
    if let Err(what) = goal.check() {
        return invalid(what);
    }
    let (replicas, count) = (goal.replicas, nodes.len());
    if count < replicas as usize {
        return invalid(format!(
            "`replicas` is {replicas}, so every shard needs {replicas} machines with the role node, and there are {count}"
        ));
    }
    let is_empty = |zone: &&String| nodes.iter().all(|(_, node)| node.zone != **zone);
    if let Some(zone) = goal.leader_zones.iter().find(is_empty) {
        return invalid(format!("`leader_zones`: no node is in the zone {zone:?}"));
    }
    Ok(goal)
}

/// A warning if there are three zones or more, and one of them must still have most replicas of each shard.
fn crowded_zone(goal: &PlacementGoal, nodes: &[(&str, NodeEntry)]) -> Option<String> {
    let mut sizes = BTreeMap::<&str, u32>::new();
    for (_, node) in nodes {
        *sizes.entry(&node.zone).or_default() += 1;
    }
    let room: u32 = sizes
        .values()
        .map(|size| (goal.replicas / 2).min(*size))
        .sum();
    let (zone, _) = sizes.iter().max_by_key(|(_, size)| **size)?;
    (sizes.len() >= ZONES_MIN && room < goal.replicas).then(|| {
        format!("the zone {zone} would have most replicas of every shard, so its loss stops all sales: add a node in another zone")
    })
}

/// Few, because shards cannot be merged; but one for each node to lead.
fn shards(
    inventory: &Inventory,
    nodes: usize,
    replicas: usize,
    warnings: &mut Vec<String>,
) -> Result<u64, Failure> {
    let file = &inventory.value;
    if file.population == 0 {
        return Err(inventory.invalid("`population` is 0").into());
    }
    let fitting = |per_node: usize| u64::from(SHARDS_MAX).min((nodes * per_node / replicas) as u64);
    if let Some(shards) = file.shards.map(u64::from) {
        let max = fitting(REPLICAS_PER_NODE_MAX);
        if !(1..=max).contains(&shards) {
            return Err(inventory
                .invalid(format!(
                    "`shards` is {shards}, but {nodes} nodes take 1 to {max}"
                ))
                .into());
        }
        return Ok(shards);
    }
    let (needed, max) = (
        file.population.div_ceil(PEOPLE_PER_SHARD),
        fitting(REPLICAS_PER_NODE_AUTOMATIC_MAX),
    );
    if needed > max {
        warnings.push(format!(
            "this population needs {needed} shards, and {nodes} nodes start with at most {max}: see docs/operating/sizing.md"
        ));
    }
    Ok(needed.max(nodes as u64).min(max))
}

/// One text for all spellings of a host that are known to be the same.
fn host_of(machine: &Machine) -> &str {
    match machine.host.trim_end_matches('.') {
        "localhost" => "127.0.0.1",
        host => host,
    }
}

/// Refuses ports and data directories that are used twice on a host.
fn check_sharing(machines: &[Machine]) -> Result<(), String> {
    let mut ports = BTreeMap::new();
    let mut directories = BTreeMap::new();
    for machine in machines {
        let (name, host) = (&machine.name, host_of(machine));
        for (key, port) in machine.ports() {
            if port == 0 {
                return Err(format!("port `{key}` of {name} is 0"));
            }
            if let Some((other_key, other)) = ports.insert((host, port), (key, name)) {
                return Err(format!(
                    "port {port} of {host} is used twice: as `{other_key}` of {other} and as `{key}` of {name}; change one in `ports`"
                ));
            }
        }
        // A relative one is within its bundle.
        let data: Option<&Path> = machine.node.as_ref().map(|node| &*node.value.data_dir);
        if let Some(data) = data.filter(|data| data.is_absolute())
            && let Some(other) = directories.insert((host, data), name)
        {
            return Err(format!(
                "{other} and {name} would both keep their data in {} on {host}; give each a `data_dir`",
                data.display()
            ));
        }
    }
    let is_local = |machine: &&Machine| address::bind_address(&machine.host).is_loopback();
    let local_node = machines
        .iter()
        .filter(|it| it.node.is_some())
        .find(is_local);
    if let (Some(local), Some(remote)) = (local_node, machines.iter().find(|it| !is_local(it))) {
        return Err(format!(
            "{} could not reach the node of {} at its loopback address",
            remote.name, local.name
        ));
    }
    Ok(())
}

/// See [`Plan::exposed`].
fn exposed(machines: &[Machine]) -> Vec<(String, String)> {
    let servers = machines
        .iter()
        .filter(|it| it.node.is_some() || it.gateway.is_some());
    let server_hosts: BTreeSet<_> = servers.map(host_of).collect();
    let one = |machine: &Machine| {
        let secrets = if server_hosts.contains(host_of(machine)) {
            "the keys of a node or a gateway"
        } else if machine.archiver.is_some() || machine.rehearses {
            "the key of the backups"
        } else if machine.console.is_some() {
            "the key of the console"
        } else {
            return None;
        };
        let name = &machine.name;
        Some((
            name.clone(),
            format!("{name} serves the public and has {secrets}"),
        ))
    };
    let public = machines.iter().filter(|it| it.public.is_some());
    public.filter_map(one).collect()
}

fn warnings(machines: &[Machine], are_pods: bool) -> Vec<String> {
    let nodes = || {
        machines
            .iter()
            .filter_map(|it| Some((it, &it.node.as_ref()?.value)))
    };
    let zones: BTreeSet<_> = nodes().map(|(_, node)| &node.zone).collect();
    let node_hosts: BTreeSet<_> = nodes().map(|(machine, _)| host_of(machine)).collect();
    let gateways = machines.iter().filter(|it| it.gateway.is_some());
    let gateway_hosts: BTreeSet<_> = gateways.map(host_of).collect();
    let mut warnings = Vec::new();
    if zones.len() < REPLICAS {
        warnings.push(format!(
            "the nodes are in fewer than {REPLICAS} zones: the loss of one zone can stop sales"
        ));
    }
    if node_hosts.len() < nodes().count() {
        warnings.push(
            "several nodes have the same address: the loss of that machine can stop sales"
                .to_owned(),
        );
    }
    if gateway_hosts.len() == 1 && !are_pods {
        warnings.push(
            "only one machine has a gateway: nothing is sold online while it is down".to_owned(),
        );
    }
    for Machine { name, .. } in machines
        .iter()
        .filter(|it| it.console.is_some() && it.roles().len() > 1)
    {
        warnings.push(format!("{name} runs the console beside other services: only `quorate install` with systemd keeps it from their secrets, so prefer a machine of its own"));
    }
    warnings.extend(
        machines.iter().filter_map(|machine| {
            archiver::warning(&machine.name, &machine.archiver.as_ref()?.value)
        }),
    );
    warnings
}
