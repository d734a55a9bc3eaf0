//! Delivers the rows of a shard's outbox to the shards of their sites.
//!
//! Runs beside every data replica, and works while that replica leads. It reads rows in order, sends each to the shard
//! of its site, and acknowledges all rows up to the first one that may not have been applied. Nothing is kept on disk:
//! a new leader starts after the last acknowledged row, and receiving shards skip rows that they have. Each row is
//! therefore applied exactly once.
//!
//! Rows written within [`limits::OUTBOX_GATHER_TIME_MIN`] or more are delivered together, at the same moment as those of the node's other
//! shards. A shard that does not answer delays only its own rows: they are dropped from memory, and read again from the outbox
//! for each new attempt.
//!
//! After a repair of any shard, the outbox is delivered again from its oldest row: the repaired shard may have lost some.
//!
//! The outboxes of shards that were merged into this one are delivered in the same way, each under the id of its shard.

mod deliveries;
mod queues;

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{BoxFuture, select_all};
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt as _, StreamExt as _};
use quorate_core::CoreError;
use quorate_core::ledger::{self, ShardMeta};
use quorate_proto::command::{Command, CommandBody, DeliverStock};
use quorate_proto::encoding;
use quorate_proto::ids::{Epoch, NodeId, ShardId, SiteKey};
use quorate_proto::internal::shard_reply;
use quorate_proto::outcome::Outcome;
use quorate_proto::ring::RingRange;
use quorate_proto::shard_map::{ShardInfo, ShardMap};
use quorate_proto::stock::DeliveredRow;
use tokio::sync::{oneshot, watch};

use self::deliveries::DeliveryQueues;
use self::queues::{MissingRows, NextDelivery, RelayQueues};
use super::replica_set::ReplicaSet;
use super::request_queue::{PendingCommand, ReplyTo};
use crate::limits;
use crate::metrics::Metrics;
use crate::raft::{Group, OutboxBounds};

/// Rows for one shard.
#[derive(Clone, Debug)]
pub(crate) struct ShardDelivery {
    pub(crate) shard: ShardId,
    pub(crate) epoch: Epoch,
    pub(crate) delivery: DeliverStock,
}

/// Starts an outbox relay for each data replica of this node, including replicas created later.
pub(crate) async fn run_outbox_relays(replicas: Arc<ReplicaSet>, metrics: Arc<Metrics>) {
    let remote = Arc::new(DeliveryQueues::new(Arc::clone(&replicas.system)));
    let start = |group: Arc<Group>| {
        let relay = OutboxRelay {
            replicas: Arc::clone(&replicas),
            remote: Arc::clone(&remote),
            metrics: Arc::clone(&metrics),
            source: group.shard(),
            inherited: None,
            group,
        };
        replicas.system.env.spawn("outbox relay", relay.run());
    };
    replicas.for_each_data_group(start).await;
}

/// Proposes a delivery to a shard that this node leads. Returns true if it was applied, false if it may not have been.
pub(crate) async fn deliver_locally(replicas: &ReplicaSet, delivery: ShardDelivery) -> bool {
    let rows = delivery.delivery.rows.len();
    let command = Command {
        epoch: delivery.epoch,
        body: CommandBody::DeliverStock(delivery.delivery),
    };
    apply(replicas, delivery.shard, command, rows).await
}

/// Queues a command with this many outbox rows and waits for its outcome. Returns true if it was applied, false if it
/// may or may not have been.
pub(super) async fn apply(
    replicas: &ReplicaSet,
    shard: ShardId,
    command: Command,
    rows: usize,
) -> bool {
    let Some(requests) = replicas.requests(shard) else {
        return false;
    };
    let env = &replicas.system.env;
    let time_limit = replicas.system.delays().for_write(limits::DELIVERY_TIMEOUT);
    let (waiting, reply) = oneshot::channel();
    requests.submit_command(PendingCommand {
        command,
        bytes: limits::DELIVERED_ROW_BYTES * (rows + 1),
        deadline: env.monotonic() + time_limit,
        reply: ReplyTo::Local(waiting),
    });
    match env.timeout(time_limit, reply).await {
        Ok(Ok(shard_reply::Body::Write(reply))) => {
            encoding::decode("outcome", &reply.outcome) == Ok(Outcome::Done)
        }
        _ => false,
    }
}

