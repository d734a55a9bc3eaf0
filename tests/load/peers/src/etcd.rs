//! etcd with three members.
//!
//! Each unit that a citizen buys in a week is a key, whose value is the id of the sale. One transaction takes the first free
//! unit, or finds that the sale has one. etcd answers when a majority has synced the transaction.

use std::path::Path;

use anyhow::Context as _;
use rustix::process::Signal;
use tonic::transport::{Channel, Endpoint};

use crate::{
    sale::{Calls, LIMIT, Load, Peer, Sale},
    servers::{Server, bound_to_us, find, free_ports},
};

use api::{
    Compare, PutRequest, RangeRequest, RequestOp, StatusRequest, TxnRequest, TxnResponse,
    compare::{CompareTarget, TargetUnion},
    kv_client::KvClient,
    maintenance_client::MaintenanceClient,
    request_op::Request,
    response_op::Response,
};

mod api {
    tonic::include_proto!("etcdserverpb");
}

const MEMBERS: u16 = 3;

pub(crate) struct Etcd {
    _servers: Vec<Server>,
    leader: Endpoint,
}

impl Peer for Etcd {
    type Connection = Connection;

    async fn start(directory: &Path) -> anyhow::Result<Self> {
        let path = find("etcd").context("etcd was not found")?;
        let first = free_ports(&[0, 1, 2, 3, 4, 5])?;
        let ports = || first..first + MEMBERS;
        let url = |port: u16| format!("http://127.0.0.1:{port}");
        // Members talk to each other on the ports after those for clients.
        let members = ports().map(|port| format!("{port}={}", url(port + MEMBERS)));
        let members = members.collect::<Vec<_>>().join(",");
        let mut servers = Vec::new();
        for port in ports() {
            let name = port.to_string();
            let mut command = bound_to_us("KILL");
            command.arg(&path).args(["--name", &name]);
            command.arg("--data-dir").arg(directory.join(&name));
            command.args(["--initial-cluster", &members]);
            command.args(["--listen-peer-urls", &url(port + MEMBERS)]);
            command.args(["--initial-advertise-peer-urls", &url(port + MEMBERS)]);
            command.args(["--listen-client-urls", &url(port)]);
            command.args(["--advertise-client-urls", &url(port)]);
            command.args(["--quota-backend-bytes", "8589934592"]);
            command.args(["--log-level", "error"]);
            servers.push(Server::start(command, &name, directory, Signal::KILL)?);
        }
        for (server, port) in servers.iter_mut().zip(ports()) {
            server.await_port(port)?;
        }
        for port in ports() {
            let member = Endpoint::from_shared(url(port))?;
            let mut client = MaintenanceClient::new(member.connect().await?);
            let status = client.status(StatusRequest {}).await?.into_inner();
            if status
                .header
                .is_some_and(|header| header.member_id == status.leader)
            {
                return Ok(Self {
                    _servers: servers,
                    leader: member,
                });
            }
        }
        anyhow::bail!("etcd has no leader")
    }

    /// Connects to the leader. The other members would forward the calls to it.
    async fn connect(&self) -> anyhow::Result<Connection> {
        Ok(Connection(KvClient::new(self.leader.connect().await?)))
    }

    fn connections(load: Load) -> usize {
        load.shared_connections()
    }
}

pub(crate) struct Connection(KvClient<Channel>);

/// The key of a unit, counted from 1.
fn key(sale: Sale, unit: i32) -> Vec<u8> {
    format!("{}/{}/{unit}", sale.week, sale.citizen).into_bytes()
}

/// If the unit is free, takes it. Otherwise, if the sale does not have it, tries the next one.
fn take(sale: Sale, unit: i32) -> TxnRequest {
    let request = sale.request.as_bytes().to_vec();
    let when = |target: CompareTarget, value| Compare {
        target: target.into(),
        key: key(sale, unit),
        target_union: Some(value),
        ..Compare::default()
    };
    let then = |request| {
        vec![RequestOp {
            request: Some(request),
        }]
    };
    let next = match unit < LIMIT {
        true => then(Request::RequestTxn(take(sale, unit + 1))),
        false => Vec::new(),
    };
    let is_this_sale = TxnRequest {
        compare: vec![when(
            CompareTarget::Value,
            TargetUnion::Value(request.clone()),
        )],
        success: Vec::new(),
        failure: next,
    };
    TxnRequest {
        // A key that does not exist has version 0.
        compare: vec![when(CompareTarget::Version, TargetUnion::Version(0))],
        success: then(Request::RequestPut(PutRequest {
            key: key(sale, unit),
            value: request,
        })),
        failure: then(Request::RequestTxn(is_this_sale)),
    }
}

/// Whether one of the nested conditions held.
fn granted(answer: &TxnResponse) -> bool {
    let inner = answer.responses.first().and_then(|op| op.response.as_ref());
    answer.succeeded || matches!(inner, Some(Response::ResponseTxn(inner)) if granted(inner))
}

impl Calls for Connection {
    async fn sell(&self, sale: Sale) -> anyhow::Result<bool> {
        let answer = self.0.clone().txn(take(sale, 1)).await?;
        Ok(granted(answer.get_ref()))
    }

    async fn check(&self, sale: Sale) -> anyhow::Result<bool> {
        let last_unit = RangeRequest {
            key: key(sale, LIMIT),
            count_only: true,
        };
        let answer = self.0.clone().range(last_unit).await?;
        Ok(answer.get_ref().count == 0)
    }
}
