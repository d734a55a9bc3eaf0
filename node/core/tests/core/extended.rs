//! Extended programs, beyond what the tables of verdicts show: repeats, stock, erasure, peppers, backups and the register.

use std::{collections::BTreeMap, num::NonZeroU32};

use proptest::{collection::vec, prelude::any};
use quorate_proto::{
    command::SettleSale,
    counts::{DayCounts, DayKey},
    id_scheme::DefinedScheme,
    ids::ProductId,
    outcome::{SettleOutcome, SlipOutcome},
    program::{
        Allowance, CardUse, Exception, Limit, Names, Period, Product, ProgramError, Rotation,
        RotationDates, RotationDigit, RuleState, StockLevels, sample,
    },
    quantity::{Amount, Decimals},
    register::{
        BlockCards, Entitlement, Hold, ImportOutcome, ImportRegisterRows, RegisterRow, RowChange,
        SetRegisterRow, update::SetHold,
    },
    sale::{
        Confirmation, DenialDetail, Goods, Sale, SaleRequest, SettleRefusal, Terms, Verdict, VoidBy,
    },
    stock::ListedSale,
};

use crate::common::{self, *};

fn amount(text: &str) -> Amount {
    text.parse().unwrap()
}

/// Rice in grams, and bottles of oil that count as half a kilogram. A small household gets 10 kg of rice a week. A large one gets
/// 5 kg of both for each member a week, 100 kg in 365 days, and three visits a day.
pub(crate) fn program() -> Program {
    let for_class = |class: &str, allowance, per| Limit {
        classes: vec![class.parse().unwrap()],
        ..Limit::new(allowance, per)
    };
    let rice: ProductId = "rice".parse().unwrap();
    let allow = vec![
        Limit {
            products: vec![rice],
            ..for_class("small", Allowance::Amount(amount("10")), Period::WEEK)
        },
        for_class(
            "large",
            Allowance::AmountPerMember(amount("5")),
            Period::WEEK,
        ),
        for_class(
            "large",
            Allowance::Amount(amount("100")),
            Period::Rolling(365),
        ),
        for_class("large", Allowance::Sales(3), Period::DAY),
    ];
    let by_date = Rule {
        state: RuleState::Shadow,
        rotation: Some(Rotation {
            digit: RotationDigit::Id,
            days: [quorate_proto::program::Digits::ALL; 7],
            holidays_open: false,
            dates: Some(RotationDates::OddEven),
        }),
        ..sample::allowing(
            "r2",
            MONDAY_MS,
            vec![Limit::new(Allowance::Amount(Amount::ONE), Period::MONTH)],
        )
    };
    let oil = Product {
        unit: Some("bottle".to_owned()),
        decimals: Some(Decimals::NONE),
        weight: Some(amount("0.5")),
        levels: Some(StockLevels {
            few: 3,
            some: 5,
            plenty: 9,
        }),
        ..Product::new("oil".parse().unwrap(), "Oil")
    };
    let draft = ProgramDraft {
        unit: Some("kg".to_owned()),
        decimals: Decimals::new(3),
        products: vec![Product::new(rice, "Rice"), oil],
        classes: vec!["small".parse().unwrap(), "large".parse().unwrap()],
        defined_schemes: vec![DefinedScheme {
            name: "BOOK".to_owned(),
            shapes: vec!["9{6}".parse().unwrap()],
            checks: vec![quorate_proto::id_scheme::CheckDigit::Luhn],
        }],
        cards: Some(CardUse::Optional),
        exceptions: vec![Exception {
            ground: "storm".parse().unwrap(),
            lifts_limits: true,
        }],
        languages: vec![Names {
            language: "es".to_owned(),
            products: [("rice".to_owned(), "Arroz".to_owned())].into(),
            ..Names::default()
        }],
        icon: Some("🍚".to_owned()),
        ..sample::draft(vec![sample::allowing("r1", MONDAY_MS, allow), by_date])
    };
    Program::new(draft).unwrap()
}

