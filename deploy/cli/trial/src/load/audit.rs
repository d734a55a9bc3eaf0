//! Lists every person of a history once more, so that the checker sees what was recorded.

use std::{collections::BTreeSet, time::Duration};

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use quorate_client::ReadError;
use quorate_common::{context::CliContext, exit::Failure, ui::progress};
use quorate_proto::{
    time::unix_ms,
    v1::{ListSalesResponse, Purchase},
};

use super::{history::HistoryFile, testbed::Testbed};

/// Concurrent lists.
const LISTS: usize = 512;

/// Each list has a client number of its own, which no client of the load has.
const FIRST_CLIENT: u64 = 1 << 31;

/// Attempts for each list: the cluster may be electing leaders.
const ATTEMPTS: u32 = 5;

/// Between two attempts.
const PAUSE: Duration = Duration::from_secs(1);

/// Returns the persons who had a sale or another row before the load.
///
/// # Errors
/// A list failed: the history cannot be checked.
pub(super) async fn audit(
    history: &HistoryFile,
    testbed: &Testbed,
    context: &CliContext,
) -> Result<BTreeSet<u64>, Failure> {
    let persons: BTreeSet<u64> = history.persons();
    let customers = &testbed.customers;
    let registered = customers.registered_before.iter().copied();
    let mut known: BTreeSet<u64> = registered.filter(|it| persons.contains(it)).collect();
    let is_earlier =
        |sale: &Purchase| sale.sold_at.as_ref().and_then(unix_ms) < Some(history.started_ms);
    let bar = progress::counter("lists", persons.len() as u64, context.output);
    let listed = stream::iter(FIRST_CLIENT..)
        .zip(stream::iter(persons))
        .map(|(client, person)| {
            let bar = &bar;
            async move {
                let start = context.env.monotonic();
                let sales = list(person, testbed).await?;
                let has_bought = sales.purchases.iter().any(is_earlier);
                let record = |by| customers.holders.listed(by, person, &Ok(sales));
                history.add(client, 0, start..context.env.monotonic(), record);
                bar.inc(1);
                Ok::<_, ReadError>(has_bought.then_some(person))
            }
        })
        .buffer_unordered(LISTS)
        .try_collect::<Vec<_>>()
        .await;
    bar.finish_and_clear();
    known.extend(listed?.into_iter().flatten());
    if !known.is_empty() {
        tracing::warn!(
            holders = known.len(),
            "the cluster knew some holders before the load, so their answers cannot be checked"
        );
    }
    Ok(known)
}

async fn list(person: u64, testbed: &Testbed) -> Result<ListSalesResponse, ReadError> {
    let id = testbed.customers.holders.id(person);
    let terminal = testbed.any_terminal(person);
    let mut attempt = 1;
    loop {
        let answer = terminal
            .list(&id, testbed.program, testbed.time_limit)
            .await;
        match answer {
            Err(ReadError::Unavailable(_)) if attempt < ATTEMPTS => {
                testbed.env.sleep(PAUSE).await;
                attempt += 1;
            }
            answer => return answer,
        }
    }
}
