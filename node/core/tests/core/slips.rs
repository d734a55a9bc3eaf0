//! Paper sales, corrections, and the counts by day and by shadow rule.

use proptest::collection::vec;
use quorate_proto::{
    counts::{DayCounts, DayKey, ShadowRow},
    program::{Product, RuleState},
    query::PageRequest,
    sale::{SaleKind, VoidBy},
};

use crate::common::*;

#[test]
fn a_slip_counts_once_and_against_later_sales() {
    let mut shard = Shard::new(2, 2);
    let paper = slip(1, 7, 1, NINE_MS - 3_600_000);
    let first = shard.record_slip(paper.clone());
    assert_eq!((first.result, first.remaining), (SlipResult::Accepted, 1));
    assert_eq!(shard.check(7, 2).denied, Some(DenialReason::OverLimit));
    let again = shard.record_slip(paper.clone());
    assert_eq!((again.result, again.remaining), (SlipResult::Duplicate, 1));
    shard.sell(2, 7, 1);

    let over = shard.record_slip(slip(3, 7, 2, NINE_MS - 1));
    assert_eq!(over.result, SlipResult::OverQuotaRecorded);
    assert_eq!((over.over_by, over.remaining), (2, 0));
    let sales = shard.sales(7);
    assert_eq!(sales.len(), 3);
    assert!(sales.is_sorted_by_key(|sale| std::cmp::Reverse(sale.sold_at_ms)));
    let totals = shard.facts().totals;
    assert_eq!(
        (totals.grants, totals.slips, totals.slips_over_quota),
        (1, 2, 1)
    );
    assert_eq!(
        shard.summary().records.records_over_limit,
        0,
        "slips are not counted"
    );

    let row = shard.outbox_row(3).unwrap();
    assert_eq!(
        (row.kind, row.sale.kind, row.sale.over_by),
        (OutboxKind::Sold, SaleKind::Paper, 2)
    );
    assert_eq!(
        (row.sale.product.as_str(), row.sold_at_ms),
        ("mask", NINE_MS - 1)
    );
}

/// Dated last week, it would leave this week's ration untouched.
#[test]
fn a_slip_that_was_sold_before_its_device_had_the_last_answer_is_rejected() {
    let mut shard = Shard::new(2, 2);
    let sold_ms = NINE_MS - 7 * DAY_MS;
    let answered = |answered_at_ms| RecordSlip {
        answered_at_ms,
        ..slip(1, 7, 2, sold_ms)
    };
    let behind = SlipResult::Rejected(SlipRejection::ClockBehind);
    shard.assert_slip(answered(Some(NINE_MS - DAY_MS)), behind);
    assert!(
        !SlipRejection::ClockBehind.is_final(),
        "it can be corrected"
    );
    assert!(shard.sales(7).is_empty());
    // Two clocks always differ by a little.
    let right = shard.record_slip(answered(Some(sold_ms + limits::SLIP_BEHIND_MS_MAX)));
    assert_eq!(right.result, SlipResult::Accepted);
}

#[test]
fn a_slip_is_judged_by_the_rule_and_window_at_the_time_of_its_sale() {
    let thursday = MONDAY_MS + 3 * DAY_MS;
    let rules = [rule("two", MONDAY_MS, 2, 2), rule("ten", thursday, 10, 9)];
    let mut shard = Shard::with_rules(&rules);
    shard.now_ms = MONDAY_MS + 9 * DAY_MS;
    shard.record_slip(slip(4, 7, 1, NINE_MS));
    let before = shard.record_slip(slip(1, 7, 2, NINE_MS));
    assert_eq!(
        (before.result, before.over_by),
        (SlipResult::OverQuotaRecorded, 1)
    );
    assert_eq!(before.remaining, 10, "it is another week now");
    let after = shard.record_slip(slip(2, 7, 3, thursday));
    assert_eq!(
        (after.result, after.irregularity),
        (SlipResult::Accepted, None)
    );
    let closed = shard.record_slip(slip(3, 7, 3, MONDAY_MS - 1));
    assert_eq!((closed.result, closed.over_by), (SlipResult::Accepted, 0));
    assert_eq!(closed.irregularity, Some(DenialReason::ProgramClosed));
    assert_eq!(shard.sales(7)[3].rule, None);
}

#[test]
fn a_late_slip_that_exceeds_a_later_window_is_flagged() {
    let mut shard = Shard::with_rules(&[seven_days("two", 2, 2)]);
    shard.now_ms = NINE_MS + 4 * DAY_MS;
    shard.sell(1, 7, 2);
    // Nothing else was bought on its day, but two more units were granted four days later.
    let over = shard.record_slip(slip(2, 7, 1, NINE_MS));
    assert_eq!(
        (over.result, over.over_by),
        (SlipResult::OverQuotaRecorded, 1)
    );
    shard.now_ms = NINE_MS + 9 * DAY_MS;
    let apart = shard.record_slip(slip(3, 7, 2, NINE_MS - 8 * DAY_MS));
    assert_eq!(
        (apart.result, apart.irregularity),
        (SlipResult::Accepted, Some(DenialReason::ProgramClosed)),
        "before the first rule"
    );
}

