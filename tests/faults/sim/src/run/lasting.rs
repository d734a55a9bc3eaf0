//! The phase in which the [conditions](crate::lasting) of the plan last, and three invariants are checked:
//!
//! 1. A shard answers while most of its replicas and one gateway can exchange messages, and a follower catches up at the speed of
//!    its line.
//! 2. While the status is green, stopping a node, or one of three or more zones, stops no shard.
//! 3. The status of no gateway leads an operator to give up a majority that sells.
//!
//! A *step* is the longest round trip and the longest sync of the run together.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::{join_all, try_join_all};
use quorate_node::seams::ObservedReplica;
use quorate_proto::admin::{GetStatusResponse, Health, Selling};
use quorate_proto::cluster::ShardInfo;
use quorate_proto::command::CommandBody;
use quorate_proto::encoding;
use quorate_proto::ids::ShardId;
use quorate_proto::ring::RingRange;

use super::{Driver, HEAL_TIME_MAX, PAUSE, RECOVERS, site_profile};
use crate::cluster::StopKind;
use crate::coverage::Event;
use crate::invariants::Violation;
use crate::lasting::{Obstacle, PoorNode};
use crate::net::ProcessId;
use crate::plan::{FIRST_GATEWAY, SITES};
use crate::point_of_sale::site_key;

pub(super) const MAJORITY_SELLS: &str = "a majority sells";
pub(super) const FOLLOWER_CATCHES_UP: &str = "a follower catches up at the speed of its line";
pub(super) const GREEN_IS_SAFE: &str = "green means safe";
pub(super) const ADVICE_IS_HARMLESS: &str = "advice does no harm";

/// A shard that keeps its leader answers within this time and so many steps.
const ANSWER: (Duration, u32) = (Duration::from_secs(2), 6);
/// The same if it gets another one, and while the conditions are new.
const FAILOVER: (Duration, u32) = (Duration::from_secs(6), 15);
/// A replica that is too far behind for the log may first need a snapshot. A node gets one at a time, and syncs each of its tables.
const SNAPSHOT_STEPS: u32 = 30;
/// The status shows a link that is cut or drops large frames after this time.
const NOTICE_TIME: Duration = Duration::from_secs(10);
/// For one call of the operator.
const OPERATOR_TIME_MAX: Duration = Duration::from_secs(10);

/// A large write keeps a poor line busy for this long, unless it would be larger than [`BULK_BYTES_MAX`].
const BULK_TIME: Duration = Duration::from_secs(6);
const BULK_BYTES_MAX: usize = 1_200_000;
/// Sites in one of its commands: about 8 KB, as in an import.
const BULK_SITES: usize = 150;
/// A follower needs at most so many times as long for it as its line does, after the time of a failover.
const CATCH_UP_FACTOR: u32 = 4;

/// Number of the first client of this phase: above all others.
const FIRST_CLIENT: u32 = 1_000 * SITES as u32;

impl Driver {
    /// Lets the cluster recover, begins the conditions of the plan, checks the three invariants, and ends the conditions.
    pub(super) async fn check_lasting_conditions(&self) -> Result<(), Violation> {
        self.recover().await.map_err(violated(RECOVERS))?;
        self.log.write(format_args!("lasting conditions begin"));
        let (conditions, began) = (&self.plan.lasting, self.env.monotonic());
        conditions.begin(&self.cluster);
        self.serve_majorities(FAILOVER).await?;
        if conditions.obstacle.is_some() {
            let left = (began + NOTICE_TIME).saturating_sub(self.env.monotonic());
            self.env.sleep(left).await;
        }
        self.serve_majorities(ANSWER).await?;
        if let Some(poor) = conditions.poor_node {
            self.check_catch_up(poor).await?;
        }
        let green = self.consult_every_gateway().await?;
        self.check_stop(green).await?;
        self.log.write(format_args!("lasting conditions end"));
        self.cluster.heal().await;
        self.recover().await.map_err(violated(RECOVERS))
    }

    fn time_limit(&self, (time, steps): (Duration, u32)) -> Duration {
        time + self.plan.lasting.step(&self.plan) * steps
    }

    /// Sells and checks in every shard whose majority a gateway reaches.
    async fn serve_majorities(&self, limit: (Duration, u32)) -> Result<(), Violation> {
        let gateway_for = |shard: &ShardInfo| {
            let needed = self.shards_of_a_sale(shard);
            let mut gateways = self.plan.gateway_ids();
            gateways.find(|it| needed.iter().all(|shard| self.reaches_majority(*it, shard)))
        };
        let served = self.serve(gateway_for, limit).await;
        served.map_err(violated(MAJORITY_SELLS))
    }

