//! Where erasure meets a new pepper, a new rule or an old file. The simulation of years draws all of this at random.

use quorate_proto::{
    command::ReviewLargeSale,
    ids::PepperEpoch,
    outcome::SlipOutcome,
    program::{Allowance, Limit, Period, Product, WindowKind, ZoneRules, sample},
    quantity::Amount,
    register::{Entitlement, RowChange, RowOutcome},
    sale::{Goods, SaleRequest},
    set_aside::RecordName,
};

use crate::{
    common::*,
    extended::{entitlement, rice, set_row},
};

fn yearly(id: &str, from_ms: i64, units: u32, products: &[&str]) -> Rule {
    let limits = products.iter().map(|product| Limit {
        products: vec![product.parse().unwrap()],
        ..Limit::new(
            Allowance::Amount(Amount::whole(units)),
            Period::Rolling(365),
        )
    });
    sample::allowing(id, from_ms, limits.collect())
}

impl Shard {
    fn import(&mut self, who: u64, entitlement: Entitlement, dated_ms: i64) -> RowChange {
        let outcome: RowOutcome = self.outcome(set_row(who, entitlement, Some(dated_ms)));
        outcome.change
    }
}

/// Release 0.3.0 fails to apply this sweep, on every replica. Its entries must still be applied after an upgrade.
#[test]
fn a_frequent_buyer_is_erased_although_the_time_zone_has_moved_a_sale_to_another_day() {
    also_by(ClusterVersion::FIFTH, || {
        let rules = [yearly("r1", MONDAY_MS, 1000, &["mask"])];
        let mut shard = Shard::with_rules(&rules);
        shard.pass_days(0);
        shard.now_ms += 14 * 3_600_000 + 1_800_000;
        for id in 0..200 {
            shard.sell(id, 7, 1);
            shard.now_ms += 4 * 3_600_000;
            shard.apply(CommandBody::Sweep {
                elapsed_ms: 4 * 3_600_000,
            });
        }
        let an_hour_ahead = ZoneRules::bundled("Australia/Brisbane");
        shard.apply(put_program(ProgramDraft {
            zone_rules: an_hour_ahead,
            ..draft(&rules, 1)
        }));
        shard.pass_days(120);
        assert_eq!(shard.count(&[StateKind::OlderSale]), 0);
        assert_eq!(shard.check(7, 1).remaining, 800);
    });
}

#[test]
fn an_erased_sale_keeps_its_product() {
    let products = ["adult", "child"].map(|id| Product::new(id.parse().unwrap(), id));
    let put = |rules: &[Rule], version| {
        put_program(ProgramDraft {
            products: products.to_vec(),
            ..draft(rules, version)
        })
    };
    let child = |quantity: u32| SaleRequest {
        goods: Goods {
            quantity: quantity.try_into().unwrap(),
            product: Some(products[1].id),
        },
        ..sale_request(7, 1, 1)
    };
    let mut shard = Shard::owning(RingRange::FULL);
    let plain = rule("r1", MONDAY_MS, 10, 10);
    shard.apply(put(std::slice::from_ref(&plain), 1));
    assert_eq!(shard.decide(record_sale(1, child(10))).denied, None);
    let by_product = yearly("r2", NINE_MS + DAY_MS, 10, &["adult", "child"]);
    shard.apply(put(&[plain, by_product], 2));
    shard.pass_days(100);
    assert_eq!(shard.facts().totals.grants_retired, 1);
    assert_eq!(
        shard.decide(record_sale(2, child(1))).denied,
        Some(DenialReason::OverLimit)
    );
    assert_eq!(shard.check(7, 1).remaining, 10);
}

