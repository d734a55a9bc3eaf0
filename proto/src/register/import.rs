//! Numbered imports of files (`docs/internals/adr/0036-a-row-remembers-its-last-import.md`). From cluster version 6 on.
//!
//! The shard of the audit log keeps one [`Import`] for each, and the cluster's [`Guards`]. Each row that an import writes remembers
//! the import's [`Stamp`], and what it was before.

use minicbor::{Decode, Encode};

use super::update::{RowEffect, RowUpdate, SchemeTag};
use crate::{
    encoding::field,
    ids::{CitizenKey, ClusterVersion, HistoryId, ProgramId, RingPosition},
    limits,
};

/// Names an import in the rows of holders, and orders it: first by its date, then by its start.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Stamp {
    /// The start of the file's day, Unix milliseconds.
    #[cbor(n(0), decode_with = "field::time_ms")]
    pub dated_ms: i64,
    /// See [`Import::begun_ms`].
    #[cbor(n(1), decode_with = "field::time_ms")]
    pub begun_ms: i64,
    /// See [`Import::scheme`].
    #[n(2)]
    pub scheme: Option<SchemeTag>,
    /// See [`File::ends_unlisted`].
    #[n(3)]
    pub ends_unlisted: Option<bool>,
}

/// Writes rows of an import. As a query it says what that would do.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct ImportRows {
    /// In which program.
    #[n(0)]
    pub program: ProgramId,
    /// Of which import.
    #[n(1)]
    pub stamp: Stamp,
    /// At most [`limits::REGISTER_ROWS_PER_COMMAND_MAX`].
    #[n(2)]
    pub rows: Vec<Row>,
}

/// One row of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Row {
    /// The holder.
    #[n(0)]
    pub citizen: CitizenKey,
    /// From 1. Of two rows of one holder, that of the later line counts, in whichever order they arrive.
    #[n(1)]
    pub line: u64,
    /// Its values.
    #[n(2)]
    pub statement: RowUpdate,
}

/// The result of [`ImportRows`].
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct RowEffects {
    /// One for each row. `None`: the shard cannot decide about this holder now. If a row is sent alone, the refusal says why.
    #[n(0)]
    pub rows: Vec<Option<RowEffect>>,
}

/// What the cluster knows of one import.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Import {
    /// From 1 in each program.
    #[n(0)]
    pub number: u32,
    /// What is imported.
    #[n(1)]
    pub file: File,
    /// Who has begun or proposed it.
    #[n(2)]
    pub operator: String,
    /// The second operator, if one was needed.
    #[n(3)]
    pub approver: Option<String>,
    /// When it began, or was proposed, Unix milliseconds. Unlike a number, a time is not used again after a repair.
    #[n(4)]
    pub begun_ms: i64,
    /// That of the cluster when it began. Under another one, some of its rows may be lost.
    #[n(5)]
    pub history: HistoryId,
    /// How far it is.
    #[n(6)]
    pub state: State,
    /// The batches before this one are written and counted.
    #[n(7)]
    pub batches_done: u32,
    /// Of those batches.
    #[n(8)]
    pub counts: RowCounts,
    /// Holders that were ended because the file lacks them.
    #[n(9)]
    pub lacking: u64,
    /// Rows whose values an undo has restored.
    #[n(10)]
    pub restored: u64,
    /// Rows that it has left, because they were written again.
    #[n(11)]
    pub superseded: u64,
    /// Who has asked for an undo.
    #[n(12)]
    pub undone_by: Option<String>,
    /// The ID scheme of all rows so far. A complete file ends no holder of another. `None`: they have several, or it is not known.
    #[n(13)]
    pub scheme: Option<SchemeTag>,
}

/// A file, as the caller describes it. Only `content` is checked against the rows.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct File {
    /// Without its directory.
    #[cbor(
        n(0),
        decode_with = "field::text::<_, {limits::IMPORT_NAME_BYTES_MAX}>"
    )]
    pub name: String,
    /// Of its bytes.
    #[cbor(n(1), with = "minicbor::bytes")]
    pub sha256: [u8; 32],
    /// The start of its day, Unix milliseconds.
    #[cbor(n(2), decode_with = "field::time_ms")]
    pub dated_ms: i64,
    /// Whether the holders that it lacks are to be ended.
    #[n(3)]
    pub is_complete: bool,
    /// The number of its batches.
    #[n(4)]
    pub batches: u32,
    /// See [`BatchDigest::of_all`](super::BatchDigest::of_all).
    #[cbor(n(5), with = "minicbor::bytes")]
    pub content: [u8; 32],
    /// How it is written and which columns were read, in the caller's own form. From cluster version 9 on.
    #[n(6)]
    pub dialect: Option<String>,
    /// Set if a complete file also ends holders whom no file has listed. Never `Some(false)`. From cluster version 9 on.
    #[n(7)]
    pub ends_unlisted: Option<bool>,
}

