//! `quorate terminal sell`: sells online if a gateway answers, on paper if none does.

use clap::Args;
use jiff::{SignedDuration, Timestamp, tz::TimeZone};
use quorate_client::{Order, RequestId, Terminal};
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    quantity::with_largest_sale,
    ui::{
        counter, json,
        output::{Painter, Style, counted, facts},
        time,
    },
};
use quorate_proto::{ids::ProgramId, status::ErrorReason, time::timestamp};
use quorate_terminal::{Objection, PaperReceipt, PointOfSale, Review, SellError, Sold};
use serde_json::{Value, json};

use super::{open, read_slips, resend};
use crate::counter::{
    args::{self, ClerkArgs, NewRequest, SaleArgs, TypedSale},
    goods::{self, Goods},
    sold,
    ticket::TicketArg,
};

#[derive(Args, Debug)]
pub(crate) struct SellArgs {
    #[command(flatten)]
    sale: SaleArgs,

    #[command(flatten)]
    how: HowArgs,
}

#[derive(Args, Debug)]
struct HowArgs {
    #[command(flatten)]
    clerk: ClerkArgs,

    #[command(flatten)]
    ticket: TicketArg,

    #[command(flatten)]
    request: NewRequest,

    /// Write a slip without asking a gateway
    #[arg(long)]
    on_paper: bool,
}

pub(super) async fn run(args: SellArgs, context: &CliContext) -> Result<Exit, Failure> {
    let program = match goods::configured(args.sale.program, context)? {
        Some(program) => program,
        None => open::default_program(args.how.on_paper, context).await?,
    };
    // The journal is not locked while the clerk types.
    let typed = args.sale.typed(program, context)?;
    open::with_terminal(context, async |it| {
        sell(it, &args.how, program, typed, context).await
    })
    .await
}

async fn sell(
    terminal: &PointOfSale<Terminal>,
    args: &HowArgs,
    program: ProgramId,
    typed: TypedSale,
    context: &CliContext,
) -> Result<Exit, Failure> {
    let request_id = args.request.id(&context.env);
    let stored = || terminal.journal().lock().slips().summary(program).cloned();
    let needs_summary = stored().is_none() && !typed.is_plain(context.env.unix_ms());
    if needs_summary
        && !args.on_paper
        && !terminal.is_offline()
        && let Err(error) = terminal.prepare(program, open::patience(context)).await
    {
        tracing::debug!(%error, "the program is not known yet");
    }
    let summary = stored().or_else(|| terminal.online().known_program(program));
    let order = typed.to_sell(summary.as_ref(), args.clerk)?;
    let ticket = args.ticket.of(request_id, &order);
    let had_slip = terminal.journal().lock().slips().find(request_id).is_some();
    let was_resending = resend::is_resending(terminal.journal());
    let limit = open::patience(context);
    let sold = if args.on_paper {
        let cause = "--on-paper was given".to_owned();
        let written = terminal.sell_order_on_paper(request_id, &order, cause, false);
        Ok(Sold::OnPaper(written.map_err(failure)?))
    } else {
        terminal.sell_order(request_id, &order, limit).await
    };
    let (online, journal) = (terminal.online(), terminal.journal());
    let receipt = match sold {
        Ok(Sold::OnPaper(receipt)) => receipt,
        Ok(Sold::Online(answer)) => {
            let exit = sold::print(&answer, &order, Some(journal), ticket, online, context).await;
            resend::after_sale(terminal, was_resending, context).await;
            return exit;
        }
        Err(error) => return Err(with_largest_sale(failure(error), program, online, limit).await),
    };
    let (review, program) = (
        terminal.review_order(&order, Some(request_id)),
        &summary.unwrap_or_default(),
    );
    let goods = Goods::of_sale(&order.sale, journal.lock().slips().programs());
    let lines = journal.lock().slips().sold_lines(request_id);
    let [lines, left] =
        [lines.unwrap_or_default(), review.remaining.clone()].map(|lines| goods.named(lines));
    let (mut value, mut details) = (goods.added_to(to_json(&receipt, &review)), goods.facts());
    (value["lines"], value["remaining_before"]) = (json::lines(&lines), json::lines(&left));
    let mut sold = counter::goods(program, &lines);
    if !left.is_empty() {
        let left = counter::goods(program, &left);
        let text = format!("at most {left}; sales of other terminals are not known");
        details.push(("left before", text));
    }
    let has_amount = |objection: &Objection| {
        matches!(
            objection,
            Objection::OverAmount(_) | Objection::LargestSale(_)
        )
    };
    if !program.unit.is_empty() && review.objections.iter().any(has_amount) {
        details.insert(0, ("unit of limits", program.unit.clone()));
    }
    if order.or_less {
        sold.insert_str(0, "up to ");
        let sale = request_id.to_string();
        details.push(counter::how_to_settle(program, &sale, &lines));
    }
    value["repeated"] = json!(had_slip);
    if had_slip {
        let note = "NOTHING NEW WAS WRITTEN: this sale has a slip already";
        details.insert(0, ("repeated", note.to_owned()));
    }
    if let Some(ticket) = ticket {
        value["ticket_used"] = json!(false);
        details.push(("ticket", ticket.advice(goods)));
    }
    context.output.show(&value, |painter| {
        in_words(
            &receipt,
            &sold,
            &review,
            details,
            &context.time_zone,
            painter,
        )
    })
}

