//! The page of `quorate console`: HTTP for one operator, on this machine only. [`staff`] serves the same page to an organisation.
//!
//! Everything that the page shows and changes goes through [`Calls`], which has the operator's certificate. So a request is
//! answered only if it comes from the page itself: with the secret that the browser got for the token in the printed address,
//! which works once; from the page's own origin; and to the address as it was printed, which a foreign name that leads to this
//! machine (DNS rebinding) is not. The secret is not a cookie, because browsers send those to every port of an address.

pub mod staff;

use std::{io, net::Ipv4Addr, sync::Arc};

use bytes::Bytes;
use data_encoding::HEXLOWER;
use futures_util::{FutureExt as _, future::BoxFuture};
use http::{
    HeaderMap, Method, Request, StatusCode,
    header::{AUTHORIZATION, CONTENT_TYPE, HOST, ORIGIN},
};
use http_body_util::{BodyExt as _, Limited};
use parking_lot::Mutex;
use quorate_gateway_http::{
    answer::Answer,
    gzip,
    http1::{self, Handler, Incoming},
    web::{self, File},
};
use quorate_link::{Env, proxies::Listener};
use sha2::{Digest as _, Sha256};
use tokio::net::TcpListener;

use crate::limits;

/// A file of `gateway/web` at its path.
macro_rules! file {
    ($($names:literal),+) => {
        quorate_gateway_http::web_file!("../../../gateway/web", $($names),+)
    };
}

const FILES: &[File] = &[
    file!("/", "console/index.html"),
    file!(
        "/console.css",
        "shared/look.css",
        "console/console.css",
        "console/office.css"
    ),
    file!("/icon.svg", "shared/icon.svg"),
    file!("/app.js", "console/app.js"),
    file!("/activity.js", "console/activity.js"),
    file!("/chart.js", "console/chart.js"),
    file!("/fleet.js", "console/fleet.js"),
    file!("/format.js", "console/format.js"),
    file!("/headline.js", "console/headline.js"),
    file!("/runbook.js", "console/runbook.js"),
    file!("/session.js", "console/session.js"),
    file!("/verdict.js", "console/verdict.js"),
    file!("/change.js", "console/change.js"),
    file!("/calls.js", "console/calls.js"),
    file!("/words.js", "console/words.js"),
    file!("/bars.js", "console/bars.js"),
    file!("/case.js", "console/case.js"),
    file!("/corrections.js", "console/corrections.js"),
    file!("/denials.js", "console/denials.js"),
    file!("/desk.js", "console/desk.js"),
    file!("/editor.js", "console/editor.js"),
    file!("/examples.js", "console/examples.js"),
    file!("/fields.js", "console/fields.js"),
    file!("/holder.js", "console/holder.js"),
    file!("/pending.js", "console/pending.js"),
    file!("/placement.js", "console/placement.js"),
    file!("/effect.js", "console/effect.js"),
    file!("/programs.js", "console/programs.js"),
    file!("/quantity.js", "console/quantity.js"),
    file!("/reports.js", "console/reports.js"),
    file!("/rules.js", "console/rules.js"),
    file!("/statements.js", "console/statements.js"),
    file!("/figures.js", "console/figures.js"),
    file!("/oversight.js", "console/oversight.js"),
    file!("/tables.js", "console/tables.js"),
    file!("/views.js", "console/views.js"),
    file!("/words/en.js", "console/words/en.js"),
    file!("/words/ko.js", "console/words/ko.js"),
    file!("/libraries.js", "vendor/libraries.js"),
];

/// Where the page exchanges the token for the secret.
const LOGIN: &str = "/login";

/// Where the page sends its calls.
const CALLS: &str = "/call";

/// Answers a call of the page: JSON for JSON.
pub type Calls = Arc<dyn Fn(Bytes) -> BoxFuture<'static, String> + Send + Sync>;

/// A page that is open to one browser.
pub struct Console {
    listener: TcpListener,
    access: Access,
    token: String,
    env: Env,
}

impl Console {
    /// Listens on this port of the loopback address; 0: on any free one.
    ///
    /// # Errors
    /// The port is in use.
    pub async fn open(port: u16, env: Env) -> io::Result<Console> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).await?;
        let port = listener.local_addr()?.port();
        let token = secret(&env);
        Ok(Console {
            listener,
            access: Access {
                host: format!("{}:{port}", Ipv4Addr::LOCALHOST),
                authorization: format!("Bearer {}", secret(&env)),
                token: Mutex::new(Some(digest(&token))),
            },
            token,
            env,
        })
    }

    /// The address for the operator's browser. It works once; afterwards the browser has a secret.
    #[must_use]
    pub fn address(&self) -> String {
        format!("http://{}/?token={}", self.access.host, self.token)
    }

    /// Serves until `shutdown`.
    pub async fn serve(self, calls: Calls, shutdown: impl Future<Output = ()>) {
        let Console {
            listener,
            access,
            env,
            ..
        } = self;
        let access = Arc::new(access);
        let handler: Handler<_> = Arc::new(move |_, request: Request<Incoming>| {
            let (access, calls) = (access.clone(), calls.clone());
            async move { web::respond(answer(&access, &calls, request).await) }.boxed()
        });
        let connections_max = limits::CONSOLE_CONNECTIONS_MAX;
        let listener = Listener::new(listener, Arc::default(), env.clone());
        let options = http1::Options::new(connections_max, None);
        http1::serve(handler, listener, options, env, shutdown).await;
    }
}