/// A request at site 1.
#[derive(Clone)]
pub(crate) struct Order(SaleRequest);

impl Order {
    pub(crate) fn of(who: u64, lines: &[(&str, u32)]) -> Self {
        let mut lines = lines.iter().map(|(product, steps)| Goods {
            quantity: NonZeroU32::new(*steps).unwrap(),
            product: Some(product.parse().unwrap()),
        });
        Self(SaleRequest {
            goods: lines.next().unwrap(),
            terms: Some(Box::new(Terms {
                more: lines.collect(),
                ..Terms::default()
            })),
            ..common::sale_request(who, 1, 1)
        })
    }

    pub(crate) fn or_less(self) -> Self {
        self.with(|terms| terms.or_less = true)
    }

    pub(crate) fn exception(self, ground: &str) -> Self {
        self.with(|terms| terms.exception = ground.parse().ok())
    }

    pub(crate) fn card(self, serial: u32) -> Self {
        self.with(|terms| terms.card_serial = Some(serial))
    }

    pub(crate) fn sale(self, id: u64) -> CommandBody {
        record_sale(id, self.0)
    }

    pub(crate) fn slip(self, id: u64, sold_at_ms: i64) -> CommandBody {
        CommandBody::RecordSlip(RecordSlip {
            sale: self.0,
            ..common::slip(id, 0, 1, sold_at_ms)
        })
    }

    fn with(mut self, change: impl FnOnce(&mut Terms)) -> Self {
        change(self.0.terms.as_mut().unwrap());
        self
    }
}

pub(crate) fn rice(who: u64, grams: u32) -> Order {
    Order::of(who, &[("rice", grams)])
}

pub(crate) fn settle(id: u64, who: u64, sale_id: u64, lines: &[(&str, u32)]) -> CommandBody {
    CommandBody::SettleSale(SettleSale {
        request_id: request(id),
        citizen: citizen(who),
        program: mask(),
        sale_request_id: request(sale_id),
        by: VoidBy::Site(site_code(1)),
        claims: CLAIMS,
        lines: lines
            .iter()
            .map(|(product, steps)| (product.parse().unwrap(), *steps))
            .collect(),
    })
}

pub(crate) fn entitlement(class: &str, members: u16, until: Option<&str>) -> Entitlement {
    Entitlement {
        class: class.parse().unwrap(),
        members,
        until: until.map(|date| date.parse().unwrap()),
        then: until.map(|_| "large".parse().unwrap()),
        ..Entitlement::default()
    }
}

pub(crate) fn set_row(who: u64, entitlement: Entitlement, dated_ms: Option<i64>) -> CommandBody {
    CommandBody::SetRegisterRow(SetRegisterRow {
        citizen: citizen(who),
        program: mask(),
        entitlement,
        dated_ms,
    })
}

pub(crate) fn register(who: u64, class: &str, members: u16) -> CommandBody {
    set_row(who, entitlement(class, members, None), None)
}

pub(crate) fn hold(who: u64, is_held: bool, ordered_ms: i64) -> CommandBody {
    CommandBody::SetHold(SetHold {
        citizen: citizen(who),
        program: mask(),
        hold: Hold::new(is_held, ordered_ms),
    })
}

pub(crate) fn block(who: u64, below_serial: u32) -> CommandBody {
    CommandBody::BlockCards(BlockCards {
        citizen: citizen(who),
        program: mask(),
        below_serial,
    })
}

impl Shard {
    /// With [`program`] and site 1. Holder 7 is a large household of two.
    pub(crate) fn extended() -> Self {
        let mut shard = Self::empty();
        shard.batch(vec![
            adopt(RingRange::FULL),
            CommandBody::PutProgram(program()),
            put_site(1, "Shop"),
            register(7, "large", 2),
        ]);
        shard.pass_days(0);
        shard
    }

