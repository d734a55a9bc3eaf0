//! Oversight of the help desk: what each operator does in a day, and how much they may do.

use std::collections::BTreeMap;

use minicbor::{Decode, Encode};

use crate::{
    ids::{ProductId, ProgramId},
    time::LocalDay,
};

/// The daily budgets of each operator. `Default` has none, and replicas store it as no value, so [`Self::STANDARD`] then applies.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct DeskGuards {
    /// Grants in a day; `None`: any number.
    #[n(0)]
    pub grants: Option<u32>,
    /// The same for holders whose row is added or changed.
    #[n(1)]
    pub rows: Option<u32>,
    /// The same for cards.
    #[n(2)]
    pub cards: Option<u32>,
    /// The same for holds that are released.
    #[n(3)]
    pub releases: Option<u32>,
    /// The same for holders who are looked up.
    #[n(4)]
    pub lookups: Option<u32>,
    /// Gateways always set it, so that guards without any budget differ from `Default`. It switches nothing: see [`DeskAction::is_reserved`].
    #[n(5)]
    pub registrars_only: bool,
    /// Sales that are corrected in a day; `None`: any number.
    #[n(6)]
    pub corrections: Option<u32>,
}

/// A kind of work that is counted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
#[cbor(index_only)]
pub enum DeskAction {
    /// A holder is given more than the ration.
    #[n(0)]
    Grant,
    /// A holder who had no row of the register gets one, or one who was ended gets a ration again.
    #[n(1)]
    NewRow,
    /// The row of a holder is corrected.
    #[n(2)]
    ChangedRow,
    /// A card is issued or replaced for one holder.
    #[n(3)]
    Card,
    /// A card is issued in a print run.
    #[n(4)]
    PrintedCard,
    /// A hold is released.
    #[n(5)]
    Release,
    /// The row or the sales of a holder are read.
    #[n(6)]
    Lookup,
    /// A sale is undone or settled, or a large paper sale is decided.
    #[n(7)]
    Correction,
}

/// Counts what an operator is about to do, unless that exceeds their budget. Idempotent within a day.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct CountDeskWork {
    /// The name that the audit log has.
    #[n(0)]
    pub operator: String,
    /// The kind of work.
    #[n(1)]
    pub action: DeskAction,
    /// Usually 1. A print run has more, and the release of a holder who is not on hold has 0.
    #[n(2)]
    pub count: u32,
    /// The steps of a grant.
    #[n(3)]
    pub granted: Vec<(ProductId, u32)>,
    /// A hash that is the same for each attempt of this operator at this work.
    #[n(4)]
    pub fingerprint: u64,
    /// The operator's budget for this kind of work; `None`: there is no limit.
    #[n(5)]
    pub budget: Option<u32>,
    /// The program in whose time zone days are counted.
    #[n(6)]
    pub calendar: ProgramId,
    /// Takes the count back, because the ledger has refused the work.
    #[n(7)]
    pub is_withdrawn: bool,
}

/// The result of [`CountDeskWork`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum DeskOutcome {
    /// The operator may go on.
    #[n(0)]
    Allowed,
    /// The budget is used up.
    #[n(1)]
    OverBudget,
}

/// What one operator or portal has done on one day. It names no holder.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct DeskDay {
    /// In the time zone of the default program; for a portal, in that of the program it has served.
    #[n(0)]
    pub day: LocalDay,
    /// The name that the audit log has.
    #[n(1)]
    pub operator: String,
    /// How often each kind of work was done.
    #[n(2)]
    pub counts: BTreeMap<DeskAction, u64>,
    /// The steps of all grants.
    #[n(3)]
    pub granted: BTreeMap<ProductId, u64>,
    /// Calls that a guard has stopped.
    #[n(4)]
    pub refused: u64,
}

impl DeskDay {
    /// A day on which nothing is counted yet.
    #[must_use]
    pub fn new(day: LocalDay, operator: &str) -> Self {
        Self {
            day,
            operator: operator.to_owned(),
            counts: BTreeMap::new(),
            granted: BTreeMap::new(),
            refused: 0,
        }
    }
}

impl DeskGuards {
    /// The guards of a cluster that has stored none. Only gateways apply them: a replica finds the budget in each [`CountDeskWork`].
    pub const STANDARD: Self = Self {
        grants: Some(5),
        rows: Some(20),
        cards: Some(20),
        releases: Some(10),
        lookups: Some(300),
        registrars_only: true,
        corrections: Some(20),
    };

    /// The daily budget for a kind of work. Print runs have none: only registrars make them, for whole populations.
    #[must_use]
    pub const fn budget(&self, action: DeskAction) -> Option<u32> {
        match action {
            DeskAction::Grant => self.grants,
            DeskAction::NewRow | DeskAction::ChangedRow => self.rows,
            DeskAction::Card => self.cards,
            DeskAction::PrintedCard => None,
            DeskAction::Release => self.releases,
            DeskAction::Lookup => self.lookups,
            DeskAction::Correction => self.corrections,
        }
    }
}

impl DeskAction {
    /// Whether only registrars may do this.
    #[must_use]
    pub const fn is_reserved(self) -> bool {
        matches!(self, Self::NewRow | Self::Release)
    }

    /// Names its budget, which new and changed rows share.
    #[must_use]
    pub const fn budget_name(self) -> &'static str {
        match self {
            Self::Grant => "grants",
            Self::NewRow | Self::ChangedRow => "rows",
            Self::Card => "cards",
            Self::PrintedCard => "printed cards",
            Self::Release => "releases",
            Self::Lookup => "lookups",
            Self::Correction => "corrections",
        }
    }
}
