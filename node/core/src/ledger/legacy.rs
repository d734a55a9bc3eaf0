//! What earlier cluster versions did. A cluster applies their entries until its upgrade is finished, and a restore replays them from
//! old archives, so the results must never change.
//!
//! | file | job |
//! |---|---|
//! | [`versions`] | a named switch for each behaviour that depends on the cluster version |
//! | [`counting`], [`older_sales`], [`sale_sums`] | how versions 1 to 5 count and store sales |
//! | [`settlements`], [`slips`], [`deliveries`], [`register`] | the earlier forms of functions whose steps have changed |
//! | [`format1`] | stores a record that is migrated from disk format 1 |

pub(super) mod counting;
pub(super) mod deliveries;
pub(super) mod format1;
pub(super) mod older_sales;
pub(super) mod register;
pub(super) mod sale_sums;
pub(super) mod settlements;
pub(super) mod slips;
pub(crate) mod versions;
