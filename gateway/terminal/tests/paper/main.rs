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

use std::{
    collections::BTreeSet,
    sync::{
        Arc,
        atomic::{AtomicI64, Ordering},
    },
    time::Duration,
};

use proptest::prelude::*;
use quorate_client::{NationalId, Rejection, SaleRequest, SessionError, WriteError};
use quorate_link::{BoxFuture, Clock, Env, SealingKey};
use quorate_proto::{
    ids::RequestId,
    status::ErrorReason,
    time::timestamp,
    v1::{RecordResponse, SlipOutcome, SlipRejection, UploadSlipsResponse},
};
use quorate_terminal::{
    Journal, Online, PointOfSale, SellError, SharedJournal, Sold, file::DiskFile, hand_in, limits,
};
use support::{Disk, Ledger, NUMBER, NetworkConditions, env, request_id, sale, sealing_key};

const PATIENCE: Duration = Duration::from_secs(1);

fn point_of_sale(ledger: &Ledger, disk: &Disk) -> PointOfSale<Ledger> {
    let (journal, _) = Journal::open(Box::new(disk.clone())).unwrap();
    PointOfSale::new(ledger.clone(), SharedJournal::new(journal), None, env())
}

fn run<T>(future: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .unwrap()
        .block_on(future)
}

#[test]
fn a_sale_without_an_answer_goes_on_paper_under_its_own_id() {
    let (ledger, disk) = (Ledger::new(), Disk::default());
    let shop = point_of_sale(&ledger, &disk);
    let cases = [
        (NetworkConditions::Down, false, SlipOutcome::Accepted),
        (NetworkConditions::LostThere, true, SlipOutcome::Accepted),
        (NetworkConditions::LostBack, true, SlipOutcome::Duplicate),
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

        ledger.set(NetworkConditions::Fine);
        let report = run(hand_in(&ledger, shop.journal(), &env(), || {}));
        assert_eq!(report.answers[0].outcome(), expected, "{network:?}");
        assert_eq!(report.waiting, 0);
        assert_eq!(ledger.recorded.lock().unwrap()[&id], 1);
    }
}

#[test]
fn an_online_sale_writes_no_slip_and_stores_the_key() {
    let (ledger, disk) = (Ledger::new(), Disk::default());
    let first = point_of_sale(&ledger, &disk);
    let sold = run(first.sell(request_id(1), &sale(), PATIENCE)).unwrap();
    assert!(matches!(sold, Sold::Online(_)));
    assert_eq!(first.journal().lock().slips().waiting(), 0);

    // The next one was never online itself, and can seal IDs all the same.
    let offline = Ledger {
        key: None,
        ..Ledger::new()
    };
    offline.set(NetworkConditions::Down);
    let second = point_of_sale(&offline, &disk);
    let sold = run(second.sell(request_id(2), &sale(), PATIENCE)).unwrap();
    assert!(matches!(sold, Sold::OnPaper(_)));
}

#[test]
fn without_a_key_nothing_is_sold_on_paper() {
    let ledger = Ledger {
        key: None,
        ..Ledger::new()
    };
    ledger.set(NetworkConditions::Down);
    let disk = Disk::default();
    let error =
        run(point_of_sale(&ledger, &disk).sell(request_id(1), &sale(), PATIENCE)).unwrap_err();
    assert!(matches!(error, SellError::NoKey));

    let (journal, _) = Journal::open(Box::new(disk)).unwrap();
    let first_key = Some(sealing_key());
    let shop = PointOfSale::new(ledger, SharedJournal::new(journal), first_key, env());
    run(shop.sell(request_id(1), &sale(), PATIENCE)).unwrap();
}

