//! PostgreSQL with one synchronous standby.
//!
//! One row for each citizen and week holds the ids of the sales. One `insert` decides and records: the row's lock puts
//! simultaneous sales to a citizen in order. `synchronous_commit = on` means that the standby has synced the commit too.

use std::{path::Path, process::Command};

use anyhow::Context as _;
use rustix::process::{Signal, getuid};
use tokio_postgres::{Client, NoTls, Statement};

use crate::{
    sale::{Calls, LIMIT, Load, Peer, Sale},
    servers::{Server, bound_to_us, find, free_ports, run},
    zones,
};

/// For all servers. Everything else is PostgreSQL's default.
const SETTINGS: [&str; 9] = [
    "synchronous_commit=on",
    "synchronous_standby_names=any 1 (*)",
    "shared_buffers=1GB",
    "max_connections=200",
    "listen_addresses=127.0.0.1",
    "unix_socket_directories=",
    // No checkpoint while a load runs.
    "checkpoint_timeout=1h",
    "max_wal_size=16GB",
    "min_wal_size=1GB",
];

const TABLE: &str = "
    create table ration (
        week integer,
        citizen bigint,
        sales uuid[] not null,
        primary key (week, citizen)
    )";

/// Inserts or updates a row if the sale is granted. A repeated sale changes nothing and is granted again.
const SELL: &str = "
    insert into ration as r (week, citizen, sales) values ($1, $2, array[$3::uuid])
    on conflict (week, citizen) do update
    set sales = case when $3 = any(r.sales) then r.sales else r.sales || $3 end
    where $3 = any(r.sales) or cardinality(r.sales) < $4";

const CHECK: &str = "
    select not exists (
        select from ration where week = $1 and citizen = $2 and cardinality(sales) >= $3
    )";

/// Each connection is a process of the server. 512 clients share these for their sales, as they would behind a connection pool:
/// more connections are no faster.
pub(crate) const CONNECTIONS_MAX: usize = 64;

pub(crate) struct Postgres(Servers);

impl Peer for Postgres {
    type Connection = Connection;

    async fn start(directory: &Path) -> anyhow::Result<Self> {
        let servers = Servers::start(directory, 1, false)?;
        // Returns when the standby is connected and has synced it.
        client(servers.port).await?.batch_execute(TABLE).await?;
        Ok(Self(servers))
    }

    async fn connect(&self) -> anyhow::Result<Connection> {
        let client = client(self.0.port).await?;
        Ok(Connection {
            sell: client.prepare(SELL).await?,
            check: client.prepare(CHECK).await?,
            client,
        })
    }

    fn connections(load: Load) -> usize {
        load.clients.min(CONNECTIONS_MAX)
    }
}

/// A primary and its standbys.
pub(crate) struct Servers {
    /// The primary is first, and so it is stopped first.
    _servers: Vec<Server>,
    /// Of the primary, or of its proxy.
    pub(crate) port: u16,
}

impl Servers {
    /// If they are `in_zones`, clients and standbys reach the primary through a proxy. Nothing connects to a standby.
    pub(crate) fn start(directory: &Path, standbys: u16, in_zones: bool) -> anyhow::Result<Self> {
        let first = free_ports(&Vec::from_iter(0..=standbys + 1))?;
        let port = if in_zones {
            first + standbys + 1
        } else {
            first
        };
        let proxy = in_zones.then(|| zones::start(directory, port, first, 1));
        let proxy = proxy.transpose()?;
        let mut servers = Vec::new();
        for offset in 0..=standbys {
            let name = format!("postgres-{offset}");
            let data = directory.join(&name);
            let mut install = Command::new("install");
            if getuid().is_root() {
                install.args(["--owner=postgres", "--group=postgres"]);
            }
            run(install.args(["--directory", "--mode=700"]).arg(&data))?;
            let mut fill = if offset == 0 {
                empty_database()?
            } else {
                copy_of(port)?
            };
            run(fill
                .args(["--username=postgres", "--no-sync", "--pgdata"])
                .arg(&data))?;
            servers.push(serve(&name, &data, first + offset, directory)?);
        }
        servers.extend(proxy);
        Ok(Self {
            _servers: servers,
            port,
        })
    }
}

fn empty_database() -> anyhow::Result<Command> {
    let mut init = program("initdb")?;
    init.args(["--auth=trust", "--encoding=UTF8", "--no-locale"]);
    Ok(init)
}

fn copy_of(primary_port: u16) -> anyhow::Result<Command> {
    let mut copy = program("pg_basebackup")?;
    copy.args(["--host=127.0.0.1", "--port", &primary_port.to_string()]);
    copy.args(["--checkpoint=fast", "--write-recovery-conf"]);
    Ok(copy)
}

pub(crate) async fn client(port: u16) -> anyhow::Result<Client> {
    let address = format!("host=127.0.0.1 port={port} user=postgres");
    let (client, connection) = tokio_postgres::connect(&address, NoTls).await?;
    // Ends with the client. Calls report its errors.
    tokio::spawn(connection);
    Ok(client)
}

/// A program of PostgreSQL, which refuses to run as root.
fn program(name: &str) -> anyhow::Result<Command> {
    let path = find(name).with_context(|| format!("{name} was not found"))?;
    let mut command = bound_to_us("QUIT");
    if getuid().is_root() {
        command.args(["--reuid=postgres", "--regid=postgres", "--init-groups"]);
    }
    command.arg(path).current_dir("/");
    Ok(command)
}

fn serve(name: &str, data: &Path, port: u16, directory: &Path) -> anyhow::Result<Server> {
    let mut command = program("postgres")?;
    command.arg("-D").arg(data).args(["-p", &port.to_string()]);
    for setting in SETTINGS {
        command.args(["-c", setting]);
    }
    // Stops at once, without a checkpoint.
    let mut server = Server::start(command, name, directory, Signal::QUIT)?;
    let is_ready = || {
        let mut question = program("pg_isready").ok()?;
        let question = question.args(["--quiet", "--host=127.0.0.1", "--port"]);
        question.arg(port.to_string()).status().ok()
    };
    server.await_ready(|| is_ready().is_some_and(|status| status.success()))?;
    Ok(server)
}

pub(crate) struct Connection {
    client: Client,
    sell: Statement,
    check: Statement,
}

impl Calls for Connection {
    async fn sell(&self, sale: Sale) -> anyhow::Result<bool> {
        let Sale {
            week,
            citizen,
            request,
        } = sale;
        let rows = self
            .client
            .execute(&self.sell, &[&week, &citizen, &request, &LIMIT])
            .await?;
        Ok(rows == 1)
    }

    async fn check(&self, sale: Sale) -> anyhow::Result<bool> {
        let row = self
            .client
            .query_one(&self.check, &[&sale.week, &sale.citizen, &LIMIT])
            .await?;
        Ok(row.get(0))
    }
}