/// Whatever the order of slips, every unit above the ration of any seven days is flagged.
#[test]
fn every_unit_above_the_ration_is_flagged() {
    const LIMIT: u32 = 2;
    let paper = || (0..20i64, 1..=LIMIT);
    let papers = || vec(paper(), 0..6);
    let cases = (papers(), vec(0..3i64, 0..6), papers());
    run_random([(1, 300), (2, 300)], &cases, |(first, pauses, second)| {
        let mut shard = Shard::with_rules(&[seven_days("two", LIMIT, LIMIT)]);
        shard.now_ms = NINE_MS + 20 * DAY_MS;
        let mut ids = 1..;
        for (day, quantity) in first {
            let id = ids.next().unwrap();
            shard.record_slip(slip(id, 7, *quantity, NINE_MS + day * DAY_MS));
        }
        for days in pauses {
            shard.now_ms += days * DAY_MS;
            shard.apply(sale(ids.next().unwrap(), 7, 1, 1));
        }
        for (day, quantity) in second {
            let id = ids.next().unwrap();
            shard.record_slip(slip(id, 7, *quantity, NINE_MS + day * DAY_MS));
        }
        let sales = shard.sales(7);
        for last in &sales {
            let (mut units, mut flagged) = (0, 0);
            for sale in &sales {
                let days_before = (last.sold_at_ms - sale.sold_at_ms).div_euclid(DAY_MS);
                if (0..7).contains(&days_before) {
                    units += sale.quantity();
                    flagged += sale.over_by;
                }
            }
            assert!(
                units.saturating_sub(flagged) <= LIMIT,
                "{units} units, {flagged} flagged, in the seven days to {}",
                last.sold_at_ms
            );
        }
    });
}

#[test]
fn a_slip_that_is_not_recorded_states_the_reason() {
    let mut shard = Shard::new(2, 2);
    shard.sell(1, 7, 1);
    shard.void(2, 7, 1);
    let mut other_program = slip(10, 7, 1, NINE_MS);
    other_program.sale.program = "rice".parse().unwrap();
    let mut other_product = slip(10, 7, 1, NINE_MS);
    other_product.sale.goods.product = Some("rice".parse().unwrap());
    let before = shard.sales(7);
    for (slip, reason) in [
        (
            slip(10, 7, 1, NINE_MS - limits::RETENTION_MS),
            SlipRejection::TooOld,
        ),
        (
            slip(10, 7, 1, NINE_MS + limits::SLIP_AHEAD_MS_MAX + 1),
            SlipRejection::InTheFuture,
        ),
        (other_program, SlipRejection::UnknownProgram),
        (other_product, SlipRejection::UnknownProduct),
        (slip(1, 7, 2, NINE_MS), SlipRejection::RequestIdConflict),
        (slip(2, 7, 1, NINE_MS), SlipRejection::RequestIdConflict),
    ] {
        shard.assert_slip(slip, SlipResult::Rejected(reason));
    }
    assert_eq!(shard.sales(7), before, "nothing was written");
    let online = shard.record_slip(slip(1, 7, 1, NINE_MS - 5));
    assert_eq!(
        online.result,
        SlipResult::Duplicate,
        "it was recorded online"
    );
    let edges = [
        NINE_MS - limits::RETENTION_MS + 1,
        NINE_MS + limits::SLIP_AHEAD_MS_MAX,
    ];
    for (id, sold_at_ms) in (20..).zip(edges) {
        let outcome = shard.record_slip(slip(id, 8, 1, sold_at_ms));
        assert!(
            !matches!(outcome.result, SlipResult::Rejected(_)),
            "{outcome:?}"
        );
    }
}

#[test]
fn a_slip_for_a_denied_sale_is_recorded() {
    let mut shard = Shard::new(2, 2);
    shard.sell(1, 7, 2);
    assert_eq!(shard.sell(2, 7, 1).denied, Some(DenialReason::OverLimit));
    let outcome = shard.record_slip(slip(2, 7, 1, NINE_MS));
    assert_eq!(
        (outcome.result, outcome.over_by),
        (SlipResult::OverQuotaRecorded, 1)
    );
    shard.assert_slip(slip(2, 7, 1, NINE_MS), SlipResult::Duplicate);
}

