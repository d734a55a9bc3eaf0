//! Measures the public API of a gateway: `make bench`.
//!
//! The gateway, its nodes and the clients share this machine. Scripted nodes feed the gateway with a real list of
//! sites, filled up with synthetic ones. Measured are the memory that the sites take, the rate of `storesByGeo?m=1000`
//! answers, and how many sites are found by the first parts of their own address. The report is printed and written to
//! `dist/results/` as Markdown and JSON.

#[path = "public/load.rs"]
mod load;
#[path = "public/sites.rs"]
mod sites;
#[expect(
    clippy::unwrap_used,
    dead_code,
    reason = "the gateway's tests use the rest of this module"
)]
#[path = "../../../gateway/server/tests/gateway/support/mod.rs"]
mod support;

use std::{
    net::SocketAddr,
    path::{Path, PathBuf},
    time::Duration,
};

use quorate_gateway::GatewayConfig;
use quorate_link::{Env, certs::CertificateAuthority};
use quorate_meter::{figures, machine, report::Report};
use quorate_proto::{encoding::encode, internal::SiteFrame, site::SiteState};
use tokio::sync::oneshot;

use support::{CLUSTER_ID, gateway_config, node::ScriptedNode};

/// As many as South Korea had in March 2020.
const SITES: usize = 27_000;
const CONNECTIONS: usize = 32;
const ROUNDS: usize = 3;
const WAIT_MAX: Duration = Duration::from_secs(60);

/// Sites in one frame of the feed, as nodes send them.
const FRAME_SITES: usize = 500;

/// The list of sites: the first argument, or the default path beside the repository.
fn list_path() -> PathBuf {
    let default = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../../../shared/data/sites_kr_2020-03-15.csv"
    );
    let mut arguments = std::env::args().skip(1);
    let path = arguments.find(|argument| !argument.starts_with("--"));
    path.map_or_else(|| default.into(), Into::into)
}

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let path = list_path();
    if !path.exists() {
        println!("skipped: there is no list of sites at {}", path.display());
        return Ok(());
    }
    let directory = concat!(env!("CARGO_MANIFEST_DIR"), "/../../dist/results");
    measure(&path)
        .await?
        .write(directory.as_ref(), "public", "The public API")
}

async fn measure(path: &Path) -> anyhow::Result<Report> {
    let env = Env::system();
    let authority = CertificateAuthority::new(CLUSTER_ID).expect("an authority");
    let mut nodes = Vec::new();
    for id in 1..=3 {
        nodes.push(ScriptedNode::start(id, &authority, &env).await);
    }
    let addresses: Vec<String> = nodes.iter().map(|node| node.address.clone()).collect();
    let leader = &nodes[0];
    let view = support::view(&addresses, 1);
    leader.publish(Some(view), vec![(0, 1, 1), (1, 1, 1)]);
    let config = GatewayConfig {
        terminals: None,
        tls: support::public_material(&authority).into(),
        ..gateway_config(&authority, vec![leader.address.clone()])
    };
    let (ready, listening) = oneshot::channel();
    let (stop, stopping) = oneshot::channel::<()>();
    let gateway = quorate_gateway::run(
        config,
        env.clone(),
        ready,
        Box::pin(async {
            let _ = stopping.await;
        }),
    );
    let mut gateway = env.spawn("gateway", async move {
        gateway.await.expect("the gateway runs");
    });
    let listening = listening.await.expect("the gateway listens");
    let address = listening.public.expect("a public address");

    let sites = sites::read(path, SITES);
    let places = sites::places(&sites);
    let queries = sites::Queries::of(&sites);
    let frames = frames(&sites);
    drop(sites);
    await_status(address, "\"shards\":1", &env).await;
    let resident_mib = || {
        machine::resident_bytes(std::process::id()).map(|bytes| bytes as f64 / f64::from(1 << 20))
    };
    let memory_before = resident_mib()?;
    let started = env.monotonic();
    leader.set_site_snapshot(frames);
    await_status(address, &format!("\"sites\":{SITES}"), &env).await;
    let load_ms = (env.monotonic() - started).as_millis();
    // The memory includes the buffers of the scripted nodes.
    let (memory_mib, mut report) = (resident_mib()? - memory_before, Report::default());

    let mut rounds = Vec::new();
    for _ in 0..ROUNDS {
        rounds.push(load::run(address, &places, load::stores, CONNECTIONS, &env).await?);
    }
    rounds.sort_by(|one, other| one.calls.per_second.total_cmp(&other.calls.per_second));
    let (stores, page) = (
        &rounds[ROUNDS / 2],
        load::run(address, &places, load::page, 1, &env).await?,
    );
    let found = queries.run(address).await;
    drop(stop);
    gateway.finished().await;
    report.add(figures! { sites: SITES, memory_mib, load_ms, stores, page, found });
    report
        .targets
        .at_most("memory for the sites, MiB", 100.0, memory_mib);
    report.targets.at_least(
        "answers a second of `storesByGeo?m=1000`",
        10_000.0,
        stores.calls.per_second,
    );
    report
        .targets
        .at_most("p99 of the public page, ms", 5.0, page.calls.p99_ms);
    Ok(report)
}

/// Waits until the gateway's status contains this text.
async fn await_status(address: SocketAddr, text: &str, env: &Env) {
    let poll = async {
        while !load::get(address, "/v1/status").await.contains(text) {
            env.sleep(Duration::from_millis(10)).await;
        }
    };
    let shown = env.timeout(WAIT_MAX, poll).await;
    assert!(shown.is_ok(), "the status has no {text}");
}

/// A complete snapshot of shard 1.
fn frames(sites: &[SiteState]) -> Vec<SiteFrame> {
    let frame = |sites: &[SiteState]| SiteFrame {
        shard: 1,
        term: 1,
        sites: sites.iter().map(|site| encode(site).into()).collect(),
        ..SiteFrame::default()
    };
    let mut frames: Vec<SiteFrame> = sites.chunks(FRAME_SITES).map(frame).collect();
    frames[0].snapshot_start = true;
    frames.last_mut().expect("one frame or more").snapshot_end = true;
    frames
}
