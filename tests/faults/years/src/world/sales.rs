//! Checks, sales and their repeats.

use quorate_proto::{
    command::{CommandBody, RecordSale},
    outcome::{CommandErrorKind, Outcome, RecordOutcome},
    query::{Answer, Query},
    sale::Verdict,
};
use rand::{RngExt as _, seq::IteratorRandom as _};

use super::{FREQUENT, SITES, World};
use crate::{
    cluster::Who,
    excuse::Excuse,
    failure::{Check, Checked, Failure},
    model::{
        self, DAY_MS, Denial, Denied, Flag, HOUR_MS, Line, RETENTION_MS, Request, RequestNumber,
        Sale,
    },
    translate,
};

/// A holder's last denials, which are certainly remembered. Some of the ledger's 64 may have been replaced by slips.
const DENIALS_KEPT: usize = 48;

/// What a verdict says, in the model's terms: the denial, the steps granted, and those that remain.
type Summary = (Option<Denial>, Option<u32>, u32);

impl World {
    pub(super) fn sell_to_anybody(&mut self) -> Checked {
        let who = self.any_holder();
        let request = self.any_request(who);
        if self.chance(0.25) {
            self.check(who, &request)
        } else {
            self.sell(who, request)
        }
    }

    pub(super) fn sell_often(&mut self) -> Checked {
        let who = (self.any_program(), self.random.random_range(0..FREQUENT));
        for _ in 0..self.random.random_range(3..20) {
            let mut request = self.any_request(who);
            request.lines.truncate(1);
            request.lines[0].steps = request.lines[0].steps.div_ceil(4);
            self.sell(who, request)?;
            self.pause();
        }
        Ok(())
    }

    /// Mostly a lawful one.
    pub(super) fn any_request(&mut self, who: Who) -> Request {
        let (scheme, takes_lines) = (self.scheme(who.0).clone(), self.takes_lines(who.0));
        let is_basket = takes_lines && self.chance(0.25);
        let mut products =
            (0..scheme.products.len()).sample(&mut self.random, if is_basket { 3 } else { 1 });
        products.rotate_left(usize::from(self.chance(0.5)));
        let lines = products.into_iter().map(|product| Line {
            product,
            steps: self
                .random
                .random_range(1..=5 * scheme.products[product].steps_per_unit()),
        });
        let lines: Vec<Line> = lines.collect();
        let valid_serial = self.holder(who).card_serial_at(i64::MAX);
        let own_site = self
            .holder(who)
            .entitlement_at(i64::MAX)
            .on(self.today())
            .site;
        let own_site = own_site.filter(|_| self.chance(0.7));
        Request {
            site: own_site.unwrap_or_else(|| self.random.random_range(0..SITES)),
            or_less: takes_lines && lines.len() == 1 && self.chance(0.35),
            has_exception: scheme.has_exception && self.chance(0.06),
            card_serial: (scheme.has_cards && self.chance(0.5))
                .then(|| valid_serial.saturating_sub(self.chance(0.1).into())),
            is_site_suspended: self.chance(0.02),
            lines,
        }
    }

    pub(super) fn check(&mut self, who: Who, request: &Request) -> Checked {
        self.holder_mut(who);
        let query = Query::Check(self.sale_request(who, request));
        let verdict = match self.cluster.read_about(who, &query)? {
            Answer::Check(verdict) => Some(verdict),
            Answer::Error(error) if error.kind == CommandErrorKind::QuantityTooLarge => None,
            other => return Err(Failure::unexpected(other)),
        };
        self.note(|| {
            format!(
                "check {who:?} {request:?}: {:?}",
                verdict.as_ref().map(|it| summary(it, request))
            )
        });
        self.compare(who, request, verdict.as_ref(), false)?;
        verdict.map_or(Ok(()), |verdict| self.compare_listing(who, &verdict))
    }

