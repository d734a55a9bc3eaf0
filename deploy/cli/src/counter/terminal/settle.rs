//! `quorate terminal settle`: settles a sale online if a gateway answers, and otherwise in the journal.

use jiff::tz::TimeZone;
use quorate_client::{NationalId, SaleLine, Terminal};
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    ui::{
        counter, json,
        output::{Style, facts, further_table},
        time,
    },
};
use quorate_proto::{
    ids::{ProgramId, RequestId},
    time::timestamp,
    v1::{SettleRefusal, SettleResponse},
};
use quorate_terminal::{HandedOver, OpenSale, PointOfSale, Settlement, Settling, Slips};
use serde_json::{Value, json};

use super::{open, peek::peek_at_slips, sell, slip_text};
use crate::counter::{
    args::TypedId,
    goods::{self, Goods},
    settlement::{self, SettleArgs},
};

pub(crate) async fn run(args: SettleArgs, context: &CliContext) -> Result<Exit, Failure> {
    let (person, known) = (&args.person, peek_at_slips(context));
    let of_sale = args.sale.and_then(|sale| known.program_of(sale));
    let program = match goods::configured(person.program.or(of_sale), context)? {
        Some(program) => program,
        None => open::default_program(false, context).await?,
    };
    // The journal is not locked while the clerk types.
    let needs_no_id =
        |sale| known.find(sale).is_some() || (known.has_id_of(sale) && !person.citizen.is_given());
    let typed = if args.sale.is_some_and(needs_no_id) {
        person.citizen.skip(context)?;
        None
    } else {
        Some(person.citizen.typed(context)?)
    };
    open::with_terminal(context, async |it| {
        settle(it, &args, &known, program, typed, context).await
    })
    .await
}

/// `known` is the journal as it was before the clerk typed.
async fn settle(
    terminal: &PointOfSale<Terminal>,
    args: &SettleArgs,
    known: &Slips,
    program: ProgramId,
    typed: Option<TypedId>,
    context: &CliContext,
) -> Result<Exit, Failure> {
    let patience = open::patience(context);
    if known.summary(program).is_none() {
        terminal.prepare(program, patience).await?;
    }
    let summary = terminal.journal().lock().slips().summary(program).cloned();
    let summary = settlement::require_lines(program, summary)?;
    let citizen = typed.map(|typed| typed.under(Some(&summary)));
    let sale = match (args.sale, &citizen) {
        (Some(sale), Some(citizen))
            if known.program_of(sale).is_none() && !terminal.is_offline() =>
        {
            take_over_if_open(sale, citizen, program, terminal, context).await?;
            sale
        }
        (Some(sale), _) => sale,
        (None, Some(citizen)) => open_sale_of(citizen, program, terminal, context).await?,
        (None, None) => unreachable!("without a sale, the ID is read"),
    };
    let request_id = args.request.id(&context.env);
    let handed = HandedOver::new(sale, program, citizen, args.lines());
    let settling = terminal
        .settle(request_id, &handed, patience)
        .await
        .map_err(sell::failure)?;
    let goods = Goods::of_program(program);
    let journal = terminal.journal().lock();
    let slips = journal.slips();
    if let Settling::Answered(answer) = &settling {
        let mut answer = answer.clone();
        if slips.settlement(sale).is_some_and(was_settled_alike) {
            answer.settled = true;
            answer.set_refusal(SettleRefusal::Unspecified);
        }
        let mut value = goods.with(&answer);
        (value["paper"], value["waiting"]) = (json!(false), json!(false));
        return settlement::print(&answer, &value, &summary, context);
    }
    let (lines, waits) = (
        handed_over(slips, sale),
        slips.waits(sale) || settling == Settling::Waiting,
    );
    let request_id = slips
        .settlement(sale)
        .map_or(request_id, |it| it.request_id);
    let slip = slips.find(sale);
    let is_rejected = slip.is_some_and(|it| it.settled.is_some() && !it.is_accepted());
    let value = goods.added_to(json!({
        "paper": true,
        "settled": !is_rejected,
        "waiting": waits,
        "request_id": request_id.to_string(),
        "lines": json::lines(&lines),
        "slip": slip.map(|entry| entry.slip.message().sequence),
    }));
    context.output.print(&value, |painter| {
        let handed = counter::goods(&summary, &lines);
        let headline = if is_rejected {
            painter.paint(
                Style::Bad,
                "NOT SETTLED: the ledger has rejected the slip; tell an operator",
            )
        } else {
            painter.paint(
                Style::Warning,
                &format!("SETTLED ON PAPER: {handed} handed over"),
            )
        };
        let mut details = goods.facts();
        if let Some(entry) = slip {
            let state = slip_text::state_in_words(entry, slips);
            details.push((
                "slip",
                format!("{}: {state}", entry.slip.message().sequence),
            ));
        }
        details.push(("sale", sale.to_string()));
        if waits {
            details.push((
                "next",
                "`quorate terminal hand-in` settles it in the ledger".to_owned(),
            ));
        }
        format!("{headline}\n{}", facts(details))
    })?;
    Ok(Exit::granted(!is_rejected))
}

