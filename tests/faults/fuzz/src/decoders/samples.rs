//! Valid inputs by the name of their decoder.

mod certificate;
mod client;
mod gateway;
mod node;
mod paper;

use quorate_check::generate::{self, Options};

pub(super) use paper::{journals, slips};

/// 11 March 2020, 09:05 in Seoul, Unix milliseconds.
const SOLD_AT_MS: i64 = 1_583_885_100_000;

/// Valid inputs of a decoder that a crate exports.
pub(super) fn of(name: &str) -> Vec<Vec<u8>> {
    [
        certificate::of(name),
        client::of(name),
        gateway::of(name),
        node::of(name),
        paper::of(name),
        quorate_backup_format::decoders::valid(name)
            .into_iter()
            .collect(),
    ]
    .concat()
}

fn text(text: &str) -> Vec<u8> {
    text.as_bytes().to_vec()
}

/// Short histories, because each is checked completely.
pub(super) fn histories() -> Vec<Vec<u8>> {
    let generated = [12, 40].map(|calls| {
        let (history, mut text) = (
            generate::generate(&Options::new(calls as u64, calls)),
            Vec::new(),
        );
        history.write(&mut text).expect("a vector takes any text");
        text
    });
    let first_format = text(include_str!("../../../../check/tests/first-format.jsonl"));
    generated.into_iter().chain([first_format]).collect()
}
