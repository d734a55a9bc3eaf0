//! `quorate terminal sell`: sells online if a gateway answers, on paper if none does.

use clap::Args;
use jiff::{SignedDuration, Timestamp, tz::TimeZone};
use quorate_proto::{status::ErrorReason, time::timestamp};
use quorate_terminal::{PaperReceipt, SellError, Sold, limits};
use serde_json::{Value, json};

use super::open;
use crate::{
    commands::args::{NewRequest, SaleArgs},
    context::CliContext,
    exit::{Exit, Failure},
    ui::{
        json,
        output::{Painter, Style, facts},
        show, time,
    },
};

#[derive(Args, Debug)]
pub(crate) struct SellArgs {
    #[command(flatten)]
    sale: SaleArgs,

    #[command(flatten)]
    request: NewRequest,

    /// Write a slip without asking a gateway
    #[arg(long)]
    on_paper: bool,
}

pub(super) async fn run(args: SellArgs, context: &CliContext) -> Result<Exit, Failure> {
    let sale = args.sale.read(context)?;
    let request_id = args.request.id(&context.env);
    let terminal = open::point_of_sale(context)?;
    let patience = context.time_limit.min(limits::ONLINE_PATIENCE);
    let sold = match args.on_paper {
        false => terminal.sell(request_id, &sale, patience).await?,
        true => {
            let cause = "--on-paper was given".to_owned();
            Sold::OnPaper(terminal.sell_on_paper(request_id, &sale, cause, false)?)
        }
    };
    match sold {
        Sold::Online(answer) => {
            let mut value = json::value(&answer);
            value["paper"] = Value::Bool(false);
            context.output.print(&value, |painter| {
                show::sale(&answer, sale.quantity, &context.time_zone, painter)
            })?;
            Ok(Exit::granted(answer.is_granted()))
        }
        Sold::OnPaper(receipt) => {
            context.output.print(&to_json(&receipt), |painter| {
                in_words(&receipt, sale.quantity, &context.time_zone, painter)
            })?;
            Ok(Exit::Ok)
        }
    }
}

fn to_json(receipt: &PaperReceipt) -> Value {
    let sold_at = Timestamp::from_millisecond(receipt.sold_at_ms);
    json!({
        "paper": true,
        "request_id": receipt.request_id.to_string(),
        "sequence": receipt.sequence,
        "sold_at": sold_at.map(|at| at.to_string()).ok(),
        "cause": receipt.cause,
        "maybe_recorded": receipt.maybe_recorded,
        "clock_ahead_ms": receipt.clock_ahead_ms,
        "is_time_wrong": receipt.is_time_wrong,
        "waiting": receipt.waiting,
    })
}

fn in_words(receipt: &PaperReceipt, quantity: u32, zone: &TimeZone, painter: Painter) -> String {
    let headline = format!("SOLD ON PAPER: {}, written down", show::units(quantity));
    let mut details = vec![
        ("slip", receipt.sequence.to_string()),
        ("request", receipt.request_id.to_string()),
        ("sold", time::short(timestamp(receipt.sold_at_ms), zone)),
        ("why", receipt.cause.clone()),
        (
            "waiting",
            format!("{} to be uploaded", slips(receipt.waiting)),
        ),
    ];
    if receipt.is_time_wrong {
        let note = format!(
            "WRONG TIME: this machine's clock was set back; correct the slip with `quorate terminal correct-time {} TIME`",
            receipt.sequence
        );
        details.push(("clock", painter.paint(Style::Warning, &note)));
    } else if receipt.clock_ahead_ms != 0 {
        let error = SignedDuration::from_secs((receipt.clock_ahead_ms / 1000).saturating_abs());
        let direction = match receipt.clock_ahead_ms > 0 {
            true => "ahead",
            false => "behind",
        };
        let note = format!(
            "this machine's clock was {error:#} {direction} at the last online sale, and the slip's time is corrected for that. \
             Set the clock after the outage. If the slip is rejected for its time, run `quorate terminal correct-time {} TIME`",
            receipt.sequence
        );
        details.push(("clock", painter.paint(Style::Warning, &note)));
    }
    if receipt.maybe_recorded {
        let note = "it may be recorded already; after the upload it counts once";
        details.push(("note", note.to_owned()));
    }
    format!(
        "{}\n{}\n\nupload it with `quorate terminal hand-in`",
        painter.paint(Style::Warning, &headline),
        facts(details)
    )
}

pub(super) fn slips(count: usize) -> String {
    match count {
        1 => "1 slip".to_owned(),
        count => format!("{count} slips"),
    }
}

impl From<SellError> for Failure {
    fn from(error: SellError) -> Self {
        match error {
            SellError::Refused(error) => error.into(),
            SellError::Shape(_) => Self {
                reason: Some(ErrorReason::InvalidCitizenId),
                ..Self::usage(error.to_string())
            }
            .next("read the card again"),
            SellError::NoKey | SellError::Seal(_) => {
                Self::new(Exit::Unavailable, error.to_string())
            }
            SellError::Journal(_) => {
                Self::unexpected(error.to_string()).next("nothing was sold; keep the goods")
            }
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use quorate_proto::ids::RequestId;

    use super::*;
    use crate::ui::output::{Format, Output};

    #[test]
    fn a_paper_sale_names_the_next_step() {
        let receipt = PaperReceipt {
            request_id: RequestId::from_bytes([1; 16]).unwrap(),
            sequence: 3,
            sold_at_ms: 1_583_886_300_000,
            clock_ahead_ms: -259_200_000,
            is_time_wrong: false,
            cause: "no gateway answers".to_owned(),
            maybe_recorded: true,
            waiting: 2,
        };
        let zone = TimeZone::get("Asia/Seoul").unwrap();
        let painter = Output::new(Format::Json, true).painter();
        let text = in_words(&receipt, 2, &zone, painter);
        assert!(
            text.starts_with("SOLD ON PAPER: 2 units, written down"),
            "{text}"
        );
        assert!(text.contains("Wed 11 Mar 2020 09:25:00"), "{text}");
        assert!(text.contains("2 slips to be uploaded"), "{text}");
        assert!(text.contains("it counts once"), "{text}");
        assert!(text.contains("clock was 72h behind"), "{text}");
        assert_eq!(to_json(&receipt)["paper"], true);
        assert_eq!(to_json(&receipt)["sold_at"], "2020-03-11T00:25:00Z");
    }
}
