//! The phase in which all nodes of a shard but one are lost under load, an operator repairs their shards, and the nodes return.
//!
//! Only answers that the source of a repair lacks are taken out of the history. Everything else is checked as in any run, but for
//! the stock: a site may have counted a sale that was lost.

mod mending;

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join;
use quorate_check::history::{Outcome, Position, Record, Stock};
use quorate_proto::admin::{LostShard, lost_shard::Source};
use quorate_proto::cluster::ShardInfo;
use quorate_proto::ring::RingRange;

use super::{Driver, HEAL_TIME_MAX};
use crate::cluster::StopKind;
use crate::coverage::Event;
use crate::excuses;
use crate::faults::{FaultKind, Outage};
use crate::net::ProcessId;
use crate::plan::PlannedFault;
use crate::prng::Prng;

/// After this time, all nodes know which others answer.
pub(super) const NOTICE_TIME: Duration = Duration::from_secs(6);
/// For one call of the operator.
const REPAIR_TIME_MAX: Duration = Duration::from_secs(10);
/// Longest time for which the last replica misses writes before the others are lost.
const BEHIND_MAX: Duration = Duration::from_millis(2_500);

/// The term and index of the last entry that each repaired shard has kept.
type Kept = BTreeMap<u32, (u64, u64)>;

impl Driver {
    /// Runs the repair of the plan, if it has one.
    pub(super) async fn check_repair(&self) -> Result<(), String> {
        let Some(choice) = self.plan.repair else {
            return Ok(());
        };
        let mut prng = Prng::new(choice).fork("repair");
        self.load.start();
        let outage = self.lose_majority(&mut prng).await;
        self.load.stop().await;
        // A node that is left alone is not dialled, and so does not lead after a restart.
        let crash = (self.plan.nodes > outage.lost.len() as u64 + 1 && prng.one_in(2)).then(|| {
            let left = self.plan.node_ids().filter(|it| !outage.lost.contains(it));
            let left: Vec<ProcessId> = left.collect();
            (
                *prng.pick(&left),
                prng.duration(Duration::ZERO, Duration::from_millis(150)),
            )
        });
        let is_repaired = self.repair(crash).await?;
        self.coverage
            .skipped(excuses::NEEDS_ARCHIVE, (!is_repaired).into(), 1);
        if is_repaired {
            self.load.sell_everywhere().await?;
            return self.bring_back(outage).await;
        }
        self.injector().end(outage).await;
        Ok(())
    }

    /// Silences all nodes of a shard but one, often during a split, a merge or a move, and while that one is behind.
    async fn lose_majority(&self, prng: &mut Prng) -> Outage {
        let (injector, shards) = (self.injector(), self.cluster.shards());
        let hosts = prng.pick(&shards).replicas.iter();
        let mut hosts: Vec<ProcessId> = hosts.map(|(_, node)| node.get()).collect();
        hosts.rotate_left(prng.index(3));
        let behind = prng.duration(Duration::ZERO, BEHIND_MAX) * u32::from(prng.one_in(2));
        let operation = PlannedFault {
            at: (BEHIND_MAX + behind)
                .saturating_sub(prng.tailed(Duration::from_millis(100), BEHIND_MAX)),
            lasts: Duration::ZERO,
            kind: *prng.pick(&[
                FaultKind::Split,
                FaultKind::Merge,
                FaultKind::Split,
                FaultKind::Merge,
                FaultKind::MoveReplica,
            ]),
            choice: prng.u64(),
        };
        let operations = prng.one_in(2).then_some(operation).into_iter().collect();
        let lose = async {
            self.env.sleep(BEHIND_MAX).await;
            if !behind.is_zero() {
                let lag = injector.silence(&hosts[..1], false).await;
                self.env.sleep(behind).await;
                let outage = injector.silence(&hosts[1..], prng.one_in(2)).await;
                injector.end(lag).await;
                return outage;
            }
            injector.silence(&hosts[1..], prng.one_in(2)).await
        };
        let (outage, ()) = join(lose, injector.clone().run(operations)).await;
        self.log
            .write(format_args!("lost for good: nodes {:?}", outage.lost));
        outage
    }

    /// Repairs until no shard is lost. `crash`: a node that loses power so long after the first attempt has begun. Returns false
    /// if a shard needs the archive, which is not simulated; nothing is changed then.
    pub(super) async fn repair(
        &self,
        mut crash: Option<(ProcessId, Duration)>,
    ) -> Result<bool, String> {
        let deadline = self.env.monotonic() + HEAL_TIME_MAX;
        let mut kept = Kept::new();
        loop {
            self.env.sleep(NOTICE_TIME).await;
            self.wait(deadline, "shards are still lost").await?;
            let (gateway, env) = self.cluster.gateway(0).ok_or("no gateway runs")?;
            let planned = gateway
                .plan_repair()
                .await
                .map_err(|error| error.to_string())?;
            self.log.write(format_args!("planned: {planned:?}"));
            if planned.is_empty() {
                self.log.write(format_args!("kept: {kept:?}"));
                self.lose_answers(&kept);
                return Ok(true);
            }
            if planned.iter().any(|lost| lost.source() == Source::Archive) {
                return kept
                    .is_empty()
                    .then_some(false)
                    .ok_or(format!("a source is gone: {planned:?}"));
            }
            for lost in &planned {
                if !kept.contains_key(&lost.shard) {
                    kept.extend(self.last_entries(lost));
                }
            }
            let repair = gateway.repair(&planned, env.monotonic() + REPAIR_TIME_MAX);
            let (repaired, ()) = join(repair, self.crash(crash.take())).await;
            self.log.write(format_args!(
                "repaired: {:?}",
                repaired.map(|it| it.shards.len())
            ));
        }
    }

