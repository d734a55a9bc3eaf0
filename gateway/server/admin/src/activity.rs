//! Totals of the whole cluster: calls and tills from the nodes, sales of today from the shards, and sites from this gateway's memory.
//!
//! Every node adds up the reports of all gateways. One that has restarted or was cut off knows less, never more, so the answer
//! with the most calls or tills is used.

use std::{collections::BTreeMap, pin::pin, time::Duration};

use futures_util::{
    StreamExt as _, TryStreamExt as _,
    future::{join, join_all},
    stream,
};
use quorate_gateway_access::errors;
use quorate_gateway_api::service::Shared;
use quorate_gateway_view::sites::{Scale, Scales};
use quorate_proto::{
    activity::step_start_ms,
    admin::{
        ActivityStep, GetActivityRequest, GetActivityResponse, GetAdmissionRequest,
        GetAdmissionResponse, ListQuietTillsRequest, ListQuietTillsResponse, ProgramToday,
        QuietTill,
    },
    counts::{DayCounts, DayKey},
    ids::{ProgramId, ShardId, SiteCode},
    internal::{ActivityRequest, ActivityResponse, CallStep, CallTally, TillContact},
    limits::{ACTIVITY_KEPT, ACTIVITY_STEP_MS, QUIET_TILLS_LISTED_MAX},
    program::Program,
    query::Query,
    shard_map::ShardMap,
    time::{date_number, timestamp},
};
use tonic::Status;

use super::status::time_for_nodes;
use crate::{Admitted, Unrecorded, limits, pages, register, shard_ids};

pub(super) async fn get(
    shared: &Shared,
    request: GetActivityRequest,
    admitted: Admitted,
) -> Result<GetActivityResponse, Status> {
    let map = &*shared.shard_map(admitted.deadline).await?;
    let span_seconds = or_default(request.span_seconds, limits::ACTIVITY_SPAN_SECONDS_DEFAULT);
    if u64::from(span_seconds) > ACTIVITY_KEPT.as_secs() {
        let why = format!("calls are kept for {} seconds", ACTIVITY_KEPT.as_secs());
        return Err(errors::invalid("span_seconds", why));
    }
    let (span_ms, now_ms) = (span_seconds * 1000, shared.env().unix_ms());
    let step_ms = (span_ms / limits::ACTIVITY_STEPS_MAX).next_multiple_of(ACTIVITY_STEP_MS);
    let asked = ActivityRequest {
        first_ms: step_start_ms(now_ms - i64::from(span_ms), step_ms),
        end_ms: now_ms,
        step_ms,
        quiet_after_seconds: quiet_after(request.quiet_after_seconds),
        tills_max: 0,
    };
    let time_limit = time_for_nodes(shared.env(), admitted.deadline);
    let until = shared.env().monotonic() + time_limit;
    let programs = map.programs().iter();
    let today = programs.map(|program| today(shared, map, program, until));
    let (answers, today) = join(ask_nodes(shared, map, asked, time_limit), join_all(today)).await;
    let own = shared.activity.steps(asked.first_ms..now_ms, step_ms);
    let reported = answers.iter().flat_map(|answer| &answer.steps);
    Ok(GetActivityResponse {
        steps: fullest(reported.chain(&own)),
        step_seconds: step_ms / 1000,
        now: Some(timestamp(now_ms)),
        ledger_time: Some(timestamp(shared.snapshot.now_ms())),
        today,
        tills: with_most_tills(answers).tills,
    })
}

pub(super) async fn quiet_tills(
    shared: &Shared,
    request: ListQuietTillsRequest,
    call: Unrecorded,
) -> Result<ListQuietTillsResponse, Status> {
    let admitted = call.record(shared, "all sites").await?;
    let deadline = admitted.deadline;
    let map = &*shared.shard_map(deadline).await?;
    let asked = ActivityRequest {
        quiet_after_seconds: quiet_after(request.quiet_after_seconds),
        tills_max: QUIET_TILLS_LISTED_MAX,
        ..ActivityRequest::default()
    };
    let answers = ask_nodes(shared, map, asked, time_for_nodes(shared.env(), deadline)).await;
    let answer = with_most_tills(answers);
    let scales = Scales::of(map);
    let scale = |product| scales.get(product).cloned();
    let with_site = |contact: TillContact| {
        let code = SiteCode::parse(&contact.site_code).ok();
        let site = code.and_then(|code| shared.snapshot.site(&code));
        let site = site.as_deref();
        QuietTill {
            site_name: site.map_or_else(String::new, |site| site.profile.name.clone()),
            sold_out: site.and_then(|site| site.state().is_sold_out(scale)) == Some(true),
            site_code: contact.site_code,
            device_id: contact.device_id,
            quiet_seconds: contact.quiet_seconds,
        }
    };
    Ok(ListQuietTillsResponse {
        tills: answer.quiet_tills.into_iter().map(with_site).collect(),
        counts: answer.tills,
    })
}

