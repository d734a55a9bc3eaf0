//! A shard loses up to two days of writes, and is repaired. Most terminals then send again what they have sold.

use std::collections::BTreeMap;

use quorate_core::{
    distrust::{Distrust, Reapplied},
    ledger,
};
use quorate_proto::{
    audit::pseudonym,
    command::CommandBody,
    ids::{ClusterVersion, ShardId},
    register::BlockCards,
};

use super::{SITES, World, probation::Probations};
use crate::{
    cluster::{Rows, Who, failed, write},
    excuse::Excuse,
    failure::{Check, Checked},
    model::{DAY_MS, Holder, Request, Sale, Slip},
    translate,
};

/// The writes that a repair is going to lose.
#[derive(Debug)]
pub(super) struct Loss {
    /// The shard, and those that were split off it since.
    pub(super) shards: Vec<ShardId>,
    /// Its state when the loss began.
    copy: Rows,
    began_ms: i64,
    /// How many programs had begun by then.
    program_count: usize,
    /// The cluster version then.
    version: ClusterVersion,
    /// If they do, they delete outbox rows that the shard's sites will miss.
    pub(super) relays_run: bool,
    /// The holders who will lose something, as they were before.
    pub(super) holders: BTreeMap<Who, Holder>,
    pub(super) changed_programs: Vec<usize>,
    /// The blocks of cards among the lost writes, each with the command of an operator or a portal that made it.
    pub(super) blocks: Vec<(Who, BlockCards, CommandBody)>,
    /// Records that have left the shard with sales that the shard will forget: the program, and the holder before and after those.
    entangled: Vec<(usize, [Holder; 2])>,
    /// A slip under the previous pepper was kept or decided, and is in two shards. The model cannot lose half of that.
    pub(super) has_old_slip: bool,
}

impl Loss {
    pub(super) const fn is_over_by(&self, at_ms: i64) -> bool {
        at_ms - self.began_ms > 2 * DAY_MS
    }

    /// Notes that a command about a holder goes to the shard `home`.
    pub(super) fn note_command(&mut self, who: Who, holder: &Holder, home: ShardId) {
        if self.shards.contains(&home) {
            self.holders.entry(who).or_insert_with(|| holder.clone());
        } else if let Some(before) = self.holders.remove(&who) {
            // After a new pepper, the record is copied to a shard that loses nothing.
            self.has_old_slip |= holder.awaited != before.awaited;
            self.entangled.push((who.0, [before, holder.clone()]));
        }
    }
}

impl World {
    pub(super) fn lose_or_repair(&mut self) -> Checked {
        if self.loss.is_some() {
            return self.repair();
        }
        self.deliver_and_compare()?;
        let shard = self.any_shard();
        self.note(|| format!("shard {shard} will lose what follows"));
        self.loss = Some(Loss {
            shards: vec![shard],
            copy: self.cluster.shards[&shard].rows.clone(),
            began_ms: self.now_ms(),
            program_count: self.model.programs.len(),
            version: self.cluster.view.cluster_version,
            relays_run: self.chance(0.5),
            holders: BTreeMap::new(),
            changed_programs: Vec::new(),
            blocks: Vec::new(),
            entangled: Vec::new(),
            has_old_slip: false,
        });
        // By chance alone, hardly a block would be among the lost writes.
        for who in self.everybody() {
            if self.cluster.is_sixth() && self.scheme(who.0).has_cards && self.chance(0.15) {
                self.block_card(who)?;
            }
        }
        Ok(())
    }

