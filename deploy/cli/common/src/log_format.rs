//! The format of the log, and the lines of it that `tracing` does not write: failures, panics, and warnings of the log itself.

use jiff::Timestamp;
use serde_json::{Value, json};
use tracing::Level;

use crate::exit::Failure;

/// The value of `--log-format`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum)]
pub enum LogFormat {
    /// For people
    #[default]
    Text,
    /// For log collectors: one JSON object in each line
    Json,
}

impl LogFormat {
    /// A message as a line of this format, without the line break.
    pub fn line(self, level: Level, message: &str) -> String {
        match self {
            Self::Text => message.to_owned(),
            Self::Json => event(level, message).to_string(),
        }
    }
}

/// The failure that ends this process, as a line of a log in JSON.
pub fn failure_line(failure: &Failure) -> String {
    let mut event = event(Level::ERROR, &failure.what);
    event["exit_code"] = json!(failure.exit as u8);
    event["next"] = json!(failure.next);
    event.to_string()
}

/// The fields that every line has.
fn event(level: Level, message: &str) -> Value {
    json!({
        "timestamp": format!("{:.6}", Timestamp::now()),
        "level": level.as_str(),
        "message": message,
        "target": "quorate",
    })
}
