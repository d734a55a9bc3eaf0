//! What nodes and gateways need to be monitored: a [`Server`] for metrics and probes, the [`Page`] that it serves, and a
//! [`Histogram`] without a lock.
//!
//! Calls only add to atomic counters. Each scrape builds a new page from those counters and from the state of the process.

mod histogram;
mod page;
mod server;
mod workers;

pub use histogram::{Distribution, Histogram};
pub use page::{Labels, Page, Value, label};
pub use server::{Monitored, Server};
