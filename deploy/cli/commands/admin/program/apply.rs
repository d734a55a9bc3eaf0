//! Puts a program and waits until every shard decides by it.

use std::time::Duration;

use quorate_client::AdminClient;
use quorate_proto::{
    admin::{GetStatusRequest, ProgramStatus, PutProgramRequest},
    program::Program,
};

use super::approval::awaits;
use crate::{
    context::CliContext,
    exit::{Exit, Failure},
    ui::{json, output::Style, progress},
};

/// How often the status is polled.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Puts the program. `expected_version`: the version that the change is based on; 0: any.
pub(super) async fn apply(
    program: &Program,
    expected_version: u64,
    immediate: bool,
    context: &CliContext,
) -> Result<Exit, Failure> {
    let operator = context.operator()?;
    let request = PutProgramRequest {
        program: Some(program.into()),
        expected_version,
        immediate,
    };
    let put = operator.change(request, AdminClient::put_program, context.time_limit);
    let put = put.await?;
    if put.awaits_approval != 0 {
        context.output.print_message(&put, |painter| {
            painter.paint(Style::Warning, &awaits(put.awaits_approval))
        })?;
        return Ok(Exit::Ok);
    }

    let id = program.id().to_string();
    let until = context.env.monotonic() + context.time_limit;
    let bar = progress::counter("shards", 0, context.output);
    let status = loop {
        let method = AdminClient::get_status;
        let status = operator.call(GetStatusRequest {}, method, context.time_limit);
        let status = status.await?;
        let found = status.programs.into_iter().find(|p| p.program == id);
        let status = found.filter(|found| found.version >= put.version);
        if let Some(status) = &status {
            bar.set_length(status.shards_total.into());
            bar.set_position(status.shards_current.into());
        }
        match status {
            Some(status) if status.shards_current == status.shards_total => break status,
            status if context.env.monotonic() >= until => {
                bar.finish_and_clear();
                return Err(incomplete(&id, put.version, status.as_ref()));
            }
            _ => context.env.sleep(POLL_INTERVAL).await,
        }
    };
    bar.finish_and_clear();
    let mut result = json::value(&status);
    result["unchanged"] = put.unchanged.into();
    context.output.print(&result, |painter| {
        let shards = format!("{} of {}", status.shards_current, status.shards_total);
        let headline = match put.unchanged {
            true => format!("program {id} is as it was: version {}", put.version),
            false => format!("program {id} has version {}", put.version),
        };
        format!(
            "{}\n  {shards} shards have version {}",
            painter.paint(Style::Good, &headline),
            put.version
        )
    })?;
    Ok(Exit::Ok)
}

fn incomplete(id: &str, version: u64, status: Option<&ProgramStatus>) -> Failure {
    let (current, total) = status.map_or((0, 0), |status| {
        (status.shards_current, status.shards_total)
    });
    let what = format!(
        "program {id} has version {version}, and {current} of {total} shards are known to have it"
    );
    Failure::new(Exit::Unavailable, what)
        .next("it reaches the others as they answer: see `quorate admin status`")
}
