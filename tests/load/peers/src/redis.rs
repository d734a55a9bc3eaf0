//! Redis with two replicas, every write synced by each of them.
//!
//! A set for each citizen and week holds the ids of the sales. A script decides and records, and `WAIT 1` follows in the
//! same message. With `appendfsync always`, Redis syncs its log before it sends any answer, also when it is a replica that
//! acknowledges: after `WAIT` the sale is on two disks.

use std::path::Path;

use anyhow::{Context as _, ensure};
use redis::{AsyncConnectionConfig, Client, aio::MultiplexedConnection};
use rustix::process::Signal;

use crate::{
    sale::{Calls, LIMIT, Load, Peer, Sale},
    servers::{Server, bound_to_us, find, free_ports},
};

const SETTINGS: [&str; 14] = [
    "--bind",
    "127.0.0.1",
    "--appendonly",
    "yes",
    "--appendfsync",
    "always",
    "--maxclients",
    "10000",
    "--repl-diskless-sync-delay",
    "0",
    // No snapshot and no rewritten log while a load runs.
    "--save",
    "",
    "--auto-aof-rewrite-percentage",
    "0",
];

/// Returns 1 if the sale is granted. A repeated sale changes nothing and is granted again.
const SELL: &str = "
    if redis.call('SISMEMBER', KEYS[1], ARGV[1]) == 1 then return 1 end
    if redis.call('SCARD', KEYS[1]) >= tonumber(ARGV[2]) then return 0 end
    return redis.call('SADD', KEYS[1], ARGV[1])";

const REPLICAS: u32 = 2;

pub(crate) struct Redis {
    _servers: Vec<Server>,
    client: Client,
    script: String,
}

impl Peer for Redis {
    type Connection = Connection;

    async fn start(directory: &Path) -> anyhow::Result<Self> {
        let path = find("redis-server").context("redis-server was not found")?;
        let first = free_ports(&[0, 1, 2])?;
        let mut servers = Vec::new();
        for port in first..=first + 2 {
            let name = format!("redis-{port}");
            let data = directory.join(&name);
            std::fs::create_dir(&data)?;
            let mut command = bound_to_us("KILL");
            command.arg(&path).args(SETTINGS).arg("--dir").arg(data);
            command.args(["--port", &port.to_string()]);
            command
                .arg("--logfile")
                .arg(directory.join(format!("{name}.txt")));
            if port != first {
                command.args(["--replicaof", &format!("127.0.0.1 {first}")]);
            }
            let mut server = Server::start(command, &name, directory, Signal::KILL)?;
            server.await_port(port)?;
            servers.push(server);
        }
        let client = Client::open(format!("redis://127.0.0.1:{first}"))?;
        let mut connection = connect(&client).await?;
        let mut load = redis::cmd("SCRIPT");
        let script = load.arg("LOAD").arg(SELL).query_async(&mut connection);
        let script = script.await?;
        let mut first_write = redis::pipe();
        first_write.cmd("SET").arg("started").arg(1).ignore();
        first_write.cmd("WAIT").arg(REPLICAS).arg(60_000);
        let (connected,): (u32,) = first_write.query_async(&mut connection).await?;
        ensure!(connected == REPLICAS, "only {connected} replicas are there");
        Ok(Self {
            _servers: servers,
            client,
            script,
        })
    }

    async fn connect(&self) -> anyhow::Result<Connection> {
        Ok(Connection {
            connection: connect(&self.client).await?,
            script: self.script.clone(),
        })
    }

    /// `WAIT` blocks its connection, so that every client needs one of its own.
    fn connections(load: Load) -> usize {
        load.clients
    }
}

async fn connect(client: &Client) -> anyhow::Result<MultiplexedConnection> {
    let patient = AsyncConnectionConfig::new().set_response_timeout(None);
    let connection = client.get_multiplexed_async_connection_with_config(&patient);
    Ok(connection.await?)
}

pub(crate) struct Connection {
    connection: MultiplexedConnection,
    script: String,
}

fn key(sale: Sale) -> String {
    format!("{}:{}", sale.week, sale.citizen)
}

impl Calls for Connection {
    async fn sell(&self, sale: Sale) -> anyhow::Result<bool> {
        let mut connection = self.connection.clone();
        let mut commands = redis::pipe();
        let script = commands.cmd("EVALSHA").arg(&self.script).arg(1);
        script
            .arg(key(sale))
            .arg(sale.request.as_bytes())
            .arg(LIMIT);
        commands.cmd("WAIT").arg(1).arg(0);
        let (granted, _replicas): (bool, u32) = commands.query_async(&mut connection).await?;
        Ok(granted)
    }

    async fn check(&self, sale: Sale) -> anyhow::Result<bool> {
        let mut connection = self.connection.clone();
        let mut command = redis::cmd("SCARD");
        let sold: i32 = command.arg(key(sale)).query_async(&mut connection).await?;
        Ok(sold < LIMIT)
    }
}
