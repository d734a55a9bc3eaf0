//! The time by which a shard erases, and how far it has come (`docs/internals/adr/0030`).
//!
//! Erasing cannot be undone, so it does not follow the shard's clock. It follows the **trusted time**, which advances only as
//! fast as leaders measure time passing, and never passes their clocks. A clock that is further ahead, because it is wrong or
//! because the cluster was down, is trusted once the shard has run with it for [`limits::CLOCK_PROBATION_MS`].

use minicbor::{Decode, Encode, bytes::ByteVec};
use quorate_proto::audit::Seal;

use crate::limits;

/// The state of erasure in one shard. A backup does not have it, so a restored shard trusts no time at first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct Erasure {
    /// It is certainly this late, Unix milliseconds; close to 0 until the first probation has ended.
    #[n(0)]
    pub trusted_ms: i64,
    /// The clock when the current probation began, and the time that has passed since. Unix milliseconds.
    #[n(1)]
    pub on_probation_ms: i64,
    /// Milliseconds until the probation ends, and the next one begins.
    #[n(2)]
    pub probation_left_ms: i64,
    /// When the last sweep began, Unix milliseconds.
    #[n(3)]
    pub sweep_began_ms: i64,
    /// Set while a sweep is under way: the last key that was examined.
    #[n(4)]
    pub sweeping_after: Option<ByteVec>,
    /// The entries of the audit log that name no person any more.
    #[n(5)]
    pub audit: Seal,
}

impl Erasure {
    /// Notes that a leader has measured `elapsed_ms`, and that its clock now shows `clock_ms`. Begins a sweep if one is due.
    pub(crate) fn advance(&mut self, elapsed_ms: i64, clock_ms: i64) {
        self.trusted_ms = clock_ms.min(self.trusted_ms + elapsed_ms);
        self.on_probation_ms = clock_ms.min(self.on_probation_ms + elapsed_ms);
        self.probation_left_ms -= elapsed_ms;
        if self.probation_left_ms <= 0 {
            self.trusted_ms = self.trusted_ms.max(self.on_probation_ms);
            self.on_probation_ms = clock_ms;
            self.probation_left_ms = limits::CLOCK_PROBATION_MS;
        }
        // The clock may have been set back since.
        let is_due = (clock_ms - self.sweep_began_ms).abs() >= limits::SWEEP_PERIOD_MS;
        if is_due && self.sweeping_after.is_none() {
            self.begin_sweep(clock_ms);
        }
    }

    /// Begins a sweep at the first row, also if one is under way.
    pub(super) fn begin_sweep(&mut self, clock_ms: i64) {
        self.sweep_began_ms = clock_ms;
        self.sweeping_after = Some(Vec::new().into());
    }
}
