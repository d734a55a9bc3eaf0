//! A request is decided again only if the ledger can have forgotten its refusal.

use quorate_check::limits::{DENIALS_KEPT_MAX, VOID_ATTEMPTS_KEPT_MAX};

use super::*;

/// The request of the sale that takes the whole ration.
const SOLD: u16 = 1;
/// The request that is refused, and sent again later.
const REPEATED: u16 = 2;
const VOID: u16 = 3;
/// The first of the requests that are refused in between.
const OTHERS: u16 = 100;
const KEPT: u16 = DENIALS_KEPT_MAX as u16;

/// A story in which every sale asks for the whole ration.
struct Sales {
    story: Story,
    /// Each granted request, and whether it was undone.
    granted: Vec<(u16, bool)>,
}

impl Sales {
    /// The ration is taken.
    fn new() -> Self {
        let mut story = Story::new();
        story.history.program.rules[0].allow =
            from_value(json!([{"most": {"amount": "10"}, "per": {"rolling_days": 1}}])).unwrap();
        Self {
            story,
            granted: Vec::new(),
        }
        .sell([SOLD])
    }

    /// A denial, and so many later ones.
    fn denied_before(others: u16) -> Self {
        Self::new().sell([REPEATED]).sell(OTHERS..OTHERS + others)
    }

    fn sell(mut self, requests: impl IntoIterator<Item = u16>) -> Self {
        for request in requests {
            let is_granted = self.granted.iter().all(|(_, is_undone)| *is_undone);
            self.granted.extend(is_granted.then_some((request, false)));
            let outcome = if is_granted { "GRANTED" } else { "OVER_LIMIT" };
            self.story.now_ms += 10;
            let decided = format!("{outcome}, rice 10 0, left 0");
            self.story.sell(request, &rice("10"), &decided);
        }
        self
    }

    /// Each answer is lost, and known only from a repeat.
    fn sell_twice(self, requests: impl IntoIterator<Item = u16>) -> Self {
        requests.into_iter().fold(self, |sales, request| {
            let mut sales = sales.sell([request]);
            let history = &mut sales.story.history;
            let last = history.records.len() - 1;
            attempt_again(history, last).repeated = true;
            lose_answer(&mut history.records[last]);
            sales
        })
    }

    /// Voids the first sale.
    fn void(mut self, requests: impl IntoIterator<Item = u16>) -> Self {
        for request in requests {
            let was_undone = std::mem::replace(&mut self.granted[0].1, true);
            let decided = if was_undone {
                "ALREADY_VOIDED, rice 0 10"
            } else {
                "VOIDED, rice 10 10"
            };
            self.story.now_ms += 10;
            self.story.void((request, SOLD), decided);
        }
        self
    }

    fn changed(mut self, record: usize, change: impl FnOnce(&mut Record)) -> Self {
        change(&mut self.story.history.records[record]);
        self
    }

    fn end(self) -> History {
        let listed = |(request, is_undone): &(u16, bool)| json!({"request": id(*request), "lines": [["rice", "10", "10"]], "voided": is_undone});
        self.story.end(&self.granted.iter().map(listed).collect())
    }
}

fn voided_again_after(others: usize) -> Sales {
    Sales::new()
        .void([VOID, REPEATED])
        .void((OTHERS..).take(others))
        .void([REPEATED])
}

#[test]
fn a_refusal_is_decided_again_once_later_ones_have_pushed_it_out() {
    let (full, last) = (|| Sales::denied_before(KEPT), OTHERS + KEPT - 1);
    // The denial whose answer was lost is pushed out as well before it is repeated.
    let lost = full()
        .changed(DENIALS_KEPT_MAX + 1, lose_answer)
        .sell([REPEATED])
        .sell(1_000..1_000 + KEPT)
        .sell([last]);
    for (what, sales, grants, denials) in [
        ("a denial", full().sell([REPEATED]), 1, KEPT + 2),
        ("with a lost answer between", lost, 1, 2 * KEPT + 2),
        (
            "as a grant",
            full().void([VOID]).sell([REPEATED]),
            2,
            KEPT + 1,
        ),
        (
            "as a lost grant",
            full().void([VOID]).sell_twice([REPEATED]),
            2,
            KEPT + 1,
        ),
        (
            "a void",
            voided_again_after(VOID_ATTEMPTS_KEPT_MAX - 1),
            1,
            0,
        ),
    ] {
        let report = check(&sales.end());
        assert!(report.passed(), "{what}: {report}");
        assert_eq!(
            (report.grants, report.denials),
            (grants, denials.into()),
            "{what}"
        );
    }
}

#[test]
fn nothing_else_is_decided_again() {
    let (denied, others, twice) = (Sales::denied_before, OTHERS..OTHERS + KEPT, [REPEATED; 2]);
    let mut given_again = denied(KEPT).void([VOID]).sell([REPEATED, REPEATED]);
    let records = &mut given_again.story.history.records;
    let first = answer(&mut records[1]).clone();
    let last = answer(records.last_mut().unwrap());
    *last = Answer {
        repeated: true,
        position: last.position,
        ..first
    };
    for (what, sales) in [
        ("too few denials", denied(KEPT - 1).sell([REPEATED])),
        (
            "earlier denials",
            Sales::new().sell(others.clone()).sell(twice),
        ),
        (
            "later denials",
            Sales::new().sell(twice).sell(others.clone()),
        ),
        (
            "repeats",
            denied(0)
                .sell_twice(others.clone().skip(1))
                .sell([REPEATED]),
        ),
        (
            "answers that were resolved before",
            Sales::new().sell_twice(others).sell(twice),
        ),
        ("the first answer is given again", given_again),
        ("a grant", denied(KEPT).sell([SOLD])),
        (
            "too few voids",
            voided_again_after(VOID_ATTEMPTS_KEPT_MAX - 2),
        ),
    ] {
        let report = check(&sales.end());
        assert!(report.failed(Check::DecidedOnce), "{what}: {report}");
    }
}

#[test]
fn both_decisions_have_one_content_and_are_those_of_the_model() {
    let twice = || Sales::denied_before(KEPT).sell([REPEATED]);
    for wrong in [1, DENIALS_KEPT_MAX + 2] {
        let sales = twice().changed(wrong, |record| decision(record).lines[0].2 = Decimal::ONE);
        assert_fails(&sales.end(), MODEL);
    }
    assert_fails(
        &twice().changed(1, |record| record.site = Some(2)).end(),
        &[Check::OneAnswer],
    );
}

#[test]
fn a_void_of_an_unknown_sale_and_a_rejected_slip_are_always_decided_again() {
    let mut sales = Sales::new();
    for _ in 0..2 {
        sales.story.void((VOID, OTHERS), "SALE_NOT_FOUND");
        sales.story.slip(REPEATED, "13", "AWAITS_CONFIRMATION");
    }
    check(&sales.end()).assert_clean();
}

#[test]
fn a_slip_that_contradicts_a_settlement_is_always_decided_again() {
    let mut it = Story::new();
    it.register(1, &json!({"class": "small", "members": 1}), 0);
    it.sell(2, &up_to("30"), "GRANTED, rice 10 0, left 0 1");
    it.settle((3, 2), ["rice", "6"], "SETTLED, rice 6 4");
    for _ in 0..2 {
        it.slip(2, "5", "REQUEST_ID_CONFLICT");
    }
    let settled = json!([{"request": id(2), "lines": [["rice", "10", "6"]]}]);
    check(&it.end(&settled)).assert_clean();
}
