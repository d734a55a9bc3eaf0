//! The files of a new cluster on the machines of an old one: copies of its bundles, with the new id and new certificates.

use std::path::Path;

use quorate_client::context::ContextFile;
use quorate_common::{exit::Failure, files::Tree};
use quorate_core::limits::{REPLICAS, REPLICAS_PER_NODE_AUTOMATIC_MAX, SHARDS_MAX};
use quorate_link::{Env, Operator, OperatorRole, Role};
use quorate_proto::ids::NodeId;
use toml::{Table, Value};

use super::{Heritage, edit};
use crate::{
    cluster_dir::{
        CLUSTER_FILE, CONTEXT_FILE, MACHINES,
        authority::{self, Issuer},
        bundle::{
            ARCHIVER_FILE, Bundle, CONSOLE_FILE, GATEWAY_FILE, LABEL_FILE, Label, NODE_FILE,
            PUBLIC_GATEWAY_FILE,
        },
        secrets::SECRETS,
    },
    config::{cluster::NodeEntry, gateway::GatewayFile, node::NodeFile},
};

/// The first operator's name if the old one cannot go on.
const STAND_IN: &str = "recovery";

/// `shards`: how many the backup has. `context`: the template of the new contexts.
pub(crate) fn with_same_machines(
    heritage: &Heritage<'_>,
    bundles: Vec<Bundle>,
    shards: usize,
    context: &ContextFile,
    env: &Env,
) -> Result<Tree, Failure> {
    let (ca, mut tree) = (&heritage.authority, Tree::default());
    let nodes = nodes(&bundles)?;
    let cluster = cluster_text(&bundles, ca.cluster_id(), &nodes, shards)?;
    tree.add_tree(Path::new(SECRETS), heritage.secrets.files());
    tree.add(CLUSTER_FILE, &cluster);
    let mut issuer = Issuer::new(
        ca,
        authority::valid_for(heritage.old.certificate_days()?, env),
    );
    for mut bundle in bundles {
        renew(&mut bundle, heritage, &nodes, &mut issuer)?;
        if bundle.has(NODE_FILE) {
            bundle.files.add(CLUSTER_FILE, &cluster);
        }
        let Bundle { label, mut files } = bundle;
        files.add(LABEL_FILE, Label::new_text(&label.machine, &label.ssh, env));
        tree.add_tree(&Path::new(MACHINES).join(&label.machine), files);
    }
    issuer.finish(first_operator(heritage)?, context, &mut tree)?;
    Ok(tree)
}

/// All are initial nodes of the new cluster, also those that were added later.
fn nodes(bundles: &[Bundle]) -> Result<Vec<NodeEntry>, Failure> {
    let mut nodes = Vec::new();
    for bundle in bundles {
        nodes.extend(bundle.config::<NodeFile>(NODE_FILE)?.map(|it| NodeEntry {
            node_id: it.node_id,
            address: it.advertise,
            zone: it.zone,
        }));
    }
    nodes.sort_by_key(|node| node.node_id);
    if nodes.len() < REPLICAS || !bundles.iter().any(|it| it.has(GATEWAY_FILE)) {
        let what = format!("the directory needs the bundles of {REPLICAS} nodes and a gateway");
        return Err(Failure::usage(what).next("name the machines that you have in an inventory"));
    }
    Ok(nodes)
}

/// It starts with as many shards as the backup has, as far as the nodes take them.
fn cluster_text(
    bundles: &[Bundle],
    cluster_id: &str,
    nodes: &[NodeEntry],
    shards: usize,
) -> Result<String, Failure> {
    let bundle = bundles.iter().find(|it| it.has(CLUSTER_FILE));
    let old = bundle.map(|it| it.config::<Table>(CLUSTER_FILE));
    let mut table = old.transpose()?.flatten().unwrap_or_default();
    let replicas = keep_reachable_goal(&mut table, nodes);
    let fitting = nodes.len() * REPLICAS_PER_NODE_AUTOMATIC_MAX / replicas;
    let shards = u32::try_from(shards.min(fitting)).map_or(SHARDS_MAX, |it| it.min(SHARDS_MAX));
    table.insert("cluster_id".to_owned(), cluster_id.into());
    table.insert("shards".to_owned(), shards.into());
    table.insert("initial_nodes".to_owned(), value_of(nodes));
    Ok(format!("# The same file at every node.\n\n{table}"))
}

