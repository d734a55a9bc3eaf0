//! A walk over all rows of a register, a page at a time in the order of the ring. From cluster version 6 on.
//!
//! A page begins at a ring position and not in a shard, so a split between two pages neither skips nor repeats a row.

use minicbor::{Decode, Encode};

use super::{import::Stamp, update::SchemeTag};
use crate::{
    encoding::added,
    ids::{ClassId, ProgramId, RequestId, RingPosition, SiteCode},
    limits::UNDO_SLIPS_LISTED_MAX,
};

/// One page. As a query it counts the rows that the command would change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Scan {
    /// Whose register.
    #[n(0)]
    pub program: ProgramId,
    /// The first position of the page.
    #[n(1)]
    pub from: RingPosition,
    /// What is done to each row.
    #[n(2)]
    pub job: Job,
}

/// What a [`Scan`] does. Every job is idempotent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub enum Job {
    /// Counts all rows.
    #[n(0)]
    Count,
    /// Ends the rations of the holders that this import has not named, unless their rows are newer or of another ID scheme, or
    /// no file has listed them.
    #[n(1)]
    EndLacking(#[n(0)] Stamp),
    /// Gives the rows that this import has written their earlier values and dates, unless they were written again.
    #[n(2)]
    Undo(#[n(0)] Stamp),
}

/// The rows of a page that a job is about. A command also counts those that an earlier attempt has changed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct Scanned {
    /// Where the next page begins; `None`: the ring ends here.
    #[n(0)]
    pub next: Option<RingPosition>,
    /// The rows under the current pepper.
    #[n(1)]
    pub classes: Vec<ClassCount>,
    /// Rows that an undo leaves, because they were written again.
    #[n(2)]
    pub superseded: u64,
    /// All rows under the previous pepper. Nothing links them to their copies.
    #[n(3)]
    pub frozen: u64,
    /// Those of them that the job is about.
    #[n(4)]
    pub frozen_found: u64,
    /// All rows that were copied from the previous pepper.
    #[n(5)]
    pub copied: u64,
    /// Only in the count of an undo: the first slips that were flagged since the import changed their holders.
    #[cbor(n(6), with = "added", has_nil)]
    pub slips: Vec<FlaggedSlip>,
}

/// A slip that was judged by the row of an import, and is reported as irregular or over the ration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct FlaggedSlip {
    /// Where it was sold.
    #[n(0)]
    pub site: SiteCode,
    /// Names it in the reports.
    #[n(1)]
    pub request_id: RequestId,
    /// Unix milliseconds.
    #[n(2)]
    pub sold_at_ms: i64,
}

/// Rows of one ID scheme with the same class today, before and after a job.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct ClassCount {
    /// Before.
    #[n(0)]
    pub class: ClassId,
    /// After.
    #[n(1)]
    pub becomes: ClassId,
    /// Their number.
    #[n(2)]
    pub holders: u64,
    /// The sum of their households.
    #[n(3)]
    pub members: u64,
    /// Those that are on hold.
    #[n(4)]
    pub held: u64,
    /// Those whose first day is still to come.
    #[n(5)]
    pub not_begun: u64,
    /// `None`: the rows do not know their scheme.
    #[n(6)]
    pub scheme: Option<SchemeTag>,
}

impl Scanned {
    /// Adds the counts of the next page.
    pub fn add(&mut self, page: Self) {
        self.next = page.next;
        page.classes.into_iter().for_each(|it| self.count(it));
        self.superseded += page.superseded;
        self.frozen += page.frozen;
        self.frozen_found += page.frozen_found;
        self.copied += page.copied;
        self.slips.extend(page.slips);
        self.slips.truncate(UNDO_SLIPS_LISTED_MAX);
    }

    /// Adds rows to their classes.
    pub fn count(&mut self, rows: ClassCount) {
        let is_same = |it: &&mut ClassCount| {
            (it.class, it.becomes, it.scheme) == (rows.class, rows.becomes, rows.scheme)
        };
        let Some(sum) = self.classes.iter_mut().find(is_same) else {
            return self.classes.push(rows);
        };
        sum.holders += rows.holders;
        sum.members += rows.members;
        sum.held += rows.held;
        sum.not_begun += rows.not_begun;
    }

    /// The rows in all classes.
    #[must_use]
    pub fn holders(&self) -> u64 {
        self.classes.iter().map(|it| it.holders).sum()
    }
}
