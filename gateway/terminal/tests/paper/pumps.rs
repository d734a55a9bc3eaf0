//! Cards, baskets and pumps while no gateway answers.

use ed25519_dalek::{Signer as _, SigningKey};
use quorate_client::{NationalId, Order, SaleLine, WriteError};
use quorate_proto::{
    card::{Card, ENCRYPTED_ID_BYTES},
    v1::{
        CardUse, DayDigits, Decision, Exception, IdSchemeDefinition, Limit, LimitOfPeriod,
        ProductSummary, ProgramSummary, RulePeriod, SettleRefusal, Standing, Verdict, VoidRefusal,
    },
};
use quorate_terminal::{
    HandedOver, Objection, PointOfSale, ProblemKind, SellError, Settling, Sold, UndoState, hand_in,
    limits,
};

use crate::support::{NetworkConditions::*, *};

fn signing_key() -> SigningKey {
    SigningKey::from_bytes(&[8; 32])
}

/// Cards of different `holder` differ as those of different vehicles do.
fn card(class: &str, holder: u8) -> Card {
    let public = signing_key().verifying_key().to_bytes();
    let mut card = Card {
        key_id: *public.first_chunk().unwrap(),
        program: "fuel".parse().unwrap(),
        class: class.parse().unwrap(),
        members: 1,
        serial: 0,
        id_digit: Some(holder % 10),
        encrypted_id: [holder; ENCRYPTED_ID_BYTES],
        signature: [0; 64],
    };
    card.signature = signing_key().sign(&card.signed_bytes()).to_bytes();
    card
}

fn car(holder: u8) -> NationalId {
    NationalId::new(NationalId::CARD, card("car", holder).to_text())
}

/// Cars with an even digit get 15 litres, of which oil counts twice.
pub(crate) fn ledger() -> Ledger {
    let products = [("petrol", "1"), ("oil", "2")].map(|(id, weight)| ProductSummary {
        id: id.to_owned(),
        decimals: 3,
        weight: weight.to_owned(),
        ..ProductSummary::default()
    });
    let limit = Limit {
        amount: "15".to_owned(),
        classes: vec!["car".to_owned()],
        ..Limit::default()
    };
    let period = RulePeriod {
        largest_sale: 20,
        limits: vec![LimitOfPeriod {
            limit: Some(limit),
            window_start: two_a_week().start,
        }],
        day_digits: Some(DayDigits {
            of_birth_year: false,
            digits: vec![0, 2, 4, 6, 8],
        }),
        ..two_a_week()
    };
    let program = ProgramSummary {
        id: "fuel".to_owned(),
        extended: true,
        products: products.to_vec(),
        id_schemes: vec!["PLATE".to_owned()],
        id_scheme_definitions: vec![IdSchemeDefinition {
            name: "PLATE".to_owned(),
            shapes: vec!["A{3}9{4}".to_owned()],
            checks: Vec::new(),
        }],
        cards: CardUse::Required.into(),
        exceptions: vec![Exception {
            ground: "ambulance".to_owned(),
            lifts_limits: true,
        }],
        ..ProgramSummary::default()
    };
    Ledger {
        periods: vec![period],
        extended: Some((program, signing_key().verifying_key().to_bytes())),
        ..Ledger::new()
    }
}

/// A terminal that has been online once, and was restarted.
fn prepared() -> (Ledger, Disk, Shop) {
    let (ledger, disk) = (ledger(), Disk::default());
    run(point_of_sale(&ledger, &disk).prepare("fuel".parse().unwrap(), PATIENCE)).unwrap();
    let pump = point_of_sale(&ledger, &disk);
    (ledger, disk, pump)
}

/// Such as "petrol=1.5 oil=2".
fn lines(text: &str) -> Vec<SaleLine> {
    let lines = text.split(' ').map(|line| line.split_once('=').unwrap());
    lines
        .map(|(product, quantity)| SaleLine::parse(product, quantity).unwrap())
        .collect()
}

fn order(holder: NationalId, text: &str) -> Order {
    Order::new(holder, "fuel".parse().unwrap(), lines(text))
}

fn authorise(pump: &Shop, sale: u8, holder: NationalId, text: &str) -> Result<Sold, SellError> {
    let mut order = order(holder, text);
    order.or_less = true;
    sell_order(pump, sale, &order)
}

