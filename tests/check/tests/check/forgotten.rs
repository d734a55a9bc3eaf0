//! A request is decided again only if the ledger can have forgotten its refusal.

use quorate_check::{
    Check, check,
    history::{
        Call, History, ListReply, Position, Purchase, Record, Reply, SlipReply, Verdict, VoidReply,
    },
    limits::{DENIALS_KEPT_MAX, VOID_ATTEMPTS_KEPT_MAX},
    rules::{Rule, Rules, WindowKind},
};
use quorate_proto::{
    outcome::SlipResult,
    sale::{DenialReason, SlipRejection, VoidRefusal},
};

use crate::support::*;

/// The request of the sale that takes the whole ration.
const SOLD: usize = 1;
/// The request that is refused, and sent again later.
const REPEATED: usize = 2;
const VOID: usize = 3;
/// The first of the requests that are refused in between.
const OTHERS: usize = 100;

/// Calls about one citizen, one after the other. Every sale is of the whole ration.
struct Story {
    records: Vec<Record>,
    sales: Vec<Purchase>,
}

impl Story {
    /// The ration is taken.
    fn new() -> Self {
        let mut story = Self {
            records: Vec::new(),
            sales: Vec::new(),
        };
        story.sell(SOLD);
        story
    }

    fn sell(&mut self, request: usize) {
        let is_denied = self.remaining() == 0;
        if !is_denied {
            self.sales.push(bought(request, LIMIT, false));
        }
        let verdict = Verdict {
            denied: is_denied.then_some(DenialReason::OverLimit),
            remaining: 0,
            limit: LIMIT,
            window_ms: Some(WINDOW),
            decided_ms: self.now_ms(),
            purchases: self.sales.iter().filter(|it| !it.voided).copied().collect(),
            repeated: false,
            position: self.position(),
        };
        let call = Call::Sell {
            request: request_id(request),
            quantity: LIMIT,
        };
        self.push(call, Reply::Verdict(verdict));
    }

    fn void(&mut self, request: usize, sale: usize) {
        let (request, sale) = (request_id(request), request_id(sale));
        let refused = match self.sales.iter_mut().find(|it| it.request == sale) {
            None => Some(VoidRefusal::SaleNotFound),
            Some(it) => {
                std::mem::replace(&mut it.voided, true).then_some(VoidRefusal::AlreadyVoided)
            }
        };
        let reply = VoidReply {
            refused,
            quantity: if refused.is_none() { LIMIT } else { 0 },
            remaining: self.remaining(),
            decided_ms: self.now_ms(),
            repeated: false,
            position: self.position(),
        };
        self.push(Call::Void { request, sale }, Reply::Voided(reply));
    }

    fn deny_others(&mut self, count: usize) {
        (OTHERS..OTHERS + count).for_each(|request| self.sell(request));
    }

    /// The last answer does not arrive.
    fn lose_answer(&mut self) -> Reply {
        let cause = "connection lost".to_owned();
        let last = self.records.last_mut().unwrap();
        std::mem::replace(&mut last.reply, Reply::Unknown { cause })
    }

    /// The last answer is known only from a repeat.
    fn answer_by_repeat(&mut self) {
        let Reply::Verdict(mut verdict) = self.lose_answer() else {
            panic!("the last call is no sale")
        };
        (verdict.repeated, verdict.position) = (true, self.position());
        self.push(self.records.last().unwrap().call, Reply::Verdict(verdict));
    }

    /// Lists the citizen's sales.
    fn end(mut self) -> History {
        let listed = ListReply {
            purchases: self.sales.clone(),
            position: self.position(),
        };
        self.push(Call::List, Reply::Listed(listed));
        let rule = Rule::new(LIMIT, WindowKind::CalendarWeek);
        History::new(Rules::one("Asia/Seoul", rule), self.records)
    }

    fn push(&mut self, call: Call, reply: Reply) {
        let start_us = self.records.len() as u64 * 100;
        self.records.push(Record {
            client: 0,
            start_us,
            end_us: start_us + 50,
            citizen: 7,
            call,
            reply,
        });
    }

    fn remaining(&self) -> u32 {
        LIMIT * u32::from(self.sales.iter().all(|it| it.voided))
    }

    fn now_ms(&self) -> i64 {
        DECIDED_MS + self.records.len() as i64 * 10
    }

    fn position(&self) -> Position {
        (1, 1, self.records.len() as u64 + 1, 0).into()
    }
}

/// A denial, and so many later ones.
fn denied_before(others: usize) -> Story {
    let mut story = Story::new();
    story.sell(REPEATED);
    story.deny_others(others);
    story
}

#[track_caller]
fn assert_decided_twice(story: Story) {
    let report = check(&story.end());
    assert!(report.failed(Check::DecidedOnce), "{report}");
}

