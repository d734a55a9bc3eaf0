//! The rows that an outbox relay has read and that have not been acknowledged, by target shard. Pure.
//!
//! A target that does not answer, or is slower than the others, keeps only the number of its first row that is not in
//! memory. From there on its rows are read again from the outbox, so it takes no memory from the other targets.
//!
//! Invariants: at most one delivery to a target is in progress; after a failure its rows are sent again, so no row is
//! skipped; a row counts as applied only once its target has confirmed it.

use std::collections::{BTreeMap, VecDeque};

use quorate_proto::ids::ShardId;
use quorate_proto::stock::DeliveredRow;

use crate::limits;

/// One queue per target shard.
pub(super) struct RelayQueues {
    /// The last row that was read.
    read_through: u64,
    targets: BTreeMap<ShardId, TargetQueue>,
    rows: usize,
}

/// Rows for one target, in order.
#[derive(Default)]
struct TargetQueue {
    rows: VecDeque<DeliveredRow>,
    /// The target's rows from this number on are not in memory, and must be read again. `None`: all its rows up to
    /// `read_through` that are not applied are in memory.
    missing_from: Option<u64>,
    /// A delivery or a read is in progress, or the pause after a failed delivery has not ended.
    busy: bool,
    /// Failed deliveries since the last successful one.
    failures: u32,
}

/// The next delivery to one target.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct NextDelivery {
    pub(super) target: ShardId,
    pub(super) through: u64,
    pub(super) rows: Vec<DeliveredRow>,
    /// Failed deliveries since the last successful one.
    pub(super) failures: u32,
}

/// Rows of the outbox to read again for one target.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct MissingRows {
    pub(super) target: ShardId,
    pub(super) after: u64,
    /// How many rows of the outbox to read, including those for other targets.
    pub(super) max: usize,
}

impl RelayQueues {
    /// Starts after the last acknowledged row.
    pub(super) fn new(acknowledged: u64) -> Self {
        Self {
            read_through: acknowledged,
            targets: BTreeMap::new(),
            rows: 0,
        }
    }

    /// The last row that was read.
    pub(super) fn read_through(&self) -> u64 {
        self.read_through
    }

    /// How many more rows fit in memory.
    pub(super) fn room(&self) -> usize {
        limits::OUTBOX_RELAY_ROWS_MAX.saturating_sub(self.rows)
    }

    /// Adds the next row of the outbox, unless its target is behind.
    pub(super) fn push(&mut self, row: DeliveredRow, target: ShardId) {
        assert_eq!(
            row.seq,
            self.read_through + 1,
            "outbox rows are read in sequence"
        );
        self.read_through = row.seq;
        let queue = self.targets.entry(target).or_default();
        if queue.missing_from.is_some() {
            return;
        }
        if queue.rows.len() >= limits::OUTBOX_TARGET_ROWS_MAX {
            queue.missing_from = Some(row.seq);
            return;
        }
        queue.rows.push_back(row);
        self.rows += 1;
    }

    /// What to read again for each target that has no rows in memory, is behind, and is not busy. These targets are
    /// busy until [`RelayQueues::push_missing`] is called.
    pub(super) fn missing(&mut self) -> Vec<MissingRows> {
        let room = self.room().max(1);
        let mut missing = Vec::new();
        for (target, queue) in &mut self.targets {
            let Some(first) = queue.missing_from else {
                continue;
            };
            if queue.busy || !queue.rows.is_empty() {
                continue;
            }
            queue.busy = true;
            let max = match queue.failures {
                0 => limits::OUTBOX_TARGET_ROWS_MAX,
                _ => limits::OUTBOX_RETRY_ROWS,
            };
            missing.push(MissingRows {
                target: *target,
                after: first - 1,
                max: max.min(room),
            });
        }
        missing
    }

    /// Adds rows that were read again for `target`. `rows` has the rows of all targets, each with its own.
    pub(super) fn push_missing(
        &mut self,
        target: ShardId,
        rows: impl IntoIterator<Item = (DeliveredRow, ShardId)>,
    ) {
        let Some(queue) = self.targets.get_mut(&target) else {
            return;
        };
        queue.busy = false;
        for (row, row_target) in rows {
            if row.seq > self.read_through {
                break;
            }
            assert_eq!(
                Some(row.seq),
                queue.missing_from,
                "outbox rows are read in sequence"
            );
            queue.missing_from = (row.seq < self.read_through).then_some(row.seq + 1);
            if row_target == target {
                queue.rows.push_back(row);
                self.rows += 1;
            }
        }
    }