fn settle(
    pump: &Shop,
    sale: u8,
    holder: Option<NationalId>,
    text: &str,
) -> Result<Settling, SellError> {
    let handed = HandedOver::new(
        request_id(sale),
        "fuel".parse().unwrap(),
        holder,
        lines(text),
    );
    run(pump.settle(request_id(sale + 100), &handed, PATIENCE))
}

fn left(pump: &Shop, holder: u8) -> Vec<SaleLine> {
    pump.review_order(&order(car(holder), "petrol=1"), None)
        .remaining
}

/// Compares what is left to the cars 2 and 4.
#[track_caller]
fn assert_left(pump: &Shop, expected: [&str; 2]) {
    assert_eq!([2, 4].map(|car| left(pump, car)), expected.map(lines));
}

/// The lines of the settlements that the ledger has carried out since the last call.
fn settled(ledger: &Ledger) -> Vec<Vec<SaleLine>> {
    let mut settled = ledger.settled.lock();
    settled
        .drain(..)
        .map(|sent| SaleLine::of_messages(&sent.lines))
        .collect()
}

fn uploaded(ledger: &Ledger) -> Vec<Vec<SaleLine>> {
    ledger
        .handed_in
        .lock()
        .iter()
        .map(|slip| slip.lines())
        .collect()
}

fn message<T: std::fmt::Debug>(result: Result<T, SellError>) -> String {
    match result {
        Err(SellError::Refused(WriteError::Rejected(rejection))) => rejection.message,
        Err(error @ SellError::Objected { .. }) => error.to_string(),
        other => panic!("not rejected: {other:?}"),
    }
}

#[test]
fn no_slip_is_written_that_a_gateway_could_not_record() {
    let (ledger, _, pump) = prepared();
    ledger.set(Down);
    let forged = Card {
        class: "lorry".parse().unwrap(),
        ..card("car", 2)
    };
    let scanned = |text: &str| pump.id_for(text, "fuel".parse().unwrap(), "KR-RRN");
    let mut excepted = order(car(2), "petrol=1");
    excepted.exception = "hurry".parse().ok();
    for (order, why) in [
        (order(scanned(&forged.to_text()), "petrol=1"), "signature"),
        (
            order(scanned(&forged.to_text()[..90]), "petrol=1"),
            "scan it again",
        ),
        (order(scanned("CAB-123"), "petrol=1"), "not a valid ID"),
        (order(car(2), "petrol=1.0001"), "3 decimals"),
        (order(car(2), "petrol=0"), "above 0"),
        (order(car(2), "diesel=1"), "no such product"),
        (order(car(2), "petrol=1 =2"), "each of another product"),
        (excepted, "no such exception"),
        (
            Order::new(car(2), sale().program, lines("=1")),
            "once online",
        ),
    ] {
        let refusal = message(sell_order(&pump, 1, &order));
        assert!(refusal.contains(why), "{why}: {refusal}");
    }
    assert_eq!(pump.journal().lock().slips().waiting(), 0);
}

#[test]
fn a_card_has_its_limit_less_the_sales_of_this_terminal() {
    let (ledger, disk, pump) = prepared();
    sell_order(&pump, 1, &order(car(2), "petrol=2.5")).unwrap();
    ledger.set(Down);
    for (sale, text) in [(2, "petrol=1 oil=0.25"), (3, "petrol=7")] {
        sell_order(&pump, sale, &order(car(2), text)).unwrap();
    }
    run(pump.undo(request_id(3), request_id(9), PATIENCE)).unwrap();

    let pump = point_of_sale(&ledger, &disk);
    assert_left(&pump, ["petrol=11", "petrol=15"]);
    let mut lifted = order(car(2), "petrol=18");
    lifted.exception = "ambulance".parse().ok();
    let bus = NationalId::new(NationalId::CARD, card("bus", 2).to_text());
    let over = Objection::OverAmount("11".parse().unwrap());
    for (order, expected) in [
        (order(car(2), "petrol=5 oil=3"), vec![]),
        (order(car(2), "petrol=5 oil=3.001"), vec![over]),
        (
            order(car(2), "oil=10.5"),
            vec![Objection::LargestSale(20), over],
        ),
        (order(car(3), "petrol=1"), vec![Objection::NotTheirDay]),
        (order(bus, "petrol=1"), vec![Objection::NotEntitled]),
        (
            order(NationalId::new("PLATE", "cab-1234"), "petrol=1"),
            vec![Objection::CardRequired],
        ),
        (lifted, vec![]),
    ] {
        assert_eq!(
            pump.review_order(&order, None).objections,
            expected,
            "{order:?}"
        );
    }
    let text = card("car", 2).to_text();
    assert!(!disk.contains(&text.as_bytes()[..40]) && !disk.contains(&card("car", 2).encrypted_id));
}

