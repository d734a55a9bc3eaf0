//! Whatever fails, every sale on paper is recorded exactly once.
#![allow(clippy::unwrap_used, reason = "tests")]

mod batches;
mod clock;
mod line;
mod objections;
mod pumps;
mod resend;
mod revoked;
mod rules;
mod support;
mod undo;

use std::collections::BTreeSet;

use proptest::prelude::*;
use quorate_client::{
    ErrorReason, NationalId, Order, Rejection, RequestId, SaleRequest, SessionError, WriteError,
    new_request_id,
};
use quorate_proto::{
    time::timestamp,
    v1::{SlipOutcome, SlipRejection},
};
use quorate_terminal::{Journal, PointOfSale, SellError, SharedJournal, Sold, limits};
use support::{NetworkConditions::*, *};

#[test]
fn a_sale_without_an_answer_goes_on_paper_under_its_own_id() {
    let (ledger, _, shop) = new_shop(Ledger::new());
    let cases = [
        (Down, false, SlipOutcome::Accepted),
        (LostThere, true, SlipOutcome::Accepted),
        (LostBack, true, SlipOutcome::Duplicate),
    ];
    for ((network, maybe_recorded, expected), number) in cases.into_iter().zip(1..) {
        ledger.set(network);
        let id = request_id(number);
        let Sold::OnPaper(receipt) = run(shop.sell(id, &sale(), PATIENCE)).unwrap() else {
            panic!("{network:?}: there was an answer");
        };
        assert_eq!(receipt.request_id, id);
        assert_eq!(receipt.maybe_recorded, maybe_recorded, "{network:?}");
        assert_eq!((receipt.sequence, receipt.waiting), (number.into(), 1));

        ledger.set(Fine);
        let report = run(shop.hand_in());
        assert_eq!(report.answers[0].outcome(), expected, "{network:?}");
        assert_eq!(report.waiting, 0);
        assert_eq!(ledger.recorded.lock()[&id], 1);
    }
}

#[test]
fn an_online_sale_writes_no_slip_and_stores_the_key() {
    let (_, disk, first) = new_shop(Ledger::new());
    let sold = sell(&first, 1).unwrap();
    assert!(matches!(sold, Sold::Online(_)));
    assert_eq!(first.journal().lock().slips().waiting(), 0);

    // The next one was never online itself, and can seal IDs all the same.
    let offline = Ledger {
        key: None,
        ..Ledger::new()
    };
    offline.set(Down);
    let second = point_of_sale(&offline, &disk);
    let sold = sell(&second, 2).unwrap();
    assert!(matches!(sold, Sold::OnPaper(_)));
}

#[test]
fn without_a_key_nothing_is_sold_on_paper() {
    let ledger = Ledger {
        key: None,
        ..Ledger::new()
    };
    ledger.set(Down);
    let disk = Disk::default();
    let error = sell(&point_of_sale(&ledger, &disk), 1).unwrap_err();
    assert!(matches!(error, SellError::NoKey));

    let shop = PointOfSale::new(ledger, disk.journal(), Some(sealing_key()), env());
    sell(&shop, 1).unwrap();
}

#[test]
fn an_invalid_id_is_refused_and_not_echoed() {
    let (ledger, disk) = (Ledger::new(), Disk::default());
    ledger.set(Down);
    let shop = point_of_sale(&ledger, &disk);
    let mistyped = SaleRequest {
        citizen: NationalId::new(NationalId::KR_RRN, "901301-1234568"),
        ..sale()
    };
    let error = run(shop.sell(request_id(1), &mistyped, PATIENCE)).unwrap_err();
    assert!(matches!(error, SellError::Shape(_)));
    assert!(!error.to_string().contains("9013"));
    assert_eq!(shop.journal().lock().slips().waiting(), 0);
}

/// Dated last week, it would leave this week's ration untouched.
#[test]
fn a_slip_has_the_time_of_the_ledger_if_the_clock_is_wrong() {
    const DAY_MS: i64 = 86_400_000;
    let now_ms = env().unix_ms();
    let ledger = Ledger {
        now_ms: Some(now_ms),
        ..Ledger::new()
    };
    let disk = Disk::default();
    let (clock, env) = TestClock::at(now_ms - 5 * DAY_MS);
    let open = || PointOfSale::new(ledger.clone(), disk.journal(), None, env.clone());
    sell(&open(), 1).unwrap();

    // Another program opens the journal.
    let slip = write_slip(&open(), 2).unwrap();
    assert_eq!(
        (slip.sold_at_ms, slip.clock_ahead_ms),
        (now_ms, -5 * DAY_MS)
    );
    assert!(!slip.is_time_wrong);
    let message = disk.slips().entries()[0].slip.message().clone();
    assert_eq!(message.sold_at, Some(timestamp(now_ms)));
    assert_eq!(message.answered_at, Some(timestamp(now_ms)));

    // Nobody can know how far it was set back, but the slip says that it was.
    *clock.wall_ms.lock() -= DAY_MS;
    assert!(write_slip(&open(), 3).unwrap().is_time_wrong);
}

