//! What cluster version 7 adds to the books, so that a shop is paid for what it handed over. `tests/faults/years` has the accountant.

use quorate_proto::{
    books::{BookedPeriod, UnsettledSale},
    stock::{AcceptStock, StockOffset},
};

use crate::{
    books::{day, query, receive},
    common::*,
    desk,
    extended::{self, register, rice, settle},
    story::Story,
};

fn accept(sold: i64, voided: i64) -> CommandBody {
    CommandBody::AcceptStock(AcceptStock::new(
        site_key(1),
        "rice".parse().unwrap(),
        StockOffset::new(sold, voided),
    ))
}

/// A second program with the same products.
fn boats(time_zone: &str) -> CommandBody {
    put_program(ProgramDraft {
        id: "boats".parse().unwrap(),
        time_zone: time_zone.to_owned(),
        ..extended::program().to_draft()
    })
}

fn slip_of_boats(id: u64, grams: u32, at_ms: i64) -> CommandBody {
    let mut command = rice(7, grams).slip(id, at_ms);
    if let CommandBody::RecordSlip(slip) = &mut command {
        slip.sale.program = "boats".parse().unwrap();
    }
    command
}

fn unsettled_at(site: u64) -> Query {
    Query::Unsettled {
        site: Some(site_code(site)),
        page: first_page(10),
    }
}

impl Shard {
    fn book(&mut self, commands: Vec<CommandBody>) {
        self.batch(commands);
        self.settle();
    }

    fn open_quantities(&self, site: u64) -> Vec<u32> {
        let open = self.page::<UnsettledSale>(&unsettled_at(site));
        open.iter()
            .map(|sale| sale.authorisation.quantity)
            .collect()
    }

    fn of_program(&self, program: &str, number: i32) -> BookedPeriod {
        let mut query = query(number, number, false);
        query.scope.program = program.parse().ok();
        self.booked(query)[0]
    }

    fn repair_in_place(&mut self) {
        let outbox_rows = Some(self.facts().outbox_rows);
        let epoch = Epoch(limits::REPAIR_STEP);
        self.apply(reopen(RingRange::FULL, epoch, outbox_rows));
    }
}

impl Story {
    /// What cluster version 7 has added for the books, clocks and the help desk.
    pub(crate) fn of_payments() -> Self {
        use_version(ClusterVersion::SEVENTH);
        let mut shard = Shard::extended();
        shard.now_ms += 9 * DAY_MS;
        shard.batch(vec![register(1, "small", 1), rice(1, 100).sale(1)]);
        shard.now_ms = NINE_MS;
        let commands = vec![
            set_back("operator", "a wrong time server"),
            boats("America/Havana"),
            rice(1, 900).or_less().sale(2),
            slip_of_boats(3, 50, NINE_MS),
            accept(-7, 2),
            CommandBody::CountDeskWork(desk::grant("desk-1", 1, Some(5))),
        ];
        let outcomes = shard.batch(commands.clone());
        shard.settle();
        let mut statements = query(0, 0, true);
        statements.scope.program = Some(mask());
        let queries = vec![Query::Statements(statements), unsettled_at(1), desk::days()];
        Self::asking(queries, shard, commands, outcomes)
    }
}

#[test]
fn an_authorisation_is_unsettled_until_it_is_settled_or_undone() {
    let mut shard = Shard::extended();
    shard.book(
        [100, 200, 400]
            .map(|grams| rice(7, grams).or_less().sale(grams.into()))
            .into(),
    );
    shard.pass_days(5);
    shard.book(vec![rice(7, 30).slip(100, NINE_MS), correct(1, 7, 200)]);
    let figures = |it: BookedPeriod| {
        (
            it.moved.handed_over(),
            it.moved.parts.unsettled,
            it.unsettled_closing,
        )
    };
    assert_eq!(
        [0, 5].map(|it| figures(shard.on_day(it))),
        [(700, 700, 700), (-270, -300, 400)]
    );
    assert_eq!(
        [1, 2].map(|site| shard.open_quantities(site)),
        [vec![400], vec![]]
    );
    shard.pass_days(70);
    assert_eq!(
        (shard.open_quantities(1), shard.on_day(75).unsettled_closing),
        (vec![], 400)
    );
}

