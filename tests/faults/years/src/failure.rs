//! What the simulation checks, and how it fails.

use std::fmt;

/// One kind of check.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, clap::ValueEnum)]
pub enum Check {
    /// No command fails in apply, no record is set aside, and followers write what the leader writes.
    Apply,
    /// A check or a sale is decided as the model decides it, with the same balances.
    Verdict,
    /// The date of the next possible sale is the first one.
    NextDate,
    /// An answer lists the sales of its window.
    Listing,
    /// A repeated request gets its first answer, and is told what has happened since.
    Repeat,
    /// Slips, voids, settlements and grants are accepted or refused as documented.
    Correction,
    /// A slip's answer has its excess and its irregularity.
    Flag,
    /// The reports list exactly the lines that are beyond the ration or irregular.
    Report,
    /// The daily counts agree with the sales.
    Daily,
    /// A slip that awaits confirmation is listed, and can be decided.
    Awaited,
    /// No file replaces a row of a later date.
    Register,
    /// The stock of every site has fallen by what was handed over.
    Stock,
    /// Statements add up to the stock, and a closed day never changes.
    Statement,
    /// Every column of a program's statement has what has happened under that program.
    Column,
    /// Paying each month by its statement pays for what was handed over.
    Payment,
    /// Statements show what a restore, a repair or a wrong clock has changed or lost.
    Mark,
    /// The report of unsettled sales lists exactly those.
    Unsettled,
    /// The feed has every sale as it was handed over, once, or says that it has a gap.
    Feed,
    /// A verification passes.
    Verify,
    /// Nothing is erased before its time.
    ErasedEarly,
    /// Nothing is kept beyond its time.
    KeptTooLong,
}

/// A check that has failed.
#[derive(Clone, Debug)]
pub struct Failure {
    /// Which one.
    pub check: Check,
    /// What was found, and what was expected.
    pub detail: String,
}

impl Failure {
    pub(crate) fn new(check: Check, detail: impl fmt::Display) -> Self {
        Self {
            check,
            detail: detail.to_string(),
        }
    }

    /// An answer of another kind than its command has.
    pub(crate) fn unexpected(answer: impl fmt::Debug) -> Self {
        Self::new(Check::Apply, format!("unexpected answer: {answer:?}"))
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}: {}", self.check, self.detail)
    }
}

/// The result of a step.
pub(crate) type Checked<T = ()> = Result<T, Failure>;
