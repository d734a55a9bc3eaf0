//! `quorate init`: writes a cluster's directory from an inventory.
//!
//! Everything is checked and made in memory, and then written at once. No file is overwritten.

mod archiver;
mod console;
mod machines;
mod opening;
mod operators;
mod plan;
#[cfg(test)]
mod tests;
mod tills;

use std::path::{Path, PathBuf};

use clap::Args;
use quorate_client::context::PurposeName;
use quorate_common::{
    exit::{Exit, Failure},
    files::{self, Tree},
    hazard::{self, Hazard},
    ui::output::{Output, Style, table},
};
use quorate_link::{Env, Operator, certs::CertificateAuthority};
use serde_json::json;

use self::{opening::Opening, plan::Plan};
use crate::{
    cluster_dir::{
        self, CLUSTER_FILE, CONTEXT_FILE, ClusterDir, DirArg, MACHINES,
        authority::{self, AUTHORITY_DAYS, CERTIFICATE_DAYS, Issuer, KEY_FILE},
        secrets::{self, BACKUP_KEY_FILE, Key, SECRETS, Secrets},
        shell_word,
    },
    config::{self, Loaded, inventory::InventoryFile},
    first_day::{self, Step},
    successor::{self, Heritage},
};

/// The arguments of `quorate init`.
#[derive(Args, Debug)]
pub struct InitArgs {
    /// The inventory: machines, zones, roles, the population and the first program
    #[arg(value_name = "INVENTORY")]
    inventory: PathBuf,

    #[command(flatten)]
    dir: DirArg,

    /// For an existing directory: write only the bundles of machines that have none yet
    #[arg(long)]
    add: bool,

    /// The new cluster is for a backup of the one with this directory: it gets that authority, those secrets, operators and
    /// settings, and no program or site
    #[arg(long, value_name = "OLD_DIR", conflicts_with = "add")]
    restoring: Option<PathBuf>,
}

/// Writes a new cluster's directory, or adds the bundles of new machines to it.
pub fn run(args: &InitArgs, output: Output, env: &Env) -> Result<Exit, Failure> {
    let mut inventory = config::load::<InventoryFile>(&args.inventory)?;
    let root = &args.dir.dir;
    let plan = if args.add {
        let dir = ClusterDir::open_current(root)?;
        if archiver::key_in(&dir)?.is_none() {
            archiver::default_period(&mut inventory.value);
        }
        let plan = Plan::additions(&inventory, &dir)?;
        refuse_hazards(args, &inventory.value, &plan)?;
        add(&plan, &dir, env)?;
        plan
    } else {
        files::refuse_existing(root).map_err(|exists| {
            exists.next(
                "name a new one with --dir, or add machines with --add; nothing was overwritten",
            )
        })?;
        if args.restoring.is_none() {
            archiver::default_period(&mut inventory.value);
        }
        let mut plan = Plan::new(&inventory)?;
        let tree = match &args.restoring {
            None => founding(&inventory, &plan, env)?,
            Some(old) => {
                let old = ClusterDir::open(old)?;
                let heritage = Heritage::of(&old, &plan.cluster.cluster_id, None, env)?;
                restoring(&heritage, &inventory, &mut plan, env)?
            }
        };
        refuse_hazards(args, &inventory.value, &plan)?;
        tree.create(root)?;
        plan
    };
    ClusterDir::open(root)?.update_rehearsal_copies()?;
    print(args, &plan, inventory.value.kubernetes, output)?;
    Ok(Exit::Ok)
}

/// Nobody is asked: the answers belong in the inventory, where later commands and readers find them.
fn refuse_hazards(args: &InitArgs, inventory: &InventoryFile, plan: &Plan) -> Result<(), Failure> {
    // A trial has only invented people and sales.
    if plan.cluster.purpose == PurposeName::Trial {
        return Ok(());
    }
    let exposed = plan.exposed.iter().map(|(_, effect)| {
        let option = "`public_beside_secrets = true`";
        Hazard::new(effect, option, inventory.public_beside_secrets)
            .remedy("give the role public a machine of its own in the inventory")
    });
    // For an existing cluster, `admin status --check` asks for the archive.
    let unarchived = archiver::hazard(inventory).filter(|_| !args.add);
    hazard::refuse(unarchived.into_iter().chain(exposed))
}

