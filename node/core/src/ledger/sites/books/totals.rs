//! The totals of a stock, with the share of each program.
//!
//! A stock names the program of its last booking. The shares are stored only when that program changes, and everything since then
//! belongs to it. So the sales of a single program write no further row.

use minicbor::{Decode, Encode};
use quorate_proto::{
    books::{Attribution, Movements, Parts},
    encoding::{DecodeError, added},
    ids::{ProductId, ProgramId, SiteKey},
    stock::StockRecord,
    time::LocalDay,
};

use crate::{
    codec::{self, Stored},
    error::CoreError,
    keys,
    ledger::rows,
    state::StateReader,
};

/// The fields of [`Movements`], which is all that cluster version 6 stores, and the shares.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct Totals {
    #[n(0)]
    received: i64,
    #[n(1)]
    adjusted: i64,
    #[n(2)]
    sold: i64,
    #[n(3)]
    returned: i64,
    #[n(4)]
    parts: Parts,
    /// The sales of each program. The program of any others is not known.
    #[cbor(n(5), with = "added", has_nil)]
    shares: Vec<(ProgramId, Movements)>,
}

impl Totals {
    /// Those of all programs together, and the sales of each.
    #[must_use]
    pub const fn new(all: Movements, shares: Vec<(ProgramId, Movements)>) -> Self {
        Self {
            received: all.received,
            adjusted: all.adjusted,
            sold: all.sold,
            returned: all.returned,
            parts: all.parts,
            shares,
        }
    }

    /// The present totals of a stock.
    pub(super) fn of(
        state: &dyn StateReader,
        (site, product): (&SiteKey, &ProductId),
        stock: &StockRecord,
    ) -> Result<Self, CoreError> {
        let mut earlier: Self =
            rows::load(state, &keys::shares(site, product))?.unwrap_or_default();
        let all = Movements::of(stock);
        if let Some(program) = stock.books.and_then(|it| it.program) {
            let share = earlier
                .share(program)
                .plus(&all.since(&earlier.all()).of_sales());
            earlier.shares.retain(|(other, _)| *other != program);
            earlier.shares.push((program, share));
        }
        Ok(Self::new(all, earlier.shares))
    }

    /// The first rows of a range of daily totals.
    pub(super) fn of_days(
        state: &dyn StateReader,
        range: &(Vec<u8>, Vec<u8>),
        max: usize,
    ) -> Result<Vec<(LocalDay, Self)>, CoreError> {
        if range.0 >= range.1 {
            return Ok(Vec::new());
        }
        rows::read(state, range, max, |key, value| {
            let day = keys::day_of_totals(key);
            let day = day.ok_or_else(|| DecodeError::invalid("key", "does not name a day"))?;
            Ok((day, codec::decode(value)?))
        })
    }

    /// Those of all programs together.
    pub(super) const fn all(&self) -> Movements {
        Movements {
            received: self.received,
            adjusted: self.adjusted,
            sold: self.sold,
            returned: self.returned,
            parts: self.parts,
        }
    }

    /// What these totals have beyond earlier ones.
    pub(super) fn since(&self, earlier: &Self) -> Self {
        let shares = self
            .shares
            .iter()
            .map(|(program, share)| (*program, share.since(&earlier.share(*program))));
        Self::new(self.all().since(&earlier.all()), shares.collect())
    }

    /// Leaves out what is known to belong to other programs than the `wanted` one; with `None`, nothing.
    pub(super) fn of_program(&self, wanted: Option<ProgramId>) -> (Movements, Attribution) {
        let (mut moved, mut attribution) = (self.all(), Attribution::default());
        let is_wanted = |program: ProgramId| wanted.is_none_or(|it| it == program);
        for (program, share) in &self.shares {
            if is_wanted(*program) {
                attribution.known = attribution.known.saturating_add(share.handed_over());
            } else {
                attribution.others = attribution.others.saturating_add(share.handed_over());
                moved = moved.since(share);
            }
        }
        let sales = Some(moved.of_sales()).filter(|it| *it != Movements::default());
        let sole = self
            .shares
            .iter()
            .find(|(program, share)| is_wanted(*program) && Some(*share) == sales);
        attribution.program = sole.map(|(program, _)| *program);
        (moved, attribution)
    }

    fn share(&self, program: ProgramId) -> Movements {
        let found = self.shares.iter().find(|(other, _)| *other == program);
        found.map(|(_, share)| *share).unwrap_or_default()
    }
}

impl Stored for Totals {
    const NAME: &'static str = "totals of a stock";
}
