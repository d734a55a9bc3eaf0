//! What the reports of flagged sales share: their days as instants, and the wait for the newest slips.

use std::time::Duration;

use clap::Args;
use jiff::{civil::Date, tz::TimeZone};
use prost_types::Timestamp;
use quorate_client::AdminClient;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
};
use quorate_policy::stored::Stored;
use quorate_proto::{
    admin::{GetStatusRequest, ShardStatus},
    ids::ProgramId,
    time::timestamp,
};

use super::ReportArgs;
use crate::erased::{Coverage, Source};

/// Between two checks of the outboxes.
const CATCH_UP_PAUSE: Duration = Duration::from_millis(50);

#[derive(Args, Debug)]
pub(crate) struct FlaggedArgs {
    #[command(flatten)]
    pub(super) report: ReportArgs,

    /// Only the sales of this program [default: those of all]
    #[arg(long, value_name = "ID")]
    program: Option<ProgramId>,
}

impl FlaggedArgs {
    /// Checks the options, and waits for the newest slips. Returns the start of the first day, and that of the day after the last.
    pub(super) async fn prepare(
        &self,
        context: &CliContext,
    ) -> Result<([Option<Timestamp>; 2], Coverage), Failure> {
        let (report, zone) = (&self.report, &context.time_zone);
        let from = report.from.map(|from| midnight(from, zone)).transpose()?;
        let to = report
            .to
            .map(|to| midnight(day_after(to)?, zone))
            .transpose()?;
        if let Some(program) = self.program {
            // A mistyped id would give an empty report.
            Stored::read(context).await?.get(program)?;
        }
        let coverage = report.coverage(Source::Sales(self.program), context);
        let coverage = coverage.await?;
        catch_up(context).await?;
        Ok(([from, to], coverage))
    }

    pub(super) fn includes(&self, program: &str) -> bool {
        self.program.is_none_or(|id| id.as_str() == program)
    }
}

/// Waits until the slips that were uploaded before now have reached their sites, which list them. Fails after the time limit of a call.
pub(super) async fn catch_up(context: &CliContext) -> Result<(), Failure> {
    let operator = context.operator()?;
    let begun = context.env.monotonic();
    loop {
        let waited = context.env.monotonic() - begun;
        let method = AdminClient::get_status;
        let status = operator.call(GetStatusRequest {}, method, context.time_limit);
        let status = status.await?;
        let behind = |shard: &&ShardStatus| {
            let pending = shard.outbox_pending > 0;
            let lag = Duration::from_millis(shard.outbox_lag_ms);
            shard.leader().is_none() || (pending && lag >= waited)
        };
        let data_shards = status.shards.iter().filter(|shard| shard.shard != 0);
        let behind: Vec<_> = data_shards
            .filter(behind)
            .map(|shard| shard.shard)
            .collect();
        if behind.is_empty() {
            return Ok(());
        }
        if waited >= context.time_limit {
            let what = format!(
                "the report would lack sales: those of the shards {behind:?} have not all reached their sites"
            );
            let next = "run it again once `quorate admin status` shows no problem";
            return Err(Failure::new(Exit::Unavailable, what).next(next));
        }
        context.env.sleep(CATCH_UP_PAUSE).await;
    }
}

fn midnight(date: Date, zone: &TimeZone) -> Result<Timestamp, Failure> {
    let start = date
        .to_zoned_datetime(zone.clone())
        .map_err(|_| out_of_range(date))?;
    Ok(timestamp(start.timestamp().as_millisecond()))
}

fn day_after(date: Date) -> Result<Date, Failure> {
    date.tomorrow().map_err(|_| out_of_range(date))
}

fn out_of_range(date: Date) -> Failure {
    Failure::usage(format!("{date} is outside the calendar"))
}
