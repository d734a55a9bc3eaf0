//! Sales on paper, and the decisions of operators about them.

use quorate_proto::{
    command::{CommandBody, RecordSlip},
    ids::DeviceId,
    outcome::{CommandErrorKind, Outcome, SlipOutcome, SlipResult},
    query::Query,
    sale::SlipRejection,
};
use rand::{RngExt as _, seq::IteratorRandom as _};

use super::World;
use crate::{
    cluster::Who,
    excuse::Excuse,
    failure::{Check, Checked, Failure},
    model::{DAY_MS, Denial, HOUR_MS, Line, RETENTION_MS, Request, Slip},
    translate::{self, request_id},
};

impl World {
    pub(super) fn upload_any(&mut self) -> Checked {
        let (who, now_ms) = (self.any_holder(), self.now_ms());
        let mut slip = Slip {
            number: self.new_request(),
            request: Request {
                or_less: false,
                ..self.any_request(who)
            },
            sold_ms: now_ms - self.any_delay_ms(),
            uploaded_ms: now_ms,
        };
        match self.random.random_range(0..20) {
            0 => slip.request.lines[0].steps *= 12,
            1 => return self.upload_again(),
            2 | 3 => {
                let midnight_ms = self.model.zone.start_ms(self.model.zone.day(slip.sold_ms));
                slip.sold_ms =
                    now_ms.min(midnight_ms + self.random.random_range(-HOUR_MS..HOUR_MS));
            }
            // It was denied online, and sold all the same.
            4 => {
                let holder = self.holder(who);
                // A slip that was not sent again after a repair stays lost.
                let is_unused = |number| {
                    holder.sale(number).is_none()
                        && !holder.has_kept_slip(number)
                        && !self.orphans.contains_key(&number)
                };
                let denial = holder
                    .denials
                    .last()
                    .filter(|it| now_ms - it.at_ms < 30 * DAY_MS && is_unused(it.number));
                if let Some(denial) = denial.filter(|it| !it.request.or_less) {
                    (slip.number, slip.request, slip.sold_ms) = (
                        denial.number,
                        denial.request.clone(),
                        denial.at_ms.min(now_ms),
                    );
                }
            }
            _ => {}
        }
        let is_accepted_late = now_ms - slip.sold_ms >= RETENTION_MS && self.chance(0.7);
        self.upload(who, slip, is_accepted_late)
    }

    /// A pump has lost its connection after the grant, and writes down what it has handed over.
    pub(super) fn settle_by_any_slip(&mut self, who: Who, index: usize) -> Checked {
        let sale = self.holder(who).sales[index].clone();
        if self.holder(who).has_kept_slip(sale.number) {
            return Ok(());
        }
        let most = sale.granted[0].steps * [1, 1, 2, 20][self.random.random_range(0..4)];
        let line = Line {
            steps: self.random.random_range(1..=most),
            ..sale.granted[0]
        };
        let slip = Slip {
            number: sale.number,
            request: Request {
                lines: vec![line],
                or_less: false,
                ..sale.request
            },
            sold_ms: sale.sold_ms.min(self.now_ms()),
            uploaded_ms: self.now_ms(),
        };
        self.upload(who, slip, false)
    }

    /// Uploads a slip whose request id is new, or that of a denial or of an open grant.
    pub(super) fn upload(&mut self, who: Who, slip: Slip, is_accepted_late: bool) -> Checked {
        let outcome = self.send_slip(who, &slip, is_accepted_late)?;
        let is_late = self.now_ms() - slip.sold_ms >= RETENTION_MS;
        let is_too_large = self
            .model
            .judge(who, self.now_ms())
            .is_too_large(&slip.request, slip.sold_ms);
        let expected = match (is_late, is_accepted_late) {
            (true, false) => Ok(SlipResult::Rejected(SlipRejection::TooOld)),
            // It waits if the ledger cannot tell that it is no duplicate.
            (_, true) => Err(Excuse::OldSlip),
            _ if !self.model.programs[who.0].knows(slip.sold_ms) => Err(Excuse::OldSlip),
            _ if is_too_large => Ok(SlipResult::AwaitsConfirmation),
            _ => Ok(SlipResult::Accepted),
        };
        let found = if is_recorded(&outcome) {
            SlipResult::Accepted
        } else {
            outcome.result
        };
        self.expect(Check::Correction, ("slip", slip.number), found, expected)?;
        if is_recorded(&outcome) {
            self.record(who, &slip, &outcome)?;
        } else if outcome.result == SlipResult::AwaitsConfirmation {
            self.holder_mut(who).awaited.push(slip);
        }
        Ok(())
    }

