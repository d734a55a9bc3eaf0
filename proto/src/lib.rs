//! The public contract, and the vocabulary that nodes, gateways and tools share.
//!
//! - Generated from `proto/quorate`: [`v1`] (terminals), [`admin`] (operators), [`internal`] (streams between
//!   processes) and [`storage`] (Raft's own records).
//! - Vocabulary, each defined once with its encoding: [`sale`], [`site`], [`stock`], [`program`], [`command`],
//!   [`outcome`], [`query`], [`counts`], [`cluster`], [`operation`], [`deferred`]; [`encoding`] says how it is stored and
//!   sent.
//! - [`quantity`], exact decimals; the [`register`] of holders, and their [`card`]s; a holder's [`balance`] and
//!   [`grant`]s; records that are [`set_aside`].
//! - [`id_scheme`], the schemes of national IDs, and [`national_id`], how their numbers are read; [`text`], the check of
//!   what people write; [`audit`], the log of what operators did; [`backup`]; [`version`], the
//!   cluster versions that a build supports; [`activity`], the calls that gateways count.
//! - [`ids`], the hash [`ring`] and the [`shard_map`]; the signed bytes of a [`slip`]; the error table in [`status`];
//!   texts for a [`spreadsheet`].
//!
//! Everything here is pure: no sockets, clocks or storage.

#![forbid(unsafe_code)]
#![expect(
    clippy::redundant_field_names,
    reason = "`derive_more::Constructor` writes them"
)]

pub mod activity;
pub mod actor;
mod answers;
pub mod audit;
pub mod backup;
// Only nodes, gateways and the binary use the hidden modules, so they may change between releases.
#[doc(hidden)]
pub mod balance;
#[doc(hidden)]
pub mod books;
pub mod card;
mod closed_enum;
pub mod cluster;
pub mod command;
pub mod counts;
pub mod deferred;
#[doc(hidden)]
pub mod desk;
pub mod encoding;
#[doc(hidden)]
pub mod feed;
#[doc(hidden)]
pub mod fleet;
#[doc(hidden)]
pub mod grant;
pub mod id_scheme;
pub mod ids;
pub mod limits;
pub mod log;
#[doc(hidden)]
pub mod mending;
#[doc(hidden)]
pub mod merge;
pub mod national_id;
pub mod operation;
pub mod outcome;
pub mod pepper;
#[doc(hidden)]
pub mod placement;
#[doc(hidden)]
pub mod portal;
pub mod program;
pub mod quantity;
pub mod query;
#[doc(hidden)]
pub mod reach;
mod redact;
pub mod register;
pub mod repair;
pub mod ring;
pub mod sale;
#[doc(hidden)]
pub mod set_aside;
pub mod shard_map;
pub mod site;
pub mod slip;
pub mod spreadsheet;
pub mod status;
pub mod stock;
pub mod text;
pub mod time;
pub mod trust;
pub mod version;

/// Generated code. The modules are nested like the packages, because messages refer to each other by relative path.
#[allow(
    missing_docs,
    unreachable_pub,
    clippy::all,
    clippy::unwrap_used,
    reason = "generated"
)]
mod quorate {
    pub mod v1 {
        tonic::include_proto!("quorate.v1");
    }
    pub mod admin {
        pub mod v1 {
            tonic::include_proto!("quorate.admin.v1");
        }
    }
    pub mod internal {
        pub mod v1 {
            tonic::include_proto!("quorate.internal.v1");
        }
    }
    pub mod storage {
        pub mod v1 {
            tonic::include_proto!("quorate.storage.v1");
        }
    }
}

pub use quorate::admin::v1 as admin;
pub use quorate::internal::v1 as internal;
pub use quorate::storage::v1 as storage;
pub use quorate::v1;

/// The encoded `FileDescriptorSet` of every file here, for server reflection.
pub const FILE_DESCRIPTOR_SET: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/descriptors.bin"));