    /// Whether the holder's record has nothing but the date of their row, and who has stated that.
    pub(crate) fn has_only_date_of(&self, who: u64) -> bool {
        let record = self.record(who);
        let row = RegisterRow {
            dated_ms: record.row.as_ref().unwrap().dated_ms,
            ..RegisterRow::default()
        };
        let left = CitizenRecord {
            row: Some(row.into()),
            is_listed: record.is_listed,
            ..CitizenRecord::default()
        };
        record == left
    }

    pub(crate) fn decide(&mut self, command: CommandBody) -> Verdict {
        recorded(self.apply(command)).verdict
    }

    pub(crate) fn rice_left(&self) -> u32 {
        self.ask::<Verdict>(&Query::Check(rice(7, 1).0)).remaining
    }

    fn settled(&mut self, command: CommandBody) -> SettleOutcome {
        self.outcome(command)
    }

    pub(crate) fn uploaded(&mut self, command: CommandBody) -> SlipOutcome {
        self.outcome(command)
    }

    /// What site 1 has handed over of each product, by its stock.
    pub(crate) fn handed_over(&mut self) -> Vec<u64> {
        self.settle();
        self.verified_units();
        let stock = self.audit().stock.into_iter();
        stock.map(|it| it.stock.sold - it.stock.voided).collect()
    }

    pub(crate) fn today(&self) -> DayCounts {
        let mut days = self.page::<(DayKey, DayCounts)>(&daily(0, 90_000_101, first_page(10)));
        days.pop().unwrap().1
    }
}

#[test]
fn a_repeated_basket_gets_its_first_answer_after_it_was_settled() {
    let mut shard = Shard::extended();
    let basket = Order::of(7, &[("rice", 4000), ("oil", 2)]);
    let first = shard.decide(basket.clone().sale(1));
    let balance = first.details.clone().unwrap().balance.unwrap();
    assert_eq!(balance.remaining, [5000, 10]);
    let denied = shard.decide(rice(7, 5001).sale(2));
    assert_eq!(
        shard
            .settled(settle(3, 7, 1, &[("oil", 2), ("rice", 1000)]))
            .refused,
        None
    );
    assert_eq!(shard.rice_left(), 8000);
    assert_eq!(shard.decide(basket.sale(1)), first);
    assert_eq!(shard.decide(rice(7, 5001).sale(2)), denied);
    for other in [rice(7, 4000), Order::of(7, &[("rice", 4000), ("oil", 1)])] {
        shard.assert_error(other.sale(1), CommandErrorKind::RequestIdConflict);
    }
}

#[test]
fn a_settlement_is_made_once_and_repeats_its_answer() {
    let mut shard = Shard::extended();
    shard.decide(rice(7, 90_000).or_less().sale(1));
    for (lines, refusal) in [
        (&[("rice", 10_001)][..], SettleRefusal::MoreThanSold),
        (&[("oil", 1)], SettleRefusal::OtherProducts),
        (&[("rice", 1), ("oil", 0)], SettleRefusal::OtherProducts),
    ] {
        assert_eq!(shard.settled(settle(2, 7, 1, lines)).refused, Some(refusal));
    }
    let first = shard.settled(settle(2, 7, 1, &[("rice", 2500)]));
    shard.decide(rice(7, 1000).sale(3));
    let again = shard.settled(settle(2, 7, 1, &[("rice", 2500)]));
    assert_eq!(
        again,
        SettleOutcome {
            repeated: true,
            ..first
        }
    );
    for reused in [
        settle(2, 7, 1, &[("rice", 1)]),
        rice(7, 1).sale(2),
        void(2, 7, 1, 1),
    ] {
        shard.assert_error(reused, CommandErrorKind::RequestIdConflict);
    }
    assert_eq!(shard.void(4, 7, 1).quantity, 2500);
    assert_eq!((shard.rice_left(), shard.handed_over()), (9000, vec![1000]));
}