/// All files of a cluster with these machines that is to be filled from a backup, and what the operator should know about them.
pub(crate) fn successor_of(
    heritage: &Heritage<'_>,
    inventory: &Loaded<InventoryFile>,
    env: &Env,
) -> Result<(Tree, Vec<String>), Failure> {
    let mut plan = Plan::new(inventory)?;
    let tree = restoring(heritage, inventory, &mut plan, env)?;
    // The layout must not delay a recovery, which shows these notes in its plan.
    plan.warnings
        .extend(plan.exposed.into_iter().map(|(_, effect)| effect));
    Ok((tree, plan.warnings))
}

fn restoring(
    heritage: &Heritage<'_>,
    inventory: &Loaded<InventoryFile>,
    plan: &mut Plan,
    env: &Env,
) -> Result<Tree, Failure> {
    let opening = Opening::read(inventory, false, env)?;
    let backup_key = archiver::key_in(heritage.old)?;
    let keys = (&heritage.authority, &heritage.secrets, backup_key);
    let mut tree = new_cluster(
        &inventory.value,
        plan,
        opening,
        keys,
        heritage.old.certificate_days()?,
        env,
    )?;
    plan.warnings.extend(heritage.hand_down(&mut tree)?);
    Ok(tree)
}

fn founding(inventory: &Loaded<InventoryFile>, plan: &Plan, env: &Env) -> Result<Tree, Failure> {
    let opening = Opening::read(inventory, true, env)?;
    let validity = authority::valid_for(AUTHORITY_DAYS, env);
    let ca = CertificateAuthority::new_valid(&inventory.value.cluster_id, validity)?;
    let keys = (&ca, &Secrets::generate(env), None);
    new_cluster(&inventory.value, plan, opening, keys, CERTIFICATE_DAYS, env)
}

/// All files. Without keys for backups, an archiver gets a new one.
fn new_cluster(
    inventory: &InventoryFile,
    plan: &Plan,
    opening: Opening,
    (ca, secrets, mut backup_key): (&CertificateAuthority, &Secrets, Option<Vec<Key>>),
    default_days: u16,
    env: &Env,
) -> Result<Tree, Failure> {
    let mut tree = Tree::default();
    tree.add_tree(Path::new(SECRETS), secrets.files());
    tree.add(CLUSTER_FILE, &plan.cluster_text);

    if let Some(days) = inventory.certificate_days {
        tree.add(
            authority::SETTINGS_FILE,
            format!("certificate_days = {days}\n"),
        );
    }
    let mut issuer = Issuer::new(
        ca,
        authority::valid_for(inventory.certificate_days.unwrap_or(default_days), env),
    );
    let context = opening.context(plan, inventory);
    for machine in &plan.machines {
        let mut bundle = machine.bundle(&plan.cluster_text, secrets, &mut issuer, env)?;
        if let Some(file) = &machine.archiver {
            let key = backup_key.get_or_insert_with(|| vec![secrets::random_key(env)]);
            file.add_to(&mut bundle, &context, key, &mut issuer)?;
        }
        if let Some(console) = &machine.console {
            console.add_to(&mut bundle, &context, &mut issuer)?;
        }
        tree.add_tree(&Path::new(MACHINES).join(&machine.name), bundle);
    }
    if let Some(key) = &backup_key {
        tree.add(
            Path::new(SECRETS).join(BACKUP_KEY_FILE),
            secrets::text_of(key),
        );
    }

    for operator in &opening.operators {
        issuer.add_operator(operator.clone(), &context, &mut tree)?;
    }
    issuer.finish(
        Operator::with_all_roles(&inventory.operator),
        &context,
        &mut tree,
    )?;
    tree.add_tree(Path::new(""), opening.files(context, ca, secrets, env));
    Ok(tree)
}

/// Each bundle is written whole, so an interrupted run can be repeated.
fn add(plan: &Plan, dir: &ClusterDir, env: &Env) -> Result<(), Failure> {
    let (ca, secrets) = (dir.authority(KEY_FILE)?, Secrets::read(dir)?);
    let context = || quorate_common::context_file::load(&dir.path(CONTEXT_FILE));
    for machine in &plan.machines {
        let mut issuer = Issuer::new(&ca, authority::valid_for(dir.certificate_days()?, env));
        let mut bundle = machine.bundle(&plan.cluster_text, &secrets, &mut issuer, env)?;
        if let Some(file) = &machine.archiver {
            let key = archiver::provide_key(dir, env)?;
            file.add_to(&mut bundle, &context()?.value, &key, &mut issuer)?;
        }
        if let Some(console) = &machine.console {
            console.add_to(&mut bundle, &context()?.value, &mut issuer)?;
        }
        successor::accept_operators_of(&dir.former_ids, &mut bundle)?;
        issuer.issued.iter().try_for_each(|it| dir.record(it))?;
        bundle.create(&dir.path(MACHINES).join(&machine.name))?;
    }
    Ok(())
}

