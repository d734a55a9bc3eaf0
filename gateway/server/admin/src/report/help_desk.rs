//! The work of the help desk, by day and operator, with the calls of portals.

use std::{
    collections::{BTreeMap, VecDeque},
    iter::from_fn,
    sync::Arc,
};

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use quorate_gateway_access::errors;
use quorate_gateway_api::{parse::dates, service::Shared};
use quorate_gateway_view::directory::Target;
use quorate_proto::{
    actor,
    admin::{HelpDeskDay, ReportHelpDeskRequest, ReportHelpDeskResponse},
    audit::POSITION,
    desk::{DeskAction, DeskDay},
    limits::TIME_MS_MAX,
    query::{Page, Query},
    shard_map::ShardMap,
    time::LocalDay,
    v1::Line,
};
use tonic::Status;

use super::Report;
use crate::{Responses, Unrecorded, pages};

/// Ends with the last day, or with the first error.
pub(crate) async fn help_desk(
    shared: &Arc<Shared>,
    request: ReportHelpDeskRequest,
    call: Unrecorded,
) -> Result<Responses<ReportHelpDeskResponse>, Status> {
    let report = Report::begin(shared, call, "all operators").await?;
    let day = |field, text: &str, default_ms| match text {
        "" => Ok(LocalDay::of_utc(default_ms)),
        text => dates::date(field, text).map(LocalDay::from),
    };
    let (first, last) = (
        day("first_date", &request.first_date, 0)?,
        day("last_date", &request.last_date, TIME_MS_MAX)?,
    );
    if first > last {
        return Err(errors::invalid(
            "first_date",
            "the first day must not be after the last",
        ));
    }
    let portals = portal_days(&report, first, last).await?;
    let pages = stream::try_unfold(
        (report, portals, Some(Vec::new())),
        move |(report, mut portals, after)| async move {
            let Some(after) = after else {
                return Ok(None);
            };
            let page = pages::request(after);
            let read = report.shared.read(
                Target::Position(POSITION),
                Query::DeskDays { first, last, page },
                report.deadline(),
            );
            let page: Page<DeskDay> = read.await?.answer;
            let mut days = Vec::new();
            for done in page.rows {
                days.extend(from_fn(|| portals.pop_front_if(|it| it.day <= done.day)));
                days.push(done);
            }
            let next = Some(page.next).filter(|next| !next.is_empty());
            if next.is_none() {
                days.extend(portals.drain(..));
            }
            let days = days.iter().map(|it| message(it, &report.map)).collect();
            Ok(Some((
                ReportHelpDeskResponse { days },
                (report, portals, next),
            )))
        },
    );
    Ok(pages.boxed())
}

/// The sums of all shards, by day and portal. There are few portals, so they fit into memory.
async fn portal_days(
    report: &Arc<Report>,
    first: LocalDay,
    last: LocalDay,
) -> Result<VecDeque<DeskDay>, Status> {
    let query = move |page| Query::PortalDays { first, last, page };
    let mut pages = report.clone().rows::<DeskDay>(query).boxed();
    let mut sums = BTreeMap::new();
    while let Some((_, days)) = pages.try_next().await? {
        for done in days {
            // No operator has a colon in their name, and members of staff begin with "staff:".
            let name = format!("portal:{}", done.operator);
            let sum = sums.entry((done.day, done.operator));
            let sum = sum.or_insert_with(|| DeskDay::new(done.day, &name));
            sum.refused += done.refused;
            for (action, count) in done.counts {
                *sum.counts.entry(action).or_default() += count;
            }
        }
    }
    Ok(sums.into_values().collect())
}

fn message(done: &DeskDay, map: &ShardMap) -> HelpDeskDay {
    let narrow = |count: u64| u32::try_from(count).unwrap_or(u32::MAX);
    let count = |action| done.counts.get(&action).copied().map_or(0, narrow);
    let granted = done.granted.iter().map(|(product, steps)| Line {
        product: product.to_string(),
        quantity: map.decimals(*product).text(*steps),
    });
    HelpDeskDay {
        date: done.day.date().to_string(),
        operator: actor::name(&done.operator).to_owned(),
        grants: count(DeskAction::Grant),
        granted: granted.collect(),
        new_rows: count(DeskAction::NewRow),
        changed_rows: count(DeskAction::ChangedRow),
        cards: count(DeskAction::Card),
        printed_cards: count(DeskAction::PrintedCard),
        releases: count(DeskAction::Release),
        lookups: count(DeskAction::Lookup),
        corrections: count(DeskAction::Correction),
        refused: narrow(done.refused),
    }
}
