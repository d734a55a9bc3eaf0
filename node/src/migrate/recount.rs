//! Checks a converted shard: its rows are read back as a node reads them, and must add up to the old ones.

use quorate_core::{StateReader, checkpoint};
use quorate_proto::ids::ShardId;

/// What the rows of some shards hold.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Counts {
    /// Citizen records: one for each person and program.
    pub citizens: u64,
    /// Sales and slips in these records, with those that were undone.
    pub sales: u64,
    /// Their units.
    pub units: u64,
    /// Units of sales that were undone, also of those that have left the records.
    pub units_voided: u64,
    /// Sites.
    pub sites: u64,
    /// The stock of all sites and products.
    pub units_on_hand: i64,
    /// Rows in the outbox.
    pub outbox_rows: u64,
}

impl Counts {
    pub(super) fn add(&mut self, more: &Self) {
        self.citizens += more.citizens;
        self.sales += more.sales;
        self.units += more.units;
        self.units_voided += more.units_voided;
        self.sites += more.sites;
        self.units_on_hand += more.units_on_hand;
        self.outbox_rows += more.outbox_rows;
    }
}

/// Reads every row of a new shard. The error says what differs from the `old` counts, or from the running totals that the shard
/// has kept since it was created.
pub(super) fn check(state: &dyn StateReader, shard: ShardId, old: &Counts) -> Result<(), String> {
    let (summary, audit) =
        checkpoint::summarize(state, shard).map_err(|error| error.to_string())?;
    let new = Counts {
        citizens: summary.records.citizens,
        sales: summary.records.grants,
        units: summary.records.units,
        units_voided: audit.sold.values().map(|units| units.voided).sum(),
        sites: summary.records.sites,
        units_on_hand: audit.stock.iter().map(|it| it.stock.on_hand()).sum(),
        outbox_rows: audit.rows.len() as u64,
    };
    let mut differences = summary.contradictions();
    if new != *old {
        differences.push(format!("the old rows have {old:?}, the new ones {new:?}"));
    }
    if differences.is_empty() {
        Ok(())
    } else {
        Err(differences.join("; "))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use quorate_core::ledger::ShardMeta;
    use quorate_core::{codec, keys};

    use super::*;

    #[test]
    fn a_missing_row_is_found() {
        let empty = BTreeMap::new();
        assert_eq!(check(&empty, ShardId(1), &Counts::default()), Ok(()));
        let with_site = Counts {
            sites: 1,
            ..Counts::default()
        };
        assert!(check(&empty, ShardId(1), &with_site).is_err());
    }

    #[test]
    fn a_sale_that_was_not_even_read_is_found() {
        let mut facts = ShardMeta::default();
        facts.totals.grants = 1;
        let state = BTreeMap::from([(keys::facts(ShardId(1)), codec::encode(&facts))]);
        let found = check(&state, ShardId(1), &Counts::default());
        assert!(found.is_err_and(|found| found.contains("in the records: 1 is not 0")));
    }
}
