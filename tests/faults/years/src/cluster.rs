//! The system under test: the pure ledger and the system shard, with what nodes and gateways do around them.
//!
//! There is no Raft and no network. Every shard is one map of rows.

mod gateway;
mod recovery;
mod relay;

use std::collections::BTreeMap;

use quorate_core::{
    Overlay, Writes, codec, keys,
    ledger::{self, Answerer, ShardMeta},
    system, version,
};
use quorate_proto::{
    cluster::{ClusterView, NodeInfo, SettingChange, SystemCommand},
    command::{Batch, Command, CommandBody, Split},
    ids::{ClusterVersion, Epoch, NodeId, RingPosition, ShardId},
    merge::Merge,
    outcome::Outcome,
    pepper::PepperName,
    query::{Answer, Page, PageRequest, Query},
    ring::{RingRange, even_split},
    version::SupportedVersions,
};

use crate::failure::{Check, Checked, Failure};

pub(crate) use gateway::Who;

/// A follower applies one of so many entries too.
const FOLLOWED_EVERY: u64 = 8;

pub(crate) type Rows = BTreeMap<Vec<u8>, Vec<u8>>;

#[derive(Clone, Debug)]
pub(crate) struct Cluster {
    pub(crate) now_ms: i64,
    pub(crate) view: ClusterView,
    pub(crate) shards: BTreeMap<ShardId, Shard>,
    /// Log entries of data shards so far.
    pub(crate) entries: u64,
    system: Rows,
    repairs: u64,
}

#[derive(Clone, Debug)]
pub(crate) struct Shard {
    pub(crate) rows: Rows,
    pub(crate) range: RingRange,
    /// When its leader last measured the time for a sweep.
    swept_ms: i64,
}

impl Cluster {
    /// A new cluster with its first pepper, and without programs.
    pub(crate) fn found(version: ClusterVersion, shards: u32, now_ms: i64) -> Checked<Self> {
        let node = NodeInfo {
            id: NodeId(1),
            incarnation: 0,
            address: "node:1".to_owned(),
            zone: "a".to_owned(),
            supported: SupportedVersions {
                first: ClusterVersion::FIRST,
                last: version,
            },
        };
        let bootstrap = SystemCommand::Bootstrap {
            cluster_id: "years".to_owned(),
            fingerprint: "years".to_owned(),
            shards,
            nodes: vec![node],
        };
        let mut system = Rows::new();
        let (view, _) = apply_to_system(&mut system, version, &bootstrap)?;
        let mut cluster = Self {
            now_ms,
            view,
            shards: BTreeMap::new(),
            entries: 0,
            system,
            repairs: 0,
        };
        for (id, range) in (1..).map(ShardId).zip(even_split(shards)) {
            cluster.add_shard(id, range, Rows::new());
            cluster.run(
                id,
                CommandBody::AdoptRange {
                    range,
                    epoch: Epoch(1),
                },
            )?;
        }
        cluster.change_setting(SettingChange::NamePepper {
            name: PepperName(0),
        })?;
        Ok(cluster)
    }

    pub(crate) fn is_sixth(&self) -> bool {
        self.view.cluster_version > ClusterVersion::FIFTH
    }

    /// Raises the cluster version to the latest.
    pub(crate) fn upgrade(&mut self) -> Checked {
        self.view.cluster_version = version::SUPPORTED.last;
        self.system.clear();
        self.command_system(&SystemCommand::AdoptView(self.view.clone().into()))?;
        self.ids()
            .into_iter()
            .try_for_each(|id| self.run(id, CommandBody::Checkpoint { id: 0 }))
    }

    /// See [`Self::command_system`].
    pub(crate) fn change_setting(&mut self, mut change: SettingChange) -> Checked<bool> {
        if let Some(at_ms) = change.proposed_at_ms() {
            *at_ms = self.now_ms;
        }
        self.command_system(&SystemCommand::ChangeSetting(change))
    }

    /// Returns whether the system shard has accepted the command. Data shards have its effect only after [`Self::catch_up`].
    pub(crate) fn command_system(&mut self, command: &SystemCommand) -> Checked<bool> {
        let is_accepted;
        (self.view, is_accepted) =
            apply_to_system(&mut self.system, self.view.cluster_version, command)?;
        Ok(is_accepted)
    }

