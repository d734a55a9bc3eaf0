//! What is wrong with this node, short of a fatal error: a disk that hangs or is nearly full, an address at which nobody reaches
//! it, gateways that are cut off from it.
//!
//! Other nodes learn it with every frame and operators from the status. `shard::handover` keeps such a node from leading.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use quorate_link::env::{Env, ProcessorMeter};

use crate::latency::Samples;
use crate::limits;
use crate::metrics::millis;
use crate::storage::{DiskSpace, Engine, LogQueue, on_own_thread};

/// The faults of this node.
pub(crate) struct Health {
    env: Env,
    state: Mutex<State>,
}

/// The part of the health that other nodes act on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Condition {
    /// Gateways that reach the node, and could sell.
    pub(crate) gateways: u32,
    pub(crate) disk_hangs: bool,
    /// Whether it has no room for another replica.
    pub(crate) disk_full: bool,
    /// What the next sync is expected to take.
    pub(crate) sync: Duration,
    /// What the disk and the links add to a write at least; `None` while the node has no link.
    pub(crate) slowness: Option<Duration>,
}

/// The health at one time, for metrics and probes.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct HealthReport {
    pub(crate) condition: Condition,
    pub(crate) space: Option<DiskSpace>,
    pub(crate) is_address_wrong: bool,
}

#[derive(Default)]
struct State {
    /// As of the last check.
    condition: Condition,
    /// The write of the log that was in progress at the last check, and when it was first seen. Monotonic time, as below.
    write: Option<(u64, Duration)>,
    syncs: Samples,
    /// See [`Health::set_link_time`].
    link_time: Option<Duration>,
    space: Option<DiskSpace>,
    processor_percent: Option<u32>,
    snapshot_refused_at: Option<Duration>,
    address_fault: Option<String>,
    gateways: Vec<Weak<GatewayStream>>,
}

/// The stream of commands from one gateway. It counts until it is dropped, falls silent, or says that the gateway cannot sell.
#[derive(Default)]
pub(crate) struct GatewayStream {
    /// When it counts as silent, milliseconds of monotonic time; 0: no frame is due.
    silent_at_ms: AtomicU64,
    can_sell: AtomicBool,
}

impl GatewayStream {
    /// Notes that the node waits for a frame, which the gateway has promised to send soon.
    pub(crate) fn expect_frame(&self, now: Duration) {
        let silent_at_ms = millis(now + limits::GATEWAY_SILENCE_MAX);
        self.silent_at_ms.store(silent_at_ms, Ordering::Relaxed);
    }

    /// Notes that a frame has arrived. The time that the node needs for it is no silence of the gateway.
    pub(crate) fn received_frame(&self, can_sell: bool) {
        self.can_sell.store(can_sell, Ordering::Relaxed);
        self.silent_at_ms.store(0, Ordering::Relaxed);
    }

    fn counts(&self, now: Duration) -> bool {
        let is_silent = (1..millis(now)).contains(&self.silent_at_ms.load(Ordering::Relaxed));
        !is_silent && self.can_sell.load(Ordering::Relaxed)
    }
}

impl Health {
    pub(crate) fn new(env: Env) -> Self {
        Self {
            env,
            state: Mutex::default(),
        }
    }

    /// The condition as of a moment ago.
    pub(crate) fn condition(&self) -> Condition {
        self.state.lock().condition
    }

    /// The size of the disk and its free space, as last measured; `None` if they are not known.
    pub(crate) fn space(&self) -> Option<DiskSpace> {
        self.state.lock().space
    }

    /// How long syncs have taken for some time; zero if that is not known.
    pub(crate) fn lasting_sync(&self) -> Duration {
        self.state.lock().syncs.lasting()
    }

    /// See [`ProcessorMeter::percent`]. `None` also in a simulation.
    pub(crate) fn processor_percent(&self) -> Option<u32> {
        self.state.lock().processor_percent
    }

