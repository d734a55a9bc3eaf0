//! What a real recovery will do, with the files of the new directory in memory.

use std::path::{Path, PathBuf};

use quorate_archive::restore::report;
use quorate_common::{
    context_file,
    exit::Failure,
    files::{self, Tree},
    hazard::Hazard,
    ui::output::{counted, facts, table},
};
use quorate_link::limits::CLUSTER_ID_BYTES_MAX;
use serde_json::{Value, json};

use super::{Recoverer, keys, source::Source};
use crate::{
    cluster_dir::{
        CONTEXT_FILE, ClusterDir, MACHINES,
        bundle::{
            ARCHIVER_FILE, Bundle, CONSOLE_FILE, GATEWAY_FILE, NODE_FILE, PUBLIC_GATEWAY_FILE,
            REHEARSAL_FILE,
        },
        secrets::{self, BACKUP_KEY_FILE, Key, SECRETS},
        succession::next_name,
    },
    config::{self, gateway::GatewayFile, inventory::InventoryFile, node::NodeFile},
    deploy, init,
    successor::{self, Heritage},
};

pub(super) struct Plan {
    /// Those of the new directory.
    pub(super) files: Tree,
    into: PathBuf,
    cluster_id: String,
    keys: String,
    /// The names of those who go on with their certificates.
    operators: Vec<String>,
    machines: Vec<Machine>,
    pub(super) notes: Vec<String>,
    /// Those of the keys.
    pub(super) hazards: Vec<Hazard>,
}

#[derive(serde::Serialize)]
struct Machine {
    name: String,
    ssh: String,
    roles: Vec<&'static str>,
}

impl Plan {
    pub(super) async fn new(
        recoverer: &Recoverer<'_>,
        source: &Source,
        old: &ClusterDir,
        into: &Path,
    ) -> Result<Self, Failure> {
        let (args, env) = (&recoverer.args.machines, &recoverer.env);
        let compared = keys::compare(recoverer, source, old).await?;
        let inventory = args.inventory.as_deref().map(config::load::<InventoryFile>);
        let inventory = inventory.transpose()?;
        let wanted = inventory.as_ref().map(|it| &*it.value.cluster_id);
        let cluster_id = unused_id(wanted, source, old);
        let mut heritage = Heritage::of(old, &cluster_id, compared.archived.as_ref(), env)?;
        heritage.succeed(source.cluster_id());
        for id in source.tenants.lineage(source.cluster_id()) {
            heritage.succeed(&id);
        }
        let old_context = context_file::load(&old.path(CONTEXT_FILE))?.value;
        let (mut files, mut notes) = match inventory {
            Some(mut inventory) => {
                inventory.value.cluster_id.clone_from(&cluster_id);
                init::successor_of(&heritage, &inventory, env)?
            }
            None => {
                let bundles = bundles_without(old, &args.without)?;
                let later = later_nodes(&bundles, old)?;
                let shards = source.recovery.base().manifest.shards.len();
                let mut files =
                    successor::with_same_machines(&heritage, bundles, shards, &old_context, env)?;
                let notes = heritage.hand_down(&mut files)?;
                (files, [notes, later].concat())
            }
        };
        let backup_keys = keys::of_backups(recoverer, source, old, &mut notes).await?;
        give_backup_keys(&backup_keys, &mut files);
        let gateways = successor::gateways_in(&files)?;
        if gateways != old_context.gateways {
            notes.push(format!(
                "terminals and operators have the old addresses of the gateways, and need the new ones: {}",
                gateways.join(", ")
            ));
        }
        Ok(Self {
            into: into.to_owned(),
            cluster_id,
            keys: compared.summary(),
            operators: heritage.operators(env.unix_ms())?,
            machines: machines_in(&files)?,
            notes: [compared.warnings, heritage.notes, notes].concat(),
            hazards: compared.hazards,
            files,
        })
    }

