//! Puts the invented holders into a demo's register, and prints their cards.
//!
//! Invariant: the register is filled once, so that what a user changes survives a restart.

use std::fs;

use jiff::Timestamp;
use quorate_client::{AdminClient, Operator};
use quorate_common::exit::Failure;
use quorate_proto::{
    admin::IssueCardsRequest, limits::RETENTION_MS, program::Program, register::Entitlement,
};
use quorate_setup::card_files::CardFiles;
use quorate_workload::{Holder, import_holders};

use super::{
    checklist::Checklist, directory::cannot_write, invented::sites::table, layout::Layout,
    populate::CALL_TIME_MAX,
};

/// Relative to the demo's directory, as the next two. It is written when the register is filled.
pub(crate) const HOLDERS_FILE: &str = "holders.csv";
pub(crate) const CARDS_FILE: &str = "cards.csv";
pub(crate) const SHEET_FILE: &str = "cards.html";

/// Returns the text of each holder's valid card; none if the program has no cards.
pub(crate) async fn fill(
    layout: &Layout,
    program: &Program,
    holders: &[Holder],
    operator: &Operator,
    checklist: &Checklist,
    now_ms: i64,
) -> Result<Vec<String>, Failure> {
    if holders.is_empty() {
        return Ok(Vec::new());
    }
    let step = checklist.begin("holders");
    let path = layout.path(HOLDERS_FILE);
    if !path.exists() {
        if program.lists_limits() {
            import(program, holders, operator, now_ms).await?;
        }
        fs::write(&path, to_file(holders)).map_err(|error| cannot_write(&path, &error))?;
    }
    step.done(&format!(
        "{} invented holders in {}",
        holders.len(),
        path.display()
    ));
    if program.cards().is_none() {
        return Ok(Vec::new());
    }
    let step = checklist.begin("cards");
    let request = IssueCardsRequest {
        program: program.id().to_string(),
        holders: holders.iter().map(Holder::to_message).collect(),
    };
    let issued = operator.call(request, AdminClient::issue_cards, CALL_TIME_MAX);
    let cards = issued.await?.cards;
    let (table, sheet) = (layout.path(CARDS_FILE), layout.path(SHEET_FILE));
    let mut files = CardFiles::replacing(program, Some(&table), Some(&sheet))?;
    for (holder, card) in holders.iter().zip(&cards) {
        if !card.error.is_empty() {
            return Err(Failure::unexpected(format!(
                "an invented holder gets no card: {}",
                card.error
            )));
        }
        files.add(&holder.id, card)?;
    }
    files.finish()?;
    step.done(&format!(
        "their cards in {} and {}",
        table.display(),
        sheet.display()
    ));
    Ok(cards.into_iter().map(|card| card.text).collect())
}

async fn import(
    program: &Program,
    holders: &[Holder],
    operator: &Operator,
    now_ms: i64,
) -> Result<(), Failure> {
    // A row holds from its date on, so every slip that is still in time finds it. A file that a user imports is newer.
    let dated = Timestamp::from_millisecond(now_ms - RETENTION_MS).unwrap_or_default();
    let dated = program.zone().to_datetime(dated).date().to_string();
    let imported = import_holders(program.id(), &dated, holders, operator, CALL_TIME_MAX).await;
    imported.map_err(crate::load::not_enrolled)
}

/// A file as `quorate admin register import` takes it.
fn to_file(holders: &[Holder]) -> String {
    let rows = holders.iter().map(|holder| {
        let Entitlement { class, members, .. } = holder.entitlement;
        [holder.id.clone(), class.to_string(), members.to_string()]
    });
    table(["id", "class", "members"], rows)
}