#[test]
fn a_denial_is_decided_again_once_later_ones_have_pushed_it_out() {
    let mut story = denied_before(DENIALS_KEPT_MAX);
    story.sell(REPEATED);
    let report = check(&story.end());
    report.assert_clean();
    assert_eq!(report.denials, DENIALS_KEPT_MAX as u64 + 2);

    let mut too_early = denied_before(DENIALS_KEPT_MAX - 1);
    too_early.sell(REPEATED);
    assert_decided_twice(too_early);
}

#[test]
fn earlier_and_later_denials_and_repeats_push_nothing_out() {
    let mut earlier = Story::new();
    earlier.deny_others(DENIALS_KEPT_MAX);
    earlier.sell(REPEATED);
    earlier.sell(REPEATED);
    assert_decided_twice(earlier);

    let mut later = denied_before(0);
    later.sell(REPEATED);
    later.deny_others(DENIALS_KEPT_MAX);
    assert_decided_twice(later);

    let mut repeats = denied_before(0);
    for request in OTHERS..OTHERS + DENIALS_KEPT_MAX - 1 {
        repeats.sell(request);
        repeats.answer_by_repeat();
    }
    repeats.sell(REPEATED);
    assert_decided_twice(repeats);
}

#[test]
fn a_sale_whose_answer_was_lost_may_have_pushed_a_denial_out() {
    let mut story = denied_before(DENIALS_KEPT_MAX);
    story.lose_answer();
    story.sell(REPEATED);
    // Its own denial is pushed out as well before it is repeated.
    (1_000..1_000 + DENIALS_KEPT_MAX).for_each(|request| story.sell(request));
    story.sell(OTHERS + DENIALS_KEPT_MAX - 1);
    check(&story.end()).assert_clean();
}

#[test]
fn lost_answers_that_were_resolved_before_the_denial_push_nothing_out() {
    let mut story = Story::new();
    for request in OTHERS..OTHERS + DENIALS_KEPT_MAX {
        story.sell(request);
        story.answer_by_repeat();
    }
    story.sell(REPEATED);
    story.sell(REPEATED);
    assert_decided_twice(story);
}

#[test]
fn a_forgotten_denial_is_not_repeated_after_the_second_decision() {
    let mut story = denied_before(DENIALS_KEPT_MAX);
    story.void(VOID, SOLD);
    story.sell(REPEATED);
    let mut old = story.records[1].clone();
    let verdict = verdict_mut(&mut old);
    (verdict.repeated, verdict.position) = (true, story.position());
    story.push(old.call, old.reply);
    assert_decided_twice(story);
}

#[test]
fn a_forgotten_denial_can_become_a_grant_even_if_that_answer_is_lost() {
    for is_lost in [false, true] {
        let mut story = denied_before(DENIALS_KEPT_MAX);
        story.void(VOID, SOLD);
        story.sell(REPEATED);
        if is_lost {
            story.answer_by_repeat();
        }
        let report = check(&story.end());
        report.assert_clean();
        assert_eq!((report.grants, report.voids), (2, 1));
    }
}

#[test]
fn both_decisions_must_be_those_of_the_model() {
    for wrong in [1, DENIALS_KEPT_MAX + 2] {
        let mut story = denied_before(DENIALS_KEPT_MAX);
        story.sell(REPEATED);
        verdict_mut(&mut story.records[wrong]).remaining = 1;
        let report = check(&story.end());
        assert!(report.failed(Check::Linearizable), "{wrong}: {report}");
    }
}

#[test]
fn a_grant_is_never_decided_again() {
    let mut story = denied_before(DENIALS_KEPT_MAX);
    story.sell(SOLD);
    assert_decided_twice(story);
}

#[test]
fn a_refused_void_is_decided_again_once_later_ones_have_pushed_it_out() {
    let refused_again_after = |others: usize| {
        let mut story = Story::new();
        story.void(VOID, SOLD);
        story.void(REPEATED, SOLD);
        (OTHERS..OTHERS + others).for_each(|request| story.void(request, SOLD));
        story.void(REPEATED, SOLD);
        story
    };
    check(&refused_again_after(VOID_ATTEMPTS_KEPT_MAX - 1).end()).assert_clean();
    assert_decided_twice(refused_again_after(VOID_ATTEMPTS_KEPT_MAX - 2));
}

#[test]
fn a_void_of_an_unknown_sale_and_a_rejected_slip_are_always_decided_again() {
    let mut story = Story::new();
    for _ in 0..2 {
        story.void(VOID, OTHERS);
        let slip = Call::Slip {
            request: request_id(REPEATED),
            quantity: 1,
            sold_ms: 0,
        };
        let rejected = SlipReply {
            outcome: SlipResult::Rejected(SlipRejection::TooOld),
            over_by: 0,
            remaining: 0,
            position: story.position(),
        };
        story.push(slip, Reply::HandedIn(rejected));
    }
    check(&story.end()).assert_clean();
}