    fn sell(&mut self, who: Who, request: Request) -> Checked {
        let number = self.new_request();
        let verdict = match self.send_sale(who, number, &request)? {
            Outcome::Record(outcome) if !outcome.repeated => outcome.verdict,
            Outcome::Error(error) if error.kind == CommandErrorKind::QuantityTooLarge => {
                return self.compare(who, &request, None, true);
            }
            other => return Err(Failure::unexpected(other)),
        };
        let (denied, granted, remaining) = summary(&verdict, &request);
        self.note(|| {
            format!("sale {number} {who:?} {request:?}: {denied:?} {granted:?}, {remaining} left")
        });
        self.compare(who, &request, Some(&verdict), true)?;
        if denied == Some(Denial::NotOwnSite) {
            self.happen("denials at other sites");
        }
        self.note_verdict(who, number, request.clone(), &verdict);
        if remaining == 0 && (denied.is_none() || request.or_less) && !request.has_exception {
            self.compare_next_date(who, &request, &verdict)?;
        }
        self.compare_listing(who, &verdict)
    }

    /// Records in the model what the ledger has decided: a denial or a sale.
    fn note_verdict(
        &mut self,
        who: Who,
        number: RequestNumber,
        request: Request,
        verdict: &Verdict,
    ) {
        let (denied, granted, remaining) = summary(verdict, &request);
        let at_ms = verdict.decided_at_ms;
        if let Some(reason) = denied {
            self.holder_mut(who).denials.push(Denied {
                number,
                request,
                at_ms,
                reason,
                remaining,
            });
        } else {
            let mut sale = self.new_sale(number, request, at_ms);
            (sale.granted[0].steps, sale.remaining) = (granted.unwrap_or(0), remaining);
            self.add_sale(who, sale);
        }
    }

    /// An online sale of the whole request, without a flag.
    pub(super) fn new_sale(&self, number: RequestNumber, request: Request, sold_ms: i64) -> Sale {
        Sale {
            number,
            granted: request.lines.clone(),
            request,
            is_paper: false,
            sold_ms,
            recorded_ms: self.now_ms().max(sold_ms),
            changed_ms: self.now_ms(),
            day: self.model.zone.day(sold_ms),
            remaining: 0,
            settled: None,
            voided: None,
            flag: Flag::default(),
            is_booked: false,
            is_in_doubt: false,
            is_disputed: false,
            is_early: self.is_early(),
            misdated: None,
        }
    }

    /// Records a sale in the model, measures it if it may exceed the ration, and returns its place.
    pub(super) fn add_sale(&mut self, who: Who, sale: Sale) -> usize {
        let (may_exceed, now_ms) = (sale.is_paper || sale.request.has_exception, self.now_ms());
        let sales = &mut self.holder_mut(who).sales;
        sales.push(sale);
        let index = sales.len() - 1;
        if may_exceed {
            self.model.measure(who, index, now_ms);
        }
        self.hand_over(who, index);
        index
    }

    /// Repeats a sale, a denial, or a request that was undone before it was granted.
    pub(super) fn repeat(&mut self) -> Checked {
        let since_ms = self.now_ms() - RETENTION_MS + DAY_MS;
        if self.chance(0.6) {
            let sale = self.any_sale(|sale| !sale.is_paper && sale.recorded_ms > since_ms);
            return sale.map_or(Ok(()), |(who, index)| self.repeat_sale(who, index));
        }
        let who = self.any_holder();
        let holder = &self.model.programs[who.0].holders[who.1];
        let is_open = |number, at_ms| at_ms > since_ms && holder.sale(number).is_none();
        let undone = holder
            .undone_early
            .iter()
            .filter(|(number, _, at_ms)| is_open(*number, *at_ms));
        let denials = holder
            .denials
            .iter()
            .rev()
            .take(DENIALS_KEPT)
            .filter(|it| is_open(it.number, it.at_ms));
        let (undone, denial) = (
            undone.choose(&mut self.random).cloned(),
            denials.choose(&mut self.random).cloned(),
        );
        if let Some((number, request, _)) = undone {
            let outcome = self.send_sale(who, number, &request)?;
            self.note(|| format!("sale {number} {who:?} arrives after its void"));
            let is_new = matches!(
                outcome,
                Outcome::Record(RecordOutcome {
                    repeated: false,
                    ..
                })
            );
            self.expect(
                Check::Repeat,
                ("a request was decided after its void", number),
                is_new,
                Ok(false),
            )?;
            self.follow_new_decision(who, number, request, outcome);
        }
        if let Some(denial) = denial {
            let outcome = self.send_sale(who, denial.number, &denial.request)?;
            let found = RecordOutcome::try_from(outcome.clone()).ok();
            let found = found.map(|it| (it.repeated, summary(&it.verdict, &denial.request)));
            let expected = (true, (Some(denial.reason), None, denial.remaining));
            self.expect(
                Check::Repeat,
                ("denial", denial.number),
                found,
                Ok(Some(expected)),
            )?;
            self.follow_new_decision(who, denial.number, denial.request, outcome);
        }
        Ok(())
    }

