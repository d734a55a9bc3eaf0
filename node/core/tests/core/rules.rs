//! Sales, voids, programs and time, one rule of the ledger at a time.

use quorate_proto::{
    ids::RuleId,
    sale::{SaleRequest, Window},
};

use crate::common::*;

const WEEK: Window = Window {
    start_ms: MONDAY_MS,
    end_ms: MONDAY_MS + 7 * DAY_MS,
};

#[test]
fn a_sale_over_the_weekly_limit_is_denied_until_monday() {
    let mut shard = Shard::new(2, 2);
    let first = shard.sell(1, 7, 1);
    assert_eq!((first.denied, first.remaining, first.limit), (None, 1, 2));
    assert_eq!((first.next_eligible_ms, first.window), (None, Some(WEEK)));
    assert_eq!(first.rule, Some(RuleId::parse("r1").unwrap()));
    assert_eq!(first.decided_at_ms, NINE_MS);

    let second = shard.sell(2, 7, 1);
    assert_eq!((second.denied, second.remaining), (None, 0));
    assert_eq!(second.next_eligible_ms, Some(WEEK.end_ms));
    let bought: Vec<_> = second.sales.iter().map(|sale| sale.request_id).collect();
    assert_eq!(bought, [request(2), request(1)]);

    let third = shard.sell(3, 7, 1);
    assert_eq!(third.denied, Some(DenialReason::OverLimit));
    assert_eq!(
        (third.remaining, third.next_eligible_ms),
        (0, Some(WEEK.end_ms))
    );
    assert_eq!(third.sales, second.sales);

    assert_eq!(shard.sell(4, 8, 2).denied, None, "another citizen");
    shard.now_ms = WEEK.end_ms - 1;
    assert_eq!(shard.sell(5, 7, 1).denied, Some(DenialReason::OverLimit));
    shard.now_ms = WEEK.end_ms;
    assert_eq!(shard.sell(6, 7, 2).denied, None, "a new week");
}

#[test]
fn a_denial_for_quantity_states_what_remains() {
    let mut shard = Shard::new(3, 3);
    shard.sell(1, 7, 2);
    let denied = shard.sell(2, 7, 2);
    assert_eq!(denied.denied, Some(DenialReason::OverLimit));
    assert_eq!(
        (denied.remaining, denied.next_eligible_ms),
        (1, Some(WEEK.end_ms))
    );
    assert_eq!(shard.sell(3, 7, 1).remaining, 0);
}

#[test]
fn a_quantity_above_the_limit_is_denied_without_a_date() {
    let mut shard = Shard::new(2, 5);
    let denied = shard.sell(1, 7, 3);
    assert_eq!(denied.denied, Some(DenialReason::OverLimit));
    assert_eq!((denied.remaining, denied.next_eligible_ms), (2, None));
    shard.sell(2, 7, 2);
    let exhausted = shard.sell(3, 7, 3);
    assert_eq!(
        (exhausted.remaining, exhausted.next_eligible_ms),
        (0, Some(WEEK.end_ms))
    );
    shard.assert_error(sale(4, 7, 6, 1), CommandErrorKind::QuantityTooLarge);
}

#[test]
fn a_check_agrees_with_a_sale_and_writes_nothing() {
    let mut shard = Shard::new(3, 3);
    shard.sell(1, 7, 2);
    for quantity in 1..=3 {
        let check = shard.check(7, quantity);
        let sold = shard.clone().sell(9, 7, quantity);
        assert_eq!(check.denied, sold.denied);
        assert_eq!((check.remaining, check.window), (1, sold.window));
        assert_eq!(check.next_eligible_ms.is_some(), check.denied.is_some());
        assert_eq!(check.sales.len(), 1);
    }
    assert_eq!(shard.sales(7).len(), 1);
    assert_eq!(shard.check(8, 3).remaining, 3, "a citizen without sales");
}

