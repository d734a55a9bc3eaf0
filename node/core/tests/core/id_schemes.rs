//! IDs of schemes that the program does not accept.

use quorate_proto::{
    counts::{DayCounts, DayKey},
    id_scheme::IdScheme,
    sale::{SaleRequest, Verdict},
};

use crate::common::*;

/// One unit for another key of the same person: the number was typed under another scheme.
fn of_scheme(id_scheme: IdScheme) -> SaleRequest {
    SaleRequest {
        id_scheme,
        ..sale_request(8, 1, 1)
    }
}

#[test]
fn a_person_has_no_second_ration_under_another_scheme() {
    let mut shard = Shard::new(2, 2);
    assert_eq!(shard.sell(1, 7, 2).denied, None);
    let refused = Some(DenialReason::IdSchemeNotAccepted);
    for (id, scheme) in [(2, IdScheme::TwNid), (3, IdScheme::Voucher)] {
        let checked: Verdict = shard.ask(&Query::Check(of_scheme(scheme)));
        assert_eq!((checked.denied, checked.next_eligible_ms), (refused, None));
        let sold = shard.decide(record_sale(id, of_scheme(scheme)));
        assert_eq!((sold.denied, sold.next_eligible_ms), (refused, None));
    }
    assert!(shard.sales(8).is_empty());
    let accepted = record_sale(4, of_scheme(IdScheme::KrRrn));
    assert_eq!(shard.decide(accepted).denied, None);
}

#[test]
fn recorded_sales_with_a_wrong_check_digit_are_counted() {
    let mut shard = Shard::new(2, 2);
    let mistyped = SaleRequest {
        id_mismatch: true,
        ..sale_request(7, 1, 1)
    };
    for id in 1..=3 {
        // The third is denied.
        shard.apply(record_sale(id, mistyped.clone()));
    }
    shard.sell(4, 8, 1);
    shard.record_slip(RecordSlip {
        sale: mistyped,
        ..slip(5, 7, 1, NINE_MS - 1)
    });
    let days = shard.page::<(DayKey, DayCounts)>(&daily(20_200_101, 20_991_231, first_page(500)));
    let counts: Vec<_> = days.iter().map(|(_, day)| day.id_mismatches).collect();
    assert_eq!(counts, [3]);
}

#[test]
fn a_slip_of_another_scheme_is_recorded_and_marked() {
    let mut shard = Shard::new(2, 2);
    let sold = shard.record_slip(RecordSlip {
        sale: of_scheme(IdScheme::Voucher),
        ..slip(1, 8, 1, NINE_MS - 1)
    });
    let irregular = Some(DenialReason::IdSchemeNotAccepted);
    assert_eq!(
        (sold.result, sold.irregularity),
        (SlipResult::Accepted, irregular)
    );
    let sales = shard.sales(8);
    assert_eq!((sales.len(), sales[0].irregularity), (1, irregular));
}
