//! For each check, changed histories that make it fail.

use quorate_check::{
    Check, check,
    history::{Call, History, Purchase, Record, Reply, Verdict},
};
use quorate_proto::{
    ids::RequestId,
    outcome::SlipResult,
    sale::{DenialReason, SlipRejection, VoidRefusal, Window},
};

use crate::support::*;

#[test]
fn names_are_unique_and_documented() {
    for check in Check::ALL {
        let named: Vec<_> = Check::ALL
            .iter()
            .filter(|other| other.name() == check.name())
            .collect();
        assert_eq!(named, [&check]);
        let name = serde_json::to_value(check).unwrap();
        assert_eq!(name, check.name(), "in JSON");
        let documented = include_str!("../../README.md");
        assert!(
            documented.contains(&format!("`{}`", check.name())),
            "{check:?}"
        );
    }
}

#[test]
fn an_acknowledged_sale_is_lost() {
    expect_violation(Check::NothingLost, true, |history| {
        let lost = id_of(history, find(history, is_fresh_grant));
        hide(history, lost);
    });
}

#[test]
fn a_slip_is_lost() {
    expect_violation(Check::NothingLost, true, |history| {
        let lost = id_of(
            history,
            find(history, |record| is_slip(record, SlipResult::Accepted)),
        );
        hide(history, lost);
    });
}

#[test]
fn a_sale_is_granted_twice() {
    expect_violation(Check::DecidedOnce, false, |history| {
        let mut again = history.records[find(history, is_fresh_grant)].clone();
        let last = history.records.last().unwrap();
        (again.start_us, again.end_us) = (last.start_us, last.end_us);
        verdict_mut(&mut again).position.index = 100_000;
        history.records.push(again);
    });
}

#[test]
fn a_slip_is_recorded_twice() {
    expect_violation(Check::DecidedOnce, false, |history| {
        let first = find(history, |record| is_slip(record, SlipResult::Accepted));
        let mut again = history.records[first].clone();
        slip_mut(&mut again).position.index += 1_000;
        history.records.push(again);
    });
}

/// Turns a denial into a grant that is in all later answers.
fn grant(history: &mut History, denied: usize) {
    let record = &mut history.records[denied];
    let (citizen, start_us) = (record.citizen, record.start_us);
    let Call::Sell { request, quantity } = record.call else {
        unreachable!("only denied sales are chosen")
    };
    let verdict = verdict_mut(record);
    (verdict.denied, verdict.remaining) = (None, 0);
    for record in &mut history.records {
        if record.citizen == citizen
            && record.start_us >= start_us
            && let Some(shown) = purchases_mut(record)
        {
            shown.push(Purchase {
                request,
                quantity,
                voided: false,
            });
        }
    }
}

fn is_fresh_denial(record: &Record) -> bool {
    record.call.request().is_some()
        && verdict(record).is_some_and(|verdict| {
            !verdict.repeated && verdict.denied == Some(DenialReason::OverLimit)
        })
}

#[test]
fn a_sale_beyond_the_limit_is_granted() {
    expect_violation(Check::LogOrder, true, |history| {
        let denied = find(history, is_fresh_denial);
        grant(history, denied);
    });
}

#[test]
fn a_window_exceeds_the_limit() {
    expect_violation(Check::OverQuota, false, |history| {
        history.rules.rules[0].limit = 4;
        for record in &mut history.records {
            if let Reply::Verdict(verdict) = &mut record.reply {
                verdict.limit = 4;
            }
        }
    });
}

#[test]
fn a_verdict_has_another_limit() {
    expect_violation(Check::LogOrder, true, |history| {
        let grant = find(history, is_fresh_grant);
        verdict_mut(&mut history.records[grant]).limit += 1;
    });
}

#[test]
fn a_denial_has_no_reason() {
    expect_violation(Check::LogOrder, true, |history| {
        let check = find(history, is_granted_check);
        verdict_mut(&mut history.records[check]).denied = Some(DenialReason::AlreadyVisited);
    });
}

fn is_granted_check(record: &Record) -> bool {
    is_check(record) && verdict(record).is_some_and(Verdict::granted)
}

#[test]
fn a_denial_has_a_reason_that_the_rule_cannot_give() {
    expect_violation(Check::LogOrder, true, |history| {
        history.rules.rules[0].may_deny = Some(Vec::new());
        let check = find(history, is_granted_check);
        verdict_mut(&mut history.records[check]).denied = Some(DenialReason::NotYourDay);
    });
    expect_violation(Check::LogOrder, true, |history| {
        history.rules.rules[0].may_deny = Some(vec![DenialReason::SiteSuspended]);
        let sale = find(history, is_fresh_denial);
        verdict_mut(&mut history.records[sale]).denied = Some(DenialReason::QuantityTooLarge);
    });
}

