//! Uploads a batch of what waits after an online answer, in a task of its own, so that no customer waits for it.
//!
//! Invariant: a point of sale runs at most one such task, and none while a gateway has paused uploads.

use std::sync::Arc;

use parking_lot::Mutex;
use quorate_link::TaskHandle;

use super::PointOfSale;
use crate::{
    hand_in::{HandInReport, Round},
    limits,
    online::Online,
};

/// The task of one batch. Dropping this ends it, and the unanswered slips go on waiting.
pub(super) struct Upload {
    task: TaskHandle,
    /// The task holds the only other reference.
    report: Arc<Mutex<Option<HandInReport>>>,
}

impl<O: Online> PointOfSale<O> {
    /// Waits for the upload that the last online answer has started, and returns its report. `None`: none was started, or its report
    /// was returned before. Call this or [`PointOfSale::hand_in`] before your program ends. Cancelling the call cancels the upload.
    pub async fn finish_upload(&self) -> Option<HandInReport> {
        let mut upload = self.upload.lock().take()?;
        upload.task.finished().await;
        upload.report.lock().take()
    }

    pub(super) fn start_upload(&self) {
        let mut upload = self.upload.lock();
        if upload.as_ref().is_some_and(Upload::is_running) || !self.online.upload_delay().is_zero()
        {
            return;
        }
        let sales = self.journal.lock().slips().next_batch(self.env.unix_ms());
        if sales.is_empty() {
            return;
        }
        let (online, journal, env) = (self.online.clone(), self.journal.clone(), self.env.clone());
        let patience = self.on_this_line(limits::ONLINE_PATIENCE);
        let report = Arc::new(Mutex::new(None));
        let result = report.clone();
        let task = self.env.spawn("upload of slips", async move {
            let round = Round {
                online: &*online,
                journal: &journal,
                env: &env,
                only: Some(&sales),
                patience,
            };
            let report = journal.released_if_shared(round.run(|| {})).await;
            if let Some(error) = &report.stopped_by {
                tracing::info!(%error, "the rest is uploaded after the next sale");
            }
            *result.lock() = Some(report);
        });
        *upload = Some(Upload { task, report });
    }
}

impl Upload {
    fn is_running(&self) -> bool {
        Arc::strong_count(&self.report) > 1
    }
}

impl Drop for Upload {
    fn drop(&mut self) {
        self.task.abort();
    }
}