#[test]
fn a_slip_settles_an_open_sale_once_also_upwards() {
    let mut shard = Shard::extended();
    shard.decide(rice(7, 4000).or_less().sale(1));
    let pumped = || rice(7, 12_000).slip(1, NINE_MS);
    let first = shard.uploaded(pumped());
    assert_eq!(
        (first.result, first.over_by),
        (SlipResult::OverQuotaRecorded, 2000)
    );
    shard.assert_result(pumped(), SlipResult::Duplicate);
    let other = shard.uploaded(rice(7, 3000).slip(1, NINE_MS)).result;
    assert_eq!(
        other,
        SlipResult::Rejected(SlipRejection::RequestIdConflict)
    );
    assert_eq!((shard.rice_left(), shard.handed_over()), (0, vec![12_000]));
    assert_eq!(
        (
            shard.count(&[StateKind::OverQuotaSale]),
            shard.today().over_quota_sales
        ),
        (1, 1)
    );
}

#[test]
fn a_slip_above_the_largest_sale_settles_only_after_its_confirmation() {
    let mut shard = Shard::extended();
    shard.decide(rice(7, 4000).or_less().sale(1));
    let awaited = shard.uploaded(rice(7, 2_000_000).slip(1, NINE_MS));
    assert_eq!(
        (awaited.result, shard.rice_left()),
        (SlipResult::AwaitsConfirmation, 6000)
    );
    shard.pass_days(2);
    shard.assert_result(review(1, 7, true), SlipResult::OverQuotaRecorded);
    assert_eq!(shard.handed_over(), [2_000_000]);
}

#[test]
fn undoing_a_grant_ends_the_review_of_its_slip() {
    let mut shard = Shard::extended();
    shard.decide(rice(7, 4000).or_less().sale(1));
    shard.uploaded(rice(7, 2_000_000).slip(1, NINE_MS));
    let awaited = |shard: &Shard| {
        let sales = shard.sales(7);
        let is_awaited = |it: &&Sale| it.confirmation == Some(Confirmation::Awaited);
        sales
            .iter()
            .filter(is_awaited)
            .filter(|it| it.void().is_none())
            .count()
    };
    assert_eq!(awaited(&shard), 1);
    assert_eq!(shard.void(2, 7, 1).refused, None);
    assert_eq!((awaited(&shard), shard.rice_left()), (0, 10_000));
    shard.uploaded(rice(7, 2_000_000).slip(1, NINE_MS));
    assert_eq!((awaited(&shard), shard.rice_left()), (0, 10_000));
}

#[test]
fn a_site_lists_every_line_as_it_was_settled() {
    let mut shard = Shard::extended();
    shard.decide(Order::of(7, &[("oil", 4), ("rice", 1500)]).sale(1));
    shard.settled(settle(2, 7, 1, &[("oil", 3), ("rice", 0)]));
    assert_eq!(shard.handed_over(), [3, 0]);
    let query = Query::SiteSales {
        site_code: site_code(1),
        sold: ALL_TIME,
        page: first_page(10),
    };
    let listed = shard.page::<ListedSale>(&query);
    let lines: Vec<_> = listed
        .iter()
        .map(|it| (it.sale.quantity, it.sale.granted))
        .collect();
    assert_eq!(lines, [(3, Some(4)), (0, Some(1500))]);
}

#[test]
fn a_site_that_sells_out_is_counted_once_a_day() {
    let mut shard = Shard::extended();
    let receive = |id, product: &str, steps| receive_at(id, 1, product.parse().unwrap(), steps);
    shard.batch(vec![receive(1, "oil", 4), receive(2, "rice", 2500)]);
    shard.decide(Order::of(7, &[("oil", 1), ("rice", 500)]).sale(3));
    shard.settle();
    assert_eq!(shard.today().sold_out_sites, None);
    shard.decide(Order::of(7, &[("oil", 1), ("rice", 1)]).sale(4));
    shard.settle();
    assert_eq!(shard.today().sold_out_sites, Some(1));
}

