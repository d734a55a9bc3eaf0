//! The sites as the public sees them: the newest [`SiteIndex`], the edits that it lacks, and the changes to publish.
//!
//! An *edit* adds, removes or closes a site, or gives it another profile. It needs a new index, which takes seconds in a large
//! country. Invariant: a change is published only as the index shows it. A client that reads the list and then follows the changes
//! therefore misses nothing, however long an index takes.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem::take,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use parking_lot::{Mutex, RwLock};
use quorate_proto::ids::SiteCode;
use tokio::sync::Notify;

use super::{index::SiteIndex, site::Site};
use crate::limits;

/// Each site once; `None`: it was removed or closed.
pub(crate) type Changes = BTreeMap<SiteCode, Option<Arc<Site>>>;

/// The index of the open sites, and what has changed. No lock is held for more than [`limits::DELTA_BATCH_MAX`] sites.
#[derive(Default)]
pub struct Listing {
    index: RwLock<Arc<SiteIndex>>,
    /// Those that no build of an index has taken yet.
    edits: Mutex<Changes>,
    /// Counted since the start, as is the next field. It changes only while `edits` is locked.
    edits_made: AtomicU64,
    edits_listed: AtomicU64,
    was_edited: Notify,
    unpublished: Mutex<Unpublished>,
    has_changed: Notify,
}

#[derive(Default)]
struct Unpublished {
    sites: BTreeSet<SiteCode>,
    /// More than [`limits::DELTA_BATCH_MAX`] have changed, and `sites` lacks some.
    is_overflowed: bool,
}

impl Listing {
    pub(super) fn index(&self) -> Arc<SiteIndex> {
        self.index.read().clone()
    }

    /// Waits until the index lacks an edit.
    pub async fn outdated(&self) {
        while !self.is_outdated() {
            self.was_edited.notified().await;
        }
    }

    /// Whether the index lacks an edit.
    pub fn is_outdated(&self) -> bool {
        !self.has_edits(self.edits_made())
    }

    /// Builds an index with all edits so far. It must not run on a worker, and not twice at the same time.
    pub fn rebuild_index(&self) {
        let (edits, made) = {
            let mut edits = self.edits.lock();
            (take(&mut *edits), self.edits_made())
        };
        // Kept until the end, so that it is not freed under the lock.
        let before = self.index();
        let next = Arc::new(before.next(&edits));
        *self.index.write() = next;
        self.edits_listed.store(made, Ordering::Release);
        self.add_changes(edits.keys().copied());
    }

    /// Waits for a change after the last call.
    pub async fn changed(&self) {
        self.has_changed.notified().await;
    }

    /// The changes since the last call; `None`: there are too many to publish.
    pub fn take_changes(&self) -> Option<Changes> {
        let unpublished = take(&mut *self.unpublished.lock());
        let index = self.index();
        let changes = unpublished.sites.into_iter();
        let changes = changes.map(|code| (code, index.find(&code).cloned()));
        (!unpublished.is_overflowed).then(|| changes.collect())
    }

    /// The number of edits so far.
    pub(super) fn edits_made(&self) -> u64 {
        self.edits_made.load(Ordering::Acquire)
    }

    /// Whether the index has the first `count` edits.
    pub(super) fn has_edits(&self, count: u64) -> bool {
        self.edits_listed.load(Ordering::Acquire) >= count
    }

    /// `None`: the site was removed or closed.
    pub(super) fn add_edit(&self, code: SiteCode, site: Option<Arc<Site>>) {
        let mut edits = self.edits.lock();
        edits.insert(code, site);
        self.edits_made.fetch_add(1, Ordering::AcqRel);
        self.was_edited.notify_one();
    }

    /// Notes that the index shows something else for these sites than before.
    pub(super) fn add_changes(&self, codes: impl IntoIterator<Item = SiteCode>) {
        let mut unpublished = self.unpublished.lock();
        for code in codes {
            if unpublished.sites.len() >= limits::DELTA_BATCH_MAX
                && !unpublished.sites.contains(&code)
            {
                unpublished.is_overflowed = true;
                break;
            }
            unpublished.sites.insert(code);
        }
        self.has_changed.notify_one();
    }
}