    /// Sells and checks in all shards at once, except those for which there is no gateway. `limit`: for those that keep their leaders.
    async fn serve(
        &self,
        gateway_for: impl Fn(&ShardInfo) -> Option<ProcessId>,
        limit: (Duration, u32),
    ) -> Result<(), String> {
        let shards = self.cluster.shards();
        let targets = shards
            .iter()
            .filter_map(|shard| Some((shard, shard.range?, gateway_for(shard)?)));
        let serve = async |(client, (shard, range, via)): (
            u32,
            (&ShardInfo, RingRange, ProcessId),
        )| {
            let (caller, leaders) = ((client, via - FIRST_GATEWAY), self.leaders_for(shard));
            let refills = self.time_for_snapshots(shard);
            let at_most = self.time_limit(FAILOVER) + refills;
            let took = self.load.serve_once(range, caller, at_most).await?;
            let time_limit = self.time_limit(limit) + refills;
            if took > time_limit && self.leaders_for(shard) == leaders {
                return Err(format!(
                    "the shard of {range} has kept its leader, and answers after {took:?} instead of {time_limit:?}"
                ));
            }
            Ok(())
        };
        let calls: Vec<_> = (FIRST_CLIENT..).zip(targets).map(serve).collect();
        try_join_all(calls).await.map(drop)
    }

    /// The shards that a sale needs whose citizen had a key in this one. Under a new pepper, the other key may be in any shard.
    fn shards_of_a_sale(&self, shard: &ShardInfo) -> Vec<ShardInfo> {
        let (mut shards, is_any) = (self.cluster.shards(), self.has_replaced_pepper());
        shards.retain(|it| it.shard == shard.shard || is_any && it.range.is_some());
        shards
    }

    /// The replicas that consider themselves the leaders of those shards, or of shards that are split off them, with their terms.
    fn leaders_for(&self, shard: &ShardInfo) -> Vec<(ShardId, ProcessId, u64)> {
        let (mut needed, replicas) = (self.shards_of_a_sale(shard), self.cluster.replicas());
        let is_part = |it: &ShardInfo| {
            let ranges = shard.range.zip(it.range);
            ranges.is_some_and(|(whole, part)| whole.contains(part.first()))
        };
        needed.extend(self.cluster.shards().into_iter().filter(is_part));
        let is_needed = |shard: ShardId| {
            let is_split_off =
                |it: &ShardInfo| it.splitting.is_some_and(|it| it.new_shard == shard);
            needed
                .iter()
                .any(|it| it.shard == shard || is_split_off(it))
        };
        let leaders = replicas
            .iter()
            .filter(|(_, it)| it.leads && is_needed(it.shard));
        leaders
            .map(|(node, it)| (it.shard, *node, it.term))
            .collect()
    }

    /// How long a sale may wait for snapshots: not at all, unless its majority may need a replica that is due for one. Then all that are due
    /// count, because snapshots wait for each other.
    fn time_for_snapshots(&self, shard: &ShardInfo) -> Duration {
        let due = self.snapshots_due();
        let needs_one = |shard: &ShardInfo| {
            let nodes = || shard.replicas.iter().map(|(_, node)| node.get());
            let is_due = |node: &ProcessId| due.contains(&(shard.shard, *node));
            let is_impaired = |node: &ProcessId| {
                !self.cluster.is_up(*node) || nodes().any(|other| !self.connects(*node, other))
            };
            let unfit = nodes().filter(|node| is_due(node) || is_impaired(node));
            nodes().any(|node| is_due(&node)) && 2 * unfit.count() >= shard.replicas.len()
        };
        if !self.shards_of_a_sale(shard).iter().any(needs_one) {
            return Duration::ZERO;
        }
        self.plan.lasting.step(&self.plan) * SNAPSHOT_STEPS * due.len() as u32
    }

    /// The replicas that lack entries which another replica of their shard no longer has to keep: they are durable in its state, so
    /// that they expire, or there are too many after them.
    fn snapshots_due(&self) -> Vec<(ShardId, ProcessId)> {
        let (replicas, kept) = (self.cluster.replicas(), self.plan.upkeep.log_keep_entries);
        let expendable = |seen: &ObservedReplica| {
            let surplus = seen.committed.map(|at| at.index.saturating_sub(kept));
            surplus.max(seen.durable.map(|at| at.index)).unwrap_or(0)
        };
        let is_due = |seen: &ObservedReplica| {
            let mut of_shard = replicas.iter().filter(|(_, it)| it.shard == seen.shard);
            of_shard.any(|(_, it)| seen.last_index.unwrap_or(0) < expendable(it))
        };
        let due = replicas.iter().filter(|(_, it)| is_due(it));
        due.map(|(node, it)| (it.shard, *node)).collect()
    }