/// The stages of an import.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub enum State {
    /// Nothing is written until a second operator brings the same file.
    #[n(0)]
    AwaitsApproval,
    /// Some batches are missing.
    #[n(1)]
    Writing,
    /// All rows of a complete file are written, and nobody is ended yet.
    #[n(2)]
    Written,
    /// The holders that the file lacks are being ended.
    #[n(3)]
    Ending(#[n(0)] Cursor),
    /// Nothing is left to do.
    #[n(4)]
    Done,
    /// Its rows are being restored.
    #[n(5)]
    Undoing(#[n(0)] Cursor),
    /// All of them were.
    #[n(6)]
    Undone,
}

/// Where a [scan](super::scan) continues.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Cursor {
    /// The first position of the next page.
    #[n(0)]
    pub position: RingPosition,
    /// While there are two peppers, the ring is walked twice: a row may be copied from a position that the first walk has yet to
    /// reach, to one that it has passed.
    #[n(1)]
    pub is_second_walk: bool,
}

/// What the rows of a file did.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct RowCounts {
    /// The holder had no row.
    #[n(0)]
    pub added: u64,
    /// The holder has other values, and is not ended.
    #[n(1)]
    pub changed: u64,
    /// The holder has lost their class.
    #[n(2)]
    pub ended: u64,
    /// The row had the same values.
    #[n(3)]
    pub unchanged: u64,
    /// The row is newer.
    #[n(4)]
    pub outdated: u64,
    /// The row was not written.
    #[n(5)]
    pub refused: u64,
}

/// Moves an import on. Sent to the shard that owns [`POSITION`](crate::audit::POSITION). Every step is idempotent.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct AdvanceImport {
    /// Whose register.
    #[n(0)]
    pub program: ProgramId,
    /// Name in the caller's certificate.
    #[n(1)]
    pub operator: String,
    /// That of the cluster now.
    #[n(2)]
    pub history: HistoryId,
    /// The import. For [`Step::Begin`], the one that is approved, or 0.
    #[n(3)]
    pub number: u32,
    /// What has happened, or is wanted.
    #[n(4)]
    pub step: Step,
}

/// See [`AdvanceImport`].
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub enum Step {
    /// Begins, proposes or approves an import. If the last one has the same rows and date, it is continued instead.
    #[n(0)]
    Begin(#[n(0)] File),
    /// A batch is written.
    #[n(1)]
    Wrote {
        /// From 0.
        #[n(0)]
        batch: u32,
        /// What its rows did.
        #[n(1)]
        counts: RowCounts,
        /// The ID scheme of all its rows. From cluster version 7 on.
        #[n(2)]
        scheme: Option<SchemeTag>,
    },
    /// Begins to end the holders that a complete file lacks.
    #[n(2)]
    EndLacking,
    /// Begins or proposes an undo.
    #[n(3)]
    Undo,
    /// Pages of a scan are done.
    #[n(4)]
    Scanned {
        /// The state before them. The step is ignored in any other.
        #[n(0)]
        from: State,
        /// `None`: the scan is over.
        #[n(1)]
        next: Option<Cursor>,
        /// The rows that were changed.
        #[n(2)]
        rows: u64,
        /// See [`Scanned::superseded`](super::scan::Scanned::superseded).
        #[n(3)]
        superseded: u64,
    },
}

/// What a cluster demands of imports. The default demands nothing, as clusters before version 6 do.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct Guards {
    /// Whether imports and undos need a second operator.
    #[n(0)]
    pub approval_required: bool,
    /// Who has asked to lift that. Another operator must ask, too.
    #[n(1)]
    pub lifting_proposed_by: Option<String>,
    /// The command line stops before a file changes the rations of more than this share of the holders; 0: it uses its default.
    #[n(2)]
    pub mass_change_percent: u8,
    /// Whether it stops before it changes stored rows by a date that only the file system knows.
    #[n(3)]
    pub date_required: bool,
}

/// Changes some of the [`Guards`]. Sent to the shard that owns [`POSITION`](crate::audit::POSITION).
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct SetGuards {
    /// Name in the caller's certificate.
    #[n(0)]
    pub operator: String,
    /// `None`: it stays, as do the next two.
    #[n(1)]
    pub approval_required: Option<bool>,
    /// See [`Guards::mass_change_percent`].
    #[n(2)]
    pub mass_change_percent: Option<u8>,
    /// See [`Guards::date_required`].
    #[n(3)]
    pub date_required: Option<bool>,
}

/// Asks for the guards and some imports. Sent to the shard that owns [`POSITION`](crate::audit::POSITION).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct ListImports {
    /// Whose imports; `None`: only the guards are wanted.
    #[n(0)]
    pub program: Option<ProgramId>,
    /// The highest number.
    #[n(1)]
    pub through: u32,
    /// The most imports in the answer.
    #[cbor(n(2), decode_with = "field::page_rows")]
    pub rows_max: u32,
}

