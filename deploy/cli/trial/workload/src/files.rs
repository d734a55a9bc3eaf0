//! Chooses the files that are imported into the register, and which of them are undone.
//!
//! Invariant: a late attempt changes nothing, so all attempts count as one operation. For that, only one import or undo is under way
//! at a time, and no file names a holder whose last import was undone: a row remembers only its last import.

use std::collections::BTreeSet;

use quorate_proto::{ids::RequestId, limits::DAY_MS};

use crate::{Kind, Menu, Request, history::Call, prng::Prng};

/// Files are dated after the rows of an enrolment, and before any slip or correction: from this day of 1970 on, for 18 years.
const FIRST_DAY: u64 = 10;
const DATE_BLOCKS: u64 = 100;
/// This many files in a row have different dates.
const DAYS_PER_BLOCK: u64 = 64;

/// The state of the imports of one run.
#[derive(Default)]
pub(crate) struct Files {
    count: u64,
    /// No import begins before this time, Unix milliseconds.
    next_ms: i64,
    /// Whether an import or an undo has no final reply yet.
    pub(crate) is_busy: bool,
    /// The last import and its holders, if it is to be undone.
    to_undo: Option<(RequestId, BTreeSet<u64>)>,
    undone: BTreeSet<u64>,
}

impl Files {
    /// The undo of the last import, or a file with rows of these holders. `None`: neither is due.
    pub(crate) fn next(
        &mut self,
        request: RequestId,
        mut holders: BTreeSet<u64>,
        now_ms: i64,
        menu: &Menu,
        prng: &mut Prng,
    ) -> Option<(Kind, Vec<Request>)> {
        if self.is_busy || menu.classes.is_empty() {
            return None;
        }
        if let Some((import, holders)) = self.to_undo.take() {
            self.undone.extend(&holders);
            return Some((
                Kind::Undo,
                self.begin(holders, || Call::Undo { request, import }),
            ));
        }
        holders.retain(|it| !self.undone.contains(it));
        if now_ms < self.next_ms || holders.is_empty() {
            return None;
        }
        // The first one is undone, so that even a short run has an undo.
        if self.count == 0 || prng.one_in(3) {
            self.to_undo = Some((request, holders.clone()));
        }
        // Files arrive in any order of their dates.
        let day =
            FIRST_DAY + prng.below(DATE_BLOCKS) * DAYS_PER_BLOCK + self.count % DAYS_PER_BLOCK;
        let dated_ms = day.cast_signed() * DAY_MS;
        self.count += 1;
        self.next_ms = now_ms + menu.import_interval_ms;
        let row = || Call::Import {
            request,
            row: menu.row(prng),
            dated_ms,
        };
        Some((Kind::Import, self.begin(holders, row)))
    }

    fn begin(&mut self, holders: BTreeSet<u64>, mut call: impl FnMut() -> Call) -> Vec<Request> {
        self.is_busy = true;
        let request = |holder| Request {
            site: None,
            holder,
            call: call(),
        };
        holders.into_iter().map(request).collect()
    }
}
