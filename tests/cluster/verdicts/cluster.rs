//! Three nodes and a gateway in this process, with their disks, TLS and gRPC. Only here can the time of the ledger jump by months
//! while the machine's clock, which nodes compare, runs on.

use std::{
    net::{SocketAddr, TcpListener},
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicI64, Ordering},
    },
    time::Duration,
};

use anyhow::{Context as _, Result};
use jiff::Timestamp;
use quorate_core::version::SUPPORTED;
use quorate_gateway::{GatewayConfig, RotatingKeys, TerminalsConfig};
use quorate_harness::cli::Cli;
use quorate_link::{
    BoxFuture, Clock, Env, Role, TlsClient, TlsMaterial, certs::CertificateAuthority, env::WallTime,
};
use quorate_node::{ClusterConfig, InitialNode, NodeConfig, Purpose};
use quorate_proto::ids::NodeId;
use serde_json::json;
use tokio::sync::{oneshot, watch};
use tonic::transport::Channel;

use crate::{
    checks::{Fields as _, soon},
    commands::Commands as _,
    setup::write_secret,
    wire::connect,
};

const CLUSTER_ID: &str = "verdicts";

pub(crate) struct SetCluster {
    pub(super) env: Env,
    ledger_ms: Arc<AtomicI64>,
    operator: TlsMaterial,
    gateway: String,
    dir: tempfile::TempDir,
    /// Dropped to stop all parts.
    running: watch::Sender<()>,
    ended: Vec<oneshot::Receiver<()>>,
}

/// Stands still at the time that the test has set.
struct StoppedClock {
    real: Arc<dyn Clock>,
    ledger_ms: Arc<AtomicI64>,
}

impl SetCluster {
    pub(crate) async fn start(at: Timestamp) -> Result<Self> {
        let authority = CertificateAuthority::new(CLUSTER_ID)?;
        let material = |role| anyhow::Ok(authority.material(&authority.issue(&role, &[])?));
        let mut cluster = Self {
            env: Env::system(),
            ledger_ms: Arc::new(at.as_millisecond().into()),
            operator: material(Role::operator("officer"))?,
            gateway: String::new(),
            dir: tempfile::tempdir()?,
            running: watch::Sender::new(()),
            ended: Vec::new(),
        };
        let ports = [(); 3].map(|()| TcpListener::bind("127.0.0.1:0"));
        let nodes = (1..).zip(ports).map(|(id, port)| {
            Ok(InitialNode {
                node_id: NodeId::new(id),
                address: port?.local_addr()?.to_string(),
                zone: format!("zone-{id}"),
            })
        });
        let nodes: Vec<_> = nodes.collect::<Result<_>>()?;
        for node in &nodes {
            cluster
                .start_node(node, &nodes, material(Role::Node(node.node_id))?)
                .await?;
        }
        let listening = cluster.start_gateway(&nodes, material(Role::Gateway("one".to_owned()))?);
        cluster.gateway = listening.await?.to_string();
        cluster.write_context()?;
        cluster.await_latest_version().await?;
        Ok(cluster)
    }

    /// A new cluster is at version 1 until all its nodes have registered.
    async fn await_latest_version(&self) -> Result<()> {
        let latest = json!({"cluster_version": SUPPORTED.last.get()});
        let read = || self.cli().ok("admin upgrade status");
        soon(|| tokio::task::block_in_place(read)?.has(latest.clone())).await
    }

    pub(crate) fn set_clock(&self, at: Timestamp) {
        self.ledger_ms.store(at.as_millisecond(), Ordering::Relaxed);
    }

    /// Runs an operator's command, which must succeed.
    pub(super) fn run(&self, arguments: &[&str]) -> Result<()> {
        tokio::task::block_in_place(|| self.cli().run(0, arguments)).map(drop)
    }

    pub(crate) fn cli(&self) -> Cli {
        Cli::new(
            Path::new(crate::PROGRAM),
            &self.dir.path().join("context.toml"),
        )
    }

    /// With the operator's certificate, which terminals' calls ignore.
    pub(super) async fn channel(&self) -> Result<Channel> {
        let client = TlsClient::new(&self.operator, &self.env)?;
        connect(&client, &self.gateway).await
    }

    /// RocksDB does not survive the end of a process in which it still works.
    pub(crate) async fn stop(self) {
        drop(self.running);
        futures_util::future::join_all(self.ended).await;
    }