#[test]
fn a_counter_that_knows_it_is_offline_sells_on_paper_at_once() {
    let (ledger, disk) = (Ledger::new(), Disk::default());
    let (clock, env) = TestClock::at(env().unix_ms());
    let open = || PointOfSale::new(ledger.clone(), disk.journal(), None, env.clone());
    let believed_ms = limits::OUTAGE_BELIEVED.as_millis() as i64;
    // The network, the time since the last sale, and how long a gateway was waited for.
    let sales = [
        (Down, 0, Some(PATIENCE)),
        (Down, 1, None),
        (Down, believed_ms - 2, None),
        // It looks again from time to time.
        (Down, 1, Some(PATIENCE)),
        (Fine, 1, None),
        (Fine, believed_ms, Some(PATIENCE)),
        (Fine, 1, Some(PATIENCE)),
        // A gateway may have the sale, so the next one asks as well.
        (LostThere, 1, Some(PATIENCE)),
        (LostThere, 1, Some(PATIENCE)),
    ];
    for ((network, passed_ms, expected), number) in sales.into_iter().zip(1..) {
        ledger.set(network);
        *clock.wall_ms.lock() += passed_ms;
        ledger.patience.lock().clear();
        // Another program each time, as `quorate terminal sell` is.
        sell(&open(), number).unwrap();
        let waited = ledger.patience.lock().clone();
        assert_eq!(waited, Vec::from_iter(expected), "sale {number}");
    }
}

#[test]
fn a_terminal_that_has_lost_its_time_still_sells_on_paper() {
    for program in ["mask", "fuel"] {
        let mut ledger = pumps::ledger();
        let (summary, _) = ledger.extended.as_mut().unwrap();
        (summary.cards, summary.id_schemes) = (0, vec![NationalId::KR_RRN.to_owned()]);
        let (ledger, disk, shop) = new_shop(ledger);
        let order = Order::from(SaleRequest::new(
            sale().citizen,
            program.parse().unwrap(),
            2,
        ));
        run(shop.prepare(order.sale.program, PATIENCE)).unwrap();
        ledger.set(Down);
        // In 1970, nobody was born in 1990.
        let shop = PointOfSale::new(ledger, disk.journal(), None, TestClock::at(60_000).1);
        assert!(
            matches!(sell_order(&shop, 1, &order), Ok(Sold::OnPaper(_))),
            "{program}"
        );
    }
}

#[test]
fn a_plain_sale_in_the_older_form_has_no_lines_on_its_slip_and_is_never_empty() {
    let (_, disk, shop) = new_shop(Ledger::new());
    write_slip(&shop, 1).unwrap();
    let slip = disk.slips().entries()[0].slip.message().clone();
    assert_eq!((&*slip.product, slip.quantity, slip.lines), ("", 2, vec![]));
    let nothing = SaleRequest::new(sale().citizen, sale().program, 0);
    write_order(&shop, 2, &nothing.into()).unwrap_err();
}

#[test]
fn an_upload_that_succeeds_ends_the_outage() {
    let (_, _, shop) = with_slips(1);
    assert!(shop.is_offline());

    run(shop.hand_in());
    assert!(!shop.is_offline());
    let sold = sell(&shop, 2).unwrap();
    assert!(matches!(sold, Sold::Online(_)));
}

#[test]
fn a_refused_request_is_never_sold_on_paper() {
    let rejection = Rejection::new(ErrorReason::InvalidQuantity, "too many");
    let at_login = WriteError::Session(SessionError::Rejected(rejection.clone()));
    for refusal in [WriteError::Rejected(rejection), at_login] {
        let error = Some(refusal.clone());
        let (_, disk, shop) = new_shop(Ledger {
            error,
            ..Ledger::new()
        });
        assert!(matches!(sell(&shop, 1), Err(SellError::Refused(found)) if found == refusal));
        assert_eq!(disk.slips().waiting(), 0);
    }
}