#[test]
fn a_void_gives_units_back() {
    let mut shard = Shard::new(2, 2);
    shard.sell(1, 7, 2);
    let void = shard.void(2, 7, 1);
    assert_eq!((void.refused, void.quantity, void.remaining), (None, 2, 2));
    assert!(!void.repeated);
    let repeat = shard.void(2, 7, 1);
    assert!(repeat.repeated);
    assert_eq!((repeat.quantity, repeat.remaining), (2, 2));
    assert_eq!(shard.sell(3, 7, 2).denied, None);

    let sales = shard.sales(7);
    assert_eq!(sales.len(), 2, "the sale and its void are kept");
    assert_eq!(sales[1].voided_at_ms(), Some(void.decided_at_ms));
    let totals = shard.facts().totals;
    assert_eq!((totals.voids, totals.units_voided), (1, 2));
}

#[test]
fn a_site_can_undo_only_its_own_sale_once_and_on_the_same_day() {
    let mut shard = Shard::new(4, 2);
    shard.now_ms = MONDAY_MS + DAY_MS - 1;
    shard.sell(1, 7, 2);
    let other_site = voided(shard.apply(void(10, 7, 1, 2)));
    assert_eq!(other_site.refused, Some(VoidRefusal::OtherSite));
    assert_eq!((other_site.quantity, other_site.remaining), (0, 2));
    let unknown = shard.void(11, 7, 99);
    assert_eq!(unknown.refused, Some(VoidRefusal::SaleNotFound));
    assert_eq!(
        shard.void(12, 8, 1).refused,
        Some(VoidRefusal::SaleNotFound)
    );

    shard.now_ms = MONDAY_MS + DAY_MS;
    let late = shard.void(13, 7, 1);
    assert_eq!(late.refused, Some(VoidRefusal::TooLate));
    shard.sell(2, 7, 1);
    assert_eq!(shard.void(14, 7, 2).refused, None);
    assert_eq!(
        shard.void(15, 7, 2).refused,
        Some(VoidRefusal::AlreadyVoided)
    );

    shard.now_ms += 10 * DAY_MS;
    let repeat = shard.void(13, 7, 1);
    assert!(repeat.repeated);
    assert_eq!(
        (repeat.refused, repeat.decided_at_ms),
        (late.refused, late.decided_at_ms)
    );
    assert!(!shard.void(11, 7, 99).repeated, "decided again");
}

#[test]
fn before_the_first_rule_the_program_is_closed() {
    let mut shard = Shard::with_rules(&[rule("later", WEEK.end_ms, 2, 2)]);
    let check = shard.check(7, 2);
    let closed = shard.sell(1, 7, 2);
    assert_eq!(closed.denied, Some(DenialReason::ProgramClosed));
    assert_eq!(closed.next_eligible_ms, Some(WEEK.end_ms));
    assert_eq!((closed.remaining, closed.limit), (0, 0));
    assert_eq!((closed.window, closed.rule), (None, None));
    assert_eq!(check, closed);
    shard.now_ms = WEEK.end_ms;
    let repeat = recorded(shard.apply(sale(1, 7, 2, 1)));
    assert!(repeat.repeated);
    assert_eq!(repeat.verdict, closed);
    assert_eq!(shard.sell(2, 7, 2).denied, None);
}

#[test]
fn sales_before_a_rule_change_in_mid_week_count() {
    let thursday = MONDAY_MS + 3 * DAY_MS;
    let rules = [rule("two", MONDAY_MS, 2, 2), rule("ten", thursday, 10, 9)];
    let mut shard = Shard::with_rules(&rules);
    shard.sell(1, 7, 2);
    shard.assert_error(sale(2, 7, 3, 1), CommandErrorKind::QuantityTooLarge);
    shard.now_ms = thursday;
    let sold = shard.sell(2, 7, 8);
    assert_eq!((sold.denied, sold.remaining, sold.limit), (None, 0, 10));
    assert_eq!(sold.rule, Some(RuleId::parse("ten").unwrap()));
    assert_eq!(shard.summary().records.records_over_limit, 0);
    let first = recorded(shard.apply(sale(1, 7, 2, 1)));
    assert_eq!(first.verdict.rule, Some(RuleId::parse("two").unwrap()));
}

