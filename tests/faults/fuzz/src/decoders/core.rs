//! Values that are stored, logged or sent between processes, and keys.

use bytes::Bytes;
use minicbor::{Decode, Encode};
use quorate_core::{
    codec::{self, Stored},
    keys,
    ledger::{
        CitizenRecord, RevokedKey, ShardMeta, SiteSessions, StockJournal, UnconfirmedSlip,
        Watermark,
    },
};
use quorate_proto::{
    cluster::{ClusterView, SystemCommand, SystemOutcome},
    command::{Batch, CommandBody, DeliverStock},
    counts::{DayCounts, ShadowCounts, ShardSummary, SoldUnits, StockAudit},
    encoding,
    ids::ProgramId,
    outcome::Outcome,
    program::Program,
    query::{Answer, Query},
    sale::Sale,
    shard_map::ShardMap,
    site::{SiteRecord, SiteState},
    stock::{OutboxRow, SiteSale, StockRecord},
};

use crate::{Decoder, golden};

/// A decoder's name, the names of its golden values, and the decoder.
type Value = (&'static str, &'static [&'static str], fn(&[u8]));

/// Stored and logged values. The input is their content, without version and checksum.
const STORED: [Value; 19] = [
    ("core-batch", &["batch"], stored::<Batch>),
    (
        "core-system-command",
        &[
            "system-bootstrap",
            "system-register-node",
            "system-shard-formed",
            "system-put-program",
            "system-limit-sessions",
            "system-replica-filled",
        ],
        stored::<SystemCommand>,
    ),
    ("core-view", &["view"], |bytes| {
        if let Ok(view) = codec::decode::<ClusterView>(&sealed(bytes)) {
            drop(ShardMap::new(&view));
        }
    }),
    (
        "core-citizen",
        &["citizen-empty", "citizen"],
        stored::<CitizenRecord>,
    ),
    ("core-older-sale", &["older-sale"], stored::<Sale>),
    (
        "core-unconfirmed-slip",
        &["unconfirmed-slip"],
        stored::<UnconfirmedSlip>,
    ),
    ("core-site", &["site"], stored::<SiteRecord>),
    (
        "core-outbox-row",
        &["outbox-sold", "outbox-voided"],
        stored::<OutboxRow>,
    ),
    ("core-facts", &["facts"], stored::<ShardMeta>),
    (
        "core-program",
        &["program", "program-with-everything"],
        stored::<Program>,
    ),
    ("core-day-counts", &["day-counts"], stored::<DayCounts>),
    (
        "core-shadow-counts",
        &["shadow-counts"],
        stored::<ShadowCounts>,
    ),
    (
        "core-retired-units",
        &["retired-units"],
        stored::<SoldUnits>,
    ),
    ("core-stock", &["stock"], |bytes| {
        if let Ok(stock) = codec::decode::<StockRecord>(&sealed(bytes)) {
            let _ = (stock.on_hand(), stock.available());
        }
    }),
    (
        "core-stock-journal",
        &["stock-journal"],
        stored::<StockJournal>,
    ),
    ("core-site-sale", &["site-sale"], stored::<SiteSale>),
    ("core-watermark", &["watermark"], stored::<Watermark>),
    (
        "core-site-sessions",
        &["site-sessions"],
        stored::<SiteSessions>,
    ),
    ("core-revoked-key", &["revoked-key"], stored::<RevokedKey>),
];

/// Values in messages between gateways and nodes.
const SENT: [Value; 9] = [
    ("sent-command", &["command"], sent::<CommandBody>),
    ("sent-outcome", &["outcome"], sent::<Outcome>),
    ("sent-query", &["query"], sent::<Query>),
    ("sent-answer", &["answer"], sent::<Answer>),
    ("sent-delivery", &["delivery"], |bytes| {
        if let Ok(delivery) = encoding::decode::<DeliverStock>("value", bytes) {
            let _ = delivery.check();
        }
    }),
    (
        "sent-system-outcome",
        &["system-outcome"],
        sent::<SystemOutcome>,
    ),
    ("sent-site-state", &["site-state"], sent::<SiteState>),
    (
        "sent-shard-summary",
        &["shard-summary"],
        sent::<ShardSummary>,
    ),
    ("sent-stock-audit", &["stock-audit"], sent::<StockAudit>),
];

fn stored<T: Stored>(bytes: &[u8]) {
    drop(codec::decode::<T>(&sealed(bytes)));
}

fn sent<T: for<'b> Decode<'b, ()> + Encode<()>>(bytes: &[u8]) {
    drop(encoding::decode_lenient::<T>("value", bytes));
    drop(encoding::decode::<T>("value", bytes));
}

pub(super) fn all() -> Vec<Decoder> {
    let values = golden::values();
    let decoder = |(name, of, read): Value, golden: &[(&str, Vec<u8>)]| {
        let seeds = golden.iter().filter(|(name, _)| of.contains(name));
        let seeds = seeds.map(|(_, bytes)| bytes.clone()).collect();
        Decoder { name, read, seeds }
    };
    let bodies: Vec<_> = values
        .iter()
        .map(|(name, bytes)| (*name, golden::body(bytes).to_vec()))
        .collect();
    let sent = golden::sent_values();
    let mut all: Vec<Decoder> = STORED.map(|value| decoder(value, &bodies)).to_vec();
    all.extend(SENT.map(|value| decoder(value, &sent)));
    all.push(Decoder {
        name: "core-envelope",
        read: |bytes| drop(codec::decode::<CitizenRecord>(bytes)),
        seeds: values.into_iter().map(|(_, bytes)| bytes).collect(),
    });
    let keys = golden::keys();
    all.push(Decoder {
        name: "core-key",
        read: key,
        seeds: keys.into_iter().map(|(_, bytes)| bytes).collect(),
    });
    all
}

fn key(bytes: &[u8]) {
    drop(keys::describe(bytes));
    let _ = keys::raft::parse(bytes);
    let _ = keys::outbox_sequence(bytes);
    let _ = keys::source_of_watermark(bytes);
    let _ = keys::site_of_retired(bytes);
    let _ = (
        keys::site_of(bytes),
        keys::product_of(bytes),
        keys::sale_of(bytes),
    );
    if let Ok(program) = ProgramId::parse("mask") {
        let _ = keys::day_of(bytes, &program);
        let _ = keys::rule_of_shadow(bytes, &program);
    }
}

/// Version 1, the content, and a matching checksum.
fn sealed(body: &[u8]) -> Bytes {
    let mut bytes = Vec::with_capacity(body.len() + 5);
    bytes.push(1);
    bytes.extend_from_slice(body);
    let checksum = crc32c::crc32c(&bytes);
    bytes.extend_from_slice(&checksum.to_le_bytes());
    bytes.into()
}