/// Whether another terminal has settled the sale with the same quantities.
fn was_settled_alike(settlement: &Settlement) -> bool {
    settlement.answer.as_ref().is_some_and(|answer| {
        answer.refusal() == SettleRefusal::AlreadySettled
            && SaleLine::of_answer(&answer.lines) == settlement.lines()
    })
}

/// Makes an open sale of another terminal this one's, so that it counts in the next outage. It can be settled without that too.
async fn take_over_if_open(
    sale: RequestId,
    citizen: &NationalId,
    program: ProgramId,
    terminal: &PointOfSale<Terminal>,
    context: &CliContext,
) -> Result<(), Failure> {
    let found = terminal.find_open_sales(citizen, program, open::patience(context));
    let found = found.await.unwrap_or_default();
    match found.iter().find(|it| it.sale == sale) {
        Some(open) => terminal.take_over(open, citizen).map_err(sell::failure),
        None => Ok(()),
    }
}

/// The customer's only open sale at this site, whichever terminal has made it.
async fn open_sale_of(
    citizen: &NationalId,
    program: ProgramId,
    terminal: &PointOfSale<Terminal>,
    context: &CliContext,
) -> Result<RequestId, Failure> {
    let found = terminal.find_open_sales(citizen, program, open::patience(context));
    match &found.await?[..] {
        [] => Err(
            Failure::usage("this customer has no open sale at this site")
                .next("name the sale with --sale; `quorate history` lists them"),
        ),
        [only] => {
            terminal.take_over(only, citizen).map_err(sell::failure)?;
            Ok(only.sale)
        }
        several => {
            let listed = open_in_words(several, &context.time_zone);
            let what = format!("this customer has several open sales at this site{listed}");
            Err(Failure::usage(what).next("name one with --sale"))
        }
    }
}

pub(super) fn open_to_json(open: &[OpenSale]) -> Value {
    let one = |open: &OpenSale| {
        json!({
            "request_id": open.sale.to_string(),
            "program": open.program.to_string(),
            "sold_at": jiff::Timestamp::from_millisecond(open.at_ms).ok().map(|at| at.to_string()),
            "lines": json::lines(&open.lines),
            "paper": open.is_on_paper,
            "answered": open.is_answered,
        })
    };
    open.iter().map(one).collect()
}

/// A table after an empty line; nothing if there are none.
pub(super) fn open_in_words(open: &[OpenSale], zone: &TimeZone) -> String {
    let rows = open.iter().map(|open| {
        let granted = if open.is_answered {
            lines_in_words(&open.lines)
        } else {
            "NOT ANSWERED: settle it with 0".to_owned()
        };
        let sold = time::short(timestamp(open.at_ms), zone);
        [open.sale.to_string(), sold, granted]
    });
    further_table(["open sale", "sold", "up to"], rows)
}

fn lines_in_words(lines: &[SaleLine]) -> String {
    let lines = SaleLine::to_messages(lines).into_iter();
    let lines = lines.map(|it| format!("{}={}", it.product, it.quantity));
    lines.collect::<Vec<_>>().join(" ")
}

/// What the journal says was handed over.
fn handed_over(slips: &Slips, sale: RequestId) -> Vec<SaleLine> {
    if let Some(settlement) = slips.settlement(sale) {
        return settlement.lines();
    }
    let mut lines = slips.sold_lines(sale).unwrap_or_default();
    if slips.undo(sale).is_some() {
        lines
            .iter_mut()
            .for_each(|line| line.quantity = Default::default());
    }
    lines
}

/// Stored settlements, the oldest first.
pub(super) fn listed(slips: &Slips, is_listed: impl Fn(&Settlement) -> bool) -> Vec<Settlement> {
    let mut listed: Vec<_> = slips
        .settlements()
        .filter(|it| is_listed(it))
        .cloned()
        .collect();
    listed.sort_by_key(|settlement| settlement.at_ms);
    listed
}

pub(super) fn to_json(settlements: &[Settlement]) -> Value {
    let one = |settlement: &Settlement| {
        json!({
            "request_id": settlement.request_id.to_string(),
            "sale_request_id": settlement.sale.to_string(),
            "lines": settlement.request.lines.iter().map(json::value).collect::<Vec<_>>(),
            "answer": settlement.answer.as_ref().map(json::value),
        })
    };
    settlements.iter().map(one).collect()
}

/// A table after an empty line; nothing if there are none.
pub(super) fn in_words(settlements: &[Settlement]) -> String {
    let rows = settlements.iter().map(|settlement| {
        let outcome = match &settlement.answer {
            None => "not sent yet".to_owned(),
            Some(SettleResponse { settled: true, .. }) => "settled".to_owned(),
            Some(_) if was_settled_alike(settlement) => "settled by another terminal".to_owned(),
            Some(refused) if refused.lines.is_empty() => {
                format!("NOT SETTLED: {}", refused.refusal().text())
            }
            Some(refused) => {
                let counted = lines_in_words(&SaleLine::of_answer(&refused.lines));
                format!(
                    "NOT SETTLED: {}; it counts {counted}",
                    refused.refusal().text()
                )
            }
        };
        [
            settlement.sale.to_string(),
            lines_in_words(&settlement.lines()),
            outcome,
        ]
    });
    further_table(["settlement of", "handed over", "outcome"], rows)
}
