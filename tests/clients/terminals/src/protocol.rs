//! The lines between the driver and an adapter.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct Request {
    pub(crate) clock_ahead_ms: i64,
    pub(crate) skipped_ms: i64,
    pub(crate) timeout_ms: Option<u64>,
    #[serde(flatten)]
    pub(crate) command: Command,
}

#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(tag = "do", rename_all = "snake_case")]
pub(crate) enum Command {
    Open {
        directory: PathBuf,
        context: PathBuf,
        page: String,
        code: Option<String>,
        program: String,
        product: String,
    },
    Order {
        request: String,
        customer: String,
        quantity: String,
        or_less: bool,
        haste: Option<u32>,
    },
    Settle {
        sale: String,
        quantity: String,
    },
    Finish {
        customer: String,
        quantity: String,
    },
    Undo {
        sale: String,
        customer: String,
    },
    HandIn,
    Save {
        file: PathBuf,
    },
    HandInFile {
        file: PathBuf,
    },
    Look,
}

/// The fields of all answers.
#[derive(Debug, Default, Deserialize, Serialize)]
#[serde(default)]
pub(crate) struct Answer {
    pub(crate) error: Option<String>,
    pub(crate) refused: Option<String>,
    pub(crate) sale: Option<String>,
    pub(crate) granted: Option<String>,
    pub(crate) on_paper: bool,
    pub(crate) checked: bool,
    pub(crate) barred: bool,
    pub(crate) given_up: bool,
    pub(crate) takes_request_ids: bool,
    pub(crate) open: Vec<String>,
    pub(crate) waiting: usize,
    pub(crate) problems: Vec<Problem>,
}

#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct Problem {
    pub(crate) sale: Option<String>,
    pub(crate) text: String,
}
