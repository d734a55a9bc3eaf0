//! Slips with more units than one sale may have: they count once an operator has confirmed them.

use quorate_proto::{outcome::SlipOutcome, sale::Confirmation, stock::ListedSale};

use crate::common::*;

/// More than anybody sells.
const INVENTED: u32 = 4_000_000_000;

const NOT_CONFIRMED: SlipResult = SlipResult::Rejected(SlipRejection::NotConfirmed);

fn reviewed(shard: &mut Shard, slip_id: u64, confirmed: bool) -> SlipOutcome {
    shard.outcome(review(slip_id, 7, confirmed))
}

/// The report of sales beyond the ration, with one row on a page.
fn reported(shard: &Shard) -> Vec<ListedSale> {
    let at_first_site = |(site, sale): ReportRow| {
        assert_eq!(site.unwrap().code, site_code(1));
        sale
    };
    let rows = shard.over_quota(ALL_TIME, 1);
    rows.into_iter().map(at_first_site).collect()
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
    shard.assert_slip(paper.clone(), SlipResult::Duplicate);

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
    shard.assert_error(review(1, 7, false), CommandErrorKind::UnknownSlip);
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
    shard.assert_slip(paper.clone(), NOT_CONFIRMED);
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
        shard.assert_error(review(id, 7, confirmed), CommandErrorKind::UnknownSlip);
    }
    assert_eq!(shard.sales(7), before);

    // A clerk cannot undo what is not recorded.
    shard.record_slip(slip(3, 7, 3, NINE_MS - 1));
    let undone = shard.void(4, 7, 3);
    assert_eq!(undone.refused, Some(VoidRefusal::SaleNotFound));
    shard.now_ms += limits::RETENTION_MS;
    shard.assert_error(review(3, 7, true), CommandErrorKind::UnknownSlip);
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
    let larger = [rule("r1", MONDAY_MS, 2, 2), rule("r2", NINE_MS, 5, 5)];
    shard.apply(put_rules(&larger, 2));
    let online = recorded(shard.apply(sale(1, 7, 3, 1)));
    assert_eq!(online.verdict.denied, None);
    assert_eq!(reviewed(&mut shard, 1, true).result, SlipResult::Duplicate);
    assert_eq!(shard.sales(7).len(), 1);
    assert_eq!(shard.check(7, 1).remaining, 2);
}

#[test]
fn a_slip_that_awaits_confirmation_belongs_to_the_shard_of_its_person() {
    let mut shard = Shard::not_owning(citizen(7).position());
    shard.assert_error(review(1, 7, true), CommandErrorKind::WrongShard);
}