#[test]
fn a_denial_for_a_reason_that_the_rule_can_give_is_valid() {
    for may_deny in [None, Some(vec![DenialReason::NotYourDay])] {
        let mut history = valid(1, 1_500);
        history.rules.rules[0].may_deny = may_deny;
        let denied = find(&history, is_granted_check);
        verdict_mut(&mut history.records[denied]).denied = Some(DenialReason::NotYourDay);
        check(&history).assert_clean();
    }
}

#[test]
fn a_verdict_has_another_window() {
    expect_violation(Check::Window, false, |history| {
        let check = find(history, is_check);
        let verdict = verdict_mut(&mut history.records[check]);
        let Window { start_ms, end_ms } = verdict.window_ms.unwrap();
        verdict.window_ms = Some(Window {
            start_ms: start_ms - 1,
            end_ms,
        });
    });
}

#[test]
fn a_slip_beyond_the_ration_is_not_flagged() {
    expect_violation(Check::LogOrder, true, |history| {
        let slip = find(history, |record| {
            is_slip(record, SlipResult::OverQuotaRecorded)
        });
        let reply = slip_mut(&mut history.records[slip]);
        (reply.outcome, reply.over_by) = (SlipResult::Accepted, 0);
    });
}

#[test]
fn a_slip_does_not_reduce_the_balance() {
    expect_violation(Check::LogOrder, true, |history| {
        let slip = find(history, |record| is_slip(record, SlipResult::Accepted));
        let Call::Slip { quantity, .. } = history.records[slip].call else {
            unreachable!("only slips are chosen")
        };
        slip_mut(&mut history.records[slip]).remaining += quantity;
    });
}

#[test]
fn a_rejected_slip_is_listed() {
    expect_violation(Check::NothingFromNowhere, false, |history| {
        let slip = find(history, |record| is_slip(record, SlipResult::Accepted));
        let request = id_of(history, slip);
        for record in &mut history.records {
            if record.call.request() == Some(request)
                && let Reply::HandedIn(reply) = &mut record.reply
            {
                reply.outcome = SlipResult::Rejected(SlipRejection::TooOld);
            }
        }
        // An earlier attempt online would explain it.
        history.records.retain(|record| {
            record.call.request() != Some(request) || !matches!(record.call, Call::Sell { .. })
        });
    });
}

#[test]
fn a_read_is_stale() {
    expect_violation(Check::RealTime, true, |history| {
        // A deposed leader answers from its state at the start of the run.
        let check = find(history, |record| {
            is_check(record) && verdict(record).is_some_and(|verdict| verdict.remaining < LIMIT)
        });
        let verdict = verdict_mut(&mut history.records[check]);
        (verdict.denied, verdict.remaining, verdict.position.index) = (None, LIMIT, 1);
        verdict.purchases.clear();
    });
}

#[test]
fn positions_are_swapped() {
    expect_violation(Check::RealTime, false, |history| {
        let first = find(history, is_fresh_grant);
        let shard = position(history, first).shard;
        let second = (first + 9..history.records.len())
            .find(|&at| {
                is_fresh_grant(&history.records[at]) && position(history, at).shard == shard
            })
            .unwrap();
        let (one, other) = (position(history, first), position(history, second));
        verdict_mut(&mut history.records[first]).position = other;
        verdict_mut(&mut history.records[second]).position = one;
    });
}

#[test]
fn a_citizens_time_runs_backwards() {
    expect_violation(Check::LogOrder, true, |history| {
        let late = (0..history.records.len())
            .rev()
            .find(|&at| {
                let record = &history.records[at];
                is_fresh_grant(record)
                    && history.records[..at]
                        .iter()
                        .any(|other| other.citizen == record.citizen && is_fresh_grant(other))
            })
            .unwrap();
        let request = history.records[late].call.request();
        for record in &mut history.records {
            if record.call.request() == request
                && let Reply::Verdict(verdict) = &mut record.reply
            {
                verdict.decided_ms -= 60_000;
            }
        }
    });
}

#[test]
fn two_commands_have_one_position() {
    expect_violation(Check::PositionOnce, false, |history| {
        let first = find(history, is_fresh_grant);
        let shard = position(history, first).shard;
        let second = (first + 1..history.records.len())
            .find(|&at| {
                is_fresh_grant(&history.records[at]) && position(history, at).shard == shard
            })
            .unwrap();
        verdict_mut(&mut history.records[second]).position = position(history, first);
    });
}

#[test]
fn an_entry_has_an_earlier_term() {
    expect_violation(Check::TermOrder, false, |history| {
        let record = find(history, is_fresh_grant);
        verdict_mut(&mut history.records[record]).position.term = 0;
    });
}

#[test]
fn a_citizen_is_in_two_shards() {
    expect_violation(Check::OneShard, false, |history| {
        let record = find(history, is_fresh_grant);
        verdict_mut(&mut history.records[record]).position.shard = 77;
    });
}

#[test]
fn a_reply_does_not_match_its_call() {
    expect_violation(Check::FittingReply, false, |history| {
        let list = find(history, |record| record.call == Call::List);
        history.records[list].call = Call::Check { quantity: 1 };
    });
    expect_violation(Check::FittingReply, false, |history| {
        let record = find(history, is_check);
        let record = &mut history.records[record];
        record.end_us = record.start_us - 1;
    });
}

