//! The ledger: what a data shard decides and stores.
//!
//! [`apply_batch()`] decides committed commands, [`Answerer`] answers queries. Both use [`rules::judge`], so a check and a
//! sale at the same instant always agree.
//!
//! Invariants: a granted sale never makes the sales of its window exceed the rule in force; repeating a request id
//! inside the retention time repeats the answer; a sale or void, its outbox row and the totals are written together; no
//! decision depends on where a sale is stored, or on whether it is erased.
//!
//! | module | job |
//! |---|---|
//! | `batch`, `answer` | the entry points: one `match` over all commands, and one over all queries |
//! | `step`, `facts`, `rows`, `errors` | what all commands share: the batch in progress, the shard's own state, access to rows, errors |
//! | `rules` | what a program allows |
//! | `holder` | a holder's record |
//! | `sales` | sales, slips, settlements, voids and grants |
//! | `register` | who is entitled, and the imports that say so |
//! | `sites` | sites, devices, stock and books |
//! | `reports` | reports, the feed and the audit log |
//! | `upkeep` | erasure, splits, merges, restores and repairs |
//! | `legacy` | what earlier cluster versions did |

mod answer;
mod batch;
mod decoded;
mod errors;
mod facts;
mod holder;
mod legacy;
mod register;
mod reports;
mod rows;
mod rules;
mod sales;
mod sites;
mod step;
mod upkeep;

pub use answer::Answerer;
pub use batch::{apply_batch, apply_batch_unanswered};
pub use facts::{ClockCorrection, RestoredBackup, ShardMeta, Watermark};
pub use holder::{
    earlier::EarlierRows,
    outside::{Outside, UnsoldRequest},
    record::{
        CitizenRecord, CountedSession, DayUnits, Denial, DenialDetails, EarlyVoid, OlderSales,
        RevokedKey, SiteSessions, StockJournal,
    },
    set_aside::records_set_aside,
};
pub use legacy::format1::citizen_rows;
pub use register::mark::ImportMark;
pub use reports::feed::{FeedBounds, FeedRow};
pub use rows::{facts, program_versions, programs};
pub use rules::{
    explain::{Explanation, Situation, explain},
    inquiry::{Finding, Inquiry, Question},
    usage::Usage,
};
pub use sales::{check_counter::CheckCounter, kept_slip::UnconfirmedSlip};
pub use sites::{
    books::{BookNotes, Totals},
    counted::CountedLine,
    deliver::outbox_rows,
    published::{site_keys, site_state},
};
pub use upkeep::{
    erasure::Erasure,
    mending::{book_notes, changed_sales, mendings},
    merge::merge,
    predecessors::Predecessors,
    repair::{RefillPlan, RepairFacts},
    split::estimated_bytes,
};

pub(crate) use holder::{account::add_stock_moved, history::exceeded_its_rule};
pub(crate) use legacy::versions;
pub(crate) use rows::{KnownProgram, damaged, decode, load, load_any_record};
pub(crate) use sites::{
    books::{Book, ProductDays, mark_corrected, mark_late},
    listing::{flagged_from_ms, irregular_steps, keys_of_line},
};