    /// The next delivery for each target that has rows and is not busy. These targets are busy until
    /// [`RelayQueues::applied`] or [`RelayQueues::resume`] is called.
    pub(super) fn deliveries(&mut self) -> Vec<NextDelivery> {
        let read_through = self.read_through;
        let ready = self.targets.iter_mut();
        ready
            .filter(|(_, queue)| !queue.busy && !queue.rows.is_empty())
            .map(|(target, queue)| {
                queue.busy = true;
                let rows = queue.rows.iter().take(limits::DELIVERED_ROWS_MAX);
                let rows: Vec<DeliveredRow> = rows.cloned().collect();
                let through = match rows.last() {
                    Some(last) if rows.len() < queue.rows.len() => last.seq,
                    // These are all of the target's rows up to here.
                    _ => queue.missing_from.map_or(read_through, |first| first - 1),
                };
                NextDelivery {
                    target: *target,
                    through,
                    rows,
                    failures: queue.failures,
                }
            })
            .collect()
    }

    /// Removes the rows of a delivery that was applied.
    pub(super) fn applied(&mut self, target: ShardId, through: u64) {
        if let Some(queue) = self.targets.get_mut(&target) {
            while queue.rows.front().is_some_and(|row| row.seq <= through) {
                queue.rows.pop_front();
                self.rows -= 1;
            }
            queue.busy = false;
            queue.failures = 0;
            // Every event walks the targets, and in a large cluster most of them have nothing to send.
            if queue.rows.is_empty() && queue.missing_from.is_none() {
                self.targets.remove(&target);
            }
        }
    }

    /// Notes that a delivery may not have been applied, and returns the number of failures in a row. Drops the target's
    /// rows from memory. The target stays busy until [`RelayQueues::resume`].
    pub(super) fn failed(&mut self, target: ShardId) -> u32 {
        let queue = self.targets.entry(target).or_default();
        if let Some(first) = queue.rows.front() {
            queue.missing_from = Some(first.seq);
            self.rows -= queue.rows.len();
            queue.rows = VecDeque::new();
        }
        queue.failures = queue.failures.saturating_add(1);
        queue.failures
    }

    /// Whether the last delivery to any target has failed.
    pub(super) fn has_failures(&self) -> bool {
        self.targets.values().any(|queue| queue.failures > 0)
    }

    /// Allows the next delivery to a target after a failure.
    pub(super) fn resume(&mut self, target: ShardId) {
        if let Some(queue) = self.targets.get_mut(&target) {
            queue.busy = false;
        }
    }

