//! The disks of a fixture hold what the other tests rely on: every kind of row, and sales that are only in the logs.

use std::collections::BTreeMap;

use anyhow::{Context as _, ensure};
use quorate_core::keys::{
    StateKind,
    raft::{self, LogKind},
};
use quorate_node::{
    StorageTuning,
    seams::{Engine as _, Family, RocksEngine, Row},
};
use quorate_proto::ids::{RequestId, ShardId};
use quorate_released::{
    archive::{contains, unpack},
    transcript::Transcript,
};

use super::fixture;

/// Checks that some of `$found` has each kind `$present`. A new kind does not compile until it is listed: as present, or, since
/// older releases cannot have it, as absent. Then `tests/released/record` has to write it for the next release.
macro_rules! ensure_kinds {
    ($found:expr, present: [$($present:pat),* $(,)?], absent: [$($absent:pat),* $(,)?]) => {
        for kind in &$found {
            match kind {
                $($present => {})*
                $($absent => anyhow::bail!("{kind:?} is listed as absent"),)*
            }
        }
        $(ensure!($found.iter().any(|kind| matches!(kind, $present)), "no {}", stringify!($present));)*
    };
}

#[test]
fn b_has_every_kind_of_row() -> anyhow::Result<()> {
    for archive in ["stopped.tar.gz", "crashed.tar.gz"] {
        for disk in disks("b", archive)? {
            has_every_kind(&disk).context(archive)?;
        }
    }
    Ok(())
}

#[test]
fn h_has_every_kind_of_state() -> anyhow::Result<()> {
    use StateKind::*;

    for archive in ["stopped.tar.gz", "crashed.tar.gz"] {
        for disk in disks("h", archive)? {
            let state = kinds(&disk.state, StateKind::of)?;
            // Only a fault sets a record aside; `tests/released/golden` pins that row. Nothing is erased right after the clock has jumped from March
            // to June; `b` has retired units in today's layout.
            ensure_kinds!(state, present: [
                Applied, LastSplit, Facts, Program, ClusterView, Watermark, DayCounts, ShadowCounts, Citizen, OlderSale, Site,
                Stock, StockJournal, SiteSale, OverQuotaSale, Sessions, RevokedKey, Outbox, UnconfirmedSlip, AuditEntry,
                EarlierProgram, UnsoldRequest, CountedLine, ImportGuards, Import, DayTotals, FeedSwitch, FeedBounds, FeedRow,
            ], absent: [SetAside, Retired, BookNotes, Shares, DeskDay, DeskWork]);
        }
    }
    Ok(())
}

#[test]
fn i_and_j_have_every_kind_of_state() -> anyhow::Result<()> {
    use StateKind::*;

    for archive in ["stopped.tar.gz", "crashed.tar.gz"] {
        for disk in disks("i", archive)?.into_iter().chain(disks("j", archive)?) {
            let state = kinds(&disk.state, StateKind::of)?;
            // Two kinds are absent for the same reasons as in `h`.
            ensure_kinds!(state, present: [
                Applied, LastSplit, Facts, Program, ClusterView, Watermark, DayCounts, ShadowCounts, Citizen, OlderSale, Site,
                Stock, StockJournal, SiteSale, OverQuotaSale, Sessions, RevokedKey, Outbox, UnconfirmedSlip, AuditEntry,
                EarlierProgram, UnsoldRequest, CountedLine, ImportGuards, Import, DayTotals, FeedSwitch, FeedBounds, FeedRow,
                BookNotes, Shares, DeskDay, DeskWork,
            ], absent: [SetAside, Retired]);
        }
    }
    Ok(())
}

fn has_every_kind(disk: &Disk) -> anyhow::Result<()> {
    use {LogKind::*, StateKind::*};

    let state = kinds(&disk.state, StateKind::of)?;
    ensure_kinds!(state, present: [
        Applied, LastSplit, Facts, Program, ClusterView, Watermark, DayCounts, ShadowCounts, Retired, Citizen, OlderSale, Site,
        Stock, StockJournal, SiteSale, OverQuotaSale, Sessions, RevokedKey, Outbox, UnconfirmedSlip, AuditEntry,
    ], absent: [
        EarlierProgram, UnsoldRequest, CountedLine, SetAside, ImportGuards, Import, DayTotals, FeedSwitch, FeedBounds, FeedRow,
        BookNotes, Shares, DeskDay, DeskWork,
    ]);
    let log = kinds(&disk.log, |key| Some(raft::parse(key)?.1))?;
    // `Installing` exists only while a snapshot replaces the state.
    ensure_kinds!(log, present: [
        Vote, Replica, Purged, Committed, DiskCommits, HeardOfDisk(_), KnownView, Entry(_),
    ], absent: [Installing, KeptSale]);
    Ok(())
}

