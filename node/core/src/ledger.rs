//! The ledger: what a data shard decides and stores.
//!
//! [`apply_batch()`] decides committed commands, [`Answerer`] answers queries. Both use [`judge`], so a check and a
//! sale at the same instant always agree.
//!
//! Invariants: a granted sale never makes the sales of its window exceed the rule in force; repeating a request id
//! inside the retention time repeats the answer; a sale or void, its outbox row and the totals are written together.

mod account;
mod answer;
mod audit;
mod batch;
mod calendar;
mod check_counter;
mod clock;
mod decide;
mod deliver;
mod devices;
mod eligible;
mod erasure;
mod errors;
mod explain;
mod history;
mod import;
mod judge;
mod older;
mod pepper;
mod ration;
mod record;
mod register;
mod repair;
mod reports;
mod restore;
mod rows;
mod sale;
mod sessions;
mod settle;
mod site;
mod sites;
mod slip;
mod sold_out;
mod split;
mod step;
mod stock;
mod sweep;
mod tallies;
mod totals;
mod unconfirmed;
mod void;

pub use answer::Answerer;
pub use batch::apply_batch;
pub use check_counter::CheckCounter;
pub use deliver::outbox_rows;
pub use erasure::Erasure;
pub use explain::{Explanation, Situation, explain};
pub use import::citizen_rows;
pub use record::{
    CitizenRecord, ClockCorrection, CountedSession, DayUnits, Denial, DenialDetails, EarlyVoid,
    OlderSales, RestoredBackup, RevokedKey, ShardFacts, SiteSessions, StockJournal,
    UnconfirmedSlip, Watermark,
};
pub use repair::{RefillPlan, RepairFacts};
pub use rows::{facts, program_versions, programs};
pub use sites::{site_keys, site_state};
pub use split::estimated_bytes;

pub(crate) use account::add_stock_moved;
pub(crate) use history::exceeded_its_rule;
pub(crate) use rows::{KnownProgram, damaged, load};