    /// The last row up to which every row is known to be applied.
    pub(super) fn applied_through(&self) -> u64 {
        let first_rows = self.targets.values().filter_map(|queue| {
            let in_memory = queue.rows.front().map(|row| row.seq);
            in_memory.or(queue.missing_from)
        });
        first_rows
            .min()
            .map_or(self.read_through, |first| first - 1)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use quorate_proto::ids::{ProductId, ProgramId, RequestId, SiteCode};
    use quorate_proto::sale::SaleKind;
    use quorate_proto::stock::{OutboxKind, OutboxRow, SiteSale};

    use super::*;

    fn row(seq: u64) -> DeliveredRow {
        DeliveredRow {
            seq,
            row: OutboxRow {
                is_unsettled: false,
                kind: OutboxKind::Sold,
                at_ms: 0,
                site_code: SiteCode::parse("P-1").unwrap(),
                request_id: RequestId::from_bytes([1; 16]).unwrap(),
                sold_at_ms: 0,
                sale: SiteSale {
                    program: ProgramId::parse("mask").unwrap(),
                    product: ProductId::parse("mask").unwrap(),
                    quantity: 1,
                    kind: SaleKind::Online,
                    over_by: 0,
                    voided_at_ms: None,
                    granted: None,
                    line: None,
                    flag: None,
                },
            },
        }
    }

    fn push(queues: &mut RelayQueues, rows: impl IntoIterator<Item = (u64, u32)>) {
        for (seq, target) in rows {
            queues.push(row(seq), ShardId(target));
        }
    }

    /// Reads again what is missing from an outbox that has these rows.
    fn read_missing(queues: &mut RelayQueues, outbox: &[(u64, u32)]) {
        for missing in queues.missing() {
            let rows = outbox.iter().filter(|(seq, _)| *seq > missing.after);
            let rows = rows.take(missing.max);
            let rows = rows.map(|(seq, target)| (row(*seq), ShardId(*target)));
            queues.push_missing(missing.target, rows);
        }
    }

    fn seqs(next: &NextDelivery) -> (u32, u64, Vec<u64>) {
        let rows = next.rows.iter().map(|row| row.seq).collect();
        (next.target.get(), next.through, rows)
    }

    #[test]
    fn a_target_that_has_everything_is_forgotten() {
        let mut queues = RelayQueues::new(0);
        push(&mut queues, [(1, 1), (2, 2)]);
        assert_eq!(queues.deliveries().len(), 2);
        push(&mut queues, [(3, 2)]);
        queues.applied(ShardId(1), 2);
        queues.applied(ShardId(2), 2);
        assert_eq!(Vec::from_iter(queues.targets.keys()), [&ShardId(2)]);
        assert_eq!(queues.applied_through(), 2);
    }

    #[test]
    fn a_slow_target_delays_acknowledgements_but_not_other_targets() {
        let mut queues = RelayQueues::new(10);
        assert_eq!(queues.applied_through(), 10);
        assert!(queues.deliveries().is_empty());
        push(&mut queues, [(11, 1), (12, 2), (13, 1)]);
        let first: Vec<_> = queues.deliveries().iter().map(seqs).collect();
        assert_eq!(first, [(1, 13, vec![11, 13]), (2, 13, vec![12])]);
        assert!(queues.deliveries().is_empty(), "both targets are busy");

        queues.applied(ShardId(1), 13);
        assert_eq!(queues.applied_through(), 11, "row 12 is not applied");
        push(&mut queues, [(14, 2), (15, 1)]);
        let second: Vec<_> = queues.deliveries().iter().map(seqs).collect();
        assert_eq!(second, [(1, 15, vec![15])]);
        queues.applied(ShardId(1), 15);
        assert_eq!(queues.applied_through(), 11);

        assert_eq!(queues.failed(ShardId(2)), 1);
        assert!(queues.deliveries().is_empty(), "the pause has not ended");
        queues.resume(ShardId(2));
        assert!(queues.deliveries().is_empty(), "its rows are not in memory");
        read_missing(&mut queues, &[(12, 2), (13, 1), (14, 2), (15, 1)]);
        let again = queues.deliveries();
        assert_eq!(
            seqs(&again[0]),
            (2, 15, vec![12, 14]),
            "the failed row and the next one"
        );
        assert_eq!(again[0].failures, 1);
        queues.applied(ShardId(2), 15);
        assert_eq!((queues.applied_through(), queues.rows), (15, 0));
    }

    #[test]
    fn a_full_delivery_ends_at_its_last_row() {
        let mut queues = RelayQueues::new(0);
        let rows = limits::DELIVERED_ROWS_MAX as u64 + 7;
        push(&mut queues, (1..=rows).map(|seq| (seq, 1)));
        let next = queues.deliveries();
        let full = limits::DELIVERED_ROWS_MAX as u64;
        assert_eq!((next[0].through, next[0].rows.len() as u64), (full, full));
        queues.applied(ShardId(1), full);
        assert_eq!(queues.applied_through(), full);
        let rest = queues.deliveries();
        assert_eq!((rest[0].through, rest[0].rows.len()), (rows, 7));
    }

    /// Target 1 does not answer, target 2 is slow, target 3 is healthy.
    #[test]
    fn stuck_and_slow_targets_do_not_stop_the_others() {
        let rows = 4 * limits::OUTBOX_RELAY_ROWS_MAX as u64;
        let outbox: Vec<(u64, u32)> = (1..=rows).map(|seq| (seq, 1 + (seq % 3) as u32)).collect();
        let mut queues = RelayQueues::new(0);
        let mut received: BTreeMap<u32, Vec<u64>> = BTreeMap::new();
        let mut slow = None;
        let mut receive = |queues: &mut RelayQueues, next: &NextDelivery| {
            let received = received.entry(next.target.get()).or_default();
            received.extend(next.rows.iter().map(|row| row.seq));
            queues.applied(next.target, next.through);
        };
        for piece in outbox.chunks(100) {
            assert!(queues.room() >= piece.len(), "reading never stops");
            push(&mut queues, piece.iter().copied());
            read_missing(&mut queues, &outbox);
            for next in queues.deliveries() {
                match next.target {
                    ShardId(1) => {
                        queues.failed(next.target);
                        queues.resume(next.target);
                    }
                    ShardId(2) => slow = Some(next),
                    _ => receive(&mut queues, &next),
                }
            }
        }
        assert_eq!(queues.read_through(), rows);
        assert_eq!(queues.applied_through(), 0, "row 1 is not applied");
        assert!(queues.rows <= limits::OUTBOX_TARGET_ROWS_MAX + limits::OUTBOX_RETRY_ROWS);

        receive(&mut queues, &slow.expect("a delivery to the slow target"));
        while queues.applied_through() < rows {
            read_missing(&mut queues, &outbox);
            for next in queues.deliveries() {
                receive(&mut queues, &next);
            }
        }
        assert_eq!(queues.rows, 0);
        for target in 1..=3 {
            let own = outbox.iter().filter(|(_, of)| *of == target);
            let own: Vec<u64> = own.map(|(seq, _)| *seq).collect();
            assert_eq!(received[&target], own, "target {target}");
        }
    }

    #[test]
    fn rows_in_memory_are_bounded() {
        let mut queues = RelayQueues::new(0);
        let max = limits::OUTBOX_RELAY_ROWS_MAX as u64;
        let targets = max.div_ceil(limits::OUTBOX_TARGET_ROWS_MAX as u64);
        push(
            &mut queues,
            (1..=max).map(|seq| (seq, (seq % targets) as u32)),
        );
        assert_eq!(queues.room(), 0);
        queues.deliveries();
        queues.applied(ShardId(1), 1);
        assert_eq!(queues.room(), 1);
    }
}
