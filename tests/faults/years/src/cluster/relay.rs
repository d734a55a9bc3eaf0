//! What a shard's leader does with its outbox.

use std::collections::BTreeMap;

use quorate_core::{ledger, limits};
use quorate_proto::{
    command::{CommandBody, DeliverStock},
    ids::{ShardId, SiteKey},
};

use super::{Cluster, failed};
use crate::failure::Checked;

impl Cluster {
    /// Delivers the next rows of an outbox, at most `rows_max`, and returns their number. Unless they are `acknowledged`, they are
    /// delivered again the next time.
    pub(crate) fn deliver(
        &mut self,
        source: ShardId,
        rows_max: usize,
        acknowledged: bool,
    ) -> Checked<usize> {
        let facts = self.facts(source)?;
        let rows = ledger::outbox_rows(
            &self.shards[&source].rows,
            source,
            facts.outbox_acknowledged,
            rows_max,
        );
        let rows = rows.map_err(failed)?;
        let (count, seq) = (
            rows.len(),
            rows.last().map_or(facts.outbox_acknowledged, |it| it.seq),
        );
        let mut by_target = BTreeMap::<ShardId, Vec<_>>::new();
        for mut row in rows {
            row.seq = facts.delivered_seq(row.seq);
            let target = self.owner(SiteKey::of(&row.row.site_code).position());
            by_target.entry(target).or_default().push(row);
        }
        for (target, rows) in by_target {
            let delivery = DeliverStock {
                source,
                through: facts.delivered_seq(seq),
                rows,
                repairs: facts.repairs_of_deliveries(),
            };
            self.run(target, CommandBody::DeliverStock(delivery))?;
        }
        if acknowledged && facts.outbox_trimmed < seq {
            self.run(source, CommandBody::AcknowledgeOutbox { seq })?;
        }
        Ok(count)
    }

    /// Delivers and acknowledges everything.
    pub(crate) fn drain(&mut self) -> Checked {
        for source in self.ids() {
            while self.deliver(source, limits::DELIVERED_ROWS_MAX, true)? > 0 {}
        }
        Ok(())
    }
}