    fn connects(&self, one: ProcessId, other: ProcessId) -> bool {
        self.plan.lasting.connects(&self.plan, one, other)
    }

    /// Whether a gateway reaches most nodes. Otherwise it does not know the rules in force, and does not sell.
    fn reaches_most(&self, gateway: ProcessId) -> bool {
        let is_reached =
            |node: &ProcessId| self.cluster.is_up(*node) && self.connects(gateway, *node);
        2 * self.plan.node_ids().filter(is_reached).count() as u64 > self.plan.nodes
    }

    /// Whether a gateway may sell, and can exchange messages with most replicas of a shard, as these can with each other.
    fn reaches_majority(&self, gateway: ProcessId, shard: &ShardInfo) -> bool {
        // While a replica is moved, both the old and the new voters are needed.
        let mut voters: Vec<Vec<ProcessId>> =
            vec![shard.replicas.iter().map(|(_, it)| it.get()).collect()];
        for (_, seen) in self.cluster.replicas() {
            let sets = seen.voters.iter().filter(|_| seen.shard == shard.shard);
            let nodes = |set: &Vec<u64>| set.iter().map(|it| seen.members[it].get()).collect();
            voters.extend(sets.filter(|set| !set.is_empty()).map(nodes));
        }
        let could_lead = |leader: ProcessId| {
            let follows = |node: &&ProcessId| {
                self.cluster.is_up(**node)
                    && self.connects(leader, **node)
                    && self.connects(gateway, **node)
            };
            let has_majority = |set: &Vec<ProcessId>| {
                set.contains(&leader) && 2 * set.iter().filter(follows).count() > set.len()
            };
            follows(&&leader) && voters.iter().all(has_majority)
        };
        self.reaches_most(gateway) && voters[0].iter().copied().any(could_lead)
    }

    /// Writes more than the lines of a node carry at once, and waits until it has applied that.
    async fn check_catch_up(&self, poor: PoorNode) -> Result<(), Violation> {
        let conditions = &self.plan.lasting;
        let position = site_key(0).position();
        let others = self.plan.node_ids().filter(|node| *node != poor.node);
        let lines = others.map(|node| conditions.line(&self.plan, node, poor.node));
        // The other replicas must be able to commit the write without this one.
        let is_only_one = conditions.obstacle.is_none() && conditions.loss_per_mille == 0;
        let line = lines.min_by_key(|line| line.rate()).filter(|_| is_only_one);
        let Some((line, (gateway, env))) = line.zip(self.cluster.gateway(0)) else {
            return Ok(());
        };
        let command = CommandBody::PutSites(vec![site_profile(0); BULK_SITES]);
        let command_bytes = encoding::encode(&command).len();
        let commands = (1..=BULK_BYTES_MAX / command_bytes)
            .take_while(|count| line.time_for(count * command_bytes) <= BULK_TIME)
            .count();
        let deadline = env.monotonic() + HEAL_TIME_MAX;
        let writes = (0..commands).map(|_| gateway.write(position, &command, deadline));
        let written = try_join_all(writes).await;
        let written = written.map_err(|error| violated(MAJORITY_SELLS)(error.to_string()))?;
        // A split or a merge may move the site meanwhile, always to a shard with a higher id.
        let positions = written.iter().map(|(_, at)| (at.shard, at.log_index));
        let (shard, last) = positions.max().unwrap_or_default();
        let time_limit =
            self.time_limit(FAILOVER) + line.time_for(commands * command_bytes) * CATCH_UP_FACTOR;
        let deadline = self.env.monotonic() + time_limit;
        let is_behind = || {
            self.cluster.replicas().iter().any(|(node, seen)| {
                (*node, seen.shard.get()) == (poor.node, shard)
                    && seen.applied.is_none_or(|at| at.index < last)
            })
        };
        self.coverage.event(Event::CaughtUp, is_behind().into());
        while is_behind() {
            if self.env.monotonic() > deadline {
                let detail = format!("{poor:?} lacks entry {last} after {time_limit:?}");
                return Err(violated(FOLLOWER_CATCHES_UP)(detail));
            }
            self.env.sleep(PAUSE).await;
        }
        Ok(())
    }

