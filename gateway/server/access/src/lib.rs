//! Decides who may call, and when. Every call passes here before its message is decoded.
//!
//! `methods` is the table of what each method needs. The guard in `admission` applies it: it checks that the gateway can sell
//! (`readiness`), identifies the caller (`auth`), refuses revoked devices (`lockout`), and waits for a permit. `overload` decides
//! who gets one. `quota` limits what one
//! device may look up and upload. `errors` has every error that a call can get, and `metrics` and `activity` count the calls.

#![forbid(unsafe_code)]

pub mod activity;
pub mod admission;
pub mod auth;
pub mod config;
pub mod errors;
pub mod limits;
pub mod lockout;
pub mod methods;
pub mod metrics;
mod overload;
pub mod quota;
pub mod readiness;
pub mod trust;