    /// Reads the operating system's counters of processor time. Never returns.
    pub(crate) async fn watch_processor(&self) {
        let mut meter = ProcessorMeter::start();
        loop {
            self.env.sleep(limits::PROCESSOR_WATCH_INTERVAL).await;
            let percent = meter.percent();
            self.state.lock().processor_percent = percent;
        }
    }

    /// Sets the round trip within which this node reaches half of the others; `None`: it has no link.
    pub(crate) fn set_link_time(&self, time: Option<Duration>) {
        self.state.lock().link_time = time;
    }

    /// One sentence for each fault that an operator has to remedy.
    pub(crate) fn faults(&self) -> Vec<String> {
        let (state, now) = (self.state.lock(), self.env.monotonic());
        let faults = [state.hang_fault(now), state.space_fault(now)];
        let faults = faults.into_iter().flatten();
        faults.chain(state.address_fault.clone()).collect()
    }

    /// Checks the condition now: a disk that hangs may block the task that usually does.
    pub(crate) fn report(&self, log: &LogQueue) -> HealthReport {
        self.check(log);
        let state = self.state.lock();
        HealthReport {
            condition: state.condition,
            space: state.space,
            is_address_wrong: state.address_fault.is_some(),
        }
    }

    /// Counts a gateway as long as the returned stream lives.
    pub(crate) fn add_gateway(&self) -> Arc<GatewayStream> {
        let stream = Arc::default();
        self.state.lock().gateways.push(Arc::downgrade(&stream));
        stream
    }

    /// Notes that a snapshot did not fit on the disk.
    pub(crate) fn refused_snapshot(&self) {
        self.state.lock().snapshot_refused_at = Some(self.env.monotonic());
    }

    /// Notes that a snapshot has fitted: whatever was refused before may fit now.
    pub(crate) fn accepted_snapshot(&self) {
        self.state.lock().snapshot_refused_at = None;
    }

    /// Says why other nodes do not reach this one at its address; `None`: they do.
    pub(crate) fn set_address_fault(&self, fault: Option<String>) {
        self.state.lock().address_fault = fault;
    }

    /// Updates the condition and logs its changes, until the node stops.
    pub(crate) async fn watch(&self, log: LogQueue, engine: Weak<dyn Engine>) {
        let conditions = async {
            loop {
                self.check(&log);
                self.env.sleep(limits::CLOCK_CHECK_INTERVAL).await;
            }
        };
        // Apart from the above: a disk that hangs may not say how full it is.
        let space = async {
            while let Some(engine) = engine.upgrade() {
                let space = on_own_thread(&self.env, "disk space", async move { engine.space() });
                let space = space.await.ok().flatten();
                self.state.lock().space = space;
                self.env.sleep(limits::DISK_SPACE_INTERVAL).await;
            }
        };
        let slow_syncs = async {
            while log.syncs().recent() < limits::SYNC_PROBED_FROM || log.sync().await.is_ok() {
                self.env.sleep(limits::PROBE_INTERVAL).await;
            }
        };
        futures_util::future::join3(conditions, space, slow_syncs).await;
    }

    fn check(&self, log: &LogQueue) {
        let (mut state, now) = (self.state.lock(), self.env.monotonic());
        let before = state.condition;
        state.syncs = log.syncs();
        state.update(log.write_in_progress(), now);
        if state.condition.disk_hangs != before.disk_hangs {
            report(state.hang_fault(now), "the disk answers again");
        }
        if state.condition.disk_full != before.disk_full {
            report(state.space_fault(now), "the disk has room again");
        }
    }
}

fn report(fault: Option<String>, ended: &str) {
    match fault {
        Some(fault) => tracing::error!("{fault}"),
        None => tracing::info!("{ended}"),
    }
}

