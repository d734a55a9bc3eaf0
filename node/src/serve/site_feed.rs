//! Sends a gateway all sites of the shards that this node leads, then every change.
//!
//! Each shard starts with a snapshot of all sites, which is read once this node has confirmed its leadership and
//! applied everything committed before. Changes made while the snapshot is sent follow it. A frame is sent at least
//! every [`limits::SITE_FEED_HEARTBEAT`]. A slow gateway gets fewer frames, not larger ones, because several changes of
//! a site are sent as one. Nothing about citizens is sent. Feeds with many sites to send take turns, so that a sale waits for one
//! frame at a time, however many shards and gateways there are.
//!
//! Gateways refuse revoked devices by this feed, and trust it as long as frames arrive. A leader that was replaced
//! without noticing must therefore stop sending: a majority must have confirmed its leadership within the time between two
//! frames. Usually the heartbeats of the group have done so.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::StreamExt as _;
use futures_util::stream::BoxStream;
use quorate_core::{CoreError, StateReader, ledger};
use quorate_link::env::Env;
use quorate_proto::encoding;
use quorate_proto::ids::SiteKey;
use quorate_proto::internal::SiteFrame;
use tokio::sync::{Semaphore, mpsc};
use tokio_stream::wrappers::ReceiverStream;

use crate::limits;
use crate::metrics::millis;
use crate::raft::{Group, SiteChanges, SiteSubscription};
use crate::running::RunningNode;
use crate::shard::ReplicaSet;

impl RunningNode {
    /// All sites of the shards that this node leads, then every change. If `stock_can_wait`, many changes of stock are gathered for
    /// some seconds.
    pub fn watch_sites(&self, stock_can_wait: bool) -> BoxStream<'static, SiteFrame> {
        let (frames, queue) = mpsc::channel(limits::SITE_FRAMES_QUEUED);
        let (replicas, env) = (Arc::clone(&self.replicas), self.env.clone());
        let turn = Arc::clone(&self.site_feed_turn);
        self.env.spawn("site feed", async move {
            let start = |group| {
                let feed = ShardFeed {
                    replicas: Arc::clone(&replicas),
                    group,
                    env: env.clone(),
                    frames: frames.clone(),
                    turn: Arc::clone(&turn),
                    stock_can_wait,
                };
                env.spawn("shard site feed", feed.run());
            };
            tokio::select! {
                biased;
                () = frames.closed() => {}
                () = replicas.for_each_data_group(start) => {}
            }
        });
        ReceiverStream::new(queue).boxed()
    }
}

/// Sends the sites of one shard to one gateway.
struct ShardFeed {
    replicas: Arc<ReplicaSet>,
    group: Arc<Group>,
    env: Env,
    frames: mpsc::Sender<SiteFrame>,
    turn: Arc<Semaphore>,
    stock_can_wait: bool,
}

/// Changed sites that a feed has not sent yet. Under load, sending each change of stock costs every gateway about as much as its
/// share of the sales.
#[derive(Default)]
struct HeldBack {
    sites: BTreeSet<SiteKey>,
    /// By the monotonic clock.
    due_at: Duration,
}

/// Why a feed was interrupted.
enum Ended {
    /// The gateway has disconnected, the node stops, or the state cannot be used.
    Closed,
    /// This node does not lead the shard any more.
    Deposed,
}

impl ShardFeed {
    async fn run(self) {
        let mut leadership = self.group.leadership();
        loop {
            let term = tokio::select! {
                biased;
                () = self.frames.closed() => return,
                now = leadership.wait_for(|now| now.here || now.failure.is_some()) => match now {
                    Ok(now) if now.here => now.term,
                    _ => return,
                },
            };
            let ended = match self.group.linearize().await {
                Ok(()) => self.feed(term).await,
                Err(_) => Ended::Deposed,
            };
            match ended {
                Ended::Closed => return,
                Ended::Deposed => self.env.sleep(limits::SITE_FEED_PAUSE).await,
            }
        }
    }

    /// Sends snapshots and changes for as long as this node leads in `term`.
    async fn feed(&self, term: u64) -> Ended {
        let subscription = self.group.state().stats().subscribe_sites();
        loop {
            let sent = async {
                self.send_snapshot(term).await?;
                self.send_changes(term, &subscription).await
            };
            match sent.await {
                Ok(()) => subscription.take(),
                Err(ended) => return ended,
            };
        }
    }

    async fn send_snapshot(&self, term: u64) -> Result<(), Ended> {
        let mut after = None;
        loop {
            let ((last_site, is_complete), mut frame) = self.read(term, |state| {
                let facts = ledger::facts(state, self.group.shard())?;
                let page = match facts.range {
                    Some(range) => ledger::site_keys(state, range, after, limits::SITES_PER_FRAME)?,
                    None => Vec::new(),
                };
                let (count, states) = self.site_states(state, &page, facts.clock_ms)?;
                let is_complete = count == page.len() && count < limits::SITES_PER_FRAME;
                Ok(((page[..count].last().copied(), is_complete), states))
            })?;
            frame.snapshot_start = after.is_none();
            frame.snapshot_end = is_complete;
            after = last_site;
            self.send(frame).await?;
            if is_complete {
                return Ok(());
            }
            self.await_turn().await;
        }
    }