#[test]
fn erased_sales_count_until_their_window_ends_and_then_leave_nothing() {
    also_by(ClusterVersion::FIFTH, || {
        let mut shard = Shard::extended();
        for week in 0..10 {
            let verdict = shard.decide(Order::of(7, &[("rice", 9000), ("oil", 2)]).sale(week));
            assert_eq!(verdict.denied, None);
            shard.pass_days(7);
        }
        shard.pass_days(100);
        assert_eq!(shard.record(7).sales, []);
        let denied = shard.decide(rice(7, 1).sale(10));
        let midnight_ms = MONDAY_MS + 2 * DAY_MS;
        assert_eq!(denied.next_eligible_ms, Some(midnight_ms + 365 * DAY_MS));
        shard.pass_days(365 - 170);
        assert_eq!(shard.rice_left(), 10_000);
        shard.pass_days(120);
        assert_eq!(
            (shard.record(7).totals, shard.record(7).usage),
            (Vec::new(), None)
        );
        assert_eq!(shard.handed_over(), [20, 90_000]);
    });
}

#[test]
fn a_row_that_entitles_to_nothing_is_erased_but_its_block_stays() {
    also_by(ClusterVersion::FIFTH, || {
        let stored = |shard: &Shard, who| {
            let record: CitizenRecord = codec::decode(shard.rows.get(&record_key(who))?).unwrap();
            Some(*record.row.unwrap())
        };
        let ending = |who, until, has_successor: bool| {
            let mut entitlement = entitlement("small", 1, Some(until));
            entitlement.then = entitlement.then.filter(|_| has_successor);
            set_row(who, entitlement, None)
        };
        let mut shard = Shard::extended();
        shard.batch(vec![
            register(1, "other", 1),
            register(2, "other", 1),
            block(2, 1),
            ending(3, "2019-12-31", false),
            ending(4, "2019-12-31", true),
            ending(5, "2099-12-31", false),
            register(6, "other", 2),
        ]);
        let rows = |shard: &Shard| [1, 2, 3, 4, 5, 6, 7].map(|who| stored(shard, who));
        let mut expected = rows(&shard);
        shard.pass_days(69);
        assert_eq!(rows(&shard), expected);
        shard.pass_days(3);
        let block = RegisterRow {
            card_serial: 1,
            ..Default::default()
        };
        expected[..3].copy_from_slice(&[None, Some(block), None]);
        if is_latest() {
            // The date of a correction stays, so that no older file undoes it. The size of a household goes.
            for (index, card_serial) in [(0, 0), (1, 1), (2, 0), (5, 0)] {
                let dated_ms = Some(NINE_MS);
                expected[index] = Some(RegisterRow {
                    dated_ms,
                    card_serial,
                    ..block
                });
            }
        }
        assert_eq!(rows(&shard), expected);
    });
}

#[test]
fn a_row_and_a_block_outlive_the_pepper() {
    let mut shard = Shard::extended();
    shard.apply(block(7, 1));
    shard.decide(rice(7, 8000).or_less().card(1).sale(1));
    shard.replace_pepper();
    let blocked = recorded(shard.apply_about(7, rice(7, 1).card(0).sale(2))).verdict;
    let details = blocked.details.unwrap();
    assert_eq!(
        (details.detail, details.balance),
        (Some(DenialDetail::CardNotValid), None)
    );
    assert_eq!((blocked.remaining, blocked.sales), (0, Vec::new()));
    shard.apply_about(7, settle(3, 7, 1, &[("rice", 3000)]));
    assert_eq!(shard.handed_over(), [3000]);
    shard.retire_pepper();
    let later = recorded(shard.apply_about(7, rice(7, 1000).card(1).sale(4))).verdict;
    let standings = later.details.unwrap().balance.unwrap().standings;
    assert_eq!(standings[1].left, amount("96"));
    assert_eq!(shard.handed_over(), [4000]);
}

