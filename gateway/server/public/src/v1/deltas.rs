//! `/v1/deltas`: changes as server-sent events.

use std::{convert::Infallible, net::IpAddr, sync::Arc};

use bytes::Bytes;
use futures_util::stream;
use http::{
    HeaderMap, HeaderValue, Response, StatusCode,
    header::{CACHE_CONTROL, CONTENT_TYPE, VARY},
};
use http_body_util::{BodyExt as _, StreamBody};
use hyper::body::Frame;
use quorate_gateway_http::unbuffered;
use quorate_link::Share;
use serde::Serialize;

use super::{
    problem,
    query::{Pairs, ParameterError},
    rows,
};
use crate::{
    app::App,
    deltas::{Cursor, Unread},
    limits,
    response::{self, Body},
};

pub(crate) const PATH: &str = "/v1/deltas";

struct Subscriber {
    app: Arc<App>,
    cursor: Cursor,
    /// Whether nothing was sent yet. The first event is the age of the data.
    is_new: bool,
    _share: Share,
}

/// Changes as server-sent events: `site` with a row of `/v1/sites` and all `products` of the site, `gone` with the code of a
/// removed site, `status` with the age of the data every few seconds, and `reset` if missed changes are no longer available or
/// the default product has changed; read `/v1/sites` again then. To continue after an event, send its id as `Last-Event-ID`.
#[utoipa::path(
    get,
    path = PATH,
    tag = "stock",
    operation_id = "listenToDeltas",
    params(
        ("since" = Option<String>, Query, description = "The `version` of an answer: sends the changes since then. \
            Without it and `Last-Event-ID`, only new changes are sent"),
        ("Last-Event-ID" = Option<String>, Header, description = "Takes precedence over `since`"),
    ),
    responses(
        (status = 200, description = "The stream", content_type = "text/event-stream", body = String),
        (status = 400, description = "A parameter is invalid", body = super::Problem,
            content_type = "application/problem+json"),
        (status = 503, description = "There are too many subscribers", body = super::Problem,
            content_type = "application/problem+json"),
    )
)]
pub(crate) fn respond(
    app: &Arc<App>,
    client: IpAddr,
    query: Option<&str>,
    headers: &HeaderMap,
) -> Response<Body> {
    let start = match start(query, headers.get("last-event-id")) {
        Ok(start) => start,
        Err(error) => return response::uncounted(error.into()),
    };
    let Some(share) = app.deltas.subscribe(client) else {
        let detail = "there are too many subscribers; poll /v1/sites, or try again later";
        let problem = problem(StatusCode::SERVICE_UNAVAILABLE, detail, None);
        return response::uncounted(problem.retry_later());
    };
    let subscriber = Subscriber {
        app: app.clone(),
        cursor: start.unwrap_or_else(|| app.deltas.cursor()),
        is_new: true,
        _share: share,
    };
    let events = stream::unfold(subscriber, |mut subscriber| async {
        let events = subscriber.next().await?;
        Some((Ok::<_, Infallible>(Frame::data(events)), subscriber))
    });
    let mut response = Response::new(StreamBody::new(events).boxed_unsync());
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static("text/event-stream"));
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    headers.insert(VARY, HeaderValue::from_static("Last-Event-ID"));
    response::allow_every_origin(headers);
    unbuffered(response)
}

/// Where the stream starts; `None`: with the next change.
fn start(
    query: Option<&str>,
    last_id: Option<&HeaderValue>,
) -> Result<Option<Cursor>, ParameterError> {
    let mut pairs = Pairs::new(query);
    let since = pairs.read("since", |text| {
        Cursor::parse(text).ok_or_else(|| "must be the version of an answer".to_owned())
    })?;
    pairs.finish(&["since"])?;
    let last = last_id.and_then(|value| Cursor::parse(value.to_str().ok()?));
    Ok(last.or(since))
}

/// Reads where a stream starts, for the fuzzers.
///
/// # Panics
/// The position differs from the one that its own id stands for.
pub fn read(query: &str, last_id: &str) {
    let last_id = HeaderValue::from_bytes(last_id.as_bytes()).ok();
    if let Ok(Some(cursor)) = start(Some(query), last_id.as_ref()) {
        assert_eq!(Cursor::parse(&cursor.to_string()), Some(cursor));
    }
}

impl Subscriber {
    /// The next events; `None`: the stream has ended.
    async fn next(&mut self) -> Option<Bytes> {
        if std::mem::take(&mut self.is_new) {
            return Some(self.status());
        }
        loop {
            match self.app.deltas.read(self.cursor) {
                Unread::Events(text, cursor) => {
                    self.cursor = cursor;
                    return Some(text);
                }
                Unread::Reset(cursor) => {
                    self.cursor = cursor;
                    let reset = format!("id: {cursor}\nevent: reset\ndata: {{}}\n\n");
                    return Some(reset.into());
                }
                Unread::Nothing => {}
            }
            let change = self.app.deltas.wait(self.cursor);
            let interval = limits::DELTA_STATUS_INTERVAL;
            match self.app.env.timeout(interval, change).await {
                Ok(true) => {}
                Ok(false) => return None,
                Err(_) => return Some(self.status()),
            }
        }
    }

    fn status(&self) -> Bytes {
        #[derive(Serialize)]
        struct Status {
            as_of: Option<String>,
            lag_ms: Option<u64>,
            complete: bool,
        }
        let freshness = self.app.freshness();
        let zone = self.app.snapshot.shown().zone;
        let status = Status {
            as_of: rows::time(freshness.as_of_ms, &zone),
            lag_ms: freshness.lag_ms,
            complete: freshness.is_complete(),
        };
        let data =
            serde_json::to_string(&status).expect("strings and numbers can be written as JSON");
        format!("event: status\ndata: {data}\n\n").into()
    }
}