#[test]
fn a_slip_from_a_fast_clock_takes_nothing_from_next_week() {
    let next_week_ms = MONDAY_MS + 7 * DAY_MS;
    let mut shard = Shard::new(2, 2);
    shard.now_ms = next_week_ms - 1000;
    shard.sell(1, 7, 2);
    let (paper, large) = (slip(2, 7, 2, next_week_ms), slip(3, 7, 3, next_week_ms));
    assert_eq!(shard.record_slip(paper.clone()).over_by, 2);
    shard.record_slip(large.clone());

    shard.now_ms = next_week_ms + 1000;
    shard.apply(review(3, 7, true));
    assert_eq!(shard.check(7, 1).remaining, 2);
    for again in [paper, large] {
        shard.assert_slip(again, SlipResult::Duplicate);
    }
    let conflict = SlipResult::Rejected(SlipRejection::RequestIdConflict);
    shard.assert_slip(slip(2, 7, 2, next_week_ms + 1), conflict);
}

#[test]
fn a_large_slip_from_a_fast_clock_still_awaits_confirmation_under_the_next_rule() {
    let later_ms = NINE_MS + 1000;
    let rules = [rule("two", MONDAY_MS, 2, 2), rule("five", later_ms, 5, 5)];
    let mut shard = Shard::with_rules(&rules);
    for now_ms in [NINE_MS, later_ms] {
        shard.now_ms = now_ms;
        let outcome = shard.record_slip(slip(1, 7, 5, later_ms));
        assert_eq!(outcome.result, SlipResult::AwaitsConfirmation);
    }
}

/// If a device's clock is ahead, its slip is remembered until it would be refused as too old.
#[test]
fn a_slip_from_a_fast_clock_is_recorded_once() {
    let mut shard = Shard::new(2, 2);
    let paper = slip(1, 7, 1, NINE_MS + limits::SLIP_AHEAD_MS_MAX);
    shard.assert_slip(paper.clone(), SlipResult::Accepted);
    for (ms, expected) in [
        (0, SlipResult::Duplicate),
        (limits::SLIP_AHEAD_MS_MAX - 1, SlipResult::Duplicate),
        (
            limits::SLIP_AHEAD_MS_MAX,
            SlipResult::Rejected(SlipRejection::TooOld),
        ),
    ] {
        shard.now_ms = NINE_MS + limits::RETENTION_MS + ms;
        shard.assert_slip(paper.clone(), expected);
    }
    assert_eq!(shard.facts().totals.slips, 1);
}

/// Uploads four slips in every order, each twice: what is left and what is recorded is always the same.
#[test]
fn the_order_of_slips_does_not_matter() {
    let slips = [
        slip(1, 7, 1, NINE_MS - 4),
        slip(2, 7, 2, NINE_MS - 3),
        slip(3, 7, 1, NINE_MS - 8 * DAY_MS),
        slip(4, 7, 1, NINE_MS - 3),
    ];
    let mut ends = Vec::new();
    for order in 0..24_usize {
        let mut left = slips.to_vec();
        let mut shard = Shard::new(5, 5);
        let mut divisor = 24;
        while !left.is_empty() {
            divisor /= left.len();
            let paper = left.remove(order / divisor % left.len().max(1));
            let first = shard.record_slip(paper.clone());
            assert!(!matches!(
                first.result,
                SlipResult::Duplicate | SlipResult::Rejected(_)
            ));
            shard.assert_slip(paper.clone(), SlipResult::Duplicate);
        }
        let totals = shard.facts().totals;
        ends.push((
            shard.check(7, 1).remaining,
            totals.slips,
            totals.units_on_slips,
        ));
    }
    assert!(ends.iter().all(|end| *end == (1, 4, 5)), "{ends:?}");
}

#[test]
fn an_administrator_can_undo_a_sale_of_any_site_on_any_day() {
    let mut shard = Shard::new(2, 2);
    shard.apply(sale(1, 7, 2, 5));
    shard.now_ms = NINE_MS + 2 * DAY_MS;
    let late = voided(shard.apply(void(2, 7, 1, 5)));
    assert_eq!(late.refused, Some(VoidRefusal::TooLate));
    let corrected = voided(shard.apply(correct(3, 7, 1)));
    assert_eq!(
        (corrected.refused, corrected.quantity, corrected.remaining),
        (None, 2, 2)
    );
    let again = voided(shard.apply(correct(3, 7, 1)));
    assert!(again.repeated && again.refused.is_none());
    let twice = voided(shard.apply(correct(4, 7, 1)));
    assert_eq!(twice.refused, Some(VoidRefusal::AlreadyVoided));
    let kept = &shard.sales(7)[0].void_attempts;
    assert!(matches!(&kept[1].by, VoidBy::Administrator(c) if c.case_number == "2020-117"));
    let row = shard.outbox_row(2).unwrap();
    assert_eq!(
        (row.kind, row.site_code),
        (OutboxKind::Voided, site_code(5))
    );
}

