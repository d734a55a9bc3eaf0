//! `/v1/status`: how old the data of each shard is.

use http::{HeaderValue, header::CACHE_CONTROL};
use quorate_gateway_http::answer::Answer;
use serde::Serialize;
use utoipa::ToSchema;

use super::{
    query::{Pairs, ParameterError},
    rows,
};
use crate::{app::App, freshness};

pub(crate) const PATH: &str = "/v1/status";

/// How old the data is.
#[derive(Serialize, ToSchema)]
pub(crate) struct Status {
    /// Every sale decided before this instant is included; null until the sites of every shard are known.
    as_of: Option<String>,
    /// Upper bound of the data's age, milliseconds; null until the sites of every shard are known.
    lag_ms: Option<u64>,
    /// Whether the sites of every shard are known.
    complete: bool,
    /// Id of the last event of `/v1/deltas`.
    version: String,
    /// The program that is shown if a request names none.
    program: Option<String>,
    /// The product that is shown if a request names none.
    product: Option<String>,
    /// Number of sites.
    sites: usize,
    /// Number of shards.
    shards: usize,
    /// Number of shards of which all sites are known.
    shards_complete: usize,
    /// Every shard that has sent data.
    feeds: Vec<ShardFeed>,
}

/// The data of a shard.
#[derive(Serialize, ToSchema)]
pub(crate) struct ShardFeed {
    /// The shard.
    shard: u32,
    /// Whether all its sites are known.
    complete: bool,
    /// Upper bound of the age of its data, milliseconds: the time since it last sent data, and `outbox_lag_ms`.
    lag_ms: u64,
    /// How long its sales took to reach the stock of their sites, milliseconds, rounded up to seconds.
    outbox_lag_ms: u64,
}

/// How old the data is, in total and by shard.
#[utoipa::path(
    get,
    path = PATH,
    tag = "service",
    operation_id = "getStatus",
    responses((status = 200, description = "The age of the data", body = Status))
)]
pub(crate) fn answer(app: &App, query: Option<&str>) -> Result<Answer, ParameterError> {
    Pairs::new(query).finish(&[])?;
    let (freshness, shown) = (app.freshness(), app.snapshot.shown());
    let now = app.env.monotonic();
    let feeds = freshness::public_feeds(&app.snapshot).into_iter();
    let status = Status {
        as_of: rows::time(freshness.as_of_ms, &shown.zone),
        lag_ms: freshness.lag_ms,
        complete: freshness.is_complete(),
        version: app.deltas.cursor().to_string(),
        program: shown.program.map(|it| it.to_string()),
        product: shown.product.map(|product| product.as_str().to_owned()),
        sites: app.snapshot.index().sites.len(),
        shards: freshness.shards,
        shards_complete: freshness.shards_complete,
        feeds: feeds
            .map(|(shard, feed)| ShardFeed {
                shard: shard.get(),
                complete: feed.is_complete,
                lag_ms: freshness::lag_ms(&feed, now),
                outbox_lag_ms: feed.outbox_lag_ms,
            })
            .collect(),
    };
    Ok(Answer::json(&status).with(CACHE_CONTROL, HeaderValue::from_static("no-store")))
}
