//! Shares a journal between the tasks of a program, and between programs.

use std::{
    future::poll_fn,
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use parking_lot::{Mutex, MutexGuard};

use super::{Journal, JournalError};

/// A journal that selling and uploading share.
#[derive(Clone)]
pub struct SharedJournal {
    journal: Arc<Mutex<Journal>>,
    /// Whether this program has ever let others open the file.
    is_shared: Arc<AtomicBool>,
}

impl SharedJournal {
    /// Shares a journal.
    #[must_use]
    pub fn new(journal: Journal) -> Self {
        Self {
            journal: Arc::new(Mutex::new(journal)),
            is_shared: Arc::default(),
        }
    }

    /// Do not hold the lock across an `await`.
    pub fn lock(&self) -> MutexGuard<'_, Journal> {
        let mut journal = self.journal.lock();
        if !journal.broken
            && let Err(error) = journal.reclaim()
        {
            tracing::error!(%error, "nothing more is written to the journal");
            journal.broken = true;
        }
        journal
    }

    /// Runs `work`, and lets other programs open the journal whenever that waits, for example for a gateway. The next
    /// [`lock`](Self::lock) takes the file back, and reads what they have written. They must not keep it open for long.
    pub async fn released_while_waiting<T>(&self, work: impl Future<Output = T>) -> T {
        // Relaxed: the flag orders no other memory access.
        self.is_shared.store(true, Ordering::Relaxed);
        self.released_if_shared(work).await
    }

    /// The same for a background task, which keeps the file only if the rest of the program does.
    pub(crate) async fn released_if_shared<T>(&self, work: impl Future<Output = T>) -> T {
        let mut work = pin!(work);
        let polled = poll_fn(|context| {
            let progress = work.as_mut().poll(context);
            if progress.is_pending() && self.is_shared.load(Ordering::Relaxed) {
                self.journal.lock().file.release();
            }
            progress
        });
        polled.await
    }
}

impl Journal {
    fn reclaim(&mut self) -> Result<(), JournalError> {
        if self.file.reclaim().map_err(JournalError::Read)? {
            let history = self.slips.history();
            self.load()?;
            self.generation += u64::from(self.slips.history() != history);
        }
        Ok(())
    }
}
