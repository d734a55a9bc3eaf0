//! A portal: it registers holders who have no row, and hands out and replaces cards. It never changes or revives a row.

use quorate_proto::{
    command::CommandBody,
    portal::{PortalCall, PortalJob, PortalOutcome, PortalResult},
};
use rand::{RngExt as _, seq::IteratorRandom as _};

use super::{HOLDERS, World, imports::scheme_of};
use crate::{
    cluster::Who,
    excuse::Excuse,
    failure::{Check, Checked},
    model::{Class, Entitlement, RowChange},
    translate::{self, program_id},
};

#[derive(Clone, Copy, Debug)]
enum Job {
    Register(Entitlement),
    GetCard,
    /// With the serial of the lost card.
    ReplaceCard(u32),
}

impl World {
    pub(super) fn open_portal(&mut self) -> Checked {
        let program = self.any_program();
        let (classes, has_cards) = (self.scheme(program).classes, self.scheme(program).has_cards);
        if !self.begin_eighth() || classes == 0 {
            return Ok(());
        }
        let count = self.random.random_range(1..=classes + 1);
        let permitted = (1..=classes).sample(&mut self.random, count);
        for _ in 0..self.random.random_range(3..12) {
            let who = (program, self.random.random_range(0..HOLDERS));
            let serial = self.holder(who).card_serial_at(i64::MAX);
            let job = match self.random.random_range(0..4) {
                0 => Job::GetCard,
                1 if has_cards => Job::ReplaceCard(serial.saturating_sub(self.chance(0.2).into())),
                _ => Job::Register(Entitlement {
                    class: permitted[0],
                    first_day: None,
                    next: None,
                    ..self.any_entitlement(program)
                }),
            };
            // The portal often misses the answer, and asks again.
            for _ in 0..self.random.random_range(1..=2) {
                self.call_portal(who, &permitted, job)?;
                self.pause();
            }
        }
        Ok(())
    }

    fn call_portal(&mut self, who: Who, permitted: &[Class], job: Job) -> Checked {
        let (now_ms, today) = (self.now_ms(), self.today());
        let expected = self.portal_result(who, permitted, job);
        let serial = self.holder_mut(who).card_serial_at(i64::MAX);
        let command = CommandBody::PortalCall(PortalCall {
            citizen: self.cluster.key(who.1),
            program: program_id(who.0),
            portal: "portal".to_owned(),
            classes: permitted.iter().copied().map(translate::class).collect(),
            job: match job {
                Job::Register(row) => {
                    PortalJob::Register(translate::entitlement(row).into(), scheme_of(who.1))
                }
                Job::GetCard => PortalJob::GetCard,
                Job::ReplaceCard(lost_serial) => PortalJob::ReplaceCard {
                    lost_serial,
                    below_serial: serial + 1,
                },
            },
        });
        let outcome: PortalOutcome = self.cluster.decide(who, command.clone())?;
        self.note(|| format!("portal for {permitted:?}, {who:?} {job:?}: {outcome:?}"));
        self.expect(
            Check::Register,
            ("portal", who, job),
            outcome.result,
            expected,
        )?;

        match (outcome.result, job) {
            (PortalResult::Done, Job::Register(entitlement)) => {
                self.happen("registrations at a portal");
                let holder = self.holder_mut(who);
                let row = RowChange {
                    dated_ms: now_ms,
                    entitlement,
                };
                holder.rows.push((row, None));
                holder.imports.clear();
                (holder.rows_sent, holder.row_dated_ms) = (vec![row], now_ms);
                holder.has_known_scheme = true;
            }
            (PortalResult::Done, _) => {
                self.happen("cards replaced at a portal");
                self.holder_mut(who).blocks_ms.push(now_ms);
                self.note_block(who, command);
            }
            (PortalResult::Unchanged, _) => {}
            _ => return Ok(()),
        }
        let holder = self.holder(who);
        let given = holder.entitlement_at(i64::MAX).on(today);
        let card = (
            translate::class(given.class),
            given.members,
            holder.card_serial_at(i64::MAX),
        );
        let found = (outcome.class, outcome.members, outcome.card_serial);
        self.expect(Check::Register, ("the portal's card", who), found, Ok(card))
    }

    fn portal_result(
        &self,
        who: Who,
        permitted: &[Class],
        job: Job,
    ) -> Result<PortalResult, Excuse> {
        let holder = self.holder(who);
        let row = holder.entitlement_at(i64::MAX);
        if holder.holds.last().is_some_and(|(_, is_held)| *is_held) {
            return Ok(PortalResult::HelpDeskNeeded);
        }
        if holder.row_dated_ms == 0 {
            return Ok(match job {
                Job::Register(_) => PortalResult::Done,
                _ => PortalResult::NotRegistered,
            });
        }
        if self.may_be_forgotten(who) && !holder.was_cut {
            return Err(Excuse::LapsedRow);
        }
        let class = row.on(self.today()).class;
        Ok(match job {
            _ if !permitted.contains(&class) => PortalResult::HelpDeskNeeded,
            Job::Register(asked) if asked != row => PortalResult::OtherValues,
            Job::ReplaceCard(lost) if lost == holder.card_serial_at(i64::MAX) => PortalResult::Done,
            _ => PortalResult::Unchanged,
        })
    }
}