#[test]
fn a_repeated_answer_differs() {
    expect_violation(Check::OneAnswer, false, |history| {
        let record = find(history, is_fresh_grant);
        let mut again = history.records[record].clone();
        let verdict = verdict_mut(&mut again);
        verdict.repeated = true;
        verdict.remaining += 1;
        history.records.push(again);
    });
}

#[test]
fn two_requests_have_one_id() {
    expect_violation(Check::OneAnswer, false, |history| {
        let sale = find(history, is_fresh_grant);
        let request = id_of(history, sale);
        let mut void = history.records[sale].clone();
        void.call = Call::Void {
            request,
            sale: request,
        };
        void.reply = Reply::NotDone {
            cause: String::new(),
        };
        history.records.push(void);
    });
}

#[test]
fn a_listed_sale_was_never_requested() {
    expect_violation(Check::NothingFromNowhere, false, |history| {
        let last = history.records.last_mut().unwrap();
        purchases_mut(last).unwrap().push(Purchase {
            request: RequestId::from_bytes([0xff; 16]).unwrap(),
            quantity: 1,
            voided: false,
        });
    });
}

#[test]
fn a_sale_is_listed_twice_or_with_another_quantity() {
    let shown = |history: &History| {
        find(history, |record| {
            record
                .reply
                .purchases()
                .is_some_and(|shown| !shown.is_empty())
        })
    };
    expect_violation(Check::NothingFromNowhere, false, |history| {
        let record = shown(history);
        let sales = purchases_mut(&mut history.records[record]).unwrap();
        sales.push(sales[0]);
    });
    expect_violation(Check::NothingFromNowhere, false, |history| {
        let record = shown(history);
        purchases_mut(&mut history.records[record]).unwrap()[0].quantity += 1;
    });
}

#[test]
fn a_sale_reported_as_not_done_is_listed() {
    expect_violation(Check::NothingFromNowhere, false, |history| {
        let sale = find(history, is_fresh_grant);
        let request = id_of(history, sale);
        for record in &mut history.records {
            if record.call.request() == Some(request) {
                record.reply = Reply::NotDone {
                    cause: "not the leader".to_owned(),
                };
            }
        }
    });
}

#[test]
fn a_void_gives_nothing_back() {
    expect_violation(Check::LogOrder, true, |history| {
        let void = find(
            history,
            |record| matches!(&record.reply, Reply::Voided(reply) if reply.voided() && !reply.repeated),
        );
        let Reply::Voided(reply) = &mut history.records[void].reply else {
            unreachable!("only voids are chosen")
        };
        reply.remaining = reply.remaining.saturating_sub(reply.quantity);
    });
}

#[test]
fn an_administrator_is_refused_as_too_late() {
    expect_violation(Check::LogOrder, true, |history| {
        let correction = find(history, |record| {
            matches!(record.call, Call::Correct { .. })
                && matches!(&record.reply, Reply::Voided(reply) if reply.voided())
        });
        let request = id_of(history, correction);
        for record in &mut history.records {
            if record.call.request() == Some(request)
                && let Reply::Voided(reply) = &mut record.reply
            {
                reply.refused = Some(VoidRefusal::TooLate);
                reply.remaining = reply.remaining.saturating_sub(reply.quantity);
                reply.quantity = 0;
            }
        }
    });
}

#[test]
fn an_outcome_stays_unknown() {
    expect_violation(Check::Resolved, false, |history| {
        let open = find(history, |record| {
            matches!(record.reply, Reply::Unknown { .. })
        });
        let open = history.records[open].call.request();
        history.records.retain(|record| {
            record.call.request() != open || matches!(record.reply, Reply::Unknown { .. })
        });
    });
}

#[test]
fn there_are_too_many_unknown_outcomes() {
    expect_violation(Check::Conclusive, false, |history| {
        let record = history.records[find(history, is_check)].clone();
        for number in 0..26_u128 {
            let mut unknown = record.clone();
            unknown.call = Call::Sell {
                request: RequestId::from_bytes((number + 1).to_be_bytes()).unwrap(),
                quantity: 1,
            };
            unknown.reply = Reply::Unknown {
                cause: String::new(),
            };
            history.records.push(unknown);
        }
    });
}

#[test]
fn citizens_are_not_listed_at_the_end() {
    expect_violation(Check::Audited, false, |history| {
        history.records.retain(|record| record.call != Call::List);
    });
}

#[test]
fn a_balance_matches_no_order() {
    expect_violation(Check::LogOrder, true, |history| {
        let check = find(history, is_check);
        verdict_mut(&mut history.records[check]).remaining += 16;
    });
}

#[test]
fn a_void_is_lost() {
    expect_violation(Check::Conservation, true, |history| {
        for record in &mut history.records {
            if let Reply::Listed(list) = &mut record.reply {
                for sale in &mut list.purchases {
                    sale.voided = false;
                }
            }
        }
    });
}
