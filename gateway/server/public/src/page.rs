//! The page for everybody: who may buy today, where it is in stock nearby, and how many are left.
//!
//! The answer is written here as HTML, its map included, so it needs no script and is readable after one small packet.
//! The templates are in `gateway/web/public`. `page.js` keeps the answer up to date. `/embed` is a list for other sites.
//!
//! This file routes requests and sets headers. `view` reads a request, and `documents` puts the parts of an answer together.

mod documents;
mod files;
mod heading;
mod icon;
mod language;
mod links;
mod map;
mod params;
mod rule;
mod sites;
mod sketch;
mod surroundings;
mod texts;
mod tiles;
mod view;
mod words;

use askama::Template;
use http::{
    HeaderMap, HeaderValue,
    header::{CONTENT_SECURITY_POLICY, REFERRER_POLICY},
};
use quorate_gateway_http::{answer::Answer, etag::Tag};

use super::app::App;
use crate::config::MapTiles;
use params::Params;
pub(super) use texts::Texts;
use view::View;

const HTML: &str = "text/html; charset=utf-8";

/// Reads the parameters of the page and the names of tiles, for the fuzzers.
pub fn read(target: &str) {
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    let _ = Params::read(Some(query)).link("/");
    let _ = path.strip_prefix(tiles::PREFIX).and_then(tiles::parse);
}

/// Answers one of the page's paths; `None`: it is none.
pub(super) fn answer(
    app: &App,
    path: &str,
    query: Option<&str>,
    headers: &HeaderMap,
) -> Option<Answer> {
    let write: fn(&View<'_>) -> Vec<u8> = match path {
        "/" => |view| view.page(),
        "/embed" => |view| view.embedded(),
        "/api" => |view| view.api(),
        _ => {
            return match path.strip_prefix(tiles::PREFIX) {
                Some(name) => tiles::answer(app, name),
                None => files::answer(path, query),
            };
        }
    };
    let cluster = app.directory.view();
    let view = View::new(app, cluster.as_deref(), Params::read(query), headers);
    let body = write(&view);
    let answer = Tag::of(0, &body)
        .answer(headers, || Answer::ok(HTML, body))
        .with(CONTENT_SECURITY_POLICY, policy(app, path))
        // The address of the page says where its visitor is.
        .with(REFERRER_POLICY, HeaderValue::from_static("no-referrer"));
    Some(if view.follows_browser && view.params.lang.is_none() {
        answer.varies_by("Accept-Language")
    } else {
        answer
    })
}

/// Names and notices are written by sites; no script in them may run.
fn policy(app: &App, path: &str) -> HeaderValue {
    let tiles = app.tiles.as_ref().map_or("", MapTiles::origin);
    let style = &*files::STYLE_SOURCE;
    let framed_by = if path == "/embed" { "*" } else { "'none'" };
    let policy = format!(
        "default-src 'none'; script-src 'self'; style-src 'self' {style}; img-src 'self' data: {tiles}; \
         connect-src 'self'; base-uri 'none'; form-action 'self'; frame-ancestors {framed_by}; \
         require-trusted-types-for 'script'; trusted-types default"
    );
    HeaderValue::from_str(&policy).expect("the address of the tiles is ASCII")
}

fn render(template: &impl Template) -> Vec<u8> {
    let text = template.render();
    text.expect("writing to memory does not fail").into()
}

#[cfg(test)]
mod tests;
