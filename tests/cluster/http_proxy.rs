//! Terminals and operators reach the gateways through the HTTP proxy of their context.

use std::{
    io::{self, BufRead as _, BufReader, Write as _},
    net::{Shutdown, TcpListener, TcpStream},
    thread,
};

use anyhow::ensure;
use quorate_client::{TIME_LIMIT, Terminal};
use quorate_harness::{citizens, cli::Cli, cluster::Cluster, with_cluster};

use crate::{checks::Text as _, commands::with_context, setup::with_shards};

/// Only the proxy knows this name, so no call can arrive without it.
const GATEWAY: &str = "gateway.invalid:7400";

/// Returns its address. It opens tunnels for [`GATEWAY`], to `gateway`, and refuses all others.
fn start_proxy(gateway: String) -> io::Result<String> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let address = format!("http://{}", listener.local_addr()?);
    thread::spawn(move || {
        for client in listener.incoming().map_while(Result::ok) {
            let gateway = gateway.clone();
            thread::spawn(move || tunnel(client, &gateway));
        }
    });
    Ok(address)
}

fn tunnel(mut client: TcpStream, gateway: &str) -> io::Result<()> {
    let lines = BufReader::new(&client).lines().map_while(Result::ok);
    let request: Vec<_> = lines.take_while(|line| !line.is_empty()).collect();
    if request.first() != Some(&format!("CONNECT {GATEWAY} HTTP/1.1")) {
        return client.write_all(b"HTTP/1.1 403 Forbidden\r\n\r\n");
    }
    let gateway = TcpStream::connect(gateway)?;
    client.write_all(b"HTTP/1.1 200 Connection established\r\n\r\n")?;
    let carry = |mut from: &TcpStream, mut to: &TcpStream| {
        let _ended = io::copy(&mut from, &mut to).and_then(|_| to.shutdown(Shutdown::Write));
    };
    thread::scope(|scope| {
        scope.spawn(|| carry(&client, &gateway));
        carry(&gateway, &client);
    });
    Ok(())
}

/// Writes `proxied.toml`.
fn through(cluster: &Cluster, proxy: &str, gateway: &str) -> anyhow::Result<Cli> {
    with_context(cluster, "proxied.toml", |context| {
        context.insert("gateways".to_owned(), vec![gateway].into());
        context.insert("proxy".to_owned(), proxy.into());
    })
}

#[test]
fn the_commands_and_the_library_go_through_a_proxy() {
    with_cluster(with_shards(1), async |cluster| {
        let proxy = start_proxy(cluster.gateway_addresses().remove(0))?;
        let (cli, customer) = (through(cluster, &proxy, GATEWAY)?, citizens::number(1));
        cli.run(0, &["sell", &customer, "--qty=2"])?;
        let history = cli.run(0, &["admin", "history", &customer])?;
        ensure!(history["purchases"][0]["quantity"] == 2, "{history}");
        Terminal::from_context(cluster.path("proxied.toml"))?
            .log_in(TIME_LIMIT)
            .await?;

        through(cluster, &proxy, "other.invalid:7400")?;
        let refused = Terminal::from_context(cluster.path("proxied.toml"))?;
        let error = refused.log_in(TIME_LIMIT / 5).await.err();
        let error = error.map(|it| it.to_string()).unwrap_or_default();
        error.says(&proxy)?;
        error.says("refuses to connect to other.invalid:7400: status 403")?;

        let cli = through(cluster, "http://user:secret@127.0.0.1:1", GATEWAY)?;
        let error = cli.error(2, &["stock", "show"])?;
        ensure!(
            error.contains("http://host:port") && !error.contains("secret"),
            "{error}"
        );
        Ok(())
    });
}
