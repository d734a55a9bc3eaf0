//! A terminal refuses what it knows to be wrong, unless the clerk overrules it.

use quorate_client::{NationalId, Order, WriteError};
use quorate_proto::{quantity::Amount, status::ErrorReason, v1::RulePeriod};
use quorate_terminal::{Objection, PointOfSale, SellError, Sold};

use crate::{
    PATIENCE, point_of_sale, run,
    support::{Disk, Ledger, NetworkConditions, request_id, sale, two_a_week},
};

/// A terminal that has sold the whole ration of [`sale`] online.
fn after_a_ration() -> (Ledger, Disk, PointOfSale<Ledger>) {
    let period = RulePeriod {
        window_start: two_a_week().start,
        ..two_a_week()
    };
    let ledger = Ledger {
        periods: vec![period],
        ..Ledger::new()
    };
    let disk = Disk::default();
    let shop = point_of_sale(&ledger, &disk);
    run(shop.sell(request_id(1), &sale(), PATIENCE)).unwrap();
    (ledger, disk, shop)
}

fn order_of(citizen: NationalId) -> Order {
    Order::single(citizen, sale().program, Amount::whole(2))
}

fn newcomer() -> Order {
    order_of(NationalId::new(NationalId::KR_RRN, "850504-1991415"))
}

fn reason<T: std::fmt::Debug>(result: Result<T, SellError>) -> Option<ErrorReason> {
    match result {
        Err(SellError::Refused(WriteError::Rejected(rejection))) => rejection.reason,
        other => panic!("not rejected: {other:?}"),
    }
}

#[test]
fn a_second_ration_needs_the_clerk_and_a_first_does_not() {
    let (ledger, disk, shop) = after_a_ration();
    ledger.set(NetworkConditions::Down);
    run(shop.sell_order(request_id(2), &newcomer(), PATIENCE)).unwrap();
    let (mut order, before) = (Order::from(sale()), disk.bytes());
    for refusal in [
        run(shop.sell_order(request_id(3), &order, PATIENCE)).err(),
        run(shop.sell_order(request_id(3), &newcomer(), PATIENCE)).err(),
        shop.sell_order_on_paper(request_id(3), &order, String::new(), false)
            .err(),
    ] {
        let used_up = [Objection::OverAmount(Amount::ZERO)];
        assert!(
            matches!(refusal, Some(SellError::Objected { objections, .. }) if objections == used_up)
        );
    }
    assert_eq!(disk.bytes(), before);

    order.override_stored_rule = true;
    run(shop.sell_order(request_id(3), &order, PATIENCE)).unwrap();
    // A repetition gets its first answer.
    run(shop.sell(request_id(3), &sale(), PATIENCE)).unwrap();
    assert_eq!(shop.journal().lock().slips().waiting(), 2);
}

#[test]
fn a_refused_sale_that_the_ledger_may_have_granted_is_taken_back() {
    for network in [NetworkConditions::LostThere, NetworkConditions::LostBack] {
        let (ledger, _, shop) = after_a_ration();
        ledger.set(network);
        run(shop.sell(request_id(2), &sale(), PATIENCE)).unwrap_err();
        ledger.set(NetworkConditions::Fine);
        assert_eq!(run(shop.hand_in()).waiting, 0);
        assert!(ledger.counts(request_id(1)) && !ledger.counts(request_id(2)));
        assert_eq!(shop.journal().lock().slips().problems(), []);
    }
}

#[test]
fn a_slip_is_not_the_answer_to_another_sale_with_its_request_id() {
    let shop = point_of_sale(&Ledger::new(), &Disk::default());
    let sell = |order| shop.sell_order_on_paper(request_id(1), &order, String::new(), false);
    sell(sale().into()).unwrap();
    let less = Order::single(sale().citizen, sale().program, Amount::whole(1));
    for other in [newcomer(), less] {
        assert_eq!(reason(sell(other)), Some(ErrorReason::RequestIdConflict));
    }
}

#[test]
fn a_wrong_check_digit_needs_a_confirmation_that_only_a_korean_number_can_have() {
    for network in [NetworkConditions::Fine, NetworkConditions::Down] {
        let (ledger, _, shop) = after_a_ration();
        ledger.set(network);
        let korean = NationalId::new(NationalId::KR_RRN, "900101-1234567");
        let taiwanese = NationalId::new("TW-NID", "A123456780").confirmed();
        for id in [korean.clone(), taiwanese] {
            let mut order = order_of(id);
            order.override_stored_rule = true;
            let online = run(shop.sell_order(request_id(2), &order, PATIENCE));
            let on_paper = shop.sell_order_on_paper(request_id(2), &order, String::new(), false);
            assert_eq!(
                [reason(online), reason(on_paper)],
                [Some(ErrorReason::InvalidCitizenId); 2]
            );
        }
        let sold = run(shop.sell_order(request_id(2), &order_of(korean.confirmed()), PATIENCE));
        assert_eq!(
            matches!(sold.unwrap(), Sold::Online(_)),
            network == NetworkConditions::Fine
        );
    }
}