/// For `quorate sell`, which writes no slip. It locks the journal only for a customer whose slip waits.
pub(crate) async fn count_waiting_slips(
    request_id: RequestId,
    order: &Order,
    by: &Terminal,
    context: &CliContext,
) -> Result<(), Failure> {
    if !read_slips(context)?.has_waiting_slip_of(&order.sale, by.identity()) {
        return Ok(());
    }
    let cause = open::with_terminal(context, async |it| {
        let counted = it.count_waiting_slips(request_id, order, context.time_limit);
        counted.await.map_err(failure)
    });
    cause.await?.map_or(Ok(()), |cause| {
        Err(Failure::new(Exit::Unavailable, cause).next("`quorate terminal sell` sells on paper"))
    })
}

fn to_json(receipt: &PaperReceipt, review: &Review) -> Value {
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
        "is_rule_known": review.is_rule_known,
        "objections": review.objections.iter().map(|it| it.name()).collect::<Vec<_>>(),
    })
}

fn in_words(
    receipt: &PaperReceipt,
    sold: &str,
    review: &Review,
    mut details: Vec<(&str, String)>,
    zone: &TimeZone,
    painter: Painter,
) -> String {
    let mut headline = format!("SOLD ON PAPER: {sold}, written down");
    headline = painter.paint(Style::Warning, &headline);
    for objection in &review.objections {
        let line = format!("AGAINST THE STORED RULE: {objection}");
        headline += &format!("\n{}", painter.paint(Style::Bad, &line));
    }
    details.extend([
        ("slip", receipt.sequence.to_string()),
        ("request", receipt.request_id.to_string()),
        ("sold", time::short(timestamp(receipt.sold_at_ms), zone)),
        ("why", receipt.cause.clone()),
        (
            "waiting",
            format!("{} to be uploaded", counted(receipt.waiting, "slip")),
        ),
        (
            "to undo it",
            format!("quorate void --sale {}", receipt.request_id),
        ),
    ]);
    if !review.is_rule_known {
        details.push((
            "rule",
            "not known here, so the sale was not checked against it".to_owned(),
        ));
    }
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
        "{headline}\n{}\n\nthe next online sale uploads it, and so does `quorate terminal hand-in`",
        facts(details)
    )
}

/// The exit code and the advice for a sale that was not made.
pub(super) fn failure(error: SellError) -> Failure {
    match error {
        SellError::Objected { .. } => args::objected(error.to_string()),
        SellError::Refused(error) => error.into(),
        SellError::Shape(_) => Failure {
            reason: Some(ErrorReason::InvalidCitizenId),
            ..Failure::usage(error.to_string())
        }
        .next("read the card again"),
        SellError::NoKey | SellError::Seal(_) => Failure::new(Exit::Unavailable, error.to_string()),
        SellError::Journal(_) => {
            Failure::unexpected(error.to_string()).next("nothing was sold; keep the goods")
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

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
        let painter = Painter::default();
        let mut review = Review::default();
        review.objections.push(Objection::NotTheirDay);
        let text = in_words(&receipt, "2 units", &review, Vec::new(), &zone, painter);
        for part in [
            "SOLD ON PAPER: 2 units, written down\nAGAINST THE STORED RULE: not this person's day",
            "quorate void --sale 01010101-",
            "Wed 11 Mar 2020 09:25:00",
            "2 slips to be uploaded",
            "it counts once",
            "clock was 72h behind",
        ] {
            assert!(text.contains(part), "{text}");
        }
        assert_eq!(to_json(&receipt, &review)["paper"], true);
        assert_eq!(
            to_json(&receipt, &review)["sold_at"],
            "2020-03-11T00:25:00Z"
        );
    }
}
