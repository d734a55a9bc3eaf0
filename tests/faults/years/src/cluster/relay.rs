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
    /// Delivers the next rows of each outbox that a shard has, at most `rows_max` of one, and returns their number. Unless they are
    /// `acknowledged`, they are delivered again the next time.
    pub(crate) fn deliver(
        &mut self,
        shard: ShardId,
        rows_max: usize,
        acknowledged: bool,
    ) -> Checked<usize> {
        let sources: Vec<ShardId> = self.facts(shard)?.predecessors().chain([shard]).collect();
        let deliver = |source| self.deliver_outbox((shard, source), rows_max, acknowledged);
        sources.into_iter().map(deliver).sum()
    }

    /// `source`: the shard itself, or one that was merged into it.
    fn deliver_outbox(
        &mut self,
        (shard, source): (ShardId, ShardId),
        rows_max: usize,
        acknowledged: bool,
    ) -> Checked<usize> {
        let own = self.facts(shard)?;
        let facts = own.inherited_outbox(source).unwrap_or(&own);
        let rows = ledger::outbox_rows(
            &self.shards[&shard].rows,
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
            let command = if source == shard {
                CommandBody::AcknowledgeOutbox { seq }
            } else {
                CommandBody::AcknowledgeInherited { source, seq }
            };
            self.run(shard, command)?;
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
