//! What people and scripts see and type: tables, JSON, progress bars, times, hidden input.

pub mod case_file;
pub mod counter;
pub mod daily;
pub mod hidden_input;
pub mod json;
pub mod moment;
pub mod output;
pub mod progress;
pub mod show;
pub mod spreadsheet;
pub mod time;
pub mod workbook;
