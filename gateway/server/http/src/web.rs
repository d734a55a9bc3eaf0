//! The files of the pages for browsers: written by hand in `gateway/web`, and embedded as they are.

use bytes::Bytes;
use http::{
    HeaderValue, Response,
    header::{CACHE_CONTROL, CONTENT_SECURITY_POLICY, REFERRER_POLICY, X_CONTENT_TYPE_OPTIONS},
};
use http_body_util::Full;
use quorate_proto::program::Program;

use crate::answer::Answer;

/// A file at its path.
pub struct File {
    /// Where it is served.
    pub path: &'static str,
    /// Its content.
    pub text: &'static str,
}

/// The [`File`] at a path: one of `gateway/web`, or several, one after the other. `$web` is that folder, relative to the calling
/// crate.
#[macro_export]
macro_rules! web_file {
    ($web:literal, $path:literal, $($source:literal),+) => {
        $crate::web::File {
            path: $path,
            text: concat!($(include_str!(concat!(env!("CARGO_MANIFEST_DIR"), "/", $web, "/", $source))),+),
        }
    };
}

impl File {
    /// The file with the content type of its path.
    pub fn answer(&self) -> Answer {
        Answer::ok(content_type(self.path), self.text.into())
    }
}

/// The type of the file at this path.
pub fn content_type(path: &str) -> &'static str {
    match path.rsplit_once('.') {
        Some((_, "bin")) => "application/octet-stream",
        Some((_, "css")) => "text/css; charset=utf-8",
        Some((_, "js")) => "text/javascript; charset=utf-8",
        Some((_, "json")) => "application/json",
        Some((_, "svg")) => "image/svg+xml",
        Some((_, "webmanifest")) => "application/manifest+json",
        _ => "text/html; charset=utf-8",
    }
}

/// Whether the pages of a program are those of Korea's mask scheme: Korean and English, with a mask as their icon.
///
/// They were released for programs that cannot name languages or an icon, and suit only those in Korea.
pub fn has_korean_pages(program: &Program) -> bool {
    !program.is_extended() && matches!(program.time_zone(), "Asia/Seoul" | "ROK")
}

/// An answer to a page that handles secrets: the browser loads nothing for it from elsewhere, sends its address to nobody,
/// and asks each time whether a file has changed. `trusted_types`: the policies with which it may load scripts.
pub fn guarded(answer: Answer, trusted_types: &str) -> Answer {
    let policy = format!(
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; worker-src 'self'; \
         manifest-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; \
         require-trusted-types-for 'script'; trusted-types {trusted_types}"
    );
    let policy = HeaderValue::from_str(&policy).expect("the names of policies are ASCII");
    answer
        .with(CACHE_CONTROL, HeaderValue::from_static("no-cache"))
        .with(CONTENT_SECURITY_POLICY, policy)
        .with(REFERRER_POLICY, HeaderValue::from_static("no-referrer"))
        .with(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"))
}

/// The response with this answer, for its own page only.
pub fn respond(answer: Answer) -> Response<Full<Bytes>> {
    let mut response = Response::new(Full::from(answer.body));
    *response.status_mut() = answer.status;
    *response.headers_mut() = answer.headers;
    response
}