#[test]
fn the_slip_of_a_running_pump_is_uploaded_with_what_was_pumped() {
    let (ledger, disk, pump) = prepared();
    ledger.set(LostBack);
    assert!(matches!(
        authorise(&pump, 1, car(2), "petrol=40"),
        Ok(Sold::OnPaper(_))
    ));
    assert_eq!(
        pump.journal().lock().slips().sold_lines(request_id(1)),
        Some(lines("petrol=15"))
    );
    assert!(
        message(authorise(&pump, 2, car(2), "petrol=1"))
            .contains("at most 0 is left of the ration (an earlier sale")
    );

    ledger.set(Fine);
    let pump = point_of_sale(&ledger, &disk);
    assert_eq!(
        (run(pump.hand_in()).waiting, uploaded(&ledger).len()),
        (1, 0)
    );
    for _ in 0..2 {
        assert_eq!(settle(&pump, 1, None, "=12.345").unwrap(), Settling::OnSlip);
    }
    assert_eq!(run(pump.hand_in()).waiting, 0);
    assert_eq!(uploaded(&ledger), [lines("petrol=12.345")]);
    let settled = ledger.settled.lock();
    let refused = request_id(2).to_string();
    assert!(settled.iter().all(|it| it.sale_request_id == refused));
    assert_eq!(left(&pump, 2), lines("petrol=2.655"));
}

/// A ledger that answers that nothing is left of a car's 15 litres.
fn used_up(decision: Decision) -> Ledger {
    let ledger = ledger();
    let listed = ledger.periods[0].limits[0].clone();
    let standing = Standing {
        limit: listed.limit,
        allowed: "15".to_owned(),
        remaining: "0".to_owned(),
        window_start: listed.window_start,
        ..Standing::default()
    };
    let verdict = Verdict {
        decision: decision.into(),
        allowances: vec![standing],
        ..Verdict::default()
    };
    Ledger {
        denial: Some(verdict),
        ..ledger
    }
}

#[test]
fn a_grant_above_the_ration_gives_back_no_more_than_the_ration() {
    let pump_of = |ledger: &Ledger| {
        let pump = point_of_sale(ledger, &Disk::default());
        run(pump.prepare("fuel".parse().unwrap(), PATIENCE)).unwrap();
        pump
    };
    let (granting, denying) = (used_up(Decision::Granted), used_up(Decision::Denied));
    let (first, second) = (pump_of(&granting), pump_of(&denying));
    authorise(&first, 1, car(2), "petrol=20").unwrap();
    authorise(&second, 2, car(2), "petrol=1").unwrap();
    let open = first.journal().lock().slips().open_sales().remove(0);
    second.take_over(&open, &car(2)).unwrap();

    let left_after_settling = [(granting, first), (denying, second)].map(|(ledger, pump)| {
        ledger.set(Down);
        settle(&pump, 1, Some(car(2)), "petrol=4").unwrap();
        left(&pump, 2)
    });
    assert_eq!(
        left_after_settling,
        [lines("petrol=11"), lines("petrol=11")]
    );
}

#[test]
fn a_slip_that_is_never_settled_counts_in_full_and_one_without_fuel_is_undone() {
    let (ledger, _, pump) = prepared();
    ledger.set(Down);
    for sale in [2, 4] {
        authorise(&pump, sale, car(sale), "petrol=10").unwrap();
    }
    assert_eq!(
        settle(&pump, 4, None, "petrol=0").unwrap(),
        Settling::OnSlip
    );
    ledger.set(Fine);
    let (_, later) = TestClock::at(env().unix_ms() + limits::PUMPING_MS);
    assert_eq!(
        run(hand_in(&ledger, pump.journal(), &later, || {})).waiting,
        0
    );
    assert!(ledger.counts(request_id(2)) && !ledger.counts(request_id(4)));
    assert_left(&pump, ["petrol=5", "petrol=15"]);
}

