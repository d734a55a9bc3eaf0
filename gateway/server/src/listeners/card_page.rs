//! The page on which a holder scans their own card and sees their balance.
//!
//! Invariants: only the text of a genuine card that is not blocked gets an answer about anybody; no answer has an ID, a site or a
//! case number. It has a listener of its own, so that it shares no origin with tills, and can be opened to the internet alone.

mod shown;

use std::{net::IpAddr, sync::Arc};

use futures_util::FutureExt as _;
use http::{
    HeaderValue, Method, Request, StatusCode,
    header::{CACHE_CONTROL, RETRY_AFTER},
};
use http_body_util::{BodyExt as _, Limited};
use quorate_gateway_access::{
    admission::{self, LowPriorityCaller},
    errors,
};
use quorate_gateway_api::{
    parse,
    service::{Shared, holders},
};
use quorate_gateway_http::{
    answer::{Answer, JSON},
    gzip,
    http1::{self, Handler, Handshake, Incoming, TimeShare},
    languages::Languages,
    web::{self, File},
};
use quorate_link::{ClearId, proxies::Listener, shares::Network};
use quorate_proto::{
    card::{self, Card},
    program::Program,
    status::{ErrorReason, reason_of, retry_after_of},
    v1::DenialDetail,
};
use serde_json::{Value, json};
use tonic::Status;
use zeroize::Zeroizing;

use super::till::{
    languages::{self, TextFile},
    look,
};
use crate::limits;

/// A file of `gateway/web` at its path.
macro_rules! file {
    ($($names:literal),+) => {
        quorate_gateway_http::web_file!("../web", $($names),+)
    };
}

const FILES: &[File] = &[
    file!("/", "card/index.html"),
    file!("/card.css", "shared/look.css", "card/card.css"),
    file!("/icon.svg", "shared/icon.svg"),
    file!("/program.json", "till/program.json"),
    file!("/app.js", "card/app.js"),
    file!("/balance.js", "card/balance.js"),
    file!("/language.js", "till/language.js"),
    file!("/qr-reader.js", "till/qr-reader.js"),
    file!("/qr.js", "vendor/qr.js"),
];

/// Takes the text of a card as the body of a POST, which proxies do not log.
const BALANCE: &str = "/balance";

/// Why the page gets no balance.
enum Refusal {
    /// Such as a typed ID.
    NotACard,
    Failed(Status),
}

/// Serves until `shutdown`, then finishes the requests in progress.
pub(crate) async fn serve(
    shared: Arc<Shared>,
    languages: &Languages,
    listener: Listener,
    handshake: Option<Handshake>,
    shutdown: impl Future<Output = ()>,
) {
    let env = shared.env().clone();
    let texts: Arc<[TextFile]> = languages::files(languages).into();
    let share = Arc::new(TimeShare::new(env.clone()));
    let handler: Handler<_> = Arc::new(move |client, request: Request<Incoming>| {
        let (shared, share, texts) = (shared.clone(), share.clone(), texts.clone());
        let answered = async move {
            if request.method() == Method::POST && request.uri().path() == BALANCE {
                let balance = balance(&shared, client, request.into_body()).await;
                // Rejections take turns, so that a flood of them gets only a part of a core.
                return match balance {
                    Ok(shown) => private(StatusCode::OK, &shown),
                    Err(refusal) => share.run(client, || refusal.answer()).await,
                };
            }
            let respond = || {
                let map = shared.shards.directory.view();
                let program = map.as_ref().and_then(|map| map.view().default_program());
                let answer = file_at(request.uri().path(), &texts, program);
                gzip::compress(web::guarded(answer, "'none'"), request.headers())
            };
            share.run(client, respond).await
        };
        answered.map(web::respond).boxed()
    });
    let options = http1::Options::new(limits::CARD_PAGE_CONNECTIONS_MAX, handshake);
    http1::serve(handler, listener, options, env, shutdown).await;
}

async fn balance(shared: &Shared, client: IpAddr, body: Incoming) -> Result<Value, Refusal> {
    let env = shared.env();
    let body = Limited::new(body, limits::CARD_PAGE_BODY_BYTES_MAX).collect();
    let Ok(Ok(body)) = env.timeout(limits::MESSAGE_TIMEOUT, body).await else {
        return Err(Refusal::NotACard);
    };
    let number = Zeroizing::new(String::from_utf8_lossy(&body.to_bytes()).into_owned());
    let program = Card::read(&number).map_err(|_| Refusal::NotACard)?.program;

    let reader = LowPriorityCaller::Page(Network::of(client));
    let _permit = shared
        .admission
        .admit_low_priority(reader, &shared.metrics)?;
    let time = admission::time_for_answer(None, admission::TERMINAL);
    let deadline = env.monotonic() + time;
    let ready = shared.readiness.admit(true, time).await;
    ready.map_err(|why| errors::not_ready(why, env))?;
    shared.auth.check_peppers()?;
    shared.lockout.check_cluster()?;

    // The scheme is never the caller's choice, so no ID is read here.
    let scheme = card::SCHEME.to_owned();
    let id = Some(ClearId { scheme, number });
    let person = shared.person(id, program.as_str(), deadline).await?;
    let balance = holders::balance(shared, &person, deadline).await?;
    let mut sales = Vec::new();
    if balance.detail() != DenialDetail::CardNotValid {
        sales = holders::sales(shared, &person, deadline).await?.rows;
    }
    let map = shared.shard_map(deadline).await?;
    let program = parse::program(&map, program.as_str())?;
    Ok(shown::json(&balance, &sales, program))
}

/// `program` is the default one.
fn file_at(path: &str, texts: &[TextFile], program: Option<&Program>) -> Answer {
    if let Some(file) = FILES.iter().find(|file| file.path == path) {
        let mut answer = file.answer();
        if let Some(own) = program.and_then(|it| look::text(path, file.text, it)) {
            answer.body = own.into();
        }
        return answer;
    }
    match texts.iter().find(|it| it.path == path) {
        Some(file) => Answer::ok(JSON, file.json.clone().into()),
        None => Answer::empty(StatusCode::NOT_FOUND),
    }
}

/// An answer that no cache may keep.
fn private(status: StatusCode, body: &Value) -> Answer {
    let answer = Answer::new(status, JSON, body.to_string().into());
    web::guarded(answer, "'none'").with(CACHE_CONTROL, HeaderValue::from_static("no-store"))
}

impl Refusal {
    fn answer(&self) -> Answer {
        let refused = |status, name: &str| private(status, &json!({ "refusal": name }));
        let Self::Failed(status) = self else {
            return refused(StatusCode::BAD_REQUEST, "NOT_A_CARD");
        };
        let reason = reason_of(status).unwrap_or(ErrorReason::Internal);
        let code = match reason {
            ErrorReason::InvalidCitizenId | ErrorReason::UnknownProgram => {
                return refused(StatusCode::BAD_REQUEST, "CARD_NOT_GENUINE");
            }
            ErrorReason::TooManyLookups => StatusCode::TOO_MANY_REQUESTS,
            _ => StatusCode::SERVICE_UNAVAILABLE,
        };
        let answer = refused(code, reason.name());
        match retry_after_of(status) {
            Some(wait) => answer.with(RETRY_AFTER, (wait.as_secs() + 1).into()),
            None => answer,
        }
    }
}

impl From<Status> for Refusal {
    fn from(status: Status) -> Self {
        Self::Failed(status)
    }
}
