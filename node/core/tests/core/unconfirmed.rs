//! Slips with more units than one sale may have: they count once an operator has confirmed them.

use crate::common::{
    NINE_MS, Shard, adopt, correct, correction, error_kind, first_page, recorded, request, review,
    sale, site_code, slip, use_version, voided,
};
use quorate_core::limits;
use quorate_proto::{
    command::CommandBody,
    ids::ClusterVersion,
    outcome::{CommandErrorKind, Outcome, SlipOutcome, SlipResult},
    query::{Answer, PageRequest, Query, TimeRange},
    ring::even_split,
    sale::{Confirmation, SlipRejection, VoidRefusal},
    stock::{ListedSale, OutboxKind},
};

/// More than anybody sells.
const INVENTED: u32 = 4_000_000_000;

const NOT_CONFIRMED: SlipResult = SlipResult::Rejected(SlipRejection::NotConfirmed);

fn reviewed(shard: &mut Shard, slip_id: u64, confirmed: bool) -> SlipOutcome {
    match shard.apply(review(slip_id, 7, confirmed)) {
        Outcome::Slip(outcome) => outcome,
        other => panic!("not the outcome of a slip: {other:?}"),
    }
}

/// The report of sales beyond the ration, with one row on a page.
fn reported(shard: &Shard) -> Vec<ListedSale> {
    let mut page = first_page(1);
    let mut sales = Vec::new();
    loop {
        let sold = TimeRange {
            from_ms: 0,
            to_ms: i64::MAX,
        };
        let answer = shard.answer(&Query::OverQuota { sold, page });
        let Answer::OverQuota(found) = answer else {
            panic!("not sales: {answer:?}");
        };
        sales.extend(found.rows.into_iter().map(|(site, sale)| {
            assert_eq!(site.unwrap().code, site_code(1));
            sale
        }));
        if found.next.is_empty() {
            return sales;
        }
        page = PageRequest {
            after: found.next,
            rows_max: 1,
        };
    }
}

#[test]
fn an_invented_quantity_is_listed_and_does_not_count() {
    let mut shard = Shard::new(2, 2);
    let paper = slip(1, 7, INVENTED, NINE_MS - 1);
    for _ in 0..2 {
        let outcome = shard.record_slip(paper.clone());
        assert_eq!(outcome.result, SlipResult::AwaitsConfirmation);
        assert_eq!((outcome.over_by, outcome.remaining), (0, 2));
    }
    let other = shard.record_slip(slip(1, 7, INVENTED - 1, NINE_MS - 1));
    let conflict = SlipResult::Rejected(SlipRejection::RequestIdConflict);
    assert_eq!(other.result, conflict);

    assert_eq!(shard.facts().outbox_rows, 0, "the stock is not affected");
    assert_eq!(shard.summary().records.units, 0);
    assert_eq!(shard.sell(2, 7, 2).denied, None);
    let sales = shard.sales(7);
    assert_eq!(sales.len(), 2);
    assert_eq!(sales[1].confirmation, Some(Confirmation::Awaited));
    let listed = reported(&shard);
    assert_eq!(listed.len(), 1);
    assert!(listed[0].awaits_confirmation);
    assert_eq!(
        (listed[0].request_id, listed[0].sale.quantity),
        (request(1), INVENTED)
    );
}

#[test]
fn a_confirmed_slip_counts_once_from_then_on() {
    let mut shard = Shard::new(4, 2);
    let paper = slip(1, 7, 3, NINE_MS - 1);
    shard.record_slip(paper.clone());
    shard.sell(2, 7, 2);
    let outcome = reviewed(&mut shard, 1, true);
    assert_eq!(outcome.result, SlipResult::OverQuotaRecorded);
    assert_eq!((outcome.over_by, outcome.remaining), (1, 0));
    let again = reviewed(&mut shard, 1, true);
    assert_eq!((again.result, again.over_by), (SlipResult::Duplicate, 1));
    assert_eq!(
        shard.record_slip(paper.clone()).result,
        SlipResult::Duplicate
    );

    let sold = shard.outbox_row(2).unwrap();
    assert_eq!(
        (sold.kind, sold.request_id, sold.sale.quantity),
        (OutboxKind::Sold, request(1), 3)
    );
    assert_eq!(shard.facts().outbox_rows, 2);
    assert_eq!(shard.facts().totals.units_on_slips, 3);
    let sales = shard.sales(7);
    assert_eq!(sales.len(), 2);
    let confirmed = sales.iter().find(|sale| sale.request_id == request(1));
    let by = Some(Confirmation::Given(correction()));
    assert_eq!(confirmed.unwrap().confirmation, by);
    assert_eq!(reported(&shard), []);

    // A confirmation by mistake is corrected like any other sale.
    let rejected = shard.apply(review(1, 7, false));
    assert_eq!(error_kind(&rejected), CommandErrorKind::UnknownSlip);
    assert_eq!(voided(shard.apply(correct(3, 7, 1))).refused, None);
    assert_eq!(shard.check(7, 1).remaining, 2);
}

