//! The gateway: the stateless front of the cluster. It alone has the secret that turns a national ID into a key.
//!
//! This crate reads the configuration, starts the parts (`run`), and serves them (`listeners`). Each part is a crate in a folder beside
//! this one, and uses only those before it:
//!
//! * `view` knows the newest cluster view and the state of every site.
//! * `router` takes a command to the leader of its shard.
//! * `access` decides who may call, and when.
//! * `api` has the calls of terminals, and `admin` those of operators.
//! * `public` is the public API and its page. It uses only `view` and `http`, so it cannot reach a shard.
//!
//! A write that may have been recorded is never reported as not done, and every caller gets an answer by its deadline.
//! Gateways store nothing: run any number with the same keys.

#![forbid(unsafe_code)]

mod config;
#[doc(hidden)]
pub mod decoders;
mod gateway_error;
mod limits;
mod listeners;
pub mod preflight;
mod run;
pub mod seams;

#[doc(hidden)]
pub use quorate_gateway_access::metrics::metric_registry;
pub use quorate_gateway_access::{
    auth::{key_name, korean_check_digit, pepper_name},
    config::{HoldersConfig, RotatingKeys, TerminalsConfig, TillsConfig},
    limits::{
        CONNECTIONS_DEFAULT, HOLDER_READS_PER_SECOND_DEFAULT, KEYS_MAX, LOOKUPS_PER_MINUTE_DEFAULT,
        PAPER_SALES_PER_DAY_DEFAULT, REGISTRATIONS_PER_SECOND_DEFAULT,
    },
};
pub use quorate_gateway_api::parse::without_ids;
pub use quorate_gateway_http::languages::{
    Language, LanguageError, LanguageFile, Languages, Page, Review,
};
pub use quorate_gateway_public::config::{MapTiles, PublicConfig};
pub use quorate_gateway_view::sites::{region::region_of, spelling::joined as search_form};
pub use quorate_places::Landmark;

pub use config::{GatewayConfig, ProxiesConfig};
pub use gateway_error::GatewayError;
pub use limits::{HOLDER_READS_PER_SECOND_MAX, LOOKUPS_PER_MINUTE_MAX, PAPER_SALES_PER_DAY_MAX};
#[doc(hidden)]
pub use listeners::connect::{answer_unguarded as connect_answer, code as connect_code};
pub use run::{Listening, run};