/// Delivers one outbox.
#[derive(Clone)]
struct OutboxRelay {
    replicas: Arc<ReplicaSet>,
    remote: Arc<DeliveryQueues>,
    metrics: Arc<Metrics>,
    group: Arc<Group>,
    /// The shard that has written the outbox: that of the group, or one that was merged into it.
    source: ShardId,
    /// The bounds of an inherited outbox. Only the acknowledgements of this relay change them.
    inherited: Option<watch::Sender<OutboxBounds>>,
}

/// The end of something that ran in the background.
enum Event {
    /// It is time to read new rows.
    Gathered,
    /// It is time to read rows again.
    ReadAgain(MissingRows),
    Delivered {
        target: ShardId,
        through: u64,
        applied: bool,
    },
    /// The pause after a failed delivery is over.
    PauseEnded(ShardId),
    Acknowledged {
        applied: bool,
        /// Age of the oldest acknowledged row.
        age: Duration,
    },
}

/// Why [`OutboxRelay::relay`] returned.
enum Ended {
    /// Another replica leads.
    Deposed,
    /// The ranges or epochs of the shards have changed, or the outbox was rewound.
    NewRanges,
    /// The replica has stopped, or a repair has given it up, or its shard was merged.
    Stopped,
}

impl OutboxRelay {
    async fn run(self) {
        let mut leadership = self.group.leadership();
        let mut confirmed_term = None;
        loop {
            let term = match leadership
                .wait_for(|now| now.here || now.failure.is_some())
                .await
            {
                Ok(now) if now.here => now.term,
                _ => return,
            };
            // Which rows are acknowledged or deleted is known only once all earlier entries are applied. Once
            // in a term is enough; otherwise every split would wake all groups.
            if confirmed_term != Some(term) && self.group.linearize().await.is_err() {
                let env = &self.replicas.system.env;
                env.sleep(limits::DELIVERY_PAUSE_MIN).await;
                continue;
            }
            confirmed_term = Some(term);
            match self.relay_all().await {
                Ok(Ended::Deposed | Ended::NewRanges) => {}
                Ok(Ended::Stopped) => return,
                Err(error) => {
                    let system = &self.replicas.system;
                    system.failure.read_failed(self.group.shard(), &error);
                    system.env.sleep(limits::DELIVERY_PAUSE_MAX).await;
                }
            }
        }
    }

    /// Delivers the rows of all outboxes while this replica leads and the ranges of the shards stay the same.
    async fn relay_all(&self) -> Result<Ended, CoreError> {
        let mut view = self.replicas.system.views.subscribe();
        let Ok(Some(map)) = view
            .wait_for(Option::is_some)
            .await
            .map(|view| view.clone())
        else {
            return Ok(Ended::Stopped);
        };
        let Some(facts) = self.facts()? else {
            return Ok(Ended::Deposed);
        };
        // Its rows would count as those from after the repair, and a site would count them again when the repair is mended.
        let (shard, first) = (self.group.shard(), facts.range.map(RingRange::first));
        let info = map.shard(shard).or_else(|| map.shard_at(first?));
        if info.is_some_and(|it| it.has_given_up(self.group.replica()))
            || first.is_some_and(|first| map.successor_of(shard, first).is_some())
        {
            return Ok(Ended::Stopped);
        }
        if facts.rewound_for() < map.view().repairs() {
            self.rewind(map.view().repairs()).await;
            return Ok(Ended::NewRanges);
        }
        let inherited = facts.heritage.iter().flat_map(|it| &it.predecessors);
        let inherited = inherited.filter(|(_, it)| it.outbox_trimmed < it.outbox_rows);
        let inherited = inherited.map(|(source, facts)| {
            let relay = Self {
                source: *source,
                inherited: Some(watch::Sender::new(facts.into())),
                ..self.clone()
            };
            (relay, facts)
        });
        let relays: Vec<_> = inherited.chain([(self.clone(), &facts)]).collect();
        let running = relays.iter();
        let running = running.map(|(relay, facts)| relay.relay(&map, view.clone(), facts).boxed());
        let running: Vec<_> = running.collect();
        select_all(running).await.0
    }

