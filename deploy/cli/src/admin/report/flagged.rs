//! What the reports of flagged sales share: their days as instants, and the wait for the newest slips.

use std::time::Duration;

use jiff::{civil::Date, tz::TimeZone};
use prost_types::Timestamp;
use quorate_client::{AdminClient, Operator};
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
};
use quorate_proto::{
    admin::{GetStatusRequest, ShardStatus},
    time::timestamp,
};

use super::ReportArgs;

/// Between two checks of the outboxes.
const CATCH_UP_PAUSE: Duration = Duration::from_millis(50);

/// The start of the first day, and that of the day after the last.
pub(super) fn bounds(
    args: &ReportArgs,
    zone: &TimeZone,
) -> Result<(Option<Timestamp>, Option<Timestamp>), Failure> {
    let from = args.from.map(|from| midnight(from, zone));
    let to = args.to.map(|to| midnight(day_after(to)?, zone));
    Ok((from.transpose()?, to.transpose()?))
}

/// Waits until the slips that were uploaded before now have reached their sites, which list them. Fails after the time limit of a call.
pub(super) async fn catch_up(operator: &Operator, context: &CliContext) -> Result<(), Failure> {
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
