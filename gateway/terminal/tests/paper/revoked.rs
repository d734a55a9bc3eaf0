//! A revoked device writes no slips, also after a restart.

use quorate_client::{DeviceKey, SessionError, WriteError};
use quorate_proto::status::ErrorReason;
use quorate_terminal::{SellError, Sold};

use crate::{
    PATIENCE, point_of_sale, run,
    support::{Disk, Ledger, NetworkConditions, request_id, sale},
};

/// A terminal that has sold once, and whose device is then revoked without its knowledge.
fn revoked_terminal() -> (Ledger, Disk) {
    let (ledger, disk) = (Ledger::new(), Disk::default());
    run(point_of_sale(&ledger, &disk).sell(request_id(1), &sale(), PATIENCE)).unwrap();
    ledger.set(NetworkConditions::Revoked);
    (ledger, disk)
}

/// Starts the terminal, and sells without a gateway.
fn sells_on_paper(ledger: &Ledger, disk: &Disk) -> bool {
    let shop = point_of_sale(ledger, disk);
    match shop.sell_on_paper(request_id(9), &sale(), String::new(), false) {
        Ok(_) => true,
        Err(SellError::Refused(WriteError::Session(SessionError::Rejected(rejection)))) => {
            assert_eq!(rejection.reason, Some(ErrorReason::DeviceRevoked));
            false
        }
        Err(other) => panic!("{other}"),
    }
}

#[test]
fn a_revocation_that_a_sale_has_met_outlasts_a_restart() {
    let (ledger, disk) = revoked_terminal();
    run(point_of_sale(&ledger, &disk).sell(request_id(2), &sale(), PATIENCE)).unwrap_err();
    assert!(!sells_on_paper(&ledger, &disk));
}

#[test]
fn so_does_one_that_a_login_has_met() {
    let (ledger, disk) = revoked_terminal();
    run(point_of_sale(&ledger, &disk).default_program(PATIENCE)).unwrap_err();
    assert!(!sells_on_paper(&ledger, &disk));
}

#[test]
fn the_journal_sells_again_with_a_new_key() {
    let (mut ledger, disk) = revoked_terminal();
    run(point_of_sale(&ledger, &disk).default_program(PATIENCE)).unwrap_err();
    ledger.identity.key = DeviceKey::from_seed(&[8; 32]);
    assert!(sells_on_paper(&ledger, &disk));
}

/// As after a restore from before the revocation.
#[test]
fn a_device_that_is_accepted_again_sells_again() {
    let (ledger, disk) = revoked_terminal();
    run(point_of_sale(&ledger, &disk).default_program(PATIENCE)).unwrap_err();
    ledger.set(NetworkConditions::Fine);
    let sold = run(point_of_sale(&ledger, &disk).sell(request_id(2), &sale(), PATIENCE));
    assert!(matches!(sold, Ok(Sold::Online(_))));
    assert!(sells_on_paper(&ledger, &disk));
}

#[test]
fn an_unanswered_sale_that_may_not_go_on_paper_is_taken_back() {
    for network in [NetworkConditions::LostThere, NetworkConditions::LostBack] {
        let (ledger, disk) = revoked_terminal();
        let shop = point_of_sale(&ledger, &disk);
        run(shop.sell(request_id(2), &sale(), PATIENCE)).unwrap_err();
        ledger.set(network);
        run(shop.sell(request_id(3), &sale(), PATIENCE)).unwrap_err();
        ledger.set(NetworkConditions::Fine);
        assert_eq!(run(shop.hand_in()).waiting, 0);
        assert!(!ledger.counts(request_id(3)));
        assert_eq!(shop.journal().lock().slips().problems(), []);
    }
}
