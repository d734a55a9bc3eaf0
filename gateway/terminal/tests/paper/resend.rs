//! Slips that the cluster has lost come back once, and those that were undone or rejected do not.

use quorate_client::{HistoryId, RequestId, SignedSlip};
use quorate_proto::v1::{SlipOutcome, SlipRejection, UploadSlipsResponse, VoidRefusal};
use quorate_terminal::{Journal, Resend, UndoState, file::JournalFile as _, hand_in, limits};

use crate::support::{NetworkConditions::*, *};

/// Sold on paper in this order. The third is undone.
fn sales() -> [RequestId; 3] {
    [1, 2, 3].map(request_id)
}

/// A terminal that has settled [`sales`] under this history. Empty: as journals of format 1, which noted none.
fn settled_under(history: &str) -> (Ledger, Disk, Shop) {
    let (ledger, disk, shop) = new_shop(Ledger::new());
    ledger.restore(history, &[]);
    for number in 1..=3 {
        write_slip(&shop, number).unwrap();
    }
    let report = run(shop.hand_in());
    assert_eq!((report.answers.len(), report.resent.len()), (3, 0));
    let undone = run(shop.undo(sales()[2], request_id(99), PATIENCE));
    assert_eq!(undone.unwrap(), UndoState::Undone);
    (ledger, disk, shop)
}

fn uploads(ledger: &Ledger) -> usize {
    ledger.handed_in.lock().len()
}

#[test]
fn lost_slips_come_back_and_are_marked() {
    for first_history in ["first", ""] {
        let (ledger, disk, shop) = settled_under(first_history);
        let [kept, lost, undone] = sales();
        ledger.restore("second", &[lost, undone]);
        // An online sale is enough to notice it. One to the same customer would also send the slips.
        sell_order(&shop, 9, &newcomer()).unwrap();
        assert_eq!(disk.slips().waiting(), 3);

        let report = run(shop.hand_in());
        assert_eq!((report.answers.len(), report.resent.len()), (0, 3));
        assert_eq!((report.waiting, uploads(&ledger)), (0, 2));
        assert_eq!(sales().map(|id| ledger.counts(id)), [true, true, false]);
        let slips = disk.slips();
        assert_eq!(slips.resend(lost), Some(Resend::Recovered));
        assert_eq!(slips.resend(kept), None);
        let answer = &slips.find(kept).unwrap().settled.as_ref().unwrap().answer;
        assert_eq!(answer.outcome(), SlipOutcome::Accepted);
        assert_eq!(slips.undo_state(undone), Some(UndoState::Undone));

        // Neither the same history nor a login without one is a change.
        for history in ["second", "", "second"] {
            ledger.restore(history, &[]);
            assert!(run(shop.hand_in()).resent.is_empty());
        }
    }
}

#[test]
fn a_lost_void_is_repeated_and_its_refusal_is_shown() {
    for (refusal, state) in [
        (VoidRefusal::Unspecified, UndoState::Undone),
        (
            VoidRefusal::TooLate,
            UndoState::Refused(VoidRefusal::TooLate),
        ),
    ] {
        let (ledger, disk, shop) = settled_under("first");
        ledger.restore("second", &[]);
        ledger.voided.lock().clear();
        *ledger.refusal.lock() = refusal;
        assert_eq!(run(shop.hand_in()).waiting, 0);
        assert_eq!(disk.slips().undo_state(sales()[2]), Some(state));
        assert_eq!(ledger.counts(sales()[2]), state != UndoState::Undone);
    }
}

#[test]
fn a_slip_that_is_undone_while_it_is_sent_again_does_not_count() {
    let (ledger, _, shop) = settled_under("first");
    ledger.restore("second", &sales());
    ledger.set(NotDecided);
    run(shop.hand_in());
    let undone = run(shop.undo(sales()[0], request_id(98), PATIENCE));
    assert_eq!(undone.unwrap(), UndoState::Waiting);
    ledger.set(Fine);
    assert_eq!(run(shop.hand_in()).waiting, 0);
    assert_eq!(sales().map(|id| ledger.counts(id)), [false, true, false]);
}

#[test]
fn a_restore_that_is_noticed_during_an_upload_is_handled_in_it() {
    let (ledger, _, shop) = settled_under("first");
    ledger.restore("first", &sales());
    *ledger.unnoticed.lock() = HistoryId::parse("second").ok();
    write_slip(&shop, 4).unwrap();
    let report = run(shop.hand_in());
    assert_eq!((report.answers.len(), report.waiting), (1, 0));
    assert_eq!(sales().map(|id| ledger.counts(id)), [true, true, false]);
}

#[test]
fn a_rejection_settles_a_slip_that_is_sent_again_only_if_it_cannot_pass() {
    for (rejection, resend, uploads_next_time) in [
        (SlipRejection::UnreadableId, Some(Resend::Waiting), 2),
        (SlipRejection::TooOld, Some(Resend::TooOld), 2),
        (SlipRejection::NotConfirmed, None, 0),
    ] {
        let (ledger, disk, shop) = settled_under("first");
        ledger.restore("second", &sales());
        *ledger.rejection.lock() = rejection;
        let waiting = run(shop.hand_in()).waiting;
        assert_eq!(disk.slips().resend(sales()[0]), resend);
        assert_eq!(waiting > 0, resend == Some(Resend::Waiting));

        ledger.restore("third", &[]);
        *ledger.rejection.lock() = SlipRejection::Unspecified;
        assert_eq!(run(point_of_sale(&ledger, &disk).hand_in()).waiting, 0);
        assert_eq!(uploads(&ledger), uploads_next_time, "{rejection:?}");
    }
}