    /// Does what the status of each gateway advises. Returns one whose status is green.
    async fn consult_every_gateway(&self) -> Result<Option<ProcessId>, Violation> {
        let ask = async |gateway: ProcessId| {
            let (dispatch, env) = self.cluster.gateway(gateway - FIRST_GATEWAY)?;
            let mut status = dispatch.status(env.monotonic() + OPERATOR_TIME_MAX).await?;
            if advises_to_wait(&status) {
                env.sleep(self.time_limit(ANSWER)).await;
                status = dispatch.status(env.monotonic() + OPERATOR_TIME_MAX).await?;
            }
            Some((gateway, status))
        };
        let mut green = None;
        for (gateway, status) in join_all(self.plan.gateway_ids().map(ask))
            .await
            .into_iter()
            .flatten()
        {
            let (health, problems) = (status.health(), &status.problems);
            self.log.write(format_args!(
                "status of gateway {gateway}: {health:?} {problems:?}"
            ));
            let is_cut_off = matches!(self.plan.lasting.obstacle, Some((Obstacle::Zone(_), _)))
                && !self.reaches_most(gateway);
            self.coverage
                .event(Event::AskedWhileCutOff, is_cut_off.into());
            let followed = self.follow_advice(gateway, &status).await;
            followed.map_err(violated(ADVICE_IS_HARMLESS))?;
            // `status --check` needs at least this.
            if health == Health::Ok && status.shards_without_leader.is_empty() {
                green = Some(gateway);
            }
        }
        Ok(green)
    }

    /// Fails if the status denies that a majority sells, or advises a repair that would give it up.
    async fn follow_advice(
        &self,
        gateway: ProcessId,
        status: &GetStatusResponse,
    ) -> Result<(), String> {
        let mut selling = self.cluster.shards();
        selling.retain(|shard| {
            let mut gateways = self.plan.gateway_ids();
            shard.range.is_some() && gateways.any(|it| self.reaches_majority(it, shard))
        });
        if advises_a_repair(status)
            && let Some((dispatch, _)) = self.cluster.gateway(gateway - FIRST_GATEWAY)
            && let Ok(planned) = dispatch.plan_repair().await
            && let Some(lost) = planned
                .iter()
                .find(|lost| selling.iter().any(|it| it.shard.get() == lost.shard))
        {
            return Err(format!(
                "gateway {gateway} advises a repair that gives up a majority which sells: {lost:?}"
            ));
        }
        if status.selling() == Selling::No && !selling.is_empty() {
            return Err(format!("gateway {gateway} says that nobody can buy"));
        }
        Ok(())
    }

    /// Stops the node of the plan, or its zone. `green`: a gateway whose status says that this is safe.
    async fn check_stop(&self, green: Option<ProcessId>) -> Result<(), Violation> {
        // The two nodes that are left cannot tell which of their clocks is wrong.
        let may_stop = green.is_some() || self.plan.has_right_clocks();
        let Some((node, how)) = self.plan.lasting.stop.filter(|_| may_stop) else {
            return Ok(());
        };
        self.cluster.stop(node, how).await;
        if green.is_none() {
            return self.serve_majorities(FAILOVER).await;
        }
        self.coverage.event(Event::StoppedWhileGreen, 1);
        if self.plan.lasting.stops_zone && self.has_three_zones() {
            let zone = self.plan.zone_of(node);
            let is_neighbour = |it: &ProcessId| *it != node && self.plan.zone_of(*it) == zone;
            for other in self.plan.node_ids().filter(is_neighbour) {
                // A zone fails at once, so these nodes hand nothing over.
                self.cluster.stop(other, StopKind::PowerCut).await;
                self.coverage.event(Event::ZoneStoppedWhileGreen, 1);
            }
        }
        let served = self.serve(|_| green, FAILOVER).await;
        served.map_err(violated(GREEN_IS_SAFE))
    }

    /// Whether at least three zones have a node that is not drained.
    fn has_three_zones(&self) -> bool {
        let view = self.cluster.view().unwrap_or_default();
        let usable = view
            .nodes
            .iter()
            .filter(|it| !view.drained.contains(&it.id));
        usable.map(|it| &it.zone).collect::<BTreeSet<_>>().len() >= 3
    }
}

fn advises_a_repair(status: &GetStatusResponse) -> bool {
    let mut remedies = status.problems.iter().map(|problem| &problem.remedy);
    remedies.any(|remedy| remedy.contains("shard repair"))
}

/// Whether the status has met an election, as when a leader hands over, and says so.
fn advises_to_wait(status: &GetStatusResponse) -> bool {
    let worst = status.problems.first();
    worst.is_some_and(|it| it.remedy.starts_with("wait a few seconds")) && !advises_a_repair(status)
}

fn violated(invariant: &'static str) -> impl Fn(String) -> Violation {
    move |detail| Violation { invariant, detail }
}