    fn repeat_sale(&mut self, who: Who, index: usize) -> Checked {
        let sale = self.holder(who).sales[index].clone();
        let outcome = self.send_sale(who, sale.number, &sale.request)?;
        let outcome = RecordOutcome::try_from(outcome).map_err(Failure::unexpected)?;
        let since = (
            outcome.undone_at_ms.is_some(),
            outcome.settlement.map(|it| it.quantities),
        );
        let found = (
            outcome.repeated,
            summary(&outcome.verdict, &sale.request),
            since,
        );
        let first = (None, Some(sale.granted[0].steps), sale.remaining);
        let expected = (true, first, (sale.voided.is_some(), sale.settled));
        self.expect(Check::Repeat, ("sale", sale.number), found, Ok(expected))
    }

    /// An earlier cluster version may decide a request again that it has forgotten.
    fn follow_new_decision(
        &mut self,
        who: Who,
        number: RequestNumber,
        request: Request,
        outcome: Outcome,
    ) {
        let Outcome::Record(RecordOutcome {
            verdict,
            repeated: false,
            ..
        }) = outcome
        else {
            return;
        };
        let holder = self.holder_mut(who);
        holder.denials.retain(|it| it.number != number);
        holder.undone_early.retain(|(other, ..)| *other != number);
        self.note_verdict(who, number, request, &verdict);
    }

    fn send_sale(
        &mut self,
        who: Who,
        number: RequestNumber,
        request: &Request,
    ) -> Checked<Outcome> {
        self.holder_mut(who);
        let command = RecordSale {
            request_id: translate::request_id(number),
            sale: self.sale_request(who, request),
        };
        self.cluster
            .write_about(who, CommandBody::RecordSale(command))
    }

    /// `verdict` is `None` if the request was refused as too large. The model does not have the sale yet.
    fn compare(
        &mut self,
        who: Who,
        request: &Request,
        verdict: Option<&Verdict>,
        is_sale: bool,
    ) -> Checked {
        let (now_ms, is_lawful) = (self.now_ms(), !request.has_exception);
        let at_ms = verdict.map_or(now_ms, |it| it.decided_at_ms);
        // An update of the time zone can take the date back, and a holder then waits for the day that they have bought on.
        let is_on_time = (now_ms..=now_ms + HOUR_MS + 1000).contains(&at_ms);
        self.ensure(
            Check::Verdict,
            ("the time of the decision is right", at_ms),
            is_on_time,
        )?;
        let expected = self.model.judge(who, now_ms).verdict(request, at_ms);
        let Some(verdict) = verdict else {
            return self.expect(
                Check::Verdict,
                (who, request),
                Some(Denial::TooLarge),
                expected.map(|it| it.denied).ok_or(Excuse::ErasedPast),
            );
        };
        let is_taken = is_sale && verdict.denied.is_none();
        let (denied, granted, remaining) = summary(verdict, request);
        let decision = expected.as_ref().map(|it| (it.denied, it.granted));
        self.expect(
            Check::Verdict,
            (who, request),
            (denied, granted),
            decision.ok_or(Excuse::ErasedPast),
        )?;
        if is_taken {
            // What remains after it is compared by the next request.
            let known = expected.as_ref().map(|_| true).ok_or(Excuse::ErasedPast);
            let most = expected
                .filter(|_| is_lawful)
                .map(|it| it.remaining - it.granted.unwrap_or(0).min(it.remaining));
            return self.expect(
                Check::Verdict,
                ("no more remains than before", who),
                remaining <= most.unwrap_or(u32::MAX),
                known,
            );
        }
        self.expect(
            Check::Verdict,
            ("remaining", who, request),
            remaining,
            expected
                .as_ref()
                .map(|it| it.remaining)
                .ok_or(Excuse::ErasedPast),
        )?;
        let Some(balance) = verdict.details.as_ref().and_then(|it| it.balance.as_ref()) else {
            return Ok(());
        };
        let left = balance
            .standings
            .iter()
            .map(|it| it.left.millionths())
            .collect();
        self.expect(
            Check::Verdict,
            ("left of each limit", who),
            left,
            expected
                .map(|it: model::Verdict| it.left)
                .ok_or(Excuse::ErasedPast),
        )
    }

