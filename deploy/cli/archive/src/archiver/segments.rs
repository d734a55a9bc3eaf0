//! Stores the segments, one after the other, so that their numbers have no holes.

use std::time::Duration;

use super::{Archiver, Inbox, Retry, limits};

/// When a segment is stored although nothing was committed. Times are by the monotonic clock.
#[derive(Default)]
struct Idle {
    since: Duration,
    last_stored: Duration,
}

/// Returns after the first segment that was cut after the signal to end.
pub(super) async fn store_all(archiver: &Archiver, inbox: &Inbox) {
    let env = &archiver.context.env;
    let mut retry = Retry::new("write to the archive", limits::RETRY_PAUSE_MAX);
    let (mut due, mut idle) = (env.monotonic(), Idle::default());
    loop {
        due = (due + limits::SEGMENT_INTERVAL).max(env.monotonic());
        env.sleep(due.saturating_sub(env.monotonic())).await;
        let is_last = archiver.is_ending();
        let (cut, complete_at) = {
            let mut received = inbox.received.lock();
            let is_wanted = idle.is_segment_due(received.has_changes(), due) || is_last;
            let cut = is_wanted.then(|| received.cut()).flatten();
            (cut, received.complete_at())
        };
        if let Some(segment) = cut {
            while let Err(error) = archiver.archive.write_segment(&segment).await {
                archiver.status.count_store_error(&error);
                retry.after(&error, env).await;
            }
            retry.reset();
            archiver.status.note_segment(&segment);
        }
        // Without a segment too: the stored ones have all that was committed until then.
        archiver.status.note_complete(complete_at);
        if is_last {
            return;
        }
    }
}

impl Idle {
    /// The pause is as long as the cluster had been idle before it, so it doubles.
    fn is_segment_due(&mut self, has_changes: bool, now: Duration) -> bool {
        if has_changes {
            self.since = now;
        }
        let pause = self.last_stored.saturating_sub(self.since);
        let is_due = now >= self.last_stored + pause.min(limits::IDLE_SEGMENT_INTERVAL_MAX);
        if is_due {
            self.last_stored = now;
        }
        is_due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_idle_cluster_gets_a_segment_a_minute_and_a_sale_gets_one_at_once() {
        let mut idle = Idle::default();
        let mut is_due = |second: &u64| {
            idle.is_segment_due([0, 222].contains(second), Duration::from_secs(*second))
        };
        let stored: Vec<u64> = (0..230).step_by(3).filter(|it| is_due(it)).collect();
        assert_eq!(stored, [0, 3, 6, 12, 24, 48, 96, 156, 216, 222, 225, 228]);
    }
}
