//! A revoked device writes no slips, also after a restart.

use quorate_client::{DeviceKey, SessionError, WriteError};
use quorate_proto::status::ErrorReason;
use quorate_terminal::{SellError, Sold};

use crate::support::{NetworkConditions::*, *};

/// A terminal that has sold once, and whose device is then revoked without its knowledge.
fn revoked_terminal() -> (Ledger, Disk) {
    let (ledger, disk) = (Ledger::new(), Disk::default());
    sell(&point_of_sale(&ledger, &disk), 1).unwrap();
    ledger.set(Revoked);
    (ledger, disk)
}

/// Starts the terminal, and sells without a gateway.
fn sells_on_paper(ledger: &Ledger, disk: &Disk) -> bool {
    let shop = point_of_sale(ledger, disk);
    match write_slip(&shop, 9) {
        Ok(_) => true,
        Err(SellError::Refused(WriteError::Session(SessionError::Rejected(rejection)))) => {
            assert_eq!(rejection.reason, Some(ErrorReason::DeviceRevoked));
            false
        }
        Err(other) => panic!("{other}"),
    }
}

#[test]
fn a_revocation_outlasts_a_restart_until_the_device_has_a_new_key_or_is_accepted_again() {
    for is_met_by_a_sale in [true, false] {
        let (ledger, disk) = revoked_terminal();
        let shop = point_of_sale(&ledger, &disk);
        if is_met_by_a_sale {
            sell(&shop, 2).unwrap_err();
        } else {
            run(shop.default_program(PATIENCE)).unwrap_err();
        }
        assert!(!sells_on_paper(&ledger, &disk));

        let mut rekeyed = ledger.clone();
        rekeyed.identity.insert(IDENTITY.clone()).key = DeviceKey::from_seed(&[8; 32]);
        assert!(sells_on_paper(&rekeyed, &Disk::with_journal(&disk.bytes())));

        // As after a restore from before the revocation.
        ledger.set(Fine);
        let sold = sell(&point_of_sale(&ledger, &disk), 3);
        assert!(matches!(sold, Ok(Sold::Online(_))));
        assert!(sells_on_paper(&ledger, &disk));
    }
}

#[test]
fn an_unanswered_sale_that_may_not_go_on_paper_is_taken_back() {
    for network in [LostThere, LostBack] {
        let (ledger, disk) = revoked_terminal();
        let shop = point_of_sale(&ledger, &disk);
        sell(&shop, 2).unwrap_err();
        ledger.set(network);
        sell(&shop, 3).unwrap_err();
        ledger.set(Fine);
        assert_eq!(run(shop.hand_in()).waiting, 0);
        assert!(!ledger.counts(request_id(3)));
        assert_eq!(shop.journal().lock().slips().problems(), []);
    }
}