#[test]
fn a_journal_holds_no_readable_id() {
    let (_, disk, _) = with_slips(20);
    assert!(disk.bytes().len() > 20 * 200);
    let digits = NUMBER.replace('-', "");
    for part in [NUMBER, &digits, "900101", "1234568", "KR-RRN"] {
        assert!(!disk.contains(part.as_bytes()), "{part} is on the disk");
    }
}

/// A terminal that has sold so often during an outage, which has ended.
fn with_slips(count: u8) -> (Ledger, Disk, Shop) {
    let (ledger, disk, shop) = new_shop(Ledger::new());
    ledger.set(Down);
    for number in 1..=count {
        sell(&shop, number).unwrap();
    }
    ledger.set(Fine);
    (ledger, disk, shop)
}

#[test]
fn only_a_final_rejection_settles_a_slip() {
    let mut settling = Vec::new();
    let rejections = (1..).map_while(|number| SlipRejection::try_from(number).ok());
    for rejection in rejections {
        let (ledger, disk, _) = with_slips(1);
        *ledger.rejection.lock() = rejection;
        let reopened = point_of_sale(&ledger, &disk);
        run(reopened.hand_in());
        let reopened = point_of_sale(&ledger, &disk);
        let entry = reopened.journal().lock().slips().entries()[0].clone();
        let kept = entry.settled.as_ref().or(entry.refused.as_ref()).unwrap();
        assert_eq!(kept.answer.rejection(), rejection);
        assert_eq!(kept.answer.detail, "in words");
        if entry.settled.is_some() {
            settling.push(rejection);
            continue;
        }
        // The cause is removed.
        *ledger.rejection.lock() = SlipRejection::Unspecified;
        let report = run(reopened.hand_in());
        assert_eq!(report.answers[0].outcome(), SlipOutcome::Accepted);
        assert_eq!(report.waiting, 0, "{rejection:?}");
    }
    use SlipRejection::{InvalidQuantity, Malformed, NotConfirmed, RequestIdConflict};
    assert_eq!(
        settling,
        [InvalidQuantity, RequestIdConflict, Malformed, NotConfirmed]
    );
}

#[test]
fn a_long_journal_keeps_its_waiting_slips_and_its_numbers_and_shrinks_later() {
    let (ledger, disk, shop) = new_shop(Ledger::new());
    ledger.set(Down);
    let mut count = 0;
    while disk.bytes().len() <= limits::COMPACT_ABOVE_BYTES as usize {
        count += 1;
        run(shop.sell(new_request_id(&env()), &sale(), PATIENCE)).unwrap();
    }
    let longest = disk.bytes().len();
    ledger.set(Fine);
    *ledger.rejection.lock() = SlipRejection::UnreadableId;
    run(shop.hand_in());
    let slips = disk.slips();
    assert_eq!(slips.waiting(), count);
    assert!(slips.entries().iter().all(|entry| entry.refused.is_some()));
    assert_eq!(slips.next_sequence(), count as u64 + 1);

    *ledger.rejection.lock() = SlipRejection::Unspecified;
    assert_eq!(run(point_of_sale(&ledger, &disk).hand_in()).waiting, 0);
    let later_ms = limits::SETTLED_KEPT_MS + limits::EXPIRY_DELAY_MS;
    hand_in_after(later_ms, &point_of_sale(&ledger, &disk));
    assert!(disk.bytes().len() < longest / 2);
    let slips = disk.slips();
    assert_eq!(slips.entries().len(), 0);
    assert_eq!(slips.next_sequence(), count as u64 + 1);
    assert_eq!(slips.key(), Some(&sealing_key()));
    assert_eq!(ledger.recorded.lock().len(), count);
}

#[test]
fn a_slip_of_a_wrong_clock_is_corrected_and_recorded() {
    let (ledger, disk, shop) = with_slips(1);

    *ledger.rejection.lock() = SlipRejection::TooOld;
    run(shop.hand_in());

    let written = shop.journal().lock().slips().entries()[0].slip.clone();
    let corrected = written.sold_at(1_583_886_300_000, &IDENTITY);
    let replaced = shop.journal().lock().replace_slip(corrected.clone());
    replaced.unwrap();
    drop(shop);
    *ledger.rejection.lock() = SlipRejection::Unspecified;
    let reopened = point_of_sale(&ledger, &disk);
    let report = run(reopened.hand_in());
    assert_eq!((report.answers.len(), report.waiting), (1, 0));
    assert_eq!(ledger.handed_in.lock().last(), Some(&corrected));
}

