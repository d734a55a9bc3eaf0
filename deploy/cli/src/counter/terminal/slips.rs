//! `quorate terminal slips`: lists the slips of this terminal with their outcomes, or why they wait, and its open sales.

use jiff::tz::TimeZone;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    ui::{
        json,
        output::{Painter, Style, counted, table},
        show, time,
    },
};
use quorate_terminal::{Entry, ProblemKind, Slips};
use serde_json::{Value, json};

use super::{list_journal, open, problems, resend, settle, slip_text, undo};
use crate::counter::goods::Goods;

pub(super) fn run(context: &CliContext) -> Result<Exit, Failure> {
    let journal = open::journal(context)?;
    let journal = journal.lock();
    let slips = journal.slips();
    let lines = list_journal::read(context)?;
    let notable_lines = notable(&lines).map(|entry| to_json(entry, &lines));
    let (open_sales, mut problems) = (slips.open_sales(), slips.problems());
    let mut value = json!({
        "open_sales": settle::open_to_json(&open_sales),
        "problems": problems::to_json(&problems),
        "waiting": slips.all_waiting() + lines.waiting(),
        "history_id": slips.history().map(|history| history.to_string()),
        "list_lines": notable_lines.collect::<Vec<_>>(),
        "slips": slips.entries().iter().map(|entry| to_json(entry, slips)).collect::<Vec<_>>(),
    });
    let settlements = settle::listed(slips, |_| true);
    if !settlements.is_empty() {
        value["settlements"] = settle::to_json(&settlements);
    }
    // The tables of slips and settlements show their own problems.
    problems
        .retain(|it| slips.find(it.sale).is_none() && matches!(it.kind, ProblemKind::NotUndone(_)));
    context.output.show(&value, |painter| {
        in_words(slips, &lines, &context.time_zone, painter)
            + &settle::in_words(&settlements)
            + &settle::open_in_words(&open_sales, &context.time_zone)
            + &problems::in_words(&problems)
    })
}

/// The lines of paper lists that wait, or that the cluster had lost.
fn notable(lines: &Slips) -> impl Iterator<Item = &Entry> {
    lines.entries().iter().filter(|entry| {
        let sale = entry.slip.request_id();
        lines.waits(sale) || resend::state(sale, lines).is_some()
    })
}

fn to_json(entry: &Entry, slips: &Slips) -> Value {
    let settled = entry.settled.as_ref();
    json!({
        "slip": json::value(entry.slip.message()),
        "answer": settled.map(|settled| json::value(&settled.answer)),
        "refused": entry.refused.as_ref().map(|refused| json::value(&refused.answer)),
        "last_error": entry.last_error,
        "undo": slips.undo_state(entry.slip.request_id()).map(undo::to_json),
        "resend": resend::state(entry.slip.request_id(), slips),
    })
}

fn in_words(slips: &Slips, lines: &Slips, zone: &TimeZone, painter: Painter) -> String {
    let own = slips.entries().iter().map(|entry| (entry, slips));
    let entries: Vec<_> = own
        .chain(notable(lines).map(|entry| (entry, lines)))
        .collect();
    if entries.is_empty() {
        return "no slips".to_owned();
    }
    let rows = entries.iter().map(|(entry, journal)| {
        let slip = entry.slip.message();
        [
            slip_text::number(slip.sequence),
            time::short(slip.sold_at, zone),
            slip.program.clone(),
            show::products(
                &slip.lines,
                &Goods::of_slip(slip, slips.programs()).product_text(),
            ),
            show::quantities(&slip.lines, slip.quantity),
            slip.request_id.clone(),
            slip_text::state_in_words(entry, journal),
        ]
    });
    let head = [
        "slip", "sold", "program", "product", "units", "request", "outcome",
    ];
    let text = table(head, &[0, 4], rows);
    match slips.waiting() + lines.waiting() {
        0 => text,
        waiting => {
            let line = format!("{} to be handed in", counted(waiting, "slip"));
            format!("{text}\n\n{}", painter.paint(Style::Warning, &line))
        }
    }
}
