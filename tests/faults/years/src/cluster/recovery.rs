//! Restores a backup, and repairs a shard from an older copy of it.

use quorate_core::{
    ledger::{self, RefillPlan},
    limits,
    restore::Redistribution,
};
use quorate_proto::{
    backup::{BackupId, ClusterSettings, Restore, RestoreStep},
    cluster::SettingChange,
    command::CommandBody,
    ids::{Epoch, ShardId},
    repair::Reopen,
};

use super::{Cluster, Rows, failed};
use crate::failure::Checked;

impl Cluster {
    /// A new cluster with so many shards, filled from a backup of this one. It has yet to get the rules of the time zone.
    pub(crate) fn restored(&self, shards: u32) -> Checked<Self> {
        let backup = BackupId::new([1; 16]);
        let mut new = Self::found(self.view.cluster_version, shards, self.now_ms)?;
        new.entries = self.entries;
        new.change_setting(SettingChange::BeginRestore { backup })?;
        let mut redistribution =
            Redistribution::new(new.shards.iter().map(|(id, shard)| (*id, shard.range)));
        let mut placed = Vec::new();
        for (key, value) in self.shards.values().flat_map(|shard| &shard.rows) {
            redistribution
                .add(key, value, &mut placed)
                .map_err(failed)?;
        }
        self.view
            .all_programs()
            .for_each(|program| redistribution.add_program(program));
        let rest = redistribution.finish().map_err(failed)?;
        placed.extend(rest.rows);
        for (id, totals) in rest.totals {
            let rows: Vec<_> = placed
                .extract_if(.., |(to, _)| *to == id)
                .map(|(_, row)| row)
                .collect();
            let steps = rows
                .chunks(limits::RESTORED_ROWS_MAX)
                .map(|rows| RestoreStep::Rows(rows.to_vec()));
            for step in steps.chain([RestoreStep::End(totals)]) {
                new.run(id, CommandBody::Restore(Restore { backup, step }))?;
            }
        }
        let settings = ClusterSettings {
            programs: rest.programs,
            session_limits: Vec::new(),
            approval_required: false,
            peppers: self.view.peppers,
            deferred: Vec::new(),
            chosen_default: self.view.chosen_default,
            desk_guards: self.view.desk_guards,
            portals: self.view.portals.clone(),
        };
        if !new.change_setting(SettingChange::FinishRestore { backup, settings })? {
            return Err(failed("the programs of the backup were refused"));
        }
        Ok(new)
    }

    /// Sets shards back to an older copy of `archived`, which they are or were split from. A single shard can also be repaired
    /// `in_place`, from a replica that had fallen behind.
    pub(crate) fn repair(
        &mut self,
        shards: &[ShardId],
        (archived, copy): (ShardId, &Rows),
        in_place: bool,
    ) -> Checked {
        self.repairs += 1;
        let (epoch, facts) = (
            Epoch(self.repairs * limits::REPAIR_STEP),
            ledger::facts(copy, archived).map_err(failed)?,
        );
        let in_place = in_place && shards.len() == 1;
        for shard in shards.iter().copied() {
            let range = self.shards[&shard].range;
            self.add_shard(
                shard,
                range,
                if in_place { copy.clone() } else { Rows::new() },
            );
            let reopen = Reopen {
                range,
                epoch,
                outbox_rows: in_place.then_some(facts.outbox_rows),
            };
            self.run(shard, CommandBody::Reopen(reopen))?;
            if !in_place {
                self.refill(
                    RefillPlan {
                        archived,
                        shard,
                        range,
                        epoch,
                    },
                    copy,
                )?;
            }
        }
        for id in self.ids() {
            self.run(
                id,
                CommandBody::RewindOutbox {
                    repairs: self.repairs,
                },
            )?;
        }
        self.catch_up()
    }

    fn refill(&mut self, plan: RefillPlan, copy: &Rows) -> Checked {
        let rows: Vec<_> = copy
            .iter()
            .filter_map(|(key, value)| plan.row(key, value))
            .collect();
        for rows in rows.chunks(limits::RESTORED_ROWS_MAX) {
            self.run(plan.shard, CommandBody::Refill(plan.step(rows.to_vec())))?;
        }
        let facts = ledger::facts(copy, plan.archived).map_err(failed)?;
        self.run(plan.shard, CommandBody::Refill(plan.last_step(&facts)))
    }
}
