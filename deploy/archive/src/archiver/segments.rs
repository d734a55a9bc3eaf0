//! Stores the segments, one after the other, so that their numbers have no holes.

use super::{Archiver, Inbox, Retry, limits};

/// Returns after the first segment that was cut after the signal to end.
pub(super) async fn store_all(archiver: &Archiver, inbox: &Inbox) {
    let env = &archiver.context.env;
    let mut retry = Retry::new("write to the archive", limits::RETRY_PAUSE_MAX);
    let mut due = env.monotonic();
    loop {
        due = (due + limits::SEGMENT_INTERVAL).max(env.monotonic());
        env.sleep(due.saturating_sub(env.monotonic())).await;
        let is_last = archiver.is_ending();
        let cut = inbox.received().cut();
        if let Some((segment, complete_at)) = cut {
            while let Err(error) = archiver.archive.write_segment(&segment).await {
                archiver.status.count_store_error();
                retry.after(&error, env).await;
            }
            retry.reset();
            archiver.status.note_segment(&segment, complete_at);
        }
        if is_last {
            return;
        }
    }
}
