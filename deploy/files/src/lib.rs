//! The CSV files that the program reads: sites ([`sites`]), sales on paper ([`paper_list`]), recorded stock levels
//! ([`record`], [`level`]), and places to search for ([`landmarks`]).
//!
//! Pure: bytes in, values out, and every error names its line. Files are read as spreadsheet programs save them: in
//! several encodings, with several ways to write a date.

#![forbid(unsafe_code)]

mod dates;
#[doc(hidden)]
pub mod decoders;
mod ids;
pub mod landmarks;
pub mod level;
mod limits;
pub mod paper_list;
pub mod record;
pub mod sites;
mod table;
pub mod written;

pub use table::TableError;
