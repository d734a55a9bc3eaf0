//! Compression of answers for clients that accept it. A list of sites shrinks to a seventh.

use std::{io::Write as _, sync::OnceLock};

use flate2::{Compression, write::GzEncoder};
use http::{
    HeaderMap, HeaderValue,
    header::{ACCEPT_ENCODING, CONTENT_ENCODING},
};

use super::answer::Answer;
use crate::limits;

/// `answer`, compressed if that is worth it and the client accepts it.
pub fn compress(answer: Answer, request: &HeaderMap) -> Answer {
    // The fastest level: the others save little and take several times as long.
    encode(answer, request, |body| gzip(body, Compression::fast()))
}

/// As [`compress`], for a body that never changes. `kept` has its compressed form after the first use.
pub fn compress_once(answer: Answer, request: &HeaderMap, kept: &OnceLock<Vec<u8>>) -> Answer {
    encode(answer, request, |body| {
        kept.get_or_init(|| gzip(body, Compression::default()))
            .clone()
    })
}

fn encode(answer: Answer, request: &HeaderMap, gzip: impl FnOnce(&[u8]) -> Vec<u8>) -> Answer {
    // Short answers too: a `304 Not Modified` replaces the headers of a long one in a cache.
    let answer = answer.varies_by("Accept-Encoding");
    if answer.body.len() < limits::PUBLIC_COMPRESSED_BYTES_MIN || !accepts_gzip(request) {
        return answer;
    }
    let body = gzip(&answer.body);
    let answer = Answer { body, ..answer };
    answer.with(CONTENT_ENCODING, HeaderValue::from_static("gzip"))
}

fn gzip(body: &[u8], level: Compression) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::with_capacity(body.len() / 4), level);
    let written = encoder.write_all(body);
    let body = written.and_then(|()| encoder.finish());
    body.expect("writing to memory does not fail")
}

fn accepts_gzip(request: &HeaderMap) -> bool {
    let lists = request.get_all(ACCEPT_ENCODING).iter();
    let lists = lists.filter_map(|list| list.to_str().ok());
    let mut codings = lists.flat_map(|list| list.split(',')).map(|coding| {
        let (name, weight) = coding.split_once(';').unwrap_or((coding, ""));
        let weight = weight.trim().strip_prefix("q=");
        let is_refused = weight.is_some_and(|weight| weight.trim().parse() == Ok(0.0));
        (name.trim(), !is_refused)
    });
    codings.any(|(name, accepted)| accepted && name.eq_ignore_ascii_case("gzip"))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use std::io::Read as _;

    use flate2::read::GzDecoder;

    use super::*;
    use crate::{answer::JSON, headers};

    fn list() -> Answer {
        Answer::ok(JSON, br#"{"name":"a pharmacy"},"#.repeat(1000))
    }

    #[test]
    fn a_list_is_compressed_for_clients_that_accept_it() {
        let compressed = compress(list(), &headers(&[("accept-encoding", "br, GZIP;q=0.5")]));
        assert_eq!(compressed.headers["content-encoding"], "gzip");
        assert!(compressed.body.len() < list().body.len() / 5);
        let mut text = Vec::new();
        GzDecoder::new(&*compressed.body)
            .read_to_end(&mut text)
            .unwrap();
        assert_eq!(text, list().body);
    }

    #[test]
    fn other_clients_get_the_plain_text() {
        for accepted in ["", "identity", "br", "gzip;q=0", "gzip; q=0.0"] {
            let plain = compress(list(), &headers(&[("accept-encoding", accepted)]));
            assert_eq!(plain.body, list().body, "{accepted}");
            assert!(!plain.headers.contains_key("content-encoding"));
            assert!(plain.headers.contains_key("vary"));
        }
        let short = Answer::ok(JSON, b"{}".to_vec());
        let answer = compress(short, &headers(&[("accept-encoding", "gzip")]));
        assert_eq!(answer.body, b"{}");
    }
}