fn print(args: &InitArgs, plan: &Plan, are_pods: bool, output: Output) -> Result<(), Failure> {
    let root = &args.dir.dir;
    let steps = next_steps(args, are_pods)?;
    let machines = plan.machines.iter().map(|machine| {
        let bundle = root.join(MACHINES).join(&machine.name);
        json!({
            "name": machine.name,
            "address": machine.host,
            "node_id": machine.node.as_ref().map(|node| node.value.node_id),
            "roles": machine.roles(),
            "bundle": bundle.display().to_string(),
        })
    });
    let result = json!({
        "dir": root.display().to_string(),
        "cluster_id": plan.cluster.cluster_id,
        "shards": plan.cluster.shards,
        "machines": machines.collect::<Vec<_>>(),
        "warnings": plan.warnings,
        "next": steps.iter().map(|(command, _)| command).collect::<Vec<_>>(),
    });
    output.print(&result, |painter| {
        let (id, shards) = (&plan.cluster.cluster_id, plan.cluster.shards);
        let headline = if args.add {
            format!("{} has these new bundles", root.display())
        } else {
            format!("{} has the files of cluster {id}, with {shards} shards", root.display())
        };
        let rows = plan.machines.iter().map(|machine| {
            let node = machine.node.as_ref().map(|node| &node.value);
            [
                machine.name.clone(),
                machine.host.clone(),
                machine.roles().join(", "),
                node.map_or_else(String::new, |node| node.node_id.to_string()),
                node.map_or_else(String::new, |node| node.zone.clone()),
            ]
        });
        let mut lines = vec![
            painter.paint(Style::Good, &headline),
            String::new(),
            table(["machine", "address", "roles", "node", "zone"], &[3], rows),
            String::new(),
        ];
        for warning in &plan.warnings {
            lines.push(format!("{} {warning}", painter.paint(Style::Warning, "warning:")));
        }
        lines.extend(plan.machines.iter().filter_map(|machine| {
            let bundle = root.join(MACHINES).join(&machine.name);
            archiver::reminder(&bundle, &machine.archiver.as_ref()?.value)
        }));
        lines.push("Keep this directory secret, and a copy of it offline: without the pepper in it, no purchase can be found.\n\nNext:".to_owned());
        for (command, purpose) in &steps {
            lines.push(format!("  {}\n  {command}", painter.paint(Style::Faint, &format!("# {purpose}"))));
        }
        lines.join("\n")
    })
}

/// Commands, and what they do.
fn next_steps(args: &InitArgs, are_pods: bool) -> Result<Vec<Step>, Failure> {
    let root = &args.dir.dir;
    let command = |name| cluster_dir::command(name, root);
    let context = |directory: &str| shell_word(&root.join(directory).join(CONTEXT_FILE));
    let mut steps = vec![(
        command("deploy"),
        "install each bundle over SSH, and start its services",
    )];
    if are_pods {
        let helm = "helm upgrade -i quorate CHART -f values.yaml".to_owned();
        steps[0] = (
            helm,
            "start the pods, once each bundle is a Secret: see docs/operating/containers.md",
        );
    }
    if args.add {
        return Ok(steps);
    }
    steps.push((
        command(if are_pods {
            "open --gateway HOST:PORT"
        } else {
            "open"
        }),
        "found the cluster",
    ));
    let first_day = first_day::steps(root)?;
    if args.restoring.is_some() {
        let restore = format!(
            "quorate restore BACKUPS --key FILE --config {}",
            context("")
        );
        steps.push((restore, "fill it from a backup"));
    } else if first_day.is_empty() {
        let status = format!("quorate --context {} admin status", context(""));
        steps.push((status, "work as the first operator"));
    }
    steps.extend(first_day);
    Ok(steps)
}