    /// Gives every data shard the programs and the peppers of the view.
    pub(crate) fn catch_up(&mut self) -> Checked {
        let programs: Vec<_> = self.view.all_programs().cloned().collect();
        for id in self.ids() {
            for program in &programs {
                self.run(id, CommandBody::PutProgram(program.clone()))?;
            }
            while let Some(peppers) = self.view.peppers {
                let facts = self.facts(id)?;
                if facts.deleting_after.is_none() && !peppers.is_newer_than(facts.peppers) {
                    break;
                }
                self.run(id, CommandBody::FollowPeppers(peppers))?;
            }
        }
        Ok(())
    }

    /// Tells every shard how much time has passed. A sweep that is due takes so many steps, or ends before.
    pub(crate) fn sweep(&mut self, steps_max: usize) -> Checked {
        for id in self.ids() {
            for _ in 0..steps_max {
                let shard = self.shards.get_mut(&id).expect("it was listed");
                let elapsed_ms = self.now_ms - std::mem::replace(&mut shard.swept_ms, self.now_ms);
                self.run(id, CommandBody::Sweep { elapsed_ms })?;
                if !self.facts(id)?.is_sweeping() {
                    break;
                }
            }
        }
        Ok(())
    }

    /// Splits a shard in the middle, and returns the new one.
    pub(crate) fn split(&mut self, id: ShardId) -> Checked<ShardId> {
        let (range, new_shard) = (self.shards[&id].range, self.next_shard());
        let at = range.middle();
        let (lower, upper) = range.split_at(at).expect("the range is wide");
        self.run(id, CommandBody::Split(Split { at, new_shard }))?;
        let (old, moved) = (
            self.shards.get_mut(&id).expect("it was listed"),
            keys::ranges(new_shard, Some(upper)),
        );
        old.range = lower;
        let is_moved = |key: &Vec<u8>, _: &mut Vec<u8>| {
            moved.iter().any(|(first, end)| (first..end).contains(&key))
        };
        let rows = old.rows.extract_if(.., is_moved).collect();
        self.add_shard(new_shard, upper, rows);
        Ok(new_shard)
    }

    /// Freezes two neighbours, and replaces them by a new shard.
    pub(crate) fn merge(&mut self, parts: [ShardId; 2]) -> Checked {
        let (new_shard, mut rows) = (self.next_shard(), Rows::new());
        let [lower, upper] = parts.map(|id| self.shards[&id].range);
        let swept_ms = parts.map(|id| self.shards[&id].swept_ms);
        for id in parts {
            let merge = Merge {
                parts,
                new_shard,
                replicas: Vec::new(),
            };
            self.run(id, CommandBody::Freeze(merge))?;
            rows.extend(self.shards.remove(&id).expect("it was listed").rows);
        }
        let mut overlay = Overlay::new(&rows);
        ledger::merge(&mut overlay, &parts, new_shard, None).map_err(failed)?;
        let writes = overlay.into_writes();
        write(&mut rows, writes);
        let shard = Shard {
            rows,
            range: lower.hull(upper),
            swept_ms: swept_ms[0].max(swept_ms[1]),
        };
        self.shards.insert(new_shard, shard);
        Ok(())
    }

    /// Every pair of neighbours.
    pub(crate) fn neighbours(&self) -> Vec<[ShardId; 2]> {
        let mut ids = self.ids();
        ids.sort_by_key(|id| self.shards[id].range);
        ids.array_windows().copied().collect()
    }

    fn next_shard(&self) -> ShardId {
        ShardId(self.shards.keys().next_back().map_or(0, |id| id.get()) + 1)
    }

    pub(crate) fn ids(&self) -> Vec<ShardId> {
        self.shards.keys().copied().collect()
    }

    pub(crate) fn owner(&self, position: RingPosition) -> ShardId {
        let owner = self
            .shards
            .iter()
            .find(|(_, shard)| shard.range.contains(position));
        *owner.expect("the shards cover the ring").0
    }

