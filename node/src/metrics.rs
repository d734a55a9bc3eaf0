//! The names and meanings of the node's metrics.
//!
//! Invariants: no name, label or value identifies a citizen, a site or a device; every label has a bounded set of values; counting
//! takes no lock and allocates nothing.

use std::time::Duration;

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;
use quorate_link::monitoring::{Histogram, Page, label};
use quorate_link::rotation::CertificateState;
use quorate_proto::admin::LinkStatus;
use quorate_proto::ids::NodeId;

use crate::health::HealthReport;
use crate::limits;
use crate::shard::ShardHealth;
use crate::storage::{DatabaseStats, EngineStats};
use crate::usage::Usage;

/// Whole milliseconds.
pub(crate) fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

/// A duration in whole microseconds.
pub(crate) fn micros(duration: Duration) -> u64 {
    u64::try_from(duration.as_micros()).unwrap_or(u64::MAX)
}

/// The metrics of a node that has just started, from which `docs/reference/metrics.md` is generated.
#[must_use]
pub fn metric_registry() -> Registry {
    Metrics::new().page(&Reading::default()).described()
}

/// What a node counts.
#[derive(Debug)]
pub(crate) struct Metrics {
    /// Of the commands and queries that were admitted.
    pub(crate) command_durations: Histogram,
    pub(crate) commands_rejected: Counter,
    pub(crate) elections_won: Counter,
    pub(crate) log_syncs: Histogram,
    /// In the shards that this node leads.
    pub(crate) records_set_aside: Gauge,
    /// Of replicas that repairs gave up.
    pub(crate) kept_sales: Gauge,
    outbox_lag: Histogram,
}

/// The state of a node at the time of a scrape. While the node opens its disk, most of it is not known.
#[derive(Default)]
pub(crate) struct Reading {
    pub(crate) id: Option<NodeId>,
    pub(crate) uptime: Duration,
    pub(crate) certificate: Option<CertificateState>,
    pub(crate) is_ready: bool,
    pub(crate) usage: Option<Usage>,
    pub(crate) health: HealthReport,
    pub(crate) is_disk_replaced: bool,
    pub(crate) clock_ahead_ms: i64,
    pub(crate) is_clock_wrong: bool,
    pub(crate) admission_limit: Option<u32>,
    pub(crate) links: Vec<LinkStatus>,
    pub(crate) replicas: Vec<ShardHealth>,
    /// Of the shards that this node leads, as is the next field.
    pub(crate) outbox_pending: u64,
    pub(crate) outbox_oldest: Duration,
    pub(crate) engine: Option<EngineStats>,
    pub(crate) cluster: Option<ClusterReading>,
}

/// What a node's cluster view says.
pub(crate) struct ClusterReading {
    /// With the system shard.
    pub(crate) shards: usize,
    /// Every node, and whether it is unresponsive. Empty unless this node leads the system shard.
    pub(crate) members: Vec<(NodeId, bool)>,
    /// Shards that do not meet the placement goal. `None` unless this node leads the system shard.
    pub(crate) shards_misplaced: Option<usize>,
    pub(crate) operations_running: usize,
    pub(crate) operation_steps_left: u64,
}

impl Metrics {
    pub(crate) fn new() -> Self {
        Self {
            command_durations: Histogram::new(&limits::DURATION_BUCKETS),
            commands_rejected: Counter::default(),
            elections_won: Counter::default(),
            log_syncs: Histogram::new(&limits::DURATION_BUCKETS),
            records_set_aside: Gauge::default(),
            kept_sales: Gauge::default(),
            outbox_lag: Histogram::new(&limits::OUTBOX_LAG_BUCKETS),
        }
    }

    /// Records an acknowledgement. `age` is that of its oldest row.
    pub(crate) fn outbox_acknowledged(&self, age: Duration) {
        self.outbox_lag.observe(age);
    }

    pub(crate) fn page(&self, now: &Reading) -> Page {
        let mut page = Page::new("quorate_node", now.uptime, now.certificate.as_ref());
        add_process(&mut page, now);
        self.add_commands(&mut page, now);
        self.add_replicas(&mut page, &now.replicas);
        add_links(&mut page, &now.links);
        add_cluster(&mut page, now.cluster.as_ref());
        self.add_outbox(&mut page, now);
        self.add_disk(&mut page, now);
        add_rocksdb(&mut page, now.engine.as_ref());
        page
    }

