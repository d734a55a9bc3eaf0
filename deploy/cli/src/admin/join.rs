//! `quorate admin node add` and `replace`: write the join token of a new machine. The cluster changes when that is started.

use std::{
    mem,
    net::SocketAddr,
    path::{Path, PathBuf},
};

use clap::{Args, builder::NonEmptyStringValueParser};
use http::uri::Authority;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
};
use quorate_link::Role;
use quorate_node::ClusterConfig;
use quorate_proto::{admin::GetStatusResponse, ids::NodeId};
use quorate_setup::{
    cluster_dir::authority,
    config::{
        self,
        address::bind_address,
        cluster::{ClusterFile, NodeEntry},
        join_token::{JoinToken, TlsTexts},
    },
};
use serde_json::json;

#[derive(Args, Debug)]
pub(crate) struct AddArgs {
    /// HOST:PORT at which the other nodes and the gateways reach it
    #[arg(long, value_parser = address)]
    address: Authority,

    /// Its failure domain, such as a data centre
    #[arg(long, value_parser = NonEmptyStringValueParser::new())]
    zone: String,

    #[command(flatten)]
    token: TokenArgs,
}

#[derive(Args, Debug)]
pub(crate) struct ReplaceArgs {
    /// HOST:PORT of the new machine [default: that of the failed one]
    #[arg(long, value_parser = address)]
    address: Option<Authority>,

    #[command(flatten)]
    token: TokenArgs,
}

#[derive(Args, Debug)]
struct TokenArgs {
    /// The node's number
    #[arg(value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    node: u32,

    /// The cluster.toml of any node
    #[arg(long, value_name = "FILE")]
    cluster: PathBuf,

    /// The private key of the cluster's certificate authority; it stays on this machine
    #[arg(long, value_name = "FILE")]
    authority_key: PathBuf,

    /// Where the token is written [default: node-N.token]
    #[arg(long, value_name = "FILE")]
    token: Option<PathBuf>,

    /// Where the new machine keeps its data, relative to its configuration
    #[arg(long, value_name = "DIR", default_value = "data")]
    data_dir: PathBuf,

    /// Where the new node serves metrics and probes [default: 90 ports above its own, if that is free]
    #[arg(long, value_name = "IP:PORT")]
    metrics_listen: Option<SocketAddr>,

    /// For how many days the node's certificate is valid
    #[arg(long, default_value_t = 365, value_parser = clap::value_parser!(u16).range(2..))]
    days: u16,
}

pub(super) async fn add(args: AddArgs, context: &CliContext) -> Result<Exit, Failure> {
    let status = context.status().await?;
    let id = u64::from(args.token.node);
    if status.nodes.iter().any(|node| node.node_id == id) {
        let next = format!(
            "choose another number, or, if its machine has failed, run `quorate admin node replace {id}`"
        );
        return Err(Failure::usage(format!("the cluster has a node {id} already")).next(next));
    }
    write_token(args.token, &args.address, &args.zone, &status, context)
}

pub(super) async fn replace(args: ReplaceArgs, context: &CliContext) -> Result<Exit, Failure> {
    let status = context.status().await?;
    let id = u64::from(args.token.node);
    let Some(failed) = status.nodes.iter().find(|node| node.node_id == id) else {
        return Err(Failure::usage(format!("there is no node {id}"))
            .next("`quorate admin status` lists the nodes"));
    };
    // Only a node that answers names its release.
    if !failed.release.is_empty() {
        let next = format!(
            "add another node and drain node {id}, so that every shard keeps all its replicas"
        );
        return Err(Failure::usage(format!("node {id} is running")).next(next));
    }
    let address = args.address.map_or_else(|| address(&failed.address), Ok);
    write_token(
        args.token,
        &address.map_err(Failure::usage)?,
        &failed.zone,
        &status,
        context,
    )
}

