//! The connections of one class that wait to be read.
//!
//! They are read in the order of arrival. One that waits for too long is [deferred](crate::deferral), if its client allows that. If the
//! others fall so far behind that their clients give up, the newest go first: they still wait for an answer, and can be told to stay away.

use std::{collections::VecDeque, sync::Arc, time::Duration};

use parking_lot::Mutex;

use super::Reader;
use crate::limits;

/// Each list has its oldest reader first. All times are monotonic.
#[derive(Default)]
pub(super) struct Queue {
    /// They continue work that has begun.
    ahead: VecDeque<Waiting>,
    deferrable: VecDeque<Waiting>,
    others: VecDeque<Waiting>,
    deferred: VecDeque<Waiting>,
    turns: u64,
    pub(super) weight: f64,
    /// The reads of this class, divided by its weight.
    pub(super) served: f64,
}

pub(super) struct Waiting {
    pub(super) reader: Arc<Mutex<Reader>>,
    /// In reads.
    pub(super) cost: u32,
    pub(super) since: Duration,
}

impl Queue {
    pub(super) fn new(weight: f64) -> Self {
        Self {
            weight,
            ..Self::default()
        }
    }

    /// `reader` is that of `waiting`, which the caller has locked.
    pub(super) fn push(&mut self, waiting: Waiting, reader: &Reader) {
        if reader.reads_ahead > 0 {
            self.ahead.push_back(waiting);
        } else if reader.is_deferrable {
            self.deferrable.push_back(waiting);
        } else {
            self.others.push_back(waiting);
        }
    }

    /// The reader whose turn it is.
    pub(super) fn pop(&mut self, now: Duration) -> Option<Waiting> {
        if let Some(first) = self.ahead.pop_front() {
            return Some(first);
        }
        self.turns += 1;
        let has_turn =
            self.turns.is_multiple_of(limits::TURNS_PER_DEFERRED_READ) || self.oldest().is_none();
        if let Some(deferred) = self
            .deferred
            .pop_front_if(|it| has_turn || now >= it.since + limits::DEFERRAL_MAX)
        {
            return Some(deferred);
        }
        let is_far_behind = now >= self.oldest()? + limits::READ_WAIT_MAX;
        let lists = [&mut self.deferrable, &mut self.others]
            .into_iter()
            .filter(|it| !it.is_empty());
        if is_far_behind {
            lists
                .max_by_key(|it| it.back().map(|it| it.since))?
                .pop_back()
        } else {
            lists.min_by_key(|it| it[0].since)?.pop_front()
        }
    }

    pub(super) fn defer_late(&mut self, now: Duration) {
        while let Some(late) = self
            .deferrable
            .pop_front_if(|it| now >= it.since + limits::READ_WAIT_BEFORE_DEFERRAL)
        {
            late.reader.lock().defer();
            self.deferred.push_back(late);
        }
    }

    /// While the newest go first, the oldest never get a turn.
    pub(super) fn forget_closed(&mut self) {
        while self
            .others
            .pop_front_if(|it| Arc::strong_count(&it.reader) == 1)
            .is_some()
        {}
    }

    pub(super) fn has_readers(&self) -> bool {
        [&self.ahead, &self.deferrable, &self.others, &self.deferred]
            .iter()
            .any(|it| !it.is_empty())
    }

    /// How long the oldest reader has waited. A deferred one counts with its wait until then, so that its class does not look timely.
    pub(super) fn wait(&self, now: Duration) -> Duration {
        let deferred = (self.deferred.front()).map(|_| limits::READ_WAIT_BEFORE_DEFERRAL);
        let others = self.oldest().map(|since| now.saturating_sub(since));
        deferred.max(others).unwrap_or_default()
    }

    /// Since when the oldest reader waits that is neither ahead nor deferred.
    fn oldest(&self) -> Option<Duration> {
        let fronts = self
            .deferrable
            .front()
            .into_iter()
            .chain(self.others.front());
        fronts.map(|it| it.since).min()
    }
}