#[test]
fn an_online_grant_is_settled_by_a_slip_if_the_connection_is_lost_or_the_pump_overshoots() {
    let (ledger, _, pump) = prepared();
    for sale in [2, 4] {
        assert!(matches!(
            authorise(&pump, sale, car(sale), "petrol=10"),
            Ok(Sold::Online(_))
        ));
    }
    *ledger.settle_refusal.lock() = SettleRefusal::MoreThanSold;
    assert_eq!(
        settle(&pump, 2, Some(car(2)), "petrol=10.02").unwrap(),
        Settling::OnSlip
    );

    ledger.set(Down);
    assert!(message(settle(&pump, 4, Some(car(6)), "petrol=7")).contains("not the card or the ID"));
    assert!(message(settle(&pump, 4, Some(car(4)), "oil=7")).contains("exactly the products"));
    assert_eq!(
        settle(&pump, 4, Some(car(4)), "petrol=7").unwrap(),
        Settling::OnSlip
    );
    ledger.set(Fine);
    assert_eq!(run(pump.hand_in()).waiting, 0);
    assert_eq!(
        uploaded(&ledger),
        [lines("petrol=10.02"), lines("petrol=7")]
    );
    assert_eq!(ledger.handed_in.lock()[1].request_id(), request_id(4));
}

#[test]
fn a_settlement_survives_a_power_cut_follows_its_slip_and_is_sent_again_after_a_restore() {
    let (ledger, disk, pump) = prepared();
    ledger.restore("first", &[]);
    sell_order(&pump, 1, &order(plate(), "petrol=10")).unwrap();
    ledger.set(Down);
    sell_order(&pump, 2, &order(car(2), "petrol=3 oil=1")).unwrap();
    assert!(message(settle(&pump, 2, None, "oil=2 petrol=3")).contains("larger"));
    assert_eq!(
        settle(&pump, 2, None, "oil=0 petrol=3").unwrap(),
        Settling::Waiting
    );
    assert_eq!(
        settle(&pump, 1, Some(plate()), "petrol=4.5").unwrap(),
        Settling::Waiting
    );
    assert!(message(settle(&pump, 1, Some(plate()), "petrol=4")).contains("settled already"));
    assert!(!disk.contains(b"CAB1234"));

    disk.power_on(0);
    let pump = point_of_sale(&ledger, &disk);
    ledger.set(NotDecided);
    assert_eq!(run(pump.hand_in()).waiting, 3);
    ledger.set(Fine);
    for history in ["first", "second"] {
        ledger.restore(history, &[request_id(2)]);
        assert_eq!(run(pump.hand_in()).waiting, 0);
        let expected = ["petrol=4.5", "petrol=3 oil=0"].map(lines);
        assert_eq!(settled(&ledger), expected, "{history}");
    }
}

#[test]
fn a_slip_follows_what_makes_room_for_it_and_does_not_wait_for_a_failure() {
    for loses_voids in [false, true] {
        let (ledger, disk, _) = prepared();
        let at = |ms: i64| {
            let (_, env) = TestClock::at(1_700_000_000_000 + ms);
            PointOfSale::new(ledger.clone(), disk.journal(), None, env)
        };
        ledger.set(Down);
        for (sale, holder, pumped) in [(1, 2, "0"), (2, 2, "4"), (3, 2, "11"), (4, 4, "5")] {
            let pump = at(sale.into());
            authorise(&pump, sale, car(holder), "petrol=20").unwrap();
            settle(&pump, sale, None, &format!("petrol={pumped}")).unwrap();
        }
        ledger.set(Fine);
        *ledger.loses_voids.lock() = loses_voids;
        let report = run(at(5).hand_in());
        assert_eq!(report.waiting, usize::from(loses_voids));
        assert_eq!(report.stopped_by.is_some(), loses_voids);
        // This ledger takes the slips of one upload in reverse.
        let expected = if loses_voids {
            [4, 1, 3, 2]
        } else {
            [4, 1, 2, 3]
        };
        let handed_in = ledger.handed_in.lock();
        let sales: Vec<_> = handed_in.iter().map(|it| it.request_id()).collect();
        assert_eq!(sales, expected.map(request_id));
    }
}

