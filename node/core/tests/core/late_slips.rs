//! Paper sales that nobody attends to in time: they stay in sight, and reach the stock exactly once.

use quorate_core::keys::StateKind;
use quorate_proto::{
    command::{CommandBody, RecordSlip, ReviewLargeSale},
    outcome::{CommandErrorKind, Outcome, SlipOutcome, SlipResult},
    query::{Answer, Page, Query, TimeRange},
    sale::SlipRejection,
};

use crate::common::*;

fn result(outcome: Outcome) -> SlipResult {
    SlipOutcome::try_from(outcome).unwrap().result
}

fn upload_accepted(shard: &mut Shard, slip: RecordSlip) -> SlipResult {
    result(shard.apply(CommandBody::RecordLateSlip(slip)))
}

/// The slips that wait. The report must have as many.
fn awaited(shard: &Shard) -> Vec<RecordSlip> {
    let page: Page<RecordSlip> = shard
        .answer(&Query::AwaitedSlips(first_page(9)))
        .try_into()
        .unwrap();
    let sold = TimeRange {
        from_ms: 0,
        to_ms: i64::MAX,
    };
    let mut request = first_page(9);
    let mut reported = 0;
    loop {
        let Answer::OverQuota(found) = shard.answer(&Query::OverQuota {
            sold,
            page: request.clone(),
        }) else {
            panic!("no report");
        };
        reported += found
            .rows
            .iter()
            .filter(|(_, it)| it.awaits_confirmation)
            .count();
        if found.next.is_empty() {
            assert_eq!(reported, page.rows.len());
            return page.rows;
        }
        request.after = found.next;
    }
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
        assert_eq!(
            result(shard.apply(confirm.clone())),
            SlipResult::OverQuotaRecorded
        );
        assert_eq!(result(shard.apply(confirm)), SlipResult::Duplicate);
    }
    for _ in 0..2 {
        let rejected = SlipResult::Rejected(SlipRejection::NotConfirmed);
        assert_eq!(result(shard.apply(review(3, 3, false))), rejected);
    }
    assert_eq!(awaited(&shard), []);
    assert_eq!(shard.check(1, 2).denied, None, "it is of an earlier week");
    shard.pass_days(71);
    assert_eq!(
        shard.count(&[StateKind::Citizen, StateKind::UnconfirmedSlip]),
        0
    );
    let again = shard.apply(review(1, 1, true));
    assert_eq!(error_kind(&again), CommandErrorKind::UnknownSlip);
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
    let early = shard.apply(decide(&awaited(&shard)[0], true));
    assert_eq!(error_kind(&early), CommandErrorKind::UnknownSlip);
    shard.retire_pepper();
    let copy = shard.apply_about(1, review(1, 1, true));
    assert_eq!(error_kind(&copy), CommandErrorKind::UnknownSlip);

    let slips = awaited(&shard);
    for slip in &slips[..2] {
        assert_eq!(
            result(shard.apply(decide(slip, true))),
            SlipResult::Accepted
        );
        assert_eq!(
            result(shard.apply(decide(slip, true))),
            SlipResult::Duplicate
        );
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
    shard.apply(CommandBody::PutProgram(program(&larger, 2)));
    shard.sell(1, 1, 3);
    let mut unswept = shard.clone();
    unswept.now_ms += 36 * DAY_MS;
    assert_eq!(
        result(unswept.apply(review(1, 1, true))),
        SlipResult::Duplicate
    );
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
    assert_eq!(shard.record_slip(late.clone()).result, too_old);
    assert_eq!(
        upload_accepted(&mut shard, known.clone()),
        SlipResult::Duplicate
    );
    assert_eq!(
        upload_accepted(&mut shard, late.clone()),
        SlipResult::Accepted
    );
    for _ in 0..2 {
        assert_eq!(
            upload_accepted(&mut shard, late.clone()),
            SlipResult::Duplicate
        );
        shard.pass_days(36);
    }
    // Both are erased, so only an operator can tell them from a new one.
    let new = slip(3, 3, 1, NINE_MS);
    for slip in [known, late, new.clone(), new.clone()] {
        assert_eq!(
            upload_accepted(&mut shard, slip),
            SlipResult::AwaitsConfirmation
        );
    }
    assert_eq!(awaited(&shard).len(), 3);
    assert_eq!(
        result(shard.apply(decide(&new, true))),
        SlipResult::Accepted
    );
    assert_eq!(upload_accepted(&mut shard, new), SlipResult::Duplicate);
    assert_eq!(settled_units(&mut shard), 4);
}
