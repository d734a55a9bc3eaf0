//! What a repaired shard lacks of the sales of a replica that was given up, and the commands that add it.

use quorate_proto::{
    limits::REPAIR_STEP,
    mending::{KeptSale, Mending},
    program::{BirthYearLimit, BirthYears},
    sale::{Confirmation, Sale},
};

use crate::{
    common::*,
    extended::{register, rice, settle},
};

fn kept(old: &Shard) -> Vec<KeptSale> {
    ledger::changed_sales(&old.rows, SHARD, 0, &[])
        .unwrap()
        .rows
}

fn lacking(new: &Shard, old: &Shard) -> Vec<Mending> {
    let all = ledger::mendings(&new.rows, SHARD, &kept(old), new.now_ms);
    let all = all.unwrap().unwrap().into_iter();
    all.filter(|it| *it != Mending::Nothing).collect()
}

/// Compares again after every single command, as if each run were interrupted. Returns what stays blocked.
fn mend(new: &mut Shard, old: &Shard) -> Vec<Mending> {
    for _ in 0..100 {
        let lacking = lacking(new, old);
        let next = lacking.iter().find_map(|it| match it {
            Mending::Steps(steps) => steps.first().cloned(),
            Mending::Nothing | Mending::Blocked(_) => None,
        });
        match next {
            Some(step) => drop(new.apply(step)),
            None => return lacking,
        }
    }
    panic!("it does not end: {:?}", lacking(new, old));
}

fn find(shard: &Shard, who: u64, id: u64) -> Option<Sale> {
    let mut sales = shard.sales(who).into_iter();
    sales.find(|it| it.request_id == request(id))
}

#[test]
fn lost_sales_are_recorded_once_with_their_time_and_denials_are_not() {
    let mut old = Shard::sweeping();
    old.sell(1, 1, 1);
    let mut new = old.clone();
    old.sell(2, 2, 2);
    assert!(old.sell(3, 2, 1).denied.is_some());
    old.sell(4, 3, 1);
    old.void(5, 3, 4);
    old.void(6, 1, 1);
    let paper = [7, 8].map(|id| slip(id, id, 1, NINE_MS - 5));
    for slip in paper.clone() {
        old.record_slip(slip);
    }

    // A day later, the site's own void of the first sale is too late.
    new.pass_days(1);
    new.sell(9, 2, 2);
    new.record_slip(paper[0].clone());
    assert_eq!(lacking(&new, &old).len(), 4);
    assert_eq!(mend(&mut new, &old), []);
    let second_ration = find(&new, 2, 2).unwrap();
    assert_eq!(
        (second_ration.sold_at_ms, second_ration.over_by),
        (NINE_MS, 2)
    );
    assert_eq!(find(&new, 2, 3), None);
    assert!(find(&new, 1, 1).unwrap().void().is_some());
    assert!(new.void(5, 3, 4).repeated);
    new.assert_slip(paper[1].clone(), SlipResult::Duplicate);
    new.settle();
    assert_eq!(new.verified_units(), 6);
}

#[test]
fn what_the_terminal_was_told_or_has_said_later_holds() {
    let mut old = Shard::new(2, 2);
    assert!(old.void(5, 3, 6).refused.is_some());
    old.record_slip(slip(6, 3, 1, NINE_MS));
    let mut new = old.clone();
    assert_eq!(lacking(&new, &old), []);
    old.sell(1, 1, 2);
    old.sell(2, 2, 2);
    new.now_ms += 1000;
    new.sell(3, 1, 1);
    assert!(new.sell(1, 1, 2).denied.is_some());
    assert!(new.void(4, 2, 2).refused.is_some());
    assert_eq!(mend(&mut new, &old), []);
    assert_eq!(find(&new, 1, 1), None);
    assert!(find(&new, 2, 2).unwrap().void().is_some());
}