#[test]
fn sales_are_forgotten_after_35_days_and_waiting_settlements_are_not() {
    let (ledger, disk, pump) = prepared();
    sell_order(&pump, 1, &order(car(2), "petrol=3")).unwrap();
    ledger.set(Down);
    settle(&pump, 1, Some(car(2)), "petrol=2").unwrap();
    hand_in_after(limits::SETTLED_KEPT_MS + 2 * limits::EXPIRY_DELAY_MS, &pump);
    let slips = disk.slips();
    assert_eq!(
        (slips.program_of(request_id(1)), slips.settlements_waiting()),
        (None, 1)
    );
    assert_eq!(left(&point_of_sale(&ledger, &disk), 2), lines("petrol=15"));
}

#[test]
fn a_journal_gets_a_later_format_only_when_it_needs_it() {
    let format = |number: u8| {
        let checksum = crc32c::crc32c(&[11, number]).to_be_bytes();
        [&b"QSJ1\0\0\0\x02"[..], &checksum, &[11, number]].concat()
    };
    let has = |disk: &Disk, number| disk.contains(&format(number));
    let (_, disk, shop) = new_shop(ledger());
    sell(&shop, 1).unwrap();
    write_slip(&shop, 2).unwrap();
    assert!(has(&disk, 2) && !has(&disk, 3));
    run(shop.prepare("fuel".parse().unwrap(), PATIENCE)).unwrap();
    assert!(has(&disk, 3) && !has(&disk, 4));
    authorise(&shop, 3, car(2), "petrol=1").unwrap();
    assert!(has(&disk, 4));
}

/// Written by the first build with format 3. Never write it again.
#[test]
fn a_journal_of_format_3_opens_whole() {
    let disk = Disk::with_journal(include_bytes!("format-3.journal"));
    let slips = disk.slips();
    let slip = &slips.find(request_id(3)).unwrap().slip;
    assert_eq!(
        (slip.lines(), &*slip.message().exception),
        (lines("petrol=1.5 oil=0.25"), "ambulance")
    );
    let [answered, waiting] = [2, 3].map(|sale| slips.settlement(request_id(sale)).unwrap());
    assert!(answered.answer.as_ref().unwrap().settled && waiting.answer.is_none());
    assert_eq!(waiting.lines(), lines("petrol=1.25 oil=0.25"));
    let pump = point_of_sale(&Ledger::new(), &disk);
    assert_left(&pump, ["petrol=3.25", "petrol=13"]);
}

#[test]
fn a_sale_that_this_terminal_has_settled_authorises_nothing_more() {
    for network in [Fine, Down] {
        let (ledger, disk, pump) = prepared();
        ledger.set(network);
        authorise(&pump, 1, car(2), "petrol=10").unwrap();
        ledger.set(Down);
        settle(&pump, 1, Some(car(2)), "petrol=4").unwrap();

        // After a restart. The ledger does not know of the settlement yet.
        ledger.set(network);
        let pump = point_of_sale(&ledger, &disk);
        let refusal = message(authorise(&pump, 1, car(2), "petrol=10"));
        assert!(refusal.contains("was settled"), "{network:?}: {refusal}");
    }
}

fn plate() -> NationalId {
    NationalId::new("PLATE", "CAB1234")
}

/// Each with whether it is answered.
fn open_sales(pump: &Shop) -> Vec<(u8, bool)> {
    let mut open = pump.journal().lock().slips().open_sales();
    open.sort_by_key(|it| it.sale);
    open.iter()
        .map(|it| (it.sale.get()[0], it.is_answered))
        .collect()
}

fn problems(pump: &Shop) -> Vec<(u8, ProblemKind)> {
    let problems = pump.journal().lock().slips().problems().into_iter();
    problems.map(|it| (it.sale.get()[0], it.kind)).collect()
}

fn undo(pump: &Shop, sale: u8, citizen: NationalId) -> Result<UndoState, SellError> {
    let recorded = order(citizen, "petrol=1").recorded_as(request_id(sale));
    run(pump.undo_sale(&recorded, request_id(sale + 200), PATIENCE))
}