    /// Delivers the rows of one outbox. `view` has seen `map`.
    async fn relay(
        &self,
        map: &ShardMap,
        mut view: watch::Receiver<Option<Arc<ShardMap>>>,
        facts: &ShardMeta,
    ) -> Result<Ended, CoreError> {
        let env = &self.replicas.system.env;
        let mut leadership = self.group.leadership();
        let mut outbox = match &self.inherited {
            Some(bounds) => bounds.subscribe(),
            None => self.group.state().stats().outbox(),
        };
        let mut queues = RelayQueues::new(outbox.borrow().acknowledged);
        // The last row that was acknowledged, or is being acknowledged.
        let mut acknowledged = queues.applied_through();
        let mut acknowledging = false;
        let mut gathering = false;
        // The bounds, and since when they are so. Entries that write no row wake this loop too, and must not delay the trimming.
        let mut idle = (*outbox.borrow(), env.monotonic());
        let mut running: FuturesUnordered<BoxFuture<'_, Event>> = FuturesUnordered::new();
        loop {
            let bounds = *outbox.borrow_and_update();
            if !gathering && bounds.newest > queues.read_through() && queues.room() > 0 {
                gathering = true;
                let gathered = env.sleep(until_next_reading(map, env.monotonic()));
                running.push(gathered.map(|()| Event::Gathered).boxed());
            }
            if !acknowledging && queues.applied_through() > acknowledged {
                acknowledging = true;
                acknowledged = queues.applied_through();
                running.push(self.acknowledge(acknowledged).boxed());
            }
            // A shard that does not answer may be repaired, and then need acknowledged rows again.
            let untrimmed = bounds.acknowledged > bounds.trimmed && !queues.has_failures();
            if bounds != idle.0 || !untrimmed {
                idle = (bounds, env.monotonic());
            }
            let until_trim =
                (idle.1 + limits::OUTBOX_TRIM_INTERVAL).saturating_sub(env.monotonic());
            tokio::select! {
                biased;
                deposed = leadership.wait_for(|now| !now.here) => {
                    let stopped = deposed.is_err();
                    return Ok(if stopped { Ended::Stopped } else { Ended::Deposed });
                }
                changed = view.changed() => {
                    let now = view.borrow_and_update().clone();
                    match now {
                        _ if changed.is_err() => return Ok(Ended::Stopped),
                        Some(now) if !now.has_same_ranges(map) => return Ok(Ended::NewRanges),
                        _ => continue,
                    }
                }
                Some(event) = running.next(), if !running.is_empty() => match event {
                    Event::Gathered => {
                        gathering = false;
                        let Some(rows) = self.rows(map, queues.read_through(), queues.room())? else {
                            return Ok(Ended::Deposed);
                        };
                        rows.into_iter().for_each(|(row, target)| queues.push(row, target));
                    }
                    Event::ReadAgain(missing) => {
                        let Some(rows) = self.rows(map, missing.after, missing.max)? else {
                            return Ok(Ended::Deposed);
                        };
                        if rows.is_empty() {
                            return Err(lost_row(missing.after + 1));
                        }
                        queues.push_missing(missing.target, rows);
                    }
                    Event::Delivered { target, through, applied: true } => {
                        queues.applied(target, through);
                    }
                    Event::Delivered { target, .. } => {
                        let pause = env.sleep(pause_after(queues.failed(target)));
                        running.push(pause.map(move |()| Event::PauseEnded(target)).boxed());
                    }
                    Event::PauseEnded(target) => queues.resume(target),
                    Event::Acknowledged { applied, age } => {
                        acknowledging = false;
                        match applied {
                            true => self.metrics.outbox_acknowledged(age),
                            false => acknowledged = outbox.borrow().acknowledged,
                        }
                    }
                },
                changed = outbox.changed() => {
                    if changed.is_err() {
                        return Ok(Ended::Stopped);
                    }
                }
                // Acknowledged rows are deleted by later acknowledgements, so an idle shard repeats the last one.
                () = env.sleep(until_trim), if untrimmed => {
                    idle.1 = env.monotonic();
                    if !acknowledging && !self.misses_a_majority() {
                        acknowledging = true;
                        running.push(self.acknowledge(queues.applied_through()).boxed());
                    }
                }
            }
            for missing in queues.missing() {
                // One piece at a time: a shard that is far behind must not delay the others.
                let turn = tokio::task::yield_now();
                running.push(turn.map(|()| Event::ReadAgain(missing)).boxed());
            }
            for next in queues.deliveries() {
                let epoch = map.shard(next.target).map(|info| info.epoch);
                running.push(self.deliver(epoch, next, facts).boxed());
            }
        }
    }