#[test]
fn a_site_can_undo_a_slip_on_the_day_on_which_it_was_recorded() {
    let mut shard = Shard::new(2, 2);
    shard.record_slip(slip(1, 7, 2, NINE_MS - DAY_MS));
    shard.record_slip(slip(2, 8, 2, NINE_MS - DAY_MS));
    assert_eq!(shard.void(3, 7, 1).refused, None);
    shard.now_ms = NINE_MS + DAY_MS;
    assert_eq!(shard.void(4, 8, 2).refused, Some(VoidRefusal::TooLate));
}

#[test]
fn sales_are_counted_by_day_for_a_year() {
    let mut shard = Shard::new(2, 2);
    shard.batch(vec![sale(1, 7, 2, 1), sale(2, 7, 1, 1), sale(3, 8, 1, 1)]);
    shard.record_slip(slip(4, 7, 1, NINE_MS - DAY_MS));
    shard.void(5, 8, 3);
    let days = |shard: &Shard, page| {
        shard.ask::<Page<(DayKey, DayCounts)>>(&daily(20_200_101, 20_991_231, page))
    };
    let all = days(&shard, first_page(500));
    let dates: Vec<_> = all.rows.iter().map(|(day, _)| day.date).collect();
    assert_eq!(
        (dates, all.next.is_empty()),
        (vec![20_200_310, 20_200_311], true)
    );
    let (paper, online) = (&all.rows[0].1, &all.rows[1].1);
    assert_eq!((paper.paper_sales, paper.over_quota_sales), (1, 1));
    assert_eq!((online.online_sales, online.online_units), (2, 3));
    assert_eq!((online.voids, online.voided_units), (1, 1));
    assert_eq!(online.denials.get(DenialReason::OverLimit), 1);

    let first = days(&shard, first_page(1));
    let second = days(
        &shard,
        PageRequest {
            after: first.next,
            rows_max: 1,
        },
    );
    assert_eq!([first.rows, second.rows].concat(), all.rows);
    assert!(second.next.is_empty());

    shard.pass_days(400);
    shard.sell(6, 9, 1);
    let all = days(&shard, first_page(500));
    let dates: Vec<_> = all.rows.iter().map(|(day, _)| day.date).collect();
    assert_eq!(dates, [20_200_311, 20_210_415]);
}

#[test]
fn shadow_rules_are_counted_and_never_enforced() {
    let mut stricter = rule("one", MONDAY_MS, 1, 9);
    stricter.state = RuleState::Shadow;
    let mut looser = rule("five", MONDAY_MS, 5, 9);
    looser.state = RuleState::Shadow;
    let mut shard = Shard::with_rules(&[rule("two", MONDAY_MS, 2, 9), stricter, looser]);
    assert_eq!(shard.sell(1, 7, 2).denied, None);
    assert_eq!(shard.sell(2, 7, 1).denied, Some(DenialReason::OverLimit));
    let rows: Vec<ShadowRow> = shard.ask(&Query::Shadow { program: mask() });
    let counts = rows.iter().map(|row| {
        let denied = row.counts.would_deny.get(DenialReason::OverLimit);
        (
            row.rule.to_string(),
            row.counts.evaluated,
            denied,
            row.counts.would_grant,
        )
    });
    let expected = [("five".to_owned(), 2, 0, 1), ("one".to_owned(), 2, 1, 0)];
    assert!(counts.eq(expected));
}

#[test]
fn products_share_the_ration_but_not_the_stock() {
    let kf = |id: &str| Product::new(id.parse().unwrap(), "");
    let mut shard = Shard::empty();
    let put = put_program(ProgramDraft {
        products: vec![kf("kf94"), kf("kf80")],
        ..draft(&[rule("r1", MONDAY_MS, 2, 2)], 2)
    });
    shard.batch(vec![adopt(RingRange::FULL), put]);
    let with_product = |id, product: &str| {
        let mut sale = sale_request(7, 1, 1);
        sale.goods.product = Some(product.parse().unwrap());
        record_sale(id, sale)
    };
    let first = recorded(shard.apply(with_product(1, "kf94")));
    assert_eq!(first.verdict.remaining, 1);
    let named_or_not = recorded(shard.apply(sale(1, 7, 1, 1)));
    assert!(
        named_or_not.repeated,
        "naming the first product makes no difference"
    );
    shard.assert_error(with_product(1, "kf80"), CommandErrorKind::RequestIdConflict);
    assert_eq!(shard.decide(with_product(2, "kf80")).remaining, 0);
    let product = |seq| shard.outbox_row(seq).unwrap().sale.product.to_string();
    assert_eq!([product(1), product(2)], ["kf94", "kf80"]);
    shard
        .clone()
        .assert_error(with_product(3, "rice"), CommandErrorKind::UnknownProduct);
}
