//! What reports say of slips and exceptions: by what held when they were sold, and after later settlements and voids.

use quorate_proto::{program::Product, sale::DenialDetail, stock::ListedSale};

use crate::{
    common::*,
    extended::{self, Order, block, register, rice, settle},
};

/// A product, its steps, those beyond the ration, and the reason.
pub(crate) type Fault = (String, u32, u32, DenialReason, Option<DenialDetail>);

impl Shard {
    pub(crate) fn faults(&mut self) -> Vec<Fault> {
        self.settle();
        let fault = |(_, ListedSale { sale, .. }): ReportRow| {
            let ((reason, detail), product) = (sale.fault().unwrap(), sale.product.to_string());
            (product, sale.quantity, sale.over_by, reason, detail)
        };
        self.irregular(99).into_iter().map(fault).collect()
    }
}

fn over(product: &str, steps: u32, over_by: u32) -> Fault {
    let reason = DenialReason::OverLimit;
    (product.to_owned(), steps, over_by, reason, None)
}

fn not_entitled(product: &str, steps: u32) -> Fault {
    let (reason, detail) = (DenialReason::OverLimit, Some(DenialDetail::NotEntitled));
    (product.to_owned(), steps, steps, reason, detail)
}

#[test]
fn a_slip_to_a_holder_without_a_ration_is_wholly_beyond_it() {
    let mut shard = Shard::extended();
    let outcome = shard.uploaded(rice(99, 200_000).slip(1, NINE_MS));
    assert_eq!(
        (outcome.result, outcome.over_by),
        (SlipResult::OverQuotaRecorded, 200_000)
    );
    assert_eq!(shard.faults(), [not_entitled("rice", 200_000)]);
    assert_eq!(
        (
            shard.today().still_over_quota(),
            shard.today().irregular_sales
        ),
        (1, Some(1))
    );
}

#[test]
fn a_basket_is_reported_by_the_lines_that_are_at_fault() {
    let mut shard = Shard::extended();
    shard.uploaded(Order::of(7, &[("rice", 9000), ("oil", 5)]).slip(1, NINE_MS));
    assert_eq!(shard.faults(), [over("oil", 5, 3)]);
}

#[test]
fn a_slip_is_judged_by_the_class_the_card_and_the_program_of_its_time() {
    let mut shard = Shard::extended();
    shard.now_ms += DAY_MS;
    let mut draft: ProgramDraft = extended::program().with_version(2).to_draft();
    draft.rules[0].sale_quantity_max = 1;
    let stricter = put_program(draft);
    shard.batch(vec![register(7, "other", 1), block(7, 1), stricter]);
    let lawful = shard.uploaded(rice(7, 9000).card(0).slip(1, NINE_MS));
    assert_eq!(
        (lawful.result, lawful.irregularity),
        (SlipResult::Accepted, None)
    );
    assert_eq!(shard.faults(), []);

    shard.uploaded(rice(7, 500).card(0).slip(2, shard.now_ms));
    let blocked = (
        DenialReason::IdSchemeNotAccepted,
        Some(DenialDetail::CardNotValid),
    );
    assert_eq!(
        shard.faults(),
        [("rice".to_owned(), 500, 500, blocked.0, blocked.1)]
    );
}

#[test]
fn a_slip_from_before_its_product_was_added_is_reported() {
    let mut shard = Shard::extended();
    shard.apply(register(7, "large", 1));
    shard.now_ms += DAY_MS;
    let mut draft: ProgramDraft = extended::program().with_version(2).to_draft();
    draft
        .products
        .push(Product::new("salt".parse().unwrap(), "Salt"));
    shard.apply(put_program(draft));
    shard.uploaded(Order::of(7, &[("salt", 100)]).slip(1, shard.now_ms));
    assert_eq!(shard.faults(), []);

    shard.uploaded(Order::of(7, &[("salt", 200)]).slip(2, NINE_MS));
    assert_eq!(shard.faults(), [not_entitled("salt", 200)]);
}

#[test]
fn an_exception_is_reported_as_it_was_settled() {
    let mut shard = Shard::extended();
    shard.decide(rice(7, 100_000).exception("storm").or_less().sale(1));
    assert_eq!(shard.faults(), [over("rice", 100_000, 90_000)]);
    shard.apply(settle(2, 7, 1, &[("rice", 5000)]));
    assert_eq!(
        (shard.faults(), shard.today().still_over_quota()),
        (Vec::new(), 0)
    );
}

#[test]
fn undoing_a_sale_clears_the_slip_that_exceeded_the_ration_beside_it() {
    let mut shard = Shard::extended();
    shard.decide(rice(7, 8000).sale(1));
    shard.uploaded(rice(7, 7000).slip(2, NINE_MS));
    shard.uploaded(rice(7, 4000).slip(3, NINE_MS));
    assert_eq!(
        shard.faults(),
        [over("rice", 7000, 5000), over("rice", 4000, 4000)]
    );
    shard.apply(void(4, 7, 1, 1));
    assert_eq!(shard.faults(), [over("rice", 4000, 1000)]);
}

#[test]
fn of_two_slips_with_one_stamp_the_later_is_at_fault_wherever_they_are_stored() {
    for denials in [0, 60] {
        let mut shard = Shard::extended();
        shard.decide(rice(7, 10_000).sale(1));
        shard.uploaded(rice(7, 7000).slip(2, NINE_MS));
        shard.uploaded(rice(7, 3000).slip(3, NINE_MS));
        // These fill the record, so that its sales get rows of their own.
        for id in 0..denials {
            shard.decide(rice(7, 1).sale(100 + id));
        }
        shard.apply(settle(4, 7, 1, &[("rice", 9000)]));
        shard.apply(settle(5, 7, 2, &[("rice", 2000)]));
        assert_eq!(
            shard.faults(),
            [over("rice", 2000, 1000), over("rice", 3000, 3000)],
            "{denials} denials"
        );
    }
}

#[test]
fn an_undone_slip_is_not_among_the_last_flagged_ones_wherever_they_are_stored() {
    let last = 2 + quorate_core::limits::FLAGS_FOLLOWED_MAX as u64;
    for denials in [0, 60] {
        let mut shard = Shard::extended();
        shard.decide(rice(7, 10_000).sale(1));
        shard.uploaded(rice(7, 1500).slip(2, NINE_MS));
        for id in 3..=last {
            shard.uploaded(rice(7, 1000).slip(id, NINE_MS));
        }
        for id in 0..denials {
            shard.decide(rice(7, 1).sale(100 + id));
        }
        // The first slip is one too old to follow this settlement, until a later one is undone.
        shard.apply(settle(50, 7, 1, &[("rice", 9000)]));
        assert!(shard.faults().contains(&over("rice", 1500, 1500)));
        shard.apply(void(51, 7, last, 1));
        let faults = shard.faults();
        assert!(
            faults.contains(&over("rice", 1500, 500)),
            "{denials} denials"
        );
    }
}