    pub(super) fn review_any(&mut self) -> Checked {
        let everybody = self.everybody();
        let awaited = everybody
            .into_iter()
            .flat_map(|who| self.awaited(who).map(move |it| (who, it.number)));
        let Some((who, number)) = awaited
            .collect::<Vec<_>>()
            .into_iter()
            .choose(&mut self.random)
        else {
            return Ok(());
        };
        let confirmed = self.chance(0.75);
        self.review(who, number, confirmed)
    }

    /// The holder's slips that certainly await a decision. That of a grant need not, once the grant is settled or undone.
    pub(super) fn awaited(&self, who: Who) -> impl Iterator<Item = &Slip> {
        let holder = self.holder(who);
        let is_open =
            |index: usize| holder.sales[index].is_open() && !holder.sales[index].is_disputed;
        holder
            .awaited
            .iter()
            .filter(move |it| holder.sale(it.number).is_none_or(is_open))
    }

    /// An operator names the slip by the holder's ID or by its site, and takes the other way if the first is refused.
    pub(super) fn review(&mut self, who: Who, number: u64, confirmed: bool) -> Checked {
        let id = request_id(number);
        let listed = self.cluster.gather::<RecordSlip>(Query::AwaitedSlips)?;
        let listed = listed
            .iter()
            .find(|it| it.request_id == id)
            .map(|it| it.sale.citizen);
        self.ensure(Check::Awaited, ("it is listed", number), listed.is_some())?;
        let mut ways = [true, false];
        ways.rotate_left(usize::from(self.chance(0.5)));
        let mut decided = None;
        for by_id in ways {
            let outcome = match listed {
                Some(citizen) if !by_id => {
                    self.cluster.review_listed(citizen, who, id, confirmed)?
                }
                _ => {
                    self.holder_mut(who);
                    self.cluster.review_by_id(who, id, confirmed)?
                }
            };
            match outcome {
                Outcome::Error(error) if error.kind == CommandErrorKind::UnknownSlip => {}
                outcome => {
                    let is_booked =
                        !by_id && listed.is_some_and(|it| it != self.cluster.key(who.1));
                    decided = Some((
                        SlipOutcome::try_from(outcome).map_err(Failure::unexpected)?,
                        is_booked,
                    ));
                    break;
                }
            }
        }
        self.note(|| format!("review {number} {who:?}, confirmed {confirmed}: {decided:?}"));
        let found = decided.as_ref().map(|(outcome, _)| is_recorded(outcome));
        self.expect(
            Check::Awaited,
            ("it is recorded", number),
            found,
            Ok(Some(confirmed)),
        )?;

        let is_booked = decided.as_ref().is_some_and(|(_, is_booked)| *is_booked);
        if let Some(loss) = &mut self.loss {
            loss.has_old_slip |= listed.is_some_and(|it| it != self.cluster.key(who.1));
        }
        let now_ms = self.now_ms();
        // A slip that is booked changes no record.
        let holder = if is_booked {
            &mut self.model.programs[who.0].holders[who.1]
        } else {
            self.holder_mut(who)
        };
        let slip = holder
            .awaited
            .extract_if(.., |it| it.number == number)
            .next()
            .expect("it was awaited");
        holder.decided.push((number, now_ms));
        match decided.filter(|(outcome, _)| is_recorded(outcome)) {
            Some(_) if is_booked => self.book(who, &slip),
            Some((outcome, _)) => self.record(who, &slip, &outcome)?,
            None => {}
        }
        Ok(())
    }

    /// Adds a slip that the ledger has recorded to the model, and compares its flags.
    fn record(&mut self, who: Who, slip: &Slip, outcome: &SlipOutcome) -> Checked {
        if let Some(index) = self.holder(who).sale(slip.number) {
            let steps = slip.request.lines[0].steps;
            self.note_settlement(who, index, vec![steps]);
            let sale = &self.holder(who).sales[index];
            let expected = if steps > sale.granted[0].steps {
                (!sale.flag.is_in_doubt)
                    .then_some(sale.flag.over_by)
                    .ok_or(Excuse::UnknownFlag)
            } else {
                // The slip has taken nothing that was not granted.
                Ok(0)
            };
            return self.expect(
                Check::Flag,
                ("excess of the raised sale", slip.number),
                outcome.over_by,
                expected,
            );
        }
        let mut sale = self.new_sale(slip.number, slip.request.clone(), slip.sold_ms);
        sale.is_paper = true;
        sale.flag.irregularity = self
            .model
            .judge(who, self.now_ms())
            .irregularity(&slip.request, slip.sold_ms);
        if sale.flag.irregularity == Some(Denial::NotOwnSite) {
            self.happen("slips from other sites");
        }
        self.holder_mut(who)
            .denials
            .retain(|it| it.number != slip.number);
        let index = self.add_sale(who, sale);
        let flag = &self.holder(who).sales[index].flag;
        let irregularity = outcome
            .irregularity
            .and_then(|it| translate::denial(it, outcome.irregularity_detail));
        let expected = (!flag.is_in_doubt)
            .then_some((flag.over_by, flag.irregularity))
            .ok_or(Excuse::UnknownFlag);
        self.expect(
            Check::Flag,
            ("excess and irregularity", slip.number),
            (outcome.over_by, irregularity),
            expected,
        )
    }

