//! What earlier cluster versions did. A cluster applies their entries until its upgrade is finished, and a restore replays them from
//! old archives, so the results must never change.
//!
//! | file | job |
//! |---|---|
//! | [`counting`], [`older_sales`], [`sale_sums`] | how versions 1 to 5 count and store sales |
//! | [`format1`] | stores a record that is migrated from disk format 1 |

pub(super) mod counting;
pub(super) mod format1;
pub(super) mod older_sales;
pub(super) mod sale_sums;