fn quiet_after(seconds: u32) -> u32 {
    or_default(seconds, limits::QUIET_AFTER_SECONDS_DEFAULT)
}

fn or_default(value: u32, default: u32) -> u32 {
    if value == 0 { default } else { value }
}

/// The answers that arrive in time.
async fn ask_nodes(
    shared: &Shared,
    map: &ShardMap,
    request: ActivityRequest,
    time_limit: Duration,
) -> Vec<ActivityResponse> {
    let nodes = &shared.shards.nodes;
    let calls = map
        .nodes()
        .map(|info| nodes.activity(info.id, request, time_limit));
    join_all(calls).await.into_iter().flatten().collect()
}

/// Of the steps with the same start, the one with the most calls. Oldest first.
fn fullest<'a>(steps: impl Iterator<Item = &'a CallStep>) -> Vec<ActivityStep> {
    let size = |step: &CallStep| (step.calls.as_ref().map(CallTally::total), step.observed_ms);
    let mut by_start = BTreeMap::new();
    for step in steps {
        let known = by_start.entry(step.start_ms).or_insert(step);
        if size(step) > size(known) {
            *known = step;
        }
    }
    let message = |step: &CallStep| ActivityStep {
        start: Some(timestamp(step.start_ms)),
        observed_ms: step.observed_ms,
        calls: Some(step.calls.as_ref().map_or_default(CallTally::counts)),
    };
    by_start.into_values().map(message).collect()
}

/// An empty answer if there is none.
fn with_most_tills(answers: Vec<ActivityResponse>) -> ActivityResponse {
    let size = |answer: &ActivityResponse| answer.tills.map(|tills| (tills.active, tills.quiet));
    answers.into_iter().max_by_key(size).unwrap_or_default()
}

async fn today(
    shared: &Shared,
    map: &ShardMap,
    program: &Program,
    deadline: Duration,
) -> ProgramToday {
    let date = register::day(program, shared.snapshot.now_ms());
    let mut today = ProgramToday {
        program: program.id().to_string(),
        date: date.to_string(),
        ..ProgramToday::default()
    };
    let mut counted = stream::iter(shard_ids(map))
        .map(|shard| day_at(shared, shard, program.id(), date_number(date), deadline))
        .buffer_unordered(limits::REPORT_SHARDS_AT_ONCE);
    while let Some(counts) = counted.next().await {
        today.shards_total += 1;
        if let Some(counts) = counts {
            today.shards_counted += 1;
            today.sales += counts.online_sales + counts.paper_sales;
            today.units += counts.online_units + counts.paper_units;
        }
    }
    // After the shards, which have a deadline.
    (today.sites, today.sites_sold_out) = count_sites(shared, program).await;
    today
}

/// The open sites that have reported a product of the program, and those of them that are sold out.
async fn count_sites(shared: &Shared, program: &Program) -> (u32, u32) {
    let scales = program.product_ids();
    let scales: BTreeMap<_, _> = scales.map(|it| (it, Scale::of(program, it))).collect();
    let (mut sites, mut sold_out) = (0, 0);
    let mut pages = pin!(shared.snapshot.clone().pages());
    while let Some(page) = pages.next().await {
        for state in page.iter().map(|site| site.state()).filter(|it| !it.closed) {
            if let Some(is_sold_out) = state.is_sold_out(|it| scales.get(&it).cloned()) {
                sites += 1;
                sold_out += u32::from(is_sold_out);
            }
        }
    }
    (sites, sold_out)
}

/// The counts of one day at one shard; `None` if it does not answer. It needs no leader, so the figure stays during an outage.
async fn day_at(
    shared: &Shared,
    shard: ShardId,
    program: ProgramId,
    date: u32,
    deadline: Duration,
) -> Option<DayCounts> {
    let pages = pages::all(|page| async move {
        let query = Query::Daily {
            program,
            first_date: date,
            last_date: date,
            page,
        };
        let read = shared.shards.read_any_replica(shard, &query, deadline);
        read.await.map(|page| page.answer)
    });
    let rows: Vec<(DayKey, DayCounts)> = pages.try_concat().await.ok()?;
    let mut sum = DayCounts::default();
    rows.iter().for_each(|(_, counts)| sum.add(counts));
    Some(sum)
}

pub(super) async fn admission(
    shared: &Shared,
    _: GetAdmissionRequest,
    _: Admitted,
) -> Result<GetAdmissionResponse, Status> {
    Ok(shared.activity.completed(shared.admission.counts()))
}
