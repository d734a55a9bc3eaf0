//! A slip that the clerk undoes never counts, whatever had reached the ledger and whatever fails afterwards.

use quorate_client::new_request_id;
use quorate_proto::v1::{SlipRejection, VoidRefusal};
use quorate_terminal::{Objection, SellError, UndoError, UndoState, limits};

use crate::support::{NetworkConditions::*, *};

const FAULTS: [NetworkConditions; 4] = [Down, LostThere, LostBack, NotDecided];

#[test]
fn an_undone_slip_ends_as_undone_after_any_lost_message_and_any_loss_of_power() {
    let (sold, kept, void) = (request_id(1), request_id(2), request_id(3));
    for at_sale in FAULTS {
        for at_upload in FAULTS.into_iter().chain([Fine]) {
            for power_fails_at in 0..12 {
                let case = format!("{at_sale:?}, {at_upload:?}, operation {power_fails_at}");
                let (ledger, disk, shop) = new_shop(Ledger::new());
                ledger.set(at_sale);
                run(shop.sell(sold, &sale(), PATIENCE)).unwrap();
                run(shop.sell(kept, &sale(), PATIENCE)).unwrap();

                ledger.set(at_upload);
                disk.fail_at(power_fails_at);
                let is_acknowledged = run(shop.undo(sold, void, PATIENCE)).is_ok();
                run(shop.hand_in());

                disk.power_on(0);
                ledger.set(Fine);
                let shop = point_of_sale(&ledger, &disk);
                let report = run(shop.hand_in());
                assert_eq!(report.waiting, 0, "{case}");
                assert_eq!(ledger.counts(sold), !is_acknowledged, "{case}");
                assert!(ledger.counts(kept), "{case}");
                let state = disk.slips().undo_state(sold);
                assert_eq!(
                    state,
                    is_acknowledged.then_some(UndoState::Undone),
                    "{case}"
                );
            }
        }
    }
}

#[test]
fn a_slip_that_can_never_be_recorded_stops_waiting_when_it_is_undone() {
    for (rejection, state) in [
        (SlipRejection::ClockBehind, UndoState::Undone),
        (SlipRejection::Malformed, UndoState::Undone),
        // Another gateway may have the key, and may be recording an earlier upload.
        (SlipRejection::UnreadableId, UndoState::Waiting),
    ] {
        let (ledger, _, shop) = new_shop(Ledger::new());
        *ledger.rejection.lock() = rejection;
        write_slip(&shop, 1).unwrap();
        assert_eq!(
            run(shop.undo(request_id(1), request_id(2), PATIENCE)).unwrap(),
            state
        );

        *ledger.rejection.lock() = SlipRejection::Unspecified;
        assert_eq!(run(shop.hand_in()).waiting, 0);
        assert!(!ledger.counts(request_id(1)), "{rejection:?}");
    }
}

#[test]
fn a_void_does_not_hit_another_sale_with_the_same_request_id() {
    let (ledger, _, shop) = new_shop(Ledger::new());
    sell(&shop, 1).unwrap();
    write_slip(&shop, 1).unwrap();
    *ledger.rejection.lock() = SlipRejection::RequestIdConflict;
    run(shop.undo(request_id(1), request_id(2), PATIENCE)).unwrap();
    assert!(ledger.counts(request_id(1)));
}

#[test]
fn a_refused_void_is_shown_and_can_be_tried_again() {
    let (ledger, disk, shop) = new_shop(Ledger::new());
    let undo = |void| run(shop.undo(request_id(1), request_id(void), PATIENCE));
    assert!(matches!(undo(2), Err(UndoError::NoSlip)));
    write_slip(&shop, 1).unwrap();
    assert!(matches!(undo(1), Err(UndoError::SameRequestId)));

    *ledger.refusal.lock() = VoidRefusal::TooManyToday;
    assert_eq!(
        undo(2).unwrap(),
        UndoState::Refused(VoidRefusal::TooManyToday)
    );
    assert_eq!(disk.slips().waiting(), 0);
    *ledger.refusal.lock() = VoidRefusal::Unspecified;
    assert_eq!(undo(3).unwrap(), UndoState::Undone);

    let again = sell(&shop, 1);
    assert!(matches!(again, Err(SellError::Refused(_))));
}

#[test]
fn compaction_keeps_a_void_that_waits() {
    let (ledger, disk, shop) = new_shop(Ledger::new());
    run(shop.prepare(sale().program, PATIENCE)).unwrap();
    write_slip(&shop, 1).unwrap();
    run(shop.hand_in());
    while disk.bytes().len() as u64 <= limits::COMPACT_ABOVE_BYTES {
        shop.sell_on_paper(new_request_id(&env()), &sale(), String::new(), false)
            .unwrap();
    }
    shop.journal()
        .lock()
        .undo(request_id(1), request_id(2))
        .unwrap();
    *ledger.loses_voids.lock() = true;
    assert_eq!(run(shop.hand_in()).waiting, 1);

    let slips = disk.slips();
    assert_eq!(slips.entries().len(), ledger.recorded.lock().len());
    assert_eq!(slips.undo_state(request_id(1)), Some(UndoState::Waiting));
    assert!(slips.review(&sale(), env().unix_ms()).is_rule_known);
    assert_eq!(slips.programs().len(), 2);
}

/// Written by the first build that could undo slips, on a demo with `kr-mask-2020` on Wednesday 11 March 2020. Never write it
/// again: journals outlive the program that wrote them.
#[test]
fn a_journal_with_undone_slips_and_rules_opens_whole() {
    const NOON_MS: i64 = 1_583_895_600_000;
    let slips = Disk::with_journal(include_bytes!("undone.journal")).slips();
    let states = slips
        .entries()
        .iter()
        .map(|it| slips.undo_state(it.slip.request_id()));
    let states: Vec<_> = states.collect();
    assert_eq!(
        states,
        [Some(UndoState::Undone), Some(UndoState::Waiting), None]
    );
    assert_eq!(slips.waiting(), 2);
    let default = slips.programs()[0];
    assert_eq!(
        (default.id.as_str(), default.first_product.as_str()),
        ("kr-mask-2020", "kf-mask")
    );
    let mut born_in_1990 = sale();
    born_in_1990.program = default.id;
    let objections = slips.review(&born_in_1990, NOON_MS).objections;
    assert_eq!(objections, [Objection::NotTheirDay]);
}

#[test]
fn a_slip_whose_online_attempt_was_undone_elsewhere_is_a_problem() {
    let (ledger, _, shop) = new_shop(Ledger::new());
    ledger.set(LostBack);
    sell(&shop, 1).unwrap();
    ledger.voided.lock().insert(request_id(1));
    ledger.set(Fine);
    assert_eq!(run(shop.hand_in()).waiting, 0);
    let problems = || shop.journal().lock().slips().problems();
    assert_eq!(
        problems()[0].kind,
        quorate_terminal::ProblemKind::UndoneElsewhere
    );
    run(shop.undo(request_id(1), request_id(2), PATIENCE)).unwrap();
    assert_eq!(problems(), []);
}