#[test]
fn a_slip_that_waits_for_long_does_not_fill_the_journal() {
    let (ledger, disk, shop) = with_slips(1);

    *ledger.rejection.lock() = SlipRejection::UnreadableId;
    run(shop.hand_in());
    let length = disk.bytes().len();
    for _ in 0..10 {
        run(shop.hand_in());
    }
    assert_eq!(disk.bytes().len(), length);
    assert_eq!(shop.journal().lock().slips().waiting(), 1);
}

#[test]
fn an_undecided_slip_waits_and_keeps_the_reason() {
    let (ledger, _, shop) = with_slips(1);
    ledger.set(NotDecided);
    let report = run(shop.hand_in());
    assert_eq!((report.waiting, report.answers.len()), (1, 1));
    ledger.set(Down);
    let report = run(shop.hand_in());
    assert!(report.stopped_by.is_some());
    let journal = shop.journal().lock();
    let why = journal.slips().entries()[0].last_error.clone().unwrap();
    assert!(why.contains("no gateway answers"), "{why}");
}

/// Sells three on paper, uploads them, sells one more. Returns the sales that were acknowledged.
fn day(ledger: &Ledger, disk: &Disk) -> Vec<RequestId> {
    let Ok((journal, _)) = Journal::open(Box::new(disk.clone())) else {
        return Vec::new();
    };
    let shop = PointOfSale::new(ledger.clone(), SharedJournal::new(journal), None, env());
    let mut acknowledged = Vec::new();
    let mut sell_offline = |number| {
        ledger.set(Down);
        if sell(&shop, number).is_ok() {
            acknowledged.push(request_id(number));
        }
    };
    (1..=3).for_each(&mut sell_offline);
    ledger.set(Fine);
    run(shop.hand_in());
    sell_offline(4);
    acknowledged
}

#[test]
fn power_may_fail_at_every_write() {
    let whole = Disk::default();
    assert_eq!(day(&Ledger::new(), &whole).len(), 4);
    let operations = whole.operations();
    assert!(operations >= 8, "{operations}");
    for at in 0..operations {
        for survives in [0, 1, 11, 12, 100, usize::MAX / 2] {
            let (ledger, disk) = (Ledger::new(), Disk::default());
            disk.fail_at(at);
            let acknowledged = day(&ledger, &disk);
            disk.power_on(survives);

            let after = point_of_sale(&ledger, &disk);
            ledger.set(Down);
            sell(&after, 9).unwrap();
            ledger.set(Fine);
            let report = run(after.hand_in());
            assert_eq!(report.waiting, 0);
            let recorded = ledger.recorded.lock();
            for id in acknowledged.iter().chain([&request_id(9)]) {
                assert_eq!(
                    recorded.get(id),
                    Some(&1),
                    "operation {at}, {survives} bytes"
                );
            }
            let slips = disk.slips();
            let sequences = slips
                .entries()
                .iter()
                .map(|entry| entry.slip.message().sequence);
            let count = BTreeSet::from_iter(sequences).len();
            assert_eq!(count, slips.entries().len(), "no sequence twice");
        }
    }
}

#[derive(Clone, Copy, Debug)]
enum Step {
    Sell(NetworkConditions),
    HandIn(NetworkConditions),
    Restart,
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let network = prop::sample::select(&[Fine, Down, LostThere, LostBack, NotDecided][..]);
    let step = prop_oneof![
        4 => network.clone().prop_map(Step::Sell),
        3 => network.prop_map(Step::HandIn),
        1 => Just(Step::Restart),
    ];
    proptest::collection::vec(step, 1..40)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 128, ..ProptestConfig::default() })]

    /// Any sequence of sales, unknown outcomes, uploads, repetitions and losses of power.
    #[test]
    fn every_sale_is_recorded_exactly_once(steps in steps()) {
        let (ledger, disk, mut at) = new_shop(Ledger::new());
        let mut sold = BTreeSet::new();
        for step in steps {
            match step {
                Step::Sell(network) => {
                    ledger.set(network);
                    let id = request_id(sold.len() as u8 + 1);
                    run(at.sell(id, &sale(), PATIENCE)).unwrap();
                    sold.insert(id);
                }
                Step::HandIn(network) => {
                    ledger.set(network);
                    run(at.hand_in());
                }
                Step::Restart => {
                    disk.power_on(0);
                    at = point_of_sale(&ledger, &disk);
                }
            }
        }
        ledger.set(Fine);
        run(at.hand_in());
        prop_assert_eq!(at.journal().lock().slips().waiting(), 0);
        let recorded = ledger.recorded.lock();
        prop_assert_eq!(recorded.keys().copied().collect::<BTreeSet<_>>(), sold);
        prop_assert!(recorded.values().all(|times| *times == 1));
    }
}
