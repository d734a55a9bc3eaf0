//! What a terminal knows of the programs and their rules while no gateway answers.

use quorate_client::{NationalId, Proxy, SaleRequest};
use quorate_proto::{
    time::timestamp,
    v1::{
        AllowedProxy, DayDigits, Decision, DenialReason, Limit, LimitByBirthYear, RulePeriod,
        Standing, Verdict,
    },
};
use quorate_terminal::{Objection, Review, Sold, limits};

use crate::support::{NetworkConditions::*, *};

/// Born in 1983, and in 2011.
const ADULT: &str = "830101-1234561";
const CHILD: &str = "110101-3234565";

/// The review of a sale on paper, after a restart. The terminal has learnt the rule from a sale to somebody else.
fn review(period: &RulePeriod, sale: &SaleRequest) -> Review {
    let periods = vec![period.clone()];
    let (ledger, disk, shop) = new_shop(Ledger {
        periods,
        ..Ledger::new()
    });
    sell_order(&shop, 1, &newcomer()).unwrap();
    ledger.set(Down);
    let shop = point_of_sale(&ledger, &disk);
    let sold = run(shop.sell(request_id(2), sale, PATIENCE));
    let review = shop.review_order(&sale.clone().into(), Some(request_id(2)));
    let is_sold = matches!(sold, Ok(Sold::OnPaper(_)));
    assert_eq!(is_sold, review.objections.is_empty(), "{sold:?}");
    assert_eq!(
        shop.journal().lock().slips().waiting(),
        usize::from(is_sold)
    );
    review
}

fn sale_to(number: &str, quantity: u32, proxy: Option<(&str, &str)>) -> SaleRequest {
    let id = |number| NationalId::new(NationalId::KR_RRN, number);
    let proxy = proxy.map(|(ground, buyer)| Proxy {
        ground: ground.parse().unwrap(),
        buyer: Some(id(buyer)),
    });
    SaleRequest {
        proxy,
        ..SaleRequest::new(id(number), sale().program, quantity)
    }
}

#[test]
fn the_stored_rule_refuses_what_the_ledger_would_deny() {
    use Objection::*;
    let wednesday = RulePeriod {
        largest_sale: 4,
        birth_year_limits: vec![LimitByBirthYear {
            born_first: 2002,
            born_last: 0,
            limit: 5,
        }],
        day_digits: Some(DayDigits {
            of_birth_year: true,
            digits: vec![3, 8],
        }),
        proxies: vec![AllowedProxy {
            ground: "age".to_owned(),
            born_first: 2010,
            born_last: 0,
            // More than a record of the journal holds.
            note: "x".repeat(20_000),
        }],
        proxy_either_day: true,
        ..two_a_week()
    };
    let cases: [(_, _, _, &[Objection]); 8] = [
        (ADULT, 2, None, &[]),
        ("830101-1234562", 2, None, &[CheckDigit]),
        (NUMBER, 2, None, &[NotTheirDay]),
        (ADULT, 3, None, &[OverAmount("2".parse().unwrap())]),
        (CHILD, 4, Some(("age", ADULT)), &[]),
        (
            CHILD,
            5,
            Some(("age", NUMBER)),
            &[LargestSale(4), NotTheirDay],
        ),
        (
            CHILD,
            1,
            Some(("age", "830101-1234562")),
            &[BuyerCheckDigit],
        ),
        (ADULT, 1, Some(("age", ADULT)), &[ProxyNotAllowed]),
    ];
    for (number, quantity, proxy, expected) in cases {
        let review = review(&wednesday, &sale_to(number, quantity, proxy));
        assert!(review.is_rule_known);
        assert_eq!(
            review.objections, expected,
            "{number}, {quantity}, {proxy:?}"
        );
    }
}

#[test]
fn a_closed_program_is_named_and_an_expired_rule_is_not_applied() {
    let closed = RulePeriod {
        closed: DenialReason::ProgramClosed.into(),
        ..two_a_week()
    };
    let objections = review(&closed, &sale()).objections;
    assert_eq!(objections, [Objection::Closed(DenialReason::ProgramClosed)]);
    let expired = RulePeriod {
        end: closed.start,
        ..closed
    };
    assert_eq!(review(&expired, &sale()), Review::default());
}

#[test]
fn earlier_sales_count_until_their_window_ends_and_leave_no_id() {
    let single_visit = RulePeriod {
        single_visit: true,
        ..two_a_week()
    };
    let one_left = Objection::OverAmount("1".parse().unwrap());
    for (period, expected) in [
        (two_a_week(), vec![one_left]),
        (single_visit, vec![Objection::AlreadyVisited, one_left]),
    ] {
        let (ledger, disk, shop) = new_shop(Ledger::counting(period));
        sell_order(&shop, 1, &sale_to(ADULT, 1, None).into()).unwrap();
        disk.power_on(0);
        let shop = point_of_sale(&ledger, &disk);
        let objections = |number| shop.review(&sale_to(number, 2, None)).objections;
        assert_eq!((objections(ADULT), objections(CHILD)), (expected, vec![]));
        assert!(!disk.contains(b"1234561"));

        hand_in_after(limits::SETTLED_KEPT_MS + 2 * limits::EXPIRY_DELAY_MS, &shop);
        assert_eq!(objections(ADULT), []);
        assert!(!disk.contains(&request_id(1).get()));
    }
}

#[test]
fn a_refusal_under_a_rolling_window_holds_until_the_next_possible_sale() {
    const DAY_MS: i64 = 86_400_000;
    let now_ms = env().unix_ms();
    let day = |number: i64| Some(timestamp(now_ms + number * DAY_MS));
    let period = |number| RulePeriod {
        start: day(number),
        end: day(number + 1),
        window_start: day(number - 6),
        ..two_a_week()
    };
    let ledger = Ledger {
        periods: (0..14).map(period).collect(),
        denial: Some(Verdict {
            decision: Decision::Denied.into(),
            decided_at: day(0),
            allowances: vec![Standing {
                limit: Some(Limit {
                    amount: "2".to_owned(),
                    ..Limit::default()
                }),
                allowed: "2".to_owned(),
                remaining: "0".to_owned(),
                window_start: day(-6),
                window_end: day(3),
                tightest: false,
            }],
            ..Verdict::default()
        }),
        ..Ledger::new()
    };
    let (shop, sale) = (
        point_of_sale(&ledger, &Disk::default()),
        sale_to(ADULT, 1, None),
    );
    run(shop.sell(request_id(1), &sale, PATIENCE)).unwrap();
    let journal = shop.journal().lock();
    let is_refused = [0, 1, 2, 3].map(|number| {
        // An hour later, whatever the time that the answer has taken.
        let at_ms = now_ms + number * DAY_MS + 3_600_000;
        let review = journal
            .slips()
            .review_order(&sale.clone().into(), None, &IDENTITY, at_ms);
        !review.objections.is_empty()
    });
    assert_eq!(is_refused, [true, true, true, false]);
}

#[test]
fn the_default_program_is_remembered() {
    let (ledger, disk) = (Ledger::new(), Disk::default());
    let default = |disk| run(point_of_sale(&ledger, disk).default_program(PATIENCE)).unwrap();
    assert_eq!(default(&disk), Some(sale().program));
    ledger.set(Down);
    assert_eq!(default(&disk), Some(sale().program));
    assert_eq!(default(&Disk::default()), None);
}
