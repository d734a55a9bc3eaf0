//! The readers of all files, by name, for fuzzers. Hidden: not part of the interface.
//!
//! Invariant: none of these panics, and none takes memory out of proportion to its input.

use std::ops::ControlFlow;

use jiff::tz::TimeZone;
use quorate_client::{NationalId, PaperListKey};
use quorate_proto::ids::{ProgramId, SiteCode};

use crate::{landmarks, paper_list, record, register, sites, tills};

/// A name, and a function that reads bytes and drops the result.
pub type Decoder = (&'static str, fn(&[u8]));

/// By name.
pub const ALL: &[Decoder] = &[
    ("file-paper-list", paper_list),
    ("file-sites", sites),
    ("file-tills", tills),
    ("file-record", record),
    ("file-landmarks", landmarks),
    ("file-register", register),
];

/// 15 March 2020, 12:00 in Seoul, Unix milliseconds.
const NOW_MS: i64 = 1_584_241_200_000;

fn paper_list(bytes: &[u8]) {
    let (Ok(site), Ok(program)) = (SiteCode::parse("P-0001"), ProgramId::parse("mask")) else {
        return;
    };
    let Ok(zone) = TimeZone::get("Asia/Seoul") else {
        return;
    };
    let Some(key) = PaperListKey::from_bytes(&[5; 32]) else {
        return;
    };
    let context = paper_list::ListContext {
        site,
        key: &key,
        program,
        summary: &Default::default(),
        card_keys: &[],
        product: None,
        unnamed_product: None,
        scheme: NationalId::KR_RRN,
        zone: &zone,
        now_ms: NOW_MS,
    };
    drop(paper_list::read(bytes, &context));
}

fn sites(bytes: &[u8]) {
    drop(sites::read(bytes));
}

fn tills(bytes: &[u8]) {
    drop(tills::read_orders(bytes));
    drop(tills::read_withdrawals(bytes));
}

fn record(bytes: &[u8]) {
    drop(record::read(bytes, None));
}

fn landmarks(bytes: &[u8]) {
    drop(landmarks::read(bytes));
}

fn register(bytes: &[u8]) {
    let program = register::sample::program(&["A{2,3}9{4}", "9{12}"], true);
    let context = register::sample::context(&program);
    drop(register::read(bytes, &context, |_| {
        ControlFlow::Continue(())
    }));
}
