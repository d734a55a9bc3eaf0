//! Quotas against the abuse of a device. Unlike `admission`, they apply however little load there is.

mod lookups;
mod paper_sales;

pub use lookups::{LookupKind, Lookups, Refused};
pub use paper_sales::{DeviceDay, PaperSales, TooMany};
