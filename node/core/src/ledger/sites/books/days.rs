//! The local days of a product, which several programs may sell in several time zones.

use quorate_proto::{
    ids::{ProductId, ProgramId},
    time::LocalDay,
};

use super::BookNotes;
use crate::{error::CoreError, ledger::rows::KnownProgram};

/// How far the first time zone is ahead of UTC, milliseconds.
const FIRST_ZONE_MS: i64 = 14 * 60 * 60 * 1000;

/// The calendar of one product.
pub(crate) struct ProductDays<'p> {
    /// Those whose time zones count.
    programs: Vec<&'p KnownProgram>,
    /// Earlier days were closed by another time zone.
    first_open: Option<LocalDay>,
    /// Set from cluster version 7 on if no other of the programs has had the product.
    pub(crate) sole_program: Option<ProgramId>,
}

impl<'p> ProductDays<'p> {
    /// By those of the programs that sell it, or else by those that have sold it. `notes`: `None` before cluster version 7, under
    /// which a removed program loses its time zone.
    pub(crate) fn of(
        product: ProductId,
        programs: impl IntoIterator<Item = &'p KnownProgram>,
        notes: Option<&BookNotes>,
    ) -> Self {
        let mut programs: Vec<_> = programs
            .into_iter()
            .filter(|it| it.program.has_product(product))
            .collect();
        let sole_program =
            (notes.is_some() && programs.len() == 1).then(|| programs[0].program.id());
        let sells = |it: &&KnownProgram| !it.program.is_removed();
        if notes.is_none() || programs.iter().any(sells) {
            programs.retain(sells);
        }
        Self {
            programs,
            first_open: notes.and_then(|it| it.first_open(product)),
            sole_program,
        }
    }

    /// The earliest day that any of the programs has at this instant. Without a program it is the latest on earth, which has ended
    /// nowhere.
    pub(crate) fn at(&self, at_ms: i64) -> Result<LocalDay, CoreError> {
        let mut earliest = LocalDay::of_utc(at_ms.saturating_add(FIRST_ZONE_MS));
        for known in &self.programs {
            earliest = earliest.min(known.calendar.day(at_ms)?.number);
        }
        Ok(earliest)
    }

    /// The first day that is not closed at the present instant.
    pub(crate) fn open_at(&self, now_ms: i64) -> Result<LocalDay, CoreError> {
        let today = self.at(now_ms)?;
        Ok(self.first_open.map_or(today, |first| first.max(today)))
    }

    pub(super) const fn has_program(&self) -> bool {
        !self.programs.is_empty()
    }
}