#[test]
fn an_import_replaces_only_rows_that_are_not_later_than_its_file() {
    let mut shard = Shard::extended();
    let mut import = |dated_ms, rows: &[(u64, u16)]| {
        let rows = rows
            .iter()
            .map(|(who, members)| (citizen(*who), entitlement("large", *members, None)));
        let command = ImportRegisterRows {
            program: mask(),
            dated_ms,
            rows: rows.collect(),
        };
        let outcome: ImportOutcome = shard.outcome(CommandBody::ImportRegisterRows(command));
        outcome.changes.into_iter().flatten().collect::<Vec<_>>()
    };
    use RowChange::{Added, Outdated, Replaced, Unchanged};
    assert_eq!(import(MONDAY_MS, &[(7, 9), (8, 1)]), [Outdated, Added]);
    assert_eq!(import(MONDAY_MS, &[(7, 2), (8, 1)]), [Unchanged, Unchanged]);
    assert_eq!(import(MONDAY_MS, &[(8, 2)]), [Replaced]);
    assert_eq!(import(MONDAY_MS - 1, &[(8, 3)]), [Outdated]);
    assert_eq!(import(NINE_MS + 1, &[(7, 1)]), [Replaced]);
    assert_eq!(shard.rice_left(), 5000);
}

#[test]
fn an_exception_is_reported_like_a_slip_beyond_the_ration() {
    let mut shard = Shard::extended();
    shard.assert_error(
        rice(7, 1).exception("whim").sale(1),
        CommandErrorKind::UnknownException,
    );
    assert_eq!(
        shard
            .decide(rice(7, 12_000).exception("storm").sale(1))
            .sales[0]
            .over_by,
        2000
    );
    let unregistered = shard.decide(rice(8, 1).exception("storm").sale(2));
    assert_eq!(unregistered.denied, Some(DenialReason::OverLimit));
    assert_eq!(shard.handed_over(), [12_000]);
    let counted = BTreeMap::from([("storm".parse().unwrap(), 1)]);
    assert_eq!(
        (
            shard.today().exceptions,
            shard.count(&[StateKind::OverQuotaSale])
        ),
        (Some(counted), 1)
    );
}

#[test]
fn whole_units_from_a_gateway_that_lacks_the_program_are_not_taken_for_steps() {
    let mut shard = Shard::extended();
    shard.assert_error(common::sale(1, 7, 2, 1), CommandErrorKind::UnknownProgram);
    let kept = shard.record_slip(common::slip(2, 7, 2, NINE_MS)).result;
    assert_eq!(kept, SlipResult::Rejected(SlipRejection::UnknownProgram));
}

#[test]
fn what_stored_sales_and_cards_depend_on_cannot_change() {
    type Change = fn(&mut ProgramDraft);
    let (product, rule) = ("oil".parse().unwrap(), "r1".parse().unwrap());
    let cases: [(Change, Option<ProgramError>); 9] = [
        (
            |it| it.rules[0].allow[0].allowance = Allowance::Amount(Amount::ONE),
            None,
        ),
        (|it| it.classes.push("huge".parse().unwrap()), None),
        (
            |it| it.defined_schemes[0].shapes.push("9{7}".parse().unwrap()),
            None,
        ),
        (
            |it| it.classes.reverse(),
            Some(ProgramError::ClassesChanged),
        ),
        (|it| it.unit = None, Some(ProgramError::UnitChanged)),
        (
            |it| it.products[1].weight = None,
            Some(ProgramError::MeasureChanged { product }),
        ),
        (
            |it| it.defined_schemes[0].name.push('S'),
            Some(ProgramError::SchemesChanged),
        ),
        (
            |it| it.rules[0].allow[0].per = Period::DAY,
            Some(ProgramError::AllowChanged { rule }),
        ),
        (
            |it| it.rules[0].allow.swap(0, 1),
            Some(ProgramError::AllowChanged { rule }),
        ),
    ];
    for (change, refused) in cases {
        let mut draft = program().to_draft();
        change(&mut draft);
        assert_eq!(
            program()
                .check_successor(&Program::new(draft).unwrap())
                .err(),
            refused
        );
    }
}

