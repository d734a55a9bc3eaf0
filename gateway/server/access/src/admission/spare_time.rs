//! Gives slips the processor time that customers and their connections leave.
//!
//! Checking and opening a slip costs more than a customer's visit. Permits do not bound that cost: a gateway that lacks processor time
//! has free permits, because its customers wait unread. So in such a gateway, a slip begins only when no connection is to be read, or
//! after [`limits::READS_PER_SLIP`] reads. While customers are kept away, only the latter counts: idle time then shortens their delays.

use std::time::Duration;

use parking_lot::Mutex;
use quorate_link::{Env, intake::Activity};
use tokio::task::yield_now;

use crate::limits;

/// The slips that wait for processor time. All times are monotonic.
#[derive(Default)]
pub(super) struct SpareTime {
    /// Held by the slip that is next. It is fair, so it is also the queue.
    next: tokio::sync::Mutex<()>,
    /// When that slip arrived.
    next_since: Mutex<Duration>,
}

impl SpareTime {
    /// Waits until a slip may begin. `activity` is that of the gateway's intake.
    pub(super) async fn turn(
        &self,
        activity: impl Fn() -> Activity,
        keeps_customers_away: impl Fn() -> bool,
        env: &Env,
    ) {
        let now = env.monotonic();
        if !is_lacking(activity(), now) {
            return;
        }
        let _next = self.next.lock().await;
        *self.next_since.lock() = now;
        let mut reads = activity().reads_total;
        let due = reads + limits::READS_PER_SLIP;
        while reads < due {
            if keeps_customers_away() {
                env.sleep(limits::UNREAD_USUAL).await;
                reads = activity().reads_total;
                continue;
            }
            // The runtime now polls its sockets, and runs the tasks that are ready.
            yield_now().await;
            let after = activity();
            if after.reads_total == reads && !after.is_exhausted {
                return;
            }
            reads = after.reads_total;
        }
    }

    /// The time for which the next slip has been waiting.
    pub(super) fn longest_wait(&self, now: Duration) -> Duration {
        match self.next.try_lock() {
            Ok(_unused) => Duration::ZERO,
            Err(_) => now.saturating_sub(*self.next_since.lock()),
        }
    }
}

/// Whether the gateway with this intake has lately had too little processor time.
pub(super) fn is_lacking(activity: Activity, now: Duration) -> bool {
    activity
        .slow_round_at
        .is_some_and(|at| now < at + limits::SHORT_OF_TIME_KEPT)
}

#[cfg(test)]
mod tests {
    use std::{cell::Cell, pin::pin};

    use futures_util::FutureExt as _;

    use super::*;
    use crate::admission::tests::virtual_time;

    const START: Duration = Duration::ZERO;

    fn short_of_time(reads_total: u64, is_exhausted: bool) -> Activity {
        let mut it = Activity::default();
        (it.reads_total, it.is_exhausted, it.slow_round_at) =
            (reads_total, is_exhausted, Some(START));
        it
    }

    #[test]
    fn a_slip_waits_for_a_round_without_reads_or_for_its_share() {
        for (now, reads_per_round, is_exhausted, expected) in [
            (START, 0, false, Some(1)),
            (START, 0, true, None),
            (START, 2, false, Some(limits::READS_PER_SLIP / 2)),
            (START, 8, true, Some(limits::READS_PER_SLIP / 8)),
            (limits::SHORT_OF_TIME_KEPT, 8, true, Some(0)),
        ] {
            let (spare, reads) = (SpareTime::default(), Cell::new(0));
            let (env, pass) = virtual_time();
            pass(now);
            let activity = || short_of_time(reads.get(), is_exhausted);
            let mut slip = pin!(spare.turn(activity, || false, &env));
            let rounds = (0..1000).find(|round| {
                reads.set(round * reads_per_round);
                slip.as_mut().now_or_never().is_some()
            });
            assert_eq!(rounds, expected, "{reads_per_round} reads in a round");
        }
    }

    #[test]
    fn while_customers_are_kept_away_a_slip_gets_only_its_share() {
        for (reads_later, is_away_later) in [(limits::READS_PER_SLIP, true), (0, false)] {
            let (spare, (env, pass)) = (SpareTime::default(), virtual_time());
            let (reads, is_away) = (Cell::new(0), Cell::new(true));
            let activity = || short_of_time(reads.get(), false);
            let mut slip = pin!(spare.turn(activity, || is_away.get(), &env));
            let mut begins = || {
                (0..10).any(|_| {
                    pass(limits::UNREAD_USUAL);
                    slip.as_mut().now_or_never().is_some()
                })
            };
            assert!(!begins());
            reads.set(reads_later);
            is_away.set(is_away_later);
            assert!(begins());
        }
    }

    #[test]
    fn a_cancelled_slip_leaves_the_queue() {
        let (spare, second) = (SpareTime::default(), Duration::from_secs(1));
        let (env, pass) = virtual_time();
        let slips = [(); 2].map(|()| {
            let slip = spare.turn(|| short_of_time(0, true), || false, &env);
            let mut slip = slip.boxed();
            assert!((&mut slip).now_or_never().is_none());
            pass(second);
            slip
        });
        for (mut slip, waited) in slips.into_iter().zip([3, 2]) {
            assert!((&mut slip).now_or_never().is_none());
            assert_eq!(spare.longest_wait(3 * second), waited * second);
        }
        assert_eq!(spare.longest_wait(3 * second), Duration::ZERO);
    }
}
