//! `quorate terminal settle`: settles a sale online if a gateway answers, and otherwise in the journal.

use quorate_client::SaleLine;
use quorate_proto::{ids::RequestId, v1::SettleResponse};
use quorate_shell::{
    context::CliContext,
    exit::{Exit, Failure},
    ui::{
        counter, json,
        output::{Style, facts, table},
    },
};
use quorate_terminal::{HandedOver, Settlement, Settling, Slips};
use serde_json::{Value, json};

use super::{open, peek::peek_at_slips, sell, slip_text};
use crate::counter::{
    goods::{self, Goods},
    settlement::{self, SettleArgs},
};

pub(crate) async fn run(args: SettleArgs, context: &CliContext) -> Result<Exit, Failure> {
    let (sale, person, known) = (args.sale.sale, &args.sale.person, peek_at_slips(context));
    let program = match goods::configured(person.program.or(known.program_of(sale)), context)? {
        Some(program) => program,
        None => open::default_program(false, context).await?,
    };
    // The journal is not locked while the clerk types.
    let typed = if known.find(sale).is_some() {
        person.citizen.skip(context)?;
        None
    } else {
        Some(person.citizen.typed(context)?)
    };
    let (terminal, patience) = (open::point_of_sale(context)?, open::patience(context));
    if known.summary(program).is_none() {
        terminal.prepare(program, patience).await?;
    }
    let summary = terminal.journal().lock().slips().summary(program).cloned();
    let summary = settlement::require_lines(program, summary)?;
    let citizen = typed.map(|typed| typed.under(Some(&summary)));
    let request_id = args.request.id(&context.env);
    let handed = HandedOver::new(sale, program, citizen, args.lines());
    let settling = terminal
        .settle(request_id, &handed, patience)
        .await
        .map_err(sell::failure)?;
    let goods = Goods::of_program(program);
    if let Settling::Answered(answer) = &settling {
        let mut value = goods.with(answer);
        (value["paper"], value["waiting"]) = (json!(false), json!(false));
        return settlement::print(answer, &value, &summary, context);
    }
    let journal = terminal.journal().lock();
    let slips = journal.slips();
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
        "lines": SaleLine::to_messages(&lines).iter().map(json::value).collect::<Vec<_>>(),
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

/// Notes in the journal that a sale was undone, so that it does not count against its card in an outage.
pub(crate) fn note_void(sale: RequestId, context: &CliContext) {
    match open::journal(context) {
        Ok(journal) => journal.lock().note_handed_over(sale, &[]),
        Err(failure) => tracing::warn!(
            error = failure.what,
            "in an outage, the sale still counts against its card"
        ),
    }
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
    if settlements.is_empty() {
        return String::new();
    }
    let rows = settlements.iter().map(|settlement| {
        let lines = settlement.request.lines.iter();
        let lines: Vec<_> = lines
            .map(|it| format!("{}={}", it.product, it.quantity))
            .collect();
        let outcome = match &settlement.answer {
            None => "not sent yet".to_owned(),
            Some(SettleResponse { settled: true, .. }) => "settled".to_owned(),
            Some(refused) => format!("NOT SETTLED: {}", refused.refusal().text()),
        };
        [settlement.sale.to_string(), lines.join(" "), outcome]
    });
    format!(
        "\n\n{}",
        table(["settlement of", "handed over", "outcome"], &[], rows)
    )
}
