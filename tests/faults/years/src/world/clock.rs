//! All clocks jump ahead by days, holders buy, and an operator sets the clocks back. The sales then count on the day of that correction.

use quorate_proto::command::{CommandBody, SetClockBack};
use rand::RngExt as _;

use super::{SITES, World};
use crate::{
    failure::Checked,
    model::{DAY_MS, HOUR_MS},
};

impl World {
    pub(super) fn set_clocks_ahead_and_back(&mut self) -> Checked {
        if self.loss.is_some() || !self.expects_seventh() {
            return Ok(());
        }
        self.happen("clocks set back");
        self.deliver_and_compare()?;
        let corrected_ms = self.now_ms() + 2 * HOUR_MS;
        self.cluster.now_ms += self.random.random_range(2 * DAY_MS..60 * DAY_MS);
        let wrong_ms = self.now_ms();
        self.do_business(&[
            Self::sell_to_anybody,
            Self::sell_often,
            Self::settle_any,
            Self::void_any,
            Self::grant,
        ])?;
        self.cluster.drain()?;
        for shard in self.cluster.ids() {
            self.cluster.run(shard, CommandBody::Checkpoint { id: 0 })?;
        }
        self.feed.note_wrong_times(wrong_ms..=self.now_ms());

        self.cluster.now_ms = corrected_ms;
        for shard in self.cluster.ids() {
            let (operator, reason) = ("operator".to_owned(), "a wrong time server".to_owned());
            self.cluster.apply(
                shard,
                CommandBody::SetClockBack(SetClockBack { operator, reason }),
            )?;
        }
        let day = self.today();
        for holder in self.model.holders_mut() {
            holder.date_back(corrected_ms, day);
        }
        // Some holders return before the sweep reaches them.
        self.cluster.now_ms += 1000;
        self.do_business(&[Self::sell_to_anybody, Self::repeat])?;
        self.advance_to(self.now_ms(), usize::MAX)?;
        self.expect_marks(&Vec::from_iter(0..SITES), corrected_ms)
    }
}