fn secret(env: &Env) -> String {
    let mut secret = [0; 16];
    env.random.fill(&mut secret);
    HEXLOWER.encode(&secret)
}

/// Secrets are compared by their hashes, so that the time it takes says nothing about them.
fn digest(secret: &str) -> [u8; 32] {
    Sha256::digest(secret).into()
}

/// Who may use the page.
struct Access {
    /// As in the printed address.
    host: String,
    /// The header with the secret.
    authorization: String,
    /// The digest of the token; `None`: it was used.
    token: Mutex<Option<[u8; 32]>>,
}

impl Access {
    fn is_own_address(&self, headers: &HeaderMap) -> bool {
        headers
            .get(HOST)
            .is_some_and(|host| host == self.host.as_str())
    }

    /// Whether the page itself makes this call.
    fn is_own_call(&self, headers: &HeaderMap) -> bool {
        let secret = headers
            .get(AUTHORIZATION)
            .and_then(|secret| secret.to_str().ok());
        is_from_page(headers, &format!("http://{}", self.host))
            && secret.map(digest) == Some(digest(&self.authorization))
    }

    /// The secret for the browser that brings the token.
    fn admit(&self, query: Option<&str>) -> Option<&str> {
        let token = query?.strip_prefix("token=")?;
        let mut expected = self.token.lock();
        if *expected != Some(digest(token)) {
            return None;
        }
        *expected = None;
        Some(&self.authorization)
    }
}

async fn answer(access: &Access, calls: &Calls, request: Request<Incoming>) -> Answer {
    let (head, body) = request.into_parts();
    if !access.is_own_address(&head.headers) {
        return Answer::empty(StatusCode::MISDIRECTED_REQUEST);
    }
    let answer = match (&head.method, head.uri.path()) {
        (&Method::POST, CALLS) if !access.is_own_call(&head.headers) => {
            Answer::empty(StatusCode::FORBIDDEN)
        }
        (&Method::POST, CALLS) => answer_call(body, |body| calls(body)).await,
        (&Method::POST, LOGIN) => match access.admit(head.uri.query()) {
            Some(secret) => Answer::ok("text/plain", secret.to_owned().into()),
            None => Answer::empty(StatusCode::FORBIDDEN),
        },
        (&Method::GET, path) => answer_file(path),
        _ => Answer::empty(StatusCode::METHOD_NOT_ALLOWED),
    };
    web::guarded(gzip::compress(answer, &head.headers), "'none'")
}

/// Whether a script of this origin has sent the request. No form can send JSON, and no script can set its origin.
fn is_from_page(headers: &HeaderMap, origin: &str) -> bool {
    let has = |name, value: &str| headers.get(name).is_some_and(|it| it == value);
    has(ORIGIN, origin) && has(CONTENT_TYPE, "application/json")
}

async fn answer_call(
    body: Incoming,
    call: impl FnOnce(Bytes) -> BoxFuture<'static, String>,
) -> Answer {
    let body = Limited::new(body, limits::CONSOLE_REQUEST_BYTES_MAX);
    let Ok(body) = body.collect().await else {
        return Answer::empty(StatusCode::PAYLOAD_TOO_LARGE);
    };
    Answer::ok("application/json", call(body.to_bytes()).await.into())
}

fn answer_file(path: &str) -> Answer {
    match FILES.iter().find(|file| file.path == path) {
        Some(file) => file.answer(),
        None => Answer::empty(StatusCode::NOT_FOUND),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;

    fn access() -> Access {
        Access {
            host: "127.0.0.1:7500".to_owned(),
            authorization: "Bearer secret".to_owned(),
            token: Mutex::new(Some(digest("once"))),
        }
    }

    fn headers(pairs: &[(http::HeaderName, &str)]) -> HeaderMap {
        let pairs = pairs.iter().cloned();
        pairs
            .map(|(name, value)| (name, value.parse().unwrap()))
            .collect()
    }

    #[test]
    fn the_token_works_once() {
        let access = access();
        assert!(access.admit(None).is_none());
        assert!(access.admit(Some("token=guessed")).is_none());
        assert_eq!(access.admit(Some("token=once")), Some("Bearer secret"));
        assert!(access.admit(Some("token=once")).is_none());
    }

    #[test]
    fn a_foreign_name_of_this_machine_is_refused() {
        let access = access();
        assert!(access.is_own_address(&headers(&[(HOST, "127.0.0.1:7500")])));
        for host in ["rebound.example:7500", "127.0.0.1", "localhost:7500"] {
            assert!(!access.is_own_address(&headers(&[(HOST, host)])), "{host}");
        }
        assert!(!access.is_own_address(&HeaderMap::new()));
    }

    #[test]
    fn only_the_page_itself_makes_calls() {
        let access = access();
        let own = [
            (ORIGIN, "http://127.0.0.1:7500"),
            (CONTENT_TYPE, "application/json"),
            (AUTHORIZATION, "Bearer secret"),
        ];
        assert!(access.is_own_call(&headers(&own)));
        for (at, wrong) in [
            // A till on the same machine.
            (0, "http://127.0.0.1:7551"),
            // A form sends this type without asking first.
            (1, "text/plain"),
            (2, "Bearer guessed"),
        ] {
            let mut changed = own.clone();
            changed[at].1 = wrong;
            assert!(!access.is_own_call(&headers(&changed)), "{wrong}");
            let mut missing = own.to_vec();
            missing.remove(at);
            assert!(!access.is_own_call(&headers(&missing)), "without {at}");
        }
    }
}
