//! A lock that groups of callers get in turn, however many callers each group has.

use std::hash::{BuildHasher as _, Hash, RandomState};

use tokio::sync::{Mutex, MutexGuard};

/// Groups are spread over so many lines. Those that share one take turns as one.
const LINES: usize = 1024;

/// A lock that is granted round-robin among groups of callers. Tokio's locks are granted in the order in which they were requested.
pub(crate) struct FairLock<T> {
    /// Only the first caller of a line waits for `value`.
    lines: Vec<Mutex<()>>,
    hasher: RandomState,
    value: Mutex<T>,
}

impl<T: Default> Default for FairLock<T> {
    fn default() -> Self {
        FairLock {
            lines: (0..LINES).map(|_| Mutex::default()).collect(),
            hasher: RandomState::new(),
            value: Mutex::default(),
        }
    }
}

impl<T> FairLock<T> {
    /// Waits for the turn of a caller of this group.
    pub(crate) async fn lock(&self, group: impl Hash) -> MutexGuard<'_, T> {
        let line = &self.lines[self.line_of(group)];
        let _first_in_line = line.lock().await;
        self.value.lock().await
    }

    fn line_of(&self, group: impl Hash) -> usize {
        (self.hasher.hash_one(group) % LINES as u64) as usize
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use std::iter;

    use futures_util::future::join_all;

    use super::*;

    #[tokio::test]
    async fn a_large_group_delays_another_by_two_callers() {
        let lock = FairLock::<Vec<u32>>::default();
        let other = (1..).find(|other: &u32| lock.line_of(other) != lock.line_of(0_u32));
        let callers = iter::repeat_n(0, 20).chain(other).map(async |group| {
            let mut served = lock.lock(group).await;
            tokio::task::yield_now().await;
            served.push(group);
        });
        join_all(callers).await;
        assert_eq!(lock.lock(0).await.get(2).copied(), other);
    }
}
