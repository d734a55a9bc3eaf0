//! Compares stored keys and values with the files in `tests/released/golden`. After a release, a difference means that old data
//! can no longer be read: change the version of the format, not only the file. This command rewrites the files:
//!
//! ```text
//! QUORATE_UPDATE_GOLDEN=1 cargo test --release -p quorate-core golden
//! ```

use std::{fmt::Write as _, fs, path::PathBuf};

use data_encoding::HEXLOWER;
use quorate_core::codec::Stored;
use quorate_proto::{
    cluster::{SettingChange, SystemCommand},
    desk::DeskGuards,
    ids::{NodeId, ReplicaId, RuleId},
    set_aside::{RecordName, SetAsideRecord},
    time::LocalDay,
    trust::{ChangeId, TrustMark},
};

use crate::{common::*, samples, story::Story};

/// Environment variable: if it is set, the files are written instead of compared.
const UPDATE: &str = "QUORATE_UPDATE_GOLDEN";

#[expect(
    clippy::disallowed_methods,
    reason = "the variable is for this test only"
)]
fn update() -> bool {
    std::env::var_os(UPDATE).is_some()
}

/// Compares names and bytes with their file, or writes the file.
fn check(file: &str, vectors: &[(&str, Vec<u8>)]) {
    let path = PathBuf::from(env!("CARGO_MANIFEST_DIR"))
        .join("../../tests/released/golden")
        .join(file);
    let mut text = String::new();
    for (name, bytes) in vectors {
        writeln!(text, "{name} {}", HEXLOWER.encode(bytes)).unwrap();
    }
    if update() {
        fs::write(&path, text).unwrap();
        return;
    }
    let golden = fs::read_to_string(&path).unwrap_or_default();
    let only_in = |one: &str, other: &str| {
        let lines = one
            .lines()
            .filter(|line| !other.lines().any(|l| l == *line));
        let names = lines.filter_map(|line| line.split(' ').next());
        names.map(str::to_owned).collect::<Vec<_>>()
    };
    assert!(
        text == golden,
        "{} differs: expected {:?}, found {:?}\n\
         To rewrite it: {UPDATE}=1 cargo test --release -p quorate-core golden",
        path.display(),
        only_in(&golden, &text),
        only_in(&text, &golden),
    );
}