    /// Sends changed sites. Returns when the replica's state was replaced, so that a new snapshot is needed.
    async fn send_changes(&self, term: u64, subscription: &SiteSubscription) -> Result<(), Ended> {
        let mut leadership = self.group.leadership();
        let (mut pause, mut held_back) = (limits::SITE_FEED_PAUSE, HeldBack::default());
        loop {
            self.env.sleep(pause).await;
            tokio::select! {
                biased;
                () = self.frames.closed() => return Err(Ended::Closed),
                deposed = leadership.wait_for(|now| !now.here || now.term != term) => {
                    return Err(deposed.map_or(Ended::Closed, |_| Ended::Deposed));
                }
                () = subscription.changed() => {}
                () = self.env.sleep(limits::SITE_FEED_HEARTBEAT - pause) => {}
            }
            let is_confirmed = self.group.is_confirmed_within(limits::SITE_FEED_HEARTBEAT);
            if !is_confirmed && self.group.linearize().await.is_err() {
                continue;
            }
            let changes = subscription.take();
            if changes.replaced {
                return Ok(());
            }
            pause = pause_after(changes.sites.len());
            let sites = Vec::from_iter(if self.stock_can_wait {
                held_back.due(changes, self.env.monotonic())
            } else {
                changes.sites
            });
            let mut unsent = &sites[..];
            // Without changes, an empty frame serves as the heartbeat.
            loop {
                let (count, frame) = self.read(term, |state| {
                    let clock_ms = ledger::facts(state, self.group.shard())?.clock_ms;
                    self.site_states(state, unsent, clock_ms)
                })?;
                self.send(frame).await?;
                unsent = &unsent[count..];
                if unsent.is_empty() {
                    break;
                }
                self.await_turn().await;
            }
        }
    }

    /// Returns when the feeds that waited before have had their turns, and the worker has served its sockets since the last one.
    async fn await_turn(&self) {
        let _turn = self.turn.acquire().await;
        tokio::task::yield_now().await;
    }

    /// Reads sites at one log index and puts them in a frame.
    fn read<T>(
        &self,
        term: u64,
        read: impl FnOnce(&dyn StateReader) -> Result<(T, Vec<Bytes>), CoreError>,
    ) -> Result<(T, SiteFrame), Ended> {
        let replica = self.group.state();
        let read = replica.read(|state, applied| {
            let (result, sites) = read(state)?;
            let facts = ledger::facts(state, self.group.shard())?;
            let frame = SiteFrame {
                shard: self.group.shard().get(),
                term,
                log_index: applied.map_or(0, |id| id.index),
                snapshot_start: false,
                snapshot_end: false,
                sites,
                clock_ms: facts.clock_ms,
                range_end: facts
                    .range
                    .and_then(|range| range.last().get().checked_add(1)),
                outbox_lag_ms: millis(replica.stats().lag(self.env.monotonic())),
                sent_at_ms: self.env.unix_ms(),
            };
            Ok((result, frame))
        });
        read.ok_or(Ended::Deposed)?.map_err(|error: CoreError| {
            let failure = &self.replicas.system.failure;
            failure.read_failed(self.group.shard(), &error);
            Ended::Closed
        })
    }

    /// How many of these sites fit in a frame, and their encoded states. Sites that do not exist are left out.
    fn site_states(
        &self,
        state: &dyn StateReader,
        sites: &[SiteKey],
        clock_ms: i64,
    ) -> Result<(usize, Vec<Bytes>), CoreError> {
        let (cache, began_at) = (&self.group.state().site_cache, self.env.monotonic());
        cache.expire(began_at);
        let (mut count, mut states) = (0, Vec::new());
        for site in sites.iter().take(limits::SITES_PER_FRAME) {
            states.extend(cache.get_or_read(*site, || {
                let found = ledger::site_state(state, site, clock_ms);
                found.map(|it| it.map(|it| encoding::encode(&it).into()))
            })?);
            count += 1;
            if self.env.monotonic() >= began_at + limits::SITE_FRAME_TIME_MAX {
                break;
            }
        }
        Ok((count, states))
    }

    async fn send(&self, frame: SiteFrame) -> Result<(), Ended> {
        self.frames.send(frame).await.map_err(|_| Ended::Closed)
    }
}

impl HeldBack {
    /// The sites to send now. A changed record never waits, because it may revoke a device.
    fn due(&mut self, changes: SiteChanges, now: Duration) -> BTreeSet<SiteKey> {
        self.sites.extend(changes.sites);
        if now < self.due_at {
            return changes.records;
        }
        let sites = u32::try_from(self.sites.len()).unwrap_or(u32::MAX);
        self.due_at = now + limits::STOCK_WAIT_MAX.min(limits::STOCK_WAIT_PER_SITE * sites);
        std::mem::take(&mut self.sites)
    }
}

/// How long changes are gathered after so many sites have changed.
fn pause_after(sites: usize) -> Duration {
    let sites = u32::try_from(sites).unwrap_or(u32::MAX);
    let pause = limits::SITE_FEED_PAUSE + limits::SITE_FEED_PAUSE_PER_SITE * sites;
    pause.min(limits::SITE_FEED_PAUSE_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn changes(stocks: u16, records: u16) -> SiteChanges {
        let site = |number: u16| SiteKey::new(u128::from(number).to_be_bytes());
        SiteChanges {
            replaced: false,
            sites: (0..stocks.max(records)).map(site).collect(),
            records: (0..records).map(site).collect(),
        }
    }

    #[test]
    fn after_many_changes_stock_waits_but_a_record_does_not() {
        let (mut held_back, later) = (HeldBack::default(), limits::STOCK_WAIT_MAX);
        let mut sent = |changes, now| held_back.due(changes, now).len();
        assert_eq!(sent(changes(1000, 0), Duration::ZERO), 1000);
        assert_eq!(sent(changes(5, 2), later / 2), 2);
        assert_eq!(sent(changes(0, 0), later), 5);
        assert_eq!(sent(changes(1, 0), later + limits::SITE_FEED_HEARTBEAT), 1);
    }
}