fn write_token(
    args: TokenArgs,
    address: &Authority,
    zone: &str,
    status: &GetStatusResponse,
    context: &CliContext,
) -> Result<Exit, Failure> {
    let node_id = u64::from(args.node);
    let others = status.nodes.iter().filter(|node| node.node_id != node_id);
    if let Some(other) = others.clone().find(|node| *address == node.address) {
        return Err(Failure::usage(format!(
            "{address} is the address of node {}",
            other.node_id
        )));
    }
    let seeds = others.map(|node| NodeEntry {
        node_id: node.node_id,
        address: node.address.clone(),
        zone: node.zone.clone(),
    });
    let token = JoinToken {
        node_id,
        listen: listen_address(address),
        advertise: address.to_string(),
        zone: zone.to_owned(),
        seeds: seeds.collect(),
        cluster: cluster_file(&args.cluster, status)?,
        tls: issue(&args, &status.cluster_id, context)?,
        data_dir: args.data_dir,
        metrics_listen: args.metrics_listen,
    };
    let path = args
        .token
        .unwrap_or_else(|| format!("node-{node_id}.token").into());
    token.write(&path)?;
    let path = path.display().to_string();
    let written =
        json!({ "node_id": node_id, "address": token.advertise, "zone": zone, "token": path });
    context.output.show(&written, |_| {
        format!(
            "{path} contains the key of node {node_id}: keep it secret. Move it to the new machine, and run there:\n\n    \
             quorate node --join {path} --config node-{node_id}/node.toml"
        )
    })
}

/// The cluster's configuration, with the present addresses of its initial nodes.
fn cluster_file(path: &Path, status: &GetStatusResponse) -> Result<ClusterFile, Failure> {
    let mut file = config::load::<ClusterFile>(path)?;
    if ClusterConfig::from(file.value.clone()).fingerprint() != status.fingerprint {
        let what = "its id, shards, initial nodes, purpose or clock are not those of the cluster";
        return Err(Failure::from(file.invalid(what)).next("copy cluster.toml from a running node"));
    }
    for initial in &mut file.value.initial_nodes {
        if let Some(node) = status
            .nodes
            .iter()
            .find(|node| node.node_id == initial.node_id)
        {
            initial.address.clone_from(&node.address);
        }
    }
    Ok(file.value)
}

fn issue(args: &TokenArgs, cluster_id: &str, context: &CliContext) -> Result<TlsTexts, Failure> {
    let ca = String::from_utf8_lossy(&context.file.ca_pem()?).into_owned();
    let authority = authority::with_key(cluster_id, &ca, &args.authority_key)?;
    let validity = authority::valid_for(args.days, &context.env);
    let role = Role::Node(NodeId(args.node.into()));
    let mut issued = authority.issue_valid(&role, &[], validity)?;
    Ok(TlsTexts {
        ca,
        cert: issued.cert_pem,
        key: mem::take(&mut issued.key_pem),
    })
}

fn address(text: &str) -> Result<Authority, &'static str> {
    let is_reachable = |address: &Authority| {
        address.port_u16() > Some(0)
            && !text.contains('@')
            && !["", "0.0.0.0", "[::]"].contains(&address.host())
    };
    let address = text.parse().ok().filter(is_reachable);
    address.ok_or("an address is the machine's name or IP address and a port, such as node-4.example.org:7501")
}

/// The port on every interface, unless the address is one of loopback.
fn listen_address(address: &Authority) -> SocketAddr {
    let ip = bind_address(address.host());
    SocketAddr::new(ip, address.port_u16().expect("`address` requires a port"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_listens_where_its_address_can_be_reached() {
        let listen = |text| address(text).map(|address| listen_address(&address).to_string());
        for (text, expected) in [
            ("node-4.example.org:7501", "0.0.0.0:7501"),
            ("127.0.0.2:1", "127.0.0.2:1"),
            ("localhost:1", "127.0.0.1:1"),
            ("[2001:db8::4]:1", "[::]:1"),
        ] {
            assert_eq!(listen(text).as_deref(), Ok(expected));
        }
        for text in [
            "node-4",
            "node-4:0",
            ":1",
            "0.0.0.0:1",
            "https://node-4:1",
            "me@node-4:1",
        ] {
            assert!(listen(text).is_err(), "{text}");
        }
    }
}