#[test]
fn power_may_fail_at_every_write_after_a_restore() {
    for at in 0..8 {
        for survives in [0, 13, 14, 40, usize::MAX / 2] {
            let (ledger, disk, shop) = settled_under("first");
            ledger.restore("second", &sales());
            ledger.set(LostBack);
            disk.fail_at(at);
            run(shop.hand_in());
            ledger.set(Fine);
            run(shop.hand_in());

            disk.power_on(survives);
            assert_eq!(run(point_of_sale(&ledger, &disk).hand_in()).waiting, 0);
            let counts = sales().map(|id| ledger.counts(id));
            assert_eq!(counts, [true, true, false], "write {at}, {survives} bytes");
        }
    }
}

#[test]
fn settled_slips_are_removed_after_35_days_by_two_clocks() {
    let (ledger, disk, shop) = settled_under("first");
    write_slip(&shop, 4).unwrap();
    ledger.set(Down);
    let sealed = disk.slips().entries()[0].slip.sealed_citizen().sealed;
    let soon_ms = env().unix_ms() + limits::SETTLED_KEPT_MS - limits::EXPIRY_DELAY_MS;
    let late_ms = soon_ms + 2 * limits::EXPIRY_DELAY_MS;
    for (machine_ms, gateway_ms, kept) in [
        (late_ms, None, 4),
        (late_ms, Some(soon_ms), 4),
        (soon_ms, Some(late_ms), 4),
        // The slip that has never had an answer stays.
        (late_ms, Some(late_ms), 1),
    ] {
        ledger.history.lock().gateway_time_ms = gateway_ms;
        run(hand_in(
            &ledger,
            shop.journal(),
            &TestClock::at(machine_ms).1,
            || {},
        ));
        assert_eq!(disk.slips().entries().len(), kept);
    }
    assert!(!disk.contains(&sealed));
    assert_eq!(disk.slips().history(), HistoryId::parse("first").ok());
}

#[test]
fn a_compacted_journal_has_the_newest_settled_slips_with_their_states() {
    let (_, disk, shop) = settled_under("first");
    let template = disk.slips().entries()[0].slip.to_bytes();
    let first_id = sales()[0].to_string();
    let at = template
        .windows(36)
        .position(|it| it == first_id.as_bytes());
    let at = at.unwrap();
    let mut journal = shop.journal().lock();
    for number in 1..limits::SETTLED_KEPT as u128 {
        let request_id = RequestId::from_bytes(number.to_be_bytes())
            .unwrap()
            .to_string();
        let bytes = [&template[..at], request_id.as_bytes(), &template[at + 36..]].concat();
        let answer = UploadSlipsResponse {
            request_id,
            outcome: SlipOutcome::Accepted.into(),
            ..UploadSlipsResponse::default()
        };
        let slip = SignedSlip::from_bytes(&bytes).unwrap();
        journal.add_settled(slip, answer, 0).unwrap();
    }
    journal.resend_all().unwrap();
    journal.sync().unwrap();

    let slips = disk.slips();
    assert_eq!(slips.entries().len(), limits::SETTLED_KEPT);
    assert_eq!(slips.waiting(), limits::SETTLED_KEPT);
    assert_eq!(slips.open().count(), limits::SETTLED_KEPT - 1);
    assert_eq!(
        sales().map(|id| slips.resend(id)),
        [None, None, Some(Resend::VoidOnly)]
    );
}

#[test]
fn the_settled_slips_of_format_1_are_sent_again_once() {
    let (ledger, disk) = (
        Ledger::new(),
        Disk::with_journal(include_bytes!("undone.journal")),
    );
    ledger.restore("first", &[]);
    let undone = disk.slips().entries()[0].slip.request_id();
    let report = run(point_of_sale(&ledger, &disk).hand_in());
    assert!(report.resent.contains(&undone) && report.waiting == 0);
    assert_eq!(ledger.recorded.lock().get(&undone), None);
    assert!(
        run(point_of_sale(&ledger, &disk).hand_in())
            .resent
            .is_empty()
    );
}

/// Written by the first build with format 2, after two restores. Never write it again.
#[test]
fn a_journal_of_format_2_opens_whole() {
    let slips = Disk::with_journal(include_bytes!("format-2.journal")).slips();
    assert_eq!(slips.history(), HistoryId::parse("third").ok());
    let states = [1, 2, 3, 4].map(|number| slips.resend(request_id(number)));
    let expected = [
        Resend::Recovered,
        Resend::TooOld,
        Resend::VoidOnly,
        Resend::Waiting,
    ];
    assert_eq!(states, expected.map(Some));
    assert_eq!(slips.waiting(), 2);
}

#[test]
fn a_journal_of_a_later_format_is_left_as_it_is() {
    let body = [11, 5];
    let checksum = crc32c::crc32c(&body).to_be_bytes();
    let bytes = [&b"QSJ1\0\0\0\x02"[..], &checksum, &body, b"torn"].concat();
    let mut disk = Disk::default();
    disk.replace(&bytes).unwrap();
    let error = Journal::open(Box::new(disk.clone())).err().unwrap();
    assert!(error.to_string().contains("format 5"), "{error}");
    assert_eq!(disk.bytes(), bytes);
}