    async fn start_node(
        &mut self,
        node: &InitialNode,
        all: &[InitialNode],
        tls: TlsMaterial,
    ) -> Result<()> {
        let config = NodeConfig {
            cluster: ClusterConfig {
                cluster_id: CLUSTER_ID.to_owned(),
                shards: 3,
                initial_nodes: all.to_vec(),
                purpose: Purpose::Trial,
                clock: None,
                node_silence_max: None,
                step_pause: Duration::ZERO,
                first_goal: Default::default(),
                shard_limits: Default::default(),
            },
            seeds: Vec::new(),
            node_id: node.node_id,
            listen: node.address.parse()?,
            advertise: node.address.clone(),
            metrics_listen: None,
            zone: node.zone.clone(),
            data_dir: self.dir.path().join(&node.zone),
            bootstrap: true,
            migrate: false,
            tls: tls.into(),
            storage: Default::default(),
            snapshot_bytes_per_second: None,
            log_keep_time: None,
            supported: SUPPORTED,
            tracer: Default::default(),
        };
        let env = Env {
            clock: Arc::new(StoppedClock {
                real: self.env.clock.clone(),
                ledger_ms: self.ledger_ms.clone(),
            }),
            ..self.env.clone()
        };
        let (ready, is_ready) = oneshot::channel();
        let run = quorate_node::run(config, env, ready, self.shutdown());
        self.spawn(async { run.await.expect("the node runs until it is stopped") });
        is_ready.await?;
        Ok(())
    }

    async fn start_gateway(
        &mut self,
        nodes: &[InitialNode],
        tls: TlsMaterial,
    ) -> Result<SocketAddr> {
        let keys = RotatingKeys {
            peppers: vec![[1; 32].into(), [5; 32].into()],
            voucher_keys: Vec::new(),
            token_keys: vec![[2; 32].into()],
            sealing_keys: vec![[3; 32].into()],
            card_keys: vec![[4; 32].into()],
        };
        let config = GatewayConfig {
            cluster_id: CLUSTER_ID.to_owned(),
            name: "one".to_owned(),
            terminals: Some(TerminalsConfig {
                listen: "127.0.0.1:0".parse()?,
                tills: None,
                holders: quorate_gateway::HoldersConfig::default(),
                keys: keys.into(),
                session_lifetime: Duration::from_secs(3600),
                lookups_per_minute: quorate_gateway::LOOKUPS_PER_MINUTE_MAX,
                paper_sales_per_day: quorate_gateway::PAPER_SALES_PER_DAY_MAX,
                purchases_in_full: true,
                former_cluster_ids: Vec::new(),
            }),
            public: None,
            languages: quorate_gateway::Languages::default(),
            metrics_listen: None,
            connections_max: 1024,
            seeds: nodes.iter().map(|node| node.address.clone()).collect(),
            tls: tls.into(),
            proxies: Default::default(),
            tracer: Default::default(),
        };
        let (ready, listening) = oneshot::channel();
        let run = quorate_gateway::run(config, self.env.clone(), ready, self.shutdown());
        self.spawn(async { run.await.expect("the gateway runs until it is stopped") });
        listening
            .await?
            .terminals
            .context("the gateway does not listen")
    }

    fn shutdown(&self) -> BoxFuture<'static, ()> {
        let mut running = self.running.subscribe();
        Box::pin(async move { while running.changed().await.is_ok() {} })
    }

    fn spawn(&mut self, run: impl Future<Output = ()> + Send + 'static) {
        let (end, ended) = oneshot::channel();
        self.ended.push(ended);
        self.env.spawn("part of the cluster", async move {
            run.await;
            let _ = end.send(());
        });
    }

    fn write_context(&self) -> Result<()> {
        let context = format!(
            "gateways = [\"{}\"]\nca = \"ca.pem\"\ntime_zone = \"UTC\"\npurpose = \"trial\"\n[operator]\ncert = \"cert.pem\"\nkey = \"key.pem\"\n",
            self.gateway
        );
        for (name, content) in [
            ("context.toml", context.as_bytes()),
            ("ca.pem", &self.operator.ca_pem),
            ("cert.pem", &self.operator.cert_pem),
            ("key.pem", &self.operator.key_pem),
        ] {
            write_secret(self.dir.path().join(name), content)?;
        }
        Ok(())
    }
}

impl Clock for StoppedClock {
    fn unix_ms(&self) -> i64 {
        self.ledger_ms.load(Ordering::Relaxed)
    }

    fn wall_time(&self) -> WallTime {
        WallTime {
            machine_ms: self.real.unix_ms(),
            unix_ms: self.unix_ms(),
        }
    }

    fn monotonic(&self) -> Duration {
        self.real.monotonic()
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
        self.real.sleep(duration)
    }
}
