//! A caller sends calls as fast as it can.

use std::{future::pending, mem, sync::Arc, time::Duration};

use futures_util::FutureExt as _;
use quorate_link::{BoxFuture, Clock, Env, Role};
use tonic::transport::Channel;
use tonic_health::pb::{HealthCheckRequest, health_client::HealthClient};

use crate::support::TestCluster;

/// Calls that are not served, and that a network may make at once.
const CALLS_AT_ONCE: u32 = 10_000;

/// No time passes for the gateway, however slow this machine is.
struct StoppedClock(i64);

impl Clock for StoppedClock {
    fn unix_ms(&self) -> i64 {
        self.0
    }

    fn monotonic(&self) -> Duration {
        Duration::ZERO
    }

    fn sleep(&self, _: Duration) -> BoxFuture<'static, ()> {
        pending().boxed()
    }
}

async fn call(channel: &Channel) {
    let mut client = HealthClient::new(channel.clone());
    client.check(HealthCheckRequest::default()).await.unwrap();
}

#[tokio::test]
async fn a_flood_is_not_read_any_further_and_operators_still_are() {
    let mut cluster = TestCluster::start().await;
    let stopped = Env {
        clock: Arc::new(StoppedClock(cluster.env.unix_ms())),
        ..Env::system()
    };
    let env = mem::replace(&mut cluster.env, stopped);
    cluster.change_gateway().await;
    cluster.env = env.clone();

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
