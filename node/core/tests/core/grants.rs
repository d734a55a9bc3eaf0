//! Grants, and the answer to what a holder can buy now. `tests/faults/years` mixes them with peppers, splits, restores and rebuilds.

use quorate_core::{ledger::Situation, limits::GRANTS_KEPT_MAX};
use quorate_proto::{
    balance::{BalanceAnswer, HolderQuery},
    grant::{GiveGrant, GrantOutcome, GrantRefusal},
    id_scheme::IdScheme,
    ids::SiteType,
    program::{Allowance, Digits, Limit, Period, Rotation, RotationDigit, sample},
    quantity::Amount,
    register::RegisterRow,
    sale::DenialDetail,
};

use crate::{
    common::*,
    extended::{block, hold, register, rice},
    story::Story,
};

fn holder(who: u64, card_serial: Option<u32>) -> HolderQuery {
    HolderQuery::new(citizen(who), mask(), CLAIMS, IdScheme::KrRrn, card_serial)
}

fn grant(id: u64, who: u64, lines: &[(&str, u32)]) -> CommandBody {
    let lines = lines
        .iter()
        .map(|(product, steps)| (product.parse().unwrap(), *steps));
    let (holder, case) = (holder(who, None), "T-1".to_owned());
    CommandBody::GiveGrant(GiveGrant::new(request(id), holder, lines.collect(), case))
}

impl Shard {
    fn give(&mut self, command: CommandBody) -> GrantOutcome {
        self.outcome(command)
    }

    pub(crate) fn balance(&self, who: u64, card_serial: Option<u32>) -> BalanceAnswer {
        self.ask(&Query::Balance(holder(who, card_serial)))
    }
}

impl Story {
    pub(crate) fn of_grants() -> Self {
        use_version(ClusterVersion::SIXTH);
        let mut shard = Shard::extended();
        let commands = vec![
            register(1, "small", 1),
            grant(1, 1, &[("rice", 2500)]),
            grant(1, 1, &[("rice", 2500)]),
            grant(2, 1, &[("oil", 1)]),
        ];
        let outcomes = shard.batch(commands.clone());
        let queries = vec![Query::Balance(holder(1, Some(0)))];
        Self::asking(queries, shard, commands, outcomes)
    }
}

#[test]
fn a_grant_replaces_a_stolen_ration_once_and_moves_no_stock() {
    let mut shard = Shard::extended();
    shard.decide(rice(7, 10_000).sale(1));
    let outbox_rows = shard.facts().outbox_rows;
    let first = shard.give(grant(2, 7, &[("rice", 6000), ("oil", 2)]));
    let left: Vec<_> = first.lines.iter().map(|it| it.remaining).collect();
    assert_eq!((first.refused, left), (None, vec![7000, 14]));
    assert_eq!(shard.facts().outbox_rows, outbox_rows);

    // Neither a new row nor a repeat changes it.
    shard.apply(register(7, "small", 1));
    assert_eq!(shard.decide(rice(7, 4000).sale(3)).remaining, 2000);
    let mut repeated = shard.give(grant(2, 7, &[("rice", 6000), ("oil", 2)]));
    assert!(std::mem::take(&mut repeated.repeated));
    assert_eq!((repeated, shard.rice_left()), (first, 2000));
    for conflicting in [grant(2, 7, &[("rice", 6000)]), grant(3, 7, &[("rice", 1)])] {
        shard.assert_error(conflicting, CommandErrorKind::RequestIdConflict);
    }
    assert_eq!(shard.handed_over(), [14_000]);
    assert_eq!(shard.summary().contradictions(), [""; 0]);

    shard.pass_days(7);
    assert_eq!(shard.rice_left(), 10_000);
}

#[test]
fn a_grant_gives_a_visit_too_under_a_rule_of_the_older_form() {
    let one_visit = Rule {
        single_visit: true,
        ..rule("r1", MONDAY_MS, 2, 2)
    };
    let mut shard = Shard::with_rules(&[one_visit]);
    shard.sell(1, 7, 2);
    shard.give(grant(2, 7, &[("mask", 2)]));
    assert_eq!(shard.sell(3, 7, 1).denied, None);
    let denied = shard.sell(4, 7, 1).denied;
    assert_eq!(denied, Some(DenialReason::AlreadyVisited));
    assert_eq!(shard.summary().contradictions(), [""; 0]);
}

#[test]
fn a_slip_is_measured_with_the_grants_up_to_its_day() {
    let mut shard = Shard::extended();
    shard.give(grant(1, 7, &[("rice", 2000)]));
    shard.pass_days(1);
    shard.give(grant(2, 7, &[("rice", 5000)]));
    assert_eq!(
        shard.uploaded(rice(7, 13_000).slip(3, NINE_MS)).over_by,
        1000
    );
    assert_eq!(shard.rice_left(), 4000);
}

#[test]
fn the_next_date_knows_that_a_grant_leaves_a_rolling_window() {
    let five_in_ten_days = Limit::new(Allowance::Amount(Amount::whole(5)), Period::Rolling(10));
    let mut shard = Shard::with_rules(&[sample::allowing("r1", MONDAY_MS, vec![five_in_ten_days])]);
    shard.give(grant(1, 7, &[("mask", 3)]));
    for (id, quantity) in [(2, 2), (3, 6)] {
        shard.now_ms += DAY_MS;
        assert_eq!(shard.sell(id, 7, quantity).denied, None);
    }
    // On day 11, the sale of 2 has left the window, but so has the grant.
    let next_ms = shard.balance(7, None).best().unwrap().next_eligible_ms;
    assert_eq!(next_ms, Some(MONDAY_MS + (2 + 12) * DAY_MS));
}