#[test]
fn whenever_the_power_fails_a_grant_is_listed_and_can_be_settled_without_the_id() {
    let (_, whole, pump) = prepared();
    whole.fail_at(usize::MAX);
    authorise(&pump, 1, plate(), "petrol=10").unwrap();
    // The first two operations store the request. Without them, the terminal sells as if it had no journal.
    for at in 2..=whole.operations() {
        let (ledger, disk, pump) = prepared();
        disk.fail_at(at);
        authorise(&pump, 1, plate(), "petrol=10").unwrap();
        disk.power_on(0);
        let pump = point_of_sale(&ledger, &disk);
        assert_eq!(open_sales(&pump), [(1, at > 3)], "operation {at}");
        let settling = settle(&pump, 1, None, "=4").unwrap();
        assert!(matches!(settling, Settling::Answered(it) if it.settled));
        assert_eq!(open_sales(&pump), []);
        assert!(!pump.journal().lock().slips().has_id_of(request_id(1)));
        assert!(!disk.contains(b"CAB1234"));
    }
}

#[test]
fn a_late_settlement_becomes_a_slip_or_else_a_problem() {
    let (ledger, disk, pump) = prepared();
    for (sale, holder) in [(1, plate()), (2, car(2)), (4, car(4))] {
        authorise(&pump, sale, holder, "petrol=10").unwrap();
    }
    *ledger.settle_refusal.lock() = SettleRefusal::TooLate;
    assert_eq!(settle(&pump, 1, None, "=4").unwrap(), Settling::OnSlip);
    assert!(matches!(settle(&pump, 2, None, "=0"), Ok(Settling::Answered(it)) if !it.settled));
    ledger.set(Down);
    assert_eq!(settle(&pump, 4, None, "=0").unwrap(), Settling::Waiting);

    disk.power_on(0);
    ledger.set(Fine);
    let pump = point_of_sale(&ledger, &disk);
    assert_eq!(run(pump.hand_in()).waiting, 0);
    assert_eq!(uploaded(&ledger), [lines("petrol=4")]);
    let too_late = ProblemKind::NotSettled(SettleRefusal::TooLate);
    assert_eq!(problems(&pump), [(2, too_late.clone()), (4, too_late)]);
    assert_eq!(open_sales(&pump), []);
}

#[test]
fn a_lost_answer_to_a_customer_who_is_refused_is_settled_with_nothing() {
    let (ledger, _, pump) = prepared();
    sell_order(&pump, 1, &order(car(2), "petrol=15")).unwrap();
    for (sale, network) in [(2, LostBack), (3, LostThere), (4, Down)] {
        ledger.set(network);
        assert!(message(authorise(&pump, sale, car(2), "petrol=10")).contains("at most 0"));
    }
    assert_eq!(open_sales(&pump), []);
    ledger.set(Fine);
    assert_eq!(run(pump.hand_in()).waiting, 0);
    assert_eq!(settled(&ledger), [lines("petrol=0")]);
    assert_eq!(problems(&pump), []);
}

#[test]
fn a_clerk_who_overrules_a_pump_gets_what_fits_or_else_the_largest_sale() {
    let (ledger, _, pump) = prepared();
    ledger.set(Down);
    let mut order = order(car(3), "petrol=40");
    (order.or_less, order.override_stored_rule) = (true, true);
    for (sale, granted) in [(1, "petrol=15"), (2, "petrol=20")] {
        sell_order(&pump, sale, &order).unwrap();
        let sold = pump.journal().lock().slips().sold_lines(request_id(sale));
        assert_eq!(sold, Some(lines(granted)));
    }
}

#[test]
fn an_online_sale_is_undone_through_an_outage_and_a_power_cut() {
    let (ledger, disk, pump) = prepared();
    for sale in [2, 4, 6] {
        sell_order(&pump, sale, &order(car(sale), "petrol=3")).unwrap();
    }
    ledger.set(Down);
    assert!(message(undo(&pump, 2, car(4))).contains("not the card or the ID"));
    assert_eq!(undo(&pump, 2, car(2)).unwrap(), UndoState::Waiting);
    disk.power_on(0);
    let pump = point_of_sale(&ledger, &disk);
    assert_eq!(
        (left(&pump, 2), run(pump.hand_in()).waiting),
        (lines("petrol=15"), 1)
    );
    ledger.set(Fine);
    assert_eq!(run(pump.hand_in()).waiting, 0);
    assert!(!ledger.counts(request_id(2)));
    assert_eq!(left(&pump, 2), lines("petrol=15"));

    // A refusal is a problem only if the customer has left.
    *ledger.refusal.lock() = VoidRefusal::TooLate;
    assert_eq!(
        undo(&pump, 4, car(4)).unwrap(),
        UndoState::Refused(VoidRefusal::TooLate)
    );
    ledger.set(Down);
    undo(&pump, 6, car(6)).unwrap();
    ledger.set(Fine);
    assert_eq!(run(pump.hand_in()).waiting, 0);
    assert_eq!(
        problems(&pump),
        [(6, ProblemKind::NotUndone(VoidRefusal::TooLate))]
    );
    assert_eq!(left(&pump, 4), lines("petrol=12"));
}