#[test]
fn an_invalid_id_is_refused_and_not_echoed() {
    let (ledger, disk) = (Ledger::new(), Disk::default());
    ledger.set(NetworkConditions::Down);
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
    let clock = Arc::new(TestClock(AtomicI64::new(now_ms - 5 * DAY_MS)));
    let open = || {
        let (journal, _) = Journal::open(Box::new(disk.clone())).unwrap();
        let env = Env {
            clock: clock.clone(),
            ..env()
        };
        PointOfSale::new(ledger.clone(), SharedJournal::new(journal), None, env)
    };
    run(open().sell(request_id(1), &sale(), PATIENCE)).unwrap();

    let on_paper = |number| {
        let sold = open().sell_on_paper(request_id(number), &sale(), "outage".to_owned(), false);
        sold.unwrap()
    };
    // Another program opens the journal.
    let slip = on_paper(2);
    assert_eq!(
        (slip.sold_at_ms, slip.clock_ahead_ms),
        (now_ms, -5 * DAY_MS)
    );
    assert!(!slip.is_time_wrong);
    let shop = open();
    let message = {
        let journal = shop.journal().lock();
        journal.slips().entries()[0].slip.message().clone()
    };
    assert_eq!(message.sold_at, Some(timestamp(now_ms)));
    assert_eq!(message.answered_at, Some(timestamp(now_ms)));

    // Nobody can know how far it was set back, but the slip says that it was.
    clock.0.fetch_sub(DAY_MS, Ordering::Relaxed);
    assert!(on_paper(3).is_time_wrong);
}

/// A clock that the test sets, in Unix milliseconds.
struct TestClock(AtomicI64);

fn env_at(now_ms: i64) -> Env {
    Env {
        clock: Arc::new(TestClock(AtomicI64::new(now_ms))),
        ..env()
    }
}

impl Clock for TestClock {
    fn unix_ms(&self) -> i64 {
        self.0.load(Ordering::Relaxed)
    }

    fn monotonic(&self) -> Duration {
        Duration::from_millis(self.unix_ms().unsigned_abs())
    }

    fn sleep(&self, _: Duration) -> BoxFuture<'static, ()> {
        unreachable!("nothing here sleeps")
    }
}

#[test]
fn a_counter_that_knows_it_is_offline_sells_on_paper_at_once() {
    let (ledger, disk) = (Ledger::new(), Disk::default());
    let clock = Arc::new(TestClock(AtomicI64::new(env().unix_ms())));
    let env = Env {
        clock: clock.clone(),
        ..env()
    };
    let open = || {
        let (journal, _) = Journal::open(Box::new(disk.clone())).unwrap();
        PointOfSale::new(
            ledger.clone(),
            SharedJournal::new(journal),
            None,
            env.clone(),
        )
    };
    let believed_ms = limits::OUTAGE_BELIEVED.as_millis() as i64;
    use NetworkConditions::{Down, Fine, LostThere};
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
        clock.0.fetch_add(passed_ms, Ordering::Relaxed);
        ledger.patience.lock().unwrap().clear();
        // Another program each time, as `quorate terminal sell` is.
        run(open().sell(request_id(number), &sale(), PATIENCE)).unwrap();
        let waited = ledger.patience.lock().unwrap().clone();
        assert_eq!(waited, Vec::from_iter(expected), "sale {number}");
    }
}

#[test]
fn a_terminal_that_has_lost_its_time_still_sells_on_paper() {
    let (ledger, disk) = (Ledger::new(), Disk::default());
    ledger.set(NetworkConditions::Down);
    let (journal, _) = Journal::open(Box::new(disk)).unwrap();
    let env = Env {
        clock: Arc::new(TestClock(AtomicI64::new(60_000))),
        ..env()
    };
    let shop = PointOfSale::new(ledger, SharedJournal::new(journal), None, env);
    // In 1970, nobody was born in 1990.
    let sold = run(shop.sell(request_id(1), &sale(), PATIENCE)).unwrap();
    assert!(matches!(sold, Sold::OnPaper(_)));
}

#[test]
fn an_upload_that_succeeds_ends_the_outage() {
    let (ledger, disk) = (Ledger::new(), Disk::default());
    let shop = point_of_sale(&ledger, &disk);
    ledger.set(NetworkConditions::Down);
    run(shop.sell(request_id(1), &sale(), PATIENCE)).unwrap();
    assert!(shop.is_offline());
    ledger.set(NetworkConditions::Fine);
    run(hand_in(&ledger, shop.journal(), &env(), || {}));
    assert!(!shop.is_offline());
    let sold = run(shop.sell(request_id(2), &sale(), PATIENCE)).unwrap();
    assert!(matches!(sold, Sold::Online(_)));
}

