//! What a gateway does: it finds a holder's record under the current pepper, and has it copied there first if it must.

use quorate_proto::{
    command::{CommandBody, CopyRecord, ReviewLargeSale, UnlistSlip},
    ids::{CitizenKey, PepperEpoch, RequestId, ShardId},
    outcome::{CommandErrorKind, CopyOutcome, Outcome},
    query::{Answer, Page, Query},
    set_aside::RecordName,
};
use rand::{RngExt as _, SeedableRng as _};

use super::Cluster;
use crate::{
    failure::{Checked, Failure},
    script::Random,
    translate::{self, program_id},
};

/// A program, and one of its holders. The holders with the same number in two programs are the same person.
pub(crate) type Who = (usize, usize);

impl Cluster {
    /// The holder's key under the current pepper.
    pub(crate) fn key(&self, holder: usize) -> CitizenKey {
        key(
            holder,
            self.view.peppers.map_or(PepperEpoch::FIRST, |it| it.epoch),
        )
    }

    /// That under the previous one, until it is retired.
    pub(crate) fn previous_key(&self, holder: usize) -> Option<CitizenKey> {
        let peppers = self.view.peppers.filter(|it| it.previous.is_some())?;
        Some(key(holder, peppers.oldest_epoch()))
    }

    /// The shard that decides about a holder.
    pub(crate) fn home(&self, holder: usize) -> ShardId {
        self.owner(self.key(holder).position())
    }

    pub(crate) fn write_about(&mut self, who: Who, command: CommandBody) -> Checked<Outcome> {
        let outcome = self.apply(self.home(who.1), command.clone())?;
        if !matches!(&outcome, Outcome::Error(error) if error.kind == CommandErrorKind::NotCopied) {
            return Ok(outcome);
        }
        self.copy(who, usize::MAX)?;
        self.apply(self.home(who.1), command)
    }

    /// The same for a command whose outcome must be of this kind.
    pub(crate) fn decide<T>(&mut self, who: Who, command: CommandBody) -> Checked<T>
    where
        T: TryFrom<Outcome, Error: std::fmt::Debug>,
    {
        let outcome = self.write_about(who, command)?;
        outcome.try_into().map_err(Failure::unexpected)
    }

    pub(crate) fn read_about(&mut self, who: Who, query: &Query) -> Checked<Answer> {
        let answer = self.answer(self.home(who.1), query)?;
        if !matches!(&answer, Answer::Error(error) if error.kind == CommandErrorKind::NotCopied) {
            return Ok(answer);
        }
        self.copy(who, usize::MAX)?;
        self.answer(self.home(who.1), query)
    }

    /// Copies so many pages of a holder's record from the previous pepper, or all that are left.
    pub(crate) fn copy(&mut self, (program, holder): Who, pages_max: usize) -> Checked {
        let Some(from) = self.previous_key(holder) else {
            return Ok(());
        };
        let (program, mut after) = (program_id(program), Vec::new());
        for _ in 0..pages_max {
            let query = Query::FrozenRecord {
                citizen: from,
                program,
                after: after.clone(),
            };
            let page = self.answer(self.owner(from.position()), &query)?;
            let copy = CopyRecord {
                citizen: self.key(holder),
                program,
                after,
                page: page.try_into().map_err(Failure::unexpected)?,
            };
            let copied = self.apply(self.home(holder), CommandBody::CopyRecord(copy))?;
            after = CopyOutcome::try_from(copied)
                .map_err(Failure::unexpected)?
                .next;
            if after.is_empty() {
                break;
            }
        }
        Ok(())
    }

    /// Decides a slip by the holder's ID.
    pub(crate) fn review_by_id(
        &mut self,
        who: Who,
        request_id: RequestId,
        confirmed: bool,
    ) -> Checked<Outcome> {
        let (program, previous) = (program_id(who.0), self.previous_key(who.1));
        let mut review = review(self.key(who.1), who, request_id, confirmed);
        if let Some(citizen) = previous.filter(|_| self.is_sixth()) {
            let record = RecordName::new(citizen, program);
            let kept = self.answer(
                self.owner(citizen.position()),
                &Query::KeptSlip { record, request_id },
            )?;
            review.original = Page::try_from(kept)
                .map_err(Failure::unexpected)?
                .rows
                .pop();
        }
        let outcome = self.write_about(who, CommandBody::ReviewLargeSale(review))?;
        if let Some(citizen) = previous.filter(|_| matches!(outcome, Outcome::Slip(_))) {
            let unlist = UnlistSlip {
                citizen,
                program,
                request_id,
            };
            self.run(
                self.owner(citizen.position()),
                CommandBody::UnlistSlip(unlist),
            )?;
        }
        Ok(outcome)
    }

    /// Decides a slip by the key under which it is listed.
    pub(crate) fn review_listed(
        &mut self,
        citizen: CitizenKey,
        who: Who,
        id: RequestId,
        confirmed: bool,
    ) -> Checked<Outcome> {
        let review = CommandBody::ReviewListedSlip(review(citizen, who, id, confirmed));
        self.apply(self.owner(citizen.position()), review)
    }
}

fn review(
    citizen: CitizenKey,
    (program, _): Who,
    request_id: RequestId,
    confirmed: bool,
) -> ReviewLargeSale {
    ReviewLargeSale {
        request_id,
        citizen,
        program: program_id(program),
        confirmed,
        by: translate::correction(),
        claims: translate::CLAIMS,
        original: None,
    }
}

fn key(holder: usize, epoch: PepperEpoch) -> CitizenKey {
    let mut random = Random::seed_from_u64(holder as u64 | u64::from(epoch.get()) << 32);
    CitizenKey::new(random.random()).in_epoch(epoch)
}