    /// The smallest sale must be possible at the date, and at no instant before it.
    fn compare_next_date(&mut self, who: Who, request: &Request, verdict: &Verdict) -> Checked {
        let smallest = Request {
            lines: vec![Line {
                steps: 1,
                ..request.lines[0]
            }],
            ..request.clone()
        };
        let (from_ms, next_ms) = (verdict.decided_at_ms, verdict.next_eligible_ms);
        // Without a date, nothing is possible in the next two months.
        let until_ms = next_ms.unwrap_or(from_ms + 59 * DAY_MS);
        let mut before = vec![until_ms - 1];
        before.extend((0..2).map(|_| self.random.random_range(from_ms..until_ms.max(from_ms + 1))));
        let judge = self.model.judge(who, self.now_ms());
        let is_granted = |at_ms| {
            judge
                .verdict(&smallest, at_ms)
                .map(|it| it.denied.is_none())
        };
        let instants = before
            .into_iter()
            .map(|it| (it, false))
            .chain(next_ms.map(|it| (it, true)));
        let expected: Vec<_> = instants
            .map(|(at_ms, found)| (at_ms, found, is_granted(at_ms)))
            .collect();
        for (at_ms, found, expected) in expected {
            self.expect(
                Check::NextDate,
                ("a sale is possible", who, at_ms, next_ms),
                found,
                expected.ok_or(Excuse::ErasedPast),
            )?;
        }
        Ok(())
    }

    /// The sales of the window that are not undone, of the last month at most, and among the holder's last ones.
    fn compare_listing(&mut self, who: Who, verdict: &Verdict) -> Checked {
        let Some(window) = verdict.window else {
            return Ok(());
        };
        let zone = &self.model.zone;
        let month_ms = zone.start_ms(zone.day(verdict.decided_at_ms) - 30);
        let is_listed = |sale: &Sale| {
            sale.voided.is_none() && window.contains(sale.sold_ms) && sale.sold_ms >= month_ms
        };
        let listed: Vec<&Sale> = self
            .holder(who)
            .last_sales()
            .map(|(_, it)| it)
            .filter(|it| is_listed(it))
            .collect();
        let mut expected: Vec<_> = listed.iter().map(|it| it.number).collect();
        let is_known = !listed.iter().any(|it| it.is_in_doubt);
        let mut found: Vec<_> = verdict
            .sales
            .iter()
            .map(|it| translate::request_number(it.request_id))
            .collect();
        let displaced = self.holder(who).displaced_sales().map(|it| it.number);
        let missing: Vec<_> = displaced
            .filter(|it| expected.contains(it) && !found.contains(it))
            .collect();
        // All other sales of the answer are still compared.
        expected.retain(|it| !missing.contains(it));
        self.skip(
            Check::Listing,
            Excuse::DisplacedSale,
            usize::from(is_known && !missing.is_empty()),
        );
        expected.sort_unstable();
        found.sort_unstable();
        self.expect(
            Check::Listing,
            who,
            found,
            is_known.then_some(expected).ok_or(Excuse::ErasedPast),
        )
    }
}

fn summary(verdict: &Verdict, request: &Request) -> Summary {
    let details = verdict.details.as_deref();
    let denied = verdict
        .denied
        .and_then(|reason| translate::denial(reason, details.and_then(|it| it.detail)));
    let granted = details
        .and_then(|it| it.granted)
        .map_or(request.lines[0].steps, Into::into);
    (
        denied,
        verdict.denied.is_none().then_some(granted),
        verdict.remaining,
    )
}