#[test]
fn a_raised_sale_is_irregular_until_a_void_makes_room() {
    let mut shard = Shard::extended();
    shard.book(vec![
        rice(7, 6_000).sale(1),
        rice(7, 9_000).or_less().sale(2),
        rice(7, 9_000).slip(2, NINE_MS),
    ]);
    shard.pass_days(1);
    shard.book(vec![correct(3, 7, 1)]);
    let figures = [0, 1]
        .map(|it| shard.on_day(it).moved.parts)
        .map(|it| (it.sold_on_paper, it.sold_irregular, it.irregular_cleared));
    assert_eq!(figures, [(5_000, 5_000, 0), (0, 0, 5_000)]);
}

#[test]
fn the_slips_of_five_holders_with_one_request_id_are_five_irregular_sales() {
    let mut shard = Shard::extended();
    shard.book(
        (10..15)
            .map(|who| rice(who, 100).slip(1, NINE_MS))
            .collect(),
    );
    shard.book(vec![correct(2, 12, 1)]);
    let listed = shard.irregular(10);
    let undone = listed
        .iter()
        .filter(|(_, it)| it.sale.voided_at_ms.is_some())
        .count();
    let parts = shard.on_day(0).moved.parts;
    assert_eq!(
        (
            listed.len(),
            undone,
            parts.sold_irregular,
            parts.irregular_cleared
        ),
        (5, 1, 500, 100)
    );
}

#[test]
fn each_program_has_its_own_sales_and_those_from_before_the_upgrade() {
    use_version(ClusterVersion::SIXTH);
    let mut shard = Shard::extended();
    shard.book(vec![
        boats("Asia/Seoul"),
        rice(7, 1).sale(1),
        slip_of_boats(2, 2, NINE_MS),
    ]);
    let before = shard.on_day(0);
    shard.enter(ClusterVersion::SEVENTH);
    assert_eq!(shard.on_day(0), before);
    shard.book(vec![
        rice(7, 10).sale(3),
        slip_of_boats(4, 200, NINE_MS),
        rice(7, 30).sale(5),
    ]);
    shard.pass_days(1);
    shard.book(vec![slip_of_boats(6, 5, NINE_MS)]);
    let figures = |it: BookedPeriod| {
        (
            it.moved.sold,
            it.attribution.known,
            it.attribution.others,
            it.closing(),
        )
    };
    assert_eq!(
        figures(shard.of_program(mask().as_str(), 0)),
        (43, 40, 200, -243)
    );
    assert_eq!(figures(shard.of_program("boats", 0)), (203, 200, 40, -243));
    assert_eq!(
        [0, 1].map(|it| shard.on_day(it).attribution.program),
        [None, "boats".parse().ok()]
    );
}

#[test]
fn a_program_in_a_later_time_zone_reopens_no_day() {
    let mut shard = Shard::extended();
    // It is still the day before in Havana.
    shard.book(vec![
        boats("America/Havana"),
        slip_of_boats(1, 9, NINE_MS),
        receive(2, 50),
    ]);
    assert_eq!(shard.booked(query(-1, -1, false)), []);
    assert_eq!(shard.on_day(0).closing(), 41);
}

#[test]
fn a_removed_program_keeps_its_time_zone() {
    let mut shard = Shard::extended();
    shard.book(vec![
        rice(7, 1).sale(1),
        CommandBody::PutProgram(extended::program().removed_with_zone(NINE_MS)),
    ]);
    for (hours, is_closed) in [(14, false), (16, true)] {
        shard.now_ms = NINE_MS + hours * DAY_MS / 24;
        assert_eq!(shard.on_day(0).is_closed, is_closed);
    }
}

