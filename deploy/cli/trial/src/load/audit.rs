//! Lists every person of a history once more, so that the checker sees what was recorded.

use std::{cell::RefCell, collections::BTreeSet, time::Duration};

use quorate_client::ReadError;
use quorate_common::{context::CliContext, exit::Failure};
use quorate_proto::{
    time::unix_ms,
    v1::{ListSalesResponse, Purchase},
};

use super::{
    history::HistoryFile,
    testbed::{Testbed, for_each},
};

/// Concurrent lists.
const LISTS: usize = 512;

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
    let known = RefCell::new(BTreeSet::from_iter(
        registered.filter(|person| persons.contains(person)),
    ));
    let is_earlier =
        |sale: &Purchase| sale.sold_at.as_ref().and_then(unix_ms) < Some(history.started_ms);
    let add_list = async |person: u64| {
        let start = context.env.monotonic();
        let sales = list(person, testbed).await?;
        if sales.purchases.iter().any(is_earlier) {
            known.borrow_mut().insert(person);
        }
        let record = |by| customers.holders.listed(by, person, &Ok(sales));
        history.add(0, start..context.env.monotonic(), record);
        Ok(())
    };
    for_each("lists", persons.into_iter(), LISTS, add_list, context).await?;
    let known = known.into_inner();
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
