//! What people and scripts see and type: tables, JSON, CSV, progress bars, times, hidden input.

pub(crate) mod case_file;
pub(crate) mod counter;
pub(crate) mod daily;
pub(crate) mod hidden_input;
pub(crate) mod json;
pub(crate) mod moment;
pub(crate) mod output;
pub(crate) mod program_text;
pub(crate) mod progress;
pub(crate) mod rows;
pub(crate) mod show;
pub(crate) mod spreadsheet;
pub(crate) mod time;
