//! The edges of days and weeks in Seoul, to the millisecond: rotation, weeks, rolling windows, voids, slips, and counts
//! by day.

use quorate_proto::{
    counts::{DayCounts, DayKey},
    program::{Digits, Rotation, RotationDigit},
    sale::{Claims, SaleRequest, Verdict},
};

use crate::common::*;

/// Days of the week, from Monday.
const TUESDAY: i64 = 1;
const FRIDAY: i64 = 4;
const SATURDAY: i64 = 5;

/// The rule of March 2020: two digits a day from Monday to Friday, everybody at the weekend, one visit a week.
fn rotating() -> Rule {
    let pair = |first| Digits::new([first, (first + 5) % 10]).unwrap();
    let mut days = [Digits::ALL; 7];
    for (day, first) in days.iter_mut().zip(1..=5) {
        *day = pair(first);
    }
    Rule {
        rotation: Some(Rotation {
            digit: RotationDigit::BirthYear,
            days,
            holidays_open: true,
            dates: None,
        }),
        single_visit: true,
        ..rule("march", MONDAY_MS, 2, 2)
    }
}

/// Sells one unit to a person born in this year who has not bought before.
fn sell_at(shard: &mut Shard, id: u64, year: u16, at_ms: i64) -> Verdict {
    shard.now_ms = at_ms;
    let sale = SaleRequest {
        claims: Claims {
            birth_year: Some(year),
            ..CLAIMS
        },
        ..sale_request(id, 1, 1)
    };
    let verdict = shard.decide(record_sale(id, sale));
    assert_eq!(verdict.decided_at_ms, at_ms);
    verdict
}

#[test]
fn a_rotation_day_lasts_from_midnight_to_midnight_in_seoul() {
    let mut shard = Shard::with_rules(&[rotating()]);
    // 1982 ends in 2: Tuesday. The day in UTC changes at 09:00 in Seoul, which must not matter.
    let (start, end) = (midnight(TUESDAY), midnight(TUESDAY + 1));
    shard.now_ms = MONDAY_MS;
    let cases = [
        (start - 1, Some(start)),
        (start, None),
        (start + 9 * 3_600_000 - 1, None),
        (start + 9 * 3_600_000, None),
        (end - 1, None),
        (end, Some(midnight(SATURDAY))),
        (midnight(SATURDAY) - 1, Some(midnight(SATURDAY))),
        (midnight(SATURDAY), None),
        (midnight(7) - 1, None),
        (midnight(7), Some(midnight(7 + TUESDAY))),
    ];
    for (id, (at_ms, next)) in (1..).zip(cases) {
        let verdict = sell_at(&mut shard, id, 1982, at_ms);
        let expected = next.map(|_| DenialReason::NotYourDay);
        assert_eq!(verdict.denied, expected, "at {at_ms}");
        if expected.is_some() {
            assert_eq!(verdict.next_eligible_ms, next, "at {at_ms}");
        }
    }
}

#[test]
fn a_holiday_is_open_from_midnight_to_midnight() {
    // Thursday, 12 March.
    let day = 3;
    let with_holiday = ProgramDraft {
        holidays: vec![jiff::civil::date(2020, 3, 12)],
        ..draft(&[rotating()], 2)
    };
    let mut shard = Shard::with_rules(&[rotating()]);
    shard.apply(put_program(with_holiday));
    for (id, at_ms, open) in [
        (1, midnight(day) - 1, false),
        (2, midnight(day), true),
        (3, midnight(day + 1) - 1, true),
        (4, midnight(day + 1), false),
    ] {
        let verdict = sell_at(&mut shard, id, 1982, at_ms);
        assert_eq!(verdict.denied.is_none(), open, "at {at_ms}");
    }
}

#[test]
fn a_visit_on_sunday_does_not_count_in_the_next_week() {
    let mut shard = Shard::with_rules(&[rotating()]);
    shard.now_ms = midnight(7) - 1;
    assert_eq!(shard.sell(1, 7, 1).denied, None, "Sunday is open");
    let again = shard.sell(2, 7, 1);
    assert_eq!(again.denied, Some(DenialReason::AlreadyVisited));
    // 1980 ends in 0: Friday of the next week.
    assert_eq!(again.next_eligible_ms, Some(midnight(7 + FRIDAY)));
    shard.now_ms = midnight(7);
    let monday = shard.check(7, 1);
    assert_eq!(monday.denied, Some(DenialReason::NotYourDay));
    assert_eq!((monday.remaining, monday.sales.len()), (2, 0));
    shard.now_ms = midnight(7 + FRIDAY) - 1;
    assert_eq!(shard.check(7, 1).denied, Some(DenialReason::NotYourDay));
    shard.now_ms = midnight(7 + FRIDAY);
    assert_eq!(shard.sell(3, 7, 2).denied, None);
}

#[test]
fn a_rolling_window_drops_its_first_day_at_midnight() {
    let mut shard = Shard::with_rules(&[seven_days("seven", 3, 3)]);
    shard.now_ms = midnight(1) - 1;
    shard.sell(1, 7, 1);
    shard.now_ms = midnight(1);
    let sold = shard.sell(2, 7, 2);
    assert_eq!(
        (sold.remaining, sold.next_eligible_ms),
        (0, Some(midnight(7)))
    );
    for (at_ms, left) in [
        (midnight(7) - 1, 0),
        (midnight(7), 1),
        (midnight(8) - 1, 1),
        (midnight(8), 3),
    ] {
        shard.now_ms = at_ms;
        assert_eq!(shard.check(7, 1).remaining, left, "at {at_ms}");
    }
}

#[test]
fn voids_are_possible_until_midnight_and_slips_count_on_the_day_of_their_sale() {
    let mut shard = Shard::new(2, 2);
    shard.now_ms = midnight(7) - 1;
    shard.sell(1, 7, 1);
    shard.sell(2, 8, 1);
    assert_eq!(shard.void(3, 7, 1).refused, None);
    // Both slips are recorded on Monday; one was sold in the last millisecond of Sunday.
    shard.now_ms = midnight(7);
    let late = voided(shard.apply(void(4, 8, 2, 1)));
    assert_eq!(late.refused, Some(VoidRefusal::TooLate));
    for (id, sold_at_ms) in [(5, midnight(7) - 1), (6, midnight(7))] {
        let outcome = shard.record_slip(slip(id, 7, 2, sold_at_ms));
        assert_eq!(outcome.result, SlipResult::Accepted);
    }
    assert_eq!(shard.check(7, 1).remaining, 0);
    assert_eq!(shard.void(7, 7, 5).refused, None);
    assert_eq!(shard.void(8, 7, 6).refused, None);

    let days = shard.page::<(DayKey, DayCounts)>(&daily(20_200_301, 20_200_331, first_page(10)));
    let days = days.iter().map(|(day, counts)| {
        let sales = (counts.online_sales, counts.paper_sales, counts.voids);
        (day.date, sales)
    });
    assert!(days.eq([(20_200_315, (2, 1, 2)), (20_200_316, (0, 1, 1))]));
    assert_eq!(shard.summary().records.records_over_limit, 0);
}
