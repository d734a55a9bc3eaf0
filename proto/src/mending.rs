//! Sales that only the replicas had which a repair gave up, and how they are recorded again (`docs/internals/adr/0031`).

use minicbor::{Decode, Encode};

use crate::{
    command::CommandBody,
    ids::{CitizenKey, ProgramId},
    pepper::PepperName,
    sale::Sale,
};

/// A sale as a replica that was given up had it last, with its void and its settlement.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct KeptSale {
    /// The holder.
    #[n(0)]
    pub citizen: CitizenKey,
    /// The program.
    #[n(1)]
    pub program: ProgramId,
    /// The pepper of `citizen`; `None` if none was ever replaced. Both sides may have begun the same epoch with different ones.
    #[n(2)]
    pub pepper: Option<PepperName>,
    /// The sale.
    #[n(3)]
    pub sale: Sale,
}

/// What the ledger lacks of a [`KeptSale`].
#[derive(Clone, Debug, PartialEq, Encode, Decode)]
pub enum Mending {
    /// It has all of it, or would have erased it.
    #[n(0)]
    Nothing,
    /// These commands add it, in this order. Each is idempotent.
    #[n(1)]
    Steps(#[n(0)] Vec<CommandBody>),
    /// It cannot be added now; the reason as a sentence that names no holder.
    #[n(2)]
    Blocked(#[n(0)] String),
}

impl KeptSale {
    /// When the sale was recorded, settled or undone, whichever is latest. Unix milliseconds.
    #[must_use]
    pub fn changed_ms(&self) -> i64 {
        let recorded_ms = self.sale.recorded_at_ms;
        self.sale.changes_ms().fold(recorded_ms, i64::max)
    }
}
