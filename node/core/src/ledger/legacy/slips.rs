//! How cluster versions 1 to 5 erase slips that await confirmation.

use crate::{
    error::CoreError,
    keys,
    ledger::{
        holder::account::Account,
        rows,
        sales::{kept_slip::UnconfirmedSlip, settle},
        step::Step,
    },
    limits,
};

/// Whether the slip was sold online after all. A grant that is open and has not expired still waits for the slip.
pub(crate) fn was_sold_online(account: &Account, stored: &UnconfirmedSlip) -> bool {
    account
        .stored_sale(stored.slip.request_id)
        .is_some_and(|index| {
            let sale = &account.record.sales[index];
            !(account.is_live(sale) && settle::is_open_for(sale, &stored.slip))
        })
}

/// Deletes slips that expired long ago among the first of this person. Versions 1 to 3 have no sweep that would.
pub(crate) fn delete_old(step: &mut Step<'_, '_>, key: &[u8]) -> Result<(), CoreError> {
    let (first, end) = keys::unconfirmed_slips(key);
    let (rows, _) = rows::page(
        &*step.overlay,
        &first,
        &end,
        limits::OLDER_SALES_CHECKED_MAX,
    )?;
    for (row, value) in rows {
        let slip: UnconfirmedSlip = rows::decode(&row, &value)?;
        if slip.is_deletable(step.now_ms) {
            step.overlay.delete(row);
        }
    }
    Ok(())
}