#[test]
fn the_releases_have_acknowledged_sales_only_in_their_logs() -> anyhow::Result<()> {
    ["b", "g", "h", "i", "j"]
        .into_iter()
        .try_for_each(has_sales_only_in_its_logs)
}

fn has_sales_only_in_its_logs(release: &str) -> anyhow::Result<()> {
    let transcript = Transcript::load(&fixture(release).join("crashed.jsonl"))?;
    let repeats = transcript.exchanges.iter().filter(|exchange| {
        exchange.shows == "what was only in the logs is there" && exchange.answer["code"] == 0
    });
    let ids = repeats.filter_map(|exchange| exchange.command.split_once("--request-id "));
    let ids: Vec<RequestId> = ids.map(|(_, id)| id.parse()).collect::<Result<_, _>>()?;
    ensure!(ids.len() == 4, "two sales, a void and a delivery: {ids:?}");

    let disks = disks(release, "crashed.tar.gz")?;
    for id in ids {
        let has_id = |rows: &[Row]| rows.iter().any(|(_, value)| contains(value, id.as_bytes()));
        let logged = disks.iter().filter(|disk| has_id(&disk.log)).count();
        ensure!(logged >= 2, "{id} is in {logged} logs");
        let is_applied = disks.iter().any(|disk| has_id(&disk.state));
        ensure!(!is_applied, "{id} is in a state");
    }
    Ok(())
}

/// Otherwise the answers would depend on which node wins the first election.
#[test]
fn the_releases_crashed_with_every_log_entry_on_a_majority() -> anyhow::Result<()> {
    ["b", "g", "h", "i", "j"]
        .into_iter()
        .try_for_each(has_every_entry_on_a_majority)
}

fn has_every_entry_on_a_majority(release: &str) -> anyhow::Result<()> {
    let mut last_entries = BTreeMap::<ShardId, [u64; 3]>::new();
    for (node, disk) in disks(release, "crashed.tar.gz")?.iter().enumerate() {
        for (key, _) in &disk.log {
            if let Some((shard, LogKind::Entry(index))) = raft::parse(key) {
                last_entries.entry(shard).or_default()[node] = index;
            }
        }
    }
    for (shard, mut last) in last_entries {
        last.sort_unstable();
        ensure!(last[1] == last[2], "shard {shard} ends at {last:?}");
    }
    Ok(())
}

/// The rows of a node as they are stored: no log entry is applied.
struct Disk {
    state: Vec<Row>,
    log: Vec<Row>,
}

fn disks(release: &str, archive: &str) -> anyhow::Result<Vec<Disk>> {
    let root = tempfile::tempdir()?;
    unpack(&fixture(release).join(archive), root.path())?;
    let read = |node| {
        let data = root.path().join(format!("node-{node}/data"));
        let engine = RocksEngine::open(&data, StorageTuning::default())?;
        Ok(Disk {
            state: rows(&engine, Family::State)?,
            log: rows(&engine, Family::Log)?,
        })
    };
    (1..=3).map(read).collect()
}

fn rows(engine: &RocksEngine, family: Family) -> anyhow::Result<Vec<Row>> {
    let mut rows = Vec::new();
    engine.scan(family, &[], &[u8::MAX; 5], &mut |key, value| {
        rows.push((key.to_vec(), value.to_vec()));
        Ok(())
    })?;
    Ok(rows)
}

fn kinds<K>(rows: &[Row], kind_of: impl Fn(&[u8]) -> Option<K>) -> anyhow::Result<Vec<K>> {
    let known = |(key, _): &Row| kind_of(key).with_context(|| format!("unknown key {key:02x?}"));
    rows.iter().map(known).collect()
}
