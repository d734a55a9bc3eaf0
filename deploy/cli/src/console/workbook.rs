//! Reports as workbooks for the page. One is only made when somebody saves it, because that takes far longer than its CSV.

use data_encoding::BASE64;
use quorate_common::exit::Failure;
use serde_json::{Value, json};

use crate::rows::{Row, Rows};

/// The answer to a call for a workbook. It is made on a thread of its own, so that the calls of other people go on.
pub(super) async fn answer<R: Row + Send + 'static>(
    out: Rows<Vec<u8>>,
    rows: Vec<R>,
) -> Result<Value, Failure> {
    let made = tokio::task::spawn_blocking(move || out.bytes(&rows)).await;
    let bytes = made.map_err(|error| Failure::unexpected(format!("no workbook: {error}")))??;
    Ok(json!({ "xlsx": BASE64.encode(&bytes) }))
}
