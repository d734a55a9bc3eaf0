//! Counts the people whom checks turn away. A check writes nothing, so the leader sums them up in memory, and proposes the sums.

use std::{collections::BTreeSet, mem};

use quorate_proto::{
    counts::DeniedChecks,
    encoding,
    ids::RingPosition,
    sale::{DenialReason, SaleRequest},
};

use super::decide::Decision;
use crate::{
    error::CoreError,
    ledger::{reports::tallies, rows::KnownProgram},
    limits,
};

/// The denied checks of one shard that are not in its log yet.
#[derive(Debug, Default)]
pub struct CheckCounter {
    counted: DeniedChecks,
    /// The last visits that were counted, so that a repeated check is not. When `recent` is full, it replaces `earlier`.
    recent: BTreeSet<Visit>,
    earlier: BTreeSet<Visit>,
}

/// A person, and a checksum of the program, the site and the day.
type Visit = (RingPosition, u32);

impl CheckCounter {
    /// Rows of the sums that [`Self::take`] would return.
    #[must_use]
    pub fn rows(&self) -> usize {
        self.counted.days.len() + self.counted.shadows.len()
    }

    /// The sums since the last call.
    pub fn take(&mut self) -> DeniedChecks {
        mem::take(&mut self.counted)
    }

    /// Counts a check if it turns the person away. One who may still buy less is not turned away.
    pub(crate) fn count(
        &mut self,
        sale: &SaleRequest,
        known: &KnownProgram,
        decision: &Decision<'_>,
    ) -> Result<(), CoreError> {
        let Err(reason) = decision.result else {
            return Ok(());
        };
        if reason == DenialReason::OverLimit && decision.judged.remaining() > 0 {
            return Ok(());
        }
        let date = known.calendar.day(decision.decided_at_ms)?.date;
        let day = tallies::day_key(date, &sale.site);
        let place = encoding::encode(&(sale.program, sale.site.code, day.date));
        if !self.is_new((sale.citizen.position(), crc32c::crc32c(&place))) {
            return Ok(());
        }
        let DeniedChecks { days, shadows } = &mut self.counted;
        days.entry((sale.program, day)).or_default().add_one(reason);
        tallies::count_shadows(shadows, known, decision)
    }

    fn is_new(&mut self, visit: Visit) -> bool {
        if self.recent.len() >= limits::DENIED_VISITS_REMEMBERED {
            self.earlier = mem::take(&mut self.recent);
        }
        self.recent.insert(visit) && !self.earlier.contains(&visit)
    }
}