/// Answers every sale with one error.
struct Refusing(WriteError);

impl Online for Refusing {
    fn identity(&self) -> &quorate_client::TerminalIdentity {
        unreachable!("nothing is written")
    }

    fn sealing_key(&self) -> Option<SealingKey> {
        None
    }

    async fn record(
        &self,
        _: RequestId,
        _: &SaleRequest,
        _: Duration,
    ) -> Result<RecordResponse, WriteError> {
        Err(self.0.clone())
    }

    async fn hand_in(
        &self,
        _: &[quorate_client::SignedSlip],
        _: Duration,
        _: &mut (dyn FnMut(RequestId, UploadSlipsResponse) + Send),
    ) -> Result<(), quorate_client::ReadError> {
        Ok(())
    }
}

#[test]
fn a_refused_request_is_never_sold_on_paper() {
    let rejection = Rejection {
        reason: Some(ErrorReason::InvalidQuantity),
        message: "too many".to_owned(),
        field: None,
    };
    let refusals = [
        WriteError::Rejected(rejection.clone()),
        WriteError::Session(SessionError::Rejected(rejection)),
    ];
    for refusal in refusals {
        let (journal, _) = Journal::open(Box::new(Disk::default())).unwrap();
        let journal = SharedJournal::new(journal);
        let key = Some(sealing_key());
        let shop = PointOfSale::new(Refusing(refusal.clone()), journal, key, env());
        let error = run(shop.sell(request_id(1), &sale(), PATIENCE)).unwrap_err();
        assert!(matches!(error, SellError::Refused(found) if found == refusal));
        assert_eq!(shop.journal().lock().slips().waiting(), 0);
    }
}

#[test]
fn a_journal_holds_no_readable_id() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("slips.journal");
    let ledger = Ledger::new();
    ledger.set(NetworkConditions::Down);
    let file = DiskFile::open(&path).unwrap();
    let (journal, _) = Journal::open(Box::new(file)).unwrap();
    let shop = PointOfSale::new(ledger, SharedJournal::new(journal), None, env());
    for number in 1..=20 {
        run(shop.sell(request_id(number), &sale(), PATIENCE)).unwrap();
    }
    drop(shop);
    let bytes = std::fs::read(&path).unwrap();
    assert!(bytes.len() > 20 * 200);
    let digits = NUMBER.replace('-', "");
    for part in [NUMBER, &digits, "900101", "1234568", "KR-RRN"] {
        let part = part.as_bytes();
        let found = bytes.windows(part.len()).any(|window| window == part);
        assert!(!found, "a part of the ID is on the disk");
    }
}

