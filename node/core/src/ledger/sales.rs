//! The commands that change what a holder has bought or may buy. They run in the holder's shard.
//!
//! | file | job |
//! |---|---|
//! | [`decide`], [`sale`] | decide an online sale, and record it |
//! | [`settle`], [`void`] | lower a sale to what was handed over, and undo it |
//! | [`slip`] | records a sale that was made offline |
//! | [`unconfirmed`], [`kept_slip`] | the commands and the row of a slip that awaits an operator's decision |
//! | [`flags`] | by how much slips and exceptions exceed the ration |
//! | [`grant`] | gives one holder more than the ration |
//! | [`check_counter`] | counts denied checks |

pub(super) mod check_counter;
pub(super) mod decide;
pub(super) mod flags;
pub(super) mod grant;
pub(super) mod kept_slip;
pub(super) mod sale;
pub(super) mod settle;
pub(super) mod slip;
pub(super) mod unconfirmed;
pub(super) mod void;
