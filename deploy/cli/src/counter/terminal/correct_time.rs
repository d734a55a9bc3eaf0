//! `quorate terminal correct-time`: the clock was wrong when a slip was written, so it was rejected because of its time.
//!
//! Only such a slip can be changed: its rejection means that the sale is not recorded.

use clap::Args;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    ui::{moment::Moment, output::Style, time},
};
use quorate_proto::{time::timestamp, v1::SlipRejection};
use serde_json::json;

use super::open;

#[derive(Args, Debug)]
pub(crate) struct CorrectTimeArgs {
    /// The number of the slip, as `quorate terminal slips` lists it
    #[arg(value_name = "SLIP")]
    sequence: u64,

    /// When the sale was made, in the context's time zone, such as 2020-03-11T09:05
    #[arg(value_name = "TIME", value_parser = Moment::parse)]
    sold_at: Moment,
}

pub(super) fn run(args: CorrectTimeArgs, context: &CliContext) -> Result<Exit, Failure> {
    let sequence = args.sequence;
    let zone = &context.time_zone;
    let sold_at = args.sold_at.instant(zone).map_err(Failure::usage)?;
    if let Some(ambiguity) = args.sold_at.ambiguity(zone) {
        let what = format!("nothing was changed, because the time is not certain: {ambiguity}");
        return Err(Failure::usage(what).next("add its offset, as in 2020-03-11T09:05+09:00"));
    }
    let sold_at_ms = sold_at.as_millisecond();
    let identity = context.file.terminal()?;
    let journal = open::journal(context)?;
    let mut journal = journal.lock();
    let now_ms = context.now_ms();
    let clock_ahead_ms = journal
        .slips()
        .clock()
        .map_or(0, |clock| clock.ahead_at(now_ms));
    if sold_at_ms > now_ms - clock_ahead_ms {
        return Err(Failure::usage("this time is in the future")
            .next("is the clock of this machine right?"));
    }
    let mut entries = journal.slips().entries().iter();
    let entry = entries.find(|entry| entry.slip.message().sequence == sequence);
    let entry = entry.ok_or_else(|| {
        Failure::usage(format!("there is no slip {sequence}"))
            .next("`quorate terminal slips` lists them")
    })?;
    // A slip that is sent again was recorded with its present time.
    let refused = entry.refused.as_ref().filter(|_| entry.settled.is_none());
    let rejection = refused.map(|refused| refused.answer.rejection());
    if rejection.is_none() && entry.settled.is_none() {
        let what = format!("slip {sequence} may be recorded with its present time");
        return Err(Failure::usage(what).next(
            "upload it with `quorate terminal hand-in`. If it is rejected because of its time, correct it; if it is \
             recorded with a wrong one, ask an operator",
        ));
    }
    if !matches!(
        rejection,
        Some(SlipRejection::TooOld | SlipRejection::InTheFuture | SlipRejection::ClockBehind)
    ) {
        let what = format!("slip {sequence} was not rejected because of its time");
        return Err(Failure::usage(what).next("only such a slip can get another one"));
    }
    let corrected = entry.slip.sold_at(sold_at_ms, &identity);
    let replaced = journal.replace_slip(corrected);
    replaced.map_err(|error| Failure::unexpected(error.to_string()))?;
    let value = json!({ "slip": sequence, "sold_at": sold_at.to_string() });
    context.output.show(&value, |painter| {
        let at = time::short(timestamp(sold_at_ms), zone);
        let text = format!("slip {sequence} was sold on {at}");
        let text = painter.paint(Style::Good, &text);
        format!("{text}\n\nupload it with `quorate terminal hand-in`")
    })
}