    pub(super) fn repair(&mut self) -> Checked {
        let Some(mut loss) = self
            .loss
            .take()
            .filter(|it| !it.has_old_slip && it.version == self.cluster.view.cluster_version)
        else {
            self.happen("repairs left out");
            return Ok(());
        };
        self.happen("repairs");
        self.imports
            .values_mut()
            .flatten()
            .for_each(|it| it.may_be_lost = true);
        // The sites have counted what is lost.
        self.deliver_and_compare()?;
        let (in_place, now_ms) = (self.chance(0.5), self.now_ms());
        // A replica that has fallen behind knows nothing of later blocks, but an archive does.
        if !in_place {
            // A refusal names the holder and no program, so the blocks of each program are applied on their own.
            for program in 0..self.model.programs.len() {
                self.block_again(&mut loss, program)?;
            }
        }
        self.cluster
            .repair(&loss.shards, (loss.shards[0], &loss.copy), in_place)?;
        self.statements
            .note_loss(self.model.zone.day(loss.began_ms));
        self.resume_feed_after_repair()?;
        self.probations.restart(if in_place {
            Probations::OF_STALE_REPLICA
        } else {
            Probations::OF_NEW_SHARDS
        });
        for program in &loss.changed_programs {
            self.model.programs[*program]
                .unknown_spans
                .push(loss.began_ms..now_ms);
        }
        if !loss.entangled.is_empty() {
            self.counts_known_from_ms = now_ms;
        }
        let mut lost = Vec::new();
        for (who, before) in loss.holders {
            let holder = &mut self.model.programs[who.0].holders[who.1];
            lost.push((who, std::mem::replace(holder, before)));
        }
        let is_lost = |site: &usize| {
            loss.shards
                .contains(&self.cluster.owner(translate::site_key(*site).position()))
        };
        let lost_sites: Vec<usize> = (0..SITES).filter(is_lost).collect();
        for (who, holder) in lost {
            self.send_again(who, &holder, &lost_sites)?;
        }
        self.cluster.drain()?;

        let sites: Vec<usize> = (0..SITES)
            .filter(|it| {
                self.is_early()
                    || ((loss.relays_run || !loss.entangled.is_empty()) && lost_sites.contains(it))
            })
            .collect();
        self.doubt_lists(&sites, loss.began_ms);
        for (program, [before, after]) in &loss.entangled {
            self.uncount(*program, after, &lost_sites, 1);
            self.uncount(*program, before, &lost_sites, -1);
        }
        self.accept_differences()?;
        if !self.expects_seventh() {
            self.forgive_earlier_version(&sites)?;
        }
        self.reread_columns()?;
        self.expect_marks(&lost_sites, loss.began_ms)
    }

    /// The copy of a record does not count its sales. So those whose originals are lost together with their sites count nowhere.
    fn uncount(&mut self, program: usize, holder: &Holder, sites: &[usize], sign: i64) {
        let products = self.scheme(program).products.clone();
        for sale in holder
            .sales
            .iter()
            .filter(|it| sites.contains(&it.request.site))
        {
            for line in sale.counted_lines() {
                let product = &products[line.product];
                *self
                    .model
                    .uncounted
                    .entry((sale.request.site, product.name))
                    .or_default() += sign * product.thousandths(line.steps);
            }
        }
    }

    /// Whether the holder's record lacks this sale, or its settlement or void.
    pub(super) fn has_lost_goods_of(&self, who: Who, sale: &Sale) -> bool {
        let kept = self
            .holder(who)
            .sale(sale.number)
            .map(|it| &self.holder(who).sales[it]);
        kept.is_none_or(|it| (&it.settled, it.voided) != (&sale.settled, sale.voided))
    }

    /// Applies a program's lost blocks to the older copy, at its time. Only a pepper or a program that the copy lacks may
    /// prevent one.
    fn block_again(&mut self, loss: &mut Loss, program: usize) -> Checked {
        let blocks = loss.blocks.iter().filter(|(who, ..)| who.0 == program);
        let (mut distrust, mut done) = (Distrust::default(), Reapplied::default());
        for (.., command) in blocks.clone() {
            distrust.note_command(command, self.now_ms());
        }
        let facts = ledger::facts(&loss.copy, loss.shards[0]).map_err(failed)?;
        let writes = distrust.apply(&loss.copy, loss.shards[0], &mut done);
        write(&mut loss.copy, writes.map_err(failed)?);
        for (who, block, _) in blocks {
            let is_refused = done.blocks_refused.contains(&pseudonym(&block.citizen));
            let may_be_refused =
                self.cluster.previous_key(who.1).is_some() || who.0 >= loss.program_count;
            let what = ("a lost block is refused", who);
            self.expect(
                Check::Register,
                what,
                is_refused,
                (!may_be_refused).then_some(false).ok_or(Excuse::LostBlock),
            )?;
            if let Some(before) = loss.holders.get_mut(who).filter(|_| !is_refused) {
                before
                    .blocks_ms
                    .resize(block.below_serial as usize, facts.clock_ms);
                self.happen("blocks applied again");
            }
        }
        Ok(())
    }