#[test]
fn commands_with_errors_write_nothing() {
    let mut shard = Shard::new(2, 2);
    let other_program = SaleRequest {
        program: "rice".parse().unwrap(),
        ..sale_request(7, 1, 1)
    };
    shard.apply(CommandBody::Checkpoint { id: 1 });
    let before = shard.rows.clone();
    shard.assert_error(
        record_sale(1, other_program),
        CommandErrorKind::UnknownProgram,
    );
    shard.assert_error(sale(1, 7, 3, 1), CommandErrorKind::QuantityTooLarge);
    assert_eq!(shard.rows, before);
    assert_eq!(shard.sell(1, 7, 2).denied, None, "the id was not used up");
}

#[test]
fn sales_and_voids_are_written_to_the_outbox_in_order() {
    let mut shard = Shard::new(2, 2);
    shard.sell(1, 7, 2);
    shard.sell(2, 7, 1);
    shard.void(3, 7, 1);
    shard.void(4, 7, 1);
    let (sold, undone) = (shard.outbox_row(1).unwrap(), shard.outbox_row(2).unwrap());
    assert_eq!(
        (sold.kind, undone.kind),
        (OutboxKind::Sold, OutboxKind::Voided)
    );
    assert_eq!(
        (sold.request_id, undone.request_id),
        (request(1), request(1))
    );
    assert_eq!((sold.sale.quantity, undone.sale.quantity), (2, 2));
    assert_eq!((sold.site_code, sold.sale.program), (site_code(1), mask()));
    assert_eq!((shard.outbox_row(0), shard.outbox_row(3)), (None, None));
    assert_eq!(shard.facts().outbox_rows, 2);
}

#[test]
fn time_never_runs_backwards() {
    let mut shard = Shard::new(2, 2);
    shard.apply(CommandBody::Checkpoint { id: 1 });
    shard.now_ms = NINE_MS - DAY_MS;
    assert_eq!(shard.sell(1, 7, 1).decided_at_ms, NINE_MS);
    assert_eq!(shard.check(7, 1).decided_at_ms, NINE_MS);
    assert_eq!(shard.facts().clock_ms, NINE_MS);
}

#[test]
fn a_program_is_replaced_only_by_a_newer_version_that_may_succeed_it() {
    use_version(ClusterVersion::FIRST);
    let mut shard = Shard::new(2, 2);
    let newer = [rule("r1", MONDAY_MS, 2, 2), rule("r2", NINE_MS, 5, 5)];
    shard.apply(put_rules(&newer, 1));
    assert_eq!(shard.check(7, 1).limit, 2, "same version");
    shard.apply(put_rules(&newer[1..], 2));
    assert_eq!(shard.check(7, 1).limit, 2, "rule r1 would be removed");
    let outcomes = shard.batch(vec![
        sale(1, 7, 2, 1),
        put_rules(&newer, 2),
        sale(2, 7, 3, 1),
    ]);
    assert_eq!(
        recorded(outcomes[2].clone()).verdict.limit,
        5,
        "within the batch"
    );
    let versions = ledger::program_versions(&shard.rows, SHARD);
    assert_eq!(versions.unwrap(), [(mask(), 2)]);
}

#[test]
fn a_command_for_another_epoch_is_refused() {
    let mut shard = Shard::new(2, 2);
    let command = |epoch| Command {
        epoch: Epoch(epoch),
        body: sale(1, 7, 1, 1),
    };
    let outcomes = shard.commands(vec![
        command(EPOCH.get() + 1),
        command(EPOCH.get()),
        command(0),
    ]);
    assert_eq!(error_kind(&outcomes[0]), CommandErrorKind::WrongShard);
    assert!(!recorded(outcomes[1].clone()).repeated);
    assert!(recorded(outcomes[2].clone()).repeated);
    assert_eq!(shard.sales(7)[0].request_id, request(1));
}
