//! Keeps a journal in step with the cluster's history: its settled slips, settlements and voids wait again when the cluster may have
//! lost them, and are removed when they are old.

use std::time::Duration;

use quorate_client::ReadError;
use quorate_link::Env;

use crate::{
    journal::{Journal, JournalError, SharedJournal},
    online::Online,
};

/// Asks whether the cluster may have lost the settled slips of a journal; then they wait again. Also removes those that are too
/// old. [`hand_in`](crate::hand_in) does this, and so does [`sell_order`](crate::PointOfSale::sell_order) after an online sale.
///
/// # Errors
/// No gateway has said what the history is.
pub async fn watch_history<O: Online>(
    online: &O,
    journal: &SharedJournal,
    env: &Env,
    patience: Duration,
) -> Result<(), ReadError> {
    let is_concerned = journal.lock().slips().has_anything_to_resend();
    let watched = if is_concerned {
        online.watch_history(patience).await
    } else {
        Ok(())
    };
    expire(online, journal, env, Journal::expire);
    note(online, journal);
    // A terminal that was switched off for days must first learn of a restore in that time.
    let stored = journal.lock().slips().history();
    if watched.is_ok() && online.history().id.is_none_or(|id| stored == Some(id)) {
        expire(online, journal, env, Journal::expire_corrections);
    }
    watched
}

/// Stores the history of the last login. Returns whether it has changed.
pub(crate) fn note(online: &impl Online, journal: &SharedJournal) -> bool {
    let Some(history) = online.history().id else {
        return false;
    };
    let noted = journal.lock().note_history(history);
    noted.unwrap_or_else(|error| {
        tracing::warn!(%error, "cannot store the cluster's history; slips that it has lost are not uploaded again yet");
        false
    })
}

/// Goes by this machine's clock only as far as a clock of the cluster agrees: a removed slip cannot be uploaded again.
fn expire(
    online: &impl Online,
    journal: &SharedJournal,
    env: &Env,
    remove: fn(&mut Journal, i64) -> Result<(), JournalError>,
) {
    let mut journal = journal.lock();
    let answered_at_ms = journal.slips().clock().map(|clock| clock.answered_at_ms);
    let Some(cluster_ms) = online.history().gateway_time_ms.max(answered_at_ms) else {
        return;
    };
    let now_ms = journal.slips().ledger_time_ms(env.unix_ms());
    if let Err(error) = remove(&mut journal, now_ms.min(cluster_ms)) {
        tracing::warn!(%error, "cannot remove old slips or corrections");
    }
}