    /// `None` if a snapshot from a new leader is being installed.
    fn facts(&self) -> Result<Option<ShardMeta>, CoreError> {
        self.group.facts().transpose()
    }

    /// Whether most nodes of any data shard have stopped answering this one. Its repair would need acknowledged rows again.
    fn misses_a_majority(&self) -> bool {
        let system = &*self.replicas.system;
        let (heard_at, now) = (system.contacts.responsive_at(), system.env.monotonic());
        let answers = |node| {
            let at = heard_at.get(&node);
            at.is_none_or(|at| now < *at + limits::ANSWER_AGE_MAX)
        };
        let is_lost = |info: &ShardInfo| !info.shard.is_system() && !info.has_majority(answers);
        let view = system.views.borrow().clone();
        view.is_some_and(|map| map.view().shards.iter().any(is_lost))
    }

    async fn rewind(&self, repairs: u64) {
        let command = Command {
            epoch: Epoch(0),
            body: CommandBody::RewindOutbox { repairs },
        };
        if !apply(&self.replicas, self.group.shard(), command, 0).await {
            self.replicas
                .system
                .env
                .sleep(limits::DELIVERY_PAUSE_MAX)
                .await;
        }
    }

    /// Rows of the outbox, and the shards that they are for. `None` if a snapshot from a new leader is being installed.
    fn rows(
        &self,
        map: &ShardMap,
        after: u64,
        max: usize,
    ) -> Result<Option<Vec<(DeliveredRow, ShardId)>>, CoreError> {
        let rows = self.group.state().read(|state, _| {
            let rows = ledger::outbox_rows(state, self.source, after, max)?;
            let with_target = |row| target(map, &row).map(|target| (row, target));
            rows.into_iter().map(with_target).collect()
        });
        rows.transpose()
    }

    /// `epoch`: of the range for which the rows were chosen.
    async fn deliver(
        &self,
        epoch: Option<Epoch>,
        mut next: NextDelivery,
        facts: &ShardMeta,
    ) -> Event {
        let (target, through) = (next.target, next.through);
        next.through = facts.delivered_seq(through);
        for row in &mut next.rows {
            row.seq = facts.delivered_seq(row.seq);
        }
        // The newest view: replicas can move while the relay runs.
        let view = self.replicas.system.views.borrow().clone();
        let info = view.as_ref().and_then(|view| view.shard(target));
        let applied = match info.zip(epoch) {
            Some((info, epoch)) => self.deliver_to(info, epoch, next, facts).await,
            None => false,
        };
        Event::Delivered {
            target,
            through,
            applied,
        }
    }