/// Removes from `cluster.toml` the parts of the placement goal that these nodes cannot reach. Returns the replicas of a shard.
fn keep_reachable_goal(table: &mut Table, nodes: &[NodeEntry]) -> usize {
    if let Some(toml::Value::Array(zones)) = table.get_mut("leader_zones") {
        zones.retain(|zone| nodes.iter().any(|node| zone.as_str() == Some(&node.zone)));
    }
    let stated = table.get("replicas").and_then(toml::Value::as_integer);
    let stated = stated.and_then(|count| usize::try_from(count).ok());
    let reachable = stated.filter(|count| (REPLICAS..=nodes.len()).contains(count));
    if reachable.is_none() {
        table.remove("replicas");
    }
    reachable.unwrap_or(REPLICAS)
}

/// Gives each process of a bundle the new id, a new certificate and the current secrets.
fn renew(
    bundle: &mut Bundle,
    heritage: &Heritage<'_>,
    nodes: &[NodeEntry],
    issuer: &mut Issuer<'_>,
) -> Result<(), Failure> {
    let gateway = |name| bundle.config::<GatewayFile>(name);
    let node = bundle.config::<NodeFile>(NODE_FILE)?;
    let roles = [
        node.map(|it| Role::Node(NodeId::new(it.node_id))),
        gateway(GATEWAY_FILE)?.map(|it| Role::Gateway(it.name)),
        gateway(PUBLIC_GATEWAY_FILE)?.map(|it| Role::PublicGateway(it.name)),
    ];
    let seeds: Vec<_> = nodes.iter().map(|node| node.address.clone()).collect();
    for role in roles.into_iter().flatten() {
        issuer.issue(&role, &mut bundle.files)?;
        let name = format!("{}.toml", authority::stem_of(&role));
        edit(&mut bundle.files, Path::new(&name), |table| {
            table.insert("tls".to_owned(), value_of(&authority::tls_files(&role)));
            table.remove("seeds");
            if !matches!(role, Role::Node(_)) {
                let id = heritage.authority.cluster_id();
                table.insert("cluster_id".to_owned(), id.into());
                table.insert("seeds".to_owned(), seeds.clone().into());
            }
        })?;
    }
    // The bundle of a rehearsal has no certificate.
    bundle
        .files
        .add(authority::TRUST_COPY, heritage.authority.cert_pem());
    if bundle.has(GATEWAY_FILE) {
        let secrets = heritage.secrets.files();
        bundle.files.add_tree(Path::new(""), secrets);
    }
    if bundle.has(ARCHIVER_FILE) && bundle.has(CONTEXT_FILE) {
        issuer.issue(&authority::archiver_role(), &mut bundle.files)?;
    }
    if bundle.has(CONSOLE_FILE) {
        issuer.issue_to(&authority::console_subject(), &mut bundle.files)?;
    }
    Ok(())
}

/// The old directory's own operator, unless they were revoked or may not restore.
fn first_operator(heritage: &Heritage<'_>) -> Result<Operator, Failure> {
    let trust = heritage.trust()?;
    let certificate = heritage.first_certificate();
    let usable = certificate.filter(|it| trust.has_issuer_of(it) && !trust.is_revoked(it));
    Ok(match usable.map(|it| heritage.old.role_of(&it)) {
        Some(Ok(Role::Operator(it))) if it.roles.contains(&OperatorRole::Cluster) => it,
        _ => Operator::with_all_roles(STAND_IN),
    })
}

fn value_of(value: &(impl serde::Serialize + ?Sized)) -> Value {
    Value::try_from(value).expect("it has only texts and numbers")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_successor_keeps_the_part_of_the_goal_that_its_nodes_can_reach() {
        let node = |node_id| NodeEntry {
            node_id,
            address: String::new(),
            zone: format!("z{node_id}"),
        };
        let parsed = |text: &str| text.parse::<Table>().expect("the text is TOML");
        let stated = parsed("replicas = 5\nleader_zones = ['z5', 'z1']");
        for (count, kept) in [(5, stated.clone()), (3, parsed("leader_zones = ['z1']"))] {
            let (mut table, nodes) = (stated.clone(), Vec::from_iter((1..=count).map(node)));
            assert_eq!(keep_reachable_goal(&mut table, &nodes), nodes.len());
            assert_eq!(table, kept);
        }
    }
}
