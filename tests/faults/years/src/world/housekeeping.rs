//! What must change no answer: time and sweeps, deliveries, peppers, splits, merges, restores, rebuilds and upgrades. Updates of the time
//! zone change only the days of later sales.

use quorate_core::{codec, keys, ledger::CitizenRecord};
use quorate_proto::{
    cluster::{SettingChange, SystemCommand},
    command::{CommandBody, RecordSlip},
    ids::ClusterVersion,
    outcome::CommandErrorKind,
    pepper::PepperName,
    query::{Answer, Query},
    set_aside::RecordName,
};
use rand::{RngExt as _, seq::IndexedRandom as _};

use super::{SITES, START_MS, World};
use crate::{
    cluster::failed,
    failure::{Check, Checked},
    model::{DAY_MS, HOUR_MS, Slip, Zone},
    script::Random,
    translate::{self, program_id},
};

const SHARDS_MAX: usize = 6;

impl World {
    pub(super) fn wait(&mut self) -> Checked {
        let days = match self.random.random_range(0..100) {
            0..65 => 1,
            65..93 => self.random.random_range(2..=4),
            _ => self.random.random_range(5..=10),
        };
        let hour = if self.chance(0.3) {
            23
        } else {
            self.random.random_range(0..23)
        };
        let day_ms = self.model.zone.start_ms(self.today() + days);
        let until_ms = day_ms + hour * HOUR_MS + self.random.random_range(0..HOUR_MS);
        if self.loss.as_ref().is_some_and(|it| it.is_over_by(until_ms)) {
            self.repair()?;
        }
        // A relay may be down for up to three days.
        if (days > 1 || self.model.zone.day(until_ms) % 3 == 0) && self.relays_run() {
            self.deliver_and_compare()?;
        }
        let steps_max = if self.chance(0.2) { 1 } else { usize::MAX };
        self.advance_to(until_ms, steps_max)
    }

    /// Lets time pass, and the shards take so many steps of their sweeps.
    pub(super) fn advance_to(&mut self, at_ms: i64, steps_max: usize) -> Checked {
        let (at_ms, is_early) = (at_ms.max(self.now_ms()), self.is_early());
        self.cluster.now_ms = at_ms;
        // The requests of the next hours may erase too.
        self.model
            .programs
            .iter_mut()
            .for_each(|it| it.grow_older(at_ms + DAY_MS, is_early));
        self.erasing(|world| world.cluster.sweep(steps_max))?;
        if steps_max > 0 {
            self.probations.note_sweep(at_ms);
        }
        self.pay()
    }

    pub(super) fn deliver(&mut self) -> Checked {
        if !self.relays_run() {
            return Ok(());
        }
        let source = self.any_shard();
        let (rows_max, acknowledged) = (self.random.random_range(1..200), self.chance(0.8));
        self.cluster
            .deliver(source, rows_max, acknowledged)
            .map(drop)
    }

    fn relays_run(&self) -> bool {
        self.loss.as_ref().is_none_or(|it| it.relays_run)
    }

    /// Moves a change of summer time, or adds two. The update may arrive up to a month after they have happened.
    pub(super) fn update_zone(&mut self) -> Checked {
        let (now_ms, mut zone) = (self.now_ms(), self.model.zone.clone());
        let near = now_ms - 30 * DAY_MS..now_ms + 30 * DAY_MS;
        let mut any_change_ms = || {
            change_ms(
                &zone,
                self.random.random_range(near.clone()) / DAY_MS + 1,
                &mut self.random,
            )
        };
        let mut added = [any_change_ms(), any_change_ms() + 60 * DAY_MS];
        let mut changes_ms = zone.changes_ms.clone();
        if let Some(moved) = changes_ms.iter().position(|it| near.contains(it)) {
            added[1] = changes_ms.remove(moved);
            changes_ms.push(added[0]);
        } else {
            changes_ms.extend(added);
        }
        changes_ms.sort_unstable();
        if changes_ms
            .windows(2)
            .any(|pair| pair[1] - pair[0] < 2 * DAY_MS)
        {
            return Ok(());
        }
        zone.changes_ms = changes_ms;
        self.happen("updates of the time zone");
        // An earlier cluster version places its sales by the rules of the moment.
        let holders = self.model.holders_mut();
        let saved = self.loss.iter_mut().flat_map(|it| it.holders.values_mut());
        for sale in holders
            .chain(saved)
            .flat_map(|it| &mut it.sales)
            .filter(|it| it.is_early)
        {
            sale.is_in_doubt |= zone.day(sale.sold_ms) != sale.day;
        }
        self.model.zone = zone;
        self.zone_release += 1;
        self.send_zone_rules()
    }