fn stored<T: Stored>(
    values: Vec<(&'static str, T)>,
) -> impl Iterator<Item = (&'static str, Vec<u8>)> {
    values
        .into_iter()
        .map(|(name, value)| (name, codec::encode(&value)))
}

/// Each command as a batch of its own.
fn logged(
    commands: Vec<(&'static str, CommandBody)>,
) -> impl Iterator<Item = (&'static str, Vec<u8>)> {
    let encode = |(name, body)| (name, codec::encode(&batch_of(NINE_MS, body)));
    commands.into_iter().map(encode)
}

#[test]
fn keys_are_unchanged() {
    let shard = ShardId(7);
    let (first, end) = keys::data_range(RingRange::FULL);
    let (site, product, record) = (site_key(1), samples::product(), record_key(1));
    let vectors = [
        ("applied", keys::applied(shard)),
        ("facts", keys::facts(shard)),
        ("program", keys::program(shard, &mask())),
        ("cluster-view", keys::cluster_view()),
        (
            "day-counts",
            keys::day_counts(shard, &mask(), &samples::day_key()),
        ),
        (
            "shadow-counts",
            keys::shadow_counts(shard, &mask(), &RuleId::parse("r1").unwrap()),
        ),
        (
            "retired-units",
            keys::retired_units(shard, &site_code(1), &product),
        ),
        ("citizen", record.clone()),
        ("older-sale", keys::older_sale(&record, request(1))),
        (
            "unconfirmed-slip",
            keys::unconfirmed_slip(&record, request(1)),
        ),
        ("watermark", keys::watermark(shard, ShardId(8))),
        ("site", keys::site_at(&site)),
        ("stock", keys::stock(&site, &product)),
        ("stock-journal", keys::journal(&site)),
        ("site-sale", keys::site_sale(&site, NINE_MS, request(1))),
        (
            "over-quota-sale",
            keys::over_quota(&site, NINE_MS, request(1), None),
        ),
        ("site-sessions", keys::sessions(&site)),
        ("revoked-key", keys::revoked_key(&[6; 32])),
        ("outbox", keys::outbox(shard, 258)),
        ("data-first", first),
        ("data-end", end),
        ("log-vote", keys::raft::vote(shard)),
        ("log-replica", keys::raft::replica(shard)),
        ("log-purged", keys::raft::purged(shard)),
        ("log-committed", keys::raft::committed(shard)),
        ("log-installing", keys::raft::installing(shard)),
        ("log-entry", keys::raft::entry(shard, 258)),
        ("disk-commits", keys::raft::disk_commits()),
        ("heard-of-disk", keys::raft::heard_of_disk(NodeId(7))),
        ("known-view", keys::raft::known_view()),
    ];
    check("keys.hex", &vectors);
}

#[test]
fn keys_of_the_sixth_version_are_unchanged() {
    let (shard, site) = (ShardId(7), site_key(1));
    let record = record_key(1);
    let day = LocalDay::of_utc(NINE_MS);
    let vectors = [
        (
            "earlier-program",
            keys::earlier_program(shard, &mask(), NINE_MS),
        ),
        ("feed-switch", keys::feed_switch(shard)),
        ("feed-bounds", keys::feed_bounds(shard)),
        ("feed-row", keys::feed_row(shard, 258)),
        ("unsold-request", keys::unsold_request(&record, request(1))),
        ("set-aside", keys::set_aside(&record)),
        (
            "flagged-line",
            keys::over_quota(&site, NINE_MS, request(1), Some(2)),
        ),
        (
            "counted-line",
            keys::counted_line(&site, request(1), Some(2)),
        ),
        (
            "day-totals",
            keys::day_totals(&site, &samples::product(), day),
        ),
        ("import-guards", keys::import_guards()),
        ("import", keys::import(&mask(), 258)),
    ];
    check("keys-sixth.hex", &vectors);
}

/// No released fixture has such a record, because only a fault makes one.
#[test]
fn a_record_that_is_set_aside_is_unchanged() {
    let name = RecordName::new(citizen(1), mask());
    let note = SetAsideRecord::new(name, NINE_MS, "the record is out of order".to_owned());
    let record = CitizenRecord {
        set_aside_ms: Some(NINE_MS),
        ..CitizenRecord::default()
    };
    let vectors = [
        ("note", codec::encode(&note)),
        ("citizen", codec::encode(&record)),
    ];
    check("values-sixth-set-aside.hex", &vectors);
}

#[test]
fn values_are_unchanged() {
    let sold = samples::outbox_row(OutboxKind::Sold);
    let voided = samples::outbox_row(OutboxKind::Voided);
    let mut vectors = vec![
        ("citizen-empty", codec::encode(&CitizenRecord::default())),
        ("citizen", codec::encode(&samples::citizen_record())),
        (
            "unconfirmed-slip",
            codec::encode(&samples::unconfirmed_slip()),
        ),
        (
            "older-sale",
            codec::encode(&samples::citizen_record().sales[0]),
        ),
        ("site", codec::encode(&samples::site_record())),
        ("outbox-sold", codec::encode(&sold)),
        ("outbox-voided", codec::encode(&voided)),
        ("facts", codec::encode(&samples::shard_facts())),
        ("program", codec::encode(&samples::program())),
        (
            "program-with-everything",
            codec::encode(&samples::program_with_everything()),
        ),
        ("day-counts", codec::encode(&samples::day_counts())),
        ("shadow-counts", codec::encode(&samples::shadow_counts())),
        ("retired-units", codec::encode(&samples::sold_units())),
        ("batch", codec::encode(&samples::batch())),
        ("view", codec::encode(&samples::view())),
        ("view-second", codec::encode(&samples::second_view())),
        (
            "program-with-zone-rules",
            codec::encode(&samples::program_with_zone_rules()),
        ),
        ("stock", codec::encode(&samples::stock_record())),
        ("stock-journal", codec::encode(&samples::stock_journal())),
        ("site-sale", codec::encode(&samples::site_sale())),
        ("watermark", codec::encode(&samples::watermark())),
        ("site-sessions", codec::encode(&samples::site_sessions())),
        ("revoked-key", codec::encode(&samples::revoked_key())),
    ];
    vectors.extend(stored(samples::system_commands()));
    vectors.extend(stored(samples::second_system_commands()));
    vectors.extend(samples::raft_rows());
    check("values.hex", &vectors);
}

#[test]
fn values_of_the_third_version_are_unchanged() {
    let mut vectors = samples::third_values();
    vectors.extend(logged(samples::third_commands()));
    vectors.extend(stored(samples::third_system_commands()));
    check("values-third.hex", &vectors);
}

#[test]
fn values_of_the_fourth_version_are_unchanged() {
    let mut vectors = samples::fourth_values();
    vectors.extend(logged(samples::fourth_commands()));
    vectors.extend(stored(samples::fourth_system_commands()));
    check("values-fourth.hex", &vectors);
}

#[test]
fn values_of_the_fifth_version_are_unchanged() {
    check("values-fifth.hex", &Story::of_fifth().encoded());
}

#[test]
fn values_of_the_sixth_version_are_unchanged() {
    let mut view = samples::view();
    view.archive_expected = Some(true);
    let expect = SystemCommand::ChangeSetting(SettingChange::ExpectArchive { expected: true });
    let mut vectors = Story::of_sixth().encoded();
    vectors.push(("view-with-archive", codec::encode(&view)));
    vectors.push(("system-expect-archive", codec::encode(&expect)));
    check("values-sixth.hex", &vectors);
    check("values-sixth-imports.hex", &Story::of_imports().encoded());
    check("values-sixth-feed.hex", &Story::of_feed().encoded());
    check("values-sixth-grants.hex", &Story::of_grants().encoded());
}

#[test]
fn values_of_the_seventh_version_are_unchanged() {
    let guards = DeskGuards {
        grants: Some(5),
        lookups: Some(200),
        registrars_only: true,
        ..DeskGuards::default()
    };
    let mut view = samples::view();
    view.desk_guards = Some(guards);
    let mut vectors = Story::of_payments().encoded();
    vectors.push(("view-with-desk-guards", codec::encode(&view)));
    let guard = SystemCommand::ChangeSetting(SettingChange::GuardDesk(guards));
    vectors.push(("system-guard-desk", codec::encode(&guard)));
    let to = TrustMark::new(ChangeId::new(9), Some(ChangeId::new(7)));
    view.trust = Some(TrustMark::new(ChangeId::new(5), None));
    let advance = SystemCommand::ChangeSetting(SettingChange::AdvanceTrust {
        from: view.trust,
        to,
    });
    vectors.push(("view-with-trust", codec::encode(&view)));
    vectors.push(("system-advance-trust", codec::encode(&advance)));
    check("values-seventh.hex", &vectors);
    check("values-seventh-imports.hex", &Story::of_undos().encoded());
}

#[test]
fn values_of_the_eighth_version_are_unchanged() {
    let mut view = samples::view();
    view.goal = Some(samples::goal());
    view.shards[0].leaving = Some(ReplicaId(1));
    view.shards[0].pinned_leader = Some(NodeId(2));
    let mut vectors = vec![("view-with-goal", codec::encode(&view))];
    vectors.extend(stored(samples::eighth_system_commands()));
    vectors.push(crate::imports::history::encoded());
    vectors.extend(crate::merge_samples::encoded());
    vectors.extend(crate::portal::encoded());
    vectors.extend(crate::own_site::encoded());
    check("values-eighth.hex", &vectors);
}

#[test]
fn values_of_the_ninth_version_are_unchanged() {
    let mut vectors = crate::portal::encoded_ninth();
    vectors.extend(crate::imports::listing::encoded());
    check("values-ninth.hex", &vectors);
}

#[test]
fn sent_values_are_unchanged() {
    check("sent.hex", &samples::sent_values());
}
