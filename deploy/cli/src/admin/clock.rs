//! `quorate admin clock`: repairs the clock of a shard.

use clap::Subcommand;
use jiff::tz::TimeZone;
use quorate_client::AdminClient;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    ui::time,
};
use quorate_proto::admin::{SetClockBackRequest, SetClockBackResponse};

#[derive(Debug, Subcommand)]
pub(crate) enum ClockCommand {
    /// Set a shard's clock back to the present, after a node with a wrong clock has moved it into the future. What
    /// holders have bought under the wrong date then counts as bought now
    SetBack {
        /// The shard's number, as `quorate admin status` shows it
        #[arg(long, value_name = "N")]
        shard: u32,

        /// Why; stays on record
        #[arg(long, value_name = "TEXT")]
        reason: String,
    },
}

pub(crate) async fn run(command: ClockCommand, context: &CliContext) -> Result<Exit, Failure> {
    let ClockCommand::SetBack { shard, reason } = command;
    let request = SetClockBackRequest { shard, reason };
    let answer = context.change(request, AdminClient::set_clock_back).await?;
    context.done(&answer, &describe(shard, &answer))
}

fn describe(shard: u32, answer: &SetClockBackResponse) -> String {
    if answer.before == answer.now {
        return format!("the clock of shard {shard} is not ahead; nothing was changed");
    }
    let time = |time| time::format(time, &TimeZone::UTC, "%Y-%m-%dT%H:%M:%S%.fZ");
    format!(
        "the clock of shard {shard} was set back from {} to {}",
        time(answer.before),
        time(answer.now)
    )
}

#[cfg(test)]
mod tests {
    use quorate_proto::time::timestamp;

    use super::*;

    #[test]
    fn the_answer_says_what_was_changed() {
        let answer = |before_ms, now_ms| SetClockBackResponse {
            before: Some(timestamp(before_ms)),
            now: Some(timestamp(now_ms)),
        };
        assert_eq!(
            describe(3, &answer(86_400_000, 0)),
            "the clock of shard 3 was set back from 1970-01-02T00:00:00Z to 1970-01-01T00:00:00Z"
        );
        let unchanged = describe(3, &answer(5, 5));
        assert!(unchanged.contains("nothing was changed"), "{unchanged}");
    }
}
