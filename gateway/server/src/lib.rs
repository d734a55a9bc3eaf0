//! The gateway: the stateless front of the cluster. It alone has the secret that turns a national ID into a key.
//!
//! A call is received by `service`, checked by `admission`, `auth`, `quota` and `parse`, and sent by `dispatch` to the
//! leader of its shard over the connections in `nodes`. `directory` knows the newest cluster view, and `sites` the state
//! of every site. The public API (`public`) answers from these two only, and no call depends on it.
//! `activity` keeps the history of calls for operators.
//!
//! A write that may have been recorded is never reported as not done, and every caller gets an answer by its deadline.
//! Gateways store nothing: run any number with the same keys.

#![forbid(unsafe_code)]

mod activity;
mod admission;
mod answers;
mod auth;
mod config;
pub mod console;
mod contract;
#[doc(hidden)]
pub mod decoders;
mod directory;
mod dispatch;
mod errors;
mod fair_lock;
mod gateway_error;
mod http;
mod languages;
mod limits;
mod lockout;
mod metrics;
mod nodes;
mod parse;
pub mod preflight;
mod public;
mod quota;
mod readiness;
mod retry;
mod route;
mod rule_periods;
mod run;
pub mod seams;
mod service;
mod sites;
mod trust;

pub use auth::{key_name, korean_check_digit, pepper_name};
pub use config::{
    GatewayConfig, HoldersConfig, Landmark, MapTiles, ProxiesConfig, PublicConfig, RotatingKeys,
    TerminalsConfig, TillsConfig,
};
pub use gateway_error::GatewayError;
pub use languages::{Language, LanguageError, LanguageFile, Languages, Page, Review};
pub use limits::{
    CONNECTIONS_DEFAULT, HOLDER_READS_PER_SECOND_DEFAULT, HOLDER_READS_PER_SECOND_MAX, KEYS_MAX,
    LOOKUPS_PER_MINUTE_DEFAULT, LOOKUPS_PER_MINUTE_MAX, PAPER_SALES_PER_DAY_DEFAULT,
    PAPER_SALES_PER_DAY_MAX,
};
#[doc(hidden)]
pub use metrics::metric_registry;
pub use parse::without_ids;
pub use run::{Listening, run};
#[doc(hidden)]
pub use service::connect::code as connect_code;
pub use sites::{region::region_of, spelling::joined as search_form};