#[test]
fn explain_counts_grants() {
    let situation = Situation {
        at_ms: NINE_MS,
        id_scheme: IdScheme::KrRrn,
        claims: CLAIMS,
        site_type: SiteType::PHARMACY,
        is_elsewhere: false,
        proxy: None,
        lines: vec![sale_request(7, 2, 1).goods],
        or_less: false,
        exception: None,
        card_serial: None,
        row: RegisterRow::default(),
        bought: vec![(NINE_MS, None, 2)],
        granted: vec![(MONDAY_MS - 1, None, 2), (MONDAY_MS, None, 1)],
    };
    let program = program(&[rule("r1", MONDAY_MS, 2, 2)], 1);
    let clause = ledger::explain(&program, &situation).unwrap().clause;
    assert!(clause.starts_with("limit: 2 of 3 taken"), "{clause}");
}

#[test]
fn a_grant_that_would_not_help_is_refused_and_writes_nothing() {
    let mut shard = Shard::extended();
    shard.batch(vec![
        register(8, "small", 1),
        register(9, "large", 1),
        hold(9, true, NINE_MS),
    ]);
    for id in 0..GRANTS_KEPT_MAX as u64 {
        assert_eq!(shard.give(grant(100 + id, 7, &[("rice", 1)])).refused, None);
    }
    let before = shard.rows.clone();
    for (who, line, why) in [
        (1, ("rice", 1), GrantRefusal::NotEntitled),
        (8, ("oil", 1), GrantRefusal::NotEntitled),
        (9, ("rice", 1), GrantRefusal::NotEntitled),
        (8, ("rice", u32::MAX), GrantRefusal::TooLarge),
        (7, ("rice", 1), GrantRefusal::TooMany),
    ] {
        assert_eq!(shard.give(grant(1, who, &[line])).refused, Some(why));
    }
    shard.assert_error(
        grant(1, 8, &[("salt", 1)]),
        CommandErrorKind::UnknownProduct,
    );
    assert_eq!(shard.rows, before);

    let mut closed = Shard::with_rules(&[rule("r1", NINE_MS + DAY_MS, 2, 2)]);
    let refused = closed.give(grant(1, 7, &[("mask", 1)])).refused;
    assert_eq!(refused, Some(GrantRefusal::ProgramClosed));
}

#[test]
fn the_case_is_erased_with_the_sales_and_the_quantity_when_no_window_needs_it() {
    let mut shard = Shard::extended();
    shard.give(grant(1, 7, &[("rice", 2000)]));
    shard.pass_days(300);
    let grants = shard.record(7).grants;
    assert_eq!((grants.len(), &grants[0].order), (1, &None));
    let of_the_year = shard.balance(7, None).balance.unwrap().standings[1].allowed;
    assert_eq!(of_the_year, Amount::whole(102));
    shard.pass_days(110);
    assert_eq!(shard.record(7).grants, []);

    // A record that has nothing else goes with it.
    let mut weekly = Shard::sweeping();
    weekly.give(grant(1, 7, &[("mask", 2)]));
    weekly.pass_days(34);
    assert!(weekly.give(grant(1, 7, &[("mask", 2)])).repeated);
    weekly.pass_days(60);
    assert_eq!(weekly.rows.get(&record_key(7)), None);
}

#[test]
fn the_balance_has_a_verdict_for_each_product_and_nothing_for_a_blocked_card() {
    let mut shard = Shard::extended();
    shard.batch(vec![register(8, "small", 1), block(8, 1)]);
    shard.give(grant(1, 8, &[("rice", 500)]));
    let balance = shard.balance(8, None);
    let details: Vec<_> = balance.products.iter().map(|it| it.detail).collect();
    assert_eq!(details, [None, Some(DenialDetail::NotEntitled)]);
    assert_eq!(balance.best().unwrap().denied, None);
    assert_eq!(balance.balance.as_ref().unwrap().remaining, [10_500, 0]);
    assert_eq!(shard.balance(8, Some(1)), balance);

    shard.decide(rice(8, 10_500).sale(2));
    let best = *shard.balance(8, None).best().unwrap();
    assert_eq!(
        (best.denied, best.detail),
        (Some(DenialReason::OverLimit), None)
    );
    assert_eq!(best.next_eligible_ms, Some(MONDAY_MS + 7 * DAY_MS));

    let blocked = shard.balance(8, Some(0));
    assert!(blocked.is_card_refused());
    assert_eq!((blocked.balance, blocked.grants), (None, Vec::new()));
}

#[test]
fn a_grant_that_would_lapse_before_the_holders_next_day_is_refused() {
    let mut days = [Digits::new([1]).unwrap(); 7];
    days[3] = Digits::ALL;
    let rotation = Some(Rotation {
        digit: RotationDigit::BirthYear,
        days,
        holidays_open: false,
        dates: None,
    });
    let mut shard = Shard::with_rules(&[Rule {
        rotation,
        ..rule("r1", MONDAY_MS, 2, 2)
    }]);
    let product = program(&[rule("r1", MONDAY_MS, 2, 2)], 1).first_product();
    // The holder buys on Thursdays, and the test begins on a Wednesday.
    for (id, refused) in [(1, None), (2, None), (3, Some(GrantRefusal::WouldLapse))] {
        assert_eq!(
            shard.give(grant(id, 1, &[(product.as_str(), 1)])).refused,
            refused
        );
        shard.now_ms += DAY_MS;
    }
}