    /// Gives every program the rules of the time zone, and every shard the programs.
    pub(super) fn send_zone_rules(&mut self) -> Checked {
        self.cluster
            .command_system(&SystemCommand::UpdateZoneRules {
                time_zone: translate::TIME_ZONE.to_owned(),
                rules: translate::zone_rules(&self.model.zone, self.zone_release),
            })?;
        self.cluster.catch_up()
    }

    pub(super) fn pepper(&mut self) -> Checked {
        let peppers = self.cluster.view.peppers.expect("the first one was named");
        let Some(previous) = peppers.previous else {
            self.happen("new peppers");
            let name = PepperName(peppers.current.0 + 1);
            self.cluster.change_setting(SettingChange::ReplacePepper {
                name,
                proposed_at_ms: 0,
            })?;
            self.cluster.catch_up()?;
            // A gateway may stop in the middle of a copy.
            let who = self.any_holder();
            return self.cluster.copy(who, self.loss.is_none().into());
        };
        // A repair of the old records needs the pepper.
        if self.loss.is_some() {
            self.repair()?;
        }
        // Operators import the register again first, which copies these records.
        for who in self.everybody() {
            if self.holder(who).may_have_row() {
                self.holder_mut(who);
                self.cluster.copy(who, usize::MAX)?;
            }
        }
        let abandon_sales = self.chance(0.3);
        let retire = SettingChange::RetireCountedPepper {
            name: previous.name,
            abandon_sales,
            proposed_at_ms: 0,
        };
        if !self.cluster.change_setting(retire)? {
            return Ok(());
        }
        self.happen(if abandon_sales {
            "peppers abandoned"
        } else {
            "peppers retired"
        });
        if abandon_sales || self.is_early() {
            self.abandoned_before_ms = previous.replaced_at_ms;
            let holders = self.model.holders_mut();
            for holder in holders.filter(|it| it.last_named_ms < previous.replaced_at_ms) {
                holder
                    .sales
                    .iter_mut()
                    .for_each(|sale| sale.is_in_doubt = true);
                (holder.grants.iter_mut()).for_each(|grant| grant.is_in_doubt = true);
            }
        }
        self.cluster.catch_up()
    }

    pub(super) fn split(&mut self) -> Checked {
        let ids = self.cluster.ids();
        if let Some(old) = ids
            .choose(&mut self.random)
            .filter(|_| ids.len() < SHARDS_MAX)
        {
            self.happen("splits");
            let new = self.cluster.split(*old)?;
            if let Some(loss) = self.loss.as_mut().filter(|it| it.shards.contains(old)) {
                loss.shards.push(new);
            }
        }
        Ok(())
    }

    /// Leaves out a shard that is losing writes, because the model cannot lose half of one. The simulation repairs shards during a merge.
    pub(super) fn merge(&mut self) -> Checked {
        let mut pairs = self.cluster.neighbours();
        let losing = self.loss.as_ref().map_or(&[][..], |it| &it.shards);
        pairs.retain(|pair| pair.iter().all(|shard| !losing.contains(shard)));
        let can_merge = self.cluster.view.cluster_version >= ClusterVersion::EIGHTH;
        if let Some(&parts) = pairs.choose(&mut self.random).filter(|_| can_merge) {
            self.happen("merges");
            // Some rows have then reached the sites of one part only, and will be delivered again.
            for shard in self.cluster.ids() {
                let rows_max = self.random.random_range(0..8);
                self.cluster.deliver(shard, rows_max, false)?;
            }
            self.cluster.merge(parts)?;
        }
        Ok(())
    }