/// Written by the first build with format 4. Never write it again.
#[test]
fn a_journal_of_format_4_opens_whole() {
    let (ledger, disk) = (
        ledger(),
        Disk::with_journal(include_bytes!("format-4.journal")),
    );
    let pump = point_of_sale(&ledger, &disk);
    assert_eq!(open_sales(&pump), [(1, true), (4, true)]);
    assert_left(&pump, ["petrol=12", "petrol=9"]);
    assert_eq!(pump.journal().lock().slips().all_waiting(), 2);
    ledger.set(Down);
    assert!(
        message(settle(
            &pump,
            1,
            Some(NationalId::new("PLATE", "CAB1235")),
            "=4"
        ))
        .contains("not the card")
    );
    assert_eq!(
        settle(&pump, 1, Some(plate()), "=4").unwrap(),
        Settling::OnSlip
    );
}

#[test]
fn a_request_id_that_another_customer_uses_again_does_not_erase_the_first_sale() {
    for network in [Fine, Down] {
        let (ledger, _, pump) = prepared();
        for (digit, network) in [(2, Fine), (4, network)] {
            ledger.set(network);
            sell_order(&pump, 1, &order(car(digit), "petrol=6")).unwrap();
        }
        for digit in [2, 4] {
            assert_eq!(
                pump.review_order(&order(car(digit), "petrol=1"), None)
                    .remaining,
                lines("petrol=9")
            );
        }
    }
}

/// A terminal that has settled sale 2 and undone sale 4 online, and has then lost power.
fn corrected() -> (Ledger, Disk, Shop) {
    let (ledger, disk, pump) = prepared();
    ledger.restore("first", &[]);
    for sale in [2, 4] {
        authorise(&pump, sale, car(sale), "petrol=10").unwrap();
    }
    undo(&pump, 4, car(4)).unwrap();
    settle(&pump, 2, None, "=4").unwrap();
    disk.power_on(0);
    let pump = point_of_sale(&ledger, &disk);
    (ledger, disk, pump)
}

const CORRECTION_GONE_MS: i64 = limits::CORRECTION_KEPT_MS + 2 * limits::EXPIRY_DELAY_MS;

#[test]
fn acknowledged_corrections_are_sent_again_after_each_restore_until_they_expire() {
    let (ledger, disk, pump) = corrected();
    let first = ledger.settled.lock().remove(0);
    for history in ["second", "third"] {
        ledger.restore(history, &[]);
        ledger.voided.lock().clear();
        let report = run(pump.hand_in());
        assert_eq!((report.corrections.len(), report.waiting), (2, 0));
        assert_eq!(ledger.settled.lock().remove(0), first);
        assert!(!ledger.counts(request_id(4)));
        assert_eq!(problems(&pump), []);
    }
    let id = first.sealed_citizen.unwrap().sealed;
    let has_id = || disk.contains(&id);
    assert!(has_id());
    hand_in_after(CORRECTION_GONE_MS, &pump);
    assert!(!has_id());
    ledger.restore("fourth", &[]);
    assert!(run(pump.hand_in()).corrections.is_empty());
}

#[test]
fn a_terminal_that_was_off_during_a_restore_still_has_its_corrections() {
    let (ledger, disk, pump) = corrected();
    ledger.restore("second", &[]);
    ledger.set(Down);
    assert_eq!(hand_in_after(5 * CORRECTION_GONE_MS, &pump).waiting, 2);

    ledger.set(Fine);
    *ledger.settle_refusal.lock() = SettleRefusal::TooLate;
    *ledger.refusal.lock() = VoidRefusal::TooLate;
    let pump = point_of_sale(&ledger, &disk);
    for _ in 0..2 {
        assert_eq!(hand_in_after(5 * CORRECTION_GONE_MS, &pump).waiting, 0);
        assert_eq!(uploaded(&ledger), [lines("petrol=4")]);
        assert_eq!(
            problems(&pump),
            [(4, ProblemKind::NotUndone(VoidRefusal::TooLate))]
        );
    }
}