    /// Adds a slip that was confirmed without its holder's record. The model counts it like any other.
    fn book(&mut self, who: Who, slip: &Slip) {
        self.happen("slips confirmed without a record");
        let mut sale = self.new_sale(slip.number, slip.request.clone(), slip.sold_ms);
        // A window that is lengthened later does not find it, nor does one that is lengthened once its pepper may be retired.
        let window_ms = self.scheme(who.0).longest_window_ms();
        sale.is_in_doubt = self.is_early()
            || slip.sold_ms + window_ms < self.now_ms()
            || slip.uploaded_ms < self.model.programs[who.0].erasable_before_ms
            || slip.uploaded_ms < self.abandoned_before_ms;
        (sale.is_paper, sale.is_booked, sale.flag.is_in_doubt) = (true, true, true);
        let holder = &mut self.model.programs[who.0].holders[who.1];
        let index = holder.sale(slip.number).unwrap_or_else(|| {
            holder.sales.push(sale.clone());
            holder.sales.len() - 1
        });
        let booked = &mut holder.sales[index];
        if !booked.is_paper {
            booked.settled = Some(vec![slip.request.lines[0].steps]);
            (booked.changed_ms, booked.flag.is_in_doubt) = (sale.changed_ms, true);
            booked.is_in_doubt |= sale.is_in_doubt;
            booked.is_disputed = true;
        }
        self.hand_over(who, index);
    }

    /// A terminal has not heard the answer.
    fn upload_again(&mut self) -> Checked {
        let since_ms = self.now_ms() - RETENTION_MS + DAY_MS;
        let Some((who, index)) = self.any_sale(|sale| sale.is_paper && sale.sold_ms > since_ms)
        else {
            return Ok(());
        };
        let sale = self.holder(who).sales[index].clone();
        let slip = Slip {
            number: sale.number,
            request: sale.request,
            sold_ms: sale.sold_ms,
            uploaded_ms: self.now_ms(),
        };
        let outcome = self.send_slip(who, &slip, false)?;
        self.expect(
            Check::Repeat,
            ("slip", slip.number),
            outcome.result,
            Ok(SlipResult::Duplicate),
        )
    }

    fn send_slip(&mut self, who: Who, slip: &Slip, is_accepted_late: bool) -> Checked<SlipOutcome> {
        self.holder_mut(who);
        let command = RecordSlip {
            request_id: request_id(slip.number),
            sale: self.sale_request(who, &slip.request),
            sold_at_ms: slip.sold_ms,
            device_id: DeviceId::parse("till").expect("a valid id"),
            sequence: slip.number,
            answered_at_ms: None,
        };
        let command = if is_accepted_late {
            CommandBody::RecordLateSlip(command)
        } else {
            CommandBody::RecordSlip(command)
        };
        let outcome: SlipOutcome = self.cluster.decide(who, command)?;
        let (age, day) = (
            (slip.uploaded_ms - slip.sold_ms) as f64 / DAY_MS as f64,
            self.model.zone.day(slip.sold_ms),
        );
        self.note(|| {
            format!(
                "slip {} {who:?} of {}, {age:.2} days old, {:?}: {outcome:?}",
                slip.number,
                crate::model::date_of(day),
                slip.request
            )
        });
        Ok(outcome)
    }

    fn any_delay_ms(&mut self) -> i64 {
        let days = [1, 1, 1, 3, 3, 10, 34, 34, 34, 100][self.random.random_range(0..10)];
        self.random.random_range(0..days * DAY_MS)
    }
}

const fn is_recorded(outcome: &SlipOutcome) -> bool {
    matches!(
        outcome.result,
        SlipResult::Accepted | SlipResult::OverQuotaRecorded
    )
}
