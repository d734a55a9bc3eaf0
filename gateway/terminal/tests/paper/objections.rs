//! A terminal refuses what it knows to be wrong, unless the clerk overrules it.

use quorate_client::{NationalId, Order, WriteError};
use quorate_proto::{quantity::Amount, status::ErrorReason};
use quorate_terminal::{Objection, SellError, Sold};

use crate::support::{NetworkConditions::*, *};

/// A terminal that has sold the whole ration of [`sale`] online.
fn after_a_ration() -> (Ledger, Disk, Shop) {
    let (ledger, disk, shop) = new_shop(Ledger::counting(two_a_week()));
    sell(&shop, 1).unwrap();
    (ledger, disk, shop)
}

fn order_of(citizen: NationalId) -> Order {
    Order::single(citizen, sale().program, Amount::whole(2))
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
    ledger.set(Down);
    sell_order(&shop, 2, &newcomer()).unwrap();
    let (mut order, before) = (Order::from(sale()), disk.bytes());
    for refusal in [
        sell_order(&shop, 3, &order).err(),
        sell_order(&shop, 3, &newcomer()).err(),
        write_order(&shop, 3, &order).err(),
    ] {
        let used_up = [Objection::OverAmount(Amount::ZERO)];
        assert!(
            matches!(refusal, Some(SellError::Objected { objections, .. }) if objections == used_up)
        );
    }
    assert_eq!(disk.bytes(), before);

    order.override_stored_rule = true;
    sell_order(&shop, 3, &order).unwrap();
    // A repetition gets its first answer.
    sell(&shop, 3).unwrap();
    assert_eq!(shop.journal().lock().slips().waiting(), 2);
}

#[test]
fn a_refused_sale_that_the_ledger_may_have_granted_is_taken_back() {
    for network in [LostThere, LostBack] {
        let (ledger, _, shop) = after_a_ration();
        ledger.set(network);
        sell(&shop, 2).unwrap_err();
        ledger.set(Fine);
        assert_eq!(run(shop.hand_in()).waiting, 0);
        assert!(ledger.counts(request_id(1)) && !ledger.counts(request_id(2)));
        assert_eq!(shop.journal().lock().slips().problems(), []);
    }
}

#[test]
fn a_slip_is_not_the_answer_to_another_sale_with_its_request_id() {
    let shop = point_of_sale(&Ledger::new(), &Disk::default());
    let sell = |order| write_order(&shop, 1, &order);
    sell(sale().into()).unwrap();
    let less = Order::single(sale().citizen, sale().program, Amount::whole(1));
    for other in [newcomer(), less] {
        assert_eq!(reason(sell(other)), Some(ErrorReason::RequestIdConflict));
    }
}

#[test]
fn a_wrong_check_digit_needs_a_confirmation_that_only_a_korean_number_can_have() {
    for network in [Fine, Down] {
        let (ledger, _, shop) = after_a_ration();
        ledger.set(network);
        let korean = NationalId::new(NationalId::KR_RRN, "900101-1234567");
        let taiwanese = NationalId::new("TW-NID", "A123456780").confirmed();
        for id in [korean.clone(), taiwanese] {
            let mut order = order_of(id);
            order.override_stored_rule = true;
            let online = sell_order(&shop, 2, &order);
            let on_paper = write_order(&shop, 2, &order);
            assert_eq!(
                [reason(online), reason(on_paper)],
                [Some(ErrorReason::InvalidCitizenId); 2]
            );
        }
        let sold = sell_order(&shop, 2, &order_of(korean.confirmed()));
        assert_eq!(matches!(sold.unwrap(), Sold::Online(_)), network == Fine);
    }
}
