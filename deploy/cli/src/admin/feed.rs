//! `quorate admin feed`: reads the feed of sales as JSON Lines, and turns it on and off.

mod sink;

use std::{path::PathBuf, time::Duration};

use clap::{Args, Subcommand};
use quorate_client::{AdminClient, AdminError};
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    ui::time,
};
use quorate_proto::{
    admin::{GetFeedRequest, SetFeedRequest},
    status::ErrorReason,
    v1::ReadFeedResponse,
};

use self::sink::Sink;

/// Between two calls once everything is read.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

const IS_OFF: &str = "the feed is off, so new sales are missing from it";

#[derive(Args, Debug)]
pub(crate) struct FeedArgs {
    #[command(subcommand)]
    switch: Option<SwitchCommand>,

    /// Append to this file, and resume where it ends [default: print the events]
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,

    /// Keep the cursor in this file [default: that of --out, with .cursor added]
    #[arg(long, value_name = "FILE")]
    cursor: Option<PathBuf>,

    /// Keep reading new events, also through an outage, until it is interrupted
    #[arg(long)]
    follow: bool,

    /// Also write an event whenever less of an earlier sale is beyond the ration
    #[arg(long)]
    updates: bool,
}

#[derive(Clone, Copy, Debug, Subcommand)]
enum SwitchCommand {
    /// Write every sale, settlement and void to the feed from now on
    On,
    /// Stop writing the feed; its events can be read until they are seven days old
    Off,
    /// Show whether the feed is on
    Status,
}

pub(super) async fn run(args: FeedArgs, context: &CliContext) -> Result<Exit, Failure> {
    let is_on = match args.switch {
        None => return read(args, context).await,
        Some(_) if args.out.is_some() || args.cursor.is_some() || args.follow || args.updates => {
            return Err(Failure::usage(
                "the options for reading the feed cannot be combined with on, off or status",
            ));
        }
        Some(SwitchCommand::Status) => return show(context).await,
        Some(SwitchCommand::On) => true,
        Some(SwitchCommand::Off) => false,
    };
    context
        .change(SetFeedRequest { is_on }, AdminClient::set_feed)
        .await?;
    show(context).await
}

async fn show(context: &CliContext) -> Result<Exit, Failure> {
    let feed = context
        .admin(GetFeedRequest {}, AdminClient::get_feed)
        .await?;
    context.show(&feed, |_| {
        let since = feed.changed_at.map(|at| format!(", since {}", time::short(Some(at), &context.time_zone)));
        let state = if feed.is_on { "on" } else { "off" };
        if feed.shards_off.is_empty() {
            format!("the feed is {state}{}", since.unwrap_or_default())
        } else {
            format!("the feed is off only in these shards: {}; run `quorate admin feed on` or `quorate admin feed off` again", listed(&feed.shards_off))
        }
    })
}

async fn read(args: FeedArgs, context: &CliContext) -> Result<Exit, Failure> {
    let reader = context.operator()?;
    let mut sink = Sink::open(args.out, args.cursor)?;
    let (mut stored, mut warned) = (0, None);
    let mut deadline = context.env.monotonic() + context.time_limit;
    loop {
        let (problem, has_more) = match reader.read_feed(sink.cursor(), context.time_limit).await {
            Ok(mut page) => {
                if args.updates {
                    page.events.append(&mut page.updates);
                }
                let Some(new) = sink.store(&page)? else {
                    return Ok(Exit::Ok);
                };
                stored += new;
                for notice in page.events.iter().filter(|it| !it.note.is_empty()) {
                    tracing::warn!("{}", notice.note);
                }
                (problem_of(&page), page.has_more)
            }
            Err(error @ AdminError::Rejected(_)) => return Err(refusal(error)),
            Err(outage) => (Some(Failure::from(outage)), false),
        };
        if has_more {
            deadline = context.env.monotonic() + context.time_limit;
            continue;
        }
        // A shard that is electing a leader is worth the wait.
        let is_outage = problem
            .as_ref()
            .is_some_and(|it| it.exit == Exit::Unavailable);
        let keeps_reading = args.follow || (is_outage && context.env.monotonic() < deadline);
        if !keeps_reading {
            sink.report(stored, context.output)?;
            return problem.map_or(Ok(Exit::Ok), Err);
        }
        let problem = problem.map(|it| it.what);
        if let Some(what) = problem.as_ref().filter(|_| problem != warned) {
            tracing::warn!("{what}; trying again");
        }
        warned = problem;
        context.env.sleep(POLL_INTERVAL).await;
    }
}

/// Why the events so far may not be all.
fn problem_of(page: &ReadFeedResponse) -> Option<Failure> {
    if !page.shards_unavailable.is_empty() {
        let what = format!(
            "these shards did not answer: {}",
            listed(&page.shards_unavailable)
        );
        return Some(
            Failure::new(Exit::Unavailable, what).next("run it again to get their events"),
        );
    }
    page.is_off.then(|| {
        Failure::usage(IS_OFF).next("an operator turns it on with `quorate admin feed on`")
    })
}

fn refusal(error: AdminError) -> Failure {
    let failure = Failure::from(error);
    if failure.reason == Some(ErrorReason::RoleRequired) {
        return failure
            .next("use the context that `quorate pki issue integration NAME --role feed` writes");
    }
    failure
}

fn listed(shards: &[u32]) -> String {
    shards
        .iter()
        .map(u32::to_string)
        .collect::<Vec<_>>()
        .join(", ")
}
