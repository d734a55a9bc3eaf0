//! Asks a cluster whether it is a trial, before a command invents sales in it. What the context file says does not count.

use quorate_client::AdminClient;
use quorate_common::{context::CliContext, exit::Failure};
use quorate_proto::admin::GetStatusRequest;

/// Asks as the context's operator, or else as its terminal.
pub(crate) async fn is_trial(context: &CliContext) -> Result<bool, Failure> {
    if context.file.value.operator.is_some() {
        let status = context.admin(GetStatusRequest {}, AdminClient::get_status);
        return Ok(status.await?.trial);
    }
    let terminal = context.terminal()?;
    terminal.log_in(context.time_limit).await?;
    Ok(terminal.is_in_trial())
}