    async fn crash(&self, crash: Option<(ProcessId, Duration)>) {
        if let Some((node, after)) = crash {
            self.env.sleep(after).await;
            self.cluster.stop(node, StopKind::PowerCut).await;
            self.env.sleep(Duration::from_millis(300)).await;
            self.cluster.start(node).await;
        }
    }

    /// The term and index of the last entry that the source of a shard has of it, and of the shards whose merge it has missed.
    fn last_entries(&self, lost: &LostShard) -> Kept {
        let source = self
            .cluster
            .running()
            .into_iter()
            .filter(|(node, _)| *node == lost.source_node);
        let held: Vec<_> = source
            .filter_map(|(_, node)| node.inventory())
            .flat_map(|it| it.replicas)
            .collect();
        let last_of = |shard: u32| {
            let held = held.iter().find(|held| held.shard.get() == shard);
            (
                shard,
                held.map_or((0, 0), |it| (it.last_term, it.last_index)),
            )
        };
        // The source has all of a shard that ended before its own began.
        let is_missed = |info: &ShardInfo| {
            let first = info.range.map(RingRange::first);
            let in_range =
                first.filter(|it| (lost.range_first..=lost.range_last).contains(&it.get()));
            in_range.is_some_and(|first| {
                let mut older = held.iter().filter(|it| it.shard <= info.shard);
                lost.shard != 0 && older.any(|it| it.range.is_some_and(|own| own.contains(first)))
            })
        };
        let known = [self.cluster.shards(), self.cluster.merged_shards()].concat();
        let missed = known.into_iter().filter(is_missed);
        let shards = missed.map(|info| info.shard.get()).chain([lost.shard]);
        shards.map(last_of).collect()
    }

    /// An entry that was committed is in a log if it is not after the log's end, neither by its term nor by its index.
    fn lose_answers(&self, kept: &Kept) {
        let shards = [self.cluster.shards(), self.cluster.merged_shards()].concat();
        let is_lost = |at: Position| match kept.get(&at.shard) {
            Some((term, index)) => at.term > *term || at.index > *index,
            None => shards.iter().all(|info| info.shard.get() != at.shard),
        };
        self.coverage
            .event(Event::WriteLost, self.load.lose_answers(is_lost) as u64);
        self.cluster.shelves().forget_answers();
        for shard in kept.keys() {
            let event = if *shard == 0 {
                Event::SystemRepaired
            } else {
                Event::ShardRepaired
            };
            self.coverage.event(event, 1);
        }
    }

    /// The lost nodes return. At first they reach only each other and the gateways, so they elect leaders by their old view.
    pub(super) async fn bring_back(&self, outage: Outage) -> Result<(), String> {
        let injector = self.injector();
        let lost: Vec<ProcessId> = outage.lost.iter().copied().collect();
        let apart = injector.separate(&lost, &self.plan.node_ids().collect::<Vec<_>>());
        injector.end(outage).await;
        self.env.sleep(NOTICE_TIME).await;
        self.load.sell_everywhere().await?;
        injector.end(apart).await;
        Ok(())
    }

    /// Checks that a site has all goods that it has received, and every sale that is recorded for it.
    pub(super) fn check_repaired_stock(&self, stock: &Stock, records: &[Record]) {
        let site = stock.site;
        let is_sold = |record: &&Record| {
            let is_recorded = matches!(
                record.reply.outcome(),
                Some(
                    Outcome::Granted
                        | Outcome::Accepted
                        | Outcome::OverQuotaRecorded
                        | Outcome::Duplicate
                )
            );
            record.site == Some(site) && record.call.request().is_some() && is_recorded
        };
        let is_listed = |record: &Record| {
            stock
                .listed
                .iter()
                .any(|sale| Some(sale.request) == record.call.request())
        };
        if let Some(record) = records
            .iter()
            .filter(is_sold)
            .find(|record| !is_listed(record))
        {
            self.invariants
                .report("stock", format!("site {site} lacks the sale of {record:?}"));
        }
        if let Some(supply) = stock
            .supply
            .filter(|supply| supply.received != supply.expected_received)
        {
            self.invariants
                .report("stock", format!("site {site} reports {supply:?}"));
        }
    }
}
