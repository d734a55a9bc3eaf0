//! Stores a citizen record that the ledger did not write, and that may therefore hold any number of sales.

use std::collections::BTreeMap;

use quorate_proto::{ids::RequestId, program::Program};

use super::older_sales;
use crate::{
    codec,
    error::CoreError,
    ledger::{
        holder::record::{CitizenRecord, OlderSales},
        rows::KnownProgram,
    },
    limits,
    state::Overlay,
};

/// The keys and values that hold `record`, whose own key is `key`. Its oldest sales get rows of their own if it has too many.
///
/// # Errors
/// The time of a sale is outside the calendar.
pub fn citizen_rows(
    key: Vec<u8>,
    mut record: CitizenRecord,
    program: &Program,
) -> Result<BTreeMap<Vec<u8>, Vec<u8>>, CoreError> {
    let empty = BTreeMap::new();
    let mut rows = Overlay::new(&empty);
    let mut excess = record.sales.len().saturating_sub(limits::SALES_KEPT_MAX);
    if excess > 0 {
        let known = KnownProgram::new(program.clone());
        let mut uses = BTreeMap::<RequestId, usize>::new();
        for sale in &record.sales {
            *uses.entry(sale.request_id).or_default() += 1;
        }
        let mut moved = OlderSales::default();
        for sale in std::mem::take(&mut record.sales) {
            // A row is named by its request id. One that was used again after the retention time names no single sale.
            if excess > 0 && uses[&sale.request_id] == 1 {
                older_sales::store(&mut rows, &key, &mut moved, &sale, &known)?;
                excess -= 1;
            } else {
                record.sales.push(sale);
            }
        }
        record.older = Some(moved);
    }
    rows.put(key, codec::encode(&record));
    let rows = rows.into_writes().into_iter();
    Ok(rows
        .filter_map(|(key, value)| Some((key, value?)))
        .collect())
}
