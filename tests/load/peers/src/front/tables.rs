//! PostgreSQL behind the front: a primary and two standbys, of which the faster one must sync each commit.
//!
//! One statement counts the sale against the citizen's ration, keeps it under its request id, and lowers the site's stock.

use std::{
    path::Path,
    sync::atomic::{AtomicUsize, Ordering::Relaxed},
};

use tokio_postgres::{Client, Statement};

use super::{Backend, HashedSale};
use crate::{
    postgres::{self, CONNECTIONS_MAX, Servers},
    sale::{LIMIT, SITES, WEEK},
};

const TABLES: &str = "
    create table ration (citizen bytea, week integer, used integer not null, primary key (citizen, week));
    create table sale (
        citizen bytea, request uuid, site integer not null, sold_at timestamptz not null, primary key (citizen, request)
    );
    -- With room on each page, an update needs no new entry in the index.
    create table stock (site integer primary key, on_hand bigint not null) with (fillfactor = 30)";

const SELL: &str = "
    with earlier as (
        select from sale where citizen = $1 and request = $4
    ), counted as (
        insert into ration select $1, $2, 1 where not exists (table earlier)
        on conflict (citizen, week) do update set used = ration.used + 1 where ration.used < $3
        returning used
    ), recorded as (
        insert into sale select $1, $4, $5, now() from counted
    ), taken as (
        update stock set on_hand = on_hand - 1 from counted where site = $5
    )
    select exists (table counted) or exists (table earlier)";

const CHECK: &str =
    "select not exists (select from ration where citizen = $1 and week = $2 and used >= $3)";

/// A pool of connections, which are used in turn.
pub(crate) struct Tables<const IN_ZONES: bool = false> {
    connections: Vec<Connection>,
    calls: AtomicUsize,
}

/// The same with a distance to each server; see [`crate::zones`].
pub(crate) type TablesInZones = Tables<true>;

struct Connection {
    client: Client,
    sell: Statement,
    check: Statement,
}

impl<const IN_ZONES: bool> Backend for Tables<IN_ZONES> {
    type Servers = Servers;

    const COMMAND: &str = "postgres-front";

    async fn start(directory: &Path) -> anyhow::Result<(Servers, u16)> {
        let servers = Servers::start(directory, 2, IN_ZONES)?;
        let port = servers.port;
        let stock = format!("insert into stock select generate_series(0, {SITES} - 1), 1000000");
        let client = postgres::client(port).await?;
        client.batch_execute(&format!("{TABLES}; {stock}")).await?;
        Ok((servers, port))
    }

    async fn connect(port: u16) -> anyhow::Result<Self> {
        let mut connections = Vec::new();
        for _ in 0..CONNECTIONS_MAX {
            let client = postgres::client(port).await?;
            connections.push(Connection {
                sell: client.prepare(SELL).await?,
                check: client.prepare(CHECK).await?,
                client,
            });
        }
        let calls = AtomicUsize::new(0);
        Ok(Self { connections, calls })
    }

    async fn decide(&self, sale: HashedSale) -> anyhow::Result<bool> {
        let turn = self.calls.fetch_add(1, Relaxed) % self.connections.len();
        let Connection {
            client,
            sell,
            check,
        } = &self.connections[turn];
        let (citizen, site) = (&sale.citizen[..], sale.site.cast_signed());
        let row = if sale.is_check {
            client.query_one(check, &[&citizen, &WEEK, &LIMIT]).await?
        } else {
            client
                .query_one(sell, &[&citizen, &WEEK, &LIMIT, &sale.request, &site])
                .await?
        };
        Ok(row.get(0))
    }
}
