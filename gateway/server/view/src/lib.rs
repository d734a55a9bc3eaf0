//! What a gateway knows without calling a node: the newest cluster view and the leaders (`directory`, `route`), what its cluster
//! version can do (`versions`), and the state of every site (`sites`).
//!
//! This crate opens no connection. The router fills it from the nodes' streams.

#![forbid(unsafe_code)]

pub mod directory;
#[doc(hidden)]
pub mod fixtures;
pub mod limits;
pub mod route;
pub mod sites;
pub mod start;
pub mod versions;