/// The answer to [`ListImports`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct Imports {
    /// Those of the cluster.
    #[n(0)]
    pub guards: Guards,
    /// Newest first.
    #[n(1)]
    pub imports: Vec<Import>,
    /// The shard's time, Unix milliseconds. Imports are timed by it, and not by a gateway's clock.
    #[n(2)]
    pub now_ms: i64,
}

impl Stamp {
    /// That of an import which has yet to begin.
    #[must_use]
    pub const fn planned(dated_ms: i64, ends_unlisted: Option<bool>) -> Self {
        Self {
            dated_ms,
            begun_ms: limits::TIME_MS_MAX,
            scheme: None,
            ends_unlisted,
        }
    }
}

impl Import {
    /// What its rows remember.
    #[must_use]
    pub const fn stamp(&self) -> Stamp {
        Stamp {
            dated_ms: self.file.dated_ms,
            begun_ms: self.begun_ms,
            scheme: self.scheme,
            ends_unlisted: self.file.ends_unlisted,
        }
    }

    /// Refuses to write or end rows for it at this instant, Unix milliseconds.
    ///
    /// # Errors
    /// Says why, as a sentence.
    pub fn check_open(&self, history: HistoryId, now_ms: i64) -> Result<(), String> {
        let (number, days) = (self.number, limits::IMPORT_OPEN_DAYS);
        Err(match self.state {
            State::AwaitsApproval => format!("import {number} awaits a second operator"),
            State::Undoing(_) | State::Undone => format!(
                "import {number} was undone; if it was still running then, undo it once more"
            ),
            _ if self.history != history => format!(
                "the cluster was repaired or restored after import {number} began, and may lack some of its rows: import the file again"
            ),
            _ if now_ms - self.begun_ms > days * limits::DAY_MS => {
                format!("import {number} began more than {days} days ago: import the file again")
            }
            _ => return Ok(()),
        })
    }

    /// Refuses an undo for which the rows no longer remember enough. `others` has the imports that have followed it.
    ///
    /// # Errors
    /// Says why, as a sentence.
    pub fn check_undo(
        &self,
        others: &[Self],
        version: ClusterVersion,
        now_ms: i64,
    ) -> Result<(), String> {
        let (number, days) = (self.number, limits::IMPORT_UNDO_DAYS);
        // An older file cannot have written the rows of this one.
        let has_overwritten = |it: &&Self| {
            version < ClusterVersion::SEVENTH
                && it.number > number
                && it.state != State::AwaitsApproval
                && it.file.dated_ms >= self.file.dated_ms
        };
        Err(match (self.state, others.iter().find(has_overwritten)) {
            (State::Undoing(_) | State::Undone, _) => return Ok(()),
            (State::AwaitsApproval, _) => {
                format!("import {number} was never approved, and has changed nothing")
            }
            (_, Some(Self { number: later, .. })) => format!(
                "import {later} has followed import {number}, and rows remember only their last import: import a correct file instead"
            ),
            _ if now_ms - self.begun_ms > days * limits::DAY_MS => {
                format!("an import can be undone for {days} days: import a correct file instead")
            }
            _ => return Ok(()),
        })
    }
}

impl File {
    /// Whether both do the same to a register, whatever their names and formats.
    #[must_use]
    pub fn means_the_same(&self, other: &Self) -> bool {
        (self.content, self.batches) == (other.content, other.batches) && self.has_terms_of(other)
    }

    /// Whether both have the same date, and end the same holders if they have the same rows.
    #[must_use]
    pub fn has_terms_of(&self, other: &Self) -> bool {
        let terms = |it: &Self| (it.dated_ms, it.is_complete, it.ends_unlisted);
        terms(self) == terms(other)
    }
}

impl Cursor {
    /// The start of the first walk.
    pub const START: Self = Self {
        position: RingPosition(0),
        is_second_walk: false,
    };

    /// Where the scan continues after pages that have named this [next](super::scan::Scanned::next) one; `None`: it is over.
    #[must_use]
    pub fn after(self, next: Option<RingPosition>, has_two_peppers: bool) -> Option<Self> {
        let second_walk = (has_two_peppers && !self.is_second_walk).then_some(Self {
            is_second_walk: true,
            ..Self::START
        });
        next.map(|position| Self { position, ..self })
            .or(second_walk)
    }
}

impl RowCounts {
    /// Adds those of another batch.
    pub const fn add(&mut self, other: &Self) {
        self.added = self.added.saturating_add(other.added);
        self.changed = self.changed.saturating_add(other.changed);
        self.ended = self.ended.saturating_add(other.ended);
        self.unchanged = self.unchanged.saturating_add(other.unchanged);
        self.outdated = self.outdated.saturating_add(other.outdated);
        self.refused = self.refused.saturating_add(other.refused);
    }
}