#[test]
fn a_rejected_slip_never_counts_unless_it_is_confirmed_after_all() {
    let mut shard = Shard::new(2, 2);
    let paper = slip(1, 7, 3, NINE_MS - 1);
    shard.record_slip(paper.clone());
    assert_eq!(reviewed(&mut shard, 1, false).result, NOT_CONFIRMED);
    assert_eq!(reviewed(&mut shard, 1, false).result, NOT_CONFIRMED);
    assert_eq!(shard.record_slip(paper.clone()).result, NOT_CONFIRMED);
    assert_eq!(shard.check(7, 1).remaining, 2);
    assert_eq!(reported(&shard), []);
    assert!(shard.sales(7)[0].voided_at_ms().is_some());
    assert_eq!(shard.facts().outbox_rows, 0);

    let confirmed = reviewed(&mut shard, 1, true);
    assert_eq!(confirmed.result, SlipResult::OverQuotaRecorded);
    assert_eq!(shard.check(7, 1).remaining, 0);
    assert_eq!(shard.facts().totals.slips, 1);
}

#[test]
fn only_a_slip_that_awaits_confirmation_can_be_reviewed() {
    use_version(ClusterVersion::FIRST);
    let mut shard = Shard::new(2, 2);
    shard.sell(1, 7, 1);
    let before = shard.sales(7);
    for (id, confirmed) in [(1, false), (2, true), (2, false)] {
        let outcome = shard.apply(review(id, 7, confirmed));
        assert_eq!(error_kind(&outcome), CommandErrorKind::UnknownSlip);
    }
    assert_eq!(shard.sales(7), before);

    // A clerk cannot undo what is not recorded.
    shard.record_slip(slip(3, 7, 3, NINE_MS - 1));
    let undone = shard.void(4, 7, 3);
    assert_eq!(undone.refused, Some(VoidRefusal::SaleNotFound));
    shard.now_ms += limits::RETENTION_MS;
    let late = shard.apply(review(3, 7, true));
    assert_eq!(error_kind(&late), CommandErrorKind::UnknownSlip);
    assert_eq!((shard.sales(7), reported(&shard)), (vec![], vec![]));
}

#[test]
fn before_the_first_rule_the_largest_sale_of_any_rule_decides() {
    let mut shard = Shard::new(2, 2);
    let before = NINE_MS - 3 * limits::DAY_MS;
    let fits = shard.record_slip(slip(1, 7, 2, before));
    assert_eq!(fits.result, SlipResult::Accepted);
    let too_large = shard.record_slip(slip(2, 7, 3, before));
    assert_eq!(too_large.result, SlipResult::AwaitsConfirmation);
}

/// A larger sale is allowed by now, and the terminal sends the sale online as well.
#[test]
fn a_slip_that_was_sold_online_since_counts_once() {
    let mut shard = Shard::new(2, 2);
    shard.record_slip(slip(1, 7, 3, NINE_MS - 1));
    let larger = [
        crate::common::rule("r1", crate::common::MONDAY_MS, 2, 2),
        crate::common::rule("r2", NINE_MS, 5, 5),
    ];
    let program = crate::common::program(&larger, 2);
    shard.apply(CommandBody::PutProgram(program));
    let online = recorded(shard.apply(sale(1, 7, 3, 1)));
    assert_eq!(online.verdict.denied, None);
    assert_eq!(reviewed(&mut shard, 1, true).result, SlipResult::Duplicate);
    assert_eq!(shard.sales(7).len(), 1);
    assert_eq!(shard.check(7, 1).remaining, 2);
}

#[test]
fn a_slip_that_awaits_confirmation_belongs_to_the_shard_of_its_person() {
    let mut shard = Shard::empty();
    let [first, second] = even_split(2)[..] else {
        panic!("not two halves");
    };
    let position = crate::common::citizen(7).position();
    let foreign = match first.contains(position) {
        true => second,
        false => first,
    };
    shard.apply(adopt(foreign));
    let outcome = shard.apply(review(1, 7, true));
    assert_eq!(error_kind(&outcome), CommandErrorKind::WrongShard);
}