#[test]
fn an_accepted_difference_is_booked_once_and_leaves_the_stock_as_it_is() {
    let mut shard = Shard::extended();
    shard.book(vec![receive(1, 1_000), rice(7, 50).sale(2)]);
    // The records lose 30, of which 10 return. Then the site misses a sale of 100 that was settled as 60.
    for (number, (sold, voided), expected) in [
        (1, (30, 0), (0, 0, 30)),
        (2, (20, 0), (0, 0, -10)),
        (3, (-80, -40), (60, 60, 0)),
    ] {
        shard.now_ms += DAY_MS;
        if number == 3 {
            shard.repair_in_place();
        }
        shard.batch(vec![accept(sold, voided); 2]);
        let (today, moved) = (shard.on_day(number), shard.on_day(number).moved);
        assert_eq!(
            (moved.handed_over(), moved.parts.corrected, moved.parts.lost),
            expected
        );
        assert_eq!(today.closing(), 950);
    }
    let marks = [1, 2, 38, 39].map(|it| shard.on_day(it).recheck_from);
    assert_eq!(marks, [None, Some(day(2)), Some(day(2)), None]);
}

#[test]
fn a_settlement_that_only_the_site_has_lost_is_paid_once_its_terminal_repeats_it() {
    for (closing, returned) in [
        (settle(2, 7, 1, &[("rice", 7)]), 53),
        (rice(7, 7).slip(1, NINE_MS), 53),
        (void(2, 7, 1, 1), 60),
    ] {
        let mut shard = Shard::extended();
        shard.book(vec![rice(7, 60).or_less().sale(1)]);
        let of_site: Rows = shard
            .rows
            .clone()
            .extract_if(.., |key, _| keys::site_of(key).is_some())
            .collect();
        shard.book(vec![closing.clone()]);
        shard.rows.extend(of_site);
        shard.apply(CommandBody::RewindOutbox { repairs: 1 });
        shard.book(vec![closing.clone(), closing, accept(0, -returned)]);
        let moved = shard.on_day(0).moved;
        assert_eq!(
            (
                moved.handed_over(),
                moved.parts.unsettled,
                shard.open_quantities(1)
            ),
            (60 - returned, 0, vec![])
        );
        assert_eq!(shard.summary().contradictions(), [""; 0]);
    }
}

#[test]
fn a_restore_books_the_settlements_and_flags_that_were_on_their_way() {
    let mut shard = Shard::extended();
    shard.book(vec![
        rice(7, 100).or_less().sale(1),
        rice(7, 200).or_less().sale(2),
    ]);
    shard.batch(vec![
        settle(3, 7, 1, &[("rice", 70)]),
        rice(7, 400).or_less().sale(4),
        rice(8, 5).slip(5, NINE_MS),
    ]);
    let shard = shard.restored();
    let today = shard.on_day(0);
    let parts = today.moved.parts;
    assert_eq!(
        (
            parts.unsettled,
            parts.sold_irregular,
            parts.corrected,
            today.recheck_from
        ),
        (600, 5, 375, Some(day(0)))
    );
    assert_eq!(shard.open_quantities(1), [200, 400]);
}

#[test]
fn a_corrected_clock_takes_no_later_ration_and_gives_no_second_one() {
    let mut shard = Shard::extended();
    shard.batch(vec![register(1, "small", 1), rice(1, 3_000).sale(1)]);
    let wrong_ms = NINE_MS + 14 * DAY_MS;
    shard.now_ms = wrong_ms;
    let slip = rice(1, 1_000).slip(3, wrong_ms - 1_000);
    shard.book(vec![rice(1, 9_000).or_less().sale(2), slip.clone()]);
    shard.now_ms = NINE_MS + 60_000;
    shard.apply(set_back("operator", "a wrong time server"));
    assert!(shard.decide(rice(1, 1).sale(4)).denied.is_some());
    assert_eq!(shard.summary().contradictions(), [""; 0]);
    shard.book(vec![slip, settle(5, 1, 2, &[("rice", 2_000)])]);
    assert_eq!(shard.decide(rice(1, 1).sale(6)).remaining, 3_999);
    assert_eq!(
        (
            shard.open_quantities(1),
            shard.on_day(0).moved.handed_over()
        ),
        (vec![], 6_000)
    );
    shard.pass_days(14);
    assert_eq!(shard.decide(rice(1, 1).sale(7)).remaining, 9_999);
}
