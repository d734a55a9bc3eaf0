//! A backup is restored into a new cluster. It has everything, or lacks the last day or two, and most terminals then send again what
//! they have sold.

use rand::RngExt as _;

use super::{SITES, World, probation::Probations};
use crate::{failure::Checked, model::DAY_MS};

impl World {
    pub(super) fn restore(&mut self) -> Checked {
        // A new cluster has the latest version. A run that must stay at an earlier one has no restores.
        self.upgrade()?;
        if !self.is_eighth() {
            return Ok(());
        }
        self.happen("restores");
        // The backup has the writes that a repair would have lost.
        self.loss = None;
        self.feed.note_restore();
        self.probations = Probations::OF_NEW_SHARDS;
        self.recounting(|world| {
            world.cluster = world.cluster.restored(world.random.random_range(1..=4))?;
            world.send_zone_rules()
        })
    }

    pub(super) fn restore_older_backup(&mut self) -> Checked {
        if self.loss.is_some() || !self.is_eighth() {
            return Ok(());
        }
        self.happen("restores that lose sales");
        let (backup_ms, backup) = (
            self.now_ms(),
            (
                self.cluster.clone(),
                self.model.clone(),
                self.columns.clone(),
            ),
        );
        for _ in 0..2 {
            self.do_business(&[
                Self::sell_to_anybody,
                Self::upload_any,
                Self::settle_any,
                Self::void_any,
            ])?;
            self.deliver_and_compare()?;
            let until_ms = self.now_ms() + self.random.random_range(0..DAY_MS);
            self.advance_to(until_ms, usize::MAX)?;
        }
        let (now_ms, lost) = (self.now_ms(), self.model.clone());
        (self.cluster, self.model, self.columns) = backup;
        self.cluster.now_ms = now_ms;
        self.statements.note_loss(self.model.zone.day(backup_ms));
        self.restore()?;
        self.advance_to(now_ms, 0)?;
        let sites = Vec::from_iter(0..SITES);
        for who in self.everybody() {
            for sale in &lost.programs[who.0].holders[who.1].sales {
                if self.has_lost_goods_of(who, sale) && self.chance(0.85) {
                    self.send_sale_again(who, sale)?;
                }
            }
        }
        self.deliver_and_compare()?;
        self.expect_marks(&sites, backup_ms)
    }
}
