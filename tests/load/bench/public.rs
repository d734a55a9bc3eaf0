//! Measures the public API of a gateway: `make bench`.
//!
//! The gateway, its nodes and the clients share this machine. Scripted nodes feed the gateway with a real list of
//! sites, filled up with synthetic ones. Measured are the memory that the sites take, the rate of `storesByGeo?m=1000`
//! answers, and how many sites are found by the first parts of their own address. The report is printed and written to
//! `dist/results/` as Markdown and JSON.

#[path = "public/load.rs"]
mod load;
#[path = "../../harness/src/machine.rs"]
pub mod machine;
#[path = "../../harness/src/results.rs"]
pub mod results;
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
    fs,
    net::SocketAddr,
    path::{Path, PathBuf},
    time::Duration,
};

use quorate_gateway::GatewayConfig;
use quorate_link::{Env, certs::CertificateAuthority};
use quorate_proto::{encoding::encode, internal::SiteFrame, site::SiteState};
use serde::Serialize;
use tokio::sync::oneshot;

use support::{CLUSTER_ID, gateway_config, node::ScriptedNode};

/// As many as South Korea had in March 2020.
const SITES: usize = 27_000;
const CONNECTIONS: usize = 32;
const ROUNDS: usize = 3;
const ROUND_TIME: Duration = Duration::from_secs(10);
const WAIT_MAX: Duration = Duration::from_secs(60);

/// Sites in one frame of the feed, as nodes send them.
const FRAME_SITES: usize = 500;

// Targets.
const MEMORY_MIB_MAX: f64 = 100.0;
const ANSWERS_PER_SECOND_MIN: f64 = 10_000.0;
const PAGE_US_MAX: u64 = 5000;

#[derive(Debug, Serialize)]
struct Report {
    sites: usize,
    memory_mib: f64,
    /// From the first frame of the feed to the finished index.
    load_ms: u128,
    connections: usize,
    /// Of the median round.
    answers_per_second: f64,
    p50_us: u64,
    p99_us: u64,
    bytes_per_answer: usize,
    /// One page after the other.
    page_p50_us: u64,
    page_p99_us: u64,
    page_bytes: usize,
    addresses: sites::FoundByAddress,
}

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

fn main() {
    let path = list_path();
    if !path.exists() {
        println!("skipped: there is no list of sites at {}", path.display());
        return;
    }
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build();
    let report = runtime.expect("a runtime").block_on(measure(&path));
    let text = report.to_markdown();
    println!("{text}");
    let directory = Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../../dist/results"));
    let json = serde_json::to_string_pretty(&report).expect("numbers can be written as JSON");
    std::fs::create_dir_all(directory).expect("make the report's directory");
    results::write_page(&directory.join("public.md"), &text).expect("write the report");
    fs::write(directory.join("public.json"), json + "\n").expect("write the report");
}

async fn measure(path: &Path) -> Report {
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
    let memory_before = resident_mib();
    let started = env.monotonic();
    leader.set_site_snapshot(frames);
    await_status(address, &format!("\"sites\":{SITES}"), &env).await;
    let load_ms = (env.monotonic() - started).as_millis();
    let memory_mib = resident_mib() - memory_before;

    let mut rounds = Vec::new();
    for _ in 0..ROUNDS {
        rounds.push(
            load::run(
                address,
                &places,
                load::stores,
                CONNECTIONS,
                ROUND_TIME,
                &env,
            )
            .await,
        );
    }
    rounds.sort_by(|a, b| a.answers_per_second.total_cmp(&b.answers_per_second));
    let median = &rounds[ROUNDS / 2];
    let page = load::run(address, &places, load::page, 1, ROUND_TIME, &env).await;
    let addresses = queries.run(address).await;
    drop(stop);
    gateway.finished().await;
    Report {
        sites: SITES,
        memory_mib,
        load_ms,
        connections: CONNECTIONS,
        answers_per_second: median.answers_per_second,
        p50_us: median.p50_us,
        p99_us: median.p99_us,
        bytes_per_answer: median.bytes_per_answer,
        page_p50_us: page.p50_us,
        page_p99_us: page.p99_us,
        page_bytes: page.bytes_per_answer,
        addresses,
    }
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

/// Resident memory of this process.
fn resident_mib() -> f64 {
    let status = fs::read_to_string("/proc/self/status").expect("the status of this process");
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
    let kib = line.and_then(|rest| rest.split_whitespace().next());
    let kib: Option<f64> = kib.and_then(|kib| kib.parse().ok());
    kib.expect("a number of KiB") / 1024.0
}

impl Report {
    fn to_markdown(&self) -> String {
        let result = |reached: bool| if reached { "reached" } else { "**missed**" };
        format!(
            "# Public API\n\n\
             {}. The gateway, its nodes and the clients share the machine.\n\n\
             | | measured | target | |\n|---|---|---|---|\n\
             | memory for {} sites, including buffers of the scripted nodes | {:.0} MiB | at most {MEMORY_MIB_MAX:.0} MiB | {} |\n\
             | `storesByGeo?m=1000` over {} connections | {:.0} answers/s of {} bytes | at least {ANSWERS_PER_SECOND_MIN:.0} | {} |\n\
             | time of one answer | p50 {} µs, p99 {} µs | | |\n\
             | the public page, one after the other | p50 {} µs, p99 {} µs for {} bytes | p99 at most {PAGE_US_MAX} µs | {} |\n\
             | time to load and index all sites | {} ms | | |\n\
             | sites found by province and district | {:.2} % | | |\n\
             | sites found by province, district and quarter | {:.2} % | | |\n\n\
             Written by `make bench`; `docs/internals/benchmarks.md` describes the method.\n",
            machine::describe(),
            self.sites,
            self.memory_mib,
            result(self.memory_mib <= MEMORY_MIB_MAX),
            self.connections,
            self.answers_per_second,
            self.bytes_per_answer,
            result(self.answers_per_second >= ANSWERS_PER_SECOND_MIN),
            self.p50_us,
            self.p99_us,
            self.page_p50_us,
            self.page_p99_us,
            self.page_bytes,
            result(self.page_p99_us <= PAGE_US_MAX),
            self.load_ms,
            self.addresses.by_district_percent,
            self.addresses.by_quarter_percent,
        )
    }
}
