//! Finds the handler of a request. Only the head of a request is read, never a body.

use std::{net::IpAddr, sync::Arc};

use http::{HeaderValue, Method, Request, Response, StatusCode, header::ALLOW};
use quorate_gateway_http::{answer::Answer, gzip};

use super::{
    app::App,
    euc_kr, legacy, openapi, page,
    response::{self, Body},
    v1,
};

pub(super) fn respond<B>(app: &Arc<App>, client: IpAddr, request: &Request<B>) -> Response<Body> {
    let query = request.uri().query().map(euc_kr::to_utf8);
    let (path, query) = (request.uri().path(), query.as_deref());
    let is_legacy = path.starts_with(legacy::BASE);
    if !matches!(*request.method(), Method::GET | Method::HEAD) {
        return response::uncounted(other_method(request.method(), is_legacy));
    }
    let headers = request.headers();
    if is_legacy {
        let answer = gzip::compress(legacy::answer(app, path, query), headers);
        let response = app.unread.response(client, answer);
        return response.unwrap_or_else(|_| response::uncounted(legacy::throttled()));
    }
    let answer = match path {
        v1::deltas::PATH => return v1::deltas::respond(app, client, query, headers),
        v1::sites::PATH => {
            let answer = v1::sites::answer(app, query, headers);
            Ok(answer.unwrap_or_else(Answer::from).varies_by("Accept"))
        }
        v1::programs::PATH => v1::programs::answer(app, query),
        v1::status::PATH => v1::status::answer(app, query),
        v1::today::PATH => v1::today::answer(app, query),
        openapi::PATH => Ok(openapi::answer()),
        _ => match path.strip_prefix(v1::site::PREFIX) {
            Some(code) => v1::site::answer(app, code, query, headers),
            None => Ok(page::answer(app, path, query, headers).unwrap_or_else(v1::not_found)),
        },
    };
    let answer = answer.unwrap_or_else(Answer::from);
    let response = app.unread.response(client, gzip::compress(answer, headers));
    response.unwrap_or_else(|_| response::uncounted(v1::throttled()))
}

fn other_method(method: &Method, is_legacy: bool) -> Answer {
    if *method == Method::OPTIONS {
        return response::preflight();
    }
    let answer = if is_legacy {
        legacy::method_not_allowed()
    } else {
        let detail = "only GET, HEAD and OPTIONS are allowed";
        v1::problem(StatusCode::METHOD_NOT_ALLOWED, detail, None)
    };
    answer.with(ALLOW, HeaderValue::from_static("GET, HEAD, OPTIONS"))
}
