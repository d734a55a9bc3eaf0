//! The ledger: what a data shard decides and stores.
//!
//! [`apply_batch()`] decides committed commands, [`Answerer`] answers queries. Both use [`judge`], so a check and a
//! sale at the same instant always agree.
//!
//! Invariants: a granted sale never makes the sales of its window exceed the rule in force; repeating a request id
//! inside the retention time repeats the answer; a sale or void, its outbox row and the totals are written together; no
//! decision depends on where a sale is stored, or on whether it is erased.
//!
//! | about | modules |
//! |---|---|
//! | a holder's record | `record` and `usage` (what is stored), `account` (at an instant), `outside` (what it has no room for), `rebuild`, `redate` |
//! | decisions | `judge`, `ration`, `eligible`, `flags`, `balance`, `earlier` (what held before) |
//! | commands about a holder | `sale`, `slip`, `unconfirmed`, `settle`, `void`, `grant`, `register` |
//! | files of a register | `imports` (their list and guards), `register::numbered` (their rows), `register::scan` |
//! | sites | `site`, `stock`, `deliver`, `counted`, `listing`, `unsettled`, `books` (statements), `acceptance` |
//! | operators | `audit`, `desk` |
//! | other systems | `feed` |
//! | housekeeping | `sweep`, `pepper`, `split`, `restore`, `repair`, `mending`, `set_aside` |
//! | entries of cluster versions 1 to 5 | `fifth` |

mod acceptance;
mod account;
mod answer;
mod audit;
mod balance;
mod batch;
mod books;
mod calendar;
mod check_counter;
mod clock;
mod counted;
mod decide;
mod deliver;
mod desk;
mod devices;
mod earlier;
mod eligible;
mod erasure;
mod errors;
mod explain;
mod facts;
mod feed;
mod fifth;
mod flags;
mod fleet;
mod grant;
mod history;
mod import;
mod imports;
mod inquiry;
mod judge;
mod kept_slip;
mod listing;
mod mending;
mod outside;
mod pepper;
mod ration;
mod read_ahead;
mod rebuild;
mod record;
mod redate;
mod register;
mod repair;
mod reports;
mod restore;
mod rows;
mod sale;
mod sessions;
mod set_aside;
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
mod unconfirmed;
mod unsettled;
mod usage;
mod void;

pub use answer::Answerer;
pub use batch::{apply_batch, apply_batch_unanswered};
pub use books::{BookNotes, Totals};
pub use check_counter::CheckCounter;
pub use counted::CountedLine;
pub use deliver::outbox_rows;
pub use earlier::EarlierRows;
pub use erasure::Erasure;
pub use explain::{Explanation, Situation, explain};
pub use facts::{ClockCorrection, RestoredBackup, ShardFacts, Watermark};
pub use feed::{FeedBounds, FeedRow};
pub use import::citizen_rows;
pub use inquiry::{Finding, Inquiry, Question};
pub use kept_slip::UnconfirmedSlip;
pub use mending::{book_notes, changed_sales, mendings};
pub use outside::{Outside, UnsoldRequest};
pub use record::{
    CitizenRecord, CountedSession, DayUnits, Denial, DenialDetails, EarlyVoid, OlderSales,
    RevokedKey, SiteSessions, StockJournal,
};
pub use register::mark::ImportMark;
pub use repair::{RefillPlan, RepairFacts};
pub use rows::{facts, program_versions, programs};
pub use set_aside::records_set_aside;
pub use sites::{site_keys, site_state};
pub use split::estimated_bytes;
pub use usage::Usage;

pub(crate) use account::add_stock_moved;
pub(crate) use books::{Book, ProductDays, mark_corrected, mark_late};
pub(crate) use history::exceeded_its_rule;
pub(crate) use listing::{flagged_from_ms, irregular_steps, keys_of_line};
pub(crate) use rows::{KnownProgram, damaged, load};