    fn add_commands(&self, page: &mut Page, now: &Reading) {
        page.gauge(
            "gateways",
            "Gateways for terminals that reach this node, and could sell",
            now.health.condition.gateways,
        );
        page.histogram(
            "command_duration_seconds",
            "Time from the admission of a gateway's command or query to its reply",
            self.command_durations.read(),
        );
        page.counter(
            "commands_rejected_total",
            "Commands and queries that were not admitted, because the node had too many in progress",
            self.commands_rejected.get(),
        );
        page.gauge(
            "admission_limit",
            "Commands and queries that this node can have in progress",
            now.admission_limit,
        );
    }

    fn add_replicas(&self, page: &mut Page, replicas: &[ShardHealth]) {
        let shard = |it: &ShardHealth| label("shard", it.vitals.shard);
        let voters = replicas.iter().filter(|it| it.vitals.votes);
        let led = || replicas.iter().filter(|it| it.vitals.leads);
        page.gauge("replicas", "Replicas on this node", replicas.len());
        page.gauge(
            "replicas_closed",
            "Replicas that have stopped at a log entry which they cannot apply",
            replicas.iter().filter(|it| it.vitals.is_closed).count(),
        );
        page.gauge(
            "records_set_aside",
            "Records that contradict themselves, in the shards that this node leads; their holders cannot buy until they are rebuilt",
            self.records_set_aside.get(),
        );
        page.gauge(
            "kept_sales",
            "Sales that this node has kept of replicas which a repair gave up, and that the ledger lacks",
            self.kept_sales.get(),
        );
        page.gauge(
            "leaders",
            "Shards that this node leads, confirmed by a majority",
            led().count(),
        );
        page.counter(
            "elections_won_total",
            "Times that this node became the leader of a shard, including handovers",
            self.elections_won.get(),
        );
        page.gauges(
            "shard_has_leader",
            "For each `shard` in which this node votes: 1 if it has a leader and a majority that can write, as seen from here",
            voters.map(|it| (shard(it), it.has_leader)),
        );
        page.gauges(
            "shard_replicas_missing",
            "For each `shard` that this node leads: replicas that do not answer, are behind, do not vote yet, or are on a disk that hangs",
            led().map(|it| (shard(it), it.replicas_missing)),
        );
        page.gauges(
            "shard_lag_entries",
            "For each `shard` that this node leads: log entries that the slowest answering voter lacks",
            led().map(|it| (shard(it), it.vitals.follower_lag_entries)),
        );
    }

    fn add_outbox(&self, page: &mut Page, now: &Reading) {
        page.histogram(
            "outbox_lag_seconds",
            "Time from a sale or void to the acknowledgement by the shard of its site; one value per acknowledgement, for its oldest row",
            self.outbox_lag.read(),
        );
        page.gauge(
            "outbox_pending_rows",
            "Unacknowledged sales and voids of the shards that this node leads",
            now.outbox_pending,
        );
        page.gauge(
            "outbox_oldest_milliseconds",
            "Age of the oldest unacknowledged sale or void",
            millis(now.outbox_oldest),
        );
    }

    fn add_disk(&self, page: &mut Page, now: &Reading) {
        let (condition, space) = (now.health.condition, now.health.space);
        page.histogram(
            "log_sync_duration_seconds",
            "Time that a synced write of the log takes",
            self.log_syncs.read(),
        );
        page.gauge(
            "disk_hangs",
            "1 if a write of the log has not ended for several seconds",
            condition.disk_hangs,
        );
        page.gauge(
            "disk_full",
            "1 if less than the reserve is free, or a snapshot did not fit",
            condition.disk_full,
        );
        page.gauge(
            "disk_capacity_bytes",
            "Size of the file system that holds the data directory",
            space.map(|space| space.capacity),
        );
        page.gauge(
            "disk_free_bytes",
            "What this node may still use of it",
            space.map(|space| space.free),
        );
        page.gauge(
            "disk_reserve_bytes",
            "Free space that snapshots leave to the log and to compaction",
            space.map(|space| space.reserve()),
        );
        page.gauge(
            "disk_replaced",
            "1 if this process started with an empty data directory, and the cluster knows an earlier disk of the node",
            now.is_disk_replaced,
        );
    }
}

fn add_process(page: &mut Page, now: &Reading) {
    page.gauge("id", "This node's id", now.id.map(NodeId::get));
    page.gauge("ready", "1 while `/ready` succeeds", now.is_ready);
    page.gauge(
        "address_wrong",
        "1 if other nodes do not find this one at the address that it advertises",
        now.health.is_address_wrong,
    );
    page.gauge(
        "clock_ahead_milliseconds",
        "Difference between this node's clock and those of the other nodes; negative if it is behind",
        now.clock_ahead_ms,
    );
    page.gauge(
        "clock_wrong",
        "1 if this node does not use its clock, and so leads no shard",
        now.is_clock_wrong,
    );
    page.gauge(
        "memory_bytes",
        "Resident memory of this process",
        now.usage.map(|usage| usage.memory_bytes),
    );
    page.counter(
        "written_bytes_total",
        "What this process has written to disks",
        now.usage.map_or(0, |usage| usage.written_bytes),
    );
}

