//! The tables that the program reads: sites ([`sites`]), sales on paper ([`paper_list`]), recorded stock levels
//! ([`record`], [`level`]), the holders of a program ([`register`]), the sites that need enrolment codes ([`tills`]), and places
//! to search for ([`landmarks`]).
//!
//! One reader (`table`) turns a [`Source`] into rows: text in several encodings, `.xlsx`, `.xls` or `.ods`. It settles one [`Dialect`]
//! for the whole file, or refuses it. Each kind of file names its
//! columns and reads the cells of a row. Every error names its line, and whatever is not read is named in a note.

#![forbid(unsafe_code)]

mod calendars;
mod coordinates;
mod counts;
mod dates;
#[doc(hidden)]
pub mod decoders;
mod ids;
pub mod landmarks;
pub mod level;
mod limits;
mod named;
pub mod paper_list;
pub mod record;
pub mod register;
mod settings;
pub mod sites;
mod table;
pub mod tills;
pub mod written;

pub use table::{
    BadLine, Calendar, Damage, DateCells, DateOrder, DecimalMark, Dialect, Findings, MonthCells,
    SavedHeader, Separator, Sheets, Source, Suspicions, TableError, TableOptions, TextEncoding,
};
