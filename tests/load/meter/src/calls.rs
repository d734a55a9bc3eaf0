//! Makes calls while some other work goes on, and times each call from when it was due.

#![expect(clippy::disallowed_methods, reason = "measurements take real time")]

use std::pin::pin;

use anyhow::{Result, ensure};
use futures_util::{StreamExt as _, stream::FuturesUnordered};
use quorate_driver::{Latencies, Schedule};
use serde::Serialize;
use tokio::time::{Instant, sleep_until};

/// How calls follow each other.
#[derive(Clone, Copy, Debug)]
pub struct Pace {
    /// Calls a second. `None`: a call is due whenever there is room for it.
    pub rate: Option<f64>,
    /// The most calls that are under way. Further calls wait, and that counts towards their time.
    pub at_once: usize,
}

/// How the calls ended.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct Calls {
    /// All calls, whether or not they succeeded. The rate and the times are of all calls, too.
    pub count: u64,
    /// The calls that returned `false`.
    pub failed: u64,
    /// Until the last call ended.
    pub per_second: f64,
    /// The time of the median call.
    pub median_ms: f64,
    /// The time that 99 of 100 calls did not exceed.
    pub p99_ms: f64,
    /// The time of the slowest call.
    pub longest_ms: f64,
}

impl Pace {
    /// So many callers, each of which waits for its answer and then calls again.
    #[must_use]
    pub const fn closed(at_once: usize) -> Self {
        Self {
            rate: None,
            at_once,
        }
    }

    /// So many calls a second, whether or not earlier calls were answered.
    #[must_use]
    pub const fn open(rate: f64) -> Self {
        Self {
            rate: Some(rate),
            at_once: usize::MAX,
        }
    }

    /// Calls until `work` is done, and waits for the last answers. `call` gets the number of the call, from 0, and returns whether the
    /// call succeeded. An error ends the measurement.
    pub async fn during<T>(
        self,
        work: impl Future<Output = T>,
        call: impl AsyncFn(u64) -> Result<bool>,
    ) -> Result<(Calls, T)> {
        let schedule = Schedule {
            rate: self.rate,
            ..Schedule::default()
        };
        let (began, mut work) = (Instant::now(), pin!(work));
        let timed = async |number, due: Instant| anyhow::Ok((call(number).await?, due.elapsed()));
        let (mut open, mut number) = (FuturesUnordered::new(), 0);
        let (mut times, mut failed) = (Latencies::default(), 0);
        let mut count = |(has_succeeded, time): (bool, _)| {
            failed += u64::from(!has_succeeded);
            times.add(time);
        };
        let done = loop {
            let has_room = open.len() < self.at_once;
            let due = began
                + schedule
                    .due(number, began.elapsed())
                    .expect("it has no end");
            // A timer takes at least a millisecond, so several calls may be due before the next wait.
            if has_room && due <= Instant::now() {
                open.push(timed(number, due));
                number += 1;
                continue;
            }
            tokio::select! {
                biased;
                done = &mut work => break done,
                Some(answer) = open.next() => count(answer?),
                () = sleep_until(due), if has_room => {}
            }
        };
        while let Some(answer) = open.next().await {
            count(answer?);
        }
        ensure!(times.count() > 0, "there was no time for a call");
        let calls = Calls {
            count: times.count(),
            failed,
            per_second: times.count() as f64 / began.elapsed().as_secs_f64(),
            median_ms: times.ms_at(0.5),
            p99_ms: times.ms_at(0.99),
            longest_ms: times.ms_at(1.0),
        };
        Ok((calls, done))
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::time::sleep;

    use super::*;

    #[tokio::test]
    async fn a_call_that_waits_for_room_is_timed_from_when_it_was_due() -> Result<()> {
        let (third_starts, mut has_started) = tokio::sync::mpsc::unbounded_channel();
        let call = async |number| {
            if number == 2 {
                third_starts.send(())?;
            }
            sleep(Duration::from_millis(20)).await;
            Ok(number != 1)
        };
        let pace = Pace {
            at_once: 1,
            ..Pace::open(1000.0)
        };
        let (calls, _) = pace.during(has_started.recv(), call).await?;
        assert_eq!((calls.count, calls.failed), (3, 1));
        assert!(calls.longest_ms >= 58.0, "{calls:?}");
        Ok(())
    }
}
