//! Keeps a journal in step with the cluster's history: its settled slips wait again when the cluster may have lost them, and are
//! removed when it can no longer record them.

use std::time::Duration;

use quorate_client::ReadError;
use quorate_link::Env;

use crate::{journal::SharedJournal, online::Online};

/// Asks whether the cluster may have lost the settled slips of a journal; then they wait again. Also removes those that are too
/// old. [`hand_in`](crate::hand_in) does this, and so does [`PointOfSale::sell`](crate::PointOfSale::sell) after an online sale.
///
/// # Errors
/// No gateway has said what the history is.
pub async fn watch_history<O: Online>(
    online: &O,
    journal: &SharedJournal,
    env: &Env,
    patience: Duration,
) -> Result<(), ReadError> {
    let has_slips = {
        let journal = journal.lock();
        !journal.slips().entries().is_empty() || journal.slips().settlements().next().is_some()
    };
    let watched = if has_slips {
        online.watch_history(patience).await
    } else {
        Ok(())
    };
    expire(online, journal, env);
    note(online, journal);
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
fn expire(online: &impl Online, journal: &SharedJournal, env: &Env) {
    let mut journal = journal.lock();
    let answered_at_ms = journal.slips().clock().map(|clock| clock.answered_at_ms);
    let Some(cluster_ms) = online.history().gateway_time_ms.max(answered_at_ms) else {
        return;
    };
    let now_ms = journal.slips().ledger_time_ms(env.unix_ms());
    if let Err(error) = journal.expire(now_ms.min(cluster_ms)) {
        tracing::warn!(%error, "cannot remove old slips");
    }
}
