//! Deliberate bugs of the simulated disk and network, to show that the invariants find them.
//!
//! Each is a wrapper around an interface of the product: [`Engine`] or [`Calls`]. `make mutants` runs seeds with these bugs,
//! and with bugs of the product itself, which `tests/faults/mutants/product.patch` adds to a copy of the sources.

use std::sync::Arc;

use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, ready};
use futures_util::stream::BoxStream;
use quorate_core::Writes;
use quorate_core::keys::raft::{LogKind, parse};
use quorate_link::env::Env;
use quorate_node::seams::{
    Calls, DiskSpace, Engine, Family, KeyRange, PeerUnreachable, ReadView, Row, RowOp,
    StorageError, SystemError, VisitRow,
};
use quorate_proto::cluster::{SystemCommand, SystemOutcome};
use quorate_proto::ids::NodeId;
use quorate_proto::internal::{
    AwaitMergeRequest, AwaitMergeResponse, CallBackResponse, ClusterEvent, CompareSalesRequest,
    CompareSalesResponse, DeliverStockRequest, DeliverStockResponse, NodeProcess, PeerFrame,
    SnapshotFrame, SnapshotReply,
};

/// A deliberate bug.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bug {
    /// Log entries are acknowledged before they are synced.
    UnsyncedLog,
    /// Votes are sent before they are synced.
    UnsyncedVote,
    /// A flush reports success without flushing, so the log is purged too early.
    MissingFlush,
    /// The log is silently truncated at a damaged entry.
    TruncatedLog,
    /// The marker of a snapshot installation is not written, so a restart does not complete it.
    TornSnapshot,
    /// Outbox rows whose delivery failed count as delivered.
    LostDelivery,
}

impl Bug {
    /// Every bug with its name.
    pub const ALL: &[(&str, Bug)] = &[
        ("unsynced-log", Bug::UnsyncedLog),
        ("unsynced-vote", Bug::UnsyncedVote),
        ("missing-flush", Bug::MissingFlush),
        ("truncated-log", Bug::TruncatedLog),
        ("torn-snapshot", Bug::TornSnapshot),
        ("lost-delivery", Bug::LostDelivery),
    ];

    /// The bug with this name.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        let found = Self::ALL.iter().find(|(known, _)| *known == name);
        found.map(|(_, bug)| *bug)
    }

    /// The engine with this bug.
    pub(crate) fn in_engine(self, engine: Arc<dyn Engine>) -> Arc<dyn Engine> {
        Arc::new(BuggyEngine { bug: self, engine })
    }

    /// The calls with this bug.
    pub(crate) fn in_calls(self, calls: Arc<dyn Calls>) -> Arc<dyn Calls> {
        Arc::new(BuggyCalls { bug: self, calls })
    }
}

struct BuggyEngine {
    bug: Bug,
    engine: Arc<dyn Engine>,
}

/// Whether one of the rows is of a kind.
fn has(rows: &[RowOp], is_kind: fn(LogKind) -> bool) -> bool {
    rows.iter().any(|row| is_put(row, is_kind))
}

fn is_put(row: &RowOp, is_kind: fn(LogKind) -> bool) -> bool {
    match row {
        RowOp::Put(key, _) => parse(key).is_some_and(|(_, kind)| is_kind(kind)),
        RowOp::Delete(_) => false,
    }
}

impl Engine for BuggyEngine {
    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Vec<u8>>, StorageError> {
        self.engine.get(family, key)
    }

    fn scan(
        &self,
        family: Family,
        first: &[u8],
        end: &[u8],
        visit: VisitRow<'_>,
    ) -> Result<(), StorageError> {
        let scanned = self.engine.scan(family, first, end, visit);
        match self.bug {
            Bug::TruncatedLog if family == Family::Log => Ok(()),
            _ => scanned,
        }
    }

    fn first_key(
        &self,
        family: Family,
        first: &[u8],
        end: &[u8],
    ) -> Result<Option<Vec<u8>>, StorageError> {
        self.engine.first_key(family, first, end)
    }