fn add_links(page: &mut Page, links: &[LinkStatus]) {
    let peer = |it: &LinkStatus| label("peer", it.node_id);
    page.gauges(
        "link_up",
        "For each `peer` that shares a shard with this node: 1 if it answers this node, also to large messages",
        links.iter().map(|it| (peer(it), it.up)),
    );
    let measured = links.iter().filter(|it| it.round_trip_us > 0);
    page.gauges(
        "link_round_trip_seconds",
        "For each such `peer`: the shortest round trip of the last seconds",
        measured.map(|it| (peer(it), Duration::from_micros(it.round_trip_us))),
    );
}

fn add_cluster(page: &mut Page, cluster: Option<&ClusterReading>) {
    page.gauge(
        "shards",
        "Shards of the cluster, including the system shard",
        cluster.map(|it| it.shards),
    );
    let members = cluster.iter().flat_map(|it| &it.members);
    page.gauges(
        "member_unresponsive",
        "For each `node` of the cluster: 1 if it does not answer or its disk hangs. Only at the leader of the system shard",
        members.map(|(node, is_unresponsive)| (label("node", node), *is_unresponsive)),
    );
    page.gauge(
        "shards_misplaced",
        "Shards with another number of replicas than the placement goal, or that would stop with one of several zones. Only at the leader of the system shard",
        cluster.and_then(|it| it.shards_misplaced),
    );
    page.gauge(
        "operations_running",
        "Operations of the cluster that are under way, such as drains and splits",
        cluster.map(|it| it.operations_running),
    );
    page.gauge(
        "operation_steps_left",
        "Moves and splits that they still need",
        cluster.map(|it| it.operation_steps_left),
    );
}

fn add_rocksdb(page: &mut Page, engine: Option<&EngineStats>) {
    let mut by_database = |name, help, value: fn(&DatabaseStats) -> Option<u64>| {
        let databases = engine.iter().flat_map(|engine| &engine.databases);
        let series = databases.map(|it| (label("database", it.name), value(it)));
        page.gauges(name, help, series);
    };
    by_database(
        "rocksdb_table_bytes",
        "Size of the tables on disk, by `database`: raft or state",
        |it| it.table_bytes,
    );
    by_database(
        "rocksdb_memtable_bytes",
        "Size of the write buffers, by `database`",
        |it| it.memtable_bytes,
    );
    by_database(
        "rocksdb_compaction_pending_bytes",
        "Estimate of what compaction has yet to rewrite, by `database`",
        |it| it.compaction_pending_bytes,
    );
    by_database(
        "rocksdb_level0_tables",
        "Tables on level 0, by `database`; each one slows down reads",
        |it| it.level0_tables,
    );
    by_database(
        "rocksdb_writes_stalled",
        "1 if RocksDB delays or stops writes until flushes and compaction have caught up, by `database`",
        |it| Some(it.are_writes_stalled.into()),
    );
    page.gauge(
        "rocksdb_block_cache_bytes",
        "Memory in use by the block cache, which both databases share",
        engine.and_then(|engine| engine.block_cache_bytes),
    );
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_text_contains_every_released_metric() {
        let metrics = Metrics::new();
        metrics.outbox_acknowledged(Duration::from_millis(300));
        let certificate = CertificateState {
            valid_from_ms: 0,
            expires_ms: 1_800_000_000_000,
            authority_expires_ms: 1_900_000_000_000,
            refused: Some("cannot read node.pem".to_owned()),
        };
        let reading = Reading {
            outbox_pending: 12,
            outbox_oldest: Duration::from_millis(250),
            clock_ahead_ms: -30,
            certificate: Some(certificate),
            ..Reading::default()
        };
        let text = metrics.page(&reading).openmetrics();
        for line in [
            "# UNIT quorate_node_outbox_lag_seconds seconds",
            "quorate_node_outbox_lag_seconds_count 1",
            "quorate_node_outbox_lag_seconds_bucket{le=\"0.5\"} 1",
            "quorate_node_outbox_lag_seconds_bucket{le=\"0.25\"} 0",
            "quorate_node_outbox_pending_rows 12",
            "quorate_node_outbox_oldest_milliseconds 250",
            "quorate_node_clock_ahead_milliseconds -30",
            "quorate_node_certificate_expiry_timestamp_seconds 1800000000",
            "quorate_node_authority_expiry_timestamp_seconds 1900000000",
            "quorate_node_certificate_files_refused 1",
        ] {
            assert!(text.contains(line), "{line} is missing:\n{text}");
        }
    }
}