    /// Marks a record as set aside, as a contradiction would, and has an operator rebuild it.
    pub(super) fn rebuild(&mut self) -> Checked {
        let who = self.any_holder();
        let citizen = self
            .cluster
            .previous_key(who.1)
            .filter(|_| self.chance(0.3))
            .unwrap_or(self.cluster.key(who.1));
        let (name, owner) = (
            RecordName::new(citizen, program_id(who.0)),
            self.cluster.owner(citizen.position()),
        );
        let (is_sixth, now_ms) = (self.cluster.is_sixth(), self.now_ms());
        let rows = &mut self
            .cluster
            .shards
            .get_mut(&owner)
            .expect("it owns the key")
            .rows;
        let Some(stored) = rows
            .get_mut(&keys::citizen(&citizen, &name.program))
            .filter(|_| is_sixth)
        else {
            return Ok(());
        };
        let mut record: CitizenRecord = codec::decode(stored).map_err(failed)?;
        // A record that is half copied is read by no decision, which could find a contradiction.
        if record.copying_after.is_some() {
            return Ok(());
        }
        record.set_aside_ms = Some(now_ms);
        *stored = codec::encode(&record);
        self.happen("rebuilds");
        if citizen == self.cluster.key(who.1) {
            let request = self.any_request(who);
            let answer = self
                .cluster
                .answer(owner, &Query::Check(self.sale_request(who, &request)))?;
            let is_refused =
                matches!(answer, Answer::Error(error) if error.kind == CommandErrorKind::SetAside);
            self.ensure(
                Check::Verdict,
                ("a record that is set aside is refused", who),
                is_refused,
            )?;
        }
        self.cluster.run(owner, CommandBody::RebuildRecord(name))
    }

    pub(super) fn upgrade(&mut self) -> Checked {
        if self.expects_seventh() || self.options.fifth {
            return Ok(());
        }
        self.happen("upgrades");
        let was_early = self.is_early();
        self.compare_statements()?;
        self.cluster.upgrade()?;
        if was_early {
            self.leave_fifth()?;
        } else {
            self.compare_statements()?;
            self.cluster.drain()?;
        }
        self.hire_accountant()
    }

    /// Goes on from what the faults of cluster version 5 have left.
    fn leave_fifth(&mut self) -> Checked {
        let now_ms = self.now_ms();
        let listed = self.cluster.gather::<RecordSlip>(Query::AwaitedSlips)?;
        for program in &mut self.model.programs {
            for holder in &mut program.holders {
                // The slip of a pump vanished when its grant expired.
                let is_lost = |slip: &mut Slip| {
                    listed
                        .iter()
                        .all(|it| it.request_id != translate::request_id(slip.number))
                };
                holder.decided.extend(
                    holder
                        .awaited
                        .extract_if(.., is_lost)
                        .map(|it| (it.number, now_ms)),
                );
            }
            // Histories begin now.
            program.unknown_spans = vec![0..now_ms; 1];
            let erasable_ms = program.erasable_before_ms;
            for sale in program.holders.iter_mut().flat_map(|it| &mut it.sales) {
                // The sums of erased plain sales name no product.
                sale.is_in_doubt |= sale.recorded_ms < erasable_ms && sale.granted[0].product > 0;
                sale.flag.is_in_doubt |=
                    sale.is_paper || sale.request.has_exception || sale.settled.is_some();
            }
        }
        self.counts_known_from_ms = now_ms;
        // Its repairs and restores may have left the stock wrong.
        self.cluster.drain()?;
        let sites = Vec::from_iter(0..SITES);
        self.doubt_lists(&sites, now_ms);
        self.accept_differences()?;
        self.forgive_earlier_version(&sites)
    }
}

/// A zone with summer time from about March to about October, in most seeds.
pub(super) fn first_zone(random: &mut Random) -> Zone {
    let mut zone = Zone {
        offset_ms: [9 * 4, 2 * 4, -5 * 4, 23][random.random_range(0..4)] * HOUR_MS / 4,
        changes_ms: Vec::new(),
    };
    let years = if random.random_bool(0.8) { 0..10 } else { 0..0 };
    for day in years.flat_map(|year| [85, 300].map(|day| START_MS / DAY_MS + 365 * year + day)) {
        zone.changes_ms.push(change_ms(&zone, day, random));
    }
    zone
}

/// Clocks change at night, and in some countries so that midnight is skipped or comes twice.
fn change_ms(zone: &Zone, day: i64, random: &mut Random) -> i64 {
    day * DAY_MS - zone.offset_ms + [-1, 0, 2][random.random_range(0..3)] * HOUR_MS
}