/// The first answer to each request is given again, and the records, the stock and a restored cluster agree.
#[test]
fn any_history_adds_up_and_repeats_its_answers() {
    let steps = vec((0..12_u8, 1..6000_u32, any::<u8>()), 1..60);
    run_random([(1, 30), (2, 30)], &steps, |steps| {
        let mut shard = Shard::extended();
        let mut answered: Vec<(CommandBody, Outcome, i64)> = Vec::new();
        let mut is_replaced = false;
        for (id, &(kind, grams, back)) in (10..).zip(steps) {
            let (earlier, bottles) = (id - 1 - u64::from(back % 4), grams % 3 + 1);
            let basket = Order::of(7, &[("oil", bottles), ("rice", grams)]);
            let command = match kind {
                0 | 1 => rice(7, grams).or_less().sale(id),
                2 => basket.sale(id),
                3 => basket.slip(id, shard.now_ms - i64::from(back) * 3_600_000),
                4 => rice(7, grams).slip(earlier, shard.now_ms),
                5 => settle(id, 7, earlier, &[("rice", grams / 4)]),
                6 => settle(id, 7, earlier, &[("oil", bottles - 1), ("rice", grams / 8)]),
                7 => void(id, 7, earlier, 1),
                8 => register(7, "large", u16::from(back % 3) + 1),
                9 if !std::mem::replace(&mut is_replaced, true) => {
                    shard.replace_pepper();
                    continue;
                }
                _ => {
                    shard.pass_days((back % 9).into());
                    continue;
                }
            };
            let outcome = shard.apply_about(7, command.clone());
            answered.push((command, outcome, shard.now_ms));
        }
        shard.handed_over();
        for (command, first, at_ms) in answered {
            if shard.now_ms - at_ms >= limits::RETENTION_MS {
                continue;
            }
            match first {
                // A slip with its request id replaces a denial.
                Outcome::Record(first) if first.verdict.denied.is_none() => {
                    assert_eq!(
                        recorded(shard.apply_about(7, command)).verdict,
                        first.verdict
                    );
                }
                Outcome::Settle(first) if first.refused.is_none() => {
                    let again = SettleOutcome {
                        repeated: true,
                        ..first
                    };
                    assert_eq!(shard.apply_about(7, command), Outcome::Settle(again));
                }
                _ => {}
            }
        }
    });
}

#[test]
fn sales_beyond_the_size_of_a_record_count_by_product() {
    let mut shard = Shard::extended();
    shard.apply(register(7, "large", 100));
    let sales = limits::SALES_KEPT_MAX as u64 + 2;
    for id in 0..sales {
        shard.uploaded(Order::of(7, &[("oil", 1), ("rice", 100)]).slip(id, NINE_MS - DAY_MS));
    }
    assert_eq!(u64::from(shard.rice_left()), 100_000 - sales * 600);
    assert_eq!(
        shard
            .settled(settle(999, 7, 0, &[("oil", 0), ("rice", 50)]))
            .refused,
        None
    );
    assert_eq!(u64::from(shard.rice_left()), 100_550 - sales * 600);
    shard.pass_days(100);
    assert_eq!(u64::from(shard.rice_left()), 100_550 - sales * 600);
    assert_eq!(shard.count(&[StateKind::OlderSale]), 0);
    assert_eq!(shard.handed_over(), [sales - 1, sales * 100 - 50]);
}