#[test]
fn a_sale_is_judged_by_the_ration_of_its_holders_age() {
    let larger = BirthYearLimit {
        born: BirthYears {
            first: Some(1975),
            last: Some(1985),
        },
        limit: 5,
    };
    let mut old = Shard::with_rules(&[Rule {
        birth_year_limits: vec![larger],
        ..rule("r1", MONDAY_MS, 2, 5)
    }]);
    let mut new = old.clone();
    assert_eq!(old.sell(1, 1, 4).denied, None);
    new.sell(2, 1, 2);
    assert_eq!(mend(&mut new, &old), []);
    assert_eq!(find(&new, 1, 1).unwrap().over_by, 1);
}

#[test]
fn a_confirmation_is_repeated_and_a_slip_that_awaits_one_is_no_sale() {
    let mut old = Shard::sweeping();
    let mut new = old.clone();
    for who in [1, 2] {
        old.record_slip(slip(who, who, 10, NINE_MS));
    }
    old.apply(review(1, 1, true));
    assert_eq!(mend(&mut new, &old), []);
    let confirmation = find(&new, 1, 1).unwrap().confirmation;
    assert_eq!(confirmation, Some(Confirmation::Given(correction())));
    assert_eq!(new.sales(2), []);
}

#[test]
fn settlements_are_recorded_and_an_open_authorisation_waits_a_day_for_its_own() {
    let mut old = Shard::extended();
    old.batch((8..=10).map(|who| register(who, "small", 1)).collect());
    old.decide(rice(7, 2000).or_less().sale(1));
    let mut new = old.clone();
    old.apply(settle(2, 7, 1, &[("rice", 100)]));
    old.decide(rice(7, 2000).or_less().sale(3));
    old.apply(settle(4, 7, 3, &[("rice", 20)]));
    old.decide(rice(8, 2000).or_less().sale(5));
    old.uploaded(rice(8, 3).slip(5, NINE_MS));
    old.decide(rice(9, 2000).or_less().sale(6));
    old.decide(rice(10, 2000).or_less().sale(8));
    old.apply(settle(9, 10, 8, &[("rice", 500)]));
    // This terminal's settlement was refused here, so it has sent a slip.
    new.uploaded(rice(10, 500).slip(8, NINE_MS + 1));

    let blocked = mend(&mut new, &old);
    assert!(matches!(blocked[..], [Mending::Blocked(_)]), "{blocked:?}");
    assert_eq!(new.rice_left(), old.rice_left());
    assert_eq!(new.clone().handed_over(), [623]);
    new.pass_days(2);
    assert_eq!(mend(&mut new, &old), []);
    assert_eq!(new.handed_over(), old.handed_over());
}

#[test]
fn a_sale_under_a_replaced_pepper_is_compared_but_not_recorded() {
    let mut old = Shard::sweeping();
    old.sell(1, 1, 1);
    let mut new = old.clone();
    old.sell(2, 2, 1);
    new.apply(CommandBody::FollowPeppers(peppers(2)));
    let blocked = mend(&mut new, &old);
    assert!(matches!(&blocked[..], [Mending::Blocked(why)] if why.contains("pepper")));
}

#[test]
fn nothing_is_kept_longer_than_the_ledger_would_keep_it() {
    let mut old = Shard::sweeping();
    let mut new = old.clone();
    old.sell(1, 1, 1);
    new.pass_days(69);
    assert_eq!(lacking(&new, &old).len(), 1);
    new.pass_days(2);
    assert_eq!(lacking(&new, &old), []);
}

#[test]
fn two_histories_differ_from_the_last_entry_of_the_earliest_repair_that_one_lacks() {
    let repair = |shard: &mut Shard, number| {
        shard.now_ms += DAY_MS;
        let epoch = Epoch(number * REPAIR_STEP);
        shard.apply(reopen(RingRange::FULL, epoch, Some(0)));
    };
    let notes = |shard: &Shard| ledger::book_notes(&shard.rows, SHARD).unwrap().unwrap();
    let mut old = Shard::new(2, 2);
    repair(&mut old, 1);
    let mut new = old.clone();
    assert_eq!(notes(&new).first_difference_ms(&notes(&old)), None);
    repair(&mut new, 2);
    repair(&mut new, 3);
    assert_eq!(
        notes(&new).first_difference_ms(&notes(&old)),
        Some(old.now_ms)
    );
}