    pub(super) fn text(&self, source: &Source) -> String {
        let operators = counted(self.operators.len(), "operator");
        let new = facts([
            ("new cluster", self.cluster_id.clone()),
            ("its directory", self.into.display().to_string()),
            ("keys", self.keys.clone()),
            ("certificates", format!("those of {operators} stay valid")),
            ("archive", format!("is handed over to {}", self.cluster_id)),
        ]);
        let rows = self.machines.iter();
        let rows = rows.map(|it| [it.name.clone(), it.ssh.clone(), it.roles.join(", ")]);
        let machines = table(["machine", "address", "runs"], &[], rows);
        let notes: String = self
            .notes
            .iter()
            .map(|it| format!("\nnote: {it}"))
            .collect();
        format!(
            "{}\n\n{new}{notes}\n\n{machines}\n",
            report::plan(&source.recovery)
        )
    }

    pub(super) fn json(&self, source: &Source) -> Value {
        let mut plan = report::described(&source.recovery);
        plan["cluster_id"] = json!(self.cluster_id);
        plan["dir"] = json!(self.into.display().to_string());
        plan["operators"] = json!(self.operators);
        plan["machines"] = json!(self.machines);
        plan["notes"] = json!(self.notes);
        plan
    }
}

/// `wanted`, or the next name after the restored cluster's, unless a cluster has had it.
fn unused_id(wanted: Option<&str>, source: &Source, old: &ClusterDir) -> String {
    let is_used = |id: &str| {
        let mut tenants = source.tenants.all().iter();
        id == old.cluster.cluster_id
            || old.former_ids.iter().any(|it| it == id)
            || source.tenants.owner() == Some(id)
            || tenants.any(|it| it.cluster_id == id)
    };
    let mut id = wanted.unwrap_or(source.cluster_id()).to_owned();
    while is_used(&id) {
        id = next_name(&id);
        // The number at its end tells it from the others.
        id.drain(..id.len().saturating_sub(CLUSTER_ID_BYTES_MAX));
    }
    id
}

/// Replaces the original, and the copy of an archiver.
fn give_backup_keys(keys: &[Key], files: &mut Tree) {
    let paths = files.iter().map(|(path, _)| path.to_owned());
    let copies: Vec<_> = paths
        .filter(|path| path.ends_with(BACKUP_KEY_FILE))
        .collect();
    for path in copies
        .into_iter()
        .chain([Path::new(SECRETS).join(BACKUP_KEY_FILE)])
    {
        files.add(path, secrets::text_of(keys));
    }
}

fn bundles_without(old: &ClusterDir, without: &[String]) -> Result<Vec<Bundle>, Failure> {
    if !without.is_empty() {
        // It refuses a name that no machine has.
        deploy::bundles(old, without)?;
    }
    let mut paths = old.bundles()?;
    paths.retain(|path| !without.contains(&files::name_of(path)));
    Bundle::read_all(&paths)
}

/// A note if the set of nodes has changed since the founding. No backup says which nodes were removed, and their bundles may be left.
fn later_nodes(bundles: &[Bundle], old: &ClusterDir) -> Result<Vec<String>, Failure> {
    let mut notes = Vec::new();
    for bundle in bundles {
        if let Some(NodeFile { node_id, .. }) = bundle.config(NODE_FILE)?
            && old
                .cluster
                .initial_nodes
                .iter()
                .all(|it| it.node_id != node_id)
        {
            let machine = &bundle.label.machine;
            notes.push(format!("node {node_id} was added later, and the recovery waits for every node. If it was removed again, add --without {machine}; likewise for a node that it has replaced"));
        }
    }
    Ok(notes)
}

/// Also checks each bundle, as `quorate deploy` will.
fn machines_in(files: &Tree) -> Result<Vec<Machine>, Failure> {
    let machine = |bundle: Bundle| {
        let gateway = bundle.config::<GatewayFile>(GATEWAY_FILE)?;
        let roles = [
            bundle.has(NODE_FILE).then_some("node"),
            gateway.is_some().then_some("gateway"),
            gateway.and_then(|it| it.tills).map(|_| "tills"),
            bundle.has(PUBLIC_GATEWAY_FILE).then_some("public"),
            bundle.has(ARCHIVER_FILE).then_some("archiver"),
            bundle.has(CONSOLE_FILE).then_some("console"),
            bundle.has(REHEARSAL_FILE).then_some("rehearsal"),
        ];
        Ok(Machine {
            name: bundle.label.machine,
            ssh: bundle.label.ssh,
            roles: roles.into_iter().flatten().collect(),
        })
    };
    let bundles = Bundle::all_in(files, Path::new(MACHINES))?;
    bundles.into_iter().map(machine).collect()
}
