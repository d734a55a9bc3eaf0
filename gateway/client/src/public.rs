//! A reader of the public stock: plain HTTP/1.1 to a gateway's public listener, as any app uses it.
//!
//! Invariant: no answer larger than [`ANSWER_BYTES_MAX`] is kept. Failed requests are not retried: readers
//! of public data poll anyway.

mod events;

use std::{error::Error, time::Duration};

use bytes::Bytes;
use http::{Method, Request, Response, StatusCode};
use http_body_util::{BodyExt as _, Empty, Limited};
use hyper::body::Incoming;
use hyper_util::{
    client::legacy::{self, Client, connect::HttpConnector},
    rt::TokioExecutor,
};
use quorate_link::Env;

pub use events::{Event, EventParser};

/// A page of all 5,000 sites that the public interface gives at once takes two or three mebibytes.
const ANSWER_BYTES_MAX: usize = 16 << 20;

/// Why a public request failed.
#[derive(Debug, thiserror::Error)]
pub enum PublicError {
    /// Nothing listens at the address, the name cannot be resolved, or the connection broke before the answer began.
    #[error("no answer from {address}")]
    Request {
        /// `host:port`.
        address: String,
        /// The client's error.
        source: legacy::Error,
    },
    /// The address, the path or a header is invalid.
    #[error("the address or the path is not valid")]
    Invalid(#[from] http::Error),
    /// The answer broke off, or is larger than any that the interface returns.
    #[error("the answer is incomplete")]
    Incomplete(#[source] Box<dyn Error + Send + Sync>),
    /// No answer within the time limit.
    #[error("no answer in time")]
    Late,
}

/// A public answer.
#[derive(Clone, Debug)]
pub struct PublicAnswer {
    /// HTTP status.
    pub status: StatusCode,
    /// As they came.
    pub headers: http::HeaderMap,
    /// The whole body.
    pub body: Bytes,
}

/// A client of one public listener, which keeps its connection between requests.
pub struct PublicReader {
    address: String,
    env: Env,
    client: Client<HttpConnector, Empty<Bytes>>,
}

/// An open stream of server-sent events.
pub struct Events {
    body: Incoming,
    parser: EventParser,
}

impl PublicReader {
    /// Of the listener at `host:port`.
    #[must_use]
    pub fn new(address: String, env: Env) -> Self {
        let client = Client::builder(TokioExecutor::new()).build_http();
        Self {
            address,
            env,
            client,
        }
    }

    /// Requests a path, its query included.
    ///
    /// # Errors
    /// See [`PublicError`]; a status other than 200 is an answer.
    pub async fn get(
        &mut self,
        path: &str,
        time_limit: Duration,
    ) -> Result<PublicAnswer, PublicError> {
        self.ask(Method::GET, path, &[], time_limit).await
    }

    /// The same with another method, and more headers.
    ///
    /// # Errors
    /// See [`PublicError`]; a status other than 200 is an answer.
    pub async fn ask(
        &mut self,
        method: Method,
        path: &str,
        headers: &[(&str, &str)],
        time_limit: Duration,
    ) -> Result<PublicAnswer, PublicError> {
        let asked = self.env.timeout(time_limit, async {
            let (head, body) = self.send(method, path, headers).await?.into_parts();
            let body = Limited::new(body, ANSWER_BYTES_MAX).collect().await;
            Ok(PublicAnswer {
                status: head.status,
                headers: head.headers,
                body: body.map_err(PublicError::Incomplete)?.to_bytes(),
            })
        });
        asked.await.unwrap_or(Err(PublicError::Late))
    }

    /// Opens a stream of server-sent events over a connection of its own, continuing after `last_event_id` if that is
    /// given.
    ///
    /// # Errors
    /// See [`PublicError`].
    pub async fn events(
        &self,
        path: &str,
        last_event_id: Option<&str>,
        time_limit: Duration,
    ) -> Result<Events, PublicError> {
        let mut headers = vec![("accept", "text/event-stream")];
        headers.extend(last_event_id.map(|id| ("last-event-id", id)));
        let asked = self.send(Method::GET, path, &headers);
        let response = self.env.timeout(time_limit, asked).await;
        Ok(Events {
            body: response.map_err(|_| PublicError::Late)??.into_body(),
            parser: EventParser::default(),
        })
    }

    async fn send(
        &self,
        method: Method,
        path: &str,
        headers: &[(&str, &str)],
    ) -> Result<Response<Incoming>, PublicError> {
        let mut request = Request::builder()
            .method(method)
            .uri(format!("http://{}{path}", self.address));
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        let answer = self.client.request(request.body(Empty::new())?).await;
        answer.map_err(|source| PublicError::Request {
            address: self.address.clone(),
            source,
        })
    }
}

impl Events {
    /// The next event; `None` when the stream has ended.
    ///
    /// # Errors
    /// The connection broke.
    pub async fn next(&mut self) -> Result<Option<Event>, PublicError> {
        loop {
            if let Some(event) = self.parser.take() {
                return Ok(Some(event));
            }
            let Some(frame) = self.body.frame().await else {
                return Ok(None);
            };
            let frame = frame.map_err(|error| PublicError::Incomplete(error.into()))?;
            if let Some(data) = frame.data_ref() {
                self.parser.push(data);
            }
        }
    }
}
