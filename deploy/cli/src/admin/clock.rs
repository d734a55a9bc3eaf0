//! `quorate admin clock`: repairs the clock of a shard.

use clap::Subcommand;
use jiff::Timestamp;
use quorate_client::AdminClient;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    ui::output::Style,
};
use quorate_proto::{
    admin::{SetClockBackRequest, SetClockBackResponse},
    time::unix_ms,
};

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
    context.output.print_message(&answer, |painter| {
        painter.paint(Style::Good, &describe(shard, &answer))
    })?;
    Ok(Exit::Ok)
}

fn describe(shard: u32, answer: &SetClockBackResponse) -> String {
    if answer.before == answer.now {
        return format!("the clock of shard {shard} is not ahead; nothing was changed");
    }
    let time = |time: &Option<_>| {
        let ms = time.as_ref().and_then(unix_ms);
        let time = ms.and_then(|ms| Timestamp::from_millisecond(ms).ok());
        time.map_or("unknown".to_owned(), |time| time.to_string())
    };
    format!(
        "the clock of shard {shard} was set back from {} to {}",
        time(&answer.before),
        time(&answer.now)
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