impl State {
    /// `write`: the number of the write that is in progress.
    fn update(&mut self, write: Option<u64>, now: Duration) {
        let same = self.write.filter(|(seen, _)| Some(*seen) == write);
        self.write = same.or(write.map(|number| (number, now)));
        self.gateways.retain(|stream| stream.strong_count() > 0);
        let streams = self.gateways.iter().filter_map(Weak::upgrade);
        let in_progress = self.write.map_or(Duration::ZERO, |(_, at)| now - at);
        self.condition = Condition {
            sync: self.syncs.recent().max(in_progress),
            slowness: self.link_time.map(|time| time + self.syncs.least()),
            gateways: streams.map(|it| u32::from(it.counts(now))).sum(),
            disk_hangs: self.hang_fault(now).is_some(),
            disk_full: self.space_fault(now).is_some(),
        };
    }

    fn hang_fault(&self, now: Duration) -> Option<String> {
        let waited = now.saturating_sub(self.write?.1);
        (waited >= limits::DISK_HANG_AFTER).then(|| {
            format!(
                "the disk hangs: a write has not ended for {} s; this node counts for no majority until it does, so stop no \
                 other node, and check the disk",
                waited.as_secs()
            )
        })
    }

    fn space_fault(&self, now: Duration) -> Option<String> {
        const ADVICE: &str = "free some space, enlarge the disk, or drain the node";
        let space = self.space?;
        let (free, reserve) = (space.free >> 20, space.reserve() >> 20);
        if !space.has_room_for(0) {
            return Some(format!(
                "the disk is nearly full: {free} MiB are free, less than the reserve of {reserve} MiB; the node takes no \
                 snapshots, and stops when nothing is left: {ADVICE}"
            ));
        }
        let refused_at = self.snapshot_refused_at?;
        (now < refused_at + limits::DISK_FULL_KEPT).then(|| {
            format!(
                "a snapshot did not fit on the disk: {free} MiB are free, of which {reserve} MiB are the reserve: {ADVICE}"
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn a_disk_hangs_when_one_write_lasts_and_not_when_it_is_always_busy() {
        let mut state = State::default();
        for second in 0..10 {
            state.update(Some(u64::from(second)), SECOND * second);
            assert!(!state.condition.disk_hangs);
        }
        state.update(Some(9), SECOND * 9 + limits::DISK_HANG_AFTER);
        assert!(state.condition.disk_hangs);
        state.update(None, SECOND * 20);
        assert!(!state.condition.disk_hangs);
    }

    #[test]
    fn the_reserve_grows_with_the_data_and_suits_small_disks() {
        let is_full = |capacity_gib: u64, used_gib: u64, free_mib: u64| {
            let space = DiskSpace {
                capacity: capacity_gib << 30,
                used: used_gib << 30,
                free: free_mib << 20,
            };
            let state = State {
                space: Some(space),
                ..State::default()
            };
            state.space_fault(SECOND).is_some()
        };
        assert!(!is_full(1, 0, 52) && is_full(1, 0, 51));
        assert!(!is_full(1_000, 0, 1_024) && is_full(1_000, 0, 1_023));
        assert!(!is_full(1_000, 100, 10_240) && is_full(1_000, 100, 10_239));
    }

    #[test]
    fn a_gateway_counts_until_it_falls_silent_leaves_or_cannot_sell() {
        let streams: [Arc<GatewayStream>; 3] = Default::default();
        streams.iter().for_each(|it| it.received_frame(true));
        let mut state = State {
            gateways: streams.iter().map(Arc::downgrade).collect(),
            ..State::default()
        };
        let [silent, last, leaving] = streams;
        silent.expect_frame(SECOND);
        state.update(None, SECOND * 2);
        assert_eq!(state.condition.gateways, 3);
        drop(leaving);
        state.update(None, SECOND * 3);
        assert_eq!(state.condition.gateways, 1);
        last.received_frame(false);
        state.update(None, SECOND * 3);
        assert_eq!(state.condition.gateways, 0);
    }
}
