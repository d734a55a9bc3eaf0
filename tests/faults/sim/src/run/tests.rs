#![allow(clippy::unwrap_used, reason = "tests")]

mod clocks;
mod disk_views;
mod driver;
mod elections;
mod extended;
mod lasting;
mod outages;
mod pepper;
mod placement;
mod repairs;