#[test]
fn only_a_final_rejection_settles_a_slip() {
    let mut settling = Vec::new();
    let rejections = (1..).map_while(|number| SlipRejection::try_from(number).ok());
    for rejection in rejections {
        let (ledger, disk) = (Ledger::new(), Disk::default());
        ledger.set(NetworkConditions::Down);
        run(point_of_sale(&ledger, &disk).sell(request_id(1), &sale(), PATIENCE)).unwrap();
        ledger.set(NetworkConditions::Fine);
        *ledger.rejection.lock().unwrap() = rejection;
        let reopened = point_of_sale(&ledger, &disk);
        run(hand_in(&ledger, reopened.journal(), &env(), || {}));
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
        *ledger.rejection.lock().unwrap() = SlipRejection::Unspecified;
        let report = run(hand_in(&ledger, reopened.journal(), &env(), || {}));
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
fn a_long_journal_keeps_its_waiting_slips_when_it_is_compacted() {
    let (ledger, disk) = (Ledger::new(), Disk::default());
    let shop = point_of_sale(&ledger, &disk);
    ledger.set(NetworkConditions::Down);
    let mut number = 0u32;
    while disk.bytes().len() <= limits::COMPACT_ABOVE_BYTES as usize {
        number += 1;
        let id = RequestId::from_bytes(u128::from(number).to_be_bytes()).unwrap();
        run(shop.sell(id, &sale(), PATIENCE)).unwrap();
    }
    ledger.set(NetworkConditions::Fine);
    *ledger.rejection.lock().unwrap() = SlipRejection::UnreadableId;
    run(hand_in(&ledger, shop.journal(), &env(), || {}));
    drop(shop);
    let shop = point_of_sale(&ledger, &disk);
    {
        let journal = shop.journal().lock();
        let slips = journal.slips();
        assert_eq!(slips.waiting(), number as usize);
        assert!(slips.entries().iter().all(|entry| entry.refused.is_some()));
        assert_eq!(slips.next_sequence(), u64::from(number) + 1);
    }
    *ledger.rejection.lock().unwrap() = SlipRejection::Unspecified;
    run(hand_in(&ledger, shop.journal(), &env(), || {}));
    assert_eq!(shop.journal().lock().slips().waiting(), 0);
    assert_eq!(ledger.recorded.lock().unwrap().len(), number as usize);
}

#[test]
fn a_slip_of_a_wrong_clock_is_corrected_and_recorded() {
    let (ledger, disk) = (Ledger::new(), Disk::default());
    let shop = point_of_sale(&ledger, &disk);
    ledger.set(NetworkConditions::Down);
    run(shop.sell(request_id(1), &sale(), PATIENCE)).unwrap();
    ledger.set(NetworkConditions::Fine);
    *ledger.rejection.lock().unwrap() = SlipRejection::TooOld;
    run(hand_in(&ledger, shop.journal(), &env(), || {}));

    let written = shop.journal().lock().slips().entries()[0].slip.clone();
    let corrected = written.sold_at(1_583_886_300_000, &ledger.identity);
    let replaced = shop.journal().lock().replace_slip(corrected.clone());
    replaced.unwrap();
    drop(shop);
    *ledger.rejection.lock().unwrap() = SlipRejection::Unspecified;
    let reopened = point_of_sale(&ledger, &disk);
    let report = run(hand_in(&ledger, reopened.journal(), &env(), || {}));
    assert_eq!((report.answers.len(), report.waiting), (1, 0));
    assert_eq!(ledger.handed_in.lock().unwrap().last(), Some(&corrected));
}

#[test]
fn a_slip_that_waits_for_long_does_not_fill_the_journal() {
    let (ledger, disk) = (Ledger::new(), Disk::default());
    let shop = point_of_sale(&ledger, &disk);
    ledger.set(NetworkConditions::Down);
    run(shop.sell(request_id(1), &sale(), PATIENCE)).unwrap();
    ledger.set(NetworkConditions::Fine);
    *ledger.rejection.lock().unwrap() = SlipRejection::UnreadableId;
    run(hand_in(&ledger, shop.journal(), &env(), || {}));
    let length = disk.bytes().len();
    for _ in 0..10 {
        run(hand_in(&ledger, shop.journal(), &env(), || {}));
    }
    assert_eq!(disk.bytes().len(), length);
    assert_eq!(shop.journal().lock().slips().waiting(), 1);
}

#[test]
fn an_undecided_slip_waits_and_keeps_the_reason() {
    let (ledger, disk) = (Ledger::new(), Disk::default());
    ledger.set(NetworkConditions::Down);
    let shop = point_of_sale(&ledger, &disk);
    run(shop.sell(request_id(1), &sale(), PATIENCE)).unwrap();
    ledger.set(NetworkConditions::NotDecided);
    let report = run(hand_in(&ledger, shop.journal(), &env(), || {}));
    assert_eq!((report.waiting, report.answers.len()), (1, 1));
    ledger.set(NetworkConditions::Down);
    let report = run(hand_in(&ledger, shop.journal(), &env(), || {}));
    assert!(report.stopped_by.is_some());
    let journal = shop.journal().lock();
    let why = journal.slips().entries()[0].last_error.clone().unwrap();
    assert!(why.contains("no gateway answers"), "{why}");
}

#[test]
fn a_long_journal_is_compacted_and_its_numbers_continue() {
    let (ledger, disk) = (Ledger::new(), Disk::default());
    let first = point_of_sale(&ledger, &disk);
    ledger.set(NetworkConditions::Down);
    let mut longest = 0;
    let mut number = 0u32;
    while longest <= limits::COMPACT_ABOVE_BYTES as usize {
        number += 1;
        let id = RequestId::from_bytes(u128::from(number).to_be_bytes()).unwrap();
        run(first.sell(id, &sale(), PATIENCE)).unwrap();
        longest = disk.bytes().len();
    }
    ledger.set(NetworkConditions::Fine);
    run(hand_in(&ledger, first.journal(), &env(), || {}));
    drop(first);
    let later_ms = env().unix_ms() + limits::SETTLED_KEPT_MS + limits::EXPIRY_DELAY_MS;
    ledger.history.lock().unwrap().gateway_time_ms = Some(later_ms);
    let later = point_of_sale(&ledger, &disk);
    run(hand_in(&ledger, later.journal(), &env_at(later_ms), || {}));
    assert!(disk.bytes().len() < longest / 2);
    let again = point_of_sale(&ledger, &disk);
    let journal = again.journal().lock();
    assert_eq!(journal.slips().entries().len(), 0);
    assert_eq!(journal.slips().next_sequence(), u64::from(number) + 1);
    assert_eq!(journal.slips().key(), Some(&sealing_key()));
    assert_eq!(ledger.recorded.lock().unwrap().len(), number as usize);
}

/// Sells three on paper, uploads them, sells one more. Returns the sales that were acknowledged.
fn day(ledger: &Ledger, disk: &Disk) -> Vec<RequestId> {
    let Ok((journal, _)) = Journal::open(Box::new(disk.clone())) else {
        return Vec::new();
    };
    let shop = PointOfSale::new(ledger.clone(), SharedJournal::new(journal), None, env());
    let mut acknowledged = Vec::new();
    let mut sell = |number| {
        ledger.set(NetworkConditions::Down);
        if run(shop.sell(request_id(number), &sale(), PATIENCE)).is_ok() {
            acknowledged.push(request_id(number));
        }
    };
    (1..=3).for_each(&mut sell);
    ledger.set(NetworkConditions::Fine);
    run(hand_in(ledger, shop.journal(), &env(), || {}));
    sell(4);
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
            ledger.set(NetworkConditions::Down);
            run(after.sell(request_id(9), &sale(), PATIENCE)).unwrap();
            ledger.set(NetworkConditions::Fine);
            let report = run(hand_in(&ledger, after.journal(), &env(), || {}));
            assert_eq!(report.waiting, 0);
            let recorded = ledger.recorded.lock().unwrap();
            for id in acknowledged.iter().chain([&request_id(9)]) {
                assert_eq!(
                    recorded.get(id),
                    Some(&1),
                    "operation {at}, {survives} bytes"
                );
            }
            let sequences: BTreeSet<_> = {
                let journal = after.journal().lock();
                let entries = journal.slips().entries().iter();
                entries.map(|entry| entry.slip.message().sequence).collect()
            };
            assert_eq!(
                sequences.len(),
                after.journal().lock().slips().entries().len(),
                "no sequence twice"
            );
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
    let network = prop_oneof![
        Just(NetworkConditions::Fine),
        Just(NetworkConditions::Down),
        Just(NetworkConditions::LostThere),
        Just(NetworkConditions::LostBack),
        Just(NetworkConditions::NotDecided),
    ];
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
        let (ledger, disk, env): (Ledger, Disk, Env) = (Ledger::new(), Disk::default(), env());
        let mut at = point_of_sale(&ledger, &disk);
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
                    run(hand_in(&ledger, at.journal(), &env, || {}));
                }
                Step::Restart => {
                    disk.power_on(0);
                    at = point_of_sale(&ledger, &disk);
                }
            }
        }
        ledger.set(NetworkConditions::Fine);
        run(hand_in(&ledger, at.journal(), &env, || {}));
        prop_assert_eq!(at.journal().lock().slips().waiting(), 0);
        let recorded = ledger.recorded.lock().unwrap();
        prop_assert_eq!(recorded.keys().copied().collect::<BTreeSet<_>>(), sold);
        prop_assert!(recorded.values().all(|times| *times == 1));
    }
}