    pub(crate) fn facts(&self, id: ShardId) -> Checked<ShardMeta> {
        ledger::facts(&self.shards[&id].rows, id).map_err(failed)
    }

    /// The latest clock of any shard.
    pub(crate) fn clock_ms(&self) -> Checked<i64> {
        self.shards
            .keys()
            .try_fold(0, |latest, id| Ok(self.facts(*id)?.clock_ms.max(latest)))
    }

    /// Proposes a command, and applies it as it comes out of the log.
    pub(crate) fn apply(&mut self, id: ShardId, body: CommandBody) -> Checked<Outcome> {
        let batch = Batch {
            time_ms: self.now_ms,
            commands: vec![Command {
                epoch: Epoch(0),
                body,
            }],
        };
        let version = self.view.cluster_version;
        let logged = version::encode_for_log(version, &batch).map_err(failed)?;
        let batch: Batch = codec::decode(&logged).map_err(failed)?;
        let rows = &mut self.shards.get_mut(&id).expect("a known shard").rows;
        let mut leader = Overlay::new(&*rows);
        let mut outcomes = ledger::apply_batch(&mut leader, id, version, &batch).map_err(failed)?;
        let writes = leader.into_writes();
        self.entries += 1;
        if self.entries.is_multiple_of(FOLLOWED_EVERY) {
            let mut follower = Overlay::new(&*rows);
            ledger::apply_batch_unanswered(&mut follower, id, version, &batch).map_err(failed)?;
            if follower.into_writes() != writes {
                return Err(failed("a follower has written other rows than the leader"));
            }
        }
        write(rows, writes);
        Ok(outcomes.remove(0))
    }

    /// The same for a command that has no result.
    pub(crate) fn run(&mut self, id: ShardId, body: CommandBody) -> Checked {
        self.apply(id, body)?
            .try_into()
            .map_err(Failure::unexpected)
    }

    pub(crate) fn answer(&self, id: ShardId, query: &Query) -> Checked<Answer> {
        let answerer = Answerer::new(&self.shards[&id].rows, id);
        answerer
            .and_then(|mut it| it.answer(query, self.now_ms))
            .map_err(failed)
    }

    /// All pages of a query, from all shards.
    pub(crate) fn gather<T>(&self, query: impl Fn(PageRequest) -> Query) -> Checked<Vec<T>>
    where
        Page<T>: TryFrom<Answer, Error: std::fmt::Debug>,
    {
        let mut rows = Vec::new();
        for id in self.shards.keys() {
            let mut after = Some(Vec::new());
            while let Some(last) = after {
                let page = query(PageRequest {
                    after: last,
                    rows_max: 200,
                });
                let page =
                    Page::<T>::try_from(self.answer(*id, &page)?).map_err(Failure::unexpected)?;
                rows.extend(page.rows);
                after = Some(page.next).filter(|next| !next.is_empty());
            }
        }
        Ok(rows)
    }

    fn add_shard(&mut self, id: ShardId, range: RingRange, rows: Rows) {
        let swept_ms = self.now_ms;
        self.shards.insert(
            id,
            Shard {
                rows,
                range,
                swept_ms,
            },
        );
    }
}

/// Returns the view, and whether the command was accepted.
fn apply_to_system(
    rows: &mut Rows,
    version: ClusterVersion,
    command: &SystemCommand,
) -> Checked<(ClusterView, bool)> {
    let mut overlay = Overlay::new(&*rows);
    let outcome = system::apply(&mut overlay, version, command).map_err(failed)?;
    let writes = overlay.into_writes();
    write(rows, writes);
    let view = system::view(rows).map_err(failed)?;
    Ok((
        view.ok_or_else(|| Failure::unexpected(&outcome))?,
        outcome.refused.is_none(),
    ))
}

pub(crate) fn write(rows: &mut Rows, writes: Writes) {
    for (key, value) in writes {
        match value {
            Some(value) => rows.insert(key, value),
            None => rows.remove(&key),
        };
    }
}

pub(crate) fn failed(error: impl std::fmt::Display) -> Failure {
    Failure::new(Check::Apply, error)
}