#[test]
fn a_late_slip_is_measured_against_sales_whose_requests_are_forgotten() {
    let monthly = Rule {
        window: WindowKind::RollingDays(30),
        ..rule("r1", MONDAY_MS, 10, 10)
    };
    let mut shard = Shard::with_rules(&[monthly]);
    shard.sell(1, 7, 10);
    shard.pass_days(37);
    assert_eq!(
        shard
            .record_slip(slip(2, 7, 10, NINE_MS + 29 * DAY_MS))
            .over_by,
        10
    );
}

#[test]
fn a_slip_that_is_confirmed_long_after_a_new_pepper_counts() {
    let mut shard = Shard::with_rules(&[yearly("r1", MONDAY_MS, 2000, &["mask"])]);
    shard.assert_slip(slip(1, 7, 2000, NINE_MS), SlipResult::AwaitsConfirmation);
    shard.replace_pepper();
    shard.pass_days(40);
    let by_site = shard.apply(CommandBody::ReviewListedSlip(slip_review(1, 7, true)));
    assert!(format!("{by_site:?}").contains("it needs the person's ID"));

    let record = RecordName::new(citizen(7).in_epoch(PepperEpoch::FIRST), mask());
    let kept = shard.answer(&Query::KeptSlip {
        record,
        request_id: request(1),
    });
    let review = ReviewLargeSale {
        original: Page::try_from(kept).unwrap().rows.pop(),
        ..slip_review(1, 7, true)
    };
    let confirmed = shard.apply_about(7, CommandBody::ReviewLargeSale(review));
    assert_eq!(
        SlipOutcome::try_from(confirmed).unwrap().result,
        SlipResult::Accepted
    );
    assert_eq!(
        recorded(shard.apply_about(7, sale(2, 7, 1, 1)))
            .verdict
            .denied,
        Some(DenialReason::OverLimit)
    );
}

#[test]
fn the_slip_of_a_pump_awaits_confirmation_also_after_its_grant_is_erased() {
    let mut shard = Shard::extended();
    shard.decide(rice(7, 10_000).or_less().sale(1));
    shard.assert_result(
        rice(7, 1_300_000).slip(1, NINE_MS),
        SlipResult::AwaitsConfirmation,
    );
    shard.pass_days(100);
    let awaited = shard.page::<RecordSlip>(&Query::AwaitedSlips(first_page(9)));
    assert_eq!(awaited.len(), 1);
    shard.assert_result(review(1, 7, true), SlipResult::OverQuotaRecorded);
    assert_eq!(
        (shard.handed_over(), shard.rice_left()),
        (vec![1_300_000], 0)
    );
}

#[test]
fn an_old_file_does_not_bring_back_a_holder_whom_a_later_one_has_struck_off() {
    let mut shard = Shard::extended();
    let (entitled, struck_off) = (entitlement("small", 1, None), Entitlement::default());
    assert_eq!(shard.import(1, entitled, MONDAY_MS), RowChange::Added);
    assert_eq!(shard.import(1, struck_off, NINE_MS), RowChange::Replaced);
    // The same files in the other order.
    assert_eq!(shard.import(2, struck_off, NINE_MS), RowChange::Added);
    assert_eq!(shard.import(2, entitled, MONDAY_MS), RowChange::Outdated);
    shard.pass_days(500);
    for who in [1, 2] {
        assert_eq!(shard.import(who, entitled, MONDAY_MS), RowChange::Outdated);
    }
}

#[test]
fn a_household_of_any_size_is_erased_after_its_entitlement() {
    let mut shard = Shard::extended();
    for members in [1, 4] {
        let ending = Entitlement {
            then: None,
            ..entitlement("large", members, Some("2020-03-31"))
        };
        shard.import(members.into(), ending, MONDAY_MS);
    }
    let erased = |shard: &Shard| [1, 4].map(|who| shard.has_only_date_of(who));
    shard.pass_days(limits::ERASE_AFTER_DAYS_DEFAULT.into());
    assert_eq!(erased(&shard), [false; 2]);
    shard.pass_days(25);
    assert_eq!(erased(&shard), [true; 2]);
}
