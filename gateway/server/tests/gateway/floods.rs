//! More calls than a gateway can serve.

use std::{
    future::pending,
    sync::{Arc, Mutex, OnceLock},
    time::Duration,
};

use futures_util::FutureExt as _;
use quorate_link::{BoxFuture, Clock, Env, Role};
use quorate_proto::v1::{WaitForCapacityRequest, ration_client::RationClient};
use tonic::transport::Channel;
use tonic_health::pb::{HealthCheckRequest, health_client::HealthClient};

use crate::{
    proxies::loopback,
    support::{TestCluster, with_authorization, with_header},
};

/// Calls that are not served, and that a network may make at once.
const CALLS_AT_ONCE: u32 = 10_000;

/// A gateway's clock, which a test can stop or move ahead.
pub(crate) struct TestClock {
    running: Env,
    stopped_at: OnceLock<Duration>,
    pub(crate) skipped: Mutex<Duration>,
}

impl TestClock {
    /// The gateways that the cluster starts from now on have this clock.
    pub(crate) fn install(cluster: &mut TestCluster) -> Arc<Self> {
        let clock = Arc::new(Self {
            running: cluster.env.clone(),
            stopped_at: OnceLock::new(),
            skipped: Mutex::default(),
        });
        cluster.env.clock = clock.clone();
        clock
    }

    /// From now on no time passes for the gateway, however slow this machine is.
    fn stop(&self) {
        self.stopped_at.set(self.running.monotonic()).unwrap();
    }
}

impl Clock for TestClock {
    fn unix_ms(&self) -> i64 {
        self.running.unix_ms()
    }

    fn monotonic(&self) -> Duration {
        let stopped_at = self.stopped_at.get().copied();
        stopped_at.unwrap_or_else(|| self.running.monotonic()) + *self.skipped.lock().unwrap()
    }

    fn sleep(&self, time: Duration) -> BoxFuture<'static, ()> {
        match self.stopped_at.get() {
            Some(_) => pending().boxed(),
            None => self.running.sleep(time),
        }
    }
}

/// Moves new connections to a gateway that trusts a proxy on this machine, and returns its clock.
async fn gateway_with_clock(cluster: &mut TestCluster) -> Arc<TestClock> {
    let clock = TestClock::install(cluster);
    cluster
        .change_gateway_with(|config| config.proxies.terminals.forwarded_for = loopback())
        .await;
    cluster.env = clock.running.clone();
    clock
}

async fn call(channel: &Channel) {
    let mut client = HealthClient::new(channel.clone());
    client.check(HealthCheckRequest::default()).await.unwrap();
}

#[tokio::test]
async fn a_wait_for_capacity_ends_at_once_without_an_overload() {
    let mut cluster = TestCluster::start().await;
    let bearer = format!("Bearer {}", cluster.token().await);
    let clock = gateway_with_clock(&mut cluster).await;
    let mut client = RationClient::new(cluster.channel().await);
    let request = || with_authorization(WaitForCapacityRequest {}, &bearer);
    client.wait_for_capacity(request()).await.unwrap();
    clock.stop();
    client.wait_for_capacity(request()).await.unwrap();
}

#[tokio::test]
async fn a_flood_is_not_read_any_further_and_operators_still_are() {
    let mut cluster = TestCluster::start().await;
    gateway_with_clock(&mut cluster).await.stop();
    let env = &cluster.env;
    let flood = cluster.channel().await;
    for _ in 0..=CALLS_AT_ONCE {
        call(&flood).await;
    }
    let patience = Duration::from_millis(200);
    assert!(env.timeout(patience, call(&flood)).await.is_err());
    let anew = async { call(&cluster.channel().await).await };
    assert!(env.timeout(patience, anew).await.is_err());
    call(&cluster.channel_as(Role::operator("kim")).await).await;
}

#[tokio::test]
async fn a_flood_through_a_proxy_delays_no_other_client_of_its_connection() {
    let mut cluster = TestCluster::start().await;
    gateway_with_clock(&mut cluster).await.stop();
    let proxy = HealthClient::new(cluster.channel().await);
    let forward = async |client: &str| {
        let request = with_header(HealthCheckRequest::default(), "x-forwarded-for", client);
        proxy.clone().check(request).await.unwrap();
    };
    for _ in 0..=CALLS_AT_ONCE {
        forward("192.0.2.1").await;
    }
    let patience = Duration::from_millis(200);
    let next = cluster.env.timeout(patience, forward("192.0.2.1"));
    assert!(next.await.is_err());
    forward("198.51.100.1").await;
}