    /// `lost`: the holder as the terminals know them. The `lost_sites` have forgotten the same.
    fn send_again(&mut self, who: Who, lost: &Holder, lost_sites: &[usize]) -> Checked {
        let is_removed = self.model.programs[who.0].is_removed;
        for sale in &lost.sales {
            let index = self.holder(who).sale(sale.number);
            let kept = index.map(|it| &self.holder(who).sales[it]);
            if kept == Some(sale) {
                continue;
            }
            // A lost settlement of the granted quantity has booked no goods, so the site still takes a slip that is confirmed instead.
            let has_booked = kept.is_none_or(|it| !it.counted_lines().eq(sale.counted_lines()));
            let has_moved = self.has_lost_goods_of(who, sale);
            // A site remembers for 35 days that it has counted a slip, so a lost confirmation is given again at once.
            let is_awaited = self.awaited(who).any(|it| it.number == sale.number);
            if has_moved && !is_removed && (is_awaited || self.chance(0.85)) {
                self.send_sale_again(who, sale)?;
            }
            let (now_ms, site_knows) = (self.now_ms(), !lost_sites.contains(&sale.request.site));
            let holder = &mut self.model.programs[who.0].holders[who.1];
            let Some(index) = holder.sale(sale.number) else {
                self.orphans.insert(sale.number, now_ms);
                if !site_knows {
                    self.model.handed_over.remove(&sale.number);
                }
                continue;
            };
            let again = &mut holder.sales[index];
            again.is_disputed |= !again.counted_lines().eq(sale.counted_lines());
            again.flag.may_differ_at_site = true;
            let at_site = if site_knows && (has_booked || !is_awaited) {
                sale.clone()
            } else {
                again.clone()
            };
            self.model.hand_over(who.0, &at_site);
        }
        Ok(())
    }

    /// As the slip of what was granted or of what was handed over, and then its settlement and its void.
    pub(super) fn send_sale_again(&mut self, who: Who, sale: &Sale) -> Checked {
        self.pause();
        let is_raised = sale
            .kept_lines()
            .next()
            .is_some_and(|it| it.steps > sale.granted[0].steps);
        let index = self.holder(who).sale(sale.number);
        let is_unsettled = index.is_none_or(|it| self.holder(who).sales[it].is_open());
        let is_awaited = self
            .holder(who)
            .awaited
            .iter()
            .any(|it| it.number == sale.number);
        if (index.is_none() || (is_raised && is_unsettled)) && !is_awaited {
            let as_handed_over =
                is_raised || (sale.kept_lines().all(|it| it.steps > 0) && self.chance(0.5));
            let slip = Slip {
                number: sale.number,
                request: Request {
                    lines: if as_handed_over {
                        sale.kept_lines().collect()
                    } else {
                        sale.granted.clone()
                    },
                    or_less: false,
                    ..sale.request.clone()
                },
                sold_ms: sale.sold_ms.min(self.now_ms()),
                uploaded_ms: self.now_ms(),
            };
            self.upload(who, slip, self.now_ms() - sale.sold_ms > 30 * DAY_MS)?;
        }
        if self.awaited(who).any(|it| it.number == sale.number) {
            self.pause();
            self.review(who, sale.number, true)?;
        }
        let Some(index) = self.holder(who).sale(sale.number) else {
            return Ok(());
        };
        let again = &self.holder(who).sales[index];
        if let Some(quantities) = sale
            .settled
            .clone()
            .filter(|_| !is_raised && !again.kept_lines().eq(sale.kept_lines()))
        {
            self.pause();
            self.settle(who, index, quantities, None)?;
        }
        if sale.voided.is_some() {
            self.pause();
            self.void(who, index, None)?;
        }
        Ok(())
    }
}