    async fn deliver_to(
        &self,
        info: &ShardInfo,
        epoch: Epoch,
        next: NextDelivery,
        facts: &ShardMeta,
    ) -> bool {
        let Some(node) = self.leader_of(info, next.failures) else {
            return false;
        };
        let delivery = ShardDelivery {
            shard: info.shard,
            epoch,
            delivery: DeliverStock {
                source: self.source,
                through: next.through,
                rows: next.rows,
                repairs: facts.repairs_of_deliveries(),
            },
        };
        if node == self.replicas.system.this {
            deliver_locally(&self.replicas, delivery).await
        } else {
            self.remote.deliver(node, delivery).await
        }
    }

    /// The known leader of a shard. After an odd number of failures, or if no leader is known, one of the shard's other nodes
    /// in turn: the known leader may have been replaced.
    fn leader_of(&self, info: &ShardInfo, failures: u32) -> Option<NodeId> {
        let leaders = self.replicas.leaders();
        let known = leaders.borrow().get(&info.shard).map(|(.., node)| *node);
        let known = known.or_else(|| self.remote.last_leader(info.shard));
        if known.is_some() && failures.is_multiple_of(2) {
            return known;
        }
        let nodes = info.replicas.iter().map(|(_, node)| *node);
        let others: Vec<NodeId> = nodes.filter(|node| Some(*node) != known).collect();
        let turn = failures as usize / (1 + usize::from(known.is_some()));
        others.get(turn.checked_rem(others.len())?).copied()
    }

    async fn acknowledge(&self, seq: u64) -> Event {
        let env = &self.replicas.system.env;
        let started = env.monotonic();
        let age = self.group.state().stats().lag(started);
        let source = self.source;
        let command = Command {
            epoch: Epoch(0),
            body: match self.inherited {
                Some(_) => CommandBody::AcknowledgeInherited { source, seq },
                None => CommandBody::AcknowledgeOutbox { seq },
            },
        };
        let applied = apply(&self.replicas, self.group.shard(), command, 0).await;
        if let Some(bounds) = &self.inherited
            && let Ok(Some(facts)) = self.facts()
        {
            // A sweep forgets the outbox once it is empty.
            let now = facts.inherited_outbox(source).map(OutboxBounds::from);
            bounds.send_replace(now.unwrap_or_default());
        }
        if !applied {
            env.sleep(limits::DELIVERY_PAUSE_MIN).await;
        }
        Event::Acknowledged {
            applied,
            age: age + (env.monotonic() - started),
        }
    }
}

/// The shard of a row's site.
fn target(map: &ShardMap, row: &DeliveredRow) -> Result<ShardId, CoreError> {
    let position = SiteKey::of(&row.row.site_code).position();
    let target = map.shard_at(position).map(|info| info.shard);
    target.ok_or_else(|| {
        CoreError::Contradiction(format!("no shard owns the ring position {position}"))
    })
}

fn lost_row(row: u64) -> CoreError {
    CoreError::Contradiction(format!(
        "outbox row {row} is missing, but was never acknowledged"
    ))
}

/// The time until the relays of this node read new rows. Every shard delivers to every other, so they do so less often in a large cluster.
fn until_next_reading(map: &ShardMap, now: Duration) -> Duration {
    let interval = limits::OUTBOX_GATHER_TIME_PER_SHARD * map.shards().len() as u32;
    let interval = interval.clamp(
        limits::OUTBOX_GATHER_TIME_MIN,
        limits::OUTBOX_GATHER_TIME_MAX,
    );
    let interval = interval.as_millis() as u64;
    Duration::from_millis(interval - now.as_millis() as u64 % interval)
}

/// The pause after this many failures in a row: doubles each time, up to [`limits::DELIVERY_PAUSE_MAX`].
fn pause_after(failures: u32) -> Duration {
    let doublings = failures.saturating_sub(1).min(16);
    let pause = limits::DELIVERY_PAUSE_MIN.saturating_mul(1 << doublings);
    pause.min(limits::DELIVERY_PAUSE_MAX)
}