    fn write_log(
        &self,
        mut rows: Vec<RowOp>,
        sync: bool,
    ) -> BoxFuture<'_, Result<(), StorageError>> {
        let is_missing = match self.bug {
            Bug::UnsyncedLog => has(&rows, |kind| matches!(kind, LogKind::Entry(_))),
            Bug::UnsyncedVote => has(&rows, |kind| kind == LogKind::Vote),
            _ => false,
        };
        if self.bug == Bug::TornSnapshot {
            rows.retain(|row| !is_put(row, |kind| kind == LogKind::Installing));
        }
        self.engine.write_log(rows, sync && !is_missing)
    }

    fn write_state(&self, writes: Writes) -> Result<(), StorageError> {
        self.engine.write_state(writes)
    }

    fn flush_state(&self) -> BoxFuture<'_, Result<(), StorageError>> {
        match self.bug {
            Bug::MissingFlush => ready(Ok(())).boxed(),
            _ => self.engine.flush_state(),
        }
    }

    fn read_in_background(
        self: Arc<Self>,
        env: &Env,
        name: &'static str,
        read: ReadView,
    ) -> Result<(), StorageError> {
        Arc::clone(&self.engine).read_in_background(env, name, read)
    }

    fn write_table<'e>(
        &'e self,
        name: &'e str,
        rows: &'e [Row],
    ) -> BoxFuture<'e, Result<(), StorageError>> {
        self.engine.write_table(name, rows)
    }

    fn space(&self) -> Option<DiskSpace> {
        self.engine.space()
    }

    fn remove_table(&self, name: &str) {
        self.engine.remove_table(name);
    }

    fn remove_all_tables(&self) {
        self.engine.remove_all_tables();
    }

    fn replace_state<'e>(
        &'e self,
        ranges: &'e [KeyRange],
        tables: &'e [String],
    ) -> BoxFuture<'e, Result<(), StorageError>> {
        self.engine.replace_state(ranges, tables)
    }
}

struct BuggyCalls {
    bug: Bug,
    calls: Arc<dyn Calls>,
}

impl Calls for BuggyCalls {
    fn exchange(
        &self,
        node: NodeId,
        frames: BoxStream<'static, PeerFrame>,
    ) -> BoxFuture<'static, Result<BoxStream<'static, PeerFrame>, PeerUnreachable>> {
        self.calls.exchange(node, frames)
    }

    fn install_snapshot(
        &self,
        node: NodeId,
        frames: BoxStream<'static, SnapshotFrame>,
    ) -> BoxFuture<'static, Result<SnapshotReply, PeerUnreachable>> {
        self.calls.install_snapshot(node, frames)
    }

    fn identify(
        &self,
        node: NodeId,
        address: String,
    ) -> BoxFuture<'static, Result<NodeProcess, PeerUnreachable>> {
        self.calls.identify(node, address)
    }

    fn call_back(
        &self,
        node: NodeId,
        address: String,
    ) -> BoxFuture<'static, Result<CallBackResponse, PeerUnreachable>> {
        self.calls.call_back(node, address)
    }

    fn propose_system(
        &self,
        node: NodeId,
        founding: u64,
        command: SystemCommand,
    ) -> BoxFuture<'static, Result<SystemOutcome, SystemError>> {
        self.calls.propose_system(node, founding, command)
    }

    fn watch(
        &self,
        node: NodeId,
    ) -> BoxFuture<'static, Result<BoxStream<'static, ClusterEvent>, SystemError>> {
        self.calls.watch(node)
    }

    fn await_merge(
        &self,
        node: NodeId,
        request: AwaitMergeRequest,
    ) -> BoxFuture<'static, Result<AwaitMergeResponse, PeerUnreachable>> {
        self.calls.await_merge(node, request)
    }

    fn compare_sales(
        &self,
        node: NodeId,
        request: CompareSalesRequest,
    ) -> BoxFuture<'static, Result<Option<CompareSalesResponse>, PeerUnreachable>> {
        self.calls.compare_sales(node, request)
    }

    fn deliver_stock(
        &self,
        node: NodeId,
        request: DeliverStockRequest,
    ) -> BoxFuture<'static, Result<DeliverStockResponse, PeerUnreachable>> {
        let deliveries = request.deliveries.len();
        let result = self.calls.deliver_stock(node, request);
        if self.bug != Bug::LostDelivery {
            return result;
        }
        let applied = vec![true; deliveries];
        async move {
            let _ = result.await;
            Ok(DeliverStockResponse { applied })
        }
        .boxed()
    }
}
