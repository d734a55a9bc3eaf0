//! Lists every person of a history once more, so that the checker sees what was recorded.

use std::{collections::BTreeSet, time::Duration};

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use quorate_check::history::{Call, answers};
use quorate_client::ReadError;
use quorate_proto::v1::ListSalesResponse;
use quorate_shell::{context::CliContext, exit::Failure, ui::progress};

use super::{
    history::{Caller, HistoryFile},
    plan::{Act, Order},
    testbed::Testbed,
};

/// Concurrent lists.
const LISTS: usize = 512;

/// Each list has a client number of its own, which no client of the load has.
const FIRST_CLIENT: u64 = 1 << 31;

/// Attempts for each list: the cluster may be electing leaders.
const ATTEMPTS: u32 = 5;

/// Between two attempts.
const PAUSE: Duration = Duration::from_secs(1);

/// # Errors
/// A list failed: the history cannot be checked.
pub(super) async fn audit(
    history: &HistoryFile,
    testbed: &Testbed,
    context: &CliContext,
) -> Result<(), Failure> {
    let persons: BTreeSet<u64> = history.persons();
    let bar = progress::counter("lists", persons.len() as u64, context.output);
    let listed = stream::iter(FIRST_CLIENT..)
        .zip(stream::iter(persons))
        .map(|(client, person)| {
            let bar = &bar;
            async move {
                let start = context.env.monotonic();
                let sales = Ok(list(person, testbed).await?);
                let caller = Caller { client, person };
                let reply = answers::listed(&sales);
                history.add(caller, start, context.env.monotonic(), Call::List, reply);
                bar.inc(1);
                Ok::<(), ReadError>(())
            }
        })
        .buffer_unordered(LISTS)
        .try_collect::<()>()
        .await;
    bar.finish_and_clear();
    Ok(listed?)
}

async fn list(person: u64, testbed: &Testbed) -> Result<ListSalesResponse, ReadError> {
    let order = Order {
        person,
        quantity: 0,
        act: Act::Check,
    };
    let sale = testbed.sale(order);
    let terminal = testbed.any_terminal(person);
    let mut attempt = 1;
    loop {
        let answer = terminal
            .list(&sale.citizen, sale.program, testbed.time_limit)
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
