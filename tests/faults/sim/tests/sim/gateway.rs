//! A gateway that has no route to a shard.

use std::io;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, ready};
use quorate_gateway::seams::{Dial, Dispatch, DispatchError, LinkError, NodeConnection};
use quorate_link::env::{Clock, Env, Random, Spawner, TaskHandle, prepare};
use quorate_proto::command::CommandBody;
use quorate_proto::ids::{NodeId, RingPosition};

/// A clock that moves only while a caller waits.
#[derive(Default)]
struct StillClock {
    now: Mutex<Duration>,
    waits: Mutex<u32>,
}

/// A call that pauses more often is stuck.
const WAITS_MAX: u32 = 100;

impl Clock for StillClock {
    fn unix_ms(&self) -> i64 {
        0
    }

    fn monotonic(&self) -> Duration {
        *self.now.lock().unwrap()
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
        *self.now.lock().unwrap() += duration;
        let mut waits = self.waits.lock().unwrap();
        *waits += 1;
        assert!(*waits < WAITS_MAX, "pauses of {duration:?} and less");
        ready(()).boxed()
    }
}

struct Zeros;

impl Random for Zeros {
    fn fill(&self, buffer: &mut [u8]) {
        buffer.fill(0);
    }
}

/// Drops every task, so that the gateway never finds a node.
struct NoTasks;

impl Spawner for NoTasks {
    fn spawn(&self, _: &'static str, future: BoxFuture<'static, ()>) -> TaskHandle {
        prepare(future).1
    }

    fn spawn_blocking(
        &self,
        name: &'static str,
        future: BoxFuture<'static, ()>,
    ) -> io::Result<TaskHandle> {
        Ok(self.spawn(name, future))
    }

    fn lower_priority(&self) {}
}

struct NoNodes;

impl Dial for NoNodes {
    fn dial(
        &self,
        _: Option<NodeId>,
        _: &str,
    ) -> BoxFuture<'static, Result<Arc<dyn NodeConnection>, LinkError>> {
        ready(Err(LinkError::new("connection refused"))).boxed()
    }
}

/// Each pause is a share of the time that is left. Without a smallest share the pauses would shrink to nothing, and the
/// call would go on until the clock happens to move.
#[test]
fn a_call_ends_when_too_little_time_is_left_for_another_attempt() {
    let clock = Arc::new(StillClock::default());
    let env = Env {
        clock: clock.clone(),
        random: Arc::new(Zeros),
        spawner: Arc::new(NoTasks),
    };
    let gateway = Dispatch::start("sim", Vec::new(), Arc::new(NoNodes), env);
    let deadline = Duration::from_secs(1);
    let command = CommandBody::PutSites(Vec::new());
    let call = gateway.write(RingPosition::new(7), &command, deadline);
    let answered = futures_executor::block_on(call);
    assert!(
        matches!(answered, Err(DispatchError::NotDone(_))),
        "{answered:?}"
    );
    let left = deadline - clock.monotonic();
    assert!(left < Duration::from_millis(1), "{left:?} were left");
}
