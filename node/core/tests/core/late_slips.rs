//! Paper sales that nobody attends to in time: they stay in sight, and reach the stock exactly once.

use quorate_proto::command::ReviewLargeSale;

use crate::common::*;

/// Uploads a slip that an operator has accepted although it is too old.
fn accepted(slip: &RecordSlip) -> CommandBody {
    CommandBody::RecordLateSlip(slip.clone())
}

/// The slips that wait. The report must have as many.
fn awaited(shard: &Shard) -> Vec<RecordSlip> {
    let slips = shard.page::<RecordSlip>(&Query::AwaitedSlips(first_page(9)));
    let mut reported = shard.over_quota(ALL_TIME, 9);
    reported.retain(|(_, sale)| sale.awaits_confirmation);
    assert_eq!(reported.len(), slips.len());
    slips
}

/// Decides a slip as it is listed, without the person's ID.
fn decide(slip: &RecordSlip, confirmed: bool) -> CommandBody {
    CommandBody::ReviewListedSlip(ReviewLargeSale {
        request_id: slip.request_id,
        citizen: slip.sale.citizen,
        ..slip_review(0, 0, confirmed)
    })
}

fn settled_units(shard: &mut Shard) -> u64 {
    shard.settle();
    shard.verified_units()
}

#[test]
fn a_large_slip_waits_until_it_is_decided_and_is_then_erased() {
    let mut shard = Shard::sweeping();
    for who in 1..=3 {
        shard.record_slip(slip(who, who, 10, NINE_MS));
    }
    shard.pass_days(100);
    assert_eq!(awaited(&shard).len(), 3);
    assert_eq!(shard.sales(1).len(), 1);

    for confirm in [review(1, 1, true), decide(&slip(2, 2, 10, NINE_MS), true)] {
        shard.assert_result(confirm.clone(), SlipResult::OverQuotaRecorded);
        shard.assert_result(confirm, SlipResult::Duplicate);
    }
    for _ in 0..2 {
        let rejected = SlipResult::Rejected(SlipRejection::NotConfirmed);
        shard.assert_result(review(3, 3, false), rejected);
    }
    assert_eq!(awaited(&shard), []);
    assert_eq!(shard.check(1, 2).denied, None, "it is of an earlier week");
    shard.pass_days(71);
    assert_eq!(
        shard.count(&[StateKind::Citizen, StateKind::UnconfirmedSlip]),
        0
    );
    shard.assert_error(review(1, 1, true), CommandErrorKind::UnknownSlip);
    assert_eq!(settled_units(&mut shard), 20);
}

#[test]
fn a_large_slip_outlives_its_pepper() {
    let mut shard = Shard::sweeping();
    for who in 1..=3 {
        shard.record_slip(slip(who, who, 10, NINE_MS));
    }
    shard.replace_pepper();
    // Its copy could be confirmed as well.
    shard.apply_about(1, sale(9, 1, 1, 1));
    shard.assert_error(
        decide(&awaited(&shard)[0], true),
        CommandErrorKind::UnknownSlip,
    );
    shard.retire_pepper();
    let copy = shard.apply_about(1, review(1, 1, true));
    assert_eq!(error_kind(&copy), CommandErrorKind::UnknownSlip);

    let slips = awaited(&shard);
    for slip in &slips[..2] {
        shard.assert_result(decide(slip, true), SlipResult::Accepted);
        shard.assert_result(decide(slip, true), SlipResult::Duplicate);
    }
    shard.apply(decide(&slips[2], false));
    assert_eq!(awaited(&shard), []);
    assert_eq!(settled_units(&mut shard), 21);
    shard.pass_days(71);
    assert_eq!(
        shard.count(&[StateKind::Citizen, StateKind::UnconfirmedSlip]),
        0
    );
}

#[test]
fn a_large_slip_that_was_sold_online_since_never_counts_twice() {
    let mut shard = Shard::sweeping();
    shard.record_slip(slip(1, 1, 3, NINE_MS));
    let larger = [rule("r1", MONDAY_MS, 2, 2), rule("r2", NINE_MS, 5, 5)];
    shard.apply(put_rules(&larger, 2));
    shard.sell(1, 1, 3);
    let mut unswept = shard.clone();
    unswept.now_ms += 36 * DAY_MS;
    unswept.assert_result(review(1, 1, true), SlipResult::Duplicate);
    shard.pass_days(71);
    assert_eq!(awaited(&shard), []);
}

#[test]
fn a_slip_that_is_too_old_is_recorded_once_after_an_operator_has_accepted_it() {
    let mut shard = Shard::sweeping();
    // Its answer was lost, so the terminal has a slip of it.
    shard.sell(1, 1, 1);
    shard.pass_days(36);
    let (known, late) = (slip(1, 1, 1, NINE_MS), slip(2, 2, 2, NINE_MS));
    let too_old = SlipResult::Rejected(SlipRejection::TooOld);
    shard.assert_slip(late.clone(), too_old);
    shard.assert_result(accepted(&known), SlipResult::Duplicate);
    shard.assert_result(accepted(&late), SlipResult::Accepted);
    for _ in 0..2 {
        shard.assert_result(accepted(&late), SlipResult::Duplicate);
        shard.pass_days(36);
    }
    // Both are erased, so only an operator can tell them from a new one.
    let new = slip(3, 3, 1, NINE_MS);
    for slip in [known, late, new.clone(), new.clone()] {
        shard.assert_result(accepted(&slip), SlipResult::AwaitsConfirmation);
    }
    assert_eq!(awaited(&shard).len(), 3);
    shard.assert_result(decide(&new, true), SlipResult::Accepted);
    shard.assert_result(accepted(&new), SlipResult::Duplicate);
    assert_eq!(settled_units(&mut shard), 4);
}
